"""Writes etcd's keys, history, leases and users into a sample, and reads them back."""

from typing import Any

from cluster import Server
from tap import expect_equal, wait_until

import etcd

CENTURY_S = 3153600000
EVERYTHING = {"key": b"\0", "range_end": b"\0"}
PASSWORD = "a password"
# A compaction removes 256 changes itself. The leader logs a sweep for the rest.
CHANGES_TO_SWEEP = 300


def put(key: bytes, value: bytes, **more: Any) -> dict[str, Any]:
    return {"request_put": {"key": key, "value": value, **more}}


def write_and_compact(server: Server) -> None:
    for batch in range(CHANGES_TO_SWEEP // 100 + 1):
        puts = [put(b"/compacted/%02d" % number, b"%d" % batch) for number in range(100)]
        revision = etcd.post(server, "kv/txn", {"success": puts})["header"]["revision"]
    etcd.post(server, "kv/compaction", {"revision": revision, "physical": True})


def write_history(server: Server, prefix: bytes) -> None:
    for version in range(3):
        etcd.post(server, "kv/put", {"key": prefix + b"versions", "value": b"%d" % version})
    etcd.post(server, "kv/put", {"key": prefix + b"binary\0\xff", "value": bytes(range(256))})
    etcd.post(server, "kv/txn", {
        "compare": [{"key": prefix + b"versions", "target": "VERSION", "version": 3}],
        "success": [put(prefix + b"deleted/%d" % number, b"") for number in range(3)],
        "failure": [put(prefix + b"never", b"")]})
    etcd.post(server, "kv/deleterange", {"key": prefix + b"deleted/0"})
    etcd.post(server, "kv/txn", {
        "success": [{"request_delete_range": {"key": prefix + b"deleted/1"}}]})


def write_leases(server: Server, prefix: bytes) -> None:
    """Leaves one lease with a key. Another one is revoked, and a third one expires."""
    leases = {}
    for name, ttl in ((b"kept", CENTURY_S), (b"revoked", CENTURY_S), (b"expired", 2)):
        leases[name] = etcd.post(server, "lease/grant", {"TTL": ttl})["ID"]
        etcd.post(server, "kv/put", {"key": prefix + name, "value": b"1", "lease": leases[name]})
    etcd.post(server, "lease/keepalive", {"ID": leases[b"kept"]})
    etcd.post(server, "lease/revoke", {"ID": leases[b"revoked"]})
    wait_until(lambda: "kvs" not in etcd.post(server, "kv/range", {"key": prefix + b"expired"}), 20,
               "the lease expires")


def write_user(server: Server, name: str) -> None:
    etcd.post(server, "auth/role/add", {"name": name})
    etcd.post(server, "auth/role/grant", {
        "name": name, "perm": {"permType": "READWRITE", "key": b"/a", "range_end": b"/c"}})
    etcd.post(server, "auth/user/add", {"name": name, "password": PASSWORD})
    etcd.post(server, "auth/user/grant", {"user": name, "role": name})


def write_before_snapshot(server: Server) -> None:
    write_and_compact(server)
    write_history(server, b"/before/")
    write_leases(server, b"/before/lease/")
    write_user(server, "root")


def write_after_snapshot(server: Server) -> None:
    write_history(server, b"/after/")
    write_leases(server, b"/after/lease/")
    write_user(server, "service")
    etcd.post(server, "auth/enable")


def log_in(server: Server) -> dict[str, str]:
    """Returns the headers of root's requests."""
    status, reply = etcd.try_post(server, "auth/authenticate",
                                  {"name": "root", "password": PASSWORD})
    return {"Authorization": reply["token"]} if status == 200 else {}


def contents(server: Server) -> dict[str, Any]:
    """Returns all that etcd's clients can read. `history` has the keys at each revision."""
    headers = log_in(server)

    def ask(path: str, request: dict[str, Any] | None = None) -> dict[str, Any]:
        reply = etcd.post(server, path, request, headers)
        return {name: value for name, value in reply.items() if name not in ("header", "TTL")}

    newest = etcd.post(server, "kv/range", EVERYTHING, headers)
    history = {}
    for revision in range(int(newest["header"]["revision"]), 0, -1):
        status, reply = etcd.try_post(server, "kv/range", {**EVERYTHING, "revision": revision},
                                      headers)
        if status != 200:
            expect_equal(reply["message"], "etcdserver: mvcc: required revision has been compacted")
            break
        history[str(revision)] = reply.get("kvs", [])
    return {
        "keys": newest.get("kvs", []),
        "history": history,
        "leases": {lease["ID"]: ask("lease/timetolive", {"ID": lease["ID"], "keys": True})
                   for lease in ask("lease/leases").get("leases", [])},
        "users": {name: ask("auth/user/get", {"name": name})
                  for name in ask("auth/user/list").get("users", [])},
        "roles": {name: ask("auth/role/get", {"role": name})
                  for name in ask("auth/role/list").get("roles", [])},
        "needs login": etcd.try_post(server, "kv/range", EVERYTHING)[0] != 200,
    }
