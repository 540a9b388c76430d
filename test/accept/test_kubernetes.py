"""
The life of a release on the real controllers of Kubernetes, by Helm and by server-side apply. Each
namespace has the restricted pod security standard and a quota. No object may be refused or changed
back. Pods do not run here: test_pods.py runs their programs. control_plane.py says where the
programs of Kubernetes come from.
"""
# packages: git openssl

import copy
import json
import os
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import Environment
from manual import examples_of, program_of
from tap import case, expect, expect_equal, run

import yaml

import chart
from chart import BUCKET, CHART, EVERYTHING, MANIFESTS, ROOT
from kube_namespace import AT_END, KINDS, QUOTA, Namespace


def next_chart(env):
    """The chart as its next version."""
    path = shutil.copytree(CHART, os.path.join(env.folder, "next"))
    with open(os.path.join(path, "Chart.yaml"), "r+", encoding="utf-8") as file:
        about = {**yaml.safe_load(file), "version": "99.0.0", "appVersion": "99.0.0"}
        file.seek(0)
        file.truncate()
        json.dump(about, file)
    return path


def live(env, space, deploy):
    """Takes a release through its life. deploy(values, chart) installs or upgrades it."""
    values = copy.deepcopy(EVERYTHING)
    deploy(values, CHART)
    first = space.settle(3)
    deploy(values, CHART)
    expect_equal(space.settle(3), first, "the pods after an upgrade that changes nothing")

    values["replicas"] = 5
    deploy(values, CHART)
    before = space.settle(5)

    space.enlarge_claims()
    values["storage"] = {"size": "20Gi"}
    deploy(values, CHART)
    expect_equal(space.settle(5), before, "the pods after their volumes have grown")
    expect_equal(space.claims(), {"kvapp-backups": "10Gi",
                                  **{"data-kvapp-%d" % number: "20Gi" for number in range(5)}})

    deploy(values, next_chart(env))
    space.settle(5)
    running = [*space.pods("server").values(), *space.pods("backup").values()]
    expect_equal([pod["spec"]["containers"][0]["image"] for pod in running], ["kvapp:99.0.0"] * 6)


@case(timeout=300)
def helm_takes_a_release_through_its_life(env):
    space = Namespace("by-helm")
    live(env, space, lambda values, path: space.helm("upgrade", "--install", "kvapp", path,
                                                     values=values))
    expect("Succeeded" in space.helm("test", "kvapp"), "the pod of helm test is accepted")
    claims = space.claims()
    space.helm("uninstall", "kvapp")
    space.wait(lambda: not space.kubectl("get", KINDS, "--output", "name"), "all is gone")
    expect_equal(space.claims(), claims, "the volumes")


@case(timeout=300)
def server_side_apply_takes_a_release_through_its_life(env):
    space = Namespace("by-apply")
    applied = []

    def deploy(values, path):
        applied.append(chart.template(values, "--namespace", space.name, chart=path))
        space.apply(applied[-1])

    live(env, space, deploy)
    space.kubectl("diff", "--server-side", "--filename", "-", stdin=applied[-1])
    space.kubectl("delete", "--ignore-not-found", "--filename", "-", stdin="".join(applied))
    space.wait(lambda: not space.kubectl("get", KINDS, "--output", "name"), "all is gone")


@case(timeout=200)
def the_generated_password_survives_an_upgrade_and_a_new_installation(env):
    space = Namespace("generated")

    def deploy(path):
        space.helm("upgrade", "--install", "kvapp", path,
                   values={"resources": {"limits": {"cpu": 1}}})
        return space.kubectl("get", "secret", "kvapp-password", "--output", "jsonpath={.data}")

    first = deploy(CHART)
    expect_equal(deploy(next_chart(env)), first, "the password after an upgrade")
    space.helm("uninstall", "kvapp")
    expect_equal(deploy(CHART), first, "the password for the volumes that were kept")


@case(timeout=200)
def new_passwords_replace_the_pods_that_use_them(_env):
    space = Namespace("passwords")

    def upgrade():
        space.helm("upgrade", "--install", "kvapp", CHART, values={**EVERYTHING, "backup": BUCKET})
        servers = space.settle(3)
        jobs = {job["metadata"]["uid"] for job in space.all("jobs", "apis/batch")}
        return servers, set(space.pods("backup")), jobs

    def replaced(secret, **files):
        space.set_secret(secret, **files)
        states.append(upgrade())
        return [not old & new for old, new in zip(*states[-2:])]

    states = [upgrade()]
    expect_equal(replaced("bucket", AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="second"),
                 [False, True, True], "new servers, backups and users after a new key")
    expect_equal(replaced("kvapp-users", password="second", commands=""), [True, True, True],
                 "new servers, backups and users after a new password")


@case(timeout=200)
def another_size_alone_is_refused_with_the_cure(_env):
    space = Namespace("sizes")
    values = {"resources": {"limits": {"cpu": 1}}}
    space.helm("install", "kvapp", CHART, values=values)
    space.helm("upgrade", "kvapp", CHART, "--set", "storage.size=10240Mi", values=values)
    done = space.helm("upgrade", "kvapp", CHART, "--set", "storage.size=20Gi", values=values,
                      call=chart.try_helm)
    expect(done.returncode != 0 and "--cascade=orphan" in done.stderr, "the cure", done.stderr)


