"""A cluster keeps the Redis version of the release that created it: 7.0 up to kvapp 0.7."""

import os

import released  # puts test/lib into the path

import resp
import samples
from cluster import Cluster, Environment
from tap import expect_equal, run, wait_until

NAME = "redis-compatibility"


def expect_redis(cluster: Cluster, version: bytes) -> None:
    cluster.wait_settled()
    is_old = version == b"7.0.15"
    for address in cluster.client_addresses:
        with resp.Connection(address) as connection:
            connection.pipeline([("DEL", "z", "s"), ("ZADD", "z", "0.1", "m"),
                                 ("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"),
                                 ("XGROUP", "CREATECONSUMER", "s", "g", "c")])
            expect_equal((connection.ask("HELLO")[3], connection.ask("ZSCORE", "z", "m"),
                          b"inactive" in connection.ask("XINFO", "CONSUMERS", "s", "g")[0]),
                         (version, b"0.10000000000000001" if is_old else b"0.1", not is_old),
                         "the replies of " + address)
    cluster.wait_equal()


@released.case_with_binary("834378b9", timeout=60)
def no_cluster_is_founded_with_a_released_member(env: Environment, release: str) -> None:
    cluster = env.cluster(start=False)
    first, _, old = cluster.servers
    old.binary = released.binary_of(release)
    cluster.start(wait=False)
    wait_until(lambda: "runs an older version" in first.log(), 15, "the reason")
    expect_equal(first.status(), None, "the status of a server that waits")


@released.case_for_each(timeout=60)
def old_data_and_backups_keep_their_version_at_the_newest_level(env: Environment,
                                                                release: str) -> None:
    samples.unpack(release, env.folder, "alone")
    cluster = samples.alone(env).start()
    path = os.path.join(env.folder, "alone", "backup")
    restored = env.cluster(size=1, start=False)
    env.run("restore", path, "--node-id", "1", "--cluster", restored.text, "--data-dir",
            restored.servers[0].data).check_returncode()
    for one in cluster, restored.start():
        env.client(one, "upgrade", "finish").check_returncode()
        expect_redis(one, b"7.0.15" if released.is_older(release, "834378b9") else b"8.4.0")
        env.client(one, "config", "set", NAME, "8.4").check_returncode()
        expect_redis(one, b"8.4.0")


if __name__ == "__main__":
    run()
