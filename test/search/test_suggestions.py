"""Suggestion dictionaries. test_types.py has what all types share. --seed repeats a run."""

import math
import os
import random
import struct
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from browsing import restart
from cluster import Environment
from module_values import payload_of, suggestions, value
from tap import case, expect, expect_equal, run, wait_until

# Few letters, so that prefixes are shared. Some fold to a character of another size.
LETTERS = "aaaAbbBkKKéÉßẞσΣς語𐐀𐐨 "
SCORES = [1, 1, 1, 2, 0, -1, -3.5, 0.1, 1e30]


def connect(env: Environment, protocol: int = 3) -> resp.Connection:
    return resp.Connection(env.cluster(size=1).wait_leader().client_address, 60, protocol)


def expect_error(reply: Any, text: str) -> None:
    expect(isinstance(reply, resp.Error) and text.encode() in reply, text, reply)


# ---- the model ----


def single(number: float) -> float:
    return float(struct.unpack("f", struct.pack("f", number))[0])


def fold(text: str) -> str:
    return "".join(letter.casefold()[0] for letter in text)


def random_text(least: int, most: int) -> str:
    return "".join(random.choices(LETTERS, k=random.randint(least, most)))


def is_one_edit_away(prefix: str, text: str) -> bool:
    return any(text.startswith(prefix[:at]) and (
        text.startswith(prefix[at + 1:], at) or text.startswith(prefix[at + 1:], at + 1) or
        text.startswith(prefix[at:], at + 1)) for at in range(len(prefix)))


class Model:
    """Answers FT.SUGGET with a full scan."""

    def __init__(self) -> None:
        self.entries: dict[str, tuple[float, bytes | None, str]] = {}

    def write(self, deletes: float) -> tuple[tuple[Any, ...], int]:
        """Returns a request and its reply."""
        text = random_text(1, 7)
        if self.entries and random.random() < deletes + 0.1:
            text = random.choice(list(self.entries))
        if random.random() < deletes:
            return ("FT.SUGDEL", "d", text), int(self.entries.pop(text, None) is not None)
        score = random.choice([*SCORES, random.uniform(-5, 50)])
        old, payload, _ = self.entries.get(text, (0, None, ""))
        options: list[Any] = random.choice([[], ["INCR"]])
        new = single(single(score) + (old if options else 0))
        if random.random() < 0.3:
            options += ["PAYLOAD", random.randbytes(random.choice([0, 3, 200]))]
            payload = options[-1] or payload
        self.entries[text] = new, payload, fold(text)
        return ("FT.SUGADD", "d", text, score, *options), len(self.entries)

    def read(self) -> tuple[tuple[Any, ...], list[Any]]:
        prefix, count = random_text(0, 4), random.choice([1, 5, 5, 40, 10000])
        options = [word for word in ("FUZZY", "TRIM") if random.random() < 0.4]
        wanted, found = fold(prefix), []
        for text, (score, payload, folded) in self.entries.items():
            if not folded.startswith(wanted):
                if "FUZZY" not in options or not is_one_edit_away(wanted, folded):
                    continue
                score = single(score * math.exp(-2))
            score = 2**31 if folded == wanted else single(
                score / math.sqrt(1 + abs(len(text) - len(prefix))))
            found.append((-score, folded.encode(), text.encode(), payload))
        found.sort()
        if "TRIM" in options and found and found[0][0] < 0:
            found = [one for one in found if one[0] <= found[0][0] / 10]
        return (("FT.SUGGET", "d", prefix, "WITHSCORES", "WITHPAYLOADS", "MAX", count, *options),
                [part for one in found[:count] for part in (one[2], -one[0], one[3])])


