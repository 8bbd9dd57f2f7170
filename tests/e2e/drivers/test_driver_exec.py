"""exec against a real OCI runtime: the contract, the limits, and what a hostile task is refused.

Numbers in names are those of the malicious-tenant cases: 21 disabled drivers, 24 users, 40 isolation, 43 exhaustion.
"""
import base64
import os
import pwd
import re
import shutil
import signal
import subprocess

import pytest
from driver_support import (ONE_CARD, Cards, beside, contract, ends_while_the_agent_is_away, events, finished, job, nothing_left, output, purge, refusal, restart,
                            run, running, start_agent, stop, wait_cards, wait_output)
from harness import BINARY, Cluster, until

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="containers are made by root"),
    pytest.mark.skipif(not (shutil.which("runc") or shutil.which("crun")), reason="no OCI runtime (runc or crun) is installed"),
]


def sh(script):
    return {"command": "/bin/sh", "args": ["-c", script]}


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        yield start_agent(cluster)


@pytest.fixture
def agent_apart():
    """A reservation moves every task below the agent's parent group, so those of the tests beside this one must not be there."""
    with Cluster() as cluster:
        yield start_agent(cluster, client='  cgroup_parent = "nomad-lite-cores-test"\n')


def said(agent, name, script, config=None, **more):
    """What a script says from inside."""
    alloc, state = finished(agent, run(agent, job(name, "exec", {**sh(script), **(config or {})}, **more)))
    text = output(agent, alloc["ID"])
    assert [e for e in state["Events"] if e["Type"] == "Started"], state["Events"]
    purge(agent, name)
    return text


def test_contract(agent):
    alloc = contract(agent, "exec", sh)
    nothing_left(agent, alloc)


def test_ends_while_the_agent_is_away(agent):
    ends_while_the_agent_is_away(agent, "exec", sh)


def test_own_directories_and_nothing_else(agent):
    text = said(agent, "exec-dirs", "pwd; echo $NOMAD_TASK_DIR $NOMAD_ALLOC_DIR $NOMAD_SECRETS_DIR; touch /local/x /alloc/data/x /secrets/x /tmp/x "
                "&& echo writable; touch /etc/x /usr/x /x 2>/dev/null || echo read-only; ls -d /root /home /var 2>/dev/null || echo bare")
    assert text == "/\n/local /alloc /secrets\nwritable\nread-only\nbare\n"


def test_what_the_job_puts_into_its_root_lies_over_the_machines_files(agent):
    request = job("exec-own", "exec", sh("greet; ls /usr/bin/env /usr/leaked; cat /notes/one; exec sleep 1000"), kind="service", Templates=[
        {"EmbeddedTmpl": "#!/bin/sh\necho greeted\n", "DestPath": "usr/local/bin/greet", "Perms": "755"},
        {"EmbeddedTmpl": "noted\n", "DestPath": "notes/one"}])
    alloc = running(agent, run(agent, request))["ID"]
    wait_output(agent, alloc, r"^greeted\n/usr/bin/env\nnoted\n$")
    # A link in the place of its folder would show it what it leads to.
    folder = os.path.join(agent.api().get("/v1/agent/self")["config"]["DataDir"], "alloc", alloc, "t")
    outside = os.path.join(os.path.dirname(os.path.dirname(folder)), "outside")
    os.mkdir(outside)
    open(os.path.join(outside, "leaked"), "w", encoding="utf-8").close()
    os.rename(os.path.join(folder, "usr"), os.path.join(folder, "was"))
    os.symlink(outside, os.path.join(folder, "usr"))
    agent.cli("alloc", "restart", alloc)
    wait_output(agent, alloc, r"noted\n(.*\n)*noted\n$")
    assert "/usr/leaked" not in output(agent, alloc)
    stop(agent, "exec-own")
    purge(agent, "exec-own")


def test_nobody_without_rights_by_default(agent):
    text = said(agent, "exec-caps", "id -u; id -G; grep -E '^(CapEff|CapPrm|CapBnd|NoNewPrivs|Seccomp):' /proc/self/status | tr -d '\\t'")
    # A server on port 80 needs no root, and nothing else is given.
    assert text == "65534\n65534\nCapPrm:0000000000000400\nCapEff:0000000000000400\nCapBnd:0000000000000400\nNoNewPrivs:1\nSeccomp:2\n"


