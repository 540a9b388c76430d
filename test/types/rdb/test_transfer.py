"""`kvapp import` and `kvapp export`, with files that redis-server 7.0.15 has written and reads."""

import contextlib
import gzip
import os
import pty
import re
import signal
import subprocess
import sys
import time

import xxhash

FOLDER = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(FOLDER, path) for path in ("../../lib", "../../redis")]

import differential
import make_sample
import resp
from cluster import Environment, environment_of
from tap import case, expect, expect_equal, run, wait_until

DATABASES = (0, 3)
READS = {b"string": ["GET"], b"list": ["LRANGE", 0, -1], b"set": ["SMEMBERS"], b"hash": ["HGETALL"],
         b"zset": ["ZRANGE", 0, -1, "WITHSCORES"], b"stream": ["XRANGE", "-", "+"]}


def fill(redis):
    """Lets the server have each type of value, small and large, and saves them."""
    with resp.Connection(redis.address) as connection:
        connection.pipeline([("CONFIG", "SET", *pair) for pair in make_sample.LIMITS.items()])
        connection.pipeline([["" if word == "''" else word for word in command.split(" ")]
                             for command in make_sample.COMMANDS])
        connection.ask("SELECT", 0)
        connection.ask("FUNCTION", "LOAD", make_sample.FUNCTION)
        connection.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        connection.ask("SET", "expired", "x", "PX", 1)
        connection.ask("RPUSH", "long", *["element %d" % number for number in range(10000)])
        time.sleep(0.01)
        connection.ask("SAVE")


def content(address):
    """Everything that clients can read."""
    found = {}
    with resp.Connection(address) as connection:
        for database in DATABASES:
            connection.ask("SELECT", database)
            for key in connection.ask("KEYS", "*"):
                kind = connection.ask("TYPE", key)
                command, *rest = READS[kind]
                value = connection.ask(command, key, *rest)
                if kind == b"set":
                    value = sorted(value)
                elif kind == b"hash":
                    value = sorted(zip(value[::2], value[1::2]))
                elif kind == b"stream":
                    value = value, groups(connection, key)
                found[database, key] = kind, value, connection.ask("PEXPIRETIME", key)
        found["functions"] = connection.ask("FUNCTION", "LIST", "WITHCODE")
    return found


def groups(connection, key):
    """The groups of a stream, their consumers, and pending entries without their times."""
    infos = connection.ask("XINFO", "GROUPS", key)
    return infos, [[entry[:2] + entry[3:] for entry in
                    connection.ask("XPENDING", key, info[1], "-", "+", 100)] for info in infos], \
        [[consumer[:4] for consumer in connection.ask("XINFO", "CONSUMERS", key, info[1])]
         for info in infos]


def start_redis(env, name="redis"):
    folder = os.path.join(env.folder, name)
    os.makedirs(folder, exist_ok=True)
    server = differential.RedisServer(env.ports.take(), folder, "--enable-debug-command", "local")
    return server, os.path.join(folder, "dump.rdb")


def transfer(env, cluster, *words, **more):
    return env.run(words[0], "--cluster", cluster.text, *words[1:], **more)


def string_of(text):
    """A string as it stands in an RDB file."""
    size = len(text)
    if size >= 1 << 14:
        return b"\x80" + size.to_bytes(4, "big") + text
    return (bytes([size]) if size < 64 else bytes([64 | size >> 8, size & 255])) + text


def strings(begin, end):
    """The records of so many keys."""
    return b"".join(b"\0" + string_of(b"key %d" % number) + string_of(b"v" * 40)
                    for number in range(begin, end))


BEGIN, END = b"REDIS0011", b"\xff" + bytes(8)  # of an RDB file without a checksum


@contextlib.contextmanager
def begin_transfer(env, *words, interrupts_at_once=False, **streams):
    """A process that takes SIGINT, whatever started these tests."""
    def take_interrupts():
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        if interrupts_at_once:  # The program does not notice before it looks.
            signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
            os.kill(os.getpid(), signal.SIGINT)
    streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE,
               **streams}
    with subprocess.Popen([env.binary] + list(words), env=environment_of(),
                          preexec_fn=take_interrupts, **streams) as process:
        try:
            yield process
        finally:
            process.kill()


