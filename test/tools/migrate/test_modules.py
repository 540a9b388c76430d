"""
Migrations and replicas with the types of modules. Debian's Redis lacks the modules, so a kvapp
cluster or a mock is the source that has them.
"""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import Environment
from migrating import PATIENCE_S, Migrate, Redis, links
from mock_source import MockSource, bulk, primary_with
from module_values import (cbor_document, file_of, payload_of, record, suggestions, text_document,
                           value)
from tap import case, expect, expect_equal, run, wait_until
from undoing import ask


@case(timeout=60)
def replicated_commands_are_applied_even_if_a_filter_is_full(env: Environment) -> None:
    cluster = env.cluster(size=1)
    source = primary_with(
        env, file_of(record(b"document", cbor_document(b"\xa1\x61a\x80"))), ("SELECT", 0),
        *(("JSON.ARRAPPEND", "document", "$..a", number) for number in range(600)),
        ("BF.RESERVE", "filter", 0.000001, 1, "NONSCALING"), ("BF.ADD", "filter", "first"),
        ("BF.ADD", "filter", "refused"), ("SET", "end", 1))
    replies = {b"DUMP": bulk(payload_of(text_document(b'{"a":%a}' % list(range(600))))),
               b"PEXPIRETIME": b":-1\r\n"}
    reply_to = source.reply_to
    source.reply_to = lambda words: replies.get(words[0]) or reply_to(words)
    migrate = Migrate(env, cluster, source.url).wait_for("caught up")
    wait_until(lambda: ask(cluster, ("GET", "end"))[0] or migrate.process.poll() is not None,
               PATIENCE_S, "the end of the stream")
    expect_equal(ask(cluster, ("GET", "end"), ("JSON.ARRLEN", "document", ".a"),
                     ("BF.MEXISTS", "filter", "first", "refused")),
                 [b"1", 600, [1, 0]], "the keys, after " + migrate.output())
    expect(not links(cluster)[0][b"error"], "the link is intact", links(cluster))


@case(timeout=60)
def filters_get_the_default_parameters_of_the_source(env: Environment) -> None:
    cluster = env.cluster(size=1)
    source = primary_with(
        env, file_of(), ("BF.ADD", "add", "a"), ("BF.MADD", "madd", "a"),
        ("BF.INSERT", "insert", "ITEMS", "a"), ("BF.RESERVE", "reserve", 0.001, 500),
        ("BF.ADD", "reserve", "a"), ("BF.INSERT", "own", "CAPACITY", 7, "ITEMS", "a"),
        ("BF.RESERVE", "fixed", 0.1, 9, "NONSCALING"),
        ("BF.RESERVE", "explicit", 0.001, 500, "EXPANSION", 4), ("BF.ADD", "explicit", "a"))
    settings = resp.encode("bf-error-rate", 0.001, "bf-initial-size", 500, "bf-expansion-factor", 4)
    sync = source.reply_to
    source.reply_to = lambda words: settings if words[-1] == b"bf-*" else sync(words)
    Migrate(env, cluster, source.url).wait_for("caught up")
    wait_until(lambda: ask(cluster, ("BF.CARD", "explicit")) == [1], PATIENCE_S, "the stream")
    for key in "add", "madd", "insert", "reserve":
        expect_equal(*ask(cluster, ("DUMP", key), ("DUMP", "explicit")), key)
    expect_equal(ask(cluster, ("BF.INFO", "own", "CAPACITY"), ("BF.INFO", "fixed", "EXPANSION")),
                 [[7], [None]], "explicit parameters")


