"""The record of who did what (--audit): which events it has, with their outcome, and its file."""

import hashlib
import json
import os
import re
import sys
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment
from tap import case, expect, expect_equal, run, wait_until


def read(cluster, path):
    """Returns the events without the facts that differ from run to run. Servers write the last ones
    before they end."""
    cluster.stop()
    return events_of(path)


def events_of(path):
    with open(path, encoding="utf-8") as file:
        events = [json.loads(line) for line in file]
    for event in events:
        expect(event.pop("time").endswith("Z"), "a time", event)
        expect(event.pop("address").startswith("127.0.0.1:"), "the client's address", event)
        if event.get("user") == "default":
            del event["user"]
    return events


def written(events):
    """Returns command, key and whether it succeeded of each write."""
    return [(event["command"], event.get("key"), "revision" in event)
            for event in events if event["event"] == "write"]


def page(server):
    """The page for Prometheus."""
    with urllib.request.urlopen("http://%s/metrics" % server.http_address, timeout=10) as answer:
        return answer.read().decode()


@case()
def it_has_the_writes_of_all_clients_to_the_named_keys(env):
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(arguments=("--audit", path, "--audit-keys", "user:*,session"))
    follower = cluster.followers()[0]
    with resp.Connection(follower.client_address) as redis:
        redis.ask("SET", "user:1", "a")
        redis.ask("SET", "other", "a")
        redis.ask("GET", "user:1")
        redis.ask("SET", "user:1", "b", "NX")
        redis.ask("HSET", "session\r\n\"1\"", "field", "value")
        redis.ask("MULTI")
        redis.ask("RENAME", "user:1", "user:2")
        redis.ask("DEL", "user:1", "other")
        redis.ask("EXEC")
        redis.ask("EVAL", "redis.call('SET', KEYS[1], 1)", 2, "user:4", "other")
        redis.ask("FLUSHDB")
    env.client(cluster, "put", "user:3", "c")
    events = read(cluster, path)
    expect_equal(written(events),
                 [("put", "user:1", True), ("hset", "session\r\n\"1\"", True),
                  ("rename", "user:1", True), ("rename", "user:2", True),
                  ("script", "user:4", True), ("clear", None, True),
                  ("put", "user:3", True)], "writes")
    expect_equal({event["node"] for event in events[:-1]}, {follower.id},
                 "the server that was asked")


@case()
def each_write_of_a_pipeline_has_its_own_outcome(env: Environment) -> None:
    """The leader runs a pipeline with transactions or scripts as a whole."""
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(size=1, arguments=("--audit", path, "--audit-keys", "*"))
    commands = ["SET a 1", "MULTI", "KV.FENCE a 0", "DEL a", "EXEC", "MULTI", "KV.FENCE b 0",
                "SET b 1", "EXEC", "HSET a f v", "EVAL return(redis.call('INCR',KEYS[1])) 1 c"]
    with resp.Connection(cluster.client_addresses[0]) as redis:
        redis.send(b"".join(resp.encode(*command.split()) for command in commands))
        replies = [redis.receive() for _ in commands]
        revision = redis.ask("KV.REVISION", "b")
    expect_equal([replies[4], replies[-1]], [None, 1], "the failed transaction and the script")
    events = read(cluster, path)
    expect_equal(written(events), [("put", "a", True), ("put", "b", True), ("hset", "a", False),
                                   ("script", "c", True)], "writes")
    expect_equal(events[1]["revision"], revision, "the revision")


@case()
def it_has_changes_of_options_and_members(env):
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(size=1, arguments=("--audit", path))
    with resp.Connection(cluster.client_addresses[0]) as redis:
        redis.ask("CONFIG", "SET", "slowlog-max-len", "5")
        redis.ask("SET", "user:1", "a")
    env.client(cluster, "config", "set", "priority", "3")
    env.client(cluster, "config", "set", "data-dir", "elsewhere")
    env.client(cluster, "member", "add", "4=127.0.0.1:9")
    events = read(cluster, path)
    expect("revision" in events[-1], "the change has its log index", events[-1])
    del events[-1]["revision"]
    expect_equal(events, [
        {"node": 1, "event": "option", "name": "slowlog-max-len", "value": "5"},
        {"node": 1, "event": "option", "name": "priority", "value": "3"},
        {"node": 1, "event": "option", "name": "data-dir", "value": "elsewhere",
         "error": events[2]["error"]},
        {"node": 1, "event": "members", "change": "add 4 at 127.0.0.1:9"}], "events")


@case()
def it_has_users_logins_and_refusals(env):
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(size=1, arguments=("--audit", path))
    with resp.Connection(cluster.client_addresses[0]) as redis:
        redis.ask("ACL", "SETUSER", "alice", "on", ">secret", "~a*", "+get", "+@connection")
        redis.ask("AUTH", "alice", "guess")
        redis.ask("AUTH", "alice", "secret")
        redis.ask("SET", "a", "1")
        redis.ask("GET", "b")
    env.run("client", "--cluster", cluster.servers[0].address, "--user", "alice", "put", "a", "1",
            environment={"KVAPP_PASSWORD": "secret"})
    env.client(cluster, "acl", "deluser", "alice", "bob")
    events = read(cluster, path)
    expect("secret" not in str(events), "no password", events)
    for event in events:
        event.pop("revision", None)
        event.pop("node")
    alice = {"user": "alice"}
    expect_equal(events, [
        {"event": "user", "command": "acl|setuser", "name": "alice"},
        {"event": "login", "name": "alice", "error": events[1]["error"]},
        {"event": "login", "name": "alice"},
        {"event": "refusal", **alice, "kind": "command", "name": "set"},
        {"event": "refusal", **alice, "kind": "key", "name": "b"},
        {"event": "login", "name": "alice"},
        {"event": "refusal", **alice, "kind": "command", "name": "set"},
        {"event": "user", "command": "acl|deluser", "name": "alice"},
        {"event": "user", "command": "acl|deluser", "name": "bob"}], "events")


