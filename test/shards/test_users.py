"""Users and settings change at shard 0, and reach every shard."""

import hashlib
import os
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until

LARGE_RULES = [f"~{'k' * 1000}{index}" for index in range(30)]


def users_of(shards: Shards) -> list[list[bytes]]:
    return [shards.ask(number, "ACL", "LIST") for number in range(len(shards.clusters))]


@case()
def an_acknowledged_change_is_in_every_shard(env: Environment) -> None:
    shards = Shards(env, 3, 3, witness=True).start()
    members = [server.client_address for server in shards.servers if not server.is_witness]
    for index, address in enumerate(members):
        name, limit = f"user{index}", str(100_000_000 + index).encode()
        expect_equal(resp.ask(address, "ACL", "SETUSER", name, "on", ">secret", "+@all"), b"OK")
        expect_equal([resp.ask(other, "AUTH", name, "secret") for other in members], [b"OK"] * 6)
        expect_equal(resp.ask(address, "CONFIG", "SET", "maxmemory", limit,
                              "notify-keyspace-events", "Kgo" if index % 2 else ""), b"OK")
        for number in range(3):
            settings = shards.ask(number, "KV.SETTINGS")
            expect(limit in settings and (b"goK" in settings) == index % 2, "differs", settings)
        sessions = [resp.Connection(other) for other in members]
        for session in sessions:
            session.ask("AUTH", name, "secret")
        expect_equal(resp.ask(address, "ACL", "DELUSER", name), 1)
        expect(all(session.is_closed(1) for session in sessions), "a deleted user is connected")
    shards.succeed("acl", "setuser", "native")
    expect(all(any(b"native" in line for line in lines) for lines in users_of(shards)), "missing")
    with shards.connect(0) as connection:
        replies = connection.pipeline([("MULTI",), ("ACL", "SETUSER", "queued"), ("EXEC",)])
        expect(b"on its own" in replies[1] and replies[2].code == "EXECABORT", "ran", replies)
    expect(b"Syntax error" in shards.ask(1, "ACL", "SETUSER", "u", "nonsense"), "no error")


@case()
def a_shard_that_was_down_is_named_and_catches_up(env: Environment) -> None:
    shards = Shards(env).start()
    shards.ask(0, "ACL", "SETUSER", "gone")
    for index in range(20):  # several pages
        expect_equal(shards.ask(2, "ACL", "SETUSER", f"large{index}", *LARGE_RULES), b"OK")
    shards.clusters[2].stop()
    reply = shards.ask(1, "ACL", "DELUSER", "gone", "large7", "large19")
    expect(reply.startswith(b"UNKNOWN") and b"at shard 2 " in reply, "another reply", reply)
    shards.clusters[2].start()
    wanted = shards.ask(0, "ACL", "LIST")
    expect_equal(len(wanted), 19)
    wait_until(lambda: users_of(shards) == [wanted] * 3, 10, "all shards have the same users")
    shards.clusters[0].stop()
    reply = shards.ask(1, "ACL", "SETUSER", "late")
    expect(reply.startswith(b"TRYAGAIN") and b"shard 0" in reply, "another reply", reply)
    expect_equal(shards.ask(1, "SET", shards.key_of(1), "v"), b"OK")


@case(timeout=120)
def a_change_costs_every_shard_in_proportion_to_its_size(env: Environment) -> None:
    shards = Shards(env, 3, 3, witness=True).start()
    for index in range(10):
        expect_equal(shards.ask(0, "ACL", "SETUSER", f"large{index}", *LARGE_RULES), b"OK")
    expect_equal(shards.ask(0, "FT.CREATE", "texts", "SCHEMA", "t", "TEXT"), b"OK")
    expect_equal(shards.ask(0, "FT.SYNUPDATE", "texts", "g", *(f"{n:0400}" for n in range(700))),
                 b"OK")

    def change(*words: object) -> None:
        reply = shards.ask(0, *words)
        expect(not isinstance(reply, resp.Error), "a change failed", words, reply)

    def change_each_kind(name: str) -> None:
        change("ACL", "SETUSER", name, "on", ">secret")
        change("KV.TRUST", "REVOKE", hashlib.sha256(name.encode()).hexdigest())
        change("CONFIG", "SET", "maxmemory", 10**9 + sum(name.encode()))
        change("FT.CREATE", name, "SCHEMA", "t", "TEXT")
        change("FT.SYNUPDATE", "texts", "g", name)
        change("FT.DROPINDEX", name)
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda n: change("ACL", "SETUSER", f"{name}{n}"), range(16)))
        change("ACL", "DELUSER", name)

    def logged() -> list[int]:
        return [cluster.servers[0].status().log_bytes for cluster in shards.clusters]

    for name, failing in ("first", None), ("second", 0), ("third", 1):
        if failing is not None:
            shards.succeed("--shard", str(failing), "leader", "transfer")
        before = logged()
        change_each_kind(name)
        # The users and the synonyms have 300 KB each. An entry takes at most a page of 4 KiB.
        grown = [now - then for now, then in zip(logged(), before)]
        expect(max(grown) < 200_000, f"the logs have grown too much in the {name} round", grown)
    for words in ("ACL", "LIST"), ("FT._LIST",), ("FT.SYNDUMP", "texts"), ("KV.SETTINGS",):
        expect_equal([shards.ask(n, *words) for n in (1, 2)], [shards.ask(0, *words)] * 2, words)
    expect_equal([shards.ask(n, "KV.TRUSTED")[:2] for n in (1, 2)],
                 [shards.ask(0, "KV.TRUSTED")[:2]] * 2)


