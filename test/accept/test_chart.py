"""
What Helm makes of the chart, without a cluster: which values it refuses, what the others become,
and that every object has only fields that Kubernetes knows, with values of the right type.

Needs Helm, as chart.py says, and Go, which fetches the types of Kubernetes.
"""
# packages: git prometheus

import json
import os
import re
import shutil
import subprocess
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import libraries
from cluster import Environment, environment_of
from tap import case, expect, expect_equal, run

import yaml

import chart
from chart import BUCKET, CHART, EVERYTHING, MANIFESTS, ROOT, find, objects, pod_of, template

MODULES = ("k8s.io/api@v0.31.3", "k8s.io/apimachinery@v0.31.3",
           "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring@v0.78.2")

MONITORED = {**EVERYTHING, "monitoring": {"servers": True, "alerts": True, "dashboard": True}}
WITH_WITNESS = {**MONITORED, "replicas": 2,
                "witness": {"enabled": True, "nodeSelector": {"size": "small"}}}
# Values that the released chart has too
RELEASED_VALUES = {
    "replicas": 5,
    "image": {"repository": "r", "tag": 1, "pullPolicy": "Always", "pullSecrets": [{"name": "r"}]},
    "storage": {"size": "1Ti", "class": "fast"},
    "resources": {"limits": {"memory": "2Gi"}},
    "options": {"log-format": "json", "LOG_LEVEL": "warn"},
    "tls": {"secret": "tls", "mode": "allow", "certificate": "$(POD_NAME).pem",
            "key": "$(POD_NAME)-key.pem", "authority": "ca.pem"},
    "users": {"secret": "users"},
    "backup": {"enabled": True, "schedule": "0 3 * * *", "keep": 7, "size": "1Gi", "class": "slow",
               "claim": "elsewhere"},
    "monitoring": {"servers": True, "alerts": True, "labels": {"release": "prometheus"},
                   "endpoint": {"interval": "15s"}},
    "priorityClass": "high", "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"operator": "Exists"}], "annotations": {"a": "b"},
}
CHOICES = (
    {}, MONITORED, WITH_WITNESS, RELEASED_VALUES, {"backup": BUCKET},
    {"backup": {**BUCKET, "endpoint": "https://minio:9000", "credentialsKey": "credentials",
                "authorityKey": "ca.crt", "extraEnv": [{"name": "A", "value": 1}]},
     "extraContainers": [{"name": "a"}], "initContainers": [{"name": "b"}],
     "serviceAccountName": "kvapp", "storage": {"class": "-", "annotations": {"a": True}},
     "service": {"type": "LoadBalancer", "spec": {"loadBalancerSourceRanges": ["10.0.0.0/8"]}}},
)


def pods(values, *words):
    """The pods of all objects, by their components."""
    return {pod["metadata"]["labels"]["app.kubernetes.io/component"]: pod
            for pod in map(pod_of, objects(values, *words)) if pod}


def variables(pod):
    return {one["name"]: one.get("value") for one in pod["spec"]["containers"][0]["env"]}


def without_comments(text):
    return [line for line in text.splitlines() if line and not line.startswith("#")]


@case(timeout=60)
def helm_finds_no_fault_in_the_chart(_env):
    for values in CHOICES:
        found = chart.helm("lint", "--strict", "--kube-version", "1.31.0", CHART, values=values)
        expect("0 chart(s) failed" in found, "lint", found)


@case()
def the_plain_manifests_are_those_of_the_chart(_env):
    with open(MANIFESTS, encoding="utf-8") as file:
        text = file.read()
    rendered = template({"users": {"generateSecret": False}}, "--skip-tests")
    expect_equal(without_comments(text), without_comments(rendered),
                 "deploy/kubernetes.yaml, which ./dev manifests writes")
    expect("kind: Secret" not in text, "it has no password")


@case()
def the_chart_knows_every_option(env):
    helps = b"".join(env.run(command, "--help").stdout for command in ("server", "client"))
    names = set(re.findall(r"\$kvapp-([\w-]+)", helps.decode().lower().replace("_", "-")))
    with open(os.path.join(CHART, "files", "options.txt"), encoding="ascii") as file:
        expect_equal(names ^ set(file.read().split()), set(), "what differs in files/options.txt")


@case()
def cluster_wide_settings_reach_the_servers_and_the_password_also_the_clients(_env):
    found = pods({"backup": {"enabled": True}, "options": {
        "maxmemory-policy": "allkeys-lru", "changes-stream": "", "requirepass": "secret"}})
    expect_equal([variables(found["server"]).get("KVAPP_" + name) for name in (
        "MAXMEMORY_POLICY", "CHANGES_STREAM", "REQUIREPASS")], ["allkeys-lru", '""', "secret"])
    for component, pod in found.items():
        expect_equal(variables(pod).get("KVAPP_PASSWORD"), "secret", component)


