"""etcd's users and roles, and ACL users as etcd's clients, mostly at a follower."""

import glob
import json
import os
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
import rpc
from tap import case, expect, expect_equal, run, wait_until

import etcd

ROOT = ("--user", "root:root's password")
DENIED = "etcdserver: permission denied"
INVALID_TOKEN = "etcdserver: invalid auth token"
NO_USER = "etcdserver: user name is empty"


def outcome(server, path, request, headers=None):
    """Returns "OK", or the text of the error."""
    status, response = etcd.try_post(server, path, request, headers)
    return "OK" if status == 200 else response["message"]


def log_in(server, name, password):
    reply = etcd.post(server, "auth/authenticate", {"name": name, "password": password})
    return {"Authorization": reply["token"]}


def grant(server, kind, key, end=b"", headers=None):
    etcd.post(server, "auth/role/grant",
              {"name": "app", "perm": {"permType": kind, "key": key, "range_end": end}}, headers)


def enable(server, headers=None):
    """Makes the users root and app, which may read and write the keys from a to c."""
    etcd.post(server, "auth/role/add", {"name": "app"}, headers)
    grant(server, "READWRITE", b"a", b"c", headers)
    for name in ("root", "app"):
        user = {"name": name, "password": name + "'s password"}
        etcd.post(server, "auth/user/add", user, headers)
        etcd.post(server, "auth/user/grant", {"user": name, "role": name}, headers)
    etcd.post(server, "auth/enable", {}, headers)
    return log_in(server, "root", "root's password"), log_in(server, "app", "app's password")


@case(timeout=60)
def etcdctl_manages_users_and_roles(env):
    server = etcd.cluster(env).followers()[0]
    expect("root user does not exist" in etcd.ctl_error(server, "auth", "enable"), "no root")
    for line in ("role add app", "role grant-permission app readwrite --prefix /app/",
                 "role grant-permission app read shared", "user add app:secret",
                 "user grant-role app app", "user add nobody --no-password"):
        etcd.ctl(server, *line.split())
    etcd.ctl(server, "user", "add", ROOT[1])
    etcd.ctl(server, "auth", "enable")
    app = ("--user", "app:secret")
    etcd.ctl(server, *app, "put", "/app/1", "one")
    expect_equal(etcd.ctl(server, *app, "get", "--prefix", "/app/"), "/app/1\none\n")
    expect_equal(etcd.ctl(server, *ROOT, "user", "list").split(), ["app", "nobody", "root"])
    expect("Roles: app" in etcd.ctl(server, *app, "user", "get", "app"), "its own roles")
    expect("shared" in etcd.ctl(server, *app, "role", "get", "app"), "its own role")
    for words, error in (
            (("get", "/app/1"), NO_USER), ((*app, "put", "shared", "1"), DENIED),
            ((*app, "user", "list"), DENIED), ((*app, "auth", "disable"), DENIED),
            ((*app, "compact", "1"), DENIED), ((*app, "defrag"), DENIED),
            (("--user", "app:wrong", "get", "a"), "authentication failed"),
            ((*ROOT, "user", "delete", "root"), "invalid auth management"),
            ((*ROOT, "user", "add", "app:x"), "user name already exists"),
            ((*ROOT, "user", "grant-role", "app", "none"), "role name not found"),
            ((*ROOT, "role", "revoke-permission", "app", "none"), "permission is not granted")):
        expect(error in etcd.ctl_error(server, *words), "the error of", words)
    etcd.ctl(server, *ROOT, "role", "delete", "app")
    expect("app" not in etcd.ctl(server, *app, "user", "get", "app").split("Roles:")[1], "roles")
    etcd.ctl(server, *ROOT, "auth", "disable")
    etcd.ctl(server, *app, "put", "shared", "1")


