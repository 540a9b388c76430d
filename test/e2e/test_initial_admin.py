"""`--initial-admin`: a cluster requires a login from its start, and the option applies once."""

import base64
import contextlib
import http.client
import os
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import browsing
import native
import resp
from administrators import (PASSWORD, WAIT_S, can_log_in, client, initial_admin, restart, succeed,
                            wait_for_log)
from cluster import HTTP_OFFSET, Cluster, Environment, Server
from tap import case, expect, expect_equal, run, wait_until

CREATED = "created the administrator admin"


def add_etcd_port(env: Environment, *servers: Server) -> None:
    for server in servers:
        server.arguments += ["--etcd-port", str(env.ports.take())]


def etcd_address(server: Server) -> str:
    return "127.0.0.1:" + str(server.arguments[server.arguments.index("--etcd-port") + 1])


def http_status(address: str, method: str, path: str, body: str | None = None) -> int:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=WAIT_S)) as connection:
        connection.request(method, path, body)
        return connection.getresponse().status


def metrics_status(server: Server, login: str = "") -> int:
    basic = "Basic " + base64.b64encode(login.encode()).decode() if login else None
    return int(browsing.get(server.port + HTTP_OFFSET, "/metrics", {"Authorization": basic})[0])


def data_served_anonymously(server: Server) -> list[str]:
    """Returns the requests for keys, users and options that succeed without a login."""
    served = [words[0] for words in (("GET", "key"), ("SET", "key", "x"), ("ACL", "LIST"),
                                     ("CONFIG", "GET", "dir"), ("PUBLISH", "news", "x"))
              if not isinstance(resp.ask(server.client_address, *words), resp.Error)]
    served += [path for path in ("/v3/kv/range", "/v3/kv/put")
               if http_status(etcd_address(server), "POST", path, '{"key": "aw=="}') == 200]
    if subprocess.run(["etcdctl", "--endpoints", server.client_address, "--command-timeout", "1s",
                       "get", "--consistency", "s", "k"], capture_output=True, check=False,
                      timeout=WAIT_S).returncode == 0:
        served.append("gRPC")
    if browsing.Viewer(server).status() == 200:
        served.append("key browser")
    return served


def served_anonymously(server: Server) -> list[str]:
    """Also tries the requests with which operators diagnose a server."""
    served = data_served_anonymously(server)
    served += [word for word in ("PING", "INFO")
               if not isinstance(resp.ask(server.client_address, word), resp.Error)]
    served += [path for path in ("/", "/metrics")
               if http_status(server.http_address, "GET", path) == 200]
    with native.Connection(server.client_address, WAIT_S) as connection, \
            contextlib.suppress(native.Malformed):
        served.append(str(connection.status()))
    return served


def start_cluster(env: Environment, size: int, *arguments: str) -> Cluster:
    cluster: Cluster = env.cluster(size, arguments=[*initial_admin(), *arguments], start=False)
    add_etcd_port(env, *cluster.servers)
    cluster.start(wait=False)
    wait_until(lambda: any(CREATED in server.log() for server in cluster.servers), WAIT_S,
               "the administrator is created")
    for server in cluster.servers:
        wait_for_log(server, "ready to accept")
    return cluster


def change_password(env: Environment, server: Server) -> None:
    succeed(env, server, "acl", "setuser", "admin", "resetpass", ">second")


@case(timeout=90)
def a_new_cluster_requires_a_login_from_its_start(env: Environment) -> None:
    cluster = env.cluster(arguments=initial_admin(), start=False)
    first, second, third = cluster.servers
    add_etcd_port(env, first, second, third)
    first.start()
    second.start()
    for server in first, second:
        wait_for_log(server, "has an empty data directory")
        answer = resp.ask(server.client_address, "SET", "key", "early")
        expect(answer.startswith(b"LOADING"), "before the founding", answer)
    third.start()
    wait_until(lambda: can_log_in(first, "admin", PASSWORD), WAIT_S, "the login")
    expect_equal(served_anonymously(first), [], "during the founding")
    with resp.Connection(first.client_address) as admin:
        expect_equal(admin.ask("AUTH", "admin", PASSWORD), b"OK", "the login")
        # A user that overtook the option would leave the cluster open.
        wait_until(lambda: admin.ask("ACL", "SETUSER", "app") == b"OK", WAIT_S, "a new user")
        users = b"\n".join(admin.ask("ACL", "LIST"))
    succeed(env, first, "put", "key", "value")
    expect(b"user default off" in users and b"user admin on" in users, "the users", users)
    wait_for_log(third, "ready to accept")
    for server in cluster.servers:
        expect_equal(served_anonymously(server), [], "in the complete cluster")
        expect_equal(succeed(env, server, "get", "key"), "value\n", "the key")
        expect(not can_log_in(server, "admin", "wrong"), "a wrong password is refused")
        expect(initial_admin()[1][6:] not in server.log(), "the log has no hash")
    expect_equal(sum(server.log().count(CREATED) for server in cluster.servers), 1, "creations")
    expect(initial_admin()[1] in succeed(env, first, "config", "get", "initial-admin"), "its value")


