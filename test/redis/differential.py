"""
Sends the same random requests to kvapp and to redis-server 7.0.15 or 8.8, and compares the replies
byte for byte. normal.py lists the differences that are allowed. By hand:

    build-venv/bin/python3 test/redis/differential.py --kvapp build/kvapp --count 100000
    (--seed N, --protocol 2 or 3, --servers 3, --differences 20, --groups hash, --successes,
     --against build-redis8/bin/redis-server)

Prints the seed, and for each difference the last requests that lead to it from an empty store.
Without --kvapp it compares two redis-servers: any difference is then a mistake of these tests.
"""

import argparse
import functools
import os
import random
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import cluster as library
import commands_acl
import normal
import random_requests
import resp
from shrink import shrink
from steps import Writer, part
from successes import Successes
from tap import Skip

PAGES_MAX = 10000
TIMEOUT_S = 5.0


# Debian's redis-tools has the server under this name; argv[0] decides what the program does. The
# package redis-server only adds a link, and starts a service that tests do not need.
REDIS_SERVER = "/usr/bin/redis-check-rdb"


@functools.cache
def redis_version():
    """Debian 13 has a newer one, whose answers differ."""
    return subprocess.run(["redis-server", "--version"], executable=REDIS_SERVER, check=True,
                          capture_output=True).stdout.decode()


# A random GET of a subscriber may return 70 MB, for which Redis would close the connection.
UNLIMITED = ("--client-output-buffer-limit", "pubsub 0 0 0")

# For a cluster whose replies are compared with those of RedisServer.
REDIS_7 = ("--redis-compatibility", "7.0")


class RedisServer:
    """
    A redis-server on loopback, without persistence. It can stand for a cluster in a Comparison.
    `program` is the path of another version than Debian's.
    """

    servers = ()

    def __init__(self, port, folder, *arguments, program=None):
        if program is None and " v=7.0." not in redis_version():
            raise Skip("this needs redis-server 7.0, whose replies kvapp reproduces; found "
                       + redis_version().partition(" sha=")[0])
        self.address = "%s:%d" % (library.HOST, port)
        self.client_addresses = [self.address]
        log = os.path.join(folder, "redis-server.log")
        self.process = subprocess.Popen(
            ["redis-server", "--port", str(port), "--bind", library.HOST, "--save", "",
             "--appendonly", "no",
             "--protected-mode", "no", "--hz", "100", "--dir", folder, "--logfile", log,
             *arguments],
            executable=program or REDIS_SERVER, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL, start_new_session=True, env={"LC_ALL": "C"},
            preexec_fn=library.die_with_parent)
        deadline = time.monotonic() + 10
        while True:
            try:
                resp.ask(self.address, "PING")
                return
            except OSError:
                if time.monotonic() > deadline or self.process.poll() is not None:
                    raise AssertionError("redis-server does not start") from None
                time.sleep(0.02)

    def stop(self):
        self.process.terminate()
        self.process.wait(10)


def is_redis_8(address: str) -> bool:
    return b"redis_version:8." in resp.ask(address, "INFO", "server")


# ---- sending and comparing ----

class Difference(Exception):
    """Two replies that should be equal."""

    def __init__(self, what, wanted, found):
        same = len(os.path.commonprefix([wanted, found]))
        if same > 300:  # Long replies mostly differ near their end.
            shown = ["... " + repr(reply[same - 100:]) for reply in (wanted, found)]
        else:
            shown = [repr(wanted), repr(found)]
        super().__init__("%s\n  redis: %.600s\n  kvapp: %.600s" % (what, *shown))
        # Equal for differences that probably have the same cause.
        self.what = (str(what).split(" ", 1)[0].lower(), kind(wanted), kind(found))


def kind(reply):
    """Returns the type of a reply, or the first words of an error."""
    if isinstance(reply, bytes):
        return reply[:1] if reply[:1] in b"+:$*_#,(=~>%" else reply[:25]
    return type(reply)


def cause(same, words, wanted, found, queue):
    """Returns the first difference in the reply to an EXEC: the request, and its replies."""
    if queue and wanted[:1] == found[:1] == b"*" and words[0].lower() == b"exec":
        for one, theirs, ours in zip(queue, resp.elements(wanted), resp.elements(found)):
            if not same(one, ours, theirs):
                return "%s in a transaction" % part(*one), theirs, ours
    return None


def raw_reply(connection):
    """Returns the bytes of the next reply, or the error in place of it."""
    try:
        return connection.receive_raw()
    except (resp.Closed, resp.NoAnswer, resp.Malformed) as error:
        return repr(error).encode()


def all_pages(connection, start, options):
    """Returns the elements of all pages, with their values or scores; or the error."""
    cursor, found = b"0", []
    for _ in range(PAGES_MAX):
        answer = connection.ask(*start, cursor, *options)
        if isinstance(answer, resp.Error):
            return answer
        cursor, page = answer
        found += page if start[0] in (b"SCAN", b"SSCAN") else zip(page[::2], page[1::2])
        if cursor == b"0":  # normal.same_scores says why scores are numbers here.
            return [(member, float(score)) for member, score in found] \
                if start[0] == b"ZSCAN" else found
    return resp.Error(b"no end after %d pages, with cursor %s" % (PAGES_MAX, cursor))


