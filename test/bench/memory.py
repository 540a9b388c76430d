"""
What a key takes of a server's memory besides its own bytes and those of its value: one server of
kvapp next to redis-server, by the resident memory of the process. Keys have 15 bytes and come in
random order. Each is written once; then those with values of 100 bytes are overwritten twice, in
random order, with 50 to 150 bytes. kvapp takes its snapshots as usual, and both systems take one
before each measurement.
"""

import argparse
import os
import random
import re
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import cluster as library
import redis_load
import resp

KEY_SIZE = 15
REQUESTS = 2000  # that are sent at once


def write_all(address, keys, sizes):
    """Writes each key once, in random order, with a value of one of these sizes."""
    order = list(range(keys))
    random.shuffle(order)
    with resp.Connection(address, timeout=60) as connection:
        for first in range(0, keys, REQUESTS):
            some = order[first:first + REQUESTS]
            connection.send(b"".join(
                resp.encode("SET", "key:%011d" % number, b"x" * random.choice(sizes))
                for number in some))
            for _ in some:
                connection.receive_raw()
        connection.ask("SAVE")


def resident(process):
    with open("/proc/%d/status" % process.pid, encoding="ascii") as file:
        return 1024 * int(re.search(r"VmRSS:\s+(\d+)", file.read()).group(1))


def measure(process, address, keys, size):
    """Returns the bytes for each key of a new server: written once, and after the overwrites."""
    empty = resident(process)
    found = []
    for sizes in [[size]] + ([range(50, 151)] * 2 if size == 100 else []):
        write_all(address, keys, sizes)
        time.sleep(8)  # kvapp gives memory back once the writes have ended.
        found.append((resident(process) - empty) / keys - KEY_SIZE - size)
    return found[0], found[-1]


def measure_kvapp(options, folder, ports, size):
    os.mkdir(folder)
    cluster = library.Cluster(options.kvapp, folder, ports, size=1)
    try:
        cluster.start()
        server = cluster.wait_leader()
        return measure(server.process, server.client_address, options.keys, size)
    finally:
        cluster.stop()


def measure_redis(options, folder, ports, size):
    servers = redis_load.RedisServers(folder, ports)
    try:
        servers.start()
        address = "127.0.0.1:%d" % servers.ports[redis_load.MEMORY]
        return measure(servers.processes[0], address, options.keys, size)
    finally:
        servers.stop()


def main():
    parser = argparse.ArgumentParser(prog="./dev bench --memory", description=__doc__)
    parser.add_argument("--kvapp", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--memory", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--keys", type=int, default=2000000)
    options = parser.parse_args()
    options.kvapp = os.path.abspath(options.kvapp)
    print("bytes for each of %d keys, besides key and value" % options.keys, flush=True)
    with library.place_for_benchmarks() as (folder, ports):
        for name, system in ("kvapp", measure_kvapp), ("redis-server", measure_redis):
            for size in 8, 100:
                once, later = system(options, os.path.join(folder, "%s-%d" % (name, size)), ports,
                                     size)
                text = "%-12s values of %3d bytes: %.0f" % (name, size, once)
                if size == 100:
                    text += ", after two random overwrites %.0f" % later
                print(text, flush=True)


if __name__ == "__main__":
    main()
