"""The chart with `shards`: its objects, and its containers in the network of test_pods.py."""
# packages: iproute2 openssl util-linux python3-yaml

import contextlib
import json
import os
import pathlib
import signal
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from certificates import Authority
from cluster import Environment
from manual import commands_of
from tap import Skip, case, expect, expect_equal, run, wait_until

import chart
from pod_network import Pod, Pods, container_of, start_network, write_secret

Object = dict[str, Any]
WITH_WITNESSES = {"shards": 2, "replicas": 2, "witness": {"enabled": True}}
WAIT_S = 90


def of_kind(found: list[Object], kind: str) -> dict[str, Object]:
    return {one["metadata"]["name"]: one for one in found if one["kind"] == kind}


def selected(found: list[Object], selector: Object) -> list[str]:
    """The StatefulSets whose pods a label selector matches."""
    def matches(labels: dict[str, str]) -> bool:
        return selector["matchLabels"].items() <= labels.items() and all(
            labels[one["key"]] in one["values"] for one in selector.get("matchExpressions", []))

    return sorted(name for name, one in of_kind(found, "StatefulSet").items()
                  if matches(chart.pod_of(one)["metadata"]["labels"]))


@case(timeout=60)
def each_shard_has_its_own_pods_budget_and_services(_env: Environment) -> None:
    found = chart.objects({**chart.EVERYTHING, **WITH_WITNESSES, "monitoring": {"servers": True},
                           "options": {"etcd-port": 2379}})
    sets, services = of_kind(found, "StatefulSet"), of_kind(found, "Service")
    for number in range(2):
        name = f"kvapp-shard{number}"
        spec = chart.pod_of(sets[name])["spec"]
        expect_equal(selected(found, sets[name]["spec"]["selector"]), [name])
        for service in (name, name + "-page"):
            expect_equal(selected(found, {"matchLabels": services[service]["spec"]["selector"]}),
                         [name])
        apart = spec["affinity"]["podAntiAffinity"][
            "preferredDuringSchedulingIgnoredDuringExecution"][0]["podAffinityTerm"]
        for selector in (of_kind(found, "PodDisruptionBudget")[name]["spec"]["selector"],
                         spec["topologySpreadConstraints"][0]["labelSelector"],
                         apart["labelSelector"]):
            expect_equal(selected(found, selector), [name, name + "-witness"])
        expect_equal([rule["resourceNames"] for rule in
                      of_kind(found, "Role")[name + "-restart"]["rules"]],
                     [[name], [name + "-witness-0"]])
        expect_equal("etcd" in [port["name"] for port in spec["containers"][0]["ports"]],
                     number == 0, "whether it gets etcd clients")
    expect_equal(selected(found, {"matchLabels": services["kvapp"]["spec"]["selector"]}),
                 ["kvapp-shard0", "kvapp-shard1"])
    expect_equal(selected(found, chart.find(found, "NetworkPolicy")["spec"]["podSelector"]),
                 sorted(sets))
    paths = chart.find(found, "Ingress")["spec"]["rules"][0]["http"]["paths"]
    expect_equal([(one["path"], one["backend"]["service"]["name"]) for one in paths],
                 [("/", "kvapp-shard0-page"), ("/shard/1/", "kvapp-shard1-page")])
    endpoint = chart.find(found, "ServiceMonitor")["spec"]["endpoints"][0]
    expect("shard" in [one.get("targetLabel") for one in endpoint["relabelings"]], "a label")


@case(timeout=60)
def long_names_stay_distinct_and_wrong_values_are_refused(_env: Environment) -> None:
    found = chart.objects({**WITH_WITNESSES, "shards": 11}, release="r" * 53)
    names = [(one["kind"], one["metadata"]["name"]) for one in found]
    expect_equal(len(set(names)), len(names), "distinct names")
    expect_equal(max(map(len, of_kind(found, "StatefulSet"))), 52)
    for values, text in [({"shards": 1}, "from 2 to 16"), ({"shards": "17"}, "from 2 to 16"),
                         ({"options": {"shard": 1}}, "use shards")]:
        done = chart.try_helm("template", "kvapp", chart.CHART, values=values)
        expect(done.returncode != 0 and text in done.stderr, "a refusal", values, done.stderr)


