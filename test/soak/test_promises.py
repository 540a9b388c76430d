"""The soak test's checks report a broken promise, and accept what only resembles one."""

import os
import subprocess
import sys
from collections.abc import Iterator

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[1:1] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

from activity import Meter, usage_of
from cluster import Environment, Server
from description import Findings, faults_of, why_not_isolated
from known_failures import read_known_failures
from plan import NOT_WITH_SHARDS, ONLY_WITH_SHARDS, draw
from promises import Counter, violations
from tap import case, expect, expect_equal, run, wait_until
from timeline import MIB, Timeline, Probe, Reading, Setup, Span

STORE, CACHE = Setup(128, False, False), Setup(128, True, False)


def timeline_of(*parts: Span | Probe | Reading, setup: Setup = STORE) -> Timeline:
    timeline = Timeline(setup)
    timeline.spans = [part for part in parts if isinstance(part, Span)]
    timeline.probes = [part for part in parts if isinstance(part, Probe)]
    timeline.readings = [part for part in parts if isinstance(part, Reading)]
    return timeline


def broken(*parts: Span | Probe | Reading, setup: Setup = STORE) -> set[int]:
    return {violation.promise for violation in violations(timeline_of(*parts, setup=setup))}


def polls(kind: str, error: str = "") -> Iterator[Probe]:
    """Quick probes at server 1, from second 10 to second 20."""
    return (Probe(kind, 1, tick / 4, tick / 4 + 0.01, error) for tick in range(41, 79))


def down(*members: int) -> Span:
    return Span("kill", 9, 21, frozenset(members))


def slow_search() -> list[Probe]:
    """At server 1. Servers 2 and 3 are data members, too."""
    return [Probe("search", 1, 10, 14, cpu_s=1), Probe("GET", 2, 10, 10), Probe("GET", 3, 10, 10)]


def reading(at: float, term: int = 1, used_mib: int = 20, evicted_keys: int = 0) -> Reading:
    return Reading(1, at, term, True, used_mib * MIB, used_mib * MIB, evicted_keys)


@case()
def a_wait_counts_by_cpu_time_unless_the_log_explains_it(_: Environment) -> None:
    def slow(kind: str) -> Probe:
        return Probe(kind, 1, 10, 12, cpu_s=1)

    large = Span("bitop", 9, 11, is_large_write=True)
    expect_equal(broken(slow("SET")), {2}, "a wait for computation")
    expect_equal(broken(Probe("SET", 1, 10, 40)), set(), "a wait on a busy machine")
    expect_equal(broken(slow("SET"), large), set(), "a wait for a large write")
    expect_equal(broken(slow("keepalive"), large), {2}, "a keepalive that waits for the log")
    expect_equal(broken(slow("SET"), reading(9), reading(13, term=2)), set(), "an election")
    expect_equal(broken(slow("PING"), large, down(2)), {2}, "a blocked event loop")


@case()
def a_lagging_server_has_an_excuse_until_it_has_replied(_: Environment) -> None:
    large, slow = Span("bitop", 1, 2, is_large_write=True), Probe("GET", 1, 10, 12, cpu_s=1)
    expect_equal(broken(large, slow), set(), "its first reply")
    expect_equal(broken(large, Probe("GET", 1, 3, 4), slow), {2}, "a later reply")


@case()
def a_counter_shows_refused_writes_that_were_applied(_: Environment) -> None:
    def count(setup: Setup, *outcomes: int | str) -> list[int]:
        timeline = Timeline(setup)
        counter = Counter(timeline, "key")
        for outcome in outcomes:
            if outcome == "UNKNOWN":
                counter.unknown()
            elif isinstance(outcome, str):
                counter.refused(outcome)
            else:
                counter.acknowledged(outcome)
        return [violation.promise for violation in timeline.violations]

    expect_equal(count(STORE, 1, "OOM", 2), [], "a refusal without effect")
    expect_equal(count(STORE, 1, "OOM", 3), [3], "a refusal with an effect")
    expect_equal(count(STORE, "UNKNOWN", 1, 3), [], "a write that is applied late")
    expect_equal(count(STORE, "UNKNOWN", 2, "OOM", 4), [3], "a doubt that was resolved")
    expect_equal(count(STORE, 1, 2, 1), [6], "lost writes")
    expect_equal(count(CACHE, 1, 2, 1), [], "an evicted counter")


