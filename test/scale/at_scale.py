"""
Runs each data command on large collections, in redis-server and through a follower of kvapp.
Whatever Redis completes within a second of CPU time must give the same replies and the same data in
kvapp, without an election. Commands that take more than three times Redis's CPU time are listed.
"""

import argparse
import collections
import math
import os
import random
import re
import sys
import time
from collections.abc import Sequence

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../redis")]

import normal
import resp
import templates
from cluster import Cluster, Environment
from datasets import Request, Size
from migrating import Redis
from sides import TIMEOUT_S, Side, data_difference, encode, split
from tap import chosen_seed, expect_equal
from templates import Command

SIZES = [Size(10_000, 16), Size(100_000, 100), Size(10_000, 10_000), Size(1_000_000, 100)]
FORMS = ("alone", "pipeline", "script", "transaction")
REDIS_S_MAX = 1.0
PIPELINE_US_MAX = 500_000  # Pipelines are sized to stay below that limit.
SLOW_FACTOR = 3
SLOW_S_MIN = 0.02  # Shorter times are mostly heartbeats and the fixed cost of replication.
SCRIPT = "return redis.call(unpack(ARGV))"
SCRIPT_REPEATS_MAX = 1000  # Lua unpacks fewer than 8,000 values.
BLOCK_ENTRIES = 100  # at most, in a block of a stream
ATTEMPTS = 200  # to find options that Redis accepts


