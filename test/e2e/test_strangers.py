"""Protected mode: each way to start a server against every port and protocol (lib/doors.py)."""

import os
import runpy
import ssl
import sys
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import doors
import native
import resp
from certificates import Authority
from cluster import Environment, Server
from doors import ALL_PORTS, Login, Target, run_on, start
from hosts import WAIT_S, network, run_ip
from namespaces import enter_namespaces
from tap import case, expect, expect_equal, run, wait_until

ROOT = Path(__file__).resolve().parents[2]
HOSTS = ("db1", "db2", "db3")
CLUSTER = "db1:8080,db2:8080,db3:8080"
ADMIN = Login("default", "a-long-password")
LOGIN = {"KVAPP_PASSWORD": ADMIN.password, "KVAPP_TIMEOUT": "30s"}


def await_line(server: Server, text: str) -> Server:
    wait_until(lambda: text in server.log(), WAIT_S, text)
    return server


def start_open(env: Environment, *words: str, host: str = "db1") -> Server:
    return await_line(start(env, host, *words, **ALL_PORTS), "serving clients")


def start_cluster(env: Environment, *words: str) -> list[Server]:
    servers = [start(env, host, "--bind", f"{host}:8080", "--cluster", CLUSTER, *words, **ALL_PORTS)
               for host in HOSTS]
    return [await_line(server, "serving clients") for server in servers]


# ---- the ways to start ----

def without_options(env: Environment) -> Target:
    await_line(start(env, "db1"), "ready to accept")
    return Target(is_reachable=False)


def with_the_file_of_the_debian_package(env: Environment) -> Target:
    file = Path(env.folder, "kvapp.conf")
    file.write_bytes(env.run("config", "example").stdout)  # debian/rules only sets data-dir.
    await_line(start(env, "db1", "--config", str(file)), "ready to accept")
    return Target(is_reachable=False)


def with_bind(env: Environment) -> Target:
    start_open(env, "--bind", "db1:8080")
    return Target()


def with_listen(env: Environment) -> Target:
    server = start_open(env, "--listen", "0.0.0.0:8080")
    expect_equal(run_on(server, "client", "put", "a", "b").stdout, "OK\n", "a write on loopback")
    await_line(server, "not ready: protected mode")
    for path in "/health/ready", "/health/voter":
        status, text = doors.fetch(Target(), 10080, path)
        expect(status == 503 and "protected-mode = no" in text, path, status, text)
    return Target()


def as_a_cluster(env: Environment) -> Target:
    start_cluster(env)
    return Target()


def as_a_cluster_with_a_password(env: Environment) -> Target:
    start_cluster(env, "--requirepass", ADMIN.password)
    return Target(ADMIN)


def with_init(env: Environment) -> Target:
    directory = Path(env.folder, "admin")
    expect_equal(env.run("init", "db1", "--dir", str(directory)).returncode, 0, "status of init")
    start(env, "db1", "--config", str(directory / "server-1.conf"), **ALL_PORTS)
    done = env.run("client", "--config", str(directory / "admin.conf"), "--timeout", "30s", "put",
                   "a", "b", timeout=WAIT_S)
    expect(done.returncode == 0, "the first command", done)
    text = (directory / "admin.conf").read_text(encoding="utf-8")
    password = text.split("\npassword = ")[1].split()[0]
    return Target(Login("admin", password), directory / "certs/ca.pem")


def image_variables(env: Environment, host: str) -> dict[str, str]:
    volume = Path(env.folder, host, "data")
    volume.mkdir(parents=True)
    config = runpy.run_path(str(ROOT / "deploy/image.py"))["CONFIG"]
    expect_equal(config["Entrypoint"] + config["Cmd"], ["kvapp", "server"], "the image's command")
    return ALL_PORTS | dict(one.replace("=/data", f"={volume}").split("=", 1)
                            for one in config["Env"] if one.startswith("KVAPP_"))


def as_the_image(env: Environment) -> Target:
    variables = image_variables(env, "db1")
    server = await_line(start(env, "db1", **variables), "ready to accept")
    password = run_on(server, "config", "password", **variables).stdout.strip()
    expect("`kvapp config password`" in server.log() and password not in server.log(), "the log")
    server.terminate()
    server.start(environment=variables)
    expect_equal(run_on(server, "client", "--timeout", "30s", "put", "a", "b", **variables).stdout,
                 "OK\n", "a write in the container")
    return Target(Login("default", password))


