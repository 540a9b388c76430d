"""
Writes the first inputs of a fuzzer, from the recorded messages of test/wire, test/redis/state and
test/console.

Usage: seeds.py TARGET FOLDER
"""

import glob
import gzip
import hashlib
import os
import random
import re
import struct
import sys
from collections.abc import Iterator

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
HEADER_SIZE = 24


def text_of(name):
    with open(os.path.join(TESTS, name), encoding="utf-8") as file:
        return file.read()


def find_all(pattern: str, files: str) -> list[str]:
    """The matches in the files of a glob. It fails without any, so that no move goes unnoticed."""
    found = [match for name in sorted(glob.glob(files, root_dir=TESTS, recursive=True))
             for match in re.findall(pattern, text_of(name), re.MULTILINE)]
    if not found:
        raise LookupError(f"nothing in {files} matches {pattern}")
    return found


def requests_of(name):
    """The bytes after each < of a file of recorded requests."""
    escapes = {"r": b"\r", "n": b"\n", "t": b"\t"}
    for line in find_all("^< (.*)$", name):
        yield b"".join(
            bytes.fromhex(piece[2:]) if piece.startswith("\\x") else
            escapes.get(piece[1:], piece[-1:].encode()) if piece.startswith("\\") else
            piece.encode() for piece in re.findall(r"\\x..|\\.|[^\\]+", line))


def resp():
    """The recorded requests, and one for each command without a call number."""
    yield from requests_of("redis/state/resp.txt")
    row = r'\.name = (?:WITH_DEFAULTS\()?"([a-z._|-]+)"\)?,\s+\.(?:arity|since)'
    for name in find_all(row, "../src/**/*.c"):
        yield name.replace("|", " ").encode() + b" 1 a\r\n"


def http():
    yield from requests_of("console/requests.txt")
    yield b'[["SET", "k", "%00%0d%0a+"], ["get",""]]'
    yield b'[["%61uth","x"]]'


def native():
    """Each frame, and its type with its payload alone."""
    for name in "wire/client.txt", "wire/peer.txt":
        for dump in text_of(name).split("\n\n"):
            lines = re.findall("^[0-9a-f]{4}  ((?:[0-9a-f]{2} )+)", dump, re.MULTILINE)
            frame = bytes.fromhex("".join(lines))
            if frame:
                yield frame
                yield frame[2:3] + frame[HEADER_SIZE:]


def config():
    """Lines as people write them; test/config/test_cli_config.c says what they mean."""
    yield (b"\xef\xbb\xbf# Comment\r\n\r\n  data-dir = \"/srv/a b\"  # here\r\n"
           b"KVAPP_BIND='127.0.0.1:8080'\r\nMemory_Max=512M ; there")
    yield b"[server]\ndata-dri = x\nverbose\nverbose = maybe\nbind = a:1\nbind = b:1\n= 3\n"
    yield "node-id = 1\nbind =\u00a0a:1\n".encode("utf-16")
    yield "data\u2013dir =\u00a0~/kv\u200b # \u201ca\u201d\rlog-level = INFO\r".encode()
    yield b"memory-max = 1.5 GB\nheartbeat-interval = 1m30s\nio = \x93auto\x94\xa0\n"
    yield b'maxmemory = 256mb\nchanges-stream = ""\nrequirepass = a b\nloglevel notice\nport = 1\n'
    yield (b'bind -::1 *\nport 6380\ntimeout 0\nloglevel notice\nio-threads 4\nsave 900 1\nhz 10\n'
           b'requirepass a=b\ndir "/a b"\nnotify-keyspace-events ""\ntls-auth-clients yes\n')


def rdb():
    """Files of many versions, values of DUMP, and types that no sample has."""
    for lines in find_all(r"(?:^< .*\n)+", "types/rdb/*.txt"):
        yield bytes.fromhex(lines.replace("<", ""))
    for value in find_all(r'^    "([0-9a-f]+)",$', "redis/commands_dump.py"):
        yield bytes.fromhex(value)[:-10]
    yield b"\x09\x0b\x02\x01a\x01\x00b\x01c\x01\x01de\xff"  # a zipmap
    yield b"\x07\x81" + bytes(range(8)) + b"\x02\x05\x04" + bytes(8) + b"\x05\x01x\x00"  # a module
    yield b"\x16\x02\x01a\x01b" + b"\xff" * 8 + b"\x01c\x01d\x00\x00\x01" + bytes(5)
    values = b"\x0c\x0c\0\0\0\2\0\7\1\x81x\2\xff"  # of a compact hash with template 7
    yield b"\x1d\0\x0a\x0a\0\0\0\1\0\x81a\2\xff" + values
    yield b"\x1f\1\2\1a\1b\1x\1y"
    file = b"REDIS0015\xf2\7\1\1a\xf2\3\1\1b\x1e\1h" + values + b"\x20\1i\3\1z\xff" + bytes(8)
    yield file
    yield b"\x04\x22\x4d\x18\x60\x40\x82" + bytes([len(file), 0, 0, 0x80]) + file + bytes(4)  # LZ4


