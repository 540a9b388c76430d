"""The kinds of requests that are measured. templates.py explains their notation."""

from collections.abc import Callable
from dataclasses import dataclass

from drivers import Run

Load = tuple[int, str]  # How many requests to make from which template.


@dataclass
class Row:
    name: str
    count: int  # Requests in a run, which should take about 20 ms.
    template: str
    data: tuple[Load, ...] = ()
    drive: Callable[[Run, list[bytes]], int] = Run.pipeline
    reload: bool = False  # Whether each run needs the data anew.
    tls: bool = False
    subscribe: Load = (0, "")  # Each of these requests gets a connection of its own.


STRINGS = ((500, "MSET <key:{next} {value}>"),)
MANY_KEYS = ((5000, "MSET <key:{next} {word}>"),)
PAGES = ((1000, "SET page:{i} {page}"),)
BIGS = ((10, "SET big:{i} {big}"),)
BITMAPS = ((1, "SET bits:0 " + "{big}" * 6 + "; SET bits:1 " + "{big}" * 6),)
LIST = ((500, "RPUSH list <item:{next}>"),)
LISTS = ((1000, "RPUSH list:{i} [{word}]"),)
SET = ((500, "SADD set <member:{next}>"),)
TAGS = ((50, "SADD tag:0 <member:{id}>; SADD tag:1 <member:{id}>"),)
INTEGERS = ((4, "SADD ints:0 <{small}>; SADD ints:1 <{small}>"),)
SETS = ((1000, "SADD set:{i} [{word}]"),)
ZSET = ((500, "ZADD zset <{score} member:{next}>"),)
BOARDS = ((50, "ZADD board:0 <{score} member:{id}>; ZADD board:1 <{score} member:{id}>"),)
WORDS = ((500, "ZADD words <0 {word}>"),)
ZSETS = ((1000, "ZADD zset:{i} [{number} member:{field}]"),)
HASH = ((500, "HSET hash <field:{next} {word}>"),)
HASHES = ((1000, "HSET hash:{i} [field:{field} {word}]"),)
PLACES = ((500, "GEOADD places <{place} place:{next}>"),)
COUNTERS = ((200, "PFADD hll:0 <{word}>; PFADD hll:1 <{word}>"),)
STREAM = ((500, "<XADD stream {next}-1 kind {word} user {number};>"),
          (1, "XGROUP CREATE stream group 0"))
WEIGHTS = ((10, "RPUSH ids <{small}>"), (1000, "SET weight:{i} {number}"))
RECORDS = ((1000, "JSON.SET record:{i} $ {record}"),)
CATALOG = ((1, "JSON.SET catalog $ {catalog}"),)

