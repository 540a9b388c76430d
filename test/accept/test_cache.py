"""
kvapp as a cache.

Hit rates: a cache of 200 MB takes 1 GB of keys through all three servers, and loses its leader half
way. redis-server gets the same requests with the same limit. KVAPP_CACHE_SCALE=0.1 runs a tenth.

Applications: the programs in caches/ use the caches, sessions and job queues of Rails, Laravel and
Django in one full cluster while leaders are killed, for KVAPP_SOAK_SECONDS, by default an hour.
Each prints "added 7" when its queue has taken job 7 and "done 7" when it is done, "hit" or "miss"
for a cache entry that it had stored, "session 7" when it has found session 7 as it stored it, and
"lost 7" if not. After its input has ended, it looks at all of its sessions, and prints "checked".
"""
# packages: redis-server ruby-activesupport ruby-redis ruby-redis-rack ruby-sidekiq php-cli
# packages: php-redis php-illuminate-cache php-illuminate-queue php-illuminate-redis
# packages: php-illuminate-session python3-django python3-django-redis python3-rq

import collections
import itertools
import os
import random
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../redis")]

import resp
from cluster import die_with_parent
from differential import RedisServer
from libraries import DEBIAN_PYTHON
from tap import case, expect, expect_equal, run, wait_until

MB = 1000 * 1000
SCALE = float(os.environ.get("KVAPP_CACHE_SCALE", "1"))
SOAK_S = int(os.environ.get("KVAPP_SOAK_SECONDS", "3600"))


def info(connection, section):
    lines = connection.ask("INFO", section).decode().split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line)


def used_memory(address):
    with resp.Connection(address) as connection:
        return int(info(connection, "memory")["used_memory"])


# ---- hit rates ----

POLICIES = ("allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu",
            "volatile-random", "volatile-ttl")
VALUE_SIZES = range(2000, 6001)
KEYS = int(1000 * MB * SCALE) // 4000
PIPELINE = 64
MARGIN = 1536 * 1024  # What even a small kvapp keeps free for entries on their way.
BYTES = b"v" * VALUE_SIZES[-1]


class Load:
    """Reads keys of which few are popular (Zipf, 0.8), and writes those that are missing."""

    def __init__(self):
        self.chance = random.Random(1)
        self.numbers = self.chance.sample(range(KEYS), KEYS)
        self.weights = list(itertools.accumulate(rank ** -0.8 for rank in range(1, KEYS + 1)))
        self.written = 0
        self.most_used = 0

    def step(self, connection):
        """Returns the hits of one pipeline."""
        numbers = self.chance.choices(self.numbers, cum_weights=self.weights, k=PIPELINE)
        values = connection.pipeline([("GET", b"key:%d" % number) for number in numbers])
        writes = [("SET", b"key:%d" % number, BYTES[:VALUE_SIZES[number * 7919 % len(VALUE_SIZES)]],
                   "EX", 100000)
                  for number, value in zip(numbers, values) if value is None]
        expect_equal(connection.pipeline(writes), [b"OK"] * len(writes), "answers to writes")
        self.written += sum(len(write[2]) for write in writes)
        return PIPELINE - len(writes)

    def quarter(self, addresses):
        """Writes a quarter of all bytes. Returns the hit rate in percent."""
        connections = [resp.Connection(address, timeout=30) for address in addresses]
        end = self.written + 250 * MB * SCALE
        hits = steps = 0
        while self.written < end:
            connection = connections[steps % len(connections)]
            hits += self.step(connection)
            steps += 1
            if steps % 10 == 0:
                self.most_used = max(self.most_used, int(info(connection, "memory")["used_memory"]))
        for connection in connections:
            connection.close()
        return 100 * hits / (steps * PIPELINE)


def overhead(address):
    with resp.Connection(address) as connection:
        memory = info(connection, "memory")
    return int(memory["used_memory"]) - int(memory["used_memory_dataset"])


def hit_rates(addresses, policy, half_way, margin=0):
    """Returns the rates of the second, third and last quarter, and the most of the limit in use."""
    limit = int(200 * MB * SCALE)
    if SCALE < 1:  # What a working server needs beside its keys does not shrink with the cache.
        resp.ask(addresses[0], "CONFIG", "SET", "maxmemory", limit + 16 * MB, "maxmemory-policy",
                 policy)
        Load().quarter(addresses)
        limit += int((overhead(addresses[0]) + margin) * (1 - SCALE))
    answer = resp.ask(addresses[0], "CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", policy)
    expect_equal(answer, b"OK")
    expect_equal(resp.ask(addresses[0], "FLUSHALL"), b"OK")
    load = Load()
    rates = [load.quarter(addresses) for _ in range(2)]
    half_way()
    rates += [load.quarter(addresses) for _ in range(2)]
    return rates[1:], load.most_used / limit


def replace_leader(cluster):
    leader = cluster.wait_leader()
    leader.kill()
    cluster.wait_leader()
    leader.start()
    cluster.wait_equal(120)


