"""
Random commands run at a Redis while kvapp migrate, the leader and the link fail. Then the cluster
takes over, gets random commands, and hands back. Both sides are compared after every round, because
later commands would overwrite a difference, and with --verify after every stage.

$KVAPP_TEST_REDIS selects another server. $KVAPP_TEST_SECONDS is the length of the first stage; the
second takes half as long. The commands of the first stage depend only on the seed.
"""
# packages: redis-tools

import collections
import os
import random
import sys
import time
from typing import Any
from collections.abc import Callable

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../redis")]

import commands_fields
import commands_stream
import resp
from cluster import Environment
from migrating import PATIENCE_S, Migrate, Redis, contents, differences, info, links, wait_committed
from random_requests import Generator
from steps import Writer
from tap import case, expect, expect_equal, run, wait_until

Request = list[bytes]

SECONDS = int(os.environ.get("KVAPP_TEST_SECONDS", "40"))
FAILURES = 10  # of each kind
BATCH_SIZE = 50
BATCHES_PER_ROUND = 10
PAUSE_S = 0.1  # after each batch
# Not in the category @write, but they can write.
INDIRECT = {b"multi", b"exec", b"discard", b"eval", b"evalsha", b"script", b"fcall", b"function",
            b"pfcount"}
FLUSHES = {b"flushall", b"flushdb"}  # These only come right after a comparison.


def is_replicable(request: Request) -> bool:
    """
    Excludes what no replica can repeat. Redis does not replicate a BITFIELD that grows its string
    and then fails with OVERFLOW FAIL, or an XDELEX with DELREF that only removes pending entries.
    The last digits of STOREDIST depend on the math library, and ZRANGESTORE with a negative offset
    depends on how the source encodes the set.
    """
    words = [word.lower() for word in request]
    if b"zrangestore" in words and any(word == b"limit" and offset.startswith(b"-")
                                       for word, offset in zip(words, words[1:])):
        return False
    return not any(excluded <= set(words) for excluded in (
        {b"overflow", b"fail"}, {b"xdelex", b"delref"}, {b"storedist"}))


def newer_request(make: Generator) -> Request:
    """Returns a write that Redis 7.0 lacks. The differential test has none of these."""
    choice, key, value = make.random.choice, make.key(), make.random.choice([b"1", b"2"])
    stream, group = choice(commands_stream.KEYS), choice(commands_stream.GROUPS)
    ids = ["IDS", 2, *[f"6-{make.random.randrange(4)}" for _ in range(2)]]
    references = choice(["KEEPREF", "DELREF", "ACKED"])
    return resp.words_of(choice([
        ["SET", key, value],
        ["SET", key, choice("12"), choice(["IFEQ", "IFNE"]), value, *make.set_options()],
        ["DELEX", key, choice(["IFEQ", "IFNE"]), value],
        ["DELIFEQ", key, value],
        ["MSETEX", 2, key, value, make.key(), value, *make.set_options()],
        ["INCREX", key, *choice([[], ["EX", make.span()], ["BYFLOAT", "0.1"]])],
        ["BITOP", choice(["DIFF", "DIFF1", "ANDOR", "ONE"]), key, make.key(), make.key()],
        ["ZUNIONSTORE", "sorted:1", 2, "sorted:1", "sorted:2", "AGGREGATE", "COUNT"],
        ["XDELEX", stream, references, *ids],
        ["XACKDEL", stream, group, references, *ids],
        ["XNACK", stream, group, choice(["SILENT", "FAIL", "FATAL"]), *ids],
        ["XTRIM", stream, "MAXLEN", choice("~="), 2, references],
        ["XADD", stream, "IDMP", "producer", value, "*", "field", value],
        ["XREADGROUP", "GROUP", group, "claimer", "COUNT", 2, "CLAIM", 0, "STREAMS", stream, ">"],
    ]))


def writes_of(address: str) -> set[bytes]:
    names = resp.ask(address, "COMMAND", "LIST", "FILTERBY", "ACLCAT", "write")
    return {name.split(b"|")[0] for name in names}


