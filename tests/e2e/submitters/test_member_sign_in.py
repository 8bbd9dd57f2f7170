"""A member's link works once, their browser can cancel and rerun, and its access ends with their membership."""
import json
import subprocess

import pytest
from harness import DEADLINE, slowdown, until
from team import CA, UIDS, needs_machines, team_machines

pytestmark = needs_machines
SESSION = "/v1/submitter/session"


@pytest.fixture(scope="module")
def lab():
    with team_machines() as (machine,):
        yield machine


def works(lab, token):
    return lab.browse(token, "GET", "/v1/acl/rights")[0] == 200


def test_a_link_works_once_and_starts_no_browser(lab):
    assert "ui -authenticate" in lab.sh("one", "nomad-lite ui", code=1).stderr
    opener = "mkdir -p bin; printf '#!/bin/sh\\ntouch opened\\n' > bin/xdg-open; chmod +x bin/xdg-open; PATH=~/bin:$PATH"
    assert "ssh -N -L 4646:" in lab.sh("one", f"{opener} nomad-lite ui -authenticate").stdout
    assert not (lab.homes / "one/opened").exists()

    code = lab.link_code("one")
    assert not works(lab, f"browser:{code}")
    token = json.loads(lab.browse("", "PUT", SESSION, {"Code": code})[1])["Token"]
    assert lab.browse("", "PUT", SESSION, {"Code": code})[0] == 403
    rights = json.loads(lab.browse(token, "GET", "/v1/acl/rights")[1])
    assert (rights["Name"], list(rights["Namespaces"])) == ("one", ["user.one"])
    assert lab.browse(token, "PUT", "/v1/submitter/sign-in")[0] == 403
    assert lab.browse(token, "DELETE", SESSION)[0] == 200 and not works(lab, token)


def test_a_browser_cancels_and_reruns_but_does_not_purge(lab):
    token = lab.sign_in("one")
    job = lab.detach("one", "-each-line - 'echo {} >> starts; test {} = quick || test -e go || exec sleep 1000'", before="printf 'quick\\nslow\\n' |")

    def send(method, below, body=None, more=""):
        return lab.browse(token, method, f"/v1/job/{job}{below}?namespace=user.one{more}", body)

    def starts():
        return sorted(lab.sh("one", "cat starts", code=None).stdout.split())

    def succeeded():
        return json.loads(send("GET", "/items")[1])["Succeeded"]
    until("one item to succeed and one to run", lambda: succeeded() == 1 and "slow" in starts())
    assert send("PUT", "/items/cancel", {"Indexes": [1]})[0] == 200
    until("the rerun to be accepted", lambda: send("PUT", "/run/again", {"KeepSucceeded": True})[0] == 200)
    until("the item to run again", lambda: starts().count("slow") == 2)
    assert send("PUT", "/run/cancel")[0] == 200
    until("the item to end", lambda: not lab.processes_of("one"))
    lab.sh("one", "touch go")
    until("the rerun to be accepted", lambda: send("PUT", "/run/again", {"KeepSucceeded": True})[0] == 200)
    until("the item to succeed", lambda: succeeded() == 2)
    assert starts() == ["quick", "slow", "slow", "slow"]
    lab.cli("operator", "api", "-X", "PUT", "/v1/submitter/limits", given=json.dumps({"MaxRunTime": 3600 * 10**9}))
    assert "longer than the team's limit" in send("PUT", "/run/again", {"All": True})[1]
    assert [send("DELETE", "", more=f"&purge={purge}")[0] for purge in ("true", "false")] == [403, 200]


@pytest.mark.parametrize("change, undo", [
    ("gpasswd -d two lab", "gpasswd -a two lab"),
    ("usermod -e 2001-01-01 two", "usermod -e '' two"),
    (f"sed -i s/:x:{UIDS['two']}:/:x:4799:/ /etc/passwd", f"sed -i s/:x:4799:/:x:{UIDS['two']}:/ /etc/passwd"),
])
def test_access_ends_for_good_when_the_account_changes(lab, change, undo):
    token = lab.sign_in("two")
    assert works(lab, token)
    lab.run("sh", "-c", change)
    try:
        assert not works(lab, token)
    finally:
        lab.run("sh", "-c", undo)
    assert not works(lab, token) and works(lab, lab.sign_in("two"))


def test_an_open_stream_ends_with_its_session(lab):
    token = lab.sign_in("one")
    job = lab.detach("one", "'while sleep 0.2; do echo tick; done'")
    alloc = lab.wait_running("one", job)
    url = f"https://127.0.0.1:4646/v1/client/fs/logs/{alloc}?task=run&type=stdout&follow=true&plain=true"
    command = lab.login("other", f"exec curl -sN --cacert {CA} -H 'X-Nomad-Token: {token}' '{url}'")
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as reader:
        assert reader.stdout.readline() == "tick\n"
        lab.run("gpasswd", "-d", "one", "lab")
        try:
            reader.communicate(timeout=DEADLINE * slowdown())
        finally:
            lab.run("gpasswd", "-a", "one", "lab")
            lab.cli("job", "stop", "-namespace", "user.one", job)


def test_access_ends_for_good_when_the_node_is_distrusted(lab):
    token = lab.sign_in("one")
    trust = f"/v1/submitter/trust/{lab.node_identity()[0]}"
    lab.cli("operator", "api", "-X", "DELETE", trust)
    assert not works(lab, token)
    # A server trusts its own node again at a member's next command.
    assert works(lab, lab.sign_in("one")) and not works(lab, token)
