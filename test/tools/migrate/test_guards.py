"""A migration keeps its copy if the source loses its own, and names what does not arrive."""

import functools
import os
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../etcd")]

import resp
from cluster import Environment
from migrating import Migrate, Redis, contents, expect_same, info, redis_cluster
from small_disk import DISK_MIB, small_disk
from sources import Relay, SavedRedis
from tap import case, expect, expect_equal, run, wait_until

EVENTS = ("--notify-keyspace-events", "EA")
LIBRARY = "#!lua name={0}\nredis.register_function('{0}', function() return {1} end)"


@case(timeout=60)
def scan_keeps_its_copy_if_the_source_restarts_empty(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env, *EVENTS)
    redis.send(("DEBUG", "POPULATE", 1000))
    migrate = Migrate(env, cluster, redis.url, "--scan").wait_for("caught up")
    redis.stop_quietly()
    redis = Redis(env, *EVENTS, port=redis.port)
    migrate.expect_exit(1, "may have lost its data")
    Migrate(env, cluster, redis.url, "--scan").expect_exit(1, "may have lost its data")
    expect_equal(resp.ask(cluster.servers[0].client_address, "DBSIZE"), 1000, "the first copy")
    Migrate(env, cluster, redis.url, "--scan", "--replace").wait_for("caught up")
    expect_same(redis, cluster)


def restart_empty(env: Environment, shard: Redis) -> Redis:
    """The node of a Redis Cluster keeps its slots."""
    options = ("--cluster-enabled", "yes", "--dir", shard.folder,
               "--cluster-port", shard.ask("CONFIG", "GET", "cluster-port")[1].decode())
    shard.stop_quietly()
    shard = Redis(env, *options, "--dbfilename", "none.rdb", port=shard.port)
    wait_until(lambda: b"state:ok" in shard.ask("CLUSTER", "INFO"), 30, "the Redis Cluster")
    return shard


@case(timeout=60)
def a_new_copy_that_fills_the_temporary_directory_leaves_the_old_one(env: Environment) -> None:
    folder = os.path.join(env.folder, "small")
    cluster, redis = env.cluster(size=1), Redis(env, *EVENTS, "--rdbcompression", "no")
    redis.send(("DEBUG", "POPULATE", 100))
    Migrate(env, cluster, redis.url).wait_for("caught up").stop_quietly()
    redis.send(("DEBUG", "POPULATE", DISK_MIB + 1, "large", 1 << 20), ("DEBUG", "CHANGE-REPL-ID"))
    with small_disk(folder):
        for words in (), ("--scan",):
            Migrate(env, cluster, redis.url, *words, TMPDIR=folder).expect_exit(
                1, "No space left", "set TMPDIR")
            expect_equal(resp.ask(cluster.servers[0].client_address, "DBSIZE"), 100, "the old copy")
    Migrate(env, cluster, redis.url).wait_for("caught up")
    expect_same(redis, cluster)


@case(timeout=60)
def the_copy_of_a_redis_cluster_outlives_the_data_of_one_shard(env: Environment) -> None:
    cluster, shards = env.cluster(size=1), redis_cluster(env)
    for shard in shards:
        with resp.Connection(shard.address) as connection:
            connection.pipeline([("SET", key, 1) for key in range(1000)])
    Migrate(env, cluster, shards[0].url).wait_for("caught up", 2).stop_quietly()
    shards[1].send(("DEBUG", "CHANGE-REPL-ID"))
    Migrate(env, cluster, shards[0].url).wait_for(": copied").stop_quietly()
    restart_empty(env, shards[1])
    for _ in range(2):
        Migrate(env, cluster, shards[0].url).expect_exit(1, "may have lost its data")
    expect_equal(resp.ask(cluster.servers[0].client_address, "DBSIZE"), 1000, "the copy")


