"""The key browser's route for JSON documents."""

import json
import os
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from browsing import Viewer, raw, send
from cluster import Environment, Server
from tap import case, expect, expect_equal, run

RESPONSE_SIZE_MAX = 100 * 1024


def store(env: Environment, **documents: Any) -> Server:
    server = env.cluster(size=1).servers[0]
    send(server, *(["JSON.SET", key, "$", json.dumps(value)] for key, value in documents.items()))
    return server


@case()
def each_value_has_a_path_that_json_get_accepts(env: Environment) -> None:
    names = ["plain_1", "1st", "", "a b", "a.b", "*", "<b>", "é", "q\"'\\", "line\n\0"]
    document = {name: [number, {"x": name}] for number, name in enumerate(names)}
    document["scalars"] = [None, True, 2**64 - 1, -0.1, 1.0, "", [], {}]
    server = store(env, doc=document)
    viewer = Viewer(server)
    expect_equal(json.dumps(viewer.document(key="doc")), json.dumps(document), "the whole tree")
    members = viewer.get("document", key="doc")["items"]
    expect_equal([raw(one["path"]) for one in members[:3]], [b"$.plain_1", b'$["1st"]', b'$[""]'])
    for member, value in zip(members, document.values()):
        text = resp.ask(server.client_address, "JSON.GET", "doc", raw(member["path"]))
        expect_equal(json.loads(text), [value], member["path"])
        expect_equal(json.loads(raw(member["summary"])), value, "the summary")
    scalars = viewer.get("document", key="doc", path="scalars")["items"]
    expect_equal([one["kind"] for one in scalars],
                 "null boolean integer number number string array object".split())
    expect_equal(viewer.get("document", key="doc", path="$['scalars'][-1]")["path"], "$.scalars[7]")


@case()
def large_containers_and_long_strings_come_in_pages(env: Environment) -> None:
    document = {"list": [{"id": number, "text": "x" * 300} for number in range(250)],
                "map": {f"m{999 - number}": "é" * 900 for number in range(250)},
                "text": "é" * 50_000}
    viewer = Viewer(store(env, doc=document))
    root = viewer.get("document", key="doc")["items"]
    expect_equal([(one.get("children"), one.get("truncated")) for one in root],
                 [(250, True), (250, True), (None, None)])
    expect_equal(root[2]["value"]["size"], 100_000, "the size of the string")
    for path in "$", "$.list", "$.map":
        size = len(viewer.ask("document", key="doc", path=path)[1])
        expect(size < RESPONSE_SIZE_MAX, "a bounded response", path, size)
    expect_equal([one["item"] for one in viewer.all("document", "items", key="doc", path="$.list")],
                 list(range(250)))
    members = viewer.all("document", "items", key="doc", path="$.map")
    expect_equal([raw(one["name"]["bytes"]).decode() for one in members], list(document["map"]))
    expect_equal(viewer.get("document", key="doc", path="$.list[249].id")["value"]["bytes"], "249")
    expect_equal(viewer.get("document", key="doc", path="$.list", from_=2**62)["items"], [])
    expect(viewer.document(key="doc", path="$.text") == document["text"], "the whole string")


@case()
def a_member_with_a_long_name_is_reached_by_its_index(env: Environment) -> None:
    viewer = Viewer(store(env, doc={"a": 1, "n" * 100_000: {"b": 2}}))
    short, long = viewer.get("document", key="doc")["items"]
    expect_equal((short.get("positional"), long["positional"], long["path"]), (None, True, "$[1]"))
    expect(len(long["name"]["bytes"]) < long["name"]["size"] == 100_000, "a preview of the name")
    [inner] = viewer.get("document", key="doc", path=long["path"])["items"]
    expect_equal((inner["positional"], viewer.document(key="doc", path=inner["path"])), (True, 2))


@case()
def wrong_paths_and_missing_permissions_are_refused(env: Environment) -> None:
    server = store(env, mine={"a": [1], "b": 2}, secret=1)
    send(server, "SET mine:string v", "BF.ADD mine:bloom item",
         "ACL SETUSER alice on >pw ~mine* +@read", "ACL SETUSER bob on >pw ~* +@read -json.get")
    admin, alice, bob = Viewer(server), Viewer(server, "alice:pw"), Viewer(server, "bob:pw")
    for status, paths in ((400, ["$[", "$..a", "$.*", "$.a[0:1]", "$[?(@.a)]"]),
                          (404, ["$.c", "$.a[1]", "$.a[-2]", "$.a.b", "$.b[0]", "$.b.c"])):
        expect_equal({admin.status("document", key="mine", path=path) for path in paths}, {status})
    expect_equal([admin.status("document", key="mine", from_="x"),
                  admin.status("document", key="mine", db="etcd"),
                  admin.status("document", key="mine:string"),
                  admin.status("document", key="absent")], [400, 400, 404, 404])
    expect_equal([(one["type"], one["length"]) for key in ("mine", "mine:bloom")
                  for one in alice.get("keys", key=key)["entries"]],
                 [("ReJSON-RL", 2), ("MBbloom--", 1)])
    expect_equal(alice.document(key="mine"), {"a": [1], "b": 2})
    expect_equal({alice.ask("document", key=key) for key in ("secret", "absent")},
                 {(403, "this user has no permission to read this key\n")})
    expect_equal(bob.ask("document", key="mine"),
                 (403, "this user lacks a permission for this view: +json.get\n"))
    expect_equal(bob.get("keys", key="mine")["entries"], [{"key": "mine", "type": "ReJSON-RL"}])


if __name__ == "__main__":
    run()
