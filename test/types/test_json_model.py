"""Compares random JSON commands with json_model.py. --seed repeats a run."""

import json
import os
import sys
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "lib")]

import resp
from browsing import restart
from cluster import Environment, Server
from json_model import CONTAINER_SIZE, OK, Document, Step, text_of
from json_play import content, creation, expect_replies, play, play_new_documents
from tap import case, expect, run, wait_until

INSERTIONS = 1500


def expect_kept_by_a_snapshot(server: Server, documents: list[Document]) -> None:
    expect(resp.ask(server.client_address, "SAVE", timeout=60) == OK, "SAVE")
    wait_until(lambda: "took a snapshot" in server.log(), 20, "a snapshot")
    restart(server)
    with resp.Connection(server.client_address, timeout=30) as client:
        for document in documents:
            expect_replies(client, [content(document)])
        for document in documents[:2]:
            play(client, document)


def play_documents(server: Server, count: int, has_numbers: bool = False) -> None:
    with resp.Connection(server.client_address, timeout=30) as client:
        documents = play_new_documents(client, count, has_numbers)
    expect_kept_by_a_snapshot(server, documents)


@case(timeout=60)
def random_commands_give_the_replies_of_the_model(env: Environment) -> None:
    play_documents(env.cluster(size=1).servers[0], 50)


@case(timeout=600)
def many_random_commands_give_the_replies_of_the_model(env: Environment) -> None:
    play_documents(env.cluster(size=1).servers[0], 3000)


@case(timeout=600)
def long_arrays_of_numbers_give_the_replies_of_the_model(env: Environment) -> None:
    play_documents(env.cluster(size=1).servers[0], 25, has_numbers=True)


def insert_at_the_same_places(server: Server) -> None:
    """The elements next to each place are moved again and again, and some of them are large."""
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


@case(timeout=60)
def an_array_keeps_its_order_through_many_insertions_at_one_place(env: Environment) -> None:
    insert_at_the_same_places(env.cluster(size=1).servers[0])


if __name__ == "__main__":
    run()
