"""`kvapp init --shards`, and later changes of its members and certificates."""

import itertools
import re
import shutil
import socket
import subprocess
import sys
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from cluster import Environment
from machines import Machines, process_of, sections_of
from tap import case, expect, expect_equal, run, wait_until
from workstation import WAIT_S, Terminal


def with_witnesses(env: Environment, shard_count: int, *options: str) -> Machines:
    machines = Machines(env, shard_count)
    machines.create(machines.host(1), machines.host(2), "--witness", machines.host(3), *options)
    machines.bring_up(1, 2, 3)
    machines.write_all("first")
    return machines


@case(timeout=120)
def members_leaders_and_witnesses_are_spread_evenly(env: Environment) -> None:
    for hosts, shards, witness in [(3, 3, True), (3, 3, False), (6, 3, True), (6, 4, False),
                                   (9, 3, False), (4, 4, True), (12, 16, True), (1, 2, False)]:
        terminal = Terminal(env, f"config-{hosts}-{shards}-{witness}")
        names = [f"db{i}" for i in range(hosts)]
        said = terminal.run("init", *names[:-1], *["--witness"] * witness, names[-1],
                            "--shards", str(shards))
        expect("kvapp client shard assemble" in said, said)
        files = [sections_of(terminal.text(f"server-{i + 1}.conf")) for i in range(hosts)]
        lists = re.findall("cluster = (.*)", terminal.text("admin.conf"))[0].split("/")
        for shard in range(shards):
            members = [file[shard] for file in files if shard in file]
            expect_equal(sorted(lists[shard].split(",")),
                         sorted(f"{one['node-id']}={one['bind']}" for one in members))
            expect_equal(Counter("witness" if "witness" in one else one.get("priority", "1")
                                 for one in members),
                         Counter(["2", "1", "witness" if witness else "1"] if hosts > 1 else "1"))
        for counts in ([sum("witness" not in one for one in file.values()) for file in files],
                       [sum("priority" in one for one in file.values()) for file in files],
                       [len(file) for file in files]):
            expect(max(counts) - min(counts) <= 1, "uneven", hosts, shards, witness, counts)


