"""What Redis clients, etcd clients and the client library see of a sharded cluster."""

import os
import re
import struct
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import native
import resp
from cluster import Environment
from sharded_cluster import SLOTS, Shards, slot_of
from tap import case, expect, expect_equal, run, wait_until
from workstation import start_and_wait


def expect_error(reply: object, beginning: bytes, part: bytes = b"") -> None:
    expect(isinstance(reply, resp.Error) and reply.startswith(beginning) and part in reply,
           "not the expected error", beginning, part, reply)


def primaries(address: str) -> list[str]:
    """Returns the client address of each range's master, and checks that no slot is missing."""
    ranges = resp.ask(address, "CLUSTER", "SLOTS")
    expect_equal([first for first, *_ in ranges] + [SLOTS],
                 [0] + [last + 1 for _, last, *_ in ranges], "the first slots")
    return [f"{master[0].decode()}:{master[1]}" for _, _, master, *_ in ranges]


@case()
def a_foreign_key_is_redirected_to_its_shard_without_an_effect(env: Environment) -> None:
    shards = Shards(env).start()
    for owner in range(3):
        key = shards.key_of(owner)
        address = shards.clusters[owner].servers[0].direct_address
        for other in {0, 1, 2} - {owner}:
            expect_equal(shards.ask(other, "SET", key, "wrong"),
                         f"MOVED {slot_of(key)} {address}".encode())
        expect_equal(shards.ask(owner, "GET", key), None)
        expect_equal(shards.ask(owner, "SET", key, "right"), b"OK")
    expect_equal([shards.ask(number, "DBSIZE") for number in range(3)], [1, 1, 1])
    key = shards.key_of(1)
    expect_equal(shards.ask(1, "CLUSTER", "COUNTKEYSINSLOT", slot_of(key)), 1)
    expect_equal(shards.ask(1, "CLUSTER", "GETKEYSINSLOT", slot_of(key), 5), [key.encode()])
    expect_equal(shards.ask(0, "CLUSTER", "COUNTKEYSINSLOT", slot_of(key)), 0)
    host, port = shards.servers[0].direct_address.split(":")
    done = subprocess.run(["redis-cli", "--cluster", "check", f"{host}:{port}",
                           "--cluster-search-multiple-owners"], capture_output=True, check=False)
    expect(done.returncode == 0 and b"3 keys in 3 masters" in done.stdout
           and b"All 16384 slots covered" in done.stdout, "redis-cli complains", done)


@case()
def a_transaction_that_began_before_the_assembly_stays_atomic(env: Environment) -> None:
    shards = Shards(env, 2).start(assemble=False)
    key = shards.key_of(0)
    with shards.connect(0) as connection:
        expect_equal(connection.ask("MULTI"), b"OK")
        expect_error(connection.ask("SET", key, "first"), b"CLUSTERDOWN")
        shards.succeed("shard", "assemble")
        expect_equal(connection.ask("SET", key, "second"), b"QUEUED")
        expect_error(connection.ask("EXEC"), b"EXECABORT")
        expect_equal(connection.ask("GET", key), None)


@case()
def a_member_that_missed_the_assembly_does_not_ask_for_another(env: Environment) -> None:
    shards = Shards(env, 2, 3).start(assemble=False)
    late, *others = shards.clusters[0].servers
    late.kill()
    shards.await_leader(0)
    shards.succeed("shard", "assemble")
    for server in others:
        server.kill()
    start_and_wait(late)
    expect_error(resp.ask(late.client_address, "GET", shards.key_of(0)), b"CLUSTERDOWN",
                 b"not caught up")


