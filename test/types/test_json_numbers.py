"""Arrays of numbers in JSON documents: their memory, the cost of edits, and search."""

import json
import os
import random
import struct
import sys
from collections.abc import Callable
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "lib")]

import resp
from cluster import Environment, Server
from json_model import OK, text_of
from migrating import info
from tap import case, expect, expect_equal, release_of, run

FACTOR_MAX = 1.5  # memory per byte of text
LONG = 400_000
CALL = "return redis.call(unpack(ARGV))"


def component(digits: int) -> Callable[[], float]:
    return lambda: float(f"{random.gauss(0, 0.05):.{digits}g}")


NUMBERS: dict[str, Callable[[], int | float]] = {
    "digits": lambda: random.randrange(10),
    "counts": lambda: random.randrange(100),
    "ids": lambda: random.randrange(100_000),
    "measurements": lambda: random.randrange(1000) / 10,
    "small measurements": lambda: random.randrange(100) / 10,
    **{f"embeddings with {digits} digits": component(digits) for digits in (6, 9, 17)},
}


def array_of(kind: str, length: int) -> list[int | float]:
    return [NUMBERS[kind]() for _ in range(length)]


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


def release_server(env: Environment) -> Server:
    return env.cluster(size=1, arguments=["--cache-size", "1M"], binary=release_of(env)).servers[0]


def expect_compact(client: resp.Connection, key: str, value: Any, what: Any) -> None:
    expect(json.loads(client.ask("JSON.GET", key)) == value, "the numbers:", what)
    factor = client.ask("MEMORY", "USAGE", key) / len(text_of(value))
    print(f"# {what}: {factor:.2f}")
    expect(factor <= FACTOR_MAX, "memory per byte of text:", what, factor)


# ---- memory ----

@case()
def arrays_of_numbers_take_about_as_much_memory_as_their_text(env: Environment) -> None:
    with connect(env.cluster(size=1).servers[0]) as client:
        for kind in NUMBERS:
            short, long = array_of(kind, 384), array_of(kind, 1536)
            for shape, value in {
                "384": short, "1536": long, "19,968": long * 13, "50 of 384": [short] * 50,
                "20 records of 1536": [{"id": number, "v": long} for number in range(20)],
            }.items():
                expect_equal(client.ask("JSON.SET", "doc", "$", text_of(value)), OK)
                expect_compact(client, "doc", value, f"{kind}, {shape}")


