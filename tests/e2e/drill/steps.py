"""The operator commands and machine faults from which a seed draws its steps.

A step declares what it concerns, and checks its command's effect. It repairs no fault that the status should report; judge.py does that.
"""

import collections
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path

from deploy_support import write
from drill.judge import BETWEEN_READINGS, ENDS_WITHIN, Timer
from drill.machines import FREE_BYTES, SUBNET
from harness import BINARY, ROOT, until
from verdicts.faults import FAULTS, SLEEP, updated

# Longer than a node waits for its servers at boot.
LATE_BOOT = 75
SHORT_FAULT = 4
# A shutdown that takes longer than the longest `kill_timeout` of the workloads hangs.
SHUTDOWN_ENDS_WITHIN = 35
STEPS = {}

Step = collections.namedtuple("Step", "function weight applies_to")


def step(weight, applies_to=None):
    """With `applies_to`, the step takes a workload, which must have that attribute set. Other steps act on the cluster."""

    def register(function):
        STEPS[function.__name__] = Step(function, weight, applies_to)
        return function

    return register


def processes(responses):
    return {one["process"] for one in responses}


def as_the_editor_sends(parsed, registered, source):
    """Runs the web interface's own code, which releases up to 0.3.0 lack."""
    version = re.search(r"nomad-lite v(\d+)\.(\d+)\.(\d+)", subprocess.check_output([BINARY, "version"], text=True)).groups()
    if tuple(map(int, version)) <= (0, 3, 0):
        return parsed
    script = """import { transformWithOxc } from 'vite';
import { readFileSync } from 'fs';
const { code } = await transformWithOxc(readFileSync(process.argv[1], 'utf8'), process.argv[1]);
const { keepDeployed } = await import('data:text/javascript,' + encodeURIComponent(code));
console.log(JSON.stringify(keepDeployed(...JSON.parse(readFileSync(0)))));"""
    command = ["node", "--input-type=module", "-e", script, f"{ROOT}/ui/src/logic/editing/deployed.ts"]
    return json.loads(subprocess.check_output(command, cwd=f"{ROOT}/ui", input=json.dumps([parsed, registered, source]), text=True))


# ---- commands for a workload


@step(3, "is_service")
def redeploy(drill, workload):
    number = next(workload.releases)
    drill.concern(workload, is_planned=True)
    if drill.command(*workload.release(number), cwd=workload.directory):
        drill.expect_values(workload, **workload.signs_of(number))


@step(2, "is_service")
def roll_back(drill, workload):
    version, before = drill.terminal().get(f"/v1/job/{workload.job}")["Version"], workload.responses()[0]["release"]
    number = next(workload.releases)
    drill.concern(workload, is_planned=True)
    drill.must(*workload.release(number), cwd=workload.directory)
    drill.expect_values(workload, release=number)
    if drill.command("job", "revert", workload.job, str(version)):
        drill.expect_values(workload, release=before)


@step(1, "has_canaries")
def deploy_a_broken_version(drill, workload):
    drill.concern(workload, is_planned=True)
    drill.must(*workload.deploy("shop:broken"), "-detach", cwd=workload.directory)
    drill.correction = lambda: drill.must(*workload.release(next(workload.releases)), cwd=workload.directory)
    drill.after(15)


@step(2, "is_service")
def change_a_secret(drill, workload):
    key = drill.random.randrange(10**6)
    drill.concern(workload, is_planned=True)
    if drill.command("var", "set", f"nomad/jobs/{workload.job}", f"API_KEY={key}"):
        drill.expect_values(workload, key=key)


@step(1, "has_canaries")
def mistype_a_secret(drill, workload):
    drill.concern(workload, is_planned=True)
    if drill.run("var", "set", f"nomad/jobs/{workload.job}", "API_KEY=five").returncode == 0:
        drill.expect_values(workload, key="five")
    drill.correction = lambda: drill.must("var", "set", f"nomad/jobs/{workload.job}", f"API_KEY={drill.random.randrange(10**6)}")
    drill.after(15)


@step(2, "can_scale")
def scale(drill, workload):
    count = sum(one.job == workload.job and one.name == "web" and one.is_running for one in drill.tasks_before) % 3 + 1
    drill.concern(workload, is_planned=True)
    if drill.command("job", "scale", workload.job, "web", str(count)):
        drill.expect(workload, f"{count} instances", lambda responses: len(processes(responses)) == count)


@step(2, "is_service")
def restart(drill, workload):
    before = processes(workload.responses())
    drill.concern(workload)
    if drill.command("job", "restart", "-yes", "-on-error=fail", workload.job):
        drill.expect(workload, "new processes", lambda responses: not processes(responses) & before)


