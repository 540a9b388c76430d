"""Machines run what the cluster assigns, delete only what it has removed, and follow its CAs."""

import os
import re
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import native
from certificates import Authority
from cluster import Environment
from control_group import container
from machines import Machines, await_deletion, has_data
from tap import case, expect, expect_equal, release_of, run, wait_until
from workstation import WAIT_S, start_and_wait

ASSIGNMENT_REQUEST, ASSIGNMENT_RESPONSE = 76, 77
ROUNDS_S = 2.0  # An agent asks at least twice a second.


def without_shards(env: Environment, size: int, *options: str) -> Machines:
    machines = Machines(env, 2)
    machines.found_without_shards(size, *options)
    machines.write_all("first")
    return machines


def with_shards(env: Environment, size: int) -> Machines:
    machines = Machines(env, 2)
    machines.create(*map(machines.host, range(1, size + 1)))
    machines.bring_up(*range(1, size + 1))
    machines.write_all("first")
    machines.await_reports(size)
    return machines


def restart(machines: Machines, number: int) -> None:
    expect_equal(machines.servers[number].terminate(WAIT_S), 0)
    machines.boot(machines.servers[number])


# ---- splits ----

@case(timeout=120)
def a_split_onto_running_machines_changes_no_file_and_restarts_nothing(env: Environment) -> None:
    machines = Machines(env, 2)
    machines.found_without_shards(2)
    files = machines.files()
    processes = [machine.pid for machine in machines.servers.values()]
    said = machines.run("client", "shard", "split", "0", *map(machines.host, (1, 2)), "--yes")
    expect("OK, shard 1 serves" in said and "server-" not in said, said)
    machines.write_all("later")
    machines.expect_all("later")
    expect_equal([one.children()["kvapp-shard-0"] for one in machines.servers.values()], processes)
    expect_equal(machines.files(), files)


@case(timeout=120)
def memory_is_divided_again_when_a_member_comes_or_goes(env: Environment) -> None:
    env.binary = release_of(env)  # The sanitizers would take a part of each share.
    machines = Machines(env, 2)
    machines.run(*machines.init_words(machines.host(1)))
    machine = machines.machine(1)

    def await_free(low_mib: int, high_mib: int, *options: str) -> None:
        def free() -> int:
            said = machines.run("client", *options, "info", "migration")
            return int(re.findall(r"migration_free_memory:(\d+)", said)[0]) >> 20
        wait_until(lambda: low_mib < free() < high_mib, WAIT_S, f"{low_mib} to {high_mib} MiB")

    with container(machine, 512):
        start_and_wait(machine, environment=machines.variables)
        machines.run("client", "config", "set", "check-slots", "enforce")
        await_free(256, 512)
        process = machine.pid
        machines.begin_split(0, machines.host(1), machines.host(9))
        await_free(128, 256, *machines.only(1), "--shard", "0")
        machines.run("client", "shard", "cancel")
        await_free(256, 512)
        machines.await_shards(1, [0])
        expect_equal(machine.pid, process)


def begin_waiting_split(machines: Machines, parent: int, child: int) -> None:
    """Machine 2 gets a server of a split, which waits for an absent one."""
    machines.begin_split(parent, machines.host(2), machines.host(9))
    if 2 not in machines.servers:
        machines.boot(machines.machine(2))
    wait_until((machines.data(2, child) / "MACHINE").exists, WAIT_S, "the new server has joined")


@case(timeout=120)
def a_cancelled_split_deletes_the_data_of_its_servers(env: Environment) -> None:
    machines = without_shards(env, 2)
    begin_waiting_split(machines, 0, 1)
    expect("delete their data" in machines.run("client", "shard", "cancel"), "no notice")
    await_deletion(machines.data(2, 1))
    machines.await_shards(2, [0])
    machines.expect_all("first")
    machines.run("client", "shard", "split", "0", machines.host(2), "--yes")
    machines.expect_all("first")


