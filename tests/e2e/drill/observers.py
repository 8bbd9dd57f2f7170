"""What can be seen from outside the cluster: a client's requests, and the text of the status."""

import collections
import dataclasses
import http.client
import itertools
import re
import threading
import time

import netns
from harness import DEADLINE, slowdown

HOST = "shop.example.org"
SECONDS_BETWEEN_ORDERS = 2.5

Attempt = collections.namedtuple("Attempt", "machine began ended error")


def request(address, host, method, script, port=80):
    """Returns the words of a complete response, or an error."""
    connection = http.client.HTTPConnection(address, port, timeout=min(5 * slowdown(), DEADLINE / 3))
    try:
        connection.request(method, f"/cgi-bin/{script}", headers={"Host": host})
        response = connection.getresponse()
        *words, end = response.read().decode().split() or [""]
        return (words, "") if end == "end" else (None, f"status {response.status}")
    except (OSError, http.client.HTTPException) as error:
        return None, repr(error)
    finally:
        connection.close()


class Client:
    """Places orders through every machine, as visitors do who have different DNS records. It also keeps using removed machines."""

    # Several sites may store their orders in one place.
    ids = itertools.count(1)

    def __init__(self, outside, interval=SECONDS_BETWEEN_ORDERS, host=HOST):
        self.outside, self.interval, self.host, self.done, self.threads = outside, interval, host, threading.Event(), []
        self.attempts = []
        # The confirmed orders, by ID.
        self.confirmed = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.done.set()
        for thread in self.threads:
            thread.join()

    def use(self, machine):
        self.threads.append(threading.Thread(target=self.keep_ordering, args=[machine]))
        self.threads[-1].start()

    def keep_ordering(self, machine):
        netns.enter(self.outside.namespace)
        pause = machine.number * 0.7 % self.interval
        while not self.done.wait(pause):
            pause = self.interval
            order, began = next(self.ids), time.time()
            rows, error = self.request(machine, "POST", f"?{order}")
            attempt = Attempt(machine, began, time.time(), error)
            if rows == [order]:
                self.confirmed[order] = attempt
            self.attempts.append(attempt)

    def request(self, machine, method, query=""):
        """Returns the rows of the response, or an error."""
        words, error = request(machine.address, self.host, method, "orders" + query)
        return words and [int(word) for word in words], error

    def stored(self, machine):
        with self.outside.entered():
            return self.request(machine, "GET")[0]

    def forget(self, orders):
        for order in orders:
            del self.confirmed[order]

    def failures(self, since, machines):
        return [one for one in self.attempts if one.error and one.began >= since and one.machine in machines]

    def failing_since(self, machines):
        """Returns the time since which every request through these machines has failed, or None."""
        own = sorted((one for one in self.attempts if one.machine in machines), key=lambda one: one.began)
        failed = list(itertools.takewhile(lambda one: one.error, reversed(own)))
        return failed[-1].began if len(failed) >= len(machines) else None

    def works(self, since, machine):
        """Returns true if the machine has confirmed the last two orders, and both were placed after that time."""
        return [one.error for one in self.attempts if one.machine == machine and one.began >= since][-2:] == ["", ""]

    def longest_gap(self, since):
        """Returns the longest time without a confirmation."""
        times = sorted([since, time.time(), *(one.ended for one in self.attempts if not one.error and one.ended > since)])
        return max(later - earlier for earlier, later in itertools.pairwise(times))


@dataclasses.dataclass
class Problem:
    """An entry of `top`, or the error of a command."""

    name: str
    word: str
    reason: str
    help: str

    def __str__(self):
        return f"{self.name} [{self.word}] {self.reason} | {self.help}"


def problem_of_error(name, text):
    text = " ".join(text.split())
    return Problem(name, "error", text.partition(". ")[0], text)


def problems_in(top):
    """Parses the output of `top -once`."""
    if top.returncode != 0:
        return [problem_of_error("top", top.stderr)]
    if top.stdout.startswith("Nothing needs attention"):
        return []
    found = []
    for entry in re.split(r"\n(?=  \S)", top.stdout.split("  PROBLEMS\n")[1].split("\n\n")[0]):
        title, _, details = entry.partition("\n")
        name, word = re.fullmatch(r"  (.*?)  (.*?)(?: for \S+)?", title).groups()
        reason, _, help_text = " ".join(details.split()).partition("help: ")
        found.append(Problem(name, word, reason.strip(), help_text))
    return found
