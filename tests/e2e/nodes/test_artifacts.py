"""Artifact downloads from local fake stores and repositories: signed requests, roles, prefixes, redirects and submodules."""
import base64
import hashlib
import hmac
import http.server
import json
import os
import pathlib
import subprocess
import threading
import urllib.parse
from xml.sax.saxutils import escape

import pytest
from driver_support import finished, job, output, purge, refusal, run, start_agent
from harness import Cluster, free_port, until

ROLE = {"AccessKeyId": "ROLEKEY", "SecretAccessKey": "role/secret", "Token": "role+token"}
KEYS = {"ROLEKEY": "role/secret", "JOBKEY": "job+secret"}


def signature(request, region, secret):
    """Computes the request's expected Authorization (AWS Signature Version 4)."""
    fields = dict(part.strip().split("=", 1) for part in request.headers["Authorization"].split(" ", 1)[1].split(","))
    signed = fields["SignedHeaders"].split(";")
    path, _, query = request.path.partition("?")
    pairs = sorted(pair.partition("=")[::2] for pair in query.split("&") if pair)
    text = "\n".join([
        request.command, path, "&".join(f"{k}={v}" for k, v in pairs),
        *(f"{name}:{request.headers[name].strip()}" for name in signed), "", ";".join(signed),
        request.headers.get("x-amz-content-sha256", hashlib.sha256(b"").hexdigest())])
    date = request.headers["x-amz-date"]
    scope = f"{date[:8]}/{region}/s3/aws4_request"
    assert fields["Credential"].endswith(scope), (fields, scope)
    key = ("AWS4" + secret).encode()
    for word in (date[:8], region, "s3", "aws4_request"):
        key = hmac.new(key, word.encode(), hashlib.sha256).digest()
    whole = f"AWS4-HMAC-SHA256\n{date}\n{scope}\n{hashlib.sha256(text.encode()).hexdigest()}"
    return hmac.new(key, whole.encode(), hashlib.sha256).hexdigest(), fields["Signature"]


class Store(http.server.BaseHTTPRequestHandler):
    """A fake bucket "b" in region "xx-1" that requires signatures and lists two names per page. Also serves instance metadata."""
    objects = {"one.txt": "one", "tree/a": "A", "tree/deep/b": "B", "tree/deep/c & d": "C", "tree-other": "no"}
    asked = []

    def answer(self, status, text=""):
        body = text.encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self):
        self.answer(200 if self.path == "/latest/api/token" and self.headers["X-aws-ec2-metadata-token-ttl-seconds"] else 404, "session")

    def do_GET(self):
        if self.path.startswith("/latest/meta-data/iam/security-credentials/"):
            if self.headers["X-aws-ec2-metadata-token"] != "session":
                self.answer(401)
            else:
                self.answer(200, json.dumps(ROLE) if self.path.endswith("/node-role") else "node-role")
            return
        key = next((k for k in KEYS if k in self.headers.get("Authorization", "")), None)
        if key is None:
            self.answer(403)
            return
        wanted, got = signature(self, "xx-1", KEYS[key])
        token_ok = key != "ROLEKEY" or self.headers["x-amz-security-token"] == ROLE["Token"]
        if wanted != got or not token_ok:
            self.answer(403)
            return
        Store.asked.append(key)
        url = urllib.parse.urlparse(self.path)
        if url.path == "/b":
            query = urllib.parse.parse_qs(url.query)
            start = int(query.get("continuation-token", ["0"])[0])
            names = sorted(n for n in self.objects if n.startswith(query["prefix"][0]))
            page = "".join(f"<Contents><Key>{escape(n)}</Key></Contents>" for n in names[start:start + 2])
            more = f"<NextContinuationToken>{start + 2}</NextContinuationToken>" if len(names) > start + 2 else ""
            self.answer(200, f"<ListBucketResult>{page}{more}</ListBucketResult>")
            return
        text = self.objects.get(urllib.parse.unquote(url.path[3:]))
        self.answer(404 if text is None else 200, text or "")

    def log_message(self, *args):
        pass


class GoogleStore(http.server.BaseHTTPRequestHandler):
    """Bucket "b" as Google's JSON API shows it, for one token."""
    objects = {"one.txt": "one", "tree/a": "A", "tree/deep/b": "B"}

    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        query = urllib.parse.parse_qs(url.query)
        text = None
        if self.headers["Authorization"] == "Bearer given" and url.path == "/storage/v1/b/b/o":
            names = sorted(n for n in self.objects if n.startswith(query["prefix"][0]))
            start = int(query.get("pageToken", ["0"])[0])
            more = {"nextPageToken": str(start + 1)} if len(names) > start + 1 else {}
            text = json.dumps({"items": [{"name": n} for n in names[start:start + 1]], **more})
        elif self.headers["Authorization"] == "Bearer given" and query.get("alt") == ["media"]:
            text = self.objects.get(urllib.parse.unquote(url.path.removeprefix("/storage/v1/b/b/o/")))
        self.send_response(404 if text is None else 200)
        self.send_header("Content-Length", str(len(text or "")))
        self.end_headers()
        self.wfile.write((text or "").encode())

    def log_message(self, *args):
        pass


