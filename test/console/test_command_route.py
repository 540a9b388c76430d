"""The console's write route, and its way in through the client port."""

import base64
import contextlib
import http.client
import json
import os
import socket
import ssl
import sys

TESTS = os.path.abspath(os.path.join(os.path.dirname(__file__), ".."))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browsing import Viewer, is_serving, restart, send
from certificates import Authority
from cluster import CLIENT_OFFSET, HOST, HTTP_OFFSET, Environment, Server
from namespaces import add_address, enter_namespaces, need_namespaces
from tap import case, expect, expect_equal, run, wait_until

import etcd

EDIT = ["--http-edit", "yes"]
REMOTE = "192.0.2.1"  # in the network namespace of the test
SET = [["SET", "k", "changed"]]
EVERY_BYTE = bytes(range(256))


def etcd_put(key: str) -> dict:
    return {"success": [{"request_put": {"key": base64.b64encode(key.encode()).decode()}}]}


def head_of(viewer: Viewer, query: str, size: int) -> bytes:
    headers = {**viewer.headers, "Host": "localhost", "Origin": "http://localhost",
               "Content-Type": "application/json", "Content-Length": size}
    return ("POST /command?%s HTTP/1.1\r\n%s\r\n" % (query, "".join(
        "%s: %s\r\n" % header for header in headers.items()))).encode()


def read_until(connection: socket.socket, text: bytes) -> bytes:
    received = b""
    while text not in received:
        more = connection.recv(65536)
        expect(more, "more bytes before the end", text, received)
        received += more
    return received


def through_tunnel(server: Server, request: bytes, tls: ssl.SSLContext | None = None) -> bytes:
    with socket.create_connection((HOST, server.port + CLIENT_OFFSET), 10) as plain:
        connection = tls.wrap_socket(plain, server_hostname=HOST) if tls else plain
        for part in b"KV.CON", b"SOLE\r\n":
            connection.sendall(part)
        greeting = read_until(connection, b"\r\n")
        if greeting != b"+OK\r\n":
            return greeting
        connection.sendall(request)
        return b"".join(iter(lambda: connection.recv(65536), b""))


def tunneled_get(path: str, login: str = "") -> bytes:
    basic = "Authorization: Basic %s\r\n" % base64.b64encode(login.encode()).decode()
    return ("GET %s HTTP/1.0\r\nX-Requested-With: test\r\n%s\r\n"
            % (path, basic if login else "")).encode()


@case()
def commands_run_as_at_the_client_port_and_are_audited(env: Environment) -> None:
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(arguments=[*EDIT, "--audit", path, "--redis-writes", "moved"])
    follower = cluster.followers()[0]
    send(cluster.wait_leader(), "ACL SETUSER alice on >pw ~mine* +@all", "SET unaudited v")
    viewer = Viewer(follower, "alice:pw")
    key = b"mine" + EVERY_BYTE
    replies = viewer.run(["SET", key, EVERY_BYTE + b"+"], ["GET", key], "SET other v", "MULTI",
                         ["KV.FENCE", key, "0"], ["DEL", key], "EXEC", "ACL WHOAMI", db=3)
    expect(replies[2].startswith(b"NOPERM"), "a refusal", replies[2])
    expect_equal([replies[1], replies[6], replies[7]], [EVERY_BYTE + b"+", None, b"alice"])
    expect_equal(Viewer(follower).whole(db=3, key=key), EVERY_BYTE + b"+", "the stored value")
    expect_equal(viewer.post("etcd=kv/txn", etcd_put("/a"))[0], 200, "an etcd write")
    viewer.run("FT.CREATE i PREFIX 1 mine SCHEMA f TAG")
    viewer.run("EVAL return(redis.call('SET','mine',1)) 0")
    cluster.stop()
    with open(path, encoding="utf-8") as file:
        events = [event for event in map(json.loads, file) if event["event"] == "write"]
    expect_equal([(event["command"].split("/")[-1], event["user"], event["via"])
                  for event in events if "revision" in event],
                 [(name, "alice", "console") for name in ("put", "Txn", "ft.create", "script")],
                 "the outcomes")
    expect_equal([event["command"].split("/")[-1] for event in events if event.get("pending")],
                 ["put", "delete", "Txn", "ft.create", "script"], "the attempts")


