"""Random queries have the same replies with shards as in one cluster with the same documents."""

import json
import os
import random
import struct
import sys
from collections.abc import Callable
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import number_model
import resp
from cluster import Environment
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run

Request = list[Any]

WORDS = """tea green cup cups coffee black running runner run milk sugar spoon water kettle hot
           cold leaf leaves""".split()
TAGS = ["red", "green", "blue", "Dark", "light"]
SCORERS = ["BM25STD", "BM25STD.NORM", "BM25STD.TANH", "BM25", "TFIDF", "TFIDF.DOCNORM", "DISMAX",
           "DOCSCORE"]
FIELDS = {"title": "TEXT WEIGHT 2 SORTABLE", "body": "TEXT", "color": "TAG SORTABLE",
          "price": "NUMERIC SORTABLE", "stock": "NUMERIC",
          "v": "VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"}
REDUCERS = ["COUNT 0", "SUM 1 @price", "AVG 1 @stock", "MIN 1 @price", "MAX 1 @stock",
            "COUNT_DISTINCT 1 @title", "STDDEV 1 @price", "QUANTILE 2 @price 0.5",
            "TOLIST 1 @stock", "FIRST_VALUE 4 @title BY @price DESC", "RANDOM_SAMPLE 2 @price 3"]


def maybe(chance: float, *words: Any) -> Request:
    return list(words) if random.random() < chance else []


def random_vector() -> list[int]:
    """The grid is coarse, so that many distances tie."""
    return [random.randrange(8), random.randrange(8)]


def random_document() -> dict[str, Any]:
    """Prices are multiples of a quarter, so that their sum does not depend on the order."""
    def text(count: int) -> str:
        return " ".join(random.choices(WORDS, range(len(WORDS), 0, -1), k=count))

    fields = {"title": text(random.randint(1, 3)).title(), "body": text(random.randint(1, 20)),
              "color": random.choice(TAGS), "price": random.randrange(80) / 4,
              "stock": random.randrange(6), "v": random_vector(), "note": text(1)}
    return {name: value for name, value in fields.items() if random.random() < 0.9} or fields


def random_write(is_json: bool, note_size: int) -> Request:
    key, document = f"doc:{random.randrange(400)}", random_document()
    if random.random() < 0.1:
        return ["DEL", key]
    if "note" in document:
        document["note"] += "." * random.randint(0, 2 * note_size)
    if is_json:
        return ["JSON.SET", key, "$", json.dumps(document)]
    return ["HSET", key, *(part for name, value in document.items() for part in (
        name, struct.pack("<2f", *value) if name == "v" else str(value)))]


def random_filter(depth: int = 0) -> str:
    word, low = random.choice(WORDS), random.randrange(20)
    choices = [word, word, f"{word[:2]}*", f"@title:{word}", f"%{word}%", "nowhere",
               f"@color:{{{random.choice(TAGS)}}}", f"@price:[{low} {low + 8}]",
               f'"{word} {random.choice(WORDS)}"']
    if depth < 2 and random.random() < 0.5:
        form = random.choice(["({} {})", "({} | {})", "({} -{})", "({} ~{})"])
        return form.format(random_filter(depth + 1), random_filter(depth + 1))
    return "*" if depth == 0 and random.random() < 0.3 else random.choice(choices)


def parameters() -> Request:
    return ["PARAMS", 2, "v", struct.pack("<2f", *random_vector())]


def random_query() -> tuple[Request, list[str]]:
    """Returns the text with its options, and the properties by which it can be sorted."""
    text, names = random_filter(), ["title", "color", "price", "stock"]
    kind = random.random()
    if kind < 0.25:
        text = f"({text})=>[KNN {random.choice([0, 1, 7, 40, 500])} @v $v AS d]"
    elif kind < 0.35:
        text = "@v:[VECTOR_RANGE 9 $v]=>{$YIELD_DISTANCE_AS: d} " + text.strip("*")
    return ([text, *parameters(), "DIALECT", random.choice([2, 2, 3]),
             *maybe(0.5, "SCORER", random.choice(SCORERS)), *maybe(0.1, "VERBATIM")],
            names + ["d", "d"] * (kind < 0.35))


