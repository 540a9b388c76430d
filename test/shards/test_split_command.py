"""`kvapp client shard split` and `shard cancel`, and the other tools in a split cluster."""

import json
import os
import re
import shutil
import socket
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from cluster import SMALL_SEGMENTS, Environment
from console import Console, admitted_console
from control_group import limited_binary
from machines import Machines
from sharded_cluster import Shards
from small_disk import small_disk
from split_load import expect_stored, fill
from tap import case, expect, expect_equal, run, wait_until
from terminal import PROMPT, Terminal
from workstation import WAIT_S, start_and_wait

KEYS = [f"key{index}" for index in range(200)]


def refusal(shards: Shards, *words: str, status: int = 1) -> str:
    done = shards.run(*words)
    expect_equal(done.returncode, status, done)
    return done.stderr.decode()


def expect_in(part: str, text: str) -> None:
    expect(part in text, "the output lacks", part, text)


def split_of(shards: Shards, number: int) -> Any:
    return json.loads(shards.run("--json", "shard", "list").stdout)["shards"][number]["split"]


# ---- before a split ----

@case()
def a_preview_changes_nothing(env: Environment) -> None:
    shards = Shards(env, 0).start()
    fill(shards, KEYS)
    words = ["shard", "split", "0", "127.0.0.2", "127.0.0.2", "--witness", "127.0.0.3:7000"]
    expect_in("check-slots count", refusal(shards, *words, "--yes"))
    shards.succeed("config", "set", "check-slots", "enforce")
    expect_in("add --yes", refusal(shards, *words))
    said = shards.succeed(*words, "--dry-run", "--yes")
    for line in (r"0 +0-8191 +100 ", r"1 +8192-16383 +100 ", r"101 +127.0.0.2:8080 +9080 +data",
                 r"102 +127.0.0.2:8081 +9081 +data", r"103 +127.0.0.3:7000 +8000 +witness +64"):
        expect(re.search(line, said), "the preview lacks", line, said)
    plan = json.loads(shards.succeed("--json", *words, "--dry-run", "--slots", "7,100-4194"))
    expect_equal([(one["slots"], one["keys"]) for one in plan["shards"]],
                 [([[0, 6], [8, 99], [4195, 16383]], 150), ([[7, 7], [100, 4194]], 50)])
    expect_in("has no shards", refusal(shards, "shard", "list"))


@case()
def mistakes_are_explained(env: Environment) -> None:
    shards = Shards(env, 2).start()
    host = "127.0.0.2"
    for words, status, sentence in [
            ([], 1, "no shard is being split"),
            ([host], 2, "begin with the number of the shard"),
            (["0"], 2, "name the new servers"),
            (["0", host, "--witness"], 2, "--witness goes before a host"),
            (["0", "0.0.0.0"], 2, "wildcard"),
            (["0", host, "--slots", "9-5"], 2, "--slots takes"),
            (["0", host, "--slots", "16384"], 2, "--slots takes"),
            (["0", host, "--shard", "0"], 2, "omit --shard"),
            (["0", host, "--slots", "9000"], 1, "belongs to shard 1"),
            (["0", host, "--slots", "0-8191"], 1, "each side needs"),
            (["2", host], 1, "there is no shard 2"),
            (["0", host, "--witness", host], 1, "majority"),
            (["0", shards.servers[1].address], 1, "would share a port"),
            (["0", "db4.invalid"], 1, "loopback")]:
        expect_in(sentence, refusal(shards, "shard", "split", *words, "--yes", status=status))
    expect_in("no shard is being split", refusal(shards, "shard", "cancel"))
    expect_in("Usage", refusal(shards, "shard", "cancel", "--yes", status=2))


@case()
def an_assembly_does_not_add_an_empty_shard(env: Environment) -> None:
    shards = Shards(env, 2).start()
    shards.clusters.append(shards.new_cluster(2).start())
    expect_in("shard split", refusal(shards, "shard", "assemble"))


