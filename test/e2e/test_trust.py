"""Revoked keys, users' certificates, recorded protections, and who may manage etcd's users."""

import base64
import contextlib
import http.client
import json
import os
import shlex
import ssl
import subprocess
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from certificates import Authority
from cluster import CLIENT_OFFSET, Cluster, Environment, Server
from tap import case, expect, expect_equal, run, wait_until
from workstation import WAIT_S, Terminal, client_address


def tls_of(authority: str | Path, *pair: str | Path) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=authority)
    if pair:
        context.load_cert_chain(*pair)
    return context


def whoami(address: str, tls: ssl.SSLContext) -> str:
    try:
        with resp.Connection(address, WAIT_S, tls=tls) as connection:
            return str(connection.ask("ACL", "WHOAMI").decode())
    except (OSError, resp.Closed):
        return "closed"


def add_user(terminal: Terminal, name: str, *rules: str) -> dict[str, Any]:
    output = terminal.run("client", "--json", "user", "add", name, *rules)
    return dict(json.loads(output.splitlines()[0]))


def logged_in(address: str, login: dict[str, Any]) -> resp.Connection:
    connection = resp.Connection(client_address(address), WAIT_S, tls=tls_of(login["ca"]))
    wait_until(lambda: connection.ask("AUTH", login["user"], login["password"]) == b"OK", WAIT_S,
               "the login")
    return connection


class OwnAuthority:
    """A cluster with a witness, and certificates that kvapp has not issued."""

    def __init__(self, env: Environment) -> None:
        self.env, self.authority = env, Authority(env.folder)
        self.server = self.authority.sign("server")
        self.cluster: Cluster = env.witness_cluster(start=False, arguments=[
            "--tls-ca", self.authority.path, "--tls-cert", self.server,
            "--tls-clients", "required"])
        for server in self.cluster.servers:
            server.start()
        wait_until(lambda: "level 12" in self.client("upgrade", status=None), WAIT_S, "a cluster")

    def client(self, *words: str, status: int | None = 0) -> str:
        done = self.env.client(self.cluster, "--tls-ca", self.authority.path, "--tls-cert",
                               self.server, *words)
        expect(status in (None, done.returncode), done)
        return str((done.stdout + done.stderr).decode())

    def add_user(self, name: str, **validity: int) -> ssl.SSLContext:
        self.client("acl", "setuser", name, "on", "~*", "+@all")
        return tls_of(self.authority.path, self.authority.sign(name, **validity))

    def answers(self, tls: ssl.SSLContext) -> list[str]:
        return [whoami(server.client_address, tls) for server in self.cluster.running]

    def restart(self, server: Server) -> None:
        count = server.log().count("recovered")
        server.start()
        wait_until(lambda: server.log().count("recovered") > count, WAIT_S, "the restart")


@case(timeout=90)
def keys_of_another_ca_are_revoked_at_every_member_and_stay_so(env: Environment) -> None:
    site = OwnAuthority(env)
    first, second, witness = site.cluster.servers
    leaked, innocent, unused = (site.add_user(name) for name in ("leaked", "innocent", "unused"))
    expect("revoke file" in site.client("revoke", "user", "leaked", status=1), "it is not known")
    opened = [resp.Connection(one.client_address, tls=leaked) for one in (first, second)]
    expect_equal([one.ask("ACL", "WHOAMI") for one in opened], [b"leaked"] * 2, "the user")
    wait_until(lambda: "leaked" in site.client("kv.trusted"), WAIT_S, "its key is recorded")
    witness.kill()
    expect("Revoked 1 key" in site.client("revoke", "user", "leaked"), "the output")
    expect(all(one.is_closed() for one in opened), "its connections are closed")
    site.restart(witness)
    site.client("revoke", "file", os.path.join(env.folder, "unused.pem"))
    expect("no certificate of a server" in
           site.client("revoke", "file", site.authority.path, status=1), "a CA")
    for tls in leaked, unused:
        wait_until(lambda tls=tls: all("has been revoked" in one for one in site.answers(tls)),
                   WAIT_S, "every member refuses it")
    expect_equal(site.answers(innocent)[:2], ["innocent"] * 2, "another user")
    site.cluster.stop()
    for server in witness, second:  # Alone, neither can learn anything from the others.
        site.restart(server)
        expect("has been revoked" in site.answers(leaked)[0], "after a restart", server.id)
        server.terminate()


@case(timeout=60)
def deleting_a_user_leaves_a_certificate_of_another_ca_valid(env: Environment) -> None:
    site = OwnAuthority(env)
    tls = site.add_user("app")
    expect_equal(site.answers(tls)[0], "app", "the user")
    wait_until(lambda: "app" in site.client("kv.trusted"), WAIT_S, "its key is recorded")
    site.client("acl", "deluser", "app")
    site.client("acl", "setuser", "app", "on", "+@all")
    expect_equal(site.answers(tls)[:2], ["app"] * 2, "the new user")


