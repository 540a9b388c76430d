"""
Writes at a server that does not lead reach the leader and are applied once, even if the connection
between the two is lost with them while the leader lives.
"""

import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp  # pylint: disable=wrong-import-position
from relays import relayed_cluster  # pylint: disable=wrong-import-position
from tap import case, expect_equal, run, wait_until  # pylint: disable=wrong-import-position

PAUSE_S = 4  # The leader closes its connections to a follower that is silent for so long.
COMMANDS = {
    "INCR": ("INCR", "orders"),
    "EVAL": ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "orders"),
}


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
