"""
A minority's trouble stays its own: a member that is too small or out of disk falls behind, is
reported, and catches up. If a majority cannot store writes, health says so.
"""

import contextlib
import glob
import os
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Cluster, Environment, Server, members, voters
from control_group import container
from small_disk import fill, frozen, make_room, own_volumes, small_disk
from store import VALUE_SIZE, VALUES_PER_MIB, Store
from tap import case, expect, expect_equal, release_of, run, wait_until

# Only a lack of space causes snapshots.
OPTIONS = ["--segment-size", "4M", "--snapshot-entries", "1000000", "--snapshot-bytes", "1G"]
CACHE = ["--maxmemory-policy", "allkeys-lru"]
DISCARDS = "discarding the old snapshots and the log"
WAIT_S = 40


def lead_with_first(env: Environment, cluster: Cluster) -> None:
    cluster.wait_settled()
    env.client(cluster, "leader", "transfer", "1")
    wait_until(lambda: cluster.find_leader() is cluster.servers[0], WAIT_S, "the first one leads")


@contextlib.contextmanager
def small_witness(env: Environment, *options: str, size: int = 3) -> Iterator[Cluster]:
    """The first server leads, and the last one is a witness with a small disk."""
    cluster = env.cluster(size, arguments=[*OPTIONS, *options], start=False)
    witness = cluster.servers[-1]
    witness.arguments.append("--witness")
    with small_disk(witness.data):
        try:
            cluster.start()
            lead_with_first(env, cluster)
            yield cluster
        finally:
            witness.kill()


def health(env: Environment, cluster: Cluster) -> str:
    return str(env.client(cluster, "health").stdout.decode())


def page(server: Server, path: str) -> int:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://{server.http_address}/health/{path}", timeout=WAIT_S) as reply:
            return int(reply.status)
    except urllib.error.HTTPError as error:
        return error.code


def key_count(cluster: Cluster) -> int:
    return int(resp.ask(cluster.servers[0].client_address, "DBSIZE"))


def wait_caught_up(cluster: Cluster, server: Server) -> None:
    goal = cluster.wait_leader().status().commit
    wait_until(lambda: server.status().commit >= goal, WAIT_S, f"server {server.id} catches up")


def shrink(store: Store, mib: int) -> None:
    keys = sorted(store.values)[mib * VALUES_PER_MIB:]
    resp.ask(store.cluster.servers[0].client_address, "DEL", *keys)
    for key in keys:
        del store.values[key]
    store.mib = mib


# ---- health ----

@case(timeout=90)
def health_fails_within_five_seconds_of_a_write_that_cannot_commit(env: Environment) -> None:
    cluster = env.cluster(5, arguments=OPTIONS, start=False)
    with own_volumes(cluster):
        cluster.start()
        lead_with_first(env, cluster)
        leader, follower, stalled, *dead = cluster.servers
        for server in dead:
            server.kill()
        with resp.Connection(leader.client_address, WAIT_S) as first, frozen(stalled):
            began = time.monotonic()
            first.send(resp.encode("SET", "planet", "earth"))
            wait_until(lambda: page(leader, "ready") == page(follower, "ready") == 503, WAIT_S,
                       "neither is ready")
            expect(time.monotonic() - began < 5, "the delay", time.monotonic() - began)
            expect_equal(page(follower, "live"), 200, "liveness")
            report = health(env, cluster)
            expect(not report.startswith("OK") and "node 3" in report, "the cause", report)
        wait_until(lambda: page(follower, "ready") == 200, WAIT_S, "the follower is ready again")
        expect_equal(resp.ask(follower.client_address, "SET", "moon", "luna"), b"OK", "a write")
        cluster.stop()


@case(timeout=90)
def writes_are_refused_promptly_with_one_disk_full_and_one_server_down(env: Environment) -> None:
    with small_witness(env, "--log-level", "debug", size=5) as cluster:
        leader, follower, *dead, witness = cluster.servers
        store = Store(cluster, 6)
        fill(witness)
        store.write(16)
        # A snapshot that arrives later might make room, so writes would rightly wait for it.
        env.client(cluster, "snapshot", timeout=WAIT_S)
        seen = len(leader.log())
        wait_until(lambda: "has no room for it" in leader.log()[seen:], WAIT_S, "it does not fit")
        for server in dead:
            server.kill()
        with resp.Connection(leader.client_address, WAIT_S) as first:
            first.send(resp.encode("SET", "planet", bytes(VALUE_SIZE)))
            wait_until(lambda: page(leader, "ready") == page(follower, "ready") == 503, 5,
                       "neither is ready")
            expect("writes_blocked" in health(env, cluster), "the problem")
            for server in leader, follower:
                reply = resp.ask(server.client_address, "SET", "moon", "luna", timeout=2)
                expect(isinstance(reply, resp.Error), "a refusal", reply)
                expect_equal([page(server, path) for path in ("ready?routing", "live")], [200] * 2,
                             "the other checks")
        make_room(witness)
        wait_until(lambda: page(leader, "ready") == page(follower, "ready") == 200, WAIT_S, "ready")
        store.write(1)


