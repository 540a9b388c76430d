"""
What happens to a cluster besides its ordinary load: the manual's procedures, common accidents, and
the applications' occasional jobs. Several actions can run at once. Each ends its own trouble.
"""

import concurrent.futures
import contextlib
import functools
import json
import random
import re
import shutil
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from applications import BATCH_BYTES, Application, Bitmaps, Documents, Sessions
from clients import Client, Http, Request, error_of
from deployment import GONE, Deployment
from machine import PORT, Machine, Member
from namespaces import slow_link_to
from recovery import add_memory_if_outgrown, await_recovery, learn_node_id
from resp import encode
from restores import restore
from small_disk import fill, frozen, hidden, make_room
from splits import await_end_of_split, begin_split, cancel_split, dismiss, move_member
from timeline import Span
from trust import install_key, renew, revoke, rotate

ROLES = ("leader", "follower", "third")  # The third server is the witness, if there is one.
DURATIONS_S = (1, 4, 10, 10)


class Stage:
    """What the actions of a step share."""

    def __init__(self, site: Deployment, applications: dict[str, Any],
                 watch: Callable[[Member], None]) -> None:
        self.site, self.applications, self.watch = site, applications, watch
        self.locks = [threading.Lock() for _ in site.active]  # by position in site.active

    def positions(self, shard: int) -> dict[str, int]:
        """The position of the machine that has each role in a shard now."""
        leader = self.site.timeline.leader(shard)
        ranked = sorted((one for one in self.site.members_of(shard)
                         if one.machine in self.site.active),
                        key=lambda member: (not member.has_data, member.id != leader))
        return {role: self.site.active.index(member.machine) for role, member in zip(ROLES, ranked)}


class Context(NamedTuple):
    """One execution of an action."""
    stage: Stage
    site: Deployment
    chance: random.Random
    name: str
    position: int  # of the machine that it concerns
    shard: int
    duration_s: int

    @property
    def machine(self) -> Machine:
        return self.site.active[self.position]

    def application(self, name: str) -> Any:
        """An instance in the action's shard, unless a split has left it none."""
        return min(self.stage.applications[name],
                   key=lambda one: one.client.member.shard != self.shard)

    def watch(self, members: list[Member]) -> None:
        for member in members:
            self.stage.watch(member)

    def span(self, **traits: bool) -> contextlib.AbstractContextManager[Span]:
        return self.site.timeline.span(self.name, **traits)

    @contextlib.contextmanager
    def client(self, application: Application | None = None) -> Iterator[Client]:
        """
        Connects to the action's machine, if that has the data. The client can use the keys of
        `application`.
        """
        name = f"{self.chance.getrandbits(32):x}"
        shard = application.client.member.shard if application else self.shard
        tag = application.tag if application else self.site.draw_tag(shard, self.chance)
        servers = self.site.data_members(shard)
        server = next((one for one in servers if one.id == self.machine.id),
                      self.chance.choice(servers))
        with Client(self.site, server, name, tag) as client:
            yield client

    @contextlib.contextmanager
    def trouble(self, of_all: bool = False, is_exclusive: bool = False,
                **traits: bool) -> Iterator[None]:
        """
        Impairs the action's machine, or all machines, until they have recovered. A machine has one
        trouble at a time, and an exclusive trouble waits until no machine has another.
        """
        everyone = range(len(self.site.active))
        positions = everyone if of_all else [self.position]
        with contextlib.ExitStack() as stack:
            for position in everyone if is_exclusive else positions:
                stack.enter_context(self.stage.locks[position])
            self.site.pause(0)
            troubled = frozenset(self.site.active[position].id for position in positions)
            name = self.name if of_all else f"{self.name} of {self.machine}"
            stack.enter_context(self.site.timeline.span(name, troubled, **traits))
            self.site.impaired.update(troubled)
            yield
            self.site.impaired.difference_update(troubled)
            for position in positions:
                await_voters(self.site, self.site.active[position])