class Trial:
    """The requests for one command, with options that Redis accepts."""

    def __init__(self, redis: Side, command: Command, size: Size) -> None:
        self.command, self.size, self.payload = command, size, b""
        if command.name == "restore":
            redis.restore(command.kind, ["a"], size)
            self.payload = redis.ask("DUMP", "a")
        for attempt in range(ATTEMPTS):
            self.template = templates.choose(command)
            # Half of the elements exist, unless the command needs new ones.
            self.first = size.count // 2 if attempt < ATTEMPTS // 2 else size.count
            words = self.request(self.first, 1, 1)
            self.keys = [key for key in ("a", "b", "weight:*") if key in words]
            redis.restore(command.kind, self.keys, size)
            redis.ask("CONFIG", "RESETSTAT")
            request = resp.encode(*words)
            reply = redis.exchange(request)
            if not normal.is_error(reply):
                self.pipeline_length = self.affordable_count(redis, len(request) + len(reply))
                if command.writes:
                    redis.restored = None
                return
        raise AssertionError(f"templates.py makes no valid {command.name}: {words!r:.200} {reply}")

    def affordable_count(self, redis: Side, traffic: int) -> int:
        """How often the last request fits in the time and the bytes of one pass over the data."""
        statistics = redis.ask("INFO", "commandstats").decode()
        spent_us = int(re.findall(rf"_{re.escape(self.command.name)}:.*?usec=(\d+)", statistics)[0])
        count = self.size.count
        return max(2, min(count // 4, min(4 * count, PIPELINE_US_MAX) // max(spent_us, 1),
                          count * (self.size.width + 100) // traffic))

    def request(self, first: int, amount: int, repeats: int) -> Request:
        words = self.template.request(self.size, first, amount, repeats)
        return [self.payload if word == templates.PAYLOAD else word for word in words]

    def requests(self, form: str) -> list[Request]:
        count = self.size.count
        if form == "pipeline":
            return [self.request(self.first + number * count // self.pipeline_length, 1, 1)
                    for number in range(self.pipeline_length)]
        if form == "script":
            return [["EVAL", SCRIPT, 0, *self.request(self.first, count, SCRIPT_REPEATS_MAX)]]
        request = self.request(self.first, count, count)
        if form == "transaction":
            return [["MULTI"], request, ["DEL", "a", f"key:{self.first}"], ["EXEC"]]
        return [request]


def reply_difference(requests: list[Request], found: bytes, wanted: bytes) -> str | None:
    if any("randomkey" in words[:4] for words in requests[:2]):
        found, wanted = (re.sub(rb"\$\d+\r\nkey:\d+", b"+key", raw) for raw in (found, wanted))
    if found == wanted:
        return None
    queue = [resp.words_of(words[3:] if words[0] == "EVAL" else words) for words in requests]
    replies = [split(raw) if len(requests) > 1 else [raw] for raw in (found, wanted)]
    for words, ours, theirs in zip(queue, *replies, strict=True):
        if not normal.same(words, ours, theirs, queue[1:-1]):
            at = max(0, len(os.path.commonprefix([ours, theirs])) - 20)
            return f"at byte {at}, kvapp replies {ours[at:at + 140]}, Redis {theirs[at:at + 60]}"
    return None


def rough_trim_difference(found: bytes, wanted: bytes) -> str | None:
    """XTRIM with `~` removes whole blocks, and the servers' blocks end at different entries."""
    counts = [list(map(int, re.findall(rb":(\d+)", raw))) for raw in (found, wanted)]
    if len(counts[0]) == len(counts[1]) and all(
            abs(ours - theirs) < BLOCK_ENTRIES for ours, theirs in zip(*counts)):
        return None
    return f"kvapp has trimmed {counts[0][:5]} entries, Redis {counts[1][:5]}"


class Comparison:
    """A cluster and a redis-server, and the results so far."""

    def __init__(self, env: Environment, cluster: Cluster, seed: int) -> None:
        redis = Redis(env, "--hz", "10")
        reply = resp.ask(cluster.client_addresses[0], "CONFIG", "SET", "redis-compatibility", "7.0")
        expect_equal(reply, b"OK", "choosing the replies of this redis-server")
        cluster.wait_equal()
        self.cluster, self.seed = cluster, seed
        self.redis = Side(redis.address, [redis.process])
        self.kvapp = Side(cluster.followers()[0].client_address,
                          [server.process for server in cluster.servers])
        self.commands = templates.commands(self.kvapp.address, redis.address)
        self.counts: collections.Counter[str] = collections.Counter()
        self.slow: list[tuple[float, str]] = []

    def trim_alike(self) -> str | None:
        """Removes the part of a block that only one side has kept."""
        lengths = [side.ask("XLEN", "a") for side in (self.kvapp, self.redis)]
        for side in self.kvapp, self.redis:
            side.ask("XTRIM", "a", "MAXLEN", min(lengths))
        return None if max(lengths) - min(lengths) < BLOCK_ENTRIES else f"the lengths are {lengths}"

    def compare(self, trial: Trial, form: str, label: str) -> str | None:
        """Returns the difference, if there is one."""
        command, size, requests = trial.command, trial.size, trial.requests(form)
        encoded = encode(requests)
        writes = command.writes or form == "transaction"
        self.redis.restore(command.kind, trial.keys, size)
        wanted, redis_s = self.redis.measure(encoded, writes)
        if redis_s > REDIS_S_MAX:
            self.counts["too slow in Redis"] += 1
            return None
        self.counts["compared"] += 1
        self.kvapp.address = self.cluster.followers()[0].client_address
        term = self.cluster.wait_leader().status().term
        self.kvapp.restore(command.kind, trial.keys, size)
        found, kvapp_s = self.kvapp.measure(encoded, writes)
        is_rough = ("~", False) in trial.template.parts
        difference = (rough_trim_difference(found, wanted) if is_rough and command.name == "xtrim"
                      else reply_difference(requests, found, wanted))
        if is_rough:
            difference = difference or self.trim_alike()
        if difference is None and kvapp_s > max(SLOW_S_MIN, SLOW_FACTOR * redis_s):
            self.slow.append((kvapp_s / redis_s,
                              f"{kvapp_s * 1000:8.0f} {redis_s * 1000:8.1f}  {label}"))
        states = self.cluster.wait_equal(TIMEOUT_S)  # INFO does not wait for a follower.
        if command.name == "spop":  # The remaining members are random.
            if self.kvapp.ask("SCARD", "a") != self.redis.ask("SCARD", "a"):
                difference = difference or "the sizes of the set differ"
        elif writes:
            difference = difference or data_difference(self.kvapp, self.redis, command.kind, size)
        if any(state.term != term for state in states):
            return difference or "there was an election"
        return difference

    def run_command(self, command: Command, size: Size, forms: Sequence[str]) -> None:
        random.seed(f"{self.seed} {command.name} {command.kind} {size}")
        trial = Trial(self.redis, command, size)
        for form in forms:
            label = f"{size} {command.kind}, {form}: {trial.template}"
            try:
                difference = self.compare(trial, form, label)
            except (AssertionError, resp.Closed, resp.NoAnswer) as error:
                difference = str(error)
            if difference is not None:
                self.counts["different"] += 1
                print(f"# DIFFERENT {label}: {difference}\n#   to repeat: ./dev scale --seed "
                      f"{self.seed} --size {size} --form {form} '{command.name}'", flush=True)

    def run(self, size: Size, names: Sequence[str], forms: Sequence[str] = FORMS,
            budget_s: float = math.inf) -> None:
        """Each kind of data gets its share of the budget, and its commands run in random order."""
        left = [command for command in self.commands if not names or command.name in names]
        random.Random(self.seed).shuffle(left)
        end = time.monotonic() + budget_s
        while left:
            chosen = [command for command in left if command.kind == left[0].kind]
            deadline = time.monotonic() + (end - time.monotonic()) * len(chosen) / len(left)
            for side in (self.kvapp, self.redis):
                side.clear()
            for command in chosen:
                left.remove(command)
                if time.monotonic() < deadline:
                    self.run_command(command, size, forms)
                else:
                    self.counts["out of time"] += len(forms)

    def report(self) -> None:
        print(f"# More than {SLOW_FACTOR} times Redis's CPU time:\n#  factor kvapp ms Redis ms")
        for factor, line in sorted(self.slow, reverse=True):
            print(f"# {factor:7.1f} {line}")
        print("# " + ", ".join(f"{count} {name}" for name, count in self.counts.items()))


def size_of(text: str) -> Size:
    match = re.fullmatch(r"([1-9]\d+)x(\d+)", text)
    if not match or int(match[2]) <= len(match[1]):
        raise argparse.ArgumentTypeError("expected at least 10 elements, with more bytes than "
                                         "their count has digits, such as 100000x16")
    return Size(int(match[1]), int(match[2]))


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev scale", description=__doc__)
    parser.add_argument("commands", nargs="*", type=str.lower, metavar="COMMAND",
                        help="such as lrange or 'xinfo|stream'; default: all")
    parser.add_argument("--kvapp", required=True, help="the binary to test")
    parser.add_argument("--size", action="append", type=size_of, metavar="ELEMENTSxBYTES",
                        help="may be repeated; default: " + ", ".join(map(str, SIZES)))
    parser.add_argument("--form", action="append", choices=FORMS, help="may be repeated")
    parser.add_argument("--budget", type=float, default=math.inf, metavar="SECONDS",
                        help="skip the commands that do not fit in this time")
    parser.add_argument("--seed", type=int)
    parser.add_argument("--keep", action="store_true", help="leave the temporary directories")
    parser.set_defaults(io="auto", release=None)
    options = parser.parse_intermixed_args()
    env, sizes, end = Environment(options), options.size or SIZES, time.monotonic() + options.budget
    try:
        comparison = Comparison(env, env.cluster(), chosen_seed(options.seed))
        if unknown := set(options.commands) - {command.name for command in comparison.commands}:
            parser.error("no data command of both servers: " + ", ".join(sorted(unknown)))
        for number, size in enumerate(sizes):
            print(f"# size {size}, seed {comparison.seed}", flush=True)
            comparison.run(size, options.commands, options.form or FORMS,
                           (end - time.monotonic()) / (len(sizes) - number))
        comparison.report()
    finally:
        if complaints := env.clean_up():
            print("\n".join(complaints + env.log_tails()))
        env.forget()
    return 1 if complaints or comparison.counts["different"] else 0


if __name__ == "__main__":
    sys.exit(main())