def grpc():
    """Bodies with several messages, timeouts, and a server's SETTINGS, HEADERS, DATA, trailers."""
    yield (b"\0\0\0\4\0\0\0\0\0" b"\0\0\1\1\4\0\0\0\1\x88"
           b"\0\0\7\0\0\0\0\0\1\0\0\0\0\2\x08\1" b"\0\0\x0f\1\5\0\0\0\1\0\x0bgrpc-status\x010")
    yield b"\0\0\0\0\6\x0a\1a\x12\1b" + bytes(5) + b"\0\0\0\0\2\x1a\0\1\0\0\0\1x"
    yield b"99999999H"
    yield b"250m"


def gateway():
    """The place of a path in src/etcd/gateway/schema.c, then a request or a response."""
    yield b'\0{"key":"YQ==","rangeEnd":"-_8","limit":"-5","sort_order":"DESCEND","x":[{},null]}'
    yield (b'\3{"compare":[{"target":2,"mod_revision":1e3}],"failure":[{"request_txn":'
           b'{"success":[{"request_put":{"key":"YQ","prev_kv":true}}]}}]}')
    yield b'\5 {"create_request":{"filters":["NOPUT",1]}}\n'
    yield b'\x0e{"peerURLs":["a\\u00e9\\ud83d\\ude00\\"}",""]}'
    yield b"\3\x0a\2\x18\7\x10\1\x1a\x0b\x22\x09\x1a\7\x0a\5\x12\3\x0a\1a"
    yield b"\1" + b"2;x\r\n{}\r\n0\r\nName: value\r\n\r\n"


def archive() -> Iterator[bytes]:
    """Entries as a kind, a size and a payload. The first three bytes choose the damage."""
    void = b"".join(number.to_bytes(size, "little")
                    for number, size in ((1, 4), (1, 4), (11, 8), (12, 8)))
    for damage in (b"\0\0\0", b"\x28\0\1", b"\x18\2\1", b"\x30\2\1"):
        yield damage + b"\1\3abc" b"\0\0" b"\5\x18" + void + b"\1\x20" + b"ab" * 16


def bucket() -> Iterator[bytes]:
    """Responses of a bucket, credentials, and values of HTTPS_PROXY and NO_PROXY."""
    yield (b"HTTP/1.1 503 Slow\r\nRetry-After: Thu, 01 Jan 1970 00:01:00 GMT\r\n"
           b"Content-Length: 8\r\n\r\n<Error/>")
    yield (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
           b"12\r\n<Key>a&amp;b</Key>\r\n0\r\n\r\n")
    yield b"HTTP/1.1 206 Partial\r\nContent-Range: bytes 1-2/3\r\nContent-Length: 2\r\n\r\nab"
    yield b"[profile 'a']\ns3 =\n  a = b # c\r\ncredential_process = \"a b\" c\\ d\n[services a]"
    yield (b'{"Version": 1, "AccessKeyId": "a", "SecretAccessKey": "b", "SessionToken": null, '
           b'"Expiration": "2030-01-31T12:00:00.5+01:00"}')
    yield (b"<AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey>"
           b"<Expiration>2030-01-31T12:00:00Z</Expiration>")
    yield b"http://me:p%40ss@[::1]:3128/"
    yield b"*.b.test:443, 10.0.0.0/31,[::2]:443 fd00::/8"


def times() -> Iterator[bytes]:
    """Times as people type them."""
    yield from (b"2026-12-28T14:05:30.250+01:00", b"1.5h 30 minutes ago", b"@1798466700.5",
                b"yesterday 2:05pm Europe/Berlin", b"14:05 CET")


