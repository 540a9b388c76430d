"""
Runs the manual's text for leaked keys, a lost administrator's machine and a restore on separate
hosts. After each, the old key fails on every port, and an innocent application keeps working.
"""

import contextlib
import http.client
import os
import re
import shutil
import socket
import ssl
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment
from hosts import (PROTECTIONS, WAIT_S, Load, Site, certificate_of, http_status, redis_reply,
                   refusals, site_of, wait_for_new_certificates)
from manual import commands_of
from namespaces import enter_namespaces
from tap import case, expect, expect_equal, run, wait_until

JOINER = "kvapp server --node-id 99 --bind 10.77.0.254:8080 --data-dir joiner --http-port 0"


def steal(site: Site, *paths: Path) -> Path:
    """Copies a certificate and its key into one file."""
    stolen = site.root / "stolen.pem"
    stolen.write_text("".join(path.read_text(encoding="ascii") for path in paths), encoding="ascii")
    return stolen


def steal_user(site: Site, user: str) -> Path:
    return steal(site, *(site.directory / f"certs/client-{user}{end}.pem" for end in ("", "-key")))


def steal_server(site: Site, host: str) -> Path:
    """Python needs the machine's certificate first, and the file has the CA before it."""
    stolen = site.root / f"stolen-{host}.pem"
    text = (site.root / host / "kvapp.conf").read_text(encoding="ascii")
    stolen.write_text(text[text.rindex("-----BEGIN CERTIFICATE"):], encoding="ascii")
    return stolen


def tls_of(site: Site, stolen: Path) -> ssl.SSLContext:
    context = site.tls()
    context.load_cert_chain(stolen)
    return context


def joins(site: Site, host: str, stolen: Path) -> bool:
    """Whether the members' port tells a new server with this key which cluster it is in."""
    _, log = site.attempt(f"rm -rf joiner; timeout 2 {JOINER} --join {host}:8080 --tls-ca "
                          f"{site.directory}/certs/ca.pem --tls-cert {stolen}")
    expect("asking the server" in log, "the new server starts", log)
    return "joining cluster" in log


def expect_locked_out(site: Site, stolen: Path) -> None:
    tls = tls_of(site, stolen)
    for host in site.running():
        replies = {"9080": redis_reply(host, 9080, tls),
                   "2379": http_status(host, 2379, "/v3/kv/range", tls),
                   "10080": http_status(host, 10080, "/health/live", tls),
                   "11080": http_status(host, 11080, "/health/live", tls)}
        served = {port: reply for port, reply in replies.items()
                  if not re.search(r"^(closed|4\d\d)$|has been revoked", reply)}
        expect_equal(served, {}, f"what {host} serves to the old key")
        expect(not joins(site, host, stolen), "the members' port", host)


def connect_everywhere(site: Site, tls: ssl.SSLContext) -> list[resp.Connection]:
    connections = [resp.Connection(f"{host}:9080", WAIT_S, tls=tls) for host in site.running()]
    for connection in connections:
        expect_equal(connection.ask("SUBSCRIBE", "news"), [b"subscribe", b"news", 1], "a reply")
    return connections


def expect_closed(connections: list[resp.Connection]) -> None:
    for connection in connections:
        with connection:
            expect(connection.is_closed(10), "the old key's connection ends", connection.address)


def add_innocent(site: Site) -> ssl.SSLContext:
    site.wait_for_voters([1, 2, 3])
    site.paste("kvapp client user add shop && kvapp client put planet earth")
    return site.tls("shop")


def expect_served(site: Site, tls: ssl.SSLContext) -> None:
    for host in site.running():
        expect_equal(redis_reply(host, 9080, tls), "b'earth'", f"a read at {host}")


