"""docs/reference/alerts.md, from the Prometheus rules in monitoring/."""

import pathlib
import re

import markdown
from cluster import Cluster, Environment

RULES = pathlib.Path(__file__).resolve().parents[2] / "monitoring" / "kvapp.rules.yml"

INTRODUCTION = """\
These alerts are defined in [kvapp.rules.yml](../../monitoring/kvapp.rules.yml).
[Monitoring](../MONITORING.md#metrics) explains how to install them. Each name links to the alert's
runbook."""


def row(rule: str) -> list[str]:
    fields = dict(re.findall(r"^[ -]*(\w+): (.*)$", rule, re.MULTILINE))
    runbook = fields["runbook"].removeprefix("docs/")
    summary = re.sub(r"{{ \$labels\.(\w+) }}", lambda label: label[1].upper(), fields["summary"])
    return ["[%s](../%s)" % (markdown.code(fields["alert"]), runbook), fields["severity"],
            fields.get("for", "0s"), markdown.escape(summary)]


def generate(_env: Environment, _cluster: Cluster) -> str:
    rules = re.split(r"(?=- alert: )", RULES.read_text(encoding="utf-8"))[1:]
    table = markdown.table(["alert", "severity", "fires after", "summary"], list(map(row, rules)))
    return markdown.page("Alerts", [INTRODUCTION, table])
