"""The key browser's decoders under Node.js, compared with the programs that write their formats."""

import ast
import collections
import datetime
import decimal
import gzip
import json
import os
import pickle
import random
import struct
import sys
import uuid
import zlib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

from cluster import Environment
from formats import (COMPRESSED, PHP_SESSION, PREVIEW_SIZE, RAW, ZSTD_MAGIC, Account, decode,
                     kubernetes, message, output_of, php, pod, prose, python_session, zstd,
                     zstd_block, zstd_frame)
from tap import case, expect, expect_equal, run

PROTOCOLS = range(6)
PYTHON_VALUES = [
    ([0, 255, 65535, -1, -2**31, 2**64 + 1, -2**200], None), ([None, True, False], None),
    ([1.0, -0.0, 0.1, 1e100, float("-inf"), float("nan")], "[1.0,-0.0,0.1,1e+100,-inf,nan]"),
    ("é€😀\\u0041\n\0", r'"é€😀\\u0041\n\u0000"'), ([(), (1, 2), (1, 2, 3), (1, 2, 3, 4)], None),
    ([b"", b"text", b"\x00\xff"], '[b"",b"text",bin(00ff)]'),
    (bytearray(b"ab"), 'bytearray(b"ab")'), ({1: {(2, 3): []}}, None),
    ([{1}, frozenset([2])], "[set([1]),frozenset([2])]"),
    (datetime.datetime(2024, 2, 29, 13, 5, 9, 250),
     'datetime.datetime("2024-02-29T13:05:09.000250")'),
    (datetime.datetime(1999, 1, 2, tzinfo=datetime.timezone(-datetime.timedelta(hours=3.5))),
     'datetime.datetime("1999-01-02T00:00:00-03:30")'),
    (datetime.date(2024, 12, 31), 'datetime.date("2024-12-31")'),
    (datetime.time(23, 59, fold=1), 'datetime.time("23:59:00")'),
    (datetime.timedelta(1, 2), "datetime.timedelta(1,2,0)"),
    (decimal.Decimal("4.50"), 'decimal.Decimal("4.50")'),
    (uuid.UUID(int=2**100), 'uuid.UUID("00000010-0000-0000-0000-000000000000")'),
    (collections.OrderedDict(b=1, a=2), 'collections.OrderedDict{"b":1,"a":2}'),
    (collections.deque([1, 2]), "collections.deque[1,2]"),
    (Account(id=1), 'formats.Account{"id":1}'), ([len], "[len]"),
]
# What Python 2, a special pickler or an attacker writes.
OTHER_PICKLES = {
    b"cos\nsystem\np0\n(Vdate\ntR.": 'os.system("date")',
    b"(dp1\nS'a\\n\\xc3\\xa9\\''\np2\nL5L\ns.": '{"a\\né\'":5}',
    b"]q\x01(U\x01aT\x01\0\0\0be.": '["a","b"]',
    b"(I1\nim\nC\np0\n(I2\nI3\ntb.": "m.C(1).state((2,3))",
    b"\x80\x02(cm\nC\nK\x01o.": "m.C(1)", b"\x80\x02K\x012\x86N0(N1.": "(1,1)",
    b"\x80\x04cm\nC\n)}\x8c\x01aK\x01s\x92.": 'm.C().keywords({"a":1})',
    b"\x80\x05(Pa\nK\x01Q\x82\x07\x97\x98l.":
        '[persistent_id("a"),persistent_id(1),extension(7),out_of_band_buffer()]',
    b"\x80\x04\x8c\x03a\"{\x8c\x01b\x93.": r'"a\"{.b"',
}
PHP_VALUES = {
    "null": "null", "false": "false", "PHP_INT_MIN": str(-2**63), r'"é\";\n"': r'"é\";\n"',
    "[1.0, 0.1, -0.0, 1e100, -INF, NAN]": "[1.0,0.1,-0.0,1.0E+100,-INF,NAN]",
    r'"\xff\x00"': "bin(ff00)", "[[], [1 => 2], ['a' => 1, 0 => 2]]": '[[],{1:2},{"a":1,0:2}]',
    "new User": r'App\User{private "App\\Model::id":1,"name":"Zoë",protected "roles":[],'
                'private "id":2}',
    "[Suit::Hearts, Suit::Hearts]": r'[enum("App\\Suit::Hearts"),enum("App\\Suit::Hearts")]',
    r"[$a = new \stdClass, $a, $b = (object) ['b' => 1], $b]":
        '[stdClass{},stdClass{},stdClass{"b":1},stdClass{"b":1}]',
    r"(function () { $n = 5; $m = 6; return [&$n, &$n, &$m, &$m]; })()": "[5,5,6,6]",
    r"(function () { $a = new \stdClass; $a->self = $a; return ['a' => $a]; })()":
        '{"a":stdClass{"self":ref("$.a")}}',
    r"[new Legacy, $a = new \stdClass, $a]": r'[App\Legacy("a:1:{i:0;i:1;}"),stdClass{},ref(5)]',
}
POD = """{
  "apiVersion": "v1",
  "kind": "Pod",
  "metadata": {
    "name": "web-0",
    "namespace": "default",
    "generation": 3,
    "creationTimestamp": "2023-11-14T22:13:20Z",
    "labels": {
      "app": "web",
      "tier": ""
    },
    "ownerReferences": [
      {
        "kind": "StatefulSet",
        "name": "web",
        "controller": true
      }
    ],
    "finalizers": [
      "example.com/keep"
    ],
    "managedFields": [
      {
        "manager": "kubelet",
        "time": "2023-11-14T22:13:20Z",
        "fieldsV1": json({"f:spec": {"f:a": {}}})
      }
    ]
  },
  2: {
    2: [
      {
        1: "web",
        2: "nginx:1.27"
      },
      {
        1: "log",
        2: "tail"
      }
    ],
    3: "Always"
  }
}"""
NOT_ENCODED = [
    b"Jones.", b"Mrs.", b"Good luck.", b"N.", b"(a).", b"].", b"Very\ngood\n.", b"Union.",
    b"cat\ndog\n.", b"x^2 + y^2", b"HK$ 100", b"hb", b"(S)", b"x\x9c", b"x\x9c\xff\xff",
    b"a:b", b"i:5", b"i:5;x", b"s:2:\"abc\";", b"a:2:{i:0;i:1;}", b"a:1:{N;N;}", b"a:1:{i:0;r:9;}",
    b"b:2;", b"a|b", b"name|s:text", b"a|i:1;b", b"k8s", b"k8s\0", b"k8s\0text",
    b"k8s:enc:aescbc:v1:key:\x01\x02",
    b"\x80\x06N.", b"\x80\x04N.x", b"\x80\x04NN.", b"\x80\x04h\x00.", b"\x80\x04(N.", b"\x80\x04.",
    b"P*M\x18\0\0\0\0\x04\x22\x4d\x18",
]


