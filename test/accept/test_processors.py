"""
One x86-64 server and two ARM64 servers, which qemu emulates, are one cluster. They get the writes
of the random comparison with redis-server. After each thousand, their digests must be equal.
"""
# packages: qemu-user

import os
import random
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, path) for path in ("test/lib", "test/redis")]

import random_requests
import resp
from tap import case, expect, run

PROGRAM = os.path.join(ROOT, "build-static", "kvapp-aarch64")
ROUNDS, WRITES, IN_FLIGHT = 20, 1000, 50
# These would leave nothing to compare, or are about the servers.
LEFT_OUT = (b"flushall", b"flushdb", b"swapdb", b"acl", b"config", b"function", b"wait", b"migrate")
# INCRBYFLOAT and HINCRBYFLOAT with numbers near the limits of a precision, and points.
FLOATS = [b"0.1", b"-1e-17", b"9007199254740993.3", b"1e19", b"3.14159265358979323846", b"-1e19",
          b"0x1.921fb54442d18469p1", b"1.00000000000000000001", b"1e-19", b"7e30"]


def emulator(env):
    """Returns a program that runs the one for ARM64."""
    done = subprocess.run([os.path.join(ROOT, "dev"), "static", "aarch64"], check=False,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    expect(done.returncode == 0, "./dev static aarch64 works:", done.stdout.decode()[-1000:])
    path = os.path.join(env.folder, "kvapp-aarch64")
    with open(path, "w", encoding="utf-8") as file:
        file.write("#!/bin/sh\nexec qemu-aarch64 %s \"$@\"\n" % PROGRAM)
    os.chmod(path, 0o755)
    return path


class Writes:
    """Random requests that write."""

    def __init__(self, address):
        self.make = random_requests.Generator(random.Random(random.getrandbits(32)))
        self.names = {info[0] for info in resp.ask(address, "COMMAND") if b"write" in info[2]}

    def next(self):
        if random.random() < 0.1:
            return random.choice([
                [b"INCRBYFLOAT", b"float%d" % random.randrange(20), random.choice(FLOATS)],
                [b"HINCRBYFLOAT", b"floats", b"%d" % random.randrange(20), random.choice(FLOATS)]])
        while True:
            words = self.make.request()
            name = words[0].lower()
            if name in self.names and name not in LEFT_OUT:
                return words


@case(timeout=900)
def both_kinds_of_processors_store_the_same(env):
    program = emulator(env)
    cluster = env.cluster(start=False, arguments=["--election-timeout-min", "2000",
                                                  "--election-timeout-max", "4000"])
    for server in cluster.servers[1:]:
        server.binary = program
    cluster.start(wait=False)
    cluster.wait_settled(60)
    writes, succeeded = Writes(cluster.servers[0].client_address), 0
    for number in range(ROUNDS):
        server = cluster.servers[number % 3]
        with resp.Connection(server.client_address, 60) as connection:
            for _ in range(WRITES // IN_FLIGHT):
                replies = connection.pipeline([writes.next() for _ in range(IN_FLIGHT)])
                succeeded += sum(not isinstance(reply, resp.Error) for reply in replies)
        cluster.wait_equal(60)
    print("# %d writes succeeded" % succeeded)
    expect(succeeded > ROUNDS * WRITES // 4, "many writes succeed:", succeeded)


if __name__ == "__main__":
    run()
