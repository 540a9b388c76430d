"""Sends requests to a server, and measures its CPU time."""

import glob
import os
import re
import socket
import ssl
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from resp import encode
from tap import wait_until

CONNECTIONS, DEPTH_MAX, CONNECTING_MAX = 4, 200, 20
ERROR = re.compile(rb"\n-[A-Z]{3}[^\r]*")
LAST_WORD = "end-of-replies"


def stat_fields(directory: str) -> list[str]:
    """The fields of a process's or thread's `stat` file, from the state on."""
    return Path(directory, "stat").read_text("ascii").rpartition(")")[2].split()


@dataclass
class Server:
    pid: int
    address: str
    tls_address: str
    tls: ssl.SSLContext

    def cpu_seconds(self) -> float:
        """Includes threads and child processes that have exited."""
        children = sum(map(int, stat_fields(f"/proc/{self.pid}")[13:15]))
        return time.clock_gettime(~self.pid << 3 | 2) + children / os.sysconf("SC_CLK_TCK")

    def is_working(self) -> bool:
        try:
            return any(Path(task, "children").read_text("ascii") or stat_fields(task)[0] in "RD"
                       for task in glob.glob(f"/proc/{self.pid}/task/*"))
        except OSError:  # A thread has just exited.
            return True

    def cpu_seconds_when_idle(self) -> float:
        after = self.cpu_seconds()
        for _ in range(500):
            time.sleep(0.01)
            before, after = after, self.cpu_seconds()
            if after - before < 0.0005 and not self.is_working():
                break
        return after


class Connection:
    """Finds the end of the replies by a last word. Parsing them would be slower than the server."""

    def __init__(self, server: Server, tls: bool = False) -> None:
        host, port = (server.tls_address if tls else server.address).split(":")
        self.socket = socket.create_connection((host, int(port)), 60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = server.tls.wrap_socket(self.socket, server_hostname=host)

    def send(self, requests: Iterable[bytes]) -> Connection:
        self.socket.sendall(b"".join(requests) + encode("PING", LAST_WORD))
        return self

    def receive(self) -> bytearray:
        replies = bytearray(b"\n")
        while not replies.endswith(LAST_WORD.encode() + b"\r\n"):
            if not (received := self.socket.recv(1 << 18)):
                raise ConnectionError("a server closed the connection")
            replies += received
        if error := ERROR.search(replies):
            raise RuntimeError(f"a server replied {error[0].decode(errors='replace').strip()}")
        return replies

    def ask(self, *words: str) -> list[str]:
        return self.send([encode(*words)]).receive().decode().split()


@dataclass
class Run:
    """The ways to send a row's requests. Each returns the size of the replies."""

    server: Server
    tls: bool
    clients: list[Connection]
    subscribers: list[Connection]

    def pipeline(self, requests: list[bytes]) -> int:
        depth, size = max(1, min(DEPTH_MAX, len(requests) // (5 * CONNECTIONS))), 0
        batches = [requests[first:first + depth] for first in range(0, len(requests), depth)]
        for first in range(0, len(batches), CONNECTIONS):
            busy = [client.send(batch) for client, batch in zip(self.clients, batches[first:])]
            size += sum(len(client.receive()) for client in busy)
        return size

    def publish(self, requests: list[bytes]) -> int:
        self.pipeline(requests)
        self.clients[0].ask("PUBLISH", "news", LAST_WORD)
        return sum(len(subscriber.receive()) for subscriber in self.subscribers)

    def scan(self, requests: list[bytes]) -> int:
        """Follows each request's cursor to the end."""
        size = 0
        for request in requests:
            words, cursor = request.decode().split()[2::2], ""
            while cursor != "0":
                step = encode(*[cursor or "0" if word == "CURSOR" else word for word in words])
                reply = self.clients[0].send([step]).receive()
                cursor, size = reply.split(maxsplit=3)[2].decode(), size + len(reply)
        return size

    def expire(self, requests: list[bytes]) -> int:
        size = self.pipeline(requests)
        time.sleep(0.2)
        wait_until(lambda: self.clients[0].ask("DBSIZE")[0] == ":0", 30, "the keys expire")
        return size

    def connect(self, requests: list[bytes]) -> int:
        """Opens a connection for each request."""
        size = 0
        for first in range(0, len(requests), CONNECTING_MAX):
            for client in [Connection(self.server, self.tls).send([request])
                           for request in requests[first:first + CONNECTING_MAX]]:
                size += len(client.receive())
                client.socket.close()
        return size

    def close(self) -> None:
        for connection in self.clients + self.subscribers:
            connection.socket.close()
