"""containerd against a real daemon, started by the test with directories and a socket of its own.

Images come from `ctr images import` and from a registry on loopback. Numbers in names are those of the malicious-tenant cases.
"""
import json
import os
import shutil
import subprocess
import tempfile

import pytest
from driver_support import (Image, ImageRegistry, beside, contract, ends_while_the_agent_is_away, finished, job, nothing_left, output,
                            purge, refusal, restart, run, running, start_agent, stop, wait_driver, wait_output)
from engines import Containerd
from harness import ROOT, Cluster, until

IMAGE = "docker.io/nomad-lite-test/busybox:1"
DRIVER = "containerd-driver"
BRIDGE = f"nlctr{os.getpid() % 100000}"

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="containerd is started by root"),
    pytest.mark.skipif(not shutil.which("containerd"), reason="containerd is not installed"),
    pytest.mark.skipif(not shutil.which("busybox"), reason="busybox-static is not installed"),
]


@pytest.fixture(scope="module")
def place():
    """(containerd, agent)"""
    folder = tempfile.mkdtemp(prefix="nomad-lite-containerd-")
    daemon = None
    try:
        daemon = Containerd(folder)
        Image(Cmd=["/bin/sh", "-c", "echo from the image"]).write_archive(folder + "/image.tar", IMAGE)
        daemon.ctr("images", "import", folder + "/image.tar")
        with Cluster() as cluster:
            agent = start_agent(cluster, f'hardening = "strict"\nplugin "{DRIVER}" {{\n  config {{\n    socket_path = "{daemon.socket}"\n'
                                '    gc {\n      image_delay = "1s"\n    }\n  }\n}\n',
                                client=f'  bridge_network_name = "{BRIDGE}"\n  bridge_network_subnet = "172.30.204.0/24"\n')
            wait_driver(agent, DRIVER)
            yield daemon, agent
    finally:
        if daemon:
            daemon.stop()
        subprocess.run(f"grep {folder} /proc/self/mounts | cut -d' ' -f2 | sort -r | xargs -r -n1 umount -l", shell=True, check=False)
        subprocess.run(["ip", "link", "del", BRIDGE], check=False, capture_output=True)
        shutil.rmtree(folder, ignore_errors=True)


def config(script, **more):
    return {"image": IMAGE, "command": "/bin/sh", "args": ["-c", script], **more}


def said(agent, name, script, block=None, **more):
    alloc, state = finished(agent, run(agent, job(name, DRIVER, block or config(script), **more)))
    assert [e for e in state["Events"] if e["Type"] == "Started"], state["Events"]
    text = output(agent, alloc["ID"])
    purge(agent, name)
    return text


def test_contract(place):
    daemon, agent = place
    alloc = contract(agent, DRIVER, config)
    until("the containers to go", lambda: not daemon.names("containers"))
    nothing_left(agent, alloc)


def test_ends_while_the_agent_is_away(place):
    _, agent = place
    ends_while_the_agent_is_away(agent, DRIVER, config)


def test_every_line_once_though_the_agent_is_killed_again_and_again(place):
    _, agent = place
    name = run(agent, job("ctr-lines", DRIVER, config("for i in $(seq 1 400); do echo line $i; sleep 0.02; done")))
    alloc = running(agent, name)
    for _ in range(3):
        wait_output(agent, alloc["ID"], "line")
        restart(agent)
    alloc, state = finished(agent, name, 90)
    assert not state["Failed"], state["Events"]
    assert output(agent, alloc["ID"]).split("\n") == [f"line {i}" for i in range(1, 401)] + [""]
    purge(agent, name)


def test_the_log_of_a_burst_is_complete_when_the_task_ends(place):
    _, agent = place
    assert said(agent, "ctr-burst", "busybox seq 300000").split() == [str(number + 1) for number in range(300000)]


