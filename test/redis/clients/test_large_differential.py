"""
Compares kvapp with redis-server on random requests whose list elements, hash values and stream
values are above 1 MiB, the size from which kvapp logs them in parts and stores them in blocks.
"""

import os
import random
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))
sys.path.insert(0, os.path.join(HERE, ".."))

import differential
from cluster import Environment
from steps import Part, Step, part
from tap import case, expect, run

MIB = 1024 * 1024
ROUNDS = int(os.environ.get("KVAPP_TEST_ROUNDS", "3"))
STEPS = 50  # of a round. Each round begins with an empty store, which keeps the replies short.
CALL = "return redis.pcall(unpack(ARGV))"
CLONE = "return redis.pcall('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]) or '', 'REPLACE')"

# In each of these, a word in lower case stands for a choice of `Requests.words`.
REQUESTS = """
    RPUSH list value|LPUSH list value|RPUSH list value value|LPUSHX list value|LPOP list|
    RPOP list 2|RPUSH list value|LPUSH list value|LRANGE list 0 -1|LINDEX list index|
    LSET list index value|LREM list index value|
    LPOS list value|LPOS list value RANK -1 COUNT 0|LTRIM list 1 -1|
    LINSERT list BEFORE value value|LMOVE list list side side|RPOPLPUSH list list|
    LMPOP 2 list list side COUNT 2|BLPOP list list 0.01|BLMOVE list list side side 0.01|
    COPY list list REPLACE|RENAME list list|SORT list BY NOSORT|SORT list BY NOSORT STORE list|
    SORT list ALPHA|SORT list ALPHA DESC LIMIT 0 1|EVAL clone 2 list list|
    HSET hash field value|HSET hash field value field value|HSETNX hash field value|
    HMSET hash field value|HGET hash field|HMGET hash field field|HGETALL hash|HVALS hash|
    HSTRLEN hash field|HDEL hash field|HINCRBY hash field 1|HINCRBYFLOAT hash field 1|
    COPY hash hash REPLACE|EVAL clone 2 hash hash|
    XADD stream id field value|XADD stream id field value field value|
    XADD stream MAXLEN 2 id field value|XRANGE stream - +|XREVRANGE stream + - COUNT 1|
    XREAD COUNT 2 STREAMS stream 0|XDEL stream old|XTRIM stream MAXLEN 1|
    XGROUP CREATE stream G 0 MKSTREAM|XREADGROUP GROUP G A COUNT 1 STREAMS stream >|
    XREADGROUP GROUP G A STREAMS stream 0|XCLAIM stream G B 0 old|XAUTOCLAIM stream G A 0 0|
    COPY stream stream REPLACE|EVAL clone 2 stream stream|
    RPUSH hash value|HSET stream field value|XADD list id field value""".split("|")


class Requests:
    """Makes requests with a few values, so that searches often find them."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        base = self.random.randbytes(2 * MIB).replace(b"\0", b"0")  # SORT stops at a zero byte.
        self.words: dict[str, list[str | bytes]] = {
            "value": [base[:MIB], base[:MIB + 1], base[:MIB + 70000], base[:MIB + 69999] + b"\x01",
                      base, "7", ""],
            "list": ["l1", "l2"], "hash": ["h1", "h2"], "stream": ["s1", "s2"],
            "field": ["f", "g"], "index": ["0", "1", "-1"], "side": ["LEFT", "RIGHT"],
            "clone": [CLONE]}
        self.newest_id = 1

    def word(self, text: str) -> str | bytes:
        if text == "id":
            self.newest_id += 1
            return "%d-1" % self.newest_id
        if text == "old":
            return "%d-1" % max(1, self.newest_id - self.random.randrange(4))
        return self.random.choice(self.words.get(text, [text]))

    def request(self) -> Part:
        words = [self.word(text) for text in self.random.choice(REQUESTS).split()]
        # The order of a hash's fields differs, which the comparison only knows without a script.
        if self.random.random() < 0.15 and words[0] not in ("EVAL", "HGETALL", "HVALS"):
            return part("EVAL", CALL, 0, *words)
        return part(*words)

    def step(self) -> Step:
        parts = [self.request() for _ in range(self.random.choice([1, 1, 2, 3]))]
        if self.random.random() < 0.25:
            parts = [part("MULTI"), *parts, part("EXEC")]
        return Step(self.random.randrange(3), parts)


@case(timeout=60 * ROUNDS)
def replies_with_large_elements_equal_those_of_redis(env: Environment) -> None:
    seed, protocol = random.randrange(2 ** 32), random.choice([2, 3])
    print("# requests by seed %d, RESP%d" % (seed, protocol))
    requests = Requests(seed)
    # With sanitizers on a busy machine, one request can stall a server for a second.
    cluster = env.cluster(arguments=[*differential.REDIS_7,
                                     "--redis-mode", "standalone", "--election-timeout-min", "2000",
                                     "--election-timeout-max", "3000"])
    redis = differential.RedisServer(env.ports.take(), env.folder)
    comparison = differential.Comparison(cluster, redis.address, protocol, timeout_s=30)
    last_look = [Step(0, [part(*words.split())]) for words in (
        "LRANGE l1 0 -1", "LRANGE l2 0 -1", "HGETALL h1", "HGETALL h2", "XRANGE s1 - +",
        "XRANGE s2 - +")]
    try:
        for _ in range(ROUNDS):
            steps = [requests.step() for _ in range(STEPS)] + last_look
            difference = comparison.fails(steps)
            found = difference and differential.describe(comparison, steps, difference)
            expect(not found, str(found).replace("\n", " | "))
        comparison.end()
    finally:
        redis.stop()
    cluster.wait_equal()


run()
