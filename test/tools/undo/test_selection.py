"""kvapp inspect and undo select writes by field, path, script and user."""

import base64
import hashlib
import json
import os
import re
import shlex
import sys
import urllib.request
from typing import Any

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(TESTS, "lib"))

import resp
from archives import Archive
from cluster import HOST, Cluster, Environment
from tap import case, expect, expect_equal, run, wait_until
from undoing import Shell, ask, suggested

GOOD = "return redis.call('SET', KEYS[1], 'good')"
BAD = "redis.call('DEL', KEYS[1]) redis.call('PUBLISH', 'news', 'x') " \
      "return redis.call('SET', KEYS[1], 'bad')"
LIBRARY = "#!lua name=shop\nredis.register_function('Reprice', function(keys) " \
          "return redis.call('SET', keys[1], 'function') end)"


def sha(script: str) -> str:
    return hashlib.sha1(script.encode()).hexdigest()


class Site:
    """A cluster, and a shell in which `data` is its first server's directory."""

    def __init__(self, env: Environment, cluster: Cluster | None = None) -> None:
        self.cluster = cluster or env.cluster(size=1)
        self.shell = Shell(env, KVAPP_CLUSTER=self.cluster.text)
        os.symlink(self.cluster.servers[0].data, os.path.join(env.folder, "data"))

    def send(self, *lines: str) -> list[Any]:
        return ask(self.cluster, *(tuple(line.split()) for line in lines))

    def mark(self) -> int:
        with self.cluster.client() as client:
            return int(client.put(b"mark", b""))

    def wait_for_history(self) -> None:
        mark = self.mark()
        wait_until(lambda: self.find("--key mark --from %d" % mark), 30, "the history has the mark")

    def find(self, search: str, place: str = "data") -> list[dict[str, Any]]:
        return list(json.loads(self.shell.run(f"kvapp inspect {place} --json {search}"))["writes"])

    def keys(self, search: str) -> list[str]:
        return [write["text"].split()[1].strip('"') for write in self.find(search)]

    def undo(self, search: str, place: str = "data") -> str:
        """Pastes the command that inspect suggests, and then that of the preview."""
        preview = self.shell.run(suggested(self.shell.run(f"kvapp inspect {place} {search}")))
        return self.shell.run(suggested(preview))

    def log_in(self, user: str, address: str = "") -> resp.Connection:
        self.send(f"ACL SETUSER {user} on >secret ~* &* +@all")
        connection = resp.Connection(address or self.cluster.client_addresses[0], timeout=60)
        expect_equal(connection.ask("AUTH", user, "secret"), b"OK", "the login")
        return connection


@case(timeout=90)
def a_bad_price_is_undone_without_touching_the_stock(env: Environment) -> None:
    site, archive = Site(env), Archive(env)
    with archive.archiver(site.cluster):
        archive.wait_for()
        site.send("HSET a price 1 stock 1", "HSET b price 2 stock 2", "HSET c price 3 stock 3")
        first = site.mark()
        site.send("HSET a price 0", "HSET a stock 10", "HSET b stock 20",
                  "MULTI", "HDEL b price", "HINCRBY c stock 27", "EXEC")
        ask(site.cluster, ("EVAL", "redis.call('HINCRBY', 'c', 'price', 5) "
                           "redis.call('HSET', 'c', 'note', 'price')", 0))
        archive.wait_for(site.mark())
    site.undo(f"--field price --from {first}", "archive")
    expect_equal(site.send("HMGET a price stock", "HMGET b price stock",
                           "HMGET c price stock note"),
                 [[b"1", b"10"], [b"2", b"20"], [b"3", b"30", b"price"]], "the hashes")


