"""Requests that crash servers. The servers run kvapp_planted (planted_bugs.c), and are restarted as
debian/kvapp.service does it: a second after a signal has ended them."""

import contextlib
import functools
import http.client
import os
import re
import resource
import sys
import threading
import time
from typing import Any
from collections.abc import Callable, Iterator, Sequence

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

# pylint: disable=wrong-import-position
import log_tool
import resp
from archives import Archive, Writes
from certificates import Authority
from cluster import Cluster, Environment, Server, check_all_there
from container import make_group
from manual import commands_of
from planted import (RESUME_S, Supervisor, attempt, health, is_held, planted, poison, supervised,
                     wait_for_writes)
from small_disk import fill, make_room, small_disks
from store import Store
from tap import Skip, case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024
WATCHDOG = ("--watchdog", "1500ms")
ENDLESS_S = 60.0  # The watchdog counts CPU time, of which a busy test machine has little to spare.
ENDLESS = ("loop", "pausing", "sleep")


def use_release(env: Environment) -> None:
    """For cases about memory: a sanitizer has a heap of its own, and needs unlimited addresses."""
    env.binary = release_of(env)
    if not os.path.exists(planted(env)):
        raise Skip("the release build has no kvapp_planted")


def limit_allocations(server: Server) -> None:
    """Allocations beyond this limit fail, so that an entry waits for memory."""
    resource.prlimit(server.process.pid, resource.RLIMIT_DATA, (300 * MIB, resource.RLIM_INFINITY))


def start(env: Environment, size: int = 3, arguments: Sequence[str] = ()) -> Cluster:
    return env.cluster(size, binary=planted(env), arguments=arguments)


def start_with_tls(env: Environment, *arguments: str) -> Cluster:
    authority = Authority(env.folder)
    return start(env, arguments=["--tls=allow", "--tls-ca", authority.path,
                                 "--tls-cert", authority.sign("node"), *arguments])


def is_refusal(reply: Any) -> bool:
    return isinstance(reply, resp.Error) and b"quarantined" in reply


def preparation(env: Environment, kind: str) -> Callable[[Server], None]:
    if kind != "allocate":
        return lambda _: None
    use_release(env)
    return limit_allocations


def expect_refused_everywhere(supervisor: Supervisor, request: Sequence[Any]) -> None:
    deaths = dict(supervisor.deaths)
    for server in supervisor.cluster.running:
        replies = attempt(server, ("SET", "a", "1"), request, ("GET", "a"))
        expect(replies is not None and is_refusal(replies[1]), "the retry is refused", replies)
        expect_equal([replies[0], replies[2]], [b"OK", b"1"], "the rest of the pipeline")
    supervisor.expect_no_more_deaths(deaths)


# ---- writes ----

def survive_write(env: Environment, size: int, kind: str,
                  prepare: Callable[[Server], None] | None = None) -> None:
    prepare = prepare or preparation(env, kind)
    cluster = start(env, size, WATCHDOG if kind in ENDLESS else ())
    with supervised(cluster, prepare) as supervisor:
        load = env.writers(cluster, 2, rate=200)
        wait_until(lambda: load.count > 20, 10, "the load runs")
        began = time.monotonic()
        attempt(cluster.servers[0], poison(kind), timeout=0.5)
        wait_until(lambda: any("is void" in server.log() for server in cluster.servers),
                   ENDLESS_S if kind in ENDLESS else RESUME_S, "the entry is voided")
        wait_for_writes(cluster.servers)
        print("# %s, %d servers: writes resumed after %.1f s, deaths %s"
              % (kind, size, time.monotonic() - began, supervisor.deaths))
        expect_refused_everywhere(supervisor, poison(kind))
        expect('hset on key "victim"' in health(env, cluster), "health names the request")
        load.stop_quietly()
        load.errors.clear()  # A writer may have given up while no server answered.
        check_all_there(cluster, load.stop())
        cluster.wait_equal()
        expect_equal(attempt(cluster.servers[-1], ("EXISTS", "victim")), [0], "the voided key")


