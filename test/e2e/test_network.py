"""
Networks that fail: a silent name server, and connections that break without a word. Each case has a
network and mounts of its own, in which it says what names and links there are.
"""

import os
import re
import shutil
import socket
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import HOST, Environment, environment_of  # pylint: disable=wrong-import-position
from namespaces import (  # pylint: disable=wrong-import-position
    add_address, enter_namespaces, need_namespaces)
from regular_backups import RegularBackups  # pylint: disable=wrong-import-position
from tap import (  # pylint: disable=wrong-import-position
    Skip, case, expect, expect_equal, run, wait_until)

NAME_SERVER = "127.0.0.99"


class Names:
    """The host names of this network; whatever else is asked for gets no answer."""

    def __init__(self, folder):
        self.path = os.path.join(folder, "hosts")
        resolver = os.path.join(folder, "resolv.conf")
        with open(resolver, "w", encoding="ascii") as file:
            file.write("nameserver %s\n" % NAME_SERVER)
        self.set([])
        subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        subprocess.run(["mount", "--bind", self.path, "/etc/hosts"], check=True)
        subprocess.run(["mount", "--bind", resolver, "/etc/resolv.conf"], check=True)
        self.silent = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.silent.bind((NAME_SERVER, 53))

    def set(self, names):
        with open(self.path, "w", encoding="ascii") as file:
            file.write("".join("%s %s\n" % (HOST, name) for name in ["localhost"] + names))

    def close(self):
        self.silent.close()
        subprocess.run(["umount", "/etc/hosts", "/etc/resolv.conf"], check=True)


def put(server, patience):
    """A SET by Redis's protocol; the server passes it on if it does not lead."""
    host, port = server.client_address.split(":")
    try:
        with socket.create_connection((host, int(port)), patience) as connection:
            connection.settimeout(patience)
            connection.sendall(b"SET a b\r\n")
            return connection.recv(100) == b"+OK\r\n"
    except OSError:
        return False


def longest_gap(server, seconds):
    """The longest time without a write that succeeds."""
    begun = last = time.monotonic()
    worst = 0.0
    while time.monotonic() - begun < seconds:
        if put(server, 1):
            worst = max(worst, time.monotonic() - last)
            last = time.monotonic()
        time.sleep(0.05)
    return max(worst, time.monotonic() - last)


@case(timeout=60)
def regular_backups_wait_for_the_name_of_their_server(env: Environment) -> None:
    need_namespaces()
    names = Names(env.folder)
    names.silent.close()
    try:
        cluster = env.cluster(size=1)
        regular = RegularBackups(env, cluster, "--every", "1h", env.folder)
        regular.command[regular.command.index(cluster.text)] = "kv1:%d" % cluster.servers[0].port
        with regular:
            regular.wait_for_text("the address cannot be used")
            names.set(["kv1"])
            regular.wait_for_more()
    finally:
        names.close()


@case(timeout=40)
def a_dead_member_and_a_silent_name_server_stop_nobody(env):
    need_namespaces()
    names = Names(env.folder)
    try:
        hosts = ["kv1", "kv2", "kv3"]
        names.set(hosts)
        cluster = env.cluster(size=3, start=False)
        text = ",".join("%s:%d" % (host, server.port)
                        for host, server in zip(hosts, cluster.servers))
        for host, server in zip(hosts, cluster.servers):
            server.arguments = ["--node-id", str(server.id), "--data-dir", server.data,
                                "--bind", "%s:%d" % (host, server.port), "--cluster", text,
                                "--io", env.io]
        cluster.start()
        dead, other = cluster.servers[:2]
        wait_until(lambda: put(other, 1), 10, "the first write")
        names.set(hosts[1:])
        dead.kill()
        gap = longest_gap(other, 4.5)
        expect(gap < 3, "no write for %.1f s" % gap)
        begun = time.monotonic()
        done = env.run("client", "--cluster", text, "--timeout", "2000", "get", "a")
        expect_equal((done.returncode, done.stdout), (0, b"b\n"), "what the client read")
        expect(time.monotonic() - begun < 3, "the client waited for the name server")
        begun = time.monotonic()
        done = env.run("client", "--cluster", "kv1:8080", "--timeout", "500", "get", "a")
        expect(time.monotonic() - begun < 5, "the client waited beyond its timeout")
        expect(b"no name server responds" in done.stderr, "the cause is not named", done.stderr)
    finally:
        names.close()


