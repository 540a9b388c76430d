"""Clients that keep writing while servers restart, and check each reply."""

import contextlib
import itertools
import json
import subprocess
import sys
import threading
import time
from collections.abc import Iterator

import resp
from cluster import die_with_parent, environment_of
from tap import expect, expect_equal, wait_until

# Much longer than a leader's handover takes, and shorter than a client's patience.
WAIT_MAX_S = 3.0
# Clients write without a pause while a server stops, so that it has requests in flight.
PAUSE_S = 0.02


class Counter:
    """
    Adds 1 to a key again and again. An addition that was lost or applied twice shows in the next
    sum.
    """

    def __init__(self, key):
        self.key = key
        self.count = 0
        self.longest_wait = 0.0
        self.error = None
        self.goal = 0  # Until the count reaches this, there are no pauses.
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self):
        try:
            while not self.stopping.is_set():
                before = time.monotonic()
                number = self.add()
                self.longest_wait = max(self.longest_wait, time.monotonic() - before)
                expect_equal(number, self.count + 1, "the sum")
                self.count = number
                if self.count >= self.goal:
                    time.sleep(PAUSE_S)
        except Exception as error:  # pylint: disable=broad-except
            self.error = error

    def add(self):
        """Gives the sum."""
        raise NotImplementedError

    def check(self):
        expect(self.error is None, "%s: %r" % (self.key, self.error))
        expect(self.longest_wait < WAIT_MAX_S, "%s waited for so many seconds:" % self.key,
               self.longest_wait)

    def stop(self):
        self.stopping.set()
        self.thread.join(20)
        expect(not self.thread.is_alive(), "the client does not end")
        self.check()


class ShellCounter(Counter):
    """`kvapp client` of one version. It repeats by itself what had no answer."""

    def __init__(self, binary, key, **variables):
        self.shell = subprocess.Popen(
            [binary, "client", "--json"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, env=environment_of(**variables), preexec_fn=die_with_parent)
        super().__init__(key)

    def add(self):
        self.shell.stdin.write(b"incr %s\n" % self.key.encode())
        self.shell.stdin.flush()
        answer = self.shell.stdout.readline()
        return json.loads(answer).get("number", answer)

    def stop(self):
        super().stop()
        self.shell.communicate()


class RedisCounter(Counter):
    """A client of Redis: when its server ends the connection, it looks and goes on at another."""

    def __init__(self, cluster, key):
        self.servers = itertools.cycle(cluster.servers)
        self.connection = None
        super().__init__(key)

    def connect(self):
        self.connection = resp.Connection(next(self.servers).client_address)
        return int(self.connection.ask("GET", self.key) or 0)

    def add(self):
        while True:
            try:
                if self.connection is None and self.connect() == self.count + 1:
                    return self.count + 1
                return self.ask()
            except (OSError, resp.Closed):
                self.connection = None

    def ask(self):
        return self.connection.ask("INCR", self.key)


class PipelineCounter(RedisCounter):
    """The same between scripts and transactions, which count in another key."""

    SCRIPT = "redis.call('PUBLISH', 'sums', 'one') return redis.call('INCR', KEYS[1])"

    def ask(self):
        other = self.key + "-beside"
        script = ("EVAL", self.SCRIPT, 1, other)
        answers = self.connection.pipeline([
            ("SET", other, 0), script, ("INCR", self.key), script, script,
            ("MULTI",), ("INCR", other), ("GET", other), ("EXEC",), script])
        if any(isinstance(answer, resp.Error) for answer in answers):
            raise resp.Closed("its server stops: %r" % answers)
        number = answers.pop(2)
        expect_equal(answers, [b"OK", 1, 2, 3, b"OK", b"QUEUED", b"QUEUED", [4, b"4"], 5],
                     "replies")
        return number


def wait_for_writes(load: list[Counter], count: int) -> None:
    goals = [counter.count + count for counter in load]
    for counter, goal in zip(load, goals):
        counter.goal = max(counter.goal, goal)
    for counter, goal in zip(load, goals):
        wait_until(lambda: counter.error or counter.count >= goal,  # pylint: disable=W0640
                   20, "writes go on")
        counter.check()


@contextlib.contextmanager
def full_speed(load: list[Counter]) -> Iterator[None]:
    for counter in load:
        counter.goal = sys.maxsize
    wait_for_writes(load, 2)
    yield
    for counter in load:
        counter.goal = 0