@case(timeout=60)
def writes_to_other_shards_do_not_hide_an_emptied_shard(env: Environment) -> None:
    def write(shard: Redis, command: str, keys: range, *words: str) -> None:
        with resp.Connection(shard.address) as connection:
            connection.pipeline([(command, key, *words) for key in keys])

    cluster, (small, busy) = env.cluster(size=1), redis_cluster(env)
    value = "x" * 1000
    busy.send(("CONFIG", "SET", "repl-backlog-size", "16k"))  # It can never resume.
    write(small, "SET", range(20), value)
    write(busy, "SET", range(1000), value)
    Migrate(env, cluster, busy.url).wait_for("caught up", 2).stop_quietly()
    # A shard that has not restarted may replace all of its keys.
    write(busy, "DEL", range(1000))
    write(busy, "SET", range(1000, 2000), value)
    small.send(("DEBUG", "CHANGE-REPL-ID"))
    Migrate(env, cluster, busy.url).wait_for(": copied", 2).stop_quietly()
    keys = small.ask("KEYS", "*")
    restart_empty(env, small)
    write(busy, "SET", range(2000, 3000), value)
    Migrate(env, cluster, busy.url).expect_exit(1, "may have lost its data")
    expect_equal(resp.ask(cluster.servers[0].client_address, "EXISTS", *keys), len(keys))


@case(timeout=90)
def new_keys_do_not_hide_an_emptied_source(env: Environment) -> None:
    for words in (), ("--scan",):
        cluster, redis = env.cluster(size=1), Redis(env, *EVENTS)
        redis.send(("SET", "a", 1), ("SELECT", 3), ("DEBUG", "POPULATE", 500, "old"))
        Migrate(env, cluster, redis.url, *words).wait_for("caught up").stop_quietly()
        redis.send(("DEBUG", "POPULATE", 1500, "more"), ("DEBUG", "CHANGE-REPL-ID"))
        Migrate(env, cluster, redis.url, *words).wait_for("caught up").stop_quietly()
        redis.stop_quietly()
        redis = Redis(env, *EVENTS, port=redis.port)
        redis.send(("SET", "a", 2), ("DEBUG", "POPULATE", 2500, "new"))
        Migrate(env, cluster, redis.url, *words).expect_exit(1, "2001 of the cluster's keys")
        expect_equal(resp.ask(cluster.servers[0].client_address, "GET", "a"), b"1", "the copy")


@case(timeout=60)
def keys_that_cannot_be_compared_are_kept(env: Environment) -> None:
    cluster, saved = env.cluster(size=1), SavedRedis(env, "notify-keyspace-events EA")
    address, url = cluster.servers[0].client_address, saved.server.url
    saved.server.send(("DEBUG", "POPULATE", 100))
    Migrate(env, cluster, url, "--scan").wait_for("caught up").stop_quietly()
    saved.restart(keeps_data=True)
    expect_equal(resp.ask(address, "ACL", "SETUSER", "default", "-dump"), b"OK")
    Migrate(env, cluster, url, "--scan").expect_exit(1, "need DUMP")
    expect_equal(resp.ask(address, "ACL", "SETUSER", "default", "+dump"), b"OK")
    Migrate(env, cluster, url, "--scan").wait_for("caught up")


@case(timeout=90)
def a_new_copy_that_fails_halfway_leaves_the_old_one(env: Environment) -> None:
    def count(server: Redis, sizes: list[int], data: bytes) -> None:
        sizes.append(len(data))
        if sum(sizes) > 9_000_000:  # one and a half copies
            server.stop_quietly()
            raise OSError("the source is lost")

    for words in (), ("--scan",):
        cluster, redis = env.cluster(size=1), Redis(env, *EVENTS, "--rdbcompression", "no")
        redis.send(("DEBUG", "POPULATE", 3000, "key", 2000))
        before = contents(redis.address)
        url = "redis://" + Relay(env, redis.address,
                                 on_response=functools.partial(count, redis, [])).address
        Migrate(env, cluster, url, *words).wait_for("caught up").stop_quietly()
        redis.send(("DEBUG", "CHANGE-REPL-ID"))
        Migrate(env, cluster, url, *words).wait_for("Reconnecting to the source")
        address = cluster.servers[0].client_address
        expect(contents(address) == before, "the old copy", words)
        expect_equal(env.client(cluster, "backup", "-").returncode, 0, "its backup")


