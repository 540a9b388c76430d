"""A cluster with a maxmemory-policy: what it evicts, what it tells, and what it remembers."""

import os
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("..", "../../lib")]

import resp
from cluster import Environment
from differential import RedisServer
from tap import case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024
VALUE = b"v" * 20000
ROOM = 16 * MIB  # for keys and buffers, beside what an empty server uses
KEYS = 2 * ROOM // len(VALUE)
INVERT = "return redis.call('BITOP', 'NOT', KEYS[1], KEYS[2])"
SMALL = ("--cache-size", "1M")


def info(address, name):
    lines = resp.ask(address, "INFO", "everything").decode().split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line)[name]


def setting(address, name):
    return resp.ask(address, "CONFIG", "GET", name)[1]


def make_cache(env, policy, size=3):
    """As users type it: the limit first, at whatever server."""
    cluster = env.cluster(size=size, arguments=SMALL, binary=release_of(env))
    cluster.wait_settled()
    limit = max(int(info(address, "used_memory")) for address in cluster.client_addresses) + ROOM
    with resp.Connection(cluster.client_addresses[-1]) as connection:
        expect_equal(connection.ask("CONFIG", "SET", "maxmemory", limit), b"OK")
        expect_equal(connection.ask("CONFIG", "SET", "maxmemory-policy", policy), b"OK")
    cluster.wait_equal()
    return cluster, limit


def fill(address, prefix, count=KEYS, options=()):
    with resp.Connection(address) as connection:
        for first in range(0, count, 5):
            answers = connection.pipeline([("SET", "%s%d" % (prefix, number), VALUE, *options)
                                           for number in range(first, first + 5)])
            expect_equal(answers, [b"OK"] * 5, "answers")


