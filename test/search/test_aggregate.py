"""FT.AGGREGATE, its expressions and its cursors."""

import calendar
import math
import os
import random
import shlex
import statistics
import struct
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import native
import resp
from cluster import Environment, Server
from indexes import CALL_IN_SCRIPT, expect_error, expect_reply, send, succeed
from tap import case, expect, expect_equal, run, wait_until

CURSOR_NUMBER = 4801
REPLY_TOO_LARGE = -38
Row = dict[str, Any]


def start(env: Environment) -> Server:
    return env.cluster(size=1).wait_settled()


def open_shop(server: Server) -> resp.Connection:
    client = resp.Connection(server.client_address, timeout=60)
    succeed(client, "FT.CREATE i PREFIX 1 k SCHEMA city TAG SORTABLE n NUMERIC tags TAG note TEXT",
            "HSET k3 city Oslo n 3 tags a,b note 'running late' extra x",
            "HSET k1 city oslo n 10 tags b note runs", "HSET k2 city Lima n 2.50",
            "HSET k4 tags c")
    return client


def decode(value: Any) -> Any:
    if isinstance(value, list):
        return [decode(element) for element in value]
    return None if value is None else value.decode()


def rows_of(reply: Any) -> list[Row]:
    expect(isinstance(reply, list), "rows", reply)
    return [dict(zip(row[::2], row[1::2])) for row in decode(reply[1:])]


def aggregate(client: resp.Connection, steps: str, query: str = "*") -> list[Row]:
    return rows_of(client.ask("FT.AGGREGATE", "i", query, *shlex.split(steps)))


def apply(client: resp.Connection, expression: str) -> Any:
    return client.ask("FT.AGGREGATE", "i", "@n:[3 3]", "LOAD", 3, "n", "note", "absent",
                      "APPLY", expression, "AS", "x")


@case()
def operators_and_functions_compute_their_documented_results(env: Environment) -> None:
    client = open_shop(start(env))
    for expression, wanted in {
            "1 + 2 * 3 - 4 / 8": "6.5", "10 - 3 - 2": "5", "2 ^ 3 ^ 2": "512", "-2 ^ 2": "4",
            "@n -1": "2", "-@n": "-3", "7.5 % 2": "1.5", "1 / 3": "0.333333333333", "0 / 0": "nan",
            "-1 / 0 == -inf": "1", "2 ^ 60": str(2 ** 60), "1e30": "1e+30", "'4' * 2": "8",
            "1 || 0 && 0": "1", "!1 == 2": "1", "!'' && 'a'": "1", "'10' < '9'": "1",
            "'10' <= 9": "0", "'a' != 1": "1", "NULL == NULL": "1", "0 / 0 > 1": "0",
            "exists(@absent) && @absent > 1": "0", "case(@n >= 3, 'yes', @absent)": "yes",
            "+".join(5000 * "1"): "5000", r"'it\'s\n'": r"it's\n", "NULL": None,
            "abs(-2) + ceil(0.1) + floor(-0.1) + SQRT(16)": "6", "floor(log2(2 ^ 29))": "29",
            "exp(1)": "2.71828182846", "log(10)": "2.30258509299", "log('a')": "nan",
            "upper('aé')": "Aé", "lower('A[')": "a[", "upper(1)": None, "strlen('é')": "2",
            "substr(@note, -4, 99)": "late", "substr('abcd', 1, -1)": "bc", "substr('a', 5, 1)": "",
            "contains('aaaa', 'aa')": "3", "contains('ab', '')": "3", "startswith('a', 'ab')": "0",
            "format('%s%% %s %s%s', @n, NULL, 'a', 'b')": "3% (null) ab",
            "split(' a b ,, c')": ["a b", "c"], "split('-a;b|-', ';|', '-')": ["a", "b"],
            "strlen(to_str(1.25)) + to_number('1e1')": "14",
            "timefmt(-1)": "1969-12-31T23:59:59Z", "timefmt(86400, '%a %s %%s')": "Fri 86400 %s",
            "parsetime('1970-01-02 +0100', '%F %z')": "82800", "parsetime('x', '%Y')": None,
            "year(-1)": None, "geodistance('0,0', '0 1')": "111226.3", "geodistance('a', 1)": "nan",
            "geodistance(0, 0, '1,0') - geodistance(1, 0, 0, 0)": "0"}.items():
        expect_equal(rows_of(apply(client, expression))[0]["x"], wanted, expression[:80])


