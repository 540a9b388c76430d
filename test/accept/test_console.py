"""Editing in Chromium, through `kvapp console`, on a cluster that requires client certificates."""
# packages: chromium chromium-driver etcd-client

import contextlib
import json
import os
import re
import ssl
import sys
import time
from collections.abc import Iterator
from typing import Any

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, "lib")]

import resp
from browsing import add_sessions, session_key
from cluster import CLIENT_OFFSET, HOST, Environment
from console import secure_console
from editing import DIALOG, HOLD_WRITES, WAIT_S, Editor
from tap import case, expect, expect_equal, run, wait_until
from web_pages import click_link, opened, take_pictures
from workstation import Terminal

BINARY = b"\x00\xff\r\n\\x41\xef\xbb\xbf\xc3"
LARGE = 2**64 - 1
DOCUMENT = f'{{"id":{LARGE},"name":"a","tags":["x",{-2**63},"z"],"price":1.0}}'
KEYS = 100_000


class Site:
    """The cluster, as a client other than the console sees it."""

    def __init__(self, administrator: Terminal, audit: str) -> None:
        self.administrator, self.audit = administrator, audit
        certificates = administrator.directory / "certs"
        self.tls = ssl.create_default_context(cafile=certificates / "ca.pem")
        self.tls.load_cert_chain(certificates / "client-admin.pem",
                                 certificates / "client-admin-key.pem")

    def connect(self) -> resp.Connection:
        number = next(one for one, server in self.administrator.servers.items() if server.running)
        port = re.search(r"(?m)^bind = .*:(\d+)$", self.administrator.text(f"server-{number}.conf"))
        return resp.Connection(f"{HOST}:{int(port[1]) + CLIENT_OFFSET}", WAIT_S, tls=self.tls)

    def ask(self, *commands: str | list) -> Any:
        """Returns the last reply."""
        with self.connect() as connection:
            for words in commands:
                reply = connection.ask(*(words.split() if isinstance(words, str) else words))
                expect(not isinstance(reply, resp.Error), words, reply)
        return reply

    def etcd(self, *words: str) -> str:
        return self.administrator.run("client", "--keyspace", "etcd", *words).strip()

    def records(self, **wanted: Any) -> list[dict]:
        with open(self.audit, encoding="utf-8") as file:
            events = [json.loads(line) for line in file if line.endswith("\n")]
        expect(all(event["event"] != "gap" for event in events), "no gap in the audit log")
        return [event for event in events if event.get("via") == "console" and
                event["event"] == "write" and wanted.items() <= event.items()]

    def applied(self, key: str) -> int:
        return len([event for event in self.records(key=key, user="admin") if "revision" in event])


@contextlib.contextmanager
def editing(env: Environment) -> Iterator[tuple[Editor, Site]]:
    audit = os.path.join(env.folder, "audit.log")
    with contextlib.ExitStack() as stack:
        console, administrator = stack.enter_context(secure_console(env, "--audit", audit))
        browser = stack.enter_context(opened(env, console.link, may_fail=True))
        page = Editor(browser, console.origin)
        page.wait("#user", "admin")
        yield page, Site(administrator, audit)


