"""
A server of this version starts with the configuration and the data of each released version, and
leaves the operator the chance to roll back.
"""

import contextlib
import json
import os
import re
import subprocess
from typing import Any

import released  # puts test/lib into the path
import surface
from released import case_for_each

import administrators
import resp
from administrators import can_log_in
from cluster import HOST, Server
from tap import Skip, expect, expect_equal, run, wait_until

# Values that a release accepted although they are probably mistakes, with a part of the warning.
DOUBTFUL = {
    "client-timeout": ("300", "300s or 300ms"),
    "audit": ("yes", "journal or syslog"),
    "listen": ("127.0.0.001:{port}", "without leading zeros"),
    "audit-keys": ("all", "* means all"),
}
STRICT_RELEASE = "732657f8"  # It refused some of them.


def old_binary(release: str) -> str:
    try:
        return released.build(release)
    except released.NoHistory as error:
        raise Skip(str(error)) from error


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


@case_for_each(timeout=60)
def a_server_starts_with_every_option_of_the_release(env: Any, release: str) -> None:
    old, server = old_binary(release), env.lone_server([])
    known = recorded_values(env, server)
    values = {name: known[name] for name in sorted(options_of(old))}
    doubtful = set() if release == STRICT_RELEASE else DOUBTFUL.keys() & values.keys()
    values |= {name: DOUBTFUL[name][0].format(port=server.port) for name in doubtful}
    path = os.path.join(env.folder, "kvapp.conf")
    with open(path, "w", encoding="ascii") as file:
        file.writelines("%s = %s\n" % pair for pair in values.items())
    with contextlib.chdir(env.folder):  # `audit = yes` names a file there.
        # The first release has no configuration file.
        server.arguments = ["--config", path] if release != released.RELEASES[0] else [
            "--%s=%s" % pair for pair in values.items() if pair[0] != "verbose"]
        start(server, old)
        expect_equal(ask(server, "SET", "key", "value"), b"OK", "a write")
        server.arguments = ["--config", path]
        restart(server, env.binary)
        expect_equal(env.run("config", "check", path).returncode, int(bool(doubtful)),
                     "status of config check")
    expect_equal(ask(server, "GET", "key"), b"value", "the old data")
    shown = client(env, server, "config", "get")["servers"][0]["options"]
    for name in doubtful:
        expect_equal(shown[name], values[name], name)
        expect(DOUBTFUL[name][1] in server.log(), "a warning about " + name, server.log())


@case_for_each(timeout=60)
def no_request_ends_the_rollback_while_the_level_is_held(env: Any, release: str) -> None:
    old = old_binary(release)
    server = env.cluster(size=1, binary=old).servers[0]
    expect_equal(ask(server, "SET", "key", "value"), b"OK", "a write")
    usual = server.arguments
    # From the last level that requests can reach on, no option is needed.
    is_automatic = released.is_older(release, "732657f8")
    lacks_level_8 = released.is_older(release, "e33d4c93")
    lacks_level_9 = released.is_older(release, "6c11fd36")
    server.arguments = usual + ["--lfu-log-factor", "7"] + ["--hold-feature-level"] * is_automatic
    restart(server, env.binary)
    level = client(env, server, "upgrade")["level"]
    writes = lacks_level_8 * [("KV.CONFIGURE", "maxmemory-samples", "9")] + is_automatic * [
        ("SET", "page", "x" * 1_100_000), ("CONFIG", "SET", "maxmemory-policy", "allkeys-lru"),
        ("EVAL", "return redis.call('SET', KEYS[1], string.rep('x', 1100000))", 1, "page")]
    writes += lacks_level_9 * [
        ("RPUSH", "", 1), ("BLPOP", "", 1), ("COPY", "key", "k" * 4097),
        ("SORT", "none", "STORE", ""), ("SADD", "set", "m" * 1_100_000)]
    for words in writes:
        reply = ask(server, *words)
        expect(isinstance(reply, resp.Error) and b"upgrade finish" in reply, words[0], reply)
    if lacks_level_8:
        check = env.run("migrate", "redis://" + server.client_address, "--check",
                        "--cluster", server.address)
        expect(b"upgrade finish" in check.stderr, "migrate --check names the remedy", check.stderr)
    expect_equal(ask(server, "SETRANGE", "key", 0, "v"), 5, "a write that may get a budget")
    expect_equal(client(env, server, "upgrade")["level"], level, "the feature level")
    held, server.arguments = server.arguments, usual
    restart(server, old)
    expect_equal(ask(server, "GET", "key"), b"value", "the data after the rollback")
    server.arguments = held
    restart(server, env.binary)
    client(env, server, "upgrade", "finish")
    for words in writes:
        expect(not isinstance(ask(server, *words), resp.Error), words[0] + " after the upgrade")
    wait_until(lambda: ask(server, "CONFIG", "GET", "lfu-log-factor")[1] == b"7", 10,
               "the cluster has the setting of the option")


@case_for_each(timeout=60, since="4b95f18")
def an_administrator_is_restored_without_ending_the_rollback(env: Any, release: str) -> None:
    old = old_binary(release)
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


@released.case_with_binary("6c11fd36", timeout=60)
def the_initial_administrator_waits_for_the_end_of_the_upgrade(env: Any, release: str) -> None:
    server = env.cluster(size=1, binary=old_binary(release)).servers[0]
    server.terminate()
    server.binary = env.binary
    administrators.restart(server, *administrators.initial_admin())
    expect(b"NOAUTH" in ask(server, "GET", "key"), "a login is required")
    refusal = administrators.client(env, server, "acl", "setuser", "app")
    expect(b"upgrade finish" in refusal.stderr, "the remedy", refusal)
    for words in (("upgrade", "finish"), ("acl", "setuser", "app")):
        administrators.succeed(env, server, *words)
    expect("user default off" in administrators.succeed(env, server, "acl", "list"), "the users")


run()
