"""
Separate hosts for the manual's procedures: each is a network namespace with a home directory, and
the test is the administrator's machine. Only scp and ssh are replaced.
"""

import contextlib
import http.client
import json
import os
import re
import shlex
import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from urllib.parse import urlsplit

import resp
from cluster import ELECTIONS, REPORTS, SMALL_SEGMENTS, Environment, Server, environment_of
from manual import commands_of
from namespaces import need_namespaces
from tap import expect, expect_equal, wait_until
from workstation import start_and_wait

HOSTS = [f"db{number}" for number in range(1, 7)]
ALIASES = {"db4": "new", "db5": "old hosted"}  # The manual has Redis and etcd on these.
WAIT_S = 60
START = "kvapp server --config kvapp.conf"
HEALTHY = r"(Shards [\d-]+: OK, the shard|OK, the cluster) serves reads and writes\n"
PROTECTIONS = " --tls-clients required --audit audit.log --etcd-port 2379 --http-host 0.0.0.0"
SCP = '#!/bin/sh\nexec cp -pR "$2" "$HOSTS/${3%%:*}/${3#*:}"\n'
SSH = '#!/bin/sh\ncd "$HOSTS/$1" && exec ip netns exec "$@"\n'
# `Server` runs its binary with the word "server" and the arguments.
ON_HOST = '#!/bin/sh\ncd "{home}" && exec ip netns exec {host} "{binary}" "$@"\n'


def run_ip(words: str) -> None:
    subprocess.run(["ip", *words.split()], check=True)


def write_script(path: Path, text: str) -> None:
    path.write_text(text, encoding="utf-8")
    path.chmod(0o755)


@contextlib.contextmanager
def network(folder: Path, hosts: Sequence[str] = tuple(HOSTS)) -> Iterator[None]:
    """Connects the hosts to a bridge, and gives them names."""
    need_namespaces()
    names = "".join(f"10.77.0.{number} {host} {ALIASES.get(host, '')}\n"
                    for number, host in enumerate(hosts, 1))
    (folder / "hosts.txt").write_text("127.0.0.1 localhost\n" + names, encoding="ascii")
    subprocess.run(["mount", "-t", "tmpfs", "none", "/run"], check=True)
    subprocess.run(["mount", "--bind", folder / "hosts.txt", "/etc/hosts"], check=True)
    run_ip("link add site address 02:00:00:00:00:01 type bridge")
    run_ip("address add 10.77.0.254/24 dev site")
    run_ip("link set site up")
    for number, host in enumerate(hosts, 1):
        run_ip(f"netns add {host}")
        run_ip(f"link add {host} type veth peer name eth0 netns {host}")
        run_ip(f"link set {host} master site up")
        run_ip(f"-n {host} address add 10.77.0.{number}/24 dev eth0")
        run_ip(f"-n {host} link set eth0 up")
        run_ip(f"-n {host} link set lo up")
    try:
        yield
    finally:
        for link in [*hosts, "site"]:
            run_ip(f"link delete {link}")
        subprocess.run(["umount", "--lazy", "/etc/hosts", "/run"], check=True)


class Shell:
    """A terminal with a new home directory. PATH does not have kvapp yet."""

    def __init__(self, env: Environment) -> None:
        self.env, self.root = env, Path(env.folder)
        (self.root / "home").mkdir()
        self.variables = environment_of(HOME=str(self.root / "home"), KVAPP_TIMEOUT="30s",
                                        DISPLAY="", WAYLAND_DISPLAY="")  # Opens no browser.
        del self.variables["XDG_CONFIG_HOME"]

    def attempt(self, command: str, where: Path | None = None) -> tuple[int, str]:
        done = subprocess.run(["bash", "-o", "pipefail", "-ec", command], text=True, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, timeout=WAIT_S,
                              stderr=subprocess.STDOUT, env=self.variables,
                              cwd=where or self.root / "home")
        expect(not REPORTS.search(done.stdout), "a sanitizer's report", done.stdout)
        return done.returncode, done.stdout

    def paste(self, command: str, where: Path | None = None) -> str:
        status, output = self.attempt(command, where)
        expect(status == 0, f"exit status {status}", command, output)
        return output


