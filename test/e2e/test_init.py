"""
`kvapp init`, the administrator's file, `user add`, and the options of new members, on loopback.
test_init_hosts.py runs the manual's procedures on separate hosts.
"""

import json
import os
import re
import shlex
import shutil
import stat
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from administrators import wait_for_log
from cluster import ELECTIONS, HOST, SMALL_SEGMENTS, Environment, Server
from tap import case, expect, expect_equal, run, wait_until
from workstation import WAIT_S, Terminal, start_and_wait


@case()
def secrets_are_private_and_never_overwritten(env: Environment) -> None:
    terminal = Terminal(env)
    output = terminal.run("init", "db1,db2", "fd00::3", "--audit", "~/a")
    expect("audit = ~/a\n" in terminal.text("server-1.conf"), "the server expands ~ itself")
    expect("export" not in output and "ssh fd00::3 kvapp join" in output, "instructions", output)
    password = re.findall(r"^password = (\w{48})$", terminal.text("admin.conf"), re.MULTILINE)[0]
    authority_key = terminal.text("certs/ca-key.pem").splitlines()[1]
    before = terminal.contents()
    expect_equal(stat.S_IMODE(terminal.directory.stat().st_mode), 0o700, "the directory's mode")
    for path, content in before.items():
        if b"PRIVATE KEY" in content:
            expect_equal(stat.S_IMODE(path.stat().st_mode), 0o600, f"the mode of {path}")
        if path.suffix == ".conf":
            expect("no errors" in terminal.run("config", "check", path), "the check", path)
            expect(authority_key.encode() not in content, "the CA's key stays here", path)
            expect((password.encode() in content) == (path.name == "admin.conf"), "password", path)
    expect(password not in output, "the password is not printed")
    expect("already exists" in terminal.run("init", "db1", "db2", "db3", status=1), "a second run")
    expect_equal(terminal.contents(), before, "the files")
    (terminal.directory / "admin.conf").unlink()
    expect("server-1.conf already exists" in terminal.run("init", "db9", status=1), "a third run")
    other = Path(env.folder, "it's another")
    expect("export KVAPP_CONFIG='" in terminal.run("init", "db1", "--dir", other), "the variable")
    expect(password not in (other / "admin.conf").read_text(encoding="utf-8"), "a new password")


@case()
def wrong_arguments_are_refused_before_any_file_is_written(env: Environment) -> None:
    terminal = Terminal(env)
    for words, cause in (((), "list the servers"),
                         (("db1", "db1"), "twice"),
                         (("db1", "DB1"), "share a port"),
                         (("db1:2000", "db1:3000"), "share a port"),
                         (("localhost", "db2", "db3"), "loopback"),
                         (("3",), "not a host name"),
                         (("0.0.0.0",), "wildcard"),
                         (("10.0.0.010",), "leading zeros"),
                         (("db1;reboot",), "not a host name"),
                         (("db1:65000",), "65535"),
                         (tuple(f"db{number}" for number in range(10)), "9"),
                         (("db1", "--names", "lb:443"), "without a port"),
                         (("db1", "--tls", "off"), "requires TLS"),
                         (("db1", "--requirepass", "x"), "random password"),
                         (("db1", "--cluster", "a:1"), "as arguments"),
                         (("db1", "--etcd-port", "9080"), "choose another"),
                         (("db1", "--heartbeat-interval", "5s"), "must be less"),
                         (("db1", "--audit", "-", "--audit-keys", "a\ntls = off"), "line break"),
                         (("db1:1", "db1:2", "--etcd-port", "2379"), "same host")):
        output = terminal.run("init", *words, status=2)
        expect(cause in output, "the cause", words, output)
    expect(not terminal.directory.exists(), "nothing was created")