@case(timeout=60)
def a_source_that_cannot_finish_a_copy_is_asked_less_and_less_often(env: Environment) -> None:
    def cut(data: bytes) -> None:
        if b"REDIS00" in data or b"VALKEY0" in data:
            raise OSError("no RDB file passes")

    cluster, redis = env.cluster(size=1), Redis(env)
    url = "redis://" + Relay(env, redis.address, on_response=cut).address
    Migrate(env, cluster, url)
    wait_until(lambda: int(redis.info("sync_full")) >= 8, 60, "the first attempts")
    began = time.monotonic()
    wait_until(lambda: int(redis.info("sync_full")) >= 10, 60, "two more")
    expect(time.monotonic() - began > 4, "the pauses do not grow")


@case(timeout=60)
def a_source_that_becomes_a_replica_of_the_cluster_is_not_followed(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    address = cluster.servers[0].client_address
    Migrate(env, cluster, redis.url, "--check").expect_exit(0, "allows a rollback")
    migrate = Migrate(env, cluster, redis.url).wait_for("caught up")
    redis.send(("INCR", "n"), ("WAIT", 1, 0), ("REPLICAOF", *address.split(":")))
    migrate.expect_exit(1, "has become a replica of this cluster")
    expect_equal(resp.ask(address, "GET", "n"), b"1", "the copy")


@case()
def health_reports_a_cut_over_that_has_not_finished(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    Migrate(env, cluster, redis.url).wait_for("caught up")
    resp.ask(cluster.servers[0].client_address, "KV.FOLLOW", "RECORD", "redis", "fenced",
             int(time.time() - 60) * 1000)
    expect(b"has not finished" in env.client(cluster, "health").stdout, "the problem")
    Migrate(env, cluster, redis.url, "--roll-back", "--force").expect_exit(0)
    expect_equal(env.client(cluster, "health").returncode, 0, "the health after a rollback")


@case(timeout=60)
def scan_waits_for_a_source_that_is_loading(env: Environment) -> None:
    options = (*EVENTS, "--dir", env.folder, "--key-load-delay", "2000",
               "--loading-process-events-interval-bytes", "1024")
    cluster, redis = env.cluster(size=1), Redis(env, *options)
    redis.send(("DEBUG", "POPULATE", 1500), ("SAVE",))
    migrate = Migrate(env, cluster, redis.url, "--scan").wait_for("caught up")
    redis.stop_quietly()
    redis = Redis(env, *options, port=redis.port)
    migrate.wait_for("caught up", 2)
    expect_same(redis, cluster)


@case(timeout=60)
def scan_checks_the_events_at_the_cut_over_and_after_reconnecting(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env, *EVENTS)
    migrate = Migrate(env, cluster, redis.url, "--scan").wait_for("caught up")
    redis.send(("CONFIG", "SET", "notify-keyspace-events", ""), ("SET", "missed", 1))
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(1, "needs keyspace")
    redis.send(("SET", "writable", 1), ("CLIENT", "KILL", "TYPE", "pubsub"))
    migrate.expect_exit(1, "needs keyspace")


@case(timeout=60)
def each_step_names_the_settings_that_the_cluster_lacks(env: Environment) -> None:
    cluster = env.cluster(size=1)
    redis = Redis(env, "--maxmemory-policy", "allkeys-lru", "--notify-keyspace-events", "Egx")
    advice = ("CONFIG SET maxmemory-policy allkeys-lru", "CONFIG SET notify-keyspace-events gxE")
    Migrate(env, cluster, redis.url, "--check").expect_exit(0, *advice)
    Migrate(env, cluster, redis.url).wait_for("caught up")
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0, *advice)
    address = cluster.servers[0].client_address
    resp.ask(address, "CONFIG", "SET", "notify-keyspace-events", "Kl")
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, advice[1])
    expect_equal([resp.ask(address, "CONFIG", "GET", line.split()[2])[1] for line in advice],
                 [b"allkeys-lru", b"lK"], "a default is replaced, but not the operator's value")
    resp.ask(address, "CONFIG", "SET", "notify-keyspace-events", "KEA")
    output = Migrate(env, cluster, redis.url, "--verify").expect_exit(0)
    expect("Warning" not in output, "no warning is left", output)


