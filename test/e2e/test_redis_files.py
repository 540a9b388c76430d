"""A file that was written for redis-cli is safe in the shell."""

import json
import os
import random
import select
import socket
import subprocess
import sys
import threading
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))
sys.path.insert(0, os.path.join(HERE, "..", "etcd"))

import etcd
import resp
from cluster import HOST, Cluster, Environment
from migrating import Redis
from tap import case, expect, expect_equal, run, wait_until
from tcp_table import has_client
from terminal import PROMPT, Terminal

SCRIPT = "EVAL 'return 7' 0"  # Makes a transaction use a Redis connection.


class Shell:
    """Runs files of commands against a single server."""

    def __init__(self, env: Environment) -> None:
        self.env = env
        self.cluster: Cluster = etcd.cluster(env, size=1)
        self.address = self.cluster.wait_leader().client_address
        self.status = 0
        self.warnings = ""

    def run(self, text: str, *options: str, **environment: str) -> list[str]:
        """Runs the lines of `text`, which " | " separates, and returns standard output."""
        path = os.path.join(self.env.folder, "commands")
        with open(path, "w", encoding="utf-8") as file:
            file.write(text.replace(" | ", "\n") + "\n")
        done = self.env.run("client", "--cluster", self.cluster.text, "--quiet", "--file", path,
                            *options, environment=environment)
        self.status = done.returncode
        self.warnings = done.stderr.decode()
        return done.stdout.decode().splitlines()

    def ask(self, *words: Any) -> Any:
        return resp.ask(self.address, *words)


@case()
def exec_applies_all_commands_and_discard_none(env: Environment) -> None:
    shell = Shell(env)
    for script, result in ("", []), (SCRIPT + " | ", ["7"]):
        lines = shell.run(
            "FLUSHALL | MULTI | " + script + "SET a 1 | INCR a | GET a | GET none | EXPIRE a 60 | "
            "MSET b 1 c 2 | DEL b none | GETSET c 3 | RPUSH l x -- y | LRANGE l 0 -1 | SELECT 3 | "
            "SET a three | expire a 5m | EXEC | GET a")
        expect_equal([line for line in lines if line != "QUEUED"],
                     ["OK", "OK", *result, "OK", "2", "2", "", "1", "OK", "1", "2", "3", "x", "--",
                      "y", "OK", "OK", "1", "three"], "replies")
        expect_equal(shell.status, 0, "exit status")
        expect(10 < shell.ask("TTL", "a") <= 60, "EXPIRE counts seconds in a transaction")
        lines = shell.run("MULTI | " + script + "DEL a | SELECT 3 | DISCARD | GET a")
        expect_equal((shell.status, lines[-1]), (0, "2"), "after DISCARD")
        lines = shell.run("MULTI | " + script + "LPUSH a x | INCR a | EXEC")
        expect(shell.status == 1 and "wrong" in lines[-3].lower() and lines[-2] == "3",
               "a command that fails in EXEC does not stop the others", lines)
    expect_equal(shell.run("MULTI | MSETNX a 1 z 1 | EXEC")[-1], "0", "MSETNX")
    reply = json.loads(shell.run("MULTI | GET a | HGET a f | EXEC", "--json")[-1])
    expect_equal((reply["ok"], reply["result"][0], reply["errors"][0]["index"]), (False, "3", 1),
                 "JSON")


@case()
def transactions_exceed_the_limits_of_a_native_batch(env: Environment) -> None:
    shell = Shell(env)
    lines = shell.run("MULTI | " + "INCR n | " * 17000 + "EXEC")
    expect_equal((shell.status, lines[-1]), (0, "17000"), "many commands")
    shell.ask("SET", "large", b"v" * (1024 * 1024))
    lines = shell.run("MULTI | INCR n | APPEND large v | EXEC")
    expect_equal(lines[-2:], ["17001", str(1024 * 1024 + 1)], "a string that becomes large")
    shell.ask("SETRANGE", "large", 4_999_999, "v")
    for command in "GET n", "INCR n":
        lines = shell.run("MULTI | GET large | %s | EXEC" % command, "--raw")
        expect_equal(len(lines[-2]), 5_000_000, "a large reply")
    expect_equal(shell.ask("GET", "n"), b"17002", "each was applied once")