@case()
def a_command_that_failed_has_its_error(env):
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(size=1, arguments=("--audit", path, "--audit-keys", "*"))
    with resp.Connection(cluster.client_addresses[0]) as redis:
        redis.ask("SET", "a", "text")
        redis.ask("LPUSH", "a", "1")
        redis.pipeline([("LPUSH", "a", "1"), ("LPUSH", "b", "1")])
        redis.ask("ACL", "DELUSER", "default")
        redis.ask("ACL", "SETUSER", "default", "<secret")
    errors = [event.get("error", "") for event in read(cluster, path)]
    expect_equal([error.split(" ")[0] for error in errors],
                 ["", "WRONGTYPE", "WRONGTYPE", "", "ERR", "ERR"], "errors")
    expect(hashlib.sha256(b"secret").hexdigest() not in errors[-1], "no hash", errors[-1])


@case()
def a_refused_login_is_not_repeated(env):
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(size=1, arguments=("--audit", path))
    resp.ask(cluster.client_addresses[0], "CONFIG", "SET", "requirepass", "secret")
    done = env.run("client", "--cluster", cluster.text, stdin=b"get a\nget b\n",
                   environment={"KVAPP_PASSWORD": "wrong"})
    expect(done.returncode == 3 and b"name or password is wrong" in done.stderr + done.stdout,
           "the shell says why it ends", done)
    logins = [event for event in read(cluster, path) if event["event"] == "login"]
    expect(len(logins) == 1 and "error" in logins[0], "one login", logins)


def wait_for_lines(path, count):
    wait_until(lambda: os.path.exists(path) and len(events_of(path)) == count, 10,
               "%d lines" % count)


def keys_of(path):
    return [event["key"] for event in events_of(path)]


@case()
def its_file_may_be_renamed_and_no_line_is_lost_on_a_full_disk(env):
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(size=1, arguments=("--audit", path, "--audit-keys", "*"))
    server = cluster.servers[0]
    with resp.Connection(cluster.client_addresses[0]) as redis:
        redis.ask("SET", "a", "1")
        wait_for_lines(path, 1)
        os.rename(path, path + ".1")
        redis.ask("SET", "b", "1")
        wait_for_lines(path, 1)
        expect_equal((keys_of(path + ".1"), keys_of(path)), (["a"], ["b"]), "both files")
        expect_equal(os.stat(path).st_mode & 0o777, 0o600, "its mode")
        os.unlink(path)
        os.symlink("/dev/full", path)
        for key in "cde":
            expect_equal(redis.ask("SET", key, "1"), b"OK", "the server goes on")
        wait_until(lambda: "cannot be written: No space left on device" in server.log(), 10, "why")
        os.unlink(path)
        wait_for_lines(path, 3)
        expect_equal(keys_of(path), ["c", "d", "e"], "in their order")
        wait_until(lambda: "is being written again" in server.log(), 10, "the end in the log")


@case()
def a_pipe_that_nobody_reads_stops_no_server(env):
    path = os.path.join(env.folder, "pipe")
    os.mkfifo(path)
    cluster = env.cluster(size=1, arguments=("--audit", path, "--audit-keys", "*"))
    server = cluster.servers[0]
    key = "k" * 4000
    with resp.Connection(cluster.client_addresses[0]) as redis:
        for _ in range(10):
            redis.pipeline([("SET", key, "1")] * 100)
        wait_until(lambda: b"audit_waits: " in env.client(cluster, "health").stdout, 10, "health")
        missing = int(re.search(r'^kvapp_lines_missing_total{of="audit"} (\d+)', page(server),
                                re.MULTILINE)[1])
        expect(0 < missing < 1000, "not all are missing", missing)
        with open(path, encoding="utf-8") as file:
            events = [json.loads(file.readline()) for _ in range(1000 - missing + 1)]
            expect_equal([event["event"] for event in events],
                         ["write"] * (1000 - missing) + ["gap"], "the gap is at its place")
            expect_equal(events[-1]["lines"], missing, "its size")
            wait_until(lambda: "%d lines have been dropped" % missing in server.log(), 10, "log")
        redis.pipeline([("SET", key, "1")] * 100)
    expect_equal(server.terminate(), 0, "exit status with an unread pipe")


@case()
def a_minus_sends_it_to_standard_output(env):
    cluster = env.cluster(size=1, arguments=("--audit", "-", "--audit-keys", "*"))
    server = cluster.servers[0]
    resp.ask(server.client_address, "SET", "planet", "earth")
    cluster.stop()
    lines = [line for line in server.log().splitlines() if line.startswith("{")]
    expect_equal([json.loads(line)["key"] for line in lines], ["planet"], "events")
    expect(not os.path.exists("-"), "there is no file of this name")


@case()
def a_file_that_cannot_be_opened_is_an_error_at_the_start(env):
    ended = env.run("server", "--bind", "127.0.0.1:1", "--data-dir", env.folder, "--audit",
                    "/nowhere/audit.log")
    expect_equal(ended.returncode, 1, "exit status")
    expect(b"/nowhere/audit.log: No such file or directory" in ended.stderr, "cause", ended.stderr)


if __name__ == "__main__":
    run()
