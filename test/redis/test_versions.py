"""The setting redis-compatibility: which clusters have 8.4, and which replies depend on it."""

import os
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Cluster, Environment, Server
from differential import REDIS_7
from migrating import PATIENCE_S, Migrate, Redis, as_dict, info
from tap import case, expect, expect_equal, run, wait_until

NAME = "redis-compatibility"
# setting: the version, the same as a number, and the text of 0.1
DETAILS = {"7.0": (b"7.0.15", 0x07000f, b"0.10000000000000001"),
           "8.4": (b"8.4.0", 0x080400, b"0.1")}
LIBRARY = """#!lua name=versions
local loaded = redis.REDIS_VERSION
redis.register_function('versions', function() return {loaded, redis.REDIS_VERSION} end)"""
SCRIPT = """redis.call('SET', 'number', 0.1)
return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, redis.call('GET', 'number'),
        redis.call('ZSCORE', 'z', 'm'), {double = 0.1}}"""


def ask(server: Server, *words: Any) -> Any:
    return resp.ask(server.client_address, *words)


def first_version(server: Server) -> bytes:
    """Starts the server, and returns the version in its first reply."""
    server.start()
    deadline = time.monotonic() + 15
    while True:
        try:
            return as_dict(ask(server, "HELLO"))[b"version"]
        except OSError:
            expect(time.monotonic() < deadline, "the server listens")
            time.sleep(0.001)


def expect_replies(server: Server, setting: str, reported: bytes | None = None) -> None:
    version, number, tenth = DETAILS[setting]
    score = ("ZSCORE", "z", "m")
    with resp.Connection(server.client_address) as connection:
        connection.pipeline([("ZADD", "z", "0.1", "m"), ("FUNCTION", "LOAD", "REPLACE", LIBRARY),
                             ("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"),
                             ("XGROUP", "CREATECONSUMER", "s", "g", "c")])
        script = [version, number, tenth, tenth, tenth]
        for requests, wanted in (
                ([("CONFIG", "GET", NAME)], [NAME.encode(), setting.encode()]),
                ([score], tenth),
                ([("ZSCAN", "z", 0)], [b"0", [b"m", tenth]]),
                ([("MULTI",), score, ("EXEC",)], [tenth]),
                ([("EVAL", SCRIPT, 0)], script),
                ([("EVAL", SCRIPT, 0), ("SET", "a", 1), score], tenth),
                ([("MULTI",), ("EVAL", SCRIPT, 0), score, ("EXEC",)], [script, tenth]),
                ([("FCALL", "versions", 0)], [version, version]),
                ([("BZPOPMIN", "z", 1)], [b"z", b"m", tenth])):
            expect_equal(connection.pipeline(requests)[-1], wanted, requests)
        consumer = connection.ask("XINFO", "CONSUMERS", "s", "g")[0]
        expect_equal(b"inactive" in consumer, setting == "8.4", "XINFO has `inactive`")
        expect_equal((as_dict(connection.ask("HELLO"))[b"version"],
                      info(server.client_address, "redis_version").encode()),
                     (reported or version,) * 2, "the versions in HELLO and INFO")


def expect_everywhere(cluster: Cluster, setting: str) -> None:
    cluster.wait_settled()
    for server in cluster.running:
        expect_replies(server, setting)
    cluster.wait_equal()


@case()
def a_new_server_reports_its_version_from_the_first_reply(env: Environment) -> None:
    for arguments, setting in ((), "8.4"), (REDIS_7, "7.0"):
        server = env.cluster(size=1, arguments=arguments, start=False).servers[0]
        expect_equal(first_version(server), DETAILS[setting][0], "the first version")
        expect_replies(server, setting)


@case(timeout=60)
def a_new_cluster_reports_8_4_before_it_has_a_leader(env: Environment) -> None:
    cluster = env.cluster(start=False)
    for server in cluster.servers[:2]:
        server.start()
    expect_equal(first_version(cluster.servers[2]), b"8.4.0", "the first version")
    leader = cluster.wait_settled()
    leader.kill()
    expect_equal(first_version(leader), b"8.4.0", "the version after a restart")
    expect_everywhere(cluster, "8.4")