class Site(Shell):
    """
    The hosts, and the administrator's terminal. `init` replaces the manual's first step, and
    `more_steps` follow the start of the servers.
    """

    def __init__(self, env: Environment, options: str, init: str,
                 more_steps: Sequence[str] = (), hosts: Sequence[str] = tuple(HOSTS)) -> None:
        super().__init__(env)
        self.directory = self.root / "home/.config/kvapp"
        self.servers: dict[str, Server] = {}
        self.copied: list[str] = []  # the hosts that have got a file, and have not started since
        for name in ["bin", *hosts]:
            (self.root / name).mkdir()
        (self.root / "bin/kvapp").symlink_to(env.binary)
        write_script(self.root / "bin/scp", SCP)
        write_script(self.root / "bin/ssh", SSH)
        self.variables.update(PATH=f"{self.root}/bin:{os.environ['PATH']}", HOSTS=str(self.root))
        usual, *steps, user = commands_of("DEPLOYING.md", "Starting a cluster")
        expect_equal([step.split()[0] for step in steps], ["ssh"] * 3 + ["kvapp"], "the steps")
        options += " " + shlex.join(["--io", env.io] + env.threads + ELECTIONS + SMALL_SEGMENTS)
        self.expect_printed(steps + [user], self.paste(f"{init or usual} {options}"))
        for step in [*steps, *more_steps]:
            self.paste(step)
        self.login = self.paste(user)

    def expect_printed(self, commands: list[str], output: str) -> None:
        """The manual and kvapp's own instructions agree."""
        for command in commands:
            expect("    " + command.replace("~", str(self.root / "home")) + "\n" in output,
                   "the instructions", command, output)

    def paste(self, command: str, where: Path | None = None) -> str:
        """A `kvapp server` command runs on the hosts that have just got their files."""
        if command.startswith("kvapp server "):
            while self.copied:
                self.start(self.copied.pop(0), command)
            return ""
        if found := re.match(r"scp .* (\w+):|ssh (\w+) kvapp join", command):
            self.copied = list(dict.fromkeys([*self.copied, found[1] or found[2]]))
        return super().paste(command, where)

    def join(self, output: str) -> list[str]:
        """Enrolls and starts the machines that a command has printed. Returns their hosts."""
        commands = re.findall(r"^    (ssh (\w+) kvapp join .*)", output, re.MULTILINE)
        for command, _ in commands:
            self.paste(command)
        self.paste(START)
        return [host for _, host in commands]

    def start(self, host: str, command: str = START) -> None:
        write_script(self.root / "bin" / host,
                     ON_HOST.format(home=self.root / host, host=host, binary=self.env.binary))
        server = Server(str(self.root / "bin" / host), len(self.env.servers) + 1, 8080,
                        self.env.folder, shlex.split(command)[2:])
        self.env.servers.append(server)
        start_and_wait(server)
        self.servers[host] = server

    def install(self, output: str) -> None:
        """Follows the instructions that give every running machine a new key."""
        commands = re.findall(r"^    (ssh (\w+) .*)", output, re.MULTILINE)
        expect_equal([host for _, host in commands], self.running(), "hosts in the instructions")
        for command, _ in commands:
            self.paste(command)
        self.wait_for_authorities()

    def wait_for_authorities(self) -> None:
        count = len(set((self.directory / "certs/ca.pem").read_bytes().split(b"-----BEGIN")[1:]))
        wait_until(lambda: self.attempt("kvapp client --timeout 2s kv.trusted")[1].count("(key ")
                   == count, WAIT_S, "all servers trust the CAs in ca.pem")

    def wait_for_health(self) -> None:
        def is_healthy() -> bool:
            status, output = self.attempt("kvapp client --timeout 2s health")
            return status == 0 and bool(re.fullmatch(HEALTHY, output))
        wait_until(is_healthy, WAIT_S, "health reports no problem")

    def running(self) -> list[str]:
        return [host for host, server in self.servers.items() if server.running]

    def members(self) -> list[dict[str, int]]:
        return list(json.loads(self.paste("kvapp client --json member list"))["members"])

    def wait_for_voters(self, ids: list[int]) -> None:
        wait_until(lambda: [(one["id"], one["voter"], one["connected"]) for one in self.members()]
                   == [(number, True, True) for number in ids], WAIT_S, f"the voters are {ids}")

    def tls(self, user: str = "") -> ssl.SSLContext:
        certificates = self.directory / "certs"
        context = ssl.create_default_context(cafile=certificates / "ca.pem")
        if user:
            context.load_cert_chain(certificates / f"client-{user}.pem",
                                    certificates / f"client-{user}-key.pem")
        return context

    def url(self) -> tuple[str, str]:
        """The user and password in the URL that `user add` has printed."""
        url = urlsplit(re.findall(r"^    (rediss://\S+)$", self.login, re.MULTILINE)[0])
        expect(url.hostname in HOSTS and url.port == 9080, "the URL", url)
        return url.username or "", url.password or ""


