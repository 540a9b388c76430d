"""
Writes an index with a saved vector graph, and reads what clients see of all search indexes.
writes.txt has the commands that define indexes.
"""

import pathlib
import random
import struct
from typing import Any

import resp
from cluster import Server
from indexes import succeed
from tap import expect_equal, wait_until

VECTOR_COUNT = 300  # A server does not save a small graph.
CREATE = ("FT.CREATE vectors PREFIX 1 vector: SCHEMA v VECTOR HNSW 10 TYPE FLOAT32 DIM 4 "
          "DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 24")
# By index. Each query has an exact result in a defined order.
QUERIES = {
    "books": ["*", "travels", "@kind:{novel}", "@year:[1800 1900]", "@place:[13.4 52.5 10 km]"],
    "shelf": ["@title:sea"],
    "items": ["*", "@name:cup", "@price:[10 20]"],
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
