"""JSON documents move as values: from a source with other rules, and to replicas."""

import contextlib
import json
import os
import random
import signal
import sys
from collections.abc import Iterator
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../types")]

import resp
from cluster import HOST, Cluster, Environment
from json_play import play_new_documents
from migrating import (PATIENCE_S, Migrate, Redis, contents, differences, expect_same, info, links,
                       redis_cluster, wait_committed)
from mock_json import module_arguments
from mock_source import primary_with
from module_values import file_of
from tap import case, expect, expect_equal, run, wait_until
from undoing import ask

LATER_MS = 4_000_000_000_000
Request = tuple[Any, ...]


def follow(env: Environment, *arguments: str) -> tuple[Redis, Cluster, Migrate]:
    redis, cluster = Redis(env, *module_arguments(env), *arguments), env.cluster(size=1)
    return redis, cluster, Migrate(env, cluster, redis.url).wait_for("caught up")


@contextlib.contextmanager
def stopped(migrate: Migrate) -> Iterator[None]:
    """The first copies after this block include all of its writes, so they are ahead."""
    migrate.process.send_signal(signal.SIGSTOP)
    yield
    migrate.process.send_signal(signal.SIGCONT)


def end_of_transaction() -> Request:
    return "SET", "filler", "x" * 800_000


def random_request(swaps: bool) -> Request:
    key, other = (f"key:{random.randrange(40)}" for _ in range(2))
    number, database = random.randrange(1000), random.randrange(2)
    if random.random() < 0.002:
        return random.choice((("FLUSHDB",), ("SWAPDB", 0, 1) if swaps else ("FLUSHALL",)))
    return random.choice((
        *[("JSON.SET", key, "$", f"[{number}]"), ("JSON.ARRAPPEND", key, "$", number)] * 3,
        ("JSON.DEL", key, "$[*]"), ("DEL", key, other), ("DEL", key), ("RENAME", key, other),
        ("COPY", key, other, "DB", database, "REPLACE"), ("MOVE", key, database),
        ("PEXPIREAT", key, LATER_MS + number), ("PERSIST", key), ("SELECT", database),
        ("INCR", key), ("RPUSH", key, number), ("LMOVE", key, other, "LEFT", "RIGHT"),
        ("SORT", "ids", "BY", "nosort", "GET", "key:*", "STORE", key),
        ("RPUSH", "ids", number % 40), ("SET", "filler", "x" * 30 * number)))


def send_random(redis: Redis, count: int, swaps: bool) -> None:
    requests: list[Request] = []
    for _ in range(count):
        some = [random_request(swaps) for _ in range(random.choice((1, 1, 1, 3)))]
        requests += some if len(some) == 1 else [("MULTI",), *some, ("EXEC",)]
    with resp.Connection(redis.address, timeout=PATIENCE_S) as connection:
        connection.pipeline(requests)


# ---- from a source ----

@case(timeout=60)
def random_writes_arrive_although_the_source_has_other_rules(env: Environment) -> None:
    redis, cluster, migrate = follow(env)
    for round_number in range(8):
        with stopped(migrate) if round_number % 2 else contextlib.nullcontext():
            send_random(redis, 1500, swaps=True)
        wait_committed(redis, cluster)
        expect_same(redis, cluster)
    expect_equal(redis.info("sync_full"), "1", "full syncs")


def interrupt_while_ahead(redis: Redis, cluster: Cluster, migrate: Migrate,
                          *later: Request) -> None:
    """Leaves the cluster with a copy of `k` that includes the later writes."""
    ask(cluster, ("ACL", "SETUSER", "default", "-setbit"))
    with stopped(migrate):
        redis.send(("JSON.SET", "k", "$", "[1]"), end_of_transaction(), ("SETBIT", "bit", 1, 1),
                   *later)
    migrate.expect_exit(1, "NOPERM")
    expect_equal(len(links(cluster)[0][b"position"].split()), 4, "fields of the position")
    ask(cluster, ("ACL", "SETUSER", "default", "+setbit"))