@case()
def only_the_console_of_a_user_with_permission_can_write(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    send(server, "SET k v", "ACL SETUSER reader on >pw ~* +@read",
         "ACL SETUSER default >chief")
    expect_equal(Viewer(server, ":chief").post("", SET)[0], 403, "without the option")
    restart(server, *EDIT)
    viewer = Viewer(server, ":chief")
    for headers, status in (({"Origin": "http://evil.example"}, 403), ({"Origin": "null"}, 403),
                            ({"Origin": "http://%s:1" % HOST}, 403), ({"Origin": None}, 403),
                            ({"X_Requested_With": None}, 403), ({"Kvapp_Login": None}, 403),
                            ({"Content_Type": "text/plain"}, 415), ({"Content_Type": None}, 415),
                            ({"Host": "evil.example", "Origin": "http://evil.example"}, 421)):
        expect_equal(viewer.post("", SET, **headers)[0], status, headers)
    expect_equal([Viewer(server, login).post("", SET)[0] for login in ("", ":wrong")], [401, 401])
    reader = Viewer(server, "reader:pw")
    expect(reader.run(SET[0])[0].startswith(b"NOPERM"), "a read-only user is refused")
    expect_equal([reader.post("db=1", [["GET", "k"]])[0],
                  reader.post("etcd=kv/txn", etcd_put("/a"))[0]], [403, 403], "other keyspaces")
    for words in ["AUTH", "chief"], ["%68ello", "3"], ["reset"]:
        expect_equal(reader.post("", [words, *SET])[0], 400, words)
    expect_equal(reader.get("permissions", key="k", query="get,set,multi,unknown")["allowed"],
                 ["get"], "the actions to offer")
    send(server, "AUTH chief", "ACL SETUSER writer on >pw ~* +@all -multi")
    expect(b"+OK" not in Viewer(server, "writer:pw").post("", [["MULTI"], *SET, ["EXEC"]])[1],
           "no write without its transaction")
    expect_equal(viewer.run("GET k", SET[0], "GET k"), [b"v", b"OK", b"changed"])


@case()
def without_tls_only_loopback_can_write(env: Environment) -> None:
    need_namespaces()
    add_address(1, REMOTE)
    authority = Authority(env.folder)
    server = env.cluster(size=1, start=False, arguments=[
        *EDIT, "--http-browse", "anywhere", "--http-url", "https://kv.example/", "--tls", "allow",
        "--tls-ca", authority.path, "--tls-cert", authority.sign("server")]).servers[0]
    server.start("--protected-mode", "no")
    wait_until(lambda: is_serving(server), 20, "a server")
    tls = ssl.create_default_context(cafile=authority.path)
    expect_equal([Viewer(server, ticket="").via(source=REMOTE, tls=context).post("", SET)[0]
                  for context in (None, tls)], [403, 200], "from another machine")
    expect_equal([Viewer(server, ticket="").post("", SET, Origin=origin)[0]
                  for origin in ("http://kv.example", "https://kv.example")], [403, 200],
                 "through a local proxy")


@case()
def etcd_roles_apply_after_auth_enable(env: Environment) -> None:
    server = etcd.cluster(env, size=1, arguments=EDIT).servers[0]
    send(server, "ACL SETUSER root on >other ~* +@all")
    for words in ("user add root:key", "user grant-role root root", "user add app:pw",
                  "role add app", "role grant-permission app --prefix readwrite /app/",
                  "user grant-role app app", "auth enable"):
        etcd.ctl(server, *words.split())
    viewer = Viewer(server, "app:pw")
    expect_equal([viewer.post("etcd=kv/txn", etcd_put(key))[0] for key in ("/app/a", "/b")],
                 [200, 403], "the role's keys and others")
    expect_equal([viewer.get("permissions", db="etcd", key=key, query="put")["allowed"]
                  for key in ("/app/a", "/b")], [["put"], []], "the actions to offer")
    expect_equal([Viewer(server, login).post("etcd=kv/txn", etcd_put("/b"))[0]
                  for login in ("", "root:other", "root:key")], [401, 401, 200], "ACL users")
    expect_equal(Viewer(server, "root:key").post("etcd=auth/disable", {})[0], 400)


@case()
def malformed_and_oversized_bodies_are_refused(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDIT).servers[0]
    viewer = Viewer(server)
    for body in (b"", b"[]", b"[[]]", b'[["SET","k","v"]', b'[["SET","k","v"],]', b'[["SET",1]]',
                 b'[["SET","k","\\n"]]', b'[["SET","k","v"]] x', b'{"commands":[]}'):
        expect_equal(viewer.post("", body)[0], 400, body)
    expect_equal(viewer.post("db=16", SET)[0], 400, "an unknown database")
    with socket.create_connection((HOST, server.port + HTTP_OFFSET), 10) as connection:
        connection.sendall(head_of(viewer, "", 2**24 + 1))
        expect(read_until(connection, b"16 MiB").startswith(b"HTTP/1.1 413"), "a quick refusal")
    value = EVERY_BYTE * (4 * 4096)
    expect(viewer.run("DBSIZE", ["SET", "k", value], "GET k") == [0, b"OK", value], "4 MiB")
    expect_equal(viewer.run(*["INCR n"] * 50_000)[-1], 50_000, "a long pipeline")


@case()
def a_stream_takes_no_further_commands_and_ends_with_its_user(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDIT).servers[0]
    send(server, "ACL SETUSER alice on >pw ~* +@all")
    body = b'[["MONITOR"]]'
    with socket.create_connection((HOST, server.port + HTTP_OFFSET), 10) as connection:
        connection.sendall(head_of(Viewer(server, "alice:pw"), "stream=1", len(body)) + body)
        read_until(connection, b"\r\n\r\n+OK\r\n")
        connection.sendall(resp.encode("RESET") + resp.encode("SET", "smuggled", "v"))
        send(server, "SET seen v")
        read_until(connection, b'"seen"')
        send(server, "ACL DELUSER alice")
        expect(b"RESET" not in b"".join(iter(lambda: connection.recv(65536), b"")), "no reply")
    expect_equal(resp.ask(server.client_address, "KEYS", "*"), [b"seen"], "the keys")


@case()
def an_operator_can_disconnect_clients_without_a_leader_or_a_free_connection(
        env: Environment) -> None:
    cluster = env.cluster(arguments=[*EDIT, "--clients-max", "2"])
    server, *others = cluster.servers
    send(server, "SET k v")
    viewer = Viewer(server)
    for other in others:
        other.kill()
    with resp.Connection(server.client_address) as first, \
            resp.Connection(server.client_address) as second:
        expect_equal(first.ask("PING"), b"PONG")
        victim = str(second.ask("CLIENT", "ID"))
        expect(b" 200 OK" in through_tunnel(server, tunneled_get("/session")), "a tunnel")
        expect_equal(viewer.run(["CLIENT", "KILL", "ID", victim]), [1], "disconnected clients")


@case()
def the_client_port_serves_the_console_with_its_own_logins(env: Environment) -> None:
    authority = Authority(env.folder)
    server = env.cluster(size=1, arguments=EDIT).servers[0]
    send(server, "MSET mine v secret v", "ACL SETUSER alice on >pw ~mine +@read",
         "ACL SETUSER admin on >chief ~* +@all", "ACL SETUSER default off")
    expect_equal([through_tunnel(server, tunneled_get("/browse/keys", login))[9:12]
                  for login in ("", "alice:wrong", "alice:pw")], [b"401", b"401", b"200"])
    expect(resp.ask(server.client_address, "KV.CONSOLE").startswith(b"ERR unknown"), "no command")
    server.terminate()
    server.start("--tls", "require", "--tls-clients", "required", "--tls-ca", authority.path,
                 "--tls-cert", authority.sign("server"))
    tls = ssl.create_default_context(cafile=authority.path)
    tls.load_cert_chain(authority.sign("alice", purposes="clientAuth"))

    def keys_of(login: str) -> list[str] | None:
        try:
            head, _, body = through_tunnel(server, tunneled_get("/browse/keys", login),
                                           tls).partition(b"\r\n\r\n")
        except OSError:
            return None
        return [one["key"] for one in json.loads(body)["entries"]] if b" 200 " in head else None

    expect_equal(wait_until(lambda: keys_of(""), 20, "a server"), ["mine"], "the certificate's")
    expect_equal(keys_of("admin:chief"), ["mine", "secret"], "the password's")
    chief = ssl.create_default_context(cafile=authority.path)
    chief.load_cert_chain(authority.sign("admin", purposes="clientAuth"))
    expect_equal([through_tunnel(server, tunneled_get("/activity", login), chief)[9:12]
                  for login in ("", "alice:pw")], [b"200", b"403"], "a password decides")
    expect(b"requires TLS" in through_tunnel(server, b""), "no plaintext")
    viewer = Viewer(server, ticket="", headers={
        "Authorization": "Basic " + base64.b64encode(b"admin:chief").decode()}).via(tls=tls)
    expect_equal([viewer.status(), viewer.post("", SET)[0]], [403, 403], "at the HTTP port")


@case(timeout=90)
def a_write_can_follow_a_read_that_has_timed_out(env: Environment) -> None:
    cluster = env.cluster(arguments=EDIT)
    server = cluster.followers()[0]
    restart(server, "--election-timeout-min", "20000", "--election-timeout-max", "21000")
    viewer = Viewer(server)
    viewer.get("keys")
    for other in cluster.servers:
        if other is not server:
            other.pause()
    with contextlib.closing(http.client.HTTPConnection(server.http_address, timeout=20)) as browser:
        browser.request("GET", "/browse/keys", headers=viewer.headers)
        response = browser.getresponse()
        expect_equal([response.status, bool(response.read())], [503, True], "the read")
        browser.request("POST", "/command", b'[["PING"]]', {
            **viewer.headers, "Origin": "http://" + server.http_address,
            "Content-Type": "application/json"})
        expect_equal(browser.getresponse().read(), b"+PONG\r\n+OK\r\n", "the replies")


@case()
def tunnels_neither_displace_monitoring_nor_confirm_passwords(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    send(server, "ACL SETUSER alice on >pw ~* +@all")
    for words in "user add root:key", "user grant-role root root", "auth enable":
        etcd.ctl(server, *words.split())
    expect_equal(len({through_tunnel(server, tunneled_get("/browse/keys?db=etcd", login))
                      .partition(b"\r\n\r\n")[2] for login in ("alice:pw", "alice:guess")}), 1,
                 "different responses to an ACL user's password and a guess")
    expect(b" 200 " in through_tunnel(server, tunneled_get("/browse/keys?db=etcd", "root:key")),
           "an etcd user")
    with contextlib.ExitStack() as stack:
        def connect(offset: int) -> socket.socket:
            return stack.enter_context(socket.create_connection((HOST, server.port + offset), 10))

        monitor = connect(HTTP_OFFSET)
        for _ in range(64):
            tunnel = connect(CLIENT_OFFSET)
            tunnel.sendall(b"KV.CONSOLE\r\n")
            read_until(tunnel, b"+OK\r\n")
        monitor.sendall(b"GET /health/live HTTP/1.0\r\n\r\n")
        read_until(monitor, b"200 OK")


@case()
def a_server_without_an_http_port_has_no_console(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--http-port", "0"]).servers[0]
    expect(b"--http-port" in through_tunnel(server, b""), "the remedy")
    with resp.Connection(server.client_address) as client:
        client.send(b"KEYS *\r\n")
        expect_equal(client.receive(), [], "an inline command with the preface's first letter")


if __name__ == "__main__":
    enter_namespaces()
    run()
