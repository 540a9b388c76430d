"""docs/reference/commands.md, from COMMAND, COMMAND DOCS and `kvapp client help`."""

import re
from collections.abc import Iterator
from typing import Any

import help_text
import markdown
import resp
from cluster import Cluster, Environment

INTRODUCTION = """\
This page lists the [Redis commands](#redis-commands) that the server implements, and the
[commands of the command-line client](#command-line-client)."""

REDIS_INTRODUCTION = """\
`COMMAND DOCS` returns the same information. Commands that start with `KV.` are specific to kvapp.
[Redis compatibility](../REDIS.md) lists the differences from Redis, and the
[table of calls](call-numbers.md) has the feature levels of newer commands."""

CLIENT_INTRODUCTION = """\
Run these as `kvapp client COMMAND`, or in its shell. They also take the
[options of the client](options.md#kvapp-client). `kvapp client help` lists the Redis commands that
the client accepts too."""


def as_dict(pairs: list[Any]) -> dict[str, Any]:
    """Converts a map of RESP2, in which keys and values alternate."""
    return {key.decode(): value.decode() if isinstance(value, bytes) else value
            for key, value in zip(pairs[::2], pairs[1::2])}


def syntax_of(pairs: list[Any]) -> str:
    """Formats an argument of COMMAND DOCS in the notation of Redis's manual."""
    argument = as_dict(pairs)
    flags = argument.get("flags", [])
    is_choice = argument["type"] == "oneof"
    parts = [syntax_of(part) for part in argument.get("arguments", [])]
    text = (" | " if is_choice else " ").join(parts) or argument["name"]
    token = argument.get("token", "")
    if is_choice and (token or b"multiple" in flags or b"optional" not in flags):
        text = "<%s>" % text
    whole = token if argument["type"] == "pure-token" else (token + " " + text).lstrip()
    if b"multiple" in flags and is_choice:
        whole += " ..."
    elif b"multiple" in flags:
        whole += " [%s ...]" % (whole if b"multiple_token" in flags else text)
    return "[%s]" % whole if b"optional" in flags else whole


def documented_commands(pairs: list[Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields all commands and subcommands, except for HELP."""
    for name, fields in as_dict(pairs).items():
        command = as_dict(fields)
        yield from documented_commands(command.get("subcommands", []))
        if not name.endswith("|help"):
            yield name, command


def redis_blocks(cluster: Cluster) -> list[str]:
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        documents, infos = connection.ask("COMMAND", "DOCS"), connection.ask("COMMAND")
    infos += [subcommand for info in infos for subcommand in info[9]]
    categories = {info[0].decode(): b" ".join(info[6]).decode() for info in infos}
    needs_subcommand = {info[0].decode() for info in infos if info[9] and info[1] != -1}
    groups: dict[str, list[list[str]]] = {}
    for name, command in sorted(documented_commands(documents)):
        if name in needs_subcommand:
            continue
        words = [name.upper().replace("|", " "), *map(syntax_of, command.get("arguments", []))]
        groups.setdefault(command["group"].capitalize() + " commands", []).append([
            markdown.code(" ".join(words)), markdown.escape(command["summary"]),
            markdown.escape(command.get("complexity", "")), markdown.code(categories[name])])
    blocks = ["## Redis commands", REDIS_INTRODUCTION, markdown.contents(sorted(groups))]
    for group, rows in sorted(groups.items()):
        blocks += ["### " + group,
                   markdown.table(["command", "description", "complexity", "ACL categories"], rows)]
    return blocks


def client_blocks(env: Environment) -> list[str]:
    listed = help_text.read(env, "help", "client").entries
    summaries: dict[str, str] = {}
    for entry in listed:
        if not entry.option and "Redis" not in entry.heading:
            summaries.setdefault(re.split(r"[ |]", entry.term)[0], entry.text)
    helps = {name: help_text.read(env, "client", "help", name) for name in summaries}
    blocks = ["## Command-line client", CLIENT_INTRODUCTION, markdown.contents(helps)]
    for name, found in helps.items():
        # The description starts with the summary, which needs a full stop and its own paragraph.
        summary = r"\s+".join(map(re.escape, summaries[name].split()))
        description = re.sub(r"\A(%s)\n" % summary, r"\1.\n\n", found.description)
        blocks += ["### " + name, "    " + found.usage]
        blocks += help_text.description_blocks(description)
        blocks += help_text.option_tables(found.options, {})
    return blocks


def generate(env: Environment, cluster: Cluster) -> str:
    return markdown.page("Commands", [INTRODUCTION, *redis_blocks(cluster), *client_blocks(env)])
