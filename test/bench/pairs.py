"""
Short pairs of redis-benchmark: this kvapp next to another binary, or next to a redis-server with
appendfsync always. The speed of a machine changes within minutes, but hardly within a pair. Prints
the medians of the pairs' ratios; above 1, this kvapp is better.
"""

import argparse
import contextlib
import glob
import os
import statistics
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import cluster as library
import redis_load


def start_kvapp(stack, binary, folder, ports, size):
    """Returns a function for the leader's port, and the processes."""
    os.mkdir(folder)
    cluster = library.Cluster(os.path.abspath(binary), folder, ports, size=size)
    stack.callback(cluster.stop)
    cluster.start()
    return (lambda: int(cluster.wait_leader().client_address.rsplit(":", 1)[1]),
            [server.process for server in cluster.servers])


def start_redis(stack, folder, ports):
    servers = redis_load.RedisServers(folder, ports)
    stack.callback(servers.stop)
    servers.start()
    return lambda: servers.ports[redis_load.ALWAYS], servers.processes[1:]


def processor_ns(processes):
    total = 0
    for process in processes:
        for path in glob.glob("/proc/%d/task/*/schedstat" % process.pid):
            with contextlib.suppress(OSError), open(path, encoding="ascii") as file:
                total += int(file.read().split()[0])
    return total


def measure(system, kind, options, pipeline):
    """Returns requests a second, and the processor time of all servers."""
    find_port, processes = system
    port = find_port()
    before = processor_ns(processes)
    rate = redis_load.measure(port, kind, options, pipeline)[0]
    return rate, processor_ns(processes) - before


def summary(ratios):
    quartiles = statistics.quantiles(ratios, n=4, method="inclusive")
    return "%.2f (%.2f–%.2f)" % (quartiles[1], quartiles[0], quartiles[2])


def compare(ours, theirs, kind, options, pipeline):
    rates, times = [], []
    for number in range(options.rounds):
        order = 1 if number % 2 == 0 else -1
        own, other = [measure(system, kind, options, pipeline)
                      for system in (ours, theirs)[::order]][::order]
        rates.append(own[0] / other[0])
        times.append(other[1] / own[1])
    print("| %s | %d | %s | %s |" % (kind.upper(), pipeline, summary(rates), summary(times)),
          flush=True)


def main():
    parser = argparse.ArgumentParser(prog="./dev bench --pairs", description=__doc__)
    parser.add_argument("--kvapp", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--pairs", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--next-to", metavar="KVAPP", help="another binary, in place of Redis")
    parser.add_argument("--servers", type=int, default=3, help="of kvapp (%(default)s)")
    parser.add_argument("--rounds", type=int, default=21, help="pairs (%(default)s)")
    parser.add_argument("--clients", type=int, default=50)
    parser.add_argument("--requests", type=int, default=30000, dest="redis_requests",
                        metavar="REQUESTS", help="in a run; four times as many in a pipeline")
    parser.add_argument("--value-size", type=int, default=100)
    parser.add_argument("--kinds", nargs="+", default=["set", "get"], choices=["set", "get"])
    parser.add_argument("--pipelines", nargs="+", type=int, default=[1, 16], metavar="N")
    options = parser.parse_args()
    if options.rounds < 2:
        parser.error("--rounds must be at least 2")
    with library.place_for_benchmarks() as (folder, ports), contextlib.ExitStack() as stack:
        ours = start_kvapp(stack, options.kvapp, folder + "/ours", ports, options.servers)
        theirs = (start_kvapp(stack, options.next_to, folder + "/theirs", ports, options.servers)
                  if options.next_to else start_redis(stack, folder, ports))
        for system in ours, theirs:
            measure(system, "set", options, 16)  # creates most of the keys
        print("| operation | pipeline | ops/s: median ratio (quartiles) | ops per processor time |"
              "\n|---|---|---|---|")
        for pipeline in options.pipelines:
            for kind in options.kinds:
                compare(ours, theirs, kind, options, pipeline)


if __name__ == "__main__":
    main()
