"""The console's tab Activity in a real browser."""

import contextlib
import os
import sys
import threading
import time
from collections.abc import Iterator

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browser import ENTER, TAB, Browser
from browsing import restart, send
from cluster import Environment, Server
from console import EDITABLE, console_with
from console_pages import (FOCUS, MARKUP, PATIENCE_S, answer_dialog, expect_no_markup,
                           linked_keys, paste, press_with_shift, tab_to, wait_for)
from tap import case, expect, expect_equal, run, wait_until
from web_pages import click_link, log_in, opened, take_pictures

import etcd

END, HOME = "\ue010", "\ue011"
NAME = "<img/src=x/onerror=alert(1)>"  # A client's name cannot have spaces.
BUSIEST = "#activity section:first-child"
COLUMN = """return [...document.querySelectorAll('#view tbody tr:not([hidden])')]
    .map((row) => row.cells[arguments[0]].innerText)"""


def address_of(server: Server, view: str) -> str:
    return f"http://{server.http_address}/activity.html#view={view}"


def connect(stack: contextlib.ExitStack, server: Server, name: str) -> resp.Connection:
    client = stack.enter_context(resp.Connection(server.client_address))
    client.ask("CLIENT", "SETNAME", name)
    return client


def press(browser: Browser, label: str) -> None:
    tab_to(browser, label)
    browser.press(ENTER)


def set_filter(browser: Browser, text: str) -> None:
    tab_to(browser, "Filter")
    browser.run("document.activeElement.select(); document.execCommand('delete')")
    paste(browser, text)


@contextlib.contextmanager
def load(server: Server) -> Iterator[None]:
    stop = threading.Event()

    def work() -> None:
        while not stop.wait(0.05):
            send(server, ["SET", MARKUP, "v"], ["GET", b"\xff"], "SELECT 3", "INCR cart:7")
            etcd.post(server, "kv/put", {"key": b"/config/a", "value": b"v"})

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def monitors(server: Server) -> int:
    return resp.ask(server.client_address, "CLIENT", "LIST").count(b"flags=O ")


@case(timeout=300)
def the_slow_log_leads_to_keys_and_clients(env: Environment) -> None:
    cluster = env.cluster(arguments=EDITABLE)
    server = cluster.wait_settled()
    with contextlib.ExitStack() as stack:
        shop, odd = connect(stack, server, "checkout"), connect(stack, server, NAME)
        send(server, "CONFIG SET slowlog-log-slower-than 0", "SLOWLOG RESET")
        odd.ask("SET", MARKUP, MARKUP)
        odd.ask("MGET", "k" * 200, *range(40))
        browser = stack.enter_context(opened(env, address_of(server, "slow")))
        wait_for(browser, "#slow", NAME)
        expect_equal([key for _, key in linked_keys(browser, "#slow")],
                     [b"%d" % n for n in range(29)] + [MARKUP.encode()], "complete keys only")
        wait_for(browser, "#slow", "(11 more arguments)")
        expect_no_markup(browser)
        length = shop.ask("SLOWLOG", "LEN")
        time.sleep(3)
        expect_equal(shop.ask("SLOWLOG", "LEN"), length + 1, "the page does not poll")

        worker = connect(stack, server, "mail-worker")
        send(server, "CONFIG SET slowlog-log-slower-than 100", "SLOWLOG RESET")
        shop.ask("EVAL", "for i = 1, 9e6 do end", 1, "cart:9")
        worker.ask("XADD", "queue:mail", "*", "to", "user:7")
        shop.ask("HSET", "cart:1041", "coupon", "SPRING 10")
        press(browser, "Refresh")
        wait_for(browser, "#slow", "cart:9")
        tab_to(browser, "Order")
        expect(browser.run(COLUMN, 2)[0].startswith("HSET"), "the newest first")
        browser.press("s")
        durations = [float(text.split()[0]) * {"µs": 1, "ms": 1e3, "s": 1e6}[text.split()[1]]
                     for text in (cell.replace(",", "") for cell in browser.run(COLUMN, 1))]
        expect_equal(durations, sorted(durations, reverse=True))
        browser.click("#slow tr:has([href$='queue:mail']) summary")
        wait_for(browser, "#slow details[open]", "committed")
        browser.run("document.activeElement.blur()")
        take_pictures(env, browser, "activity-slow", manual="activity.png")
        set_filter(browser, "cart -eval")
        expect_equal([text.split()[0] for text in browser.run(COLUMN, 2)], ["HSET"])
        press(browser, "127.0.0.1:")
        wait_for(browser, "#clients", "1 of ")
        expect_equal(browser.run(COLUMN, 2), ["checkout"])


