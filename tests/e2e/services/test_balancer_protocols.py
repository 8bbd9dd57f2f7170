"""HTTP/2, gRPC and the per-service options of the load balancer."""
import base64
import gzip
import json
import queue
import socket
from concurrent.futures import ThreadPoolExecutor

import grpc
import http2_frames as h2
import pytest
from balancer_support import Balancer, publish
from harness import DEADLINE, Cluster, until

OPTIONS = {
    "edited": 'compress = true\nhsts = "1h"\nheaders = { "X-Frame-Options" = "DENY", Server = "" }\nredirect_from = ["old.example.org"]',
    "secret": 'basic_auth = ["ann:${bcrypt("open:sesame", 4)}"]',
    "office": 'allow_ips = ["127.0.0.3", "192.0.2.0/24"]',
    "limited": 'rate_limit = "2/h"',
    "small": 'max_body_size = "1KiB"',
    "hasty": 'response_timeout = "1s"',
    "sticky": "sticky = true",
    "closed": 'maintenance = "<h1>Back soon</h1>"',
    "logged": "access_log = true",
}


@pytest.fixture(scope="module")
def site():
    with Cluster() as cluster:
        site = Balancer(cluster)
        tcp = f'publish {{\nport = {site.tcp}\nallow_ips = ["127.0.0.3"]\n}}\n'
        site.deploy("web", tcp + "".join(publish(*one) for one in OPTIONS.items()), count=2)
        yield site


def test_http2_requests(site):
    assert site.curl("web", "/", "-w", " %{http_version}").stdout == "1 2"
    seen = json.loads(site.curl("web", "/headers", "-H", "Cookie: a=1", "-H", "Cookie: b=2", "-H", "X-Forwarded-For: 192.0.2.1").stdout)
    assert (seen["cookie"], seen["x-forwarded-for"], seen["x-forwarded-proto"]) == ("a=1; b=2", "127.0.0.1", "https")
    assert "content-length: 9" in site.curl("web", "/bytes/9", "-I").stdout
    body = "".join(map(str, range(700_000)))
    for upload in (["--data-binary", "@-"], ["-X", "POST", "-T", "-", "-H", "Expect: 100-continue"]):
        assert hash(site.curl("web", "/echo", *upload, input=body).stdout) == hash(body)
    assert site.curl("web", "/", "-H", "X: " + "a" * 40_000, "-w", "%{http_code}").stdout == "431"
    assert "no service is published" in site.curl("unknown", "/").stdout


@pytest.mark.parametrize("protocol", ["--http1.1", "--http2"])
def test_a_large_response_survives_blocked_tls_writes(site, protocol):
    body = "".join(map(str, range(2_000_000)))
    (site.directory / "large").write_text(f"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}")
    assert hash(site.curl("web", "/raw/large", protocol, "--limit-rate", "15M").stdout) == hash(body)


