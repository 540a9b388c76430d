"""A server of `kvapp init` finds its data from any working directory, or waits for it."""

import contextlib
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import CLIENT_OFFSET, ELECTIONS, HOST, SMALL_SEGMENTS, Environment, Server
from namespaces import enter_namespaces, need_namespaces
from tap import case, expect, expect_equal, run, wait_until
from workstation import WAIT_S, Terminal, start_and_wait


class Machine(Terminal):
    """Has the directories `etc`, `first` and `second`, and starts servers without --data-dir."""

    def __init__(self, env: Environment, size: int = 1) -> None:
        super().__init__(env)
        self.root = Path(env.folder).resolve()
        for name in ("etc", "first", "second"):
            (self.root / name).mkdir()
        self.variables |= {"HOME": str(self.root / "home"), "XDG_STATE_HOME": ""}
        self.instructions = self.run("init", *(self.address() for _ in range(size)), "--io", env.io,
                                     *env.threads, *ELECTIONS, *SMALL_SEGMENTS)
        self.file = self.root / "etc/kvapp.conf"
        shutil.copy(self.directory / "server-1.conf", self.file)

    def use_file_of_version_0_7(self) -> None:
        self.file.write_text(self.text("server-1.conf").replace("data-dir = auto\n", ""), "ascii")

    def launch(self, where: str, *words: str, **variables: str) -> Server:
        """Starts a server in the directory `where`, with self.file unless `words` name another."""
        server = Server(self.env.binary, len(self.env.servers) + 1, 0, self.env.folder,
                        ["--config", str(self.file), *words])
        self.env.servers.append(server)
        start_and_wait(server, environment=self.variables | variables, directory=self.root / where)
        return server

    def launch_printed(self, where: str, output: str) -> list[Server]:
        return [self.launch(where, *shlex.split(words))
                for words in re.findall(r"(?m)^    kvapp server (.*)", output)]

    def count_start(self, number: int, where: str, *words: str, **variables: str) -> str:
        """The data must show that this is its start `number`. Returns the server's log."""
        server = self.launch(where, *words, **variables)
        expect_equal(self.run("client", "incr", "starts"), f"{number}\n", "the number of starts")
        server.kill()
        return str(server.log())

    def expect_wait(self, where: str, empty: str, *words: str) -> None:
        """The server must name the empty directory, and found no cluster in it."""
        before = sorted(self.root.glob("**/IDENTITY"))
        server = self.launch(where, *words)
        output = self.run("client", "--timeout", "3s", "incr", "starts", status=3)
        expect("has an empty data directory" in output, "the cause", output)
        wait_until(lambda: f"{empty}: node 1 has an empty" in server.log(), WAIT_S, "the path")
        server.kill()
        expect_equal(sorted(self.root.glob("**/IDENTITY")), before, "the data directories")

    def begin_again(self, where: str, *words: str, **variables: str) -> None:
        server = self.launch(where, *words, **variables)
        self.run("client", "found")
        server.kill()


@case(timeout=60)
def a_new_file_finds_its_data_from_any_directory(env: Environment) -> None:
    machine = Machine(env)
    machine.count_start(1, "first")
    expect((machine.root / "etc/data/IDENTITY").exists(), "the data is next to the file")
    (machine.root / "second/data").mkdir()
    machine.count_start(2, "second", HOME="/nonexistent")
    (machine.root / "link.conf").symlink_to(machine.file)
    log = machine.count_start(3, "second", "--config", "../link.conf")
    expect("data directory" not in log, "no warning", log)


@case(timeout=60)
def redis_clients_are_told_the_real_directory(env: Environment) -> None:
    machine = Machine(env)
    port = env.ports.take()
    machine.file.write_text(f"bind = {HOST}:{port}\ndata-dir = auto\n", "ascii")
    machine.launch("first")
    machine.run("client", "--cluster", f"{HOST}:{port}", "put", "planet", "earth")
    expect_equal(resp.ask(f"{HOST}:{port + CLIENT_OFFSET}", "CONFIG", "GET", "dir"),
                 [b"dir", bytes(machine.root / "etc/data")], "the directory")