class Repositories(http.server.SimpleHTTPRequestHandler):
    """Static git repositories. Requests under /old/ are redirected."""

    def do_GET(self):
        if self.path.startswith("/old/"):
            self.send_response(301)
            self.send_header("Location", self.path.replace("/old/", "/", 1))
            self.end_headers()
            return
        super().do_GET()

    def log_message(self, *args):
        pass


def serve(handler):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server, f"http://127.0.0.1:{server.server_address[1]}"


@pytest.fixture(scope="module")
def store():
    server, address = serve(Store)
    yield address
    server.shutdown()


@pytest.fixture(scope="module")
def agent(store):
    google, address = serve(GoogleStore)
    given = {"AWS_METADATA_URL": store, "STORAGE_EMULATOR_HOST": address, "GOOGLE_OAUTH_ACCESS_TOKEN": "given"}
    os.environ.update(given)
    try:
        with Cluster() as cluster:
            yield start_agent(cluster, client='  artifact {\n    egress_allow = ["127.0.0.1"]\n'
                              '    set_environment_variables = "STORAGE_EMULATOR_HOST,GOOGLE_OAUTH_ACCESS_TOKEN"\n  }\n'
                              '  options = {\n    "artifact.node_credentials" = "true"\n  }\n')
    finally:
        for name in given:
            del os.environ[name]
        google.shutdown()


def fetched(agent, name, script, source, **artifact):
    request = job(name, "raw_exec", {"command": "/bin/sh", "args": ["-c", script]}, Artifacts=[{"GetterSource": source, **artifact}])
    alloc, state = finished(agent, run(agent, request))
    text = output(agent, alloc["ID"])
    assert not state["Failed"], state["Events"]
    purge(agent, name)
    return text


def test_a_bucket_with_the_machines_role_and_with_the_jobs_keys(agent, store):
    Store.asked.clear()
    source = f"s3::{store}/b/one.txt?region=xx-1"
    assert fetched(agent, "s3-role", "cat local/one.txt", source) == "one"
    assert set(Store.asked) == {"ROLEKEY"}
    keys = {"aws_access_key_id": "JOBKEY", "aws_access_key_secret": KEYS["JOBKEY"]}
    assert fetched(agent, "s3-keys", "cat local/x", source, GetterOptions=keys, GetterMode="file", RelativeDest="local/x") == "one"
    assert Store.asked[-1] == "JOBKEY"
    message = refusal(agent, job("s3-wrong", "raw_exec", {"command": "true"}, Artifacts=[
        {"GetterSource": source, "GetterOptions": {**keys, "aws_access_key_secret": "other"}}]))
    assert "bad response code: 403" in message


def test_by_default_only_the_jobs_keys_are_used(store, monkeypatch):
    monkeypatch.setenv("AWS_METADATA_URL", store)
    source = f"s3::{store}/b/one.txt?region=xx-1"
    Store.asked.clear()
    with Cluster() as cluster:
        agent = start_agent(cluster, client='  artifact {\n    egress_allow = ["127.0.0.1"]\n  }\n')
        assert "artifact.node_credentials" in refusal(agent, job("s3-role", "raw_exec", {"command": "true"}, Artifacts=[{"GetterSource": source}]))
        keys = {"aws_access_key_id": "JOBKEY", "aws_access_key_secret": KEYS["JOBKEY"]}
        assert fetched(agent, "s3-keys", "cat local/one.txt", source, GetterOptions=keys) == "one"
    assert "ROLEKEY" not in Store.asked


def test_a_prefix_is_a_directory(agent, store):
    look = "cd local && find . -type f | sort && cat deep/*"
    assert fetched(agent, "s3-tree", look, f"s3::{store}/b/tree?region=xx-1") == "./a\n./deep/b\n./deep/c & d\nBC"
    assert fetched(agent, "s3-sub", "ls local", f"s3::{store}/b/tree//de*?region=xx-1") == "b\nc & d\n"
    missing = {"GetterSource": f"s3::{store}/b/none?region=xx-1"}
    message = refusal(agent, job("s3-none", "raw_exec", {"command": "true"}, Artifacts=[missing]))
    assert "404" in message


def test_a_bucket_of_google(agent):
    """Uses the token from the agent's environment."""
    source = "gcs::https://www.googleapis.com/storage/v1/b"
    assert fetched(agent, "gcs-one", "cat local/one.txt", source + "/one.txt") == "one"
    assert fetched(agent, "gcs-tree", "cd local && cat a deep/b", source + "/tree") == "AB"


