"""
Small requests at each data member, recorded for promises.py. Each canary has its own connection and
thread, so that one's wait does not hide another's.
"""

import re

from clients import Etcd, Http, Redis, Waiter, error_of
from deployment import Deployment
from machine import Member
from timeline import Probe, Reading

PERIOD_S = 0.25


class Canary:
    period_s = PERIOD_S
    client: Waiter

    def __init__(self, site: Deployment, member: Member) -> None:
        self.site, self.member, self.timeline = site, member, site.timeline

    def record(self, kind: str, start: float, error: str) -> None:
        self.timeline.probes.append(Probe(kind, self.member.id, start, self.timeline.now(), error,
                                          self.client.cpu_s, self.client.stalled_s,
                                          self.member.shard))

    def step(self) -> None:
        raise NotImplementedError


class RedisCanary(Canary):
    client: Redis

    def __init__(self, site: Deployment, member: Member) -> None:
        super().__init__(site, member)
        self.client = Redis(site, member)
        self.key = f"Canary:{member.id}{site.tag_of(member.shard)}"

    def probe(self, kind: str, *words: str | int) -> None:
        start = self.timeline.now()
        self.record(kind, start, error_of(self.client.ask(*words)))

    def step(self) -> None:
        raise NotImplementedError


class Writer(RedisCanary):
    def step(self) -> None:
        self.probe("SET", "SET", self.key, "alive")


class Reader(RedisCanary):
    def step(self) -> None:
        self.probe("GET", "GET", self.key)


class Searcher(RedisCanary):
    def step(self) -> None:
        self.probe("search", "FT.SEARCH", "Documents", "@kind:{kind1}", "LIMIT", 0, 0)


class Monitor(RedisCanary):
    """PING needs neither the log nor a quorum, so it waits only if the event loop is blocked."""

    def step(self) -> None:
        start = self.timeline.now()
        pong, info = self.client.pipeline([["PING"], ["INFO", "raft", "memory", "stats"]])
        self.record("PING", start, error_of(pong))
        fields = {name: int(value) for name, value in re.findall(r"(\w+):(\d+)\r", info.decode())}
        if "raft_term" in fields:
            self.timeline.readings.append(Reading(
                self.member.id, self.timeline.now(), fields["raft_term"],
                fields.get("raft_leader") == self.member.node_id, fields["used_memory"],
                fields["used_memory_keys"] + fields["used_memory_indexes"], fields["evicted_keys"],
                self.member.shard))


class LoadBalancer(Canary):
    client: Http

    def __init__(self, site: Deployment, member: Member) -> None:
        super().__init__(site, member)
        self.client = Http(site, member, member.http_address)

    def step(self) -> None:
        start = self.timeline.now()
        status, text = self.client.request("/health/ready")
        self.record("ready", start, "" if status == 200 else text.strip())


class LeaseHolder(Canary):
    client: Etcd

    def __init__(self, site: Deployment, member: Member) -> None:
        super().__init__(site, member)
        self.client = Etcd(site, member)
        self.lease = None

    def step(self) -> None:
        if self.lease is None:
            self.lease = self.client.post("lease/grant", TTL=600).get("ID")
            return
        start = self.timeline.now()
        response = self.client.post("lease/keepalive", ID=self.lease)
        self.record("keepalive", start, str(response.get("error", "")))


class Health:
    """Runs `kvapp client health`, which also reports quarantines."""
    period_s = 1.0

    def __init__(self, site: Deployment) -> None:
        self.site, self.timeline = site, site.timeline

    def step(self) -> None:
        start, health = self.timeline.now(), self.site.health(timeout_s=2)
        problems = health.get("problems", [])
        error = "" if health.get("ok") else "; ".join(
            f"{one['problem']}: {one['message']}" for one in problems) or "no response"
        self.timeline.probes.append(Probe("health", 0, start, self.timeline.now(), error))
        for one in problems:
            if one["problem"] in ("held", "quarantine"):
                self.timeline.violate(1, f"health reports {one['problem']}: {one['message']}")
                self.site.is_over.set()


CANARIES = (Writer, Reader, Monitor, LoadBalancer)
