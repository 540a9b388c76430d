"""JSON documents: numbers, bad input, large documents, limits, and the features around keys."""

import json
import math
import os
import random
import struct
import sys
from collections.abc import Iterable
from decimal import Decimal
from typing import Any

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path[:0] = [os.path.join(TESTS, "lib")]

import native
import resp
from cluster import Environment, Server
from migrating import info
from tap import case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024
ROOM = 16 * MIB  # for keys and buffers in a small server
JSON_DEL_NUMBER = 4202
OK = b"OK"
CALL = "return redis.call(unpack(ARGV))"
Request = tuple[Any, ...]


def text_of(value: Any) -> bytes:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode()


def connect(server: Server, protocol: int = 2) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60, protocol=protocol)


def lone_server(env: Environment) -> Server:
    return env.cluster(size=1).servers[0]


def transaction(client: resp.Connection, *requests: Request) -> Any:
    return client.pipeline([("MULTI",), *requests, ("EXEC",)])[-1]


def expect_error(reply: Any, words: str, request: Any) -> None:
    expect(isinstance(reply, resp.Error) and words.encode() in reply, f"wanted `{words}` for",
           str(request)[:200], str(reply)[:200])


def expect_refused(client: resp.Connection, words: str, requests: Iterable[Request]) -> None:
    """Each request gets an error with these words, and does not touch the key `doc`."""
    state = [("KV.REVISION", "doc"), ("JSON.GET", "doc"), ("DBSIZE",)]
    before = client.pipeline(state)
    for request in requests:
        expect_error(client.ask(*request), words, request)
        expect(client.pipeline(state) == before, "a change by", str(request)[:200])


# ---- numbers ----

@case()
def doubles_come_back_with_their_shortest_digits(env: Environment) -> None:
    numbers = [struct.unpack("d", random.randbytes(8))[0] for _ in range(3000)]
    numbers += [random.random() * 10 ** random.randint(-8, 20) for _ in range(3000)]
    numbers += [float(f"{random.randrange(10 ** random.randint(1, 10))}e{random.randint(-25, 2)}")
                * random.choice((1, -1)) for _ in range(6000)]
    numbers = [5e-324, sys.float_info.min, sys.float_info.max, *filter(math.isfinite, numbers)]
    with connect(lone_server(env)) as client:
        for form in "%r", "%.16e", "%.40e":
            text = "[" + ",".join(form % number for number in numbers) + "]"
            expect_equal(client.ask("JSON.SET", "doc", "$", text), OK, form)
            found = json.loads(client.ask("JSON.GET", "doc"), parse_float=Decimal)
            wrong = [(number, digits) for number, digits in zip(numbers, found, strict=True)
                     if digits != Decimal(repr(number))]
            expect_equal(wrong[:5], [], "numbers that have changed")


@case()
def integers_of_64_bits_are_exact_and_doubles_remain_doubles(env: Environment) -> None:
    exact = [sign * 2**bits - less
             for bits in (7, 15, 23, 31) for sign in (1, -1) for less in (0, 1)]
    exact += [0, 2**53 + 1, 2**63 - 1, 2**63, 2**64 - 1, -2**63, 1.0, 0.0, -0.0]
    with connect(lone_server(env)) as client:
        client.ask("JSON.SET", "doc", "$", text_of(exact))
        expect_equal(client.ask("JSON.GET", "doc"), text_of(exact), "the numbers")
        client.ask("JSON.SET", "doc", "$", f"[-0,1E2,{2**64}]")
        expect_equal(client.ask("JSON.GET", "doc"), b"[-0.0,100.0,1.8446744073709552e19]")
        client.ask("JSON.SET", "doc", "$", f"[2048.0,0.1,{2**53}]")
        for index, operand, result in ((0, 1, 2049.0), (1, 0.2, 0.1 + 0.2), (2, 1, 2**53 + 1)):
            expect_equal(client.ask("JSON.NUMINCRBY", "doc", f"[{index}]", operand),
                         text_of(result), "the sum")


