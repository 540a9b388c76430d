"""
The life of a cluster, with only the manual's commands and under load. Each machine has a network
namespace and a control group. Three machines grow to four shards on six. A member moves, a machine
is replaced, the certificates are renewed, the CA is rotated, and a machine is revoked. Then all
machines are destroyed, and the backup is restored onto other addresses.

No machine's file may change, and no write that was acknowledged before the backup may be lost.
"""

import collections
import itertools
import json
import re
import shlex
import shutil
import ssl
import sys
import threading
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import resp
from cluster import Environment, Server
from control_group import container, oom_kills
from hosts import START, WAIT_S, Site, network, write_script
from manual import commands_of
from namespaces import enter_namespaces
from sharded_cluster import slot_of
from tap import case, expect, expect_equal, release_of, run, wait_until
from workstation import client_address, start_and_wait

HOSTS = [f"db{number}" for number in range(1, 14)]
MACHINE_MIB = 384
BATCH = 20
# A new machine takes two commands, and a known one none. A restore takes two more on each machine.
COMMANDS = {"start": 2 + 3 * 2, "grow": 4 + 3 * 2, "move": 1, "replace": 2 + 2, "renew": 1,
            "rotate": 3, "revoke": 1, "restore": 2 + 6 * 4}
# Unlike `ip netns exec`, nsenter leaves the control groups visible.
ON_HOST = '#!/bin/sh\ncd "{home}" && exec nsenter --net=/run/netns/{host} "{binary}" "$@"\n'
GONE = (OSError, resp.Closed, resp.NoAnswer)


class Operator(Site):
    """Counts the commands that the operator types. Those that only look do not count."""

    def __init__(self, env: Environment) -> None:
        self.step = "start"
        self.counts: collections.Counter[str] = collections.Counter()
        self.files: dict[str, bytes] = {}  # as they were at each machine's first start
        self.groups: list[str] = []
        super().__init__(env, "", "", hosts=HOSTS)

    def paste(self, command: str, where: Path | None = None) -> str:
        self.counts[self.step] += not command.startswith("kvapp server ")
        return super().paste(command, where)

    def look(self, words: str) -> Any:
        return json.loads(self.attempt(f"kvapp client --json {words}")[1].splitlines()[0])

    def start(self, host: str, command: str = START) -> None:
        self.counts[self.step] += 1
        self.files[host] = (self.root / host / "kvapp.conf").read_bytes()
        script = self.root / "bin" / host
        write_script(script, ON_HOST.format(home=self.root / host, host=host,
                                            binary=self.env.binary))
        server = Server(str(script), HOSTS.index(host) + 1, 8080, self.env.folder,
                        shlex.split(command)[2:])
        self.groups.append(self.env.after_servers.enter_context(container(server, MACHINE_MIB)))
        self.env.servers.append(server)
        self.servers[host] = server
        start_and_wait(server)

    def layout(self) -> list[tuple[Any, list[str]]]:
        """Each shard's slots and hosts. A witness has a question mark."""
        return [(shard["slots"], sorted(one["address"].split(":")[0] + "?" * bool(one["witness"])
                                        for one in shard["members"]))
                for shard in self.look("shard list").get("shards", [])
                if shard["state"] == "serving" and not shard["split"]]

    def data_members(self) -> list[str]:
        return [client_address(one["address"]) for shard in self.look("shard list")["shards"]
                for one in shard["members"] if not one["witness"]]

    def is_healthy(self) -> bool:
        return self.attempt("kvapp client --timeout 2s health")[0] == 0

    def settle(self, *hosts_by_shard: str) -> None:
        """Waits until the shards are on these hosts, and each host runs exactly its members."""
        wanted = [sorted(hosts.split()) for hosts in hosts_by_shard]
        wait_until(lambda: [hosts for _, hosts in self.layout()] == wanted, 2 * WAIT_S,
                   f"the shards are on {wanted}")
        wait_until(self.is_healthy, WAIT_S, "the cluster is healthy")
        for host in self.running():
            names = {"kvapp-agent"} | {f"kvapp-shard-{shard}" for shard, hosts in enumerate(wanted)
                                       if {host, host + "?"} & set(hosts)}
            wait_until(lambda host=host, names=names: self.servers[host].children().keys() == names,
                       WAIT_S, f"{host} runs {sorted(names)}")

    def expect_first_files(self) -> None:
        for host, text in self.files.items():
            expect((self.root / host / "kvapp.conf").read_bytes() == text, "a changed file", host)


