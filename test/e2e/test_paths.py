"""
What a user names may be a pipe, a device, a link or a directory: backups go where they are sent,
whole, and commands say what they were given.
"""

import gzip
import os
import stat
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import check_all_there, environment_of, fill
from damage import flipped
from tap import case, expect, expect_equal, run
from terminal import PROMPT, Terminal


def expect_whole(env, content):
    done = env.run("verify", "-", stdin=content)
    expect_equal(done.returncode, 0, "exit status of verify: %r" % done.stderr)
    expect(b"standard input: valid backup" in done.stdout, "verify", done.stdout)


@case(timeout=60)
def a_backup_goes_through_pipes_to_a_new_cluster(env):
    cluster = env.cluster(size=1)
    written = fill(cluster, 50, 10000)
    done = env.client(cluster, "backup", "-")
    expect_equal(done.returncode, 0, "exit status: %r" % done.stderr)
    expect(done.stderr.startswith(b"OK, %d bytes" % len(done.stdout)), "it says so", done.stderr)
    expect_whole(env, done.stdout)
    copy = env.cluster(size=1, start=False)
    restored = env.run("restore", "-", "--node-id", "1", "--cluster", copy.text, "--data-dir",
                       copy.servers[0].data, stdin=done.stdout)
    expect_equal(restored.returncode, 0, "exit status of restore: %r" % restored.stderr)
    copy.start()
    check_all_there(copy, written)


@case()
def a_backup_whose_reader_fails_has_failed(env):
    cluster = env.cluster(size=1)
    fill(cluster, 30, 10000)
    command = [env.binary, "client", "--cluster", cluster.text, "backup", "-"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          env=environment_of()) as process:
        process.stdout.close()
        complaint = process.stderr.read()
        expect_equal(process.wait(), 3, "exit status without a reader")
    expect(b"Broken pipe" in complaint, "why", complaint)
    done = env.client(cluster, "backup", "/dev/full")
    expect_equal(done.returncode, 3, "exit status of a full device")
    expect(b"No space left" in done.stderr, "why", done.stderr)


@case()
def pipes_and_devices_are_written_to_and_stay(env):
    cluster = env.cluster(size=1)
    fill(cluster, 30, 10000)
    path = os.path.join(env.folder, "pipe")
    os.mkfifo(path)
    got = []

    def read():
        with open(path, "rb") as file:
            got.append(file.read())

    reader = threading.Thread(target=read)
    reader.start()
    done = env.client(cluster, "backup", path)
    reader.join(10)
    expect_equal(done.returncode, 0, "exit status: %r" % done.stderr)
    expect(stat.S_ISFIFO(os.stat(path).st_mode), "it is a pipe still")
    expect_whole(env, got[0])
    done = env.client(cluster, "backup", "/dev/stdout")
    expect_equal(done.returncode, 0, "exit status of /dev/stdout: %r" % done.stderr)
    expect_whole(env, done.stdout)
    expect_equal(env.client(cluster, "backup", "/dev/null").returncode, 0, "of /dev/null")
    expect(stat.S_ISCHR(os.stat("/dev/null").st_mode), "it is a device still")


@case()
def a_file_that_is_replaced_keeps_its_links_and_readers(env):
    cluster = env.cluster(size=1)
    fill(cluster, 3, 100)
    path, link = (os.path.join(env.folder, name) for name in ("monday", "latest"))
    with open(path, "wb"):
        os.chmod(path, 0o640)
    os.symlink(path, link)
    done = env.client(cluster, "backup", link)
    expect_equal(done.returncode, 2, "without --force")
    done = env.client(cluster, "backup", link, "--force")
    expect_equal(done.returncode, 0, "exit status: %r" % done.stderr)
    expect(os.path.islink(link), "the link is there")
    expect_equal(stat.S_IMODE(os.stat(path).st_mode), 0o640, "permissions")
    expect_equal(env.run("verify", path).returncode, 0, "it is the backup")
    os.remove(path)
    done = env.client(cluster, "backup", link, "--force")
    expect_equal(done.returncode, 2, "a link to nothing")
    expect(os.path.islink(link), "the link is there")


