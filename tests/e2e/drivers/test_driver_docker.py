"""docker and podman against real engines, started by the test with directories and sockets of their own.

The image is made from Debian's busybox-static by `import`: no registry is needed. Numbers in names are those of the malicious-tenant cases.
"""
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time

import pytest
from driver_support import (ONE_CARD, Cards, Image, ImageRegistry, contract, ends_while_the_agent_is_away, events, finished, job, kill_process, nothing_left, output, purge, refusal,
                            restart, run, running, start_agent, stop, wait_cards, wait_driver, wait_output)
from engines import IMAGE, WITHOUT_NETWORK, RealEngine, usable
from harness import BINARY, Cluster, free_port, until
from private_network import long_test

BRIDGE = f"nleng{os.getpid() % 100000}"


@pytest.fixture(scope="module", params=["docker", "podman"])
def place(request):
    """(engine, agent, driver, config of a script)"""
    name = request.param
    why = usable(name)
    if why:
        pytest.skip(why)
    folder = tempfile.mkdtemp(prefix="nomad-lite-engine-")
    engine = None
    try:
        engine = RealEngine(name, folder)
        engine.load_image()
        limits = {"ulimit": {"nofile": "1024:4096", "nproc": "4096:4096"}} if name == "podman" else {}

        def config(script, **more):
            block = {"image": IMAGE, "command": "/bin/sh", "args": ["-c", script], **limits, **more}
            # The engine is started without a bridge: it would need one of the machine's.
            block.setdefault("network_mode", "none")
            return block
        config.profile = f"{folder}/seccomp.json"
        with Cards(folder), Cluster() as cluster:
            agent = start_agent(cluster, f'hardening = "strict"\nplugin "{name}" {{\n  config {{\n    endpoint = "unix://{engine.socket}"\n'
                                f'    allow_security_opts = ["seccomp={config.profile}"]\n'
                                '    extra_labels = ["job_name", "task_name"]\n    nvidia_runtime = "runc"\n    gc {\n      image_delay = "1s"\n    }\n  }\n}\n',
                                client=f'  bridge_network_name = "{BRIDGE}"\n  bridge_network_subnet = "172.30.202.0/24"\n')
            wait_driver(agent, name)
            yield engine, agent, name, config
    finally:
        if engine:
            engine.stop()
        subprocess.run(f"grep {folder} /proc/self/mounts | cut -d' ' -f2 | sort -r | xargs -r -n1 umount -l", shell=True, check=False)
        subprocess.run(["ip", "link", "del", BRIDGE], check=False, capture_output=True)
        shutil.rmtree(folder, ignore_errors=True)


def test_contract(place):
    engine, agent, driver, config = place
    alloc = contract(agent, driver, config)
    until("the containers to go", lambda: not engine.containers())
    nothing_left(agent, alloc)


def test_a_seccomp_profile_takes_effect(place):
    _, agent, driver, config = place
    with open(config.profile, "w", encoding="utf-8") as f:
        f.write('{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}]}')
    script = config("mkdir /local/new 2>/dev/null || echo denied", security_opt=[f"seccomp={config.profile}"])
    alloc, _ = finished(agent, run(agent, job(f"{driver}-seccomp", driver, script)))
    wait_output(agent, alloc["ID"], "denied")


def test_ends_while_the_agent_is_away(place):
    _, agent, driver, config = place
    ends_while_the_agent_is_away(agent, driver, config)


def test_a_task_that_waits_costs_nothing_and_its_end_is_seen_at_once(place):
    engine, agent, driver, config = place

    def engine_seconds():
        with open(f"/proc/{engine.process.pid}/stat", encoding="utf-8") as f:
            fields = f.read().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    name = run(agent, job(f"{driver}-idle", driver, config("echo up; sleep 4; echo later; exec sleep 600")))
    alloc = running(agent, name)
    wait_output(agent, alloc["ID"], "up")
    before = engine_seconds()
    wait_output(agent, alloc["ID"], "later")
    assert engine_seconds() - before < 1.5
    pid = next(p for p in [engine.call("GET", f"/containers/{c['Id']}/json")["State"]["Pid"] for c in engine.containers()] if p)
    killed = time.time()
    os.kill(pid, signal.SIGKILL)
    _, state = finished(agent, name)
    end = next(e for e in state["Events"] if e["Type"] == "Terminated")
    assert end["ExitCode"] == 137 and end["Time"] / 1e9 - killed < 2, (end, killed)
    purge(agent, name)


