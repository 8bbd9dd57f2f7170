"""Creates restic repositories whose key is quick to open.

A key from `restic init` takes up to half a second of CPU time to open, in each of the suite's hundreds of runs of restic.
As a program, this file takes restic's variables. It fails if it cannot create the repository, so that programs/restic leaves that to restic.
"""

import base64
import hashlib
import json
import os
import subprocess
from pathlib import Path

POLY1305_PRIME, POLY1305_MASK = (1 << 130) - 5, 0x0FFFFFFC0FFFFFFC0FFFFFFC0FFFFFFF
DIRECTORIES = ("index", "keys", "locks", "snapshots", "data", *(f"data/{number:02x}" for number in range(256)))


def aes(cipher, key, data, *options):
    return subprocess.run(["openssl", "enc", cipher, "-nopad", "-K", key.hex(), *options], input=data, capture_output=True, check=True).stdout


def seal(key, plain):
    """Encrypts as "Keys, Encryption and MAC" in restic's design document describes. `key` has the 64 bytes of the keys encrypt, k and r."""
    nonce = os.urandom(16)
    sealed = aes("-aes-256-ctr", key[:32], plain, "-iv", nonce.hex())
    tag, factor = 0, int.from_bytes(key[48:], "little") & POLY1305_MASK
    for at in range(0, len(sealed), 16):
        tag = (tag + int.from_bytes(sealed[at:at + 16] + b"\1", "little")) * factor % POLY1305_PRIME
    tag += int.from_bytes(aes("-aes-128-ecb", key[32:48], nonce), "little")
    return nonce + sealed + (tag % (1 << 128)).to_bytes(16, "little")


def encoded(data):
    return base64.b64encode(data).decode()


def initial_files(password, master_key):
    """Returns the contents of an empty repository's files by their paths, in the order in which they must be written."""
    salt = os.urandom(64)
    master = {"encrypt": encoded(master_key[:32]), "mac": {"k": encoded(master_key[32:48]), "r": encoded(master_key[48:])}}
    data = seal(hashlib.scrypt(password.encode(), salt=salt, n=16, r=1, p=1, dklen=64), json.dumps(master).encode())
    key = json.dumps({"kdf": "scrypt", "N": 16, "r": 1, "p": 1, "salt": encoded(salt), "data": encoded(data)}).encode()
    config = {"version": 2, "id": os.urandom(32).hex(), "chunker_polynomial": "25b468838dcb75"}
    return {f"keys/{hashlib.sha256(key).hexdigest()}": key, "config": seal(master_key, json.dumps(config).encode())}


def create_in_directory(root, files):
    assert root.is_absolute() and not (root / "config").exists()
    os.umask(0o077)
    for name in DIRECTORIES:
        (root / name).mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (root / name).write_bytes(content)
        (root / name).chmod(0o400)


def create_in_bucket(url, files):
    def status(name, *options, content=b""):
        signed = ["--aws-sigv4", f"aws:amz:{os.environ['AWS_DEFAULT_REGION']}:s3", "-H", f"x-amz-content-sha256: {hashlib.sha256(content).hexdigest()}",
                  "-u", f"{os.environ['AWS_ACCESS_KEY_ID']}:{os.environ['AWS_SECRET_ACCESS_KEY']}"]
        command = ["curl", "-s", "-m", "30", "-o", os.devnull, "-w", "%{http_code}", *signed, *options, f"{url}/{name}"]
        return int(subprocess.check_output(command, input=content))

    assert status("config", "--head") == 404
    for name, content in files.items():
        assert status(name, "-X", "PUT", "-H", "Content-Type: application/octet-stream", "--data-binary", "@-", content=content) == 200


def main():
    repository, files = os.environ["RESTIC_REPOSITORY"], initial_files(os.environ["RESTIC_PASSWORD"], os.urandom(64))
    if repository.startswith("s3:http://"):
        create_in_bucket(repository.removeprefix("s3:"), files)
    else:
        create_in_directory(Path(repository), files)


if __name__ == "__main__":
    main()
