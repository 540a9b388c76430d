"""Cluster-wide settings: by option, file, environment and client, and what wins after a restart."""

import os
import re
import signal
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Server
from tap import case, expect, expect_equal, release_of, run, wait_until

# name: (as written, as shown)
SETTINGS = {
    "maxmemory": ("8gb", "8589934592"), "maxmemory-policy": ("allkeys-LRU", "allkeys-lru"),
    "maxmemory-samples": ("7", "7"), "lfu-log-factor": ("3", "3"), "lfu-decay-time": ("0", "0"),
    "notify-keyspace-events": ("Ex", "xE"), "changes-stream": ("log", "log"),
    "changes-stream-length": ("50", "50"), "search-default-dialect": ("2", "2"),
    "search-timeout": ("900", "900"), "redis-compatibility": ("7.0", "7.0"),
    "json-empty-documents": ("keep", "keep"), "check-slots": ("count", "count"),
    "direct-port-offset": ("3000", "3000"),
}
REDIS_CONF = """# Redis configuration file
bind 0.0.0.0 -::1
port 6380
timeout 300
loglevel notice
save 900 1
requirepass a=secret
maxmemory 1gb
maxmemory 256mb
notify-keyspace-events ""
hz 10
"""


def write(env: Any, name: str, text: str) -> str:
    path = os.path.join(env.folder, name)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    return path


def setting(server: Server, name: str) -> str:
    return resp.ask(server.client_address, "CONFIG", "GET", name)[1].decode()


def wait_for_log(server: Server, text: str, count: int = 1) -> None:
    wait_until(lambda: server.log().count(text) >= count, 15, "the log says %r" % text)


def can_log_in(server: Server, *words: str) -> bool:
    return resp.ask(server.client_address, "AUTH", *words) == b"OK"


@case(timeout=60)
def each_setting_comes_from_an_option_a_file_or_a_client(env: Any) -> None:
    pairs = [(name, written) for name, (written, _) in SETTINGS.items()]
    path = write(env, "kvapp.conf", "".join("%s = %s\n" % pair for pair in pairs))
    for arguments in (["--%s=%s" % pair for pair in pairs], ["--config", path], []):
        cluster = env.cluster(size=1, arguments=arguments)
        if not arguments:
            done = env.client(cluster, stdin="".join("config set %s %s\n" % pair for pair in pairs))
            expect_equal(done.stdout.count(b"OK, for the whole cluster"), len(pairs), done)
        listed = env.json(cluster, "config", "get")["servers"][0]["options"]
        for name, (_, shown) in SETTINGS.items():
            expect_equal((setting(cluster.servers[0], name), listed[name]), (shown, shown), name)


@case(timeout=60)
def the_first_refusal_after_a_fast_fill_says_what_the_keys_take(env: Any) -> None:
    cluster = env.cluster(size=1, arguments=["--maxmemory", "40mb"], binary=release_of(env))
    server = cluster.wait_leader()
    wait_until(lambda: setting(server, "maxmemory") == str(40 << 20), 10, "the limit")
    with resp.Connection(server.client_address) as connection:
        replies = (connection.ask("SET", "key%d" % i, b"x" * 200000) for i in range(250))
        refusal = next(reply for reply in replies if reply != b"OK")
        stored_mib = connection.ask("DBSIZE") * 200000 / 2**20
    reported = re.search(rb"keys use ([\d.]+) MiB", refusal)
    expect(reported and 1 < stored_mib < float(reported[1]) + 1, "the keys' size", refusal)
    expect(refusal.endswith(b"For a cache, set maxmemory-policy"), "the hint", refusal)


@case(timeout=60)
def the_newer_change_wins(env: Any) -> None:
    path = write(env, "kvapp.conf", "maxmemory-policy = allkeys-lru\nchanges-stream = log\n")
    cluster = env.cluster(arguments=["--config", path])
    leader = cluster.wait_leader()
    follower = next(server for server in cluster.servers if server is not leader)
    wait_until(lambda: setting(follower, "maxmemory-policy") == "allkeys-lru", 10, "a cache")
    env.json(cluster, "config", "set", "maxmemory-policy", "volatile-ttl")
    env.json(cluster, "snapshot")
    follower.terminate()
    follower.start()
    wait_for_log(follower, 'maxmemory-policy = "allkeys-lru" has no effect')
    expect_equal(setting(leader, "maxmemory-policy"), "volatile-ttl", "after a restart")
    follower.terminate()
    follower.start("--maxmemory-policy", "allkeys-lfu")
    wait_until(lambda: setting(leader, "maxmemory-policy") == "allkeys-lfu", 10, "a new option")
    write(env, "kvapp.conf", 'changes-stream = ""\n')
    leader.process.send_signal(signal.SIGHUP)
    wait_until(lambda: setting(follower, "changes-stream") == "", 10, "a reloaded file")
    expect_equal(setting(leader, "maxmemory-policy"), "allkeys-lfu", "after its line was removed")
    with resp.Connection(follower.client_address) as connection:
        for value in (b"4", b"6") * 5:
            expect_equal(connection.ask("CONFIG", "SET", "maxmemory-samples", value), b"OK")
            expect_equal(connection.ask("CONFIG", "GET", "maxmemory-samples")[1], value)


