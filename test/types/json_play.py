"""Sends the random commands of json_model.py to a server, and compares the replies."""

import json
import os
import random
from typing import Any

import resp
from json_model import OK, READS, WRITES, Document, Refused, Step, Text, text_of

STEPS = 25  # for each document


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


def play_new_documents(client: resp.Connection, count: int,
                       has_numbers: bool = False, level: int = 11) -> list[Document]:
    """Returns the documents that remain, since later ones replace earlier ones."""
    documents = {}
    for number in range(count):
        key = f"{'numbers' if has_numbers else 'document'}:{number % 20}"
        document = documents[key] = Document(key, has_numbers)
        document.level = level
        expect_replies(client, [creation(document)])
        play(client, document)
    return list(documents.values())