def await_voters(site: Deployment, machine: Machine) -> None:
    def why_not_voter(member: Member) -> str:
        with Http(site, member, member.http_address) as client:
            status, text = client.request("/health/voter")
        if status == 200:
            return ""
        if "is not a voter yet" in text:
            add_memory_if_outgrown(site, member)
        return f"{member.address} has not caught up: {text.strip()}"

    for one in machine.members.values():
        if one.shard in site.timeline.shard_numbers:
            await_recovery(site, functools.partial(why_not_voter, one))


def stop(site: Deployment, machine: Machine) -> None:
    machine.expected_end = True
    machine.ask_to_end()
    await_recovery(site, lambda: f"{machine} ignores SIGTERM" * machine.running)
    if machine.process.returncode != 0:
        site.timeline.violate(1, f"{machine} {machine.cause_of_exit()}")


# ---- procedures ----

def backup(context: Context) -> None:
    site, shard_count = context.site, len(context.site.slots)
    with context.span() as span:
        path = Path(site.env.folder, f"{context.chance.getrandbits(32):x}.backup")
        site.run("client", "backup", path)
        for manifest in path.glob("*.manifest"):
            if (count := len(json.loads(manifest.read_bytes())["shards"])) < shard_count:
                site.timeline.violate(6, f"a backup has only {count} of {shard_count} shards",
                                      since=span.start)


def snapshot(context: Context) -> None:
    with context.span():
        context.site.run("client", "snapshot")


def leader_transfer(context: Context) -> None:
    with context.span():
        site, shard = context.site, context.shard
        others = [one for one in site.data_members(shard) if one.id != site.timeline.leader(shard)]
        site.run("client", *site.shard_option(shard), "leader", "transfer",
                 context.chance.choice(others).node_id)


def restart(context: Context) -> None:
    with context.trouble():
        stop(context.site, context.machine)
        context.site.start(context.machine)


def replace_machine(context: Context) -> list[Member]:
    """Replaces the action's machine, which has just been killed. Returns the new members."""
    site, old = context.site, context.machine
    if not old.members:
        site.start(old)
        return []
    new = site.new_machine()
    new.set_memory(old.memory_mib)
    site.pause(3)  # until the leader considers it dead

    def why_not_replaced(lost: Member, successor: Member) -> str:
        with site.editing:
            done = site.run("client", *site.shard_option(lost.shard), "member", "replace",
                            lost.node_id, successor.address)
        is_done = site.file_of(new) and any(one["address"] == successor.address
                                            for one in site.listed_members(lost.shard))
        return "" if is_done else f"member replace fails: {done.stderr.decode().strip()}"

    for shard, member in old.members.items():
        added = new.add_member(shard, member.has_data)
        await_recovery(site, functools.partial(why_not_replaced, member, added))
        learn_node_id(site, added)
    site.join(new)
    site.start(new)
    site.active[context.position] = new
    return list(new.members.values())


def replacement(context: Context) -> None:
    """A machine is lost with its disk. No cluster survives that during another failure."""
    with context.trouble(is_exclusive=True):
        context.machine.kill()
        members = replace_machine(context)
    context.watch(members)


def undo(context: Context) -> None:
    """Reverts a DEL from the log in a member's data directory."""
    prefix = f"Order:{context.chance.getrandbits(32):x}:"
    with context.span(), context.client() as client:
        keys = [f"{prefix}{number}{client.tag}" for number in range(200)]
        client.send("transaction", *(["SET", key, "paid"] for key in keys))
        client.ask("DEL", *keys)
        context.site.run("undo", client.member.directory, "--command", "del", "--pattern",
                         prefix + "*", "--yes", *context.site.shard_option(client.member.shard))