@case()
def no_integer_is_rounded(env: Environment) -> None:
    with connect(lone_server(env)) as client:
        client.ask("JSON.SET", "doc", "$", f"[{2**63},{2**64 - 1}]")
        for integer in 2**64 + 1, -2**63 - 1, 10**30 + 1:
            expect_refused(client, "would lose digits", (
                ("JSON.SET", "doc", "$", f'{{"a":{integer}}}'), ("JSON.MERGE", "doc", "$", integer),
                ("JSON.ARRAPPEND", "doc", "$", integer), ("JSON.NUMINCRBY", "doc", "[0]", integer)))
        expect_refused(client, "overflow", [("JSON.NUMINCRBY", "doc", "$[*]", 1),
                                            ("JSON.NUMMULTBY", "doc", "$[1]", 2**64 - 1)])
        expect_equal(client.ask("JSON.NUMINCRBY", "doc", "$[*]", -1),
                     text_of([2**63 - 1, 2**64 - 2]), "the sums")
        doubles = f"[123456789012345680000,{-10**23},{10**308},{2**100},{2**64 + 1}.0]"
        expect_equal(client.ask("JSON.SET", "doc", "$", doubles), OK, "doubles without a point")


# ---- regular expressions ----

def unless(pattern: str) -> str:
    return f"$.names[?(!(@ =~ {json.dumps(pattern)}))]"


@case()
def unicode_classes_select_the_same_everywhere(env: Environment) -> None:
    cluster = env.cluster()
    cluster.wait_settled()
    delete = ("JSON.DEL", "doc", unless(r"^\p{L}+$"))
    with connect(cluster.followers()[0]) as client:
        for run_delete in (lambda: client.ask(*delete), lambda: transaction(client, delete),
                           lambda: client.ask("EVAL", CALL, 0, *delete),
                           lambda: env.client(cluster, *delete).check_returncode()):
            client.ask("JSON.SET", "doc", "$", text_of({"names": ["Zo\u00eb", "007", "\u674e"]}))
            run_delete()
            expect_equal(client.ask("JSON.GET", "doc", "names"), text_of(["Zo\u00eb", "\u674e"]))
    cluster.wait_equal()


@case()
def an_invalid_pattern_is_an_error_wherever_it_is(env: Environment) -> None:
    server = lone_server(env)
    with connect(server) as client:
        client.ask("JSON.SET", "doc", "$", text_of(
            {"names": ["a"], "none": [], "bad": "(", "rules": [{"s": "a", "p": "a"}, {"p": "["}]}))
        paths = [unless(pattern) for pattern in ("(", "^(?!a)", r"(a)\1", r"\p{Klingon}")]
        paths += ["$.none[?(@ =~ '(')]", "$.names[?(!(@ =~ 5))]", "$.names[?(!(@ =~ $.bad))]",
                  "$.none[?(@ =~ $.bad)]", "$.rules[?(@.s =~ @.p)]"]
        for path in paths:
            expect_refused(client, "regular expression", (
                ("JSON.GET", "doc", path), ("JSON.MGET", "doc", path), ("JSON.DEL", "doc", path),
                ("JSON.SET", "doc", path, 1), ("JSON.ARRPOP", "doc", path),
                ("JSON.MSET", "new", "$", 1, "doc", path, 1), ("JSON.TOGGLE", "doc", path),
                ("EVAL", CALL, 0, "JSON.CLEAR", "doc", path)))
    with native.Client([server.client_address]) as client:
        delete = native.command(native.CALL, number=JSON_DEL_NUMBER,
                                arguments=[b"doc", b"$.names[?(!(@ =~ $.bad))]"])
        client.call(native.BATCH, commands=[delete])
    expect_equal(resp.ask(server.client_address, "JSON.GET", "doc", "names"), b'["a"]',
                 "after a native batch")