@step(1, "database")
def restart_the_database(drill, workload):
    drill.concern(workload)
    if drill.command("job", "restart", "-yes", "-on-error=fail", *drill.random.choice(([], ["-reschedule"])), "-group=db", workload.database):
        old = {one for one in drill.tasks_before if (one.job, one.name) == (workload.database, "db") and one.is_running}
        until("the old database to end", lambda: old.isdisjoint(drill.tasks()))


@step(1, "name")
def read_the_logs(drill, workload):
    if workload.is_service:
        for task, text in workload.tasks.items():
            assert text in drill.must("alloc", "logs", "-job", "-task", task, workload.job), f"the output of {task} is missing"
    else:
        output = drill.must("job", "logs", "-f", workload.job)
        assert all(f"counting texts/{one.name}" in output for one in workload.texts()), "the output of an item is missing"


@step(1, "is_service")
def open_a_shell(drill, workload):
    for task in workload.tasks:
        output = drill.must("alloc", "exec", "-job", "-task", task, workload.job, "sh", "-c", "echo $NOMAD_JOB_ID/$NOMAD_TASK_NAME")
        assert f"{workload.job}/{task}" in output.split(), f"the shell is not in {task}"


@step(1, "is_service")
def plan_the_stored_source(drill, workload):
    """The web interface does this for Edit and Plan. It offers the job's JSON if the version has no source."""
    job = drill.terminal().get(f"/v1/job/{workload.job}")
    if stored := drill.terminal().get(f"/v1/job/{workload.job}/submission?version={job['Version']}"):
        files = write(drill.room.project.parent, {"stored.hcl": stored["Source"], "stored.vars": stored["Variables"] or ""})
        flags = [f"-var={name}={value}" for name, value in (stored["VariableFlags"] or {}).items()] + [f"-var-file={files}/stored.vars"]
        output = drill.must("job", "run", "-output", *flags, f"{files}/stored.hcl", cwd=workload.directory)
        job = as_the_editor_sends(json.JSONDecoder().raw_decode(output, output.index("{\n"))[0]["Job"], job, stored["Source"])
    files = write(drill.room.project.parent, {"stored.json": json.dumps({"Job": job})})
    done = drill.run("job", "plan", "-json", f"{files}/stored.json")
    # The count may differ after scaling.
    assert done.returncode in (0, 1) and not re.search(r"\d (create/destroy update|canary)", done.stdout), "the unchanged source would replace tasks"


@step(4, "volume")
def move_the_database(drill, workload):
    target = drill.other_than(drill.machine_of(workload, "db"))
    drill.concern(workload)
    if drill.command("volume", "move", workload.volume, target.name):
        until(f"the database to run on {target}", lambda: drill.machines_of(workload, "db") == [target])


@step(2, "volume")
def back_up(drill, workload):
    began = time.time_ns()
    if drill.command(*drill.random.choice((("volume", "backup", workload.volume), ("cluster", "backup")))):
        until("the backup to be listed", lambda: drill.terminal().get(f"/v1/volume/backup/{workload.volume}")["LastBackupTime"] > began)


@step(1, "volume")
def restore_in_place(drill, workload, *flags):
    drill.concern(workload)
    drill.may_lose_rows.add(workload)
    drill.must("job", "stop", workload.database)
    try:
        drill.must("volume", "restore", "-replace", *flags, workload.volume)
    finally:
        drill.must("job", "start", "-detach", workload.database)


@step(1, "volume")
def back_up_and_restore(drill, workload):
    """The orders before the chosen time must stay, and those after it must go."""

    def await_orders():
        since = time.time()
        return until("new orders", lambda: {order for order, attempt in list(workload.client.confirmed.items()) if attempt.began > since})

    drill.must("volume", "backup", workload.volume)
    earlier, point, later = await_orders(), datetime.now(UTC), await_orders()
    restore_in_place(drill, workload, "-time", point.isoformat())
    stored = set(until("the restored rows", lambda: workload.client.stored(drill.members[0]), ENDS_WITHIN))
    assert earlier <= stored and not later & stored, "the restore succeeded, but the rows are not those of the chosen time"


# ---- a workload's machine


@step(2, "name")
def drain(drill, workload):
    machine = drill.victim(workload)
    has_volumes = drill.has_volumes(machine)
    drill.vacate(machine)
    # A task cannot leave its volume, so the command could wait until the drain's deadline.
    if drill.command("node", "drain", "-enable", "-yes", *["-detach"] * has_volumes, machine.name) and not has_volumes:
        until(f"{machine} to be empty", lambda: not any(one.node == machine.name and one.is_running for one in drill.tasks()))
    drill.after(15)