def test_capabilities_are_had_only_when_asked_for_and_allowed(agent):
    text = said(agent, "exec-cap-add", "grep CapEff /proc/self/status | tr -d '\\t'", {"cap_add": ["kill"], "cap_drop": ["all"]})
    assert text == "CapEff:0000000000000020\n"
    message = refusal(agent, job("exec-cap-no", "exec", {**sh("true"), "cap_add": ["net_raw", "SYS_ADMIN"]}))
    assert "driver does not allow the following capabilities: net_raw, sys_admin" in message and "allow_caps" in message
    # With these nobody is root, or reads what is root's.
    for name in ("setuid", "setgid", "dac_override"):
        assert f"capabilities: {name}" in refusal(agent, job("exec-cap-no", "exec", {**sh("true"), "cap_add": [name]}))


def test_24_a_users_groups_are_its_own(agent):
    assert 'not in group "shadow"' in refusal(agent, job("exec-group", "exec", sh("true"), user="nobody:shadow"))


def test_root_and_host_modes_are_the_nodes_owner_s_to_allow():
    """A root task has what Nomad gives it; allow_caps cuts that and gives nothing by itself."""
    look = "grep CapEff /proc/self/status | tr -d '\\t'"
    client = '  options = {\n    "user.denylist" = ""\n  }\n'
    with Cluster() as cluster:
        open_node = start_agent(cluster, 'plugin "exec" {\n  config {\n    allow_host_modes = true\n  }\n}\n', client=client)
        with open("/proc/self/status", encoding="utf-8") as f:
            own = int(re.search(r"CapBnd:\s*(\w+)", f.read())[1], 16)
        assert said(open_node, "root-caps", look, user="root") == f"CapEff:{own & 0x3fffffffff:016x}\n"
        assert said(open_node, "root-drop", look, {"cap_drop": ["all"], "cap_add": ["setuid"]}, user="root") == "CapEff:0000000000000080\n"
        text = said(open_node, "host-pid", "readlink /proc/self/ns/pid /proc/self/ns/ipc", {"pid_mode": "host", "ipc_mode": "host"})
        assert text.split() == [os.readlink("/proc/self/ns/pid"), os.readlink("/proc/self/ns/ipc")]
    with Cluster() as cluster:
        cut = start_agent(cluster, 'plugin "exec" {\n  config {\n    allow_caps = ["chown", "net_admin", "sys_ptrace"]\n  }\n}\n', client=client)
        assert said(cut, "cut-caps", look, user="root") == "CapEff:0000000000000001\n"
        assert said(cut, "cut-more", look, {"cap_add": ["net_admin"]}, user="root") == "CapEff:0000000000001001\n"


@pytest.mark.parametrize("user", ["root", "0", "0:0"])
def test_24_root_is_refused_by_any_name(agent, user):
    assert f'is disallowed' in refusal(agent, job("exec-root", "exec", sh("id"), user=user))


def test_24_an_unknown_user_is_refused(agent):
    assert "does not exist on this node" in refusal(agent, job("exec-who", "exec", sh("id"), user="no-such-user"))


def test_40_from_inside_nothing_of_the_node_or_of_others(agent):
    victim = running(agent, run(agent, job("exec-victim", "exec", sh("echo hidden > /secrets/s; sleep 600"), kind="service")))
    text = said(agent, "exec-hostile", f"""
ps() {{ ls /proc | grep -c '^[0-9]'; }}
[ $(ps) -le 4 ] && echo few processes
ls {agent.data_dir} 2>/dev/null || echo no data dir
ls /alloc/../../{victim['ID']} 2>/dev/null || echo no neighbour
kill -9 {agent.popen.pid} 2>/dev/null || echo no kill
cat /proc/{agent.popen.pid}/environ 2>/dev/null || echo no environ
mount -t tmpfs none /tmp 2>/dev/null || echo no mount
unshare -U true 2>/dev/null || echo no unshare
cat /proc/kcore >/dev/null 2>&1 || echo no kcore
echo x > /proc/sysrq-trigger 2>/dev/null || echo no sysrq
echo 1 > /proc/sys/kernel/panic 2>/dev/null || echo no sysctl
mknod /tmp/sda b 8 0 2>/dev/null || echo no mknod
ls -d /sys/fs/cgroup/*/nomad.slice >/dev/null 2>&1 || echo no cgroups
mkdir /sys/fs/cgroup/x 2>/dev/null || echo no new cgroup
""")
    assert text.split("\n")[:-1] == [
        "few processes", "no data dir", "no neighbour", "no kill", "no environ", "no mount", "no unshare", "no kcore", "no sysrq", "no sysctl",
        "no mknod", "no cgroups", "no new cgroup"]
    stop(agent, "exec-victim")
    purge(agent, "exec-victim")