def expect_held_on_the_web_page(server: Server) -> None:
    """The HTTP port names the command, but not its key."""
    for path, part in (("/cluster", '"quarantine":{"held_index":'), ("/health/ready", "(hset")):
        with contextlib.closing(http.client.HTTPConnection(server.http_address, timeout=10)) as web:
            web.request("GET", path)
            page = web.getresponse().read().decode()
        expect(part in page and "victim" not in page, path, page)


def operator_voids(env: Environment, kind: str) -> None:
    prepare = preparation(env, kind)
    cluster = start(env, 3, WATCHDOG if kind in ENDLESS else ())
    down = cluster.followers()[0]
    rest = [server for server in cluster.servers if server is not down]
    with supervised(cluster, prepare) as supervisor:
        expect_equal(attempt(rest[0], ("SET", "kept", "1")), [b"OK"], "a write")
        down.kill()
        attempt(rest[0], poison(kind), timeout=0.5)
        wait_until(lambda: all(map(is_held, rest)), ENDLESS_S, "both are held")
        cluster.wait_leader()
        told = health(env, cluster)
        expect(re.search(r'held: .* entry \d+ \(hset.* on key "victim", logged at 2.*node %d has '
                         r"not reported" % down.id, told), "health explains it", told)
        expect_held_on_the_web_page(rest[0])
        entry = re.findall(r"held: .*? entry (\d+) \(hset", told)[0]
        preview, void = (re.sub(r"\d+", entry, command).split()[2:]
                         for command in commands_of("RECOVERY.md", "Voiding an entry manually"))
        dry = env.client(cluster, *preview)
        expect(dry.returncode == 0 and b"risk: node %d" % down.id in dry.stdout, "a dry run", dry)
        expect(all(map(is_held, rest)), "nothing is voided without the operator")
        done = env.client(cluster, *void, timeout=60)
        expect(done.returncode == 0 and b"is void" in done.stdout, "the command", done)
        wait_for_writes(rest)
        expect_refused_everywhere(supervisor, poison(kind))
        down.start()
        cluster.wait_equal()
        expect_equal(supervisor.deaths[down.id], 0, "deaths of the late follower")
        expect_equal(attempt(down, ("GET", "kept"), ("EXISTS", "victim")), [b"1", 0], "its data")


def add_case(name: str, function: Callable[..., None], **arguments: Any) -> None:
    bound = functools.partial(function, **arguments)
    bound.__name__ = name
    case(timeout=120)(bound)


for each in ("check", "segfault", "loop", "pausing", "allocate"):
    add_case("three_servers_void_a_write_with_the_bug_" + each, survive_write, size=3, kind=each)
for each in ("check", "segfault", "loop", "sleep", "allocate"):
    add_case("one_server_voids_a_write_with_the_bug_" + each, survive_write, size=1, kind=each)
for each in ("check", "segfault", "loop", "allocate"):
    add_case("with_a_member_down_the_operator_voids_the_bug_" + each, operator_voids, kind=each)


@contextlib.contextmanager
def small_containers(env: Environment) -> Iterator[Callable[[Server], None]]:
    """Yields a function that moves one of three servers into a control group of 128 MiB."""
    use_release(env)
    groups = [make_group("kvapp-quarantine-%d-%d" % (os.getpid(), number), 128 * MIB)
              for number in range(3)]

    def enter_group(server: Server) -> None:
        with open(os.path.join(groups[server.id - 1], "cgroup.procs"), "w",
                  encoding="ascii") as file:
            file.write(str(server.process.pid))

    try:
        if None in groups:
            raise Skip("no control group can be made")
        yield enter_group
    finally:
        for group in filter(None, groups):
            with contextlib.suppress(OSError):
                os.rmdir(group)


