"""
Undoing a FLUSHALL at full size, and under Celery, Sidekiq and BullMQ with 10,000 waiting jobs.
KVAPP_BACKLOG_JOBS=1000 makes that backlog shorter.
"""
# packages: python3-celery python3-redis ruby-sidekiq nodejs npm

import collections
import os
import re
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import npm
from archives import Archive
from cluster import Environment
from queue_program import QUEUES, Program
from tap import case, expect, expect_equal, run, wait_until
from undoing import Shell, ask, check_flushall, still_lost, suggested

JOBS = int(os.environ.get("KVAPP_BACKLOG_JOBS", "10000"))
LATER_JOBS = 20


@case(timeout=600)
def three_commands_bring_back_a_million_keys_while_clients_write(env: Environment) -> None:
    check_flushall(env, 1000000, rate=1000)


def undo_flushall(env: Environment, producer: list[str], worker: list[str]) -> list[str]:
    """
    Flushes a backlog while its worker is paused. The worker then runs some new jobs, and keeps
    running during the undo. Returns the keys with conflicts, once the other jobs have run.

    The new jobs have the same numbers as the first old ones, which must therefore run twice.
    """
    cluster = env.cluster(size=1)
    shell = Shell(env, KVAPP_CLUSTER=cluster.text)
    variables = dict(os.environ, REDIS_URL="redis://%s/0" % cluster.servers[0].client_address,
                     PYTHONDONTWRITEBYTECODE="1",
                     NODE_PATH=npm.packages(env, QUEUES) if producer[0] == "node" else "")

    def add(count: int) -> None:
        program = Program(env, [*producer, "add", str(count)], variables)
        expect_equal(program.process.wait(), 0, "the producer: %r" % program.others)

    archive = Archive(env)
    with archive.archiver(cluster):
        archive.wait_for()
        working = Program(env, worker, variables)
        done = working.numbers["done"]
        add(1)
        wait_until(lambda: done, 120, "the worker runs")
        time.sleep(1)  # It acknowledges the job.
        working.process.send_signal(signal.SIGSTOP)
        done.clear()
        add(JOBS)
        ask(cluster, ("FLUSHALL",))
        working.process.send_signal(signal.SIGCONT)
        add(LATER_JOBS)
        wait_until(lambda: len(done) >= LATER_JOBS, 120, "the new jobs")
        find = "kvapp inspect archive --command flush"
        wait_until(lambda: "FLUSHALL" in shell.run(find), 60, "the FLUSHALL is archived")
        output = shell.run(suggested(shell.run(suggested(shell.run(find)), None)), None)
        print("".join("# " + line[:150] + "\n" for line in output.splitlines()), flush=True)
    conflicts = still_lost(output)
    # BullMQ's ids count the jobs from 1 on, including the very first one before the flush.
    ids = [int(key.split(":")[2]) for key in conflicts if re.fullmatch(r"bull:jobs:\d+", key)]
    named = {job - 1 for job in ids} | {job - 2 for job in ids}
    wanted = collections.Counter([*range(JOBS), *range(LATER_JOBS)])

    def wrong() -> list[int]:
        runs = collections.Counter(list(done))
        return [job for job in wanted if runs[job] != wanted[job] and job not in named]

    wait_until(lambda: time.sleep(1) or JOBS - 1 in done, 900, "the last job")
    time.sleep(3)
    expect_equal(wrong(), [], "the jobs that have neither run once, nor are named")
    return conflicts


@case(timeout=1200)
def celery_runs_each_flushed_job_once(env: Environment) -> None:
    worker = [sys.executable, "-m", "celery", "-A", "celery_backlog", "worker", "--pool=solo"]
    expect_equal(undo_flushall(env, [sys.executable, "celery_backlog.py"], worker), [], "conflicts")


@case(timeout=1200)
def sidekiq_runs_each_flushed_job_once(env: Environment) -> None:
    conflicts = undo_flushall(env, ["ruby", "sidekiq_backlog.rb"],
                              ["sidekiq", "-r", "./sidekiq_backlog.rb"])
    expect(all(key.startswith("stat:") for key in conflicts), "only counters conflict", conflicts)


@case(timeout=1200)
def bullmq_runs_each_flushed_job_once_unless_its_id_was_reused(env: Environment) -> None:
    conflicts = undo_flushall(env, ["node", "bullmq_backlog.js"],
                              ["node", "bullmq_backlog.js", "work"])
    expect("bull:jobs:id" in conflicts and len(conflicts) <= LATER_JOBS + 2, "conflicts", conflicts)


run()
