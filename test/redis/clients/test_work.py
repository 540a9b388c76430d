"""Work units follow CPU time, and --command-time-limit limits them."""

import os
import re
import sys
import urllib.request
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import Environment, Server
from tap import case, expect, expect_equal, release_of, run
from workloads import WORKLOADS, Request, Workload, dataset

UNITS_PER_SECOND = 2e9
FACTOR = 6  # by which a command's estimate may be off, compared with the median command
MACHINE_FACTOR = 8  # by which the median may be off, because machines differ
ATTEMPTS = 4


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


def send_all(client: resp.Connection, requests: list[Request]) -> list[Any]:
    return [reply for first in range(0, len(requests), 1000)
            for reply in client.pipeline(requests[first:first + 1000])]


def transaction(client: resp.Connection, requests: list[Request]) -> Any:
    return send_all(client, [["MULTI"], *requests, ["EXEC"]])[-1]


def estimated_seconds(server: Server) -> float:
    with urllib.request.urlopen(f"http://{server.http_address}/metrics", timeout=30) as page:
        units = re.findall(rb"\nkvapp_work_units_total (\d+)", page.read())
    return int(units[0]) / UNITS_PER_SECOND


def measure(server: Server, client: resp.Connection, workload: Workload) -> float:
    """Returns the CPU time of the workload divided by its estimate."""
    send_all(client, [["MULTI"], *workload.requests()])
    estimated = estimated_seconds(server)
    used = server.cpu_seconds()
    replies = client.ask("EXEC")
    used = server.cpu_seconds() - used
    estimated = estimated_seconds(server) - estimated
    expect(isinstance(replies, list) and not any(isinstance(one, resp.Error) for one in replies),
           "failed:", workload.commands[:80], str(replies)[:200])
    print(f"# {used / estimated:6.2f} {used * 1000:6.1f} ms  {workload.commands[:70]}")
    return used / estimated