@case(timeout=60)
def verify_compares_json_numbers_exactly(env: Environment) -> None:
    pairs = {"same": ("[1.0,0.10000000000000001,18446744073709551615]",
                      "[1.00,0.1,18446744073709551615]"),
             "zeros": ('[100000000000000000000,"\\"1234567890123456789"]',
                       '[1e20,"\\"1234567890123456789"]'),
             "close": ("[0.3]", "[0.30000000000000004]"), "type": ("[1]", "[1.0]"),
             "far": ("[1.0]", "[1.00000000000001]"),
             "long": ("[123456789012345678901234]", "[1.2345678901234568e23]"),
             "swapped": ('{"a":1.0,"b":[0.3]}', '{"a":0.3,"b":[1.0]}')}

    def reply_to(words: list[bytes]) -> bytes | None:
        if words[0] != b"DUMP":
            return None
        return bulk(payload_of(text_document(pairs[words[1].decode()][0].encode())))

    source, cluster = MockSource(env, reply_to), env.cluster(size=1)
    for key, (_, text) in pairs.items():
        source.redis.send(("SET", key, 1))
        ask(cluster, ("JSON.SET", key, "$", text))
    Migrate(env, cluster, source.url, "--verify").expect_exit(
        1, *(f":{key}: in" for key in list(pairs)[2:]), "digits:long", "7 keys: 5 differ")


@case(timeout=60)
def suggestions_arrive_except_those_that_the_source_ignored(env: Environment) -> None:
    cluster = env.cluster(size=1)
    source = primary_with(
        env, file_of(record(b"d", suggestions([(b"b", 1.0, b"p"), (b"a", 5.0, b"")], 2)),
                     record(b"empty", suggestions([]))),
        ("SELECT", 0), ("FT.SUGADD", "d", "x" * 256, 1), ("FT.SUGADD", "d", "", 1),
        ("FT.SUGADD", "d", "b", 2, "INCR"), ("FT.SUGDEL", "d", "a"), ("FT.SUGDEL", "d", "none"),
        ("FT.SUGADD", "d", "C", 0.5), ("FT.SUGADD", "d", "C", 0), ("SET", "end", 1))
    Migrate(env, cluster, source.url).wait_for("caught up")
    wait_until(lambda: ask(cluster, ("GET", "end"))[0], PATIENCE_S, "the end of the stream")
    expect_equal(ask(cluster, ("DUMP", "d"))[0][1:-10],
                 suggestions([(b"b", 3.0, b"p"), (b"C", 0.5, b"")]), "the dictionary")
    expect(not links(cluster)[0][b"error"], "the link is intact", links(cluster))


@case(timeout=60)
def a_failed_suggestion_stops_the_migration(env: Environment) -> None:
    source = primary_with(env, file_of(), ("SET", "d", 1), ("FT.SUGADD", "d", "a", 1))
    Migrate(env, env.cluster(size=1), source.url).expect_exit(1, "ft.sugadd")


@case(timeout=60)
def verify_compares_suggestions_in_any_order(env: Environment) -> None:
    dump = payload_of(suggestions([(b"b", 0.10000000149011612, b"p"), (b"a", 1.0, b"")], 2))
    source = MockSource(env, lambda words: resp.encode(dump)[4:] if words[0] == b"DUMP" else None)
    cluster = env.cluster(size=1)
    for key, text, score, payload in (("same", "b", 0.1, "p"), ("case", "B", 0.1, "p"),
                                      ("score", "b", 0.2, "p"), ("payload", "b", 0.1, "q")):
        source.redis.send(("SET", key, 1))
        ask(cluster, ("FT.SUGADD", key, "a", 1),
            ("FT.SUGADD", key, text, score, "PAYLOAD", payload))
    Migrate(env, cluster, source.url, "--verify").expect_exit(
        1, "key:case", "key:score", "key:payload", "4 keys: 3 differ")


@case(timeout=60)
def a_standby_site_follows_a_script_that_removes_a_payload(env: Environment) -> None:
    cluster, standby = env.cluster(size=1), env.cluster(size=1)
    url = "redis://" + cluster.wait_settled().client_address
    ask(cluster, *(("FT.SUGADD", key, "a", 1, "PAYLOAD", "p") for key in "de"),
        ("EXPIRE", "d", 1000))
    Migrate(env, standby, url).wait_for("caught up")
    script = """redis.call('FT.SUGADD', KEYS[1], 'b', 0.1); redis.call('FT.SUGDEL', KEYS[1], 'a')
                redis.call('FT.SUGADD', KEYS[1], ARGV[1], 1e300)"""
    ask(cluster, ("EVAL", script, 1, "d", "a"), ("EVAL", script, 1, "e", "c"))
    ask(cluster, ("FT.SUGADD", "e", "zero", 0))
    Migrate(env, standby, url, "--verify").expect_exit(0, "Compared 2 keys: 0 differ")


