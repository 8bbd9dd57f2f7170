"""The drill's repairs. Each trial takes a service down, finishes or interrupts the command, and then repairs it as a user would.

The rules: exit code 0 means that the service works, and a correct repair takes effect about as fast as on a healthy service.
Ordinary operations follow each repair, and must leave the repaired version and image serving.
The seeds in NL_DRILL_SEEDS choose the kind of fault, the interruptions and those operations.
"""

import contextlib
import json
import os
import random
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from compose_site import docker_site
from deploy_support import write
from engines import current_docker
from faulty_proxy import Fault, FaultyProxy
from harness import BINARY, Cluster, slowdown, until

S = 10**9
SEEDS = os.environ.get("NL_DRILL_SEEDS", "1").split()
# On a healthy service, each of the commands takes up to 7 seconds.
REPAIRED_WITHIN = 20
HEALTHY_DEADLINE = 20
TRIALS_AT_ONCE = 7
IMAGE = "127.0.0.1:5000/shop:1"
# The arguments of `job` that precede the job's name, and those that follow it.
OPERATIONS = [("restart -yes -on-error=fail", ""), ("restart -rolling", ""), ("restart -yes -on-error=fail -reschedule", ""), ("scale", "web 2")]
OPERATIONS_PER_REPAIR = len(OPERATIONS) if "NL_DRILL_SEEDS" in os.environ else 1
# The version, the value or the file can make it crash, or run without listening.
SCRIPT = """inputs="$VERSION $VALUE $(cat $DIRECTORY/file)"
echo "$inputs" | tee local/index.html >> $DIRECTORY/starts
case $inputs in *crashes*) sleep 4; exit 1;; *deaf*) exec sleep 600;; *slow*) sleep 5;; esac
exec busybox httpd -f -p $NOMAD_ADDR_http -h local
"""


def ordinary_operations(generator, job):
    for before, after in generator.sample(OPERATIONS, OPERATIONS_PER_REPAIR):
        yield "job", *before.split(), job, *after.split()