def imported(summary):
    """How many keys the summary tells, and whether there may be more."""
    found = re.search(rb"Imported: (at least )?(\d+) keys", summary)
    expect(found, "no summary", summary)
    return int(found.group(2)), found.group(1) is not None


@case(timeout=60)
def all_types_move_from_redis_and_back_with_expiries_groups_and_functions(env):
    redis, file = start_redis(env)
    fill(redis)
    wanted = content(redis.address)
    cluster = env.cluster(arguments=differential.REDIS_7)
    done = transfer(env, cluster, "import", file)
    expect_equal(done.returncode, 0, "exit status of %s" % (done,))
    expect(b"Expired: 1 keys" in done.stdout, "the expired key is counted", done.stdout)
    for address in cluster.client_addresses:
        expect_equal(content(address), wanted, "keys of a server")
    redis.stop()
    back = os.path.join(env.folder, "back")
    os.mkdir(back)
    done = transfer(env, cluster, "export", os.path.join(back, "dump.rdb"))
    expect_equal(done.returncode, 0, "exit status of %s" % (done,))
    redis = start_redis(env, "back")[0]
    expect_equal(content(redis.address), wanted, "keys of redis-server")
    redis.stop()


@case(timeout=60)
def samples_of_all_versions_are_imported_again_and_again(env):
    cluster = env.cluster(size=1)
    for name in sorted(os.listdir(FOLDER)):
        if not name.endswith(".txt"):
            continue
        with open(os.path.join(FOLDER, name), encoding="utf-8") as file:
            sample = bytes.fromhex("".join(re.findall("^< (.*)$", file.read(), re.MULTILINE)))
        for options in (["--replace"], ["--replace"]):
            done = transfer(env, cluster, "import", *options, "-", stdin=sample)
            expect_equal((name, done.returncode), (name, 0), "exit status of %s" % (done,))
        done = transfer(env, cluster, "import", "-", stdin=sample)
        expect(done.returncode == 0 and b"Already in" in done.stdout, "equal keys", name, done)
        expiries = resp.ask(cluster.client_addresses[0], "HPEXPIRETIME", "hash:fields", "FIELDS",
                            2, "a", "b")
        if name in ("redis-7.4.txt", "redis-8.2.txt"):
            expect_equal(expiries, [make_sample.LATER_MS, -1], "expiries of fields")


@case(timeout=60)
def a_value_larger_than_a_log_entry_appears_at_once_and_is_restored(env):
    redis, file = start_redis(env)
    with resp.Connection(redis.address) as connection:
        for begin in range(0, 100000, 10000):
            connection.ask("RPUSH", "long", *["element %d" % (begin + i) for i in range(10000)])
        connection.ask("PEXPIREAT", "long", make_sample.LATER_MS)
        connection.ask("SAVE")
        dumped = connection.ask("DUMP", "long")
    redis.stop()
    cluster = env.cluster(size=1, arguments=differential.REDIS_7)
    expect_equal(transfer(env, cluster, "import", file).returncode, 0, "exit status")
    with resp.Connection(cluster.client_addresses[0]) as connection:
        expect_equal(connection.ask("KEYS", "*"), [b"long"], "keys")
        expect_equal(connection.ask("LINDEX", "long", 99999), b"element 99999", "the last one")
        expect_equal(connection.ask("PEXPIRETIME", "long"), make_sample.LATER_MS, "expiry")
        expect_equal(connection.ask("RESTORE", "copy", 0, dumped), b"OK", "RESTORE")
        expect_equal(connection.ask("RESTORE", "copy", 0, dumped)[:7], b"BUSYKEY", "again")
        expect_equal(connection.ask("LRANGE", "copy", 0, -1),
                     connection.ask("LRANGE", "long", 0, -1), "the copy")
        expect_equal(connection.pipeline([("SET", "a", 1), ("RESTORE", "b", 0, dumped),
                                          ("LLEN", "b"), ("MULTI",), ("RESTORE", "c", 0, dumped),
                                          ("LLEN", "c"), ("EXEC",)]),
                     [b"OK", b"OK", 100000, b"OK", b"QUEUED", b"QUEUED", [b"OK", 100000]],
                     "a pipeline")


