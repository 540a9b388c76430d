"""kvapp as the primary of a real redis-server, and of redis-cli --rdb."""

import contextlib
import json
import os
import random
import resource
import subprocess
import sys
import time
from typing import Any
from collections.abc import Iterator

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path)
                for path in ("../../lib", "../../redis", "../../etcd")]

import resp
from certificates import Authority
from cluster import Cluster, Environment, Server
from differential import RedisServer
from migrating import Migrate, Redis
from tap import case, expect, expect_equal, run, wait_until

import etcd

LIBRARY = "#!lua name=greetings\nredis.register_function('hello', function() return 1 end)"
READS = {b"string": ("GET",), b"list": ("LRANGE", 0, -1), b"set": ("SORT_RO", "ALPHA"),
         b"zset": ("ZRANGE", 0, -1, "WITHSCORES"), b"hash": ("HGETALL",),
         b"stream": ("XRANGE", "-", "+")}


def info(address: str) -> dict[str, str]:
    lines = resp.ask(address, "INFO").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def contents(address: str) -> dict[tuple[int, bytes], Any]:
    found = {}
    with resp.Connection(address) as redis:
        for database in 0, 3:
            redis.ask("SELECT", database)
            for key in redis.ask("KEYS", "*"):
                name, *rest = READS[bytes(redis.ask("TYPE", key))]
                found[database, key] = (redis.ask(name, key, *rest), redis.ask("PEXPIRETIME", key))
    return found


def write(address: str, tag: str) -> None:
    """Writes every type, also with commands whose effect depends on time or chance."""
    requests = [("SET", tag, 1, "EX", 1000), ("INCR", "counter"), ("RPUSH", "list", tag),
                ("SADD", "set", tag + "a", tag + "b", tag + "c"), ("SPOP", "set"),
                ("HINCRBY", "hash", "field", 2), ("XADD", "stream", "*", "tag", tag),
                ("SELECT", 3), ("ZADD", "zset", 1, tag),
                ("EVAL", "return redis.call('INCR', 'scripted')", 0)]
    with resp.Connection(address) as redis:
        replies = redis.pipeline(requests)
    expect(not any(isinstance(reply, resp.Error) for reply in replies), "the writes", replies)


@contextlib.contextmanager
def redis_server(env: Environment, *arguments: str) -> Iterator[str]:
    server = RedisServer(env.ports.take(), env.folder, *arguments)
    try:
        yield server.address
    finally:
        server.stop()


def replicate(replica: str, server: Server) -> None:
    expect_equal(resp.ask(replica, "REPLICAOF", *server.client_address.split(":")), b"OK")


def expect_copy(replica: str, server: Server) -> None:
    resp.ask(server.client_address, "DBSIZE")  # A follower has applied all writes after a read.
    wait_until(lambda: info(replica)["master_link_status"] == "up", 15, "the replica's link")
    offset = int(info(server.client_address)["master_repl_offset"])
    wait_until(lambda: int(info(replica)["slave_repl_offset"]) >= offset, 10, "the same offset")
    expect_equal(contents(replica), contents(server.client_address), "the replica's data")
    expect_equal(info(replica)["unexpected_error_replies"], "0", "commands that failed there")


def syncs(server: Server) -> tuple[int, int]:
    fields = info(server.client_address)
    return int(fields["sync_full"]), int(fields["sync_partial_ok"])


def raw_replica(server: Server, *request: Any) -> tuple[resp.Connection, str]:
    """Returns a replica that never reads, and the id of its stream."""
    connection = resp.Connection(server.client_address)
    connection.send(resp.encode(*request))
    wait_until(lambda: "state=online" in info(server.client_address).get("slave0", ""), 10,
               "the end of the copy")
    return connection, info(server.client_address)["master_replid"]