def compare_with_redis(env, policy):
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        theirs, _ = hit_rates([redis.address], policy, lambda: None)
    finally:
        redis.stop()
    cluster = env.cluster(arguments=("--snapshot-bytes", str(int(64 * MB * SCALE))))
    ours, used = hit_rates(cluster.client_addresses, policy, lambda: replace_leader(cluster),
                           MARGIN)
    cluster.wait_equal()
    print("# %s: hit rates %s; Redis %s; at most %.1f %% of the limit; resident MB %s" % (
        policy, *(" ".join("%.1f" % rate for rate in rates) for rates in (ours, theirs)),
        100 * used, [server.resident_kib() * 1024 // MB for server in cluster.servers]))
    expect(used <= 1, "memory stays below the limit")
    expect(all(our >= their - 3 for our, their in zip(ours, theirs)), "hit rates are Redis's")


def add_case(policy):
    def compare(env):
        compare_with_redis(env, policy)
    compare.__name__ = "%s_hits_as_often_as_redis" % policy.replace("-", "_")
    case(timeout=900)(compare)


for each in POLICIES:
    add_case(each)


# ---- applications ----

APPLICATIONS = {
    "Rails": (["ruby", "rails_app.rb"], ["sidekiq", "-r", "./rails_app.rb", "-c", "1"]),
    "Laravel": (["php", "laravel_app.php"], ["php", "laravel_app.php", "work"]),
    "Django": ([DEBIAN_PYTHON, "django_app.py"], [DEBIAN_PYTHON, "django_app.py", "work"]),
}
BETWEEN_KILLS_S = 20
DEAD_S = 3


class Application:
    """A program of caches/ with its worker, and what both have printed."""

    def __init__(self, env, commands, address):
        self.told = collections.defaultdict(list)
        self.others = collections.deque(maxlen=20)  # Lines, for whoever looks into a failure.
        host, port = address.split(":")
        environment = dict(os.environ, REDIS_URL="redis://" + address, REDIS_HOST=host,
                           REDIS_PORT=port, PYTHONDONTWRITEBYTECODE="1")
        self.processes = [
            subprocess.Popen(words, cwd=os.path.join(HERE, "caches"), stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=environment,
                             preexec_fn=die_with_parent) for words in commands]
        env.load.append(self)
        for process in self.processes:
            threading.Thread(target=self.read, args=(process,), daemon=True).start()

    def read(self, process):
        for line in process.stdout:
            what, _, number = line.decode("utf-8", "replace").strip().partition(" ")
            if what in ("added", "done", "hit", "miss", "session", "lost", "checked"):
                self.told[what].append(number)
            else:
                self.others.append(line)

    def expect_running(self):
        expect(all(process.poll() is None for process in self.processes), "it still runs",
               list(self.others))

    def stop_quietly(self):
        for process in self.processes:
            process.kill()
            process.wait()

    def finish(self, name):
        told = self.told
        self.processes[0].stdin.close()
        wait_until(lambda: told["checked"] and set(told["added"]) <= set(told["done"]), 120,
                   "%s has checked its sessions and done its jobs" % name)
        print("# %s: %d jobs, %d sessions, %d hits, %d evicted entries" % (
            name, len(told["added"]), len(set(told["session"])), len(told["hit"]),
            len(told["miss"])))
        expect_equal(told["lost"], [], "lost sessions")
        expect_equal(set(told["session"]), set(told["added"]), "sessions that were found")
        expect(told["hit"] and told["miss"], "its cache keeps some entries and loses others")


@case(timeout=SOAK_S + 600)
def applications_lose_cache_entries_but_no_session_and_no_job(env):
    """They use a server that only learns, so that their connections outlast the leaders."""
    cluster = env.cluster(arguments=("--cache-size", "1M"))
    learner = env.joiner(cluster, 4, "--cache-size", "1M")
    done = env.client(cluster, "member", "add", "4=" + learner.address, "--learner")
    expect_equal(done.returncode, 0, "exit status of member add: %r" % done.stderr)
    learner.start()
    cluster.servers.append(learner)
    cluster.wait_equal()
    address = learner.client_address
    limit = used_memory(address) + 12 * MB + 3000 * SOAK_S  # Sessions pile up.
    expect_equal(resp.ask(address, "CONFIG", "SET", "maxmemory", limit, "maxmemory-policy",
                          "volatile-lru"), b"OK")
    applications = {name: Application(env, commands, address)
                    for name, commands in APPLICATIONS.items()}
    kills = max(1, SOAK_S // BETWEEN_KILLS_S)
    for _ in range(kills):
        time.sleep(BETWEEN_KILLS_S - DEAD_S)
        leader = cluster.wait_leader()
        leader.kill()
        time.sleep(DEAD_S)
        leader.start()
        for application in applications.values():
            application.expect_running()
    for name, application in applications.items():
        application.finish(name)
    cluster.wait_equal()
    with resp.Connection(address) as connection:
        print("# %d leaders killed, %s keys evicted, %s of %d bytes used" % (
            kills, info(connection, "stats")["evicted_keys"], used_memory(address), limit))


if __name__ == "__main__":
    run()
