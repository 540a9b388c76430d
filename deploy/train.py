"""
The training run for profile-guided optimization:

    train.py TRAINING-BUILD FINAL-BUILD

It runs the instrumented kvapp of the first Meson directory, and gives the profile to the second.
Three servers with TLS serve a mock web shop. The workload is deliberately not that of
any benchmark. It needs only Python's standard library, and uses only loopback.
"""

import base64
import contextlib
import http.client
import itertools
import json
import os
import random
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

HOST = "127.0.0.1"
CLIENT_OFFSET, ETCD_OFFSET = 1000, 2000
TIMEOUT_S = 300
END = b"end-of-batch"

SCRIPTS = {
    "@take": "local left = tonumber(redis.call('hget', KEYS[1], 'stock') or 5) "
             "if left > 0 then redis.call('hset', KEYS[1], 'stock', left - 1) end return left",
    "@enqueue": "local id = redis.call('incr', KEYS[1] .. ':id') "
                "redis.call('zadd', KEYS[1], id, cjson.encode({id = id, to = ARGV[1]})) "
                "return redis.call('zpopmin', KEYS[1])",
    "@peek": "return {redis.call('get', KEYS[1]), redis.call('pttl', KEYS[1])}",
}

# The weight of each request. {n} is one of many numbers, {few} one of a few, and {w} a word.
MIX = {
    "GET cache:{n}": 40,
    "SET cache:{n} {text}": 16,
    "SET login:{n} {text} EX 900": 8,
    "SET lock:{few} {w} NX PX 20": 2,
    "SET view:{few} {page}; GET view:{few}": 1,
    "MGET cache:{n} cache:{n} login:{n} cache:{n}; MSET cache:{n} {w} cache:{n} {text}": 2,
    "DEL cache:{n}; EXISTS login:{n}; TTL login:{n}; EXPIRE login:{n} 600; TYPE cart:{n}": 2,
    "INCR hits:{n}; INCRBY total {few}; APPEND trail:{n} {w}; GETEX login:{n} EX 700": 2,
    "HSET user:{n} name {w} city {w}; HGET user:{n} name; HGETALL user:{n}": 5,
    "HINCRBY user:{n} orders 1; HSET owners {n} {w}; HMGET owners {n} {n}; HDEL owners {n}": 2,
    "LPUSH jobs {text}; RPUSH jobs {w}; LMOVE jobs running RIGHT LEFT; RPOP running": 2,
    "LPUSH recent:{few} {w}; LTRIM recent:{few} 0 19; LRANGE recent:{few} 0 -1": 1,
    "SADD tag:{few} {n}; SISMEMBER tag:{few} {n}; SADD cart:{n} {w}; SMEMBERS cart:{n}": 2,
    "SADD online {n} {n}; SREM online {n}; SPOP online; SINTER tag:{few} tag:{few}": 1,
    "ZADD rank {n}.5 {w}; ZINCRBY rank 3 {w}; ZSCORE rank {w}; ZRANK rank {w}; ZREM rank {w}": 2,
    "ZRANGE rank {n} +inf BYSCORE LIMIT 0 12 WITHSCORES; ZADD seen:{few} {n} {w}; "
    "ZREMRANGEBYSCORE seen:{few} 0 {n}; ZCARD seen:{few}": 1,
    "XADD orders MAXLEN ~ 3000 * item {w} price {n}; XREVRANGE orders + - COUNT 3; "
    "XREADGROUP GROUP billing {few} COUNT 2 NOACK STREAMS orders >": 2,
    "MULTI; HINCRBY user:{n} points 5; GET cache:{n}; PEXPIRE hits:{n} 5000; EXEC": 2,
    "EVAL @take 1 user:{n}; EVAL @enqueue 1 mail:{few} {w}; EVAL @peek 1 login:{n}": 2,
    "PUBLISH chat:{few} {text}; PFADD visitors {w}; SETBIT active {n} 1; SCAN 0 COUNT 8": 1,
    "JSON.SET order:{n} $ {json}; JSON.GET order:{n} $.lines[0]; HSET item:{n} about {words}": 1,
}
RARE = {
    "FT.SEARCH items {w}; FT.SEARCH items {two} NOCONTENT; FT.SEARCH items {w}|{w} NOCONTENT": 8,
    "SUNIONSTORE both tag:{few} tag:{few}; ZUNIONSTORE all 2 seen:{few} seen:{few}; INFO": 1,
}


class Fields:
    """The values for the placeholders of a request."""

    def __init__(self) -> None:
        self.random = random.Random(1)

    def word(self) -> str:
        return f"w{int(30_000 ** self.random.random())}"

    def __getitem__(self, name: str) -> object:
        draw = self.random.randrange
        return {
            "n": lambda: draw(40_000),
            "few": lambda: draw(200),
            "w": self.word,
            "two": lambda: f"{self.word()},{self.word()}",
            "words": lambda: ",".join(self.word() for _ in range(30)),
            "text": lambda: self.random.randbytes(draw(5, 200)).hex(),
            "page": lambda: self.random.randbytes(draw(500, 9000)).hex(),
            "json": lambda: f'{{"id":{draw(9999)},"lines":[{{"item":"{self.word()}","n":1.5}}]}}',
        }[name]()

    def requests(self, mix: dict[str, int], count: int) -> bytes:
        templates = self.random.choices(list(mix), list(mix.values()), k=count)
        return encode(";".join(templates).format_map(self))


