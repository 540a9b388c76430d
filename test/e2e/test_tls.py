"""TLS: what each port takes and refuses, new certificates, and clusters that change over."""

import hashlib
import os
import re
import shutil
import signal
import ssl
import subprocess
import sys
import threading
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from certificates import Authority
from tap import case, expect, expect_equal, run, wait_until


# ---- servers and clients ----

def context(authority, certificate=None, version=None):
    made = ssl.create_default_context(cafile=authority.path)
    if certificate:
        made.load_cert_chain(certificate)
    if version:
        made.minimum_version = made.maximum_version = version
    return made


def options(authority, certificate, *more):
    return ("--tls-cert", certificate, "--tls-ca", authority.path) + more


def ask(server, *words, tls=None):
    with resp.Connection(server.client_address, tls=tls) as connection:
        return connection.ask(*words)


def serves(server, tls=None):
    try:
        return ask(server, "SET", "probe", "1", tls=tls) == b"OK"
    except (OSError, resp.Closed, resp.NoAnswer):
        return False


def secured(env, *more, size=1):
    """A cluster that requires TLS; gives also its authority."""
    authority = Authority(env.folder)
    certificate = authority.sign("server")
    cluster = env.cluster(size=size, arguments=options(authority, certificate, *more), wait=False)
    for server in cluster.servers:
        wait_until(lambda server=server: serves(server, context(authority)), 15, "it serves")
    return cluster, authority


def s_client(address, *words):
    """What openssl s_client prints when it connects, sends nothing and ends."""
    done = subprocess.run(["openssl", "s_client", "-connect", address] + list(words),
                          input=b"", capture_output=True, timeout=20, check=False)
    return (done.stdout + done.stderr).decode("utf-8", "replace")


def wait_for_line(server, sentence, count=1):
    wait_until(lambda: server.log().count(sentence) >= count, 15, "the log says %r" % sentence)


