"""Promise 6: when the trouble ends, the cluster recovers without an operator."""

import contextlib
import os
from collections.abc import Callable
from typing import Any

from activity import Meter
from clients import Redis, error_of
from deployment import WITNESS_SHARE_MIB, Deployment, RoundOver
from machine import Machine, Member
from timeline import MIB

POLL_S = 0.25
PATIENCE_S = 15
PATIENCE_S_MAX = 300  # even if the members are busy
VALUE_SIZE = 50_000


def unfinished_snapshot_bytes(site: Deployment) -> int:
    total = 0
    for member in site.members:
        with contextlib.suppress(OSError):
            total += (member.directory / "snapshot.tmp").stat().st_size
    return total


def await_recovery(site: Deployment, obstacle: Callable[[], str], promise: int = 6) -> None:
    """
    Polls until `obstacle` returns an empty string, or else ends the round. Time counts only while
    all members are idle, no snapshot grows, and no action impairs any member.
    """
    timeline = site.timeline
    start, waited_s = timeline.now(), 0.0
    meter, polled = Meter(site.members), start
    while text := obstacle():
        written = unfinished_snapshot_bytes(site)
        site.pause(POLL_S)
        is_idle = meter.tick().is_idle and unfinished_snapshot_bytes(site) <= written
        if is_idle and not site.impaired:
            waited_s += min(timeline.now() - polled, 4 * POLL_S)
        polled = timeline.now()
        if waited_s > PATIENCE_S or timeline.now() > start + PATIENCE_S_MAX:
            timeline.violate(promise, text, since=start)
            site.is_over.set()
            raise RoundOver()


def insist(site: Deployment, *words: Any) -> str:
    """Repeats an administrator's command until it succeeds, and returns its output."""
    output = b""

    def why_failed() -> str:
        nonlocal output
        with site.editing:
            done = site.run(*words)
        output, error = done.stdout, done.stderr.decode().strip()
        return f"`{' '.join(map(str, words))}` fails: {error}" if done.returncode else ""

    await_recovery(site, why_failed)
    return output.decode()


def learn_node_id(site: Deployment, member: Member) -> None:
    def why_unlisted() -> str:
        for one in site.listed_members(member.shard):
            if one["address"] == member.address:
                member.node_id = site.timeline.node_ids[member.shard, member.id] = one["id"]
                return ""
        return f"shard {member.shard} does not list {member.address}"

    await_recovery(site, why_unlisted)


def may_be_full(site: Deployment) -> bool:
    """Whether the data has come close to the limit. check_freed_memory covers what was deleted."""
    return not all(site.setup.has_room(reading.used_memory) for reading in site.timeline.readings)


def share_mib(machine: Machine) -> float:
    witness_count = len(machine.members) - machine.data_count
    return (machine.memory_mib - witness_count * WITNESS_SHARE_MIB) / machine.data_count


def is_smallest(site: Deployment, member: Member) -> bool:
    """With two shards and witnesses, one machine has two data members. The others have one, which
    also gets the memory that their witness leaves. It may then have room for twice as many keys."""
    return member.has_data and any(share_mib(member.machine) < share_mib(other.machine)
                                   for other in site.data_members(member.shard))


def blames_smallest_machine(site: Deployment, problem: dict[str, Any]) -> bool:
    return (problem["problem"] == "early_eviction" and "has memory for only" in problem["message"]
            and any(member.node_id == problem["member"] and is_smallest(site, member)
                    for member in site.members))


def add_memory_if_outgrown(site: Deployment, member: Member) -> None:
    """A member that is down does not limit the data, which may then outgrow the smallest machine.
    Its replacement stays a learner, and the operator follows the advice of health."""
    if (is_smallest(site, member)
            and any(one.used_memory > site.setup.capacity for one in site.timeline.readings)
            and any((one["member"], one["problem"]) == (member.node_id, "too_small")
                    for one in site.health().get("problems", []))):
        site.fit_memory(member.machine)


def why_unhealthy(site: Deployment) -> str:
    health = site.health()
    if "problems" not in health:
        return f"health fails: {health}"
    # The drawn commands create indexes over keys of any kind.
    expected = {"index_invalid_keys"}
    if may_be_full(site):
        # shard_problem only repeats the problems of another shard, which are also in this list.
        expected |= {"memory_full", "memory_low", "shard_problem"}
    problems = [one for one in health["problems"] if not blames_smallest_machine(site, one)]
    if problems != health["problems"]:
        expected.add("shard_problem")
    return "; ".join(f"health reports {one['problem']}: {one['message']}"
                     for one in problems if one["problem"] not in expected)


def why_unequal(site: Deployment, shard: int) -> str:
    members = site.json(*site.shard_option(shard), "status").get("members", [])
    states = {(one.get("applied"), one.get("digest")) for one in members if not one.get("witness")}
    return "" if len(states) == 1 else f"the members differ in their index and digest: {states}"


def why_unserved(site: Deployment, shard: int, has_index: bool) -> str:
    counts = []
    for member in site.data_members(shard):
        with Redis(site, member) as client:
            error = error_of(client.ask("SET", "Recovered" + site.tag_of(shard), "yes"))
            if error and not (error.startswith("OOM") and may_be_full(site)):
                return f"a SET at server {member.id} fails: {error}"
            if has_index:
                counts.append(client.ask("FT.SEARCH", "Documents", "*", "LIMIT", 0, 0))
                if error := error_of(counts[-1]):
                    return f"a search at server {member.id} fails: {error}"
    return f"the servers find {counts} documents" if counts[1:] != counts[:-1] else ""


def why_other_users(site: Deployment, shard: int) -> str:
    if shard == 0:
        return ""
    users = [site.run("client", "--shard", number, "acl", "list").stdout for number in (0, shard)]
    is_equal = users[0] == users[1] and b"user app " in users[0]
    return "" if is_equal else f"shards 0 and {shard} have the users {users}"


def check_recovery(site: Deployment, has_index: bool) -> None:
    for shard in site.timeline.shard_numbers:
        await_recovery(site, lambda shard=shard: (
            why_unhealthy(site) or why_unserved(site, shard, has_index) or why_unequal(site, shard)
            or why_other_users(site, shard)))


def check_freed_memory(site: Deployment, shard: int) -> None:
    """After a store's data has shrunk, at least half of the freed memory accepts new values."""
    def data_size() -> int:
        memory = site.json(*site.shard_option(shard), "status")["memory"]
        return memory["keys_bytes"] + memory["indexes_bytes"]

    peak = max((one.data_size for one in site.timeline.of_shard(shard).readings), default=0)
    freed, stored = peak - data_size(), 0
    if freed < site.setup.capacity / 5:
        return

    def why_refused() -> str:
        nonlocal stored
        while stored < freed / 2:
            key = f"Refill:{stored}{site.tag_of(shard)}"
            if error := error_of(client.ask("SET", key, os.urandom(VALUE_SIZE))):
                return f"only {stored // MIB} of {freed // MIB} freed MiB can be used: {error}"
            stored += VALUE_SIZE
        return ""

    with site.timeline.span("refilling"), Redis(site, site.data_members(shard)[0]) as client:
        await_recovery(site, why_refused)