@case(timeout=120)
def a_leaked_client_key_is_revoked(env: Environment) -> None:
    with site_of(env, PROTECTIONS) as site:
        load = Load(site, add_innocent(site))
        stolen = steal_user(site, "app")
        opened = connect_everywhere(site, tls_of(site, stolen))
        web = http.client.HTTPSConnection("db3", 10080, timeout=10, context=tls_of(site, stolen))
        web.request("GET", "/metrics")
        expect(b"kvapp_" in web.getresponse().read(), "the metrics")
        revoke, = commands_of("SECURITY.md", "A leaked client key")
        expect("client-app-key.pem" in site.paste(revoke), "the new key")
        expect_closed(opened)
        with contextlib.closing(web), contextlib.suppress(ConnectionError, ssl.SSLEOFError):
            expect_equal(web.sock.recv(1), b"", "the HTTP connection ends")
        expect_locked_out(site, stolen)
        expect_served(site, site.tls("app"))
        load.finish()
        audit = "".join((site.root / host / "audit.log").read_text("ascii")
                        for host in site.servers)
        expect('"action": "revoke"' in audit, "the audit log", audit)


@case(timeout=120)
def a_leaked_server_file_is_revoked(env: Environment) -> None:
    with site_of(env, PROTECTIONS) as site:
        innocent = add_innocent(site)
        stolen = steal_server(site, "db2")
        expect(joins(site, "db1", stolen), "the key is valid so far")
        site.paste("kvapp client leader transfer 2")
        revoke, install = commands_of("SECURITY.md", "A leaked server file")
        site.paste("rm ~/.config/kvapp/server-[23].conf")
        site.expect_printed([install], site.paste(revoke))
        expect_equal(redis_reply("db1", 9080, innocent), "b'earth'", "a read without db2")
        wait_until(lambda: "has been revoked" in site.attempt("kvapp client health")[1], WAIT_S,
                   "health names the revocation")
        status, output = site.attempt(install.replace("ssh db2", "ssh db3"))
        expect(status == 1 and "for db2:8080, but" in output, "another machine's key", output)
        site.paste(install)
        site.wait_for_health()
        expect_locked_out(site, stolen)
        expect_served(site, innocent)


@case(timeout=120)
def a_revocation_waits_for_a_member_that_is_briefly_silent(env: Environment) -> None:
    with site_of(env, PROTECTIONS) as site:
        site.wait_for_voters([1, 2, 3])
        site.paste("kvapp client leader transfer 1")
        site.servers["db3"].pause()
        wait_until(lambda: not site.members()[2]["connected"], WAIT_S, "db3 is silent")
        resumption = threading.Timer(1, site.servers["db3"].resume)
        resumption.start()
        _, output = site.attempt("kvapp client revoke server 2")
        resumption.join()
        expect("Revoked 1 key" in output, "the revocation", output)


@case(timeout=180)
def a_lost_administrators_machine_is_replaced(env: Environment) -> None:
    with site_of(env, PROTECTIONS + " --names db.example") as site:
        add_innocent(site)
        before = refusals(site, "db1")
        stolen = steal_user(site, "admin")
        opened = connect_everywhere(site, tls_of(site, stolen))
        old = {host: certificate_of(site, host) for host in site.running()}
        machine_key = steal_server(site, "db3")
        shutil.rmtree(site.directory)
        recover, revoke, drop = commands_of("SECURITY.md", "A lost administrator's machine")
        output = site.paste(recover)
        expect_closed(opened)
        site.expect_printed([revoke, drop], output)
        site.install(output)
        site.wait_for_health()
        site.paste("kvapp cert --dir ~/.config/kvapp/certs --user shop --user app")
        wait_for_new_certificates(site, old)
        load = Load(site, site.tls("shop"))
        expect("Revoked 4 keys" in site.paste(revoke), "the old keys of the machines and the CA")
        expect_locked_out(site, machine_key)
        opened = connect_everywhere(site, tls_of(site, stolen))
        site.paste(drop)
        site.wait_for_authorities()
        expect_closed(opened)
        load.finish()
        site.wait_for_health()
        expect_locked_out(site, stolen)
        with socket.create_connection(("db3", 9080), WAIT_S) as plain:
            site.tls("shop").wrap_socket(plain, server_hostname="db.example").close()
        site.join(site.paste("kvapp client member add db4"))
        site.wait_for_voters([1, 2, 3, 4])
        expect_equal(refusals(site, "db4"), before, "the refusals of a new server")