@case()
def search_refuses_an_invalid_pattern(env: Environment) -> None:
    good, bad, stored = unless(r"\p{Lu}"), unless("("), "$.names[?(@ =~ $.bad)]"
    with connect(lone_server(env)) as client:
        client.ask("JSON.SET", "doc", "$", text_of({"names": ["\u00c4", "b"], "bad": "("}))
        expect_equal(client.ask("FT.CREATE", "i", "ON", "JSON", "SCHEMA", good, "AS", "t", "TAG"),
                     OK, "a valid pattern")
        expect_equal(client.ask("FT.SEARCH", "i", "@t:{b}", "RETURN", 3, good, "AS", "v"),
                     [1, b"doc", [b"v", b"b"]], "the search")
        for request in (("FT.CREATE", "j", "ON", "JSON", "SCHEMA", bad, "AS", "t", "TAG"),
                        ("FT.ALTER", "i", "SCHEMA", "ADD", bad, "AS", "u", "TAG"),
                        ("FT.SEARCH", "i", "@t:{none}", "RETURN", 1, bad),
                        ("FT.AGGREGATE", "i", "@t:{none}", "LOAD", 1, bad),
                        ("FT.SEARCH", "i", "*", "RETURN", 1, stored),
                        ("FT.AGGREGATE", "i", "*", "LOAD", 1, stored)):
            expect_error(client.ask(*request), "regular expression", request)


# ---- bad input ----

@case()
def invalid_json_gets_its_position_and_changes_nothing(env: Environment) -> None:
    texts = ((b"", 1, 1), (b"[1", 1, 3), (b"01", 1, 2), (b'{"a":1,}', 1, 8), (b"[1,\n  2 3]", 2, 5),
             ('["\u00e9",x]'.encode(), 1, 6), (b'"a\nb"', 1, 3), (b'"a\xff"', 1, 3),
             (b'"\xc0\x80"', 1, 2), (b'"\xed\xa0\x80"', 1, 2), (rb'"\ud800"', 1, 8),
             (b"[1e999]", 1, 2), (b"[" * 128 + b"]" * 128, 1, 128))
    with connect(lone_server(env)) as client:
        client.ask("JSON.SET", "doc", "$", "[1]")
        for text, line, column in texts:
            expect_refused(client, f"at line {line} column {column}", (
                ("JSON.SET", "doc", "$", text), ("JSON.SET", "new", "$", text),
                ("JSON.MERGE", "doc", "$", text), ("JSON.ARRAPPEND", "doc", "$", 2, text)))
        uploaded = b"[" + b'"%s",\n' % (b"a" * 1000) * 1500 + b"]"
        expect_refused(client, "at line 1501 column 1", [("JSON.SET", "doc", "$", uploaded)])


@case()
def an_invalid_path_gets_its_position_and_changes_nothing(env: Environment) -> None:
    with connect(lone_server(env)) as client:
        client.ask("JSON.SET", "doc", "$", '{"a":[1]}')
        for path, position in ("$.a[", 5), ("$.a b", 5), ("$.a[?(@ ==)]", 11), ("a[0,]", 5):
            expect_refused(client, f"at position {position}", (
                ("JSON.GET", "doc", path), ("JSON.DEL", "doc", path), ("JSON.SET", "doc", path, 1)))


@case()
def an_update_cannot_add_level_128(env: Environment) -> None:
    innermost = "$" + "[0]" * 126
    with connect(lone_server(env)) as client:
        expect_equal(client.ask("JSON.SET", "doc", "$", "[" * 126 + "{}" + "]" * 126), OK)
        expect_refused(client, "127 levels", (
            ("JSON.SET", "doc", innermost, "[[]]"), ("JSON.SET", "doc", innermost + ".a", "{}"),
            ("JSON.MERGE", "doc", innermost, '{"a":[]}'), ("JSON.ARRAPPEND", "doc", "$..*", "[[]]"),
            ("JSON.ARRINSERT", "doc", "$[0]", 0, "[" * 126 + "]" * 126, 1)))
        expect_equal(client.ask("JSON.SET", "doc", innermost + ".a", 1), OK, "a scalar")


