"""The key browser's routes for collections: both orders, searches, the type filter and TTLs."""

import json
import os
import sys

TESTS = os.path.abspath(os.path.join(os.path.dirname(__file__), ".."))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browsing import Viewer, raw
from cluster import Environment, Server
from tap import case, expect, expect_equal, run

import etcd

NAMES = [b"n%04d" % n for n in range(1200)]
TYPES = ("hash", "list", "set", "stream", "zset")


def send(server: Server, *commands: tuple) -> None:
    with resp.Connection(server.client_address) as client:
        for reply in client.pipeline(commands):
            expect(not isinstance(reply, resp.Error), reply)


def add_collections(server: Server, names: list[bytes], prefix: str = "") -> None:
    """Adds one key of each type, named after the type."""
    send(server, ("RPUSH", prefix + "list", *names), ("SADD", prefix + "set", *names),
         ("HSET", prefix + "hash", *(word for name in names for word in (name, name))),
         ("ZADD", prefix + "zset", *(word for pair in enumerate(names) for word in pair)),
         *(("XADD", prefix + "stream", "%d-1" % n, "f", name) for n, name in enumerate(names)))


def values_of(items: list[dict]) -> list[bytes]:
    return [raw(one.get("fields", [one])[0]["value"]["bytes"]) for one in items]


@case()
def collections_are_paged_and_searched_from_either_end(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    viewer = Viewer(server)
    add_collections(server, NAMES)
    for key in TYPES:
        for match, expected in (("", NAMES), ("n*7", NAMES[7::10]), ("n01*", NAMES[100:200]),
                                ("*1199", NAMES[-1:]), ("n0000", NAMES[:1]), ("o*", [])):
            for order, step in ("asc", 1), ("desc", -1):
                items = viewer.all("value", "items", key=key, match=match, order=order)
                expect(values_of(items) == expected[::step], key, match, order, len(items))
                if items:
                    expect_equal([viewer.whole(key=key, item=items[-1]["item"], order=order)],
                                 values_of(items[-1:]), "the item of a result")
        pages = viewer.pages("value", key=key, match="*absent")
        expect_equal(sum(page["searched"] for page in pages), len(NAMES), "the progress")
        expect_equal([viewer.status("value", key=key, **wrong) for wrong in (
            {"order": "up"}, {"match": "*" * 257}, {"from_": "x"})], [400] * 3, key)
    expect_equal(viewer.get("value", key="hash", match="n1199*")["searched"], 1, "by its prefix")
    expect_equal(values_of(viewer.all("value", "items", key="stream", match="77-1")), [NAMES[77]])
    expect_equal(viewer.get("value", key="list", order="desc", from_=2**62)["items"], [])
    expect_equal([viewer.status("value", key="list", order="desc", item=len(NAMES)),
                  viewer.status("value", key="list", from_=":n0001")], [404, 400])


@case()
def a_search_skips_nothing_when_ranks_shift_and_reports_long_elements(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    viewer = Viewer(server)
    add_collections(server, NAMES[:150])
    for key, command in ("hash", "HDEL"), ("set", "SREM"), ("zset", "ZREM"):
        page = viewer.get("value", key=key, match="*")
        found = page["items"]
        send(server, (command, key, *values_of(found)))
        while "next" in page:
            page = viewer.get("value", key=key, match="*", from_=raw(page["next"]))
            found += page["items"]
        expect(values_of(found) == NAMES[:150], key, len(found))
    long = b"start" + bytes(1_200_000) + b"end"
    send(server, ("RPUSH", "long", long), ("XADD", "long-stream", "*", "f", long),
         ("SADD", "long-set", *(b"m" * 5000 + name for name in NAMES[:150])))
    for key in "long", "long-stream":
        pages = [viewer.get("value", key=key, match=match) for match in ("start*", "*end")]
        expect_equal([(len(page["items"]), page["truncated"]) for page in pages],
                     [(1, True), (0, True)], key)
    expect_equal(len(viewer.all("value", "items", key="long-set", match="m*")), 150)


@case()
def filters_and_searches_reveal_nothing_hidden(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    for prefix in "a:secret:", "b:mine:", "c:secret:":
        add_collections(server, [prefix.encode()], prefix)
    send(server, *(("SADD", "d:%03d:%s" % (n, end), "m") for n in range(120)
                   for end in ("mine:", "secret")),
         ("PEXPIRE", "b:mine:list", 600_000),
         ("ACL", "SETUSER", "alice", "on", ">pw", "~*:mine:*", "+@read", "-hgetall", "-ttl"))
    admin, alice = Viewer(server), Viewer(server, "alice:pw")
    expect_equal([admin.names(type="zset", **where) for where in (
        {}, {"prefix": "b:"}, {"match": "c*"}, {"key": "b:mine:zset"}, {"key": "b:mine:set"})],
        [[(b"a:secret:zset", None), (b"b:mine:zset", None), (b"c:secret:zset", None)],
         [(b"b:mine:zset", None)], [(b"c:secret:zset", None)], [(b"b:mine:zset", None)], []])
    offered = alice.get("keyspaces")["types"]
    expect_equal({"string", *TYPES} - set(offered), set(), "types that the filter lacks")
    expect_equal([admin.status(type=name) for name in offered], [200] * len(offered))
    expect_equal([admin.status(type="tree"), admin.status(db="etcd", type="hash")], [400, 400])
    for name in TYPES:
        for where in {}, {"match": "*"}, {"prefix": "a:"}, {"key": "a:secret:" + name}:
            text = json.dumps(alice.pages("keys", type=name, **where))
            expect(not any(word in text for word in ("secret", "total", "visited", "searched",
                                                     "expires_ms")), name, where, text[:200])
        expect_equal({alice.ask("value", key=key, match="*", order="desc")
                      for key in ("a:secret:" + name, "absent")},
                     {(403, "this user has no permission to read this key\n")})
    expect_equal(len(alice.names(type="set")), 121)
    expect_equal(alice.all("keys", "entries", type="hash"),
                 [{"key": "b:mine:hash", "type": "hash"}], "no size without +hgetall")
    expect_equal([alice.status("value", key="b:mine:" + name, match="*")
                  for name in ("hash", "list")], [403, 200])


@case()
def keys_fields_and_leases_report_when_they_expire(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    viewer, moment = Viewer(server), 4_000_000_000_123
    send(server, ("HSET", "h", "a", "v", "b", "v"), ("PEXPIREAT", "h", moment + 1),
         ("HPEXPIREAT", "h", moment, "FIELDS", 1, "a"),
         ("ACL", "SETUSER", "alice", "on", ">pw", "~*", "+hgetall"))
    page = viewer.get("value", key="h")
    expect_equal([one.get("expires_ms") for one in (page, *page["items"])],
                 [moment + 1, moment, None])
    text = Viewer(server, "alice:pw").ask("value", key="h", match="a")[1]
    expect("items" in text and "_ms" not in text, "no TTL without +ttl and +httl", text)
    etcd.post(server, "lease/grant", {"ID": 7, "TTL": 600})
    etcd.post(server, "kv/put", {"key": b"k", "value": b"v", "lease": 7})
    version = viewer.get("value", db="etcd", key="k")["versions"][0]
    now_ms = page["expires_ms"] - page["ttl_ms"]
    expect(0 < version["ttl_ms"] <= 600_000 and
           now_ms <= version["expires_ms"] - version["ttl_ms"] < now_ms + 600_000, version)


if __name__ == "__main__":
    run()