@case()
def asking_for_help_in_a_file_counts_as_a_failed_select_or_login(env: Environment) -> None:
    shell = Shell(env)
    shell.ask("SET", "a", 1)
    for line in "SELECT -h", "select --help", "SELECT 3 --help", 'SELECT 3 "-h"', "AUTH -h":
        lines = shell.run(line + " | FLUSHDB")
        expect(shell.status != 0 and shell.ask("DBSIZE") == 1, line, lines)


@case()
def a_transaction_with_a_mistake_applies_nothing(env: Environment) -> None:
    shell = Shell(env)
    texts = ["MULTI | SET a 1 | %s | SET b 1 | EXEC" % mistake for mistake in (
        "FROB", "SET k", 'SET k "open', "put k v", "status", "SELECT 99", "SELECT etcd", "MULTI",
        "WATCH k", "SUBSCRIBE c", "XGROUP FROB", "INCR k 5", "AUTH x", "EXEC now", "RESET")]
    texts += ["%s | SET a 1 | EXEC" % start for start in (
        "MULTI;", "MULTI # now", "MUTLI", '"MULTI', "PING | \ufeffMULTI", "0 MULTI",
        'M"ULTI"', "MULTI --help", "multi -h")]
    texts += ["MULTI | SET a 1", "MULTI | SET a 1 | quit", "MULTI | SET a 1 | EXEC;"]
    for text in texts:
        lines = shell.run(text)
        expect(shell.status != 0 and "applied" in lines[-1], text, lines)
    shell.run("MUTLI | SET a 1 | EXEC")
    expect("line 1: Warning: this counts as a failed MULTI" in shell.warnings, shell.warnings)
    shell.ask("ACL", "SETUSER", "app", "on", ">secret", "~a", "+set", "+eval")
    for text in "MULTI | SET a 1 | SET b 1 | EXEC", "MULTI | SET a 1 | " + SCRIPT + " | EXEC":
        lines = shell.run(text, "--user", "app", KVAPP_PASSWORD="secret")
        expect_equal(lines[-1], "The transaction was not applied", "without permission")
    expect_equal(shell.ask("DBSIZE"), 0, "keys")


@case()
def watch_guards_a_transaction(env: Environment) -> None:
    shell = Shell(env)
    shell.run("config set changes-stream changes")
    for body in "INCR n", "INCR n | " + SCRIPT, "GET n":
        shell.ask("SET", "n", 0)
        lines = shell.run("SELECT 2 | watch k | SET k 1 | SELECT 0 | MULTI | %s | EXEC" % body)
        expect(shell.status == 1 and "watched key has changed" in lines[-1], "a conflict", lines)
        expect_equal(shell.ask("GET", "n"), b"0", "after the conflict")
        for before in "WATCH n k", "WATCH k | SET k 1 | UNWATCH":
            lines = shell.run("%s | MULTI | %s | EXEC" % (before, body))
            expect_equal(shell.status, 0, "exit status without a conflict: %s" % lines)
    expect("EXECABORT" in shell.run('WATCH "k | MULTI | INCR n | EXEC')[-1], "a failed WATCH")
    lines = shell.run("watch k --from 1 --limit 1 | MULTI | EXEC")
    expect("\t" in lines[0], "with its options, watch prints changes", lines)


def relay(listener: socket.socket, address: str, marker: bytes) -> None:
    """Forwards connections, but loses the reply to the first request that has `marker`."""
    others: dict[socket.socket, socket.socket] = {}
    doomed = None
    while listener.fileno() >= 0:
        ready = select.select([listener, *others], [], [], 0.1)[0]
        for end in (end for end in ready if end in others):
            data = end.recv(65536)
            if data and end is not doomed:
                if marker and marker in data:
                    doomed, marker = others[end], b""
                others[end].sendall(data)
            else:
                other = others.pop(end)
                others.pop(other).close()
                other.close()
        if listener in ready:
            client = listener.accept()[0]
            host, port = address.rsplit(":", 1)
            others[client] = socket.create_connection((host, int(port)))
            others[others[client]] = client


@case()
def a_transaction_whose_reply_is_lost_is_applied_once(env: Environment) -> None:
    shell = Shell(env)
    for number, (body, marker, status, message) in enumerate((
            ("INCR counter", b"counter", 0, b"the transaction was applied"),
            ("INCR counter\n" + SCRIPT, b"EXEC", 3, b"completely or not at all")), 1):
        port = env.ports.take()
        listener = socket.create_server((HOST, port + 1000))
        threading.Thread(target=relay, args=(listener, shell.address, marker), daemon=True).start()
        done = env.run("client", "--cluster", "%s:%d" % (HOST, port), "--timeout", "15s",
                       stdin="MULTI\n%s\nEXEC\n" % body)
        expect(done.returncode == status and message in done.stdout + done.stderr, body, done)
        expect_equal(shell.ask("GET", "counter"), b"%d" % number, "the counter")


