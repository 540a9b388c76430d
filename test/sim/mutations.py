"""
Do the tests find bugs? Activates each deliberate bug of src/base/mutation.h in kvapp-mutant, a
release binary without raft_check, and runs the simulator with random seeds until a check fails. For
some bugs, CAUGHT_BY names an end-to-end case instead, or CAUGHT_BY_LESSON a script of the Raft
core. If a bug survives, a check is missing.

    mutations.py                     all of them, as a table
    mutations.py NAME...             these
    mutations.py --part K/N          a part of them

./dev mutations builds the program first. The exit status is 1 if a bug survived.
"""

import argparse
import dataclasses
import os
import re
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "runner"))

import parts

MUTANT = os.path.join(ROOT, "build", "test", "sim", "kvapp-mutant")
RAFT_MUTANT = os.path.join(ROOT, "build", "test", "raft", "raft-mutant")
HEADER = os.path.join(ROOT, "src", "base", "mutation.h")
# The time limit for one bug, in one process.
SECONDS = 300
SEED_LAST = 10**9
# Only pressure runs can catch these, and each of those takes seconds.
NEED_PRESSURE = ["execute_writes_again", "freeze_whole_store", "unaccounted_lua", "no_ceiling"]
NEED_WITNESSES = ["witness_takes_snapshot", "witness_keeps_leading", "witness_serves_reads"]
NEED_SHARDS = ["ignore_ownership", "ack_users_early", "keep_deleted_users", "serve_without_users",
               "serve_when_replaced", "search_stale_parts", "resend_round"]
NEED_SPLITS = ["send_unapplied", "release_early", "announce_unapplied", "shared_terms",
               "late_snapshot", "write_while_frozen", "both_outcomes", "search_any_slots",
               "search_foreign_keys"]
NEED_MIGRATION = ["child_without_links", "skip_no_shard", "accept_any_position", "sweep_all_slots",
                  "keep_revision", "write_while_following"]
NEED_ACCIDENTS = ["begin_anew", "found_unasked", "found_by_majority", "reuse_ticket",
                  "serve_unrecorded", "same_cluster_id", "first_leader_by_majority"]
# Simulated searches are small, so they pause only when memory faults shorten the slices.
NEED_SHORT_SLICES = ["ignore_cancellation", "log_waits_for_task"]
# Simulated members report their disks only if they also have a memory limit.
NEED_DISK_REPORTS = ["refuse_for_minority"]
# What an end-to-end case catches instead of the simulator.
CAUGHT_BY = {
    "copy_keeps_term": (
        "e2e/test_copies.py", "a_copy_does_not_help_a_leader_that_its_original_may_have_deposed"),
    "outvote_alone": (
        "cluster/quarantine/test_divergence.py", "a_bit_that_flips_in_the_leader_costs_no_log"),
    "watch_misses_deletes": (
        "etcd/test_services.py", "watches_of_one_stream_get_their_own_events"),
    "watch_keeps_permission": ("etcd/test_auth.py", "a_watch_ends_with_its_permission"),
    "write_without_permission": (
        "etcd/test_auth.py", "requests_need_permissions_for_all_their_keys"),
    "keep_old_login": (
        "etcd/test_restart.py",
        "a_login_without_a_leader_ends_if_its_password_had_been_changed"),
    "messages_overtake": (
        "redis/test_pubsub.py",
        "messages_of_scripts_keep_their_order_after_a_pause_of_the_server"),
    "lease_ends_early": (
        "etcd/test_services.py", "a_lease_keeps_its_time_under_a_new_leader"),
    "discard_needed_log": ("e2e/test_full_log.py", "a_follower_keeps_a_log_that_the_quorum_needs"),
    "discard_unstored_log": (
        "e2e/test_minority.py", "a_witness_keeps_a_log_that_another_voter_lacks"),
    "vote_after_discard": (
        "e2e/test_minority.py", "a_witness_does_not_vote_until_its_discarded_log_is_replaced"),
    "index_as_session_id": (
        "e2e/test_basic.py", "a_new_cluster_at_the_same_address_takes_no_write_for_a_retry"),
    "evict_changed_key": (
        "redis/clients/test_cache.py",
        "a_key_that_is_written_after_it_was_chosen_is_not_evicted"),
}
# A server asks only the leader of its own term for the read index, so whole servers never need the
# core's check of that term. A lesson sends the request to a deposed leader.
CAUGHT_BY_LESSON = {"read_without_term": "reads/71-follower-read-at-a-deposed-leader.txt"}


@dataclasses.dataclass
class Catch:
    test: str
    how: str


def mutations() -> dict[str, int]:
    """Their names with their numbers, as the header lists them."""
    with open(HEADER, encoding="utf-8") as file:
        found = re.findall(r"^    MUTATION_(\w+) =\s+(\d+),", file.read(), re.MULTILINE)
    if len({number for _, number in found}) != len(found):
        sys.exit("two mutations have the same number in " + HEADER)
    return {name: int(number) for name, number in found if name != "none"}