@case(timeout=120)
def a_machine_that_missed_a_cancellation_joins_the_next_split_without_its_old_data(
        env: Environment) -> None:
    """The two parents have the same cluster id, so the next one would accept the other's log."""
    machines = without_shards(env, 1)
    machines.run("client", "shard", "split", "0", machines.host(1), "--yes")
    begin_waiting_split(machines, 0, 2)
    machines.servers[2].kill()
    machines.run("client", "shard", "cancel")
    machines.begin_split(1, machines.host(2))
    machines.boot(machines.servers[2])
    machines.run("client", "shard", "split")
    machines.await_line(machines.servers[2], "deleted the data of node 201")
    machines.await_voters(2, [203])
    machines.expect_all("first")


@case(timeout=120)
def a_machine_that_missed_a_cancellation_and_the_next_split_deletes_its_data(
        env: Environment) -> None:
    machines = without_shards(env, 1)
    begin_waiting_split(machines, 0, 1)
    machines.servers[2].kill()
    machines.run("client", "shard", "cancel")
    machines.run("client", "shard", "split", "0", machines.host(1), "--yes")
    machines.boot(machines.servers[2])
    await_deletion(machines.data(2, 1))
    machines.await_shards(2, [])


@case(timeout=120)
def a_split_ends_while_the_first_member_of_its_parent_is_down(env: Environment) -> None:
    machines = without_shards(env, 3)
    machines.await_reports(3)
    machines.servers[1].kill()
    machines.run("client", "shard", "split", "0", machines.host(2), "--yes", "--force",
                 "--accept", f"no-report:{machines.host(1)}:8080")
    machines.expect_all("first")


# ---- deleting data ----

@case(timeout=120)
def a_removal_deletes_only_the_data_of_that_member(env: Environment) -> None:
    machines = with_shards(env, 3)
    note = machines.data(3, 1) / "notes.txt"
    note.write_text("the operator's", encoding="utf-8")
    machines.run("client", "--shard", "1", "member", "remove", "3")
    await_deletion(machines.data(3, 1))
    expect(note.exists() and has_data(machines.data(3, 0)), "other files are deleted")
    restart(machines, 3)  # Its file still has the section.
    machines.await_shards(3, [0])
    machines.await_voters(0, [1, 2, 3])
    machines.servers[3].kill()
    machines.run("client", "--shard", "0", "member", "remove", "3")
    machines.boot(machines.servers[3])
    await_deletion(machines.data(3, 0))
    machines.await_shards(3, [])
    machines.expect_all("first")


@case(timeout=120)
def a_member_that_cannot_start_is_replaced_on_its_machine(env: Environment) -> None:
    machines = without_shards(env, 3)
    machines.await_reports(3)
    machine = machines.servers[3]
    machine.terminate(WAIT_S)
    for path in (machines.data(3) / "VOTE", *machines.data(3).glob("log-*")):
        path.unlink()
    done = env.run("server", "--config", str(machines.file(3)), environment=machines.variables,
                   timeout=WAIT_S)
    expect_equal(done.returncode, 1, "the exit status while the member is not replaced")
    machines.run("client", "member", "replace", "3", machines.host(3))
    machine.start(environment=machines.variables)
    machines.await_voters(None, [1, 2, 4])


def expect_kept(machines: Machines, number: int, shards: list[int], directory: Path) -> None:
    time.sleep(ROUNDS_S)
    machines.await_shards(number, shards)
    log = machines.servers[number].log()
    expect(has_data(directory) and "deleted the data" not in log, "the data is deleted", log)


def copy_data(machines: Machines) -> Path:
    """Returns a copy of machine 1's data. A server that runs on it later is a stale leader."""
    machines.servers[1].terminate(WAIT_S)
    copy = shutil.copytree(machines.data(1), Path(machines.env.folder, "copy"))
    machines.boot(machines.servers[1])
    return copy


def advance_log(machines: Machines) -> None:
    done = machines.env.run("client", *machines.only(1), stdin="incr counter\n" * 50,
                            environment=machines.variables, timeout=WAIT_S)
    expect(b"50" in done.stdout, "the writes fail", done)


def return_to(machines: Machines, copy: Path) -> None:
    machines.servers[1].kill()
    shutil.rmtree(machines.data(1))
    copy.rename(machines.data(1))
    earlier = len(machines.servers[1].log())
    machines.boot(machines.servers[1])
    machines.await_line(machines.servers[1], "leader", earlier)


