"""`kvapp client` and `kvapp bench` cover all shards from any address, or say that they cannot."""

import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Timer
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment, Server
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until
from terminal import Terminal


class Client:
    """Runs `kvapp client` with a value of --cluster."""

    def __init__(self, env: Environment, cluster: str, *options: str) -> None:
        self.env, self.options = env, ["--cluster", cluster, *options]

    def run(self, *words: str, status: int = 0, stdin: str = "") -> tuple[str, str]:
        done = self.env.run("client", *self.options, *words, stdin=stdin, timeout=60)
        expect(done.returncode == status, f"the status is not {status}", words, done)
        return done.stdout.decode(), done.stderr.decode()

    def out(self, *words: str) -> str:
        return self.run(*words)[0]

    def json(self, *words: str, status: int = 0) -> Any:
        return json.loads(self.run("--json", *words, status=status)[0])

    def refuses(self, *words: str, because: str) -> None:
        out, error = self.run(*words, status=2)
        expect(out == "" and because in error, "wrong refusal", words, out, error)


def start(env: Environment, count: int = 3) -> tuple[Shards, Client]:
    """Returns a client that knows only the last shard."""
    shards = Shards(env, count).start()
    return shards, Client(env, shards.clusters[-1].text)


@case(timeout=60)
def administration_covers_all_shards_from_one_address(env: Environment) -> None:
    shards, client = start(env, 2)
    addresses = [cluster.servers[0].address for cluster in shards.clusters]
    client.run("put", shards.key_of(0), "v")
    status = client.json("status")["shards"]
    expect_equal([(one["shard"], one["members"][0]["address"], one["members"][0]["keys"])
                  for one in status], [(0, addresses[0], 1), (1, addresses[1], 0)])
    expect_equal(client.json("--shard", "0", "status")["members"][0]["address"], addresses[0])
    expect_equal(client.out("health"), "Shards 0-1: OK, the shard serves reads and writes\n")
    listed = client.json("shard", "list")["shards"]
    expect_equal([(one["state"], one["slots"], one["leader"], one["keys"]) for one in listed],
                 [("serving", [[0, 8191]], 1, 1), ("serving", [[8192, 16383]], 1, 0)])
    expect(all(one["memory_bytes"] > 0 for one in listed), "no memory", listed)
    expect(re.search(r"1 +serving +8192-16383 +0 .* 1 of 1", client.out("shard", "list")), "no row")
    expect(f"{addresses[1]} is the leader" in client.out("--shard", "1", "shard", "list"),
           "no members")
    client.run("config", "set", "log-level", "warn")
    expect_equal(client.out("config", "set", "maxmemory", "200mb"), "OK, for the whole cluster\n")
    for number in range(2):
        expect_equal(shards.ask(number, "CONFIG", "GET", "log-level")[1], b"warn")
        expect_equal(shards.ask(number, "CONFIG", "GET", "maxmemory")[1], b"209715200")
    client.run("snapshot")
    expect(all(server.snapshots() for server in shards.servers), "a shard has no snapshot")
    for words in (["member", "list"], ["upgrade"], ["upgrade", "finish"]):
        expect_equal([one["shard"] for one in client.json(*words)["shards"]], [0, 1])