@case(timeout=60)
def fields_are_not_confused_with_values_or_keywords(env: Environment) -> None:
    site = Site(env)
    site.send("HSET yes a b f c", "HSET no a f", "HSET f a b", "HMSET yes f 1", "HSETNX yes f 1",
              "HSETNX no a f", "HINCRBYFLOAT yes f 1.5", "HEXPIRE yes 900 NX FIELDS 2 a f",
              "HPERSIST yes FIELDS 1 f", "HGETEX yes EX 900 FIELDS 1 f", "HGETDEL yes FIELDS 1 f",
              "HSETEX yes FNX EX 900 FIELDS 2 FIELDS x f 1", "HSETEX no KEEPTTL FIELDS 1 FIELDS f",
              "hsetex yes ex 900 fxx fields 1 f 2", "HDEL yes a f", "XADD stream * f 1",
              "HSET no F 1", "DEL yes")
    site.wait_for_history()
    expect_equal(site.keys("--field f"), ["yes"] * 11, "the keys")
    expect_equal(site.keys("--field FIELDS"), ["yes", "no"], "a field with a keyword's name")
    expect_equal(site.keys("--field 900") + site.keys("--field 2"), [], "options")
    expect_equal(site.keys("--field f --command hdel"), ["yes"], "with a command")


@case(timeout=60)
def a_path_selects_every_spelling_and_what_is_below_it(env: Environment) -> None:
    site = Site(env)
    document = '{"price":{"net":1},"stock":1,"name":"a","items":[{"price":1},{"price":2}]}'
    writes = ["JSON.SET a $.price 2", "JSON.DEL b .price", "JSON.CLEAR c $['price']",
              "JSON.NUMINCRBY d price.net 1", "JSON.DEL e $..price", "JSON.DEL f $.*",
              "JSON.MSET g $.stock 2 g $.price 2", "JSON.SET h $.items[1].price 0",
              "JSON.DEL i $.items[?(@.price>1)].price", "JSON.NUMINCRBY j $..stock 1",
              'JSON.STRAPPEND k $.name "price"', "JSON.SET l $.prices 1", "JSON.DEL m"]
    site.send(*(f"JSON.SET {key} $ {document}" for key in "abcdefghijklm"))
    first = site.mark()
    site.send(*writes)
    site.wait_for_history()
    for path, keys in (("$.price", "abcdefg"), ("price", "abcdefg"), ("$.price.net", "d"),
                       ("$..price", "abcdefghi"), ("$.items[0].price", "ei"), ("$.items", "fhi"),
                       ("$.name", "fk"), ("$", "abcdefghijklm")):
        expect_equal("".join(site.keys(f"--from {first} --path {shlex.quote(path)}")), keys, path)
    site.undo(f"--from {first} --path '$.price' --pattern '[a-dj-l]'")
    found = [json.loads(text) for text in site.send(*(f"JSON.GET {key}" for key in "abcdj"))]
    expect_equal(found, [json.loads(document)] * 4 + [{**json.loads(document), "stock": 2}])
    for search in "--path '$.['", "--path a --field b":
        for subcommand in "inspect", "undo":
            site.shell.run(f"kvapp {subcommand} data {search}", 2)


@case(timeout=120)
def scripts_and_users_are_told_apart_at_a_follower(env: Environment) -> None:
    site = Site(env, env.cluster())
    ask(site.cluster, ("FUNCTION", "LOAD", LIBRARY), ("SCRIPT", "LOAD", BAD))
    site.send(*(f"SET {key} old" for key in "abcdefghij"))
    follower = site.cluster.followers()[0].client_address
    with site.log_in("shop", follower) as shop, resp.Connection(follower) as default:
        expect_equal(shop.ask("EVAL", BAD, 1, "a"), b"OK", "the reply")
        shop.pipeline([("EVAL", GOOD, 1, "b"), ("EVALSHA", sha(BAD), 1, "c"), ("SET", "d", "new")])
        default.pipeline([("MULTI",), ("SET", "e", "new"), ("GET", "e"), ("EVAL", BAD, 1, "f"),
                          ("FCALL", "reprice", 1, "g"), ("SET", "h", "new"), ("EXEC",)])
        default.pipeline([("SET", "i", "new"), ("AUTH", "shop", "secret"), ("SET", "j", "new")])
    site.wait_for_history()
    expect_equal("".join(site.keys("--script " + sha(BAD)[:7].upper())), "aaccff", "the script")
    expect_equal(site.keys("--script Reprice"), ["g"], "the function")
    expect_equal("".join(site.keys("--by-user shop --command set")), "abcdj", "the user")
    expect_equal("".join(site.keys("--by-user default --script " + sha(BAD))), "ff", "both")
    write = site.find("--key b")[-1]
    expect_equal((write["script"], write["user"]), (sha(GOOD), "shop"), "the JSON output")
    listed = site.shell.run("kvapp inspect data --key b")
    expect(f"(script {sha(GOOD)[:12]})  (user shop)" in listed, "the origin is shown", listed)

    site.undo("--script " + sha(BAD))
    expect_equal(b" ".join(site.send("MGET a b c d e f g h i j")[0]),
                 b"old good old new new old function new new new", "without the script")
    site.undo("--by-user shop --pattern '[bd-j]'")
    site.undo("--script reprice")
    expect_equal(b" ".join(site.send("MGET a b c d e f g h i j")[0]),
                 b"old old old old new old old new new old", "without the user and the function")


