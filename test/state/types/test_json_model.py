"""Compares random JSON commands with json_model.py. --seed repeats a run."""

import json
import os
import random
import sys
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "..", "lib")]

import resp
from browsing import restart
from cluster import Environment, Server
from json_model import CONTAINER_SIZE, OK, READS, WRITES, Document, Refused, Step, Text, text_of
from tap import case, expect, run, wait_until

STEPS = 25  # for each document
INSERTIONS = 1500


def is_same(found: Any, wanted: Any) -> bool:
    if wanted is Refused or isinstance(found, resp.Error):
        return wanted is Refused and isinstance(found, resp.Error)
    if isinstance(wanted, list):
        return (isinstance(found, list) and len(found) == len(wanted)
                and all(map(is_same, found, wanted)))
    if isinstance(found, bytes) and isinstance(wanted, float):
        return float(found) == wanted
    if isinstance(found, bytes) and isinstance(wanted, Text) and found != wanted:
        return text_of(json.loads(found)) == wanted
    return bool(found == wanted)


def expect_replies(client: resp.Connection, steps: list[Step]) -> None:
    for found, (request, wanted) in zip(client.pipeline([request for request, _ in steps]), steps):
        if not is_same(found, wanted):
            texts = repr(found), repr(wanted)
            at = max(len(os.path.commonprefix(texts)) - 100, 0)
            shown = [[word[:200] for word in resp.words_of(one)] for one in (steps[0][0], request)]
            raise AssertionError(f"after {shown[0]}, {shown[1]} returns from offset {at} "
                                 f"{texts[0][at:at + 300]} instead of {texts[1][at:at + 300]}")


def creation(document: Document) -> Step:
    return ("JSON.SET", document.key, "$", text_of(document.holder[0])), OK


def content(document: Document) -> Step:
    return ("JSON.GET", document.key), text_of(document.holder[0]) if document.holder else None


def play(client: resp.Connection, document: Document) -> None:
    """Stops when a write has removed most of the document, so that large ones get their share."""
    size = len(text_of(document.holder))
    for _ in range(STEPS):
        if not document.holder or len(text_of(document.holder)) < size // 4:
            return
        read = random.choice(READS)(document)
        expect_replies(client, [read])
        write = random.choice(WRITES)(document)
        expect_replies(client, [write, content(document)])


def expect_kept_by_a_snapshot(server: Server, documents: list[Document]) -> None:
    expect(resp.ask(server.client_address, "SAVE", timeout=60) == OK, "SAVE")
    wait_until(lambda: "took a snapshot" in server.log(), 20, "a snapshot")
    restart(server)
    with resp.Connection(server.client_address, timeout=30) as client:
        for document in documents:
            expect_replies(client, [content(document)])
        for document in documents[:2]:
            play(client, document)


def play_documents(env: Environment, count: int) -> None:
    server = env.cluster(size=1).servers[0]
    documents = {}
    with resp.Connection(server.client_address, timeout=30) as client:
        for number in range(count):
            document = documents[number % 20] = Document(f"document:{number % 20}")
            expect_replies(client, [creation(document)])
            play(client, document)
    expect_kept_by_a_snapshot(server, list(documents.values()))


@case(timeout=60)
def random_commands_give_the_replies_of_the_model(env: Environment) -> None:
    play_documents(env, 50)


@case(timeout=600)
def many_random_commands_give_the_replies_of_the_model(env: Environment) -> None:
    play_documents(env, 3000)


@case(timeout=60)
def an_array_keeps_its_order_through_many_insertions_at_one_place(env: Environment) -> None:
    """The elements next to each place are moved again and again, and some of them are large."""
    server = env.cluster(size=1).servers[0]
    large = ["a" * CONTAINER_SIZE, {"b": 1}]
    document = Document("document")
    array: list[Any] = json.loads(text_of([0, large, 1, large, 2]))
    document.holder = [{"a": array}]
    with resp.Connection(server.client_address, timeout=30) as client:
        expect_replies(client, [creation(document)])
        # after one element, before one, between the newest two, and at the front
        for start, stride in (2, 0), (-2, 0), (1, 0.5), (0, 0):
            steps: list[Step] = []
            for number in range(INSERTIONS):
                index = start + int(number * stride)
                values = [number] * (1 if stride or number % 100 else 30)
                array[index:index] = values
                steps.append((("JSON.ARRINSERT", document.key, ".a", index, *values), len(array)))
            expect_replies(client, [*steps, content(document)])
    expect_kept_by_a_snapshot(server, [document])


if __name__ == "__main__":
    run()