@case()
def commands_say_what_they_were_given(env):
    cluster = env.cluster(size=1)
    fill(cluster, 3, 1000)
    whole = env.client(cluster, "backup", "-").stdout
    path = os.path.join(env.folder, "file")
    for content, status, words in [
            (whole, 0, b"valid backup"),
            (whole[:-40], 1, b"the file is truncated"),
            (flipped(whole, 700), 1, b"damaged at offset"),
            (flipped(whole, 20), 1, b"the header is damaged"),
            (b"", 2, b"is empty"), (b"something else", 2, b"is not a kvapp backup"),
            (gzip.compress(whole), 2, b"is compressed with gzip")]:
        with open(path, "wb") as file:
            file.write(content)
        done = env.run("verify", path)
        said = done.stdout + done.stderr
        expect_equal(done.returncode, status, "exit status: %r" % said)
        expect(path.encode() in said and words in said, "what it says", said, words)
        data = os.path.join(env.folder, "new%d" % len(content))
        done = env.run("restore", path, "--data-dir", data)
        expect_equal(done.returncode, min(status, 1), "restore: %r" % done.stderr)
    done = env.run("restore", cluster.servers[0].data, "--data-dir", path + ".new")
    expect(b"contains no scheduled backups" in done.stderr, "restore of a directory", done.stderr)
    expect_equal(env.run("verify", path + ".none").returncode, 2, "nothing there")


@case()
def the_shell_leaves_a_history_that_is_no_file_alone(env):
    cluster = env.cluster(size=1)
    path = os.path.join(env.folder, "pipe")
    os.mkfifo(path)
    os.chmod(path, 0o666)
    with Terminal(env, cluster, env.folder, KVAPP_HISTORY=path) as terminal:
        terminal.wait_for(PROMPT)
        terminal.type("quit\n")
        terminal.wait_for("Goodbye!")
        expect_equal(terminal.process.wait(10), 0, "exit status")
    expect_equal(stat.S_IMODE(os.stat(path).st_mode), 0o666, "permissions")


@case()
def the_history_has_no_passwords(env):
    cluster = env.cluster(size=1)
    path = os.path.join(env.folder, "history")
    with Terminal(env, cluster, env.folder, KVAPP_HISTORY=path) as terminal:
        for line in ("get planet", "ACL  SetUser late >their-secret", "auth late",
                     "config set requirepass late", 'A"UTH" late', "auht late", "authlate",
                     'acl set"user" late >their-secret', "hello 3 auth default late",
                     """A"UTH" it's-late""", "connect redis://app:late@127.0.0.1",
                     "redis-cli -u redis://:late@127.0.0.1", "migrate auth late",
                     "acl whoami", "set author me", "set page https://example.com/@me", "quit"):
            terminal.wait_for(PROMPT)
            terminal.type(line + "\n")
        terminal.wait_for("Goodbye!")
        expect_equal(terminal.process.wait(10), 0, "exit status")
    with open(path, encoding="utf-8") as file:
        text = file.read()
    expect(all(word in text for word in ("planet", "whoami", "author", "/@me")), "saved", text)
    expect("late" not in text, "a password is saved", text)


@case()
def the_hint_about_a_lookalike_quotes_no_password(env):
    cluster = env.cluster(size=1)
    for line in ("connect redis://app:late\u2013night@127.0.0.1", "auth a b late\u2013night",
                 "redis-cli -u redis://:late\u2013night@127.0.0.1",
                 """"\\x41UTH" a b it's-late\u2013night"""):
        done = env.client(cluster, stdin=line + "\n")
        expect(done.returncode != 0 and b"late" not in done.stdout + done.stderr, line, done)
    done = env.client(cluster, stdin="get a \u2013x\n")
    expect(b'after "get a' in done.stdout, "other commands get the hint", done)


run()
