"""The pages that need docker, one after the other on one installed machine. Its dockerd is in the namespaces of the shell, and reaches no registry."""
import os
import re
import shutil

import official_images
import pytest
from deploy_support import GIT
from engines import dockerd_command, usable
from manual.test_manual import file_of, needs_namespaces
from manual_pages import INSTALLED, MACHINE, block_of, page_lines, page_path, run_script, told, writing

# A dockerd, and the folder `image` with busybox, of which images are made.
DOCKERD = """mount -t tmpfs none /run
unset DOCKER_HOST
# Make queries to the machine's resolvers fail immediately instead of timing out.
for resolver in $(awk '/^nameserver/ { print $2 }' /etc/resolv.conf); do ip route replace unreachable $resolver; done
""" + " ".join(dockerd_command("/var/lib/docker")) + """ > docker.log 2>&1 &
dockerd=$!
PS4='+ $SECONDS s: '
# Stop the agent before its engine, as systemd does. Otherwise it may wait for a removal that never finishes.
trap 'kill $agent && wait $agent || true; docker ps -q | xargs -r docker rm -f > /dev/null; kill $(jobs -p) 2> /dev/null || true; wait' EXIT
mkdir -p image/{bin,etc,www}
mkdir -m 1777 image/tmp
cp "$(command -v busybox)" image/bin
for tool in sh httpd wget sleep; do ln -s busybox image/bin/$tool; done
echo 'nobody:x:65534:65534::/:/bin/sh' > image/etc/passwd
until docker version > /dev/null 2>&1; do kill -0 $dockerd; sleep 0.1; done
"""
SETTINGS = """printf 'client { publish { http = "0.0.0.0:80" } }\\n' > /etc/nomad.d/publish.hcl
visit() { curl -fsS --retry 60 --retry-delay 1 --retry-all-errors "$@" 2> /dev/null; }
"""
COMPOSE = writing("docker-compose.yml", """name: shop
services:
  web:
    image: base:1
    init: true
    ports: ["8080:80"]
    command: [sh, -c, "until wget -qO /www/index.html http://db:5432/; do sleep 0.1; done; exec httpd -f -h /www"]
  db:
    image: base:1
    init: true
    command: [sh, -c, "echo from the database > /www/index.html; exec httpd -f -p 5432 -h /www"]
""")
# A named volume, which the job creates.
WITH_A_VOLUME = """echo '{name: kept, services: {db: {image: "base:1", command: [sleep, "0"], volumes: ["data:/www"]}}, volumes: {data: {}}}' > kept.yml
nomad-lite job import compose -run -detach kept.yml
nomad-lite volume status -type host | grep kept_data
nomad-lite job stop -detach -purge kept
nomad-lite job stop -detach -purge shop
"""
DOMAIN = """echo 'domain = "apps.example.org"' | nomad-lite operator publishing apply -"""
APPLICATION = f"""git() {{ command {" ".join(GIT)} "$@"; }}
mkdir "$HOME/shop" && cd "$HOME/shop"
echo from the Dockerfile > index.html
printf 'FROM base:1\\nCOPY index.html /www/\\nEXPOSE 8000\\nSTOPSIGNAL SIGKILL\\nCMD ["httpd", "-f", "-p", "8000", "-h", "/www"]\\n' > Dockerfile
"""
REFRESH = "nomad-lite refresh -yes -environment staging"
BRANCH = """echo from git > index.html
git init -q && git add . && git commit -qm first && git checkout -qb fix-cart
git remote add cluster "$PWD/shop.git"
"""


def page(name, **reader):
    return page_lines(page_path(name), **reader)


def web_app():
    """The page's job, changed as its last section says."""
    job = block_of("web-app.md", "# shop.nomad.hcl").replace('port "sql" {}', 'port "sql" { to = 5432 }')
    job, changed = re.subn(r'^    task "postgres" {\n.*?^    }\n', lambda _: block_of("web-app.md", 'task "postgres"'), job, flags=re.M | re.S)
    assert changed == 1
    return [file_of("web-app.md", "db.volume.hcl"), file_of("web-app.md", "app.py"), writing("shop.nomad.hcl", job),
            *told([block_of("web-app.md", "nomad-lite volume create"), block_of("web-app.md", "nomad-lite job run")])]


