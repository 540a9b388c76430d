"""Promise 8: a machine keeps its file, and runs what the cluster describes."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from deployment import Deployment
from machine import Machine
from recovery import await_recovery


class Findings(NamedTuple):
    """What one machine has, by shard, next to what it should have."""
    has_its_file: bool
    assigned: set[int]  # by the memberships
    running: set[int]
    stored: set[int]
    removal_count: int  # of its members, by the operator
    deletion_count: int  # of data directories


def faults_of(found: Findings) -> Iterator[str]:
    if not found.has_its_file:
        yield "its file has changed"
    for verb, shards in ("runs", found.running), ("stores", found.stored):
        if shards != found.assigned:
            yield f"it {verb} the shards {sorted(shards)}, but has {sorted(found.assigned)}"
    if found.deletion_count > found.removal_count:
        yield "it has deleted the data of a member that was not removed"


def inspect(machine: Machine, addresses: list[list[str]]) -> Findings:
    """`addresses` has the members of each shard."""
    return Findings(
        machine.config.read_text() == machine.text,
        {shard for shard, listed in enumerate(addresses)
         if any(address.startswith(f"{machine.host}:") for address in listed)},
        {int(name.removeprefix("kvapp-shard-")) for name in machine.children()
         if name != "kvapp-agent"},
        {member.shard for member in [*machine.members.values(), *machine.former_members]
         if member.is_stored},
        len(machine.former_members), machine.log().count("deleted the data of node"))


def why_not_as_described(site: Deployment) -> str:
    shards = site.timeline.shard_numbers
    addresses = [[one["address"] for one in site.listed_members(shard)] for shard in shards]
    for shard, listed in zip(shards, addresses):
        if sorted(listed) != (wanted := sorted(one.address for one in site.members_of(shard))):
            return f"shard {shard} has the members {listed} instead of {wanted}"
    return "; ".join(f"{machine}: {fault}" for machine in site.in_use
                     for fault in faults_of(inspect(machine, addresses)))


def check_description(site: Deployment) -> None:
    await_recovery(site, lambda: why_not_as_described(site), promise=8)


def why_not_isolated(members: list[dict[str, Any]], host: str) -> str:
    """Takes a leader's member list after the machine at `host` was revoked."""
    wrong = [one["address"] + (" is still connected" if one["connected"] else " is cut off")
             for one in members if one["connected"] == one["address"].startswith(f"{host}:")]
    return ", ".join(wrong) if members else "no leader replies"
