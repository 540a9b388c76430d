"""Words are found as people write them, and no name gives a silent surprise."""

import os
import random
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from indexes import expect_reply, send, succeed
from tap import case, expect, expect_equal, run


def start(env: Environment, *texts: str) -> resp.Connection:
    client = resp.Connection(env.cluster(size=1).wait_leader().client_address, timeout=60)
    succeed(client, "FT.CREATE i SCHEMA x TEXT")
    client.pipeline([("HSET", number, "x", text) for number, text in enumerate(texts)])
    return client


def find(client: resp.Connection, query: str, *options: str) -> list[int]:
    reply = client.ask("FT.SEARCH", "i", query, "NOCONTENT", "LIMIT", 0, 1000, *options)
    expect(isinstance(reply, list), query, reply)
    return sorted(map(int, reply[1:]))


@case()
def unicode_punctuation_separates_words_in_documents_and_queries(env: Environment) -> None:
    client = start(env, "Ask for a “refund” today", "Maria’s deadline—it is near",
                   "¿Dónde? 100\u00a0euros, or 90€😀", "maria's", "one\\—word")
    for query, found in (("refund", [0]), ("“refunds”", [0]), ("today\u2003ask", [0]),
                         ("Maria’s", [1, 3]), ('"maria’s deadline"', [1]), ("near—dead*", [1]),
                         ("-Maria’s", [0, 2, 4]), ("dónde", [2]), ("@x:90€", [2]), ("😀", [2]),
                         ("—", []), ("one", []), ("one\\—word", [4])):
        expect_equal(find(client, query, "DIALECT", "2"), found, query)
    expect_equal(find(client, "$w", "PARAMS", "2", "w", "100\u00a0euros"), [2])


@case()
def any_part_of_a_chinese_or_japanese_text_is_found(env: Environment) -> None:
    texts = ["".join(random.choices("東京都のカナ", k=random.randint(1, 9))) + "，Redis用"
             for _ in range(300)]
    client = start(env, *texts)
    for _ in range(100):
        part = "".join(random.choices("東京都のカナ", k=random.randint(1, 4)))
        for query, sought in ((part, part), (part + "*", part), (f'"{part} redis"', part + "，")):
            expect_equal(find(client, query),
                         [number for number, text in enumerate(texts) if sought in text], query)
    succeed(client, "FT.CREATE c LANGUAGE chinese PREFIX 1 c SCHEMA x TEXT",
            "HSET c x 我们用数据库很快")
    expect_reply(client, "FT.SEARCH c 数据库 HIGHLIGHT",
                 [1, b"c", [b"x", "我们用<b>数据库</b>很快".encode()]])
    succeed(client, "FT.CREATE s PREFIX 1 s STOPWORDS 2 的 我们 SCHEMA x TEXT", "HSET s x '绿茶 的 杯子'")
    expect_reply(client, "FT.SEARCH s '我们 绿茶 的 杯子' NOCONTENT", [1, b"s"])


@case()
def a_word_also_finds_its_synonyms(env: Environment) -> None:
    client = start(env, "two cars", "an automobile", "ÉCLAIR", "a motor vehicle", "vehicle motor",
                   "汽车站", "old auto")
    succeed(client, "FT.SYNUPDATE i road Car automobile 'motor vehicle' 汽车",
            "FT.SYNUPDATE i fast car Éclair")
    for query, found in (("car", [0, 1, 2, 3, 5]), ("automobile", [0, 1, 3, 5]), ("éclair", [0, 2]),
                         ("汽车", [0, 1, 3, 5]), ('"automobile"', [1]), ("-car", [4, 6])):
        expect_equal(find(client, query), found, query)
    expect_equal(find(client, "automobile", "VERBATIM"), [1])
    succeed(client, "FT.SYNUPDATE i fast SKIPINITIALSCAN auto", "HSET 7 x 'new auto'")
    expect_equal(find(client, "éclair"), [0, 2, 7])
    replies = send(client, "MULTI", "FT.SYNUPDATE i fast old", "FT.SEARCH i éclair LIMIT 0 0",
                   "EXEC")
    expect_equal(replies[-1], [b"OK", [4]], "a transaction sees its own synonyms")


@case()
def a_frequency_too_high_for_a_posting_still_counts(env: Environment) -> None:
    client = start(env, "a1 " * 700 + "b1", "a1 " * 600 + "b1 " * 101)
    expect_reply(client, "FT.SEARCH i a1 NOCONTENT WITHSCORES SCORER DISMAX",
                 [2, b"0", b"700", b"1", b"600"])


def with_common_word(count: int) -> list[str]:
    """Most texts have `common`, some have `few`, and very few have `rare`."""
    return [" ".join(random.choices(["common", "other", "few", "rare"], [600, 400, 10, 1],
                                    k=random.randint(1, 9))) for _ in range(count)]


def ranking(client: resp.Connection, query: str, offset: int = 0,
            count: int = 10000) -> tuple[int, list[tuple[bytes, bytes]]]:
    total, *hits = client.ask("FT.SEARCH", "i", query, "NOCONTENT", "WITHSCORES", "LIMIT", offset,
                              count, "DIALECT", 2)
    return total, list(zip(hits[::2], hits[1::2]))


@case()
def a_page_of_a_union_equals_that_part_of_its_whole_ranking(env: Environment) -> None:
    client = start(env, *with_common_word(3000))
    for query in ("common|few", "rare|common", "rare|comm*|(few other)", "few|@x:common|rare",
                  "few|common=>{$weight: 12}", "few|common=>{$weight: 100}",
                  "few=>{$weight: 0}|common", "(rare|common)=>{$weight: 0}"):
        total, hits = ranking(client, query)
        for offset, count in (0, 1), (0, 10), (10, 10), (0, 100):
            expect_equal(ranking(client, query, offset, count),
                         (total, hits[offset:offset + count]), f"{query} from {offset}")


@case()
def an_intersection_with_a_common_word_follows_updates(env: Environment) -> None:
    texts = with_common_word(6000)
    client = start(env, *texts)
    for _ in range(3):
        both = {b"%d" % number for number, text in enumerate(texts)
                if {"few", "common"} <= set(text.split())}
        hits = [hit for hit in ranking(client, "few|common")[1] if hit[0] in both]
        expect_equal(ranking(client, "few common"), (len(both), hits))
        changes = dict(zip(random.sample(range(len(texts)), 1000), with_common_word(1000)))
        client.pipeline([("HSET", number, "x", text) for number, text in changes.items()])
        texts = [changes.get(number, text) for number, text in enumerate(texts)]


@case()
def return_has_the_key(env: Environment) -> None:
    client = start(env, "word")
    succeed(client, "FT.CREATE j ON JSON SCHEMA $.x TEXT", "JSON.SET d $ {}")
    expect_reply(client, "FT.SEARCH i * RETURN 2 __key x",
                 [1, b"0", [b"__key", b"0", b"x", b"word"]])
    expect_reply(client, "FT.SEARCH j * RETURN 3 __key AS id", [1, b"d", [b"id", b"d"]])


if __name__ == "__main__":
    run()
