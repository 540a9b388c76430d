"""The Cluster page of the web console covers all shards, and its banner names the real cause."""

import contextlib
import os
import re
import signal
import sys
import threading
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment
from console import EDITABLE, Console, console_with
from console_pages import submit
from editing import WAIT_S, Editor
from machines import Machines
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until
from web_pages import click_link, opened, take_pictures

SHARES = """return [...document.querySelectorAll('#shards .gauge')]
    .filter((bar) => bar.innerText.startsWith(arguments[0])).map((bar) => bar.control.value)"""
WRITES = "#load > :nth-child(2)"
RUNS = f"return document.querySelector('{WRITES} .curve').getAttribute('d').split('M').length - 1"


@contextlib.contextmanager
def page_of(env: Environment, *words: str, **variables: str) -> Iterator[tuple[Editor, Console]]:
    with console_with(env, *words, "--port", "0", **variables) as console, \
            opened(env, console.link, may_fail=True) as browser:
        page = Editor(browser, console.origin)
        page.wait("#source", "node")
        yield page, console


@contextlib.contextmanager
def writing(address: str, keys: list[str]) -> Iterator[None]:
    """Writes the keys in turn, until the server is lost."""
    stop = threading.Event()

    def work() -> None:
        with contextlib.suppress(resp.Closed), resp.Connection(address) as client:
            while not stop.wait(0.02):
                client.pipeline([("INCR", key) for key in keys])

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def await_shares(page: Editor, title: str, wanted: list[int], tolerance: int = 0) -> None:
    def are_near() -> bool:
        shares = page.browser.run(SHARES, title)
        return len(shares) == len(wanted) and all(
            abs(share - goal) <= tolerance for share, goal in zip(shares, wanted))

    wait_until(are_near, WAIT_S, f"the shares of {title} are {wanted}")


@case(timeout=600)
def all_shards_are_shown_with_their_shares_and_witnesses(env: Environment) -> None:
    shards = Shards(env, 2, witness=True).start()
    keys = [key for number, count in ((0, 1), (1, 3))
            for _, key in zip(range(count), shards.keys_of(number))]
    with page_of(env, "--cluster", shards.text) as (page, _):
        # The load counts where it is executed, not where the client is connected.
        with writing(shards.await_leader(0).client_address, keys):
            await_shares(page, "Keys", [25, 75])
            await_shares(page, "Load", [25, 75], tolerance=5)
            page.wait("#totals", "Keys\n4\n")
            take_pictures(env, page.browser, "shards-cluster", whole=True)
        for card in "#members li:nth-child(3)", "#members li:nth-child(6)":
            page.wait(card, "witness")
            page.wait(card, "up to date")
        lost = shards.await_leader(1)
        lost.kill()
        page.wait(".verdict.warning", "One more failure will stop writes")
        page.wait(".verdict", "Shard 1 still serves")
        page.wait(".verdict", "member_away: shard 1:")
        page.wait("#members", "not responding")
        page.browser.click("#elections summary")
        page.wait("#elections", f"node {3 - lost.id} in shard 1 is the leader")

        click_link(page.browser, "#shards", "Shard 0")
        page.wait("#totals", "Keys in shard 0\n1\n")
        expect("not responding" not in page.browser.text("#members"), "only shard 0's members")
        click_link(page.browser, "#shards", "Show all shards")
        page.wait("#totals", "Keys\n4\n")


@case(timeout=600)
def machines_come_from_the_description_and_follow_a_split(env: Environment) -> None:
    machines = Machines(env, 2)
    host = machines.host
    machines.create(host(1), host(2), host(3))
    machines.bring_up(1, 2, 3)
    machines.run("client", "config", "set", "check-slots", "enforce")
    machines.write_all("value")
    with page_of(env, **machines.variables) as (page, _):
        page.wait("#machines", "3 machines")
        cards = "#machines .card"
        for number in 1, 2, 3:
            for shard in 0, 1:
                page.wait(f"{cards}:nth-child({number})", f"in shard {shard}")
        expect_equal(page.browser.text("#machines").count("leader"), 2, "the leaders")
        expect(not page.browser.run("return document.querySelector('#members').checkVisibility()"),
               "no member is shown twice")

        machines.begin_split(1, host(1), host(2), host(4))
        page.wait("#splits", "4,096 slots of shard 1 move to shard 2")
        page.wait("#splits", f"{host(4)}:8080\nnot connected")
        page.wait("#splits .pill", "waiting")
        page.wait(f"{cards}:nth-child(1)", "in shard 2\nnew")
        take_pictures(env, page.browser, "shards-split", whole=True)
        machines.boot(machines.machine(4))
        page.wait("#shards", "in all 3 shards")
        page.browser.wait("return document.querySelector('#splits').hidden", seconds=WAIT_S)
        page.wait(f"{cards}.good:nth-child(4)", "in shard 2")
        page.wait(".verdict.good", "OK")

        machines.servers[3].terminate()
        page.wait(f"{cards}.bad:nth-child(3)", "away")
        take_pictures(env, page.browser, "shards-machine-down", whole=True)