@case()
def an_overflow_in_one_match_changes_no_match(env: Environment) -> None:
    with connect(lone_server(env)) as client:
        client.ask("JSON.SET", "doc", "$", text_of({"a": [1, 2**63 - 1, 1], "b": [1, 1e308]}))
        expect_refused(client, "overflow", (("JSON." + name, "doc", "$.a[*]", 2)
                                            for name in ("NUMINCRBY", "NUMMULTBY", "NUMPOWBY")))
        expect_refused(client, "out of range", (("JSON." + name, "doc", "$.b[*]", 1e308)
                                                for name in ("NUMINCRBY", "NUMMULTBY", "NUMPOWBY")))


@case(timeout=60)
def a_path_whose_matches_explode_fails_soon(env: Environment) -> None:
    """Each path has billions of matches or steps, which would take minutes."""
    server = env.cluster(size=1, binary=release_of(env)).servers[0]
    path = "$" + "..*" * 10
    with connect(server) as client:
        client.ask("JSON.SET", "doc", "$", "[" * 60 + "]" * 60)
        used = server.cpu_seconds()
        expect_refused(client, "too many values", (
            ("JSON.GET", "doc", path), ("JSON.TYPE", "doc", path), ("JSON.DEL", "doc", path),
            ("JSON.SET", "doc", f"$[?({path}.none)]", 1)))
        used = server.cpu_seconds() - used
    expect(used < 10, "seconds of CPU time:", used)


@case()
def debug_works_with_and_without_a_key(env: Environment) -> None:
    with connect(lone_server(env)) as client:
        client.ask("JSON.SET", "doc", "$", text_of({"a": ["b" * 1000] * 100}))
        expect(100_000 < client.ask("JSON.DEBUG", "MEMORY", "doc", ".a") < 150_000, "the size")
        expect(isinstance(client.ask("JSON.DEBUG", "HELP"), list), "HELP")
        expect_refused(client, "ERR", (("JSON.DEBUG", "MEMORY"), ("JSON.DEBUG", "other")))


@case()
def mset_sets_all_values_or_none(env: Environment) -> None:
    with connect(lone_server(env)) as client:
        client.ask("SET", "string", 1)
        client.ask("JSON.SET", "doc", "$", text_of({"a": ["b" * 1000] * 100}))
        first = ("JSON.MSET", "doc", "$.a[5]", 1, "new", "$", "{}", "doc", "$", "[]")
        expect_refused(client, "", ((*first, *last) for last in (
            ("doc", "$", "{"), ("doc", "$[", 1), ("doc", "$[3]", 1), ("string", "$", 1),
            ("missing", "$.a", 1), ("doc", "$"))))
        expect_equal(client.ask(*first, "new", "$.a", 1, "new", "$.b", 2), OK, "a repeated key")
        expect_equal(client.ask("JSON.MGET", "doc", "new", "."), [b"[]", b'{"a":1,"b":2}'])


# ---- legacy paths ----

@case()
def a_legacy_path_replies_for_the_array_that_redis_changes_last(env: Environment) -> None:
    large = {f"m{number}": [number] * (1 + number % 7) for number in range(5000)}
    with connect(lone_server(env)) as client:
        for document, path, popped, length in (
                ({"a": [1], "b": {"a": [2, 3]}}, "..a", b"3", 2),
                ({"z": [1], "b": [2, 3], "zz": 4}, ".*", b"1", 1),
                ({"a": [1, 2], "b": []}, ".*", None, 0),
                ({"l": [[1], [2, 3], [4, 5, 6]]}, ".l[2,0,1]", b"1", 1),
                ({"10": [1], "9": [2, 3], "z": [4, 5, 6]}, ".*", b"3", 2),
                ({"a": [0, {"b": 1, "a": [2, {"a": [3]}, 4]}]}, "..a",
                 b'{"b":1,"a":[2,{"a":[]}]}', 2),
                (large, ".*", b"999", 6),
                ({"a": [1, 2], "b": [3]}, ".a", b"2", 2)):
            for request, wanted in ((("JSON.ARRPOP", "doc", path), popped),
                                    (("JSON.ARRTRIM", "doc", path, 0, 9), length),
                                    (("JSON.ARRINSERT", "doc", path, 0, 7), length + 1)):
                for words in request, ("EVAL", CALL, 0, *request):
                    client.ask("JSON.SET", "doc", "$", text_of(document))
                    expect_equal(client.ask(*words), wanted, f"{words} of {str(document)[:99]}")