def random_argument(chance: random.Random) -> str:
    plain = ["a", "-", "--", "-h", "--help", "#", "é", "✓", "{", ":", "\\n", "x4", "$"]
    quote, parts = chance.choice((
        ("", plain),
        ('"', plain + [" ", "\t", "'", '\\"', "\\\\", "\\x00", "\\xfF",
                       "\\xg", "\\a", "\\b", "\\q"]),
        ("'", plain + [" ", '"', "\\'", "\\x41", "\\\\n"])))
    text = "".join(chance.choices(parts, k=chance.randint(0 if quote else 1, 4)))
    return quote + text + quote if quote or text != "--" else "'--'"


@case()
def arguments_are_stored_as_redis_cli_stores_them(env: Environment) -> None:
    shell = Shell(env)
    redis = Redis(env)
    chance = random.Random(66)
    lines = ["RPUSH l %s %s" % (random_argument(chance), random_argument(chance))
             for _ in range(400)]
    lines += ["""RPUSH l '{"a": [1, "b c"]}' "{\\"a\\": 1}" name="two words" --""",
              'APPEND -k "--x"', "APPEND -k -y", 'SET s "-h"', "INCR --n", '"SET" "e" ""']
    for end, encoding in ("\n", "utf-8"), ("\r\n", "utf-8-sig"), ("\r\n", "utf-16"):
        text = "FLUSHALL\n" + "\n".join(lines) + "\n"
        subprocess.run(["redis-cli", "-h", HOST, "-p", str(redis.port)], input=text.encode(),
                       stdout=subprocess.DEVNULL, timeout=20, check=True)
        done = env.client(shell.cluster, "-q", stdin=text.replace("\n", end).encode(encoding))
        expect_equal(done.returncode, 0, "exit status: %r" % done.stdout[-300:])
        for words in ("LRANGE", "l", 0, -1), ("MGET", "-k", "s", "--n", "e"):
            expect_equal(shell.ask(*words), redis.ask(*words), encoding)
        lines = lines[-30:]


@case()
def an_ambiguous_line_is_refused_and_changes_nothing(env: Environment) -> None:
    shell = Shell(env)
    shell.run("set k v EX 5000 | rpush l a")
    for line, advice in (
            ("EXPIRE k 3600", "3600s"), ("expire k 60000", "60000ms"), ("expire k 0", "persist"),
            ("TTL k", "PTTL"), ("SCAN 0", "keys PATTERN"), ('set k a="b"', "quote the whole"),
            ('append k name="A B"', "quote the whole"), ("set k -- -v", "remove it"),
            ("rpush l -- b", "remove it"), ("put k w EX 60", "--ttl"), ("put k w NX", "--ttl")):
        lines = shell.run(line + " | set k next", "--stop-on-error")
        expect(shell.status == 2 and len(lines) == 1 and advice in lines[0], line, lines)
        expect("--redis-syntax" in lines[0] or line.startswith("put"), "the option", lines)
    piped = env.client(shell.cluster, "-q", stdin=b"expire k 3600\n")
    typed = env.client(shell.cluster, "EXPIRE", "k", "3600")
    expect_equal((piped.returncode, typed.returncode), (2, 2), "in a pipe, and as arguments")
    expect_equal([shell.ask("GET", "k"), shell.ask("LLEN", "l")], [b"v", 1], "the keys")
    expect(4900 < shell.ask("TTL", "k") <= 5000, "the TTL is unchanged")


@case()
def unambiguous_spellings_run_without_a_warning(env: Environment) -> None:
    shell = Shell(env)
    lines = shell.run("""set k -v | get k | set k 'a="b"' | get k | set k {"a":1} | get k | """
                      """set k 'C:\\' | get k | put k 'v EX 60' | get k | put k my ex wife | """
                      """get k | put k -- -v | get k | rpush l '--' a | lindex l 0 | """
                      "expire k 600s", "--raw")
    expect_equal(lines[1::2],
                 ["-v", 'a="b"', '{"a":1}', "C:\\", "v EX 60", "my ex wife", "-v", "--"], "values")
    expect_equal((shell.status, shell.warnings), (0, ""), "the status and warnings")
    expect(500 < shell.ask("TTL", "k") <= 600, "a unit")
    env.client(shell.cluster, "expire", "k", "60000")
    expect(30 < shell.ask("TTL", "k") <= 60, "the command line counts milliseconds")


