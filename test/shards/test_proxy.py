"""The client port serves the keys of all shards to plain Redis clients."""

import random
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import resp
from cluster import Environment
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until


def code(reply: Any) -> Any:
    return reply.code if isinstance(reply, resp.Error) else reply


def transaction(*requests: tuple[Any, ...]) -> list[tuple[Any, ...]]:
    return [("MULTI",), *requests, ("EXEC",)]


def draw_requests(chance: random.Random) -> list[tuple[Any, ...]]:
    """Returns a request or a transaction that needs no atomicity across slots."""
    def key() -> str:
        return f"{{{chance.randrange(12)}}}{chance.choice('ab')}"

    def keys() -> list[str]:
        return [key() for _ in range(chance.randint(1, 6))]

    one, tag = key(), f"{{{chance.randrange(12)}}}"
    value = "v" * chance.choice([1, 1, 1, 100, 40_000, 400_000])
    choices: list[list[tuple[Any, ...]]] = [
        [("SET", one, value)], [("GET", one)], [("GET", one)], [("INCR", one)], [("PING",)],
        [("APPEND", one, chance.randrange(10))], [("RPUSH", one, value)], [("LRANGE", one, 0, 3)],
        [("HSET", one, "f", value)], [("HGETALL", one)], [("MGET", *keys())], [("DEL", *keys())],
        [("EXISTS", *keys())], [("DBSIZE",)], [("SET", one)], [("ZADD", one, "x", "y")],
        [("SELECT", 3), ("INCR", one), ("MGET", *keys()), ("DBSIZE",), ("SELECT", 0)],
        [("MSET", f"{tag}a", 1, f"{tag}b", 2)], [("RENAME", f"{tag}a", f"{tag}b")],
        [("EVAL", "return {redis.pcall('incr', KEYS[1]), ARGV[1]}", 1, one, "x")],
        [("CLIENT", "REPLY", "SKIP"), ("SET", one, "unanswered"), ("GET", one)],
        transaction(("INCR", f"{tag}a"), ("ECHO", "x"), ("GET", f"{tag}b"), ("INCRBY", tag, "x")),
        transaction(("SELECT", 2), ("INCR", one), ("SELECT", 0)),
        [("WATCH", one), *transaction(("SET", one, 7))], [("WATCH", one), *transaction()],
        [("WATCH", one), ("DEL", one), ("SET", one, 1), *transaction(("SET", one, 8))],
        [("WATCH", one), ("SET", one, 2), ("UNWATCH",), *transaction(("INCR", one))],
    ]
    return chance.choice(choices)


@case()
def random_pipelines_get_the_replies_of_a_cluster_without_shards(env: Environment) -> None:
    shards, model = Shards(env, 3).start(), env.cluster(1)
    for seed, protocol in enumerate([2, 3, 2]):
        chance = random.Random(seed)
        with (shards.connect_plainly(seed, protocol) as plain,
              resp.Connection(model.servers[0].client_address, protocol=protocol) as expected):
            for _ in range(60):
                requests = [request for _ in range(chance.choice([1, 3, 30]))
                            for request in draw_requests(chance)]
                answered = len(requests) - 2 * requests.count(("CLIENT", "REPLY", "SKIP"))
                for connection in plain, expected:
                    connection.send(b"".join(resp.encode(*request) for request in requests))
                for index in range(answered):
                    got, wanted = plain.receive_raw(), expected.receive_raw()
                    expect(got == wanted, "the replies differ", seed, index, got[:99], wanted[:99])


@case()
def what_cannot_be_atomic_is_refused_without_effect(env: Environment) -> None:
    shards = Shards(env, 2).start()
    here, neighbor, there = shards.key_of(0), shards.key_of(0, "other"), shards.key_of(1)
    with shards.connect_plainly(0) as plain:
        plain.ask("SET", here, "old")
        for other in neighbor, there:
            for request in [("MSET", here, 1, other, 2), ("RENAME", here, other),
                            ("BLPOP", here, other, 1), ("WATCH", here, other),
                            ("EVAL", "return redis.call('del', KEYS[1])", 2, here, other)]:
                expect_equal(code(plain.ask(*request)), "CROSSSLOT")
            plain.ask("UNWATCH")
            for requests in [transaction(("DEL", here), ("SET", other, 1)),
                             transaction(("DEL", here, other)), transaction(("FLUSHALL",)),
                             [("WATCH", other), *transaction(("DEL", here))]]:
                replies = [code(reply) for reply in plain.pipeline(requests)]
                expect_equal(replies[-2:], ["CROSSSLOT", "EXECABORT"])
        expect_equal(plain.ask("MGET", here, neighbor, there), [b"old", None, None])
        for words in ("GET", "__shard__:changes"), ("PSYNC", "?", "-1"):
            expect(b"direct port" in plain.ask(*words), "the error names no remedy", words)
        expect_equal(code(plain.ask("KV.GUEST", 0, 0)), "ERR")


