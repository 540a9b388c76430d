"""
Judges a Timeline. Nothing here talks to a server, so test_promises.py can try each check from both
sides. Deployment.supervise checks promise 1, recovery.py promise 6, and description.py promise 8.
"""

import bisect
import collections
import itertools
import math
import re
import statistics
from collections.abc import Iterator
from typing import NamedTuple

from timeline import MIB, Timeline, Probe, Reading, Violation

CPU_S_MAX = 0.5  # The server works in slices of a few milliseconds.
PING_CPU_S_MAX = 0.25  # lower, since a PING never waits for another server
OUTAGE_S = 5  # longer than two elections
RETRY_S = 0.25  # the least time that a failed probe stands for
MISREPORT_S = 4  # Health may take this long to notice a change.
EVICTION_LAG_S = 2  # Eviction may continue for so long after its cause has ended.
SLOW_LINK_WAIT_S = 2  # longer than a leader needs to turn to its witness
# Of the capacity. The server itself needs up to half of it, and the share is a third of the rest.
PROTECTED_DATA = 1 / 3


class Counter:
    """Promise 3: a key that one client increments with each write, so that effects show."""

    def __init__(self, timeline: Timeline, key: str) -> None:
        self.timeline, self.key = timeline, key
        self.value, self.time = 0, timeline.now()
        self.in_doubt = 0  # writes with an unknown outcome, which may still be applied
        self.refusals: list[str] = []

    def refused(self, error: str) -> None:
        self.refusals.append(error)

    def unknown(self) -> None:
        self.in_doubt += 1

    def acknowledged(self, value: int) -> None:
        extra = value - self.value - 1
        if extra > self.in_doubt:
            self.timeline.violate(3, f"{self.key} shows {extra - self.in_doubt} more writes than "
                                  f"can have happened, after {sorted(set(self.refusals))}",
                                  since=self.time)
        elif extra < 0 and not self.timeline.setup.is_cache:
            self.timeline.violate(6, f"acknowledged writes are lost: {self.key} fell from "
                                  f"{self.value} to {value - 1}", since=self.time)
        self.in_doubt -= min(self.in_doubt, max(0, extra))
        self.value, self.time, self.refusals = value, self.timeline.now(), []


class Outage(NamedTuple):
    """A time in which a member completed no SET."""
    member: int
    start: float
    end: float
    errors: list[str]
    shard: int

    def __str__(self) -> str:
        cause = statistics.mode(self.errors or ["it hung"])
        return f"server {self.member} completed no SET for {self.end - self.start:.0f} s ({cause})"


def series(timeline: Timeline, kind: str) -> dict[int, list[Probe]]:
    """The probes of one kind by member, oldest first."""
    found = collections.defaultdict(list)
    for probe in timeline.probes:
        if probe.kind == kind:
            found[probe.member].append(probe)
    return found


def within(probes: list[Probe], start: float, end: float) -> list[Probe]:
    return [probe for probe in probes if start <= probe.start and probe.end <= end]


def readings_around(timeline: Timeline, member: int, start: float, end: float) -> list[Reading]:
    """The member's readings in this time, with one before and one after it."""
    readings = [reading for reading in timeline.readings if reading.member == member]
    times = [reading.time for reading in readings]
    return readings[max(0, bisect.bisect(times, start) - 1):bisect.bisect(times, end) + 1]


def outages(timeline: Timeline) -> Iterator[Outage]:
    for member, probes in series(timeline, "SET").items():
        run: list[Probe] = []
        for probe in probes:
            run.append(probe)
            if probe.error and probe is not probes[-1]:
                continue
            if sum(one.stalled_s + RETRY_S for one in run) >= OUTAGE_S:
                yield Outage(member, run[0].start, probe.end,
                             [one.error for one in run if one.error], probe.shard)
            run = []


def long_runs(probes: list[Probe], has_error: bool) -> Iterator[list[Probe]]:
    """Successive probes that all failed, or all succeeded, for at least MISREPORT_S."""
    for failed, group in itertools.groupby(probes, lambda probe: bool(probe.error)):
        run = list(group)
        if failed == has_error and len(run) > 3 and run[-1].start - run[0].end >= MISREPORT_S:
            yield run


