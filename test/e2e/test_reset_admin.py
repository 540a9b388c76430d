"""`kvapp reset-admin`, and the warnings when the last administrator is removed."""

import fcntl
import json
import os
import sys
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from administrators import (PASSWORD, WAIT_S, can_log_in, client, initial_admin, restart, succeed,
                            wait_for_log)
from cluster import Environment, Server
from tap import case, expect, expect_equal, release_of, run, wait_until

WARNING = "the cluster has no administrator"
ALL = ("~*", "&*", "+@all")
LOOK_S = 1.2  # A server looks for the request twice in this time.


def reset(env: Environment, server: Server, *words: str) -> str:
    """Returns the new password."""
    done = env.run("reset-admin", "--data-dir", server.data, "--timeout", f"{WAIT_S}s", *words,
                   timeout=2 * WAIT_S)
    expect_equal(done.returncode, 0, done)
    return str(done.stdout.decode().strip())


def start_alone(env: Environment, *arguments: str) -> Server:
    server: Server = env.cluster(1, arguments=[*initial_admin(), *arguments], wait=False).servers[0]
    wait_for_log(server, "created the administrator")
    return server


def events(path: str, kind: str) -> list[dict[str, Any]]:
    lines = Path(path).read_text(encoding="utf-8").splitlines()
    return [event for event in map(json.loads, lines) if event["event"] == kind]


@case(timeout=90)
def a_follower_restores_an_administrator_after_all_users_are_gone(env: Environment) -> None:
    audit = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(arguments=["--audit", audit])
    follower = cluster.followers()[0]
    with resp.Connection(follower.client_address) as redis:
        replies = [redis.ask(*words) for words in (
            ("SET", "key", "value"), ("ACL", "SETUSER", "admin", "on", ">old", *ALL), ("MULTI",),
            ("ACL", "DELUSER", "admin"), ("ACL", "SETUSER", "default", "off"), ("EXEC",))]
    expect_equal(replies[-1], [1, b"OK"], "the replies of Redis")
    for server in cluster.servers:
        wait_for_log(server, WARNING)

    password = reset(env, follower)
    for server in cluster.servers:
        wait_for_log(server, "has an administrator again")
        expect_equal(succeed(env, server, "get", "key", password=password), "value\n", "the key")
        expect(b"NOAUTH" in resp.ask(server.client_address, "GET", "key"), "`default` stays off")
    succeed(env, follower, "acl", "setuser", "app", password=password)
    expect("has given the user admin a new password" in follower.log(), "the log")
    expect("reset-admin" not in os.listdir(follower.data), "the request is gone")
    cluster.stop()
    expect_equal(sorted(event["node"] for event in events(audit, "no-admin")), [1, 2, 3], "events")
    expect_equal([(event["node"], event["name"], "revision" in event)
                  for event in events(audit, "reset-admin")],
                 [(follower.id, "admin", True)], "the reset")
    expect(password not in follower.log() + Path(audit).read_text(encoding="utf-8"), "a secret")


@case(timeout=60)
def a_reset_replaces_the_password_and_closes_connections_only_once(env: Environment) -> None:
    server = start_alone(env)
    succeed(env, server, "acl", "setuser", "app", "on", ">app", "+ping")
    with resp.Connection(server.client_address) as admin, \
            resp.Connection(server.client_address) as app:
        admin.ask("AUTH", "admin", PASSWORD)
        app.ask("AUTH", "app", "app")
        password = reset(env, server)
        expect(admin.is_closed(), "the old connection is closed")
        expect_equal(app.ask("PING"), b"PONG", "another user's connection")
    expect(not can_log_in(server, "admin", PASSWORD), "the old password is gone")
    succeed(env, server, "acl", "setuser", "admin", "resetpass", ">later", password=password)
    restart(server)
    time.sleep(LOOK_S)
    expect(can_log_in(server, "admin", "later"), "a restart keeps the later password")
    expect(WARNING not in server.log(), "there always was an administrator")


@case(timeout=60)
def the_name_the_password_and_the_directory_can_be_chosen(env: Environment) -> None:
    server = start_alone(env)
    chosen, config = Path(env.folder, "chosen"), Path(env.folder, "kvapp.conf")
    chosen.write_text("my own\n", encoding="utf-8")
    config.write_text(f"data-dir = {server.data}\n", encoding="utf-8")
    expect_equal(reset(env, server, "default", "--new-password-file", str(chosen)), "", "output")
    expect(can_log_in(server, "default", "my own"), "the chosen password")
    expect(b"NOAUTH" in resp.ask(server.client_address, "GET", "key"), "a login is still required")
    for name, words, variables in (("a:b", ["--config", str(config)], {}),
                                   ("pod", [], {"KVAPP_DATA_DIR": server.data, "KVAPP_USER": "x"})):
        done = env.run("reset-admin", name, *words, environment=variables)
        expect(can_log_in(server, name, done.stdout.decode().strip()), "a login", done)
    expect(can_log_in(server, "admin", PASSWORD), "other users are unchanged")


