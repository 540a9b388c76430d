"""
The tools say when they take their cluster from the administrator's file, and do no harm to it
without a confirmation. The program has its own network, because it uses the default address.
"""

import os
import shlex
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
import workstation
from cluster import ELECTIONS, SMALL_SEGMENTS, Cluster, Environment
from namespaces import enter_namespaces, need_namespaces
from tap import case, expect, expect_equal, run, wait_until
from terminal import PROMPT, Terminal
from workstation import WAIT_S

DEFAULT_ADDRESS = "127.0.0.1:8080"
QUESTION = "? [y/N] "


def errors(admin: workstation.Terminal, *words: str, **variables: str) -> str:
    """The standard error of a tool that succeeds without a terminal."""
    done = admin.env.run(*words, environment=admin.variables | variables, timeout=2 * WAIT_S)
    expect_equal(done.returncode, 0, done)
    expect(b"Note" not in done.stdout, "the standard output has only results", done)
    return str(done.stderr.decode())


@case(timeout=90)
def scripts_get_a_note_only_while_a_local_server_listens(env: Environment) -> None:
    need_namespaces()
    admin = workstation.Terminal(env)
    address, = admin.init(1)
    expect_equal(errors(admin, "client", "get", "planet"), "", "without a local server")
    local = admin.start(2, "--io", env.io, *SMALL_SEGMENTS)
    wait_until(lambda: "ready to accept" in local.log(), WAIT_S, "the local server is ready")
    file, export = str(admin.directory / "admin.conf"), os.path.join(env.folder, "keys.rdb")
    for words in (["client", "get", "planet"], ["client", "--json", "get", "planet"], ["client"],
                  ["export", export], ["client", "member", "list"], ["client", "config", "get"]):
        note = errors(admin, *words).partition("\n")[0]
        expect(all(part in note for part in (address, file, "--cluster " + DEFAULT_ADDRESS)),
               "the note", words, note)
    for words, variables in ((["--cluster", DEFAULT_ADDRESS], {}), (["--cluster", address], {}),
                             (["--config", file], {}), ([], {"KVAPP_CONFIG": file}),
                             ([], {"KVAPP_CLUSTER": DEFAULT_ADDRESS})):
        expect_equal(errors(admin, "client", *words, "put", "a", "b", **variables), "",
                     f"with {words or variables}")
    local.terminate()
    expect_equal(errors(admin, "client", "del", "a"), "", "after the local server has stopped")


def expect_refusal(admin: workstation.Terminal, line: str, stdin: str = "",
                   status: int = 1) -> None:
    done = admin.env.run(*shlex.split(line), environment=admin.variables, stdin=stdin)
    remedy = f"--config {admin.directory}/admin.conf".encode()
    expect(done.returncode == status and remedy in done.stdout + done.stderr, line, stdin, done)


@case(timeout=120)
def scripts_do_no_harm_to_a_cluster_that_they_have_not_named(env: Environment) -> None:
    need_namespaces()
    admin = workstation.Terminal(env)
    admin.init(1)
    export, source = os.path.join(env.folder, "keys.rdb"), "redis://" + admin.address()
    admin.run("export", export)
    destructive = ["client flushall", "client --json FLUSHDB", "client swapdb 0 1",
                   "client delete-range p", "client function flush", "client ft.dropindex i DD",
                   "client eval \"redis.call('del', 'planet')\" 0", "client quarantine void",
                   f"import --replace {export}", "bench put --requests 10 --key-space 10",
                   f"migrate {source} --replace"]
    changes = ["client put planet mars", "client del planet", "client expire planet 1s",
               "client config set maxmemory 1mb", "client acl setuser default on nopass",
               "client member remove 1", "client member convert 1 witness",
               "client snapshot compact", f"import {export}", f"migrate {source}"]
    for line in destructive:
        expect_refusal(admin, line)
    expect_refusal(admin, "client", "flushall\nput planet mars\n")
    expect_refusal(admin, "client", "multi\ndel planet\nflushdb\nexec\n", status=2)
    local = admin.start(2, "--io", env.io, *SMALL_SEGMENTS)
    wait_until(lambda: "ready to accept" in local.log(), WAIT_S, "the local server is ready")
    for line in changes + destructive:
        expect_refusal(admin, line)
    expect_equal(admin.run("client", "scan"), "planet\tearth\n", "the keys")
    file = str(admin.directory / "admin.conf")
    for line in destructive[:5] + destructive[8:10] + changes[:2]:
        errors(admin, *shlex.split(line), "--config", file)


@case(timeout=60)
def a_member_on_all_addresses_is_not_mistaken_for_a_local_server(env: Environment) -> None:
    need_namespaces()
    admin = workstation.Terminal(env)
    admin.run("init", "127.0.0.2", *ELECTIONS, *SMALL_SEGMENTS)
    admin.start(1, "--config", str(admin.directory / "server-1.conf"), "--listen", "0.0.0.0:8080")
    expect_equal(errors(admin, "client", "put", "planet", "earth"), "", "the standard error")


@case(timeout=60)
def a_forgotten_variable_does_not_divert_a_change(env: Environment) -> None:
    cluster = filled_cluster(env)
    file = Path(env.folder, "other.conf")
    for listed, status in (f"127.0.0.1:{env.ports.take()}", 1), (cluster.text, 0):
        file.write_text(f"cluster = {listed}\n", encoding="ascii")
        done = env.run("client", "--config", str(file), "flushall",
                       environment={"KVAPP_CLUSTER": cluster.text})
        expect_equal((done.returncode, has_key(cluster)), (status, bool(status)), done)


