"""Late pages and cursors across shards, whose earlier rows are more than a shard could send."""

import os
import shlex
import struct
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import native
import resp
from cluster import Environment, Server
from indexes import expect_error, succeed
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until

CREATE = ("FT.CREATE i PREFIX 1 k: SCHEMA n NUMERIC t TEXT c TAG SORTABLE "
          "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")
VECTOR = ["PARAMS", 2, "v", struct.pack("<f", 0), "DIALECT", 2]
CURSOR_NUMBER = 4801
LARGE_COUNT, LARGE_SIZE = 700, 220_000  # Each of two shards has more than 64 MiB.


def document(number: int, size: int, letter: str = "a") -> list[Any]:
    return ["HSET", f"k:{number}", "n", number * 3 % 701, "t", "tea " + "cup " * (number % 9),
            "c", f"Tag{number % 5}", "v", struct.pack("<f", number),
            "body", f"{number:05}" + letter * size]


def write(client: resp.Connection, requests: list[list[Any]]) -> None:
    for first in range(0, len(requests), 20):
        replies = client.pipeline(requests[first:first + 20])
        expect(all(isinstance(reply, int) for reply in replies), "the writes succeed", replies)


def fill(shards: Shards, count: int, size: int, letter: str = "a") -> None:
    for shard in range(len(shards.clusters)):
        with resp.Connection(shards.await_leader(shard).client_address, timeout=60) as client:
            write(client, [document(number, size, letter) for number in range(count)
                           if shards.owner(f"k:{number}") == shard])


def start(shards: Shards, count: int, size: int) -> Shards:
    succeed(shards.start().connect(0), CREATE)
    fill(shards, count, size)
    return shards


def connect(server: Server, protocol: int = 2) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60, protocol=protocol)


def start_plain(env: Environment, count: int, size: int) -> Server:
    server: Server = env.cluster(size=1).wait_settled()
    succeed(connect(server), CREATE)
    write(connect(server), [document(number, size) for number in range(count)])
    return server


def expect_same(reply: Any, wanted: Any, what: str) -> None:
    expect(reply == wanted, what, str(reply)[:300], str(wanted)[:300])


def open_cursor(client: resp.Connection, steps: str = "LOAD *") -> list[Any]:
    reply: list[Any] = client.ask("FT.AGGREGATE", "i", "*", *shlex.split(steps), "WITHCURSOR",
                                  "COUNT", 40)
    expect(isinstance(reply, list) and reply[1] != 0, "a cursor", str(reply)[:300])
    return reply


def cursor_counts(shards: Shards) -> list[int]:
    infos = [resp.ask(server.client_address, "INFO", "everything").decode()
             for server in shards.servers if server.running]
    return [int(info.partition("search_cursors:")[2].split()[0]) for info in infos]


# ---- pages ----