class Service:
    def __init__(self, agent, directory, seed):
        self.agent, self.directory, self.name = agent, directory, directory.name.replace("_", "-")
        self.url, self.variable = "http://" + agent.addresses()["http"], f"nomad/jobs/{self.name}"
        self.generator = generator = random.Random(f"{seed}/{self.name}")
        self.fault, self.is_interrupted = generator.choice(("crashes", "deaf")), generator.random() < 0.5
        self.group, self.other_groups, self.items = {}, [], "{{ .VALUE }}"
        directory.mkdir()
        (directory / "starts").touch()
        self.write_file("good")

    def write_file(self, text):
        (self.directory / "file").write_text(text)

    def version(self, name):
        """Returns the command that runs this version."""
        template = {"EmbeddedTmpl": f'VALUE="{{{{ with nomadVar "{self.variable}" }}}}{self.items}{{{{ end }}}}"', "DestPath": "secrets/env",
                    "Envvars": True, "ChangeMode": "rollout"}
        group = {
            "Name": "web",
            "Networks": [{"DynamicPorts": [{"Label": "http"}]}],
            "Services": [{"Name": self.name, "Provider": "nomad", "PortLabel": "http", "Checks": [{"Type": "tcp", "Interval": S, "Timeout": S}]}],
            "Update": {"MinHealthyTime": S, "HealthyDeadline": HEALTHY_DEADLINE * S, "ProgressDeadline": (HEALTHY_DEADLINE + 1) * S},
            "Migrate": {"MinHealthyTime": S},
            "RestartPolicy": {"Attempts": 100, "Delay": 2 * S, "Interval": 3600 * S},
            "Tasks": [task(SCRIPT) | {"Env": {"VERSION": name, "DIRECTORY": str(self.directory)}, "Templates": [template]}],
        }
        (self.directory / "job.json").write_text(json.dumps({"Job": {"ID": self.name, "TaskGroups": [group | self.group, *self.other_groups]}}))
        return "job", "run", "-json", str(self.directory / "job.json")

    def value(self, text):
        return "var", "set", self.variable, f"VALUE={text}"

    def restart(self, *flags):
        return "job", "restart", "-yes", "-on-error=fail", *flags, self.name

    def run(self, command, limit=REPAIRED_WITHIN):
        return subprocess.run([BINARY, *command], env=os.environ | {"NOMAD_ADDR": self.url}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=limit * slowdown(), check=False)

    def must(self, command):
        done = self.run(command)
        assert done.returncode == 0, f"`{' '.join(command)}` obstructs the repair: {done.stdout[-400:]}"
        return done.stdout

    def must_fail(self, command):
        done = self.run(command, 3 * HEALTHY_DEADLINE)
        assert done.returncode == 1, f"`{' '.join(command)}` exits with {done.returncode} while the service is down: {done.stdout[-400:]}"
        return done.stdout

    def start(self):
        self.must(self.value("good"))
        self.must(self.version("good"))

    def take_down(self, command):
        if not self.is_interrupted:
            self.must_fail(command)
            return
        with subprocess.Popen([BINARY, *command], env=os.environ | {"NOMAD_ADDR": self.url}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                until("the broken start", lambda: self.fault in (self.directory / "starts").read_text())
            finally:
                process.terminate()

    def break_the_file(self):
        self.start()
        self.write_file(self.fault)
        # The node waits five minutes for a check that passed before.
        self.is_interrupted |= self.fault == "deaf"
        self.take_down(self.restart())

    def pages(self):
        found = []
        for one in self.agent.api().get(f"/v1/service/{self.name}") or []:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with contextlib.suppress(OSError), opener.open(f"http://{one['Address']}:{one['Port']}/", timeout=5) as response:
                found.append(response.read().decode().strip())
        return found

    def repair(self, command, page):
        output = self.must(command)
        until(f"the page {page!r} after `{' '.join(command)}`", lambda: page in self.pages(), 2 * slowdown())
        self.carry_on(page, *ordinary_operations(self.generator, self.name))
        return output

    def carry_on(self, page, *commands):
        for command in commands:
            self.must(command)
            pages = until(f"a page after `{' '.join(command)}`", self.pages, REPAIRED_WITHIN * slowdown())
            assert set(pages) == {page}, f"`{' '.join(command)}` has changed the page {page!r} to {pages}"

    def wait_for_the_variable(self):
        self.agent.cli("job", "run", "-detach", *self.version("good")[2:])
        self.agent.api().wait_allocs(self.name, lambda allocs: allocs[0]["TaskStates"]["t"]["Events"][-1]["Type"] == "Template")

    def give_up_after_a_crash(self):
        self.fault = "crashes"
        self.group = {"RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False}}

    def wait_until_dead(self):
        self.agent.api().wait_allocs(self.name, lambda allocs: any(one["ClientStatus"] == "failed" for one in allocs))


def task(script):
    return {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}, "Resources": {"CPU": 20, "MemoryMB": 16}}


def file_then_restart(service):
    service.fault = "deaf"
    service.break_the_file()
    service.write_file("fixed")
    service.repair(service.restart(), "good good fixed")


def file_then_repeat(service):
    service.break_the_file()
    service.must_fail(service.restart())
    service.write_file("slow")
    assert "Waiting" in service.repair(service.restart(), "good good slow")


def file_then_reschedule(service):
    service.break_the_file()
    service.write_file("fixed")
    service.repair(service.restart("-reschedule"), "good good fixed")


def dead_group_then_advice(service):
    service.give_up_after_a_crash()
    service.start()
    service.other_groups = [{"Name": "cache", "Update": {"MinHealthyTime": S}, "Tasks": [task("exec sleep 600")]}]
    service.must(service.version("good"))
    service.write_file(service.fault)
    service.take_down(service.restart("-group=web"))
    service.wait_until_dead()
    service.write_file("fixed")
    service.must(service.restart("-group=cache"))
    assert "job eval -force-reschedule" in service.must_fail(service.restart())
    assert "job eval -force-reschedule" in service.must_fail(("job", "restart", "-rolling", service.name))
    service.must(("job", "eval", "-force-reschedule", service.name))
    until("the replacement", service.pages)
    service.carry_on("good good fixed", *ordinary_operations(service.generator, service.name))


def version_then_pipeline(service):
    service.give_up_after_a_crash()
    service.start()
    service.take_down(service.version(service.fault))
    service.wait_until_dead()
    service.must(service.value("good"))
    service.must(("var", "set", service.variable, "UNUSED=1"))
    service.repair(service.version("fixed"), "fixed good good")


def version_then_revert(service):
    service.start()
    service.take_down(service.version(service.fault))
    service.repair(("job", "revert", service.name, "0"), "good good good")


def version_then_no_deployment(service):
    service.start()
    service.take_down(service.version(service.fault))
    service.group = {"Update": {"MaxParallel": 0}}
    service.must(service.version("fixed"))
    until("the fix", lambda: service.pages() == ["fixed good good"])


def stop_of_the_only_instance(service):
    service.start()
    (alloc,) = service.agent.api().get(f"/v1/job/{service.name}/allocations")
    assert "no healthy instance" not in service.must(("alloc", "stop", alloc["ID"]))


def value_then_correction(service):
    service.start()
    service.take_down(service.value(service.fault))
    service.must_fail(service.value(service.fault))
    service.repair(service.value("fixed"), "good fixed good")


def first_value_then_correction(service):
    service.wait_for_the_variable()
    service.must_fail(service.value(service.fault))
    service.repair(service.value("fixed"), "good fixed good")


def first_items_one_by_one(service):
    service.items = f"{{{{ .VALUE }}}}{{{{ .KEY }}}}{{{{ if not .KEY }}}}{service.fault}{{{{ end }}}}"
    service.wait_for_the_variable()
    service.must(service.value("good"))
    service.repair(("var", "set", service.variable, "KEY=key"), "good goodkey good")


def version_then_missing_item(service):
    service.start()
    service.items = "{{ .VALUE }}{{ if not .KEY }}deaf{{ end }}"
    service.group = {"Update": {"MinHealthyTime": S, "HealthyDeadline": 8 * S, "ProgressDeadline": 9 * S}}
    service.must_fail(service.version("new"))
    service.must(("var", "set", service.variable, "KEY=key"))
    service.carry_on("new good good", ("job", "restart", "-rolling", service.name), *ordinary_operations(service.generator, service.name))


def value_then_correction_during_the_delay(service):
    service.give_up_after_a_crash()
    service.group["ReschedulePolicy"] = {"Delay": 600 * S, "Unlimited": True}
    service.start()
    service.take_down(service.value(service.fault))
    service.agent.api().wait_allocs(service.name, lambda allocs: any(one["FollowupEvalID"] for one in allocs))
    starts = (service.directory / "starts").read_text()
    service.must_fail(service.value(service.fault))
    assert "successful" not in service.run(service.version("good")).stdout
    assert (service.directory / "starts").read_text() == starts, "an unchanged value has started an instance"
    service.repair(service.value("fixed"), "good fixed good")


def file_then_repeat_with_two_instances(service):
    service.fault, service.group = "crashes", {"Count": 2}
    service.break_the_file()
    until("the crash", lambda: any(one["TaskStates"]["t"]["State"] == "pending" and one["TaskStates"]["t"]["Events"][-1]["Type"] == "Restarting"
                                   for one in service.agent.api().get(f"/v1/job/{service.name}/allocations")))
    service.must_fail(service.restart())
    assert service.pages() == ["good good good"], "the last instance that served was stopped"
    service.write_file("fixed")
    service.repair(service.restart(), "good good fixed")


def restart_through_a_proxy(service):
    service.group = {"Count": 2}
    service.start()
    service.write_file("slow")
    fault = Fault("GET /v1/job/*/restart", 2, "timeout")
    with FaultyProxy(service.agent.addresses()["http"], fault) as proxy, ThreadPoolExecutor() as pool:
        service.url, serving = proxy.url, []
        restart = pool.submit(service.run, service.restart(), 2 * REPAIRED_WITHIN)
        until("the restart", lambda: serving.append(service.pages()) or restart.done(), 3 * REPAIRED_WITHIN * slowdown())
    assert restart.result().returncode == 0, restart.result().stdout
    assert all(serving), "both instances were down at once"


TRIALS = [value_then_correction, file_then_repeat, first_value_then_correction, version_then_pipeline, version_then_revert, version_then_no_deployment,
          version_then_missing_item, value_then_correction_during_the_delay, file_then_repeat_with_two_instances,
          restart_through_a_proxy, dead_group_then_advice, file_then_restart, file_then_reschedule, first_items_one_by_one, stop_of_the_only_instance]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_correct_repair_takes_effect_at_once(seed, tmp_path):
    def attempt(trial):
        service, began = Service(agent, tmp_path / trial.__name__, seed), time.monotonic()
        try:
            trial(service)
        except (AssertionError, TimeoutError, subprocess.TimeoutExpired) as error:
            return f"{trial.__name__} ({service.fault}, interrupted: {service.is_interrupted}): {error}\n"
        print(f"{trial.__name__} took {time.monotonic() - began:.0f} s")
        return ""

    with Cluster() as cluster, ThreadPoolExecutor(TRIALS_AT_ONCE) as pool:
        agent = cluster.ready(client='network_interface = "lo"\n')
        violations = "".join(pool.map(attempt, TRIALS))
    if violations:
        pytest.fail(violations, pytrace=False)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_revert_after_a_prune_serves_its_own_image(seed, tmp_path):
    """All releases share one local tag. Even seeds use the containerd image store."""
    generator, has_containerd_store = random.Random(seed), int(seed) % 2 == 0
    if has_containerd_store and not current_docker():
        pytest.skip("the current Docker could not be fetched")
    with docker_site("a", containerd_store=has_containerd_store) as (site, (host,)):
        project = write(tmp_path / "shop", {"compose.yaml": json.dumps({"services": {"web": {"image": IMAGE, "restart": "always"}}})})

        def serving():
            return host.docker("ps", "-qf", "name=^web-").split()

        def tagged_at():
            return site.server.api("/v1/engines/query", "PUT", {"Images": [IMAGE]})["Nodes"][0]["Images"][IMAGE]["Tagged"]

        def must_serve(edition, command):
            host.run(BINARY, *command)
            until("the replaced containers to end", lambda: all(one["ClientStatus"] != "running" or one["DesiredStatus"] == "run"
                                                                for one in site.server.api("/v1/job/shop/allocations")))
            pages = {host.inside(one, "cat /www/index.html") for one in serving()}
            assert pages == {edition}, f"after `{' '.join(command)}`, {pages} serves"
            host.docker("image", "prune", "-f")

        for edition in ("good", "faulty"):
            host.make_image(IMAGE, edition)
            built = tagged_at()
            must_serve(edition, ("deploy", str(project)))
            assert tagged_at() == built, "the private tag makes this copy look newer than a later build on another node"
        must_serve("good", generator.choice((("job", "revert", "shop", "0"), ("job", "rollback", "shop"))))
        for command in ordinary_operations(generator, "shop"):
            must_serve("good", command)

        host.docker("image", "prune", "-af")
        host.make_image(IMAGE, "newest")
        before = serving()
        assert "no node has it any more" in host.run(BINARY, "job", "revert", "shop", "1", code=1).stderr
        assert serving() == before