@case(timeout=60)
def health_names_a_client_certificate_until_it_is_renewed(env: Environment) -> None:
    site = OwnAuthority(env)
    old, fine = site.add_user("old", days=3, age=360), site.add_user("fine")
    site.answers(fine)
    site.answers(old)
    wait_until(lambda: "client_certificate" in site.client("health"), WAIT_S, "the problem")
    report = site.client("health")
    expect("old (2 days left)" in report and "fine" not in report, "the user", report)
    site.answers(site.add_user("old"))
    wait_until(lambda: "client_certificate" not in site.client("health"), WAIT_S, "the renewal")


@case(timeout=60)
def a_new_user_never_gets_an_old_key(env: Environment) -> None:
    terminal = Terminal(env)
    address = client_address(terminal.init(1, "--tls-clients", "required")[0])
    keys = []
    for recreate in (("user", "add", "app"), ("acl", "setuser", "app", "on", "+@all")):
        terminal.run("client", "acl", "deluser", "app")
        login = add_user(terminal, "app")
        keys.append(tls_of(login["ca"], login["cert"], login["key"]))
        expect_equal(whoami(address, keys[-1]), "app", "the new key")
        terminal.run("client", "acl", "deluser", "app")
        terminal.run("client", *recreate)
        for key in keys:
            expect("has been revoked" in whoami(address, key), "an old key", recreate)


@case(timeout=60)
def administrators_can_revoke_their_own_key_and_one_that_the_quorum_needs(env: Environment) -> None:
    terminal = Terminal(env)
    address = client_address(terminal.init(3, "--tls-clients", "required")[0])
    certs = terminal.directory / "certs"
    old = tls_of(certs / "ca.pem", certs / "client-admin.pem", certs / "client-admin-key.pem")
    terminal.run("client", "revoke", "user", "admin")
    expect("has been revoked" in whoami(address, old), "the old key")
    terminal.run("reset-admin", "--data-dir", terminal.servers[2].data, "--new-password-file",
                 password_file(terminal))
    terminal.servers[3].terminate()
    terminal.wait_for_voters([1, 2])
    expect("no quorum" in terminal.run("client", "revoke", "server", "1", status=1), "one is down")
    wait_until(lambda: "reloaded the certificate" in terminal.servers[1].log(), WAIT_S, "a reload")
    expect("Revoked 1 key" in terminal.run("client", "revoke", "reapply"), "the second step")
    terminal.start(3, "--config", str(terminal.directory / "server-3.conf"))
    terminal.wait_for_voters([1, 2, 3])
    expect_equal(terminal.run("client", "get", "planet"), "earth\n", "the key")
    listed = terminal.directory / "revoked.txt"
    listed.write_bytes(b"\xef\xbb\xbf" + listed.read_bytes().upper().replace(b"\n", b" \r\n\r\n"))
    expect("Revoked 0 keys" in terminal.run("client", "revoke", "reapply"), "a file from Windows")
    listed.write_text("\nnonsense\n", encoding="ascii")
    expect("line 2" in terminal.run("client", "revoke", "reapply", status=1), "a wrong line")


def password_file(terminal: Terminal) -> Path:
    """Returns a file with the administrator's present password."""
    path = terminal.directory / "password"
    path.write_text(terminal.text("admin.conf").split("password = ")[1].split()[0], "ascii")
    return path


@case(timeout=60)
def a_new_password_closes_connections_only_on_request(env: Environment) -> None:
    terminal = Terminal(env)
    addresses = terminal.init(3)
    login, other = add_user(terminal, "app"), logged_in(addresses[0], add_user(terminal, "other"))
    opened = [logged_in(address, login) for address in addresses]
    terminal.run("client", "user", "password", "app")
    expect_equal([one.ask("GET", "planet") for one in opened], [b"earth"] * 3, "the connections")
    opened[0].send(resp.encode("BLPOP", "jobs", "0"))
    login = json.loads(terminal.run("client", "--json", "user", "password", "app", "--disconnect"))
    expect(all(one.is_closed() for one in opened), "the connections are closed")
    opened = [logged_in(address, login) for address in addresses] + [other]
    terminal.run("client", "user", "password", "admin", "--disconnect")
    expect_equal([one.ask("GET", "planet") for one in opened], [b"earth"] * 4, "later connections")