def test_40_system_calls_that_are_refused(agent):
    python = "/usr/bin/python3"  # not the first on the PATH, which the task may not see
    if not os.path.exists(python):
        pytest.skip("python3 below /usr is needed inside")
    script = """
import ctypes, os
libc = ctypes.CDLL(None, use_errno=True)
for name, number, *args in [("ptrace", 101, 0, 0, 0, 0), ("keyctl", 250, 0, -3, 1), ("unshare", 272, 0x10000000), ("mount", 165, 0, 0, 0, 0, 0),
                            ("bpf", 321, 0, 0, 0), ("setns", 308, 0, 0), ("clone-newuser", 56, 0x10000000 | 17, 0, 0, 0, 0)]:
    if libc.syscall(number, *args) == -1:
        print(name, ctypes.get_errno())
    else:
        print(name, "allowed"); os._exit(1)
"""
    alloc, state = finished(agent, run(agent, job("exec-calls", "exec", {"command": "python3", "args": ["-c", script]})))
    text = output(agent, alloc["ID"])
    assert text == "ptrace 1\nkeyctl 1\nunshare 1\nmount 1\nbpf 1\nsetns 1\nclone-newuser 1\n", (text, output(agent, alloc["ID"], "stderr"))
    purge(agent, "exec-calls")


def test_43_memory_is_a_wall_and_its_end_is_told(agent):
    name = run(agent, job("exec-oom", "exec", sh("a=xxxxxxxx; while true; do a=$a$a; done"), Resources={"CPU": 50, "MemoryMB": 32}))
    alloc, state = finished(agent, name)
    end = [e for e in state["Events"] if e["Type"] == "Terminated"][0]
    assert (end["ExitCode"], end["Signal"], end["Details"]["oom_killed"]) == (137, 9, "true"), end
    purge(agent, name)


def test_43_a_fork_bomb_stays_in_its_box():
    with Cluster() as cluster:
        small = start_agent(cluster, 'plugin "exec" {\n  config {\n    pids_limit = 32\n  }\n}\n')
        # The shell would exit if a later fork of its own failed.
        name = run(small, job("exec-bomb", "exec", sh("b() { b | b & }; (b) & exec sleep 600"), kind="service"))
        alloc = running(small, name)
        until("the limit to be hit", lambda: "fork" in output(small, alloc["ID"], "stderr").lower())
        assert small.api().get("/v1/agent/health")["client"]["ok"]
        stop(small, name)
        nothing_left(small, alloc["ID"])


def test_cpu_and_memory_limits_are_the_jobs(agent):
    name = run(agent, job("exec-limits", "exec", sh("sleep 600"), kind="service", Resources={"CPU": 77, "MemoryMB": 33}))
    alloc = running(agent, name)
    if os.path.isdir("/sys/fs/cgroup/memory"):
        with open(f"/sys/fs/cgroup/memory/nomad.slice/{alloc['ID']}.t.1/memory.limit_in_bytes", encoding="utf-8") as f:
            assert int(f.read()) == 33 << 20
        with open(f"/sys/fs/cgroup/cpu/nomad.slice/{alloc['ID']}.t.1/cpu.shares", encoding="utf-8") as f:
            assert int(f.read()) == 77
    else:
        with open(f"/sys/fs/cgroup/nomad.slice/share.slice/{alloc['ID']}.t.1.scope/memory.max", encoding="utf-8") as f:
            assert int(f.read()) == 33 << 20
    stop(agent, name)
    purge(agent, name)