@case(timeout=60)
def servers_on_one_host_get_ports_of_their_own(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.run("init", "127.0.0.1:7000,127.0.0.1:7001,127.0.0.1:8002", "--shards", "3")
    ports = [int(port) + offset for offset in (0, 1000, 2000)
             for port in re.findall(r"=127.0.0.1:(\d+)", terminal.text("admin.conf"))]
    expect_equal((len(ports), len(set(ports))), (27, 27))


@case(timeout=60)
def only_shard_0_gets_the_port_for_etcd_also_after_a_restore(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.run("init", "a", "b", "c", "--shards", "2", "--etcd-port", "2379",
                 "--http-port", "7000")
    terminal.run("init", "--restore", "d", "e", "f")
    expect_equal([(one.get("etcd-port"), one["http-port"])
                  for one in sections_of(terminal.text("server-1.conf")).values()],
                 [("2379", "7000"), (None, "7001")])
    # The machine derives its members' ports from these, as test_restore.py shows.
    ports = re.findall(r"(?m)^(?:etcd|http)-port = (.*)", terminal.text("server-4.conf"))
    expect_equal(sorted(ports), ["2379", "7000"])


@case(timeout=60)
def impossible_requests_are_refused_with_the_reason(env: Environment) -> None:
    terminal = Terminal(env)
    for words, reason in [("a --witness b", "at least three hosts"),
                          ("a b c d e f g", "at most 6 hosts"), ("a a b", "share a port"),
                          ("a b c --priority 3", "preferred leader"),
                          ("a b c --etcd-port 9081", "both use the port 9081"),
                          ("--recover", "takes no servers")]:
        said = terminal.run("init", *words.split(), "--shards", "2", status=2)
        expect(reason in said and not terminal.directory.exists(), words, said)
    terminal.run("init", "a", "b", "c", "--shards", "2")
    before = terminal.contents()
    expect("not work with shards" in terminal.run("init", "--move", "1=d", status=1), "--move")
    expect_equal(terminal.contents(), before)


@case(timeout=300)
def each_machine_leads_a_shard_and_a_lost_one_is_replaced(env: Environment) -> None:
    machines = with_witnesses(env, 3)
    wait_until(lambda: {machines.members(i)["leader"] for i in range(3)} == {1, 2, 3},
               WAIT_S, "each machine leads one shard")
    roles = [machines.roles(shard)[2] for shard in range(3)]
    machines.servers[2].kill()
    machines.expect_all("first")
    for shard in range(3):
        machines.run("client", "--shard", str(shard), "member", "replace", "2", machines.host(4))
    machines.boot(machines.machine(4))
    for shard in range(3):
        machines.await_voters(shard, [1, 3, 4])
        expect_equal((machines.roles(shard)[4], machines.members(shard)["members"][-1]["address"]),
                     (roles[shard], f"{machines.host(4)}:{8080 + shard}"))
    listed = re.findall("cluster = (.*)", machines.text("admin.conf"))[0]
    expect_equal([sorted(re.findall(r"(\d+)=", part)) for part in listed.split("/")],
                 [["1", "3", "4"]] * 3)
    machines.servers[1].kill()
    machines.expect_all("first")


@case(timeout=300)
def a_running_machine_starts_the_member_that_it_has_gained(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.create(machines.host(1))
    machines.bring_up(1)
    machines.run("client", "--shard", "1", "member", "add", machines.host(2))
    second = machines.boot(machines.machine(2))
    machines.await_voters(1, [1, 2])
    process, files = process_of(second, 1), machines.files()
    said = machines.run("client", "--shard", "0", "member", "add", machines.host(2))
    expect("as soon as kvapp runs there" in said and "kvapp join" not in said, said)
    machines.await_voters(0, [1, 2])
    expect_equal((process_of(second, 1), machines.files()), (process, files))
    said = machines.run("client", "--shard", "0", "member", "add", machines.host(1) + ":8081",
                        status=2)
    expect("another shard" in said, said)


@case(timeout=300)
def a_member_joins_the_machine_of_another_shard_and_is_revoked_later(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.create(*map(machines.host, range(1, 7)), "--http-port", "7500")
    machines.bring_up(*range(1, 7))
    host = next(i for i in range(1, 7) if 0 in sections_of(machines.text(f"server-{i}.conf")))
    machines.run("client", "--shard", "1", "member", "add", machines.host(host), "--learner")
    machines.await_line(machines.servers[host], "shard 1: .*serving clients")
    for port in 7500, 7501:
        socket.create_connection((machines.host(host), port), WAIT_S).close()
    machines.run("config", "check", machines.file(host))
    machines.run("client", "--shard", "0", "member", "add", machines.host(9), "--learner")
    added = str(machines.members(0)["members"][-1]["id"])
    machines.run("client", "--shard", "0", "member", "remove", added)
    said = machines.run("client", "--shard", "0", "revoke", "server", added)
    expect(f"Revoked 1 key of {machines.host(9)}" in said, said)
    for shard in range(2):
        machines.await_voters(shard, [1 + 3 * shard, 2 + 3 * shard, 3 + 3 * shard])


@case(timeout=300)
def renewal_and_revocation_cover_all_shards(env: Environment) -> None:
    machines = with_witnesses(env, 2, "--days", "30")
    machines.await_reports(3)
    before = machines.files()
    expect_equal(machines.run("cert", "--renew").count("the machine's certificate"), 3)
    for machine, shard in itertools.product(machines.servers.values(), "01"):
        machines.await_line(machine, f"shard {shard}: .*reloaded the certificate")
    expect_equal(machines.files(), before)
    stolen = Path(env.folder, "stolen.conf")
    shutil.copy(machines.file(1), stolen)
    expect("Revoked 1 key" in machines.run("client", "revoke", "server", "1"), "no key")
    for shard in range(2):
        machines.await_voters(shard, [1, 2, 3])
    revoked = re.findall("(?m)^[0-9a-f]{16,}", machines.text("revoked.txt"))
    for shard in "01":
        expect(revoked[0] in machines.run("client", "--shard", shard, "kv.trusted", ""), shard)
    copy = env.run("cert", "--install", str(stolen), stdin=machines.file(1).read_bytes())
    expect_equal((copy.returncode, stolen.read_bytes()), (0, machines.file(1).read_bytes()))


@case(timeout=300)
def a_lost_directory_is_recreated_without_downtime(env: Environment) -> None:
    machines = with_witnesses(env, 2)
    machines.await_reports(3)
    directory = machines.directory
    shutil.rmtree(directory / "certs")
    done = env.run("reset-admin", "--config", str(machines.file(2)), timeout=WAIT_S)
    listed = re.findall("cluster = .*", machines.text("server-1.conf"))[0]
    old = subprocess.check_output(["openssl", "x509", "-in", machines.file(1)], text=True)
    (directory / "admin.conf").write_text(
        f"user = admin\npassword = {done.stdout.decode()}{listed}\n{old}", encoding="utf-8")
    (directory / "admin.conf").chmod(0o600)
    machines.run("cert", "--dir", directory / "certs")
    with open(directory / "certs/ca.pem", "a", encoding="utf-8") as file:
        file.write(old)
    machines.run("cert", "--renew")
    for machine, shard in itertools.product(machines.servers.values(), "01"):
        machines.await_line(machine, f"shard {shard}: .*reloaded the certificate")
    machines.run("cert", "--drop-old-ca")
    wait_until(lambda: [machines.run("client", "--shard", shard, "kv.trusted").count("(key ")
                        for shard in "01"] == [1, 1], WAIT_S, "only the new CA is trusted")
    expect(old not in machines.text("server-3.conf.pem"), "the old CA is still trusted")
    for shard in range(2):
        machines.await_voters(shard, [1, 2, 3])
    machines.run("client", "user", "add", "app")
    machines.expect_all("first")


@case(timeout=300)
def reset_admin_works_on_a_machine_whose_shard_0_is_a_witness(env: Environment) -> None:
    machines = with_witnesses(env, 2)
    for shard in ([], ["--shard", "1"]):
        done = env.run("reset-admin", "--config", str(machines.file(3)), *shard, timeout=WAIT_S)
        expect_equal(done.returncode, 0, done)
        admin = machines.directory / "admin.conf"
        admin.write_text(re.sub("password = .*", "password = " + done.stdout.decode().strip(),
                                machines.text("admin.conf")), encoding="utf-8")
        machines.expect_all("first")


@case(timeout=300)
def backups_restore_into_the_files_of_init_restore_with_witnesses(env: Environment) -> None:
    machines = with_witnesses(env, 2)
    for shard in "01":
        machines.run("client", "--shard", shard, "backup", Path(env.folder, "backup" + shard))
    for machine in machines.servers.values():
        machine.kill()
    machines.run("init", "--restore", machines.host(4), machines.host(5),
                 "--witness", machines.host(6))
    for number in (4, 5, 6):
        for shard in "01":
            machines.run("restore", Path(env.folder, "backup" + shard),
                         "--config", machines.file(number), "--shard", shard)
    machines.bring_up(4, 5, 6)
    machines.expect_all("first")
    for number, witness in enumerate((6, 5)):
        wait_until(lambda number=number, witness=witness: [witness] == [
            one["id"] for one in machines.members(number)["members"] if one.get("witness")],
            WAIT_S, "the shard has its witness")


if __name__ == "__main__":
    run()
