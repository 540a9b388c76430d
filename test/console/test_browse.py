"""The routes of the key browser: what they return, and to whom."""

import base64
import json
import os
import socket
import ssl
import sys

TESTS = os.path.abspath(os.path.join(os.path.dirname(__file__), ".."))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browsing import Viewer, fetch_ticket, get, is_serving, raw, restart, reverse_proxy, send
from certificates import Authority
from cluster import CLIENT_OFFSET, HOST, HTTP_OFFSET, Environment, Server
from namespaces import add_address, enter_namespaces, need_namespaces
from tap import case, expect, expect_equal, run, wait_until

import etcd

REMOTE = "192.0.2.1"  # in the network namespace of the test
ODD = b"<b>\x00\xff\xc3 %+&#\"\\"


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
                 [{"db": "0", "keys": 120_254}, {"db": "3", "keys": 1},
                  {"db": "etcd", "keys": 0}])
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
    for wrong in ({"db": 16}, {"db": "x"}, {"match": "*" * 300}, {"prefix": "p" * 65537}):
        expect_equal(viewer.status(**wrong), 400, wrong)
    for server in cluster.servers:
        if server.port + HTTP_OFFSET != viewer.port:
            server.kill()
    expect_equal(viewer.status("value", key="fresh"), 503, "without a majority")


