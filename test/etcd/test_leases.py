"""A lease lasts while its holder renews it, whatever holds up the log, and ends once it stops."""

import concurrent.futures
import contextlib
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Cluster, Environment, Server, die_with_parent
from rpc import Client, prefix
from small_disk import frozen, own_volumes
from tap import case, expect, expect_equal, run, wait_until

import etcd

TTL = 3
STALL_S = TTL + 1.5
WAIT_S = 30
PATIENT = ["--script-time-limit", "60000"]
# Runs for ARGV[1] seconds of CPU time, or until it is killed.
BUSY = "local from = os.clock() while os.clock() - from < 0 + ARGV[1] do end return 'done'"
KEEP_ALIVE = "Lease/LeaseKeepAlive"


def data_members(cluster: Cluster) -> list[Server]:
    return [server for server in cluster.running if not server.is_witness]


def exists(client: Client, key: bytes) -> bool:
    return client.call("KV/Range", {1: key}).number(4) == 1


def lease_with_key(client: Client, key: bytes, ttl: int = TTL) -> int:
    lease = client.grant(ttl)
    client.put(key, b"", lease)
    return lease


@contextlib.contextmanager
def renewing(*renewals: Callable[[], int]) -> Iterator[None]:
    """Calls each function repeatedly. Each call must return the TTL before that has passed, since
    a client gives up its session then."""
    is_over = threading.Event()

    def renew(renewal: Callable[[], int]) -> None:
        while not is_over.wait(0.3):
            began = time.monotonic()
            expect_equal(renewal(), TTL, "the TTL of a keepalive")
            expect(time.monotonic() - began < TTL, "a keepalive took", time.monotonic() - began)

    with concurrent.futures.ThreadPoolExecutor(len(renewals)) as pool:
        threads = [pool.submit(renew, renewal) for renewal in renewals]
        try:
            yield
        finally:
            is_over.set()
        for thread in threads:
            thread.result()


def by_stream(client: Client, lease: int) -> Callable[[], int]:
    stream = client.stream(KEEP_ALIVE)
    return lambda: stream.ask({1: lease}).number(3)


def by_gateway(server: Server, lease: int, headers: dict[str, str] | None = None) -> int:
    return int(etcd.post(server, "lease/keepalive", {"ID": lease}, headers)["result"].get("TTL", 0))


@contextlib.contextmanager
def holders(cluster: Cluster) -> Iterator[None]:
    """Each data member has a holder with a gRPC stream, and one that uses the gateway."""
    renewals: list[Callable[[], int]] = []
    for server in data_members(cluster):
        client = Client(server)
        renewals.append(by_stream(client, lease_with_key(client, b"held/grpc%d" % server.id)))
        lease = lease_with_key(client, b"held/json%d" % server.id)
        renewals.append(lambda server=server, lease=lease: by_gateway(server, lease))
    with renewing(*renewals):
        yield
        time.sleep(0.5)
        expect_equal(client.call("KV/Range", prefix(b"held/")).number(4), len(renewals), "holders")


@contextlib.contextmanager
def running_script(server: Server, command: str = "EVAL") -> Iterator[None]:
    """No write is logged until the block ends, or the server is killed."""
    def blocks_a_write() -> bool:
        probe.send(resp.encode("SET", "probe", ""))
        try:
            return bool(probe.receive(0.5) != b"OK")
        except resp.NoAnswer:
            return True

    with resp.Connection(server.client_address, WAIT_S) as connection, \
            resp.Connection(server.client_address, WAIT_S) as probe:
        connection.send(resp.encode(command, BUSY, 0, 60))
        wait_until(blocks_a_write, WAIT_S, "the script runs")
        yield
        if server.running:
            expect_equal(resp.ask(server.client_address, "SCRIPT", "KILL"), b"OK")
            expect(isinstance(connection.receive(), resp.Error), "the script was killed")


# ---- a holder that renews ----

@case(timeout=90)
def holders_outlast_a_script_and_a_dead_client_does_not(env: Environment) -> None:
    cluster = etcd.cluster(env, arguments=PATIENT)
    leader = cluster.wait_settled()
    client = Client(leader)
    with holders(cluster):
        lease_with_key(client, b"dead", 2)
        with running_script(leader, "EVAL_RO"):
            time.sleep(STALL_S)
        wait_until(lambda: not exists(client, b"dead"), WAIT_S, "the dead client's lease ends")


@case(timeout=90)
def etcdctl_keeps_its_lock_during_a_script(env: Environment) -> None:
    cluster = etcd.cluster(env, arguments=PATIENT)
    leader = cluster.wait_settled()
    client = Client(leader)
    command = etcd.ctl_command(cluster.followers()[0], "lock", "--ttl", TTL, "job")
    with subprocess.Popen(command, stdout=subprocess.PIPE, preexec_fn=die_with_parent) as holder:
        try:
            key = holder.stdout.readline().strip()
            expect_equal(resp.ask(leader.client_address, "EVAL", BUSY, 0, STALL_S, timeout=60),
                         b"done")
            time.sleep(1)
            expect(holder.poll() is None and exists(client, key), "the lock is lost")
        finally:
            holder.kill()