@case(timeout=90)
def a_follower_records_the_user_of_a_blocked_pop_and_of_a_large_value(env: Environment) -> None:
    site = Site(env, env.cluster())
    follower = site.cluster.followers()[0].client_address
    with site.log_in("worker", follower) as worker, resp.Connection(follower) as default:
        worker.send(resp.encode("BLPOP", "queue", 0))
        wait_until(lambda: b"blocked_clients:1" in default.ask("INFO", "clients"), 30, "it blocks")
        site.send("RPUSH queue job")
        expect_equal(worker.receive(), [b"queue", b"job"], "the job")
        worker.ask("SET", "large", b"x" * 3000000)
    site.wait_for_history()
    expect_equal(site.keys("--by-user worker"), ["queue", "large"], "the worker's writes")
    expect_equal([write["command"] for write in site.find("--by-user default --key queue")],
                 ["rpush"], "the default user's writes")


@case(timeout=60)
def a_restart_replays_entries_with_origins(env: Environment) -> None:
    site = Site(env)
    with site.log_in("shop") as shop:
        shop.pipeline([("EVAL", BAD, 1, "a"), ("SET", "b", "new")])
    site.cluster.servers[0].kill()
    site.cluster.servers[0].start()
    expect_equal(site.send("MGET a b"), [[b"bad", b"new"]], "the keys")
    listed = site.shell.run("kvapp inspect data --entries")
    expect("put a bad; put b new" in listed, "the entries are listed", listed)


@case(timeout=120)
def scripts_are_told_apart_in_changes_that_take_several_entries(env: Environment) -> None:
    site = Site(env)
    fill = "for i = 1, ARGV[1] do redis.call('SET', 'large', string.rep(i % 10, 500000)) end"
    for count in 6, 40:  # a series, and an upload
        site.send("MSET a old b old c old")
        first = site.mark()
        ask(site.cluster, ("MULTI",), ("EVAL", BAD, 1, "a"), ("EVAL", fill, 0, count),
            ("EVAL", GOOD, 1, "b"), ("EVAL", BAD, 1, "c"), ("EXEC",))
        site.wait_for_history()
        search = f"--from {first} --script {sha(BAD)}"
        expect_equal(site.keys(search), list("aacc"), "the writes")
        site.undo(search)
        expect_equal(site.send("MGET a b c"), [[b"old", b"good", b"old"]], "the keys")
        site.undo(f"--from {first} --script {sha(GOOD)}")
        expect_equal(site.send("GET b"), [b"old"], "a write in the last entry")


@case(timeout=120)
def a_transaction_with_too_many_scripts_says_that_some_are_unknown(env: Environment) -> None:
    site = Site(env)
    calls = [("EVAL", GOOD + " " * (number % 2), 1, number) for number in range(1500)]
    with resp.Connection(site.cluster.client_addresses[0], timeout=60) as connection:
        replies = connection.pipeline([("MULTI",), *calls, ("EXEC",)])
    expect_equal(replies[-1], [b"OK"] * len(calls), "the replies")
    site.wait_for_history()
    for subcommand in "inspect", "undo":
        said = site.shell.run(f"kvapp {subcommand} data --script {sha(GOOD)}", 1)
        expect("does not record the script" in said, "the reason", said[-500:])