@case()
def empty_and_long_keys_are_listed_and_shown(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    viewer, longest = Viewer(server), b"\xff" * 65536
    send(server, ["MSET", "", "empty", longest, "long"])
    expect(viewer.names() == [(b"", None), (longest, None)], "the names")
    expect_equal([viewer.whole(key=""), viewer.whole(key=longest)], [b"empty", b"long"])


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
        {"name": {"size": 7, "bytes": "workers"}, "consumers": 1, "pending": 149,
         "last_delivered": "150-1", "lag": 101}])
    send(server, "XDEL jobs 3-1", *("XGROUP CREATE jobs g%d $" % n for n in range(120)))
    expect_equal(len(viewer.all("groups", "groups", key="jobs")), 121)
    pending = viewer.all("pending", "items", key="jobs", group="workers")
    expect_equal([(one["item"], one["consumer"]["bytes"], "fields" in one) for one in pending],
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
         "ACL SETUSER carol on >pw +scan (~z:* +get) (~app:mine:h +hgetall +select|2)",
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
    carol = Viewer(server, "carol:pw")
    expect_equal(carol.names(match="*"), [(b"app:mine:h", None), (b"z:shared", None)], "selectors")
    expect_equal([carol.status("value", key=key) for key in ("z:shared", "app:mine:h", "secret")] +
                 [carol.status(db=db) for db in (1, 2)], [200, 200, 403, 403, 200])
    for viewer in alice, alice, Viewer(server, ":chief"), alice:
        expect_equal(viewer.whole(key="app:mine:000007"), b"v")
    send(server, "AUTH chief", "ACL SETUSER alice off")
    expect_equal(alice.status(), 401)
    cluster.stop()
    with open(path, encoding="utf-8") as file:
        events = [json.loads(line) for line in file]
    for wanted in ({"event": "read", "user": "alice", "database": 0, "key": "app:mine:000007"},
                   {"event": "read", "user": "bob", "match": "*"},
                   {"event": "refusal", "user": "bob", "name": "secret"}):
        expect(any(wanted.items() <= event.items() for event in events), wanted)
    expect_equal([event["user"] for event in events if event.get("key") == "app:mine:000007"],
                 ["alice", "default"], "one record for each user's repeated reads")
    expect(any(event.get("name") == "alice" and "error" in event for event in events),
           "the failed login")


@case()
def a_key_is_listed_only_if_one_selector_allows_the_key_and_a_read(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    send(server, "MSET a:secret v pub:a v secret:a v secret:b v")
    for selector in "(~secret:* +set)", "(~* +set)", "(~*secret*)", "(%W~secret:* +@all)":
        send(server, "ACL SETUSER alice reset on >pw ~pub:* +@read " + selector)
        alice = Viewer(server, "alice:pw")
        expect_equal(alice.names() + alice.names(match="*"), [(b"pub:a", None)] * 2, selector)
        expect_equal(alice.get("keys", prefix="secret:"), {"entries": []}, selector)
        expect_equal(alice.ask("value", key="secret:a"), alice.ask("value", key="secret:absent"))


@case()
def a_refusal_of_the_front_page_names_the_key_browser(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    send(server, "ACL SETUSER alice on >pw ~pub:* +@read", "ACL SETUSER default >chief")
    for login, expected in (b"alice:pw", 403), (b"etcd-user:pw", 401):
        status, _, body = get(server.port + HTTP_OFFSET, "/",
                              {"Authorization": "Basic " + base64.b64encode(login).decode()})
        expect_equal((status, b"/keys.html" in body), (expected, True), body)


@case()
def an_exact_name_needs_no_scan_and_reveals_no_hidden_key(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    send(server, "MSET cart[1] v cart1 v secret v", "ACL SETUSER alice on >pw ~c* +get (~* +set)")
    alice = Viewer(server, "alice:pw")
    expect_equal([alice.names(key=key) for key in ("cart[1]", "cart", "secret")],
                 [[(b"cart[1]", None)], [], []])


@case()
def long_names_of_groups_and_consumers_are_truncated(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    name = "n" * 500_000
    send(server, "XADD s 1-1 f v", "XGROUP CREATE s g 0", "XGROUP CREATE s %s 0" % name,
         "XREADGROUP GROUP g %s STREAMS s >" % name)
    for route in "groups", "pending":
        text = json.dumps(Viewer(server).get(route, key="s", group="g"))
        expect(len(text) < 10_000 and str(len(name)) in text, route, len(text))


@case()
def etcd_keys_have_history_and_leases_and_obey_roles(env: Environment):
    need_namespaces()
    server = etcd.cluster(env, size=1).servers[0]
    viewer, key = Viewer(server), b"/app/\x00k"
    for number in range(25):
        etcd.post(server, "kv/put", {"key": key, "value": b"%d" % number})
    etcd.post(server, "kv/deleterange", {"key": key})
    expect_equal(viewer.get("value", db="etcd", key=key)["versions"][0]["until"], 27)
    expect_equal(viewer.get("keys", db="etcd", key=key)["entries"][0]["until"], 27)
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
    expect_equal(Viewer(server, "root:pw").names(db="etcd"), [(b"/", 5)])
    expect_equal((viewer.get("keyspaces")["keyspaces"], viewer.get("keyspaces")["etcd_has_users"]),
                 ([{"db": "0", "keys": 0}], True), "what the open Redis side tells about etcd")
    expect_equal(app.names(db="etcd", prefix="/"), [(b"/app/", 2), (b"/z", None)])
    expect_equal(app.names(db="etcd", key="/secret/a"), [])
    expect_equal(app.get("keyspaces", db="etcd")["keyspaces"], [{"db": "etcd"}])
    expect_equal([app.status("value", db="etcd", key=name) for name in (key, "/secret/a", "/no")],
                 [200, 403, 403])
    restart(server, "--listen", "0.0.0.0:%d" % server.port)
    expect_equal([Viewer(server, login, "").status(db=db) for login in ("", "app:pw")
                  for db in ("etcd", 0)], [401, 401, 200, 401], "without a ticket")


@case()
def only_the_servers_own_page_gets_a_ticket(env: Environment):
    server = env.cluster(size=1).servers[0]
    client_port, http_port = server.port + CLIENT_OFFSET, server.port + HTTP_OFFSET
    ticket, client_origin = fetch_ticket(server), "http://" + server.client_address
    for origin, is_own in (("http://localhost:%d", True), ("https://[::1]:%d", True),
                           ("http://rebound.example:%d", False), ("http://localhost:1%d", False),
                           ("http://localhost.example:%d", False), ("ftp://localhost:%d", False),
                           ("null", False), (None, False)):
        origin = origin and origin.replace("%d", str(http_port))
        _, headers, body = get(client_port, "/browse/ticket", {"Origin": origin})
        expect_equal((ticket.encode() in body, headers.get("Access-Control-Allow-Origin")),
                     (is_own, origin if is_own else None), origin)
    expect_equal(get(http_port, "/browse/ticket", {"Origin": "http://" + server.http_address})[0],
                 404, "at the HTTP port")
    expect_equal(Viewer(server, ticket="").get("access"), {"ticket_origin": client_origin})
    expect_equal([client_origin in get(http_port, path, {})[1]["Content-Security-Policy"]
                  for path in ("/keys.html", "/", "/common.js")], [True, True, False])
    with resp.Connection(server.client_address) as inline:
        inline.send(b"GET /browse/tick")
        expect(inline.is_silent(0.05), "no reply to half a request")
        inline.send(b"et\r\n")
        expect_equal(inline.receive(), None, "the Redis command that begins in the same way")
    with socket.create_connection((HOST, client_port), 10) as slow:
        slow.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for byte in b"GET /browse/ticket HTTP/1.1\r\nHost: h\r\nOrigin: http://%s\r\n\r\n" % (
                server.http_address.encode()):
            slow.sendall(bytes([byte]))
        expect(ticket.encode() in slow.makefile("rb").read(), "a ticket for a request in parts")
    expect_equal([Viewer(server, headers=headers).status() for headers in (
        {}, {"Host": "localhost:1"}, {"Host": "[::1]"}, {"X-Requested-With": None},
        {"Host": REMOTE}, {"Host": "rebound.example"})], [200, 200, 200, 403, 403, 421])
    restart(server)
    expect_equal([Viewer(server, ticket=one).status()
                  for one in (ticket, fetch_ticket(server)[:-1], None)], [409, 409, 200])


@case()
def a_local_proxy_reveals_nothing_without_a_typed_password(env: Environment):
    need_namespaces()
    add_address(1, REMOTE)
    server = env.cluster(size=1).servers[0]
    send(server, "ACL SETUSER alice on >pw ~* +@all", "ACL SETUSER guest on nopass ~* +@all")
    expect_equal(Viewer(server).via(source=REMOTE).status(), 403, "with a ticket, but remote")
    own_login = {"Authorization": "Basic " + base64.b64encode(b"alice:pw").decode()}
    with reverse_proxy(server, own_login) as port:
        for options, expected in (([], [403] * 4),
                                  (["--listen", "0.0.0.0:%d" % server.port], [401, 401, 401, 200]),
                                  (["--http-browse", "anywhere"], [200] * 4),
                                  (["--http-browse", "off"], [403] * 4)):
            restart(server, *options)
            expect_equal(get(port, "/status", {})[0], 200, "a page that the proxy showed before")
            for route in "keys", "keyspaces":
                expect_equal([Viewer(server, login, "").via(port).status(route)
                              for login in ("", "default:any", "guest:any", "alice:pw")],
                             expected, options)


@case()
def a_certificate_counts_only_with_the_option_since_a_proxy_may_have_one(env: Environment):
    need_namespaces()
    authority = Authority(env.folder)
    server = env.cluster(size=1, start=False, arguments=[
        "--tls-cert", authority.sign("server"), "--tls-ca", authority.path]).servers[0]
    server.arguments += ["--listen", "0.0.0.0:%d" % server.port]
    context = ssl.create_default_context(cafile=authority.path)
    context.load_cert_chain(authority.sign("alice", purposes="clientAuth"))
    optional = ["--tls", "allow", "--tls-clients", "optional"]
    required = ["--tls", "require", "--tls-clients", "required"]
    server.start(*optional)
    wait_until(lambda: is_serving(server), 20, "a server")
    send(server, "MSET mine v secret v", "ACL SETUSER alice on >pw ~mine +@read")

    def status(login: str, port: int | None = None) -> int | None:
        """None while the server starts."""
        try:
            found = Viewer(server, login, "").via(port, tls=None if port else context).status()
        except OSError:
            return None
        return None if found == 503 else found

    with reverse_proxy(server, tls=context) as port:
        for options, expected in ((optional, [401, 200]), (required, [403, 403]),
                                  (required + ["--http-browse", "anywhere"], [200, 200])):
            server.terminate()
            server.start(*options)
            wait_until(lambda: status(""), 20, "a restarted server")
            expect_equal([status("", port), status("alice:pw", port)], expected, options)
    expect_equal(Viewer(server, ticket="").via(tls=context).names(), [(b"mine", None)])


@case()
def browsing_works_while_the_server_refuses_writes_or_clients(env: Environment):
    server = env.cluster(size=1, arguments=["--clients-max", "3"]).servers[0]
    populate(server, "k:", 20_000)
    send(server, ["SET", "large", bytes(2**20)])
    with resp.Connection(server.client_address) as client:
        for command, error in (("CONFIG SET maxmemory 1mb", b"OOM"),
                               ("CONFIG SET maxmemory 0", None),
                               ("KV.FOLLOW START old REDIS old.example:6379", b"READONLY")):
            reply = client.ask(*command.split())
            expect(not isinstance(reply, resp.Error), command, reply)
            expect(client.ask("SET", "k:new", "v").startswith(error or b"OK"), error)
            expect_equal(Viewer(server).names(match="*019999"), [(b"k:019999", None)], command)
            expect_equal(Viewer(server).whole(key="k:000001"), b"v", command)
        expect_equal([one["db"] for one in Viewer(server).get("keyspaces")["keyspaces"]],
                     ["0", "etcd"], "the link is in no keyspace")
        with resp.Connection(server.client_address), resp.Connection(server.client_address):
            expect_equal(Viewer(server).status(), 200, "with too many clients")


if __name__ == "__main__":
    enter_namespaces()  # Some servers listen on all addresses without a password.
    run()
