"""The console's login in headless Chromium: with TLS, through HAProxy, and through a tunnel."""
# packages: chromium chromium-driver haproxy

import contextlib
import os
import socket
import subprocess
import sys
from collections.abc import Iterator

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import resp
from browser import ENTER, Browser
from browsing import restart, send
from certificates import Authority
from cluster import HOST, Environment, die_with_parent
from namespaces import enter_namespaces, need_namespaces
from tap import case, expect, expect_equal, run, wait_until
from web_pages import HAS_TEXT, SHOWS_LOGIN, click_link, log_in, opened, take_pictures

import etcd

HAPROXY = os.environ.get("KVAPP_TEST_HAPROXY", "/usr/sbin/haproxy")
HEALTHY = "serves reads and writes"
DEFAULTS = "defaults\n timeout connect 5s\n timeout client 1m\n timeout server 1m\n"


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


@contextlib.contextmanager
def haproxy(env: Environment, lines: list[str], bind: str = "") -> Iterator[int]:
    """Yields the port of a proxy with these lines in its `listen` section."""
    port = env.ports.take()
    path = os.path.join(env.folder, "haproxy-%d.cfg" % port)
    with open(path, "w", encoding="utf-8") as file:
        file.write(DEFAULTS + "userlist staff\n user ada insecure-password door\n"
                   "listen console\n bind %s:%d %s\n %s\n" % (HOST, port, bind, "\n ".join(lines)))
    with subprocess.Popen([HAPROXY, "-db", "-q", "-f", path], stdin=subprocess.DEVNULL,
                          preexec_fn=die_with_parent) as process:
        try:
            wait_until(lambda: is_listening(port), 20, "HAProxy")
            yield port
        finally:
            process.kill()


def reload(browser: Browser) -> None:
    browser.call("/refresh", {})


def forget_ticket_errors(browser: Browser) -> None:
    """The client port refuses a page at another port."""
    expect_equal([line for line in browser.console() if "/browse/ticket" not in line and
                  "Failed to load resource" not in line], [], "the console")


