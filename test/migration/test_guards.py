"""A migration keeps its copy if the source loses its own, and names what does not arrive."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment
from migrating import Migrate, Redis, expect_same
from tap import case, expect, expect_equal, run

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
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(1, "needs events")
    redis.send(("SET", "writable", 1), ("CLIENT", "KILL", "TYPE", "pubsub"))
    migrate.expect_exit(1, "needs events")


@case(timeout=60)
def each_step_names_the_settings_that_the_cluster_lacks(env: Environment) -> None:
    cluster = env.cluster(size=1)
    redis = Redis(env, "--maxmemory-policy", "allkeys-lru", "--notify-keyspace-events", "Egx")
    advice = ("CONFIG SET maxmemory-policy allkeys-lru", "CONFIG SET notify-keyspace-events gxE")
    Migrate(env, cluster, redis.url, "--check").expect_exit(0, *advice)
    Migrate(env, cluster, redis.url).wait_for("caught up")
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0, *advice)
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, *advice)
    for command in advice[0], "CONFIG SET notify-keyspace-events KEA":
        expect_equal(resp.ask(cluster.servers[0].client_address, *command.split()), b"OK", command)
    output = Migrate(env, cluster, redis.url, "--verify").expect_exit(0)
    expect("Warning" not in output, "no warning is left", output)


@case()
def verify_compares_functions(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env, *EVENTS)
    redis.send(*[("FUNCTION", "LOAD", LIBRARY.format(name, 1)) for name in ("kept", "old", "new")])
    Migrate(env, cluster, redis.url, "--scan").wait_for("caught up")
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0)
    redis.send(("FUNCTION", "DELETE", "old"), ("FUNCTION", "LOAD", LIBRARY.format("added", 1)),
               ("FUNCTION", "LOAD", "REPLACE", LIBRARY.format("new", 2)))
    Migrate(env, cluster, redis.url, "--verify").expect_exit(
        1, "old: only in the cluster", "added: missing", "new: the code differs", "differ: 3.")


if __name__ == "__main__":
    run()