@case(timeout=180)
def a_lost_administrators_machine_is_replaced_while_a_member_is_down(env: Environment) -> None:
    with site_of(env, PROTECTIONS) as site:
        site.wait_for_voters([1, 2, 3])
        stolen = steal_server(site, "db3")
        site.servers["db3"].kill()
        old = {host: certificate_of(site, host) for host in site.running()}
        shutil.rmtree(site.directory)
        recover, *steps = commands_of("SECURITY.md", "A lost administrator's machine")
        first, second, third = re.findall(r"(?m)^    (ssh .*)", site.paste(recover))
        site.paste("kvapp cert --dir ~/.config/kvapp/certs --user app")
        site.paste(first)
        wait_until(lambda: "may not trust yet" in site.servers["db1"].log(), WAIT_S, "db1 waits")
        expect_equal(certificate_of(site, "db1"), old["db1"], "while db2 lacks the new CA")
        site.paste(second)
        wait_for_new_certificates(site, old)
        for step in steps:
            site.paste(step)
        expect_locked_out(site, stolen)
        site.paste(third)
        site.start("db3")
        site.wait_for_voters([1, 2, 3])


@case(timeout=180)
def a_new_ca_signs_no_key_that_only_the_lost_one_vouches_for(env: Environment) -> None:
    """Whoever has the lost CA's key can report any key as that of a machine."""
    with site_of(env, PROTECTIONS) as site:
        old = {host: certificate_of(site, host) for host in site.running()}
        site.paste("mv ~/.config/kvapp ~/stolen")
        site.install(site.paste(commands_of("SECURITY.md", "A lost administrator's machine")[0]))
        site.paste("kvapp cert --dir ~/.config/kvapp/certs --user app")
        wait_for_new_certificates(site, old)
        site.paste("ssh db3 kvapp cert --install kvapp.conf < ~/stolen/server-3.conf")
        time.sleep(2)  # An agent reports twice a second.
        output = site.paste("kvapp cert --renew")
        expect(re.search(r"db3:8080 +kept +is from a CA that is revoked", output), "db3", output)
        expect(not re.search(r"db[12]:8080 +kept", output), "the others are trusted", output)


@case(timeout=180)
def a_lost_administrators_machine_is_replaced_with_shards(env: Environment) -> None:
    with site_of(env, PROTECTIONS) as site:
        site.paste("for key in a b; do kvapp client put $key old; done")  # one for each shard
        site.paste("kvapp client config set check-slots enforce")
        site.join(site.paste("kvapp client shard split 0 db4 db5 --witness db6 --yes --no-wait"))
        site.paste("kvapp client shard split")
        stolen = steal_server(site, "db4")
        old = {host: certificate_of(site, host) for host in ("db1", "db2", "db3", "db4", "db5")}
        shutil.rmtree(site.directory)
        recover, *steps = commands_of("SECURITY.md", "A lost administrator's machine")
        site.install(site.paste(recover.replace("db1", "db4")))
        site.paste("kvapp cert --dir ~/.config/kvapp/certs --user app")
        wait_for_new_certificates(site, old)
        site.wait_for_health()
        for step in steps:
            site.paste(step)
        site.wait_for_health()
        expect_equal(site.paste("for key in a b; do kvapp client getset $key new; done"),
                     "old\n" * 2, "the keys")
        expect_locked_out(site, stolen)


