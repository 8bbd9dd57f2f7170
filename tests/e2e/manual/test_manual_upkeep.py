"""The guides for upkeep, on an installed machine with a Compose project."""
import pytest
from engines import usable
from manual.test_manual import file_of, needs_namespaces
from manual.test_manual_containers import DOCKERD, DOMAIN, SETTINGS, page
from manual_pages import INSTALLED, MACHINE, run_script, writing
from team import needs_machines, team_machines

pytestmark = needs_namespaces
PROJECT = writing("compose.yaml", """name: shop
services:
  web:
    image: base:1
    init: true
    ports: ["8080:80"]
    volumes: ["data:/data"]
    command: [sh, -c, "echo > /data/index.html; exec httpd -f -h /data"]
  db:
    image: base:1
    init: true
    command: [sh, -c, "echo from the database > /www/index.html; exec httpd -f -p 127.0.0.1:5432 -h /www"]
volumes:
  data: {}
""")
ON_THE_HOST = """mkdir ../host; echo from the host > ../host/index.html
busybox httpd -f -p 172.17.0.1:8126 -h ../host &
"""
NEWER_IMAGE = "echo newer > ../image/version; tar -C ../image -c . | docker import - base:1"


@pytest.mark.skipif(bool(usable("docker")), reason=str(usable("docker")))
def test_the_pages_for_applications_run():
    def shows(label, host):
        return f"echo {label}: $(visit -H 'Host: {host}' localhost/notes.txt)"
    closed = "curl -s -w ' %{http_code}\\n' -H 'Host: shop.apps.example.org' localhost | tr -d '\\n'; echo"
    said = run_script([
        INSTALLED.replace(MACHINE, MACHINE + DOCKERD + "tar -C image -c . | docker import - base:1\n" + SETTINGS),
        "mount -t tmpfs none /mnt; mkdir /mnt/big shop", DOMAIN, file_of("from-cron.md", "report.nomad.hcl"), "nomad-lite job run report.nomad.hcl",
        "cd shop; echo kept > notes.txt", PROJECT, ON_THE_HOST, *page("outside-networks.md"),
        *page("reach-inside.md", filled_in=[("15432:5432\n", "15432:5432 &\nvisit 127.0.0.1:15432\n")]), "cat backup/notes.txt",
        *page("maintenance.md", meanwhile=[("echo '<h1>", "nomad-lite deploy\n" + closed)]), shows("open", "shop.apps.example.org"),
        NEWER_IMAGE, *page("changing-applications.md", until="Rename the application"), "nomad-lite cp web:/version .; cat version",
        shows("new domain", "store.example.org"), "sed -i 's/data: {}/data: {name: shop_data}/' compose.yaml",
        *page("changing-applications.md", since="Rename the application", meanwhile=[("nomad-lite down\nmv", shows("renamed", "store.example.org"))]),
        "echo moved > notes.txt; nomad-lite cp notes.txt web:/data/new.txt; cat /mnt/big/volumes/*/new.txt", shows("larger disk", "store.example.org"),
    ])
    for wanted in ("\nfrom the host\n", "\nfrom the database\n", "\nkept\n", "<h1>Back at noon</h1> 503\n", "\nopen: kept\n", "suspended until 2035-01-07",
                   "The site is closed for maintenance", "\nnewer\n", "\nnew domain: kept\n", "\nrenamed: kept\n", "\nmoved\n", "\nlarger disk: kept\n"):
        assert wanted in said, f"{wanted}\n{said}"


@needs_machines
def test_the_page_for_running_jobs_runs():
    started = "until nomad-lite logs fit 2> /dev/null | grep -q started; do sleep 0.1; done"
    limit = "nomad-lite slurm scontrol show job 1"
    lines = page("running-jobs.md", meanwhile=[("id=$(", started), ("nomad-lite slurm squeue", limit)])
    with team_machines() as (lab,):
        said = lab.sh("one", "\n".join(["set -e; exec 2>&1", *lines])).stdout
    assert "TimeLimit=02:00:00" in said and "No further item starts" in said, said
