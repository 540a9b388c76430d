"""The exact output of the shell, when it reads a pipe and on a terminal."""

import contextlib
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import cluster as library
from tap import case, expect, expect_equal, run, wait_until
from terminal import PROMPT, Terminal

GREETING = ["Connected to kvapp cluster",
            "Type 'help' for available commands, 'quit' to exit"]


def shell(env, cluster, text):
    """Returns the lines that a shell prints when it reads a pipe, without prompts."""
    done = env.client(cluster, stdin=text)
    output = (done.stdout + done.stderr).decode()
    return done, [line.replace(PROMPT, "") for line in output.splitlines()]


@case()
def shell_over_a_pipe_answers_word_for_word(env):
    cluster = env.cluster()
    done, lines = shell(env, cluster, "\n".join((
        "list", "get k", "put k v", "get k", "put k  two   words", "get k",
        'put q "  kept  spaces "', "get q", "put z 'it is \\n raw'", "get z",
        "list", "list q", "list nothing", "delete k", "delete k", "get k", "quit")) + "\n")
    expect_equal(lines, GREETING + [
        "No keys found", "Key not found", "OK", "v", "OK", "two words",
        "OK", "  kept  spaces ", "OK", "it is \\\\n raw",
        "k", "q", "z", "q", "No keys found", "OK", "Key not found", "Key not found", "Goodbye!",
    ], "lines")
    expect_equal(done.returncode, 1, "the highest status of its commands")


@case()
def shell_over_a_pipe_of_good_commands_ends_with_status_0(env):
    cluster = env.cluster()
    done, lines = shell(env, cluster, "put k v\nget k\nexit\n")
    expect_equal((done.returncode, lines), (0, GREETING + ["OK", "v", "Goodbye!"]), "shell")
    # The end of the input is as good as quit.
    done, lines = shell(env, cluster, "get k\n")
    expect_equal((done.returncode, lines[:3]), (0, GREETING + ["v"]), "shell")
    done, lines = shell(env, cluster, "get k")
    expect_equal((done.returncode, lines[:3]), (0, GREETING + ["v"]), "without a last newline")


@case()
def a_shell_reports_unreadable_input(env):
    cluster = env.cluster(size=1)
    folder = os.open(env.folder, os.O_RDONLY)
    done = subprocess.run([env.binary, "client", "--cluster", cluster.text], stdin=folder,
                          stdout=subprocess.PIPE, env=library.environment_of(), timeout=20,
                          check=False)
    os.close(folder)
    expect_equal(done.returncode, 3, "exit status")
    expect(b"Error: cannot read standard input" in done.stdout, "why", done.stdout)


def run_file(env, cluster, text, *options):
    """Lets the shell read a file with this text."""
    path = os.path.join(env.folder, "commands")
    with open(path, "wb") as file:
        file.write(text)
    with open(path, "rb") as file:
        return subprocess.run([env.binary, "client", "--cluster", cluster.text, *options],
                              stdin=file, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env=library.environment_of(), timeout=20, check=False)


@case()
def a_file_of_commands_may_come_from_any_editor(env):
    cluster = env.cluster(size=1)
    text = "# Comment\nput k 'wört'\nget k\n"
    for end in "\n", "\r\n", "\r":
        for encoding in "utf-8", "utf-8-sig", "utf-16-le", "utf-16-be":
            mark = "\ufeff" if encoding.startswith("utf-16") else ""
            done = run_file(env, cluster, (mark + text.replace("\n", end)).encode(encoding))
            expect_equal((done.returncode, done.stdout.decode().splitlines()[2:]),
                         (0, ["OK", "wört"]), "%s with %r" % (encoding, end))
    # Every read of a multiple of four bytes ends between the halves of a surrogate pair.
    long = "\U0001f600" * 40000
    done = run_file(env, cluster, f"put k {long}\nget k\n".encode("utf-16"))
    expect(done.stdout.decode().endswith(long + "\n"), "a character that spans two reads")
    done = run_file(env, cluster, "put k 12".encode("utf-16")[:-1])
    expect(done.returncode == 2 and b"OK" not in done.stdout, "a truncated file", done.stdout)
    done = run_file(env, cluster, text.encode("utf-16-le"))
    expect_equal(done.returncode, 2, "UTF-16 without a byte order mark")
    expect(b"iconv" in done.stdout, "it says what to do", done.stdout)
    done = run_file(env, cluster, text.encode("latin-1"))
    expect(b"line 2 is not in UTF-8" in done.stdout, "the bytes of an old encoding", done.stdout)
    done = run_file(env, cluster, b'put k "a\rb"')
    with cluster.client() as client:
        expect_equal(client.get(b"k")[0], b"a\rb", "a carriage return in quotes")