@case(timeout=180)
def sixteen_shards_fit_a_terminal_and_their_problems_show(env: Environment) -> None:
    shards = Shards(env, 16)
    large = shards.clusters[1] = env.witness_cluster(start=False, arguments=["--shard", "1"])
    client = Client(env, shards.start().text)
    for number in range(16):
        shards.ask(number, "SET", shards.key_of(number, "user:"), "x" * (100 + number))

    def show(*words: str, status: int = 0) -> str:
        return "".join(client.run(*words, status=status))

    wait_until(lambda: show("health") == "Shards 0-15: OK, the shard serves reads and writes\n", 30,
               "all shards are healthy")
    for words in ["status"], ["shard", "list"], ["top"]:
        lines = show(*words).splitlines()
        expect(len(lines) <= 24 and max(map(len, lines)) <= 80, "it does not fit", words, lines)
    leader, witness = large.wait_leader(), large.servers[2]
    expect(re.search(rf"(?m)^ +1 +\d+ .*\*{leader.address} .*\+{witness.address}$", show("status")),
           "the roles are missing", show("status"))
    expect("DIGEST" in show("--shard", "1", "status"), "no details")
    top = show("top")
    expect(re.match(r"17 of 17 servers and 1 witness, .* 16 keys\n", top)
           and re.search(rf"KEYS\n +115 +string +{shards.key_of(15, 'user:')}\n", top)
           and re.search(r"100% +16 +user:\n", top), "no sums", top)
    with Terminal(env, shards, env.folder, "top") as terminal:
        for _ in range(2):
            terminal.wait_for("17 of 17 servers")

    witness.kill()
    shards.clusters[7].stop()
    wanted = ["\nShards 0-6, 8-15: shard_unavailable: shard 7 ", "\nShard 1: member_away: ",
              "\nShard 7: Error: no server could be reached"]
    wait_until(lambda: all(line in show("health", status=3) for line in wanted), 30, "health")
    wanted += [f"!{witness.address}", f"!{shards.clusters[7].servers[0].address}"]
    for words, parts in [(["status"], wanted),
                         (["shard", "list"], ["2 of 3", f"{witness.address} is unreachable",
                                              "7  unreachable", "Shard 7: no server"])]:
        text = show(*words, status=3)
        expect(all(part in text for part in parts) and text.count("\n") <= 24, "it shows", text)
    top = show("top", status=3)
    expect("15 keys" in top and "Shard 7: no server" in top, "the shard is not named", top)


@case(timeout=60)
def reports_without_a_result_cover_all_shards(env: Environment) -> None:
    shards, client = start(env, 2)
    reports = [json.dumps(one) for one in client.json("top")["shards"]]
    for report, server in zip(reports, shards.servers, strict=True):
        expect(server.address in report, "the report is of another shard", report)
    expect_equal(client.run("quarantine", "void", status=1)[1].count("nothing to void"), 2)


@case(timeout=60)
def commands_for_one_shard_ask_for_it(env: Environment) -> None:
    shards, client = start(env)
    for one in (client, Client(env, shards.text)):
        for line in ("member remove 1", "member add 2=127.0.0.1:1", "leader transfer", "failover",
                     "config set log-level warn --node-id 1", "quarantine void 5", "watch",
                     "cancel 1 1", "outcome 1 1", "function dump"):
            one.refuses(*line.split(), because="--shard")
    client.refuses("--shard", "3", "member", "remove", "1", because="there is no shard 3")
    client.run("config", "set", "changes-stream", "__shard__:changes")
    client.refuses("xlen", "__shard__:changes", because="--shard")
    key = shards.key_of(1)
    client.run("put", key, "v")
    expect(key in client.out("--shard", "1", "watch", "--from", "1", "--limit", "2"), "no change")
    expect_equal(client.out("--shard", "1", "keys", "key*"), key + "\n")
    client.refuses("--shard", "0", "get", key, because="belongs to shard 1")


