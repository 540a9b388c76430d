"""
Random JSON commands migrate from a real JSON module, and roll back to it. $KVAPP_TEST_JSON_MODULE
is the path of the module, such as libjson.so built from https://github.com/valkey-io/valkey-json.
$KVAPP_TEST_VALKEY is the server that loads it. Otherwise conda or one of its kind installs Valkey
from conda-forge into build-valkey.
"""

import json
import os
import random
import sys
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../types")]

import conda
import resp
from cluster import Cluster, Environment
from json_model import WRITES, Document, text_of
from migrating import PATIENCE_S, Migrate, Redis, expect_same, info, wait_committed
from tap import Skip, case, expect, expect_equal, run, wait_until

LATER_MS = 4_000_000_000_000
KEYS = 12
STEPS = 12  # for each document


def start(env: Environment) -> tuple[Redis, Cluster, Migrate]:
    module = os.environ.get("KVAPP_TEST_JSON_MODULE")
    if not module:
        raise Skip("KVAPP_TEST_JSON_MODULE is not set")
    server = (os.environ.get("KVAPP_TEST_VALKEY")
              or conda.install("valkey-server", "build-valkey", "valkey-server"))
    valkey, cluster = Redis(env, "--loadmodule", module, old_server=server), env.cluster(size=1)
    return valkey, cluster, Migrate(env, cluster, valkey.url).wait_for("caught up")


def may_crash_valkey(request: tuple[Any, ...]) -> bool:
    """valkey-json corrupts its memory if a write replaces or resizes nested matches."""
    paths = request[2::3] if request[0] == "JSON.MSET" else request[2:3]
    return (any(".." in path for path in paths)
            and not request[0].startswith(("JSON.NUM", "JSON.STR", "JSON.TOGGLE")))


def write_documents(address: str, count: int, is_valkey: bool = True) -> None:
    """The model only draws the commands. It continues from whatever the server made of them."""
    with resp.Connection(address, timeout=PATIENCE_S) as client:
        for _ in range(count):
            key, other = (f"document:{number}" for number in random.sample(range(KEYS), 2))
            document = Document(key, has_numbers=random.random() < 0.03)
            client.ask("JSON.SET", key, "$", text_of(document.holder[0]))
            for _ in range(STEPS):
                if random.random() < 0.2:
                    client.ask(*random.choice((
                        *[("PEXPIREAT", key, LATER_MS + random.randrange(1000))] * 3,
                        ("PERSIST", key), ("COPY", key, other, "REPLACE"), ("RENAME", other, key))))
                text = client.ask("JSON.GET", key)
                if not text:
                    break
                document.holder = [json.loads(text)]
                request = random.choice(WRITES)(document)[0]
                if not (is_valkey and may_crash_valkey(request)):
                    client.ask(*request)


def expect_replicated(valkey: Redis, cluster: Cluster) -> None:
    offset = int(info(cluster.running[0].client_address, "master_repl_offset"))
    wait_until(lambda: int(valkey.info("slave_repl_offset")) >= offset, PATIENCE_S, "the replica")
    expect(valkey.info("unexpected_error_replies") == "0", "errors", valkey.output()[-1500:])
    expect_same(valkey, cluster)


@case(timeout=900)
def random_commands_migrate_and_roll_back(env: Environment) -> None:
    valkey, cluster, migrate = start(env)
    for number in range(20):
        write_documents(valkey.address, 5)
        if number % 4 == 3:
            migrate.stop_quietly()
            write_documents(valkey.address, 3)
            migrate = Migrate(env, cluster, valkey.url).wait_for("caught up")
        wait_committed(valkey, cluster)
        expect_same(valkey, cluster)
    Migrate(env, cluster, valkey.url, "--cut-over").expect_exit(0, "json-empty-documents to keep")
    for _ in range(30):
        write_documents(cluster.running[0].client_address, 5, is_valkey=False)
        expect_replicated(valkey, cluster)
    Migrate(env, cluster, valkey.url, "--roll-back").wait_for("The source has all data")
    expect_same(valkey, cluster)
    write_documents(valkey.address, 10)
    Migrate(env, cluster, valkey.url, "--verify").expect_exit(0, " 0 differ")
    expect_same(valkey, cluster)
    expect_equal(valkey.info("sync_full"), "1", "full syncs")


@case(timeout=300)
def changes_of_large_documents_reach_any_name_and_depth(env: Environment) -> None:
    valkey, cluster, _ = start(env)
    Migrate(env, cluster, valkey.url, "--cut-over").expect_exit(0)
    padding = "p" * 2000
    writes: list[tuple[Any, ...]] = []
    for name in (*map(chr, range(128)), "a/b", "~0", "a.b", "a,b", "..", "[0]", "10", "'\"", "é",
                 " a ", "", "a\\", "?(@)"):
        path = f"$[{json.dumps(name)}]"
        writes += [("JSON.SET", "$", json.dumps({"padding": padding})),
                   ("JSON.SET", path, json.dumps([padding, 1, 2, 3, 4, 5])),
                   ("JSON.STRAPPEND", path + "[0]", json.dumps(name)),
                   ("JSON.DEL", path + "[2:4]"), ("JSON.DEL", path)]
    writes.append(("JSON.SET", "$", '{"a":[' * 62 + f'"{padding}"' + "]}" * 62))
    writes.append(("JSON.STRAPPEND", "$" + ".a[0]" * 62, '"deep"'))
    for verb, *arguments in writes:
        reply = resp.ask(cluster.running[0].client_address, verb, "k", *arguments)
        expect(not isinstance(reply, resp.Error), "the write", reply)
        expect_replicated(valkey, cluster)


if __name__ == "__main__":
    run()
