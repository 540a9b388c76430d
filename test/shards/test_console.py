"""The routes of the web console cover all shards, at any server."""

import contextlib
import json
import os
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import Environment, Server
from console import EDITABLE, Console, admitted_console, console_with
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until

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


def fill(shards: Shards, keys: list[str], value: str = "v") -> None:
    with shards.connect_plainly(0) as connection:
        for at in range(0, len(keys), 5000):
            connection.pipeline([("SET", key, value) for key in keys[at:at + 5000]])


def pages_of(console: Console, path: str, start: str = "") -> list[Any]:
    pages = [console.get(f"{path}&from={start}")]
    while "next" in pages[-1]:
        pages.append(console.get(f"{path}&from={pages[-1]['next']}"))
    return pages


def names_of(pages: list[Any]) -> list[tuple[str, int | None]]:
    """Returns each entry's name, and for a folder its number of keys."""
    return [(urllib.parse.unquote(entry.get("key") or entry["prefix"]), entry.get("keys"))
            for page in pages for entry in page["entries"]]


def expect_refusal(console: Console, path: str, status: int, text: str) -> None:
    response = console.request(path)
    expect(response.status == status and text.encode() in response.body, path, response)


@case(timeout=120)
def any_server_shows_the_keys_of_every_shard(env: Environment) -> None:
    shards = Shards(env, 2, arguments=EDITABLE).start(assemble=False)
    with admitted_console(env, shards.clusters[1].text) as console:
        expect_refusal(console, "/browse/keys", 503, "shard assemble")
    shards.succeed("shard", "assemble")
    first, second = shards.key_of(0), shards.key_of(1)
    large = "%" * 60000
    fill(shards, [first, second], large)
    with shards.connect_plainly(0) as connection:
        connection.pipeline([("SELECT", 3), ("SET", "other", "x")])
    shards.ask(1, "SET", "__shard__:own", "local")
    for own in 0, 1:
        def get(path: str, at: int = own) -> Any:
            ticket = shards.ask(at, "KV.TICKET").decode()
            status, body = fetch(shards.servers[at], "/browse/" + path, f"ticket={ticket}")
            return json.loads(body) if status == 200 else (status, body)

        for key in first, second:
            expect_equal(urllib.parse.unquote(get(f"value?key={key}")["value"]["bytes"]), large)
            expect_equal(names_of([get(f"keys?key={key}")]), [(key, None)])
        expect_equal(get("value?key=__shard__:own")["value"]["bytes"], "local")
        for number in 0, 1:
            expect_equal(get(f"value?key={shards.key_of(number, 'no')}"),
                         (404, "this key does not exist"))
        expect_equal(names_of([get("keys?db=3")]), [("other", None)])
        expect_equal(get("keys?db=etcd")["entries"], [])
        expect_equal(get("keys?type=wrong")[0], 400)
        expect_equal(get("keyspaces")["keyspaces"],
                     [{"db": "0", "keys": 3}, {"db": "3", "keys": 1}, {"db": "etcd", "keys": 0}])


@case(timeout=240)
def listings_equal_those_of_a_cluster_without_shards(env: Environment) -> None:
    keys = [f"flat{n}" for n in range(450)] + [f"user:{n}:{part}" for n in range(250)
                                               for part in ("cart", "name")[:1 + n % 2]]
    keys += [f"deep/a/b/{n}" for n in range(9)] + ["user:", "lone:key", "a,\"b\"]:}", "a%41 +"]
    paths = ["prefix=", "prefix=user:", "prefix=deep/", "match=*1*", "type=string", "match=user:1*",
             "match=*&count=1000", "prefix=none"]
    listings = []
    for count in 0, 3:
        shards = Shards(env, count).start()
        fill(shards, keys)
        with admitted_console(env, shards.text) as console:
            listed = [pages_of(console, "/browse/keys?" + path) for path in paths]
        expect(all(len(page["entries"]) <= 100 for page in listed[0]), "pages of the usual size")
        listings.append([(names_of(pages), pages[-1]["total"]) for pages in listed])
    for path, plain, sharded in zip(paths, *listings):
        expect_equal(sharded, plain, path)


@case(timeout=120)
def hidden_keys_leave_no_trace(env: Environment) -> None:
    shards = Shards(env, 2).start()
    shards.succeed("acl", "setuser", "reader", "on", ">secret", "+@read", "~app:*", "~*:open")
    fill(shards, [f"app:{n}" for n in range(300)] + [f"z{n}:open" for n in range(150)])

    def responses() -> list[Any]:
        with console_with(env, "--cluster", shards.text, "--port", "0", "--user", "reader",
                          KVAPP_PASSWORD="secret") as console:
            console.redeem()
            found = [pages_of(console, "/browse/" + path) for path in (
                "keyspaces?db=0", "keys?prefix=", "keys?prefix=app:", "keys?match=*", "memory?db=0",
                "keys?key=secret1")]
            for number in 0, 1:
                expect_refusal(console, f"/browse/value?key={shards.key_of(number, 'secret')}", 403,
                               "no permission")
            return found

    before = responses()
    fill(shards, [f"{prefix}{n}{end}" for n in range(300)
                  for prefix, end in (("secret", ""), ("z", ":closed"), ("a", ":b"))])
    expect_equal(responses(), before)