@case()
def nothing_is_served_before_the_shards_are_assembled(env: Environment) -> None:
    shards = Shards(env, 2).start(assemble=False)
    for words in (("SET", "k", "v"), ("DBSIZE",), ("CLUSTER", "SLOTS"), ("ACL", "SETUSER", "u")):
        expect_error(shards.ask(0, *words), b"CLUSTERDOWN", b"kvapp client shard assemble")
    expect(b"shard assemble" in shards.run("put", "k", "v").stderr, "the shell gives no remedy")
    expect_equal(shards.ask(1, "PING"), b"PONG")
    expect_equal(shards.succeed("shard", "assemble").count(": new, 8192 slots"), 2)
    expect_equal(shards.succeed("shard", "assemble").count(": unchanged"), 2)
    shards.succeed("put", "k", "v")


@case()
def a_request_or_transaction_uses_one_slot(env: Environment) -> None:
    shards = Shards(env, 2).start()
    keys = shards.keys_of(0)
    first, second, foreign = next(keys), next(keys), shards.key_of(1)
    with shards.connect(0) as connection:
        expect_error(connection.ask("MSET", first, 1, second, 1), b"CROSSSLOT")
        for other, code in ((second, b"CROSSSLOT"), (foreign, b"CROSSSLOT")):
            replies = connection.pipeline([("MULTI",), ("SET", first, 1), ("SET", other, 1),
                                           ("EXEC",)])
            expect_error(replies[2], code)
            expect_error(replies[3], b"EXECABORT")
        expect_error(connection.ask("WATCH", foreign), b"MOVED")
        expect_equal(connection.pipeline([("UNWATCH",), ("DBSIZE",)])[1], 0)
        tagged = [f"{{{first}}}{name}" for name in "ab"]
        expect_equal(connection.pipeline([("MULTI",), ("SET", tagged[0], 1), ("INCR", tagged[1]),
                                          ("EXEC",)])[3], [b"OK", 1])
        expect_equal(connection.ask("KV.SPANSLOTS"), b"OK")
        expect_equal(connection.ask("MSET", first, 1, second, 1), b"OK")
        expect_error(connection.ask("MSET", first, 2, foreign, 2), b"MOVED")
        expect_equal(connection.ask("GET", first), b"1")


@case()
def a_script_that_leaves_its_shard_or_slot_has_no_effect(env: Environment) -> None:
    shards = Shards(env, 2).start()
    keys = shards.keys_of(1)
    declared, local, foreign = next(keys), next(keys), shards.key_of(0)
    text = "redis.call('INCR', KEYS[1]) redis.pcall('INCR', ARGV[1]) return 1"
    with shards.connect(1) as connection:
        expect_error(connection.ask("EVAL", text, 1, declared, foreign), b"ERR", b"non local key")
        expect_error(connection.ask("EVAL", "#!lua\n" + text, 1, declared, local), b"ERR",
                     b"same slot")
        expect_error(connection.ask("EVAL", "#!lua flags=no-cluster\n" + text, 1, declared, local),
                     b"ERR", b"no-cluster")
        expect_error(connection.ask("EVAL", "return redis.call('SELECT', 1)", 0), b"ERR",
                     b"shard 0")
        expect_equal(connection.ask("DBSIZE"), 0)
        for header in ("", "#!lua flags=allow-cross-slot-keys\n"):
            expect_equal(connection.ask("EVAL", header + text, 1, declared, local), 1)
        expect_equal(connection.ask("GET", local), b"2")


