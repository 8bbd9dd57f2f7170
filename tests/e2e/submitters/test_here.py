"""`job submit -here` for one person, without access control."""
import csv
import io
import os
import random
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from batch_queue.test_job_submit import ODD_NAMES, advised, start, submit, write
from batch_queue.test_submit_differential import FILTERS, SEEDS, results_in
from harness import BINARY, DEADLINE, Cluster, until
from manual.test_manual_batch import shell
from observability.test_notifications import Webhook, webhook
from team import own_cgroups

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("parallel"), reason="needs root and GNU parallel")
NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]


@pytest.fixture(scope="module")
def agent():
    with own_cgroups() as name, Cluster() as cluster:
        yield cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')


def here(agent, *arguments, code=0, **options):
    done = submit(agent, "-here", "-wait", *arguments, **options)
    assert done.returncode == code, done.stderr
    return done


@pytest.mark.parametrize("form", ["line", "words"])
@pytest.mark.parametrize("seed", SEEDS)
def test_a_sweep_equals_that_of_gnu_parallel(agent, tmp_path, seed, form):
    """Some items fail at first. The script is then corrected, and only those run again."""
    draw = random.Random(f"{seed}/{form}")
    names = [name for name in ODD_NAMES if "\n" not in name] + ["{.}", "{/}", ".hidden", "a;b", "x|y", "`id`", "~"]
    inputs = [draw.choice(["data/", "data/v1.2/", "data/c d/"]) + name + draw.choice(["", ".csv", ".tar.gz"]) for name in draw.sample(names, 10)]
    files = {name: "".join(f"{draw.randrange(10**9)}\n" for _ in range(draw.choice((1, 3000)))) for name in inputs}
    step = f"""mkdir -p "out/$(dirname "$1")"; {{ printf '<%s>' "$@"; cat "$1" | {" | ".join(draw.sample(FILTERS, 2))}; }} >> "out/$1"; true\n"""
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    write(theirs, files | {"step": step})
    write(ours, files | {"step": 'grep -qxF -e "$1" failing && exit 3\n' + step, "failing": "\n".join(draw.sample(inputs, 3))})
    words = ["sh", "step", "{}", *draw.sample(["{.}", "{/}", "{/.}", "out/{/.}.txt", "{.}{/}"], 4)]
    subprocess.run(["parallel", "--will-cite", "--jobs", "1", *words, ":::", *inputs], cwd=theirs, check=True)

    lines = draw.choice(["", "\ufeff"]) + "".join(name + draw.choice(["\n", "\r\n", "\n\n", "\r\n\r\n"]) for name in inputs)
    (ours / "list").write_bytes(lines.encode())
    source = draw.choice([("-each", "data/**"), ("-each-line", "list"), ("-each-line", "-")])
    first = here(agent, *source, "--", *(words if form == "words" else [" ".join(words)]), cwd=ours, input=lines if source[1] == "-" else "", code=1)
    assert len(results_in(ours)) == 7
    write(ours, {"step": step})
    assert submit(agent, *advised(first.stderr, "-resume")).returncode == 0
    assert results_in(ours) == results_in(theirs)


@pytest.mark.parametrize("seed", SEEDS)
def test_the_output_equals_that_of_gnu_parallel(agent, tmp_path, seed):
    """It goes to files or to `job logs -raw`. Some items print a part of it and fail at first, and some print nothing."""
    draw = random.Random(f"{seed}/output")
    names = draw.sample([name for name in ODD_NAMES if "\n" not in name] + ["{.}", "{job}", "a;b", "~"], 6)
    inputs = [f"data/{number}/{name}-{number}.csv" for number, name in enumerate(names)]
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    for name in inputs:
        content = draw.randbytes(draw.choice((0, 1, 70_000, 3_000_000)))
        for directory in (ours, theirs):
            (directory / name).parent.mkdir(parents=True)
            (directory / name).write_bytes(content)
    write(ours, {"list": "\n".join(inputs), "failing": "\n".join(draw.sample(inputs, 2)),
                 "step": 'grep -qxF -e "$1" failing && cat "$1" list && exit 3\ncat "$1"\n'})
    file = draw.choice(["out/{/.}.txt", "out/{}", "out/{.}/{/}"])
    to_files = f'mkdir -p "$(dirname {file})"; cat {{}} > {file}'
    printed = [subprocess.run(["parallel", "--will-cite", "--keep-order", line, ":::", *inputs], cwd=theirs, check=True, capture_output=True).stdout
               for line in ("cat {}", to_files)]

    firsts = [here(agent, *flags, "-each-line", "list", "--", "sh", "step", cwd=ours, code=1) for flags in ((), ("-stdout", file))]
    write(ours, {"failing": ""})
    for first in firsts:
        assert submit(agent, *advised(first.stderr, "-resume")).returncode == 0
    job = advised(firsts[0].stderr, "-resume")[-1]
    reader = shell(agent, ours, f"nomad-lite job logs -raw {draw.choice(['', '-f'])} {job} > all")
    assert (reader.communicate(timeout=DEADLINE)[0], reader.returncode) == ("", 0)
    assert (ours / "all").read_bytes() == printed[0] and results_in(ours) == results_in(theirs)


