"""The key browser, in headless Chromium. Its pictures go to `pictures` beside the program."""
# packages: chromium chromium-driver

import json
import os
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, "lib"), os.path.join(TESTS, "etcd")]

import resp
from browser import ENTER, TAB, Browser
from cluster import Environment
from tap import case, expect, expect_equal, run
from web_pages import HAS_TEXT, opened, take_pictures

import etcd

CLICK = """const found = [...document.querySelectorAll(arguments[0])]
        .find((node) => node.checkVisibility() && node.innerText.includes(arguments[1]));
    found?.click();
    return found !== undefined;"""
MARKUP = b"<img src=x onerror=alert(1)>\x1b\xff\xe2\x80\xae\xc3\xa9"
SHOWN = r"<img src=x onerror=alert(1)>\x1b\xff\xe2\x80\xae" + "\u00e9"


def click(browser: Browser, place: str, text: str) -> None:
    browser.wait(CLICK, place + " a", text)


def search(browser: Browser, text: str) -> None:
    browser.click("#search input")
    browser.run("document.querySelector('#search input').select()")
    browser.press(*text, ENTER)


def fill(client: resp.Connection) -> None:
    for at in range(0, 100_000, 1000):
        client.ask("MSET", *(word for n in range(at, at + 1000) for word in (
            "session:%08x" % (n * 2654435761 % 2**32),
            json.dumps({"user": n, "cart": [2**63 + 1], "theme": "dark"}))))
    client.ask("HSET", "user:7", "name", "Ada", "plan", "pro", MARKUP, MARKUP)
    client.ask("SET", MARKUP, MARKUP, "EX", 7200)
    client.ask("SET", "image:logo", bytes(range(256)) * 1000)
    for number in range(1, 6):
        client.ask("XADD", "jobs:mail", "%d-0" % number, "to", "user%d@example.com" % number)
    client.ask("XGROUP", "CREATE", "jobs:mail", "senders", "0")
    client.ask("XREADGROUP", "GROUP", "senders", "worker-1", "COUNT", 2,
               "STREAMS", "jobs:mail", ">")


@case(timeout=180)
def a_session_a_stuck_job_and_old_versions_take_few_clicks(env: Environment):
    server = etcd.cluster(env, size=1).servers[0]
    etcd.post(server, "lease/grant", {"ID": 7, "TTL": 600})
    for number in range(1, 4):
        etcd.post(server, "kv/put", {"key": b"/config/api", "value": b'{"replicas":%d}' % number,
                                     "lease": 7 if number == 3 else 0})
    with resp.Connection(server.client_address) as client, \
            opened(env, "http://%s/" % server.http_address) as browser:
        fill(client)
        click(browser, "header", "Keys")
        browser.wait(HAS_TEXT, "#list", "100,000 keys")
        click(browser, "#list", SHOWN)
        browser.wait(HAS_TEXT, "#value pre", SHOWN)
        click(browser, "#list", "user:7")
        browser.wait(HAS_TEXT, "#value table", SHOWN)
        expect_equal(browser.run("return document.querySelectorAll('main img').length"), 0)
        take_pictures(env, browser, "keys-hash")
        click(browser, "#list", "image:logo")
        click(browser, "#value", "Last")
        browser.wait(HAS_TEXT, "#value", "to 256,000 of 256,000")
        take_pictures(env, browser, "keys-hex")
        click(browser, "#list", "session:")
        client.ask("SET", "session:0", "new")
        browser.wait(HAS_TEXT, "#list", "100,001 keys")
        click(browser, "#list", "All keys")
        browser.wait(HAS_TEXT, "#list", "jobs:mail")
        take_pictures(env, browser, "keys-tree")

        search(browser, "9e3779b1")
        click(browser, "#list", "session:9e3779b1")
        browser.wait(HAS_TEXT, "#value", '"cart": [\n    9223372036854775809\n')
        take_pictures(env, browser, "keys-session")

        search(browser, "mail")
        click(browser, "#list", "jobs:mail")
        browser.wait(HAS_TEXT, "#value", "2 pending")
        take_pictures(env, browser, "keys-stream")
        click(browser, "#value", "2 pending")
        browser.wait(HAS_TEXT, "#value", "worker-1")
        expect("user1@example.com" in browser.text("#value"), "the job", browser.text("#value"))
        take_pictures(env, browser, "keys-pending")

        search(browser, "api")
        click(browser, "#keyspaces", "etcd")
        click(browser, "#list", "/config/api")
        for text in '"replicas": 1', '"replicas": 2', '"replicas": 3', "of 600 seconds left":
            browser.wait(HAS_TEXT, "#value", text)
        take_pictures(env, browser, "keys-etcd")


@case(timeout=90)
def a_login_shows_the_keys_of_its_user(env: Environment):
    server = env.cluster(size=1).servers[0]
    with resp.Connection(server.client_address) as client:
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


if __name__ == "__main__":
    run()
