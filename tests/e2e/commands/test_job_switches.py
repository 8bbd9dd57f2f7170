"""Maintenance mode, and suspended schedules."""
import datetime
import os
import signal
import time

from balancer_support import Balancer
from driver_support import job, run, wait_ready
from harness import Cluster, until


def test_maintenance_lasts_until_it_is_switched_off(tmp_path):
    with Cluster() as cluster:
        site = Balancer(cluster)
        agent, page = site.agent, tmp_path / "closed.html"
        for name in ("shop", "blog"):
            site.deploy(name)
        process = site.get("shop", "/pid").body

        def is_closed(text):
            response = site.get("shop", "/any/path")
            return response.status == 503 and text in response.body and response.getheader("Content-Type").startswith("text/html")

        assert "shop.example.org" in agent.cli("maintenance", "on", "shop").stdout
        assert is_closed(b"Down for maintenance") and "Down for maintenance" in site.curl("shop", "/").stdout
        assert site.get("blog").status == 200
        assert "running (maintenance)" in agent.cli("ps", "shop").stdout and "maintenance" not in agent.cli("ps", "blog").stdout
        assert "maintenance" in agent.cli("top", "-once").stdout
        agent.cli("maintenance", "off", "shop")
        assert site.get("shop", "/pid").body == process

        page.write_text("<p>Back at 12:00 ☕</p>")
        agent.cli("maintenance", "on", "-page", str(page), "shop")
        site.submit("shop", version="2")
        agent.api().wait("the update", "/v1/job/shop/deployment", lambda one: one["JobVersion"] == 1 and one["Status"] == "successful")
        assert is_closed(page.read_bytes())

        agent.cli("job", "stop", "shop")
        until("the end", lambda: site.running("shop") == 0)
        agent.cli("system", "gc")
        assert "stopped (maintenance)" in agent.cli("ps", "shop").stdout and is_closed(page.read_bytes())
        # A reboot also ends the load balancer, with the routes that it remembers.
        agent.kill()
        for pid in site.processes():
            os.kill(pid, signal.SIGKILL)
        agent.start()
        wait_ready(agent)
        until("the routes", lambda: site.get("blog").status == 200)
        assert is_closed(page.read_bytes())

        site.submit("shop", version="3")
        agent.cli("maintenance", "off", "shop")
        until("the new version", lambda: site.get("shop").body == b"3")
        agent.cli("maintenance", "on", "shop")
        agent.cli("job", "stop", "-purge", "shop")
        site.deploy("shop", version="4")

        run(agent, job("worker", "raw_exec", {"command": "/bin/sleep", "args": ["1000"]}, "service"))
        assert "none to close" in agent.cli("maintenance", "on", "worker", check=False).stderr
        page.write_text("x" * 70_000)
        assert "the limit is 65536" in agent.cli("maintenance", "on", "-page", str(page), "shop", check=False).stderr


def scheduled(name, argument="1", **periodic):
    request = job(name, "raw_exec", {"command": "/bin/true", "args": [argument]})
    request["Job"]["Periodic"] = {"Enabled": True, "SpecType": "cron", "Specs": ["* * * * * * *"], "Missed": "run_all", **periodic}
    return request


def launch_times(agent, name):
    return sorted(int(one["ID"].rpartition("-")[2]) for one in agent.api().get(f"/v1/jobs?prefix={name}/"))


def test_a_suspended_schedule_starts_nothing_and_makes_up_for_nothing():
    with Cluster() as cluster:
        agent = cluster.ready()
        for name in ("report", "clock"):
            run(agent, scheduled(name))

        def await_seconds(count):
            before = len(launch_times(agent, "clock"))
            until("the other schedule", lambda: len(launch_times(agent, "clock")) >= before + count)

        until("a run", lambda: launch_times(agent, "report"))
        run(agent, scheduled("follower", Specs=[], After=[{"Name": "job.clock"}]))
        until("a run after another", lambda: launch_times(agent, "follower"))
        for name in ("report", "follower"):
            agent.cli("job", "periodic", "suspend", name)
        earlier, followed = launch_times(agent, "report"), launch_times(agent, "follower")
        run(agent, scheduled("report", "2"))
        await_seconds(2)
        agent.kill()
        agent.start()
        wait_ready(agent)
        await_seconds(2)
        assert launch_times(agent, "report") == earlier and "suspended" in agent.cli("ps", "report").stdout
        assert "none (suspended)" in agent.cli("job", "status", "report").stdout
        verdict = agent.api().get("/v1/job/report/verdict")
        assert (verdict["Word"], verdict["Reason"], verdict["Problem"]) == ("paused", "its schedule is suspended", False)
        agent.cli("job", "periodic", "force", "-detach", "report")
        assert len(earlier := launch_times(agent, "report")) > 1

        end = int(time.time()) + 4
        agent.cli("job", "periodic", "suspend", "-until", datetime.datetime.fromtimestamp(end, datetime.UTC).isoformat(), "report")
        assert until("the end of the suspension", lambda: launch_times(agent, "report")[len(earlier):])[0] == end

        agent.cli("job", "periodic", "suspend", "-until", "14d", "report")
        earlier = launch_times(agent, "report")
        await_seconds(2)
        resumed = int(time.time())
        assert "The next run is at" in agent.cli("job", "periodic", "resume", "report").stdout
        assert until("a run", lambda: launch_times(agent, "report")[len(earlier):])[0] >= resumed

        assert launch_times(agent, "follower") == followed
        assert "has passed" in agent.cli("job", "periodic", "suspend", "-until", "2020-01-01", "report", check=False).stderr
        run(agent, job("once", "raw_exec", {"command": "/bin/true"}))
        assert "has no schedule" in agent.cli("job", "periodic", "suspend", "once", check=False).stderr