@case()
def a_terminal_asks_and_ctrl_c_leaves_the_split_running(env: Environment) -> None:
    shards = Shards(env, 2).start()
    child = shards.new_servers(1, witness=True)
    line = " ".join(shards.split_words(1, child)) + "\n"
    with Terminal(env, shards, env.folder) as terminal:
        for typed, awaited in [("", PROMPT), (line, "[y/N]"), ("\n", "nothing was changed"),
                               (line, "[y/N]"), ("y\n", "waiting for node 201"),
                               ("\x03", "The split continues;"), ("shard list\n", "Split: 4096")]:
            terminal.type(typed)
            terminal.wait_for(awaited)
        child.start(wait=False)
        shards.finish_split(child)
        terminal.type("dbsize\n")
        terminal.wait_for("Shard 2:")


@case()
def a_split_cluster_that_loses_its_data_is_not_founded_without_shards(env: Environment) -> None:
    home = {"XDG_STATE_HOME": os.path.join(env.folder, "state")}
    shards = Shards(env, 0).start()
    server, = shards.servers
    server.terminate()
    server.start(environment=home)
    shards.split(0)
    server.terminate()
    shutil.rmtree(server.data)
    server.start(environment=home)
    wait_until(lambda: "`kvapp client found`" in server.log(), 15, "the server waits")
    expect_in("restart it with `shard = 0`",
              shards.run("shard", "assemble", "--force").stderr.decode())
    server.terminate()
    server.arguments += ["--shard", "0"]
    server.start(environment=home)
    expect_in("shard 0: emptied", shards.succeed("shard", "assemble", "--force"))


# ---- during a split ----

@case(timeout=60)
def a_waiting_split_is_shown_and_survives_a_failover(env: Environment) -> None:
    shards = Shards(env, 0, 3).start()
    fill(shards, KEYS)
    child = shards.new_servers(0, witness=True)
    first, late, witness = child.servers
    words = [*shards.split_words(0, child), "--yes", "--force"]
    said = shards.succeed(*words, "--no-wait")
    expect(re.search(rf"kvapp server .*--bind {witness.address} .*--witness.* --shard 1", said),
           "no command for the witness", said)
    start_and_wait(first)
    start_and_wait(witness)
    wait_until(lambda: [one["reachable"] for one in split_of(shards, 0)["servers"]]
               == [True, False, True], 10, "two new servers reply")
    done = shards.run("status")
    for said in (done.stdout + done.stderr).decode(), shards.succeed("shard", "list"):
        expect_in(f"{late.address}, {witness.address} (witness)", said)
        expect_in(f"node 102 at {late.address}", said)
    expect_in("only one split", refusal(shards, "shard", "split", "0", "127.0.0.2", "--yes"))
    with Terminal(env, shards, env.folder, *words) as terminal:
        terminal.wait_for("node 102 is not connected yet")
        terminal.wait_for("waiting")
        shards.await_leader(0).kill()
        late.arguments[late.arguments.index("--join") + 1] = shards.await_leader(0).address
        late.start()
        terminal.wait_for("OK, shard 1 serves 8192 slots", 40)
    shards.finish_split(child)
    expect_stored(shards, KEYS, b"v")
    expect_in("already", shards.run(*words).stderr.decode())
    expect_equal(len(json.loads(shards.succeed("--json", "shard", "list"))["shards"]), 2)


@case(timeout=60)
def a_cancelled_split_can_be_repeated(env: Environment) -> None:
    shards = Shards(env, 0).start()
    fill(shards, KEYS)
    for result in "has no shards again", "keeps all its slots":
        child = shards.new_servers(0, 2)
        early = child.servers[0]
        shards.begin_split(0, child)
        start_and_wait(early)
        early.expected_end = True
        said = shards.succeed("shard", "cancel")
        for part in result, early.address, child.servers[1].address, "delete their data":
            expect_in(part, said)
        early.destroy()
        expect_stored(shards, KEYS, b"v")
        if len(shards.clusters) == 1:
            expect_equal(shards.ask(0, "EXISTS", *KEYS), len(KEYS))
        shards.split(0, child=child)
        expect_stored(shards, KEYS, b"v")
    expect_in("no shard is being split", refusal(shards, "shard", "cancel"))


@case(timeout=90)
def a_server_that_is_too_small_gets_no_data_and_limits_nobody(env: Environment) -> None:
    shards = Shards(env, 0).start()
    value = os.urandom(500 * 1000)
    fill(shards, KEYS, value)
    child = shards.new_servers(0)
    small = child.servers[0]
    small.binary = limited_binary(env, 80)
    shards.begin_split(0, child)
    small.start()
    wait_until(lambda: "give it more memory" in (split_of(shards, 0)["problem"] or ""), WAIT_S,
               "the split says why it waits")
    expect_in("split_waits", shards.run("--json", "health").stdout.decode())
    expect_equal(split_of(shards, 0)["servers"][0]["index"], 0)
    expect_equal(fill(shards, ["more"], value), ["more"])
    small.terminate()
    small.binary = env.binary
    small.start()
    shards.finish_split(child)
    expect_stored(shards, KEYS[:20], value)