@case(timeout=60)
def tools_use_the_administrators_file_only_for_its_cluster(env: Environment) -> None:
    terminal = Terminal(env)
    address, = terminal.init(1)
    other = env.cluster(size=1).servers[0]
    expect_equal(terminal.run("client", "--cluster", address, "acl", "whoami"), "admin\n", "own")
    expect_equal(terminal.run("client", "--cluster", other.address, "acl", "whoami"), "default\n",
                 "the user at another cluster")
    terminal.run("bench", "get", "--requests", "10", "--key-space", "10",
                 "--config", terminal.directory / "admin.conf")
    password = json.loads(terminal.run("client", "--json", "user", "add", "app"))["password"]
    expect_equal(terminal.run("client", "--user", "app", "acl", "whoami", KVAPP_PASSWORD=password),
                 "app\n", "another user")
    expect("KVAPP_PASSWORD in the environment overrides" in
           terminal.run("client", "get", "planet", KVAPP_PASSWORD="stale", status=3), "a variable")
    moved = Path(env.folder, "moved.conf")
    shutil.copy(terminal.directory / "admin.conf", moved)
    expect("has no CA" in terminal.run("cert", "--renew", KVAPP_CONFIG=str(moved), status=1),
           "renewal does not fall back to another cluster")
    (terminal.directory / "admin.conf").rename(moved)
    expect_equal(terminal.run("client", "get", "planet", KVAPP_CONFIG=str(moved)), "earth\n", "key")
    expect("openssl x509" in terminal.run("client", "--config", moved, "user", "add", "second"),
           "applications must not get the administrator's file as their CA")
    expect("admin.conf is missing" in terminal.run("cert", "--renew", status=1), "renewal")
    expect("client's file" in terminal.run("server", KVAPP_CONFIG=str(moved), status=2), "server")
    (terminal.directory / "admin.conf").write_text("clutser = x:1\n", encoding="ascii")
    expect("admin.conf:1" in terminal.run("client", "get", "planet", status=2), "a broken file")
    terminal.run("client", "--cluster", other.address, "put", "a", "b")
    (terminal.directory / "admin.conf").write_bytes(b"")
    expect("no `cluster`" in terminal.run("client", "get", "planet", status=2), "an empty file")


SAVED_FORMS: dict[str, Callable[[str], bytes]] = {
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "byte order mark": lambda text: text.encode("utf-8-sig"),
    "UTF-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "indented": lambda text: ("  " + text.replace("\n", " \n\n  ")).encode(),
    "no final line break": lambda text: text.rstrip().encode(),
}