@case(timeout=60)
def a_restart_repeats_no_write_that_a_copy_includes(env: Environment) -> None:
    redis, cluster, migrate = follow(env)
    interrupt_while_ahead(redis, cluster, migrate, ("RENAME", "k", "moved"), ("INCR", "k"),
                          ("APPEND", "k", "0"), ("RPUSH", "list", 1))
    Migrate(env, cluster, redis.url).wait_for("caught up")
    wait_committed(redis, cluster)
    expect_same(redis, cluster)
    expect_equal(redis.info("sync_full"), "1", "full syncs")


@case(timeout=60)
def a_swap_of_unknown_copies_leads_to_a_full_sync(env: Environment) -> None:
    redis, cluster, migrate = follow(env)
    redis.send(("SELECT", 1), ("SET", "k", "other"))
    interrupt_while_ahead(redis, cluster, migrate, ("SWAPDB", 0, 1))
    Migrate(env, cluster, redis.url).wait_for("copied again").wait_for(" keys\n")
    wait_committed(redis, cluster)
    expect_same(redis, cluster)


@case(timeout=60)
def a_copy_that_a_failover_has_lost_stops_the_migration(env: Environment) -> None:
    redis, cluster, migrate = follow(env)
    replica = Redis(env, *module_arguments(env), "--replicaof", HOST, str(redis.port))
    wait_until(lambda: replica.info("master_link_status") == "up", PATIENCE_S, "the replica")
    ask(cluster, ("ACL", "SETUSER", "default", "-setbit"))
    with stopped(migrate):
        redis.send(("JSON.SET", "k", "$", "[1]"), end_of_transaction(), ("SETBIT", "bit", 1, 1))
        wait_until(lambda: replica.ask("EXISTS", "bit"), PATIENCE_S, "the first writes")
        replica.send(("REPLICAOF", "NO", "ONE"))
        redis.send(("JSON.SET", "k", "$", '["lost"]'))
    migrate.expect_exit(1, "NOPERM")
    ask(cluster, ("ACL", "SETUSER", "default", "+setbit"))
    Migrate(env, cluster, replica.url).expect_exit(1, "gone back in time")
    expect_equal(ask(cluster, ("JSON.GET", "k")), [b'["lost"]'], "the last copy of the write")
    Migrate(env, cluster, replica.url, "--replace").wait_for("caught up")
    wait_committed(replica, cluster)
    expect_same(replica, cluster)


@case(timeout=60)
def copies_resume_after_the_source_has_refused_them(env: Environment) -> None:
    """Only the last documents are forbidden, so some transactions with copies are committed."""
    redis, cluster, migrate = follow(env)
    redis.send(("ACL", "SETUSER", "writer", "on", "nopass", "~*", "+@all"),
               ("ACL", "SETUSER", "default", "resetkeys", "~a*"))
    with stopped(migrate):
        redis.send(("AUTH", "writer", "x"), ("MULTI",), ("INCR", "counter"),
                   *(("JSON.SET", f"{'ab'[number // 290]}{number}", "$", json.dumps(
                       [random.randbytes(30_000).hex()])) for number in range(300)), ("EXEC",))
    migrate.expect_exit(1, "its user needs")
    expect_equal(len(links(cluster)[0][b"position"].split()), 5, "fields of the position")
    redis.send(("ACL", "SETUSER", "default", "~*"))
    Migrate(env, cluster, redis.url).wait_for("caught up")
    wait_committed(redis, cluster)
    expect_same(redis, cluster)


@case(timeout=60)
def check_names_a_missing_permission_for_copies(env: Environment) -> None:
    redis, cluster = Redis(env, *module_arguments(env)), env.cluster(size=1)
    redis.send(("ACL", "SETUSER", "default", "-dump"), ("SET", "plain", 1))
    check = (redis.url, "--check", "--skip", "user:default")
    Migrate(env, cluster, *check).expect_exit(0)
    redis.send(("JSON.SET", "k", "$", "[1]"))
    Migrate(env, cluster, *check).expect_exit(1, "refuses DUMP")


