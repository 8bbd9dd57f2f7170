"""The operator commands and machine faults from which a seed draws its steps.

Steps use the API only to choose their victims. None of them repairs a fault that the status should report; judge.py does that.
"""

import contextlib
import os
import shutil
import signal
import subprocess
import time

from deploy_support import write
from drill.machines import FREE_BYTES, SUBNET
from drill.runner import DEPLOY, VOLUME
from harness import BINARY, until
from verdicts.faults import FAULTS, SLEEP, updated

# Longer than a node waits for its servers at boot.
LATE_BOOT = 75
STEPS = {}


def step(weight):
    def register(function):
        STEPS[function.__name__] = (function, weight)
        return function

    return register


# ---- operator commands


@step(2)
def deploy(drill):
    drill.command(*drill.deploy_next(), is_seamless=True)


@step(1)
def deploy_and_revert(drill):
    version = drill.terminal().get("/v1/job/shop")["Version"]
    drill.must(*drill.deploy_next())
    drill.deploy_next()
    drill.command("job", "revert", "shop", str(version), is_seamless=True)


@step(1)
def deploy_a_broken_version(drill):
    drill.must(*DEPLOY, "-image", "shop:broken", "-detach")
    drill.correction = lambda: drill.must(*drill.deploy_next())
    drill.after(15)
    drill.is_seamless = True


@step(1)
def change_a_secret(drill):
    drill.command("var", "set", "nomad/jobs/shop", f"LIMIT={drill.random.randrange(10**6)}", is_seamless=True)
    drill.after(15)


@step(1)
def mistype_a_secret(drill):
    drill.run("var", "set", "nomad/jobs/shop", "LIMIT=five")
    drill.correction = lambda: drill.must("var", "set", "nomad/jobs/shop", f"LIMIT={drill.random.randrange(10**6)}")
    drill.after(15)
    drill.is_seamless = True


@step(1)
def scale(drill):
    count = drill.terminal().get("/v1/job/shop")["TaskGroups"][0]["Count"]
    drill.command("job", "scale", "shop", "web", str(count % 3 + 1), is_seamless=True)


@step(1)
def restart_the_database(drill):
    drill.command("job", "restart", "-yes", "-on-error=fail", *drill.random.choice(([], ["-reschedule"])), "shop-postgres")


@step(2)
def drain(drill):
    machine = drill.victim()
    has_data = machine == drill.machine_of("shop-postgres")
    # The database cannot leave its volume, so the command would wait until the drain's deadline.
    drill.command("node", "drain", "-enable", "-yes", *["-detach"] * has_data, machine.name, is_seamless=not has_data)


@step(4)
def move_the_database(drill):
    drill.command("volume", "move", VOLUME, drill.other_than(drill.machine_of("shop-postgres")).name)


@step(3)
def retire_a_machine(drill):
    machine = drill.victim(spare_only_server=True)
    has_data = machine == drill.machine_of("shop-postgres")
    drill.command("node", "remove", *["-move-to", drill.other_than(machine).name] * has_data, machine.name, is_seamless=not has_data)


@step(2)
def back_up(drill):
    words = drill.random.choice((("volume", "backup", VOLUME), ("cluster", "backup")))
    drill.has_cluster_backup |= drill.command(*words, is_seamless=True) and "cluster" in words


@step(1)
def restore_in_place(drill):
    drill.may_lose_rows = True
    drill.must("job", "stop", "shop-postgres")
    drill.must("volume", "restore", "-replace", VOLUME)
    drill.must("job", "start", "-detach", "shop-postgres")


@step(1)
def rotate_the_ca(drill):
    drill.command("cluster", "rotate-ca", is_seamless=True)


@step(1)
def collect_garbage(drill):
    drill.command("system", "gc", is_seamless=True, interruptible=False)