@step(2, "name")
def reboot_orderly(drill, workload):
    machine = drill.faulty_machine(workload=workload)
    remaining, timer = machine.begin_shutdown(), Timer()
    while (left := remaining()) and not timer.exceeds(SHUTDOWN_ENDS_WITHIN):
        drill.clock.wait(BETWEEN_READINGS)
    drill.require(not left, "the shutdown hangs", left)
    machine.power_off()
    for service in ("docker", "agent"):
        machine.enable(service)
    machine.power_on()
    if drill.servers() == [machine]:
        drill.blind_until = time.time()


@step(2, "name")
def unplug_briefly(drill, workload):
    machine = drill.machine_of(workload, "web" if workload.is_service else None)
    drill.note(f"{machine} loses its network for {SHORT_FAULT} s")
    drill.disturb(machine, ends_tasks=False)
    machine.plug(False)
    drill.clock.wait(SHORT_FAULT)
    machine.plug(True)
    drill.after(15)


# ---- commands for the cluster


@step(3)
def retire_a_machine(drill):
    machine = drill.victim(spare_only_server=True)
    drill.vacate(machine)
    if drill.command("node", "remove", *["-move-to", drill.other_than(machine).name] * drill.has_volumes(machine), machine.name):
        assert machine.name not in drill.terminal(machine).ready_nodes(), "the removed machine is still ready"


@step(1)
def rotate_the_ca(drill):
    drill.command("cluster", "rotate-ca")


@step(1)
def collect_garbage(drill):
    drill.must("system", "gc")


def install_everywhere(drill, *flags):
    for machine in drill.members:
        drill.must("install", *flags, on=machine, program=Path(drill.room.folder, "nomad-lite"))
        machine.disable("agent")
        machine.start()
        # `install` waits for this under a service manager. The leader notices a stopped server only after some seconds.
        until(f"{machine} to reach a leader", lambda machine=machine: machine.get("/v1/status/leader"))
        until("healthy servers", lambda: drill.terminal().get("/v1/operator/autopilot/health")["Healthy"])


@step(1)
def upgrade(drill):
    """Without NL_DRILL_UPGRADE, the new program differs only by trailing bytes."""
    program = shutil.copy(os.environ.get("NL_DRILL_UPGRADE", BINARY), Path(drill.room.folder, "nomad-lite"))
    os.truncate(program, os.path.getsize(program) + drill.random.randrange(1, 1000))
    install_everywhere(drill)


@step(0)
def upgrade_and_roll_back(drill):
    def versions():
        return {drill.terminal().get(f"/v1/node/{one['ID']}")["Attributes"].get("nomad_lite.version") for one in drill.terminal().get("/v1/nodes")}

    before = versions()
    upgrade(drill)
    until("the nodes' new version", lambda: "NL_DRILL_UPGRADE" not in os.environ or versions().isdisjoint(before))
    drill.after(15)
    drill.settle(time.time())
    install_everywhere(drill, "-rollback")
    until("the nodes' old version", lambda: versions() == before)
    drill.after(15)


@step(1)
def break_another_job(drill):
    """These are the faults of the verdict drill whose advice is a command."""
    name = drill.random.choice(("unpromoted", "canary", "no-variable"))
    (fault,) = [one for one in FAULTS if one.name == name]
    if name in {one["ID"] for one in drill.terminal().get("/v1/jobs")}:
        drill.must("job", "stop", "-purge", "-detach", name)

    def submit(text, *flags):
        drill.must("job", "run", *flags, str(write(drill.room.project.parent, {"other.hcl": text}) / "other.hcl"))

    if fault.before:
        submit(fault.before(None, name))
    submit(fault.happen(None, name), "-detach")
    drill.correction = lambda: submit(updated(name, SLEEP + "0", ""))
    drill.after(15)


# ---- machine faults


@step(2)
def reboot(drill):
    drill.reboot(drill.victim(spare_only_server=True))


@step(1)
def reboot_everything(drill):
    for machine in drill.members:
        drill.cut_power(machine)
    for machine in drill.random.sample(drill.members, len(drill.members)):
        drill.clock.wait(drill.random.choice((0, 0, 10, LATE_BOOT)) if drill.working() else 0)
        drill.note(f"{machine} boots")
        machine.repair("power")
    drill.blind_until = time.time()


