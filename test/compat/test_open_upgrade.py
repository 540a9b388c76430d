"""The upgrade of a 0.8 cluster on a network, with and without a password."""

import concurrent.futures
import contextlib
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import released  # puts test/lib into the path

import doors
import resp
from cluster import Environment, Server, environment_of
from doors import Target, run_on, start
from hosts import ON_HOST, WAIT_S, network, write_script
from namespaces import enter_namespaces
from tap import Skip, expect, expect_equal, run, wait_until

RELEASE = "834378b9"
HOSTS = ("db1", "db2", "db3")
CLUSTER = "db1:8080,db2:8080,db3:8080"
PASSWORD = "a-long-password"


def file_of(env: Environment, host: str) -> Path:
    return Path(env.folder, host + ".conf")


def start_old(env: Environment, release: str, host: str, lines: str) -> Server:
    try:
        old = released.build(release)
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    file_of(env, host).write_text(f"bind = {host}:8080\nhttp-host = 0.0.0.0\n"
                                  f"data-dir = {env.folder}/{host}/data\n{lines}\n", "utf-8")
    return start(env, host, "--config", str(file_of(env, host)), binary=old)


def start_cluster(env: Environment, release: str) -> list[Server]:
    servers = [start_old(env, release, host, f"cluster = {CLUSTER}") for host in HOSTS]
    await_ready(*servers)
    return servers


def await_ready(*servers: Server, count: int = 1) -> None:
    wait_until(lambda: all(server.log().count("ready to accept") == count for server in servers),
               WAIT_S, "the servers are ready")


def install(env: Environment, server: Server) -> None:
    write_script(Path(server.binary), ON_HOST.format(home=Path(env.folder, server.host),
                                                     host=server.host, binary=env.binary))


def upgrade(env: Environment, server: Server, **variables: str) -> None:
    count = server.log().count("ready to accept")
    install(env, server)
    server.terminate()
    server.start(environment=variables)
    await_ready(server, count=count + 1)


def kvapp(env: Environment, *words: str, cluster: str = CLUSTER, **variables: str) -> None:
    done = env.run("client", "--cluster", cluster, "--timeout", "30s", *words, timeout=WAIT_S,
                   environment=variables)
    expect(done.returncode == 0, "a command", done)


@contextlib.contextmanager
def systemd(env: Environment) -> Iterator[tuple[dict[str, str], list[str]]]:
    """Gives the variables for a server, and a list that has its notifications afterwards."""
    heard: list[str] = []
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"{env.folder}/notify")
        yield {"NOTIFY_SOCKET": manager.getsockname()}, heard
        with contextlib.suppress(BlockingIOError):
            while True:
                heard.append(manager.recv(4096, socket.MSG_DONTWAIT).decode())


@contextlib.contextmanager
def new_clients(binary: str) -> Iterator[None]:
    """Meanwhile, clients keep connecting to the first server that they reach. None may fail."""
    is_over = threading.Event()

    def write() -> None:
        while not is_over.is_set():
            subprocess.run([binary, "client", "--cluster", CLUSTER, "incr", "n"], check=True,
                           stdout=subprocess.DEVNULL, env=environment_of(KVAPP_TIMEOUT="30s"))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            is_over.set()
        writer.result()


def is_ready(path: str) -> bool:
    try:
        return doors.fetch(Target(), 10080, path)[0] == 200
    except OSError:
        return False


