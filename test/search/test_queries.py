"""FT.SEARCH: what queries match, and what its options return."""

import math
import os
import struct
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from tap import case, expect, expect_equal, run

SCHEMA = """PAYLOAD_FIELD note SCHEMA name TEXT WEIGHT 5 SORTABLE steps TEXT
    diet TAG INDEXEMPTY INDEXMISSING minutes AS time NUMERIC origin GEO
    taste VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2"""
RECIPES: dict[str, dict[str, Any]] = {
    "pie": {"name": "apple pie", "steps": "Bake the sliced apples\nwith butter", "minutes": 60,
            "diet": "Nut-Free, low salt", "origin": "-0.1,51.5", "taste": b"\x09", "note": "hot"},
    "soup": {"name": "Onion soup", "steps": "Slice onions, melt butter, add an apple",
             "minutes": 45, "diet": "", "origin": "2.3,48.9", "taste": b"\x04"},
    "tart": {"name": "Crème tart", "steps": "Butter a tin for baking", "taste": b"\x01"},
}


def connect(env: Environment, size: int = 1) -> resp.Connection:
    """Connects to a follower, if there is one, and indexes the recipes."""
    cluster = env.cluster(size)
    client = resp.Connection((cluster.followers() or cluster.servers)[0].client_address)
    expect_equal(client.ask("FT.CREATE", "i", *SCHEMA.split()), b"OK")
    for key, fields in RECIPES.items():
        client.ask("HSET", key, *(word for pair in fields.items() for word in pair))
    return client


def search(client: resp.Connection, query: str, options: str = "", index: str = "i") -> Any:
    return client.ask("FT.SEARCH", index, query, "DIALECT", 2, "PARAMS", 2, "v",
                      struct.pack("b", 2), *options.split())


def expect_keys(client: resp.Connection, query: str, keys: str, options: str = "") -> None:
    reply = search(client, query, "NOCONTENT " + options)
    expect(isinstance(reply, list), query, reply)
    wanted = keys.encode().split()
    expect_equal((reply[0], sorted(reply[1:])), (len(wanted), wanted), f"{query[:80]} {options}")


@case()
def each_kind_of_clause_matches_through_a_follower(env: Environment) -> None:
    with connect(env, 3) as client:
        for query, keys in {
            "*": "pie soup tart", "baked": "pie tart", '"baked"': "", "CRÈME": "tart",
            "@name:apple": "pie", "butter -apple": "tart", "tin | melt ~pie": "soup tart",
            '"apples with butter"': "pie", '"butter melt"': "", "o*": "soup", "*ing": "tart",
            "*lic*": "pie soup", "w't?n'": "tart", "%creme%": "tart", "%sap%": "",
            r"@diet:{nut\-free}": "pie", "@diet:{LOW salt}": "pie", '@diet:{""}': "soup",
            "ismissing(@diet)": "tart", "@time:[(45 inf]": "pie", "@time!=60": "soup tart",
            "@origin:[2 49 50 km]": "soup", "@taste:[VECTOR_RANGE 4 $v]": "soup tart",
            "apple=>[KNN 1 @taste $v]": "soup", "*=>[KNN 0 @taste $v]": "",
            "@diet:{" + "".join(f"id{n}|" for n in range(20000)) + "low*}": "pie",
            "(butter (x | " * 60 + "tin" + "))" * 60: "tart",
        }.items():
            expect_keys(client, query, keys)


@case()
def options_restrict_the_matches(env: Environment) -> None:
    with connect(env) as client:
        for query, options, keys in [
            ("bake", "VERBATIM", "pie"), ("baked", "LANGUAGE russian", ""),
            ("the tin", "NOSTOPWORDS", ""), ("apple", "INFIELDS 1 name", "pie"),
            ("butter", "INKEYS 3 tart none tart", "tart"), ("*", "FILTER time 0 (60", "soup"),
            ("*=>[KNN 1 @taste $v]", "GEOFILTER origin 0 51 99 km", "pie"),
            ("butter slice", "SLOP 1", "pie"), ("butter bake", "INORDER", "tart"),
            ("butter slice @time>0 -tin", "SLOP 2", "pie soup"),
        ]:
            expect_keys(client, query, keys, options)


@case()
def results_are_ordered_by_score_distance_or_field(env: Environment) -> None:
    with connect(env) as client:
        expect_equal(search(client, "onion | tin", "RETURN 0"), [2, b"soup", b"tart"])
        expect_equal(search(client, "onion | tin=>{$weight: 9}", "RETURN 0"), [2, b"tart", b"soup"])
        expect_equal(search(client, "*=>[KNN 2 @taste $v AS d]", "RETURN 2 time d"),
                     [2, b"tart", [b"d", b"1"], b"soup", [b"d", b"4", b"time", b"45"]])
        expect_equal(search(client, "*", "NOCONTENT WITHSORTKEYS SORTBY time DESC WITHCOUNT"),
                     [3, b"pie", b"#60", b"soup", b"#45", b"tart", None])
        expect_equal(search(client, "*", "NOCONTENT WITHSORTKEYS SORTBY name LIMIT 2 9"),
                     [3, b"soup", b"$onion soup"])
        for limit in ("0 0", f"{2**63 - 1} {2**63 - 1}"):
            expect_equal(search(client, "*", "LIMIT " + limit), [3])


