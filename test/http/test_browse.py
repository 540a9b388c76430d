"""The routes of the key browser: what they return, and to whom."""

import base64
import http.client
import json
import os
import socket
import ssl
import sys
import urllib.parse

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, "lib"), os.path.join(TESTS, "etcd")]

import resp
from certificates import Authority
from cluster import HOST, HTTP_OFFSET, Environment, Server
from namespaces import add_address, enter_namespaces, need_namespaces
from tap import case, expect, expect_equal, run, wait_until

import etcd

REMOTE = "192.0.2.1"  # in the network namespace of the test
ODD = b"<b>\x00\xff\xc3 %+&#\"\\"


class Viewer:
    """A client of the routes, with a login such as "alice:secret"."""

    def __init__(self, server: Server, login: str = "", headers: dict | None = None,
                 tls: ssl.SSLContext | None = None) -> None:
        self.port, self.tls = server.port + HTTP_OFFSET, tls
        self.headers = {"X-Requested-With": "test", **(headers or {})}
        if login:
            self.headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()

    def ask(self, route: str, **parameters) -> tuple[int, str]:
        connection = (http.client.HTTPSConnection(HOST, self.port, timeout=20, context=self.tls)
                      if self.tls else http.client.HTTPConnection(HOST, self.port, timeout=20))
        query = urllib.parse.urlencode({name.rstrip("_"): value
                                        for name, value in parameters.items()})
        try:
            connection.request("GET", "/browse/%s?%s" % (route, query), headers={
                name: value for name, value in self.headers.items() if value is not None})
            response = connection.getresponse()
            return response.status, response.read().decode("ascii")
        finally:
            connection.close()

    def status(self, route: str = "keys", **parameters) -> int:
        return self.ask(route, **parameters)[0]

    def get(self, route: str, **parameters) -> dict:
        status, text = self.ask(route, **parameters)
        expect(status == 200 and "<" not in text, route, parameters, status, text[:200])
        return json.loads(text)

    def pages(self, route: str, **parameters) -> list[dict]:
        pages = [self.get(route, **parameters)]
        while "next" in pages[-1]:
            pages.append(self.get(route, **parameters, from_=raw(pages[-1]["next"])))
        return pages

    def all(self, route: str, member: str, **parameters) -> list[dict]:
        return [one for page in self.pages(route, **parameters) for one in page[member]]

    def names(self, **parameters) -> list[tuple[bytes, int | None]]:
        """Returns each key or folder with its count."""
        return [(raw(entry.get("key", entry.get("prefix"))), entry.get("keys"))
                for entry in self.all("keys", "entries", **parameters)]

    def whole(self, **parameters) -> bytes:
        return b"".join(raw(page["value"]["bytes"]) for page in self.pages("value", **parameters))


def raw(escaped: str) -> bytes:
    return urllib.parse.unquote_to_bytes(escaped)


def send(server: Server, *commands) -> None:
    """A command is a text with spaces, or a list of words."""
    with resp.Connection(server.client_address) as connection:
        for command in commands:
            reply = connection.ask(*(command.split() if isinstance(command, str) else command))
            expect(not isinstance(reply, resp.Error), command, reply)


def is_serving(server: Server) -> bool:
    try:
        return resp.ask(server.client_address, "GET", "k") is None
    except (OSError, resp.Closed):
        return False


def populate(server: Server, prefix: str, count: int) -> None:
    send(server, *(["MSET"] + [word for n in range(at, min(at + 1000, count))
                               for word in ("%s%06d" % (prefix, n), "v")]
                   for at in range(0, count, 1000)))