def test_every_line_once_though_the_agent_is_killed_again_and_again(place):
    _, agent, driver, config = place
    name = run(agent, job(f"{driver}-lines", driver, config("i=0; while [ $i -lt 400 ]; do i=$((i+1)); echo line $i; sleep 0.02; done"),
                          kind="batch"))
    alloc = running(agent, name)
    for _ in range(3):
        wait_output(agent, alloc["ID"], "line")
        restart(agent)
    alloc, state = finished(agent, name, 90)
    assert not state["Failed"], state["Events"]
    assert output(agent, alloc["ID"]).split("\n") == [f"line {i}" for i in range(1, 401)] + [""]
    purge(agent, name)


# Podman itself reorders and drops lines of a burst.
@pytest.mark.parametrize("place", ["docker"], indirect=True)
def test_the_log_of_a_burst_is_complete_when_the_task_ends(place):
    _, agent, driver, config = place
    name = run(agent, job(f"{driver}-burst", driver, config("busybox seq 300000")))
    alloc, _ = finished(agent, name, 90)
    assert output(agent, alloc["ID"]).split() == [str(number + 1) for number in range(300000)]
    purge(agent, name)


def test_what_the_container_is_told(place):
    engine, agent, driver, config = place
    name = run(agent, job(f"{driver}-shape", driver, config(
        "echo $NOMAD_TASK_DIR $NOMAD_ALLOC_DIR; id -u; touch /local/x /alloc/x && echo writable; sleep 600",
        labels={"team": "blue"}, readonly_rootfs=True, cap_drop=["all"], work_dir="/tmp", pids_limit=64, shm_size=1 << 20,
        security_opt=["no-new-privileges"], hostname="box"), kind="service", user="65534"))
    alloc = running(agent, name)
    wait_output(agent, alloc["ID"], "(?s)/local /alloc\n65534\nwritable\n")
    inside = engine.call("GET", f"/containers/{engine.containers()[0]['Id']}/json")
    labels = inside["Config"]["Labels"]
    assert labels["team"] == "blue" and labels["com.hashicorp.nomad.alloc_id"] == alloc["ID"]
    assert labels["com.hashicorp.nomad.job_name"] == name and "com.hashicorp.nomad.node_name" not in labels
    host = inside["HostConfig"]
    assert host["Memory"] == 64 << 20 and host["CpuShares"] == 50 and host["PidsLimit"] == 64 and host["ReadonlyRootfs"]
    assert not host.get("CapAdd") and inside["Config"]["WorkingDir"] == "/tmp"
    stop(agent, name)
    purge(agent, name)


@pytest.mark.parametrize("what,words", [
    ({"privileged": True}, "privileged mode is disabled"),
    ({"pid_mode": "host"}, "pid_mode"),
    ({"ipc_mode": "host"}, "ipc_mode"),
    ({"uts_mode": "host"}, "uts_mode"),
    ({"userns_mode": "host"}, "userns_mode"),
    ({"network_mode": "host"}, "allow_host_network"),
    ({"network_mode": "container:victim"}, "network_mode"),
    ({"cap_add": ["sys_admin"]}, "does not allow the following capabilities: sys_admin"),
    ({"cap_add": ["NET_RAW"]}, "does not allow the following capabilities: net_raw"),
    ({"devices": [{"host_path": "/dev/kmsg"}]}, "allow_devices"),
    ({"security_opt": ["seccomp=unconfined"]}, "allow_security_opts"),
    ({"runtime": "kata"}, "is not allowed"),
    ({"volumes": ["/:/host"]}, "volumes are not enabled"),
    ({"volumes": ["/var/run/docker.sock:/d.sock"]}, "volumes are not enabled"),
    ({"mount": [{"type": "bind", "source": "/etc", "target": "/x"}]}, "volumes are not enabled"),
    ({"mount": [{"type": "bind", "source": "../../../../etc", "target": "/x"}]}, "volumes are not enabled"),
    ({"mount": [{"type": "volume", "source": "v", "target": "/x", "volume_options": [{"driver_config": [{
        "name": "local", "options": {"type": "none", "o": "bind", "device": "/"}}]}]}]}, "volume driver"),
    ({"volume_driver": "local", "volumes": ["v:/x"]}, "volumes are not enabled"),
    ({"image": None}, 'requires the option "image"'),
    ({"imag": "x"}, 'did you mean "image"?'),
    ({"ulimit": {"nofile": "many"}}, "ulimit"),
])
def test_22_23_refusals(place, what, words):
    engine, agent, driver, config = place
    message = refusal(agent, job(f"{driver}-no", driver, config("true", **what)))
    assert words in message, message
    assert not [c for c in engine.containers() if f"{driver}-no" in str(c["Labels"]) or f"{driver}-link" in str(c["Labels"])]


