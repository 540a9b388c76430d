"""
Point-in-time recovery under faults and at scale. Rewound states are compared with redis-server and
with etcd's reads at a revision. The S3 case uses MinIO from $PATH or from conda-forge.
"""
# packages: redis-tools curl time

import contextlib
import dataclasses
import http.client
import os
import random
import shutil
import statistics
import subprocess
import sys
import threading
import time
import urllib.request
from typing import Any

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, "test", "lib"), os.path.join(ROOT, "test", "etcd")]

import conda
import etcd
import resp
from archives import Archive
from cluster import HOST, Cluster, Environment, Server
from migrating import Process, Redis, contents, differences
from tap import case, expect, expect_equal, run, wait_until

LOAD_S, OUTAGE_S, KILLS, MOMENTS = 600, 60, 10, 50
FAR_MS = 4_000_000_000_000
MOVE = ("local job = redis.call('lpop', KEYS[1]) "
        "if job then redis.call('hincrby', KEYS[2], job, 1) end")
Request = tuple[Any, ...]


# ---- places that can be down ----

class Directory(Archive):
    def stop(self) -> None:
        os.rename(self.place, self.place + ".unmounted")

    def start(self) -> None:
        os.rename(self.place + ".unmounted", self.place)


class Minio(Archive):
    def __init__(self, env: Environment) -> None:
        super().__init__(env)
        self.minio = shutil.which("minio") or conda.install("minio", "build-minio", "minio-server")
        self.data, self.place = self.place, "s3://vault/main"
        self.address = f"{HOST}:{env.ports.take()}"
        self.variables = {"AWS_ENDPOINT_URL": f"http://{self.address}", "AWS_REGION": "us-east-1",
                          "AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "password"}
        self.start()
        subprocess.run(["curl", "--silent", "--fail", "--noproxy", "*", "--request", "PUT",
                        "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "tester:password",
                        f"http://{self.address}/vault"], check=True)

    def start(self) -> None:
        self.server = Process(self.env, ["minio", "server", "--address", self.address, self.data],
                              self.minio, MINIO_ROOT_USER="tester", MINIO_ROOT_PASSWORD="password",
                              MINIO_UPDATE="off", MINIO_BROWSER="off")
        wait_until(self.is_ready, 60, "the start of MinIO")

    def is_ready(self) -> bool:
        with (contextlib.suppress(OSError),
              urllib.request.urlopen(f"http://{self.address}/minio/health/cluster", timeout=5)):
            return True
        return False

    def stop(self) -> None:
        self.server.stop_quietly()


# ---- the load ----

def redis_requests(chance: random.Random, number: int) -> list[Request]:
    """Returns writes whose effects depend only on the writes before them."""
    def key(kind: str) -> str:
        return f"{kind}:{chance.randrange(60)}"

    def word() -> str:
        return f"w{chance.randrange(40)}"

    requests: list[Request] = [("SELECT", chance.choice([0, 0, 3])),
                               ("XADD", key("x"), "MAXLEN", 20, f"{number + 1}-0", "f", word())]
    for _ in range(20):
        requests += chance.choice([
            [("SET", key("s"), chance.randbytes(chance.randrange(300)))],
            [("APPEND", key("s"), word())], [("INCRBY", key("n"), number)],
            [("HSET", key("h"), word(), number)], [("SADD", key("t"), word())],
            [("SREM", key("t"), word())], [("ZINCRBY", key("z"), 1.5, word())],
            [("RPUSH", key("l"), word())], [("EVAL", MOVE, 2, key("l"), key("h"))],
            [("PEXPIREAT", key(chance.choice("shz")), FAR_MS + number)],
            [("DEL", key(chance.choice("sntzl")))],
            [("MULTI",), ("DECR", key("n")), ("INCR", key("n")), ("EXEC",)],
        ])
    if chance.randrange(1500) == 0:
        requests.append(("SET", "large", chance.randbytes(6 << 20)))
    if chance.randrange(3000) == 0:
        requests.append(("FLUSHALL",))
    return requests


@dataclasses.dataclass
class Round:
    """Some Redis writes, a native write and an etcd write, and then a pause."""

    requests: list[Request]
    revision: int
    etcd_revision: int
    pause_s: float


class Load(threading.Thread):
    """Every write must be known to be applied, so the load leaves a server before it is killed."""

    def __init__(self, cluster: Cluster, chance: random.Random) -> None:
        super().__init__(daemon=True)
        self.cluster, self.chance = cluster, chance
        self.server, self.lock = cluster.servers[0], threading.Lock()
        self.rounds: list[Round] = []
        self.stopping = threading.Event()

    def avoid(self, server: Server) -> None:
        with self.lock:
            self.server = self.chance.choice([s for s in self.cluster.servers if s is not server])

    def write_etcd(self) -> int:
        key = b"/app/%d" % self.chance.randrange(200)
        if self.chance.randrange(50) == 0:
            path, request = "kv/deleterange", {"key": key, "range_end": key + b"~"}
        else:
            path, request = "kv/put", {"key": key, "value": self.chance.randbytes(50)}
        while True:  # A failover may leave the outcome open. The last attempt has the revision.
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, reply = etcd.try_post(self.server, path, request)
                if status == 200:
                    return int(reply["header"]["revision"])

    def run(self) -> None:
        with self.cluster.client() as client:
            while not self.stopping.wait(0.01):
                with self.lock, resp.Connection(self.server.client_address, 60) as connection:
                    requests = redis_requests(self.chance, len(self.rounds))
                    errors = [r for r in connection.pipeline(requests) if isinstance(r, resp.Error)]
                    expect_equal(errors, [], "errors")
                    client.put(b"round", b"%d" % len(self.rounds))
                    etcd_revision = self.write_etcd()
                    revision = client.put(b"round", b"%d" % len(self.rounds))
                time.sleep(0.01)
                requests += [("SELECT", 0), ("SET", "round", len(self.rounds))]
                self.rounds.append(Round(requests, revision, etcd_revision, time.time()))


def cause_faults(load: Load, archiver: Any, archive: Directory | Minio,
                 chance: random.Random) -> None:
    def kill_leader() -> None:
        leader = load.cluster.wait_leader(60)
        load.avoid(leader)
        leader.kill()
        time.sleep(chance.uniform(0, 5))
        leader.start()
        wait_until(leader.status, 60, "the restart")

    def kill_archiver() -> None:
        archiver.kill()
        time.sleep(chance.uniform(0, 5))
        archiver.start()

    outage_s = chance.uniform(0, LOAD_S - 2 * OUTAGE_S)
    faults = [(chance.uniform(0, LOAD_S), fault) for fault in [kill_leader, kill_archiver] * KILLS]
    faults += [(outage_s, archive.stop), (outage_s + OUTAGE_S, archive.start)]
    start = time.monotonic()
    for due_s, fault in sorted(faults, key=lambda pair: pair[0]) + [(LOAD_S, lambda: None)]:
        time.sleep(max(0, start + due_s - time.monotonic()))
        expect(load.is_alive(), "the load has not failed")
        fault()
        # The archiver refuses to start without its directory. A service manager would retry.
        if archiver.process.poll() is not None:
            expect("is not a directory" in archiver.output().splitlines()[-1], "the archiver runs",
                   archiver.output())
            archiver.start()


def etcd_keys(server: Server, revision: int = 0) -> Any:
    request = {"key": b"\0", "range_end": b"\0", "revision": revision}
    return etcd.post(server, "kv/range", request).get("kvs", [])


def check_moments(env: Environment, load: Load, archive: Archive, chance: random.Random) -> None:
    redis, given = Redis(env), 0
    for count, number in enumerate(sorted(chance.sample(range(1, len(load.rounds)), MOMENTS))):
        one = load.rounds[number]
        for earlier in load.rounds[given:number + 1]:
            redis.send(*earlier.requests)
        given = number + 1
        targets = [("--to-time", f"@{one.pause_s:.3f}"), ("--to-revision", str(one.revision))]
        if one.etcd_revision > load.rounds[number - 1].etcd_revision:
            targets.append(("--to-etcd-revision", str(one.etcd_revision)))
        target = targets[count % len(targets)]
        restored = etcd.cluster(env, size=1, start=False)
        server = restored.servers[0]
        done = env.run("restore", archive.rewind(*target), "--cluster", restored.text,
                       "--node-id", "1", "--data-dir", server.data)
        expect_equal(done.returncode, 0, f"exit status of {done!r}")
        restored.start()
        different = differences(contents(redis.address), contents(server.client_address))
        expect(not different, f"Redis keys differ at {target}", str(different[:3])[:1500])
        expect_equal(etcd_keys(server), etcd_keys(load.server, one.etcd_revision),
                     f"etcd keys at {target}")
        restored.stop()
        shutil.rmtree(server.data)


def check_archive_under_faults(env: Environment, archive: Directory | Minio) -> None:
    chance = random.Random(random.random())
    cluster = etcd.cluster(env, arguments=["--snapshot-entries", "20000", "--segment-size", "4M"])
    load = Load(cluster, random.Random(random.random()))
    with archive.archiver(cluster, every="2m", log_every="2s") as archiver:
        archive.wait_for()
        load.start()
        cause_faults(load, archiver, archive, chance)
        expect(load.is_alive(), "the load has not failed")
        load.stopping.set()
        load.join()
        wait_until(lambda: archive.wait_for()[0].last_ms > load.rounds[-1].pause_s * 1000, 120,
                   "one range up to the last write")
    print(f"# {sum(len(one.requests) for one in load.rounds)} Redis requests, "
          f"{load.rounds[-1].etcd_revision} etcd revisions")
    check_moments(env, load, archive, chance)


@case(timeout=3 * LOAD_S)
def every_moment_in_a_directory_is_restorable_after_faults(env: Environment) -> None:
    check_archive_under_faults(env, Directory(env))


@case(timeout=3 * LOAD_S)
def every_moment_in_s3_is_restorable_after_faults(env: Environment) -> None:
    check_archive_under_faults(env, Minio(env))


# ---- costs ----

def benchmark(cluster: Cluster, count: int) -> int:
    """Overwrites 50,000 keys, and returns a revision after these writes."""
    host, port = cluster.wait_leader().client_address.split(":")
    subprocess.run(["redis-benchmark", "-h", host, "-p", port, "-t", "set", "-n", str(count),
                    "-P", "16", "-d", "100", "-r", "50000"], stdout=subprocess.DEVNULL, check=True)
    with cluster.client() as client:
        return int(client.put(b"last", b"1"))


@case(timeout=600)
def archiving_costs_the_servers_little_cpu_time(env: Environment) -> None:
    plain, archived, archive = env.cluster(), env.cluster(), Archive(env)

    def cost(cluster: Cluster) -> float:
        before = sum(server.cpu_seconds() for server in cluster.servers)
        benchmark(cluster, 300_000)
        time.sleep(0.7)  # for the last entries to be archived
        return float(sum(server.cpu_seconds() for server in cluster.servers) - before)

    with archive.archiver(archived, log_every="500ms"):
        archive.wait_for()
        ratios = [cost(archived) / cost(plain) for _ in range(15)]
        archive.wait_for(benchmark(archived, 1000))
    print(f"# CPU time with archiving: {statistics.median(ratios):.3f} times "
          f"({min(ratios):.2f} to {max(ratios):.2f})")
    expect(statistics.median(ratios) <= 1.05, "at most 5% more")


def rewind_cost(env: Environment, archive: Archive, revision: int) -> tuple[float, int]:
    """Returns the seconds and the peak memory in KiB."""
    start = time.monotonic()
    done = subprocess.run(["/usr/bin/time", "--format", "%M", env.binary, "rewind", archive.place,
                           "--to-revision", str(revision), "--force", "--output",
                           os.path.join(env.folder, "rewound")], capture_output=True, check=True)
    return time.monotonic() - start, int(done.stderr.split()[-1])


def restart_s(server: Server) -> float:
    server.kill()
    start = time.monotonic()
    server.start()

    def serves() -> bool:
        with contextlib.suppress(OSError, resp.Closed):
            return bool(resp.ask(server.client_address, "GET", "last", timeout=60) == b"1")
        return False

    wait_until(serves, 120, "the restart")
    return time.monotonic() - start


@case(timeout=600)
def rewinding_is_as_fast_as_a_restart_and_its_memory_is_bounded(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=["--snapshot-entries", "1000000000",
                                             "--snapshot-bytes", "100G"])
    archive = Archive(env)
    with archive.archiver(cluster, log_every="1s"):
        archive.wait_for()
        tenth, whole = benchmark(cluster, 300_000), benchmark(cluster, 2_700_000)
        archive.wait_for(whole)
    expect_equal(len(archive.names(".backup")), 1, "backups, so that the whole log is replayed")
    pairs = [(rewind_cost(env, archive, whole), restart_s(cluster.servers[0])) for _ in range(5)]
    ratio = statistics.median(rewind[0] / restart for rewind, restart in pairs)
    small_kib, large_kib = rewind_cost(env, archive, tenth)[1], pairs[0][0][1]
    print(f"# {pairs[0][0][0]:.2f} s, {ratio:.2f} times a restart; {large_kib} KiB, and "
          f"{small_kib} KiB for a tenth of the log")
    expect(ratio <= 1, "rewinding is no slower")
    expect(large_kib <= 1.1 * small_kib, "the memory does not depend on the log")


if __name__ == "__main__":
    run()
