"""
Options that are valid, but cannot mean what their author wants. They stop `config check`, a server
without data and a reload. A server with data stops only if they would expose it.
"""

import os
import shlex
import signal
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment, Server
from tap import case, expect, expect_equal, run, wait_until

# Each row has variables and command-line options, or else lines of a file, and a part of the error.
DOUBTS = [
    ("KVAPP_MAX_MEMORY=100mb", "did you mean KVAPP_MAXMEMORY?"),
    ("kvapp_maxmemory=100mb", "did you mean KVAPP_MAXMEMORY?"),
    ("KVAPP_EVICTION=allkeys-lru", "is not an option"),
    ("KVAPP_APPENDONLY=yes", "Redis directive"),
    ("KVAPP_PORT=6379", "bind port plus 1000"),
    ("KVAPP_REQUIREPASS=", "no password"),
    ("KVAPP_REQUIREPASS_FILE=", "no password"),
    ("KVAPP_AUDIT=", "no audit log"),
    ("KVAPP_CLUSTER=", "cluster of its own"),
    ("""KVAPP_REQUIREPASS='"secret"'""", "enclosed in quotes"),
    ("KVAPP_REQUIREPASS=caf\udce9", "not valid UTF-8"),
    ("requirepass = cafe\u0301", "separate character"),
    ("client-timeout = 300", "300s or 300ms"),
    ("client-timeout = 86400", "86400s or 86400ms"),
    ("script-time-limit = 5", "5s or 5ms"),
    ("--command-time-limit 120", "120s or 120ms"),
    ("etcd-token-ttl = 3600", "3600s or 3600ms"),
    ("etcd-history = 24", "24s or 24ms"),
    ("audit = off", "journal or syslog"),
    ("audit = stdout", "- for standard output"),
    ("audit = FILE", "would be a file name"),
    ("audit = ${LOGS}.json", "used literally"),
    ("audit = -\naudit-keys = all", "* means all"),
    ("audit-keys = user:", "add --audit"),
    ("changes-stream = No", "turn the stream off"),
    ("changes-stream = {{ .Values.stream }}", "placeholder"),
    ("http-names = <your-host>", "placeholder"),
    ("http-host = yes", "--http-port 0"),
    ("http-host = 127.0.0.001", "without leading zeros"),
    ("tls = allow", "nothing is encrypted"),
]
DANGERS = [
    ("KVAPP_REQUIRE_PASS=secret", "did you mean KVAPP_REQUIREPASS?"),
    ("KVAPP_AUTH_TOKEN=secret", "is not an option"),
    ("KVAPP_TLS_CERT_FILE=cert.pem", "use --tls-cert"),
    ("KVAPP_TLS_CERT=", "nothing would be encrypted"),
    ("requirepass = yes", "not a switch"),
    ("requirepass = ${REDIS_PASSWORD}", "placeholder"),
    ("requirepass = $REDIS_PASSWORD", "placeholder"),
    ("KVAPP_REQUIREPASS='$(PASSWORD)'", "placeholder"),
    ("requirepass-file = template", "placeholder"),
    ("--requirepass ''", "would remove the cluster's password"),
]
# These only concern a server that has no data, or does not find it.
OF_NEW_SERVERS = [
    ("KVAPP_PASSWORD=secret", "set KVAPP_REQUIREPASS,"),
    ("KVAPP_PASSWORD_FILE=template", "set KVAPP_REQUIREPASS_FILE,"),
    ("--data-dir Off", "omit the option"),
    ("--data-dir '$DATA/kvapp'", "used literally"),
    ("--data-dir ~nobody-of-this-name/kv", "used literally"),
    ("--data-dir d\u2019ata", "typographic quote"),
    ("--listen 127.0.0.010:8080", "octal"),
    ("--listen *:8080", "use 0.0.0.0:8080"),
]
CORRECT = [
    "KVAPP_REQUIREPASS=secret KVAPP_PASSWORD=secret KVAPP_USER=default KVAPP_TIMEOUT=5",
    "KVAPP_SERVICE_HOST=10.96.0.7 KVAPP_PORT=tcp://10.96.0.7:9080 KVAPP_PORT_9080_TCP_PORT=9080",
    "KVAPP_VERSION=0.9 KVAPP_SOURCE_PASSWORD=old REDIS_PASSWORD=other KVAPP_MEMORY_MAX=",
    "KVAPP_REQUIREPASS= --requirepass secret",
    "KVAPP_CLIENT_TIMEOUT=300 --client-timeout 300s",
    "KVAPP_TLS_CERT= --tls off",
    "client-timeout = 300ms\nscript-time-limit = 500\ncommand-time-limit = 60000\nwatchdog = 0",
    'requirepass = ""\nchanges-stream = ""\nhttp-host = off',
    "requirepass = $\u00e9cret{1}%\nchanges-stream = {app}:changes\naudit = ./off\naudit-keys = *",
]


