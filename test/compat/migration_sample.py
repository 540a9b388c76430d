"""
Writes the log of a cluster that is in the middle of two migrations, from a real Redis and a real
etcd. The one from Redis has already been cut over and rolled back once.
"""

import contextlib
import types
from typing import Any

import etcd_sample
from cluster import HOST, Cluster, Environment
from migrating import Migrate, Process, Redis, wait_committed
from tap import expect_equal, wait_until

import etcd


def start_etcd(env: Environment) -> Any:
    source = types.SimpleNamespace(etcd_port=env.ports.take())
    clients, peers = f"http://{etcd.address(source)}", f"http://{HOST}:{env.ports.take()}"
    Process(env, ["etcd", "--listen-client-urls", clients, "--advertise-client-urls", clients,
                  "--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers,
                  "--initial-cluster", "default=" + peers], "etcd")
    wait_until(lambda: etcd_keys(source) is not None, 30, "etcd responds")
    return source


def etcd_keys(server: Any) -> Any:
    with contextlib.suppress(OSError):
        return etcd.post(server, "kv/range", etcd_sample.EVERYTHING).get("kvs", [])
    return None


def write_to_sources(redis: Redis, old_etcd: Any, name: str) -> None:
    """The reply to LPOP exceeds the release's limit, which must not stop a followed write."""
    redis.send(("SET", name, 1, "EX", etcd_sample.CENTURY_S), ("INCR", "counter"),
               ("HSET", "hash", name, b"h" * 1500000), ("ZADD", "zset", 1, name),
               ("XADD", "stream", "*", "field", name), ("XGROUP", "CREATE", "stream", name, 0),
               ("XREADGROUP", "GROUP", name, "alice", "STREAMS", "stream", ">"),
               ("RPUSH", "jobs", *[b"j" * 100000] * 45), ("LPOP", "jobs", 44),
               ("MULTI",), ("SELECT", 3), ("SADD", "set", name), ("INCR", "counter"), ("EXEC",))
    etcd_sample.write_history(old_etcd, b"/%s/" % name.encode())
    lease = etcd.post(old_etcd, "lease/grant", {"TTL": etcd_sample.CENTURY_S})["ID"]
    etcd.post(old_etcd, "kv/put", {"key": name.encode(), "value": b"leased", "lease": lease})


def write(env: Environment, cluster: Cluster) -> dict[int, str]:
    """Returns digests of the state, by log index."""
    server, redis, old_etcd = cluster.servers[0], Redis(env), start_etcd(env)
    digests = {}

    def follow(name: str) -> None:
        write_to_sources(redis, old_etcd, name)
        wait_committed(redis, cluster)
        wait_until(lambda: etcd_keys(server) == etcd_keys(old_etcd), 30, "etcd's keys arrive")
        state = server.status()
        digests[state.applied] = "%016x" % state.digest

    write_to_sources(redis, old_etcd, "copied")
    Migrate(env, cluster, redis.url).wait_for("caught up")
    of_etcd = Migrate(env, cluster, "etcd://" + etcd.address(old_etcd)).wait_for("Following")
    follow("followed")
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0)
    # The link gets a record of this user.
    redis.send(("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@read"))
    of_redis = Migrate(env, cluster, redis.url, "--roll-back").wait_for("caught up")
    expect_equal(env.client(cluster, "snapshot").returncode, 0, "exit status of snapshot")
    follow("after the snapshot")
    of_redis.stop_quietly()
    of_etcd.stop_quietly()
    return digests