@case(timeout=90)
def a_write_that_the_oom_killer_ends_is_voided(env: Environment) -> None:
    with small_containers(env) as enter_group:
        survive_write(env, 3, "allocate", enter_group)


@case(timeout=60)
def different_requests_that_hit_one_bug_are_voided_together(env: Environment) -> None:
    cluster = start(env)
    leader = cluster.wait_leader()
    with supervised(cluster) as supervisor, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(resp.Connection(leader.client_address)) for _ in range(5)]
        for client in clients:
            client.ask("PING")
        leader.pause()
        for number, client in enumerate(clients):
            client.send(resp.encode("HSET", number, "field", "execute:check"))
        leader.resume()
        wait_until(lambda: "is void" in leader.log(), RESUME_S, "the entries are voided")
        wait_for_writes(cluster.servers)
        expect(max(supervisor.deaths.values()) == 2, "deaths", supervisor.deaths)


@case(timeout=60)
def rewind_and_searches_leave_out_a_void_entry(env: Environment) -> None:
    cluster = start(env, 1)
    server = cluster.servers[0]
    with supervised(cluster):
        attempt(server, poison("check"))
        wait_for_writes([server])
    server.terminate()
    entries = env.run("inspect", "--entries", server.data).stdout
    index = re.findall(rb"(\d+) .* hset victim", entries)
    done = env.run("rewind", server.data, "--to-revision", index[0].decode(), "--output", "-")
    expect(done.returncode == 0 and b"with 0 Redis keys" in done.stderr, "the state", done.stderr)
    expect(b"HSET" not in env.run("inspect", server.data, "--key", "victim").stdout, "the search")


@case(timeout=60)
def only_the_guilty_command_of_a_transaction_is_refused(env: Environment) -> None:
    cluster = start(env, 1)
    server = cluster.servers[0]
    innocent = ("HSET", "other", "field", "1")
    with supervised(cluster) as supervisor:
        attempt(server, ("MULTI",), innocent, poison("check"), ("EXEC",))
        wait_for_writes([server])
        expect_equal(attempt(server, ("EXISTS", "other"), innocent), [0, 1], "the other command")
        replies = attempt(server, ("MULTI",), poison("check"), ("EXEC",))
        expect(b"EXECABORT" in replies[2] and is_refusal(replies[2]), "the transaction", replies)
        expect_refused_everywhere(supervisor, poison("check"))
        done = env.client(cluster, "hset", *poison("check")[1:])
        expect(b"quarantined" in done.stderr, "the native protocol", done)


@case(timeout=60)
def a_transaction_that_is_logged_in_parts_is_voided_and_refused(env: Environment) -> None:
    cluster = start(env, 1)
    server = cluster.servers[0]
    large = [("HSET", "h%d" % number, "field", "x" * 500000) for number in range(8)]
    transaction = [("MULTI",), *large, poison("check"), ("EXEC",)]
    with supervised(cluster) as supervisor:
        attempt(server, *transaction)
        wait_for_writes([server])
        expect(is_refusal(attempt(server, *transaction)[-1]), "the retry is refused")
        expect_equal(attempt(server, ("EXISTS", "h0")), [0], "its first key")
        supervisor.expect_no_more_deaths({1: 2})


@case(timeout=60)
def a_server_with_a_fault_of_its_own_gets_a_snapshot(env: Environment) -> None:
    cluster = env.cluster()
    faulty = cluster.followers()[0]
    faulty.terminate()
    faulty.binary = planted(env)
    faulty.start()
    leader = cluster.wait_settled()
    with supervised(cluster) as supervisor:
        expect_equal(attempt(leader, poison("check")), [1], "the write is acknowledged")
        wait_until(lambda: "keys loaded from the snapshot" in faulty.log(), 30, "a snapshot")
        cluster.wait_equal()
        expect_equal(attempt(faulty, ("HLEN", "victim")), [1], "the write at the faulty server")
        expect_equal(supervisor.deaths[faulty.id], 2, "its deaths")


