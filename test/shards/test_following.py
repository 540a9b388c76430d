"""Standby sites and migrations between clusters with different shards, through splits."""

import contextlib
import random
import shlex
import signal
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("lib", "etcd")]

import resp
import rpc
from cluster import Environment
from manual import commands_of
from migrating import PATIENCE_S, Migrate, Process, Redis, contents, differences, info
from sharded_cluster import Shards
from sources import LIBRARY, kill_cut_over
from tap import case, expect, expect_equal, run, wait_until


class Writer:
    """Sends writes that must not be lost, repeated or reordered. With `spans`, they include
    commands on several slots, which only a source without shards accepts."""

    def __init__(self, env: Environment, addresses: list[str], spans: bool = False) -> None:
        self.addresses, self.spans, self.count = addresses, spans, 0
        self.connections: dict[str, resp.Connection] = {}
        self.stops = threading.Event()
        self.thread = threading.Thread(target=self.write, daemon=True)
        env.load.append(self)
        self.thread.start()

    def requests(self) -> list[tuple[Any, ...]]:
        a, b = random.sample(range(20), 2)
        choices: list[list[tuple[Any, ...]]] = [
            [("RPUSH", f"list{a}", self.count)], [("APPEND", f"text{a}", self.count)],
            [("HINCRBY", f"hash{a}", b, 1)], [("LPOP", f"list{a}")],
            [("MULTI",), ("RPUSH", f"{{t{a}}}x", b), ("INCR", f"{{t{a}}}y"), ("EXEC",)]]
        if self.spans:
            choices += [[("LMOVE", f"list{a}", f"list{b}", "LEFT", "RIGHT")],
                        [("RENAME", f"text{a}", f"text{b}")], [("DEL", f"hash{a}", f"s{b}")],
                        [("MSET", f"s{a}", a, f"s{b}", self.count)],
                        [("COPY", f"list{a}", f"list{a}", "DB", 3, "REPLACE")]]
        return random.choice(choices)

    def send(self, address: str, requests: list[tuple[Any, ...]]) -> list[Any]:
        try:
            if address not in self.connections:
                self.connections[address] = resp.Connection(address, timeout=2)
            return list(self.connections[address].pipeline(requests))
        except (OSError, resp.Closed):
            self.connections.pop(address, None)
            return []

    def write(self) -> None:
        while not self.stops.wait(0.003):
            requests = self.requests()
            replies = self.send(random.choice(self.addresses), requests)
            moved = [one for one in replies if isinstance(one, resp.Error) and one.code == "MOVED"]
            if moved:
                replies = self.send(moved[0].split()[2].decode(), requests)
            self.count += bool(replies) and not isinstance(replies[-1], resp.Error)

    def advance(self, count: int = 150) -> None:
        goal = self.count + count
        wait_until(lambda: self.count >= goal, PATIENCE_S, "more writes")

    def stop_quietly(self) -> None:
        self.stops.set()
        self.thread.join()


def addresses_of(site: Shards) -> list[str]:
    return [server.client_address for server in site.clusters[0].servers]


def migrate(env: Environment, source: Shards | Redis, site: Shards, *words: str) -> Migrate:
    url = source.url if isinstance(source, Redis) else "redis://" + ",".join(addresses_of(source))
    return Migrate(env, site.clusters[0], url, *words, "--cluster", site.text)


def keys_of(site: Shards | Redis) -> dict[Any, Any]:
    if isinstance(site, Redis):
        return contents(site.address)
    found: dict[Any, Any] = {}
    for number in range(len(site.clusters)):
        leader = site.await_leader(number)
        address = leader.direct_address if len(site.clusters) > 1 else leader.client_address
        found |= contents(address, 1 if number else 16)
    return found


def await_equal(source: Shards | Redis, site: Shards, follower: Process) -> None:
    wanted, different = keys_of(source), []

    def is_equal() -> bool:
        with contextlib.suppress(TypeError):  # A partial copy refuses reads.
            different[:] = differences(wanted, keys_of(site))
            return not different
        return False

    try:
        wait_until(is_equal, PATIENCE_S, "equal keys")
    except AssertionError:
        expect(False, "the keys differ", str(different[:3])[:1500], follower.output())