@case()
def what_cannot_be_imported_is_named(env):
    redis, file = start_redis(env)
    with resp.Connection(redis.address) as connection:
        connection.pipeline([("SET", "k" * 65537, 1), ("SET", "good", 1), ("SET", "\x1b[1m", 1),
                             ("CONFIG", "SET", "proto-max-bulk-len", "512mb"),
                             ("SADD", "big", "y" * 33554433), ("SAVE",)])
    redis.stop()
    cluster = env.cluster(size=1)
    address = cluster.client_addresses[0]
    resp.ask(address, "SET", "\x1b[1m", "old")
    done = transfer(env, cluster, "import", file)
    expect_equal(done.returncode, 1, "exit status of %s" % (done,))
    expect(b"Imported: 1 keys" in done.stdout, "summary", done.stdout)
    for text in (b"key:%1B%5B1m: in database 0, it exists", b"has a name of 65537", b"key:big: "):
        expect(text in done.stderr and b"\x1b" not in done.stderr, "names", done.stderr)
    for accepted, status in ("key:big,key:k*", 1), ("key:big,key:k*,key:%1B%5B1m", 0):
        expect_equal(transfer(env, cluster, "import", "--skip", accepted, file).returncode, status)
    expect_equal(resp.ask(address, "GET", "\x1b[1m"), b"old", "the existing key")
    with open(file, "rb") as whole:
        data = whole.read()
    for wrong, text in ((data[:-9], b"end of data"), (b"*1\r\n" + data, b"append-only"),
                        (data[:30] + b"\xff" + data[31:], b"at byte"), (b"", b"not an RDB file")):
        done = transfer(env, cluster, "import", "-", stdin=wrong)
        expect(done.returncode == 2 and text in done.stderr, "a damaged file", done)


@case()
def an_interrupted_import_counts_what_was_written_and_tells_how_to_go_on(env):
    cluster = env.cluster(size=1)
    address = cluster.client_addresses[0]
    file = os.path.join(env.folder, "many.rdb")
    with open(file, "wb") as out:
        out.write(BEGIN + strings(0, 400000) + END)
    for options in ([], ["--replace"]):
        resp.ask(address, "FLUSHALL")
        with begin_transfer(env, "import", "--cluster", cluster.text, *options, file) as process:
            wait_until(lambda: resp.ask(address, "DBSIZE") > 1000, 10, "it imports")
            process.send_signal(signal.SIGINT)
            out, complaint = process.communicate(timeout=10)
        expect_equal(process.returncode, -signal.SIGINT, "exit status")
        count, may_be_more = imported(out)
        found = resp.ask(address, "DBSIZE")
        expect(count == found or (may_be_more and count < found), "count", count, found)
        expect(found < 400000 and b"interrupted; " in complaint, "it was interrupted", complaint)
        expect_equal(b"--replace" in complaint, bool(options), "advice: %r" % complaint)
        expect_equal(b"skips the keys" in complaint, not options, "advice: %r" % complaint)


@case()
def an_import_that_fails_counts_what_was_in_flight(env):
    cluster = env.cluster(size=1)
    done = transfer(env, cluster, "import", "-", stdin=BEGIN + strings(0, 1500))
    expect_equal(done.returncode, 2, "exit status of %s" % (done,))
    expect_equal(imported(done.stdout), (1500, False), "count")
    expect(b"copy the file again" in done.stderr, "advice", done.stderr)


def large_hash(name, count, last=b"last"):
    """The record of a hash with so many fields of 50 KB, and a last one with this name."""
    return b"\x04" + string_of(name) + b"\x80" + (count + 1).to_bytes(4, "big") + b"".join(
        string_of(b"%d" % number) + string_of(b"v" * 50000) for number in range(count)
    ) + string_of(last) + string_of(b"x")


def library_of(name, function, more=b""):
    return b"\xf5" + string_of(b"#!lua name=%s\nredis.register_function('%s', function() return 1 "
                               b"end)\n%s" % (name, function, more))


