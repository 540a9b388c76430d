"""`kvapp migrate` from a real Redis Cluster into a sharded cluster."""

import itertools
import os
import signal
import sys
from collections.abc import Sequence
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "../lib"), os.path.join(HERE, "../etcd")]

import resp
from cluster import HOST, Environment
from index_definitions import search_data
from migrating import PATIENCE_S, Migrate, Redis, contents, redis_cluster, wait_committed
from mock_source import STREAM_ID, MockSource
from module_values import file_of
from sharded_cluster import Shards, slot_of
from sources import LIBRARY, EtcdCluster, Load, RedisCluster, kill_cut_over, redis_sets
from tap import case, expect, expect_equal, run, wait_until


def key_in(slots: Sequence[int], prefix: str = "key") -> str:
    names = (f"{prefix}{index}" for index in itertools.count())
    return next(name for name in names if slot_of(name) in slots)


# One key for each primary of `redis_cluster`, in the shard with the same number.
KEYS = key_in(range(4000)), key_in(range(8192, 9000))


def migrate(env: Environment, shards: Shards, *words: str) -> Migrate:
    return Migrate(env, shards.clusters[0], *words, "--cluster", shards.text)


def fill(primaries: Sequence[Redis], prefix: str) -> None:
    """Each primary refuses the keys of the other."""
    for primary in primaries:
        with resp.Connection(primary.address) as connection:
            connection.pipeline([request for index in range(100) for request in (
                ("SET", f"{prefix}:string:{index}", index, "EX", 100_000),
                ("RPUSH", f"{prefix}:list:{index}", "a", index))])


def expect_same(primaries: Sequence[Redis], shards: Shards) -> None:
    for primary, cluster in itertools.product(primaries, shards.clusters):
        wait_committed(primary, cluster)
    expect_equal(*({key: value for address in side for key, value in contents(address, 1).items()}
                   for side in ([shards.await_leader(number).direct_address for number in (0, 1)],
                                [primary.address for primary in primaries])))


def writable(primaries: Sequence[Redis], shards: Shards) -> list[str]:
    """Returns which sides accept a write to each of KEYS."""
    return [("redis" if primary.ask("DEL", key) in (0, 1) else "") +
            ("kvapp" if shards.ask(number, "DEL", key) in (0, 1) else "")
            for number, (primary, key) in enumerate(zip(primaries, KEYS))]


@case(timeout=120)
def keys_functions_and_users_arrive_and_no_write_is_lost_at_the_cut_over(env: Environment) -> None:
    primaries = redis_cluster(env)
    url, shards = primaries[1].url, Shards(env, 2).start()
    fill(primaries, "old")
    for primary in primaries:
        primary.send(("FUNCTION", "LOAD", LIBRARY), ("CONFIG", "SET", "maxmemory-policy",
                     "volatile-ttl"), ("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all"))
    migrate(env, shards, url, "--check").expect_exit(0, "Checked 200 keys")
    # One address is enough, even that of another shard than 0.
    follower = Migrate(env, shards.clusters[1], url).wait_for("caught up", 2)
    fill(primaries, "new")
    expect_same(primaries, shards)
    expect_equal(writable(primaries, shards), ["redis", "redis"])
    migrate(env, shards, url, "--verify").expect_exit(0, "Compared 400 keys: 0 differ")
    load = Load(env, lambda key: any(redis_sets(one.address, key) for one in primaries))
    load.advance()
    Migrate(env, shards.clusters[1], url, "--cut-over").expect_exit(0, "accepts writes")
    follower.expect_exit(0, "no longer follows the source")
    load.stop_quietly()
    expect_equal(writable(primaries, shards), ["kvapp", "kvapp"])
    expect_equal(load.acknowledged - {*shards.ask(0, "KEYS", "*"), *shards.ask(1, "KEYS", "*")},
                 set(), "lost writes")
    for number in 0, 1:
        with shards.connect(number) as connection:
            expect_equal(connection.pipeline([("AUTH", "app", "secret"), ("FCALL", "seven", 0),
                                              ("CONFIG", "GET", "maxmemory-policy")]),
                         [b"OK", 7, [b"maxmemory-policy", b"volatile-ttl"]])
    shards.ask(1, "SET", KEYS[1], "later")
    shards.change_only(1, "FUNCTION", "FLUSH")
    migrate(env, shards, url, "--verify").expect_exit(
        1, f"key:{KEYS[1]}: in database 0: only in the cluster", "library:shop: missing in shard 1")


