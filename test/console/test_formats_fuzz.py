"""The decoders of the pages stay within their limits on damaged values and on bombs. For a longer
run, set KVAPP_FUZZ_ROUNDS."""

import os
import pickle
import random
import struct
import sys
import zlib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

from browsing import pack
from cluster import Environment
from formats import (COMPRESSED, LIMIT, PHP_SESSION, RAW, RLE, ZSTD_MAGIC, decode, kubernetes,
                     message, php, pod, prose, python_session, run_node, zstd, zstd_block,
                     zstd_frame)
from tap import case, expect, run

ROUNDS = int(os.environ.get("KVAPP_FUZZ_ROUNDS", 3000))  # for each format
# Generous, for slow machines. A decoder with quadratic time would need many minutes.
CPU_TIME_MAX_S = 15
TOO_LARGE, TOO_DEEP = "limit of 2 MiB", "depth of 100"
MANY = 200_000


@case(timeout=120)
def mutated_values_cause_no_exception_and_stay_within_limits(env: Environment) -> None:
    rng = random.Random(random.random())
    session = php(env, PHP_SESSION)
    contents = [prose(rng, 150), prose(rng, 3000), bytes(rng.choices(range(5), k=400)), bytes(999)]
    samples = {
        "MessagePack": [pack({"a": [1, -2, "é" * 20, b"xy", 0.5, None], "b": {"c": 2**63}}),
                        bytes.fromhex("94d6ff6553f100ca3dcccccdc70cff" + "00" * 12 + "d5050102")],
        "pickle": [pickle.dumps(python_session(), protocol) for protocol in range(6)],
        "PHP": [session, php(env, "$a = [new User, new Legacy]; $a[] = &$a; echo serialize($a);")],
        "Kubernetes": [pod(b"nginx")],
        "RESP": [b"+OK\r\n*3\r\n:-1\r\n$4\r\na\r\nb\r\n%1\r\n,1.5\r\n~1\r\n#t\r\n-ERR no\r\n_\r\n",
                 b">2\r\n=6\r\ntxt:ab\r\n(1\r\n!1\r\nE\r\n$-1\r\n*0\r\n:9223372036854775807\r\n"],
        "zstd": [zstd(content, *options) for content in contents + [session]
                 for options in (["-1"], ["-12", "--no-check", "--zstd=wlog=10"])],
    }
    accepted = run_node(env, "fuzz_decoders.js", samples, str(rng.getrandbits(31)), str(ROUNDS))
    print("# accepted of %d: %s" % (ROUNDS, accepted))
    for name in samples:
        expect(ROUNDS / 50 < accepted[name] < ROUNDS, "both valid and invalid mutants of", name)


def expect_bounded(env: Environment, bombs: dict[str, tuple[bytes, str]]) -> None:
    """Each bomb has the problem that it must report, or "" if it must be shown completely."""
    for (name, (_, problem)), found in zip(bombs.items(),
                                           decode(env, [value for value, _ in bombs.values()])):
        expect(found is not None, "not decoded:", name)
        print("# %s: %.2f s, %d bytes" % (name, found.cpu_s, len(found.line)))
        expect(len(found.line) <= LIMIT and found.cpu_s < CPU_TIME_MAX_S, "limits of", name)
        expect(problem in found.problem and bool(problem) == bool(found.problem), name,
               found.problem)


@case(timeout=120)
def compression_bombs_stop_at_a_limit(env: Environment) -> None:
    run_of_128k = zstd_block(RLE, b"a", 128 * 1024)
    # One literal, with a Huffman table of 2,048 cells.
    large_table = zstd_block(COMPRESSED, b"\x12\x00\x02\x8a\xba\x98\x76\x54\x32\x10\x03\x00")
    layers = b"x"
    for _ in range(10):
        layers = zstd_frame(zstd_block(RAW, layers))
    expect_bounded(env, {
        "at the limit": (zstd(b"a" * LIMIT), ""),
        "above the limit": (zstd(b"a" * (LIMIT + 1)), TOO_LARGE),
        "24 GiB": (zstd_frame(run_of_128k * MANY), TOO_LARGE),
        "nested": (zstd(zstd_frame(run_of_128k * MANY * 5)), TOO_LARGE),
        "declared size": (ZSTD_MAGIC + b"\xc0\xff" + b"\xff" * 8 +
                          zstd_block(RAW, b"a", is_last=True), "corrupt"),
        "some tables": (zstd_frame(large_table * 1000), ""),
        "many tables": (zstd_frame(large_table * 130_000), "too many blocks"),
        "empty frames": (zstd(b"") * 150_000, "too many blocks"),
        "layers": (layers, "Only 3 layers"),
        "zlib": (zlib.compress(bytes(16 * LIMIT)), TOO_LARGE),
    })


@case(timeout=120)
def shared_and_deeply_nested_values_stop_at_a_limit(env: Environment) -> None:
    def pickled(program: bytes) -> bytes:
        return b"\x80\x04" + program + b"."

    def php_lists(depth: int) -> bytes:
        return b"a:1:{i:0;" * depth + b"N;" + b"}" * depth

    def messages(depth: int) -> bytes:
        content = message((2, 1))
        for _ in range(depth - 1):
            content = message((2, content))
        return kubernetes(b"A", content)

    long_string = b"X" + struct.pack("<I", 500_000) + b"a" * 500_000 + b"\x940"
    php_doubling = b'a:90:{i:0;O:1:"A":0:{}' + b"".join(
        b'i:%d;O:1:"A":2:{i:0;R:%d;i:1;R:%d;}' % (n, n + 1, n + 1) for n in range(1, 90)) + b"}"
    expect_bounded(env, {
        "pickle doubling": (pickled(b"N" + b"2\x86" * 99), ""),
        "pickle long string": (pickled(long_string + b"(" + b"h\0" * MANY + b"l"), TOO_LARGE),
        "pickle long name": (pickled(long_string + b"(" + b"h\0h\0\x93" * MANY + b"l"), TOO_LARGE),
        "pickle escapes": (pickle.dumps("\n" * 1_000_000), ""),
        "pickle long integer": (pickle.dumps(1 << 4_000_000), ""),
        "pickle depth 100": (pickled(b"N" + b"\x85" * 100), ""),
        "pickle depth 101": (pickled(b"N" + b"\x85" * 101), TOO_DEEP),
        "pickle tuples": (pickled(b"N" + b"\x85" * MANY), TOO_DEEP),
        "pickle calls": (pickled(b"N" + b")R" * MANY), TOO_DEEP),
        "pickle marks": (zlib.compress(pickled(b"](" * LIMIT)), TOO_DEEP),
        "pickle stack": (zlib.compress(pickled(b"]" * 2 * LIMIT)), TOO_DEEP),
        "PHP doubling": (php_doubling, ""),
        "PHP depth 100": (php_lists(100), ""), "PHP arrays": (php_lists(MANY), TOO_DEEP),
        "protobuf depth 100": (messages(100), ""), "protobuf messages": (messages(9000), TOO_DEEP),
        "protobuf fields": (kubernetes(b"A", b"\x12\x02\x08\x01" * 2 * MANY), TOO_LARGE),
        "MessagePack arrays": (b"\x91" * MANY + b"\x01", TOO_DEEP),
    })


if __name__ == "__main__":
    run()
