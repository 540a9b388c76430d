"""Editing in a real browser, at a server's own HTTP port. test/accept/test_console.py has each
type, and failovers."""

import base64
import contextlib
import os
import sys
import threading
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from browser import ENTER, ESCAPE, TAB
from browsing import restart, send
from cluster import Environment, Server
from editing import DIALOG, Editor
from tap import case, expect, expect_equal, run
from web_pages import log_in, opened, take_pictures

MARKUP = "<img src=x onerror=alert(1)>"
LARGE = 2**64 - 1


@contextlib.contextmanager
def editing(env: Environment, *commands: str | list) -> Iterator[tuple[Editor, Server]]:
    server = env.cluster(size=1, arguments=["--http-edit", "yes"]).servers[0]
    send(server, *commands)
    origin = "http://" + server.http_address
    with opened(env, origin + "/keys.html", may_fail=True) as browser:
        yield Editor(browser, origin), server


def ask(server: Server, *words: str) -> object:
    return resp.ask(server.client_address, *words)


def tab_to(page: Editor, title: str) -> None:
    for _ in range(60):
        if page.browser.run("return document.activeElement.innerText") == title:
            return
        page.browser.press(TAB)
    raise AssertionError("Tab does not reach " + title)


@case(timeout=180)
def chromium_edits_and_undoes_by_keyboard_and_text_stays_text(env: Environment) -> None:
    with editing(env, ["HSET", MARKUP, MARKUP, MARKUP]) as (page, server):
        def shows_as_text(place: str) -> None:
            page.wait(place, MARKUP)
            expect(not page.browser.run("return document.querySelector('[src=x]')"), "no markup")

        page.show(MARKUP)
        tab_to(page, "edit")
        page.browser.press(ENTER)
        shows_as_text("dialog h2")
        page.browser.press("!", ESCAPE)
        page.wait(DIALOG, "Escape again")
        tab_to(page, "Review")
        page.browser.press(ENTER)
        shows_as_text("dialog ins")
        send(server, ["HSET", MARKUP, MARKUP, MARKUP + "?"])
        page.wait("#value", MARKUP + "?")  # The live update replaces the focused button.
        page.browser.press(ENTER)
        shows_as_text(".sides")
        page.browser.press(ENTER)
        page.wait("dialog del", "?")
        page.browser.press(ENTER)
        shows_as_text("#undo")
        page.wait_closed()
        expect_equal(ask(server, "HGET", MARKUP, MARKUP), (MARKUP + "!").encode())
        expect_equal(page.browser.run("return document.activeElement.innerText"), "edit", "focus")
        for title, place in (("Undo history", "#tools"), ("Delete by pattern", "#list"),
                             ("Export", "#list")):
            page.press(title, place)
            if title.startswith("Delete"):
                page.press("Preview")
            shows_as_text(DIALOG)
            page.browser.press(ESCAPE)
            page.wait_closed()
        page.undo()
        expect_equal(ask(server, "HGET", MARKUP, MARKUP), (MARKUP + "?").encode(), "after undo")


