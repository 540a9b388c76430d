"""Runs `kvapp init`, and starts the servers as its output says."""

import json
import re
import shlex
import socket
from pathlib import Path
from typing import Any

from cluster import CLIENT_OFFSET, ELECTIONS, HOST, SMALL_SEGMENTS, Environment, Server
from tap import expect_equal, wait_until

WAIT_S = 40
STARTED = re.compile("serving clients at|running as a witness at|asking the other servers")


def without_cluster_note(output: str) -> str:
    """Tools print this note if whoever runs the tests has a server on the default address."""
    return re.sub(r"(?m)^Note: using the cluster .*\n", "", output)


def has_local_server() -> bool:
    """Whether whoever runs the tests has a server on the default address."""
    try:
        socket.create_server((HOST, 8080 + CLIENT_OFFSET)).close()
    except OSError:
        return True
    return False


def client_address(address: str) -> str:
    host, _, port = address.rpartition(":")
    return f"{host}:{int(port) + CLIENT_OFFSET}"


def start_and_wait(server: Server, *words: str, **how: Any) -> None:
    """Waits until the server has started or exited, because a refused client gives up quickly."""
    earlier = len(server.log())
    server.start(*words, **how)
    wait_until(lambda: not server.running or STARTED.search(server.log(), earlier), WAIT_S,
               f"server {server.id} has started")


class Terminal:
    """The administrator's machine, with its configuration directory in the test's."""

    def __init__(self, env: Environment, config_home: str = "config") -> None:
        self.env = env
        self.directory = Path(env.folder, config_home, "kvapp")
        self.variables = {"XDG_CONFIG_HOME": str(self.directory.parent), "KVAPP_TIMEOUT": "30s"}
        self.servers: dict[int, Server] = {}

    def run(self, *words: str | Path, status: int = 0, **variables: str) -> str:
        file = self.directory / "admin.conf"
        if (words[0] in ("client", "import", "migrate") and "--cluster" not in words
                and file.exists() and has_local_server()):  # A change would need a confirmation.
            variables = {"KVAPP_CONFIG": str(file)} | variables
        done = self.env.run(*map(str, words), timeout=2 * WAIT_S,
                            environment=self.variables | variables)
        expect_equal(done.returncode, status, done)
        return without_cluster_note((done.stdout + done.stderr).decode())

    def address(self) -> str:
        return f"{HOST}:{self.env.ports.take()}"

    def init(self, size: int, *options: str) -> list[str]:
        """Creates and starts a cluster. Returns its addresses."""
        addresses = [self.address() for _ in range(size)]
        self.start_printed(self.run("init", *addresses, "--io", self.env.io, *self.env.threads,
                                    *ELECTIONS, *SMALL_SEGMENTS, *options))
        self.run("client", "put", "planet", "earth")
        self.wait_for_voters(list(range(1, size + 1)))
        return addresses

    def start_printed(self, output: str) -> None:
        for words, number in re.findall(r"(?m)^    kvapp server (.*server-(\d+)\.conf'?)", output):
            self.start(int(number), *shlex.split(words))

    def start(self, number: int, *words: str) -> Server:
        server = Server(self.env.binary, number, 0, self.env.folder, list(words))
        self.env.servers.append(server)
        start_and_wait(server, "--data-dir", server.data)
        self.servers[number] = server
        return server

    def wait_for_voters(self, ids: list[int], *options: str) -> None:
        def voters() -> list[int]:
            output = self.run("client", *options, "--json", "member", "list")
            members = json.loads(output)["members"]
            return [one["id"] for one in members if one["voter"] and one["connected"]]
        wait_until(lambda: voters() == ids, WAIT_S, f"the connected voters are {ids}")

    def text(self, name: str) -> str:
        return (self.directory / name).read_text(encoding="utf-8")

    def contents(self) -> dict[Path, bytes]:
        """The files that tools write, without the state of the machines that run from here."""
        return {path: path.read_bytes() for path in self.directory.rglob("*")
                if path.is_file() and ".conf." not in path.name}