@case(timeout=60)
def redis_commands_go_to_the_owner_of_their_keys(env: Environment) -> None:
    shards, client = start(env)
    keys = [shards.key_of(number) for number in range(3)]
    for number, key in enumerate(keys):
        client.run("eval", "return redis.call('set', KEYS[1], 'a')", "1", key)
        expect_equal(client.out("getset", key, "1"), "a\n")
        expect(int(client.out("memory", "usage", key)) > 0, "no size")
        with shards.connect(number) as subscriber:
            subscriber.ask("SSUBSCRIBE", key)
            expect_equal(client.out("spublish", key, "hello"), "1\n")
        lines = f"watch {key} {key}\nmulti\nincr {key}\nexec\n"
        lines += lines.replace(f"incr {key}", f"eval \"return redis.call('incr',KEYS[1])\" 1 {key}")
        client.run(stdin=lines)
        expect_equal(shards.ask(number, "GET", key), b"3")
    client.refuses("eval", "return 1", "2", keys[0], keys[1], because="same hash tag")
    for line in (f"set {keys[1]} 9", f"eval return 1 {keys[1]}", "flushall"):
        out = client.run(stdin=f"multi\nset {keys[0]} 9\n{line}\nexec\n", status=2)[0]
        expect("shard" in out and "applied" in out, "no reason", out)
    expect_equal([shards.ask_owner("GET", key) for key in keys], [b"3"] * 3)
    # A script's own error is no redirection.
    script = "redis.call('incr', KEYS[1]) return redis.error_reply('MOVED 1 ' .. ARGV[1])"
    client.run("eval", script, "1", keys[0], shards.servers[0].client_address, status=2)
    expect_equal(shards.ask(0, "GET", keys[0]), b"4")


@case(timeout=60)
def commands_without_keys_cover_all_shards(env: Environment) -> None:
    shards, client = start(env)
    keys = sorted(f"key{index}" for index in range(3500))
    for number in range(3):
        with shards.connect(number) as connection:
            connection.pipeline([("SET", key, key) for key in keys if shards.owner(key) == number])
    for one in (client, Client(env, shards.text),
                Client(env, "/".join(cluster.text for cluster in shards.clusters[:2]))):
        expect_equal(one.out("list").split(), keys)
        expect_equal(sum(shard["result"] for shard in one.json("dbsize")["shards"]), len(keys))
    expect_equal(client.out("scan", "--start", keys[7], "--limit", "5"),
                 "".join(f"{key}\t{key}\n" for key in keys[7:12]))
    client.run("delete-range", "key1")
    expect_equal(client.out("list").split(), [key for key in keys if not key.startswith("key1")])
    client.run("function", "load",
               "#!lua name=one\nredis.register_function('one', function() return 1 end)")
    digest = client.json("script", "load", "return 2")["shards"][0]["result"]
    for number in range(3):
        expect_equal(client.out("fcall", "one", "1", shards.key_of(number)), "1\n")
        expect_equal(client.out("evalsha", digest, "1", shards.key_of(number)), "2\n")
    client.run("--keyspace", "2", "put", "other", "v")
    client.run("--keyspace", "2", "flushall")
    expect_equal([shards.ask(number, "DBSIZE") for number in range(3)], [0] * 3)
    client.run("--keyspace", "2", "get", "other", status=1)


@case(timeout=60)
def a_server_divides_redis_commands_among_the_shards(env: Environment) -> None:
    shards, client = start(env)
    keys = [shards.key_of(number) for number in range(3)]
    client.run("acl", "setuser", "scripts", "on", "nopass", "~*", "+eval")
    for offset in "0", "3000":  # also without a direct port
        client.run("config", "set", "direct-port-offset", offset)
        for key in keys:
            client.run("put", key, key)
        expect_equal(client.out("mget", *keys).split(), keys)
        expect_equal(sorted(client.out("keys", "*").split()), sorted(keys))
        done = env.run("client", *client.options, "--user", "scripts", "eval", "return 7", "0",
                       environment={"KVAPP_PASSWORD": "any"})
        expect_equal(done.stdout, b"7\n", done)
        expect_equal(client.out("unlink", *keys[:2]), "2\n")
        expect_equal(client.out("randomkey"), keys[2] + "\n")
    out = client.run(stdin=f"multi\nget {keys[0]}\nkeys *\nexec\n", status=2)[0]
    expect("--shard" in out, "a transaction lists the keys of one shard", out)