@case(timeout=90)
def a_witness_without_disk_space_gets_no_data_until_it_has_some(env: Environment) -> None:
    shards = Shards(env, 0, arguments=SMALL_SEGMENTS).start()
    value = os.urandom(50 * 1000)
    fill(shards, KEYS, value)
    child = shards.new_servers(0, witness=True)
    plan = shards.succeed("--json", *shards.split_words(0, child), "--dry-run", "--force")
    needed = json.loads(plan)["servers"][2]["disk_bytes"]
    expect(2 * len(KEYS) * len(value) < needed < 50 << 20, "another estimate", needed)
    witness = child.servers[2]
    with small_disk(witness.data):
        ballast = Path(witness.data, "ballast")
        ballast.write_bytes(bytes((64 << 20) - needed + (2 << 20)))
        shards.begin_split(0, child)
        child.start(wait=False)
        wait_until(lambda: re.search(r"node 103 .* MB of disk space, but needs .*: free or add",
                                     split_of(shards, 0)["problem"] or ""), WAIT_S, "the cause")
        expect_equal([one["index"] for one in split_of(shards, 0)["servers"]], [0, 0, 0])
        os.truncate(ballast, ballast.stat().st_size - (4 << 20))
        shards.finish_split(child)
        expect_stored(shards, KEYS[:20], value)
        witness.kill()


@case(timeout=90)
def the_progress_of_a_snapshot_is_shown(env: Environment) -> None:
    shards = Shards(env, 0, arguments=["--snapshot-rate", "1M"]).start()
    fill(shards, KEYS[:40], os.urandom(100 * 1000))
    shards.succeed("snapshot", "compact")
    child = shards.new_servers(0)
    shards.begin_split(0, child)
    child.start(wait=False)
    wait_until(lambda: re.search(r"node 101 has [1-9]\d?% of a snapshot",
                                 shards.succeed("shard", "list")), WAIT_S, "a percentage")
    wait_until(lambda: (split_of(shards, 0)["servers"][0]["snapshot_percent"] or 0) >= 50, WAIT_S,
               "the percentage rises")
    shards.finish_split(child)


# ---- after a split ----

def shards_known_to(console: Console) -> set[int]:
    return {one.get("shard") for one in console.get("/proxy")["servers"]}


@case(timeout=60)
def tools_find_the_shards_that_are_not_listed(env: Environment) -> None:
    shards = Shards(env, 0).start()
    with admitted_console(env, shards.text) as console:
        shards.split(0)
        old_lists = [shards.text, *(cluster.text for cluster in shards.clusters)]
        expect_equal(console.request("/").status, 200)
        shards.split(1)
        fill(shards, KEYS)
        wait_until(lambda: shards_known_to(console) == {0, 1, 2}, 10, "the console knows")
        path = f"/node/2.201/browse/value?key={shards.key_of(2)}"
        wait_until(lambda: console.request(path).status == 200, 10,
                   "the console reaches the newest shard")

    def client(lists: str, *words: str) -> Any:
        return json.loads(env.run("client", "--cluster", lists, "--json", *words).stdout)

    for lists in old_lists:
        for words in ["status"], ["health"], ["upgrade"], ["dbsize"], ["shard", "list"]:
            found = client(lists, *words)
            expect_equal((found["ok"], len(found["shards"])), (True, 3), words)
        expect_equal(len(env.run("client", "--cluster", lists, "list").stdout.splitlines()),
                     len(KEYS))
        expect_equal(client(lists, "--shard", "2", "member", "list")["leader"], 201)
        expect_equal(client(lists, "get", shards.key_of(2))["value"], "v")
        expect_equal(len(client(lists, "shard", "assemble")["shards"]), 3)
    with admitted_console(env, old_lists[0]) as console:
        expect_equal(shards_known_to(console), {0, 1, 2})
    shards.clusters[0].stop()
    expect_equal([one["state"] for one in client(old_lists[0], "shard", "list")["shards"]],
                 ["unreachable", "serving", "serving"])