@case()
def time_functions_agree_with_the_calendar(env: Environment) -> None:
    client = open_shop(start(env))
    names = "minute hour day month dayofweek dayofmonth dayofyear monthofyear year timefmt".split()
    edges = [calendar.timegm((year, month, 1, 0, 0, 0)) - before for before in (0, 1)
             for year in (1971, 2000, 2024, 2025, 2073, 2100, 2400) for month in (1, 3)]
    for at in edges + random.Random(1).sample(range(10 ** 10), 30):
        parts = time.gmtime(at)
        wanted = (at - at % 60, at - at % 3600, at - at % 86400,
                  calendar.timegm((*parts[:2], 1, 0, 0, 0)), (parts.tm_wday + 1) % 7, parts.tm_mday,
                  parts.tm_yday - 1, parts.tm_mon - 1, parts.tm_year,
                  time.strftime("%FT%TZ", parts), at)
        steps = "".join(f"APPLY {name}({at}) " for name in names)
        row = aggregate(client, steps + f"APPLY \"parsetime(timefmt({at}), '%FT%TZ')\"")[0]
        expect_equal(list(row.values()), list(map(str, wanted)), str(at))


@case()
def invalid_and_excessive_requests_name_the_cause(env: Environment) -> None:
    client = open_shop(start(env))
    for expression, cause in {
            "": "Syntax", "(1": "Syntax", "1 2": "Syntax", "'a": "Syntax", "1 < 2 < 3": "Syntax",
            "n": "symbol 'n'", "no(1)": "'no'", "abs()": "expects 1", "@tags": "`tags` not loaded",
            "@absent + 1": "EXISTS", "@note + 1": "number", "@note < 1": "running late",
            "strlen(1)": "strlen", "format('%s')": "Not enough", "format('%d', 1)": "specifier",
            "(" * 9999: "128 levels", "2^" * 9999: "128 levels", " " * 65537: "65536"}.items():
        reply = apply(client, expression)
        expect(isinstance(reply, resp.Error) and cause.encode() in reply, expression[:80], reply)
    doubling = "APPLY 1 AS s " + 9 * f"APPLY 'format(\"{'%s' * 30}\"{',@s' * 30})' AS s "
    keys = [f"@{name}" for name in "abcdefghijkl"]
    product = "".join(f"APPLY 'split(\"{'a,' * 20}\")' AS {key[1]} " for key in keys)
    for steps, cause in {
            "FAST": "FAST", "LOAD 2 n": "LOAD", "LOAD 2 n AS": "NAME", "LIMIT 0 -1": "LIMIT",
            "SORTBY 1 n": "ASC or DESC", "SORTBY 1 @extra": "extra", "GROUPBY 0 LOAD 1 n": "LOAD",
            "GROUPBY 0 SORTBY 1 @n": "`n`", "GROUPBY 2 @n @n": "more than once",
            "GROUPBY 0 REDUCE MODE 0": "MODE", "GROUPBY 0 REDUCE SUM 0": "Missing",
            "GROUPBY 0 REDUCE COUNT 1 n": "COUNT", "GROUPBY 0 REDUCE QUANTILE 2 n 2": "between",
            "WITHCURSOR COUNT 0": "COUNT", 1025 * "FILTER 1 ": "1024", doubling: "16777216",
            f"{product} GROUPBY 12 {' '.join(keys)} TIMEOUT 20": "Timeout"}.items():
        expect_error(client, "FT.AGGREGATE i * " + steps, cause)