@case(timeout=60)
def a_full_cache_takes_all_writes_and_is_healthy(env):
    cluster, limit = make_cache(env, "allkeys-lru")
    follower = cluster.followers()[0].client_address
    resp.ask(follower, "ACL", "SETUSER", "app", "on", ">secret")
    resp.ask(follower, "FUNCTION", "LOAD", "#!lua name=own\nredis.register_function('put', "
             "function(keys, values) return redis.call('SET', keys[1], values[1]) end)")
    fill(follower, "plain")
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        for number in range(KEYS // 8):
            answers = connection.pipeline([
                ("MULTI",), ("RPUSH", "list%d" % number, VALUE), ("EXEC",),
                ("FCALL", "put", 1, "function%d" % number, VALUE)])
            expect_equal(answers[2:], [[1], b"OK"], "answers")
    cluster.wait_equal()
    evicted = {info(address, "evicted_keys") for address in cluster.client_addresses}
    expect(len(evicted) == 1 and int(evicted.pop()) > KEYS // 2, "all servers count evictions")
    for address in cluster.client_addresses:
        dataset = int(info(address, "used_memory_dataset"))
        expect(dataset > ROOM // 4, "the cache has keys", dataset)
        expect(int(info(address, "used_memory")) <= limit, "memory is below the limit")
        expect_equal(info(address, "maxmemory_policy"), "allkeys-lru")
    expect(b"app" in resp.ask(follower, "ACL", "USERS"), "the user stays")
    health = env.client(cluster, "health")
    expect(health.returncode == 0 and b"memory" not in health.stdout, "health", health.stdout)


@case(timeout=60)
def a_large_write_gets_room_and_the_stream_of_changes_stays(env):
    cluster, _ = make_cache(env, "allkeys-random")
    address = cluster.followers()[0].client_address
    large = os.urandom(ROOM // 4)
    resp.ask(address, "CONFIG", "SET", "changes-stream", "changes")
    fill(address, "key", KEYS * 2 // 3)
    with resp.Connection(address, timeout=30) as connection:
        expect_equal(connection.ask("SET", "large", large), b"OK")
        connection.ask("CONFIG", "SET", "maxmemory", 1)
        wait_until(lambda: connection.ask("DBSIZE") == 1, 20, "all other keys are evicted")
        events = [fields for _, fields in connection.ask("XRANGE", "changes", "-", "+")]
    expect_equal(sum(b"evicted" in fields for fields in events),
                 sum(b"set" in fields for fields in events), "evictions in the stream")


@case(timeout=60)
def a_value_larger_than_the_cache_is_refused_and_evicts_nothing(env):
    cluster, limit = make_cache(env, "allkeys-lru")
    fill(cluster.client_addresses[0], "key", 50)
    for server in (cluster.wait_leader(), cluster.followers()[0]):
        answer = resp.ask(server.client_address, "SET", "k", b"v" * limit, timeout=30)
        expect(answer.startswith(b"OOM") and b"larger than the whole cache" in answer, "", answer)
        expect_equal(resp.ask(server.client_address, "DBSIZE"), 50, "keys")


def cache_with_persistent_keys(env: Environment) -> tuple[str, int]:
    """Returns the address and the key count of a cache of 64 MiB. Keys without a TTL take 40 MiB,
    and those with one take 16 MiB."""
    cluster, limit = make_cache(env, "volatile-lru", size=1)
    address = cluster.client_addresses[0]
    resp.ask(address, "CONFIG", "SET", "maxmemory", limit + 3 * ROOM)
    for key, size in (("large", 28 * MIB), ("small", 12 * MIB)):
        expect_equal(resp.ask(address, "SET", key, b"v" * size, timeout=30), b"OK", "the reply")
    fill(address, "page", KEYS // 2, ("EX", 3600))
    return address, resp.ask(address, "DBSIZE")


@case(timeout=90)
def a_write_that_persistent_keys_leave_no_room_for_evicts_nothing(env: Environment) -> None:
    address, count = cache_with_persistent_keys(env)
    for request, cause in ((("SET", "k", b"v" * 28 * MIB), b"cannot be evicted"),
                           (("BITOP", "NOT", "k", "large"), b"OOM"),
                           (("EVAL", INVERT, 2, "k", "large"), b"OOM"),
                           (("EVAL", INVERT, 2, "k", "small"), b"OOM")):  # beyond its share
        reply = resp.ask(address, *request, timeout=30)
        expect_equal(resp.ask(address, "DBSIZE"), count, f"the keys after {request[0]}")
        expect(isinstance(reply, bytes) and cause in reply, "a refusal", request[0], reply)


@case(timeout=90)
def a_write_that_fits_beside_persistent_keys_gets_room(env: Environment) -> None:
    for request, wanted in ((("SET", "k", b"v" * 12 * MIB), b"OK"),
                            (("BITOP", "NOT", "k", "small"), 12 * MIB),
                            (("EVAL", "return redis.call('SET', KEYS[1], ('v'):rep(ARGV[1]))",
                              1, "k", 6 * MIB), b"OK")):
        address, count = cache_with_persistent_keys(env)
        expect_equal(resp.ask(address, *request, timeout=30), wanted, request[0])
        expect(resp.ask(address, "DBSIZE") < count, "keys were evicted", request[0])


@case(timeout=90)
def a_key_that_gets_a_ttl_makes_room_for_a_large_write(env: Environment) -> None:
    address, _ = cache_with_persistent_keys(env)
    resp.ask(address, "EXPIRE", "large", 3600)
    expect_equal(resp.ask(address, "SET", "k", b"v" * 28 * MIB, timeout=30), b"OK", "the reply")


@case(timeout=60)
def a_lower_limit_evicts_without_a_write_and_survives_restarts(env):
    cluster, limit = make_cache(env, "allkeys-random")
    address = cluster.client_addresses[0]
    fill(address, "key", KEYS // 4)
    before = resp.ask(address, "DBSIZE")
    expect_equal(resp.ask(address, "CONFIG", "SET", "maxmemory", limit - ROOM // 2), b"OK")
    wait_until(lambda: resp.ask(address, "DBSIZE") < before * 0.9, 10, "keys are evicted")
    cluster.stop()
    cluster.start()
    cluster.wait_equal()
    for address in cluster.client_addresses:
        expect_equal(int(setting(address, "maxmemory")), limit - ROOM // 2)
        expect_equal(setting(address, "maxmemory-policy"), b"allkeys-random")


@case()
def a_key_that_is_written_after_it_was_chosen_is_not_evicted(env: Environment) -> None:
    """KV.EVICT is what the leader logs for the key that it has chosen."""
    leader = env.cluster(size=1).wait_leader()
    with resp.Connection(leader.client_address) as connection:
        connection.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        connection.ask("SET", "k", "old")
        chosen = connection.ask("KV.REVISION", "k")
        connection.ask("SET", "k", "new")
        expect_equal(connection.pipeline([("KV.EVICT", "k", chosen), ("GET", "k")]), [0, b"new"],
                     "an outdated choice")
        chosen = connection.ask("KV.REVISION", "k")
        expect_equal(connection.pipeline([("KV.EVICT", "k", chosen), ("GET", "k")]), [1, None],
                     "a current choice")


@case()
def memory_max_is_the_servers_own_and_the_error_names_the_remedy(env):
    cluster = env.cluster()
    leader = cluster.wait_settled().client_address
    expect_equal(resp.ask(leader, "CONFIG", "SET", "memory-max", "1M"), b"OK")
    answer = wait_until(lambda: resp.ask(leader, "SET", "k", "v").startswith(b"OOM")
                        and resp.ask(leader, "SET", "k", "v"), 10, "writes are refused")
    for text in answer, env.client(cluster, "health").stdout:
        expect(b"(--memory-max or maxmemory)" in text, "both names of the limit", text)
        expect(b"even without keys: raise the limit" in text, "the remedy", text)
        expect(b"maxmemory-policy" not in text, "eviction would not help", text)
    expect_equal(setting(cluster.followers()[0].client_address, "maxmemory"), b"0")


@case(timeout=60)
def settings_do_not_depend_on_the_server_or_the_order(env: Environment) -> None:
    cluster = env.cluster()
    cluster.wait_leader()
    addresses = cluster.client_addresses
    wanted = {"maxmemory": b"0", "maxmemory-policy": b"noeviction"}

    def check() -> None:
        cluster.wait_equal()
        for address in addresses:
            expect_equal({name: setting(address, name) for name in wanted}, wanted, address)

    check()
    for turn, value in enumerate((b"8000000000", b"allkeys-lru", b"0", b"7000000000", b"noeviction",
                                  b"0", b"6000000000")):
        name = "maxmemory" if value.isdigit() else "maxmemory-policy"
        expect_equal(resp.ask(addresses[turn % 3], "CONFIG", "SET", name, value), b"OK")
        wanted[name] = value
        check()
    cluster.stop()
    cluster.start()
    check()


@case(timeout=60)
def a_volatile_policy_keeps_other_keys_and_then_refuses(env):
    cluster, _ = make_cache(env, "volatile-lru", size=1)
    address = cluster.client_addresses[0]
    fill(address, "cached", options=("EX", 1000))
    with resp.Connection(address) as connection:
        kept = 0
        while (answer := connection.ask("SET", "kept%d" % kept, VALUE)) == b"OK":
            kept += 1
            expect(kept < KEYS, "writes are refused in the end")
        expect(answer.startswith(b"OOM") and b"only keys with a TTL" in answer, "", answer)
        expect_equal(connection.ask("DBSIZE"), kept, "keys")
        expect_equal(connection.ask("EXISTS", *["kept%d" % n for n in range(kept)]), kept)
        expect(b"only keys with a TTL" in env.client(cluster, "health").stdout, "health says why")
        connection.pipeline([("EXPIRE", "kept%d" % number, 1000) for number in range(kept)])
        expect_equal(connection.ask("SET", "another", VALUE), b"OK")


@case(timeout=60)
def subscribers_trackers_and_watchers_notice_an_eviction(env):
    cluster, _ = make_cache(env, "volatile-ttl")
    address = cluster.followers()[0].client_address
    resp.ask(address, "CONFIG", "SET", "notify-keyspace-events", "Ke")
    resp.ask(address, "SET", "first", "v", "EX", 100)
    with resp.Connection(address) as subscriber, resp.Connection(address) as watcher, \
            resp.Connection(address, protocol=3) as tracker:
        subscriber.ask("SUBSCRIBE", "__keyspace@0__:first")
        watcher.ask("WATCH", "first")
        tracker.pipeline([("CLIENT", "TRACKING", "ON"), ("GET", "first")])
        fill(address, "later", options=("EX", 1000))
        expect_equal(subscriber.receive()[2], b"evicted", "the event")
        expect_equal(tracker.receive(), [b"invalidate", [b"first"]], "the message")
        expect_equal(watcher.pipeline([("MULTI",), ("SET", "k", "v"), ("EXEC",)])[2], None, "EXEC")


@case(timeout=60)
def a_follower_counts_reads_of_keys_that_it_has_not_applied_yet(env):
    cluster, _ = make_cache(env, "allkeys-lfu")
    with resp.Connection(cluster.wait_leader().client_address) as leader, \
            resp.Connection(cluster.followers()[0].client_address) as follower:
        counters = []
        for number in range(20):
            read, missed = "read%d" % number, "missed%d" % number
            expect_equal(follower.ask("GET", missed), None)
            leader.ask("MSET", read, "v", missed, "v")
            expect_equal(follower.ask("GET", read), b"v")
            counters.append([follower.ask("OBJECT", "FREQ", key) for key in (read, missed)])
    expect_equal({missed for _, missed in counters}, {5}, "the counters after a miss")
    # Both peers send their whole table once. A key in it can overtake its own write, which then
    # resets the counter.
    expect(counters.count([6, 5]) >= len(counters) - 2, "hits are counted", counters)


@case(timeout=60)
def a_restarted_server_that_leads_knows_what_was_read_elsewhere(env):
    cluster, _ = make_cache(env, "allkeys-lfu")
    reader, restarted = cluster.followers()
    hot = ["hot%d" % number for number in range(20)]
    fill(reader.client_address, "hot", len(hot))
    with resp.Connection(reader.client_address) as connection:
        connection.pipeline([("TOUCH", *hot)] * 200)
    restarted.kill()
    restarted.start()
    cluster.wait_equal()
    with resp.Connection(restarted.client_address) as connection:
        wait_until(lambda: min(connection.ask("OBJECT", "FREQ", key) for key in hot) > 6, 10,
                   "it has the counters")
    done = env.client(cluster, "leader", "transfer", str(restarted.id))
    expect_equal(done.returncode, 0, "exit status: %r" % done.stderr)
    fill(restarted.client_address, "cold")
    expect_equal(resp.ask(reader.client_address, "EXISTS", *hot), len(hot), "hot keys")


def uses(address):
    """What OBJECT says of keys after all kinds of use."""
    told = []
    with resp.Connection(address) as connection:
        def ask(*lines):
            told.extend((line, connection.ask(*line.split())) for line in lines)
        keys = "read", "touched", "typed", "scripted", "written", "hash"
        ask("CONFIG SET maxmemory-policy allkeys-lru", "SET model v", "OBJECT FREQ model")
        dump = connection.ask("DUMP", "model")
        for key in keys[:-1]:
            connection.ask("RESTORE", key, 0, dump, "IDLETIME", 1000)
        ask("HSET hash f v", "GET read", "TOUCH touched", "TYPE typed", "EXISTS typed", "TTL typed",
            "EVAL return(redis.call('STRLEN','scripted')) 0", "APPEND written w")
        told.extend((key, connection.ask("OBJECT", "IDLETIME", key) // 100) for key in keys)
        ask("CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0 lfu-decay-time 0", "FLUSHALL",
            "SET key v", "OBJECT FREQ key", "OBJECT IDLETIME key", "GET key", "MGET key none key",
            "OBJECT FREQ key", "SET key w", "OBJECT FREQ key", "DEL key", "HSET key f v",
            "HGET key f", "OBJECT FREQ key", "OBJECT FREQ none")
        connection.ask("RESTORE", "key", 0, dump, "REPLACE", "FREQ", 100)
        ask("OBJECT FREQ key", "SET other v", "RENAME key other", "OBJECT FREQ other",
            "RENAMENX other key", "OBJECT FREQ key", "SADD set a", "SUNIONSTORE key set",
            "OBJECT FREQ key", "SORT set ALPHA STORE key", "OBJECT FREQ key", "MOVE key 1",
            "SET key v", "SELECT 1", "OBJECT FREQ key", "SWAPDB 0 1", "OBJECT FREQ key", "SELECT 0",
            "OBJECT FREQ key", "EVAL return(redis.call('RENAME','key','last')) 0",
            "OBJECT FREQ last")
    return told


@case()
def object_tells_what_redis_tells(env):
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        wanted = uses(redis.address)
    finally:
        redis.stop()
    for ours, theirs in zip(uses(env.cluster(size=1).wait_leader().client_address), wanted):
        expect_equal(ours, theirs)


@case()
def idle_time_is_an_error_while_it_is_not_tracked(env: Environment) -> None:
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.ask("SET", "key", "v")
        expect(b"volatile-lru" in connection.ask("OBJECT", "IDLETIME", "key"), "the remedy")
        expect_equal(connection.ask("OBJECT", "IDLETIME", "none"), None)


@case()
def no_touch_leaves_keys_idle_and_native_clients_do_not(env):
    cluster = env.cluster(size=1)
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        connection.ask("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
        connection.ask("MSET", "read", "v", "touched", "v", "native", "v")
        time.sleep(2.3)
        env.client(cluster, "get", "native")
        connection.pipeline([("CLIENT", "NO-TOUCH", "ON"), ("GET", "read"), ("TOUCH", "touched")])
        read, touched, native = connection.pipeline(
            [("OBJECT", "IDLETIME", key) for key in ("read", "touched", "native")])
        expect(read >= 2 and touched <= read - 2 and native <= read - 2, "", read, touched, native)


if __name__ == "__main__":
    run()