def test_a_repository_that_moved_with_its_submodules(agent, tmp_path):
    def git(folder, *words):
        settings = ["-c", "user.name=a", "-c", "user.email=a@b", "-c", "protocol.file.allow=always"]
        subprocess.run(["git", *settings, *words], cwd=folder, check=True, capture_output=True)

    server, address = serve(lambda *args: Repositories(*args, directory=str(tmp_path)))
    try:
        for name in ("inner", "sub", "main"):
            (tmp_path / f"w-{name}").mkdir()
            git(tmp_path / f"w-{name}", "init", "-q", "-b", "main")
            (tmp_path / f"w-{name}" / name).write_text(name + "\n")
        git(tmp_path / "w-inner", "add", ".")
        git(tmp_path / "w-inner", "commit", "-qm", "x")
        git(tmp_path, "clone", "-q", "--bare", "w-inner", "inner.git")
        for outer, inner in (("sub", "inner"), ("main", "sub")):
            git(tmp_path / f"w-{outer}", "submodule", "--quiet", "add", str(tmp_path / f"{inner}.git"), "below")
            # One submodule has a relative URL, and the other an absolute URL that redirects.
            url = f"../{inner}.git" if outer == "sub" else f"{address}/old/{inner}.git"
            git(tmp_path / f"w-{outer}", "config", "-f", ".gitmodules", "submodule.below.url", url)
            git(tmp_path / f"w-{outer}", "add", ".")
            git(tmp_path / f"w-{outer}", "commit", "-qm", "x")
            git(tmp_path / f"w-{outer}", "tag", "v1")
            git(tmp_path, "clone", "-q", "--bare", f"w-{outer}", f"{outer}.git")
        for name in ("inner", "sub", "main"):
            git(tmp_path / f"{name}.git", "update-server-info")
        source = f"git::{address}/old/main.git"
        look = "cat local/r/main local/r/below/sub local/r/below/below/inner"
        for options in ({}, {"ref": "v1"}, {"ref": "main"}):
            assert fetched(agent, "git-deep", look, source, RelativeDest="local/r", GetterOptions=options) == "main\nsub\ninner\n", options
        for what, words in ((f"{source}//nothing", "subdirectory"), (f"{source}?ref=v9", "no branch, tag or commit")):
            message = refusal(agent, job("git-none", "raw_exec", {"command": "true"}, Artifacts=[{"GetterSource": what}]))
            assert words in message, message
    finally:
        server.shutdown()


SSHD = os.environ.get("NL_SSHD", "/usr/sbin/sshd")


@pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists(SSHD), reason="needs root and sshd (NL_SSHD names another one)")
def test_a_repository_over_ssh_comes_from_a_host_that_the_node_knows(tmp_path, monkeypatch):
    port = free_port()
    for key in ("host", "id"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / key], check=True)
    (tmp_path / "passwd").write_text(pathlib.Path("/etc/passwd").read_text(encoding="utf-8") + "sshd:x:65533:65534::/run/sshd:/usr/sbin/nologin\n")
    (tmp_path / "config").write_text(f"ListenAddress 127.0.0.1:{port}\nHostKey {tmp_path}/host\nAuthorizedKeysFile {tmp_path}/id.pub\nPermitRootLogin yes\n"
                                     "StrictModes no\nUsePAM no\nPidFile none\n")
    make = "git init -q r && cd r && echo code > f && git add f && git -c user.name=a -c user.email=a@b commit -qm x"
    subprocess.run(make, shell=True, cwd=tmp_path, check=True)
    own = f"mount -t tmpfs none /run && mkdir /run/sshd && mount --bind {tmp_path}/passwd /etc/passwd && exec {SSHD} -D -e -f {tmp_path}/config"
    with open(tmp_path / "log", "wb") as log, subprocess.Popen(["unshare", "-m", "sh", "-c", own], stderr=log) as sshd:
        try:
            until("sshd", lambda: b"listening" in (tmp_path / "log").read_bytes())
            monkeypatch.setenv("HOME", str(tmp_path))
            key = base64.b64encode((tmp_path / "id").read_bytes()).decode()
            source = {"GetterSource": f"git::ssh://root@127.0.0.1:{port}{tmp_path}/r", "GetterOptions": {"sshkey": key}, "RelativeDest": "local/r"}
            with Cluster() as cluster:
                agent = start_agent(cluster, client='  artifact {\n    egress_allow = ["127.0.0.1"]\n  }\n')
                request = job("ssh", "raw_exec", {"command": "/bin/cat", "args": ["local/r/f"]}, Artifacts=[source])
                message = refusal(agent, request)
                assert "Host key verification failed" in message and f"{tmp_path}/.ssh/known_hosts" in message, message
                (tmp_path / ".ssh").mkdir()
                (tmp_path / ".ssh/known_hosts").write_text(f"[127.0.0.1]:{port} {(tmp_path / 'host.pub').read_text()}")
                alloc, state = finished(agent, run(agent, request))
                assert output(agent, alloc["ID"]) == "code\n", state["Events"]
        finally:
            sshd.terminate()
