"""The command line and the client library with TLS and a login."""

import json
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import native
from certificates import Authority
from tap import case, expect, expect_equal, run, wait_until
from terminal import Terminal


class Secured:
    """A cluster with the certificates of `kvapp cert`, and a client that trusts them."""

    def __init__(self, env, *more, size=1):
        self.env = env
        self.folder = os.path.join(env.folder, "certs")
        done = env.run("cert", "--dir", self.folder)
        expect_equal(done.returncode, 0, "certificates: %r" % done.stderr)
        self.trust = ("--tls-ca", self.path("ca"))
        own = ("--tls-cert", self.path("server-127.0.0.1"),
               "--tls-key", self.path("server-127.0.0.1-key"))
        self.cluster = env.cluster(size=size, arguments=self.trust + own + more, wait=False)

    def path(self, name):
        return os.path.join(self.folder, name + ".pem")

    def user(self, name):
        """Options with a certificate for this user."""
        done = self.env.run("cert", "--dir", self.folder, "--user", name)
        expect_equal(done.returncode, 0, "certificate: %r" % done.stderr)
        return ("--tls-cert", self.path("client-" + name),
                "--tls-key", self.path("client-" + name + "-key"))

    def wait(self, *more):
        wait_until(lambda: self.run(*more, "put", "probe", "1").returncode == 0, 20, "it serves")
        return self

    def run(self, *words, **more):
        return self.env.client(self.cluster, *self.trust, *words, **more)


def expect_error(done, *parts):
    text = done.stderr.decode()
    expect_equal((done.returncode, done.stdout), (3, b""), text)
    for part in parts:
        expect(part in text, "it says %r:" % part, text)
    expect("outcome unknown" not in text, "it knows that nothing was written:", text)


# ---- TLS ----

@case(timeout=60)
def all_commands_work_by_tls_also_after_the_leader_is_gone(env):
    secured = Secured(env, size=3).wait()
    expect_equal(secured.run("put", "planet", "earth").stdout, b"OK\n", "put")
    for words in (("status",), ("member", "list"), ("config", "get"), ("health",),
                  ("snapshot",), ("backup", os.path.join(env.folder, "backup"))):
        done = secured.run(*words)
        expect_equal(done.returncode, 0, "%s: %s" % (words, done.stderr))
    status = json.loads(secured.run("--json", "status").stdout)
    expect_equal([member["reachable"] for member in status["members"]], [True] * 3, "reachable")
    leader = next(member["id"] for member in status["members"] if member["role"] == "leader")
    secured.cluster.server(leader).kill()
    wait_until(lambda: secured.run("put", "planet", "mars").returncode == 0, 15, "a new leader")
    expect_equal(secured.run("get", "planet").stdout, b"mars\n", "get")


@case(timeout=60)
def a_leader_that_does_not_answer_the_login_is_left_for_the_new_one(env):
    secured = Secured(env, size=3).wait()
    status = json.loads(secured.run("--json", "status").stdout)
    leader = next(member["id"] for member in status["members"] if member["role"] == "leader")
    members = secured.cluster.text.split(",")
    first = members.pop(leader - 1)
    secured.cluster.server(leader).pause()
    # The client tries the first member of its list first. The kernel accepts the connection.
    done = env.run("client", "--cluster", ",".join([first] + members), *secured.trust,
                   "--timeout", "15s", "put", "planet", "earth")
    expect_equal((done.stdout, done.stderr), (b"OK\n", b""), "put")
    secured.cluster.server(leader).resume()


@case()
def options_for_tls_come_from_the_environment_and_from_the_file_of_a_server_too(env):
    secured = Secured(env).wait()
    done = env.run("client", "--cluster", secured.cluster.text, "get", "probe",
                   environment={"KVAPP_TLS_CA": secured.path("ca")})
    expect_equal((done.stdout, done.stderr), (b"1\n", b""), "the environment")
    path = os.path.join(env.folder, "server.conf")
    with open(path, "w", encoding="ascii") as file:
        file.write("cluster = %s\ntls-ca = %s\ntls-cert = nobody-reads-this.pem\n"
                   % (secured.cluster.text, secured.path("ca")))
    done = env.run("client", "--config", path, "get", "probe")
    expect_equal((done.stdout, done.stderr), (b"1\n", b""), "a configuration file")
    done = secured.run("--tls", "get", "probe")
    expect_equal((done.stdout, done.stderr), (b"1\n", b""), "--tls without a value")


