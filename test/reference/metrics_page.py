"""
docs/reference/metrics.md, from /metrics of a leader. Some metrics appear only while a feature is in
use, so the names in the source are checked too: none can be missing from the page.
"""

import dataclasses
import pathlib
import re
import time
import urllib.request

import markdown
import resp
from certificates import Authority
from cluster import HOST, Cluster, Environment, Server
from sharded_cluster import Shards

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "src"
TABLES = ("server/metrics/table.c", "*/statistics.c")
# The page lists the values of these labels. Those of other labels depend on the cluster.
ENUMERATED_LABELS = ("event", "of", "phase", "problem", "protocol", "result")

INTRODUCTION = """\
Each server exports these metrics in the Prometheus text format at `/metrics` on its
[HTTP port](http.md). [Monitoring](../MONITORING.md) explains how to scrape them.

Counters start at zero when the process starts. A server omits a metric that has no value: while it
loads its data, or if the feature is not in use, such as TLS or backups. Descriptions that start
with "Leader" apply only to the leader."""

ETCD_INTRODUCTION = """\
These are for dashboards and alerts that were written for etcd. A server exports them if it has
`--etcd-port` or has served an etcd client."""

SECTIONS = (("kvapp metrics", ("kvapp_",), ""), ("Process metrics", ("process_",), ""),
            ("etcd-compatible metrics", ("etcd_", "grpc_"), ETCD_INTRODUCTION))

# Details that are too long for a HELP line. They follow it in the table.
NOTES = {
    "kvapp_request_duration_seconds":
        "A missing key is not an error. A native request is counted by the server that executes "
        "it, not by one that redirects it. Streaming etcd calls have no duration.",
    "kvapp_write_phase_duration_seconds":
        "A batch waits in the `queue`, then for the leader's `disk` and for `replication` to a "
        "majority, and is then applied.",
    "kvapp_key_hits_total":
        "Hits and misses are counted by the server that executes the command. Reads in scripts are "
        "not counted.",
    "kvapp_shard_up":
        "The label `of_shard` names the shard that a series describes. The scrape configuration "
        "adds `shard`, which is that of the server.",
    "grpc_server_started_total":
        "Subtract the handled calls to get the open ones, such as watch streams.",
    "etcd_server_proposals_committed_total": "One entry may contain many writes.",
    "etcd_disk_backend_commit_duration_seconds":
        "The state is in memory, so there is no commit to disk.",
}


@dataclasses.dataclass
class Metric:
    description: str
    type: str
    labels: dict[str, set[str]]
    has_series: bool


def start_cluster(env: Environment) -> Cluster:
    """Starts two data members and a witness, with the options that some metrics need."""
    authority = Authority(env.folder)
    cluster = env.witness_cluster(start=False, arguments=[
        "--memory-max", "1G",
        "--tls", "allow", "--tls-cert", authority.sign("server"), "--tls-ca", authority.path])
    for server in cluster.servers:
        server.arguments += ["--etcd-port", str(env.ports.take())]
    cluster.start()
    cluster.wait_settled()
    return cluster


def fetch(address: str, path: str, body: bytes | None = None) -> str:
    with urllib.request.urlopen("http://%s%s" % (address, path), body, timeout=20) as reply:
        return reply.read().decode()


def use_features(env: Environment, cluster: Cluster, leader: Server) -> None:
    """Sends the requests that some metrics need."""
    env.client(cluster, "put", "planet", "earth")
    with resp.Connection(leader.client_address) as connection:
        connection.ask("INCR", "planet")
        connection.ask("KV.BACKUP", "DONE", "directory", "3600000", "program", "0", "host")
        connection.ask("KV.BACKUP", "ARCHIVE", "directory", 7, 10000, 1, 1, 1, 1, 1, 2 ** 62)
    etcd_port = leader.arguments[leader.arguments.index("--etcd-port") + 1]
    fetch("%s:%s" % (HOST, etcd_port), "/v3/kv/put", b'{"key": "YQ=="}')


def parse(page: str) -> dict[str, Metric]:
    metrics = {}
    family = r"^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)\n((?:\w.*\n)*)"
    for name, description, kind, series in re.findall(family, page, re.MULTILINE):
        metrics[name] = Metric(description, kind, {}, has_series=bool(series))
        for label, value in re.findall(r'(\w+)="([^"]*)"', series):
            if label != "le":
                metrics[name].labels.setdefault(label, set()).add(value)
    return metrics


def missing_from(metrics: dict[str, Metric], wanted: set[str]) -> list[str]:
    found = {name for name, metric in metrics.items() if metric.has_series}
    labels = {label for metric in metrics.values() for label in metric.labels}
    return sorted((wanted | set(metrics)) - found - labels)


def names_in_source() -> set[str]:
    """The metrics of the core's and the features' rows, in which a type follows the name."""
    names = set()
    for pattern in TABLES:
        source = "".join(path.read_text(encoding="utf-8") for path in SOURCES.glob(pattern))
        found = re.findall(r'"(\w+)",\s+[A-Z]+,', source)
        assert found, "src/%s has no rows" % pattern
        names.update(found)
    return names


def add_metrics_of_shards(metrics: dict[str, Metric], server: Server) -> None:
    of_shard = parse(fetch(server.http_address, "/metrics"))
    metrics.update({name: metric for name, metric in of_shard.items()
                    if name.startswith("kvapp_shard") or name == "kvapp_problem"})


def all_metrics(env: Environment, cluster: Cluster) -> dict[str, Metric]:
    wanted = names_in_source() | set(NOTES)
    shards = Shards(env, 2, arguments=["--memory-max", "1G"]).start()
    deadline = time.monotonic() + 20
    while True:
        leader = cluster.wait_leader()
        use_features(env, cluster, leader)
        metrics = parse(fetch(leader.http_address, "/metrics"))
        add_metrics_of_shards(metrics, shards.servers[0])
        missing = missing_from(metrics, wanted)
        if not missing:
            return metrics
        if time.monotonic() > deadline:
            raise AssertionError("the leader does not export %s: use the feature in start_cluster "
                                 "or use_features of %s" % (", ".join(missing), __file__))
        time.sleep(0.5)


def row(name: str, metric: Metric) -> list[str]:
    labels = [markdown.code(label) + (" (%s)" % markdown.code_list(sorted(values))
                                      if label in ENUMERATED_LABELS else "")
              for label, values in metric.labels.items()]
    description = " ".join(filter(None, [markdown.escape(metric.description), NOTES.get(name)]))
    return [markdown.code(name), metric.type, ", ".join(labels), description]


def generate(env: Environment, cluster: Cluster) -> str:
    metrics = all_metrics(env, cluster)
    blocks = [INTRODUCTION]
    for heading, prefixes, introduction in SECTIONS:
        rows = [row(name, metrics.pop(name)) for name in list(metrics) if name.startswith(prefixes)]
        blocks += ["## " + heading, introduction,
                   markdown.table(["metric", "type", "labels", "description"], rows)]
    if metrics:
        raise AssertionError("SECTIONS in %s has no prefix for %s" % (__file__, ", ".join(metrics)))
    return markdown.page("Metrics", blocks)
