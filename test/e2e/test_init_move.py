"""`kvapp init --move`, which gives servers new addresses while the cluster has no quorum."""

import json
import os
import re
import shlex
import shutil
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import ELECTIONS, SMALL_SEGMENTS, Environment
from hosts import PROTECTIONS, WAIT_S, refusals, run_ip, site_of
from manual import commands_of
from namespaces import enter_namespaces
from tap import case, expect, expect_equal, run, wait_until
from workstation import Terminal


def move_all(terminal: Terminal, ids: list[int]) -> str:
    """Moves the servers to other hosts and ports as printed, and returns the instructions."""
    addresses = {number: f"127.0.0.{10 + number}:{terminal.env.ports.take()}" for number in ids}
    for server in terminal.servers.values():
        if server.running:
            server.terminate()
    output = terminal.run("init", "--move", *(f"{key}={new}" for key, new in addresses.items()))
    terminal.start_printed(output)
    expect_equal(terminal.run("client", "get", "planet"), "earth\n", "the key")
    terminal.wait_for_voters(ids)
    terminal.run(*shlex.split(re.findall(r"(?m)^    kvapp (client .*)", output)[0]))
    members = json.loads(terminal.run("client", "--json", "member", "list"))["members"]
    expect_equal({one["id"]: one["address"] for one in members}, addresses, "the addresses")
    terminal.run("client", "put", "planet", "mars")
    return output