class Setup:
    """One server, whose options come from a row. It runs in the test's directory."""

    def __init__(self, env: Environment) -> None:
        self.env = env
        self.server: Server = env.lone_server([])
        self.file = Path(env.folder, "kvapp.conf")
        self.variables: dict[str, str] = {}
        os.chdir(env.folder)
        Path("template").write_text("{{ password }}\n", encoding="ascii")

    def use(self, row: str) -> None:
        lines, words = (row, []) if " = " in row else ("", shlex.split(row))
        self.variables = dict(word.split("=", 1) for word in words if "=" in word)
        self.server.arguments = ["--config", str(self.file), *self.env.threads,
                                 *(word for word in words if "=" not in word)]
        self.file.write_text(f"bind = {self.server.address}\ndata-dir = {self.server.data}\n"
                             f"io = {self.env.io}\nsegment-size = 4M\n{lines}\n", encoding="utf-8")

    def check(self) -> Any:
        return self.env.run("config", "check", "--", *self.server.arguments,
                            environment=self.variables)

    def expect_refusal(self, row: str, cause: str) -> None:
        self.use(row)
        started = self.env.run("server", *self.server.arguments, environment=self.variables)
        for done, status in (started, 2), (self.check(), 1):
            said = done.stderr.decode()
            expect(done.returncode == status and cause in said and "secret" not in said, row, done)

    def start(self, row: str) -> str:
        """Returns what the server has logged during this start."""
        self.use(row)
        before = len(self.server.log())
        self.server.start(environment=self.variables)
        wait_until(lambda: not self.server.running or "ready to accept" in self.log(before),
                   30, row)
        expect(self.server.running, row, self.log(before))
        return self.log(before)

    def log(self, start: int) -> str:
        return str(self.server.log()[start:])

    def reload(self, row: str, outcome: str) -> str:
        self.use(row)
        before = len(self.server.log())
        self.server.process.send_signal(signal.SIGHUP)
        wait_until(lambda: outcome in self.log(before), 10, f"{row}: {outcome}")
        return self.log(before)

    def ask(self, *words: str) -> Any:
        return resp.ask(self.server.client_address, *words)


@case()
def options_without_a_file_get_the_note_about_protected_mode(env: Environment) -> None:
    done = env.run("config", "check", "--", "--bind", "0.0.0.0:8080", "--data-dir",
                   env.folder + "/missing")
    expect(done.returncode == 0 and b"protected mode will deny" in done.stderr, "the note", done)


@case(timeout=120)
def a_mistake_stops_the_check_and_a_new_server(env: Environment) -> None:
    setup = Setup(env)
    setup.use("")
    before = sorted(os.listdir())
    for row, cause in DOUBTS + DANGERS + OF_NEW_SERVERS:
        setup.expect_refusal(row, cause)
        if " = " in row:
            done = env.run("config", "check", str(setup.file))
            expect(done.returncode == 1 and f"{setup.file}:".encode() in done.stderr, row, done)
    expect_equal(sorted(os.listdir()), before, "the files after the refusals")


@case(timeout=120)
def correct_options_start_a_new_server(env: Environment) -> None:
    setup = Setup(env)
    for row in CORRECT:
        setup.use(row)
        done = setup.check()
        expect_equal((done.returncode, done.stderr), (0, b""), row)
        setup.start(row)
        setup.server.destroy()


@case(timeout=240)
def a_server_with_data_stops_only_for_a_danger(env: Environment) -> None:
    setup = Setup(env)
    setup.start("")
    setup.server.terminate()
    for row, cause in DANGERS:
        setup.expect_refusal(row, cause)
    expect("KVAPP_PASSWORD" not in setup.start("KVAPP_PASSWORD=secret"), "a client's variable")
    setup.server.terminate()
    for row, cause in DOUBTS + [("KVAPP_REQUIRE_PASS=old --requirepass new", "did you mean")]:
        log = setup.start(row)
        expect(any("WARN" in line and cause in line for line in log.splitlines()), row, log)
        setup.server.terminate()
        expect_equal(setup.check().returncode, 1, "config check of " + row)