def encode(commands: str) -> bytes:
    parts = []
    for command in commands.split(";"):
        words = [SCRIPTS.get(word, word) for word in command.split()]
        parts.append(f"*{len(words)}\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in words))
    return "".join(parts).encode()


def exchange(clients: list[socket.socket], batches: list[bytes]) -> None:
    """Sends each client its batch, and waits for all replies."""
    for client, batch in zip(clients, batches):
        client.sendall(batch + encode("ECHO " + END.decode()))
    for client, _ in zip(clients, batches):
        replies = b"\n"
        while not replies.endswith(END + b"\r\n"):
            replies += client.recv(1 << 16) or sys.exit("a server has closed the connection")
        if b"\n-ERR" in replies or b"\n-WRONGTYPE" in replies:
            errors = replies[replies.find(b"\n-"):]
            sys.exit(f"a request has failed: {errors[:200]!r}")


def find_ports() -> list[int]:
    """Returns three peer ports whose client and etcd ports are free too."""
    while True:
        ports = random.SystemRandom().sample(range(20_000, 21_000), 3)
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            for port, offset in itertools.product(ports, (0, CLIENT_OFFSET, ETCD_OFFSET)):
                stack.enter_context(socket.create_server((HOST, port + offset)))
            return ports


class Cluster:
    def __init__(self, binary: Path, directory: str) -> None:
        self.binary, self.directory, self.ports = binary, directory, find_ports()
        self.options = ["--cluster", ",".join(f"{HOST}:{port}" for port in self.ports)]
        self.environment = {"HOME": directory, "KVAPP_TIMEOUT": "60s"}
        self.run("cert")

    def run(self, *words: str) -> None:
        subprocess.run([self.binary, *words, *self.options], cwd=self.directory, check=True,
                       env=self.environment, timeout=TIMEOUT_S)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        servers = []
        with contextlib.ExitStack() as stack:
            for number, port in zip("123", self.ports):
                server = stack.enter_context(subprocess.Popen(
                    [self.binary, "server", *self.options, "--node-id", number,
                     "--data-dir", number, "--etcd-port", str(port + ETCD_OFFSET),
                     "--tls", "allow", "--tls-ca", "certs/ca.pem",
                     "--tls-cert", f"certs/server-{HOST}.pem",
                     "--tls-key", f"certs/server-{HOST}-key.pem",
                     "--election-timeout-min", "2000", "--election-timeout-max", "3000"],
                    cwd=self.directory, env=self.environment))
                stack.callback(server.terminate)
                servers.append(server)
            self.run("client", "put", "ready", "yes")
            yield
        if any(server.returncode != 0 for server in servers):
            sys.exit("a server has failed, so its profile is missing")

    def connect(self, port: int, has_tls: bool) -> socket.socket:
        client = socket.create_connection((HOST, port + CLIENT_OFFSET), TIMEOUT_S)
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        context = ssl.create_default_context(cafile=f"{self.directory}/certs/ca.pem")
        return context.wrap_socket(client, server_hostname=HOST) if has_tls else client


def train_redis(cluster: Cluster, fields: Fields) -> None:
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.connect(cluster.ports[i % 3], i % 4 > 0))
                   for i in range(24)]
        exchange(clients, [encode("FLUSHALL; XGROUP CREATE orders billing $ MKSTREAM")])
        for settings in "maxmemory 0", "maxmemory 2gb maxmemory-policy allkeys-lru":
            exchange(clients, [encode("CONFIG SET " + settings)])
            for rounds, client_count, depth in (30, 6, 150), (60, 24, 8), (250, 24, 1), (500, 1, 1):
                for _ in range(rounds):
                    exchange(clients, [fields.requests(MIX, depth) for _ in range(client_count)])
        exchange(clients, [encode("FT.CREATE items PREFIX 1 item: SCHEMA about TEXT")])
        time.sleep(1)
        for _ in range(60):
            exchange(clients, [fields.requests(RARE, 2) for _ in clients])
    for _ in range(300):
        with cluster.connect(cluster.ports[0], False) as client:
            exchange([client], [encode("CLIENT SETNAME shop; PING")])


def train_etcd(cluster: Cluster, fields: Fields) -> None:
    """Through the JSON gateway, which shares all but the framing with gRPC."""
    port = cluster.ports[0] + ETCD_OFFSET
    with contextlib.closing(http.client.HTTPConnection(HOST, port)) as gateway:
        for call in ["put", "range", "range"] * 500:
            key = base64.b64encode(f"/services/{fields['few']}".encode()).decode()
            body = {"key": key, "value": key} if call == "put" else {"key": key}
            gateway.request("POST", "/v3/kv/" + call, json.dumps(body))
            response = gateway.getresponse()
            if response.status != http.HTTPStatus.OK:
                sys.exit(f"a request has failed: {response.read()!r}")
            response.read()


def train(binary: Path) -> None:
    fields = Fields()
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(binary, directory)
        with cluster.running():
            train_redis(cluster, fields)
            train_etcd(cluster, fields)
            cluster.run("bench", "mixed", "--requests", "30000")
            cluster.run("client", "snapshot")
            cluster.run("export", "shop.rdb", "--skip", "type:etcd,index:items")
            with cluster.connect(cluster.ports[0], False) as client:
                exchange([client], [encode("FLUSHALL")])
            cluster.run("import", "shop.rdb")
        with cluster.running():  # Loads the snapshot, and replays the log.
            pass


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    training, final = (Path(word).resolve() for word in sys.argv[1:])
    for old in [*training.rglob("*.gcda"), *final.rglob("*.gcda"), *final.rglob("*.c.o")]:
        old.unlink()  # Ninja does not know that objects depend on the profile.
    train(training / "kvapp")
    for profile in training.rglob("*.gcda"):
        copy = final / profile.relative_to(training)
        os.makedirs(copy.parent, exist_ok=True)
        shutil.copyfile(profile, copy)
    (final / "profiled").touch()


if __name__ == "__main__":
    main()
