"""What the members of a team get from `job submit -here` on one installed machine."""
import base64
import json
import os
import subprocess

import pytest
from harness import BINARY, DEADLINE, slowdown, until
from team import SOCKET, UIDS, needs_machines, team_machines

pytestmark = needs_machines
CORES = len(os.sched_getaffinity(0))


@pytest.fixture(scope="module")
def lab():
    with team_machines() as (machine,):
        yield machine


def test_a_member_imports_from_a_virtualenv_and_owns_the_result(lab):
    lab.sh("one", """python3 -m venv --without-pip venv && echo 'answer = 42' > $(echo venv/lib/*/site-packages)/mine.py
        . venv/bin/activate; umask 027
        nomad-lite job submit -here -wait -- python -c 'import mine; print(mine.answer, file=open("result", "w"))'""")
    result = lab.homes / "one/result"
    assert (result.read_text(), result.stat().st_uid, result.stat().st_mode & 0o777) == ("42\n", UIDS["one"], 0o640)
    assert lab.here("one", "'echo out > /dev/stdout; echo err > /dev/stderr'").stdout == "out\n"
    assert "python-" in lab.sh("one", "nomad-lite job status").stdout


def test_a_member_has_their_groups_and_limits_and_nothing_of_root(lab):
    with open(lab.root / "etc/group", "a", encoding="utf-8") as groups:
        groups.writelines(f"g{n}:x:{6000 + n}:one\n" for n in range(70))
    lab.run("install", "-m", "040", "-g", "g69", "/etc/hostname", "/var/lib/home/seventieth")
    line = "cat ../seventieth; id -G; ulimit -Sn; ulimit -Hn; grep -E \"^(Uid|Gid|Cap[IPEA])\" /proc/self/status; ls /proc/self/fd"
    limits = "ulimit -n 500; ulimit -Sn 321"
    assert lab.sh("one", f"{limits}; nomad-lite job submit -here -wait '{line}'").stdout == lab.sh("one", f"{limits}; {line}").stdout


def test_a_link_to_another_members_file_leaves_it_unchanged(lab):
    lab.sh("two", "echo mine > notes")
    lab.sh("one", "ln -s ../two/notes output")
    assert "Permission denied" in lab.here("one", "'echo x > output || exit 9'", code=9).stderr
    assert (lab.homes / "two/notes").read_text() == "mine\n"
    assert lab.run("find", "/var/lib/nomad-lite/alloc", "-mindepth", "1", "-maxdepth", "1", "-name", "*-*-*", "-perm", "/077") == ""


def test_limits_are_enforced(lab):
    assert "out of memory" in lab.here("one", "-memory 32M 'dd if=/dev/zero of=/dev/null bs=64M count=1; sleep 1000'", code=137).stderr
    assert lab.here("one", f"-- taskset -c 0-{os.cpu_count() - 1} nproc").stdout == "1\n"
    assert lab.here("one", f"-cpus {CORES} nproc").stdout == f"{CORES}\n"
    lab.here("one", "-time 1s 'sleep 1000'", code=124)
    opens = "-env CUDA_VISIBLE_DEVICES=0,1 'for gpu in full random; do head -c 1 /dev/$gpu; done | wc -c'"
    assert [lab.here("one", f"{flag} {opens}").stdout for flag in ("", "-gpus 1", "-gpus 2")] == ["0\n", "1\n", "2\n"]
    # PyTorch would find no declared card if the variable were empty.
    variable = "'echo ${CUDA_VISIBLE_DEVICES-unset}'"
    assert [lab.here("one", f"{flag} {variable}").stdout for flag in ("", "-gpus 1")] == ["\n", "unset\n"]


def test_an_administrator_stops_a_job_with_its_daemons(lab):
    job = lab.detach("one", "'setsid -f sleep 1001; sleep 1002'")
    until("the daemon", lambda: " sleep 1001\n" in lab.processes_of("one"))
    lab.cli("job", "stop", "-namespace", "user.one", job)
    until("the processes to end", lambda: not lab.processes_of("one"))


def test_another_member_gets_the_next_free_slot(lab):
    many = lab.detach("one", f"-cpus {CORES} -each-line - 'until test -e go{{}}; do sleep 0.1; done'", before="seq 200 |")
    lab.wait_running("one", many)
    single = lab.detach("two", "'touch turn'")
    until("both rows", lambda: all(word in lab.sh("two", "nomad-lite queue jobs").stdout for word in (many, single, "user.one", "user.two")))
    assert {row["SubmitterName"] for row in lab.get("/v1/queue/jobs?namespace=*")} == {"one", "two"}
    lab.sh("one", "touch go1")
    until("the other member's turn", (lab.homes / "two/turn").exists)
    lab.sh("one", f"nomad-lite job pause {many} && nomad-lite job status {many} && nomad-lite job stop {many}")