@case()
def words_tags_and_payloads_are_scored(env: Environment) -> None:
    with connect(env) as client:
        client.ask(*"FT.CREATE j PREFIX 1 k PAYLOAD_FIELD p SCHEMA t TEXT g TAG".split())
        client.ask("HSET", "k2", "t", "x\ny", "g", "b", "p", "1")  # Both have the length 1.
        client.ask("HSET", "k1", "t", "z", "g", "a")
        for query, options, score in [("y", "", math.log(2)), ("y @g:{b}", "", math.log(4)),
                                      ("*", "", 1), ("*", "SCORER HAMMING PAYLOAD 2", 1 / 3)]:
            reply = search(client, query, "WITHSCORES " + options, "j")
            expect(math.isclose(float(reply[2]), score), query, reply)
        expect_equal(search(client, "~@g:{b}", "NOCONTENT", "j"), [2, b"k2", b"k1"])


@case()
def first_value_takes_the_oldest_document_unless_rows_are_sorted(env: Environment) -> None:
    with connect(env) as client:
        client.ask("HSET", "pie", "minutes", 70)
        for order, first in (("", b"45"), ("SORTBY 2 @time DESC", b"70")):
            words = f"FT.AGGREGATE i * {order} GROUPBY 0 REDUCE FIRST_VALUE 1 @time AS t".split()
            expect_equal(client.ask(*words)[1], [b"t", first])


@case()
def both_protocols_have_all_parts_of_a_result(env: Environment) -> None:
    options = "WITHSCORES SCORER DOCSCORE WITHPAYLOADS RETURN 7 minutes AS m none name AS m"
    with connect(env) as client:
        expect_equal(search(client, "pie", "SORTBY name")[2][::2],
                     b"name steps diet minutes origin taste".split())
        expect_equal(search(client, "pie", options), [1, b"pie", b"1", b"hot", [b"m", b"60"]])
        client.ask("HELLO", 3)
        result = [(b"id", b"pie"), (b"score", b"1"), (b"payload", b"hot"),
                  (b"extra_attributes", [(b"m", b"60")]), (b"values", [])]
        expect_equal(dict(search(client, "pie", options)),
                     {b"attributes": [], b"format": b"STRING", b"results": [result],
                      b"total_results": 1, b"warning": []})


@case()
def fields_of_the_schema_come_first_in_hashes_of_any_size(env: Environment) -> None:
    with connect(env) as client:
        client.ask(*"FT.CREATE j PREFIX 1 k SCHEMA z TAG none TAG y TAG z AS again TEXT".split())
        wanted = [b"z", b"1", b"y", b"2"]
        for number in range(40):
            client.ask("HSET", "k", *wanted)
            expect_equal(search(client, "*", "", "j")[2], wanted)
            wanted += [b"f%02d" % number, b"v" * (100000 if number == 3 else number)]


@case()
def json_values_are_arrays_from_dialect_3_on(env: Environment) -> None:
    with connect(env) as client:
        client.ask(*"FT.CREATE j ON JSON SCHEMA $.a[*] AS a TEXT".split())
        client.ask("JSON.SET", "k", "$", '{"a":["x","y"]}')
        for options, fields in {
            "": '$ {"a":["x","y"]}', "DIALECT 3": '$ [{"a":["x","y"]}]',
            "RETURN 5 a $[ $.a[1] AS b": "a x b y", "RETURN 1 a DIALECT 4": 'a ["x","y"]',
        }.items():
            expect_equal(search(client, "y", options, "j"), [1, b"k", fields.encode().split()])


@case()
def a_json_null_is_returned_as_null(env: Environment) -> None:
    with connect(env) as client:
        client.ask(*"FT.CREATE j ON JSON SCHEMA $.a AS a TEXT".split())
        client.ask("JSON.SET", "k", "$", '{"a":null,"b":"null"}')
        expect_equal(search(client, "*", "RETURN 2 a $.b", "j")[2], [b"a", None, b"$.b", b"null"])
        expect_equal(search(client, "*", "RETURN 1 a DIALECT 3", "j")[2], [b"a", b"[null]"])


