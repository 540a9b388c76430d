"""The direct port, and what Redis Cluster clients get there."""

import itertools
import os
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
    wait_until(lambda: listed(first) == [first.direct_address, second.direct_address], 5,
               "the direct ports are advertised")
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
        wait_until(lambda: listed(first)[1] == second.client_address, 5, "clients avoid the port")
    wait_until(lambda: b"direct_port" not in shards.run("health").stdout, 10, "the problem ends")
    expect_equal(resp.ask(second.direct_address, "SET", shards.key_of(1), "v"), b"OK")
    shards.succeed("config", "set", "direct-port-offset", str(65536 - first.port - CLIENT_OFFSET))
    expect_in("ports end at 65535", shards.run("health").stdout.decode())
    wait_until(lambda: listed(first)[0] == first.client_address, 5, "clients avoid the port")


def fields(address: str, *words: str) -> dict[str, str]:
    lines = resp.ask(address, *words).decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


@case()
def cluster_info_counts_the_slots_of_a_shard_that_is_down(env: Environment) -> None:
    shards = Shards(env, 2, 3, witness=True).start()
    asked = shards.await_leader(0).direct_address

    def await_slots(*expected: int) -> None:
        wait_until(lambda: [int(fields(asked, "CLUSTER", "INFO")[f"cluster_slots_{state}"])
                            for state in ("ok", "pfail", "fail")] == list(expected), 10,
                   f"the slots are {expected}")

    await_slots(16384, 0, 0)
    survivor, *others = shards.clusters[1].servers
    for server in others:
        server.kill()
    await_slots(8192, 8192, 0)
    survivor.kill()
    await_slots(8192, 0, 8192)
    expect_equal(fields(asked, "CLUSTER", "INFO")["cluster_state"], "ok")
    shards.clusters[1].start()
    await_slots(16384, 0, 0)


@case(timeout=60)
def a_replica_is_offered_only_once_it_has_the_data(env: Environment) -> None:
    shards = Shards(env, 2, arguments=["--snapshot-rate", "200K", "--snapshot-entries", "20"])
    first, second = shards.start().servers
    keys = list(itertools.islice(shards.keys_of(1), 60))
    for key in keys:
        expect_equal(shards.ask(1, "SET", key, os.urandom(15000)), b"OK")
    expect_equal(shards.ask(1, "SAVE"), b"OK")
    joiner = env.joiner(shards.clusters[1], 2, "--shard", "1")
    joiner.start()
    shards.succeed("--shard", "1", "member", "add", f"2={joiner.address}")

    def health(server: Server) -> list[bytes]:
        return [node[-1] for node in resp.ask(server.direct_address, "CLUSTER", "SHARDS")[1][3]]

    wait_until(lambda: health(first) == health(second) == [b"online", b"loading"], 10,
               "the new member is loading")
    expect_equal(listed(first), [first.direct_address, second.direct_address])
    [replica] = resp.ask(second.client_address, "SENTINEL", "REPLICAS", "mymaster")
    expect_equal(replica[replica.index(b"flags") + 1], b"s_down,slave")
    wait_until(lambda: joiner.direct_address in listed(first), 40, "the new member is offered")
    expect_equal(len(resp.ask(joiner.direct_address, "GET", keys[0])), 15000)


@case()
def each_subscriber_is_counted_once(env: Environment) -> None:
    shards = Shards(env, 2, 3, witness=True).start()
    members = [server for server in shards.servers if not server.is_witness]
    channel = shards.key_of(1)
    subscribers = [resp.Connection(shards.address_of(server)) for server in members[1:]]
    for number, subscriber in enumerate(subscribers):
        subscriber.pipeline([("SUBSCRIBE", "news"), ("PSUBSCRIBE", f"new*{'*' * number}")])
    subscribers[-1].ask("SSUBSCRIBE", channel)

    def counts(address: str) -> list[int]:
        with resp.Connection(address) as connection:
            return [connection.ask("PUBSUB", "NUMSUB", "news")[1],
                    connection.ask("PUBSUB", "NUMPAT"), len(connection.ask("PUBSUB", "CHANNELS")),
                    connection.ask("PUBSUB", "SHARDNUMSUB", channel)[1]]

    expect_equal([counts(shards.address_of(server)) for server in members],
                 [[0, 0, 0, 0], [1, 1, 1, 0], [1, 1, 1, 0], [1, 1, 1, 1]])
    wait_until(lambda: all(counts(server.client_address) == [3, 3, 1, 1] for server in members), 5,
               "each client port counts the whole cluster")
    expect_equal(resp.ask(members[0].client_address, "PUBLISH", "news", "hello"), 6)
    subscribers[-1].close()
    wait_until(lambda: counts(members[0].client_address) == [2, 2, 1, 0], 5, "one has left")
    shards.clusters[1].stop()
    wait_until(lambda: counts(members[0].client_address) == [1, 1, 1, 0], 5, "a shard has left")


