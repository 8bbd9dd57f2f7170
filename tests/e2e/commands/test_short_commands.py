"""`ps`, `logs`, `exec`, `restart`, `rollback`, `down` and `submit` in a project's directory, and the advice for other tools' commands."""
import json
import os
import re
import subprocess

import pytest
from harness import BINARY, ROOT, Cluster, until

UPDATE = 'update {\n min_healthy_time = "0s"\n}\n'


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        yield cluster.ready()


def task(name, who=None, release="one"):
    script = f"echo out-$WHO-{release}; echo err-$WHO >&2; exec sleep 600"
    return (f'task "{name}" {{\n driver = "raw_exec"\n config {{\n command = "/bin/sh"\n args = ["-c", "{script}"]\n}}\n'
            f' env {{\n WHO = "{who or name}"\n}}\n resources {{\n cpu = 1\n memory = 16\n}}\n}}\n')


def group(name, tasks=None, more=""):
    return f'group "{name}" {{\n ephemeral_disk {{\n size = 101\n}}\n{more}{tasks or task(name)}}}\n'


def volume(label, source, more='create = true\n access_mode = "single-node-writer"'):
    return f'volume "{label}" {{\n type = "host"\n source = "{source}"\n {more}\n}}\n'


class Project:
    def __init__(self, agent, directory, name, body, comment=""):
        self.agent, self.directory, self.name, self.comment = agent, directory, name, comment
        self.deploy(body)

    def deploy(self, body):
        (self.directory / f"{self.name}.nomad.hcl").write_text(f'job "{self.name}" {{\n{UPDATE}{body}}}\n{self.comment}')
        self.run("job", "run", f"{self.name}.nomad.hcl")

    def run(self, *words, **more):
        return self.agent.cli(*words, cwd=self.directory, **({"stdin": subprocess.DEVNULL} if "input" not in more else {}), **more)

    def refused(self, *words, **more):
        done = self.run(*words, check=False, **more)
        assert done.returncode != 0 and len((done.stdout + done.stderr).splitlines()) <= 8, done
        return done.stderr

    def services(self, *words):
        return {row["Service"]: row for row in json.loads(self.run("ps", *words, "-json").stdout)}

    def restarts(self):
        return {name: row["Restarts"] for name, row in self.services().items()}

    def job(self):
        return self.agent.api().get(f"/v1/job/{self.name}")


@pytest.fixture(scope="module")
def shop(agent, tmp_path_factory):
    body = group("web", more="count = 2\n") + group("db") + group("worker", task("main", "worker"))
    project = Project(agent, tmp_path_factory.mktemp("shop"), "shop", body)
    until("the first output", lambda: len(project.run("logs").stdout.splitlines()) == 8)
    return project


def test_ps_lists_the_services_of_the_project_or_of_all_jobs(shop, agent, tmp_path):
    rows = shop.services()
    assert {name: (row["Status"], row["Healthy"], row["Wanted"]) for name, row in rows.items()} == {
        "web": ("running", 2, 2), "db": ("running", 1, 1), "worker": ("running", 1, 1)}
    assert shop.run("ps", "db").stdout.split()[:10] == ["Service", "Status", "Healthy", "Image", "Restarts", "Age", "URL", "db", "running", "1/1"]
    assert re.search(r"^shop +web +running +2/2", agent.cli("ps", cwd=tmp_path).stdout, re.M)
    assert "web, db, worker" in shop.refused("ps", "wbe") and 'did you mean "web"' in shop.refused("ps", "shop", "wbe")
    assert "shop" in agent.cli("logs", "web", cwd=tmp_path, check=False).stderr


