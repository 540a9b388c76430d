"""Restores on the machines of `kvapp init`, which take their members from the backup."""

import json
import os
import re
import shutil
import socket
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import ELECTIONS, SMALL_SEGMENTS, Environment
from machines import Machines
from manual import commands_of
from tap import case, expect, expect_equal, run, wait_until
from workstation import WAIT_S

KEYS = [f"key{number}" for number in range(8)]


class Site(Machines):
    """Machine N has the file server-N.conf, and the host N."""

    def found(self, *words: str | int) -> "Site":
        shards = ["--shards", str(self.shard_count)] if self.shard_count > 1 else []
        self.run("init", *self.words(*words), *shards, "--io", self.env.io, *ELECTIONS,
                 *SMALL_SEGMENTS, "--check-slots", "enforce")
        self.launch(*(word for word in words if isinstance(word, int)))
        if shards:
            self.await_success("client", "shard", "assemble")
        self.store("old")
        wait_until(lambda: all(self.host(number) in self.run("client", "machines")
                               for number in self.servers), WAIT_S, "all machines have reported")
        return self

    def words(self, *words: str | int) -> list[str]:
        return [self.host(word) if isinstance(word, int) else word for word in words]

    def launch(self, *numbers: int) -> None:
        for number in numbers:
            (self.servers.get(number) or self.machine(number)).start(environment=self.variables)

    def await_success(self, *words: str, stdin: bytes = b"") -> str:
        def attempt() -> Any:
            done = self.env.run(*words, stdin=stdin, environment=self.variables, timeout=2 * WAIT_S)
            return done.returncode == 0 and done
        return str(wait_until(attempt, 2 * WAIT_S, f"{words} succeeds").stdout.decode())

    def store(self, value: str) -> None:
        self.await_success("client", stdin="".join(f"put {key} {value}\n" for key in KEYS).encode())

    def expect_keys(self, value: str) -> None:
        commands = "".join(f"get {key}\n" for key in KEYS)
        output = self.await_success("client", stdin=commands.encode())
        expect_equal(output.split()[-len(KEYS):], [value] * len(KEYS))

    def back_up(self, name: str) -> Path:
        self.run("client", "backup", Path(self.env.folder, name))
        return Path(self.env.folder, name)

    def data_of(self, number: int) -> Path:
        return self.directory / f"data-server-{number}"

    def destroy(self, *numbers: int) -> None:
        for number in numbers:
            self.servers[number].terminate()
            shutil.rmtree(self.data_of(number), ignore_errors=True)

    def restore(self, backup: Path, numbers: list[int], *words: str | int) -> list[str]:
        outputs = [self.run("restore", backup, "--config", self.file(number), *self.words(*words))
                   for number in numbers]
        self.launch(*numbers)
        return outputs

    def layout(self) -> list[list[tuple[str, bool]]]:
        """For each shard, the address of each member, and whether it is a witness."""
        shards = json.loads(self.run("client", "--json", "shard", "list"))["shards"]
        return [sorted((one["address"], bool(one.get("witness"))) for one in shard["members"])
                for shard in shards]

    def rotate_authority(self) -> None:
        certs, new, old = (self.directory / name for name in ("certs", "new", "old"))
        self.run("cert", "--dir", new)
        (certs / "ca.pem").write_text(self.text("certs/ca.pem") + self.text("new/ca.pem"), "ascii")
        self.run("cert", "--renew")
        certs.rename(old)
        new.rename(certs)
        (certs / "ca.pem").write_text(self.text("certs/ca.pem") + self.text("old/ca.pem"), "ascii")
        self.run("cert", "--renew")
        self.run("cert", "--drop-old-ca")