def shards() -> Iterator[bytes]:
    """A directory of two shards, and a page of their shared items."""
    def sized(data: bytes) -> bytes:
        return struct.pack("<I", len(data)) + data

    row = struct.pack("<5QIIQI", 1, 7, 0, 9, 0, 1000, 1, 1, 0) + sized(b"db1:8080")
    yield struct.pack("<QQI", 1, 2, 2) + 2 * row + struct.pack("<HBHB", 8192, 0, 16384, 1)
    yield b"\1" + b"".join(map(sized, (b"n", b"KEA", b"smaxmemory", b"1048576",
                                       b"tr" + bytes(32), b"", b"ubob", b"on ~a +get")))


def shell_words() -> Iterator[bytes]:
    """Lines of the shell, with each kind of quote and escape."""
    yield b'set "a\\x00\\n\\"" \'b c\' it\'s ""'
    yield b"rpush\tname=\"x y\" 'it\\'s' \"\\a\\xg\" a\vb"


def streams() -> Iterator[bytes]:
    """Frames of a WebSocket, and gzip."""
    yield b"\x01\x81mask\x16" + b"\x89\x82maskab" + b"\x80\x81mask\x10" + b"\x88\x80mask"
    yield b"\x82\xfe\0\x80mask" + bytes(128) + b"\x81\xff" + bytes(7) + b"\1maskx\x8a\x80mask"
    yield gzip.compress(b"\x0a\1a", mtime=0) + gzip.compress(b"\x12\1b", mtime=0)
    yield gzip.compress(bytes(50000), mtime=0)


def resp_reply() -> Iterator[bytes]:
    """Replies in RESP2 and RESP3, with every type."""
    yield b"*4\r\n$4\r\nlink\r\n*2\r\n:-1\r\n$-1\r\n+OK\r\n*-1\r\n-ERR no\r\n"
    yield b"$16\r\nrole:a\r\noffset:7\r\n"
    yield b"*5\r\n+OK\r\n:-7\r\n$2\r\nab\r\n_\r\n-ERR no\r\n"
    yield b"%2\r\n,1.5\r\n#t\r\n(12\r\n~2\r\n,nan\r\n$-1\r\n"
    yield b"=10\r\ntxt:a\r\n\nb\n\r\n"


def migrate() -> Iterator[bytes]:
    """URLs of sources."""
    yield b"rediss://me:p%40ss@[::1]:6380/"
    yield b"etcd://old"


def json() -> Iterator[bytes]:
    """Every kind of value, escape and number, repeated names, the deepest nesting, packed bytes."""
    yield b' {"a" : [null, true, false, {}, []],\r\n\t"": {"b": 1, "\\u0062": [2]}} '
    yield br'["\"\\\/\b\f\n\r\t", "\u0000\ud83d\ude00", "' + "\u00e9\u20ac'\"]".encode()
    yield b"[0,-0,32767,-32769,9223372036854775808,-9223372036854775808,18446744073709551616]"
    yield b"[0.1,1E+2,1.0e-7,5e-324,1.7976931348623157e308,2.22507385850720113605740979670913e-308]"
    yield b"{" + b",".join(b'"%d":0' % (number % 35) for number in range(37)) + b"}"
    yield b'"' + b"x" * 127 + b'"'
    yield b"[" * 127 + b"]" * 127
    yield b"\x0a\x16\0\0\0\x81a\x09\x0f\0\0\0\x06" + bytes(8) + b"\x0b\1\0\0\0\n"


def json_path() -> Iterator[bytes]:
    """Paths with each kind of selector and condition, and regular expressions with a text."""
    yield from (b"$", b"a[-1].s", b".o.o['n']", b'$[""]', b"$..*", b"$..a[0,-2,'n']", b"$.a[::-3]",
                b"$.a[1:-1:9]", b"$..[?(@.n >= 3 && !(@.o || @ == null))]", b"$..[?@==$.a[6]]",
                b"$.a[?(@ in [1.5, 'ab', true, $..n])]", b"$.*[?(@[?(@ != 2)] < 1e1)]",
                rb'$..[?(@ =~ "(?i)^[\\w\u00e9]+\\s" || @ =~ $.s)]', b"$..[?(@ == $.a)]..*")
    yield b"^(?P<x>a|b{2,3}?)*[^[:digit:]x-z]\\b.\\x{E9}$\nabbc \xc3\xa9"
    yield b"(?ms-i:\\A\\d+\\S?$)|\\u0041\\z\n12\nA"


