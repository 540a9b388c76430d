"""A data set of a given size, for tests of disk space and snapshots."""

import random

import native
from cluster import Cluster
from tap import expect_equal

VALUE_SIZE = 64 * 1024
VALUES_PER_MIB = 16


class Store:
    """Overwrites keys with values that cannot be compressed, and remembers them."""

    def __init__(self, cluster: Cluster, mib: int) -> None:
        self.cluster = cluster
        self.mib = mib
        self.values: dict[bytes, bytes] = {}
        self.count = 0

    def next_pair(self) -> tuple[bytes, bytes]:
        key = b"%04d" % (self.count % (self.mib * VALUES_PER_MIB))
        self.count += 1
        return key, random.randbytes(VALUE_SIZE)

    def put(self, client: native.Client) -> None:
        key, value = self.next_pair()
        client.put(key, value)
        self.values[key] = value

    def write(self, mib: int) -> None:
        with self.cluster.client() as client:
            for _ in range(mib * VALUES_PER_MIB):
                self.put(client)

    def check(self) -> None:
        self.cluster.wait_equal(40)
        with self.cluster.client() as client:
            wrong = [key for key, value in self.values.items() if client.get(key)[0] != value]
        expect_equal(wrong, [], "keys that lack their last value")
