"""kvapp migrate follows a real Redis, cuts over, and rolls back."""

import os
import re
import shlex
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))

import resp
from certificates import Authority
from cluster import HOST, Environment, environment_of
from migrating import (
    Migrate, Redis, Sentinel, contents, expect_same, info, links, redis_cluster, wait_committed)
from tap import case, expect, expect_equal, run, wait_until

LIBRARY = "#!lua name={0}\nredis.register_function('{0}', function() return 7 end)"


def write_all_types(redis: Redis, prefix: str) -> None:
    """Each word that starts with a dot is a key, which gets the prefix instead."""
    requests = [
        ("SET", ".s", "v", "EX", 1000), ("SET", ".s", "v", "XX", "KEEPTTL"),
        ("PFADD", ".p", 1), ("PFCOUNT", ".p"), ("PFADD", ".p", 2),
        ("HSET", ".h", "f", 1), ("SADD", ".set", 1, "a"),
        ("RPUSH", ".l", *range(9)), ("LPOP", ".l"), ("RPOP", ".l", 2),
        ("LMOVE", ".l", ".m", "LEFT", "LEFT"),
        ("ZADD", ".z", *range(12)), ("ZPOPMIN", ".z", 2), ("ZPOPMAX", ".z"),
        ("XADD", ".x", "MAXLEN", "~", 5, "LIMIT", 9, "*", "LIMIT", 2),
        ("XGROUP", "CREATE", ".x", "g", 0), ("XREADGROUP", "GROUP", "g", "c", "STREAMS", ".x", ">"),
        ("RPUSH", "", "empty"), ("ZADD", "." + "k" * 60_000, 1, "m" * 1_500_000),
        ("SET", ".large", "x" * 3_000_000),
        ("RPUSH", ".jobs", *["j" * 500_000] * 12), ("LPOP", ".jobs", 11),
        ("FUNCTION", "LOAD", LIBRARY.format(prefix)),
        ("MULTI",), ("INCR", ".n"), ("SELECT", 5), ("INCR", ".n"), ("EXEC",),
    ]
    redis.send(*[tuple(re.sub(r"^\.", prefix, str(word)) for word in words) for words in requests])


class Transfers(threading.Thread):
    """Increments two keys in large transactions, until the server refuses writes."""

    def __init__(self, env: Environment, address: str) -> None:
        super().__init__(daemon=True)
        self.address, self.acknowledged, self.stops = address, 0, False
        env.load.append(self)
        self.start()

    def run(self) -> None:
        filler = [("SET", "filler", "x" * 1000)] * 20
        with resp.Connection(self.address, timeout=60) as connection:
            while not self.stops:
                reply = connection.pipeline(
                    [("MULTI",), ("INCR", "{t}a"), *filler, ("INCR", "{t}b"), ("EXEC",)])[-1]
                if isinstance(reply, resp.Error) and reply.code in ("CLUSTERDOWN", "TRYAGAIN"):
                    continue
                if isinstance(reply, resp.Error) or isinstance(reply[0], resp.Error):
                    return
                self.acknowledged += 1
                time.sleep(0.002)

    def advance(self) -> None:
        goal = self.acknowledged + 20
        wait_until(lambda: self.acknowledged >= goal, 30, "more writes")

    def stop_quietly(self) -> None:
        self.stops = True
        self.join()


@case()
def the_copy_and_the_stream_carry_all_types_functions_and_users(env: Environment) -> None:
    cluster = env.cluster(size=1)
    address = cluster.servers[0].client_address
    for diskless in ("yes", "no"):
        redis = Redis(env, "--repl-diskless-sync", diskless)
        write_all_types(redis, "old")
        redis.send(("ACL", "SETUSER", "app" + diskless, "on", ">secret", "+get", "(~o* +get)"),
                   ("DEBUG", "SET-ACTIVE-EXPIRE", 0), ("SET", "expired", 1, "PX", 1))
        migrate = Migrate(env, cluster, redis.url, "--replace").wait_for("caught up")
        expect(b"db0:keys=%d," % redis.ask("DBSIZE") in resp.ask(address, "INFO", "keyspace"),
               "the expired key is kept")
        write_all_types(redis, "new")
        with resp.Connection(redis.address) as connection:
            expect_equal(connection.pipeline([("SET", "w", 1), ("WAIT", 1, 0)])[1], 1, "WAIT")
        expect_same(redis, cluster)
        with resp.Connection(address) as connection:
            expect_equal(len(connection.ask("FUNCTION", "LIST")), 2, "libraries")
            expect_equal(connection.ask("SET", "a", 1).code, "READONLY", "a write")
            expect_equal(connection.pipeline([("AUTH", "app" + diskless, "secret"),
                                              ("GET", "olds")]), [b"OK", b"v"], "the user")
        migrate.process.terminate()
        migrate.wait_for("Interrupted")


