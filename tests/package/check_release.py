#!/usr/bin/env python3
"""Checks the output of tools/release: the signature, checksums and package contents, and the binaries in other root file systems.

usage: sudo check_release.py FOLDER [empty] [bullseye] [bookworm] [trixie] [arm64] [image]

In each root, an agent runs jobs in private namespaces. `arm64` is an empty root that uses qemu-user-static. If dockerd and busybox-static are installed, each
root gets a separate dockerd. `image` runs the container image. debootstrap creates the Debian systems in build/roots, where they are cached.
"""
import json
import os
import shutil
import ssl
import subprocess
import sys
import tarfile
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from check_package import ROOT, run, until

sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from engines import WITHOUT_NETWORK, dockerd_command  # noqa: E402
from manual_pages import block_of  # noqa: E402  # it is found from here on

AGENT = """data_dir = "%s"
server {
  enabled          = true
  bootstrap_expect = 1
}
client {
  enabled           = true
  network_interface = "lo"
  cpu_total_compute = 8000
  cgroup_parent     = "nomad-lite-release-check"
  options           = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }
}
plugin "raw_exec" {
  config { enabled = true }
}
plugin "http" {
  config { egress_allow = ["127.0.0.1", "::1"] }
}
"""
BUSYBOX = "/bin/busybox"
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
# A user that only an NSS module knows, like an LDAP user.
EXTRA_USERS = {"passwd": "remote:x:4321:4321::/:/bin/sh\n", "group": "remote:x:4321:\nteam:x:4400:remote\n"}
# chroot is not enough: runc and kernel namespaces require the root to be a mount point.
ENTER = """mount --rbind "$0" "$0"; cd "$0"; mkdir -p proc sys dev tmp run old
mount -t proc proc proc; mount --rbind /sys sys; mount --rbind /dev dev; pivot_root . old; exec "$@" """


def check_download(folder):
    """Runs the manual's commands on copies of the files that a user would download."""
    program = "nomad-lite-linux-" + run("dpkg", "--print-architecture").strip()
    commands = block_of("installation.md", "ssh-keygen ").replace("nomad-lite-linux-amd64", program)
    with tempfile.TemporaryDirectory(prefix="nomad-lite-download.") as place:
        for name in (program, "SHA256SUMS", "SHA256SUMS.sig", "release-key.pub"):
            shutil.copyfile(folder / name, Path(place, name))
        subprocess.run(["sh", "-ec", commands + "./nomad-lite version"], cwd=place, check=True)


def check_files(folder):
    check_download(folder)
    subprocess.run(["sha256sum", "--check", "--quiet", "SHA256SUMS"], cwd=folder, check=True)
    for name, processor in (("amd64", "x86_64"), ("arm64", "aarch64")):
        if not (folder / f"nomad-lite-linux-{name}").exists():
            continue
        program = (folder / f"nomad-lite-linux-{name}").read_bytes()
        [deb], [rpm] = folder.glob(f"*_{name}.deb"), folder.glob(f"*.{processor}.rpm")
        for unpack, package in (('dpkg-deb --fsys-tarfile "$0"', deb), ('rpm2archive - <"$0" | gunzip', rpm)):
            assert subprocess.check_output(["sh", "-c", f"{unpack} | tar -xO ./usr/bin/nomad-lite", package]) == program, package
        with tarfile.open(folder / f"nomad-lite-linux-{name}.image.tar") as image:
            [layer] = json.load(image.extractfile("manifest.json"))[0]["Layers"]
            with tarfile.open(fileobj=image.extractfile(layer)) as files:
                assert files.extractfile("usr/bin/nomad-lite").read() == program
        assert "libssl-dev" in (folder / f"nomad-lite-linux-{name}.components.txt").read_text()
        symbols = run("nm", "--demangle", f"{folder}/nomad-lite-linux-{name}.symbols")
        assert "nl::io::record_crashes" in symbols
        # The standard library may refer to these weakly, which links without an error and leaves them null.
        for function in ("__cxa_thread_atexit_impl", "pthread_cond_destroy", "pthread_detach", "pthread_join", "pthread_once"):
            assert f" {function}\n" in symbols, f"{name} lacks {function}"
        assert b"_ZN2nl2io14record_crashes" not in program
        print(f"{name}: deb, rpm and image hold the same program")


