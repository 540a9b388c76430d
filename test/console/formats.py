"""What the tests of the key browser's decoders share: Node.js to run them, and encoded values."""

import base64
import collections
import datetime
import decimal
import glob
import json
import os
import random
import shutil
import subprocess
import uuid
from typing import Any, NamedTuple

from cluster import Environment
from tap import Skip, expect

HERE = os.path.dirname(os.path.abspath(__file__))
PAGES = os.path.join(HERE, "../../src/console/pages")
LIMIT = 2 * 1024 * 1024
PREVIEW_SIZE = 1024
ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
RAW, RLE, COMPRESSED = range(3)


class Decoded(NamedTuple):
    layers: str
    line: bytes
    indented: str
    problem: str
    cpu_s: float


def output_of(*command: str, stdin: bytes = b"") -> bytes:
    if shutil.which(command[0]) is None:
        raise Skip("%s is not installed" % command[0])
    done = subprocess.run(command, input=stdin, capture_output=True, check=False)
    expect(done.returncode == 0, "%s failed: %s" % (command[0], done.stderr.decode()))
    return done.stdout


def run_node(env: Environment, script: str, request: object, *arguments: str) -> Any:
    """Node.js loads the pages as modules only from a package, so they are copied into one."""
    pages = os.path.join(env.folder, "pages")
    if not os.path.exists(pages):
        os.mkdir(pages)
        for path in glob.glob(os.path.join(PAGES, "*.js")):
            shutil.copy(path, pages)
        with open(os.path.join(pages, "package.json"), "w", encoding="ascii") as file:
            json.dump({"type": "module"}, file)
    text = json.dumps(request, default=lambda value: base64.b64encode(value).decode())
    return json.loads(output_of("node", os.path.join(HERE, script), pages, *arguments,
                                stdin=text.encode()))


def decode(env: Environment, values: list[bytes], sizes: list[int] | None = None,
           limit: int = LIMIT) -> list[Any]:
    """Returns a Decoded or None for each value. With `sizes`, the values are previews."""
    results = run_node(env, "decode.js", [
        (value, size, limit) for value, size in zip(values, sizes or map(len, values))])
    return [one and Decoded(one[0], base64.b64decode(one[1]),
                            base64.b64decode(one[2]).decode(errors="replace"), *one[3:])
            for one in results]


def prose(rng: random.Random, size: int) -> bytes:
    words = [bytes(rng.choices(b"eeettaaoinshrdlu", k=rng.randint(2, 9))) for _ in range(300)]
    return b" ".join(rng.choices(words, k=size // 3 + 1))[:size]


# ---- zstd ----

def zstd(content: bytes, *options: str) -> bytes:
    return output_of("zstd", "--single-thread", "-c", *options, stdin=content)


def zstd_block(kind: int, content: bytes, size: int | None = None, is_last: bool = False) -> bytes:
    header = (len(content) if size is None else size) << 3 | kind << 1 | is_last
    return header.to_bytes(3, "little") + content


def zstd_frame(blocks: bytes) -> bytes:
    """With a window of 128 KiB, and without size and checksum."""
    return ZSTD_MAGIC + b"\x00\x38" + blocks + zstd_block(RAW, b"", is_last=True)


# ---- pickle ----

class Account:
    def __init__(self, **attributes: object) -> None:
        self.__dict__.update(attributes)


def python_session() -> dict:
    return {"user": Account(id=2**64 + 1, name="Zoë <img src=x>", roles={"admin"}),
            "since": datetime.datetime(2024, 2, 29, 13, 5, 9, tzinfo=datetime.UTC),
            "cart": collections.OrderedDict(tea=(2, decimal.Decimal("4.50"))),
            "token": uuid.UUID(int=2**100), "raw": b"\x00\xff", "seen": [1.5, None, True]}


# ---- PHP ----

PHP_CLASSES = r"""namespace App;
    enum Suit { case Hearts; }
    class Model { private $id = 1; }
    class User extends Model { public $name = "Zoë"; protected $roles = []; private $id = 2; }
    class Legacy implements \Serializable {
        function serialize() { return serialize([1]); }
        function unserialize($data) {}
    }"""
PHP_SESSION = """session_save_path($argv[1]); session_start(); $user = new User;
    $_SESSION = ["user" => $user, "cart" => ["tea" => 2, "total" => 9.5], "owner" => $user,
        "flash" => ["<img src=x>"], "suit" => Suit::Hearts];
    echo session_encode();"""


def php(env: Environment, code: str, stdin: bytes = b"") -> bytes:
    return output_of("php", "-d", "error_reporting=E_ERROR", "-r", PHP_CLASSES + code, env.folder,
                     stdin=stdin)


# ---- protobuf ----

def varint(number: int) -> bytes:
    number %= 2**64
    return bytes([number]) if number < 128 else bytes([128 | number % 128]) + varint(number >> 7)


def message(*fields: tuple[int, int | bytes]) -> bytes:
    return b"".join(varint(8 * number) + varint(value) if isinstance(value, int)
                    else varint(8 * number + 2) + varint(len(value)) + value
                    for number, value in fields)


def kubernetes(kind: bytes, content: bytes) -> bytes:
    return b"k8s\0" + message((1, message((1, b"v1"), (2, kind))), (2, content), (3, b""), (4, b""))


def pod(image: bytes) -> bytes:
    time = message((1, 1_700_000_000), (2, 0))
    metadata = message(
        (1, b"web-0"), (2, b""), (3, b"default"), (7, 3), (8, time),
        (11, message((1, b"app"), (2, b"web"))), (11, message((1, b"tier"), (2, b""))),
        (13, message((1, b"StatefulSet"), (3, b"web"), (6, 1))), (14, b"example.com/keep"),
        (17, message((1, b"kubelet"), (4, time), (7, message((1, b'{"f:spec":{"f:a":{}}}'))))))
    containers = [(2, message((1, b"web"), (2, image))), (2, message((1, b"log"), (2, b"tail")))]
    return kubernetes(b"Pod", message((1, metadata), (2, message(*containers, (3, b"Always")))))
