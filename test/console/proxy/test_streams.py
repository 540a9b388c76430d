"""Large and long-running requests through `kvapp console`."""

import contextlib
import http.client
import json
import os
import sys
import threading
import time
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import Environment, Server, resident_kib_of
from console import EDITABLE, WAIT_S, Console, admitted_console, read_response
from tap import case, expect, expect_equal, run, wait_until

MIB = 1024 * 1024
GROWTH_KIB_MAX = 32 * 1024  # allows for the quarantine of AddressSanitizer


@contextlib.contextmanager
def posted(console: Console, path: str,
           commands: list[list[str]]) -> Iterator[http.client.HTTPResponse]:
    with contextlib.closing(console.connect()) as connection:
        connection.request("POST", path, json.dumps(commands), console.headers(is_post=True))
        with connection.getresponse() as response:
            expect_equal(response.status, 200)
            yield response


def subscribers(server: Server) -> int:
    return int(resp.ask(server.client_address, "PUBSUB", "NUMSUB", "news")[1])


@case(timeout=60)
def large_requests_pass_and_larger_ones_get_the_servers_refusal(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    value = os.urandom(4 * MIB).hex()
    key = "%ff" * 60000
    with admitted_console(env, server.address) as console:
        expect(console.run(["SET", key, value], ["GET", key]) ==
               f"+OK\r\n${len(value)}\r\n{value}\r\n".encode(), "the value comes back")
        for prefix in ("", "/node/1"):
            expect_equal(console.request(f"{prefix}/browse/value?db=0&key={key}").status, 200)
        expect_equal(console.request("/command", [["SET", "k", value * 3]]).own_status, 413)


@case(timeout=60)
def a_stream_outlasts_the_timeout_and_ends_with_its_browser(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    with admitted_console(env, server.address, "--timeout", "2s") as console:
        with posted(console, "/command?stream=1", [["SUBSCRIBE", "news"]]) as response:
            wait_until(lambda: subscribers(server) == 1, WAIT_S, "the subscription")
            time.sleep(3)
            expect_equal(console.run(["PUBLISH", "news", "hello"]), b":1\r\n")
            expect(b"hello\r\n" in iter(response.readline, b""), "the message arrives")
        wait_until(lambda: subscribers(server) == 0, WAIT_S, "the subscription ends")


@case(timeout=60)
def a_stream_ends_when_its_member_freezes(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    with admitted_console(env, server.address, "--timeout", "2s") as console, \
            posted(console, "/command?stream=1", [["MONITOR"]]) as response:
        expect_equal(response.readline(), b"+OK\r\n")
        server.pause()
        expect_equal(response.read(), b"")


@case(timeout=90)
def a_slow_reader_costs_no_memory_and_delays_nobody(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    count = 100
    with admitted_console(env, server.address) as console:
        console.run(["SET", "k", "v" * MIB])
        before = resident_kib_of(console.process)
        with posted(console, "/command", [["GET", "k"]] * count) as response:
            time.sleep(3)
            expect_equal(console.get("/status")["id"], 1)
            growth = resident_kib_of(console.process) - before
            expect(growth < GROWTH_KIB_MAX, "KiB of growth", growth)
            expect_equal(len(response.read()),
                         count * (MIB + len(f"${MIB}\r\n\r\n")) + len("+OK\r\n"))


@case(timeout=60)
def an_upload_waits_for_a_member_that_does_not_read(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    with admitted_console(env, server.address, "--timeout", "10m") as console, \
            contextlib.closing(console.connect()) as connection:
        connection.request("POST", "/command", b"[",
                           console.headers(is_post=True) | {"Content-Length": str(16 * MIB)})
        time.sleep(1)  # The member waits for the body, and shows no sign of that.
        server.pause()
        before = resident_kib_of(console.process)
        rest = b'["PING"]]'.rjust(16 * MIB - 1)
        sender = threading.Thread(target=connection.send, args=(rest,))
        sender.start()
        time.sleep(2)
        growth = resident_kib_of(console.process) - before
        server.resume()
        sender.join()
        expect_equal(read_response(connection).body, b"+PONG\r\n+OK\r\n")
        expect(growth < 8 * 1024, "KiB of growth", growth)


if __name__ == "__main__":
    run()