@case()
def with_redis_syntax_a_file_for_redis_cli_runs_unchanged(env: Environment) -> None:
    shell = Shell(env)
    redis = Redis(env)
    text = ('MSET a 1 b 2 c 3 d 4 --help 5 | EXPIRE a 3600 | expire b 0 | EXPIRE c 500 NX | '
            'EXPIRE c 100 GT | EXPIRE d -1 | SET q a="b" | APPEND q x="y z" | RPUSH l -- x | '
            "INCR --help | WATCH a | MULTI | expire q 900 | EXEC | GET --help | TTL none | "
            "SCAN 0 MATCH l | TTL a")
    lines = shell.run(text, "--redis-syntax", "--stop-on-error")
    expect_equal(shell.warnings, "", "warnings")
    expect_equal(lines[-5:-1], ["6", "-2", "0", "l"], "the replies to GET, TTL and SCAN")
    expect(3500 < int(lines[-1]) <= 3600, "TTL counts seconds", lines)
    subprocess.run(["redis-cli", "-h", HOST, "-p", str(redis.port)], stdout=subprocess.DEVNULL,
                   input=text.replace(" | ", "\n").encode() + b"\n", timeout=20, check=True)
    for words in ("MGET", "a", "b", "c", "d", "q", "--help"), ("LRANGE", "l", 0, -1):
        expect_equal(shell.ask(*words), redis.ask(*words), words[0])
    for key in "abcdq":
        expect(abs(shell.ask("TTL", key) - redis.ask("TTL", key)) < 30, "the TTL of " + key)


@case()
def nothing_runs_in_the_wrong_keyspace_or_as_the_wrong_user(env: Environment) -> None:
    shell = Shell(env)
    shell.ask("SET", "precious", 1)
    for mistake in ("SELECT 16", "SELECT", "SELECT -1", "SELECT 1;", "SELECT 1 2", 'SELECT "1',
                    "SELECT\u00a01", "SELCT 1", "use 1", "RESET", "AUTH nobody secret",
                    "HELLO 3 AUTH nobody secret", "connect elsewhere 6379",
                    "MULTI | SELECT 1 | FROB | EXEC", 'S"ELECT" 1', "SEL3CT 1", "0 SELECT 1",
                    "2 SELECT 16", 'SEL"ECT" "1', '"\\x53ELECT" "1'):
        lines = shell.run(mistake + " | FLUSHDB | delete precious | MULTI | FLUSHDB | EXEC")
        expect(shell.status >= 2 and "secret" not in "".join(lines), mistake, lines)
        expect_equal(shell.ask("DBSIZE"), 1, "keys after " + mistake)
    expect_equal(shell.run("SELECT 16 | SELECT 0 | GET precious")[-1], "1", "after a good SELECT")


@case()
def auth_logs_in_a_user_with_few_permissions(env: Environment) -> None:
    shell = Shell(env)
    shell.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+set", "+get")
    shell.ask("ACL", "SETUSER", "default", "off")
    expect_equal(shell.run("# log in | AUTH app secret | SET k v | acl whoami"),
                 ["OK", "OK", "app"], "AUTH as the first command")
    expect_equal(shell.run("AUTH app wrong | GET k | AUTH app secret | GET k")[-1], "v", "again")
    expect_equal(shell.run("GET k", "--user", "app", KVAPP_PASSWORD="secret"), ["v"], "--user")
    lines = shell.run("GET k | GET k")
    expect(shell.status == 3 and len(lines) == 1 and "--user" in lines[0], "no login", lines)