def random_document(rng: random.Random, depth: int) -> object:
    if depth == 0:
        return rng.choice([None, True, rng.randint(-2**63, 2**63 - 1), rng.randrange(300), 0.25,
                           "é\\\";}\n" * rng.randrange(60)])
    children = [random_document(rng, rng.randrange(depth)) for _ in range(rng.randint(1, 5))]
    return children if rng.random() < 0.5 else {"k%d" % n: one for n, one in enumerate(children)}


def expect_texts(env: Environment, layers: str, pairs: list[tuple[bytes, str]]) -> None:
    for (value, text), found in zip(pairs, decode(env, [value for value, _ in pairs])):
        expect_equal(found and (found.layers, found.line.decode(), found.problem),
                     (layers, text, ""), repr(value))


@case(timeout=60)
def pickles_of_every_protocol_show_their_values(env: Environment) -> None:
    shared, large = [1], list(range(100))
    cycle: dict = {"a b": []}
    cycle["a b"].append(cycle["a b"])
    values = PYTHON_VALUES + [
        ([shared, shared], "[[1],[1]]"), (cycle, '{"a b":[ref("$[a b]")]}'),
        ({"a": [large], "b": large}, '{"a":[%s],"b":ref("$.a[0]")}' % str(large).replace(" ", ""))]
    expect_texts(env, "pickle", [
        (pickle.dumps(value, protocol), text or repr(value).replace(" ", ""))
        for value, text in values for protocol in PROTOCOLS] + list(OTHER_PICKLES.items()) +
        [(pickle.dumps(-2**9000 - 1), hex(-2**9000 - 1)), (pickle.dumps(None), "None")])
    documents = [random_document(random.Random(random.random()), 4) for _ in range(60)]
    documents += [{n: str(n) for n in range(2500)}] * len(PROTOCOLS)
    found = decode(env, [pickle.dumps(one, at % 6) for at, one in enumerate(documents)])
    expect_equal([ast.literal_eval(one.indented) for one in found], documents)


