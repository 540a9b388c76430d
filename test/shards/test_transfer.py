"""`kvapp import` and `kvapp export` with shards, and with the files of a real Redis."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment
from migrating import Redis, contents
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run

LIBRARY = "#!lua name=shop\nredis.register_function('seven', function() return 7 end)"


def tool(env: Environment, status: int, *words: str, stdin: bytes = b"") -> str:
    done = env.run(*words, stdin=stdin, timeout=90)
    expect(done.returncode == status, f"expected status {status}", words, done.stderr)
    text: str = (done.stdout + done.stderr).decode(errors="replace")
    return text


def load(env: Environment, name: str) -> Redis:
    redis = Redis(env, "--dir", env.folder, "--dbfilename", name)
    redis.wait_for("Ready to accept")
    return redis


@case(timeout=120)
def a_file_is_imported_into_the_shards_and_exported_as_one(env: Environment) -> None:
    redis, shards = Redis(env), Shards(env).start()
    redis.send(*[("SET", f"key{index}", index, "EX", 100_000) for index in range(100)],
               ("FUNCTION", "LOAD", LIBRARY), ("SELECT", 3), ("SADD", shards.key_of(2), "a"),
               ("SAVE",))
    dump, wanted = os.path.join(redis.folder, "dump.rdb"), contents(redis.address)
    one_address = ("--cluster", shards.clusters[1].text)
    output = tool(env, 0, "import", *one_address, dump)
    expect("101 keys" in output and "1 function libraries" in output, "the report", output)
    parts = [contents(server.direct_address, 16 if number == 0 else 1)
             for number, server in enumerate(shards.servers)]
    for number, part in enumerate(parts):
        expect_equal(part, {(database, key): value for (database, key), value in wanted.items()
                            if number == (0 if database else shards.owner(key))})
        expect_equal(shards.ask(number, "FCALL", "seven", 0), 7)
    shards.change_only(2, "FUNCTION", "FLUSH")
    output = tool(env, 0, "import", "--cluster", shards.text, dump)
    expect("cluster: 101 keys" in output, "existing keys were not noticed", output)
    expect_equal(shards.ask(2, "FCALL", "seven", 0), 7, "the missing library")
    tool(env, 0, "export", *one_address, os.path.join(env.folder, "all.rdb"))
    exported = load(env, "all.rdb")
    expect_equal((contents(exported.address), exported.ask("FCALL", "seven", 0)), (wanted, 7))
    tool(env, 0, "export", *one_address, "--shard", "2", os.path.join(env.folder, "one.rdb"))
    expect_equal(contents(load(env, "one.rdb").address), parts[2])


@case(timeout=120)
def a_large_value_is_assembled_in_the_slot_of_its_key(env: Environment) -> None:
    redis, shards = Redis(env), Shards(env, 2).start()
    names = [next(key for key in shards.keys_of(1) if shards.owner(key + ":kvapp-import") == 0),
             "{}odd", "{tag}ged"]
    elements = [os.urandom(100_000) for _ in range(30)]
    redis.send(*[("RPUSH", name, *elements) for name in names], ("SAVE",))
    tool(env, 0, "import", "--cluster", shards.clusters[0].text,
         os.path.join(redis.folder, "dump.rdb"))
    for name in names:
        expect(shards.ask_owner("LRANGE", name, 0, -1) == elements, "the list differs", name)
    expect_equal(shards.ask(0, "DBSIZE") + shards.ask(1, "DBSIZE"), len(names))


@case(timeout=120)
def search_indexes_are_imported_and_exported_once(env: Environment) -> None:
    plain, shards = env.cluster(size=1), Shards(env, 2).start()
    with resp.Connection(plain.wait_settled().client_address) as connection:
        connection.pipeline([("FT.CREATE", "books", "SCHEMA", "a", "TAG"), ("HSET", "b", "a", 1)])
    file = env.run("export", "--cluster", plain.text, "--target", "kvapp", "-").stdout
    tool(env, 0, "import", "--cluster", shards.text, "-", stdin=file)
    expect_equal(shards.ask(1, "FT.SEARCH", "books", "@a:{1}"), [1, b"b", [b"a", b"1"]])
    export = "export", "--cluster", shards.text, "--skip", "index:books", "-"
    expect_equal(env.run(*export).stdout.count(b"kvapp-index"), 1)
    shards.ask(0, "FLUSHALL")
    shards.ask(1, "FLUSHALL")
    output = tool(env, 1, "import", "--cluster", shards.text, "--shard", "1", "-",
                  stdin=env.run(*export).stdout)
    expect("omit --shard" in output, "no reason", output)


@case(timeout=120)
def an_export_names_what_it_leaves_out_and_needs_every_shard(env: Environment) -> None:
    shards, path = Shards(env, 2).start(), os.path.join(env.folder, "all.rdb")
    expect_equal(shards.ask(0, "CONFIG", "SET", "changes-stream", "__shard__:changes"), b"OK")
    for number in 0, 1:
        shards.change_only(number, "FUNCTION", "LOAD", f"{LIBRARY} -- {number}")
        shards.ask(number, "SET", shards.key_of(number), 1)
    output = tool(env, 1, "export", "--cluster", shards.text, path)
    expect("library:" in output and "key:__shard__:changes" in output and not os.path.exists(path),
           "the losses", output)
    tool(env, 0, "export", "--cluster", shards.text, "--skip", "library:*,key:__shard__:*", path)
    expect_equal(load(env, "all.rdb").ask("DBSIZE"), 2)
    os.remove(path)
    shards.servers[1].kill()
    output = tool(env, 3, "export", "--cluster", shards.text, "--timeout", "2s", path)
    expect("shard 1" in output and not os.path.exists(path), "a partial export", output)


if __name__ == "__main__":
    run()