@case()
def a_server_says_that_others_may_use_it_without_a_password(env):
    need_namespaces()
    server = env.lone_server([])
    server.arguments = ["--bind", server.address, "--listen", "0.0.0.0:%d" % server.port,
                        "--data-dir", server.data, "--io", env.io, "--protected-mode", "no"]
    server.start()
    client = ["client", "--cluster", server.address]
    wait_until(lambda: env.run(*client, "put", "a", "b").returncode == 0, 10, "the first write")

    def problem(**environment):
        health = env.run(*client, "health", environment=environment)
        expect_equal(health.returncode, 0, "it serves")
        return b"".join(re.findall(rb"^open: (.*)", health.stdout, re.MULTILINE))

    expect(b"without a password and without TLS" in problem(), "both are missing", problem())
    wait_until(lambda: "without a password and without TLS" in server.log(), 10, "the warning")
    env.run(*client, "acl", "setuser", "default", "resetpass", ">secret")
    found = problem(KVAPP_PASSWORD="secret")
    expect(b"password" not in found and b"without TLS" in found, "TLS is missing", found)


def connections(port):
    """The established connections to a port: a line of ss for each end."""
    done = subprocess.run(["ss", "-tnoH", "state", "established",
                           "( sport = :%d or dport = :%d )" % (port, port)],
                          check=True, capture_output=True, text=True)
    return done.stdout.splitlines()


class Firewall:
    """Drops every packet of the connections that it was told to forget."""

    def __init__(self):
        if shutil.which("nft") is None or shutil.which("ss") is None:
            raise Skip("nft or ss is missing")
        self.add("table inet test")
        self.add("chain inet test out { type filter hook output priority 0; }")

    @staticmethod
    def add(text):
        done = subprocess.run(["nft", "add " + text], check=False, capture_output=True)
        if done.returncode != 0:
            raise Skip("nft does not work here")

    def forget(self, server_ports):
        for port in server_ports:
            ports = set(re.findall(r":(\d+)\b", "\n".join(connections(port))))
            for own in ports - {str(port)}:
                self.add("rule inet test out tcp sport %s drop" % own)
                self.add("rule inet test out tcp dport %s drop" % own)


@case(timeout=40)
def a_connection_that_a_firewall_forgot_costs_no_write(env):
    need_namespaces()
    firewall = Firewall()
    cluster = env.cluster()
    command = [env.binary, "client", "--io", env.io, "--cluster", cluster.text]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, env=environment_of()) as shell:
        try:
            for value in (b"1", b"2"):
                begun = time.monotonic()
                shell.stdin.write(b"put k %s\n" % value)
                shell.stdin.flush()
                seen = b""
                while b"OK" not in seen:
                    piece = os.read(shell.stdout.fileno(), 4096)
                    seen += piece
                    expect(piece and b"unknown" not in seen, "the shell says", seen)
                expect(time.monotonic() - begun < 4, "the write took too long")
                firewall.forget(server.port + 1000 for server in cluster.servers)
        finally:
            shell.kill()
    expect_equal(env.client(cluster, "get", "k").stdout, b"2\n", "the value")


@case()
def dead_connections_are_noticed_by_both_ends(env):
    """Firewalls forget after some minutes, so the system must ask more often."""
    need_namespaces()
    if shutil.which("ss") is None:
        raise Skip("ss is missing")
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    port = server.port + 1000
    command = [env.binary, "client", "--io", env.io, "--cluster", cluster.text]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          env=environment_of()) as shell:
        try:
            shell.stdin.write(b"put k v\n")
            shell.stdin.flush()
            asks = re.compile(r"timer:\(keepalive,(\d+sec|1min)")
            wait_until(lambda: len(asks.findall("\n".join(connections(port)))) == 2, 5,
                       "a timer at both ends")
        finally:
            shell.kill()


