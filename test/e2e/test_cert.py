"""`kvapp cert`, whose certificates the openssl command checks."""

import os
import re
import stat
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from tap import case, expect, expect_equal, run

LOCAL = {"DNS:localhost", "IP Address:127.0.0.1", "IP Address:0:0:0:0:0:0:0:1"}


def cert(env, *words, status=0):
    """Runs `kvapp cert` in the folder `certs` of this case; gives its output, or its error."""
    done = env.run("cert", "--dir", folder(env), *words)
    expect_equal(done.returncode, status, "exit status: %r" % done.stderr)
    return (done.stderr if status else done.stdout).decode()


def folder(env):
    return os.path.join(env.folder, "certs")


def path(env, name):
    return os.path.join(folder(env), name)


def openssl(*words):
    done = subprocess.run(["openssl"] + list(words), capture_output=True, check=False, timeout=20)
    return done.returncode, (done.stdout + done.stderr).decode()


def shown(env, name, *what):
    status, text = openssl("x509", "-noout", "-in", path(env, name), *what)
    expect_equal(status, 0, text)
    return text


def is_valid(env, name, purpose, *more):
    return openssl("verify", "-x509_strict", "-purpose", purpose, "-CAfile", path(env, "ca.pem"),
                   *more, path(env, name))[0] == 0


def contents(env):
    found = {}
    for name in os.listdir(folder(env)):
        with open(path(env, name), "rb") as file:
            found[name] = file.read()
    return found


@case()
def one_command_makes_an_authority_and_a_certificate_for_each_host(env):
    cert(env, "--cluster", "db1.example:8080,db1.example:8081,10.0.0.2:8080,[fd00::3]:8080")
    names = ["ca", "server-db1.example", "server-10.0.0.2", "server-fd00__3"]
    expect_equal(sorted(os.listdir(folder(env))),
                 sorted([name + ".pem" for name in names] + [name + "-key.pem" for name in names]),
                 "files")
    for name, host in zip(names[1:], ["DNS:db1.example", "IP Address:10.0.0.2",
                                      "IP Address:FD00:0:0:0:0:0:0:3"]):
        expect(is_valid(env, name + ".pem", "sslserver"), "a server shows it to those who connect")
        expect(is_valid(env, name + ".pem", "sslclient"), "and to those to whom it connects")
        lines = shown(env, name + ".pem", "-ext", "subjectAltName").splitlines()
        expect_equal(set(lines[1].strip().split(", ")), LOCAL | {host}, "names")
    expect(is_valid(env, names[1] + ".pem", "sslserver", "-verify_hostname", "db1.example"), "name")
    expect(not is_valid(env, names[1] + ".pem", "sslserver", "-verify_hostname", "db2.example"),
           "another name")


@case()
def a_certificate_for_a_client_has_its_name_and_cannot_be_that_of_a_server(env):
    cert(env, "--user", "alice", "--user", "bob@example")
    expect_equal(shown(env, "client-alice.pem", "-subject").strip(), "subject=CN = alice", "alice")
    expect_equal(shown(env, "client-bob@example.pem", "-subject").strip(),
                 "subject=CN = bob@example", "bob")
    expect(is_valid(env, "client-alice.pem", "sslclient"), "it is for clients")
    expect(not is_valid(env, "client-alice.pem", "sslserver"), "it is for no server")
    expect(not [name for name in os.listdir(folder(env)) if name.startswith("server")],
           "nobody asked for servers")


@case()
def only_the_owner_can_read_a_key_which_is_that_of_the_certificate(env):
    before = os.umask(0)
    try:
        cert(env, "--cluster", "db1:8080", "--user", "alice")
    finally:
        os.umask(before)
    for name in ["ca", "server-db1", "client-alice"]:
        modes = [stat.S_IMODE(os.stat(path(env, name + end)).st_mode)
                 for end in (".pem", "-key.pem")]
        expect_equal(modes, [0o644, 0o600], name)
        _, public = openssl("pkey", "-pubout", "-in", path(env, name + "-key.pem"))
        expect_equal(shown(env, name + ".pem", "-pubkey"), public, "public key")


