"""`kvapp client shard move`, and the load and the members in `shard list`."""

import json
import os
import re
import socket
import struct
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import native
import resp
from cluster import CLIENT_OFFSET, Environment, environment_of
from control_group import limited_binary
from machines import Machines, await_deletion, has_data
from sharded_cluster import SLOTS, Shards
from split_load import fill
from tap import case, expect, expect_equal, run, wait_until
from workstation import WAIT_S


class Move:
    """A running `shard move`."""

    def __init__(self, process: subprocess.Popen[bytes], log: Path) -> None:
        self.process, self.log = process, log

    def said(self) -> str:
        return self.log.read_text(encoding="utf-8")

    def end(self, status: int = 0) -> str:
        expect_equal(self.process.wait(WAIT_S), status, self.said())
        return self.said()


@contextmanager
def moving(env: Environment, words: list[str], variables: dict[str, str]) -> Iterator[Move]:
    """Runs `kvapp client` until it waits for the new member."""
    log = Path(env.folder, "move.log")
    with open(log, "wb") as out, subprocess.Popen(
            [env.binary, "client", *words], stdin=subprocess.DEVNULL, stdout=out, stderr=out,
            env=environment_of(**variables)) as process:
        move = Move(process, log)
        try:
            wait_until(lambda: "Waiting" in move.said() or process.poll() is not None, WAIT_S,
                       "the command waits")
            expect("Waiting" in move.said(), "it does not wait", move.said())
            yield move
        finally:
            process.kill()


def words_for(machines: Machines, shard: int, source: int, target: int) -> list[str]:
    return ["shard", "move", str(shard), machines.host(source), machines.host(target)]


def move_member(machines: Machines, shard: int, source: int, target: int) -> str:
    """Only a new machine gets a file."""
    words = words_for(machines, shard, source, target)
    if target in machines.servers and machines.servers[target].running:
        before = machines.files()
        said: str = machines.run("client", *words)
        expect_equal(machines.files(), before, said)
        return said
    with moving(machines.env, words, machines.variables) as move:
        machines.boot(machines.servers.get(target) or machines.machine(target))
        return move.end()