class Application:
    """A Redis Cluster client with the login that `user add` has printed."""

    def __init__(self, site: Operator, trust: ssl.SSLContext, seed: str) -> None:
        self.site, self.trust, self.seed = site, trust, seed
        self.connections: dict[str, resp.Connection] = {}
        self.owners: dict[int, str] = {}  # by slot

    def connect(self, address: str) -> resp.Connection:
        if address not in self.connections:
            connection = self.connections[address] = resp.Connection(address, 10, tls=self.trust)
            if (reply := connection.ask("AUTH", *self.site.url())) != b"OK":
                raise resp.Closed(reply)
            connection.ask("CLUSTER", "SLOTS")
        return self.connections[address]

    def close(self) -> None:
        while self.connections:
            self.connections.popitem()[1].close()

    def send(self, *words: str) -> Any:
        """The keys must have one slot. Returns None if the connection has failed."""
        slot = slot_of(words[1])
        try:
            for _ in range(3):
                reply = self.connect(self.owners.get(slot, self.seed)).ask(*words)
                if not (isinstance(reply, resp.Error) and reply.code == "MOVED"):
                    return reply
                self.owners[slot] = reply.split()[2].decode()
        except GONE:
            self.close()
            self.owners.pop(slot, None)
        return None


def keys_of(batch: str) -> list[str]:
    return [f"{batch}:{index}" for index in range(BATCH)]


def value_of(key: str) -> str:
    return key * 10


class Writer(threading.Thread):
    """Writes batches of new keys, all over the slots."""

    def __init__(self, site: Operator, trust: ssl.SSLContext, name: str) -> None:
        super().__init__(daemon=True, name=name)
        self.application = Application(site, trust, "db1:9080")
        self.acknowledged: list[str] = []
        self.failure_count = 0
        self.stopping = threading.Event()
        site.env.load.append(self)
        self.start()

    def run(self) -> None:
        for number in itertools.count():
            if self.stopping.wait(0.02):
                break
            batch = f"{{{number % 200}}}:{self.name}:{number}"
            words = (word for key in keys_of(batch) for word in (key, value_of(key)))
            if self.application.send("MSET", *words) == b"OK":
                self.acknowledged.append(batch)
            else:
                self.failure_count += 1
        self.application.close()

    def advance(self) -> None:
        """Waits for 40 writes in a row that succeed, which reach every shard."""
        start = [len(self.acknowledged), self.failure_count]

        def has_succeeded() -> bool:
            if self.failure_count != start[1]:
                start[:] = len(self.acknowledged), self.failure_count
            return len(self.acknowledged) >= start[0] + 40

        wait_until(has_succeeded, WAIT_S, "the writes succeed")

    def stop_quietly(self) -> None:
        self.stopping.set()


# ---- the steps ----

def grow(site: Operator, _: ssl.SSLContext) -> None:
    site.paste("kvapp client config set check-slots enforce")
    [split] = commands_of("SHARDS.md", "Splitting a shard")
    expect_equal(site.join(site.paste(f"{split} --yes --no-wait")), ["db4", "db5", "db6"])
    site.settle("db1 db2 db3", "db4 db5 db6?")
    for words in "0 db3 db6 --witness db1", "1 db2 db6 --witness db5":
        output = site.paste(f"kvapp client shard split {words} --yes")
        expect("ssh " not in output, "a command for a known machine", output)
    site.settle("db1 db2 db3", "db4 db5 db6?", "db3 db6 db1?", "db2 db6 db5?")


def move(site: Operator, _: ssl.SSLContext) -> None:
    """The member is from before the first split, so shard 3's directory is inside of its own."""
    site.paste("kvapp client shard move 0 db2 db4")
    site.settle("db1 db4 db3", "db4 db5 db6?", "db3 db6 db1?", "db2 db6 db5?")
    wait_until(lambda: not (site.root / "db2/data/IDENTITY").exists(), WAIT_S, "db2 deletes it")


def replace(site: Operator, _: ssl.SSLContext) -> None:
    """The old machine returns afterwards, and must not disturb its successor."""
    def dead_member(shard: int) -> int:
        listed = site.look(f"--shard {shard} member list")
        return next((one["id"] for one in listed.get("members", [])
                     if listed["answered"] == listed["leader"] and not one["connected"]
                     and one["address"].startswith("db3:")), 0)

    site.servers["db3"].kill()
    for shard in 0, 2:
        old = wait_until(lambda shard=shard: dead_member(shard), WAIT_S, "db3 counts as dead")
        output = site.paste(f"kvapp client --shard {shard} member replace {old} db7")
    expect_equal(site.join(output), ["db7"])
    site.servers["db3"].start()
    site.settle("db1 db4 db7", "db4 db5 db6?", "db7 db6 db1?", "db2 db6 db5?")


