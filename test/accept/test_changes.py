"""
A consumer copies all keys by the stream of changes, while a client sends random commands, servers
are killed, snapshots are taken, and the cluster is restored from backups. At each pause the copy
must be equal to the store: the revisions, which come from the stream alone, and the values, which
the consumer reads when the stream names their keys.

KVAPP_SOAK_SECONDS says how long this goes on; by default an hour.
"""

import collections
import os
import random
import shutil
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, path) for path in ("test/lib", "test/redis")]

import commands_script
import request_keys
import resp
from random_requests import Generator
from tap import case, expect, expect_equal, processor_seconds, run

SECONDS = int(os.environ.get("KVAPP_SOAK_SECONDS", "3600"))
ROUND_S = min(20, SECONDS / 12)  # from one fault to the next
STEP_S = 0.2
REQUESTS_PER_STEP = 8
STREAM = b"changes"
DATABASES = [0, 1, 15]  # those that random requests name
OTHER_WRITES = (b"flushdb", b"flushall", b"swapdb", b"move", b"xreadgroup")
# These errors say that the cluster is not ready.
OUTAGES = ("UNKNOWN", "CLUSTERDOWN", "LOADING", "TRYAGAIN")


class Outage(Exception):
    """The requests may have been executed or not."""


class Link:
    """A connection to any running server."""

    def __init__(self, cluster):
        self.cluster, self.connection = cluster, None

    def send(self, requests):
        try:
            self.connection = self.connection or resp.Connection(
                random.choice(self.cluster.running).client_address, 30)
            replies = self.connection.pipeline(requests)
            if not any(isinstance(reply, resp.Error) and reply.code in OUTAGES
                       for reply in replies):
                return replies
        except (OSError, resp.Closed, resp.NoAnswer):
            pass
        self.close()
        raise Outage()

    def insist(self, requests):
        """For requests that may be repeated."""
        for _ in range(300):
            try:
                return self.send(requests)
            except Outage:
                time.sleep(0.2)
        raise AssertionError("no answer to %r" % requests[:3])

    def close(self):
        if self.connection is not None:
            self.connection.close()
        self.connection = None

    def keys(self):
        """Returns {(database, key): revision}."""
        found = {}
        for database in DATABASES:
            keys = self.insist([["SELECT", database], ["KEYS", "*"]])[1]
            revisions = self.insist([["SELECT", database]] + [["KV.REVISION", key] for key in keys])
            found.update({(database, key): revision
                          for key, revision in zip(keys, revisions[1:]) if revision is not None})
        del found[0, STREAM]
        return found

    def values(self, places):
        requests = [request for database, key in places
                    for request in (["SELECT", database], ["DUMP", key], ["PEXPIRETIME", key])]
        replies = self.insist(requests)
        return {place: tuple(replies[3 * at + 1:3 * at + 3]) for at, place in enumerate(places)}


class Consumer:
    """The member of a consumer group. It acknowledges a change when its copy has it."""

    def __init__(self, cluster):
        self.link = Link(cluster)
        self.revisions, self.values = {}, {}
        self.last = (0, 0)
        self.events = collections.Counter()

    def move(self, target):
        """Puts each key into the database that `target` returns for it, or None."""
        self.revisions, self.values = (
            {(target(database), key): value for (database, key), value in copy.items()
             if target(database) is not None} for copy in (self.revisions, self.values))

    def apply(self, fields):
        database, event, key = int(fields[b"db"]), fields[b"event"], fields[b"key"]
        self.events[event.decode()] += 1
        if event == b"reset":
            self.revisions, self.values = self.link.keys(), {}
        elif event in (b"flushdb", b"flushall"):
            self.move(lambda number: None if database in (number, -1) else number)
        elif event == b"swapdb":
            other = int(fields[b"with"])
            self.move(lambda number: {database: other, other: database}.get(number, number))
        else:
            self.values.pop((database, key), None)
            self.revisions[database, key] = int(fields[b"revision"])
            if fields[b"revision"] == b"0":
                del self.revisions[database, key]

    def read(self, start):
        reply = self.link.send([["SELECT", 0], ["XREADGROUP", "GROUP", "copy", "me", "COUNT", 1000,
                                                "STREAMS", STREAM, start]])[1]
        expect(not isinstance(reply, resp.Error), "XREADGROUP", reply)
        entries = reply[0][1] if reply else []
        for name, fields in entries:
            number = tuple(int(part) for part in name.split(b"-"))
            if number > self.last:  # A restored group gets old changes again.
                self.apply(dict(zip(fields[::2], fields[1::2])))
                self.last = number
        if entries:
            self.link.send([["SELECT", 0], ["XACK", STREAM, "copy"] + [e[0] for e in entries]])
        return len(entries)

    def catch_up(self):
        """Returns how many changes there were. Those of a lost reply are pending: they go first."""
        count = 0
        while True:
            try:
                found = self.read("0") or self.read(">")
            except Outage:
                time.sleep(0.2)
                continue
            if found == 0:
                break
            count += found
        self.values.update(self.link.values([place for place in self.revisions
                                             if place not in self.values]))
        return count