@case(timeout=90)
def a_fetch_of_the_log_reports_that_an_archived_entry_was_voided(env: Environment) -> None:
    cluster = env.cluster(1)
    server = cluster.servers[0]
    expect_equal(attempt(server, poison("check")), [1], "the write is acknowledged")
    archived = log_tool.fetch(env, cluster)
    server.kill()
    server.binary = planted(env)
    server.start()
    with supervised(cluster):
        wait_until(lambda: is_held(server), RESUME_S, "the server is held")
        done = env.client(cluster, "quarantine", "void", "--even-if-applied", timeout=60)
        expect_equal(done.returncode, 0, "exit status of %r" % (done,))
        wait_for_writes([server])
        result = log_tool.fetch(env, cluster, archived["after"])
        expect_equal((result["status"], result["voided"]), ("OK", archived["mark"]), "the fetch")
        expect_equal(log_tool.fetch(env, cluster, result["after"])["voided"], 0, "the next one")


@case(timeout=120)
def voiding_an_archived_entry_starts_a_new_range_without_it(env: Environment) -> None:
    cluster, archive = env.cluster(1), Archive(env)
    server, writes = cluster.servers[0], Writes(cluster)
    with archive.archiver(cluster) as archiver:
        archive.wait_for()
        expect_equal(attempt(server, poison("check")), [1], "the write is acknowledged")
        archive.wait_for(writes.add())
        server.kill()
        server.binary = planted(env)
        server.start()
        with supervised(cluster):
            wait_until(lambda: is_held(server), RESUME_S, "the server is held")
            done = env.client(cluster, "quarantine", "void", "--even-if-applied", timeout=60)
            expect_equal(done.returncode, 0, "exit status of %r" % (done,))
            archiver.wait_for_text("have been voided")
            archive.wait_for(count=2)
            ranges = archive.wait_for(writes.add(), count=2)
    backups = (archive.rewind("--to-revision", str(span.last)) for span in ranges)
    expect_equal([b"victim" in archive.run("export", "--backup", path, "-").stdout
                  for path in backups], [True, False], "which ranges have the write")


@case(timeout=60)
def an_acknowledged_write_is_not_voided_when_its_replay_crashes(env: Environment) -> None:
    cluster = env.cluster(1)
    server = cluster.servers[0]
    expect_equal(attempt(server, poison("check")), [1], "the write is acknowledged")
    server.kill()
    server.binary = planted(env)
    server.start()
    with supervised(cluster):
        wait_until(lambda: is_held(server), RESUME_S, "the server is held")
        refused = env.client(cluster, "quarantine", "void")
        expect(refused.returncode == 1 and b"clients may have seen it" in refused.stderr,
               "the operator is refused", refused)
        server.terminate()
        server.binary = env.binary
        server.start()
        wait_for_writes([server])
        expect_equal(attempt(server, ("HLEN", "victim")), [1], "the write, after a rollback")


@case(timeout=60)
def after_a_lost_crash_record_only_the_operator_voids(env: Environment) -> None:
    cluster = start(env, 1)
    server = cluster.servers[0]
    attempt(server, poison("check"))
    server.wait()
    os.remove(os.path.join(server.data, "CRASHES"))
    server.start()
    with supervised(cluster):
        wait_until(lambda: is_held(server), RESUME_S, "the server is held")
        expect("has lost its crash record" in health(env, cluster), "health explains it")
        expect_equal(env.client(cluster, "quarantine", "void").returncode, 0, "the command")
        wait_for_writes([server])


@case(timeout=60)
def a_held_server_asks_the_operator_for_a_password(env: Environment) -> None:
    cluster = start(env, 1)
    server = cluster.servers[0]
    attempt(server, ("ACL", "SETUSER", "default", "resetpass", ">secret"))
    attempt(server, ("AUTH", "secret"), poison("check"))
    server.wait()
    os.remove(os.path.join(server.data, "CRASHES"))
    server.start()
    with supervised(cluster):
        wait_until(lambda: "is held" in server.log(), RESUME_S, "the server is held")
        refused = env.client(cluster, "quarantine", "void")
        expect(refused.returncode != 0 and b"password" in refused.stderr, "no password", refused)
        done = env.run("client", "--cluster", cluster.text, "quarantine", "void",
                       environment={"KVAPP_PASSWORD": "secret"})
        expect(done.returncode == 0 and b"is void" in done.stdout, "with the password", done)


