"""A source for migrations that pretends to have modules, which Debian's Redis lacks."""

import contextlib
import socket
import threading
from collections.abc import Callable
from typing import Any

import resp
from cluster import HOST, Environment
from migrating import PATIENCE_S, Redis

STREAM_ID = b"a" * 40


class MockSource:
    """Forwards requests to a Redis, unless `reply_to` returns the bytes of a reply."""

    def __init__(self, env: Environment, reply_to: Callable[[list[bytes]], bytes | None]) -> None:
        self.redis, self.reply_to = Redis(env), reply_to
        self.offset = 0  # of the replication stream, for primary_with
        port = env.ports.take()
        self.url = f"redis://{HOST}:{port}"
        self.listener = socket.create_server((HOST, port))
        env.load.append(self)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while client := self.listener.accept()[0]:
                threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        data = bytearray()

        def more() -> None:
            received = client.recv(1 << 16)
            if not received:
                raise resp.Closed()
            data.extend(received)

        with client, contextlib.suppress(OSError, resp.Closed), \
                resp.Connection(self.redis.address, PATIENCE_S) as redis:
            while True:
                words, end = resp.parse(data, 0, more)
                del data[:end]
                if words[:2] != [b"REPLCONF", b"ACK"]:
                    client.sendall(self.reply_to(words) or redis.ask_raw(*words))
                while words[0] == b"PSUBSCRIBE":  # The last request of --scan on this connection.
                    client.sendall(redis.receive_raw(60 * PATIENCE_S))

    def stop_quietly(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def bulk(data: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(data), data)


def primary_with(env: Environment, file: bytes, *commands: tuple[Any, ...]) -> MockSource:
    stream = b"".join(resp.encode(*command) for command in commands)
    has_synced = threading.Event()

    def reply_to(words: list[bytes]) -> bytes | None:
        if words[0].upper() == b"PSYNC":
            has_synced.set()
            return b"+FULLRESYNC %s 0\r\n$%d\r\n%s%s" % (STREAM_ID, len(file), file, stream)
        if words == [b"INFO", b"replication"] and has_synced.is_set():
            return bulk(b"role:master\r\nmaster_replid:%s\r\nmaster_repl_offset:%d\r\n"
                        % (STREAM_ID, source.offset))
        return None

    source = MockSource(env, reply_to)
    source.offset = len(stream)
    return source