@case()
def a_benchmark_works_by_tls(env):
    secured = Secured(env).wait()
    done = env.run("bench", "--cluster", secured.cluster.text, *secured.trust, "--json",
                   "--clients", "5", "--requests", "200", "--key-space", "50", "mixed")
    expect_equal(done.returncode, 0, done.stderr)
    expect_equal(json.loads(done.stdout)["requests"], 200, "requests")


# ---- refusals ----

@case()
def a_plain_client_learns_that_the_server_requires_tls(env):
    secured = Secured(env).wait()
    for words in (("put", "k", "v"), ("get", "k"), ("snapshot",)):
        expect_error(env.client(secured.cluster, *words), "requires TLS", "add --tls-ca FILE")
    for done in (env.client(secured.cluster, "health"),
                 env.client(secured.cluster, "--tls", "status")):
        expect_error(done, "Error: cannot connect: ", "--tls-ca")


@case()
def a_client_with_tls_learns_that_the_server_has_none(env):
    cluster = env.cluster(size=1)
    authority = Authority(env.folder)
    expect_error(env.client(cluster, "--tls-ca", authority.path, "put", "k", "v"),
                 "does not speak TLS", "start the servers with --tls-cert")


@case()
def a_certificate_that_is_not_valid_is_refused_with_the_reason_and_the_cure(env):
    authority = Authority(env.folder)
    certificate = authority.sign("server", names="IP:127.0.0.1")
    cluster = env.cluster(size=1, wait=False, arguments=[
        "--tls-cert", certificate, "--tls-ca", authority.path])
    trust = ("--tls-ca", authority.path)
    wait_until(lambda: env.client(cluster, *trust, "put", "k", "v").returncode == 0, 20, "serves")
    by_name = ("client", "--cluster", cluster.text.replace("127.0.0.1", "localhost"))
    expect_error(env.run(*by_name, *trust, "put", "k", "v"), "not valid for the name localhost",
                 "use a name that the certificate covers")
    foreign = Authority(env.folder, "foreign")
    expect_error(env.client(cluster, "--tls-ca", foreign.path, "put", "k", "v"),
                 "does not trust", "CA certificate with --tls-ca")
    server = cluster.servers[0]
    server.terminate()
    authority.sign("server", names="IP:127.0.0.1", days=-1)
    server.start()
    wait_until(lambda: "serving clients" in server.log().rsplit("stopped;", 1)[-1], 20, "it runs")
    expect_error(env.client(cluster, *trust, "put", "k", "v"), "expired on",
                 "renew it with `kvapp cert --renew`")


@case()
def a_server_that_wants_a_certificate_gets_one(env):
    secured = Secured(env, "--tls-clients", "required")
    alice = secured.user("alice")
    secured.wait(*alice)
    for words in (("put", "k", "v"), ("incr", "n"), ("snapshot",)):
        expect_error(secured.run(*words), "requires a certificate", "--tls-cert and --tls-key")
    foreign = Authority(env.folder, "foreign").sign("mallory")
    expect_error(secured.run("--tls-cert", foreign, "put", "k", "v"),
                 "rejected this side's certificate", "`kvapp cert --user NAME`")
    expect_equal(secured.run(*alice, "get", "k").returncode, 1, "nothing was written")


@case()
def files_that_cannot_be_used_are_named(env):
    cluster = env.cluster(size=1)
    done = env.client(cluster, "--tls-ca", "/nowhere/ca.pem", "get", "k")
    expect_equal(done.returncode, 3, "exit status")
    expect(re.search(rb"/nowhere/ca\.pem: No such file", done.stderr), "the cause", done.stderr)


# ---- logins ----

