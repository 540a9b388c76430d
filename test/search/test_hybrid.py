"""FT.HYBRID ranks as a model does, and FT.PROFILE accounts for a query."""

import os
import random
import shlex
import struct
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from indexes import CALL_IN_SCRIPT, expect_error, send, succeed
from tap import case, expect, expect_equal, run

COUNT = 300
ORIGIN = ("PARAMS", 2, "v", struct.pack("<f", 0))


def pairs(reply: list[Any]) -> dict[Any, Any]:
    expect(isinstance(reply, list), "a map", reply)
    return dict(zip(reply[::2], reply[1::2]))


def start(env: Environment) -> tuple[resp.Connection, dict[bytes, int]]:
    """Also returns the coordinate of each document."""
    client = resp.Connection(env.cluster(size=1).wait_leader().client_address, timeout=60)
    succeed(client, "FT.CREATE i SCHEMA x TEXT n NUMERIC "
                    "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")
    points = {b"k%d" % number: random.randrange(-40, 40) for number in range(COUNT)}
    client.pipeline([("HSET", key, "x", " ".join(random.choices(["red", "green", "blue"], k=4)),
                      "n", int(key[1:]), "v", struct.pack("<f", point))
                     for key, point in points.items()])
    return client, points


def hybrid(client: resp.Connection, line: str, *before: Any) -> list[dict[bytes, bytes]]:
    reply = pairs(client.ask(*before, "FT.HYBRID", "i", *shlex.split(line), *ORIGIN))
    return [pairs(row) for row in reply[b"results"]]


def best(scores: dict[bytes, float], count: int) -> list[bytes]:
    return sorted(scores, key=lambda key: (-scores[key], len(key), key))[:count]


@case(timeout=60)
def both_fusions_equal_a_model(env: Environment) -> None:
    client, points = start(env)
    for _ in range(60):
        query = random.choice(["red", "red|blue", "green -red", "none"])
        window, bound, low = random.randint(1, 40), random.randint(1, 40), random.randrange(COUNT)
        reply = client.ask("FT.SEARCH", "i", query, "NOCONTENT", "WITHSCORES", "LIMIT", 0, COUNT)
        text = dict(zip(reply[1::2], map(float, reply[2::2])))
        is_range, is_linear = random.random() < 0.5, random.random() < 0.5
        near = {key: 1 / (1 + point**2) for key, point in points.items()
                if int(key[1:]) >= low and (point**2 <= bound or not is_range)}
        lists = best(text, window), best(near, window if is_range else min(bound, window))
        scores = dict.fromkeys(lists[0] + lists[1], 0.0)
        for keys, own, weight in zip(lists, (text, near), (0.25, 2)):
            for rank, key in enumerate(keys, 1):
                scores[key] += weight * own[key] if is_linear else 1 / (3 + rank)
        line = (f"SEARCH '{query}' YIELD_SCORE_AS text VSIM @v $v "
                f"{'RANGE 2 RADIUS' if is_range else 'KNN 2 K'} {bound} FILTER '@n:[{low} +inf]' "
                f"YIELD_SCORE_AS near COMBINE "
                f"{'LINEAR 6 ALPHA 0.25 BETA 2' if is_linear else 'RRF 4 CONSTANT 3'} "
                f"WINDOW {window} LIMIT 0 100")
        rows = hybrid(client, line, *random.choice([(), ("EVAL", CALL_IN_SCRIPT, 0)]))
        expect_equal([row[b"__key"] for row in rows], best(scores, 100), line)
        for row in rows:
            key = row.pop(b"__key")
            wanted = {b"__score": scores[key]}
            wanted.update({name: own[key] for name, own, keys
                           in zip((b"text", b"near"), (text, near), lists) if key in keys})
            expect_equal({name: round(float(value) - wanted[name], 9)
                          for name, value in row.items()}, dict.fromkeys(wanted, 0), line)


