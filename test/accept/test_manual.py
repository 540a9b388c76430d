"""
The programs of docs/REDIS-CLIENTS.md work with the real libraries, on a cluster from `kvapp init`:
while the first server is down, and when the leader is killed. Only their addresses are replaced.

Each program increments a key once a second, and prints the result or an error. manual/ has such
programs for libraries that the page only names. StackExchange.Redis comes only from NuGet, so it is
not run.
"""
# packages: node java maven

import json
import os
import queue
import shlex
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))

import libraries
import npm
import resp
from cluster import Environment, Server, die_with_parent
from manual import commands_of, program_of, with_addresses
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until
from workstation import Terminal, client_address

PAGE = "REDIS-CLIENTS.md"
START_S = 60  # Until a program has started and counts.
PATIENCE_S = 20  # Until it counts again after a kill.
BUILD_S = 1200
JEDIS = "redis.clients:jedis:8.0.2"
REDIS_RS = ['redis = { version = "=1.8.5", features = ["tokio-comp", "cluster-async", '
            '"sentinel"] }', 'tokio = { version = "1", features = ["full"] }']

Build = Callable[[Environment, str], list[str]]  # Returns the command that runs a program.
Client = Callable[..., str]  # Returns the output of `kvapp client` with these words.


def python(env: Environment, text: str) -> list[str]:
    return list(libraries.python(env, text, "redis==8.2.1"))


def node(env: Environment, text: str) -> list[str]:
    """ioredis has the version that test/redis/clients names."""
    path = npm.packages(env, HERE.parent / "redis/clients")
    return ["env", "NODE_PATH=" + path, "node", "--eval", text]


def golang(env: Environment, text: str) -> list[str]:
    return list(libraries.golang(env, text, "github.com/redis/go-redis/v9@v9.24.0"))


def lettuce(env: Environment, text: str) -> list[str]:
    return list(libraries.java(env, text, "io.lettuce:lettuce-core:7.9.0.RELEASE"))


def jedis(env: Environment, text: str) -> list[str]:
    words = libraries.java(env, text, JEDIS)
    for line in commands_of(PAGE, "Jedis"):
        subprocess.run(shlex.split(line), cwd=env.folder, check=True, capture_output=True)
    return list(words)


class Program:
    """Runs in the test's directory until the case ends."""

    def __init__(self, env: Environment, words: list[str], password: str = "") -> None:
        self.errors = Path(env.folder, "errors")
        variables = os.environ | {"REDIS_PASSWORD": password, "PYTHONUNBUFFERED": "1"}
        with self.errors.open("wb") as errors:
            self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                            stderr=errors, cwd=env.folder, env=variables, text=True,
                                            preexec_fn=die_with_parent)
        self.lines: queue.Queue[str | None] = queue.Queue()
        threading.Thread(target=self.listen, daemon=True).start()
        env.load.append(self)

    def listen(self) -> None:
        for line in self.process.stdout or ():
            self.lines.put(line.strip())
        self.lines.put(None)

    def next_line(self, timeout: float = PATIENCE_S) -> str:
        try:
            line = self.lines.get(timeout=timeout)
        except queue.Empty:
            line = None
        expect(line is not None, "the program prints nothing:", self.errors.read_bytes()[-2000:])
        return line or ""

    def stop_quietly(self) -> None:
        self.process.kill()
        self.process.wait()


def check_counts(client: Client, program: Program, when: str, patience: int = PATIENCE_S) -> None:
    """After any errors, the program counts on from a value that is written only now."""
    began, errors = time.monotonic(), 0
    start = int(client("incrby", "counter", "1000").split()[-1])
    while not (line := program.next_line(patience)).isdigit() or int(line) <= start:
        errors += not line.isdigit()
        expect(time.monotonic() - began < patience, f"{when}: the program does not count", line)
    print(f"# {when}: {time.monotonic() - began:.1f} s, {errors} errors")
    while not (following := program.next_line()).isdigit():  # Some libraries print their logs.
        expect(time.monotonic() - began < patience, f"{when}: errors continue", following)
    expect_equal(int(following), int(line) + 1, "the next count")


def let_lead(client: Client, server: Server) -> None:
    def leads() -> bool:
        client("leader", "transfer", str(server.id))
        return bool(json.loads(client("--json", "member", "list")).get("leader") == server.id)
    wait_until(leads, PATIENCE_S, f"server {server.id} leads")


def check_fails_over(servers: list[Server], client: Client, start: Callable[[], Program]) -> None:
    servers[0].kill()
    client("put", "planet", "mars")  # Waits for a leader.
    program = start()
    check_counts(client, program, "start without the first server", START_S)
    servers[0].start("--data-dir", servers[0].data)
    for leader in servers:
        let_lead(client, leader)
        check_counts(client, program, f"server {leader.id} leads")
        leader.kill()
        check_counts(client, program, f"server {leader.id} is killed")
        leader.start("--data-dir", leader.data)