@case(timeout=120)
def a_deposed_leader_that_lacks_a_member_deletes_nothing(env: Environment) -> None:
    machines = without_shards(env, 1)
    machines.await_reports(1)
    copy = copy_data(machines)
    advance_log(machines)
    machines.run("client", "member", "add", machines.host(2))
    machines.boot(machines.machine(2))
    machines.await_reports(2)
    machines.await_voters(None, [1, 2])
    return_to(machines, copy)
    expect_kept(machines, 2, [0], machines.data(2))


@case(timeout=120)
def a_deposed_parent_that_missed_the_end_of_its_split_deletes_nothing(env: Environment) -> None:
    machines = without_shards(env, 1)
    machines.begin_split(0, machines.host(2))
    copy = copy_data(machines)
    machines.boot(machines.machine(2))
    machines.run("client", "shard", "split")
    machines.run("client", "shard", "split", "1", machines.host(2), "--yes")
    time.sleep(ROUNDS_S)
    machines.servers[2].kill()
    return_to(machines, copy)
    advance_log(machines)
    machines.boot(machines.servers[2])
    expect_kept(machines, 2, [1, 2], machines.data(2, 1))


@case(timeout=120)
def the_old_cluster_does_not_delete_the_data_of_a_recovered_one(env: Environment) -> None:
    machines = without_shards(env, 3)
    machines.await_reports(3)
    machines.servers[3].terminate(WAIT_S)
    machines.run("client", "member", "remove", "3")
    machines.run("recover", "--yes", machines.data(3))
    machines.boot(machines.servers[3])
    expect_kept(machines, 3, [0], machines.data(3))
    expect_equal(machines.run("client", *machines.only(3), "get",
                              machines.key_of(0)), "first\n")


@case(timeout=120)
def a_recovered_cluster_does_not_delete_the_data_of_the_old_one(env: Environment) -> None:
    machines = without_shards(env, 2)
    machines.await_reports(2)
    machines.servers[1].terminate(WAIT_S)
    machines.run("recover", "--yes", machines.data(1))
    machines.boot(machines.servers[1])
    machines.run("client", *machines.only(1), "put", "recovered", "yes")
    expect_kept(machines, 2, [0], machines.data(2))


@case(timeout=120)
def a_restored_cluster_does_not_delete_the_data_of_the_original(env: Environment) -> None:
    machines, backup = without_shards(env, 2), Path(env.folder, "backup")
    machines.await_reports(2)
    machines.run("client", "backup", backup)
    machines.servers[1].kill()
    shutil.rmtree(machines.data(1))
    machines.run("restore", backup, "--config", machines.file(1), "--onto", machines.host(1))
    machines.boot(machines.servers[1])
    machines.run("client", *machines.only(1), "put", "restored", "yes")
    expect_kept(machines, 2, [0], machines.data(2))


# ---- outages ----

@case(timeout=120)
def a_machine_that_cannot_save_its_state_says_so_and_continues_later(env: Environment) -> None:
    machines = without_shards(env, 1)
    machines.await_reports(1)
    state = Path(f"{machines.file(1)}.state")
    state.unlink()
    state.mkdir()
    machines.begin_split(0, machines.host(1))
    machines.await_line(machines.servers[1], "gets no new members .* until it can save them")
    state.rmdir()
    machines.run("client", "shard", "split")
    machines.expect_all("first")


@case(timeout=120)
def a_member_is_replaced_while_shard_0_is_down(env: Environment) -> None:
    machines = without_shards(env, 1)
    machines.begin_split(0, *map(machines.host, (2, 3, 4)))
    for number in 2, 3, 4:
        machines.boot(machines.machine(number))
    machines.run("client", "shard", "split")
    for number in 1, 4:
        machines.servers[number].kill()
    machines.await_voters(1, [101, 102])
    machines.run("client", "--shard", "1", "member", "replace", "103", machines.host(5))
    machines.boot(machines.machine(5))
    machines.await_voters(1, [101, 102, 104])
    machines.boot(machines.servers[1])
    machines.expect_all("first")
    wait_until(lambda: machines.host(5) in machines.run("client", "machines"), WAIT_S,
               "shard 0 has recorded the new machine")


