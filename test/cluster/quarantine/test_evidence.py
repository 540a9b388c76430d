"""What counts against a request and what does not, also in containers and on a frozen volume."""

import contextlib
import glob
import http.client
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

# pylint: disable=wrong-import-position
import resp
from cluster import Cluster, Environment, Server
from container import make_group
from control_group import containers
from small_disk import fill, frozen, small_disks
from tap import Skip, case, expect, expect_equal, release_of, run, wait_until

CONTAINER = ("unshare --pid --fork --kill-child --mount-proc "
             "sh -c 'mount -t tmpfs none /dev/shm && exec \"$0\" \"$@\"'")
WAIT_S = 40
SMALL_LOG = ["--segment-size", "4M", "--snapshot-entries", "1000000", "--snapshot-bytes", "1G"]


def planted(binary: str) -> str:
    return os.path.join(os.path.dirname(binary), "test/cluster/quarantine/kvapp_planted")


def ask(server: Server, *words: object) -> object:
    try:
        with resp.Connection(server.client_address, timeout=WAIT_S) as redis:
            return redis.pipeline([words])[0]
    except (OSError, resp.Closed, resp.NoAnswer) as error:
        return error


def status_of(address: str, path: str, method: str = "GET", body: str | None = None) -> int:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=WAIT_S)) as web:
        web.request(method, path, body)
        return web.getresponse().status


def wait_for_writes(server: Server) -> None:
    wait_until(lambda: ask(server, "SET", "probe", 1) == b"OK", WAIT_S, "writes")


def need(command: str) -> None:
    if subprocess.run(command, shell=True, capture_output=True, check=False).returncode != 0:
        raise Skip("this command fails: " + command)


def restart_after_crash(server: Server, **environment: str) -> int:
    """Returns the exit status. Drops the log, whose report of the bug would fail the case."""
    status = server.wait(WAIT_S)
    os.remove(server.log_path)
    server.start(environment=environment)
    return status


@case(timeout=120)
def repeated_kills_during_one_write_blame_nothing(env: Environment) -> None:
    server = env.cluster(1, binary=planted(env.binary)).servers[0]
    with resp.Connection(server.client_address) as redis:
        redis.send(resp.encode("HSET", "key", "field", "execute:loop"))
        for _ in range(4):
            until = server.cpu_seconds() + 0.5
            wait_until(lambda until=until: server.cpu_seconds() > until, WAIT_S, "the write runs")
            server.kill()
            server.start()
    server.kill()
    expect("quarantine" not in server.log(), "the log")


@case(timeout=120)
def a_write_that_succeeds_after_a_crash_is_accepted_again(env: Environment) -> None:
    cluster = env.cluster()
    faulty, other = cluster.followers()
    faulty.terminate()
    faulty.binary = planted(env.binary)
    faulty.start()
    wait_for_writes(faulty)
    request = ("HSET", "key", "field", "execute:check")
    expect_equal(ask(other, *request), 1)
    faulty.wait(WAIT_S)
    wait_until(lambda: "quarantined" in str(ask(other, *request)), WAIT_S, "a refusal")
    faulty.binary = env.binary
    restart_after_crash(faulty)
    wait_until(lambda: all(ask(server, *request) == 0 for server in cluster.servers), WAIT_S,
               "all servers accept it")


@case(timeout=120)
def a_slow_read_that_succeeds_is_not_banned(env: Environment) -> None:
    cluster = env.cluster(binary=planted(env.binary), arguments=("--watchdog", "18s"))
    first, second = cluster.followers()
    expect_equal(ask(first, "HLEN", "execute:slow"), 0)
    wait_until(lambda: ask(second, "HLEN", "execute:slow") == 0, 10, "another server accepts it")


@case(timeout=120)
def health_fails_while_lease_expiry_is_banned(env: Environment) -> None:
    port = env.ports.take()
    cluster = env.cluster(1, binary=planted(env.binary), arguments=("--etcd-port", str(port)),
                          start=False)
    server = cluster.servers[0]
    server.start(environment={"PLANTED_LEASE_BUG": "1"})
    wait_for_writes(server)
    expect_equal(status_of("127.0.0.1:%d" % port, "/v3/lease/grant", "POST", '{"TTL":2}'), 200)
    for _ in range(2):
        restart_after_crash(server, PLANTED_LEASE_BUG="1")
    wait_for_writes(server)
    wait_until(lambda: b"lease expiry" in env.client(cluster, "health").stdout, WAIT_S, "health")
    expect_equal(env.client(cluster, "health").returncode, 1)
    expect_equal(status_of(server.http_address, "/health/leader?routing"), 200)


def void_in_container(env: Environment, kind: str, setup: str = "") -> list[int]:
    """Each start gets a new /dev/shm, as under Docker. Returns the exit statuses."""
    need(CONTAINER + " true")
    script = os.path.join(env.folder, "contained")
    with open(script, "w", encoding="utf-8") as file:
        file.write('#!/bin/sh\n%s\nexec %s %s "$@"\n' % (setup, CONTAINER, planted(env.binary)))
    os.chmod(script, 0o755)
    cluster = env.cluster(1, binary=script, arguments=("--watchdog", "3s") * (kind == "loop"))
    server = cluster.servers[0]
    request = ("HSET", "key", "field", "execute:" + kind)
    statuses = []

    def has_recovered() -> bool:
        if not server.running:
            statuses.append(restart_after_crash(server))
        return "is void" in server.log()

    try:
        wait_for_writes(server)
        ask(server, *request)
        wait_until(has_recovered, WAIT_S, "the entry is voided")
        wait_for_writes(server)
        expect("quarantined" in str(ask(server, *request)), "the retry is refused")
        expect_equal(status_of(server.http_address, "/health/ready"), 200)
    finally:
        server.kill()
    return statuses