@case(timeout=120)
def holders_outlast_stalled_disks(env: Environment) -> None:
    cluster = etcd.cluster(env, start=False)
    with own_volumes(cluster):
        cluster.start().wait_settled()
        first, second = cluster.followers()
        with holders(cluster), frozen(first), frozen(second):
            time.sleep(STALL_S)


@case(timeout=120)
def holders_outlast_a_stalled_disk_of_the_leader(env: Environment) -> None:
    cluster = etcd.cluster(env, start=False)
    with own_volumes(cluster):
        leader = cluster.start().wait_settled()
        with holders(cluster), frozen(leader):
            time.sleep(STALL_S)


@case(timeout=120)
def holders_outlast_a_long_command(env: Environment) -> None:
    cluster = etcd.cluster(env, size=1, arguments=["--command-time-limit", "0"])
    with resp.Connection(cluster.servers[0].client_address, 90) as connection, holders(cluster):
        connection.ask("MSET", "a", "a" * 4000, "b", "b" * 4000)
        count, seconds = 1, 0.0
        while seconds < STALL_S:
            began = time.monotonic()
            reads = [("LCS", "a", "b", "LEN")] * count
            replies = connection.pipeline([("MULTI",), *reads, ("SET", "c", ""), ("EXEC",)])
            expect_equal(replies[-1], [0] * count + [b"OK"])
            seconds = time.monotonic() - began
            count = int(count * min(10, 1.2 * STALL_S / seconds)) + 1


def check_unlogged_renewal_survives_failover(cluster: Cluster) -> None:
    leader = cluster.wait_settled()
    client, survivor = Client(leader), Client(cluster.followers()[0])
    ttl = 2 * TTL
    lease = lease_with_key(client, b"held", ttl)
    with running_script(leader):
        time.sleep(ttl - 3)
        asked = time.monotonic()
        expect_equal(by_stream(client, lease)(), ttl, "the TTL")
        expect(client.call("Lease/LeaseTimeToLive", {1: lease}).number(3) >= ttl - 1, "time left")
        leader.kill()
    cluster.wait_leader()
    wait_until(lambda: not exists(survivor, b"held"), WAIT_S, "the lease ends")
    expect(time.monotonic() - asked >= ttl, "the lease ended after", time.monotonic() - asked)


@case(timeout=90)
def a_failover_keeps_the_renewals_that_were_never_logged(env: Environment) -> None:
    check_unlogged_renewal_survives_failover(etcd.cluster(env, arguments=PATIENT))


@case(timeout=90)
def a_deposed_leader_does_not_renew_a_lease_that_has_ended(env: Environment) -> None:
    cluster = etcd.cluster(env, arguments=PATIENT)
    leader = cluster.wait_settled()
    client, survivor = Client(leader), Client(cluster.followers()[0])
    lease = lease_with_key(client, b"held")
    stream = client.stream(KEEP_ALIVE)
    expect_equal(stream.ask({1: lease}).number(3), TTL, "the TTL")
    leader.pause()
    stream.send({1: lease})
    wait_until(lambda: cluster.find_leader() not in (None, leader), WAIT_S, "a new leader")
    wait_until(lambda: not exists(survivor, b"held"), WAIT_S, "the lease ends")
    leader.resume()
    expect_equal(stream.receive().number(3), 0, "the TTL at the old leader")


@case(timeout=90)
def thousands_of_leases_are_renewed_during_a_script(env: Environment) -> None:
    cluster = etcd.cluster(env, arguments=PATIENT)
    leader = cluster.wait_settled()
    client = Client(cluster.followers()[0])
    grants = [client.begin("Lease/LeaseGrant", {1: 600}) for _ in range(2000)]
    leases = [grant.result().number(2) for grant in grants]
    stream = client.stream(KEEP_ALIVE)
    with running_script(leader):
        for lease in [1] + leases:  # The unknown lease must not hold up the others.
            stream.send({1: lease})
        replies = [stream.receive() for _ in leases]
    expect_equal(sorted((one.number(2), one.number(3)) for one in replies),
                 [(lease, 600) for lease in sorted(leases)], "the replies")
    unknown = stream.receive()
    expect_equal((unknown.number(2), unknown.number(3)), (1, 0), "the unknown lease")


@case(timeout=90)
def renewals_during_a_script_need_permission(env: Environment) -> None:
    cluster = etcd.cluster(env, arguments=PATIENT)
    leader = cluster.wait_settled()
    server = cluster.followers()[0]
    lease = lease_with_key(Client(server), b"held", 600)
    tokens = {}
    for name in ("root", "other"):
        etcd.post(server, "auth/user/add", {"name": name, "password": "secret"})
    etcd.post(server, "auth/user/grant", {"user": "root", "role": "root"})
    etcd.post(server, "auth/enable", {})
    for name in ("root", "other"):
        reply = etcd.post(server, "auth/authenticate", {"name": name, "password": "secret"})
        tokens[name] = {"Authorization": reply["token"]}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with running_script(leader):
            other = pool.submit(etcd.try_post, server, "lease/keepalive", {"ID": lease},
                                tokens["other"])
            for _ in range(3):
                expect_equal(by_gateway(server, lease, tokens["root"]), 600, "the TTL")
        expect("permission denied" in str(other.result()), other.result())