@case()
def requests_need_permissions_for_all_their_keys(env):
    server = etcd.cluster(env).followers()[0]
    root, app = enable(server)
    grant(server, "READ", b"c", b"e", root)
    grant(server, "WRITE", b"w", headers=root)
    for lease, key in ((1, b"a1"), (1, b"w"), (2, b"a2"), (2, b"z")):
        etcd.try_post(server, "lease/grant", {"ID": lease, "TTL": 600}, root)
        etcd.post(server, "kv/put", {"key": key, "lease": lease}, root)
    nested = {"success": [{"request_put": {"key": b"d"}}]}
    for path, request, wanted in (
            ("kv/range", {"key": b"a", "range_end": b"e"}, "OK"),
            ("kv/range", {"key": b"a", "range_end": b"f"}, DENIED),
            ("kv/range", {"key": b"a", "range_end": b"\0", "serializable": True}, DENIED),
            ("kv/range", {"key": b"w"}, DENIED),
            ("kv/put", {"key": b"w", "lease": 1}, "OK"),
            ("kv/put", {"key": b"w", "prev_kv": True}, DENIED),
            ("kv/put", {"key": b"a", "lease": 2}, DENIED),
            ("kv/deleterange", {"key": b"b", "range_end": b"d"}, DENIED),
            ("kv/txn", {"compare": [{"key": b"d"}], "success": [{"request_put": {"key": b"b"}}]},
             "OK"),
            ("kv/txn", {"compare": [{"key": b"z"}]}, DENIED),
            ("kv/txn", {"failure": [{"request_txn": nested}]}, DENIED),
            ("lease/timetolive", {"ID": 2, "keys": True}, DENIED),
            ("lease/revoke", {"ID": 2}, DENIED),
            ("lease/revoke", {"ID": 1}, "OK"),
            ("lock/lock", {"name": b"z"}, DENIED)):
        expect_equal(outcome(server, path, request, app), wanted, "%s %r" % (path, request))


@case()
def a_user_lists_the_leases_only_if_it_may_read_all_their_keys(env):
    server = etcd.cluster(env, size=1).servers[0]
    root, app = enable(server)
    for lease in (1, 2):
        etcd.post(server, "lease/grant", {"ID": lease, "TTL": 600}, root)
        for first in range(0, 6000, 120):  # more than the server checks in one turn
            puts = [{"request_put": {"key": b"a%d-%d" % (lease, number), "lease": lease}}
                    for number in range(first, first + 120)]
            etcd.post(server, "kv/txn", {"success": puts}, root)
    both = [{"ID": "1"}, {"ID": "2"}]
    for key, lease in ((b"z", 1), (b"0", 2)):
        expect_equal(etcd.post(server, "lease/leases", {}, app)["leases"], both)
        etcd.post(server, "kv/put", {"key": key, "lease": lease}, root)
        expect_equal(outcome(server, "lease/leases", {}, app), DENIED, "with the key %r" % key)
        expect_equal(etcd.post(server, "lease/leases", {}, root)["leases"], both)
        etcd.post(server, "kv/deleterange", {"key": key}, root)


@case()
def a_change_holds_at_every_member_once_it_is_answered(env):
    cluster = etcd.cluster(env)
    follower = cluster.followers()[0]
    root, app = enable(follower)
    read = {"key": b"k", "serializable": True}
    for _ in range(5):
        grant(follower, "READ", b"k", headers=root)
        expect_equal([outcome(one, "kv/range", read, app) for one in cluster.servers], ["OK"] * 3)
        etcd.post(follower, "auth/role/revoke", {"role": "app", "key": b"k"}, root)
        expect_equal([outcome(one, "kv/range", read, app) for one in cluster.servers], [DENIED] * 3)


@case()
def a_watch_ends_with_its_permission(env):
    server = etcd.cluster(env).followers()[0]
    root, app = enable(server)
    with etcd.stream(server, "watch", {"create_request": {"key": b"z"}},
                     {"create_request": {"key": b"a"}}, headers=app) as messages:
        expect(DENIED in next(messages)["result"]["cancel_reason"], "the first is refused")
        expect("canceled" not in next(messages)["result"], "the second is created")
        etcd.post(server, "auth/user/revoke", {"name": "app", "role": "app"}, root)
        etcd.post(server, "kv/put", {"key": b"a"}, root)
        expect_equal(next(messages)["error"]["message"], DENIED, "the end")