@pytest.mark.parametrize("form", ["line", "words"])
@pytest.mark.parametrize("seed", SEEDS)
def test_a_table_and_a_failure_limit_equal_those_of_gnu_parallel(agent, tmp_path, seed, form):
    """GNU parallel reads a clean table, and we read it as a spreadsheet has saved it. The preview must do the same too."""
    draw = random.Random(f"{seed}/{form}/table")
    values = [name for name in ODD_NAMES if "\n" not in name] + ["007", "1,50", "1e3", "a;b", "x|y", "{size}", "d/e.csv", "TRUE"]
    rows = [["n", "sample", "size"]] + [[str(number), draw.choice(values), draw.choice(values)] for number in range(8)]
    saved = io.StringIO()
    end = draw.choice(["\n", "\r\n", "\r"])
    writer = csv.writer(saved, delimiter=draw.choice(",;\t"), lineterminator=end, quoting=draw.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]))
    writer.writerows(one for row in rows for one in [row, *[["", "", ""]] * draw.randrange(2)])
    step = """printf '<%s>' "$@" >> ran; echo >> ran; ! grep -qxF -e "$1" failing\n"""
    files = {"step": step, "failing": "\n".join(draw.sample("01234", 3))}
    ours, theirs, preview = (tmp_path / name for name in ("ours", "theirs", "preview"))
    for directory in (ours, theirs, preview):
        write(directory, files | {"clean": "".join("\t".join(row) + "\n" for row in rows)})
    (ours / "table.csv").write_bytes(saved.getvalue().encode(draw.choice(["utf-8", "utf-8-sig", "utf-16"])))
    words = ["sh", "step", "{n}", *draw.sample(["{sample}", "{size}", "{2}", "{3/.}", "x{sample}-{size}"], 3)]
    command = ["--", *(words if form == "words" else [" ".join(words)])]
    limit = draw.randint(1, 3)

    def their_lines(*flags):
        (theirs / "ran").unlink(missing_ok=True)
        subprocess.run(["parallel", "--will-cite", "--jobs", "1", "--colsep", r"\t", "--header", ":", *flags, *words, "::::", "clean"], cwd=theirs, check=False)
        return (theirs / "ran").read_text()
    first = here(agent, "-each-row", "table.csv", "-max-parallel", "1", "-max-failures", str(limit), *command, cwd=ours, code=1)
    assert (ours / "ran").read_text() == their_lines("--halt", f"soon,fail={limit}")
    write(ours, {"failing": ""})
    assert submit(agent, *advised(first.stderr, "-resume")).returncode == 0
    assert set((ours / "ran").read_text().splitlines()) == set(their_lines().splitlines())
    subprocess.run(["sh"], input=here(agent, "-dry-run", "-each-row", "table.csv", *command, cwd=ours).stdout, text=True, cwd=preview, check=False)
    assert (preview / "ran").read_text() == their_lines()


def test_repeated_lines_run_repeatedly_and_are_resumed_one_by_one(agent, tmp_path):
    first = here(agent, "-each-line", "-", "mkdir once || test -e repaired && echo {} >> done", input="a\na\na\n", cwd=tmp_path, code=1)
    (tmp_path / "repaired").touch()
    assert submit(agent, *advised(first.stderr, "-resume")).returncode == 0
    assert (tmp_path / "done").read_text() == "a\na\na\n"


def test_the_environment_and_the_arguments_arrive_unchanged(agent, tmp_path):
    script = shell(agent, tmp_path, r"""
        greet() { echo "hello $1"; }; export -f greet
        export TEXT='${x} $${y} ${NOMAD_JOB_ID}' BYTES=$'\xff\xfe\n' EMPTY= LARGE1=$(printf %0102400d 1) LARGE2=$(printf %0102400d 2)
        export SSH_AUTH_SOCK=/gone NOMAD_SECRET=no
        nomad-lite job submit -here -wait -- env -0 > theirs; env -0 > ours
        nomad-lite job submit -here -wait 'greet line' > output
        nomad-lite job submit -here -wait greet words >> output
        nomad-lite job submit -here -wait -- printf '<%s>' '' '${HOME}' '{}' '${from.a.b}' >> output""")
    said = script.communicate(timeout=3 * DEADLINE)[0]
    assert script.returncode == 0, said
    ours, theirs = (set((tmp_path / name).read_bytes().split(b"\0")) for name in ("ours", "theirs"))
    assert b"NOMAD_SECRET=no" not in theirs and b"SSH_AUTH_SOCK=/gone" not in theirs
    assert [entry for entry in ours ^ theirs if not entry.startswith((b"NOMAD_", b"_=", b"SSH_AUTH_SOCK=", b"XDG_RUNTIME_DIR=", b"CUDA_VISIBLE_DEVICES="))] == []
    assert (tmp_path / "output").read_text() == "hello line\nhello words\n<><${HOME}><{}><${from.a.b}>"