def test_logs_are_rotated_without_an_agent(place):
    _, agent = place
    name = run(agent, job("ctr-rotate", DRIVER, config("echo up; sleep 1; i=0; while [ $i -lt 3000 ]; do i=$((i+1)); echo 0123456789 0123456789 "
                                                       "0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 "
                                                       "0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 "
                                                       "0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 "
                                                       "0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 $i; done; sleep 600"),
                          kind="service", LogConfig={"MaxFiles": 2, "MaxFileSizeMB": 1}))
    alloc = running(agent, name)
    wait_output(agent, alloc["ID"], "up")
    logs = f"{agent.data_dir}/alloc/{alloc['ID']}/alloc/logs"
    agent.kill()
    until("a second file", lambda: os.path.exists(f"{logs}/t.stdout.1"))
    agent.start()
    assert max(os.path.getsize(f"{logs}/t.stdout.{i}") for i in range(2)) <= 1 << 20
    assert running(agent, name)["ID"] == alloc["ID"]
    stop(agent, name)
    purge(agent, name)


def test_what_the_container_is_told(place):
    daemon, agent = place
    name = run(agent, job("ctr-shape", DRIVER, config(
        "echo $NOMAD_TASK_DIR $NOMAD_ALLOC_DIR $FROM_IMAGE; pwd; id; touch /local/x /alloc/x && echo writable; touch /x 2>/dev/null || echo read-only; "
        "cat /proc/sys/kernel/shmmni; grep ' /dev/shm ' /proc/mounts | grep -o 'size=[0-9]*k'; hostname; grep friend /etc/hosts; "
        "ls /sys/class/net; grep NoNewPrivs /proc/self/status | tr -d '\\t'; sleep 600",
        readonly_rootfs=True, cwd="/tmp", shm_size="2M", sysctl={"kernel.shmmni": "1000"}, hostname="box", extra_hosts=["friend:10.0.0.9"], pids_limit=64),
        kind="service", user="worker"))
    alloc = running(agent, name)
    text = wait_output(agent, alloc["ID"], "NoNewPrivs.*\n")
    assert text == ("/local /alloc yes\n/tmp\nuid=1234(worker) gid=1235(workers) groups=1235(workers),1300(extra)\nwritable\nread-only\n1000\n"
                    "size=2048k\nbox\n10.0.0.9 friend\nlo\nNoNewPrivs:1\n")
    about = json.loads(daemon.ctr("containers", "info", daemon.names("containers")[0]).stdout)
    assert about["Labels"]["com.hashicorp.nomad.alloc_id"] == alloc["ID"]
    limits = about["Spec"]["linux"]["resources"]
    assert limits["memory"]["limit"] == 64 << 20 and limits["cpu"]["shares"] == 50 and limits["pids"]["limit"] == 64
    stop(agent, name)
    purge(agent, name)


def test_a_user_has_only_added_capabilities_and_owns_a_new_volume(place):
    _, agent = place
    volume = {"Volumes": {"new": {"Name": "new", "Type": "host", "Source": "ctr-new", "Create": True}}}
    block = config("grep CapEff /proc/self/status; touch /data/file && echo written", cap_add=["net_bind_service"])
    text = said(agent, "ctr-user", "", block, user="worker", group=volume, VolumeMounts=[{"Volume": "new", "Destination": "/data"}])
    assert text == "CapEff:\t0000000000000400\nwritten\n"


def test_a_new_volume_gets_the_images_files_once(place):
    _, agent = place
    volume = {"Volumes": {"new": {"Name": "new", "Type": "host", "Source": "ctr-filled", "Create": True}}}
    mounts = [{"Volume": "new", "Destination": "/bin"}]
    # The shell itself comes from the volume.
    assert said(agent, "ctr-fill", "test -L /bin/cat && echo one > /bin/mark && busybox rm /bin/cat && echo filled", group=volume, VolumeMounts=mounts) == "filled\n"
    assert said(agent, "ctr-fill", "test -e /bin/mark -a ! -e /bin/cat && echo kept", group=volume, VolumeMounts=mounts) == "kept\n"


def test_the_images_own_command_and_arguments(place):
    _, agent = place
    assert said(agent, "ctr-own", "", {"image": IMAGE}) == "from the image\n"
    assert said(agent, "ctr-args", "", {"image": IMAGE, "args": ["/bin/echo", "mine"]}) == "mine\n"
    assert said(agent, "ctr-entry", "", {"image": IMAGE, "entrypoint": ["/bin/echo", "a"], "args": ["b"]}) == "a b\n"
    assert "does not exist in the image" in refusal(agent, job("ctr-who", DRIVER, config("id"), user="nobody-here"))
    assert "no-such-program" in refusal(agent, job("ctr-none", DRIVER, {"image": IMAGE, "command": "no-such-program"}))