def split_onto(context: Context, known: list[Machine]) -> None:
    """Moves half of a shard's slots to three machines, unless the operator cancels in time."""
    site, chance = context.site, context.chance
    child = len(site.timeline.shard_numbers)
    cancels, restarts = chance.random() < 0.3, chance.random() < 0.3
    new = [site.new_machine() for _ in range(3 - len(known))]
    with site.timeline.span(f"split of shard {context.shard}"):
        members = begin_split(site, context.shard, child, chance.sample(known + new, 3))
        # A split that lacks a server waits, so it can always be cancelled.
        started = new[1:] if cancels and chance.random() < 0.5 else new
        for machine in started:
            site.start(machine)
            site.newcomers.append(machine)
        site.pause(chance.uniform(0, 2))
        if restarts:
            machine = chance.choice(known or started)
            with site.timeline.span(f"kill of {machine}", frozenset([machine.id] * bool(known))):
                machine.kill()
                site.start(machine)
                await_voters(site, machine)
        if cancels and cancel_split(site, child, members):
            await_end_of_split(site, child)
            for member in members:
                dismiss(site, member)
            return
        site.learn_shards(await_end_of_split(site, child + 1))
        for member in members:
            learn_node_id(site, member)
        context.watch(members)


def split(context: Context) -> None:
    """The step's other actions hit only the old machines."""
    with context.site.reshaping:
        split_onto(context, [])


def split_onto_known(context: Context) -> None:
    """One to three of the machines are enrolled already, and get more memory just before."""
    with context.site.reshaping, contextlib.ExitStack() as stack:
        for lock in context.stage.locks:
            stack.enter_context(lock)
        split_onto(context, context.chance.sample(context.site.active,
                                                  context.chance.randint(1, 3)))


def move(context: Context) -> None:
    """Moves a member to a new or a known machine. Its old machine may be down meanwhile."""
    site, chance, shard = context.site, context.chance, context.shard
    is_down, prefers_known = chance.random() < 0.3, chance.random() < 0.7
    with site.reshaping, context.trouble(is_exclusive=is_down or prefers_known):
        source = context.machine
        known = [one for one in site.in_use if shard not in one.members and prefers_known]
        if is_down:
            source.kill()
        old = source.members[shard]
        new = move_member(site, old, chance.choice(known) if known else site.new_machine())
        if is_down:
            site.start(source)
        dismiss(site, old)
        await_voters(site, new.machine)
    context.watch([new])


def renewal(context: Context) -> None:
    with context.site.certifying, context.span():
        renew(context.site, f"n{context.chance.getrandbits(32):x}.example")


def rotation(context: Context) -> None:
    """Replaces the CA. The operator does not wait for machines that are down."""
    with context.site.certifying, context.span():
        rotate(context.site)


def revocation(context: Context) -> None:
    """A machine's file has leaked. The machine gets a new key, or is replaced."""
    site, members = context.site, []
    with site.certifying, context.trouble(is_exclusive=True):
        machine = context.machine
        if not machine.members:
            return
        file = revoke(site, machine)
        site.pause(context.duration_s)
        if context.chance.random() < 0.7:
            install_key(site, machine, file)
        else:
            machine.kill()
            members = replace_machine(context)
    context.watch(members)


# ---- accidents ----

def kill(context: Context) -> None:
    with context.trouble():
        context.machine.kill()
        context.site.pause(context.duration_s)
        context.site.start(context.machine)


def process_crash(context: Context) -> None:
    """One server of a machine is killed. The service restarts it, and the others continue."""
    with context.trouble():
        if member := context.machine.members.get(context.shard):
            context.site.starter.submit(member.kill).result()


def hang(context: Context) -> None:
    with context.trouble():
        context.machine.pause()
        context.site.pause(context.duration_s)
        context.machine.resume()


def full_disk(context: Context) -> None:
    with context.trouble():
        for _ in range(2 * context.duration_s):  # The other program also takes what is freed.
            fill(context.machine)
            context.site.pause(0.5)
        make_room(context.machine)


def stalled_disk(context: Context) -> None:
    with context.trouble(), frozen(context.machine):
        context.site.pause(context.duration_s)


def slow_link(context: Context) -> None:
    """The link to a follower in another site is congested."""
    context = context._replace(position=context.stage.positions(context.shard)["follower"])
    with context.trouble(is_slow_link=True), slow_link_to(
            context.machine.host, PORT + context.shard, context.chance.choice((5, 10))):
        context.site.pause(5 + context.duration_s)


