"""The cores and the memory of `job submit -here` items, next to a service."""
import contextlib
import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest
from batch_queue.test_job_submit import submit
from engines import IMAGE, RealEngine, usable
from harness import Cluster, until
from team import own_cgroups

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
CORES = len(os.sched_getaffinity(0))
MEMORY_MB = 2048 * CORES
SERVICE = """job "web" {
  group "web" {
    update { min_healthy_time = "1ms" }
    task "web" {
      driver = "raw_exec"
      run    = "sleep 1000"
      resources {
        cpu    = %d
        memory = 512
      }
    }
  }
}
"""
BUSY_SERVICE = """job "busy" {
  group "busy" {
    update { min_healthy_time = "1ms" }
    task "busy" {
      driver = "%s"
      config {
        %s
        command = "/bin/sh"
        args    = ["-c", "%s"]
      }
    }
  }
}
"""


@pytest.fixture(scope="module")
def cgroups():
    with own_cgroups() as name:
        yield name


@pytest.fixture(scope="module")
def agent(cgroups):
    """A service reserves 90% of the CPU, and leaves MEMORY_MB."""
    with Cluster() as cluster:
        one = cluster.ready(client=f'cgroup_parent = "{cgroups}.slice"\ncpu_total_compute = {1000 * CORES}\nmemory_total_mb = {MEMORY_MB + 512}\n')
        one.cli("job", "run", "-", input=SERVICE % (900 * CORES))
        yield one


def here(agent, *arguments, code=0, **options):
    done = submit(agent, "-here", *arguments, **options)
    assert done.returncode == code, done.stderr
    return done


def wait_running(agent, job, count):
    agent.api().wait(f"{count} running items", f"/v1/job/{job}/items?summary=true", lambda items: items["Running"] == count)


def memory_of(agent, job):
    resources = agent.api().get(f"/v1/job/{job}")["TaskGroups"][0]["Tasks"][0]["Resources"]
    return resources["MemoryMB"], resources["MemoryMaxMB"]


def test_items_are_pinned_to_the_cores_that_a_service_uses_too(agent):
    assert here(agent, "-wait", "-cpus", str(CORES), "nproc").stdout == f"{CORES}\n"
    assert here(agent, "-wait", "nproc; cat /proc/self/oom_score_adj").stdout == "1\n500\n"


def test_items_stay_inside_a_parent_cgroup_that_has_a_limit(tmp_path):
    with own_cgroups() as name, Cluster() as cluster:
        is_v2 = Path("/sys/fs/cgroup/cgroup.controllers").exists()
        limit = Path("/sys/fs/cgroup", f"{name}.slice/memory.max" if is_v2 else f"memory/{name}.slice/memory.limit_in_bytes")
        limit.parent.mkdir()
        limit.write_text("1G")
        agent = cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')
        here(agent, "-wait", "-cpus", "0.5", "-stdout", "out", "cat /proc/self/cgroup", cwd=tmp_path)
        assert f"/{name}.slice/" in (tmp_path / "out").read_text() and ".items" not in (tmp_path / "out").read_text()
        # To an item, a full parent cgroup is the same as a full machine.
        limit.write_text("100M")
        for swap in ("memory.swap.max", "memory.swappiness"):
            if limit.with_name(swap).exists():
                limit.with_name(swap).write_text("0")
        said = submit(agent, "-here", "-wait", "-memory", "400M", "dd if=/dev/zero of=/dev/null bs=200M count=1", cwd=tmp_path).stderr
        assert "below its own limit" in said and "higher limit" not in said, said


def weight_of_items(cgroups):
    """Returns it in the kernel's own unit, and the default in that unit."""
    for file, normal in ((f"cpu/{cgroups}.slice.items/cpu.shares", 1024), (f"{cgroups}.slice.items/cpu.weight", 100)):
        if (path := Path("/sys/fs/cgroup", file)).exists():
            return int(path.read_text()), normal
    return None


