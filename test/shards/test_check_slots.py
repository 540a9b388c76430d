"""The setting check-slots and `kvapp client shard check`, in a cluster without shards."""

import hashlib
import json
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import native
import resp
from cluster import Cluster, Environment, Server
from migrating import Migrate, Redis
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until

Requests = list[tuple[Any, ...]]
TWO_KEYS = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def transaction(*requests: tuple[Any, ...]) -> Requests:
    return [("MULTI",), *requests, ("EXEC",)]


# The reason, the beginning of the reported command, and the requests. The keys b and f have
# different slots, which belong to the same one of two shards.
REFUSED: list[tuple[str, str, Requests]] = [
    ("cross-slot", "mset", [("MSET", "b", 1, "f", 1)]),
    ("cross-slot-transaction", "incr", transaction(("SET", "b", 1), ("INCR", "f"))),
    ("cross-slot-script", "evalsha ", [("EVAL", "#!lua\n" + TWO_KEYS, 1, "b", "f")]),
    ("no-cluster", "evalsha ", [("EVAL", "#!lua flags=no-cluster\nreturn 1", 0)]),
    ("sort-pattern", "sort", [("SORT", "{b}list", "LIMIT", 0, 1, "BY", "weight_*")]),
    ("sort-pattern", "evalsha ",
     [("EVAL", "return redis.call('SORT', KEYS[1], 'GET', 'o_*')", 1, "{b}list")]),
    ("swapdb", "swapdb", [("SWAPDB", 1, 0)]),
    ("all-keys-in-transaction", "dbsize", transaction(("GET", "b"), ("DBSIZE",))),
    ("all-keys-in-transaction", "scan", transaction(("SCAN", 0))),
    ("change-in-transaction", "acl|setuser", transaction(("ACL", "SETUSER", "u"))),
    ("change-in-transaction", "config|set", transaction(("CONFIG", "SET", "lfu-log-factor", 9))),
    ("search-in-transaction", "ft.create", transaction(("FT.CREATE", "i", "SCHEMA", "a", "TAG"))),
    ("search-in-transaction", "evalsha ", [("EVAL", "return redis.call('FT.INFO', 'i')", 0)]),
    ("cross-slot-channel", "spublish", transaction(("GET", "b"), ("SPUBLISH", "f", 1))),
]
# These fail only with a second shard.
COUNTED: list[tuple[str, str, Requests]] = [
    ("undeclared-key", "evalsha " + hashlib.sha1(TWO_KEYS.encode()).hexdigest(),
     [("EVAL", TWO_KEYS, 1, "b", "f")]),
    ("undeclared-key", "evalsha ", [("EVAL_RO", "return redis.call('GET', 'b')", 0)]),
    ("cross-slot-transaction", "set", [("WATCH", "b"), *transaction(("SET", "f", 1))]),
    ("cross-slot", "move", [("MOVE", "b", 2)]),
    ("cross-slot", "copy", [("COPY", "b", "b", "DB", 3)]),
    ("cross-slot-transaction", "get", transaction(("GET", "b"), ("SELECT", 1), ("GET", "b"))),
    ("search-option", "ft.create", [("FT.CREATE", "j", "SKIPINITIALSCAN", "SCHEMA", "a", "TAG")]),
]
ORDINARY: Requests = [
    ("SET", "b", 1), ("GET", "f"), ("MSET", "{u}1", 1, "{u}2", 2), ("WATCH", "{u}1"),
    *transaction(("INCR", "{u}1"), ("INCR", "{u}2")), *transaction(("INCR", "b")),
    ("WATCH", "b"), ("UNWATCH",), *transaction(("INCR", "f")),
    ("EVAL", TWO_KEYS, 1, "{u}1", "{u}2"), ("EVAL", "#!lua\n" + TWO_KEYS, 1, "{u}1", "{u}2"),
    ("SORT", "{u}list", "BY", "{u}w*", "GET", "#"), ("SORT", "list", "BY", "nosort"),
    ("ACL", "SETUSER", "v"), ("CONFIG", "SET", "lfu-log-factor", 8), ("SWAPDB", 2, 3),
    ("MGET", "b", "f"), ("EXISTS", "b", "f"), ("TOUCH", "b", "f"), ("DEL", "b", "f"),
    ("UNLINK", "b", "f"), ("KEYS", "*"), ("SCAN", 0), ("FLUSHALL",), ("FUNCTION", "FLUSH"),
    ("SENTINEL", "MASTERS"), ("EVAL", "return 1", 0),
    ("PUBLISH", "news", 1), ("SELECT", 1), ("MSET", "b", 1, "f", 2), ("KEYS", "*"),
    ("MOVE", "b", 4), ("EVAL", TWO_KEYS, 1, "b", "f"), ("FLUSHDB",),
]


