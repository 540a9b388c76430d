"""The web console shows one shard at a time, says so, and reaches the others."""

import json
import os
import sys
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from browser import ENTER
from cluster import Environment, Server
from console import EDITABLE, admitted_console, console_with
from editing import DIALOG, Editor
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until
from web_pages import click_link, opened, take_pictures

WAIT_S = 60


def started(env: Environment, count: int) -> Shards:
    """Each shard has one key."""
    shards = Shards(env, count, arguments=EDITABLE).start()
    for number in range(count):
        shards.ask(number, "SET", shards.key_of(number), f"value{number}")
    return shards


def fetch(server: Server, path: str, login: str = "") -> tuple[int, str]:
    request = urllib.request.Request(f"http://{server.http_address}{path}",
                                     headers={"X-Requested-With": "test", "Kvapp-Login": login})
    try:
        with urllib.request.urlopen(request, timeout=20) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode().strip()


@case(timeout=120)
def routes_explain_what_is_not_in_the_shard(env: Environment) -> None:
    shards = Shards(env, 2).start(assemble=False)
    with admitted_console(env, shards.clusters[1].text) as console:
        response = console.request("/browse/keys")
        expect(response.status == 503 and b"shard assemble" in response.body, "a refusal", response)
    shards.succeed("shard", "assemble")
    with admitted_console(env, shards.clusters[1].text) as console:
        for path, status, sentence in [
                (f"value?key={shards.key_of(1)}", 404, "this key does not exist"),
                (f"value?key={shards.key_of(0)}", 421, "this key belongs to shard 0"),
                ("keys?db=3", 421, "this keyspace belongs to shard 0"),
                ("keys?db=etcd", 421, "this keyspace belongs to shard 0")]:
            response = console.request("/browse/" + path)
            expect_equal((response.status, response.body.decode().strip()), (status, sentence))
        shards.ask(0, "FT.CREATE", "books", "SCHEMA", "a", "TAG")
        for number in 0, 1:
            shards.ask(number, "HSET", shards.key_of(number), "a", 1)
        response = console.request("/browse/search?index=books")
        expect(b'"total":2' in response.body, "the search misses a shard", response)
        login = f"session={console.session}&shard=0"
        response = console.request("/browse/keys", changed={"Kvapp-Login": login})
        expect(response.status == 421 and b"another shard" in response.body, "a refusal", response)


@case(timeout=120)
def only_users_who_have_logged_in_learn_the_addresses_of_shards(env: Environment) -> None:
    shards = started(env, 2)
    first, second = shards.servers
    shards.succeed("acl", "setuser", "default", ">secret")
    expect_equal(json.loads(fetch(second, "/session")[1])["shards"], [{}, {}])
    session = json.loads(fetch(second, "/session", f"session={'a' * 32}&password=secret")[1])
    expect_equal((session["shard"], session["shards"][0]),
                 (1, {"http": f"http://{first.http_address}/", "ranges": [[0, 8191]]}))


@case(timeout=120)
def links_to_a_shard_lead_to_its_proxy(env: Environment) -> None:
    shards = Shards(env, 2)
    first, second = shards.servers
    second.arguments += ["--http-url", "https://example.com/shard/1/"]
    shards.start()
    wait_until(lambda: json.loads(fetch(first, "/cluster")[1])["shards"][1].get("http")
               == "https://example.com/shard/1/", WAIT_S, "the URL of shard 1")
    expect_equal(json.loads(fetch(second, "/shard/1/cluster")[1])["shard"], 1)


@case(timeout=180)
def the_proxy_reaches_every_shard_and_starts_without_shard_0(env: Environment) -> None:
    shards = started(env, 3)
    with admitted_console(env, shards.clusters[2].text) as console:
        expect_equal(console.get("/session")["shard"], 2)
        for number in range(3):
            listing = console.request(f"/shard/{number}/node/1/browse/keys").body.decode()
            expect_equal([n for n in range(3) if f'"{shards.key_of(n)}"' in listing], [number],
                         listing)
        expect_equal(console.request("/shard/3/cluster").status, 404)
    shards.servers[0].kill()
    with admitted_console(env, shards.text) as console:
        wait_until(lambda: [one["state"] for one in console.get("/cluster")["shards"]]
                   == ["unreachable", "ok", "ok"], WAIT_S, "the overview")
        response = console.request("/shard/0/cluster")
        expect(response.status == 503 and b"no member of shard 0" in response.body, "an error",
               response)
        shards.servers[0].start()
        wait_until(lambda: console.request("/shard/0/browse/keys").status == 200, WAIT_S, "shard 0")


@case(timeout=400)
def chromium_switches_between_shards_and_edits_their_keys(env: Environment) -> None:
    shards = started(env, 3)
    key = shards.key_of(1)
    renamed = f"{{{key}}}:renamed"
    with console_with(env, "--cluster", shards.text, "--port", "0") as console, \
            opened(env, console.link, may_fail=True) as browser:
        page = Editor(browser, console.origin)
        page.wait("#shards", "3 keys and")
        browser.open(f"{console.origin}/keys.html#db=0&key={key}")
        page.wait("#shard-bar", "cover only shard 0")
        page.wait("#value", "This key belongs to shard 1")
        click_link(browser, "#value", "Open it there")
        page.wait("#value", "value1")
        page.edit("Rename", New=renamed)
        expect_equal(shards.ask(1, "GET", renamed), b"value1")

        browser.open(f"{console.origin}/shard/1/commands.html")
        page.wait("#shard-bar", "cover only shard 1")
        browser.wait("return document.activeElement.tagName === 'TEXTAREA'", seconds=WAIT_S)
        browser.press(*f"GET {shards.key_of(0)}", ENTER)
        page.wait("main", "value0")
        browser.open(f"{console.origin}/search.html")
        page.wait("#indexes", "FT.CREATE")

        shards.servers[0].kill()
        browser.open(console.origin)
        click_link(browser, "#shard-bar", "Shard 2")
        page.wait("#health", "The keys of shard 0 are unavailable")

        browser.open(f"http://{shards.servers[2].http_address}/")
        page.wait("#shards", "in 2 of 3 shards")
        take_pictures(env, browser, "shards")
        click_link(browser, "#shard-bar", "Shard 1")
        page.wait("#source", "in shard 1")


if __name__ == "__main__":
    run()