@case(timeout=120)
def used_memory_grows_by_about_the_size_of_their_text(env: Environment) -> None:
    """The first round fills the server's buffers, and the second one is measured."""
    size = 16_000_000
    for kind, length in (("counts", 384), ("counts", 100_000), ("measurements", 1536),
                         ("measurements", 100_000), ("embeddings with 6 digits", 384),
                         ("embeddings with 17 digits", 1536)):
        server = release_server(env)
        text = text_of(array_of(kind, length))
        batch = 1 + 200_000 // len(text)
        used = []
        with connect(server) as client:
            for prefix in "ab":
                for first in range(0, size // len(text), batch):
                    writes = [("JSON.SET", f"{prefix}{first + number}", "$", text)
                              for number in range(batch)]
                    expect_equal(client.pipeline(writes), [OK] * batch)
                used.append(int(info(server.client_address, "used_memory")))
            factor = (used[1] - used[0]) / (client.ask("DBSIZE") // 2 * len(text))
        server.terminate()
        print(f"# {kind}, {length}: {factor:.2f}")
        expect(factor <= FACTOR_MAX, "memory per byte of text:", kind, length, factor)


@case(timeout=120)
def an_array_stays_compact_through_edits(env: Environment) -> None:
    with connect(release_server(env)) as client:
        for kind in "counts", "measurements":
            array = array_of(kind, 40_000)
            client.ask("JSON.SET", "doc", "$", "[]")
            client.pipeline([("JSON.ARRAPPEND", "doc", ".", number) for number in array])
            expect_compact(client, "doc", array, f"{kind}, appended")

            insertions = [(random.randrange(len(array)), NUMBERS[kind]()) for _ in array]
            for index, number in insertions:
                array.insert(index, number)
            client.pipeline([("JSON.ARRINSERT", "doc", ".", *pair) for pair in insertions])
            expect_compact(client, "doc", array, f"{kind}, inserted")

            client.ask("JSON.SET", "doc", "$[::7]", '{"a":"%s"}' % ("a" * 50))
            client.ask("JSON.SET", "doc", "$[::7]", 9)
            client.ask("JSON.NUMINCRBY", "doc", "$[::7]", 0.5)
            array[::7] = [9.5] * len(array[::7])
            expect_compact(client, "doc", array, f"{kind}, replaced")

            client.ask("JSON.DEL", "doc", "$[?(@ >= 30)]")
            expect_compact(client, "doc", [number for number in array if number < 30],
                           f"{kind}, thinned out")


@case()
def every_way_to_write_a_document_makes_it_compact(env: Environment) -> None:
    cluster = env.cluster()
    array = array_of("measurements", 20_000)
    text = text_of(array)
    path = os.path.join(env.folder, "dump.rdb")
    with connect(cluster.followers()[0]) as client:
        client.pipeline([("MULTI",), ("JSON.MSET", "transaction", "$", text), ("EXEC",)])
        client.ask("EVAL", CALL, 0, "JSON.MERGE", "script", "$", text)
        client.ask("RESTORE", "restored", 0, client.ask("DUMP", "script"))
        client.ask("COPY", "restored", "copied")
        client.ask("JSON.SET", "uploaded", "$", text + b" " * 3_000_000)
        env.client(cluster, "json.set", "native", "$", text.decode()).check_returncode()
        keys = "transaction", "script", "restored", "copied", "uploaded", "native"
        for key in keys:
            expect_compact(client, key, array, key)
        env.run("export", "--cluster", cluster.text, path).check_returncode()
        client.ask("FLUSHALL")
        env.run("import", "--cluster", cluster.text, path).check_returncode()
        expect_compact(client, "native", array, "imported")
    cluster.wait_equal()


# ---- edits and queries ----

@case(timeout=120, alone=True)
def an_edit_costs_about_as_much_in_a_long_array_as_in_a_short_one(env: Environment) -> None:
    """An edit that visited each chunk of the long array would take fifty times as long."""
    server = release_server(env)

    def microseconds(client: resp.Connection, request: tuple[Any, ...], length: int) -> float:
        name, *arguments = request
        client.ask("JSON.SET", "doc", "$", texts[length])
        used, count = server.cpu_seconds(), 0
        while count == 0 or server.cpu_seconds() - used < 0.2:
            replies = client.pipeline([("COPY", "doc", "copy", "REPLACE")] + [
                (name, "copy", *(word.format(random.randrange(length)) for word in arguments))
                for _ in range(200)])
            expect(not any(isinstance(reply, resp.Error) for reply in replies), request, replies[1])
            count += 200
        return (server.cpu_seconds() - used) / count * 1e6

    texts = {length: text_of(array_of("measurements", length)) for length in (100, LONG)}
    with connect(server) as client:
        for request in (("JSON.ARRAPPEND", "$", "1.5"), ("JSON.SET", "$[{}]", "2.5"),
                        ("JSON.ARRINSERT", "$", "{}", "3.5"), ("JSON.NUMINCRBY", "$[{}]", "1")):
            short, long = (min(microseconds(client, request, length) for _ in range(2))
                           for length in texts)
            print(f"# {request[0]}: {short:.1f} us in the short array, {long:.1f} us in the long")
            expect(long < 8 * short, "microseconds of CPU time:", request, short, long)


@case(timeout=60)
def a_condition_with_many_terms_can_search_a_long_array(env: Environment) -> None:
    wanted = list(range(100, 140))
    with connect(release_server(env)) as client:
        client.ask("JSON.SET", "doc", "$", text_of(array_of("counts", LONG) + [139]))
        expect_equal(client.ask("JSON.GET", "doc", f"$[?(@ in {wanted})]"), b"[139]")


@case()
def a_transaction_that_exceeds_the_memory_budget_leaves_the_array_unchanged(
        env: Environment) -> None:
    server = release_server(env)
    text = text_of(array_of("counts", 50_000))
    with connect(server) as client:
        client.ask("JSON.SET", "doc", "$", text)
        limit = int(info(server.client_address, "used_memory")) + 16_000_000
        expect_equal(client.ask("CONFIG", "SET", "maxmemory", limit), OK, "CONFIG SET")
        reply = client.pipeline([
            ("MULTI",), ("JSON.ARRINSERT", "doc", "$", 25_000, 1), ("JSON.DEL", "doc", "$[::3]"),
            ("JSON.SET", "doc", "$[*]", text_of("a" * 5000)), ("EXEC",)])[-1]
        expect(isinstance(reply, resp.Error) and b"OOM" in reply, "the refusal", str(reply)[:200])
        expect(client.ask("JSON.GET", "doc") == text, "the array")


@case()
def an_index_reads_vectors_and_numbers_from_short_and_long_arrays(env: Environment) -> None:
    with connect(env.cluster(size=1).servers[0]) as client:
        for length in 384, 12_000:
            vectors = [array_of("embeddings with 6 digits", length) for _ in range(3)]
            index = f"index{length}"
            expect_equal(client.ask(
                "FT.CREATE", index, "ON", "JSON", "PREFIX", 1, index, "SCHEMA", "$.v", "AS", "v",
                *f"VECTOR FLAT 6 TYPE FLOAT64 DIM {length} DISTANCE_METRIC L2".split(),
                "$.v[-1]", "AS", "last", "NUMERIC"), OK, "FT.CREATE")
            for number, vector in enumerate(vectors):
                client.ask("JSON.SET", f"{index}:{number}", "$", text_of({"v": vector}))
            vectors[1][-1] = 7.5
            client.ask("JSON.SET", f"{index}:1", "$.v[-1]", 7.5)
            for query in "@v:[VECTOR_RANGE 0 $v]", "@last:[7.5 7.5]":
                request = ("FT.SEARCH", index, query, "NOCONTENT", "DIALECT", 2,
                           "PARAMS", 2, "v", struct.pack(f"{length}d", *vectors[1]))
                expect_equal(client.ask(*request), [1, f"{index}:1".encode()], query)


if __name__ == "__main__":
    run()