@case()
def sort_keys_are_the_values_that_were_compared(env: Environment) -> None:
    with connect(env) as client:
        client.ask(*"FT.CREATE j ON JSON SCHEMA $.a AS a TAG".split())
        for key, value in {"k1": "null", "k2": '["b","c"]', "k3": '"a"'}.items():
            client.ask("JSON.SET", key, "$", f'{{"a":{value}}}')
        expect_equal(search(client, "*", "NOCONTENT WITHSORTKEYS SORTBY a", "j"),
                     [3, b"k3", b"$a", b"k2", b"$b", b"k1", None])
        client.ask(*"FT.CREATE h PREFIX 1 soup SCHEMA name TAG CASESENSITIVE SORTABLE".split())
        expect_equal(search(client, "*", "WITHSORTKEYS SORTBY name", "h")[2], b"$Onion soup")


@case()
def an_optional_vector_range_yields_its_distances(env: Environment) -> None:
    near = "~(@taste:[VECTOR_RANGE 4 $v]=>{$YIELD_DISTANCE_AS: d})"
    with connect(env) as client:
        expect_equal(search(client, "apple " + near, "RETURN 1 d"),
                     [2, b"pie", [], b"soup", [b"d", b"4"]])
        expect_equal(search(client, f"({near})=>[KNN 1 @taste $v]", "RETURN 1 d"),
                     [1, b"tart", [b"d", b"1"]])


@case()
def a_field_that_is_returned_by_its_path_is_highlighted(env: Environment) -> None:
    with connect(env) as client:
        client.ask(*"FT.CREATE j ON JSON SCHEMA $.a AS a TEXT".split())
        client.ask("JSON.SET", "k", "$", '{"a":"x y"}')
        expect_equal(search(client, "y", "RETURN 1 $.a HIGHLIGHT", "j")[2][1], b"x <b>y</b>")


@case()
def highlighting_a_pattern_counts_against_the_timeout(env: Environment) -> None:
    with connect(env) as client:
        client.ask("HSET", "k", "steps", ("a" * 500 + " ") * 200 + "a" * 100 + "b")
        query = f"w'*{'a' * 100}b'"
        expect_keys(client, query, "k", "TIMEOUT 2")
        reply = search(client, query, "HIGHLIGHT TIMEOUT 2")
        expect(isinstance(reply, resp.Error) and b"Timeout" in reply, "a timeout", reply[:1])


@case()
def a_summary_of_text_without_spaces_ends_after_a_character(env: Environment) -> None:
    with connect(env) as client:
        client.ask("HSET", "k", "name", "tea", "steps", "x" + "茶" * 9)
        expect_equal(search(client, "tea", "SUMMARIZE FRAGS 1 LEN 1")[2][3], "x茶茶茶".encode())


@case()
def matching_words_are_highlighted_and_summarized(env: Environment) -> None:
    with connect(env) as client:
        expect_equal(search(client, "apple bak* -(butter tin)", "HIGHLIGHT")[2][1:4:2],
                     [b"<b>apple</b> pie", b"<b>Bake</b> the sliced <b>apples</b>\nwith butter"])
        filler = " stir \n" * 20
        client.ask("HSET", "k", "name", "plain old boiled potato", "steps",
                   filler.join(["", "salt", "salt", "salt, pepper", ""]))
        options = "SUMMARIZE FRAGS 2 LEN 4 SEPARATOR / HIGHLIGHT FIELDS 1 steps TAGS [ ]"
        expect_equal(search(client, "salt pepper", options)[2][3],
                     b"stir [salt] stir stir/stir [salt], [pepper] stir stir/")
        expect_equal(search(client, "salt", "SUMMARIZE FRAGS 1 LEN 1")[2][1], b"plain old")


@case()
def a_reply_that_is_too_large_is_an_error(env: Environment) -> None:
    with connect(env) as client:
        client.ask("HSET", "k", "steps", "stir " * 20000)
        reply = search(client, "stir", "HIGHLIGHT TAGS [ " + "]" * 500000)
        expect(isinstance(reply, resp.Error) and b"large" in reply, "the reply", reply[:1])
        expect_keys(client, "stir", "k")


@case()
def errors_name_the_option(env: Environment) -> None:
    with connect(env) as client:
        for options in ("EXPLAINSCORE", "EXPANDER x", "FORMAT EXPAND", "LIMIT -1 1", "DIALECT 5",
                        "RETURN 2 a AS", "TIMEOUT x", "SORTBY", "GEOFILTER origin", "NONSENSE"):
            reply = search(client, "*", options)
            expect(isinstance(reply, resp.Error) and options.encode().split()[0] in reply,
                   options, reply)


@case()
def explain_shows_the_parsed_query(env: Environment) -> None:
    with connect(env) as client:
        text = b"NOT{\n  @name:PREFIX{pi*}\n}\n"
        expect_equal(client.ask("FT.EXPLAIN", "i", "-@name:Pi*"), text)
        expect_equal(client.ask("FT.EXPLAINCLI", "i", "-@name:Pi*"), text.split(b"\n"))


run()
