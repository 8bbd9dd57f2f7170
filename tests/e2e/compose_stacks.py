"""Compose files modeled on those of published projects, and small stand-ins for their images.

A stand-in listens on its image's port. It responds with its name and the responses of its configured peers, so one response shows which services reach each
other, and under which names.
"""
import io
import os
import shutil
import stat
import tarfile

TOOLS = ("sh", "cat", "echo", "env", "grep", "httpd", "id", "mkdir", "mv", "printenv", "sed", "sleep", "sort", "test", "touch", "tr", "true", "uniq", "wget")

ASK = """#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
cat /bin/name
for peer in $(sh /bin/peers); do
  wget -q -O - "http://$peer/cgi-bin/ask" 2>/dev/null | sed 's/^/  /' | grep . || echo "  nobody at $peer"
done
"""
# "scheme://user:password@host:port/path" and "host", at the port that the image's clients use.
PLACES = "tr ',;' '\\n\\n' | sed -E 's|^[a-z+]*://||; s|^[^/@]*@||; s|/.*||; s|^([^:]*)$|\\1:PORT|'"


def image_root(name, port, peers="", programs=None):
    """Returns an image as a tar archive. `peers` prints the peers' addresses, and `programs` are additional files in /bin."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        def add(path, data=b"", kind=tarfile.REGTYPE, link=""):
            entry = tarfile.TarInfo(path)
            entry.type, entry.size, entry.mode, entry.linkname = kind, len(data), 0o755, link
            tar.addfile(entry, io.BytesIO(data))
        for folder in ("bin", "etc", "tmp", "www", "www/cgi-bin"):
            add(folder, kind=tarfile.DIRTYPE)
        with open(shutil.which("busybox"), "rb") as f:
            add("bin/busybox", f.read())
        for tool in TOOLS:
            add("bin/" + tool, kind=tarfile.SYMTYPE, link="busybox")
        files = {"bin/name": name + "\n", "bin/peers": peers + "\n", "www/cgi-bin/ask": ASK, "bin/stand-in": f"#!/bin/sh\nexec httpd -f -p {port} -h /www\n",
                 "etc/passwd": "root:x:0:0::/:/bin/sh\n"}
        for path, text in {**files, **{"bin/" + p: t for p, t in (programs or {}).items()}}.items():
            add(path, text.encode())
    return out.getvalue()


def places(port, *variables):
    return "\n".join(f'echo "${v}" | {PLACES.replace("PORT", str(port))}' for v in variables)


PG_READY = """#!/bin/sh
test "$1 $2" = "-U booking" && wget -q -O /dev/null http://127.0.0.1:5432/cgi-bin/ask
"""
MIGRATE = """#!/bin/sh
test "$1 $2" = "manage.py migrate" || exec httpd -f -p 8000 -h /www
wget -q -O - "http://$(sh /bin/peers)/cgi-bin/ask" && echo migrated
"""
MC = """#!/bin/sh
case "$1" in alias) echo "$4" > /tmp/at ;; mb) wget -q -O - "$(cat /tmp/at)/cgi-bin/ask" && echo "made $2" ;; esac
"""

# image: (port, how it finds its peers, further programs)
IMAGES = {
    "redis:7-alpine": (6379, "", {}),
    "example/counter:1": (5000, "echo redis:6379", {}),
    "mariadb:10.6": (3306, "", {"mariadb": "#!/bin/sh\n"}),
    "wordpress:6": (80, places(3306, "WORDPRESS_DB_HOST"), {}),
    "phpmyadmin:5": (80, places(3306, "PMA_HOST"), {}),
    "postgres:16": (5432, "", {"pg_isready": PG_READY}),
    "example/booking:1.4": (8000, places(5432, "DATABASE_URL"), {"python": MIGRATE}),
    "example/backend:1": (8000, "cat /run/secrets/db-password | sed 's/^.*@//'", {}),
    "nginx:alpine": (80, "sed -n 's|.*proxy_pass http://\\([^;/]*\\).*|\\1|p' /etc/nginx/conf.d/default.conf", {}),
    "prom/prometheus:2": (9090, "grep -o '[a-z]*:[0-9]\\+' /etc/prometheus/prometheus.yml", {}),
    "prom/node-exporter:1": (9100, "", {}),
    "grafana/grafana:10": (3000, "grep -o '[a-z]*:[0-9]\\+' /etc/grafana/datasource.yml", {}),
    "rabbitmq:3": (5672, "", {}),
    "example/worker:2": (8000, places(5672, "BROKER"), {"celery": "#!/bin/sh\nexec /bin/stand-in\n"}),
    "elasticsearch:8": (9200, f"tr '\\0' '\\n' < /proc/1/environ | sed -n 's/^discovery.seed_hosts=//p' | {PLACES.replace('PORT', '9200')}", {}),
    "minio/minio:1": (9000, "", {}),
    "minio/mc:1": (1, "", {"mc": MC}),
    "example/zookeeper:3": (2181, "", {}),
    "example/kafka:3": (9092, places(2181, "KAFKA_ZOOKEEPER_CONNECT"), {}),
    "example/registry:7": (8081, places(9092, "KAFKASTORE_BOOTSTRAP_SERVERS"), {}),
    "nextcloud:28": (80, places(3306, "MYSQL_HOST") + "\n" + places(6379, "REDIS_HOST"), {}),
}


class Stack:
    """A compose project: its files, the endpoint to query and the expected response."""

    def __init__(self, name, files, port="", answer="", programs=()):
        self.name, self.files, self.port, self.answer, self.programs = name, files, port, answer, programs

    def write(self, folder, ports):
        """Writes the project's files. `ports` sets the variables for its published ports."""
        for path, text in {**self.files, ".env": self.files.get(".env", "") + "".join(f"{k}={v}\n" for k, v in ports.items())}.items():
            there = os.path.join(folder, path)
            os.makedirs(os.path.dirname(there), exist_ok=True)
            with open(there, "w", encoding="utf-8") as f:
                f.write(text)
            if path in self.programs:
                os.chmod(there, os.stat(there).st_mode | stat.S_IXUSR)


