"""How `kvapp console` starts: its port, the browser, and its errors."""

import contextlib
import os
import socket
import sys
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import HOST, Environment
from console import WAIT_S, admitted_console, console_with
from hosts import write_script
from tap import Skip, case, expect, expect_equal, run, wait_until
from workstation import Terminal

NOBODY = 65534


def expect_failure(env: Environment, status: int, phrase: str, *words: str) -> None:
    done = env.run("console", *words)
    expect(done.returncode == status and phrase in done.stderr.decode() and not done.stdout,
           phrase, done)


@case(timeout=60)
def errors_name_the_cause_and_the_remedy(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    cluster = ["--cluster", server.address, "--timeout", "2s"]
    expect_failure(env, 2, "browsers block port 6000", *cluster, "--port", "6000")
    expect_failure(env, 2, "has a colon", *cluster, "--user", "a:b")
    with socket.create_server((HOST, env.ports.take())) as taken:
        expect_failure(env, 1, "choose another port", *cluster, "--port",
                       str(taken.getsockname()[1]))
    server.terminate()
    expect_failure(env, 3, "check that the servers are running", *cluster)
    server.start("--http-port", "0")
    wait_until(server.status, WAIT_S, "the server is up")
    expect_failure(env, 3, "set --http-port", *cluster)


@case(timeout=60)
def a_wrong_or_missing_login_is_reported_before_any_link(env: Environment) -> None:
    administrator = Terminal(env)
    administrator.init(1)
    output = administrator.run("console", "--user", "admin", status=3, KVAPP_PASSWORD="wrong")
    expect("refuses the login as admin" in output and "token" not in output, "the error", output)
    address = administrator.text("admin.conf").split("cluster = ")[1].split()[0]
    expect_failure(env, 3, "--user", "--cluster", address, "--tls-ca",
                   str(administrator.directory / "certs/ca.pem"))


@case(timeout=60)
def it_starts_when_the_server_accepts_no_more_clients(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--clients-max", "4"]).servers[0]
    with contextlib.ExitStack() as stack:
        def is_full() -> bool:
            client = stack.enter_context(resp.Connection(server.client_address))
            return isinstance(client.ask("GET", "k"), resp.Error)

        wait_until(is_full, WAIT_S, "the server refuses a client")
        with admitted_console(env, server.address) as console:
            expect_equal(console.request("/browse/keys?db=0").status, 200)


@case()
def a_second_console_gets_another_port(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with console_with(env, "--cluster", cluster.text) as first, \
            console_with(env, "--cluster", cluster.text) as second:
        expect(first.port != second.port and b"is in use" in second.output, "a note", second.output)
        expect_equal((first.redeem(), second.redeem()), (200, 200))


@case()
def it_opens_the_link_only_on_a_display(env: Environment) -> None:
    cluster = env.cluster(size=1)
    opened = Path(env.folder, "opened")
    opened.touch()
    write_script(Path(env.folder, "xdg-open"), f'#!/bin/sh\necho "$@" >> "{opened}"\n')
    for display, words in (("", []), ("mock", ["--no-browser"]), ("mock", [])):
        with console_with(env, "--cluster", cluster.text, "--port", "0", *words, DISPLAY=display,
                          PATH=env.folder) as console:
            time.sleep(0.3)
    expect_equal(wait_until(lambda: opened.read_text(encoding="ascii"), WAIT_S, "the browser"),
                 console.link + "\n")


@case()
def another_user_cannot_redeem_the_link_from_the_process_list(env: Environment) -> None:
    if os.geteuid() != 0:
        raise Skip("needs root")
    cluster = env.cluster(size=1)
    write_script(Path(env.folder, "xdg-open"), "#!/bin/sh\n")
    with console_with(env, "--cluster", cluster.text, "--port", "0", DISPLAY="mock",
                      PATH=env.folder) as console:
        def redeem_as_nobody() -> int:
            os.seteuid(NOBODY)
            try:
                return console.redeem()
            finally:
                os.seteuid(0)

        console.request("/")  # Python cannot import its codecs as another user.
        expect_equal([redeem_as_nobody(), console.redeem()], [403, 200], "the opened link")
        console.session = console.session[::-1]
        console.new_link()
        expect_equal(redeem_as_nobody(), 200, "a link that was only printed")


if __name__ == "__main__":
    run()
