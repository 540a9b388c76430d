"""
The page /metrics: known requests are found in it, and its numbers stay right when the leader
changes, a server restarts, or a snapshot replaces its state.
"""

import os
import re
import shutil
import subprocess
import sys
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import native
import resp
from cluster import fill
from tap import Skip, case, expect, expect_equal, run, wait_until

PHASES = "queue", "disk", "replication", "apply"


def page(server):
    with urllib.request.urlopen("http://%s/metrics" % server.http_address, timeout=10) as reply:
        return reply.read().decode()


def metrics(server):
    """{(name, frozenset of labels): value}."""
    found = {}
    for line in page(server).splitlines():
        if not line.startswith("#"):
            series, value = line.rsplit(" ", 1)
            name, _, labels = series.partition("{")
            found[name, frozenset(re.findall(r'(\w+)="([^"]*)"', labels))] = float(value)
    return found


def value(found, name, **labels):
    """None: the page does not have it."""
    return found.get((name, frozenset(labels.items())))


def requests(found, protocol):
    """{(command, result): number of requests}."""
    counts = {}
    for (name, labels), count in found.items():
        labels = dict(labels)
        if name == "kvapp_request_duration_seconds_count" and labels["protocol"] == protocol:
            counts[labels["command"], labels["result"]] = count
    return counts


def key_counts(found):
    return tuple(value(found, "kvapp_%s_total" % name)
                 for name in ("key_hits", "key_misses", "expired_keys"))


@case()
def each_request_is_counted_with_its_result(env):
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    with cluster.client(sessions=False) as client:
        for number in range(5):
            client.put(b"a%d" % number, b"1")
        client.get(b"a1")
        client.get(b"missing")
        client.delete(b"a2")
        client.list()
    with resp.Connection(server.client_address) as redis:
        redis.pipeline([(b"SET", b"x", b"1"), (b"GET", b"x"), (b"GET", b"missing"),
                        (b"MGET", b"x", b"a1", b"missing"), (b"INCR", b"x"), (b"GET",), (b"NOPE",),
                        (b"SETRANGE", b"x", b"a", b"b"), (b"PING",)])
        redis.pipeline([(b"MULTI",), (b"GET", b"x"), (b"SET", b"y", b"1"), (b"EXEC",)])
        redis.pipeline([(b"MULTI",), (b"GET", b"x"), (b"DISCARD",)])
    found = metrics(server)
    expect_equal(requests(found, "native"), {
        ("put", "ok"): 5, ("get", "ok"): 2, ("delete", "ok"): 1, ("list", "ok"): 1}, "native")
    expect_equal(requests(found, "redis"), {
        ("set", "ok"): 2, ("get", "ok"): 3, ("get", "error"): 1, ("mget", "ok"): 1,
        ("incr", "ok"): 1, ("unknown", "error"): 1, ("setrange", "error"): 1, ("ping", "ok"): 1,
        ("multi", "ok"): 2, ("exec", "ok"): 1, ("discard", "ok"): 1}, "redis")
    expect_equal(key_counts(found), (5, 3, 0), "hits, misses and expired keys")
    for phase in PHASES:
        expect_equal(value(found, "kvapp_write_phase_duration_seconds_count", phase=phase),
                     value(found, "kvapp_write_batch_entries_count"), "batches in " + phase)