@case(timeout=60)
def a_terminal_confirms_a_destructive_command(env: Environment) -> None:
    need_namespaces()
    admin = workstation.Terminal(env)
    address, = admin.init(1)
    for answer, status in ("\n", 1), ("y\n", 0):
        with Terminal(env, None, env.folder, "delete-range", "p", **admin.variables) as client:
            client.wait_for(f"Run delete-range on the cluster 1={address}{QUESTION}", WAIT_S)
            client.type(answer)
            expect_equal(client.process.wait(WAIT_S), status, f"the exit status after {answer!r}")
        expect_equal("planet" in admin.run("client", "keys", "*"), status != 0, "the key exists")


@case(timeout=60)
def a_cluster_on_the_default_address_is_not_mistaken_for_another(env: Environment) -> None:
    need_namespaces()
    admin = workstation.Terminal(env)
    admin.start_printed(admin.run("init", DEFAULT_ADDRESS, *ELECTIONS, *SMALL_SEGMENTS))
    admin.run("client", "put", "planet", "earth")
    expect_equal(errors(admin, "client", "get", "planet"), "", "the standard error")


@case(timeout=60)
def a_terminal_names_the_cluster_of_the_administrators_file(env: Environment) -> None:
    need_namespaces()
    admin = workstation.Terminal(env)
    address, = admin.init(1)
    note = f"Note: using the cluster 1={address} from {admin.directory}/admin.conf\r\n"
    for words, wanted in (([], note), (["--cluster", address], "")):
        with Terminal(env, None, env.folder, *words, "get", "planet", **admin.variables) as client:
            expect_equal(client.wait_for("earth", WAIT_S), wanted, "what precedes the value")


def filled_cluster(env: Environment) -> Cluster:
    cluster: Cluster = env.cluster(size=1)
    resp.ask(cluster.client_addresses[0], "SET", "planet", "earth")
    return cluster


def has_key(cluster: Cluster) -> bool:
    return bool(resp.ask(cluster.client_addresses[0], "EXISTS", "planet"))


@case(timeout=60)
def a_flush_of_the_administrators_cluster_needs_a_yes(env: Environment) -> None:
    need_namespaces()
    admin = workstation.Terminal(env)
    address, = admin.init(1)
    for words, answer, status in ((["flushall"], "\n", 1), (["FLUSHDB", "async"], "no\n", 1),
                                  (["--json", "flushall"], "\x04", 1), (["flushdb"], "\x03", -2),
                                  (["flushall"], "Yes\n", 0)):
        with Terminal(env, None, env.folder, *words, **admin.variables) as client:
            client.wait_for(f"of the cluster 1={address}{QUESTION}", WAIT_S)
            client.type(answer)
            expect_equal(client.process.wait(WAIT_S), status, f"the exit status after {answer!r}")
        expect_equal("planet" in admin.run("client", "keys", "*"), status != 0,
                     f"the key exists after {answer!r}")


@case(timeout=60)
def a_flush_in_the_shell_needs_a_yes(env: Environment) -> None:
    cluster = filled_cluster(env)
    with Terminal(env, cluster, env.folder) as shell:

        def enter(line: str, output: str) -> None:
            shell.type(line)
            shell.wait_for(output)

        shell.wait_for(PROMPT)
        for answer in ("n\n", "\x03"):
            enter("flushall\n", QUESTION)
            enter(answer, "nothing was deleted")
            shell.wait_for(PROMPT)
        enter("multi\n", "(TX)> ")
        enter("flushdb\n", QUESTION)
        enter("n\n", "(TX)> ")
        enter("exec\n", PROMPT)
        enter("select 3\n", "[3]> ")
        enter("flushdb\n", "in database 3 of")
        enter("y\n", "[3]> ")
        expect(has_key(cluster), "the key in database 0 remains")
        enter("multi\n", "(TX)> ")
        enter("flushall\n", QUESTION)
        enter("y\n", "(TX)> ")
        enter("exec\n", "[3]> ")
    expect(not has_key(cluster), "the confirmed transaction has deleted the key")


@case(timeout=60)
def scripts_flush_without_a_question(env: Environment) -> None:
    cluster = filled_cluster(env)
    for words, lines in ((["flushall"], ""), ([], "flushdb\n")):
        resp.ask(cluster.client_addresses[0], "SET", "planet", "earth")
        done = env.client(cluster, "--quiet", *words, stdin=lines)
        expect_equal((done.returncode, done.stdout, done.stderr), (0, b"OK\n", b""), "the result")
        expect(not has_key(cluster), "the key is deleted")
    resp.ask(cluster.client_addresses[0], "SET", "planet", "earth")
    with Terminal(env, cluster, env.folder, "flushall") as client:
        expect_equal(client.process.wait(WAIT_S), 0, "the exit status with --cluster at a terminal")
    expect(not has_key(cluster), "the command has deleted the key")
    commands = os.path.join(env.folder, "commands")
    with open(commands, "w", encoding="ascii") as file:
        file.write("set planet earth\nflushall\n")
    with Terminal(env, cluster, env.folder, "--file", commands) as client:
        expect_equal(client.process.wait(WAIT_S), 0, "the exit status of a file at a terminal")
    expect(not has_key(cluster), "the file has deleted the key")


if __name__ == "__main__":
    enter_namespaces()
    run()