@case(timeout=180)
def users_see_only_the_actions_that_they_may_use(env: Environment) -> None:
    with editing(env, "HSET mine f v", "HSET theirs f v", "ACL SETUSER default >chief",
                 "ACL SETUSER reader on >pw ~* +@read +@transaction",
                 "ACL SETUSER writer on >pw ~mine %R~* +@read +@transaction +hset +del") as (
                     page, server):
        def actions_of(key: str) -> list[str]:
            page.show(key)
            return page.buttons("#value")

        log_in(page.browser, "reader", "pw")
        page.wait("#user", "reader")
        expect_equal([actions_of("mine"), page.buttons("#list")],
                     [["Export…"], ["Select", "Export…"]], "a read-only user")
        page.press("Switch user", "#user")
        log_in(page.browser, "writer", "pw")
        page.wait("#user", "writer")
        expect_equal([actions_of("theirs"), actions_of("mine")],
                     [["Export…"], ["Add field…", "Export…", "Delete…", "edit"]], "by key")
        page.review("Delete…")
        page.wait(DIALOG, "cannot be undone")
        page.press("Cancel")
        page.edit("edit", Value="w")
        page.wait("#undo", "Undo…")
        page.review("Add field", Field="g", Value="v")
        page.wait(DIALOG, "you may not run HDEL")
        page.press("Cancel")
        page.press("Log out", "#user")
        log_in(page.browser, "writer", "pw")
        page.wait("#user", "writer")
        page.show("mine")
        expect_equal(page.browser.run("return document.querySelector('#history').hidden"), True,
                     "a logout clears the history")
        server.arguments[server.arguments.index("--http-edit") + 1] = "no"
        restart(server)
        page.browser.call("/refresh", {})
        log_in(page.browser, "default", "chief")
        page.wait("#user", "Read-only · “default”")
        expect_equal([actions_of("mine"), page.buttons("#list")], [[], []], "without the option")


@case(timeout=180)
def selected_keys_are_exported_as_json(env: Environment) -> None:
    with editing(env, ["SET", b"a\xff", b"\x00\xfe"], ["HSET", "b", "é", "v"], "ZADD c 1.5 m inf n",
                 "RPUSH d x", "SADD e x", "XADD f 1-1 n v", f"JSON.SET g $ [{LARGE}]",
                 "BF.ADD h x", "PEXPIREAT b 4100000000000") as (page, server):
        def export(title: str) -> list[dict]:
            page.press(title, "#list")
            page.press("Export")
            return page.download()

        page.show()
        *keys, bloom = export("Export…")
        expect_equal(keys, [
            {"key": {"base64": "Yf8="}, "type": "string", "value": {"base64": "AP4="}},
            {"key": "b", "type": "hash", "expires_ms": 4100000000000,
             "value": [{"field": "é", "value": "v"}]},
            {"key": "c", "type": "zset",
             "value": [{"member": "m", "score": 1.5}, {"member": "n", "score": "inf"}]},
            {"key": "d", "type": "list", "value": ["x"]},
            {"key": "e", "type": "set", "value": ["x"]},
            {"key": "f", "type": "stream",
             "value": [{"id": "1-1", "fields": [{"field": "n", "value": "v"}]}]},
            {"key": "g", "type": "ReJSON-RL", "value": [LARGE]}])
        expect_equal(base64.b64decode(bloom["value"]["dump"]), ask(server, "DUMP", "h"))
        page.press("Select", "#list")
        page.browser.wait("return document.querySelector('#list [data-select=b]')")
        page.browser.run("document.querySelector('#list [data-select=b]').focus()")
        page.browser.press(" ", *[TAB] * 4, " ")
        take_pictures(env, page.browser, "edit-selection")
        expect_equal([one["key"] for one in export("Export 2 keys")], ["b", "d"], "ticked keys")
        page.press("Delete 2 keys", "#list")
        page.press("Delete 2 keys")
        page.wait(DIALOG, "Deleted 2 keys.")
        expect_equal([ask(server, "DBSIZE"), ask(server, "EXISTS", "b", "d")], [6, 0])


@case(timeout=180)
def a_busy_stream_takes_an_acknowledgement_and_an_entry(env: Environment) -> None:
    with editing(env, "XADD s 1-1 f v", "XGROUP CREATE s g 0",
                 "XREADGROUP GROUP g one STREAMS s >") as (page, server):
        stop = threading.Event()

        def produce() -> None:
            with resp.Connection(server.client_address) as connection:
                while not stop.is_set():
                    connection.ask("XADD", "s", "*", "f", "v")

        producer = threading.Thread(target=produce)
        producer.start()
        try:
            page.show("s", group="g")
            page.edit("acknowledge")
            page.show("s")
            page.edit("Add entry", Field="mine", Value="1")
        finally:
            stop.set()
            producer.join()
        expect_equal(ask(server, "XPENDING", "s", "g")[0], 0, "pending entries")
        expect_equal([fields for _, fields in ask(server, "XRANGE", "s", "-", "+")
                      if fields[0] != b"f"], [[b"mine", b"1"]], "the added entry")


