"""Search across shards: definitions, failures, permissions and limits."""

import os
import random
import struct
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import resp
from cluster import Environment
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until

CREATE = "FT.CREATE index PREFIX 1 doc: SCHEMA text TEXT number NUMERIC".split()
COUNT = "FT.SEARCH index * LIMIT 0 0".split()
MIB = 1024 * 1024


def expect_error(reply: Any, *parts: bytes) -> None:
    expect(isinstance(reply, resp.Error) and all(part in reply for part in parts),
           "another reply", parts, reply if isinstance(reply, bytes) else type(reply))


def add_documents(shards: Shards, count: int, *fields: Any) -> None:
    keys = [f"doc:{number}" for number in range(count)]
    for shard in range(len(shards.clusters)):
        with shards.connect(shard) as connection:
            connection.pipeline([("HSET", key, "text", "word", "number", number, *fields)
                                 for number, key in enumerate(keys) if shards.owner(key) == shard])


def with_index(shards: Shards, count: int = 30) -> Shards:
    expect_equal(shards.start().ask(1, *CREATE), b"OK")
    add_documents(shards, count)
    return shards


def data_members(shards: Shards) -> list[str]:
    return [server.client_address for server in shards.servers
            if server.running and not server.is_witness]


# ---- definitions ----

@case()
def every_server_sees_each_acknowledged_write_and_definition(env: Environment) -> None:
    shards = with_index(Shards(env, 2, 3, witness=True))
    members = data_members(shards)
    for number, address in enumerate(members):
        alias, word = f"alias{number}", f"synonym{number}"
        with resp.Connection(address) as connection:
            expect_equal(connection.pipeline([
                ("PING",), ("FT.ALIASADD", alias, "index"),
                ("FT.SYNUPDATE", alias, 1, "word", word),
                ("FT.ALTER", alias, "SCHEMA", "ADD", f"tag{number}", "TAG"),
                ("FT.SEARCH", alias, word, "LIMIT", 0, 0)])[1:], [b"OK"] * 3 + [[30 + number]])
        shards.ask_owner("HSET", f"doc:new{number}", "text", "word", f"tag{number}", "x")
        query = ["FT.SEARCH", alias, f"{word} @tag{number}:{{x}}", "NOCONTENT"]
        expect_equal([resp.ask(other, *query) for other in members],
                     [[1, f"doc:new{number}".encode()]] * 4)
    expect("34" in shards.succeed(*COUNT), "the shell has another count")
    shards.succeed("FT.DROPINDEX", "index")
    expect_equal([resp.ask(other, "FT._LIST") for other in members], [[]] * 4)
    expect_error(shards.ask(1, "FT.SEARCH", "alias0", "*"), b"no such index")


@case()
def a_client_that_has_selected_another_database_searches_all_shards(env: Environment) -> None:
    with with_index(Shards(env, 2)).connect(0) as connection:
        expect_equal(connection.pipeline([("SELECT", 1), COUNT]), [b"OK", [30]])


@case()
def a_flush_keeps_the_indexes(env: Environment) -> None:
    shards = with_index(Shards(env, 2))
    left = shards.ask(1, "DBSIZE")
    expect_equal(shards.ask(0, "FLUSHALL"), b"OK")
    expect_equal(shards.ask(0, *COUNT), [left])
    expect_equal(shards.ask(1, "FLUSHDB"), b"OK")
    add_documents(shards, 5)
    expect_equal(shards.ask(0, *COUNT), [5])


@case()
def what_would_cover_only_one_shard_is_refused(env: Environment) -> None:
    shards = with_index(Shards(env, 2))
    for number in 0, 1:
        with shards.connect(number) as connection:
            for request in COUNT, ["FT.DROPINDEX", "index"]:
                replies = connection.pipeline([("MULTI",), request, ("EXEC",)])
                expect_error(replies[1], b"transaction cannot", b"on its own")
                expect_error(replies[2], b"EXECABORT")
                expect_error(connection.ask("EVAL", "return redis.call(unpack(ARGV))", 0, *request),
                             b"script cannot")
            for words, remedy in [("FT.CREATE new SKIPINITIALSCAN SCHEMA a TAG", b"omit"),
                                  ("FT.SYNUPDATE index 1 SKIPINITIALSCAN a b", b"omit"),
                                  ("FT.PROFILE index SEARCH QUERY *", b"FT.EXPLAIN")]:
                expect_error(connection.ask(*words.split()), b"with shards", remedy)
            expect(b"word" in connection.ask("FT.EXPLAIN", "index", "word"), "no explanation")
            expect_equal(connection.pipeline([("FT._LIST",), ("FT.SYNDUMP", "index"), COUNT]),
                         [[b"index"], [], [30]])


