"""
Compares the CPU time of one kvapp server with that of one Valkey or Redis with appendfsync always,
across all data types. With --regressions, it compares with an earlier kvapp, and fails if a row has
become a quarter slower.

Both servers get the same pipelined requests in short alternating runs. A run costs the CPU time of
all threads and child processes until the server is idle again, so deferred work counts, and a busy
machine matters little. Figures are medians. Seeds differ by about 20%.
"""

import argparse
import contextlib
import itertools
import os
import shutil
import ssl
import statistics
import subprocess
import sys
from typing import NamedTuple

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path[1:1] = [os.path.join(TESTS, "lib"), os.path.join(TESTS, "compat")]

import cluster as library
import released
from certificates import Authority
from drivers import CONNECTIONS, Connection, Run, Server
from resp import encode
from rows import JSON_ROWS, ROWS, Row
from tap import wait_until
from templates import SCRIPTS, Inputs

# Advance it after a gain, so that the gain is protected, and after a slowdown that is intended.
BASELINE = "f0c1801e4"
RELEASE_BUILD = ("-Dbuildtype=release", "-Db_ndebug=if-release")
SLOWDOWN_MAX = 1.25
# A slow row is measured again with so many times the rounds, since some row is often unlucky.
RECHECKS = (3, 6)


class Result(NamedTuple):
    ratio: float
    our_us: float
    their_us: float


