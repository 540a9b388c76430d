"""The key browser's decoders and its diff, in a real browser. A case has many checks, because
starting the browser costs more than they do. test_formats.py tests the formats in depth."""

import gzip
import json
import os
import pickle
import random
import struct
import sys
import zlib

TESTS = os.path.abspath(os.path.join(os.path.dirname(__file__), ".."))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

from browser import Browser
from browsing import pack, send
from cluster import Environment
from formats import LIMIT, PHP_SESSION, ZSTD_MAGIC, php, pod, prose, python_session, zstd
from tap import case, expect, expect_equal, run
from web_pages import HAS_TEXT, click_link, opened, take_pictures

import etcd

DECODE = """return import('./keys_decode.js').then(({ decodeValue }) => Promise.all(
    arguments[0].map(async ([hex, size]) => {
        const bytes = hex.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)));
        const found = await decodeValue(bytes, size);
        return found && { layers: found.layers.join(' '), start: found.bytes.slice(0, 5000),
            size: found.bytes.length, problem: found.problem ?? '' };
    })))"""
DIFF_UNITS = """return import('./keys_diff.js').then(({ diffUnits }) =>
    arguments[0].map(([older, newer]) => diffUnits([...older], [...newer])))"""
# Returns rows such as "-a [b] c", with changed words in brackets.
DIFF_VALUES = """return import('./keys_diff.js').then(({ diffValues }) => {
    const diff = diffValues(...arguments);
    const textOf = ({ bytes, isChanged, skipped }) =>
        (skipped ? `<${skipped}>` : isChanged ? `[${bytes}]` : bytes);
    return { ...diff, rows: diff.rows.map(({ sign, parts, skipped }) =>
        sign + (parts ?? [{ skipped }]).map(textOf).join('')) };
})"""

# The hex of a value, and its text.
SCALARS = {
    "00": "0", "7f": "127", "e0": "-32", "ff": "-1", "c0": "null", "c2": "false", "c3": "true",
    "ccff": "255", "cdffff": "65535", "ceffffffff": "4294967295", "d080": "-128",
    "d18000": "-32768", "d280000000": "-2147483648", "cf0020000000000001": str(2**53 + 1),
    "cfffffffffffffffff": str(2**64 - 1), "d38000000000000000": str(-2**63),
    "ca3dcccccd": "0.1", "cb3fb999999999999a": "0.1", "cb8000000000000000": "-0",
    "cb7ff0000000000000": "Infinity", "ca7fc00000": "NaN", "a0": '""', "a2220a": r'"\"\n"',
    "d90161": '"a"', "da000161": '"a"', "db0000000161": '"a"', "a2c3a9": '"\xc3\xa9"',
    "c40200ff": "bin(00ff)", "c50001aa": "bin(aa)", "c600000000": "bin()",
    "d40000": "ext0(00)", "d5050102": "ext5(0102)", "c701fe07": "ext-2(07)",
    "c8000101aa": "ext1(aa)", "c90000000101aa": "ext1(aa)",
    "d801" + "00" * 16: "ext1(%s)" % ("00" * 16),
    "d6ff6553f100": 'timestamp("2023-11-14T22:13:20Z")',
    "d7ff000000046553f100": 'timestamp("2023-11-14T22:13:20.000000001Z")',
    "c70cff00000000ffffffffffffffff": 'timestamp("1969-12-31T23:59:59Z")',
    "c70cff000000007fffffffffffffff": "ext-1(000000007fffffffffffffff)",
    "80": "{}", "90": "[]", "dc000101": "[1]", "dd0000000101": "[1]", "de00010102": "{1:2}",
    "df00000001a16190": '{"a":[]}', "82a16101a16102": '{"a":1,"a":2}',
}
NOT_ENCODED = [
    b"", b"5", b"-17", b"3.14", b"hello", b'{"a":1}', b"\x80", b"\x90", b"\x91\x01", b"\x1f\x8b",
    "“ab”".encode("cp1252"), "£100".encode("latin-1"), "été".encode(), "ދިވެހި".encode(),
    b"\xdc\x80" + b"a" * 0x8062, b"\x89PNG\r\n\x1a\n" + bytes(40),
    b"\x92\x01\x02\x03", b"\x93\x01\x02", b"\x92\x01\xc1", b"\x91\xa2\xff\xfe", b"\x81\x90\x01",
    b"\xdd\xff\xff\xff\xff\x01", b"\xdf\xff\xff\xff\xff\x01", b"\x91\xdb\xff\xff\xff\xffa",
    b"\x91\xc6\xff\xff\xff\xffa", b"\x91\xc9\xff\xff\xff\xff\x01a",
]


def decode(browser: Browser, *values: bytes, size: int | None = None) -> list:
    return browser.run(DECODE, [(value.hex(), size or len(value)) for value in values])


