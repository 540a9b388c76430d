"""
The disasters that may end a round: all disks or all machines are lost, and the operator restores
the newest backup. The load has stopped, so the restored cluster must have the same keys.
"""

import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from clients import Redis
from deployment import Deployment
from machine import Machine
from recovery import await_recovery, insist, learn_node_id

SAMPLE_SIZE = 300  # keys of each shard


def describe_keys(client: Redis, keys: Iterable[bytes]) -> dict[bytes, list[Any]]:
    """Omits the keys that are missing or will expire."""
    found = {key: client.pipeline([["PTTL", key], ["TYPE", key], ["STRLEN", key],
                                   ["GETRANGE", key, 0, 99]]) for key in keys}
    return {key: replies for key, replies in found.items() if replies[0] == -1}


def sample(site: Deployment, shard: int, counters: list[bytes]) -> dict[bytes, list[Any]]:
    """Only the applications' keys, because drawn commands can make a key's fields expire."""
    with Redis(site, site.data_members(shard)[0]) as client:
        keys = client.pipeline([["RANDOMKEY"]] * SAMPLE_SIZE) + counters
        return describe_keys(client, {key for key in keys if key and key[:1].isupper()})


def compare(site: Deployment, shard: int, wanted: dict[bytes, list[Any]]) -> None:
    with Redis(site, site.data_members(shard)[0]) as client:
        found = describe_keys(client, wanted)
        has_evicted = re.search(rb"\nevicted_keys:[1-9]", client.ask("INFO", "stats"))
    if wrong := [key for key, value in wanted.items()
                 if found.get(key, value if has_evicted else None) != value]:
        site.timeline.violate(8, f"the restore has lost or changed {len(wrong)} of {len(wanted)} "
                              f"keys of shard {shard}, such as {wrong[0]!r}")


def roles_of(site: Deployment) -> list[list[bool]]:
    return [sorted(member.has_data for member in site.members_of(shard))
            for shard in site.timeline.shard_numbers]


def restore(site: Deployment, counters: list[bytes], onto_others: bool) -> None:
    """`check_description` shows afterwards whether the same machines have the same members."""
    backup = Path(site.env.folder, f"last-{len(site.timeline.spans)}.backup")
    insist(site, "client", "backup", backup)
    samples = [sample(site, shard, counters) for shard in site.timeline.shard_numbers]
    slots, roles = site.slots, roles_of(site)
    for machine in site.active:
        machine.kill()
        machine.empty_disk()
    for file in site.terminal.directory.glob("server-*.conf"):
        file.unlink()
    if onto_others:
        site.active = enroll_others(site)
    for machine in site.active:
        site.run_on(machine, "restore", backup, "--config", machine.config)
        machine.text = machine.config.read_text() if onto_others else machine.text
    for machine in site.active:
        site.start(machine)
    for shard in site.timeline.shard_numbers if onto_others else []:
        learn_members(site, shard)
    await_recovery(site, lambda: why_not_serving(site))
    if (site.slots, roles_of(site)) != (slots, roles):
        site.timeline.violate(8, f"the restore has turned the layout {slots}, {roles} into "
                              f"{site.slots}, {roles_of(site)}")
    for shard, wanted in enumerate(samples):
        compare(site, shard, wanted)


def enroll_others(site: Deployment) -> list[Machine]:
    machines = [site.new_machine() for _ in range(3)]
    hosts = [machine.address for machine in machines]
    if site.setup.has_witness:
        hosts.insert(2, "--witness")
    site.terminal.run("init", "--restore", *hosts)
    for machine in machines:
        machine.set_memory(len(site.timeline.shard_numbers) * site.largest_share_mib)
        site.join(machine)
    return machines


def learn_members(site: Deployment, shard: int) -> None:
    listed: list[dict[str, Any]] = []

    def why_incomplete() -> str:
        listed[:] = site.listed_members(shard)
        is_complete = listed and all(one["connected"] for one in listed)
        return "" if is_complete else f"the restored shard {shard} has the members {listed}"

    await_recovery(site, why_incomplete)
    for one in listed:
        host, port = one["address"].split(":")
        [machine] = [machine for machine in site.active if machine.host == host]
        learn_node_id(site, machine.add_member(shard, not one.get("witness"), int(port)))


def why_not_serving(site: Deployment) -> str:
    if site.setup.shards:
        listed = site.json("shard", "list")
        if not listed.get("ok"):
            return f"the restored shards do not serve: {listed}"
        site.learn_shards(listed["shards"])
    for member in site.members:
        if member.has_data:
            with Redis(site, member) as client:
                if (reply := client.ask("EXISTS", "None" + site.tag_of(member.shard))) != 0:
                    return f"the restored {member.address} does not serve: {reply}"
    return ""