@case()
def readiness_must_agree_with_the_writes(_: Environment) -> None:
    hang, majority = Probe("SET", 1, 10, 20, stalled_s=9), down(2, 3)
    expect_equal(broken(majority, hang, *polls("ready")), {4}, "ready while writes hang")
    expect_equal(broken(majority, hang, *polls("ready", "no leader")), set(), "unready")
    expect_equal(broken(*polls("SET"), *polls("ready", "no leader")), {4}, "unready for no reason")
    expect_equal(broken(*polls("SET"), *polls("ready")), set(), "ordinary service")


@case()
def only_a_member_that_is_really_full_may_be_reported_while_writes_succeed(_: Environment) -> None:
    def alarm(kind: str, error: str) -> list[Probe]:
        member = 0 if kind == "health" else 1
        return [*polls("SET"), *(one._replace(member=member) for one in polls(kind, error))]

    full = reading(15, used_mib=90)
    for kind in "ready", "health":
        memory = alarm(kind, "memory_full: node 1 has 32 MiB of memory left: writes are refused")
        expect_equal(broken(*memory, full), set(), "small writes in a full store")
        expect_equal(broken(*memory, reading(15)), {4}, "memory that is free")
        expect_equal(broken(*memory, full._replace(member=2)), {4}, "another member is full")
        expect_equal(broken(*alarm(kind, "the disk is full"), down(2)), set(), "a full disk")
        expect_equal(broken(*alarm(kind, "the disk is full")), {4}, "a disk that has space")


@case()
def a_restarted_server_that_is_ready_must_search_unless_a_large_write_runs(_: Environment) -> None:
    def report(start: int, end: int) -> Span:
        return Span("report_in_transaction", start, end, is_large_write=True)

    parts = down(1), *slow_search(), *polls("GET")
    expect_equal(broken(*parts, *polls("ready")), {4}, "ready while a search waits")
    expect_equal(broken(*parts, *polls("ready", "starting")), set(), "unready")
    expect_equal(broken(*parts, *polls("ready"), report(11, 14)), set(), "a wait for a transaction")
    expect_equal(broken(*parts, *polls("ready"), report(5, 8)), {4}, "an earlier transaction")


@case()
def the_start_of_a_server_does_not_count_as_a_wait_of_its_searches(_: Environment) -> None:
    parts = down(1), *slow_search(), *polls("GET"), *polls("ready")
    expect_equal(broken(*parts, Probe("GET", 1, 9.9, 13, cpu_s=0.9)), set(), "a long start")
    expect_equal(broken(*parts, Probe("GET", 1, 9.9, 11, cpu_s=0.3)), {4}, "a wait after it")


@case()
def a_search_may_wait_only_if_no_server_has_kept_its_index(_: Environment) -> None:
    parts = *slow_search(), *polls("GET"), *polls("ready")
    expect_equal(broken(down(1, 2), *parts), {4}, "server 3 could answer")
    expect_equal(broken(down(1, 2, 3), *parts), set(), "a restart of all servers")


@case()
def a_search_may_wait_for_another_shard_that_is_not_ready(_: Environment) -> None:
    parts = down(1), *slow_search(), *polls("GET"), *polls("ready")
    for error, promises in ("", {4}), ("starting", set()):
        other = [one._replace(shard=1) for one in polls("ready", error)]
        expect_equal(broken(*parts, *other, setup=Setup(128, False, False, shards=2)), promises)


@case()
def only_a_majority_or_full_memory_may_stop_writes(_: Environment) -> None:
    refusals = list(polls("SET", "OOM node 2 has no room"))
    expect_equal(broken(down(2), reading(9), *refusals), {5}, "refusals with room")
    expect_equal(broken(down(2), reading(9, used_mib=100), *refusals), set(), "a full store")
    expect_equal(broken(down(3), reading(9), *refusals), set(), "a full member that is up")
    expect_equal(broken(down(2, 3), reading(9), *refusals), set(), "a majority")
    expect_equal(broken(down(1), reading(9), *refusals), set(), "the server that is down")
    expect_equal(broken(down(2), reading(9), *refusals[:8]), set(), "a failover")


