"""Redis's own tools and the common client libraries work with kvapp."""

import json
import os
import pty
import shutil
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))

import npm
import resp
from certificates import Authority
from cluster import HOST, die_with_parent
from tap import case, expect, expect_equal, run, wait_until

import redis
from redis.sentinel import Sentinel

UNDER_WAY = 4  # of clients.js
REFUSED = ("CLUSTERDOWN", "TRYAGAIN", "READONLY", "MOVED")  # the command was not executed


def port_of(server):
    return server.client_address.rsplit(":", 1)[1]


def tool(name):
    path = shutil.which(name)
    expect(path is not None, "%s is missing, which ./dev test installs" % name)
    return path


def run_tool(name, server, *words, stdin=b"", timeout=30):
    return subprocess.run([tool(name), "-h", HOST, "-p", port_of(server)] + list(words),
                          input=stdin, capture_output=True, timeout=timeout, check=False)


def on_terminal(words, lines, prompt=b"> "):
    """Runs a program on a terminal, types a line at each prompt, and returns its output."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen(words, stdin=theirs, stdout=theirs, stderr=theirs,
                               env=dict(os.environ, TERM="dumb"), preexec_fn=die_with_parent)
    os.close(theirs)
    shown = b""
    answer = b""
    try:
        while True:
            answer += os.read(ours, 4096)
            if lines and answer.endswith(prompt):
                shown += answer
                answer = b""
                os.write(ours, lines.pop(0) + b"\n")
    except OSError:
        pass  # The end of the terminal.
    finally:
        os.close(ours)
        process.wait(10)
    expect_equal(process.returncode, 0, "exit status; shown: %r" % shown)
    return shown + answer


def cli(server, *words, stdin=b""):
    done = run_tool("redis-cli", server, *words, stdin=stdin)
    expect_equal(done.returncode, 0, "redis-cli %s: %r" % (words, done.stderr))
    return done.stdout


# ---- redis-cli, redis-benchmark ----

@case(timeout=60)
def redis_cli_works_with_every_server(env):
    cluster = env.cluster()
    for server in cluster.servers:
        expect_equal(cli(server, "set", "k", "v%d" % server.id), b"OK\n", "set")
        expect_equal(cli(server, "get", "k"), b"v%d\n" % server.id, "get")
        expect_equal(cli(server, "-3", "get", "nosuch"), b"\n", "get in RESP3")
        expect_equal(cli(server, "--no-raw", "-3", "mget", "k", "nosuch"),
                     b'1) "v%d"\n2) (nil)\n' % server.id, "mget in RESP3")
        expect(b"not an integer" in cli(server, "incr", "k"), "an error is shown")
        expect(b"redis_version:8.4.0" in cli(server, "info"), "info")


@case(timeout=60)
def redis_cli_shows_hints_and_help(env):
    server = env.cluster(size=1).servers[0]
    found = on_terminal([tool("redis-cli"), "-h", HOST, "-p", port_of(server)],
                        [b"set k v", b"get k", b"help get", b"quit"])
    expect(b'"v"' in found, "get", found)
    expect(b"Returns the value of a key" in found, "help for GET", found)
    docs = cli(server, "-3", "--json", "command", "docs")
    expect(b'"get"' in docs and b'"summary"' in docs, "docs", docs[:300])
    expect_equal(cli(server, "command", "docs", "nosuch"), b"\n", "of nothing")


@case(timeout=60)
def redis_cli_loads_in_bulk_through_a_pipe(env):
    cluster = env.cluster()
    count = 20000
    data = b"".join(resp.encode("SET", "bulk:%d" % n, "value %d" % n) for n in range(count))
    for server in (cluster.wait_leader(), cluster.followers()[0]):
        found = cli(server, "--pipe", stdin=data)
        expect(b"errors: 0, replies: %d" % count in found, "replies", found)
        expect_equal(resp.ask(server.client_address, "DBSIZE"), count, "keys")
    expect_equal(cli(server, "get", "bulk:19999"), b"value 19999\n", "the last")
    cluster.wait_equal()


@case(timeout=120)
def redis_cli_scans_and_measures(env):
    server = env.cluster(size=1).servers[0]
    with resp.Connection(server.client_address) as connection:
        connection.pipeline([("SET", "scan:%03d" % n, "v") for n in range(250)])
    found = cli(server, "--scan", "--pattern", "scan:*").split()
    expect_equal((len(found), len(set(found))), (250, 250), "keys")
    expect_equal(cli(server, "-r", "3", "incr", "counter"), b"1\n2\n3\n", "repeated")
    expect_equal(cli(server, stdin=b"set a 1\nmulti\nincr a\nget a\nexec\n"),
                 b"OK\nOK\nQUEUED\nQUEUED\n2\n2\n", "commands of its input")


@case(timeout=180)
def redis_benchmark_finds_no_error(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    for server in (leader, cluster.followers()[0]):
        # In this version -e only prints a warning: the program always ends at the first error.
        done = run_tool("redis-benchmark", server, "-t", "set,get,incr,mset", "-n", "20000", "-c",
                        "50", "-P", "16", "-q", timeout=80)
        text = (done.stdout + done.stderr).decode("utf-8", "replace")
        expect_equal(done.returncode, 0, "exit status; %s" % text[-500:])
        for word in ("error", "warning", "could not"):
            expect(word not in text.lower(), "redis-benchmark complains", text[-500:])
        expect(text.count("requests per second") == 4, "four tests", text[-500:])
    cluster.wait_equal()


# ---- libraries of C and Python ----

@case(timeout=60)
def hiredis_works(env):
    program = os.path.join(os.path.dirname(env.binary), "test/redis/hiredis_client")
    expect(os.path.exists(program), "hiredis_client is not built: ./dev test installs what it "
           "needs; if this directory was configured before, ./dev clean helps")
    for server in env.cluster().servers:
        done = subprocess.run([program, HOST, port_of(server)], capture_output=True, timeout=30,
                              check=False)
        expect_equal(done.returncode, 0, "exit status; %s" % done.stderr.decode())


@case(timeout=60)
def python_redis_pipelines_and_watches(env):
    cluster = env.cluster()
    clients = [redis.Redis(HOST, int(port_of(server))) for server in cluster.servers]
    one, other = clients[0], clients[1]
    expect(one.ping(), "ping")
    one.set("k", b"\x00\xff\r\n", px=100000)
    expect_equal(other.get("k"), b"\x00\xff\r\n", "get")
    expect(0 < other.pttl("k") <= 100000, "time to live")
    with one.pipeline(transaction=False) as pipe:
        pipe.set("n", 1).incr("n").get("n").mget("n", "nosuch")
        expect_equal(pipe.execute(), [True, 2, b"2", [b"2", None]], "pipeline")
    with one.pipeline() as pipe:
        pipe.watch("n")
        expect_equal(pipe.get("n"), b"2", "while watching")
        pipe.multi()
        pipe.incr("n")
        pipe.incr("n")
        expect_equal(pipe.execute(), [3, 4], "transaction")
    with one.pipeline() as pipe:
        pipe.watch("n")
        other.incr("n")
        pipe.multi()
        pipe.incr("n")
        try:
            pipe.execute()
            raise AssertionError("a write of another server's client was not noticed")
        except redis.WatchError:
            pass
    expect_equal(sorted(one.scan_iter(count=1)), [b"k", b"n"], "scan")
    lock = one.lock("lock", timeout=10)
    expect(lock.acquire(blocking=False), "lock")
    expect(not other.lock("lock", timeout=10).acquire(blocking=False), "it is taken")


@case(timeout=60)
def python_redis_finds_the_leader_by_sentinels_and_as_a_cluster(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    follower = cluster.followers()[0]
    sentinels = Sentinel([(HOST, int(port_of(follower)))])
    expect_equal(sentinels.discover_master("mymaster"), (HOST, int(port_of(leader))), "the master")
    expect_equal(len(sentinels.discover_slaves("mymaster")), 2, "replicas")
    sentinels.master_for("mymaster").set("k", "1")
    with redis.RedisCluster(host=HOST, port=int(port_of(follower))) as client:
        expect_equal(client.get("k"), b"1", "get")
        expect_equal([client.incr("{n}%d" % number) for number in range(20)], [1] * 20, "incr")


@case(timeout=60)
def python_redis_locks_and_runs_scripts_on_any_server(env):
    cluster = env.cluster()
    cluster.wait_leader()
    clients = [redis.Redis(port=port_of(server)) for server in cluster.servers]
    for client, other in zip(clients, clients[1:] + clients[:1]):
        lock, rival = client.lock("lock", timeout=10), other.lock("lock", blocking_timeout=0.1)
        expect(lock.acquire(), "a free lock is taken")
        expect(not rival.acquire(), "one that is held is not")
        expect(lock.extend(20) and lock.reacquire() and lock.owned(), "its holder keeps it")
        lock.release()
        expect(rival.acquire(), "one that was given back is free")
        rival.release()
    add = clients[0].register_script(
        "return redis.call('INCRBY', KEYS[1], ARGV[1] * redis.call('GET', KEYS[2]))")
    clients[1].set("factor", 3)
    for client in clients:  # No server has the script yet.
        add(keys=["sum", "factor"], args=[2], client=client)
    expect_equal(clients[2].get("sum"), b"18", "sum")
    for client in clients:
        with client.pipeline() as pipe:  # This makes a MULTI.
            pipe.set("factor", 1)
            add(keys=["sum", "factor"], args=[2], client=pipe)
            pipe.get("sum")
            answers = pipe.execute()
        expect_equal(answers, [True, int(answers[2]), answers[2]], "one after the other")
    expect_equal(clients[0].get("sum"), b"24", "sum")


@case(timeout=60)
def python_redis_fences_its_writes(env):
    cluster = env.cluster()
    clients = [redis.Redis(HOST, int(port_of(server))) for server in cluster.servers]

    def take(client):
        with client.pipeline() as pipe:
            pipe.set("lock", "me", nx=True, px=300).execute_command("KV.REVISION", "lock")
            taken, token = pipe.execute()
        return token if taken else None

    def write(client, token):
        with client.pipeline() as pipe:
            pipe.execute_command("KV.FENCE", "lock", token)
            pipe.set("data", token)
            pipe.execute()
    token = take(clients[0])
    expect_equal(take(clients[1]), None, "it is taken")
    write(clients[0], token)
    later = wait_until(lambda: take(clients[1]), 5, "the lock goes")
    write(clients[1], later)
    try:
        write(clients[0], token)
        raise AssertionError("somebody wrote whose lock was over")
    except redis.WatchError:
        pass
    expect_equal(int(clients[2].get("data")), later, "data")


# ---- TLS and users ----

def secure(env):
    """Returns an authority, and the options of a server with a certificate of it."""
    authority = Authority(env.folder)
    return authority, ["--tls", "allow", "--tls-ca", authority.path,
                       "--tls-cert", authority.sign("server")]


@case(timeout=60)
def redis_cli_and_python_redis_use_tls_and_log_in(env):
    authority, arguments = secure(env)
    cluster = env.cluster(arguments=arguments)
    resp.ask(cluster.wait_leader().client_address, "ACL", "SETUSER", "alice", "on", ">secret",
             "~own:*", "~key:*", "+@all")
    for server in cluster.servers:
        key = "own:%d" % server.id
        by_tls = ["--tls", "--cacert", authority.path, "--user", "alice", "-a", "secret"]
        expect_equal(cli(server, *by_tls, "set", key, "v"), b"OK\n", "set")
        expect(b"NOPERM" in cli(server, *by_tls, "set", "other", "v"), "a key of somebody else")
        done = run_tool("redis-benchmark", server, *by_tls, "-t", "set", "-n", "1000", "-q")
        expect(b"requests per second" in done.stdout, "redis-benchmark", done)
        client = redis.Redis(HOST, int(port_of(server)), ssl=True, ssl_ca_certs=authority.path,
                             username="alice", password="secret")
        expect_equal((client.get(key), client.acl_whoami()), (b"v", "alice"), "python-redis")
        try:
            redis.Redis(HOST, int(port_of(server)), ssl=True).ping()
            raise AssertionError("a certificate of an unknown authority was accepted")
        except redis.ConnectionError as error:
            expect("certificate" in str(error), "the cause", error)


class Counting:
    """A thread that increments a counter through one server, and reconnects when necessary."""

    SCRIPT = "return redis.call('SET', KEYS[1], 1 + (redis.call('GET', KEYS[1]) or 0))"

    def __init__(self, server, by_script):
        self.by_script = by_script
        self.client = redis.Redis(HOST, int(port_of(server)), socket_timeout=10,
                                  retry_on_timeout=False)
        self.acknowledged = self.unknown = self.dropped = 0
        self.wrong = []
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self):
        while not self.stopping.is_set():
            try:
                if self.by_script:
                    self.client.eval(self.SCRIPT, 1, "counter")
                else:
                    self.client.incr("counter")
                self.acknowledged += 1
            except redis.exceptions.ConnectionError:
                self.dropped += 1
                time.sleep(0.02)
            except redis.RedisError as error:
                self.sort(str(error))
                time.sleep(0.02)

    def sort(self, text):
        if text.startswith("UNKNOWN"):
            self.unknown += 1
        elif not text.startswith(REFUSED):
            self.wrong.append(text)

    def stop(self):
        self.stopping.set()
        self.thread.join(20)


@case(timeout=90)
def python_redis_counts_through_a_change_of_leader(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    follower = next(server for server in cluster.servers if server is not leader)
    counting = [Counting(server, by_script)
                for server in (leader, follower) for by_script in (False, True)]

    def progress(count):
        before = [one.acknowledged for one in counting]
        wait_until(lambda: all(one.acknowledged >= so_far + count
                               for one, so_far in zip(counting, before)), 20, "all go on")
    progress(50)
    leader.kill()
    cluster.wait_leader()
    time.sleep(0.5)
    leader.start()
    progress(50)
    for one in counting:
        one.stop()
    expect_equal([text for one in counting for text in one.wrong], [], "other errors")
    expect_equal([one.dropped for one in counting[2:]], [0, 0],
                 "connections of the follower that were dropped")
    acknowledged = sum(one.acknowledged for one in counting)
    unknown = sum(one.unknown + one.dropped for one in counting)
    found = int(redis.Redis(HOST, int(port_of(follower))).get("counter"))
    expect(acknowledged <= found <= acknowledged + unknown, "counter", acknowledged, found,
           acknowledged + unknown)
    cluster.wait_equal()


# ---- npm ----

def start_node(env, folder, name, what, place, servers, environment=None):
    process = subprocess.Popen(
        ["node", os.path.join(HERE, "clients.js"), name, what, place]
        + [server.client_address for server in servers],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        env=dict(os.environ, NODE_PATH=folder, **environment or {}), preexec_fn=die_with_parent)
    env.load.append(Ending(process))
    return process


class Ending:
    """Ends the process if the case fails."""

    def __init__(self, process):
        self.process = process

    def stop_quietly(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()


def check_basic(env, places, arguments=(), environment=None, rules=None):
    """Runs clients one after the other. With `rules`, there first is a user `alice`."""
    folder = npm.packages(env, HERE)
    cluster = env.cluster(arguments=arguments)
    leader = cluster.wait_settled()
    order = [server for server in cluster.servers if server is not leader] + [leader]
    if rules:
        resp.ask(leader.client_address, "ACL", "SETUSER", "alice", *rules)
    for name, place in places:
        process = start_node(env, folder, name, "basic", place, order, environment)
        output, _ = process.communicate(timeout=30)
        expect_equal(process.returncode, 0, "%s as %s: %s" % (name, place, output))
        resp.ask(leader.client_address, "FLUSHALL")
    cluster.wait_equal()


def check_failover(env, name, place, arguments=(), revive=False):
    """Kills the leader while the client counts. With `revive`, starts it again."""
    folder = npm.packages(env, HERE)
    cluster = env.cluster(arguments=arguments)
    leader = cluster.wait_settled()
    order = [leader] + [server for server in cluster.servers if server is not leader]
    process = start_node(env, folder, name, "count", place, order)
    lines = []
    reader = threading.Thread(target=collect, args=(process.stdout, lines), daemon=True)
    reader.start()

    def progress():
        told = [line for line in lines if line.startswith("acknowledged")]
        return int(told[-1].split()[1]) if told else 0

    def going_on(what):
        before = progress()
        wait_until(lambda: progress() > before + 100 or process.poll() is not None, 20, what)
        expect(process.poll() is None, what, lines[-20:])
    going_on("it counts")
    leader.kill()
    cluster.wait_leader()
    if revive:
        time.sleep(0.5)
        leader.start()
    going_on("it counts again")
    process.stdin.write("enough\n")
    process.stdin.flush()
    process.wait(20)
    reader.join(5)
    told = json.loads(lines[-1])
    found = int(resp.ask(cluster.running[0].client_address, "GET", "counter"))
    least, most = told["acknowledged"], told["acknowledged"] + told["unknown"]
    # As a cluster client, ioredis repeats the commands whose connection ended.
    most += UNDER_WAY if place == "cluster" else 0
    expect(least <= found <= most, "counter", found, told)


def collect(stream, lines):
    for line in stream:
        lines.append(line)


@case(timeout=260)
def node_clients_work(env):
    check_basic(env, [(name, "plain") for name in ("ioredis", "redis", "ioredis5", "redis5")])


@case(timeout=260)
def node_clients_use_tls_and_log_in(env):
    authority, arguments = secure(env)
    check_basic(env, [(name, "plain") for name in ("ioredis", "redis")], arguments,
                {"CLIENT_AUTHORITY": authority.path, "CLIENT_USER": "alice",
                 "CLIENT_PASSWORD": "secret"}, ["on", ">secret", "~*", "&*", "+@all"])


@case(timeout=260)
def node_clients_find_the_leader_by_sentinels_and_as_a_cluster(env):
    check_basic(env, [("ioredis", "sentinel"), ("ioredis", "cluster"), ("redis", "cluster")])


@case(timeout=260)
def node_clients_follow_moved(env):
    check_basic(env, [("ioredis", "cluster"), ("redis", "cluster")], ["--redis-writes", "moved"])


@case(timeout=260)
def ioredis_reconnects_to_a_server_that_was_killed(env):
    check_failover(env, "ioredis", "plain", revive=True)


@case(timeout=260)
def node_redis_reconnects_to_a_server_that_was_killed(env):
    check_failover(env, "redis", "plain", revive=True)


@case(timeout=260)
def ioredis_asks_sentinels_for_the_new_leader(env):
    check_failover(env, "ioredis", "sentinel")


@case(timeout=260)
def ioredis_as_cluster_finds_the_new_leader(env):
    check_failover(env, "ioredis", "cluster", ["--redis-writes", "moved"])


run()
