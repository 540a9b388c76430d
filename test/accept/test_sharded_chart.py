"""The chart with `shards` and `splits`: its objects, and its containers in a pod network."""
# packages: iproute2 openssl util-linux

import contextlib
import json
import os
import re
import signal
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import Environment
from control_plane import find_programs
from manual import commands_of
from tap import Skip, case, expect, expect_equal, run, wait_until

import chart
from live_release import installed
from pod_network import (Pod, Pods, Writer, container_of, start_network, write_production_secrets,
                         write_secret)

Object = dict[str, Any]
WITH_WITNESSES = {"shards": 2, "replicas": 2, "witness": {"enabled": True}}
SECURE = {"tls": {"secret": "kvapp-tls"}, "users": {"secret": "kvapp-users"},
          "backup": {"enabled": True}, "options": {"requirepass-file": "/users/password"}}
DOMAIN = ".kvapp-members.default.svc"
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


def start_new_pods(pods: Pods, found: list[Object]) -> list[Pod]:
    """Starts and returns the StatefulSets' pods that do not exist yet."""
    for name, one in of_kind(found, "ConfigMap").items():
        write_secret(pods.env, name, one["data"])
    wanted = {f"{name}-{at}": chart.pod_of(one) for name, one in
              of_kind(found, "StatefulSet").items() for at in range(one["spec"]["replicas"])}
    new = [Pod(pods.env, pods.names, name.removeprefix("kvapp-"), template)
           for name, template in wanted.items() if name not in [pod.name for pod in pods.all]]
    for pod in new:
        pods.all.append(pod)
        pod.start()
    if len(new) == len(pods.all) and any("-found-" in name for name in of_kind(found, "Job")):
        complete(pods.env, found, "found")
    return new


def complete(env: Environment, found: list[Object], component: str) -> str:
    """Runs a client pod, and returns its output."""
    pod, = [pod for pod in map(chart.pod_of, found) if pod and
            pod["metadata"]["labels"]["app.kubernetes.io/component"] == component]
    words, variables = container_of(env, pod, component)
    done = env.run(*words, environment=variables, timeout=WAIT_S)
    expect_equal(done.returncode, 0, f"status of the {component} pod: {done.stderr!r}")
    return str(done.stdout.decode())


def execute(pods: Pods, *words: str) -> bytes:
    done = pods.all[0].execute("client", "--timeout", "30000", *words)
    expect_equal(done.returncode, 0, (words, done.stderr))
    return bytes(done.stdout)


def member_ids(pods: Pods, shard: int) -> list[int]:
    members = json.loads(execute(pods, "--shard", str(shard), "--json", "member", "list"))
    return sorted(member["id"] for member in members["members"])


def wait_ready(some: list[Pod]) -> None:
    for pod in some:
        wait_until(pod.is_ready, WAIT_S, f"{pod.name} is ready")


def wait_for_log(some: list[Pod], text: str) -> None:
    for pod in some:
        wait_until(lambda pod=pod: text in pod.log(), WAIT_S, f"{pod.name} logs {text!r}")


def restart(some: list[Pod], loses_volumes: bool = False) -> None:
    for pod in some:
        pod.stop(signal.SIGKILL)
        if loses_volumes:
            pod.lose_volume()
    for pod in some:
        pod.start()


def keep_writing(writer: Writer) -> None:
    count = writer.count + 50
    wait_until(lambda: writer.count >= count or writer.failure is not None, WAIT_S, "more writes")
    expect_equal(writer.failure, None, "the failure of a write")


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
                         ({"options": {"shard": 1}}, "use shards"),
                         ({"shards": 10, "splits": 7}, "use at most 6"), ({"splits": -1}, "splits"),
                         ({"lostShards": [0]}, "has no shard 0"),
                         ({"splits": 1, "lostShards": [2]}, "has no shard 2")]:
        done = chart.try_helm("template", "kvapp", chart.CHART, values=values)
        expect(done.returncode != 0 and text in done.stderr, "a refusal", values, done.stderr)


@case(timeout=60)
def the_assemble_job_can_be_skipped(_env: Environment) -> None:
    usual, skipped = (chart.objects({**SECURE, "shards": 2, **more})
                      for more in ({}, {"skipAssemble": True}))
    job, = [one for name, one in of_kind(usual, "Job").items() if "assemble" in name]
    expect_equal(skipped, [one for one in usual if one is not job])