@case(timeout=60)
def other_keyspaces_are_in_the_first_shard(env: Environment) -> None:
    shards, client = start(env, 2)
    key = shards.key_of(1)
    client.run("put", key, "zero")
    lines = f"select 3\nput {key} a\ngetset {key} b\nswapdb 3 4\nselect 4\nlist\ndbsize\n"
    lines += f"select etcd\nput {key} c\nscan\nselect 0\nget {key}\n"
    expect_equal(client.run("--quiet", stdin=lines)[0].split(),
                 ["OK", "OK", "a", "OK", "OK", key, "1", "OK", "OK", key, "c", "OK", "zero"])
    with shards.connect(0) as connection:
        expect_equal(connection.pipeline([("SELECT", "4"), ("GET", key)])[1], b"b")
    client.run("--keyspace", "4", "flushdb")
    expect_equal(client.out("get", key), "zero\n")
    client.refuses("--shard", "1", "--keyspace", "etcd", "put", key, "d", because="in shard 0")


@case(timeout=90)
def the_other_shards_work_while_the_first_is_down(env: Environment) -> None:
    shards, client = start(env)
    shards.servers[0].kill()
    key = shards.key_of(1)
    for one in (client, Client(env, shards.text)):
        expect_equal([shard["ok"] for shard in one.json("health", status=3)["shards"]],
                     [False, True, True])
        expect_equal([shard["state"] for shard in one.json("shard", "list", status=3)["shards"]],
                     ["unreachable", "serving", "serving"])
        out, error = one.run("config", "set", "log-level", "warn", status=3)
        expect(out.count("OK, on 1 server") == 2 and "Not OK: shard 0\n" in error, "", out, error)
        lines = f"put {key} a\ngetset {key} b\nping\nacl whoami\n"
        expect_equal(one.run("--quiet", stdin=lines)[0].split(), ["OK", "a", "PONG", "default"])
        expect_equal(one.run("list", status=3)[0], "")


@case(timeout=90)
def a_failover_is_followed_and_witnesses_are_shown(env: Environment) -> None:
    shards = Shards(env, 2, 3, witness=True).start()
    client = Client(env, shards.clusters[0].text, "--timeout", "20s")
    key = shards.key_of(1)
    shards.clusters[1].wait_stored().kill()
    client.run("put", key, "a")
    expect_equal(client.out("getset", key, "b"), "a\n")
    members = client.json("shard", "list")["shards"][1]["members"]
    expect_equal(sorted(str(member["witness"]) for member in members), ["False", "None", "True"])
    out = client.out("health")
    expect("Shards 0-1: OK, the shard serves" in out, "a shard does not serve", out)
    leader = shards.await_leader(0)
    client.run("--shard", "0", "leader", "transfer")
    expect(shards.await_leader(0) is not leader, "the leader is the same")


@case(timeout=90)
def an_idle_client_finds_a_shard_whose_members_have_all_moved(env: Environment) -> None:
    shards, client = start(env, 2)
    key, old = shards.key_of(1), shards.servers[1]
    client.run("put", key, "its-value")
    with Terminal(env, shards.clusters[0], env.folder) as terminal:
        terminal.type(f"get {key}\n")
        terminal.wait_for("its-value")
        new = env.joiner(shards.clusters[1], 2, "--shard", "1")
        new.start()
        Client(env, old.address).run("--shard", "1", "member", "replace", "1", f"2={new.address}")
        old.wait()
        wait_until(lambda: new.address.encode() in resp.ask(
            shards.servers[0].client_address, "KV.SHARDS")[4], 10, "shard 0 stores the new member")
        terminal.type(f"get {key}\n")
        terminal.wait_for("its-value")


@case(timeout=60)
def a_servers_file_does_not_choose_its_shard(env: Environment) -> None:
    shards, _ = start(env, 2)
    path = os.path.join(env.folder, "kvapp.conf")
    with open(path, "w", encoding="utf-8") as file:
        file.write(f"bind = {shards.servers[1].address}\nshard = 1\n")
    done = env.run("client", "--config", path, "--json", "status")
    expect_equal([one["shard"] for one in json.loads(done.stdout)["shards"]], [0, 1])