@case()
def pinned_keys_work_together_and_loose_ones_are_divided(env: Environment) -> None:
    shards = Shards(env, 3).start(assemble=False)
    shards.succeed("shard", "assemble", "--pin", "rq:", "--loose", "cache:")
    pinned = [shards.key_of(number, "rq:") for number in range(3)]
    loose = [shards.key_of(number, "cache:") for number in range(3)]
    wait_until(lambda: resp.ask(shards.servers[1].client_address, "GET", pinned[0]) is None, 5,
               "the shards serve")
    for address in shards.servers[1].client_address, shards.servers[2].direct_address:
        with resp.Connection(address) as client:
            replies = client.pipeline([("WATCH", *pinned),
                                       *transaction(*[("SET", key, address) for key in pinned])])
            expect_equal(replies[-1], [b"OK"] * 3)
            expect_equal(shards.ask(0, "MGET", *pinned), [address.encode()] * 3)
    with shards.connect_plainly(1) as plain:
        pairs = [word for key in loose for word in (key, key)]
        expiries = [("EXPIRE", key, 99) for key in loose]
        replies = plain.pipeline(transaction(("MSET", *pairs), *expiries,
                                             ("MGET", *loose), ("DEL", *loose[1:])))
        expect_equal(replies[-1], [b"OK", 1, 1, 1, [key.encode() for key in loose], 2])
        expect_equal(plain.ask("MSET", loose[1], "x" * 3_000_000, loose[2], "y" * 3_000_000), b"OK")
        expect_equal([shards.ask_owner("STRLEN", key) for key in loose[1:]], [3_000_000] * 2)
        expect_equal(code(plain.ask("MSET", loose[1], 1, "strict", 2)), "CROSSSLOT")


@case()
def keyless_commands_cover_all_shards(env: Environment) -> None:
    shards = Shards(env, 3).start()
    names = {f"key:{index}".encode() for index in range(3000)}
    with shards.connect_plainly(1) as plain, shards.connect_plainly(2) as other:
        expect_equal(plain.ask("RANDOMKEY"), None)
        plain.pipeline([("SET", name, 1) for name in names])
        expect_equal(plain.ask("DBSIZE"), len(names))
        expect_equal(sorted(plain.ask("KEYS", "*")), sorted(names))
        expect_equal({shards.owner(plain.ask("RANDOMKEY")) for _ in range(60)}, {0, 1, 2})
        cursor, found = b"0", []
        while not found or cursor != b"0":
            cursor, page = random.choice([plain, other]).ask("SCAN", cursor, "COUNT", 50)
            expect(int(cursor) < 2**53, "JavaScript would round the cursor", cursor)
            found += page
        expect_equal(sorted(found), sorted(names))
        expect_equal(plain.ask("FLUSHALL"), b"OK")
        expect_equal([shards.ask(number, "DBSIZE") for number in range(3)], [0] * 3)


@case()
def scripts_are_loaded_once_and_cannot_forge_a_redirection(env: Environment) -> None:
    shards = Shards(env, 2).start()
    key = shards.key_of(1)
    with shards.connect_plainly(0) as plain, shards.connect_plainly(1) as other:
        digest = plain.ask("SCRIPT", "LOAD", "return redis.call('incr', KEYS[1])")
        expect_equal(plain.pipeline(transaction(("EVALSHA", digest, 1, key)))[-1], [1])
        shards.ask(1, "SCRIPT", "FLUSH")
        expect_equal(code(plain.ask("EVALSHA", digest, 1, key)), "NOSCRIPT")
        expect_equal(plain.ask("EVALSHA", digest, 1, key), 2)
        expect_equal(code(plain.ask("EVALSHA", "0" * 40, 1, key)), "NOSCRIPT")
        forging = "redis.call('incr', KEYS[1]) return redis.error_reply('MOVED 0')"
        expect_equal(plain.ask("EVAL", forging, 1, key), b"MOVED 0")
        expect_equal(plain.ask("GET", key), b"3")
        first = shards.key_of(0)
        expect_equal(other.ask("EVAL", f"return redis.call('incr', '{first}')", 0), 1)
        plain.send(resp.encode("EVAL", "while true do end", 1, key))
        with shards.connect_plainly(0) as killer:
            wait_until(lambda: killer.ask("SCRIPT", "KILL") == b"OK", 5, "the script is killed")
        expect(isinstance(plain.receive(), resp.Error), "the script has no error")


