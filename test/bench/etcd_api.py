"""
Three kvapp servers and three etcd members in turns, through etcd's Go client: requests per second,
the servers' CPU time per request, and their memory for a million keys. Both sync to the disk.
"""

import argparse
import os
import statistics
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", "lib"), os.path.join(HERE, "..", "accept", "etcd")]

import libraries
import programs  # pylint: disable=import-error
import real_etcd
from cluster import Environment, cpu_seconds_of, resident_kib_of
from tap import Skip

WORKERS, REQUESTS, ROUNDS = 64, 30000, 5
KEYS = 1000000


class Store:
    def __init__(self, program, ports, processes):
        self.words = program + [",".join("127.0.0.1:%d" % port for port in ports)]
        self.processes = processes

    def load(self, kind, requests):
        """Returns requests a second, and microseconds of the servers for each."""
        before = sum(map(cpu_seconds_of, self.processes))
        printed = subprocess.check_output(self.words + [kind, str(WORKERS), str(requests)])
        count, seconds = map(float, printed.split())
        return count / seconds, (sum(map(cpu_seconds_of, self.processes)) - before) * 1e6 / count

    def memory_mib(self):
        return statistics.median(map(resident_kib_of, self.processes)) / 1024


def compare(env, measure):
    program = libraries.golang(env, programs.source("load.go"),
                               "go.etcd.io/etcd/client/v3@" + programs.ETCD)
    servers = env.cluster().servers
    ours = Store(program, [int(server.client_address.split(":")[1]) for server in servers],
                 [server.process for server in servers])
    other = real_etcd.Etcd(env.folder, env.ports, programs.newest(env, "server"))
    try:
        other.start()
        measure(ours, Store(program, other.clients, other.processes))
    finally:
        other.stop()


def print_speed(ours: Store, theirs: Store) -> None:
    for kind in ("put", "range", "txn"):
        rounds = [ours.load(kind, REQUESTS) + theirs.load(kind, REQUESTS) for _ in range(ROUNDS)]
        rate = statistics.median(one[0] / one[2] for one in rounds)
        time = statistics.median(one[1] / one[3] for one in rounds)
        print("%s: kvapp %.0f per second at %.1f us, etcd %.0f at %.1f us: ratios %.2f and %.2f"
              % (kind, *map(statistics.median, zip(*rounds)), rate, time), flush=True)


def print_memory(ours: Store, theirs: Store) -> None:
    for store in (ours, theirs):
        store.load("fill", KEYS)
    print("memory: kvapp %.0f MiB per server, etcd %.0f MiB: ratio %.2f"
          % (ours.memory_mib(), theirs.memory_mib(), ours.memory_mib() / theirs.memory_mib()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kvapp", required=True)
    parser.add_argument("--etcd-api", action="store_true", help="selects this benchmark in ./dev")
    parser.add_argument("--io", default="portable", choices=["uring", "portable"])
    parser.set_defaults(release=None, keep=False)
    options = parser.parse_args()
    for measure in print_speed, print_memory:
        env = Environment(options)
        try:
            compare(env, measure)
        except Skip as reason:
            sys.exit("etcd_api.py: %s" % reason)
        finally:
            complaints = env.clean_up()
            env.forget()
        if complaints:
            sys.exit("\n".join(complaints))


if __name__ == "__main__":
    main()