@case()
def the_tree_and_a_search_reach_every_key_at_a_follower(env: Environment):
    cluster = env.cluster()
    leader, viewer = cluster.wait_leader(), Viewer(cluster.followers()[0])
    populate(leader, "app:session:", 120_000)
    populate(leader, "flat/", 250)
    send(leader, ["SET", ODD, "v", "EX", "100"], "SET lone:key v", ["SET", b"\xff:\xff", "v"],
         ["SET", b"\xff:", "v"], "SELECT 3", "SET other v")
    expect_equal(viewer.names(), [(ODD, None), (b"app:session:", 120_000), (b"flat/", 250),
                                  (b"lone:key", None), (b"\xff:", 2)])
    expect_equal(viewer.names(prefix="flat/"), [(b"flat/%06d" % n, None) for n in range(250)])
    expect_equal(viewer.names(prefix=b"\xff:"), [(b"\xff:", None), (b"\xff:\xff", None)])
    expect_equal(viewer.names(db=3) + viewer.names(db=15), [(b"other", None)])
    expect_equal(viewer.get("keyspaces")["keyspaces"],
                 [{"db": "0", "keys": 120_254}, {"db": "3", "keys": 1}])
    facts = viewer.get("keys")["entries"][0]
    expect(facts["type"] == "string" and facts["size"] == 1 and 0 < facts["ttl_ms"] <= 100_000 and
           facts["revision"] > 0, facts)
    pages = viewer.pages("keys", match="*19999?")
    expect_equal([entry for page in pages for entry in page["entries"]], [])
    expect_equal(pages[-1]["visited"], pages[-1]["total"], "the progress at the end")
    expect_equal(len(viewer.names(match="*:1199??")), 100)
    for number in range(20):
        send(leader, "SET fresh %d" % number)
        expect_equal(viewer.whole(key="fresh"), b"%d" % number, "the last acknowledged write")
    for wrong in ({"db": 16}, {"db": "x"}, {"match": "*" * 300}, {"prefix": "p" * 5000}):
        expect_equal(viewer.status(**wrong), 400, wrong)
    for server in cluster.servers:
        if server.port + HTTP_OFFSET != viewer.port:
            server.kill()
    expect_equal(viewer.status("value", key="fresh"), 503, "without a majority")


@case()
def values_of_every_type_come_in_pages(env: Environment):
    server = env.cluster(size=1).servers[0]
    viewer, large = Viewer(server), bytes(range(256)) * 5000
    names = [b"%03d" % n for n in range(250)]
    send(server, ["SET", ODD, large], ["RPUSH", "list", *names, large], ["SADD", "set", *names],
         ["HSET", "hash", ODD, large, *(word for name in names for word in (name, name))],
         ["ZADD", "zset", "inf", "top", *(word for name in names for word in (name, name))],
         *("XADD jobs %d-1 n %d" % (n, n) for n in range(1, 251)),
         ["XADD", "jobs", "300-0", "a", "b", ODD, large], "XGROUP CREATE jobs workers 0",
         "XREADGROUP GROUP workers w1 COUNT 150 STREAMS jobs >", "XACK jobs workers 1-1")
    for parameters in ({"key": ODD}, {"key": "list", "item": 250}, {"key": "hash", "item": 250},
                       {"key": "jobs", "item": "300-0", "field": 1}):
        expect(viewer.whole(**parameters) == large, "all bytes of", parameters)
    for key, last in ("list", [large[:1024]]), ("hash", [large[:1024]]), ("set", []), (
            "zset", [b"top"]):
        expect_equal([raw(one["value"]["bytes"]) for one in viewer.all("value", "items", key=key)],
                     names + last, key)
    expect_equal(viewer.get("value", key="zset", item=250)["score"], "inf")
    expect_equal([one["item"] for one in viewer.all("value", "items", key="jobs")],
                 ["300-0"] + ["%d-1" % n for n in range(250, 0, -1)])
    expect_equal(viewer.get("groups", key="jobs")["groups"], [
        {"name": "workers", "consumers": 1, "pending": 149, "last_delivered": "150-1", "lag": 101}])
    send(server, "XDEL jobs 3-1", *("XGROUP CREATE jobs g%d $" % n for n in range(120)))
    expect_equal(len(viewer.all("groups", "groups", key="jobs")), 121)
    pending = viewer.all("pending", "items", key="jobs", group="workers")
    expect_equal([(one["item"], one["consumer"], "fields" in one) for one in pending],
                 [("%d-1" % n, "w1", n != 3) for n in range(2, 151)])
    expect_equal(viewer.get("value", key="list", from_=2**62)["items"], [])
    expect_equal(viewer.get("value", key=ODD, from_=2**62)["value"]["bytes"], "")
    expect_equal([viewer.status("value"), viewer.status("value", key="set", item=250),
                  viewer.status("groups", key="set"), viewer.status("pending", key="jobs"),
                  viewer.status("value", key="jobs", item="300-0", field=2),
                  viewer.status("value", key="set", from_=-1),
                  viewer.status("value", key="jobs", from_="x")], [404] * 5 + [400] * 2)


