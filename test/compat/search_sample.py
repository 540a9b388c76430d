"""
Writes a saved vector graph and a saved text index, and reads what clients see of all indexes.
writes.txt has the commands that define indexes.
"""

import pathlib
import random
import re
import struct
from typing import Any

import resp
from cluster import Server
from indexes import succeed
from tap import expect_equal, wait_until

VECTOR_COUNT = 300  # A server does not save a small graph.
CREATE = ("FT.CREATE vectors PREFIX 1 vector: SCHEMA v VECTOR HNSW 10 TYPE FLOAT32 DIM 4 "
          "DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 24")
TEXT_COUNT, WORDS_PER_TEXT = 120, 4000  # Nor a small index, and each shard gets half of this one.
# By index. Each query has an exact result in a defined order.
QUERIES = {
    "books": ["*", "travels", "@kind:{novel}", "@year:[1800 1900]", "@place:[13.4 52.5 10 km]"],
    "shelf": ["@title:sea"],
    "items": ["*", "@name:cup", "@price:[10 20]"],
    "texts": ["word0", "word4100", '"word999 word1000"'],
}


def vector(number: int) -> bytes:
    generator = random.Random(number)
    return struct.pack("<4f", *(generator.random() for _ in range(4)))


def graphs(server: Server) -> list[pathlib.Path]:
    return sorted(pathlib.Path(server.data).glob("graph-*"))


def write_graph(server: Server) -> None:
    with resp.Connection(server.client_address, timeout=60) as connection:
        connection.pipeline([("HSET", f"vector:{number}", "v", vector(number))
                             for number in range(VECTOR_COUNT)])
        succeed(connection, CREATE)
    wait_until(lambda: graphs(server), 60, "the graph is saved")


def check_graph(server: Server) -> None:
    """The server must load the saved graph, and find vectors through it."""
    wait_until(lambda: "loaded the graph of a vector index" in server.log(), 30,
               "the graph is loaded")
    with resp.Connection(server.client_address, timeout=30) as connection:
        for number in range(0, VECTOR_COUNT, 20):
            expect_equal(connection.ask("FT.SEARCH", "vectors", "*=>[KNN 1 @v $q]", "NOCONTENT",
                                        "PARAMS", 2, "q", vector(number), "DIALECT", 2),
                         [1, b"vector:%d" % number], "the nearest vector")


def saved_indexes(server: Server) -> list[pathlib.Path]:
    return sorted(pathlib.Path(server.data).glob("index-*"))


def write_texts(server: Server) -> None:
    with resp.Connection(server.client_address, timeout=60) as connection:
        for number in range(TEXT_COUNT):
            words = (f"word{10 * number + place}" for place in range(WORDS_PER_TEXT))
            connection.ask("HSET", f"text:{number}", "body", " ".join(words))
        succeed(connection, "FT.CREATE texts PREFIX 1 text: SCHEMA body TEXT")
    wait_until(lambda: saved_indexes(server), 60, "the index is saved")


def check_texts(server: Server) -> None:
    """The server must load all its documents from the saved index."""
    loaded = wait_until(lambda: re.findall(r"\(([1-9]\d*) from its file", server.log()), 60,
                        "the index is loaded")
    expect_equal(int(loaded[0]), len(resp.ask(server.client_address, "KEYS", "text:*")),
                 "documents from the file")


def contents(server: Server) -> dict[str, Any]:
    """The definitions, the settings, and the keys that each of QUERIES finds."""
    with resp.Connection(server.client_address, timeout=30) as connection:
        definitions = connection.ask("KV.INDEXES")
        names = {words[1].decode() for words in definitions}
        return {
            "definitions": definitions,
            "settings": connection.ask("CONFIG", "GET", "search-timeout", "search-default-dialect"),
            "results": [connection.ask("FT.SEARCH", name, query, "NOCONTENT")
                        for name, queries in QUERIES.items() if name in names for query in queries]}