@case(timeout=120)
def the_largest_synonym_list_reaches_all_shards(env: Environment) -> None:
    shards = with_index(Shards(env, 2))
    with shards.connect(1) as connection:
        number = 0
        for count in 200, 10, 1:
            reply = b"OK"
            while reply == b"OK":
                terms = [f"{number + offset:0480}" for offset in range(count)]
                reply = connection.ask("FT.SYNUPDATE", "index", "g", *terms)
                number += count * (reply == b"OK")
            expect_error(reply, b"limited to")
        expect_error(connection.ask("FT.SYNUPDATE", "index", "g", "SKIPINITIALSCAN", "a"), b"omit")
    expect(number > 2000, "too few synonyms", number)
    expect_equal([len(shards.ask(shard, "FT.SYNDUMP", "index")) for shard in (0, 1)],
                 [2 * number] * 2)


@case()
def a_user_needs_permission_for_the_keys_of_the_index(env: Environment) -> None:
    shards = with_index(Shards(env, 2))
    shards.ask(0, "ACL", "SETUSER", "app", "on", ">secret", "~doc:1*", "+@all")
    with shards.connect(1) as connection:
        connection.ask("AUTH", "app", "secret")
        for words in ["FT.SEARCH index word", "FT.AGGREGATE index *", "FT.INFO index",
                      "FT.DROPINDEX index", "FT.CREATE new SCHEMA a TAG"]:
            expect_error(connection.ask(*words.split()), b"NOPERM")
        shards.ask(0, "ACL", "SETUSER", "app", "~doc:*")
        expect_equal(connection.ask("FT.SEARCH", "index", "word", "WITHSCORES")[0], 30)
        shards.ask(0, "ACL", "SETUSER", "app", "-ft.search")
        expect_error(connection.ask(*COUNT), b"NOPERM")


# ---- dropping documents ----

def key_count(shards: Shards) -> int:
    return sum(shards.ask(number, "DBSIZE") for number in range(len(shards.clusters)))


@case(timeout=90)
def any_server_drops_an_index_with_the_documents_of_all_shards(env: Environment) -> None:
    shards = Shards(env, 2, 3, witness=True).start()
    shards.ask_owner("HSET", "other", "text", "word")
    shards.ask_owner("SET", "doc:string", "word")
    drops = ["FT.DROPINDEX index DD", "FT.DROP index", "FT._DROPIFX index", "FT.DROPINDEX alias dd"]
    for address, drop in zip(data_members(shards), drops, strict=True):
        add_documents(shards, 30)
        with resp.Connection(address) as connection:
            replies = connection.pipeline([CREATE, ("FT.ALIASADD", "alias", "index"), drop.split(),
                                           ("FT._LIST",), ("FT.DROPINDEX", "index", "DD"),
                                           ("FT._DROPINDEXIFX", "index", "DD")])
        expect_equal(replies, [b"OK"] * 3 + [[], b"Unknown Index name", b"OK"], drop)
        expect_equal(key_count(shards), 2, "the keys that are not documents")
    shards.ask(0, *CREATE)
    add_documents(shards, 30)
    expect_error(shards.ask(1, "FT.DROPINDEX", "index", "DD", "more"), b"Unknown argument")
    expect_equal(key_count(shards), 32, "the keys after an invalid command")
    shards.succeed("FT.DROPINDEX", "index", "DD")
    expect_equal(key_count(shards), 2, "the keys after the shell's command")


@case()
def dropping_documents_needs_write_permission_and_logs_the_user(env: Environment) -> None:
    shards = with_index(Shards(env, 2))
    shards.ask(0, "ACL", "SETUSER", "app", "on", ">secret", "%R~doc:*", "+ft.dropindex")
    with shards.connect(0) as connection:
        connection.ask("AUTH", "app", "secret")
        refusal = connection.ask("FT.DROPINDEX", "index", "DD")
        expect_equal(refusal.code, "NOPERM")
        expect_equal(shards.ask(1, *COUNT), [30])
        shards.ask(0, "ACL", "SETUSER", "app", "~doc:*")
        expect_equal(connection.ask("FT.DROPINDEX", "index", "DD"), b"OK")
    expect_equal(key_count(shards), 0)
    logged = env.run("inspect", shards.servers[1].data, "--by-user", "app").stdout
    expect(b"dropindex" in logged.lower(), "the other shard has not logged the user", logged)