@case(timeout=600)
def the_first_split_shows_how_far_each_new_server_is(env: Environment) -> None:
    shards = Shards(env, 0).start()
    child = shards.new_servers(0, size=2)
    late, quick = child.servers
    with page_of(env, "--cluster", shards.text) as (page, _):
        shards.begin_split(0, child)
        late.start()
        page.wait("#splits", f"{late.address}\n0 %")
        page.wait("#splits", f"{quick.address}\nnot connected")
        late.pause()  # The copy begins once both are known, and cannot end without this one.
        quick.start()
        page.wait("#splits", f"{quick.address}\n100 %")
        late.resume()
        shards.finish_split(child)
        page.wait("#shards", "in all 2 shards")
        page.wait("#members", f"Node {quick.id} in shard 1")
        page.browser.wait("return document.querySelector('#splits').hidden", seconds=WAIT_S)


@case(timeout=600)
def the_banner_names_a_script_shards_that_are_down_and_a_stopped_console(env: Environment) -> None:
    shards = Shards(env, 2, arguments=["--script-time-limit", "0"]).start()
    with page_of(env, "--cluster", shards.text) as (page, console):
        with shards.connect(1) as client:
            client.send(resp.encode("EVAL", "while true do end", 1, shards.key_of(1)))
            page.wait(".verdict.bad", "Shard 1’s writes are waiting for a script")
            page.wait(".verdict", "SCRIPT KILL. The other shards serve")
            take_pictures(env, page.browser, "shards-script")
            page.show()
            page.wait(".verdict.bad", "waiting for a script")
            page.browser.open(page.origin + "/")
            with shards.connect_plainly(0) as other:
                expect_equal(other.ask("SCRIPT", "KILL"), b"OK", "at any server")
        page.wait(".verdict.good", "OK")

        shards.servers[0].kill()
        page.wait(".verdict.bad", "The keys of shard 0 are unavailable")
        shards.servers[1].kill()
        page.wait(".verdict.bad", "All shards are down")
        take_pictures(env, page.browser, "shards-all-down")
        shards.start(assemble=False)
        page.wait(".verdict.good", "OK")

        console.process.send_signal(signal.SIGSTOP)
        try:
            page.wait(".verdict.plain", "not responding")
        finally:
            console.process.send_signal(signal.SIGCONT)
        page.wait(".verdict.good", "OK")
        console.process.send_signal(signal.SIGINT)
        page.wait(".verdict.plain", "kvapp console has stopped")


@case(timeout=600)
def the_banner_names_shards_without_a_quorum(env: Environment) -> None:
    shards = Shards(env, 2, 2).start()
    with page_of(env, "--cluster", shards.text) as (page, _):
        shards.clusters[1].server(2).kill()
        page.wait(".verdict.bad", "Shard 1 serves neither reads nor writes")
        click_link(page.browser, "#shards", "Shard 1")
        page.wait("#shards", "Members and load of shard 1")
        page.wait("#members", "not responding")
        shards.clusters[0].server(2).kill()
        page.wait(".verdict.bad", "All shards are down")


@case(timeout=600)
def a_lost_server_leaves_a_gap_in_the_graphs(env: Environment) -> None:
    cluster = env.cluster()
    busy = cluster.followers()[0]
    with page_of(env, "--cluster", cluster.text) as (page, _):
        with writing(busy.client_address, ["counter"]):
            wait_until(lambda: re.search(r"second\n[1-9]", page.browser.text(WRITES)), WAIT_S,
                       "the graph shows the writes")
            busy.kill()
        page.wait(WRITES, "second\n–")
        runs = page.browser.run(RUNS)
        busy.start()
        page.wait(WRITES, "second\n0")
        expect(page.browser.run(RUNS) > runs, "the curve continues after a gap")


@case(timeout=600)
def a_page_of_a_chosen_server_fails_over(env: Environment) -> None:
    shards = Shards(env, 2, 3, arguments=EDITABLE).start()
    key = shards.key_of(1, "user:")
    shards.ask(1, "SET", key, "before")
    with page_of(env, "--cluster", shards.text) as (whole, console):
        click_link(whole.browser, "#members", "Node 2 in shard 1")
        whole.wait("#source", "node 2 in shard 1")
        page = Editor(whole.browser, console.origin + "/node/1.2")
        page.show(key)
        page.review("Edit", Value="after")
        shards.clusters[1].server(2).kill()
        page.confirm()
        page.wait("#value", "after")
        click_link(page.browser, "body > header", "Cluster")
        page.wait("#members", "not responding")
        expect(re.search("node [13] in shard 1$", page.browser.text("#source")), "a substitute")
        # What belongs to a server never comes from another one.
        page.browser.open(page.origin + "/activity.html#view=clients")
        page.wait("#view", "Node 2 is not available")
        page.browser.open(page.origin + "/commands.html")
        for line, reply in (f"GET {key}", "after"), ("INFO", "Node 2 is not available"):
            submit(page.browser, line)
            page.wait("#transcript", reply)
        shards.clusters[1].server(2).start()
        page.browser.open(page.origin + "/")
        page.wait("#source", "node 2 in shard 1")


if __name__ == "__main__":
    run()