@case(timeout=60)
def a_probe_asks_the_server_of_each_section(env: Environment) -> None:
    shards, _ = start(env, 2)
    path = os.path.join(env.folder, "kvapp.conf")
    with open(path, "w", encoding="utf-8") as file:
        file.write(f"cluster = {shards.text}\n")
        for number, server in enumerate(shards.servers):
            file.write(f"[shard {number}]\nnode-id = 1\nbind = {server.address}\n")

    def probe(*words: str) -> int:
        status: int = env.run("server", "--config", path, "--probe", *words).returncode
        return status

    expect_equal([probe("ready"), probe("leader"), probe("leader", "--shard", "1")], [0, 0, 0])
    shards.servers[1].kill()
    expect_equal([probe("live"), probe("live", "--shard", "0"), probe("leader")], [1, 0, 0])


@case(timeout=60)
def the_tab_key_completes_the_keys_of_other_shards(env: Environment) -> None:
    shards, client = start(env, 2)
    key = shards.key_of(0, "unique")
    client.run("put", key, "its-value")
    with Terminal(env, shards.clusters[1], env.folder) as terminal:
        terminal.wait_for("kvapp> ")
        terminal.type("get uni\t\n")
        terminal.wait_for("its-value")


@case(timeout=60)
def an_unassembled_shard_says_so(env: Environment) -> None:
    shards = Shards(env, 2).start(assemble=False)
    listed = Client(env, shards.text).json("shard", "list", status=1)["shards"]
    expect_equal([(one["state"], one["slots"]) for one in listed], [("unassembled", [])] * 2)
    expect_equal(len(Client(env, shards.text).json("status")["shards"]), 2)
    client = Client(env, shards.clusters[1].text)
    expect("covers only that shard" in client.run("status")[1], "no warning")
    error = client.run("get", "k", status=1)[1]
    expect("shard assemble" in error and "--force" not in error, "wrong advice", error)
    client.refuses("leader", "transfer", because="--shard")
    client.refuses("--shard", "0", "member", "list", because="belongs to shard 1")
    client.run("--shard", "1", "member", "list")


@case(timeout=90)
def a_new_user_gets_a_cluster_client(env: Environment) -> None:
    shards, client = start(env, 2)
    first = shards.servers[0].client_address
    out = client.out("user", "add", "first")
    expect("redis-cli -c " in out and f"--endpoints http://{first} " in out, "wrong commands", out)
    made = client.json("user", "add", "app", "--example", "python")
    expect_equal(made["servers"], [server.client_address for server in shards.servers])
    with subprocess.Popen([sys.executable, "-u", "-c", made["example"]], stdout=subprocess.PIPE,
                          env={"REDIS_PASSWORD": made["password"]}) as program:
        line = program.stdout.readline() if program.stdout else b""
        program.kill()
    expect_equal(line, b"1\n")

    shards.servers[1].kill()
    out, error = Client(env, shards.text).run("--json", "user", "password", "app", status=3)
    expect("not every shard" in error, "no warning", error)
    shards.servers[1].start()
    login = ("AUTH", "app", json.loads(out)["password"])
    shards.await_leader(1)
    for server in shards.servers:
        wait_until(lambda at=server.client_address: resp.ask(at, *login) == b"OK", 30, "it logs in")


@case(timeout=60)
def finding_the_shards_needs_no_permission(env: Environment) -> None:
    shards, client = start(env, 2)
    client.run("acl", "setuser", "reader", "on", "nopass", "~*", "+dbsize")
    counts = Client(env, shards.clusters[1].text, "--user", "reader")
    done = env.run("client", *counts.options, "--json", "dbsize",
                   environment={"KVAPP_PASSWORD": "any"})
    expect_equal([one["result"] for one in json.loads(done.stdout)["shards"]], [0, 0])
    expect_equal(shards.ask(1, "ACL", "LOG"), [])