@case()
def what_cannot_be_sharded_stays_in_the_first_shard_or_says_why_not(env: Environment) -> None:
    shards = Shards(env, 2).start()
    own, foreign = shards.key_of(0), shards.key_of(1)
    expect_error(shards.ask(1, "SELECT", 1), b"ERR", b"shard 0")
    expect_error(shards.ask(1, "COPY", foreign, foreign, "DB", 1), b"ERR", b"shard 0")
    with shards.connect(0) as connection:
        expect_error(connection.ask("SWAPDB", 0, 1), b"ERR", b"shards")
        expect_error(connection.ask("SENTINEL", "MASTERS"), b"ERR", b"shards")
        connection.pipeline([("RPUSH", own, "a", "b"), ("SET", f"{{{own}}}a", 2),
                             ("SET", f"{{{own}}}b", 1)])
        expect_error(connection.ask("SORT", own, "BY", "weight*"), b"ERR", b"hash tag")
        expect_equal(connection.ask("SORT", own, "BY", f"{{{own}}}*", "GET", "#"), [b"b", b"a"])
        expect_equal(connection.pipeline([("SELECT", 1), ("MSET", "x", 1, foreign, 2),
                                          ("SWAPDB", 2, 3)]), [b"OK"] * 3)
        expect_error(connection.ask("MOVE", foreign, 0), b"ERR", b"another shard")
        expect_equal(connection.ask("GET", foreign), b"2")
    for number, succeeds in ((0, True), (1, False)):
        done = subprocess.run(["etcdctl", "--endpoints", shards.servers[number].client_address,
                               "--command-timeout", "1s", "put", "k", "v"], capture_output=True,
                              check=False)
        expect_equal((done.returncode == 0, b"in shard 0" in done.stderr), (succeeds, not succeeds))


@case()
def every_shard_keeps_its_own_change_stream(env: Environment) -> None:
    shards = Shards(env, 2).start()
    stream = "__shard__:changes"
    expect_error(shards.ask(1, "CONFIG", "SET", "changes-stream", "changes"), b"ERR", b"__shard__:")
    expect_equal(shards.ask(1, "CONFIG", "SET", "changes-stream", stream), b"OK")
    for number in range(2):
        key = shards.key_of(number)
        shards.ask(number, "SET", key, "v")
        entries = shards.ask(number, "XRANGE", stream, "-", "+")
        expect_equal([fields[5] for _, fields in entries if fields[3] == b"set"], [key.encode()])
    expect_equal(shards.ask(1, "CONFIG", "SET", "changes-stream", ""), b"OK")
    for number in range(2):
        (_, fields), = shards.ask(number, "XREVRANGE", stream, "+", "-", "COUNT", 1)
        expect(b"stop" in fields, "the last event", fields)
        expect_equal(shards.ask(number, "DEL", stream), 1)
    done = env.run("server", *shards.servers[0].arguments, "--changes-stream", "changes")
    expect(done.returncode == 2 and b"must begin with __shard__:" in done.stderr, done)


@case()
def keys_of_other_databases_can_only_enter_shard_0(env: Environment) -> None:
    for number in range(2):
        shards = Shards(env, 2)
        cluster = shards.clusters[number]
        option = cluster.servers[0].arguments[-2:]
        del cluster.servers[0].arguments[-2:]
        with resp.Connection(cluster.start().wait_leader().client_address) as connection:
            connection.pipeline([("SELECT", 1), ("SET", "kept", "v")])
        cluster.stop()
        cluster.servers[0].arguments += option
        done = shards.start(assemble=False).run("shard", "assemble")
        expect_equal(b"cannot become a shard" in done.stderr, number == 1, done)
        expect_equal(done.returncode == 0, number == 0, done)


@case()
def a_refused_link_is_closed_by_a_server_without_shards(env: Environment) -> None:
    hello = native.frame(native.SHARD_HELLO, struct.pack("<IQIQI", 11, 77, 2, 99, 0))
    with native.Connection(env.cluster(1).servers[0].address, timeout=20) as connection:
        connection.send(hello)
        said = b"".join(iter(lambda: connection.socket.recv(4096), b""))
    expect(b"belongs to no shard" in said, said)