@case()
def an_etcd_user_opens_the_shell(env: Environment) -> None:
    shell = Shell(env)
    shell.run("select etcd | put planet earth")
    etcd.post(shell.cluster.servers[0], "auth/user/add", {"name": "root", "password": "secret"})
    etcd.post(shell.cluster.servers[0], "auth/user/grant", {"user": "root", "role": "root"})
    etcd.post(shell.cluster.servers[0], "auth/enable")
    for text, options in ("get planet", ("--keyspace", "etcd")), ("select etcd | get planet", ()):
        lines = shell.run(text, "--user", "root", *options, KVAPP_PASSWORD="secret")
        expect_equal((shell.status, lines[-1]), (0, "earth"), text)
        lines = shell.run(text, "--user", "root", *options, KVAPP_PASSWORD="wrong")
        expect(shell.status == 3 and "password" in lines[-1], "a wrong password", lines)
    done = env.run("client", "--cluster", shell.cluster.text, "--user", "root", "--keyspace",
                   "etcd", "top", environment={"KVAPP_PASSWORD": "secret"})
    expect(b"needs an ACL user" in done.stderr, "why top is refused", done.stderr)
    expect_equal(shell.run("AUTH root secret | select etcd | get planet")[-1], "earth", "AUTH")
    with Terminal(env, shell.cluster, env.folder, "--user", "root",
                  KVAPP_PASSWORD="secret") as terminal:
        terminal.wait_for("use 'select etcd'")
        for prompt, line in (PROMPT, "select etcd\n"), ("kvapp[etcd]> ", "get pla\t\n"):
            terminal.wait_for(prompt)
            terminal.type(line)
        terminal.wait_for("earth")


@case()
def stop_on_error_stops_at_errors_but_not_at_missing_keys(env: Environment) -> None:
    shell = Shell(env)
    shell.run("GET none | HGET none f | SET a 1 | SET a 2 NX | SET b 1", "--stop-on-error")
    expect_equal(shell.ask("GET", "b"), b"1", "after missing keys")
    for mistake in ("FROB", "LPUSH a x", "MULTI | LPUSH a x | EXEC",
                    "WATCH b | DEL b | MULTI | EXEC"):
        shell.run(mistake + " | DEL a", "--stop-on-error")
        expect(shell.status != 0 and "Stopped at line" in shell.warnings, mistake, shell.warnings)
        expect_equal(shell.ask("GET", "a"), b"1", "after " + mistake)


@case()
def a_number_repeats_a_command(env: Environment) -> None:
    shell = Shell(env)
    lines = shell.run('3 INCR n | \t2 RPUSH l "a b" -c | MULTI | 2 INCR n | EXEC')
    expect_equal((shell.status, lines),
                 (0, ["1", "2", "3", "2", "4", "OK", "QUEUED", "QUEUED", "4", "5"]), "replies")
    for mistake in "0 INCR n", "-1 INCR n", "9" * 30 + " INCR n", "3", "3 # INCR n", "2 2 INCR n":
        lines = shell.run("MULTI | INCR n | %s | EXEC" % mistake)
        expect("Unknown command" in lines[2] and "EXECABORT" in lines[-1], mistake, lines)
    lines = shell.run("3 LPUSH n x | GET n")
    expect_equal((shell.status, lines[3:]), (1, ["5"]), "after three errors")
    lines = shell.run("3 LPUSH n x | GET n", "--stop-on-error")
    expect(len(lines) == 1 and "Stopped at line 1" in shell.warnings, "--stop-on-error", lines)
    expect_equal(shell.run("6 LPOP l | GET n", "--stop-on-error")[4:], ["5"], "after an empty list")
    shell.ask("ACL", "SETUSER", "reader", "on", ">secret", "~*", "+get")
    lines = shell.run("AUTH reader secret | 3 INCR n | GET n")
    expect(lines[2:] == ["5"] and "(2) were not run" in shell.warnings, "exit status 3", lines)


@case()
def ctrl_c_stops_repetitions_and_aborts_their_transaction(env: Environment) -> None:
    shell = Shell(env)
    with Terminal(env, shell.cluster, env.folder) as terminal:
        for prompt, keys in ((PROMPT, "1 AUTH default secret\n"), ("OK", ""),
                             (PROMPT, '"AUTH" default secret\n'), ("OK", ""),
                             (PROMPT, 'ACL "SETUSER" app >secret\n'), ("OK", ""),
                             (PROMPT, "1000000000 INCR a\n"), ("\n2\r", "\x03"),
                             ("were not run", ""), (PROMPT, "MULTI\n"),
                             ("kvapp(TX)> ", "1000000000 INCR b\n"), ("QUEUED", "\x03"),
                             ("EXEC will apply nothing", ""), ("kvapp(TX)> ", "EXEC\n")):
            terminal.wait_for(prompt)
            terminal.type(keys)
        terminal.wait_for("EXECABORT")
    expect_equal(shell.ask("GET", "b"), None, "the key of the transaction")
    with open(os.path.join(env.folder, ".kvapp_history"), encoding="utf-8") as file:
        history = file.read()
    expect("INCR" in history and "secret" not in history, "the history", history)