@case()
def steps_load_and_transform_hashes(env: Environment) -> None:
    client = open_shop(start(env))
    count = "REDUCE COUNT 0 AS c"
    for steps, wanted in {
            "LOAD 4 @__key AS id n LIMIT 1 1": [{"id": "k2", "n": "2.5"}],
            "LOAD 1 n SORTBY 2 @n DESC": [{"n": "10"}, {"n": "3"}, {"n": "2.5"}, {}],
            "SORTBY 1 @n LOAD 1 extra LIMIT 1 1": [{"n": "3", "extra": "x"}],
            "SORTBY 1 @city MAX 1 LOAD 1 city": [{"city": "Lima"}],
            "LOAD * FILTER exists(@extra) APPLY @n*2 AS n APPLY 0 AS note": [
                {"city": "Oslo", "n": "6", "tags": "a,b", "note": "0", "extra": "x"}],
            "GROUPBY 1 @city": [{"city": "oslo"}, {"city": "lima"}, {"city": None}],
            f"LOAD 1 city GROUPBY 1 @city {count} GROUPBY 1 @c REDUCE SUM 1 @c": [
                {"c": "1", "__generated_aliassumc": "4"}],
            f"LOAD 1 tags FILTER exists(@tags) APPLY split(@tags) AS t GROUPBY 1 @t {count}": [
                {"t": "b", "c": "2"}, {"t": "a", "c": "1"}, {"t": "c", "c": "1"}]}.items():
        expect_equal(aggregate(client, steps), wanted, steps)
    expect_equal(aggregate(client, "APPLY matched_terms() AS t DIALECT 2", "run ~lat* @tags:{B}"),
                 [{"t": ["runs", "b"]}, {"t": ["running", "late", "b"]}])
    expect_reply(client, "FT.AGGREGATE i * LIMIT 0 0", [4])
    expect_reply(client, "FT.AGGREGATE i * LOAD 1 n FILTER exists(@n) SORTBY 1 @n LIMIT 0 0", [3])
    expect_reply(client, f"FT.AGGREGATE i nothing GROUPBY 0 {count}", [0])


@case()
def json_values_keep_their_types_and_dialect_3_returns_all_matches(env: Environment) -> None:
    client = resp.Connection(start(env).client_address)
    succeed(client, "FT.CREATE i ON JSON SCHEMA $.n[*] AS n NUMERIC",
            """JSON.SET a $ '{"n":[10,1],"s":"x","b":true}'""", """JSON.SET b $ '{"n":[9]}'""")
    expect_equal(aggregate(client, "LOAD 6 $.n[0] AS first $.n $.s $.b SORTBY 1 @first"),
                 [{"first": "9", "$.n": "[9]"},
                  {"first": "10", "$.n": "[10,1]", "$.s": "x", "$.b": "1"}])
    expect_equal(aggregate(client, "LOAD * LIMIT 1 1"), [{"$": '{"n":[9]}'}])
    expect_equal(aggregate(client, "LOAD 1 n SORTBY 1 @n APPLY @n+1 AS m DIALECT 3"),
                 [{"n": "[9]", "m": "10"}, {"n": "[10,1]", "m": "11"}])


@case()
def a_path_that_exceeds_its_limit_fails_instead_of_dropping_the_row(env: Environment) -> None:
    client = resp.Connection(start(env).client_address, timeout=30)
    succeed(client, "FT.CREATE i ON JSON SCHEMA $.n NUMERIC", f"JSON.SET k $ {'[' * 60}{']' * 60}")
    expect_error(client, f"FT.AGGREGATE i * LOAD 1 ${'..*' * 8}.x", "visits too many values")


@case()
def matched_terms_splits_tags_as_the_index_does(env: Environment) -> None:
    client = open_shop(start(env))
    client.ask("HSET", "k5", "tags", "x,\ty\n")
    expect_equal(aggregate(client, "APPLY matched_terms() AS t", "@tags:{y}"), [{"t": ["y"]}])