@case(timeout=60)
def monitoring_an_idle_cluster_writes_nothing(env: Environment) -> None:
    cluster = env.witness_cluster()
    leader = cluster.wait_settled()
    before = leader.status().commit
    for _ in range(8):
        expect(health(env, cluster).startswith("OK"), "health")
        expect_equal([page(one, "ready") for one in cluster.servers], [200, 200, 503], "readiness")
        time.sleep(0.5)
    expect_equal(leader.status().commit, before, "the commit index")


# ---- roles ----

@case(timeout=60)
def the_role_of_a_dead_witness_is_known_after_a_restart(env: Environment) -> None:
    cluster = env.witness_cluster()
    *data_members, witness = cluster.servers
    witness.destroy()
    for server in data_members:
        server.kill()
        server.start()
    cluster.wait_leader()
    wait_until(lambda: members(env, cluster).get(3, {}).get("witness"), WAIT_S, "the role")
    expect(witness.client_address not in env.json(cluster, "user", "add", "app")["servers"], "URL")
    done = env.client(cluster, "member", "replace", "3", "4=" + env.joiner(cluster, 4).address)
    expect(b"--witness" in done.stdout, "its replacement", done)


@case(timeout=90)
def a_witness_becomes_a_data_member_only_if_the_data_fits(env: Environment) -> None:
    cluster = env.witness_cluster(binary=release_of(env), arguments=CACHE)
    witness, store = cluster.servers[2], Store(cluster, 30)
    store.write(30)
    time.sleep(1.5)
    witness.restart_as_data_member("--memory-max", "32M")
    wait_until(lambda: "too_small" in health(env, cluster), WAIT_S, "the problem")
    store.write(2)
    expect(members(env, cluster)[3]["witness"], "it is still a witness")
    expect_equal(key_count(cluster), 30 * VALUES_PER_MIB, "the keys")
    witness.terminate()
    witness.start()
    wait_until(lambda: not members(env, cluster)[3].get("witness"), WAIT_S, "the conversion")
    store.check()


@case(timeout=60)
def a_new_server_joins_although_its_contact_is_down(env: Environment) -> None:
    cluster = env.cluster()
    new = env.joiner(cluster, 4)
    expect_equal(env.client(cluster, "member", "add", f"4={new.address}").returncode, 0, "add")
    cluster.servers[0].kill()
    new.start()
    wait_until(lambda: voters(env, cluster) == [1, 2, 3, 4], WAIT_S, "it votes")


# ---- memory ----

@case(timeout=120)
def a_small_learner_waits_until_the_data_fits(env: Environment) -> None:
    cluster = env.cluster(binary=release_of(env), arguments=CACHE)
    store = Store(cluster, 60)
    store.write(60)
    new = env.joiner(cluster, 4, "--memory-max", "48M")
    new.binary = release_of(env)
    env.client(cluster, "member", "add", f"4={new.address}")
    new.start()
    wait_until(lambda: "too_small" in health(env, cluster), WAIT_S, "the problem")
    store.write(2)
    expect_equal((key_count(cluster), voters(env, cluster)), (60 * VALUES_PER_MIB, [1, 2, 3]))
    shrink(store, 4)
    wait_until(lambda: voters(env, cluster) == [1, 2, 3, 4], WAIT_S, "its promotion")
    store.check()


