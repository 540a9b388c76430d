"""
Prometheus scrapes three servers and evaluates monitoring/kvapp.rules.yml: each alert fires when its
cause is there, and ends when the cause is gone. alerts.yml tests how long that takes in reality;
here the alerts wait for seconds instead of minutes.
"""
# packages: prometheus

import contextlib
import json
import os
import random
import re
import subprocess
import sys
import time
import types
import urllib.parse
import urllib.request

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

import native
import resp
from cluster import HOST, die_with_parent
from sharded_cluster import Shards
from small_disk import fill, make_room, small_disks
from tap import case, expect, expect_equal, run, wait_until

MONITORING = os.path.join(ROOT, "monitoring")
RULES = os.path.join(MONITORING, "kvapp.rules.yml")
DASHBOARD = os.path.join(MONITORING, "kvapp-dashboard.json")
# Seconds for an alert to fire or to end: scrapes, evaluations and the shortened waiting time.
PATIENCE = 30
CONFIGURATION = """
global: {scrape_interval: 1s, scrape_timeout: 900ms, evaluation_interval: 1s}
rule_files: [rules.yml]
scrape_configs:
  - job_name: kvapp
    static_configs: %s
"""


def promtool(*words, page=None):
    """Gives all that it printed; it must succeed."""
    done = subprocess.run(["promtool"] + list(words), input=page, cwd=ROOT, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    expect_equal(done.returncode, 0, "promtool's exit status, which printed %r" % done.stdout)
    return done.stdout.decode()


def read_page(address, path):
    with urllib.request.urlopen("http://%s%s" % (address, path), timeout=5) as answer:
        return answer.read()


def impatient_rules():
    """
    The rules, with seconds in place of minutes until an alert fires. Those about rates keep their
    time: the disk of a busy test machine may be slow indeed.
    """
    with open(RULES, encoding="utf-8") as file:
        rules = file.read().split("\n\n")
    return "\n\n".join(rule if "rate(" in rule else re.sub(r"for: \d+m\n", "for: 3s\n", rule)
                       for rule in rules)


class Prometheus:
    """A Prometheus of its own for one cluster, or for all shards of one."""

    def __init__(self, env, *clusters):
        groups = [{"targets": [server.http_address for server in cluster.servers],
                   "labels": {"cluster": "main", "shard": str(number) if clusters[1:] else ""}}
                  for number, cluster in enumerate(clusters)]
        folder = os.path.join(env.folder, "prometheus")
        os.mkdir(folder)
        with open(os.path.join(folder, "rules.yml"), "w", encoding="utf-8") as file:
            file.write(impatient_rules())
        path = os.path.join(folder, "prometheus.yml")
        with open(path, "w", encoding="utf-8") as file:
            file.write(CONFIGURATION % json.dumps(groups))
        self.address = "%s:%d" % (HOST, env.ports.take())
        with open(os.path.join(folder, "log"), "wb") as log:
            self.process = subprocess.Popen(
                ["prometheus", "--config.file", path, "--storage.tsdb.path",
                 os.path.join(folder, "data"), "--web.listen-address", self.address],
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT,
                preexec_fn=die_with_parent)

    def ask(self, path, **parameters):
        answer = read_page(self.address, "/api/v1/%s?%s" % (
            path, urllib.parse.urlencode(parameters)))
        return json.loads(answer)["data"]

    def query(self, expression):
        return self.ask("query", query=expression)["result"]

    def has_scraped(self, cluster):
        try:
            return len(self.query('up{job="kvapp"} == 1')) == len(cluster.running)
        except OSError:
            return False

    def firing(self):
        """The names of the alerts that fire; their texts must have been made without an error."""
        alerts = [alert for alert in self.ask("alerts")["alerts"] if alert["state"] == "firing"]
        for alert in alerts:
            for text in alert["annotations"].values():
                expect("<error" not in text and "<no value>" not in text, "a text:", text)
        return {alert["labels"]["alertname"] for alert in alerts}

    def wait_firing(self, *names):
        """Until exactly these alerts fire."""
        wait_until(lambda: self.firing() == set(names), PATIENCE,
                   "exactly %r fire; now: %r" % (names, self.firing()))

    def stop(self):
        self.process.terminate()
        self.process.wait(20)


@contextlib.contextmanager
def watched(env, cluster):
    """Prometheus, once it has found all servers."""
    cluster.wait_settled()
    prometheus = Prometheus(env, cluster)
    try:
        wait_until(lambda: prometheus.has_scraped(cluster), 20, "a scrape of every server")
        yield prometheus
    finally:
        prometheus.stop()


@case(timeout=30)
def rules_and_the_example_are_valid_and_alerts_fire_after_the_right_time(_env):
    promtool("check", "rules", RULES)
    promtool("check", "config", os.path.join(MONITORING, "prometheus.yml"))
    promtool("test", "rules", os.path.join("test", "accept", "alerts.yml"))


@case(timeout=30)
def promtool_finds_nothing_wrong_with_the_metrics_of_any_server(env):
    cluster = env.cluster()
    with cluster.client() as client:
        client.put(b"planet", b"earth")
    for server in cluster.servers:
        page = read_page(server.http_address, "/metrics")
        expect_equal(promtool("check", "metrics", page=page), "", "what promtool says")


def dashboard_queries() -> list[tuple[str, str]]:
    """The title of the panel and the expression of each query, with every variable set to All."""
    with open(DASHBOARD, encoding="utf-8") as file:
        panels = json.load(file)["panels"]
    return [(panel["title"], re.sub(r"\$(namespace|cluster|shard|instance)", ".*",
                                    target["expr"].replace("$__rate_interval", "5s")))
            for panel in panels for target in panel.get("targets", [])]


@case(timeout=120)
def the_dashboard_adds_up_shards_and_alerts_name_the_one_that_is_down(env):
    def values(title):
        query = next(query for name, query in dashboard_queries() if name == title)
        return sorted(series["value"][1] for series in prometheus.query(query))

    shards = Shards(env, 2).start()
    for key in (shards.key_of(0), shards.key_of(1), shards.key_of(1, "other")):
        shards.ask_owner("SET", key, "value")
    prometheus = Prometheus(env, *shards.clusters)
    try:
        both = types.SimpleNamespace(running=shards.servers)
        wait_until(lambda: prometheus.has_scraped(both), PATIENCE, "a scrape of every server")
        wait_until(lambda: values("Keys by shard") == ["1", "2"], PATIENCE, "the keys")
        expect_equal((values("Keys"), values("Shards that serve")), (["3"], ["1", "1"]))
        for _, query in dashboard_queries():
            prometheus.query(query)  # It fails if the series of two shards collide.
        promtool("check", "metrics", page=read_page(shards.servers[0].http_address, "/metrics"))
        shards.servers[1].kill()
        prometheus.wait_firing("KvappNoLeader", "KvappServerDown", "KvappShardUnreachable")
        expect_equal([series["metric"]["shard"]
                      for series in prometheus.query('ALERTS{alertname="KvappNoLeader"}')], ["1"])
    finally:
        prometheus.stop()


@case(timeout=60)
def the_dashboard_shows_a_healthy_cluster_and_no_alert_fires(env):
    cluster = env.cluster(arguments=["--memory-max", "1G"])
    env.client(cluster, "--keyspace", "etcd", "put", "key", "value")
    load = env.writers(cluster, count=2, rate=100)
    queries = [query for _, query in dashboard_queries() if "kvapp_shard_" not in query]
    with watched(env, cluster) as prometheus:
        # One request that fails, for the graph of these.
        resp.ask(cluster.servers[0].client_address, "INCR", "w0-000001")
        for query in queries:
            wait_until(lambda query=query: prometheus.query(query), 10, query)
        # Longer than the shortened time after which alerts fire.
        time.sleep(5)
        expect_equal(prometheus.firing(), set(), "alerts about a healthy cluster")
    load.stop()


@case(timeout=60)
def an_alert_says_that_a_server_was_killed(env):
    cluster = env.cluster()
    with watched(env, cluster) as prometheus:
        killed = cluster.wait_leader()
        killed.kill()
        prometheus.wait_firing("KvappServerDown")
        killed.start()
        prometheus.wait_firing()


@case(timeout=60)
def an_alert_says_that_there_is_no_leader(env):
    cluster = env.cluster()
    with watched(env, cluster) as prometheus:
        killed = cluster.servers[:2]
        for server in killed:
            server.kill()
        prometheus.wait_firing("KvappServerDown", "KvappNoLeader")
        for server in killed:
            server.start()
        prometheus.wait_firing()


@case(timeout=60)
def an_alert_says_that_a_server_hangs(env):
    cluster = env.cluster()
    with watched(env, cluster) as prometheus:
        hangs = cluster.followers()[0]
        hangs.pause()
        prometheus.wait_firing("KvappServerDown")
        hangs.resume()
        prometheus.wait_firing()


@case(timeout=60)
def an_alert_says_that_a_member_is_away_that_prometheus_does_not_know(env):
    cluster = env.cluster(ids=[1, 2, 3])
    with watched(env, cluster) as prometheus:
        member = "4=%s:%d" % (HOST, env.ports.take())
        expect_equal(env.client(cluster, "member", "add", member).returncode, 0, "exit status")
        prometheus.wait_firing("KvappMemberAway")
        expect_equal(env.client(cluster, "member", "remove", "4").returncode, 0, "exit status")
        prometheus.wait_firing()


@case(timeout=90)
def alerts_say_that_a_disk_is_full_and_its_server_behind(env):
    # Only what is logged takes space.
    cluster = env.cluster(start=False, arguments=[
        "--segment-size", "4M", "--snapshot-entries", "1000000", "--snapshot-bytes", "1G"])
    with small_disks(cluster):
        cluster.start()
        with watched(env, cluster) as prometheus, cluster.client() as client:
            full = cluster.followers()[0]
            fill(full)
            for number in range(200):
                client.put(b"%d" % number, bytes(65536))
            prometheus.wait_firing("KvappDiskFull", "KvappMemberBehind")
            make_room(full)
            prometheus.wait_firing()


@case(timeout=90)
def alerts_say_that_memory_runs_out(env):
    cluster = env.cluster(arguments=["--memory-max", "80M"])
    with watched(env, cluster) as prometheus, cluster.client() as client:
        def put_and_look():
            with contextlib.suppress(native.Failed):
                client.put(random.randbytes(8), bytes(400000))
            return prometheus.firing() == {"KvappMemoryFull"}

        wait_until(put_and_look, PATIENCE, "the alert")
        for key in client.list():
            client.delete(key)
        prometheus.wait_firing()


if __name__ == "__main__":
    run()
