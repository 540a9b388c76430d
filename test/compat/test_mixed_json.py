"""JSON documents and consumer groups in a cluster that is being upgraded."""

import os
import sys

import released  # puts test/lib into the path

sys.path.insert(0, os.path.join(released.ROOT, "test", "types"))

import resp
import samples
from cluster import Cluster, Environment, Server
from json_model import OK, text_of
from json_play import content, expect_replies, play, play_new_documents
from tap import Skip, expect, expect_equal, run, wait_until

COUNTS = text_of([number % 100 for number in range(50_000)])
CALL = "return redis.call(unpack(ARGV))"


def upgrade(env: Environment, cluster: Cluster, server: Server, *arguments: str) -> None:
    server.terminate()
    server.binary = env.binary
    server.start(*arguments)
    cluster.wait_settled()


def sizes_of_new_counts(client: resp.Connection, prefix: str) -> list[float]:
    """Stores them with a command, a script and RESTORE. Returns their memory per byte of text."""
    keys = [f"{prefix}:{number}" for number in range(3)]
    replies = [client.ask("JSON.SET", keys[0], "$", COUNTS),
               client.ask("EVAL", CALL, 0, "JSON.SET", keys[1], "$", COUNTS),
               client.ask("RESTORE", keys[2], 0, client.ask("DUMP", keys[0]))]
    expect_equal(replies, [OK] * len(keys), "the writes")
    return [client.ask("MEMORY", "USAGE", key) / len(COUNTS) for key in keys]


@released.case_with_last(timeout=600)
def documents_of_feature_level_10_are_replayed_and_changed(env: Environment, release: str) -> None:
    """The last release writes them, since it still serves at that level."""
    cluster = samples.start_empty(env, "e2670409", 10, released.binary_of(release))
    server = cluster.servers[0]
    with resp.Connection(server.client_address, timeout=60) as client:
        documents = (play_new_documents(client, 100, level=10)
                     + play_new_documents(client, 4, True, level=10))
        sizes = sizes_of_new_counts(client, "old")
        expect(min(sizes) > 3, "the old layout", sizes)

    upgrade(env, cluster, server)
    with resp.Connection(server.client_address, timeout=60) as client:
        for document in documents:
            document.level = 11
            expect_replies(client, [content(document)])
            play(client, document)
        sizes = sizes_of_new_counts(client, "new")
        expect(max(sizes) < 1.5, "the compact layout", sizes)
        expect_equal(client.pipeline([("JSON.ARRINSERT", "old:0", ".", 1, 0.5),
                                      ("JSON.NUMINCRBY", "old:0", "[2]", 6),
                                      ("JSON.GET", "old:0", "$[:4]")]),
                     [50_001, b"7", b"[0,0.5,7,2]"], "an array in the old layout")


@released.case_with_binary("834378b9", timeout=600)
def filters_and_claims_keep_their_effect_until_the_upgrade_is_finished(
        env: Environment, release: str) -> None:
    try:
        cluster = env.cluster(binary=released.build(release))
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    cluster.wait_settled()
    leader, *others = cluster.servers
    upgrade(env, cluster, leader, "--priority", "9")
    wait_until(lambda: cluster.wait_leader() is leader, 30, "the upgraded leader")
    create = ("JSON.SET", "doc", "$", text_of({"a": ["x", "\u0378", "1"], "bad": "(", "n": 2**63}))
    letters = ("JSON.DEL", "doc", r"$.a[?(!(@ =~ '\\pL'))]")
    claim = ("XREADGROUP", "GROUP", "g", "heir", "CLAIM", 60000, "STREAMS", "s", ">")
    with resp.Connection(leader.client_address, timeout=60) as client:
        client.ask(*create)
        expect(isinstance(client.ask(*letters), resp.Error), "a class needs the new level")
        expect_equal(client.pipeline([("JSON.DEL", "doc", "$.a[?(@ =~ $.bad)]"),
                                      ("JSON.DEL", "doc", r"$.a[?(@ =~ '^\\w$')]"),
                                      ("JSON.NUMINCRBY", "doc", "n", 1),
                                      ("JSON.SET", "doc", "m", 2**64 + 1)]),
                     [0, 3, b"9.223372036854776e18", OK], "the replies of 0.8")
        client.pipeline([("XADD", "s", number, "f", "v") for number in (1, 2, 3)] + [
            ("XGROUP", "CREATE", "s", "g", 0),
            ("XREADGROUP", "GROUP", "g", "a", "STREAMS", "s", ">"),
            ("XAUTOCLAIM", "s", "g", "b", 60000, 0),
            ("XNACK", "s", "g", "FAIL", "IDS", 1, 1), claim,
            ("XNACK", "s", "g", "FAIL", "IDS", 1, 3)])
    cluster.wait_equal(60)

    for server in others:
        upgrade(env, cluster, server)
    expect_equal(env.client(cluster, "upgrade", "finish").returncode, 0, "upgrade finish")
    with resp.Connection(leader.client_address, timeout=60) as client:
        expect_equal(client.pipeline([create, letters]), [OK, 2], "a class")
        client.ask("XNACK", "s", "g", "FAIL", "IDS", 1, 2)
        expect_equal([entry[0] for entry in client.ask(*claim)[0][1]], [b"3-0", b"2-0"], "claims")
    cluster.wait_equal(60)


if __name__ == "__main__":
    run()
