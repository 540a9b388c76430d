"""A restarted server never goes back in time, whichever protocol its clients speak."""

import base64
import http.client
import os
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import native
import resp
from cluster import Cluster, Environment, Server
from rpc import Client, error_of
from tap import case, expect, expect_equal, run, wait_until

import etcd

SERIALIZABLE = {"key": b"k", "serializable": True}


def redis(server: Server, *words: str, password: str | None = None) -> object:
    """Returns the reply, or the code of the first error."""
    with resp.Connection(server.client_address) as connection:
        reply = None if password is None else connection.ask("AUTH", password)
        reply = reply if isinstance(reply, resp.Error) else connection.ask(*words)
        return reply.split()[0].decode() if isinstance(reply, resp.Error) else reply


def stale_read(server: Server, password: str | None = None) -> bytes | int:
    """Returns the value, or the status of the error."""
    with native.Connection(server.client_address, 10) as connection:
        if password is not None:
            connection.send(native.login_request(9, b"default", password.encode()))
            if (status := connection.receive().status) != 0:
                return status
        reply = connection.ask(native.command(native.GET, key=b"k"), native.STALE)
        return reply.data if reply.status == 0 else reply.status


def page(server: Server, path: str, password: str | None = None) -> int:
    login = base64.b64encode(b"default:" + (password or "").encode()).decode()
    connection = http.client.HTTPConnection(server.http_address, timeout=10)
    try:
        connection.request("GET", path,
                           headers={"Authorization": "Basic " + login} if password else {})
        return connection.getresponse().status
    finally:
        connection.close()


def gateway(server: Server, path: str, request: dict, token: str = "") -> dict | str:
    """Returns the response, or the text of the error."""
    status, response = etcd.try_post(server, path, request,
                                     {"Authorization": token} if token else {})
    return response if status == 200 else response["message"]


def shell(env: Environment, server: Server, password: str, *words: str) -> str:
    done = env.run("client", "--cluster", server.address, *words,
                   environment={"KVAPP_PASSWORD": password})
    return (done.stdout + done.stderr).decode()


def write(server: Server, value: bytes) -> None:
    expect_equal(redis(server, "SET", "k", value.decode()), b"OK")
    etcd.post(server, "kv/put", {"key": b"k", "value": value})


def closed_after_a_snapshot(env: Environment) -> tuple[Cluster, Server, str]:
    """Returns a stopped cluster, a server whose snapshot has an old value and no users, and a token
    of etcd. The password of `default` was "old", and is "new" now."""
    cluster = etcd.cluster(env)
    server = cluster.followers()[0]
    write(server, b"first")
    cluster.wait_settled()
    expect_equal(env.run("client", "--cluster", server.address, "snapshot").returncode, 0)
    write(server, b"second")
    root = {"name": "root", "password": "secret"}
    etcd.post(server, "auth/user/add", root)
    etcd.post(server, "auth/user/grant", {"user": "root", "role": "root"})
    expect_equal(redis(server, "ACL", "SETUSER", "default", "resetpass", ">old"), b"OK")
    token = etcd.post(server, "auth/authenticate", {"name": "default", "password": "old"})["token"]
    etcd.post(server, "auth/enable", {}, {"Authorization": token})
    token = etcd.post(server, "auth/authenticate", root)["token"]
    expect_equal(redis(server, "ACL", "SETUSER", "default", "resetpass", ">new", password="old"),
                 b"OK")
    expect_equal(stale_read(server, "new"), b"second")
    cluster.stop()
    return cluster, server, token


def start_alone(server: Server) -> None:
    def answers() -> bool:
        try:
            return redis(server, "PING") is not None
        except (OSError, resp.Closed):
            return False
    server.start()
    wait_until(answers, 10, "it serves")


def forget_boot(server: Server) -> None:
    """Makes the crash record that of an earlier boot, whose hash it begins with."""
    path = os.path.join(server.data, "CRASHES")
    with open(path, "r+b") as file:
        file.write(bytes(8))


def expect_all(checks: dict[str, tuple]) -> None:
    """Makes the requests at the same time, since each may wait for a leader for some seconds."""
    with ThreadPoolExecutor(len(checks)) as pool:
        found = {name: pool.submit(request) for name, (request, _) in checks.items()}
        expect_equal({name: future.result() for name, future in found.items()},
                     {name: wanted for name, (_, wanted) in checks.items()})


@case(timeout=60)
def a_server_that_restarts_alone_has_the_keys_and_users_that_it_had(env: Environment) -> None:
    _, server, token = closed_after_a_snapshot(env)
    start_alone(server)
    no_user = "etcdserver: user name is empty"
    expect_all({
        "stale read": (lambda: stale_read(server), native.LOGIN),
        "stale read with a login": (lambda: stale_read(server, "new"), native.NO_LEADER),
        "SUBSCRIBE": (lambda: redis(server, "SUBSCRIBE", "c"), "NOAUTH"),
        "CONFIG": (lambda: redis(server, "CONFIG", "GET", "port"), "NOAUTH"),
        "INFO": (lambda: redis(server, "INFO"), "NOAUTH"),
        "AUTH": (lambda: redis(server, "PING", password="new"), b"PONG"),
        "gateway": (lambda: gateway(server, "kv/range", SERIALIZABLE), no_user),
        "gRPC": (lambda: error_of(Client(server).call, "KV/Range", {1: b"k", 7: True}),
                 ("INVALID_ARGUMENT", no_user)),
        "pages": (lambda: [page(server, path) for path in ("/activity", "/metrics")], [503, 401]),
        "pages with a login": (
            lambda: [page(server, path, "new") for path in ("/activity", "/metrics")], [503, 200]),
        "a serializable read": (lambda: gateway(server, "kv/range", SERIALIZABLE, token),
                                "etcdserver: request timed out"),
    })
    expect_equal(gateway(server, "maintenance/status", {}, token)["header"]["revision"], "3",
                 "the revision of Status, after two writes")
    expect("no leader" in shell(env, server, "new", "health"), "health names the problem")
    expect_equal(redis(server, "PING", password="old"), "WRONGPASS")
    expect_equal(stale_read(server, "old"), native.LOGIN)
    expect_equal(page(server, "/metrics", "old"), 401)


