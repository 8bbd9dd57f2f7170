"""A webhook, a mail server and a program are each notified of a failure once, by one server, even after an outage."""

import asyncio
import email
import email.policy
import http.server
import json
import os
import re
import socket
import threading

from agent.test_agent_start import tls
from aiosmtpd.smtp import SMTP, AuthResult
from harness import Cluster, until
from private_network import long_test

TOKEN = "t0ken-never-shown"
PASSWORD = "passw0rd-never-shown"
SECRET_PATH = "/hook-s3cret"


class Webhook:
    """Receives JSON messages. Its port is bound from the start, and refuses connections until listen()."""

    def __init__(self, host="127.0.0.1"):
        self.messages = []
        self.tokens = set()
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                outer.tokens.add((self.path, self.headers["Authorization"], self.headers["X-Team"]))
                outer.messages.append(json.loads(body))
                self.send_response(204)
                self.end_headers()

            def log_message(self, *args):
                pass
        self.server = http.server.ThreadingHTTPServer((host, 0), Handler, bind_and_activate=False)
        self.server.server_bind()
        self.port = self.server.server_port
        self.thread = threading.Thread(target=self.server.serve_forever, daemon=True)

    def listen(self):
        self.server.server_activate()
        self.thread.start()
        return self

    def about(self, **wanted):
        return [one for one in self.messages if all(one[key] == value for key, value in wanted.items())]

    def __enter__(self):
        return self

    def __exit__(self, *args):
        if self.thread.is_alive():
            self.server.shutdown()
        self.server.server_close()


class MailServer:
    """A real SMTP server (aiosmtpd) that wants a password."""

    def __init__(self):
        self.mails = []
        self.passwords = set()
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.run, daemon=True)

    async def handle_DATA(self, server, session, envelope):
        self.mails.append((envelope.mail_from, envelope.rcpt_tos, email.message_from_bytes(envelope.content, policy=email.policy.default)))
        return "250 OK"

    def check(self, server, session, envelope, mechanism, data):
        self.passwords.add((data.login.decode(), data.password.decode()))
        return AuthResult(success=True)

    def run(self):
        asyncio.set_event_loop(self.loop)
        make = lambda: SMTP(self, hostname="mail.test", auth_required=True, auth_require_tls=False, authenticator=self.check, loop=self.loop)  # noqa: E731
        self.loop.run_until_complete(self.loop.create_server(make, sock=self.socket))
        self.loop.run_forever()

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *args):
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.socket.close()


def webhook(port, more=""):
    return f'notify "hook" {{\n  type = "webhook"\n  url = "http://127.0.0.1:{port}{SECRET_PATH}"\n{more}}}\n'