@case(timeout=60)
def php_values_and_sessions_show_their_values(env: Environment) -> None:
    values = php(env, "".join('echo bin2hex(serialize(%s)), " ";' % code for code in PHP_VALUES))
    expect_texts(env, "PHP", [(bytes.fromhex(digits), text) for digits, text in
                              zip(values.decode().split(), PHP_VALUES.values(), strict=True)])
    user = PHP_VALUES["new User"]
    expect_texts(env, "PHP session", [(
        php(env, PHP_SESSION),
        '{"user":%s,"cart":{"tea":2,"total":9.5},"owner":%s,' % (user, user) +
        r'"flash":["<img src=x>"],"suit":enum("App\\Suit::Hearts")}')])
    documents = [random_document(random.Random(random.random()), 4) for _ in range(60)]
    value = php(env, "echo serialize(json_decode(stream_get_contents(STDIN), true));",
                json.dumps(documents).encode())
    expect_equal(json.loads(decode(env, [value])[0].indented), documents)


@case(timeout=60)
def kubernetes_objects_show_metadata_by_name_and_the_rest_by_number(env: Environment) -> None:
    expect_equal(decode(env, [pod(b"nginx:1.27")])[0].indented, POD)
    numbers = message((2, -1), (3, 2**63 - 1)) + b"\x25\1\0\0\0\x29" + struct.pack("<d", 1)
    long_name = message((1, b"n" * 40))  # Its tag and length are text, too.
    expect_texts(env, "k8s protobuf", [
        (kubernetes(kind, content), '{"apiVersion":"v1","kind":"%s",%s}' % (kind.decode(), text))
        for kind, content, text in (
            (b"A", numbers, "2:-1,3:%d,4:fixed32(0x00000001),5:fixed64(0x3ff0000000000000)"
             % (2**63 - 1)),
            (b"A", message((2, b"hi"), (3, b"\xff\0"), (4, b""), (5, long_name), (6, b"\nline")),
             '2:"hi",3:bin(ff00),4:"",5:{1:"%s"},6:"\\nline"' % ("n" * 40)),
            (b"A", message((1, message((1, 5), (11, 6), (99, b"new")))),
             '"metadata":{"name":5,"labels":[6],99:"new"}'),
            (b"PodList", message((1, message((2, b"7")))), '1:{2:"7"}'),
            (b"A", b"{}", '"raw":"{}"'))])


def zstd_contents(rng: random.Random) -> list[bytes]:
    """Between them, they make zstd use each kind of block, literals and table."""
    noise = rng.randbytes(2000)
    records = b"".join(b'{"id":%d,"score":%d}\n' % (n, rng.randrange(999)) for n in range(9000))
    return [b"", b"a", b"a" * 300_000, rng.randbytes(300), records, prose(rng, 200),
            prose(rng, 5000), prose(rng, 280_000), bytes(rng.choices(range(5), k=3000)),
            bytes(rng.choices(range(200), range(200), k=20_000)), noise + bytes(140_000) + noise,
            b"".join(noise[:20] + bytes([n]) for n in range(256))]


@case(timeout=120)
def zstd_frames_give_what_was_compressed(env: Environment) -> None:
    contents = zstd_contents(random.Random(random.random()))
    paths = [os.path.join(env.folder, "content-%d" % at) for at in range(len(contents))]
    for path, content in zip(paths, contents):
        with open(path, "wb") as file:
            file.write(content)
    pairs = []
    for options in (["--fast=5"], ["-1", "--no-check"], ["-3", "--no-content-size"], ["-19"],
                    ["-9", "--no-check", "--no-content-size", "--zstd=wlog=10"]):
        pairs += [(zstd(b"", *options, path), content) for path, content in zip(paths, contents)]
    skippable = b"\x53\x2a\x4d\x18\x02\0\0\0ab"
    pairs.append((skippable + zstd(b"one ") + skippable + zstd(b"two"), b"one two"))
    # The program rarely writes these: a repeated literal, 32,769 sequences in a block, and a match
    # at the previous offset minus 1.
    frame = zstd_frame(zstd_block(RAW, b"abcdefgh") + b"".join(
        zstd_block(COMPRESSED, block) for block in (
            b"\x09z\0", b"\0\xff\x01\x01\x54\0\0\0\x01", b"\x18xyz\x01\x54\0\x01\0\x03")))
    pairs.append((frame, zstd(frame, "-d")))
    pairs += [(zstd(contents[3][:size]), contents[3][:size]) for size in range(1, 70, 3)]
    for at, found in enumerate(decode(env, [value for value, _ in pairs])):
        expect(found.line == pairs[at][1] and not found.problem, "frame", at, found.problem)