@case()
def a_password_is_generated_unless_one_is_given(env: Environment) -> None:
    # `helm template` does not print the notes, so a copy of the chart wraps them in an object.
    copy = shutil.copytree(CHART, os.path.join(env.folder, "chart"))
    with open(os.path.join(copy, "templates", "notes.yaml"), "w", encoding="ascii") as file:
        file.write('notes: {{ include (print .Template.BasePath "/NOTES.txt") . | quote }}')
    expect("kvapp config password" in template({}, chart=copy), "the notes say how to read it")
    first, second = (find(objects({}), "Secret")["data"] for _ in range(2))
    expect(first != second, "it is random")
    for values in ({"users": {"secret": "users"}}, {"options": {"requirepass-file": "/a"}},
                   {"options": {"protected-mode": False}}):
        found = template(values, chart=copy)
        expect("kvapp-password" not in found and "config password" not in found, "none", values)


@case()
def only_the_backup_pods_get_the_service_account_with_a_role(_env: object) -> None:
    found = pods({"serviceAccountName": "usual", "backup": {
        "enabled": True, "bucket": "s3://a", "serviceAccountName": "role", "kmsKey": "alias/a"}})
    for component, pod in found.items():
        is_backup = component.startswith("backup")
        expect_equal(pod["spec"]["serviceAccountName"], "role" if is_backup else "usual", component)
    expect_equal({name: value for name, value in variables(found["backup"]).items()
                  if name.startswith("AWS_")}, {"AWS_S3_SSE_KMS_KEY_ID": "alias/a"})


@case(timeout=60)
def wrong_values_are_refused_by_their_names(_env):
    for wrong, name in (("replicaCount=5", "replicaCount"), ("replicas=10", "replicas"),
                        ("users.existingSecret=a", "existingSecret"), ("tls.mode=on", "mode"),
                        ("resources.limit.memory=1Gi", "limit"), ("storage.size=20GB", "size"),
                        ("storage.size=20", "size"), ("backup.every=hourly", "every"),
                        ("options.tls-client=required", "tls-client"),
                        ("options.http-port=80", "http-port"), ("ingress.enabled=true", "host"),
                        ("backup.enabled=true,backup.bucket=s3://a", "backup.secret"),
                        ("backup.enabled=true,backup.secret=a", "backup.bucket"),
                        ("backup.logEvery=often", "logEvery"),
                        ("backup.enabled=true,backup.logEvery=10s,backup.schedule=@daily",
                         "backup.logEvery"),
                        ("options.witness=true", "witness.enabled"),
                        ("witness.enabled=true,replicas=1", "replicas"),
                        ("preStopSeconds=25", "terminationGracePeriodSeconds")):
        done = chart.try_helm("template", "--kube-version", "1.31.0", "--set", wrong, CHART)
        expect(done.returncode != 0 and name in done.stderr, wrong, done.stderr)


@case(timeout=60)
def any_group_of_values_may_be_missing(_env):
    with open(os.path.join(CHART, "values.yaml"), encoding="utf-8") as file:
        defaults = yaml.safe_load(file)

    def rendered(values):
        return re.sub(r'password: ".*"', "password: random", template(values))

    usual = rendered({})
    for name in defaults.keys() - {"replicas", "resources"}:
        expect_equal(rendered({name: None}), usual, "the objects without " + name)


@case()
def numbers_and_truth_values_stay_as_they_were_written(_env):
    found = pods({
        "image": {"tag": 20261225}, "backup": {"enabled": True, "keep": 1000000},
        "options": {"snapshot-bytes": 134217728, "enable-debug-command": True, "tls": False,
                    "client-timeout": 0, "audit-keys": ["a:", "b:"], "audit": None},
        "annotations": {"port": 10080, "inject": False}, "nodeSelector": {"ssd": True}})
    server = found["server"]
    expect_equal([variables(server).get("KVAPP_" + name) for name in (
        "SNAPSHOT_BYTES", "ENABLE_DEBUG_COMMAND", "TLS", "CLIENT_TIMEOUT", "AUDIT_KEYS", "AUDIT")],
        ["134217728", "yes", "off", "0", "a:,b:", None], "options")
    expect_equal(server["spec"]["containers"][0]["image"], "kvapp:20261225")
    expect_equal(server["metadata"]["annotations"], {"port": "10080", "inject": "false"})
    expect_equal(server["spec"]["nodeSelector"], {"ssd": "true"})
    expect("1000000" in found["backup"]["spec"]["containers"][0]["args"], "--keep")