@case(timeout=60)
def it_resumes_after_failures_and_no_write_is_lost_in_either_direction(env: Environment) -> None:
    cluster, redis = env.cluster(), Redis(env)
    migrate = Migrate(env, cluster, redis.url).wait_for("caught up")
    load = Transfers(env, redis.address)
    load.advance()
    migrate.stop_quietly()
    migrate = Migrate(env, cluster, redis.url).wait_for("resuming")
    # Kill the server that migrate uses: the leader, unless there has been an election since.
    cluster.wait_leader().kill()
    load.advance()
    wait_committed(redis, cluster)
    redis.ask("CLIENT", "KILL", "TYPE", "replica")
    migrate.wait_for("resuming", 2)
    for _ in range(50):
        first, last = resp.ask(cluster.running[0].client_address, "MGET", "{t}a", "{t}b")
        expect_equal(first, last, "the two halves of a transaction")
    expect_equal(redis.info("sync_full"), "1", "full syncs")

    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, "--roll-back is possible")
    migrate.expect_exit(0, "no longer follows")
    load.join()
    address, total = cluster.running[0].client_address, load.acknowledged
    expect_equal(resp.ask(address, "GET", "{t}b"), b"%d" % total, "writes at the cut-over")
    Migrate(env, cluster, redis.url, "--replace").expect_exit(1, "is a replica of this cluster")

    load = Transfers(env, address)
    load.advance()
    migrate = Migrate(env, cluster, redis.url, "--roll-back").wait_for("resuming")
    load.join()
    expect_equal(redis.ask("INCR", "{t}b"), total + load.acknowledged + 1, "writes at the rollback")
    wait_committed(redis, cluster)
    expect_same(redis, cluster)
    expect_equal((redis.info("sync_full"), redis.info("unexpected_error_replies")), ("1", "0"))


@case()
def a_lost_backlog_causes_a_new_copy_and_a_promoted_replica_does_not(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    redis.send(("MSET", "stale", 1, "kept", 1))
    Migrate(env, cluster, redis.url).wait_for("caught up").stop_quietly()
    redis.send(("DEL", "stale"), ("DEBUG", "CHANGE-REPL-ID"), ("SELECT", 3), ("SET", "a", 1))
    migrate = Migrate(env, cluster, redis.url).wait_for("cannot resume").wait_for("caught up")
    expect_same(redis, cluster)
    replica = Redis(env)
    Migrate(env, cluster, replica.url).expect_exit(1, "follows another source")
    Migrate(env, cluster, f"{redis.url},{replica.address}").expect_exit(1, "only the primary")
    replica.send(("REPLICAOF", HOST, redis.port))
    wait_until(lambda: replica.info("master_link_status") == "up", 30, "the replica")
    redis.send(("SET", "b", 1), ("WAIT", 2, 0))
    redis.stop_quietly()
    replica.send(("REPLICAOF", "NO", "ONE"), ("SET", "c", 1))
    Migrate(env, cluster, replica.url).wait_for("resuming")
    migrate.expect_exit(1, "has taken over")
    wait_committed(replica, cluster)
    expect_same(replica, cluster)


@case(timeout=60)
def a_full_sync_survives_a_broken_link_and_a_failover(env: Environment) -> None:
    cluster, redis = env.cluster(), Redis(env, "--rdb-key-save-delay", "1000")
    address = cluster.followers()[0].client_address
    redis.send(("DEBUG", "POPULATE", 20000, "key", 300), ("SET", "session", 1, "PX", 100000))
    migrate = Migrate(env, cluster, redis.url).wait_for("starting a full sync")
    wait_until(lambda: resp.ask(address, "DBSIZE") > 0, 30, "the first keys")
    redis.send(("CONFIG", "SET", "rdb-key-save-delay", 20), ("CLIENT", "KILL", "TYPE", "replica"))
    migrate.wait_for("starting a full sync", 2)
    redis.send(("PERSIST", "session"), ("DEL", "key:1"))
    cluster.wait_leader().kill()
    migrate.wait_for("caught up")
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0, "20000 keys: 0 differ")


