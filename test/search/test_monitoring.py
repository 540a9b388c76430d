"""What health, INFO, the metrics and the shell report about search indexes."""

import os
import pathlib
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from browsing import get, send
from cluster import HTTP_OFFSET, Cluster, Environment, Server
from tap import case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024


def page(server: Server, path: str) -> str:
    status, _, body = get(server.port + HTTP_OFFSET, path, {})
    expect_equal(status, 200, path)
    return body.decode()


def metric(server: Server, name: str) -> int:
    return int(re.search(rf"\nkvapp_search_{name} (\d+)", page(server, "/metrics"))[1])


def info(server: Server, name: str) -> int:
    text = resp.ask(server.client_address, "INFO", "all").decode()
    return int(re.search(rf"\n{name}:(\d+)", text)[1])


def health(env: Environment, cluster: Cluster, *options: str) -> str:
    """No problem of an index makes the cluster unhealthy, or a server unready."""
    done = env.client(cluster, *options, "health")
    expect_equal((done.returncode, page(cluster.servers[0], "/health/ready")), (0, "ok\n"), done)
    return done.stdout.decode()


def with_distinct_words(number: int) -> list[object]:
    """A write whose index needs much more memory than its key."""
    return ["HSET", number, "t", " ".join(f"{number}x{n}" for n in range(500))]


@case()
def an_invalid_key_is_reported_until_it_is_corrected(env: Environment) -> None:
    cluster = env.cluster()
    leader = cluster.wait_settled()
    key = b"secret\r\n\x1b\xff" + "é".encode() * 200
    send(leader, ["FT.CREATE", "my\nindex", "SCHEMA", "n", "NUMERIC"], "HSET good n 1",
         ["HSET", key, "n", "private"], "ACL SETUSER monitor on >pw ~good +@all")
    wait_until(lambda: {metric(one, "invalid_keys") for one in cluster.servers} == {1}, 20,
               "the invalid key")
    finding = r'index "my\x0aindex" omits 1 key'
    text = health(env, cluster)
    expect(text.count(finding) == 1 and r'"secret\x0d\x0a\x1b\xffé' in text and "private" in text,
           text)
    password = pathlib.Path(env.folder, "password")
    password.touch(0o600)
    password.write_text("pw", encoding="utf-8")
    for text in (health(env, cluster, "--user", "monitor", "--password-file", str(password)),
                 page(leader, "/status"), resp.ask(leader.client_address, "INFO").decode()):
        expect("omits 1 key" in text and "secret" not in text and "private" not in text, text)
    status = env.client(cluster, "status").stderr
    expect(b"1 index, 1 document, 1 invalid key" in status and b", indexes " in status, status)
    send(leader, ["HSET", key, "n", 2],
         ["FT.AGGREGATE", "my\nindex", *"* LOAD 1 n WITHCURSOR COUNT 1".split()])
    expect("index_" not in health(env, cluster), "the problem is gone")
    expect_equal([metric(leader, name) for name in ("documents", "cursors")], [2, 1])
    send(leader, "FLUSHALL")
    wait_until(lambda: metric(leader, "memory_bytes") == 0, 20, "freed memory")
    expect_equal(metric(leader, "indexing_failures_total"), 1, "a counter never decreases")


@case(timeout=60)
def a_long_build_is_reported_with_its_progress(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.wait_leader()
    fields = " ".join(f"t AS t{n} TEXT" for n in range(30))
    with resp.Connection(server.client_address) as client:
        # Together, the indexes have billions of stop words to skip.
        client.pipeline([["HSET", n, "t", "the " * 500] for n in range(4000)])
        creates = [f"FT.CREATE i{n} SCHEMA {fields}".split() for n in range(100)]
        expect_equal(client.pipeline([["MULTI"], *creates, ["EXEC"]])[-1], [b"OK"] * 100)
        client.send(b"FT.SEARCH i99 *\r\n")
        wait_until(lambda: metric(server, "waiting_queries") == 1, 20, "a waiting query")
        wait_until(lambda: info(server, "problem_index_building"), 20, "the problem")
        text = health(env, cluster)
        expect(re.search(r"is \d+% built on node 1, with \d+ keys left", text), text)
        expect(metric(server, "progress_percent") < 100 < metric(server, "unscanned_keys"),
               "the progress")
        send(server, "FLUSHALL")
        expect(isinstance(client.receive(), resp.Error), "the query ends with its index")
    wait_until(lambda: "index_" not in health(env, cluster), 20, "the problem is gone")


def small_cluster(env: Environment) -> tuple[Cluster, Server]:
    cluster = env.cluster(size=1, arguments=["--cache-size", "1M"], binary=release_of(env))
    server = cluster.wait_leader()
    send(server, ["CONFIG", "SET", "maxmemory", info(server, "used_memory") + 24 * MIB])
    return cluster, server


@case(timeout=90)
def an_index_that_does_not_fit_is_reported_until_it_does(env: Environment) -> None:
    cluster, server = small_cluster(env)
    send(server, *map(with_distinct_words, range(1200)), "FT.CREATE big SCHEMA t TEXT NOSTEM")
    wait_until(lambda: info(server, "search_out_of_memory_indexes"), 30, "the problem")
    wait_until(lambda: info(server, "used_memory_indexes") < MIB, 30, "freed memory")
    text = health(env, cluster)
    expect(re.search('index_out_of_memory: index "big" .* add memory', text), text)
    send(server, "CONFIG SET maxmemory 0")
    wait_until(lambda: metric(server, "progress_percent") == 100, 30, "a complete index")
    expect("index_" not in health(env, cluster), "the problem is gone")
    words = resp.ask(server.client_address, "MEMORY", "STATS")
    stats = dict(zip(words[::2], words[1::2]))
    expect(12 * MIB < stats[b"indexes.bytes"] < stats[b"overhead.total"], stats)


@case(timeout=90)
def a_store_that_an_index_fills_says_so(env: Environment) -> None:
    _, server = small_cluster(env)
    send(server, "FT.CREATE big SCHEMA t TEXT NOSTEM")
    with resp.Connection(server.client_address) as client:
        replies = (client.ask(*with_distinct_words(number)) for number in range(100_000))
        error = next(reply for reply in replies if reply != 1)
    expect(error.startswith(b"OOM") and b"search indexes use" in error, error)


if __name__ == "__main__":
    run()