def test_a_job_file_with_required_variables_names_its_project(agent, tmp_path):
    (tmp_path / "tagged.nomad.hcl").write_text(f'variable "a" {{}}\nvariable "b" {{}}\njob "tagged" {{\n{UPDATE}{group("web", task("web", "${var.a}${var.b}"))}}}\n')
    assert "Name the job" in agent.cli("ps", cwd=tmp_path, check=False).stderr
    (tmp_path / "values.hcl").write_text('b = "2"\n')
    agent.cli("job", "run", "-var", "a=1", "-var-file", "values.hcl", "tagged.nomad.hcl", cwd=tmp_path)
    assert [row["Service"] for row in json.loads(agent.cli("ps", "-json", cwd=tmp_path).stdout)] == ["web"]


def test_ps_does_not_call_a_failing_check_healthy(agent, tmp_path):
    check = ('network {\n port "http" {\n}\n}\n service {\n provider = "nomad"\n port = "http"\n'
             ' check {\n type = "http"\n path = "/"\n interval = "1s"\n timeout = "1s"\n}\n}\n')
    project = Project(agent, tmp_path, "sick", group("site", more=check + 'update {\n health_check = "task_states"\n}\n') + group("other"))
    rows = project.services()
    assert (rows["site"]["Status"], rows["site"]["Healthy"], rows["other"]["Healthy"]) == ("unhealthy", 0, 1)
    assert rows["other"]["URL"] == "" and until("the address", lambda: project.services()["site"]["URL"]).startswith("http://")


def test_logs_and_exec_take_a_service(shop, agent, tmp_path):
    def lines(*words):
        return sorted(line.split()[-1] for line in shop.run(*words).stdout.splitlines())
    assert lines("logs", "web") == ["err-web"] * 2 + ["out-web-one"] * 2
    assert lines("logs", "db", "worker", "-stdout") == ["out-db-one", "out-worker-one"]
    assert lines("logs", "shop", "main", "-stderr") == lines("job", "logs", "shop", "worker", "-stderr") == ["err-worker"]
    for words in (["worker"], ["-T", "main"], ["shop", "worker", "--"], ["-task", "main"]):
        assert shop.run("exec", *words, "printenv", "WHO").stdout == "worker\n"
    assert agent.cli("exec", "shop", "db", cwd=tmp_path, input="echo $WHO; exit 7", check=False).returncode == 7
    assert "web, db, worker" in shop.refused("exec", "wbe", "true") and "web, db, worker" in shop.refused("exec")
    assert "-n 50" in shop.refused("logs", "--tail", "50", "web") and "use -n" in shop.refused("logs", "--tail=50")
    assert "use -f" in shop.refused("logs", "web", "--follow") and "use -f" in shop.refused("job", "logs", "shop", "--follow")
    assert "web, db, worker" in shop.refused("job", "logs", "shop", "nosuch")


def test_an_allocation_keeps_its_meaning_unless_a_service_has_its_short_prefix(shop, agent, tmp_path):
    alloc = next(one["ID"] for one in agent.api().get("/v1/job/shop/allocations") if one["TaskGroup"] == "db")
    for words in ([alloc], [alloc[:7]], ["-stderr", alloc[:8], "db"], ["-job", "-group", "db", "shop"], ["ffffffff-0"], ["-job"]):
        short, full = (agent.cli(*command, *words, check=False, cwd=tmp_path) for command in (["logs"], ["alloc", "logs"]))
        assert (short.returncode, short.stdout, short.stderr) == (full.returncode, full.stdout, full.stderr)
    assert shop.run("exec", "-job", "-task", "db", "shop", "printenv", "WHO").stdout == "db\n"
    project = Project(agent, tmp_path, "hex", group(alloc[:7], task("a", "short")) + group(alloc[:8], task("b", "long")))
    assert project.run("exec", alloc[:7], "printenv", "WHO").stdout == "short\n"
    assert project.run("exec", alloc[:8], "printenv", "WHO").stdout == "db\n"