@case()
def large_values_pass_in_order_and_slow_readers_cost_little(env: Environment) -> None:
    shards = Shards(env, 2).start()
    here, there = shards.key_of(0), shards.key_of(1)
    value = random.Random(1).randbytes(20_000_000)
    with shards.connect_plainly(0) as plain, shards.connect_plainly(0) as other:
        expect_equal(plain.pipeline([("SET", there, value), ("SET", here, value)]), [b"OK"] * 2)
        expect_equal(plain.pipeline(transaction(("SET", there, value), ("STRLEN", there)))[-1],
                     [b"OK", len(value)])
        expect(plain.ask("MGET", there, here) == [value, value], "MGET has other values")
        plain.send((resp.encode("GET", there) + resp.encode("GET", here)) * 4)
        expect_equal([other.ask("STRLEN", there) for _ in range(200)], [len(value)] * 200)
        memory = [int(field[8:]) for field in other.ask("CLIENT", "LIST").split()
                  if field.startswith(b"tot-mem=")]
        expect(max(memory) < len(value) / 4, "the replies are buffered", memory)
        expect(all(plain.receive() == value for _ in range(8)), "a GET has another value")


@case()
def blocked_clients_wait_at_the_owner(env: Environment) -> None:
    shards = Shards(env, 2).start()
    key = shards.key_of(1)

    def await_blocked(count: int) -> None:
        wait_until(lambda: b"blocked_clients:%d\r" % count in shards.ask(1, "INFO", "clients"), 5,
                   f"{count} clients are blocked")

    with shards.connect_plainly(0) as plain, shards.connect_plainly(0) as other:
        expect_equal(plain.ask("BLPOP", key, 0.05), None)
        number = plain.ask("CLIENT", "ID")
        for ending, expected in [(("RPUSH", key, "job"), [key.encode(), b"job"]),
                                 (("CLIENT", "UNBLOCK", number), None)]:
            plain.send(resp.encode("BLPOP", key, 0))
            await_blocked(1)
            expect_equal((other.ask(*ending), plain.receive()), (1, expected))
        plain.send(resp.encode("XREAD", "BLOCK", 0, "STREAMS", key, "$"))
        await_blocked(1)
        other.ask("XADD", key, "1-1", "f", "v")
        expect_equal(plain.receive(), [[key.encode(), [[b"1-1", [b"f", b"v"]]]]])
        other.ask("DEL", key)
        plain.send(resp.encode("BLPOP", key, 0))
        await_blocked(1)
        plain.close()
        await_blocked(0)
        expect_equal(other.pipeline([("RPUSH", key, "kept"), ("LLEN", key)]), [1, 1])


@case()
def the_owner_applies_the_permissions_of_the_client(env: Environment) -> None:
    shards = Shards(env, 2).start()
    allowed = shards.key_of(1, "app:")
    secret = f"{{{allowed}}}secret"
    with shards.connect_plainly(0) as admin, shards.connect_plainly(0) as plain:
        admin.ask("SET", secret, "hidden")
        admin.ask("ACL", "SETUSER", "app", "on", ">password", "~app:*", "+@read", "+set", "+eval")
        expect_equal(plain.ask("GET", secret), b"hidden")
        expect_equal(plain.ask("AUTH", "app", "password"), b"OK")
        expect_equal(plain.ask("SET", allowed, 1), b"OK")
        expect_equal(code(plain.ask("GET", secret)), "NOPERM")
        reply = plain.ask("EVAL", "return redis.call('get', ARGV[1])", 1, allowed, secret)
        expect(isinstance(reply, resp.Error), "a script has read a forbidden key", reply)
        expect(b"user=app" in shards.ask(1, "CLIENT", "LIST"), "the owner does not list the client")
        admin.ask("ACL", "DELUSER", "app")
        expect(plain.is_closed(), "the deleted user stays connected")


if __name__ == "__main__":
    run()
