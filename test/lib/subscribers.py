"""Subscribers, and clusters that are ready for publish/subscribe."""

import resp
from tap import expect_equal, wait_until


class Subscriber(resp.Connection):
    """A connection that has subscribed."""

    def __init__(self, server, *names, command="SUBSCRIBE", protocol=2, tls=None):
        super().__init__(server.client_address, 10.0, protocol, tls=tls)
        self.send(resp.encode(command, *names))
        for _ in names:
            expect_equal(self.receive()[0], command.lower().encode(), "confirmation")

    def messages(self, count):
        return [self.receive()[-1] for _ in range(count)]


def publish(server, *words):
    """Returns the count, or None if the server does not answer."""
    try:
        return resp.ask(server.client_address, "PUBLISH", *words)
    except (OSError, resp.Closed):
        return None


def connected(env, size=3):
    """Returns a cluster whose servers know each other's subscriptions."""
    cluster = env.cluster(size=size)
    wait_connected(cluster)
    return cluster


def wait_connected(cluster):
    def all_know():
        with Subscriber(cluster.servers[0], "probe"), Subscriber(cluster.servers[-1], "probe"):
            return all(publish(server, "probe", "x") == 2 for server in cluster.servers)
    wait_until(all_know, 15, "every server reaches every other one")
