"""
What network threads take off the main thread of a server: processor time for each request of
redis-benchmark, without and with threads, without and with TLS. The main thread limits a server
that has enough cores, and its time can be measured on a machine that has not.
"""

import argparse
import os
import statistics
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import cluster as library
from certificates import Authority


def seconds(server):
    """The processor time of the main thread, and that of all threads."""
    with open("/proc/%d/schedstat" % server.process.pid, encoding="ascii") as file:
        return int(file.read().split()[0]) / 1e9, server.cpu_seconds()


def measure(server, kind, words, requests):
    """Microseconds of the main thread and of all threads for each request."""
    before = seconds(server)
    subprocess.run(["redis-benchmark", "-p", server.client_address.split(":")[1], "-t", kind,
                    "-n", str(requests), "-d", "100", "-r", "100000", "-q"] + words,
                   stdout=subprocess.DEVNULL, check=True)
    return [(after - earlier) * 1e6 / requests for earlier, after in zip(before, seconds(server))]


def compare(options, leaders, authority):
    print("| operation | TLS | network threads | main thread, µs | all threads, µs | "
          "requests/s that one core allows |\n|---|---|---|---|---|---|")
    for kind in "set", "get":
        for tls in [], ["--tls", "--cacert", authority.path]:
            words = ["-c", str(options.clients), "-P", str(options.pipeline)] + tls
            rounds = [[measure(leader, kind, words, options.requests) for leader in leaders]
                      for _ in range(options.rounds)]
            for threads, found in zip((0, options.network_threads), zip(*rounds)):
                own, total = (statistics.median(column) for column in zip(*found))
                print("| %s | %s | %d | %.2f | %.2f | %s |" % (
                    kind.upper(), "yes" if tls else "no", threads, own, total,
                    format(int(round(1e6 / own, -3)), ",")), flush=True)


def main():
    parser = argparse.ArgumentParser(prog="./dev bench --threads", description=__doc__)
    parser.add_argument("--kvapp", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--threads", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--network-threads", type=int, default=2)
    parser.add_argument("--servers", type=int, default=1, help="of which the leader is measured")
    parser.add_argument("--io", default="auto", choices=["auto", "uring", "portable"])
    parser.add_argument("--clients", type=int, default=50)
    parser.add_argument("--pipeline", type=int, default=1)
    parser.add_argument("--requests", type=int, default=100000, help="in each round")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    with library.place_for_benchmarks() as (folder, ports):
        authority = Authority(folder)
        arguments = ["--io", options.io, "--tls", "allow", "--tls-cert", authority.sign("server"),
                     "--tls-ca", authority.path] + library.ELECTIONS
        clusters = []
        try:
            for threads in 0, options.network_threads:
                place = os.path.join(folder, str(len(clusters)))
                os.mkdir(place)
                clusters.append(library.Cluster(
                    os.path.abspath(options.kvapp), place, ports, options.servers,
                    arguments=arguments + ["--network-threads", str(threads)]))
                clusters[-1].start()
            compare(options, [cluster.wait_leader() for cluster in clusters], authority)
        finally:
            for cluster in clusters:
                cluster.stop()


main()