@case()
def no_part_of_a_value_stays_that_is_too_large_or_ends_early(env):
    cluster = env.cluster(size=1)
    for file, status in ((large_hash(b"visits", 60, b"x" * 33554433) + END, 1),
                         (large_hash(b"visits", 60)[:-100000], 2)):
        done = transfer(env, cluster, "import", "-", stdin=BEGIN + file)
        expect_equal(done.returncode, status, "exit status of %s" % (done,))
        expect_equal(resp.ask(cluster.client_addresses[0], "KEYS", "*"), [], "keys")


@contextlib.contextmanager
def import_half_a_value(env, cluster, *options):
    """The process, and the rest of its file."""
    file = BEGIN + large_hash(b"visits", 120) + END
    with begin_transfer(env, "import", "--cluster", cluster.text, *options, "-") as process:
        process.stdin.write(file[:3000000])
        process.stdin.flush()
        wait_until(lambda: resp.ask(cluster.client_addresses[0], "DBSIZE") == 1, 20, "a part")
        yield process, file[3000000:]


@case()
def no_part_of_a_value_stays_after_a_signal(env):
    cluster = env.cluster(size=1)
    for number in (signal.SIGINT, signal.SIGTERM):
        with import_half_a_value(env, cluster) as (process, _):
            process.send_signal(number)
            expect_equal(process.wait(20), -number, "exit status")
        expect_equal(resp.ask(cluster.client_addresses[0], "KEYS", "*"), [], "keys")


@case(timeout=60)
def a_part_of_a_value_outlasts_a_slow_pipe_but_not_a_killed_import(env: Environment) -> None:
    cluster = env.cluster(size=1)
    address = cluster.client_addresses[0]
    with import_half_a_value(env, cluster) as (process, _):
        key = resp.ask(address, "KEYS", "*")[0]
        first = resp.ask(address, "PEXPIRETIME", key)
        wait_until(lambda: resp.ask(address, "PEXPIRETIME", key) > first + 1500, 20, "renewals")
        process.kill()
    expect(0 < resp.ask(address, "TTL", key) <= 65, "it expires soon after the timeout")


@case()
def no_part_of_a_value_stays_when_the_memory_is_full(env):
    cluster = env.cluster(size=1)
    address = cluster.client_addresses[0]
    with import_half_a_value(env, cluster) as (process, rest):
        resp.ask(address, "CONFIG", "SET", "maxmemory", 1048576)
        wait_until(lambda: b"memory_full" in env.client(cluster, "health").stdout, 20, "no memory")
        complaint = process.communicate(rest, timeout=20)[1]
    expect(process.returncode == 3 and b"memory" in complaint, "the cause", complaint)
    expect_equal(resp.ask(address, "KEYS", "*"), [], "keys")


@case(timeout=60)
def a_large_value_survives_its_leader_and_is_named_if_it_cannot_be_deleted(env):
    cluster = env.cluster()
    with import_half_a_value(env, cluster) as (process, rest):
        old = cluster.wait_leader()
        old.kill()
        process.communicate(rest, timeout=30)
    expect_equal(process.returncode, 0, "exit status")
    old.start()
    cluster.wait_equal()
    expect_equal(resp.ask(old.client_address, "HLEN", "visits"), 121, "fields")
    resp.ask(old.client_address, "DEL", "visits")
    with import_half_a_value(env, cluster) as (process, rest):
        followers = cluster.followers()
        for server in followers:
            server.kill()
        process.send_signal(signal.SIGINT)
        complaint = process.communicate(timeout=20)[1]
    expect(b'remain in the key "visits:kvapp-import-' in complaint, "the note", complaint)
    followers[0].start()
    done = transfer(env, cluster, "import", "-", stdin=BEGIN + large_hash(b"visits", 120) + END)
    expect_equal(done.returncode, 0, "exit status of %s" % (done,))
    expect_equal(resp.ask(followers[0].client_address, "KEYS", "*"), [b"visits"], "keys")