# The key's contents, the command that reads it, the view, the button with its row and fields, and
# the reply to the command after the edit.
EDITS: list[tuple[list, str, dict, str, str, dict, Any]] = [
    (["SET k old"], "GET k", {}, "Edit…", "", {"Value": "né\nw"}, "né\nw".encode()),
    ([["SET", "k", BINARY]], "GET k", {}, "Edit…", "", {"Value": r"\x00\\\r"}, b"\0\\\r"),
    ([["SET", "k", BINARY]], "GET k", {}, "Delete…", "", {}, None),
    ([["SET", "k", BINARY]], "MGET k new", {}, "Rename…", "", {"New": "new"}, [None, BINARY]),
    ([["HSET", "k", BINARY, BINARY, "f", "1"]], "HGETALL k", {}, "edit", "f\t", {"Value": "2"},
     [BINARY, BINARY, b"f", b"2"]),
    ([["HSET", "k", "f", BINARY]], "HGETALL k", {}, "edit", "", {"Field": "g"}, [b"g", BINARY]),
    ([["HSET", "k", BINARY, "1"]], "HGETALL k", {}, "delete", "", {}, []),
    (["HSET k f 1", "HPEXPIREAT k 4000000000000 FIELDS 1 f"], "HPEXPIRETIME k FIELDS 1 f", {},
     "edit", "", {"Value": "2"}, [4000000000000]),
    (["HSET k f 1"], "HGETALL k", {}, "Add field", "", {"Field": "g", "Value": ""},
     [b"f", b"1", b"g", b""]),
    (["HSET k f 1 g 2"], "HGETALL k", {}, "Delete…", "", {}, []),
    (["SADD k only"], "SMEMBERS k", {}, "edit", "", {"Member": "other"}, [b"other"]),
    (["SADD k a " + "b" * 2000], "SMEMBERS k", {}, "delete", "bbb", {}, [b"a"]),
    (["SADD k a"], "SMEMBERS k", {}, "Add member", "", {"Member": "b"}, [b"a", b"b"]),
    ([["ZADD", "k", "0.1", BINARY]], "ZRANGE k 0 -1 WITHSCORES", {}, "edit", "", {"Score": "-inf"},
     [BINARY, b"-inf"]),
    (["ZADD k 1 one 2 two"], "ZRANGE k 0 -1", {}, "delete", "two", {}, [b"one"]),
    (["ZADD k 1 one"], "ZRANGE k 0 -1", {}, "Add member", "", {"Member": "nil", "Score": "1e-3"},
     [b"nil", b"one"]),
    ([["RPUSH", "k", BINARY, "two"]], "LRANGE k 0 -1", {}, "edit", "two", {"Value": "2"},
     [BINARY, b"2"]),
    (["RPUSH k same other same same"], "LRANGE k 0 -1", {}, "delete", "2\t", {},
     [b"same", b"other", b"same"]),
    (["RPUSH k one two three"], "LRANGE k 0 -1", {"order": "desc"}, "delete", "two", {},
     [b"one", b"three"]),
    (["RPUSH k one two"], "LRANGE k 0 -1", {}, "delete", "two", {}, [b"one"]),
    (["RPUSH k one"], "LRANGE k 0 -1", {}, "Add element", "", {"Value": "0", "Place": "0"},
     [b"0", b"one"]),
    (["XADD k 1-1 f v"], "XLEN k", {}, "Add entry", "", {"Field": "a", "Value": "b"}, 2),
    (["XADD k 1-1 f v", "XADD k 2-1 f w"], "XRANGE k - +", {}, "delete", "1-1", {},
     [[b"2-1", [b"f", b"w"]]]),
    (["XADD k 1-1 f v", "XGROUP CREATE k g 0", "XREADGROUP GROUP g one STREAMS k >"],
     "XPENDING k g", {"group": "g"}, "acknowledge", "", {}, [0, None, None, None]),
    (["XADD k 1-1 f v", "XGROUP CREATE k g 0", "XREADGROUP GROUP g one STREAMS k >"],
     "XPENDING k g", {"group": "g"}, "claim", "", {"New": "two"},
     [1, b"1-1", b"1-1", [[b"two", b"1"]]]),
    ([f"JSON.SET k $ {DOCUMENT}"], "JSON.GET k", {"path": "$.name"}, "Edit…", "",
     {"JSON": f'[ {LARGE - 1}, "a  b" ]'},
     DOCUMENT.replace('"a"', f'[{LARGE - 1},"a  b"]').encode()),
    ([f"JSON.SET k $ {DOCUMENT}"], "JSON.GET k", {}, "Add member", "",
     {"Name": 'a."é', "JSON": "true"}, (DOCUMENT[:-1] + ',"a.\\"é":true}').encode()),
    ([f"JSON.SET k $ {DOCUMENT}"], "JSON.GET k", {"path": "$.tags[1]"}, "Delete…", "$.tags", {},
     DOCUMENT.replace(f"{-2**63},", "").encode()),
    ([f"JSON.SET k $ {DOCUMENT}"], "JSON.GET k", {"path": "$.tags"}, "Append…", "", {"JSON": "{}"},
     DOCUMENT.replace('"z"', '"z",{}').encode()),
    (["BF.ADD k one"], "BF.MEXISTS k one two", {}, "Add item", "", {"Item": "two"}, [1, 1]),
    (["FT.SUGADD k word 1"], "FT.SUGGET k w WITHPAYLOADS", {}, "edit", "", {"Payload": "p"},
     [b"word", b"p"]),
]


