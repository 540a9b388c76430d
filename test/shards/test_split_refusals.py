"""What a split must not break: applications with findings, and Redis replicas."""

import contextlib
import re
import signal
import sys
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from cluster import Environment
from migrating import Migrate, Process, Redis, contents
from sharded_cluster import Shards
from split_load import fill
from tap import case, expect, expect_equal, run, wait_until

KEYS = [f"key{index}" for index in range(50)]
WAIT_S = 30


def try_split(shards: Shards, status: int, *words: str) -> str:
    done = shards.run("shard", "split", "0", "127.0.0.2", "--force", "--dry-run", *words)
    expect_equal(done.returncode, status, done)
    return done.stderr.decode()


def address_of(shards: Shards) -> str:
    return str(shards.await_leader(0).client_address)


@contextlib.contextmanager
def suspended(follower: Process) -> Iterator[None]:
    follower.process.send_signal(signal.SIGSTOP)
    yield
    follower.process.send_signal(signal.SIGCONT)


def forget_followers(shards: Shards) -> None:
    def is_forgotten() -> bool:
        shards.run("shard", "check", "reset")
        return shards.run("shard", "split", "0", "127.0.0.2", "--force",
                          "--dry-run").returncode == 0
    wait_until(is_forgotten, WAIT_S, "the split is allowed")


@case()
def a_split_is_refused_until_each_finding_is_accepted(env: Environment) -> None:
    shards = Shards(env, 0).start()
    shards.succeed("config", "set", "check-slots", "enforce")
    with shards.connect(0) as connection:
        connection.pipeline([("MOVE", "a", 1), ("SORT", "a", "BY", "w*")])
    names = re.findall(r"--accept (\S+)", try_split(shards, 1))[0]
    expect_equal(names, "cross-slot:move,sort-pattern:sort")
    expect(names in try_split(shards, 1, "--accept", "cross-slot:move"), "one is left")
    try_split(shards, 1, "--accept", "*")
    try_split(shards, 0, "--accept", names)
    shards.succeed("shard", "check", "reset")
    try_split(shards, 0)


@case()
def a_split_that_can_move_no_key_is_refused(env: Environment) -> None:
    shards = Shards(env, 0).start()
    shards.succeed("config", "set", "check-slots", "count")
    shards.succeed("shard", "pins", "pin", "")
    split = "shard", "split", "0", "127.0.0.2", "--dry-run"
    done = shards.run(*split)
    expect(done.returncode == 1 and b"would stay empty" in done.stderr, done)
    shards.succeed("shard", "pins", "spread", "cache:")
    shards.succeed(*split)


@case(timeout=60)
def a_member_that_does_not_reply_may_have_findings(env: Environment) -> None:
    shards = Shards(env, 0, size=3).start()
    shards.succeed("config", "set", "check-slots", "enforce")
    follower = shards.clusters[0].followers()[0]
    follower.kill()
    expect(f"--accept no-report:{follower.address}" in try_split(shards, 1), "its name")
    try_split(shards, 0, "--accept", f"no-report:{follower.address}")


@case(timeout=60)
def a_redis_replica_prevents_a_split_also_beside_a_standby(env: Environment) -> None:
    shards, replica = Shards(env, 0).start(), Redis(env)

    def connect_briefly() -> None:
        replica.ask("REPLICAOF", *address_of(shards).split(":"))
        wait_until(lambda: replica.info("master_link_status") == "up", WAIT_S, "the full sync")
        replica.ask("REPLICAOF", "NO", "ONE")

    connect_briefly()
    shards.clusters[0].stop()
    shards.clusters[0].start()
    expect("Redis replica" in try_split(shards, 1), "a disconnected replica, after a restart")
    Migrate(env, env.cluster(1), f"redis://{address_of(shards)}").wait_for("caught up")
    forget_followers(shards)
    connect_briefly()
    expect("Redis replica" in try_split(shards, 1), "a disconnected replica, beside a standby")
    shards.succeed("config", "set", "check-slots", "count")
    shards.ask(0, "MOVE", "a", 1)
    expect("--accept" in try_split(shards, 1), "the advice to reset hides a finding")


@case(timeout=90)
def a_migration_with_scan_stops_at_a_split(env: Environment) -> None:
    shards, standby = Shards(env, 0).start(), env.cluster(1)
    fill(shards, KEYS)
    shards.succeed("config", "set", "notify-keyspace-events", "EA")
    migrate = Migrate(env, standby, f"redis://{address_of(shards)}", "--scan").wait_for("caught up")
    shards.split(0)
    migrate.expect_exit(1, "follow it without --scan")
    expect_equal(len(contents(standby.servers[0].client_address)), len(KEYS), "its keys")


@case(timeout=120)
def a_redis_replica_prevents_a_split_and_keeps_its_keys_if_it_returns(env: Environment) -> None:
    shards, replica = Shards(env, 0).start(), Redis(env)
    fill(shards, KEYS)
    replica.ask("REPLICAOF", *address_of(shards).split(":"))
    wait_until(lambda: replica.ask("DBSIZE") == len(KEYS), WAIT_S, "the full sync")
    for _ in range(2):  # The second split is that of a shard.
        count = replica.ask("DBSIZE")
        refusals = replica.output().count("a split has moved")
        expect("Redis replica" in try_split(shards, 1), "a connected replica")
        with suspended(replica):
            shards.ask(0, "CLIENT", "KILL", "TYPE", "replica")
            forget_followers(shards)
            shards.split(0)
        direct = shards.await_leader(0).direct_address.split(":")
        if len(shards.clusters) == 2:
            replica.wait_for("connect it to that shard's direct port")
            replica.ask("REPLICAOF", *direct)
        replica.wait_for("a split has moved", refusals + 2)
        expect(b"replica_refused" in shards.run("health").stdout, "the health of the cluster")
        expect_equal((replica.info("master_link_status"), replica.ask("DBSIZE")), ("down", count))
        replica.ask("REPLICAOF", "NO", "ONE")
        replica.ask("REPLICAOF", *direct)
        wait_until(lambda: replica.info("master_link_status") == "up", WAIT_S, "a new full sync")
        shards.ask(0, "SET", shards.key_of(0, "new"), 1)
        wait_until(lambda: replica.ask("DBSIZE") == shards.ask(0, "DBSIZE"), WAIT_S, "the stream")


if __name__ == "__main__":
    run()