ROWS = [
    Row("string-get-small", 12000, "GET key:{id}", STRINGS),
    Row("string-set-small", 8000, "SET key:{id} {value}", STRINGS),
    Row("string-get-500k-keys", 12000, "GET key:{any}", MANY_KEYS),
    Row("string-incr", 8000, "INCR counter:{id}"),
    Row("string-getex", 6000, "GETEX key:{id} EX 1{number}", STRINGS),
    Row("string-append", 6000, "APPEND log:{small} {value}"),
    Row("string-mget-100", 400, "MGET <key:{id}>", STRINGS),
    Row("string-mset-100", 200, "MSET <key:{id} {value}>", STRINGS),
    Row("string-get-4k", 4000, "GET page:{small}", PAGES),
    Row("string-set-4k", 1000, "SET page:{small} {page}", PAGES),
    Row("string-get-250k", 150, "GET big:1", BIGS),
    Row("string-set-250k", 24, "SET big:{i} {big}"),
    Row("bitmap-setbit", 3000, "SETBIT bits:0 {number} 1", BITMAPS),
    Row("bitmap-bitfield", 3000, "BITFIELD bits:0 INCRBY u8 #{id} 1", BITMAPS),
    Row("bitmap-bitcount", 100, "BITCOUNT bits:0", BITMAPS),
    Row("bitmap-bitop", 20, "BITOP XOR result bits:0 bits:1", BITMAPS),
    Row("list-push-pop", 5000, "LPUSH list {value}; RPOP list", LIST),
    Row("list-capped-small", 4000, "LPUSH list:{i} {word}; LTRIM list:{i} 0 9", LISTS),
    Row("list-lmove", 6000, "LMOVE list other LEFT RIGHT", LIST),
    Row("list-lrange-100", 2000, "LRANGE list {from} {to}", LIST),
    Row("list-lpos", 40, "LPOS list item:{id}", LIST),
    Row("list-lrem", 40, "LREM list 1 item:{id}", LIST),
    Row("set-add-remove", 5000, "SADD set member:{id}; SREM set member:{id}", SET),
    Row("set-smismember-100", 500, "SMISMEMBER set <member:{id}>", SET),
    Row("set-smembers-small", 8000, "SMEMBERS set:{small}", SETS),
    Row("set-smembers-large", 6, "SMEMBERS set", SET),
    Row("set-srandmember-10", 3000, "SRANDMEMBER set 10", SET),
    Row("set-spop", 5000, "SPOP set", SET, reload=True),
    Row("set-sinter", 40, "SINTER tag:0 tag:1", TAGS),
    Row("set-sinter-integers", 600, "SINTER ints:0 ints:1", INTEGERS),
    Row("set-sunionstore", 12, "SUNIONSTORE result tag:0 tag:1", TAGS),
    Row("zset-zadd-small", 6000, "ZADD zset:{small} {number} member:{field}", ZSETS),
    Row("zset-zincrby-large", 4000, "ZINCRBY zset {score} member:{id}", ZSET),
    Row("zset-zrank", 6000, "ZRANK zset member:{id}", ZSET),
    Row("zset-zmscore-100", 300, "ZMSCORE zset <member:{id}>", ZSET),
    Row("zset-zrange-100", 1000, "ZRANGE zset {from} {to}", ZSET),
    Row("zset-byscore-scores-100", 500, "ZRANGE zset {from} {to} BYSCORE WITHSCORES", ZSET),
    Row("zset-bylex-10", 4000, "ZRANGE words ({word} + BYLEX LIMIT 0 10", WORDS),
    Row("zset-add-popmin", 3000, "ZADD zset {score} {word}; ZPOPMIN zset", ZSET),
    Row("zset-zunionstore", 8, "ZUNIONSTORE result 2 board:0 board:1", BOARDS),
    Row("zset-zinterstore", 24, "ZINTERSTORE result 2 board:0 board:1", BOARDS),
    Row("hash-hincrby-small", 6000, "HINCRBY hash:{small} visits 1", HASHES),
    Row("hash-hgetall-small", 6000, "HGETALL hash:{small}", HASHES),
    Row("hash-hset-100", 200, "HSET hash <field:{id} {word}>", HASH),
    Row("hash-hmget-100", 400, "HMGET hash <field:{id}>", HASH),
    Row("hash-hgetall-large", 4, "HGETALL hash", HASH),
    Row("hash-hexpire", 4000, "HEXPIRE hash 1{number} FIELDS 1 field:{id}", HASH),
    Row("hll-pfadd", 6000, "PFADD hll:0 {word}", COUNTERS),
    Row("hll-pfcount-two", 400, "PFCOUNT hll:0 hll:1", COUNTERS),
    Row("hll-pfmerge", 200, "PFMERGE hll:{i} hll:0 hll:1", COUNTERS),
    Row("geo-add", 3000, "GEOADD places {place} place:{id}", PLACES),
    Row("geo-search", 200,
        "GEOSEARCH places FROMLONLAT {place} BYRADIUS 2 km ASC COUNT 20 WITHDIST", PLACES),
    Row("stream-xrange-100", 400, "XRANGE stream {from} {to}", STREAM),
    Row("stream-group-read-ack", 2500,
        "XREADGROUP GROUP group worker COUNT 1 STREAMS stream >; XACK stream group {i}-1",
        STREAM, reload=True),
    Row("stream-group-read-100", 100, "XREADGROUP GROUP group worker COUNT {many} STREAMS stream >",
        STREAM, reload=True),
    Row("keys-scan", 2, "SCAN CURSOR COUNT 1000", STRINGS, Run.scan),
    Row("keys-scan-match", 2, "SCAN CURSOR MATCH *:*{small} COUNT 1000", STRINGS, Run.scan),
    Row("keys-hscan", 2, "HSCAN hash CURSOR COUNT 1000", HASH, Run.scan),
    Row("keys-zscan", 1, "ZSCAN zset CURSOR COUNT 1000", ZSET, Run.scan),
    Row("keys-keys", 6, "KEYS *:*{small}", STRINGS),
    Row("keys-exists-ttl-type", 5000, "EXISTS key:{id}; TTL key:{id}; TYPE key:{id}", STRINGS),
    Row("keys-rename", 3000, "RENAME key:{i} other:{i}; RENAME other:{i} key:{i}", STRINGS),
    Row("keys-copy-large", 3, "COPY hash copy REPLACE", HASH),
    Row("keys-dump-large", 3, "DUMP zset", ZSET),
    Row("keys-del-large", 1, "DEL set zset hash list", SET + ZSET + HASH + LIST, reload=True),
    Row("keys-expiry", 100, "<PEXPIRE key:{next} {many};>",
        ((100, STRINGS[0][1]),), Run.expire, reload=True),
    Row("sort-numbers", 80, "SORT ids", WEIGHTS),
    Row("sort-by-get", 40, "SORT ids BY weight:* GET weight:* LIMIT 0 {many}", WEIGHTS),
    Row("pubsub-fan-out-50", 1000, "PUBLISH news {value}",
        (), Run.publish, subscribe=(50, "SUBSCRIBE news")),
    Row("pubsub-patterns-500", 1000, "PUBLISH news {value}",
        (), Run.publish, subscribe=(5, "PSUBSCRIBE n* <{word}:*>")),
    Row("multi-incr-expire", 3000, "MULTI; INCR counter:{i}; EXPIRE counter:{i} 1{number}; EXEC"),
    Row("multi-reads-10", 1500, "MULTI; [GET key:{id};] EXEC", STRINGS),
    Row("lua-short-50k-keys", 4000, "EVALSHA {unlock} 1 key:{id} {word}", STRINGS),
    Row("lua-short-500k-keys", 4000, "EVALSHA {unlock} 1 key:{any} {word}", MANY_KEYS),
    Row("lua-compute", 100, "EVALSHA {compute} 0 {many}"),
    Row("lua-tables", 40, "EVALSHA {tables} 0 {many} {word}"),
    Row("lua-reads-100", 150, "EVALSHA {reads} {many} <key:{id}>", STRINGS),
    Row("lua-writes-100", 100, "EVALSHA {writes} 1 totals <field:{id}>"),
    Row("lua-range-100", 300, "EVALSHA {range} 1 zset {from} {to}", ZSET),
    Row("lua-cjson", 60, "EVALSHA {cjson} 0 <{word}>"),
    Row("lua-cmsgpack", 60, "EVALSHA {cmsgpack} 0 <{word}>"),
    Row("connect", 400, "CLIENT SETNAME {word}; SELECT 1; GET {word}", (), Run.connect),
    Row("tls-connect", 40, "CLIENT SETNAME {word}; SELECT 1; GET {word}",
        (), Run.connect, tls=True),
    Row("tls-get-small", 12000, "GET key:{id}", STRINGS, tls=True),
    Row("tls-set-small", 8000, "SET key:{id} {value}", STRINGS, tls=True),
    Row("tls-get-250k", 60, "GET big:1", BIGS, tls=True),
]

