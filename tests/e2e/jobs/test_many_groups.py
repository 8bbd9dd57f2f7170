"""Planning a job with thousands of groups."""
from harness import Cluster

GROUPS = 3000


def test_every_group_sees_what_the_others_have_taken():
    with Cluster() as cluster:
        api = cluster.ready().api()
        node = api.get("/v1/node/" + api.get("/v1/nodes")[0]["ID"])
        memory = node["NodeResources"]["Memory"]["MemoryMB"] - node["ReservedResources"]["Memory"]["MemoryMB"]
        each = max(memory // 40, 10)
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}, "Resources": {"CPU": 1, "MemoryMB": each}}
        groups = [{"Name": f"g{i:04}", "EphemeralDisk": {"SizeMB": 101}, "Tasks": [task]} for i in range(GROUPS)]
        failed = api.put("/v1/job/many/plan", {"Job": {"ID": "many", "TaskGroups": groups}})["FailedTGAllocs"]
        assert len(failed) == GROUPS - memory // each
        assert all(metric["DimensionExhausted"] == {"memory": 1} for metric in failed.values())