@case(timeout=60)
def a_complete_copy_survives_a_source_that_fails_or_restarts_empty(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env, "--rdbcompression", "no")
    address = cluster.servers[0].client_address
    redis.send(("DEBUG", "POPULATE", 1000, "key", 10_000))
    Migrate(env, cluster, redis.url).wait_for("caught up").stop_quietly()
    redis.send(("DEBUG", "CHANGE-REPL-ID"), ("CONFIG", "SET", "rdb-key-save-delay", 10_000),
               ("CONFIG", "RESETSTAT"))
    migrate = Migrate(env, cluster, redis.url).wait_for("cannot resume")
    wait_until(lambda: int(redis.info("total_net_repl_output_bytes")) > 2_000_000, 30,
               "a part of the new copy")
    redis.stop_quietly()
    redis = Redis(env, port=redis.port)
    redis.send(("SET", "new", 1))
    migrate.expect_exit(1, "may have lost its data")
    Migrate(env, cluster, redis.url).expect_exit(1, "may have lost its data")
    expect_equal(resp.ask(address, "DBSIZE"), 1000, "the keys of the first copy")
    Migrate(env, cluster, redis.url, "--replace").wait_for("caught up")
    expect_same(redis, cluster)


@case(timeout=60)
def a_cluster_follows_neither_itself_nor_its_standby(env: Environment) -> None:
    site, standby = env.cluster(), env.cluster(size=1)
    address = site.followers()[0].client_address
    resp.ask(address, "SET", "precious", 1)
    user = "ACL SETUSER replica on >secret +ping +replconf +psync +sync %R~* +info".split()
    resp.ask(address, *user, "+kv.following")
    Migrate(env, standby, f"redis://replica:secret@{address}").wait_for("caught up")
    other = standby.servers[0].client_address
    resp.ask(other, *user)
    for source, message in ((address, "this cluster itself"),
                            (other, "is a standby of this cluster"),
                            ("replica:secret@" + other, "+kv.following")):
        for mode in (["--check"], []):
            Migrate(env, site, f"redis://{source}", "--replace", *mode).expect_exit(1, message)
    expect_equal(resp.ask(address, "INCR", "precious"), 2, "a write at the first site")


@case()
def a_standby_may_have_the_same_address_as_its_source(env: Environment) -> None:
    """The pods of two Kubernetes clusters can have the same names."""
    site, standby = env.cluster(size=1), env.cluster(size=1, start=False)
    first, twin = site.servers[0], standby.servers[0]
    twin.arguments = [word.replace(twin.address, first.address) for word in twin.arguments]
    twin.start("--listen", twin.address)
    wait_until(lambda: "ready to accept" in twin.log(), 30, "the standby's start")
    resp.ask(first.client_address, "SET", "a", 1)
    Migrate(env, standby, f"redis://{first.client_address}").wait_for("caught up")
    expect_equal(resp.ask(twin.client_address, "GET", "a"), b"1", "the copied key")


@case()
def it_stops_at_what_it_cannot_apply_and_check_predicts_that(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env, "--databases", "20")
    resp.ask(cluster.servers[0].client_address, "SET", "precious", 1)
    redis.send(("SADD", "wide", "m" * 33554433), ("CONFIG", "SET", "repl-backlog-size", "1mb"),
               ("SELECT", 17), ("SET", "far", 1))
    Migrate(env, cluster, redis.url, "--check").expect_exit(
        1, '"wide" in database 0', '"far" in database 17', "not empty", "repl-backlog-size")
    Migrate(env, cluster, redis.url).expect_exit(1, "not empty")
    Migrate(env, cluster, redis.url, "--replace").expect_exit(1, '"wide"', "size limits")
    Migrate(env, cluster, redis.url, "--cut-over", "--timeout", "3s").expect_exit(1, "not finished")
    redis.send(("FLUSHALL",))
    selects = [words for number in range(70) for words in (("SELECT", number % 2), ("INCR", "n"))]
    for requests, message in (
            ([("SET", "k" * 65537, 1)], "cannot apply SET kkk"),
            ([("PFADD", "p", 1), ("PFDEBUG", "TODENSE", "p")], "PFDEBUG TODENSE: ERR unknown"),
            ([("SELECT", 17), ("SET", "far", 1)], "database 17")):
        migrate = Migrate(env, cluster, redis.url, "--replace").wait_for("caught up")
        redis.send(*requests, ("SELECT", 0), ("SET", "later", 1))
        migrate.expect_exit(1, message)
        Migrate(env, cluster, redis.url).expect_exit(1, message)
        expect_equal(resp.ask(cluster.servers[0].client_address, "EXISTS", "far", "later"), 0)
        redis.send(("FLUSHALL",))
    Migrate(env, cluster, redis.url, "--replace").wait_for("caught up")
    redis.send(("MULTI",), *selects, ("EXEC",))
    wait_until(lambda: resp.ask(cluster.servers[0].client_address, "GET", "n") == b"35", 30,
               "a transaction with many SELECTs")