@case(timeout=60)
def a_loading_server_requires_a_login(env: Environment) -> None:
    server = start_cluster(env, 1).servers[0]
    succeed(env, server, "snapshot")
    server.terminate()
    server.start()
    seen = set()
    while server.log().count("ready to accept") < 2:
        with contextlib.suppress(ConnectionError):
            seen.add(http_status(server.http_address, "GET", "/metrics"))
    expect(seen <= {401}, "responses during the start", seen)
    expect_equal(http_status(server.http_address, "GET", "/health/live"), 200, "a probe")


@case(timeout=90)
def a_restart_revives_neither_a_password_nor_a_user(env: Environment) -> None:
    server = start_cluster(env, 1).servers[0]
    change_password(env, server)
    restart(server)
    expect(can_log_in(server, "admin", "second"), "the new password")
    expect(not can_log_in(server, "admin", PASSWORD), "the first password is gone")
    expect("initial-admin" not in server.log().split(CREATED)[1].split("\n", 1)[1], "no warning")
    succeed(env, server, "acl", "setuser", "owner", "on", ">own", "~*", "+@all", password="second")
    succeed(env, server, "acl", "deluser", "admin", user="owner", password="own")
    restart(server)
    wait_for_log(server, "does not create the user admin")
    expect_equal(succeed(env, server, "acl", "users", user="owner", password="own").count("admin"),
                 0, "deleted users")
    expect_equal(served_anonymously(server), [], "requests without a login")


@case(timeout=90)
def restore_and_recover_keep_the_changed_password(env: Environment) -> None:
    server = start_cluster(env, 1).servers[0]
    change_password(env, server)
    backup = os.path.join(env.folder, "one.backup")
    succeed(env, server, "backup", backup, password="second")
    server.terminate()
    expect_equal(env.run("recover", "--yes", server.data).returncode, 0, "recover")
    for is_restored in (False, True):
        if is_restored:
            server.terminate()
            shutil.rmtree(server.data)
            done = env.run("restore", backup, "--data-dir", server.data, "--bind", server.address)
            expect_equal(done.returncode, 0, done)
        restart(server)
        succeed(env, server, "put", "key", "value", password="second")
        expect(not can_log_in(server, "admin", PASSWORD), "the first password is gone")
        expect_equal(served_anonymously(server), [], "requests without a login")


@case(timeout=120)
def a_joining_server_gives_no_data_before_it_has_the_users(env: Environment) -> None:
    cluster = start_cluster(env, 1)
    first = cluster.servers[0]
    change_password(env, first)
    succeed(env, first, "put", "key", "value", password="second")
    for number, options in ((2, initial_admin()), (3, [])):
        joiner = env.joiner(cluster, number, *options)
        check = served_anonymously if options else data_served_anonymously
        add_etcd_port(env, joiner)
        joiner.start()
        wait_for_log(joiner, "serving clients")
        expect_equal(check(joiner), [], "before it is added")
        expect(not can_log_in(joiner, "admin", PASSWORD), "the outdated password is refused")
        succeed(env, first, "member", "add", f"{number}={joiner.address}", password="second")
        while not can_log_in(joiner, "admin", "second"):
            expect_equal(check(joiner), [], "while it catches up")
        expect_equal(served_anonymously(joiner), [], "as a member")
        expect(not can_log_in(joiner, "admin", PASSWORD), "the first password stays gone")
        with resp.Connection(joiner.client_address) as admin:
            admin.ask("AUTH", "admin", "second")
            expect_equal(admin.ask("SET", "key", "forwarded"), b"OK", "a forwarded write")


