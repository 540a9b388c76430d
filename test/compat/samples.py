"""
What the released versions wrote, packed by make_samples.py into an archive for each of them: data
directories, a backup, and what was in them.

    alone/data1     a cluster of one server: a snapshot, entries behind it, a session that is open,
                    keys that expire, a member that was added and removed; ended by SIGTERM
    alone/backup    of the same server, at the same revision
    alone/export.rdb  the keys of the backup as a file of Redis; since 4b95f18
    three/data1..4  a cluster of 1, 2 and 4, in which 4 replaced 3; all ended by SIGKILL, 2 while
                    it lagged behind the others
    limits/data1    a cluster of one server, whose log has entries that exceed the limits of the
                    release (limits_sample.py); since 732657f8
    voided/data1    a cluster of one server, whose log has a voided entry; since e33d4c93
    migration/data1  a cluster of one server that follows a Redis and an etcd; since e33d4c93
    archive/        an archive with backups and their log (archive_sample.py); since 6c11fd36
    archived/data1  the cluster of one server that the archive belongs to
    witness/data1..3  a cluster in which 3 is a witness, with a snapshot and entries after it; 1 and
                    2 have a saved vector graph (search_sample.py), and 2 lagged; since e2670409
    init/           the files of `kvapp init`, and their cluster (init_sample.py); since e2670409
    split/          a cluster that a split has divided into two shards, with saved search indexes, a
                    backup set, and an archive across the split (shards_sample.py); since 834378b9
    machines/       the files of `kvapp init --shards`, their cluster after a split, and its backup
                    set (shards_sample.py); since 834378b9
    expected.json   what the released version said of them, and which of these directories has a
                    log from its first entry on

The servers know each other by addresses of loopback with these ports, so a test has to use them
too. Only one test at a time can.
"""

import fcntl
import hashlib
import json
import os
import subprocess
import tarfile
from typing import Any

import released  # puts test/lib into the path

import cluster as library
import etcd_sample
import native
import resp
import search_sample
from tap import expect_equal

import etcd

ALONE_PORTS = [27301]
THREE_PORTS = [27311, 27312, 27313]
JOINED_PORT = 27314
WITNESS_PORTS = [27315, 27316, 27317]
INIT_PORTS = [27325, 27326, 27327]
SINGLE_PORTS = {"limits": 27321, "voided": 27322, "migration": 27323, "archived": 27324,
                "split": 27318}
CHILD_PORT = 27319
MACHINES_PORT = 27320
DATABASES = 16
PLAIN_SIZE_MAX = 1024 * 1024  # expected.json has only the hash of a larger string.
# What CONFIG SET changes for the whole cluster.
SETTINGS = """changes-stream changes-stream-length lfu-decay-time lfu-log-factor maxmemory
    maxmemory-policy maxmemory-samples""".split()
NEWER_SETTINGS = ["json-empty-documents", "redis-compatibility"]  # since 834378b9
# How everything in a key is read, by its type.
READS = {
    "string": [("GET",)],
    "hash": [("HKEYS",), ("HVALS",)],
    "list": [("LRANGE", 0, -1)],
    "set": [("SMEMBERS",)],
    "zset": [("ZRANGE", 0, -1, "WITHSCORES")],
    "stream": [("XRANGE", "-", "+"), ("XINFO", "STREAM", "FULL", "COUNT", 0)],
    "ReJSON-RL": [("JSON.GET",)],
    "MBbloom--": [("BF.INFO",), ("BF.MEXISTS", *"abcdefgh")],
    "trietype0": [("FT.SUGGET", "", "MAX", 1000, "WITHSCORES", "WITHPAYLOADS")],
}


class FixedPorts:
    """In place of the random ones of a test: waits until no other test has them."""

    def __init__(self, free_ports, ports):
        assert all(port in library.RECORDED_PORTS for port in ports)
        self.ports = list(ports)
        lock = os.open(os.path.join(free_ports.folder, str(ports[0])), os.O_CREAT | os.O_RDWR,
                       0o600)
        fcntl.flock(lock, fcntl.LOCK_EX)
        free_ports.locks.append(lock)

    def take(self):
        return self.ports.pop(0)


def archive(release):
    return os.path.join(released.HERE, "samples", release + ".tar.xz")


def unpack(release, folder, *clusters):
    """Unpacks the files of some clusters, such as "alone". Returns expected.json."""
    with tarfile.open(archive(release)) as tar:
        for member in tar:
            if member.name.split("/")[0] in (*clusters, "expected.json"):
                tar.extract(member, folder)
    with open(os.path.join(folder, "expected.json"), encoding="utf-8") as file:
        return json.load(file)


def alone(env, binary=None):
    """The cluster of one, not started; its directory is env.folder/alone/data1."""
    return make(env, "alone", ALONE_PORTS, binary)


def three(env, binary=None):
    """The first three servers of the other one, and the one that replaced the third."""
    made = make(env, "three", THREE_PORTS + [JOINED_PORT], binary)
    joined = library.Server(made.binary, 4, JOINED_PORT, os.path.join(env.folder, "three"), [])
    joined.arguments = env.joining(joined, made.server(1)) + SERVER_OPTIONS
    etcd.open_port(env, joined)
    env.servers.append(joined)
    return made, joined