@case()
def the_steps_of_an_aggregation_follow_the_fusion(env: Environment) -> None:
    client, _ = start(env)
    both = "SEARCH red VSIM @v $v"
    rows = hybrid(client, both)
    expect_equal([list(row) for row in rows], [[b"__key", b"__score"]] * 10, "the defaults")
    expect_equal(hybrid(client, both + " LOAD 4 @n @__score AS s LIMIT 1 1"),
                 [{b"n": rows[1][b"__key"][1:], b"s": rows[1][b"__score"]}])
    rows = hybrid(client, both + " LOAD 1 @__key SORTBY 2 @__score DESC LIMIT 0 30")
    expect_equal(rows[0].keys(), {b"__key"})
    expect_equal(hybrid(client, "SEARCH none VSIM @v $v KNN 2 K 7 GROUPBY 0 REDUCE COUNT 0 AS n"),
                 [{b"n": b"7"}])
    cursors = pairs(client.ask("FT.HYBRID", "i", *both.split(), *ORIGIN, "WITHCURSOR"))
    expect_equal({name: len(client.ask("FT.CURSOR", "READ", "i", cursor)[0]) - 1
                  for name, cursor in cursors.items()}, {b"SEARCH": 20, b"VSIM": 10})
    reply = client.ask("FT.HYBRID", "i", *both.split(), *ORIGIN, "WITHCURSOR", "LOAD", 1, "@n")
    expect(b"omit WITHCURSOR" in reply, "a step that a cursor would ignore", reply)
    scorer = "SEARCH red {} VSIM @v $v COMBINE LINEAR 0 {}"
    rows = hybrid(client, scorer.format("", "SCORER DISMAX"))
    expect_equal(rows, hybrid(client, scorer.format("SCORER DISMAX", "")), "a later SCORER")
    expect(rows != hybrid(client, scorer.format("", "")), "the scorer has an effect")


@case()
def a_wrong_hybrid_query_names_its_mistake(env: Environment) -> None:
    client, _ = start(env)
    for line, error in (("FIND a VSIM @v aaaa", "SEARCH keyword"),
                        ("SEARCH a NEAR @v aaaa", "`NEAR` in SEARCH"),
                        ("SEARCH a VSIM v aaaa", "Missing @"),
                        ("SEARCH a VSIM @n aaaa", "VECTOR field"),
                        ("SEARCH a VSIM @v aaa", "blob size (3)"),
                        ("SEARCH a VSIM @v $w", "No such parameter"),
                        ("SEARCH a VSIM @v aaaa KNN 2 EF_RUNTIME 5", "argument K"),
                        ("SEARCH a VSIM @v aaaa COMBINE RRF 2 ALPHA 1", "`ALPHA` in RRF"),
                        ("SEARCH a VSIM @v aaaa COMBINE LINEAR 2 BETA nan", "BETA"),
                        ("SEARCH '*=>[KNN 1 @v $v]' VSIM @v aaaa PARAMS 2 v aaaa", "not allowed")):
        expect_error(client, "FT.HYBRID i " + line, error)


@case()
def a_profile_has_the_results_and_the_matches_of_each_clause(env: Environment) -> None:
    client, _ = start(env)
    query = "'red @n:[0 99]' NOCONTENT DIALECT 2"
    (results, profile), plain, [red] = send(
        client, "FT.PROFILE i SEARCH QUERY " + query, "FT.SEARCH i " + query,
        "FT.SEARCH i red LIMIT 0 0")
    expect_equal(results, plain)
    shard = pairs(pairs(profile)[b"Shards"][0])
    root = pairs(shard[b"Iterators profile"])
    word, numbers = map(pairs, root[b"Child iterators"])
    expect_equal([root[b"Type"], root[b"Counter"], word[b"Term"], word[b"Size"],
                  numbers[b"Counter"]], [b"INTERSECT", plain[0], b"red", red, 100])
    expect(0 < float(root[b"Time"]) < float(shard[b"Total profile time"]), "the times", shard)
    grouped = "* GROUPBY 0 REDUCE COUNT 0 AS n"
    expect_equal(send(client, "FT.PROFILE i AGGREGATE LIMITED QUERY " + grouped)[0][0],
                 send(client, "FT.AGGREGATE i " + grouped)[0])
    expect_error(client, "FT.PROFILE i SEARCH red NOCONTENT", "the syntax is")


if __name__ == "__main__":
    run()