@case(timeout=900)
def each_type_is_edited_once_and_undone_exactly(env: Environment) -> None:
    with editing(env) as (page, site):
        for contents, read, view, button, row, fields, edited in EDITS:
            what = (contents, button)
            site.ask("FLUSHALL", *contents, "PEXPIREAT k 4100000000000")
            before, records = site.ask(read), site.applied("k")
            page.show("k", **view)
            place = "#value .path" if row.startswith("$") else "#value"
            page.edit(button, "" if row.startswith("$") else row, place, **fields)
            expect_equal(site.ask(read), edited, what)
            expect(site.ask("PEXPIRETIME k") in (4100000000000, -2), "the TTL stays", what)
            wait_until(lambda count=records: site.applied("k") > count, WAIT_S, "an audit record")
            page.undo()
            expect_equal([site.ask(read), site.ask("PEXPIRETIME k")], [before, 4100000000000],
                         ("after undo", what))


@case(timeout=600)
def binary_keys_and_large_integers_survive_other_edits(env: Environment) -> None:
    with editing(env) as (page, site):
        site.ask("SELECT 5", ["SET", BINARY, BINARY], f"JSON.SET doc $ {DOCUMENT}")
        page.show(BINARY, db=5)
        page.press("Edit…", "#value")
        page.press("Review")
        page.wait(DIALOG, "Nothing has changed")
        take_pictures(env, page.browser, "edit-binary")
        page.press("Cancel")
        page.edit("Expire…", Time="1h 30m")
        expect(5300 < site.ask("SELECT 5", ["TTL", BINARY]) <= 5400, "the TTL")
        page.edit("Expire…", Time="")
        expect_equal([site.ask("SELECT 5", [name, BINARY]) for name in ("GET", "TTL")],
                     [BINARY, -1])
        page.show("doc", db=5)
        page.press("Edit…", "#value")
        text = page.browser.wait("return document.querySelector('dialog textarea')?.value")
        page.fill(JSON=text.replace('"a"', '"b"'))
        take_pictures(env, page.browser, "edit-form")
        page.press("Review")
        page.wait("dialog ins", '"b"')
        take_pictures(env, page.browser, "edit-diff")
        page.confirm()
        expect_equal(site.ask("SELECT 5", "JSON.GET doc").decode(), DOCUMENT.replace('"a"', '"b"'))
        page.browser.call("/refresh", {})
        page.press("Undo history", "#tools")
        take_pictures(env, page.browser, "edit-history")
        page.press("Close")
        for _ in range(3):
            page.undo()
        expect_equal([site.ask("SELECT 5", "JSON.GET doc").decode(),
                      site.ask("SELECT 5", ["TTL", BINARY])], [DOCUMENT, -1], "after a reload")


@case(timeout=600)
def each_type_is_created_and_removed_by_undo(env: Environment) -> None:
    with editing(env) as (page, site):
        for kind, fields in {
            "string": {"Value": "v"}, "hash": {"Field": "f", "Value": "v"}, "set": {"Member": "m"},
            "list": {"Value": "v"}, "zset": {"Member": "m"}, "stream": {"Field": "f", "Value": "v"},
            "ReJSON-RL": {"JSON": "[1]"}, "MBbloom--": {"Item": "i"},
            "trietype0": {"Suggestion": "s"},
        }.items():
            page.show()
            page.edit("New key", place="#list", Name="k", Type=kind, **fields)
            page.wait("#value h2", "k")
            expect_equal(site.ask("TYPE k").decode(), kind)
            page.undo()
            expect_equal(site.ask("EXISTS k"), 0, kind)
        page.review("New key", place="#list", Name="planet", Type="hash", Field="f", Value="v")
        page.press("Create")
        page.wait(DIALOG, "already exists")