STACKS = [
    Stack("counter", {"docker-compose.yml": """version: "3.9"
services:
  web:
    image: example/counter:1
    build: .
    ports:
      - "${PORT:-8000}:5000"
  redis:
    image: "redis:7-alpine"
"""}, "PORT", "example/counter:1\n  redis:7-alpine\n"),
    # Two services that listen on port 80.
    Stack("blog", {"docker-compose.yml": """services:
  db:
    image: mariadb:10.6
    command: '--default-authentication-plugin=mysql_native_password'
    volumes:
      - db_data:/var/lib/mysql
    restart: always
    environment:
      - MYSQL_ROOT_PASSWORD=somewordpress
    expose:
      - 3306
  wordpress:
    image: wordpress:6
    depends_on: [db]
    volumes:
      - wp_data:/var/www/html
    ports:
      - ${PORT:-80}:80
    restart: always
    environment:
      - WORDPRESS_DB_HOST=db
  phpmyadmin:
    image: phpmyadmin:5
    ports:
      - ${ADMIN_PORT:-8080}:80
    environment:
      PMA_HOST: db
volumes:
  db_data:
  wp_data:
"""}, "PORT", "wordpress:6\n  mariadb:10.6\n"),
    Stack("booking", {".env": "DB_PASSWORD='se$ret'\n", "compose.yaml": """services:
  app:
    image: example/booking:${TAG:-1.4}
    command: ["python", "-m", "gunicorn"]
    environment:
      DATABASE_URL: postgres://booking:${DB_PASSWORD:?set it in .env}@db:5432/booking
    ports:
      - "127.0.0.1:${PORT:-8000}:8000"
    depends_on:
      db:
        condition: service_healthy
      migrate:
        condition: service_completed_successfully
  migrate:
    image: example/booking:${TAG:-1.4}
    command: python manage.py migrate --noinput
    environment:
      DATABASE_URL: postgres://booking:${DB_PASSWORD}@db:5432/booking
    depends_on:
      db:
        condition: service_healthy
  db:
    image: postgres:16
    environment:
      POSTGRES_USER: booking
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    healthcheck:
      test: ["CMD-SHELL", "pg_isready -U $${POSTGRES_USER}"]
      interval: 1s
      timeout: 3s
      retries: 5
    volumes:
      - pgdata:/var/lib/postgresql/data
volumes:
  pgdata:
"""}, "PORT", "example/booking:1.4\n  postgres:16\n"),
    Stack("proxy", {"db/password.txt": "db-q5n2g@db:3306\n", "proxy/nginx.conf": "server {\n  listen 80;\n  location / { proxy_pass http://backend:8000; }\n}\n",
                    "compose.yaml": """services:
  backend:
    image: example/backend:1
    build:
      context: backend
      target: builder
    secrets:
      - db-password
    depends_on: [db]
  db:
    image: mariadb:10.6
  proxy:
    image: nginx:alpine
    volumes:
      - type: bind
        source: ./proxy/nginx.conf
        target: /etc/nginx/conf.d/default.conf
        read_only: true
    ports:
      - ${PORT:-80}:80
    depends_on:
      - backend
secrets:
  db-password:
    file: db/password.txt
"""}, "PORT", "nginx:alpine\n  example/backend:1\n    mariadb:10.6\n"),
    Stack("monitoring", {
        "prometheus/prometheus.yml": "scrape_configs:\n  - job_name: node\n    static_configs: [{ targets: [\"nodeexporter:9100\"] }]\n",
        "prometheus/node.rules": "- annotations: { summary: \"{{ $labels.instance }} is down\" }\n",
        "grafana/datasource.yml": "datasources: [{ url: http://prometheus:9090 }]\n", "docker-compose.yml": """version: '2.1'
networks:
  monitor-net:
    driver: bridge
volumes:
    prometheus_data: {}
services:
  prometheus:
    image: prom/prometheus:2
    container_name: prometheus
    volumes:
      - ./prometheus:/etc/prometheus:ro
      - prometheus_data:/prometheus
    restart: unless-stopped
    networks: [monitor-net]
  nodeexporter:
    image: prom/node-exporter:1
    volumes:
      - /proc:/host/proc:ro
    networks: [monitor-net]
  grafana:
    image: grafana/grafana:10
    configs:
      - source: datasource
        target: /etc/grafana/datasource.yml
    ports:
      - "${PORT:-3000}:3000"
    networks: [monitor-net]
configs:
  datasource:
    file: ./grafana/datasource.yml
"""}, "PORT", "grafana/grafana:10\n  prom/prometheus:2\n    prom/node-exporter:1\n"),
    Stack("queue", {"docker-compose.yml": """x-common: &common
  image: example/worker:2
  environment: &env
    BROKER: amqp://guest:guest@rabbit:5672//
    LOG_LEVEL: info
  restart: unless-stopped
services:
  rabbit:
    image: rabbitmq:3
    hostname: rabbit
    ulimits:
      nofile: { soft: 4096, hard: 4096 }
  worker:
    <<: *common
    command: celery -A shop worker --loglevel=INFO
    depends_on: [rabbit]
    deploy:
      replicas: 3
      resources:
        limits: { cpus: '0.50', memory: 128M }
  flower:
    <<: *common
    command: celery -A shop flower
    environment:
      <<: *env
      BROKER: http://worker:8000
    ports: ["${PORT:-5555}:8000"]
    depends_on:
      worker:
        condition: service_started
"""}, "PORT", "example/worker:2\n  example/worker:2\n    rabbitmq:3\n"),
    # Three nodes on the same port, and variable names that are invalid in a shell.
    Stack("search", {"docker-compose.yml": """version: '2.2'
services:
  es01:
    image: elasticsearch:8
    container_name: es01
    environment:
      - node.name=es01
      - discovery.seed_hosts=es02,es03
      - "ES_JAVA_OPTS=-Xms512m -Xmx512m"
    ports:
      - ${PORT:-9200}:9200
  es02:
    image: elasticsearch:8
    environment:
      - node.name=es02
  es03:
    image: elasticsearch:8
    environment:
      - node.name=es03
"""}, "PORT", "elasticsearch:8\n  elasticsearch:8\n  elasticsearch:8\n"),
    Stack("files", {"docker-compose.yml": """services:
  minio:
    image: minio/minio:1
    command: server /data
    ports:
      - "${PORT:-9000}:9000"
  createbuckets:
    image: minio/mc:1
    depends_on:
      - minio
    entrypoint: >
      /bin/sh -c "
      mc alias set s3 http://minio:9000 minio minio123;
      mc mb s3/files;
      exit 0;
      "
"""}, "PORT", "minio/minio:1\n"),
    Stack("events", {"docker-compose.yml": """---
version: '2'
services:
  zookeeper:
    image: example/zookeeper:3
    hostname: zookeeper
    container_name: zookeeper
    environment:
      ZOOKEEPER_CLIENT_PORT: 2181
  broker:
    image: example/kafka:3
    depends_on:
      - zookeeper
    environment:
      KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181'
  schema-registry:
    image: example/registry:7
    depends_on:
      - broker
    ports:
      - "${PORT:-8081}:8081"
    environment:
      KAFKASTORE_BOOTSTRAP_SERVERS: 'broker:9092'
"""}, "PORT", "example/registry:7\n  example/kafka:3\n    example/zookeeper:3\n"),
    Stack("cloud", {"common.yml": "services:\n  base:\n    image: nextcloud:28\n    restart: always\n    volumes: [\"nextcloud:/var/www/html\"]\n",
                    "db.env": "MYSQL_HOST=mysql\nREDIS_HOST=cache\n", "docker-compose.yml": """services:
  app:
    extends: { file: common.yml, service: base }
    env_file: db.env
    links: ["db:mysql"]
    networks: [front, back]
    ports: ["${PORT:-8082}:80"]
    tmpfs: /run/cloud
  cron:
    extends: { file: common.yml, service: base }
    env_file: [db.env]
    networks: [back]
  db:
    image: mariadb:10.6
    networks: [back]
  redis:
    image: redis:7-alpine
    networks:
      back:
        aliases: [cache]
networks: { front: , back: }
volumes:
  nextcloud:
"""}, "PORT", "nextcloud:28\n  mariadb:10.6\n  redis:7-alpine\n"),
]