@case(timeout=60)
def a_source_with_full_memory_is_followed(env: Environment) -> None:
    redis, cluster, _ = follow(env)
    redis.send(("JSON.SET", "cart", "$", '{"tea":1}'), ("CONFIG", "SET", "maxmemory", 1),
               ("JSON.DEL", "cart", "$.tea"))
    wait_committed(redis, cluster)
    expect_equal(ask(cluster, ("JSON.GET", "cart")), [b"{}"], "the document")


@case(timeout=60)
def a_write_during_a_copy_is_neither_lost_nor_repeated(env: Environment) -> None:
    """The first copy is read after the second INCR, between offsets that surround two of them."""
    commands = [("JSON.SET", "k", "$", "[1]"), ("SET", "k", 0), end_of_transaction(),
                *[("INCR", "k")] * 3, ("SET", "end", 1)]
    source, cluster = primary_with(env, file_of(), *commands), env.cluster(size=1)
    source.redis.send(("SET", "k", 2))
    source.offset = sum(len(resp.encode(*command)) for command in commands[:4])
    reply_to = source.reply_to

    def write_after_dump(words: list[bytes]) -> bytes | None:
        if words[0] == b"PEXPIRETIME":
            source.redis.send(("SET", "k", 3))
            source.offset = sum(len(resp.encode(*command)) for command in commands)
        return reply_to(words)

    source.reply_to = write_after_dump
    Migrate(env, cluster, source.url).wait_for("caught up")
    wait_until(lambda: ask(cluster, ("GET", "end"))[0], PATIENCE_S, "the end of the stream")
    expect_equal(ask(cluster, ("GET", "k")), [b"3"], "the counter")


@case(timeout=60)
def a_cut_over_amid_writes_loses_none(env: Environment) -> None:
    redis, cluster, _ = follow(env)
    redis.send(("JSON.SET", "log", "$", "[0]"))
    cut_over = Migrate(env, cluster, redis.url, "--cut-over")
    count = 0
    with resp.Connection(redis.address, timeout=PATIENCE_S) as client, \
            contextlib.suppress(OSError, resp.Closed):
        while not isinstance(client.ask("JSON.SET", "log", "$", f"[{count + 1}]"), resp.Error):
            count += 1
    cut_over.expect_exit(0)
    expect_equal(ask(cluster, ("JSON.GET", "log")), [b"[%d]" % count], "the last write")


@case(timeout=60)
def lost_connections_lose_and_repeat_no_write(env: Environment) -> None:
    redis, cluster, migrate = follow(env)
    for _ in range(6):
        with stopped(migrate):
            send_random(redis, 500, swaps=False)
            redis.send(("CLIENT", "KILL", "TYPE", random.choice(("normal", "normal", "replica"))))
        wait_committed(redis, cluster)
        expect_same(redis, cluster)


@case(timeout=60)
def the_documents_of_a_redis_cluster_arrive(env: Environment) -> None:
    shards, cluster = redis_cluster(env, *module_arguments(env)), env.cluster(size=1)
    migrate = Migrate(env, cluster, shards[0].url).wait_for("caught up", 2)
    with stopped(migrate):
        for shard in shards:
            with resp.Connection(shard.address) as connection:
                connection.pipeline([(verb, number, "$", "[1]") for number in range(100)
                                     for verb in ("JSON.SET", "JSON.ARRAPPEND")])
    Migrate(env, cluster, shards[0].url, "--verify").expect_exit(0, "100 keys: 0 differ")


