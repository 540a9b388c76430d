"""The console's sessions: who gets one, what it shows, and what ends it."""

import base64
import json
import os
import secrets
import ssl
import sys
import time
import urllib.parse

TESTS = os.path.abspath(os.path.join(os.path.dirname(__file__), ".."))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browsing import Viewer, fetch_ticket, get, is_serving, restart, send
from certificates import Authority
from cluster import CLIENT_OFFSET, HTTP_OFFSET, Environment, Server
from namespaces import add_address, enter_namespaces, need_namespaces
from tap import case, expect, expect_equal, run, wait_until

import etcd

REMOTE = "192.0.2.1"  # in the network namespace of the test
ROUTES = "/cluster", "/activity", "/browse/keys", "/browse/keys?db=etcd"


class Console:
    """Sends requests as the page does."""

    def __init__(self, server: Server, headers: dict | None = None, **options) -> None:
        self.port, self.id = server.port + HTTP_OFFSET, secrets.token_hex(24)
        self.headers, self.options = headers or {}, options

    def ask(self, path: str, **fields: str) -> tuple[int, bytes]:
        login = urllib.parse.urlencode({"session": self.id, **fields})
        status, headers, body = get(self.port, path, {
            "X-Requested-With": "test", "Kvapp-Login": login, **self.headers}, **self.options)
        expect(status != 401 and "WWW-Authenticate" not in headers, "no challenge at", path)
        return int(headers["Kvapp-Status"]), body

    def log_in(self, user: str, password: str, **fields: str) -> int:
        return self.ask("/session", user=user, password=password, **fields)[0]

    def users(self) -> list[str | None]:
        session = json.loads(self.ask("/session")[1])
        return [session.get("user"), session.get("etcd_user")]

    def statuses(self) -> list[int]:
        return [self.ask(path)[0] for path in ROUTES]


def listen_everywhere(server: Server) -> None:
    need_namespaces()
    restart(server, "--listen", "0.0.0.0:%d" % server.port)


def basic(login: str) -> dict:
    return {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}


