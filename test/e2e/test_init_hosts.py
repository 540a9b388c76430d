"""Runs the manual's text for `kvapp init` on separate hosts."""

import os
import re
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment
from hosts import PROTECTIONS, WAIT_S, Load, refusals, site_of, wait_for_new_certificates
from manual import commands_of
from namespaces import enter_namespaces
from tap import case, expect, expect_equal, run, wait_until
from workstation import start_and_wait


@case(timeout=120)
def four_steps_lead_to_the_first_write(env: Environment) -> None:
    with site_of(env) as site:
        redis_cli, etcdctl = re.findall(r"(?m)^    ((?:redis-cli|etcdctl) .*)", site.login)
        expect(site.paste(redis_cli + " SET planet earth").endswith("OK\n"), "redis-cli")
        expect_equal(site.paste(etcdctl + " --dial-timeout 30s put moon luna"), "OK\n", "etcdctl")
        expect_equal(site.paste("kvapp client get planet"), "earth\n", "the administrator's read")
        expect_equal(site.paste("kvapp client --cluster db2 get planet"), "earth\n", "no port")
        for host in site.running():
            with resp.Connection(f"{host}:9080", WAIT_S, tls=site.tls()) as connection:
                expect("NOAUTH" in str(connection.ask("GET", "planet")), "a login is required")
                expect_equal(connection.ask("AUTH", *site.url()), b"OK", "the URL's login")
                expect_equal(connection.ask("GET", "planet"), b"earth", "the key")
                expect(isinstance(connection.ask("ROLE"), list), "Sentinel clients need ROLE")
                expect("NOPERM" in str(connection.ask("ACL", "LIST")), "it is no administrator")
        for command in commands_of("SECURITY.md", "A leaked password"):
            site.paste(command)
        expect("WRONGPASS" in site.paste(redis_cli + " PING"), "the old password")
        site.paste("kvapp export dump.rdb --skip type:etcd,user:app && "
                   "kvapp import --replace dump.rdb --config ~/.config/kvapp/admin.conf")
        wait_until(lambda: site.attempt("kvapp client health")[0] == 0, WAIT_S, "health")


@case(timeout=120)
def a_server_with_the_file_of_another_host_says_so(env: Environment) -> None:
    def warning_on(host: str) -> str:
        command = f"ssh {host} timeout 5 kvapp server --config kvapp.conf"
        site.paste(f"scp -p ~/.config/kvapp/server-1.conf {host}:kvapp.conf")
        return site.attempt(command)[1]

    with site_of(env) as site:
        site.servers["db2"].kill()
        output = warning_on("db2")
        expect("the address of node 2 (db2:8080)" in output and "--listen" not in output, output)
        output = warning_on("db4")
        expect("--listen 0.0.0.0:8080" in output and "another server's" not in output, output)


@case(timeout=120)
def a_member_that_was_down_accepts_a_leader_that_has_joined_meanwhile(env: Environment) -> None:
    with site_of(env) as site:
        site.wait_for_voters([1, 2, 3])
        site.paste("kvapp client member add db4")
        site.paste("scp -p ~/.config/kvapp/server-4.conf db4:kvapp.conf")
        site.paste("kvapp server --config kvapp.conf")
        site.wait_for_voters([1, 2, 3, 4])
        site.servers["db3"].kill()
        site.paste("kvapp client member add db5")
        site.paste("scp -p ~/.config/kvapp/server-5.conf db5:kvapp.conf")
        site.paste("kvapp server --config kvapp.conf")
        wait_until(lambda: site.attempt("kvapp client leader transfer 5")[0] == 0, WAIT_S,
                   "the new member leads")
        start_and_wait(site.servers["db3"])
        site.wait_for_voters([1, 2, 3, 4, 5])
        wait_until(lambda: "follows leader 5" in site.servers["db3"].log(), WAIT_S,
                   "the old member follows the new one")


@case(timeout=180)
def new_members_refuse_strangers_like_the_first_ones(env: Environment) -> None:
    with site_of(env, PROTECTIONS + " --names db.example") as site:
        site.paste("kvapp client put planet earth")
        site.wait_for_voters([1, 2, 3])
        before = refusals(site, "db2")
        site.paste("kvapp client leader transfer 2")
        site.servers["db2"].kill()
        for heading, voters in (("Replacing a dead server", [1, 3, 4]),
                                ("Adding a server", [1, 3, 4, 5])):
            change, *steps = commands_of("MEMBERSHIP.md", heading)
            site.expect_printed(steps, site.paste(change))
            for step in steps:
                site.paste(step)
            site.wait_for_voters(voters)
        for host in site.running():
            expect_equal(refusals(site, host), before, f"the refusals of {host}")
            with resp.Connection(f"{host}:9080", WAIT_S, tls=site.tls("app")) as connection:
                connection.ask("AUTH", "app", "wrong")
            audit = site.root / host / "audit.log"
            wait_until(lambda audit=audit: b'"app"' in audit.read_bytes(), WAIT_S, "the audit log")
            with socket.create_connection((host, 9080), WAIT_S) as plain:
                site.tls("app").wrap_socket(plain, server_hostname="db.example").close()
        wait_until(lambda: site.attempt("kvapp client health")[0] == 0, WAIT_S, "health")
        for number, host in ((1, "db1"), (3, "db3")):
            site.paste(f"kvapp client member remove {number}")
            site.servers[host].wait(WAIT_S)
        expect_equal(site.paste("kvapp client get planet"), "earth\n", "a read without db1 to db3")


