"""Builds the source archive that must accompany a release, because the binary is statically linked with LGPL libraries."""
import json
import os
import tempfile
from pathlib import Path

from static_libraries import ROOT, private_apt, run

INSTRUCTIONS = """The nomad-lite binary is statically linked with libraries under the GNU Lesser General Public License.
You may modify them and link the binary again.

debian/            The Debian source packages of the versions that are linked. They include the license texts.
nomad-lite.tar.gz  The source code of this release, under the Apache License 2.0.

To relink on Debian 12, with the toolchain that README.md names (use arm64 instead of amd64 on ARM):
1. Unpack a library with `dpkg-source -x debian/NAME.dsc`, modify it, and build it with `dpkg-buildpackage -b`.
2. Unpack nomad-lite.tar.gz. In its directory, run `tools/setup release` and `tools/static_libraries.py amd64`.
3. Replace the library's .a file under build/static/amd64/root/usr/lib with yours.
4. Run `cmake --preset release -DNL_ARCHITECTURE=amd64` and `cmake --build build/release --target nomad-lite-static`.

The new binary is build/release/static/nomad-lite.
"""


def archive_name(architecture: str) -> str:
    return f"nomad-lite-sources-{architecture}.tar"


def download_sources(libraries: Path, destination: Path) -> None:
    """Downloads the source packages for a directory that static_libraries.prepare() filled."""
    apt = private_apt(libraries / "apt", libraries.name)
    for component in json.loads((libraries / "components.json").read_text()):
        if component["licence"].startswith("LGPL"):
            # The version of a rebuilt binary package differs from that of its source.
            (package,) = (libraries / "apt/cache/archives").glob(f"{component['name']}_*.deb")
            source = run("dpkg-deb", "--show", "--showformat=${source:Package}=${source:Version}", package)
            run(*apt, "source", "--download-only", "--only-source", source, cwd=destination)


def write_archive(libraries: Path, out: Path) -> Path:
    """Writes a reproducible archive for the libraries of one architecture, and returns its path."""
    archive = out / archive_name(libraries.name)
    with tempfile.TemporaryDirectory(prefix="nomad-lite-sources.") as temporary:
        root = Path(temporary) / "nomad-lite-sources"
        (root / "debian").mkdir(parents=True)
        download_sources(libraries, root / "debian")
        (root / "README").write_text(INSTRUCTIONS)
        run("git", "archive", "--prefix=nomad-lite/", "--output", root / "nomad-lite.tar.gz", "HEAD", cwd=ROOT)
        run("tar", "--create", "--file", archive, "--sort=name", f"--mtime=@{os.environ['SOURCE_DATE_EPOCH']}",
            "--owner=0", "--group=0", "--numeric-owner", "--directory", temporary, root.name)
    return archive
