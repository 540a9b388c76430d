"""Diverged states. Some servers have a planted bug (planted_bugs.c) that executes a command
twice."""

import contextlib
import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../etcd")]

# pylint: disable=wrong-import-position
from cluster import Cluster, Environment, Server
from planted import attempt, copy_snapshot_to, health, planted, wait_for_writes
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until

import etcd

KEY = "victim"
BUG = {"PLANTED_DIVERGENCE": "1"}
WAIT_S = 40


def lead(env: Environment, cluster: Cluster, server: Server) -> None:
    def transfer() -> bool:
        env.client(cluster, "leader", "transfer", str(server.id))
        return cluster.find_leader() is server
    wait_until(transfer, WAIT_S, "server %d leads" % server.id)


def start(env: Environment, leader: int, size: int = 3, has_witnesses: bool = True,
          wrong_count: int = 1) -> Cluster:
    """The first `wrong_count` servers have the bug."""
    create = env.witness_cluster if has_witnesses else env.cluster
    cluster: Cluster = create(size, start=False, binary=planted(env), arguments=[
        "--segment-size", "4M", "--snapshot-bytes", "64K",
        "--election-timeout-min", "1000", "--election-timeout-max", "2000"])
    for server in cluster.servers:
        etcd.open_port(env, server)
        server.start(environment=BUG if server.id <= wrong_count else None)
    cluster.wait_settled(WAIT_S)
    lead(env, cluster, cluster.server(leader))
    return cluster


def stop_as_data_member(cluster: Cluster, server: Server) -> None:
    server.restart_as_data_member()
    cluster.wait_settled(WAIT_S)
    server.terminate()


def compact_log(server: Server) -> None:
    for number in range(3):
        attempt(server, ("SET", "other", str(number)))
        before = server.snapshots()
        wait_until(lambda old=before: attempt(server, ("BGSAVE",)) and server.snapshots() != old,
                   WAIT_S, "a snapshot")


def diverge(cluster: Cluster) -> None:
    attempt(cluster.wait_leader(), ("RPUSH", KEY, "execute:twice"))


def expect_refused(server: Server, request: tuple[str, str]) -> None:
    wait_until(lambda: "has diverged" in str(attempt(server, request, timeout=15)), WAIT_S,
               "server %d refuses %s" % (server.id, request[0]))


def expect_halted(*servers: Server) -> None:
    """The requests run in parallel, since each waits for seconds, as in an election."""
    wait_until(lambda: all("have diverged" in server.log() for server in servers), WAIT_S, "logs")
    with ThreadPoolExecutor(2 * len(servers)) as pool:
        for refusal in [pool.submit(expect_refused, server, request) for server in servers
                        for request in (("LLEN", KEY), ("DEL", "other"))]:
            refusal.result()


def expect_correct(*servers: Server) -> None:
    wait_for_writes(servers, WAIT_S)
    for server in servers:
        wait_until(lambda at=server: attempt(at, ("LLEN", KEY)) == [1], WAIT_S, "the value")
        expect("damaged-0001" not in os.listdir(server.data), "it was not rebuilt")


def copy_of(env: Environment, server: Server) -> Cluster:
    """Starts a test server with the same data, as RECOVERY.md describes."""
    path = server.data + ".backup"
    copy: Cluster = env.cluster(1, start=False)
    for words in (("rewind", server.data, "--to-end", "--output", path),
                  ("restore", path, "--node-id", "1", "--cluster", copy.text,
                   "--data-dir", copy.servers[0].data)):
        done = env.run(*words)
        expect_equal(done.returncode, 0, "exit status of %r" % (done,))
    return copy.start()


def remove(env: Environment, cluster: Cluster, server: Server) -> None:
    server.kill()
    cluster.wait_leader(WAIT_S)
    done = env.client(cluster, "member", "remove", str(server.id), "--force")
    expect_equal(done.returncode, 0, "exit status of %r" % (done,))


@case(timeout=120)
def the_operator_removes_a_diverged_leader_whose_snapshot_the_witness_has(env: Environment) -> None:
    cluster = start(env, leader=1)
    wrong, right, witness = cluster.servers
    right.kill()
    diverge(cluster)
    copy_snapshot_to(witness, cluster)
    tainted = set(witness.snapshots())
    witness.kill()  # So the follower never learns its role.
    right.start()
    expect_halted(wrong, right)
    for server in (wrong, right):
        server.kill()
        server.start()
    expect_halted(wrong, right)
    expect("member remove ID --force" in health(env, cluster), "health has the procedure")
    done = env.run("migrate", "redis://" + copy_of(env, wrong).client_addresses[0], "--verify",
                   "--cluster", copy_of(env, right).text)
    expect(done.returncode == 1 and KEY.encode() in done.stdout + done.stderr, "the key", done)
    witness.start()
    remove(env, cluster, wrong)
    expect_correct(right)
    wait_until(lambda: not tainted & set(witness.snapshots()), WAIT_S, "they are replaced")
    witness.restart_as_data_member()
    expect_correct(witness)


