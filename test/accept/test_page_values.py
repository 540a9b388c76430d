"""The key browser's values in headless Chromium: queues, diffs, decoding, the keyboard and the
scroll position. Its pictures go to `pictures` beside the program."""
# packages: chromium chromium-driver

import gzip
import json
import os
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browser import ENTER, ESCAPE, RIGHT, Browser
from browsing import add_sessions, pack
from cluster import Environment
from tap import case, expect, expect_equal, run
from web_pages import HAS_TEXT, SCREENS, click_link, opened, search_keys, take_pictures

import etcd

JOBS = 20_000
CLICKS_MAX = 3
UP, DOWN, LEFT = "\ue013", "\ue015", "\ue012"
COUNT_CLICKS = """window.clicks = 0;
    window.countClick ??= () => window.clicks++;
    addEventListener('click', window.countClick, true);"""
# Whether a node with the text begins on the screen, and within its pane.
SHOWS = """return [...document.querySelectorAll(arguments[0])].some((node) => {
    const { top, height } = node.getBoundingClientRect();
    const pane = node.closest('section').getBoundingClientRect();
    return node.textContent.includes(arguments[1]) && height > 0 && top >= Math.max(0, pane.top) &&
        top + 20 < Math.min(innerHeight, pane.bottom);
})"""
FIRST_ROW = "#value tr[data-id] .row"
FOCUS_HAS = "return document.activeElement.matches(arguments[0]) && " \
    "document.activeElement.textContent.includes(arguments[1])"
ROW_TOP = """const row = document.querySelector(`#list [data-id="${arguments[0]}"]`);
    return row?.checkVisibility() && Math.round(row.getBoundingClientRect().top)"""
IS_KEPT = "return Math.abs((() => {%s})() - arguments[1]) <= 1" % ROW_TOP


def job(number: int) -> dict:
    return {"id": "job-%05d" % number, "task": "send_invoice", "to": "user%d@example.com" % number,
            "attempts": 3, "trace": 2**63 + number}


def add_queues(client: resp.Connection) -> None:
    """In each queue, job 1 is next. The stream's group has already read job 0."""
    for first in range(1, JOBS + 1, 1000):
        numbers = range(first, first + 1000)
        client.pipeline([
            ("RPUSH", "queue:lpop", *(json.dumps(job(n)) for n in numbers)),
            ("LPUSH", "queue:rpop", *(pack(job(n)) for n in numbers)),
            ("ZADD", "queue:delayed", *(word for n in numbers for word in (
                1_800_000_000 + n, gzip.compress(json.dumps(job(n)).encode(), 1)))),
            *(("XADD", "queue:stream", "%d-0" % (1_700_000_000_000 + n), "id", "job-%05d" % (n - 1),
               "opts", pack({"attempts": 3})) for n in numbers)])
    client.ask("XGROUP", "CREATE", "queue:stream", "workers", "0")
    client.ask("XREADGROUP", "GROUP", "workers", "w1", "COUNT", 1, "STREAMS", "queue:stream", ">")


def solve(browser: Browser, start: str, text: str, links: list[str], expands: bool = False) -> None:
    """Searches, follows the links, perhaps expands the first row, and counts the clicks."""
    browser.run("location.hash = arguments[0]", start)
    browser.wait(HAS_TEXT, "#list", "updates live")
    search_keys(browser, text)
    browser.run(COUNT_CLICKS)
    for link in links:
        click_link(browser, "main", link)
    if expands:
        browser.wait(HAS_TEXT, FIRST_ROW, "job-00001")
        expect(browser.run(SHOWS, FIRST_ROW, "job-00001"), "the next job without scrolling")
        browser.click(FIRST_ROW)
    clicks = browser.run("return window.clicks")
    print("# clicks for %s: %d" % (links, clicks))
    expect(0 < clicks <= CLICKS_MAX, "few clicks to find", text, clicks)


def visit(browser: Browser, address: str, text: str) -> None:
    browser.run("location.hash = arguments[0]", address)
    browser.wait(HAS_TEXT, "#value", text)