def job(name, script="exit 3", **more):
    task = {"Name": "main", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}, "KillTimeout": 10**9}
    task["Resources"] = {"CPU": 20, "MemoryMB": 20}
    group = {"Name": "g", "Tasks": [task], "RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False}, **more}
    return {"Job": {"ID": name, "Name": name, "Type": "batch", "Datacenters": ["*"], "TaskGroups": [group]}}


def test_every_kind_of_receiver_is_told_by_one_server(tmp_path):
    (tmp_path / "password").write_text(PASSWORD + "\n")
    program = tmp_path / "page"
    program.write_text(f'#!/bin/sh\n{{ echo "$NOTIFY_KIND|$NOTIFY_JOB|$NOTIFY_TITLE|$#"; env; cat; }} > {tmp_path}/told.new\nmv {tmp_path}/told.new {tmp_path}/told\n')
    program.chmod(0o755)
    with Webhook().listen() as hook, MailServer() as mail, Cluster() as cluster:
        settings = webhook(hook.port, '  token_variable = "ops/hook#token"\n  headers {\n    X-Team = "ops"\n  }\n  kinds = ["job-failed"]\n') + f'''
notify "mail" {{
  type          = "mail"
  server        = "smtp://127.0.0.1:{mail.port}"
  from          = "nomad@example.test"
  to            = ["ops@example.test", "night@example.test"]
  username      = "nomad"
  password_file = "{tmp_path}/password"
  starttls      = "off"
  jobs          = ["bad*"]
  title         = "[${{region}}] ${{title}}"
}}
notify "page" {{
  type    = "command"
  command = ["{program}", "--now"]
}}
'''
        cluster.start_servers(3, agent=settings)
        cluster.start_clients(1)
        api = cluster.leader().api()
        api.put("/v1/var/ops/hook", {"Path": "ops/hook", "Items": {"token": TOKEN}})
        api.wait("a node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
        # A name with characters that are special in a shell, a mail header and JSON.
        name = 'bad"$(id);ü\\'
        api.put("/v1/jobs", job(name, "echo no; exit 3"))
        (told,) = until("the webhook", lambda: hook.about(kind="job-failed"))
        assert (told["job"], told["namespace"], told["region"], told["count"]) == (name, "default", "global", 1)
        assert told["title"].startswith(f'job "{name}" failed on node "client1", group "g"')
        assert told["title"].endswith(": exit code 3")
        assert hook.tokens == {(SECRET_PATH, f"Bearer {TOKEN}", "ops")}
        (sender, recipients, message), = until("the mail", lambda: mail.mails)
        assert (sender, recipients) == ("nomad@example.test", ["ops@example.test", "night@example.test"])
        assert message["Subject"] == "[global] " + told["title"]
        assert message.get_content() == told["text"] and told["title"] in told["text"]
        assert mail.passwords == {("nomad", PASSWORD)}
        page = until("the program", lambda: (tmp_path / "told").exists() and (tmp_path / "told").read_text())
        assert page.splitlines()[0] == f"job-failed|{name}|{told['title']}|1"
        assert json.loads(page.splitlines()[-1])["job"] == name
        variables = set(re.findall("^([A-Z_]+)=", page, re.MULTILINE))
        assert {one for one in variables if not one.startswith("NOTIFY_")} <= {"PATH", "PWD", "OLDPWD", "SHLVL", "_"}
        # Three servers know of the failure, and only one has sent it.
        status = json.loads(cluster.leader().cli("operator", "notify", "status", "-json").stdout)
        assert {one["Name"]: (one["Sent"], one["Waiting"], one["Problem"]) for one in status} == {"hook": (1, 0, ""), "mail": (1, 0, ""), "page": (1, 0, "")}
        assert (len(hook.messages), len(mail.mails)) == (1, 1)
        for server in cluster.servers:
            for secret in (TOKEN, PASSWORD, SECRET_PATH):
                assert secret not in server.log()


def test_a_receiver_that_was_away_and_a_leader_that_fell():
    with Webhook() as hook, Cluster() as cluster:
        servers = cluster.start_servers(3, agent=webhook(hook.port, '  repeat = "2s"\n'))
        cluster.start_clients(1)
        leader = cluster.leader()
        api = leader.api()
        api.wait("a node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
        api.put("/v1/jobs", job("lost", Count=5))
        until("a try that fails", lambda: "failed to notify receiver" in leader.log())
        assert SECRET_PATH not in leader.log()
        leader.kill()
        after = cluster.leader([s for s in servers if s is not leader])
        hook.listen()
        until("what the last leader did not send", lambda: sum(one["count"] for one in hook.about(kind="job-failed", job="lost")) == 5)
        # It is known to the third one, too.
        api = after.api()
        until("the record", lambda: api.get("/v1/var/nomad/notifications")["Items"])
        heard = len(hook.messages)
        leader.start()
        api.wait("three servers", "/v1/operator/autopilot/health", lambda health: health["Healthy"])
        last = next(s for s in servers if s not in (leader, after))
        peers = api.get("/v1/operator/raft/configuration")["Servers"]
        after.cli("operator", "raft", "transfer-leadership", "-peer-id", next(p["ID"] for p in peers if p["Node"].startswith(last.name)))
        until("the third leader", lambda: cluster.leader() is last)
        last.api().put("/v1/jobs", job("later"))
        until("a message of the third leader", lambda: hook.about(job="later"))
        assert [one["job"] for one in hook.messages[heard:]] == ["later"], "nothing old came again"


def test_a_group_that_exceeds_its_time_limit_is_reported():
    with Webhook().listen() as hook, Cluster() as cluster:
        server = cluster.start_servers(1, agent=webhook(hook.port))[0]
        cluster.start_clients(1)
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}}
        server.api().wait_leader()
        server.api().put("/v1/jobs", {"Job": {"ID": "slow", "Type": "batch", "TaskGroups": [{"Name": "g", "MaxRunDuration": 10**9, "Tasks": [task]}]}})
        assert "max_run_duration" in until("the notification", lambda: hook.about(kind="job-failed", job="slow"))[0]["title"]


def test_deployments_runs_and_nodes():
    with Webhook().listen() as hook, Cluster() as cluster:
        cluster.start_servers(1, more=lambda _: 'min_heartbeat_ttl = "1s"\n  heartbeat_grace = "1s"', agent=webhook(hook.port))
        (node,) = cluster.start_clients(1)
        api = cluster.leader().api()
        api.wait("a node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
        service = job("web", "exit 1", Update={"HealthyDeadline": 2 * 10**9, "ProgressDeadline": 3 * 10**9, "MinHealthyTime": 10**9})
        service["Job"]["Type"] = "service"
        api.put("/v1/jobs", service)
        (failed,) = until("the deployment", lambda: hook.about(kind="deployment-failed"))
        assert failed["job"] == "web" and failed["title"].startswith('the deployment of job "web", version 0, failed: ')
        flow = os.path.join(cluster.folder, "flow.nomad.hcl")
        with open(flow, "w", encoding="utf-8") as f:
            f.write('''job "flow" {
  type = "batch"
  group "first" {
    task "t" {
      driver = "raw_exec"
      config { command = "true" }
    }
  }
  group "second" {
    after = ["first"]
    task "t" {
      driver = "raw_exec"
      config { command = "true" }
    }
  }
}
''')
        cluster.leader().cli("job", "run", "-detach", flow)
        (run,) = until("the run", lambda: hook.about(kind="run-finished"))
        assert run["job"] == "flow" and run["title"] == 'the run of workflow job "flow" succeeded'
        node.kill()
        (down,) = until("the node", lambda: hook.about(kind="node-down"))
        assert down["title"].startswith('node "client1" (') and down["job"] == ""


@long_test
def test_a_service_without_an_instance_is_reported_and_resolved():
    with Webhook().listen() as hook, Cluster() as cluster:
        agent = cluster.ready(webhook(hook.port))
        service = job("shop", "exec sleep 1000")
        service["Job"]["Type"] = "service"
        agent.api().put("/v1/jobs", service)
        agent.api().wait_allocs("shop", lambda allocs: any(one["ClientStatus"] == "running" for one in allocs))
        agent.cli("node", "drain", "-self", "-enable", "-force", "-yes", "-detach")
        (down,) = until("the outage", lambda: hook.about(kind="service-down", job="shop"), 60)
        assert 'no reachable instance of group "g"' in down["title"] and not down["notices"][0]["resolved"]
        agent.cli("node", "drain", "-self", "-disable", "-yes")
        until("its end", lambda: hook.about(kind="service-down")[-1]["notices"][0]["resolved"], 60)


def test_a_certificate_that_ends_soon():
    with Webhook().listen() as hook, Cluster() as cluster:
        tls(cluster.folder, "ca", "create")
        tls(cluster.folder, "cert", "create", "-server", "-days", "10")
        pem = f"{cluster.folder}/global-server-nomad"
        settings = f'tls {{\n  rpc = true\n  ca_file = "{cluster.folder}/nomad-agent-ca.pem"\n  cert_file = "{pem}.pem"\n  key_file = "{pem}-key.pem"\n}}\n'
        cluster.start_servers(1, agent=settings + webhook(hook.port))
        server = cluster.leader()
        (told,) = until("the message", lambda: hook.about(kind="certificate-expires"))
        assert "global-server-nomad.pem expires on " in told["title"] and told["job"] == ""
        # The warning is sent once a day, even if the leader changes.
        until("the record", lambda: "certificate-expires" in json.dumps(server.api().get("/v1/var/nomad/notifications")))
        server.kill()
        server.start()
        server.api().wait_leader()
        assert server.cli("operator", "notify", "test", "hook").stdout == "hook: sent\n"
        assert len(hook.about(kind="certificate-expires")) == 1


class Discord(http.server.BaseHTTPRequestHandler):
    """Answers as Discord does, but takes only 250 characters."""

    def do_POST(self):
        content = json.loads(self.rfile.read(int(self.headers["Content-Length"]))).get("content", "")
        problem = None if content else {"message": "Cannot send an empty message", "code": 50006, "path": self.path}
        if len(content) > 250:
            problem = {"content": ["Must be 2000 or fewer in length."]}
        self.server.contents += [] if problem else [content]
        self.send_response(400 if problem else 204)
        self.end_headers()
        self.wfile.write(json.dumps(problem).encode() if problem else b"")

    def log_message(self, *args):
        pass


def test_a_chat_gets_what_it_takes_and_no_markup_of_a_task():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Discord) as chat, Webhook() as hook, Cluster() as cluster:
        chat.contents = []
        threading.Thread(target=chat.serve_forever, daemon=True).start()
        url = f'type = "webhook"\nurl = "http://127.0.0.1:{chat.server_port}{SECRET_PATH}"\n'
        body = 'body = "{\\"content\\": ${jsonencode(text)}}"\n'
        agent = cluster.ready(more=f'notify "plain" {{\n{url}}}\nnotify "chat" {{\n{url}{body}}}\n' + webhook(hook.listen().port))
        tried = agent.cli("operator", "notify", "test", check=False)
        said = tried.stdout + tried.stderr
        assert "Cannot send an empty message" in said and SECRET_PATH not in said
        line = "Error: <!channel> @everyone <https://a.example|bank> [bank](https://a.example) <nil> " + "x" * 100
        agent.api().put("/v1/jobs", job("loud", f"echo '{line}' >&2; exit 3"))
        (message,) = until("the message", lambda: hook.about(job="loud"))
        assert "<nil>" in message["text"] and not re.search(r"<!|@everyone|<http|\]\(", json.dumps(message, ensure_ascii=False))
        until("its title in the chat", lambda: message["title"] in chat.contents)
        chat.shutdown()


def test_a_mail_waits_while_its_login_is_denied():
    denial = b"550 5.7.30 Basic authentication is not supported for Client Submission.\r\n"
    with socket.create_server(("127.0.0.1", 0)) as listener, Cluster() as cluster:
        def deny():
            with listener.accept()[0] as peer, peer.makefile("rb") as lines:
                peer.sendall(b"220 mail\r\n")
                for line in lines:
                    peer.sendall({b"EHLO": b"250-mail\r\n250 AUTH PLAIN\r\n", b"QUIT": b"221 bye\r\n"}.get(line[:4], denial))
        threading.Thread(target=deny, daemon=True).start()
        agent = cluster.ready(more=f"""notify "mail" {{
  type = "mail"
  server = "smtp://127.0.0.1:{listener.getsockname()[1]}"
  from = "nomad@example.org"
  to = ["ops@example.org"]
  username = "nomad"
  password = "{PASSWORD}"
  starttls = "off"
}}
""")
        agent.api().put("/v1/jobs", job("denied"))
        status = until("the reason", lambda: re.search(r".*5\.7\.30 Basic authentication.*", agent.cli("operator", "notify", "status", check=False).stdout))
        assert "gave up" not in agent.log(), status


def test_trying_it_out_and_mistakes():
    with Webhook() as hook, Cluster() as cluster:
        agent = cluster.single(webhook(hook.port))
        agent.api().wait_leader()
        refused = agent.cli("operator", "notify", "test", check=False)
        assert refused.returncode == 1 and refused.stderr.startswith("hook: not sent: ") and SECRET_PATH not in refused.stderr
        hook.listen()
        assert agent.cli("operator", "notify", "test", "hook").stdout == "hook: sent\n"
        assert hook.messages[0]["kind"] == "test"
        unknown = agent.cli("operator", "notify", "test", "nobody", check=False)
        assert unknown.returncode == 1 and 'no notify "nobody"' in unknown.stderr
        for settings, said in (
            ('type = "webhook"', "one of url, url_file and url_variable is required"),
            ('type = "webhok"', 'type = "webhok" is unknown: use webhook, mail, command or heartbeat'),
            ('type = "webhook"\n  url = "http://127.0.0.1:1"\n  kinds = ["job-faild"]', 'kinds: "job-faild" is unknown; valid kinds: job-failed, '),
            ('type = "webhook"\n  url = "http://127.0.0.1:1"\n  text = "${jobb}"', "text:1,"),
            ('type = "mail"\n  server = "smtp://127.0.0.1:1"\n  from = "a@b"\n  to = ["x@y\\nBcc: z@z"]', "is not an email address"),
            ('type = "command"\n  command = ["sh"]', "absolute path"),
        ):
            path = os.path.join(cluster.folder, "wrong.hcl")
            with open(path, "w", encoding="utf-8") as f:
                f.write(f'data_dir = "{cluster.folder}/none"\nserver {{\n  enabled = true\n}}\nnotify "ops" {{\n  {settings}\n}}\n')
            checked = agent.cli("config", "validate", path, check=False)
            text = checked.stdout + checked.stderr
            assert checked.returncode == 1 and 'notify "ops": ' in text and said in text, text