@case(timeout=120)
def memory_and_indexes_add_up_all_shards(env: Environment) -> None:
    shards = Shards(env, 2).start()
    fill(shards, [f"a:{n}" for n in range(400)], "x" * 100)
    shards.ask(0, "FT.CREATE", "books", "PREFIX", 1, "book", "SCHEMA", "year", "NUMERIC")
    for number in 0, 1:
        shards.ask(number, "HSET", shards.key_of(number, "book"), "year", 1)
    invalid = shards.key_of(1, "book:invalid")
    shards.ask(1, "HSET", invalid, "year", "unknown")
    with admitted_console(env, shards.text) as console:
        pages = pages_of(console, "/browse/memory?db=0")
        expect_equal([sum(page[name] for page in pages) for name in ("keys", "scanned")], [403] * 2)
        expect_equal({page["total"] for page in pages}, {403})
        expect_equal(sum(group["keys"] for page in pages for group in page["groups"]
                         if group.get("prefix") == "a:"), 400)
        wait_until(lambda: console.get("/browse/index?index=books")["state"] == "ready", WAIT_S,
                   "the index")
        index = console.get("/browse/index?index=books")
        expect_equal((index["documents"], index["invalid_keys"], index["invalid_key"]),
                     (2, 1, invalid))
        expect_equal(console.get("/browse/indexes")["indexes"][0]["documents"], 2)
        expect_equal(console.get("/browse/search?index=books")["total"], 2)


@case(timeout=120)
def a_shard_that_is_down_is_named_and_never_silently_omitted(env: Environment) -> None:
    shards = started(env, 2)
    with admitted_console(env, shards.text) as console:
        shards.servers[1].kill()
        for path in "keys", "keyspaces", "memory", "indexes", f"value?key={shards.key_of(1)}":
            expect_refusal(console, "/browse/" + path, 503, "the keys of shard 1 are unavailable")
        page = console.get("/browse/keys?partial=1")
        expect_equal((names_of([page]), page["missing_shards"], page.get("total")),
                     ([(shards.key_of(0), None)], [1], None))
        expect_equal(console.get("/browse/keyspaces?partial=1")["keyspaces"][0], {"db": "0"})
        expect_equal(console.request(f"/browse/value?key={shards.key_of(0)}").status, 200)
        shards.servers[1].start()
        wait_until(lambda: console.request("/browse/keys").status == 200, WAIT_S, "shard 1")


@case(timeout=240)
def a_split_between_two_pages_loses_and_repeats_no_key(env: Environment) -> None:
    shards = Shards(env, 0).start()
    keys = sorted(f"key{n}" for n in range(500))
    fill(shards, keys)
    with admitted_console(env, shards.text) as console:
        for parent in 0, 1:
            first = console.get("/browse/keys?prefix=")
            scan = console.get("/browse/memory?count=10")
            shards.split(parent)
            pages = [first, *pages_of(console, "/browse/keys?prefix=", first["next"])]
            expect_equal([name for name, _ in names_of(pages)], keys)
            expect_refusal(console, f"/browse/memory?from={scan['next']}", 410, "split")


@case(timeout=120)
def the_owner_audits_the_writes_of_the_console(env: Environment) -> None:
    shards = Shards(env, 2, arguments=EDITABLE)
    path = os.path.join(env.folder, "audit.log")
    shards.servers[1].arguments += ["--audit", path]
    shards.start()
    key = shards.key_of(1)
    with admitted_console(env, shards.text) as console:
        expect_equal(console.run(["SET", key, "1"], ["DBSIZE"]), b"+OK\r\n:1\r\n")

    def is_recorded() -> bool:
        with open(path, encoding="utf-8") as file:
            return any(record.get("key") == key and record.get("via") == "console"
                       for record in map(json.loads, file))

    wait_until(is_recorded, WAIT_S, "the record")


@case(timeout=120)
def edits_in_another_shard_stay_fenced(env: Environment) -> None:
    shards = started(env, 2)
    key, other = shards.key_of(1), shards.key_of(0)
    revision = str(shards.ask(1, "KV.REVISION", key))
    large = "x" * (5 * 1024 * 1024)
    with admitted_console(env, shards.text) as console:
        replies = console.run(["MULTI"], ["KV.FENCE", key, revision], ["KV.FENCE", other, "0"],
                              ["DEL", key], ["EXEC"])
        expect(b"-CROSSSLOT" in replies and b"-EXECABORT" in replies, "no effect", replies)
        for value, outcome in (large, b"+OK\r\n"), ("late", b"_\r\n"):
            replies = console.run(["MULTI"], ["KV.FENCE", key, revision], ["SET", key, value],
                                  ["EXEC"])
            expect(replies.endswith(outcome), "the outcome of EXEC", replies)
    expect(shards.ask(1, "GET", key) == large.encode(), "only the first write is applied")