@case()
def rows_have_scores_and_distances(env: Environment) -> None:
    client = resp.Connection(start(env).client_address)
    succeed(client, "FT.CREATE i SCHEMA t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 "
            "DISTANCE_METRIC L2")
    for key, place in ("a", 3), ("b", 2), ("c", 1):
        client.ask("HSET", key, "t", f"word{place}", "v", struct.pack("<f", place))
    origin = "PARAMS 2 q \0\0\0\0 DIALECT 2"
    expect_equal(aggregate(client, origin, "*=>[KNN 2 @v $q AS d]"), [{"d": "1"}, {"d": "4"}])
    within = "word3 | @v:[VECTOR_RANGE 1 $q]=>{$YIELD_DISTANCE_AS: d}"
    expect_equal(aggregate(client, origin, within), [{}, {"d": "1"}])
    score = float(client.ask("FT.SEARCH", "i", "word2", "WITHSCORES")[2])
    expect_equal(aggregate(client, "ADDSCORES", "word2"), [{"__score": f"{score:.12g}"}])


@case(timeout=60)
def reducers_and_sorting_match_a_model_on_every_server(env: Environment) -> None:
    cluster = env.cluster()
    client = resp.Connection(cluster.wait_settled().client_address, timeout=30)
    chance = random.Random(2)
    documents = [(f"k{key:03}", key % 7, chance.randrange(-40, 40)) for key in range(600)]
    succeed(client, "FT.CREATE i SCHEMA g NUMERIC n NUMERIC",
            *(f"HSET {key} g {g} n {n}" for key, g, n in chance.sample(documents, 600)))
    models: dict[str, Any] = {
        "COUNT 0": len, "SUM 1 n": sum, "MIN 1 n": min, "MAX 1 n": max, "AVG 1 n": statistics.mean,
        "STDDEV 1 n": statistics.stdev, "QUANTILE 2 n 0.5": statistics.median_low,
        "QUANTILE 2 n 0": min, "QUANTILE 2 n 1": max, "FIRST_VALUE 4 n BY n DESC": max,
        "FIRST_VALUE 1 n": lambda values: values[0], "FIRST_VALUE 3 n BY n": min,
        "COUNT_DISTINCT 1 n": lambda values: len(set(values)),
        "COUNT_DISTINCTISH 1 n": lambda values: len(set(values))}
    steps = "GROUPBY 1 @g REDUCE TOLIST 1 n AS list REDUCE RANDOM_SAMPLE 2 __key 5 AS sample"
    steps += "".join(f" REDUCE {reducer} AS '{reducer}'" for reducer in models)
    groups = aggregate(client, steps)
    expect_equal([row["g"] for row in groups], list("0123456"))
    for group, row in enumerate(groups):
        keys, _, numbers = zip(*documents[group::7])
        expect_equal(row["list"], list(map(str, dict.fromkeys(numbers))))
        expect_equal(len(set(row["sample"]) & set(keys)), 5, "the sample")
        for reducer, model in models.items():
            expect(math.isclose(float(row[reducer]), model(numbers)), reducer, row)
    ordered = [key for key, _, _ in sorted(documents, key=lambda each: (-each[2], each[1]))]
    for page, wanted in ("", ordered[:10]), ("MAX 999", ordered), ("LIMIT 90 7", ordered[90:97]):
        rows = aggregate(client, "LOAD 1 __key SORTBY 3 @n DESC @g " + page)
        expect_equal([row["__key"] for row in rows], wanted, page)
    # After a restart, a server may have indexed the documents in another order.
    restarted = cluster.followers()[0]
    restarted.terminate()
    restarted.start()
    cluster.wait_equal()
    for server in cluster.servers:
        expect_equal(aggregate(resp.Connection(server.client_address, timeout=30), steps), groups)