@case(timeout=60)
def nothing_is_sent_on_a_connection_that_the_server_has_closed(env: Environment) -> None:
    shell = Shell(env)
    server = shell.cluster.servers[0]
    shell.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")

    def answer(line: str, prompt: str = PROMPT) -> str:
        terminal.type(line + "\n")
        terminal.wait_for("\n")
        return terminal.wait_for(prompt)

    def disconnect() -> None:
        shell.ask("CLIENT", "KILL", "USER", "app")
        wait_until(lambda: not has_client(shell.address), 20, "the connections are closed")

    with Terminal(env, shell.cluster, env.folder, "--user", "app",
                  KVAPP_PASSWORD="secret") as terminal:
        terminal.wait_for(PROMPT)
        answer("INCR n")
        answer("WATCH n k")
        disconnect()
        expect("Error" not in answer("INCR n"), "a write after CLIENT KILL")
        for line in "MULTI", "INCR n":
            answer(line, "kvapp(TX)> ")
        expect("watched key has changed" in answer("EXEC"), "WATCH outlives its connection")

        shell.ask("ACL", "SETUSER", "app", "resetpass", ">other")
        disconnect()
        text = answer("INCR n")
        expect("password is wrong" in text and "unknown" not in text, "a revoked password", text)
        expect_equal(shell.ask("GET", "n"), b"2", "the counter")

        shell.ask("ACL", "SETUSER", "app", ">secret")
        answer("INCR n")
        expect_equal(shell.ask("GET", "n"), b"3", "the counter with the restored password")
        answer("select etcd", "kvapp[etcd]> ")
        expect("OK" in answer("put k v", "kvapp[etcd]> "), "an etcd write")
        server.terminate()
        wait_until(lambda: not has_client(shell.address), 20, "the connections are closed")
        texts = [answer("put k v", "kvapp[etcd]> "), answer("select 0") + answer("INCR n")]
        for text in texts:
            expect("refused" in text and "unknown" not in text, "without a server", text)


@case()
def a_wrong_password_is_reported_once_in_every_protocol(env: Environment) -> None:
    shell = Shell(env)
    shell.ask("CONFIG", "SET", "requirepass", "secret")
    for words in (), ("status",), ("get", "k"), ("ping",), ("--keyspace", "etcd", "get", "k"):
        done = env.run("client", "--cluster", shell.cluster.text, *words,
                       environment={"KVAPP_PASSWORD": "secret "})
        cause, rest = (done.stdout + done.stderr).decode().split("; ", 1)
        expect(cause.count("password") == 1 and cause.count("(") == 1 and "as default" in cause,
               "the cause", cause)
        expect("--password-file" in rest and "whitespace" in rest, "the remedy", rest)


@case()
def config_has_the_parameters_of_redis(env: Environment) -> None:
    shell = Shell(env)
    lines = shell.run("CONFIG GET databases | CONFIG SET slowlog-max-len 77 | "
                      "CONFIG SET hz 20 slowlog-log-slower-than 5 | "
                      "CONFIG GET slowlog-log-slower-than databases | CONFIG GET APPENDONLY")
    expect_equal(shell.status, 0, "exit status: %s" % lines)
    expect(lines[0] == "databases\t16" and "slowlog-log-slower-than\t5" in lines and
           lines[-1].startswith("appendonly\t"), "parameters", lines)
    expect_equal(shell.ask("CONFIG", "GET", "slowlog-max-len")[1], b"77", "the new value")


@case()
def the_terminal_shows_a_transaction_and_clears_the_screen(env: Environment) -> None:
    with Terminal(env, env.cluster(size=1), env.folder) as terminal:
        for prompt, line in ((PROMPT, "clear\n"), ("\x1b[H\x1b[2J", ""), (PROMPT, "MULTI\n"),
                             ("kvapp(TX)> ", "INCRBY n 42\n"), ("QUEUED", ""),
                             ("kvapp(TX)> ", "EXEC\n"), ("42", ""), (PROMPT, "select 99\n")):
            terminal.wait_for(prompt)
            terminal.type(line)
        terminal.wait_for("kvapp[none]> ")


run()
