"""The direct port, and what Redis Cluster clients get there."""

import socket
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import native
import resp
from cluster import CLIENT_OFFSET, DIRECT_OFFSET, Environment, Server
from sharded_cluster import Shards, listens_directly, slot_of
from tap import case, expect, expect_equal, run, wait_until


def expect_in(part: str, text: str) -> None:
    expect(part in text, "a part is missing", part, text)


def listed(server: Server) -> list[str]:
    """Returns all addresses in a server's CLUSTER SLOTS, in the order of the slots."""
    return [f"{node[0].decode()}:{node[1]}"
            for row in resp.ask(server.client_address, "CLUSTER", "SLOTS") for node in row[2:]]


@case()
def new_shards_advertise_their_direct_ports(env: Environment) -> None:
    shards = Shards(env, 2).start()
    first, second = shards.servers
    expect_equal(listed(first), [first.direct_address, second.direct_address])
    expect_in(f"{second.direct_address}@{second.port} master",
              resp.ask(first.client_address, "CLUSTER", "NODES").decode())
    expect_equal([shard[3][0][3] for shard in resp.ask(first.client_address, "CLUSTER", "SHARDS")],
                 [server.port + DIRECT_OFFSET for server in shards.servers])
    key = shards.key_of(1)
    moved = f"MOVED {slot_of(key)} {second.direct_address}".encode()
    expect_equal(resp.ask(first.direct_address, "SET", key, "wrong"), moved)
    with resp.Connection(first.client_address) as connection:
        expect_equal(connection.pipeline([("KV.SPANSLOTS",), ("GET", key)]), [b"OK", moved])
    with native.Client([second.direct_address]) as client:
        client.put(key.encode(), b"native")
    second.terminate()
    second.start()
    wait_until(lambda: listens_directly(second), 10, "the port is open again")
    expect_equal(resp.ask(second.direct_address, "GET", key), b"native")


@case()
def the_first_split_opens_the_port_before_it_is_advertised(env: Environment) -> None:
    shards = Shards(env, 0).start()
    [first], child = shards.servers, shards.new_servers(0)
    expect(not listens_directly(first), "a cluster without shards has a direct port")
    preview = shards.succeed(*shards.split_words(0, child), "--yes", "--force", "--no-wait")
    expect_in(f"plus 3000, such as {child.servers[0].port + DIRECT_OFFSET}.", preview)
    expect(listens_directly(first), "the port is not open")
    expect_equal(listed(first), [first.client_address])
    child.start(wait=False)
    shards.finish_split(child)
    expect_equal(listed(first), [server.direct_address for server in shards.servers])


@case()
def an_operator_can_do_without_the_port_and_add_it_later(env: Environment) -> None:
    shards = Shards(env, 0).start()
    shards.succeed("config", "set", "direct-port-offset", "0")
    shards.split(0)
    first, second = shards.servers
    key = shards.key_of(1)
    expect(not listens_directly(first), "the split has overridden the setting")
    expect_equal(listed(first), [first.client_address, second.client_address])
    expect_equal(resp.ask(first.client_address, "GET", key),
                 f"MOVED {slot_of(key)} {second.client_address}".encode())
    shards.open_direct_port()
    wait_until(lambda: listed(first) == [first.direct_address, second.direct_address], 5,
               "the direct ports are advertised")
    shards.succeed("config", "set", "direct-port-offset", "0")
    wait_until(lambda: not any(map(listens_directly, shards.servers)), 5, "the ports are closed")


@case()
def a_port_that_is_in_use_is_reported_and_retried(env: Environment) -> None:
    shards = Shards(env, 2)
    first, second = shards.servers
    with socket.create_server((second.host, second.port + DIRECT_OFFSET)):
        shards.start()
        health = shards.run("health").stdout.decode()
        expect_in(f"cannot listen on the direct port {second.port + DIRECT_OFFSET}", health)
        expect_in("config set direct-port-offset", health)
    wait_until(lambda: b"direct_port" not in shards.run("health").stdout, 10, "the problem ends")
    expect_equal(resp.ask(second.direct_address, "SET", shards.key_of(1), "v"), b"OK")
    shards.succeed("config", "set", "direct-port-offset", str(65536 - first.port - CLIENT_OFFSET))
    expect_in("ports end at 65535", shards.run("health").stdout.decode())
    expect_equal(listed(first)[0], first.client_address)


if __name__ == "__main__":
    run()
