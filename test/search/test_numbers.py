"""NUMERIC fields are exact for 64-bit integers, and other digits are right or an error."""

import os
import pathlib
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import number_model
import resp
from cluster import Environment
from indexes import CALL_IN_SCRIPT, expect_error, expect_reply, succeed
from tap import case, expect, expect_equal, run, wait_until

ID = 1798765432101234561
WIDE = 10**30 + 1


def connect(env: Environment, *values: object) -> resp.Connection:
    client = resp.Connection(env.cluster(size=1).wait_leader().client_address, timeout=60)
    succeed(client, "FT.CREATE i SCHEMA n NUMERIC")
    client.pipeline([("HSET", key, "n", str(value)) for key, value in zip("abcdefgh", values)])
    return client


@case(timeout=120)
def random_queries_agree_with_exact_arithmetic(env: Environment) -> None:
    client = resp.Connection(env.cluster().followers()[0].client_address, timeout=60)
    for is_json in False, True:
        number_model.check([client], lambda _: client, is_json)


@case()
def arithmetic_on_integers_is_exact(env: Environment) -> None:
    client = connect(env, ID)
    for formula, wanted in (("@n + 1", ID + 1), (f"@n - {ID - 5}", 5), ("-@n", -ID),
                            ("@n * 10", ID * 10), ("@n % 1000", 561), ("(@n * 7) / 7", ID),
                            ("3 ^ 39", 3**39), ("abs(-@n)", ID), ("floor(@n)", ID),
                            ("to_number(to_str(@n))", ID), (f"@n == '{ID + 1}'", 0),
                            ("@n * 100", "1.7987654321e+20"), ("@n / 0", "inf")):
        expect_reply(client, f'FT.AGGREGATE i * LOAD 1 @n APPLY "{formula}" AS r',
                     [1, [b"n", b"%d" % ID, b"r", str(wanted).encode()]])


@case()
def every_spelling_of_an_integer_is_the_same_number(env: Environment) -> None:
    client = connect(env, ID, f"+00{ID}", f" {ID}.000", ID + 1, float(ID))
    expect_reply(client, f"FT.SEARCH i '@n:[{ID}.0 {ID}]' NOCONTENT", [3, b"a", b"b", b"c"])
    expect_reply(client, f"FT.SEARCH i '@n:[{float(ID)} {float(ID)}]' NOCONTENT", [1, b"e"])
    expect(b"%d" % ID in client.ask("FT.EXPLAIN", "i", f"@n:[{ID} inf]"), "the explanation")


@case()
def more_digits_are_sorted_and_loaded_exactly(env: Environment) -> None:
    values = [-WIDE, -WIDE + 1, f"{ID}.25", f"{ID}.5", ID + 1, WIDE - 2, WIDE, 1e30]
    client = connect(env, *reversed(values))
    keys = [key.encode() for key in "abcdefgh"]
    expect_reply(client, "FT.SEARCH i * NOCONTENT SORTBY n DESC", [8, *keys])
    expect_reply(client, "FT.SEARCH i * NOCONTENT SORTBY n", [8, *reversed(keys)])
    expect_equal(client.ask(*"FT.AGGREGATE i * INKEYS 1 b LOAD 1 @n".split())[1:],
                 [[b"n", b"%d" % WIDE]])


@case()
def more_digits_fail_only_where_they_decide(env: Environment) -> None:
    client = connect(env, WIDE, 5)
    expect_reply(client, f"FT.SEARCH i '@n:[6 {WIDE * 10}]' NOCONTENT", [1, b"a"])
    succeed(client, "FT.AGGREGATE i * LOAD 1 @n FILTER '@n > 6'",
            "FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n REDUCE MAX 1 @n")
    expect_error(client, f"FT.SEARCH i '@n:[{WIDE + 1} {WIDE + 1}]'", "too many digits")
    expect_error(client, "FT.SEARCH i '@n:[1e30 inf]'", "too many digits")
    for steps in (f"FILTER '@n == {WIDE + 1}'", "APPLY '@n % 10' AS r", "GROUPBY 1 @n",
                  "SORTBY 1 @n", "GROUPBY 0 REDUCE COUNT_DISTINCT 1 @n",
                  "GROUPBY 0 REDUCE FIRST_VALUE 3 @n BY @n"):
        expect_error(client, f"FT.AGGREGATE i * LOAD 1 @n {steps}", "too many digits")


@case()
def the_filter_of_an_index_selects_and_deletes_one_id(env: Environment) -> None:
    cluster = env.cluster(size=1)
    client = resp.Connection(cluster.wait_leader().client_address)
    for drop in (lambda: client.ask("FT.DROPINDEX", "i", "DD"),
                 lambda: client.ask("EVAL", CALL_IN_SCRIPT, 0, "FT.DROP", "i"),
                 lambda: env.client(cluster, "FT.DROPINDEX", "i", "DD").check_returncode()):
        succeed(client, f"HSET a n {ID}", f"HSET b n {ID + 1}",
                f"FT.CREATE i FILTER '@n == {ID}' SCHEMA n NUMERIC")
        expect_reply(client, "FT.SEARCH i * NOCONTENT", [1, b"a"])
        drop()
        expect_reply(client, "KEYS *", [b"b"])


@case(timeout=120)
def a_saved_index_keeps_all_digits(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.wait_settled()
    client = resp.Connection(server.client_address, timeout=60)
    succeed(client, "FT.CREATE i SCHEMA n NUMERIC")
    client.pipeline([("HSET", f"{number:01000}", "n", ID + number) for number in range(5000)])
    wait_until(lambda: list(pathlib.Path(server.data).glob("index-" + "?" * 16)), 60,
               "the index is saved")
    cluster.stop()
    cluster.start()
    cluster.wait_leader()
    for number in 1, 2:
        expect_reply(resp.Connection(server.client_address, timeout=60),
                     f"FT.SEARCH i '@n:[{ID + number} {ID + number}]' NOCONTENT",
                     [1, b"%01000d" % number])
    wait_until(lambda: "(5000 from its file)" in server.log(), 30, "the index is loaded")


if __name__ == "__main__":
    run()
