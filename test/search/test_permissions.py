"""A user may use an index only if it may read every key that the index can cover."""

import os
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import native
import resp
from cluster import Environment, Server
from indexes import (CALL_IN_SCRIPT, DROPINDEX_NUMBER, expect_error, expect_reply, native_search,
                     send, succeed)
from tap import case, expect, expect_equal, run


def prepare(server: Server, rules: str = "+@all ~mine:*") -> resp.Connection:
    """Returns the administrator's connection."""
    admin = resp.Connection(server.client_address)
    succeed(admin, "FT.CREATE mine PREFIX 1 mine: SCHEMA t TAG", "HSET mine:1 t a",
            "FT.CREATE both PREFIX 2 mine: other: SCHEMA t TAG", "HSET other:1 t secret",
            "FT.ALIASADD theirs both", "FT.SEARCH mine *", "FT.SEARCH both *",
            "ACL SETUSER ann on nopass " + rules)
    return admin


def log_in(server: Server) -> resp.Connection:
    client = resp.Connection(server.client_address)
    succeed(client, "AUTH ann any")
    return client


def outcome(reply: Any) -> str:
    return reply.code if isinstance(reply, resp.Error) else "allowed"


def outcomes(client: resp.Connection, line: str) -> set[str]:
    """Sends the request alone, in transactions with and without a write, and in a script."""
    [alone] = send(client, "MULTI", line, "EXEC")[-1]
    with_write, _ = send(client, "MULTI", line, "INCR mine:n", "EXEC")[-1]
    others = send(client, line, f"EVAL '{CALL_IN_SCRIPT}' 0 {line}")
    return set(map(outcome, (alone, with_write, *others)))


@case()
def every_read_is_checked_however_it_is_sent(env: Environment) -> None:
    cluster = env.cluster()
    prepare(cluster.wait_settled())
    for server in cluster.wait_leader(), cluster.followers()[0]:
        client = log_in(server)
        for line in ("FT.SEARCH %s *", "FT.AGGREGATE %s *", "FT.INFO %s", "FT.TAGVALS %s t",
                     "FT.SYNDUMP %s"):
            for index, wanted in ("mine", "allowed"), ("both", "NOPERM"), ("theirs", "NOPERM"):
                expect_equal(outcomes(client, line % index), {wanted}, line % index)
        large = ("*", "INKEYS", 20, *20 * ["k" * 60000])
        expect_equal([outcome(client.ask("FT.SEARCH", index, *large))
                      for index in ("mine", "both")], ["allowed", "NOPERM"], "a large request")
        admin = resp.Connection(server.client_address)
        cursor = send(admin, "FT.AGGREGATE both * LOAD 1 t WITHCURSOR COUNT 1")[0][1]
        for index in "mine", "both":
            expect(outcome(client.ask("FT.CURSOR", "READ", index, cursor)) != "allowed", "a cursor")
        succeed(admin, f"FT.CURSOR READ both {cursor}")


@case()
def every_change_is_checked_and_all_servers_agree(env: Environment) -> None:
    cluster = env.cluster()
    admin = prepare(cluster.wait_settled(), "+@all ~mine:* %R~shared:*")
    client = log_in(cluster.followers()[0])
    succeed(client, "FT.CREATE shared PREFIX 1 shared: SCHEMA t TAG")
    for line in ("FT.CREATE i SCHEMA t TAG", "FT._CREATEIFNX i PREFIX 1 mine SCHEMA t TAG",
                 "FT.CREATE theirs PREFIX 1 mine: SCHEMA t TAG", "FT.ALTER both SCHEMA ADD u TAG",
                 "FT.DROPINDEX both", "FT._DROPIFX theirs", "FT.ALIASADD a both",
                 "FT.ALIASUPDATE theirs mine", "FT.ALIASDEL theirs", "FT.DROPINDEX shared DD",
                 "FT.DROP shared", "FT.SYNUPDATE theirs g a", "FT._SYNREPLACE both"):
        expect_equal(outcomes(client, line), {"NOPERM"}, line)
    succeed(client, "FT.ALTER mine SCHEMA ADD u TAG", "FT.ALIASADD a mine",
            "FT.SYNUPDATE shared g a", "FT._SYNREPLACE shared",
            "FT.ALIASUPDATE a shared", "FT.ALIASDEL a", "FT.DROPINDEX shared",
            f"EVAL '{CALL_IN_SCRIPT}' 0 FT.DROPINDEX mine DD")
    expect_equal(send(admin, "FT._LIST", "FT.SEARCH theirs * NOCONTENT"),
                 [[b"both"], [1, b"other:1"]])
    cluster.wait_equal()


