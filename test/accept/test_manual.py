"""
The connection examples in README.md and docs/REDIS-CLIENTS.md work with the real libraries: while
the first server is down, and when the leader is killed.

manual/ has a program for each language, into which the lines are put. For each line of its input
it adds 1 to a key, and prints "= " with the sum or an error. The lines for
StackExchange.Redis are not run, since that library comes only from NuGet.
"""
# packages: nodejs npm python3-pip default-jdk-headless maven

import os
import queue
import re
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))

import libraries
import npm
import resp
from cluster import die_with_parent
from tap import case, expect, expect_equal, run, wait_until

ROOT = os.path.dirname(os.path.dirname(HERE))
PAGE = os.path.join(ROOT, "docs", "REDIS-CLIENTS.md")
START_S = 60  # Until a program has started and answers.
PATIENCE_S = 20  # Until it works again after a kill.
BUILD_S = 1200
JEDIS = "redis.clients:jedis:8.0.2"
REDIS_RS = ['redis = { version = "=1.8.5", features = ["tokio-comp", "cluster-async", '
            '"sentinel"] }', 'tokio = { version = "1", features = ["full"] }']


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()


def blocks(text):
    return re.findall(r"^```\w+\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def source(cluster, heading, template):
    """A program with the first block of code below a heading, and with the cluster's ports."""
    lines = blocks(read(PAGE).split("\n### %s\n" % heading)[1])[0]
    ports = [address.rpartition(":")[2] for address in cluster.client_addresses]
    lines = re.sub(r"\b908([012])\b", lambda found: ports[int(found[1])], lines)
    text = read(HERE, "manual", template)
    if "@IMPORTS@" in text:
        imports, lines = lines.split("\n\n", 1)
        text = text.replace("@IMPORTS@", imports)
    return text.replace("@MANUAL@", lines)


class Program:
    """It answers each line of its input with one line. Some libraries print their logs between."""

    def __init__(self, env, words):
        self.errors = os.path.join(env.folder, "errors")
        with open(self.errors, "wb") as errors:
            self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=errors, bufsize=0, preexec_fn=die_with_parent)
        self.answers = queue.Queue()
        threading.Thread(target=self.listen, daemon=True).start()
        env.load.append(self)

    def listen(self):
        for line in self.process.stdout:
            if line.startswith(b"= "):
                self.answers.put(line[2:].decode().strip())
        self.answers.put(None)

    def ask(self, timeout):
        self.process.stdin.write(b"\n")
        try:
            answer = self.answers.get(timeout=timeout)
        except queue.Empty:
            answer = None
        expect(answer is not None, "the program does not answer:", read(self.errors)[-2000:])
        return answer

    def stop_quietly(self):
        self.process.kill()
        self.process.wait()


def check_counts(cluster, program, when, patience=PATIENCE_S):
    """After errors, if there are any, the program goes on with what the cluster has stored."""
    began, errors = time.monotonic(), []
    while not (answer := program.ask(patience)).isdigit():
        errors.append(answer)
        expect(time.monotonic() - began < patience, "%s: there are only errors" % when, answer)
        time.sleep(0.1)
    print("# %s: %.1f s, %d errors %s" % (when, time.monotonic() - began, len(errors), errors[:1]))
    expect_equal(resp.ask(cluster.wait_leader().client_address, "GET", "counter"), answer.encode(),
                 "the stored sum")
    for more in range(1, 11):
        expect_equal(program.ask(patience), str(int(answer) + more), "the next sum")


def let_lead(env, cluster, server):
    def leads():
        env.client(cluster, "leader", "transfer", str(server.id))
        return cluster.wait_leader() is server
    wait_until(leads, PATIENCE_S, "server %d leads" % server.id)


def check_goes_on(env, heading, template, build, library):
    cluster = env.cluster()
    words = build(env, source(cluster, heading, template), library)
    first = cluster.servers[0]
    first.kill()
    cluster.wait_leader()
    program = Program(env, words)
    check_counts(cluster, program, "start without the first server", START_S)
    first.start()
    for leader in cluster.servers:
        cluster.wait_settled()
        let_lead(env, cluster, leader)
        check_counts(cluster, program, "server %d leads" % leader.id)
        leader.kill()
        check_counts(cluster, program, "server %d is killed" % leader.id)
        leader.start()


def node(env, text, _library):
    """ioredis has the version that test/front/redis/clients names."""
    path = npm.packages(env, os.path.join(ROOT, "test/front/redis/clients"))
    return ["env", "NODE_PATH=" + path, "node", "--eval", text]


@case()
def readme_has_lines_of_the_manual(_env):
    shown = [block for block in blocks(read(ROOT, "README.md")) if "9082" in block]
    expect(shown, "README.md shows a client")
    for block in shown:
        expect(block in blocks(read(PAGE)), PAGE, "has", block)


@case(timeout=BUILD_S)
def ioredis_goes_on(env):
    check_goes_on(env, "ioredis", "count.js.in", node, None)


@case(timeout=BUILD_S)
def redis_py_goes_on(env):
    check_goes_on(env, "redis-py", "count.py.in", libraries.python, "redis==8.2.1")


@case(timeout=BUILD_S)
def glide_goes_on(env):
    check_goes_on(env, "Valkey GLIDE", "count.py.in", libraries.python, "valkey-glide-sync==2.6.0")


@case(timeout=BUILD_S)
def jedis_goes_on(env):
    check_goes_on(env, "Jedis", "Count.java.in", libraries.java, JEDIS)


@case(timeout=BUILD_S)
def lettuce_goes_on(env):
    check_goes_on(env, "Lettuce", "Count.java.in", libraries.java,
                  "io.lettuce:lettuce-core:7.9.0.RELEASE")


@case(timeout=BUILD_S)
def go_redis_goes_on(env):
    check_goes_on(env, "go-redis", "count.go.in", libraries.golang,
                  "github.com/redis/go-redis/v9@v9.24.0")


@case(timeout=BUILD_S)
def redis_rs_goes_on(env):
    check_goes_on(env, "redis-rs", "count.rs.in", libraries.rust, REDIS_RS)


@case(timeout=BUILD_S)
def redis_rs_goes_on_with_sentinel(env):
    check_goes_on(env, "redis-rs with Sentinel", "sentinel.rs.in", libraries.rust, REDIS_RS)


@case(timeout=BUILD_S)
def jedis_uses_its_copy_until_the_key_is_written(env):
    cluster = env.cluster()
    code = source(cluster, "Client-side caching with Jedis", "Cache.java.in")
    words = libraries.java(env, code, JEDIS)
    program = Program(env, words)
    for server in cluster.servers:
        value = "from-%d" % server.id
        resp.ask(server.client_address, "SET", "cached", value)
        wait_until(lambda v=value: program.ask(START_S).startswith(v), START_S, "the new value")
        hits = int(program.ask(PATIENCE_S).split()[1])
        expect_equal(program.ask(PATIENCE_S), "%s %d" % (value, hits + 1), "the value and the hits")


run()
