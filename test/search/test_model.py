"""Random queries find, score and sort exactly as a full scan in Python does, between updates."""

import json
import math
import os
import random
import struct
import sys
from typing import Any
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from indexes import succeed
from tap import case, expect, expect_equal, run

KEYS = 2000  # Common terms and the numbers fill several blocks.
WORDS = [f"w{number}" for number in range(40)]
TAGS = [f"longprefix{number}" for number in range(30)]
SCHEMA = ("FT.CREATE i ON JSON PREFIX 1 d: SCHEMA $.title AS title TEXT WEIGHT 2 "
          "$.body AS body TEXT $.tags AS tags TAG INDEXMISSING $.price AS price NUMERIC "
          "$.sizes AS sizes NUMERIC $.name AS name TAG $.at AS at GEO "
          "$.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
UNSCORED = "=>{$weight: 0}"
ORIGIN = ("PARAMS", 2, "origin", struct.pack("<2f", 0, 0), "DIALECT", 2)

Document = dict[str, Any]
# The text of a clause, and a function that returns a document's score, or None if it has no match.
Clause = tuple[str, Callable[[Document], float | None]]


def skewed(choices: list[str]) -> str:
    return choices[int(len(choices) * random.random() ** 3)]


def new_document() -> Document:
    fields = {
        "title": " ".join(skewed(WORDS) for _ in range(random.randrange(3))),
        "body": " ".join(skewed(WORDS) for _ in range(random.randrange(8))),
        "tags": [skewed(TAGS) for _ in range(random.randrange(3))],
        "price": random.randrange(-50, 50) / 2,
        "sizes": [random.randrange(-25, 25) for _ in range(random.randrange(4))],
        "name": random.choice(TAGS),
        "at": f"{random.choice([-180, -179, -178, 177, 179, 180])},0",
        "v": [random.randrange(-9, 9), random.randrange(-9, 9)],
    }
    return {name: value for name, value in fields.items() if random.random() < 0.9}


def weighted_words(document: Document) -> list[str]:
    return 2 * document.get("title", "").split() + document.get("body", "").split()


def distance(document: Document) -> float:
    return sum(x * x for x in document.get("v", [math.inf]))


def degrees_from(document: Document, longitude: int) -> int:
    return abs((int(document.get("at", "0,0").split(",")[0]) - longitude + 180) % 360 - 180)


class Queries:
    """Generates clauses for one state of the documents."""

    def __init__(self, documents: dict[bytes, Document]) -> None:
        words = [weighted_words(document) for document in documents.values()]
        self.average = sum(map(len, words)) / len(words)
        counts = {word: sum(word in one for one in words) for word in WORDS}
        self.rarity = {word: math.log(1 + (len(words) - count + 0.5) / (count + 0.5))
                       for word, count in counts.items()}

    def bm25(self, document: Document, terms: list[str]) -> float | None:
        if not terms:
            return None
        words = weighted_words(document)
        norm = 1.2 * (0.25 + 0.75 * len(words) / self.average)
        return sum(self.rarity[term] * words.count(term) * 2.2 / (words.count(term) + norm)
                   for term in terms)

    def text(self) -> Clause:
        fields = random.choice([["title"], ["body"], ["title", "body"]])
        scope, word, second = "@" + "|".join(fields), skewed(WORDS), skewed(WORDS)

        def words(one: Document) -> set[str]:
            return {term for field in fields for term in one.get(field, "").split()}

        return random.choice([
            (f"{scope}:{word}", lambda one: self.bm25(one, list(words(one) & {word}))),
            (f"{scope}:{word}*",
             lambda one: self.bm25(one, [term for term in words(one) if term.startswith(word)])),
            (f'{scope}:"{word} {second}"', lambda one: self.bm25(one, [word, second] * any(
                f" {word} {second} " in f" {one.get(field)} " for field in fields))),
        ])

    @staticmethod
    def condition() -> Clause:
        tag, other = skewed(TAGS), random.choice(TAGS)
        low, high = sorted(random.sample(range(-26, 26), 2))
        longitude, degrees = random.choice([-180, -179, 178, 180]), random.randrange(4)
        text, holds = random.choice([
            (f"@tags:{{{tag}|{other}}}{UNSCORED}",
             lambda one: {tag, other} & set(one.get("tags", []))),
            (f"@name:{{{tag}*}}{UNSCORED}", lambda one: one.get("name", "").startswith(tag)),
            ("ismissing(@tags)", lambda one: "tags" not in one),
            (f"@price:[({low} {high}]", lambda one: low < one.get("price", low) <= high),
            (f"@sizes:[{low} ({high}]",
             lambda one: any(low <= size < high for size in one.get("sizes", []))),
            (f"@at:[{longitude} 0 {111 * degrees + 50} km]",
             lambda one: degrees_from(one, longitude) <= degrees),
            (f"@v:[VECTOR_RANGE {high - low} $origin]", lambda one: distance(one) <= high - low),
        ])
        return f"({text})", lambda one: 0 if holds(one) else None

    def clause(self, depth: int) -> Clause:
        if depth == 0:
            return random.choice([self.text, self.condition])()
        left, first = self.clause(depth - 1)
        right, second = self.clause(random.randrange(depth))
        text, combine = random.choice([
            (f"({left} {right})", lambda x, y: None if x is None or y is None else x + y),
            (f"({left} | {right})", lambda x, y: y if x is None else x + (y or 0)),
            (f"({left} -{right})", lambda x, y: x if y is None else None),
            (f"({left} | -{right})", lambda x, y: (x or 0) if y is None else x),
            (f"({left} ~{right})", lambda x, y: None if x is None else x + (y or 0)),
        ])
        return text, lambda one: combine(first(one), second(one))


def check_query(client: resp.Connection, documents: dict[bytes, Document], clause: Clause) -> None:
    text, score_of = clause
    scores = {key: score for key in sorted(documents)
              if (score := score_of(documents[key])) is not None}

    def search(query: str, *options: Any) -> list[Any]:
        reply = client.ask("FT.SEARCH", "i", query, "NOCONTENT", *options, *ORIGIN)
        expect(isinstance(reply, list), query, reply)
        return reply

    reply = search(text, "WITHSCORES", "LIMIT", 0, KEYS)
    found = [(-float(score), key) for key, score in zip(reply[1::2], reply[2::2])]
    expect_equal((reply[0], sorted(reply[1::2])), (len(scores), list(scores)), text)
    expect_equal(found, sorted(found), "the order of " + text)
    wrong = [(key, -score, scores[key]) for score, key in found if abs(score + scores[key]) > 1e-6]
    expect("@title" not in text and "@body" not in text or not wrong, text, wrong[:3])
    expect_equal(search(text)[1:], reply[1:21:2], "the first page of " + text)

    field, order = random.choice(["price", "name"]), random.choice(["ASC", "DESC"])
    first = random.choice([0, 3, 300])
    keys = sorted((key for key in scores if field in documents[key]),
                  key=lambda key: documents[key][field], reverse=order == "DESC")
    keys += [key for key in scores if field not in documents[key]]
    expect_equal(search(text, "SORTBY", field, order, "LIMIT", first, 20)[1:], keys[first:][:20],
                 f"{text} by {field} {order}")

    keys = sorted((key for key in scores if "v" in documents[key]),
                  key=lambda key: distance(documents[key]))[:7]
    expect_equal(search(f"({text})=>[KNN 7 @v $origin]"), [len(keys), *keys], "KNN of " + text)


def index_size(client: resp.Connection) -> list[Any]:
    info = client.ask("FT.INFO", "i")
    return [info[info.index(name) + 1]
            for name in (b"num_docs", b"num_terms", b"num_records", b"inverted_sz_mb")]


@case(timeout=180)
def random_queries_equal_a_full_scan(env: Environment) -> None:
    client = resp.Connection(env.cluster(size=1).wait_leader().client_address, timeout=60)
    succeed(client, SCHEMA)
    empty = index_size(client)
    documents: dict[bytes, Document] = {}
    for deleted_share in 0, 0.3, 0.95, 0.95, 0.5:
        requests = []
        for number in random.sample(range(KEYS), KEYS * 3 // 4):
            key = b"d:%010d" % number
            old = documents.pop(key, {})
            if random.random() < deleted_share:
                requests.append(random.choice([("DEL", key), ("JSON.SET", key, "$", '{"v":[1]}')]))
            else:
                documents[key] = new_document()
                for field in random.choice([(), ("title", "body")]):  # The words may stay.
                    documents[key][field] = old.get(field, "")
                requests.append(("JSON.SET", key, "$", json.dumps(documents[key])))
        client.pipeline(requests)
        queries = Queries(documents)
        for _ in range(40):
            check_query(client, documents, queries.clause(random.randrange(4)))
    client.ask("DEL", *client.ask("KEYS", "*"))
    expect_equal(index_size(client), empty, "the size without keys")


if __name__ == "__main__":
    run()
