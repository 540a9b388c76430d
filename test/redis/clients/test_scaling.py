"""
No quadratic work on the main thread. Each case does something with N clients, keys or requests and
with six times as many, and compares the server's CPU time. That is about six times as much if the
work is linear, and 36 times if it is quadratic. CPU time hardly depends on the load of the machine.
"""

import contextlib
import os
import resource
import sys
from collections.abc import Callable, Iterator
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import Environment, Server
from tap import Skip, case, expect, expect_equal, release_of, run, wait_until

FACTOR = 6
RATIO_MAX = 15
NEGLIGIBLE_S = 0.1
ATTEMPTS = 3
FILES = 8000


class Scenario:
    """A new server, the connection of its operator, and the CPU time of each measured step."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.connections: list[resp.Connection] = []
        self.operator = self.connect(1)[0]
        self.seconds: dict[str, float] = {}

    def connect(self, count: int) -> list[resp.Connection]:
        clients = []
        for _ in range(count):
            clients.append(resp.Connection(self.server.client_address, timeout=60))
            clients[-1].ask("PING")
        self.connections += clients
        return clients

    def wait_for(self, field: str, count: int) -> None:
        line = b"%s:%d\r" % (field.encode(), count)
        wait_until(lambda: line in self.operator.ask("INFO", "clients"), 60, str(line))

    def block(self, clients: list[resp.Connection], *words: Any) -> None:
        """Each request arrives in a turn of its own."""
        for client in clients:
            client.send(resp.encode(*words))
            self.operator.ask("PING")
        self.wait_for("blocked_clients", len(clients))

    @contextlib.contextmanager
    def measure(self, step: str) -> Iterator[None]:
        before = self.server.cpu_seconds()
        yield
        self.seconds[step] = self.server.cpu_seconds() - before


Steps = Callable[[Scenario, int], None]


def play(env: Environment, steps: Steps, count: int) -> dict[str, float]:
    scenario = Scenario(env.cluster(size=1).wait_settled())
    try:
        steps(scenario, count)
    finally:
        scenario.server.kill()
        for connection in scenario.connections:
            connection.close()
    return scenario.seconds


def check_linear(env: Environment, steps: Steps, count: int) -> None:
    """A step has to pass in one attempt. Noise is rare, and quadratic work fails every time."""
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if files_max < FILES:
        raise Skip("this needs %d open files" % FILES)
    resource.setrlimit(resource.RLIMIT_NOFILE, (FILES, files_max))
    passed: set[str] = set()
    for _ in range(ATTEMPTS):
        few, many = play(env, steps, count), play(env, steps, FACTOR * count)
        for step, seconds in many.items():
            print("# %s: %.3f s and %.3f s" % (step, few[step], seconds))
            if seconds <= max(NEGLIGIBLE_S, RATIO_MAX * few[step]):
                passed.add(step)
        if passed == set(many):
            return
    expect(False, "these steps take more than linear time:", set(many) - passed)


def linear_case(count: int, only: str | None = "uring") -> Callable[[Steps], None]:
    """Registers a case. Only closing connections depends on the backend."""
    def register(steps: Steps) -> None:
        def check(env: Environment) -> None:
            check_linear(env, steps, count)
        check.__name__ = steps.__name__
        case(timeout=120, only=only)(check)
    return register


@linear_case(1000, only=None)
def listing_and_killing_clients_take_linear_time(scenario: Scenario, count: int) -> None:
    operator, clients = scenario.operator, scenario.connect(count)
    ids = [client.ask("CLIENT", "ID") for client in clients]
    addresses = ["%s:%d" % client.socket.getsockname() for client in clients]
    some = count // 10
    with scenario.measure("INFO for each client"):
        operator.pipeline([("INFO", "clients")] * count)
    with scenario.measure("CLIENT LIST ID"):
        expect_equal(len(operator.ask("CLIENT", "LIST", "ID", *ids, *ids).splitlines()), count)
    with scenario.measure("CLIENT KILL ID"):
        replies = operator.pipeline([("CLIENT", "KILL", "ID", one) for one in ids[:some]])
    with scenario.measure("CLIENT KILL ADDR"):
        replies += operator.pipeline([("CLIENT", "KILL", "ADDR", one) for one in addresses[-some:]])
    expect_equal(replies, [1] * 2 * some, "killed clients")
    with scenario.measure("CLIENT KILL TYPE"):
        expect_equal(operator.ask("CLIENT", "KILL", "TYPE", "NORMAL"), count - 2 * some)
        scenario.wait_for("connected_clients", 1)


@linear_case(700)
def pausing_and_evicting_clients_take_linear_time(scenario: Scenario, count: int) -> None:
    operator, clients = scenario.operator, scenario.connect(count)
    operator.ask("CLIENT", "NO-EVICT", "ON")
    operator.ask("CLIENT", "PAUSE", 1000000, "WRITE")
    with scenario.measure("paused writes"):
        scenario.block(clients, "SET", "key", "x" * 4000)
    with scenario.measure("maxmemory-clients"):
        operator.ask("CONFIG", "SET", "maxmemory-clients", 200000)
        wait_until(lambda: len(operator.ask("CLIENT", "LIST").splitlines()) < 60, 60, "evictions")


@linear_case(250)
def consumers_of_one_group_take_linear_time(scenario: Scenario, count: int) -> None:
    operator, clients = scenario.operator, scenario.connect(count)
    operator.ask("XGROUP", "CREATE", "jobs", "group", 0, "MKSTREAM")
    with scenario.measure("blocking"):
        scenario.block(clients, "XREADGROUP", "GROUP", "group", "worker", "COUNT", 1, "BLOCK", 0,
                       "STREAMS", "jobs", ">")
    with scenario.measure("serving"):
        operator.pipeline([("XADD", "jobs", "*", "job", 1)] * count)
        jobs = {client.receive()[0][1][0][0] for client in clients}
    expect_equal(len(jobs), count, "different jobs")


@linear_case(1000)
def waiting_for_many_streams_takes_linear_time(scenario: Scenario, count: int) -> None:
    operator, client = scenario.operator, scenario.connect(1)[0]
    different = [b"stream %d" % number for number in range(count)]
    operator.pipeline([("XGROUP", "CREATE", key, "group", "$", "MKSTREAM") for key in different])
    for step, command, keys, after in (
            ("XREADGROUP", ("XREADGROUP", "GROUP", "group", "worker"), different, ">"),
            ("XREAD", ("XREAD",), different, "$"),
            ("XREAD of one stream", ("XREAD",), different[:1] * 5 * count, "$")):
        with scenario.measure(step):
            scenario.block([client], *command, "BLOCK", 0, "STREAMS", *keys, *[after] * len(keys))
            operator.ask("XADD", keys[-1], "*", "field", 1)
            expect_equal(client.receive()[0][0], keys[-1], "the stream with the entry")


@linear_case(4000)
def a_pipeline_of_many_batches_takes_linear_time(scenario: Scenario, count: int) -> None:
    """Each WATCH begins a batch. The requests have almost a megabyte."""
    requests = [("WATCH", "k"), ("UNWATCH",)] * count
    with scenario.measure("pipeline"):
        expect_equal(scenario.operator.pipeline(requests), [b"OK"] * 2 * count)


@linear_case(5000)
def long_rules_and_patterns_are_refused_in_linear_time(scenario: Scenario, count: int) -> None:
    words = ["~%d*" % number for number in range(count)]
    for request in (("ACL", "SETUSER", "user", *words), ("CONFIG", "GET", *words),
                    ("COMMAND", "LIST", "FILTERBY", "PATTERN", "".join(words)),
                    ("PUBSUB", "CHANNELS", "".join(words) * 3)):
        with scenario.measure(" ".join(request[:2])):
            reply = scenario.operator.ask(*request)
        expect(isinstance(reply, resp.Error), "an error:", request[:2], reply)


@linear_case(500)
def changing_users_takes_linear_time(scenario: Scenario, count: int) -> None:
    clients = scenario.connect(count)
    with scenario.measure("ACL SETUSER"):
        for number, client in enumerate(clients):
            scenario.operator.ask("ACL", "SETUSER", f"user{number}", "on", "nopass", "+@all")
            expect_equal(client.ask("AUTH", f"user{number}", "any"), b"OK")
    with scenario.measure("ACL DELUSER"):
        for number in range(count):
            scenario.operator.ask("ACL", "DELUSER", f"user{number}")
        scenario.wait_for("connected_clients", 1)


@linear_case(500)
def editing_a_long_string_takes_linear_time(scenario: Scenario, count: int) -> None:
    operator = scenario.operator
    operator.ask("SET", "string", b"\0" * 300 * count)
    edits = [edit for at in range(count) for edit in (
        ("SETBIT", "string", 80 * at, 1), ("BITFIELD", "string", "INCRBY", "u8", 80 * at, 1),
        ("SETRANGE", "string", 10 * at, "abc"), ("EXPIRE", "string", 1000 + at))]
    with scenario.measure("EXEC"):
        expect_equal(len(operator.pipeline([("MULTI",), *edits, ("EXEC",)])[-1]), len(edits))


@linear_case(5000)
def watching_keys_takes_linear_time(scenario: Scenario, count: int) -> None:
    with scenario.measure("WATCH and EXEC"):
        replies = scenario.operator.pipeline(
            [("WATCH", *range(count)), ("MULTI",), ("INCR", "n"), ("EXEC",)])
    expect_equal(replies[-1], [1], "the transaction")


@linear_case(1000)
def publishing_to_many_patterns_takes_linear_time(scenario: Scenario, count: int) -> None:
    operator, client = scenario.operator, scenario.connect(1)[0]
    for form in ("user:%d:*", "*:%d:seen", "application:*:%d:[ab]*"):
        with scenario.measure(form):
            client.send(resp.encode("PSUBSCRIBE", *[form % number for number in range(count)]))
            expect_equal({client.receive()[0] for _ in range(count)}, {b"psubscribe"})
            channel = form.replace("[ab]", "a").replace("*", "x")
            operator.pipeline([("PUBLISH", channel % number, "") for number in range(count)])
            expect_equal([client.receive()[1].decode() for _ in range(count)],
                         [form % number for number in range(count)], "the matching patterns")


@linear_case(400)
def waking_many_clients_takes_linear_time(scenario: Scenario, count: int) -> None:
    operator, clients = scenario.operator, scenario.connect(count)
    scenario.block(clients, "BLPOP", "other", "list", 0)
    with scenario.measure("writes of another type"):
        for _ in range(count // 4):
            operator.ask("SET", "other", 1)
    with scenario.measure("BLPOP"):
        operator.ask("RPUSH", "list", *range(count))
        expect_equal({int(client.receive()[1]) for client in clients}, set(range(count)))
    scenario.block(clients, "XREAD", "COUNT", 1, "BLOCK", 0, "STREAMS", "a", "b", "$", "$")
    with scenario.measure("XREAD"):
        writes = [("XADD", key, "*", "field", 1) for key in "ab"] * 3 * count
        operator.pipeline([("MULTI",), *writes, ("EXEC",)])
        expect_equal({client.receive()[0][0] for client in clients}, {b"a"}, "the stream")


@linear_case(2000)
def tracking_many_prefixes_takes_linear_time(scenario: Scenario, count: int) -> None:
    operator, client = scenario.operator, scenario.connect(1)[0]
    keys = [b"user:%d:" % number for number in range(count)]
    client.ask("HELLO", 3)
    with scenario.measure("CLIENT TRACKING"):
        prefixes = [word for key in keys for word in ("PREFIX", key)]
        expect_equal(client.ask("CLIENT", "TRACKING", "ON", "BCAST", *prefixes), b"OK")
    with scenario.measure("writes"):
        operator.pipeline([("SET", key, 1) for key in keys])
        expect_equal({client.receive()[1][0] for _ in keys}, set(keys), "invalidated keys")


@linear_case(5000)
def keyspace_events_of_one_command_take_linear_time(scenario: Scenario, count: int) -> None:
    operator, client = scenario.operator, scenario.connect(1)[0]
    operator.ask("CONFIG", "SET", "notify-keyspace-events", "KEA")
    client.ask("SUBSCRIBE", "__keyevent@0__:set")
    with scenario.measure("MSET"):
        operator.ask("MSET", *[word for key in range(count) for word in (key, 1)])
        expect_equal([int(client.receive()[2]) for _ in range(count)], list(range(count)))


@case(timeout=120)
def millions_of_invalidations_become_one_flush_per_client(env: Environment) -> None:
    scenario = Scenario(env.cluster(size=1, binary=release_of(env)).wait_settled())
    clients, keys = scenario.connect(100), range(20000)
    for client in clients:
        client.pipeline([("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("EXISTS", *keys)])
    scenario.operator.ask("MSET", *[word for key in keys for word in (key, 1)])
    for client in clients[0], clients[-1]:
        expect(any(client.receive()[1] is None for _ in keys), "the client is told to flush")
        expect_equal(client.ask("PING"), b"PONG", "nothing follows")


def written_bytes(server: Server) -> int:
    """The kernel does not count what is written through io_uring."""
    with open("/proc/%d/io" % server.process.pid, encoding="ascii") as file:
        return int(dict(line.split() for line in file)["wchar:"])


@case(timeout=90, only="portable")
def a_refused_pipeline_is_not_forwarded_again_for_each_request(env: Environment) -> None:
    """With full memory, its requests are tried alone, since reads and deletes still work."""
    cluster = env.cluster()
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    resp.ask(leader.client_address, "CONFIG", "SET", "memory-max", "1M")
    requests = [("SET", "key", "x" * 400), ("EXISTS", "none")] * 300
    with resp.Connection(follower.client_address, timeout=60) as client:
        wait_until(lambda: isinstance(client.ask("SET", "key", 1), resp.Error), 30, "OOM")
        before = written_bytes(follower)
        replies = client.pipeline(requests)
    expect(all(reply.startswith(b"OOM") for reply in replies[::2]), "the writes are refused")
    expect_equal(replies[1::2], [0] * 300, "the replies to the reads")
    copies = (written_bytes(follower) - before) // (300 * 400)
    expect(copies < 30, "the follower has sent the pipeline so many times:", copies)


run()
