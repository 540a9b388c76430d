"""How the types of modules appear to clients and tools: introspection, ACLs and undo."""

import json
import os
import subprocess
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Cluster, Environment
from tap import case, expect, expect_equal, run, wait_until
from undoing import Shell, ask, counts, still_lost, suggested

MODULES = {b"ReJSON": b"json.", b"bf": b"bf.", b"search": b"ft."}


def with_both_types(env: Environment) -> Cluster:
    cluster = env.cluster(size=1)
    ask(cluster, ("JSON.SET", "document", "$", '{"a":1}'), ("BF.ADD", "filter", "item"),
        ("SET", "string", 1))
    return cluster


@case()
def the_modules_and_their_commands_are_listed(env: Environment) -> None:
    address = env.cluster(size=1).wait_leader().client_address
    wanted = [{b"name": name, b"ver": 80800, b"path": b"", b"args": []} for name in MODULES]
    with resp.Connection(address, protocol=3) as client:
        expect_equal(list(map(dict, client.ask("MODULE", "LIST"))), wanted, "MODULE LIST")
        expect_equal(list(map(dict, dict(client.ask("HELLO", 3))[b"modules"])), wanted, "HELLO")
        expect_equal([line.split(b",")[:2] for line in client.ask("INFO", "modules").split()[2:]],
                     [[b"module:name=" + name, b"ver=80800"] for name in MODULES], "INFO")
        for (name, prefix), category in zip(MODULES.items(), ("json", "bloom", "search")):
            commands = [one for one in client.ask("COMMAND", "LIST") if one.startswith(prefix)]
            expect(len(commands) > 10, "the commands", commands)
            expect_equal(client.ask("COMMAND", "LIST", "FILTERBY", "MODULE", name), commands)
            expect_equal(client.ask("ACL", "CAT", category), sorted(commands), "ACL CAT")
            expect_equal({dict(docs)[b"module"] for _, docs in
                          client.ask("COMMAND", "DOCS", *commands)}, {name}, "COMMAND DOCS")


@case()
def tools_find_keys_by_their_module_type(env: Environment) -> None:
    cluster = with_both_types(env)
    expect_equal(ask(cluster, *(("SCAN", 0, "TYPE", name)
                                for name in ("ReJSON-RL", "mbbloom--", "TSDB-TYPE"))),
                 [[b"0", [b"document"]], [b"0", [b"filter"]], [b"0", []]], "SCAN TYPE")
    host, port = cluster.client_addresses[0].split(":")
    for option in "--bigkeys", "--memkeys":
        output = subprocess.run(["redis-cli", "-h", host, "-p", port, option], check=True,
                                stdout=subprocess.PIPE, timeout=20).stdout
        expect(b"1 ReJSON-RLs" in output and b"1 MBbloom--s" in output, option, output)


@case()
def commands_for_other_types_refuse_module_values(env: Environment) -> None:
    with resp.Connection(with_both_types(env).client_addresses[0]) as client:
        for key in "document", "filter":
            for words in (("GET", key), ("SORT", key), ("HSCAN", key, 0), ("SSCAN", key, 0),
                          ("ZUNION", 1, key), ("BLPOP", key, 1), ("PFCOUNT", key),
                          ("XREAD", "STREAMS", key, 0)):
                expect(client.ask(*words).startswith(b"WRONGTYPE"), "an error", words)


@case()
def categories_include_the_commands_of_modules(env: Environment) -> None:
    requests = (("JSON.GET", "k"), ("JSON.SET", "k", "$", 1), ("BF.EXISTS", "k", 1),
                ("BF.ADD", "k", 1))
    with resp.Connection(env.cluster(size=1).wait_settled().client_address) as client:
        for rules, allowed in (("+@all", "1111"), ("+@read", "1010"), ("+@all -@write", "1010"),
                               ("+@json", "1100"), ("+@all -@json", "0011"), ("+@hash", "0000"),
                               ("+@bloom -@write", "0010")):
            client.ask("ACL", "SETUSER", "given", "reset", "~*", *rules.split())
            # A migration copies users in the form of ACL LIST.
            listed, = [line for line in client.ask("ACL", "LIST") if line.startswith(b"user given")]
            client.ask("ACL", "SETUSER", "copied", "reset", *listed.split()[2:])
            for user in "given", "copied":
                expect_equal("".join("01"[client.ask("ACL", "DRYRUN", user, *request) == b"OK"]
                                     for request in requests), allowed, f"{user} with {rules}")