def test_23_a_link_in_the_allocation_that_leads_outside(place):
    engine, agent, driver, config = place
    request = job(f"{driver}-link", driver, config("true", volumes=["local/out:/x"]))
    request["Job"]["TaskGroups"][0]["Tasks"].insert(0, {
        "Name": "link", "Driver": "raw_exec", "Lifecycle": {"Hook": "prestart"}, "Resources": {"CPU": 20, "MemoryMB": 16},
        "Config": {"command": "/bin/sh", "args": ["-c", "mkdir -p ../t/local && ln -s /etc ../t/local/out"]}})
    assert "volumes are not enabled" in refusal(agent, request)
    assert not [c for c in engine.containers() if f"{driver}-no" in str(c["Labels"]) or f"{driver}-link" in str(c["Labels"])]


def test_mounts_of_the_allocation_are_allowed(place):
    _, agent, driver, config = place
    request = job(f"{driver}-mounts", driver, config(
        "cat /data/word; mount | grep -c ' /scratch '", volumes=["local:/data:ro"],
        mount=[{"type": "tmpfs", "target": "/scratch", "tmpfs_options": [{"size": 1 << 20}]}]))
    request["Job"]["TaskGroups"][0]["Tasks"].insert(0, {
        "Name": "word", "Driver": "raw_exec", "Lifecycle": {"Hook": "prestart"}, "Resources": {"CPU": 20, "MemoryMB": 16},
        "Config": {"command": "/bin/sh", "args": ["-c", "mkdir -p ../t/local && echo hello > ../t/local/word"]}})
    alloc, state = finished(agent, run(agent, request))
    assert output(agent, alloc["ID"]) == "hello\n1\n", (output(agent, alloc["ID"]), events(agent, alloc["ID"]))
    purge(agent, f"{driver}-mounts")


def test_a_user_has_no_capabilities_and_owns_a_new_volume(place):
    engine, agent, driver, config = place
    volumes = {name: {"Name": name, "Type": "host", "Source": f"{driver}-{name}", "Create": True} for name in ("new", "filled")}
    mounts = [{"Volume": "new", "Destination": "/data"}, {"Volume": "filled", "Destination": "/bin"}]
    script = "grep CapEff /proc/self/status; touch /data/file && echo written; touch /bin/file || echo refused"
    name = run(agent, job(f"{driver}-user", driver, config(script), user="1000:1000", group={"Volumes": volumes}, VolumeMounts=mounts))
    alloc, state = finished(agent, name)
    assert output(agent, alloc["ID"]) == "CapEff:\t0000000000000000\nwritten\nrefused\n", state
    assert not engine.call("GET", "/volumes")["Volumes"]
    purge(agent, name)


def test_memory_is_a_wall(place):
    _, agent, driver, config = place
    alloc, state = finished(agent, run(agent, job(f"{driver}-oom", driver, config("a=xxxxxxxx; while true; do a=$a$a; done"), Resources={"CPU": 50, "MemoryMB": 16})))
    end = [e for e in state["Events"] if e["Type"] == "Terminated"][0]
    assert end["ExitCode"] == 137 and state["Failed"], end
    if driver == "docker":
        assert end["Details"]["oom_killed"] == "true" and "OOM Killed" in end["DisplayMessage"], end
    purge(agent, f"{driver}-oom")


def test_an_image_that_is_nowhere_is_told(place):
    _, agent, driver, config = place
    message = refusal(agent, job(f"{driver}-missing", driver, config("true", image="127.0.0.1:1/none:1")), 90)
    assert "Failed to pull `127.0.0.1:1/none:1`" in message and "Downloading image" in message, message


