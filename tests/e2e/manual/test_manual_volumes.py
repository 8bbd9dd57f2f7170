"""Runs the pages about CSI volumes and backups, each on an installed machine with the page's prerequisites."""
import re

import pytest
from backup_support import TIMEOUT
from engines import usable
from harness import E2E, ROOT
from manual.test_manual import needs_namespaces
from manual.test_manual_containers import DOCKERD, page
from manual_pages import INSTALLED, MACHINE, OTHER_MACHINE, block_of, run_script, writing
from postgres_support import IS_USABLE, PROGRAMS

pytestmark = needs_namespaces


def assert_said(said, *patterns):
    for wanted in patterns:
        assert re.search(wanted, said), f"{wanted}\n{said}"


NFS_IMAGE = re.search(r'image *= "(.*)"', block_of("csi-volumes.md", "# nfs.nomad.hcl"))[1]
# Accepts the NFS plugin's flags. Like that plugin, it attaches nothing and creates volumes that only root can access.
NFS_ENTRY = """#!/bin/sh -e
for flag; do
  case $flag in
    --endpoint=*) export CSI_ENDPOINT=${flag#*=} ;;
    --nodeid=*) node=${flag#*=} ;;
    *) exit 2 ;;
  esac
done
exec python3 /csi_plugin.py --data /storage --node "$node" --no-attach --mode 0755
"""
# The test plugin under the page's image name, with this machine's Python. Its volumes are stored in the container.
NFS = writing("entry", NFS_ENTRY) + f"""install entry image/bin
cp {E2E}/csi_plugin.py image
mkdir image/storage
echo {{}} > image/storage/faults.json
protoc -I {ROOT}/proto --python_out image/storage csi.proto
for tool in mount umount cat; do ln -s busybox image/bin/$tool; done
# Of the standard library, only what the plugin imports: docker copies the image for each container.
modules=$(PYTHONPATH=image/storage /usr/bin/python3 -c 'import argparse, concurrent.futures.thread, csi_pb2, fcntl, google.protobuf.json_format, grpc._server
import pathlib, shutil, subprocess, sys
print(*(file for module in list(sys.modules.values()) if (file := getattr(module, "__file__", None) or "").startswith("/usr/")), sep="\\n")')
programs="/usr/bin/python3 $(grep '\\.so$' <<< "$modules")"
cp -rL --parents /usr/bin/python3 /usr/lib/python3/dist-packages/{{grpc,google}} $(grep -vE 'dist-packages/(grpc|google)/' <<< "$modules") \\
  $(LD_LIBRARY_PATH=/lib/$(uname -m)-linux-gnu ldd $programs | grep -o '\\s/\\S*' | sort -u) image
tar -C image -c . | docker import -c 'ENV PATH=/bin:/usr/bin' -c 'ENTRYPOINT ["/bin/entry"]' - {NFS_IMAGE}
# A plugin's mounts propagate only under a shared mount. systemd makes the root shared.
mount --make-rshared /
echo 'plugin "docker" {{ config {{ allow_caps = ["all"] }} }}' > /etc/nomad.d/caps.hcl
"""
# Docker cannot start privileged containers if the machine is itself a container with fewer capabilities. The unchanged job therefore only has to reach the
# engine. After that, the plugin runs with the one capability that it needs, and without the ten-second wait.
AS_FAR_AS_THE_ENGINE = """nomad-lite job run -detach nfs.nomad.hcl
until nomad-lite operator api /v1/job/nfs/allocations | grep -qE '"Type":"(Started|Driver Failure)"'; do sleep 0.1; done
nomad-lite operator api /v1/job/nfs/allocations | grep -oE '"Type":"Started"|unable to apply caps'
nomad-lite job stop -purge nfs
while docker ps -q | grep -q .; do sleep 0.1; done
sed -i -e 's/privileged *= true/cap_add = ["sys_admin"]/' -e '/type = "system"/a update { min_healthy_time = "10ms" }' nfs.nomad.hcl
"""
HEALTHY = "until nomad-lite plugin status | grep -E '^nfs .* 1/1 +1/1'; do sleep 0.1; done"
IN_THE_STORAGE = """stored() { docker exec $(docker ps -q) cat /storage/$1; }
until stored volumes/vol-db/files/log | grep -q .; do sleep 0.1; done
echo "the task wrote: $(stored volumes/vol-db/files/log)"
stored calls.jsonl | grep -E 'CreateVolume|NodePublishVolume'
"""