@case(timeout=60)
def the_assemble_job_can_be_skipped(_env: Environment) -> None:
    usual, skipped = (chart.objects({"shards": 2, **more}) for more in ({}, {"skipAssemble": True}))
    job = chart.find(usual, "Job")
    expect("assemble" in job["metadata"]["name"], "another job", job)
    expect_equal(skipped, [one for one in usual if one is not job])


@case(timeout=400)
def shards_are_assembled_and_return_after_a_lost_volume_and_a_restore(env: Environment) -> None:
    def complete(component: str) -> str:
        pod, = [pod for pod in map(chart.pod_of, found) if pod and
                pod["metadata"]["labels"]["app.kubernetes.io/component"] == component]
        words, variables = container_of(env, pod, component)
        done = env.run(*words, environment=variables, timeout=WAIT_S)
        expect_equal(done.returncode, 0, f"status of the {component} pod: {done.stderr!r}")
        return str(done.stdout.decode())

    def execute(*words: str) -> bytes:
        done = pods.all[0].execute("client", "--timeout", "30000", *words)
        expect_equal(done.returncode, 0, (words, done.stderr))
        return bytes(done.stdout)

    authority = Authority(env.folder)
    own = authority.sign("kvapp", names="DNS:*.kvapp-members.default.svc")
    trusted, own = (pathlib.Path(path).read_text("ascii") for path in (authority.path, own))
    write_secret(env, "kvapp-tls", {"ca.crt": trusted, "tls.crt": own, "tls.key": own})
    write_secret(env, "kvapp-users", {"password": "a long password", "commands":
                                      chart.from_manual(r"\$ cat commands\n(.*?\n) +\$ ")})
    found = chart.objects({**WITH_WITNESSES, "tls": {"secret": "kvapp-tls"},
                           "users": {"secret": "kvapp-users"}, "backup": {"enabled": True},
                           "options": {"requirepass-file": "/users/password"}})
    sets = of_kind(found, "StatefulSet")
    with Pods(env, chart.pod_of(sets["kvapp-shard0"])) as pods:
        pods.all = [Pod(env, pods.names, f"{name.removeprefix('kvapp-')}-{at}", chart.pod_of(one))
                    for name, one in sets.items() for at in range(one["spec"]["replicas"])]
        for pod in pods.all:
            pod.start()
        for pod in pods.all:
            wait_until(pod.is_ready, WAIT_S, f"{pod.name} is ready before the assembly")
        expect("shard 1: new" in complete("assemble"), "the first assembly")
        complete("users")
        expect("shard 1: unchanged" in complete("assemble"), "the second assembly")
        for key in ("a", "b"):  # of shards 1 and 0
            execute("put", key, "value")
        lost, = [pod for pod in pods.all if pod.name == "kvapp-shard1-1"]
        lost.stop(signal.SIGKILL)
        lost.lose_volume()
        lost.start()
        wait_until(lost.is_ready, WAIT_S, "the replacement is ready")
        members = json.loads(execute("--shard", "1", "--json", "member", "list"))["members"]
        expect_equal(sorted(member["id"] for member in members), [1, 3, 1002])
        expect_equal([execute("get", key) for key in ("a", "b")], [b"value\n"] * 2)
        complete("test")

        complete("backup-job")
        execute("put", "a", "later")
        restored = [pod for pod in pods.all if pod.name.startswith("kvapp-shard1")]
        for pod in restored:
            pod.stop()
            pod.lose_volume()
        done = env.run("restore", os.path.join(env.folder, "backup-job", "backups"), "--shard", "1",
                       "--data-dir", restored[0].volume, "--cluster", restored[0].host + ":8080")
        expect_equal(done.returncode, 0, done.stderr)
        for pod in restored:
            pod.start()
        wait_until(restored[0].is_ready, WAIT_S, "the restored pod is ready")
        pods.paste(commands_of("reference/kubernetes.md", "Shards")[0])
        for number, pod in enumerate(restored[1:], 2):
            wait_until(lambda pod=pod: "member add N=" in pod.log(), WAIT_S, "what to do")
            execute("--shard", "1", "member", "add", f"{number}={pod.host}:8080")
            wait_until(pod.is_ready, WAIT_S, f"{pod.name} is ready")
        expect_equal([execute("get", key) for key in ("a", "b")], [b"value\n"] * 2)


if __name__ == "__main__":
    with contextlib.suppress(Skip):
        chart.find_helm()  # A download needs the real network.
    start_network()
    run()