@case()
def a_server_waits_for_its_address(env):
    need_namespaces()
    server, stopped = env.lone_server([]), env.lone_server([])
    for number, one in enumerate([server, stopped]):
        address = "10.9.8.%d:%d" % (number + 1, one.port)
        one.arguments = ["--bind", address, "--data-dir", one.data, "--io", env.io]
        one.start("--protected-mode", "no")
        wait_until(lambda one=one: "without it, use --listen 0.0.0.0:%d" % one.port in one.log(),
                   10, "what it waits for")
    expect_equal(stopped.terminate(), 0, "exit status of one that still waits")
    add_address(1, "10.9.8.1")
    client = ["client", "--cluster", "10.9.8.1:%d" % server.port]
    wait_until(lambda: env.run(*client, "put", "a", "b").returncode == 0, 10, "a write")


@case()
def members_reach_a_server_whose_name_is_a_loopback_address_on_its_own_machine(env):
    need_namespaces()
    for number in 1, 2:
        add_address(number, "10.0.0.%d" % number)
    servers = [env.lone_server([]), env.lone_server([])]
    text = ",".join("kv%d:%d" % (server.id, server.port) for server in servers)
    for server in servers:
        hosts = os.path.join(env.folder, "hosts%d" % server.id)
        with open(hosts, "w", encoding="ascii") as file:
            for other in servers:
                file.write("%s.%d kv%d\n" % ("127.0.1" if other is server else "10.0.0", other.id,
                                             other.id))
        script = os.path.join(env.folder, "kvapp%d" % server.id)
        with open(script, "w", encoding="ascii") as file:
            file.write("#!/bin/sh\nexec unshare --mount sh -c 'mount --bind %s /etc/hosts && "
                       "exec \"$@\"' sh %s \"$@\"\n" % (hosts, env.binary))
        os.chmod(script, 0o700)
        server.binary = script
        server.arguments = ["--node-id", str(server.id), "--cluster", text, "--data-dir",
                            server.data, "--io", env.io]
        server.start("--protected-mode", "no")  # On one machine, each sees its own address.
    wait_until(lambda: put(servers[0], 1), 15, "a write")
    expect("maps kv1 to 127.0.1.1" in servers[0].log(), "the log has the cause")


@case()
def a_star_is_not_every_address_and_the_server_says_so(env):
    need_namespaces()
    server = env.lone_server([])
    done = env.run("server", "--bind", "*:%d" % server.port, "--data-dir", server.data)
    expect(done.returncode == 2 and b"use 0.0.0.0:%d to listen" % server.port in done.stderr, done)


@case()
def the_error_for_a_port_in_use_names_its_owner_and_a_way_out(env):
    need_namespaces()
    server = env.cluster(size=1).servers[0]
    port = server.port
    owner = "Address already in use by kvapp (process %d); " % server.process.pid
    for option, words in [
            ("--bind", ["--bind", "127.0.0.1:%d" % port]),
            ("--listen", ["--bind", "127.0.0.1:1", "--listen", "0.0.0.0:%d" % port]),
            ("--cluster", ["--cluster", "127.0.0.1:%d" % port]),
            ("--client-port-offset", ["--bind", "127.0.0.1:%d" % (port + 500),
                                      "--client-port-offset", "500"]),
            ("--http-port", ["--bind", "127.0.0.1:%d" % (port + 500), "--http-port",
                             str(port + 2000)])]:
        done = env.run("server", "--data-dir", env.folder + "/none", "--io", env.io, *words)
        expect((owner + option + " chooses another port").encode() in done.stderr, option, done)


@case()
def the_owner_of_a_port_is_the_server_at_the_same_address(env):
    need_namespaces()
    servers = [env.lone_server([]), env.lone_server([])]
    for server, host in zip(servers, ("127.0.0.2", "127.0.0.1")):
        server.arguments = ["--bind", "%s:%d" % (host, servers[0].port), "--data-dir", server.data]
        server.start()
        wait_until(lambda s=server: "serving clients" in s.log(), 10, "the server listens")
        done = env.run("server", "--data-dir", env.folder + "/none", "--io", env.io,
                       "--bind", "%s:%d" % (host, servers[0].port))
        expect(b"by kvapp (process %d); " % server.process.pid in done.stderr, host, done)


if __name__ == "__main__":
    enter_namespaces()
    run()