def as_a_cluster_of_images(env: Environment) -> Target:
    variables = {host: image_variables(env, host) for host in HOSTS}
    servers = [start(env, host, "--cluster", CLUSTER, "--node-id", host[-1], **variables[host])
               for host in HOSTS]
    for server in servers:
        await_line(server, "ready to accept")
    password = run_on(servers[0], "config", "password", **variables["db1"]).stdout.strip()
    return Target(Login("default", password))


def add_case(way: Callable[[Environment], Target]) -> None:
    def attempt(env: Environment) -> None:
        with network(Path(env.folder)):
            doors.check(env, way(env))
    attempt.__name__ = "no_stranger_gets_in_" + way.__name__
    case(timeout=60)(attempt)


for one_way in (without_options, with_the_file_of_the_debian_package, with_bind, with_listen,
                as_a_cluster, as_a_cluster_with_a_password, with_init, as_the_image,
                as_a_cluster_of_images):
    add_case(one_way)


# ---- the option ----

@case(timeout=60)
def protected_mode_is_turned_off_and_on_while_the_server_runs(env: Environment) -> None:
    with network(Path(env.folder)):
        server = start_open(env, "--listen", "0.0.0.0:8080")
        run_on(server, "client", "put", doors.KEY, "v")
        run_on(server, "client", "config", "set", "protected-mode", "no")
        await_line(server, "ready to accept")
        doors.expect_doors(Target(), Login(), doors.ADMIN | {"peer that joins"}, set(doors.DOORS))
        with resp.Connection("db1:9080", WAIT_S) as subscriber:
            subscriber.ask("SUBSCRIBE", "news")
            run_on(server, "client", "config", "set", "protected-mode", "yes")
            expect_equal(subscriber.socket.recv(1), b"", "what the subscriber receives")
        doors.expect_remedy(Target(), Login())
        expect_equal(doors.fetch(Target(), 10080, "/health/ready")[0], 200, "it stays ready")


@case(timeout=60)
def a_denied_login_does_not_count_once_the_user_has_a_password(env: Environment) -> None:
    with network(Path(env.folder)):
        server = start_open(env, "--bind", "db1:8080", "--requirepass", ADMIN.password)
        await_line(server, "ready to accept")
        doors.redis(Target(), ADMIN, "ACL", "SETUSER", "guest", "on", "nopass", "~*", "+@all")
        with resp.Connection("db1:9080", WAIT_S) as stranger:
            expect_equal(stranger.ask("AUTH", "guest", "x").code, "DENIED")
            doors.redis(Target(), ADMIN, "ACL", "SETUSER", "guest", ">its-password")
            expect_equal(stranger.ask("GET", "a").code, "NOAUTH")


@case(timeout=60)
def a_certificate_logs_in_a_user_without_a_password(env: Environment) -> None:
    authority = Authority(env.folder)
    with network(Path(env.folder)):
        server = start_open(env, "--bind", "db1:8080", "--requirepass", ADMIN.password, "--tls-ca",
                            authority.path, "--tls-cert", authority.sign("db1", names="DNS:db1"),
                            "--tls-clients", "optional")
        await_line(server, "ready to accept")
        target = Target(ADMIN, Path(authority.path))
        doors.redis(target, ADMIN, "ACL", "SETUSER", "app", "on", "nopass", "~*", "+@all")
        expect_equal(doors.redis(target, Login("app", "x"), "GET", "a").code, "DENIED")
        tls = ssl.create_default_context(cafile=authority.path)
        tls.load_cert_chain(authority.sign("app", purposes="clientAuth"))
        with resp.Connection("db1:9080", WAIT_S, tls=tls) as connection:
            expect_equal([connection.ask("SET", "a", "b"), connection.ask("AUTH", "app", "x"),
                          connection.ask("GET", "a")], [b"OK", b"OK", b"b"])


# ---- the peer port ----

def administer(env: Environment, *words: str) -> str:
    done = env.run("client", "--cluster", CLUSTER, *words, environment=LOGIN, timeout=WAIT_S)
    expect(done.returncode == 0, "a command", done)
    return str(done.stdout.decode())


def members(login: Login) -> list[native.Member]:
    request = native.admin_request(2, native.ADMIN_LIST)
    return list(native.decode_admin(doors.ask_native(Target(), login, request)[1]).members)


