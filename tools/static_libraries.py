#!/usr/bin/env python3
"""Downloads and builds the libraries for the static binary, from this machine's Debian 12 repository. It does not need root.

usage: tools/static_libraries.py amd64|arm64

It creates build/static/ARCHITECTURE with `root` (Debian's packages, unpacked), `archives.rsp` (the libraries, for the linker) and
`components.json` (versions and licences), and rebuilds them when Debian has updated one of the packages.
"""
import json
import os
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TRIPLETS = {"amd64": "x86_64-linux-gnu", "arm64": "aarch64-linux-gnu"}


@dataclass(frozen=True)
class Library:
    package: str
    licence: str
    #: Patterns for libNAME.a. None for headers and data, and for what the compiler links by itself.
    archives: tuple[str, ...] = ()
    #: CMake options for building from source, if Debian has no usable static library.
    build: tuple[str, ...] = ()


# Debian's libcurl.a needs Kerberos, which has no static library. Notifications need SMTP. CA certificates come from OpenSSL (src/static_link).
CURL = ("BUILD_CURL_EXE=OFF", "CURL_USE_OPENSSL=ON", "USE_NGHTTP2=ON", "CURL_BROTLI=ON", "CURL_ZSTD=ON", "CURL_USE_LIBSSH2=OFF",
        "USE_LIBIDN2=OFF", "CURL_USE_LIBPSL=OFF", "CURL_CA_BUNDLE=none", "CURL_CA_PATH=none", "CURL_CA_FALLBACK=ON",
        *(f"CURL_DISABLE_{name}=ON" for name in ("DICT", "FILE", "FTP", "GOPHER", "IMAP", "LDAP", "LDAPS", "MQTT", "POP3", "RTSP", "SMB", "TELNET", "TFTP")))
LIBRARIES = (
    Library("libc6-dev", "LGPL-2.1-or-later"),
    Library("libstdc++-12-dev", "GPL-3.0-or-later WITH GCC-exception-3.1"),
    Library("libboost1.81-dev", "BSL-1.0"),
    Library("libtomlplusplus-dev", "MIT"),
    Library("tzdata", "public domain"),
    Library("ca-certificates", "MPL-2.0"),
    Library("libabsl-dev", "Apache-2.0", ("absl_*",)),
    Library("libacl1-dev", "LGPL-2.1-or-later", ("acl",)),
    Library("libarchive-dev", "BSD-2-Clause", ("archive",)),
    Library("libbrotli-dev", "MIT", ("brotlidec", "brotlicommon")),
    Library("libbz2-dev", "bzip2-1.0.6", ("bz2",)),
    Library("libc-ares-dev", "MIT", ("cares",)),
    Library("libcrypt-dev", "LGPL-2.1-or-later", ("crypt",)),
    Library("libcurl4-openssl-dev", "curl", ("curl",), CURL),
    Library("libfmt-dev", "MIT", ("fmt",), ("FMT_TEST=OFF", "FMT_DOC=OFF")),
    Library("libgflags-dev", "BSD-3-Clause", ("gflags",)),
    Library("libgrpc++-dev", "Apache-2.0", ("grpc++",)),
    Library("libgrpc-dev", "Apache-2.0", ("grpc", "gpr", "upb", "address_sorting")),
    Library("libjemalloc-dev", "BSD-2-Clause", ("jemalloc_pic",)),
    Library("liblz4-dev", "BSD-2-Clause", ("lz4",)),
    Library("liblzma-dev", "public domain", ("lzma",)),
    Library("libnghttp2-dev", "MIT", ("nghttp2",)),
    Library("libprotobuf-dev", "BSD-3-Clause", ("protobuf",)),
    Library("libre2-dev", "BSD-3-Clause", ("re2",)),
    Library("librocksdb-dev", "Apache-2.0", ("rocksdb",)),
    Library("libsimdjson-dev", "Apache-2.0", ("simdjson",), ("SIMDJSON_DEVELOPER_MODE=OFF",)),
    Library("libsnappy-dev", "BSD-3-Clause", ("snappy",)),
    Library("libspdlog-dev", "MIT", ("spdlog",), ("SPDLOG_FMT_EXTERNAL=ON", "SPDLOG_BUILD_EXAMPLE=OFF")),
    Library("libssl-dev", "Apache-2.0", ("ssl", "crypto")),
    Library("libutf8proc-dev", "MIT", ("utf8proc",)),
    Library("libyaml-dev", "MIT", ("yaml",)),
    Library("libzstd-dev", "BSD-3-Clause", ("zstd",)),
    Library("nettle-dev", "LGPL-3.0-or-later", ("nettle",)),
    Library("zlib1g-dev", "Zlib", ("z",)),
)
# These packages are not linked. They provide the files that CMake needs for cross-compiling, and the common license texts.
FURTHER = ("protobuf-compiler-grpc", "libgtest-dev", "libgmock-dev", "base-files")