@case(timeout=60)
def tokens_outlive_restarts_and_end_with_the_password_or_the_user(env):
    cluster = etcd.cluster(env)
    root, app = enable(cluster.followers()[0])
    expect_equal(env.client(cluster, "snapshot").returncode, 0, "snapshot")
    cluster.stop()
    for path in glob.glob(cluster.servers[0].data + "/**", recursive=True):
        if os.path.isfile(path):
            with open(path, "rb") as file:
                expect(b"'s password" not in file.read(), "a password is in", path)
    server = cluster.start().followers()[0]
    put = {"key": b"a"}
    expect_equal([outcome(one, "kv/put", put, app) for one in cluster.servers], ["OK"] * 3)
    forged = {"Authorization": b"root".hex() + "." + app["Authorization"].split(".")[1]}
    for wrong in (forged, {"Authorization": "nonsense"}):
        expect_equal(outcome(server, "kv/put", put, wrong), INVALID_TOKEN)
    etcd.post(server, "auth/user/changepw", {"name": "app", "password": "new"}, root)
    expect_equal(outcome(server, "kv/put", put, app), INVALID_TOKEN, "after a new password")
    app = log_in(server, "app", "new")
    etcd.post(server, "auth/user/delete", {"name": "app"}, root)
    etcd.post(server, "auth/user/add", {"name": "app", "password": "new"}, root)
    expect_equal(outcome(server, "kv/put", put, app), INVALID_TOKEN, "of an earlier user")
    expect("bcrypt" in outcome(server, "auth/user/add", {"name": "x", "hashedPassword": "x"}, root),
           "hashedPassword is refused")


@case()
def acl_users_close_the_door_until_auth_is_enabled(env):
    cluster = etcd.cluster(env)
    server = cluster.followers()[0]
    with resp.Connection(server.client_address) as admin:
        for rules in ("etcd on >pw +kv.etcd", "web on >pw ~* +@all -@dangerous",
                      "admin on >pw ~* +@all", "default resetpass >pw"):
            expect_equal(admin.ask("ACL", "SETUSER", *rules.split()), b"OK", rules)
        admin.ask("AUTH", "admin", "pw")
        for path in ("kv/range", "kv/put", "lease/leases", "auth/enable", "auth/user/list",
                     "maintenance/status"):
            expect_equal(outcome(server, path, {"key": b"a"}), NO_USER, path)
        expect_equal(outcome(server, "cluster/member/list", {}), "OK", "Patroni's first request")
        expect_equal(rpc.error_of(rpc.Client(server).call, "Cluster/MemberList", {})[1], NO_USER,
                     "the members at the port for clients")
        etcd.ctl(server, "--user", "etcd:pw", "put", "a", "1")
        expect(DENIED in etcd.ctl_error(server, "--user", "web:pw", "get", "a"), "no right")
        user = log_in(server, "etcd", "pw")
        expect_equal([outcome(server, "maintenance/defragment", {}, who)
                      for who in (user, log_in(server, "admin", "pw"))], [DENIED, "OK"])
        admin.ask("ACL", "SETUSER", "etcd", "resetpass", ">new")
        expect_equal(outcome(server, "kv/put", {"key": b"a"}, user), INVALID_TOKEN)
    user = log_in(server, "etcd", "new")
    root, _ = enable(server, user)
    expect_equal(outcome(server, "kv/put", {"key": b"a"}, user), INVALID_TOKEN, "after enable")
    expect_equal(outcome(server, "maintenance/defragment", {}, root), DENIED, "no new rights")