def test_nothing_stays_of_an_agent_that_was_killed(place):
    engine, agent, driver, config = place
    name = run(agent, job(f"{driver}-killed", driver, config("sleep 600"), kind="service"))
    alloc = running(agent, name)
    agent.kill()
    agent.start()
    assert running(agent, name)["ID"] == alloc["ID"]
    stop(agent, name)
    purge(agent, name)
    until("the containers to go", lambda: not engine.containers())
    nothing_left(agent, alloc["ID"])


def test_a_container_whose_start_was_not_recorded_is_gone_when_its_task_has_stopped(place):
    engine, agent, driver, config = place
    engine.process.send_signal(signal.SIGSTOP)
    try:
        name = run(agent, job(f"{driver}-unrecorded", driver, config("sleep 600"), kind="service"))
        alloc = agent.api().wait_allocs(name, lambda allocs: allocs and allocs[0]["TaskStates"] and allocs[0])["ID"]
        # Tasks start in order, and the node has stored the stop when it has run a later job.
        purge(agent, finished(agent, run(agent, job("earlier", "raw_exec", {"command": "/bin/true"})))[0]["JobID"])
        agent.api().delete(f"/v1/job/{name}")
        agent.api().wait_allocs(name, lambda allocs: allocs[0]["DesiredStatus"] == "stop")
        purge(agent, finished(agent, run(agent, job("later", "raw_exec", {"command": "/bin/true"})))[0]["JobID"])
        agent.kill()
    finally:
        engine.process.send_signal(signal.SIGCONT)
    # The test completes the start, as an engine does whose response the agent has missed.
    limits = [{"Name": kind, "Soft": 1024, "Hard": 1024} for kind in ("nofile", "nproc")]
    body = {"Image": IMAGE, "Cmd": ["/bin/sleep", "600"], "Labels": {"nomad-lite.instance": f"{alloc}/t/1"},
            "HostConfig": {"NetworkMode": "none", "Ulimits": limits}}
    container = engine.call("POST", "/containers/create", json.dumps(body))["Id"]
    engine.call("POST", f"/containers/{container}/start")
    assert "running" in [one["State"] for one in engine.containers()]
    agent.start()
    _, state = finished(agent, name)
    assert "running" not in [one["State"] for one in engine.containers()]
    # It was stopped like any other, so the node saw its exit, and removes it afterwards.
    assert "Terminated" in [event["Type"] for event in state["Events"]], state["Events"]
    until("the container to go", lambda: not engine.containers())
    purge(agent, name)


def test_an_engine_that_goes_and_comes_is_told_and_keeps_its_tasks(place):
    engine, agent, driver, config = place
    if driver != "docker":
        pytest.skip("podman's service holds nothing: its containers do not need it")
    kill_process(engine.process)
    agent.api().wait("the driver to be unhealthy", "/v1/nodes",
                     lambda n: n and not n[0]["Drivers"][driver]["Healthy"] and n[0]["Drivers"][driver]["Detected"], 60)
    engine.start()
    wait_driver(agent, driver)
    alloc, state = finished(agent, run(agent, job("docker-again", driver, config("echo again"))))
    assert output(agent, alloc["ID"]) == "again\n", state["Events"]
    assert events(agent, alloc["ID"])
    purge(agent, "docker-again")


def test_images_are_pulled_with_a_login_and_go_after_their_last_task(place):
    engine, agent, driver, config = place
    if not shutil.which("docker-registry"):
        pytest.skip("docker-registry is not installed")
    if driver == "podman":
        pytest.skip("podman asks registries on loopback over TLS unless its own configuration says otherwise")
    registry = ImageRegistry(engine.folder, ("reader", "secret word"))
    try:
        name = registry.push(Image(), "team/app", "1")
        assert "Failed to pull" in refusal(agent, job("docker-nologin", driver, config("true", image=name)))
        auth = {"username": "reader", "password": "secret word", "server_address": registry.address}
        alloc, state = finished(agent, run(agent, job("docker-pull", driver, config("echo pulled $FROM_IMAGE", image=name, auth=auth))))
        assert output(agent, alloc["ID"]) == "pulled yes\n", state["Events"]
        assert "Downloading image" in str(state["Events"])
        purge(agent, "docker-pull")
    finally:
        registry.stop()
    assert "secret word" not in agent.log()
    # What was pulled goes, what the node's owner brought stays.
    until("the image to go", lambda: name not in str(engine.call("GET", "/images/json")), 60)
    assert IMAGE in str(engine.call("GET", "/images/json"))


