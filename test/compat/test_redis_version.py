"""A cluster keeps the Redis version of the release that created it: 7.0 up to kvapp 0.7."""

import os

import released  # puts test/lib into the path

import resp
from cluster import Cluster, Environment
from tap import Skip, expect, expect_equal, run, wait_until

NAME = "redis-compatibility"


def binary_of(release: str) -> str:
    try:
        return released.build(release)
    except released.NoHistory as error:
        raise Skip(str(error)) from error


def expect_redis(cluster: Cluster, version: bytes) -> None:
    cluster.wait_settled()
    is_old = version == b"7.0.15"
    for address in cluster.client_addresses:
        with resp.Connection(address) as connection:
            connection.pipeline([("ZADD", "z", "0.1", "m"),
                                 ("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"),
                                 ("XGROUP", "CREATECONSUMER", "s", "g", "c")])
            expect_equal((connection.ask("HELLO")[3], connection.ask("ZSCORE", "z", "m"),
                          b"inactive" in connection.ask("XINFO", "CONSUMERS", "s", "g")[0]),
                         (version, b"0.10000000000000001" if is_old else b"0.1", not is_old),
                         "the replies of " + address)
    cluster.wait_equal()


@released.case_with_binary("e2670409", timeout=90)
def an_upgraded_cluster_keeps_7_0_until_the_operator_changes_it(env: Environment,
                                                                release: str) -> None:
    cluster = env.cluster(binary=binary_of(release))
    for server in cluster.servers:
        expect_redis(cluster, b"7.0.15")
        server.terminate()
        server.binary = env.binary
        server.start()
    address = cluster.wait_settled().client_address
    expect_equal(resp.ask(address, "CONFIG", "SET", NAME, "7.0"), b"OK", "no change")
    reply = resp.ask(address, "CONFIG", "SET", NAME, "8.4")
    expect(b"upgrade finish" in reply, "a refusal during the upgrade", reply)
    env.client(cluster, "upgrade", "finish").check_returncode()
    expect_redis(cluster, b"7.0.15")
    env.client(cluster, "config", "set", NAME, "8.4").check_returncode()
    expect_redis(cluster, b"8.4.0")


@released.case_with_binary("834378b9", timeout=60)
def no_cluster_is_founded_with_a_released_member(env: Environment, release: str) -> None:
    cluster = env.cluster(start=False)
    first, _, old = cluster.servers
    old.binary = binary_of(release)
    cluster.start(wait=False)
    wait_until(lambda: "runs an older version" in first.log(), 15, "the reason")
    expect_equal(first.status(), None, "the status of a server that waits")


@released.case_for_each(timeout=60)
def old_data_and_backups_keep_their_version_at_the_newest_level(env: Environment,
                                                                release: str) -> None:
    cluster = env.cluster(size=1, binary=binary_of(release))
    env.client(cluster, "set", "k", "v").check_returncode()
    cluster.stop()
    cluster.servers[0].binary = env.binary
    path = os.path.join(env.folder, "backup")
    env.client(cluster.start(), "backup", path).check_returncode()
    restored = env.cluster(size=1, start=False)
    env.run("restore", path, "--node-id", "1", "--cluster", restored.text, "--data-dir",
            restored.servers[0].data).check_returncode()
    for one in cluster, restored.start():
        env.client(one, "upgrade", "finish").check_returncode()
        expect_redis(one, b"7.0.15" if released.is_older(release, "834378b9") else b"8.4.0")


if __name__ == "__main__":
    run()
