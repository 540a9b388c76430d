"""
Each kind of source for `kvapp migrate` behind one interface, with the failures that it can have,
and a client that keeps writing to it.
"""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

import grpc

import resp
import rpc
from cluster import HOST, Cluster, Environment, die_with_parent
from migrating import ETCD, PATIENCE_S, Migrate, Redis, as_dict, info
from sharded_cluster import Shards
from tap import Skip, expect, expect_equal, wait_until

CLIENT_PORT_OFFSET = 1000
GONE = (OSError, resp.Closed, resp.NoAnswer)
LIBRARY = "#!lua name=shop\nredis.register_function('seven', function() return 7 end)"
ALL = {1: b"\0", 2: b"\0"}


class Relay:
    """Passes connections on, and calls a function before it forwards each chunk of data."""

    def __init__(self, env: Environment, target: str,
                 on_request: Callable[[bytes], Any] = lambda _: None,
                 on_response: Callable[[bytes], Any] = lambda _: None) -> None:
        self.target = (HOST, int(target.split(":")[1]))
        self.port = env.ports.take() + CLIENT_PORT_OFFSET
        self.address = f"{HOST}:{self.port}"
        self.listener = socket.create_server((HOST, self.port))
        self.hooks, self.sockets = (on_request, on_response), []
        env.load.append(self)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while client := self.listener.accept()[0]:
                try:
                    server = socket.create_connection(self.target)
                except OSError:
                    client.close()
                    continue
                for one in client, server:
                    one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    self.sockets.append(one)
                for ends in ((client, server, self.hooks[0]), (server, client, self.hooks[1])):
                    threading.Thread(target=self.forward, args=ends, daemon=True).start()

    @staticmethod
    def forward(source: socket.socket, target: socket.socket, hook: Callable[[bytes], Any]) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                hook(data)
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def cut(self) -> None:
        for one in list(self.sockets):
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)

    def stop_quietly(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.cut()


def kill_cut_over(env: Environment, shards: Shards, url: str) -> None:
    """Kills a cut-over after it has finished shard 0, and before shard 1 gets its FINISH."""
    def on_request(data: bytes) -> None:
        if b"FINISH" in data:
            cut_over.stop_quietly()
            raise OSError

    relay = Relay(env, shards.servers[1].client_address, on_request)
    listed = f"{shards.clusters[0].text}/{HOST}:{relay.port - CLIENT_PORT_OFFSET}"
    cut_over = Migrate(env, shards.clusters[0], url, "--cut-over", "--cluster", listed)
    cut_over.expect_exit(-signal.SIGKILL)


class Etcd:
    """A member of etcd. Alone, it can run within a `with` statement."""

    def __init__(self, env: Environment, *arguments: str, scheme: str = "http") -> None:
        if shutil.which(ETCD) is None:
            raise Skip("there is no etcd; ./dev test provides one")
        self.client_address = f"{HOST}:{env.ports.take()}"
        self.url = "etcd://" + self.client_address
        self.data = tempfile.mkdtemp(dir=env.folder)
        clients, peers = f"{scheme}://{self.client_address}", f"http://{HOST}:{env.ports.take()}"
        self.member = f"{os.path.basename(self.data)}={peers}"
        self.members = [self.member]
        self.command = [
            ETCD, "--name", os.path.basename(self.data), "--data-dir", self.data,
            "--listen-client-urls", clients, "--advertise-client-urls", clients,
            "--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers,
            "--heartbeat-interval", "40", "--election-timeout", "400", *arguments]
        self.process: Any = None
        env.load.append(self)

    def start(self) -> None:
        self.process = subprocess.Popen(
            [*self.command, "--initial-cluster", ",".join(self.members)],
            stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        wait_until(self.is_listening, 30, "etcd listens")

    def is_listening(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((HOST, int(self.client_address.split(":")[1]))) == 0

    def stop_quietly(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def __enter__(self) -> Etcd:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop_quietly()


def etcd_call(address: str, method: str, request: dict[int, Any], timeout: float = 2,
              credentials: Any = None) -> rpc.Message | None:
    """Returns None after an error."""
    rpc.keep_grpc_running()
    options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
    with (grpc.secure_channel(address, credentials, options) if credentials
          else grpc.insecure_channel(address, options)) as channel:
        try:
            return channel.unary_unary(rpc.path_of(method), rpc.encode, rpc.Message)(
                request, timeout=timeout)
        except grpc.RpcError:
            return None


def redis_sets(address: str, key: bytes, value: bytes = b"1") -> bool:
    try:
        return resp.ask(address, "SET", key, value, timeout=2) == b"OK"
    except GONE:
        return False


class Source:
    """
    The default methods are for sources with Redis keys. Those for failure_table.py also have
    restart, fail_over and break_links.
    """

    words: Sequence[str] = ()
    fence_is_data = False  # The fence is lost with the data.

    def url(self) -> str:
        raise NotImplementedError

    def addresses(self) -> list[str]:
        """Of all servers that run."""
        raise NotImplementedError

    def put_at(self, address: str, key: bytes, value: bytes = b"1") -> bool:
        return redis_sets(address, key, value)

    def keys_at(self, address: str) -> set[bytes]:
        keys = resp.ask(address, "KEYS", "*", timeout=PATIENCE_S)
        expect(isinstance(keys, list), "KEYS failed", keys)
        return set(keys)

    def put(self, key: bytes, value: bytes = b"1") -> bool:
        """Whether any server has acknowledged the write."""
        return any(self.put_at(address, key, value) for address in self.addresses())

    def fill(self, count: int, size: int) -> set[bytes]:
        keys = {b"old:%d" % number for number in range(count)}
        for key in keys:
            value = os.urandom(size)
            wait_until(lambda k=key, v=value: self.put(k, v), PATIENCE_S, "the source has a key")
        return keys

    def add_features(self) -> None:
        """What applications depend on besides values. A server ignores keys of other shards."""
        for address in self.addresses():
            with resp.Connection(address) as connection:
                connection.pipeline([
                    ("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all"),
                    ("CONFIG", "SET", "maxmemory-policy", "volatile-ttl"), ("CONFIG", "REWRITE"),
                    ("FUNCTION", "LOAD", LIBRARY), ("SET", "session", 1, "EX", 100_000),
                    ("XADD", "jobs", "1-1", "a", 1), ("XGROUP", "CREATE", "jobs", "workers", 0),
                    ("XREADGROUP", "GROUP", "workers", "one", "STREAMS", "jobs", ">")])

    def expect_features(self, address: str) -> None:
        with resp.Connection(address, timeout=PATIENCE_S) as connection:
            login, policy, seven, ttl, groups = connection.pipeline([
                ("AUTH", "app", "secret"), ("CONFIG", "GET", "maxmemory-policy"),
                ("FCALL", "seven", 0), ("TTL", "session"), ("XINFO", "GROUPS", "jobs")])
        expect_equal(
            (login, policy[1], seven, ttl > 90_000, as_dict(groups[0])[b"pending"]),
            (b"OK", b"volatile-ttl", 7, True, 1), "user, setting, function, TTL and group")

    def expect_unharmed(self) -> None:
        """Call it before the cut-over."""


class PlainRedis(Source):
    """Servers that the test has started. The first one is the primary."""

    def __init__(self, *servers: Redis) -> None:
        self.servers = list(servers)

    def url(self) -> str:
        return self.servers[0].url

    def addresses(self) -> list[str]:
        return [server.address for server in self.servers]


class SavedRedis:
    """A Redis that keeps its configuration file and directory when it restarts."""

    def __init__(self, env: Environment, *arguments: str) -> None:
        self.env, self.folder = env, tempfile.mkdtemp(dir=env.folder)
        self.config = os.path.join(self.folder, "redis.conf")
        with open(self.config, "w", encoding="ascii") as file:
            file.write("\n".join([f"dir {self.folder}", *arguments, ""]))
        self.server = Redis(env, config=self.config)
        self.address = self.server.address

    def restart(self, keeps_data: bool) -> None:
        wait_until(lambda: self.server.ask("SAVE") == b"OK", PATIENCE_S, "SAVE")
        self.server.stop_quietly()
        if not keeps_data:
            os.remove(os.path.join(self.folder, "dump.rdb"))
        self.server = Redis(self.env, port=self.server.port, config=self.config)

    def has_all_of(self, primary: SavedRedis) -> bool:
        return self.server.info("role") == "slave" and all(
            self.server.info(name) == primary.server.info(name)
            for name in ("master_replid", "master_repl_offset"))


class SingleRedis(Source):
    """A primary, followed with PSYNC. The first server is the primary."""

    settings: Sequence[str] = ()

    def __init__(self, env: Environment, has_spare: bool) -> None:
        self.servers = [SavedRedis(env, *self.settings) for _ in range(1 + has_spare)]
        if has_spare:
            self.servers[1].server.send(("REPLICAOF", HOST, self.servers[0].server.port))
            self.await_spare()

    def await_spare(self) -> None:
        wait_until(lambda: self.servers[-1].has_all_of(self.servers[0]), PATIENCE_S, "the replica")

    def url(self) -> str:
        return self.servers[0].server.url

    def addresses(self) -> list[str]:
        return [server.address for server in self.servers]

    def restart(self, keeps_data: bool) -> None:
        self.servers[0].restart(keeps_data)

    def promote(self, spare: Redis) -> None:
        spare.send(("REPLICAOF", "NO", "ONE"))

    def fail_over(self) -> None:
        # A primary in the middle of a FAILOVER has dropped its replicas.
        if self.servers[0].server.info("master_failover_state") == "no-failover":
            self.await_spare()
        self.servers[0].server.stop_quietly()
        self.servers[0] = self.servers.pop()
        self.promote(self.servers[0].server)

    def break_links(self) -> None:
        for address in self.addresses():
            for kind in "normal", "replica", "pubsub":
                resp.ask(address, "CLIENT", "KILL", "TYPE", kind)

    def expect_unharmed(self) -> None:
        ports = {str(one.server.port) for one in self.servers} | {"0"}
        for address in self.addresses():
            expect(int(info(address, "sync_full")) <= 5, "few full syncs")
            role = resp.ask(address, "ROLE")
            expect(role[0] != b"master" or all(replica[1].decode() in ports for replica in role[2]),
                   "Sentinel would find the cluster", role)


class ScannedRedis(SingleRedis):
    words = ("--scan",)
    settings = ("notify-keyspace-events EA",)


class RedisCluster(SingleRedis):
    """Two shards. The failures hit the first one."""

    def __init__(self, env: Environment,  # pylint: disable=super-init-not-called
                 has_spare: bool) -> None:
        buses = [env.ports.take() for _ in range(2 + has_spare)]
        self.servers = [SavedRedis(env, "cluster-enabled yes", f"cluster-port {bus}")
                        for bus in buses]
        first, second, *spares = (one.server for one in self.servers)
        # With equal epochs, the winner of a later takeover would be left to chance.
        for epoch, one in enumerate(self.servers, 1):
            one.server.send(("CLUSTER", "SET-CONFIG-EPOCH", epoch))
        first.send(("CLUSTER", "ADDSLOTSRANGE", 0, 8191))
        second.send(("CLUSTER", "ADDSLOTSRANGE", 8192, 16383))
        for other in second, *spares:
            other.send(("CLUSTER", "MEET", HOST, first.port, buses[0]))
        self.await_slots()
        for spare in spares:
            spare.send(("CLUSTER", "REPLICATE", first.ask("CLUSTER", "MYID")))
            self.await_spare()
            wait_until(lambda: b"slave" in second.ask("CLUSTER", "NODES"), PATIENCE_S, "gossip")

    def await_slots(self) -> None:
        def agree() -> bool:
            primaries = {one.server.port for one in self.servers[:2]}
            return all(b"state:ok" in one.server.ask("CLUSTER", "INFO") and primaries ==
                       {slots[2][1] for slots in one.server.ask("CLUSTER", "SLOTS")}
                       for one in self.servers)
        wait_until(agree, PATIENCE_S, "the Redis Cluster")

    def restart(self, keeps_data: bool) -> None:
        super().restart(keeps_data)
        self.await_slots()

    def promote(self, spare: Redis) -> None:
        spare.send(("CLUSTER", "FAILOVER", "TAKEOVER"))
        self.await_slots()


class EtcdCluster(Source):
    fence_is_data = True

    def __init__(self, env: Environment, has_spare: bool, *arguments: str,
                 credentials: Any = None) -> None:
        self.credentials, self.scheme = credentials, "s" if credentials else ""
        if has_spare:  # A busy machine must not cause elections.
            arguments = (*arguments, "--heartbeat-interval", "100", "--election-timeout", "2000")
        self.members = [Etcd(env, *arguments, scheme="http" + self.scheme)
                        for _ in range(3 if has_spare else 1)]
        self.relays = [Relay(env, member.client_address) for member in self.members]
        for member in self.members:
            member.members = [one.member for one in self.members]
        self.start()

    def call(self, address: str, method: str, request: dict[int, Any]) -> rpc.Message | None:
        is_own = address in self.addresses()
        return etcd_call(address, method, request, 2 if method == "KV/Put" else 10,
                         self.credentials if is_own else None)

    def start(self) -> None:
        for member in self.members:
            member.start()
        self.await_leader()

    def await_leader(self) -> None:
        wait_until(lambda: all(self.call(address, "KV/Range", {1: b"a"})
                               for address in self.addresses()), PATIENCE_S, "etcd has a leader")

    def url(self) -> str:
        return f"etcd{self.scheme}://" + ",".join(relay.address for relay in self.relays)

    def addresses(self) -> list[str]:
        return [member.client_address for member in self.members]

    def restart(self, keeps_data: bool) -> None:
        for member in self.members:
            member.stop_quietly()
            if not keeps_data:
                shutil.rmtree(member.data)
        self.start()

    def fail_over(self) -> None:
        """Kills the member that the migration uses."""
        self.members.pop(0).stop_quietly()
        self.await_leader()

    def break_links(self) -> None:
        for relay in self.relays:
            relay.cut()

    def put_at(self, address: str, key: bytes, value: bytes = b"1") -> bool:
        return self.call(address, "KV/Put", {1: key, 2: value}) is not None

    def keys_at(self, address: str) -> set[bytes]:
        response = self.call(address, "KV/Range", {**ALL, 8: 1})
        return set() if response is None else {pair.fields[1][0] for pair in response.parts(2)}

    def add_features(self) -> None:
        address = self.addresses()[0]
        expect(self.call(address, "Lease/LeaseGrant", {1: 100_000, 2: 7})
               and self.call(address, "KV/Put", {1: b"session", 3: 7})
               and self.call(address, "Auth/RoleAdd", {1: b"app"}), "a lease and a role")

    def expect_features(self, address: str) -> None:
        lease = self.call(address, "Lease/LeaseTimeToLive", {1: 7, 2: 1})
        expect_equal((lease.number(4), lease.fields[5]), (100_000, [b"session"]), "the lease")
        expect_equal(self.call(address, "Auth/RoleList", {}).fields[2], [b"app"], "the roles")


class KvappSite(Source):
    fence_is_data = True

    def __init__(self, env: Environment, has_spare: bool) -> None:
        self.site: Cluster = env.cluster(size=3 if has_spare else 1)
        self.relays = [Relay(env, server.client_address) for server in self.site.servers]
        self.tokens = (0, 0)

    def url(self) -> str:
        return "redis://" + ",".join(relay.address for relay in self.relays)

    def addresses(self) -> list[str]:
        return [server.client_address for server in self.site.running]

    def restart(self, keeps_data: bool) -> None:
        for server in self.site.servers:
            server.kill()
            if not keeps_data:
                shutil.rmtree(server.data)
        self.site.start()

    def fail_over(self) -> None:
        self.site.wait_leader().kill()
        self.site.wait_leader()

    def break_links(self) -> None:
        for relay in self.relays:
            relay.cut()

    def add_features(self) -> None:
        super().add_features()
        for _ in range(2):
            self.tokens = tokens_of(self.addresses()[0])

    def expect_features(self, address: str) -> None:
        super().expect_features(address)
        expect_equal(etcd_call(address, "KV/Range", {1: b"lock"}, 10).number(4), 1, "etcd's key")
        tokens = tokens_of(address)
        expect(all(new > old for new, old in zip(tokens, self.tokens)), "tokens", tokens)


def tokens_of(address: str) -> tuple[int, int]:
    """Takes a lock in both keyspaces of a kvapp server, and returns the fencing tokens."""
    with resp.Connection(address, timeout=PATIENCE_S) as connection:
        token = connection.pipeline([("SET", "lock", 1), ("KV.REVISION", "lock")])[1]
    return token, etcd_call(address, "KV/Put", {1: b"lock"}, 10).revision


class Load(threading.Thread):
    """Keeps writing new keys. Hold `pause` while the source fails, so that it loses none itself."""

    def __init__(self, env: Environment, put: Callable[[bytes], bool]) -> None:
        super().__init__(daemon=True)
        self.put, self.acknowledged, self.stops = put, set(), False
        self.pause, self.prefix = threading.Lock(), os.urandom(4).hex().encode()
        env.load.append(self)
        self.start()

    def run(self) -> None:
        number = 0
        while not self.stops:
            key, number = b"%s:%d" % (self.prefix, number), number + 1
            with self.pause:
                if self.put(key):
                    self.acknowledged.add(key)
            time.sleep(0.01)

    def advance(self) -> None:
        goal = len(self.acknowledged) + 5
        wait_until(lambda: len(self.acknowledged) >= goal, PATIENCE_S, "more writes")

    def stop_quietly(self) -> None:
        self.stops = True
        self.join()
