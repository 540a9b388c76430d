"""Commands whose cost depends on the stored data, for test_work.py."""

import json
import struct
from typing import Any, NamedTuple
from collections.abc import Iterator

Request = list[Any]
COUNT = 20_000  # elements of each collection


class Workload(NamedTuple):
    """Commands, separated by semicolons, that a transaction repeats. # stands for the round."""
    rounds: int
    commands: str

    def requests(self) -> list[Request]:
        return [command.replace("#", str(number)).split()
                for number in range(1, self.rounds + 1) for command in self.commands.split(";")]


def names(prefix: str, count: int) -> str:
    return " ".join(f"{prefix}{number}" for number in range(count))


def dataset() -> Iterator[Request]:
    numbers = [number * 7919 % COUNT for number in range(COUNT)]
    yield ["SET", "string", b"\0" * 500_000]
    yield ["SET", "large", b"\xff" * 4_000_000]
    yield ["MSET", "one", "abc" * 1500, "two", "bca" * 1500]
    yield ["MSET", *(word for number in numbers for word in (f"key:{number}", number))]
    yield ["PFADD", "counter", *numbers]
    yield ["BF.INSERT", "filter", "CAPACITY", 50 * COUNT, "ITEMS", *numbers]
    yield ["KV.LOAD", "words", "NEW", "trietype0", 0,
           *(word for number in numbers for word in (number, struct.pack("<f", number % 97), ""))]
    yield ["RPUSH", "list", *numbers]
    yield ["SADD", "set", *numbers]
    yield ["SADD", "even", *(2 * number for number in numbers)]
    yield ["HSET", "hash", *(word for number in numbers for word in (number, number))]
    yield ["ZADD", "sorted", *(word for number in numbers for word in (number / 7, number))]
    yield ["GEOADD", "places",
           *(word for number in numbers for word in (number % 141 / 100, number / COUNT, number))]
    for number in range(200):
        long = b"%020000d" % number
        yield ["ZADD", f"few{number}", 1, number]
        yield ["RPUSH", "long-list", long]
        yield ["SADD", "long-set", long]
        yield ["ZADD", "long-sorted", number, long]
    for number in range(COUNT):
        yield ["XADD", "stream", f"{number + 1}-0", "field", number]
    yield ["XGROUP", "CREATE", "stream", "idle", 0]
    yield ["XGROUP", "CREATE", "stream", "busy", 0]
    yield ["XREADGROUP", "GROUP", "busy", "one", "STREAMS", "stream", ">"]
    yield ["JSON.SET", "records", "$", json.dumps(
        [{"id": number, "name": f"name {number}", "tags": [1.5, None]} for number in numbers])]
    yield ["JSON.SET", "members", "$", json.dumps({number: number for number in numbers})]
    yield ["JSON.SET", "numbers", "$", json.dumps(numbers)]
    yield ["JSON.SET", "packed", "$", json.dumps(numbers[:5000])]
    yield ["FT.CREATE", "index", "PREFIX", 1, "none:", "SCHEMA", "text", "TEXT"]
    yield ["FT.SYNUPDATE", "index", "group", *numbers]


