"""
The chart with a witness, on the controllers of test_kubernetes.py and in the network of
test_pods.py. A mock kubelet runs the servers and their readiness probes, so the real controllers
decide when real servers stop.
"""
# packages: iproute2 openssl util-linux python3-yaml

import contextlib
import os
import pathlib
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from certificates import Authority
from cluster import Environment
from control_plane import ControlPlane, Nodes, find_programs, path_of
from tap import Skip, case, expect, expect_equal, run

import chart
from kube_namespace import Namespace
from pod_network import NAMESPACE, Pod, Pods, Writer, container_of, start_network, write_secret

WITNESS = "kvapp-witness-0"


class Kubelet(Nodes):
    """Servers with the image tag "broken" never start, and neither do those in `held`."""

    def __init__(self, plane: ControlPlane, pods: Pods) -> None:
        super().__init__(plane)
        self.pods = pods
        self.running: dict[str, Pod] = {}
        self.held: set[str] = set()
        self.jobs: dict[str, subprocess.Popen[bytes]] = {}

    def serve_restart(self, pod: Any) -> None:
        """Runs the containers' kubectl commands with the permissions of the pod's account."""
        name, spec = pod["metadata"]["name"], pod["spec"]
        if "deletionTimestamp" in pod["metadata"]:
            if name in self.jobs:
                os.killpg(self.jobs.pop(name).pid, signal.SIGKILL)
            super().serve_pod(pod)
        elif name not in self.jobs and pod["status"]["phase"] == "Pending":
            common = ["--namespace", NAMESPACE, "--cache-dir", self.plane.folder, "--as",
                      f"system:serviceaccount:{NAMESPACE}:{spec['serviceAccountName']}"]
            script = " && ".join(shlex.join(one["command"] + common + one["args"])
                                 for one in spec["initContainers"] + spec["containers"])
            self.jobs[name] = subprocess.Popen(script, shell=True, env=self.plane.environment,
                                               stdout=subprocess.DEVNULL, start_new_session=True)
        elif name in self.jobs and self.jobs[name].poll() is not None:
            if self.jobs.pop(name).returncode == 0:
                super().serve_pod(pod)

    def stop(self) -> None:
        super().stop()
        for job in self.jobs.values():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(job.pid, signal.SIGKILL)

    def serve_pod(self, pod: Any) -> None:
        name = pod["metadata"]["name"]
        if pod["metadata"]["labels"]["app.kubernetes.io/component"] == "restart":
            self.serve_restart(pod)
            return
        if "deletionTimestamp" in pod["metadata"] or "subdomain" not in pod["spec"]:
            if name in self.running:
                self.running.pop(name).stop()
            super().serve_pod(pod)
            return
        if name in self.held:
            if name in self.running:
                self.running.pop(name).vanish()
        elif "nodeName" not in pod["spec"] or "broken" in pod["spec"]["containers"][0]["image"]:
            return
        elif name not in self.running:
            self.running[name] = Pod(self.pods.env, self.pods.names, name[len("kvapp-"):], pod)
            self.running[name].start()
            self.pods.all.append(self.running[name])
        server = self.running.get(name)
        status = {"phase": "Running", "conditions": [
            {"type": "Ready", "status": str(server is not None and server.is_ready())}]}
        if server is not None:
            status |= {"podIP": server.address, "podIPs": [{"ip": server.address}]}
        self.plane.request("PATCH", path_of(pod, "pods") + "/status",
                           {"metadata": {"uid": pod["metadata"]["uid"]}, "status": status})