@case()
def a_redirected_watch_leaves_no_trace_but_a_failed_fence_does(env: Environment) -> None:
    shards = Shards(env, 2).start()
    own, foreign = shards.key_of(0), shards.key_of(1)
    increment = [("MULTI",), ("INCR", own), ("EXEC",)]
    with shards.connect(0) as connection:
        expect(connection.ask("WATCH", foreign).startswith(b"MOVED"), "WATCH is not redirected")
        expect_equal(connection.pipeline(increment)[-1], [1])
        for refused in ("KV.FENCE", foreign, 1), ("WATCH", own, foreign):
            expect(isinstance(connection.ask(*refused), resp.Error), "not refused", refused)
            expect(connection.pipeline(increment)[-1].startswith(b"EXECABORT"), "EXEC ran", refused)


@case()
def the_client_port_is_a_sentinel_and_the_direct_port_a_cluster_node(env: Environment) -> None:
    shards = Shards(env, 2, 3, witness=True).start()
    master = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
    old = shards.await_leader(1)
    [other] = [server for server in shards.clusters[1].servers[:2] if server is not old]
    wait_until(lambda: b":".join(resp.ask(other.client_address, *master) or []).decode() ==
               old.client_address, 5, "the shard's own leader is named")
    expect_in("only at the client port", resp.ask(shards.address_of(other), *master).decode())
    for address, mode in (other.client_address, "standalone"), (other.direct_address, "cluster"):
        info = fields(address, "INFO")
        expect_equal((info["redis_mode"], info["cluster_enabled"]), (mode, "1"))
    with resp.Connection(other.client_address) as connection:
        connection.pipeline([("KV.SPANSLOTS",), ("RESET",), ("SUBSCRIBE", "+switch-master")])
        old.kill()
        expect_equal(connection.receive()[2].decode(), " ".join(
            ["mymaster", *old.client_address.split(":"), *other.client_address.split(":")]))


@case()
def servers_announce_their_addresses_behind_nat(env: Environment) -> None:
    shards = Shards(env, 0, 3, ["--redis-writes", "moved"], witness=True)
    for server in shards.servers:
        server.arguments += ["--announce-host", f"db{server.id}.example", "--announce-port", "7000"]
    leader = shards.start().await_leader(0)
    [follower] = [server for server in shards.servers[:2] if server is not leader]
    hosts = [f"db{server.id}.example" for server in (leader, follower)]
    wait_until(lambda: listed(follower) == [f"{host}:7000" for host in hosts], 5, "both are known")
    expect_equal(resp.ask(follower.client_address, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "a"),
                 [hosts[0].encode(), b"7000"])
    child = shards.new_servers(0, 1, False, ["--announce-host", "[fd00::1]",
                                             "--announce-direct-port", "7001"])
    shards.split(0, child=child)
    expected = [f"{host}:10000" for host in hosts] + ["fd00::1:7001"]
    wait_until(lambda: listed(follower) == listed(child.servers[0]) == expected, 5, "all are known")
    for key, address in zip(map(shards.key_of, (0, 1)), expected[::2]):
        expect_equal(resp.ask(follower.direct_address, "SET", key, "v"),
                     f"MOVED {slot_of(key)} {address}".encode())
    for host in "db1:7000", "a b", "0.0.0.0":
        done = env.run("server", "--data-dir", f"{env.folder}/unused", "--announce-host", host)
        expect_in("--announce-host takes", done.stderr.decode())


if __name__ == "__main__":
    run()
