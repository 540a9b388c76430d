"""Creating, changing and dropping indexes and aliases, and how servers describe the commands."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import native
import resp
from cluster import Environment
from indexes import expect_error, expect_reply, send, succeed
from tap import case, expect, expect_equal, run, wait_until
from undoing import Shell

VECTOR = "TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"


def connect(env: Environment) -> resp.Connection:
    return resp.Connection(env.cluster(size=1).wait_settled().client_address, timeout=60)


def fields_of(client: resp.Connection, index: str) -> str:
    info = client.ask("FT.INFO", index)
    return " ".join(field[3].decode() for field in info[info.index(b"attributes") + 1])


@case()
def options_are_accepted_in_the_forms_that_libraries_send(env: Environment) -> None:
    client = connect(env)
    for number, (definition, names) in enumerate((
            ("ON HASH PREFIX 2 a: b: FILTER '@n>1' LANGUAGE German LANGUAGE_FIELD l SCORE 0.5 "
             "SCORE_FIELD s PAYLOAD_FIELD p MAXTEXTFIELDS NOOFFSETS NOHL NOFIELDS NOFREQS ASYNC "
             "INDEXALL ENABLE STOPWORDS 1 schema SKIPINITIALSCAN SCHEMA n NUMERIC", "n"),
            ("prefix 0 on json schema $.a[*] as a tag casesensitive separator | $.b geo", "a $.b"),
            ("SCHEMA t TEXT SORTABLE NOSTEM WEIGHT 2 INDEXMISSING UNF", "t"),
            ("LANGUAGE Chinese SCHEMA t TEXT", "t"),
            ("SCHEMA tag TAG SORTABLE text TEXT NOSTEM geo GEO", "tag text geo"),
            ("SCHEMA t TEXT weight NUMERIC nostem TAG separator TEXT SORTABLE indexempty AS e TAG",
             "t weight nostem separator e"),
            (f"SCHEMA v VECTOR FLAT 10 {VECTOR} INITIAL_CAP 100 BLOCK_SIZE 10 INDEXMISSING "
             f"v AS w VECTOR hnsw 10 M 8.0 {VECTOR.lower()} EPSILON 1.0E-2", "v w"))):
        succeed(client, f"FT.CREATE i{number} {definition}")
        expect_equal(fields_of(client, f"i{number}"), names, definition)


@case()
def a_rejected_definition_names_the_cause_and_is_logged(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    client = resp.Connection(server.client_address)
    rejected = (
        ("SCHEMA g GEOSHAPE FLAT", "GEOSHAPE"), ("SCHEMA t TEXT PHONETIC dm:en", "PHONETIC"),
        (f"SCHEMA v VECTOR SVS-VAMANA 6 {VECTOR}", "SVS-VAMANA"),
        ("TEMPORARY 5 SCHEMA t TAG", "TEMPORARY"),
        ("LANGUAGE klingon SCHEMA t TAG", "klingon"), ("ON SET SCHEMA t TAG", "HASH JSON"),
        ("PREFIX 9 a SCHEMA t TAG", "PREFIX"), ("PREFIX -1 SCHEMA t TAG", "PREFIX"),
        ("SCORE 2 SCHEMA t TAG", "SCORE"), ("SCORE nan SCHEMA t TAG", "SCORE"),
        ("FAST SCHEMA t TAG", "FAST"), ("PREFIX 1 a", "No schema"), ("ON HASH SCHEMA", "missing"),
        ("SCHEMA t TAG u", "`u`"), ("SCHEMA t TAG u AS t TAG", "Duplicate"),
        ("SCHEMA '' TAG", "empty"), ("SCHEMA t TAG NOINDEX INDEXMISSING", "NOINDEX"),
        ("ON JSON SCHEMA $.a TAG $[ TAG", "JSONPath"),
        ("FILTER nothing(1) SCHEMA t TAG", "nothing"),
        (f"SCHEMA v VECTOR FLAT 8 {VECTOR} M 8", "FLAT: M"),
        (f"SCHEMA v VECTOR HNSW 3 {VECTOR}", "number of arguments"),
        (f"SCHEMA v VECTOR HNSW 8 {VECTOR} DIM 32769", "DIM"))
    succeed(client, "FT.CREATE old SCHEMA t TAG")
    expect_error(client, "FT.CREATE old SCHEMA t TAG", "Index already exists")
    for definition, cause in rejected:
        expect_error(client, "FT.CREATE shop " + definition, cause)
    succeed(client, "SELECT 1")
    expect_error(client, "FT.CREATE shop SCHEMA t TAG", "database 0")
    expect_reply(client, "FT._LIST", [b"old"])
    server.terminate()
    lines = [line for line in server.log().splitlines() if "FT.CREATE" in line]
    expect(1 < len(lines) < len(rejected) and "shop" in lines[0] and "GEOSHAPE" in lines[0],
           "the first few errors in the log", lines)


@case()
def definitions_can_reach_their_limits_but_not_exceed_them(env: Environment) -> None:
    client = connect(env)
    fields = " ".join(f"f{number} TAG" for number in range(1024))
    succeed(client, f"FT.CREATE {'n' * 500} PREFIX 1024 {'p ' * 1024} SCHEMA t TAG",
            f"FT.CREATE wide SCHEMA {fields}", f"FT.CREATE long SCHEMA {'t' * 131000} TAG")
    expect_error(client, f"FT.CREATE {'n' * 501} SCHEMA t TAG", "500 bytes")
    expect_error(client, "FT.ALIASADD '' wide", "500 bytes")
    expect_error(client, f"FT.CREATE i PREFIX 1025 {'p ' * 1025} SCHEMA t TAG", "1024")
    expect_error(client, "FT.ALTER wide SCHEMA ADD t TAG", "1024 fields")
    expect_error(client, f"FT.ALTER long SCHEMA ADD {'u' * 100} TAG", "131072 bytes")
    succeed(client, "MULTI", *(f"FT.CREATE {number} SCHEMA t TAG" for number in range(1021)),
            "EXEC")
    expect_error(client, "FT.CREATE i SCHEMA t TAG", "1024 indexes")
    expect_equal(len(client.ask("FT._LIST")), 1024, "the indexes")


@case()
def alter_indexes_existing_keys_even_those_that_were_skipped(env: Environment) -> None:
    client = connect(env)
    succeed(client, "HSET old t a n 1", "FT.CREATE i SKIPINITIALSCAN SCHEMA t TAG",
            "HSET new t a n 1", "FT.ALIASADD a i")
    expect_reply(client, "FT.SEARCH i @t:{a} NOCONTENT", [1, b"new"])
    expect_error(client, "FT.ALTER i SKIPINITIALSCAN SCHEMA ADD n NUMERIC", "SKIPINITIALSCAN")
    expect_error(client, "FT.ALTER i SCHEMA ADD n NUMERIC t TEXT", "Duplicate")
    expect_error(client, "FT.ALTER i SCHEMA ADD sortable TAG", "named like an option")
    succeed(client, "FT.ALTER a SCHEMA ADD n NUMERIC")
    expect_equal(fields_of(client, "i"), "t n", "the fields")
    expect_reply(client, "FT.SEARCH i '@n:[1 1]' NOCONTENT", [2, b"new", b"old"])


@case()
def an_alias_lasts_as_long_as_its_index(env: Environment) -> None:
    client = connect(env)
    succeed(client, "FT.CREATE i SCHEMA one TAG", "FT.CREATE j SCHEMA two TAG", "FT.ALIASADD a i",
            "FT.ALIASADD b i", "FT.ALIASUPDATE c i", "FT.ALIASUPDATE b j", "FT.ALIASADD i j")
    expect_error(client, "FT.ALIASADD d a", "alias itself")
    expect_error(client, "FT.ALIASUPDATE a missing", "no such index")
    expect_equal([fields_of(client, name) for name in "abi"], ["one", "two", "one"])
    succeed(client, "FT.DROPINDEX a")
    expect_equal(client.ask("FT.DROPINDEX", "a"), b"Unknown Index name")
    expect_equal([fields_of(client, name) for name in "bi"], ["two", "two"])
    for name in "ac":
        expect_error(client, "FT.ALIASDEL " + name, "does not exist")


@case()
def the_variants_for_replicas_can_be_repeated(env: Environment) -> None:
    client = connect(env)
    succeed(client, "HSET k t a", *2 * ["FT._CREATEIFNX i SCHEMA t TAG", "FT._ALIASADDIFNX a i",
                                        "FT._ALTERIFNX i SCHEMA ADD u TAG"])
    expect_equal(fields_of(client, "a"), "t u", "the fields")
    succeed(client, *2 * ["FT._ALIASDELIFX a", "FT._DROPINDEXIFX i _FORCEKEEPDOCS",
                          "FT._DROPIFX i"])
    expect_equal(send(client, "FT._LIST", "DBSIZE"), [[], 1])


@case()
def only_a_flush_of_database_0_drops_the_definitions(env: Environment) -> None:
    cluster = env.cluster()
    client = resp.Connection(cluster.followers()[0].client_address)
    create = "FT.CREATE i SCHEMA t TAG", "FT.ALIASADD a i"
    succeed(client, *create, "SELECT 1", "FLUSHDB", "SELECT 0", "SWAPDB 0 1")
    expect_error(client, """EVAL "redis.call('FLUSHALL') redis.call('GET', ('k'):rep(70000))" 0""",
                 "discarded")
    expect_equal(send(client, "FT._LIST", "DBSIZE", "KEYS *"), [[b"i"], 0, []])
    for flush in "FLUSHDB", "FLUSHALL ASYNC", """EVAL "redis.call('FLUSHDB')" 0""":
        succeed(client, flush, *create)
    with native.Connection(cluster.wait_leader().client_address) as connection:
        expect_equal(connection.ask(native.command(native.CLEAR)).status, 0, "the native CLEAR")
    expect_reply(client, "FT._LIST", [])
    cluster.wait_equal()


@case()
def definitions_survive_a_snapshot_and_a_replay(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.wait_settled()
    client = resp.Connection(server.client_address)
    succeed(client, "HSET old t a", "FT.CREATE i SKIPINITIALSCAN SCHEMA t TAG", "FT.ALIASADD a i",
            "HSET new t a")
    env.client(cluster, "snapshot").check_returncode()
    succeed(client, "FT.CREATE j SCHEMA t TAG")
    server.kill()
    server.start()
    client = resp.Connection(cluster.wait_leader().client_address)
    expect_reply(client, "FT.SEARCH a * NOCONTENT", [1, b"new"])
    expect_reply(client, "FT.SEARCH j * NOCONTENT", [2, b"new", b"old"])


@case()
def a_drop_deletes_exactly_the_documents_and_only_on_request(env: Environment) -> None:
    cluster = env.cluster()
    client = resp.Connection(cluster.followers()[0].client_address)
    others = [b"a:filtered", b"a:invalid", b"a:json", b"a:string", b"b"]
    succeed(client, "HSET a:filtered n 1", "HSET a:invalid n x", "JSON.SET a:json $ {}",
            "SET a:string 1", "HSET b n 1")
    for drop, deletes in (("DROPINDEX i", False), ("DROPINDEX i ''", False),
                          ("DROP i KEEPDOCS", False), ("DROP i", True), ("DROPINDEX i dd", True)):
        succeed(client, "HSET a: n 1", "HSET a:z n 1", "HSET c other 1",
                """FT.CREATE i PREFIX 4 c a:z a: c FILTER '@__key!="a:filtered"' """
                "SCHEMA n NUMERIC")
        expect_error(client, "FT.DROP i KEEPDOC", "Unknown argument")
        succeed(client, "FT." + drop)
        expect_reply(client, "KEYS *",
                     others if deletes else sorted(others + [b"a:", b"a:z", b"c"]))
    cluster.wait_equal()


@case(timeout=60)
def dropped_documents_are_reported_and_can_be_restored(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.wait_settled()
    client, subscriber, cache, watcher = (resp.Connection(server.client_address, protocol=3)
                                          for _ in range(4))
    succeed(client, "FT.CREATE i SCHEMA t TAG", "HSET k t a", "CONFIG SET changes-stream changes",
            "CONFIG SET notify-keyspace-events KA")
    succeed(subscriber, "SUBSCRIBE __keyspace@0__:k")
    succeed(cache, "CLIENT TRACKING ON", "HGET k t")
    succeed(watcher, "WATCH k")
    succeed(client, "FT.DROPINDEX i DD")
    expect_equal(subscriber.receive()[2], b"del", "the notification")
    expect_equal(cache.receive(), [b"invalidate", [b"k"]], "the invalidation")
    expect_equal(send(watcher, "MULTI", "SET x 1", "EXEC")[2], None, "the watcher's EXEC")
    expect_equal(client.ask("XRANGE", "changes", "-", "+")[-1][1][3:6:2], [b"del", b"k"])
    shell = Shell(env, KVAPP_CLUSTER=cluster.text)
    wait_until(lambda: "FT.DROPINDEX" in shell.run(f"kvapp inspect {server.data} --key k"), 30,
               "the drop in the key's history")
    shell.undo(f"kvapp undo {server.data} --command ft.dropindex")
    expect_reply(client, "HGET k t", b"a")


@case(timeout=60)
def a_drop_is_all_or_nothing_and_works_when_memory_is_full(env: Environment) -> None:
    client = connect(env)
    client.pipeline([("HSET", number, "t", "a", "padding", "x" * 300) for number in range(5000)])
    succeed(client, "FT.CREATE i SCHEMA t TAG", "CONFIG SET command-time-limit 2ms")
    expect_error(client, "FT.DROPINDEX i DD", "too much work")
    succeed(client, "CONFIG SET command-time-limit 60000", "CONFIG SET memory-max 1M")
    wait_until(lambda: isinstance(client.ask("HSET", 0, "t", "b"), resp.Error), 20, "full memory")
    expect_error(client, "FT.CREATE j SCHEMA t TAG", "OOM")
    expect_equal(send(client, "DBSIZE", "FT.DROPINDEX i DD", "DBSIZE"), [5000, b"OK", 0])


@case()
def both_config_commands_show_and_check_the_settings(env: Environment) -> None:
    client = connect(env)
    succeed(client, "FT.CONFIG SET DEFAULT_DIALECT 1", "CONFIG SET search-default-scorer BM25STD")
    expect_error(client, "FT.CONFIG SET DEFAULT_DIALECT 5", "between 1 and 4")
    expect_error(client, "FT.CONFIG SET DEFAULT_SCORER TFIDF", "pass SCORER")
    expect_equal(send(client, "MULTI", "FT.CONFIG SET ON_TIMEOUT FAIL", "FT.CONFIG SET TIMEOUT 70",
                      "EXEC")[-1], [b"OK", b"OK"])
    expect_error(client, "CONFIG SET search-on-timeout return", "partial results")
    expect_error(client, "FT.CONFIG SET NOGC true", "Invalid option")
    expect_reply(client, "FT.CONFIG GET NOGC", [])
    expect_reply(client, "FT.CONFIG GET timeout", [[b"TIMEOUT", b"70"]])
    succeed(client, "HELLO 3")
    old, new = send(client, "FT.CONFIG GET *", "CONFIG GET search-*")
    expect_equal(sorted(dict(old).values()), sorted(dict(new).values()), "the values")


@case()
def a_missing_command_names_its_feature(env: Environment) -> None:
    client = connect(env)
    for name, feature in (("FT.SPELLCHECK", "spell checking"), ("ft.dictadd", "spell checking"),
                          ("FT.SYNADD", "FT.SYNADD"), ("VADD", "vector sets")):
        expect_error(client, name + " a b", "does not support " + feature)
        expect_reply(client, "COMMAND INFO " + name, [None])


if __name__ == "__main__":
    run()