@case()
def a_redirected_request_is_counted_by_the_leader_alone(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    put = native.command(native.PUT, key=b"a", value=b"1")
    for server in cluster.servers:
        with native.Connection(server.client_address) as connection:
            connection.ask(put)
        expect_equal(requests(metrics(server), "native"),
                     {("put", "ok"): 1} if server is leader else {}, "node %d" % server.id)


@case(alone=True)
def durations_are_those_that_a_client_sees(env):
    cluster = env.cluster(size=1)
    with cluster.client(sessions=False) as client:
        begun = time.monotonic()
        for _ in range(100):
            client.put(b"a", b"1")
        seen = time.monotonic() - begun
    found = metrics(cluster.servers[0])
    counted = value(found, "kvapp_request_duration_seconds_sum", protocol="native", command="put",
                    result="ok")
    expect(0 < counted <= seen, "seconds of 100 puts", counted, seen)
    phases = {phase: value(found, "kvapp_write_phase_duration_seconds_sum", phase=phase)
              for phase in PHASES}
    expect(phases["queue"] + phases["replication"] + phases["apply"] <= seen, "sum", phases, seen)


@case()
def prometheus_accepts_the_page(env):
    if shutil.which("promtool") is None:
        raise Skip("promtool is not installed (Debian package prometheus)")
    cluster = env.cluster()
    leader = cluster.wait_settled()
    with cluster.client() as client:
        client.put(b"a", b"1")
    resp.ask(leader.client_address, b"GET", b"a")
    for server in cluster.servers:
        done = subprocess.run(["promtool", "check", "metrics"], input=page(server).encode(),
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=10,
                              check=False)
        expect_equal((done.returncode, done.stdout), (0, b""), "promtool of node %d" % server.id)


@case(timeout=60)
def a_new_leader_takes_over_what_leaders_count(env):
    cluster = env.cluster()
    old = cluster.wait_settled()
    before = {server.id: metrics(server) for server in cluster.servers}
    for server in cluster.servers:
        found, leads = before[server.id], server is old
        expect_equal(value(found, "kvapp_raft_is_leader"), leads, "who leads")
        others = {other.id for other in cluster.servers if other is not server}
        for name in "kvapp_member_connected", "kvapp_member_lag_entries":
            members = {int(dict(labels)["member"]) for found_name, labels in found
                       if found_name == name}
            expect_equal(members, others if leads else set(), name)
    old.kill()
    new = cluster.wait_leader()
    with cluster.client() as client:
        client.put(b"a", b"1")
    found = metrics(new)
    name = "kvapp_raft_leader_changes_total"
    expect(value(found, name) > value(before[new.id], name) > 0, "leaders seen by the new one")
    expect(value(found, "kvapp_raft_elections_total") >= 1, "elections of the new leader")
    expect_equal(value(found, "kvapp_member_connected", member=str(old.id)), 0, "the killed one")
    expect_equal(value(found, "kvapp_problem", problem="member_away"), 1, "the problem")
    old.start()
    wait_until(lambda: value(metrics(new), "kvapp_member_lag_entries", member=str(old.id)) == 0, 10,
               "the killed server has caught up")


@case(timeout=60)
def a_restarted_server_counts_nothing_twice(env):
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    with resp.Connection(server.client_address) as redis:
        for number in range(10):
            redis.ask(b"SET", b"k%d" % number, b"1", b"PX", b"50")
        # The reads are in the log, since their transaction also writes.
        redis.pipeline([(b"MULTI",), (b"GET", b"a"), (b"SET", b"a", b"1"), (b"GET", b"a"),
                        (b"EXEC",)])
    wait_until(lambda: key_counts(metrics(server)) == (1, 1, 10), 10, "ten keys expire")
    server.kill()
    server.start()
    cluster.wait_settled()  # It has applied its whole log.
    found = metrics(server)
    expect_equal(value(found, "kvapp_keys"), 1, "keys after the restart")
    expect_equal(key_counts(found), (0, 0, 0), "what the new process has counted")
    expect_equal(requests(found, "redis"), {}, "requests to the new process")
    expect(time.time() - value(found, "process_start_time_seconds") < 30, "its start")


@case(timeout=60)
def a_received_snapshot_resets_no_counter(env):
    cluster = env.cluster(arguments=["--snapshot-entries", "100"])
    follower = cluster.followers()[0]
    resp.ask(follower.client_address, b"GET", b"missing")
    cluster.wait_equal()
    leader = cluster.find_leader()
    follower.pause()
    # As long as the follower counts as connected, the leader keeps the log for it.
    name = str(follower.id)
    wait_until(lambda: value(metrics(leader), "kvapp_member_connected", member=name) == 0, 20,
               "the follower is away")
    written = fill(cluster, 100, 2000, rounds=12)
    follower.resume()
    cluster.wait_equal(30)
    wait_until(lambda: value(metrics(follower), "kvapp_snapshots_total", event="received") == 1, 10,
               "the follower has received a snapshot")
    found = metrics(follower)
    expect_equal(value(found, "kvapp_key_misses_total"), 1, "misses before the snapshot")
    expect_equal(value(found, "kvapp_keys"), len(written), "keys after it")
    sent = [value(metrics(server), "kvapp_snapshots_total", event="sent")
            for server in cluster.servers]
    expect_equal(sum(sent), 1, "snapshots sent")


if __name__ == "__main__":
    run()