def writable(site: Shards) -> set[bool]:
    return {site.ask(number, "DEL", site.key_of(number, "probe")) == 0
            for number in range(len(site.clusters))}


def tokens(site: Shards) -> list[int]:
    keys = [site.key_of(number, "token") for number in range(len(site.clusters))]
    return [int(site.succeed("--json", "put", key, "1").partition('"revision":')[2].strip(" }\n"))
            for key in keys]


def cut_over(env: Environment, source: Shards, site: Shards, follower: Process) -> None:
    highest = max(tokens(source))
    migrate(env, source, site, "--cut-over").expect_exit(0, "accepts writes")
    follower.expect_exit(0)
    expect_equal((writable(source), writable(site)), ({False}, {True}), "the writable sides")
    expect_equal(differences(keys_of(source), keys_of(site)), [], follower.output())
    expect(min(tokens(site)) > highest, "a fencing token went back")


def full_syncs(site: Shards) -> int:
    return sum(int(info(server.client_address, "sync_full")) for server in site.servers)


@contextlib.contextmanager
def suspended(process: Any) -> Iterator[None]:
    process.process.send_signal(signal.SIGSTOP)
    yield
    process.process.send_signal(signal.SIGCONT)


def migrate_between(env: Environment, source_count: int, count: int) -> None:
    source, site = Shards(env, source_count).start(), Shards(env, count).start()
    writer = Writer(env, addresses_of(source), spans=source_count == 0)
    with source.connect(0) as connection:
        connection.pipeline([
            ("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all"),
            ("FUNCTION", "LOAD", LIBRARY),
            ("FT.CREATE", "old", "PREFIX", 1, "doc", "SCHEMA", "a", "TAG"), ("SELECT", 5),
            ("SET", "five", 5)])
    writer.advance()
    migrate(env, source, site, "--check").expect_exit(0)
    follower = migrate(env, source, site).wait_for("caught up", len(source.clusters))
    source.ask(0, "FT.CREATE", "new", "PREFIX", 1, "doc", "SCHEMA", "a", "TAG")
    source.ask(0, "FUNCTION", "LOAD", "REPLACE", LIBRARY + "\n")
    writer.advance(400)
    expect_equal(writable(site), {False})
    migrate(env, source, site, "--verify").expect_exit(0, " 0 differ")
    cut_over(env, source, site, follower)
    expect_equal(full_syncs(source), len(source.clusters), follower.output())
    for number in range(len(site.clusters)):
        with site.connect(number) as connection:
            replies = connection.pipeline([("AUTH", "app", "secret"), ("FCALL", "seven", 0),
                                           ("FT._LIST",)])
        expect_equal((replies[:2], sorted(replies[2])), ([b"OK", 7], [b"new", b"old"]))
    migrate(env, source, site, "--roll-back", "--force").expect_exit(0)
    expect_equal((writable(source), writable(site)), ({True}, {False}), "after the rollback")


@case(timeout=120)
def shards_migrate_to_a_cluster_without_shards(env: Environment) -> None:
    migrate_between(env, 3, 0)


@case(timeout=120)
def a_cluster_without_shards_migrates_to_shards(env: Environment) -> None:
    migrate_between(env, 0, 3)


@case(timeout=120)
def two_shards_migrate_to_three(env: Environment) -> None:
    migrate_between(env, 2, 3)


@case(timeout=120)
def shards_that_are_ahead_skip_what_they_have(env: Environment) -> None:
    source, site = Redis(env), Shards(env, 3).start()
    writer = Writer(env, [source.address], spans=True)
    for lagging in site.servers:
        follower = migrate(env, source, site).wait_for("caught up")
        writer.advance()
        with suspended(lagging):
            writer.advance()
            follower.stop_quietly()
            lagging.kill()
        lagging.start()
    follower = migrate(env, source, site).wait_for("caught up")
    writer.stop_quietly()
    await_equal(source, site, follower)
    expect_equal(source.info("sync_full"), "1")
    source.send(("SWAPDB", 0, 3))
    await_equal(source, site, follower)
    migrate(env, source, site, "--cut-over").expect_exit(0, "will be one-way")
    expect_equal(writable(site), {True})