def random_document(rng: random.Random, depth: int) -> object:
    if depth == 0:
        return rng.choice([None, True, rng.randint(-2**63, 2**63 - 1), "é\\\"" * rng.randrange(9)])
    children = [random_document(rng, rng.randrange(depth)) for _ in range(rng.randint(2, 4))]
    return children if rng.random() < 0.5 else {"k%d" % n: one for n, one in enumerate(children)}


def check_messagepack(browser: Browser, rng: random.Random) -> None:
    found = decode(browser, *(bytes.fromhex("9201" + digits) for digits in SCALARS))
    expect_equal([one and one["start"] for one in found],
                 ["[1,%s]" % text for text in SCALARS.values()])
    documents = [random_document(rng, 3) for _ in range(100)]
    found = decode(browser, *map(pack, documents))
    expect_equal([json.loads(one["start"].encode("latin-1")) for one in found], documents)
    expect_equal(decode(browser, *NOT_ENCODED), [None] * len(NOT_ENCODED))
    whole = pack({"a": [1, "é" * 5, b"xy", 0.5]})
    starts = [whole[:size] for size in range(1, len(whole))]
    expect_equal(decode(browser, *starts), [None] * len(starts), "truncated values")
    for one in decode(browser, *starts, size=len(whole)):
        expect(one["start"].startswith("{") and one["problem"], "the start of a preview", one)
    found = decode(browser, *(rng.randbytes(rng.choice([16, 32, 200])) for _ in range(3000)))
    expect(sum(one is not None for one in found) <= 3, "few false positives in random bytes")
    damaged = [whole[:at] + rng.randbytes(1) + whole[at + 1:]
               for at in list(range(len(whole))) * 20]
    expect_equal(len(decode(browser, *damaged)), len(damaged), "no exception")


def check_gzip(browser: Browser, rng: random.Random) -> None:
    text, packed = b'{"id":18446744073709551615}', pack({"id": 2**64 - 1})
    found = decode(browser, *map(gzip.compress, (text, packed, gzip.compress(text), b"text", b"")))
    expect_equal([(one["layers"], one["start"].encode(), one["problem"]) for one in found],
                 [("gzip JSON", text, ""), ("gzip MessagePack", text, ""),
                  ("gzip gzip JSON", text, ""), ("gzip", b"text", ""), ("gzip", b"", "")])
    long = rng.randbytes(10_000).hex().encode()
    whole = gzip.compress(long)
    for one in decode(browser, whole[:-1], whole[:-8] + bytes(8), whole + b"x", whole[:3] + long):
        expect("Decompression stopped" in one["problem"], one["problem"])
    start = decode(browser, whole[:1024], size=len(whole))[0]["start"].encode()
    expect(len(start) > 1000 and long.startswith(start), "the start of a preview", len(start))


def check_zlib(browser: Browser, rng: random.Random) -> None:
    """Chromium and Node.js differ in when they report errors."""
    text = prose(rng, 20_000)
    whole = zlib.compress(text)
    good, *damaged = decode(browser, whole, whole[:-1], whole[:-4] + bytes(4), whole + b"x")
    expect_equal((good["layers"], good["size"], good["problem"]), ("zlib", len(text), ""))
    for one in damaged:
        expect("the zlib data is corrupt" in one["problem"], one["problem"])
    start = decode(browser, whole[:1024], size=len(whole))[0]["start"].encode()
    expect(len(start) > 1000 and text.startswith(start), "the start of a preview", len(start))
    noise = [b"x\x9c" + rng.randbytes(30) for _ in range(200)]
    expect_equal(decode(browser, *noise), [None] * len(noise), "random bytes after a header")


def check_limits(browser: Browser) -> None:
    bomb = gzip.compress(bytes(16 * LIMIT))
    layers = b"x"
    for _ in range(10):
        layers = gzip.compress(layers)
    count = LIMIT - 5
    for value, size, problem in (
            (gzip.compress(b"a" * LIMIT), LIMIT, ""), (bomb, LIMIT, "limit of 2 MiB"),
            (gzip.compress(bomb * 100), LIMIT, "limit of 2 MiB"), (layers, None, "Only 3 layers"),
            (b"\x91" * 100 + b"\x01", 201, ""), (b"\x91" * 100_000 + b"\x01", 101, "depth of 100"),
            (gzip.compress(b"\xdd" + struct.pack(">I", count) + b"\xc2" * count), LIMIT,
             "limit of 2 MiB")):
        found = decode(browser, value)[0]
        expect(size in (None, found["size"]) and problem in found["problem"], value[:20],
               found["size"], found["problem"])


def common_length(older: str, newer: str) -> int:
    """Of the longest common subsequence."""
    row = [0] * (len(newer) + 1)
    for unit in older:
        above, row = row, [0]
        for at, other in enumerate(newer):
            row.append(above[at] + 1 if unit == other else max(row[at], above[at + 1]))
    return row[-1]


