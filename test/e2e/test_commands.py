"""One command on the command line: exact values, files of commands, help, and how mistakes end."""

import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import cluster as library
from tap import case, expect, expect_equal, run

PICTURE = b"\x89PNG\r\n\x1a\n\x00\x01\\"


@case()
def get_with_x_writes_the_bytes_that_put_with_x_has_read(env):
    cluster = env.cluster(size=1)
    for value in (PICTURE, b"", b"\n", b"line\n", os.urandom(1000000)):
        expect_equal(env.client(cluster, "put", "k", "-x", stdin=value).stdout, b"OK\n", "put")
        done = env.client(cluster, "get", "k", "-x")
        expect_equal((done.returncode, done.stderr), (0, b""), "get")
        expect(done.stdout == value, "the same bytes", value[:20], done.stdout[:20])
    env.client(cluster, "put", "k", "-x", stdin=PICTURE)
    expect_equal(env.client(cluster, "get", "k", "--raw").stdout, PICTURE + b"\n",
                 "--raw has a newline")
    expect_equal(env.client(cluster, "get", "-x", stdin=b"k").stdout, b"\\x89PNG\\x0d\\x0a"
                 b"\\x1a\\x0a\\x00\\x01\\\\\n", "without a key, -x reads the key")


@case()
def get_with_x_writes_nothing_but_the_value(env):
    cluster = env.cluster(size=1)
    done = env.client(cluster, "get", "nothing", "-x")
    expect_equal((done.returncode, done.stdout, done.stderr), (1, b"", b"Key not found\n"),
                 "without the key")
    env.client(cluster, "put", "k", "v")
    done = env.client(cluster, "--json", "get", "k", "-x")
    expect_equal(done.returncode, 2, "exit status with --json")
    expect(b"use one of them" in done.stdout, "why", done.stdout)
    done = env.run("client", "--cluster", cluster.text, "get", "k", "-x",
                   environment={"KVAPP_JSON": "1"})
    expect_equal((done.returncode, done.stdout), (0, b"v"), "the environment has only a default")


@case()
def a_value_that_cannot_be_written_ends_with_3(env):
    cluster = env.cluster(size=1)
    env.client(cluster, "put", "k", "-x", stdin=b"x" * 100000)
    command = [env.binary, "client", "--cluster", cluster.text, "get", "k", "-x"]
    with open("/dev/full", "wb") as full:
        done = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, timeout=20, check=False,
                              env=library.environment_of())
    expect_equal((done.returncode, done.stderr), (3, b"Error: the reply could not be written\n"),
                 "a full disk")
    reader, writer = os.pipe()
    os.close(reader)
    done = subprocess.run(command, stdout=writer, stderr=subprocess.PIPE, timeout=20, check=False,
                          env=library.environment_of())
    os.close(writer)
    expect(done.returncode != 0, "a closed pipe", done)
    expect_equal(done.stderr, b"", "no complaint about a reader that has ended")


@case()
def a_command_without_room_for_input_does_not_wait_for_it(env):
    cluster = env.cluster(size=1)
    reader, writer = os.pipe()  # Nothing is ever written to it.
    try:
        for words in (("delete", "k", "-x"), ("status", "-x"), ("gte", "k", "-x")):
            done = subprocess.run([env.binary, "client", "--cluster", cluster.text, *words],
                                  stdin=reader, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                  timeout=10, check=False, env=library.environment_of())
            expect_equal(done.returncode, 2, "exit status of %s" % (words,))
    finally:
        os.close(reader)
        os.close(writer)


@case()
def a_file_of_commands_may_begin_with_a_byte_order_mark(env):
    cluster = env.cluster(size=1)
    done = env.client(cluster, "-q", stdin=b"\xef\xbb\xbfput first 1\r\nget first\r\n")
    expect_equal((done.returncode, done.stdout), (0, b"OK\n1\n"), "a mark and Windows' lines")
    done = env.client(cluster, "-q", stdin=b"\xef\xbb\xbf")
    expect_equal((done.returncode, done.stdout), (0, b""), "nothing but a mark")
    done = env.client(cluster, "-q", stdin=b"put k \xef\xbb\xbf\nget k\n\xef\xbb\xbfget k\n")
    expect_equal((done.returncode, done.stdout.splitlines()[:2]), (2, [b"OK", b"\\xef\\xbb\\xbf"]),
                 "elsewhere it is data")