@case(timeout=60)
def a_server_gets_the_data_only_after_it_was_added(env: Environment) -> None:
    with network(Path(env.folder)):
        start_cluster(env, "--requirepass", ADMIN.password)
        administer(env, "put", "a", doors.SECRET)
        joiner = start(env, "db4", "--node-id", "4", "--bind", "db4:8080", "--join", "db2:8080")
        impostor = start(env, "db5", "--bind", "db3:8080", "--listen", "0.0.0.0:8080", "--cluster",
                         CLUSTER, "--replace-lost")
        await_line(joiner, "protected mode: 10.77.0.4 is not the address of a member")
        await_line(impostor, "protected mode: 10.77.0.5 is not the address of a member")
        expect_equal([member.id for member in members(ADMIN)], [1, 2, 3], "members")
        administer(env, "member", "add", "4=db4:8080")
        await_line(joiner, "ready to accept")
        administer(env, "member", "remove", "4")
        joiner.expected_end = True
        await_line(joiner, "was removed from the cluster")


@case(timeout=60)
def a_member_is_known_by_its_incarnation_which_applications_do_not_see(env: Environment) -> None:
    with network(Path(env.folder)):
        third = start_cluster(env, "--requirepass", ADMIN.password)[2]
        await_line(third, "ready to accept")
        administer(env, "acl", "setuser", "app", "on", ">its-password", "~*", "+@read")
        wait_until(lambda: doors.redis(Target(), ADMIN, "ACL", "GETUSER", "app"), WAIT_S, "a user")
        expect_equal({member.incarnation for member in members(Login("app", "its-password"))}, {1})
        expect_equal(len({member.incarnation for member in members(ADMIN)}), 3, "incarnations")
        third.terminate()
        run_ip("-n db3 address add 10.77.0.33/24 dev eth0")  # as if it were behind NAT
        run_ip("-n db3 route replace 10.77.0.0/24 dev eth0 src 10.77.0.33")
        third.start()
        wait_until(lambda: third.log().count("ready to accept") == 2, WAIT_S, "it is ready again")


@case(timeout=60)
def shards_without_tls_link_and_split(env: Environment) -> None:
    with network(Path(env.folder)):
        password = ("--requirepass", ADMIN.password)
        for shard in 0, 1:
            start(env, HOSTS[shard], "--bind", f"{HOSTS[shard]}:8080", "--shard", str(shard),
                  *password)
        words = ("client", "--cluster", "db1:8080/db2:8080", "shard")
        done = env.run(*words, "assemble", environment=LOGIN, timeout=WAIT_S)
        expect(done.returncode == 0, "shard assemble", done)
        third = start(env, "db3", "--bind", "db3:8080", "--cluster", "db3:8080", "--shard", "2",
                      "--replace-lost", "--founding", "manual", *password)
        done = env.run(*words, "split", "0", "db3:8080", "--yes", environment=LOGIN, timeout=WAIT_S)
        expect(done.returncode == 0, "shard split", done)
        await_line(third, "ready to accept")
        wait_until(lambda: doors.redis(Target(), ADMIN, "ACL", "SETUSER", "a") == b"OK", WAIT_S,
                   "all shards copy a user")
        expect("protected mode" in doors.link(Target(), Login()), "a stranger's link is refused")


# ---- CAs ----

@case(timeout=60)
def the_system_trust_store_vouches_for_nobody(env: Environment) -> None:
    authority = Authority(env.folder)
    system = {"SSL_CERT_FILE": authority.path}
    own = ["--tls-cert", authority.sign("server")]
    for words in (["--tls-clients", "optional"], ["--node-id", "1", "--cluster", CLUSTER],
                  ["--node-id", "2", "--bind", "127.0.0.1:1", "--join", "127.0.0.1:2"]):
        done = env.run("server", *own, *words, environment=system)
        expect(done.returncode == 2 and b"needs --tls-ca" in done.stderr, "the refusal", done)
    cluster = env.cluster(1, arguments=own, start=False)
    cluster.servers[0].start(environment=system)
    await_line(cluster.servers[0], "ready to accept")
    done = env.client(cluster, "--tls-ca", authority.path, "config", "set", "tls-clients",
                      "optional")
    expect(b"needs --tls-ca" in done.stdout + done.stderr, "the refusal at run time", done)
    joiner = env.joiner(cluster, 2, *own, "--tls-ca", authority.path)
    joiner.start()
    await_line(joiner, "has no --tls-ca")


if __name__ == "__main__":
    enter_namespaces()
    run()