@case(timeout=300)
def a_client_is_disconnected_only_after_a_confirmation(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    with contextlib.ExitStack() as stack:
        shop, worker, odd = (connect(stack, server, name) for name in ("shop", "worker", NAME))
        shop.ask("CLIENT", "SETINFO", "LIB-NAME", "redis-py")
        worker.send(resp.encode("BLPOP", "jobs", 0))
        odd_id = odd.ask("CLIENT", "ID")
        browser = stack.enter_context(opened(env, address_of(server, "clients")))
        wait_for(browser, "#clients", "blocked")
        take_pictures(env, browser, "activity-clients")
        set_filter(browser, "-http")
        for expected in ([NAME, "shop", "worker"], ["worker", "shop", NAME]):
            press(browser, "Name")
            expect_equal([name for name in browser.run(COLUMN, 2) if name], expected)
        press(browser, f"Disconnect client {odd_id}")
        take_pictures(env, browser, "activity-disconnect")
        answer_dialog(browser, NAME, "Cancel")
        expect_equal(odd.ask("PING"), b"PONG")
        browser.press(ENTER)
        answer_dialog(browser, "cannot undo", "Disconnect")
        wait_for(browser, "#view", f"Disconnected client {odd_id}")
        expect(odd.is_closed() and shop.ask("PING") == b"PONG", "only that client has gone")
        browser.wait("return !document.querySelector('#clients').innerText.includes('img')")

        for _ in range(250):
            connect(stack, server, "crowd")
        press(browser, "Refresh")
        wait_for(browser, "#clients", "Showing the first 200")


@case(timeout=300)
def a_stale_list_cannot_disconnect_another_client_with_the_same_id(env: Environment) -> None:
    """A restart reuses ids, as does another server behind a proxy."""
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            resp.ask(server.client_address, "PING")
        old_id = connect(stack, server, "old").ask("CLIENT", "ID")
        browser = stack.enter_context(
            opened(env, address_of(server, "clients&filter=old"), may_fail=True))
        wait_for(browser, "#clients", "1 of ")
        restart(server)
        while (new := connect(stack, server, "new")).ask("CLIENT", "ID") < old_id:
            new.close()
        expect_equal(new.ask("CLIENT", "ID"), old_id)
        press(browser, f"Disconnect client {old_id}")
        answer_dialog(browser, "old", "Disconnect")
        wait_for(browser, "#view", "Nobody was disconnected")
        expect_equal(new.ask("PING"), b"PONG")


@case(timeout=300)
def the_live_view_filters_pauses_and_stops_automatically(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    with opened(env, address_of(server, "live")) as browser:
        wait_for(browser, "#live", "Not running")
        expect_equal(monitors(server), 0)
        take_pictures(env, browser, "activity-live-idle")
        set_filter(browser, "-ping")
        tab_to(browser, "Stop after")
        browser.press(END)
        press(browser, "Start")
        wait_until(lambda: monitors(server) == 1, 20, "MONITOR")
        send(server, "SELECT 4", ["SET", MARKUP + "é", b"\xff" + MARKUP.encode()],
             ["SET", "large", "x" * 5000], ["GET", "k" * 5000], *["PING"] * 500)
        wait_for(browser, "#live", "504 commands, 4 matching")
        expect_equal(linked_keys(browser, "#live"),
                     [("4", b"large"), ("4", (MARKUP + "é").encode())])
        expect_no_markup(browser)
        take_pictures(env, browser, "activity-live")
        set_filter(browser, "é")
        expect_equal(len(browser.run(COLUMN, 3)), 1)
        set_filter(browser, "incr")
        press(browser, "Pause")
        send(server, *(f"INCR n:{n}" for n in range(1000)))
        wait_for(browser, "#live", "1,504 commands")
        expect_equal(browser.run(COLUMN, 3), [], "no new rows while paused")
        press(browser, "Resume")
        expect_equal(browser.run(COLUMN, 3), [f"INCR n:{n}" for n in range(999, 799, -1)])
        press_with_shift(browser, TAB)
        press(browser, "Stop")
        wait_until(lambda: monitors(server) == 0, 20, "the end of MONITOR")

        tab_to(browser, "Stop after")
        browser.press(HOME)  # 10 seconds
        press_with_shift(browser, TAB)
        press(browser, "Start")
        wait_until(lambda: monitors(server) == 1, 20, "MONITOR")
        wait_for(browser, "#live", "Stopped automatically")
        wait_until(lambda: monitors(server) == 0, 20, "the end of MONITOR")
        press(browser, "Start")
        wait_until(lambda: monitors(server) == 1, 20, "MONITOR")
        click_link(browser, "#views", "Clients")
        wait_until(lambda: monitors(server) == 0, 5, "the end of MONITOR in another view")


@case(timeout=300)
def each_member_has_its_own_view_even_without_a_leader(env: Environment) -> None:
    cluster = env.cluster(arguments=EDITABLE)
    leader = cluster.wait_settled()
    follower, other = cluster.followers()
    with contextlib.ExitStack() as stack:
        connect(stack, leader, "of-the-leader")
        client = connect(stack, follower, "of-the-follower")
        browser = stack.enter_context(opened(env, address_of(leader, "clients"), may_fail=True))
        wait_for(browser, "#clients", "of-the-leader")
        click_link(browser, "#servers", f"Node {follower.id}")
        wait_for(browser, "#clients", "of-the-follower")
        wait_for(browser, "#servers [aria-current]", f"Node {follower.id}")
        expect("of-the-leader" not in browser.text("#clients"), "only this member's clients")
        leader.kill()
        other.kill()
        browser.call("/refresh", {})
        wait_for(browser, "#servers", f"Node {leader.id} (not responding)")
        wait_for(browser, "#clients", "of-the-follower")
        press(browser, "Disconnect client %d" % client.ask("CLIENT", "ID"))
        answer_dialog(browser, "of-the-follower", "Disconnect")
        expect(client.is_closed(), "the client was disconnected")
        for view, text in (("Slow log", "entr"), ("Live commands", "Not running")):
            click_link(browser, "#views", view)
            wait_for(browser, "#view .count", text)
        click_link(browser, "header", "Commands")
        wait_for(browser, "#hint", "completes")
        browser.press(*"INFO raft", ENTER)
        wait_for(browser, "#transcript", f"raft_id:{follower.id}")


@case(timeout=300)
def kvapp_console_leads_to_each_member_and_reports_a_lost_command(env: Environment) -> None:
    cluster = env.cluster(arguments=EDITABLE)
    cluster.wait_settled()
    with contextlib.ExitStack() as stack:
        for server in cluster.servers:
            connect(stack, server, f"of-node-{server.id}")
        console = stack.enter_context(console_with(env, "--cluster", cluster.text, "--port", "0"))
        browser = stack.enter_context(opened(env, console.link, may_fail=True))
        wait_for(browser, "#source", "node")
        first = cluster.server(int(browser.text("#source").split()[-1]))
        browser.open(console.origin + "/commands.html")
        wait_for(browser, "#hint", "completes")
        browser.press(*"BLPOP jobs 0", ENTER)
        wait_until(lambda: b"flags=b " in resp.ask(first.client_address, "CLIENT", "LIST"), 20,
                   "a blocked client")
        first.kill()
        wait_for(browser, "#transcript", "the outcome is unknown")
        browser.open(console.origin + "/activity.html#view=clients")
        shown, other = (server.id for server in cluster.running)
        for text in f"of-node-{shown}", f"of-node-{other}", f"Not included: node {first.id}":
            wait_for(browser, "#view", text)
        wait_for(browser, "#servers [aria-current]", "All servers")
        expect("BLPOP" not in browser.text("#clients"), "the command was not sent again")
        click_link(browser, "#servers", f"Node {other}")
        wait_for(browser, "#servers [aria-current]", f"Node {other}")
        wait_for(browser, "#clients", f"of-node-{other}")
        expect(f"of-node-{shown}" not in browser.text("#clients"), "only this member's clients")
        expect_equal(browser.run("return location.pathname"), f"/node/{other}/activity.html")


@case(timeout=300)
def users_see_only_what_their_permissions_allow(env: Environment) -> None:
    audit = os.path.join(env.folder, "audit.log")
    server = env.cluster(size=1, arguments=[*EDITABLE, "--audit", audit]).servers[0]
    send(server, "CONFIG SET slowlog-log-slower-than 0", "SET cart:1 v",
         "ACL SETUSER watcher on >pw +client|list +slowlog|get", "ACL SETUSER default >chief")
    with opened(env, address_of(server, "clients"), may_fail=True) as browser:
        log_in(browser, "watcher", "pw")
        wait_for(browser, "#clients", "Last command")
        expect("Disconnect" not in browser.text("#clients"), "no action without +client|kill")
        click_link(browser, "#views", "Slow log")
        wait_for(browser, "#slow", "SET cart:1 v")
        expect_equal(linked_keys(browser, "#slow"), [("0", b"cart:1")])
        click_link(browser, "#views", "Live commands")
        wait_for(browser, "#view", "needs the permission +monitor")
        click_link(browser, "#views", "Busiest keys")
        wait_for(browser, "#view", "needs a user who may run INFO")
        time.sleep(1)
        size = os.path.getsize(audit)
        time.sleep(3)
        expect_equal(os.path.getsize(audit), size, "the page does not repeat a denied request")


@case(timeout=300)
def a_read_only_console_shows_the_busiest_keys_and_says_what_is_off(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    wanted = {("0", MARKUP.encode()), ("3", b"cart:7"), ("etcd", b"/config/a")}
    with opened(env, f"http://{server.http_address}/activity.html") as browser:
        with load(server):
            wait_until(lambda: set(linked_keys(browser, BUSIEST)) == wanted, PATIENCE_S,
                       "a link for each key that is valid UTF-8")
            expect_no_markup(browser)
            take_pictures(env, browser, "activity-keys")
            tab_to(browser, "cart:7")
        time.sleep(3)
        expect_equal(browser.run(FOCUS), "cart:7", "updates pause while a link has the focus")
        browser.run("document.activeElement.blur()")
        wait_for(browser, BUSIEST, "None")
        for view in ("Slow log", "Clients", "Live commands"):
            click_link(browser, "#views", view)
            wait_for(browser, "#views [aria-current]", view)
            wait_for(browser, "#view", "--http-edit yes")
        take_pictures(env, browser, "activity-off")
        click_link(browser, "header", "Commands")
        wait_for(browser, "#problem", "--http-edit yes")
        expect(not browser.run("return document.querySelector('#prompt').checkVisibility()"),
               "no input")


if __name__ == "__main__":
    run()
