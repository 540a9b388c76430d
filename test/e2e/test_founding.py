"""A cluster is founded once, by all of its servers, and with a permission that is used up."""

import contextlib
import json
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import ELECTIONS, SMALL_SEGMENTS, Environment, Server
from machines import Machines
from namespaces import enter_namespaces, need_namespaces
from tap import case, expect, expect_equal, run, wait_until
from workstation import WAIT_S, Terminal, start_and_wait

EMPTY = "has an empty data directory"
QUICK = ("--timeout", "2s")


def start_without_disks(servers: list[Server]) -> None:
    for server in servers:
        server.kill()
        os.rename(server.data, server.data + ".disk")
        start_and_wait(server, "--data-dir", server.data)


def mount_disks(servers: list[Server]) -> None:
    for server in servers:
        server.kill()
        shutil.rmtree(server.data)
        os.rename(server.data + ".disk", server.data)
        start_and_wait(server, "--data-dir", server.data)


def cluster_id(server: Server) -> int:
    wait_until(lambda: getattr(server.status(), "role", None) == "leader", WAIT_S, "a leader")
    return int(server.status().cluster_id)


@case(timeout=120)
def a_ticket_founds_one_cluster_and_unmounted_disks_none(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(3)
    expect(not (terminal.directory / "founding.ticket").exists(), "the ticket is used up")
    servers = list(terminal.servers.values())
    start_without_disks(servers)
    output = terminal.run("client", *QUICK, "put", "planet", "mars", status=3)
    expect(EMPTY in output and "mount the disk" in output, "the cause", output)
    mount_disks(servers)
    expect_equal(terminal.run("client", "get", "planet"), "earth\n", "the key")
    expect("exists already" in terminal.run("client", "found"), "nothing is founded")


@case(timeout=120)
def the_only_server_with_data_is_not_to_be_replaced(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(3)
    start_without_disks(list(terminal.servers.values())[:2])
    wait_until(lambda: "2 of 3 servers have empty" in terminal.run("client", "health", status=1),
               WAIT_S, "health names the cause")
    output = terminal.run("client", "health", status=1)
    expect("mount them" in output and "replace" not in output, "the advice", output)
    expect("exists already" in terminal.run("client", "found"), "nothing is founded")
    terminal.run("client", *QUICK, "put", "planet", "mars", status=3)


@case(timeout=120)
def the_ticket_waits_for_a_missing_server_and_is_no_use_afterwards(env: Environment) -> None:
    terminal = Terminal(env)
    addresses = [terminal.address() for _ in range(3)]
    terminal.run("init", *addresses, "--io", env.io, *ELECTIONS, *SMALL_SEGMENTS)
    ticket = terminal.directory / "founding.ticket"
    servers = [terminal.start(number, "--config", f"{terminal.directory}/server-{number}.conf")
               for number in (1, 2)]
    output = terminal.run("client", *QUICK, "put", "planet", "earth", status=3)
    expect("needs all its servers" in output and ticket.exists(), "the founding waits", output)
    servers.append(terminal.start(3, "--config", f"{terminal.directory}/server-3.conf"))
    terminal.run("client", "put", "planet", "earth")
    first = json.loads(terminal.run("client", "--json", "status"))["members"][0]["cluster_id"]
    ticket.write_text(f"0 {first}\n", "ascii")  # as if that command had been killed
    start_without_disks(servers)
    output = terminal.run("client", *QUICK, "put", "planet", "mars", status=3)
    expect(f"was used for the cluster {first}" in output, "the refusal", output)
    terminal.run("client", "found")
    terminal.run("client", "get", "planet", status=1)
    expect(not ticket.exists(), "a founded cluster deletes the ticket")


@case(timeout=60)
def only_the_administrator_founds_a_cluster(env: Environment) -> None:
    cluster = env.cluster(size=1, start=False,
                          arguments=["--founding", "manual", "--requirepass", "a long password"])
    server = cluster.servers[0]
    start_and_wait(server)
    for password in ("", "another password"):
        done = env.run("client", "--cluster", cluster.text, "found",
                       environment={"KVAPP_PASSWORD": password} if password else {})
        expect(done.returncode != 0 and b"the login is not" in done.stderr, "a stranger", done)
    expect(resp.ask(server.client_address, "PING").startswith(b"LOADING"), "it still waits")
    done = env.run("client", "--cluster", cluster.text, "found",
                   environment={"KVAPP_PASSWORD": "a long password"})
    expect_equal(done.stdout, b"OK, the cluster is founded\n", done)


@case(timeout=120)
def a_shard_that_has_lost_all_data_waits_for_a_forced_assembly(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.create(machines.host(1))
    machines.bring_up(1)
    machines.write_all("before")
    machine = machines.servers[1]
    machine.terminate()
    shutil.rmtree(machines.directory / "data-server-1/shard-1")
    machines.boot(machine)
    output = machines.run("client", *QUICK, "get", machines.key_of(1), status=3)
    expect(EMPTY in output, "the cause", output)
    machines.run("client", "shard", "assemble", "--force")
    machines.run("client", "get", machines.key_of(1), status=1)
    expect_equal(machines.run("client", "get", machines.key_of(0)), "before\n", "the other shard")


@case(timeout=120)
def the_server_of_a_future_shard_stays_empty_until_its_split(env: Environment) -> None:
    servers = [env.cluster(size=1, start=False, arguments=arguments).servers[0] for arguments in (
        ["--check-slots", "enforce"], ["--shard", "1", "--replace-lost", "--founding", "manual"],
        ["--shard", "2", "--replace-lost", "--await-split"])]  # as release 0.8 has it
    for server in servers:
        start_and_wait(server)

    def shard_command(listed: int, *words: str) -> subprocess.CompletedProcess[bytes]:
        lists = "/".join(server.address for server in servers[:listed])
        return env.run("client", "--cluster", lists, "shard", *words, timeout=WAIT_S)

    for number, server in enumerate(servers[1:], 1):
        done = shard_command(number + 1, "assemble", "--force", *QUICK)
        expect(done.returncode != 0 and "founding the new" not in server.log(), "too early", done)
        done = shard_command(number, "split", "0", server.address, "--yes")
        expect_equal(done.returncode, 0, done)

    servers[2].kill()
    shutil.rmtree(servers[2].data)
    start_and_wait(servers[2])
    done = shard_command(3, "assemble", "--force")
    expect(b"shard 2: emptied" in done.stdout, "a shard that has lost its data is founded", done)


@case(timeout=60)
def added_shards_of_release_0_8_keeps_shard_0_from_founding_itself(env: Environment) -> None:
    server = env.cluster(size=1, start=False, arguments=[
        "--replace-lost", "--added-shards", env.cluster(size=1, start=False).text]).servers[0]
    start_and_wait(server)
    done = env.run("client", "--cluster", server.address, *QUICK, "put", "planet", "mars")
    expect(done.returncode == 3 and EMPTY.encode() in done.stderr, "a write", done)


@case(timeout=60)
def systemd_does_not_wait_for_the_founding(env: Environment) -> None:
    server = env.cluster(size=1, start=False, arguments=["--founding", "manual"]).servers[0]
    path = os.path.join(env.folder, "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(path)
        manager.settimeout(WAIT_S)
        server.start(environment={"NOTIFY_SOCKET": path})
        while not (message := manager.recv(1024)).startswith(b"READY=1"):
            pass
    expect(EMPTY.encode() in message, "the status", message)


# ---- without a ticket ----

@contextlib.contextmanager
def mounted(path: str):
    subprocess.run(["mount", "-t", "tmpfs", "none", path], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def expect_wait(env: Environment, server: Server) -> None:
    wait_until(lambda: "does not found a new cluster automatically" in server.log(), WAIT_S, "why")
    done = env.run("client", "--cluster", server.address, *QUICK, "put", "planet", "mars")
    expect(done.returncode == 3 and EMPTY.encode() in done.stderr, "a write", done)


@case(timeout=60)
def a_replaced_first_server_keeps_no_password_that_its_cluster_lacks(env: Environment) -> None:
    cluster = env.cluster(start=False, arguments=["--replace-lost"])
    first = cluster.servers[0]
    file = Path(first.data, "password")
    first.arguments += ["--initial-password-file", str(file)]
    os.mkdir(first.data)
    cluster.start(wait=False)
    wait_until(lambda: all("ready to accept" in one.log() for one in cluster.servers), WAIT_S,
               "the founding")
    password = file.read_text("ascii").strip()
    first.kill()
    shutil.rmtree(first.data)
    os.mkdir(first.data)
    first.start()
    wait_until(lambda: first.log().count("ready to accept") == 2, WAIT_S, "the replacement")
    expect(not file.exists(), "the second password is deleted")
    expect_equal(resp.ask(first.client_address, "AUTH", password), b"OK", "the first password")


@case(timeout=60)
def a_deleted_directory_starts_another_cluster_but_an_unmounted_one_none(env: Environment) -> None:
    need_namespaces()
    server = env.cluster(size=1, start=False).servers[0]
    home = {"XDG_STATE_HOME": os.path.join(env.folder, "state")}
    os.mkdir(server.data)
    ids = set()
    with mounted(server.data):
        for _ in range(2):
            server.start(environment=home)
            ids.add(cluster_id(server))
            server.terminate()
            for path in Path(server.data).iterdir():
                path.unlink()
    expect_equal(len(ids), 2, "different cluster ids")
    server.start(environment=home)
    expect_wait(env, server)


@case(timeout=60)
def a_service_founds_once_for_each_list_of_members(env: Environment) -> None:
    need_namespaces()
    server = env.lone_server(["--config", "/etc/kvapp/kvapp.conf", *SMALL_SEGMENTS])
    with mounted("/etc"), mounted("/var/lib"):
        os.mkdir("/etc/kvapp")
        os.mkdir("/var/lib/kvapp")
        Path("/etc/kvapp/kvapp.conf").write_text(f"bind = {server.address}\n", "ascii")
        server.start(directory=env.folder)
        cluster_id(server)
        server.terminate()
        shutil.rmtree("/var/lib/kvapp")
        os.mkdir("/var/lib/kvapp")
        server.start(directory=env.folder)
        expect_wait(env, server)
        server.terminate()
        server.start("--node-id", "7", directory=env.folder)
        cluster_id(server)
        server.terminate()


if __name__ == "__main__":
    enter_namespaces()
    run()