@case(timeout=120)
def a_shard_that_has_missed_much_copies_everything_once(env: Environment) -> None:
    shards = Shards(env, 2).start()
    late = shards.servers[1]
    expect_equal(shards.ask(0, "ACL", "SETUSER", "gone"), b"OK")
    shards.clusters[1].stop()
    changes = [("DELUSER", "gone"), *(("SETUSER", f"large{n}", *LARGE_RULES) for n in range(50))]
    for batch in changes[:1], changes[1:]:
        with ThreadPoolExecutor(len(batch)) as pool:  # Each waits for shard 1 in vain.
            list(pool.map(lambda words: shards.ask(0, "ACL", *words), batch))
    shards.clusters[1].start()
    wanted = shards.ask(0, "ACL", "LIST")
    expect_equal(len(wanted), 51)
    wait_until(lambda: shards.ask(1, "ACL", "LIST") == wanted, 20, "shard 1 has the users")
    before = late.status().log_bytes
    expect_equal(shards.ask(0, "ACL", "DELUSER", "large7"), 1)
    expect(late.status().log_bytes - before < 100_000, "shard 1 has copied everything again")
    expect_equal(shards.ask(1, "ACL", "LIST"), shards.ask(0, "ACL", "LIST"))


@case(timeout=60)
def a_shard_that_returns_serves_nothing_by_its_old_users(env: Environment) -> None:
    shards = Shards(env, 2).start()
    key = shards.key_of(1)
    expect_equal(shards.ask(0, "ACL", "SETUSER", "gone", "on", ">old", "~*", "&*", "+@all"), b"OK")
    shards.ask(1, "SET", key, "private")
    shards.clusters[1].stop()
    expect(shards.ask(0, "ACL", "DELUSER", "gone").startswith(b"UNKNOWN"), "the reply")
    server = shards.clusters[1].servers[0]
    server.start()

    def is_refused() -> bool:
        try:
            with resp.Connection(server.client_address) as gone:
                login, value = gone.pipeline([("AUTH", "gone", "old"), ("GET", key)])
        except (OSError, resp.Closed):
            return False
        expect((login, value) != (b"OK", b"private"), "the deleted user reads")
        return bool(login.startswith(b"WRONGPASS"))
    wait_until(is_refused, 20, "the user is unknown")
    shards.clusters[0].stop()
    shards.clusters[1].stop()
    shards.clusters[1].start()
    expect_equal(shards.ask(1, "GET", key), b"private", "a start while shard 0 is down")


@case()
def a_first_shard_that_lost_its_data_does_not_erase_the_users(env: Environment) -> None:
    digest = hashlib.sha256(b"first").hexdigest()
    shards = Shards(env, 2, arguments=["--initial-admin", f"admin:{digest}"])
    password = os.path.join(env.folder, "password")
    with open(password, "w", encoding="ascii") as file:
        file.write("first")
    shards.login = ["--user", "admin", "--password-file", password]
    shards.start()
    shards.succeed("acl", "setuser", "app", "on", ">secret", "~*", "+@all")
    server = shards.servers[0]
    server.kill()
    shutil.rmtree(server.data)
    server.start()
    shards.await_leader(0)
    expect(b"shard assemble" in shards.run("get", shards.key_of(0)).stderr, "an empty shard serves")
    done = shards.run("shard", "assemble")
    expect(done.returncode != 0 and b"none of its data" in done.stderr, "no refusal", done)
    expect("shard 0: emptied" in shards.succeed("shard", "assemble", "--force"), "not replaced")
    for number in range(2):
        expect_equal(shards.ask(number, "AUTH", "app", "secret"), b"OK")
    shards.succeed("acl", "deluser", "app")
    expect_equal(shards.ask(1, "AUTH", "app", "secret").code, "WRONGPASS")


@case()
def a_replaced_shard_stops_serving(env: Environment) -> None:
    shards = Shards(env, 2).start()
    old, key = shards.clusters[1], shards.key_of(1)
    shards.clusters[1] = shards.new_cluster(1).start()
    expect(shards.run("shard", "assemble").returncode != 0, "a running shard was replaced")
    expect_equal(resp.ask(old.servers[0].direct_address, "SET", key, "old"), b"OK")
    shards.succeed("shard", "assemble", "--force")
    wait_until(lambda: b"has replaced" in resp.ask(old.servers[0].direct_address, "GET", key), 5,
               "the old servers refuse their keys")
    expect(shards.clusters[1].servers[0].direct_address.encode() in shards.ask(0, "GET", key),
           "MOVED")
    shards.clusters[1] = old
    expect(b"has replaced" in shards.run("shard", "assemble").stderr, "the old one came back")


if __name__ == "__main__":
    run()