def test_restart_selects_tasks_and_replicas_of_one_group(agent, tmp_path):
    # As in a Compose project whose directory has the name of a service.
    project = Project(agent, tmp_path, "api", group("api", task("api") + task("queue-1", "queue") + task("queue-2", "queue") + task("cache")))
    assert project.services()["queue"]["Wanted"] == 2
    assert f'Restarting api of job "api" on http://{agent.addresses()["http"]}' in project.run("restart", "api").stderr
    project.run("restart", "queue", "-yes")
    until("the restarts", lambda: project.restarts() == {"api": 1, "queue": 2, "cache": 0})
    assert "out-cache" not in project.run("logs", "queue").stdout
    assert "cannot stop it alone" in project.refused("job", "stop", "api", "cache")
    project.run("down", "api")
    assert "job start api" in project.refused("restart") and project.services()["cache"]["Status"] == "stopped"


def test_logs_follow_a_restart_a_release_and_a_rollback(agent, tmp_path):
    project = Project(agent, tmp_path, "blog", group("front") + group("back"))
    environment = dict(os.environ, NOMAD_ADDR="http://" + agent.addresses()["http"])
    followed = tmp_path / "followed"
    with followed.open("w") as file, subprocess.Popen([BINARY, "logs", "front", "-f"], cwd=tmp_path, env=environment, stdout=file) as process:
        try:
            until("the first line", lambda: "out-front-one" in followed.read_text())
            project.run("restart", "front")
            until("the restarted task's line", lambda: followed.read_text().count("out-front-one") == 2)
            project.deploy(group("front", task("front", release="two")) + group("back"))
            until("the new version's line", lambda: "out-front-two" in followed.read_text())
            assert "whole job" in project.refused("rollback", "front") and "front, back" in project.refused("rollback", "fornt")
            assert 'Rolling back job "blog" on http://' in project.run("rollback").stderr
            until("the old version's line", lambda: followed.read_text().count("out-front-one") == 3)
        finally:
            process.kill()
    assert "back" not in followed.read_text() and {row["Status"] for row in project.services().values()} == {"running"}
    project.deploy(group("back"))
    assert "out-front-two" in project.run("job", "logs", "blog", "front").stdout


def test_a_project_may_be_named_after_its_service(agent, tmp_path):
    page = 'template {\n destination = "local/page"\n data = file("page")\n}\n'
    (tmp_path / "page").write_text("old")
    project = Project(agent, tmp_path, "echo", group("echo", task("echo").replace(" env {", f" {page} env {{")) + group("db"))
    assert project.run("exec", "echo", "echo", "hello").stdout == "hello\n"
    assert "deploy" not in project.run("restart", "echo", "db").stderr
    until("both restarts", lambda: project.restarts() == {"echo": 1, "db": 1})
    (tmp_path / "page").write_text("new")
    assert "nomad-lite deploy" in project.run("restart", "echo").stderr.splitlines()[-1]


def test_a_change_needs_the_job_s_name_if_it_is_ambiguous(agent, tmp_path):
    project = Project(agent, tmp_path, "wiki", group("pages") + group("search"), "# Project 11111111: an ID.\n")

    def run_other(name, more=""):
        agent.cli("job", "run", "-detach", "-", input=f'job "{name}" {{\n{more}{group("g")}}}\n')
    run_other("search")
    assert "nomad-lite restart wiki search" in project.refused("restart", "search") and "job stop search" in project.refused("down", "search")
    assert list(project.services("search")) == ["search"]
    subprocess.run(["git", "init", "-q", "-b", "draft", tmp_path], check=True)
    run_other("wiki-draft", 'meta {\n preview_of = "wiki"\n}\n')
    for command in ("restart", "rollback", "down"):
        assert f"nomad-lite {command} wiki-draft" in project.refused(command)
    agent.cli("job", "stop", "-detach", "wiki-draft")
    file = tmp_path / "wiki.nomad.hcl"
    (tmp_path / "second.nomad.hcl").write_text(file.read_text().replace("11111111", "22222222"))
    assert "-file" in project.refused("down") and "another project" in project.refused("down", "-file", "second.nomad.hcl")
    assert not project.job()["Stop"] and {row["Restarts"] for row in project.services("-file", file.name).values()} == {0}