@case(timeout=120)
def process_1_exits_after_the_watchdog_and_after_a_failed_check(env: Environment) -> None:
    for kind in ("loop", "check"):
        expect_equal(void_in_container(env, kind), [128 + signal.SIGABRT] * 2, kind)


@case(timeout=120)
def an_oom_kill_is_blamed_although_shared_memory_is_lost(env: Environment) -> None:
    env.binary = release_of(env)
    need("test -x " + planted(env.binary))
    group = make_group("kvapp-evidence-%d" % os.getpid(), 256 << 20)
    if group is None:
        raise Skip("no control group can be made")

    def is_removed() -> bool:
        with contextlib.suppress(OSError):
            os.rmdir(group)
        return not os.path.exists(group)

    try:
        void_in_container(env, "allocate", "echo $$ > %s/cgroup.procs" % group)
    finally:
        wait_until(is_removed, WAIT_S, "the container stops")


@contextlib.contextmanager
def follower_on_own_volume(cluster: Cluster) -> Iterator[Server]:
    leader, _, follower = cluster.servers
    path = follower.data
    need(f"mkdir {path} && truncate -s 1G {path}.img && mkfs.ext4 -q {path}.img && "
         f"mount -o loop {path}.img {path}")
    try:
        leader.arguments = leader.arguments + ["--priority", "9"]
        cluster.start()
        wait_until(lambda: cluster.wait_leader() is leader, WAIT_S, "the preferred leader")
        wait_for_writes(follower)
        yield follower
        cluster.stop()
        expect_equal(glob.glob("/dev/shm/kvapp-%x-%x" % (
            os.stat(path).st_dev, os.stat(path + "/CRASHES").st_ino)), [], "leftovers")
    finally:
        subprocess.run(["umount", "--lazy", path], check=False)


@case(timeout=120)
def a_follower_on_a_frozen_volume_keeps_serving(env: Environment) -> None:
    with follower_on_own_volume(env.cluster(start=False)) as server, frozen(server):
        for number in range(1, 50):
            expect_equal(ask(server, "INCR", "count"), number)
            expect_equal(ask(server, "GET", "count"), b"%d" % number)
        expect_equal(status_of(server.http_address, "/health/live"), 200)


def is_sealed(server: Server) -> bool:
    with open(os.path.join(server.data, "CRASHES"), "rb") as file:
        return any(file.read()[-8:])


@case(timeout=120)
def so_it_does_during_a_write_that_nearly_exhausts_its_memory(env: Environment) -> None:
    """Such a write seals the crash record, and may only be seen after the seal is removed."""
    cluster = env.cluster(start=False, binary=release_of(env))
    cluster.servers[-1].binary = planted(release_of(env))
    need("test -x " + cluster.servers[-1].binary)
    with containers(cluster, 256), follower_on_own_volume(cluster) as server:
        leader = cluster.wait_leader()
        with frozen(server):
            expect_equal(ask(leader, "HSET", "key", "first", "execute:hoard"), 1)
            expect_equal(ask(server, "HLEN", "key"), 1)
        expect_equal(ask(leader, "HSET", "key", "second", "execute:hoard"), 1)
        wait_until(lambda: is_sealed(server), WAIT_S, "the seal")
        index = leader.status().applied
        with frozen(server):
            expect_equal(ask(server, "HLEN", "key"), 2)
            expect_equal(status_of(server.http_address, "/health/live"), 200)
            expect(not (server.status().applied >= index and is_sealed(server)),
                   "the write only counts as applied without the seal")
        wait_until(lambda: server.status().applied >= index, WAIT_S, "the write is applied")
        expect(not is_sealed(server), "the seal is removed")


def expect_routed_when_full(server: Server) -> None:
    web = server.http_address
    wait_until(lambda: ask(server, "SET", os.urandom(8), bytes(100000)) != b"OK" and
               status_of(web, "/health/leader") == status_of(web, "/health/ready") == 503,
               WAIT_S, "the server is full")
    for path in ("/health/leader", "/health/ready", "/health/voter"):
        expect_equal([status_of(web, path + "?routing"), status_of(web, path, "OPTIONS")],
                     [200, 200], path)


@case(timeout=120)
def a_leader_that_stays_busy_is_not_reported_as_missing(env: Environment) -> None:
    cluster = env.cluster(binary=planted(env.binary))
    for server in cluster.wait_settled(), cluster.followers()[0]:
        with resp.Connection(server.client_address, timeout=15) as redis:
            began = time.monotonic()
            reply = redis.ask("HSET", "key", "field", "execute:busy")
            expect(reply.startswith(b"TRYAGAIN"), "the reply", reply)
            expect(time.monotonic() - began > 2, "the server has retried the write first")


@case(timeout=120)
def load_balancers_keep_a_leader_whose_memory_is_full(env: Environment) -> None:
    cluster = env.cluster(arguments=("--maxmemory", "1mb"))
    expect_routed_when_full(cluster.wait_leader())
    expect_equal(status_of(cluster.followers()[0].http_address, "/health/leader?routing"), 503)


@case(timeout=120)
def load_balancers_keep_a_leader_whose_disk_is_full(env: Environment) -> None:
    cluster = env.cluster(1, arguments=SMALL_LOG, start=False)
    with small_disks(cluster):
        cluster.start()
        fill(cluster.servers[0])
        expect_routed_when_full(cluster.servers[0])


if __name__ == "__main__":
    run()