@case(timeout=600)
def a_conflict_shows_three_values_and_overwrites_nothing(env: Environment) -> None:
    with editing(env) as (page, site):
        site.ask("HSET user:1042 name Ada plan free seats 1 email ada@example.com",
                 "SET user:1043 v", "RPUSH queue:mail a b")
        page.show("user:1042", prefix="user:")
        page.review("edit", "plan", Value="team")
        site.ask("HSET user:1042 seats 2")
        page.confirm()
        page.wait("#value", "team")
        take_pictures(env, page.browser, "edit-saved")
        page.review("edit", "plan", Value="business")
        site.ask("HSET user:1042 plan trial")
        page.press("Save")
        page.wait(DIALOG, "changed in the meantime")
        expect_equal(page.browser.text(".sides").split(),
                     ["Old", "value", "team", "Theirs", "trial", "Mine", "business"])
        take_pictures(env, page.browser, "edit-conflict", manual="conflict.png")
        expect_equal(site.ask("HMGET user:1042 plan seats"), [b"trial", b"2"], "their writes")
        page.press("Replace theirs")
        page.wait("dialog del", "trial")
        page.confirm()
        site.ask("HSET user:1042 plan later")
        page.review("Undo…", place="#undo")
        page.press("Undo")
        page.wait(".sides", "later")
        page.press("Cancel")
        expect_equal(site.ask("HGET user:1042 plan"), b"later", "after a refused undo")


@case(timeout=600)
def etcd_keys_are_edited_and_restored(env: Environment) -> None:
    with editing(env) as (page, site):
        page.show()
        page.browser.run("document.querySelector('#other-keyspace').focus()")
        page.browser.press("e")
        page.wait("#keyspaces [aria-current]", "etcd")
        page.edit("New key", place="#list", Name="/app/a", Value="one")
        page.edit("Edit…", Value="two")
        page.edit("Expire…", Time="10m")
        page.wait("#value", "of 600 seconds left")
        take_pictures(env, page.browser, "edit-etcd")
        page.edit("restore", "one")
        page.wait("#value", "to version 4")
        page.wait("#value", "of 600 seconds left")
        expect_equal(site.etcd("get", "/app/a"), "one", "an earlier version")
        page.review("Edit…", Value="mine")
        site.etcd("put", "/app/a", "theirs")
        page.press("Save")
        page.wait(".sides", "theirs")
        page.press("Cancel")
        page.edit("Rename…", New="/app/b")
        page.wait("#value h2", "/app/b")
        page.edit("Delete…")
        expect_equal(site.etcd("list", "/app/"), "No keys found", "after the deletion")
        page.undo()
        page.undo()
        expect_equal(site.etcd("get", "/app/a"), "theirs", "after undo")
        expect_equal(site.applied("/app/b"), 4, "audit records")
        for number in range(3):
            site.etcd("put", f"/app/{number}", "v", "--ttl", "1h")
        page.show(db="etcd", prefix="/app/")
        page.press("Delete by pattern", "#list")
        page.press("Delete 4 keys")
        page.wait(DIALOG, "Deleted 4 keys.")
        page.press("Close")
        page.press("Undo…", "#undo")
        page.press("Restore")
        page.wait(DIALOG, "Restored 4 keys.")
        expect_equal(len(site.etcd("list", "/app/").splitlines()), 4, "restored keys")


def leader_of(site: Site) -> int:
    return int(json.loads(site.administrator.run("client", "--json", "member", "list"))["leader"])


def lead_where_the_page_is(page: Editor, site: Site) -> int:
    click_link(page.browser, "body > header", "Cluster")
    page.wait("#source", "node")
    serving = int(page.browser.text("#source").split()[-1])
    if leader_of(site) != serving:
        site.administrator.run("client", "leader", "transfer", str(serving))
    return serving


