"""`kvapp join`, and the tools that find a machine's members through its file."""

import contextlib
import os
import shutil
import stat
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from administrators import wait_for_log
from cluster import Environment
from namespaces import enter_namespaces, need_namespaces
from tap import case, expect, expect_equal, run, wait_until
from workstation import WAIT_S, Terminal, start_and_wait


def join(env: Environment, text: str, *words: str | Path, status: int = 0) -> str:
    done = env.run("join", *map(str, words), stdin=text)
    expect_equal(done.returncode, status, done)
    return str((done.stdout + done.stderr).decode())


def probe(env: Environment, file: Path, page: str) -> int:
    return int(env.run("server", "--probe", page, "--config", str(file)).returncode)


@contextlib.contextmanager
def mounted(*words: str | Path) -> Iterator[None]:
    subprocess.run(["mount", *words], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", words[-1]], check=True)


def add_machine(terminal: Terminal, file: Path) -> None:
    """Starts a cluster of one server, and adds a machine whose file names no member."""
    terminal.init(1)
    terminal.run("client", "member", "add", terminal.address())
    file.parent.mkdir()
    join(terminal.env, terminal.text("server-2.conf"), file)
    server = terminal.env.lone_server(["--config", str(file)])
    server.start()
    terminal.servers[2] = server
    terminal.wait_for_voters([1, 2])


def rotate_ca(terminal: Terminal) -> None:
    certs, new = terminal.directory / "certs", terminal.directory / "new"
    terminal.run("cert", "--dir", new)
    with (new / "ca.pem").open("ab") as authorities:
        authorities.write((certs / "ca.pem").read_bytes())
    shutil.rmtree(certs)
    new.rename(certs)
    terminal.run("cert", "--drop-old-ca")


@case()
def join_installs_a_private_file_and_never_overwrites_one(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.run("init", "db1", "db2", "db3")
    first, second = terminal.text("server-1.conf"), terminal.text("server-2.conf")
    file = Path(env.folder, "etc/kvapp.conf")
    file.parent.mkdir()
    for attempt in "the first time", "the same file again":
        expect(f"kvapp server --config {file}\n" in join(env, first, file), attempt)
    expect("nothing was changed" in join(env, second, file, status=1), "another file")
    expect_equal(file.read_text("ascii"), first, "the contents")
    expect_equal(stat.S_IMODE(file.stat().st_mode), 0o600, "the mode")
    expect_equal(list(file.parent.iterdir()), [file], "the directory")


@case()
def join_refuses_anything_but_a_machines_file(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.run("init", "db1")
    good, file = terminal.text("server-1.conf"), Path(env.folder, "etc/kvapp.conf")
    file.parent.mkdir()
    for text, cause in (("", "certificates and a key"),
                        ("bind = db1:8080\n", "certificates and a key"),
                        ("bnid = db1:8080\n" + good, "line 1"),
                        (good[:-60], "truncated"),
                        (terminal.text("admin.conf"), "client's file")):
        output = join(env, text, file, status=2)
        expect(cause in output, "the cause", cause, output)
    expect("at most one" in join(env, good, file, file, status=2), "two paths")
    expect("No such file" in join(env, good, file / "below", status=1), "a missing directory")
    expect_equal(list(file.parent.iterdir()), [], "the directory")


@case(timeout=90)
def tools_find_a_member_that_the_file_does_not_name(env: Environment) -> None:
    terminal, file = Terminal(env), Path(env.folder, "etc/kvapp.conf")
    add_machine(terminal, file)
    expect("no errors" in terminal.run("config", "check", file), "the check")
    expect("no member of that shard" in terminal.run("config", "check", file, "--shard", "1",
                                                     status=1), "another shard")
    terminal.run("client", "leader", "transfer", "2")
    wait_until(lambda: probe(env, file, "leader") == 0, WAIT_S, "the probe finds the leader")
    expect_equal(probe(env, terminal.directory / "server-1.conf", "leader"), 1, "the follower")
    terminal.run("reset-admin", "--config", file, "rescue")
    expect("user rescue on" in terminal.run("client", "acl", "list"), "the new administrator")
    terminal.servers[2].terminate()
    expect_equal(probe(env, file, "live"), 1, "a machine that is down")
    (file.parent / "data").rename(file.parent / "own")
    shutil.copytree(terminal.servers[1].data, file.parent / "data")
    expect("this is node 2" in terminal.run("config", "check", file, status=1), "the wrong data")


@case(timeout=90)
def tools_work_on_a_machine_without_members(env: Environment) -> None:
    terminal, file = Terminal(env), Path(env.folder, "etc/kvapp.conf")
    add_machine(terminal, file)
    terminal.run("client", "member", "remove", "2")
    wait_for_log(terminal.servers[2], "deleted the data")
    expect_equal([probe(env, file, page) for page in ("live", "ready", "leader")], [0, 1, 1],
                 "the probes")
    expect("no member" in terminal.run("reset-admin", "--config", file, status=1), "a reset")
    expect_equal(terminal.run("config", "check", file).count("\n"), 1, "the lines of the check")
    file.write_text("heartbeat-interval = 5s\n" + file.read_text("ascii"), "ascii")
    expect("must be less" in terminal.run("config", "check", file, status=1), "a mistake")


@case(timeout=90)
def a_client_on_a_machine_outlives_the_servers_and_the_ca_in_its_file(env: Environment) -> None:
    need_namespaces()
    terminal, file = Terminal(env), Path(env.folder, "machine/kvapp.conf")
    add_machine(terminal, file)
    terminal.run("client", "member", "remove", "1")
    wait_for_log(terminal.servers[1], "deleted the data")
    terminal.servers[1].terminate()
    rotate_ca(terminal)
    password = terminal.text("admin.conf").split("password = ")[1].split()[0]
    with mounted("-t", "tmpfs", "none", "/etc"):
        os.symlink(file.parent, "/etc/kvapp")
        done = env.run("client", "--user", "admin", "get", "planet",
                       environment={"KVAPP_PASSWORD": password})
    expect_equal(done.stdout, b"earth\n", done)


@case(timeout=120)
def a_machine_with_a_read_only_file_follows_a_rotation_and_a_restore(env: Environment) -> None:
    need_namespaces()
    terminal, file = Terminal(env), Path(env.folder, "etc/kvapp.conf")
    data, backup = Path(env.folder, "data"), Path(env.folder, "backup.kvb")
    terminal.run("init", terminal.address(), "--data-dir", data)
    file.parent.mkdir()
    join(env, terminal.text("server-1.conf"), file)
    with mounted("--bind", "-o", "ro", file.parent, file.parent):
        expect("no errors" in terminal.run("config", "check", file), "the check")
        server = env.lone_server(["--config", str(file)])
        start_and_wait(server)
        terminal.run("client", "put", "planet", "earth")
        rotate_ca(terminal)
        terminal.run("client", "backup", backup)
        server.terminate()
        start_and_wait(server)
        expect_equal(terminal.run("client", "get", "planet"), "earth\n", "after a restart")
        expect_equal(probe(env, file, "leader"), 0, "the probe")
        expect("running" in terminal.run("restore", backup, "--config", file, status=1), "too soon")
        server.terminate()
        expect("not a kvapp file" not in terminal.run("inspect", data), "the inspection")
        for path in (data / "machine-files").iterdir():
            expect(b"PRIVATE KEY" not in path.read_bytes(), "the key stays in the file", path)
        shutil.rmtree(data)
        terminal.run("restore", backup, "--config", file)
        start_and_wait(server)
        expect_equal(terminal.run("client", "get", "planet"), "earth\n", "after a restore")


if __name__ == "__main__":
    enter_namespaces()
    run()