class Pair:
    """A connection to each of the two servers."""

    successes = None  # counts them, if anybody wants to know

    def __init__(self, ours, theirs, protocol, number, timeout_s):
        # After wrong passwords from one address, kvapp's answers to it would be slow.
        source = "127.1.%d.%d" % (number // 250 % 250, number % 250 + 1)
        self.ours = resp.Connection(ours, timeout_s, protocol, source)
        self.theirs = resp.Connection(theirs, timeout_s, protocol)
        self.queue = None
        self.same = functools.partial(normal.same, is_redis_8=is_redis_8(theirs))

    def close(self):
        self.ours.close()
        self.theirs.close()

    def settle(self):
        """
        Waits until the requests so far are executed. After a difference some are still on their
        way, and would change the store for the next comparison.
        """
        for connection in (self.theirs, self.ours):
            try:
                connection.send(resp.encode("settled"))  # Gets its error in a transaction, too.
                while not connection.receive_raw(1.0).startswith(b"-ERR unknown command 'settled'"):
                    pass
            except (resp.Closed, resp.NoAnswer, resp.Malformed):
                pass

    def take(self, one):
        wanted, found = raw_reply(self.theirs), raw_reply(self.ours)
        if not self.same(one.words, found, wanted, self.queue):
            raise Difference(*(cause(self.same, one.words, wanted, found, self.queue) or
                               (one, wanted, found)))
        if self.successes is not None and one.words:
            self.successes.add(one.words, wanted, self.queue)
        self.follow(one.words, wanted)

    def follow(self, words, reply):
        """Keeps the queued requests of a transaction."""
        name = words[0].lower() if words else b""
        if name == b"multi" and reply == b"+OK\r\n":
            self.queue = []
        elif reply == b"+QUEUED\r\n" and self.queue is not None:
            self.queue.append(words)
        elif name in (b"exec", b"discard", b"reset"):
            self.queue = None

    def iterate(self, start, options):
        """Compares the results of complete iterations, such as those of HSCAN."""
        wanted, found = [all_pages(connection, start, options)
                         for connection in (self.theirs, self.ours)]
        what = "%s %r" % (start[0].decode(), start[1:] + options)
        if isinstance(wanted, resp.Error) or isinstance(found, resp.Error):
            if wanted != found:
                raise Difference(what, wanted, found)
            return
        if set(wanted) != set(found):
            raise Difference(what, sorted(set(wanted)), sorted(found))
        if len(set(found)) != len(found):
            raise Difference(what + " gives an element twice", wanted, found)


class Comparison:
    """Compares two servers that start empty. `ours` is a cluster; connections choose a server."""

    def __init__(self, ours, theirs, protocol, timeout_s=TIMEOUT_S):
        self.ours, self.theirs, self.protocol = ours, theirs, protocol
        self.timeout_s = timeout_s
        self.crashes = 0
        self.pairs, self.pair_count = {}, 0
        self.random = random.Random(1)
        self.count = 0

    def begin(self):
        self.end()
        self.revive()
        for address in (self.ours.client_addresses[0], self.theirs):
            answer = resp.ask(address, "FLUSHALL")
            if answer != b"OK":
                raise AssertionError("FLUSHALL on %s: %r" % (address, answer))
            resp.ask(address, "FUNCTION", "FLUSH")
            resp.ask(address, "ACL", "DELUSER", *commands_acl.USERS, *commands_acl.OTHERS)

    def revive(self):
        """Restarts crashed servers. A crash is a difference, whose cause is searched next."""
        ended = [server for server in self.ours.servers if not server.running]
        self.crashes += len(ended)
        for server in ended:
            server.expected_end = True
            server.start()
        if ended:
            self.ours.wait_leader()

    def end(self):
        for pair in self.pairs.values():
            pair.settle()
            pair.close()
        self.pairs = {}

    def pair(self, number):
        if number not in self.pairs:
            self.pair_count += 1
            self.pairs[number] = Pair(self.random.choice(self.ours.client_addresses),
                                      self.theirs, self.protocol, self.pair_count, self.timeout_s)
        return self.pairs[number]

    def run(self, step):
        pair = self.pair(step.connection)
        if step.scan is not None:
            if pair.queue is None:
                pair.iterate(*step.scan)
            return
        data = b"".join(one.data for one in step.parts)
        cut = self.random.randrange(len(data) + 1) if self.random.random() < 0.3 else len(data)
        if step.parts and step.parts[0].closes:  # See "Missing replies" in normal_8.py.
            cut = len(data)
        for connection in (pair.theirs, pair.ours):
            try:
                connection.send(data[:cut])
                connection.send(data[cut:])
            except resp.Closed:
                pass  # The comparison of replies will notice.
        for one in step.parts:
            for _ in range(one.replies):
                pair.take(one)
                self.count += 1
            if one.closes:
                self.expect_end(pair, one)
                pair.close()
                del self.pairs[step.connection]

    @staticmethod
    def expect_end(pair, one):
        closed = pair.theirs.is_closed(), pair.ours.is_closed()
        if closed[0] != closed[1]:
            raise Difference(one, "closed: %s" % closed[0], "closed: %s" % closed[1])

    def fails(self, steps):
        """Returns the difference that the steps lead to, or None."""
        self.begin()
        try:
            for step in steps:
                self.run(step)
        except Difference as difference:
            return difference
        return None


def describe(comparison, steps, difference):
    few = shrink(comparison, steps, difference)
    text = "".join(repr(step) for step in few[-40:])
    found = comparison.fails(few)
    return "%s\nafter, with RESP%d, from an empty store (connection in brackets):\n%s" % (
        found or "(it does not come again; the last requests were)\n%s" % difference,
        comparison.protocol, text if found else "".join(repr(step) for step in steps[-3:]))


def unknown_commands(address, groups):
    """Returns the commands of these groups that the server does not have."""
    names = [name for group in groups for name in random_requests.GROUPS_OF_REDIS_8[group].COMMANDS]
    return [name for name, info in zip(names, resp.ask(address, "COMMAND", "INFO", *names))
            if info is None] if names else []


def compare(ours, theirs, seed, count, protocol, differences_max=1, tell=lambda text: None,
            groups=tuple(random_requests.GROUPS_OF_REDIS_8)):
    """
    Sends about `count` requests and returns the differences as texts. `groups` are those of
    random_requests.py; commands that one of both does not have are left out.
    """
    unknown = unknown_commands(ours.client_addresses[0], groups)
    if unknown:
        tell("left out, since the server does not know them: %s" % b" ".join(unknown).decode())
    unknown += unknown_commands(theirs, groups)
    comparison = Comparison(ours, theirs, protocol)
    writer = Writer(random_requests.Generator(random.Random(seed), groups, unknown), protocol)
    told = {}
    comparison.begin()
    steps = []
    done = 0
    while done < count:
        is_last = comparison.count > 2000
        for step in writer.last_look() if is_last else writer.steps():
            steps.append(step)
            try:
                comparison.run(step)
            except Difference as difference:
                done += comparison.count
                if difference.what not in told:
                    told[difference.what] = describe(comparison, steps, difference)
                    tell("difference: " + told[difference.what])
                comparison.count = 0
                if len(told) >= differences_max:
                    comparison.end()
                    return list(told.values())
                comparison.begin()
                writer.open.clear()
                steps = []
                break
        if is_last:  # Start again, so that a difference has a short history.
            done += comparison.count
            comparison.count = 0
            comparison.begin()
            writer.open.clear()
            steps = []
    comparison.end()
    return list(told.values())


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kvapp", default="")
    parser.add_argument("--against", metavar="PROGRAM", help="the path of redis-server 8.8")
    parser.add_argument("--io", default="auto")
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--count", type=int, default=10000)
    parser.add_argument("--protocol", type=int, choices=[2, 3], default=None)
    parser.add_argument("--servers", type=int, default=1)
    parser.add_argument("--differences", type=int, default=20, help="stop after so many")
    parser.add_argument("--groups", default=",".join(random_requests.GROUPS_OF_REDIS_8),
                        help="commands that are sent besides those of strings (%(default)s)")
    parser.add_argument("--successes", action="store_true",
                        help="tell how often each command returned something")
    options = parser.parse_args()
    options.release, options.keep = None, False
    seed = options.seed if options.seed is not None else int.from_bytes(os.urandom(4), "little")
    print("seed %d" % seed, flush=True)
    env = library.Environment(options)
    redis = RedisServer(env.ports.take(), env.folder, *UNLIMITED, program=options.against)
    failed, second = False, None
    if options.successes:
        Pair.successes = Successes()
    try:
        if options.kvapp:
            servers = env.cluster(size=options.servers, arguments=[
                "--redis-mode", "standalone", *(() if options.against else REDIS_7)])
        else:
            servers = second = RedisServer(env.ports.take(), env.folder, *UNLIMITED,
                                           program=options.against)
        for protocol in [options.protocol] if options.protocol else [2, 3]:
            found = compare(servers, redis.address, seed, options.count, protocol,
                            options.differences, lambda text: print(text, flush=True),
                            [group for group in options.groups.split(",") if group])
            print("RESP%d: %d requests, %d differences" % (protocol, options.count, len(found)))
            failed = failed or bool(found)
        if options.successes:
            print(Pair.successes)
    finally:
        redis.stop()
        if second:
            second.stop()
        complaints = env.clean_up()
        if complaints:
            print("\n".join(complaints + env.log_tails()))
        env.forget()
    sys.exit(1 if failed or complaints else 0)


if __name__ == "__main__":
    main()