@case(timeout=60)
def a_replica_resumes_after_a_failover_and_at_a_restarted_server(env: Environment) -> None:
    cluster = env.cluster()
    first = cluster.wait_leader()
    write(first.client_address, "before")
    resp.ask(first.client_address, "FUNCTION", "LOAD", LIBRARY)
    expect_equal(info(first.client_address)["repl_backlog_active"], "0", "without replicas")

    def is_listed_by_leader(address: str) -> bool:
        env.client(cluster, "leader", "transfer", str(first.id))  # in case of an election
        role = resp.ask(first.client_address, "ROLE")
        return (role[0] == b"master" and role[2][-1][:2] == address.encode().split(b":") and
                info(first.client_address)["connected_slaves"] == "3")

    with redis_server(env) as replica:
        replicate(replica, first)
        expect_copy(replica, first)
        write(first.client_address, "streamed")
        expect_copy(replica, first)
        expect(b"greetings" in resp.ask(replica, "FUNCTION", "LIST")[0], "the library")
        wait_until(lambda: is_listed_by_leader(replica), 20, "the replica in ROLE and INFO")

        resp.ask(first.client_address, "SAVE")
        first.kill()
        write(cluster.wait_leader().client_address, "missed")
        second = cluster.followers()[0]
        replicate(replica, second)
        expect_copy(replica, second)
        expect_equal(syncs(second), (0, 1), "full and partial syncs at a follower")

        first.start()
        cluster.wait_settled()
        wait_until(lambda: info(first.client_address)["repl_backlog_active"] == "1", 15,
                   "a checkpoint tells the restarted server its offset")
        write(second.client_address, "later")
        expect_copy(replica, second)
        replicate(replica, first)
        write(second.client_address, "last")
        expect_copy(replica, first)
        expect_equal(syncs(first), (0, 1), "full and partial syncs at the restarted server")
    cluster.wait_equal()


@case()
def a_restored_cluster_has_a_new_stream_that_ends_when_unused(env: Environment) -> None:
    cluster = env.cluster(size=1)
    connection, before = raw_replica(cluster.wait_leader(), "PSYNC", "?", -1)
    connection.close()
    path = os.path.join(env.folder, "backup")
    expect_equal(env.client(cluster, "backup", path).returncode, 0, "the backup")
    restored = env.cluster(size=1, start=False)
    done = env.run("restore", path, "--node-id", "1", "--cluster", restored.text, "--data-dir",
                   restored.servers[0].data)
    expect_equal(done.returncode, 0, "the restore")
    server = restored.start().wait_leader()
    connection, after = raw_replica(server, "PSYNC", before, 1)
    connection.close()
    expect(after != before, "a new id", after)
    expect_equal(syncs(server), (1, 0), "full and partial syncs")
    resp.ask(server.client_address, "CONFIG", "SET", "repl-backlog-ttl", 1)
    wait_until(lambda: info(server.client_address)["repl_backlog_active"] == "0", 15,
               "the end of the unused stream")


