"""A server that may lack a change of the users holds commands, in every protocol."""

import os
import sys
import time
import urllib.error
import urllib.request
from base64 import b64encode

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import HOST, Cluster, Environment, Server
from tap import case, expect, expect_equal, run, wait_until

import etcd

OLD_RULES = "cannot confirm that its users and permissions are current"
SLOW_ELECTIONS = ["--election-timeout-min", "4500", "--election-timeout-max", "6500"]


def login(server: Server, name: str) -> resp.Connection:
    connection = resp.Connection(server.client_address, timeout=20)
    expect_equal(connection.ask("AUTH", name, "secret"), b"OK", name)
    return connection


def add_users(server: Server) -> None:
    for name, rules in ("admin", "+@all"), ("bob", "+@all"), ("app", "+@all -@admin"):
        expect_equal(resp.ask(server.client_address, "ACL", "SETUSER", name, "on", ">secret", "~*",
                              "&*", *rules.split()), b"OK")


def as_user(env: Environment, server: Server, name: str, line: str) -> str:
    done = env.run("client", "--cluster", server.address, "--user", name, "--timeout", "1s",
                   *line.split(), environment={"KVAPP_PASSWORD": "secret"})
    return str((done.stdout + done.stderr).decode())


def http_status(port: int, path: str) -> int:
    request = urllib.request.Request(f"http://{HOST}:{port}{path}", headers={
        "Authorization": "Basic " + b64encode(b"bob:secret").decode()})
    try:
        with urllib.request.urlopen(request, timeout=20) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        return error.code


def stop_others(cluster: Cluster, server: Server) -> None:
    for other in cluster.running:
        if other is not server:
            other.kill()


@case(timeout=120)
def a_server_that_missed_a_change_can_only_be_diagnosed(env: Environment) -> None:
    cluster, port = env.cluster(), env.ports.take()
    leader, missing = cluster.wait_leader(), cluster.followers()[0]
    add_users(leader)
    resp.ask(leader.client_address, "SET", "k", "private")
    etcd.ctl(leader.client_address, "put", "k", "private")
    cluster.wait_equal()
    missing.terminate()
    expect_equal(resp.ask(leader.client_address, "ACL", "DELUSER", "bob", "app"), 2)
    stop_others(cluster, missing)
    missing.start("--http-port", str(port))
    wait_until(lambda: missing.log().count("serving clients") == 2, 20, "the restart")
    wait_until(lambda: "follower" in (said := as_user(env, missing, "admin", "status"))
               or "candidate" in said, 20, "the status")
    wait_until(lambda: OLD_RULES.encode() in resp.ask(missing.client_address, "AUTH", "app",
                                                      "secret"), 20, "an application's login")
    for line in ("PUBLISH news 1", "SUBSCRIBE news", "MONITOR", "CLIENT LIST", "CLIENT PAUSE 1",
                 "CONFIG GET *", "CONFIG SET slowlog-max-len 1", "SLOWLOG GET", "SHUTDOWN", "SYNC"):
        with login(missing, "bob") as bob:
            reply = bob.ask(*line.split())
            expect(isinstance(reply, resp.Error) and OLD_RULES.encode() in reply, line, reply)
    for line in "--reads stale get k", "--reads stale acl list":
        said = as_user(env, missing, "bob", line)
        expect(OLD_RULES in said, line, said)
    serializable = ("--command-timeout", "1s", "get", "k", "--consistency", "s")
    expect("private" not in etcd.ctl_error(missing.client_address, *serializable), "etcd")
    expect_equal((http_status(port, "/activity"), http_status(port, "/metrics")), (503, 200))
    with login(missing, "admin") as admin, login(missing, "bob") as bob:
        expect(admin.ask("PING") == b"PONG" and b"role:" in admin.ask("INFO"), "PING and INFO")
        expect("leader" in as_user(env, missing, "admin", "health"), "health")
        leader.start()
        expect(bob.is_closed(20), "the withdrawn login ends")
        wait_until(lambda: admin.ask("SLOWLOG", "RESET") == b"OK", 20, "commands run again")
    expect("private" in as_user(env, missing, "admin", "--reads stale get k"), "a stale read")


@case(timeout=90)
def a_lagging_follower_neither_publishes_nor_delivers_by_old_rules(env: Environment) -> None:
    cluster = env.cluster(arguments=SLOW_ELECTIONS)
    leader = cluster.wait_leader()
    lagging, other = cluster.followers()
    add_users(leader)
    with login(lagging, "app") as publisher, login(lagging, "app") as subscriber, \
            login(lagging, "bob") as monitor, login(lagging, "admin") as admin:
        subscriber.ask("SUBSCRIBE", "news")
        expect_equal(publisher.ask("PUBLISH", "news", "allowed"), 1)
        expect_equal(subscriber.receive()[2], b"allowed")
        monitor.ask("MONITOR")
        # The leader replies one second after the commit, and followers learn of it after two.
        expect_equal(resp.ask(leader.client_address, "CONFIG", "SET", "network-delay", 2000), b"OK")
        expect_equal(resp.ask(leader.client_address, "ACL", "DELUSER", "app", "bob"), 2)
        publisher.send(resp.encode("PUBLISH", "news", "forbidden"))
        admin.ask("ECHO", "forbidden")
        other_side = resp.Connection(other.client_address)
        other_side.send(resp.encode("PUBLISH", "news", "forbidden"))
        for connection in publisher, subscriber, monitor:
            try:
                reply = connection.receive()
            except resp.Closed:
                continue
            expect(isinstance(reply, resp.Error), "a withdrawn user is served", reply)
        other_side.close()


@case(timeout=90)
def a_short_outage_only_delays_commands(env: Environment) -> None:
    cluster = env.cluster()
    add_users(cluster.wait_leader())
    server = cluster.followers()[0]
    others = [one for one in cluster.servers if one is not server]
    with login(server, "app") as publisher, login(server, "app") as subscriber:
        subscriber.ask("SUBSCRIBE", "news")
        publisher.pipeline([("MULTI",), ("PUBLISH", "news", "late")])
        for other in others:
            other.pause()
        time.sleep(1.2)  # The lease expires.
        publisher.send(resp.encode("EXEC"))
        expect(publisher.is_silent(), "the command waits")
        for other in others:
            other.resume()
        expect_equal((publisher.receive(), subscriber.receive()[2]), ([1], b"late"))


@case(timeout=60)
def a_cluster_without_users_serves_stale_reads_without_a_quorum(env: Environment) -> None:
    cluster = env.cluster()
    server = cluster.wait_leader()
    resp.ask(server.client_address, "SET", "k", "public")
    stop_others(cluster, server)
    time.sleep(1.5)  # A lease would expire.
    expect_equal(resp.ask(server.client_address, "PUBLISH", "news", 1), 0)
    expect("public" in as_user(env, server, "default", "--reads stale get k"), "a stale read")


if __name__ == "__main__":
    run()
