"""Servers as real processes in network namespaces, under partitions, kill -9 and SIGSTOP; what clients saw is judged by the simulator's
checker. The short form runs wherever namespaces can be made; NL_LONG=1 runs five servers under 200 faults.
"""
import http.client
import json
import os
import random
import shutil
import subprocess
import sys
import threading
import time

import pytest

from harness import until
from netns import SIM, Clients, Connection, History, NetCluster, enter, run, why_not

LONG = os.environ.get("NL_LONG") == "1"
MISSING = why_not() or (None if os.path.exists(SIM) else f"the checker {SIM} is not built")
pytestmark = pytest.mark.skipif(MISSING is not None, reason=str(MISSING))


def founded(cluster, count):
    cluster.start_servers(count)
    return cluster.leader()


class Nemesis:
    """One fault after the other, each for a moment, by a seed."""

    KINDS = ("leader apart", "follower apart", "deaf leader", "mute leader", "bridge", "kill leader", "kill follower", "stop leader",
             "stop all", "kill all")

    def __init__(self, cluster, seed, kinds=KINDS):
        self.cluster = cluster
        self.chance = random.Random(seed)
        self.kinds = kinds

    def strike(self):
        cluster, chance = self.cluster, self.chance
        servers = list(cluster.servers)
        leader = cluster.leader()
        others = [s for s in servers if s is not leader]
        kind = chance.choice(self.kinds)
        span = chance.uniform(0.6, 2.0)
        if kind == "leader apart":
            cluster.part([leader], others)
        elif kind == "follower apart":
            cluster.part([others[0]], [s for s in servers if s is not others[0]])
        elif kind == "deaf leader":
            for other in others:
                cluster.cut(leader, other)
        elif kind == "mute leader":
            for other in others:
                cluster.cut(other, leader)
        elif kind == "bridge":
            half = len(others) // 2 or 1
            cluster.part(others[:half], others[half:])
        elif kind == "hand on":
            end = time.monotonic() + 2 * span
            while time.monotonic() < end:
                cluster.hand_on(cluster.leader(), chance.choice(servers))
                time.sleep(chance.uniform(0.02, 0.3))
            return kind
        elif kind.startswith("kill"):
            victims = {"kill leader": [leader], "kill follower": [others[0]], "kill all": servers}[kind]
            for victim in victims:
                victim.popen.kill()
            for victim in victims:
                victim.kill()
            time.sleep(span if kind != "kill all" else 0)
            for victim in victims:
                victim.start()
            return kind
        else:
            victims = [leader] if kind == "stop leader" else servers
            for victim in victims:
                victim.pause()
            time.sleep(span)
            for victim in victims:
                victim.resume()
            return kind
        time.sleep(span)
        cluster.heal()
        return kind


def test_histories_under_faults_are_linearizable():
    count, rounds = (5, 200) if LONG else (3, 7)
    with NetCluster() as cluster:
        founded(cluster, count)
        history = History()
        clients = Clients(cluster, history)
        nemesis = Nemesis(cluster, int(os.environ.get("NL_SEED", "1")))
        struck = []
        for _ in range(rounds):
            struck.append(nemesis.strike())
            before = history.acknowledged
            until("writes to go on after " + struck[-1], lambda: history.acknowledged > before + 20, 60)
        clients.end()
        print(f"{struck}: {history.check(cluster.folder)}")
        assert history.acknowledged > 20 * rounds


class BusyLoops:
    """Processes that take all the time they get. Each ends by itself, should nobody be left to end it."""

    def __init__(self, count, seconds):
        loop = f"import time\nend = time.monotonic() + {seconds}\nwhile time.monotonic() < end: pass"
        self.processes = [subprocess.Popen([sys.executable, "-c", loop]) for _ in range(count)]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait()


