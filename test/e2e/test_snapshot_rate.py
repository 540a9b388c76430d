"""
Snapshot transfers over a slow link, which they share with heartbeats. The tests measure the link's
queue, since latencies depend on the machine's load. See also test/cluster/test_snapshot_pace.c.
"""

import contextlib
import json
import os
import statistics
import subprocess
import sys
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import Cluster
from namespaces import enter_namespaces, need_namespaces
from store import Store
from tap import Skip, case, expect, run, wait_until

LINK_BYTES_PER_MS = 2000
ELECTION_TIMEOUT_MS = 150
# The queue is on the receiving side, as in a router, because TCP keeps its own host's queues short.
# Reno, like the usual CUBIC, fills any queue.
SLOW_LINK = f"""
    echo reno > /proc/sys/net/ipv4/tcp_congestion_control
    ip link set lo mtu 1500
    ip link add slow up type ifb
    tc qdisc add dev slow root tbf rate {LINK_BYTES_PER_MS}kbps burst 16k latency 2s
    tc qdisc add dev lo ingress
    tc filter add dev lo ingress u32 match u32 0 0 action mirred egress redirect dev slow
"""


@contextlib.contextmanager
def slow_link() -> Iterator[None]:
    need_namespaces()
    try:
        if subprocess.call(["sh", "-ec", SLOW_LINK]) != 0:
            raise Skip("the kernel cannot emulate a slow link")
        yield
    finally:
        subprocess.call(["sh", "-c", "tc qdisc del dev lo ingress; ip link del slow"])


def queue_ms() -> float:
    output = subprocess.check_output(["tc", "-s", "-j", "qdisc", "show", "dev", "slow"])
    return json.loads(output)[0]["backlog"] / LINK_BYTES_PER_MS


def catch_up(env, cluster: Cluster) -> list[float]:
    """Lets server 3 catch up from a snapshot, and returns samples of queue_ms."""
    member = cluster.server(3)
    member.terminate()
    store = Store(cluster, 6)
    for mib in 6, 1:
        store.write(mib)
        env.client(cluster, "snapshot")
    with slow_link():
        member.start()
        wait_until(lambda: "is sending a snapshot" in member.log(), 20, "the transfer begins")
        samples = []

        def has_arrived() -> list[str]:
            samples.append(queue_ms())
            return member.snapshots()
        wait_until(has_arrived, 40, "the snapshot arrives")
    store.check()
    return samples


@case(timeout=90)
def a_transfer_keeps_the_queue_short(env) -> None:
    delay_ms = statistics.median(catch_up(env, env.cluster()))
    expect(delay_ms < ELECTION_TIMEOUT_MS, "heartbeats arrive in time", delay_ms)


@case(timeout=90)
def a_transfer_to_a_witness_keeps_the_queue_short(env) -> None:
    delay_ms = statistics.median(catch_up(env, env.witness_cluster()))
    expect(delay_ms < ELECTION_TIMEOUT_MS, "heartbeats arrive in time", delay_ms)


@case(timeout=90)
def a_fixed_rate_ignores_the_queue(env) -> None:
    delay_ms = max(catch_up(env, env.cluster(arguments=["--snapshot-rate", "64M"])))
    expect(delay_ms > ELECTION_TIMEOUT_MS, "the transfer fills the queue", delay_ms)


if __name__ == "__main__":
    enter_namespaces()
    run()
