"""
Celery, RQ, BullMQ and a Django cache share a cluster that has a standby site. While they run, it
gets the proposed prefix rules, is split twice, and loses the leader of each shard. No application
is reconfigured or restarted, and none handles errors. Each job is done once.

Plain clients use a server that is never killed, so any lost or repeated write is kvapp's fault.
A second BullMQ application uses Sentinel, and loses its server. The programs are in queues/, and
print what test_queues.py describes.
"""
# packages: python3-celery python3-redis node

import collections
import json
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import libraries
import native
import npm
from cluster import Cluster, Environment, Server
from libraries import DEBIAN_PYTHON
from migrating import Migrate, contents, differences
from queue_program import QUEUES, Program
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until

PATIENCE_S = 120
JOBS = 10  # of each application, between two steps
DEAD_S = 3


def prepare_commands(env: Environment) -> dict[str, list[list[str]]]:
    """Returns each application's producer, and its worker if that is another process."""
    def with_library(name: str, library: str) -> list[str]:
        return list(libraries.python(env, Path(QUEUES, name).read_text("utf-8"), library))

    rq = with_library("rq_jobs.py", "rq==3.1.0")
    celery = [DEBIAN_PYTHON, "-m", "celery", "-A", "celery_results", "worker", "--pool=threads"]
    return {"Celery": [[DEBIAN_PYTHON, "celery_results.py"], [*celery, "-c", "2"]],
            "RQ": [rq, [*rq, "work"]],
            "BullMQ": [["node", "bullmq_jobs.js"]],
            "BullMQ with Sentinel": [["node", "bullmq_sentinel.js"]],
            "Django": [with_library("django_pages.py", "django==6.1.4")]}


class Applications:
    def __init__(self, env: Environment, cluster: Cluster, entry: Server) -> None:
        plain = dict(os.environ, REDIS_URL=f"redis://{entry.client_address}/0",
                     NODE_PATH=npm.packages(env, QUEUES), PYTHONDONTWRITEBYTECODE="1")
        sentinels = json.dumps([dict(zip(("host", "port"), native.split(address)))
                                for address in cluster.client_addresses])
        self.programs = {
            name: [Program(env, words, plain | {"SENTINELS": sentinels} if "Sentinel" in name
                           else plain) for words in commands]
            for name, commands in prepare_commands(env).items()}

    def await_jobs(self, name: str, numbers: set[int], what: str) -> None:
        programs = self.programs[name]

        def are_done() -> bool:
            allowed = (None, 0) if programs[0].process.stdin.closed else (None,)
            expect(all(one.process.poll() in allowed for one in programs), "a program has exited")
            return numbers <= set(programs[-1].numbers["done"])

        try:
            wait_until(are_done, PATIENCE_S, "the jobs are done")
        except AssertionError as error:
            expect(False, f"{name}, {what}: {error}", [list(one.others) for one in programs],
                   sorted(numbers - set(programs[-1].numbers["done"])))

    def advance(self, what: str) -> None:
        """Waits until each application has done some jobs that it adds from now on."""
        start = time.monotonic()
        firsts = {name: len(programs[0].numbers["added"]) + 1
                  for name, programs in self.programs.items()}
        for name, first in firsts.items():
            self.await_jobs(name, set(range(first, first + JOBS)), what)
        print(f"# {what}: new jobs are done in {time.monotonic() - start:.1f} s", flush=True)

    def finish(self) -> None:
        for programs in self.programs.values():
            programs[0].process.stdin.close()
        for name, programs in self.programs.items():
            if programs[0].process.args[0] != "node":  # There, the producer is the worker, too.
                expect_equal(programs[0].process.wait(PATIENCE_S), 0, str(programs[0].others))
            self.await_jobs(name, set(programs[0].numbers["added"]), "at the end")
        time.sleep(1)  # for a job that is done again
        for name, programs in self.programs.items():
            self.await_jobs(name, set(programs[0].numbers["added"]), "at the end")
            for program in programs:
                program.stop_quietly()
            done = collections.Counter(programs[-1].numbers["done"])
            print(f"# {name}: {len(done)} jobs")
            expect_equal([number for number, count in done.items() if count > 1], [],
                         f"the jobs that {name} has done twice")


def kill_leader(shards: Shards, number: int, entry: Server) -> None:
    def other_leader() -> Server | None:
        if (leader := shards.await_leader(number)) is not entry:
            return leader
        shards.run("--shard", str(number), "leader", "transfer")
        return None

    victim = wait_until(other_leader, PATIENCE_S, "another server leads")
    victim.kill()
    time.sleep(DEAD_S)
    shards.await_leader(number)
    victim.start()


def migrate(env: Environment, source: Shards, target: Cluster, *words: str) -> Migrate:
    servers = [one.client_address for one in source.clusters[0].servers if not one.is_witness]
    return Migrate(env, target, "redis://" + ",".join(servers), *words)


def await_same_keys(source: Server, target: Cluster, follower: Migrate) -> None:
    """Reads both sides in each attempt, because locks and heartbeats still expire."""
    deadline = time.monotonic() + PATIENCE_S
    while different := differences(contents(source.client_address),
                                   contents(target.wait_leader().client_address)):
        expect(time.monotonic() < deadline, "the keys differ", str(different[:3])[:1500],
               follower.output())


@case(timeout=1200)
def applications_notice_neither_splits_nor_failovers(env: Environment) -> None:
    shards, standby = Shards(env, 0, witness=True).start(), env.cluster(1)
    shards.succeed("config", "set", "check-slots", "count")
    follower = migrate(env, shards, standby).wait_for("caught up")
    entry = next(one for one in shards.clusters[0].followers() if not one.is_witness)
    applications = Applications(env, shards.clusters[0], entry)
    applications.advance("the start")
    applications.advance("counting")

    rules = json.loads(shards.succeed("--json", "shard", "pins", "apply"))["rules"]
    print("# rules:", ", ".join(f"{one['rule']} '{one['prefix']}'" for one in rules))
    applications.advance("the rules")
    for parent in 0, 1:
        child = shards.new_servers(parent)
        shards.succeed(*shards.split_words(parent, child), "--yes", "--no-wait")
        child.start(wait=False)
        shards.finish_split(child, PATIENCE_S)
        applications.advance(f"the split of shard {parent}")
    for number in range(3):
        expect(shards.ask(number, "KEYS", "*page:*"), "the cache does not use shard", number)
        kill_leader(shards, number, entry)
        applications.advance(f"the failover of shard {number}")
    applications.finish()
    await_same_keys(entry, standby, follower)
    follower.stop_quietly()

    single = env.cluster(1)
    follower = migrate(env, shards, single).wait_for("caught up", 3)
    migrate(env, shards, single, "--cut-over").expect_exit(0, "accepts writes")
    follower.expect_exit(0)
    await_same_keys(entry, single, follower)
    applications = Applications(env, single, single.wait_leader())
    applications.advance("the migration to one shard")
    applications.finish()


if __name__ == "__main__":
    run()
