"""What operators do with the clients of a server: CLIENT KILL, UNBLOCK and PAUSE, MONITOR."""

import os
import shlex
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from differential import REDIS_7, RedisServer
from play import lines_of, told
from tap import case, expect, expect_equal, run, wait_until

PAUSE_MS = 10000  # longer than any case: it ends with UNPAUSE

ERRORS = """
    a2 CLIENT KILL
    a2 CLIENT KILL x
    a2 CLIENT KILL ID
    a2 CLIENT KILL ID x
    a2 CLIENT KILL ID 0
    a2 CLIENT KILL ID -1
    a2 CLIENT KILL ID 1000000
    a2 CLIENT KILL TYPE x
    a2 CLIENT KILL TYPE replica
    a2 CLIENT KILL ADDR 1.1.1.1:1
    a2 CLIENT KILL LADDR x ID 5
    a2 CLIENT KILL USER nosuch
    a2 CLIENT KILL SKIPME x
    a2 CLIENT KILL SKIPME yes ID
    a2 CLIENT KILL NOSUCH 1
    a2 CLIENT UNBLOCK
    a2 CLIENT UNBLOCK x
    a2 CLIENT UNBLOCK -1
    a2 CLIENT UNBLOCK 1000000
    a2 CLIENT UNBLOCK $a2
    a2 CLIENT UNBLOCK $a2 x
    a2 CLIENT UNBLOCK $a2 ERROR x
    a2 CLIENT PAUSE
    a2 CLIENT PAUSE x
    a2 CLIENT PAUSE -1
    a2 CLIENT PAUSE 1.5
    a2 CLIENT PAUSE 1 x
    a2 CLIENT PAUSE 1 ALL x
    a2 CLIENT PAUSE 99999999999999999999
    a2 CLIENT PAUSE 0
    a2 CLIENT UNPAUSE x
    a2 CLIENT UNPAUSE
"""
KILLS = """
    a2 CLIENT KILL ID $a2
    b3 CLIENT KILL ID $a2
    b3 CLIENT KILL ID $b3 SKIPME no
    c2 SUBSCRIBE channel
    d2 CLIENT KILL TYPE normal
    d2 CLIENT KILL TYPE pubsub
    d2 ACL SETUSER visitor on nopass +@all
    e2 AUTH visitor x
    d2 CLIENT KILL USER visitor ID $d2
    d2 CLIENT KILL USER visitor TYPE normal
    f2 PING
    d2 CLIENT KILL TYPE normal SKIPME no
"""
WAITING = ("BLPOP l 0|BLMOVE l m LEFT LEFT 0|BRPOPLPUSH l m 0|BZPOPMIN z 0|BLMPOP 0 1 l LEFT|"
           "XREAD BLOCK 0 STREAMS s $|WAIT 3 0").split("|")
# The last request of each line is sent while writes are paused, and those before it are not.
WRITES = """SET a b|GET a|PUBLISH a b|SPUBLISH a b|EVAL 'return 1' 0|EVAL_RO 'return 1' 0|
    EVAL '#!lua flags=no-writes\nreturn 1' 0|SCRIPT LOAD 'return 1'|SORT a|SORT_RO a|FLUSHALL|MULTI|
    SET|NOSUCH|SUBSCRIBE a|GETEX a|MULTI;SET a b|MULTI;SET a b;EXEC|MULTI;GET a;EXEC|
    MULTI;EVAL 'return 1' 0;EXEC|MULTI;SET a b;DISCARD|XADD s 1-1 f v|XREAD STREAMS s 0|
    BLPOP l 0.01|ACL SETUSER x""".split("|")


# What MONITOR shows of these is compared. Nothing of an operator's command or of a password is.
SHOWN = r"""
    HELLO 3
    ACL SETUSER bob on >secret +@all ~*
    AUTH bob secret
    HELLO 3 AUTH bob secret SETNAME n
    AUTH default x
    CONFIG SET requirepass ''
    SET 'a b' 'quotes " and \\ and ümlaut'
    get 'a b'
    GET
    NOSUCH
    INCR 'a b'
    SELECT 3
    PING
    SELECT 0
    MULTI
    SET q 1
    SELECT 2
    INCR q
    EXEC
    SELECT 0
    MULTI
    SET q 1
    DISCARD
    MULTI
    SET
    EXEC
    EXEC
    WATCH q
    EVAL "redis.call('set',KEYS[1],1) return redis.pcall('incr',KEYS[1],2)" 1 q
    MULTI
    SET q 7
    EXEC
    SCRIPT LOAD 'return 1'
    EVALSHA nosuch 0
    CLIENT ID
    CLIENT LIST
    PUBLISH a b
    BLPOP l 0.01
    SLOWLOG LEN
    TIME
"""
# What a client that monitors may still do.
MONITORS = """
    m2 MONITOR
    m2 MONITOR
    m2 GET a
    m2 SET a b
    m2 EVAL return(1) 0
    m2 PUBLISH a b
    m2 DBSIZE
    m2 CLIENT GETNAME
    m2 ACL SETUSER x
    m2 RESET
    m2 GET a
    m2 MULTI
    m2 MONITOR
    m2 EXEC
"""