@case()
def verify_compares_functions(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env, *EVENTS)
    redis.send(*[("FUNCTION", "LOAD", LIBRARY.format(name, 1)) for name in ("kept", "old", "new")])
    Migrate(env, cluster, redis.url, "--scan").wait_for("caught up")
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0)
    resp.ask(cluster.servers[0].client_address, "KV.FOLLOW", "STOP")
    redis.send(("FUNCTION", "DELETE", "old"), ("FUNCTION", "LOAD", LIBRARY.format("added", 1)),
               ("FUNCTION", "LOAD", "REPLACE", LIBRARY.format("new", 2)))
    Migrate(env, cluster, redis.url, "--verify").expect_exit(
        1, "library:old: only in", "library:added: missing", "library:new: the code differs")


@case(timeout=60)
def a_backup_of_half_a_copy_does_not_replace_a_whole_one(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env, "--rdbcompression", "no")
    address, folder = cluster.servers[0].client_address, os.path.join(env.folder, "backups")
    os.mkdir(folder)

    def back_up() -> tuple[int, bool]:
        done = env.client(cluster, "backup", "--keep", "1", folder)
        return done.returncode, b"full sync has not finished" in done.stdout + done.stderr

    redis.send(("DEBUG", "POPULATE", 5000, "key", 2000))
    Migrate(env, cluster, redis.url).wait_for("caught up").stop_quietly()
    expect_equal(back_up(), (0, False), "a backup of the whole copy")
    whole = os.listdir(folder)
    redis.send(("CONFIG", "SET", "rdb-key-save-delay", 5000))
    migrate = Migrate(env, cluster, redis.url, "--replace")
    wait_until(lambda: resp.ask(address, "DBSIZE") < 5000, 30, "the full sync")
    migrate.stop_quietly()
    expect(back_up()[1] and os.listdir(folder) == whole, "a backup of a part")
    Migrate(env, cluster, redis.url).wait_for("Following").stop_quietly()
    expect(back_up()[1] and os.listdir(folder) == whole, "a backup after a restart of the sync")
    redis.send(("CONFIG", "SET", "rdb-key-save-delay", 0), ("CLIENT", "KILL", "TYPE", "replica"))
    Migrate(env, cluster, redis.url).wait_for("caught up")
    expect_equal(back_up(), (0, False), "a backup of the new copy")


@case(timeout=60)
def the_silence_counts_from_the_last_contact_with_the_source(env: Environment) -> None:
    def silence_ms() -> int:
        return int(info(cluster.servers[0].client_address, "migration_silence_ms"))

    for words in ((), ("--scan",)):
        cluster = env.cluster(size=1)
        redis = Redis(env, *EVENTS, "--repl-diskless-sync-delay", "4")
        migrate = Migrate(env, cluster, redis.url, *words).wait_for("Following")
        while "caught up" not in migrate.output():
            expect(silence_ms() < 3000, "a source that delays its RDB file is reachable")
            time.sleep(0.1)
        redis.stop_quietly()
        wait_until(lambda: silence_ms() > 3000, 20, "the silence grows")
        expect_equal(info(cluster.servers[0].client_address, "migration_phase"), "connecting")
        Redis(env, *EVENTS, port=redis.port)
        wait_until(lambda: silence_ms() < 1500, 20, "the source is back")
        expect_equal(resp.ask(cluster.servers[0].client_address, "KV.FOLLOW", "ABANDON"), 1)
        migrate.expect_exit(0, "no longer follows")


if __name__ == "__main__":
    run()