# A peer needs a module for these.
JSON_ROWS = [
    Row("json-set-small", 3000, "JSON.SET record:{small} $ {record}", RECORDS),
    Row("json-get-small", 5000, "JSON.GET record:{small}", RECORDS),
    Row("json-get-field", 6000, "JSON.GET record:{small} $.address.city", RECORDS),
    Row("json-set-field", 4000, 'JSON.SET record:{small} $.name "{word}"', RECORDS),
    Row("json-increment", 4000, "JSON.NUMINCRBY record:{small} $.visits 1", RECORDS),
    Row("json-mget-10", 1000, "JSON.MGET [record:{small}] $.price", RECORDS),
    Row("json-set-large", 12, "JSON.SET catalog $ {catalog}"),
    Row("json-get-large", 20, "JSON.GET catalog", CATALOG),
    Row("json-get-in-large", 5000, "JSON.GET catalog {item}", CATALOG),
    Row("json-set-in-large", 3000, "JSON.SET catalog {item}.price {score}", CATALOG),
    Row("json-append-in-large", 3000, 'JSON.ARRAPPEND catalog {item}.tags "{word}"', CATALOG,
        reload=True),
    Row("json-filter", 100, "JSON.GET catalog {cheap}.id", CATALOG),
    Row("json-descendants", 40, "JSON.GET catalog $..zip", CATALOG),
]