def test_another_compose_project_name_changes_nothing(shop, monkeypatch):
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "staging")
    assert "nomad-lite down -volumes -yes staging" in shop.refused("down", "-volumes", "-yes") and not shop.job()["Stop"]
    assert "COMPOSE_PROJECT_NAME" in shop.run("ps").stderr
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "Shop")
    assert not shop.run("ps").stderr


def test_a_copy_s_env_file_protects_the_original_and_the_advice_keeps_the_flags(agent, tmp_path):
    project = Project(agent, tmp_path, "original", group("db"))
    (tmp_path / ".env").write_text("STAGE=copy\nCOMPOSE_PROJECT_NAME=shop-${STAGE}\n")
    said = project.refused("down", "-namespace", "default", "-token", "hush", "-volumes", "-yes")
    assert "down -volumes -yes -namespace=default shop-copy" in said and "hush" not in said and not project.job()["Stop"]
    assert "exec original db true" in project.refused("exec", "db", "true")
    project.run("exec", "original", "db", "true")


def test_restarting_a_stopped_service_fails_and_a_prefix_still_stops_a_job(agent, tmp_path):
    project = Project(agent, tmp_path, "forum", group("web") + group("mailer", more="count = 0\n"))
    assert "job scale forum mailer 1" in project.refused("restart", "mailer")
    (tmp_path / "other").mkdir()
    other = Project(agent, tmp_path / "other", "mailer-prod", group("main"))
    agent.cli("job", "stop", "-detach", "-yes", "forum", "mailer")
    assert project.job()["Stop"] and other.job()["Stop"]


def test_stopping_a_service_stops_nothing(shop):
    for words in (["job", "stop", "shop", "worker"], ["stop", "worker"], ["down", "worker"], ["down", "shop", "worker"]):
        assert "job scale shop worker 0" in shop.refused(*words)
    assert "-purge" in shop.refused("job", "stop", "shop", "-prge") and "job scale shop web 3" in shop.refused("job", "scale", "web", "3")
    assert not shop.job()["Stop"]


def test_down_deletes_only_the_project_s_own_volumes(agent, tmp_path):
    def names():
        return {one["Name"] for one in agent.api().get("/v1/volumes?type=host")}
    external = 'create = true\n access_mode = "single-node-multi-writer"'
    volumes = (volume("data", "bank_data") + volume("anonymous-db-tmp", "bank_anonymous-db-tmp") + volume("dir-conf", "bank_dir-conf") +
               volume("outside", "outside", external) + volume("common", "bank_common"))
    project = Project(agent, tmp_path, "bank", group("db", more=volumes))
    agent.cli("job", "run", "-detach", "-", input=f'job "audit" {{\n{group("g", more="count = 0" + chr(10) + volume("v", "bank_common", ""))}}}\n')
    agent.cli("var", "put", "nomad/jobs/bank", "password=x")
    everything = names()
    for answer in ("", "n\n"):
        assert project.run("down", "-volumes", input=answer, check=False).returncode == 1
    assert not project.job()["Stop"]
    project.run("down")
    assert names() == everything and {one["ClientStatus"] for one in agent.api().get("/v1/job/bank/allocations")} == {"complete"}
    agent.cli("job", "stop", "-purge", "-detach", "bank")
    deleted, kept = project.run("down", "-volumes", input="y\n").stdout.split("These stay:")
    assert everything - names() == {"bank_data", "bank_anonymous-db-tmp"} and "bank_data" in deleted
    assert all(text in kept for text in ("bank_dir-conf", "outside", 'shared with job "audit"', "nomad/jobs/bank"))

    assert project.run("volume", "delete", "outside", check=False).returncode == 1 and "outside" in names()
    project.run("volume", "delete", "outside", "-yes")
    project.run("volume", "delete", "-type", "host", "bank_dir-conf", input="y\n")
    assert names() == {"bank_common"}