def start(env: Environment, mode: str, size: int = 1) -> Cluster:
    cluster: Cluster = env.cluster(size)
    cluster.wait_settled()
    set_mode(cluster, mode)
    return cluster


def set_mode(cluster: Cluster, mode: str) -> None:
    expect_equal(ask(cluster.wait_leader(), "CONFIG", "SET", "check-slots", mode), b"OK")
    cluster.wait_equal()


def ask(server: Server, *words: Any) -> Any:
    return resp.ask(server.client_address, *words)


def send(server: Server, requests: Requests, name: str = "app") -> list[Any]:
    """Returns the errors."""
    with resp.Connection(server.client_address) as connection:
        connection.ask("CLIENT", "SETNAME", name)
        return [reply for reply in connection.pipeline(requests) if isinstance(reply, resp.Error)]


def check(env: Environment, cluster: Cluster, status: int, *words: str) -> Any:
    done = env.client(cluster, "--json", "shard", "check", *words)
    expect_equal(done.returncode, status, done)
    return json.loads(done.stdout)


def counts(report: Any) -> list[tuple[str, str, int]]:
    return [(one["reason"], one["name"], one["count"]) for one in report["findings"]]


def expect_counted(env: Environment, cluster: Cluster, reason: str, command: str) -> None:
    findings = check(env, cluster, 1)["findings"]
    expect_equal([(one["reason"], one["command"][:len(command)], one["user"], one["count"])
                  for one in findings], [(reason, command, "default", 1)])
    expect_equal(check(env, cluster, 0, "reset")["findings"], [])


@case(timeout=90)
def each_reason_is_counted_at_a_follower_and_the_request_still_works(env: Environment) -> None:
    cluster = start(env, "count", 3)
    for reason, command, requests in REFUSED + COUNTED:
        expect_equal(send(cluster.followers()[0], requests), [], requests)
        expect_counted(env, cluster, reason, command)


@case(timeout=90)
def enforce_gives_the_errors_of_a_sharded_cluster(env: Environment) -> None:
    cluster = start(env, "enforce", 3)
    shard = Shards(env, 2).start().servers[0]
    follower = cluster.followers()[0]
    for reason, command, requests in REFUSED:
        errors = send(follower, requests)
        expect(errors, "not refused", requests)
        expect_equal(errors, send(shard, requests))
        expect_counted(env, cluster, reason, command)
    expect_equal(ask(follower, "MGET", "{b}1", "f"), [None, None])
    rename = [("CONFIG", "SET", "changes-stream", "changes")]
    expect_equal(send(follower, rename), send(shard, rename))
    check(env, cluster, 0, "reset")
    for reason, command, requests in COUNTED:
        expect_equal(send(follower, requests), [], requests)
        expect_counted(env, cluster, reason, command)