def witness(env: library.Environment) -> library.Cluster:
    """The cluster whose third server is a witness, not started."""
    made: library.Cluster = make(env, "witness", WITNESS_PORTS, None)
    made.server(3).arguments.append("--witness")
    return made


def single(env: library.Environment, name: str) -> library.Cluster:
    """One of the clusters in SINGLE_PORTS, not started."""
    return make(env, name, [SINGLE_PORTS[name]], None)


def start_empty(env: library.Environment, release: str, level: int,
                binary: str | None = None) -> library.Cluster:
    """Starts a cluster of one without keys, which is still at the feature level of a release."""
    unpack(release, env.folder, "voided")
    made: library.Cluster = make(env, "voided", [SINGLE_PORTS["voided"]], binary).start()
    expect_equal(env.json(made, "upgrade")["level"], level, "the feature level")
    expect_equal(resp.ask(made.wait_leader().client_address, "FLUSHALL"), b"OK", "FLUSHALL")
    return made


SERVER_OPTIONS = ["--segment-size", "4M"]


def make(env, name, ports, binary):
    folder = os.path.join(env.folder, name)
    os.makedirs(folder, exist_ok=True)
    made = library.Cluster(binary or env.binary, folder, FixedPorts(env.ports, ports),
                           min(len(ports), 3), None,
                           ["--io", env.io] + library.ELECTIONS + SERVER_OPTIONS)
    for server in made.servers:
        etcd.open_port(env, server)
    env.servers += made.servers
    return made


# ---- what is in a cluster ----

def plain(value):
    """A reply as JSON can hold it; bytes become characters one by one."""
    if isinstance(value, resp.Map):
        return {plain(name): plain(item) for name, item in value
                if not name.startswith(b"radix-tree")}  # about memory
    if isinstance(value, list):
        return [plain(item) for item in value]
    if isinstance(value, bytes) and len(value) > PLAIN_SIZE_MAX:
        return "SHA-256 " + hashlib.sha256(value).hexdigest()
    return value.decode("latin-1") if isinstance(value, bytes) else value


def read_key(connection, key):
    kind = connection.ask("TYPE", key).decode()
    replies = connection.pipeline([
        words[:2] + (key,) + words[2:] if words[0] == "XINFO" else words[:1] + (key,) + words[1:]
        for words in READS[kind]])
    found = {"type": kind, "value": plain(replies), "expires": connection.ask("PEXPIRETIME", key)}
    if kind == "hash":
        fields = replies[0]
        found["fields expire"] = connection.ask("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)
    return found


def strings(cluster):
    """Each string of the first database with its revision, and when it expires; as hex."""
    found = {}
    with cluster.client() as client:
        for item in client.scan():
            stat = native.stat_of(client.call(native.STAT, key=item.key))
            found[item.key.hex()] = {"value": item.value.hex(), "revision": item.revision,
                                     "expires": stat.expires}
    return found


def contents(cluster, shard=None):
    """All that clients can read with the native protocol, and with those of Redis and etcd. Only
    shard 0 has etcd's keys and several databases."""
    databases = {}
    with resp.Connection(cluster.wait_leader().client_address, protocol=3) as connection:
        for number in range(1 if shard else DATABASES):
            connection.ask("SELECT", number)
            databases[str(number)] = {plain(key): read_key(connection, key)
                                      for key in connection.ask("KEYS", "*")}
        trusted = plain(connection.ask("KV.TRUSTED"))
        users = plain(connection.ask("ACL", "LIST"))
        events = plain(connection.ask("CONFIG", "GET", "notify-keyspace-events"))
        functions = plain(connection.ask("FUNCTION", "LIST", "WITHCODE"))
        settings = plain(connection.ask("CONFIG", "GET", *SETTINGS))
        newer_settings = plain(connection.ask("CONFIG", "GET", *NEWER_SETTINGS))
    return {"strings": strings(cluster) if shard is None else {}, "databases": databases,
            "users": users, "events": events, "functions": functions, "settings": settings,
            "trusted": trusted, "newer settings": newer_settings,
            "search": {name: plain(value) for name, value
                       in search_sample.contents(cluster.wait_leader()).items()},
            "etcd": {} if shard else etcd_sample.contents(cluster.wait_leader())}


def links(cluster: library.Cluster) -> list[dict[str, Any]]:
    """The sources that the cluster follows."""
    with resp.Connection(cluster.wait_leader().client_address, protocol=3) as connection:
        return plain(connection.ask("KV.FOLLOWING"))


def link_records(cluster: library.Cluster) -> dict[str, Any]:
    """What `kvapp migrate` has stored for its next run, by link."""
    with resp.Connection(cluster.wait_leader().client_address, protocol=3) as connection:
        return {link["link"]: plain(connection.ask("KV.FOLLOWING", link["link"]))
                for link in links(cluster)}


def replay(build, data, level):
    """
    Applies the log of server 1 entry by entry. Gives the digest at each index, and the commands of
    this feature level that the log does not have.
    """
    done = subprocess.run([os.path.join(build, "test", "compat", "replay"), data, "1", str(level)],
                          capture_output=True, check=False)
    if done.returncode != 0:
        raise AssertionError("replay: %s" % done.stderr.decode())
    pairs = [line.split() for line in done.stdout.decode().splitlines()]
    return ({index: digest for index, digest in pairs if index != "missing"},
            [name for index, name in pairs if index == "missing"])
