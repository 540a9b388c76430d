"""What fills the memory, in /browse/memory, /activity and `top`, and who may know it."""

import base64
import json
import os
import sys
import time

TESTS = os.path.abspath(os.path.join(os.path.dirname(__file__), ".."))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browsing import Viewer, add_sessions, get, raw, send
from cluster import HTTP_OFFSET, Cluster, Environment, Server
from tap import case, expect, expect_equal, run, wait_until

import etcd

SIZES = "largest_keys", "memory_by_prefix", "memory_by_type", "memory_scan", "key_count", \
    "keys_looked_at"


def put(server: Server, key: bytes, size: int) -> None:
    etcd.post(server, "kv/put", {"key": key, "value": b"v" * size})


def sum_of(pages: list[dict], name: bytes, member: str = "bytes") -> int:
    return sum(group[member] for page in pages for group in page["groups"]
               if raw(group.get("prefix", group.get("key"))) == name)


def basic(user: str) -> dict:
    return {"Authorization": "Basic " + base64.b64encode(user.encode() + b":pw").decode()}


def top(env: Environment, cluster: Cluster, user: str = "default") -> dict:
    done = env.run("client", "--cluster", cluster.text, "--user", user, "--timeout", "60000",
                   "--json", "top", environment={"KVAPP_PASSWORD": "pw"})
    expect_equal(done.returncode, 0, "exit status")
    return json.loads(done.stdout)


