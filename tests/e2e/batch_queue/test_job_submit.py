"""`job submit` on a cluster of agents, as its users type it."""
import os
import pty
import re
import shlex
import signal
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
from driver_support import running
from harness import BINARY, DEADLINE, ROOT, Cluster, command_of, processes_in, until
from manual_pages import INSTALLED, run_script
from private_network import long_test

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver needs root")

ODD_NAMES = ["a b", "it's", 'say "hi"', "$(touch pwned)", "${NOMAD_ALLOC_ID}", "$${x}%{y}", "back\\slash", "two\nlines", "*", "{}", "cafe\u0301", "-n"]


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        yield cluster.ready(client="memory_total_mb = 1000\n")


def submit(agent, *arguments, **options):
    return agent.cli("job", "submit", *arguments, check=False, **options)


def start(agent, *arguments, **options):
    environment = dict(os.environ, NOMAD_ADDR="http://" + agent.addresses()["http"])
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options}
    return subprocess.Popen([BINARY, "job", "submit", *arguments], env=environment, text=True,
                            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL), **options)


def advised(text, flag):
    """Returns the arguments of the command with this flag that the output advises."""
    return shlex.split(re.search(rf"nomad-lite job submit (.*{flag} \S+)$", text, re.M)[1])


def write(directory, files):
    for name, content in files.items():
        Path(directory, name).parent.mkdir(parents=True, exist_ok=True)
        Path(directory, name).write_text(content)


def contents(directory):
    return {path.name: path.read_text() for path in Path(directory).iterdir()}


def allocs(agent, job):
    return agent.api().get(f"/v1/job/{job}/allocations")


def test_a_command_behaves_like_a_local_one(agent):
    done = submit(agent, "-wait", 'x=out; echo "${x}" ${y:-put} {}; printf error >&2; exit 7')
    assert (done.returncode, done.stdout, done.stderr) == (7, "out put {}\n", "error")
    done = submit(agent, "-wait", "printf", "%s|", "a b", "${HOME}", "-a", "-o", "-help")
    assert (done.returncode, done.stdout, done.stderr) == (0, "a b|${HOME}|-a|-o|-help|", "")
    done = submit(agent, "-wait", "seq 200000; sleep 0.5; seq 3")
    assert done.stdout.split() == [str(n) for n in (*range(1, 200001), 1, 2, 3)]
    assert submit(agent, "-wait", "no-such-program", "x").returncode == 127


def test_output_that_fills_several_log_files_is_complete(agent):
    done = submit(agent, "-wait", "echo 0; sleep 0.3; seq 1700000")
    assert done.returncode == 0 and done.stdout == "".join(f"{n}\n" for n in range(1700001))


def test_without_waiting_it_prints_the_id_and_a_failure_runs_once(agent):
    done = submit(agent, "echo once; exit 3")
    assert done.returncode == 0 and re.fullmatch(r"echo-[0-9a-f]{8}\n", done.stdout)
    attached = submit(agent, *advised(done.stderr, "-attach"))
    assert (attached.returncode, attached.stdout) == (3, "once\n")
    assert len(allocs(agent, done.stdout.strip())) == 1


def test_retries_and_limits(agent):
    retried = start(agent, "-wait", "-retries", "1", "echo attempt; exit 4")
    slow = start(agent, "-wait", "-time", "1s", "exec sleep 1000")
    large = submit(agent, "-wait", "-memory", "50M", "--", "dd", "if=/dev/zero", "of=/dev/null", "bs=60M", "count=1")
    assert large.returncode == 137 and "out of memory (limit 50 MiB)" in large.stderr
    assert submit(agent, *advised(large.stderr, "-resume")).returncode == 0
    assert "timed out after 1s" in slow.communicate(timeout=DEADLINE)[1] and slow.returncode == 124
    assert retried.communicate(timeout=DEADLINE)[0] == "attempt\nattempt\n" and retried.returncode == 4


def test_output_streams_and_ctrl_c_says_what_to_do(agent):
    waiting = start(agent, "-wait", "echo started; exec sleep 1000")
    assert waiting.stdout.readline() == "started\n"
    waiting.send_signal(signal.SIGINT)
    notice = waiting.communicate(timeout=DEADLINE)[1]
    assert waiting.returncode == -signal.SIGINT
    attached = start(agent, *advised(notice, "-attach"))
    assert attached.stdout.readline() == "started\n"
    agent.cli(*shlex.split(re.search(r"To cancel it: +nomad-lite (.*)", notice)[1]))
    assert "stopped" in attached.communicate(timeout=DEADLINE)[1] and attached.returncode == 3