@released.case_with_binary(RELEASE, timeout=120)
def an_open_cluster_stops_its_upgrade_at_the_first_server(env: Environment, release: str) -> None:
    with network(Path(env.folder)):
        servers = start_cluster(env, release)
        first = servers[0]
        install(env, first)
        done = run_on(first, "config", "check", str(file_of(env, "db1")))
        expect(done.returncode == 1 and "protected-mode = no" in done.stderr, "config check", done)

        def has_stopped() -> bool:
            expect(not is_ready("/health/ready") and not is_ready("/health/voter"), "no readiness")
            return not first.running

        # The image's password would lock the clients out of the other servers, too.
        Path(env.folder, "password").write_text(PASSWORD, encoding="ascii")
        first.terminate()
        with systemd(env) as (variables, heard), new_clients(released.build(release)):
            first.start("--initial-password-file", f"{env.folder}/password", environment=variables)
            first.expected_end = True
            wait_until(has_stopped, WAIT_S, "the upgraded server stops")
        expect(first.process.returncode == 1 and "protected-mode = no" in first.log(), "the remedy")
        expect(not any("READY=1" in lines for lines in heard), "systemd heard", heard)
        kvapp(env, "put", "a", "b")
        for host in HOSTS[1:]:
            with resp.Connection(f"{host}:9080", WAIT_S) as connection:
                expect_equal(connection.ask("GET", "a"), b"b", f"a read at {host}")

        for server in servers:
            upgrade(env, server, KVAPP_PROTECTED_MODE="no")
            kvapp(env, "put", "a", server.host)


@released.case_with_binary(RELEASE, timeout=120)
def any_user_without_a_password_stops_the_upgrade(env: Environment, release: str) -> None:
    with network(Path(env.folder)):
        first = start_cluster(env, release)[0]
        kvapp(env, "acl", "setuser", "guest", "on", "nopass", "~*", "+@read")
        kvapp(env, "acl", "setuser", "default", ">" + PASSWORD)
        install(env, first)
        first.terminate()
        first.start()
        first.expected_end = True
        expect_equal(first.process.wait(WAIT_S), 1, "exit status")
        expect("the user guest has no password" in first.log(), "the cause")
        kvapp(env, "acl", "setuser", "guest", ">" + PASSWORD, KVAPP_PASSWORD=PASSWORD)
        first.start()
        await_ready(first, count=2)


@released.case_with_binary(RELEASE, timeout=120)
def a_cluster_with_a_password_but_without_tls_is_upgraded(env: Environment, release: str) -> None:
    with network(Path(env.folder)):
        servers = start_cluster(env, release)
        kvapp(env, "acl", "setuser", "default", ">" + PASSWORD)
        for server in servers:
            install(env, server)
            done = run_on(server, "config", "check", str(file_of(env, server.host)))
            expect_equal((done.returncode, done.stderr), (0, ""), "config check")
            upgrade(env, server)
            kvapp(env, "put", "a", server.host, KVAPP_PASSWORD=PASSWORD)
        expect("protected mode" in doors.greet(Target(), doors.JOIN, 99), "a stranger is refused")


@released.case_with_binary(RELEASE, timeout=120)
def shards_of_both_versions_link_without_tls(env: Environment, release: str) -> None:
    with network(Path(env.folder)):
        servers = [start_old(env, release, host, f"shard = {shard}\nrequirepass = {PASSWORD}")
                   for shard, host in enumerate(HOSTS[:2])]
        login = {"cluster": "db1:8080/db2:8080", "KVAPP_PASSWORD": PASSWORD}
        kvapp(env, "shard", "assemble", **login)
        await_ready(*servers)
        for server in servers:
            upgrade(env, server)
            kvapp(env, "acl", "setuser", server.host, **login)  # Every shard must copy the user.


@released.case_with_binary(RELEASE, timeout=120)
def a_single_open_server_runs_but_is_not_ready(env: Environment, release: str) -> None:
    with network(Path(env.folder)):
        server = start_old(env, release, "db1", "listen = 0.0.0.0:8080")
        await_ready(server)
        install(env, server)
        server.terminate()
        with systemd(env) as (variables, heard):
            server.start(environment=variables)
            wait_until(lambda: "not ready: protected mode" in server.log(), WAIT_S, "the reason")
        expect("protected-mode = no" in heard[-1] and "READY=1" not in str(heard), "systemd", heard)
        run_on(server, "client", "acl", "setuser", "default", ">" + PASSWORD)
        await_ready(server, count=2)


if __name__ == "__main__":
    enter_namespaces()
    run()