def check_diff(browser: Browser, rng: random.Random) -> None:
    pairs = [["".join(rng.choices("abc", k=rng.randrange(14))) for _ in range(2)]
             for _ in range(500)]
    for (older, newer), blocks in zip(pairs, browser.run(DIFF_UNITS, pairs)):
        expect_equal(["".join("".join(block.get("same", block.get(side))) for block in blocks)
                      for side in ("removed", "added")], [older, newer])
        expect_equal(sum(len(block.get("same", "")) for block in blocks),
                     common_length(older, newer), "a minimal diff of %r and %r" % (older, newer))
    lines, words = "".join("%d\n" % n for n in range(20)), "w " * 500
    for older, newer, is_binary, rows in (
            ("a", "a", False, []), ("", "a", False, ["+a"]), ("a", "a\n", False, [" a", "+"]),
            ("x: 1\ny: 2", "x: 1\ny: 3", False, [" x: 1", "-y: [2]", "+y: [3]"]),
            (lines, lines.replace("10\n", ""), False,
             [" <7>", " 7", " 8", " 9", "-10", " 11", " 12", " 13", " <7>"]),
            (words + "a", words + "b", False,
             [sign + words[:80] + "<840>" + words[:80] + end for sign, end in
              (("-", "[a]"), ("+", "[b]"))]),
            ("k8s\0\n\3web\22\7app:1.2", "k8s\0\n\3web\22\7app:1.3", True,
             [" k8s", " \0\n\3web", "-\22\7app:1.[2]", "+\22\7app:1.[3]"])):
        expect_equal(browser.run(DIFF_VALUES, older, newer, is_binary)["rows"], rows)
    older, newer = ("\n".join(rng.choices("ab", k=100_000)) for _ in range(2))
    diff = browser.run(DIFF_VALUES, older, newer, False)
    expect(diff["isCoarse"] and len(diff["rows"]) < 1100 and
           {row[0] for row in diff["rows"]} >= {"-", "+"}, "a bounded diff with both sides")


@case(timeout=300)
def values_are_decoded_and_compared_within_limits(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    rng = random.Random(66)
    with opened(env, "http://%s/keys.html" % server.http_address) as browser:
        check_messagepack(browser, rng)
        check_gzip(browser, rng)
        check_zlib(browser, rng)
        check_limits(browser)
        check_diff(browser, rng)


@case(timeout=300)
def each_format_is_shown_as_text_in_values_rows_and_diffs(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    values = {"django": zlib.compress(pickle.dumps(python_session())), "php": php(env, PHP_SESSION),
              "report": zstd(json.dumps({"text": prose(random.Random(1), 9000).decode()}).encode()),
              "with-dictionary": ZSTD_MAGIC + b"\x21\x07\x01\x09\0\0a"}
    send(server, *(["SET", name, value] for name, value in values.items()),
         *(["HSET", "all", name, value] for name, value in values.items()))
    for image in b"nginx:1.25", b"nginx:1.27":
        etcd.post(server, "kv/put", {"key": b"/registry/pods/web-0", "value": pod(image)})
    with opened(env, "http://%s/keys.html" % server.http_address) as browser:
        def expect_view(name: str, *texts: tuple[str, str]) -> None:
            for place, text in texts:
                browser.wait(HAS_TEXT, "#value " + place, text, seconds=60)
            expect(not browser.run("return !!document.querySelector('#value img')"), "no markup")
            take_pictures(env, browser, "decoded-" + name)

        browser.run("location.hash = 'key=django'")
        expect_view("pickle", (".tabs", "zlib › pickle"), ("pre", '"id": %d' % (2**64 + 1)),
                    ("pre", "Zoë <img src=x>"), ("pre", '(2, decimal.Decimal("4.50"))'))
        browser.run("location.hash = 'key=php'")
        expect_view("php", (".tabs", "PHP session"), ("pre", '"user": App\\User {'),
                    ("pre", "<img src=x>"))
        browser.run("location.hash = 'key=with-dictionary'")
        expect_view("dictionary", (".warning", "needs dictionary 7"))
        browser.run("location.hash = 'key=all'")
        click_link(browser, "#value .rows", "zstd")
        expect_view("rows", (".rows", "no preview"), (".detail", '"text": "'))
        browser.run("location.hash = 'db=etcd&key=/registry/pods/web-0'")
        expect_view("diff", (".diff del", '2: "nginx:1.25"'), (".diff ins", '2: "nginx:1.27"'),
                    (".rows", '"kind":"Pod"'))
        click_link(browser, "#value", "open")
        expect_view("kubernetes", (".tabs", "k8s protobuf"), ("> pre", '"namespace": "default"'))


if __name__ == "__main__":
    run()
