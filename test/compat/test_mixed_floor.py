"""Clusters of the last release that are still below feature level 11, while they are upgraded."""

import contextlib
import http.client
import socket

import released  # puts test/lib into the path
import samples

import resp
from cluster import Cluster, Environment, Server, membership_of
from migrating import Migrate, Redis
from tap import case, expect, expect_equal, run, wait_until

REMEDY = "kvapp client upgrade finish"


def level_of(env: Environment, cluster: Cluster) -> int:
    level: int = env.json(cluster, "upgrade")["level"]
    return level


def is_ready(server: Server, path: str = "/health/ready") -> bool:
    with contextlib.closing(http.client.HTTPConnection(server.http_address, timeout=10)) as page:
        page.request("GET", path)
        return page.getresponse().status == 200


def restart(server: Server, binary: str, **variables: str) -> None:
    server.terminate()
    server.binary = binary
    server.start(environment=variables)


def start_unfinished(env: Environment, release: str) -> Cluster:
    """Runs the last release on the data of an older one, so the cluster keeps that level."""
    samples.unpack(release, env.folder, "three")
    cluster, joined = samples.three(env, released.binary_of(released.LAST))
    cluster.servers[2] = joined
    return cluster.start()


def check_first_server_halts(env: Environment, release: str) -> None:
    cluster = start_unfinished(env, release)
    level, leader = level_of(env, cluster), cluster.wait_leader()
    new, other = cluster.followers()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"{env.folder}/notify")
        systemd.settimeout(30)
        restart(new, env.binary, NOTIFY_SOCKET=systemd.getsockname())
        cluster.wait_settled()
        for words in ("GET", "counter"), ("SET", "refused", 1), ("EVAL", "return 1", 0):
            reply = resp.ask(new.client_address, *words, timeout=30)
            expect(isinstance(reply, resp.Error) and REMEDY in str(reply), words, reply)
        expect(not is_ready(new) and not is_ready(new, "/health/voter"), "it is not ready")
        wait_until(lambda: "not ready: " in new.log() and REMEDY in new.log(), 30, "the warning")
        done = env.run("client", "--cluster", f"{new.address},{leader.address}", "get", "counter")
        expect_equal(done.returncode, 0, "exit status of a client that starts at that server")

        other.kill()
        expect_equal(resp.ask(leader.client_address, "SET", "stored", 1), b"OK", "its vote counts")
        other.start()
        cluster.wait_settled()
        expect_equal(level_of(env, cluster), level, "the feature level")

        heard = ""
        with contextlib.suppress(TimeoutError):
            systemd.settimeout(0.1)
            while True:
                heard += systemd.recv(4096).decode()
        expect(REMEDY in heard and "READY=1" not in heard, "systemd heard", heard)
        wait_until(lambda: env.client(cluster, "upgrade", "finish").returncode == 0, 20, "finish")
        systemd.settimeout(30)
        while "READY=1" not in systemd.recv(4096).decode():
            pass
    wait_until(lambda: is_ready(new) and is_ready(new, "/health/voter"), 20, "it is ready")
    expect_equal(resp.ask(new.client_address, "MGET", "refused", "stored"), [None, b"1"], "keys")


@case(timeout=120)
def a_rolling_restart_halts_at_its_first_server_at_level_10(env: Environment) -> None:
    check_first_server_halts(env, "e2670409")


@case(timeout=120)
def a_rolling_restart_halts_at_its_first_server_at_level_2(env: Environment) -> None:
    check_first_server_halts(env, "d64cdcb")


@case(timeout=120)
def a_new_leader_raises_the_level_of_its_old_followers(env: Environment) -> None:
    cluster = start_unfinished(env, "d64cdcb")
    new = cluster.followers()[0]
    restart(new, env.binary)
    cluster.wait_settled()
    env.client(cluster, "leader", "transfer", str(new.id)).check_returncode()
    wait_until(lambda: level_of(env, cluster) == 11, 20, "the feature level")
    for server in cluster.servers:
        expect_equal(resp.ask(server.client_address, "SET", "k", 1), b"OK", "a write")
    restart(new, released.binary_of(released.LAST))
    cluster.wait_settled()


@case(timeout=120)
def a_migration_starts_only_after_the_upgrade_is_finished(env: Environment) -> None:
    cluster, source = start_unfinished(env, "e2670409"), Redis(env)
    source.send(("SET", "migrated", "1"))
    address = cluster.wait_leader().client_address
    Migrate(env, cluster, source.url, "--replace").expect_exit(1, "needs feature level 11", REMEDY)
    expect_equal(resp.ask(address, "EXISTS", "migrated", "counter"), 1, "keys after the refusal")
    wait_until(lambda: env.client(cluster, "upgrade", "finish").returncode == 0, 20, "finish")
    Migrate(env, cluster, source.url, "--replace").wait_for("caught up")
    expect_equal(resp.ask(address, "GET", "migrated"), b"1", "the key")


@released.case_with_last(timeout=120)
def a_raise_is_not_taken_for_a_new_cluster(env: Environment, release: str) -> None:
    """A member that has never started keeps the last release at the first level. A new cluster
    would wait for that member, and then log a Redis version."""
    old = released.binary_of(release)
    cluster = env.cluster(binary=old, start=False)
    for binary in old, env.binary, old:
        for server in cluster.servers[:2]:
            server.binary = binary
            server.start()
        leader = cluster.wait_leader()
        address = leader.client_address
        wait_until(lambda one=leader: membership_of(one)[0].index > 0, 20, "a logged membership")
        expect_equal(resp.ask(address, "SET", "k", 1), b"OK", "a write")
        if level_of(env, cluster) > 2:
            expect_equal(resp.ask(address, "HELLO")[3], b"7.0.15", "the Redis version")
        for server in cluster.running:
            server.terminate()


if __name__ == "__main__":
    run()