@case()
def libraries_that_are_refused_are_named_and_the_rest_is_imported(env):
    cluster = env.cluster(size=1)
    file = BEGIN + b"".join([
        library_of(b"long", b"a", b"-" * 1030000), library_of(b"huge", b"b", b"-" * 2000000),
        library_of(b"wrong", b"c", b"("), library_of(b"good", b"d"), library_of(b"twin", b"d"),
    ]) + strings(0, 3) + END
    done = transfer(env, cluster, "import", "-", stdin=file)
    expect_equal((done.returncode, imported(done.stdout)), (1, (3, False)), "%s" % (done,))
    for text in (b"library:long: it was refused: ERR a library can have at most", b"library:wrong",
                 b"library:unnamed: it was refused", b"Function d already exists"):
        expect(text in done.stderr, "the reason", text, done.stderr)
    expect_equal(resp.ask(cluster.client_addresses[0], "FCALL", "d", 0), 1, "the good one")
    other = BEGIN + library_of(b"good", b"e") + END
    for again, options, differs in ((file, [], False), (other, [], True),
                                    (other, ["--replace"], False)):
        done = transfer(env, cluster, "import", *options, "-", stdin=again)
        expect_equal(b"library:good" in done.stderr, differs, "again: %r" % done.stderr)


@case()
def keys_of_other_types_are_named_and_the_rest_is_imported(env):
    cluster = env.cluster(size=1)
    paths = b"\x17" + string_of(b"paths") + b"\x02" + b"\x02/a\x01\x01f\x01v" + b"\x02/b\x00"
    members = b"\x18" + string_of(b"members") + b"\x01\x01m" + bytes(8)
    done = transfer(env, cluster, "import", "-",
                    stdin=b"VALKEY081" + paths + members + strings(0, 3) + END)
    expect_equal((done.returncode, imported(done.stdout)), (1, (3, False)), "%s" % (done,))
    for text in (b'a Valkey path hash, such as "paths"',
                 b'a Valkey set with expiring members, such as "members"'):
        expect(text in done.stderr, "the reason", done.stderr)
    module = b"\x07" + string_of(b"document") + b"\x81" + bytes(range(8)) + b"\x00"
    for options, status in (([], 3), (["--skip-modules"], 0), (["--skip", "type:*"], 0)):
        done = transfer(env, cluster, "import", "--replace", *options, "-",
                        stdin=BEGIN + module + strings(0, 3) + END)
        expect_equal((done.returncode, imported(done.stdout)), (status, (3, False)), "%s" % (done,))


@case()
def types_that_cannot_be_skipped_are_named(env: Environment) -> None:
    cluster = env.cluster(size=1)
    for file, text in ((b"REDIS0017\x21", b"Redis 8.12 compressed bitmap"),
                       (b"REDIS0017\xf1", b"NO-EVICT"), (b"VALKEY081\xf2", b"Valkey 9.2 command"),
                       (b"REDIS0015\x20\1h\7", b"template that is missing")):
        done = transfer(env, cluster, "import", "-", stdin=file + END)
        expect(done.returncode == 2 and text in done.stderr, "the reason", done)


def lz4_file(data: bytes) -> bytes:
    """Valkey's header, and an LZ4 frame with a checksum, whose blocks are not compressed."""
    flags = b"\x44\x40"
    blocks = [data[at:at + 65536] for at in range(0, len(data), 65536)]
    return b"".join([b"VCS\1\1\0\1\x04\x22\x4d\x18", flags, xxhash.xxh32_digest(flags)[2:3],
                     *((len(block) | 1 << 31).to_bytes(4, "little") + block for block in blocks),
                     bytes(4), xxhash.xxh32_digest(data)[::-1]])


@case()
def an_lz4_file_of_valkey_is_imported_and_its_checksum_counts(env: Environment) -> None:
    cluster = env.cluster(size=1)
    file = lz4_file(b"VALKEY080" + strings(0, 6000) + END)
    done = transfer(env, cluster, "import", "-", stdin=file)
    expect_equal((done.returncode, imported(done.stdout)), (0, (6000, False)), "%s" % (done,))
    for damaged, text in ((file.replace(b"vv", b"vw", 1), b"LZ4 data is damaged"),
                          (file[:-2], b"is truncated"),
                          (b"VCS\2" + file[4:], b"unsupported Valkey compression")):
        done = transfer(env, cluster, "import", "--replace", "-", stdin=damaged)
        expect(done.returncode == 2 and text in done.stderr, "the reason", done)