def test_unusual_responses(site):
    def fetch(response):
        (site.directory / "response").write_bytes(response)
        return site.curl("web", "/raw/response", "-D", "-", check=False)
    assert fetch(b"HTTP/1.0 200\nA: b\n\nok").stdout == "HTTP/2 200 \na: b\n\nok"
    assert "sum: 7" in fetch(b"HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nSum: 7\r\n\r\n").stdout
    assert fetch(b"HTTP/1.1 204 No Content\r\nConnection: close\r\nContent-Length: 4\r\n\r\n").stdout == "HTTP/2 204 \n\n"
    assert "max_header_size" in fetch(b"HTTP/1.1 200 OK\r\nA: " + b"a" * 36_000 + b"\r\n\r\n").stdout
    assert fetch(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n9\r\ncut").returncode != 0


def test_http2_limits(site):
    def reply_to(frames, kind):
        with socket.create_connection(("127.0.0.1", site.http), timeout=DEADLINE) as raw, raw.makefile("rb") as file:
            raw.sendall(h2.PREFACE + h2.frame(h2.SETTINGS) + b"".join(frames))
            stream, payload = h2.next_frame(file, kind)
            return stream, payload[-1]
    protocol_error, refused_stream, enhance_your_calm = 1, 7, 11
    unfinished = [h2.request(n, "none", "/", method="POST", flags=h2.END_HEADERS) for n in range(1, 1200, 2)]
    assert reply_to(unfinished[:129], h2.RST_STREAM) == (257, refused_stream)
    assert reply_to([one + h2.frame(h2.RST_STREAM, 2 * n + 1, bytes(4)) for n, one in enumerate(unfinished)], h2.GOAWAY) == (0, enhance_your_calm)
    for field in (("a", "b\r\nc: d"), ("transfer-encoding", "chunked"), ("content-length", "5")):
        assert reply_to([h2.request(1, "web.example.org", "/", field)], h2.RST_STREAM) == (1, protocol_error)


def test_grpc(site):
    def echo(message, context):
        if not message:
            context.abort(grpc.StatusCode.NOT_FOUND, "nothing to echo")
        context.set_trailing_metadata([("size", str(len(message)))])
        return message

    server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler("Test", {
        "Echo": grpc.unary_unary_rpc_method_handler(echo),
        "Chat": grpc.stream_stream_rpc_method_handler(lambda messages, _: (one.upper() for one in messages))})])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    site.submit("rpc", endpoint=f'address = "127.0.0.1"\nport = "{port}"')
    until("the route", lambda: "routing rpc.example.org/" in site.agent.log())
    options = [("grpc.default_authority", "rpc.example.org"), ("grpc.ssl_target_name_override", "rpc.example.org"), ("grpc.enable_http_proxy", 0)]
    for channel in (grpc.secure_channel(f"127.0.0.1:{site.https}", grpc.ssl_channel_credentials(site.certificate.read_bytes()), options),
                    grpc.insecure_channel(f"127.0.0.1:{site.http}", options)):
        with channel:
            call = channel.unary_unary("/Test/Echo")
            for size in (1, 3_000_000, 2):
                reply, status = call.with_call(b"x" * size, timeout=DEADLINE)
                assert (len(reply), dict(status.trailing_metadata())) == (size, {"size": str(size)})
            failed = call.future(b"", timeout=DEADLINE)
            assert (failed.code(), failed.details()) == (grpc.StatusCode.NOT_FOUND, "nothing to echo")
            assert [one.result() for one in [call.future(b"%d" % n, timeout=DEADLINE) for n in range(20)]] == [b"%d" % n for n in range(20)]
            outgoing = queue.Queue()
            chat = channel.stream_stream("/Test/Chat")(iter(outgoing.get, None), timeout=DEADLINE)
            for word in (b"one", b"two"):
                outgoing.put(word)
                assert next(chat) == word.upper()
            outgoing.put(None)
            assert list(chat) == []
    server.stop(0)


def test_compression_headers_and_redirects(site):
    response = site.get("edited", "/bytes/300000", Accept_Encoding="br, gzip")
    assert gzip.decompress(response.body) == b"x" * 300_000
    names = ("ETag", "Vary", "X-Frame-Options", "Server", "Strict-Transport-Security")
    assert [response.headers[name] for name in names] == ['W/"1"', "Accept-Encoding", "DENY", None, None]
    assert site.get("edited", "/bytes/2000", Accept_Encoding="gzip;q=0").body == b"x" * 2000
    secure = site.curl("edited", "/bytes/2000", "-i", "--compressed").stdout
    assert "strict-transport-security: max-age=3600" in secure and secure.endswith("x" * 2000)
    (site.directory / "unchanged").write_bytes(b'HTTP/1.1 304 Not Modified\r\nConnection: close\r\nETag: "1"\r\n\r\n')
    unchanged = site.get("edited", "/raw/unchanged", Accept_Encoding="gzip", If_None_Match='W/"1"')
    assert (unchanged.headers["ETag"], unchanged.headers["Vary"]) == ('W/"1"', "Accept-Encoding")
    assert "location: https://edited.example.org/a?b=c" in site.curl("old", "/a?b=c", "-i").stdout