@case(timeout=90)
def a_member_that_has_applied_a_voided_entry_is_rebuilt(env: Environment) -> None:
    cluster = start(env)
    sound = cluster.wait_leader()
    rest = [server for server in cluster.servers if server is not sound]
    sound.terminate()
    sound.binary = env.binary
    sound.start()
    cluster.wait_settled()
    expect_equal(env.client(cluster, "leader", "transfer", str(sound.id)).returncode, 0, "transfer")
    cluster.wait_settled()
    with supervised(cluster):
        expect_equal(attempt(sound, poison("check"), ("SAVE",)), [1, b"OK"], "write and snapshot")
        sound.kill()
        wait_until(lambda: all(map(is_held, rest)), RESUME_S, "the others are held")
        expect_equal(env.client(cluster, "quarantine", "void", timeout=60).returncode, 0, "void")
        sound.start()
        expect_equal(sound.wait(20), 1, "the exit status of the member")
        expect("which the cluster has since voided" in sound.log(), "it says why")
        sound.start()
        cluster.wait_equal(30)
        expect_equal(attempt(sound, ("EXISTS", "victim")), [0], "the voided key")


@case(timeout=60)
def kills_and_stops_under_load_blame_nothing(env: Environment) -> None:
    cluster = start(env, 1, ("--watchdog", "18s"))
    server = cluster.servers[0]
    busy = [("SADD", "set", *range(first, first + 500)) for first in range(0, 20000, 500)]
    busy += [("SUNIONSTORE", "copy", "set")] * 20
    for number in range(4):
        sender = threading.Thread(target=attempt, args=(server, *busy))
        sender.start()
        time.sleep(0.1)
        if number == 0:
            server.pause()
            time.sleep(3.5)  # longer than a command may block the server
            server.resume()
            time.sleep(0.02)
        server.kill()
        sender.join()
        server.start()
        wait_for_writes([server])
    expect("quarantine" not in server.log() and "watchdog" not in server.log(), "the log")
    expect(not any(map(is_refusal, attempt(server, *busy, timeout=30))), "nothing is refused")


# ---- requests that are not logged ----

def crash_once(cluster: Cluster, request: Sequence[Any],
               prepare: Callable[[Server], None] = lambda _: None) -> None:
    """The client retries at the next server as soon as its connection breaks."""
    leader = cluster.wait_leader()
    with supervised(cluster, prepare) as supervisor:
        time.sleep(1.5)  # until the servers have read their memory limits
        expect_equal(attempt(leader, request, timeout=30), None, "the first reply")
        for server in cluster.servers:
            if server is not leader:
                wait_until(lambda server=server: is_refusal((attempt(server, request) or [0])[0]),
                           5, "the immediate retry is refused")
        wait_for_writes(cluster.servers)
        expect_refused_everywhere(supervisor, request)
        expect_equal(sum(supervisor.deaths.values()), 1, "deaths")


@case(timeout=60)
def a_read_crashes_only_one_server(env: Environment) -> None:
    crash_once(start(env), ("HRANDFIELD", "execute:segfault"))


@case(timeout=60)
def a_read_crashes_only_one_server_if_members_use_tls(env: Environment) -> None:
    crash_once(start_with_tls(env), ("HGET", "key", "execute:check"))