@case()
def a_token_expires_unless_it_is_used_but_its_open_calls_continue(env: Any) -> None:
    server = etcd.cluster(env, 1, ["--etcd-token-ttl", "2s"]).servers[0]
    busy, idle = enable(server)
    watch = rpc.Client(server).stream("Watch/Watch", metadata=[("token", idle["Authorization"])])
    watch.ask({1: {1: b"a"}})
    until = time.monotonic() + 2.5
    while time.monotonic() < until:
        expect_equal(outcome(server, "kv/range", {"key": b"a"}, busy), "OK", "a token in use")
        time.sleep(0.1)
    expect_equal(outcome(server, "kv/range", {"key": b"a"}, idle), INVALID_TOKEN)
    name, _, signature = idle["Authorization"].split(".")
    again = log_in(server, "app", "app's password")
    for forged in [name, again["Authorization"].split(".")[1], signature], [name, signature]:
        headers = {"Authorization": ".".join(forged)}
        expect_equal(outcome(server, "kv/range", {"key": b"a"}, headers), INVALID_TOKEN, forged)
    expect_equal(watch.ask({1: {1: b"b"}}).number(2), 1, "the id of a later watch")
    etcd.post(server, "kv/put", {"key": b"a"}, again)
    expect_equal(watch.receive().part(11).part(2).bytes(1), b"a")


@case()
def a_restart_of_a_follower_does_not_revive_an_expired_token(env: Any) -> None:
    cluster = etcd.cluster(env, arguments=["--etcd-token-ttl", "2s"])
    follower, get = cluster.followers()[0], {"key": b"a"}
    _, app = enable(follower)
    time.sleep(2.1)
    follower.kill()
    follower.start()
    cluster.wait_equal()
    expect_equal(outcome(follower, "kv/range", get, app), INVALID_TOKEN)
    expect_equal(outcome(follower, "kv/range", get, log_in(follower, "app", "app's password")),
                 "OK", "a new token")


@case()
def wrong_passwords_are_slowed_and_recorded(env):
    path = os.path.join(env.folder, "audit")
    cluster = etcd.cluster(env, 1, ["--audit", path, "--audit-keys", "a"])
    server = cluster.servers[0]
    _, app = enable(server)
    etcd.post(server, "kv/put", {"key": b"a"}, app)
    outcome(server, "kv/put", {"key": b"z"}, app)
    for _ in range(8):
        started = time.monotonic()
        outcome(server, "auth/authenticate", {"name": "app", "password": "guess"})
    expect(time.monotonic() - started > 0.3, "the last guess is slow")
    cluster.stop()
    with open(path, encoding="utf-8") as file:
        events = [(event["event"], event.get("user"), event.get("name"), "error" in event)
                  for event in map(json.loads, file)]
    expect(("user", "default", "root", False) in events, "a change of a user", events)
    expect_equal(events[-11:], [("login", None, "app", False), ("write", "app", None, False),
                                ("refusal", "app", "/etcdserverpb.KV/Put", False)]
                 + [("login", None, "app", True)] * 8, "events")


@case()
def the_common_name_of_a_certificate_is_the_user(env):
    def path(name):
        return os.path.join(env.folder, "certs", name + ".pem")

    for words in ((), ("--user", "root", "--user", "app", "--user", "stranger")):
        expect_equal(env.run("cert", "--dir", os.path.dirname(path("ca")), *words).returncode, 0)
    cluster = etcd.cluster(env, 1, [
        "--tls-ca", path("ca"), "--tls-cert", path("server-127.0.0.1"),
        "--tls-key", path("server-127.0.0.1-key"), "--tls-clients", "optional"], start=False)
    cluster.start(wait=False)

    def words_of(name):
        return ("https://" + cluster.servers[0].client_address, "--cacert", path("ca"),
                "--cert", path("client-" + name), "--key", path("client-" + name + "-key"))

    root, app = words_of("root"), words_of("app")
    wait_until(lambda: etcd.ctl_run(*root, "put", "a", "1").returncode == 0, 20, "it serves")
    for line in ("user add root --no-password", "user add app --no-password", "role add app",
                 "role grant-permission app read a", "user grant-role app app", "auth enable"):
        etcd.ctl(*root, *line.split())
    expect_equal(etcd.ctl(*app, "get", "a"), "a\n1\n")
    expect(DENIED in etcd.ctl_error(*app, "put", "a", "2"), "app may only read")
    expect(DENIED in etcd.ctl_error(*words_of("stranger"), "get", "a"), "no such user")
    etcd.ctl(*root, "put", "a", "2")


run()