def test_the_weight_of_the_items_follows_their_number(tmp_path):
    with own_cgroups() as name, Cluster() as cluster:
        own = cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')
        first, second = (here(own, "-cpus", "0.5", "sleep 1000", cwd=tmp_path).stdout.strip() for _ in range(2))
        until("the weight of two items", lambda: weight_of_items(name) in ((256, 1024), (24, 100)))
        own.kill()
        own.start()
        until("the stop", lambda: own.cli("job", "stop", first, check=False).returncode == 0)
        until("the weight of one item", lambda: weight_of_items(name) in ((128, 1024), (12, 100)))
        own.cli("job", "stop", second)
        wait_running(own, second, 0)


def test_the_weight_of_an_item_follows_a_service_that_starts_later(tmp_path):
    """A service cannot reserve more than two cores of a smaller machine. The unit test of ItemWeightScale has 32."""
    reserved = 950 * os.cpu_count()
    part = min(1, 2000 / reserved)
    with own_cgroups() as name, Cluster() as cluster:
        own = cluster.ready(client=f'cgroup_parent = "{name}.slice"\ncpu_total_compute = {1000 * os.cpu_count()}\n')
        job = here(own, "-memory", "32M", "sleep 1000", cwd=tmp_path).stdout.strip()
        until("the full weight", lambda: weight_of_items(name) in ((256, 1024), (25, 100)))
        own.cli("job", "run", "-", input=SERVICE % reserved)
        until("the lower weight", lambda: (found := weight_of_items(name)) and abs(found[0] - part * found[1] / 4) <= 1)
        own.cli("job", "stop", "web")
        until("the full weight again", lambda: weight_of_items(name) in ((256, 1024), (25, 100)))
        own.cli("job", "stop", job)
        wait_running(own, job, 0)


def test_the_parent_cgroup_s_cores_and_processes_limit_items_that_share_cores(tmp_path):
    core, root = max(os.sched_getaffinity(0)), Path("/sys/fs/cgroup")
    is_v2 = (root / "cgroup.controllers").exists()
    with own_cgroups() as name, Cluster() as cluster:
        if is_v2:
            (root / "cgroup.subtree_control").write_text("+cpuset +pids")
        for file, value in (("cpuset.cpus", core), ("pids.max", 20)):
            parent = root / ("" if is_v2 else file.split(".")[0]) / f"{name}.slice"
            parent.mkdir(exist_ok=True)
            (parent / file).write_text(str(value))
        own = cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')
        line = "grep Cpus_allowed_list /proc/self/status > {}; cat /proc/self/cgroup >> {}; until test -e go; do sleep 0.1; done"
        job = here(own, "-cpus", "0.5", "-each-line", "-", line, input="a\nb\n", cwd=tmp_path).stdout.strip()
        wait_running(own, job, 2)
        (tmp_path / "go").touch()
        own.cli("job", "wait", job)
        for text in ((tmp_path / item).read_text() for item in "ab"):
            assert text.split()[1] == str(core) and f"/{name}.slice.items/" in text
        forks = submit(own, "-here", "-wait", "--", "sh", "-c", "for n in $(seq 30); do sleep 2 & done; wait")
        assert forks.returncode != 0 and "fork" in forks.stderr