@case()
def an_export_is_compressed_and_keeps_field_ttls_for_newer_targets(env: Environment) -> None:
    cluster = env.cluster(size=1)
    large, later = b"large " * 400_000, (int(time.time()) + 1000) * 1000
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        connection.pipeline([("SET", "large", large), ("HSET", "h", "a", 1, "b", 2),
                             ("HPEXPIREAT", "h", later, "FIELDS", 1, "b")])
        for target, magic, expiry in (("valkey-9.0", b"VALKEY080", later),
                                      ("redis-7.4", b"REDIS0012", later),
                                      ("redis-7.0", b"REDIS0010", -1)):
            file = transfer(env, cluster, "export", "--target", target, "--skip", "field-ttl:h",
                            "-").stdout
            expect(file.startswith(magic) and len(file) < len(large) / 10, target, file[:99])
            connection.ask("FLUSHALL")
            expect_equal(transfer(env, cluster, "import", "-", stdin=file).returncode, 0, "import")
            expect_equal(connection.ask("HPEXPIRETIME", "h", "FIELDS", 2, "a", "b"), [-1, expiry],
                         target)
            expect(connection.ask("GET", "large") == large, "the large string")


@case()
def an_export_has_the_oldest_format_that_keeps_the_data(env: Environment) -> None:
    cluster = env.cluster(size=1)
    address = cluster.wait_leader().client_address
    for write, magic in ((("HSET", "h", "a", 1), b"REDIS0010"),
                         (("HEXPIRE", "h", 1000, "FIELDS", 1, "a"), b"REDIS0012"),
                         (("XADD", "s", "IDMP", "shop", "first", "*", "a", 1), b"REDIS0013")):
        resp.ask(address, *write)
        done = transfer(env, cluster, "export", "--quiet", "-")
        expect_equal((done.returncode, done.stdout[:9], done.stderr), (0, magic, b""), write[0])


@case(timeout=60)
def an_export_writes_nothing_until_each_loss_is_accepted(env: Environment) -> None:
    cluster = env.cluster(size=1)
    path = os.path.join(env.folder, "redis", "dump.rdb")
    os.mkdir(os.path.dirname(path))
    library = "#!lua name=shop\nserver.register_function('f', function() return 1 end)"
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        connection.pipeline([("HSET", "h", "a", 1), ("HEXPIRE", "h", 1000, "FIELDS", 1, "a"),
                             ("XADD", "s", "IDMP", "shop", "first", "*", "a", 1),
                             ("FT.CREATE", "books", "SCHEMA", "a", "TAG"), ("BF.ADD", "seen", 1),
                             ("FUNCTION", "LOAD", library), ("ACL", "SETUSER", "app")])
    shared = ["field-ttl:h", "index:books", "producer-ids:s", "user:app"]
    for target, losses in (("kvapp", ["user:app"]), ("redis-7.0", [*shared, "library:shop"]),
                           ("valkey-8.0", [*shared, "type:MBbloom--"])):
        done = transfer(env, cluster, "export", "--target", target, "--skip", "key:*", path)
        named = re.findall("Not copied whole: (.*?): ", done.stderr.decode())
        expect_equal((done.returncode, sorted(named)), (1, sorted(losses)), target)
        expect_equal(os.listdir(os.path.dirname(path)), [], "no file")
    resp.ask(cluster.client_addresses[0], "DEL", "seen")
    transfer(env, cluster, "export", "--target", "redis-7.0", "--skip",
             ",".join([*shared, "library:shop"]), path).check_returncode()
    redis = start_redis(env)[0]
    expect_equal(resp.ask(redis.address, "DBSIZE"), 2, "Redis loads the rest")
    redis.stop()