@case(timeout=60)
def an_open_shell_follows_splits_and_a_cancellation(env: Environment) -> None:
    shards = Shards(env, 0).start()
    script = "eval \"return redis.call('INCR', KEYS[1])\" 1 a\n"  # The key moves in each split.
    with Terminal(env, shards.clusters[0], env.folder) as terminal:
        def enter(line: str, awaited: str) -> str:
            terminal.type(line)
            said: str = terminal.wait_for(awaited)
            terminal.wait_for(PROMPT)
            return said

        terminal.wait_for(PROMPT)
        enter("put a 100\n", "OK")
        enter(script, "101")
        shards.begin_split(0, shards.new_servers(0))
        enter("dbsize\n", "Shard 0:")
        shards.succeed("shard", "cancel")
        expect("Shard" not in enter("status\n", "leader "), "the shell still sees a shard")
        shards.split(0)
        enter(script, "102")
        shards.split(1)
        enter(f"multi\n{script}exec\n", "103")
        shards.split(2)
        enter("incr a\n", "104")
        shards.split(3)
        enter("flushall\ny\n", "Shard 4:")
    expect_equal(shards.ask(4, "EXISTS", "a"), 0)


@case(timeout=120)
def new_servers_get_free_ports_and_only_new_machines_get_files(env: Environment) -> None:
    machines = Machines(env, 2)
    one, two, three, four = (machines.host(number) for number in range(1, 5))
    machines.create(one, two, "--audit", "-", "--etcd-port", "2379")
    machines.bring_up(1, 2)
    machines.run("client", "put", "a", "moves")
    before = machines.files()
    said = machines.begin_split(1, three, one, "--witness", two)
    for part in "server-3.conf for node 201", f"{one}:8080 starts node 202":
        expect_in(part, said)
    expect_equal(machines.files(), before | {machines.file(3): machines.file(3).read_bytes()})
    expect_in("audit = -", machines.text("server-3.conf"))
    machines.boot(machines.machine(3))
    machines.run("client", "shard", "split")
    expect_in(f"/201={three}:8080,202={one}:8082,203={two}:8082\n", machines.text("admin.conf"))
    expect_equal(machines.run("client", "--shard", "2", "get", "a"), "moves\n")
    machines.await_voters(2, [201, 202, 203])
    expect_equal(machines.roles(2), {201: (False, 2), 202: (False, 1), 203: (True, 1)})
    socket.create_server((three, 2379)).close()  # Only shard 0 has etcd's port.
    machines.servers[3].terminate()
    machines.await_voters(2, [202, 203])
    machines.run("client", "--shard", "2", "member", "replace", "201", four)
    machines.boot(machines.machine(4))
    machines.await_voters(2, [202, 203, 204])
    expect_equal(machines.run("client", "get", "a"), "moves\n")