# ---- files ----

@case()
def the_client_reads_json_files_in_utf_8_and_utf_16(env: Environment) -> None:
    cluster = env.cluster(size=1)
    document = ["\u4e00 Zo\u00eb \U0001f600 \ufeff"]
    text = json.dumps(document, ensure_ascii=False, indent=1).replace("\n", "\r\n")
    for mark, encoding in (("", "utf-8"), ("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"),
                           ("\ufeff", "utf-16-be"), ("\ufeff", "utf-32-le"),
                           ("\ufeff", "utf-32-be")):
        for words in ("JSON.SET", "doc", "$"), ("json.arrappend", "doc", "$"):
            done = env.client(cluster, *words, "-x", stdin=(mark + text).encode(encoding))
            expect_equal(done.returncode, 0, str(done))
        expect_equal(resp.ask(cluster.client_addresses[0], "JSON.GET", "doc"),
                     text_of([*document, document]), encoding)


@case()
def the_client_names_an_encoding_that_it_cannot_read(env: Environment) -> None:
    cluster = env.cluster(size=1)
    for file, words in (("[1]".encode("utf-16-le"), b"without a byte order mark"),
                        ("[1]".encode("utf-16-be"), b"without a byte order mark"),
                        ("[1]".encode("utf-32-be"), b"without a byte order mark"),
                        ("1".encode("utf-32-le"), b"without a byte order mark"),
                        ('"\ud83d"'.encode("utf-16", "surrogatepass"), b"not valid"),
                        ('"\ude00"'.encode("utf-16", "surrogatepass"), b"not valid"),
                        ('"\ud83d"'.encode("utf-32", "surrogatepass"), b"not valid"),
                        ('"\U0001f600'.encode("utf-16")[:-2], b"middle of a character"),
                        ("12".encode("utf-16")[:-1], b"middle of a character")):
        done = env.client(cluster, "json.set", "doc", "$", "-x", stdin=file)
        expect(done.returncode == 2 and words in done.stderr, "a refusal", done)


@case()
def the_client_converts_no_other_values(env: Environment) -> None:
    cluster = env.cluster(size=1)
    for file in "[1]".encode("utf-8-sig"), "[1]".encode("utf-16"), "[1]".encode("utf-16-be"):
        for words in ("put", "string"), ("hset", "hash", "field"):
            env.client(cluster, *words, "-x", stdin=file).check_returncode()
        with connect(cluster.servers[0]) as client:
            expect_equal(client.pipeline([("GET", "string"), ("HGET", "hash", "field")]),
                         [file, file])


# ---- large documents ----

def large_array() -> list[dict[str, Any]]:
    """Its text needs an upload, and is larger than a reply that is not streamed."""
    return [{"id": number, "text": f"\u00e9\n{number}" + "t" * 2000} for number in range(2200)]


@case(timeout=60)
def a_large_document_is_streamed_by_every_server(env: Environment) -> None:
    cluster = env.cluster()
    array = large_array()
    text = text_of(array)
    strings = [record["text"].encode() for record in array]
    with connect(cluster.followers()[0]) as client:
        expect_equal(client.ask("JSON.SET", "doc", "$", text), OK, "the upload")
    for server, protocol in (cluster.wait_leader(), 2), (cluster.followers()[1], 3):
        with connect(server, protocol) as client:
            expect(client.pipeline([("JSON.GET", "doc"), ("PING",)]) == [text, b"PONG"], "JSON.GET")
            expect(client.ask("JSON.MGET", "doc", "none", "$") == [b"[%s]" % text, None], "MGET")
            expect(client.ask("JSON.RESP", "doc", "$[*].text") == strings, "JSON.RESP")
            if protocol == 3:
                found = client.ask("JSON.GET", "doc", "FORMAT", "EXPAND", "$[*]")
                expect([dict(record)[b"text"] for record in found[0]] == strings, "EXPAND")
            else:
                indented = json.dumps(array, indent=1, ensure_ascii=False).encode()
                expect(client.ask("JSON.GET", "doc", "INDENT", " ", "NEWLINE", "\n", "SPACE", " ")
                       == indented, "the indented text")
    cluster.wait_equal()