@case()
def a_file_of_commands_in_utf_16_without_a_mark_is_rejected_with_the_reason(env):
    cluster = env.cluster(size=1)
    for encoding in ("utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"):
        done = env.client(cluster, "-q", stdin="put k v\nput k w\n".encode(encoding))
        expect_equal(done.returncode, 2, "exit status with " + encoding)
        expect_equal(done.stdout.count(b"\n"), 1, "one message for " + encoding)
        expect(b"UTF-16" in done.stdout, "the reason for " + encoding, done.stdout)
    expect_equal(env.client(cluster, "get", "k").returncode, 1, "nothing was written")


@case()
def quiet_leaves_only_results_and_errors(env):
    cluster = env.cluster(size=1)
    text = b"list\nput k v\nget k\nget nothing\nquit\n"
    for words in (("--quiet",), ("-q",)):
        done = env.client(cluster, *words, stdin=text)
        expect_equal((done.returncode, done.stdout, done.stderr),
                     (1, b"OK\nv\nKey not found\n", b""), "the shell with %s" % words)
        env.client(cluster, "delete", "k")
    done = env.run("client", "--cluster", cluster.text, stdin=b"put k v\n",
                   environment={"KVAPP_QUIET": "yes"})
    expect_equal(done.stdout, b"OK\n", "from the environment")


@case()
def a_file_of_commands_may_have_comments(env):
    cluster = env.cluster(size=1)
    done = env.client(cluster, "-q", stdin=b"# the moons\nput a '#'\n  # and the rest\nget a\n")
    expect_equal((done.returncode, done.stdout), (0, b"OK\n#\n"), "shell")


@case()
def each_command_has_its_own_help_without_a_running_server(env):
    cluster = env.cluster(size=1, start=False)
    client = ("client", "--cluster", cluster.text)
    for words in (client + ("put", "--help"), client + ("put", "k", "-h"), ("help", "put"),
                  ("help", "client", "put"), client + ("help", "put")):
        done = env.run(*words)
        text = done.stdout.decode()
        expect_equal((done.returncode, done.stderr), (0, b""), "exit status of %s" % (words,))
        expect(text.startswith("Usage: kvapp client put <key> <value>"), "%s" % (words,), text)
        expect("--if-absent" in text and "--limit" not in text, "options of %s" % (words,), text)
    done = env.client(cluster, "-h", "127.0.0.1", "get", "k")
    expect(b"--cluster HOST:PORT specifies the servers" in done.stderr,
           "for redis-cli", done.stderr)


@case()
def mistakes_outside_the_shell_name_the_command_line_to_type(env):
    cluster = env.cluster(size=1)
    for words, sentence in (
            (("add", "a", "b"), "Did you mean 'kvapp client put <key> <value>'?"),
            (("gte", "a"), "Did you mean 'kvapp client get'?"),
            (("get", "--prefix", "a"), "'kvapp client scan PREFIX' prints the keys"),
            (("-p", "9080", "get", "a"), "--cluster HOST:PORT specifies the servers"),
            (("put", "a"), "kvapp client put KEY -x < FILE"),
            (("get", "a", "--limit", "3"), "it belongs to list, scan, watch\n")):
        done = env.client(cluster, *words)
        expect_equal((done.returncode, done.stdout), (2, b""), "exit status of %s" % (words,))
        expect(sentence in done.stderr.decode(), "%s should say %s" % (words, sentence),
               done.stderr)
        expect(b"Type 'help'" not in done.stderr, "the shell's help is no help here", done.stderr)


@case()
def each_line_of_standard_input_is_a_rule_of_a_user(env):
    cluster = env.cluster(size=1)
    done = env.client(cluster, "acl", "setuser", "app", "on", "-x",
                      stdin=b">two words\r\n\r\n~orders:*\r\n+@all\r\n")
    expect_equal(done.returncode, 0, "exit status: %r" % done.stderr)
    done = env.run("client", "--cluster", cluster.text, "--user", "app", "put", "orders:1", "a",
                   environment={"KVAPP_PASSWORD": "two words"})
    expect_equal(done.returncode, 0, "the password and the rights hold: %r" % done.stderr)
    expect_equal(env.client(cluster, "acl", "setuser", "app", "-x").returncode, 2, "no rule")


run()
