"""How synonyms are stored, listed and removed."""

import os
import random
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from indexes import CALL_IN_SCRIPT, expect_error, expect_reply, send, succeed
from tap import case, expect, expect_equal, run


def connect(env: Environment) -> resp.Connection:
    client = resp.Connection(env.cluster(size=1).wait_settled().client_address, timeout=60)
    succeed(client, "FT.CREATE i SCHEMA t TEXT", "FT.ALIASADD a i")
    return client


def dump(client: resp.Connection, index: str = "i") -> dict[str, str]:
    reply: list[Any] = client.ask("FT.SYNDUMP", index)
    return {term.decode(): b" ".join(groups).decode()
            for term, groups in zip(reply[::2], reply[1::2], strict=True)}


@case()
def a_dump_lists_each_term_once_with_its_groups(env: Environment) -> None:
    client = connect(env)
    expect_reply(client, "FT.SYNDUMP i", [])
    succeed(client, "FT.SYNUPDATE i Two Sofa couch SOFA", "FT.SYNUPDATE a One sofa Étage",
            "FT.SYNUPDATE i Two skipinitialscan couch settee", "FT.SYNUPDATE i No SKIPINITIALSCAN")
    expect_equal(dump(client, "a"),
                 {"couch": "Two", "settee": "Two", "sofa": "One Two", "Étage": "One"})
    succeed(client, "HELLO 3")
    expect_equal(dict(client.ask("FT.SYNDUMP", "i"))[b"sofa"], [b"One", b"Two"], "RESP3")
    for line in "FT.SYNDUMP j", "FT.SYNUPDATE j g a":
        expect_error(client, line, "no such index")


@case()
def synonyms_last_as_long_as_their_index(env: Environment) -> None:
    client = connect(env)
    for drop in "FT.DROPINDEX a", "FT.DROP i", "FLUSHDB":
        succeed(client, "FT.SYNUPDATE i g x", "FT.ALTER i SCHEMA ADD u TAG")
        expect_equal(dump(client), {"x": "g"}, "after FT.ALTER")
        succeed(client, drop)
        expect_reply(client, "KV.INDEXES", [])
        succeed(client, "FT.CREATE i SCHEMA t TEXT")
        expect_equal(dump(client), {}, "after " + drop)


@case()
def a_replacement_removes_the_other_synonyms_and_ignores_aliases(env: Environment) -> None:
    client = connect(env)
    succeed(client, "FT.SYNUPDATE i g x y", "FT._SYNREPLACE i h Z g y h z", "FT._SYNREPLACE a")
    expect_error(client, "FT._SYNREPLACE i g x h", "one term")
    expect_error(client, "FT._SYNREPLACE a g x", "alias")
    expect_equal(dump(client), {"y": "g", "z": "h"})
    succeed(client, "FT._SYNREPLACE i", "FT._SYNREPLACE missing")
    expect_equal((dump(client), len(client.ask("KV.INDEXES"))), ({}, 2))


@case()
def the_listed_commands_recreate_the_synonyms(env: Environment) -> None:
    client = connect(env)
    succeed(client, "FT._SYNREPLACE i g z g '' '' z h z h skipinitialscan alone skipinitialscan")
    before, commands = dump(client), client.ask("KV.INDEXES")
    succeed(client, "FLUSHALL")
    expect_equal(set(client.pipeline(commands)), {b"OK"}, "the commands")
    expect_equal((dump(client), client.ask("KV.INDEXES")), (before, commands))


@case(timeout=60)
def an_update_beyond_a_limit_changes_nothing(env: Environment) -> None:
    client = connect(env)
    terms = [f"{number:0500}" for number in range(2100)]
    succeed(client, "FT.SYNUPDATE i g " + " ".join(terms[:2000]))
    expect_error(client, "FT.SYNUPDATE i g " + " ".join(terms[2000:]), "1048576 bytes")
    expect_error(client, f"FT.SYNUPDATE i g x {'y' * 501}", "500 bytes")
    expect_error(client, f"FT.SYNUPDATE i {'g' * 501} x", "500 bytes")
    succeed(client, "CONFIG SET command-time-limit 2ms")
    expect_error(client, "FT.SYNUPDATE i h " + " ".join(terms[:1000]), "too much work")
    succeed(client, "CONFIG SET command-time-limit 60000")
    expect_equal(list(dump(client)), terms[:2000], "the terms")


@case(timeout=60)
def the_work_of_an_update_does_not_depend_on_the_other_synonyms(env: Environment) -> None:
    client = connect(env)
    succeed(client, "FT.SYNUPDATE i g " + " ".join(f"{number:0500}" for number in range(2000)),
            "HSET key t sofa", "CONFIG SET command-time-limit 2ms", "FT.SYNUPDATE i h sofa couch",
            "CONFIG SET command-time-limit 60000")
    expect_reply(client, "FT.SEARCH i couch NOCONTENT", [1, b"key"])


@case(timeout=60)
def a_long_list_has_the_order_and_content_of_a_short_one(env: Environment) -> None:
    cluster = env.cluster()
    client = resp.Connection(cluster.followers()[0].client_address, timeout=60)
    succeed(client, "FT.CREATE i SCHEMA t TEXT")
    wanted: dict[bytes, set[bytes]] = {}

    def word(size_max: int) -> bytes:
        return bytes(random.choices(b"\0\1a\xff", k=random.randint(0, size_max)))

    for _ in range(400):
        group, terms = word(2), [word(5) for _ in range(3)]
        update = "FT.SYNUPDATE", "i", group, *terms
        client.pipeline(random.choice([[update], [("MULTI",), update, ("EXEC",)],
                                       [("EVAL", CALL_IN_SCRIPT, 0, *update)]]))
        for term in terms:
            wanted.setdefault(term, set()).add(group)
    expect(sum(map(len, wanted.values())) > 300, "the list is long")
    env.client(cluster, "snapshot").check_returncode()
    cluster.stop()
    cluster.start()
    cluster.wait_leader()
    for address in cluster.client_addresses:
        expect_equal(resp.ask(address, "FT.SYNDUMP", "i"),
                     [part for term in sorted(wanted) for part in (term, sorted(wanted[term]))])
    cluster.wait_equal()


@case()
def synonyms_reach_all_servers_and_survive_a_restart(env: Environment) -> None:
    cluster = env.cluster()
    client = resp.Connection(cluster.followers()[0].client_address)
    succeed(client, "FT.CREATE i SCHEMA t TEXT", "FT.SYNUPDATE i g SKIPINITIALSCAN x")
    env.client(cluster, "snapshot").check_returncode()
    send(client, """EVAL "redis.call('FT.SYNUPDATE', 'i', 'h', 'SKIPINITIALSCAN', 'x')" 0""")
    cluster.stop()
    cluster.start()
    cluster.wait_leader()
    for address in cluster.client_addresses:
        expect_equal(dump(resp.Connection(address)), {"x": "g h"}, address)
    cluster.wait_equal()


if __name__ == "__main__":
    run()