def power_failure(context: Context) -> None:
    with context.trouble(of_all=True):
        for machine in context.site.active:
            machine.kill()
        for machine in context.site.active:
            context.site.start(machine)


def old_copy(context: Context) -> None:
    """
    A job copies a running machine's data. Later the disk breaks, and the operator starts the
    machine from the copy. It needs all other machines to catch up.
    """
    site = context.site
    with context.trouble(is_exclusive=True):
        machine = context.machine
        data = Path(machine.data)
        copy = Path(site.env.folder, f"{context.chance.getrandbits(32):x}.copy")
        machine.pause()
        site.pause(0.2)  # until its last writes have completed
        subprocess.run(["cp", "-a", data, copy], check=True)
        machine.resume()
        site.pause(context.duration_s)
        machine.kill()
        machine.empty_disk()
        subprocess.run(["cp", "-a", f"{copy}/.", data], check=True)
        shutil.rmtree(copy)
        site.start(machine)


def stale_description(context: Context) -> None:
    """A machine starts with the description that it had saved at first, or without any."""
    with context.trouble():
        machine = context.machine
        machine.kill()
        if machine.old_state and context.chance.random() < 0.8:
            machine.state.write_bytes(machine.old_state)
        else:
            machine.state.unlink(missing_ok=True)
        context.site.start(machine)


def misconfigure(context: Context, directories: dict[Machine, Path]) -> None:
    """Runs stopped servers with a mistake for a while. They may refuse to start."""
    site = context.site
    for machine, directory in directories.items():
        site.start(machine, directory, may_refuse=True)
    site.pause(max(4, context.duration_s))
    if site.health(timeout_s=2).get("ok"):
        users = site.run("client", "acl", "users")
        if users.returncode == 0 and b"app" not in users.stdout:
            site.timeline.violate(4, "health is OK, but the cluster has lost its users and data")
    for machine in directories:
        machine.kill()


def restart_elsewhere(context: Context) -> None:
    """A service manager starts all servers with their usual files, but in another directory."""
    with context.trouble(of_all=True):
        directories = {machine: machine.home / "elsewhere" for machine in context.site.active}
        for machine, directory in directories.items():
            machine.kill()
            directory.mkdir(exist_ok=True)
        misconfigure(context, directories)
        for machine in directories:
            context.site.start(machine)


def unmounted_disks(context: Context) -> None:
    """After a power failure, one, two or all machines start before their disks are mounted."""
    site = context.site
    with context.trouble(of_all=True):
        chosen = context.chance.sample(site.active, context.chance.randint(1, 3))
        with contextlib.ExitStack() as stack:
            for machine in chosen:
                machine.kill()
                stack.enter_context(hidden(machine.data))
            misconfigure(context, {machine: machine.home for machine in chosen})
        for machine in chosen:
            site.start(machine)


def wiped_disk(context: Context) -> None:
    """A machine starts with an empty disk, until the operator replaces it."""
    with context.trouble(is_exclusive=True):
        machine = context.machine
        machine.kill()
        subprocess.run(["find", machine.data, "-type", "f", "-delete"], check=True)
        misconfigure(context, {machine: machine.home})
        members = replace_machine(context)
    context.watch(members)


def forgotten_option(context: Context) -> None:
    """An edit of a server's file drops a line. The operator restores the line later."""
    with context.trouble():
        machine = context.machine
        text = machine.config.read_text()
        option = "witness" if not machine.data_count else context.chance.choice(
            ("cluster", "etcd-port", "initial-admin", "maxmemory-policy", "segment-size"))
        stop(context.site, machine)
        machine.config.write_text(re.sub(rf"(?m)^{option} = .*\n", "", text))
        misconfigure(context, {machine: machine.home})
        machine.config.write_text(text)
        context.site.start(machine)


# ---- disasters, after the load has stopped ----

def counters_of(context: Context) -> list[bytes]:
    return [one.client.key.encode() for instances in context.stage.applications.values()
            for one in instances]


def restore_in_place(context: Context) -> None:
    with context.span():
        restore(context.site, counters_of(context), onto_others=False)