@case(timeout=60)
def a_warning_about_a_slow_read_harms_neither_the_server_nor_its_links(env: Environment) -> None:
    """The watchdog's signal interrupts the read inside the allocator, which TLS needs too."""
    use_release(env)
    cluster = start_with_tls(env, "--watchdog", "12s")
    server = cluster.followers()[0]
    for number in range(3):
        expect_equal(attempt(server, ("HLEN", f"execute:churn {number}"), timeout=15), [0])
        wait_for_writes(cluster.servers)
    expect_equal([line for other in cluster.servers for line in other.log().splitlines()
                  if "bad record mac" in line], [])


@case(timeout=60)
def an_endless_read_is_refused_elsewhere_while_it_runs(env: Environment) -> None:
    cluster = start_with_tls(env, "--watchdog", "30s")
    first, second = cluster.followers()
    request = ("HGET", "key", "execute:loop")
    until = first.cpu_seconds() + 2  # The warning comes after 1.25 s, and the crash after 5 s.
    with resp.Connection(first.client_address) as redis:
        redis.send(resp.encode(*request))
        wait_until(lambda: first.cpu_seconds() > until, 30, "the read runs")
        expect(is_refusal((attempt(second, request) or [0])[0]), "the retry is refused")
        expect(first.running, "the first server still runs")
    first.kill()


@case(timeout=60)
def an_endless_read_crashes_only_one_server(env: Environment) -> None:
    crash_once(start(env, 3, WATCHDOG), ("HGET", "key", "execute:loop"))


@case(timeout=60)
def a_read_that_the_oom_killer_ends_crashes_only_one_server(env: Environment) -> None:
    with small_containers(env) as enter_group:
        crash_once(start(env), ("HGET", "key", "execute:allocate"), enter_group)


@case(timeout=60)
def a_read_that_waits_for_memory_crashes_only_one_server(env: Environment) -> None:
    prepare = preparation(env, "allocate")
    crash_once(start(env), ("HGET", "key", "execute:allocate"), prepare)


@case(timeout=60)
def a_blocking_command_crashes_only_one_server(env: Environment) -> None:
    crash_once(start(env), ("BLPOP", "execute:check", 1))


@case(timeout=60)
def a_script_crashes_only_one_server(env: Environment) -> None:
    script = "return redis.call('HSET', KEYS[1], math.random(), ARGV[1])"
    crash_once(start(env), ("EVAL", script, 1, "victim", "execute:check"))


@case(timeout=120)
def a_learner_that_is_too_small_does_not_delay_a_void(env: Environment) -> None:
    use_release(env)
    cluster = start(env)
    store = Store(cluster, 60)
    store.write(60)
    learner = env.joiner(cluster, 4, "--memory-max", "48M")
    learner.binary = planted(env)
    env.client(cluster, "member", "add", f"4={learner.address}")
    voters = cluster.servers[:3]
    learner.start()
    wait_until(lambda: "too_small" in health(env, cluster), 30, "the learner takes no entries")
    with supervised(cluster):
        attempt(voters[0], poison("check"), timeout=0.5)
        wait_until(lambda: any("is void" in server.log() for server in voters), 3 * RESUME_S,
                   "the entry is voided")
        wait_for_writes(voters)
        resp.ask(voters[0].client_address, "DEL", *store.values)
        wait_for_writes([learner], 60)
        expect_equal(attempt(learner, ("EXISTS", "victim")), [0], "the voided key")


@case(timeout=120)
def health_names_a_member_whose_full_disk_delays_a_void(env: Environment) -> None:
    cluster = env.cluster(binary=planted(env), arguments=("--segment-size", "4M"), start=False)
    with small_disks(cluster), supervised(cluster.start()):
        full = cluster.followers()[0]
        fill(full)
        Store(cluster, 1).write(14)
        attempt(cluster.wait_leader(), poison("check"), timeout=0.5)
        wait_until(lambda: f"voided when node {full.id} has caught up" in health(env, cluster),
                   3 * RESUME_S, "health names the member")
        make_room(full)
        wait_for_writes(cluster.servers, 60)
        expect_equal(attempt(full, ("EXISTS", "victim")), [0], "the voided key")