@case(timeout=120)
def an_administrator_is_restored(env: Environment) -> None:
    with site_of(env) as site:
        site.paste("kvapp client put planet earth")
        expect("no administrator" in site.paste("kvapp client acl deluser admin"), "a warning")
        withdrawn = site.paste("grep -v '^#' ~/.config/kvapp/withdrawn.txt")
        expect("admin" in withdrawn and "app" not in withdrawn, "what a restore omits", withdrawn)
        expect_equal(site.attempt("kvapp client get planet")[0], 3, "the exit status")
        reset, users = commands_of("RECOVERY.md", "No administrator can log in")
        password = site.paste(reset + " 2> /dev/null", site.root / "db2").strip()
        site.paste(f"sed -i 's|^password = .*|password = {password}|' ~/.config/kvapp/admin.conf")
        expect("user app on" in site.paste(users), "the other users")
        expect_equal(site.paste("kvapp client get planet"), "earth\n", "the key")


@case(timeout=120)
def a_cluster_is_recovered_from_one_survivor(env: Environment) -> None:
    with site_of(env, PROTECTIONS) as site:
        with resp.Connection("db1:9080", WAIT_S, tls=site.tls("app")) as connection:
            connection.ask("SET", "planet", "earth")
            expect_equal(connection.ask("GET", "planet"), b"earth", "the key on the survivor")
        before = refusals(site, "db1")
        site.servers["db2"].kill()
        site.servers["db3"].kill()
        expect_equal(site.servers["db1"].terminate(WAIT_S), 0, "exit status")
        preview, recover, start, health = commands_of("RECOVERY.md", "Permanent loss of quorum")
        site.paste("mkdir copies; cp -a ../db1/data copies")
        expect("    kvapp recover --yes copies/data\n" in site.paste(preview), "the advice")
        expect("its usual options" in site.paste(recover, site.root / "db1"), "how to start")
        site.start("db1", start)
        wait_until(lambda: site.attempt(health) == (0, "OK, the cluster serves reads and writes\n"),
                   WAIT_S, "health")
        output = site.paste("kvapp client member add db2")
        for command in re.findall(r"(?m)^    (scp .*|kvapp server .*)", output):
            site.paste("rm -rf data", site.root / "db2")
            site.paste(command)
        site.wait_for_voters([1, 4])
        expect_equal(refusals(site, "db2"), before, "the refusals of the new server")
        with resp.Connection("db2:9080", WAIT_S, tls=site.tls("app")) as connection:
            expect_equal(connection.ask("GET", "planet"), b"earth", "the key")
            expect_equal(connection.ask("SET", "planet", "mars"), b"OK", "a write")


@case(timeout=120)
def all_certificates_are_renewed_under_load(env: Environment) -> None:
    with site_of(env, PROTECTIONS + " --days 20") as site:
        site.wait_for_voters([1, 2, 3])
        site.paste("kvapp cert --dir ~/.config/kvapp/certs --user old --days 5")
        site.paste("kvapp client config set memory-max 2G && kvapp client config save")
        load = Load(site, site.tls("app"))
        renew, install = commands_of("SECURITY.md", "Certificates")
        expect(re.search(r"client-old\.pem +renewed", site.paste(renew)), "a client's certificate")
        output = site.paste(renew)
        expect_equal(output.count("expires in 19 days"), 3, "reminders until they are installed")
        site.expect_printed([install], output)
        expect("for db1:8080, but" in site.attempt(install.replace("ssh db1", "ssh db2"))[1],
               "the certificate of another server is refused")
        site.install(output)
        wait_for_new_certificates(site)
        load.finish()
        expect("Nothing to do" in site.paste(renew), "the renewal is complete")
        for host in site.running():
            expect("memory-max = 2G" in (site.root / host / "kvapp.conf").read_text("ascii"),
                   "the server's own options stay", host)
        for path in [site.directory / "certs/client-admin.pem",
                     *(site.directory / "certs").glob("server-db?.pem")]:
            site.paste(f"openssl x509 -noout -checkend {360 * 86400} -in {path}")


if __name__ == "__main__":
    enter_namespaces()
    run()