@case(timeout=120)
def a_member_that_missed_a_split_is_not_blamed_for_its_certificate(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.create(*map(machines.host, (1, 2, 3)))
    machines.bring_up(1, 2, 3)
    machines.begin_split(1, machines.host(4))
    machines.await_line(machines.servers[3], r"shard 1: .*learners 201")
    machines.servers[3].terminate()
    child = machines.boot(machines.machine(4))
    machines.run("client", "shard", "split")
    for number in 1, 2:
        machines.servers[number].terminate()
    machines.boot(machines.servers[3])
    machines.await_line(machines.servers[3], r"refused this server: .*their split has ended")
    expect("does not match the host" not in child.log(), "the new server's log", child.log())


@case(timeout=120)
def a_cluster_of_init_becomes_shard_0_and_keeps_its_files(env: Environment) -> None:
    machines = Machines(env, 2)
    one, two, three = (machines.host(number) for number in range(1, 4))
    machines.found_without_shards(1)
    first = machines.servers[1]
    machines.write_all("kept")
    files = machines.text("server-1.conf"), machines.text("admin.conf")
    machines.begin_split(0, one, two)
    machines.boot(machines.machine(2))
    wait_until(lambda: re.search(r"(?m)^ +1 +serving", machines.run("client", "shard", "list")),
               WAIT_S, "the split ends without the command")
    expect_equal((machines.text("server-1.conf"), machines.text("admin.conf")), files)
    first.terminate()
    machines.boot(first)
    machines.expect_all("kept")
    said = machines.run("cert", "--renew", "--names", "new.example")
    for address in f"{one}:9080", f"{one}:9081", f"{two}:9080":
        wait_until(lambda address=address: b"new.example" in certificate_at(address), WAIT_S,
                   f"{address} has the new name after: {said}")
    machines.run("client", "--shard", "0", "member", "add", three)
    expect_in(f"/101={one}:8081,102={two}:8080\n", machines.text("admin.conf"))
    machines.boot(machines.machine(3))
    machines.await_voters(0, [1, 2])


@case(timeout=120)
def an_emptied_shard_0_from_init_accepts_no_key(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.found_without_shards(1)
    first = machines.servers[1]
    machines.write_all("kept")
    with ThreadPoolExecutor() as pool:
        said = pool.submit(machines.run, "client", "shard", "split", "0", machines.host(2), "--yes")
        wait_until(machines.file(2).exists, WAIT_S, "the new server has a file")
        machines.boot(machines.machine(2))
        said.result()
    machines.run("client", "put", "a", "of shard 1")
    state = Path(f"{machines.file(1)}.state")
    wait_until(lambda: machines.host(2).encode() in state.read_bytes(), WAIT_S, "it knows shard 1")
    first.terminate()
    shutil.rmtree(machines.directory / "data-server-1")
    start_and_wait(first, environment=machines.variables)
    expect_in("empty data directory", machines.run(
        "client", "--cluster", machines.host(1) + ":8080", "--timeout", "2s", "put", "a",
        "misplaced", status=3))
    expect_in("shard 0: emptied", machines.run("client", "shard", "assemble", "--force"))
    expect_equal(machines.run("client", "get", "a"), "of shard 1\n")
    machines.write_all("later")


def certificate_at(address: str) -> bytes:
    host, port = address.split(":")
    return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((host, int(port))))


@case(timeout=90)
def a_machine_without_room_is_refused(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.create(machines.host(1))
    machine = machines.machine(1)
    machine.binary = limited_binary(env, 140)
    machines.boot(machine)
    machines.run("client", "shard", "assemble")
    words = ["client", "shard", "split", "0", *[machines.host(1)] * 3, "--dry-run"]
    machines.run(*words)
    done = env.run("client", "put", machines.key_of(0), "--stdin", stdin=os.urandom(40 << 20),
                   environment=machines.variables, timeout=WAIT_S)
    expect_equal(done.returncode, 0, done.stderr)
    expect_in("would have room for", machines.run(*words, status=1))
    machines.run(*words, "--force")


@case(timeout=90)
def a_machine_with_room_is_accepted_although_its_shard_has_a_small_member(env: Environment) -> None:
    machines = Machines(env, 1)
    large, small = machines.host(1), machines.host(2)
    machines.run(*machines.init_words(large, small))
    machines.machine(1)
    machines.machine(2).binary = limited_binary(env, 100)
    for machine in machines.servers.values():
        machines.boot(machine)
    machines.run("client", "config", "set", "check-slots", "enforce")
    done = env.run("client", "put", "key", "--stdin", stdin=os.urandom(20 << 20),
                   environment=machines.variables, timeout=WAIT_S)
    expect_equal(done.returncode, 0, done.stderr)
    words = ["client", "shard", "split", "0", "--dry-run"]
    wait_until(lambda: "would have room for" in env.run(
        *words, *[small] * 3, environment=machines.variables).stderr.decode(), WAIT_S, "a refusal")
    machines.run(*words, *[large] * 3)


@case(timeout=90)
def a_machine_without_disk_space_is_refused(env: Environment) -> None:
    machines = Machines(env, 2)
    host = machines.host(1)
    machines.create(host)
    with small_disk(str(machines.directory / "data-server-1")):
        machines.bring_up(1)
        words = ["client", "shard", "split", "0", "--dry-run", host]
        expect(re.search(r"MEMORY +DISK\n.* MiB +12(\.0)? MiB", machines.run(*words)), "no column")
        more = [host, host, "--witness", host, "--witness", host]
        said = machines.run(*words, *more, status=1)
        expect(re.search(r"of free disk space, but needs 60.* add disk space", said), said)
        machines.run(*words, *more, "--force")
        machines.servers[1].kill()


if __name__ == "__main__":
    run()