@case(timeout=300)
def late_pages_are_those_of_one_cluster(env: Environment) -> None:
    shards = start(Shards(env, 2), LARGE_COUNT, LARGE_SIZE)
    plain = start_plain(env, LARGE_COUNT, LARGE_SIZE)
    knn = "'*=>[KNN 700 @v $v AS d]'"
    for number, line in enumerate([
            "FT.SEARCH i * SORTBY n LIMIT 690 10",
            "FT.SEARCH i * SORTBY c DESC WITHSORTKEYS RETURN 1 body LIMIT 695 10",
            "FT.SEARCH i * LIMIT 690 10",
            "FT.SEARCH i cup|tea WITHSCORES HIGHLIGHT LIMIT 690 10",
            f"FT.SEARCH i {knn} LIMIT 690 10",
            f"FT.SEARCH i {knn} SORTBY n",
            "FT.AGGREGATE i * LOAD * LIMIT 690 10",
            "FT.AGGREGATE i * LOAD 2 @body @__key SORTBY 2 @n DESC LIMIT 690 10",
            "FT.AGGREGATE i * LOAD 1 @body FILTER 'strlen(@body) > 9' LIMIT 690 10",
            "FT.AGGREGATE i * LOAD 1 @body LIMIT 690 10 APPLY substr(@body,0,5) AS s "
            "GROUPBY 1 @c REDUCE TOLIST 1 @s",
            f"FT.AGGREGATE i {knn} LOAD * SORTBY 2 @n ASC LIMIT 690 10",
            "FT.HYBRID i SEARCH tea VSIM @v $v KNN 2 K 700 COMBINE RRF 2 WINDOW 700 LOAD 1 @body "
            "LIMIT 690 10"]):
        replies = [connect(server, 2 + number // 2 % 2).ask(*shlex.split(line), *VECTOR)
                   for server in (shards.servers[number % 2], plain)]
        expect(not isinstance(replies[1], resp.Error), line, replies[1][:200])
        if "HYBRID" in line:
            replies = [reply[:-1] for reply in replies]  # without the execution time
        expect_same(*replies, line)


@case(timeout=120)
def a_page_has_no_gap_or_contradiction_while_documents_move(env: Environment) -> None:
    """Documents enter and leave the query, before the page and on it. The others stay."""
    count = 600
    shards = Shards(env, 2).start()
    clients = [shards.connect(shard) for shard in (0, 1)]
    succeed(clients[0], CREATE)
    for shard, client in enumerate(clients):
        write(client, [["HSET", f"k:{n}", "n", n, "c", "in", "copy", n]
                       for n in range(0, 2 * count, 2) if shards.owner(f"k:{n}") == shard])
    is_done = threading.Event()

    def move(shard: int) -> None:
        keys = [key for key, _ in zip(shards.keys_of(shard, "k:moving"), range(60))]
        step = 0
        while not is_done.is_set():
            for key in keys:
                step += 1
                number = step * 202 % (2 * count) + 1
                clients[shard].ask("HSET", key, "n", number, "copy", number,
                                   "c", "in" if step // len(keys) % 2 else "out")

    def check(rows: list[list[bytes]]) -> None:
        fields = [dict(zip(row[::2], row[1::2])) for row in rows]
        numbers = [int(row[b"copy"]) for row in fields]
        expect(len(rows) == 20 and numbers == sorted(numbers), "a page in order", numbers)
        expect(all(row[b"c"] == b"in" and row[b"n"] == row[b"copy"] for row in fields),
               "every row matches", fields)
        staying = [number for number in numbers if number % 2 == 0]
        expect_equal(staying, list(range(staying[0], staying[-1] + 1, 2)), "the rows that stay")

    with ThreadPoolExecutor(2) as pool, shards.connect(0) as reader:
        movers = [pool.submit(move, shard) for shard in (0, 1)]
        try:
            for offset in range(200, 560, 4):
                check(reader.ask("FT.SEARCH", "i", "@c:{in}", "SORTBY", "n",
                                 "LIMIT", offset, 20)[2::2])
                check(reader.ask("FT.AGGREGATE", "i", "@c:{in}", "LOAD", "*", "SORTBY", 1, "@n",
                                 "LIMIT", offset, 20)[1:])
        finally:
            is_done.set()
        for mover in movers:
            mover.result()


# ---- cursors ----

@case(timeout=300)
def cursors_return_the_rows_of_one_moment_as_one_cluster_does(env: Environment) -> None:
    shards = start(Shards(env, 2), LARGE_COUNT, LARGE_SIZE)
    plain = start_plain(env, LARGE_COUNT, LARGE_SIZE)
    lines = ["LOAD *", "LOAD 4 @__key @body AS b SORTBY 2 @n DESC LIMIT 5 1000",
             "LOAD 2 @body @n FILTER 'strlen(@body) > 9' APPLY '@n * 2' AS n APPLY @c AS lower"]
    clients = [(connect(shards.servers[number % 2], protocol), connect(plain, protocol))
               for number, protocol in enumerate((2, 3, 2))]
    opened = [[open_cursor(client, line) for client in pair] for line, pair in zip(lines, clients)]
    fill(shards, LARGE_COUNT, 10, "b")
    shards.ask_owner("DEL", "k:699")
    for line, pair, replies in zip(lines, clients, opened):
        while True:
            expect_same(replies[0][0], replies[1][0], line)
            expect_equal(replies[0][1] == 0, replies[1][1] == 0, "the end of the cursor")
            if replies[0][1] == 0:
                break
            replies = [client.ask("FT.CURSOR", "READ", "i", reply[1], "COUNT", 70)
                       for client, reply in zip(pair, replies)]
    wait_until(lambda: cursor_counts(shards) == [0, 0], 10, "all cursors are closed")


@case(timeout=120)
def shards_hold_only_large_cursors_and_only_while_they_are_open(env: Environment) -> None:
    shards = start(Shards(env, 2), 300, 20_000)
    client = shards.connect(0)
    for steps, counts in ("LOAD 1 @t", [1, 0]), ("LOAD *", [2, 1]):
        cursor = open_cursor(client, steps)[1]
        expect_equal(cursor_counts(shards), counts, steps)
        expect_equal(client.ask("FT.CURSOR", "DEL", "i", cursor), b"OK")
        wait_until(lambda: cursor_counts(shards) == [0, 0], 10, "DEL closes all")
    succeed(client, "FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 100 MAXIDLE 1")
    wait_until(lambda: cursor_counts(shards) == [0, 0], 10, "MAXIDLE closes all")
    expect_error(client, "FT.AGGREGATE i * LOAD * SORTBY 1 @n MAX 300 APPLY @c+1 AS x WITHCURSOR",
                 "convert")
    wait_until(lambda: cursor_counts(shards) == [0, 0], 10, "an error closes all")


@case(timeout=120)
def concurrent_and_pipelined_reads_of_a_cursor_get_each_row_once(env: Environment) -> None:
    shards = start(Shards(env, 2), 300, 20_000)
    first, cursor = open_cursor(shards.connect(0), "LOAD 2 @__key @body")
    read = ("FT.CURSOR", "READ", "i", cursor, "COUNT", 7)
    with ThreadPoolExecutor(3) as pool:
        results = list(pool.map(lambda _: shards.connect(0).pipeline([read] * 15), range(3)))
    pages = [first, *(reply[0] for replies in results for reply in replies
                      if not isinstance(reply, resp.Error))]
    expect_same(sorted((row[1], row[3][:5]) for page in pages for row in page[1:]),
                sorted((b"k:%d" % number, b"%05d" % number) for number in range(300)), "the rows")


@case(timeout=120)
def a_native_client_reads_a_cursor_but_no_key_outside_its_index(env: Environment) -> None:
    shards = start(Shards(env, 2), 300, 20_000)
    shards.ask_owner("HSET", shards.key_of(0, "a"), "body", "secret")  # It has rank 0.
    cursor = open_cursor(shards.connect(0))[1]

    def read(step: int, *more: bytes) -> bytes:
        return native.command(native.READ_CALL, number=CURSOR_NUMBER, last=step << 8 or None,
                              arguments=[b"READ", b"i", b"%d" % cursor, *more])

    with native.Connection(shards.servers[0].client_address) as connection:
        def in_batch(call: bytes) -> bytes:
            return bytes(connection.ask(native.command(native.READ_BATCH, commands=[call])).data)

        expect_equal(connection.ask(read(0, b"COUNT", b"3")).data.count(b"a" * 20_000), 3)
        expect(b"on its own" in in_batch(read(0)), "a batch has read the cursor")
        # A batch executes the steps of servers as they are: search_parts.h has their formats.
        follow_up = in_batch(read(3)).partition(struct.pack("<Q", cursor))[2]
        kind_and_id = follow_up[12:21]
        for rank, text in (1, b"a" * 20_000), (0, b"no such row"), (10**6, b"no such row"):
            expect(text in in_batch(read(4, b"", kind_and_id + struct.pack("<I", rank))),
                   "another reply for the rank", rank)


@case(timeout=120)
def a_cursor_needs_its_own_members_and_permission_but_no_leader(env: Environment) -> None:
    shards = start(Shards(env, 2, 3), 300, 20_000)
    shards.ask(0, "ACL", "SETUSER", "app", "on", ">secret", "~k:*", "+@all")
    client = connect(shards.clusters[0].followers()[0])
    client.ask("AUTH", "app", "secret")
    read = f"FT.CURSOR READ i {open_cursor(client)[1]}"
    shards.ask(0, "ACL", "SETUSER", "app", "resetkeys", "~k:1*")
    expect_error(client, read, "NOPERM")
    shards.ask(0, "ACL", "SETUSER", "app", "~k:*")
    members = shards.clusters[1].servers
    holder = members[cursor_counts(shards)[3:].index(1)]
    others = [member for member in members if member is not holder]
    for member in others:
        member.pause()
    succeed(client, read)
    for member in others:
        member.resume()
    holder.kill()
    holder.start()
    reply = client.ask(*read.split())
    expect(isinstance(reply, resp.Error) and b"cursor" in reply.lower(), "a lost cursor",
           str(reply)[:300])
    open_cursor(client)


if __name__ == "__main__":
    run()