@case(timeout=180)
def an_undo_keeps_a_later_expiry_and_admits_a_failure(env: Environment) -> None:
    with editing(env, "BF.ADD filter a", "SET old v PXAT 4100000000000",
                 'JSON.SET doc $ {"a":{"b":1}}') as (page, server):
        page.show("filter")
        page.edit("Add item", Item="b")
        page.show("old")
        page.edit("Rename…", New="new")
        send(server, "PEXPIREAT filter 4200000000000", "PERSIST new")
        page.undo()
        page.press("Undo history", "#tools")
        page.review("Undo…", place="dialog .history")
        page.press("Undo")
        page.wait(DIALOG, "The expiry of this key has been changed")
        page.press("Apply anyway")
        page.wait(DIALOG, "keeps its current expiry")
        page.confirm()
        expect_equal([ask(server, "PEXPIRETIME", key) for key in ("filter", "old")],
                     [4200000000000, -1], "the expiry times")
        page.show("doc", path="$.a.b")
        page.edit("Delete…", place="#value .path")
        send(server, "JSON.SET doc $.a 5")
        page.review("Undo…", place="#undo")
        page.press("Undo")
        page.wait(DIALOG, "Nothing was saved")
        send(server, "JSON.SET doc $.a {}")
        page.confirm()
        expect_equal(ask(server, "JSON.GET", "doc"), b'{"a":{"b":1}}', "after another attempt")


@case(timeout=180)
def an_undo_that_meets_later_writes_can_be_completed(env: Environment) -> None:
    with editing(env, "RPUSH jobs a b c", "MSET u:1 old u:2 old") as (page, server):
        page.show("jobs")
        page.edit("delete", "1\t")
        send(server, "RPUSH jobs d")
        page.review("Undo…", place="#undo")
        page.press("Undo")
        page.press("Apply anyway")
        page.wait("dialog ins", "b")
        page.confirm()
        expect_equal(ask(server, "LRANGE", "jobs", "0", "-1"), [b"a", b"b", b"c", b"d"])
        page.show(prefix="u:")
        page.press("Delete by pattern", "#list")
        page.press("Delete 2 keys")
        page.press("Close")
        for change, text in ("SET u:2 new", "Skipped 1 key whose name is in use: u:2"), (
                "RENAME u:2 other", "Restored 1 key."):
            send(server, change)
            page.press("Undo history", "#tools")
            page.press("Undo…")
            page.press("Restore")
            page.wait(DIALOG, text)
            page.press("Close")
        expect_equal(ask(server, "MGET", "u:1", "u:2", "other"), [b"old", b"old", b"new"])
        page.browser.wait("return document.querySelector('#history').hidden")


@case(timeout=180)
def what_is_too_large_to_undo_says_so_first(env: Environment) -> None:
    fits = bytes(range(256)) * 16384
    with editing(env, ["SET", "big:fits", fits], ["SET", "big:huge", fits + b"x"]) as (
            page, server):
        page.show("big:huge")
        page.press("Edit…", "#value")
        page.wait(DIALOG, "up to 4 MiB")
        page.press("Close")
        page.review("Delete…")
        page.wait(DIALOG, "cannot be undone")
        page.press("Cancel")
        page.show(prefix="big:")
        page.press("Delete by pattern", "#list")
        page.wait(DIALOG, "cannot restore 1 key")
        page.press("Delete 2 keys")
        page.wait(DIALOG, "Deleted 2 keys.")
        page.press("Close")
        page.press("Undo…", "#undo")
        page.press("Restore")
        page.wait(DIALOG, "Restored 1 key.")
        expect(ask(server, "MGET", "big:fits", "big:huge") == [fits, None], "the smaller key")


if __name__ == "__main__":
    run()
