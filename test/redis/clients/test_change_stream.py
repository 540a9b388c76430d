"""The stream of changes, as Redis's clients and `kvapp client watch` see it."""

import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import environment_of
from tap import case, expect, expect_equal, run, wait_until


def with_stream(env, size=3):
    cluster = env.cluster(size)
    expect_equal(ask(cluster, "CONFIG", "SET", "changes-stream", "changes"), b"OK", "CONFIG SET")
    return cluster


def ask(cluster, *words):
    return resp.ask(cluster.wait_leader().client_address, *words)


def events_of(entries):
    return [" ".join(word.decode() for word in fields[1:6:2]).strip() for _, fields in entries]


@case()
def every_way_to_change_a_key_is_in_the_stream(env):
    cluster = with_stream(env)
    with cluster.client() as client:
        client.put(b"native", b"1")
    with resp.Connection(cluster.followers()[0].client_address) as connection:
        for line in ["EVAL redis.call('incr','script') 0", "MULTI", "RPUSH l a", "LPOP l", "EXEC",
                     "COPY native copy", "MOVE copy 1", "SET soon v PX 50", "BLPOP none 0.3",
                     "HSETEX h PX 50 FIELDS 1 a b", "BLPOP none 0.3", "SWAPDB 0 1", "FLUSHDB"]:
            connection.ask(*line.split())
        expect_equal(events_of(connection.ask("XRANGE", "changes", "-", "+")), [
            "-1 reset", "0 set native", "0 incrby script", "0 rpush l", "0 del l",
            "0 copy_to copy", "1 move_to copy", "0 move_from copy", "0 set soon", "0 expired soon",
            "0 hset h", "0 del h", "0 swapdb", "0 flushdb"], "events")


@case()
def a_user_without_config_set_cannot_name_the_stream(env):
    cluster = with_stream(env, 1)
    ask(cluster, "ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@all", "-config")
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        connection.ask("AUTH", "app", "secret")
        refusal = connection.ask("KV.CONFIG", "changes-stream", "app:all")
        expect("NOPERM" in str(refusal), "the refusal", refusal)
        expect_equal(ask(cluster, "KV.CHANGES"), b"changes")
        ask(cluster, "ACL", "SETUSER", "app", "+config|set")
        expect_equal(connection.ask("KV.CONFIG", "changes-stream", "app:all"), b"OK")


@case()
def waiting_consumers_at_a_follower_learn_of_writes_and_flushes(env):
    cluster = with_stream(env)
    address = cluster.followers()[0].client_address
    ask(cluster, "XGROUP", "CREATE", "changes", "group", "$")
    with resp.Connection(address) as reader, resp.Connection(address) as member:
        for write, event in ((["SET", "k", "v"], "0 set k"), (["FLUSHALL"], "-1 flushall"),
                             (["SWAPDB", 0, 1], "0 swapdb")):
            reader.send(resp.encode("XREAD", "BLOCK", 0, "STREAMS", "changes", "$"))
            member.send(resp.encode("XREADGROUP", "GROUP", "group", "me", "BLOCK", 0, "STREAMS",
                                    "changes", ">"))
            wait_until(lambda: b"blocked_clients:2" in resp.ask(address, "INFO", "clients"), 10,
                       "both wait")
            expect(reader.is_silent(), "XREAD waits")
            ask(cluster, *write)
            for connection in (reader, member):
                expect_equal(events_of(connection.receive()[0][1]), [event], "events")


@case()
def a_script_gets_all_that_it_takes_from_a_group(env):
    cluster = with_stream(env, 1)
    ask(cluster, "XGROUP", "CREATE", "changes", "group", "$")
    write = ["EVAL", "redis.call('incr', 'n')", 0]
    take = ["EVAL", "local got = redis.call('xreadgroup', 'group', 'group', 'me', 'streams', "
            "'changes', '>') return got and #got[1][2] or 0", 0]
    connections = [resp.Connection(cluster.client_addresses[0]) for _ in range(6)]
    for number, connection in enumerate(connections):
        connection.send(resp.encode(*(take if number % 2 else write)) * 20 +
                        (resp.encode(*write) + resp.encode(*take)) * 10)
    taken = sum(connection.receive() or 0 for connection in connections for _ in range(40))
    for connection in connections:
        connection.close()
    expect_equal(taken + ask(cluster, *take), 120, "changes that the scripts have got")


