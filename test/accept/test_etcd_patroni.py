"""
Two PostgreSQL servers under Patroni, which uses etcd's JSON gateway. The death of kvapp's leader
must not change the primary, and the death of the primary must. They can also move in from etcd.
"""
# packages: patroni postgresql etcd-client

import glob
import json
import os
import pwd
import subprocess
import sys
import time
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../etcd", "etcd")]

import programs
from tap import case, expect, expect_equal, run, wait_until

import etcd

PROGRAMS = max(glob.glob("/usr/lib/postgresql/*/bin"), default="")
OWNER = pwd.getpwnam("postgres").pw_uid if os.geteuid() == 0 else None  # It refuses root.
TTL_S = 20


class Database:
    def __init__(self, env, hosts, name):
        self.name, self.port, self.api = name, env.ports.take(), "127.0.0.1:%d" % env.ports.take()
        self.folder = os.path.join(env.folder, name)
        self.config = os.path.join(self.folder, "patroni.yml")
        address = "127.0.0.1:%d" % self.port
        os.mkdir(self.folder)
        self.settings = {
            "scope": "shop", "name": name,
            "restapi": {"listen": self.api, "connect_address": self.api},
            "bootstrap": {"dcs": {"ttl": TTL_S, "loop_wait": 2, "retry_timeout": 5}},
            "postgresql": {
                "listen": address, "connect_address": address, "bin_dir": PROGRAMS,
                "data_dir": self.folder + "/data", "pgpass": self.folder + "/pgpass",
                "parameters": {"unix_socket_directories": self.folder, "fsync": "off"},
                "pg_hba": ["host all,replication all 127.0.0.1/32 trust"],
                "authentication": {"superuser": {"username": "postgres"},
                                   "replication": {"username": "copy", "password": "copy"}}},
        }
        if OWNER is not None:
            os.chmod(env.folder, 0o755)
            os.chown(self.folder, OWNER, -1)
        self.start(hosts)

    def start(self, hosts):
        with open(self.config, "w", encoding="utf-8") as file:
            json.dump({**self.settings, "etcd3": {"hosts": hosts}}, file)
        with open(self.folder + ".log", "ab") as log:
            self.process = subprocess.Popen(["patroni", self.config], user=OWNER, cwd=self.folder,
                                            stdout=log, stderr=log)

    def restart(self, hosts):
        self.process.terminate()
        self.process.wait()
        self.start(hosts)

    def control(self, *words):
        return subprocess.check_output(["patronictl", "-c", self.config, *words], text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def kill(self):
        self.process.kill()
        self.process.wait()
        subprocess.run([PROGRAMS + "/pg_ctl", "stop", "-m", "immediate", "-D", "data"], user=OWNER,
                       cwd=self.folder, capture_output=True, check=False)

    def is_a(self, role):
        time.sleep(0.2)
        try:
            with urllib.request.urlopen("http://%s/%s" % (self.api, role), timeout=10):
                return True
        except OSError:
            return False

    def sql(self, text):
        return subprocess.run([PROGRAMS + "/psql", "-qtA", "-h", "127.0.0.1", "-p", str(self.port),
                               "-U", "postgres", "-c", text], capture_output=True, text=True,
                              check=False).stdout.strip()


def hosts_of(cluster):
    return [etcd.address(server) for server in cluster.servers]


@case(timeout=200)
def the_primary_changes_when_it_should_and_only_then(env):
    cluster = etcd.cluster(env)
    with Database(env, hosts_of(cluster), "first") as first:
        wait_until(lambda: first.is_a("primary"), 90, "the first one is the primary")
        with Database(env, hosts_of(cluster), "second") as second:
            first.sql("create table orders as select 1 as number")
            wait_until(lambda: second.is_a("replica"), 90, "the second one is a replica")
            first.control("switchover", "--candidate", "second", "--force")
            wait_until(lambda: second.is_a("primary") and first.is_a("replica"), 90,
                       "they have changed places")
            cluster.wait_leader().kill()
            end = time.monotonic() + 1.5 * TTL_S
            while time.monotonic() < end:
                expect_equal(second.is_a("primary"), True, "whether the primary has stayed")
            second.sql("insert into orders values (2)")
            wait_until(lambda: first.sql("select sum(number) from orders") == "3", 30,
                       "the row is copied")
        wait_until(lambda: first.is_a("primary"), 90, "the first one has taken over")
        expect_equal(first.sql("select sum(number) from orders"), "3", "the rows")


@case(timeout=200)
def a_cluster_moves_in_from_etcd_while_its_primary_runs(env):
    """The steps of docs/ETCD.md."""
    hosts = hosts_of(etcd.cluster(env))
    with programs.running_etcd(env) as old, Database(env, [old], "first") as first:
        wait_until(lambda: first.is_a("primary"), 90, "the first one is the primary")
        with Database(env, [old], "second") as second:
            wait_until(lambda: second.is_a("replica"), 90, "the second one is a replica")
            first.control("edit-config", "--force", "--set", "ttl=25")
            started = first.sql("select pg_postmaster_start_time()")
            first.control("pause", "--wait")
            first.restart(hosts)
            wait_until(lambda: first.is_a("primary"), 90, "the primary has its key again")
            second.restart(hosts)
            wait_until(lambda: second.is_a("replica"), 90, "the replica is back")
            wait_until(lambda: "Maintenance mode: on" in first.control("list"), 90,
                       "the primary has stored its settings")
            first.control("resume", "--wait")
            expect_equal(first.sql("select pg_postmaster_start_time()"), started, "its start")
            expect("ttl: 25" in second.control("show-config"), "the settings are lost")
            first.control("switchover", "--candidate", "second", "--force")
            wait_until(lambda: second.is_a("primary") and first.is_a("replica"), 90,
                       "they have changed places")


run()