@case(timeout=120)
def a_machine_that_lost_its_data_disk_gets_new_members(env: Environment) -> None:
    machines = with_shards(env, 3)
    machines.servers[3].kill()
    shutil.rmtree(machines.data(3))
    machines.boot(machines.servers[3])
    for shard in range(2):
        machines.await_voters(shard, [1, 2])
        machines.run("client", "--shard", str(shard), "member", "replace", "3", machines.host(3))
        machines.await_voters(shard, [1, 2, 4])
    restart(machines, 3)
    for shard in range(2):
        machines.await_voters(shard, [1, 2, 4])
        expect(has_data(machines.data(3, shard)), "the data has moved", shard)
    machines.servers[1].kill()
    machines.expect_all("first")


@case(timeout=120)
def a_machine_that_lost_its_state_files_starts_without_the_cluster(env: Environment) -> None:
    machines = without_shards(env, 1)
    machines.run("client", "shard", "split", "0", machines.host(1), "--yes")
    time.sleep(ROUNDS_S)
    machines.servers[1].kill()
    for suffix in "state", "pem":
        Path(f"{machines.file(1)}.{suffix}").unlink()
    machines.boot(machines.servers[1])
    machines.expect_all("first")


@case(timeout=120)
def a_witness_whose_saved_state_names_only_replaced_servers_finds_the_leader(
        env: Environment) -> None:
    machines = Machines(env, 2)
    machines.run(*machines.init_words(*map(machines.host, (1, 2)), "--witness", machines.host(3)))
    *_, witness = (machines.boot(machines.machine(number)) for number in (1, 2, 3))
    machines.write_all("first")
    machines.await_reports(3)
    state = Path(f"{machines.file(3)}.state")
    stale = state.read_bytes()
    for old, new in (1, 4), (2, 5):
        machines.servers[old].kill()
        machines.run("client", "member", "replace", str(old), machines.host(new))
        machines.boot(machines.machine(new))
        machines.await_voters(None, list(range(old + 1, new + 1)))
    witness.kill()
    state.write_bytes(stale)
    machines.boot(witness)
    machines.await_voters(None, [3, 4, 5])
    said = machines.run("cert", "--renew", "--names", "db.example")
    renewed, _, silent = said.partition("have not replied")
    expect(machines.host(3) in renewed and machines.host(3) not in silent, said)


# ---- certificates ----

def rotate_authority(machines: Machines) -> None:
    """The three steps of docs/SECURITY.md."""
    certs, new, old = (machines.directory / name for name in ("certs", "new", "old"))

    def trust(other: Path) -> None:
        with open(certs / "ca.pem", "ab") as file:
            file.write((other / "ca.pem").read_bytes())
        machines.run("cert", "--renew")

    machines.run("cert", "--dir", new)
    trust(new)
    certs.rename(old)
    new.rename(certs)
    trust(old)
    shutil.rmtree(old)
    machines.run("cert", "--drop-old-ca")


def run_from_own_file(machines: Machines, number: int) -> Path:
    """Restarts a machine, so that it does not see a new key in the administrator's copy."""
    machine = machines.servers[number]
    machine.terminate(WAIT_S)
    own = Path(shutil.copy(machines.file(number), machines.directory / "own.conf"))
    machine.arguments = ["--config", str(own), "--data-dir", str(machines.data(number))]
    machines.boot(machine)
    return own


@case(timeout=200)
def a_machine_that_was_down_during_a_rotation_of_the_ca_catches_up(env: Environment) -> None:
    machines = without_shards(env, 3)
    machines.await_reports(3)
    files = machines.files()
    machines.servers[3].kill()
    rotate_authority(machines)
    machines.boot(machines.servers[3])
    machines.await_voters(None, [1, 2, 3])
    machines.servers[1].kill()
    machines.write_all("later")
    expect_equal(machines.files(), files)


