"""Memory that runs out: puts are refused in time, so that no server dies of them. Nor does one that
lacks memory for a command."""

import contextlib
import os
import random
import re
import resource
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import native  # pylint: disable=wrong-import-position
import resp  # pylint: disable=wrong-import-position
from control_group import containers  # pylint: disable=wrong-import-position
from tap import (  # pylint: disable=wrong-import-position
    case, expect, expect_equal, release_of, run, wait_until)

MIB = 1024 * 1024
GROUP_MIB = 40
VALUE = b"v" * 100000
STATUS_FULL = -24


def put(client, key):
    """None, or the sentence with which it was refused."""
    try:
        client.put(key, VALUE)
    except native.Failed as error:
        expect_equal(error.status, STATUS_FULL, "the status")
        return str(error)
    return None


def fill(client, prefix):
    """Puts until that is refused; gives the keys and the sentence."""
    keys = []
    while len(keys) < 10000:
        key = b"%s%05d" % (prefix, len(keys))
        refused = put(client, key)
        if refused is not None:
            return keys, refused
        keys.append(key)
    raise AssertionError("nothing is refused")


@case(timeout=60)
def servers_with_little_memory_refuse_puts_and_live(env):
    cluster = env.cluster(start=False, binary=release_of(env))
    with containers(cluster, GROUP_MIB), cluster.client() as client:
        cluster.start()
        keys, refused = fill(client, b"a")
        expect("out of %d MiB (cgroup limit)" % GROUP_MIB in refused, "the cause", refused)
        expect(len(keys) * len(VALUE) > GROUP_MIB * MIB // 4, "there was room", len(keys))
        expect(client.get(keys[0])[0] == VALUE, "reads go on")
        for key in keys[::2]:
            client.delete(key)
        left = keys[1::2]
        more = [b"c%05d" % number for number in range(len(keys) // 8)]
        waiting = list(more)

        def are_put():
            while waiting and put(client, waiting[0]) is None:
                del waiting[0]
            return not waiting

        wait_until(are_put, 20, "the room is used again")
        expect_equal(len(cluster.running), 3, "servers that live")
        for server in cluster.servers:
            server.kill()
        cluster.start()
        cluster.wait_equal()
        expect_equal(client.list(), left + more, "the keys")
        expect_equal(set(cluster.stop().values()), {0}, "exit statuses")


@case(timeout=60)
def the_server_with_the_least_memory_decides(env):
    cluster = env.cluster()
    with cluster.client() as client:
        client.put(b"before", VALUE)
        small = cluster.followers()[0]
        limit = small.resident_kib() * 1024 + 12 * MIB
        small.terminate()
        small.start("--memory-max", str(limit))
        wait_until(lambda: small.status() is not None, 10, "it serves")
        keys, refused = fill(client, b"a")
        expect("node %d has" % small.id in refused, "the member", refused)
        expect("(--memory-max or" in refused, "the cause", refused)
        done = env.client(cluster, "health")
        expect_equal(done.returncode, 1, "exit status of health")
        expect(b"memory_full: node %d has" % small.id in done.stdout, "what it says", done.stdout)
        expect(b"memory_low: node %d has" % small.id not in done.stdout, "once", done.stdout)
        with resp.Connection(cluster.find_leader().client_address) as redis:
            answer = redis.ask(b"SET", b"k", VALUE)
            expect(answer.startswith(b"OOM command not allowed when used memory > 'maxmemory'."),
                   "what Redis says", answer)
            expect_equal(redis.ask(b"DEL", keys[0]), 1, "deleted")
        small.terminate()
        small.start()
        wait_until(lambda: put(client, b"again") is None, 20, "puts go on")


def limit_memory(server, more):
    """Lets the server use so many bytes more than now; None: any."""
    with open("/proc/%d/statm" % server.process.pid, encoding="ascii") as file:
        used = int(file.read().split()[0]) * resource.getpagesize()
    soft = resource.RLIM_INFINITY if more is None else used + more
    resource.prlimit(server.process.pid, resource.RLIMIT_AS, (soft, resource.RLIM_INFINITY))


def fill_sets(redis):
    """Returns the names of sets that hold 40 MB together."""
    sets = ["set%d" % number for number in range(4)]
    for name in sets:
        for first in range(0, 10000, 500):
            redis.ask("SADD", name, *["%s:%01000d" % (name, first + i) for i in range(500)])
    return sets


def check_wait_for_memory(env, *arguments):
    cluster = env.cluster(binary=release_of(env), arguments=arguments)
    leader = cluster.wait_settled()
    with resp.Connection(leader.client_address, timeout=30) as redis:
        sets = fill_sets(redis)
        for server in cluster.servers:
            limit_memory(server, 20 * MIB)
        redis.send(resp.encode("SUNIONSTORE", "all", *sets))

        def all_wait():
            return all("not enough memory to apply" in server.log() for server in cluster.servers)

        wait_until(all_wait, 20, "all wait for memory")
        with contextlib.ExitStack() as stack:
            for server in cluster.servers * 20:
                client = stack.enter_context(resp.Connection(server.client_address))
                client.send(resp.encode("ECHO", "x" * 60000))
        health = env.client(cluster, "health")
        expect(b"memory_full: node %d does not have enough memory" % leader.id in health.stdout,
               "health", health)
        expect_equal(len(cluster.running), 3, "servers that live")
    for server in cluster.servers:
        limit_memory(server, None)
    cluster.wait_equal()
    with resp.Connection(cluster.wait_leader().client_address) as redis:
        expect_equal(redis.ask("SCARD", "all"), 40000, "the members of the union")


@case(timeout=60)
def servers_that_lack_memory_for_a_command_wait_until_they_have_it(env):
    check_wait_for_memory(env)


@case(timeout=60)
def network_threads_survive_the_wait_for_memory(env):
    check_wait_for_memory(env, "--network-threads", "8")


@case(timeout=60)
def a_shortage_continues_when_the_server_notices_its_new_limit(env):
    cluster = env.cluster(binary=release_of(env))
    leader = cluster.wait_settled()
    follower = cluster.followers()[0]
    with resp.Connection(leader.client_address, timeout=30) as redis:
        sets = fill_sets(redis)
        cluster.wait_equal()
        limit_memory(follower, 20 * MIB)
        expect_equal(redis.ask("SUNIONSTORE", "all", *sets), 40000, "the members of the union")
    wait_until(lambda: "not enough memory to apply" in follower.log(), 20, "it waits for memory")
    time.sleep(2)  # The server notices the new limit within a second.
    expect("memory is available again" not in follower.log(), "a false recovery", follower.log())
    limit_memory(follower, None)
    cluster.wait_equal()
    expect_equal(follower.log().count("memory is available again after"), 1, "recoveries")


@case()
def a_network_thread_retries_a_failed_allocation(env):
    cluster = env.cluster(size=1, binary=release_of(env), arguments=["--network-threads", "16"])
    server = cluster.wait_settled()
    with contextlib.ExitStack() as stack:
        limit_memory(server, 0)
        clients = [stack.enter_context(resp.Connection(server.client_address)) for _ in range(16)]
        time.sleep(0.5)
        limit_memory(server, None)
        expect_equal({client.ask("PING") for client in clients}, {b"PONG"}, "the replies")


@case(timeout=60)
def reads_do_not_stop_a_server_whose_ulimit_was_lowered_below_its_use(env):
    server = env.cluster(size=1, binary=release_of(env)).wait_settled()
    with resp.Connection(server.client_address, timeout=30) as redis:
        for first in range(0, 40000, 500):
            redis.ask("SADD", "set", *["%01000d" % (first + i) for i in range(500)])
        limit_memory(server, -10 * MIB)
        for read in ("SORT_RO", "set", "ALPHA"), ("SUNION", "set", "none"):
            reply = redis.ask(*read)  # The server notices the new limit within a second.
            expect(resp.is_oom(reply) or len(reply) == 40000, read[0], reply[:200])
        wait_until(lambda: resp.is_oom(redis.ask("SET", "k", "v")), 10, "writes are refused")
        expect_equal(len(redis.ask("SMEMBERS", "set")), 40000, "a streamed reply")
    limit_memory(server, None)


@case(timeout=60)
def clients_of_redis_are_refused_as_by_redis(env):
    """A transaction gets EXECABORT. A script that has freed memory may go on."""
    cluster = env.cluster(arguments=["--memory-max", "1048576"])
    leader = cluster.wait_settled()
    put_it = "return redis.call('SET', KEYS[1], 'x')"
    for server in [leader] + cluster.followers():
        with resp.Connection(server.client_address) as redis:
            wait_until(lambda redis=redis: getattr(redis.ask("SET", "probe", "x"), "code", "") ==
                       "OOM", 10, "memory is full")
            queued = redis.pipeline([("MULTI",), ("SET", "k", "x"), ("EXEC",)])
            expect_equal(queued[2].code, "EXECABORT", "EXEC")
            expect(server is not leader or queued[1].code == "OOM", "the queued command", queued)
            queued = redis.pipeline([("MULTI",), ("DEL", "k"), ("GET", "k"), ("EXEC",)])
            expect_equal(queued[3], [0, None], "a transaction that needs no memory")
            expect_equal(redis.ask("EVAL", put_it, 1, "k").code, "OOM", "a script")
            expect_equal(redis.ask("EVAL", "redis.call('DEL', KEYS[1]) " + put_it, 1, "k"), b"OK",
                         "a script that has written before")
            expect_equal(redis.ask("EVAL", "#!lua flags=allow-oom\n" + put_it, 1, "k"), b"OK",
                         "a script with the flag allow-oom")
            expect_equal(redis.ask("EVAL", "#!lua\nreturn 1", 0).code, "OOM", "a shebang")
            for header in ("", "#!lua flags=no-writes\n"):
                expect_equal(redis.ask("EVAL", header + "return 1", 0), 1, "a script that reads")
            answers = redis.pipeline([("SET", "other", "x"), ("DEL", "k"), ("PING",)])
            expect_equal([getattr(answer, "code", answer) for answer in answers],
                         ["OOM", 1, b"PONG"], "a pipeline")
            queued = redis.pipeline([("MULTI",), ("EVAL", "return 1", 0), ("SET", "k", "x"),
                                     ("EXEC",)])
            expect_equal(queued[3].code, "EXECABORT", "EXEC with a script")


def resident(server):
    with open("/proc/%d/status" % server.process.pid, encoding="ascii") as file:
        return 1024 * int(re.search(r"VmRSS:\s+(\d+)", file.read()).group(1))


def for_all(redis, request, numbers):
    for first in range(0, len(numbers), 2000):
        some = numbers[first:first + 2000]
        redis.send(b"".join(request % number for number in some) + b"ECHO end\r\n")
        while redis.receive() != b"end":
            pass


@case(timeout=100)
def memory_comes_back_after_a_snapshot_and_after_deletions(env):
    """Writes during a snapshot copy their leaves, and leave holes behind."""
    keys, size = 300000, 15 + 100
    # The deletions pause here until a defragmentation has run. The remaining ones shrink the data
    # only a little, but must still start a second defragmentation.
    at_pause = 135000
    cluster = env.cluster(size=1, binary=release_of(env),
                          arguments=["--cache-size", "1M", "--snapshot-rate", "20M"])
    server = cluster.wait_leader()
    most = resident(server) + 8 * MIB  # buffers and the log's cache
    numbers = random.Random(1).sample(range(keys), keys)
    request = b"SET key:%011d " + b"x" * 100 + b"\r\n"
    with resp.Connection(server.client_address, timeout=60) as redis:
        for_all(redis, request, numbers[30000:])
        redis.ask("BGSAVE")
        for_all(redis, request, numbers[:30000])
        expect_equal(redis.ask("SAVE"), b"OK", "SAVE")
        wait_until(lambda: resident(server) < most + keys * (size + 30), 20,
                   "a key takes less than 30 bytes beside its own")
        for_all(redis, b"DEL key:%011d\r\n", numbers[at_pause:])
        wait_until(lambda: resident(server) < most + at_pause * (size + 30), 20,
                   "the same during a pause in the deletions")
        for_all(redis, b"DEL key:%011d\r\n", numbers[keys // 3:at_pause])
        wait_until(lambda: resident(server) < most + keys // 3 * (size + 30), 20,
                   "the same for the remaining keys")
        names = ["key:%011d" % number for number in numbers[:keys // 3:10]]
        expect_equal(redis.ask("EXISTS", *names), len(names), "the remaining keys")


if __name__ == "__main__":
    run()
