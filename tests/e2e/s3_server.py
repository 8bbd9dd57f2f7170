"""A real S3 server (SeaweedFS) on loopback that verifies signatures. It stores all data in one directory."""
import json
import os
import socket
import subprocess
import sys
import urllib.request

from harness import DEADLINE, free_port, until

PROGRAM = os.path.join(os.path.dirname(sys.executable), "weed")
KEY, SECRET = "backup-key", "backup-secret"
# Disables SeaweedFS's usage reports.
QUIET = "-master.telemetry=false"


class S3Server:
    """Use as a context manager. `stop` and `start` simulate an outage without data loss."""

    def __init__(self, folder, host="127.0.0.1"):
        self.folder = os.path.join(folder, "s3")
        os.makedirs(os.path.join(self.folder, "data"))
        self.port = free_port()
        self.host, self.address = host, f"http://{host}:{self.port}"
        rights = ["Admin", "Read", "List", "Tagging", "Write"]
        with open(os.path.join(self.folder, "s3.json"), "w", encoding="utf-8") as f:
            json.dump({"identities": [{"name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": rights}]}, f)
        ports = {name: free_port() for name in ("master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc",
                                                "s3.port.grpc")}
        self.command = [
            PROGRAM, "server", f"-dir={self.folder}/data", f"-ip={host}", f"-ip.bind={host}", "-s3", f"-s3.port={self.port}",
            f"-s3.config={self.folder}/s3.json", "-s3.port.lance=0", "-s3.port.iceberg=0", QUIET, "-master.volumeSizeLimitMB=256", "-volume.max=64",
            *(f"-{name}={port}" for name, port in ports.items())]
        self.popen = None
        self.start()

    def start(self):
        with open(os.path.join(self.folder, "log"), "ab") as log:
            self.popen = subprocess.Popen(self.command, stdout=log, stderr=log, stdin=subprocess.DEVNULL, cwd=self.folder, env=dict(os.environ, HOME=self.folder))

    def stop(self):
        self.popen.kill()
        self.popen.wait()

    def log(self):
        with open(os.path.join(self.folder, "log"), encoding="utf-8", errors="replace") as f:
            return f.read()

    def __enter__(self):
        self.wait_ready()
        return self

    def __exit__(self, kind, value, trace):
        if kind is not None:
            print(f"--- S3 server\n{self.log()[-3000:]}")
        self.stop()

    def wait_ready(self):
        def listens():
            assert self.popen.poll() is None, f"the S3 server has ended:\n{self.log()[-3000:]}"
            with socket.socket() as s:
                return s.connect_ex((self.host, self.port)) == 0
        until("the S3 server to listen", listens)
        until("the S3 server to keep something", self.make_bucket)

    def make_bucket(self, name="tests"):
        done = self.shell(f"s3.bucket.create -name {name}")
        return "error" not in done.lower() or "exist" in done

    def read(self, name):
        """Reads an object directly, bypassing the S3 API."""
        port = next(word.split("=")[1] for word in self.command if word.startswith("-filer.port="))
        with urllib.request.urlopen(f"http://{self.host}:{port}/buckets/tests/{name}", timeout=DEADLINE) as answer:
            return answer.read()

    def shell(self, line):
        master = next(word.split("=")[1] for word in self.command if word.startswith("-master.port="))
        grpc = next(word.split("=")[1] for word in self.command if word.startswith("-master.port.grpc="))
        done = subprocess.run([PROGRAM, "shell", f"-master={self.host}:{master}.{grpc}"], input=line + "\n", capture_output=True, text=True, timeout=DEADLINE,
                              check=False, cwd=self.folder, env=dict(os.environ, HOME=self.folder))
        return done.stdout + done.stderr
