"""The steps of splits and moves. The operator repeats each command until it succeeds."""

import concurrent.futures
from typing import Any

from deployment import Deployment
from machine import CRASH, Machine, Member
from recovery import await_recovery, insist, learn_node_id


def begin_split(site: Deployment, parent: int, child: int, machines: list[Machine]) -> list[Member]:
    """Returns the new members. New machines are enrolled, but not started."""
    members = [machine.add_member(child, has_data=place < 2 or not site.setup.has_witness)
               for place, machine in enumerate(machines)]
    hosts = [member.address for member in members]
    if site.setup.has_witness:
        hosts.insert(2, "--witness")
    for machine in machines:
        site.fit_memory(machine)
    insist(site, "client", "shard", "split", parent, *hosts, "--yes", "--no-wait")
    for machine in machines:
        if not machine.text:
            site.join(machine)
    return members


def cancel_split(site: Deployment, child: int, members: list[Member]) -> bool:
    """Returns False if the slots have already moved."""
    is_cancelled = False

    def why_not_cancelled() -> str:
        nonlocal is_cancelled
        with site.editing:
            done = site.run("client", "shard", "cancel")
        error = done.stderr.decode().strip()
        if "no shard is being split" in error:  # An earlier attempt may have succeeded.
            is_cancelled = len(await_end_of_split(site, child, child + 1)) == child
            return ""
        is_cancelled = done.returncode == 0
        return "" if is_cancelled else f"shard cancel fails: {error}"

    for member in members:
        member.is_leaving = True
    with site.timeline.span("shard cancel"):
        await_recovery(site, why_not_cancelled)
    for member in members:
        member.is_leaving = is_cancelled
    return is_cancelled


def await_end_of_split(site: Deployment, *shard_counts: int) -> list[dict[str, Any]]:
    """Returns the rows of `shard list`, whose number must become one of `shard_counts`."""
    listed: list[dict[str, Any]] = []

    def why_not_ended() -> str:
        listed[:] = site.json("shard", "list").get("shards", [])
        if busy := [one for one in listed if one["state"] != "serving" or one["split"]]:
            return f"the split does not end: {busy}"
        return "" if len(listed) in shard_counts else f"the split has left {len(listed)} shards"

    await_recovery(site, why_not_ended)
    return listed


def dismiss(site: Deployment, member: Member) -> None:
    """Waits until the machine has deleted a removed member, and takes back its memory."""
    machine = member.machine
    machine.drop_member(member.shard)
    await_recovery(site, lambda: f"{machine} still has its removed member of shard {member.shard}"
                   * bool(member.find_process() or member.is_stored), promise=8)
    site.fit_memory(machine)
    for crash in CRASH.findall(machine.log()):
        site.timeline.violate(1, f"a server of {machine} has crashed: {crash}")


def move_member(site: Deployment, old: Member, target: Machine) -> Member:
    """The command waits for the new member, so a new machine joins meanwhile."""
    new = target.add_member(old.shard, old.has_data)
    site.fit_memory(target)
    old.is_leaving = True
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        command = pool.submit(insist, site, "client", "shard", "move", old.shard, old.host,
                              new.address)
        if not target.text:
            await_recovery(site, lambda: "shard move writes no file" * (not site.file_of(target)))
            site.join(target)
            site.start(target)
            site.newcomers.append(target)
        command.result()
    learn_node_id(site, new)
    return new