def restore_elsewhere(context: Context) -> None:
    with context.span():
        restore(context.site, counters_of(context), onto_others=True)


# ---- jobs of applications ----

def mass_deletion(context: Context) -> None:
    """Deletes half of the sessions, as a range or from an unsorted list."""
    sessions = context.application("sessions")
    with context.span(is_large_write=True), context.client(sessions) as client:
        if context.chance.random() < 0.2:
            context.site.run("client", *context.site.shard_option(client.member.shard),
                             "delete-range", "--start", sessions.key(0).decode(),
                             "--end", sessions.key(sessions.count // 2).decode())
            return
        command = context.chance.choice(("DEL", "UNLINK"))
        count = context.chance.choice((1000, 5000))
        for _ in range(round(0.7 * sessions.count / count)):  # Some keys are drawn twice.
            numbers = context.chance.choices(range(sessions.count), k=count)
            client.ask(command, *map(sessions.key, numbers))


def bulk_import(context: Context) -> None:
    """Adds sessions as fast as it can, and retries what is refused."""
    sessions = context.application("sessions")
    with context.span(is_large_write=True), context.client(sessions) as client:
        for _ in range(context.site.setup.capacity // 2 // BATCH_BYTES):
            if error_of(client.send("transaction", sessions.batch(BATCH_BYTES))):
                context.site.pause(0.03)


def upload(context: Context) -> None:
    """Overwrites a few values quickly, so that the log grows by 40 MiB, but the data does not."""
    with context.span(), context.client() as client:
        for number in range((40 << 20) // BATCH_BYTES):
            key = f"Upload:{number % 8}{client.tag}"
            client.send("transaction", ["SET", key, context.chance.randbytes(BATCH_BYTES)])
            context.site.pause(0.01)


def bitop(context: Context) -> None:
    bitmaps = context.application("bitmaps")
    with context.span(is_large_write=True), context.client(bitmaps) as client:
        client.send(context.chance.choice(("alone", "transaction")),
                    ["BITOP", "NOT", "Absent" + client.tag, "Visitors" + client.tag])
        client.ask("DEL", "Absent" + client.tag)


def new_index_field(context: Context) -> None:
    field = context.application("documents").field(
        f"label{context.chance.getrandbits(16)}", "TAG")
    with context.span(), context.client() as client:
        client.ask("FT.ALTER", "Documents", "SCHEMA", "ADD", *field)
        client.ask("FT.SEARCH", "Documents", f"@{field[0].lstrip('$.')}:{{new}}")


REPORT = ("FT.AGGREGATE", "Documents", "*", "TIMEOUT", 0, "LOAD", 1, "@body", "APPLY",
          'split(@body, " ")', "AS", "word", "GROUPBY", 1, "@word", "REDUCE", "COUNT", 0, "AS",
          "count", "SORTBY", 2, "@count", "DESC", "MAX", 10)


def report(context: Context) -> None:
    with context.span(), context.client() as client:
        client.ask(*REPORT)


def report_in_transaction(context: Context) -> None:
    with context.span(is_large_write=True), context.client() as client:
        client.send("transaction", REPORT)


def searches_in_transactions(context: Context) -> None:
    """Small writes, each with a query that takes less than a millisecond."""
    with context.span(), context.client() as client:
        for _ in range(30):
            client.send("transaction", ["FT.SEARCH", "Documents", "@kind:{kind2}", "LIMIT", 0, 1])
            context.site.pause(0.1)


# ---- requests that need much memory, but store nothing ----

def burst(context: Context, application: Application | None, most_clients: int,
          draw: Callable[[Client], Request]) -> None:
    """Several clients send a few requests each, at the same time."""
    with context.span(stores_nothing=True), contextlib.ExitStack() as stack:
        clients = [stack.enter_context(context.client(application))
                   for _ in range(context.chance.choice((most_clients // 2, most_clients)))]
        work = [[draw(client) for _ in range(3)] for client in clients]
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(lambda client, requests: [client.ask(*one) for one in requests],
                          clients, work))


RUNAWAY_LOOPS = ("rows[i] = i .. page", "rows[i] = {i .. page:sub(1, 5000)}",
                 "page = page .. page", "redis.call('SET', KEYS[1] .. i, i .. page)")


def runaway_script(context: Context) -> None:
    """A script whose loop never ends, until it runs out of memory."""
    def draw(client: Client) -> Request:
        return ["EVAL", "local page, rows = string.rep('p', 200000), {} "
                f"for i = 1, 1e9 do {context.chance.choice(RUNAWAY_LOOPS)} end", 1,
                "Runaway" + client.tag]

    burst(context, None, 2, draw)


def late_pages(context: Context) -> None:
    """A crawler asks for late and for long pages of a search."""
    def draw(_: Client) -> Request:
        offset, count = context.chance.choice(((9000, 10), (5000, 100), (0, 5000)))
        if context.chance.random() < 0.7:
            return ["FT.SEARCH", "Documents", "*", "SORTBY", "kind", "LIMIT", offset, count]
        return ["FT.AGGREGATE", "Documents", "*", "LOAD", "*", "WITHCURSOR", "COUNT", count,
                "MAXIDLE", 2000]

    burst(context, None, 12, draw)


def read_of(context: Context, sessions: Sessions) -> Request:
    first = context.chance.randrange(sessions.count + 1)
    keys = map(sessions.key, range(first, first + 5000))
    return context.chance.choice((["KEYS", "Session:*0" + sessions.tag], ["MGET", *keys]))


def large_reads(context: Context) -> None:
    sessions = context.application("sessions")
    burst(context, sessions, 6, lambda _: read_of(context, sessions))


def stalled_clients(context: Context) -> None:
    """Clients hang before they have read their replies, or in the middle of a large request."""
    sessions = context.application("sessions")
    with context.span(stores_nothing=True), contextlib.ExitStack() as stack:
        for _ in range(context.chance.choice((1, 4))):
            client = stack.enter_context(context.client(sessions))
            large = encode("EVAL", "return 1", 0, bytes(context.chance.randint(2, 10) << 20))
            data = context.chance.choice((encode(*read_of(context, sessions)) * 5, large[:-100]))
            with contextlib.suppress(*GONE):
                stack.enter_context(context.site.connect(client.member)).send(data)
        context.site.pause(context.duration_s)


class Action(NamedTuple):
    function: Callable[[Context], None]
    probability: float  # that a round draws it, if it has the application
    application: type[Application] | None = None
    is_disaster: bool = False

    @property
    def name(self) -> str:
        return self.function.__name__


ACTIONS = (
    Action(backup, 0.4), Action(snapshot, 0.15), Action(leader_transfer, 0.35),
    Action(restart, 0.3), Action(replacement, 0.15), Action(undo, 0.15), Action(split, 0.4),
    Action(split_onto_known, 0.4), Action(move, 0.5), Action(renewal, 0.15), Action(rotation, 0.15),
    Action(revocation, 0.15), Action(stale_description, 0.25),
    Action(kill, 0.3), Action(hang, 0.15), Action(full_disk, 0.35), Action(stalled_disk, 0.15),
    Action(power_failure, 0.1), Action(restart_elsewhere, 0.1), Action(forgotten_option, 0.2),
    Action(old_copy, 0.15), Action(unmounted_disks, 0.15), Action(wiped_disk, 0.1),
    Action(process_crash, 0.2), Action(upload, 0.3), Action(bulk_import, 0.25, Sessions),
    Action(mass_deletion, 0.6, Sessions), Action(bitop, 0.8, Bitmaps),
    Action(new_index_field, 0.4, Documents), Action(report, 0.5, Documents),
    Action(report_in_transaction, 0.4, Documents), Action(searches_in_transactions, 0.5, Documents),
    Action(slow_link, 0.3), Action(runaway_script, 0.25), Action(late_pages, 0.6, Documents),
    Action(large_reads, 0.25, Sessions), Action(stalled_clients, 0.25, Sessions),
    Action(restore_in_place, 0.2, is_disaster=True),
    Action(restore_elsewhere, 0.2, is_disaster=True),
)
