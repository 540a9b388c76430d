"""Large integers, long synonym lists and late pages, while servers of 0.8 run beside new ones."""

import pathlib

import released  # puts test/lib into the path

import resp
from cluster import CLIENT_OFFSET, DIRECT_OFFSET, Environment, Server
from indexes import expect_reply, send, succeed
from sharded_cluster import Shards
from tap import Skip, expect, expect_equal, run, wait_until

ID = 1798765432101234561
LIBRARY = "#!lua name=early\nredis.register_function('one', function() return 1 end)"


def build(release: str) -> str:
    try:
        return released.build(release)
    except released.NoHistory as error:
        raise Skip(str(error)) from error


def upgrade(env: Environment, server: Server, *arguments: str) -> None:
    server.terminate()
    server.binary = env.binary
    server.start(*arguments)


def change_shared_items(shards: Shards, name: str) -> None:
    for cluster in shards.clusters:
        cluster.wait_settled()
    for words in ("ACL", "SETUSER", name), ("FT.SYNUPDATE", "s", "g", name):
        expect_equal(shards.ask(0, *words), b"OK", words)
    for shard in 0, 1:  # The shards must agree on the synonyms, however they store them.
        expect_equal(shards.ask(shard, "FT.SEARCH", "s", name), [0])
    for words in ("ACL", "LIST"), ("FT.SYNDUMP", "s"):
        expect_equal(shards.ask(1, *words), shards.ask(0, *words), words)
    for cluster in shards.clusters:
        cluster.wait_equal(60)


@released.case_with_binary("834378b9", timeout=600)
def log_entries_keep_their_effect_until_the_upgrade_is_finished(
        env: Environment, release: str) -> None:
    cluster = env.cluster(binary=build(release))
    cluster.wait_settled()
    leader, *others = cluster.servers
    upgrade(env, leader, "--priority", "9")
    wait_until(lambda: cluster.wait_leader() is leader, 30, "the upgraded leader")
    client = resp.Connection(leader.client_address, timeout=60)

    def drop_with_filter(formula: str) -> object:
        succeed(client, f"HSET a n {ID}", f"HSET b n {ID + 1}", f"HSET c n {2**63 + 1}",
                f'FT.CREATE i FILTER "{formula}" SCHEMA n NUMERIC', "FT.DROPINDEX i DD")
        return client.ask("KEYS", "*")

    for formula in (f"@n == {ID}", "@n % 2 == 0", f"@n + 1 > '{ID + 1}'",
                    "strlen(to_str(@n)) == 19"):
        drop_with_filter(formula)
        cluster.wait_equal(60)
    succeed(client, "FT.CREATE s SCHEMA t TEXT",
            "FT.SYNUPDATE s g " + " ".join(map(str, range(400))), "FT.SYNUPDATE s g more")
    cluster.wait_equal(60)
    for server in others:
        upgrade(env, server)
        cluster.wait_settled()
    env.client(cluster, "upgrade", "finish").check_returncode()
    expect_equal(drop_with_filter(f"@n == {ID}"), [b"b", b"c"], "after the upgrade")
    succeed(client, "FT.SYNUPDATE s g last")
    expect_equal(len(client.ask("FT.SYNDUMP", "s")), 2 * 402, "the synonyms")
    cluster.wait_equal(60)


@released.case_with_binary("834378b9", timeout=600)
def shards_of_both_versions_merge_large_integers(env: Environment, release: str) -> None:
    shards = Shards(env, 2)
    for server in shards.servers:
        server.binary = build(release)
    shards.start()
    for number in 1, 0:
        upgrade(env, shards.clusters[number].servers[0])
        shards.await_leader(number)
        keys = [key for key, _ in zip(shards.keys_of(1), range(2))]
        if number == 1:
            succeed(shards.connect(0), "FT.CREATE i SCHEMA n NUMERIC")
            succeed(shards.connect(1), f"HSET {keys[0]} n {ID + 1}", f"HSET {keys[1]} n {ID}")
        for client in map(shards.connect, (0, 1)):
            expect_reply(client, "FT.SEARCH i * NOCONTENT SORTBY n",
                         [2, keys[1].encode(), keys[0].encode()])
            expect_reply(client, f"FT.AGGREGATE i '@n:[{ID} {ID}]' LOAD 1 @n",
                         [1, [b"n", b"%d" % ID]])
            succeed(client, "FT.AGGREGATE i * GROUPBY 1 @n REDUCE SUM 1 @n REDUCE MAX 1 @n "
                            "REDUCE COUNT_DISTINCT 1 @n")


def read_pages(server: Server) -> list[object]:
    """Returns results for which new shards send stubs."""
    client = resp.Connection(server.client_address, timeout=60)
    pages = send(client, "FT.SEARCH i * SORTBY n LIMIT 280 5", "FT.SEARCH i tea LIMIT 280 5",
                 "FT.AGGREGATE i * LOAD * FILTER @n>3 SORTBY 1 @n LIMIT 280 5")
    reply = send(client, "FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 100")[0]
    while not isinstance(reply, resp.Error) and reply[1] != 0:
        pages.append(reply[0])
        reply = client.ask("FT.CURSOR", "READ", "i", reply[1])
    return [*pages, reply]