@case(timeout=60)
def producer_ids_survive_dump_and_export(env: Environment) -> None:
    cluster = env.cluster(size=1)
    retries = [("XADD", "s", *option, "*", "a", 1)
               for option in (("IDMP", "shop", 1), ("IDMP", "other", 1), ("IDMP", "shop", 2),
                              ("IDMPAUTO", "shop"), ("IDMP", "shop", "long" * 1000))]
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        connection.pipeline([("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"),
                             ("XCFGSET", "s", "IDMP-DURATION", 1000, "IDMP-MAXSIZE", 4)])
        ids = connection.pipeline(retries)
        connection.pipeline([("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"),
                             ("XDEL", "s", ids[0])])
        dump = connection.ask("DUMP", "s")
        expect_equal(connection.ask("RESTORE", "s", 0, dump, "REPLACE"), b"OK")
        expect_equal(connection.pipeline(retries), ids, "after RESTORE")
        expect(b"producer-ids:s" in transfer(env, cluster, "export", "-").stderr, "the long id")
        file = transfer(env, cluster, "export", "--target", "kvapp", "-").stdout
        connection.ask("FLUSHALL")
        for _ in range(2):
            transfer(env, cluster, "import", "-", stdin=file).check_returncode()
        expect_equal(connection.pipeline(retries), ids, "after the import")
        connection.ask("XADD", "s", "IDMP", "shop", 3, "*", "a", 1)
        expect(connection.ask(*retries[0]) != ids[0], "IDMP-MAXSIZE evicts the oldest id")


@case(timeout=60)
def an_existing_key_is_a_loss_only_if_it_differs(env: Environment) -> None:
    cluster = env.cluster(size=1)
    address = cluster.client_addresses[0]
    large = b"\0" + string_of(b"large") + string_of(b"v" * 3_000_000)
    file = BEGIN + strings(0, 3) + large + large_hash(b"visits", 60) + END
    for _ in range(2):
        done = transfer(env, cluster, "import", "-", stdin=file)
        expect_equal((done.returncode, done.stderr), (0, b""))
    with resp.Connection(address) as connection:
        connection.pipeline([("SET", "key 0", "other"), ("EXPIRE", "key 1", 1000),
                             ("APPEND", "large", "v"), ("HDEL", "visits", 3)])
    done = transfer(env, cluster, "import", "-", stdin=file)
    named = sorted(re.findall("Not copied whole: key:(.*?): ", done.stderr.decode()))
    expect_equal((done.returncode, named), (1, ["key%200", "key%201", "large", "visits"]))


@case(timeout=60)
def keys_are_batched_and_each_has_its_own_result(env: Environment) -> None:
    cluster = env.cluster(size=1)
    address = cluster.client_addresses[0]
    count = 20_000
    resp.ask(address, "SET", "key 5000", "other")
    twice = b"\0" + string_of(b"key 7") + string_of(b"second")
    file = BEGIN + strings(0, count) + twice + END
    done = transfer(env, cluster, "import", "-", stdin=file)
    named = sorted(re.findall("Not copied whole: key:(.*?): ", done.stderr.decode()))
    expect_equal((imported(done.stdout), named), ((count - 1, False), ["key%205000", "key%207"]))
    expect_equal(resp.ask(address, "MGET", "key 5000", "key 5001", "key 7"),
                 [b"other", b"v" * 40, b"v" * 40])
    before = cluster.wait_leader().status().commit
    done = transfer(env, cluster, "import", "--replace", "-", stdin=file)
    expect_equal(imported(done.stdout), (count + 1, False))
    expect_equal(resp.ask(address, "MGET", "key 5000", "key 7"), [b"v" * 40, b"second"])
    entries = cluster.wait_leader().status().commit - before
    expect(entries < count / 50, "log entries", entries)
    refused = b"\xfc" + b"\xff" * 8 + strings(count, count + 1)  # expires at -1
    done = transfer(env, cluster, "import", "--replace", "-",
                    stdin=BEGIN + strings(0, 5) + refused + END)
    expect_equal((done.returncode, imported(done.stdout)), (1, (5, False)))


