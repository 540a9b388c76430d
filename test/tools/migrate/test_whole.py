"""A whole copy is never given up for a partial or an older one, and only one side has a lock."""

import os
import signal
import sys
import time
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../etcd")]

import resp
import rpc
from cluster import HOST, Cluster, Environment
from etcd_copies import following
from failure_table import THIRD_OF_COPY, Gate
from migrating import (
    PATIENCE_S, Migrate, Redis, contents, expect_same, info, redis_cluster, wait_committed)
from sources import Etcd, SavedRedis
from tap import case, expect, expect_equal, run, wait_until

EVENTS = ("--notify-keyspace-events", "EA")
REWOUND = "gone back in time"


def ask(cluster: Cluster, *words: Any) -> Any:
    return resp.ask(cluster.running[0].client_address, *words, timeout=PATIENCE_S)


def url_of(site: Cluster) -> str:
    return "redis://" + site.servers[0].client_address


def fill(*primaries: Redis) -> None:
    """Enough data for several transactions. A primary refuses the keys of other shards."""
    for primary in primaries:
        with resp.Connection(primary.address, timeout=PATIENCE_S) as connection:
            connection.pipeline([("SET", key, os.urandom(50_000)) for key in range(200)])


# ---- partial copies ----

@case(timeout=90)
def a_signal_waits_for_the_load_of_a_new_copy(env: Environment) -> None:
    for number, primaries, words in ((signal.SIGTERM, [Redis(env)], ()),
                                     (signal.SIGINT, [Redis(env, *EVENTS)], ("--scan",)),
                                     (signal.SIGHUP, redis_cluster(env), ())):
        cluster = env.cluster(size=1)
        gate, url = Gate(env, [cluster.servers[0].client_address]), primaries[0].url
        fill(*primaries)
        Migrate(env, cluster, url, *words).wait_for("caught up", len(primaries)).stop_quietly()
        primaries[0].send(("DEBUG", "CHANGE-REPL-ID"))
        migrate = gate.hold(THIRD_OF_COPY,
                            lambda g=gate, u=url, w=words: Migrate(env, g.cluster, u, *w))
        migrate.process.send_signal(number)
        for primary in primaries:
            primary.stop_quietly()
        gate.release()
        migrate.expect_exit(-number, "Interrupted")
        expect_equal(ask(cluster, "KV.FOLLOW", "STOP"), len(primaries), "removed links")
        expect_equal(ask(cluster, "DBSIZE"), 200, "keys")