@case()
def a_file_of_commands_needs_no_other_shell(env):
    cluster = env.cluster(size=1)
    path = os.path.join(env.folder, "commands")
    with open(path, "w", encoding="ascii") as file:
        file.write("put k v\nget k\nacl setuser app on '>a password' +@all\n")
    done = env.client(cluster, "--quiet", "--file", path)
    expect_equal((done.returncode, done.stdout), (0, b"OK\nv\nOK\n"), "status and output")
    done = env.client(cluster, "--file", path, "get", "k")
    expect_equal(done.returncode, 2, "exit status with a command")
    done = env.client(cluster, "--file", path + "s")
    expect(done.returncode == 2 and b"No such file" in done.stderr, "a missing file", done.stderr)


@case()
def errors_in_a_file_of_commands_name_the_line(env):
    cluster = env.cluster(size=1)
    text = "put k v\r\n\r\nfrob\r\nput\u00a0k w\r\nget none\r\nincr k\r\n".encode()
    done = run_file(env, cluster, text)
    lines = done.stdout.decode().splitlines()[2:]
    expect(lines[1].startswith("line 3: Unknown command: frob"), "the line", lines)
    expect(lines[2].startswith("line 4: Unknown command"), "the next one", lines)
    expect("a no-break space after \"put\"" in lines[3], "what nobody sees", lines)
    expect_equal(lines[4], "Key not found", "that is no error")
    expect(lines[5].startswith("line 6: "), "an error of the server", lines)
    done = run_file(env, cluster, text, "--json")
    answers = [json.loads(line) for line in done.stdout.decode().splitlines()]
    expect_equal([answer.get("line") for answer in answers], [None, 3, 4, 5, 6], "in JSON")


@case()
def the_shell_continues_after_wrong_commands(env):
    cluster = env.cluster()
    _, lines = shell(env, cluster, "\n".join((
        "frob x", "put", "put k", "get", "get a b", "delete", "list a b", "", "   ",
        'put k "open', "put k v", "get k", "quit")) + "\n")
    text = "\n".join(lines)
    expect("Unknown command: frob. Type 'help' for available commands." in lines, "unknown", text)
    usages = [line for line in lines if line.startswith("Usage: ")]
    expect(len(usages) >= 6, "usages", text)
    expect(lines[-3:] == ["OK", "v", "Goodbye!"], "it goes on", text)


@case()
def help_lists_every_command(env):
    cluster = env.cluster(size=1)
    _, lines = shell(env, cluster, "help\nquit\n")
    text = "\n".join(lines)
    for word in ("get", "put", "delete", "list", "status", "help", "quit"):
        expect(word in text, "help names " + word, text)


@case()
def bytes_that_are_not_printable_are_shown_escaped_and_can_be_typed(env):
    cluster = env.cluster()
    with cluster.client() as client:
        client.put(b"bin", b"a\x00\x1b[31m\xff\\")
        client.put("schlüssel".encode(), "wört ✓".encode())
    _, lines = shell(env, cluster, 'get bin\nget schlüssel\nput "t\\x00\\xffz" v\nlist\nquit\n')
    expect_equal(lines[2], "a\\x00\\x1b[31m\\xff\\\\", "escaped")
    expect_equal(lines[3], "wört ✓", "printable UTF-8 as it is")
    with cluster.client() as client:
        expect_equal(client.get(b"t\x00\xffz")[0], b"v", "typed escapes")


@case()
def list_of_many_keys_comes_whole_and_in_order(env):
    cluster = env.cluster()
    count = 10500
    import native  # pylint: disable=import-outside-toplevel
    with native.Connection(cluster.wait_leader().client_address, 20) as connection:
        for start in range(0, count, 500):
            connection.send(b"".join(
                native.request(n, native.command(native.PUT, key=b"key%06d" % n, value=b""))
                for n in range(start, start + 500)))
            for _ in range(500):
                expect_equal(connection.receive().status, 0, "put")
    done = env.client(cluster, "list", "key")
    expect_equal(done.stdout.decode().split(), ["key%06d" % n for n in range(count)], "keys")