def both(env, play, arguments=()):
    """What `play` gives for the address of a new redis-server, and for that of kvapp."""
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        wanted = play(redis.address)
    finally:
        redis.stop()
    found = play(env.cluster(size=1, arguments=[*arguments, *REDIS_7]).wait_leader().client_address)
    return wanted, found


def expect_alike(env, play, **options):
    wanted, found = both(env, play, **options)
    expect_equal(len(found), len(wanted), "steps")
    for theirs, ours in zip(wanted, found):
        expect_equal(ours, theirs, "what redis-server does")


def flags(connection, client):
    """The flags of a client in CLIENT LIST."""
    line = connection.ask("CLIENT", "LIST", "ID", client).decode()
    return dict(field.split("=", 1) for field in line.split()).get("flags")


@case()
def errors_are_those_of_redis(env):
    expect_alike(env, lambda address: told(address, ERRORS))


@case()
def client_kill_ends_the_clients_that_redis_ends(env):
    expect_alike(env, lambda address: told(address, KILLS))


@case()
def client_info_has_the_fields_of_redis_in_their_order(env):
    def play(address):
        fields = dict(field.split(b"=", 1) for field in resp.ask(address, "CLIENT", "INFO").split())
        return [name for name in fields if not name.startswith(b"lib-")], int(fields[b"fd"]) > 2
    expect_alike(env, play)


@case()
def client_kill_finds_addresses(env):
    def play(address):
        with resp.Connection(address) as one, resp.Connection(address) as other:
            fields = dict(field.split(b"=", 1) for field in other.ask("CLIENT", "INFO").split())
            return [one.ask("CLIENT", "KILL", "ADDR", fields[b"addr"], "LADDR", fields[b"laddr"]),
                    other.is_closed(),
                    one.ask("CLIENT", "KILL", fields[b"addr"])]
    expect_alike(env, play)


def shown(address, lines):
    """Returns what MONITOR shows, without the time, and with a name for the address."""
    with resp.Connection(address) as monitor, resp.Connection(address) as client:
        fields = dict(field.split(b"=", 1) for field in client.ask("CLIENT", "INFO").split())
        expect_equal(monitor.ask("MONITOR"), b"OK", "monitor")
        for line in lines:
            client.ask(*shlex.split(line))
        client.ask("ECHO", "the end")
        heard = []
        while b"the end" not in b"".join(heard[-1:]):
            when, what = monitor.receive().split(b" ", 1)
            expect(abs(float(when) - time.time()) < 10, "the time", when)
            heard.append(what.replace(fields[b"addr"], b"client"))
        return heard


@case()
def monitor_shows_what_redis_shows(env):
    lines = lines_of(SHOWN)
    wanted, found = both(env, lambda address: shown(address, lines))
    for theirs, ours in zip(wanted, found):
        expect_equal(ours, theirs, "the next line")
    expect_equal(len(found), len(wanted), "lines")
    expect(b"secret" not in b"".join(found), "no password", found)


@case()
def monitor_and_slowlog_hide_the_passwords_of_scripts(env):
    cluster = env.cluster(size=1, arguments=("--slowlog-log-slower-than", "0"))
    address = cluster.wait_leader().client_address
    library = "#!lua name=a\nredis.register_function('f', function() %s end)"
    stored = "return redis.call('ACL', 'SETUSER', 'me', ARGV[1])"
    resp.ask(address, "FUNCTION", "LOAD", library % "redis.call('AUTH', 'me')")
    lines = [shlex.join(words) for words in [
        ("EVALSHA", resp.ask(address, "SCRIPT", "LOAD", stored).decode(), "0", ">secret"),
        ("FCALL", "f", "0", "secret"),
        ("FCALL", "unknown", "0", "secret"), ("EVALSHA", "0" * 40, "0", "secret"),
        ("EVAL", "return redis.call('AUTH', 'secret')", "0"),
        ("EVAL_RO", 'return redis.pcall ( "hello", 3, "auth", "me", ARGV[1])', "0", "secret"),
        ("SCRIPT", "LOAD", "redis.call([[ACL]], 'SETUSER', 'me', '>secret')"),
        ("FUNCTION", "LOAD", library % "server.call('config', 'set', 'requirepass', 'secret')"),
        ("MULTI",), ("EVAL", "redis.call('MIGRATE', 'h', 1, 'k', 0, 1, 'AUTH', 'secret')", "0"),
        ("EXEC",), ("EVAL", "return redis.call('HGET', 'hello', 'auth')", "0")]]
    for text in repr(shown(address, lines)), repr(resp.ask(address, "SLOWLOG", "GET", -1)):
        expect("secret" not in text, "no password", text)
        expect("return redis.call(" in text, "other scripts are shown", text)