@case(timeout=60)
def watch_goes_on_when_the_leader_dies(env):
    cluster = with_stream(env)
    ask(cluster, "SET", "user/0", "v")
    revision = ask(cluster, "KV.REVISION", "user/0")
    command = [env.binary, "client", "--cluster", cluster.text, "--json", "watch", "user/",
               "--from", str(revision), "--limit", "3"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment_of()) as process:
        try:
            expect_equal(json.loads(process.stdout.readline()),
                         {"ok": True, "revision": revision, "event": "set", "db": 0,
                          "key": "user/0", "exists": True}, "the first change")
            cluster.wait_leader().kill()
            ask(cluster, "MSET", "other", "v", "user/1", "v")
            ask(cluster, "DEL", "user/0")
            lines = [json.loads(line) for line in process.stdout]
            expect_equal(process.wait(10), 0, "exit status")
        finally:
            process.kill()
    expect_equal([(line["key"], line["exists"]) for line in lines],
                 [("user/1", True), ("user/0", False)], "the next changes")


@case()
def watch_begins_with_the_next_change_and_ends_with_the_stream(env):
    cluster = with_stream(env, 1)
    ask(cluster, "SET", "before", "v")
    with subprocess.Popen([env.binary, "client", "--cluster", cluster.text, "watch"],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          env=environment_of()) as process:
        try:
            expect(b"Waiting" in process.stderr.readline(), "it says that it waits")
            ask(cluster, "SET", "a\x1b", "v")
            ask(cluster, "CONFIG", "SET", "changes-stream", "")
            out, err = process.communicate(timeout=10)
        finally:
            process.kill()
    expect_equal([line.split(b"\t")[1:] for line in out.splitlines()],
                 [[b"0", b"set", b"a\\x1b"], [b"*", b"stop"]], "lines")
    expect(b"was disabled" in err and process.returncode == 1, "the end", err)


@case(timeout=60)
def watch_reads_ahead_in_a_burst_and_with_the_longest_keys(env):
    """Only a few lines fit the pipe, so the stream is trimmed before the others are printed."""
    cluster = with_stream(env, 1)
    fill = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, 'v') end"
    ask(cluster, "CONFIG", "SET", "changes-stream-length", 12000)
    with subprocess.Popen([env.binary, "client", "--cluster", cluster.text, "watch", "--limit",
                           "21500"], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          env=environment_of()) as process:
        try:
            process.stderr.readline()
            ask(cluster, "EVAL", fill, 0, "short" * 20, 10000)
            process.stdout.readline()
            ask(cluster, "EVAL", fill, 0, "more", 10000)
            ask(cluster, "EVAL", fill, 0, "long" * 1000, 1500)
            expect_equal(1 + len(process.stdout.readlines()), 21500, "lines")
            expect_equal(process.wait(10), 0, "exit status")
        finally:
            process.kill()


@case()
def watch_says_why_it_cannot_follow(env):
    cluster = env.cluster(1)
    done = env.client(cluster, "watch")
    expect(done.returncode == 1 and b"config set changes-stream" in done.stderr, "the cure", done)
    ask(cluster, "CONFIG", "SET", "changes-stream", "changes", "changes-stream-length", 2)
    for key in "abc":
        ask(cluster, "SET", key, "v")
    oldest = ask(cluster, "KV.REVISION", "b")
    expect_equal(env.json(cluster, "watch", "--from", str(oldest - 1))["error"], "trimmed", "error")
    expect_equal(env.json(cluster, "watch", "--from", str(oldest), "--limit", "1")["key"], "b")
    expect(b"--from" in env.run("client", "watch", "--help").stdout, "help")


run()