@case()
def shell_without_a_cluster_does_not_claim_to_be_connected(env):
    cluster = env.cluster(start=False)
    done = env.client(cluster, "--timeout", "1000", stdin="quit\n")
    text = (done.stdout + done.stderr).decode()
    expect("Connected to kvapp cluster" not in text, "no claim", text)
    expect("Error: " in text, "an error", text)
    expect_equal(done.returncode, 3, "exit status")


@contextlib.contextmanager
def shell_that_has_put(env, cluster):
    """Returns a connected shell that reads a pipe and has stored v in the key k."""
    command = [env.binary, "client", "--io", env.io, "--cluster", cluster.text]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, env=library.environment_of()) as process:
        try:
            process.stdin.write(b"put k v\n")
            process.stdin.flush()
            seen = b""
            while b"OK" not in seen:
                seen += os.read(process.stdout.fileno(), 4096)
            yield process
        finally:
            process.kill()


def rest_after(process, text):
    """Sends the last lines to the shell and returns what it prints."""
    process.stdin.write(text)
    process.stdin.close()
    return process.stdout.read().decode()


@case()
def shell_survives_a_change_of_leader(env):
    cluster = env.cluster()
    with shell_that_has_put(env, cluster) as process:
        cluster.wait_leader().kill()
        rest = rest_after(process, b"get k\nput k w\nget k\nquit\n")
        expect_equal(rest.replace(PROMPT, "").splitlines()[-4:], ["v", "OK", "w", "Goodbye!"],
                     "after the leader's death")
        expect_equal(process.wait(10), 0, "exit status")


@case()
def a_write_after_a_server_restart_has_a_known_outcome(env):
    cluster = env.cluster(size=1)
    with shell_that_has_put(env, cluster) as process:
        cluster.servers[0].kill()
        cluster.servers[0].start()
        cluster.wait_leader()
        rest = rest_after(process, b"member add 7=127.0.0.1:1 --learner\nquit\n")
        expect("OK, 1 voter" in rest, "answer", rest)


@case()
def shell_on_a_terminal_prompts_completes_and_remembers(env):
    cluster = env.cluster()
    terminal = Terminal(env, cluster, env.folder)
    try:
        for line in GREETING:
            terminal.wait_for(line)
        terminal.wait_for(PROMPT)
        terminal.type("put colour green\n")
        terminal.wait_for("OK")
        terminal.wait_for(PROMPT)
        # "delet", Tab completes to "delete ".
        terminal.type("delet\tcolour\n")
        terminal.wait_for("OK")
        terminal.wait_for(PROMPT)
        # Up twice: the put again.
        terminal.type("\x1b[A\x1b[A\n")
        terminal.wait_for("OK")
        terminal.wait_for(PROMPT)
        terminal.type("get colour\n")
        terminal.wait_for("green")
        terminal.wait_for(PROMPT)
        # An interrupt drops the line and not the shell.
        terminal.type("half a li\x03")
        terminal.wait_for(PROMPT)
        terminal.type("get colour\n")
        terminal.wait_for("green")
        terminal.wait_for(PROMPT)
        terminal.type("quit\n")
        terminal.wait_for("Goodbye!")
        expect_equal(terminal.process.wait(10), 0, "exit status")
    finally:
        terminal.close()


def answers(terminal, typed, *expected):
    terminal.type(typed)
    for text in expected:
        terminal.wait_for(text)
    terminal.wait_for(PROMPT)


@case()
def the_tab_key_completes_keys_subcommands_and_options(env):
    with Terminal(env, env.cluster(size=1), env.folder) as terminal:
        terminal.wait_for(PROMPT)
        answers(terminal, "put planet:earth blue\n", "OK")
        answers(terminal, "get pla\t\n", "blue")
        answers(terminal, "hset planet:moons earth 1\n", "1")
        answers(terminal, "hget planet:m\tearth\n", "1")
        answers(terminal, "get planet:\t", "planet:earth  planet:moons")
        answers(terminal, "\x15config get log-l\t\n", "log-level")
        answers(terminal, "acl who\t\n", "default")