def slow_probes(timeline: Timeline, kind: str) -> Iterator[tuple[Probe, float]]:
    """
    Each comes with the start of the last success before it. A lagging server may still be applying
    any write since then.
    """
    for probes in series(timeline, kind).values():
        since = 0.0
        for probe in probes:
            if probe.cpu_s >= (PING_CPU_S_MAX if kind == "PING" else CPU_S_MAX):
                yield probe, since
            since = since if probe.error else probe.start


def waiting(probe: Probe) -> str:
    return f"a {probe.kind} at server {probe.member} waited for {probe.cpu_s:.1f} s of its CPU time"


def in_shard(timeline: Timeline, shard: int) -> str:
    return f"in shard {shard}, " if timeline.setup.shards else ""


def small_requests_do_not_wait(timeline: Timeline) -> Iterator[Violation]:
    for probe, _ in slow_probes(timeline, "PING"):
        yield Violation(2, waiting(probe), probe.start, probe.end)
    for kind in "SET", "GET", "keepalive", "search":
        for probe, since in slow_probes(timeline, kind):
            # Without a leader, a request waits while the server is free to do other work.
            terms = {one.term for one in readings_around(timeline, probe.member, since, probe.end)}
            if len(terms) > 1 or timeline.troubled(since, probe.end):
                continue
            if kind == "keepalive" or not timeline.has_large_write(since, probe.end):
                yield Violation(2, waiting(probe), probe.start, probe.end)


def health_admits_outages(timeline: Timeline) -> Iterator[Violation]:
    ready, health = series(timeline, "ready"), series(timeline, "health")[0]
    for outage in outages(timeline):
        if (timeline.has_large_write(outage.start, outage.end)
                or outage.member in timeline.behind_slow_link(outage.start, outage.end)):
            continue
        for run in long_runs(within(ready[outage.member], outage.start, outage.end), False):
            # Health speaks for the cluster, which may serve at other members.
            others = within(timeline.probes, run[0].start, run[-1].end)
            is_total = not any(probe.kind == "SET" and not probe.error for probe in others)
            agrees = is_total and any(long_runs(within(health, run[0].start, run[-1].end), False))
            readings = readings_around(timeline, outage.member, run[0].start, run[-1].end)
            role = "the leader" if all(one.is_leader for one in readings) else "a follower"
            yield Violation(4, f"{outage}, but it was ready as {role}"
                            + ", and health was OK" * agrees, run[0].start, run[-1].end)


def reports_full_member(timeline: Timeline, run: list[Probe]) -> bool:
    """A member whose memory or disk is full is reported although small writes may still fit."""
    start, end = run[0].start, run[-1].end
    text = " ".join(one.error for one in run)
    named = {int(member) for member in re.findall(r"node (\d+) has [^;:]* of memory left", text)}
    return ("disk" in text and bool(timeline.troubled(start, end))
            or any(timeline.node_id(one.shard, one.member) in named and start <= one.time <= end
                   and not timeline.setup.has_room(one.used_memory) for one in timeline.readings))


def false_alarms(timeline: Timeline, member: int, writes: list[Probe],
                 reports: list[Probe]) -> Iterator[Violation]:
    for run in long_runs(reports, True):
        start, end = run[0].start, run[-1].end
        served = [probe for probe in writes if probe.end >= start and probe.start <= end]
        if (len(served) >= MISREPORT_S / RETRY_S
                and not any(probe.error or probe.stalled_s > 1 for probe in served)
                and not any("no response" in one.error for one in run)
                and not reports_full_member(timeline, run)):
            yield Violation(4, f"server {member} completed every SET for {end - start:.0f} "
                            f"s, but {run[0].kind} said: {run[0].error}", start, end)


def readiness_admits_service(timeline: Timeline) -> Iterator[Violation]:
    ready = series(timeline, "ready")
    for member, writes in series(timeline, "SET").items():
        yield from false_alarms(timeline, member, writes, ready[member])