@case(timeout=120)
def a_migration_with_scan_goes_into_shards(env: Environment) -> None:
    source, site = Redis(env, "--notify-keyspace-events", "EA"), Shards(env, 2).start()
    writer = Writer(env, [source.address], spans=True)
    writer.advance()
    follower = migrate(env, source, site, "--scan").wait_for("caught up")
    site.split(1)
    writer.advance()
    follower.wait_for("caught up", 2)
    migrate(env, source, site, "--cut-over").expect_exit(0)
    follower.expect_exit(0)
    expect_equal(differences(keys_of(source), keys_of(site)), [])


@case(timeout=120)
def a_flush_or_a_full_sync_deletes_only_the_keys_of_its_shard(env: Environment) -> None:
    source, site = Shards(env, 2).start(assemble=False), Shards(env, 3).start()
    source.succeed("shard", "assemble", "--pin", "list")
    writer = Writer(env, addresses_of(source))
    follower = migrate(env, source, site).wait_for("caught up", 2)
    follower.wait_for("other prefix rules")
    writer.advance(400)
    writer.stop_quietly()
    for number in 1, 0:
        with source.connect(number) as connection:
            connection.pipeline([("KV.SPANSLOTS",), ("FLUSHALL",),
                                 ("SET", source.key_of(number), number)])
        await_equal(source, site, follower)
    expect_equal(len(keys_of(site)), 2)


@case(timeout=180)
def the_source_is_split_without_another_full_sync(env: Environment) -> None:
    source, site = Shards(env, 0).start(), Shards(env, 0).start()
    source.succeed("shard", "pins", "pin", "hash")
    writer = Writer(env, addresses_of(source))
    follower = migrate(env, source, site).wait_for("caught up").wait_for("Copied the source's pre")
    writer.advance()
    source.split(0)
    follower.wait_for("Following 2 shards")
    writer.advance()
    follower.stop_quietly()
    source.split(1)
    writer.advance()
    source.split(2)
    follower = migrate(env, source, site).wait_for("Following 4 shards", 2)
    writer.advance()
    cut_over(env, source, site, follower)
    expect_equal(full_syncs(source), 1, follower.output())


@case(timeout=180)
def a_standby_that_has_missed_a_split_keeps_its_keys_until_it_is_copied(env: Environment) -> None:
    source, site = Shards(env, 0).start(), Shards(env, 2).start()
    writer = Writer(env, addresses_of(source))
    follower = migrate(env, source, site).wait_for("caught up")
    writer.advance()
    follower.stop_quietly()
    source.split(0)
    writer.advance()
    for number in 0, 1:
        source.ask(number, "KV.SOURCE", "STOP")
    source.ask(1, "FLUSHALL")
    writer.advance()
    follower = migrate(env, source, site).wait_for(": copied ", 2)
    cut_over(env, source, site, follower)


@case(timeout=120)
def a_key_that_must_be_read_again_is_found_after_a_split(env: Environment) -> None:
    source, site = Shards(env, 0).start(), Shards(env, 2).start()
    kept, moved = site.key_of(0), site.key_of(1)
    source.ask(0, "SET", kept, 1)
    migrate(env, source, site).wait_for("caught up").stop_quietly()
    source.ask(0, "RENAME", kept, moved)
    source.split(0)
    follower = migrate(env, source, site).wait_for("must be read again")
    await_equal(source, site, follower)


@case(timeout=120)
def a_login_that_no_longer_works_is_reported_at_a_split(env: Environment) -> None:
    source, site = Shards(env, 0).start(), Shards(env, 0).start()
    source.ask(0, "ACL", "SETUSER", "standby", "on", ">old", "~*", "&*", "+@all")
    url = f"redis://standby:old@{addresses_of(source)[0]}"
    follower = Migrate(env, site.clusters[0], url).wait_for("caught up")
    wait_until(lambda: b"history-id" in source.ask(0, "KV.FOLLOWING", ""), PATIENCE_S, "its id")
    source.ask(0, "ACL", "SETUSER", "standby", "resetpass", ">new")
    source.split(0)
    follower.expect_exit(1, "a split has moved", "WRONGPASS")