@long_test
def test_an_unused_image_goes_although_its_tag_has_moved(place, request):
    engine, agent, driver, config = place
    if not shutil.which("docker-registry"):
        pytest.skip("docker-registry is not installed")
    if driver == "podman":
        pytest.skip("podman asks registries on loopback over TLS unless its own configuration says otherwise")
    registry, ids = ImageRegistry(tempfile.mkdtemp(dir=engine.folder)), []
    request.addfinalizer(registry.stop)
    for edition in ("old", "new"):
        name = registry.push(Image(Env=["PATH=/bin", f"EDITION={edition}"]), "team/moving", "latest")
        running(agent, run(agent, job(edition, driver, config("sleep 600", image=name), kind="service")))
        ids.append(engine.call("GET", f"/images/{name}/json")["Id"])
    purge(agent, "old")
    until("the old image to go", lambda: ids[0] not in str(engine.call("GET", "/images/json")), 60)
    assert engine.call("GET", f"/images/{name}/json")["Id"] == ids[1]
    purge(agent, "new")


def test_23_a_link_that_is_planted_after_the_look(place):
    """A sidecar shares alloc/ and puts a link to the node's root in the place of a folder that the main task mounts."""
    _, agent, driver, config = place
    request = job(f"{driver}-race", driver, config("ls /x; sleep 1", volumes=["../alloc/data/d:/x"]), kind="batch")
    request["Job"]["TaskGroups"][0]["Tasks"].insert(0, {
        "Name": "planter", "Driver": "raw_exec", "Lifecycle": {"Hook": "prestart", "Sidecar": True}, "Resources": {"CPU": 20, "MemoryMB": 16},
        "Config": {"command": "/bin/sh", "args": ["-c", "cd $NOMAD_ALLOC_DIR/data; mkdir keep; touch keep/mine; ln -s / root; cp -r keep d; "
                                                  "while true; do mv d e; ln -s / d; rm d; mv e d; done"]}})
    seen = set()
    for _ in range(12):
        alloc, _ = finished(agent, run(agent, request), 60)
        text = output(agent, alloc["ID"])
        assert "etc" not in text, text
        seen.add(text)
        purge(agent, f"{driver}-race")
        if "mine\n" in seen:
            break
    # A folder that was not there yet was made, and the planter copied its own into it.
    assert seen & {"mine\n", "keep\n"}, seen


def test_cards_reach_the_container(place):
    _, agent, driver, config = place
    wait_cards(agent)
    alloc, state = finished(agent, run(agent, job(f"{driver}-card", driver, config("echo $NVIDIA_VISIBLE_DEVICES"), Resources=ONE_CARD)))
    assert output(agent, alloc["ID"]).startswith("GPU-"), state["Events"]
    purge(agent, f"{driver}-card")


def test_the_tasks_of_a_bridge_network_share_a_writable_hosts_file(place):
    _, agent, driver, config = place
    if not (os.path.exists("/usr/lib/cni/bridge") and shutil.which("iptables")):
        pytest.skip("containernetworking-plugins or iptables is not installed")
    request = job(f"{driver}-hosts", driver, config("cat /etc/hosts", network_mode=""), group={"Networks": [{"Mode": "bridge"}]})
    tasks = request["Job"]["TaskGroups"][0]["Tasks"]
    tasks.append({**tasks[0], "Name": "first", "Lifecycle": {"Hook": "prestart"},
                  "Config": config("echo 192.0.2.7 added >> /etc/hosts", network_mode="")})
    alloc, _ = finished(agent, run(agent, request), 120)
    assert "192.0.2.7 added" in output(agent, alloc["ID"])
    purge(agent, f"{driver}-hosts")