@case()
def clients_that_monitor_may_do_what_redis_allows(env):
    expect_alike(env, lambda address: told(address, MONITORS))


@case()
def every_server_shows_its_own_clients_and_the_leader_shows_scripts(env):
    cluster = env.cluster()
    leader, (follower, other) = cluster.wait_leader(), cluster.followers()
    script = "EVAL \"return redis.call('get', 'k')\" 0"
    with resp.Connection(leader.client_address) as one, \
            resp.Connection(other.client_address) as third:
        one.ask("MONITOR")
        third.ask("MONITOR")
        expect_equal(shown(follower.client_address, ["SET k v", script]),
                     [b'[0 client] "SET" "k" "v"',
                      b'[0 client] "EVAL" "return redis.call(\'get\', \'k\')" "0"',
                      b'[0 client] "ECHO" "the end"'], "at the server that was asked")
        expect(one.receive().endswith(b'[0 lua] "get" "k"'), "at the leader")
        expect(third.is_silent(), "at the other server")


@case()
def only_administrators_may_monitor(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as client:
        client.ask("ACL", "SETUSER", "app", "on", "nopass", "~*", "+@all", "-@admin")
        client.ask("AUTH", "app", "x")
        expect_equal(client.ask("MONITOR").code, "NOPERM", "the answer")
        with resp.Connection(client.address) as monitor, resp.Connection(client.address) as other:
            expect_equal(monitor.ask("MONITOR"), b"OK", "allowed")
            other.ask("ACL", "SETUSER", "default", ">password")
            expect(monitor.is_closed(), "who has not logged in sees nothing any more")


@case()
def who_monitors_without_reading_is_cut_off(env):
    server = env.cluster(size=1).wait_leader()
    with resp.Connection(server.client_address) as monitor, \
            resp.Connection(server.client_address) as client:
        number = monitor.ask("CLIENT", "ID")
        monitor.ask("MONITOR")
        expect_equal(flags(client, number), "O", "flags")
        for _ in range(100):
            client.ask("SET", "k", b"x" * 1000000)
            if not client.ask("CLIENT", "LIST", "ID", number):
                break
        expect_equal(client.ask("CLIENT", "LIST", "ID", number), b"", "the client has gone")
        expect("is not reading" in server.log(), "the log names it")


@case()
def unblocked_clients_get_what_redis_gives_them(env):
    def play(address):
        heard = []
        with resp.Connection(address) as one, resp.Connection(address) as other:
            number = other.ask("CLIENT", "ID")
            for words in WAITING:
                for how in ((), ("TIMEOUT",), ("ERROR",)):
                    other.send(resp.encode(*words.split()))
                    wait_until(lambda: flags(one, number) == "b", 5, "the client waits")
                    heard.append((words, how, one.ask("CLIENT", "UNBLOCK", number, *how),
                                  other.receive_raw()))
        return heard
    expect_alike(env, play)


def answer_unless_blocked(client: resp.Connection, number: int,
                          observer: resp.Connection) -> bytes | None:
    """Returns the reply, or None if CLIENT LIST shows the client as blocked, not just slow."""
    while True:
        try:
            return client.receive_raw(0.05)
        except resp.NoAnswer:
            if "b" in flags(observer, number):
                return None


def answers_in_a_pause(address):
    """Which requests wait, and what they get in the end."""
    heard = []
    with resp.Connection(address) as one:
        for line in WRITES:
            with resp.Connection(address) as other:
                *before, last = [shlex.split(request) for request in line.split(";")]
                number = other.ask("CLIENT", "ID")
                for words in before:
                    other.ask(*words)
                one.ask("CLIENT", "PAUSE", PAUSE_MS, "WRITE")
                other.send(resp.encode(*last))
                answer = answer_unless_blocked(other, number, one)
                expect_equal(one.ask("CLIENT", "UNPAUSE"), b"OK", "unpause")
                heard.append((line, answer is None, answer or other.receive_raw()))
    return heard


@case()
def paused_writes_are_those_that_redis_delays(env):
    expect_alike(env, answers_in_a_pause)


@case(alone=True)
def a_pause_of_all_ends_by_itself(env):
    address = env.cluster(size=1).wait_leader().client_address
    with resp.Connection(address) as one, resp.Connection(address) as other:
        number = other.ask("CLIENT", "ID")
        one.ask("CLIENT", "PAUSE", 200)
        began = time.monotonic()
        other.send(resp.encode("PING") + resp.encode("CLIENT", "INFO"))
        one.send(resp.encode("CLIENT", "PAUSE", 0, "WRITE"))
        expect_equal([other.receive(), one.receive()], [b"PONG", b"OK"], "answers")
        expect(0.15 < time.monotonic() - began < 2, "the time", time.monotonic() - began)
        expect(b"id=%d " % number in other.receive(), "the rest of the pipeline")


@case()
def a_paused_client_can_be_killed_but_not_unblocked(env):
    address = env.cluster(size=1).wait_leader().client_address
    with resp.Connection(address) as one, resp.Connection(address) as other, \
            resp.Connection(address) as third:
        ids = [connection.ask("CLIENT", "ID") for connection in (other, third)]
        one.ask("CLIENT", "PAUSE", PAUSE_MS, "WRITE")
        other.send(resp.encode("SET", "killed", 1))
        third.send(resp.encode("SET", "left", 1))
        wait_until(lambda: [flags(one, number) for number in ids] == ["b", "b"], 5, "both wait")
        expect_equal(one.ask("CLIENT", "UNBLOCK", ids[0]), 0, "unblock")
        expect_equal(one.ask("CLIENT", "KILL", "ID", ids[0]), 1, "kill")
        expect(other.is_closed(), "the killed one is closed")
        third.close()
        wait_until(lambda: not one.ask("CLIENT", "LIST", "ID", ids[1]), 5, "the other has left")
        one.ask("CLIENT", "UNPAUSE")
        expect_equal(one.ask("EXISTS", "killed", "left"), 0, "nothing was written later")


@case(timeout=60)
def a_pause_concerns_only_the_server_that_was_asked(env):
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    with resp.Connection(leader.client_address) as one, \
            resp.Connection(follower.client_address) as other:
        one.ask("CLIENT", "PAUSE", PAUSE_MS, "WRITE")
        expect_equal(other.ask("SET", "k", "v"), b"OK", "a write that the follower forwards")
        other.ask("CLIENT", "PAUSE", PAUSE_MS, "WRITE")
        other.send(resp.encode("SET", "k", "w"))
        one.ask("CLIENT", "UNPAUSE")
        expect_equal(one.ask("GET", "k"), b"v", "the paused write")
        leader.kill()
        expect(other.is_silent(), "the pause goes on without the leader")
        resp.ask(follower.client_address, "CLIENT", "UNPAUSE")
        expect_equal(other.receive(), b"OK", "the write, once there is another leader")


def write_until_closed(address, number, counts):
    """Adds 1 over and over, and counts what was sent and answered."""
    sent = answered = 0
    with resp.Connection(address) as connection:
        connection.ask("CLIENT", "SETNAME", "writer")
        try:
            while True:
                sent += 5
                answered += len([answer for answer in connection.pipeline([("INCR", number)] * 5)
                                 if isinstance(answer, int)])
        except resp.Closed:
            counts[number] = (sent, answered)


@case(timeout=60)
def killed_writers_have_written_all_that_was_answered(env):
    """Many clients of each server, killed in the middle of their writes while a leader dies."""
    cluster = env.cluster()
    counts = {}
    writers = [threading.Thread(target=write_until_closed, args=(address, number, counts))
               for number, address in enumerate(cluster.client_addresses * 8)]
    for writer in writers:
        writer.start()
    time.sleep(0.3)
    cluster.wait_leader().kill()
    time.sleep(0.3)
    for server in cluster.running:
        with resp.Connection(server.client_address) as connection:
            expect_equal(connection.ask("CLIENT", "KILL", "TYPE", "normal"), 8, "killed")
            wait_until(lambda at=connection: at.ask("CLIENT", "LIST").count(b"\n") == 1, 5, "left")
    for writer in writers:
        writer.join(20)
    cluster.wait_leader()
    with resp.Connection(cluster.running[0].client_address) as connection:
        for number, (sent, answered) in counts.items():
            found = int(connection.ask("GET", number) or 0)
            expect(answered <= found <= sent, "answered, found, sent", answered, found, sent)
    expect_equal(len(counts), len(writers), "writers that have ended")
    cluster.wait_equal()


if __name__ == "__main__":
    run()