def test_work_continues_through_a_restart_and_exec_runs_as_the_member(lab):
    job = lab.detach("one", "'echo start; until test -e finish; do sleep 0.1; done; echo end'", before="WORD=kept")
    alloc = lab.wait_running("one", job)
    lab.run("systemctl", "restart")
    line = f"nomad-lite alloc exec {alloc} sh -c 'id -un; echo $WORD $PWD; head -c 1 /dev/full | wc -c'"
    assert until("exec", lambda: lab.sh("one", line, code=None).stdout) == "one\nkept /var/lib/home/one\n0\n"
    lab.run("usermod", "-e", "2001-01-01", "one")
    assert "expired" in lab.refused("alloc", "exec", "-namespace", "user.one", alloc, "true")
    lab.run("usermod", "-e", "", "one")
    assert lab.sh("one", f"touch finish; nomad-lite job submit -attach {job}").stdout == "start\nend\n"


def test_only_current_members_on_the_host_are_served(lab):
    assert "install -users" in lab.here("other", "true", code=1).stderr
    assert "not for root" in lab.refused("job", "submit", "-here", "true")
    ask = ["curl", "-s", "--unix-socket", SOCKET, "http://localhost/v1/submitter"]
    assert "cannot be a member" in lab.run(*ask)
    as_two = ["setpriv", "--reuid", "two", "--regid", "two", "--groups", "lab"]
    assert "container" in lab.run("unshare", "--pid", "--fork", *as_two, *ask)

    blocker = lab.detach("one", f"-cpus {CORES} 'sleep 1000'")
    lab.wait_running("one", blocker)
    waiting = lab.detach("two", "'touch late'")
    lab.run("gpasswd", "-d", "two", "lab")
    assert "not in the group" in lab.run(*as_two, *ask)
    lab.sh("one", f"nomad-lite job stop {blocker}")
    assert "on node gpu1, user two is not in the group" in lab.refused("job", "submit", "-namespace", "user.two", "-attach", waiting)
    assert not (lab.homes / "two/late").exists()
    lab.run("gpasswd", "-a", "two", "lab")


def test_an_item_waits_for_its_file_system_but_not_for_a_deleted_directory(lab):
    disk = lab.root / "disk"
    lab.run("install", "-d", "-o", "one", disk, disk / "deleted")
    mount = ("mount", "--bind", "--mkdir", disk, "/var/lib/data")
    lab.run(*mount)
    blocker = lab.detach("two", f"-cpus {CORES} 'sleep 1000'")
    lab.wait_running("two", blocker)
    late, deleted = (lab.detach("one", "'touch ran'", before=f"cd /var/lib/data/{name};") for name in ("", "deleted"))
    (disk / "deleted").rmdir()
    lab.run("umount", "/var/lib/data")
    lab.sh("two", f"nomad-lite job stop {blocker}")
    with subprocess.Popen(lab.login("one", f"nomad-lite job submit -attach {late}"), stderr=subprocess.PIPE, text=True) as waiting:
        assert any("node gpu1 lacks the file system of /var/lib/data." in line for line in waiting.stderr)
        lab.run(*mount)
        waiting.communicate(timeout=DEADLINE * slowdown())
    assert waiting.returncode == 0 and (disk / "ran").exists()
    assert "cannot enter /var/lib/data/deleted" in lab.sh("one", f"nomad-lite job submit -attach {deleted}", code=125).stderr
    lab.here("one", "'exit 125'", code=125)


def test_a_slow_account_lookup_delays_no_service(lab):
    blocker = lab.detach("two", f"-cpus {CORES} 'sleep 1000'")
    lab.wait_running("two", blocker)
    job = lab.detach("one", "true")
    # Opening a FIFO blocks until it has a writer, and only the check of a member reads this file.
    lab.run("sh", "-ec", "mkfifo /run/slow; mount --bind /run/slow /etc/shadow")
    try:
        lab.cli("job", "stop", "-namespace", "user.two", blocker)
        until("the item's start", lambda: any(one["TaskStates"] for one in lab.allocations("one", job)))
        lab.run_sleeper("prompt")
        until("the service", lambda: lab.running("prompt"))
    finally:
        lab.run("sh", "-ec", "umount --lazy /etc/shadow; : <> /run/slow")
    lab.sh("one", f"nomad-lite job submit -attach {job}")
    lab.cli("job", "stop", "prompt")