def run(command: list[str], mutation: int) -> subprocess.CompletedProcess:
    return subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL,
                          check=False, env=os.environ | {"TEST_MUTATION": str(mutation)})


def expect_pass_without_mutation(command: list[str]) -> None:
    """A test that fails anyway has caught nothing."""
    done = run(command, 0)
    if done.returncode != 0:
        sys.exit("%s fails without a mutation:\n%s" % (" ".join(command), done.stdout[-4000:]))


def simulate(mutation: int, seconds: int, options: list[str]) -> Catch | None:
    done = run([MUTANT, "sim", "--seeds", "1..%d" % SEED_LAST, "--jobs", "1",
                "--for", str(seconds), *options], mutation)
    if done.returncode != 1:
        return None
    seed = re.search(r"^seed (\d+) FAILED", done.stdout, re.MULTILINE)
    broken = re.search(r"^property +(.*)\n +(.*)$", done.stdout, re.MULTILINE)
    if seed is None or broken is None:
        sys.exit("kvapp sim failed without saying why:\n" + done.stdout + done.stderr)
    expect_pass_without_mutation([MUTANT, "sim", "--seed", seed[1], *options])
    # An assertion names itself on standard error.
    bug = re.search(r"bug: (.*)", done.stderr)
    return Catch("seed %s, %s" % (seed[1], broken[1]), bug[1] if bug else broken[2])


def run_case(mutation: int, program: str, case: str) -> Catch | None:
    command = [sys.executable, os.path.join(ROOT, "test", program), "--kvapp", MUTANT,
               "--case", case]
    expect_pass_without_mutation(command)
    done = run(command, mutation)
    if done.returncode == 0:
        return None
    error = re.search(r"^# (\w+: .*)", done.stdout, re.MULTILINE)
    return Catch(program, error[1][:100] if error else case)


def run_lesson(mutation: int, lesson: str) -> Catch | None:
    """Only a violated safety check counts, not a trace that differs from the recorded one."""
    command = [RAFT_MUTANT, os.path.join(ROOT, "test", "raft", "lessons", lesson)]
    expect_pass_without_mutation(command)
    bug = re.search(r"bug: (.*)", run(command, mutation).stderr)
    return Catch("a Raft lesson", bug[1]) if bug else None


def hunt(name: str, number: int, seconds: int) -> Catch | None:
    if name in CAUGHT_BY_LESSON:
        return run_lesson(number, CAUGHT_BY_LESSON[name])
    if name in CAUGHT_BY:
        return run_case(number, *CAUGHT_BY[name])
    if name in NEED_WITNESSES:
        return simulate(number, seconds, ["--witnesses"])
    if name in NEED_SHARDS:
        return simulate(number, seconds, ["--shards", "2"])
    if name in NEED_SPLITS:
        return simulate(number, seconds, ["--splits", "2"])
    if name in NEED_MIGRATION:
        return simulate(number, seconds, ["--splits", "2", "--migration"])
    if name in NEED_ACCIDENTS:
        return simulate(number, seconds, ["--accidents"])
    if name in NEED_SHORT_SLICES:
        return simulate(number, seconds, ["--faults", "memory", "--nodes", "1"])
    if name in NEED_DISK_REPORTS:
        return simulate(number, seconds, ["--faults", "memory,full-disk", "--nodes", "3"])
    pressure = ["--pressure", "--nodes", "1"] if name in NEED_PRESSURE else []
    return simulate(number, seconds, pressure)


def main() -> int:
    parser = argparse.ArgumentParser(description="Do the tests notice deliberate bugs?")
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--seconds", type=int, default=SECONDS,
                        help="time for each (%(default)s)")
    parts.add_option(parser)
    options = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    numbers = mutations()
    if unknown := [name for name in options.names if name not in numbers]:
        sys.exit("no such mutation: " + ", ".join(unknown))
    names = list(filter(options.part.has, options.names or numbers))
    print("%-26s %7s  %-26s %s" % ("mutation", "seconds", "caught by", "how"))
    survivors = []
    for name in names:
        started = time.monotonic()
        catch = hunt(name, numbers[name], options.seconds)
        if catch is None:
            survivors.append(name)
        catch = catch or Catch("SURVIVED", "")
        print("%-26s %7.1f  %-26s %s" % (name, time.monotonic() - started, catch.test, catch.how))
    print("# %d of %d caught" % (len(names) - len(survivors), len(names)))
    if survivors:
        print("# to repeat: ./dev mutations " + " ".join(survivors))
    return 1 if survivors else 0


if __name__ == "__main__":
    sys.exit(main())