@case(timeout=120)
def a_server_that_receives_a_snapshot_goes_by_the_users_of_the_leader(env: Environment) -> None:
    cluster = start_cluster(env, 1, "--snapshot-rate", "1M", "--segment-size", "4M")
    first = cluster.servers[0]
    change_password(env, first)
    with resp.Connection(first.client_address) as admin:
        admin.ask("AUTH", "admin", "second")
        for _ in range(2):  # The log reaches back to the older snapshot.
            for number in range(300):
                admin.ask("SET", f"key{number}", os.urandom(100_000))
            succeed(env, first, "snapshot", password="second")
    joiners = [env.joiner(cluster, 2), env.joiner(cluster, 3, *initial_admin())]
    add_etcd_port(env, *joiners)
    for joiner in joiners:
        joiner.start()
        client(env, first, "--timeout", "1s", "member", "add", f"{joiner.id}={joiner.address}",
               password="second")
        wait_for_log(joiner, "is sending a snapshot")
        wait_until(lambda joiner=joiner: metrics_status(joiner, "admin:second") == 200
                   and metrics_status(joiner) == 401, WAIT_S, "the leader's users apply")
        expect_equal(metrics_status(joiner, "admin:" + PASSWORD), 401, "the outdated password")
        expect_equal(served_anonymously(joiner), [], "requests without a login")
        expect(b" yes " in client(env, joiner, "status", password="second").stdout, "the status")
        expect("ready to accept" not in joiner.log(), "the server was still catching up")
    succeed(env, first, "acl", "setuser", "admin", "resetpass", ">third", password="second")
    succeed(env, first, "config", "set", "snapshot-rate", "1G", password="third")
    for joiner in joiners:
        wait_for_log(joiner, "ready to accept")
        expect(can_log_in(joiner, "admin", "third"), "the current password")
        expect(not can_log_in(joiner, "admin", "second"), "the previous password is gone")


@case(timeout=120)
def a_wiped_server_is_replaced_automatically(env: Environment) -> None:
    cluster = start_cluster(env, 3, "--replace-lost")
    first, _, third = cluster.servers
    change_password(env, first)
    third.kill()
    shutil.rmtree(third.data)
    third.start()
    wait_for_log(third, "serving clients", 2)
    expect(not can_log_in(third, "admin", PASSWORD), "the outdated password is refused")
    wait_until(lambda: can_log_in(third, "admin", "second"), 2 * WAIT_S, "the server is back")
    expect(not can_log_in(third, "admin", PASSWORD), "the first password stays gone")
    expect_equal(served_anonymously(third), [], "requests without a login")


@case(timeout=60)
def an_existing_cluster_gets_the_administrator_only_without_users(env: Environment) -> None:
    plain, with_users = (env.cluster(1).servers[0] for _ in range(2))
    add_etcd_port(env, plain)
    restart(plain)
    expect_equal(len(served_anonymously(plain)), 14, "requests that an open server serves")
    succeed(env, plain, "put", "key", "value", user="")
    restart(plain, *initial_admin())
    expect_equal(succeed(env, plain, "get", "key"), "value\n", "the key")
    expect_equal(served_anonymously(plain), [], "requests without a login")

    succeed(env, with_users, "acl", "setuser", "app", user="")
    restart(with_users, *initial_admin())
    wait_for_log(with_users, "initial-admin has no effect")
    expect(not can_log_in(with_users, "admin", PASSWORD), "there is no administrator")
    succeed(env, with_users, "put", "key", "value", user="")


@case()
def wrong_values_are_refused_without_being_shown(env: Environment) -> None:
    digest = initial_admin()[1][6:]
    data = os.path.join(env.folder, "data")
    for options, message in (
            (["--initial-admin", "hunter2"], "expected NAME:HASH"),
            (["--initial-admin", "admin:hunter2"], "SHA-256"),
            (["--initial-admin", "admin:" + digest[1:]], "SHA-256"),
            (["--initial-admin", ":" + digest], "user name"),
            (["--initial-admin", "an admin:" + digest], "user name"),
            (initial_admin(name="default"), "must not be `default`"),
            (initial_admin() + ["--requirepass", "hunter2"], "cannot be used with --requirepass")):
        done = env.run("server", "--bind", f"127.0.0.1:{env.ports.take()}", "--data-dir", data,
                       *options)
        expect(done.returncode != 0 and message.encode() in done.stderr, message, done)
        expect(b"hunter2" not in done.stderr and not os.path.exists(data), "side effects", done)
    done = env.run("server", "--bind", f"127.0.0.1:{env.ports.take()}", "--data-dir", data,
                   *initial_admin(), environment={"KVAPP_REQUIREPASS": "hunter2"})
    expect(done.returncode == 2 and b"hunter2" not in done.stderr, "the environment", done)
    path = os.path.join(env.folder, "kvapp.conf")
    for line, status in (("", 0), ("requirepass = hunter2\n", 1)):
        with open(path, "w", encoding="ascii") as file:
            file.write(f"data-dir = {data}\ninitial-admin = admin:{digest}\n{line}")
        expect_equal(env.run("config", "check", path).returncode, status, "config check")


run()