@pytest.mark.skipif(bool(usable("docker")), reason=usable("docker"))
def test_csi_volumes():
    lines = page("csi-volumes.md", meanwhile=[("sudo systemctl restart", AS_FAR_AS_THE_ENGINE), ("nomad-lite job run nfs", HEALTHY)])
    said = run_script([INSTALLED.replace(MACHINE, MACHINE + DOCKERD + NFS), *lines, IN_THE_STORAGE])
    assert_said(
        said, "\nCreated external volume vol-db with ID db\n", r"\n\w{8} +db +\S+ +write +held ", r"\nthe task wrote: .*\d\d:\d\d:\d\d",
        r'"CreateVolume".*"OK".*"share": "/export"', r'"NodePublishVolume", "volume": "vol-db", "code": "OK"',
    )


# The directory that both clusters have, at the path of the guide. The second may only read it.
SHARED = """mount -t tmpfs none /srv
mkdir /srv/shared
printf 'client {\\nhost_volume "shared" {\\npath = "/srv/shared"\\nread_only = true\\n}\\n}\\n' > other/etc/nomad.d/shared.hcl
PS4='+ $SECONDS s: '
"""
# A node finds restic a moment after it is ready.
RESTIC_FOUND = "until nomad-lite node status -self | grep -q '^Driver Status.*volume_backup'; do sleep 0.1; done\n"
# The reader's job: a PostgreSQL that `deploy` did not make.
DATABASE = writing("db.nomad.hcl", """job "db" {
  update {
    min_healthy_time = "10ms"
  }
  group "db" {
    volume "data" {
      type   = "host"
      source = "db"
      create = true
    }
    task "postgres" {
      run = <<-END
        [ -d $PGDATA ] || initdb --no-sync --wal-segsize=1 -U postgres
        exec postgres -h "" -k /tmp -c fsync=off
      END
      kill_signal  = "SIGINT"
      kill_timeout = "60s"
      env {
        PATH   = "PROGRAMS:/usr/bin:/bin"
        PGDATA = "/data/pg"
        PGHOST = "/tmp"
        PGUSER = "postgres"
      }
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}
""".replace("PROGRAMS", PROGRAMS)) + """sql() { nomad-lite alloc exec -i=false -t=false -job db psql -qAt -v ON_ERROR_STOP=1 "$@"; }
answers() { until sql -c '' 2> /dev/null; do sleep 0.1; done; }
folder() { nomad-lite volume status -type host $(nomad-lite volume status -type host | awk -v name=$1 '$2 == name { print $1 }') | sed -n 's/^Host Path *= //p'; }
stored() { echo "$1 has: $(grep -rahom 1 'order of monday' $2 | sort -u)"; }
nomad-lite job run db.nomad.hcl
answers
sql -c "create table orders as select 'order of monday' as name" -c checkpoint
""" + RESTIC_FOUND
MISHAP = """before_the_mishap=$(date -u +%FT%T.%6NZ)
sql -c "update orders set name = 'order of nobody'"
"""
RESTORED = """answers
echo "the database has: $(sql -c 'table orders')"
"""
LOST_PHOTO = """printf 'name = "uploads"\\ntype = "host"\\nplugin_id = "mkdir"\\n' | nomad-lite volume create -
mkdir "$(folder uploads)/photos"
echo 'order of monday' > "$(folder uploads)/photos/cat.jpg"
nomad-lite volume backup uploads
rm "$(folder uploads)/photos/cat.jpg"
"""
SECOND_CLUSTER = """stored 'the volume of uploads' "$(folder uploads)"
stored 'the local copy' old/photos
stored 'the copy' "$(folder db-copy)"
nomad-lite job stop -detach db
other nomad-lite install > other-install.log
start_other node status -self
nomad-lite() { other nomad-lite "$@"; }
until ready; do sleep 0.1; done
nomad-lite operator store apply store.hcl
""" + RESTIC_FOUND
AT_LAST = """stored 'the other cluster' "$(folder db | grep "^$HOME/other/")"
stored 'restic alone' files
"""


@pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")
def test_backups(monkeypatch):
    # restic runs many times, at the lowest priority.
    monkeypatch.setattr("manual_pages.LONGEST_S", str(3 * TIMEOUT))
    said = run_script([
        INSTALLED.replace(MACHINE, MACHINE + OTHER_MACHINE + SHARED),
        *page("backups.md", meanwhile=[("nomad-lite cluster backup -key", DATABASE)]),
        MISHAP,
        *page("restore.md", filled_in=[("-replace db", "-replace -time $before_the_mishap db")],
              meanwhile=[("nomad-lite job stop db", RESTORED), ("nomad-lite volume restore -create", LOST_PHOTO)]),
        *page("restore-rules.md", meanwhile=[("nomad-lite operator store key > backup.key", SECOND_CLUSTER)]),
        AT_LAST,
    ])
    assert_said(
        said, "Scheduled backups of .*; the next is at", r"\nLast Backup += 20.*\nLast Verified += 20",
        *(f"\n{place} has: order of monday\n" for place in ("the database", "the copy", "the volume of uploads", "the local copy", "the other cluster", "restic alone")),
    )
