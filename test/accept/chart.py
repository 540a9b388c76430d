"""
Helm and the chart, for the tests beside this file. They need Helm 3.14 or later. If it is not in
PATH, conda installs it into build-helm.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import textwrap

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, "test", "lib"), os.path.join(ROOT, "test", "compat")]

import conda
import released
from cluster import environment_of
from tap import Skip, expect, expect_equal

import yaml

CHART = os.path.join(ROOT, "deploy", "chart")
MANIFESTS = os.path.join(ROOT, "deploy", "kubernetes.yaml")

# These values turn on all that needs no operator.
EVERYTHING = {
    "tls": {"secret": "kvapp-tls"},
    "users": {"secret": "kvapp-users"},
    "backup": {"enabled": True},
    "options": {"tls-clients": "required", "snapshot-bytes": 134217728},
    "resources": {"limits": {"cpu": 1}},
    "service": {"type": "NodePort", "annotations": {"a": 1}},
    "ipv6": True,
    "ingress": {"enabled": True, "host": "kvapp.example.com", "tlsSecret": "page"},
    "networkPolicy": {"enabled": True},
    "monitoring": {"dashboard": True},
    "commonLabels": {"team": 7},
    "commonAnnotations": {"owner": "shop"},
    "podLabels": {"mesh": False},
    "topologySpreadConstraints": [{"topologyKey": "kubernetes.io/hostname"}],
    "extraEnv": [{"name": "KVAPP_LISTEN", "value": "0.0.0.0:8080"}],
    "extraVolumes": [{"name": "audit", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "audit", "mountPath": "/audit"}],
}
BUCKET = {"enabled": True, "bucket": "s3://backups/kvapp", "secret": "bucket", "region": "eu"}


def find_helm() -> str:
    return shutil.which("helm") or conda.install("helm", "build-helm", "kubernetes-helm=3")


def try_helm(*words, values=None, kubeconfig="/nonexistent"):
    """Without a kubeconfig, Helm must only get commands that need no cluster."""
    program = find_helm()
    given = [] if values is None else ["--values", "-"]
    # Helm accepts a missing configuration directory, but not /dev/null.
    variables = environment_of(KUBECONFIG=kubeconfig, XDG_CONFIG_HOME="/nonexistent")
    return subprocess.run([program, *words, *given], input=json.dumps(values), capture_output=True,
                          text=True, check=False, env=variables)


def helm(*words, **more):
    """What Helm printed. It must not complain."""
    done = try_helm(*words, **more)
    expect_equal((done.returncode, done.stderr), (0, ""), "status and complaints of Helm")
    return done.stdout


def template(values, *words, release="kvapp", chart=CHART):
    return helm("template", "--kube-version", "1.31.0", *words, release, chart, values=values)


def objects(values, *words, **more):
    return [one for one in yaml.safe_load_all(template(values, *words, **more)) if one]


def find(found, kind):
    """The only object of this kind."""
    matching = [one for one in found if one["kind"] == kind]
    expect_equal(len(matching), 1, "objects of the kind " + kind)
    return matching[0]


def pod_of(one):
    """The pod that an object is or makes, or None."""
    if one["kind"] == "Pod":
        return one
    spec = one.get("spec", {})
    return spec.get("jobTemplate", one).get("spec", {}).get("template")


def released_chart(folder):
    """Unpacks the chart of the newest release there, and returns its path."""
    packed = subprocess.run(["git", "-C", ROOT, "archive", released.LAST, "deploy/chart"],
                            capture_output=True, check=False)
    if packed.returncode != 0:
        raise Skip("git does not have the release " + released.LAST)
    subprocess.run(["tar", "-x", "-C", folder], input=packed.stdout, check=True)
    return os.path.join(folder, "deploy", "chart")


def from_manual(pattern):
    """The first group of a pattern in docs/KUBERNETES.md, without its indentation."""
    with open(os.path.join(ROOT, "docs", "KUBERNETES.md"), encoding="utf-8") as file:
        found = re.search(pattern, file.read(), re.DOTALL)
    expect(found, "the manual has", pattern)
    return textwrap.dedent(found[1])