@case()
def a_second_run_adds_what_is_missing_and_changes_nothing_else(env):
    cert(env, "--cluster", "db1:8080,db2:8080")
    before = contents(env)
    output = cert(env, "--cluster", "db1:8080,db2:8080")
    expect_equal(contents(env), before, "files")
    expect("Nothing to do" in output, "it says so", output)
    cert(env, "--cluster", "db1:8080,db2:8080,db3:8080")
    after = contents(env)
    expect_equal(set(after) - set(before), {"server-db3.pem", "server-db3-key.pem"}, "new files")
    expect_equal({name: after[name] for name in before}, before, "old files")
    expect(is_valid(env, "server-db3.pem", "sslserver"), "the same authority signed it")


@case()
def a_certificate_that_ends_soon_is_renewed_with_the_same_key(env):
    cert(env, "--cluster", "db2:8080", "--days", "90")
    cert(env, "--cluster", "db1:8080", "--days", "59")
    before = contents(env)
    output = cert(env, "--cluster", "db1:8080,db2:8080")
    after = contents(env)
    expect_equal([name for name, text in before.items() if after[name] != text], ["server-db1.pem"],
                 "changed files")
    expect(re.search(r"server-db1\.pem +renewed ", output), "it says so", output)
    expect(is_valid(env, "server-db1.pem", "sslserver"), "it is valid")
    days = 24 * 60 * 60
    expect_equal([openssl("x509", "-noout", "-in", path(env, "server-db1.pem"), "-checkend",
                          str(end * days))[0] for end in (364, 366)], [0, 1], "it lasts a year")


@case()
def more_names_are_added_to_a_certificate_and_outlast_its_renewal(env):
    def names():
        lines = shown(env, "server-db1.pem", "-ext", "subjectAltName").splitlines()
        return sorted(lines[1].strip().split(", "))

    more = ("--cluster", "db1:8080", "--names", "db, *.db.example,10.0.0.9,db1,")
    wanted = sorted(LOCAL | {"DNS:db1", "DNS:db", "DNS:*.db.example", "IP Address:10.0.0.9"})
    cert(env, "--cluster", "db1:8080")
    expect(" renewed " in cert(env, *more, "--days", "59"), "missing names renew it")
    expect_equal(names(), wanted, "names")
    expect(" renewed " in cert(env, "--cluster", "db1:8080"), "its end renews it")
    expect_equal(names(), wanted, "names after the renewal")
    expect("Nothing to do" in cert(env, *more), "names that it has change nothing")
    expect("without a port" in cert(env, "--names", "db:6379", status=2), "an address")


@case()
def every_run_renews_all_certificates_that_expire_soon(env):
    cert(env, "--cluster", "db1:8080,[fd00::2]:8080", "--user", "alice", "--user", "api-key",
         "--names", "lb", "--days", "20")
    cert(env, "--user", "bob", "--days", "20")
    names = ["server-db1", "server-fd00__2", "client-alice", "client-api-key", "client-bob"]
    alternative = [shown(env, name + ".pem", "-ext", "subjectAltName") for name in names]
    keys = {name: text for name, text in contents(env).items() if b"PRIVATE" in text}
    for words in (("--renew", "--days", "30"), ()):
        output = cert(env, *words)
        expect_equal(sorted(re.findall(r"([\w-]+)\.pem +renewed", output)), sorted(names), output)
        expect("Copy each renewed certificate" in output, "what remains", output)
    for name, before in zip(names, alternative):
        shown(env, name + ".pem", "-checkend", str(360 * 86400))
        expect_equal(shown(env, name + ".pem", "-ext", "subjectAltName"), before, name)
    expect(keys.items() <= contents(env).items(), "the keys stay")
    expect("Nothing to do" in cert(env, "--renew"), "the next run")