@case(timeout=90)
def a_holder_is_heard_while_blocked_writes_fill_the_server(env: Environment) -> None:
    server = etcd.cluster(env, size=1, arguments=PATIENT).servers[0]
    client = Client(server)

    def write() -> None:
        expect_equal(resp.ask(server.client_address, "SET", "k", bytes(900_000), timeout=60), b"OK")

    renewal = by_stream(client, lease_with_key(client, b"held"))
    expect_equal(renewal(), TTL, "the TTL")
    with concurrent.futures.ThreadPoolExecutor(90) as pool, renewing(renewal), \
            resp.Connection(server.client_address, 60) as connection:
        connection.send(resp.encode("EVAL", BUSY, 0, STALL_S))
        writes = [pool.submit(write) for _ in range(90)]
        expect_equal(connection.receive(), b"done")
        for one in writes:
            one.result()
    expect(exists(client, b"held"), "the lease has ended")


# ---- with a witness ----

@case(timeout=90)
def a_failover_with_a_witness_keeps_unlogged_renewals(env: Environment) -> None:
    check_unlogged_renewal_survives_failover(etcd.cluster(env, arguments=PATIENT, witness=True))


@case(timeout=90)
def a_witness_confirms_renewals_while_a_data_member_is_down(env: Environment) -> None:
    cluster = etcd.cluster(env, arguments=PATIENT, witness=True)
    cluster.followers()[0].kill()
    with holders(cluster), running_script(cluster.wait_leader()):
        time.sleep(STALL_S)


@case(timeout=120)
def a_lease_survives_a_slow_hand_over_by_a_witness(env: Environment) -> None:
    cluster = etcd.cluster(env, witness=True, arguments=[
        "--election-timeout-min", "2000", "--election-timeout-max", "2500"])
    leader, (survivor, witness) = cluster.wait_leader(), cluster.followers()
    survivor.kill()
    lease = lease_with_key(Client(leader), b"held")
    leader.kill()
    witness.kill()
    witness.start("--network-delay", "700")
    survivor.start()
    cluster.wait_leader(60)
    expect("a witness, leads" in survivor.log(), "the witness has not handed over")
    client = Client(survivor)
    expect_equal(by_stream(client, lease)(), TTL, "the TTL")
    wait_until(lambda: not exists(client, b"held"), WAIT_S, "the lease ends")


@case(timeout=120)
def an_outage_resets_leases_although_no_follower_could_campaign(env: Environment) -> None:
    cluster = etcd.cluster(env, start=False)
    with own_volumes(cluster):
        leader = cluster.start().wait_settled()
        first, second = cluster.followers()
        lease = lease_with_key(Client(leader), b"held", 2 * TTL)
        # The leader steps down, but its followers keep its id until their writes have ended.
        with frozen(leader), resp.Connection(leader.client_address) as writer:
            with frozen(first), frozen(second):
                writer.send(resp.encode("SET", "unfinished", ""))
                time.sleep(2 * TTL)
            client = Client(first)
            time.sleep(2)
            left_s = client.call("Lease/LeaseTimeToLive", {1: lease}).number(3)
        expect(0 < left_s <= 2 * TTL and exists(client, b"held"), "the TTL starts over", left_s)
        wait_until(lambda: not exists(client, b"held"), WAIT_S, "the lease ends")


# ---- a holder that has died ----

@case(timeout=90)
def a_dead_lease_ends_between_back_to_back_scripts(env: Environment) -> None:
    cluster = etcd.cluster(env, arguments=PATIENT)
    leader = cluster.wait_settled()
    client = Client(leader)
    is_over = threading.Event()

    def run_scripts() -> None:
        with resp.Connection(leader.client_address, 60) as connection:
            while not is_over.is_set():
                expect_equal(connection.ask("EVAL", BUSY, 0, 0.3), b"done")

    with holders(cluster), concurrent.futures.ThreadPoolExecutor() as pool:
        lease_with_key(client, b"dead", 2)
        scripts = [pool.submit(run_scripts) for _ in range(3)]
        try:
            wait_until(lambda: not exists(client, b"dead"), WAIT_S, "the lease ends")
        finally:
            is_over.set()
        for script in scripts:
            script.result()


@case(timeout=90)
def a_dead_lease_ends_although_the_leader_keeps_changing(env: Environment) -> None:
    cluster = etcd.cluster(env)
    client = Client(cluster.wait_settled())

    def has_ended_after_a_transfer() -> bool:
        etcd.try_post(cluster.wait_leader(), "maintenance/transfer-leadership",
                      {"targetID": cluster.followers()[0].id})
        return not exists(client, b"dead")

    lease_with_key(client, b"dead")
    wait_until(has_ended_after_a_transfer, WAIT_S, "the lease ends")


if __name__ == "__main__":
    run()