WORKLOADS = [Workload(*row) for row in [
    # strings and keys
    (3000, "SET new:# #; INCR new:#; DEL new:#"),
    (5000, "SETBIT string #00 1; EXPIRE string 1000#"),
    (5000, "BITFIELD string INCRBY u8 #00 1"),
    (5000, "SETRANGE string #0 abc; APPEND string abc"),
    (2000, "SETBIT large #000 0"),
    (2000, "BITFIELD large INCRBY u8 #000 1"),
    (5000, "BITCOUNT string 0 100; BITPOS large 1; GETRANGE string 5 9"),
    (50, "BITCOUNT string"),
    (30, "BITPOS large 0 1000000"),
    (30, "BITOP XOR result string string"),
    (3, "BITOP AND result large string"),
    (2000, "RENAME string moved; RENAME moved string"),
    (200, "COPY string copy:# REPLACE"),
    (6, "GET string"),
    (20, "LCS one two LEN"),
    (5000, "PFADD counter new#"),
    (1000, "SETRANGE counter 20 #; PFCOUNT counter"),
    (100, "PFCOUNT counter counter; PFMERGE merged counter"),
    (5000, "INCRBYFLOAT float 0.1"),
    (20, "KEYS *nothing"),
    (2000, "KEYS key:1234*"),
    (20, "SCAN 0 MATCH *nothing COUNT 10000"),
    # Bloom filters
    (5000, "BF.ADD filter new#; BF.EXISTS filter #"),
    (20, "BF.MEXISTS filter " + names("", 2000)),
    (10, "DEL grown; BF.MADD grown " + names("", 2000)),
    # suggestion dictionaries
    (3000, "FT.SUGADD words new# #; FT.SUGDEL words new#"),
    (1000, "FT.SUGGET words 1; FT.SUGGET words 1# FUZZY"),
    (5, "FT.SUGGET words 1 FUZZY MAX 100000 WITHSCORES"),
    # lists
    (50, "LPOS list nothing"),
    (30, "LINSERT list BEFORE 10000 new; LREM list -1 new"),
    (5000, "LSET list 9000 1#; LINDEX list #"),
    (5, "LRANGE list 0 -1"),
    (50, "COPY list copy REPLACE; LTRIM copy 5000 15000"),
    (5, "COPY list copy REPLACE; LPOP copy 15000"),
    (20, "RPUSH pushed " + names("", 2000)),
    (20, "LPUSH pushed " + names("", 2000)),
    (2000, "LPOS long-list nothing"),
    (50, "COPY long-list copy REPLACE; LTRIM copy 0 100"),
    (3, "SORT list LIMIT 0 1"),
    (2, "SORT list BY key:* GET key:* STORE result"),
    (3, "SORT long-list ALPHA STORE result"),
    # sets and hashes
    (20, "SADD added:# " + names("", 2000)),
    (20, "SMISMEMBER set " + names("", 2000)),
    (3, "SUNIONSTORE result set even"),
    (5, "SDIFFSTORE result set even"),
    (20, "SINTERCARD 2 set even"),
    (3000, "SINTERCARD 2 set even LIMIT 1"),
    (5, "SUNIONSTORE result long-set"),
    (50, "SDIFF long-set long-set"),
    (3, "SRANDMEMBER set 5000; SRANDMEMBER set -5000"),
    (3, "COPY set copy REPLACE; SPOP copy 8000"),
    (3, "HGETALL hash"),
    (3, "HRANDFIELD hash 8000 WITHVALUES"),
    (30, "HSCAN hash 0 MATCH *nothing COUNT 10000"),
    (10, "DUMP hash"),
    (2000, "MEMORY USAGE hash; OBJECT ENCODING set"),
    # sorted sets
    (2, "ZUNIONSTORE result 2 sorted even"),
    (2, "ZINTERSTORE result 2 sorted even"),
    (2, "ZDIFFSTORE result 201 sorted " + names("few", 200)),
    (2, "ZUNION 2 sorted even"),
    (3000, "ZINTERCARD 2 sorted even LIMIT 1"),
    (2, "ZRANGE sorted 0 9999 WITHSCORES"),
    (3, "ZRANGESTORE result sorted 0 -1"),
    (3000, "ZRANGEBYSCORE sorted 0 +inf LIMIT 15000 1; ZCOUNT sorted 0 +inf"),
    (3, "COPY sorted copy REPLACE; ZREMRANGEBYRANK copy 0 15000"),
    (3, "ZUNIONSTORE result 1 long-sorted"),
    (10, "COPY long-sorted copy REPLACE; ZREMRANGEBYRANK copy 0 150"),
    (5, "GEOSEARCH places FROMLONLAT 0.5 0.5 BYRADIUS 100 km ASC COUNT 1"),
    # streams
    (1, "XRANGE stream - + COUNT 10000"),
    (200, "COPY stream copy REPLACE; XTRIM copy MAXLEN 10"),
    (3000, "XADD capped MAXLEN 1000 * field #"),
    (1, "COPY stream copy REPLACE; XREADGROUP GROUP idle one STREAMS copy >"),
    (20, "XPENDING stream busy IDLE 999999999 - + 1"),
    (2, "XAUTOCLAIM stream busy two 999999999 0 COUNT 2000"),
    (1, "COPY stream copy REPLACE; XAUTOCLAIM copy busy two 0 0 COUNT 15000 JUSTID"),
    (2, "COPY stream copy REPLACE; XGROUP DELCONSUMER copy busy one"),
    (10, "COPY stream copy REPLACE; XGROUP DESTROY copy busy"),
    (5, "COPY stream copy REPLACE; XDEL copy " + names("1", 2000)),
    # JSON documents
    (30, "JSON.SET parsed $ [" + ",".join(['{"id":#,"price":1.25,"name":"text"}'] * 500) + "]"),
    (3, "JSON.SET parsed $ [" + ",".join(["1#"] * COUNT) + "]"),
    (3, "JSON.GET records"),
    (3, "JSON.RESP records $[:5000]"),
    (5, "JSON.OBJKEYS members"),
    (3, "DUMP records"),
    (5, "JSON.GET records $..nothing"),
    (10, "JSON.GET records $[?(@.id==#)]"),
    (3, "JSON.GET records $[?(@.name=~'[0-9]x')]"),
    (20, "JSON.TYPE packed $[::-50]"),
    (30, "JSON.ARRINDEX numbers $ -1"),
    (2000, "JSON.NUMINCRBY records $[#].id 1; JSON.GET members $.#"),
    (500, "JSON.ARRAPPEND packed $ #; JSON.ARRPOP packed"),
    (2000, "JSON.ARRINSERT numbers $ 7 #; JSON.ARRPOP numbers"),
    (2, "JSON.NUMINCRBY records $[*].id 1"),
    (2, "JSON.NUMPOWBY records $[:5000].tags[0] 0.5"),
    (5, "JSON.MERGE members $ {" + ",".join(f'"{number}":-#' for number in range(2000)) + "}"),
    (2, "COPY records copy REPLACE; JSON.DEL copy $[::2]"),
    (10, "COPY records copy REPLACE; JSON.ARRTRIM copy $ 0 10"),
    # synonyms
    (2000, "FT.SYNUPDATE index other #"),
    (5, "FT.SYNDUMP index"),
    (2, "KV.INDEXES"),
]]
