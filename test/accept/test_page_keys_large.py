"""
The key browser on a large store: every view appears within a second or shows its progress, and
other clients hardly notice. The times hold for a release build on a quiet machine.

KVAPP_TEST_KEYS and KVAPP_TEST_VALUE_MIB set the size. The full size is 10000000 and 512.
"""
# packages: chromium chromium-driver redis-tools

import csv
import os
import statistics
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "lib"))

import resp
from browser import Browser
from browsing import Viewer, add_sessions, raw, session_key
from cluster import CLIENT_OFFSET, HOST, Environment, Server
from tap import case, expect, expect_equal, run
from web_pages import HAS_TEXT, opened

KEYS = int(os.environ.get("KVAPP_TEST_KEYS", 500_000))
VALUE_SIZE = int(os.environ.get("KVAPP_TEST_VALUE_MIB", 32)) * 1024 * 1024
ROUNDS = 15
REQUESTS = 100_000  # in each round
VIEW_S_MAX = 1.0
P99_RISE_MAX = 1.1

SHOWS = """const place = document.querySelector(arguments[0]);
    return place.innerText.includes(arguments[1]) || place.querySelector('progress')?.value > 0;"""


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
                     ("search=session:ff*", "#list", "on this page"),
                     ("key=" + session, "#value", "theme"),
                     ("key=large", "#value", "Bytes 0 to"),
                     ("key=large&format=hex&from=%d" % (VALUE_SIZE - 65536), "#value",
                      "{0:,} of {0:,}".format(VALUE_SIZE))):
            open_view(browser, *view)


def browse(server: Server, is_over: threading.Event) -> None:
    """Searches all keys again and again, and refreshes a list and a value between the responses.
    A browser would mostly measure its own use of the CPUs."""
    viewer, cursor = Viewer(server), b""
    while not is_over.is_set():
        viewer.get("keys", prefix="session:")
        viewer.get("value", key="large", from_=VALUE_SIZE // 2)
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
def views_are_quick_and_other_clients_hardly_notice(env: Environment):
    server = env.cluster(size=1).servers[0]
    with resp.Connection(server.client_address, timeout=120) as client:
        add_sessions(client, KEYS)
        expect_equal(client.ask("SET", "large", bytes(range(256)) * (VALUE_SIZE // 256)), b"OK")
    open_views(env, server)
    rounds = [(p99_ms(server), p99_ms_while_browsing(server)) for _ in range(ROUNDS)]
    alone, browsed = (statistics.median(column) for column in zip(*rounds))
    print("# p99: %.3f ms, and %.3f ms while browsing; rounds: %s" % (alone, browsed, rounds))
    expect(browsed < alone * P99_RISE_MAX, "a p99 latency that rises little", alone, browsed)


if __name__ == "__main__":
    run()