@case()
def ordinary_requests_pass_and_are_not_counted(env: Environment) -> None:
    cluster = start(env, "count")
    for mode in "count", "enforce":
        set_mode(cluster, mode)
        expect_equal(send(cluster.servers[0], ORDINARY), [])
        expect_equal(env.client(cluster, "put", "k", "v").returncode, 0)
        report = check(env, cluster, 0)
        expect_equal((report["mode"], report["findings"], report["obstacles"]), (mode, [], []))
        expect("ready" in report["next"], "wrong advice", report)
    expect(b"kvapp_slot_violations:0\r" in ask(cluster.servers[0], "INFO"), "something is counted")


@case()
def enforce_shows_cluster_mode_and_off_undoes_everything(env: Environment) -> None:
    cluster = env.cluster(1, arguments=["--redis-mode", "standalone"])
    server = cluster.servers[0]
    for mode in "off", "enforce", "count", "enforce", "off":
        set_mode(cluster, mode)
        shown = b"cluster" if mode == "enforce" else b"standalone"
        expect(b"redis_mode:" + shown in ask(server, "INFO"), "another mode in INFO", mode)
        expect(shown in ask(server, "HELLO"), "another mode in HELLO", mode)
        expect_equal([isinstance(ask(server, *words), resp.Error)
                      for words in (("CLUSTER", "SLOTS"), ("SUNION", "b", "f"))],
                     [mode != "enforce", mode == "enforce"], mode)
    expect(b"kvapp_slot_violations:3\r" in ask(server, "INFO"), "another count")
    report = check(env, cluster, 1)
    expect(report["findings"] == [] and "check-slots count" in report["next"], "", report)
    expect(b"off, count, enforce" in ask(server, "CONFIG", "SET", "check-slots", "on"), "accepted")


@case()
def a_request_is_counted_once_even_if_it_waits_for_the_next_batch(env: Environment) -> None:
    cluster = start(env, "off")
    send(cluster.servers[0], [("CONFIG", "SET", "check-slots", "count"),
                              *[("SET", "b", 1), ("KEYS", "*"), ("BLPOP", "x", "y", 0.001)] * 5])
    expect_equal(counts(check(env, cluster, 1)), [("cross-slot", "app", 5)])


def rules(listed: Any) -> list[str]:
    return [f"{one['rule']} {one['prefix']}" for one in listed]


def cached(*keys: str) -> Requests:
    return transaction(*[("SET", key, 1, "EX", 600) for key in keys])


JOBS = transaction(("HSET", "rq:job:17", "a", 1), ("RPUSH", "rq:queue:default", 17))
BROKER = transaction(("ZADD", "unacked_index", 1, "m"), ("HSET", "unacked", "m", 1))
PROPOSALS: list[tuple[Requests, list[str]]] = [
    (JOBS, ["pin rq:"]),
    (JOBS + cached(":1:b", ":1:f"), ["loose :1:", "pin rq:"]),
    ([("MSET", "price:b", 1, "price:f", 1)], ["pin price:"]),  # It need not be a cache.
    ([("WATCH", "c:b"), *cached("c:b", "c:f")], ["pin c:"]),
    ([("EVAL", TWO_KEYS, 1, "user:1", "order:2")], ["pin order:", "pin user:"]),
    ([("EVAL", "return redis.call('GET', 'config:a')", 0)], ["pin config:"]),
    ([("SORT", "list:a", "BY", "weight_*")], ["pin list:", "pin weight_"]),
    ([("MOVE", "old:a", 1)], ["pin old:"]),
    # Pinning only one of two keys with the same hash tag would separate them.
    (JOBS + transaction(("INCR", "rq:{u}"), ("INCR", "stats:{u}")), ["pin rq:", "pin stats:"]),
    (BROKER + JOBS + cached("page:b", "page:f") + [("SET", "task-meta-4f1c9a", 1)],
     ["pin ", "spread page:", "loose page:", "spread task-meta-"]),
    ([("SUNION", "task", "done"), ("SET", "task-meta-7", 1)], ["pin ", "spread task-meta-"]),
    # The prefix "task-" would also spread a key that must be pinned.
    ([("SET", "task-7", 1), ("SUNION", "task-list", "done")], ["pin "]),
    # With too many namespaces to record, none is known to be safe.
    ([("SET", "page:b", 1), ("SUNION", *[f"n{i}:a" for i in range(40)])], ["pin "]),
]