def renew(site: Operator, trust: ssl.SSLContext) -> None:
    """No certificate is about to expire, but a new name makes them all due."""
    def has_name(address: str) -> bool:
        with resp.Connection(address, WAIT_S, tls=trust) as connection:
            return ("DNS", "kvapp.example") in connection.socket.getpeercert()["subjectAltName"]

    site.paste(commands_of("SECURITY.md", "Certificates")[0] + " --names kvapp.example")
    wait_until(lambda: all(map(has_name, site.data_members())), WAIT_S, "the new certificates")


def rotate(site: Operator, trust: ssl.SSLContext) -> None:
    for command in commands_of("SECURITY.md", "Rotating the CA"):
        site.paste(command, site.directory)
        trust.load_verify_locations(site.directory / "certs/ca.pem")
    site.wait_for_authorities()
    for address in site.data_members():  # A client that has only the new CA can connect.
        resp.Connection(address, WAIT_S, tls=site.tls()).close()


def revoke(site: Operator, _: ssl.SSLContext) -> None:
    def states() -> dict[str, str]:
        listed = site.look("machines")["machines"]
        return {one["name"].split(":")[0]: one["state"] for one in listed}

    joined = dict.fromkeys(HOSTS[:7], "joined")
    wait_until(lambda: states() == joined, WAIT_S, "all machines have followed the rotation")
    earlier = len(site.servers["db3"].log())
    site.paste("kvapp client revoke server db3")
    wait_until(lambda: "no server tells this machine" in site.servers["db3"].log()[earlier:],
               WAIT_S, "db3 is cut off")
    del joined["db3"]
    expect_equal(states(), joined, "the machines")
    site.settle("db1 db4 db7", "db4 db5 db6?", "db7 db6 db1?", "db2 db6 db5?")


def destroy(site: Operator) -> None:
    """Only the backup and the administrator's file with the CA are left."""
    for host, server in site.servers.items():
        server.kill()
        shutil.rmtree(site.root / host)
    site.files.clear()
    for file in site.directory.glob("server-*.conf"):
        file.unlink()


def restore(site: Operator, backup: Path) -> None:
    hosts = HOSTS[7:]
    output = site.paste(f"kvapp init --restore {' '.join(hosts)}")
    for command in re.findall(r"(?m)^    (ssh \w+ kvapp join .*)", output):
        site.paste(command)
    for host in hosts:
        site.paste(f"scp -r {backup} {host}:backup")
        site.paste(f"ssh {host} kvapp restore backup --config kvapp.conf")
    site.paste(START)
    wait_until(lambda: len(site.layout()) == 4 and site.is_healthy(), WAIT_S, "all shards serve")


def expect_stored(site: Operator, batches: list[str]) -> None:
    application = Application(site, site.tls(), site.data_members()[0])
    for batch in batches:
        keys = keys_of(batch)
        expect_equal(application.send("MGET", *keys), [value_of(key).encode() for key in keys])
    application.close()


@case(timeout=900, alone=True)
def machines_keep_their_files_from_the_first_start_to_a_restore(env: Environment) -> None:
    env.binary = release_of(env)
    with network(Path(env.folder), HOSTS):
        site = Operator(env)
        trust = site.tls()
        writers = [Writer(site, trust, name) for name in ("first", "second")]
        for step in grow, move, replace, renew, rotate, revoke:
            site.step = step.__name__
            step(site, trust)
            for writer in writers:
                writer.advance()
            site.expect_first_files()

        site.step, backup = "restore", site.root / "home/backup"
        slots = [slots for slots, _ in site.layout()]
        batches = [batch for writer in writers for batch in list(writer.acknowledged)]
        site.paste(f"kvapp client backup {backup}")
        site.expect_first_files()
        destroy(site)
        for writer in writers:
            writer.stop_quietly()
        restore(site, backup)
        expect_equal([slots for slots, _ in site.layout()], slots, "the slots")
        expect_stored(site, batches)
        site.expect_first_files()
        expect(not any(map(oom_kills, site.groups)), "a process was killed for lack of memory")
        print(f"# {len(batches) * BATCH} keys, {site.counts.total()} commands")
        expect_equal(dict(site.counts), COMMANDS, "the operator's commands")


enter_namespaces()
run()
