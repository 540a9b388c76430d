"""Setup, replacement, backups, recovery and the other tools, in clusters with a witness."""

import json
import os
import re
import sys
import time
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from administrators import wait_for_log
from archives import Archive, Writes
from cluster import Cluster, Environment, check_all_there, fill, members, voters
from manual import commands_of
from migrating import Migrate, Redis
from tap import case, expect, expect_equal, run, wait_until
from undoing import Shell, suggested
from workstation import WAIT_S, Terminal, start_and_wait

SNAPSHOTS = ["--snapshot-entries", "50", "--snapshot-bytes", "10K"]


def witness_files(terminal: Terminal) -> list[int]:
    return sorted(int(path.stem.removeprefix("server-"))
                  for path in terminal.directory.glob("server-*.conf")
                  if "\nwitness = yes\n" in terminal.text(path.name))


def wait_for_witnesses(terminal: Terminal, ids: list[int]) -> None:
    def roles() -> tuple[list[int], bool]:
        found = json.loads(terminal.run("client", "--json", "member", "list"))["members"]
        return ([one["id"] for one in found if one.get("witness")],
                all(one["connected"] for one in found))
    wait_until(lambda: roles() == (ids, True), WAIT_S, f"the witnesses are {ids}")


def cluster_with_witness_first(env: Environment, *arguments: str) -> Cluster:
    cluster: Cluster = env.cluster(start=False, arguments=arguments)
    cluster.servers[0].arguments.append("--witness")
    cluster.start()
    return cluster


def wait_for_voters(env: Environment, cluster: Cluster, ids: list[int], witness: int) -> None:
    wait_until(lambda: voters(env, cluster) == ids, WAIT_S, f"the voters are {ids}")
    expect_equal([number for number, one in members(env, cluster).items() if one.get("witness")],
                 [witness], "the witnesses")


@case()
def init_makes_only_the_named_hosts_witnesses(env: Environment) -> None:
    terminal = Terminal(env)
    for line, cause in (("a b c --witness", "needs a host"), ("a --witness b", "data members"),
                        ("a --witness b,c", "data members"), ("a b --witness b", "twice")):
        expect(cause in terminal.run("init", *line.split(), status=2), "the cause", line)
    output = terminal.run(*"init --witness a b c --witness d e --maxmemory 900gb".split(),
                          KVAPP_WITNESS="yes")
    expect("d:8080, a witness" in output, "the list of files", output)
    expect_equal(witness_files(terminal), [1, 4], "the witnesses")
    expect("e:8080,1=a:8080,4=d:8080" in terminal.text("admin.conf"), "witnesses come last")
    output = terminal.run("config", "check", terminal.directory / "server-1.conf")
    expect("no errors" in output and "memory" not in output, "the check", output)
    terminal.run("client", "member", "remove", "1", "--witness", "--cluster", terminal.address(),
                 status=2)


@case(timeout=120)
def a_replacement_gets_the_role_of_its_predecessor(env: Environment) -> None:
    def replace(number: int, ids: list[int]) -> None:
        def is_dead() -> bool:
            found = json.loads(terminal.run("client", "--json", "member", "list"))["members"]
            return [one["id"] for one in found if not one["connected"]] == [number]

        terminal.run("client", "put", "moon", "1")
        wait_until(is_dead, WAIT_S, "only that member is disconnected")
        terminal.start_printed(
            terminal.run("client", "member", "replace", str(number), terminal.address()))
        terminal.wait_for_voters(ids)

    terminal = Terminal(env)
    terminal.init(2)
    terminal.start_printed(terminal.run("client", "member", "add", "--witness", terminal.address()))
    terminal.wait_for_voters([1, 2, 3])
    terminal.servers[1].kill()
    replace(1, [2, 3, 4])
    # After this, only its placement says that node 3 was a witness.
    for number in (3, 2, 4):
        terminal.servers[number].kill()
    for number in (2, 4):
        start_and_wait(terminal.servers[number], "--data-dir", terminal.servers[number].data)
    replace(3, [2, 4, 5])
    # This copy of a file is outdated, as after a conversion.
    (terminal.directory / "server-2.conf").write_text(
        "\nwitness = yes\n" + terminal.text("server-2.conf"), encoding="utf-8")
    wait_for_log(terminal.servers[5], "ready as a witness")
    terminal.servers[2].kill()
    replace(2, [4, 5, 6])
    wait_for_witnesses(terminal, [5])
    expect_equal(terminal.run("client", "get", "planet"), "earth\n", "the value")
    expect_equal(re.findall(r"(\d)=127", terminal.text("admin.conf")), list("465"), "the order")


