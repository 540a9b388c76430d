"""A search sees the writes before it, however it is sent, and never runs in a log entry."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import native
import resp
from cluster import Cluster, Environment
from indexes import CALL_IN_SCRIPT, expect_reply, native_search, send, succeed
from tap import case, expect, expect_equal, run

SEARCH = "FT.SEARCH i @t:{a} NOCONTENT"
FOUND = [1, b"k"]


def start(env: Environment, *arguments: str) -> tuple[Cluster, list[resp.Connection]]:
    """Returns connections to the leader and to a follower."""
    cluster = env.cluster(arguments=arguments)
    clients = [resp.Connection(server.client_address, timeout=30)
               for server in (cluster.wait_settled(), cluster.followers()[0])]
    succeed(clients[1], "FT.CREATE i SCHEMA t TAG")
    for client in clients:
        expect_reply(client, SEARCH, [0])
    return cluster, clients


def expect_no_logged_search(env: Environment, cluster: Cluster) -> None:
    cluster.wait_equal()
    cluster.stop()
    log = env.run("inspect", cluster.servers[0].data, "--entries").stdout.lower()
    expect(b"hset" in log and b"ft.search" not in log, "only the writes in the log", log)


@case(timeout=60)
def the_default_dialect_applies_at_every_server_and_after_a_restart(env: Environment) -> None:
    cluster, clients = start(env)
    query = "FT.SEARCH words '-red tea' NOCONTENT"  # In dialect 1, the minus negates both words.
    succeed(clients[1], "FT.CREATE words SCHEMA w TEXT", "HSET k w tea", "HSET l w red")
    expect_equal(send(clients[1], query, "FT.CONFIG SET DEFAULT_DIALECT 2", query),
                 [[2, b"k", b"l"], b"OK", FOUND])
    expect_reply(clients[0], query + " DIALECT 1", [2, b"k", b"l"])
    cluster.stop()
    cluster.start()
    cluster.wait_settled()
    for server in cluster.servers:
        expect_reply(resp.Connection(server.client_address, timeout=30), query, FOUND)


@case(timeout=60)
def a_search_in_a_pipeline_sees_the_writes_before_it_and_no_others(env: Environment) -> None:
    for reads in "linearizable", "leader":
        cluster, clients = start(env, "--reads", reads)
        for client in clients:
            expect_equal(send(client, *5 * ["HSET k t a", SEARCH, SEARCH, "DEL k", "PING", SEARCH]),
                         5 * [1, FOUND, FOUND, 1, b"PONG", [0]])
        expect_no_logged_search(env, cluster)


@case(timeout=60)
def a_transaction_can_search_alone_or_with_reads_and_writes(env: Environment) -> None:
    cluster, clients = start(env)
    for client in clients:
        for lines, wanted in (([SEARCH], [FOUND]), (["PING", SEARCH], [b"PONG", FOUND]),
                              ([SEARCH, "HGET k t", SEARCH], [FOUND, b"a", FOUND]),
                              (["DEL k", SEARCH, "HSET k t a", SEARCH], [1, [0], 1, FOUND]),
                              (["EVAL 'return 7' 0", SEARCH], [7, FOUND])):
            replies = send(client, "HSET k t a", "MULTI", *lines, "EXEC", "DEL k", SEARCH)
            expect_equal(replies[-3:], [wanted, 1, [0]], str(lines))
        reply = send(client, "MULTI", SEARCH, "KV.REVISION k", "EXEC")[-1]
        expect(b"cannot be combined with a search" in reply, "a transaction with a revision", reply)
        succeed(client, "HELLO 3")
        replies = send(client, "MULTI", "HSET k t a", SEARCH, "EXEC", SEARCH, "DEL k")
        expect(isinstance(replies[4], resp.Map) and replies[3] == [1, replies[4]], "RESP3", replies)
    expect_no_logged_search(env, cluster)


@case()
def watch_guards_a_transaction_that_searches(env: Environment) -> None:
    _, clients = start(env)
    for client, other in clients, reversed(clients):
        for lines, wanted in ([SEARCH], [FOUND]), ([SEARCH, "DEL k"], [FOUND, 1]):
            succeed(client, "WATCH k")
            succeed(other, "DEL k", "HSET k t a")
            expect_equal(send(client, "MULTI", *lines, "EXEC")[-1], None, "after a change")
            expect_equal(send(client, "WATCH k", "MULTI", *lines, "EXEC")[-1], wanted, "otherwise")


@case(timeout=60)
def scripts_and_functions_find_their_own_writes(env: Environment) -> None:
    cluster, clients = start(env)
    body = ("redis.call('HSET', 'k', 't', 'a') "
            "return {redis.call('FT.SEARCH', 'i', '@t:{a}', 'NOCONTENT'), redis.call('DEL', 'k')}")
    for client in clients:
        expect_equal(client.ask("EVAL", body, 0), [FOUND, 1], "a script")
        expect_reply(client, f"EVAL_RO '{CALL_IN_SCRIPT}' 0 {SEARCH}", [0])
    clients[0].ask("FUNCTION", "LOAD",
                   f"#!lua name=l\nredis.register_function('f', function() {body} end)")
    expect_equal(send(clients[1], "FCALL f 0", SEARCH), [[FOUND, 1], [0]], "a function")
    cluster.wait_equal()


@case(timeout=60)
def large_requests_can_search(env: Environment) -> None:
    cluster, clients = start(env)
    keys = [b"%060000d" % number for number in range(40)]
    search = ("FT.SEARCH", "i", "*", "NOCONTENT", "INKEYS", len(keys) + 1, "k", *keys)
    write = ("HSET", "k", "t", "a", "large", "x" * 1_500_000)
    for client in clients:
        expect_equal(client.pipeline([("MULTI",), write, search, ("EXEC",)])[-1], [2, FOUND])
        succeed(client, "HELLO 3")
        expect_equal(dict(client.ask(*search))[b"total_results"], 1, "a RESP3 reply")
        succeed(client, "DEL k")
    cluster.wait_equal()


@case()
def a_native_batch_can_search_unless_it_writes(env: Environment) -> None:
    address = env.cluster(size=1).wait_settled().client_address
    client = resp.Connection(address)
    succeed(client, "FT.CREATE i SCHEMA t TAG", "HSET found t a", SEARCH)
    with native.Connection(address) as connection:
        reply = connection.ask(native.command(native.READ_BATCH,
                                              commands=[native_search(b"i")] * 2))
        expect_equal(reply.data.count(b"found"), 2, "the results")
        reply = connection.ask(native.command(native.BATCH, commands=[
            native.command(native.DELETE, key=b"found"), native_search(b"i")]))
        expect(reply.status == native.INVALID and "cannot search" in str(reply.error),
               "a refusal", reply)
    expect_reply(client, "EXISTS found", 1)


@case()
def the_shell_searches_also_in_a_transaction(env: Environment) -> None:
    cluster = env.cluster(size=1)
    cluster.wait_settled()
    lines = ("ft.create i schema t tag", "hset first t a", SEARCH, "multi", "hset second t a",
             SEARCH, "exec", "ft.config get on_timeout", "help ft.create")
    done = env.client(cluster, stdin="\n".join(lines) + "\n")
    expect(done.returncode == 0 and done.stdout.count(b"first") == 2 and
           all(word in done.stdout for word in (b"second", b"ON_TIMEOUT", b"SCHEMA")),
           "the output", done)


@case()
def a_client_side_cache_learns_that_a_search_has_no_invalidation(env: Environment) -> None:
    client = resp.Connection(env.cluster(size=1).wait_leader().client_address)
    for info in client.ask("COMMAND", "INFO", "ft.search", "ft.aggregate", "ft.info", "ft._list"):
        expect_equal((info[3], info[7], info[8]), (0, [b"dont_cache"], []), "its keys and tips")


if __name__ == "__main__":
    run()