def test_histories_are_linearizable_beside_busy_loops():
    """NL_RUNS short histories on three servers whose threads get unequal shares of processors that others want, too. In each the leadership
    goes round, or one fault strikes."""
    runs = int(os.environ.get("NL_RUNS", "3"))
    loops = int(os.environ.get("NL_LOOPS", str(os.cpu_count() or 1)))
    kinds = ("hand on", "hand on", "hand on", "leader apart", "deaf leader", "stop leader", "stop all")
    with NetCluster() as cluster, BusyLoops(loops, 120 + 30 * runs):
        founded(cluster, 3)
        nemesis = Nemesis(cluster, int(os.environ.get("NL_SEED", "1")), kinds)
        for run_ in range(runs):
            for server in cluster.servers:
                server.share(nemesis.chance.choice((0, 0, 5, 10)), last=nemesis.chance.choice(("applier", "")))
            history = History()
            clients = Clients(cluster, history, prefix=f"run{run_}-")
            until("writes to begin", lambda h=history: h.acknowledged > 20)
            kind = nemesis.strike()
            goal = history.acknowledged + 50
            until("writes to go on after " + kind, lambda h=history, g=goal: h.acknowledged > g)
            clients.end()
            print(f"run {run_}, {kind}: {history.check(cluster.folder)}", flush=True)
        for server in cluster.servers:
            server.share(0)


def read_stale_after_stop(cluster, leader, path):
    """Wakes the stopped leader; the first answer of a default read on a connection that was open before."""
    answers = []
    opened = threading.Event()
    go = threading.Event()

    def reader():
        enter(leader.namespace)
        link = Connection(20.0)
        link.call("GET", path)
        opened.set()
        go.wait()
        try:
            answers.append(link.call("GET", path))
        except (OSError, http.client.HTTPException) as error:
            answers.append(error)
    thread = threading.Thread(target=reader)
    thread.start()
    opened.wait(20)
    return thread, go, answers


def test_a_leader_that_was_stopped_gives_no_stale_answer():
    with NetCluster() as cluster:
        leader = founded(cluster, 3)
        others = [s for s in cluster.servers if s is not leader]
        assert put(cluster, leader, "one", "before") == 200
        for round_ in range(5):
            thread, go, answers = read_stale_after_stop(cluster, leader, "/v1/namespace/one")
            leader.pause()
            second = cluster.leader(others)
            fresh = f"after{round_}"
            until("the others to take a write", lambda: put(cluster, second, "one", fresh) == 200)
            go.set()  # The request lies in the stopped leader's socket when it wakes.
            time.sleep(0.05)
            leader.resume()
            thread.join()
            status, body = answers[0]
            assert status != 200 or json.loads(body)["Description"] == fresh, f"stale after {round_}: {body}"
            leader = cluster.leader()
            others = [s for s in cluster.servers if s is not leader]