@case(timeout=60)
def writes_transactions_and_scripts_return_large_documents(env: Environment) -> None:
    cluster = env.cluster()
    text = text_of(large_array())
    with connect(cluster.followers()[0]) as client:
        expect(transaction(client, ("JSON.SET", "doc", "$", b"[%s,1]" % text),
                           ("COPY", "doc", "copy"), ("JSON.GET", "doc", "[0]"),
                           ("JSON.ARRPOP", "doc", "$", 0), ("JSON.GET", "doc"))
               == [OK, 1, text, [text], b"[1]"], "the transaction")
    with connect(cluster.wait_leader(), protocol=3) as client:
        expect(client.ask("JSON.ARRPOP", "copy", ".", 0) == text, "JSON.ARRPOP")
        expect_equal(client.ask("JSON.GET", "copy"), b"[1]", "what it leaves")
    with connect(cluster.followers()[1]) as client:
        expect_equal(client.ask("EVAL", CALL, 0, "JSON.ARRAPPEND", "doc", ".", text), 2, "a script")
        expect(client.ask("EVAL", CALL, 0, "JSON.GET", "doc", "[1]") == text, "a script's reply")
    cluster.wait_equal()


@case()
def a_streamed_transaction_keeps_the_errors_of_its_commands(env: Environment) -> None:
    failing = (("JSON.MSET", "a", "$", "x"), ("JSON.SET", "a", "$.b", 1), ("JSON.TOGGLE", "a", "$"))
    with connect(lone_server(env)) as client:
        client.ask("JSON.SET", "doc", "$", text_of(large_array()))
        replies = transaction(client, ("JSON.GET", "doc"), *failing)
        expect_equal(replies[1:], client.pipeline(failing), "the errors")


@case()
def the_deepest_document_can_be_searched_and_streamed(env: Environment) -> None:
    """A streamed reply is produced on a small stack."""
    string = text_of("s" * 4_500_000)
    text = b"[" * 127 + string + b"]" * 127
    with connect(lone_server(env)) as client:
        expect_equal(client.ask("JSON.SET", "doc", "$", text), OK)
        expect(client.ask("JSON.GET", "doc") == text, "the text")
        expect(client.ask("JSON.GET", "doc", '$..[?(@ > "a" && !$..none)]') == b"[%s]" % string,
               "the match")


@case(timeout=60, alone=True)
def an_update_costs_as_little_in_a_large_document_as_in_a_small_one(env: Environment) -> None:
    """An update that copied the large document would take a thousand times as long."""
    server = env.cluster(size=1, binary=release_of(env)).servers[0]

    def measure(client: resp.Connection, key: str) -> tuple[int, float]:
        client.pipeline([("MULTI",)] + 500 * [
            ("JSON.SET", key, "$.list[-3].name", '"new"'), ("JSON.NUMINCRBY", key, "$.map.m7", 1),
            ("JSON.ARRAPPEND", key, "$.list", '{"id":0}'), ("JSON.ARRPOP", key, "$.list", 5)])
        logged, used = server.status().log_bytes, server.cpu_seconds()
        replies = client.ask("EXEC")
        used = server.cpu_seconds() - used
        expect(isinstance(replies, list) and replies[-4] == OK, "the updates", str(replies)[-200:])
        return server.status().log_bytes - logged, used

    with connect(server) as client:
        for key, count in ("small", 10), ("large", 100_000):
            expect_equal(client.ask("JSON.SET", key, "$", text_of({
                "list": [{"id": number, "name": "n" * 40} for number in range(count)],
                "map": {f"m{number}": number for number in range(count)}})), OK, key)
        small, large = ([min(costs) for costs in zip(*(measure(client, key) for _ in range(5)))]
                        for key in ("small", "large"))
    expect(large[0] < 2 * small[0], "bytes in the log, large and small:", large[0], small[0])
    expect(large[1] < 10 * small[1], "CPU time, large and small:", large[1], small[1])


