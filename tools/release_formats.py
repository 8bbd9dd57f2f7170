"""Packages a directory of installed files as a deb, an rpm or a container image. All timestamps are SOURCE_DATE_EPOCH."""
import gzip
import hashlib
import io
import json
import os
import shutil
import tarfile
from datetime import UTC, datetime
from pathlib import Path

from static_libraries import LIBRARIES, ROOT, TRIPLETS, run

SUMMARY = "workload orchestrator with the interfaces of HashiCorp Nomad"
DESCRIPTION = ("Servers agree on jobs and place them on nodes; the nodes run processes,", "containers, virtual machines and Java programs, and keep them running.")
#: The scripts of packaging/, by their names in an rpm.
SCRIPTS = {"postinst": "post", "prerm": "preun", "postrm": "postun"}


def deb(root: Path, version: str, architecture: str, out: Path) -> Path:
    kilobytes = sum(file.stat().st_size // 1024 + 1 for file in root.rglob("*") if file.is_file())
    control = root / "DEBIAN"
    control.mkdir()
    for name in SCRIPTS:
        shutil.copy(ROOT / "packaging" / name, control)
        (control / name).chmod(0o755)
    # crun is faster, but does not run with every cgroup layout. apt would also install it during an upgrade if it were recommended, and
    # that would change the node's runtime. `install` and `doctor` advise it where it works.
    fields = {"Package": "nomad-lite", "Version": version, "Architecture": architecture, "Maintainer": "the nomad-lite developers <nomad-lite@localhost>",
              "Installed-Size": kilobytes, "Depends": "runc | crun", "Recommends": "ca-certificates, passwd, iproute2, nftables, iptables, containernetworking-plugins",
              "Suggests": "crun, restic", "Section": "admin", "Priority": "optional", "Description": "\n ".join((SUMMARY, *DESCRIPTION))}
    (control / "control").write_text("".join(f"{key}: {value}\n" for key, value in fields.items()))
    file = out / f"nomad-lite_{version}_{architecture}.deb"
    run("dpkg-deb", "--root-owner-group", "-Zgzip", "-z6", "--build", root, file)
    shutil.rmtree(control)
    return file


def license_expression() -> str:
    """Returns the SPDX expression for the binary, including the libraries that are linked into it."""
    return " AND ".join(sorted({"Apache-2.0", *(library.licence for library in LIBRARIES)} - {"public domain"}))


def rpm(root: Path, version: str, architecture: str, out: Path) -> Path:
    processor = TRIPLETS[architecture].split("-")[0]
    # The package owns only its own directories.
    paths = [f'{"%dir " if path.is_dir() else ""}"/{path.relative_to(root)}"' for path in sorted(root.rglob("*"))
             if path.is_file() or "nomad" in str(path.relative_to(root))]
    scripts = [f"%{section}\n{(ROOT / 'packaging' / name).read_text().replace('%', '%%')}" for name, section in SCRIPTS.items()]
    spec = root.parent / "nomad-lite.spec"
    spec.write_text("\n".join([
        "Name: nomad-lite", f"Version: {version}", "Release: 1", f"Summary: {SUMMARY}", f"License: {license_expression()}", "AutoReqProv: no",
        "Recommends: (runc or crun), ca-certificates, shadow-utils, iproute, nftables, iptables, containernetworking-plugins", "Suggests: crun, restic",
        "%description", *DESCRIPTION, "%install", f"cp -a '{root}/.' %{{buildroot}}", "%files", *paths, *scripts]))
    macros = {"_topdir": root.parent / "rpm", "_rpmdir": out, "_build_name_fmt": "%%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm", "_buildhost": "localhost",
              "_binary_payload": "w6.gzdio", "_build_id_links": "none", "__os_install_post": "%{nil}", "use_source_date_epoch_as_buildtime": 1,
              "clamp_mtime_to_source_date_epoch": 1}
    run("rpmbuild", "-bb", "--target", processor, *(f"--define={key} {value}" for key, value in macros.items()), spec)
    return out / f"nomad-lite-{version}-1.{processor}.rpm"


def tar(entries: dict[str, bytes | str | None]) -> bytes:
    """Builds a tar archive. A bytes value is a file, a string is a link target, and None is a directory."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        folders = dict.fromkeys(str(parent) for name in entries for parent in Path(name).parents[:-1])
        for name, content in sorted((folders | entries).items(), key=lambda entry: entry[0]):
            info = tarfile.TarInfo(name)
            info.mtime = int(os.environ["SOURCE_DATE_EPOCH"])
            info.mode = 0o1777 if name == "tmp" else 0o755 if content is None or "/bin/" in name else 0o644
            if isinstance(content, bytes):
                info.size = len(content)
                archive.addfile(info, io.BytesIO(content))
            else:
                info.type, info.linkname = (tarfile.SYMTYPE, content) if content else (tarfile.DIRTYPE, "")
                archive.addfile(info)
    return packed.getvalue()


def image(root: Path, version: str, architecture: str, out: Path) -> Path:
    """Writes an OCI image layout, with the manifest that `docker load` before version 25 needs."""
    # Use Debian's CA certificates, because this machine's bundle may contain local additions.
    authorities = sorted((ROOT / "build/static" / architecture / "root/usr/share/ca-certificates/mozilla").glob("*.crt"))
    files = ["usr/bin/nomad-lite", "usr/share/doc/nomad-lite/copyright", "usr/share/doc/nomad-lite/components.txt"]
    layer = tar({**{name: (root / name).read_bytes() for name in files}, "usr/bin/nomad": "nomad-lite",
                 "etc/ssl/certs/ca-certificates.crt": b"\n".join(file.read_bytes() for file in authorities),
                 "tmp": None, "etc/nomad.d": None, "var/lib/nomad-lite": None})
    entries: dict[str, bytes | str | None] = {}

    def blob(kind: str, content: bytes) -> dict[str, object]:
        digest = hashlib.sha256(content).hexdigest()
        entries[f"blobs/sha256/{digest}"] = content
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(content)}

    created = datetime.fromtimestamp(int(os.environ["SOURCE_DATE_EPOCH"]), UTC).isoformat()
    config = blob("config.v1+json", json.dumps({
        "created": created, "architecture": architecture, "os": "linux", "config": {"Entrypoint": ["/usr/bin/nomad-lite"], "Env": ["PATH=/usr/bin"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]}}).encode())
    layers = [blob("layer.v1.tar+gzip", gzip.compress(layer, compresslevel=6, mtime=0))]
    config_path, layer_path = entries
    manifest = blob("manifest.v1+json", json.dumps({"schemaVersion": 2, "config": config, "layers": layers}).encode())
    name = f"nomad-lite:{version.replace('+', '-')}"
    entries["oci-layout"] = b'{"imageLayoutVersion": "1.0.0"}'
    entries["index.json"] = json.dumps({"schemaVersion": 2, "manifests": [manifest | {"annotations": {"org.opencontainers.image.ref.name": name}}]}).encode()
    entries["manifest.json"] = json.dumps([{"Config": config_path, "RepoTags": [name], "Layers": [layer_path]}]).encode()
    file = out / f"nomad-lite-linux-{architecture}.image.tar"
    file.write_bytes(tar(entries))
    return file
