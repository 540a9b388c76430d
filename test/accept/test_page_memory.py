"""The memory page, in headless Chromium. Its pictures go to `pictures` beside the program."""
# packages: chromium chromium-driver

import os
import sys
import time

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browser import ENTER, RIGHT, Browser
from browsing import add_sessions, send
from cluster import Environment, Server
from tap import case, expect, expect_equal, run
from web_pages import HAS_TEXT, SCREENS, click_link, log_in, opened, take_pictures

import etcd

LEFT, DOWN = "\ue012", "\ue015"
MARKUP = b"<img src=x onerror=alert(1)>\xff"
SHOWN = r"<img src=x onerror=alert(1)>\xff"
IS_COMPLETE = """return document.querySelector('#groups tbody a') &&
    !document.querySelector('#progress progress') &&
    document.querySelector('#path').innerText.endsWith(arguments[0])"""
FIRST_ROW = """const link = document.querySelector('#groups tbody a');
    return [link.innerText, link.getBoundingClientRect().bottom < innerHeight];"""
REQUEST_SECONDS = """return performance.getEntriesByType('resource')
    .filter(({ name }) => name.includes('/browse/memory'))
    .reduce((sum, { requestStart, responseStart }) => sum + responseStart - requestStart, 0) / 1000
"""
FOCUS = "return document.activeElement.innerText === arguments[0]"


def add_strings(client: resp.Connection, pattern: str, count: int, size: int) -> None:
    for first in range(0, count, 2000):
        pairs = [word for n in range(first, min(first + 2000, count))
                 for word in (pattern % n, b"v" * size)]
        expect_equal(client.ask("MSET", *pairs), b"OK")


def add_a_million_keys(server: Server) -> None:
    """The largest prefix has neither the most keys nor the largest ones."""
    with resp.Connection(server.client_address) as client:
        add_sessions(client, 600_000)
        add_strings(client, "user:%d:name", 200_000, 12)
        add_strings(client, "%d:seen", 50_000, 1)
        for kind, count, size in (("page", 60_000, 700), ("query", 50_000, 300),
                                  ("thumbnail", 30_000, 400), ("dns", 10_000, 200)):
            add_strings(client, "cache:" + kind + ":%d", count, size)
        for first in range(0, 20_000, 2000):
            members = ["%0200d" % n for n in range(first, first + 2000)]
            client.ask("RPUSH", "queue:mail", *members, *members)
            client.ask("RPUSH", "queue:reports", *members)
            client.ask("ZADD", "leaderboard", *(word for one in members for word in (1, one)))
            client.ask("HSET", "catalog", *(word for one in members for word in (one, "v" * 100)))
        client.ask("SELECT", 2)
        add_strings(client, "rate:%d", 2000, 2000)
    for number in range(60):
        kind = (b"pods", b"pods", b"configmaps")[number % 3]
        etcd.post(server, "kv/put", {"key": b"/registry/%s/web-%d" % (kind, number % 12),
                                     "value": b"v" * 300_000})


def wait_for_scan(browser: Browser, path: str) -> None:
    browser.wait(IS_COMPLETE, path, seconds=200)


@case(timeout=600)
def the_largest_prefix_among_a_million_keys_takes_at_most_three_clicks(env: Environment):
    server = etcd.cluster(env, size=1, arguments=["--http-edit", "yes"]).servers[0]
    add_a_million_keys(server)
    with opened(env, "http://%s/" % server.http_address) as browser:
        for screen, size in SCREENS.items():
            browser.resize(*size)
            browser.open("http://%s/" % server.http_address)
            start = time.monotonic()
            click_link(browser, "header", "Memory")
            browser.wait("return document.querySelector('#progress progress')?.value > 0")
            wait_for_scan(browser, "All keyspaces")
            print("# %s: scanned in %.1f s, of which requests took %.1f s" % (
                screen, time.monotonic() - start, browser.run(REQUEST_SECONDS)))
            expect_equal(browser.run(FIRST_ROW), ["cache:", True], "after one click")
            expect("rate: db 2" in browser.text("#groups"), "all databases are included")
            print("#", browser.text("#total"), browser.text("#server"))
            click_link(browser, "#treemap", "page:")
            wait_for_scan(browser, "page:")
            expect("60,000 keys" in browser.text("#total"), "after two", browser.text("#total"))
            click_link(browser, "#actions", "Browse keys")
            browser.wait(HAS_TEXT, "#list", "60,000 keys")
        browser.open("http://%s/memory.html" % server.http_address)
        wait_for_scan(browser, "All keyspaces")
        take_pictures(env, browser, "memory", "memory.png")
        click_link(browser, "#groups", "cache:")
        wait_for_scan(browser, "cache:")
        take_pictures(env, browser, "memory-prefix")
        click_link(browser, "#keyspaces", "etcd")
        wait_for_scan(browser, "etcd")
        take_pictures(env, browser, "memory-etcd")


@case()
def a_restricted_user_logs_in_and_uses_the_keyboard(env: Environment):
    server = env.cluster(size=1).servers[0]
    send(server, "MSET app:a:1 v app:a:2 v app:a:3 v app:b:1 v app:b:2 v secret v",
         ["SET", b"app:" + MARKUP, "v"], "ACL SETUSER alice on >pw ~app:* +@read",
         "ACL SETUSER default >chief")
    with opened(env, "http://%s/memory.html" % server.http_address, may_fail=True) as browser:
        log_in(browser, "alice", "pw")
        wait_for_scan(browser, "All keyspaces")
        text = browser.text("main")
        expect("6 keys" in text and "secret" not in text and "onerror" in text, "its keys", text)
        expect_equal(browser.run("return document.querySelectorAll('main img').length"), 0)
        take_pictures(env, browser, "memory-restricted")
        browser.run("document.querySelector('#groups tbody a').focus()")
        browser.wait(FOCUS, "app:a:")
        for key, focused in ((RIGHT, "1"), (LEFT, "a:"), (DOWN, SHOWN), (DOWN, "b:"), (ENTER, "1"),
                             (LEFT, "b:"), (RIGHT, "1")):
            browser.press(key)
            browser.wait(FOCUS, focused)
        browser.press(ENTER)
        browser.wait(HAS_TEXT, "#value", "app:b:1")


@case(timeout=120)
def an_etcd_user_finds_the_keys_that_the_status_page_omits(env: Environment):
    server = etcd.cluster(env, size=1).servers[0]
    for key in b"/app/one", b"/app/two", b"/secret":
        etcd.post(server, "kv/put", {"key": key, "value": b"value of " + key})
    for words in ("user add root:pw", "user grant-role root root", "role add app",
                  "role grant-permission app read --prefix /app/", "user add app:pw",
                  "user grant-role app app", "auth enable"):
        etcd.ctl(server, *words.split())
    with opened(env, "http://%s/" % server.http_address, may_fail=True) as browser:
        browser.run("document.querySelector('#activity').open = true")
        browser.wait(HAS_TEXT, "#activity", "Keys in etcd are omitted")
        browser.open("http://%s/memory.html" % server.http_address)
        browser.wait(HAS_TEXT, "#progress", "only on the etcd tab")
        click_link(browser, "#keyspaces", "etcd")
        log_in(browser, "app", "pw")
        wait_for_scan(browser, "etcd")
        text = browser.text("main")
        expect("2 keys" in text and "secret" not in text, "its keys", text)
        click_link(browser, "#groups", "/app/two")
        browser.wait(HAS_TEXT, "#value", "value of /app/two")


run()