@case()
def it_resumes_after_the_cluster_lacked_memory_or_a_permission(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    address = cluster.servers[0].client_address
    for obstacle, fix, message in (
            (("CONFIG", "SET", "maxmemory", "2mb"), ("CONFIG", "SET", "maxmemory", 0),
             "more memory"),
            (("ACL", "SETUSER", "default", "-rpush"), ("ACL", "SETUSER", "default", "+rpush"),
             "that permission")):
        expect_equal(resp.ask(address, *obstacle), b"OK", "the obstacle")
        migrate = Migrate(env, cluster, redis.url).wait_for("caught up")
        redis.send(*[("RPUSH", "list", os.urandom(50_000)) for _ in range(100)])
        migrate.expect_exit(1, message)
        expect_equal(resp.ask(address, *fix), b"OK", "the fix")
        migrate = Migrate(env, cluster, redis.url).wait_for("resuming")
        wait_committed(redis, cluster)
        expect_same(redis, cluster)
        migrate.stop_quietly()


@case()
def a_source_that_hangs_counts_as_unreachable(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    migrate = Migrate(env, cluster, redis.url).wait_for("caught up")
    address = cluster.servers[0].client_address
    with resp.Connection(redis.address) as connection:
        connection.send(resp.encode("CLIENT", "KILL", "TYPE", "replica") +
                        resp.encode("DEBUG", "SLEEP", 100))
        wait_until(lambda: int(info(address, "migration_silence_ms")) > 3000, 20, "the silence")
        expect_equal([link[b"phase"] for link in links(cluster)], [b"connecting"], "the phase")
        resp.ask(address, "KV.FOLLOW", "STOP")
        migrate.expect_exit(0, "no longer follows")


@case(timeout=60)
def a_standby_site_resumes_at_any_server_and_takes_over(env: Environment) -> None:
    site, standby = env.cluster(), env.cluster(size=1)
    leader, survivors = site.wait_leader(), site.followers()
    url = "redis://" + ",".join(server.client_address for server in [leader, *survivors])
    migrate = Migrate(env, standby, url).wait_for("caught up")
    load = Transfers(env, survivors[0].client_address)
    load.advance()
    leader.kill()
    migrate.wait_for("resuming").stop_quietly()
    load.advance()
    migrate = Migrate(env, standby, url).wait_for("resuming")
    Migrate(env, standby, url, "--verify").expect_exit(0, " 0 differ")
    Migrate(env, standby, url, "--cut-over").expect_exit(0, "blocked")
    migrate.expect_exit(0)
    load.join()
    expect_equal(resp.ask(standby.servers[0].client_address, "INCR", "{t}b"), load.acknowledged + 1,
                 "writes at the cut-over")
    expect_equal([info(server.client_address, "sync_full") for server in survivors], ["0", "0"],
                 "full syncs")


@case()
def verify_finds_differences_and_a_source_without_failover_is_blocked(env: Environment) -> None:
    cluster = env.cluster(size=1)
    redis = Redis(env, "--rename-command", "FAILOVER", "")
    write_all_types(redis, "a")
    for mode in (["--check"], []):
        Migrate(env, cluster, redis.url, "--psync-command", "xsync", *mode).expect_exit(1, "xsync")
    migrate = Migrate(env, cluster, redis.url).wait_for("caught up")
    load = Transfers(env, redis.address)
    load.advance()
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0, " 0 differ")
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, "one-way", "Point your")
    migrate.expect_exit(0)
    load.join()
    expect_same(redis, cluster)
    Migrate(env, cluster, redis.url, "--roll-back").expect_exit(1, "not a replica")
    with resp.Connection(cluster.servers[0].client_address) as connection:
        connection.pipeline([("PERSIST", "as"), ("DEL", "ah"), ("SET", "extra", 1),
                             ("LMOVE", "al", "al", "LEFT", "RIGHT"), ("ZINCRBY", "az", 0.5, 5)])
    Migrate(env, cluster, redis.url, "--verify").expect_exit(
        1, "expiries differ", "missing in the cluster", "only in the cluster", " 5 differ")


