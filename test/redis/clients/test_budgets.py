"""
Small requests that need a lot of memory or work. Each is refused as a whole, on all servers alike,
and the cluster continues.
"""

import os
import re
import resource
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import Cluster, Environment, Server
from tap import case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024
LIMIT_MIB = 100
Request = list[Any]


def small_cluster(env: Environment, size: int = 3) -> Cluster:
    """The kernel's limit keeps a server that ignores its budget from filling the machine."""
    cluster = env.cluster(size=size, binary=release_of(env),
                          arguments=["--memory-max", f"{LIMIT_MIB}M", "--cache-size", "4M"])
    for server in cluster.servers:
        resource.prlimit(server.process.pid, resource.RLIMIT_DATA, (1024 * MIB, 1024 * MIB))
    return cluster


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


def peak_mib(server: Server) -> int:
    with open(f"/proc/{server.process.pid}/status", encoding="ascii") as file:
        return int(re.findall(r"VmHWM:\s*(\d+)", file.read())[0]) // 1024


def transaction(one: resp.Connection, requests: list[Request]) -> Any:
    one.ask("MULTI")
    for first in range(0, len(requests), 1000):
        one.pipeline(requests[first:first + 1000])
    return one.ask("EXEC")


def expect_refused(reply: Any, word: bytes, what: str) -> None:
    expect(isinstance(reply, resp.Error) and word in reply, what, str(reply)[:200])


def expect_unharmed(cluster: Cluster, one: resp.Connection, keys: int) -> None:
    expect_equal(one.ask("DBSIZE"), keys, "keys")
    wait_until(lambda: one.ask("SET", "probe", 1) == b"OK", 10, "writes continue")
    cluster.wait_equal()
    for server in cluster.servers:
        expect(peak_mib(server) < LIMIT_MIB * 1.25, "the peak of memory", peak_mib(server))


def bitmaps(count: int) -> list[Request]:
    """Each makes a value of 1 MB."""
    return [["SETBIT", f"seen:{number}", 8_000_000, 1] for number in range(count)]


@case()
def a_transaction_of_any_size_that_needs_too_much_memory_has_no_effect(env: Environment) -> None:
    cluster = small_cluster(env)
    with connect(cluster.followers()[0]) as one:
        for count in (200, 20_000):
            reply = transaction(one, [["SET", "first", 1]] + bitmaps(count))
            expect_refused(reply, b"EXECABORT Transaction discarded because of: OOM", "EXEC")
        expect_unharmed(cluster, one, 0)
        # The leader learns only with their next reports that the members have memory again.
        wait_until(lambda: transaction(one, bitmaps(40)) == [0] * 40, 10, "a transaction that fits")


@case()
def a_script_that_needs_too_much_memory_has_no_effect(env: Environment) -> None:
    cluster = small_cluster(env)
    script = "for i = 1, 300 do redis.pcall('SETRANGE', 'page:' .. i, 1000000, 'x') end return 1"
    with connect(cluster.followers()[0]) as one:
        expect_refused(one.ask("EVAL", script, 0), b"OOM", "EVAL")
        reply = transaction(one, [["SET", "first", 1], ["EVAL", script, 0]])
        expect_refused(reply, b"OOM", "EXEC")
        replies = one.pipeline([["SET", "a", 1], ["EVAL", script, 0], ["INCR", "a"]])
        expect_refused(replies[1], b"OOM", "EVAL in a pipeline")
        expect_equal([replies[0], replies[2]], [b"OK", 2], "the other requests")
        expect_unharmed(cluster, one, 1)


@case()
def pipelines_of_many_clients_stop_at_the_limit(env: Environment) -> None:
    cluster = small_cluster(env)
    clients = [connect(cluster.servers[number % 3]) for number in range(12)]
    requests = bitmaps(12 * 40)
    for number, one in enumerate(clients):
        one.send(b"".join(resp.encode(*words) for words in requests[number::12]))
    replies = [one.receive() for one in clients for _ in range(40)]
    stored = replies.count(0)
    expect(50 < stored < LIMIT_MIB * 1.05, "values that were stored", stored)
    expect(all(reply == 0 or reply.startswith(b"OOM") for reply in replies), "the others get OOM")
    expect_equal(clients[0].ask("DBSIZE"), stored, "keys")
    clients[0].ask("FLUSHALL")
    expect_unharmed(cluster, clients[0], 0)
    for one in clients:
        one.close()