@case(timeout=180)
def the_proposed_rules_solve_the_findings(env: Environment) -> None:
    cluster = start(env, "count")
    server = cluster.servers[0]
    for requests, wanted in PROPOSALS:
        expect_equal(send(server, requests), [], requests)
        expect_equal(rules(check(env, cluster, 1)["proposed_rules"]), wanted, requests)
        applied = json.loads(env.client(cluster, "--json", "shard", "pins", "apply").stdout)
        expect_equal(rules(applied["rules"]), wanted)
        expect_equal(check(env, cluster, 0)["findings"], [], requests)
        check(env, cluster, 0, "reset")
        send(server, requests)
        expect_equal(ask(server, "KV.SLOTCHECK")[3], [], requests)
        for rule in applied["rules"]:
            ask(server, "KV.PIN", "REMOVE", rule["prefix"])
        ask(server, "FLUSHALL")
        check(env, cluster, 0, "reset")


@case(timeout=60)
def the_proposal_covers_all_servers_and_shows_the_pinned_share(env: Environment) -> None:
    cluster = start(env, "count", 3)
    send(cluster.servers[0], JOBS + [("SET", f"page:{i}", 1) for i in range(6)])
    send(cluster.servers[1], [("SUNION", "tag:b", "tag:f")])
    text = env.client(cluster, "shard", "check").stdout.decode()
    expect(all(part in text for part in ("pin    rq:", "pin    tag:", "2 of the 8 keys", "(25%)",
                                         "shard pins apply")), text)
    cluster.followers()[0].kill()
    done = env.client(cluster, "shard", "pins", "apply")
    expect(b"needs the report of" in done.stderr, done)


@case()
def enforce_follows_the_rules(env: Environment) -> None:
    cluster = start(env, "enforce")
    server = cluster.servers[0]
    expect_equal(ask(server, "KV.PIN", "PIN", "rq:", "LOOSE", "c:", "PIN", "c:lock:"), 0)
    for requests in (JOBS, cached("c:b", "c:f"), [("MSET", "c:b", 1, "c:f", 1)],
                     [("EVAL", "#!lua\n" + TWO_KEYS, 1, "rq:b", "rq:f")]):
        expect_equal(send(server, requests), [], requests)
    for requests in ([("MSET", "rq:{u}", 1, "{u}", 1)], [("MSETNX", "c:b", 1, "c:f", 1)],
                     [("MSET", "c:b", 1, "c:lock:f", 1)],
                     [("WATCH", "c:b"), *cached("c:b", "c:f")]):
        expect_equal(send(server, requests)[0].code, "CROSSSLOT", requests)


@case()
def a_function_is_reported_by_its_name_and_user(env: Environment) -> None:
    cluster = start(env, "off")
    server = cluster.servers[0]
    library = ("#!lua name=library\nredis.register_function('both', function(keys) "
               "redis.call('INCR', keys[1]) return redis.call('INCR', 'f') end)")
    expect_equal(send(server, [("FUNCTION", "LOAD", library),
                               ("ACL", "SETUSER", "job", "on", ">secret", "~*", "+@all")]), [])
    set_mode(cluster, "enforce")
    expect(send(server, [("AUTH", "job", "secret"), ("FCALL", "both", 1, "b")]), "not refused")
    expect_equal([(one["reason"], one["command"], one["user"])
                  for one in check(env, cluster, 1)["findings"]],
                 [("cross-slot-script", "fcall both", "job")])
    expect_equal(ask(server, "DBSIZE"), 0)