@step(0)
def lose_the_quorum(drill):
    """A majority of the servers is away, and returns when the status asks for that. The others must send a notification meanwhile."""
    servers, began = drill.servers(), time.time()
    if len(servers) < 3:
        drill.cut_power(servers[0])
        drill.clock.wait(LATE_BOOT)
        servers[0].repair("power")
        drill.blind_until = time.time()
        return
    for machine in drill.random.sample(servers, 2):
        drill.random.choice((drill.cut_power, drill.cut_cable))(machine)
    drill.wait_for_notice("no-quorum", began)


@step(2)
def switch_off(drill):
    drill.cut_power(drill.victim(spare_only_server=True))


@step(2)
def unplug(drill):
    drill.cut_cable(drill.victim(spare_only_server=True))


@step(3)
def lose_a_machine(drill):
    drill.lose(drill.victim(spare_only_server=True))


@step(3)
def lose_and_remove_a_machine(drill):
    """The operator knows of the loss before the cluster does, and uses the manual's command."""
    machine = drill.victim(spare_only_server=True)
    has_volumes = drill.has_volumes(machine)
    drill.lose(machine)
    words = ("node", "remove", *(["-restore-to", drill.other_than(machine).name] if has_volumes else ["-force"]), machine.name)
    until("a leader", lambda: drill.leader() != machine)
    delay = drill.random.uniform(0.5, 8)

    def hang_up(process):
        with contextlib.suppress(subprocess.TimeoutExpired):
            return process.wait(delay)
        drill.note(f"hanging up after {delay:.1f} s")
        os.killpg(process.pid, signal.SIGHUP)

    # Only the complete output says which rows are lost.
    if drill.random.random() < 1 - drill.interruptions or drill.run(*words, meanwhile=hang_up).returncode != 0:
        drill.must(*words)


@step(1)
def lose_two_servers(drill):
    if len(drill.servers()) < 3:
        return lose_all_servers(drill)
    drill.lose(*drill.random.sample(drill.servers(), 2))


@step(1)
def lose_all_servers(drill):
    """No status is left to give advice, so the operator follows the manual, and then what `install -restore` prints."""
    drill.must("cluster", "backup")
    drill.concern(*drill.workloads.values())
    lost = drill.servers()
    nodes = [one for one in drill.members if one not in lost]
    for machine in lost:
        drill.may_lose_rows.update(drill.databases_on(machine))
        drill.cut_power(machine)
        machine.is_lost = True
    # A restore does not stop the old servers, as documented.
    drill.never_returning += lost
    new, restore = drill.room.computer(True), ("install", "-restore", "s3.hcl", "-key", "../recovery.key")
    assert "start the agent" in drill.run(*restore, on=new).stdout
    drill.members = [*lost, new.start()]
    drill.must(*restore, on=new)
    drill.visit(new)
    drill.open_outages.clear()
    for node in nodes:
        node.disable("agent")
        drill.join(node)


@step(2)
def stop_an_agent(drill):
    machine = drill.faulty_machine(spare_only_server=True)
    machine.disable("agent")
    machine.faults["agent"] = lambda: machine.enable("agent")


@step(1)
def kill_an_agent(drill):
    drill.victim().signal("agent", "KILL")
    drill.after(10)


@step(1)
def restart_docker(drill):
    drill.faulty_machine().signal("docker", "TERM")


@step(1)
def stop_docker(drill):
    machine = drill.faulty_machine()
    machine.disable("docker")
    machine.faults["docker"] = lambda: machine.enable("docker")


@step(2)
def block_the_tunnel(drill):
    machine = drill.faulty_machine()
    machine.sh("nft 'table inet blocked { chain in { type filter hook input priority 0; udp dport 4649 drop; }; }'")
    machine.faults["udp"] = lambda: machine.sh("nft delete table inet blocked")


@step(1)
def reload_the_network_settings(drill):
    script = drill.random.choice(("nft flush ruleset", "sysctl -w net.ipv4.ip_forward=0", "ip address flush dev nomad-net"))
    drill.faulty_machine().sh(script)
    drill.note(script)
    drill.after(15)


@step(2)
def fill_a_disk(drill):
    machine = drill.faulty_machine()
    machine.leave_free(drill.random.choice((0, 2**20)))
    machine.faults["disk"] = lambda: machine.leave_free(FREE_BYTES)


@step(1)
def change_an_address(drill):
    machine = drill.faulty_machine(spare_only_server=True)
    machine.set_address(f"{SUBNET}.{100 + next(drill.room.machine_numbers)}")
    drill.after(30)


@step(1)
def interrupt_the_store(drill):
    def block(action):
        drill.room.outside.sh(f"iptables -w {action} INPUT -i br0 -p tcp --dport {drill.store.port} -j REJECT --reject-with tcp-reset")

    block("-A")
    drill.after(drill.random.uniform(10, 70), lambda: block("-D"))