@case(timeout=120)
def a_diverged_follower_halts_the_cluster_until_a_restart_fixes_it(env: Environment) -> None:
    cluster = start(env, leader=2)
    wrong, right, _ = cluster.servers
    diverge(cluster)
    expect_halted(wrong, right)
    for server in (wrong, right):
        attempt(server, ("BGSAVE",))
    time.sleep(0.5)
    expect_equal(wrong.snapshots() + right.snapshots(), [], "snapshots")
    wrong.kill()
    right.kill()
    right.start()
    expect_halted(right)  # It remembers the dispute.
    wrong.start()
    expect_correct(wrong, right)


@case(timeout=120)
def recover_warns_of_a_dispute_and_does_not_choose_a_state(env: Environment) -> None:
    def preview(*servers: Server) -> tuple[int, bool, bool]:
        done = env.run("recover", *(server.data for server in servers))
        return done.returncode, b"diverged   from node 1" in done.stdout, b"--yes" in done.stdout

    cluster = start(env, leader=2)
    wrong, right, _ = cluster.servers
    diverge(cluster)
    expect_halted(wrong, right)
    wrong.kill()
    right.kill()
    expect_equal(preview(right), (0, True, True), "status, warning and command for one server")
    expect_equal(preview(wrong, right), (1, True, False), "the same for both")
    wrong.start()
    right.start()
    expect_correct(wrong, right)
    cluster.stop()
    expect_equal(preview(wrong, right), (0, False, True), "the same after the dispute")


@case(timeout=120)
def a_server_in_a_dispute_refuses_the_snapshot_of_an_unaware_leader(env: Environment) -> None:
    cluster = start(env, leader=1)
    wrong, right, witness = cluster.servers
    diverge(cluster)
    expect_halted(wrong, right)
    right.kill()
    wrong.kill()
    os.remove(os.path.join(wrong.data, "CRASHES"))
    wrong.start(environment=BUG)
    wait_for_writes([wrong], WAIT_S)
    for _ in range(2):
        copy_snapshot_to(witness, cluster)
    right.start()
    wait_until(lambda: wrong.log().count("have diverged") == 2, WAIT_S, "the follower reports it")
    expect_halted(wrong)
    wrong.kill()
    wait_until(lambda: witness.status().role == "leader", WAIT_S, "the witness leads")
    time.sleep(1.5)
    expect("sending the snapshot" not in witness.log(), "the witness offers no snapshot")
    expect_equal(right.snapshots(), [], "snapshots")


@case(timeout=120)
def a_diverged_leader_of_three_hands_over_and_is_rebuilt(env: Environment) -> None:
    cluster = start(env, leader=1, has_witnesses=False)
    wrong, *right = cluster.servers
    diverge(cluster)
    expect_equal(wrong.wait(WAIT_S), 1, "exit status")
    expect_correct(*right)
    wrong.start()
    wait_until(lambda: attempt(wrong, ("LLEN", KEY)) == [1], WAIT_S, "the rebuilt value")
    expect(not any("state digest mismatch" in server.log() for server in right), "one discard")


def overwrite_memory(server: Server, old: bytes, new: bytes) -> None:
    """Skips the huge mappings of AddressSanitizer."""
    process = Path("/proc", str(server.process.pid))
    with open(process / "mem", "r+b", 0) as memory:
        for span in re.findall(r"^(\w+)-(\w+) rw-p", (process / "maps").read_text(), re.M):
            first, end = (int(address, 16) for address in span)
            with contextlib.suppress(OSError):
                memory.seek(first)
                content = memory.read(end - first) if end - first < 1 << 27 else b""
                for found in re.finditer(old, content):
                    memory.seek(first + found.start())
                    memory.write(new)


@case(timeout=120)
def a_bit_that_flips_in_the_leader_costs_no_log(env: Environment) -> None:
    cluster = env.cluster()
    wrong = cluster.wait_settled(WAIT_S)
    right = cluster.followers()
    for part in ("balance=", "1000;"):  # So the whole text is only in the value, not in the log.
        attempt(wrong, ("APPEND", KEY, part))
    overwrite_memory(wrong, b"balance=1000;", b"balance=9000;")
    expect_equal(attempt(wrong, ("GET", KEY)), [b"balance=9000;"], "the flipped value")
    attempt(wrong, ("APPEND", KEY, "paid"))
    wait_until(lambda: len(cluster.running) < 3, WAIT_S, "a server is outvoted")
    expect_equal(cluster.running, right, "the running servers")
    expect_equal(wrong.wait(), 1, "exit status")
    for server in right:
        wait_until(lambda at=server: attempt(at, ("GET", KEY)) == [b"balance=1000;paid"], WAIT_S,
                   "the value")