@case(timeout=60)
def after_a_power_loss_a_server_can_only_be_diagnosed_until_it_has_a_leader(
        env: Environment) -> None:
    cluster, server, token = closed_after_a_snapshot(env)
    forget_boot(server)
    start_alone(server)
    timed_out = "etcdserver: request timed out"
    expect_all({
        "stale read": (lambda: stale_read(server), native.NO_LEADER),
        "stale read with a login": (lambda: stale_read(server, "new"), native.NO_LEADER),
        "AUTH": (lambda: redis(server, "PING", password="new"), "CLUSTERDOWN"),
        "SUBSCRIBE": (lambda: redis(server, "SUBSCRIBE", "c"), "CLUSTERDOWN"),
        "tracking": (lambda: redis(server, "CLIENT", "TRACKING", "ON", "BCAST"), "CLUSTERDOWN"),
        "SHUTDOWN": (lambda: redis(server, "SHUTDOWN"), "CLUSTERDOWN"),
        "Range": (lambda: gateway(server, "kv/range", SERIALIZABLE, token), timed_out),
        "Txn": (lambda: gateway(server, "kv/txn", {"success": [{"request_range": SERIALIZABLE}]},
                                token), timed_out),
        "Status": (lambda: error_of(Client(server).call, "Maintenance/Status", {}),
                   ("UNAVAILABLE", timed_out)),
        "keys on a page": (lambda: page(server, "/activity", "new"), 503),
        "metrics": (lambda: [page(server, "/metrics", word) for word in (None, "new")], [401, 200]),
        "health": (lambda: "no leader" in shell(env, server, "new", "health"), True),
    })
    with native.Connection(server.client_address, 10) as old, \
            native.Connection(server.client_address, 10) as new:
        for connection, password in (old, b"old"), (new, b"new"):
            connection.send(native.login_request(9, b"default", password))
            expect_equal(connection.receive().data, b"", "the name of a login that is not checked")
        next(other for other in cluster.servers if other is not server).start()
        wait_until(lambda: stale_read(server, "new") == b"second", 15, "it serves again")
        expect_equal(new.ask(native.command(native.GET, key=b"k"), native.STALE).data, b"second")
        expect_equal(old.receive_raw(), b"", "the connection with the old password is closed")


@case(timeout=60)
def without_its_crash_record_a_server_shows_nothing_of_its_snapshot(env: Environment) -> None:
    _, server, _ = closed_after_a_snapshot(env)
    os.remove(os.path.join(server.data, "CRASHES"))
    start_alone(server)
    expect_all({
        "stale read": (lambda: stale_read(server), native.NO_LEADER),
        "Range": (lambda: gateway(server, "kv/range", SERIALIZABLE),
                  "etcdserver: request timed out"),
        "etcd's probes": (lambda: [etcd.get(server, path + "/serializable_read")[0]
                                   for path in ("/livez", "/readyz")], [200, 503]),
        "AUTH": (lambda: redis(server, "PING", password="old"), "CLUSTERDOWN"),
        "PUBLISH": (lambda: redis(server, "PUBLISH", "c", "m"), "CLUSTERDOWN"),
        "MONITOR": (lambda: redis(server, "MONITOR"), "CLUSTERDOWN"),
        "keys on a page": (lambda: page(server, "/activity"), 503),
        "health": (lambda: "no leader" in shell(env, server, "new", "health"), True),
    })


def is_closed_before_it_reads(connection: resp.Connection) -> bool:
    try:
        expect(isinstance(connection.ask("DBSIZE"), resp.Error), "it reads with an old password")
    except (OSError, resp.Closed):
        return True
    return False


@case(timeout=60)
def a_login_without_a_leader_ends_if_its_password_had_been_changed(env: Environment) -> None:
    cluster = env.cluster()
    leader, server = cluster.wait_settled(), cluster.followers()[0]
    expect_equal(redis(leader, "ACL", "SETUSER", "app", "on", ">old", ">kept", "+@all"), b"OK")
    cluster.wait_equal()
    server.terminate()
    expect_equal(redis(leader, "ACL", "SETUSER", "app", "<old"), b"OK")
    cluster.stop()
    start_alone(server)
    with resp.Connection(server.client_address) as old, \
            resp.Connection(server.client_address) as kept:
        expect_equal([old.ask("AUTH", "app", "old"), kept.ask("AUTH", "app", "kept")], [b"OK"] * 2)
        leader.start()
        wait_until(lambda: is_closed_before_it_reads(old), 15, "the old password ends")
        expect_equal(kept.ask("DBSIZE"), 0)
        expect_equal(kept.ask("ACL", "SETUSER", "app", "resetpass", ">next"), b"OK")
        expect_equal(kept.ask("DBSIZE"), 0, "as in Redis, a later change ends no connection")


run()
