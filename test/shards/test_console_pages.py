"""The pages of the web console show a sharded cluster as one, in a real browser."""

import contextlib
import json
import os
import sys
import threading
from collections.abc import Iterator
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment
from console import EDITABLE, console_with
from console_pages import MARKUP, answer_dialog, expect_no_markup, submit
from editing import DIALOG, Editor
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until
from web_pages import click_link, opened, search_keys, take_pictures

WAIT_S = 60
KEEP_DOWNLOAD = """URL.createObjectURL = (blob) => {
    blob.text().then((text) => { window.exported = text; });
    return '#';
};
HTMLAnchorElement.prototype.click = () => {};"""


def send(shards: Shards, *commands: tuple[Any, ...], number: int = 0) -> list[Any]:
    with shards.connect_plainly(number) as connection:
        replies: list[Any] = connection.pipeline(list(commands))
    return replies


def filled(env: Environment, count: int = 2, size: int = 1) -> Shards:
    shards = Shards(env, count, size, arguments=EDITABLE).start()
    send(shards, *(("SET", f"user:{n}", f"value{n}") for n in range(40)))
    return shards


@contextlib.contextmanager
def page_of_server(env: Environment, shards: Shards, number: int) -> Iterator[Editor]:
    origin = f"http://{shards.clusters[number].servers[0].http_address}"
    with opened(env, origin + "/keys.html", may_fail=True) as browser:
        yield Editor(browser, origin)


@contextlib.contextmanager
def page_of_proxy(env: Environment, shards: Shards) -> Iterator[Editor]:
    with console_with(env, "--cluster", shards.text, "--port", "0") as console, \
            opened(env, console.link, may_fail=True) as browser:
        page = Editor(browser, console.origin)
        page.wait("#source", "node")
        yield page


@case(timeout=600)
def keys_of_all_shards_are_listed_edited_exported_and_deleted(env: Environment) -> None:
    shards = filled(env)
    key, foreign = shards.key_of(0, "user:"), shards.key_of(1, "renamed")
    send(shards, ("SET", shards.key_of(0, MARKUP), MARKUP))
    with page_of_server(env, shards, 1) as page:
        page.wait("#list", "40 keys")
        page.wait("#list", MARKUP)
        expect_no_markup(page.browser)
        page.show(key)
        page.edit("Edit", Value="changed")
        expect_equal(shards.ask(0, "GET", key), b"changed")
        page.review("Rename", New=foreign)
        page.press("Rename")
        page.wait(DIALOG, "the same hash tag")
        expect_equal(send(shards, ("GET", key), ("GET", foreign)), [b"changed", None])
        page.press("Cancel")
        page.edit("Rename", New=f"{{{key}}}:new")
        page.undo()
        expect_equal(shards.ask(0, "GET", key), b"changed")

        page.show(prefix="user:")
        page.browser.run(KEEP_DOWNLOAD)
        page.press("Export", "#list")
        page.press("Export")
        exported = json.loads(page.browser.wait("return window.exported", seconds=WAIT_S))
        expect_equal([one["key"] for one in exported], sorted(f"user:{n}" for n in range(40)))
        page.press("Delete by pattern", "#list")
        page.press("Delete 40 keys")
        page.wait(DIALOG, "Deleted 40 keys.")
        expect_equal(send(shards, ("DBSIZE",)), [1])
        page.press("Close")
        page.press("Undo…", "#undo")
        page.press("Restore")
        page.wait(DIALOG, "Restored 40 keys.")
        expect_equal(send(shards, ("DBSIZE",)), [41])


@case(timeout=600)
def commands_memory_and_search_cover_all_shards(env: Environment) -> None:
    shards = filled(env)
    send(shards, ("FT.CREATE", "books", "PREFIX", 1, "book", "SCHEMA", "year", "NUMERIC"),
         *(("HSET", shards.key_of(number, "book"), "year", 1) for number in (0, 1)))
    with page_of_proxy(env, shards) as page:
        browser = page.browser
        page.wait("#shards", "42 keys and")
        click_link(browser, "#shards", "Shard 1")
        page.wait("#source", "node 1 in shard 1")
        browser.open(page.origin + "/memory.html")
        page.wait("#progress", "all shards")
        page.wait("#total", "in 42 keys")
        browser.open(page.origin + "/search.html")
        page.wait("#indexes", "2 hashes")
        page.wait("#results", shards.key_of(1, "book"))

        browser.open(page.origin + "/commands.html")
        key = shards.key_of(1, "user:")
        submit(browser, f"GET {key}")
        page.wait("#transcript", key.replace("user:", "value"))
        submit(browser, "FT.DROPINDEX books DD")
        page.wait(DIALOG, "every key that it has indexed, in all 2 shards")
        take_pictures(env, browser, "shards-confirmation")
        answer_dialog(browser, "books", "Run")
        wait_until(lambda: send(shards, ("DBSIZE",)) == [40], WAIT_S, "the documents are gone")
        page.wait("#transcript", "OK")
        submit(browser, "FLUSHALL")
        answer_dialog(browser, "databases 0 to 15, and all search indexes, in all 2 shards", "Run")
        wait_until(lambda: send(shards, ("DBSIZE",)) == [0], WAIT_S, "all keys are gone")


