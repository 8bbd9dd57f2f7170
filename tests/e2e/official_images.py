"""Stand-ins for the official images of PostgreSQL, Redis, nginx and BusyBox, made from this machine's programs by the scripts in images/.

They have the originals' users, directories, volumes, stop signals and variables. Each function returns the path of a cached archive:

    docker("load", "-i", official_images.postgres())
"""

import fcntl
import glob
import hashlib
import json
import os
import platform
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import ROOT

SCRIPTS = Path(__file__).resolve().with_name("images")
CACHE = Path(ROOT, "build", "test-images")
PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# tools/install_postgresql provides the version that `deploy` names. The system's is the fallback.
POSTGRES_PROGRAMS = os.environ.get("NL_POSTGRESQL") or max(glob.glob("/usr/lib/postgresql/*/bin"), default="")


def cached_archive(inputs, fill):
    """Returns the archive of a directory that `fill` has filled. It is made once for these inputs, also among concurrent tests."""
    archive = CACHE / f"{hashlib.sha256(repr(inputs).encode()).hexdigest()[:16]}.tar"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(archive.with_suffix(".lock"), "wb") as lock, tempfile.TemporaryDirectory() as directory:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not archive.exists():
            fill(Path(directory))
            subprocess.run(["tar", "--numeric-owner", "-cf", archive.with_suffix(".part"), "-C", directory, *os.listdir(directory)], check=True)
            archive.with_suffix(".part").rename(archive)
    return str(archive)


def layer(script, program, files=None, **variables):
    """Returns the root file system that the script makes from the program, plus these executable files."""

    def fill(root):
        environment = os.environ | variables | {"SCRIPTS": str(SCRIPTS), "PROGRAM": program}
        subprocess.run(["bash", "-ec", f'. "$SCRIPTS/base.sh"\n{script}'], cwd=root, env=environment, check=True)
        for name, text in (files or {}).items():
            subprocess.run(["install", "-D", "/dev/stdin", root / name], input=text, text=True, check=True)

    return cached_archive((script, program, os.path.getmtime(program), files, variables, [one.read_text() for one in sorted(SCRIPTS.iterdir())]), fill)


def image(name, root, **config):
    """`config` has the keys of the OCI image configuration. Unlike an imported image, this one can have a stop signal, and has one ID everywhere."""

    def fill(directory):
        digest = hashlib.sha256(Path(shutil.copy(root, directory / "layer.tar")).read_bytes()).hexdigest()
        system = {"os": "linux", "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]}
        layers = {"rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}, "history": [{"created_by": "official_images.py"}]}
        (directory / "config.json").write_text(json.dumps(system | layers | {"config": {"Env": [PATH]} | config}))
        (directory / "manifest.json").write_text(json.dumps([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]))

    return cached_archive((name, root, config), fill)


def busybox(name="busybox:1"):
    return image(name, layer("", shutil.which("busybox")), Cmd=["sh"])


def postgres(major=17, programs=POSTGRES_PROGRAMS, name=None, script=""):
    """`major` selects the layout, which changed in version 18. `script` adds to the image, and may call the functions of images/base.sh."""
    volume = "/var/lib/postgresql" if major >= 18 else "/var/lib/postgresql/data"
    data = f"{volume}/{major}/docker" if major >= 18 else volume
    return image(
        name or f"postgres:{major}",
        layer(f'. "$SCRIPTS/postgres.sh"\n{script}', f"{programs}/postgres", PG_MAJOR=str(major), VOLUME=volume),
        Env=[f"{PATH}:/usr/lib/postgresql/{major}/bin", "LANG=en_US.utf8", f"PG_MAJOR={major}", f"PGDATA={data}"],
        Entrypoint=["docker-entrypoint.sh"],
        Cmd=["postgres"],
        Volumes={volume: {}},
        ExposedPorts={"5432/tcp": {}},
        StopSignal="SIGINT",
    )


def redis():
    root = layer('. "$SCRIPTS/redis.sh"', shutil.which("redis-check-rdb"))
    process = {"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["redis-server"], "WorkingDir": "/data"}
    return image("redis:7", root, Volumes={"/data": {}}, ExposedPorts={"6379/tcp": {}}, **process)


def nginx():
    root = layer('. "$SCRIPTS/nginx.sh"', subprocess.check_output([Path(ROOT, "tools/install_nginx")], text=True).strip())
    process = {"Entrypoint": ["/docker-entrypoint.sh"], "Cmd": ["nginx", "-g", "daemon off;"], "StopSignal": "SIGQUIT"}
    return image("nginx:1", root, ExposedPorts={"80/tcp": {}}, **process)


def application(name, files=None, command=("sh",), **variables):
    """An application's image, with BusyBox, `psql` and these executable files. Unlike the database's, it declares no volume."""
    root = layer('add_programs "$PROGRAM"; ln -s "$PROGRAM" usr/bin', f"{POSTGRES_PROGRAMS}/psql", files)
    return image(name, root, Cmd=command, Env=[PATH, *(f"{key}={value}" for key, value in variables.items())])
