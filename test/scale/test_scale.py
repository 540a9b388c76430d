"""A short sample of at_scale.py, which `./dev nightly` runs in full."""

import random

from at_scale import Comparison, Trial  # puts test/lib into the path
from datasets import Size

from cluster import Environment
from tap import case, expect_equal, run

# A sanitizer makes the time between two pause points several times longer.
ELECTIONS = ("--election-timeout-min", "1500", "--election-timeout-max", "2000")


@case(timeout=60)
def large_collections_give_the_same_replies_and_data(env: Environment) -> None:
    comparison = Comparison(env, env.cluster(arguments=ELECTIONS), random.getrandbits(32))
    comparison.run(Size(10_000, 500), ("lrange", "lpop"))  # The replies exceed a peer frame.
    comparison.run(Size(10_000, 16), ("hgetall", "sadd", "zpopmin", "xack", "bitop"))
    expect_equal(comparison.counts, {"compared": 28}, "the results")


@case()
def every_command_of_the_table_gets_a_valid_request(env: Environment) -> None:
    comparison = Comparison(env, env.cluster(), 0)
    for command in comparison.commands:
        comparison.redis.clear()
        Trial(comparison.redis, command, Size(20, 8))


run()
