"""
HAProxy in front of three servers, with the configuration of docs/MONITORING.md: clients that know
only its address write to the leader, whichever server that is.
"""
# packages: haproxy iproute2 redis-tools

import os
import re
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

from cluster import HOST, Environment, die_with_parent
from hosts import WAIT_S, site_of
from manual import program_of
from namespaces import enter_namespaces
from pasting import keep_running
from tap import case, expect, expect_equal, run, wait_until

import redis

HAPROXY = "/usr/sbin/haproxy"
# How long writes may fail after the leader was killed: an election, and the checks of HAProxy.
PAUSE_MAX = 5.0


def configuration_for(cluster, port):
    """The documented one, with this cluster's addresses."""
    text, count = re.subn(r"bind \S+", "bind %s:%d" % (HOST, port),
                          program_of("REDIS-CLIENTS.md", "HAProxy"))
    expect_equal(count, 1, "lines that name HAProxy's address")
    text, count = re.subn(r".* check-ssl .*\n", "", text)
    expect_equal(count, 1, "lines that a cluster without TLS omits")
    for server in cluster.servers:
        text, count = re.subn(
            r"(server kv%d) \S+ port \d+" % server.id,
            r"\1 %s port %s" % (server.client_address, server.http_address.split(":")[1]), text)
        expect_equal(count, 1, "lines that name server %d" % server.id)
    return text


def start_haproxy(env, cluster, port):
    path = os.path.join(env.folder, "haproxy.cfg")
    with open(path, "w", encoding="utf-8") as file:
        file.write(configuration_for(cluster, port))
    checked = subprocess.run([HAPROXY, "-c", "-q", "-f", path], capture_output=True, check=False)
    expect_equal((checked.returncode, checked.stdout, checked.stderr), (0, b"", b""),
                 "what HAProxy says about its configuration")
    with open(os.path.join(env.folder, "haproxy.log"), "wb") as log:
        return subprocess.Popen([HAPROXY, "-db", "-f", path], stdin=subprocess.DEVNULL, stdout=log,
                                stderr=subprocess.STDOUT, preexec_fn=die_with_parent)


class Writer:
    """A client that knows only HAProxy's address, and tries again when a write fails."""

    def __init__(self, port):
        self.client = redis.Redis(HOST, port, socket_timeout=2)
        self.written = 0
        self.refused = []

    def write(self):
        try:
            self.client.set("key%d" % (self.written + 1), self.written + 1)
        except redis.RedisError as error:
            self.refused.append(str(error))
            return False
        self.written += 1
        return True

    def write_many(self):
        for _ in range(100):
            expect(self.write(), "a write passes while the leader lives:", self.refused[-1:])

    def seconds_until_a_write_passes(self):
        begin = time.monotonic()
        wait_until(self.write, PAUSE_MAX, "a write after the leader was killed")
        return time.monotonic() - begin


@case(timeout=60)
def writes_go_on_through_two_failovers(env):
    cluster = env.cluster(arguments=["--redis-writes", "refuse"])
    port = env.ports.take()
    haproxy = start_haproxy(env, cluster, port)
    try:
        writer = Writer(port)
        wait_until(writer.write, 10, "the first write")
        for _ in range(2):
            writer.write_many()
            leader = cluster.wait_leader()
            leader.kill()
            print("# %.1f s until writes went on" % writer.seconds_until_a_write_passes())
            writer.write_many()
            leader.start()
            cluster.wait_settled()
        writer.write_many()
        with cluster.client() as client:
            expect_equal(len(client.list(prefix=b"key")), writer.written, "keys")
    finally:
        haproxy.terminate()
        haproxy.wait(10)


@case(timeout=120)
def the_unchanged_configuration_serves_a_cluster_from_init(env: Environment) -> None:
    with site_of(env, "--http-host 0.0.0.0 --names localhost --redis-writes refuse") as site:
        (site.root / "home/haproxy.cfg").write_text(
            program_of("REDIS-CLIENTS.md", "HAProxy"), "ascii")
        site.paste("cp ~/.config/kvapp/certs/ca.pem .")
        keep_running(site, HAPROXY + " -db -f haproxy.cfg")
        write = (f"REDISCLI_AUTH={site.url()[1]} redis-cli -h localhost --tls --cacert ca.pem "
                 "--user app set planet earth")
        for leader in (1, 2):
            site.paste(f"kvapp client leader transfer {leader}")
            wait_until(lambda: all(site.attempt(write) == (0, "OK\n") for _ in range(3)), WAIT_S,
                       f"writes reach server {leader}")


if __name__ == "__main__":
    enter_namespaces()
    run()