@case()
def it_logs_in_over_tls_and_never_prints_the_password(env: Environment) -> None:
    cluster, authority, port = env.cluster(size=1), Authority(env.folder), env.ports.take()
    certificate = authority.sign("redis")
    redis = Redis(env, "--tls-port", str(port), "--tls-cert-file", certificate, "--tls-key-file",
                  certificate, "--tls-ca-cert-file", authority.path)
    redis.send(("ACL", "SETUSER", "mover", "on", ">hunter@2", ">hunter@3\n", "+@all", "~*"),
               ("SET", "a", 1))
    tls = ["--source-tls-ca", authority.path, "--source-tls-cert", authority.sign("mover")]
    Migrate(env, cluster, f"rediss://{HOST}:{port}", *tls).expect_exit(1, "--publish-data")
    tls.append("--publish-data")
    outputs = [
        Migrate(env, cluster, f"rediss://mover:hunter@{HOST}:{port}", *tls).expect_exit(
            1, "WRONGPASS"),
        Migrate(env, cluster, f"rediss://mover:hunter%402@{HOST}:{port}", "--check",
                *tls).expect_exit(0),
        Migrate(env, cluster, f"rediss://:hunter@{HOST}:{port}").expect_exit(1, "certificate"),
        Migrate(env, cluster, f"redis://:hunter@{HOST}:{port}/3").expect_exit(2, "all databases"),
        Migrate(env, cluster, f"rediss://mover@{HOST}:{port}", *tls,
                KVAPP_SOURCE_PASSWORD="hunter@2\n").expect_exit(1, "WRONGPASS", "a line break"),
        Migrate(env, cluster, f"rediss://mover@{HOST}:{port}", "--check", *tls,
                KVAPP_SOURCE_PASSWORD="hunter@3\n").expect_exit(0),
        Migrate(env, cluster, f"rediss://mover@{HOST}:{port}", *tls,
                KVAPP_SOURCE_PASSWORD="hunter@2").wait_for("caught up").output(),
        str(resp.ask(cluster.servers[0].client_address, "KV.FOLLOWING")),
    ]
    expect("hunter" not in "".join(outputs), "a password was printed", outputs)
    expect_same(redis, cluster)


@case()
def a_source_without_psync_is_followed_by_its_events(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env, "--rename-command", "PSYNC", "")
    write_all_types(redis, "old")
    redis.send(*[("SET", number, 1) for number in range(1000)])
    Migrate(env, cluster, redis.url, "--scan").expect_exit(1, "notify-keyspace-events")
    redis.send(("CONFIG", "SET", "notify-keyspace-events", "EA"))
    load = Transfers(env, redis.address)
    migrate = Migrate(env, cluster, redis.url, "--scan").wait_for("caught up")
    redis.send(("CLIENT", "KILL", "TYPE", "pubsub"), ("DEL", 1))
    migrate.wait_for("caught up", 2)
    redis.send(("RENAME", "oldh", "renamed"), ("MOVE", 2, 7), ("PERSIST", "olds"), ("DEL", 3))
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0, " 0 differ")
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, "blocked")
    migrate.expect_exit(0)
    load.join()
    expect_same(redis, cluster)
    expect_equal(resp.ask(cluster.servers[0].client_address, "FCALL", "old", 0), 7, "a function")


@case()
def a_failed_cut_over_leaves_the_source_writable(env: Environment) -> None:
    """Without CONFIG, the missing password only shows during FAILOVER."""
    cluster, redis = env.cluster(size=1), Redis(env, "--rename-command", "CONFIG", "HIDDEN")
    resp.ask(cluster.servers[0].client_address, "ACL", "SETUSER", "default", ">secret")
    login = {"KVAPP_PASSWORD": "secret"}
    Migrate(env, cluster, redis.url, "--skip", "user:default", **login).wait_for("caught up")
    Migrate(env, cluster, redis.url, "--cut-over", **login).expect_exit(1, "did not succeed")
    redis.send(("SET", "a", 1), ("HIDDEN", "SET", "masterauth", "secret"))
    Migrate(env, cluster, redis.url, "--cut-over", **login).expect_exit(0)