@case(timeout=180)
def the_standby_is_split_and_takes_over(env: Environment) -> None:
    source, site = Shards(env, 2).start(), Shards(env, 0).start()
    writer = Writer(env, addresses_of(source))
    follower = migrate(env, source, site).wait_for("caught up", 2)
    site.split(0)
    follower.wait_for("into 2 of")
    writer.advance()
    with suspended(follower):
        site.split(1)
        expect_equal(writable(site), {False})
    follower.wait_for("into 3 of")
    writer.advance()
    writer.stop_quietly()
    highest = max(tokens(source))
    await_equal(source, site, follower)
    expect_equal(full_syncs(source), 2, follower.output())
    site.succeed("kv.follow", "stop")
    follower.expect_exit(0, "The old site refuses writes")
    expect_equal((writable(source), writable(site)), ({False}, {True}), "the writable sides")
    expect(min(tokens(site)) > highest, "a fencing token went back")


@case(timeout=120)
def a_migration_from_redis_can_begin_during_a_split_but_one_from_etcd_cannot(
        env: Environment) -> None:
    source, site = Redis(env), Shards(env, 0).start()
    writer, child = Writer(env, [source.address], spans=True), site.new_servers(0)
    site.begin_split(0, child)
    expect(b"is being split" in site.ask(0, "KV.FOLLOW", "START", "etcd", "ETCD", "old"), "etcd")
    follower = migrate(env, source, site).wait_for("caught up")
    child.start(wait=False)
    site.finish_split(child)
    writer.advance()
    writer.stop_quietly()
    await_equal(source, site, follower)
    expect_equal(source.info("sync_full"), "1")


@case(timeout=120)
def a_fenced_source_cannot_be_split(env: Environment) -> None:
    source, site = Shards(env, 0).start(), Shards(env, 0).start()
    follower = migrate(env, source, site).wait_for("caught up")
    child = source.new_servers(0)
    source.begin_split(0, child)
    cut_over(env, source, site, follower)
    child.start(wait=False)
    time.sleep(3)  # A split of so few keys would take a fraction of that.
    expect_equal(writable(source), {False})
    source.succeed("shard", "cancel")
    expect(b"fenced" in source.run("shard", "split", "0", "127.0.0.2", "--force",
                                   "--dry-run").stderr, "a new split")


@case(timeout=60)
def late_requests_of_a_follower_change_nothing(env: Environment) -> None:
    site, all_slots = Shards(env, 0).start(), b"\xff" * 2049
    with site.connect(0) as connection:
        def follow(*words: Any) -> Any:
            reply = connection.ask("KV.FOLLOW", *words)
            return reply.code if isinstance(reply, resp.Error) else reply

        connection.ask("SET", "a", 1)
        expect_equal(follow("START", "one", "REDIS", "old", "EXISTING"), "NOLINK")
        old = follow("START", "one", "REDIS", "old")
        epoch = follow("START", "one", "REDIS", "old", "EXISTING", "AFTER", old)
        expect_equal([follow("START", "one", "REDIS", "old", "AFTER", late) for late in (0, old)],
                     ["FENCED", "FENCED"])
        expect_equal([follow("SWEEP", "one", epoch, all_slots, ""),
                      follow("AT", "one", epoch, "", "copy 0"),
                      follow("SWEEP", "one", old, all_slots, ""),
                      follow("SWEEP", "one", epoch, bytes(2049), ""), connection.ask("DBSIZE"),
                      follow("SWEEP", "one", epoch, all_slots, ""), connection.ask("DBSIZE")],
                     ["POSITION", b"OK", "FENCED", None, 1, None, 0])
        expect_equal([follow("BRANCH", "one", old, "two", "x"),
                      follow("BRANCH", "one", epoch, "two", "x"),
                      follow("BRANCH", "one", epoch, "two", "y"),
                      follow("AT", "two", epoch, "x", "z"), follow("ABANDON"),
                      follow("BRANCH", "one", epoch, "two", "x")],
                     ["FENCED", 1, 0, b"OK", 2, "NOLINK"])