@case()
def an_open_quote_continues_on_the_next_line(env):
    with Terminal(env, env.cluster(size=1), env.folder) as terminal:
        terminal.wait_for(PROMPT)
        terminal.type("put poem 'roses\n")
        terminal.wait_for('"> ')
        answers(terminal, "violets'\n", "OK")
        answers(terminal, "get poem\n", "roses\\x0aviolets")
        terminal.type('put poem "lilies\n')
        terminal.wait_for('"> ')
        answers(terminal, "\x03", "^C")
        answers(terminal, "get poem\n", "roses\\x0aviolets")


@case()
def two_shells_share_their_history(env):
    cluster = env.cluster(size=1)
    with Terminal(env, cluster, env.folder) as first, \
            Terminal(env, cluster, env.folder) as second:
        for number, terminal in enumerate((first, second)):
            terminal.wait_for(PROMPT)
            answers(terminal, "put shell%d yes\n" % number, "OK")
    with Terminal(env, cluster, env.folder) as third:
        third.wait_for(PROMPT)
        answers(third, "\x1b[A\n", "put shell1 yes", "OK")
    with open(os.path.join(env.folder, ".kvapp_history"), encoding="utf-8") as file:
        saved = file.read()
    expect("shell0" in saved and "shell1" in saved, "both shells' lines are saved", saved)


@case()
def a_pipe_is_told_how_to_get_the_exact_bytes(env):
    cluster = env.cluster(size=1)
    env.client(cluster, "put", "k", "-x", stdin=b"a\tb")
    done = env.client(cluster, "get", "k")
    expect_equal(done.stdout, b"a\\x09b\n", "value")
    expect("--raw" in done.stderr.decode(), "the hint names --raw", done.stderr)
    done = env.client(cluster, "get", "k", "--raw")
    expect_equal((done.stdout, done.stderr), (b"a\tb\n", b""), "value and hint")


@case()
def a_single_user_is_shown_as_json(env):
    cluster = env.cluster(size=1)
    shown = env.json(cluster, "acl", "getuser", "default")
    expect_equal((shown["user"], shown["rules"]), ("default", "on nopass ~* &* +@all"), "user")


@case()
def a_quiet_shell_on_a_terminal_begins_with_its_prompt(env):
    cluster = env.cluster(size=1)
    with Terminal(env, cluster, env.folder, "--quiet") as terminal:
        before = terminal.wait_for(PROMPT)
        expect(not any(line in before for line in GREETING), "no greeting", before)
        terminal.type("put k v\n")
        terminal.wait_for("OK")
        terminal.type("quit\n")
        expect_equal(terminal.process.wait(10), 0, "exit status")


@case()
def end_of_input_on_a_terminal_ends_the_shell(env):
    cluster = env.cluster(size=1)
    terminal = Terminal(env, cluster, env.folder)
    try:
        terminal.wait_for(PROMPT)
        terminal.type("\x04")
        expect_equal(terminal.process.wait(10), 0, "exit status")
    finally:
        terminal.close()


@case()
def another_client_can_query_an_unknown_outcome(env):
    cluster = env.cluster(size=1)
    terminal = Terminal(env, cluster, env.folder, "--timeout", "500")
    try:
        terminal.wait_for(PROMPT)
        terminal.type("put k v\n")
        terminal.wait_for("OK")
        cluster.servers[0].pause()
        terminal.type("put k w\n")
        terminal.wait_for("'outcome ")
        session, sequence = terminal.wait_for("'").split()
        terminal.type("quit\n")
        terminal.wait_for("Goodbye!")
        terminal.process.wait(10)
    finally:
        terminal.close()
    cluster.servers[0].resume()
    # What was sent to the server while it was stopped it finds now.
    wait_until(lambda: env.json(cluster, "outcome", session, sequence)["outcome"] == "applied", 10,
               "the write")
    told = env.json(cluster, "cancel", session, sequence)
    expect_equal((told["outcome"], told["revision"]),
                 ("applied", env.json(cluster, "get", "k")["revision"]), "too late to cancel")
    expect_equal(env.client(cluster, "cancel", session, str(int(sequence) + 1)).stdout,
                 b"Not applied, and never will be\n", "one that was never sent")
    expect_equal(env.client(cluster, "outcome", "999999", "1").stdout,
                 b"No longer known, but it cannot be applied later; "
                 b"read the key to find out\n", "of another session")


run()