class Migration:
    """A Redis, a cluster, and random commands for the one that is the primary."""

    def __init__(self, env: Environment, pause_s: float) -> None:
        self.env, self.pause_s = env, pause_s
        self.cluster, self.redis = env.cluster(), Redis(env)
        self.primary = self.redis.address
        known = writes_of(self.redis.address)
        # Redis 7.0 cannot store the expiries of fields, so scripts must not set them either.
        unknown = [] if b"hexpire" in known else commands_fields.COMMANDS
        self.writer = Writer(Generator(random.Random(random.getrandbits(32)), unknown=unknown), 2)
        self.names = (known | INDIRECT) - FLUSHES
        self.counts: collections.Counter[str] = collections.Counter()
        self.write_round()
        self.migrate = Migrate(env, self.cluster, self.redis.url).wait_for("caught up")

    def batch(self) -> list[Request]:
        """No transaction stays open. The journal shows a batch that is lost or repeated."""
        writer = self.writer
        makers = [writer.collection] * 4 + [writer.plain, writer.scripts, writer.mixed]
        requests = [[b"SELECT", writer.random.choice([b"0"] * 4 + [b"1"])]]
        while len(requests) < BATCH_SIZE:
            requests += [part.words for step in writer.random.choice(makers)(0)
                         for part in step.parts if part.words[0].lower() in self.names]
            requests += [[b"DISCARD"], newer_request(writer.make)]
        if b"xidmprecord" not in self.names:  # Producer ids would disconnect this Redis.
            requests = [request for request in requests if b"IDMP" not in request]
        if self.primary == self.redis.address:
            requests = list(filter(is_replicable, requests))
        return requests + [[b"SELECT", b"9"], [b"INCR", b"journal"]]

    def write_round(self, failure: Callable[[], None] | None = None) -> list[Request]:
        """The failure happens while a batch is being executed and replicated."""
        sent = []
        with resp.Connection(self.primary, timeout=PATIENCE_S) as connection:
            for number in range(BATCHES_PER_ROUND):
                requests = self.batch()
                connection.send(b"".join(resp.encode(*words) for words in requests))
                if failure and number == BATCHES_PER_ROUND // 2:
                    time.sleep(random.uniform(0, 0.003))
                    failure()
                replies = [connection.receive() for _ in requests]
                self.counts["commands"] += len(requests)
                self.counts["rejected commands"] += sum(isinstance(r, resp.Error) for r in replies)
                sent += requests
                time.sleep(self.pause_s)
        return sent

    def kill_migrate(self) -> None:
        self.migrate.stop_quietly()
        self.migrate = Migrate(self.env, self.cluster, self.redis.url)
        self.counts["kills of migrate"] += 1

    def kill_leader(self) -> None:
        leader = self.cluster.wait_leader()
        leader.kill()
        leader.start()
        self.counts["kills of the leader"] += 1

    def break_link(self) -> None:
        wait_until(lambda: self.redis.ask("CLIENT", "KILL", "TYPE", "replica"), PATIENCE_S,
                   "a link")
        self.counts["broken links"] += 1

    def wait_replicated(self) -> None:
        if self.primary == self.redis.address:
            try:
                wait_committed(self.redis, self.cluster)
            except AssertionError as error:
                raise AssertionError(self.migrate.output()[-1000:], links(self.cluster)) from error
        else:
            offset = int(info(self.primary, "master_repl_offset"))
            wait_until(lambda: int(self.redis.info("slave_repl_offset")) >= offset, PATIENCE_S,
                       "the cluster's offset")

    def find_differences(self) -> list[tuple[Any, Any, Any]]:
        self.wait_replicated()
        wanted = contents(self.redis.address)
        self.counts["keys compared"] += len(wanted)
        return differences(wanted, contents(self.cluster.servers[0].client_address))

    def run_round(self, failure: Callable[[], None] | None = None) -> None:
        if self.writer.random.random() < 0.1:
            resp.ask(self.primary, self.writer.random.choice(sorted(FLUSHES)))
        sent = self.write_round(failure)
        # A key may expire between the two reads.
        for key, at_redis, at_cluster in self.find_differences() and self.find_differences():
            last = [words for words in sent if key[1] in words][-5:]
            expect(False, f"{key} differs.\nRedis: {at_redis!r:.500}\nkvapp: {at_cluster!r:.500}\n"
                          f"last commands: {last!r:.800}")
        expect_equal(self.redis.info("unexpected_error_replies"), "0", "failed commands at Redis")

    def run_stage(self, name: str, seconds: float, failures: list[Callable[[], None]]) -> None:
        begun, total = time.monotonic(), len(failures)
        while (elapsed := time.monotonic() - begun) < seconds or failures:
            is_due = failures and elapsed >= seconds * (1 - len(failures) / total)
            self.run_round(failures.pop() if is_due else None)
        verified = Migrate(self.env, self.cluster, self.redis.url, "--verify").expect_exit(
            0, ": 0 differ, 0 changed")
        counts = ", ".join(f"{count} {what}" for what, count in self.counts.items())
        print(f"# {name}, {elapsed:.0f} s: {counts}. --verify: {verified.strip()}")
        self.counts.clear()

    def run(self, seconds: float, failure_count: int) -> None:
        failures = [self.kill_migrate, self.kill_leader, self.break_link] * failure_count
        random.shuffle(failures)
        print("#", *[line for line in self.redis.ask("INFO", "server").decode().split()
                     if line.startswith(("redis_version", "valkey_version"))])
        self.run_stage("following", seconds, failures)

        Migrate(self.env, self.cluster, self.redis.url, "--cut-over").expect_exit(
            0, "--roll-back is possible")
        self.migrate.expect_exit(0, "no longer follows")
        self.primary = self.cluster.servers[0].client_address
        self.run_stage("after the cut-over", seconds / 2, [])

        self.migrate = Migrate(self.env, self.cluster, self.redis.url, "--roll-back")
        self.migrate.wait_for("caught up")
        self.primary = self.redis.address
        self.run_stage("after the rollback", seconds / 10, [])
        full_syncs = [info(server.client_address, "sync_full") for server in self.cluster.servers]
        expect_equal((self.redis.info("sync_full"), set(full_syncs)), ("1", {"0"}), "full syncs")
        self.cluster.wait_equal()


@case(timeout=120 + 2 * SECONDS)
def both_sides_stay_equal_through_failures_a_cut_over_and_a_rollback(env: Environment) -> None:
    Migration(env, PAUSE_S).run(SECONDS, FAILURES)


@case(timeout=120)
def both_sides_stay_equal_under_dense_writes(env: Environment) -> None:
    Migration(env, 0).run(10, 0)


if __name__ == "__main__":
    run()