def test_an_input_stays_one_argument(agent, tmp_path):
    write(tmp_path, {f"in/{name}": name for name in ODD_NAMES})
    line = """mkdir out; test {} = "{}" -a '{}' = "$(printf %s {})" && cp {} out/"""
    done = submit(agent, "-wait", "-upload", ".", "-each", "in/*", "-collect", "out/*", "-memory", "50M", line, cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert contents(tmp_path / "out") == {name: name for name in ODD_NAMES}

    # The directory now exists, and has results that the items must not return again.
    done = submit(agent, "-wait", "-upload", ".", "-each", "in/*", "-collect", "out/*", "-memory", "50M", "-to", "again", "--", "cp", "{}", "out", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert contents(tmp_path / "again" / "out") == {name: name for name in ODD_NAMES}


def test_failed_inputs_are_listed_and_results_do_not_overwrite_each_other(agent, tmp_path):
    write(tmp_path, {"work/a.in": "1", "work/b.in": "bad", "work/c.in": "3",
                     "work/run.sh": 'grep -q bad "$1" && { echo "cannot parse $1" >&2; exit 5; }; cp "$1" result.txt'})
    terminal, ours = pty.openpty()
    process = start(agent, "-wait", "-upload", "work", "-each", "{a,b,c}.in", "-collect", "result.txt", "sh", "run.sh", cwd=tmp_path, stderr=ours)
    assert process.wait(timeout=DEADLINE) == 1
    os.set_blocking(terminal, False)
    shown = ""
    while "-resume" not in shown:
        shown += os.read(terminal, 65536).decode().replace("\r\n", "\n")
    os.close(terminal)
    os.close(ours)
    assert re.search(r"\r\[[# ]{20}\] \d/3 done", shown) and "\nb.in   exit code 5: cannot parse b.in\n" in shown
    assert {name: text for name, text in contents(tmp_path / "work").items() if name.endswith(".txt")} == {"result.0-a.txt": "1", "result.2-c.txt": "3"}

    arguments = advised(shown, "-resume")
    again = submit(agent, *arguments, cwd=tmp_path)
    assert again.returncode == 1 and "2 of 3 items have already succeeded" in again.stderr and "Downloaded" not in again.stderr
    assert sorted(a["Name"][-3:] for a in allocs(agent, arguments[-1])) == ["[0]", "[1]", "[1]", "[2]"]


def test_a_resumed_job_fails_if_earlier_results_cannot_be_written(agent, tmp_path):
    write(tmp_path, {"work/a.in": "", "work/b.in": "", "to/a.in.out/taken": ""})
    line = f"[ {{}} = a.in -o -e {tmp_path}/go ] && touch {{}}.out"
    first = submit(agent, "-wait", "-driver", "raw_exec", "-upload", "work", "-each", "*.in", "-collect", "*.out", "-memory", "50M", line, cwd=tmp_path)
    (tmp_path / "go").touch()
    again = submit(agent, "-wait", "-to", "to", "-resume", advised(first.stderr, "-resume")[-1], cwd=tmp_path)
    assert again.returncode == 1 and "Cannot download the results of a.in" in again.stderr, again.stderr


def test_symlinks_that_cannot_be_collected_are_named(agent, tmp_path):
    line = "mkdir out; echo 1 > out/a; ln -s a out/inside; ln -s /etc/passwd out/outside; ln -s .. out/up"
    done = submit(agent, "-wait", "-collect", "out", "-memory", "50M", line, cwd=tmp_path)
    assert done.returncode == 0 and "were not collected: out/outside, out/up." in done.stderr, done.stderr
    assert contents(tmp_path / "out") == {"a": "1\n", "inside": "1\n"}


def test_a_node_fetches_an_upload_once(agent, tmp_path):
    write(tmp_path, {"1.in": str(tmp_path), "2.in": "two"})
    cache = Path(agent.data_dir, "client", "layer-cache")
    before = set(cache.glob("*"))
    assert submit(agent, "-wait", "-upload", ".", "-each", "*.in", "cat", cwd=tmp_path).returncode == 0
    layers = {path: path.stat().st_mtime_ns for path in set(cache.glob("*")) - before}
    assert layers and submit(agent, "-wait", "-upload", ".", "-each", "*.in", "wc", cwd=tmp_path).returncode == 0
    assert {path: path.stat().st_mtime_ns for path in layers} == layers


def test_the_printed_job_file_runs_and_nothing_else_is_uploaded(agent, tmp_path):
    write(tmp_path, {"a ${b}.in": "", "private": ""})
    images = agent.api().get("/v1/images")
    done = submit(agent, "-print", "-each", "*.in", "-cpus", "1", "-memory", "0.25G", "-time", "90m", "ls -A; echo got", cwd=tmp_path)
    assert re.search(r"cores += 1\n +memory += 256\n", done.stdout) and '"1h30m"' in done.stdout and "add -upload" in done.stderr
    agent.cli("job", "run", "-", input=done.stdout)
    job = re.search(r'job "(.*)"', done.stdout)[1]
    assert agent.cli("job", "logs", job).stdout == "run  got a ${b}.in\n"
    assert agent.api().get("/v1/images") == images
    assert re.search(r'device "gpu" \{\s+count = 2', submit(agent, "-print", "-gpus", "2", "-image", "cuda", "nvidia-smi").stdout)


@pytest.mark.parametrize(("arguments", "code", "message"), [
    (["-each", "*.nothing", "cat"], 1, "matches nothing"),
    (["-each", "[", "cat"], 1, "syntax error in pattern"),
    (["-print", "-each", "**.in", "cat"], 0, "matches no subdirectory"),
    (["-each", "a.in", "b.in", "--", "cat"], 2, "Put patterns in quotes"),
    (["-upload", ".", "-each", "*.in", "-collect", "*", "cat"], 1, "every item would return it"),
    (["-upload", ".", "-each", ".env", "cat"], 1, "not among the uploaded files"),
    (["-upload", "missing", "true"], 1, "cannot read the directory"),
    (["-collect", "../x", "true"], 1, "below the command's working directory"),
    (["-wait", "-collect", "out/*", "true"], 1, "wrote no file that matches"),
    (["-wait", "-upload", ".", "-collect", "*.in", "true"], 1, "wrote no file that matches"),
    (["-wait", "-collect", "model", "true"], 1, "did not write its declared output"),
    (["-memory", "lots", "true"], 2, "must be a size"),
    (["-cpu", "2", "true"], 2, "did you mean -cpus?"),
    (["echo hello", "-wait"], 2, "must come before the command"),
    (["-wait"], 2, "takes a command"),
    (["-attach", "missing"], 1, "job not found"),
    (["-resume", "x", "-upload", "."], 2, "cannot be combined"),
])
def test_mistakes_are_explained(agent, tmp_path, arguments, code, message):
    write(tmp_path, {"a.in": "", "b.in": "", ".env": "KEY=secret"})
    done = submit(agent, *arguments, cwd=tmp_path)
    assert done.returncode == code and message in done.stderr, done.stderr


def test_a_memory_kill_in_a_pipeline_fails_the_item(agent):
    done = submit(agent, "-wait", "-memory", "32M", "head -c 200M /dev/zero | tail | wc -c")
    assert done.returncode == 137 and "out of memory" in done.stderr


def test_a_memory_kill_while_the_agent_is_down_fails_the_item():
    with Cluster() as cluster:
        agent = cluster.ready()
        agent.cli("job", "submit", "-memory", "32M", "mkfifo /alloc/gate; cat /alloc/gate; head -c 200M /dev/zero | tail | wc -c")
        [job] = agent.api().get("/v1/jobs")
        alloc = running(agent, job["ID"])["ID"]
        gate = Path(agent.data_dir, "alloc", alloc, "alloc", "gate")
        until("the item to wait", gate.exists)
        agent.terminate()
        gate.write_text("")
        until("the item to exit", lambda: not any(alloc in command_of(pid) for pid in processes_in(agent.data_dir)))
        agent.start()
        [item] = agent.api().wait_allocs(job["ID"], lambda allocs: [one for one in allocs if one["ClientStatus"] in ("complete", "failed")])
        [task] = item["TaskStates"].values()
        assert item["ClientStatus"] == "failed"
        assert [event["Details"]["oom_killed"] for event in task["Events"] if event["Type"] == "Terminated"] == ["true"]


def test_resuming_replaces_a_local_result_of_the_same_size(agent, tmp_path):
    write(tmp_path, {"good.in": "right", "bad.in": "", "none.in": "x"})
    done = submit(agent, "-wait", "-upload", ".", "-each", "*.in", "-collect", "**/*.out", "test -s {} && (test {} = none.in || cp {} {}.out)", cwd=tmp_path)
    assert "These items returned no file: none.in." in done.stderr
    write(tmp_path, {"good.in.out": "stale"})
    submit(agent, *advised(done.stderr, "-resume"), cwd=tmp_path)
    assert (tmp_path / "good.in.out").read_text() == "right"
    assert [one.read_text() for one in tmp_path.glob(".edited-results/good.in.out.*")] == ["stale"]


@pytest.mark.parametrize("size", [1 << 19, 1 << 20], ids=["copy", "overlay"])
def test_a_finished_item_keeps_only_what_it_wrote(agent, tmp_path, size):
    write(tmp_path, {"a.in": "a", "data/large": "x" * size, "edited": "1", "moved": "m"})
    done = submit(agent, "-wait", "-upload", ".", "-each", "*.in", "printf 2 > edited; mv moved there; cp {} new; touch ~/cache", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    (alloc,) = allocs(agent, re.search(r"Waiting for (\S+)\.", done.stderr)[1])
    local = Path(agent.data_dir, "alloc", alloc["ID"], "run", "local")
    until("the upload to be deleted", lambda: {one.name for one in local.rglob("*") if one.is_file()} == {"edited", "there", "new"})


def test_an_item_without_isolation_can_link_files_into_its_directory(agent, tmp_path):
    write(tmp_path, {"a.in": "x" * (1 << 20)})
    done = submit(agent, "-wait", "-driver", "raw_exec", "-upload", ".", "-each", "*.in", "cp {} ../tmp/x && ln ../tmp/x .", cwd=tmp_path)
    assert done.returncode == 0, done.stderr


def test_items_share_an_upload_but_not_their_writes(agent, tmp_path):
    write(tmp_path, {"a.in": "", "b.in": "", "c.in": "", "large": "x" * (1 << 20), "data/notes": "", "doomed": ""})
    line = "rm doomed && echo {} >> data/notes && perl -e 'rename qw(data), qw(moved) or die' && (stat -c %i.%z large; cat moved/notes) > {}.out"
    done = submit(agent, "-wait", "-upload", ".", "-each", "*.in", "-collect", "*.out", line, cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    results = [one.read_text().splitlines() for one in sorted(tmp_path.glob("*.out"))]
    assert results == [[results[0][0], name] for name in ("a.in", "b.in", "c.in")]


@long_test
def test_a_shared_upload_outlasts_the_agent_and_a_reboot(tmp_path):
    write(tmp_path, {"work/a.in": "", "work/large": "x" * (1 << 20)})
    with Cluster() as cluster:
        agent = cluster.ready()
        line = "echo start >> {}; until [ -e /alloc/go ]; do sleep 0.1; done; (wc -l < {}; wc -c < large) > result"
        text = submit(agent, "-print", "-upload", "work", "-each", "*.in", "-collect", "result", line, cwd=tmp_path).stdout
        agent.cli("job", "run", "-detach", "-", input=re.sub(r"attempts = 0", 'attempts = 1\ndelay = "1s"', text, count=1))
        root = Path(agent.data_dir, "alloc")
        until("the item to start", lambda: any(one.read_text() for one in root.glob("*/run/local/a.in")))
        # The runtime writes the PID file only after the command has started.
        job = re.search(r'job "(.*)"', text)[1]
        agent.api().wait_allocs(job, lambda found: found[0]["ClientStatus"] == "running")
        (pid,) = Path(agent.data_dir).glob("client/**/bundles/*/pid")
        agent.kill()
        os.kill(int(pid.read_text()), signal.SIGKILL)
        subprocess.run(["umount", "--lazy", *root.glob("*/run/local"), *root.glob("*/run/secrets"), root / ".secrets"], check=True)
        (next(root.glob("*/alloc")) / "go").touch()
        agent.start()
        done = submit(agent, "-attach", job, cwd=tmp_path)
        assert done.returncode == 0 and (tmp_path / "result").read_text().split() == ["2", str(1 << 20)], done.stderr
        until("the unused upload to be deleted", lambda: not any(root.glob(".uploads/*")), DEADLINE + 45)


def test_an_array_runs_one_item_per_core_and_all_output_can_be_read(agent, tmp_path):
    cores = agent.api().get("/v1/nodes?resources=true")[0]["NodeResources"]["Cpu"]["TotalCpuCores"]
    names = {f"{number}.in" for number in range(110 + cores)}
    write(tmp_path, dict.fromkeys(names, ""))
    done = submit(agent, "-wait", "-driver", "raw_exec", "-each", "*.in", "echo", cwd=tmp_path)
    job = re.search(r"Waiting for (\S+)\.", done.stderr)[1]
    assert f"Items run {cores} at a time" in done.stderr and agent.api().get(f"/v1/job/{job}")["TaskGroups"][0]["MaxParallel"] == cores
    assert {line.split()[-1] for line in agent.cli("job", "logs", job).stdout.splitlines()} == names
    assert re.search(r"max_parallel += 77", submit(agent, "-print", "-max-parallel", "77", "-each", "*.in", "echo", cwd=tmp_path).stdout)


def test_what_a_command_does_not_get_is_named(agent, tmp_path, monkeypatch):
    write(tmp_path, {".venv/pyvenv.cfg": "", ".venv/bin/activate": "", "deps/solver.py": "import os; print(os.environ['WORD'])"})
    (tmp_path / ".venv/bin/python3").symlink_to("/usr/bin/python3")
    monkeypatch.setenv("VIRTUAL_ENV", str(tmp_path / ".venv"))
    monkeypatch.setenv("WORD", "a=${NOMAD_ALLOC_ID} %{b}")
    arguments = ("-wait", "-upload", ".", "-env", "PYTHONPATH=deps", "-env", "WORD", "python3 -m solver")
    with open(__file__) as rows:
        refused = start(agent, *arguments, cwd=tmp_path, stdin=rows)
    assert "standard input" in refused.communicate(timeout=DEADLINE)[1] and refused.returncode != 0
    out, said = start(agent, *arguments, cwd=tmp_path, stdin=subprocess.DEVNULL).communicate(timeout=DEADLINE)
    assert out == os.environ["WORD"] + "\n", said
    assert "it is a virtualenv" in said and "your Python environment" in said


def test_an_empty_array_is_named(agent, tmp_path):
    write(tmp_path, {"a.in": ""})
    text = submit(agent, "-print", "-each", "*.in", "cat", cwd=tmp_path).stdout.replace('["a.in"]', "[]")
    done = agent.cli("job", "run", "-detach", "-", input=text)
    assert "each is empty" in done.stdout + done.stderr


def test_the_tutorials_recipe_for_python_packages(agent, tmp_path):
    install, flags = re.search(r"`(pip install .*?)`.* pass `(.*?)`", Path(ROOT, "docs/guides/uploads.md").read_text()).groups()
    with zipfile.ZipFile(tmp_path / "solver-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("solver.py", "ANSWER = 42")
        for name, text in {"METADATA": "Metadata-Version: 2.1\nName: solver\nVersion: 1", "WHEEL": "Wheel-Version: 1.0", "RECORD": ""}.items():
            wheel.writestr(f"solver-1.dist-info/{name}", text)
    write(tmp_path, {"requirements.txt": "--no-index\n--find-links .\nsolver\n", "fit.py": "import solver; print(solver.ANSWER)"})
    subprocess.run([sys.executable, "-m", *install.split()], cwd=tmp_path, check=True)
    assert submit(agent, "-wait", *flags.split(), "python3 fit.py", cwd=tmp_path).stdout == "42\n"


def test_output_that_cannot_be_written_fails_the_command(agent):
    with open("/dev/full", "w") as full:
        command = start(agent, "-wait", "echo result", stdout=full)
    assert "No space left" in command.communicate(timeout=DEADLINE)[1] and command.returncode == 1


def test_a_full_node(agent):
    blocker = submit(agent, "-memory", "900M", "exec sleep 1000").stdout.strip()
    waiting = start(agent, "-wait", "-memory", "500M", "echo my turn")
    assert "Waiting in the queue" in waiting.stderr.readline()
    too_large = submit(agent, "-wait", "-memory", "2G", "true")
    assert too_large.returncode == 2 and "No node can run" in too_large.stderr and "memory" in too_large.stderr
    unplaced = submit(agent, "-gpus", "1", "true")
    assert unplaced.returncode == 2 and "missing devices" in unplaced.stderr
    agent.cli("job", "stop", "-detach", blocker)
    assert waiting.communicate(timeout=DEADLINE)[0] == "my turn\n" and waiting.returncode == 0


def test_a_command_on_a_lost_node_runs_again():
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1, lambda _: 'min_heartbeat_ttl = "3s"\nheartbeat_grace = "3s"')
        (first,) = cluster.start_clients(1)
        server.api().wait("a node", "/v1/nodes", lambda nodes: nodes[0]["Status"] == "ready")
        gate = Path(cluster.folder, "gate")
        waiting = start(server, "-wait", "-driver", "raw_exec", f"echo started; test -e {gate} || exec sleep 1000")
        assert waiting.stdout.readline() == "started\n"
        first.kill()
        gate.touch()
        cluster.start_clients(1)
        until("the command to end", lambda: waiting.poll() is not None)
        assert (waiting.returncode, waiting.stdout.read()) == (0, "started\n") and "was lost" in waiting.stderr.read()


def test_resuming_runs_only_the_items_whose_results_are_nowhere(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    write(tmp_path, {f"{name}.in": "" for name in "abc"})
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1, lambda _: 'min_heartbeat_ttl = "3s"\nheartbeat_grace = "3s"')
        (first,) = cluster.start_clients(1)
        server.api().wait("a node", "/v1/nodes", lambda nodes: nodes[0]["Status"] == "ready")
        done = submit(server, "-wait", "-driver", "raw_exec", "-each", "*.in", "-collect", "*.out", f"echo {{}} | tee -a {tmp_path}/runs > {{}}.out", cwd=tmp_path)
        job = re.search(r"Waiting for (\S+)\.", done.stderr)[1]
        first.kill()
        server.api().wait("the node's loss", "/v1/nodes", lambda nodes: nodes[0]["Status"] == "down")
        cluster.start_clients(1)
        (tmp_path / "a.in.out").unlink()
        write(tmp_path, {"b.in.out": "b.no\n", "runs": ""})
        attached = submit(server, "-attach", job, cwd=tmp_path)
        assert attached.returncode == 1 and "results of a.in, b.in:" in attached.stderr, attached.stderr
        for is_first in (True, False):
            done = submit(server, *advised(attached.stderr, "-resume"), cwd=tmp_path)
            assert done.returncode == 0 and ("Running a.in and 1 more again" in done.stderr) == is_first, done.stderr
            assert sorted((tmp_path / "runs").read_text().split()) == ["a.in", "b.in"]
            assert [one.read_text() for one in sorted(tmp_path.glob("*.out"))] == ["a.in\n", "b.in\n", "c.in\n"]


def test_a_user_of_an_installed_cluster():
    """No batch queue runs in the script's network namespace."""
    said = run_script([INSTALLED, """
nomad-lite job submit "echo hello" | sed 's/^/admin: /'
nomad-lite namespace apply lab
printf 'namespace "lab" {\\n  policy = "write"\\n}\\n' | nomad-lite acl policy apply lab -
export NOMAD_TOKEN=$(nomad-lite acl token create -policy lab -t '{{.SecretID}}')
mkdir work; cd work; echo 1 > a.in; echo 2 > b.in
nomad-lite job submit -wait -namespace lab -upload . -each '*.in' -collect '*.out' -- cp {} {}.out
cat a.in.out b.in.out
nomad-lite job submit -wait -namespace lab "echo as a user"
nomad-lite job submit true || echo "exit code $?"
for command in "cluster drain" "cluster transfer-leader --to 2" "log list"; do nomad-lite $command || echo "exit code $?"; done
"""])
    assert re.search(r"admin: echo-\w+\n", said) and "\n1\n2\nas a user\n" in said and "Permission denied" in said
    assert re.findall(r"use: nomad-lite (\w+ \w+)", said) == ["node drain", "operator raft", "operator raft"] and said.count("exit code 1\n") == 4