def test_exec_on_a_terminal_and_what_is_not_there(place):
    _, agent = place
    name = run(agent, job("ctr-exec", DRIVER, config("sleep 600"), kind="service"))
    alloc = running(agent, name)["ID"]
    assert beside(agent, alloc, "kill -9 $$")[2] == 137
    done = agent.cli("alloc", "exec", "-i=false", "-t=false", "-task", "t", alloc, "no-such-program", check=False)
    assert done.returncode != 0 and "no-such-program" in done.stdout + done.stderr, done
    big = beside(agent, alloc, "seq 1 200000")[0]
    assert big == "".join(f"{i}\n" for i in range(1, 200001))
    stop(agent, name)
    purge(agent, name)


@pytest.mark.parametrize("what,words", [
    ({"privileged": True}, "allow_privileged"),
    ({"pid_mode": "host"}, "allow_privileged"),
    ({"host_network": True}, "allow_host_network"),
    ({"seccomp": False}, "allow_privileged"),
    ({"seccomp_profile": "/etc/passwd"}, "allow_privileged"),
    ({"cap_add": ["CAP_SYS_ADMIN"]}, "does not allow the following capabilities: sys_admin"),
    ({"cap_add": ["NET_RAW"]}, "does not allow the following capabilities: net_raw"),
    ({"devices": ["/dev/kmsg"]}, "allow_devices"),
    ({"sysctl": {"kernel.core_pattern": "|/bin/sh"}}, "allow_privileged"),
    ({"mounts": [{"type": "bind", "source": "/", "target": "/x", "options": ["rbind", "ro"]}]}, "volumes are not enabled"),
    ({"mounts": [{"type": "volume", "source": "/run/containerd/containerd.sock", "target": "/x"}]}, "volumes are not enabled"),
    ({"mounts": [{"type": "bind", "source": "local", "target": "/x", "options": ["rshared"]}]}, "allow_privileged"),
    ({"imag": "x"}, 'did you mean "image"?'),
    ({"image": "../../etc:1"}, "invalid image name"),
    ({"shm_size": "many"}, "shm_size"),
])
def test_22_23_refusals(place, what, words):
    daemon, agent = place
    message = refusal(agent, job("ctr-no", DRIVER, config("true", **what)))
    assert words in message, message
    assert not daemon.names("containers")


def test_23_a_link_in_the_allocation_that_leads_outside(place):
    _, agent = place
    request = job("ctr-link", DRIVER, config("true", mounts=[{"type": "bind", "source": "local/out", "target": "/x", "options": ["rbind"]}]))
    request["Job"]["TaskGroups"][0]["Tasks"].insert(0, {
        "Name": "link", "Driver": "raw_exec", "Lifecycle": {"Hook": "prestart"}, "Resources": {"CPU": 20, "MemoryMB": 16},
        "Config": {"command": "/bin/sh", "args": ["-c", "mkdir -p ../t/local && ln -s /etc ../t/local/out"]}})
    assert "volumes are not enabled" in refusal(agent, request)


def test_mounts_of_the_allocation_are_allowed(place):
    _, agent = place
    mounts = [{"type": "bind", "source": "local/in", "target": "/data", "options": ["rbind", "ro"]}, {"type": "tmpfs", "target": "/scratch", "options": ["size=1m"]}]
    assert said(agent, "ctr-mounts", "", config(
        "touch /data/x 2>/dev/null || echo read-only; touch /scratch/x && echo scratch", mounts=mounts, tmpfs_size="1M")) == "read-only\nscratch\n"


def test_43_memory_is_a_wall_and_its_end_is_told(place):
    _, agent = place
    _, state = finished(agent, run(agent, job("ctr-oom", DRIVER, config("a=xxxxxxxx; while true; do a=$a$a; done"), Resources={"CPU": 50, "MemoryMB": 16})))
    end = [e for e in state["Events"] if e["Type"] == "Terminated"][0]
    assert end["ExitCode"] == 137 and end["Details"]["oom_killed"] == "true", end
    purge(agent, "ctr-oom")