@case(timeout=120)
def a_member_is_converted_by_a_command_or_in_its_file(env: Environment) -> None:
    def restart(number: int, edit: Callable[[str], str] = str) -> None:
        path = terminal.directory / f"server-{number}.conf"
        terminal.servers[number].terminate()
        path.write_text(edit(terminal.text(path.name)), encoding="utf-8")
        terminal.start(number, "--config", str(path))
        terminal.wait_for_voters([1, 2, 3])

    terminal = Terminal(env)
    terminal.init(2)
    terminal.start_printed(terminal.run("client", "member", "add", "--witness", terminal.address()))
    terminal.wait_for_voters([1, 2, 3])
    files = terminal.contents()
    convert = ("client", "member", "convert")
    for words, cause, status in ((("1", "witness"), "no majority", 1), (("3", "voter"), "role", 2),
                                 (("7", "data"), "not a member", 2)):
        expect(cause in terminal.run(*convert, *words, status=status), "the cause", words)
    command, = commands_of("WITNESS.md", "Converting a member")
    terminal.run(*command.split()[1:])
    wait_for_witnesses(terminal, [])
    terminal.run(*convert, "1", "witness")
    wait_for_witnesses(terminal, [1])
    restart(1)
    wait_for_log(terminal.servers[1], "ready as a witness")
    terminal.run(*convert, "1", "data")
    wait_for_witnesses(terminal, [])
    expect_equal(terminal.contents(), files, "the files")

    for number in 2, 3:  # Only the first file names its member.
        restart(number, lambda text: "witness = yes\n" + text)
        wait_for_witnesses(terminal, [number])
        restart(number)
        wait_for_witnesses(terminal, [number])
        restart(number, lambda text: text.removeprefix("witness = yes\n"))
        wait_for_witnesses(terminal, [])
    starts = terminal.servers[3].log().count("started process")
    restart(3, lambda text: "witness = yes\n" + text)
    wait_for_witnesses(terminal, [3])
    time.sleep(2)  # The agent reports the role, and the leader's responses must not revert it.
    expect_equal(terminal.servers[3].log().count("started process"), 1 + starts, "the starts")
    terminal.run(*convert, "3", "data")
    wait_for_witnesses(terminal, [])
    expect_equal(terminal.run("client", "get", "planet"), "earth\n", "the value")


@case(timeout=90)
def a_witness_is_replaced_by_a_server_that_joins_through_it(env: Environment) -> None:
    cluster = cluster_with_witness_first(env)
    new = env.joiner(cluster, 4, "--witness")
    words = ("member", "replace", "1", "4=" + new.address)
    wait_until(lambda: b" --witness" in env.client(cluster, "--timeout", "1s", *words).stdout,
               WAIT_S, "the suggested command has the option")
    new.start()
    cluster.servers[0].expected_end = True
    wait_until(lambda: env.client(cluster, *words).returncode == 0, WAIT_S, "the replacement")
    wait_for_voters(env, cluster, [2, 3, 4], witness=4)
    expect_equal(cluster.servers[0].wait(WAIT_S), 0, "the exit status of the removed witness")


@case(timeout=120)
def lost_directories_are_replaced_until_only_the_witness_has_data(env: Environment) -> None:
    cluster = cluster_with_witness_first(env, "--replace-lost", *SNAPSHOTS)
    witness, *others = cluster.servers
    written = fill(cluster, 150, 500)
    for server, ids, number in ((others[0], [1, 3, 1002], 1), (witness, [3, 1001, 1002], 1001)):
        server.destroy()
        server.start()
        wait_for_voters(env, cluster, ids, witness=number)
    check_all_there(cluster, written)
    cluster.wait_equal()
    for server in others:
        server.destroy()
    for server in others:
        server.start()
    wait_for_log(others[0], "`kvapp recover`")


