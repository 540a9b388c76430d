"""Who may read the whole state: backups, the log, exports and etcd's snapshot."""

import os
import struct
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import native
import resp
from cluster import Cluster, Environment
from tap import case, expect, expect_equal, run

import etcd

USERS = {  # the rules, and whether they allow a backup
    "backup": ("%R~* +sync +kv.backup", True),
    "backup-of-0.8": ("%R~* +sync", True),
    "undo-of-0.8": ("~* +@all -@admin +sync +kv.load", True),
    "admin": ("~* &* +@all", True),
    "replica": ("%R~* +ping +replconf +psync +sync +kv.follow", False),
    "old-replica": ("%R~* +ping +replconf +sync", False),
    "some-keys": ("~orders:* +@all", False),
    "two-selectors": ("(%R~* +get) (~orders:* +sync +kv.backup)", False),
    "no-sync": ("~* +@all -sync", False),
    "application": ("~* &* +@all -@admin +kv.etcd|keys", False),
}
NEEDS_LOGIN = "needs a login"
LOG_REQUEST, LOG_RESPONSE, LOG_MARK = 48, 49, 1


def attempt(env: Environment, cluster: Cluster, user: str, *words: str) -> tuple[bool, str]:
    login = {"KVAPP_USER": user, "KVAPP_PASSWORD": "secret"} if user else {}
    done = env.run(*words, environment={"KVAPP_CLUSTER": cluster.text, **login})
    return done.returncode == 0, (done.stdout + done.stderr).decode()


def read_log(cluster: Cluster, user: str) -> tuple[bool, str]:
    """Sends the first request of an archiver."""
    with native.Connection(cluster.servers[0].client_address) as connection:
        if user:
            connection.send(native.login_request(1, user.encode(), b"secret"))
            connection.receive()
        connection.send(native.frame(LOG_REQUEST, struct.pack("<QIQI", 2, LOG_MARK, 1, 0)))
        reply = connection.socket.recv(4096)
    return reply[2] == LOG_RESPONSE, reply.decode("ascii", "replace")


def copies(env: Environment, cluster: Cluster, user: str) -> dict[str, tuple[bool, str]]:
    """Tries the tools that read a backup or the log."""
    path = os.path.join(env.folder, "copy-" + user)
    return {"backup": attempt(env, cluster, user, "client", "backup", path + ".kvapp"),
            "export": attempt(env, cluster, user, "export", "--skip", "user:*,type:etcd",
                              path + ".rdb"),
            "log": read_log(cluster, user)}


def enable_auth(address: str) -> None:
    for line in ("put /secret 42", "user add root:secret", "user grant-role root root",
                 "auth enable"):
        etcd.ctl(address, *line.split())


@case(timeout=120)
def a_backup_needs_more_than_the_permissions_of_a_replica(env: Environment) -> None:
    cluster = env.cluster(size=1)
    address = cluster.servers[0].client_address
    resp.ask(address, "SET", "orders:1", "private")
    for user, (rules, is_allowed) in USERS.items():
        expect_equal(resp.ask(address, "ACL", "SETUSER", user, "on", ">secret", *rules.split()),
                     b"OK")
        for tool, (has_worked, said) in copies(env, cluster, user).items():
            expect(has_worked if is_allowed else "no permission" in said, user, tool, said)
    with resp.Connection(address) as replica:
        replica.ask("AUTH", "replica", "secret")
        expect(replica.ask("PSYNC", "?", "-1").startswith(b"FULLRESYNC"), "a replica still syncs")
    resp.ask(address, "ACL", "SETUSER", "replica", "+kv.etcd", "+config|set")
    resp.ask(address, "ACL", "SETUSER", "default", "-kv.etcd")
    words = ("--user", "replica:secret", "snapshot", "save", os.path.join(env.folder, "etcd.db"))
    expect("permission denied" in etcd.ctl_error(address, *words), "etcd's snapshot")
    resp.ask(address, "ACL", "SETUSER", "replica", "+kv.backup")
    etcd.ctl(address, *words)


@case(timeout=90)
def with_etcd_auth_a_backup_needs_a_login(env: Environment) -> None:
    cluster = env.cluster(size=1)
    address = cluster.servers[0].client_address
    resp.ask(address, "ACL", "SETUSER", "backup", "on", ">secret", "%R~*", "+sync")
    resp.ask(address, "ACL", "SETUSER", "guest", "on", "nopass", "~*", "&*", "+@all")
    enable_auth(address)
    for user in "", "default", "guest":
        for tool, (has_worked, said) in copies(env, cluster, user).items():
            expect(not has_worked and NEEDS_LOGIN in said, user, tool, said)
    for tool, (has_worked, said) in copies(env, cluster, "backup").items():
        expect(has_worked, tool, said)
    etcd.ctl(address, "--user", "root:secret", "auth", "disable")
    expect(attempt(env, cluster, "", "client", "backup", os.path.join(env.folder, "open"))[0],
           "a backup without etcd's authentication")


@case(timeout=90)
def with_etcd_auth_a_client_cannot_give_itself_a_login(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    with resp.Connection(server.client_address) as early:
        enable_auth(server.client_address)
        for line in ("ACL SETUSER thief on >secret ~* +@all", "CONFIG SET requirepass secret",
                     "KV.TRUST RESETADMIN root #" + "0" * 64, "KV.FOLLOW START mine ETCD etcd://x"):
            expect(NEEDS_LOGIN.encode() in early.ask(*line.split()), line)
        expect_equal(early.pipeline([("SET", "k", 1), ("CONFIG", "SET", "maxmemory", "1gb")]),
                     [b"OK", b"OK"], "other commands")
    for line in "user add thief", f"member add 2=127.0.0.1:{env.ports.take()} --learner":
        has_worked, said = attempt(env, cluster, "", "client", *line.split())
        expect(not has_worked and NEEDS_LOGIN in said, line, said)
    password = Path(env.folder, "password")
    password.write_text("secret", encoding="ascii")
    env.run("reset-admin", "--data-dir", server.data, "--new-password-file",
            str(password)).check_returncode()
    has_worked, said = attempt(env, cluster, "admin", "client", "user", "add", "backup", "%R~*",
                               "+sync", "+kv.backup")
    expect(has_worked, "the remedy", said)


if __name__ == "__main__":
    run()
