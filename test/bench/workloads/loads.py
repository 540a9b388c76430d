"""The workloads. Each runs either as fast as possible, or at a fixed rate to measure latency."""

import collections
import contextlib
import csv
import dataclasses
import json
import os
import random
import select
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Sequence
from typing import Any

import resp

HERE = os.path.dirname(os.path.abspath(__file__))
CONNECTIONS = 50
RANDOM = "__rand_int__"  # redis-benchmark replaces this by twelve random digits.
TICK_S = 0.001
TIMEOUT_S = 300
TLS_RECORD_SIZE = 16384


def run(words: list[Any], **options: Any) -> str:
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True,
                          check=False, timeout=TIMEOUT_S, **options)
    if done.returncode != 0:
        sys.exit(f"{words[0]} failed: {done.stderr}{done.stdout}")
    return done.stdout


@dataclasses.dataclass
class Command:
    """One command, repeated with random keys."""

    title: str
    count: int
    words: list[Any]
    keys: int = 100_000
    pipeline: int = 16
    reply_lines: int = 1
    options: Sequence[Any] = ()  # of redis-benchmark
    setup: Command | None = None  # stores the keys that this command reads

    def throughput(self, address: str, authority: str = "") -> float:
        """Returns operations per second. With the file of a CA, the client uses TLS."""
        if authority and len(self.batch(self.pipeline)) > TLS_RECORD_SIZE:
            return self.throughput_without_delay(address, authority)
        host, port = address.split(":")
        tls = ["--tls", "--cacert", authority] if authority else []
        report = run(["redis-benchmark", "-h", host, "-p", port, "-c", CONNECTIONS, "--csv",
                      "-n", self.count, "-P", self.pipeline, "-r", self.keys, *tls, *self.options,
                      *self.words])
        return float(list(csv.DictReader(report.splitlines()))[-1]["rps"])

    def throughput_without_delay(self, address: str, authority: str) -> float:
        """
        redis-benchmark does not set TCP_NODELAY. If it needs several TLS records for a request, the
        later ones wait 40 ms for the server's delayed ACK.
        """
        context = ssl.create_default_context(cafile=authority)
        total = self.count // self.pipeline
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(resp.Connection(address, tls=context))
                           for _ in range(CONNECTIONS)]
            clients = [PacedClient(one.socket, self.pipeline * self.reply_lines)
                       for one in connections]
            start, sent, idle = time.monotonic(), 0, clients
            while True:
                for client in idle[:total - sent]:
                    client.send(self.batch(self.pipeline), 0)
                    sent += 1
                if not (busy := [client for client in clients if client.due]):
                    return total * self.pipeline / (time.monotonic() - start)
                if not (ready := select.select(busy, [], [], TIMEOUT_S)[0]):
                    sys.exit(f"{address} does not reply")
                idle = [client for client in ready if client.receive()]

    def latencies(self, address: str, rate: float, seconds: float) -> list[float]:
        """
        Sends a small batch every millisecond, whether or not earlier replies have arrived. Returns
        the seconds from each batch's due time to its last reply, so a stall counts for every batch
        that it delays.
        """
        size = max(1, round(rate * TICK_S))
        batches = [self.batch(size) for _ in range(int(seconds * rate / size))]
        latencies: list[float] = []
        with contextlib.ExitStack() as stack:
            clients = [PacedClient(stack.enter_context(resp.Connection(address)).socket,
                                   size * self.reply_lines) for _ in range(CONNECTIONS)]
            start, sent = time.monotonic(), 0
            while len(latencies) < len(batches):
                due = start + sent * size / rate
                wait = due - time.monotonic() if sent < len(batches) else TIMEOUT_S
                for client in select.select([c for c in clients if c.due], [], [], max(wait, 0))[0]:
                    latencies += client.receive()
                if sent < len(batches) and time.monotonic() >= due:
                    clients[sent % CONNECTIONS].send(batches[sent], due)
                    sent += 1
                elif time.monotonic() > due + TIMEOUT_S:
                    sys.exit(f"{address} does not reply")
        return latencies

    def batch(self, size: int) -> bytes:
        parts = resp.encode(*self.words).split(RANDOM.encode())
        return b"".join((b"%012d" % random.randrange(self.keys)).join(parts) for _ in range(size))


