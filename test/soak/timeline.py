"""What happened in a round. Threads append to a Timeline, and promises.py judges it."""

import contextlib
import copy
import dataclasses
import math
import time
from collections.abc import Iterator
from typing import NamedTuple

MIB = 1 << 20
PROMISES = {
    1: "No server exits unless it is stopped",
    2: "A small request waits only for writes that are ahead of it in the log",
    3: "An error that invites a retry means that nothing happened",
    4: "Health and readiness say what clients experience",
    5: "A minority that is down, behind or out of disk costs the others no write and no cached key",
    6: "When the trouble ends, the cluster recovers without an operator",
    7: "A request that fails or only reads costs a cache at most its share",
    8: "A machine keeps its file, and runs what the cluster describes",
}


class Setup(NamedTuple):
    memory_mib: int  # of each data member
    is_cache: bool
    has_witness: bool  # in each shard
    shards: int = 0  # before any split
    has_plain_clients: bool = False  # The applications use the client ports of all shards.

    def __str__(self) -> str:
        return (f"{'cache' if self.is_cache else 'store'} of {self.memory_mib} MiB"
                + (" with a witness" if self.has_witness else "")
                + (f" in each of {self.shards} shards" if self.shards else "")
                + (", with plain clients" if self.has_plain_clients else ""))

    @property
    def capacity(self) -> int:
        """The limit minus the reserve of docs/MEMORY.md, in bytes."""
        return (self.memory_mib - max(32, self.memory_mib // 10)) * MIB

    def has_room(self, used_memory: int) -> bool:
        """Whether a server is so far from its limit that it has no reason to refuse or evict."""
        return used_memory < 0.7 * self.capacity


@dataclasses.dataclass
class Span:
    """An action, or a part of one."""
    name: str
    start: float
    end: float = math.inf
    troubled: frozenset[int] = frozenset()  # the members that are impaired or catching up
    is_large_write: bool = False  # Other requests may have to wait for it.
    stores_nothing: bool = False  # Its requests need much memory, but they fail or only read.
    is_slow_link: bool = False  # The troubled member works, but receives slowly.


class Probe(NamedTuple):
    """One request of a canary. clients.Waiter defines the two measures of waiting."""
    kind: str  # PING, SET, GET, keepalive, search, ready or health
    member: int  # 0 for `kvapp client health`
    start: float
    end: float
    error: str = ""
    cpu_s: float = 0
    stalled_s: float = 0
    shard: int = 0


class Reading(NamedTuple):
    """A part of one server's INFO."""
    member: int
    time: float
    term: int
    is_leader: bool
    used_memory: int
    data_size: int  # keys and indexes
    evicted_keys: int
    shard: int = 0


class Violation(NamedTuple):
    promise: int
    what: str
    start: float
    end: float


class Timeline:
    def __init__(self, setup: Setup) -> None:
        self.setup = setup
        # A cluster without shards counts as shard 0. A split extends the range.
        self.shard_numbers = range(setup.shards or 1)
        self.start = time.monotonic()
        self.spans: list[Span] = []
        self.probes: list[Probe] = []
        self.readings: list[Reading] = []
        self.violations: list[Violation] = []  # those that need no further judgment
        # By shard and member, if a member's node id is not the number of its machine.
        self.node_ids: dict[tuple[int, int], int] = {}
        self.largest_value = 0  # in bytes. A cache cannot evict a part of a value.

    def now(self) -> float:
        return time.monotonic() - self.start

    @contextlib.contextmanager
    def span(self, name: str, troubled: frozenset[int] = frozenset(),
             **traits: bool) -> Iterator[Span]:
        span = Span(name, self.now(), math.inf, troubled, **traits)
        self.spans.append(span)
        try:
            yield span
        finally:
            span.end = self.now()

    def violate(self, promise: int, what: str, since: float | None = None) -> None:
        now = self.now()
        self.violations.append(Violation(promise, what, now if since is None else since, now))

    def of_shard(self, shard: int) -> Timeline:
        """One shard's probes and readings, with the health and the actions of the whole cluster."""
        part = copy.copy(self)
        part.probes = [one for one in self.probes if one.shard == shard or one.kind == "health"]
        part.readings = [one for one in self.readings if one.shard == shard]
        return part

    def leader(self, shard: int = 0) -> int:
        """The id of the member that was last seen leading, or 0."""
        return next((one.member for one in reversed(self.readings)
                     if one.is_leader and one.shard == shard), 0)

    def node_id(self, shard: int, member: int) -> int:
        return self.node_ids.get((shard, member), member)

    def during(self, start: float, end: float) -> list[Span]:
        return [span for span in self.spans if span.start <= end and span.end >= start]

    def troubled(self, start: float, end: float) -> set[int]:
        return {member for span in self.during(start, end) for member in span.troubled}

    def behind_slow_link(self, start: float, end: float) -> set[int]:
        return {member for span in self.during(start, end) if span.is_slow_link
                for member in span.troubled}

    def has_other_trouble(self, start: float, end: float) -> bool:
        """Whether a large write runs, or a member is impaired by more than a slow link."""
        return any(span.is_large_write or span.troubled and not span.is_slow_link
                   for span in self.during(start, end))

    def has_large_write(self, start: float, end: float) -> bool:
        return any(span.is_large_write for span in self.during(start, end))

    def describe(self, violation: Violation) -> str:
        """The line that a user reads, and that the signatures of known failures match."""
        during = [span.name for span in self.during(violation.start, violation.end)]
        after = [span.name for span in self.spans if span.end < violation.start]
        return (f"{self.setup}: {violation.what} | during: {', '.join(dict.fromkeys(during))}"
                f" | after: {', '.join(dict.fromkeys(after))}")