@case(timeout=60)
def a_full_sync_names_a_missing_type(env: Environment) -> None:
    source = primary_with(env, file_of(record(b"temperature", value("TSDB-TYPE", 9, 1))))
    Migrate(env, env.cluster(size=1), source.url).expect_exit(1, "TSDB-TYPE (time series)")


@case(timeout=60)
def check_counts_missing_types_and_names_other_filter_defaults(env: Environment) -> None:
    def reply_to(words: list[bytes]) -> bytes | None:
        if words[-1] == b"bf-*":
            return resp.encode("bf-error-rate", "0.01", "bf-initial-size", 5000)
        return b"+%s\r\n" % words[1].split(b":")[0] if words[0] == b"TYPE" else None

    source = MockSource(env, reply_to)
    keys = "MBbloomCF:1", "MBbloomCF:2", "TDIS-TYPE:1", "ReJSON-RL:1", "MBbloom--:1"
    source.redis.send(*(("SET", key, 1) for key in keys))
    output = Migrate(env, env.cluster(size=1), source.url, "--check").expect_exit(
        1, "MBbloomCF (cuckoo filter): 2 keys", "TDIS-TYPE (t-digest): 1 key",
        "3 cannot be migrated", "bf-initial-size is 5000")
    expect("bf-error-rate" not in output, "no warning of a default value", output)


@case(timeout=60)
def scan_copies_the_types_that_have_no_events(env: Environment) -> None:
    source, cluster = env.cluster(size=1), env.cluster(size=1)
    url = "redis://" + source.wait_settled().client_address
    ask(source, ("CONFIG", "SET", "notify-keyspace-events", "EA"), ("BF.ADD", "old", "a"))
    Migrate(env, cluster, url, "--scan").wait_for("caught up")
    ask(source, ("BF.ADD", "old", "b"), ("BF.ADD", "new", "c"), ("JSON.SET", "document", "$", 1),
        ("FT.SUGADD", "suggestions", "a", 1))
    Migrate(env, cluster, url, "--verify").expect_exit(0, "Compared 4 keys: 0 differ")
    expect_equal(ask(cluster, ("BF.EXISTS", "old", "b"), ("BF.EXISTS", "new", "c")), [1, 1])


@case(timeout=60)
def verify_compares_the_content_of_module_values(env: Environment) -> None:
    source, cluster = env.cluster(size=1), env.cluster(size=1)
    ask(source, ("JSON.SET", "same", "$", '{"a":1,"b":2}'), ("JSON.SET", "other", "$", "[1,2]"),
        ("BF.ADD", "filter", "a"))
    ask(cluster, ("JSON.SET", "same", "$", '{"b":2,"a":1}'), ("JSON.SET", "other", "$", "[2,1]"),
        ("BF.ADD", "filter", "b"))
    Migrate(env, cluster, "redis://" + source.client_addresses[0], "--verify").expect_exit(
        1, "key:other: in database 0", "key:filter: in database 0", "3 keys: 2 differ")


@case(timeout=90)
def a_rollback_to_a_redis_without_the_module_needs_force(env: Environment) -> None:
    cluster, redis = env.cluster(size=1), Redis(env)
    note = "lacks these modules: ReJSON,bf,search"
    Migrate(env, cluster, redis.url, "--check").expect_exit(0, note)
    Migrate(env, cluster, redis.url).wait_for("caught up")
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, note)
    ask(cluster, ("JSON.SET", "document", "$", 1))
    wait_until(lambda: "support ReJSON" in str(env.client(cluster, "health")), 10, "health warns")
    finding = f"1 key of the type ReJSON-RL, but {redis.address} lacks the module ReJSON"
    Migrate(env, cluster, redis.url, "--roll-back").expect_exit(1, finding, "was not started")
    ask(cluster, ("SET", "writable", 1))
    output = Migrate(env, cluster, redis.url, "--roll-back", "--force").expect_exit(0, finding)
    expect("No write was lost" not in output, "no promise", output)


if __name__ == "__main__":
    run()