def text_of(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


# ---- ports ----

@case()
def every_port_speaks_tls_12_and_13_and_nothing_older(env):
    cluster, authority = secured(env)
    server = cluster.servers[0]
    own = authority.sign("other server")
    for address in (server.address, server.client_address, server.http_address):
        for version in ("-tls1_2", "-tls1_3"):
            printed = s_client(address, version, "-CAfile", authority.path, "-cert", own)
            expect("Verify return code: 0 (ok)" in printed, "%s at %s" % (version, address),
                   printed)
        printed = s_client(address, "-tls1_1", "-cipher", "ALL:@SECLEVEL=0")
        expect("alert protocol version" in printed, "TLS 1.1 at %s" % address, printed)


@case()
def clients_of_every_protocol_use_tls(env):
    cluster, authority = secured(env)
    server = cluster.servers[0]
    value = os.urandom(900000)
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        with resp.Connection(server.client_address,
                             tls=context(authority, version=version)) as connection:
            expect_equal(connection.ask("SET", "large", value), b"OK", "SET")
            answers = connection.pipeline([("GET", "large")] * 20 + [("PING",)])
            expect(answers[:-1] == [value] * 20 and answers[-1] == b"PONG", "answers")
    with urllib.request.urlopen("https://%s/metrics" % server.http_address, timeout=10,
                                context=context(authority)) as page:
        left = re.search(r"^kvapp_certificate_remaining_seconds (\d+)$", page.read().decode(),
                         re.MULTILINE)
    expect(left and 99 * 86400 < int(left.group(1)) <= 100 * 86400, "metric", left)


@case()
def plain_connections_are_refused_with_the_reason(env):
    cluster, _ = secured(env)
    server = cluster.servers[0]
    expect_equal(ask(server, "PING"), b"ERR this server requires TLS (--tls require)", "Redis")
    try:
        with urllib.request.urlopen("http://%s/metrics" % server.http_address, timeout=10) as page:
            raise AssertionError("HTTP was served: %r" % page.read())
    except urllib.error.HTTPError as error:
        expect_equal((error.code, error.read()),
                     (400, b"this server requires TLS (--tls require)\n"), "HTTP")
    done = env.client(cluster, "--timeout", "1000", "get", "a")
    expect(done.returncode != 0, "the native protocol", done)
    wait_for_line(server, "refused client 127.0.0.1:")


@case()
def a_server_without_a_certificate_says_so_to_tls_clients(env):
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    for address in (server.client_address, server.http_address):
        printed = s_client(address)
        expect("wrong version number" in printed or "http request" in printed, "client", printed)
    wait_for_line(server, "does not speak TLS because it has no certificate")
    expect_equal(ask(server, "PING"), b"PONG", "it goes on")


@case()
def certificates_of_clients_are_checked(env):
    cluster, authority = secured(env, "--tls-clients", "optional")
    server = cluster.servers[0]
    foreign = Authority(env.folder, "stranger").sign("foreign")
    good = authority.sign("client", purposes="clientAuth")
    expired = authority.sign("expired", days=-1)
    expect_equal(ask(server, "PING", tls=context(authority)), b"PONG", "none")
    expect_equal(ask(server, "PING", tls=context(authority, good)), b"PONG", "a good one")
    for wrong, at_client, at_server in (
            (foreign, "unknown ca", "(foreign) is signed by a CA (stranger)"),
            (expired, "certificate expired", "(expired) expired on ")):
        printed = s_client(server.client_address, "-cert", wrong, "-CAfile", authority.path,
                           "-ign_eof")
        expect("alert " + at_client in printed, "client", printed)
        wait_for_line(server, at_server)


@case()
def required_certificates_of_clients(env):
    authority = Authority(env.folder)
    good = authority.sign("client", purposes="clientAuth")
    cluster = env.cluster(size=1, wait=False, arguments=options(
        authority, authority.sign("server"), "--tls-clients", "required"))
    server = cluster.servers[0]
    wait_until(lambda: serves(server, context(authority, good)), 15, "it serves")
    printed = s_client(server.client_address, "-CAfile", authority.path, "-ign_eof")
    expect("alert certificate required" in printed, "client", printed)
    wait_for_line(server, "the other side presented no certificate, but one is required")


@case()
def the_probe_of_a_server_needs_no_certificate_for_clients(env):
    authority = Authority(env.folder)
    own, other = (authority.sign(name, purposes="serverAuth") for name in ("own", "other"))
    server = env.cluster(size=1, wait=False,
                         arguments=options(authority, own, "--tls-clients", "required")).servers[0]

    def probe(certificate):
        return env.run("server", "--bind", server.address, "--http-port",
                       server.http_address.split(":")[1], *options(authority, certificate),
                       "--probe", "live").returncode

    wait_until(lambda: probe(own) == 0, 15, "the probe succeeds")
    expect_equal(probe(other), 1, "status with the certificate of another server")


@case()
def certificates_of_servers_need_not_be_valid_for_clients(env):
    """Public authorities issue only such certificates."""
    authority = Authority(env.folder)
    certificate = authority.sign("server", purposes="serverAuth")
    cluster = env.cluster(arguments=options(authority, certificate), wait=False)
    for server in cluster.servers:
        wait_until(lambda at=server: serves(at, context(authority)), 20, "each takes a write")
    done = env.client(cluster, "--tls-ca", authority.path, "health")
    expect(done.returncode == 0 and b"certificate" not in done.stdout, "health", done)


@case()
def the_port_for_members_takes_only_members(env):
    cluster, authority = secured(env)
    server = cluster.servers[0]
    client = authority.sign("client", purposes="clientAuth")
    foreign = Authority(env.folder, "stranger").sign("foreign")
    for words, at_client, at_server in (
            ((), "alert certificate required", "presented no certificate"),
            (("-cert", client), "alert unsupported certificate", "(client) is not valid for this"),
            (("-cert", foreign), "alert unknown ca", "CA (stranger) that this side")):
        printed = s_client(server.address, "-CAfile", authority.path, "-ign_eof", *words)
        expect(at_client in printed, "at the client", printed)
        wait_for_line(server, at_server)


@case()
def a_wrong_certificate_ends_the_start(env):
    authority = Authority(env.folder)
    server = env.lone_server([])
    for certificate, message in (
            (os.path.join(env.folder, "missing.pem"), "No such file or directory"),
            (resp.__file__, "none was found in PEM format")):
        server.arguments = ["--bind", server.address, "--data-dir", server.data]
        server.arguments += options(authority, certificate)
        server.start()
        expect_equal(server.wait(), 2, "exit status")
        expect("cannot use the certificate in %s: %s" % (certificate, message) in server.log(),
               "message", server.log())


# ---- options ----

@case()
def no_port_is_open_because_the_certificate_was_forgotten(env):
    authority = Authority(env.folder)
    certificate = authority.sign("server")
    trust = ("--tls-ca", authority.path)
    for words, variables, message in (
            (trust, {}, "--tls-ca needs a certificate"),
            (("--tls-key", certificate), {}, "--tls-key needs a certificate"),
            (("--tls-clients", "required"), {}, "--tls-clients needs a certificate"),
            (("--tls", "require"), {}, "--tls needs a certificate"),
            (trust, {"KVAPP_TLS_CERT": ""}, "(KVAPP_TLS_CERT is empty)"),
            (("--tls-cert", certificate), {"KVAPP_TLS_CA": ""}, "KVAPP_TLS_CA is empty")):
        done = env.run("server", "--bind", "127.0.0.1:1", *words, environment=variables)
        expect_equal(done.returncode, 2, words)
        expect(message in done.stderr.decode(), message, done.stderr)
    path = os.path.join(env.folder, "server.conf")
    with open(path, "w", encoding="utf-8") as file:
        file.write("tls-ca = %s\n" % authority.path)
    done = env.run("config", "check", path)
    expect(done.returncode == 1 and b":1: --tls-ca needs a certificate" in done.stderr, "a file",
           done.stderr)
    cluster = env.cluster(size=1, arguments=trust + ("--tls", "off"))
    expect(serves(cluster.servers[0]), "it may be off")
    done = env.run("server", "--tls", "allow", "--data-dir", os.path.join(env.folder, "new"))
    expect(done.returncode == 2 and b"nothing is encrypted" in done.stderr, "--tls allow", done)


@case()
def a_key_in_place_of_its_path_is_shown_nowhere(env):
    authority = Authority(env.folder)
    certificate = authority.sign("server")
    key = text_of(certificate)
    key = key[key.index("-----BEGIN PRIVATE"):]
    secret = key.splitlines()[1]
    path = os.path.join(env.folder, "server.conf")
    with open(path, "w", encoding="ascii") as file:
        file.write("tls-cert = %s\ntls-key = %s\n" % (certificate, key))
    for words, variables in ((("server", "--tls-key", key), {}),
                             (("server", "--tls", key), {}),
                             (("server", key), {}),
                             (("server",), {"KVAPP_TLS_KEY": key}),
                             (("server",), {"KVAPP_TLS_KEY": secret}),
                             (("server",), {"KVAPP_DATA_DIR": "'%s'" % key}),
                             (("server", "--config", path), {}),
                             (("config", "check", path), {}),
                             (("client", "--tls-key", key, "get", "a"), {}),
                             ((key,), {})):
        done = env.run(*words, environment=variables)
        expect(done.returncode != 0 and done.stderr, "it is refused", done)
        expect(secret not in (done.stdout + done.stderr).decode(), "messages", done)
    audit = os.path.join(env.folder, "audit")
    cluster = env.cluster(size=1, arguments=("--audit", audit))
    server = cluster.servers[0]
    with resp.Connection(server.client_address) as connection:
        connection.ask("CONFIG", "SET", "slowlog-log-slower-than", "0")
        connection.ask("ACL", "SETUSER", "bob", ">hunter2")
        answers = [connection.ask("CONFIG", "SET", "tls-key", key),
                   connection.ask("CONFIG", "GET", "tls*"), connection.ask("SLOWLOG", "GET", "9")]
    wait_until(lambda: "tls-key" in text_of(audit), 10, "the record")
    expect(secret not in str(answers) + server.log() + text_of(audit), "records", answers)
    entries = env.run("inspect", "--entries", server.data).stdout.decode()
    expect("bob" in entries and hashlib.sha256(b"hunter2").hexdigest() not in entries,
           "the hash of a password", entries)


# ---- new certificates ----

def serial_of(server, authority):
    with resp.Connection(server.client_address, tls=context(authority)) as connection:
        return connection.socket.getpeercert()["serialNumber"]


@case(timeout=60)
def certificates_are_read_again_without_a_lost_connection(env):
    cluster, authority = secured(env)
    server = cluster.servers[0]
    path = os.path.join(env.folder, "server.pem")
    with resp.Connection(server.client_address, tls=context(authority)) as old:
        before = serial_of(server, authority)
        authority.sign("server", days=20, age=345, path=path)
        server.process.send_signal(signal.SIGHUP)
        wait_for_line(server, "reloaded the certificate in %s" % path)
        wait_for_line(server, "the certificate in %s expires in 19 days" % path)
        second = serial_of(server, authority)
        expect(second != before, "SIGHUP")
        with open(path, "w", encoding="ascii") as file:
            file.write("nonsense\n")
        wait_for_line(server, "cannot use the certificate in %s: none was found in PEM format; the "
                              "server keeps using its current certificate" % path)
        expect_equal(serial_of(server, authority), second, "the old one stays")
        stranger = Authority(env.folder, "stranger")
        for wrong, cause in ((authority.sign("expired", days=-1), "expired on"),
                             (stranger.sign("foreign"), "signed by a CA (stranger)"),
                             (authority.sign("other", names="DNS:other.example"),
                              "is not valid for 127.0.0.1")):
            shutil.copy(wrong, path)
            server.process.send_signal(signal.SIGHUP)
            wait_for_line(server, cause)
            expect_equal(serial_of(server, authority), second, cause)
        authority.sign("server", path=path)
        wait_until(lambda: serial_of(server, authority) not in (before, second), 20,
                   "it reads a changed file by itself")
        expect_equal(old.ask("PING"), b"PONG", "the first connection")


@case(timeout=60)
def a_mounted_secret_of_kubernetes_is_read_again(env):
    """Kubernetes renews all files of a secret at once: it replaces the link to their folder."""
    authority = Authority(env.folder)
    secret = os.path.join(env.folder, "secret")

    def renew(folder):
        os.makedirs(os.path.join(secret, folder))
        authority.sign("server", path=os.path.join(secret, folder, "tls.crt"))
        shutil.copy(authority.path, os.path.join(secret, folder, "ca.crt"))
        os.symlink(folder, os.path.join(secret, "new"))
        os.rename(os.path.join(secret, "new"), os.path.join(secret, "..data"))

    renew("..first")
    for name in ("tls.crt", "ca.crt"):
        os.symlink(os.path.join("..data", name), os.path.join(secret, name))
    cluster = env.cluster(size=1, wait=False, arguments=(
        "--tls-cert", os.path.join(secret, "tls.crt"), "--tls-ca", os.path.join(secret, "ca.crt")))
    server = cluster.servers[0]
    wait_until(lambda: serves(server, context(authority)), 15, "it serves")
    before = serial_of(server, authority)
    renew("..second")
    shutil.rmtree(os.path.join(secret, "..first"))
    wait_until(lambda: serial_of(server, authority) != before, 20, "it has the new certificate")


@case()
def the_end_of_the_authority_is_that_of_its_certificates(env):
    authority = Authority(env.folder, days=1, age=100)
    cluster = env.cluster(size=1, wait=False,
                          arguments=options(authority, authority.sign("server", days=900)))
    server = cluster.servers[0]
    wait_until(lambda: serves(server, context(authority)), 15, "it serves")
    wait_for_line(server, "the CA (authority) of the certificate in")
    with urllib.request.urlopen("https://%s/metrics" % server.http_address, timeout=10,
                                context=context(authority)) as page:
        left = re.search(r"^kvapp_certificate_remaining_seconds (\d+)$", page.read().decode(),
                         re.MULTILINE)
    expect(left and int(left.group(1)) <= 86400, "metric", left)
    done = env.client(cluster, "--tls-ca", authority.path, "health")
    expect(b"certificate: node 1: the CA (authority) of" in done.stdout, "health", done)


@case(timeout=60)
def a_certificate_is_a_problem_when_it_is_old_for_its_lifetime(env):
    authority = Authority(env.folder)
    ending = Authority(env.folder, "ending", days=20.5, age=1000)
    for signer, age, days, problem in ((authority, 0.1, 0.9, None),
                                       (authority, 61, 29, None),
                                       (authority, 3000, 31, None),
                                       (authority, 0.85, 0.15, "expires in 3 hours"),
                                       (authority, 0.04, 0.004, "expires in 5 minutes"),
                                       (ending, 0.1, 0.9, "expires in 20 days: create a new CA")):
        cluster = env.cluster(size=1, wait=False, arguments=options(
            signer, signer.sign("server", age=age, days=days), "--tls", "allow"))
        server = cluster.servers[0]
        wait_until(lambda server=server: serves(server), 15, "it serves")
        for text in (env.client(cluster, "health").stdout.decode(), server.log()):
            expect(problem in text if problem else "expires" not in text, age, days, text)
        server.terminate()


@case()
def the_probe_follows_a_change_of_tls_and_needs_no_http_port_to_see_life(env):
    authority = Authority(env.folder)
    for more in ((), ("--http-port", "0")):
        server = env.cluster(size=1, arguments=options(
            authority, authority.sign("server"), "--tls", "allow", *more)).servers[0]
        for mode in ("allow", "require"):
            expect_equal(ask(server, "CONFIG", "SET", "tls", mode), b"OK", "the change")
            done = env.run("server", *server.arguments, "--probe", "live")
            expect_equal((done.returncode, done.stdout), (0, b"ok\n"), done.stderr)
        server.terminate()
        expect_equal(env.run("server", *server.arguments, "--probe", "live").returncode, 1, "ended")


# ---- clusters that change over ----

class RedisWriters:
    """Connections that stay open, one to each server. Every write must succeed."""

    def __init__(self, cluster, name, tls=None):
        self.name = name
        self.stopping = threading.Event()
        self.errors, self.counts = [], [0] * len(cluster.servers)
        self.threads = [threading.Thread(target=self.work, args=(number, server, tls), daemon=True)
                        for number, server in enumerate(cluster.servers)]
        for thread in self.threads:
            thread.start()

    def work(self, number, server, tls):
        try:
            with resp.Connection(server.client_address, tls=tls) as connection:
                while not self.stopping.is_set():
                    answer = connection.ask("INCR", "%s%d" % (self.name, number))
                    self.counts[number] += 1
                    if answer != self.counts[number]:
                        raise AssertionError("write %d: %r" % (self.counts[number], answer))
        except Exception as error:  # pylint: disable=broad-except
            self.errors.append(error)

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(20)
        expect_equal(self.errors, [], "failed writes")
        expect(min(self.counts) > 0, "writes at each server", self.counts)


def change(servers, text):
    """Writes the configuration of each server in turn, and waits until it works with it."""
    for server in servers:
        count = server.log().count("configuration: ")
        with open(server.data + ".conf", "w", encoding="utf-8") as file:
            file.write(text)
        server.process.send_signal(signal.SIGHUP)
        wait_for_line(server, "configuration: ", count + 1)
        time.sleep(0.5)


@case()
def clients_turn_tls_on_and_lock_nobody_out(env):
    authority = Authority(env.folder)
    certificate = authority.sign("server")
    cluster = env.cluster(size=1)
    server = cluster.servers[0]

    def change_option(name, value, *words):
        return env.client(cluster, *words, "config", "set", name, value)

    done = change_option("tls-cert", certificate)
    expect(done.returncode == 2 and b"would be locked out: set tls to allow first" in done.stderr,
           "at once", done)
    for name, value in (("tls", "allow"), ("tls-ca", authority.path), ("tls-cert", certificate)):
        expect_equal(change_option(name, value).returncode, 0, name)
    expect(serves(server) and serves(server, context(authority)), "both ways")
    done = change_option("tls-cert", "/nowhere")
    expect(done.returncode == 2 and b"cannot use the certificate in /nowhere" in done.stderr,
           "a wrong file", done)
    expect_equal(change_option("tls", "require", "--tls-ca", authority.path).returncode, 0, "last")
    expect(not serves(server) and serves(server, context(authority)), "only TLS")


@case(timeout=60)
def a_running_cluster_goes_to_tls_and_back_without_a_failed_write(env):
    authority = Authority(env.folder)
    files = "tls-cert = %s\ntls-ca = %s\n" % (authority.sign("server"), authority.path)
    cluster = env.cluster(start=False)
    for server in cluster.servers:
        with open(server.data + ".conf", "w", encoding="utf-8") as file:
            file.write("# no TLS yet\n")
        server.arguments += ["--config", server.data + ".conf"]
    cluster.start()
    plain = RedisWriters(cluster, "plain")
    change(cluster.servers, files + "tls = allow\n")
    encrypted = RedisWriters(cluster, "encrypted", context(authority))
    change(cluster.servers, files + "tls = require\n")
    for server in cluster.servers:
        wait_for_line(server, "switching the connection to node", 2)
        expect(not serves(server), "plain connections are refused")
    change(cluster.servers, files + "tls = allow\n")
    change(cluster.servers, "tls = off\n")
    expect(all(serves(server) for server in cluster.servers), "plain connections work again")
    plain.stop()
    encrypted.stop()
    for server in cluster.servers:
        expect("the leader of term 2" not in server.log(), "no election", server.id)


@case(timeout=60)
def a_cluster_goes_to_tls_by_restarts(env):
    authority = Authority(env.folder)
    files = options(authority, authority.sign("server"))
    cluster = env.cluster()
    load = env.writers(cluster, rate=200)
    arguments = {server: list(server.arguments) for server in cluster.servers}
    for mode in ("allow", "require"):
        if mode == "require":
            load.stop()  # Its clients are plain.
        for server in cluster.servers:
            server.terminate()
            server.arguments = arguments[server] + list(files) + ["--tls", mode]
            server.start()
            wait_until(lambda server=server: serves(server, context(authority)), 20,
                       "server %d serves with --tls %s" % (server.id, mode))


@case(timeout=60)
def only_the_server_of_an_address_may_replace_it(env):
    cluster, authority = secured(env, "--replace-lost", size=3)
    lost = cluster.servers[0]
    lost.kill()
    shutil.rmtree(lost.data)
    place = lost.arguments.index("--tls-cert") + 1
    right = lost.arguments[place]
    lost.arguments[place] = authority.sign("other", names="DNS:other.example")
    lost.start()
    wait_for_line(lost, "the certificate is not valid for that address")
    lost.terminate()
    lost.arguments[place] = right
    lost.start()
    wait_for_line(lost, "as node %d" % (lost.id + 1000))
    wait_until(lambda: serves(lost, context(authority)), 15, "it serves")


@case()
def a_server_with_a_wrong_certificate_does_not_become_a_member(env):
    authority = Authority(env.folder)
    good = authority.sign("server")
    wrong = {"foreign": Authority(env.folder, "stranger").sign("foreign"),
             "other host": authority.sign("other host", names="DNS:other.example"),
             "expired": authority.sign("expired", days=-1)}
    sentences = {"foreign": "CA (stranger) that this side does not trust",
                 "other host": "(other host) is not valid for the name 127.0.0.1",
                 "expired": "(expired) expired on"}
    cluster = env.cluster(start=False, arguments=options(authority, good))
    for server in cluster.servers:
        server.start()
    third = cluster.servers[2]
    wait_until(lambda: serves(third, context(authority)), 15, "all serve")
    for name, certificate in wrong.items():
        third.terminate()
        third.start("--tls-cert", certificate)
        for server in cluster.servers[:2]:
            wait_for_line(server, sentences[name])
        wait_until(lambda: serves(cluster.servers[0], context(authority)), 15, "the others serve")
        wait_until(lambda name=name: sentences[name].encode() in env.client(
            cluster, "--tls-ca", authority.path, "health").stdout, 15, "health names " + name)


if __name__ == "__main__":
    run()