@contextlib.contextmanager
def site_of(env: Environment, options: str = "", init: str = "",
            more_steps: Sequence[str] = ()) -> Iterator[Site]:
    with network(Path(env.folder)):
        yield Site(env, options, init, more_steps)
        for server in env.servers:
            if server.running:
                expect_equal(server.terminate(WAIT_S), 0, "exit status")


def redis_reply(host: str, port: int, tls: ssl.SSLContext | None) -> str:
    try:
        with resp.Connection(f"{host}:{port}", WAIT_S, tls=tls) as connection:
            return str(connection.ask("GET", "planet"))
    except (OSError, resp.Closed, resp.Malformed):
        return "closed"


def http_status(host: str, port: int, path: str, tls: ssl.SSLContext | None) -> str:
    connection = (http.client.HTTPSConnection(host, port, timeout=WAIT_S, context=tls) if tls else
                  http.client.HTTPConnection(host, port, timeout=WAIT_S))
    with contextlib.closing(connection):
        try:
            connection.request(*(("POST", path, '{"key": "aw=="}') if "v3" in path else
                                 ("GET", path)))
            return str(connection.getresponse().status)
        except (OSError, http.client.HTTPException):
            return "closed"


def peer_accepts(host: str, tls: ssl.SSLContext) -> bool:
    """Whether the members' port keeps a TLS connection open."""
    try:
        with socket.create_connection((host, 8080), WAIT_S) as plain, \
                tls.wrap_socket(plain, server_hostname=host) as connection:
            connection.sendall(b"\0")
            return connection.recv(1) != b""
    except TimeoutError:
        return True
    except OSError:
        return False


def refusals(site: Site, host: str) -> dict[str, str]:
    """What each port tells clients without TLS, without a certificate, and without a login."""
    site.paste("kvapp cert --dir ~/.config/kvapp/certs --user stranger")
    found = {}
    for name, tls in (("plaintext", None), ("no certificate", site.tls()),
                      ("no login", site.tls("stranger"))):
        found[f"9080, {name}"] = redis_reply(host, 9080, tls)
        for port, path in ((2379, "/v3/kv/range"), (10080, "/metrics"), (11080, "/cluster")):
            found[f"{port}, {name}"] = http_status(host, port, path, tls)
        expect(tls is None or not peer_accepts(host, tls), "the members' port", host, name)
    trust = "--tls-ca ~/.config/kvapp/certs/ca.pem"
    stranger = "~/.config/kvapp/certs/client-stranger"
    for name, options in (("plaintext", ""), ("no certificate", trust),
                          ("no login", f"{trust} --tls-cert {stranger}.pem "
                                       f"--tls-key {stranger}-key.pem")):
        found[f"native, {name}"] = "exit %d" % site.attempt(
            f"kvapp client --config /dev/null --cluster {host}:8080 --timeout 1s {options} "
            "--reads stale get planet")[0]
    served = {port: reply for port, reply in found.items()
              if not re.search(r"^(closed|4\d\d|exit 3)$|NOAUTH|requires TLS", reply)}
    expect_equal(served, {}, f"what {host} serves to strangers")
    return found


class Load:
    """Writes at every host, through one lasting connection and through new ones."""

    def __init__(self, site: Site, tls: ssl.SSLContext) -> None:
        self.tls = tls
        self.count = 0
        self.errors: list[str] = []
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(host,)) for host in site.running()]
        for thread in self.threads:
            thread.start()
        site.env.load.append(self)

    def write(self, connection: resp.Connection) -> None:
        expect_equal(connection.ask("SET", connection.address, "v"), b"OK", "a write")
        self.count += 1

    def work(self, host: str) -> None:
        try:
            with resp.Connection(f"{host}:9080", WAIT_S, tls=self.tls) as lasting:
                while not self.stopping.wait(0.05):
                    self.write(lasting)
                    with resp.Connection(f"{host}:9080", WAIT_S, tls=self.tls) as fresh:
                        self.write(fresh)
        except (OSError, AssertionError, resp.Closed, resp.NoAnswer) as error:
            self.errors.append(f"{host}: {error!r}")

    def stop_quietly(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def finish(self) -> None:
        count = self.count
        wait_until(lambda: self.count > count + 20 or self.errors, WAIT_S, "writes continue")
        self.stop_quietly()
        expect_equal(self.errors, [], "failed requests")


def certificate_of(site: Site, host: str) -> bytes:
    with resp.Connection(f"{host}:9080", WAIT_S, tls=site.tls("app")) as connection:
        return bytes(connection.socket.getpeercert(True))


def wait_for_new_certificates(site: Site, old: dict[str, bytes]) -> None:
    """`old` has the earlier certificate of each host."""
    wait_until(lambda: all(certificate_of(site, host) != old[host] for host in old), WAIT_S,
               "all hosts serve new certificates")