def random_limit() -> Request:
    return random.choice([[], ["LIMIT", 0, 0], ["LIMIT", 0, 1000],
                          ["LIMIT", random.randrange(30), random.randint(1, 30)],
                          ["LIMIT", random.randrange(250), random.randint(1, 30)]])


def random_search() -> Request:
    query, names = random_query()
    return ["FT.SEARCH", "index", *query, *random_limit(), *maybe(0.5, "WITHSCORES"),
            *maybe(0.4, "SORTBY", random.choice(names), random.choice(["ASC", "DESC"])),
            *maybe(0.2, "WITHSORTKEYS"), *maybe(0.1, "WITHPAYLOADS"),
            *random.choice([[], ["NOCONTENT"], ["RETURN", 3, "body", "price", "d"],
                            ["RETURN", 1, "body", "HIGHLIGHT"]])]


def random_sort(names: list[str]) -> Request:
    keys = [word for name in random.sample(names, random.randint(1, 2))
            for word in (f"@{name}", random.choice(["ASC", "DESC"]))]
    return ["SORTBY", len(keys), *keys]


def random_steps(names: list[str]) -> Request:
    steps = random.choice([[], ["LOAD", "*"], ["LOAD", 3, "@title", "@stock", "@__key"],
                           ["LOAD", 2, "@note", "@price"]])
    steps += maybe(0.3, "FILTER", f"exists(@price) && @price > {random.randrange(20)}")
    steps += maybe(0.2, "APPLY", "matched_terms()", "AS", "terms")
    steps += maybe(0.4, *random_sort(names))
    steps += random_limit() if random.random() < 0.4 else []
    steps += maybe(0.2, "LOAD", 1, "@body")
    steps += maybe(0.2, "FILTER", "exists(@color) && @color != 'red'")
    if random.random() < 0.5:
        keys = random.sample(["@color", "@stock", *["@terms"] * ("terms" in steps)],
                             random.randrange(3))
        steps += ["GROUPBY", len(keys), *keys]
        for name in "ab":
            steps += ["REDUCE", *random.choice(REDUCERS[:random.choice([6, 99])]).split(),
                      "AS", name]
        steps += maybe(0.4, *random_sort(["a", "b"])) + random_limit()
    return steps


def random_aggregation() -> Request:
    query, names = random_query()
    scores = maybe(0.4, "ADDSCORES")
    return ["FT.AGGREGATE", "index", *query, *scores,
            *random_steps(names + ["__score", "__score"] * len(scores)),
            *maybe(0.15, "WITHCURSOR", "COUNT", random.choice([7, 100]))]


def random_hybrid() -> Request:
    window = ["WINDOW", random.choice([1, 5, 20, 300])]
    return ["FT.HYBRID", "index", "SEARCH", random_filter(),
            *maybe(0.5, "SCORER", random.choice(SCORERS)), *maybe(0.5, "YIELD_SCORE_AS", "text"),
            "VSIM", "@v", "$v",
            *random.choice([["KNN", 2, "K", random.choice([3, 30])], ["RANGE", 2, "RADIUS", 5]]),
            *maybe(0.3, "FILTER", "@price:[3 15]"), *maybe(0.5, "YIELD_SCORE_AS", "near"),
            *random.choice([[], ["COMBINE", "RRF", 2, *window],
                            ["COMBINE", "LINEAR", 6, "ALPHA", 0.3, "BETA", 0.7, *window]]),
            *random_steps(["title", "price", "stock"]), *parameters(), *maybe(0.1, "WITHCURSOR")]


def random_request() -> Request:
    return random.choice([random_search, random_aggregation, random_hybrid])()


def read_cursor(connection: resp.Connection, cursor: int) -> list[Any]:
    pages = []
    while cursor != 0:
        page, cursor = connection.ask("FT.CURSOR", "READ", "index", cursor)
        pages.append(page)
    return pages


def pairs(reply: Any) -> dict[bytes, Any]:
    return dict(reply if isinstance(reply, resp.Map) else zip(reply[::2], reply[1::2]))


