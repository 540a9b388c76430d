"""
A long outage of a data member, while the witness has a small disk. Servers 1 and 2 are the data
members A and B.
"""

import contextlib
import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import resp
from cluster import Cluster, Environment, Server
from control_group import peak_mib
from small_disk import DISK_MIB, small_disk
from store import VALUES_PER_MIB, Store
from tap import expect, expect_equal, release_of

MEMORY_MIB = 64  # the most that a witness may use


@contextlib.contextmanager
def small_witness(cluster: Cluster, mib: int = DISK_MIB) -> Iterator[list[Server]]:
    with small_disk(cluster.server(3).data, mib):
        try:
            yield cluster.start().servers
        finally:
            if cluster.server(3).running:  # Otherwise its exit must be reported.
                cluster.server(3).kill()


def write_without_retries(store: Store, server: Server, mib: int) -> None:
    with resp.Connection(server.client_address, timeout=60) as connection:
        for _ in range(mib):
            pairs = [store.next_pair() for _ in range(VALUES_PER_MIB)]
            replies = connection.pipeline([("SET", *pair) for pair in pairs])
            expect_equal(set(replies), {b"OK"}, "the replies")
            store.values.update(pairs)


def kill_during_transfers(witness: Server, receiver: Server, work: Callable[[], object]) -> int:
    """Restarts the witness once for each snapshot that arrives, and returns how often it did."""
    killed = set()
    with ThreadPoolExecutor(1) as pool:
        working = pool.submit(work)
        while not working.done():
            time.sleep(0.005)
            newest = max(receiver.snapshots(), default="")
            with contextlib.suppress(FileNotFoundError):
                if os.path.getsize(receiver.data + "/snapshot.part") and newest not in killed:
                    killed.add(newest)
                    witness.kill()
                    witness.start()
        working.result()
    return len(killed)


def survive_outage(env: Environment, data_mib: int, disk_mib: int, options: list[str],
                   kills: bool) -> None:
    """B misses ten times what the witness's disk holds. Then A is destroyed, and B returns."""
    cluster = env.witness_cluster(start=False, arguments=options, binary=release_of(env))
    store = Store(cluster, data_mib)
    with small_witness(cluster, disk_mib) as (first, second, witness):
        second.terminate()
        cluster.wait_leader()
        if kills:
            count = kill_during_transfers(witness, witness, lambda: store.write(10 * disk_mib))
            print("# killed during", count, "copies")
            expect(count >= 10, "the witness was killed during the copies", count)
        else:
            write_without_retries(store, first, 10 * disk_mib)
        first.destroy()
        second.start()
        if kills:
            count = kill_during_transfers(witness, second, lambda: cluster.wait_leader(120))
            expect(count > 0, "the witness was killed while it sent its snapshot")
        expect_equal(cluster.wait_leader(120).id, second.id, "the leader")
        store.check()
        store.write(disk_mib)
        print("# the witness's peak: %.0f MiB" % peak_mib(witness))
        expect(peak_mib(witness) < MEMORY_MIB, "the witness stays small")
