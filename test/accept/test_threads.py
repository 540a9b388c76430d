"""
A cluster with network threads under load, whose connections open, close, break and change to TLS,
while its certificate changes and its servers restart. `./dev races` runs it under ThreadSanitizer,
whose reports fail it. KVAPP_SOAK_SECONDS sets its length.
"""
# packages: openssl

import collections
import os
import random
import signal
import socket
import ssl
import struct
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from certificates import Authority
from tap import case, expect, expect_equal, run, wait_until

SECONDS = int(os.environ.get("KVAPP_SOAK_SECONDS", "600"))
CLIENTS = 6
REST_S = 0.25  # between two connections of a client
EVENT_S = 10  # between two changes of the certificate, and between two restarts
LARGE = b"0123456789" * 30000
BROKEN = (OSError, resp.Closed, resp.NoAnswer)


def reset(connection):
    connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


class Client(threading.Thread):
    """Opens one connection after the other, and does something else on each."""

    def __init__(self, cluster, contexts, number):
        super().__init__(daemon=True)
        self.cluster, self.contexts = cluster, contexts
        self.key = "counter%d" % number
        self.acknowledged = 0
        self.counts = collections.Counter()
        self.stopping = threading.Event()
        self.failure = None

    def count_in_a_pipeline(self, connection):
        """Each reply must belong to its request, and no acknowledged write may be lost."""
        size = random.randint(1, 20)
        replies = connection.pipeline(
            [words for at in range(size) for words in (("INCR", self.key), ("ECHO", at))])
        expect_equal(replies[1::2], [b"%d" % at for at in range(size)], "the order of replies")
        for number in replies[0::2]:
            if not isinstance(number, resp.Error):
                expect(number > self.acknowledged, "the counter rises", number, self.acknowledged)
                self.acknowledged = number

    @staticmethod
    def read_slowly(connection):
        connection.send(resp.encode("ECHO", LARGE) * 3)
        time.sleep(0.05)
        for _ in range(3):
            expect(connection.take()[0] == LARGE, "a large reply is whole")

    @staticmethod
    def break_before_the_replies(connection):
        connection.send(resp.encode("ECHO", LARGE) + resp.encode("PING") * 100)
        reset(connection)

    @staticmethod
    def break_in_a_request(connection):
        connection.send(resp.encode("ECHO", LARGE)[:random.randint(1, 50000)])
        reset(connection)

    @staticmethod
    def be_killed(connection):
        number = connection.ask("CLIENT", "ID")
        with resp.Connection(connection.address) as other:
            other.ask("CLIENT", "KILL", "ID", number)

    @staticmethod
    def say_nothing(connection):
        if random.random() < 0.5:
            reset(connection)

    def break_in_the_handshake(self, connection):
        """On a connection that has TLS already, these bytes are a bad request."""
        hello = ssl.MemoryBIO()
        try:
            self.contexts[1].wrap_bio(ssl.MemoryBIO(), hello, False, "127.0.0.1").do_handshake()
        except ssl.SSLWantReadError:
            data = hello.read()
            for piece in data[:3], data[3:random.randint(4, len(data))]:
                connection.send(piece)

    def run(self):
        uses = [self.count_in_a_pipeline] * 6 + [
            self.read_slowly, self.break_before_the_replies, self.break_in_a_request,
            self.be_killed, self.say_nothing, self.break_in_the_handshake]
        while not self.stopping.wait(random.uniform(0, 2 * REST_S)):
            use, tls = random.choice(uses), random.choice(self.contexts)
            try:
                with resp.Connection(random.choice(self.cluster.servers).client_address,
                                     tls=tls) as connection:
                    use(connection)
                self.counts[use.__name__] += 1
                self.counts["with TLS"] += tls is not None
            except BROKEN:
                self.counts["lost"] += 1
            except Exception as error:  # pylint: disable=broad-except
                self.failure = error
                return


def contexts_of(authority):
    """No TLS, TLS, and TLS with a certificate of the client."""
    made = [None] + [ssl.create_default_context(cafile=authority.path) for _ in range(2)]
    made[2].load_cert_chain(authority.sign("client", purposes="clientAuth"))
    return made


def info(server):
    with resp.Connection(server.client_address) as connection:
        lines = connection.ask("INFO").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


@case(timeout=SECONDS + 60)
def connections_open_close_break_and_change_to_tls(env):
    authority = Authority(env.folder)
    certificate = authority.sign("server")
    cluster = env.cluster(start=False, arguments=[
        "--network-threads", "2", "--tls", "allow", "--tls-cert", certificate,
        "--tls-ca", authority.path, "--tls-clients", "optional",
        "--election-timeout-min", "1000", "--election-timeout-max", "2000"])
    for server, backend in zip(cluster.servers, ("auto", "portable", "auto")):
        server.arguments += ["--io", backend]
    cluster.start()
    contexts = contexts_of(authority)
    clients = [Client(cluster, contexts, number) for number in range(CLIENTS)]
    for client in clients:
        client.start()
    end = time.monotonic() + SECONDS
    restarts = 0
    while time.monotonic() + EVENT_S <= end:
        time.sleep(EVENT_S / 2)
        authority.sign("server")
        for server in cluster.servers:
            server.process.send_signal(signal.SIGHUP)
        time.sleep(EVENT_S / 2)
        server = cluster.servers[restarts % 3]
        expect_equal(server.terminate(30), 0, "the status of a server that stops under load")
        server.start()
        restarts += 1
    time.sleep(max(0, end - time.monotonic()))
    for client in clients:
        client.stopping.set()
        client.join()
        expect(client.failure is None, "a client fails", client.failure)
    counts = sum((client.counts for client in clients), collections.Counter())
    print("# %d s, %d restarts; connections: %s" % (SECONDS, restarts, dict(counts)))
    expect(counts["count_in_a_pipeline"] > counts["lost"], "most connections work")
    cluster.wait_equal(30)
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        for client in clients:
            expect(int(connection.ask("GET", client.key) or 0) >= client.acknowledged,
                   "no acknowledged write is lost")
    for server in cluster.servers:
        expect_equal(info(server)["io_threads_active"], "1", "io_threads_active")
        wait_until(lambda server=server: info(server)["connected_clients"] == "1", 10,
                   "no connection is left over")


run()
