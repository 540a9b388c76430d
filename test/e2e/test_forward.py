"""
Writes at a server that does not lead reach the leader and are applied once, even if the connection
between the two is lost with them while the leader lives.
"""

import os
import socket
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp  # pylint: disable=wrong-import-position
from cluster import CLIENT_OFFSET, HOST  # pylint: disable=wrong-import-position
from tap import case, expect_equal, run, wait_until  # pylint: disable=wrong-import-position

PAUSE_S = 4  # The leader closes its connections to a follower that is silent for so long.
COMMANDS = {
    "INCR": ("INCR", "orders"),
    "EVAL": ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "orders"),
}


class Relay:
    """Stands before a server's port for members, and can keep what the others send."""

    def __init__(self, port, target):
        self.listener = socket.create_server((HOST, port))
        self.target = target
        self.streams = []
        self.kept = None  # bytes; None: it passes everything on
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
            stream.shutdown(socket.SHUT_RDWR)
        self.kept = None


def relayed_cluster(env):
    """Three servers that reach each other through relays."""
    cluster = env.cluster(start=False)
    relays = {}
    for server in cluster.servers:
        port = env.ports.take()
        server.arguments += ["--listen", "%s:%d" % (HOST, port)]
        server.client_address = "%s:%d" % (HOST, port + CLIENT_OFFSET)
        relays[server.id] = Relay(server.port, port)
    cluster.start()
    return cluster, relays


@case(timeout=60)
def a_write_that_is_lost_with_its_connection_is_sent_again(env):
    cluster, relays = relayed_cluster(env)
    leader = cluster.wait_settled()
    follower = cluster.followers()[0]
    for count, (name, words) in enumerate(COMMANDS.items(), 1):
        with resp.Connection(follower.client_address) as client:
            relay = relays[leader.id]
            relay.kept = b""
            client.send(resp.encode(*words))
            wait_until(lambda relay=relay: b"orders" in relay.kept, 10, "the request")
            relay.lose_kept()
            expect_equal(client.receive(), count, "answer to " + name)
        expect_equal(cluster.wait_settled().id, leader.id, "leader")


@case(timeout=60)
def a_write_that_waits_at_a_paused_server_succeeds(env):
    cluster = env.cluster()
    follower = cluster.followers()[0]
    clients = [resp.Connection(follower.client_address) for _ in COMMANDS]
    follower.pause()
    for client, words in zip(clients, COMMANDS.values()):
        client.send(resp.encode(*words))
    time.sleep(PAUSE_S)
    follower.resume()
    expect_equal({client.receive() for client in clients}, {1, 2}, "answers")


if __name__ == "__main__":
    run()
