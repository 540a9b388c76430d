"""Plain clients through the failovers, outages and splits of other shards."""

import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import resp
from cluster import Environment, Server
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until


INCREMENT = "return redis.call('incr', KEYS[1])"


def count(address: str, name: str, stop: threading.Event) -> int:
    """Increments counters in several ways. Each reply must be the next number."""
    keys = [f"{name}:{index}" for index in range(8)]
    with resp.Connection(address, timeout=20) as plain:
        digest = plain.ask("SCRIPT", "LOAD", INCREMENT)
        rounds = 0
        while not stop.is_set():
            rounds += 1
            if name.startswith("script"):
                replies = plain.pipeline([("EVALSHA", digest, 1, key) for key in keys])
            elif name.startswith("multi"):
                requests = [request for key in keys
                            for request in [("MULTI",), ("INCR", key), ("TTL", key), ("EXEC",)]]
                replies = [reply if isinstance(reply, resp.Error) else reply[0]
                           for reply in plain.pipeline(requests)[3::4]]
            else:
                replies = plain.pipeline([("INCR", key) for key in keys])
            expect_equal(replies, [rounds] * len(keys))
        expect_equal(plain.ask("MGET", *keys), [b"%d" % rounds] * len(keys))
    return rounds


def pass_jobs(address: str, queue: str, stop: threading.Event) -> int:
    """A worker that blocks must get each job once."""
    with (resp.Connection(address, timeout=20) as worker,
          resp.Connection(address, timeout=20) as producer):
        job = 0
        while not stop.is_set():
            job += 1
            worker.send(resp.encode("BLPOP", queue, 0))
            expect_equal(producer.ask("RPUSH", queue, job), 1)
            expect_equal(worker.receive(), [queue.encode(), b"%d" % job])
        expect_equal(producer.ask("LLEN", queue), 0)
    return job


def has_applied(server: Server, index: int) -> bool:
    status = server.status()
    return status is not None and status.applied >= index


def under_load(address: str, disturb: Callable[[], None]) -> None:
    stop = threading.Event()
    with ThreadPoolExecutor(12) as pool:
        results = [pool.submit(count, address, f"{kind}{index}", stop)
                   for kind in ("plain", "script", "multi") for index in range(2)]
        results += [pool.submit(pass_jobs, address, f"queue{index}", stop) for index in range(6)]
        try:
            time.sleep(0.3)
            disturb()
            time.sleep(0.5)
        finally:
            stop.set()
        expect(all(result.result() > 1 for result in results), "a client has made no progress")


@case()
def writes_apply_once_and_get_their_replies_when_leaders_die(env: Environment) -> None:
    shards = Shards(env, 2, 3).start()

    def kill_leaders() -> None:
        for attempt in range(4):
            leader = shards.await_leader(1)
            if attempt == 3:
                leader.terminate()
            else:
                leader.kill()
            shards.await_leader(1)
            leader.start()
            applied = shards.await_leader(1).status().applied
            wait_until(partial(has_applied, leader, applied), 15, "the old leader has caught up")
            time.sleep(0.5)

    under_load(shards.clusters[0].followers()[0].client_address, kill_leaders)


@case()
def a_leader_that_hangs_is_left(env: Environment) -> None:
    shards = Shards(env, 2, 3).start()

    def pause_leader() -> None:
        leader = shards.await_leader(1)
        leader.pause()
        time.sleep(2)
        leader.resume()

    under_load(shards.await_leader(0).client_address, pause_leader)


@case()
def clients_from_before_the_first_split_notice_none(env: Environment) -> None:
    shards = Shards(env, 0).start()
    names = {f"lasting:{index}".encode() for index in range(500)}
    idle = [shards.connect_plainly(0) for _ in range(8)]
    for index, worker in enumerate(idle):
        worker.send(resp.encode("BLPOP", f"idle{index}", 0))
    with shards.connect_plainly(0) as plain:
        plain.pipeline([("SET", name, 1) for name in names])
        cursor, found = plain.ask("SCAN", 0, "COUNT", 100)

        def split_twice() -> None:
            shards.split(0)
            shards.split(1)

        under_load(shards.servers[0].client_address, split_twice)
        while cursor != b"0":
            cursor, page = plain.ask("SCAN", cursor, "COUNT", 100)
            found += page
        expect_equal(names - set(found), set())
        for index, worker in enumerate(idle):
            plain.ask("RPUSH", f"idle{index}", "job")
            expect_equal(worker.receive(), [b"idle%d" % index, b"job"])
            worker.close()


@case()
def a_flush_at_a_server_that_missed_the_first_split_reaches_both_shards(env: Environment) -> None:
    shards = Shards(env, 0, 3).start()
    late = shards.clusters[0].followers()[0]
    with resp.Connection(late.client_address) as plain:
        plain.pipeline([("SET", f"key{index}", 1) for index in range(100)])
        late.pause()
        plain.send(resp.encode("FLUSHALL"))
        shards.split(0)
        late.resume()
        expect_equal(plain.receive(), b"OK")
        expect_equal(plain.ask("DBSIZE"), 0)