def undo_flushall(env: Environment, cluster: Cluster, *later: tuple[Any, ...]) -> tuple[Shell, str]:
    """Returns the shell, and the command that undoes a FLUSHALL before these writes."""
    ask(cluster, ("FLUSHALL",), *later)
    shell = Shell(env, KVAPP_CLUSTER=cluster.text)
    search = f"{cluster.servers[0].data} --command flushall"
    wait_until(lambda: "FLUSHALL" in shell.run("kvapp inspect " + search), 30, "the history")
    return shell, f"kvapp undo {search}"


@case(timeout=120)
def undo_converges_if_the_restored_document_has_another_layout(env: Environment) -> None:
    cluster = env.cluster(size=1)
    ask(cluster, ("JSON.SET", "shrunk", "$", json.dumps(["x" * 100] * 1000)),
        ("JSON.ARRTRIM", "shrunk", "$", 0, 1),
        ("JSON.SET", "large", "$", json.dumps(["x" * 1000] * 1200)),
        ("JSON.ARRINSERT", "large", "$", 7, 1))
    reads = ("JSON.GET", "shrunk"), ("JSON.GET", "large")
    documents = ask(cluster, *reads)
    shell, undo = undo_flushall(env, cluster)
    expect_equal(shell.undo(undo)[1], {"restored": 2}, "the first run")
    expect(ask(cluster, *reads) == documents, "the documents")
    expect_equal(counts(shell.run(undo)), {"skipped, already have the old value": 2}, "the second")


@case(timeout=120)
def undo_sees_that_a_long_array_was_replaced_on_purpose(env: Environment) -> None:
    """Such large values are compared only by their digests, which depend on the layout."""
    cluster = env.cluster(size=1)
    old, new = (json.dumps([number] * 50_000, separators=(",", ":")).encode() for number in (1, 2))
    ask(cluster, ("JSON.SET", "lost", "$", old), ("JSON.SET", "replaced", "$", old))
    shell, undo = undo_flushall(env, cluster, ("JSON.SET", "replaced", "$", new))
    expect_equal(shell.undo(undo)[1]["restored"], 1, "restored keys")
    expect(ask(cluster, ("JSON.GET", "lost"), ("JSON.GET", "replaced")) == [old, new], "the arrays")


@case(timeout=120)
def undo_merges_documents_by_path_and_never_filters(env: Environment) -> None:
    cluster = env.cluster(size=1)
    keys = "untouched", "replaced", "deleted", "recreated", "redacted", "settled", "counted"
    old = b'{"old":1,"secret":2}'
    ask(cluster, *(("JSON.SET", key, "$", old) for key in keys), ("BF.ADD", "filter", "a"))
    shell, undo = undo_flushall(
        env, cluster, ("JSON.SET", "replaced", "$", 2), ("JSON.DEL", "deleted"),
        ("JSON.MERGE", "recreated", "$", '{"new":2}'), ("JSON.DEL", "redacted", "$.secret"),
        ("JSON.SET", "settled", "$", "[]", "NX"), ("JSON.SET", "settled", "$", "[3]"),
        ("JSON.SET", "counted", "$", '{"old":0}', "NX"), ("BF.ADD", "filter", "b"))
    output = shell.run(suggested(shell.run(undo, status=None)), status=4)
    expect_equal(still_lost(output), ["counted", "filter"], "the conflicts")
    expect("a Bloom filter of length 1" in output and "a JSON document: " in output and
           "old" in output.split("a JSON document: ")[1].split()[0], "the old values", output)
    shell.run(undo + " --settled counted,filter --yes")
    expect_equal(ask(cluster, *(("JSON.GET", key) for key in keys), ("BF.EXISTS", "filter", "a")),
                 [old, b"2", None, b'{"old":1,"secret":2,"new":2}', b'{"old":1}', b"[3]",
                  b'{"old":0}', 0], "the keys")


if __name__ == "__main__":
    run()