@case(timeout=400)
def the_next_job_of_a_long_queue_takes_three_clicks(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--http-edit", "yes"]).servers[0]
    trace = '"trace": %d' % (2**63 + 1)
    with resp.Connection(server.client_address, timeout=60) as client, \
            opened(env, "http://%s/keys.html" % server.http_address) as browser:
        add_queues(client)
        for name, links, wanted in (("lpop", [], trace), ("delayed", [], trace),
                                    ("stream", ["19,999 unread"], '"attempts": 3'),
                                    ("rpop", ["Tail first"], trace)):
            for screen in SCREENS.values():
                browser.resize(*screen)
                solve(browser, "db=0", "queue", ["queue:" + name, *links], expands=True)
                browser.wait(SHOWS, ".detail", wanted)
            take_pictures(env, browser, "values-" + name, "keys.png" if name == "rpop" else None)
        client.ask("RPOP", "queue:rpop")
        browser.wait(HAS_TEXT, FIRST_ROW, "job-00002")
        click_link(browser, "#value", "Next page")
        browser.wait(SHOWS, FIRST_ROW, "job-00102")
        browser.click("#find")
        browser.press(*"job-12345", ENTER)
        browser.wait(HAS_TEXT, "#value .status", "1 match")
        browser.wait(HAS_TEXT, FIRST_ROW, "job-12345")
        browser.press(DOWN, ENTER)
        browser.wait(SHOWS, ".detail", "user12345@example.com")
        take_pictures(env, browser, "values-search")


def protobuf(*fields: bytes) -> bytes:
    return b"".join(bytes([8 * number + 2, len(field)]) + field
                    for number, field in enumerate(fields, 1))


@case(timeout=300)
def what_changed_in_an_etcd_key_takes_one_click(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    etcd.post(server, "lease/grant", {"ID": 7, "TTL": 600})
    for number in range(1, 24):
        config = {"name": "api", "replicas": number, "image": "api:1.4", "port": 8080,
                  "limits": {"cpu": "500m", "memory": "1Gi"}, "regions": ["eu", "us"]}
        etcd.post(server, "kv/put", {"key": b"/config/api", "value": json.dumps(config).encode(),
                                     "lease": 7})
    for tag in b"1.25", b"1.27":
        pod = protobuf(protobuf(b"v1", b"Pod"), protobuf(protobuf(b"web-0", b"default"), protobuf(
            b"web", b"nginx:" + tag, b"IfNotPresent", b"Always")))
        etcd.post(server, "kv/put", {"key": b"/registry/pods/web-0", "value": b"k8s\0" + pod})
        etcd.post(server, "kv/put", {"key": b"/text", "value": gzip.compress(
            b"<b>upstream</b>\nversion %s\nend\n" % tag)})
    with opened(env, "http://%s/keys.html" % server.http_address, may_fail=True) as browser:
        for name, key, old, new in (("pods", "/registry/pods", "nginx:1.25", "nginx:1.27"),
                                    ("text", "/text", "version 1.25", "version 1.27"),
                                    ("api", "/config/api", '"replicas": 22', '"replicas": 23')):
            for screen in SCREENS.values():
                browser.resize(*screen)
                solve(browser, "db=etcd", name, [key])
                browser.wait(SHOWS, ".diff del", old)
                browser.wait(SHOWS, ".diff ins", new)
            expect_equal(browser.run("return document.querySelectorAll('.diff b').length"), 0)
            take_pictures(env, browser, "values-diff-" + name)
        browser.wait(HAS_TEXT, "#value", "UTC unless renewed")
        click_link(browser, "#value", "Next page")
        browser.wait(HAS_TEXT, FIRST_ROW, '"replicas": 3,')
        click_link(browser, "#value", "base")
        browser.wait(SHOWS, ".diff del", '"replicas": 3,')
        browser.wait(SHOWS, ".diff ins", '"replicas": 23,')
        etcd.post(server, "kv/compaction", {"revision": 24})
        visit(browser, "db=etcd&key=/config/api", "previous version was compacted")


@case(timeout=300)
def values_are_decoded_up_to_a_limit_and_ttls_are_exact(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    large = {"blob": os.urandom(100_000).hex(), "last": "the end"}
    with resp.Connection(server.client_address) as client, \
            opened(env, "http://%s/keys.html" % server.http_address) as browser:
        client.pipeline([
            ("SET", "bomb", gzip.compress(b"boom\n" * 20_000_000)),
            ("SET", "large", gzip.compress(pack(large)), "PXAT", 4_000_000_000_123),
            ("HSET", "bull:mail:1", "data", gzip.compress(json.dumps(large).encode()),
             "name", "welcome", "opts", pack({"delay": 0, "html": "<img src=x>"})),
            ("HPEXPIREAT", "bull:mail:1", 4_000_000_000_000, "FIELDS", 1, "opts")])
        visit(browser, "key=bomb", "Decoding stopped at the limit of 2 MiB")
        take_pictures(env, browser, "values-bomb")
        click_link(browser, "#value", "hex")
        browser.wait(HAS_TEXT, "#value > pre", "1f 8b 08")
        visit(browser, "key=large", "gzip › MessagePack")
        browser.wait(HAS_TEXT, "#value", "at 2096-10-02 07:06:40.123 UTC")
        click_link(browser, "#value", "Last")
        browser.wait(HAS_TEXT, "#value > pre", '"last": "the end"')
        visit(browser, "key=bull:mail:1", "welcome")
        browser.click(FIRST_ROW)
        click_link(browser, ".detail", "Show the rest")
        browser.wait(HAS_TEXT, "#value .tabs", "gzip › JSON")
        visit(browser, "key=bull:mail:1", "welcome")
        click_link(browser, "#value", "MessagePack")
        browser.wait(HAS_TEXT, ".detail", '"html": "<img src=x>"')
        browser.wait(HAS_TEXT, ".detail", "at 2096-10-02 07:06:40.000 UTC")
        take_pictures(env, browser, "values-hash")
        browser.wait("return document.querySelector('#search select').length > 1")
        expect_equal(browser.run("return [...document.querySelector('#search select')]"
                                 ".slice(0, 7).map((option) => option.value)"),
                     ["", "string", "hash", "list", "set", "zset", "stream"])
        browser.click("#search select")
        browser.press("h", ENTER)
        browser.wait(HAS_TEXT, "#list .status", "1 match")
        expect_equal(browser.text("#list .row .bytes"), "bull:mail:1")


def use_keyboard(env: Environment, browser: Browser, client: resp.Connection, name: str) -> None:
    browser.wait(HAS_TEXT, "#list", "session:")
    browser.press("/", DOWN, DOWN, UP, ENTER)
    browser.wait(FOCUS_HAS, "#list .row:focus-visible", "00")
    browser.press(*[DOWN] * 40)
    top = browser.run(ROW_TOP, "q:40")
    client.ask("SET", "q:01" + name, "above")
    browser.wait(HAS_TEXT, "#list", name)
    expect(browser.run(IS_KEPT, "q:40", top), "the position after a refresh", name)
    client.ask("DEL", "q:01" + name)
    browser.press(ENTER)
    browser.wait(HAS_TEXT, "#value h2", "q:40")
    browser.wait(HAS_TEXT, "#value", "second")
    browser.press(RIGHT, DOWN, ENTER)
    browser.wait(HAS_TEXT, ".detail", "second")
    client.ask("LPUSH", "q:40", name)
    browser.wait(HAS_TEXT, FIRST_ROW, name)
    browser.wait(FOCUS_HAS, "#value .row:focus-visible", "second")
    client.ask("LPOP", "q:40")
    browser.press(ESCAPE)
    browser.wait("return !document.querySelector('.detail')")
    if name == "desktop":
        browser.press(LEFT)
        browser.wait(FOCUS_HAS, "#list .row", "40")
        take_pictures(env, browser, "values-keyboard")
        top = browser.run(ROW_TOP, "q:40")
    browser.press(ESCAPE)
    browser.wait(FOCUS_HAS, "#panes:not(.has-key) #list .row", "40")
    browser.wait(IS_KEPT, "q:40", top)
    browser.press(ENTER)
    browser.wait(HAS_TEXT, "#value h2", "q:40")
    for action in "/refresh", "/back", "/refresh":
        browser.call(action, {})
    browser.wait(IS_KEPT, "q:40", top)
    browser.press(ESCAPE)
    browser.wait(HAS_TEXT, "#list", "session:")
    browser.call("/back", {})
    browser.wait(IS_KEPT, "q:40", top)


@case(timeout=300)
def the_keyboard_works_and_the_list_keeps_its_position(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    with resp.Connection(server.client_address) as client:
        add_sessions(client, 10)
        client.pipeline([("RPUSH", "q:%02d" % n, "first", "second") for n in range(80)])
        for name, screen in SCREENS.items():
            with opened(env, "http://%s/keys.html" % server.http_address) as browser:
                browser.resize(*screen)
                use_keyboard(env, browser, client, name)


if __name__ == "__main__":
    run()