def result_of(connection: resp.Connection, request: Request) -> Any:
    """Replaces cursors with their rows, and leaves out the execution time."""
    reply = connection.ask(*request)
    if isinstance(reply, resp.Error):
        return reply
    if request[0] == "FT.HYBRID":
        return {name: read_cursor(connection, value) if "WITHCURSOR" in request else value
                for name, value in pairs(reply).items() if name != b"execution_time"}
    if request[0] == "FT.INFO":
        return [pairs(reply)[name] for name in (b"num_docs", b"num_records", b"attributes")]
    return [reply[0], *read_cursor(connection, reply[1])] if "WITHCURSOR" in request else reply


def compare(env: Environment, is_json: bool, make: Callable[[], Request],
            note_size: int = 0) -> None:
    shards, plain = Shards(env).start(), env.cluster(size=1).wait_settled()
    addresses = [shards.await_leader(number).client_address for number in range(3)]
    connections = {version: [resp.Connection(address, protocol=version)
                             for address in [plain.client_address, *addresses]]
                   for version in (2, 3)}
    whole, *parts = connections[2]
    schema = " ".join(f"$.{name} AS {name} {kind}" if is_json else f"{name} {kind}"
                      for name, kind in FIELDS.items())
    for connection in whole, parts[1]:
        expect_equal(connection.pipeline([
            f"FT.CREATE index ON {'JSON' if is_json else 'HASH'} SCHEMA {schema}".split(),
            "FT.SYNUPDATE index drinks tea coffee".split()]), [b"OK", b"OK"])
    error_count = 0
    for write_count in 3, 30, 500, 100:  # At first, some shards are empty.
        writes = [random_write(is_json, note_size) for _ in range(write_count)]
        whole.pipeline(writes)
        for number, connection in enumerate(parts):
            connection.pipeline([write for write in writes if shards.owner(write[1]) == number])
        for request in [["FT.TAGVALS", "index", "color"], ["FT.INFO", "index"],
                        *(make() for _ in range(100))]:
            reference, *others = connections[random.choice([2, 3])]
            wanted = result_of(reference, request)
            expect_equal(result_of(random.choice(others), request), wanted, repr(request))
            error_count += isinstance(wanted, resp.Error)
    expect(error_count < 100, "too many of the queries are invalid", error_count)


@case(timeout=120)
def searches_of_hashes_agree(env: Environment) -> None:
    compare(env, False, random_search)


@case(timeout=120)
def aggregations_of_hashes_agree(env: Environment) -> None:
    compare(env, False, random_aggregation)


@case(timeout=120)
def hybrid_queries_of_hashes_agree(env: Environment) -> None:
    compare(env, False, random_hybrid)


@case(timeout=120)
def all_queries_of_json_documents_agree(env: Environment) -> None:
    compare(env, True, random_request)


def random_cursor() -> Request:
    """Most of the other aggregations return too few rows for a shard to hold their cursor."""
    return ["FT.AGGREGATE", "index", "*", "LOAD", *random.choice([["*"], [1, "@note"]]),
            *random_steps(["title", "price", "stock"]), "WITHCURSOR", "COUNT", 40]


@case(timeout=300)
def all_queries_of_large_documents_agree(env: Environment) -> None:
    """The shards send most hits without their contents at first."""
    compare(env, random.random() < 0.5,
            lambda: random_cursor() if random.random() < 0.2 else random_request(), 20_000)


@case(timeout=120)
def large_integers_are_merged_exactly(env: Environment) -> None:
    shards = Shards(env).start()
    clients = [shards.connect(number) for number in range(3)]
    for is_json in False, True:
        number_model.check(clients, lambda key: clients[shards.owner(key)], is_json)
    keys = [shards.key_of(number) for number in range(3)]
    for number, key in enumerate(keys):
        shards.ask_owner("HSET", key, "n", 2**62 + number)
    shards.ask(1, "FT.CREATE", "one", "FILTER", f"@n == {2**62 + 1}", "SCHEMA", "n", "NUMERIC")
    expect_equal(shards.ask(1, "FT.DROPINDEX", "one", "DD"), b"OK")
    expect_equal([shards.ask_owner("EXISTS", key) for key in keys], [1, 0, 1], "after DD")


if __name__ == "__main__":
    run()
