"""The two deployments that are compared. Each has three servers that sync every write."""

import contextlib
import itertools
import os
import subprocess
from collections.abc import Sequence

import cluster as library
import resp
from certificates import Authority
from loads import TIMEOUT_S, run
from sharded_cluster import SLOTS, slot_of
from tap import expect_equal, wait_until

# What hosted Redis services commonly set.
PRODUCTION = {"maxmemory": "4gb", "maxmemory-policy": "volatile-lru",
              "notify-keyspace-events": "Ex"}


def key_in(slots: range) -> str:
    return next(key for key in (f"own{i}" for i in itertools.count()) if slot_of(key) in slots)


def tls_arguments(authority: Authority) -> list[str]:
    """For kvapp servers that replicate with TLS, and accept clients with and without it."""
    return ["--tls", "allow", "--tls-cert", authority.sign("server"), "--tls-ca", authority.path]


class Kvapp:
    name = "kvapp"

    def __init__(self, stack: contextlib.ExitStack, binary: str, folder: str,
                 ports: library.Ports, arguments: Sequence[str] = (),
                 has_witness: bool = False) -> None:
        # A failover on this overloaded machine would end the measurement.
        self.cluster = library.Cluster(binary, folder, ports, arguments=[
            "--election-timeout-min", "2000", "--election-timeout-max", "3000", *arguments])
        self.cluster.server(3).arguments += ["--witness"] if has_witness else []
        stack.callback(self.cluster.stop)
        self.cluster.start()
        leader = self.cluster.wait_leader()
        self.address, self.pid = leader.client_address, leader.process.pid
        self.tls_address = self.address

    def settle(self) -> None:
        """Waits for the followers, so that their work does not slow down the other system."""
        self.cluster.wait_equal(TIMEOUT_S)

    def snapshot(self) -> None:
        """Returns when every server has written a snapshot."""
        run([self.cluster.binary, "client", "--cluster", self.cluster.text, "--timeout",
             f"{TIMEOUT_S}s", "snapshot"], env=library.environment_of())


class Peer:
    """A Valkey or Redis primary with two replicas, for which it does not wait."""

    def __init__(self, stack: contextlib.ExitStack, binary: str, folder: str,
                 ports: library.Ports, slots: range | None = None,
                 authority: Authority | None = None) -> None:
        """
        With `slots`, the servers are one shard of a Redis Cluster. With an `authority`, they
        replicate with TLS, and the primary accepts it at `tls_address`.
        """
        self.addresses: list[str] = []
        self.tls_address = ""
        processes = []
        for port in ports.take(), ports.take(), ports.take():
            directory = os.path.join(folder, f"peer-{port}")
            os.mkdir(directory)
            words = [binary, "--bind", library.HOST, "--port", str(port), "--dir", directory,
                     "--save", "", "--appendonly", "yes", "--appendfsync", "always",
                     "--repl-diskless-sync-delay", "0"]
            if slots:
                words += ["--cluster-enabled", "yes", "--cluster-port", str(ports.take())]
            elif self.addresses:
                words += ["--replicaof", *(self.tls_address or self.addresses[0]).split(":")]
            if authority:
                tls_port, certificate = ports.take(), authority.sign(f"peer-{port}")
                self.tls_address = self.tls_address or f"{library.HOST}:{tls_port}"
                words += ["--tls-port", str(tls_port), "--tls-replication", "yes",
                          "--tls-auth-clients", "no", "--tls-ca-cert-file", authority.path,
                          "--tls-cert-file", certificate, "--tls-key-file", certificate]
            processes.append(stack.enter_context(subprocess.Popen(
                words, stdout=subprocess.DEVNULL, start_new_session=True,
                preexec_fn=library.die_with_parent)))
            stack.callback(processes[-1].kill)
            self.addresses.append(f"{library.HOST}:{port}")
        self.address, self.pid = self.addresses[0], processes[0].pid
        self.own_key = key_in(slots or range(SLOTS))
        if slots:
            self.form_shard(slots)
        wait_until(lambda: info(self.address, "replication").get("connected_slaves") == "2",
                   30, f"the replicas of {binary}")
        server = info(self.address, "server")
        self.name = (f"Valkey {server['valkey_version']}" if "valkey_version" in server
                     else f"Redis {server['redis_version']}")

    def form_shard(self, slots: range) -> None:
        wait_until(lambda: all(info(one, "server") for one in self.addresses), 30, "the servers")
        resp.ask(self.address, "CLUSTER", "ADDSLOTSRANGE", slots[0], slots[-1])
        primary = resp.ask(self.address, "CLUSTER", "MYID")
        for address in self.addresses[1:]:
            self.meet(address)
            wait_until(lambda one=address: resp.ask(one, "CLUSTER", "REPLICATE", primary) == b"OK",
                       30, "the replica knows its primary")

    def meet(self, address: str) -> None:
        bus = resp.ask(address, "CONFIG", "GET", "cluster-port")[1]
        resp.ask(self.address, "CLUSTER", "MEET", *address.split(":"), bus)

    def settle(self) -> None:
        with resp.Connection(self.address, timeout=TIMEOUT_S) as connection:
            connection.pipeline([("SET", self.own_key, 1), ("WAIT", 2, 0)])
        self.wait_for_rewrites()

    def snapshot(self) -> None:
        for address in self.addresses:
            with resp.Connection(address, timeout=TIMEOUT_S) as connection:
                connection.ask("BGREWRITEAOF")
        self.wait_for_rewrites()

    def wait_for_rewrites(self) -> None:
        wait_until(lambda: all(info(address, "persistence").get("aof_rewrite_in_progress") == "0"
                               for address in self.addresses), TIMEOUT_S, "the AOF rewrites")


System = Kvapp | Peer


def configure(system: System, settings: dict[str, str]) -> None:
    for name, value in settings.items():
        expect_equal(resp.ask(system.address, "CONFIG", "SET", name, value), b"OK", name)


def info(address: str, section: str) -> dict[str, str]:
    """Returns no fields if the server is still starting."""
    try:
        with resp.Connection(address, timeout=TIMEOUT_S) as connection:
            lines = connection.ask("INFO", section).decode().splitlines()
    except ConnectionRefusedError:
        return {}
    return dict(line.split(":", 1) for line in lines if ":" in line)


def cpu_seconds(system: System) -> float:
    """Of the leader or primary, including the child processes that rewrote its AOF."""
    with open(f"/proc/{system.pid}/stat", encoding="ascii") as file:
        fields = file.read().rpartition(")")[2].split()
    return sum(int(ticks) for ticks in fields[11:15]) / os.sysconf("SC_CLK_TCK")