@case(timeout=120)
def a_takeover_opens_no_shard_while_there_is_a_loss(env: Environment) -> None:
    source, site = Shards(env, 2).start(), Shards(env, 2).start()
    source.ask(1, "SET", "__shard__:own", 1)
    follower = migrate(env, source, site).wait_for("caught up", 2).wait_for("key:__shard__:own")
    expect(site.run("kv.follow", "stop").returncode != 0, "a takeover")
    expect_equal(writable(site), {False})
    site.succeed("kv.skiplosses", "key:*")
    site.succeed("kv.follow", "stop")
    follower.expect_exit(0)
    expect_equal(writable(site), {True})


@case(timeout=120)
def the_user_of_the_manual_follows_shards_and_etcd_keys_from_any_address(env: Environment) -> None:
    source, site = Shards(env, 2).start(), Shards(env, 0).start()
    rules = shlex.split(commands_of("REPLICAS.md", "A standby site")[0].partition(" standby ")[2])
    source.ask(0, "ACL", "SETUSER", "standby", "on", ">secret", *rules)
    url = f"redis://standby:secret@{source.servers[1].client_address}"
    writer, etcd = Writer(env, addresses_of(source)), rpc.Client(source.servers[0])
    etcd.put(b"before", b"1")
    follower = Migrate(env, site.clusters[0], url).wait_for("caught up", 2)
    for side in site, source:
        side.split(0)
        writer.advance()
    etcd.put(b"after", b"2")
    for mode in "--verify", "--cut-over":
        Migrate(env, site.clusters[0], url, mode).expect_exit(0)
    follower.expect_exit(0)
    expect_equal(differences(keys_of(source), keys_of(site)), [])
    found = rpc.Client(site.servers[0]).call("KV/Range", {1: b"\0", 2: b"\0"})
    expect_equal(len(found.parts(2)), 2, "the etcd keys")
    expect(rpc.error_of(etcd.put, b"late", b"3"), "the source's etcd keys are writable")


@case(timeout=120)
def a_killed_cut_over_of_a_site_can_be_finished(env: Environment) -> None:
    source, site = Shards(env, 2).start(), Shards(env, 2).start()
    Writer(env, addresses_of(source)).advance()
    follower = migrate(env, source, site).wait_for("caught up", 2)
    kill_cut_over(env, site, f"redis://{addresses_of(source)[0]}")
    expect_equal((writable(source), writable(site)), ({False}, {False, True}), "writable")
    follower.stop_quietly()
    follower = migrate(env, source, site).wait_for("Shard 0 is already cut over")
    migrate(env, source, site, "--cut-over").expect_exit(0)
    follower.expect_exit(0)
    expect_equal((differences(keys_of(source), keys_of(site)), writable(site)), ([], {True}))


@case(timeout=300)
def leaders_and_the_tool_crash_while_both_sides_are_split(env: Environment) -> None:
    source, site = Shards(env, 0, size=3).start(), Shards(env, 2, size=3).start()
    writer = Writer(env, addresses_of(source))
    follower = migrate(env, source, site).wait_for("caught up")
    for side, parent in (source, 0), (site, 1), (source, 1):
        child = side.new_servers(parent, size=1 + 2 * (side is source and parent == 0))
        side.begin_split(parent, child)
        child.start(wait=False)
        for victim in source, site, None:
            writer.advance(random.randrange(1, 60))
            if victim is None:
                follower.stop_quietly()
                follower = migrate(env, source, site)
            else:
                leader = victim.await_leader(parent if victim is side else 0)
                leader.kill()
                leader.start()
        side.finish_split(child)
    writer.advance()
    writer.stop_quietly()
    await_equal(source, site, follower)
    cut_over(env, source, site, follower)


if __name__ == "__main__":
    run()