def test_bad_input_gets_a_clear_error(agent, tmp_path):
    assert "node node1 cannot run nosuchprogram" in here(agent, "nosuchprogram", "x", code=127).stderr
    assert "has no inputs" in here(agent, "-each-line", "-", "true", input="\r\n", code=1).stderr
    assert "-upload" in here(agent, "-upload", ".", "true", cwd=tmp_path, code=2).stderr
    assert "limit is 524288" in here(agent, *(f"-env=V{n}={'x' * 100_000}" for n in range(6)), "true", code=1).stderr
    assert "requires -here" in submit(agent, "-each-line", "-", "true").stderr


def test_a_writer_may_outlive_its_shell_briefly(agent, tmp_path):
    done = here(agent, "--", "bash", "-c", "echo row | tee >(sleep 0.5; cat > copy) > all", cwd=tmp_path)
    assert (tmp_path / "copy").read_text() == "row\n" and "outlived" not in done.stderr


def test_ctrl_c_stops_the_job(agent, tmp_path):
    waiting = start(agent, "-here", "-wait", "setsid sleep 1000 & echo $!; wait", cwd=tmp_path)
    daemon = int(waiting.stdout.readline())
    waiting.send_signal(signal.SIGINT)
    waiting.communicate(timeout=DEADLINE)
    assert waiting.returncode == -signal.SIGINT and not Path(f"/proc/{daemon}").exists()


@pytest.mark.parametrize("mode", [["-here"], ["-driver", "raw_exec"]], ids=["here", "raw_exec"])
def test_killing_the_agent_loses_no_item_and_repeats_none(agent, tmp_path, mode):
    write(tmp_path, {"done": ""} | {f"in/{n}": "" for n in range(150)})
    job = submit(agent, *mode, "-each", "in/*", f"echo {{}} >> {tmp_path}/done", cwd=tmp_path).stdout.strip()
    for count in (20, 60, 100):
        until("more items", lambda count=count: len((tmp_path / "done").read_text().split()) >= count)
        agent.kill()
        agent.start()
    agent.api().wait("the end", f"/v1/job/{job}/items?summary=true", lambda items: items["Succeeded"] == 150)
    assert sorted((tmp_path / "done").read_text().split()) == sorted(f"in/{n}" for n in range(150))


def test_an_unprivileged_agent_runs_only_its_own_users_commands():
    with Cluster() as cluster:
        shutil.chown(cluster.folder, 65534)
        program = shutil.copy(BINARY, cluster.folder)
        cluster.binary = os.path.join(cluster.folder, "as-nobody")
        Path(cluster.binary).write_text(f'#!/bin/sh\ncd {cluster.folder}; exec {" ".join(NOBODY)} {program} "$@"\n', encoding="utf-8")
        os.chmod(cluster.binary, 0o755)
        agent = cluster.ready()
        assert "has UID 65534, but you have UID 0" in here(agent, "true", code=1).stderr
        done = subprocess.run([cluster.binary, "job", "submit", "-address", "http://" + agent.addresses()["http"], "-here", "-wait",
                               "id -u; nproc; setsid sleep 1000 & echo $!"], capture_output=True, text=True, timeout=DEADLINE, check=False)
        assert "cores, memory, GPUs" in done.stderr and "outlived the command" in done.stderr
        uid, cores, daemon = done.stdout.split()
        assert (uid, cores) == ("65534", "1") and not Path(f"/proc/{daemon}").exists()


def test_it_needs_raw_exec():
    with Cluster() as cluster:
        assert "needs raw_exec" in here(cluster.ready(client='options = { "driver.denylist" = "raw_exec" }\n'), "true", code=1).stderr


def test_an_item_on_an_unreachable_node_is_not_replaced(tmp_path):
    with own_cgroups() as name, Webhook().listen() as hook, Cluster() as cluster:
        alarm = webhook(hook.port, '  kinds = ["node-down"]\n')
        (server,) = cluster.start_servers(1, lambda _: 'min_heartbeat_ttl = "3s"\nheartbeat_grace = "3s"', alarm)
        cluster.start_clients(2, client=f'cgroup_parent = "{name}.slice"\n')
        api = server.api()
        api.wait("two nodes", "/v1/nodes", lambda nodes: sum(node["Status"] == "ready" for node in nodes) == 2)
        waiting = start(server, "-here", "-wait", "-node", "client1", "-node", "client2", "echo once >> runs; until test -e go; do sleep 0.1; done", cwd=tmp_path)
        (alloc,) = api.wait("the start", "/v1/allocations", lambda allocs: allocs[0]["ClientStatus"] == "running" and allocs)
        (node,) = (client for client in cluster.clients if client.name == alloc["NodeName"])
        node.kill()
        assert any(f"node {node.name}" in line for line in waiting.stderr)
        until("the alarm", lambda: hook.about(kind="node-down"))
        (tmp_path / "go").touch()
        node.start()
        said = waiting.communicate(timeout=2 * DEADLINE)
        assert waiting.returncode == 0 and (tmp_path / "runs").read_text() == "once\n", said
