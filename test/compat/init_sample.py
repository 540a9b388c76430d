"""
Runs `kvapp init` for two data members and a witness, and starts each server with only its file.

    init/config/kvapp/  the administrator's directory. Its certificates expire after ten years
    init/hostN/         the working directory of server N, with kvapp.conf and ./data
"""

import json
import shutil
from pathlib import Path

import samples
from cluster import ELECTIONS, HOST, Environment, Server
from workstation import Terminal, start_and_wait

IDS = [1, 2, 3]


class Machines(Terminal):
    """The administrator's machine, and those of the servers."""

    def __init__(self, env: Environment) -> None:
        super().__init__(env, "init/config")
        self.ports = samples.FixedPorts(env.ports, samples.INIT_PORTS)

    def host(self, number: int) -> Path:
        return Path(self.env.folder, "init", f"host{number}")

    def launch(self, number: int, directory: Path | None = None) -> Server:
        """Starts a server in `directory`, by default in its usual one."""
        host = self.host(number)
        server = Server(self.env.binary, number, samples.INIT_PORTS[number - 1], self.env.folder,
                        ["--config", str(host / "kvapp.conf"), "--io", self.env.io, *ELECTIONS,
                         *samples.SERVER_OPTIONS])
        server.data = str(host / "data")
        self.env.servers.append(server)
        start_and_wait(server, directory=directory or host)
        self.servers[number] = server
        return server

    def launch_all(self) -> None:
        for number in IDS:
            self.launch(number)
        self.wait_for_voters(IDS)


def write(env: Environment) -> dict[str, str]:
    """Returns the password of the user `app`."""
    machines = Machines(env)
    first, second, witness = (f"{HOST}:{machines.ports.take()}" for _ in IDS)
    machines.run("init", first, second, "--witness", witness, "--days", "3650")
    for number in IDS:
        machines.host(number).mkdir()
        shutil.copy(machines.directory / f"server-{number}.conf",
                    machines.host(number) / "kvapp.conf")
    machines.launch_all()
    machines.run("client", "put", "planet", "earth")
    user = json.loads(machines.run("client", "--json", "user", "add", "app").splitlines()[0])
    for server in machines.servers.values():
        server.terminate()
    return {"password": user["password"]}
