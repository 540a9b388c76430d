"""What applications see when a shard is split."""

import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import native
import resp
from cluster import Environment, Server
from sharded_cluster import SLOTS, Shards, slot_of
from split_load import Load, expect_stored, fill, fill_to_limit
from tap import case, expect, expect_equal, release_of, run, wait_until

# The first split of a cluster without shards moves the upper half of the slots.
KEYS = [f"key{index}" for index in range(400)]
KEPT = [key for key in KEYS if slot_of(key) < SLOTS // 2]
MOVED = [key for key in KEYS if slot_of(key) >= SLOTS // 2]


def expect_moved(reply: Any, key: str, owner: Server) -> None:
    expect_equal(reply, f"MOVED {slot_of(key)} {owner.direct_address}".encode())


def names(reply: list[bytes]) -> list[str]:
    return sorted(name.decode() for name in reply)


def etcdctl(server: Server, *words: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(["etcdctl", "--endpoints", server.client_address, *words],
                          capture_output=True, check=False)


def number_in_info(shards: Shards, shard: int, field: str) -> int:
    found = re.search(rf"(?m)^{field}:(\d+)", shards.ask(shard, "INFO", "everything").decode())
    expect(found, "INFO lacks", field)
    return int(found[1]) if found else 0


@case(timeout=60)
def no_request_fails_and_no_server_warns(env: Environment) -> None:
    shards = Shards(env, 2, witness=True).start()
    fill(shards, KEYS)
    load = Load(shards)
    load.advance()
    earlier = {server: len(server.log()) for server in shards.servers}
    child = shards.split(1)
    load.check()
    expect_stored(shards, KEYS, b"v")
    expect_equal([shards.owners.count(number) for number in range(3)], [8192, 4096, 4096])
    members = json.loads(shards.succeed("--shard", "2", "--json", "member", "list"))["members"]
    expect_equal([(one["id"], one["voter"], one.get("witness", False)) for one in members],
                 [(201, True, False), (202, True, False), (203, True, True)])
    child.wait_equal()
    warnings = [line for server in shards.servers
                for line in server.log()[earlier.get(server, 0):].splitlines()
                if re.search(r"\b(WARN|ERROR)\b", line)]
    expect_equal(warnings, [])
    shards.succeed("health")


@case(timeout=60)
def the_new_shard_and_its_parent_can_split_again(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    fill(shards, KEYS)
    load = Load(shards)
    for parent in 0, 1, 0:
        load.advance()
        shards.split(parent)
    load.check()
    expect_stored(shards, KEYS, b"v")
    expect_equal([shards.owners[slot] for slot in range(0, SLOTS, SLOTS // 4)], [0, 3, 1, 2])
    for number in range(4):
        expect_equal(names(shards.ask(number, "KEYS", "key*")),
                     sorted(key for key in KEYS if shards.owner(key) == number))


@case()
def other_databases_and_etcd_stay_in_shard_0(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    first = shards.servers[0]
    with shards.connect(0) as connection:
        for database in range(16):
            connection.pipeline([("SELECT", database), ("SET", MOVED[0], database)])
    lease = etcdctl(first, "lease", "grant", "600").stdout.split()[1].decode()
    expect_equal(etcdctl(first, "put", MOVED[0], "etcd", "--lease", lease).returncode, 0)
    second = shards.split(0).servers[0]
    with shards.connect(0) as connection:
        expect_moved(connection.ask("GET", MOVED[0]), MOVED[0], second)
        for database in range(1, 16):
            expect_equal(connection.pipeline([("SELECT", database), ("GET", MOVED[0])])[1],
                         b"%d" % database)
    expect_equal(etcdctl(first, "get", MOVED[0], "--print-value-only").stdout, b"etcd\n")
    expect(MOVED[0].encode() in etcdctl(first, "lease", "timetolive", lease, "--keys").stdout,
           "the lease has lost its key")
    expect_equal(shards.ask(1, "GET", MOVED[0]), b"0")
    expect_equal(re.findall(rb"db\d+", shards.ask(1, "INFO", "keyspace")), [b"db0"])
    for field in "etcd_keys", "etcd_leases":
        expect_equal([number_in_info(shards, shard, field) for shard in (0, 1)], [1, 0], field)
    expect(b"in shard 0" in etcdctl(second, "--command-timeout", "1s", "get", "k").stderr,
           "the new shard serves etcd")


@case()
def the_new_shard_has_the_users_settings_and_functions(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    library = "#!lua name=lib\nredis.register_function('own', function(keys) return keys[1] end)"
    with shards.connect(0) as connection:
        expect_equal(connection.pipeline([
            ("ACL", "SETUSER", "early", "on", ">first", "~*", "+@all"),
            ("CONFIG", "SET", "maxmemory-policy", "allkeys-lru"), ("FUNCTION", "LOAD", library)]),
            [b"OK", b"OK", b"lib"])
    shards.split(0)
    expect_equal(shards.ask(1, "AUTH", "early", "first"), b"OK")
    expect_equal(shards.ask(1, "CONFIG", "GET", "maxmemory-policy")[1], b"allkeys-lru")
    expect_equal(shards.ask(1, "FCALL", "own", 1, MOVED[0]), MOVED[0].encode())
    expect_equal(shards.ask(1, "ACL", "SETUSER", "late", "on", ">second", "+@all"), b"OK")
    expect_equal(shards.ask(0, "ACL", "DELUSER", "early"), 1)
    expect_equal([names(shards.ask(number, "ACL", "USERS")) for number in (0, 1)],
                 [["default", "late"]] * 2)


@case()
def blocked_clients_and_subscribers_of_moved_slots_are_redirected(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    popper, reader, stayer, subscriber, watcher = (shards.connect(0) for _ in range(5))
    popper.send(resp.encode("BLPOP", MOVED[0], 0))
    reader.send(resp.encode("XREAD", "BLOCK", 0, "STREAMS", MOVED[1], "$"))
    stayer.send(resp.encode("BLPOP", KEPT[0], 0))
    subscriber.pipeline([("SSUBSCRIBE", KEPT[1]), ("SSUBSCRIBE", MOVED[2])])
    watcher.pipeline([("WATCH", MOVED[3]), ("MULTI",), ("SET", MOVED[3], "late")])
    wait_until(lambda: number_in_info(shards, 0, "blocked_clients") == 3, 10, "three clients wait")
    owner = shards.split(0).servers[0]
    expect_moved(popper.receive(), MOVED[0], owner)
    expect_moved(reader.receive(), MOVED[1], owner)
    expect_moved(watcher.ask("EXEC"), MOVED[3], owner)
    expect_equal(shards.ask(1, "EXISTS", MOVED[3]), 0)
    expect_equal(subscriber.receive(), [b"sunsubscribe", MOVED[2].encode(), 1])
    expect_equal(shards.ask(0, "SPUBLISH", KEPT[1], "news"), 1)
    expect_equal(subscriber.receive(), [b"smessage", KEPT[1].encode(), b"news"])
    shards.ask(0, "RPUSH", KEPT[0], "job")
    expect_equal(stayer.receive(), [KEPT[0].encode(), b"job"])


@case()
def a_client_side_cache_is_flushed(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    fill(shards, KEYS)
    with resp.Connection(shards.servers[0].direct_address, protocol=3) as connection:
        connection.pipeline([("CLIENT", "TRACKING", "ON"), ("GET", MOVED[0])])
        shards.split(0)
        expect_equal(connection.receive(), [b"invalidate", None])
        expect_equal(connection.ask("GET", KEPT[0]), b"v")
        shards.ask(0, "SET", KEPT[0], "new")
        expect_equal(connection.receive(), [b"invalidate", [KEPT[0].encode()]])


@case()
def the_sweep_causes_no_events(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    stream = "__shard__:changes"
    shards.ask(0, "CONFIG", "SET", "changes-stream", stream, "notify-keyspace-events", "EA")
    fill(shards, KEYS)
    (last, _), = shards.ask(0, "XREVRANGE", stream, "+", "-", "COUNT", 1)
    with shards.connect(0) as subscriber:
        subscriber.ask("PSUBSCRIBE", "__keyevent@0__:*")
        shards.split(0)
        for number, key in (0, KEPT[0]), (1, MOVED[0]):
            shards.ask(number, "SET", key, "new")
            entries = shards.ask(number, "XRANGE", stream, b"(" + last if number == 0 else "-", "+")
            expect_equal([(fields[3], fields[5]) for _, fields in entries],
                         [(b"reset", b"")] * number + [(b"set", key.encode())],
                         f"the events of shard {number}")
        expect_equal(subscriber.receive()[2:], [b"__keyevent@0__:set", KEPT[0].encode()])
        expect(subscriber.is_silent(), "there are more notifications")


@case(timeout=60)
def listings_hide_moved_keys_before_the_sweep(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    fill(shards, [*KEYS, *(f"more{index}" for index in range(30000))])
    with shards.connect(0) as connection:
        # The redirection of BLPOP releases the other requests, long before the sweep ends.
        requests = [("BLPOP", "{%s}list" % MOVED[0], 0), ("MULTI",), ("DBSIZE",), ("KEYS", "key*"),
                    ("SCAN", 0, "COUNT", 1000), *[("RANDOMKEY",)] * 20, ("EXEC",)]
        connection.send(b"".join(resp.encode(*words) for words in requests))
        shards.split(0)
        stored, listed, (_, scanned), *drawn = [connection.receive() for _ in requests][-1]
    expect(stored > shards.ask(0, "DBSIZE"), "the sweep had ended already")
    expect_equal(names(listed), sorted(KEPT))
    expect_equal({shards.owner(key) for key in scanned + drawn}, {0})
    expect_equal(shards.ask(0, "DBSIZE") + shards.ask(1, "DBSIZE"), len(KEYS) + 30000)


@case(timeout=60)
def scripts_run_during_the_sweep(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    keys = [f"more{index}" for index in range(60000)]
    fill(shards, keys)
    script = "redis.call('SET', KEYS[1], 'v') return redis.call('DBSIZE')"
    child = shards.new_servers(0)
    with shards.connect(0) as connection:
        sizes = [connection.ask("EVAL", script, 1, KEPT[0])]
        kept_count = 1 + sum(slot_of(key) < SLOTS // 2 for key in keys)
        shards.begin_split(0, child)
        child.start(wait=False)
        while sizes[-1] != kept_count:
            sizes.append(connection.ask("EVAL", script, 1, KEPT[0]))
    expect(len(set(sizes)) > 4, "the script waited for the end of the sweep", set(sizes))


@case(timeout=60)
def a_follower_that_missed_the_split_redirects_its_blocked_clients(env: Environment) -> None:
    shards = Shards(env, 0, size=3).start().open_direct_port()
    leader = shards.await_leader(0)
    follower = next(server for server in shards.servers[1:] if server is not leader)
    with resp.Connection(follower.direct_address) as popper:
        popper.pipeline([("PING",)])
        popper.send(resp.encode("BLPOP", MOVED[0], 0))
        with resp.Connection(follower.client_address) as observer:
            wait_until(lambda: b"blocked_clients:1" in observer.ask("INFO", "clients"), 10,
                       "the client waits")
        child = shards.new_servers(0, size=1)
        shards.begin_split(0, child)
        follower.pause()
        child.start(wait=False)
        shards.finish_split(child)
        follower.resume()
        expect_moved(popper.receive(), MOVED[0], child.servers[0])


@case(timeout=60)
def a_follower_that_missed_the_split_does_not_deny_the_shards(env: Environment) -> None:
    shards = Shards(env, 0, size=3).start().open_direct_port()
    leader = shards.await_leader(0)
    follower = next(server for server in shards.servers if server is not leader)
    write = native.command(native.PUT, KEPT[0].encode(), b"value")
    read = native.command(native.GET, KEPT[0].encode())
    requests = (native.read_request(1, native.DEFAULT, write, shard=0)
                + native.read_request(2, native.STALE, read, shard=0))
    with native.Connection(follower.client_address) as client:
        client.send(requests)
        for reply in client.receive(), client.receive():
            expect_equal((reply.status, reply.error),
                         (native.REFUSED, "this cluster has no shards: omit --shard"))
        child = shards.new_servers(0, size=1)
        follower.pause()
        client.send(requests)
        shards.begin_split(0, child)
        child.start(wait=False)
        shards.finish_split(child)
        follower.resume()
        for reply in client.receive(), client.receive():
            expect(isinstance(reply, native.Redirect)
                   or reply.status in (native.OK, native.NOT_FOUND, native.BUSY),
                   "a result, a redirect, or a request to try again", reply)


@case(timeout=90)
def a_server_joins_a_shard_whose_first_split_was_cancelled(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    first = shards.new_servers(0, size=2)
    shards.begin_split(0, first)
    first.servers[0].start()
    wait_until(lambda: shards.servers[0].log().count("learners 101") == 2, 20,
               "a second membership records the new server's incarnation")
    fill(shards, KEYS, b"v" * 20000)  # The joining server gets these entries in many appends.
    shards.succeed("shard", "cancel")
    first.servers[0].kill()
    child = shards.split(0)
    joiner = env.cluster(ids=[105], start=False, arguments=["--shard", "1"]).servers[0]
    at = joiner.arguments.index("--cluster")
    joiner.arguments[at:at + 2] = ["--join", child.servers[0].address]
    joiner.start()
    shards.succeed("--shard", "1", "member", "add", f"105={joiner.address}")

    def votes() -> bool:
        listed = json.loads(shards.succeed("--shard", "1", "--json", "member", "list"))
        return [member["voter"] for member in listed["members"]] == [True, True]

    wait_until(votes, 30, "the server has caught up")


@case()
def moved_keys_expire_on_time(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    deadline_ms = int(time.time() * 1000) + 3600 * 1000
    fill(shards, KEYS[:200], "v", ["PXAT", deadline_ms])
    fill(shards, KEYS[200:], "v", ["PX", 3000])
    shards.split(0)
    expect_equal(shards.ask(1, "PEXPIRETIME", MOVED[0]), deadline_ms)
    wait_until(lambda: shards.ask(0, "DBSIZE") + shards.ask(1, "DBSIZE") == 200, 10,
               "both shards delete the expired keys")
    expect_stored(shards, KEYS[:200], b"v")


@case(timeout=60)
def both_sides_of_a_cache_evict(env: Environment) -> None:
    env.binary = release_of(env)
    shards = Shards(env, 0).start().open_direct_port()
    shards.ask(0, "CONFIG", "SET", "maxmemory", "48mb", "maxmemory-policy", "allkeys-lru")
    value = os.urandom(10000)
    expect_equal(len(fill(shards, (f"old{index}" for index in range(4000)), value)), 4000)
    before = shards.ask(0, "DBSIZE")
    expect(100 < before < 4000, "the cache does not evict", before)
    child = shards.new_servers(0)
    shards.begin_split(0, child)
    expect_equal(len(fill(shards, (f"mid{index}" for index in range(2000)), value)), 2000)
    child.start(wait=False)
    shards.finish_split(child)
    expect_equal(len(fill(shards, (f"new{index}" for index in range(8000)), value)), 8000)
    for number in 0, 1:
        expect(0.75 * before < shards.ask(number, "DBSIZE") < 1.25 * before,
               f"shard {number} does not use its limit", shards.ask(number, "DBSIZE"), before)


@case(timeout=60)
def a_full_shard_splits_and_then_accepts_writes(env: Environment) -> None:
    env.binary = release_of(env)
    shards = Shards(env, 0).start().open_direct_port()
    shards.ask(0, "CONFIG", "SET", "maxmemory", "48mb")
    value = os.urandom(4000)
    keys = fill_to_limit(shards, value)
    shards.ask(0, "CONFIG", "SET", "maxmemory", "46mb")  # Buffers were freed since the refusal.
    expect(len(keys) > 100 and resp.is_oom(shards.ask(0, "SET", "more", value)),
           "the shard is not full", len(keys))
    shards.split(0)
    more = [f"more{index}" for index in range(len(keys) // 3)]
    expect_equal(len(fill(shards, more, value)), len(more), "the accepted keys")
    expect_stored(shards, keys + more, value)


@case(timeout=60)
def new_servers_that_run_before_the_split_start_from_a_snapshot(env: Environment) -> None:
    shards = Shards(env, 0, witness=True, arguments=["--snapshot-entries", "100"]).start()
    value = os.urandom(20000)
    fill(shards, KEYS, value)
    shards.succeed("snapshot", "compact")
    child = shards.new_servers(0).start(wait=False)
    shards.begin_split(0, child)
    shards.finish_split(child)
    for cluster in shards.clusters:
        cluster.stop()
    for cluster in shards.clusters:
        cluster.start(wait=False)
    shards.await_leader(1).kill()
    expect_stored(shards, KEYS, value)


@case(timeout=90)
def large_values_reach_their_owner_during_a_split(env: Environment) -> None:
    shards = Shards(env, 0).start().open_direct_port()
    size = 3 << 20
    with subprocess.Popen([env.binary, "client", "--cluster", shards.text], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as shell:
        assert shell.stdin is not None and shell.stdout is not None
        child = shards.new_servers(0)
        shards.begin_split(0, child)
        for index, key in enumerate(MOVED[:12]):
            shell.stdin.write(f"put {key} {'x' * (size + index)}\n".encode())
            shell.stdin.flush()
            if index == 1:
                child.start(wait=False)
            elif index == 10:
                shards.finish_split(child)
        output = shell.communicate(timeout=60)[0]
    expect_equal(output.splitlines()[-12:], [b"OK"] * 12)
    expect_equal([shards.ask(1, "STRLEN", key) - size for key in MOVED[:12]], list(range(12)))


if __name__ == "__main__":
    run()
