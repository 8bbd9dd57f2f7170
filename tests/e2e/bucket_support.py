"""An installed machine that backs up the volume "files" to a real S3 server, through a proxy that can inject faults."""

import contextlib
import hashlib
import json
import os
import secrets
import urllib.request
from pathlib import Path

from harness import BINARY, DEADLINE, Cluster, until
from installed import Machine
from restic_repository import initial_files
from s3_proxy import Fault, S3Proxy
from s3_server import KEY, SECRET

APPEND_ONLY = ("deny", r"^DELETE (?!.*/_backups/.*/locks/)")


def tree(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


class Site:
    def __init__(self, cluster, s3, proxy):
        self.s3, self.proxy, self.prefix = s3, proxy, secrets.token_hex(4)
        self.machine = Machine(cluster, "only").install()
        until("the node", self.machine.ready_nodes)
        self.machine.cli("operator", "store", "apply", "-", given=self.settings())
        self.machine.cli("volume", "create", "-", given='name = "files"\ntype = "host"\nplugin_id = "mkdir"\n')
        self.files = self.path_of("files")
        self.password = self.machine.cli("operator", "store", "key").stdout.strip()
        self.master_key = os.urandom(64)
        for name, content in initial_files(self.password, self.master_key).items():
            self.stored("PUT", name, content)

    def settings(self, **changes):
        fields = {"endpoint": self.proxy.address, "bucket": "tests", "region": "us-east-1", "prefix": self.prefix, "access_key_id": KEY,
                  "secret_access_key": SECRET}
        return "s3 {\n" + "".join(f'  {key} = "{value}"\n' for key, value in (fields | changes).items()) + "}\n"

    def stored(self, method, name, content=None):
        """Accesses a file of the repository behind the cluster's back."""
        port = next(word.split("=")[1] for word in self.s3.command if word.startswith("-filer.port="))
        url = f"http://{self.s3.host}:{port}/buckets/tests/{self.prefix}/_backups/default/host/files/{name}"
        request = urllib.request.Request(url, content, {"Accept": "application/json", "Content-Type": "application/octet-stream"}, method=method)
        with urllib.request.urlopen(request, timeout=DEADLINE) as response:
            return response.read()

    def add(self, directory, content):
        name = f"{directory}/{hashlib.sha256(content).hexdigest()}"
        self.stored("PUT", name, content)
        return name

    def listed(self, directory):
        """Returns the sizes of the repository's files in a directory, by their paths."""
        found = {}
        for entry in json.loads(self.stored("GET", f"{directory}/?limit=1000"))["Entries"] or []:
            name = f"{directory}/{entry['FullPath'].rsplit('/', 1)[1]}"
            found |= self.listed(name) if entry["Mode"] >> 31 else {name: entry["FileSize"]}
        return found

    def path_of(self, name):
        (volume,) = [one for one in self.machine.get("/v1/volumes?type=host") if one["Name"] == name]
        return Path(self.machine.get(f"/v1/volume/host/{volume['ID']}")["HostPath"])

    def nomad(self, *words, code=0):
        """Unlike Machine.cli, this allows the time of a backup, and returns both outputs."""
        return self.machine.run(BINARY, *words, code=code)

    def problems(self, *kinds):
        """Returns what `top` lists, or only its conditions of these kinds."""
        return [one for one in self.machine.get("/v1/overview")["Problems"] or [] if not kinds or one["Kind"] in kinds]

    def injecting(self, *fault):
        return self.proxy.injecting(Fault(*fault))


@contextlib.contextmanager
def open_site(s3):
    with S3Proxy(s3) as proxy, Cluster() as cluster:
        yield Site(cluster, s3, proxy)
