"""
A release on the controllers of control_plane.py and in the network of pod_network.py. A mock
kubelet runs real servers and their readiness probes, so the controllers decide when servers stop.
"""

import contextlib
import json
import os
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", "lib"), os.path.join(HERE, "..", "compat")]

import released
from cluster import Environment, environment_of
from control_plane import ControlPlane, Nodes, path_of
from tap import expect, expect_equal

import chart
from kube_namespace import Namespace
from pod_network import NAMESPACE, Pod, Pods, Writer, container_of, write_secret


class Kubelet(Nodes):
    """
    Servers with the image tag "broken" never start, and neither do those in `held`. The tag
    "released" runs the last release.
    """

    def __init__(self, plane: ControlPlane, pods: Pods) -> None:
        super().__init__(plane)
        self.pods = pods
        self.running: dict[str, Pod] = {}
        self.held: set[str] = set()
        self.jobs: dict[str, subprocess.Popen[bytes]] = {}

    def binary_of(self, pod: Any) -> str:
        is_released = pod["spec"]["containers"][0]["image"].endswith(":released")
        return str(released.binary_of(released.LAST) if is_released else self.pods.env.binary)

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

    def serve_client_job(self, pod: Any) -> None:
        name = pod["metadata"]["name"]
        if name in self.jobs and self.jobs[name].poll() is None:
            return
        if "deletionTimestamp" in pod["metadata"] or (
                name in self.jobs and self.jobs.pop(name).returncode == 0):
            super().serve_pod(pod)
        elif pod["status"]["phase"] == "Pending":
            words, variables = container_of(self.pods.env, pod, name)
            self.jobs[name] = subprocess.Popen(
                [self.binary_of(pod), *words], env=environment_of(**variables),
                stdout=subprocess.DEVNULL, start_new_session=True)

    def stop(self) -> None:
        super().stop()
        for job in self.jobs.values():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(job.pid, signal.SIGKILL)

    def serve_pod(self, pod: Any) -> None:
        name = pod["metadata"]["name"]
        component = pod["metadata"]["labels"]["app.kubernetes.io/component"]
        if component == "restart":
            self.serve_restart(pod)
            return
        if component in ("found", "assemble", "users"):
            self.serve_client_job(pod)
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
            _, listing = self.plane.request("GET", f"/api/v1/namespaces/{NAMESPACE}/configmaps")
            for one in json.loads(listing)["items"]:
                write_secret(self.pods.env, one["metadata"]["name"], one.get("data", {}))
            self.running[name] = Pod(self.pods.env, self.pods.names, name[len("kvapp-"):], pod)
            self.running[name].binary = self.binary_of(pod)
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
def installed(env: Environment, values: dict[str, Any], path: str = chart.CHART,
              prepare: Callable[[Release], None] = lambda _: None) -> Iterator[Release]:
    """After `prepare`, a client keeps writing, and no write may fail or be lost."""
    values = {"resources": {"limits": {"cpu": 1}}, **values}
    first = [one for one in chart.objects(values, chart=path) if one["kind"] == "StatefulSet"][0]
    plane, pods = ControlPlane(env.folder), Pods(env, chart.pod_of(first))
    if password_file := pods.all[0].environment.get("KVAPP_PASSWORD_FILE"):
        pods.for_clients["KVAPP_PASSWORD_FILE"] = password_file
    pods.all.clear()
    plane.nodes = Kubelet(plane, pods)
    with pods, plane:
        release = Release(plane.nodes)
        release.helm("install", "kvapp", path, "--wait", "--timeout", "2m", values=values)
        release.wait(release.is_settled, "all pods are ready")
        prepare(release)
        writer = Writer(pods, "w", pause_s=0.05)
        writer.start()
        yield release
        print(f"# {writer.finish(pods)} writes, of which the slowest took {writer.slowest:.2f} s")