@case(timeout=200)
def a_cluster_shrinks_to_one_machine_and_grows_again(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.create(machines.host(1), "--http-port", "7500")
    machines.bring_up(1)
    machines.write_all("first")
    expect("revoke" not in move_member(machines, 1, 1, 2), "the machine still has a member")
    machines.await_shards(1, [0])
    said = move_member(machines, 0, 1, 2)
    expect(f"revoke server {machines.host(1)}" in said, said)
    machines.await_shards(1, [])
    machines.expect_all("first")
    expect_equal([machines.members(shard)["members"][0]["address"] for shard in range(2)],
                 [machines.host(2) + ":8081", machines.host(2) + ":8080"])
    for port in 7501, 7502:  # Its first member has kept its port.
        socket.create_connection((machines.host(2), port), WAIT_S).close()
    move_member(machines, 1, 2, 1)
    machines.await_voters(1, [3])
    machines.await_shards(1, [1])
    machines.expect_all("first")


@case(timeout=200)
def roles_and_priorities_move_also_from_a_dead_machine(env: Environment) -> None:
    machines = Machines(env, 3)
    machines.create(machines.host(1), machines.host(2), "--witness", machines.host(3))
    machines.bring_up(1, 2, 3)
    machines.write_all("first")
    before = [machines.roles(shard)[2] for shard in range(3)]
    move_member(machines, 0, 2, 4)
    machines.servers[2].kill()
    for shard in 1, 2:
        move_member(machines, shard, 2, 4)
    for shard in range(3):
        machines.await_voters(shard, [1, 3, 4])
        expect_equal(machines.roles(shard)[4], before[shard])
    machines.servers[1].kill()
    machines.expect_all("first")


def split_first_cluster(env: Environment, host: int) -> Machines:
    """Machine 1 becomes shard 0, and shard 1 runs on the given one."""
    machines = Machines(env, 2)
    machines.found_without_shards(1)
    machines.write_all("first")
    machines.begin_split(0, machines.host(host))
    if host != 1:
        machines.boot(machines.machine(host))
    machines.run("client", "shard", "split")
    return machines


@case(timeout=120)
def revoke_hits_the_named_machine_or_none(env: Environment) -> None:
    machines = split_first_cluster(env, 2)
    for words in (("revoke", "server", "7"), ("revoke", "server", machines.host(7)),
                  ("--shard", "0", "revoke", "server", "101"),
                  ("--shard", "1", "revoke", "server", "1")):
        expect("describes no machine" in machines.run("client", *words, status=1), "why", words)
    expect(not (machines.directory / "revoked.txt").exists(), "nothing is revoked")
    for words in (("revoke", "server", "101"), ("--shard", "1", "revoke", "server", "101"),
                  ("revoke", "server", machines.host(2))):
        before = [machines.text(f"server-{number}.conf") for number in (1, 2)]
        expect(f" of {machines.host(2)}:8080, and" in machines.run("client", *words), "who", words)
        expect(machines.text("server-1.conf") == before[0]
               and machines.text("server-2.conf") != before[1], "the new key", words)
        machines.servers[2].terminate()
        machines.boot(machines.servers[2])
        machines.await_voters(1, [101])
    machines.expect_all("first")
    machines.run("client", "--shard", "0", "member", "add", f"101={machines.host(3)}:8080",
                 "--learner")
    said = machines.run("client", "revoke", "server", "101", status=1)
    expect("ambiguous" in said and machines.host(2) in said and machines.host(3) in said, said)


@case(timeout=120)
def both_sides_of_a_split_move_and_are_split_again(env: Environment) -> None:
    machines = split_first_cluster(env, 2)
    said = move_member(machines, 1, 2, 3)
    expect("(node 102)" in said and f"revoke server {machines.host(2)}" in said, said)
    machines.servers[2].kill()
    said = move_member(machines, 0, 1, 3)
    expect(f"revoke server {machines.host(1)}" in said, said)
    machines.servers[1].kill()
    machines.servers[3].terminate()
    machines.boot(machines.servers[3])
    machines.expect_all("first")
    machines.begin_split(1, machines.host(4))
    machines.boot(machines.machine(4))
    machines.run("client", "shard", "split")
    machines.expect_all("first")
    machines.run("client", "health")


@case(timeout=120)
def the_first_shard_leaves_and_returns_to_the_directory_above_its_child(env: Environment) -> None:
    machines = split_first_cluster(env, 1)
    expect("has no other member" not in move_member(machines, 0, 1, 2), "shard 1 is still there")
    await_deletion(machines.data(1))
    expect(has_data(machines.data(1, 1)), "the other member's data is deleted")
    move_member(machines, 0, 2, 1)
    machines.servers[1].terminate()
    machines.boot(machines.servers[1])
    machines.expect_all("first")


@case(timeout=120)
def an_interrupted_move_continues_and_a_finished_one_changes_nothing(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.create(machines.host(1))
    machines.bring_up(1)
    machines.write_all("first")
    words = words_for(machines, 1, 1, 2)
    before = machines.files()
    expect("would move" in machines.run("client", *words, "--dry-run"), "no plan")
    expect_equal(machines.files(), before)
    for _ in range(2):
        with moving(env, words, machines.variables) as move:
            move.process.kill()
        expect_equal([one["id"] for one in machines.members(1)["members"]], [1, 2])
    after = machines.files()
    expect_equal(after | before, before | {machines.file(2): after[machines.file(2)]})
    machines.boot(machines.machine(2))
    machines.await_line(machines.servers[2], "serving clients")
    result = json.loads(machines.run("client", "--json", *words))
    expect_equal((result["from"]["id"], result["to"]["id"]), (1, 2))
    expect("has no member on" in machines.run("client", *words), "no explanation")
    expect_equal(machines.files(), after)
    machines.expect_all("first")


@case(timeout=120)
def mistakes_are_refused_and_change_nothing(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.create(machines.host(1), machines.host(2))
    machines.bring_up(1, 2)
    first, second, other = map(machines.host, (1, 2, 3))
    before = machines.files()
    for words, status, reason in [
            (["0", first, second], 1, "--force"),
            (["0", other, machines.host(4)], 1, "members are"),
            (["0", first, first], 1, "already"), (["2", first, other], 1, "no shard 2"),
            (["x", first, other], 2, "number"), (["0", first], 2, "FROM-HOST TO-HOST"),
            (["0", first, f"{second},{other}"], 2, "one host"),
            (["0", first, second + ":8081", "--force"], 1, "share a port")]:
        said = machines.run("client", "shard", "move", *words, status=status)
        expect(reason in said, "another reason", words, said)
    said = machines.run("client", "shard", "move", "0", first, second, "--force", "--dry-run")
    expect(f"to {second}:8082 (node 3)" in said, said)
    expect_equal((machines.files(), len(machines.members(0)["members"])), (before, 2))
    done = env.client(env.cluster(1), "shard", "move", "0", first, other)
    expect(b"has no shards" in done.stderr, "another reason", done)


@case(timeout=120)
def a_machine_without_room_is_refused(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.create(machines.host(1))
    machines.bring_up(1)
    small = machines.machine(2)
    small.binary = limited_binary(env, 100)
    move_member(machines, 1, 1, 2)
    words = [*words_for(machines, 0, 1, 2), "--dry-run"]
    machines.run("client", *words)
    done = env.run("client", "put", machines.key_of(0), "--stdin", stdin=os.urandom(50 << 20),
                   environment=machines.variables, timeout=WAIT_S)
    expect_equal(done.returncode, 0, done.stderr)
    said = machines.run("client", *words, status=1)
    expect("would have room for" in said, said)
    machines.run("client", *words, "--force")


@case(timeout=90)
def without_the_directory_the_section_is_printed(env: Environment) -> None:
    shards = Shards(env, 2, arguments=["--priority", "5"]).start()
    key, old = shards.key_of(1), shards.servers[1]
    shards.succeed("put", key, "value")
    address = f"127.0.0.2:{env.ports.take()}"
    with moving(env, ["--cluster", shards.text, "shard", "move", "1", old.address, address],
                {}) as move:
        lines = re.findall(r"(?m)^    (.*)$", move.said())
        expect(lines[0] == "[shard 1]" and "priority = 5" in lines, "another section", lines)
        path = Path(env.folder, "new.conf")
        path.write_text("\n".join(lines) + "\n", encoding="utf-8")
        new = env.lone_server(["--config", str(path)])
        new.start("--data-dir", new.data)
        expect("delete its section or its service" in move.end(), move.said())
    old.expected_end = True

    def has_moved() -> bool:
        row = json.loads(shards.run("--json", "shard", "list").stdout)["shards"][1]
        return (row["keys"], [member["address"] for member in row["members"]]) == (1, [address])

    wait_until(has_moved, 10, "the list has only the new member")


@case(timeout=120)
def members_of_both_sides_of_a_split_move_by_snapshot(env: Environment) -> None:
    shards = Shards(env, 0, 3, witness=True).start()
    keys = [f"key{index}" for index in range(50)]
    fill(shards, keys)
    shards.split(0)
    for number, place, new_id in (1, 2, 104), (1, 0, 105), (0, 0, 4):
        old = shards.clusters[number].servers[place]
        address = f"127.0.0.{2 + place}:{env.ports.take()}"
        old.expected_end = True
        shards.succeed("--shard", str(number), "snapshot", "compact")
        words = ["--cluster", shards.text, "shard", "move", str(number), old.address, address]
        with moving(env, words, {}) as move:
            lines = re.findall(r"(?m)^    (.*)$", move.said())
            expect(f"node-id = {new_id}" in lines and ("witness = yes" in lines) == old.is_witness,
                   "another section", lines)
            path = Path(env.folder, f"{new_id}.conf")
            path.write_text("\n".join(lines) + "\n", encoding="utf-8")
            new = env.lone_server(["--config", str(path)])
            new.start("--data-dir", f"{new.data}-{new_id}")
            move.end()
    for cluster in shards.clusters:
        cluster.servers[1].kill()  # The new data members must lead now.
    rest = shards.clusters[0].servers[2].address + "," + address
    done = env.run("client", "--cluster", rest, "list", timeout=WAIT_S)
    expect_equal(sorted(done.stdout.decode().split()), sorted(keys), done.stderr)


@case(timeout=90)
def the_list_has_the_load_of_all_members_whatever_the_client_names(env: Environment) -> None:
    shards = Shards(env, 2)
    shards.clusters.append(env.cluster(3, [1001, 1002, 1003], ["--shard", "2"], start=False))
    shards.start()
    key, large = shards.key_of(2), shards.clusters[2]
    firsts = [cluster.servers[0].address for cluster in shards.clusters]

    def listed(cluster: str) -> Any:
        return json.loads(env.run("client", "--cluster", cluster, "--json", "shard", "list").stdout)

    def shows_load() -> bool:
        with resp.Connection(large.followers()[0].client_address) as connection:
            connection.pipeline([("INCR", key)] * 5000)
        loads = [one["commands_per_second"] for one in listed(shards.text)["shards"]]
        return bool(loads[2] > 1000 and loads[0] + loads[1] < 100)

    wait_until(shows_load, WAIT_S, "the load is in shard 2")
    for cluster in shards.text, firsts[0], "/".join(firsts[:2]), "/".join(firsts):
        rows = listed(cluster)["shards"]
        expect_equal([[member["id"] for member in one["members"]] for one in rows],
                     [[1], [1], [1001, 1002, 1003]], cluster)
        expect_equal((rows[2]["leader"], rows[2]["keys"]), (large.wait_leader().id, 1), cluster)
        expect(all(0 <= one["leader_cpu_percent"] <= 100 for one in rows), "no CPU time", rows)
    table = shards.succeed("shard", "list")
    expect(re.search(r"OPS/S +CPU .*\n.* \d+ +\d+% ", table), "no columns for the load", table)
    plan = shards.succeed("shard", "move", "2", large.servers[0].address, "127.0.0.2", "--dry-run")
    expect("(node 1004)" in plan, "another id", plan)


@case()
def the_list_shows_a_directory_with_one_row(env: Environment) -> None:
    """Only an unfinished or canceled first split leaves one, so this encodes it."""
    shards = Shards(env, 1).start(assemble=False)
    server = shards.servers[0]
    row = struct.pack("<5Q4IQI", 1, 7, 0, server.status().cluster_id, 0, 0, 0, CLIENT_OFFSET, 1,
                      server.id, 0) + native.sized(server.address.encode())
    directory = struct.pack("<QQI", 5, 6, 1) + row + struct.pack("<HB", SLOTS, 0)
    escaped = "".join(f"\\x{byte:02x}" for byte in directory)
    expect_equal(shards.run(stdin=f'kv.shard assign 0 "{escaped}"\n'.encode()).stderr, b"")
    shards.succeed("put", "key", "value")
    rows = json.loads(shards.succeed("--json", "shard", "list"))["shards"]
    expect_equal([(one["state"], one["slots"], one["keys"]) for one in rows],
                 [("serving", [[0, 16383]], 1)])


if __name__ == "__main__":
    run()