@case()
def only_the_backup_pod_archives_the_log_and_only_on_request(_env: object) -> None:
    def arguments(component: str, **backup: str) -> str:
        pod = pods({"backup": {"enabled": True, **backup}})[component]
        return " ".join(pod["spec"]["containers"][0]["args"])

    expect("--log-every 10s --every 1h" in arguments("backup", logEvery="10s"), "the pod")
    expect("--log-every" not in arguments("backup-job", logEvery="10s"), "the job")
    expect("--log-every" not in arguments("backup"), "the default")


@case()
def servers_know_the_names_of_their_pod_and_services(_env):
    server = pods({"clusterDomain": "corp.example", "options": {"http-names": ["a.example", "b"]}})
    names = re.split(r",\s*", variables(server["server"])["KVAPP_HTTP_NAMES"])
    hosts = ("$(POD_NAME).kvapp-members", "kvapp-members", "kvapp")
    ends = ("", ".$(NAMESPACE)", ".$(NAMESPACE).svc", ".$(NAMESPACE).svc.corp.example")
    expect_equal(set(names), {"$(POD_NAME)", "a.example", "b"}
                 | {host + end for host in hosts for end in ends}, "the names")


@case()
def long_names_that_differ_at_their_end_still_differ(_env):
    names = [{one["metadata"]["name"] for one in objects(MONITORED, release="x" * 52 + end)}
             for end in "ab"]
    expect_equal(names[0] & names[1], set(), "names of both releases")
    expect(max(map(len, names[0])) <= 63, "names are short enough", names[0])


@case()
def values_of_the_released_chart_give_the_same_names_and_immutable_fields(env):
    def fixed(path):
        found = objects(RELEASED_VALUES, release="x" * 39, chart=path)
        servers = find(found, "StatefulSet")["spec"]
        claim = servers["volumeClaimTemplates"][0]
        return (sorted((one["kind"], one["metadata"]["name"]) for one in found
                       if one["kind"] not in ("Job", "Pod", "Secret", "ConfigMap")),
                [servers[name] for name in ("selector", "serviceName", "podManagementPolicy")],
                claim["metadata"], claim["spec"], find(found, "CronJob")["spec"]["schedule"])

    expect_equal(fixed(CHART), fixed(chart.released_chart(env.folder)))


@case()
def common_labels_and_annotations_are_on_every_object_and_pod(_env):
    found = objects(MONITORED)
    for one in found + [pod for pod in map(pod_of, found) if pod]:
        metadata = one["metadata"]
        expect_equal((metadata["labels"]["team"], metadata["annotations"]["owner"]), ("7", "shop"))


@case()
def every_pod_can_be_kept_out_of_a_service_mesh(_env):
    out = {"annotations": {"linkerd.io/inject": "disabled"}}
    found = pods({"users": {"secret": "users", **out}, "backup": {"enabled": True, **out}, **out})
    expect_equal({name: pod["metadata"]["annotations"].get("linkerd.io/inject")
                  for name, pod in found.items()},
                 dict.fromkeys(("server", "users", "found", "backup", "backup-job", "test"),
                               "disabled"))


@case()
def security_contexts_follow_openshift_and_the_values(_env):
    for pod in pods(EVERYTHING, "--api-versions", "security.openshift.io/v1").values():
        expect_equal(sorted(pod["spec"]["securityContext"]),
                     ["fsGroupChangePolicy", "runAsNonRoot", "seccompProfile"])
    for pod in pods({**EVERYTHING, "podSecurityContext": {"runAsGroup": 0},
                     "securityContext": {"readOnlyRootFilesystem": False}}).values():
        own, container = pod["spec"]["securityContext"], pod["spec"]["containers"][0]
        expect_equal((own["runAsUser"], own["runAsGroup"]), (65532, 0))
        expect_equal(container["securityContext"]["readOnlyRootFilesystem"], False)


@case()
def only_a_kubernetes_that_can_sleep_gets_a_pre_stop_hook(_env):
    for version, hook in (("1.29.9", None), ("v1.30.0-eks-1", {"sleep": {"seconds": 5}})):
        container = pods({}, "--kube-version", version)["server"]["spec"]["containers"][0]
        expect_equal(container.get("lifecycle", {}).get("preStop"), hook, version)