@case()
def a_published_message_reaches_every_shard_once(env: Environment) -> None:
    shards = Shards(env, 2, 3, witness=True).start()
    members = [server for server in shards.servers if not server.is_witness]
    subscribers = [resp.Connection(server.client_address) for server in members]
    for subscriber in subscribers:
        subscriber.ask("SUBSCRIBE", "news")
    large = os.urandom(6 * 1024 * 1024)
    for server in members:
        with resp.Connection(server.client_address) as publisher:
            publisher.pipeline([("PUBLISH", "news", text) for text in (b"first", large, b"last")])
            for subscriber in subscribers:
                expect([subscriber.receive()[2] for _ in range(3)] == [b"first", large, b"last"],
                       "other messages arrived")
            publisher.ask("EVAL", "return redis.call('PUBLISH', 'news', 'scripted')", 0)
            expect_equal([subscriber.receive()[2] for subscriber in subscribers], [b"scripted"] * 4)
    expect(all(subscriber.is_silent(0.05) for subscriber in subscribers), "a message came twice")
    channel = shards.key_of(1)
    expect_error(shards.ask(0, "SSUBSCRIBE", channel), b"MOVED")
    expect_error(shards.ask(0, "SPUBLISH", channel, "m"), b"MOVED")
    expect_equal(shards.ask(1, "SPUBLISH", channel, "m"), 0)


@case()
def clients_are_sent_to_the_new_leader_and_an_outage_stays_in_its_shard(env: Environment) -> None:
    shards = Shards(env, 2, 3, witness=True).start()
    asked = shards.clusters[1].wait_leader().direct_address
    old = shards.clusters[0].wait_leader()
    wait_until(lambda: primaries(asked) == [old.direct_address, asked], 5, "the leaders are known")
    expect_equal(resp.ask(asked, "CLUSTER", "NODES").count(b"\n"), 4, "the listed servers")
    old.kill()
    new = shards.clusters[0].wait_leader()
    wait_until(lambda: primaries(asked)[0] == new.direct_address, 2, "the new leader is known")
    expect_error(resp.ask(asked, "GET", shards.key_of(0)), b"MOVED", new.direct_address.encode())
    new.kill()
    shards.clusters[1].stop()
    shards.clusters[1].start()
    asked = shards.address_of(shards.clusters[1].wait_leader())
    expect_equal(len(primaries(asked)), 2)
    expect(b"cluster_state:ok" in resp.ask(asked, "CLUSTER", "INFO"), "the cluster counts as down")
    expect_equal(resp.ask(asked, "SET", shards.key_of(1), "v"), b"OK")
    expect_equal(shards.succeed("get", shards.key_of(1)).strip(), "v")


@case()
def a_new_member_becomes_known_to_the_other_shards(env: Environment) -> None:
    shards = Shards(env, 2).start()
    joiner = env.joiner(shards.clusters[1], 2, "--shard", "1")
    joiner.start()
    shards.succeed("--shard", "1", "member", "add", f"2={joiner.address}")
    wait_until(lambda: re.search(joiner.direct_address.encode() + rb"@\d+ slave ",
                                 shards.ask(0, "CLUSTER", "NODES")), 10, "shard 0 lists it")
    expect_error(resp.ask(shards.address_of(joiner), "GET", shards.key_of(0)), b"MOVED")


@case()
def the_client_library_finds_each_key_from_one_address(env: Environment) -> None:
    shards = Shards(env).start()
    keys = [shards.key_of(number) for number in (2, 0, 1)]
    large = b"x" * (3 * 1024 * 1024)
    for cluster in shards.clusters:
        script = "".join(f"incr {key}\n" for key in keys)
        expect_equal(env.client(cluster, stdin=script).returncode, 0)
        expect_equal(env.client(cluster, "put", "large", "--stdin", stdin=large).returncode, 0)
    expect_equal([shards.ask_owner("GET", key) for key in keys], [b"3"] * 3)
    expect_equal(shards.ask_owner("STRLEN", "large"), len(large))


@case()
def native_requests_that_would_cover_only_one_shard_are_refused(env: Environment) -> None:
    leader = Shards(env, 2).start().await_leader(1)
    cancel = native.command(native.DELETE, key=b"cancelled", expected=2 ** 64 - 1,
                            session=(1, 1, 0))  # Session ids repeat between shards.
    with native.Connection(leader.client_address) as connection:
        for command in native.command(native.LIST, prefix=b""), cancel:
            expect_equal(connection.ask(command).status, native.WRONG_SHARD)


if __name__ == "__main__":
    run()