@case()
def a_single_command_whose_result_does_not_fit_has_no_effect(env: Environment) -> None:
    cluster = small_cluster(env, size=1)
    members = [b"%03d" % number * 100_000 for number in range(180)]
    with connect(cluster.servers[0]) as one:
        for member in members:
            one.ask("SADD", "set", member)
        one.ask("SET", "value", b"v" * 1_000_000)
        one.ask("RPUSH", "list", *[""] * 5000)
        one.ask("SETBIT", "sparse", 2 ** 32 - 1, 1)
        one.ask("SET", "result", "before")
        far_bits = [word for i in range(20_000) for word in ("SET", "u1", i * 2 ** 17 + 131_071, 1)]
        for words in (["SORT", "list", "BY", "nosort", "GET", "val*ue", "STORE", "result"],
                      ["COPY", "set", "result", "REPLACE"],
                      ["SUNIONSTORE", "result", "set"],
                      ["ZUNIONSTORE", "result", 1, "set"],
                      ["BITOP", "NOT", "result", "sparse"],
                      ["BITFIELD", "result", *far_bits]):
            expect_refused(one.ask(*words), b"OOM", words[0])
            expect_equal(one.ask("GET", "result"), b"before", "the destination")
        expect_unharmed(cluster, one, 5)


@case()
def a_full_cache_evicts_for_a_large_result(env: Environment) -> None:
    cluster = small_cluster(env)
    with connect(cluster.followers()[0]) as one:
        one.ask("CONFIG", "SET", "maxmemory-policy", "volatile-random")
        for number in range(40):
            one.ask("SADD", "set", b"%03d" % number * 100_000)
        for number in range(200):
            one.ask("SET", f"page:{number}", b"p" * 500_000, "EX", 1000)
        expect_equal(one.ask("SUNIONSTORE", "union", "set"), 40, "SUNIONSTORE")
        expect_equal(transaction(one, bitmaps(15)), [0] * 15, "EXEC")
        copy = "return redis.call('COPY', 'set', 'copy')"
        expect_equal(one.ask("EVAL", copy, 0), 1, "EVAL")
        cluster.wait_equal()


@case()
def copies_count_in_full(env: Environment) -> None:
    cluster = small_cluster(env, size=1)
    with connect(cluster.servers[0]) as one:
        one.ask("SET", "original", os.urandom(10 * MIB))
        copies = 0
        while copies < 20 and one.ask("COPY", "original", f"copy:{copies}") == 1:
            copies += 1
        expect(4 < copies < LIMIT_MIB // 10, "copies that were made", copies)


@case()
def a_request_with_too_much_work_has_no_effect(env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env))
    with connect(cluster.servers[0]) as one:
        one.ask("SADD", "set", *range(100_000))
        union = ["ZUNIONSTORE", "result", 50_000, *["set"] * 50_000]
        expect_refused(one.ask(*union), b"too much work", "a write")
        expect_refused(one.ask("ZUNION", *union[2:]), b"too much work", "a read")
        reply = transaction(one, [["SET", "first", 1], union])
        expect_refused(reply, b"EXECABORT Transaction discarded because of: ERR", "EXEC")
        expect_equal(one.ask("DBSIZE"), 1, "keys")


@case(timeout=60)
def a_transaction_of_commands_that_search_in_vain_is_limited(env: Environment) -> None:
    with connect(env.cluster(size=1, binary=release_of(env)).wait_leader()) as one:
        one.ask("CONFIG", "SET", "command-time-limit", 2000)
        one.ask("EVAL", "for i = 1, 20000 do redis.call('XADD', 'jobs', '*', 'f', 'v') end", 0)
        one.ask("XGROUP", "CREATE", "jobs", "g", 0)
        one.ask("XREADGROUP", "GROUP", "g", "one", "STREAMS", "jobs", ">")
        claim = ["XAUTOCLAIM", "jobs", "g", "two", 10 ** 9, 0, "COUNT", 10_000]
        reply = transaction(one, [["SET", "first", 1]] + [claim] * 20_000)
        expect_refused(reply, b"too much work", "EXEC")
        expect_equal(one.ask("EXISTS", "first"), 0, "the first command")


@case()
def a_long_consumer_name_in_many_streams_stays_within_the_limits(env: Environment) -> None:
    cluster = small_cluster(env, size=1)
    keys = [f"jobs:{number}" for number in range(3000)]
    with connect(cluster.wait_leader()) as one:
        one.pipeline([["XGROUP", "CREATE", key, "g", 0, "MKSTREAM"] for key in keys])
        one.ask("CONFIG", "SET", "command-time-limit", 2000)
        streams = ["STREAMS", *keys, *[0] * len(keys)]
        expect_refused(one.ask("XREADGROUP", "GROUP", "g", b"c" * 500_000, *streams),
                       b"too much work", "1.5 GB of names")
        read = ["XREADGROUP", "GROUP", "g", b"c" * 50_000, *streams]
        expect_refused(transaction(one, [["SET", "first", 1], read]), b"OOM", "300 MB of consumers")
        expect_equal(one.ask("XINFO", "CONSUMERS", keys[0], "g"), [], "consumers")
        expect_unharmed(cluster, one, len(keys))