def test_images_are_pulled_with_a_login_and_go_after_their_last_task(place):
    daemon, agent = place
    if not shutil.which("docker-registry"):
        pytest.skip("docker-registry is not installed")
    registry = ImageRegistry(daemon.folder, ("reader", "secret word"))
    try:
        name = registry.push(Image(Cmd=["/bin/sh", "-c", "echo pulled"]), "team/app", "1")
        assert "requires authentication" in refusal(agent, job("ctr-nologin", DRIVER, {"image": name}))
        assert "denied access to" in refusal(agent, job("ctr-badlogin", DRIVER, {"image": name, "auth": {"username": "reader", "password": "wrong"}}))
        block = {"image": name, "auth": {"username": "reader", "password": "secret word"}}
        assert said(agent, "ctr-pull", "", block) == "pulled\n"
        assert "does not have" in refusal(agent, job("ctr-notag", DRIVER, {**block, "image": name + "2"}))
    finally:
        registry.stop()
    assert "secret word" not in agent.log()
    # What was pulled goes, what the node's owner brought stays.
    until("the image to go", lambda: daemon.names("images") == [IMAGE], 60)


def test_nothing_stays_of_an_agent_that_was_killed_and_containerd_may_be_restarted(place):
    daemon, agent = place
    name = run(agent, job("ctr-killed", DRIVER, config("echo up; trap 'echo usr1' USR1; while true; do sleep 0.1; done"), kind="service"))
    alloc = running(agent, name)
    wait_output(agent, alloc["ID"], "up")
    daemon.process.kill()
    daemon.process.wait()
    agent.kill()
    agent.start()
    daemon.start()
    assert running(agent, name)["ID"] == alloc["ID"]
    wait_driver(agent, DRIVER)
    until("the signal to be taken", lambda: agent.cli("alloc", "signal", "-s", "SIGUSR1", alloc["ID"], check=False).returncode == 0)
    wait_output(agent, alloc["ID"], "usr1")
    stop(agent, name)
    purge(agent, name)
    until("the containers to go", lambda: not daemon.names("containers"))
    assert "nomad-" not in daemon.ctr("snapshots", "ls").stdout
    nothing_left(agent, alloc["ID"])


@pytest.mark.parametrize("mode", ["bridge", "none"])
def test_the_groups_network_is_joined(place, mode):
    daemon, agent = place
    if mode == "bridge" and not (os.path.exists("/usr/lib/cni/bridge") and shutil.which("iptables")):
        pytest.skip("containernetworking-plugins or iptables is not installed")
    name = run(agent, job(f"ctr-{mode}", DRIVER, config("echo links $(ls /sys/class/net); cat /etc/hosts; echo name $(hostname); sleep 600"), kind="service",
                          group={"Networks": [{"Mode": mode, "Hostname": "box"}]}))
    alloc = running(agent, name, 120)
    text = wait_output(agent, alloc["ID"], "name ")
    assert ("links eth0 lo\n" if mode == "bridge" else "links lo\n") in text and "name box" in text, text
    restart(agent)
    assert running(agent, name)["ID"] == alloc["ID"]
    stop(agent, name)
    purge(agent, name)
    until("the containers to go", lambda: not daemon.names("containers"))
    nothing_left(agent, alloc["ID"])


def test_example(place):
    _, agent = place
    example, _ = agent.api().register_hcl(os.path.join(ROOT, "examples", "drivers", "containerd.nomad.hcl"))
    alloc = agent.api().wait_allocs(example["ID"], lambda a: a and a[0]["ClientStatus"] in ("complete", "failed") and a[0], 60)
    assert output(agent, alloc["ID"]) == "in a container of containerd\n"
    purge(agent, example["ID"])


def test_files_are_copied_into_a_container(place, tmp_path):
    _, agent = place
    running(agent, run(agent, job("copied", DRIVER, config("sleep 1000"), "service", KillSignal="SIGKILL")))
    (tmp_path / "note").write_text("copied")
    agent.cli("cp", str(tmp_path / "note"), "copied:/")
    assert agent.cli("exec", "-T", "copied", "cat", "/note", input="").stdout == "copied"
    agent.cli("job", "stop", "-purge", "copied")
