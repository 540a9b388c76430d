"""The steps of the action `split`. The operator repeats each command until it succeeds."""

from typing import Any

from deployment import CRASH, PORT, Deployment, Member, host_of
from recovery import await_recovery


def begin_split(site: Deployment, parent: int, child: int) -> list[Member]:
    """Returns the new machines, which are not started."""
    numbers = [next(site.numbers) for _ in range(3)]
    hosts = [f"{host_of(number)}:{PORT + child}" for number in numbers]
    if site.setup.has_witness:
        hosts.insert(2, "--witness")

    def why_not_begun() -> str:
        with site.editing:
            done = site.run("client", "shard", "split", parent, *hosts, "--yes", "--no-wait")
        return f"shard split fails: {done.stderr.decode().strip()}" if done.returncode else ""

    await_recovery(site, why_not_begun)
    with site.editing:
        return [site.install(number) for number in numbers]


def cancel_split(site: Deployment, child: int) -> bool:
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

    for machine in site.newcomers:
        machine.expected_end = True  # A server exits when it learns that it was removed.
    with site.timeline.span("shard cancel"):
        await_recovery(site, why_not_cancelled)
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


def retire_newcomers(site: Deployment) -> None:
    for machine in site.newcomers:
        machine.kill()
        for crash in CRASH.findall(machine.log()):
            site.timeline.violate(1, f"server {machine.id} crashed in a cancelled split: {crash}")
    site.newcomers = []