class Writer:
    def __init__(self, cluster):
        self.cluster, self.link = cluster, Link(cluster)
        self.make = Generator(random.Random(random.random()))
        self.count = 0

    def command(self):
        while True:
            words = self.make.request()
            name = words[0].lower()
            if name != b"watch" and (request_keys.knows(name) or name in OTHER_WRITES):
                return words

    def requests(self):
        key = random.choice(["soon:1", "soon:2", "a", "hash"])
        return random.choices([
            lambda: [self.command()],
            lambda: [["MULTI"], self.command(), self.command(), ["EXEC"]],
            lambda: [commands_script.request(self.make)],
            lambda: [["SET", key, "v", "PX", random.randrange(1, 500)]],
            lambda: [["HSETEX", key, "PX", random.randrange(1, 500), "FIELDS", 1, "soon", "v"]],
        ], [20, 2, 2, 1, 1])[0]()

    def step(self):
        requests = [request for _ in range(REQUESTS_PER_STEP) for request in self.requests()]
        self.count += len(requests)
        try:
            self.link.send([["SELECT", random.choice([0, 0] + DATABASES)]] + requests)
        except Outage:
            pass


def compare(consumer):
    """Keys may still expire, so a comparison only counts if the stream had nothing new after it."""
    while True:
        consumer.catch_up()
        revisions = consumer.link.keys()
        values = consumer.link.values(list(revisions))
        if consumer.catch_up() == 0:
            expect_equal(consumer.revisions, revisions, "revisions")
            expect_equal([place for place in values if values[place] != consumer.values[place]], [],
                         "keys with other values")
            return len(revisions)


def succeed(done):
    expect_equal(done.returncode, 0, "exit status, with %r" % done.stderr)


def restore(env, cluster, path):
    for server in cluster.running:
        server.kill()
    for server in cluster.servers:
        shutil.rmtree(server.data)
        succeed(env.run("restore", path, "--node-id", str(server.id), "--cluster", cluster.text,
                        "--data-dir", server.data))
    cluster.start()


def kill_all(cluster):
    for server in cluster.running:
        server.kill()
    cluster.start(wait=False)


@case(timeout=SECONDS + 120)
def a_copy_by_the_stream_is_equal_to_the_store(env):
    cluster = env.cluster()
    writer, consumer = Writer(cluster), Consumer(cluster)
    backup = os.path.join(env.folder, "backup")
    writer.link.insist([["CONFIG", "SET", "changes-stream", STREAM, "changes-stream-length", 5000],
                        ["XGROUP", "CREATE", STREAM, "copy", "0"]])
    faults = [
        lambda: succeed(env.client(cluster, "backup", backup, "--force")),
        lambda: cluster.wait_leader().kill(),
        lambda: succeed(env.client(cluster, "snapshot")),
        lambda: kill_all(cluster),
        lambda: random.choice(cluster.running).kill(),
        lambda: restore(env, cluster, backup),
    ]
    started = time.monotonic()
    rounds = compared = 0
    while time.monotonic() < started + SECONDS:
        steps = int(ROUND_S / STEP_S) + 1
        for step in range(steps):
            writer.step()
            if step == steps // 2:
                faults[rounds % len(faults)]()
            if random.random() < 0.3:
                consumer.catch_up()
            time.sleep(STEP_S)
        compared += compare(consumer)
        for server in cluster.servers:
            if not server.running:
                server.start()
        cluster.wait_equal(60)
        rounds += 1
    expect_equal(consumer.events["reset"], 1 + rounds // len(faults), "resets")
    cluster.stop()
    print("# %d requests, %d changes with %d kinds of events, %d faults of which %d restores"
          % (writer.count, sum(consumer.events.values()), len(consumer.events), rounds,
             rounds // len(faults)))
    print("# %d keys in %d comparisons, all equal; %.2f processors"
          % (compared, rounds, processor_seconds() / (time.monotonic() - started)))


run()