@case(timeout=120)
def tools_skip_a_witness_that_is_listed_first(env: Environment) -> None:
    cluster, redis, archive = cluster_with_witness_first(env), Redis(env), Archive(env)
    shell = Shell(env, KVAPP_CLUSTER=cluster.text, KVAPP_TIMEOUT="30s")
    redis.send(("HSET", "planet", "name", "earth"))
    follower = Migrate(env, cluster, redis.url).wait_for("caught up")
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0)
    follower.expect_exit(0)
    with archive.archiver(cluster):
        wait_until(lambda: archive.names(".backup"), WAIT_S, "the first backup")
        shell.run("kvapp client del planet")
        archive.wait_for(Writes(cluster).add())
    shell.undo(suggested(shell.run("kvapp inspect archive --key planet --command del")))
    shell.run("kvapp export dump.rdb && kvapp client del planet latest && kvapp import dump.rdb")
    expect_equal(shell.run("kvapp client hget planet name"), "earth\n", "the value")
    shell.run("kvapp client ping && kvapp client command count")
    expect("witness" in shell.run("kvapp client shutdown", status=3), "no other server stops")
    shell.run("kvapp client --keyspace etcd put /a 1")
    shell.run("kvapp bench get --requests 10 --key-space 10")
    shell.run("kvapp reset-admin --data-dir " + cluster.servers[0].data)
    expect("user admin on" in shell.run("kvapp client acl list"), "the witness forwards a reset")


@case(timeout=90)
def a_backup_is_restored_and_a_witness_added(env: Environment) -> None:
    old, shell = cluster_with_witness_first(env), Shell(env)
    written = fill(old, 20, 100)
    shell.run(f"kvapp client --cluster {old.servers[0].address} backup saved")
    old.stop()
    cluster = env.cluster(size=2, start=False)
    for server in cluster.servers:
        shell.run(f"kvapp restore saved --cluster {cluster.text} --node-id {server.id} "
                  f"--data-dir {server.data}")
    cluster.start()
    witness = env.joiner(cluster, 3, "--witness")
    shell.run(f"kvapp client --cluster {cluster.text} member add --witness 3={witness.address}")
    witness.start()
    cluster.servers.append(witness)
    wait_for_voters(env, cluster, [1, 2, 3], witness=3)
    cluster.wait_stored().kill()
    check_all_there(cluster, written)


@case(timeout=90)
def a_cluster_is_recovered_from_the_witness_alone(env: Environment) -> None:
    cluster, shell = cluster_with_witness_first(env, *SNAPSHOTS), Shell(env)
    witness = cluster.servers[0]
    cluster.servers[1].destroy()
    written = fill(cluster, 150, 500)
    wait_until(witness.snapshots, WAIT_S, "a copied snapshot")
    written |= fill(cluster, 3, 10, prefix=b"late")
    cluster.servers[2].destroy()
    witness.kill()
    shell.run(f"kvapp inspect {witness.data} && kvapp verify --apply {witness.data}")
    output = shell.run(suggested(shell.run("kvapp recover " + witness.data), "recover"))
    expect("its usual options" in output, "the advice", output)
    witness.start()
    wait_for_log(witness, "so it ignores --witness")
    check_all_there(cluster, written)


@case(timeout=120)
def a_machine_that_recovers_its_witness_stays_enrolled(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(2)
    terminal.start_printed(terminal.run("client", "member", "add", "--witness", terminal.address()))
    terminal.wait_for_voters([1, 2, 3])
    terminal.servers[1].kill()
    terminal.run("client", "put", "planet", "mars")
    for number in 2, 3:
        terminal.servers[number].kill()
    terminal.run("recover", "--yes", terminal.servers[3].data)
    terminal.start(3, "--config", str(terminal.directory / "server-3.conf"))
    wait_until(lambda: env.run("client", "member", "convert", "3", "data",
                               environment=terminal.variables).returncode == 0,
               WAIT_S, "the machine has reported its member")
    wait_until(lambda: terminal.servers[3].log().count("ready to accept") == 2, WAIT_S, "a restart")
    terminal.start_printed(terminal.run("client", "member", "add", terminal.address()))
    terminal.wait_for_voters([3, 4])
    wait_for_witnesses(terminal, [])
    expect_equal(terminal.run("client", "get", "planet"), "mars\n", "the key")


if __name__ == "__main__":
    run()