@case(timeout=400)
def the_same_machines_return_to_any_earlier_layout(env: Environment) -> None:
    site = Site(env, 1).found(1, 2)
    plain = site.back_up("plain")
    site.store("split")
    site.run("client", "shard", "split", "0", site.host(2), "--yes")
    sharded, layout = site.back_up("sharded"), site.layout()
    site.run("client", "shard", "split", "0", site.host(3), "--yes", "--no-wait")
    site.launch(3)
    site.run("client", "shard", "split")
    site.run("client", "shard", "move", "1", site.host(2), site.host(1))
    site.store("lost")
    files = [site.text(f"server-{number}.conf") for number in (1, 2, 3)]

    site.servers[3].terminate()
    state = Path(f"{site.file(3)}.state").read_bytes()
    refusal = site.run("restore", sharded, "--config", site.file(3), status=1)
    expect("shard-2 has the data of a server" in refusal, refusal)
    expect_equal(Path(f"{site.file(3)}.state").read_bytes(), state, "the saved state")

    site.destroy(1, 2, 3)
    outputs = site.restore(sharded, [1, 2, 3])
    expect("has no member" in outputs[2] and "assemble" not in outputs[1], outputs)
    site.expect_keys("split")
    expect_equal(site.layout(), layout)
    expect_equal(site.run("client", "shard", "assemble").count("unchanged"), 2)
    site.run("client", "--shard", "1", "member", "list")
    site.back_up("again")

    site.destroy(1, 2, 3)
    site.restore(plain, [1, 2, 3])
    site.expect_keys("old")
    expect(not site.data_of(3).exists(), "the later machine runs a member")
    site.run("client", "shard", "split", "0", site.host(3), "--yes")
    site.expect_keys("old")
    expect_equal([site.text(f"server-{number}.conf") for number in (1, 2, 3)], files, "the files")


@case(timeout=120)
def checking_the_administrators_lists_costs_no_connection_to_other_shards(env: Environment) -> None:
    site = Site(env, 2).found(1)

    def connections() -> int:
        info = site.run("client", "--shard", "1", "info")
        return int(re.findall(r"total_connections_received:(\d+)", info)[0])

    before, count = connections(), 20
    for _ in range(count):
        site.run("client", "put", site.key_of(0), "value")
    added = connections() - before
    expect(added < count, "connections to shard 1", added)


@case(timeout=300)
def the_backup_and_the_ca_are_enough_and_the_original_is_left_alone(env: Environment) -> None:
    site = Site(env, 2).found(1, 2, "--witness", 3, "--etcd-port", "2379", "--http-port", "7000")
    backup, layout = site.back_up("backup"), site.layout()
    site.store("new")
    copy = Site(env, 2)
    copy.directory = Path(env.folder, "copy", "kvapp")
    copy.variables["XDG_CONFIG_HOME"] = str(copy.directory.parent)
    shutil.copytree(site.directory / "certs", copy.directory / "certs")
    hosts = [f"{number}={copy.host(number)}" for number in (4, 5, 6, 7)]
    copy.run("init", "--restore", *hosts[:3], "--witness", hosts[3])
    outputs = copy.restore(backup, [4, 5, 6, 7])
    expect("election-timeout-min" in outputs[0], "the options are not added", outputs[0])
    copy.expect_keys("old")
    expect_equal([[witness for _, witness in shard].count(True) for shard in copy.layout()], [1, 1])
    wait_until(lambda: {copy.host(number) for number in copy.servers} == set(re.findall(
        r"127(?:\.\d+){3}", copy.run("client", "machines"))), WAIT_S, "only new machines")
    for address, is_witness in copy.layout()[0]:  # A second etcd port would stop shard 1's server.
        if not is_witness:
            socket.create_connection((address.split(":")[0], 2379), WAIT_S).close()
    logs = "".join(server.log() for server in copy.servers.values())
    expect_equal(set(re.findall(r"monitoring at https://[\d.]+:(\d+)", logs)), {"7000", "7001"})
    copy.run("client", "user", "add", "copied")
    site.expect_keys("new")
    expect_equal(site.layout(), layout)
    expect("copied" not in site.run("client", "acl", "list"), "the copy has changed the original")
    expect(copy.network not in site.run("client", "machines"), "an agent has reported there")


