"""What a new cluster logs when it starts, and what works in its first moments."""

import os
import re
import shlex
import signal
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from certificates import Authority
from cluster import Environment, Server
from tap import case, expect, expect_equal, run, wait_until

READY = "ready to accept"
# Slow heartbeats give a client the most time to overtake the founding.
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
    joiner, cause = env.joiner(env.cluster(), 4), b"member add"
    joiner.start()
    logged(joiner, "not ready yet")
    answer = resp.ask(joiner.client_address, "CONFIG", "GET", "save")
    expect(answer.startswith(b"CLUSTERDOWN") and cause in answer, "a Redis client", answer)
    done = env.run("client", "--cluster", joiner.address, "--timeout", "1s", "put", "a", "b")
    expect(cause in done.stderr and b"permission" not in done.stderr, "the shell", done.stderr)


@case(timeout=60)
def a_server_says_what_it_is_waiting_for(env: Environment) -> None:
    cluster = env.cluster(start=False)
    first, second, third = cluster.servers
    first.start()
    second.start()
    for server in first, second:
        logged(server, f"{third.address} does not respond")
        answer = resp.ask(server.client_address, "GET", "a")
        expect(answer.startswith(b"LOADING") and b"needs all of them" in answer, "Redis", answer)
    expect(READY not in first.log() + second.log(), "ready too early")
    for words in (["backup", os.path.join(env.folder, "backup")], ["put", "a", "b"], ["health"]):
        done = env.client(cluster, "--timeout", "1s", *words)
        expect(b"a new cluster needs all" in done.stdout + done.stderr, "the cause", done)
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
        expect(env.json(cluster, "health")["backup"], "health reports the backup")


@case(timeout=60)
def a_password_with_a_likely_typo_is_reported_and_works_with_old_data(env: Environment) -> None:
    secret, config = Path(env.folder, "password"), Path(env.folder, "kvapp.conf")
    config.write_text(f"requirepass-file = {secret}\n", encoding="utf-8")
    for text, is_suspect in (("secret \n", True), ("\tsecret\n", True), ("secret\u00a0\n", True),
                             ("sec\u200bret\n", True), ('"secret"\n', True), ("secret\f\n", True),
                             ("secret" * 200, True), ("\ufeffsecret\r\n", False),
                             ("a secret\n", False)):
        secret.write_bytes(text.encode())
        done = env.run("config", "check", str(config))
        expect_equal(done.returncode, int(is_suspect), repr(text))
        expect(b"secret" not in done.stderr, "the password is shown", done.stderr)
    server = env.cluster(size=1, arguments=["--config", str(config)], start=False).servers[0]
    server.start()
    logged(server, READY)
    server.terminate()
    secret.write_bytes(b"secret \n")
    server.start()
    wait_until(lambda: server.log().count("now applies") == 2, 20, "the new password")
    expect_equal(resp.ask(server.client_address, "AUTH", "secret "), b"OK", "the login")
    server.process.send_signal(signal.SIGHUP)
    wait_until(lambda: server.log().count("requirepass-file: the password") == 2, 20,
               "warnings at the start and after the reload")
    done = env.run("export", "--cluster", server.address, "--password-file", str(secret),
                   os.path.join(env.folder, "export"))
    expect(b"--password-file: the password" in done.stderr, "another tool", done.stderr)


run()
