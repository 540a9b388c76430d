"""
A server of this version starts with the configuration and the data of the last release, and
leaves the operator the chance to roll back.
"""

import contextlib
import json
import os
import re
import subprocess
from typing import Any

from released import binary_of, case_with_last  # puts test/lib into the path
import surface

import resp
from administrators import can_log_in
from cluster import HOST, Server
from tap import expect, expect_equal, run, wait_until

# Values that a release accepted although they are probably mistakes, with a part of the warning.
DOUBTFUL = {
    "client-timeout": ("300", "300s or 300ms"),
    "audit": ("yes", "journal or syslog"),
    "listen": ("127.0.0.001:{port}", "without leading zeros"),
    "audit-keys": ("all", "* means all"),
}


def options_of(binary: str) -> set[str]:
    """The options that a file or the environment can set, except those that exclude others."""
    text = subprocess.run([binary, "server", "--help"], capture_output=True, text=True,
                          check=True).stdout
    names = {name.lower().replace("_", "-") for name in re.findall(r"\$KVAPP_(\w+)", text)}
    return names - {"config"} - surface.ALTERNATIVES


def recorded_values(env: Any, server: Server) -> dict[str, str]:
    """The values of kvapp.conf, with the addresses and the files of this test."""
    with open(surface.CONFIGURATION, encoding="ascii") as file:
        values = dict(re.findall(r"^([\w-]+) = (\S+)", file.read(), re.MULTILINE))
    certificates = os.path.join(env.folder, "certs")
    expect_equal(env.run("cert", "--dir", certificates).returncode, 0, "kvapp cert")
    own = os.path.join(certificates, "server-" + HOST)
    return values | {
        "bind": server.address, "cluster": "1=" + server.address, "data-dir": server.data,
        "heartbeat-interval": "50", "election-timeout-min": "300", "election-timeout-max": "1000",
        "http-port": server.http_address.split(":")[1], "etcd-port": str(env.ports.take()),
        "tls-cert": own + ".pem", "tls-key": own + "-key.pem",
        "tls-ca": os.path.join(certificates, "ca.pem"), "log-format": "text", "io": env.io,
        "listen": server.address, "audit": os.path.join(env.folder, "audit.log"),
    }


def ask(server: Server, *words: Any) -> Any:
    return resp.ask(server.client_address, *words)


def start(server: Server, binary: str) -> None:
    server.binary = binary
    server.start()
    wait_until(lambda: not server.running or getattr(server.status(), "role", "") == "leader", 20,
               "the server leads")
    expect(server.running, "the server runs", server.log())


def restart(server: Server, binary: str) -> None:
    expect_equal(server.terminate(), 0, "exit status")
    start(server, binary)


def client(env: Any, server: Server, *words: str) -> dict[str, Any]:
    done = env.run("client", "--cluster", server.address, "--json", *words)
    expect_equal(done.returncode, 0, "exit status of %s: %r" % (words, done.stdout))
    return json.loads(done.stdout)


@case_with_last(timeout=60)
def a_server_starts_with_every_option_of_the_release(env: Any, release: str) -> None:
    old, server = binary_of(release), env.lone_server([])
    known = recorded_values(env, server)
    values = {name: known[name] for name in sorted(options_of(old))}
    doubtful = DOUBTFUL.keys() & values.keys()
    values |= {name: DOUBTFUL[name][0].format(port=server.port) for name in doubtful}
    path = os.path.join(env.folder, "kvapp.conf")
    with open(path, "w", encoding="ascii") as file:
        file.writelines("%s = %s\n" % pair for pair in values.items())
    with contextlib.chdir(env.folder):  # `audit = yes` names a file there.
        server.arguments = ["--config", path]
        start(server, old)
        expect_equal(ask(server, "SET", "key", "value"), b"OK", "a write")
        restart(server, env.binary)
        expect_equal(env.run("config", "check", path).returncode, int(bool(doubtful)),
                     "status of config check")
    expect_equal(ask(server, "GET", "key"), b"value", "the old data")
    shown = client(env, server, "config", "get")["servers"][0]["options"]
    for name in doubtful:
        expect_equal(shown[name], values[name], name)
        expect(DOUBTFUL[name][1] in server.log(), "a warning about " + name, server.log())


@case_with_last(timeout=60)
def no_request_or_option_ends_the_rollback(env: Any, release: str) -> None:
    old = binary_of(release)
    server = env.cluster(size=1, binary=old).servers[0]
    expect_equal(ask(server, "SET", "key", "value"), b"OK", "a write")
    level = client(env, server, "upgrade")["level"]
    usual = server.arguments
    server.arguments = usual + ["--notify-keyspace-events", "Eo", "--hold-feature-level"]
    restart(server, env.binary)
    choose = "CONFIG", "SET", "notify-keyspace-events", "Ec"
    reply = ask(server, *choose)
    expect(isinstance(reply, resp.Error) and b"upgrade finish" in reply, "a refusal", reply)
    expect_equal(client(env, server, "upgrade")["level"], level, "the feature level")
    newer, server.arguments = server.arguments, usual
    restart(server, old)
    expect_equal(ask(server, "GET", "key"), b"value", "the data after the rollback")
    server.arguments = newer
    restart(server, env.binary)
    client(env, server, "upgrade", "finish")
    wait_until(lambda: ask(server, "CONFIG", "GET", choose[2])[1] == b"oE", 10,
               "the cluster has the setting of the option")
    expect_equal(ask(server, *choose), b"OK", "the request after the upgrade")


@case_with_last(timeout=60)
def an_administrator_is_restored_without_ending_the_rollback(env: Any, release: str) -> None:
    old = binary_of(release)
    server = env.cluster(size=1, binary=old).servers[0]
    expect_equal(ask(server, "ACL", "SETUSER", "default", "off"), b"OK", "the mistake")
    server.terminate()
    server.binary = env.binary
    server.start()
    done = env.run("reset-admin", "--data-dir", server.data, "--timeout", "15s")
    expect_equal(done.returncode, 0, done)
    server.terminate()
    server.binary = old
    server.start()
    wait_until(lambda: can_log_in(server, "admin", done.stdout.decode().strip()), 20, "a login")


run()