@case(timeout=60)
def a_takeover_that_arrives_after_the_abort_leaves_one_side_writable(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env, "--rename-command", "CONFIG", "")
    address = cluster.servers[0].client_address
    resp.ask(address, "ACL", "SETUSER", "default", "-psync")  # Redis will abort its FAILOVER.
    follower = Migrate(env, cluster, redis.url).wait_for("caught up")
    redis.send(("ACL", "SETUSER", "default", "-psync"))  # The link's position will stay as it is.
    redis.send(("ACL", "SETUSER", "operator", "on", ">secret", "+@all"))
    cut_over = Migrate(env, cluster, f"redis://operator:secret@{redis.address}", "--cut-over")
    follower.expect_exit(1, "NOPERM")
    replid, offset = links(cluster)[0][b"position"].split()[:2]
    expect_equal(resp.ask(address, "KV.SOURCE", "TAKEOVER", "a" * 40, replid, offset), b"OK")
    cut_over.expect_exit(1, "The cluster accepts writes", "missed the cluster's reply")
    with resp.Connection(redis.address) as connection:
        connection.send(resp.encode("SET", "late", 1))
        wait_until(lambda: redis.info("blocked_clients") == "1", 30, "a paused write")


@case(timeout=60)
def it_waits_for_a_source_cluster_without_a_leader(env: Environment) -> None:
    site, standby = env.cluster(), env.cluster(size=1)
    address = site.servers[0].client_address
    for server in site.servers[1:]:
        server.kill()
    wait_until(lambda: isinstance(resp.ask(address, "DBSIZE"), resp.Error), 30, "a failed read")
    errors = info(address, "total_error_replies")
    check = Migrate(env, standby, f"redis://{address}", "--check")
    wait_until(lambda: info(address, "total_error_replies") != errors, 30, "an error for the check")
    for server in site.servers[1:]:
        server.start()
    check.expect_exit(0, "has only 16 MiB")  # INFO reports the size of an unused backlog, too.


@case(timeout=60)
def a_cut_over_does_not_start_until_the_source_can_log_in(env: Environment) -> None:
    authority, redis = Authority(env.folder), Redis(env)
    certificate = authority.sign("server")
    cluster = env.cluster(size=1, wait=False, arguments=(
        "--tls-ca", authority.path, "--tls-cert", certificate, "--requirepass", "secret"))
    wait_until(lambda: "feature level" in cluster.servers[0].log(), 30, "the cluster's start")
    login = {"KVAPP_PASSWORD": "secret", "KVAPP_TLS_CA": authority.path}
    Migrate(env, cluster, redis.url, "--skip", "user:default", **login).wait_for("caught up")
    Migrate(env, cluster, redis.url, "--check", **login).expect_exit(0, "tls-replication")
    Migrate(env, cluster, redis.url, "--cut-over", **login).expect_exit(1, "tls-replication")
    redis.send(("CONFIG", "SET", "tls-ca-cert-file", authority.path, "tls-cert-file", certificate,
                "tls-key-file", certificate, "tls-replication", "yes", "masterauth", "wrong"))
    Migrate(env, cluster, redis.url, "--cut-over", **login).expect_exit(1, "WRONGPASS")
    expect("FAILOVER requested" not in redis.output(), "FAILOVER was started")
    redis.send(("CONFIG", "SET", "masterauth", "secret"))
    Migrate(env, cluster, redis.url, "--cut-over", **login).expect_exit(0, "--roll-back")


@case(timeout=60)
def sentinel_never_finds_the_cluster_and_promotes_a_redis(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    replica = Redis(env, "--replicaof", HOST, str(redis.port))
    Migrate(env, cluster, redis.url).wait_for("caught up")
    wait_until(lambda: replica.info("master_link_status") == "up", 30, "the replica's full sync")
    sentinel = Sentinel(env, redis)
    wait_until(lambda: replica.info("pubsub_channels") == "1", 30, "Sentinel finds the replica")
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, "Stop all Sentinels")
    expect(redis.ask("SET", "order", 1).startswith(b"NOREPLICAS"), "Redis refuses writes")
    expect_equal(resp.ask(cluster.servers[0].client_address, "SET", "order", 1), b"OK")
    redis.stop_quietly()
    wait_until(lambda: "+switch-master" in sentinel.output(), 30, "Sentinel's failover")
    expect(replica.ask("SET", "order", 1).startswith(b"NOREPLICAS"), "so does its successor")
    expect(cluster.servers[0].client_address not in sentinel.output(), "Sentinel knows kvapp")