class Servers:
    """Starts servers that accept TLS and plaintext."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.folder, self.ports = stack.enter_context(library.place_for_benchmarks())
        authority = Authority(self.folder)
        self.certificate = authority.sign("server")
        self.authority = authority.path
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.tls.load_verify_locations(authority.path)
        # Otherwise the machine's OpenSSL configuration decides the cost of a handshake.
        self.tls.set_ecdh_curve("prime256v1")

    def kvapp(self, binary: str, name: str) -> Server:
        folder = os.path.join(self.folder, name)
        os.mkdir(folder)
        cluster = library.Cluster(os.path.abspath(binary), folder, self.ports, size=1, arguments=[
            "--tls", "allow", "--tls-cert", self.certificate, "--tls-ca", self.authority])
        self.stack.callback(cluster.stop)
        cluster.start()
        server = cluster.wait_leader()
        return Server(server.process.pid, server.client_address, server.client_address, self.tls)

    def peer(self, binary: str, module: str | None) -> Server:
        port, tls_port = self.ports.take(), self.ports.take()
        process = self.stack.enter_context(subprocess.Popen(
            [binary, "--bind", library.HOST, "--port", str(port), "--tls-port", str(tls_port),
             "--tls-auth-clients", "no", "--tls-cert-file", self.certificate,
             "--tls-key-file", self.certificate, "--dir", self.folder, "--save", "",
             "--appendonly", "yes", "--appendfsync", "always",
             *(["--loadmodule", os.path.abspath(module)] if module else [])],
            stdout=subprocess.DEVNULL, start_new_session=True, preexec_fn=library.die_with_parent))
        self.stack.callback(process.kill)
        wait_until(lambda: not self.ports.is_free(tls_port), 30, f"{binary} accepts TLS")
        return Server(process.pid, f"{library.HOST}:{port}", f"{library.HOST}:{tls_port}", self.tls)


def measure(row: Row, run: Run, requests: list[bytes]) -> tuple[float, int]:
    """Returns the CPU microseconds per request, and the size of the replies."""
    before = run.server.cpu_seconds_when_idle()
    size = row.drive(run, requests)
    return (run.server.cpu_seconds_when_idle() - before) / len(requests) * 1e6, size


def compare(row: Row, servers: list[Server], seed: int, rounds: int) -> Result:
    """An extra first round warms up."""
    inputs = Inputs(f"{seed} {row.name}")
    data = [inputs.requests(template, count) for count, template in row.data]
    subscriptions = inputs.requests(row.subscribe[1], row.subscribe[0])
    runs = [Run(server, row.tls, [Connection(server, row.tls) for _ in range(CONNECTIONS)],
                [Connection(server).send([request]) for request in subscriptions])
            for server in servers]
    for subscriber in runs[0].subscribers + runs[1].subscribers:
        subscriber.receive()
    pairs = []
    for number in range(rounds + 1):
        for run in runs if number == 0 or row.reload else ():
            run.clients[0].send([encode("FLUSHALL", "SYNC"), *itertools.chain(*data)]).receive()
        requests = inputs.requests(row.template, row.count)
        order = 1 if number % 2 else -1
        (ours, our_size), (theirs, their_size) = [measure(row, run, requests)
                                                  for run in runs[::order]][::order]
        if abs(our_size - their_size) > 0.25 * their_size + 10000:
            sys.exit(f"{row.name}: the replies have {our_size} and {their_size} bytes")
        pairs.append((ours / theirs, ours, theirs))
    for run in runs:
        run.close()
    return Result(*map(statistics.median, zip(*pairs[1:])))


def report(results: dict[str, Result]) -> None:
    print(f"\n{'row':26} {'ratio':>6} {'kvapp, µs':>10} {'other, µs':>10}")
    for name, result in sorted(results.items(), key=lambda item: item[1], reverse=True):
        print(f"{name:26} {result.ratio:6.2f} {result.our_us:10.2f} {result.their_us:10.2f}")
    ratios = [result.ratio for result in results.values()]
    print(f"geometric mean {statistics.geometric_mean(ratios):.2f}; "
          f"{sum(ratio > 1 for ratio in ratios)} of {len(ratios)} rows are above 1")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench --commands", description=__doc__)
    parser.add_argument("--kvapp", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--commands", nargs="*", default=[], metavar="WORD",
                        help="only the rows whose name contains one of the words")
    parser.add_argument("--peer", default=shutil.which("valkey-server") or "redis-server",
                        help="the path of valkey-server or redis-server (default: %(default)s)")
    parser.add_argument("--json-module", metavar="FILE",
                        help="the peer loads it, and JSON commands are measured too")
    parser.add_argument("--regressions", nargs="?", const="", metavar="KVAPP",
                        help=f"compare with this binary (default: a build of {BASELINE})")
    parser.add_argument("--seed", type=int, default=1, help="of sizes and contents (default: 1)")
    parser.add_argument("--rounds", type=int, default=5, help="(default: 5)")
    options = parser.parse_args()
    rows = ROWS + (JSON_ROWS if options.json_module or options.regressions is not None else [])
    options.rows = [row for row in rows
                    if any(word in row.name for word in options.commands or [""])]
    if not options.rows or options.rounds < 1:
        parser.error("nothing to measure. The rows are: " + " ".join(row.name for row in rows))
    if options.regressions is None and shutil.which(options.peer) is None:
        parser.error(f"cannot run {options.peer}; pass the path of valkey-server with --peer")
    return options


def main() -> None:
    options = parse()
    is_check = options.regressions is not None
    if options.regressions == "":
        print(f"building {BASELINE}", flush=True)
        options.regressions = released.build(
            BASELINE, os.path.join(released.ROOT, "build-baseline"), RELEASE_BUILD)
    results = {}
    with contextlib.ExitStack() as stack:
        start = Servers(stack)
        other = (start.kvapp(options.regressions, "old") if is_check
                 else start.peer(options.peer, options.json_module))
        servers = [start.kvapp(options.kvapp, "ours"), other]
        for server in servers:
            Connection(server).send(encode("SCRIPT", "LOAD", text)
                                    for text in SCRIPTS.values()).receive()
        for number, row in enumerate(options.rows, 1):
            for factor in (1, *RECHECKS) if is_check else (1,):
                results[row.name] = compare(row, servers, options.seed, factor * options.rounds)
                if results[row.name].ratio <= SLOWDOWN_MAX:
                    break
            print(f"{number} of {len(options.rows)}: {row.name} {results[row.name].ratio:.2f}",
                  flush=True)
    report(results)
    if is_check and (slow := [name for name, one in results.items() if one.ratio > SLOWDOWN_MAX]):
        sys.exit(f"more than a quarter slower than {options.regressions}: {', '.join(slow)}")


if __name__ == "__main__":
    main()