def test_access_rules(site):
    assert site.get("secret").headers["WWW-Authenticate"].startswith("Basic")
    for login, status in ((b"ann:open:sesame", 200), (b"ann:open", 401), (b"bob:open:sesame", 401), (b"ann", 401), (b"ann:open:sesame", 200)):
        assert site.get("secret", body=b"x", Authorization="Basic " + base64.b64encode(login).decode()).status == status
    assert "$2" not in json.dumps(site.agent.api().get("/v1/service/web"))
    for source, chain, status in ((3, "", 200), (1, "192.0.2.1", 403), (2, "192.0.2.1", 200), (2, "192.0.2.1:50123", 200), (2, "192.0.2.1, 198.51.100.1", 403)):
        assert site.get("office", source=f"127.0.0.{source}", X_Forwarded_For=chain).status == status
    with socket.create_connection(("127.0.0.1", site.tcp), 30) as denied, socket.create_connection(("127.0.0.1", site.tcp), 30, ("127.0.0.3", 0)) as allowed:
        allowed.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert (denied.recv(4), allowed.recv(4)) == (b"", b"HTTP")


def test_limits_and_maintenance(site):
    assert [site.get("limited", source=f"127.0.0.{n}").status for n in (1, 1, 1, 3)] == [200, 200, 429, 200]
    assert [site.get("small", body=body).status for body in (b"x" * 1024, b"x" * 1025, [b"x" * 512] * 2, [b"x" * 512] * 3)] == [200, 413, 200, 413]
    assert site.get("hasty", "/wait/never").status == 504
    page = site.get("closed")
    assert (page.status, page.headers.get_content_type(), page.body) == (503, "text/html", b"<h1>Back soon</h1>\n")


def test_sticky_sessions(site):
    until("both instances", lambda: len({site.get("sticky", "/pid").body for _ in range(6)}) == 2)
    first = site.get("sticky", "/pid")
    later = [site.get("sticky", "/pid", Cookie=first.headers["Set-Cookie"].split(";")[0]) for _ in range(6)]
    assert {(one.body, one.headers["Set-Cookie"]) for one in later} == {(first.body, None)}


def test_access_log(site):
    site.get("logged", "/first?token=hidden", User_Agent='a"b')
    log = until("the line", lambda: site.agent.cli("job", "logs", "-access", "web").stdout)
    assert ' 127.0.0.1 "GET logged.example.org/first HTTP/1.1" 200 1 ' in log and log.endswith('"a\\x22b"\n')
    api, path = site.agent.api(), "/v1/job/web/logs?type=access&offset="
    offset = api.get(path)["Offset"]
    site.curl("logged", "/second")
    [line] = until("the next line", lambda: api.get(path + offset)["Lines"])
    assert '/second HTTP/2" 200' in line


def test_static_files(site):
    source, script = site.directory / "pages", b"console.log(1);" * 100_000
    source.mkdir()
    for name, content in {"index.html": b"page", "app.js": script, "app.3f2a1b9c.js": script}.items():
        (source / name).write_bytes(content)
    job = site.agent.cli("deploy", "-output", "-host", "pages.example.org", str(source)).stdout
    (source / "pages.nomad.hcl").write_text(job.replace("# fallback", "fallback"))
    site.agent.cli("deploy", "-detach", str(source))
    until("the site", lambda: site.get("pages", "/some/route").body == b"page")
    assert site.get("pages", "/gone.js").status == 404
    plain, hashed, compressed = site.get("pages", "/app.js"), site.get("pages", "/app.3f2a1b9c.js"), site.get("pages", "/app.js", Accept_Encoding="gzip")
    assert gzip.decompress(compressed.body) == plain.body == script
    assert hashed.headers["ETag"] == plain.headers["ETag"] != compressed.headers["ETag"]
    assert "immutable" in hashed.headers["Cache-Control"]
    unchanged = site.get("pages", "/app.js", If_None_Match=plain.headers["ETag"])
    assert (unchanged.status, unchanged.headers["Vary"], unchanged.headers["Cache-Control"]) == (304, "Accept-Encoding", "no-cache")


@pytest.mark.parametrize("option", [
    'basic_auth = ["ann:plain"]', 'allow_ips = ["10.0.0.0/33"]', 'rate_limit = "10"', 'max_body_size = "much"', 'hsts = "-1s"',
    'headers = { A = "b\\r\\nC: d" }', 'headers = { Content-Length = "1" }', 'redirect_from = ["x.example.org"]',
    pytest.param('maintenance = "' + "x" * 20_000 + '"', id="maintenance")])
def test_invalid_options(site, option):
    error = site.submit("invalid", publish("x", option), check=False).stderr
    assert "cannot be published" in error and option.split()[0] in error and "ann:plain" not in error