@case(timeout=120)
def browsing_another_shard_is_no_key_access(env: Environment) -> None:
    shards = started(env, 2)
    with admitted_console(env, shards.text) as console, shards.connect(1) as monitor:
        expect_equal(monitor.ask("MONITOR"), b"OK")
        for path in "keys", "memory", f"value?key={shards.key_of(1)}":
            console.get("/browse/" + path)
        shards.ask(1, "ECHO", "end")
        expect(b'"end"' in monitor.receive(), "MONITOR shows nothing of the console")
    expect(b"keyspace_hits:0\r" in shards.ask(1, "INFO", "stats"), "no hit is counted")


@case(timeout=180)
def listings_continue_through_failovers_and_abandoned_requests(env: Environment) -> None:
    shards = Shards(env, 2, size=3).start()
    keys = sorted(f"key{n}" for n in range(3000))
    fill(shards, keys)
    with admitted_console(env, shards.text) as console, ThreadPoolExecutor() as pool:
        def list_all() -> list[str]:
            with contextlib.closing(console.connect()) as abandoned:
                abandoned.request("GET", "/browse/memory", headers=console.headers())
            return [name for name, _ in names_of(pages_of(console, "/browse/keys?prefix="))]

        for end in Server.kill, Server.terminate:
            leader = shards.await_leader(1)
            listings = [pool.submit(list_all) for _ in range(3)]
            time.sleep(0.05)
            end(leader)
            for listing in listings:
                expect_equal(listing.result(), keys)
            leader.start()
            shards.clusters[1].wait_settled()


@case(timeout=900)
def the_first_page_of_a_million_keys_takes_less_than_a_second(env: Environment) -> None:
    shards = Shards(env, 3).start()
    script = "for n = 1, 33334 do redis.call('SET', 'user:' .. n .. ':' .. KEYS[1], 'v') end"
    for number in range(3):
        for _, tag in zip(range(10), shards.keys_of(number)):
            expect_equal(shards.ask(number, "EVAL", script, 1, f"{{{tag}}}"), None)
    with admitted_console(env, shards.text) as console:
        expect_equal(console.get("/browse/keyspaces")["keyspaces"][0]["keys"], 1000020)
        for path in "prefix=", "prefix=user:", "match=*absent*":
            began = time.monotonic()
            console.get("/browse/keys?" + path)
            seconds = time.monotonic() - began
            print(f"# {path}: {seconds:.3f} s")
            expect(seconds < 1, "a page within a second", path, seconds)


@case(timeout=120)
def only_users_who_have_logged_in_learn_the_addresses_of_shards(env: Environment) -> None:
    shards = started(env, 2)
    first, second = shards.servers
    shards.succeed("acl", "setuser", "default", ">secret")
    session = fetch(second, "/session")[1]
    expect(str(first.port) not in session and "http" not in session, "no address", session)
    expect_equal(fetch(second, "/cluster")[0], 401)
    login = f"session={'a' * 32}"
    expect_equal(json.loads(fetch(second, "/session", login + "&password=secret")[1])["shard"], 1)
    expect_equal(json.loads(fetch(second, "/cluster", login)[1])["shards"][0]["http"],
                 f"http://{first.http_address}/")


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
def the_proxy_prefers_shard_0_and_continues_without_it(env: Environment) -> None:
    shards = started(env, 3)

    def await_shard(number: int) -> None:
        wait_until(lambda: json.loads(console.request("/session").body).get("shard") == number,
                   WAIT_S, f"a server of shard {number}")

    with admitted_console(env, shards.clusters[2].text) as console:
        await_shard(0)
        for number, name in enumerate(["1", "1.1", "2.1"]):
            expect_equal(console.get(f"/node/{name}/session")["shard"], number)
        expect_equal(len(console.get("/node/2.1/browse/keys")["entries"]), 3)
        expect_equal(console.request("/node/3.1/cluster").status, 404)
        expect_equal(console.request("/node/1.1/command?etcd=kv/range", {}).status, 421)
        shards.servers[0].kill()
        await_shard(1)
        expect_equal(console.run(["GET", shards.key_of(2)]), b"$6\r\nvalue2\r\n")
    with admitted_console(env, shards.text) as console:
        wait_until(lambda: [one["state"] for one in console.get("/cluster")["shards"]]
                   == ["unreachable", "ok", "ok"], WAIT_S, "the overview")
        wait_until(lambda: [(one["shard"], one["is_up"])
                            for one in console.get("/proxy")["servers"]]
                   == [(0, False), (1, True), (2, True)], WAIT_S, "the servers")
        shards.servers[0].start()
        await_shard(0)
        for server in shards.servers:
            server.kill()
        wait_until(lambda: b"no member of any shard" in console.request("/cluster").body, WAIT_S,
                   "the cause")


if __name__ == "__main__":
    run()