@case(timeout=90)
def a_restore_reports_what_it_cannot_keep(env: Environment) -> None:
    terminal = Terminal(env)
    address, = terminal.init(1, "--tls-clients", "required")
    wait_until(lambda: "required" in terminal.run("client", "kv.trusted"), WAIT_S, "the record")
    backup = Path(env.folder, "monday.kvapp")
    terminal.run("client", "backup", backup)
    terminal.servers[1].destroy()
    other = Terminal(env, "other")
    expect("omit --restore" in other.run("init", "--restore", address, status=1), "no directory")
    other.run("init", address)
    config = other.directory / "server-1.conf"
    data = terminal.servers[1].data
    output = other.run("restore", backup, "--config", config, "--data-dir", data)
    for warning in "another CA", "ran with tls-clients = required", "revoke reapply":
        expect(warning in output, "a warning", warning, output)
    server = other.start(1, "--config", str(config), "--io", env.io)
    other.run("reset-admin", "--data-dir", server.data, "--timeout", "30s", "--new-password-file",
              password_file(other))
    wait_until(lambda: "protections_lost" in other.run("client", "health"), WAIT_S, "the problem")
    other.run("client", "kv.trust", "accept")
    wait_until(lambda: "protections_lost" not in other.run("client", "health"), WAIT_S, "its end")


def etcdctl(login: dict[str, Any], *words: str) -> str:
    done = subprocess.run(
        ["etcdctl", "--endpoints", "https://" + login["servers"][0], "--cacert", login["ca"],
         "--user", f"{login['user']}:{login['password']}", "--dial-timeout", "30s", *words],
        capture_output=True, text=True, check=False, timeout=2 * WAIT_S)
    return done.stdout + done.stderr


@case(timeout=60)
def deleting_a_user_closes_its_connections_of_every_protocol(env: Environment) -> None:
    terminal = Terminal(env)
    addresses = terminal.init(3)
    logins = [add_user(terminal, name) for name in ("app", "other")]
    opened = []
    for login in logins:
        host, port = client_address(addresses[2]).split(":")
        web = http.client.HTTPSConnection(host, int(port) + CLIENT_OFFSET, timeout=5,
                                          context=tls_of(login["ca"]))
        basic = base64.b64encode(f"{login['user']}:{login['password']}".encode()).decode()
        web.request("GET", "/metrics", headers={"Authorization": "Basic " + basic})
        expect(b"kvapp_" in web.getresponse().read(), "the metrics")
        opened.append((web, logged_in(addresses[1], login)))
    terminal.run("client", "acl", "deluser", "app")
    (web, redis), (other_web, other_redis) = opened[0], opened[1]
    with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
        expect_equal(web.sock.recv(1), b"", "the HTTP connection ends")
    expect(redis.is_closed(), "the Redis connection ends")
    other_web.request("GET", "/health/live")
    expect_equal((other_web.getresponse().status, other_redis.ask("PING")), (200, b"PONG"))


@case(timeout=90)
def an_application_cannot_take_over_etcd_and_a_reset_ends_a_takeover(env: Environment) -> None:
    terminal = Terminal(env)
    first, second, witness = (terminal.address() for _ in range(3))
    terminal.start_printed(terminal.run("init", first, second, "--witness", witness))
    terminal.wait_for_voters([1, 2, 3])
    app = add_user(terminal, "app")
    expect_equal(sorted(app["servers"]), sorted(map(client_address, (first, second))), "servers")
    expect_equal(etcdctl(app, "put", "/config", "42"), "OK\n", "a write")
    for words in ("user", "add", "root:secret"), ("user", "list"), ("auth", "disable"):
        output = etcdctl(app, *words)
        expect("permission denied" in output, "a refusal", words, output)
    expect("etcd_takeover" not in terminal.run("client", "health"), "no problem")

    old = add_user(terminal, "old", "~*", "+@all", "-@admin", "+kv.etcd")
    wait_until(lambda: "all others: old." in terminal.run("client", "health"), WAIT_S, "the user")
    remedy = terminal.run("client", "health").split("`")[1].replace("NAME", "old")
    terminal.run(*shlex.split(remedy)[1:])
    wait_until(lambda: "etcd_takeover" not in terminal.run("client", "health"), WAIT_S, "its end")
    expect_equal(etcdctl(old, "put", "/config", "42"), "OK\n", "it keeps its keys")
    terminal.run("client", "acl", "setuser", "old", "+kv.etcd")
    for words in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"),
                  ("auth", "enable")):
        expect("Error" not in etcdctl(old, *words), "the takeover", words)
    terminal.run("client", "--keyspace", "etcd", "get", "/config", status=3)
    terminal.run("reset-admin", "--data-dir", terminal.servers[3].data, "--new-password-file",
                 password_file(terminal))
    expect_equal(terminal.run("client", "--keyspace", "etcd", "get", "/config"), "42\n", "the key")


if __name__ == "__main__":
    run()