@case(timeout=90)
def a_reset_works_with_full_memory(env: Environment) -> None:
    cluster = env.cluster(arguments=["--maxmemory", "40mb"], binary=release_of(env))
    follower = cluster.followers()[0]
    with resp.Connection(follower.client_address) as redis:
        wait_until(lambda: redis.ask("CONFIG", "GET", "maxmemory")[1] == b"%d" % (40 << 20), WAIT_S,
                   "the limit")
        expect(any(b"OOM" in redis.ask("SET", f"key{i}", b"x" * 200000) for i in range(400)), "OOM")
        expect_equal(redis.ask("ACL", "SETUSER", "default", "off"), b"OK", "the mistake")
    succeed(env, follower, "delete", "key0", password=reset(env, follower))


@case(timeout=60)
def a_request_without_a_waiting_owner_is_never_executed(env: Environment) -> None:
    server = start_alone(env)
    request = Path(server.data, "reset-admin")
    line = initial_admin("left behind", "other")[1] + "\n"

    def create(mode: int) -> None:
        request.touch()
        request.chmod(mode)
        request.write_text(line, encoding="ascii")

    server.terminate()
    done = env.run("reset-admin", "other", "--data-dir", server.data, "--timeout", "100")
    expect(done.returncode == 3 and b"must be running" in done.stderr and not done.stdout,
           "a stopped server", done)
    create(0o600)  # as after kill -9 of the command
    restart(server)
    wait_until(lambda: not request.exists(), WAIT_S, "the server removes the file")

    create(0o666)  # Anybody could have written this one.
    with request.open(encoding="ascii") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        time.sleep(LOOK_S)
        expect("user other" not in succeed(env, server, "acl", "list"), "both files are ignored")
        done = env.run("reset-admin", "--data-dir", server.data)
        expect(done.returncode == 1 and b"another reset-admin" in done.stderr, "two at once", done)
        request.chmod(0o600)
        wait_until(lambda: request.read_text(encoding="ascii") == line + "OK\n", WAIT_S, "a reply")
    expect(can_log_in(server, "other", "left behind"), "a private, locked file is executed")


@case()
def wrong_arguments_are_explained(env: Environment) -> None:
    empty = Path(env.folder, "empty")
    empty.write_text("\n", encoding="ascii")
    for words, message in (([], "is not a server's data directory"), (["a", "b"], "at most one"),
                           (["an admin"], "no spaces"), ([env.folder], "with --data-dir"),
                           (["--new-password-file", str(empty)], "only empty lines")):
        done = env.run("reset-admin", "--data-dir", env.folder, *words)
        expect(done.returncode == 2 and message.encode() in done.stderr, message, done)
    expect_equal(os.listdir(env.folder), ["empty"], "files")


@case(timeout=90)
def each_way_to_remove_the_last_administrator_gets_a_warning(env: Environment) -> None:
    audit = os.path.join(env.folder, "audit.log")
    server = start_alone(env, "--audit", audit)
    succeed(env, server, "acl", "setuser", "app", "on", ">app", "~*", "+@all", "-@admin")
    succeed(env, server, "acl", "setuser", "forgot-on", ">secret", *ALL)
    password = PASSWORD

    def reports() -> bool:
        return "no_admin" in succeed(env, server, "health", user="app", password="app")

    changes = ("setuser admin off", "deluser admin", "setuser admin resetpass",
               "setuser admin -@dangerous", "setuser admin -acl|setuser", "setuser admin reset on")
    for change in changes:
        expect(not reports(), "the cluster is healthy")
        done = client(env, server, "acl", *change.split(), password=password)
        expect(done.returncode == 0 and done.stdout in (b"OK\n", b"1\n"), "the reply", done)
        expect(WARNING.encode() in done.stderr, change, done)
        expect(reports(), "health reports it")
        password = reset(env, server)
    succeed(env, server, "acl", "setuser", "admin", "off", password=password)
    server.terminate()
    expect_equal(len(events(audit, "no-admin")), len(changes) + 1, "audited events")
    restart(server)
    wait_until(reports, WAIT_S, "the problem outlasts a restart")


@case(timeout=60)
def changes_that_leave_an_administrator_get_no_warning(env: Environment) -> None:
    server = start_alone(env)
    for lines in ("acl setuser admin >second -flushall", "acl setuser admin off no-such-rule",
                  "acl deluser admin default", "acl setuser app on >app +@all\nacl deluser app",
                  "acl setuser new on >new (+acl|setuser)\nacl setuser admin off"):
        done = client(env, server, stdin=lines + "\n")
        expect(WARNING.encode() not in done.stderr, lines, done)
    expect(can_log_in(server, "new", "new"), "the remaining administrator")
    expect(WARNING not in server.log(), "the log")


run()
