"""The key browser, in headless Chromium. Its pictures go to `pictures` beside the program."""
# packages: chromium chromium-driver redis-tools

import csv
import json
import os
import statistics
import subprocess
import sys
import threading
import time

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browser import ENTER, TAB, Browser
from browsing import Viewer, add_sessions, raw, reverse_proxy, session_key
from cluster import CLIENT_OFFSET, HOST, Environment, Server
from tap import case, expect, expect_equal, run
from web_pages import HAS_TEXT, SCREENS, click_link, opened, search_keys, take_pictures

import etcd

SESSIONS = 1_000_000
CLICKS_MAX = 4
MARKUP = b"<img src=x onerror=alert(1)>\x1b\xff\xe2\x80\xae\xc3\xa9"
SHOWN = r"<img src=x onerror=alert(1)>\x1b\xff\xe2\x80\xae" + "\u00e9"
COUNT_CLICKS = """window.clicks = 0;
    window.countClick ??= () => window.clicks++;
    addEventListener('click', window.countClick, true);"""
IS_IN_VIEW = """const texts = document.createTreeWalker(document.querySelector('#value'),
        NodeFilter.SHOW_TEXT);
    while (texts.nextNode() && !texts.currentNode.data.includes(arguments[0]));
    const box = texts.currentNode.parentElement.getBoundingClientRect();
    return texts.currentNode.data?.includes(arguments[0]) && box.height > 0 && box.top >= 0 &&
        box.top < innerHeight;"""


def add_jobs(client: resp.Connection, field: bytes = b"kind", group: bytes = b"senders") -> None:
    for number in range(1, 6):
        client.ask("XADD", "jobs:mail", "%d-0" % (1_700_000_000_000 + number),
                   "to", "user%d@example.com" % number, field, field + b"-welcome")
    client.ask("XGROUP", "CREATE", "jobs:mail", group, "0")
    client.ask("XREADGROUP", "GROUP", group, b"worker-" + group, "COUNT", 2,
               "STREAMS", "jobs:mail", ">")


def add_versions(server: Server) -> None:
    etcd.post(server, "lease/grant", {"ID": 7, "TTL": 600})
    for number in range(1, 6):
        value = json.dumps({"replicas": number}).encode()
        etcd.post(server, "kv/put", {"key": b"/config/api", "value": value,
                                     "lease": 7 if number == 5 else 0})


def solve(browser: Browser, text: str, links: list[str], wanted: list[str]) -> None:
    """Searches from the first page, follows the links, and sees the texts without scrolling."""
    browser.run("location.hash = ''; scrollTo(0, 0)")
    browser.wait(HAS_TEXT, "#list", "jobs:mail")
    search_keys(browser, text)
    browser.run(COUNT_CLICKS)
    for link in links:
        click_link(browser, "main", link)
    for one in wanted:
        browser.wait(IS_IN_VIEW, one)
    expect(0 < browser.run("return window.clicks") <= CLICKS_MAX, "few clicks to find", text)