@case(timeout=90)
def no_document_is_dropped_while_a_shard_is_down(env: Environment) -> None:
    shards = with_index(Shards(env, 2))
    shards.servers[1].kill()
    with resp.Connection(shards.servers[0].client_address, timeout=30) as connection:
        expect_error(connection.ask("FT.DROPINDEX", "index", "DD"), b"CLUSTERDOWN", b"shard 1")
        shards.servers[1].start()
        wait_until(lambda: connection.ask(*COUNT) == [30], 20, "all documents are there")


@case(timeout=120)
def a_drop_that_overlaps_a_failover_can_be_repeated(env: Environment) -> None:
    shards = with_index(Shards(env, 2, 3), 3000)
    with resp.Connection(shards.clusters[1].followers()[0].client_address, timeout=30) as client:
        victim = shards.clusters[random.randrange(2)].wait_settled()
        client.send(resp.encode("FT.DROPINDEX", "index", "DD"))
        time.sleep(random.random() / 20)
        victim.kill()
        reply = client.receive()
        expect(reply == b"OK" or reply.code in ("UNKNOWN", "CLUSTERDOWN"), "another reply", reply)
        wait_until(lambda: client.ask("FT._DROPINDEXIFX", "index", "DD") == b"OK", 30, "a retry")
    expect_equal(key_count(shards), 0)


# ---- failures ----

@case(timeout=90)
def a_search_fails_while_a_shard_is_down_and_names_it(env: Environment) -> None:
    shards = with_index(Shards(env))
    lost = shards.clusters[2].servers[0]
    lost.pause()
    with resp.Connection(shards.servers[0].client_address, timeout=30) as connection:
        expect_error(connection.ask(*COUNT), b"CLUSTERDOWN", b"shard 2")
        lost.kill()
        expect_error(connection.ask("FT.ALIASADD", "alias", "index"), b"UNKNOWN", b"shard 2")
        connection.send(resp.encode(*COUNT))
        lost.start()
        expect_equal(connection.receive(), [30], "the reply to a search that has waited")
    wait_until(lambda: shards.ask(2, "FT.SEARCH", "alias", *COUNT[2:]) == [30], 10, "it is back")


@case(timeout=90)
def searches_continue_through_failovers(env: Environment) -> None:
    shards = with_index(Shards(env, 2, 3))
    with resp.Connection(shards.clusters[0].followers()[0].client_address, timeout=30) as client:
        for number in 1, 0:
            shards.clusters[number].wait_settled().kill()
            for _ in range(20):
                expect_equal(client.ask("FT.SEARCH", "index", "word", "NOCONTENT")[0], 30)


@case()
def a_server_stops_although_searches_wait_and_their_clients_have_left(env: Environment) -> None:
    shards = with_index(Shards(env, 2))
    clients = [shards.connect(0) for _ in range(10)]
    shards.servers[1].pause()
    for client in clients:
        client.send(resp.encode(*COUNT))
    expect(clients[0].is_silent(), "a reply without all shards")
    for client in clients[1:]:
        client.close()
    expect_equal(shards.servers[0].terminate(20), 0, "the exit status")
    expect(isinstance(clients[0].receive(), resp.Error), "no error")
    shards.servers[1].resume()


# ---- limits ----

def expect_open_links(shards: Shards) -> None:
    expect(all("cannot reach" not in server.log().partition("connected to shard")[2]
               for server in shards.servers), "a link was closed")


@case(timeout=180)
def large_results_arrive_whole_beside_small_ones_or_fail(env: Environment) -> None:
    shards = with_index(Shards(env, 2), 0)
    add_documents(shards, 160, "blob", b"x" * MIB)
    counts: list[Any] = []
    is_done = threading.Event()

    def count_meanwhile() -> None:
        with shards.connect(0) as other:
            while not is_done.is_set():
                counts.append(other.ask(*COUNT))
                time.sleep(0.01)

    thread = threading.Thread(target=count_meanwhile)
    thread.start()
    try:
        with resp.Connection(shards.servers[0].client_address, timeout=60) as connection:
            reply = connection.ask("FT.SEARCH", "index", "*", "SORTBY", "number", "LIMIT", 5, 15)
            expect_equal(reply[1::2], [b"doc:%d" % number for number in range(5, 20)])
            expect(all(b"x" * MIB in fields for fields in reply[2::2]), "a value differs")
            expect_error(connection.ask("FT.AGGREGATE", "index", "*", "LOAD", "*"), b"too large",
                         b"LIMIT")
    finally:
        is_done.set()
        thread.join()
    expect(counts and all(count == [160] for count in counts), "a count differs", counts)
    expect_open_links(shards)


