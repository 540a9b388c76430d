"""What a new cluster logs when it starts, and what works in its first moments."""

import os
import re
import shlex
import signal
import socket
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from certificates import Authority
from cluster import Environment, Server
from tap import case, expect, expect_equal, run, wait_until

READY = "ready to accept"
# The leader logs a new cluster's feature level at its first heartbeat, so this widens the window.
SLOW = ["--heartbeat-interval", "900", "--election-timeout-min", "1000",
        "--election-timeout-max", "1100"]


def logged(server: Server, prefix: str) -> str:
    """Waits for a line, and returns what follows the prefix."""
    wait_until(lambda: prefix in server.log(), 20, prefix)
    return str(re.findall(re.escape(prefix) + "(.*)", server.log())[0])


@case()
def the_logged_commands_connect_with_tls_and_a_password(env: Environment) -> None:
    authority = Authority(env.folder, "our CA")
    server = env.cluster(size=1, start=False, arguments=[
        "--tls-ca", authority.path, "--tls-cert", authority.sign("server"), "--requirepass",
        "long-password"]).servers[0]
    server.start()
    expect_equal(logged(server, "web console: "), f"https://{server.http_address}/", "the console")
    words = shlex.split(logged(server, "connect with: kvapp "))
    done = env.run(*words, "hset", "h", "f", "v", environment={"KVAPP_PASSWORD": "long-password"})
    expect(done.returncode == 0 and "--user" in words, "a write", words, done.stderr)
    host, port = server.client_address.split(":")
    expect_equal(shlex.split(logged(server, "or with: ")),
                 ["redis-cli", "-h", host, "-p", port, "--tls", "--cacert", authority.path,
                  "--askpass"], "the command for redis-cli")
    expect_equal(server.log().count(READY), 1, "lines that say so")


@case()
def a_wildcard_address_is_logged_as_loopback(env: Environment) -> None:
    server = env.lone_server([])
    server.start("--bind", f"0.0.0.0:{server.port}", "--listen", server.address, "--data-dir",
                 server.data, "--segment-size", "4M")
    expect_equal(logged(server, "connect with: "), "kvapp client --cluster " + server.address)


@case(timeout=60)
def a_server_that_is_not_ready_tells_clients_the_cause(env: Environment) -> None:
    cluster = env.cluster(start=False)
    first = cluster.servers[0]
    first.start()
    joiner = env.joiner(cluster, 4)
    joiner.start()
    for server, cause in (first, b"waiting for a majority"), (joiner, b"member add"):
        logged(server, "not ready yet")
        answer = resp.ask(server.client_address, "CONFIG", "GET", "save")
        expect(answer.startswith(b"CLUSTERDOWN") and cause in answer, "a Redis client", answer)
        done = env.run("client", "--cluster", server.address, "--timeout", "1s", "put", "a", "b")
        expect(cause in done.stderr and b"permission" not in done.stderr, "the shell", done.stderr)


@case(timeout=60)
def a_new_server_that_waits_for_a_slow_member_logs_no_change_of_role(env: Environment) -> None:
    first, second, _ = env.cluster(start=False).servers
    first.start()
    logged(first, "follower -> pre-candidate")
    # A server with an empty log does not campaign while a member owes it the handshake's reply.
    host, port = second.address.split(":")
    with socket.create_server((host, int(port))) as listener:
        with listener.accept()[0]:
            wait_until(lambda: first.status().role == "follower", 10, "the end of the campaign")
    expect("-> follower" not in first.log(), "the log", first.log())


@case(timeout=60)
def a_server_says_what_it_is_waiting_for(env: Environment) -> None:
    cluster = env.cluster(start=False)
    first, second, third = cluster.servers
    first.start()
    logged(first, "not ready yet: waiting for a majority")
    second.start()
    logged(first, f"not ready yet: waiting for node 3 at {third.address}")
    expect(READY not in first.log() + second.log(), "ready too early")
    for words in (["backup", os.path.join(env.folder, "backup")], ["hexpire", "h", "1", "fields",
                                                                   "1", "f"]):
        output = env.client(cluster, *words).stderr
        expect(b"node 3" in output and b"upgrade finish" not in output, "the cause", output)
    third.start()
    for server in cluster.servers:
        logged(server, READY)
        expect_equal(resp.ask(server.client_address, "HSET", "h", server.id, "v"), 1, "a write")


@case(timeout=60)
def a_backup_right_after_the_first_start_needs_no_upgrade(env: Environment) -> None:
    for size, options in ((1, []), (3, ["--hold-feature-level"])):
        cluster = env.cluster(size=size, arguments=SLOW + options, wait=False)
        done = env.client(cluster, "--timeout", "20s", "backup",
                          os.path.join(env.folder, f"backup{size}"), timeout=40)
        expect(done.returncode == 0 and b"upgrade" not in done.stderr, "the backup", done.stderr)
        if b"Note" not in done.stderr:  # On a busy machine, the third server may start late.
            expect(env.json(cluster, "health")["backup"], "health reports the backup")


@case(timeout=60)
def a_password_with_a_likely_typo_works_and_is_reported(env: Environment) -> None:
    secret, config = Path(env.folder, "password"), Path(env.folder, "kvapp.conf")
    config.write_text(f"requirepass-file = {secret}\n", encoding="utf-8")
    for text, is_suspect in (("secret \n", True), ("\tsecret\n", True), ("secret\u00a0\n", True),
                             ("sec\u200bret\n", True), ('"secret"\n', True), ("secret\f\n", True),
                             ("secret" * 200, True), ("\ufeffsecret\r\n", False),
                             ("a secret\n", False)):
        secret.write_bytes(text.encode())
        done = env.run("config", "check", str(config))
        expect_equal((done.returncode, b"warning" in done.stderr), (0, is_suspect), repr(text))
        expect(b"secret" not in done.stderr, "the password is shown", done.stderr)
    secret.write_bytes(b"secret \n")
    server = env.cluster(size=1, arguments=["--config", str(config)], start=False).servers[0]
    server.start()
    logged(server, READY)
    expect_equal(resp.ask(server.client_address, "AUTH", "secret "), b"OK", "the login")
    server.process.send_signal(signal.SIGHUP)
    wait_until(lambda: server.log().count("--requirepass-file: the password") == 2, 20,
               "warnings at the start and after the reload")
    done = env.run("export", "--cluster", server.address, "--password-file", str(secret),
                   os.path.join(env.folder, "export"))
    expect(b"--password-file: the password" in done.stderr, "another tool", done.stderr)


run()