@case(timeout=90)
def a_single_server_moves(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(1)
    move_all(terminal, [1])
    before = terminal.contents()
    for words, cause in ((("1",), "Usage"), (("1=127.0.0.1:1", "2=127.0.0.1:2"), "Usage"),
                         (("1=127.0.0.010:1",), "leading zeros")):
        expect(cause in terminal.run("client", "member", "move", *words, status=2), cause, words)
    terminal.run("client", "member", "move", f"1={terminal.address()},2={terminal.address()}",
                 status=2)
    expect_equal(terminal.contents(), before, "the files after a list with an unknown member")


@case(timeout=120)
def added_servers_and_a_witness_move_together(env: Environment) -> None:
    """No file names its member or its role before the move, since all three servers have joined."""
    terminal = Terminal(env)
    terminal.init(1)
    for voters, role in (([1, 2], ()), ([1, 2, 3], ()), ([1, 2, 3, 4], ("--witness",))):
        terminal.start_printed(terminal.run("client", "member", "add", *role, terminal.address()))
        terminal.wait_for_voters(voters)
    terminal.run("client", "member", "remove", "1")
    removed = terminal.text("server-1.conf")
    move_all(terminal, [2, 3, 4])
    expect("ready to accept" not in terminal.servers[4].log(), "the witness never loads the data")
    members = json.loads(terminal.run("client", "--json", "member", "list"))["members"]
    expect_equal([one["id"] for one in members if one.get("witness")], [4], "the witnesses")
    expect_equal(terminal.text("server-1.conf"), removed, "the file of the removed server")


@case(timeout=180)
def a_majority_moves_as_the_manual_says(env: Environment) -> None:
    move, announce = commands_of("MEMBERSHIP.md", "Moving a single server or a majority")
    with site_of(env, PROTECTIONS) as site:
        site.paste("kvapp client put planet earth")
        site.wait_for_voters([1, 2, 3])
        for server in site.servers.values():
            server.terminate(WAIT_S)
        site.paste("mv ../db1/data ../db4; mv ../db2/data ../db5")
        for host in ("db1", "db2"):  # Connections to the old addresses time out.
            run_ip(f"link set {host} down")
        output = site.paste(move)
        site.expect_printed([announce], output)
        site.paste("mv kvapp.conf kvapp.old", site.root / "db3")
        expect_equal(site.join(output), ["db4", "db5", "db3"], "the machines with new files")
        wait_until(lambda: all("ready to accept" in site.servers[host].log()
                               for host in site.running()), WAIT_S, "all servers are ready")
        wait_until(lambda: "a quorum needs" not in site.attempt(announce)[1], WAIT_S,
                   "the leader has reached the others")
        site.wait_for_health()
        expect_equal([one["address"] for one in site.members()],
                     ["db4:8080", "db5:8080", "db3:8080"], "the addresses")
        expect_equal(site.paste("kvapp client get planet"), "earth\n", "the key")
        refusals(site, "db4")
        site.paste("kvapp client member remove 2")
        wait_until(lambda: "deleted the data" in site.servers["db5"].log(), WAIT_S,
                   "the new machine follows the cluster")


@case(timeout=120)
def servers_move_after_their_files_were_deleted(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.start_printed(terminal.run("init", terminal.address(), terminal.address(), "--witness",
                                        terminal.address(), *ELECTIONS, *SMALL_SEGMENTS))
    terminal.run("client", "put", "planet", "earth")
    terminal.wait_for_voters([1, 2, 3])
    wait_until(lambda: list(Path(terminal.servers[3].data).glob("MACHINE")), WAIT_S, "the state")
    for number, server in terminal.servers.items():
        server.terminate()
        for path in terminal.directory.glob(f"server-{number}.conf*"):
            path.unlink()
    expect("default options" in move_all(terminal, [1, 2, 3]), "a warning")
    members = json.loads(terminal.run("client", "--json", "member", "list"))["members"]
    expect_equal([one["id"] for one in members if one.get("witness")], [3], "the witnesses")


@case()
def a_move_keeps_the_options_and_can_be_repeated(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.run("init", "db1", "--witness", "db2", "db3", "--listen", "0.0.0.0:8080")
    path = terminal.directory / "server-1.conf"
    path.write_text("memory-max = 2G\n" + terminal.text(path.name), encoding="utf-8")
    output = terminal.run("init", "--move", "1=db4:8081", "2=fd00::5")
    expect("server-1.conf still has `listen" in output and "3.conf still" not in output,
           "a warning for each moved server", output)
    expect("\nmemory-max = 2G\n" in terminal.text(path.name), "the server's own option")
    expect("\nwitness = yes\n" in terminal.text("server-2.conf"), "the role")
    expect("cluster = 1=db4:8081,3=db3:8080,2=[fd00::5]:8080\n" in terminal.text("admin.conf"),
           "the administrator's file lists the witness last")

    def options() -> dict[Path, bytes]:
        return {path: text.split(b"-----")[0] for path, text in terminal.contents().items()}

    before = options()
    expect_equal(terminal.run("init", "--move", "1=db4:8081", "2=fd00::5"), output, "the output")
    expect_equal(options(), before, "the files, without their keys")


@case()
def a_move_changes_only_the_selected_cluster(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.run("init", "db1")
    other = Path(env.folder, "other")
    terminal.run("init", "db2", "--dir", other)
    before = terminal.contents()
    expect("export KVAPP_CONFIG=" in terminal.run("init", "--move", "1=db3", "--dir", other),
           "`member move` must reach that cluster")
    terminal.run("init", "--move", "1=db4", KVAPP_CONFIG=str(other / "admin.conf"))
    expect("1=db4:8080" in (other / "admin.conf").read_text(encoding="utf-8"), "the address")
    copy = shutil.copy(other / "admin.conf", env.folder)
    expect("CA's key" in terminal.run("init", "--move", "1=db5", KVAPP_CONFIG=copy, status=1),
           "a copy of the file has no directory")
    expect_equal(terminal.contents(), before, "the files of the default cluster")


@case()
def a_move_that_cannot_work_changes_no_file(env: Environment) -> None:
    terminal = Terminal(env)

    def expect_refusal(cause: str, status: int, *words: str) -> None:
        before = terminal.contents()
        output = terminal.run("init", "--move", *words, status=status)
        expect(cause in output, "the cause", words, output)
        expect_equal(terminal.contents(), before, "the files")

    expect_refusal("--dir", 1, "1=db4")
    terminal.run("init", "db1", "db2", "db3")
    for words, cause in (((), "id and new host"),
                         (("db4",), "id and new host"),
                         (("1=db4", "1=db5"), "twice"),
                         (("4=db4",), "no server 4"),
                         (("1=db2", "2=db1"), "address of server 2"),
                         (("1=db2:9080",), "share a port"),
                         (("1=localhost",), "loopback"),
                         (("1=db4;reboot",), "not a host name"),
                         (("1=db4:65000",), "65535"),
                         (("1=db4", "--restore"), "with --restore"),
                         (("1=db4", "--audit", "journal"), "with --audit")):
        expect_refusal(cause, 2, *words)
    last = terminal.directory / "server-3.conf"
    text = terminal.text(last.name)
    for line, cause in (("replace-lost = yes\n", "init --restore"), ("bnid = x\n", "3.conf:1")):
        last.write_text(line + text, encoding="utf-8")
        expect_refusal(cause, 1, "1=db4")
    last.unlink()
    (terminal.directory / "admin.conf").write_text(
        re.sub(r"\d=db", "db", terminal.text("admin.conf")), encoding="utf-8")
    expect_refusal("their ids", 1, "1=db4")


if __name__ == "__main__":
    enter_namespaces()
    run()