@case(timeout=120)
def raising_splits_changes_no_pod_and_keeps_the_shards_apart(_env: Environment) -> None:
    for first in ({}, {**WITH_WITNESSES, "shards": 0}, {"shards": 2}, WITH_WITNESSES):
        values = {**chart.EVERYTHING, **first, "monitoring": {"servers": True}}
        steps = [chart.objects({**values, "splits": splits}) for splits in range(3)]
        for before, after in zip(steps, steps[1:]):
            changed = {(one["kind"], one["metadata"]["name"]) for one in before if one not in after}
            expect_equal(changed - {("Service", "kvapp-members"), ("NetworkPolicy", "kvapp"),
                                    ("Ingress", "kvapp"), ("ServiceMonitor", "kvapp")},
                         set())
        found = steps[-1]
        sets, services = of_kind(found, "StatefulSet"), of_kind(found, "Service")
        for name, one in sets.items():
            expect_equal(selected(found, one["spec"]["selector"]), [name])
        for name, one in of_kind(found, "PodDisruptionBudget").items():
            expect_equal(selected(found, one["spec"]["selector"]),
                         sorted(sets.keys() & {name, name + "-witness"}))
            expect_equal(selected(found, {"matchLabels": services[name + "-page"]["spec"][
                "selector"]}), [name])
        for selector in (chart.find(found, "NetworkPolicy")["spec"]["podSelector"],
                         {"matchLabels": services["kvapp-members"]["spec"]["selector"]}):
            expect_equal(selected(found, selector), sorted(sets))
        rules = chart.find(found, "ServiceMonitor")["spec"]["endpoints"][0]["relabelings"]
        for name, one in sets.items():
            component = chart.pod_of(one)["metadata"]["labels"]["app.kubernetes.io/component"]
            expect_equal(any(rule["action"] == "drop" and re.fullmatch(rule["regex"], component)
                             for rule in rules), "witness" in name, f"Prometheus skips {name}")


@case(timeout=400)
def shards_are_assembled_and_return_after_a_lost_volume_and_a_restore(env: Environment) -> None:
    write_production_secrets(env)
    found = chart.objects({**WITH_WITNESSES, **SECURE})
    sets = of_kind(found, "StatefulSet")
    with Pods(env, chart.pod_of(sets["kvapp-shard0"])) as pods:
        pods.all.clear()
        start_new_pods(pods, found)
        for pod in pods.all:
            wait_until(pod.is_ready, WAIT_S, f"{pod.name} is ready before the assembly")
        expect("shard 1: new" in complete(env, found, "assemble"), "the first assembly")
        complete(env, found, "users")
        expect("shard 1: unchanged" in complete(env, found, "assemble"), "the second assembly")
        for key in ("a", "b"):  # of shards 1 and 0
            execute(pods, "put", key, "value")
        lost, = [pod for pod in pods.all if pod.name == "kvapp-shard1-1"]
        lost.stop(signal.SIGKILL)
        lost.lose_volume()
        lost.start()
        wait_until(lost.is_ready, WAIT_S, "the replacement is ready")
        expect_equal(member_ids(pods, 1), [1, 3, 1002])
        expect_equal([execute(pods, "get", key) for key in ("a", "b")], [b"value\n"] * 2)
        complete(env, found, "test")

        complete(env, found, "backup-job")
        execute(pods, "put", "a", "later")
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
        assemble, = commands_of("KUBERNETES.md", "Repairing a shard")
        pods.paste(assemble)
        for number, pod in enumerate(restored[1:], 2):
            wait_until(lambda pod=pod: "member add N=" in pod.log(), WAIT_S, "what to do")
            execute(pods, "--shard", "1", "member", "add", f"{number}={pod.host}:8080")
            wait_until(pod.is_ready, WAIT_S, f"{pod.name} is ready")
        expect_equal([execute(pods, "get", key) for key in ("a", "b")], [b"value\n"] * 2)


@case(timeout=400)
def a_release_without_shards_is_split_under_load_and_upgraded(env: Environment) -> None:
    count_slots, upgrade, split = commands_of("KUBERNETES.md", "Splitting a shard")
    with installed(env, {}) as release:
        pods, first = release.servers, release.pods("server").keys()
        pods.paste(count_slots)
        release.upgrade("shards=2", refusal="raise splits")
        notes = release.helm(*upgrade.replace("deploy/chart", chart.CHART).split()[1:])
        expect(" ".join(f"kvapp-shard1-{at}{DOMAIN}" for at in range(3)) in notes, notes)
        release.wait(lambda: len(pods.all) == 6, "the new pods run")
        expect("--join" not in pods.paste(split), "no advice to start the servers by hand")
        release.wait(release.is_settled, "the new pods are ready")
        expect_equal(release.pods("server").keys(), first, "the first pods")
        expect_equal(release.endpoints("kvapp"), {f"kvapp-{at}" for at in range(3)})
        expect_equal(release.endpoints("kvapp-members"), {pod.name for pod in pods.all})
        for name in ("kvapp-0", "kvapp-shard1-0"):
            release.wait(lambda name=name: release.may_evict(name), "a drain may proceed")
        release.upgrade("splits=0", refusal="shards never merge")

        release.upgrade("image.tag=2,splits=2")
        release.upgrade("splits=1", refusal="kubectl delete statefulset kvapp-shard2")
        release.kubectl("delete", "statefulset", "kvapp-shard2")
        release.upgrade("splits=1")
        release.wait(release.is_settled, "all pods have restarted")
        expect(not release.pods("server").keys() & first, "new pods")

        for name in ("kvapp-1", "kvapp-shard1-0"):
            release.kubelet.held = {name}
            release.wait(lambda: not release.is_settled(), f"{name} is down")
            next(pod for pod in pods.all if pod.name == name).lose_volume()
            release.kubelet.held = set()
            release.wait(release.is_settled, f"{name} is replaced")
        expect_equal([sorted(member["id"] for member in json.loads(pods.client(
            "--shard", shard, "--json", "member", "list").stdout)["members"]) for shard in "01"],
            [[1, 3, 1002], [102, 103, 1101]])