class JobClients:
    """Threads that register, stop, purge, scale and dispatch jobs and write variables through each server. What a route answers is part
    of the history, also when it says that there was nothing to do: each job, count and variable is one value of sim/history.h."""

    KEYS = 3

    def __init__(self, cluster, history):
        self.history, self.stop = history, threading.Event()
        self.dispatched, self.lock = set(), threading.Lock()
        self.threads = [threading.Thread(target=self.work, args=(server, 1000 + n * 100 + server.number))
                        for server in cluster.servers for n in range(3)]
        for thread in self.threads:
            thread.start()

    @staticmethod
    def job(name, value, more=None):
        return json.dumps({"Job": {
            "ID": name, "Name": name, "Type": "batch", "Datacenters": ["*"], "Meta": {"v": value}, **(more or {}),
            "TaskGroups": [{"Name": "g", "Count": 1, "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}}]}]}})

    def register(self, link, chance):
        name, value = f"job{chance.randrange(self.KEYS)}", f"v{next(self.history.counter)}"
        return "put", name, value, link.call("PUT", "/v1/jobs", self.job(name, value)), lambda _: ""

    def halt(self, link, chance):
        name = f"job{chance.randrange(self.KEYS)}"
        return "put", name, "", link.call("DELETE", f"/v1/job/{name}"), lambda _: ""

    def purge(self, link, chance):
        name = f"purged{chance.randrange(self.KEYS)}"
        return "delete", name, "", link.call("DELETE", f"/v1/job/{name}?purge=true"), lambda body: "ok" if body["EvalID"] else "no"

    def renew(self, link, chance):
        name, value = f"purged{chance.randrange(self.KEYS)}", f"v{next(self.history.counter)}"
        return "put", name, value, link.call("PUT", "/v1/jobs", self.job(name, value)), lambda _: ""

    def scale(self, link, chance):
        name, count = f"scaled{chance.randrange(self.KEYS)}", next(self.history.counter)
        body = json.dumps({"Count": count, "Target": {"Group": "g"}})
        return "put", name, str(count), link.call("PUT", f"/v1/job/{name}/scale", body), lambda _: ""

    def look(self, link, chance):
        name = f"{chance.choice(['job', 'purged', 'scaled'])}{chance.randrange(self.KEYS)}"

        def value(job):
            if name.startswith("scaled"):
                return str(job["TaskGroups"][0]["Count"])
            return "" if job["Stop"] else job["Meta"]["v"]
        return "get", name, "", link.call("GET", f"/v1/job/{name}"), value

    def write(self, link, chance):
        name, value = f"var{chance.randrange(self.KEYS)}", f"v{next(self.history.counter)}"
        body = json.dumps({"Path": name, "Items": {"v": value}})
        return "put", name, value, link.call("PUT", f"/v1/var/{name}", body), lambda _: ""

    def forget(self, link, chance):
        name = f"var{chance.randrange(self.KEYS)}"
        return "put", name, "", link.call("DELETE", f"/v1/var/{name}"), lambda _: ""

    def read(self, link, chance):
        name = f"var{chance.randrange(self.KEYS)}"
        return "get", name, "", link.call("GET", f"/v1/var/{name}"), lambda body: body["Items"]["v"]

    def dispatch(self, link, _):
        status, body = link.call("PUT", "/v1/job/template/dispatch", "{}")
        if status == 200:
            with self.lock:
                self.dispatched.add(json.loads(body)["DispatchedJobID"])
        return None

    def work(self, server, client):
        enter(server.namespace)
        link, chance = Connection(3.0), random.Random(client)
        actions = [self.register, self.halt, self.purge, self.renew, self.scale, self.look, self.look, self.write, self.forget, self.read,
                   self.dispatch]
        while not self.stop.is_set():
            action = chance.choice(actions)
            names = Names(link)
            begin = time.monotonic_ns()
            try:
                done = action(names, chance)
            except (OSError, http.client.HTTPException):
                if names.change:
                    self.history.add(client, *names.change, begin, None)
                self.stop.wait(0.05)
                continue
            if done is None:
                continue
            kind, key, value, (status, body), result = done
            if status in (200, 204) or (kind == "get" and status == 404):
                told = result(json.loads(body) if body else None) if status != 404 else ""
                self.history.add(client, kind, key, value, begin, time.monotonic_ns(), told)
            else:
                if kind != "get":
                    self.history.add(client, kind, key, value, begin, None)
                self.stop.wait(0.05)

    def end(self):
        self.stop.set()
        for thread in self.threads:
            thread.join()


class Names:
    """Keeps what a call was about, for one that ends without an answer: it may have been carried out."""

    def __init__(self, link):
        self.link, self.change = link, None

    def call(self, method, path, body=None):
        key = path.split("?", 1)[0].split("/")[3] if path.startswith(("/v1/job/", "/v1/var/")) else None
        given = json.loads(body) if body else {}
        if path == "/v1/jobs":
            self.change = ("put", given["Job"]["ID"], given["Job"]["Meta"]["v"])
        elif path.endswith("/scale"):
            self.change = ("put", key, str(given["Count"]))
        elif method == "PUT" and "Items" in given:
            self.change = ("put", key, given["Items"]["v"])
        elif method == "DELETE":
            self.change = ("delete" if "purge" in path else "put", key, "")
        return self.link.call(method, path, body)


def test_no_answer_about_a_job_is_lost_when_the_leader_is_stopped_and_woken():
    rounds = 100 if LONG else 6
    with NetCluster() as cluster:
        leader = founded(cluster, 3)
        history = History()
        ready = []

        def prepare():
            enter(leader.namespace)
            link = Connection(10.0)
            for n in range(JobClients.KEYS):
                begin = time.monotonic_ns()
                ready.append(link.call("PUT", "/v1/jobs", JobClients.job(f"scaled{n}", "x"))[0])
                history.add(1, "put", f"scaled{n}", "1", begin, time.monotonic_ns())
            ready.append(link.call("PUT", "/v1/jobs", JobClients.job("template", "x", {"ParameterizedJob": {"Payload": "optional"}}))[0])
        thread = threading.Thread(target=prepare)
        thread.start()
        thread.join()
        assert ready == [200] * (JobClients.KEYS + 1)
        clients = JobClients(cluster, history)
        for _ in range(rounds):
            goal = history.acknowledged + 60
            until("work to go on", lambda: history.acknowledged >= goal, 60)
            leader = cluster.leader()
            leader.pause()
            cluster.leader([s for s in cluster.servers if s is not leader])
            goal = history.acknowledged + 30
            until("the others to work", lambda: history.acknowledged >= goal, 60)
            leader.resume()
        clients.end()
        children = json.loads(until("the children", lambda: cluster.ask(cluster.leader(), "/v1/jobs?prefix=template/", 10.0)))
        missing = clients.dispatched - {child["ID"] for child in children}
        assert clients.dispatched and not missing, missing
        print(f"{rounds} stops: {history.check(cluster.folder)}")


def put(cluster, server, key, value, timeout=6.0):
    out = []

    def work():
        enter(server.namespace)
        try:
            out.append(Connection(timeout).call("PUT", "/v1/namespace", json.dumps({"Name": key, "Description": value}))[0])
        except (OSError, http.client.HTTPException):
            out.append(0)
    thread = threading.Thread(target=work)
    thread.start()
    thread.join()
    return out[0]


def test_nothing_acknowledged_is_lost_when_all_are_killed_under_load():
    rounds = 20
    with NetCluster() as cluster:
        founded(cluster, 3)
        history = History()
        for round_ in range(rounds):
            cluster.leader()
            clients = Clients(cluster, history, keys=16, per_server=3)
            goal = history.acknowledged + 300
            until("three hundred acknowledged operations", lambda: history.acknowledged >= goal, 60)
            for server in cluster.servers:
                server.popen.kill()
            for server in cluster.servers:
                server.kill()
            clients.end()
            for server in cluster.servers:
                server.start()
        leader = cluster.leader()
        # What is there now is the end of every history.
        for key in range(16):
            begin = time.monotonic_ns()
            body = until("a read", lambda k=key: cluster.ask(leader, f"/v1/namespace/k{k}"))
            history.add(9999, "get", f"k{key}", "", begin, time.monotonic_ns(), json.loads(body)["Description"])
        print(f"{rounds} rounds: {history.check(cluster.folder)}")


def test_a_full_disk_refuses_writes_and_recovers():
    with NetCluster() as cluster:
        disk = os.path.join(cluster.folder, "server1")
        os.makedirs(disk)
        run("mount", "-t", "tmpfs", "-o", "size=160m", "tmpfs", disk)
        try:
            leader = founded(cluster, 1)
            assert put(cluster, leader, "a", "1") == 200
            ballast = os.path.join(disk, "ballast")
            subprocess.run(["dd", "if=/dev/zero", f"of={ballast}", "bs=1M", "count=150"], capture_output=True, check=False)
            until("a write to be refused", lambda: put(cluster, leader, "b", "2") not in (0, 200), 30)
            # Reads go on, the server lives.
            assert cluster.ask(leader, "/v1/namespace/a") and leader.alive()

            def causes():
                return [one["Verdict"]["Cause"] for one in json.loads(cluster.ask(leader, "/v1/overview"))["Problems"] or []]
            until("the problem", lambda: causes() == ["server-disk-full"])
            os.unlink(ballast)
            until("writes to be taken again", lambda: put(cluster, leader, "c", "3") == 200, 30)
            assert causes() == []
            leader.kill()
            leader.start()
            cluster.leader()
            assert cluster.ask(leader, "/v1/namespace/c")
            # It also starts after a crash on a disk without a free byte.
            assert put(cluster, leader, "d", "4") == 200
            leader.kill()
            subprocess.run(["dd", "if=/dev/zero", f"of={ballast}", "bs=4k"], capture_output=True, check=False)
            leader.start()
            until("a read", lambda: cluster.ask(leader, "/v1/namespace/d?stale"))
        finally:
            for server in cluster.servers:
                server.kill()
            run("umount", disk)


def test_a_wiped_server_comes_back_as_a_new_member():
    with NetCluster() as cluster:
        leader = founded(cluster, 3)
        victim = next(s for s in cluster.servers if s is not leader)

        def members():
            answer = cluster.ask(cluster.leader(), "/v1/operator/raft/configuration")
            return {m["Address"]: m for m in json.loads(answer)["Servers"]} if answer else {}
        before = until("three members", lambda: members() if len(members()) == 3 else None)
        victim.kill()
        shutil.rmtree(victim.data_dir)
        victim.start()
        place = f"{victim.address}:4647"

        def replaced():
            now = members()
            return place in now and now[place]["ID"] != before[place]["ID"] and now[place]["Voter"] and len(now) == 3
        until("the wiped server to be a voter again, under a new id", replaced, 60)
        until("a write with the new member", lambda: put(cluster, cluster.leader(), "after", "wipe") == 200)
