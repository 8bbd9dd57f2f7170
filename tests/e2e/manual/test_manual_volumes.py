"""Runs the pages about CSI volumes and backups, each on an installed machine with the page's prerequisites."""
import os
import re
import shutil

import pytest
from backup_support import TIMEOUT
from engines import usable
from harness import E2E, ROOT
from manual.test_manual import file_of, needs_namespaces
from manual.test_manual_containers import DOCKERD, page
from manual_pages import INSTALLED, MACHINE, OTHER_MACHINE, block_of, run_script, writing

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
  $(ldd $programs | grep -o '\\s/\\S*' | sort -u) image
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


# The folder that both clusters have, at the path that the page gives to restic. The second may only read it.
SHARED = """mount -t tmpfs none /srv
mkdir /srv/shared
shared() { printf 'client {\\nhost_volume "shared" {\\npath = "/srv/shared"\\nread_only = %s\\n}\\n}\\n' $1; }
shared false > /etc/nomad.d/shared.hcl
shared true > other/etc/nomad.d/shared.hcl
PS4='+ $SECONDS s: '
"""
# A node finds restic a moment after it is ready.
STORE = file_of("outputs.md", "store.hcl") + """nomad-lite operator store apply store.hcl
until nomad-lite node status -self | grep -q '^Driver Status.*volume_backup'; do sleep 0.1; done
"""
# The reader's job: PostgreSQL with the database and the user that the page's `before` names.
DATABASE = writing("db.nomad.hcl", """job "db" {
  update {
    min_healthy_time = "10ms"
  }
  group "db" {
    volume "data" {
      type   = "host"
      source = "db"
    }
    task "postgres" {
      run = <<-END
        PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
        [ -d /data/pg ] || initdb --no-sync --wal-segsize=1 -D /data/pg -U postgres
        exec postgres -D /data/pg -h "" -k /tmp -c fsync=off
      END
      kill_signal  = "SIGINT"
      kill_timeout = "60s"
      env {
        PGHOST = "/tmp"
      }
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}
""") + """sql() { nomad-lite alloc exec -i=false -t=false -job db psql -U postgres -qAt -v ON_ERROR_STOP=1 "$@"; }
answers() { until sql -c '' 2> /dev/null; do sleep 0.1; done; }
folder() { nomad-lite volume status -type host $(nomad-lite volume status -type host | awk -v name=$1 '$2 == name { print $1 }') | sed -n 's/^Host Path *= //p'; }
dumped() { echo "$1 has: $(grep -x 'order of .*' $2/dump.sql)"; }
nomad-lite job run db.nomad.hcl
answers
sql -c 'create database app'
sql app -c "create table orders as select 'order of monday' as name"
"""
MISHAP = """sql app -c "update orders set name = 'order of nobody'"
"""
RESTORED = """answers
echo "the database has: $(sql app -c 'table orders')"
# As the page advises, the dump is loaded.
sql -c 'create database loaded'
sql loaded -f /data/dump.sql
echo "the loaded dump has: $(sql loaded -c 'table orders')"
"""
SECOND_CLUSTER = """dumped 'the copy' "$(folder db-copy)"
nomad-lite job stop -detach db
other nomad-lite install > other-install.log
start_other node status -self
nomad-lite() { other nomad-lite "$@"; }
until ready; do sleep 0.1; done
""" + STORE
AT_LAST = """dumped 'the other cluster' "$(folder db | grep "^$HOME/other/")"
dumped 'restic alone' files
"""


@pytest.mark.skipif(not shutil.which("restic") or not os.path.isdir("/usr/lib/postgresql"), reason="needs restic and PostgreSQL")
def test_backups(monkeypatch):
    # restic runs many times, at the lowest priority.
    monkeypatch.setattr("manual_pages.LONGEST_S", str(2 * TIMEOUT))
    lines = page("backups.md", meanwhile=[
        ("nomad-lite volume create", DATABASE),
        ("nomad-lite volume backup db", MISHAP),
        ("nomad-lite job stop db", RESTORED),
        ("nomad-lite volume restore -create -from", SECOND_CLUSTER),
    ])
    said = run_script([INSTALLED.replace(MACHINE, MACHINE + OTHER_MACHINE + SHARED), STORE, *lines, AT_LAST])
    assert_said(
        said, "Scheduled backups of .*; the next is at", r"\nLast Backup += 20.*\nLast Verified += 20",
        *(f"\n{place} has: order of monday\n" for place in ("the database", "the loaded dump", "the copy", "the other cluster", "restic alone")),
    )
