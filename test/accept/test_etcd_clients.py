"""
etcd's client libraries, each at a follower. Every program in etcd/clients writes a key, swaps its
value twice, puts a second key with a short lease, lists both, and watches all that from the start.
It then does the same in a cluster with a witness, while each server is down in turn.
"""
# packages: python3-etcd3 python3-etcd3gw node java maven protobuf-compiler
# packages: libprotobuf-dev

import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../etcd", "etcd")]

import libraries
import npm
import programs
from cluster import Environment, Server
from libraries import DEBIAN_PYTHON
from tap import case, expect, expect_equal, run

import etcd

CLIENTS = os.path.join(HERE, "etcd", "clients")


def run_program(words: list[str], servers: list[Server], environment: dict[str, str]) -> None:
    urls = ["http://" + etcd.address(server) for server in servers]
    done = subprocess.run(words + urls, capture_output=True,
                          text=True, timeout=120, check=False, env=dict(os.environ, **environment))
    expect(done.returncode == 0, "the program fails:", done.stdout, done.stderr[-2000:])
    expect_equal(done.stdout.lower().splitlines(),
                 ["swapped true false", "listed 2 4", "watched 1 2 4 gone"], "what it prints")


def check(env: Environment, words: list[str], skips_witness: bool = False,
          **environment: str) -> None:
    """Each program gets both data members, with the leader last. A library that skips a witness
    gets that too, as its first endpoint."""
    run_program(words, etcd.cluster(env).followers()[:1], environment)
    cluster = etcd.cluster(env, witness=True)
    for server in cluster.servers:
        server.kill()
        leader = cluster.wait_leader()
        servers = [cluster.server(3), cluster.server(3 - leader.id), leader]
        run_program(words, servers if skips_witness else servers[1:], environment)
        server.start()
        cluster.wait_equal()


@case(timeout=300)
def go_client_works(env):
    check(env, libraries.golang(env, programs.source("clients/main.go"),
                                "go.etcd.io/etcd/client/v3@" + programs.ETCD), skips_witness=True)


@case(timeout=120)
def python_etcd3_works(env):
    check(env, [DEBIAN_PYTHON, os.path.join(CLIENTS, "grpc_client.py")])


@case(timeout=120)
def python_etcd3gw_works_through_the_gateway(env):
    check(env, [DEBIAN_PYTHON, os.path.join(CLIENTS, "gateway_client.py")])


@case(timeout=120)
def node_etcd3_works(env):
    folder = os.path.join(CLIENTS, "node")
    check(env, ["node", os.path.join(folder, "client.js")], skips_witness=True,
          NODE_PATH=npm.packages(env, folder))


@case(timeout=300)
def jetcd_works(env):
    check(env, libraries.java(env, programs.source("clients/Main.java"),
                              "io.etcd:jetcd-core:0.8.6"), skips_witness=True)


@case(timeout=600)
def rust_etcd_client_works(env):
    check(env, libraries.rust(env, programs.source("clients/main.rs"), [
        'etcd-client = "0.21"', 'tokio = { version = "1", features = ["rt", "macros"] }']))


run()