@case(timeout=60)
def a_running_server_refuses_only_new_mistakes(env: Environment) -> None:
    setup = Setup(env)
    setup.start("")
    setup.server.terminate()
    old = "client-timeout = 86400"
    setup.start(old)
    for row, cause in DOUBTS + DANGERS:
        if " = " in row and not row.startswith("client-timeout"):
            expect(cause in setup.reload(f"{old}\n{row}", "not reloaded"), row)
    setup.reload(f"priority = 7\n{old}", "priority changes from 1 to 7")
    for name, value in (("script-time-limit", "5"), ("client-timeout", "300"),
                        ("changes-stream", "off"), ("requirepass", "no"), ("requirepass", "${PW}")):
        expect(isinstance(setup.ask("CONFIG", "SET", name, value), resp.Error), name)
        done = env.run("client", "--cluster", setup.server.address, "config", "set", name, value)
        expect_equal(done.returncode, 2, done)
    for name, value in (("script-time-limit", "5s"), ("timeout", "300"), ("changes-stream", "")):
        expect_equal(setup.ask("CONFIG", "SET", name, value), b"OK", name)
    expect_equal(setup.ask("CONFIG", "REWRITE"), b"OK", "saving")
    expect_equal(setup.check().returncode, 0, "config check of the saved file")


@case()
def a_change_that_the_next_start_would_override_is_not_saved(env: Environment) -> None:
    setup = Setup(env)
    setup.start("KVAPP_CLIENTS_MAX=100")
    before = setup.file.read_bytes()
    setup.ask("CONFIG", "SET", "clients-max", "200")
    expect(b"KVAPP_CLIENTS_MAX would override" in setup.ask("CONFIG", "REWRITE"), "the cause")
    expect_equal(setup.file.read_bytes(), before, "the file")
    setup.ask("CONFIG", "SET", "clients-max", "100")
    expect_equal(setup.ask("CONFIG", "REWRITE"), b"OK", "saving the same value")


@case(timeout=60)
def each_shard_of_a_machine_decides_by_its_own_data(env: Environment) -> None:
    setup = Setup(env)
    setup.use("")
    common = f"data-dir = {setup.server.data}\nio = {env.io}\nsegment-size = 4M\n"
    first = f"[shard 0]\nbind = {setup.server.address}\n"
    second = f"[shard 1]\nbind = 127.0.0.1:{env.ports.take()}\n"
    for text, awaited in ((common + first, "serving clients"),
                          (f"{common}client-timeout = 300\n{first}{second}", "with status 2")):
        setup.file.write_text(text, encoding="ascii")
        before = len(setup.server.log())
        setup.server.start()
        for part in awaited, "serving clients":
            wait_until(lambda part=part, start=before: part in setup.log(start), 30, part)
        setup.server.terminate()
    expect_equal(os.listdir(setup.server.data), ["shard-0"], "the data directories")


@case()
def an_empty_file_and_a_readable_secret_are_errors(env: Environment) -> None:
    path = Path(env.folder, "kvapp.conf")
    for text, mode, folder_mode, cause in (
            ("", 0o600, 0o700, b"is empty"), ("# the defaults\n", 0o644, 0o755, b""),
            ("user = a\npassword = b\n", 0o644, 0o755, b"chmod 600"),
            ("user = a\npassword = b\n", 0o600, 0o755, b""),
            ("user = a\npassword = b\n", 0o644, 0o700, b"")):
        path.write_text(text, encoding="ascii")
        path.chmod(mode)
        path.parent.chmod(folder_mode)
        if cause == b"chmod 600" and not all(one.stat().st_mode & 1 for one in path.parents):
            continue  # The temporary directory hides the file.
        done = env.run("config", "check", str(path))
        expect(done.returncode == bool(cause) and cause in done.stderr, text, done)


@case(timeout=60)
def tools_refuse_a_mistake_before_they_act(env: Environment) -> None:
    address = env.cluster(size=1).servers[0].address
    os.chdir(env.folder)
    before = sorted(os.listdir())
    named = f"--cluster {address}"
    for line, cause in ((f"client {named} put k v --ttl 60", "60s or 60ms"),
                        (f"client {named} put k v --timeout 5", "5s or 5ms"),
                        (f"client {named} backup all --every 3600 --keep 24", "3600s or 3600ms"),
                        (f"KVAPP_KLUSTER={address} client put k v", "did you mean KVAPP_CLUSTER?"),
                        ("KVAPP_CLUSTER= client put k v", "default cluster"),
                        ("KVAPP_CONFIG= export keys.rdb", "default cluster"),
                        ("cert --dir '${CERTS}'", "used literally"),
                        ("init db1 --dir new --client-timeout 300", "300s or 300ms"),
                        ("init db1 --dir new --audit-keys a", "add --audit"),
                        ("restore backup --data-dir none", "omit the option"),
                        (f"KVAPP_KLUSTER=a KVAPP_URL=b client {named} put k v --ttl 60000", ""),
                        (f"KVAPP_CONFIG= client {named} put k v --ttl 60ms", "")):
        words = shlex.split(line)
        done = env.run(*(word for word in words if "=" not in word),
                       environment=dict(word.split("=") for word in words if "=" in word))
        expect(done.returncode == 2 * bool(cause) and cause in done.stderr.decode(), line, done)
    expect_equal(sorted(os.listdir()), before, "the files after the refusals")


if __name__ == "__main__":
    run()
