"""Helm upgrades the last release's chart and binary to this version, while a client writes."""
# packages: iproute2 openssl util-linux

import contextlib
import json
import os
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import Environment
from control_plane import find_programs
from manual import commands_of
from tap import Skip, case, expect, expect_equal, run

import chart
from live_release import Release, installed
from pod_network import start_network, write_production_secrets

RELEASED_IMAGE = {"image": {"tag": "released"}}


def execute(release: Release, words: str) -> str:
    """Runs the client in the first pod, so with that pod's version."""
    pods = release.kubelet.running
    done = pods[min(pods)].execute("client", "--timeout", "30000", *words.split())
    expect_equal(done.returncode, 0, (words, done.stderr))
    return str(done.stdout.decode())


def split_onto(release: Release, shard: int) -> None:
    names = [f"kvapp-shard{shard}-{at}" for at in range(3)]
    release.wait(lambda: release.kubelet.running.keys() >= set(names), "the new pods run")
    execute(release, "shard split 0 --yes "
            + " ".join(f"{name}.kvapp-members.default.svc" for name in names))
    release.wait(release.is_settled, "the new pods are ready")


def members_of(release: Release, shard: int) -> list[tuple[int, str]]:
    listed = json.loads(execute(release, f"--shard {shard} --json member list"))["members"]
    return sorted((one["id"], one["address"]) for one in listed)


def places_of_data(release: Release) -> Any:
    """The members, and the log files in each pod's volume."""
    return ([members_of(release, shard) for shard in range(2)],
            {name: {path: path.stat().st_ino for path in Path(pod.volume).rglob("log-*")}
             for name, pod in release.kubelet.running.items()})


def finish_upgrade(release: Release, before: Any) -> None:
    release.wait(release.is_settled, "all pods are upgraded")
    expect_equal({pod.binary for pod in release.kubelet.running.values()},
                 {release.servers.env.binary}, "the pods' binaries")
    execute(release, "upgrade finish")
    execute(release, "kv.machines")  # It needs the new feature level.
    members, files = places_of_data(release)
    expect_equal(members, before[0], "the members")
    for name, old in before[1].items():
        expect(old and old.items() <= files[name].items(), "the log has stayed", name, old, files)


def has_exited(release: Release, name: str) -> bool:
    """Whether the pod's upgraded server has."""
    pod = release.kubelet.running.get(name)
    process = pod.process if pod and pod.binary == release.servers.env.binary else None
    return process is not None and process.poll() is not None


def replace_volume(release: Release, name: str) -> None:
    pod = release.kubelet.running[name]
    release.kubelet.held = {name}
    release.wait(lambda: not release.is_settled(), f"{name} is down")
    pod.lose_volume()
    release.kubelet.held = set()
    release.wait(release.is_settled, f"{name} is replaced")


@case(timeout=600)
def a_release_that_was_split_keeps_its_data_and_splits_again(env: Environment) -> None:
    write_production_secrets(env)
    old_chart = chart.released_chart(env.folder)

    def split_old_release(release: Release) -> None:
        execute(release, "config set check-slots enforce")
        for key in ("a", "b"):  # of shards 1 and 0
            execute(release, f"put {key} old")
        release.helm("upgrade", "kvapp", old_chart, "--reuse-values", "--set", "splits=1")
        split_onto(release, 1)

    with installed(env, {**RELEASED_IMAGE, "tls": {"secret": "kvapp-tls"},
                         "users": {"secret": "kvapp-users"}}, old_chart,
                   split_old_release) as release:
        before = places_of_data(release)
        upgrade, _, _ = commands_of("KUBERNETES.md", "Upgrade")
        release.helm(*upgrade.replace("deploy/chart", chart.CHART).split()[1:])
        finish_upgrade(release, before)
        expect_equal(release.pods("found"), {}, "jobs that may found a cluster")

        replace_volume(release, "kvapp-shard1-0")
        release.upgrade("splits=2")
        split_onto(release, 2)
        expect_equal([execute(release, f"get {key}") for key in ("a", "b")], ["old\n"] * 2)
        execute(release, "health")


@case(timeout=600)
def shards_without_a_password_stop_at_their_first_pod_until_that_is_allowed(
        env: Environment) -> None:
    with installed(env, {**RELEASED_IMAGE, "shards": 2},
                   chart.released_chart(env.folder)) as release:
        before, running = places_of_data(release), release.kubelet.running
        first = ["kvapp-shard0-2", "kvapp-shard1-2"]
        release.upgrade("image.tag=new")
        for name in first:
            release.wait(lambda name=name: has_exited(release, name), f"{name} exits")
            expect("protected-mode" in running[name].log(), "the remedy", running[name].log())
        expect_equal(sorted(name for name, pod in running.items() if not pod.is_ready()), first)

        release.upgrade("options.protected-mode=no")
        release.kubectl("delete", "pod", *first, "--ignore-not-found")
        finish_upgrade(release, before)
        replace_volume(release, "kvapp-shard0-1")


if __name__ == "__main__":
    with contextlib.suppress(Skip):
        find_programs()  # A download needs the real network.
    start_network()
    run()