@case(timeout=120)
def a_cut_over_without_psync_can_be_rolled_back(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    follower = Migrate(env, cluster, redis.url)
    for denied, psync in ((["-psync", "-config"], "psync"), (["-replconf"], "psync"), ([], "x")):
        follower.wait_for("caught up")
        redis.send(("ACL", "SETUSER", "operator", "on", ">secret", "+@all", *denied), ("INCR", "n"))
        Migrate(env, cluster, f"redis://operator:secret@{redis.address}", "--cut-over",
                "--psync-command", psync).expect_exit(0, "without FAILOVER", "read-only replica")
        follower.expect_exit(0)
        expect(redis.ask("INCR", "n").startswith(b"READONLY"), "Redis refuses writes")
        resp.ask(cluster.servers[0].client_address, "INCR", "n")
        wait_until(lambda: redis.info("master_link_status") == "up", 30, "the full sync")
        follower = Migrate(env, cluster, redis.url, "--roll-back")
    follower.wait_for("caught up")
    expect_equal(redis.ask("INCR", "n"), 7, "the writes of both sides")


@case()
def a_cut_over_needs_no_full_sync(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    Migrate(env, cluster, redis.url).wait_for("caught up")
    redis.send(("SET", "a", 1))
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, "--roll-back is possible")
    expect_equal(redis.info("sync_full"), "1", "full syncs")
    expect_same(redis, cluster)


@case(timeout=60)
def a_redis_cluster_is_followed_with_one_link_per_primary(env: Environment) -> None:
    cluster, shards = env.cluster(size=1), redis_cluster(env)

    def write(keys: range) -> None:
        for shard in shards:
            with resp.Connection(shard.address) as connection:
                connection.pipeline([("INCR", key) for key in keys])

    def expect_union() -> None:
        for shard in shards:
            wait_committed(shard, cluster)
        expect_equal(contents(cluster.servers[0].client_address),
                     contents(shards[0].address, 1) | contents(shards[1].address, 1), "the keys")

    for shard in shards:
        shard.send(("FUNCTION", "LOAD", LIBRARY.format("f")))
    write(range(50))
    Migrate(env, cluster, shards[1].url).wait_for("caught up", 2).stop_quietly()
    write(range(100))
    migrate = Migrate(env, cluster, shards[0].url).wait_for("resuming", 2)
    expect_union()
    shards[1].send(("FLUSHALL",))
    migrate.wait_for("it was flushed, so it is copied again").wait_for(": copied")
    write(range(20))
    expect_union()
    Migrate(env, cluster, shards[0].url, "--verify").expect_exit(0, " 0 differ")
    Migrate(env, cluster, shards[0].url, "--cut-over").expect_exit(0, "blocked")
    migrate.expect_exit(0)
    expect_equal(shards[0].ask("SET", "b", 1).code, "NOREPLICAS", "a write at the source")


def commands_of_manual(pattern: str) -> list[str]:
    with open(os.path.join(HERE, "../../../docs", "MIGRATING.md"), encoding="utf-8") as file:
        return re.findall(rf"\$ ({pattern})", file.read())


@case()
def the_file_commands_of_the_manual_work(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    redis.send(("SET", "a", 1))
    lines = commands_of_manual(r"redis-cli .*|kvapp (?:import|export) .*")
    expect_equal(len(lines), 3, "commands")
    for line in lines:
        words = shlex.split(line.replace("-h old", f"-h {HOST} -p {redis.port}"))
        subprocess.run([env.binary if words[0] == "kvapp" else words[0], *words[1:]], check=True,
                       cwd=env.folder, env=environment_of(KVAPP_CLUSTER=cluster.text),
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        if words[1] == "import":
            os.remove(os.path.join(env.folder, "dump.rdb"))
    restored = Redis(env, "--dir", env.folder)
    wait_until(lambda: restored.ask("GET", "a") == b"1", 30, "the exported key")


if __name__ == "__main__":
    run()