def query() -> Iterator[bytes]:
    """Three lines: a query, its options, and optionally the arguments of FT.CREATE."""
    for text in (b"(*)", rb"""a running -(b | ~c*) "x the y" *d* %%e%% w'f?\**' $p""",
                 rb'@t|u:(x y)=>{$slop: 1; $inorder: true; $weight: 2} @g:{a\ b | c d|"" | *e}',
                 b"@n:[(-inf $p] @n!=1.5e3 | @at:[1 2 3 km] ismissing(@g) \xc3\x9c",
                 b"@v:[VECTOR_RANGE .5 $v]=>{$yield_distance_as: d; $epsilon: 1}",
                 b"x=>[KNN $p @v $v EF_RUNTIME 9 HYBRID_POLICY BATCHES BATCH_SIZE 2 AS d]"):
        for dialect in (1, 2):
            yield text + b"\nPARAMS 4 p 7 v abcd DIALECT %d" % dialect
    yield b"x y\nSLOP 1 INORDER INKEYS 1 k INFIELDS 1 t FILTER n (1 2 GEOFILTER at 1 2 3 m"
    yield b"kinder\nLANGUAGE german NOSTOPWORDS SCORER TFIDF TIMEOUT 1 FORMAT STRING"
    yield (b"@t:x\nVERBATIM\nON JSON PREFIX 1 p FILTER @n>1 LANGUAGE french SCORE 0.5 NOHL "
           b"SKIPINITIALSCAN STOPWORDS 1 X SCORE_FIELD $.s SCHEMA $.t AS t TEXT WEIGHT 2 NOSTEM "
           b"$.g[*] TAG SEPARATOR ; CASESENSITIVE SORTABLE UNF $.n AS n NUMERIC NOINDEX "
           b"$.v VECTOR HNSW 8 TYPE INT8 DIM 4 DISTANCE_METRIC IP M 4 $.at GEO INDEXMISSING")


def expression() -> Iterator[bytes]:
    """Expressions of FT.AGGREGATE with each operator and function, some with the value of @s."""
    yield from (b"-(1.5e3 + @n) * 2 ^ -3 % 7 / inf - 1", b"!(@a == NULL) || @s <= 2 && @m != @x\n1",
                b"case(exists(@a), @a, matched_terms(1))", rb"""upper('a\'') > lower("B")""",
                b"abs(ceil(exp(floor(log(log2(sqrt(to_number(@s))))))))\n99",
                b"format(@s, @n, @x, @m, to_str(0.1))\n%s %%%s%s%s", b"split(@s, ';', ' ')\na ; b",
                b"contains(substr(@s, -3, strlen(@s)), 'a') + startswith(@s, '')\nbaa",
                b"parsetime(timefmt(@n, @s), @s)\n%F %T %z %j %U %a %s",
                b"year(month(day(hour(minute(@n)))))", b"geodistance(@s, -180, 90)\n180,-90",
                b"dayofweek(1) + dayofmonth(9e15) + dayofyear(@n) + monthofyear(0)")


def cbor() -> Iterator[bytes]:
    """Each major type and width, and typed arrays."""
    yield bytes.fromhex("a2 6161 85 f4f5f6 00 20 62c3a9 a1 620a22 80")
    yield bytes.fromhex("85 18ff 19ffff 3a00010000 1bffffffffffffffff 3bffffffffffffffff")
    yield bytes.fromhex("83 f93e00 fa3dcccccd fb3fb999999999999a")
    yield bytes.fromhex("84 d84042ff01 d84d44ffff0100 d855440000c03f da0001000042c03f")
    yield b"\x81" * 126 + b"\x80"


def state() -> Iterator[bytes]:
    """Runs of 128 random steps: every 8 bytes seed one step."""
    for seed in range(64):
        yield random.Random(seed).randbytes(128 * 8)


def write(target, folder):
    """Writes one file for each input."""
    os.makedirs(folder, exist_ok=True)
    seeds = {"fuzz_config": config, "fuzz_http": http, "fuzz_native": native, "fuzz_resp": resp,
             "fuzz_expression": expression,
             "fuzz_rdb": rdb, "fuzz_grpc": grpc, "fuzz_gateway": gateway, "fuzz_state": state,
             "fuzz_s3": bucket, "fuzz_streams": streams, "fuzz_resp_reply": resp_reply,
             "fuzz_migrate": migrate, "fuzz_time": times, "fuzz_archive": archive,
             "fuzz_shell_words": shell_words, "fuzz_json": json, "fuzz_json_path": json_path,
             "fuzz_cbor": cbor, "fuzz_query": query, "fuzz_shards": shards}
    for seed in seeds[target]():
        with open(os.path.join(folder, hashlib.sha1(seed).hexdigest()), "wb") as file:
            file.write(seed)


if __name__ == "__main__":
    write(sys.argv[1], sys.argv[2])