@case()
def renewal_names_what_it_cannot_renew_and_creates_no_ca(env):
    expect("nothing to renew" in cert(env, "--renew", status=1), "without a CA")
    expect(not os.path.exists(folder(env)), "no directory is created")
    cert(env, "--user", "alice", "--user", "bob", "--days", "20")
    os.remove(path(env, "client-alice-key.pem"))
    expect("client-alice.pem" in cert(env, "--renew", status=1), "the problem")
    shown(env, "client-bob.pem", "-checkend", str(360 * 86400))


@case()
def a_new_server_gets_the_names_that_the_others_share(env):
    cert(env, "--cluster", "db1:8080", "--names", "10.0.0.1")
    cert(env, "--cluster", "db2:8080", "--names", "10.0.0.2")
    cert(env, "--cluster", "db1:8080,db2:8080,db3:8080", "--names", "store.example")
    expect("store.example" in cert(env, "--cluster", "db4:8080"), "it says so")
    found = shown(env, "server-db4.pem", "-ext", "subjectAltName").splitlines()[1].strip()
    expect_equal(set(found.split(", ")), LOCAL | {"DNS:db4", "DNS:store.example"}, "its names")


@case()
def files_that_do_not_belong_together_are_refused_and_kept(env):
    cert(env, "--cluster", "db1:8080,db2:8080")
    os.rename(path(env, "server-db1-key.pem"), path(env, "away"))
    before = contents(env)
    expect("but its key" in cert(env, "--cluster", "db1:8080", status=1), "no key")
    os.rename(path(env, "server-db2-key.pem"), path(env, "server-db1-key.pem"))
    expect("does not match" in cert(env, "--cluster", "db1:8080", status=1), "another key")
    os.rename(path(env, "server-db1-key.pem"), path(env, "server-db2-key.pem"))
    os.rename(path(env, "ca-key.pem"), path(env, "ca-away"))
    expect("cannot issue cert" in cert(env, "--cluster", "db3:8080", status=1), "no authority")
    os.rename(path(env, "ca-away"), path(env, "ca-key.pem"))
    expect_equal(contents(env), before, "files")
    os.remove(path(env, "ca.pem"))
    os.remove(path(env, "ca-key.pem"))
    expect("not signed by the CA" in cert(env, "--cluster", "db2:8080", status=1), "a new CA")


@case()
def the_output_names_the_next_commands(env):
    output = cert(env, "--cluster", "db1:8080,db2:8080", "--user", "alice")
    joined = output.replace("\\\n", " ")
    commands = [line.split() for line in joined.splitlines() if line.startswith("    ")]
    expect_equal(commands, [
        ["--tls-ca", path(env, "ca.pem"), "--tls-cert", path(env, "server-db1.pem"),
         "--tls-key", path(env, "server-db1-key.pem")],
        ["kvapp", "client", "--cluster", "db1:8080,db2:8080", "--tls-ca", path(env, "ca.pem"),
         "--tls-cert", path(env, "client-alice.pem"),
         "--tls-key", path(env, "client-alice-key.pem")]], "commands")
    expect("acl setuser bob on" in cert(env, "--user", "bob"), "the user must exist")


@case()
def an_address_to_which_nobody_connects_is_named(env):
    for host, is_wrong in (("0.0.0.0", True), ("[::]", True), ("db1", False)):
        done = env.run("cert", "--dir", folder(env), "--cluster", host + ":8080")
        expect_equal((done.returncode, b"wildcard address" in done.stderr), (0, is_wrong), host)


@case()
def wrong_words_are_refused_before_anything_is_made(env):
    for words in [["--user", "a/b"], ["--user", "x" * 65], ["--cluster", "db1:"], ["--days", "0"],
                  ["db1:8080"]]:
        cert(env, *words, status=2)
    expect(not os.path.exists(folder(env)), "there is no directory")


run()