def run(*command: str | Path, cwd: Path | None = None) -> str:
    done = subprocess.run(command, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{done.stdout[-4000:]}\n{command[0]} exited with code {done.returncode}; see its output above")
    return done.stdout


def private_apt(folder: Path, architecture: str) -> list[str]:
    """Returns an apt-get command for an empty system of the given architecture, using this machine's Debian repositories."""
    for name in ("lists/partial", "cache/archives/partial"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    known = run("apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE)", "Origin: Debian", "Component: main", "Created-By: Packages")
    archives = sorted({line for line in known.splitlines() if re.search(r" (bookworm|(old)*stable)(-updates|-security)?$", line)})
    if not archives:
        sys.exit("apt has no Debian 12 repository on this machine: run `apt-get update`, or build a release in a Debian 12 container")
    (folder / "sources.list").write_text("".join(f"{kind} {archive} main\n" for archive in archives for kind in ("deb", "deb-src")))
    (folder / "status").touch()
    options = {"Dir::Etc::SourceList": folder / "sources.list", "Dir::Etc::SourceParts": "-", "Dir::State::Lists": folder / "lists",
               "Dir::State::status": folder / "status", "Dir::Cache": folder / "cache", "APT::Architecture": architecture,
               "APT::Architectures": architecture, "APT::Install-Recommends": "false", "Debug::NoLocking": "true",
               "Acquire::Retries": "3", "APT::Update::Error-Mode": "any"}
    return ["apt-get", "-y", *(f"-o{key}={value}" for key, value in options.items())]


def unpack(packages: Path, root: Path) -> None:
    shutil.rmtree(root, ignore_errors=True)
    for package in sorted(packages.glob("*.deb")):
        run("dpkg-deb", "--extract", package, root)
    # Absolute links would point to the host's files.
    for link in root.rglob("*"):
        if link.is_symlink() and link.readlink().is_absolute():
            target = root / link.readlink().relative_to("/")
            link.unlink()
            link.symlink_to(os.path.relpath(target, link.parent))
    # Some CMake package files also contain absolute paths.
    for file in root.glob("usr/lib/*/cmake/*/*.cmake"):
        file.write_text(re.sub(r'"/usr(?=["/])', f'"{root}/usr', file.read_text()))


def build(library: Library, apt: list[str], folder: Path, architecture: str) -> Path:
    """Builds the library with Debian's patches, and returns the directory of its archive."""
    place = folder / library.archives[0]
    shutil.rmtree(place, ignore_errors=True)
    place.mkdir()
    run(*apt, "source", "--download-only", library.package, cwd=place)
    run("dpkg-source", "--extract", next(place.glob("*.dsc")), place / "source")
    flags = f"-O2 -DNDEBUG -fPIE -ffunction-sections -ffile-prefix-map={ROOT}=."
    options = [f"CMAKE_TOOLCHAIN_FILE={ROOT}/cmake/static-toolchain.cmake", "CMAKE_BUILD_TYPE=None", "BUILD_SHARED_LIBS=OFF", "BUILD_TESTING=OFF",
               f"NL_ARCHITECTURE={architecture}", f"CMAKE_C_FLAGS={flags}", f"CMAKE_CXX_FLAGS={flags}", f"CMAKE_ARCHIVE_OUTPUT_DIRECTORY={place}",
               *(f"CMAKE_{language}_COMPILER_LAUNCHER=env;CCACHE_BASEDIR={ROOT};ccache" for language in ("C", "CXX")), *library.build]
    run("cmake", "-S", place / "source", "-B", place / "build", "-G", "Ninja", *(f"-D{option}" for option in options))
    run("cmake", "--build", place / "build")
    return place


def prepare(architecture: str) -> Path:
    folder = ROOT / "build" / "static" / architecture
    apt = private_apt(folder / "apt", architecture)
    run(*apt, "update")
    wanted = [*(library.package for library in LIBRARIES), *FURTHER]
    versions = dict(re.findall(r"^Inst (\S+) \((\S+)", run(*apt, "--simulate", "install", *wanted), re.M))
    made_of = repr((sorted(versions.items()), LIBRARIES))
    stamp = folder / "made-of"
    if stamp.exists() and stamp.read_text() == made_of:
        return folder
    stamp.unlink(missing_ok=True)
    print(f"static libraries for {architecture}: fetching {len(versions)} packages", file=sys.stderr)
    run(*apt, "clean")
    run(*apt, "--download-only", "install", *wanted)
    unpack(folder / "apt/cache/archives", folder / "root")
    archives: list[Path] = []
    for library in LIBRARIES:
        place = folder / "root/usr/lib" / TRIPLETS[architecture]
        if library.build:
            print(f"static libraries for {architecture}: building {library.archives[0]}", file=sys.stderr)
            place = build(library, apt, folder, architecture)
        for pattern in library.archives:
            archives += sorted(place.glob(f"lib{pattern}.a")) or sys.exit(f"{library.package} has no lib{pattern}.a")
    (folder / "archives.rsp").write_text("".join(f'"{archive}"\n' for archive in archives))
    components = [{"name": library.package, "version": versions[library.package], "licence": library.licence} for library in LIBRARIES]
    (folder / "components.json").write_text(json.dumps(components, indent=1))
    stamp.write_text(made_of)
    return folder


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in TRIPLETS:
        sys.exit(__doc__)
    print(prepare(sys.argv[1]))
