"""A short sample of at_scale.py, which `./dev nightly` runs in full."""

import random

from at_scale import Comparison, Trial  # puts test/lib into the path
from datasets import Size
from sides import encode

from cluster import Environment
from tap import case, expect, expect_equal, run

# A sanitizer makes the time between two pause points several times longer.
ELECTIONS = ("--election-timeout-min", "1500", "--election-timeout-max", "2000")


@case(timeout=60)
def large_collections_give_the_same_replies_and_data(env: Environment) -> None:
    comparison = Comparison(env, env.cluster(arguments=ELECTIONS), random.getrandbits(32))
    comparison.run(Size(10_000, 500), ("lrange", "lpop"))  # The replies exceed a peer frame.
    comparison.run(Size(10_000, 16), ("hgetall", "sadd", "zpopmin", "xack", "bitop"))
    expect_equal(comparison.counts, {"compared": 28}, "the results")


@case(timeout=60)
def counting_reads_no_more_members_than_in_redis(env: Environment) -> None:
    """Only the highest members of `a` are in `b`. Reading from the lowest would take minutes."""
    comparison, size = Comparison(env, env.cluster(arguments=ELECTIONS), 0), Size(40_000, 16)
    requests = [["ZINTERCARD", 2, "a", "b", "LIMIT", limit] for limit in [1] * 20_000 + [30_000]]
    requests += [["ZLEXCOUNT", "a", "-", end] for end in size.fill("({element}", range(40_001))]
    wanted = b"".join(b":%d\r\n" % count for count in [*[1] * 20_000, 20_000, *range(40_001)])
    for side in comparison.redis, comparison.kvapp:
        side.restore("sorted-set", ["a", "b"], size)
        found, seconds = side.measure(encode(requests), writes=False)
        expect(found == wanted and seconds < 15, "the counts, and their CPU time", seconds)


@case()
def every_command_of_the_table_gets_a_valid_request(env: Environment) -> None:
    comparison = Comparison(env, env.cluster(), 0)
    for command in comparison.commands:
        comparison.redis.clear()
        Trial(comparison.redis, command, Size(20, 8))


run()