@case()
def a_wrong_login_fails_at_once_and_writes_nothing(env):
    cluster = env.cluster(size=1)
    secret = {"KVAPP_PASSWORD": "secret"}
    done = env.run("client", "--cluster", cluster.text, "--user", "nobody", "put", "k", "v",
                   environment=secret)
    expect_error(done, "refuses the login as nobody", "$KVAPP_PASSWORD or --password-file")
    expect_error(env.run("client", "--cluster", cluster.text, "--user", "nobody", "health",
                         environment=secret), "Error: cannot log in as nobody: ")
    done = env.run("client", "--cluster", cluster.text, "--user", "default", "get", "k",
                   environment=secret)
    expect_equal((done.returncode, done.stderr), (1, b"Key not found\n"), "the only user")


@case()
def a_client_has_the_rights_of_its_password_or_certificate(env):
    secured = Secured(env, "--tls-clients", "optional").wait()
    alice = secured.user("alice")
    for words in (("alice", "on", ">apple", "~a*", "+@read"), ("default", "resetpass", ">secret")):
        expect_equal(secured.run("acl", "setuser", *words).stdout, b"OK\n", words)
    expect_error(secured.run("put", "a", "1"), "wrong or missing", "the user with --user")
    done = secured.run("status")
    expect(b"wrong or missing" in done.stderr, "why there is no status:", done.stderr)

    def run_as(password, *words):
        return env.run("client", "--cluster", secured.cluster.text, *secured.trust, *words,
                       environment={"KVAPP_PASSWORD": password})

    expect_equal(run_as("secret", "put", "a", "1").stdout, b"OK\n", "the user default")
    expect_equal(run_as("apple", "--user", "alice", "get", "a").stdout, b"1\n", "a password")
    expect_equal(secured.run(*alice, "get", "a").stdout, b"1\n", "a certificate")
    for done in (run_as("apple", "--user", "alice", "put", "a", "2"),
                 secured.run(*alice, "put", "a", "2")):
        expect_error(done, "the user alice has no permission for the command 'set'")


@case()
def a_connection_of_the_native_protocol_learns_its_user(env):
    cluster = env.cluster(size=1)
    with native.Connection(cluster.servers[0].client_address) as connection:
        for user, status, name in ((b"", native.OK, b"default"),
                                   (b"default", native.OK, b"default"),
                                   (b"nobody", native.LOGIN, b"")):
            connection.send(native.login_request(7, user, b"secret"))
            answer = connection.receive()
            expect_equal((answer.id, answer.status, answer.data), (7, status, name), user)
        expect_equal(connection.ask(native.command(native.GET, b"k")).status, native.NOT_FOUND,
                     "the connection goes on")


@case()
def a_password_comes_from_a_file_or_is_typed_without_an_echo(env):
    cluster = env.cluster(size=1)
    path = os.path.join(env.folder, "password")
    with open(path, "w", encoding="ascii") as file:
        file.write("secret\n")
    words = ("--user", "default", "put", "k", "v")
    expect_equal(env.client(cluster, "--password-file", path, *words).stdout, b"OK\n", "a file")
    done = env.client(cluster, "--password-file", path + ".none", *words)
    expect_equal((done.returncode, done.stdout), (2, b""), done.stderr)
    with Terminal(env, cluster, env.folder, *words) as terminal:
        terminal.wait_for("Password for default: ")
        terminal.type("secret\n")
        expect("secret" not in terminal.wait_for("OK"), "nobody sees the password")


@case()
def a_password_file_may_begin_with_empty_lines(env) -> None:
    cluster = env.cluster(size=1, arguments=["--requirepass", "secret"], wait=False)
    path = os.path.join(env.folder, "password")
    for content, status, text in ((b"\r\n\nsecret\nmore\n", 0, b"OK"),
                                  (b"other\nsecret\n", 3, b"password is wrong"),
                                  ("secret\n".encode("utf-16-le"), 2, b"the text is in UTF-16")):
        with open(path, "wb") as file:
            file.write(content)
        done = env.client(cluster, "--timeout", "15s", "--password-file", path, "put", "k", "v")
        expect(done.returncode == status and text in done.stdout + done.stderr, content, done)


run()
