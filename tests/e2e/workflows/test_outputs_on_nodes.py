"""Without a store, step outputs stay on the nodes that produced them. Also tests reusing the results of earlier runs."""
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import ApiError, Cluster, until

LO = '  network_interface = "lo"\n'


@pytest.fixture(scope="module")
def cluster():
    with Cluster() as made:
        made.start_servers(1, more=lambda _: 'heartbeat_grace = "1s"\n  min_heartbeat_ttl = "1s"')
        made.start_clients(2, client=LO)
        made.servers[0].api().wait("two nodes", "/v1/nodes", lambda nodes: len([n for n in nodes if n["Status"] == "ready"]) == 2)
        yield made


def run(server, folder, name, text, *flags):
    path = folder / f"{name}.nomad.hcl"
    path.write_text(f'job "{name}" {{\n  type     = "batch"\n  in_order = true\n{text}\n}}\n', encoding="utf-8")
    return server.cli("job", "run", *flags, str(path), check=False)


def step(name, command, more="", node=""):
    where = f'constraint {{\n attribute = "${{node.unique.name}}"\n value = "{node}"\n }}' if node else ""
    return f'task "{name}" {{\n driver = "raw_exec"\n run = "{command}"\n restart {{\n attempts = 0\n }}\n reschedule {{\n attempts = 0\n }}\n{more}\n{where}\n}}\n'


def logs(server, job, group):
    alloc = next(a for a in server.api().get(f"/v1/job/{job}/allocations") if a["TaskGroup"] == group and a["ClientStatus"] == "complete")
    return server.api().logs(alloc["ID"], group)


def steps(server, job):
    return {one["Name"]: (one["State"], one["Why"]) for one in server.api().get(f"/v1/job/{job}/run")["Steps"]}


FROM = 'artifact {\n source = "from::make"\n }'


def test_files_are_read_from_the_node_that_has_them(cluster, tmp_path):
    server = cluster.servers[0]
    first, second = (client.name for client in cluster.clients)
    done = run(server, tmp_path, "away", step("make", "echo weights > local/model", 'output = ["local/model"]', first)
               + step("use", "cat local/model", FROM, second))
    assert done.returncode == 0, done.stdout + done.stderr
    assert logs(server, "away", "use") == "weights\n"
    assert server.api().get("/v1/job/away/output/make/model") == "weights\n"
    assert {one["Path"] for one in server.api().get("/v1/job/away/outputs")} == {"make/local/model", "make/summary.json"}
    assert server.api().get("/v1/operator/store")["Kind"] == "nodes"
    (name,) = [one["Object"] for one in server.api().get("/v1/job/away/outputs") if one["Name"] == "local/model"]
    assert server.api().get(f"/v1/job/away/outputs?file=model&object={name}") == "weights\n"
    for parent in ("..", "%252e%252e"):
        with pytest.raises(ApiError, match="must be the Object"):
            server.api().get(f"/v1/job/away/outputs?file=model&object={name.replace('/make/', f'/{parent}/')}")


def test_older_runs_go_on_every_node(cluster, tmp_path):
    server = cluster.servers[0]
    for number in range(3):
        done = run(server, tmp_path, "kept", "retain {\n runs = 2\n }\n" + step("make", f"echo {number} > local/n", 'output = ["local/n"]',
                                                                                 cluster.clients[number % 2].name))
        assert done.returncode == 0, done.stdout + done.stderr
    api = server.api()
    assert {one["Run"] for one in api.get("/v1/job/kept/outputs?all=true")} == {"1", "2"}
    assert api.get("/v1/job/kept/output/make/n?version=1") == 1


def test_a_resumed_run_has_the_files_of_the_steps_that_it_keeps(cluster, tmp_path):
    server = cluster.servers[0]
    make = step("make", "date +%N > local/n; cat local/n", 'output = ["local/n"]')
    assert run(server, tmp_path, "again", make + step("use", "cat local/n; exit 1", FROM)).returncode == 1
    done = run(server, tmp_path, "again", make + step("use", "cat local/n", FROM), "-resume")
    assert done.returncode == 0, done.stdout + done.stderr
    assert steps(server, "again")["make"] == ("succeeded", "unchanged since an earlier run")
    assert logs(server, "again", "use") == logs(server, "again", "make")


def test_an_unchanged_step_is_reused_with_its_files(cluster, tmp_path):
    server = cluster.servers[0]
    reuse = 'reuse = "1h"'

    def text(number, data):
        return (step("fetch", f"echo data={data} >> $NOMAD_VALUES", reuse)
                + step("make", "date +%N > local/n; cat local/n", f'{reuse}\noutput = ["local/n"]')
                + step("use", f"cat local/n # {number}", FROM))
    for number, data in ((1, "a"), (2, "a"), (3, "b")):
        done = run(server, tmp_path, "reused", text(number, data))
        assert done.returncode == 0, done.stdout + done.stderr
        found = steps(server, "reused")
        taken = ("succeeded", "unchanged since an earlier run")
        assert [found["fetch"] == taken, found["make"] == taken] == [number == 2] * 2, found
    assert len(server.api().get("/v1/job/reused/allocations")) == 7


def test_a_ready_node_that_is_not_connected_yet_is_waited_for(tmp_path):
    with Cluster() as made, ThreadPoolExecutor(1) as pool:
        server = made.start_servers(1, more=lambda _: 'heartbeat_grace = "5m"')[0]
        client = made.start_clients(1, client=LO)[0]
        api = server.api()
        node = api.wait("a node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])[0]["ID"]
        assert run(server, tmp_path, "back", step("make", "echo x > local/x", 'output = ["local/x"]')).returncode == 0
        client.kill()
        api.wait("the lost connection", f"/v1/node/{node}", lambda one: one["Events"][-1]["Message"] == "Node connection lost")
        answer = pool.submit(api.get, "/v1/job/back/output/make/x")
        client.start()
        assert answer.result() == "x\n"


def test_who_is_away_is_named(cluster, tmp_path):
    server = cluster.servers[0]
    gone = cluster.clients[0]
    assert run(server, tmp_path, "lost", step("make", "echo x > local/x", 'output = ["local/x"]', gone.name)).returncode == 0
    gone.kill()
    server.api().wait("the node's loss", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "down"])
    with pytest.raises(ApiError) as error:
        server.api().get("/v1/job/lost/outputs")
    assert gone.name in error.value.text
    gone.start()
    until("its files", lambda: server.api().get("/v1/job/lost/output/make/x") == "x\n" if [
        n for n in server.api().get("/v1/nodes") if n["Name"] == gone.name and n["Status"] == "ready"] else None)