@pytest.mark.parametrize("mode", ["bridge", "none"])
def test_the_groups_network_is_joined(place, mode):
    engine, agent, driver, config = place
    if mode == "bridge" and not (os.path.exists("/usr/lib/cni/bridge") and shutil.which("iptables")):
        pytest.skip("containernetworking-plugins or iptables is not installed")
    name = run(agent, job(f"{driver}-{mode}", driver, config(
        "echo links $(ls /sys/class/net); echo at $NOMAD_ALLOC_ADDR_web; cat /etc/hosts /etc/resolv.conf; echo name $(hostname); sleep 600",
        network_mode="", dns_servers=["192.0.2.53"]), kind="service",
        group={"Networks": [{"Mode": mode, "Hostname": "box", "DynamicPorts": [{"Label": "web", "To": 80}] if mode == "bridge" else None}]}))
    alloc = running(agent, name, 120)
    text = wait_output(agent, alloc["ID"], "name ")
    if mode == "none":
        assert "links lo\n" in text
    else:
        address = agent.api().wait("its address", f"/v1/allocation/{alloc['ID']}", lambda a: a.get("NetworkStatus") and a["NetworkStatus"]["Address"])
        assert "links eth0 lo\n" in text and f"at {address}:80" in text and f"{address} box" in text, text
        assert "nameserver 192.0.2.53\n" in text, text
        if driver == "docker":
            assert "name box" in text, text
    restart(agent)
    assert running(agent, name)["ID"] == alloc["ID"]
    stop(agent, name)
    purge(agent, name)
    until("the containers to go", lambda: not [c for c in engine.containers() if alloc["ID"] in str(c)])
    nothing_left(agent, alloc["ID"])


def test_a_restarted_engine_costs_no_network(place):
    engine, agent, driver, config = place
    if driver != "docker":
        pytest.skip("applies only to Docker")
    if not shutil.which("iptables"):
        pytest.skip("iptables is not installed")
    name = run(agent, job("engine-restart", driver, config(
        "trap 'exit 0' TERM; echo links $(ls /sys/class/net) at $NOMAD_ALLOC_ADDR_web; while true; do sleep 0.1; done", network_mode=""), kind="service",
        group={"RestartPolicy": {"Attempts": 3, "Interval": 600 * 10**9, "Delay": 10**8, "Mode": "fail"},
               "Networks": [{"Mode": "bridge", "DynamicPorts": [{"Label": "web", "To": 80}]}]}))
    alloc = running(agent, name, 120)
    wait_output(agent, alloc["ID"], "links eth0 lo at 172")
    kill_process(engine.process)
    engine.start()
    wait_output(agent, alloc["ID"], r"(?s)links eth0 lo at 172\..*links eth0 lo at 172\.", deadline=120)
    assert running(agent, name)["ID"] == alloc["ID"]
    stop(agent, name)
    purge(agent, name)
    nothing_left(agent, alloc["ID"])


@pytest.mark.skipif(bool(usable("docker")), reason="needs Docker")
def test_an_engine_is_reached_over_tls_also_by_a_session():
    with tempfile.TemporaryDirectory(prefix="nomad-lite-engine-") as folder, Cluster() as cluster:
        for words in (["ca", "create"], ["cert", "create", "-server"], ["cert", "create", "-cli"]):
            subprocess.run([BINARY, "tls", *words], cwd=folder, check=True, capture_output=True)
        ca, server, client = (f"{folder}/{name}" for name in ("nomad-agent-ca.pem", "global-server-nomad", "global-cli-nomad"))
        address = f"tcp://127.0.0.1:{free_port()}"
        engine = RealEngine("docker", folder, (*WITHOUT_NETWORK, f"--host={address}", "--tlsverify", f"--tlscacert={ca}", f"--tlscert={server}.pem", f"--tlskey={server}-key.pem"))
        try:
            engine.load_image()
            agent = start_agent(cluster, f'plugin "docker" {{\nconfig {{\nendpoint = "{address}"\ntls {{\nca = "{ca}"\ncert = "{client}.pem"\nkey = "{client}-key.pem"\n}}\n}}\n}}\n')
            wait_driver(agent, "docker")
            name = run(agent, job("tls", "docker", {"image": IMAGE, "command": "sleep", "args": ["600"], "network_mode": "none"}, kind="service"))
            rows = "row\n" * 500_000
            # The last line is written only after the input has ended.
            assert agent.cli("alloc", "exec", running(agent, name)["ID"], "sh", "-c", "cat; echo end", input=rows).stdout == rows + "end\n"
            purge(agent, name)
        finally:
            engine.stop()
            subprocess.run(f"grep {folder} /proc/self/mounts | cut -d' ' -f2 | sort -r | xargs -r -n1 umount -l", shell=True, check=False)
