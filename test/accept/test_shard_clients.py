"""
The cluster clients of five libraries, and BullMQ, use three shards with witnesses, while each
shard's leader is killed in turn. A killed leader stays down until the client uses all shards again.
Then a shard is split, and the client must not see an error.

The programs in shards/ add the numbers 0, 1, 2... to 12 keys in turn, and print each one that was
acknowledged. They continue after an error, as an application would. With the argument `count`, they
only print the number of keys.
"""
# packages: node java maven

import os
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))

import libraries
import npm
from cluster import Environment
from queue_program import QUEUES, Program
from sharded_cluster import Shards, slot_of
from tap import case, expect, expect_equal, run, wait_until

KEYS = 12
PATIENCE_S = 60
BUILD_S = 1200


def text_of(name: str) -> str:
    return (HERE / "shards" / name).read_text(encoding="utf-8")


def await_all_keys(program: Program) -> None:
    """Waits until every key has had two more writes, of which one was sent from now on."""
    first = len(program.numbers["added"])

    def has_all() -> bool:
        expect(program.process.poll() is None, "the program has exited", list(program.others))
        return len({number % KEYS for number in program.numbers["added"][first + 1:]}) == KEYS

    wait_until(has_all, PATIENCE_S, "the client writes to all shards")


def run_through_split(shards: Shards, program: Program) -> None:
    for cluster in shards.clusters:
        cluster.wait_leader()
    await_all_keys(program)
    expect(not any(line.startswith(b"lost") for line in program.others), "a read was stale")
    program.others.clear()
    slots = sorted(slot_of(f"set{index}") for index in range(KEYS)
                   if shards.owner(f"set{index}") == 1)
    shards.split(1, "--slots", ",".join(map(str, slots[::2])))
    await_all_keys(program)
    expect_equal(list(program.others), [], "the errors during the split")


def variables_for(env: Environment, words: list[str]) -> dict[str, str]:
    return os.environ | ({"NODE_PATH": npm.packages(env, QUEUES)} if "node" in words else {})


def run_through_failovers(env: Environment, words: list[str]) -> tuple[Shards, Program]:
    shards = Shards(env, witness=True).start()
    expect_equal({shards.owner(f"set{index}") for index in range(KEYS)}, {0, 1, 2})
    address = shards.clusters[0].wait_leader().client_address.split(":")
    program = Program(env, words + address, variables_for(env, words))
    await_all_keys(program)
    pauses = []
    for cluster in shards.clusters:
        leader = cluster.wait_leader()
        began = time.monotonic()
        leader.kill()
        await_all_keys(program)
        pauses.append(round(time.monotonic() - began, 1))
        leader.start()
        wait_until(leader.status, PATIENCE_S, "the server has restarted")
    await_all_keys(program)
    print(f"# seconds until all keys were written again: {pauses}; errors: {len(program.others)}")
    run_through_split(shards, program)
    return shards, program


def check_library(env: Environment, words: list[str]) -> None:
    shards, program = run_through_failovers(env, words)
    program.stop_quietly()
    program.reader.join()
    expect(not any(line.startswith(b"lost") for line in program.others), "a read was stale")
    stored = {int(member) for index in range(KEYS)
              for member in shards.ask_owner("SMEMBERS", f"set{index}")}
    expect_equal(set(program.numbers["added"]) - stored, set(), "the lost writes")
    # The client port has all keys, so a client that took it for a node would count them twice.
    address = shards.await_leader(0).client_address.split(":")
    counted = subprocess.check_output([*words, *address, "count"], env=variables_for(env, words),
                                      cwd=QUEUES, timeout=PATIENCE_S)
    expect_equal(counted.split()[-1:], [b"%d" % KEYS], "the number of keys")


@case(timeout=BUILD_S)
def redis_py_follows_failovers_and_a_split(env: Environment) -> None:
    check_library(env, libraries.python(env, text_of("redis_py.py.in"), "redis==8.2.1"))


@case(timeout=BUILD_S)
def ioredis_follows_failovers_and_a_split(env: Environment) -> None:
    check_library(env, ["node", str(HERE / "shards" / "ioredis.js")])


@case(timeout=BUILD_S)
def go_redis_follows_failovers_and_a_split(env: Environment) -> None:
    check_library(env, libraries.golang(env, text_of("go_redis.go"),
                                        "github.com/redis/go-redis/v9@v9.24.0"))


@case(timeout=BUILD_S)
def jedis_follows_failovers_and_a_split(env: Environment) -> None:
    check_library(env, libraries.java(env, text_of("Jedis.java.in"), "redis.clients:jedis:8.0.2"))


@case(timeout=BUILD_S)
def lettuce_follows_failovers_and_a_split(env: Environment) -> None:
    check_library(env, libraries.java(env, text_of("Lettuce.java.in"),
                                      "io.lettuce:lettuce-core:7.9.0.RELEASE"))


@case(timeout=BUILD_S)
def bullmq_runs_every_job_of_queues_with_hash_tags(env: Environment) -> None:
    _, program = run_through_failovers(env, ["node", str(HERE / "shards" / "bullmq.js")])
    added = set(program.numbers["added"])
    wait_until(lambda: added <= set(program.numbers["done"]), PATIENCE_S, "all jobs are done")


run()