@case()
def a_user_learns_nothing_of_hidden_keys_and_reads_are_audited(env: Environment):
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(size=1, arguments=["--audit", path])
    server = cluster.servers[0]
    populate(server, "app:secret:", 5000)
    populate(server, "app:mine:", 100)
    send(server, "SET secret v", "SET z:shared v", "HSET app:mine:h f v", "SET inbox:secret v",
         "ACL SETUSER alice on >pw %R~app:mine:* %W~inbox:* +@read -hgetall",
         "ACL SETUSER bob on >pw ~*:shared +@read", "ACL SETUSER monitor on >pw ~* +info",
         "ACL SETUSER default >chief")
    alice, bob, monitor = (Viewer(server, name + ":pw") for name in ("alice", "bob", "monitor"))
    expect_equal(alice.names(), [(b"app:", None)])
    expect_equal(alice.names(prefix="app:"), [(b"app:mine:", 101)])
    expect_equal(bob.names(match="*"), [(b"z:shared", None)])
    expect_equal(alice.get("keyspaces")["keyspaces"], [{"db": "0"}])
    for viewer in alice, bob:
        for parameters in {}, {"match": "*"}, {"prefix": "app:"}, {"prefix": "app:secret:"}:
            text = json.dumps(viewer.pages("keys", **parameters))
            expect("secret" not in text and "total" not in text, parameters, text[:200])
        for route in "value", "groups", "pending":
            expect_equal({viewer.ask(route, key=key)
                          for key in ("secret", "inbox:secret", "absent")},
                         {(403, "this user has no permission to read this key\n")})
    expect_equal(alice.names(match="*:h"), [(b"app:mine:h", None)])
    expect_equal([alice.status("value", key="app:mine:h"), alice.status(db=1),
                  alice.status(db="etcd"), monitor.status(), monitor.status("value", key="secret"),
                  monitor.status("value", key="absent")], [403] * 6)
    expect_equal([Viewer(server, login).status() for login in ("", "alice:no", ":chief")],
                 [401, 401, 200])
    expect_equal(alice.whole(key="app:mine:000007"), b"v")
    send(server, "AUTH chief", "ACL SETUSER alice off")
    expect_equal(alice.status(), 401)
    cluster.stop()
    with open(path, encoding="utf-8") as file:
        events = [json.loads(line) for line in file]
    for wanted in ({"event": "read", "user": "alice", "database": 0, "key": "app:mine:000007"},
                   {"event": "read", "user": "bob", "match": "*"},
                   {"event": "refusal", "user": "bob", "name": "secret"}):
        expect(any(wanted.items() <= event.items() for event in events), wanted)
    expect(any(event.get("name") == "alice" and "error" in event for event in events),
           "the failed login")


@case()
def etcd_keys_have_history_and_leases_and_obey_roles(env: Environment):
    server = etcd.cluster(env, size=1).servers[0]
    viewer, key = Viewer(server), b"/app/\x00k"
    for number in range(25):
        etcd.post(server, "kv/put", {"key": key, "value": b"%d" % number})
    etcd.post(server, "kv/deleterange", {"key": key})
    expect_equal(viewer.get("value", db="etcd", key=key)["versions"][0]["until"], 27)
    etcd.post(server, "lease/grant", {"ID": 255, "TTL": 600})
    etcd.post(server, "kv/put", {"key": key, "value": ODD, "lease": 255})
    for other in b"/a-secret", b"/app/other", b"/secret/a", b"/z":
        etcd.post(server, "kv/put", {"key": other, "value": b"v"})
    versions = viewer.all("value", "versions", db="etcd", key=key)
    expect_equal([raw(one["value"]["bytes"]) for one in versions],
                 [ODD] + [b"%d" % number for number in range(24, -1, -1)])
    expect_equal((versions[0]["lease"], versions[0]["granted_ms"]), ("%016x" % 255, 600_000))
    expect_equal(viewer.whole(db="etcd", key=key, item=5), b"3")
    etcd.post(server, "kv/compaction", {"revision": 25})
    expect_equal([one["revision"] for one in viewer.all("value", "versions", db="etcd", key=key)],
                 [28, 26, 25])
    expect_equal(viewer.status("value", db="etcd", key=key, item=24), 404)
    for words in ("user add root:pw", "user grant-role root root", "role add app",
                  "role grant-permission app read --prefix /app/",
                  "role grant-permission app write --prefix /secret/",
                  "role grant-permission app read /z", "user add app:pw", "user grant-role app app",
                  "auth enable"):
        etcd.ctl(server, *words.split())
    app = Viewer(server, "app:pw")
    expect_equal([Viewer(server, login).status(db="etcd")
                  for login in ("", "default:x", "app:no", "root:pw")], [401, 401, 401, 200])
    expect_equal(app.names(db="etcd"), [(b"/", None)])
    expect_equal(app.names(db="etcd", prefix="/"), [(b"/app/", 2), (b"/z", None)])
    expect_equal(app.get("keyspaces", db="etcd")["keyspaces"], [{"db": "etcd"}])
    expect_equal([app.status("value", db="etcd", key=name) for name in (key, "/secret/a", "/no")],
                 [200, 403, 403])


