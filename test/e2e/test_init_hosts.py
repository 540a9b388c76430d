"""Runs the manual's text for `kvapp init` on separate hosts."""

import os
import re
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment
from hosts import (PROTECTIONS, WAIT_S, Load, Site, certificate_of, refusals, site_of,
                   wait_for_new_certificates)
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
        site.paste("scp -p ~/.config/kvapp/server-4.conf db4:kvapp.conf")  # as in release 0.8
        site.paste("kvapp server --config kvapp.conf")
        site.wait_for_voters([1, 2, 3, 4])
        site.servers["db3"].kill()
        site.join(site.paste("kvapp client member add db5"))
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
            wait_until(lambda host=host: "deleted the data" in site.servers[host].log(), WAIT_S,
                       "the machine gives up its member")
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
        site.paste("rm ~/.config/kvapp/server-*.conf")
        site.start("db1", start)
        wait_until(lambda: site.attempt(health) == (0, "OK, the cluster serves reads and writes\n"),
                   WAIT_S, "health")
        site.paste("kvapp client member add db2")
        site.start("db2")
        wait_until(lambda: "move that data away" in site.servers["db2"].log(), WAIT_S, "advice")
        site.servers["db2"].terminate(WAIT_S)
        site.paste("mv data old && test -e old/IDENTITY", site.root / "db2")
        site.start("db2")
        site.wait_for_voters([1, 4])
        site.paste("rm -r ./*", site.root / "db3")  # This machine has also lost its file.
        site.join(site.paste("kvapp client member add db3"))
        site.wait_for_voters([1, 4, 5])
        for host in "db2", "db3":
            expect_equal(refusals(site, host), before, f"the refusals of {host}")
        with resp.Connection("db2:9080", WAIT_S, tls=site.tls("app")) as connection:
            expect_equal(connection.ask("GET", "planet"), b"earth", "the key")
            expect_equal(connection.ask("SET", "planet", "mars"), b"OK", "a write")


@case(timeout=120)
def all_certificates_are_renewed_under_load(env: Environment) -> None:
    with site_of(env, PROTECTIONS + " --days 20") as site:
        site.wait_for_voters([1, 2, 3])
        site.paste("kvapp cert --dir ~/.config/kvapp/certs --user old --days 5")
        site.paste("kvapp client config set memory-max 2G && kvapp client config save")
        files = {host: (site.root / host / "kvapp.conf").read_bytes() for host in site.running()}
        old = {host: certificate_of(site, host) for host in site.running()}
        site.paste("rm ~/.config/kvapp/server-*.conf")
        load = Load(site, site.tls("app"))
        renew, = commands_of("SECURITY.md", "Certificates")
        expect(re.search(r"client-old\.pem +renewed", site.paste(renew)), "a client's certificate")
        wait_for_new_certificates(site, old)
        load.finish()
        expect("Nothing to do" in site.paste(renew), "the renewal is complete")
        check = f"openssl x509 -noout -checkend {360 * 86400}"
        site.paste(f"{check} -in ~/.config/kvapp/certs/client-admin.pem")
        for host, text in files.items():
            expect_equal((site.root / host / "kvapp.conf").read_bytes(), text, f"{host}'s file")
            (site.root / "served.der").write_bytes(certificate_of(site, host))
            site.paste(f"{check} -inform der -in ../served.der")


def replace_dead(site: Site, number: int, host: str) -> str:
    wait_until(lambda: not {one["id"]: one for one in site.members()}[number]["connected"], WAIT_S,
               "the leader knows that the member is dead")
    return site.paste(f"kvapp client member replace {number} {host}")


@case(timeout=120)
def a_successor_keeps_the_port_of_the_dead_server(env: Environment) -> None:
    with site_of(env, init="kvapp init db1:7000 db2:7000 db3:7000") as site:
        site.paste("kvapp client put planet earth && kvapp client leader transfer 1")
        site.wait_for_voters([1, 2, 3])
        for number, new, voters in (2, "db2", [1, 3, 4]), (3, "db4", [1, 4, 5]):
            old = f"db{number}"
            site.servers[old].kill()
            site.paste("rm -r ./*", site.root / old)
            expect_equal(site.join(replace_dead(site, number, new)), [new], "the new machine")
            site.wait_for_voters(voters)
            with resp.Connection(f"{new}:8000", WAIT_S, tls=site.tls()) as connection:
                connection.ask("AUTH", "app", re.findall(r"rediss://app:(\w+)@", site.login)[0])
                expect_equal(connection.ask("GET", "planet"), b"earth", "the key at the old port")


@case(timeout=120)
def a_member_rejoins_after_all_that_it_knew_were_replaced(env: Environment) -> None:
    with site_of(env) as site:
        site.wait_for_voters([1, 2, 3])
        site.servers["db3"].terminate(WAIT_S)
        for old, new in (1, 4), (2, 5):
            site.join(site.paste(f"kvapp client member add db{new}"))
            wait_until(lambda: site.members()[-1]["voter"], WAIT_S, "the new member votes")
            wait_until(lambda old=old: site.attempt(f"kvapp client member remove {old}")[0] == 0,
                       WAIT_S, "the removal")
            site.servers[f"db{old}"].terminate(WAIT_S)
        site.start("db3")
        site.wait_for_voters([3, 4, 5])
        site.servers["db4"].kill()
        site.paste("kvapp client put planet earth")
        site.join(replace_dead(site, 4, "db6"))
        site.paste("kvapp client member remove 3 --force")
        wait_until(lambda: "deleted the data" in site.servers["db3"].log(), WAIT_S,
                   "its machine also follows the new members")


@case(timeout=120)
def a_server_moves_with_its_data(env: Environment) -> None:
    with site_of(env, PROTECTIONS, "kvapp init db1 db2 --witness db3") as site:
        site.paste("kvapp client put planet earth && rm ~/.config/kvapp/server-*.conf")
        site.wait_for_voters([1, 2, 3])
        for number, old, new in (3, "db3", "db4"), (2, "db2", "db5"), (2, "db5", "db6"):
            site.servers[old].terminate(WAIT_S)
            site.paste(f"mv ../{old}/data ../{new}")
            site.join(site.paste(f"kvapp client member move {number} {new}:8080"))
            site.wait_for_voters([1, 2, 3])
        expect_equal([(one["address"], one.get("witness", False)) for one in site.members()],
                     [("db1:8080", False), ("db6:8080", False), ("db4:8080", True)], "the members")
        site.wait_for_health()
        refusals(site, "db6")


if __name__ == "__main__":
    enter_namespaces()
    run()
