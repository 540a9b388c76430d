"""Searches are answered through restarts and FT.ALTER, and a saved index is never trusted."""

import os
import pathlib
import random
import re
import struct
import sys
import time
import urllib.error
import urllib.request
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment, Server
from indexes import expect_reply, is_waiting, send, succeed
from tap import case, expect, expect_equal, release_of, run, wait_until

COUNT = 3000
WORDS = [f"walk{number}{ending}" for number in range(2000) for ending in ("", "ing")]
CREATE = ("FT.CREATE i PREFIX 2 b: a: LANGUAGE_FIELD language SCHEMA x TEXT WEIGHT 2 y TEXT NOSTEM "
          "t TAG INDEXMISSING n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")
QUERIES = ["walk1", "@y:walk2ing", '"walk0 walk0ing"', "@t:{t3} walk1*", "ismissing(@t)",
           "@n:[10 50]", "walk3=>[KNN 5 @v $v]"]
# Each key takes long to index, because the filter splits its text again and again.
SLOW_FILTER = "FILTER '%s'" % " && ".join(['upper(@x) != "a"'] * 150)


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


def text() -> str:
    return " ".join(WORDS[int(len(WORDS) * random.random() ** 4)] for _ in range(60))


def write(client: resp.Connection, numbers: range) -> None:
    client.pipeline([
        ("HSET", f"{'ab'[number % 2]}:{number}", "x", text(), "y", text(), "n", number,
         "v", struct.pack("<f", number), *("t", f"t{number % 7}") * (number % 5 > 0),
         *("language", "german") * (number % 100 == 0)) for number in numbers])


def results(client: resp.Connection) -> list[Any]:
    found = client.pipeline([
        ("FT.SEARCH", "i", query, "NOCONTENT", "WITHSCORES", "SCORER", scorer, "LIMIT", 0, 30,
         "PARAMS", 2, "v", struct.pack("<f", 77), "DIALECT", 2)
        for query in QUERIES for scorer in ("BM25STD", "TFIDF")])
    expect(all(isinstance(reply, list) and reply[0] > 0 for reply in found), "results", found)
    info = client.ask("FT.INFO", "i")
    return found + [info[info.index(name) + 1] for name in (b"num_docs", b"num_records")]


def files(server: Server) -> list[pathlib.Path]:
    return list(pathlib.Path(server.data).glob("index-*"))


def restart(server: Server, expected: list[Any]) -> int:
    """Starts a stopped server. Returns how many documents have come from the file."""
    logged = len(server.log())
    server.start()
    wait_until(lambda: "from its file" in server.log()[logged:], 60, "the index is ready")
    expect_equal(results(connect(server)), expected, "the results after the restart")
    return int(re.findall(r"\((\d+) from its file", server.log()[logged:])[0])


def start_with_file(env: Environment) -> tuple[Server, resp.Connection]:
    server = env.cluster(size=1, binary=release_of(env)).wait_leader()
    client = connect(server)
    write(client, range(COUNT))
    succeed(client, CREATE)
    wait_until(lambda: files(server), 60, "the index is saved")
    return server, client


@case(timeout=120)
def a_restart_loads_only_the_documents_that_have_not_changed(env: Environment) -> None:
    server, client = start_with_file(env)
    old = files(server)[0].read_bytes()
    write(client, range(100, 300))
    write(client, range(COUNT, COUNT + 50))
    succeed(client, "DEL a:10 b:11", "RENAME a:12 b:12", "HSET a:14 t t3", "HSET a:16 n bad",
            "PEXPIRE a:18 1", "HPEXPIRE a:22 1 FIELDS 1 x")
    time.sleep(0.01)
    expected = results(client)
    server.kill()
    files(server)[0].write_bytes(old)
    expect_equal(restart(server, expected), COUNT - 200 - 7 - 28, "loaded documents")
    inspection = env.run("inspect", server.data)
    expect(b"index-" not in inspection.stdout, "inspect has no remark on the file", inspection)

    client = connect(server)
    client.ask("DEL", *client.ask("KEYS", "*"))
    info = client.ask("FT.INFO", "i")
    expect_equal([info[info.index(name) + 1] for name in (b"num_terms", b"num_records")], [0, 0])
    wait_until(lambda: not files(server), 30, "the file of an empty index is removed")