class Release(Namespace):
    def __init__(self, kubelet: Kubelet) -> None:
        Namespace.plane = kubelet.plane
        super().__init__(NAMESPACE)
        self.kubelet, self.servers = kubelet, kubelet.pods

    def upgrade(self, settings: str, refusal: str = "") -> None:
        done = self.helm("upgrade", "kvapp", chart.CHART, "--reset-then-reuse-values", "--set",
                         settings, call=chart.try_helm)
        expect(refusal in done.stderr and bool(done.returncode) == bool(refusal), settings, done)

    def wait_for(self, data: int, witnesses: int, updated: int = 0) -> None:
        """Waits for so many ready pods. By default, all data members must be updated."""
        def is_reached() -> bool:
            sets = self.all("statefulsets", "apis/apps")
            ready = [one["status"].get("readyReplicas", 0) for one in sets
                     if one["status"].get("observedGeneration") == one["metadata"]["generation"]]
            return ready == [data, witnesses] and sets[0]["status"].get("updatedReplicas") == (
                updated or sets[0]["spec"]["replicas"])
        self.wait(is_reached, f"{data} data members and {witnesses} witnesses are ready")

    def wait_for_witness(self) -> None:
        self.wait(self.is_settled, "the chart has restarted the witness")

    def client(self, *words: str) -> None:
        done = self.servers.client(*words)
        expect_equal(done.returncode, 0, done)

    def endpoints(self, service: str) -> set[str]:
        return {endpoint["targetRef"]["name"]
                for one in self.all("endpointslices", "apis/discovery.k8s.io")
                if one["metadata"]["labels"]["kubernetes.io/service-name"] == service
                for endpoint in one["endpoints"] or []}

    def may_evict(self, name: str) -> bool:
        status, _ = self.plane.request(
            "POST", f"/api/v1/namespaces/{self.name}/pods/{name}/eviction?dryRun=All",
            {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
        expect(status in (201, 429), "the status of an eviction", status)
        return bool(status == 201)


@contextlib.contextmanager
def installed(env: Environment, values: dict[str, Any]) -> Iterator[Release]:
    """Meanwhile a client writes, and no write may fail or be lost."""
    values = {"resources": {"limits": {"cpu": 1}}, **values}
    first = [one for one in chart.objects(values) if one["kind"] == "StatefulSet"][0]
    plane, pods = ControlPlane(env.folder), Pods(env, chart.pod_of(first))
    pods.all.clear()
    plane.nodes = Kubelet(plane, pods)
    with pods, plane:
        release = Release(plane.nodes)
        release.helm("install", "kvapp", chart.CHART, "--wait", "--timeout", "2m", values=values)
        release.wait(release.is_settled, "all pods are ready")
        writer = Writer(pods, "w", pause_s=0.05)
        writer.start()
        yield release
        print(f"# {writer.finish(pods)} writes, of which the slowest took {writer.slowest:.2f} s")


@case(timeout=400)
def a_release_with_tls_installs_fails_over_and_upgrades(env: Environment) -> None:
    authority = Authority(env.folder, "servers")
    own = authority.sign("kvapp", names="DNS:*.kvapp-members.default.svc")
    trusted, own = (pathlib.Path(path).read_text("ascii") for path in (authority.path, own))
    write_secret(env, "tls", {"ca.crt": trusted, "tls.crt": own, "tls.key": own})
    with installed(env, {"replicas": 2, "witness": {"enabled": True}, "tls": {"secret": "tls"},
                         "networkPolicy": {"enabled": True},
                         "backup": {"enabled": True}}) as release:
        pods = release.pods("server") | release.pods("witness")
        expect_equal(len({pod["spec"]["nodeName"] for pod in pods.values()}), 3, "nodes")
        expect_equal(release.endpoints("kvapp"), {"kvapp-0", "kvapp-1"}, "the client service")
        expect(WITNESS in release.endpoints("kvapp-members"), "the witness has a DNS name")
        job = chart.pod_of({"kind": "CronJob", **release.all("cronjobs", "apis/batch")[0]})
        backup, variables = container_of(env, job, "backup")

        for name, other in (("kvapp-0", WITNESS), ("kvapp-1", WITNESS), (WITNESS, "kvapp-0")):
            release.wait(lambda other=other: release.may_evict(other), "a drain may proceed")
            release.kubelet.held = {name}
            release.wait_for(*((2, 0) if name == WITNESS else (1, 1)))
            release.wait(lambda other=other: not release.may_evict(other), "a drain must wait")
            release.client("put", "without", name)
            expect_equal(env.run(*backup, environment=variables).returncode, 0, "the backup")
            if name == WITNESS:
                release.upgrade("image.tag=2", refusal="is not ready")
            release.kubelet.held = set()
            release.wait_for(2, 1)

        release.upgrade("image.tag=broken")
        release.wait_for(1, 1, updated=1)
        release.client("put", "despite", "a broken image")
        expect(release.pods("witness").keys() <= pods.keys(), "the witness has not restarted")
        release.upgrade("image.tag=2,witness.restart.enabled=false")
        release.kubectl("delete", "pod", "kvapp-1", "--ignore-not-found")
        release.wait_for(2, 1)
        release.upgrade("image.tag=3", refusal="lacks the previous upgrade")
        release.upgrade("witness.resources.limits.memory=100Mi,witness.restart.enabled=true")
        release.wait_for_witness()
        release.upgrade("image.tag=3")
        release.wait_for_witness()
        release.helm("rollback", "kvapp")
        release.wait_for_witness()
        release.client("upgrade", "finish")
        release.client("health")


@case(timeout=400)
def a_witness_replaces_a_data_member_and_is_replaced_again(env: Environment) -> None:
    with installed(env, {}) as release:
        release.upgrade("witness.enabled=true,replicas=2", refusal="add the witness")
        release.upgrade("witness.enabled=true")
        release.wait_for(3, 0)
        release.client("member", "add", f"4={WITNESS}.kvapp-members.default.svc:8080")
        release.wait_for(3, 1)
        release.upgrade("replicas=2", refusal="member remove")
        release.client("member", "remove", "3")
        release.wait_for(2, 1)
        release.upgrade("replicas=2")
        release.wait_for_witness()
        expect_equal(release.servers.ids(), [1, 2, 1004], "members")
        next(pod for pod in release.servers.all if pod.name == "kvapp-2").lose_volume()

        release.upgrade("witness.enabled=false,replicas=3", refusal="replace the witness")
        release.upgrade("replicas=3")
        release.client("member", "add", "5=kvapp-2.kvapp-members.default.svc:8080")
        release.wait_for(3, 1)
        release.upgrade("witness.enabled=false", refusal="replace the witness")
        release.client("member", "remove", "1004")
        release.wait_for(3, 0)
        release.upgrade("witness.enabled=false")
        release.settle(3)
        expect_equal(release.servers.ids(), [1, 2, 1005], "members")


if __name__ == "__main__":
    with contextlib.suppress(Skip):
        find_programs()  # A download needs the real network.
    start_network()
    run()
