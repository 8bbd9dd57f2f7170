"""Logins through a real identity provider: OpenBao, in a browser (OIDC with PKCE) and with a token (JWT), by this program and by Nomad's own."""
import json
import os
import stat
import subprocess
import sys
import tempfile

import pytest
from access.test_acl import ACL, TokenApi, bootstrap
from harness import BINARY, DEADLINE, ApiError, Cluster, free_port, until
from openbao import OpenBao

NOMAD = os.environ.get("NL_NOMAD")
# A fake browser that logs in at the provider and follows the redirect.
BROWSER = """#!{python}
import json, sys, urllib.parse, urllib.request
bao, query = "{bao}", urllib.parse.urlsplit(sys.argv[1]).query
def ask(url, token="", body=None):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data=data, method="PUT" if data else "GET", headers={{"X-Vault-Token": token}})
    return urllib.request.urlopen(request, timeout=20).read()
token = json.loads(ask(bao + "/v1/auth/userpass/login/ann", body={{"password": "pw"}}))["auth"]["client_token"]
back = json.loads(ask(bao + "/v1/identity/oidc/provider/nomad/authorize?" + query, token))
wanted = dict(urllib.parse.parse_qsl(query))
page = ask(wanted["redirect_uri"] + "?" + urllib.parse.urlencode({{"code": back["code"], "state": back["state"]}}))
assert b"Signed in" in page or b"OIDC" in page, page
"""


def set_up_provider(bao, redirect):
    """Creates a user in the engineering group, an OIDC client for `redirect` and a token role. Returns the client's ID and secret."""
    bao.call("POST", "sys/auth/userpass", {"type": "userpass"})
    bao.call("POST", "auth/userpass/users/ann", {"password": "pw"})
    entity = bao.call("POST", "identity/entity", {"name": "ann"})["data"]["id"]
    group = bao.call("POST", "identity/group", {"name": "engineering", "member_entity_ids": [entity]})["data"]["id"]
    accessor = bao.call("GET", "sys/auth")["data"]["userpass/"]["accessor"]
    bao.call("POST", "identity/entity-alias", {"name": "ann", "canonical_id": entity, "mount_accessor": accessor})
    bao.call("POST", "identity/oidc/assignment/staff", {"entity_ids": [entity], "group_ids": [group]})
    bao.call("POST", "identity/oidc/key/nomad", {"allowed_client_ids": ["*"], "algorithm": "RS256"})
    template = '{"groups":{{identity.entity.groups.names}},"username":{{identity.entity.name}}}'
    bao.call("POST", "identity/oidc/scope/groups", {"template": template})
    bao.call("POST", "identity/oidc/client/nomad", {"key": "nomad", "assignments": ["staff"], "redirect_uris": [redirect], "id_token_ttl": "30m"})
    client = bao.call("GET", "identity/oidc/client/nomad")["data"]
    bao.call("POST", "identity/oidc/provider/nomad", {"allowed_client_ids": [client["client_id"]], "scopes_supported": ["groups"]})
    bao.call("POST", "identity/oidc/role/ci", {"key": "nomad", "template": template, "ttl": "10m", "client_id": "ci"})
    return client["client_id"], client["client_secret"]


def identity_token(bao):
    """Returns the test user's identity token for the OpenBao role `ci`."""
    ann = bao.call("PUT", "auth/userpass/login/ann", {"password": "pw"})["auth"]["client_token"]
    bao.call("PUT", "sys/policies/acl/default", {"policy": 'path "identity/oidc/token/*" { capabilities = ["read"] }\n'
             'path "identity/oidc/provider/nomad/authorize" { capabilities = ["read", "update"] }'})
    return bao.call("GET", "identity/oidc/token/ci", token=ann)["data"]["token"]