@step(1)
def upgrade(drill):
    """The new program differs by one trailing byte. tests/e2e/upgrades covers upgrades from earlier releases."""
    program = shutil.copy(BINARY, drill.room.folder)
    os.truncate(program, os.path.getsize(program) + drill.random.randrange(1, 1000))
    for machine in drill.members:
        drill.must("install", on=machine, program=program)
        machine.disable("agent")
        machine.start()
        until("healthy servers", lambda: drill.terminal().get("/v1/operator/autopilot/health")["Healthy"])
    drill.is_seamless = True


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
    drill.is_seamless = True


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
    drill.lose(machine)
    words = ("node", "remove", *(["-restore-to", drill.other_than(machine).name] if drill.may_lose_rows else ["-force"]), machine.name)
    until("a leader", lambda: drill.leader() != machine)
    delay = drill.random.uniform(0.5, 8)

    def hang_up(process):
        with contextlib.suppress(subprocess.TimeoutExpired):
            return process.wait(delay)
        drill.note(f"hanging up after {delay:.1f} s")
        os.killpg(process.pid, signal.SIGHUP)

    # Only the complete output says which rows are lost.
    if drill.random.random() < 0.5 or drill.run(*words, meanwhile=hang_up).returncode != 0:
        drill.must(*words)


@step(1)
def lose_two_servers(drill):
    if len(drill.servers()) < 3:
        return lose_all_servers(drill)
    drill.lose(*drill.random.sample(drill.servers(), 2))


@step(1)
def lose_all_servers(drill):
    """No status is left to give advice, so the operator follows the manual, and then what `install -restore` prints."""
    if not drill.has_cluster_backup:
        drill.must("cluster", "backup")
        drill.has_cluster_backup = True
    lost = drill.servers()
    nodes = [one for one in drill.members if one not in lost]
    drill.may_lose_rows = drill.machine_of("shop-postgres") in lost
    for machine in lost:
        drill.cut_power(machine)
        machine.is_lost = True
    # A restore does not stop the old servers, as documented.
    drill.never_returning += lost
    new, restore = drill.room.computer(True), ("install", "-restore", "s3.hcl", "-key", "../recovery.key")
    drill.must(*restore, on=new)
    drill.members = [*lost, new.start()]
    drill.must(*restore, on=new)
    drill.client.use(new)
    drill.open_outages.clear()
    for node in nodes:
        node.disable("agent")
        drill.join(node)


@step(2)
def stop_an_agent(drill):
    machine = drill.victim(spare_only_server=True)
    machine.disable("agent")
    machine.faults["agent"] = lambda: machine.enable("agent")


@step(1)
def kill_an_agent(drill):
    drill.victim().signal("agent", "KILL")
    drill.after(10)
    drill.is_seamless = True


@step(1)
def restart_docker(drill):
    drill.victim().signal("docker", "TERM")


@step(1)
def stop_docker(drill):
    machine = drill.victim()
    machine.disable("docker")
    machine.faults["docker"] = lambda: machine.enable("docker")


@step(2)
def block_the_tunnel(drill):
    machine = drill.victim()
    machine.sh("nft 'table inet blocked { chain in { type filter hook input priority 0; udp dport 4649 drop; }; }'")
    machine.faults["udp"] = lambda: machine.sh("nft delete table inet blocked")


@step(1)
def reload_the_network_settings(drill):
    script = drill.random.choice(("nft flush ruleset", "sysctl -w net.ipv4.ip_forward=0", "ip address flush dev nomad-net"))
    drill.victim().sh(script)
    drill.note(script)
    drill.after(15)


@step(2)
def fill_a_disk(drill):
    machine = drill.victim()
    machine.leave_free(drill.random.choice((0, 2**20)))
    machine.faults["disk"] = lambda: machine.leave_free(FREE_BYTES)


@step(1)
def change_an_address(drill):
    machine = drill.victim(spare_only_server=True)
    machine.set_address(f"{SUBNET}.{100 + next(drill.room.machine_numbers)}")
    drill.after(30)


@step(1)
def interrupt_the_store(drill):
    def block(action):
        drill.room.outside.sh(f"iptables -w {action} INPUT -i br0 -p tcp --dport {drill.store.port} -j REJECT --reject-with tcp-reset")

    block("-A")
    drill.after(drill.random.uniform(10, 70), lambda: block("-D"))
    drill.is_seamless = True
