"""
docs/reference/options.md and the Helm chart's list of options, from `kvapp help` and
`kvapp client config get`.
"""

import re

import help_text
import markdown
from cluster import Cluster, Environment

INTRODUCTION = """\
The options of every subcommand, with their environment variables. `kvapp help SUBCOMMAND` prints
the same text. [Configuration](../CONFIGURATION.md) explains the configuration file and the formats
of values. `MS` is a number of milliseconds, or a duration with a unit, such as `250ms` or `5m`.

The column *changes* says how a server option can be changed:

| changes | meaning |
|---|---|
| restart | only by restarting the server |
| run time | also with `kvapp client config set` or a reload, separately for each server |
| cluster-wide | at run time, for all servers: the value is stored in the replicated data |"""


def changes_of_options(env: Environment, cluster: Cluster) -> dict[str, str]:
    header, *rows = env.client(cluster, "config", "get").stdout.decode().splitlines()
    changes = {}
    for row in rows:
        columns = row[header.index("CHANGES"):].split()
        changes[row.split()[0]] = ("cluster-wide" if "cluster" in columns else
                                   "restart" if "restart" in columns else "run time")
    return changes


def chart_list(env: Environment) -> str:
    """The chart passes options to servers and clients as variables, so it accepts these names."""
    helps = b"".join(env.run(command, "--help").stdout for command in ("server", "client"))
    variables = set(re.findall(r"\$KVAPP_(\w+)", helps.decode()))
    return "".join(sorted(name.lower().replace("_", "-") + "\n" for name in variables))


def generate(env: Environment, cluster: Cluster) -> str:
    overview = env.run("help").stdout.decode()
    names = dict.fromkeys(re.findall(r"^ +kvapp (?!help)([a-z-]+)", overview, re.MULTILINE))
    blocks = [INTRODUCTION, "Subcommands: " + markdown.contents("kvapp " + name for name in names)]
    for name in names:
        found = help_text.read(env, "help", name)
        changes = changes_of_options(env, cluster) if name == "server" else {}
        blocks += ["## kvapp " + name, "    " + found.usage]
        blocks += help_text.description_blocks(found.description)
        blocks += help_text.option_tables(found.options, changes)
    return markdown.page("Options", blocks)