@case(timeout=60)
def a_key_that_crashes_the_indexer_stops_only_its_index(env: Environment) -> None:
    cluster = start(env)

    def found(server: Server, index: str) -> str:
        return str(attempt(server, ("FT.SEARCH", index, "*", "LIMIT", 0, 0)))

    with supervised(cluster) as supervisor:
        for request in (("FT.CREATE", "tags", "SCHEMA", "x", "TAG"), ("HSET", "good", "x", "word"),
                        ("HSET", "bad", "x", "index:check"),
                        ("FT.CREATE", "words", "SCHEMA", "x", "TEXT")):
            attempt(cluster.wait_leader(), request)
        wait_until(lambda: any(supervisor.deaths.values()), RESUME_S, "a crash")
        wait_until(lambda: all("the key 'bad' has crashed" in found(server, "words")
                               and found(server, "tags") == "[[2]]" for server in cluster.servers),
                   2 * RESUME_S, "all servers name the key, and serve the other index")
        expect_equal(attempt(cluster.wait_leader(), ("DEL", "bad")), [1])
        wait_until(lambda: all(found(server, "words") == "[[1]]" for server in cluster.servers),
                   RESUME_S, "the index returns")
        expect_equal(max(supervisor.deaths.values()), 1, "the most deaths of a server")


@case(timeout=60)
def a_bug_in_the_translation_crashes_only_one_server(env: Environment) -> None:
    crash_once(start(env), ("SET", "key", "translate:segfault"))


@case(timeout=60)
def a_bug_in_the_reply_crashes_only_one_server(env: Environment) -> None:
    cluster = start(env)
    expect_equal(attempt(cluster.servers[0], ("SET", "key", "render:check")), [b"OK"], "the value")
    crash_once(cluster, ("GET", "key"))


# ---- without a running server ----

@case(timeout=60)
def verify_finds_the_entry_and_recover_skips_it(env: Environment) -> None:
    cluster = env.cluster(1)
    server = cluster.servers[0]
    for request in (("SET", "before", "1"), poison("segfault"), ("SET", "after", "1")):
        attempt(server, request)
    server.terminate()
    env.binary = planted(env)
    expect_equal(env.run("verify", server.data).returncode, 0, "verify without --apply")
    for words in (("verify", "--apply"), ("recover", "--yes")):
        done = env.run(*words, server.data)
        found = re.search(rb'entry (\d+) \(hset on key "victim", .* cannot be applied', done.stdout)
        expect(done.returncode == 1 and found, "the entry is named", done)
    index = found.group(1).decode()
    expect_equal(env.run("verify", "--apply", "--skip", index, server.data).returncode, 0, "verify")
    expect_equal(env.run("recover", "--yes", "--skip", "99", server.data).returncode, 1, "too high")
    expect_equal(env.run("recover", "--yes", "--skip", index, server.data).returncode, 0, "recover")
    server.start()
    wait_for_writes([server])
    found = attempt(server, ("EXISTS", "before", "after"), ("EXISTS", "victim"))
    expect_equal(found, [2, 0], "the other keys, and the skipped one")


@case(timeout=60)
def replay_verify_and_recover_obey_a_void(env: Environment) -> None:
    cluster = start(env, 1)
    server = cluster.servers[0]
    with supervised(cluster) as supervisor:
        attempt(server, poison("check"))
        wait_for_writes([server])
        server.kill()
        os.remove(os.path.join(server.data, "CRASHES"))
        server.start()
        wait_for_writes([server])
        supervisor.expect_no_more_deaths({1: 2})
    env.binary = planted(env)
    expect(b"quarantine: void" in env.run("inspect", "--from", "1", server.data).stdout, "inspect")
    expect_equal(env.run("verify", "--apply", server.data).returncode, 0, "verify")
    expect_equal(env.run("recover", "--yes", server.data).returncode, 0, "recover")


if __name__ == "__main__":
    run()