def client_of(env: Environment, **variables: str) -> Client:
    return lambda *words: str(env.run("client", *words, timeout=START_S, environment=variables)
                              .stdout.decode())


def check_page(env: Environment, heading: str, build: Build) -> None:
    terminal = Terminal(env)
    addresses = list(map(client_address, terminal.init(3)))
    login = json.loads(terminal.run("client", "--json", "user", "add", "app"))
    shutil.copy(terminal.directory / "certs/ca.pem", env.folder)
    servers = list(terminal.servers.values())
    words = build(env, with_addresses(program_of(PAGE, heading), addresses))
    check_fails_over(servers, client_of(env, **terminal.variables),
                     lambda: Program(env, words, login["password"]))


def other_program(name: str, addresses: list[str]) -> str:
    return with_addresses((HERE / "manual" / name).read_text(encoding="utf-8"), addresses)


def check_other(env: Environment, name: str, build: Build) -> None:
    cluster = env.cluster()
    words = build(env, other_program(name, cluster.client_addresses))
    check_fails_over(cluster.servers, client_of(env, KVAPP_CLUSTER=cluster.text),
                     lambda: Program(env, words))


@case(timeout=BUILD_S)
def the_python_program_fails_over(env: Environment) -> None:
    check_page(env, "Python", python)


@case(timeout=BUILD_S)
def the_node_program_fails_over(env: Environment) -> None:
    check_page(env, "Node.js", node)


@case(timeout=BUILD_S)
def the_go_program_fails_over(env: Environment) -> None:
    check_page(env, "Go", golang)


@case(timeout=BUILD_S)
def the_java_program_fails_over(env: Environment) -> None:
    check_page(env, "Java", lettuce)


@case(timeout=BUILD_S)
def the_jedis_program_fails_over(env: Environment) -> None:
    check_page(env, "Jedis", jedis)


def check_printed(env: Environment, client: Client) -> None:
    for name, build in ("python", python), ("node", node), ("go", golang), ("java", lettuce):
        login = json.loads(client("--json", "user", "add", name, "--example", name))
        program = Program(env, build(env, login["example"]), login["password"])
        check_counts(client, program, name, START_S)
        program.stop_quietly()


@case(timeout=BUILD_S)
def printed_programs_present_a_client_certificate(env: Environment) -> None:
    terminal = Terminal(env, 'a "quoted\\" directory')
    terminal.init(1, "--tls-clients", "required")
    check_printed(env, client_of(env, **terminal.variables))


@case(timeout=BUILD_S)
def printed_programs_connect_without_tls(env: Environment) -> None:
    check_printed(env, client_of(env, KVAPP_CLUSTER=env.cluster(size=1).text))


@case(timeout=BUILD_S)
def printed_programs_use_a_cluster_client_with_shards(env: Environment) -> None:
    certificates = Path(env.folder, "certs")
    expect_equal(env.run("cert", "--dir", str(certificates)).returncode, 0, "kvapp cert")
    authority, own = str(certificates / "ca.pem"), str(certificates / "server-127.0.0.1")
    shards = Shards(env, 3, arguments=["--tls-ca", authority, "--tls-cert", own + ".pem",
                                       "--tls-key", own + "-key.pem"])
    shards.login = ["--tls-ca", authority]
    shards.start()
    check_printed(env, client_of(env, KVAPP_CLUSTER=shards.text, KVAPP_TLS_CA=authority))


@case(timeout=BUILD_S)
def glide_fails_over(env: Environment) -> None:
    check_other(env, "glide.py.in",
                lambda env, text: libraries.python(env, text, "valkey-glide-sync==2.7.0"))


@case(timeout=BUILD_S)
def redis_rs_fails_over(env: Environment) -> None:
    check_other(env, "cluster.rs.in", lambda env, text: libraries.rust(env, text, REDIS_RS))


@case(timeout=BUILD_S)
def redis_rs_fails_over_with_sentinel(env: Environment) -> None:
    check_other(env, "sentinel.rs.in", lambda env, text: libraries.rust(env, text, REDIS_RS))


@case(timeout=BUILD_S)
def jedis_uses_its_cache_until_the_key_is_written(env: Environment) -> None:
    cluster = env.cluster()
    text = other_program("Cache.java.in", cluster.client_addresses)
    program = Program(env, libraries.java(env, text, JEDIS))
    for server in cluster.servers:
        value = f"from-{server.id}"
        resp.ask(server.client_address, "SET", "cached", value)
        wait_until(lambda v=value: program.next_line(START_S).startswith(v), START_S, "the value")
        hits = int(program.next_line().split()[1])
        expect_equal(program.next_line(), f"{value} {hits + 1}", "the value and the hits")


run()