def test_modes_work_dir_and_mistakes(agent):
    for mode in ("pid_mode", "ipc_mode"):
        message = refusal(agent, job("exec-host", "exec", {**sh("true"), mode: "host"}))
        assert f'{mode} = "host" is not allowed on this node' in message and "allow_host_modes" in message
    assert said(agent, "exec-cwd", "pwd", {"work_dir": "/local"}) == "/local\n"
    assert 'pid_mode must be "private" or "host"' in refusal(agent, job("exec-mode", "exec", {**sh("true"), "pid_mode": "shared"}))
    assert "no-such-command" in refusal(agent, job("exec-missing", "exec", {"command": "no-such-command"}))
    assert 'missing required argument "command"' in refusal(agent, job("exec-empty", "exec", {}))


def test_image_directory_is_the_root(agent):
    busybox = shutil.which("busybox")
    if not busybox:
        pytest.skip("busybox-static is not installed")
    raw = finished(agent, run(agent, job("exec-image", "raw_exec", {"command": "/bin/sh", "args": [
        "-c", f"mkdir -p local/root/bin && cp {busybox} local/root/bin/sh"]})))[0]
    purge(agent, "exec-image")
    assert raw["ClientStatus"] == "complete"
    group = job("exec-own-root", "exec", {"command": "/bin/sh", "args": ["-c", "echo *"], "image": "local/root"})
    prestart = {"Name": "fill", "Driver": "raw_exec", "Lifecycle": {"Hook": "prestart"}, "Resources": {"CPU": 20, "MemoryMB": 16},
                "Config": {"command": "/bin/sh", "args": ["-c", f"mkdir -p ../t/local/root/bin && cp {busybox} ../t/local/root/bin/sh"]}}
    group["Job"]["TaskGroups"][0]["Tasks"].insert(0, prestart)
    alloc, state = finished(agent, run(agent, group))
    assert "bin" in output(agent, alloc["ID"]) and "usr" not in output(agent, alloc["ID"]), (output(agent, alloc["ID"]), state["Events"])
    purge(agent, "exec-own-root")


def test_21_raw_exec_is_off_unless_it_is_turned_on():
    with Cluster() as cluster:
        off = start_agent(cluster, raw_exec="")
        for driver in ("raw_exec", "RAW_EXEC", "raw_exec "):
            off.api().put("/v1/jobs", job("raw-off", driver, sh("true")))
            off.api().wait("a blocked evaluation", "/v1/job/raw-off/evaluations",
                           lambda e: any(x["Status"] == "blocked" for x in e))
            assert not off.api().get("/v1/job/raw-off/allocations")
            off.api().delete("/v1/job/raw-off?purge=true")


def test_24_numbers_that_the_nodes_owner_denies():
    raw = 'plugin "raw_exec" {\n  config {\n    enabled = true\n    denied_host_uids = "0"\n  }\n}\n'
    with Cluster() as cluster:
        strict = start_agent(cluster, 'plugin "exec" {\n  config {\n    denied_host_gids = "1-10, 65534"\n  }\n}\n', raw_exec=raw)
        assert "running as uid 0 is disallowed" in refusal(strict, job("raw-ids", "raw_exec", sh("true")))
        assert "running as gid 65534 is disallowed" in refusal(strict, job("exec-ids", "exec", sh("true")))


def test_nothing_stays_after_kill_of_agent_and_supervisor():
    with Cluster() as cluster:
        agent = start_agent(cluster)
        name = run(agent, job("exec-killed", "exec", sh("sleep 600"), kind="service"))
        alloc = running(agent, name)
        os.kill(agent.supervisor(), signal.SIGKILL)
        restart(agent)
        assert running(agent, name)["ID"] == alloc["ID"]
        stop(agent, name)
        purge(agent, name)
        nothing_left(agent, alloc["ID"])
        assert not subprocess.run(["pgrep", "-f", alloc["ID"]], check=False, capture_output=True).stdout