@case(timeout=600)
def an_open_page_survives_a_failover_and_names_a_shard_that_is_down(env: Environment) -> None:
    shards = filled(env, size=3)
    key = shards.key_of(1, "user:")
    with page_of_server(env, shards, 0) as page:
        page.show(key, prefix="user:")
        page.review("Edit", Value="after")
        shards.await_leader(1).kill()
        page.confirm()
        page.wait("#value", "after")
        expect_equal(shards.ask(1, "GET", key), b"after")
        send(shards, ("SET", shards.key_of(1, "user:new"), "v"))
        page.wait("#list", "41 keys")

        for server in list(shards.clusters[1].running):
            server.kill()
        page.wait("#list", "the keys of shard 1 are unavailable")
        page.wait("#list", shards.key_of(0, "user:").removeprefix("user:"))
        page.wait("#value", "The keys of shard 1 are unavailable")
        take_pictures(env, page.browser, "shards-down")
        page.press("Delete by pattern", "#list")
        page.wait(DIALOG, "shard 1 are unavailable")
        expect(not any("Delete" in title for title in page.buttons(DIALOG)), "no partial deletion")
        page.browser.open(page.origin + "/memory.html")
        page.wait("#progress", "shard 1 are unavailable")


@case(timeout=600)
def an_open_page_follows_the_first_split(env: Environment) -> None:
    shards = filled(env, count=0)
    with page_of_proxy(env, shards) as page:
        page.show(prefix="user:")
        page.wait("#list", "40 keys")
        shards.split(0)
        key = shards.key_of(1, "user:new")
        send(shards, ("SET", key, "v"))
        page.wait("#list", "41 keys")
        click_link(page.browser, "#list", key.removeprefix("user:"))
        page.edit("Edit", Value="moved")
        expect_equal(shards.ask(1, "GET", key), b"moved")
        search_keys(page.browser, "user:*")
        page.wait("#list", "41 matches")


@case(timeout=900)
def a_search_in_a_million_keys_can_be_cancelled(env: Environment) -> None:
    shards = Shards(env, 3).start()
    script = "for n = 1, 33334 do redis.call('SET', 'user:' .. n .. ':' .. KEYS[1], 'v') end"
    for number in range(3):
        for _, tag in zip(range(10), shards.keys_of(number)):
            shards.ask(number, "EVAL", script, 1, f"{{{tag}}}")
    with page_of_server(env, shards, 1) as page:
        page.wait("#list", "1,000,020 keys")
        # The page clicks as soon as there is progress, since the search may end within a second.
        page.browser.run("""new MutationObserver(() => {
            const status = document.querySelector('#list .status:has(progress[max])');
            window.progress ??= status?.innerText;
            status?.querySelector('a').click();
        }).observe(document.querySelector('#list'), { subtree: true, childList: true });
        location.hash = 'db=0&search=*[x][y]*';""")
        expect("of 1,000,020 keys" in page.browser.wait("return window.progress", seconds=WAIT_S),
               "the progress covers all shards")
        page.wait("#list", "updates live")
        expect_equal(page.browser.run("return location.hash"), "#db=0")


@contextlib.contextmanager
def reading(addresses_and_keys: list[tuple[str, str]]) -> Iterator[None]:
    stop = threading.Event()

    def work() -> None:
        while not stop.wait(0.05):
            for address, key in addresses_and_keys:
                resp.ask(address, "GET", key)

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@case(timeout=600)
def activity_covers_all_servers_and_can_be_narrowed(env: Environment) -> None:
    shards = filled(env, size=2)
    follower = shards.clusters[1].followers()[0]
    name = f"node {follower.id} in shard 1"
    hot = [(shards.await_leader(0).client_address, shards.key_of(0, "hot")),
           (follower.client_address, shards.key_of(1, "hot"))]
    with page_of_proxy(env, shards) as page, resp.Connection(follower.client_address) as client:
        browser = page.browser
        client.pipeline([("CLIENT", "SETNAME", "far-away"),
                         ("CONFIG", "SET", "slowlog-log-slower-than", 0)])
        client.ask("GET", shards.key_of(1, "slow"))
        with reading(hot):
            browser.open(page.origin + "/activity.html")
            for text in "on 4 servers", hot[0][1], hot[1][1]:
                page.wait("#activity", text)
            take_pictures(env, browser, "shards-activity")
            click_link(browser, "#views", "Live commands")
            page.press("Start", "#view")
            for text in hot[0][1], hot[1][1], name:
                page.wait("#live", text)
        client.ask("GET", shards.key_of(1, "slow"))
        click_link(browser, "#views", "Slow log")
        page.wait("#slow", "far-away")
        page.wait("#slow", name)
        click_link(browser, "#views", "Clients")
        page.wait("#clients", name)
        take_pictures(env, browser, "shards-clients")
        page.press("Disconnect", "#clients", row="far-away")
        answer_dialog(browser, name, "Disconnect")
        expect(client.is_closed(), "the client was disconnected")

        follower.kill()
        page.press("Refresh", "#view")
        page.wait("#view", f"Not included: {name}")
        click_link(browser, "#servers", "Node 1 in shard 0")
        page.wait("#servers [aria-current]", "Node 1 in shard 0")
        page.wait("#clients", "Last command")
        expect("Not included" not in browser.text("#view"), "only that server")
        browser.open(f"http://{shards.servers[0].http_address}/activity.html")
        page.wait("#scope", "covers one server")


if __name__ == "__main__":
    run()