@case(timeout=200)
def a_running_machine_takes_an_installed_certificate_from_a_new_ca(env: Environment) -> None:
    """Its agent misses the rotation, and cannot catch up with a revoked key."""
    machines = without_shards(env, 3)
    machines.await_reports(3)
    own = run_from_own_file(machines, 3)
    agent = machines.servers[3].children()["kvapp-agent"]
    os.kill(agent, signal.SIGSTOP)
    rotate_authority(machines)
    machines.run("client", "revoke", "server", machines.host(3))
    machines.await_voters(None, [1, 2])
    os.kill(agent, signal.SIGCONT)
    done = env.run("cert", "--install", str(own), stdin=machines.file(3).read_bytes())
    expect_equal(done.returncode, 0, done)
    machines.await_voters(None, [1, 2, 3])


def blocks_of(path: Path) -> list[str]:
    """Returns the CA, the certificate and the key."""
    return re.findall(r"(?s)-----BEGIN .*?-----END [A-Z ]+-----\n", path.read_text("utf-8"))


def sign_again(machines: Machines, number: int, *options: str | Path) -> str:
    """Returns another certificate for a machine's key."""
    request = subprocess.check_output(
        ["openssl", "req", "-new", "-key", machines.file(number), "-subj", "/CN=machine",
         "-addext", f"subjectAltName=IP:{machines.host(number)}",
         "-addext", "extendedKeyUsage=serverAuth,clientAuth"])
    return subprocess.run(["openssl", "x509", "-req", "-copy_extensions", "copy", *options],
                          input=request, capture_output=True, check=True).stdout.decode()


@case(timeout=120)
def a_machine_whose_certificate_has_expired_fetches_the_renewed_one(env: Environment) -> None:
    machines = without_shards(env, 3, "--days", "30")
    machines.await_reports(3)
    machines.servers[3].kill()
    machines.run("cert", "--renew")
    certs, valid = machines.directory / "certs", blocks_of(machines.file(3))[1]
    expired = sign_again(machines, 3, "-CA", certs / "ca.pem", "-CAkey", certs / "ca-key.pem",
                         "-days", "-1")
    machines.file(3).write_text(machines.text("server-3.conf").replace(valid, expired), "utf-8")
    machines.servers[3].start(environment=machines.variables)
    machines.await_voters(None, [1, 2, 3])


def response_to(machines: Machines, key: Path, kind: int, payload: bytes) -> int | None:
    """Connects to machine 1 like an agent. Returns the type of the response, if there is one."""
    context = ssl.create_default_context(cafile=machines.directory / "certs/ca.pem")
    context.load_cert_chain(key)
    context.set_alpn_protocols(["kvapp-pin"])
    try:
        with (socket.create_connection((machines.host(1), 8080), WAIT_S) as plain,
              context.wrap_socket(plain, server_hostname=machines.host(1)) as connection):
            connection.sendall(native.frame(kind, payload))
            header = connection.recv(native.HEADER_SIZE)
    except (ssl.SSLError, ConnectionError):
        return None
    return header[2] if header else None


@case(timeout=120)
def a_recorded_key_gets_only_its_assignment_and_other_keys_get_nothing(env: Environment) -> None:
    machines = without_shards(env, 3)
    machines.await_reports(3)
    machines.servers[3].kill()
    name = native.sized(f"{machines.host(3)}:8080".encode())
    request = ASSIGNMENT_REQUEST, name + bytes(3 * 8 + 4 * 4)
    hello = native.PEER_HELLO, struct.pack("<HHI5QIIQQ", 1, 12, 2, 0, 9, 0, 0, 2 ** 64 - 1, 1, 0,
                                           0, 0) + name
    _, certificate, key = blocks_of(machines.file(3))
    valid, pinned = Path(env.folder, "valid.pem"), Path(env.folder, "pinned.pem")
    valid.write_text(certificate + key, encoding="ascii")
    other = Authority(env.folder)
    pinned.write_text(sign_again(machines, 3, "-CA", other.path) + key, encoding="ascii")
    unknown = Path(other.sign("unknown", f"IP:{machines.host(3)}"))

    def responses(path: Path) -> list[int | None]:
        return [response_to(machines, path, *message) for message in (request, hello)]

    expect_equal(responses(valid), [ASSIGNMENT_RESPONSE, native.PEER_WELCOME])
    wait_until(lambda: response_to(machines, pinned, *request), WAIT_S, "the key is recorded")
    expect_equal(responses(pinned), [ASSIGNMENT_RESPONSE, None])
    expect_equal(responses(unknown), [None, None])
    machines.run("client", "revoke", "file", valid)
    for path in valid, pinned:
        wait_until(lambda path=path: response_to(machines, path, *request) is None, WAIT_S,
                   "the revoked key gets nothing")