class World:
    """A cluster with ACLs whose auth methods use OpenBao."""

    def __init__(self, folder, cluster, bao):
        self.bao = bao
        self.callback = f"localhost:{free_port()}"
        client_id, self.client_secret = set_up_provider(bao, f"http://{self.callback}/oidc/callback")
        self.agent = cluster.single(ACL + 'log_level = "debug"\n')
        self.token = bootstrap(self.agent.api())["SecretID"]
        self.api = TokenApi(self.agent.addresses()["http"], self.token)
        self.bin = os.path.join(folder, "bin")
        os.mkdir(self.bin)
        browser = os.path.join(self.bin, "xdg-open")
        with open(browser, "w", encoding="utf-8") as f:
            f.write(BROWSER.format(python=sys.executable, bao=bao.address))
        os.chmod(browser, stat.S_IRWXU)
        self.api.put("/v1/acl/policy/engineering", {"Name": "engineering", "Rules": 'namespace "default" { policy = "read" }'})
        self.method("sso", "OIDC", Default=True, Config={
            "OIDCDiscoveryURL": f"{bao.address}/v1/identity/oidc/provider/nomad", "OIDCClientID": client_id, "OIDCClientSecret": self.client_secret,
            "OIDCScopes": ["groups"], "OIDCEnablePKCE": True, "AllowedRedirectURIs": ["http://localhost:4649/oidc/callback"],
            "ClaimMappings": {"username": "user"}, "ListClaimMappings": {"groups": "groups"}, "VerboseLogging": True})
        self.method("ci", "JWT", Config={
            "JWKSURL": f"{bao.address}/v1/identity/oidc/.well-known/keys", "BoundAudiences": ["ci"],
            "BoundIssuer": [f"{bao.address}/v1/identity/oidc"], "ListClaimMappings": {"groups": "groups"}})
        for method in ("sso", "ci"):
            self.api.put("/v1/acl/binding-rule", {
                "AuthMethod": method, "BindType": "policy", "BindName": "engineering", "Selector": "engineering in list.groups"})

    def method(self, name, kind, **more):
        self.api.put("/v1/acl/auth-method", {
            "Name": name, "Type": kind, "TokenLocality": "local", "MaxTokenTTL": "1h",
            "TokenNameFormat": "${auth_method_name}-${value.user}" if kind == "OIDC" else "", **more})

    def login(self, program, *arguments):
        environment = {k: v for k, v in os.environ.items() if k != "NOMAD_TOKEN"}
        environment |= {"NOMAD_ADDR": "http://" + self.agent.addresses()["http"], "PATH": self.bin + ":" + os.environ["PATH"]}
        return subprocess.run([program, "login", *arguments], env=environment, capture_output=True, text=True, timeout=DEADLINE, check=False)


@pytest.fixture(scope="module", name="world")
def make_world():
    with tempfile.TemporaryDirectory() as folder, Cluster() as cluster, OpenBao(folder) as bao:
        yield World(folder, cluster, bao)


def programs():
    return [pytest.param(BINARY, id="nomad-lite"),
            pytest.param(NOMAD, id="nomad", marks=pytest.mark.skipif(not NOMAD, reason="NL_NOMAD names no nomad"))]


@pytest.mark.parametrize("program", programs())
def test_a_user_logs_in_with_a_browser(world, program):
    done = world.login(program, "-oidc-callback-addr", world.callback, "-json")
    assert done.returncode == 0, done.stdout + done.stderr
    token = json.loads(done.stdout)
    assert token["Name"] == "sso-ann" and token["Policies"] == ["engineering"] and token["Type"] == "client" and token["ExpirationTTL"]
    ann = TokenApi(world.agent.addresses()["http"], token["SecretID"])
    assert ann.get("/v1/jobs") == []
    with pytest.raises(ApiError) as refused:
        ann.get("/v1/acl/tokens")
    assert refused.value.status == 403


@pytest.mark.parametrize("program", programs())
def test_a_machine_logs_in_with_a_token(world, program):
    identity = identity_token(world.bao)
    done = world.login(program, "-method", "ci", "-login-token", identity)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Successfully logged in via JWT and ci" in done.stdout and "engineering" in done.stdout
    refused = world.login(program, "-method", "ci", "-login-token", identity[:-6] + "AAAAAA")
    assert refused.returncode == 1 and "error verifying token signature" in refused.stderr


def test_a_login_that_ends_badly_says_why(world):
    world.method("away", "JWT", Config={"JWKSURL": f"http://127.0.0.1:{free_port()}/keys"})
    away = world.login(BINARY, "-method", "away", "-login-token", identity_token(world.bao))
    assert away.returncode == 1 and "JWKSURL" in away.stderr, away.stderr
    # Without a binding rule, a login grants nothing.
    for rule in world.api.get("/v1/acl/binding-rules"):
        if rule["AuthMethod"] == "ci":
            world.api.delete("/v1/acl/binding-rule/" + rule["ID"])
    nothing = world.login(BINARY, "-method", "ci", "-login-token", identity_token(world.bao))
    assert nothing.returncode == 1 and 'auth method "ci" has no binding rules' in nothing.stderr


def test_the_log_tells_claims_and_no_secret(world):
    done = world.login(BINARY, "-oidc-callback-addr", world.callback, "-json")
    token = json.loads(done.stdout)
    log = until("the login in the log", lambda: world.agent.log() if 'value.user = "ann"' in world.agent.log() else "")
    assert 'list.groups = ["engineering"]' in log
    for secret in (token["SecretID"], world.client_secret, world.token):
        assert secret not in log