@case(timeout=120)
def a_learner_that_stops_a_snapshot_transfer_says_why(env: Environment) -> None:
    cluster = env.cluster(binary=release_of(env), arguments=[*CACHE, "--snapshot-rate", "256K"])
    store = Store(cluster, 60)
    store.write(60)
    new = env.joiner(cluster, 4, "--memory-max", "48M")
    new.binary = release_of(env)
    env.client(cluster, "member", "add", f"4={new.address}")
    new.start()
    wait_until(lambda: "too_small" in health(env, cluster), WAIT_S, "the problem")
    shrink(store, 12)
    wait_until(lambda: "is sending a snapshot" in new.log(), WAIT_S, "the transfer")
    Store(cluster, 60).write(60)
    wait_until(lambda: "too little memory for it" in cluster.wait_leader().log(), WAIT_S, "why")
    expect("malformed" not in new.log(), "it does not blame the leader")


@case(timeout=120)
def a_learner_as_large_as_the_voters_joins_a_full_cluster(env: Environment) -> None:
    """The buffers with which it catches up must not count against its capacity."""
    limit = ["--memory-max", "64M"]
    cluster = env.cluster(binary=release_of(env), arguments=[*CACHE, *limit])
    Store(cluster, 70).write(70)
    new = env.joiner(cluster, 4, *limit)
    new.binary = release_of(env)
    env.client(cluster, "member", "add", f"4={new.address}")
    new.start()
    wait_until(lambda: voters(env, cluster) == [1, 2, 3, 4], WAIT_S, "its promotion")
    expect("has memory for only" not in new.log(), "it has never seemed too small")


@case(timeout=120)
def a_learner_needs_room_for_the_indexes(env: Environment) -> None:
    cluster = env.cluster(1, binary=release_of(env))
    with resp.Connection(cluster.servers[0].client_address, WAIT_S) as redis:
        redis.ask("FT.CREATE", "idx", "SCHEMA", "text", "TEXT")
        redis.pipeline([("HSET", number, "text", os.urandom(400).hex(" ", 4))
                        for number in range(3000)])
    new = env.joiner(cluster, 2)
    new.binary = release_of(env)
    env.client(cluster, "member", "add", f"2={new.address}")
    new.start("--memory-max", "28M")
    wait_until(lambda: "with its indexes" in health(env, cluster), WAIT_S, "the problem")
    expect_equal(voters(env, cluster), [1], "the voters")
    new.terminate()
    new.start("--memory-max", "96M")
    wait_until(lambda: voters(env, cluster) == [1, 2], WAIT_S, "its promotion")


def outgrow_small_voter(env: Environment, *options: str, has_witness: bool,
                        compacts: bool = False) -> tuple[Cluster, Store]:
    """Restarts the second server after the data has grown beyond its memory."""
    make = env.witness_cluster if has_witness else env.cluster
    cluster = make(binary=release_of(env), arguments=[*OPTIONS, *options], start=False)
    small, store = cluster.servers[1], Store(cluster, 90)
    env.after_servers.enter_context(container(small, 80))
    cluster.start()
    lead_with_first(env, cluster)
    store.write(10)
    small.kill()
    store.write(1)
    time.sleep(11)  # The leader forgets the member's limit.
    store.write(79)
    expect_equal(key_count(cluster), 90 * VALUES_PER_MIB, "the keys without the small server")
    if compacts:
        env.client(cluster, "snapshot", "compact", timeout=WAIT_S)
    small.start()
    return cluster, store


def expect_small_voter_leads(env: Environment, cluster: Cluster) -> None:
    cluster.wait_equal(WAIT_S)
    expect_equal(env.client(cluster, "leader", "transfer", "2").returncode, 0, "the transfer")
    keys = resp.ask(cluster.servers[1].client_address, "DBSIZE")
    expect(keys >= 20 * VALUES_PER_MIB, "it has too few keys", keys)


@case(timeout=120)
def a_small_voter_skips_the_log_of_a_cache_that_has_outgrown_it(env: Environment) -> None:
    cluster, _ = outgrow_small_voter(env, *CACHE, has_witness=True)
    cluster.servers[2].kill()  # The evictions then need the small voter for their quorum.
    expect_small_voter_leads(env, cluster)


@case(timeout=120)
def a_small_voter_gives_up_the_snapshot_of_a_cache_that_has_outgrown_it(env: Environment) -> None:
    cluster, _ = outgrow_small_voter(env, *CACHE, has_witness=False, compacts=True)
    expect_small_voter_leads(env, cluster)
    expect("not enough memory to load" in cluster.servers[1].log(), "the first snapshot has fitted")


