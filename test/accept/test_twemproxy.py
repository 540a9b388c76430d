"""twemproxy shards keys over two clusters, with the configuration of docs/SCALING.md."""
# packages: nutcracker

import os
import re
import shutil
import socket
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

import resp
from cluster import HOST, Environment, die_with_parent
from manual import program_of
from tap import case, expect, expect_equal, run, wait_until

NUTCRACKER = shutil.which("nutcracker") or "/usr/sbin/nutcracker"


def start_proxy(env: Environment, port: int, shards: list[str]) -> subprocess.Popen:
    """Runs the documented configuration with the addresses of this test."""
    text = program_of("SCALING.md", "Spreading a cache with twemproxy")
    addresses = ["%s:%d" % (HOST, port), *shards]
    text = re.sub(r"127\.[\d.]+:\d+", lambda _: addresses.pop(0), text)
    expect_equal(addresses, [], "addresses that the configuration has no place for")
    path = os.path.join(env.folder, "nutcracker.yml")
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    return subprocess.Popen(
        [NUTCRACKER, "-c", path, "-o", os.path.join(env.folder, "nutcracker.log"),
         "-p", os.path.join(env.folder, "nutcracker.pid"), "-a", HOST, "-s", str(env.ports.take())],
        stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)


def accepts_connections(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


@case(timeout=60)
def keys_are_sharded_and_survive_a_failover(env: Environment) -> None:
    clusters = [env.cluster(), env.cluster()]
    shards = [cluster.followers()[0].client_address for cluster in clusters]
    port = env.ports.take()
    proxy = start_proxy(env, port, shards)
    try:
        wait_until(lambda: accepts_connections(port), 10, "twemproxy listens")
        keys = [b"%d:key" % number for number in range(200)]
        with resp.Connection("%s:%d" % (HOST, port)) as client:
            replies = client.pipeline([("SET", key, key) for key in keys])
            expect_equal(set(replies), {b"OK"}, "replies to SET")
            sizes = [resp.ask(shard, "DBSIZE") for shard in shards]
            expect(all(sizes) and sum(sizes) == len(keys), "each key is in one shard:", sizes)

            for cluster in clusters:
                cluster.wait_leader().kill()
            expect_equal(client.ask("MGET", *keys), keys, "values after the failover")
            expect_equal(client.ask("DEL", *keys), len(keys), "deleted keys")
    finally:
        proxy.terminate()
        proxy.wait(10)


if __name__ == "__main__":
    run()