@case(timeout=300)
def a_session_a_stuck_job_and_old_versions_take_few_clicks(env: Environment):
    server = etcd.cluster(env, size=1).servers[0]
    add_versions(server)
    session = session_key(SESSIONS // 2)
    tasks = {
        "session": (session[-8:], [session], ['"user": %d' % (SESSIONS // 2)]),
        "pending": ("mail", ["jobs:mail", "2 pending"], ["worker-senders", "user1@example.com"]),
        "etcd": ("api", ["Search in etcd", "/config/api"],
                 ['"replicas": %d' % number for number in (5, 4, 3)] + ["of 600 seconds left"]),
    }
    with resp.Connection(server.client_address, timeout=60) as client, \
            opened(env, "http://%s/" % server.http_address) as browser:
        add_sessions(client, SESSIONS)
        add_jobs(client)
        client.ask("HSET", "user:7", "name", "Ada", "plan", "pro")
        click_link(browser, "header", "Keys")
        browser.wait(HAS_TEXT, "#list", "1,000,000 keys")
        take_pictures(env, browser, "keys-tree")
        for name, task in tasks.items():
            for screen in SCREENS.values():
                browser.resize(*screen)
                solve(browser, *task)
            take_pictures(env, browser, "keys-" + name)
        solve(browser, "mail", ["jobs:mail"], ["2 pending"])
        take_pictures(env, browser, "keys-stream")
        click_link(browser, "#list", "All keys")
        click_link(browser, "#list", "session:")
        client.ask("SET", "session:0", "new")
        browser.wait(HAS_TEXT, "#list", "1,000,001 keys")


@case(timeout=120)
def markup_and_invalid_bytes_are_shown_as_text(env: Environment):
    server = etcd.cluster(env, size=1).servers[0]
    etcd.post(server, "kv/put", {"key": MARKUP, "value": MARKUP})
    with resp.Connection(server.client_address) as client, \
            opened(env, "http://%s/keys.html" % server.http_address) as browser:
        client.pipeline([("SET", MARKUP, MARKUP, "EX", 7200), ("RPUSH", "list", MARKUP),
                         ("SADD", "set", MARKUP), ("ZADD", "ranking", 1, MARKUP),
                         ("SET", "json", b'{"a":[9223372036854775809,"<img src=x>"]}'),
                         ("SET", "image", bytes(range(256)) * 1000),
                         ("HSET", "user:7", "name", "Ada", MARKUP, MARKUP)])
        add_jobs(client, MARKUP, MARKUP)
        click_link(browser, "#keyspaces", "db 0")
        for links, text, picture in (
                ([SHOWN], SHOWN, ""), (["list"], SHOWN, ""), (["set"], SHOWN, ""),
                (["ranking"], SHOWN, ""), (["user:7"], SHOWN, "hash"),
                (["json"], '9223372036854775809,\n    "<img src=x>"', ""),
                (["image", "Last"], "to 256,000 of 256,000", "hex"),
                (["jobs:mail", "2 pending"], "worker-" + SHOWN, ""), (["etcd", SHOWN], SHOWN, "")):
            for link in links:
                click_link(browser, "main", link)
            browser.wait("return !document.querySelector('#value progress')")
            browser.wait(HAS_TEXT, "#value", text)
            expect_equal(browser.run("return document.querySelectorAll('main img').length"), 0)
            if picture:
                take_pictures(env, browser, "keys-" + picture)


@case(timeout=120)
def a_proxy_shows_no_keys_and_a_restart_needs_no_reload(env: Environment):
    server = env.cluster(size=1).servers[0]
    resp.ask(server.client_address, "SET", "secret", "v")
    with reverse_proxy(server) as port, \
            opened(env, "http://localhost:%d/keys.html" % port, may_fail=True) as browser:
        browser.wait(HAS_TEXT, "#login", "--http-browse anywhere")
        expect("secret" not in browser.text("body"), "no key", browser.text("body"))
        take_pictures(env, browser, "keys-proxy")
        browser.console()  # It has the CORS error.
        browser.open("http://%s/keys.html" % server.http_address)
        browser.wait(HAS_TEXT, "#list", "secret")
        server.terminate()
        browser.wait(HAS_TEXT, "#list", "not responding")
        server.start()
        browser.wait(HAS_TEXT, "#list", "secret")


@case(timeout=90)
def a_login_shows_the_keys_of_its_user(env: Environment):
    server = etcd.cluster(env, size=1).servers[0]
    resp.ask(server.client_address, "ACL", "SETUSER", "admin", "on", ">pw", "~*", "+@all")
    for words in "put /config v", "user add root:key", "user grant-role root root", "auth enable":
        etcd.ctl(server, *words.split())
    with resp.Connection(server.client_address) as client:
        client.ask("AUTH", "admin", "pw")
        client.ask("MSET", "mine", "v", "secret", "v")
        client.ask("ACL", "SETUSER", "alice", "on", ">pw", "~mine", "+@read")
        client.ask("ACL", "SETUSER", "default", ">chief")
    with opened(env, "http://%s/keys.html" % server.http_address, may_fail=True) as browser:
        browser.wait("return document.activeElement.name === 'user'")
        browser.press(*"alice", TAB, *"no", ENTER)
        browser.wait("return document.querySelector('#login').checkVisibility() && "
                     "document.querySelector('#login').innerText.includes('is wrong')")
        take_pictures(env, browser, "keys-login")
        browser.click("#login [type=password]")
        browser.press(*"pw", ENTER)
        browser.wait(HAS_TEXT, "#list", "mine")
        browser.wait(HAS_TEXT, "#user", "alice")
        expect("secret" not in browser.text("body"), "no other key", browser.text("body"))
        click_link(browser, "#keyspaces", "etcd")
        browser.wait(HAS_TEXT, "#login", "log in as an etcd user")
        browser.run("document.querySelector('#login').elements.user.select()")
        browser.press(*"root", TAB, *"key", ENTER)
        browser.wait(HAS_TEXT, "#list", "/config")
        click_link(browser, "#keyspaces", "db 0")
        browser.wait(HAS_TEXT, "#list", "mine")


def visit(browser: Browser, address: str, place: str, text: str) -> None:
    browser.run("location.hash = arguments[0]", address)
    browser.wait(HAS_TEXT, place, text)


@case(timeout=120)
def an_opened_element_does_not_become_another(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    with resp.Connection(server.client_address) as client, \
            opened(env, "http://%s/keys.html" % server.http_address, may_fail=True) as browser:
        for key, create, change in (("q", "RPUSH q job1 job2", "LPOP q"),
                                    ("s", "SADD s job1", "DEL s"),
                                    ("h", "HSET h a job1 b job2", "HDEL h a")):
            client.ask(*create.split())
            visit(browser, "key=" + key, "#value table", "job1")
            click_link(browser, "#value", "open")
            browser.wait(HAS_TEXT, "#value > pre", "job1")
            client.ask(*change.split())
            browser.wait(HAS_TEXT, "#value", "The key has changed")
            expect_equal(browser.text("#value > pre"), "job1", change)
        take_pictures(env, browser, "keys-changed")
        client.ask("HSET", "h", "a", "updated")
        browser.wait(HAS_TEXT, "#value > pre", "updated")


@case(timeout=120)
def a_search_finds_an_exact_name(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    etcd.post(server, "kv/put", {"key": b"/gone", "value": b"v"})
    etcd.post(server, "kv/deleterange", {"key": b"/gone"})
    with resp.Connection(server.client_address) as client, \
            opened(env, "http://%s/keys.html#db=0" % server.http_address, may_fail=True) as browser:
        client.pipeline([("SET", key, "v") for key in
                         ("cart[1]", "cart1", "k" * 300, *("n:%d" % n for n in range(111)))])
        visit(browser, "search=cart[1]", "#list", "2 matches")
        browser.wait(HAS_TEXT, "#list", "Read as a pattern")
        take_pictures(env, browser, "keys-pattern")
        visit(browser, "search=cart1", "#list", "1 match")
        visit(browser, "search=" + "k" * 300, "#list ul", "k" * 300)
        take_pictures(env, browser, "keys-long")
        visit(browser, "db=etcd&search=/gone", "#list ul", "deleted")
        visit(browser, "search=n:*", "#list", "on this page")
        click_link(browser, "#list", "Next page")
        browser.wait(HAS_TEXT, "#list", "11 matches on this page")
        client.ask("ACL", "SETUSER", "default", "-@all", "+get")
        visit(browser, "db=0", "#list", "search for the exact name")
        visit(browser, "search=cart1", "#list ul", "cart1")


@case(timeout=120)
def unusual_names_and_values_are_readable(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    text = '["%s"]' % ("\U0001d11e" * 20_000)
    with resp.Connection(server.client_address) as client, \
            opened(env, "http://%s/keys.html" % server.http_address) as browser:
        client.ask("MSET", " ", "v", "json", text.encode())
        browser.wait(HAS_TEXT, "#list", r"\x20")
        browser.wait(HAS_TEXT, "#list", "1 byte ")
        visit(browser, "key=json", "#value", "JSON is formatted only up to 64 KiB")
        first = browser.text("#value > pre")
        click_link(browser, "#value", "Next")
        browser.wait(HAS_TEXT, "#value", "Previous")
        expect(first + browser.text("#value > pre") == text, "whole characters", first[-20:])
        add_jobs(client)
        for mode, entry in ("FAIL", "1700000000001-0"), ("FATAL", "1700000000002-0"):
            expect_equal(client.ask("XNACK", "jobs:mail", "senders", mode, "IDS", 1, entry), 1)
        visit(browser, "key=jobs:mail&group=senders", "#value", "released by XNACK")
        browser.wait(HAS_TEXT, "#value", "failed permanently")
        take_pictures(env, browser, "keys-released")


# ---- a large store ----

# The full size is 10,000,000 keys and 512 MiB.
KEYS = int(os.environ.get("KVAPP_TEST_KEYS", 500_000))
VALUE_SIZE = int(os.environ.get("KVAPP_TEST_VALUE_MIB", 32)) * 1024 * 1024
ROUNDS = 15
REQUESTS = 40_000  # in each round
REFRESH_S = 2.0  # as on the page
VIEW_S_MAX = 1.0
P99_RISE_MAX = 1.1

SHOWS = """const place = document.querySelector(arguments[0]);
    return place?.innerText.includes(arguments[1]) ||
        place?.querySelector('progress')?.value > 0;"""


def open_view(browser: Browser, address: str, place: str, text: str) -> None:
    start = time.monotonic()
    browser.run("location.hash = arguments[0]", address)
    browser.wait(SHOWS, place, text)
    first = time.monotonic() - start
    browser.wait(HAS_TEXT, place, text, seconds=120)
    print("# %s: appeared after %.2f s, complete after %.2f s"
          % (address, first, time.monotonic() - start))
    expect(first < VIEW_S_MAX, "the view or its progress within a second", address, first)


def open_views(env: Environment, server: Server) -> None:
    session = session_key(KEYS // 2)
    with opened(env, "http://%s/keys.html#db=1" % server.http_address) as browser:
        browser.wait(HAS_TEXT, "#list", "No keys")
        for view in (("db=0", "#list", "{:,} keys".format(KEYS)),
                     ("prefix=session:", "#list", "Next page"),
                     ("search=" + session[-8:], "#list .status", "1 match"),
                     ("search=" + session, "#list ul", session),
                     ("search=session:ff*", "#list", "on this page"),
                     ("key=" + session, "#value", "theme"),
                     ("key=large", "#value", "Bytes 0 to"),
                     ("key=large&format=hex&from=%d" % (VALUE_SIZE - 65536), "#value",
                      "{0:,} of {0:,}".format(VALUE_SIZE))):
            open_view(browser, *view)


def browse(server: Server, is_over: threading.Event) -> None:
    """Sends the page's requests: a search of all keys, and the refreshes of a list and a value. A
    browser would mostly measure its own use of the CPUs."""
    viewer, cursor, refresh_at = Viewer(server), b"", 0.0
    while not is_over.is_set():
        if time.monotonic() >= refresh_at:
            viewer.get("keys", prefix="session:")
            viewer.get("value", key="large", from_=VALUE_SIZE // 2)
            refresh_at = time.monotonic() + REFRESH_S
        cursor = raw(viewer.get("keys", match="*absent*", from_=cursor).get("next", ""))


def p99_ms(server: Server) -> float:
    """Of 50 clients that read. Writes would hide a delay behind that of the disk."""
    output = subprocess.run(
        ["redis-benchmark", "-h", HOST, "-p", str(server.port + CLIENT_OFFSET), "--csv",
         "-n", str(REQUESTS), "GET", session_key(1)],
        check=True, capture_output=True, text=True, timeout=120).stdout
    return float(next(csv.DictReader(output.splitlines()))["p99_latency_ms"])


def p99_ms_while_browsing(server: Server) -> float:
    is_over = threading.Event()
    viewer = threading.Thread(target=browse, args=(server, is_over))
    viewer.start()
    try:
        result = p99_ms(server)
        expect(viewer.is_alive(), "a viewer that has not failed")
        return result
    finally:
        is_over.set()
        viewer.join()


@case(timeout=900, alone=True)
def views_of_a_large_store_are_quick_and_other_clients_hardly_notice(env: Environment):
    """The times hold for a release build on a quiet machine."""
    server = env.cluster(size=1).servers[0]
    with resp.Connection(server.client_address, timeout=120) as client:
        add_sessions(client, KEYS)
        expect_equal(client.ask("SET", "large", bytes(range(256)) * (VALUE_SIZE // 256)), b"OK")
    open_views(env, server)
    rounds = [(p99_ms(server), p99_ms_while_browsing(server)) for _ in range(ROUNDS)]
    rise = statistics.median(browsed / alone for alone, browsed in rounds)
    print("# p99 in ms, alone and while browsing: %s; median ratio %.3f" % (rounds, rise))
    expect(rise < P99_RISE_MAX, "a p99 latency that rises little", rise)


if __name__ == "__main__":
    run()
