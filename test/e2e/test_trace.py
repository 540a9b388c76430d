"""What a server says it did for a request: `kvapp client --trace`, and KV.SLOWLOG."""

import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp  # pylint: disable=wrong-import-position
from tap import case, expect, expect_equal, run, wait_until  # pylint: disable=wrong-import-position

ACKNOWLEDGED = re.compile(r"acknowledged by server \d")


def trace(env, server, *words, stdin=b""):
    """Returns the result, and the steps of each request as (text, milliseconds)."""
    done = env.run("client", "--trace", "--cluster", server.address, *words, stdin=stdin)
    requests = []
    for line in done.stderr.decode().splitlines():
        milliseconds, text = re.fullmatch(r" *([\d.]+) ms  (.*)", line).groups()
        if text.startswith("received"):
            requests.append([])
        requests[-1].append((text, float(milliseconds)))
    for steps in requests:
        times = [time for _, time in steps]
        expect_equal((times[0], times), (0, sorted(times)), "times")
    expect_equal(done.returncode, 0, "exit status")
    return done.stdout.decode(), [[text for text, _ in steps] for steps in requests]


def check_write(steps, leader):
    """A quorum has two of the three servers."""
    stored = steps[2:steps.index("committed")]
    expect_equal(steps[:2], ["received by server %d" % leader.id, "proposed as a log entry"],
                 "the beginning")
    expect(len(stored) >= 2, "a quorum", steps)
    expect(all(step == "stored by server %d" % leader.id or ACKNOWLEDGED.fullmatch(step)
               for step in stored), "who has it", steps)
    expect_equal([step for step in steps if step in ("committed", "applied", "answered")],
                 ["committed", "applied", "answered"], "the end")


@case()
def the_leader_tells_the_steps_of_writes_and_reads(env):
    leader = env.cluster().wait_settled()
    output, (write,) = trace(env, leader, "put", "planet", "earth")
    expect_equal(output, "OK\n", "result")
    check_write(write, leader)
    output, (read,) = trace(env, leader, "get", "planet")
    expect_equal((output, read), ("earth\n", ["received by server %d" % leader.id,
                                              "confirmed by a quorum", "answered"]), "read")


@case()
def a_follower_tells_what_it_gets_from_the_leader(env):
    cluster = env.cluster()
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    output, (write,) = trace(env, follower, "put", "planet", "earth")
    expect_equal((output, write[:2], write[-1]),
                 ("OK\n", ["received by server %d" % follower.id,
                           "forwarded to the leader, server %d" % leader.id], "answered"), "write")
    check_write(["received by server %d" % leader.id] + write[2:], leader)
    expect_equal(write[-2], "answered by server %d" % leader.id, "the leader's answer")
    output, (read,) = trace(env, follower, "get", "planet")
    expect_equal((output, read), ("earth\n", [
        "received by server %d" % follower.id,
        "confirmed by the leader, server %d" % leader.id, "answered"]), "read")


@case()
def the_shell_prints_the_steps_of_each_command(env):
    leader = env.cluster().wait_settled()
    output, requests = trace(env, leader, stdin=b"put a 1\nrpush q x\nget a\nstatus\n")
    expect(output.splitlines()[2:5] == ["OK", "1", "1"], "results", output)
    expect_equal(len(requests), 3, "requests")
    check_write(requests[1], leader)


@case()
def the_slow_log_has_the_steps_of_a_command_that_waits(env):
    cluster = env.cluster(arguments=("--slowlog-log-slower-than", "0"))
    leader = cluster.wait_settled()
    for server in leader, cluster.followers()[0]:
        with resp.Connection(server.client_address) as waiting, \
                resp.Connection(server.client_address) as other:
            waiting.send(b"BLPOP q 0\r\n")
            wait_until(lambda ask=other.ask: b"blocked_clients:1" in ask("INFO", "clients"), 10,
                       "it waits")
            expect_equal(other.ask("RPUSH", "q", "x"), 1, "RPUSH")
            expect_equal(waiting.receive(), [b"q", b"x"], "BLPOP")
            entries = other.ask("KV.SLOWLOG", -1)
            expect_equal([len(entry) for entry in other.ask("SLOWLOG", "GET", 2)], [6, 6],
                         "entries for all clients")
        entry, = [entry for entry in entries if entry[3][0] == b"BLPOP"]
        steps = [text.decode() for text in entry[6][::2]]
        waits = steps.index("found nothing, waiting for an element")
        times = entry[6][1::2]
        expect_equal((times[0], times[-1] - (times[waits + 1] - times[waits])), (0, entry[2]),
                     "the first time, and the last one without the wait")
        expect_equal((steps[0], steps[waits + 1], steps[-1]),
                     ("received by server %d" % server.id, "woken, an element is available",
                      "answered"), "steps")
        if server is leader:
            check_write(steps[:1] + steps[waits + 2:], leader)
        other_steps = [entry[6] for entry in entries if entry[3][0] == b"RPUSH"][0]
        expect(len(other_steps) > 4, "steps of RPUSH", other_steps)


@case()
def traced_requests_need_the_same_rights(env):
    leader = env.cluster(size=1).wait_settled()
    reader = ("client", "--user", "reader", "--trace", "--cluster", leader.address)
    password = {"environment": {"KVAPP_PASSWORD": "secret"}}
    expect_equal(env.run("client", "--cluster", leader.address, "acl", "setuser", "reader", "on",
                         ">secret", "~*", "+get").returncode, 0, "the user")
    expect_equal(env.run(*reader, "get", "a", **password).returncode, 1, "no such key")
    done = env.run(*reader, "put", "a", "b", **password)
    expect_equal(done.returncode, 3, "a write")
    expect(b"no permission for the command 'set'" in done.stderr, "why", done.stderr)


@case()
def the_help_has_the_option(env):
    expect(b"--trace" in env.run("client", "--help").stdout, "help")


run()