class PacedClient:
    """A connection that counts the lines of its replies; parsing them would be too slow."""

    def __init__(self, connection: socket.socket, batch_lines: int) -> None:
        self.socket, self.batch_lines = connection, batch_lines
        self.due: collections.deque[float] = collections.deque()
        self.lines, self.last_byte = 0, b"\n"

    def fileno(self) -> int:
        return self.socket.fileno()

    def send(self, batch: bytes, due: float) -> None:
        self.due.append(due)
        self.socket.sendall(batch)

    def receive(self) -> list[float]:
        """Returns the latencies of the batches that are now complete."""
        data = self.socket.recv(65536)
        if not data or b"\n-" in self.last_byte + data:
            sys.exit(f"a request failed: {data[:200]!r}")
        self.last_byte = data[-1:]
        complete, self.lines = divmod(self.lines + data.count(b"\n"), self.batch_lines)
        now = time.monotonic()
        return [now - self.due.popleft() for _ in range(complete)]


@dataclasses.dataclass
class Jobs:
    """A BullMQ queue. An operation is a job's whole life."""

    title: str
    count: int
    node_path: str = ""
    setup = None

    def throughput(self, address: str, authority: str = "") -> float:
        return self.bullmq(address, self.count, authority=authority)

    def latencies(self, address: str, rate: float, seconds: float) -> list[float]:
        return self.bullmq(address, int(rate * seconds), rate)

    def bullmq(self, *arguments: Any, authority: str = "") -> Any:
        return json.loads(run(["node", os.path.join(HERE, "bullmq.js"), *arguments],
                              env={**os.environ, "NODE_PATH": self.node_path, "TLS_CA": authority}))


# Allows 100 calls per second for each key, in a sliding window.
LIMITER = """
local clock = redis.call('time')
local micros = clock[1] * 1000000 + clock[2]
redis.call('zremrangebyscore', KEYS[1], 0, micros - 1000000)
if redis.call('zcard', KEYS[1]) >= 100 then
    return 0
end
redis.call('zadd', KEYS[1], micros, micros)
return redis.call('expire', KEYS[1], 60)
"""

Load = Command | Jobs
LOADS: dict[str, Load] = {
    "set": Command("100-byte SETs", 300_000, ["SET", f"key:{RANDOM}", os.urandom(50).hex()]),
    "stream": Command("a capped stream", 200_000,
                      ["XADD", "events", "MAXLEN", "~", 10_000, "*", "data", "d" * 100],
                      reply_lines=2),
    "sessions": Command("1 KB sessions", 100_000,
                        ["SET", f"session:{RANDOM}", os.urandom(500).hex(), "EX", 3600]),
    "hashes": Command("hashes", 200_000,
                      ["HSET", f"user:{RANDOM}", "name", "n" * 30, "seen", RANDOM]),
    "pages": Command("50 KB pages", 6000, ["SET", f"page:{RANDOM}", os.urandom(25_000).hex()],
                     keys=2000, pipeline=1),
    "limiter": Command("a rate limiter in Lua", 50_000, ["EVAL", LIMITER, 1, f"limit:{RANDOM}"],
                       keys=10_000),
    "bullmq": Jobs("BullMQ jobs", 8000),
}
# These are not measured at a fixed rate, because that sends batches.
UNPIPELINED: dict[str, Load] = {
    "plain-set": dataclasses.replace(LOADS["set"], title="unpipelined SETs", count=50_000,
                                     pipeline=1),
    "plain-lua": dataclasses.replace(LOADS["limiter"], title="unpipelined Lua", count=30_000,
                                     pipeline=1),
    "plain-get": Command("unpipelined GETs", 60_000, ["GET", f"key:{RANDOM}"], 10_000, pipeline=1,
                         setup=dataclasses.replace(LOADS["set"], count=50_000, keys=10_000)),
    "one-set": dataclasses.replace(LOADS["set"], title="SETs from one client", count=4000,
                                   pipeline=1, options=["-c", 1]),
}
LOADS.update(UNPIPELINED)
# Gives the snapshots something to write.
BALLAST = Command("", 200_000, ["SET", f"old:{RANDOM}", os.urandom(50).hex()], keys=10 ** 9)
