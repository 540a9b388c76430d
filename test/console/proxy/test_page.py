"""The pages behind `kvapp console`, in a real browser."""

import contextlib
import os
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../..")
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import etcd
from cluster import Environment
from console import WAIT_S, console_with, secure_console
from tap import case, expect_equal, run
from web_pages import HAS_TEXT, click_link, log_in, opened, take_pictures
from workstation import Terminal


@case(timeout=180)
def chromium_redeems_the_link_and_visits_another_member(env: Environment) -> None:
    with contextlib.ExitStack() as stack:
        console, administrator = stack.enter_context(secure_console(env))
        browser = stack.enter_context(opened(env, console.origin, may_fail=True))

        def wait_for(place: str, text: str) -> None:
            browser.wait(HAS_TEXT, place, text, seconds=WAIT_S)

        wait_for("#login", "press Enter")
        take_pictures(env, browser, "console-no-session")
        browser.open(console.link)
        wait_for("#members", "Node 3")
        wait_for("#user", "admin")
        expect_equal(browser.text("#user"), "“admin”", "the badge")
        expect_equal(browser.run("return location.href"), console.origin + "/", "the address")
        expect_equal(console.redeem(), 403, "the token has been used")
        take_pictures(env, browser, "console-cluster")
        first = int(browser.text("#source").split()[-1])
        other = first % 3 + 1
        click_link(browser, "#members", f"Node {other}")
        wait_for("#source", f"node {other}")
        click_link(browser, "body > header", "Keys")
        wait_for("#list", "planet")
        expect_equal(browser.run("return location.pathname"), f"/node/{other}/keys.html")
        browser.open(console.link)  # The session outlasts a link that has been used.
        wait_for("#source", f"node {first}")
        administrator.servers[first].kill()
        browser.wait("return !document.querySelector('#source').innerText.endsWith(arguments[0])",
                     str(first), seconds=WAIT_S)


@case(timeout=180)
def an_etcd_login_in_chromium_survives_a_failover(env: Environment) -> None:
    cluster = etcd.cluster(env)
    for words in ("put /secret 1", "user add root:pw", "user grant-role root root", "auth enable"):
        etcd.ctl(cluster.wait_leader(), *words.split())
    with console_with(env, "--cluster", cluster.text, "--port", "0") as console, \
            opened(env, console.link, may_fail=True) as browser:
        browser.wait(HAS_TEXT, "#user", "Read-only", seconds=WAIT_S)
        browser.wait(HAS_TEXT, "#source", "node", seconds=WAIT_S)
        first = int(browser.text("#source").split()[-1])
        browser.open(console.origin + "/keys.html#db=etcd&prefix=/")
        log_in(browser, "root", "pw")
        browser.wait(HAS_TEXT, "#list", "secret", seconds=WAIT_S)
        cluster.server(first).kill()
        cluster.wait_leader()
        browser.call("/refresh", {})
        browser.wait(HAS_TEXT, "#list", "secret", seconds=WAIT_S)
        browser.wait(HAS_TEXT, "#user", "“root” (etcd)", seconds=WAIT_S)


@case(timeout=180)
def chromium_says_what_to_do_after_the_password_has_changed(env: Environment) -> None:
    administrator = Terminal(env)
    administrator.init(1)
    administrator.run("client", "acl", "setuser", "operator", "on", ">old", "+@all", "~*")
    with console_with(env, "--port", "0", "--user", "operator", KVAPP_PASSWORD="old",
                      **administrator.variables) as console, \
            opened(env, console.link, may_fail=True) as browser:
        browser.wait(HAS_TEXT, "#members", "Node 1", seconds=WAIT_S)
        administrator.run("client", "acl", "setuser", "operator", "resetpass", ">new")
        browser.wait(HAS_TEXT, "#login", "with valid credentials", seconds=WAIT_S)


if __name__ == "__main__":
    run()