@case(timeout=400)
def a_sharded_release_is_split_under_load_and_its_new_shard_is_restored(env: Environment) -> None:
    write_production_secrets(env)
    before, found = (chart.objects({**WITH_WITNESSES, **SECURE, "splits": splits})
                     for splits in range(2))
    with Pods(env, chart.pod_of(of_kind(before, "StatefulSet")["kvapp-shard0"])) as pods:
        pods.all.clear()
        wait_ready(start_new_pods(pods, before))
        complete(env, before, "assemble")
        complete(env, before, "users")
        pods.for_clients["KVAPP_PASSWORD_FILE"] = pods.all[0].environment["KVAPP_PASSWORD_FILE"]
        writer = Writer(pods, "w", pause_s=0.01)
        writer.start()
        new = start_new_pods(pods, found)
        wait_for_log(new, "until `kvapp client shard split` names it")
        expect(not any(pod.is_ready() for pod in new), "no new pod gets clients before the split")
        for component in ("users", "assemble", "test"):
            complete(env, found, component)
        execute(pods, "shard", "split", "1", new[1].host, "--witness", new[2].host, new[0].host,
                "--yes")
        wait_ready(new)
        expect_equal(member_ids(pods, 2), [201, 202, 203])
        for pod in new:
            keep_writing(writer)
            restart([pod], loses_volumes=True)
            wait_ready([pod])
        expect_equal(member_ids(pods, 2), [1201, 1202, 1203])
        count = writer.finish(pods)

        restart(pods.all)
        wait_ready(pods.all)
        expect("shard 2: unchanged" in complete(env, found, "assemble"), "a later assemble job")
        complete(env, found, "test")
        complete(env, found, "backup-job")
        for pod in new:
            pod.stop()
            pod.lose_volume()
        done = env.run("restore", os.path.join(env.folder, "backup-job", "backups"), "--shard", "2",
                       "--data-dir", new[0].volume, "--cluster", new[0].host + ":8080")
        expect_equal(done.returncode, 0, done.stderr)
        for pod in new:
            pod.start()
        wait_ready(new[:1])
        pods.paste(f"kubectl exec {new[0].name} -- kvapp client shard assemble")
        for number, pod in enumerate(new[1:], 2):
            wait_for_log([pod], "member add N=")
            execute(pods, "--shard", "2", "member", "add", f"{number}={pod.host}:8080")
            wait_ready([pod])
        expect_equal(len(execute(pods, "--quiet", "list", "w-").splitlines()), count, "keys")


@case(timeout=400)
def five_servers_are_split_onto_three_and_shard_0_is_restored(env: Environment) -> None:
    write_production_secrets(env)
    found = chart.objects({**SECURE, "replicas": 5, "splits": 1})
    with Pods(env, chart.pod_of(of_kind(found, "StatefulSet")["kvapp"])) as pods:
        pods.all.clear()
        start_new_pods(pods, found)
        old, new = pods.all[:5], pods.all[5:]
        wait_ready(old)
        for key in ("a", "b"):  # of shards 1 and 0
            execute(pods, "put", key, "value")
        execute(pods, "shard", "split", "0", *(pod.host for pod in new[:3]), "--yes", "--force")
        for number, pod in enumerate(new[3:], 104):
            execute(pods, "--shard", "1", "member", "add", f"{number}={pod.host}:8080")
            wait_ready([pod])
        for component in ("users", "test", "backup-job"):
            complete(env, found, component)

        for pod in old:
            pod.stop()
            pod.lose_volume()
        done = env.run("restore", os.path.join(env.folder, "backup-job", "backups"), "--shard", "0",
                       "--data-dir", old[0].volume, "--cluster", old[0].host + ":8080")
        expect_equal(done.returncode, 0, done.stderr)
        for pod in old:
            pod.start()
        wait_ready(old[:1])
        expect("shard 0: restored" in pods.paste(
            f"kubectl exec {new[0].name} -- kvapp client shard assemble"), "the assembly")
        execute(pods, "--shard", "0", "member", "add", f"2={old[1].host}:8080")
        wait_ready(old[:2])
        expect_equal([execute(pods, "get", key) for key in ("a", "b")], [b"value\n"] * 2)