# ---- memory ----

def limit_memory(server: Server, policy: str) -> int:
    limit = int(info(server.client_address, "used_memory")) + ROOM
    for name, value in ("maxmemory", limit), ("maxmemory-policy", policy):
        expect_equal(resp.ask(server.client_address, "CONFIG", "SET", name, value), OK, name)
    return limit


def small_server(env: Environment, policy: str) -> tuple[Server, int]:
    """Returns the server and its memory limit."""
    server = env.cluster(size=1, arguments=["--cache-size", "1M"],
                         binary=release_of(env)).servers[0]
    return server, limit_memory(server, policy)


@case(timeout=60)
def full_memory_refuses_growth_but_allows_deleting(env: Environment) -> None:
    server, _ = small_server(env, "noeviction")
    append = ("JSON.ARRAPPEND", "doc", ".", text_of("a" * 50_000))
    with connect(server) as client:
        client.ask("JSON.SET", "doc", "$", text_of([0] * 1000))
        expect_refused(client, "OOM", [("JSON.SET", "doc", "$[*]", append[-1])])
        length = 1000
        while isinstance(reply := client.ask(*append), int) and reply < 2000:
            length = reply
        expect_error(reply, "OOM", "appending 50 MB")
        expect(length > 1050, "elements before memory was full:", length)
        expect_equal(client.ask("JSON.DEL", "doc", "$[1:]"), length - 1, "deleted elements")
        wait_until(lambda: client.ask(*append) == 2, 10, "there is memory again")


@case(timeout=60)
def arrays_that_outgrow_their_packed_form_respect_the_memory_limit(env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env))
    limit_memory(cluster.servers[0], "noeviction")
    with connect(cluster.servers[0]) as client:
        client.ask("JSON.SET", "doc", "$", text_of([0] * 64))
        expect_equal(client.ask("JSON.SET", "doc", "$[*]", text_of([None] * 32_750)), OK)
        client.ask("JSON.ARRAPPEND", "doc", "$[*]", text_of("a" * 20))
        usage = client.ask("MEMORY", "USAGE", "doc")
    expect(usage < ROOM, "the document's size:", usage)


@case(timeout=60)
def a_full_cache_evicts_documents(env: Environment) -> None:
    server, limit = small_server(env, "allkeys-lru")
    text = text_of(["a" * 20_000] * 5)
    count = 2 * ROOM // len(text)
    with connect(server) as client:
        for number in range(count):
            expect_equal(client.ask("JSON.SET", f"doc:{number}", "$", text), OK, "JSON.SET")
        expect(0 < client.ask("DBSIZE") < count / 2, "documents are evicted")
    wait_until(lambda: int(info(server.client_address, "used_memory")) <= limit, 10,
               "memory is below the limit")


# ---- the features around keys ----

@case()
def updates_keep_the_ttl(env: Environment) -> None:
    with connect(lone_server(env)) as client:
        client.pipeline([("JSON.SET", "doc", "$", "[]"), ("EXPIRE", "doc", 1000)])
        for request in (("JSON.ARRAPPEND", "doc", "$", text_of("a" * 40_000), 1),
                        ("JSON.DEL", "doc", "$[0]"), ("JSON.MSET", "doc", "$", "{}"),
                        ("JSON.MERGE", "doc", "$", '{"a":1}'), ("JSON.SET", "doc", "$", 1)):
            reply, ttl = client.pipeline([request, ("TTL", "doc")])
            expect(not isinstance(reply, resp.Error) and 900 < ttl <= 1000, request[0], reply, ttl)
        client.ask("PEXPIRE", "doc", 20)
        wait_until(lambda: client.ask("JSON.GET", "doc") is None, 10, "the document expires")
        client.ask("JSON.SET", "doc", "$", 1)
        expect_equal(client.ask("TTL", "doc"), -1, "the TTL of a new document")