@case(timeout=120)
def servers_on_one_machine_and_new_members_find_their_own_data(env: Environment) -> None:
    machine = Machine(env, size=2)
    servers = machine.launch_printed("first", machine.instructions)
    machine.run("client", "put", "planet", "earth")
    machine.wait_for_voters([1, 2])
    added = machine.run("client", "member", "add", machine.address())
    servers += machine.launch_printed("first", added)
    machine.wait_for_voters([1, 2, 3])
    for server in servers:
        server.kill()
    machine.launch_printed("second", machine.instructions + added)
    machine.wait_for_voters([1, 2, 3])
    expect_equal(machine.run("client", "get", "planet"), "earth\n", "the key")


@case(timeout=60)
def a_member_on_another_host_does_not_inherit_the_path(env: Environment) -> None:
    need_namespaces()  # The leader tries to reach the new host.
    machine = Machine(env)
    machine.launch("first")
    machine.run("client", "put", "planet", "earth")
    machine.run("client", "member", "add", "192.0.2.1", "--learner")
    expect("\ndata-dir = auto\n" in machine.text("server-2.conf"), "the new file's data-dir")
    expect("\ninitial-admin = " in machine.text("server-2.conf"), "the line that marks such a file")


@case(timeout=60)
def tools_find_the_same_directory_as_the_server(env: Environment) -> None:
    machine = Machine(env)
    server = machine.launch("first")
    machine.run("client", "incr", "starts")
    machine.run("client", "backup", machine.root / "backup")
    machine.run("reset-admin", "--config", machine.file, "rescue")
    server.kill()
    shutil.rmtree(machine.root / "etc/data")
    machine.run("restore", machine.root / "backup", "--config", machine.file)
    machine.count_start(2, "second")


@case(timeout=60)
def a_file_of_the_service_uses_the_directory_of_the_service(env: Environment) -> None:
    need_namespaces()
    machine = Machine(env)
    with contextlib.ExitStack() as stack:
        for path in ("/etc", "/var/lib"):
            subprocess.run(["mount", "-t", "tmpfs", "none", path], check=True)
            stack.callback(subprocess.run, ["umount", "--lazy", path], check=True)
        os.mkdir("/etc/kvapp")
        for name, data in (("kvapp", "/var/lib/kvapp"), ("two", "/var/lib/kvapp-two")):
            os.mkdir(data)
            file = shutil.copy(machine.file, f"/etc/kvapp/{name}.conf")
            machine.begin_again(data, "--config", file, HOME=data)
            machine.count_start(1, data, "--config", file, HOME=data)
            expect(not Path(data, ".local").exists(), "a service needs no record")
            machine.count_start(2, "/etc/kvapp", "--config", f"{name}.conf", HOME=os.devnull)
            expect(Path(data, "IDENTITY").exists(), "the data is in " + data)


@case(timeout=60)
def the_variable_of_the_image_overrides_the_file(env: Environment) -> None:
    machine = Machine(env)
    image = {"KVAPP_DATA_DIR": str(machine.root / "volume"), "HOME": os.devnull}
    machine.count_start(1, "first", **image)
    machine.count_start(2, "second", **image)
    expect((machine.root / "volume/IDENTITY").exists(), "the data is on the volume")


@case(timeout=60)
def a_moved_file_founds_no_second_cluster(env: Environment) -> None:
    machine = Machine(env)
    machine.count_start(1, "first")
    machine.file = machine.file.rename(machine.root / "second/kvapp.conf")
    machine.expect_wait("first", "second/data")
    shutil.rmtree(machine.root / "second/data")
    (machine.root / "etc/data").rename(machine.root / "second/data")
    machine.count_start(2, "first")


@case(timeout=60)
def an_old_file_founds_no_second_cluster_in_another_directory(env: Environment) -> None:
    machine = Machine(env)
    machine.use_file_of_version_0_7()
    machine.count_start(1, "first")
    machine.expect_wait("second", "./data")
    machine.count_start(2, "first")
    with machine.file.open("a", encoding="utf-8") as file:
        file.write(f"data-dir = {machine.root}/first/data\n")
    machine.count_start(3, "second")


@case(timeout=60)
def data_that_version_0_7_has_put_into_the_directory_auto_still_opens(env: Environment) -> None:
    machine = Machine(env)
    machine.count_start(1, "first", "--data-dir", "auto")
    machine.count_start(2, "first")


if __name__ == "__main__":
    enter_namespaces()
    run()
