"""Runs `port-forward` for a test."""
import contextlib
import os
import re
import subprocess
import tempfile
from pathlib import Path

from harness import BINARY, until


class Forwarder:
    def __init__(self, process, log):
        self.process, self.log = process, log

        def look():
            assert process.poll() is None, self.output()
            return re.search(r"Forwarding 127\.0\.0\.1:(\d+) ", self.output())
        self.port = int(until("the forwarder to listen", look)[1])

    def output(self):
        return Path(self.log).read_text(encoding="utf-8")


@contextlib.contextmanager
def running_forwarder(command, environment=None):
    with tempfile.NamedTemporaryFile() as log, subprocess.Popen(command, env=environment, stdout=log, stderr=log) as process:
        try:
            yield Forwarder(process, log.name)
        finally:
            process.kill()


def forward(agent, *arguments, token=""):
    environment = dict(os.environ, NOMAD_ADDR="http://" + agent.addresses()["http"], NOMAD_TOKEN=token)
    return running_forwarder([BINARY, "port-forward", *arguments], environment)


def peak_memory_mib(pid):
    return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text(encoding="utf-8"))[1]) // 1024