@case()
def native_batches_and_listings_are_counted_but_never_refused(env: Environment) -> None:
    cluster = start(env, "enforce")
    expect_equal(env.client(cluster, "mset", "{u}1", "1", "{u}2", "2").returncode, 0)
    expect_equal(check(env, cluster, 0)["findings"], [])
    expect_equal(env.client(cluster, "mset", "b", "1", "f", "2").returncode, 0)
    with native.Connection(cluster.servers[0].client_address) as connection:
        expect_equal(connection.ask(native.command(native.LIST, prefix=b"")).status, 0)
    expect_equal([(one["reason"], one["library"]) for one in check(env, cluster, 1)["findings"]],
                 [("cross-slot-batch", "native"), ("per-shard", "native")])


@case()
def the_number_of_findings_is_bounded_and_no_request_is_lost(env: Environment) -> None:
    cluster = start(env, "count")
    send(cluster.servers[0], [request for i in range(1500) for request in (
        ("CLIENT", "SETNAME", f"client{i}"), ("SUNION", f"a{i % 40}-b{i // 40}:b", "f"))])
    findings = [one for one in check(env, cluster, 1)["findings"] if one["reason"] == "cross-slot"]
    expect(len(findings) < 500 and findings[0]["command"] == "(others)", "", len(findings))
    expect_equal(sum(one["count"] for one in findings), 1500)
    expect(len(ask(cluster.servers[0], "KV.SLOTCHECK")[4]) < 1000, "all stems are remembered")


@case()
def a_change_stream_and_a_fence_are_obstacles_but_a_migration_is_not(env: Environment) -> None:
    cluster = start(env, "count")
    server = cluster.servers[0]
    expect_equal(ask(server, "CONFIG", "SET", "changes-stream", "changes"), b"OK")
    expect_equal(["__shard__:" in one for one in check(env, cluster, 1)["obstacles"]], [True])
    expect_equal(ask(server, "CONFIG", "SET", "changes-stream", "__shard__:changes"), b"OK")
    check(env, cluster, 0)
    set_mode(cluster, "enforce")
    source = Redis(env)
    Migrate(env, cluster, source.url, "--replace").wait_for("caught up")
    source.ask("MSET", "b", 1, "f", 2)
    wait_until(lambda: ask(server, "GET", "f") == b"2", 15, "a write of two slots has arrived")
    check(env, cluster, 0)
    ask(server, "KV.FOLLOW", "START", "cut-over", "REDIS", "none")
    expect_equal(["fenced" in one for one in check(env, cluster, 1)["obstacles"]], [True])


@case(timeout=90)
def the_setting_survives_a_failover_and_a_restart(env: Environment) -> None:
    cluster = start(env, "enforce", 3)
    leader = cluster.wait_leader()
    for server in cluster.servers:
        send(server, [("SUNION", "b", "f")])
    expect_equal(counts(check(env, cluster, 1)), [("cross-slot", "app", 3)])
    expect_equal(env.client(cluster, "snapshot").returncode, 0)
    leader.kill()
    successor = cluster.wait_leader()
    expect(send(successor, REFUSED[2][2]), "the script ran")
    report = check(env, cluster, 3)
    expect_equal((counts(report), [one["address"] for one in report["missing"]]),
                 ([("cross-slot", "app", 2), ("cross-slot-script", "", 1)], [leader.address]))
    for server in cluster.running:
        server.kill()
    cluster.start()
    cluster.wait_equal()
    expect_equal(check(env, cluster, 0)["mode"], "enforce")
    expect_equal(ask(leader, "SUNION", "b", "f").code, "CROSSSLOT")


@case()
def shards_ignore_the_setting(env: Environment) -> None:
    shards = Shards(env, 2).start()
    shards.succeed("config", "set", "check-slots", "count")
    expect_equal(shards.ask(0, "SUNION", "b", "f").code, "CROSSSLOT")
    expect(b"has shards already" in shards.run("shard", "check").stderr, "no reason")
    expect(b"Usage: kvapp client shard check" in shards.run("shard", "check", "x").stderr, "usage")


if __name__ == "__main__":
    run()
