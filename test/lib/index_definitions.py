"""Search indexes for the tests of the tools: in a cluster, and as RediSearch stores them."""

from typing import Any

from cluster import Cluster
from module_values import MODULE_DATA, value
from undoing import ask


def send(cluster: Cluster, *lines: str) -> list[Any]:
    return ask(cluster, *(tuple(line.split()) for line in lines))


def definitions(cluster: Cluster) -> list[str]:
    return [b" ".join(words).decode() for words in send(cluster, "KV.INDEXES")[0]]


def found(cluster: Cluster, index: str) -> list[bytes]:
    return sorted(send(cluster, f"FT.SEARCH {index} * NOCONTENT")[0][1:])


DEFINITIONS = ["FT.CREATE books PREFIX 1 book: SCHEMA title TEXT",
               "FT.CREATE later ON HASH SCHEMA title TAG", "FT.ALIASUPDATE shelf books"]
SYNONYMS = ["FT.SYNUPDATE books first 1 one", "FT.SYNUPDATE books second 2 two"]
BOOKS = [b"book:1", b"book:2"]


def fill(cluster: Cluster) -> None:
    """Creates DEFINITIONS and BOOKS. The index `later` covers only the second book."""
    send(cluster, "HSET book:1 title one", DEFINITIONS[0], DEFINITIONS[2],
         DEFINITIONS[1].replace("SCHEMA", "SKIPINITIALSCAN SCHEMA"), "HSET book:2 title two")


def search_data(version: int) -> bytes:
    """Has REDIS_DEFINITIONS, and an index with a GEOSHAPE and an alias."""
    hints, has_all = (1024,) * (version < 25), (0,) * (version >= 24)
    graph = (*hints, 24, 100, 10, *(0.0,) * (version >= 25), *(1,) * (version >= 27))
    return MODULE_DATA + value(
        "ft_index0", version, 1, 2,
        b"shapes\0", 0x53, 1, b"area\0", 0, 32, 0, 0, 1,
        b"HASH\0", 1, b"\0", 0, 0, 0, 0, 1.0, 0, *has_all, 0, 1, b"map\0",
        b"items\0", 0x14b, 4,
        b"name\0", 1, b"n\0", 1, 0x3, 0, 0, 2.5,
        b"tag\0", 0, 8, 0x200, 0, 1, b";",
        b"flat\0", 0, 16, 0, 0, 8, 0, 0, 2, 0, 0, *hints, *hints,
        b"graph\0", 0, 16, 0x200, 0, 6, 2, 1, 0, 3, 3, 2, 0, *graph,
        b"HASH\0", 1, b"item:\0", 0, 0, 1, b"rank\0", 0, 0.5, 9, *has_all,
        2, b"der", b"die", 2, b"wagen\0", 2, b"cars\0", b"carts\0", b"auto\0", 1, b"cars\0",
        0, 1, b"stock\0")


REDIS_DEFINITIONS = [
    "FT.CREATE items ON HASH PREFIX 1 item: SCORE_FIELD rank SCORE 0.5 LANGUAGE german NOFREQS "
    "STOPWORDS 2 der die SCHEMA n AS name TEXT WEIGHT 2.5 NOSTEM SORTABLE "
    "tag AS tag TAG CASESENSITIVE SEPARATOR ; INDEXMISSING "
    "flat AS flat VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 "
    "graph AS graph VECTOR HNSW 10 TYPE FLOAT16 DIM 3 DISTANCE_METRIC COSINE M 24 "
    "EF_CONSTRUCTION 100 INDEXMISSING", "FT.ALIASUPDATE stock items",
    "FT.SYNUPDATE items cars auto wagen", "FT.SYNUPDATE items carts wagen"]