@case()
def one_selector_must_allow_the_command_and_all_prefixes(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    admin = prepare(server)
    for wanted, all_rules in (
            ("allowed", ("+@search ~*", "+@read %R~*", "+ft.search %R~m* ~other:*",
                         "+get ~x (+ft.search ~mine:* ~other:*)", "+ft.search|both ~m* ~o*")),
            ("NOPERM", ("+@all", "+@all %W~*", "+@all -@search ~*", "+@all ~mine:* ~other:1",
                        "+@all ~mine:* ~other:?*", "+@all ~mine:* ~other:*1", "+@all ~both",
                        "+ft.search ~mine:* (+get ~*)", "+@all ~mine:* (+@all ~other:*)",
                        "+ft.search|mine ~* (+ft.search ~mine:*)"))):
        for rules in all_rules:
            succeed(admin, "ACL SETUSER ann reset on nopass " + rules)
            expect_equal(outcome(log_in(server).ask("FT.SEARCH", "both", "*")), wanted, rules)


@case()
def denials_are_in_the_acl_log(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    admin = prepare(server)
    send(log_in(server), "FT.SEARCH mine *", "FT.SEARCH missing *", "FT.SEARCH both *",
         f"EVAL '{CALL_IN_SCRIPT}' 0 FT.DROPINDEX theirs")
    expect_equal([entry[1:10:2] for entry in admin.ask("ACL", "LOG")],
                 [[1, b"key", b"lua", b"theirs", b"ann"],
                  [1, b"key", b"toplevel", b"both", b"ann"]])


@case()
def a_native_client_cannot_choose_its_key_rules(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    admin = prepare(server)
    with native.Connection(server.client_address) as connection:
        all_keys = native.sized(b"\3" + native.sized(b"*"))
        expect(b"secret" in connection.ask(native_search(b"both", pattern=all_keys)).data,
               "these rules allow all keys")
        connection.send(native.login_request(99, b"ann", b"any"))
        expect_equal(connection.receive().status, 0, "the login")
        for rules in None, b"", all_keys:
            search = native_search(b"both", pattern=rules)
            drop = native.command(native.CALL, number=DROPINDEX_NUMBER, pattern=rules,
                                  arguments=[b"both", b"DD"])
            for command in (search, native.command(native.READ_BATCH, commands=[search, search]),
                            drop, native.command(native.BATCH, commands=[drop, drop])):
                reply = connection.ask(command)
                expect(b"NOPERM" in reply.data and b"secret" not in reply.data, "a denial", reply)
            reply = connection.ask(native_search(b"mine", pattern=rules))
            expect(b"mine:1" in reply.data, "its own index", reply)
    expect_reply(admin, "DBSIZE", 2)


@case()
def a_lagging_follower_uses_neither_old_rules_nor_old_aliases(env: Environment) -> None:
    cluster = env.cluster()
    admin = prepare(cluster.wait_settled(), "+@all ~* &*")
    follower = cluster.followers()[0]
    succeed(admin, "FT.ALIASADD a mine")
    for change, index in (("ACL SETUSER ann resetkeys ~mine:*", "both"),
                          ("FT.ALIASUPDATE a both", "a")):
        reader, writer = log_in(follower), log_in(follower)
        succeed(reader, f"FT.SEARCH {index} *")
        follower.pause()
        succeed(admin, change)
        reader.send(resp.encode("FT.SEARCH", index, "*"))
        writer.send(resp.encode("FT.DROPINDEX", index, "DD"))
        follower.resume()
        for reply in reader.receive(), writer.receive():
            expect(outcome(reply) in ("NOPERM", "TRYAGAIN"), "a denial after " + change, reply)
        expect_error(reader, f"FT.SEARCH {index} *", "NOPERM")
    expect_reply(admin, "DBSIZE", 2)


if __name__ == "__main__":
    run()
