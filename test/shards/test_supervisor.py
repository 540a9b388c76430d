"""One `kvapp server` runs a process for each [shard N] section of its file."""

import json
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from cluster import Environment, Server
from control_group import container, oom_kills
from machines import Machines, is_alive, process_of
from tap import Skip, case, expect, expect_equal, release_of, run, wait_until
from workstation import WAIT_S


def one_machine(env: Environment, *options: str) -> tuple[Machines, Server]:
    machines = Machines(env, 2)
    machines.create(machines.host(1), *options)
    return machines, machines.machine(1)


def edit(path: Path, old: str, new: str) -> None:
    text = path.read_text(encoding="utf-8")
    expect(old in text, "the file lacks the text", old)
    path.write_text(text.replace(old, new), encoding="utf-8")


@case(timeout=120)
def a_crashed_server_restarts_without_disturbing_the_other(env: Environment) -> None:
    machines, machine = one_machine(env)
    machines.boot(machine)
    machines.run("client", "shard", "assemble")
    machines.write_all("before")
    first, second = process_of(machine, 0), process_of(machine, 1)
    os.kill(second, signal.SIGKILL)
    wait_until(lambda: process_of(machine, 1) != second, WAIT_S, "shard 1 has a new process")
    machines.expect_all("before")
    expect_equal(process_of(machine, 0), first)
    expect_equal(sorted(os.listdir(machines.directory / "data-server-1")), ["shard-0", "shard-1"])
    expect_equal(machine.terminate(WAIT_S), 0)
    expect(not is_alive(first) and not is_alive(process_of(machine, 1)), "a server is left")


@case(timeout=120)
def no_server_outlives_a_killed_supervisor(env: Environment) -> None:
    machines, machine = one_machine(env)
    machines.boot(machine).kill()
    for shard in range(2):
        process = process_of(machine, shard)
        wait_until(lambda process=process: not is_alive(process), WAIT_S, "the server has died")


@case(timeout=120)
def the_supervisor_can_be_the_first_process_of_a_container(env: Environment) -> None:
    isolate = ["unshare", "--pid", "--fork", "--kill-child"]
    if subprocess.run([*isolate, "true"], capture_output=True, check=False).returncode != 0:
        raise Skip("no namespace for process ids can be made")
    machines, machine = one_machine(env)
    starter = Path(env.folder, "starter")
    starter.write_text(f'#!/bin/sh\nexec {shlex.join([*isolate, env.binary])} "$@"\n',
                       encoding="utf-8")
    starter.chmod(0o755)
    machine.binary = str(starter)
    outer = machines.boot(machine, KVAPP_DATA_DIR=machine.data).process.pid
    first = Path(f"/proc/{outer}/task/{outer}/children").read_text(encoding="ascii")
    os.kill(int(first), signal.SIGTERM)
    expect_equal(machine.wait(WAIT_S), 0)
    expect_equal(sorted(os.listdir(machine.data)), ["shard-0", "shard-1"])


@case(timeout=120)
def a_server_that_cannot_start_waits_for_a_reload(env: Environment) -> None:
    machines, machine = one_machine(env)
    probe = ("server", "--config", machines.file(1), "--probe", "live")
    with socket.create_server((machines.host(1), 8081)):
        machine.start(environment=machines.variables)
        machines.await_line(machine, "shard 1: the server exited with status 1")
        machines.await_line(machine, "shard 0: .*asking the other servers")
    machines.run(*probe, status=1)
    machines.run(*probe, "--shard", "0")
    machines.run("config", "reload", str(machine.process.pid))
    machines.run("client", "found")
    machines.await_line(machine, "shard 1: .*serving clients")
    machines.run(*probe)


@case(timeout=120)
def the_supervisor_exits_with_the_status_of_its_last_servers(env: Environment) -> None:
    machines, machine = one_machine(env, "--audit", env.folder + "/missing/audit.log")
    machine.start(environment=machines.variables)
    expect_equal(machine.wait(WAIT_S), 1)


@case(timeout=120)
def systemd_hears_of_all_servers_and_a_hung_one_is_restarted(env: Environment) -> None:
    machines, machine = one_machine(env)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(env.folder + "/notify")
        systemd.settimeout(WAIT_S)

        def hear(word: str) -> str:
            return next(text for text in iter(lambda: systemd.recv(4096).decode(), "")
                        if word in text)

        machine.start(environment=machines.variables | {
            "NOTIFY_SOCKET": systemd.getsockname(), "WATCHDOG_USEC": "4000000"})
        ready = hear("READY=1")
        expect(len(re.findall("shard .: node 1 has an empty data directory", ready)) == 2, ready)
        machines.run("client", "found")
        hear("shard 1: node 1 is the leader")
        machine.process.send_signal(signal.SIGHUP)
        hear("RELOADING=1")
        hear("READY=1")
        first = process_of(machine, 0)
        os.kill(process_of(machine, 1), signal.SIGSTOP)
        hear("WATCHDOG=1")
        hear("shard 1: killed by signal")
        hear("shard 1: node 1 is the leader")
        expect_equal(process_of(machine, 0), first)
        machine.expected_end = True
        machine.process.terminate()
        hear("STOPPING=1")
        expect_equal(machine.wait(WAIT_S), 0)