@case(timeout=120)
def one_login_serves_all_pages_until_a_logout_or_a_new_password(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    send(server, "SET mine v", "ACL SETUSER alice on >sesame ~mine +@read",
         "ACL SETUSER default >chief")
    with opened(env, "http://%s/" % server.http_address, may_fail=True) as browser:
        browser.wait(SHOWS_LOGIN)
        take_pictures(env, browser, "login")
        log_in(browser, "", "chief")
        browser.wait(HAS_TEXT, ".verdict", HEALTHY)
        take_pictures(env, browser, "login-cluster")
        click_link(browser, "header", "Keys")
        browser.wait(HAS_TEXT, "#list", "mine")
        reload(browser)
        browser.wait(HAS_TEXT, "#list", "mine")
        browser.wait(HAS_TEXT, "#user", "Log out")
        stored = browser.run("return JSON.stringify([localStorage, sessionStorage])")
        expect("chief" not in stored, "no password in the browser", stored)
        browser.click("#user button:last-child")
        browser.wait(SHOWS_LOGIN)
        expect("mine" not in browser.run("return document.body.textContent"), "no key is left")
        click_link(browser, "header", "Cluster")
        log_in(browser, "alice", "sesame")
        browser.wait(HAS_TEXT, "#list", "mine")
        click_link(browser, "header", "Cluster")
        browser.wait(HAS_TEXT, ".verdict", "+info")
        take_pictures(env, browser, "login-no-info")
        click_link(browser, ".verdict", "Browse keys")
        browser.wait(HAS_TEXT, "#list", "mine")
        send(server, "AUTH chief", "ACL SETUSER alice resetpass >new")
        browser.wait(HAS_TEXT, "#login", "Your session has ended")
        expect("mine" not in browser.text("body"), "no key is shown")


@case(timeout=120)
def an_etcd_user_lands_on_its_keys(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    send(server, "ACL SETUSER admin on >pw +@all")
    for words in "put /config v", "user add root:key", "user grant-role root root", "auth enable":
        etcd.ctl(server, *words.split())
    send(server, "AUTH admin pw", "ACL SETUSER default >chief")
    with opened(env, "http://%s/" % server.http_address, may_fail=True) as browser:
        log_in(browser, "root", "key")
        browser.wait(HAS_TEXT, "#list", "/config")
        take_pictures(env, browser, "login-etcd")
        click_link(browser, "header", "Cluster")
        click_link(browser, ".verdict", "Browse keys")
        browser.wait(HAS_TEXT, "#list", "/config")
        expect(not browser.run(SHOWS_LOGIN), "no second login")


@case(timeout=120)
def a_local_browser_sees_keys_when_all_ports_require_tls(env: Environment) -> None:
    authority = Authority(env.folder)
    server = env.cluster(size=1).servers[0]
    send(server, "SET planet earth")
    server.terminate()
    server.start("--tls-cert", authority.sign("server"), "--tls-ca", authority.path)
    wait_until(lambda: env.run("client", "--cluster", server.address, "--tls-ca", authority.path,
                               "get", "planet").returncode == 0, 20, "a server with TLS")
    with opened(env, "https://%s/" % server.http_address) as browser:
        browser.wait(HAS_TEXT, ".verdict", HEALTHY)
        click_link(browser, "header", "Keys")
        click_link(browser, "#list", "planet")
        browser.wait(HAS_TEXT, "#value", "earth")


@case(timeout=180)
def a_login_works_through_a_balancer_with_tls_a_prefix_and_its_own_password(
        env: Environment) -> None:
    need_namespaces()
    cluster = env.cluster(arguments=["--http-url", "https://localhost/tools/kv/"])
    for server in cluster.servers:
        restart(server, "--listen", "0.0.0.0:%d" % server.port)
    send(cluster.wait_leader(), "SET mine v", "ACL SETUSER default >chief")
    lines = ["mode http", "balance roundrobin", "http-request auth unless { http_auth(staff) }",
             *("server kv%d %s" % (one.id, one.http_address) for one in cluster.servers)]
    with haproxy(env, lines, "ssl crt " + Authority(env.folder).sign("proxy")) as port, \
            opened(env, "https://ada:door@localhost:%d/tools/kv/" % port, may_fail=True) as browser:
        browser.open("https://localhost:%d/tools/kv/" % port)
        log_in(browser, "default", "wrong")
        browser.wait(HAS_TEXT, "#login", "is wrong")
        log_in(browser, "default", "chief")
        for server in cluster.servers:
            browser.wait(HAS_TEXT, "#source", "node %d" % server.id)
        click_link(browser, "header", "Keys")
        for _ in cluster.servers:
            reload(browser)
            browser.wait(HAS_TEXT, "#list", "mine")
        browser.wait(HAS_TEXT, "#user", "Log out")
        (key, session), = browser.run("return Object.entries(localStorage)")
        browser.click("#user button:last-child")
        browser.wait(SHOWS_LOGIN)
        expect_equal(browser.run("""const ask = () => fetch('cluster', { headers: {
                'Kvapp-Login': `session=${arguments[0]}` } }).then((reply) => reply.status);
            return ask().then(async (one) => [one, await ask(), await ask()]);""", session),
                     [403] * 3, "the old " + key)
        forget_ticket_errors(browser)


@case(timeout=120)
def a_tunnel_to_the_http_port_needs_a_password_or_a_pasted_ticket(env: Environment) -> None:
    """As with kubectl port-forward to a pod of the chart, from another local port."""
    need_namespaces()
    server = env.cluster(size=1).servers[0]
    restart(server, "--listen", "0.0.0.0:%d" % server.port)
    send(server, "SET mine v")
    with haproxy(env, ["mode tcp", "server pod " + server.http_address]) as port, \
            opened(env, "http://localhost:%d/keys.html" % port, may_fail=True) as browser:
        browser.wait(HAS_TEXT, "#login", "kv.ticket")
        take_pictures(env, browser, "login-ticket")
        browser.click("#login [name=ticket]")
        browser.press(*resp.ask(server.client_address, "KV.TICKET").decode(), ENTER)
        browser.wait(HAS_TEXT, "#list", "mine")
        reload(browser)
        browser.wait(HAS_TEXT, "#list", "mine")
        browser.wait(HAS_TEXT, "#user", "Log out")
        browser.click("#user button:last-child")
        browser.wait(SHOWS_LOGIN)
        send(server, "ACL SETUSER default >chief")
        log_in(browser, "", "chief")
        browser.wait(HAS_TEXT, "#list", "mine")
        forget_ticket_errors(browser)


@case(timeout=120)
def the_error_page_of_a_proxy_is_never_displayed(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--http-browse", "anywhere"]).servers[0]
    send(server, "SET mine v")
    pages = (502, "text/html"), (200, "text/html"), (403, "text/plain"), (200, "application/json")
    lines = ["mode http", "server kv " + server.http_address,
             *('http-request return status %d content-type %s string \'["<h1>Oops</h1>"]\' '
               "if { req.cook(page) -m str %d } { req.hdr(x-requested-with) -m found }"
               % (*page, number) for number, page in enumerate(pages))]
    with haproxy(env, lines) as port, opened(env, "about:blank", may_fail=True) as browser:
        for number, (status, _) in enumerate(pages):
            for path, before, places in (("keys.html#key=mine", "mine", ["#list", "#value"]),
                                         ("", HEALTHY, [".verdict"])):
                browser.open("http://%s:%d/%s" % (HOST, port, path))
                browser.wait(HAS_TEXT, places[0], before)
                browser.run("document.querySelector('#activity')?.setAttribute('open', '');"
                            "document.cookie = 'page=' + arguments[0]", number)
                for place in places:
                    browser.wait(HAS_TEXT, place, "instead of kvapp, with HTTP status %d" % status)
                expect("Oops" not in browser.text("body"), "no text of the proxy", path, status)
                if number == 0:
                    take_pictures(env, browser, "proxy-error-" + ("keys" if path else "cluster"))
                browser.run("document.cookie = 'page=none'")


if __name__ == "__main__":
    enter_namespaces()  # Some servers listen on all addresses without a password.
    run()