@case(timeout=60)
def zstd_says_why_it_cannot_decompress(env: Environment) -> None:
    content = prose(random.Random(1), 60_000)
    sample, dictionary = (os.path.join(env.folder, name) for name in ("sample", "dictionary"))
    with open(sample, "wb") as file:
        file.write(content)
    output_of("zstd", "--train-fastcover=k=200,d=8", "-B500", "--maxdict=4000", "--dictID=70000",
              sample, "-o", dictionary)
    whole = zstd(content[:3000])
    problems = {
        zstd(content[:3000], "-D", dictionary): "needs dictionary 70000",
        zstd(content[:3000], "-D", dictionary, "--no-dictID"): "or needs a dictionary",
        whole[:-4] + bytes(4): "checksum does not match", whole[:-1]: "truncated",
        whole + b"more": "trailing bytes", ZSTD_MAGIC: "truncated",
        ZSTD_MAGIC + b"\x20\x02" + zstd_block(RAW, b"a", is_last=True): "corrupt"}
    for found, problem in zip(decode(env, list(problems)), problems.values()):
        expect(found.layers == "zstd" and problem in found.problem, problem, found.problem)


@case(timeout=60)
def layers_are_decoded_in_turn(env: Environment) -> None:
    def in_php_string(value: bytes) -> bytes:
        return b's:%d:"%s";' % (len(value), value)

    array, pickled = b"a:1:{i:0;i:7;}", pickle.dumps([7])
    small_window = zlib.compressobj(wbits=9)
    values = {
        **{zlib.compress(pickled, level): "zlib pickle" for level in (0, 1, 4, 6, 9)},
        small_window.compress(b"[7]") + small_window.flush(): "zlib JSON",
        zstd(b"\x91\xcc\x07"): "zstd MessagePack", gzip.compress(array): "gzip PHP",
        zstd(zlib.compress(gzip.compress(pickled))): "zstd zlib gzip pickle",
        in_php_string(array): "PHP PHP", pickle.dumps(zlib.compress(b"[7]")): "pickle zlib JSON"}
    expect_equal([(one.layers, one.line, one.problem) for one in decode(env, list(values))],
                 [(layers, b"[7]", "") for layers in values.values()])


@case(timeout=60)
def a_preview_shows_the_beginning_and_a_truncated_value_is_not_decoded(env: Environment) -> None:
    array = b'a:2:{s:4:"user";O:1:"U":1:{s:2:"id";d:0.5;}i:0;a:1:{i:0;C:1:"L":1:{x}}}'
    wholes = [(pickle.dumps(python_session(), protocol), 40) for protocol in PROTOCOLS]
    wholes += [(array, 16), (b"user|" + array, 10), (pod(b"nginx"), 15)]
    starts, sizes = map(list, zip(*((whole[:size], len(whole)) for whole, first in wholes
                                    for size in range(first, len(whole)))))
    for value, found in zip(starts, decode(env, starts, sizes)):
        expect(found and found.line.startswith((b'{"user":', b'{"apiVersion":"v1","kind":"Pod"'))
               and b"..." in found.line and found.problem, "preview", value, found)
    # Protobuf has no end marker, so the envelope may end after each of its first three fields.
    expect_equal([found.layers for found in decode(env, starts) if found], ["k8s protobuf"] * 3)
    content = prose(random.Random(1), 300_000)
    starts = [zlib.compress(content)[:PREVIEW_SIZE], zstd(content)[:65536],
              zstd(content)[:PREVIEW_SIZE]]
    expect_equal([(found.line, "limit" in found.problem)
                  for found in decode(env, starts, [100_000] * 3, PREVIEW_SIZE)],
                 [(content[:PREVIEW_SIZE], True)] * 2 + [(b"", True)])


@case(timeout=60)
def text_and_random_bytes_are_not_mistaken_for_a_format(env: Environment) -> None:
    rng = random.Random(103)
    expect_equal([value for value, found in zip(NOT_ENCODED, decode(env, NOT_ENCODED)) if found],
                 [])
    texts = [bytes([first]) + prose(rng, rng.randrange(12)) + b"." for first in range(32, 127)
             for _ in range(3)]
    texts += [bytes([first, second]) + prose(rng, 100) for first in b"(8HXhx" for second in
              range(32, 127)]
    noise = [start + rng.randbytes(rng.choice([14, 30, 200])) for _ in range(300)
             for start in (b"", b"x\x9c", b"\x80\x04", b"(", b"k8s\0", b"s:")]
    for values, sizes in (texts + noise, None), (texts, [5000] * len(texts)):
        expect_equal([value for value, found in zip(values, decode(env, values, sizes))
                      if found and found.layers != "MessagePack"], [])


if __name__ == "__main__":
    run()
