"""
Kubernetes on loopback: etcd, the API server, the controllers and the scheduler are the real ones.
A thread plays the nodes and their disks, so pods are only said to run.

The programs are in the folder that KUBERNETES_PROGRAMS names, or beside the kube-apiserver in PATH.
Otherwise conda or one of its kind installs them from conda-forge into build-kubernetes.
"""

import http.client
import json
import os
import secrets
import select
import shutil
import socket
import ssl
import subprocess
import sys
import threading

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

import conda
from certificates import Authority
from cluster import die_with_parent, environment_of
from tap import expect, wait_until

NODES = ["node-%d" % number for number in range(5)]
MERGE = "application/merge-patch+json"


def find_programs():
    """The PATH that has them."""
    in_path = shutil.which("kube-apiserver")
    folder = os.environ.get("KUBERNETES_PROGRAMS") or (in_path and os.path.dirname(in_path))
    if not folder:
        folder = os.path.dirname(conda.install("kube-apiserver", "build-kubernetes",
                                               "kubernetes-server", "kubernetes-client", "etcd"))
    return folder + os.pathsep + os.environ["PATH"]


def free_ports(count):
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


class ControlPlane:
    """
    Runs within a `with` statement. `store` has endpoints to use instead of a new etcd, and
    `api_options` are added to those of the API server.
    """

    def __init__(self, folder, store=None, api_options=None):
        self.folder = folder
        self.store = store
        self.kubeconfig = os.path.join(folder, "kubeconfig")
        self.environment = environment_of(PATH=find_programs(), KUBECONFIG=self.kubeconfig)
        self.authority = Authority(folder)
        self.token = secrets.token_hex()
        self.port = None
        self.api_options = dict(api_options or {})
        self.processes = []
        self.idle = threading.local()
        self.nodes = Nodes(self)

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.nodes.stop()
        for process in self.processes:
            process.kill()
            process.wait()

    def write(self, name, text):
        path = os.path.join(self.folder, name)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def launch(self, program, options):
        words = ["--%s=%s" % option for option in options.items()]
        with open(os.path.join(self.folder, program + ".log"), "wb") as log:
            self.processes.append(subprocess.Popen(
                [program] + words, env=self.environment, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, preexec_fn=die_with_parent))

    def start(self):
        self.port, *others = free_ports(3)
        clients, peers = ("http://127.0.0.1:%d" % port for port in others)
        certificate = self.authority.sign("kube-apiserver")
        self.write("kubeconfig", json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "clusters": [{"name": "test", "cluster": {
                "server": "https://127.0.0.1:%d" % self.port,
                "certificate-authority": self.authority.path}}]}))
        if self.store is None:
            self.store = clients
            self.launch("etcd", {
                "data-dir": os.path.join(self.folder, "etcd"), "unsafe-no-fsync": "true",
                "listen-client-urls": clients, "advertise-client-urls": clients,
                "listen-peer-urls": peers, "initial-advertise-peer-urls": peers,
                "initial-cluster": "default=" + peers})
        self.api_options |= {
            "bind-address": "127.0.0.1", "secure-port": self.port,
            "advertise-address": "127.0.0.1", "endpoint-reconciler-type": "none",
            "tls-cert-file": certificate, "tls-private-key-file": certificate,
            "token-auth-file": self.write("tokens", self.token + ",test,1,system:masters\n"),
            "authorization-mode": "RBAC", "service-cluster-ip-range": "10.96.0.0/16",
            "service-account-issuer": "test", "service-account-key-file": certificate,
            "service-account-signing-key-file": certificate,
            "disable-admission-plugins": "TaintNodesByCondition"}
        self.launch_api_server()
        both = {"kubeconfig": self.kubeconfig, "secure-port": 0, "leader-elect": "false"}
        # The nodes send no heartbeats.
        self.launch("kube-controller-manager", {**both, "controllers": "*,-nodelifecycle"})
        # If the scheduler misses that a claim was bound, it tries again only after five minutes.
        self.launch("kube-scheduler", {**both, "pod-max-in-unschedulable-pods-duration": "5s"})
        self.nodes.start()

    def launch_api_server(self) -> None:
        self.launch("kube-apiserver", {**self.api_options, "etcd-servers": self.store})
        wait_until(self.is_ready, 180, "the API server is ready")

    def move_to(self, store: str) -> None:
        """Stops etcd, and restarts the API server with another store. The controllers continue."""
        self.nodes.stop()
        for process in [one for one in self.processes if one.args[0] in ("etcd", "kube-apiserver")]:
            process.kill()
            process.wait()
            self.processes.remove(process)
        self.store = store
        self.launch_api_server()
        self.nodes = Nodes(self)
        self.nodes.start()

    def is_ready(self):
        for process in self.processes:
            if process.poll() is not None:
                with open(os.path.join(self.folder, process.args[0] + ".log"), "rb") as log:
                    expect(False, process.args[0] + " has ended:", log.read()[-1000:])
        try:
            return self.request("GET", "/readyz")[0] == 200
        except OSError:
            return False

    def connect(self):
        context = ssl.create_default_context(cafile=self.authority.path)
        return http.client.HTTPSConnection("127.0.0.1", self.port, context=context)

    def request(self, method, path, body=None):
        """The status and the body of the response. Each thread reuses its connection, because a
        TLS handshake costs more CPU time than a request."""
        connection = vars(self.idle).pop("connection", None)
        # An idle socket is readable only if the server has closed it.
        if not connection or not connection.sock or select.select([connection.sock], [], [], 0)[0]:
            connection = self.connect()
        connection.request(method, path, body and json.dumps(body), {
            "Authorization": "Bearer " + self.token,
            "Content-Type": MERGE if method == "PATCH" else "application/json"})
        response = connection.getresponse()
        result = response.status, response.read()
        self.idle.connection = connection
        return result

    def items(self, path):
        return json.loads(self.request("GET", path)[1]).get("items", [])  # none after an error