@case(timeout=120)
def a_small_voter_catches_up_with_a_store_once_keys_are_deleted(env: Environment) -> None:
    cluster, store = outgrow_small_voter(env, has_witness=False)
    wait_until(lambda: "too_small" in health(env, cluster), WAIT_S, "the problem")
    shrink(store, 20)
    expect_small_voter_leads(env, cluster)
    store.check()


@case(timeout=90)
def health_reports_evictions_for_one_small_voter(env: Environment) -> None:
    for small_count, is_reported in (3, False), (1, True):
        cluster = env.cluster(binary=release_of(env), arguments=CACHE, start=False)
        for number, server in enumerate(cluster.servers):
            server.arguments += ["--memory-max", "48M" if number < small_count else "256M"]
        cluster.start()
        Store(cluster, 60).write(60)
        expect(key_count(cluster) < 60 * VALUES_PER_MIB, "keys are evicted")
        expect_equal("early_eviction" in health(env, cluster), is_reported, "the problem")
        cluster.stop()


# ---- disks ----

@case(timeout=120)
def a_witness_with_a_full_disk_evicts_nothing_and_catches_up(env: Environment) -> None:
    with small_witness(env, *CACHE) as cluster:
        witness, store = cluster.servers[2], Store(cluster, 80)
        store.write(80)
        wait_until(lambda: "because its disk is full" in health(env, cluster), WAIT_S, "a report")
        expect_equal(key_count(cluster), 80 * VALUES_PER_MIB, "the keys")
        shrink(store, 6)
        wait_caught_up(cluster, witness)
        cluster.servers[0].kill()
        store.write(1)
        store.check()


@case(timeout=120)
def a_follower_catches_up_once_the_data_fits_its_disk(env: Environment) -> None:
    cluster = env.cluster(arguments=OPTIONS, start=False)
    follower, store = cluster.servers[2], Store(cluster, 80)
    with small_disk(follower.data):
        cluster.start()
        lead_with_first(env, cluster)
        store.write(80)
        shrink(store, 6)
        wait_caught_up(cluster, follower)
        store.check()
        cluster.stop()


def fill_with_log(store: Store, witness: Server) -> None:
    """Afterwards, a snapshot fits on the witness only in place of its log."""
    store.write(28)
    fill(witness)
    for _ in range(24):
        if DISCARDS in witness.log():  # Further writes could outlast the transfer of the snapshot.
            return
        store.write(1)


@case(timeout=120)
def a_witness_keeps_a_log_that_another_voter_lacks(env: Environment) -> None:
    with small_witness(env, size=5) as cluster:
        *_, absent, witness = cluster.servers
        absent.kill()
        store = Store(cluster, 12)
        fill_with_log(store, witness)

        def refuses() -> bool:
            if "no room" in cluster.servers[0].log():
                return True
            fill(witness)  # A snapshot that was on its way has freed space.
            store.write(1)
            return False

        wait_until(refuses, WAIT_S, "it refuses a snapshot")
        time.sleep(2)
        expect(DISCARDS not in witness.log(), "it keeps its log")
        absent.start()
        wait_caught_up(cluster, witness)
        expect(DISCARDS in witness.log(), "how it made room")


@case(timeout=120)
def a_witness_does_not_vote_until_its_discarded_log_is_replaced(env: Environment) -> None:
    with small_witness(env, "--snapshot-rate", "2M") as cluster:
        (leader, follower, witness), store = cluster.servers, Store(cluster, 12)
        fill_with_log(store, witness)
        wait_until(lambda: DISCARDS in witness.log(), WAIT_S, "it discards")
        term = follower.status().term
        leader.kill()
        time.sleep(4)
        expect_equal(follower.status().term, term, "the term")
        leader.start()
        wait_caught_up(cluster, witness)
        store.check()


@case(timeout=90)
def a_witness_repairs_its_log_while_a_data_member_is_down(env: Environment) -> None:
    cluster = env.witness_cluster(arguments=OPTIONS)
    lead_with_first(env, cluster)
    (leader, follower, witness), store = cluster.servers, Store(cluster, 24)
    follower.kill()
    store.write(24)
    with open(sorted(glob.glob(os.path.join(witness.data, "log-*")))[2], "r+b") as segment:
        segment.seek(2 << 20)
        segment.write(b"damage" * 1000)
    wait_until(witness.snapshots, WAIT_S, "a snapshot replaces the log")
    wait_until(lambda: "witness_damaged" not in health(env, cluster), WAIT_S, "the repair")
    leader.kill()
    follower.start()
    store.check()


if __name__ == "__main__":
    run()