@case(timeout=120)
def both_keyspaces_add_up_to_what_info_reports(env: Environment):
    cluster = etcd.cluster(env, size=1)
    server = cluster.servers[0]
    with resp.Connection(server.client_address) as client:
        add_sessions(client, 52_000)
    send(server, ["RPUSH", "queue:mail"] + ["job %d" % n for n in range(5000)], "SELECT 3",
         ["SET", b"\xff\x00:" + b"k" * 3000, "v" * 50_000])
    for _ in range(5):
        put(server, b"/config/\x00app", 100_000)
    put(server, b"/gone/a", 200_000)
    etcd.post(server, "kv/deleterange", {"key": b"/gone/a"})
    viewer = Viewer(server)
    first, third, other = (viewer.pages("memory", db=db) for db in (0, 3, "etcd"))
    expect(len(first) > 1, "a long scan reports its progress")
    expect_equal((sum(page["scanned"] for page in first), first[0]["total"]), (52_001, 52_001))
    expect_equal(sum_of(first, b"session:", "keys"), 52_000)
    expect_equal([(raw(one["key"]), list(one["types"]))
                  for one in viewer.get("memory", prefix="queue:")["groups"]],
                 [(b"mail", ["list"])])
    expect_equal(sum_of(third, b"\xff\x00:", "keys"), 1)
    expect_equal({name: size // 100_000 for name, size in other[0]["types"].items()},
                 {"etcd": 1, "etcd history": 6})
    expect_equal([(sum_of(other, name) // 100_000, sum_of(other, name, "keys"))
                  for name in (b"/config/\x00app", b"/gone/")], [(5, 1), (2, 0)], "with history")
    expect_equal(viewer.get("memory", db="etcd", prefix=b"/config/\x00")["total"], 5)
    measured = sum(page["bytes"] for page in first + third + other)
    info = resp.ask(server.client_address, "INFO", "memory").decode()
    dataset = int(info.split("used_memory_dataset:")[1].split()[0])
    expect(0.85 < measured / dataset < 1.15, "about as much as INFO", measured, dataset)

    report = top(env, cluster)
    expect_equal(report["memory_scan"], {"complete": True, "scanned": 52_008, "total": 52_008})
    expect_equal(sum(row["bytes"] for row in report["memory_by_type"]), measured, "the same sizes")
    expect_equal([(row["prefix"], row["keyspace"], row["bytes"])
                  for row in report["memory_by_prefix"]
                  if row.get("prefix") in ("session:", "/gone/")],
                 [("session:", "redis", sum_of(first, b"session:")),
                  ("/gone/", "etcd", sum_of(other, b"/gone/"))])
    expect_equal([(row["keyspace"], row["bytes"]) for row in report["largest_keys"][:1]],
                 [("etcd", 100_000)])
    body = get(server.port + HTTP_OFFSET, "/activity", {})[2]
    expect(b'"large etcd key","name":"/config/' in body, "the status page's data", body[:300])
    send(server, "FLUSHALL")
    expect_equal(top(env, cluster)["memory_scan"]["total"], 6, "a new scan")


@case(timeout=120)
def top_does_not_show_keys_that_were_deleted_since_its_last_run(env: Environment):
    cluster = env.cluster(size=1)
    server = cluster.wait_leader()
    with resp.Connection(server.client_address) as client:
        add_sessions(client, 52_000)  # The more keys, the longer the pause between two scans.
    send(server, ["SET", "large:a", "v" * 900_000], ["SET", "large:b", "v" * 900_000])
    expect_equal(top(env, cluster)["largest_keys"][0]["key"], "large:a")
    send(server, "DEL large:a large:b")
    report = top(env, cluster)
    expect_equal(report["memory_scan"], {"complete": True, "scanned": 52_000, "total": 52_000})
    expect("large:" not in json.dumps([report[name] for name in SIZES]), "deleted keys", report)


def fill(server: Server, secrets: int) -> None:
    """Stores with different `secrets` differ only in what the users below may not read."""
    for number in range(secrets):
        size = 3000 + number
        send(server, "SET a-secret:%d v" % number, ["SET", "app:secret:%d" % number, "v" * size],
             "SET app:mine%d v" % number, "SET inbox:%d v" % number, "SET zz%d v" % number,
             ["HSET", "app:mine:h", number, "v" * size], "SELECT 1",
             ["SET", "app:mine:secret%d" % number, "v" * size])
        for key in b"/a-secret", b"/app-secret/a", b"/secret/%d" % number, b"/zz":
            put(server, key, size)
    send(server, ["MSET"] + [word for n in range(600) for word in ("app:mine:%d:a" % n, "v")],
         "SET z:shared v", "SELECT 2", "SET app:mine:two v", "SET z:shared v",
         "ACL SETUSER alice on >pw %R~app:mine:* %W~inbox:* +@read +info -hgetall",
         "ACL SETUSER bob on >pw ~*:shared +@read +select|2",
         "ACL SETUSER carol on >pw +scan (~z:* +get) (~app:* +set) (~app:mine:1* +get +select|2)",
         "ACL SETUSER dave on >pw ~* +get")
    for key in b"/app/a", b"/app/a", b"/app/b/c", b"/z":
        put(server, key, 10)
    for words in ("user add root:pw", "user grant-role root root", "role add app",
                  "role grant-permission app read --prefix /app/",
                  "role grant-permission app write --prefix /secret/",
                  "role grant-permission app read /z", "user add app:pw", "user grant-role app app",
                  "auth enable"):
        etcd.ctl(server, *words.split())


@case(timeout=120)
def hidden_keys_do_not_change_a_restricted_users_responses(env: Environment):
    path = os.path.join(env.folder, "audit.log")
    clusters = [etcd.cluster(env, size=1, arguments=arguments)
                for arguments in (["--audit", path], [])]
    servers = [cluster.servers[0] for cluster in clusters]
    for server, secrets in zip(servers, (1, 12)):
        fill(server, secrets)
    expect(len({Viewer(server).get("memory")["bytes"] for server in servers}) == 2, "they differ")
    for user, databases in ("alice", (0, 1)), ("bob", (0, 1, 2)), ("carol", (0, 2)), \
            ("dave", (0,)), ("app", ("etcd",)):
        viewers = [Viewer(server, user + ":pw") for server in servers]
        for keyspace in databases:
            for place in ({}, {"prefix": "app:"}, {"prefix": "app:mine:"}, {"from_": "app:s"},
                          {"prefix": "app:secret:"}, {"prefix": "/"}, {"prefix": "/app"},
                          {"prefix": "/app/"}, {"prefix": "/secret/"}):
                one, other = (viewer.ask("memory", db=keyspace, **place) for viewer in viewers)
                expect_equal(one, other, "%s in %s at %s" % (user, keyspace, place))
                expect("secret" not in one[1], user, keyspace, place, one)
    expect_equal([Viewer(servers[0], user + ":pw").get("memory", db=db)["keys"]
                  for user, db in (("alice", 0), ("bob", 2), ("carol", 0), ("app", "etcd"))],
                 [600, 1, 112, 3], "the keys that they may read")
    expect_equal([Viewer(servers[0], user + ":pw").status("memory", db=db)
                  for user, db in (("alice", 1), ("dave", 0), ("alice", "etcd"))], [403, 403, 401])
    clusters[0].stop()
    with open(path, encoding="utf-8") as file:
        events = [json.loads(line) for line in file]
    for wanted in ({"event": "read", "user": "alice", "command": "memory", "prefix": "app:"},
                   {"event": "read", "user": "app", "command": "memory", "keyspace": "etcd"},
                   {"event": "refusal", "user": "dave", "name": "scan"}):
        expect(any(wanted.items() <= event.items() for event in events), wanted)


@case(timeout=120)
def top_omits_the_keyspaces_that_a_user_may_not_enter(env: Environment):
    cluster = etcd.cluster(env, size=1)
    server = cluster.servers[0]
    send(server, "SET app:a v", "ACL SETUSER monitor on >pw ~* +info",
         "ACL SETUSER wider on >pw ~* +info +kv.etcd +select|1", "ACL SETUSER default -info")
    before = top(env, cluster, "monitor")

    def look(user: str) -> str:
        """Uses the secret keys, and returns the report of that window."""
        login = basic(user)
        get(server.port + HTTP_OFFSET, "/activity", login)
        send(server, "SELECT 1", "SET secret:one v")
        put(server, b"/secret/a", 10)
        return get(server.port + HTTP_OFFSET, "/activity", login)[2].decode()

    # The scan and the counters are shared with a user who sees more.
    wait_until(lambda: all(words in look("wider") for words in (
        '"key","name":"/secret/a"', '"key","name":"secret:one"', '"large etcd key"')), 30, "names")
    text = look("monitor")
    expect("app:a" in text and "secret" not in text, "the hot keys of other keyspaces", text)
    after = top(env, cluster, "monitor")
    expect_equal([after[name] for name in SIZES], [before[name] for name in SIZES])
    expect_equal({row["prefix"] for row in top(env, cluster, "wider")["memory_by_prefix"]},
                 {"app:", "secret:", "/secret/"})
    send(server, "ACL SETUSER chief on >pw +@all")
    for words in "user add root:pw", "user grant-role root root", "auth enable":
        etcd.ctl(server, *words.split())
    report = top(env, cluster, "wider")
    expect("/secret" not in json.dumps(report), "an ACL user has no etcd role")
    expect_equal([one["omitted"] for one in (before, after, report)],
                 [{"databases": False, "etcd": False}, {"databases": True, "etcd": True},
                  {"databases": False, "etcd": True}])
    send(server, "AUTH chief pw", "ACL SETUSER wider +sync")
    report = top(env, cluster, "wider")
    expect("/secret/" in {row["prefix"] for row in report["memory_by_prefix"]} and
           not report["omitted"]["etcd"], "a user who can read them from a backup", report)
    text = get(server.port + HTTP_OFFSET, "/activity", basic("wider"))[2].decode()
    expect("/secret" not in text and '"omitted","name":"","database":255' in text,
           "the HTTP port offers no backups", text)


@case(timeout=120)
def etcd_keys_stay_hidden_while_a_follower_loads_a_snapshot(env: Environment):
    """During the load, the follower has no record of etcd's users."""
    cluster = etcd.cluster(env, arguments=["--snapshot-bytes", "1M"])
    leader, follower = cluster.wait_leader(), cluster.followers()[0]

    def look() -> bytes:
        return get(follower.port + HTTP_OFFSET, "/activity", {})[2]

    put(leader, b"/secret/a", 10)
    wait_until(lambda: b"/secret/a" in look(), 30, "the name, without etcd authentication")
    for words in "user add root:pw", "user grant-role root root", "auth enable":
        etcd.ctl(leader, *words.split())
    wait_until(lambda: b"/secret" not in look(), 30, "etcd authentication at the follower")
    follower.pause()
    with resp.Connection(leader.client_address) as client:
        add_sessions(client, 50_000)
        # 30 MB overflow both the socket's buffers and the leader's queue for the follower.
        for _ in range(300):
            client.ask("SET", "filler", os.urandom(100_000))
    # The log is kept back to the older of two snapshots.
    send(leader, "SAVE", "SET filler v", "SAVE")
    follower.resume()
    deadline = time.monotonic() + 60
    while "keys loaded from the snapshot" not in follower.log():
        expect(time.monotonic() < deadline, "a snapshot", follower.log()[-500:])
        expect(b"/secret" not in look(), "no etcd key is named")


run()