@case(timeout=60)
def a_partial_copy_refuses_reads_and_a_takeover(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    gate = Gate(env, [cluster.servers[0].client_address])
    fill(redis)
    gate.hold(THIRD_OF_COPY, lambda: Migrate(env, gate.cluster, redis.url)).stop_quietly()
    wait_until(lambda: ask(cluster, "DBSIZE") > 0, PATIENCE_S, "the first keys")
    for _ in range(2):
        with resp.Connection(cluster.servers[0].client_address) as connection:
            replies = connection.pipeline([
                ("GET", "a"), ("MGET", "a", "b"), ("HGETALL", "a"), ("SCAN", 0), ("EXISTS", "a"),
                ("EVAL", "return redis.call('GET', 'a')", 0), ("FT.SEARCH", "index", "*")])
            replies.append(connection.pipeline(
                [("MULTI",), ("GET", "a"), ("SET", "a", 1), ("EXEC",)])[-1])
        expect(all("MASTERDOWN" in str(reply) for reply in replies), "reads", replies)
        expect("NOMASTERLINK" in str(ask(cluster, "PSYNC", "?", -1)), "a replica gets the part")
        expect("PARTIAL" in str(ask(cluster, "KV.FOLLOW", "STOP")), "a takeover")
        for words in ("get", "a"), ("kv.follow", "stop"), ("health",):
            done = env.client(cluster, *words)
            expect(done.returncode != 0 and b"incomplete" in done.stdout + done.stderr, words, done)
        ask(cluster, "SAVE")
        cluster.stop()
        cluster.start().wait_leader()
    env.client(cluster, "kv.follow", "abandon").check_returncode()
    expect_equal((ask(cluster, "GET", "a"), ask(cluster, "SET", "a", 1)), (None, b"OK"))


@case(timeout=60)
def the_rest_of_an_interrupted_load_outlives_an_emptied_source(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    gate = Gate(env, [cluster.servers[0].client_address])
    fill(redis)
    Migrate(env, cluster, redis.url).wait_for("caught up").stop_quietly()
    redis.send(("DEBUG", "CHANGE-REPL-ID"))
    gate.hold(THIRD_OF_COPY, lambda: Migrate(env, gate.cluster, redis.url)).stop_quietly()
    redis.stop_quietly()
    Migrate(env, cluster, Redis(env, port=redis.port).url).expect_exit(1, REWOUND, "ABANDON")
    expect(ask(cluster, "DBSIZE") > 0, "the part was deleted")


# ---- sources that go back in time ----

@case(timeout=90)
def a_restart_stops_the_migration_only_if_it_loses_a_write(env: Environment) -> None:
    for words in (), ("--scan",):
        cluster, saved = env.cluster(size=1), SavedRedis(env, "notify-keyspace-events EA")
        saved.server.send(("DEBUG", "POPULATE", 500), ("SET", "balance", 1, "EX", 10_000))
        migrate = Migrate(env, cluster, saved.server.url, *words).wait_for("caught up")
        saved.restart(keeps_data=True)
        migrate.wait_for("caught up" if words else "resuming", 2 if words else 1)
        saved.server.send(("SET", "new", 1), ("SAVE",), ("INCR", "balance"))
        wait_until(lambda c=cluster: ask(c, "GET", "balance") == b"2", PATIENCE_S, "the write")
        saved.server.stop_quietly()
        redis = Redis(env, port=saved.server.port, config=saved.config)
        migrate.expect_exit(1, REWOUND)
        Migrate(env, cluster, redis.url, *words).expect_exit(1, REWOUND)
        expect_equal(ask(cluster, "GET", "balance"), b"2", "the last copy of the write")
        Migrate(env, cluster, redis.url, *words, "--replace").wait_for("caught up")
        expect_same(redis, cluster)


@case(timeout=60)
def a_restart_from_an_append_only_file_is_checked_key_by_key(env: Environment) -> None:
    options = ("--appendonly", "yes", "--appendfsync", "always", "--dir", env.folder)
    cluster, redis = env.cluster(size=1), Redis(env, *options)
    redis.send(("HSET", "hash", "a", 1), ("SET", "brief", 1, "PX", 1500), ("SELECT", 3),
               ("RPUSH", "list", 1, 2))
    migrate = Migrate(env, cluster, redis.url).wait_for("caught up")
    redis.stop_quietly()
    time.sleep(1.5)
    redis = Redis(env, *options, port=redis.port)
    migrate.wait_for("are compared").wait_for("caught up", 2)
    redis.send(("CONFIG", "SET", "appendonly", "no"), ("SELECT", 3), ("RPUSH", "list", 3))
    wait_committed(redis, cluster)
    redis.stop_quietly()
    Redis(env, *options, port=redis.port)
    migrate.expect_exit(1, '"list" in database 3: differs', REWOUND)


@case(timeout=60)
def a_failover_to_a_lagging_replica_stops_the_migration(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    replica = Redis(env, "--replicaof", HOST, str(redis.port))
    redis.send(("MSET", "kept", 1, "paid", 1))
    migrate = Migrate(env, cluster, redis.url).wait_for("caught up")
    wait_until(lambda: replica.ask("GET", "paid") == b"1", PATIENCE_S, "the replica")
    replica.send(("REPLICAOF", "NO", "ONE"), ("SET", "long", "x" * 1000))
    redis.send(("DEL", "paid"))
    wait_committed(redis, cluster)
    migrate.stop_quietly()
    Migrate(env, cluster, replica.url).expect_exit(1, REWOUND)
    expect_equal(ask(cluster, "KEYS", "*"), [b"kept"], "the copy")


@case(timeout=90)
def a_standby_follows_a_new_stream_of_its_site_but_not_a_restore(env: Environment) -> None:
    first, second = env.cluster(size=1), env.cluster(size=1)
    server, path = first.servers[0], os.path.join(env.folder, "backup")
    ask(first, "MSET", "a", 1, "b", 1)
    Migrate(env, second, url_of(first)).wait_for("caught up").stop_quietly()
    for words in ("KV.SOURCE", "STOP"), ("DEL", "a"):
        ask(first, *words)
    migrate = Migrate(env, second, url_of(first)).wait_for("caught up")
    env.client(first, "backup", path).check_returncode()
    ask(first, "SET", "b", 2)
    wait_until(lambda: ask(second, "GET", "b") == b"2", PATIENCE_S, "the write")
    first.stop()
    os.rename(server.data, server.data + ".old")
    env.run("restore", path, "--node-id", "1", "--cluster", first.text, "--data-dir",
            server.data).check_returncode()
    first.start()
    migrate.expect_exit(1, REWOUND)
    expect_equal(list(contents(second.servers[0].client_address).values()), [(b"2", -1)])


# ---- takeovers ----

def is_writable(site: Cluster) -> tuple[bool, bool]:
    return (ask(site, "SET", "probe", 1) == b"OK",
            rpc.error_of(rpc.Client(site.servers[0]).put, b"probe", b"1") is None)


def renews(server: Any, lease: int) -> bool:
    stream = rpc.Client(server).stream("Lease/LeaseKeepAlive")
    ttls: list[int] = []
    rpc.error_of(lambda: ttls.append(stream.ask({1: lease}).number(3)))
    stream.call.cancel()
    return any(ttls)


@case(timeout=120)
def a_takeover_fences_the_old_site_on_first_contact(env: Environment) -> None:
    for is_restarted in False, True:
        first, second = env.cluster(size=1), env.cluster(size=1)
        client = rpc.Client(first.servers[0])
        lease = client.grant(600)
        client.put(b"lock", b"held", lease)
        migrate = Migrate(env, second, url_of(first)).wait_for("caught up").wait_for("Next: --")
        first.servers[0].kill()
        env.client(second, "kv.follow", "stop").check_returncode()
        migrate.wait_for("has taken over. Keep")
        if is_restarted:
            migrate.stop_quietly()
            migrate = Migrate(env, second, url_of(first)).wait_for("has taken over. Keep")
        first.start()
        migrate.expect_exit(0, "The old site refuses writes")
        expect_equal((is_writable(first), is_writable(second)), ((False, False), (True, True)))
        expect_equal([renews(site.servers[0], lease) for site in (first, second)], [False, True])
    Migrate(env, first, url_of(second), "--replace").wait_for("caught up")
    Migrate(env, first, url_of(second), "--cut-over").expect_exit(0)
    expect_equal((is_writable(first), is_writable(second)), ((True, True), (False, False)), "back")


@case(timeout=60)
def an_abandoned_standby_leaves_its_site_alone(env: Environment) -> None:
    first, second = env.cluster(size=1), env.cluster(size=1)
    migrate = Migrate(env, second, url_of(first)).wait_for("caught up")
    env.client(second, "kv.follow", "abandon").check_returncode()
    migrate.expect_exit(0)
    expect_equal((is_writable(first), is_writable(second)), ((True, True), (True, True)))


# ---- locks ----

def has_key(client: rpc.Client, key: bytes) -> bool:
    return client.call("KV/Range", {1: key}).number(4) == 1


@case(timeout=120)
def a_lease_lasts_while_the_old_etcd_renews_it(env: Environment) -> None:
    def renew_for(seconds: float) -> None:
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            expect(renews(source, renewed), "etcd has not renewed the lease")
            time.sleep(0.3)

    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        old, new = rpc.Client(source), rpc.Client(cluster.servers[0])
        with following(env, cluster, source.url):
            renewed = old.grant(5)
            old.put(b"renewed", b"", renewed)
            old.put(b"dropped", b"", old.grant(5))
            Migrate(env, cluster, source.url, "--cut-over").expect_exit(0, "none expires")
        new.put(b"new", b"", new.grant(2))
        renew_for(7)  # without kvapp migrate
        expect_equal([has_key(new, key) for key in (b"renewed", b"new")], [True, False])
        migrate = Migrate(env, cluster, source.url).wait_for("Keep this command running")
        wait_until(lambda: renew_for(0.3) or not has_key(new, b"dropped"), PATIENCE_S, "an expiry")
        expect(has_key(new, b"renewed"), "the lock is free")
    migrate.expect_exit(0, "no longer depend on etcd")
    wait_until(lambda: not has_key(new, b"renewed"), PATIENCE_S, "the lock is free")
    expect_equal(info(cluster.servers[0].client_address, "migration_links"), "0", "links")


@case(timeout=60)
def a_redis_lock_cannot_be_renewed_at_the_source_after_the_cut_over(env: Environment) -> None:
    renew = ("EVAL", "return redis.call('PEXPIRE', 'lock', 600000)", 0)
    for words in (), ("--one-way",):
        cluster, redis = env.cluster(size=1), Redis(env)
        redis.send(("SET", "lock", 1, "PX", 60_000))
        Migrate(env, cluster, redis.url).wait_for("caught up")
        redis.send(renew)
        Migrate(env, cluster, redis.url, "--cut-over", *words).expect_exit(0)
        expect(isinstance(redis.ask(*renew), resp.Error), "the source has renewed the lock")
        expect_equal(ask(cluster, "PEXPIRETIME", "lock"), redis.ask("PEXPIRETIME", "lock"))


if __name__ == "__main__":
    run()
