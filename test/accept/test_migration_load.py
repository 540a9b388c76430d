"""
kvapp migrate under load: Sidekiq works through a cut-over, and the cluster keeps up with a busy
source. $KVAPP_TEST_MB is the size of the data for the cut-over; the full test has 1000.
"""
# packages: redis-tools ruby-sidekiq

import contextlib
import os
import select
import signal
import socket
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))

import resp
from cluster import HOST, Environment
from migrating import PATIENCE_S, Migrate, Redis, wait_committed
from queue_program import Program
from tap import case, expect, expect_equal, run, wait_until

MB = int(os.environ.get("KVAPP_TEST_MB", "100"))
VALUE_SIZE = 5000
KEYS = MB * 1000 * 1000 // VALUE_SIZE
SESSIONS = [f"session:{number}" for number in range(1000)]
SESSION_MS = 3000
SETS = 600_000


class Name(threading.Thread):
    """Acts like a DNS name: a connection stays with the server that the name had when it began."""

    def __init__(self, env: Environment, target: str) -> None:
        super().__init__(daemon=True)
        self.target, self.changing = target, threading.Lock()
        self.listener = socket.create_server((HOST, env.ports.take()))
        self.address = "%s:%d" % self.listener.getsockname()
        self.start()

    def run(self) -> None:
        while True:
            threading.Thread(target=self.forward, args=self.listener.accept()[:1],
                             daemon=True).start()

    def forward(self, client: socket.socket) -> None:
        with self.changing:
            host, port = self.target.split(":")
        with (contextlib.suppress(OSError), client,
              socket.create_connection((host, int(port))) as server):
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                ready = select.select([client, server], [], [])[0][0]
                data = ready.recv(65536)
                if not data:
                    return
                (server if ready is client else client).sendall(data)


class Visitors(threading.Thread):
    """Renews the sessions in turn, counts the visits, and reconnects after an error."""

    def __init__(self, env: Environment, address: str) -> None:
        super().__init__(daemon=True)
        self.address, self.stops = address, False
        self.visits, self.lost, self.longest_gap_s = 0, 0, 0.0
        env.load.append(self)
        self.start()

    def run(self) -> None:
        last = time.monotonic()
        while not self.stops:
            with resp.Connection(self.address, timeout=PATIENCE_S) as connection:
                while not self.stops and self.visit(connection):
                    self.longest_gap_s = max(self.longest_gap_s, time.monotonic() - last)
                    last = time.monotonic()
                    time.sleep(0.005)

    def visit(self, connection: resp.Connection) -> bool:
        renewals = [("PEXPIRE", key, SESSION_MS) for key in SESSIONS[self.visits % 50::50]]
        reply = connection.pipeline([("MULTI",), ("INCR", "visits"), *renewals, ("EXEC",)])[-1]
        if isinstance(reply, resp.Error):
            return False
        self.visits += 1
        self.lost += reply.count(0)
        return True

    def stop_quietly(self) -> None:
        self.stops = True
        self.join()


@case(timeout=120 + MB // 5)
def sidekiq_works_through_a_cut_over(env: Environment) -> None:
    cluster, redis = env.cluster(), Redis(env)
    for first in range(0, KEYS, 1000):
        redis.send(*[("SET", first + number, os.urandom(VALUE_SIZE)) for number in range(1000)])
    name = Name(env, redis.address)
    environment = dict(os.environ, REDIS_URL=f"redis://{name.address}/0")
    producer = Program(env, ["ruby", "sidekiq_jobs.rb"], environment)
    worker = Program(env, ["sidekiq", "-r", "./sidekiq_jobs.rb", "-c", "2"], environment)
    added, done = producer.numbers["added"], worker.numbers["done"]
    wait_until(lambda: done, PATIENCE_S, "the first job")
    redis.send(*[("SET", key, "user", "PX", SESSION_MS) for key in SESSIONS])
    visitors = Visitors(env, name.address)

    begun = time.monotonic()
    migrate = Migrate(env, cluster, redis.url).wait_for("starting a full sync")
    migrate.process.send_signal(signal.SIGSTOP)
    time.sleep(SESSION_MS / 1000)  # The sessions in the RDB file expire before they are loaded.
    migrate.process.send_signal(signal.SIGCONT)
    wait_until(lambda: "caught up" in migrate.output() or migrate.process.poll() is not None,
               PATIENCE_S + MB / 5, "the copy")
    copy_s, visitors.longest_gap_s = time.monotonic() - begun, 0
    with name.changing:
        Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, "--roll-back is possible")
        name.target = cluster.wait_leader().client_address
    migrate.expect_exit(0)
    goal = len(added) + SESSION_MS // 10  # by then, a session that is not renewed has expired
    wait_until(lambda: len(added) > goal or producer.process.poll(), PATIENCE_S, "more jobs")
    expect(producer.process.poll() is None, "the producer has failed", list(producer.others))
    producer.process.stdin.close()
    producer.reader.join()
    expect(visitors.is_alive(), "the visitors have failed")
    visitors.stop_quietly()

    expect_equal(resp.ask(name.target, "EXISTS", *SESSIONS), len(SESSIONS), "sessions")
    expect_equal(visitors.lost, 0, "renewals that found no session")
    expect_equal(int(resp.ask(name.target, "GET", "visits")), visitors.visits, "visits")
    expect(resp.ask(name.target, "DBSIZE") > KEYS, "keys are missing")
    wait_until(lambda: len(done) >= len(added), PATIENCE_S, "all jobs")
    print(f"# {MB} MB copied in {copy_s:.1f} s; {len(added)} jobs; {visitors.visits} visits; the "
          f"longest time between two writes from then on was {visitors.longest_gap_s:.3f} s")
    expect_equal(sorted(done), added, "the jobs that were done")
    expect(visitors.longest_gap_s < 1, "writes were refused for too long")


def run_sets(address: str) -> None:
    host, port = address.split(":")
    subprocess.run(["redis-benchmark", "-h", host, "-p", port, "-t", "set", "-n", str(SETS), "-r",
                    "100000", "-d", "100", "-c", "16", "-P", "100"],
                   check=True, capture_output=True)


@case(timeout=120, alone=True)
def it_keeps_up_with_half_of_the_clusters_own_rate(env: Environment) -> None:
    """Redis gets writes at full speed, and the time ends when the cluster has committed them."""
    cluster, redis = env.cluster(), Redis(env)
    own, followed = [], []
    for _ in range(3):
        begun = time.monotonic()
        run_sets(cluster.wait_leader().client_address)
        own.append(SETS / (time.monotonic() - begun))
        migrate = Migrate(env, cluster, redis.url, "--replace").wait_for("caught up")
        begun = time.monotonic()
        run_sets(redis.address)
        wait_committed(redis, cluster)
        followed.append(SETS / (time.monotonic() - begun))
        expect_equal(migrate.output().count("starting a full sync"), 1, "full syncs")
        resp.ask(cluster.wait_leader().client_address, "KV.FOLLOW", "STOP")
        migrate.expect_exit(0)
    print(f"# SETs per second: {max(own):.0f} from clients, {max(followed):.0f} from a source")
    expect(max(followed) >= max(own) / 2, "the migration is too slow", own, followed)


if __name__ == "__main__":
    run()