@case(timeout=60)
def bench_spreads_its_keys(env: Environment) -> None:
    shards, _ = start(env, 2)
    words = ["bench", "--cluster", shards.clusters[1].text, "--json", "--requests", "200",
             "--clients", "3", "--key-space", "40", "mixed"]
    report = json.loads(env.run(*words).stdout)
    expect(report["errors"] == 0 and report["shards"] == 2 and report["log_syncs_per_second"] > 0,
           "wrong report", report)
    counts = [shards.ask(number, "DBSIZE") for number in range(2)]
    expect(sum(counts) == 40 and min(counts) > 0, "not spread", counts)
    expect(b"omit --shard" in env.run(*words, "--shard", "1").stdout, "no refusal")


@contextmanager
def silence(server: Server) -> Iterator[None]:
    """The server is silent for longer than the first discovery waits."""
    server.pause()
    timer = Timer(2.5, server.resume)
    timer.start()
    try:
        yield
    finally:
        timer.join()


@case(timeout=120)
def changes_wait_for_a_slow_discovery(env: Environment) -> None:
    shards = Shards(env, 2).start()
    server = shards.servers[0]
    client = Client(env, shards.clusters[0].text, "--timeout", "20s")

    def fill() -> None:
        for number in range(2):
            expect_equal(shards.ask(number, "SET", shards.key_of(number), "v"), b"OK")

    def sizes() -> list[int]:
        return [shards.ask(number, "DBSIZE") for number in range(2)]

    for line in ("member remove 1", "leader transfer", "config set log-level warn --node-id 1"):
        with silence(server):
            client.refuses(*line.split(), because="--shard")
    fill()
    with silence(server):
        client.run("flushall")
    expect_equal(sizes(), [0, 0])
    fill()
    server.kill()
    with ThreadPoolExecutor() as pool:
        flush = pool.submit(env.run, "client", *client.options, "flushall", timeout=60)
        time.sleep(0.1)
        server.start()  # On a busy machine, the client gives up before the server listens.
    done = flush.result()
    expect_equal(sizes(), [0, 0] if done.returncode == 0 else [1, 1], done)


@case(timeout=120)
def changes_without_shards_outlast_a_slow_discovery(env: Environment) -> None:
    cluster = env.cluster(1)
    client = Client(env, cluster.text, "--timeout", "20s")
    client.run("put", "key", "v")
    with silence(cluster.servers[0]):
        expect_equal(client.run("flushall"), ("OK\n", ""))
    client.run("get", "key", status=1)
    cluster.servers[0].kill()
    for words in (["flushall"], ["member", "remove", "1"]):
        error = Client(env, cluster.text, "--timeout", "2s").run(*words, status=3)[1]
        expect(error.startswith("Error: no server could be reached"), "another message", error)


@case(timeout=60, alone=True)
def a_cluster_without_shards_is_not_delayed(env: Environment) -> None:
    cluster = env.cluster(3)
    client = Client(env, cluster.text, "--timeout", "20s")
    expect("has no shards" in client.run("shard", "list", status=1)[1], "no reason")
    client.refuses("--shard", "0", "member", "list", because="has no shards")

    def expect_prompt_status(status: int) -> None:
        began = time.monotonic()
        expect("members" in client.json("status", status=status), "another format")
        expect(time.monotonic() - began < 1.9, "slow", time.monotonic() - began)

    for server in cluster.servers:
        server.pause()
    expect_prompt_status(3)
    for server in cluster.servers:
        server.kill()
    expect_prompt_status(3)
    cluster.servers[0].start()  # Without a leader, it cannot tell whether it is a shard.
    wait_until(lambda: env.client(cluster, "status").returncode == 0, 15, "the server replies")
    expect_prompt_status(0)


if __name__ == "__main__":
    run()