@case(timeout=90)
def each_value_survives_failovers_restarts_snapshots_and_restores(env: Environment) -> None:
    cluster = env.cluster()
    for setting in "8.4", "7.0":
        expect_everywhere(cluster, setting)
        leader = cluster.wait_leader()
        leader.kill()
        expect_everywhere(cluster, setting)
        expect_equal(first_version(leader), DETAILS[setting][0], "the version after a replay")
        cluster.wait_settled()
        path = os.path.join(env.folder, "backup" + setting)
        env.client(cluster, "backup", path).check_returncode()
        restored = env.cluster(size=1, start=False)
        env.run("restore", path, "--node-id", "1", "--cluster", restored.text, "--data-dir",
                restored.servers[0].data).check_returncode()
        expect_equal(first_version(restored.servers[0]), DETAILS[setting][0], "from a snapshot")
        expect_everywhere(restored, setting)
        expect_equal(ask(cluster.followers()[0], "CONFIG", "SET", NAME, "7.0"), b"OK", "CONFIG SET")


@case()
def the_version_option_changes_only_the_number(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--redis-version", "7.0.1"]).wait_leader()
    expect_replies(server, "8.4", b"7.0.1")
    expect(b"7.0, 8.4" in ask(server, "CONFIG", "SET", NAME, "8.2"), "the choices are named")


@case()
def a_consumer_is_active_when_it_gets_new_or_claimed_entries(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()

    def times_after(line: str) -> dict[bytes, tuple[int, int]]:
        time.sleep(0.01)
        expect(not isinstance(ask(server, *line.split()), resp.Error), line)
        group = as_dict(as_dict(ask(server, "XINFO", "STREAM", "s", "FULL"))[b"groups"][0])
        return {one[b"name"]: (one[b"seen-time"], one[b"active-time"])
                for one in map(as_dict, group[b"consumers"])}

    ask(server, "XADD", "s", "1-1", "f", "v")
    times_after("XGROUP CREATE s g 0")
    expect_equal(times_after("XGROUP CREATECONSUMER s g a")[b"a"][1], -1, "a new consumer")
    expect_equal(as_dict(ask(server, "XINFO", "CONSUMERS", "s", "g")[0])[b"inactive"], -1, "never")
    seen, active = times_after("XREADGROUP GROUP g a STREAMS s >")[b"a"]
    expect_equal(active, seen, "a delivery")
    later = times_after("XREADGROUP GROUP g a STREAMS s 0")[b"a"]
    expect(later[0] > seen and later[1] == active, "reading the history is no activity", later)
    consumer = as_dict(ask(server, "XINFO", "CONSUMERS", "s", "g")[0])
    expect_equal(consumer[b"inactive"] - consumer[b"idle"], later[0] - active, "inactive")
    times = times_after("XCLAIM s g b 0 1-1")
    expect_equal(times[b"b"][1], times[b"b"][0], "a claim")
    expect_equal(ask(server, "SAVE"), b"OK", "a snapshot")
    server.kill()
    server.start()
    wait_until(server.status, 15, "the restart")
    expect_equal(times_after("XLEN s"), times, "the times after a restart")


@case()
def coordinates_and_permission_errors_are_those_of_redis_8(env: Environment) -> None:
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        for line, wanted in (
                ("GEOADD a 13.361389 38.115556 p", 1),
                ("GEOPOS a p", [[b"13.361389338970184", b"38.1155563954963"]]),
                ("ACL SETUSER bob on nopass ~a +@all -incr", b"OK"),
                ("ACL DRYRUN bob GET b", b"User bob has no permissions to access the 'b' key"),
                ("AUTH bob any", b"OK"),
                ("GET b", b"NOPERM No permissions to access a key"),
                ("PUBLISH c m", b"NOPERM No permissions to access a channel"),
                ("INCR a", b"NOPERM User bob has no permissions to run the 'incr' command")):
            expect_equal(connection.ask(*line.split()), wanted, line)


@case(timeout=60)
def scripts_run_blocking_commands_without_waiting_only_with_8_4(env: Environment) -> None:
    cluster = env.cluster()
    cluster.wait_settled()
    server = cluster.followers()[0]
    entry = [[b"s", [[b"1-1", [b"f", b"v"]]]]]
    # Each line finds an element once, and then nothing.
    lines = (("BLPOP none a 0", [b"a", b"1"]), ("BRPOP b 0", [b"b", b"1"]),
             ("BLMOVE c to LEFT LEFT 0", b"1"), ("BRPOPLPUSH d to 0", b"1"),
             ("BZPOPMIN y 0", [b"y", b"m", b"1"]), ("BZPOPMAX z 0", [b"z", b"m", b"1"]),
             ("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", entry))
    for line in ("RPUSH a 1", "RPUSH b 1", "RPUSH c 1", "RPUSH d 1", "ZADD y 1 m", "ZADD z 1 m",
                 "XADD s 1-1 f v", "XGROUP CREATE s g 0", f"CONFIG SET {NAME} 7.0"):
        expect(not isinstance(ask(server, *line.split()), resp.Error), line)

    def call(line: str, command: str = "EVAL") -> Any:
        return ask(server, command, "return redis.call(unpack(ARGV))", 0, *line.split())

    for line in (*dict(lines), "XREAD BLOCK 0 STREAMS s 0"):
        expect(b"not allowed" in call(line), "Redis 7.0 refuses", line)
    expect_equal(ask(server, "CONFIG", "SET", NAME, "8.4"), b"OK", "CONFIG SET")
    expect(b"read-only scripts" in call("BLPOP a 0", "EVAL_RO"), "a pop is a write")
    expect(b"not allowed" in call("SUBSCRIBE a"), "other commands stay refused")
    expect(b"timeout is negative" in call("BLPOP a -1"), "the timeout is checked")
    for line, wanted in lines:
        expect_equal([call(line), call(line)], [wanted, None], line)
    expect_equal([call("XREAD BLOCK 0 STREAMS s " + start) for start in "0$"], [entry, None])
    cluster.wait_equal()


@case()
def client_info_and_acl_log_have_the_newer_fields_only_with_8_4(env: Environment) -> None:
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as client:
        client.ask("WATCH", "a", "b")
        fields = dict(field.split(b"=") for field in client.ask("CLIENT", "INFO").split())
        wanted = {b"watch": b"2", b"io-thread": b"0", b"tot-cmds": b"1", b"tot-net-in": b"55"}
        expect_equal({name: fields[name] for name in wanted}, wanted, "CLIENT INFO")
        before_ms = time.time() * 1000 - 1
        for user in "first", "second", "first":
            client.ask("AUTH", user, "wrong")
        first, second = map(as_dict, client.ask("ACL", "LOG"))
        expect_equal([first[b"entry-id"], second[b"entry-id"]], [0, 1], "the ids")
        times = [before_ms, first[b"timestamp-created"], second[b"timestamp-created"],
                 first[b"timestamp-last-updated"], time.time() * 1000]
        expect_equal(times, sorted(times), "the times")
        client.ask("CONFIG", "SET", NAME, "7.0")
        expect(b"watch=" not in client.ask("CLIENT", "INFO"), "the fields of Redis 7")
        expect(b"entry-id" not in client.ask("ACL", "LOG")[0], "the fields of Redis 7.0")


@case()
def a_bad_bit_range_of_a_missing_key_is_an_error_only_with_8_4(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()
    for setting, kind in ("8.4", resp.Error), ("7.0", int):
        ask(server, "CONFIG", "SET", NAME, setting)
        for words in ("BITCOUNT", "none", "x", 1), ("BITPOS", "none", 1, "x"):
            expect(isinstance(ask(server, *words), kind), setting, words)
        expect_equal(ask(server, "BITCOUNT", "none", 0, -1), 0)


@case(timeout=60)
def a_standby_site_gets_the_setting_of_its_source(env: Environment) -> None:
    for arguments, setting in ((), "8.4"), (REDIS_7, "7.0"):
        first, second = env.cluster(size=1, arguments=arguments), env.cluster(size=1)
        Migrate(env, second, "redis://" + first.wait_settled().client_address).wait_for("caught up")
        wait_until(lambda standby=second.servers[0], wanted=setting.encode():
                   ask(standby, "CONFIG", "GET", NAME)[1] == wanted, PATIENCE_S, setting)


@case(timeout=60)
def a_migration_from_redis_7_0_keeps_its_replies(env: Environment) -> None:
    cluster, url = env.cluster(size=1), "redis://" + Redis(env).address
    Migrate(env, cluster, url).wait_for("caught up")
    Migrate(env, cluster, url, "--cut-over").expect_exit(0, f"Set {NAME} to 7.0")
    expect_replies(cluster.servers[0], "7.0")


if __name__ == "__main__":
    run()