@case()
def one_login_opens_what_its_user_may_see(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    listen_everywhere(server)
    send(server, "MSET mine v secret v", "ACL SETUSER alice on >pw ~mine +@read",
         "ACL SETUSER monitor on >pw +info", "ACL SETUSER guest on nopass ~* +@all",
         "ACL SETUSER default >chief")
    console = Console(server)
    expect_equal([console.log_in("alice", "no"), console.log_in("alice\0x", "pw")], [401, 401])
    expect_equal(console.statuses(), [401] * 4, "before a login")
    for user, password, expected in (("", "chief", [200] * 4),
                                     ("monitor", "pw", [200, 403, 403, 403]),
                                     ("guest", "any", [200, 200, 401, 401]),
                                     ("alice", "pw", [403, 403, 200, 403])):
        expect_equal(console.log_in(user, password), 200, user)
        expect_equal((console.users(), console.statuses()), ([user or "default", None], expected))
    expect(b"secret" not in console.ask("/browse/keys")[1], "no hidden key")
    expect_equal(Console(server).statuses(), [401] * 4, "another session")
    console.id = console.id[:31]
    expect_equal(console.log_in("alice", "pw"), 400, "with an id that could be guessed")


@case()
def a_logout_or_a_change_of_the_user_ends_a_session(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    listen_everywhere(server)
    create = "ACL SETUSER alice reset on >pw >spare ~* +@all"
    send(server, "ACL SETUSER default >chief")
    for changes, expected in ((["ACL SETUSER alice <spare -set"], 200),
                              (["ACL SETUSER alice <pw"], 401),
                              (["ACL SETUSER alice resetpass >new"], 401),
                              (["ACL SETUSER alice off"], 401), (["ACL DELUSER alice"], 401),
                              (["ACL DELUSER alice", create], 401)):
        send(server, "AUTH chief", create)
        console = Console(server)
        expect_equal([console.log_in("alice", "pw"), *console.statuses()], [200] * 5)
        send(server, "AUTH chief", *changes)
        expect_equal(console.statuses(), [expected] * 4, changes)
    first, second = Console(server), Console(server)
    expect_equal([one.log_in("alice", "pw") for one in (first, second)], [200, 200])
    first.headers = {"X-Requested-With": None}
    expect_equal([first.ask("/session/end")[0], first.log_in("alice", "pw")], [403, 403], "CSRF")
    first.headers = {"Host": "rebound.example"}
    expect_equal([first.log_in("alice", "pw"), *first.statuses()], [421] * 5, "DNS rebinding")
    first.headers = {}
    expect_equal([*first.statuses(), first.ask("/session/end")[0]], [200] * 5)
    expect_equal(first.statuses() + second.statuses(), [401] * 4 + [200] * 4, "after a logout")
    expect_equal(first.log_in("default", "chief"), 200)
    for _ in range(300):
        expect_equal(Console(server).log_in("alice", "pw"), 200)
    expect_equal([first.users()[0], second.users()[0]], ["default", None], "too many sessions")


@case()
def a_session_holds_an_acl_user_and_an_etcd_user(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    send(server, "ACL SETUSER admin on >pw +@all")
    for words in "user add root:key", "user grant-role root root", "auth enable":
        etcd.ctl(server, *words.split())
    console = Console(server)
    expect_equal(console.log_in("root", "key"), 401, "while the client port is out of reach")
    listen_everywhere(server)
    send(server, "AUTH admin pw", "ACL SETUSER default >chief")
    expect_equal([console.log_in("root", "no"), console.log_in("root", "key")], [401, 200])
    expect_equal((console.users(), console.statuses()), ([None, "root"], [403, 403, 401, 200]))
    expect_equal([console.log_in("default", "chief"), *console.statuses()], [200] * 5)
    etcd.ctl(server, "--user", "root:key", "user", "passwd", "root", "--interactive=false",
             stdin="new\n")
    expect_equal((console.statuses(), console.users()), ([200, 200, 200, 401], ["default", None]))


@case()
def a_session_does_not_replace_the_ticket(env: Environment) -> None:
    need_namespaces()
    add_address(1, REMOTE)
    server = env.cluster(size=1).servers[0]
    send(server, "ACL SETUSER alice on >pw ~* +@read +info")
    ticket = env.run("client", "--cluster", server.address, "kv.ticket").stdout.decode().strip()
    expect_equal(ticket, fetch_ticket(server))
    with resp.Connection(server.client_address) as client:
        client.ask("AUTH", "alice", "pw")
        expect(client.ask("KV.TICKET").startswith(b"NOPERM"), "only for administrators")
    console = Console(server, {"Host": "localhost:1"})  # through a tunnel from another port
    expect_equal([console.log_in("alice", "pw"), *console.statuses()], [200, 200, 200, 403, 403])
    console.ask("/session/end")
    expect_equal([console.log_in("", "", ticket=one) for one in (ticket[1:], ticket)], [401, 200])
    expect_equal(console.statuses(), [200] * 4)
    console.options = {"source": REMOTE}
    expect_equal([console.log_in("", "", ticket=ticket), *console.statuses()[2:]], [401, 403, 403])
    console.options = {}
    console.ask("/session/end")
    expect_equal(console.statuses()[2:], [403, 403], "after a logout")
    restart(server, "--http-browse", "off")
    ticket = resp.ask(server.client_address, "KV.TICKET").decode()
    expect_equal([console.log_in("alice", "pw", ticket=ticket), *console.statuses()],
                 [200, 200, 200, 403, 403], "--http-browse off")


@case()
def with_tls_a_local_browser_gets_a_ticket_unless_clients_need_certificates(
        env: Environment) -> None:
    need_namespaces()
    add_address(1, REMOTE)
    authority = Authority(env.folder)
    server = env.cluster(size=1, start=False, arguments=[
        "--tls-cert", authority.sign("server"), "--tls-ca", authority.path]).servers[0]
    server.start("--tls", "allow")
    wait_until(lambda: is_serving(server), 20, "a server")
    context = ssl.create_default_context(cafile=authority.path)
    context.load_cert_chain(authority.sign("proxy", purposes="clientAuth"))
    origin, port = {"Origin": "https://" + server.http_address}, server.port + CLIENT_OFFSET

    def configure(*words: str) -> None:
        done = env.run("client", "--cluster", server.address, "--tls-ca", authority.path,
                       "config", "set", *words)
        expect_equal(done.returncode, 0, done.stderr)

    configure("tls", "require")
    ticket, console = fetch_ticket(server), Console(server, tls=context)
    expect_equal([Viewer(server, ticket=one).via(tls=context).status() for one in (ticket, "")],
                 [200, 403])
    expect_equal([console.log_in("", "", ticket=ticket), *console.statuses()], [200] * 5)
    expect_equal([get(port, "/browse/ticket", origin, source=REMOTE)[0],
                  get(port, "/browse/ticket", {"Origin": "https://other.example"})[0]], [403, 403])
    expect(b"TLS" in resp.ask(server.client_address, "GET", "k"), "no other plaintext request")
    configure("tls-clients", "required")
    expect_equal([get(port, "/browse/ticket", origin)[0], *console.statuses()[2:],
                  Viewer(server, ticket=ticket).via(tls=context).status()], [403] * 4)


@case()
def logins_are_audited_and_guessing_gets_slow(env: Environment) -> None:
    path = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(size=1, arguments=["--audit", path])
    server = cluster.servers[0]
    send(server, "ACL SETUSER monitor on >pw +info", "ACL SETUSER alice on >pw +@read",
         "ACL SETUSER default >chief")
    proxied, injected = Console(server, basic("proxy:own")), Console(server, basic("monitor:pw"))
    expect_equal([one.log_in("alice", "pw") for one in (proxied, injected)], [200, 200])
    expect_equal([one.ask("/cluster")[0] for one in (proxied, injected) * 3], [403, 200] * 3)
    console = Console(server)
    expect_equal([console.log_in("monitor", "no") for _ in range(6)], [401] * 6)
    begun = time.monotonic()
    expect_equal(console.log_in("monitor", "pw"), 200)
    expect(time.monotonic() - begun > 0.15, "a delay even for the right password")
    expect_equal(console.ask("/session?node1=done", user="default", password="chief")[0], 200)
    expect_equal(console.users(), ["monitor", None], "after a repetition for other servers")
    cluster.stop()
    with open(path, encoding="utf-8") as file:
        logins = [(event["name"], "error" in event) for event in map(json.loads, file)
                  if event["event"] == "login"]
    expect_equal(logins, [("alice", False)] * 2 + [("proxy", True)] + [("monitor", True)] * 6 +
                 [("monitor", False)])


@case()
def a_browser_gets_the_login_form_and_can_log_in_without_a_majority(env: Environment) -> None:
    cluster = env.cluster()
    server = cluster.wait_leader()
    send(server, "ACL SETUSER default >chief")
    for other in cluster.servers:
        if other is not server:
            other.kill()
    for headers, expected in (({"Accept": "text/html,*/*"}, (200, True, False)),
                              ({}, (401, False, False)),
                              (basic("default:chief"), (200, True, True))):
        status, _, body = get(server.port + HTTP_OFFSET, "/", headers)
        expect_equal((status, b"<html" in body, server.address.encode() in body), expected)
    expect_equal(get(server.port + HTTP_OFFSET, "/cluster", {"Accept": "text/html"})[0], 401)
    console = Console(server)
    expect_equal([console.log_in("default", "chief"), console.ask("/cluster")[0]], [200, 200])


if __name__ == "__main__":
    enter_namespaces()  # Some servers listen on all addresses without a password.
    run()
