"""What must not write through the console, in Chromium: other sites, and an old login."""
# packages: chromium chromium-driver faketime

import contextlib
import glob
import http.server
import os
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, "lib")]

import resp
from browser import ENTER
from browsing import is_serving, send
from cluster import HOST, Environment
from console import EDITABLE, console_with
from editing import DIALOG, Editor
from tap import case, expect_equal, run, wait_until
from web_pages import log_in, opened, take_pictures

# Tries each way in which a page can send a POST, and returns the responses that it could read.
POST_FROM_PAGE = """const [url, session] = arguments;
    const body = '[["SET","k","changed"]]';
    const headers = { 'Content-Type': 'application/json', 'X-Requested-With': 'fetch',
        'Kvapp-Login': `session=${session}` };
    navigator.sendBeacon(url, body);
    document.body.innerHTML = `<iframe name=f></iframe><form method=post target=f action="${url}"
        enctype=text/plain><input name='[["SET","k","' value='"]]'></form>`;
    document.forms[0].submit();
    return Promise.all([{ headers }, { headers, mode: 'no-cors' }, {}].map((options) =>
        fetch(url, { method: 'POST', body, ...options })
            .then((reply) => reply.text(), () => '')));"""


@contextlib.contextmanager
def other_site() -> Iterator[str]:
    class Page(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:  # pylint: disable=invalid-name
            self.send_response_only(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(b"<p>Another site")

    with http.server.ThreadingHTTPServer((HOST, 0), Page) as site:
        threading.Thread(target=site.serve_forever, daemon=True).start()
        try:
            yield f"http://{HOST}:{site.server_port}/"
        finally:
            site.shutdown()


@case(timeout=300)
def another_origin_cannot_write_even_with_the_session(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=[*EDITABLE, "--http-browse", "anywhere"])
    server = cluster.servers[0]
    send(server, "SET k v")
    with console_with(env, "--cluster", cluster.text, "--port", "0") as console, \
            other_site() as site, opened(env, console.link, may_fail=True) as browser:
        page = Editor(browser, console.origin)
        page.wait("#user", "default")
        session = browser.run("return localStorage.getItem('kvapp session /')")
        browser.open(site)
        for origin in console.origin, f"http://{server.http_address}":
            expect_equal(browser.run(POST_FROM_PAGE, origin + "/command", session), [""] * 3,
                         origin)
        browser.settle()
        browser.console()  # It has the browser's complaints.
        expect_equal(console.request("/command", [["SET", "k", "changed"]]).status, 403, "no token")
        expect_equal(resp.ask(server.client_address, "GET", "k"), b"v", "the value")
        page.show("k")
        page.edit("Edit…", Value="mine")
        expect_equal(resp.ask(server.client_address, "GET", "k"), b"mine", "the console's own edit")


@case(timeout=300)
def an_old_login_is_confirmed_without_losing_the_edit(env: Environment) -> None:
    offset = Path(env.folder, "clock")
    offset.write_text("+0", encoding="ascii")
    server = env.cluster(size=1, arguments=[*EDITABLE, "--io", "portable"], start=False).servers[0]
    server.start(environment={"LD_PRELOAD": glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0],
                              "FAKETIME_TIMESTAMP_FILE": str(offset), "FAKETIME_NO_CACHE": "1"})
    wait_until(lambda: is_serving(server), 20, "a server")
    send(server, "SET k v", "ACL SETUSER default >chief")
    origin = f"http://{server.http_address}"

    def set_clock(text: str) -> None:
        offset.with_suffix(".new").write_text(text, encoding="ascii")
        offset.with_suffix(".new").replace(offset)

    def value() -> bytes:
        with resp.Connection(server.client_address) as connection:
            return connection.pipeline([("AUTH", "chief"), ("GET", "k")])[1]

    with opened(env, origin + "/keys.html", may_fail=True) as browser:
        page = Editor(browser, origin)
        log_in(browser, "default", "chief")
        page.wait("#user", "default")
        set_clock("+13m")
        page.show("k")
        page.edit("Edit…", Value="one")
        page.review("Edit…", Value="two")
        set_clock("+16m")
        page.press("Save")
        page.wait(DIALOG, "Confirm your login")
        take_pictures(env, browser, "edit-login")
        browser.press(*"wrong", ENTER)
        page.wait(DIALOG, "password is wrong")
        expect_equal(value(), b"one", "before the confirmation")
        page.fill(Password="chief")
        page.press("Continue")
        page.wait_closed()
        expect_equal(value(), b"two", "after the confirmation")


if __name__ == "__main__":
    run()