@case()
def the_filter_of_an_index_selects_its_keys(env: Environment) -> None:
    client = open_shop(start(env))
    for expression, keys in {"@n > 2.5": [b"k1", b"k3"], "@extra == 'x' || @n < 3": [b"k2", b"k3"],
                             "!exists(@n) && startswith(@__key, 'k')": [b"k4"],
                             "lower(@city) == 'lima'": [b"k2"], "@note * 2": []}.items():
        succeed(client, f'FT.CREATE some FILTER "{expression}" SCHEMA n NUMERIC')
        expect_reply(client, "FT.SEARCH some * NOCONTENT", [len(keys), *keys])
        succeed(client, "FT.DROPINDEX some")
    expect_error(client, "FT.CREATE some FILTER timefmt(@n) SCHEMA n NUMERIC", "'timefmt'")


def open_cursor(client: resp.Connection, options: str = "") -> int:
    reply, cursor = send(client, "FT.AGGREGATE i * LOAD 1 n WITHCURSOR COUNT 1 " + options)[0]
    expect_equal(reply, [4, [b"n", b"10"]])
    return cursor


@case()
def a_cursor_returns_the_rows_of_one_state(env: Environment) -> None:
    client = open_shop(start(env))
    cursor = open_cursor(client)
    succeed(client, "DEL k2", "HSET k3 n 0", "HSET k5 n 5", "FT.ALIASADD alias i")
    expect_reply(client, f"FT.CURSOR READ alias {cursor} COUNT 2",
                 [[2, [b"n", b"2.5"], [b"n", b"3"]], cursor])
    succeed(client, "HELLO 3")
    reply, following = client.ask("FT.CURSOR", "READ", "i", cursor)
    expect(isinstance(reply, resp.Map) and following == 0, "the last reply in RESP3", reply)
    expect_error(client, f"FT.CURSOR READ i {cursor}", "only on the server")


@case()
def a_cursor_ends_when_it_is_deleted_or_idle_or_its_index_is_replaced(env: Environment) -> None:
    client = open_shop(start(env))
    deleted, replaced = open_cursor(client), open_cursor(client)
    idle = open_cursor(client, "MAXIDLE 1")
    expect_reply(client, f"FT.CURSOR DEL i {deleted}", b"OK")
    expect_error(client, f"FT.CURSOR DEL i {deleted}", "Cursor does not exist")

    def count_cursors() -> int:
        info = client.ask("FT.INFO", "i")
        counts = info[info.index(b"cursor_stats") + 1]
        return counts[counts.index(b"index_total") + 1]

    wait_until(lambda: count_cursors() == 1, 10, "the idle cursor is closed")
    expect_error(client, f"FT.CURSOR READ i {idle}", "Cursor not found")
    succeed(client, *1023 * ["FT.AGGREGATE i * WITHCURSOR COUNT 1"])
    expect_error(client, "FT.AGGREGATE i * WITHCURSOR COUNT 1", "Too many cursors")
    succeed(client, "FT.DROPINDEX i", "FT.CREATE i PREFIX 1 other SCHEMA n NUMERIC")
    expect_error(client, f"FT.CURSOR READ i {replaced}", "Cursor not found")


@case()
def a_read_that_fails_or_could_be_repeated_takes_no_rows(env: Environment) -> None:
    server = start(env)
    client = open_shop(server)
    value = "v" * 900000
    client.pipeline([("HSET", f"k{key}", "large", value) for key in range(10)])
    cursor = send(client, "FT.AGGREGATE i * LOAD 1 large WITHCURSOR COUNT 1")[0][1]
    read = f"FT.CURSOR READ i {cursor} COUNT 10"
    expect_error(client, f"EVAL '{CALL_IN_SCRIPT}' 0 {read}", "not allowed")
    expect_equal(send(client, "MULTI", read, "EXEC")[-1].code, "EXECABORT")
    call = native.command(native.READ_CALL, number=CURSOR_NUMBER,
                          arguments=read.encode().split()[1:])
    with native.Connection(server.client_address) as connection:
        expect_equal(connection.ask(call).status, REPLY_TOO_LARGE)
        batch = native.command(native.READ_BATCH, commands=[call, call])
        expect_equal(connection.ask(batch).status, native.INVALID)
    reply, following = send(client, read)[0]
    expect(rows_of(reply) == 9 * [{"large": value}] and following == 0, "all rows", len(reply))


run()
