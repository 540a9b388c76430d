"""A sharded cluster of real servers on loopback."""

import binascii
import itertools
import json
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from typing import Any

import resp
from cluster import CLIENT_OFFSET, DIRECT_OFFSET, Cluster, Environment, Server
from tap import expect, wait_until

SLOTS = 16384


def slot_of(key: str | bytes) -> int:
    data = key.encode() if isinstance(key, str) else key
    tag, closed, _ = data.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and closed else data, 0) % SLOTS


def listens_directly(server: Server) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((server.host, server.port + DIRECT_OFFSET)) == 0


class Shards:
    """Clusters with the option --shard. With `witness`, the last of three members is one. A `count`
    of 0 makes one cluster without shards, which `split` turns into shard 0."""

    def __init__(self, env: Environment, count: int = 3, size: int = 1,
                 arguments: Sequence[str] = (), witness: bool = False) -> None:
        self.env = env
        self.size, self.arguments, self.witness = size, list(arguments), witness
        self.login: list[str] = []  # options of `kvapp client`
        self.clusters = [self.new_cluster(number) for number in range(count) or [None]]
        self.owners: list[int] = []  # of each slot, after a split
        self.has_direct_port = False

    def new_cluster(self, number: int | None) -> Cluster:
        """Returns the servers of a shard, which are not started."""
        arguments = [*self.arguments, *([] if number is None else ["--shard", str(number)])]
        if self.witness:
            return self.env.witness_cluster(start=False, arguments=arguments)
        made: Cluster = self.env.cluster(self.size, start=False, arguments=arguments)
        return made

    def start(self, assemble: bool = True) -> Shards:
        for cluster in self.clusters:
            cluster.start(wait=False)
        for number in range(len(self.clusters)):
            self.await_leader(number)
        if assemble and len(self.clusters) == 1 and not self.login:
            self.clusters[0].wait_settled()  # A split needs the feature level.
        if assemble and len(self.clusters) > 1:
            self.succeed("shard", "assemble")
            self.has_direct_port = listens_directly(self.await_leader(0))
        return self

    def open_direct_port(self) -> Shards:
        """For connections that begin before the first split, and expect redirections after it."""
        self.succeed("config", "set", "direct-port-offset", str(DIRECT_OFFSET - CLIENT_OFFSET))
        self.has_direct_port = True
        members = [server for server in self.servers if not server.is_witness]
        wait_until(lambda: all(map(listens_directly, members)), 10, "the direct ports are open")
        return self

    def address_of(self, server: Server) -> str:
        """Returns the address at which a server serves only its own shard. That is its client port
        as long as it has no direct port, which it opens when it has loaded the settings."""
        deadline = time.monotonic() + 2 * self.has_direct_port
        while not listens_directly(server):
            if time.monotonic() > deadline:
                return str(server.client_address)
            time.sleep(0.02)
        return str(server.direct_address)

    def await_leader(self, number: int) -> Server:
        cluster = self.clusters[number]
        if not self.login:
            leader: Server = cluster.wait_leader()
            return leader

        def find() -> Server | None:
            chosen = ["--shard", str(number)] if len(self.clusters) > 1 else []
            done = self.run(*chosen, "--json", "member", "list")
            found = json.loads(done.stdout or "{}").get("leader")
            return cluster.server(found) if found else None

        leader = wait_until(find, 15, f"shard {number} has a leader")
        return leader

    @property
    def text(self) -> str:
        """The value of --cluster."""
        return "/".join(cluster.text for cluster in self.clusters)

    @property
    def servers(self) -> list[Server]:
        return [server for cluster in self.clusters for server in cluster.servers]

    def run(self, *words: str, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        """Runs `kvapp client` with the addresses of all shards."""
        done: subprocess.CompletedProcess[bytes] = self.env.run(
            "client", "--cluster", self.text, *self.login, *words, stdin=stdin, timeout=30)
        return done

    def succeed(self, *words: str) -> str:
        done = self.run(*words)
        expect(done.returncode == 0, "kvapp client failed", words, done.stdout, done.stderr)
        return done.stdout.decode()

    def owner(self, key: str | bytes) -> int:
        slot = slot_of(key)
        return self.owners[slot] if self.owners else slot * len(self.clusters) // SLOTS

    def keys_of(self, number: int, prefix: str = "key") -> Iterator[str]:
        """Yields keys that belong to a shard."""
        names = (f"{prefix}{index}" for index in itertools.count())
        return (name for name in names if self.owner(name) == number)

    def key_of(self, number: int, prefix: str = "key") -> str:
        return next(self.keys_of(number, prefix))

    def connect(self, number: int) -> resp.Connection:
        """Connects to the leader of a shard."""
        return resp.Connection(self.address_of(self.await_leader(number)))

    def connect_plainly(self, number: int, protocol: int = 2) -> resp.Connection:
        """Connects to the client port of a shard's leader, which serves the keys of all shards."""
        return resp.Connection(self.await_leader(number).client_address, protocol=protocol)

    def ask(self, number: int, *words: Any) -> Any:
        with self.connect(number) as connection:
            return connection.ask(*words)

    def ask_owner(self, command: str, key: str, *words: Any) -> Any:
        return self.ask(self.owner(key), command, key, *words)

    def change_only(self, number: int, *words: Any) -> None:
        """Changes the function libraries of one shard, as release 0.8 does."""
        with self.connect(number) as connection:
            reply = connection.pipeline([("KV.SPANSLOTS",), ("MULTI",), words, ("EXEC",)])[-1]
        expect(isinstance(reply, list) and not isinstance(reply[0], resp.Error), words, reply)

    # ---- splits ----

    def new_servers(self, parent: int, size: int | None = None, witness: bool | None = None,
                    arguments: Sequence[str] = ()) -> Cluster:
        """Returns the servers for the next split, which are not started. By default, they are like
        those of the other shards."""
        number = len(self.clusters)
        has_witness = self.witness if witness is None else witness
        made: Cluster = self.env.cluster(
            ids=[100 * number + 1 + i for i in range(3 if has_witness else size or self.size)],
            start=False, arguments=[*self.arguments, "--shard", str(number), *arguments])
        for server in made.servers:
            at = server.arguments.index("--cluster")
            server.arguments[at:at + 2] = ["--join", self.clusters[parent].servers[0].address]
        if has_witness:
            made.servers[-1].arguments.append("--witness")
        return made

    @staticmethod
    def split_words(parent: int, child: Cluster) -> list[str]:
        hosts = [word for server in child.servers
                 for word in ["--witness"] * server.is_witness + [server.address]]
        return ["shard", "split", str(parent), *hosts]

    def begin_split(self, parent: int, child: Cluster, *words: str) -> None:
        """Returns immediately. --force is for clusters without check-slots."""
        self.succeed(*self.split_words(parent, child), "--yes", "--force", "--no-wait", *words)

    def finish_split(self, child: Cluster, timeout: float = 60) -> None:
        """Waits until both sides have swept."""
        done = self.env.run("client", "--cluster", self.text, *self.login, "shard", "split",
                            timeout=timeout)
        expect(done.returncode == 0, "the split failed", done.stdout, done.stderr)
        self.clusters.append(child)
        self.has_direct_port = listens_directly(self.await_leader(0))
        listed = json.loads(self.run("--json", "shard", "list").stdout)["shards"]
        expect(len(listed) == len(self.clusters), "the new shard is missing", listed)
        self.owners = [0] * SLOTS
        for shard in listed:
            for first, last in shard["slots"]:
                self.owners[first:last + 1] = [shard["shard"]] * (last + 1 - first)

    def split(self, parent: int, *words: str, child: Cluster | None = None) -> Cluster:
        """Starts new servers and splits a shard. `words` are options such as --slots."""
        child = child or self.new_servers(parent)
        self.begin_split(parent, child, *words)
        child.start(wait=False)
        self.finish_split(child)
        return child