def status_of(server: Server, version: bytes, source: str) -> int:
    """Of a request that claims to be for localhost."""
    with socket.create_connection((HOST, server.port + HTTP_OFFSET), 10, (source, 0)) as connection:
        connection.sendall(b"GET /browse/keys HTTP/%s\r\nHost: localhost\r\n"
                           b"X-Requested-With: test\r\n\r\n" % version)
        return int(connection.makefile("rb").readline().split()[1])


@case()
def without_a_password_only_this_machine_may_browse(env: Environment):
    need_namespaces()
    add_address(1, REMOTE)
    remote = [{"X-Forwarded-For": "192.0.2.1"}, {"Forwarded": "for=192.0.2.1"}, {"Via": "1.1 p"},
              {"Host": "192.0.2.1"}]
    server = env.cluster(size=1).servers[0]
    send(server, "ACL SETUSER alice on >pw ~* +@all", "ACL SETUSER guest on nopass ~* +@all")
    expect_equal([Viewer(server, headers=headers).status() for headers in (
        {}, {"Host": "localhost:1"}, {"Host": "[::1]"}, {"X-Requested-With": None},
        {"Host": "rebound.example"})], [200, 200, 200, 403, 421])
    expect_equal({Viewer(server, "alice:pw", headers).status() for headers in remote}, {403},
                 "while the client port listens only on loopback")
    expect_equal([status_of(server, b"1.1", HOST), status_of(server, b"1.0", HOST),
                  status_of(server, b"1.1", REMOTE)], [200, 403, 403])
    for more, expected in ((["--listen", "0.0.0.0:%d" % server.port], [200, 401, 401, 401, 200]),
                           (["--http-url", "https://example.com/"], [403] * 5),
                           (["--http-browse", "anywhere"], [200] * 5),
                           (["--http-browse", "off"], [403] * 5)):
        server.terminate()
        server.start(*more)
        wait_until(lambda: is_serving(server), 20, "a restarted server")
        expect_equal([Viewer(server).status()] + [
            Viewer(server, login, remote[0]).status()
            for login in ("", "default:any", "guest:any", "alice:pw")], expected, more)
        expect_equal(status_of(server, b"1.1", REMOTE), expected[1], more)


@case()
def a_certificate_is_a_login_unless_it_is_that_of_a_proxy(env: Environment):
    need_namespaces()
    authority = Authority(env.folder)
    server = env.cluster(size=1, start=False, arguments=[
        "--tls", "allow", "--tls-clients", "optional", "--tls-cert", authority.sign("server"),
        "--tls-ca", authority.path]).servers[0]
    server.start("--listen", "0.0.0.0:%d" % server.port)
    wait_until(lambda: is_serving(server), 20, "a server")
    send(server, "MSET mine v secret v", "ACL SETUSER alice on ~mine +@read",
         "ACL SETUSER default >chief")
    context = ssl.create_default_context(cafile=authority.path)
    expect_equal(Viewer(server, tls=context).status(), 401)
    context.load_cert_chain(authority.sign("alice", purposes="clientAuth"))
    expect_equal(Viewer(server, tls=context).names(), [(b"mine", None)])
    expect_equal(Viewer(server, headers={"Via": "1.1 proxy"}, tls=context).status(), 401)


if __name__ == "__main__":
    enter_namespaces()  # Some servers listen on all addresses without a password.
    run()