@case(timeout=300)
def files_for_a_restore_follow_the_backups_of_their_own_cluster(env: Environment) -> None:
    site = Site(env, 1).found(1)
    first = site.back_up("first")
    site.destroy(1)
    site.run("init", "--restore", site.host(2), site.host(3))
    site.restore(first, [2, 3])
    site.store("split")
    site.run("client", "shard", "split", "0", site.host(3), "--yes")
    second, layout = site.back_up("second"), site.layout()
    site.destroy(2, 3)
    site.restore(second, [2, 3])
    site.expect_keys("split")
    expect_equal(site.layout(), layout)

    site.destroy(2, 3)
    site.run("init", "--restore", site.host(2))
    shutil.copy(site.file(4), site.file(2))  # The state of the former file stays.
    earlier = len(site.servers[2].log())
    site.launch(2)
    site.await_line(site.servers[2], "run `kvapp restore`", earlier)
    expect("started process" not in site.servers[2].log()[earlier:], "a former member runs")
    refusal = site.run("restore", first, "--config", site.file(2), status=1)
    expect("kvapp is running" in refusal, refusal)
    site.servers[2].terminate()
    site.restore(first, [2])
    site.expect_keys("old")


@case(timeout=300)
def onto_replaces_a_revoked_machine_whose_key_stays_revoked(env: Environment) -> None:
    site = Site(env, 2).found(1, 2, 3)
    backup = site.back_up("backup")
    site.run("client", "revoke", "server", site.host(1))
    revoked = re.findall(r"(?m)^[0-9a-f]{64}", site.text("revoked.txt"))[0]
    wait_until(lambda: bytes.fromhex(revoked) in Path(f"{site.file(2)}.state").read_bytes(), WAIT_S,
               "a machine has heard of the revocation")
    (site.directory / "revoked.txt").unlink()
    site.destroy(1, 2, 3)
    refusal = site.run("restore", backup, "--config", site.file(2), status=1)
    expect("revoked" in refusal and "--onto" in refusal and not site.data_of(2).exists(), refusal)
    site.restore(backup, [2, 3], "--onto", 2, 3)
    site.expect_keys("old")
    expect_equal([len(shard) for shard in site.layout()], [2, 2])
    wait_until(lambda: all(revoked in site.run("client", "--shard", shard, "kv.trusted")
                           for shard in "01"), WAIT_S, "every shard has recorded the revocation")


@case(timeout=300)
def backups_from_both_sides_of_a_ca_rotation_are_restored(env: Environment) -> None:
    site = Site(env, 1).found(1, 2)
    before = site.back_up("before")
    site.rotate_authority()
    site.store("rotated")
    after = site.back_up("after")
    site.destroy(1, 2)
    for path in site.directory.glob("server-?.conf.*"):
        path.unlink()
    site.restore(after, [1, 2])
    site.expect_keys("rotated")
    site.destroy(1, 2)
    site.restore(before, [1, 2])
    site.expect_keys("old")
    site.run("cert", "--renew")
    site.destroy(1, 2)
    site.run("init", "--restore", site.host(3))
    expect("another CA" not in site.restore(before, [3])[0], "a needless warning")
    site.expect_keys("old")


@case(timeout=300)
def one_shard_is_replaced_where_it_runs_now(env: Environment) -> None:
    site = Site(env, 1).found(1)
    site.run("client", "shard", "split", "0", site.host(2), "--yes", "--no-wait")
    site.launch(2)
    site.run("client", "shard", "split")
    backup = site.back_up("backups")
    site.run("client", "shard", "move", "1", site.host(2), site.host(1))
    layout = site.layout()
    command, = commands_of("BACKUP.md", "Shards")
    words = [{"backups": str(backup), "kvapp.conf": str(site.file(1))}.get(word, word)
             for word in command.split()[1:]]
    for shard in "1", "0":  # The directory of shard 0 contains that of shard 1.
        site.servers[1].terminate()
        words[words.index("--shard") + 1] = shard
        site.run(*words, status=1)
        for path in (site.data_of(1) / ("shard-1" if shard == "1" else "")).iterdir():
            if path.is_file():
                path.unlink()
        expect("shard assemble" in site.run(*words), "no next step")
        site.launch(1)
        expect(f"shard {shard}: restored" in site.await_success("client", "shard", "assemble"), "")
        site.expect_keys("old")
        expect_equal(site.layout(), layout)


if __name__ == "__main__":
    run()