@case()
def prometheus_gets_what_the_servers_ask_for(_env):
    def endpoint(**more):
        values = {**EVERYTHING, "monitoring": {"servers": True, "endpoint": more}}
        found = objects(values, "--namespace", "shop")
        return find(found, "ServiceMonitor")["spec"]["endpoints"][0]

    def file(key):
        return {"name": "kvapp-tls", "key": key}

    expect_equal(endpoint()["tlsConfig"], {
        "ca": {"secret": file("ca.crt")}, "serverName": "kvapp-0.kvapp-members.shop.svc",
        "cert": {"secret": file("tls.crt")}, "keySecret": file("tls.key")})
    expect_equal(endpoint()["basicAuth"]["password"], {"name": "kvapp-users", "key": "password"})
    own = endpoint(tlsConfig={"caFile": "/ca"}, relabelings=[{"targetLabel": "team"}])
    expect_equal(own["tlsConfig"], {"caFile": "/ca"})
    expect_equal([one["targetLabel"] for one in own["relabelings"]], ["cluster", "team"])


@case()
def an_alert_fires_if_prometheus_never_finds_the_release(env):
    def fires(namespace, count):
        return {"interval": "1m",
                "input_series": [{"series": 'up{job="kvapp", namespace="%s", cluster="kvapp"}'
                                            % namespace, "values": "1x30"}],
                "promql_expr_test": [{
                    "expr": 'count(ALERTS{alertname="KvappNotScraped", alertstate="firing"})',
                    "eval_time": "20m", "exp_samples": [{"labels": "{}", "value": 1}] * count}]}

    rules = find(objects(MONITORED, "--namespace", "shop"), "PrometheusRule")["spec"]
    tests = {"rule_files": ["rules.yml"], "tests": [fires("shop", 0), fires("other", 1)]}
    for name, content in (("rules.yml", rules), ("tests.yml", tests)):
        with open(os.path.join(env.folder, name), "w", encoding="utf-8") as file:
            json.dump(content, file)
    done = subprocess.run(["promtool", "test", "rules", "tests.yml"], cwd=env.folder,
                          capture_output=True, check=False)
    expect_equal(done.returncode, 0, "status of promtool, which said %r" % done.stderr)


@case()
def all_pods_keep_to_the_chosen_nodes_and_servers_still_avoid_each_other(_env):
    nodes = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "preference": {}}]}
    found = pods({**EVERYTHING, "affinity": {"nodeAffinity": nodes}})
    expect_equal([pod["spec"]["affinity"]["nodeAffinity"] for pod in found.values()], [nodes] * 6)
    expect("podAntiAffinity" in found["server"]["spec"]["affinity"], "the servers' own affinity")


@case()
def the_witness_has_its_own_resources_and_shares_the_servers_policies(_env: object) -> None:
    def settings(pod: Any) -> tuple[object, ...]:
        return (variables(pod).get("KVAPP_WITNESS"), pod["spec"].get("nodeSelector"),
                pod["spec"]["containers"][0]["resources"]["limits"])

    found, both = objects(WITH_WITNESS), pods(WITH_WITNESS)
    expect_equal(settings(both["server"]), (None, None, {"cpu": 1, "memory": "1Gi"}))
    expect_equal(settings(both["witness"]),
                 ("yes", {"size": "small"}, {"cpu": 1, "memory": "128Mi"}))
    policy = find(found, "NetworkPolicy")["spec"]
    for selector in (policy["podSelector"], policy["ingress"][0]["from"][0]["podSelector"],
                     both["witness"]["spec"]["topologySpreadConstraints"][0]["labelSelector"]):
        expect_equal(selector["matchExpressions"][0]["values"], ["server", "witness"])
    rule = find(found, "ServiceMonitor")["spec"]["endpoints"][0]["relabelings"][-1]
    expect_equal((rule["action"], rule["regex"]), ("drop", "witness"), "it is not scraped")


@case(timeout=600)
def kubernetes_knows_every_field(env):
    libraries.need("go")
    folder = os.path.join(env.folder, "check")
    os.mkdir(folder)
    shutil.copy(os.path.join(ROOT, "test", "accept", "check_manifests.go"),
                os.path.join(folder, "main.go"))
    variables = environment_of(GOFLAGS="-mod=mod")
    for words in (("mod", "init", "check"), ("get",) + MODULES, ("build", "-o", "check", ".")):
        done = subprocess.run(["go"] + list(words), cwd=folder, capture_output=True, check=False,
                              env=variables)
        expect(done.returncode == 0, "go " + words[0], done.stderr)
    for values in CHOICES:
        done = subprocess.run([os.path.join(folder, "check")], input=template(values).encode(),
                              capture_output=True, check=False)
        expect_equal((done.returncode, done.stdout.decode()), (0, ""), "what is wrong")
    wrong = "apiVersion: v1\nkind: Service\nspec:\n  prots: []\n"
    done = subprocess.run([os.path.join(folder, "check")], input=wrong.encode(),
                          capture_output=True, check=False)
    expect(done.returncode == 1 and b"prots" in done.stdout, "a wrong field is found", done.stdout)


if __name__ == "__main__":
    run()