@case(timeout=120)
def two_of_five_voters_do_not_outvote_the_others(env: Environment) -> None:
    cluster = start(env, leader=1, size=5, has_witnesses=False, wrong_count=2)
    leader, accomplice, *right = cluster.servers
    right[2].terminate()
    diverge(cluster)
    expect_halted(leader, *right[:2])
    right[2].start()
    for server in (leader, accomplice):
        expect_equal(server.wait(WAIT_S), 1, "exit status")
    expect_correct(*right)


@case(timeout=120)
def two_voters_keep_their_states_until_a_restart_fixes_the_leader(env: Environment) -> None:
    cluster = start(env, leader=1, size=2, has_witnesses=False)
    wrong, right = cluster.servers
    diverge(cluster)
    expect_halted(wrong, right)
    wrong.kill()
    wrong.start()
    expect_correct(wrong, right)


@case(timeout=120)
def a_majority_of_the_data_voters_decides_without_the_witnesses(env: Environment) -> None:
    cluster = start(env, leader=1, size=5)
    wrong, *right = cluster.servers[:3]
    diverge(cluster)
    expect_equal(wrong.wait(WAIT_S), 1, "exit status")
    expect_correct(*right)
    for _ in range(2):
        copy_snapshot_to(cluster.servers[4], cluster)
    wrong.start()
    cluster.wait_equal(WAIT_S)
    expect("damaged-0001" in os.listdir(wrong.data), "its files were set aside")


@case(timeout=120)
def an_absent_voter_decides_when_it_returns(env: Environment) -> None:
    cluster = start(env, leader=2)
    wrong, right, third = cluster.servers
    stop_as_data_member(cluster, third)
    lead(env, cluster, right)
    diverge(cluster)
    expect_halted(wrong, right)
    third.start()
    expect_equal(wrong.wait(WAIT_S), 1, "exit status")
    expect_correct(right, third)


@case(timeout=120)
def a_returning_voter_that_also_differs_from_the_leader_keeps_its_state(env: Environment) -> None:
    cluster = start(env, leader=1)
    wrong, right, third = cluster.servers
    stop_as_data_member(cluster, third)
    diverge(cluster)
    expect_halted(wrong, right)
    third.start()
    expect_equal(wrong.wait(WAIT_S), 1, "exit status")
    expect_correct(right, third)


@case(timeout=120)
def a_witness_that_is_far_behind_helps_to_remove_the_wrong_server(env: Environment) -> None:
    cluster = start(env, leader=2)
    wrong, right, witness = cluster.servers
    witness.terminate()
    compact_log(right)
    lease_s = int(etcd.post(right, "lease/grant", {"ID": 7, "TTL": 10})["TTL"])
    diverge(cluster)
    expect_halted(wrong, right)
    witness.start()
    time.sleep(lease_s)
    remove(env, cluster, wrong)
    expect_correct(right)
    lease = etcd.post(right, "lease/timetolive", {"ID": 7})
    expect(int(lease.get("TTL", 0)) > 0, "a lease outlasts the halt")


@case(timeout=120)
def a_server_that_was_outvoted_while_down_learns_it_from_any_leader(env: Environment) -> None:
    cluster = start(env, leader=2)
    wrong, right, third = cluster.servers
    stop_as_data_member(cluster, third)
    diverge(cluster)
    expect_halted(wrong, right)
    wrong.kill()
    third.start()
    expect_correct(right, third)
    lead(env, cluster, third)
    compact_log(third)
    wrong.start()
    expect_equal(wrong.wait(WAIT_S), 1, "exit status")
    expect_correct(right, third)


@case(timeout=120)
def a_diverged_new_server_stops_while_its_split_waits(env: Environment) -> None:
    env.binary = planted(env)
    shards = Shards(env, 0, arguments=["--snapshot-rate", "1M"]).start()
    expect_equal(shards.ask(0, "SET", "ballast", os.urandom(2 << 20)), b"OK")
    shards.succeed("snapshot", "compact")
    child = shards.new_servers(0, size=3)
    wrong, right, absent = child.servers
    shards.begin_split(0, child)
    for server in child.servers:
        server.start(environment=BUG if server is wrong else None)
    parent = shards.await_leader(0)
    wait_until(lambda: "% of a snapshot" in shards.succeed("shard", "list"), WAIT_S, "the copy")
    wait_until(lambda: "is sending a snapshot" in wrong.log(), WAIT_S, "all have connected")
    absent.kill()
    wait_until(lambda: parent.log().count(": installed") == 2, WAIT_S, "two snapshots")
    wrong.expected_end = True
    diverge(shards.clusters[0])
    wait_until(lambda: "state digest mismatch" in wrong.log(), WAIT_S, "the comparison")
    expect(right.running, "the correct server has stopped")
    expect_equal(shards.ask(0, "LLEN", KEY), 1)


run()
