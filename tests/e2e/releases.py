"""Names the last release, and has the code that tests/releases/make_data.py shares with test_released_data.py, which opens its data."""
import pytest
from harness import RAW_EXEC, earlier_release

# The only release whose agents can share a cluster with today's.
LAST_RELEASE = earlier_release("e27db63")
needs_last_release = pytest.mark.skipif(not LAST_RELEASE, reason="NL_OLD_BINARY does not name the last release")

# A node's state contains absolute task paths, so it must be opened where it was written.
FOLDER = "/tmp/nomad-lite-e2e-released"
TOKEN = "2b778dd9-f5f1-6f29-b4b4-9a5fa948757a"
# Prevents garbage collection, regardless of the release's age.
AGELESS = "".join(f'  {key} = "200000h"\n' for key in (
    "job_gc_threshold", "eval_gc_threshold", "batch_eval_gc_threshold", "deployment_gc_threshold", "node_gc_threshold",
    "acl_token_gc_threshold", "csi_volume_claim_gc_threshold", "csi_plugin_gc_threshold", "root_key_rotation_threshold", "root_key_gc_threshold"))
# The routes to read back: every list, and each listed object if it has more details.
LISTS = {
    "/v1/namespaces": "/v1/namespace/{Name}",
    "/v1/node/pools": "/v1/node/pool/{Name}",
    "/v1/nodes": "/v1/node/{ID}",
    "/v1/jobs?namespace=*": "/v1/job/{ID}?namespace={Namespace}",
    "/v1/evaluations?namespace=*": "/v1/evaluation/{ID}?namespace={Namespace}",
    "/v1/allocations?namespace=*": "/v1/allocation/{ID}?namespace={Namespace}",
    "/v1/deployments?namespace=*": "/v1/deployment/{ID}?namespace={Namespace}",
    "/v1/scaling/policies?namespace=*": "/v1/scaling/policy/{ID}?namespace={Namespace}",
    "/v1/vars?namespace=*": "/v1/var/{Path}?namespace={Namespace}",
    "/v1/volumes?type=host&namespace=*": "/v1/volume/host/{ID}?namespace={Namespace}",
    "/v1/volumes?type=csi&namespace=*": "/v1/volume/csi/{ID}?namespace={Namespace}",
    "/v1/acl/policies": "/v1/acl/policy/{Name}",
    "/v1/acl/roles": "/v1/acl/role/{ID}",
    "/v1/acl/tokens": "/v1/acl/token/{AccessorID}",
    "/v1/acl/auth-methods": "/v1/acl/auth-method/{Name}",
    "/v1/acl/binding-rules": "/v1/acl/binding-rule/{ID}",
}
SINGLE = ("/v1/operator/scheduler/configuration", "/v1/operator/autopilot/configuration", "/v1/services?namespace=*",
          "/v1/job/web/versions", "/v1/job/web/scale", "/v1/job/web/submission?version=1", "/v1/job/web/summary")


def read_everything(api):
    answers = {}
    for path, one in LISTS.items():
        answers[path] = api.get(path)
        for item in answers[path]:
            single = one.format(**{"Namespace": item.get("Target", {}).get("Namespace"), **item})
            answers[single] = api.get(single)
    return answers | {path: api.get(path) for path in SINGLE}


def server_config(rpc, acl=True):
    return (f"ports {{\n  http = 0\n  rpc = {rpc}\n  serf = {rpc}\n}}\nserver {{\n  enabled = true\n  bootstrap_expect = 1\n{AGELESS}}}\n"
            + ("acl {\n  enabled = true\n}\n" if acl else ""))


def client_config(rpc):
    return (f'ports {{\n  http = 0\n  rpc = 0\n  serf = 0\n}}\nclient {{\n  enabled = true\n  servers = ["127.0.0.1:{rpc}"]\n}}\n'
            "acl {\n  enabled = true\n}\n" + RAW_EXEC)
