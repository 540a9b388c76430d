"""The console's routes for search indexes."""

import json
import os
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

from browsing import Viewer, raw, send
from cluster import Environment
from tap import case, expect, expect_equal, run

MARKUP = b"<b>\"\xff\n"


def keys_of(viewer: Viewer, **parameters: object) -> list[bytes]:
    return [raw(one["key"]) for one in viewer.all("search", "results", **parameters)]


@case()
def a_follower_lists_indexes_and_pages_through_results(env: Environment) -> None:
    cluster = env.cluster()
    leader = cluster.wait_settled()
    viewer = Viewer(next(server for server in cluster.servers if server is not leader))
    expect_equal(viewer.get("indexes"), {"indexes": []})
    create = [b"FT.CREATE", MARKUP, *b"PREFIX 1 k SCHEMA n NUMERIC t TEXT".split()]
    send(leader, create, ["HSET", b"k" + MARKUP, "n", "<many>"],
         *(f"HSET k{n} n {n} t {'odd' if n % 2 else 'even'}" for n in range(50)),
         *(f"FT.CREATE i{n:03} PREFIX 1 none SCHEMA t TAG" for n in range(101)))
    expect_equal(keys_of(viewer, index=MARKUP, query="odd", field="n", order="desc"),
                 [b"k%d" % n for n in range(49, 0, -2)])
    expect_equal([raw(one["name"]) for one in viewer.all("indexes", "indexes")],
                 [MARKUP] + [b"i%03d" % n for n in range(101)])
    index = viewer.get("index", index=MARKUP)
    expect_equal((index["state"], index["documents"], raw(index["invalid_key"])),
                 ("ready", 50, b"k" + MARKUP))
    expect(b"<many>" in raw(index["invalid_reason"]), index)
    expect_equal(list(map(raw, index["command"])), create)
    expect(b"nosuch" in raw(viewer.get("search", index=MARKUP, query="@nosuch:x")["error"]),
           "the query's error")
    expect_equal([viewer.status("search", index="i000", **wrong)
                  for wrong in ({"from": "x"}, {"order": "x"}, {"db": 1}, {"db": "etcd"})],
                 [400] * 4)
    send(leader, "FT.DROPINDEX i000")
    expect_equal({viewer.status(route, index="i000") for route in ("index", "search")}, {404})


@case()
def an_index_shows_the_commands_that_add_its_synonyms(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    viewer = Viewer(server)
    plain, skipping = "FT.SYNUPDATE i g a b", "FT.SYNUPDATE i g SKIPINITIALSCAN c"
    send(server, "FT.CREATE i SCHEMA t TEXT", skipping + " b", plain, "FT.SEARCH i *")
    expect_equal([b" ".join(map(raw, group["command"])).decode()
                  for group in viewer.get("index", index="i")["synonyms"]], [plain, skipping])
    send(server, "ACL SETUSER default -ft.syndump")
    expect("synonyms" not in viewer.get("index", index="i"), "hidden without the permission")
    send(server, "ACL SETUSER default +ft.syndump", ["FT.SYNUPDATE", "i", "h", *range(2000)])
    expect(viewer.get("index", index="i")["too_many_synonyms"], "a long list is left out")


@case()
def a_document_leads_to_its_nearest_neighbors(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    vector = "AS my-v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"
    send(server, f"FT.CREATE h SCHEMA n NUMERIC v {vector}", "HSET plain n 1",
         f"FT.CREATE j ON JSON SCHEMA $.n AS n NUMERIC $.v {vector}")
    for n in (1, 4, 5, 7):
        send(server, ["HSET", f"h{n}", "n", n, "v", struct.pack("<2f", n, -0.5)],
             ["JSON.SET", f"j{n}", "$", json.dumps({"n": n, "v": [n, -0.5]})])
    viewer = Viewer(server)
    for index in "hj":
        for query, wanted in (("", (5, 4, 7, 1)), ("@n:[0 4]", (4, 1))):
            page = viewer.get("search", index=index, query=query, key=index + "5", field="my-v")
            expect_equal([(one["key"], float(one["distance"])) for one in page.get("results", [])],
                         [(f"{index}{n}", (n - 5) ** 2) for n in wanted], page)
        expect_equal({viewer.status("search", index=index, key=key, field=field) for key, field in
                      (("plain", "my-v"), ("absent", "my-v"), (index + "5", "n"))}, {404})


@case()
def large_values_are_cut_or_left_out(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    send(server, "FT.CREATE i SCHEMA n NUMERIC t TEXT NOINDEX",
         *(["HSET", n, "n", n, "t", "x" * 500_000] for n in range(20)))
    viewer = Viewer(server)
    value = viewer.get("search", index="i", query="@n:[3]")["results"][0]["fields"][1]["value"]
    expect_equal(value, {"size": 500_000, "bytes": "x" * 1024})
    page = viewer.get("search", index="i")
    expect_equal((page["only_keys"], len(page["results"])), (True, 20))


@case()
def a_user_sees_only_indexes_whose_keys_it_may_read(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    send(server, "FT.CREATE mine PREFIX 1 mine: SCHEMA n NUMERIC", "HSET mine:1 n 1",
         "FT.CREATE both PREFIX 2 mine: secret: SCHEMA n NUMERIC", "HSET secret:1 n bad",
         "ACL SETUSER alice on >pw ~mine:* +@read (~* +ping)",
         "ACL SETUSER bob on >pw ~* +@all -@search")
    alice, bob = Viewer(server, "alice:pw"), Viewer(server, "bob:pw")
    expect_equal([one["name"] for one in alice.all("indexes", "indexes")], ["mine"])
    expect_equal(keys_of(alice, index="mine"), [b"mine:1"])
    expect_equal({alice.ask(route, index="both") for route in ("index", "search")},
                 {(403, "this user may not read all keys that this index covers\n")})
    for route, command in (("indexes", "ft._list"), ("index", "ft.info"), ("search", "ft.search")):
        expect_equal(bob.ask(route, index="mine"),
                     (403, f"this user lacks a permission for this view: +{command}\n"))


if __name__ == "__main__":
    run()