def health_admits_service(timeline: Timeline) -> Iterator[Violation]:
    """Health speaks for all shards, so a failed SET in any of them justifies it."""
    by_shard = [series(timeline.of_shard(shard), "SET") for shard in timeline.shard_numbers]
    for member, writes in series(timeline, "SET").items():
        # A machine has no probes of a shard in which it has a witness, or no member at that time.
        others = [probe for shard in by_shard for probes in shard.values() for probe in probes
                  if member not in shard or probe.start > shard[member][-1].end
                  or probe.end < shard[member][0].start]
        yield from false_alarms(timeline, member, writes + others, series(timeline, "health")[0])


def was_unready(timeline: Timeline, probe: Probe) -> bool:
    """Whether each server of a shard has failed a readiness check while the probe waited."""
    members = series(timeline, "ready").values()
    return bool(members) and all(any(one.error for one in within(polls, probe.start, probe.end))
                                 for polls in members)


def waited_while_ready(shard: Timeline, search: Probe) -> bool:
    """A request that arrives during a start waits for it, while the server is still unready."""
    polls = (within(series(shard, kind)[search.member], search.start, search.end)
             for kind in ("ready", "GET"))
    start_cpu_s = sum(one.cpu_s for one in series(shard, "GET")[search.member]
                      if one.start <= search.end and one.end >= search.start)
    return (search.cpu_s - start_cpu_s >= CPU_S_MAX
            and all(sum(not one.error for one in some) > 1 for some in polls))


def ready_servers_can_search(timeline: Timeline) -> Iterator[Violation]:
    """
    Covers the searches that promise 2 excuses because their own server has restarted. As there, a
    search may wait for a large write, such as a transaction that uses the index. It also needs all
    shards, whereas readiness speaks for one, so the others must have a ready server, too. If all
    data members are impaired, as after a power failure, none can answer, but they must stay ready
    to serve their keys.
    """
    shards = {shard: timeline.of_shard(shard) for shard in timeline.shard_numbers}
    for shard, own in shards.items():
        for probe, since in slow_probes(own, "search"):
            troubled = timeline.troubled(since, probe.end)
            is_excused = (
                series(own, "GET").keys() <= troubled
                or timeline.has_large_write(probe.start, probe.end)
                or any(was_unready(other, probe) for other in shards.values() if other is not own))
            if probe.member in troubled and waited_while_ready(own, probe) and not is_excused:
                yield Violation(4, f"{in_shard(timeline, shard)}{waiting(probe)}, but the server "
                                "was ready", since, probe.end)


def a_minority_costs_no_write(timeline: Timeline) -> Iterator[Violation]:
    for outage in outages(timeline):
        troubled = timeline.troubled(outage.start, outage.end)
        if (len(troubled) > 1 or outage.member in troubled
                or timeline.has_large_write(outage.start, outage.end)):
            continue
        readings = readings_around(timeline, outage.member, outage.start, outage.end)
        has_room = all(timeline.setup.has_room(reading.used_memory) for reading in readings)
        refusals = [error for error in outage.errors if error.startswith("OOM")]
        # OOM names the member whose limit is reached. Any other member is really full.
        names = [f"node {timeline.node_id(outage.shard, member)} has" for member in troubled]
        if not refusals or has_room and any(name in refusals[-1] for name in names):
            yield Violation(5, str(outage), outage.start, outage.end)


def a_minority_costs_no_key(timeline: Timeline) -> Iterator[Violation]:
    """
    A cache that is far from its limit has no reason of its own to evict. Promise 7 covers the
    share of temporary memory.
    """
    for member in {reading.member for reading in timeline.readings}:
        readings = [reading for reading in timeline.readings if reading.member == member]
        # Deleting keys from a full cache leaves holes, which `used_memory` omits.
        filled = next((reading.time for reading in readings
                       if not timeline.setup.has_room(reading.used_memory)), math.inf)
        for before, after in itertools.pairwise(readings):
            start = before.time - EVICTION_LAG_S
            troubled = timeline.troubled(start, after.time)
            if (after.evicted_keys > before.evicted_keys and len(troubled) == 1
                    and member not in troubled
                    and timeline.setup.has_room(max(before.used_memory, after.used_memory))
                    and not timeline.has_large_write(min(start, filled), after.time)
                    and not needs_temporary_memory(timeline, start, after.time)):
                yield Violation(5, f"server {member} evicted keys although it used only "
                                f"{after.used_memory // MIB} MiB", start, after.time)