def test_a_device_of_the_node_is_there_only_for_those_who_were_given_it():
    with Cluster() as cluster:
        agent = start_agent(cluster, 'plugin "devices" {\n  config {\n    device {\n      vendor = "acme"\n      type = "probe"\n'
                            '      name = "one"\n      paths = ["/dev/kmsg", "/dev/not-there"]\n    }\n  }\n}\n')
        node = agent.api().get("/v1/node/" + agent.api().get("/v1/nodes")[0]["ID"])
        device = node["NodeResources"]["Devices"][0]
        assert (device["Vendor"], device["Type"], device["Name"]) == ("acme", "probe", "one")
        assert {i["ID"]: i["Healthy"] for i in device["Instances"]} == {"/dev/kmsg": True, "/dev/not-there": False}
        look = sh("test -c /dev/kmsg && echo there || echo none")
        assert said(agent, "dev-without", look["args"][1]) == "none\n"
        text = said(agent, "dev-with", look["args"][1], Resources={"CPU": 50, "MemoryMB": 64, "Devices": [{"Name": "acme/probe", "Count": 1}]})
        assert text == "there\n"


@pytest.mark.skipif(not shutil.which("cc"), reason="no C compiler for the library that plays the cards")
def test_cards_are_seen_by_those_who_were_given_them(tmp_path):
    with Cards(str(tmp_path)) as cards, Cluster() as cluster:
        agent = start_agent(cluster)
        device = wait_cards(agent)[0]
        assert (device["Vendor"], device["Type"], device["Name"]) == ("nvidia", "gpu", "Test 9000")
        assert sorted(i["ID"] for i in device["Instances"]) == ["GPU-11111111-aaaa", "GPU-22222222-bbbb"] and device["Attributes"]["memory"]["Int"] == 8192
        look = "echo $NVIDIA_VISIBLE_DEVICES; ls /dev | grep nvidia"
        # Without cards of its own a task sees none, whatever it says.
        assert said(agent, "card-none", look, Env={"NVIDIA_VISIBLE_DEVICES": "GPU-11111111-aaaa"}) == "void\n"
        text = said(agent, "card-one", look, Resources=ONE_CARD).split()
        assert text in (["GPU-11111111-aaaa", "nvidia170"], ["GPU-22222222-bbbb", "nvidia171"]), text
        assert cards.nodes


def test_any_map_makes_a_root(tmp_path):
    """Folders within folders, files, places that the node's own folders lack; and a volume in one of them."""
    (tmp_path / "tools").mkdir()
    (tmp_path / "tools" / "own").write_text("own tool\n")
    (tmp_path / "shared").mkdir(mode=0o777)
    (tmp_path / "shared").chmod(0o777)
    tmp_path.chmod(0o755)
    map_text = "".join(f'    "{a}" = "{b}"\n' for a, b in {
        "/bin": "/bin", "/lib": "/lib", "/lib64": "/lib64", "/usr": "/usr", "/etc": "/etc", "/etc/ssl": "/etc/ssl", "/usr/bin": "/usr/bin",
        tmp_path / "tools": "/usr/share/nl-tools", tmp_path / "tools/own": "/etc/nl-own", "/not/there": "/etc/not-there"}.items())
    client = f'  chroot_env {{\n{map_text}  }}\n  host_volume "shared" {{\n    path = "{tmp_path}/shared"\n  }}\n'
    with Cluster() as cluster:
        agent = start_agent(cluster, client=client)
        group = {"Volumes": {"v": {"Name": "v", "Type": "host", "Source": "shared"}}}
        text = said(agent, "map", "cat /usr/share/nl-tools/own /etc/nl-own; ls -d /etc/ssl /etc/not-there 2>/dev/null; echo x > /etc/nl-volume/f && echo written",
                    group=group, VolumeMounts=[{"Volume": "v", "Destination": "/etc/nl-volume"}])
        assert text == "own tool\nown tool\n/etc/ssl\nwritten\n", text
        assert (tmp_path / "shared" / "f").read_text() == "x\n"


