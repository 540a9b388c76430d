"""The names for which a server answers HTTP requests, and IPv6 at all its ports."""

import http.client
import json
import os
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from certificates import Authority
from cluster import CLIENT_OFFSET, HOST, HTTP_OFFSET, Environment
from tap import Skip, case, expect, expect_equal, run, wait_until


def ask(host: str, port: int, path: str, name: str = "", body: str | None = None) -> tuple:
    """Returns the status and the text of the response; status 0 if there is none."""
    connection = http.client.HTTPConnection(host, port, timeout=10)
    try:
        connection.request("GET" if body is None else "POST", path, body,
                           {"Host": name} if name else {})
        response = connection.getresponse()
        return response.status, response.read().decode()
    except OSError as error:
        return 0, str(error)
    finally:
        connection.close()


def need_ipv6() -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError as error:
        raise Skip("this machine has no IPv6") from error


def ask_redis(host: str, port: int, *words: str):
    with socket.create_connection((host, port), 10) as connection:
        connection.sendall(resp.encode(*words) + resp.encode("QUIT"))
        return resp.parse(connection.makefile("rb").read())[0]


@case()
def both_http_ports_answer_for_the_names_in_the_certificate_and_the_options(env: Environment):
    authority = Authority(env.folder)
    certificate = authority.sign("server", "DNS:store.example,DNS:*.pods.example")
    server, etcd_port = env.lone_server([]), env.ports.take()
    server.arguments = [
        "--bind", "kv-0.members.shop.svc:8080", "--listen", server.address, "--data-dir",
        server.data, "--io", env.io, "--etcd-port", str(etcd_port), "--tls", "allow", "--tls-cert",
        certificate, "--tls-ca", authority.path,
        "--http-names", "LB.example., *.zone.example,kv.shop.svc.cluster.local,*.all.shop.svc"]
    server.start()
    wait_until(lambda: ask(HOST, etcd_port, "/readyz")[0] == 200, 20, "a ready server")
    known = ("store.example", "STORE.example.:443", "a.pods.example", "lb.example:80",
             "a.zone.example", "a.b.zone.example", "kv.shop.svc", "kv.shop.svc.cluster.local",
             "kv-0.members.shop.svc.cluster.local.", "a.all.shop.svc.cluster.local", "[fd00::7]")
    unknown = ("example", "pods.example", "a.b.pods.example", "zone.example", "azone.example",
               "lb.example.other", "lb.example.cluster.local", "kv.shop.svc.other.example",
               "kv-1.members.shop.svc.cluster.local", "kv-0.members.shop.svc.other.example")
    for name in known + unknown:
        expect_equal([ask(HOST, server.port + HTTP_OFFSET, "/metrics", name)[0],
                      ask(HOST, etcd_port, "/version", name)[0],
                      ask(HOST, etcd_port, "/v3/kv/range", name, '{"key": "YQ=="}')[0]],
                     [200 if name in known else 421] * 3, name)


@case()
def http_names_takes_a_star_and_refuses_what_is_no_name(env: Environment):
    server = env.cluster(size=1, arguments=["--http-names", "fd00::7,[fd00::8],*"]).servers[0]
    expect_equal(ask(HOST, server.port + HTTP_OFFSET, "/status", "any.example")[0], 200)
    for names in ("a.example:80", "[::1]:80", "http://a.example", "a*.example", "*.", "a" * 300,
                  "abc," * 1100):
        done = env.run("server", "--data-dir", server.data, "--http-names", names)
        expect(done.returncode != 0 and b"--http-names takes" in done.stderr, names, done.stderr)


@case()
def a_server_at_all_addresses_serves_both_families(env: Environment):
    need_ipv6()
    server, etcd_port = env.lone_server([]), env.ports.take()
    where = ["--bind", server.address, "--listen", "[::]:%d" % server.port, "--http-host", "[::]"]
    server.arguments = where + ["--data-dir", server.data, "--io", env.io, "--etcd-port",
                                str(etcd_port), "--protected-mode", "no"] + env.threads
    done = env.run("server", "--probe", "live", *where)
    expect(b"no server is reachable at [::]:" in done.stderr, "the error", done.stderr)
    server.start()
    wait_until(lambda: env.run("server", "--probe", "ready", *where).returncode == 0, 20, "ready")
    for host, shown in ((HOST, HOST), ("::1", "[::1]")):
        expect_equal(ask(host, server.port + HTTP_OFFSET, "/health/live")[0], 200, host)
        expect_equal(ask(host, etcd_port, "/version")[0], 200, host)
        info = ask_redis(host, server.port + CLIENT_OFFSET, "CLIENT", "INFO").decode()
        expect(" addr=%s:" % shown in info, "the client's address", info)


@case(timeout=60)
def a_cluster_works_with_ipv6_addresses_alone(env: Environment):
    need_ipv6()
    servers = [env.lone_server([]) for _ in range(2)]
    etcd_ports = [env.ports.take() for _ in servers]
    members = ["[::1]:%d" % server.port for server in servers]
    cluster = ["--cluster", ",".join(members)]
    certs = os.path.join(env.folder, "certs")
    done = env.run("cert", *cluster, "--names", "[fd00::7],fd00::8", "--dir", certs)
    expect_equal(done.returncode, 0, "the status of kvapp cert, with %r" % done.stderr)
    trust = ["--tls-ca", certs + "/ca.pem"]
    for server, member, etcd_port in zip(servers, members, etcd_ports):
        server.arguments = cluster + trust + [
            "--bind", member, "--data-dir", server.data, "--io", env.io, "--etcd-port",
            str(etcd_port), "--tls", "allow", "--tls-cert", certs + "/server-__1.pem",
            "--tls-key", certs + "/server-__1-key.pem", "--redis-writes", "moved"]
        server.start()
    client = ["client", *cluster, *trust]
    wait_until(lambda: env.run(*client, "put", "a", "b").returncode == 0, 30, "a write")
    for server, member, etcd_port in zip(servers, members, etcd_ports):
        for page in (["ready"], ["live", "--http-port", "0"]):
            wait_until(lambda words=("--bind", member, "--probe", *page):
                       env.run("server", *words).returncode == 0, 10, "the probe")
        expect_equal(ask_redis("::1", server.port + CLIENT_OFFSET, "GET", "a"), b"b")
        expect_equal(ask_redis("::1", server.port + CLIENT_OFFSET, "CLUSTER", "SLOTS")[0][2][0],
                     b"::1", "the host for Redis clients")
        listed = json.loads(ask("::1", etcd_port, "/v3/cluster/member/list", body="{}")[1])
        expect_equal([one["clientURLs"] for one in listed["members"]],
                     [["http://[::1]:%d" % port] for port in etcd_ports], "the URLs for etcd")
    ports = [server.port + CLIENT_OFFSET for server in servers]
    moved = [b"MOVED 15495 ::1:%d" % port for port in ports]
    wait_until(lambda: any(ask_redis("::1", port, "SET", "a", "b") in moved for port in ports),
               10, "a redirection without brackets")


if __name__ == "__main__":
    run()