@case(timeout=120)
def the_shards_must_be_assembled_and_listed_in_order(env: Environment) -> None:
    plain, shards = Redis(env), Shards(env, 2).start(assemble=False)
    migrate(env, shards, plain.url, "--check").expect_exit(1, "shard assemble")
    shards.succeed("shard", "assemble", "--like", plain.url)  # as in the manual of 0.8
    migrate(env, shards, plain.url, "--shard", "1").expect_exit(2, "omit --shard")
    swapped = "/".join(cluster.text for cluster in reversed(shards.clusters))
    Migrate(env, shards.clusters[0], plain.url, "--cluster", swapped).expect_exit(
        1, "belongs to shard 1")
    expect_equal([shards.ask(number, "KV.FOLLOWING") for number in (0, 1)], [[], []], "the links")


@case(timeout=120)
def check_accepts_search_indexes_and_names_a_shard_that_is_not_empty(env: Environment) -> None:
    primaries = redis_cluster(env)
    shards = Shards(env, 2).start()

    def reply_to(words: list[bytes]) -> bytes | None:
        """Adds a search module to the first primary."""
        if words[0] == b"FT._LIST":
            return resp.encode("books")
        if words[0] == b"FT.INFO":
            return (b"*6\r\n+index_name\r\n+books\r\n+index_definition\r\n"
                    + resp.encode("key_type", "HASH") + b"+attributes\r\n*1\r\n"
                    + resp.encode("identifier", "a", "attribute", "a", "type", "TAG"))
        with resp.Connection(primaries[0].address) as connection:
            reply: bytes = connection.ask_raw(*words)
        return reply.replace(b":%d\r\n" % primaries[0].port, b":%s\r\n" % port)

    mock = MockSource(env, reply_to)
    port = mock.url.rsplit(":", 1)[1].encode()
    migrate(env, shards, mock.url, "--check").expect_exit(0)
    expect_equal(shards.ask(1, "FT.CREATE", "books", "SCHEMA", "a", "TAG"), b"OK")
    migrate(env, shards, mock.url, "--check").expect_exit(0)
    shards.ask(1, "SET", KEYS[1], "precious")
    for mode in ["--check"], []:
        migrate(env, shards, primaries[0].url, *mode).expect_exit(1, "shard 1 is not empty")
    expect_equal(shards.ask(0, "KV.FOLLOWING"), [], "the links of shard 0")
    migrate(env, shards, primaries[0].url, "--replace").wait_for("caught up", 2)
    expect_same(primaries, shards)
    expect_equal(shards.ask(1, "FT._LIST"), [b"books"])


@case(timeout=120)
def it_resumes_and_a_flush_or_a_full_sync_affects_only_one_primary(env: Environment) -> None:
    primaries = redis_cluster(env)
    shards = Shards(env, 2, size=3).start()
    fill(primaries, "first")
    follower = migrate(env, shards, primaries[0].url).wait_for("caught up", 2)
    follower.process.send_signal(signal.SIGINT)
    follower.expect_exit(-signal.SIGINT, "Interrupted")
    fill(primaries, "second")
    follower = migrate(env, shards, primaries[1].url).wait_for("resuming", 2)
    shards.await_leader(1).kill()
    fill(primaries, "third")
    expect_same(primaries, shards)
    primaries[1].send(("DEBUG", "CHANGE-REPL-ID"), ("CLIENT", "KILL", "TYPE", "replica"))
    follower.wait_for(": copied ")
    primaries[0].send(("FLUSHALL",))
    expect_same(primaries, shards)
    expect_equal([primary.info("sync_full") for primary in primaries], ["2", "2"], "full syncs")


@case(timeout=120)
def it_follows_the_successor_of_a_primary_that_hangs(env: Environment) -> None:
    source = RedisCluster(env, has_spare=True)
    old, other, spare = (one.server for one in source.servers)
    shards = Shards(env, 2).start()
    follower = migrate(env, shards, old.url).wait_for("caught up", 2)
    fill([old, other], "before")
    wait_until(lambda: source.servers[2].has_all_of(source.servers[0]), PATIENCE_S, "the replica")
    old.process.send_signal(signal.SIGSTOP)
    spare.send(("CLUSTER", "FAILOVER", "TAKEOVER"))
    follower.wait_for(f"{spare.address}: resuming")
    fill([spare, other], "after")
    expect_same([spare, other], shards)
    migrate(env, shards, spare.url, "--cut-over").expect_exit(0)
    follower.expect_exit(0)