def deploying():
    return [
        APPLICATION, *page("deploy.md", until="Previewing a branch"), "visit -H 'Host: shop.apps.example.org' localhost",
        # This project has no data. test_project_databases.py refreshes two that have.
        *page("environments.md", meanwhile=[("sed -i", "visit -u ann:sesame -H 'Host: shop--staging.apps.example.org' localhost")],
              filled_in=[(REFRESH, f"({REFRESH} 2>&1 || true) | grep 'has no volume'")]),
        BRANCH, *page("deploy.md", since="Previewing a branch", until="Other kinds of directory"),
        "visit -H 'Host: shop-fix-cart.apps.example.org' localhost",
        "docker save -o shop.tar localhost/nomad-lite/shop", *page("images.md"),
        # A web server under the name of the page's image.
        "echo from the image > ../image/www/index.html",
        """tar -C ../image -c . | docker import -c 'CMD ["/bin/httpd", "-f", "-h", "/www"]' - nginx:1.27""",
        # Each transcript runs in a separate directory.
        'mkdir "$HOME"/{site,report}; echo from the site > ../site/index.html; touch ../report/report.py',
        *page("deploy.md", since="Other kinds of directory",
              filled_in=[("nomad-lite deploy -name docs", "mkdir ../docs; cd ../docs; nomad-lite deploy -name docs"),
                         ("nomad-lite deploy -host", "cd ../site; nomad-lite deploy -host"),
                         ("nomad-lite deploy -schedule", "cd ../report; nomad-lite deploy -schedule")]),
        "visit -H 'Host: www.example.org' localhost",
        'mkdir "$HOME/blog" && cd "$HOME/blog" && cp ../shop/{Dockerfile,index.html} .', *page("deploy-data.md"),
    ]


@needs_namespaces
@pytest.mark.skipif(bool(usable("docker")) or not shutil.which("skopeo") or not os.path.isdir("/usr/lib/postgresql"), reason="needs docker, skopeo and PostgreSQL")
def test_the_pages_run(monkeypatch):
    monkeypatch.setattr("manual_pages.LONGEST_S", "400")
    images = f"tar -C image -c . | docker import - base:1\ndocker load -i {official_images.postgres()}\ndocker tag postgres:17 postgres:17-trixie\n"
    said = run_script([
        INSTALLED.replace(MACHINE, MACHINE + DOCKERD + images + SETTINGS),
        DOMAIN, "mkdir notes; cd notes",
        *page("compose.md", filled_in=[("busybox", "base:1")], meanwhile=[("nomad-lite deploy", "visit -H 'Host: notes.apps.example.org' localhost")]), "cd",
        # A response shows that the containers are running sooner than the deployment does.
        COMPOSE, *page("compose-rules.md", filled_in=[("job run shop.nomad.hcl\n", "job run -detach shop.nomad.hcl; visit 10.0.0.5:8080\n")]),
        WITH_A_VOLUME, *page("containers.md", filled_in=[("alpine:3", "base:1")]), "until nomad-lite job logs hello | grep hello; do sleep 0.1; done",
        "mkdir items; echo one > items/1.in; nomad-lite job submit -wait -image base:1 -upload items -each '*.in' -collect '*.out' 'read x < {}; echo $x > {}.out'",
        "grep one items/1.in.out; nomad-lite job submit -wait -image base:1 busybox echo in a container",
        *web_app(), "nomad-lite job stop -detach -purge shop; nomad-lite var purge nomad/jobs/shop",
        *deploying(),
    ])
    for wanted in (
        "\nfrom the database\n", "\nin a container\n", "\nvisits: 1\n", "\nhttp://shop.apps.example.org/\n", "\nfrom the Dockerfile\n",
        "\nhttp://shop-fix-cart.apps.example.org/\n", "\nremote: http://shop.apps.example.org/", "\nfrom git\n", '"shop:1"',
        "report, version 0: runs at 30 3 * * *", "from the site\n", "\nMy first note\n", " notes_data ", "\nhttp://docs.apps.example.org/\n",
        "\nhttp://shop--staging.apps.example.org/\n", "\nhttp://blog.apps.example.org/\n", "\npostgres",
    ):
        assert wanted in said, f"{wanted}\n{said}"