@case(timeout=90)
def files_work_as_editors_save_them(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(1, "--tls-clients", "required")
    texts = {name: terminal.text(name) for name in ("admin.conf", "server-1.conf")}
    for form, save in SAVED_FORMS.items():
        terminal.servers[1].terminate()
        for name, text in texts.items():
            (terminal.directory / name).write_bytes(save(text))
        terminal.start(1, "--config", str(terminal.directory / "server-1.conf"))
        expect_equal(terminal.run("client", "get", "planet"), "earth\n", form)
    terminal.run("client", "config", "set", "memory-max", "2G")
    terminal.run("client", "config", "save")
    expect("no errors" in terminal.run("config", "check", terminal.directory / "server-1.conf"),
           "a saved file keeps its certificates")
    options = terminal.run("client", "config", "get")
    expect(texts["server-1.conf"].splitlines()[-2] not in options, "the key is not an option")


@case(timeout=60)
def a_truncated_file_never_starts_a_server(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.run("init", terminal.address())
    lines = terminal.text("server-1.conf").splitlines(keepends=True)
    path = Path(env.folder, "cut.conf")
    first = lines.index("tls = require\n") + 1
    for count in range(first, len(lines)):
        path.write_text("".join(lines[:count]), encoding="ascii")
        terminal.run("config", "check", path, status=1)
    path.write_text("".join(lines[:-1]) + "tls-clients = required\n" + lines[-1], encoding="ascii")
    expect("END line" in terminal.run("config", "check", path, status=1), "a hidden option")


@case(timeout=60)
def users_get_random_passwords_and_the_administrators_file_follows(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(1)
    output = terminal.run("client", "user", "add", "shop", "~orders:*", "+@all", "-@dangerous")
    expect("etcdctl" not in output and "+kv.etcd" in output, "no command that would fail", output)
    first = re.findall(r"rediss://shop:(\w+)@", output)[0]
    terminal.run("client", "--user", "shop", "put", "orders:1", "x", KVAPP_PASSWORD=first)
    terminal.run("client", "--user", "shop", "put", "other", "x", KVAPP_PASSWORD=first, status=3)
    expect("already exists" in terminal.run("client", "user", "add", "shop", status=1), "again")
    expect("does not exist" in terminal.run("client", "user", "password", "x", status=1), "unknown")
    terminal.run("client", "user", "add", "a:b@c", status=2)
    second = json.loads(terminal.run("client", "--json", "user", "password", "shop"))["password"]
    terminal.run("client", "--user", "shop", "get", "orders:1", KVAPP_PASSWORD=first, status=3)
    terminal.run("client", "--user", "shop", "get", "orders:1", KVAPP_PASSWORD=second)

    leaked = shutil.copy(terminal.directory / "admin.conf", env.folder)
    terminal.run("client", "user", "password", "admin")
    terminal.servers[1].terminate()
    terminal.start(1, "--config", str(terminal.directory / "server-1.conf"))
    expect_equal(terminal.run("client", "acl", "whoami"), "admin\n", "the updated file")
    terminal.run("client", "--config", leaked, "get", "planet", status=3)


@case(timeout=120)
def a_running_server_is_replaced_by_one_command(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(3, "--audit", "-", "--audit-keys", "it's #1")
    terminal.run("client", "config", "set", "memory-max", "2G")
    terminal.run("client", "config", "set", "--node-id", "3", "tls-clients", "required")
    terminal.run("client", "config", "set", "--node-id", "3", "priority", "5")
    address = terminal.address()
    before = terminal.contents()
    terminal.run("client", "member", "replace", "1", address, "--dry-run")
    expect_equal(terminal.contents(), before, "the files after a dry run")
    log = Path(env.folder, "replace.log")
    with log.open("wb") as output, subprocess.Popen(
            [env.binary, "client", "--config", terminal.directory / "admin.conf", "member",
             "replace", "1", address], stdout=output, stderr=output) as command:
        try:
            wait_until(lambda: b"Waiting" in log.read_bytes(), WAIT_S, "the instructions")
            terminal.wait_for_voters([1, 2, 3])
            terminal.start_printed(log.read_text(encoding="utf-8"))
            expect_equal(command.wait(WAIT_S), 0, log.read_bytes())
        finally:
            command.kill()
    wait_for_log(terminal.servers[1], "deleted the data")
    terminal.wait_for_voters([2, 3, 4])
    text = terminal.text("server-4.conf")
    for line in ("tls-clients = required", "memory-max = 2G", 'audit-keys = "it\'s #1"'):
        expect(f"\n{line}\n" in text, "an inherited option", line, text)
    expect("priority" not in text and "heartbeat" not in text, "other options", text)
    expect(b"the members differ in tls-clients" in log.read_bytes(), "a note", log.read_bytes())
    expect(f",4={address}\n" in terminal.text("admin.conf"), "the administrator's file")


@case(timeout=120)
def ids_are_never_reused_and_commands_can_be_repeated(env: Environment) -> None:
    terminal = Terminal(env)
    addresses = terminal.init(3)
    address = terminal.address()
    expect("Created" in terminal.run("client", "member", "add", address), "the first run")
    expect("for node 4" in terminal.run("client", "member", "add", address), "the second run")
    terminal.run("client", "member", "remove", "4")
    expect("used before" in terminal.run("client", "member", "add", "4=" + address, status=2), "id")
    expect("replace" in terminal.run("client", "member", "add", addresses[0], status=2), "address")

    terminal.servers[3].kill()  # Only its disk is replaced.
    terminal.wait_for_voters([1, 2])
    terminal.run("client", "member", "replace", "3", addresses[2])
    terminal.start_printed(terminal.run("client", "member", "replace", "3", addresses[2]))
    terminal.wait_for_voters([1, 2, 5])

    terminal.servers[2].terminate()
    with (terminal.directory / "server-2.conf").open("a", encoding="ascii") as file:
        file.write("memory-max = 2G\n")
    terminal.run("client", "member", "move", "2", terminal.address())
    terminal.start(2, "--config", str(terminal.directory / "server-2.conf"))
    terminal.wait_for_voters([1, 2, 5])
    expect("memory-max = 2G" in terminal.text("server-2.conf"), "a move keeps the user's lines")

    terminal.servers[5].kill()
    terminal.wait_for_voters([1, 2])
    expect("is node 5" in terminal.run("client", "member", "replace", "3", addresses[2], status=2),
           "an old command is not mistaken for a repetition")


@case(timeout=90)
def a_permanent_learner_is_replaced_by_another(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(1)

    def roles() -> list[tuple[str, str]]:
        return re.findall(r"(?m)^ *(\d) .* (leader|voter|permanent learner) +yes",
                          terminal.run("client", "member", "list"))

    for number, words in ((2, ["add", "--learner"]), (3, ["replace", "2"])):
        terminal.start_printed(terminal.run("client", "member", *words, terminal.address()))
        wanted = [("1", "leader"), (str(number), "permanent learner")]
        wait_until(lambda wanted=wanted: roles() == wanted, WAIT_S, f"the roles are {wanted}")
    wait_for_log(terminal.servers[2], "deleted the data")


@case(timeout=90)
def users_wait_for_the_last_server_of_a_new_cluster(env: Environment) -> None:
    terminal = Terminal(env)
    output = terminal.run("init", *(terminal.address() for _ in range(3)), *ELECTIONS,
                          *SMALL_SEGMENTS)
    terminal.start_printed(output.replace("server-3.conf", ""))
    said = terminal.run("client", "--timeout", "2s", "user", "add", "app", status=3)
    expect("a new cluster needs all its servers" in said, "the cause", said)
    terminal.start(3, "--config", str(terminal.directory / "server-3.conf"))
    terminal.run("client", "user", "add", "app")


@case(timeout=90)
def scheduled_backups_follow_a_new_password(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(1)
    backups = Path(env.folder, "backups")
    backups.mkdir()
    with subprocess.Popen([env.binary, "client", "--config", terminal.directory / "admin.conf",
                           "backup", backups, "--every", "1s", "--keep", "100"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as job:
        try:
            wait_until(lambda: list(backups.glob("*.backup")), WAIT_S, "the first backup")
            terminal.run("client", "user", "password", "admin")
            terminal.servers[1].terminate()
            before = set(backups.glob("*.backup"))
            terminal.start(1, "--config", str(terminal.directory / "server-1.conf"))
            wait_until(lambda: len(set(backups.glob("*.backup")) - before) > 1, WAIT_S, "backups")
        finally:
            job.kill()


@case(timeout=120)
def a_server_that_has_replaced_itself_is_renewed(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(3, "--replace-lost", "--days", "20")
    terminal.servers[2].kill()
    shutil.rmtree(terminal.servers[2].data)
    terminal.start(2, "--config", str(terminal.directory / "server-2.conf"))
    terminal.wait_for_voters([1, 3, 1002])
    expect(re.search(r"server-2\.conf +updated", terminal.run("cert", "--renew")), "its file")


@case(timeout=90)
def a_backup_is_restored_with_the_same_files(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(1)
    backup = Path(env.folder, "backup")
    config = str(terminal.directory / "server-1.conf")
    terminal.run("client", "backup", backup)
    terminal.servers[1].terminate()
    shutil.rmtree(terminal.servers[1].data)
    terminal.run("restore", backup, "--config", config, "--data-dir", terminal.servers[1].data)
    terminal.start(1, "--config", config)
    expect_equal(terminal.run("client", "get", "planet"), "earth\n", "the key")


@case(timeout=90)
def servers_on_one_machine_are_restored_with_new_files(env: Environment) -> None:
    terminal = Terminal(env)
    addresses = terminal.init(3)
    backup = Path(env.folder, "backup")
    terminal.run("client", "backup", backup)
    for server in terminal.servers.values():
        server.destroy()
    terminal.run("init", "--restore", *addresses)
    for number in 4, 5, 6:
        config = str(terminal.directory / f"server-{number}.conf")
        terminal.run("restore", backup, "--config", config)
        server = Server(env.binary, number, 0, env.folder, ["--config", config])
        env.servers.append(server)
        start_and_wait(server)
    expect_equal(terminal.run("client", "get", "planet"), "earth\n", "the key")


@case(timeout=90)
def renewal_works_while_the_cluster_is_down(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(1, "--days", "1")
    terminal.servers[1].terminate()
    before = terminal.text("server-1.conf")
    output = terminal.run("cert", "--renew", "--dir", terminal.directory / "certs", "--names", "lb")
    expect("cannot be checked" in output and "server-1.conf  updated" in output, "output", output)
    after = terminal.text("server-1.conf")
    expect(before != after and before.split("-----")[0] == after.split("-----")[0], "options stay")
    terminal.start(1, "--config", str(terminal.directory / "server-1.conf"))
    terminal.run("client", "get", "planet")
    expect("Nothing to do" in terminal.run("cert", "--renew"), "the next run")


@case(timeout=90)
def the_suggested_command_has_the_protections_of_the_members(env: Environment) -> None:
    terminal = Terminal(env)
    certificates = Path(env.folder, "certs")
    terminal.run("cert", "--dir", certificates, "--cluster", f"{HOST}:1", "--user", "default")

    def pair(name: str) -> list[str]:
        return ["--tls-ca", f"{certificates}/ca.pem", "--tls-cert", f"{certificates}/{name}.pem",
                "--tls-key", f"{certificates}/{name}-key.pem"]

    address = terminal.address()
    terminal.start(1, "--bind", address, *pair(f"server-{HOST}"), "--tls-clients", "required",
                   "--audit", "-", "--hold-feature-level", "--etcd-port", str(env.ports.take()))
    client = ["client", "--cluster", address, *pair("client-default")]
    second = terminal.address()
    output = terminal.run(*client, "member", "add", "2=" + second)
    command = re.findall(r"^    kvapp server (.*)", output, re.MULTILINE)[0]
    for words in ("--tls-clients required", "--audit -", "--hold-feature-level --"):
        expect(words in command, "an option", words, output)
    expect("    tls-clients = required\n" in output, "the lines for a service", output)
    expect("etcd-port" in output and "etcd-port" not in command, "a port in use is named", output)
    terminal.start(2, *shlex.split(command))
    wait_until(lambda: re.search(r" voter +yes ", terminal.run(*client, "member", "list")), WAIT_S,
               "the new server votes")
    replace = ["member", "replace", "1", "3=" + terminal.address()]
    output = terminal.run(*client, "--timeout", "5s", *replace, status=3)
    terminal.start(3, *shlex.split(re.findall(r"(?m)^    kvapp server (.*)", output)[0]))
    expect("--tls-clients required" in output, "the replacement's command", output)
    expect("voters (2, 3)" in terminal.run(*client, *replace), "the second run finishes")
    terminal.servers[1].wait(WAIT_S)
    client[2] = second
    expect("ID=HOST:PORT" in terminal.run(*client, "member", "add", "db3", status=2), "needs an id")


run()