def debian(suite):
    system = ROOT / "build" / "roots" / suite
    if not (system / "made").exists():
        shutil.rmtree(system, ignore_errors=True)
        system.parent.mkdir(parents=True, exist_ok=True)
        run("debootstrap", "--variant=minbase", "--include=runc,libnss-extrausers", suite, str(system))
        (system / "made").touch()
    return system


class Hello(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "5")
        self.end_headers()
        self.wfile.write(b"hello")

    def log_message(self, *_):
        pass


def serve_https(root):
    """Starts a server whose CA is trusted only through RHEL's certificate path."""
    bundle, key = root / "etc/pki/tls/certs/ca-bundle.crt", root.parent / "key.pem"
    bundle.parent.mkdir(parents=True)
    run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost",
        "-keyout", str(key), "-out", str(bundle))
    (root / "etc/ssl/certs/ca-certificates.crt").unlink(missing_ok=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(bundle, key)
    server = HTTPServer(("127.0.0.1", 0), Hello)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"https://localhost:{server.server_port}/"


def emulate_arm64():
    """Registers the emulator with the kernel, because the agent executes helper programs. Normally systemd does this."""
    formats = Path("/proc/sys/fs/binfmt_misc")
    run("mount", "-t", "binfmt_misc", "none", str(formats))
    if not (formats / "qemu-aarch64").exists():
        (formats / "register").write_text(Path("/usr/lib/binfmt.d/qemu-aarch64.conf").read_text().strip())


def start_dockerd(place):
    """Starts dockerd with its default socket path, in a private /run."""
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    (place / "daemon.json").write_text("{}")
    with open(place / "docker.log", "wb") as log:
        flags = (f"--config-file={place}/daemon.json", "--cgroup-parent=nomad-lite-release-check", *WITHOUT_NETWORK)
        subprocess.Popen(dockerd_command(place / "docker", *flags), env=ENVIRONMENT, stdout=log, stderr=log)
    until("dockerd", lambda: "Server:" in run("docker", "version", check=False))


def offer_docker(root, data):
    """Provides an engine and an image to the agent in `root`. Both see the agent's data and mounts at the same path."""
    data.mkdir()
    (root / data.relative_to("/")).mkdir(parents=True)
    run("mount", "--bind", "--make-shared", str(data), str(data))
    run("mount", "--bind", str(data), f"{root}{data}")
    start_dockerd(root.parent)
    socket = root / ("run" if (root / "var/run").is_symlink() else "var/run") / "docker.sock"
    socket.parent.mkdir(parents=True, exist_ok=True)
    socket.touch()
    run("mount", "--bind", "/run/docker.sock", str(socket))
    with tarfile.open(root.parent / "busybox.tar", "w") as image:
        image.add(BUSYBOX, "busybox")
    run("docker", "import", str(root.parent / "busybox.tar"), "busybox:local")


def start_in_root(root, data):
    (root / "agent.hcl").write_text(AGENT % data)
    return ["unshare", "--mount", "--propagation", "unchanged", "sh", "-ec", ENTER, root, "/nomad-lite", "agent", "-config", "/agent.hcl"]


def start_in_image(root):
    """Starts the agent in the image, with Docker's default limits and seccomp filter."""
    start_dockerd(root.parent)
    name = run("docker", "load", "--quiet", "--input", str(root / "image.tar")).split()[-1]
    (root / "agent.hcl").write_text(AGENT % "/var/lib/nomad-lite")
    files = {"agent.hcl": "/etc/nomad.d/agent.hcl", "nomad-lite": "/nomad-lite", "etc/pki/tls/certs/ca-bundle.crt": "/etc/ssl/certs/ca-certificates.crt"}
    return ["docker", "run", "--rm", "--network", "host", *(f"--volume={root / file}:{place}:ro" for file, place in files.items()), name,
            "agent", "-config", "/etc/nomad.d"]


def check_jobs(root, name):
    def nomad(*arguments, text=None):
        return subprocess.run([root / "nomad-lite", *arguments], input=text, env=ENVIRONMENT, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout

    def output(job, driver, user, **config):
        task = {"Name": "t", "Driver": driver, "User": user, "Config": config}
        group = {"Name": "g", "Tasks": [task], "RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False}}
        said = nomad("job", "run", "-detach", "-json", "-", text=json.dumps({"Job": {"ID": job, "Type": "batch", "TaskGroups": [group]}}))
        assert "successful" in said, said
        [alloc] = until(f"{job} to end", lambda: [one for one in json.loads(nomad("operator", "api", f"/v1/job/{job}/allocations"))
                                                  if one["ClientStatus"] in ("complete", "failed")])
        assert alloc["ClientStatus"] == "complete", nomad("alloc", "status", alloc["ID"]) + nomad("alloc", "logs", "-stderr", alloc["ID"])
        return until(f"the output of {job}", lambda: nomad("alloc", "logs", alloc["ID"]))

    run("ip", "link", "set", "lo", "up")
    if name == "arm64":
        emulate_arm64()
    address = serve_https(root)
    has_docker = name not in ("arm64", "image") and shutil.which("dockerd") and os.path.exists(BUSYBOX)
    if has_docker:
        offer_docker(root, root.parent / "data")
    command = start_in_image(root) if name == "image" else start_in_root(root, root.parent / "data")
    with open(root.parent / "agent.log", "wb") as log:
        subprocess.Popen(command, env=ENVIRONMENT, stdout=log, stderr=log)
    until("the node to be ready", lambda: " ready" in nomad("node", "status"))
    assert "nomad-lite v" in output("first", "raw_exec", "nobody", command="/nomad-lite", args=["version"])
    done = ["raw_exec"]
    nightly = {"ID": "nightly", "Type": "batch", "Periodic": {"Enabled": True, "Spec": "30 2 * * *", "SpecType": "cron", "TimeZone": "Asia/Kolkata"},
               "TaskGroups": [{"Name": "g", "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "true"}}]}]}
    assert "02:30:00+05:30" in (said := nomad("job", "run", "-detach", "-json", "-", text=json.dumps({"Job": nightly}))) or "21:00:00Z" in said, said
    done.append("a time zone")
    assert "hello" in output("fetch", "http", "", url=address)
    done.append("HTTPS by name")
    if (root / "etc/debian_version").exists():
        assert output("isolated", "exec", "", command="/bin/echo", args=["inside"]) == "inside\n"
        assert output("user", "raw_exec", "remote", command="/usr/bin/id", args=["-G"]).split() == ["4321", "4400"]
        done += ["exec", "a user of another source"]
    if has_docker:
        script = "echo kept > /secrets/word; /busybox cat /secrets/word"
        assert output("contained", "docker", "", image="busybox:local", network_mode="none", command="/busybox", args=["sh", "-c", script]) == "kept\n"
        done.append("docker")
    print(f"{name}: {', '.join(done)}")


def check_root(folder, name):
    with tempfile.TemporaryDirectory(prefix="nomad-lite-root.") as place:
        root = Path(place) / "root"
        if name in ("empty", "arm64", "image"):
            root.mkdir()
        else:
            run("cp", "-a", "--reflink=auto", str(debian(name)), str(root))
            shutil.rmtree(root / "usr/share/zoneinfo", ignore_errors=True)
            (root / "etc/nsswitch.conf").write_text("passwd: files extrausers\ngroup: files extrausers\nhosts: files dns\n")
            for file, text in EXTRA_USERS.items():
                (root / "var/lib/extrausers" / file).write_text(text)
        architecture = "arm64" if name == "arm64" else run("dpkg", "--print-architecture").strip()
        shutil.copy(folder / f"nomad-lite-linux-{architecture}", root / "nomad-lite")
        if name == "image":
            shutil.copy(folder / f"nomad-lite-linux-{architecture}.image.tar", root / "image.tar")
        inside = [sys.executable, __file__, "--inside", root, name]
        # Private namespaces ensure that processes, mounts and networks are cleaned up on exit.
        if subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", *inside], check=False).returncode != 0:
            sys.exit(f"{name} failed. The agent's last lines:\n{(root.parent / 'agent.log').read_text()[-4000:]}")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    if sys.argv[1] == "--inside":
        check_jobs(Path(sys.argv[2]), sys.argv[3])
    else:
        check_files(Path(sys.argv[1]))
        for one in sys.argv[2:]:
            check_root(Path(sys.argv[1]), one)
