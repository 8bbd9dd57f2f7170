x-service: &service
  restart: always
  mem_reservation: 32m

x-settings: &settings
  DATABASE_URL: postgres://${POSTGRES_USER}:${POSTGRES_PASSWORD}@db/${POSTGRES_USER}
  REDIS_HOST: redis

services:
  nginx:
    <<: *service
    image: nginx:1
    # The load balancer takes over port 80. Port 8088 stays fixed.
    ports: ["80:80", "8088:8088"]
    volumes: ["./nginx.conf:/etc/nginx/conf.d/default.conf:ro"]
    depends_on: [web]

  web:
    <<: *service
    image: shop:1
    command: /shop/start
    environment:
      <<: *settings
      PORT: 8080
      API_KEY: ${API_KEY}
    depends_on:
      migrate: {condition: service_completed_successfully}

  worker:
    <<: *service
    image: shop:1
    command: /shop/worker
    environment: *settings
    depends_on: [redis]

  migrate:
    image: psql:17
    mem_reservation: 32m
    command: sh -c 'cat /migrations/*.sql | psql -v ON_ERROR_STOP=1 "$$DATABASE_URL"'
    environment: *settings
    volumes: ["./migrations:/migrations:ro"]
    depends_on:
      db: {condition: service_healthy}

  redis:
    <<: *service
    image: redis:7

  db:
    <<: *service
    image: postgres:17
    mem_reservation: 128m
    environment:
      POSTGRES_USER: ${POSTGRES_USER}
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U "$$POSTGRES_USER"
      interval: 5s

volumes:
  data:
