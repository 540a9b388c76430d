"""An edit or undo in the console changes only what the user saw, whatever other clients do."""

import base64
import json
import os
import sys
import time
from typing import Any

TESTS = os.path.abspath(os.path.join(os.path.dirname(__file__), ".."))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

from cluster import Environment
from editing import DIALOG, HOLD_WRITES, WAIT_S, Editor, OtherClient, editing_shards
from tap import case, expect, expect_equal, run
from web_pages import SCREENS, search_keys, take_pictures

import etcd

LATE = 4100000000000
# The server executes the next request that contains this text, but its reply is lost. That is
# noticed once the test sets `window.isHeld` to false again.
LOSE_REPLY = """const [text, plain] = [arguments[0], window.fetch];
    window.fetch = async (url, options) => {
        const response = await plain(url, options);
        if (options?.body?.includes(text)) {
            window.fetch = plain;
            await response.text();
            for (window.isHeld = true; window.isHeld;) {
                await new Promise((resolve) => setTimeout(resolve, 10));
            }
            throw new TypeError('lost');
        }
        return response;
    };"""
COVERED_CONTROLS = """const bar = document.querySelector('#undo');
    const isAt = (node, [x, y]) => document.elementsFromPoint(x, y).includes(node);
    return [...document.querySelectorAll('a, button, input, select')].filter((node) => {
        const box = node.getBoundingClientRect();
        const center = [box.x + box.width / 2, box.y + box.height / 2];
        return !bar.contains(node) && isAt(node, center) && isAt(bar, center);
    }).map((node) => node.innerText);"""


def refused(page: Editor, cause: str) -> list[str]:
    """Presses the button below the diff, expects a conflict, and returns the choices."""
    page.press("", f"{DIALOG} .buttons")
    page.browser.wait("return !document.querySelector('dialog') || "
                      "document.querySelector('dialog .sides')", seconds=WAIT_S)
    expect(cause in page.browser.text(DIALOG), "a conflict", cause, page.browser.text(DIALOG))
    return [title for title in page.buttons(f"{DIALOG} .buttons")
            if title not in ("Back", "Cancel")]


def choose(page: Editor, title: str, note: str = "") -> None:
    page.press(title)
    page.browser.wait("return !document.querySelector('dialog .sides')", seconds=WAIT_S)
    page.wait(DIALOG, note)
    page.confirm()


def review_undo(page: Editor) -> None:
    page.review("Undo…", place="#undo")


def while_held(page: Editor, other: OtherClient, *commands: str) -> None:
    page.browser.wait("return window.isHeld", seconds=WAIT_S)
    other.ask("PING", *commands)
    page.browser.run("window.isHeld = false")


# The old key, the later writes, the command that reads the key, and its reply after a merge.
RECREATIONS: list[tuple[list[str], list[str], str, Any]] = [
    (["HSET k a old b old"], ["HSET k b later c later", f"HPEXPIREAT k {LATE - 1} FIELDS 1 c"],
     "HMGET k a b c", [b"old", b"later", b"later"]),
    (["XADD k 1-1 f old"], ["XADD k 2-1 f later"], "XRANGE k - +",
     [[b"1-1", [b"f", b"old"]], [b"2-1", [b"f", b"later"]]]),
    (["SADD k old"], ["SADD k later"], "SMISMEMBER k old later", [1, 1]),
    (["ZADD k 1 old"], ["ZADD k 0.1 later"], "ZMSCORE k old later", [b"1", b"0.1"]),
    (["RPUSH k old"], ["RPUSH k later"], "LRANGE k 0 -1", [b"old", b"later"]),
]


def delete_and_recreate(page: Editor, other: OtherClient, old: list[str],
                        later: list[str]) -> list[str]:
    """Returns the choices of the undo."""
    other.ask("DEL k", *old, f"PEXPIREAT k {LATE}")
    page.show("k")
    page.edit("Delete…", place="#value .toolbar")
    other.ask(*later)
    review_undo(page)
    return refused(page, "Nothing was saved")


@case(timeout=300)
def undoing_a_deletion_keeps_later_writes_and_the_ttl(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        for old, later, read, merged in RECREATIONS:
            choices = delete_and_recreate(page, other, old, later)
            expect("later" in page.browser.text(".sides"), "their writes are shown", later)
            expect_equal(choices, ["Merge…", "Restore under another name…", "Replace theirs…"])
            if read.startswith("HMGET"):
                take_pictures(env, page.browser, "edit-recreated")
            choose(page, "Merge", "The key expires at 2099")
            expect_equal([other.ask(read), other.ask("PEXPIRETIME k")], [merged, LATE], old)
            if read.startswith("HMGET"):
                expect_equal(other.ask("HPEXPIRETIME k FIELDS 1 c"), [LATE - 1], "their TTL")


@case(timeout=300)
def an_undo_replaces_only_what_it_has_shown(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        delete_and_recreate(page, other, ["HSET k a old"], ["HSET k b seen"])
        page.press("Replace theirs")
        other.ask("HSET k c unseen")
        page.wait(DIALOG, "The key expires at")
        refused(page, "unseen")
        choose(page, "Replace theirs")
        expect_equal([other.ask("HKEYS k"), other.ask("PEXPIRETIME k")], [[b"a"], LATE])
        page.undo()
        expect_equal(other.ask("HKEYS k"), [b"b", b"c"], "after undoing the replacement")
        delete_and_recreate(page, other, ["SET k old"], ["SET k later"])
        choose(page, "Replace theirs")
        expect_equal([other.ask("GET k"), other.ask("PEXPIRETIME k")], [b"old", LATE])
        large = f"XADD k 1-1 f {'x' * 20000}"  # It cannot follow the old entry either.
        expect_equal(delete_and_recreate(page, other, ["XADD k 5-1 f old"], [large]),
                     ["Restore under another name…"])
        page.press("Restore under")
        page.fill(New="copy")
        page.press("Review")
        page.wait(DIALOG, "5-1 f: old")
        page.confirm()
        expect_equal([other.ask(read) for read in ("XLEN k", "XLEN copy", "PEXPIRETIME copy")],
                     [1, 1, LATE])


# The key, and a button with its fields.
EDITS: list[tuple[str, str, dict[str, str]]] = [
    ("SET k v", "Edit…", {"Value": "w"}),
    ("HSET k f v", "edit", {"Value": "w"}),
    ("HSET k f v", "Add field", {"Field": "g", "Value": "w"}),
    ("SADD k v", "Add member", {"Member": "w"}),
    ("ZADD k 1 v", "Add member", {"Member": "w"}),
    ("RPUSH k v", "Add element", {"Value": "w"}),
    ("XADD k 1-1 f v", "Add entry", {"Field": "f", "Value": "w"}),
    ("JSON.SET k $ 1", "Edit…", {"JSON": "2"}),
    ("BF.ADD k v", "Add item", {"Item": "w"}),
    ("FT.SUGADD k v 1", "Add suggestion", {"Suggestion": "w"}),
]
# The page asks the cluster for its time. This makes that as late as the keys' expiry.
SKIP_TIME = """const plain = window.fetch;
    window.fetch = async (url, options) => {
        const response = await plain(url, options);
        return !String(url).includes('browse/permissions') ? response : new Response(
            JSON.stringify({ ...await response.json(), time_ms: arguments[0] }), response);
    };"""


@case(timeout=300)
def a_save_does_not_bring_back_an_expired_key(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        page.browser.run(SKIP_TIME, LATE)
        for create, button, fields in EDITS:
            other.ask(create, f"PEXPIREAT k {LATE}")
            page.show("k")
            page.review(button, **fields)
            other.ask("PEXPIREAT k 1")
            expect_equal(refused(page, "This key has expired"), [], create)
            expect_equal(other.ask("EXISTS k"), 0, create)
            page.press("Cancel")


@case(timeout=300)
def keys_fields_and_leases_that_run_out_during_an_edit_stay_gone(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        page.browser.run(SKIP_TIME, LATE)
        other.ask("HSET k f v", f"PEXPIREAT k {LATE}", "HSET h f v g v",
                  f"HPEXPIREAT h {LATE} FIELDS 1 f")
        page.show("k")
        page.review("Add field", Field="g", Value="w")
        page.browser.run(HOLD_WRITES)
        page.press("Save")
        while_held(page, other, "PEXPIREAT k 1")
        page.wait(DIALOG, "This key has expired")
        take_pictures(env, page.browser, "edit-expired")
        page.press("Cancel")
        page.show("h")
        page.review("edit", "f\t", Value="w")
        other.ask("HPEXPIREAT h 1 FIELDS 1 f")
        expect_equal(refused(page, "This field has expired"), [])
        page.press("Cancel")
        server = other.shards.servers[0]
        etcd.post(server, "lease/grant", {"ID": 7, "TTL": 3600})
        etcd.post(server, "kv/put", {"key": b"/lock", "value": b"v", "lease": 7})
        page.show("/lock", db="etcd")
        page.edit("Delete…")
        other.etcd("put", "/lock", "later")
        review_undo(page)
        refused(page, "created again")
        choose(page, "Replace theirs", "The key expires with lease")
        page.show("/lock", db="etcd")
        page.review("Edit…", Value="w")
        etcd.post(server, "lease/revoke", {"ID": 7})
        expect_equal(refused(page, "This key has expired"), [])


@case(timeout=300)
def a_new_ttl_or_a_missing_key_needs_a_decision(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        other.ask("SET k v", "RPUSH jobs a")
        page.show("k")
        page.review("Edit…", Value="w")
        other.ask(f"PEXPIREAT k {LATE}")
        expect_equal(refused(page, "The expiry of this key has been changed"), ["Apply anyway…"])
        other.ask(f"PEXPIREAT k {LATE + 1}")
        choose(page, "Apply anyway")
        expect_equal([other.ask("GET k"), other.ask("PEXPIRETIME k")], [b"w", LATE + 1])
        page.show("jobs")
        page.review("Add element", Value="b")
        other.ask("LPOP jobs")
        refused(page, "deleted or renamed")
        choose(page, "Create the key again")
        expect_equal(other.ask("LRANGE jobs 0 -1"), [b"b"])


@case(timeout=300)
def an_edit_in_a_queue_never_hits_another_job(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        def jobs() -> str:
            return b" ".join(other.ask("LRANGE jobs 0 -1")).decode()

        other.ask("RPUSH jobs j1 j2 j3 j4 j5 j6 j7")
        page.show("jobs")
        page.review("edit", "j4", Value="mine")
        other.ask("LPOP jobs")
        page.browser.run(HOLD_WRITES)
        page.press("Save")
        while_held(page, other, "LPOP jobs")
        page.wait_closed()
        expect_equal(jobs(), "j3 mine j5 j6 j7", "after the edit")
        other.ask("LPOP jobs")
        page.undo()
        page.review("delete", "j6")
        other.ask("LPOP jobs")
        page.confirm()
        expect_equal(jobs(), "j5 j7", "after the deletion")
        page.review("edit", "j5", Value="mine")
        other.ask("LPOP jobs")
        expect_equal(refused(page, "moved or changed"), [], "for a job that was taken")
        page.press("Cancel")
        other.ask("DEL jobs", "RPUSH jobs same same same")
        page.show("jobs")
        page.review("edit", "0\t", Value="mine")
        other.ask("LPOP jobs")
        refused(page, "moved or changed")
        expect_equal(jobs(), "same same", "equal jobs")


@case(timeout=300)
def an_edit_in_a_json_array_never_hits_another_element(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        jobs = [{"id": number, "state": "new"} for number in range(4)]
        other.ask(["JSON.SET", "doc", "$", json.dumps({"jobs": jobs})])
        page.show("doc", path="$.jobs[0].state")
        page.review("Edit…", JSON='"done"')
        other.ask("JSON.ARRPOP doc $.jobs 0")
        expect_equal(refused(page, "moved or changed"), [])
        page.press("Cancel")
        page.show("doc", expanded="0 $.jobs\n0 $.jobs[0]\n0 $.jobs[0].state")
        page.edit("Edit…", "$.jobs[0].state", JSON='"done"')
        other.ask('JSON.ARRINSERT doc $.jobs 0 {"id":9,"state":"done"}')
        review_undo(page)
        expect_equal(refused(page, "moved or changed"), [])
        expect_equal(json.loads(other.ask("JSON.GET doc $..state")), ["done", "done", "new", "new"])


@case(timeout=300)
def a_suggestion_is_not_overwritten_unseen(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        other.ask("FT.SUGADD k word 1 PAYLOAD first")
        page.show("k")
        page.review("Add suggestion", Suggestion="word", Payload="mine")
        expect("first" in page.browser.text(DIALOG), "the old payload is shown")
        other.ask("FT.SUGADD k word 1 PAYLOAD theirs")
        expect_equal(refused(page, "changed in the meantime"), [])
        page.press("Cancel")
        page.edit("delete")  # It is the last one, so the key disappears.
        page.undo()
        expect_equal(other.ask("FT.SUGGET k w WITHPAYLOADS"), [b"word", b"theirs"])


@case(timeout=300)
def an_undo_after_a_rename_leaves_no_stray_key(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        other.ask("HSET {k}old a 1 b 2")
        page.show("{k}old")
        page.edit("delete", "a\t")
        other.ask("RENAME {k}old {k}new")
        review_undo(page)
        expect_equal(refused(page, "deleted or renamed"), [])
        page.press("Cancel")
        other.ask("RENAME {k}new {k}old")
        other.etcd("put", "/old", "v")
        for key, db in ("{k}old", "0"), ("/old", "etcd"):
            page.show(key, db=db)
            page.edit("edit" if db == "0" else "Edit…", Value="w")
            page.edit("Rename…", New=key.replace("old", "new"))
            page.press("Undo history", "#tools")
            page.press("Undo…", row="Edit")
            page.wait(DIALOG, "You have renamed this key since")
            page.press("Close")
            page.undo()
            page.undo()
        page.undo()
        expect_equal([other.ask("KEYS *"), other.ask("HMGET {k}old a b")],
                     [[b"{k}old"], [b"1", b"2"]])
        expect_equal(other.etcd("get", "/old"), "v")


@case(timeout=300)
def numbers_keep_their_digits_or_are_refused(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        stored, longer, far = "12345678901234567891", "98765432109876543211", 2**62 + 1
        other.ask(f'JSON.SET doc $ {{"id":{stored}}}', f'SET text {{"id":{longer}}}', "ZADD z 1 m",
                  f"PEXPIREAT z {far}")
        for key, digits in ("text", longer), ("doc", stored):
            page.show(key)
            page.wait("#value", digits)
            page.press("Edit…", "#value")
            text = page.browser.wait("return document.querySelector('dialog textarea')?.value")
            expect(digits in text, "the form has the digits", text)
            page.press("Cancel")
        page.press("Edit…", "#value")
        for number in longer, str(2**64), "0.12345678901234567891", "1e-999":
            page.fill(JSON=f'["{longer}", {number}]')
            page.press("Review")
            page.wait(DIALOG, f"{number} cannot be stored exactly", 10)
        page.fill(JSON=f"[{stored}, {-2**63}, 0.10000000000000001, 1.50, 1e23, 0]")
        page.press("Review")
        page.confirm()
        expect(other.ask("JSON.GET doc").startswith(f"[{stored},{-2**63},0.1,".encode()), "digits")
        page.show("z")
        page.press("edit", "#value")
        page.fill(Score="9007199254740993")
        page.press("Review")
        page.wait(DIALOG, "it would become 9007199254740992")
        page.press("Cancel")
        page.edit("Delete…")
        page.undo()
        page.show("z")
        page.press("Export…", "#value")
        page.press("Export")
        expect_equal([other.ask("PEXPIRETIME z"), page.download()[0]["expires_ms"]], [far, far])


@case(timeout=300)
def joined_emoji_are_text_and_hidden_characters_are_not(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        family = "👨\u200d👩\u200d👧\u200d👦"
        flag = "🏴" + "".join(chr(0xe0000 + ord(letter)) for letter in "gbsct\x7f")
        for text, shown in (*((one, one) for one in (family, flag, "🧑🏽\u200d💻", "❤️\u200d🔥")),
                            ("a\u200db", r"a\xe2\x80\x8db"), ("é\u202eé", r"é\xe2\x80\xaeé"),
                            ("🏴\U000e0041", r"🏴\xf3\xa0\x81\x81")):
            other.ask(["SET", text, text])
            page.show(text)
            expect_equal([page.browser.text("#value h2"), page.browser.text("#value pre")],
                         [shown, shown])


def compact(other: OtherClient) -> None:
    server = other.shards.servers[0]
    header = etcd.post(server, "kv/put", {"key": b"/other", "value": b"v"})["header"]
    etcd.post(server, "kv/compaction", {"revision": header["revision"]})


@case(timeout=300)
def a_compacted_version_is_restored_from_the_page_or_the_cause_is_named(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        def show_and_freeze(key: str) -> None:
            page.show(key, db="etcd")
            page.browser.run("Object.defineProperty(document, 'hidden', "
                             "{ value: true, configurable: true })")
            time.sleep(3)  # The last refresh ends.

        large = "x" * 50000
        other.etcd("put", "/kept", large)
        compact(other)  # It keeps the current version, but not the revision that wrote it.
        other.etcd("put", "/kept", "two")
        page.show("/kept", db="etcd")
        page.edit("restore")
        expect(other.etcd("get", "/kept") == large, "the version that survived")
        for key, value in ("/small", "one"), ("/large", large):
            other.etcd("put", key, value)
            other.etcd("put", key, "two")
            show_and_freeze(key)
            compact(other)
            if value == large:
                page.press("restore", "#value")
                page.wait(DIALOG, "has been compacted, so its value is no longer stored")
            else:
                page.edit("restore")
                expect_equal(other.etcd("get", key), value)


@case(timeout=300)
def nothing_was_saved_is_said_only_if_it_is_certain(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        other.ask("SET k old")
        page.show("k")
        page.review("Edit…", Value="mine")
        page.browser.run(LOSE_REPLY, "MULTI")
        page.press("Save")
        while_held(page, other, "APPEND k !")
        page.wait(DIALOG, "may or may not have been saved")
        refused(page, "earlier attempt may have been saved")
        expect("Nothing was saved" not in page.browser.text(DIALOG), "no false claim")
        page.press("Cancel")
        page.review("Expire…", Time="1ms")
        page.browser.run(HOLD_WRITES)
        page.press("Save")
        while_held(page, other)
        page.wait_closed()
        page.wait("#undo", "it no longer exists")
        expect_equal(other.ask("EXISTS k"), 0)


@case(timeout=300)
def the_counts_of_a_bulk_undo_are_true(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        other.ask(*(f"SET u:{number} old" for number in range(6)),
                  ["SET", "u:huge", base64.b64encode(os.urandom(4 << 20))])
        page.show(prefix="u:")
        page.press("Delete by pattern", "#list")
        page.press("Delete 7 keys")
        page.wait(DIALOG, "Deleted 7 keys.")
        page.press("Close")
        other.ask("SET u:0 later")
        page.press("Undo…", "#undo")
        page.wait(DIALOG, "Restore 6 keys?", 10)
        page.browser.run(LOSE_REPLY, "RESTORE")
        page.press("Restore")
        while_held(page, other)
        page.wait(DIALOG, "Skipped 1 key whose")
        page.wait(DIALOG, "Restored 5 keys.")
        page.press("Close")
        other.ask("SET u:0 old")
        page.press("Undo history", "#tools")
        page.wait(DIALOG, "Delete 7 keys (1 can be restored)")
        page.press("Undo…")
        page.press("Restore")
        page.wait(DIALOG, "1 key already had the old value.")
        expect_equal(other.ask("DBSIZE"), 6)


@case(timeout=300)
def an_export_has_exactly_the_selected_keys(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        def exported() -> list[str]:
            page.press("Export")
            return sorted(one["key"] for one in page.download())

        other.ask("SET a[1] v", "SET a1 v", "SET a2 v", "SET b v", ["SET", "", "v"])
        page.show()
        search_keys(page.browser, "a[1]")
        page.wait("#list", "2 matches")
        page.press("Export…", "#list")
        expect_equal(exported(), ["a1", "a[1]"], "the matches of a search")
        page.show(prefix="a")
        page.press("Export…", "#list")
        page.wait(DIALOG, "3 keys")
        other.ask("DEL a1", "DEL a2", "RPUSH a2 v")
        expect_equal(exported(), ["a2", "a[1]"], "after a deletion and a change of type")
        page.wait(DIALOG, "Exported 2 of 3 keys. Deleted or expired since the preview: a1.")


@case(timeout=300)
def the_undo_bar_covers_no_control(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        other.ask(*(f"HSET k field{number} v" for number in range(60)),
                  *(f"SET key{number} v" for number in range(60)))
        page.show("k")
        page.edit("edit", "field0", Value="w")
        page.wait("#undo", "Undo…")
        for size in *SCREENS.values(), (900, 500):
            page.browser.resize(*size)
            for top in 0, 15, 300, 100000:
                page.browser.run("scrollTo(0, arguments[0])", top)
                expect_equal(page.browser.run(COVERED_CONTROLS), [], (size, top))
        page.browser.run("scrollTo(0, 0)")
        take_pictures(env, page.browser, "edit-bar")


if __name__ == "__main__":
    run()