@case(timeout=90)
def documents_arrive_after_a_failover_in_a_redis_cluster(env: Environment) -> None:
    arguments, bus = module_arguments(env), env.ports.take()
    shards, cluster = redis_cluster(env, *arguments), env.cluster(size=1)
    old, name = shards[0], shards[0].ask("CLUSTER", "MYID")
    new = Redis(env, "--cluster-enabled", "yes", "--cluster-port", str(bus), *arguments)
    old.send(("CLUSTER", "MEET", HOST, new.port, bus))
    wait_until(lambda: not isinstance(new.ask("CLUSTER", "REPLICATE", name), resp.Error),
               PATIENCE_S, "the new node")
    wait_until(lambda: new.info("master_link_status") == "up" and all(
        b"slave" in shard.ask("CLUSTER", "NODES") for shard in shards), PATIENCE_S, "the replica")
    migrate = Migrate(env, cluster, shards[1].url).wait_for("caught up", 2)

    def has_failed_over() -> bool:
        """A takeover is reverted if another node has just taken a higher epoch."""
        new.ask("CLUSTER", "FAILOVER", "TAKEOVER")
        return old.info("role") == "slave" and old.info("master_link_status") == "up"

    with stopped(migrate):
        wait_until(has_failed_over, PATIENCE_S, "the failover")
        wait_until(lambda: new.ask("JSON.SET", "b", "$", "[1]") == b"OK", PATIENCE_S, "the write")
    wait_until(lambda: ask(cluster, ("JSON.GET", "b")) == [b"[1]"], PATIENCE_S, "the document")


@case(timeout=90)
def the_cut_over_adopts_what_the_source_does_with_an_emptied_document(env: Environment) -> None:
    for name, version, wanted in (("ReJSON", 20803, b"{}"), ("json", 10002, b"{}"),
                                  ("ReJSON", 80000, None)):
        redis, cluster = Redis(env, *module_arguments(env, name, version)), env.cluster(size=1)
        redis.send(("JSON.SET", "cart", "$", '{"tea":1}'))
        Migrate(env, cluster, redis.url).wait_for("caught up")
        Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0)
        expect_equal(ask(cluster, ("JSON.DEL", "cart", "$.tea"), ("JSON.GET", "cart")),
                     [1, wanted], f"{name} {version}")


@case(timeout=60)
def a_rollback_returns_documents_with_their_ttls(env: Environment) -> None:
    redis, cluster, _ = follow(env)
    redis.send(*(("JSON.SET", key, "$", '{"a":[1]}') for key in ("cart", "session")),
               ("PEXPIREAT", "session", LATER_MS))
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0)
    ask(cluster, ("JSON.DEL", "cart", "$.a"), ("JSON.SET", "cart", "$.b", 2),
        ("JSON.ARRAPPEND", "session", "$.a", 2), ("JSON.MERGE", "new", "$", "[1]"))
    wanted = contents(cluster.running[0].client_address)
    Migrate(env, cluster, redis.url, "--roll-back").wait_for("Point your applications")
    expect_equal(contents(redis.address), wanted, "the keys")


# ---- to a standby site ----

def expect_same_texts(first: str, standby: Cluster) -> None:
    """Also compares the order of members."""
    resp.ask(first, "SET", "marker", marker := random.randbytes(8).hex().encode())
    wait_until(lambda: ask(standby, ("GET", "marker")) == [marker], PATIENCE_S, "the standby")
    keys = resp.ask(first, "KEYS", "*:*")
    wanted, found = ({key: resp.ask(address, "JSON.GET", key) for key in keys}
                     for address in (first, standby.running[0].client_address))
    expect_equal([key for key, _, _ in differences(wanted, found)], [], "different documents")


def start_sites(env: Environment) -> tuple[str, Cluster]:
    first, standby = env.cluster(size=1).wait_settled().client_address, env.cluster(size=1)
    Migrate(env, standby, "redis://" + first).wait_for("caught up")
    return first, standby


@case(timeout=120)
def a_standby_site_follows_random_commands(env: Environment) -> None:
    first, standby = start_sites(env)
    with resp.Connection(first, timeout=PATIENCE_S) as client:
        for has_numbers in False, False, True:
            play_new_documents(client, 1 if has_numbers else 15, has_numbers)
            expect_same_texts(first, standby)