def path_of(one, plural):
    return "/api/v1/namespaces/%s/%s/%s" % (one["metadata"]["namespace"], plural,
                                            one["metadata"]["name"])


class Nodes(threading.Thread):
    """Does what kubelets and a driver for volumes would do. A later round repeats what fails."""

    def __init__(self, plane):
        super().__init__(daemon=True)
        self.plane = plane
        self.ends = threading.Event()

    def stop(self):
        self.ends.set()
        if self.is_alive():
            self.join()

    def run(self):
        room = {"cpu": "64", "memory": "256Gi", "pods": "110"}
        for name in NODES:
            self.plane.request("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
                "status": {"capacity": room, "conditions": [{"type": "Ready", "status": "True"}]}})
        self.plane.request("POST", "/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "disks",
                         "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "example.com/disks", "allowVolumeExpansion": True})
        while not self.ends.wait(0.3):
            for claim in self.plane.items("/api/v1/persistentvolumeclaims"):
                self.serve_claim(claim)
            for pod in self.plane.items("/api/v1/pods"):
                self.serve_pod(pod)

    def serve_claim(self, claim):
        spec, metadata = claim["spec"], claim["metadata"]
        size = spec["resources"]["requests"]
        if claim["status"]["phase"] == "Pending":
            self.plane.request("POST", "/api/v1/persistentvolumes", {
                "metadata": {"name": metadata["uid"]},
                "spec": {"capacity": size, "accessModes": spec["accessModes"],
                         "storageClassName": "disks",
                         "csi": {"driver": "disks.example.com", "volumeHandle": metadata["uid"]},
                         "claimRef": {key: metadata[key] for key in ("namespace", "name", "uid")}}})
        elif claim["status"].get("capacity") != size:
            self.plane.request("PATCH", path_of(claim, "persistentvolumeclaims") + "/status",
                               {"status": {"capacity": size}})

    def serve_pod(self, pod):
        path, uid = path_of(pod, "pods"), pod["metadata"]["uid"]
        if "deletionTimestamp" in pod["metadata"]:
            self.plane.request("DELETE", path,
                               {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
        elif "nodeName" in pod["spec"] and pod["status"]["phase"] == "Pending":
            running = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
            status = running if pod["spec"]["restartPolicy"] == "Always" else {"phase": "Succeeded"}
            self.plane.request("PATCH", path + "/status",
                               {"metadata": {"uid": uid}, "status": status})
