"""
The files in monitoring/ fit the program: what the alerts and the dashboard ask for is on the page
/metrics, and the manual explains each alert. No Prometheus is needed for that; test/accept has the
tests with one.
"""

import json
import os
import re
import sys
import urllib.request

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

import resp
from certificates import Authority
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run

# These are Prometheus's own.
SCRAPE_LABELS = {"job", "namespace", "cluster", "shard", "instance"}


def text_of(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as file:
        return file.read()


def expressions():
    """What the alerts and the dashboard ask Prometheus."""
    dashboard = json.loads(text_of("monitoring", "kvapp-dashboard.json"))
    found = [variable["query"] for variable in dashboard["templating"]["list"]]
    found = [query["query"] if isinstance(query, dict) else query for query in found]
    for panel in dashboard["panels"]:
        found += [target["expr"] for target in panel.get("targets", [])]
    rules = text_of("monitoring", "kvapp.rules.yml")
    return found + re.findall(r"^ +expr: ((?:.*\n)(?: {10,}.*\n)*)", rules, re.MULTILINE)


def series_on(server):
    """(name, labels) of each line of the server's page."""
    with urllib.request.urlopen("http://%s/metrics" % server.http_address, timeout=5) as answer:
        page = answer.read().decode()
    for name, labels in re.findall(r"^(\w+)(?:\{(.*)\})? \S+$", page, re.MULTILINE):
        yield name, dict(re.findall(r'(\w+)="([^"]*)"', labels))


def is_met(labels, matcher):
    label, operator, value = matcher
    if label in SCRAPE_LABELS:
        return True
    if operator == "=~":
        return re.fullmatch(value, labels.get(label, "")) is not None
    return labels.get(label, "") == value


@case(timeout=30)
def servers_print_every_series_that_alerts_and_dashboard_use(env):
    # Some series are printed only when there is something to say.
    authority = Authority(env.folder)
    cluster = env.witness_cluster(arguments=["--memory-max", "1G", "--tls", "allow",
                                             "--tls-cert", authority.sign("server"),
                                             "--tls-ca", authority.path])
    leader = cluster.wait_settled()
    with resp.Connection(leader.client_address) as connection:
        connection.pipeline([("SET", "planet", "earth"), ("INCR", "planet"), ("GET", "planet")])
        connection.pipeline([("KV.BACKUP", "DONE", "folder", "3600000", "program", "0", "vault")])
    env.client(cluster, "--keyspace", "etcd", "put", "planet", "earth")
    servers = cluster.servers[:2] + Shards(env, 2).start().servers
    printed = [series for server in servers for series in series_on(server)]
    known = {label for _, labels in printed for label in labels} | SCRAPE_LABELS
    missing = []
    asked = 0
    for expression in expressions():
        pattern = r"\b((?:kvapp|process|etcd)_\w+)(?:\{(.*?)\})?"
        for name, selector in re.findall(pattern, expression):
            matchers = re.findall(r'(\w+)(=~|=)"(.*?)"', selector)
            asked += 1
            if not any(name == other and all(is_met(labels, matcher) for matcher in matchers)
                       for other, labels in printed):
                missing.append("%s{%s}" % (name, selector))
        for labels in re.findall(r"\bby \((.*?)\)", expression):
            missing += ["label %s" % label for label in labels.split(", ") if label not in known]
    expect(asked > 30, "expressions were found:", asked)
    expect_equal(missing, [], "what no server prints")


@case(timeout=5)
def the_manual_explains_every_alert(_env):
    rules = text_of("monitoring", "kvapp.rules.yml")
    alerts = re.findall(r"alert: (\w+)", rules)
    links = re.findall(r"runbook: (\S+)", rules)
    table = re.findall(r"(?m)^\| \[`(Kvapp\w+)`", text_of("docs", "reference", "alerts.md"))
    expect_equal(table, alerts, "the table of alerts")
    expect_equal(len(links), len(alerts), "alerts that have a runbook")


if __name__ == "__main__":
    run()