@case(timeout=180)
def work_units_follow_cpu_time(env: Environment) -> None:
    """A workload has to pass in one attempt. Noise is rare, but a wrong estimate always fails."""
    server = env.cluster(size=1, binary=release_of(env)).wait_settled()
    with connect(server) as client:
        send_all(client, list(dataset()))
        ratios = {workload: measure(server, client, workload) for workload in WORKLOADS}
        median = sorted(ratios.values())[len(ratios) // 2]
        expect(1 / MACHINE_FACTOR < median < MACHINE_FACTOR, "the median ratio is", median)

        def is_close(ratio: float) -> bool:
            return 1 / FACTOR < ratio / median < FACTOR

        wrong = [workload.commands[:70] for workload, ratio in ratios.items()
                 if not is_close(ratio)
                 and not any(is_close(measure(server, client, workload)) for _ in range(ATTEMPTS))]
        expect_equal(wrong, [], "workloads with a wrong estimate")


@case(timeout=60)
def the_time_limit_applies_to_commands_and_transactions(env: Environment) -> None:
    cluster = env.cluster()
    cluster.wait_settled()
    search = ["LPOS", "list", "nothing"]
    requests: list[list[Request]] = [
        [["SORT", "list", "STORE", "written"]],
        [["SORT_RO", "list", "LIMIT", 0, 1]],
        [["MULTI"], ["SET", "written", 1], *[search] * 40, ["EXEC"]],
        [["MULTI"], *[search] * 40, ["EXEC"]],
    ]
    with connect(cluster.followers()[0]) as client:
        client.ask("RPUSH", "list", *range(20_000))
        for limit, is_refused in (("2ms", True), (200, False), (0, False)):
            for server in cluster.servers:
                expect_equal(resp.ask(server.client_address, "CONFIG", "SET", "command-time-limit",
                                      limit), b"OK")
            for request in requests:
                reply = str(client.pipeline(request)[-1])
                expect_equal("command-time-limit" in reply, is_refused, reply[:200])
            expect_equal(client.ask("DEL", "written"), 0 if is_refused else 1, "written keys")
            expect_equal(client.pipeline([search] * 40), [None] * 40, "a pipeline")
    cluster.wait_equal()


@case(timeout=60)
def the_watchdog_spares_a_transaction_within_the_time_limit(env: Environment) -> None:
    options = ["--watchdog", "1500ms", "--command-time-limit", "1500ms"]
    server = env.cluster(size=1, binary=release_of(env), arguments=options).wait_settled()
    with connect(server) as client:
        expect_equal(client.ask("CONFIG", "SET", "command-time-limit", 60000), b"OK", "CONFIG SET")
        client.ask("RPUSH", "list", *range(100_000))
        count, used = 250, 0.0
        while used < 1.8:
            count *= 2
            used = server.cpu_seconds()
            expect_equal(transaction(client, [["LREM", "list", 0, "none"]] * count), [0] * count)
            used = server.cpu_seconds() - used


@case(timeout=60)
def edits_of_a_long_string_survive_a_rollback_a_copy_and_a_restart(env: Environment) -> None:
    cluster = env.cluster(arguments=["--command-time-limit", "20ms"])
    cluster.wait_settled()
    follower = cluster.followers()[0]
    value = b"\0" * 500_000
    edits: list[Request] = [
        ["SETBIT", "a", 7, 1], ["COPY", "a", "b"], ["APPEND", "a", "end"], ["EXPIRE", "a", 9999],
        ["BITFIELD", "a", "SET", "u8", 8, 2], ["SETRANGE", "a", 500_004, "!"], ["SWAPDB", 0, 1]]
    with connect(follower) as client:
        client.ask("SET", "a", value)
        reply = transaction(client, edits[:-1] + [["BITCOUNT", "a"]] * 1000)
        expect(isinstance(reply, resp.Error) and client.ask("GET", "a") == value, "no rollback")
        transaction(client, edits)
        client.ask("SELECT", 1)
        client.ask("EVAL", "for i = 1, 3 do redis.call('APPEND', 'b', i) end", 0)
        cluster.wait_equal()
        expect_equal(client.ask("SAVE"), b"OK")
    follower.kill()
    follower.start()
    cluster.wait_equal()
    with connect(follower) as client:
        client.ask("SELECT", 1)
        expect(client.ask("MGET", "a", "b") == [b"\1\2" + value[2:] + b"end\0!",
                                                b"\1" + value[1:] + b"123"], "wrong values")


@case()
def cached_counts_follow_the_writes_to_a_counter(env: Environment) -> None:
    with connect(env.cluster(size=1).wait_settled()) as client:
        for first in range(0, 3000, 100):  # sparse at first, then dense
            client.ask("PFADD", "a", *range(first, first + 100))
            uncached = client.ask("PFCOUNT", "a", "a")
            expect_equal(client.pipeline([["PFCOUNT", "a"]] * 2), [uncached] * 2)


@case()
def counters_that_are_edited_in_place_keep_separate_cached_counts(env: Environment) -> None:
    """The two keys differ only in their bytes, which a provisional digest does not cover."""
    requests: list[Request] = []
    for database in (1, 2):
        requests += [["SELECT", database], ["PFADD", "a", *range(database * 3000)],
                     ["SETRANGE", "a", 100, "A"], ["PFCOUNT", "a"], ["PFCOUNT", "a", "a"]]
    with connect(env.cluster(size=1).wait_settled()) as client:
        replies = transaction(client, requests)
    expect_equal(replies[3::5], replies[4::5], "counts with and without the cache")
    expect(replies[3] < replies[8], "the counts are", replies[3::5])


@case()
def subtracting_many_small_sets_reads_each_set_once(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--command-time-limit", "50ms"]).wait_settled()
    with connect(server) as client:
        client.ask("ZADD", "all", *(word for number in range(3000) for word in (-number, number)))
        keys = [f"few{number}" for number in range(1000)]
        client.pipeline([["ZADD", key, 1, 3 * number, 2, 3 * number + 1, 3, 0, 4, "other"]
                         for number, key in enumerate(keys)])
        expected = [b"%d" % word for number in range(2999, 0, -3) for word in (number, -number)]
        expect_equal(client.ask("ZDIFF", 1001, "all", *keys, "WITHSCORES"), expected)
        expect_equal(client.ask("ZDIFFSTORE", "rest", 1001, "all", *keys), 1000)


if __name__ == "__main__":
    run()