@case(timeout=120)
def it_stops_when_a_slot_moves(env: Environment) -> None:
    first, second = primaries = redis_cluster(env)
    shards, slot = Shards(env, 2).start(), slot_of(KEYS[0])
    ids = [primary.ask("CLUSTER", "MYID") for primary in primaries]
    first.send(("SET", KEYS[0], 1))
    follower = migrate(env, shards, first.url).wait_for("caught up", 2)
    second.send(("CLUSTER", "SETSLOT", slot, "IMPORTING", ids[0]))
    migrate(env, shards, first.url, "--cut-over").expect_exit(1, f"slot {slot} is moving")
    first.send(("MIGRATE", HOST, second.port, KEYS[0], 0, 5000))
    follower.expect_exit(1, "is moving slots")
    second.send(("ASKING",), ("DEL", KEYS[0]), ("CLUSTER", "SETSLOT", slot, "STABLE"))
    follower = migrate(env, shards, first.url, "--replace").wait_for("caught up", 2)
    for primary in second, first:
        primary.send(("CLUSTER", "SETSLOT", 7, "NODE", ids[1]))
    follower.expect_exit(1, "slot 7 has moved")
    migrate(env, shards, first.url, "--cut-over").expect_exit(1, "has moved slots")
    migrate(env, shards, first.url).expect_exit(1, "has moved slots")
    expect_equal(writable(primaries, shards), ["redis", "redis"])


@case(timeout=120)
def an_interrupted_cut_over_reopens_no_primary_and_can_be_finished(env: Environment) -> None:
    primaries = redis_cluster(env)
    url, shards = primaries[0].url, Shards(env, 2).start()
    fill(primaries, "old")
    follower = migrate(env, shards, url).wait_for("caught up", 2)
    kill_cut_over(env, shards, url)
    expect_equal(writable(primaries, shards), ["kvapp", ""])
    follower.stop_quietly()
    primaries[1].send(("DEBUG", "CHANGE-REPL-ID"))
    migrate(env, shards, url, "--cut-over", "--timeout", "3s").expect_exit(1, "not caught up")
    expect_equal(writable(primaries, shards), ["kvapp", ""])
    shards.ask(0, "SET", KEYS[0], "precious")
    follower = migrate(env, shards, url).wait_for("Shard 0 is already cut over")
    follower.wait_for("caught up", 2)
    migrate(env, shards, url, "--cut-over").expect_exit(0)
    follower.expect_exit(0)
    expect_equal(shards.ask(0, "GET", KEYS[0]), b"precious")
    expect_equal(writable(primaries, shards), ["kvapp", "kvapp"])
    migrate(env, shards, url, "--verify").expect_exit(0, "Compared 200 keys")


@case(timeout=120)
def a_cut_over_is_abandoned_for_all_shards_and_needs_every_link(env: Environment) -> None:
    primaries = redis_cluster(env)
    url, shards = primaries[0].url, Shards(env, 2).start()
    migrate(env, shards, url).wait_for("caught up", 2)
    primaries[1].send(("ACL", "SETUSER", "default", "-config|set", "-client|pause"))
    migrate(env, shards, url, "--cut-over").expect_exit(1, "abandoned")
    expect_equal(writable(primaries, shards), ["redis", "redis"])
    primaries[1].send(("ACL", "SETUSER", "default", "+@all"))
    shards.ask(1, "KV.FOLLOW", "STOP")
    migrate(env, shards, url, "--cut-over").expect_exit(1, "shard 1 does not follow")
    expect_equal(writable(primaries, shards)[0], "redis")