@case(timeout=60)
def a_configured_password_protects_the_first_connection(env: Any) -> None:
    path = write(env, "password", "first secret\n")
    cluster = env.cluster(arguments=["--requirepass-file", path], start=False)
    first = cluster.start(wait=False).servers[0]
    wait_for_log(first, "serving clients")
    early = resp.ask(first.client_address, "SET", "key", "early")
    expect(isinstance(early, resp.Error), "a stranger is refused before the first election", early)
    wait_until(lambda: can_log_in(first, "first secret"), 15, "a login")
    expect(b"NOAUTH" in resp.ask(first.client_address, "GET", "key"), "a stranger is refused")
    wait_until(lambda: any("now applies" in server.log() for server in cluster.servers), 15,
               "the cluster has the password")
    done = env.run("client", "--cluster", cluster.text, "--password-file", path, "config", "set",
                   "requirepass", "-x", stdin="second secret\n")
    expect_equal(done.returncode, 0, done)
    first.terminate()
    first.start()
    wait_for_log(first, "has no effect")
    expect(can_log_in(first, "second secret"), "a restart keeps the client's password")
    expect(not can_log_in(first, "first secret"), "the old password is gone")
    expect(not any("secret" in server.log() for server in cluster.servers), "no log has one")


@case()
def only_those_who_may_change_users_may_configure_the_cluster(env: Any) -> None:
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    rules = " on \n>password \n  \n\t+@all\u00a0\r\n-acl\n"
    expect_equal(env.client(cluster, "acl", "setuser", "app", "-x", stdin=rules).returncode, 0)
    with resp.Connection(server.client_address) as connection:
        expect_equal(connection.ask("AUTH", "app", "password"), b"OK", "spaces around rules")
        expect(b"NOPERM" in connection.ask("KV.CONFIGURE", "requirepass", "nopass"), "refused")
    for value in ("plain", "#" + "x" * 64):
        reply = resp.ask(server.client_address, "KV.CONFIGURE", "requirepass", value)
        expect(isinstance(reply, resp.Error), value, reply)


@case()
def wrong_values_are_refused_wherever_they_come_from(env: Any) -> None:
    for words, variables, text in (
            (["--maxmemory", "lots"], {}, b"such as 256mb"),
            ([], {"KVAPP_NOTIFY_KEYSPACE_EVENTS": "Q"}, b"KVAPP_NOTIFY_KEYSPACE_EVENTS"),
            (["--requirepass-file", write(env, "empty", "\n")], {}, b"--requirepass-file"),
            (["--appendonly", "yes"], {}, b"every acknowledged write is on disk"),
            (["--maxclients=5"], {}, b"use --clients-max")):
        done = env.run("server", "--data-dir", os.path.join(env.folder, "data"), *words,
                       environment=variables)
        expect(done.returncode == 2 and text in done.stderr, text, done)
    cluster = env.cluster(size=1)
    for words in (["maxmemory-policy", "lru"], ["maxmemory", "1gb", "--node-id", "1"]):
        expect_equal(env.client(cluster, "config", "set", *words).returncode, 2, words)


@case()
def the_size_of_arguments_can_be_lowered(env: Any) -> None:
    server = env.cluster(size=1).servers[0]
    for size in ("512mb", "1mb"):
        expect_equal(resp.ask(server.client_address, "CONFIG", "SET", "proto-max-bulk-len", size,
                              "protected-mode", "NO"), b"OK", size)
    with resp.Connection(server.client_address) as connection:
        connection.send(b"*2\r\n$4\r\nECHO\r\n$1048577\r\n")
        expect(b"invalid bulk length" in connection.receive(), "a larger argument is refused")


@case()
def a_redis_conf_is_translated(env: Any) -> None:
    path = write(env, "redis.conf", REDIS_CONF)
    done = env.run("server", "--config", path)
    message = done.stderr.decode()
    expect(done.returncode == 2 and "secret" not in message, "the server exits", done)
    lines = [line.strip() for line in message.splitlines()[1:]]
    for wanted in ("listen = 0.0.0.0:5380", "client-timeout = 300s", "log-level = info",
                   "maxmemory = 256mb", 'notify-keyspace-events = ""', "# no equivalent: hz"):
        expect(wanted in lines, wanted, message)
    done = env.run("config", "check", write(env, "kvapp.conf", "\n".join(lines)))
    expect_equal((done.returncode, done.stderr), (0, b""), "the check of the listed lines")
    done = env.run("config", "check", write(env, "mixed.conf", "io = auto\nmaxclients 5\n"))
    expect(b'mixed.conf:2: missing "=": write "clients-max = 5"' in done.stderr, "a line", done)


@case()
def the_environment_configures_a_cache(env: Any) -> None:
    server = env.cluster(size=1, start=False).servers[0]
    server.start(environment={
        "KVAPP_MAXMEMORY_POLICY": "allkeys-lru", "KVAPP_REQUIREPASS": "'as it is\n",
        "KVAPP_PASSWORD": "for clients",
        "KVAPP_SERVICE_HOST": "10.0.0.1", "KVAPP_PORT_9080_TCP": "tcp://10.0.0.1:9080",
        "KVAPP_HTTP_HOST": "no"})
    wait_for_log(server, "now applies", 2)
    with resp.Connection(server.client_address) as connection:
        expect_equal(connection.ask("AUTH", "'as it is"), b"OK", "the password")
        expect_equal(connection.ask("CONFIG", "GET", "maxmemory-policy")[1], b"allkeys-lru")
    expect(not any("WARN" in line and "KVAPP_" in line for line in server.log().splitlines()),
           "no variable gets a warning", server.log())


run()