@case(timeout=900)
def a_hundred_thousand_keys_are_deleted_and_brought_back(env: Environment) -> None:
    with editing(env) as (page, site):
        with site.connect() as connection:
            add_sessions(connection, KEYS - 2)
        site.ask(["HSET", b"session:" + BINARY, BINARY, BINARY], "XADD session:s 1-1 f v",
                 "XGROUP CREATE session:s g 0", "PEXPIREAT session:s 4100000000000")

        def contents() -> list:
            return [site.ask("DBSIZE"), site.ask(["MGET", *map(session_key, range(1, KEYS - 2))]),
                    site.ask(["HGETALL", b"session:" + BINARY]), site.ask("XINFO GROUPS session:s"),
                    site.ask("PEXPIRETIME session:s")]

        before = contents()
        serving = lead_where_the_page_is(page, site)
        page.show(prefix="session:")
        page.press("Delete by pattern", "#list")
        page.wait(DIALOG, "100,000 keys ·", 300)
        take_pictures(env, page.browser, "delete-preview", manual="delete.png")
        expect_equal(site.ask("DBSIZE"), KEYS + 1, "after the preview")
        began = time.monotonic()
        page.press("Delete 100,000 keys")
        wait_until(lambda: site.ask("DBSIZE") < KEYS * 0.7, 300, "some progress")
        site.administrator.servers[serving].kill()
        page.wait(DIALOG, "of 100,000 keys…")
        page.wait(DIALOG, "Deleted 100,000 keys.", 300)
        print(f"# deleted in {time.monotonic() - began:.1f} s, with a failover")
        expect_equal(site.ask("KEYS *"), [b"planet"], "the other keys")
        site.ask(["SET", session_key(0), "newer"])
        page.browser.call("/refresh", {})
        page.press("Undo history", "#tools")
        began = time.monotonic()
        page.press("Undo…")
        page.press("Restore")
        page.wait(DIALOG, "Restored 99,999 keys.", 300)
        print(f"# restored in {time.monotonic() - began:.1f} s")
        take_pictures(env, page.browser, "delete-undone")
        expect(contents() == before, "the same values")
        expect_equal(site.ask(["GET", session_key(0)]), b"newer", "a key that was set again")
        expect_equal(len({event["key"] for event in site.records(command="delete")}), KEYS,
                     "keys in the audit log")


@case(timeout=600)
def a_save_applies_once_when_the_leader_is_killed(env: Environment) -> None:
    with editing(env) as (page, site):
        servers = site.administrator.servers
        site.ask("RPUSH jobs first")
        expected = [b"first"]
        for is_replicated in True, False:
            leader = servers[lead_where_the_page_is(page, site)]
            followers = [server for server in servers.values() if server is not leader]
            attempts = len(site.records(key="jobs", pending=True))
            page.show("jobs")
            page.review("Add element", Value=str(is_replicated))
            page.browser.run(HOLD_WRITES)
            page.press("Save")
            page.browser.wait("return window.isHeld", seconds=WAIT_S)
            for follower in followers:  # The entry waits in their sockets, or is lost.
                (follower.pause if is_replicated else follower.kill)()
            page.browser.run("window.isHeld = false")
            wait_until(lambda count=attempts: len(site.records(key="jobs", pending=True)) > count,
                       WAIT_S, "the leader has the write")
            time.sleep(0.1)
            leader.kill()
            for follower in followers:
                if is_replicated:
                    follower.resume()
                else:
                    follower.start("--data-dir", follower.data)
            page.wait_closed()
            expected.append(str(is_replicated).encode())
            expect_equal(site.ask("LRANGE jobs 0 -1"), expected, "the list")
            expect_equal(len(site.records(key="jobs", pending=True)) - attempts,
                         1 if is_replicated else 2, "attempts in the audit log")
            leader.start("--data-dir", leader.data)
            site.administrator.wait_for_voters(list(servers))
        page.undo()
        page.undo()
        expect_equal(site.ask("LRANGE jobs 0 -1"), [b"first"], "after undo")


if __name__ == "__main__":
    run()
