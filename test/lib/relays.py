"""A cluster whose members reach each other through relays, which a test can block."""

import contextlib
import socket
import threading
import time

from cluster import CLIENT_OFFSET, HOST


class Relay:
    """Stands before a server's port for members, and can keep what the others send."""

    def __init__(self, port, target):
        self.listener = socket.create_server((HOST, port))
        self.target = target
        self.streams = []
        self.kept = None  # bytes; None: it passes everything on
        self.rate = None  # bytes per second and connection; None: no limit
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            incoming, _ = self.listener.accept()
            try:
                outgoing = socket.create_connection((HOST, self.target))
            except OSError:
                incoming.close()  # The server has not started yet, or has ended.
                continue
            self.streams += [incoming, outgoing]
            for pair in ((incoming, outgoing), (outgoing, incoming)):
                threading.Thread(target=self.pass_on, args=pair, daemon=True).start()

    def pass_on(self, source, sink):
        try:
            while data := source.recv(65536):
                if self.rate is not None:
                    time.sleep(len(data) / self.rate)
                if self.kept is None:
                    sink.sendall(data)
                else:
                    self.kept += data
        except OSError:
            pass

    def lose_kept(self):
        """Ends the connections. What was kept never arrives."""
        streams, self.streams = self.streams, []
        for stream in streams:
            with contextlib.suppress(OSError):  # The first shutdown may have reset this one.
                stream.shutdown(socket.SHUT_RDWR)
        self.kept = None


def relayed_cluster(env, arguments=()):
    """Three servers that reach each other through relays."""
    cluster = env.cluster(start=False)
    relays = {}
    for server in cluster.servers:
        port = env.ports.take()
        server.arguments += ["--listen", "%s:%d" % (HOST, port), *arguments]
        server.client_address = "%s:%d" % (HOST, port + CLIENT_OFFSET)
        relays[server.id] = Relay(server.port, port)
    cluster.start()
    return cluster, relays