@case(timeout=300)
def a_split_that_goes_wrong_is_explained_and_can_be_repeated(env: Environment) -> None:
    # The added shards wait for their split even if the first servers need no permission.
    found = chart.objects({"replicas": 1, "splits": 2,
                           "options": {"check-slots": "enforce", "founding": "automatic"}})
    with Pods(env, chart.pod_of(of_kind(found, "StatefulSet")["kvapp"])) as pods:
        pods.all.clear()
        first, second, third = start_new_pods(pods, found)
        wait_ready([first])
        writer = Writer(pods, "w", pause_s=0.01)
        writer.start()
        execute(pods, "shard", "split", "0", third.host, "--yes", "--no-wait")
        wait_for_log([third], "its split creates shard 1, not shard 2")
        execute(pods, "shard", "cancel")

        # The missing server keeps this split from ending.
        execute(pods, "shard", "split", "0", second.host, "kvapp-shard1-1" + DOMAIN, "--yes",
                "--no-wait")
        wait_for_log([first], "connected to node 101")
        keep_writing(writer)
        restart([second], loses_volumes=True)
        wait_for_log([second], "node 101 has lost its data directory during the split")
        execute(pods, "shard", "cancel")

        for parent, pod in enumerate((second, third)):
            execute(pods, "shard", "split", str(parent), pod.host, "--yes")
            wait_ready([pod])
            keep_writing(writer)
        writer.finish(pods)

        third.stop()
        os.remove(third.log_path)
        third.lose_volume()
        third.start()
        wait_for_log([third], "has an empty data directory")
        expect(not third.is_ready(), "a shard without its data does not start again")
        expect("shard 2: emptied" in pods.paste(
            f"kubectl exec {third.name} -- kvapp client shard assemble --force"), "the assembly")
        wait_ready([third])


@case(timeout=300)
def shard_0_forms_no_new_cluster_when_it_loses_all_volumes(env: Environment) -> None:
    write_production_secrets(env)
    values = {**SECURE, **WITH_WITNESSES, "shards": 0, "splits": 1}
    found = chart.objects(values)
    with Pods(env, chart.pod_of(of_kind(found, "StatefulSet")["kvapp"])) as pods:
        pods.all.clear()
        start_new_pods(pods, found)
        old, new = pods.all[:3], pods.all[3:]
        wait_ready(old)
        execute(pods, "put", "a", "of shard 1")
        execute(pods, "shard", "split", "0", new[0].host, new[1].host, "--witness", new[2].host,
                "--yes", "--force")
        restart(old, loses_volumes=True)
        wait_for_log(old, "has an empty data directory")
        expect(not any(pod.is_ready() for pod in old), "a shard without its data gets no clients")
        done = new[0].execute("client", "shard", "assemble", "--force")
        expect(b"lostShards" in done.stderr, "a refusal without the shard's number", done)

        def replace_old_pods(objects: list[Object]) -> list[Pod]:
            for pod in [pod for pod in pods.all if pod not in new]:
                pod.stop()
                pods.all.remove(pod)
            return start_new_pods(pods, objects)

        replace_old_pods(chart.objects({**values, "lostShards": [0]}))
        expect(b"shard 0: emptied" in execute(pods, "shard", "assemble", "--force"), "the assembly")
        wait_ready(replace_old_pods(found))
        execute(pods, "put", "b", "of shard 0")
        expect_equal([pods.all[3].execute("client", "get", key).stdout for key in ("a", "b")],
                     [b"of shard 1\n", b"of shard 0\n"])


@case(timeout=60)
def lost_shards_changes_only_the_pods_of_those_shards(_env: Environment) -> None:
    before = of_kind(chart.objects({"splits": 2}), "StatefulSet")
    for lost, name in enumerate(("kvapp", "kvapp-shard1", "kvapp-shard2")):
        after = of_kind(chart.objects({"splits": 2, "lostShards": [lost]}), "StatefulSet")
        expect_equal([one for one in before if before[one] != after[one]], [name])


if __name__ == "__main__":
    with contextlib.suppress(Skip):
        find_programs()  # A download needs the real network.
    start_network()
    run()