@case(timeout=180)
def random_commands_agree_with_a_full_scan(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()
    model = Model()
    # The dictionary crosses the size of a run in both directions, and is loaded from a snapshot.
    phases = [(15, 0.1), (15, 0.9)] * 8 + [(600, 0.1)] * 6 + [(0, 0)] + [(600, 0.9)] * 6
    for count, deletes in phases:
        if count == 0:
            resp.ask(server.client_address, "SAVE")
            wait_until(lambda: "took a snapshot" in server.log(), 20, "a snapshot")
            restart(server)
        steps = [*(model.write(deletes) for _ in range(count)), *(model.read() for _ in range(25)),
                 (("FT.SUGLEN", "d"), len(model.entries)),
                 (("EXISTS", "d"), int(bool(model.entries)))]
        with resp.Connection(server.client_address, 60, 3) as client:
            replies = client.pipeline([request for request, _ in steps])
        for (request, wanted), reply in zip(steps, replies):
            if isinstance(reply, list):
                reply[1::3] = map(float, reply[1::3])
            expect_equal(reply, wanted, repr(request))


# ---- single behaviors ----


@case()
def resp2_has_scores_as_text_and_five_results_by_default(env: Environment) -> None:
    with connect(env, 2) as client:
        client.pipeline([("FT.SUGADD", "d", f"word{number}", 3 * number) for number in range(8)])
        expect_equal(client.ask("FT.SUGGET", "d", "wo"), [b"word%d" % n for n in range(7, 2, -1)])
        expect_equal(client.ask("FT.SUGGET", "d", "wo", "MAX", 1, "WITHSCORES", "WITHPAYLOADS"),
                     [b"word7", b"10.5", None])
        expect_equal(client.ask("SCAN", 0, "TYPE", "trietype0"), [b"0", [b"d"]])


@case()
def any_bytes_are_stored_and_match_only_themselves(env: Environment) -> None:
    texts = [b"a\0B", b"a\xff", b"a\xc3", b"a\xc3\xa9", b"a\xed\xb0\x80"]
    with connect(env) as client:
        client.pipeline([("FT.SUGADD", "d", text, 1) for text in texts])
        client.ask("RESTORE", "copy", 0, client.ask("DUMP", "d"))
        for text in texts:
            expect_equal(client.ask("FT.SUGGET", "copy", text.upper()), [text])
        expect_equal(sorted(client.ask("FT.SUGGET", "copy", "az", "FUZZY")), sorted(texts))


@case()
def invalid_requests_change_nothing(env: Environment) -> None:
    with connect(env) as client:
        client.ask("SET", "string", 1)
        for request, text in (
                ("FT.SUGADD d a nan", "invalid score"), ("FT.SUGADD d a 1 NX", "argument `NX`"),
                ("FT.SUGADD d a 1 PAYLOAD", "Invalid payload"),
                ("FT.SUGADD d a 1 INCR INCR PAYLOAD p", "wrong number"),
                (f"FT.SUGADD d {'a' * 256} 1", "at most 255 characters"),
                (f"FT.SUGADD d {'語' * 171} 1", "512 bytes"),
                (f"FT.SUGGET d {'a' * 256}", "a prefix may have"), ("FT.SUGGET d a MAX", "MAX"),
                ("FT.SUGGET d a MAX 0", "MAX"), ("FT.SUGGET d a NEAR", "argument: NEAR"),
                ("FT.SUGADD string a 1", "WRONGTYPE"), ("FT.SUGDEL string a", "WRONGTYPE"),
                ("FT.SUGGET string a", "WRONGTYPE"), ("FT.SUGLEN string", "WRONGTYPE"),
                ("KV.LOAD d NEW trietype0 0 a short p", "not those of such a value")):
            expect_error(client.ask(*request.split()), text)
        expect_equal(client.pipeline([("FT.SUGADD", "d", "", 1), ("FT.SUGDEL", "d", "a" * 600),
                                      ("FT.SUGGET", "d", "a"), ("EXISTS", "d")]), [0, 0, [], 0])


@case()
def the_largest_values_survive_a_dump(env: Environment) -> None:
    text, payload = b"\xff" * 255, b"p" * (2 << 20)
    with connect(env) as client:
        expect_equal(client.pipeline([("FT.SUGADD", "d", text, "inf", "PAYLOAD", payload),
                                      ("FT.SUGADD", "d", text, "-inf", "INCR")]), [1, 1])
        expect_equal(client.ask("RESTORE", "copy", 0, client.ask("DUMP", "d")), b"OK")
        expect(client.ask("FT.SUGGET", "copy", b"x" + text[1:], "FUZZY", "WITHSCORES",
                          "WITHPAYLOADS") == [text, b"0", payload], "the suggestion")


@case()
def restore_reads_each_version_of_the_format_and_dump_writes_version_1(env: Environment) -> None:
    entries = [(b"Apple", 0.5, b"fruit"), (b"pear", 2.0, b"")]
    with connect(env) as client:
        for version in range(3):
            client.ask("RESTORE", "d", 0, payload_of(suggestions(entries[::-1], version)),
                       "REPLACE")
            wanted = [(text, score, payload * (version > 0)) for text, score, payload in entries]
            expect_equal(client.ask("DUMP", "d")[1:-10], suggestions(wanted), f"version {version}")
        for damaged in (suggestions(entries, 3), suggestions([(b"a" * 256, 1.0, b"")]),
                        value("trietype0", 1, 2**60, b"a\0", 1.0, b"\0"),
                        value("trietype0", 1, 1, b"a\0", 1.0, b""), value("trietype0", 1, 1, 7)):
            expect_error(client.ask("RESTORE", "bad", 0, payload_of(damaged)), "Bad data format")


@case()
def permissions_follow_the_search_category_and_key_patterns(env: Environment) -> None:
    with connect(env) as client:
        client.pipeline([("ACL", "SETUSER", "u", "on", "nopass", "~own", "%R~read", "+@search"),
                         ("AUTH", "u", "any")])
        expect_equal(client.pipeline([("FT.SUGADD", "own", "a", 1), ("FT.SUGLEN", "read")]), [1, 0])
        for request in "FT.SUGADD read a 1", "FT.SUGDEL read a", "FT.SUGGET other a":
            expect_error(client.ask(*request.split()), "NOPERM")


@case(timeout=180)
def a_short_prefix_costs_no_scan_of_its_matches(env: Environment) -> None:
    def seconds(key: str, *options: str) -> float:
        requests = [("FT.SUGGET", key, "it", *options)] * 50
        times = []
        for _ in range(5):
            begin = time.monotonic()
            expect_equal(len(client.pipeline(requests)[-1]), 5, "the results")
            times.append(time.monotonic() - begin)
        return min(times)

    with connect(env) as client:
        for name, score in (("equal", lambda _: 1), ("rising", float),
                            ("random", lambda _: random.uniform(-1, 1))):
            for key, count in ("small", 200), ("large", 40_000):
                words = [word for number in range(count) for word in
                         (f"item {number}", struct.pack("<f", score(number)), "")]
                for at in range(0, len(words), 6000):
                    expect_equal(client.ask("KV.LOAD", key, "MORE" if at else "REPLACE",
                                            "trietype0", 0, *words[at:at + 6000]), b"OK")
            for options in (), ("FUZZY",):
                ratio = seconds("large", *options) / seconds("small", *options)
                print(f"# {name} scores {options}: 200 times the size, {ratio:.1f} times the time")
                expect(ratio < 25, "far less than the ratio of the sizes", name, ratio)


if __name__ == "__main__":
    run()
