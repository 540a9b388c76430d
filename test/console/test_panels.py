"""The data behind the web page's panels and graphs: /cluster and /history."""

import json
import os
import sys
import urllib.request
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment, Server
from features import SECRET, SOURCE, break_migration, features_in_use, start_migration
from tap import case, expect, expect_equal, run, wait_until

OPTIONAL_PANELS = ("cache", "etcd", "slow", "replicas", "quarantine")


def fetch(server: Server, path: str) -> str:
    with urllib.request.urlopen("http://%s%s" % (server.http_address, path), timeout=10) as reply:
        return reply.read().decode()


def own_status(server: Server) -> dict[str, Any]:
    return json.loads(fetch(server, "/cluster"))["members"][0]


def history_of(server: Server) -> dict[int, list[dict[str, int]]]:
    return {member["id"]: [dict(zip(member["columns"], sample, strict=True))
                           for sample in member["samples"]]
            for member in json.loads(fetch(server, "/history"))["members"]}


@case()
def the_history_has_the_load_of_every_member_that_responds(env: Environment) -> None:
    cluster = env.cluster()
    leader = cluster.wait_settled()
    asked, other = cluster.followers()
    with resp.Connection(other.client_address) as redis:
        redis.pipeline([("SET", "key", "value")] * 3 + [("GET", "key")] * 5)
    wait_until(lambda: len(history_of(asked)) == 3, 10, "all members respond")
    history = history_of(asked)
    first, *_, last = history[other.id]
    expect(first["uptime_ms"] < last["uptime_ms"] and first["client_writes"] == 0, "first", first)
    expect_equal((last["client_reads"], last["client_writes"]), (5, 3), "the newest sample")
    expect(any(sample["write_p99_us"] for sample in history[leader.id]), "latency", history)
    other.kill()
    wait_until(lambda: set(history_of(asked)) == {asked.id, leader.id}, 10, "without the dead one")


@case()
def panels_status_and_metrics_agree_and_reveal_no_data(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=["--memory-max", "1G", "--slowlog-log-slower-than=-1"])
    server = cluster.wait_leader()
    unused = own_status(server)
    expect_equal([unused[name] for name in OPTIONAL_PANELS], [None] * 5, "unused features")
    with features_in_use(env, cluster) as redis:
        wait_until(lambda: all(map(own_status(server).get, ("replicas", "blocked_clients"))), 10,
                   "the replica and the blocked client")
        own = own_status(server)
        expect_equal(own["cache"], {"policy": "allkeys-lru", "hits": 1, "misses": 2,
                                    "evictions": 0}, "the cache")
        expect_equal(own["etcd"], {"keys": 2, "revision": 3, "compacted_revision": 0, "leases": 1,
                                   "watchers": 0}, "etcd")
        expect_equal((own["memory"]["limit_bytes"], own["connections"]["redis"]), (1 << 30, 3),
                     "the memory limit and the Redis connections")
        expect("set" in [request["command"] for request in own["slow"]["newest"]], "slow", own)

        for number in range(20):
            start_migration(redis, "link%d" % number, lag=number)
        break_migration(redis, start_migration(redis))
        migration = json.loads(fetch(server, "/cluster"))["migration"]
        expect_equal((migration["links"], migration["broken_links"], len(migration["sources"])),
                     (21, 1, 16), "links, broken links, and those that are listed")
        expect_equal([migration["sources"][0][name] for name in ("source", "lag", "error")],
                     [SOURCE, 2048, "xclaim: NOGROUP"], "the broken link")

        status = env.json(cluster, "status")
        expect_equal((status["cache"]["misses"], status["etcd"]["leases"],
                      status["replicas"]["count"], status["connections"]["blocked"],
                      status["connections"]["slow_requests"]),
                     (2, 1, 1, 1, own["slow"]["total"]), "kvapp client status")
        metrics = fetch(server, "/metrics").splitlines()
        for line in ('kvapp_eviction_policy_info{policy="allkeys-lru"} 1', "kvapp_etcd_leases 1",
                     "kvapp_memory_limit_bytes 1073741824", "kvapp_blocked_clients 1",
                     "kvapp_slow_requests_total %d" % own["slow"]["total"]):
            expect(line in metrics, "a metric is missing:", line)
        for path in ("/", "/cluster", "/history", "/status", "/metrics"):
            expect(SECRET not in fetch(server, path), "a client's text is at", path)


run()