@case(timeout=120)
def a_reload_applies_each_section_and_reports_a_mistake(env: Environment) -> None:
    machines, machine = one_machine(env, "--log-format", "json")
    machine.start(environment=machines.variables)
    machines.run("client", "found")
    wait_until(lambda: machine.log().count("serving clients") == 2, WAIT_S, "both serve")
    reload = ("config", "reload", str(machine.process.pid))
    edit(machines.file(1), "[shard 1]\n", "[shard 1]\nclients-max = 77\n")
    machines.run(*reload)
    lines = [json.loads(line) for line in machine.log().splitlines()]
    expect_equal([line["shard"] for line in lines if "to 77" in line["message"]], [1])
    edit(machines.file(1), "clients-max = 77", "clients-max = many")
    machines.run(*reload, status=1)
    edit(machines.file(1), "clients-max = many", "clients-max = 77\ncache-size = 3M")
    expect("rejected" in machines.run(*reload, status=1), "that change needs a restart")


@case(timeout=120)
def servers_save_their_options_in_their_own_sections(env: Environment) -> None:
    machines, machine = one_machine(env)
    machines.boot(machine)
    machines.run("client", "shard", "assemble")

    def save(shard: int) -> None:
        client = ("client", "--shard", str(shard), "config")
        machines.run(*client, "set", "clients-max", str(100 + shard))
        machines.run(*client, "save")

    with ThreadPoolExecutor() as pool:
        list(pool.map(save, range(2)))
    parts = re.split(r"\[shard .\]", machines.text("server-1.conf"))
    expect_equal([re.findall(r"clients-max = (\d+)", part) for part in parts],
                 [[], ["100"], ["101"]])
    machines.run("config", "check", machines.file(1))


@case(timeout=120)
def a_shared_audit_log_names_the_shard(env: Environment) -> None:
    audit = Path(env.folder, "audit.log")
    machines, machine = one_machine(env, "--audit", str(audit), "--audit-keys", "*")
    machines.boot(machine)
    machines.run("client", "shard", "assemble")
    machines.write_all("audited")
    machine.terminate(WAIT_S)
    lines = audit.read_text(encoding="utf-8").splitlines()
    for shard in range(2):
        expect_equal({json.loads(line)["shard"] for line in lines
                      if f'"{machines.key_of(shard)}"' in line}, {shard})


@case(timeout=120)
def servers_that_would_share_a_port_are_refused(env: Environment) -> None:
    machines, _ = one_machine(env)
    said = machines.run("server", "--config", machines.file(1), status=2,
                        KVAPP_LISTEN=machines.host(1) + ":8080")
    expect("both use the port 8080" in said and "KVAPP_LISTEN" in said, said)
    edit(machines.file(1), "data-dir = auto\n", "data-dir = auto\netcd-port = 2379\n")
    expect("own `etcd-port`" in machines.run("config", "check", machines.file(1), status=1), "")
    said = machines.run("server", "--config", machines.file(1), "--shard", "2", status=2)
    expect("has no member of shard 2" in said, said)


def fill_a_cgroup(env: Environment, writers: int) -> None:
    env.binary = release_of(env)  # The sanitizers would take a part of each share.
    machines, machine = one_machine(env)

    def fill(shard: int) -> int:
        """Returns the number of values that fit."""
        tag = machines.key_of(shard)
        script = "".join(f"setrange {{{tag}}}{i} 500000 x\n" for i in range(400))
        done = env.run("client", "--shard", str(shard), stdin=script, timeout=200,
                       environment=machines.variables)
        machines.await_line(machine, f"shard {shard}: .* out of 128 MiB .*writes are refused")
        return int(done.stdout.count(b"500001"))

    with container(machine, 256) as group, ThreadPoolExecutor(writers) as pool:
        machines.boot(machine)
        machines.run("client", "shard", "assemble")
        stored = list(pool.map(fill, range(2)))
        expect_equal(oom_kills(group), 0)
    expect(min(stored) > 100 and min(stored) > 0.8 * max(stored), "unequal shares", stored)


@case(timeout=300)
def a_full_shard_leaves_the_other_its_share_of_a_cgroup(env: Environment) -> None:
    fill_a_cgroup(env, 1)


@case(timeout=300)
def shards_that_fill_a_cgroup_together_are_not_oom_killed(env: Environment) -> None:
    fill_a_cgroup(env, 2)


if __name__ == "__main__":
    run()