@case(timeout=120)
def a_revocation_cuts_off_exactly_one_machine(env: Environment) -> None:
    machines = with_shards(env, 3)
    own = run_from_own_file(machines, 3)
    for shard in range(2):
        machines.await_voters(shard, [1, 2, 3])
    machines.run("client", "revoke", "server", machines.host(3))
    for shard in range(2):
        machines.await_voters(shard, [1, 2])
    machines.write_all("later")
    done = env.run("cert", "--install", str(own), stdin=machines.file(3).read_bytes())
    expect_equal(done.returncode, 0, done)
    for shard in range(2):
        machines.await_voters(shard, [1, 2, 3])


@case(timeout=120)
def a_renewal_signs_no_revoked_key_and_no_certificate_of_another_key(env: Environment) -> None:
    machines = without_shards(env, 3, "--days", "30")
    machines.await_reports(3)
    machines.servers[3].kill()
    _, certificate, key = blocks_of(machines.file(3))
    own = Path(env.folder, "own.pem")
    own.write_text(certificate + key, encoding="ascii")
    machines.run("client", "leader", "transfer", "1")
    name, other = f"{machines.host(3)}:9999", blocks_of(machines.file(2))[1]
    report = (native.sized(name.encode()) + bytes(3 * 8) + native.sized(other.encode())
              + bytes(3 * 4))
    wait_until(lambda: response_to(machines, own, ASSIGNMENT_REQUEST, report)
               and name in machines.run("client", "machines"), WAIT_S, "the report is recorded")
    elsewhere = Path(env.folder, "elsewhere")  # The first directory learns of no revocation.
    shutil.copytree(machines.directory, elsewhere, ignore=shutil.ignore_patterns("data-*"))

    def renew(*options: str) -> list[str]:
        said = machines.run("cert", "--renew", *options)
        return sorted(re.findall(r"(?m)^(\S+) +renewed +the machine's", said))

    names = [f"{machines.host(number)}:8080" for number in (1, 2, 3)]
    expect_equal(renew(), names, "without a revocation")
    machines.run("client", "--config", elsewhere / "admin.conf", "revoke", "file", own)
    expect_equal(renew("--names", "db.example"), names[:2], "after it")


# ---- options ----

@case(timeout=120)
def members_without_sections_save_their_options_for_the_whole_machine(env: Environment) -> None:
    machines = without_shards(env, 1)
    machines.run("client", "shard", "split", "0", machines.host(1), "--yes")
    wanted = {"clients-max": "77", "log-level": "warn"}

    def save(shard: int, name: str) -> None:
        machines.run("client", "--shard", str(shard), "config", "set", name, wanted[name])
        machines.run("client", "--shard", str(shard), "config", "save")

    def lines() -> set[str]:
        return set(machines.text("server-1.conf").splitlines())

    before = lines()
    with ThreadPoolExecutor() as pool:
        list(pool.map(save, range(2), wanted))
    expect_equal(lines(), before | {f"{name} = {value}" for name, value in wanted.items()})
    machines.servers[1].terminate(WAIT_S)
    machines.servers[1].start(environment=machines.variables)
    wait_until(lambda: env.run("client", "health", environment=machines.variables).returncode == 0,
               WAIT_S, "both members serve")
    machines.expect_all("first")
    for shard in "01":
        expect("77" in machines.run("client", "--shard", shard, "config", "get", "clients-max"),
               "the saved option is lost", shard)


if __name__ == "__main__":
    run()