def test_the_environment_is_stored_only_encrypted(lab):
    secret = os.urandom(15).hex()
    job = lab.detach("one", "'test -e repaired && printenv KEY > key || { echo error: $KEY >&2; exit 1; }'", before=f"KEY={secret}")
    lab.sh("one", f"nomad-lite job submit -attach {job}", code=1)
    lab.run("sh", "-ec", "nomad-lite operator snapshot save /run/state.snap; zcat -f /run/state.snap > /run/state")
    forms = [secret, *(base64.b64encode(secret[start:start + 24].encode()).decode() for start in range(3))]
    found = lab.run("grep", "-rlsF", "-D", "skip", *(f"-e{form}" for form in forms), "/var/lib/nomad-lite", "/run/agent.log", "/run/state").split()
    assert [os.path.basename(path) for path in found] == ["run.stderr.0"]
    lab.sh("two", f"cat {found[0]}", code=1)

    (old,) = (key["KeyID"] for key in lab.get("/v1/operator/keyring/keys"))
    lab.cli("operator", "root", "keyring", "rotate", "-now", "-full")
    until("the old key to be unused", lambda: lab.cli("operator", "root", "keyring", "remove", old, check=False).returncode == 0)
    assert lab.sh("one", f"touch repaired; nomad-lite job submit -wait -resume {job} && cat key").stdout == secret + "\n"
    assert job in json.dumps(lab.get("/v1/vars?namespace=user.one"))
    lab.sh("one", f"nomad-lite job stop -purge {job}")
    assert job not in json.dumps(lab.get("/v1/vars?namespace=user.one"))


def test_a_quota_keeps_the_owner_of_a_namespace(lab):
    lab.here("two", "true")
    lab.cli("quota", "apply", "-", given='name = "small"\nlimit {\n region = "global"\n region_limit {\n memory = 100\n }\n}\n')
    lab.cli("namespace", "apply", "-quota", "small", "user.two")
    lab.here("two", "-memory 64M true")
    assert "quota" in lab.here("two", "-memory 200M true", code=2).stderr


def test_a_job_keeps_the_current_group_only_if_the_account_has_it(lab):
    lab.run("groupadd", "foreign")
    assert lab.sh("one", "sg lab -c 'nomad-lite job submit -here -wait id -gn'").stdout == "lab\n"
    foreign = ["setpriv", "--reuid", "one", "--regid", "foreign", "--groups", "lab", "env", "-C", "/"]
    assert lab.run(*foreign, "nomad-lite", "job", "submit", "-here", "-wait", "id -gn").splitlines()[-1] == "one"


def test_metrics_and_hints_reveal_nothing_to_others(lab):
    job = lab.detach("one", "'exit 1'")

    def metrics(*words):
        return lab.run(*words, "/v1/metrics?format=prometheus")

    until("the job's problem", lambda: f'name="{job}"' in metrics("nomad-lite", "operator", "api"))
    anonymous = lab.run("curl", "-sk", "--noproxy", "*", "https://127.0.0.1:4646/v1/metrics?format=prometheus")
    assert "verdict_problems" in anonymous and "user.one" not in anonymous
    said = lab.sh("other", "nomad-lite queue jobs", code=1).stderr
    assert 'group "lab"' in said and "group nomad-lite" not in said


def test_a_new_account_with_an_old_name_sees_no_old_records(lab):
    lab.run("useradd", "-l", "-m", "-b", "/var/lib/home", "-u", "4720", "-G", "lab", "leaver")
    job = lab.detach("leaver", "-each-line - true", before="echo confidential |")
    lab.sh("leaver", f"nomad-lite job submit -attach {job} && nomad-lite job stop -purge {job}")
    paths = [f"/v1/job/{job}/items?", f"/v1/job/{job}/run?", "/v1/runs?history=true&"]

    def readable():
        answers = [lab.call("leaver", "GET", f"{path}namespace=user.leaver") for path in paths]
        return [status == 200 and job in text for status, text in answers]

    assert readable() == [True] * len(paths)
    lab.cli("namespace", "delete", "user.leaver")
    lab.run("usermod", "-u", "4721", "leaver")
    lab.here("leaver", "true")
    assert not any(readable())


def test_a_logout_keeps_semaphores_while_there_is_a_team():
    with team_machines(install=False) as (machine,):
        drop_in = machine.root / "etc/systemd/logind.conf.d/nomad-lite.conf"
        assert "RemoveIPC=no" in machine.run(BINARY, "install", "-users", "lab") and "RemoveIPC=no" in drop_in.read_text()
        machine.run(BINARY, "uninstall")
        assert not drop_in.exists()


def test_cuda_numbers_the_cards_that_a_job_can_open():
    with team_machines(install=False) as (machine,):
        machine.run("sh", "-ec", """mkdir /run/dev; cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /run/dev; cd /run/dev; mkdir shm pts
            mknod nvidiactl c 60 9; for n in 0 1 2; do mknod nvidia$n c 60 $n; done; ln -s /proc/self/fd fd; mount --bind /run/dev /dev""")
        cards = "".join(f'instance {{\n id = "{n}"\n paths = ["/dev/nvidia{n}"]\n env = {{ NVIDIA_VISIBLE_DEVICES = "{n}" }}\n}}\n' for n in (1, 2))
        settings = machine.config.parent / "test.hcl"
        settings.write_text(settings.read_text().replace('paths  = ["/dev/full", "/dev/random"]', cards))
        machine.run(BINARY, "install", "-users", "lab")
        machine.wait_for_team()
        assert [machine.here("one", f"-gpus {count} printenv CUDA_VISIBLE_DEVICES").stdout for count in (1, 2)] == ["0\n", "0,1\n"]