@case()
def a_replica_does_not_resume_at_a_recovered_server(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.wait_leader()
    connection, before = raw_replica(server, "PSYNC", "?", -1)
    with connection:
        write(server.client_address, "kept")
        offset = int(info(server.client_address)["master_repl_offset"])
    server.kill()
    expect_equal(env.run("recover", "--yes", server.data).returncode, 0, "the recovery")
    cluster.start()
    connection, after = raw_replica(server, "PSYNC", before, offset + 1)
    connection.close()
    expect(after != before, "a new id", after)
    expect_equal(syncs(server), (1, 0), "full and partial syncs")


def follow_by_hand(old: str, server: Server) -> resp.Connection:
    """Connects to Redis as `kvapp migrate` does, with the server's port as its own."""
    link = resp.Connection(old)
    link.ask("REPLCONF", "listening-port", server.client_address.split(":")[1])
    link.send(resp.encode("PSYNC", "?", -1))
    wait_until(lambda: "state=online" in info(old).get("slave0", ""), 10, "the copy")
    return link


def hand_over(server: Server, replid: str, offset: int) -> bytes:
    """Returns the reply to PSYNC with FAILOVER, without the newlines that a slow server sends."""
    with resp.Connection(server.client_address) as redis:
        redis.send(resp.encode("PSYNC", replid, offset + 1, "FAILOVER"))
        with redis.socket.makefile("rb") as lines:
            return next(filter(None, map(bytes.strip, lines)))


def move_link(server: Server, position: str) -> None:
    with resp.Connection(server.client_address) as redis:
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old", "RESET")
        expect_equal(redis.ask("KV.FOLLOW", "AT", "old", epoch, "", position), b"OK", "the link")


@case()
def redis_hands_over_with_failover_only_at_the_position_of_the_link(env: Environment) -> None:
    cluster = env.cluster()
    server = cluster.followers()[0]
    quiet = ["--repl-diskless-sync", "no", "--repl-ping-replica-period", "1000"]
    with redis_server(env, *quiet) as old, follow_by_hand(old, server) as link:
        resp.ask(old, "PUBLISH", "channel", "moves the offset")
        replid, offset = info(old)["master_replid"], int(info(old)["master_repl_offset"])
        link.send(resp.encode("REPLCONF", "ACK", offset))

        move_link(server, f"{replid} {offset - 1} 0")
        reply = hand_over(server, replid, offset)
        expect(b"would lose writes" in reply, "a link that lags", reply)
        expect(b"READONLY" in resp.ask(server.client_address, "SET", "a", 1), "a write")

        move_link(server, f"{replid} {offset} 0")
        expect_equal(resp.ask(old, "FAILOVER", "TO", *server.client_address.split(":")), b"OK")
        wait_until(lambda: info(old).get("master_link_status") == "up", 10, "the handover")
        expect_equal(resp.ask(server.client_address, "KV.FOLLOWING"), [], "links")
        write(server.client_address, "after")
        expect_copy(old, server)
        expect_equal(syncs(server), (0, 1), "full and partial syncs")
        reply = hand_over(cluster.wait_leader(), replid, offset)
        expect_equal(reply, b"+CONTINUE " + info(old)["master_replid"].encode(), "a second attempt")


@case()
def redis_cli_fetches_keys_or_only_functions(env: Environment) -> None:
    server = env.cluster().followers()[0]
    write(server.client_address, "saved")
    with resp.Connection(server.client_address) as redis:
        redis.ask("FUNCTION", "LOAD", LIBRARY)
        redis.ask("SET", "large", random.randbytes(3_000_000))
    host, port = server.client_address.split(":")
    for option, wanted in ("--rdb", contents(server.client_address)), ("--functions-rdb", {}):
        subprocess.run(["redis-cli", "-h", host, "-p", port, option, "dump.rdb"], cwd=env.folder,
                       check=True, capture_output=True, timeout=20)
        with redis_server(env) as loaded:
            wait_until(lambda address=loaded: info(address)["loading"] == "0", 10, "the load")
            expect(contents(loaded) == wanted, "the keys of " + option)
            expect_equal(len(resp.ask(loaded, "FUNCTION", "LIST")), 1, "libraries")
    formats = {("version", "8.1.0"): b"REDIS0010", ("version", "9.0.0"): b"VALKEY080",
               ("capa", "rdb-channel-repl"): b"REDIS0012"}
    for option, magic in formats.items():
        with resp.Connection(server.client_address) as redis:
            redis.ask("REPLCONF", "rdb-only", 1, "rdb-filter-only", "", *option)
            redis.send(b"SYNC\r\n")
            size, file = redis.socket.makefile("rb").read().lstrip().split(b"\r\n", 1)
        expect_equal((size, file[:9]), (b"$%d" % len(file), magic), "the file for %s %s" % option)
    expect_equal(info(server.client_address)["repl_backlog_active"], "0", "the stream")


@case()
def a_slow_replica_is_dropped_and_repeated_copies_are_delayed(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--repl-backlog-size", "64K"]).wait_leader()
    with resp.Connection(server.client_address) as redis:
        redis.ask("CONFIG", "SET", "client-output-buffer-limit", "replica 1mb 0 0")

        def is_dropped() -> bool:
            redis.pipeline([("SET", "key", b"x" * 100_000)] * 8)
            fields = info(server.client_address)
            expect(int(fields["repl_backlog_histlen"]) < 2_200_000, "a bounded backlog", fields)
            return fields["connected_slaves"] == "0"

        replid = "?"
        for is_delayed in False, True:
            connection, replid = raw_replica(server, "PSYNC", replid, 1)
            with connection:
                wait_until(is_dropped, 20, "the replica is dropped")
            expect_equal("delaying the next one by 1 s" in server.log(), is_delayed, "the delay")
    expect("too far behind" in server.log(), "the log says why")
    raw_replica(server, "PSYNC", replid, 1)[0].close()
    expect_equal(syncs(server), (3, 0), "full and partial syncs")


@case(timeout=60)
def a_write_above_the_buffer_limit_needs_no_full_sync(env: Environment) -> None:
    cluster = env.cluster(arguments=["--repl-backlog-size", "64K"])
    first, second = cluster.wait_leader(), cluster.followers()[0]
    for server in cluster.servers:
        resp.ask(server.client_address, "CONFIG", "SET", "client-output-buffer-limit",
                 "replica 1mb 0 0")
    large = random.randbytes(3_000_000)
    resp.ask(first.client_address, "SET", "copied", large, "EX", 1000)
    with redis_server(env) as replica:
        replicate(replica, first)
        expect_copy(replica, first)
        for request in ("SET", "string", large), ("RPUSH", "list", large, large):
            resp.ask(first.client_address, *request)
            expect_copy(replica, first)
        expect_equal(syncs(first), (1, 0), "full and partial syncs")
        wait_until(lambda: int(info(first.client_address)["repl_backlog_histlen"]) < 1_000_000, 10,
                   "the large writes are freed")

        resp.ask(second.client_address, "DBSIZE")
        expect("too large for the replication stream" in second.log(), "a server without replicas")
        wait_until(lambda: info(second.client_address)["repl_backlog_active"] == "1", 15,
                   "a checkpoint tells it the offset")
        expect_copy(replica, first)
        replicate(replica, second)
        write(first.client_address, "last")
        expect_copy(replica, second)
        expect_equal(syncs(second), (0, 1), "full and partial syncs there")


def limit_memory(server: Server, more: int) -> None:
    """Limits the address space, and waits until the server has noticed."""
    with open("/proc/%d/statm" % server.process.pid, encoding="ascii") as file:
        limit = int(file.read().split()[0]) * resource.getpagesize() + more
    resource.prlimit(server.process.pid, resource.RLIMIT_AS, (limit, resource.RLIM_INFINITY))
    time.sleep(1.5)  # A server reads its limits once a second.


@case(timeout=60)
def a_full_server_sends_copies_and_never_skips_a_write(env: Environment) -> None:
    server = env.cluster(size=1, binary=env.release).wait_leader()
    with redis_server(env) as replica, resp.Connection(server.client_address) as redis:
        # The bitmap takes no memory, but must be sent whole to replace a hash with an expiry.
        redis.ask("SETBIT", "sparse", 8 * 40_000_000, 1)
        redis.ask("HSET", "target", "field", 1)
        limit_memory(server, 64 << 20)
        keys = 0
        while redis.ask("SET", keys, random.randbytes(200_000)) == b"OK":
            keys += 1
        replicate(replica, server)
        wait_until(lambda: resp.ask(replica, "DBSIZE") == keys + 2, 20, "the copy")
        # Redis 7.0 ignores HPEXPIREAT in the stream, but cannot load a newer full sync.
        declare = "KV.FOLLOW", "RECORD", "", "replica:" + replica
        expect_equal(redis.ask(*declare, "field-ttl"), b"OK")
        expect_equal(redis.ask("HEXPIRE", "target", 1000, "FIELDS", 1, "field"), [1])
        wait_until(lambda: info(replica)["unexpected_error_replies"] == "1", 20, "HPEXPIREAT")
        expect_equal(redis.ask(*declare, ""), b"OK")

        before = info(server.client_address)["master_replid"]
        expect_equal(redis.ask("RENAME", "sparse", "target"), b"OK")
        expect(info(server.client_address)["master_replid"] != before,
               "a rollback would not take the replica for complete")
        expect("too large for the replication stream" in server.log(), "the log says why")
        wait_until(lambda: resp.ask(replica, "BITPOS", "target", 1) == 8 * 40_000_000, 20,
                   "the second copy")


@case()
def a_replica_connects_with_tls(env: Environment) -> None:
    authority = Authority(env.folder)
    pem = authority.sign("server")
    cluster = env.cluster(size=1, arguments=["--tls", "allow", "--tls-cert", pem])
    server = cluster.wait_leader()
    resp.ask(server.client_address, "SET", "copied", random.randbytes(3_000_000))
    with redis_server(env, "--tls-replication", "yes", "--tls-ca-cert-file", authority.path,
                      "--tls-cert-file", pem, "--tls-key-file", pem) as replica:
        replicate(replica, server)
        expect_copy(replica, server)
        resp.ask(server.client_address, "SET", "streamed", random.randbytes(3_000_000))
        expect_copy(replica, server)


@case()
def a_replica_needs_its_commands_and_all_keys(env: Environment) -> None:
    audit = os.path.join(env.folder, "audit.log")
    server = etcd.cluster(env, size=1, arguments=["--audit", audit]).wait_leader()
    etcd.post(server, "kv/put", {"key": b"copied", "value": b"not for replicas"})
    address = server.client_address
    refused = [("+@all ~some:*", "SYNC"), ("+@all ~some:*", "PSYNC ? -1"),
               ("+@all %W~*", "PSYNC ? -1"), ("+@all -sync ~*", "PSYNC ? -1"),
               ("+@all -@admin ~*", "SYNC"), ("+psync +sync ~*", f"PSYNC {'0' * 40} 1 FAILOVER")]
    for rules, request in refused:
        resp.ask(address, "ACL", "SETUSER", "other", "reset", "on", ">secret", *rules.split())
        with resp.Connection(address) as redis:
            redis.ask("AUTH", "other", "secret")
            expect(redis.ask(*request.split()).startswith(b"NOPERM"), rules, request)
    resp.ask(address, *"ACL SETUSER replica on >secret +ping +replconf +psync +sync %R~*".split())
    with redis_server(env, "--masteruser", "replica", "--masterauth", "secret") as replica:
        replicate(replica, server)
        expect_copy(replica, server)
        etcd.post(server, "kv/put", {"key": b"streamed", "value": b"not for replicas"})
        write(address, "permitted")
        expect_copy(replica, server)
        expect_equal([name for name in info(replica) if name.startswith("db")], ["db0", "db3"],
                     "the replica's databases")
        expect(b"flags=S" in resp.ask(address, "CLIENT", "LIST", "TYPE", "replica"), "CLIENT LIST")
        resp.ask(address, "ACL", "SETUSER", "replica", "resetkeys", "~some:*")
        wait_until(lambda: info(replica)["master_link_status"] == "down", 10, "the disconnection")
    with open(audit, encoding="utf-8") as file:
        records = [json.loads(line) for line in file]
    expect_equal([record["user"] for record in records if record["event"] == "replica"],
                 ["replica"], "the audit log")


def cluster_with_change_stream(env: Environment) -> tuple[Cluster, str]:
    cluster = env.cluster(size=1)
    (address,) = cluster.client_addresses
    expect_equal(resp.ask(address, "CONFIG", "SET", "changes-stream", "changes"), b"OK")
    return cluster, address


@case(timeout=60)
def a_cluster_with_a_change_stream_migrates_and_rolls_back(env: Environment) -> None:
    cluster, address = cluster_with_change_stream(env)
    redis = Redis(env)
    write(redis.address, "before")
    resp.ask(address, "SET", "changes", "no stream")
    Migrate(env, cluster, redis.url).expect_exit(1, "not empty")
    resp.ask(address, "DEL", "changes")
    migrate = Migrate(env, cluster, redis.url).wait_for("caught up")
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0, " 0 differ")
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0)
    migrate.expect_exit(0)
    expect_equal(resp.ask(address, "XGROUP", "CREATE", "changes", "group", 0), b"OK")
    write(address, "after")
    Migrate(env, cluster, redis.url, "--roll-back").wait_for("caught up")
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0, " 0 differ")


@case(timeout=60)
def a_standby_site_keeps_its_own_change_stream(env: Environment) -> None:
    _, first = cluster_with_change_stream(env)
    standby, second = cluster_with_change_stream(env)
    url = "redis://" + first
    resp.ask(second, "XGROUP", "CREATE", "changes", "group", 0)
    write(first, "copied")
    Migrate(env, standby, url).wait_for("caught up")
    write(first, "streamed")
    resp.ask(first, "DEL", "changes")
    Migrate(env, standby, url, "--verify").expect_exit(0, " 0 differ")
    expect_equal(len(resp.ask(second, "XINFO", "GROUPS", "changes")), 1, "the standby's groups")
    resp.ask(first, "CONFIG", "SET", "changes-stream", "")
    resp.ask(first, "DEL", "changes")
    Migrate(env, standby, url, "--verify").expect_exit(0, " 0 differ")


if __name__ == "__main__":
    run()