@case(timeout=120)
def all_shards_get_the_indexes_of_the_first_primary(env: Environment) -> None:
    primaries = redis_cluster(env)
    shards = Shards(env, 2).start()
    file = file_of(search_data(27))
    stream = resp.encode("_FT.CREATE", "new", "SCHEMA", "a", "TAG")

    def reply_to(words: list[bytes]) -> bytes | None:
        """Adds a search module to the first primary."""
        if words[0] == b"PSYNC" and len(words) > 1:
            return b"+FULLRESYNC %s 0\r\n$%d\r\n%s%s" % (STREAM_ID, len(file), file, stream)
        if words[0] == b"FT._LIST":
            return b"-NOPERM this keeps the list of losses constant\r\n"
        with resp.Connection(primaries[0].address) as connection:
            reply: bytes = connection.ask_raw(*words)
        return reply.replace(b":%d\r\n" % primaries[0].port, b":%s\r\n" % port)

    mock = MockSource(env, reply_to)
    port = mock.url.rsplit(":", 1)[1].encode()
    primaries[1].send(("HSET", KEYS[1], "a", "x"))
    for options in [], ["--replace"]:
        follower = migrate(env, shards, mock.url, *options).wait_for("caught up", 2)
        wait_until(lambda: sorted(shards.ask(1, "FT._LIST")) == [b"items", b"new"], 30, "indexes")
        wait_until(lambda: shards.ask(0, "FT.SEARCH", "new", "*", "NOCONTENT")[:1] == [1], 30,
                   "the search")
        expect("refuses FT.CREATE items" not in follower.output(), "a copy", follower.output())
        follower.stop_quietly()


@case(timeout=120)
def a_migration_with_logins_is_abandoned_with_one_command(env: Environment) -> None:
    primaries = redis_cluster(env)
    shards = Shards(env, 2).start()
    expect_equal(shards.ask(0, "ACL", "SETUSER", "mover", "on", ">secret", "~*", "&*", "+@all",
                            "-sentinel"), b"OK")
    for primary in primaries:
        primary.send(("CONFIG", "SET", "requirepass", "old"))
    follower = Migrate(env, shards.clusters[1], primaries[0].url, "--user", "mover",
                       "--publish-data", KVAPP_PASSWORD="secret", KVAPP_SOURCE_PASSWORD="old")
    follower.wait_for("caught up", 2)
    shards.succeed("kv.skiplosses", "user:default")
    shards.succeed("kv.follow", "stop")
    follower.expect_exit(0, "Shard 0 no longer follows", "Shard 1 no longer follows")


@case(timeout=120)
def only_a_forced_rollback_works_and_it_fences_every_shard(env: Environment) -> None:
    primaries = redis_cluster(env)
    url, shards = primaries[0].url, Shards(env, 2).start()
    migrate(env, shards, url).wait_for("caught up", 2)
    migrate(env, shards, url, "--cut-over").expect_exit(0)
    migrate(env, shards, url, "--roll-back").expect_exit(1, "does not work with shards")
    Migrate(env, shards.clusters[1], url, "--roll-back", "--force").expect_exit(1, "list them all")
    expect_equal(writable(primaries, shards), ["kvapp", "kvapp"])
    shards.servers[1].kill()
    rollback = migrate(env, shards, url, "--roll-back", "--force", "--timeout", "3s")
    rollback.wait_for("A shard is unavailable")
    shards.servers[1].start()
    rollback.expect_exit(0, "The cluster refuses writes")
    expect_equal(writable(primaries, shards), ["redis", "redis"])
    migrate(env, shards, url).expect_exit(1, "--replace")
    migrate(env, shards, url, "--replace").wait_for("caught up", 2)
    migrate(env, shards, url, "--cut-over").expect_exit(0)
    expect_equal(writable(primaries, shards), ["kvapp", "kvapp"])


@case(timeout=120)
def etcd_migrates_into_shard_0(env: Environment) -> None:
    source: Any = EtcdCluster(env, has_spare=False)
    shards, keys = Shards(env, 2).start(), source.fill(20, 10)
    source.add_features()
    address = shards.servers[0].client_address
    migrate(env, shards, source.url(), "--check").expect_exit(0)
    follower = Migrate(env, shards.clusters[1], source.url())
    wait_until(lambda: keys <= source.keys_at(address), PATIENCE_S, "the copy")
    expect_equal(shards.ask_owner("SET", "a", 1), b"OK", "a write of a Redis key")
    migrate(env, shards, source.url(), "--verify").expect_exit(0)
    migrate(env, shards, source.url(), "--cut-over").expect_exit(0)
    shards.succeed("kv.follow", "release")
    follower.expect_exit(0)
    source.expect_features(address)
    expect(source.put_at(address, b"new") and not source.put(b"old"), "only kvapp accepts writes")


if __name__ == "__main__":
    run()