@case(timeout=60)
def a_standby_site_gets_about_as_much_as_has_changed(env: Environment) -> None:
    first, standby = start_sites(env)
    items = [{"id": number, "text": "t" * 100} for number in range(2000)]
    document = {"version": 0, "items": items, "digits": random.choices(range(10), k=50_000),
                "users": {f"a/{number}": {"é \"": "u" * 50} for number in range(1000)},
                "nested": [0, {"inner": [items]}], "log": "l" * 50_000}
    resp.ask(first, "JSON.SET", "large:1", "$", json.dumps(document))
    for words in (("JSON.MSET", "$.version", 1, "large:1", "$.editor", 2),
                  ("JSON.SET", "$..[?(@.id in [7,1900])].text", '"x"'),
                  ("JSON.DEL", "$.items[?(@.id == 3 || @.id == 1500)]"),
                  ("JSON.DEL", "$.items[100:900]"), ("JSON.ARRTRIM", "$.items", 20, -20),
                  ("JSON.ARRINSERT", "$.digits", 25_000, 1, 2, 3), ("JSON.ARRPOP", "$.digits", 0),
                  ("JSON.ARRTRIM", "$.digits", 1000, -1), ("JSON.ARRAPPEND", "$.digits", 5),
                  ("JSON.NUMINCRBY", "$.nested[1].inner[0][-2].id", 0.5),
                  ("JSON.MERGE", "$", '{"users":{"a/5":null,"a/7":{"é \\"":1},"b":2}}'),
                  ("JSON.STRAPPEND", "$.log", '"line"'), ("JSON.CLEAR", "$.nested")):
        offset = int(info(first, "master_repl_offset"))
        reply = resp.ask(first, words[0], "large:1", *words[1:], timeout=PATIENCE_S)
        sent = int(info(first, "master_repl_offset")) - offset
        expect(not isinstance(reply, resp.Error) and 50 < sent < 600, "bytes", words, reply, sent)
        expect_same_texts(first, standby)


@case(timeout=90)
def finding_a_change_costs_about_the_same_in_a_large_document(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    Migrate(env, env.cluster(size=1), "redis://" + server.client_address).wait_for("caught up")

    def measure(client: resp.Connection, key: str) -> float:
        used = server.cpu_seconds()
        client.pipeline([request for number in range(200) for request in (
            ("JSON.NUMINCRBY", key, f"$.map.m{number}", 1), ("JSON.ARRPOP", key, "$.list", 5),
            ("JSON.ARRAPPEND", key, "$.list", f"[{number}]"))])
        return float(server.cpu_seconds() - used)

    with resp.Connection(server.client_address, timeout=PATIENCE_S) as client:
        for key, count in ("small", 200), ("large", 50_000):
            client.ask("JSON.SET", key, "$", json.dumps({
                "list": [[number] for number in range(count)],
                "map": {f"m{number}": number for number in range(count)}}))
        small, large = (min(measure(client, key) for _ in range(3)) for key in ("small", "large"))
    expect(large < 10 * small + 0.05, "CPU time, large and small:", large, small)


@case(timeout=90)
def a_standby_site_applies_a_write_with_many_matches(env: Environment) -> None:
    first, standby = start_sites(env)
    items = [{"id": number, "text": "t" * 400} for number in range(10_000)]
    resp.ask(first, "JSON.SET", "large:1", "$", json.dumps(items), timeout=PATIENCE_S)
    offset = int(info(first, "master_repl_offset"))
    resp.ask(first, "JSON.NUMINCRBY", "large:1", "$[*].id", 1, timeout=PATIENCE_S)
    sent = int(info(first, "master_repl_offset")) - offset
    expect(sent < 100 * len(items), "bytes", sent)
    expect_same_texts(first, standby)


if __name__ == "__main__":
    run()
