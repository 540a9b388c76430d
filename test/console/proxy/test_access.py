"""Who may use the login of `kvapp console`, and whose login the members see."""

import base64
import contextlib
import os
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

from cluster import HOST, Environment
from console import EDITABLE, admitted_console, console_with, secure_console
from tap import case, expect, expect_equal, run
from workstation import Terminal

OTHER_SESSION = "s" * 48
WRITE = [["INCR", "n"]]


@case(timeout=90)
def the_administrator_reads_and_writes_at_every_member_of_a_secure_cluster(
        env: Environment) -> None:
    with secure_console(env) as (console, administrator):
        expect_equal(console.redeem(), 200)
        for number in (1, 2, 3):
            session = console.get(f"/node/{number}/session")
            expect_equal((session["id"], session["user"]), (number, "admin"))
            keys = console.request(f"/node/{number}/browse/keys?db=0")
            expect(keys.status == 200 and b"planet" in keys.body, "the keys", keys)
            expect_equal(console.request(f"/node/{number}/command", WRITE).body,
                         b":%d\r\n+OK\r\n" % number)
        expect_equal(administrator.run("client", "get", "n"), "3\n")
        expect_equal(len(console.get("/cluster")["members"]), 3)
        missing = console.request("/node/4/session")
        expect_equal(missing, (503, 503, b"the cluster has no node 4\n"))


@case(timeout=60)
def a_client_certificate_is_a_login(env: Environment) -> None:
    administrator = Terminal(env)
    address = administrator.init(1, "--tls-clients", "required")[0]
    certificates = administrator.directory / "certs"
    administrator.run("client", "acl", "setuser", "alice", "on", "+@all", "~*")
    administrator.run("cert", "--dir", certificates, "--user", "alice")
    with admitted_console(env, address, f"--tls-ca={certificates}/ca.pem",
                          f"--tls-cert={certificates}/client-alice.pem",
                          f"--tls-key={certificates}/client-alice-key.pem") as console:
        expect_equal(console.get("/session")["user"], "alice")
        expect_equal(console.run(["ACL", "WHOAMI"]), b"$5\r\nalice\r\n")


@case()
def a_token_opens_one_session(env: Environment) -> None:
    cluster = env.cluster(size=1)
    other = {"Kvapp-Login": f"session={OTHER_SESSION}"}
    with console_with(env, "--cluster", cluster.text, "--port", "0") as console:
        expect_equal(console.redeem("0" * 32), 403, "a wrong token")
        expect_equal(console.redeem(session="short"), 403, "a guessable session")
        expect_equal(console.request("/status").status, 403, "before the exchange")
        expect_equal(console.redeem(), 200, "the token")
        expect_equal(console.redeem(session=OTHER_SESSION), 403, "the token again")
        console.new_link()
        replaced = console.token
        console.new_link()
        expect_equal(console.redeem(replaced, OTHER_SESSION), 403, "an older link")
        expect_equal(console.request("/status", changed=other).status, 403)
        expect_equal(console.redeem(session=OTHER_SESSION), 200, "the newest link")
        expect_equal(console.request("/status", changed=other).status, 200)
        expect_equal(console.request("/status").status, 200, "the first session")


@case()
def strangers_and_other_sites_reach_no_member(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=EDITABLE)
    with admitted_console(env, cluster.text) as console:
        foreign = f"shop.example:{console.port}"
        for changed, status in (
                ({"Kvapp-Login": None}, 403), ({"Kvapp-Login": "session="}, 403),
                ({"Kvapp-Login": f"session={console.session[:-1]}"}, 403),
                ({"X-Requested-With": None}, 403), ({"Origin": "null"}, 403),
                ({"Origin": f"http://{HOST}:{console.port + 1}"}, 403),
                ({"Host": foreign, "Origin": f"http://{foreign}"}, 421), ({"Host": HOST}, 421)):
            for path, body in (("/status", None), ("/command", WRITE), ("/node/1/command", WRITE)):
                expect_equal(console.request(path, body, changed).status, status, (path, changed))
        expect_equal(console.request("/command", WRITE, {"Origin": None}).status, 403)
        expect_equal(console.request("/command", WRITE, {"Content-Type": "text/plain"}).status, 415)
        expect_equal(console.request("/", changed={"Host": foreign}).status, 421)
        local = f"localhost:{console.port}"
        expect_equal(console.request("/command", WRITE,
                                     {"Host": local, "Origin": f"http://{local}"}).body,
                     b":1\r\n+OK\r\n", "the only write")


@case()
def pages_need_neither_a_session_nor_a_member(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with console_with(env, "--cluster", cluster.text, "--port", "0") as console, \
            contextlib.closing(console.connect()) as connection:
        cluster.servers[0].kill()
        for path, status in (("/", 200), ("/node/1/keys.html", 200), ("/login.js", 200),
                             ("/node/1", 307), ("/node/1/metrics", 403)):
            connection.request("GET", path)
            with connection.getresponse() as response:
                response.read()
                expect_equal(response.status, status, path)
                expect("default-src 'none'" in response.headers["Content-Security-Policy"], path)


@case(timeout=60)
def the_browser_cannot_change_the_user(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    for rules in ("reader on >pw ~* +@read +acl|whoami", "writer on >pw ~* +@all"):
        expect_equal(env.run("client", "--cluster", server.address, "acl", "setuser",
                             *rules.split()).returncode, 0)
    writer = {"Authorization": "Basic " + base64.b64encode(b"writer:pw").decode()}
    with console_with(env, "--cluster", server.address, "--port", "0", "--user", "reader",
                      KVAPP_PASSWORD="pw") as console:
        expect_equal(console.redeem(), 200)
        replies = console.request("/command", [["ACL", "WHOAMI"], *WRITE], writer).body
        expect(replies.startswith(b"$6\r\nreader\r\n-NOPERM"), "the replies", replies)


@case()
def idle_and_malformed_connections_do_not_lock_out_the_browser(env: Environment) -> None:
    with admitted_console(env, env.cluster(size=1).text) as console, \
            contextlib.ExitStack() as stack:
        for _ in range(300):
            last = stack.enter_context(socket.create_connection((HOST, console.port), 10))
        last.sendall(b"GET /status\r\n\r\n")
        expect(last.recv(4096).startswith(b"HTTP/1.1 400"), "a refusal")
        expect_equal(console.get("/status")["id"], 1)


if __name__ == "__main__":
    run()
