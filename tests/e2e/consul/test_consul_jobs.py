"""Jobs that are written for Consul: their services, checks, constraints and templates, with no Consul anywhere."""
import json
import urllib.error
import urllib.request

import pytest
from dns_client import ask
from harness import DEADLINE, Cluster, free_port, until

SECOND = 10**9
SLEEP = {"command": "/bin/sleep", "args": ["600"]}
BLOCK = 'consul {\n  address = "127.0.0.1:1"\n}\n'


def job(name, services=(), templates=(), count=1, namespace="default", constraints=()):
    """Each template is a string, or a string and its change_mode. They are written to local/0, local/1 and so on."""
    files = [(one, "noop") if isinstance(one, str) else one for one in templates]
    task = {"Name": "main", "Driver": "raw_exec", "Config": SLEEP, "Resources": {"CPU": 10, "MemoryMB": 16},
            "Templates": [{"EmbeddedTmpl": text, "DestPath": f"local/{n}", "ChangeMode": mode, "Splay": 0} for n, (text, mode) in enumerate(files)]}
    group = {"Name": "grp", "Count": count, "Services": list(services), "Tasks": [task], "Networks": [{"DynamicPorts": [{"Label": "http"}]}],
             "Update": {"MaxParallel": 0}, "RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False}}
    return {"Job": {"ID": name, "Namespace": namespace, "Constraints": list(constraints), "TaskGroups": [group]}}


class User:
    def __init__(self, agent, token=""):
        self.agent = agent
        self.token = token

    def call(self, path, body=None):
        request = urllib.request.Request(f"http://{self.agent.addresses()['http']}{path}", None if body is None else json.dumps(body).encode(),
                                         {"X-Nomad-Token": self.token}, method="GET" if body is None else "PUT")
        with urllib.request.urlopen(request, timeout=DEADLINE) as answer:
            return answer.read().decode()

    def put_key(self, key, value):
        self.call(f"/v1/var/consul/kv/{key}", {"Items": {"value": value}})

    def run(self, spec):
        """Runs the job and returns the ID of its first allocation."""
        name, namespace = spec["Job"]["ID"], spec["Job"]["Namespace"]
        self.call("/v1/jobs", spec)
        return until(f"an allocation of {name}", lambda: json.loads(self.call(f"/v1/job/{name}/allocations?namespace={namespace}")))[0]["ID"]

    def file(self, alloc, number=0):
        try:
            return self.call(f"/v1/client/fs/cat/{alloc}?path=main/local/{number}")
        except urllib.error.HTTPError:
            return None

    def expect(self, alloc, number, text):
        try:
            until(f"file {number}", lambda: self.file(alloc, number) == text)
        except AssertionError:
            assert self.file(alloc, number) == text, self.task(alloc)["Events"]

    def task(self, alloc):
        return (json.loads(self.call(f"/v1/allocation/{alloc}")).get("TaskStates") or {}).get("main", {"Events": []})

    def expect_event(self, alloc, text):
        until(f"an event with {text}", lambda: any(text in event["DisplayMessage"] for event in self.task(alloc)["Events"] or []))

    def renders(self, name, cases, **more):
        alloc = self.run(job(name, templates=list(cases), **more))
        for number, text in enumerate(cases.values()):
            self.expect(alloc, number, text)
        return alloc


@pytest.fixture(scope="module")
def user():
    port = free_port()
    with Cluster() as cluster:
        agent = cluster.ready(BLOCK, f'  meta {{\n    rack = "r1"\n  }}\n  dns {{\n    port = {port}\n    bridge = false\n    forward = false\n  }}\n')
        agent.dns = ("127.0.0.1", port)
        one = User(agent)
        web = {"Name": "web", "PortLabel": "http", "Address": "10.0.0.5", "Tags": ["v2", "a.b"], "Weights": {"Passing": 5, "Warning": 2},
               "Meta": {"shard": "${NOMAD_ALLOC_INDEX}", "port": "${NOMAD_HOST_PORT_http}"}, "TaggedAddresses": {"wan": "192.0.2.1:80"}}
        one.run(job("web", [web], count=2))
        one.run(job("sick", [{"Name": "sick", "PortLabel": "http", "AddressMode": "host",
                              "Checks": [{"Name": "up", "Type": "script", "TaskName": "main", "Command": "/bin/false", "Interval": SECOND, "Timeout": SECOND}]}]))
        yield one


def test_the_configuration_says_in_one_line_what_is_used(user, tmp_path):
    empty = tmp_path / "agent.hcl"
    empty.write_text(f'data_dir = "{tmp_path}"\nclient {{\n  enabled = true\n}}\nconsul {{}}\n')
    said = [user.agent.cli("config", "validate", path) for path in (user.agent.config_path, str(empty))]
    for text in (*(done.stdout + done.stderr for done in said), user.agent.log()):
        lines = [line for line in text.splitlines() if "Consul" in line]
        assert len(lines) == 1 and "built-in catalog" in lines[0] and "consul/kv/" in lines[0]


def test_services_are_in_the_catalogue_and_in_dns(user):
    user.agent.api().wait("instances", "/v1/service/web", lambda rows: len(rows) == 2)
    assert user.agent.cli("service", "info", "web").stdout.count("10.0.0.5:") == 2

    def found():
        try:
            return ask(user.agent.dns, "v2.web.service.consul", "A").values()
        except ConnectionRefusedError:
            return None
    assert until("the name", found) == ["10.0.0.5"]
    assert user.agent.api().get("/v1/job/web")["TaskGroups"][0]["Services"][0]["Provider"] == "consul"


def test_constraints_on_consul_are_met(user):
    wanted = [{"LTarget": "${attr.consul.version}", "Operand": "version", "RTarget": ">= 1.15"},
              {"LTarget": "${attr.consul.datacenter}", "Operand": "=", "RTarget": "dc1"}]
    user.renders("placed", {'{{env "attr.unique.consul.name"}} {{env "attr.consul.server"}}': "node1 true"}, constraints=wanted)


def test_services_and_nodes_in_templates(user):
    user.renders("services", {
        '{{range service "web"}}{{.Name}} {{.Address}} {{.Tags}} {{.Node}} {{.Status}} {{.NodeMeta.rack}} {{.Weights.Passing}};{{end}}':
            "web 10.0.0.5 [a.b v2] node1 passing r1 5;" * 2,
        '{{len (service "a.b.web@dc1~_agent")}} {{len (service "V2.web?ns=default@global|passing,warning")}} {{len (service "v1.web")}} {{len (service "no")}}':
            "2 2 0 0",
        '{{len (service "sick")}} {{range service "sick" "any"}}{{.Status}}{{range .Checks}},{{.Name}}={{.Status}}{{end}}{{end}}':
            "0 critical,Serf Health Status=passing,up=critical",
        '{{range service "web"}}{{eq .ServiceMeta.port (print .Port)}} {{index .ServiceMeta "external-source"}} {{.ServiceTaggedAddresses.wan.Port}};{{end}}':
            "true nomad 80;" * 2,
        '{{range $k, $v := service "web" | byMeta "shard|int,zone"}}{{$k}}={{len $v}} {{end}}': "00000__no_zone_=1 00001__no_zone_=1 ",
        '{{range services}}{{if in (split "," "consul,nomad,sick,web") .Name}}{{.Name}}{{.Tags}}{{end}}{{end}}': "consul[]nomad[http rpc serf]sick[]web[a.b v2]",
        '{{range service "http.nomad"}}{{.Address}}:{{.Port}}{{end}}': user.agent.addresses()["http"],
        '{{range nodes}}{{.Node}} {{.Datacenter}} {{eq .Address .TaggedAddresses.lan}}{{end}} {{datacenters}} {{datacenters true}}':
            "node1 global true [global] [global]",
        '{{with node}}{{.Node.Node}}{{range .Services}}{{if eq .Service "web"}} {{.Address}}{{end}}{{end}}{{end}} {{if (node "no").Node}}x{{end}}':
            "node1 10.0.0.5 10.0.0.5 ",
    })


def test_a_template_follows_health_and_meta(user, tmp_path):
    flag = tmp_path / "up"
    check = {"Type": "script", "TaskName": "main", "Command": "/bin/cat", "Args": [str(flag)], "Interval": SECOND, "Timeout": SECOND}
    reader = user.renders("follower", {'[{{range service "db"}}{{.ServiceMeta.role}}{{end}}]': "[]"})
    user.run(job("db", [{"Name": "db", "Meta": {"role": "first"}, "Checks": [check]}]))
    flag.touch()
    user.expect(reader, 0, "[first]")
    user.run(job("db", [{"Name": "db", "Meta": {"role": "second"}, "Checks": [check]}]))
    user.expect(reader, 0, "[second]")
    flag.unlink()
    user.expect(reader, 0, "[]")


def test_keys_in_templates(user):
    for key, value in {"app/a": "1", "app/empty": "", "app/db/host": "h", "app/db/port": "5", "app/web~2Econf": "c", "apple": "x"}.items():
        user.put_key(key, value)
    alloc = user.renders("keys", {
        '{{key "app/a"}} {{key "/app/web.conf@dc1"}} [{{key "app/empty"}}] [{{key ""}}]': "1 c [] []",
        '{{keyOrDefault "app/a" "d"}} {{keyOrDefault "app/empty" "d"}} {{keyOrDefault "no" "d"}} {{keyExists "app/empty"}} {{keyExists "no"}}': "1 d d true false",
        '{{range ls "app/"}}{{.Key}}={{.Value}}@{{.Path}} {{end}}': "a=1@app/a empty=@app/empty web.conf=c@app/web.conf ",
        '{{range safeTree "app"}}{{.Key}} {{end}}{{len (ls "no")}}': "a db/host db/port empty web.conf le 0",
        '{{(tree "app/" | explode).db | toJSON}}': '{"host":"h","port":"5"}',
        '{{range $d, $pairs := tree "app/" | byKey}}{{$d}}:{{range $pairs}}{{.Key}}={{.Value}},{{end}}{{end}}': "db:host=h,port=5,",
    })
    user.put_key("app/db/user", "u")
    user.expect(alloc, 4, '{"host":"h","port":"5","user":"u"}')


def test_a_task_waits_for_its_key_and_restarts_when_it_changes(user):
    alloc = user.run(job("waits", templates=[('{{key "late"}}', "restart"), '{{key "late"}} {{keyExists "late"}}', '{{range safeLs "later"}}{{.Key}}{{end}}']))
    elsewhere = user.run(job("elsewhere", templates=['{{keyOrDefault "late@eu" "d"}}']))
    user.expect_event(alloc, "Missing: kv.block(late), kv.list(later)")
    user.expect_event(elsewhere, 'has no node in datacenter "eu"')
    assert user.task(alloc)["State"] == "pending"
    user.put_key("late", "1")
    user.put_key("later/x", "1")
    until("the task", lambda: user.task(alloc)["State"] == "running")
    user.put_key("late", "2")
    until("a restart", lambda: user.task(alloc)["Restarts"] == 1)
    user.agent.api().delete("/v1/var/consul/kv/late")
    user.expect(alloc, 1, "2 false")


@pytest.mark.parametrize(("name", "text", "said"), [
    ("form", '{{service "a b"}}', "health.service: invalid format"),
    ("state", '{{service "web" "well"}}', "invalid filter"),
    ("peer", '{{key "a?ns=other"}}', "only ns=default"),
    ("mesh", '{{caLeaf "web"}}', "service mesh is not supported"),
])
def test_a_wrong_question_fails_the_task(user, name, text, said):
    user.expect_event(user.run(job(name, templates=[text])), said)


def test_connect_says_what_is_not_there_before_it_runs(user, tmp_path):
    upstream = {"DestinationName": "db", "LocalBindPort": 5432}
    spec = job("meshed", [{"Name": "api", "PortLabel": "9000", "Connect": {"SidecarService": {"Proxy": {"Upstreams": [upstream]}}}}])
    spec["Job"]["TaskGroups"][0]["Networks"][0]["Mode"] = "bridge"
    path = tmp_path / "meshed.json"
    path.write_text(json.dumps(spec))
    for command in (["validate"], ["plan"], ["run", "-detach"]):
        done = user.agent.cli("job", *command, "-json", str(path), check=False)
        for word in ("service mesh (Connect) is not supported", "db.service.nomad", "publish", "not encrypted"):
            assert word in done.stdout + done.stderr, command
    user.agent.api().wait("no placement", "/v1/job/meshed/evaluations", lambda evals: any(one.get("FailedTGAllocs") for one in evals))
    assert user.agent.api().get("/v1/job/meshed/allocations") == []


def test_without_a_block_and_with_access_control_a_task_reads_keys_and_nothing_more():
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n")
        agent.api().wait_leader()
        admin = User(agent, agent.api().put("/v1/acl/bootstrap")["SecretID"])
        admin.call("/v1/namespace/prod", {"Name": "prod"})
        admin.call("/v1/var/consul/kv/open", {"Items": {"value": "v", "other": "hidden"}})
        admin.call("/v1/var/consul/kvx", {"Items": {"value": "hidden"}})
        admin.run(job("theirs", [{"Name": "web", "Tags": ["theirs"]}]))
        until("their service", lambda: json.loads(admin.call("/v1/service/web")))
        alloc = admin.renders("ours", {
            '{{key "open"}} {{range tree "/"}}{{.Path}}={{.Value}} {{end}}{{keyExists "../kvx"}}': "v open=v false",
            '{{range service "web"}}{{.Tags}}{{.Node}}{{end}} {{len (service "nomad")}}': "[ours]node1 0",
        }, services=[{"Name": "web", "Tags": ["ours"]}], namespace="prod", constraints=[{"LTarget": "${attr.consul.version}", "Operand": "is_set"}])
        denied = admin.run(job("denied", templates=['{{with nomadVar "consul/kv/open"}}{{.other}}{{end}}']))
        rules = 'namespace "default" {\n  capabilities = ["read-job"]\n}\nnode {\n  policy = "read"\n}\n'
        admin.call("/v1/acl/policy/more", {"Name": "more", "Rules": rules, "JobACL": {"Namespace": "prod", "JobID": "ours"}})
        until("what the policy opens", lambda: "[theirs]" in admin.file(alloc, 1) and admin.file(alloc, 1).endswith(" 3"))
        admin.expect_event(denied, "Permission denied")


def test_a_policy_that_denies_a_path_closes_its_keys():
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n")
        agent.api().wait_leader()
        admin = User(agent, agent.api().put("/v1/acl/bootstrap")["SecretID"])
        admin.call("/v1/var/consul/kv/open", {"Items": {"value": "v"}})
        admin.call("/v1/var/consul/kv/closed/key", {"Items": {"value": "hidden"}})
        rules = 'namespace "default" {\n  variables {\n    path "consul/kv/closed/*" {\n      capabilities = ["deny"]\n    }\n  }\n}\n'
        for name in ("lists", "asks"):
            admin.call(f"/v1/acl/policy/{name}", {"Name": name, "Rules": rules, "JobACL": {"Namespace": "default", "JobID": name}})
        admin.renders("lists", {'{{range tree "/"}}{{.Path}}={{.Value}};{{end}}': "open=v;"})
        admin.expect_event(admin.run(job("asks", templates=['{{key "closed/key"}}'])), "Permission denied")


def test_with_access_control_other_nodes_stay_hidden():
    acl = "acl {\n  enabled = true\n}\n"
    with Cluster() as cluster:
        cluster.start_servers(1, agent=acl)
        server = cluster.servers[0]
        server.api().wait_leader()
        admin = User(server, server.api().put("/v1/acl/bootstrap")["SecretID"])
        cluster.start_clients(2, acl, '  meta {\n    rack = "r1"\n  }\n')
        until("two nodes", lambda: [node["Status"] for node in json.loads(admin.call("/v1/nodes"))] == ["ready"] * 2)
        here, there = json.loads(admin.call("/v1/nodes"))

        def on(node):
            return [{"LTarget": "${node.unique.id}", "Operand": "=", "RTarget": node["ID"]}]
        admin.run(job("far", [{"Name": "far"}], constraints=on(there)))
        admin.renders("near", {
            '{{range service "far"}}{{.Node}} {{.NodeMeta}}{{end}}': f"{there['ID']} map[]",
            '{{range nodes}}{{.Node}} {{.Meta.rack}}{{end}}{{if (node "' + there["Name"] + '").Node}} seen{{end}}': f"{here['Name']} r1",
        }, constraints=on(here))