def a_slow_follower_delays_only_its_own_clients(timeline: Timeline) -> Iterator[Violation]:
    for probe in timeline.probes:
        if probe.kind != "SET" or probe.stalled_s < SLOW_LINK_WAIT_S:
            continue
        slow = timeline.behind_slow_link(probe.start, probe.end)
        if not slow or probe.member in slow or timeline.has_other_trouble(probe.start, probe.end):
            continue
        readings = [one for member in (probe.member, *slow)
                    for one in readings_around(timeline, member, probe.start, probe.end)]
        # The writes of a full cache may wait for any member's snapshot.
        is_full = any(one.data_size > 0.6 * timeline.setup.capacity for one in readings)
        if not (len({one.term for one in readings}) > 1 or timeline.setup.is_cache and is_full
                or any(one.is_leader and one.member in slow for one in readings)):
            yield Violation(5, f"a SET at server {probe.member} waited {probe.stalled_s:.1f} s for "
                            "a follower behind a slow link", probe.start, probe.end)


def needs_temporary_memory(timeline: Timeline, start: float, end: float) -> bool:
    return any(span.stores_nothing for span in timeline.during(start, end))


def temporary_memory_evicts_only_its_share(timeline: Timeline) -> Iterator[Violation]:
    """One impaired member is no excuse for the others, because of promise 5."""
    protected = PROTECTED_DATA * timeline.setup.capacity - timeline.largest_value
    for member in {reading.member for reading in timeline.readings}:
        readings = [reading for reading in timeline.readings if reading.member == member]
        for before, after in itertools.pairwise(readings):
            start = before.time - EVICTION_LAG_S
            troubled = timeline.troubled(start, after.time)
            if (after.evicted_keys > before.evicted_keys and after.data_size < protected
                    and needs_temporary_memory(timeline, start, after.time)
                    and len(troubled) <= 1 and member not in troubled
                    and not timeline.has_large_write(start, after.time)):
                yield Violation(7, f"server {member} evicted keys until it had only "
                                f"{after.data_size // MIB} MiB of data", before.time, after.time)


def temporary_memory_fails_no_small_write(timeline: Timeline) -> Iterator[Violation]:
    for probe in timeline.probes:
        start = probe.start - EVICTION_LAG_S
        if (probe.kind == "SET" and probe.error.startswith("OOM")
                and needs_temporary_memory(timeline, start, probe.end)
                and not timeline.has_other_trouble(start, probe.end)):
            # Deleted data leaves holes, so only a store that has never been larger must have room.
            largest = max((one.data_size for one in timeline.readings), default=0)
            if timeline.setup.is_cache or largest < timeline.setup.capacity / 2:
                yield Violation(7, f"a SET at server {probe.member} failed: {probe.error}",
                                probe.start, probe.end)


SHARD_CHECKS = (small_requests_do_not_wait, health_admits_outages, readiness_admits_service,
                a_minority_costs_no_write, a_minority_costs_no_key,
                a_slow_follower_delays_only_its_own_clients,
                temporary_memory_evicts_only_its_share, temporary_memory_fails_no_small_write)


def violations(timeline: Timeline) -> list[Violation]:
    """Everything that went wrong, in the order in which it showed."""
    found = [*timeline.violations, *health_admits_service(timeline),
             *ready_servers_can_search(timeline)]
    for shard in timeline.shard_numbers:
        found += [violation._replace(what=in_shard(timeline, shard) + violation.what)
                  for check in SHARD_CHECKS for violation in check(timeline.of_shard(shard))]
    return sorted(found, key=lambda violation: violation.end)