@case()
def watchers_and_trackers_notice_only_a_change(env: Environment) -> None:
    server = lone_server(env)
    with connect(server) as writer, connect(server) as watcher, connect(server, 3) as tracker:
        writer.ask("JSON.SET", "doc", "$", text_of({"a": ["b" * 40_000, 1]}))
        tracker.pipeline([("CLIENT", "TRACKING", "ON"), ("JSON.GET", "doc", "$.a[1]")])
        watcher.ask("WATCH", "doc")
        writer.pipeline([("JSON.SET", "doc", "$.a", 1, "NX"), ("JSON.DEL", "doc", "$.none")])
        expect_equal(transaction(watcher, ("SET", "other", 1)), [OK], "EXEC without a change")
        expect_equal(tracker.ask("PING"), b"PONG", "no invalidation")
        watcher.ask("WATCH", "doc")
        writer.ask("JSON.NUMINCRBY", "doc", "$.a[1]", 1)
        expect_equal(transaction(watcher, ("SET", "other", 2)), None, "EXEC after a change")
        expect_equal(tracker.receive(), [b"invalidate", [b"doc"]], "the invalidation")


@case()
def each_change_is_one_notification_and_one_entry_of_the_change_stream(env: Environment) -> None:
    server = lone_server(env)
    steps = (('JSON.SET doc $ {"a":[1,true,"b"]}', "json.set"), ("JSON.SET doc $ 1 NX", ""),
             ("JSON.NUMINCRBY doc $.a[0] 1", "json.numincrby"), ("JSON.TOGGLE doc $.none", ""),
             ("JSON.TOGGLE doc $.a[*]", "json.toggle"), ("JSON.ARRPOP doc $.a", "json.arrpop"),
             ("JSON.MSET doc $.b 1 doc $ x", ""), ("JSON.FORGET doc $.a[0]", "json.del"),
             ("JSON.DEL doc", "json.del"), ("SET doc end", "set"))
    events = [event.encode() for _, event in steps if event]
    with connect(server) as client, connect(server) as subscriber:
        client.ask("CONFIG", "SET", "notify-keyspace-events", "Kdg$")
        client.ask("CONFIG", "SET", "changes-stream", "changes")
        subscriber.ask("SUBSCRIBE", "__keyspace@0__:doc")
        for line, _ in steps:
            client.ask(*line.split())
        expect_equal([subscriber.receive()[2] for _ in events], events, "the notifications")
        entries = client.ask("XRANGE", "changes", "-", "+")
    expect_equal([fields[3] for _, fields in entries if fields[5] == b"doc"], events, "the changes")


@case()
def the_acl_category_json_covers_the_commands_and_their_keys_are_checked(env: Environment) -> None:
    server = lone_server(env)
    with connect(server) as administrator, connect(server) as client:
        expect_equal(sorted(administrator.ask("ACL", "CAT", "json")),
                     sorted(administrator.ask("COMMAND", "LIST", "FILTERBY", "PATTERN", "json.*")))
        administrator.ask("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@json")
        client.ask("AUTH", "app", "secret")
        expect_equal(client.ask("JSON.MSET", "app:1", "$", 1, "app:2", "$", 2), OK, "its own keys")
        for line in ("GET app:1", "JSON.GET other", "JSON.MGET app:1 other $",
                     "JSON.MSET app:1 $ 1 other $ 1", "JSON.DEBUG MEMORY other"):
            expect_error(client.ask(*line.split()), "NOPERM", line)
        administrator.ask("ACL", "SETUSER", "app", "-@write")
        expect_error(client.ask("JSON.DEL", "app:1"), "NOPERM", "a write")
        expect_equal(client.ask("JSON.MGET", "app:1", "app:2", "."), [b"1", b"2"], "a read")


if __name__ == "__main__":
    run()