@case(timeout=120)
def a_damaged_or_foreign_file_is_not_used(env: Environment) -> None:
    server, client = start_with_file(env)
    path, expected = files(server)[0], results(client)
    whole = path.read_bytes()
    last = len(whole) - 1000
    for content, least, most in ((whole[:last] + b"damage" + whole[last + 6:], 1, COUNT - 40),
                                 (whole[:len(whole) // 2], 1, COUNT // 2), (b"", 0, 0)):
        server.kill()
        path.write_bytes(content)
        loaded = restart(server, expected)
        expect(least <= loaded <= most, "only the intact blocks are used", loaded)
    client = connect(server)
    succeed(client, "FT.DROPINDEX i", CREATE.replace("WEIGHT 2", "WEIGHT 3"))
    expected = results(client)
    server.kill()
    path.write_bytes(whole)
    expect_equal(restart(server, expected), 0, "documents from the file of another definition")


def start_slow_index(env: Environment, size: int, *options: str) -> list[Server]:
    """
    Returns the leader first. The index is too small to be saved. Its scan takes seconds of CPU time
    and must end before a waiting request times out, so the case has to run alone.
    """
    cluster = env.cluster(size=size, binary=release_of(env), arguments=list(options))
    leader = cluster.wait_settled()
    client = connect(leader)
    client.pipeline([("HSET", f"k:{number}", "x", "word " + "-" * 4000, "n", number, "y", "new")
                     for number in range(COUNT)])
    succeed(client, f"FT.CREATE i PREFIX 1 k: {SLOW_FILTER} SCHEMA x TEXT")
    return [leader, *cluster.followers()]


def is_indexing(client: resp.Connection) -> bool:
    info = client.ask("FT.INFO", "i")
    return bool(int(info[info.index(b"indexing") + 1]))


def passes(server: Server, check: str) -> bool:
    try:
        with urllib.request.urlopen(f"http://{server.http_address}/health/{check}", timeout=10):
            return True
    except (urllib.error.URLError, ConnectionError):
        return False


@case(timeout=120, alone=True)
def a_restarted_follower_forwards_searches_until_it_has_its_index(env: Environment) -> None:
    leader, follower, _ = start_slow_index(env, 3)
    expect_reply(connect(leader), "FT.SEARCH i word LIMIT 0 0", [COUNT])
    follower.terminate()
    follower.start()
    wait_until(lambda: passes(follower, "ready?routing"), 30, "the server takes clients")
    client = connect(follower)
    expect_equal(send(client, "DEL k:0", "FT.SEARCH i word LIMIT 0 0"), [1, [COUNT - 1]])
    expect(not passes(follower, "voter"), "a rolling restart waits")
    expect(is_indexing(client), "all of that has happened during the rebuild")
    _, cursor = client.ask("FT.AGGREGATE", "i", "*", "WITHCURSOR", "COUNT", 1)
    expect_equal(len(client.ask("FT.CURSOR", "READ", "i", cursor)[0]), 2, "its cursor is here")
    wait_until(lambda: passes(follower, "voter"), 30, "the rolling restart continues")


@case(timeout=120, alone=True)
def a_cluster_that_rebuilds_all_indexes_is_ready_and_serves_its_keys(env: Environment) -> None:
    [server] = start_slow_index(env, 1)
    expect_reply(connect(server), "FT.SEARCH i word LIMIT 0 0", [COUNT])
    server.terminate()
    server.start()
    wait_until(lambda: passes(server, "ready"), 30, "the server takes clients")
    client, waiting = connect(server), connect(server)
    expect_equal(send(client, "DEL k:0", "HGET k:1 y"), [1, b"new"])
    waiting.send(resp.encode("FT.SEARCH", "i", "word", "LIMIT", 0, 0))
    expect(is_indexing(client), "all of that has happened during the rebuild")
    expect_equal(waiting.receive(), [COUNT - 1])


@case(timeout=120, alone=True)
def the_old_fields_serve_while_new_ones_are_indexed(env: Environment) -> None:
    [server] = start_slow_index(env, 1)
    client, waiting, unqualified = connect(server), connect(server), connect(server)
    expect_reply(client, "FT.SEARCH i word LIMIT 0 0", [COUNT])
    succeed(client, "FT.ALTER i SCHEMA ADD n NUMERIC y TEXT")
    unqualified.send(resp.encode("FT.SEARCH", "i", "@x:(word) new", "LIMIT", 0, 0))
    waiting.send(resp.encode("FT.SEARCH", "i", "@n:[0 9] @y:new", "LIMIT", 0, 0))
    expect_equal(send(client, "HSET k:more x word n 5 y new", "FT.SEARCH i @x:word LIMIT 0 0"),
                 [3, [COUNT + 1]])
    expect_equal(send(client, "MULTI", "DEL k:0", "FT.SEARCH i @x:word LIMIT 0 0", "EXEC")[-1],
                 [1, [COUNT]])
    expect_reply(client, "FT.SEARCH i * LIMIT 0 0", [COUNT])
    expect(is_indexing(client) and is_waiting(waiting), "all of that has happened during the scan")
    expect_equal(waiting.receive(), [10])
    expect_equal(unqualified.receive(), [COUNT], "a word without a field")


@case(timeout=120, alone=True)
def a_script_has_no_effect_until_its_index_is_ready(env: Environment) -> None:
    [server] = start_slow_index(env, 1)
    script, client = connect(server), connect(server)
    succeed(client, "FT.CREATE small PREFIX 1 s: SCHEMA t TAG", "HSET s:1 t a",
            "ACL SETUSER narrow on nopass +@all ~s:*", "AUTH narrow any")
    [refusal] = send(client, "EVAL \"return redis.call('FT.SEARCH', 'i', '*')\" 0")
    expect(b"NOPERM" in refusal, "a script does not wait for a forbidden index", refusal)
    client = connect(server)
    script.send(resp.encode("EVAL", """local runs = redis.call('INCR', 'runs')
        redis.call('FT.AGGREGATE', 'small', '*', 'WITHCURSOR', 'COUNT', 1)
        return {runs, redis.pcall('FT.SEARCH', 'i', 'word', 'LIMIT', 0, 0)}""", 0))
    time.sleep(0.05)
    expect_equal(send(client, "GET runs", "EVAL \"return redis.call('INCR', 'n')\" 0"), [None, 1])
    expect(is_indexing(client), "all of that has happened during the scan")
    expect_equal(script.receive(), [1, [COUNT]])
    info = client.ask("FT.INFO", "small")
    cursors = info[info.index(b"cursor_stats") + 1]
    expect_equal(cursors[cursors.index(b"index_total") + 1], 1, "the cursors of all its runs")


@case(timeout=120)
def the_memory_of_an_index_stays_reserved_during_its_rebuild(env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env), arguments=["--memory-max", "80M"])
    server = cluster.wait_leader()
    client = connect(server)
    succeed(client, "FT.CREATE i PREFIX 1 k: SCHEMA x TEXT")
    client.pipeline([("HSET", f"k:{number}", "x", random.randbytes(200).hex(" ", 4))
                     for number in range(COUNT)])
    uploads = iter(range(10**6))

    def write_until_full() -> None:
        for _ in range(10):
            while client.pipeline([("SET", f"upload:{next(uploads)}", b"x" * 20000)
                                   for _ in range(20)])[-1] == b"OK":
                pass
            time.sleep(0.2)

    write_until_full()
    server.terminate()
    files(server)[0].unlink()
    server.start()
    client = connect(cluster.wait_leader())
    write_until_full()
    expect_reply(client, "FT.SEARCH i * LIMIT 0 0", [COUNT])


@case(timeout=120)
def each_key_reaches_exactly_the_indexes_that_have_its_prefixes(env: Environment) -> None:
    client = connect(env.cluster(size=1).wait_leader())

    def name(size_max: int) -> str:
        return "prefix:" + "".join(random.choices("ab", k=random.randrange(size_max)))

    prefixes = [[name(5) for _ in range(random.randint(1, 3))] for _ in range(100)]
    succeed(client, *(f"FT.CREATE i{number} PREFIX {len(own)} {' '.join(own)} SCHEMA t TAG"
                      for number, own in enumerate(prefixes)), "FT.SEARCH i99 *")
    keys = {name(7) for _ in range(100)} | {"prefix", "other", "z"}
    expiring = set(random.sample(sorted(keys), 10))
    succeed(client, *(f"HSET {key} t a" for key in keys),
            *(f"HPEXPIRE {key} 300 FIELDS 1 t" for key in expiring))
    time.sleep(0.4)
    counts = [f"FT.SEARCH i{number} @t:{{a}} LIMIT 0 0" for number in range(100)]
    expect_equal(send(client, *counts),
                 [[sum(key.startswith(tuple(own)) for key in keys - expiring)] for own in prefixes])


if __name__ == "__main__":
    run()