@case(timeout=180)
def a_pattern_with_too_many_terms_for_scores_names_the_remedy(env: Environment) -> None:
    shards = with_index(Shards(env, 2), 0)
    for number in range(10):
        shards.ask_owner("HSET", f"doc:{number}", "text",
                         " ".join(f"term{number}x{word}" for word in range(9000)))
    expect_error(shards.ask(0, "FT.SEARCH", "index", "term*"), b"more specific", b"DISMAX")
    expect_equal(shards.ask(0, "FT.SEARCH", "index", "term*", "NOCONTENT", "SCORER", "DISMAX")[0],
                 10)
    expect_equal(shards.ask(0, "FT.SEARCH", "index", "term1*", "NOCONTENT"), [1, b"doc:1"])


@case(timeout=120)
def a_query_near_the_size_limit_works_or_fails_without_closing_links(env: Environment) -> None:
    shards = with_index(Shards(env, 2))

    def works(size: int) -> bool:
        reply = shards.ask(0, "FT.SEARCH", "index", "word", "LIMIT", 0, 1, "PARAMS", 4,
                           "a", b"x" * (size // 2), "b", b"x" * (size - size // 2))
        expect(reply[0] == 30 or reply.code == "ERR", "another reply", reply)
        return bool(reply[0] == 30)

    low, high = MIB // 2, 2 * MIB
    expect(works(low) and not works(high), "the limit is elsewhere")
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (middle, high) if works(middle) else (low, middle)
    expect_open_links(shards)


# ---- splits ----

@case(timeout=90)
def searches_during_splits_find_each_document_once(env: Environment) -> None:
    count = 6000
    shards = Shards(env, 0).start()
    vector = "vector VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2".split()
    expect_equal(shards.ask(0, *CREATE, *vector), b"OK")
    with shards.connect(0) as connection:
        connection.pipeline([("HSET", f"doc:{number}", "text", "word", "number", number,
                              "vector", struct.pack("<2f", number, 0)) for number in range(count)])
    first = [f"doc:{number}".encode() for number in range(8)]
    expected = {
        (*COUNT,): [count],
        (*"FT.SEARCH index word NOCONTENT SORTBY number LIMIT 0 8".split(),): [count, *first],
        (*"FT.AGGREGATE index * GROUPBY 0 REDUCE SUM 1 @number AS sum".split(),):
            [1, [b"sum", b"%d" % sum(range(count))]],
        ("FT.SEARCH", "index", "*=>[KNN 8 @vector $v AS distance]", "PARAMS", 2, "v", bytes(8),
         "SORTBY", "distance", "NOCONTENT", "DIALECT", 2): [8, *first]}

    def search(shard: int) -> None:
        for words, reply in expected.items():
            expect_equal(shards.ask(shard, *words), reply, str(words))

    for parent in 0, 1:
        child = shards.new_servers(parent)
        shards.begin_split(parent, child)
        child.start(wait=False)
        with ThreadPoolExecutor(1) as pool:
            split = pool.submit(shards.finish_split, child)
            while not split.done():
                search(0)
            split.result()
        search(parent + 1)


@case(timeout=90)
def a_long_synonym_list_survives_the_first_split(env: Environment) -> None:
    shards = Shards(env, 0).start()
    expect_equal(shards.ask(0, *CREATE), b"OK")
    expect_equal(shards.ask(0, "FT.SYNUPDATE", "index", "g", "word", *range(400)), b"OK")
    shards.split(0)
    add_documents(shards, 30)
    expect_equal(shards.ask(1, "FT.SYNUPDATE", "index", "g", "new"), b"OK")
    for shard in 0, 1:
        expect_equal(len(shards.ask(shard, "FT.SYNDUMP", "index")), 2 * 402)
        expect_equal(shards.ask(shard, "FT.SEARCH", "index", "new", "LIMIT", 0, 0), [30])


@case(timeout=90)
def dropping_an_index_during_a_split_leaves_no_document(env: Environment) -> None:
    shards = Shards(env, 0).start()
    child = shards.new_servers(0)
    shards.begin_split(0, child)
    child.start(wait=False)
    keys = [f"doc:{number}" for number in range(20)]

    def ask_owner(*words: Any) -> Any:
        reply = shards.ask(0, *words)
        is_moved = isinstance(reply, resp.Error) and reply.code == "MOVED"
        return resp.ask(reply.split()[2].decode(), *words) if is_moved else reply

    with ThreadPoolExecutor(1) as pool:
        split = pool.submit(shards.finish_split, child)
        while not split.done():
            expect_equal([ask_owner("HSET", key, "text", "word") for key in keys], [1] * len(keys))
            expect_equal(shards.ask(0, *CREATE), b"OK")
            expect_equal(shards.ask(0, "FT.DROPINDEX", "index", "DD"), b"OK")
            expect_equal([ask_owner("EXISTS", key) for key in keys], [0] * len(keys))
        split.result()


if __name__ == "__main__":
    run()