@pytest.mark.parametrize("driver", ["raw_exec", "docker"])
def test_an_item_keeps_about_a_quarter_of_a_contested_core(driver):
    if driver == "docker" and usable(driver):
        pytest.skip(usable(driver))
    core, mark = min(os.sched_getaffinity(0)), os.urandom(4).hex()
    with contextlib.ExitStack() as stack:
        settings = options = ""
        if driver == "docker":
            engine = RealEngine(driver, stack.enter_context(tempfile.TemporaryDirectory()))
            stack.callback(engine.stop)
            engine.load_image()
            settings, options = f'plugin "docker" {{\n config {{\n endpoint = "unix://{engine.socket}"\n}}\n}}\n', f'image = "{IMAGE}"\nnetwork_mode = "none"'
        name = stack.enter_context(own_cgroups())
        own = stack.enter_context(Cluster()).ready(settings, f'cgroup_parent = "{name}.slice"\n')
        own.cli("job", "run", "-", input=BUSY_SERVICE % (driver, options, f"while :; do : service{mark}; done"))
        job = here(own, "--", "/bin/sh", "-c", f"while :; do : item{mark}; done").stdout.strip()
        service, item = (
            int(until(kind, lambda kind=kind: subprocess.run(["pgrep", "-f", f"^/bin/sh -c .* {kind}{mark}"], capture_output=True, check=False).stdout))
            for kind in ("service", "item")
        )
        os.sched_setaffinity(service, {core})
        assert os.sched_getaffinity(item) == {core}

        def ticks(process):
            return sum(map(int, Path(f"/proc/{process}/stat").read_text().rsplit(")", 1)[1].split()[11:13]))
        service_before, item_before = ticks(service), ticks(item)
        until("two seconds of the service's CPU time", lambda: ticks(service) - service_before >= 2 * os.sysconf("SC_CLK_TCK"), 120)
        item_ticks, service_ticks = ticks(item) - item_before, ticks(service) - service_before
        for stopped in (job, "busy"):
            own.cli("job", "stop", stopped)
        # A fifth is expected, and no weighting would give a half. Containers of other tests share the weight of Docker's cgroup, which raises the item's part.
        assert 0.12 < item_ticks / (item_ticks + service_ticks) < (0.4 if driver == "docker" else 0.3), (item_ticks, service_ticks)


def test_default_items_leave_room_and_keep_their_limit(agent, tmp_path):
    job = here(agent, "printenv NOMAD_MEMORY_LIMIT > limit", cwd=tmp_path).stdout.strip()
    assert memory_of(agent, job) == ((MEMORY_MB - 512) // CORES, 2048)
    until("the limit", lambda: (tmp_path / "limit").exists() and (tmp_path / "limit").read_text() == "2048\n")
    assert memory_of(agent, here(agent, "-memory", "1G", "true").stdout.strip()) == (1024, 0)
    # Its limit is 204 MiB, and it reserves less than 200.
    small = ("-wait", "-cpus", "0.1", "--", "dd", "if=/dev/zero", "of=/dev/null", "count=1")
    here(agent, *small, "bs=195M")
    assert "limit 204 MiB" in here(agent, *small, "bs=210M", code=137).stderr


def test_the_advised_fraction_reaches_max_parallel(agent, tmp_path):
    wanted = 3 * CORES
    sweep = ("-max-parallel", str(wanted), "-each-line", "-", "until test -e go; do sleep 0.2; done; : {}")
    first = here(agent, *sweep, input="x\n" * wanted, cwd=tmp_path)
    assert f"only {CORES} of {wanted} items" in first.stderr
    agent.cli("job", "stop", first.stdout.strip())
    second = here(agent, "-cpus", re.search(r"-cpus (0\.\d+)", first.stderr)[1], *sweep, input="x\n" * wanted, cwd=tmp_path)
    assert "only" not in second.stderr
    wait_running(agent, second.stdout.strip(), wanted)
    (tmp_path / "go").touch()
    assert submit(agent, "-attach", second.stdout.strip()).returncode == 0
    third = here(agent, "-cpus", "0.1", "-memory", "2G", *sweep, input="x\n" * wanted, cwd=tmp_path)
    assert "lower -memory." in third.stderr
    assert submit(agent, "-attach", third.stdout.strip()).returncode == 0


def test_resuming_with_another_fraction_scales_the_default_memory(agent):
    job = here(agent, "false").stdout.strip()
    assert submit(agent, "-attach", job).returncode == 1
    assert submit(agent, "-wait", "-cpus", "0.25", "-resume", job).returncode == 1
    assert memory_of(agent, job)[1] == 512


@pytest.mark.parametrize("cpus", ["0", "-1", "1.5", "0.001", "nan", "1e30", "half", ""])
def test_an_invalid_number_of_cores_is_refused(agent, cpus):
    assert "flag -cpus must be" in here(agent, f"-cpus={cpus}", "true", code=2).stderr


def test_a_fraction_needs_here(agent):
    assert "requires -here" in submit(agent, "-driver", "raw_exec", "-cpus", "0.5", "true").stderr