def test_programs_that_the_job_brings_run_without_their_bit(agent):
    script = "#!/bin/sh\necho $0 ran\n"
    request = job("bring", "exec", {"command": "local/tool"}, Templates=[{"EmbeddedTmpl": script, "DestPath": "local/tool", "Perms": "600"}])
    alloc, _ = finished(agent, run(agent, request))
    assert output(agent, alloc["ID"]) == "/local/tool ran\n"
    purge(agent, "bring")
    request = job("payload", "exec", {"command": "/local/in/run"}, DispatchPayload={"File": "in/run"})
    request["Job"]["ParameterizedJob"] = {"Payload": "required"}
    agent.api().put("/v1/jobs", request)
    child = agent.api().put("/v1/job/payload/dispatch", {"Payload": base64.b64encode(script.encode()).decode()})["DispatchedJobID"]
    alloc, _ = finished(agent, child)
    assert output(agent, alloc["ID"]) == "/local/in/run ran\n"
    purge(agent, "payload")


@pytest.mark.parametrize("driver", ["exec", "raw_exec"])
def test_what_keeps_a_program_from_starting_is_told(agent, driver):
    for text, words in {
            "#!/bin/sh\r\necho x\r\n": "Windows line endings", "#!/opt/none/python4\n": "interpreter /opt/none/python4",
            "{{ \"\" }}": "empty file"}.items():
        request = job("broken", driver, {"command": "local/p"}, Templates=[{"EmbeddedTmpl": text, "DestPath": "local/p"}])
        assert words in refusal(agent, request), (driver, words)
    assert "noexec" in refusal(agent, job("broken", driver, {"command": "secrets/p"}, Templates=[{"EmbeddedTmpl": "#!/bin/sh\n", "DestPath": "secrets/p"}]))
    assert "no-such-command" in refusal(agent, job("broken", driver, {"command": "no-such-command"}))


@pytest.mark.skipif((os.cpu_count() or 1) < 2, reason="one core cannot be shared out")
def test_reserved_cores_are_one_task_s_alone(agent_apart):
    agent = agent_apart

    def cores(alloc):
        # Not output(), which would hide an error of the API.
        found = until(f"the cores of {alloc}", lambda: re.findall(r"cores (\S+)\n", agent.api().logs(alloc, "t")))
        return found[-1]
    look = "while :; do echo cores $(grep Cpus_allowed_list /proc/self/status | cut -f 2); sleep 0.1; done"
    others = {name: running(agent, run(agent, job(name, name, sh(look), kind="service")))["ID"] for name in ("exec", "raw_exec")}
    everywhere = {name: cores(alloc) for name, alloc in others.items()}
    owner = running(agent, run(agent, job("owner", "raw_exec", sh(look), kind="service", Resources={"Cores": 1, "MemoryMB": 32})))["ID"]
    reserved = cores(owner)
    assert reserved.isdigit()
    for name, alloc in others.items():
        until(f"{name} to leave core {reserved}", lambda alloc=alloc: reserved not in numbers(cores(alloc)))
    stop(agent, "owner")
    for name, alloc in others.items():
        until(f"{name} to be everywhere again", lambda name=name, alloc=alloc: cores(alloc) == everywhere[name])
    for name in ("owner", *others):
        stop(agent, name)
        purge(agent, name)


def numbers(text):
    out = []
    for part in text.split(","):
        first, _, last = part.partition("-")
        out += [str(n) for n in range(int(first), int(last or first) + 1)]
    return out


def test_the_agents_environment_lies_below_the_tasks(agent):
    text = said(agent, "environment", "echo \"$HOME|$PATH|$LANG_OF_NODE\"", Env={"LANG_OF_NODE": "de"})
    assert text == f"{pwd.getpwnam('nobody').pw_dir}|{os.environ['PATH']}|de\n"


def test_a_command_of_alloc_exec_is_killed_when_its_client_disconnects(agent):
    alloc = running(agent, run(agent, job("exec-client", "exec", sh("exec sleep 600"), kind="service")))["ID"]
    command = [BINARY, "alloc", "exec", "-address", "http://" + agent.addresses()["http"].removeprefix("http://"), "-i=false", "-t=false", alloc,
               "/bin/sh", "-c", "sleep 601 & sleep 601"]

    def sleepers():
        return beside(agent, alloc, "cat /proc/[0-9]*/cmdline; true")[0].count("sleep\x00601")
    with subprocess.Popen(command) as client:
        try:
            until("the command to start", lambda: sleepers() == 2)
        finally:
            client.kill()
    until("the command and its child to be killed", lambda: sleepers() == 0)
    purge(agent, "exec-client")
