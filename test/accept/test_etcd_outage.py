"""
etcd's Go client through an outage of all servers: a plain watch, a session with a lock and the gRPC
resolver must continue. etcd/outage/main.go runs once without a login, and once with etcd's auth.
"""

import contextlib
import os
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../etcd", "etcd")]

import libraries
import programs
from cluster import Cluster, Environment, die_with_parent
from tap import case, expect_equal, run

import etcd

OUTAGE_S = 30
PASSWORD = "secret"
EXPECTED = ["holds the lock: true", "watched: earth", "resolved the new endpoint",
            "passed the lock on", "sessions live: true"]


def enable_auth(cluster: Cluster) -> None:
    for path, request in (("user/add", {"name": "root", "password": PASSWORD}),
                          ("role/add", {"name": "root"}),
                          ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
        etcd.post(cluster.servers[0], "auth/" + path, request)
    cluster.wait_equal()


def check(env: Environment, head_start_s: int) -> None:
    """The first server of each cluster returns `head_start_s` before the others."""
    program = libraries.golang(env, programs.source("outage/main.go"),
                               "go.etcd.io/etcd/client/v3@" + programs.ETCD)
    clusters = [etcd.cluster(env), etcd.cluster(env)]
    enable_auth(clusters[1])
    with contextlib.ExitStack() as stack:
        clients = []
        for cluster, login in zip(clusters, ([], [PASSWORD])):
            endpoints = ",".join(etcd.address(server) for server in cluster.servers)
            client = stack.enter_context(subprocess.Popen(
                program + [endpoints] + login, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                stderr=subprocess.PIPE, text=True, preexec_fn=die_with_parent))
            stack.callback(client.kill)
            expect_equal(client.stdout.readline(), "ready\n", "the first line")
            clients.append(client)
        for server in env.servers:
            server.kill()
        time.sleep(OUTAGE_S)
        for cluster in clusters:
            cluster.servers[0].start()
        time.sleep(head_start_s)
        for cluster in clusters:
            for server in cluster.servers[1:]:
                server.start()
        for cluster, client in zip(clusters, clients):
            cluster.wait_leader()
            output, errors = client.communicate("continue\n", timeout=120)
            expect_equal(output.splitlines(), EXPECTED, "the output, with %s" % errors[-2000:])


@case(timeout=600)
def go_client_continues_after_all_servers_were_down(env: Environment) -> None:
    check(env, head_start_s=0)


@case(timeout=600)
def go_client_continues_when_one_server_returns_before_the_others(env: Environment) -> None:
    check(env, head_start_s=10)


run()