@case()
def only_a_full_cache_may_evict(_: Environment) -> None:
    for used_mib, promises in (30, {5}), (90, set()):
        readings = reading(10), reading(11, used_mib=used_mib, evicted_keys=100)
        expect_equal(broken(down(3), *readings, setup=CACHE), promises, f"with {used_mib} MiB")


@case()
def a_slow_follower_may_delay_only_its_own_clients(_: Environment) -> None:
    def slow_link(member: int) -> Span:
        return Span("slow_link", 9, 21, frozenset([member]), is_slow_link=True)

    wait, long_wait = Probe("SET", 1, 10, 13, stalled_s=3), Probe("SET", 1, 10, 20, stalled_s=9)
    expect_equal(broken(slow_link(2), wait, reading(9)), {5}, "a write at another member")
    expect_equal(broken(slow_link(1), long_wait, *polls("ready")), set(), "its own client")
    expect_equal(broken(slow_link(2), wait._replace(stalled_s=1)), set(), "a short wait")
    expect_equal(broken(slow_link(2), wait, reading(9)._replace(member=2)), set(), "a slow leader")
    expect_equal(broken(slow_link(2), wait, reading(9), reading(14, term=2)), set(), "an election")
    expect_equal(broken(slow_link(2), wait, reading(9, used_mib=70), setup=CACHE), set(),
                 "a full cache")
    expect_equal(broken(slow_link(2), wait, down(3)), set(), "the majority needs that follower")


@case()
def a_request_that_stores_nothing_may_evict_only_its_share(_: Environment) -> None:
    def evicts_to(used_mib: int) -> tuple[Reading, Reading]:
        return reading(10, used_mib=70), reading(11, used_mib=used_mib, evicted_keys=100)

    script = Span("runaway_script", 9, 12, stores_nothing=True)
    large = Span("bitop", 9, 11, is_large_write=True)
    expect_equal(broken(script, *evicts_to(20), setup=CACHE), {7}, "most of the cache")
    expect_equal(broken(script, *evicts_to(52), setup=CACHE), set(), "a quarter")
    expect_equal(broken(script, down(2), *evicts_to(20), setup=CACHE), {7}, "a minority is down")
    expect_equal(broken(script, down(1), *evicts_to(20), setup=CACHE), set(), "a replay")
    expect_equal(broken(script, large, *evicts_to(20), setup=CACHE), set(), "a large write")
    expect_equal(broken(script, reading(10, used_mib=70), reading(11), setup=CACHE), set(),
                 "keys that expire")
    timeline = timeline_of(script, *evicts_to(20), setup=CACHE)
    timeline.largest_value = 40 * MIB
    expect_equal(violations(timeline), [], "one large value")


@case()
def a_request_that_stores_nothing_must_not_make_a_small_write_fail(_: Environment) -> None:
    parts = Span("late_pages", 9, 12, stores_nothing=True), Probe("SET", 1, 10, 10, "OOM")
    expect_equal(broken(*parts, reading(9)), {7}, "a store that has room")
    expect_equal(broken(*parts, reading(9, used_mib=70)), set(), "a full store")
    expect_equal(broken(*parts, reading(9, used_mib=70), setup=CACHE), {7}, "a full cache")


@case()
def each_shard_keeps_the_promises_on_its_own(_: Environment) -> None:
    sharded = STORE._replace(shards=2)
    served = list(polls("SET"))
    refused = [probe._replace(shard=1) for probe in polls("SET", "CLUSTERDOWN")]
    alarms = [probe._replace(member=0) for probe in polls("health", "no leader")]
    expect_equal(broken(down(2), *served, *refused, setup=sharded), {5}, "one shard's outage")
    expect_equal(broken(down(2, 3), *served, *refused, *alarms, setup=sharded), set(),
                 "health reports one shard")
    expect_equal(broken(*served, *alarms, setup=sharded), {4}, "health reports no outage")