@case(timeout=180)
def a_restore_keeps_the_ca_the_protections_and_later_revocations(env: Environment) -> None:
    with site_of(env, " --etcd-port 2379 --http-host 0.0.0.0") as site:
        for host in site.running():  # The administrator's copies never get these.
            site.paste("sed -i '1i tls-clients = required\\naudit = audit.log' kvapp.conf",
                       site.root / host)
            site.servers[host].terminate(WAIT_S)
            site.start(host, "kvapp server --config kvapp.conf")
        innocent = add_innocent(site)
        site.paste("kvapp cert --dir ~/.config/kvapp/certs --user app")
        wait_until(lambda: "audit = " in site.paste("kvapp client kv.trusted"), WAIT_S, "a record")
        before = refusals(site, "db1")
        site.paste("kvapp client backup monday.kvapp")
        stolen = steal_user(site, "app")
        site.paste("kvapp client revoke user app")
        for host in site.running():
            site.servers[host].kill()
            site.paste("rm -r data kvapp.conf* audit.log; cp ~/monday.kvapp .", site.root / host)

        init, restore, start = commands_of("BACKUP.md", "Restoring a backup")
        for command in re.findall(r"(?m)^    (ssh .*)", site.paste(init)):
            site.paste(command)
        for host in site.copied:
            output = site.paste(restore, site.root / host)
            expect("tls-clients = required" in output and "kvapp restore:" not in output, output)
        site.paste(start)
        site.wait_for_health()
        expect_locked_out(site, stolen)
        expect_served(site, innocent)
        expect_equal(refusals(site, "db1"), before, "the refusals")
        expect((site.root / "db2/audit.log").exists(), "the audit log")
        expect("Revoked 0 keys" in site.paste("kvapp client revoke reapply"), "the state has them")


@case(timeout=180)
def the_ca_is_rotated_under_load(env: Environment) -> None:
    with site_of(env, PROTECTIONS + " --names db.example") as site:
        site.wait_for_voters([1, 2, 3])
        stolen = steal_user(site, "admin")
        opened = connect_everywhere(site, tls_of(site, stolen))
        old = {host: certificate_of(site, host) for host in site.running()}
        load = Load(site, site.tls("app"))
        for step, command in enumerate(commands_of("SECURITY.md", "Rotating the CA")):
            site.paste(command, site.directory)
            if step == 1:  # The application reconnects with its new certificate.
                site.paste("kvapp cert --dir certs --user app", site.directory)
                load.finish()
                load = Load(site, site.tls("app"))
            load.tls = site.tls("app")
            site.wait_for_authorities()
            site.wait_for_health()
        load.finish()
        wait_for_new_certificates(site, old)
        expect_closed(opened)
        expect_locked_out(site, stolen)
        for host in site.running():
            with socket.create_connection((host, 9080), WAIT_S) as plain:
                site.tls("app").wrap_socket(plain, server_hostname="db.example").close()
        site.paste("kvapp client put planet earth")
        for command in ("server --probe ready --config kvapp.conf", "config check kvapp.conf",
                        "client --config kvapp.conf --tls-cert ~/.config/kvapp/admin.conf status"):
            site.paste(f"ssh db2 kvapp {command}")
        shutil.rmtree(site.directory)
        site.paste(commands_of("SECURITY.md", "A lost administrator's machine")[0])
        with socket.create_connection(("db3", 9080), WAIT_S) as plain:
            site.tls().wrap_socket(plain, server_hostname="db3").close()  # The export has that CA.


@case(timeout=120)
def a_lost_ca_key_is_replaced(env: Environment) -> None:
    with site_of(env, PROTECTIONS) as site:
        site.wait_for_voters([1, 2, 3])
        old = {host: certificate_of(site, host) for host in site.running()}
        site.paste("rm -r certs && kvapp cert --dir certs", site.directory)
        status, output = site.attempt("kvapp cert --renew")
        expect(status == 1 and "not the CA of this cluster" in output, "another CA", output)
        site.paste("rm -r certs && kvapp client put planet earth", site.directory)
        for command in (*commands_of("SECURITY.md", "A lost CA key"),
                        commands_of("SECURITY.md", "Rotating the CA")[2]):
            site.paste(command, site.directory)
            site.wait_for_health()
        site.paste("kvapp cert --dir certs --user app", site.directory)
        site.wait_for_authorities()
        wait_for_new_certificates(site, old)
        expect_equal(site.paste("kvapp client get planet"), "earth\n", "the key")


if __name__ == "__main__":
    enter_namespaces()
    run()