@case()
def an_import_says_that_it_waits_for_a_cluster_without_a_majority(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    with begin_transfer(env, "import", "--cluster", cluster.text, "--timeout", "3500",
                        "-") as process:
        process.stdin.write(BEGIN + strings(0, 1000))
        process.stdin.flush()
        wait_until(lambda: resp.ask(leader.client_address, "DBSIZE") == 1000, 10, "the first keys")
        for server in cluster.followers():
            server.kill()
        out, complaint = process.communicate(strings(1000, 2000) + END, timeout=20)
    expect_equal(process.returncode, 3, "exit status")
    expect_equal(imported(out), (1000, True), "count")
    for text in (b"Waiting for the cluster", b"run it again to import the rest"):
        expect(text in complaint, "what it says", complaint)


@case()
def files_of_other_kinds_are_named_with_what_to_do(env):
    cluster = env.cluster(size=1)
    log = BEGIN + b"\xfa" + string_of(b"aof-preamble") + string_of(b"1") + strings(0, 9) + END
    done = transfer(env, cluster, "import", "--quiet", "-", stdin=log + b"*1\r\n")
    expect_equal(done.returncode, 1, "exit status of %s" % (done,))
    expect(b"append-only" in done.stderr, "the note about later writes", done.stderr)
    backup = os.path.join(env.folder, "backup")
    expect_equal(env.client(cluster, "backup", backup).returncode, 0, "backup")
    packed = os.path.join(env.folder, "dump.rdb.gz")
    with open(packed, "wb") as out:
        out.write(gzip.compress(log))
    for file, text in ((packed, b"gunzip -c FILE.gz | kvapp import -"),
                       (backup, b"kvapp export --backup FILE - | kvapp import -")):
        done = transfer(env, cluster, "import", file)
        expect(done.returncode == 2 and text in done.stderr, "advice", done)


@case()
def the_port_for_clients_in_place_of_the_servers_own_one_is_noticed(env):
    server = env.cluster(size=1).wait_leader()
    for words in (["import", "-"], ["client", "get", "key"], ["client", "status"]):
        done = env.run(words[0], "--cluster", server.client_address, *words[1:],
                       stdin=BEGIN + strings(0, 1) + END)
        expect(done.returncode != 0 and
               b"takes the servers' --bind port, probably %d" % server.port in done.stderr and
               done.stderr.count(b"--bind") == 1,
               "advice", done)


@case()
def an_export_shows_its_progress_and_is_ended_by_ctrl_c_in_each_step(env):
    cluster = env.cluster(size=1)
    done = transfer(env, cluster, "import", "-", stdin=BEGIN + strings(0, 30000) + END)
    expect_equal(done.returncode, 0, "exit status of %s" % (done,))
    backup, file, pipe = [os.path.join(env.folder, name) for name in ("backup", "file", "pipe")]
    expect_equal(env.client(cluster, "backup", backup).returncode, 0, "backup")
    master, slave = pty.openpty()
    with begin_transfer(env, "export", "--cluster", cluster.text, file, stderr=slave) as process:
        expect_equal(process.wait(20), 0, "exit status")
    shown = os.read(master, 4096)
    for text in (b"MiB received", b"of the backup loaded", b"of 30000 keys written"):
        expect(text in shown, "progress", shown)
    os.close(master)
    os.close(slave)
    with open(file, "wb") as old:
        old.write(b"old")
    with begin_transfer(env, "export", "--force", "--backup", backup, file,
                        interrupts_at_once=True) as process:
        complaint = process.communicate(timeout=20)[1]
    expect_equal(process.returncode, -signal.SIGINT, "exit status: %r" % complaint)
    with open(file, "rb") as old:
        expect_equal(old.read(), b"old", "the old file")
    expect(not os.path.exists(file + ".unfinished"), "nothing is left")
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    for words in (["--backup", "-", file + ".new"], ["--backup", backup, pipe]):
        with begin_transfer(env, "export", *words) as process:
            time.sleep(0.5)  # It waits for its input, or for the reader.
            expect_equal(process.poll(), None, "it waits")
            process.send_signal(signal.SIGINT)
            expect_equal(process.wait(5), -signal.SIGINT, "exit status of %r" % (words,))
    os.close(reader)


@case()
def the_help_tells_the_default_timeout_of_an_import(env):
    expect(b"60000" in env.run("import", "--help").stdout, "timeout")


@case()
def the_help_tells_how_redis_may_read_an_exported_file(env):
    expect(b"chown" in env.run("export", "--help").stdout, "owner")


if __name__ == "__main__":
    run()