def test_submit_and_the_logs_of_a_submitted_job(shop):
    done = shop.run("submit", "-driver", "raw_exec", "-namespace", "default", "echo", "{1}", ":::", "a")
    job = done.stdout.split()[0]
    assert "gets ::: and" in done.stderr and "gets {1} as it is" in done.stderr and "-each-row" in done.stderr
    assert "only once" in shop.refused("submit", "-attach", "other", "-attach", job)
    shop.run("submit", "-attach", job)
    assert shop.run("logs", job, "-raw").stdout == "{1} ::: a\n" and f"submit -resume {job}" in shop.refused("restart", job)
    for command in ("parallel echo {1} ::: a", "echo ${1} | grep '[0-9]{1}'"):
        assert "gets" not in shop.run("submit", "-print", command).stderr


def test_flags_may_follow_the_arguments(shop):
    shop.run("var", "set", "late", "a=1", "-detach", "-x=2", "--", "-detach=3")
    assert json.loads(shop.run("var", "get", "late", "-out", "json").stdout)["Items"] == {"a": "1", "-x": "2", "-detach": "3"}
    assert shop.run("exec", "db", "echo", "-T", "-help").stdout == "-T -help\n"


@pytest.mark.parametrize("typed, advice", [
    ("up -d --build", "nomad-lite deploy"), ("compose -f other.yaml up", "nomad-lite deploy"), ("-p shop ps", 'mean "ps"'), ("app logs", 'mean "logs"'),
    ("scale web=3", "job scale shop web 3"), ("run --rm web sh", "job run-once -task SERVICE shop"), ("config", "deploy -output"), ("stop", "down"),
    ("start web", "job scale shop web 1"), ("down -v", "-volumes"), ("exec -u root web sh", "su USER"), ("exec -e A=b web env", "env NAME=VALUE"),
    ("secrets set A=b", "var set nomad/jobs/shop"), ("rollout undo", "nomad-lite rollback"), ("volume ls", "volume status"), ("var ls", "var list"),
    ("job exec web sh", 'mean "exec"'), ("dispatch x", "job dispatch"), ("sbatch run.sh", "slurm sbatch run.sh"), ("gzip ::: a b", "-each"),
    ("submit -j4 --joblog log --bar gzip", "-max-parallel"), ("submit -here -a list gzip", "-each-line"),
    ("submit -j 2 gzip ::: a", "-each 'PATTERN'"), ("submit -o out.txt gzip", "-stdout"), ("wait fit-1", "job wait"), ("log 3", "logs 3"),
    ("submit --halt soon,fail=1 gzip", "-max-failures"), ("submit --colsep , gzip", "-each-row"), ("submit -J fit gzip", "-name"),
])
def test_another_tool_s_command_names_ours(shop, typed, advice):
    assert advice in shop.refused(*typed.split())


def test_help_and_completion(shop, agent):
    short = agent.cli(check=False).stdout.splitlines()
    assert len(short) < 24 and max(map(len, short)) <= 80
    for page in ("\n".join(short), agent.cli("-help").stdout):
        assert re.findall(r"^    (\w+)  ", page, re.M)[:8] == ["deploy", "ps", "logs", "exec", "restart", "rollback", "down", "submit"]
        assert os.path.exists(os.path.join(ROOT, re.search(r"docs/\S+\.md", page)[0]))

    def complete(*words):
        return shop.run("complete", "--", *words).stdout.split()
    assert {"web", "db", "worker", "shop"} <= set(complete("logs", "-f", "")) and "shop" in complete("down", "s")
    assert complete("restart", "shop", "w") == complete("job", "scale", "shop", "w") == ["web", "worker"] and complete("exec", "web", "") == []
