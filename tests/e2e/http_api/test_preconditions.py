"""The optional parameters that the web interface relies on: `cas` on named objects, and the search of a job's logs."""

import base64
import json
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from harness import DEADLINE, ApiError, Cluster

OBJECTS: dict[str, dict[str, Any]] = {
    "namespace": {},
    "node/pool": {},
    "quota": {"Limits": [{"Region": "global", "RegionLimit": {"MemoryMB": 64}}]},
    "sentinel/policy": {"Scope": "submit-job", "Policy": "main = rule { true }"},
}
WRITERS = 8


def test_one_of_several_writers_with_the_same_index_wins() -> None:
    with Cluster() as cluster:
        api = cluster.ready().api()
        api.finalize_upgrade()

        def status(route: str, query: str, writer: int) -> int:
            try:
                api.put(f"/v1/{route}/shop{query}", {"Name": "shop", "Description": str(writer), **OBJECTS[route]})
            except ApiError as error:
                return int(error.status)
            return 200

        for route in OBJECTS:
            index = 0
            for _ in ("create", "change"):
                with ThreadPoolExecutor(WRITERS) as pool:
                    statuses = list(pool.map(status, [route] * WRITERS, [f"?cas={index}"] * WRITERS, range(WRITERS)))
                assert sorted(statuses) == [200] + [409] * (WRITERS - 1), route
                stored = api.get(f"/v1/{route}/shop")
                assert stored["Description"] == str(statuses.index(200))
                index = stored["ModifyIndex"]
            assert status(route, "", 0) == 200
        with pytest.raises(ApiError, match="already exists"):
            api.put("/v1/namespace?cas=0", {"Name": "default"})


def test_a_search_returns_whole_matching_lines() -> None:
    # The lines span many frames, and the last one has no newline.
    task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", "seq 200000; printf End7"]}}
    with Cluster() as cluster:
        api = cluster.ready().api()
        api.put("/v1/jobs", {"Job": {"ID": "count", "Type": "batch", "TaskGroups": [{"Name": "g", "Tasks": [task]}]}})
        api.wait_allocs("count", lambda allocs: [one for one in allocs if one["ClientStatus"] == "complete"])
        query = urllib.parse.urlencode({"search": r"(?i)^(\d{5}|end)7$"})
        with urllib.request.urlopen(f"http://{api.address}/v1/job/count/logs?{query}", timeout=DEADLINE) as frames:
            found = b"".join(base64.b64decode(json.loads(frame).get("Data", "")) for frame in frames)
        assert found.decode().split("\n") == [*map(str, range(100007, 200000, 10)), "End7", ""]
        with pytest.raises(ApiError, match="error parsing regexp"):
            api.get("/v1/job/count/logs?search=(")