@case()
def health_may_report_a_shard_that_a_machine_has_left(_: Environment) -> None:
    def of_shard_1(probes: Iterator[Probe], member: int) -> list[Probe]:
        return [probe._replace(shard=1, member=member) for probe in probes]

    parts = (down(2, 3), *polls("SET"), Probe("SET", 1, 1, 2, shard=1),
             *(probe._replace(member=0) for probe in polls("health", "no leader")))
    for error, promises in ("CLUSTERDOWN", set()), ("", {4}):
        expect_equal(broken(*parts, *of_shard_1(polls("SET", error), 4),
                            setup=STORE._replace(shards=2)), promises)


@case()
def an_error_names_a_member_by_its_node_id(_: Environment) -> None:
    for node_id, promises in (102, [5]), (2, []):
        refusals = polls("SET", f"OOM node {node_id} has no room")
        timeline = timeline_of(down(2), reading(9), *refusals)
        timeline.node_ids[0, 2] = 102
        expect_equal([violation.promise for violation in violations(timeline)], promises)


@case()
def a_machine_must_have_its_file_and_exactly_its_members(_: Environment) -> None:
    right = Findings(True, {0, 2}, {0, 2}, {0, 2}, removal_count=1, deletion_count=1)
    expect_equal(list(faults_of(right)), [], "a machine as described")
    expect_equal(list(faults_of(right._replace(deletion_count=0))), [], "a member that never ran")
    for wrong in ({"has_its_file": False}, {"running": {0}}, {"running": {0, 1, 2}},
                  {"stored": {2}}, {"stored": {0, 1, 2}}, {"deletion_count": 2}):
        expect_equal(len(list(faults_of(right._replace(**wrong)))), 1, wrong)


@case()
def a_revocation_must_cut_off_exactly_one_machine(_: Environment) -> None:
    def is_right(*cut_off: int) -> bool:
        return not why_not_isolated([{"address": f"db{host}:8080", "connected": host not in cut_off}
                                     for host in (1, 2, 10)], "db1")

    expect(is_right(1), "the revoked machine")
    expect(not is_right() and not is_right(1, 10) and not is_right(2), "other machines")
    expect(why_not_isolated([], "db1"), "a shard without a leader")


@case()
def shards_change_a_plan_only_by_what_they_cannot_do(_: Environment) -> None:
    for seed in range(20):
        plain, sharded = (set(draw(seed, shards=shards).names()) for shards in (0, 3))
        expect(not sharded & set(NOT_WITH_SHARDS) and not plain & set(ONLY_WITH_SHARDS),
               "an impossible name")
        expect(sharded - plain <= set(ONLY_WITH_SHARDS), "the plans differ", plain, sharded)


def wait_for_cpu_time(server: Server) -> None:
    goal = usage_of(server).cpu_s + 0.001
    wait_until(lambda: usage_of(server).cpu_s > goal, 60, "the process has run")


@case()
def the_meter_tells_computing_from_polling(env: Environment) -> None:
    for loop, is_busy in ("pass", True), ("time.sleep(0.005)", False):
        server = Server(sys.executable, 1, 0, env.folder, [])
        program = f"import time\nprint(flush=True)\nwhile True: {loop}"
        with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE) as process:
            try:
                server.process = process
                process.stdout.readline()
                meter = Meter([server])
                wait_for_cpu_time(server)
                expect_equal(bool(meter.tick().busy), is_busy, f"whether `{loop}` is busy")
            finally:
                process.kill()


@case()
def omitting_an_action_does_not_change_the_others(_: Environment) -> None:
    for seed in range(20):
        plan = draw(seed)
        narrow = draw(seed, only=[name for name in plan.names() if name != "backup"])
        steps = [[event for event in step if event.action.name != "backup"] for step in plan.steps]
        expect_equal(narrow, plan._replace(steps=[step for step in steps if step]), "the plan")


@case()
def each_known_failure_has_a_seed_that_draws_its_actions(_: Environment) -> None:
    for entry in read_known_failures():
        drawn = draw(entry.seed, only=entry.only).names()
        expect(set(entry.only) <= set(drawn), f"the seed of {entry.name} draws only", drawn)


if __name__ == "__main__":
    run()
