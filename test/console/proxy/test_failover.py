"""`kvapp console` chooses among the members, and never sends a write twice."""

import contextlib
import json
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import CLIENT_OFFSET, HOST, Environment
from console import EDITABLE, WAIT_S, Console, admitted_console, read_response
from relays import relayed_cluster
from tap import case, expect, expect_equal, run, wait_until

WRITE = [["INCR", "n"]]


def current(console: Console) -> int:
    return int(console.get("/session")["id"])


def await_members(console: Console, ids: list[int]) -> None:
    wait_until(lambda: sorted(one["id"] for one in console.get("/proxy")["servers"]
                              if one["is_up"]) == ids, WAIT_S, f"members {ids}")


@case(timeout=60)
def it_stays_with_a_member_until_that_is_killed(env: Environment) -> None:
    cluster = env.cluster(arguments=EDITABLE)
    with admitted_console(env, cluster.servers[0].address) as console, \
            contextlib.closing(console.connect()) as connection:
        def ask() -> int:
            connection.request("GET", "/session", headers=console.headers())
            return int(json.loads(read_response(connection).body)["id"])

        await_members(console, [1, 2, 3])
        first = ask()
        cluster.server(first).kill()
        second = ask()
        expect(second != first, "another member")
        refusal = console.request(f"/node/{first}/command", WRITE)
        expect(refusal.own_status == 503 and b"is not available" in refusal.body, "503", refusal)
        cluster.server(first).start()
        await_members(console, [1, 2, 3])
        cluster.wait_leader()
        expect_equal(console.run(*WRITE), b":1\r\n")
        expect_equal(ask(), second)


@case(timeout=60)
def requests_leave_a_frozen_member_long_before_the_timeout(env: Environment) -> None:
    cluster = env.cluster(arguments=EDITABLE)
    with admitted_console(env, cluster.text, "--timeout", "10m") as console, \
            contextlib.closing(console.connect()) as reading:
        await_members(console, [1, 2, 3])
        reading.request("GET", "/session", headers=console.headers())
        frozen = cluster.server(json.loads(read_response(reading).body)["id"])
        frozen.pause()
        reading.request("GET", "/session", headers=console.headers())
        expect_equal(console.run(["ECHO", "moved"]), b"$5\r\nmoved\r\n")
        expect(json.loads(read_response(reading).body)["id"] != frozen.id, "another member")


@case(timeout=60)
def it_starts_without_a_quorum_and_with_a_frozen_member(env: Environment) -> None:
    cluster = env.cluster()
    leader = cluster.wait_leader()
    frozen, survivor = cluster.followers()
    frozen.pause()
    leader.kill()
    addresses = ",".join(server.address for server in (frozen, leader, survivor))
    with admitted_console(env, addresses) as console:
        expect_equal(console.get("/status")["id"], survivor.id)
    listed = env.run("client", "--cluster", addresses, "member", "list")
    expect(survivor.address.encode() in listed.stdout, "the shell lists the members", listed)


@case(timeout=60)
def it_leaves_a_member_that_is_cut_off_from_the_leader(env: Environment) -> None:
    cluster, relays = relayed_cluster(env)
    follower = cluster.followers()[0]
    # As with forwarded ports, the members' own addresses lead nowhere.
    addresses = [f"{HOST}:{int(server.client_address.split(':')[1]) - CLIENT_OFFSET}"
                 for server in cluster.servers]
    with admitted_console(env, ",".join(addresses)) as console:
        await_members(console, [1, 2, 3])
        while current(console) != follower.id:
            chosen = cluster.server(current(console))
            if chosen is not cluster.wait_leader():
                follower = chosen
            else:
                expect_equal(env.run("client", "--cluster", addresses[chosen.id - 1], "leader",
                                     "transfer", str(follower.id)).returncode, 0)
        relays[follower.id].kept = b""
        wait_until(lambda: current(console) != follower.id, WAIT_S, "another member")
        expect_equal(console.request("/browse/keys?db=0").status, 200)
        expect_equal(console.get(f"/node/{follower.id}/status")["serves_reads"], False)


@case(timeout=90)
def a_write_that_loses_its_member_is_not_sent_again(env: Environment) -> None:
    cluster = env.cluster(arguments=EDITABLE)
    with admitted_console(env, cluster.text) as console, \
            contextlib.closing(console.connect()) as connection:
        await_members(console, [1, 2, 3])
        victim = cluster.server(current(console))
        connection.request("POST", "/command", json.dumps([*WRITE, ["BLPOP", "queue", "0"]]),
                           console.headers(is_post=True))
        with connection.getresponse() as response:
            wait_until(lambda: resp.ask(victim.client_address, "GET", "n") == b"1", WAIT_S, "n")
            victim.kill()
            expect(not response.read().endswith(b"+OK\r\n"), "the response is incomplete")
        cluster.wait_leader()
        expect_equal(console.run(*WRITE), b":2\r\n")


@case(timeout=90)
def a_write_without_a_response_has_an_unknown_outcome(env: Environment) -> None:
    cluster = env.cluster(arguments=EDITABLE)
    body = json.dumps(WRITE).encode()
    with admitted_console(env, cluster.text, "--timeout", "3s") as console:
        for fault in ("kill", "pause"):
            await_members(console, [1, 2, 3])
            victim = cluster.server(current(console))
            with contextlib.closing(console.connect()) as connection:
                connection.request("POST", "/command", body[:-1], console.headers(is_post=True) | {
                    "Content-Length": str(len(body))})
                time.sleep(1)  # The member waits for the last byte, and shows no sign of that.
                getattr(victim, fault)()
                connection.send(body[-1:])
                expect_equal(read_response(connection)[:2], (502, None), fault)
            if victim.running:
                victim.kill()
            victim.start()
        await_members(console, [1, 2, 3])
        cluster.wait_leader()
        expect_equal(console.run(*WRITE), b":1\r\n", "no other member has got the writes")


@case(timeout=90)
def it_follows_membership_changes(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with admitted_console(env, cluster.text) as console:
        joiner = env.joiner(cluster, 2)
        expect_equal(env.client(cluster, "member", "add", f"2={joiner.address}").returncode, 0)
        joiner.start()
        await_members(console, [1, 2])
        expect_equal(console.get("/node/2/session")["id"], 2)
        wait_until(lambda: env.client(cluster, "member", "remove", "2").returncode == 0, WAIT_S,
                   "the removal")
        joiner.wait(WAIT_S)
        wait_until(lambda: b"has no node 2" in console.request("/node/2/session").body, WAIT_S,
                   "the member is forgotten")


@case(timeout=60)
def it_skips_a_witness(env: Environment) -> None:
    cluster = env.witness_cluster()
    with admitted_console(env, ",".join(one.address for one in cluster.servers[::-1])) as console:
        await_members(console, [1, 2])
        wait_until(lambda: b"witness" in console.request("/node/3/session").body, WAIT_S, "why")
        first = current(console)
        cluster.server(first).kill()
        expect_equal(current(console), 3 - first)


@case(timeout=60)
def it_does_not_use_another_cluster_at_a_members_address(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    with admitted_console(env, cluster.text) as console:
        server.terminate()
        server.start()
        wait_until(lambda: console.request("/status").status == 200, WAIT_S, "the same cluster")
        server.destroy()
        server.arguments[server.arguments.index("--cluster") + 1] = f"7={server.address}"
        server.arguments[server.arguments.index("--node-id") + 1] = "7"
        server.start()
        wait_until(lambda: b"another cluster" in console.request("/status").body, WAIT_S, "why")


if __name__ == "__main__":
    run()