@released.case_with_binary("834378b9", timeout=600)
def late_pages_and_cursors_work_at_every_stage_of_an_upgrade(
        env: Environment, release: str) -> None:
    shards = Shards(env, 2, 3, witness=True)
    for server in shards.servers:
        server.binary = build(release)
    succeed(shards.start().connect(0), "FT.CREATE i SCHEMA n NUMERIC t TEXT")
    for number in 0, 1:
        succeed(shards.connect(number), *(f"HSET k{n} n {n} t tea body {'x' * 10_000}"
                                          for n in range(300) if shards.owner(f"k{n}") == number))
    wanted = read_pages(shards.servers[0])
    expect(not any(isinstance(page, resp.Error) for page in wanted), "0.8 has the pages")

    def compare() -> None:
        for cluster in shards.clusters:
            cluster.wait_settled()
        for server in shards.servers:
            expect(server.is_witness or read_pages(server) == wanted, "the pages", server.id)

    for number in 0, 1:
        for server in shards.clusters[number].servers:
            upgrade(env, server)
            compare()
        shards.succeed("--shard", str(number), "upgrade", "finish")
        compare()


@released.case_with_binary("834378b9", timeout=600)
def shards_share_changes_at_every_stage_of_an_upgrade(env: Environment, release: str) -> None:
    for order in (0, 1), (1, 0):
        shards = Shards(env, 2, 3, witness=True)
        for server in shards.servers:
            server.binary = build(release)
        shards.start()
        succeed(shards.connect(0), "FT.CREATE s SCHEMA t TEXT",
                "FT.SYNUPDATE s g " + " ".join(f"{number:0400}" for number in range(500)))
        for number in order:
            for server in shards.clusters[number].servers:
                upgrade(env, server)
                change_shared_items(shards, f"a{server.id}{number}")
            shards.succeed("--shard", str(number), "upgrade", "finish")
            change_shared_items(shards, f"b{number}")
        member = shards.clusters[1].servers[0]
        before = member.status().log_bytes
        change_shared_items(shards, "last")
        expect(member.status().log_bytes - before < 100_000, "shard 1 copies all synonyms")
        for cluster in shards.clusters:
            cluster.stop()


@released.case_with_binary("834378b9", timeout=600)
def old_shards_get_a_direct_port_only_after_all_are_upgraded(
        env: Environment, release: str) -> None:
    shards = Shards(env, 2, 3, witness=True)
    for server in shards.servers:
        server.binary = build(release)
    shards.start()

    def ports() -> list[int]:
        return sorted(node[1] for row in shards.ask(0, "CLUSTER", "SLOTS") for node in row[2:])

    members = sorted(server.port for server in shards.servers if not server.is_witness)
    for number in 0, 1:
        refusal = shards.ask(0, "CONFIG", "SET", "direct-port-offset", 3000)
        expect(isinstance(refusal, resp.Error) and (number == 0 or b"kvapp 0.8" in refusal),
               "the setting is not refused", refusal)
        if number == 0:
            native = shards.run("config", "set", "direct-port-offset", "3000")
            expect(b"needs feature level 12" in native.stderr, "it was sent", native.stderr)
        else:
            expect(b"kvapp 0.8" in shards.ask(0, "KV.PIN", "PIN", "jobs:"), "a pin is not refused")
            for shard in 0, 1:  # Each shard still has its own libraries.
                expect_equal(shards.ask(shard, "FUNCTION", "LOAD", LIBRARY), b"early")
            expect_equal(shards.ask(0, "ACL", "SETUSER", "later"), b"OK")
        for server in shards.clusters[number].servers:
            upgrade(env, server)
            shards.clusters[number].wait_settled()
            wait_until(lambda: ports() == [port + CLIENT_OFFSET for port in members], 10,
                       "old and new servers are listed")
        shards.succeed("--shard", str(number), "upgrade", "finish")
    shards.open_direct_port()
    wait_until(lambda: ports() == [port + DIRECT_OFFSET for port in members], 10,
               "the direct ports are listed")


@released.case_with_binary("834378b9", timeout=600)
def a_saved_index_loads_except_for_its_rounded_numbers(env: Environment, release: str) -> None:
    cluster = env.cluster(size=1, binary=build(release))
    server = cluster.wait_settled()
    client = resp.Connection(server.client_address, timeout=60)
    client.pipeline([("HSET", f"{number:01000}", "n", number if number % 2 else ID + number)
                     for number in range(5000)])
    succeed(client, "FT.CREATE i SCHEMA n NUMERIC")
    wait_until(lambda: list(pathlib.Path(server.data).glob("index-" + "?" * 16)), 60,
               "the index is saved")
    upgrade(env, server)
    client = resp.Connection(cluster.wait_leader().client_address, timeout=60)
    for number, value in (2, ID + 2), (3, 3):
        expect_reply(client, f"FT.SEARCH i '@n:[{value} {value}]' NOCONTENT",
                     [1, b"%01000d" % number])
    wait_until(lambda: "(2500 from its file)" in server.log(), 30, "the index is loaded")


if __name__ == "__main__":
    run()