@case()
def a_script_with_large_writes_delivers_only_the_entries_that_it_saw(env: Environment) -> None:
    script = """local jobs = redis.call('XREADGROUP', 'GROUP', 'g', 'one', 'STREAMS', 'jobs', '>')
                redis.call('SET', 'report', string.rep('x', 2000000))
                return #jobs[1][2]"""
    with connect(env.cluster(size=1).wait_leader()) as one:
        one.pipeline([["XADD", "jobs", "*", "job", b"j" * 100_000]] * 60)
        one.ask("XGROUP", "CREATE", "jobs", "g", 0)
        seen = one.ask("EVAL", script, 0)
        expect_equal(seen, 60, "entries in a reply that exceeds a frame")
        expect_equal(one.ask("XPENDING", "jobs", "g")[0], seen, "pending entries")


def ask_for_entries(one: resp.Connection, *requests: Request) -> Any:
    """Returns the last reply. It is parsed only once, after all of it has arrived."""
    one.send(b"".join(resp.encode(*words) for words in (*requests, ["ECHO", "the end"])))
    deadline = time.monotonic() + 60
    while not one.received.endswith(b"the end\r\n"):
        one.more(deadline)
    return [one.receive() for _ in range(len(requests) + 1)][-2]


def add_jobs(one: resp.Connection, count: int) -> None:
    one.ask("XGROUP", "CREATE", "jobs", "g", 0, "MKSTREAM")
    for _ in range(count // 50_000):
        one.ask("EVAL", "for i = 1, 50000 do redis.call('XADD', 'jobs', '*', 'f', 'v') end", 0)


@case(timeout=90)
def xreadgroup_delivers_any_number_of_entries(env: Environment) -> None:
    cluster = env.cluster(binary=release_of(env))
    read = ["XREADGROUP", "GROUP", "g", "one", "STREAMS", "jobs"]
    with connect(cluster.followers()[0]) as one:
        add_jobs(one, 50_000)
        counted = [*read[:4], "COUNT", 12_000, "BLOCK", 0, *read[4:], ">"]
        replies = [ask_for_entries(one, counted),
                   ask_for_entries(one, ["MULTI"], counted, ["PING"], ["EXEC"])[0],
                   ask_for_entries(one, ["EVAL", "return redis.call(unpack(ARGV))", 0, *read, ">"]),
                   ask_for_entries(one, [*read, 0])]
        expect_equal([len(reply[0][1]) for reply in replies], [12_000, 12_000, 26_000, 50_000],
                     "entries: blocking, in a transaction, in a script, and the history")
    cluster.wait_equal()


def drain_a_full_store(env: Environment, read: Request) -> None:
    cluster = small_cluster(env)
    count = 150_000  # Their pending entries would need more than the reserve.
    with connect(cluster.followers()[0]) as one:
        add_jobs(one, count)
        for number in range(2 * LIMIT_MIB * 10):
            if isinstance(reply := one.ask("SET", number, os.urandom(100_000)), resp.Error):
                break
        expect_refused(reply, b"OOM", "filling the store")
        sizes: list[int] = []
        while reply := ask_for_entries(one, read):
            expect(isinstance(reply, list), "entries", reply)
            ids = [entry[0] for entry in reply[0][1]]
            expect_equal(one.ask("XPENDING", "jobs", "g")[:3], [len(ids), ids[0], ids[-1]], "ids")
            for first in range(0, len(ids), 5000):
                one.ask("XACK", "jobs", "g", *ids[first:first + 5000])
            sizes.append(len(ids))
        expect(sum(sizes) == count and len(sizes) > 1, "all entries, in several replies", sizes)
    cluster.wait_equal()


@case(timeout=90)
def xreadgroup_delivers_fewer_entries_when_memory_is_full(env: Environment) -> None:
    drain_a_full_store(env, ["XREADGROUP", "GROUP", "g", "one", "STREAMS", "jobs", ">"])


@case(timeout=90)
def so_it_does_in_a_script(env: Environment) -> None:
    drain_a_full_store(env, ["EVAL", "return redis.call(unpack(ARGV))", 0, "XREADGROUP", "COUNT",
                             10 ** 6, "GROUP", "g", "one", "STREAMS", "jobs", ">"])


if __name__ == "__main__":
    run()
