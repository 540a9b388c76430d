"""A Kubernetes namespace on the control plane of control_plane.py, with kubectl and Helm."""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from control_plane import ControlPlane
from tap import expect_equal, wait_until

import chart
from chart import from_manual

PATIENCE = 120  # seconds for a controller
QUOTA = "requests.cpu=8,requests.memory=8Gi,limits.cpu=16,limits.memory=16Gi"
KINDS = "statefulsets,deployments,cronjobs,jobs,services,ingresses,networkpolicies,pdb,pods"
AT_END = contextlib.ExitStack()


class Namespace:
    """A new one, with the secrets that the values name. The first one starts Kubernetes."""

    plane = None

    def __init__(self, name, quota=QUOTA):
        if Namespace.plane is None:
            folder = AT_END.enter_context(tempfile.TemporaryDirectory(prefix="kvapp-test-"))
            Namespace.plane = AT_END.enter_context(ControlPlane(folder))
        self.name = name
        if name != "default":
            self.kubectl("create", "namespace", name)
        self.kubectl("label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted",
                     "pod-security.kubernetes.io/warn=restricted")
        self.kubectl("create", "quota", "all", "--hard", quota)
        self.set_secret("kvapp-users", password="first", commands="")
        self.set_secret("bucket", AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="first")
        self.wait(lambda: self.all("serviceaccounts") and self.all("resourcequotas")[0]["status"],
                  "the controllers know the namespace")

    def kubectl(self, *words, stdin=None):
        """What it printed. It must not even warn."""
        done = subprocess.run(["kubectl", "--namespace", self.name, "--cache-dir",
                               self.plane.folder, *words], input=stdin, capture_output=True,
                              text=True, check=False, env=self.plane.environment)
        expect_equal((done.returncode, done.stderr), (0, ""),
                     "kubectl %s, which printed %r" % (words[0], done.stdout))
        return done.stdout

    def helm(self, *words, call=chart.helm, **more):
        return call("--namespace", self.name, *words, kubeconfig=self.plane.kubeconfig, **more)

    def all(self, plural, group="api"):
        return self.plane.items("/%s/v1/namespaces/%s/%s" % (group, self.name, plural))

    def wait(self, condition, what):
        try:
            wait_until(lambda: condition() or time.sleep(0.3), PATIENCE, what)
        except AssertionError:
            for line in self.kubectl("get", KINDS + ",pvc,events").splitlines():
                print("# " + line)
            raise

    def set_secret(self, name, **files):
        self.apply(json.dumps({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
                               "stringData": files}))

    def apply(self, manifests):
        self.kubectl("apply", "--server-side", "--filename", "-", stdin=manifests)

    def pods(self, component):
        """Those that exist, by their ids."""
        return {pod["metadata"]["uid"]: pod for pod in self.all("pods")
                if pod["metadata"]["labels"].get("app.kubernetes.io/component") == component}

    def refusals(self):
        # Controllers also report a conflict, or a pod that still exists, and then try again.
        return [event["message"] for event in self.all("events")
                if event["reason"] == "FailedCreate"
                and any(word in event["message"] for word in ("forbidden", "invalid"))]

    def is_settled(self):
        expect_equal(self.refusals(), [], "what Kubernetes refused")
        for one in self.all("statefulsets", "apis/apps") + self.all("deployments", "apis/apps"):
            status = one["status"]
            if status.get("observedGeneration") != one["metadata"]["generation"] or any(
                    status.get(count) != one["spec"]["replicas"]
                    for count in ("replicas", "updatedReplicas", "readyReplicas")):
                return False
        return all(job["status"].get("succeeded") for job in self.all("jobs", "apis/batch"))

    def settle(self, servers):
        """Waits until all pods are as the objects say. Returns the ids of the servers' pods."""
        self.wait(self.is_settled, "all pods are up to date")
        pods = self.pods("server")
        expect_equal(len({pod["spec"]["nodeName"] for pod in pods.values()}), servers,
                     "nodes that have a server")
        return set(pods)

    def claims(self):
        return {claim["metadata"]["name"]: claim["status"]["capacity"]["storage"]
                for claim in self.all("persistentvolumeclaims")}

    def enlarge_claims(self):
        """By the commands of the manual."""
        commands = from_manual(r"### Larger volumes\n.*?\n\n(    \$ .*?)    \$ helm")
        here = 'kubectl() { command kubectl -n %s --cache-dir %s "$@"; }\n' % (
            self.name, self.plane.folder)
        subprocess.run(["bash", "-ec", here + commands.replace("$ ", "")], check=True,
                       stdout=subprocess.DEVNULL, env=self.plane.environment)