@case()
def a_transaction_that_the_first_split_overtakes_claims_no_complete_flush(env: Environment) -> None:
    shards = Shards(env, 0, 3).start()
    shards.ask(0, "CONFIG", "SET", "check-slots", "count")
    shards.clusters[0].wait_equal()
    late, leader = shards.clusters[0].followers()[0], shards.await_leader(0)
    with resp.Connection(late.client_address) as early, shards.connect_plainly(0) as open_one:
        expect_equal(early.pipeline([("MULTI",), ("FLUSHALL",), ("EXEC",)])[-1], [b"OK"])
        for client in early, open_one:
            client.pipeline([("MULTI",), ("FLUSHALL",)])
        shards.ask(0, "CONFIG", "SET", "check-slots", "off")  # Or its findings refuse the split.
        shards.clusters[0].wait_equal()
        late.pause()
        early.send(resp.encode("EXEC"))
        shards.split(0)
        resp.ask(leader.client_address, "SET", shards.key_of(0), 1)
        expect(b"CROSSSLOT" in open_one.ask("EXEC"), "the open transaction is not refused")
        expect_equal(open_one.ask("DBSIZE"), 1)
        late.resume()
        reply = early.receive()
        expect(isinstance(reply, resp.Error) and (b"UNKNOWN" in reply or b"CROSSSLOT" in reply),
               "a partial flush has succeeded", reply)


def block_on_new_entries(server: Server, key: str) -> resp.Connection:
    """Returns a client whose XREAD waits for the entries after 1-1."""
    reader = resp.Connection(server.client_address)
    reader.ask("XADD", key, "1-1", "age", "old")
    reader.send(resp.encode("XREAD", "BLOCK", 0, "STREAMS", key, "$"))
    return reader


def is_blocked(server: Server) -> bool:
    return b"blocked_clients:1\r" in resp.ask(server.client_address, "INFO", "clients")


def expect_new_entry(reader: resp.Connection, key: str) -> None:
    with reader:
        expect_equal(reader.receive(), [[key.encode(), [[b"2-1", [b"age", b"new"]]]]])


@case()
def a_blocked_xread_gets_the_entries_that_are_added_during_a_failover(env: Environment) -> None:
    shards = Shards(env, 2, 3).start()
    near, leader, key = shards.clusters[0].followers()[0], shards.await_leader(1), shards.key_of(1)
    reader = block_on_new_entries(near, key)
    wait_until(partial(is_blocked, leader), 10, "the client is blocked")
    resp.ask(near.client_address, "GET", key)  # The reply follows the ids on the link.
    near.pause()
    leader.kill()
    shards.ask(1, "XADD", key, "2-1", "age", "new")
    near.resume()
    expect_new_entry(reader, key)


@case()
def a_blocked_xread_gets_the_entries_that_are_added_during_a_split(env: Environment) -> None:
    shards = Shards(env, 0, 3).start()
    late, key = shards.clusters[0].followers()[0], "{a}stream"  # Its slot is in the upper half.
    reader = block_on_new_entries(late, key)
    wait_until(partial(is_blocked, late), 10, "the client is blocked")
    late.pause()
    shards.split(0)
    shards.ask(1, "XADD", key, "2-1", "age", "new")
    late.resume()
    expect_new_entry(reader, key)


@case()
def a_watch_that_is_lost_aborts_its_transaction(env: Environment) -> None:
    shards = Shards(env, 2, 3).start()
    key = shards.key_of(1)
    update: list[tuple[Any, ...]] = [("MULTI",), ("SET", key, "new"), ("EXEC",)]
    with shards.connect_plainly(0) as plain:
        expect_equal(plain.ask("WATCH", key), b"OK")
        shards.await_leader(1).kill()
        shards.ask(1, "SET", key, "theirs")
        expect_equal(plain.pipeline([("WATCH", f"{{{key}}}more"), *update])[-1], None)
        expect_equal(plain.pipeline([("WATCH", key), *update])[-1], [b"OK"])


@case()
def an_outage_affects_only_requests_for_its_shard(env: Environment) -> None:
    shards = Shards(env, 3).start()
    keys = [shards.key_of(number) for number in range(3)]
    with shards.connect_plainly(0) as plain:
        plain.pipeline([("SET", key, 1) for key in keys])
        shards.servers[2].kill()
        wait_until(lambda: plain.ask("GET", keys[2]).startswith(b"CLUSTERDOWN"), 10, "it is down")
        began = time.monotonic()
        replies = plain.pipeline([*[("INCR", key) for key in keys], ("MGET", *keys), ("DBSIZE",),
                                  ("DEL", *keys)])
        expect_equal([reply.code if isinstance(reply, resp.Error) else reply for reply in replies],
                     [2, 2, "CLUSTERDOWN", "CLUSTERDOWN", "CLUSTERDOWN", "UNKNOWN"])
        expect(time.monotonic() - began < 2, "requests still wait for the shard")
        shards.servers[2].start()
        wait_until(lambda: plain.ask("MGET", *keys) == [None, None, b"1"], 10, "the shard is back")


@case()
def a_server_that_stops_releases_its_blocked_clients(env: Environment) -> None:
    shards = Shards(env, 2).start()
    key = shards.key_of(1)
    with shards.connect_plainly(0) as plain:
        plain.send(resp.encode("BLPOP", key, 0))
        wait_until(lambda: b"blocked_clients:1" in shards.ask(1, "INFO", "clients"), 5, "it blocks")
        shards.servers[0].terminate()
        expect_equal(plain.receive().code, "LOADING")
    expect_equal([shards.ask(1, "RPUSH", key, "job"), shards.ask(1, "LLEN", key)], [1, 1])


if __name__ == "__main__":
    run()