@case(timeout=60)
def every_protocol_records_its_user(env: Environment) -> None:
    port = env.ports.take()
    site = Site(env, env.cluster(size=1, arguments=["--etcd-port", str(port)]))

    def etcd(path: str, token: str = "", **request: Any) -> Any:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(urllib.request.Request(
                f"http://{HOST}:{port}/v3/{path}", json.dumps(request).encode(),
                {"Authorization": token} if token else {}), timeout=20) as reply:
            return json.load(reply)

    def put_as(user: str) -> None:
        token = etcd("auth/authenticate", name=user, password="secret")["token"]
        etcd("kv/put", token, key=base64.b64encode(b"/key").decode())

    with site.log_in("shop") as shop:
        shop.send(resp.encode("BLPOP", "queue", 0))
        wait_until(lambda: b"blocked_clients:1" in site.send("INFO clients")[0], 30, "it blocks")
        site.send("RPUSH queue job")
        shop.receive()
        shop.ask("SET", "large", b"x" * 3000000)
    site.shell.run("KVAPP_PASSWORD=secret kvapp client --user shop put native 1")
    with site.log_in("admin") as admin:  # etcd clients log in only if they have to.
        admin.ask("ACL", "SETUSER", "default", "off")
        put_as("shop")
        admin.ask("ACL", "SETUSER", "default", "on")
    etcd("auth/user/add", name="root", password="secret")
    etcd("auth/role/add", name="root")
    etcd("auth/user/grant", user="root", role="root")
    etcd("auth/enable")
    put_as("root")
    site.wait_for_history()
    for user, commands in ("shop", ["blpop", "set", "set", "etcd.put"]), ("root", ["etcd.put"]):
        expect_equal([write["command"] for write in site.find("--by-user " + user)], commands, user)


@case(timeout=90)
def undo_says_that_more_writes_match_than_it_was_given(env: Environment) -> None:
    site = Site(env)
    site.send(*(f"SET k{number} old" for number in range(6)))
    first = site.mark()
    site.send(*(f"SET k{number} bad" for number in range(3)))
    site.wait_for_history()
    search = f"kvapp inspect data --command set --pattern 'k*' --from {first}"
    expect("Warning" not in site.shell.run(search + " --limit 3"), "a complete list")
    cut = site.shell.run(search + " --limit 1")
    expect("more writes match" in cut, "inspect warns", cut)
    expect("2 more writes match" in site.shell.run(suggested(cut), 4), "the preview warns")

    line = suggested(site.shell.run(search))
    site.shell.run(line + " --yes")
    expect("Warning" not in site.shell.run(line), "undo's own writes do not count")
    site.send(*(f"SET k{number} bad" for number in range(3, 6)))
    expect("3 more writes match" in site.shell.run(line + " --yes", 4), "undo warns")
    said = site.shell.run(line.replace(" --check-end", ""))
    expect("3 more writes match" in said, "an end that the operator chose is only a warning", said)


@case(timeout=90)
def undo_finds_the_matches_that_the_archive_does_not_have_yet(env: Environment) -> None:
    site, archive = Site(env), Archive(env)
    with archive.archiver(site.cluster):
        archive.wait_for()
        site.send("MSET k1 old k2 old k3 old k4 old other old", "DEL k1", "DEL k2")
        archive.wait_for(site.mark())
    site.send("MULTI", "DEL k3", "DEL other", "EXEC")
    ask(site.cluster, ("EVAL", "redis.call('DEL', 'k4')", 0))
    line = suggested(site.shell.run("kvapp inspect archive --command del --pattern 'k*'"))
    said = site.shell.run(line + " --yes", 4)
    found = re.search(r"2 more writes match.*\n.*use (--to \d+)", said)
    expect(found, "undo warns, and names the end", said)
    site.shell.run(re.sub(r"--to \d+", found[1], line) + " --yes")
    expect_equal(site.send("MGET k1 k2 k3 k4 other"), [[b"old"] * 4 + [None]], "the keys")


run()