@case(timeout=300)
def the_released_chart_is_upgraded_in_both_ways(env):
    released = chart.released_chart(env.folder)
    for way in ("reuse-values", "reset-then-reuse-values"):
        space = Namespace(way, quota="pods=20")
        space.helm("install", "kvapp", released, values={
            "tls": {"secret": "kvapp-tls"}, "users": {"secret": "kvapp-users"},
            "backup": {"enabled": True}, "storage": {"class": "disks"}})
        before, claims = space.settle(3), space.claims()
        space.helm("upgrade", "kvapp", CHART, "--" + way)
        expect(not space.settle(3) & before, "all servers are new")
        expect_equal(space.claims(), claims, "the volumes")
        expect_equal(len(space.pods("backup")), 1, "pods that take backups")
        expect(space.all("cronjobs", "apis/batch")[0]["spec"]["suspend"], "no second schedule")


@case(timeout=200)
def the_plain_manifests_and_the_pod_of_the_manual_are_accepted(_env):
    space = Namespace("plain", quota="requests.cpu=8,limits.memory=16Gi")
    space.kubectl("apply", "--filename", MANIFESTS)
    space.settle(3)
    space.kubectl("scale", "statefulset", "kvapp", "--replicas", "0")
    space.kubectl("create", "quota", "more", "--hard", QUOTA)
    space.kubectl("apply", "--filename", os.path.join(ROOT, "deploy", "repair.yaml"))
    space.wait(lambda: [pod["status"]["phase"] for pod in space.all("pods")] == ["Succeeded"],
               "only the pod of the manual is there")


@case(timeout=200)
def the_longest_name_gets_servers_and_a_backup_right_now(_env):
    space = Namespace("names")
    space.helm("install", "1." + "x" * 51, CHART, values=EVERYTHING)
    space.settle(3)
    cron_job = space.all("cronjobs", "apis/batch")[0]["metadata"]["name"]
    space.kubectl("create", "job", "--from", "cronjob/" + cron_job, "now")
    space.settle(3)
    pods = [*space.pods("backup").values(), *space.pods("backup-job").values()]
    nodes = [pod["spec"]["nodeName"] for pod in pods]
    expect_equal(nodes, nodes[:1] * 2, "the nodes of the two pods that mount the backups")


def terminal_of(env: Environment, space: Namespace) -> Callable[[str], None]:
    """A shell in a directory with the chart, whose PATH has kvapp, kubectl and Helm."""
    home = pathlib.Path(env.folder)
    for name, target in (("kvapp", env.binary), ("helm", chart.find_helm()),
                         ("deploy", os.path.dirname(CHART))):
        (home / name).symlink_to(target)
    variables = {**space.plane.environment, "HOME": env.folder, "XDG_CONFIG_HOME": "",
                 "PATH": env.folder + os.pathsep + space.plane.environment["PATH"]}

    def paste(command: str) -> None:
        done = subprocess.run(["bash", "-ec", command], cwd=home, env=variables, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, check=False)
        expect_equal(done.returncode, 0, f"exit status of {command}: {done.stderr}")
    return paste


def wait_for_eviction(space: Namespace, name: str, node: str) -> None:
    space.wait(lambda: any(pod["metadata"]["name"] == name and pod["spec"].get("nodeName") != node
                           for pod in space.pods("server").values()),
               f"a new pod {name} has replaced the one on {node}")


# This case deletes a node, so it comes last.
@case(timeout=300)
def the_commands_of_the_manual_work_in_their_order(env: Environment) -> None:
    """test_pods.py runs those that need a running pod, and test_sharded_chart.py a split."""
    space = Namespace("default", quota="pods=20")
    space.kubectl("delete", "secret", "kvapp-users")
    paste = terminal_of(env, space)
    files = pathlib.Path(env.folder)
    (files / "credentials").write_text("[default]\n", "ascii")
    node = ""
    for example in examples_of("KUBERNETES.md"):
        if example.heading == "Splitting a shard":
            continue
        if example.command == "cat commands":
            (files / "commands").write_text("\n".join(example.shown), "ascii")
        elif example.command.startswith("kubectl taint "):
            node = space.kubectl("get", "pod", "kvapp-1", "--output=jsonpath={.spec.nodeName}")
        elif example.command.startswith("kubectl create job "):
            space.helm("upgrade", "kvapp", CHART, "--reuse-values",
                       values=yaml.safe_load(program_of("KUBERNETES.md", "Backups")))
        elif example.heading == "Uninstall":
            space.helm("uninstall", "kvapp")
        if not example.command.startswith("kubectl exec "):
            paste(example.command.replace(" NAME", " " + node))
        if example.command.startswith("helm "):
            space.wait(space.is_settled, "all pods are up to date")
        if example.command.startswith("kubectl taint "):
            wait_for_eviction(space, "kvapp-1", node)
        if "storage.size" in example.command:
            expect_equal(space.claims(), {f"data-kvapp-{number}": "20Gi" for number in range(5)})
    expect_equal(space.all("persistentvolumeclaims"), [], "claims at the end")


if __name__ == "__main__":
    with AT_END:
        run()
