"""Hashes, lists and other types with kvapp's own client, and examples/queue.c."""

import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import cluster as library
from tap import case, expect, expect_equal, run


def answer(env, cluster, *words, stdin=b""):
    """The exit status and the standard output."""
    done = env.client(cluster, *words, stdin=stdin)
    return done.returncode, done.stdout.decode()


@case()
def a_command_is_executed_once_from_the_command_line(env):
    cluster = env.cluster()
    for words, wanted in (
            ("hset planet name earth moons 1", (0, "2\n")),
            ("hget planet name", (0, "earth\n")),
            ("hgetall planet", (0, "moons\t1\nname\tearth\n")),
            ("hget planet rings", (1, "")),
            ("zadd scores -inf low 2 high", (0, "2\n")),
            ("--reads stale zrange scores 0 -1", (0, "low\nhigh\n")),
            ("rpush queue one two", (0, "2\n")),
            ("lpop queue", (0, "one\n")),
            ("lpop queue", (0, "two\n")),
            ("lpop queue", (1, "")),
            ("hget planet", (2, ""))):
        expect_equal(answer(env, cluster, *words.split()), wanted, words)
    expect_equal(env.json(cluster, "hgetall", "planet")["result"], {"name": "earth", "moons": "1"},
                 "JSON")
    done = env.client(cluster, "get", "planet")
    expect_equal(done.returncode, 1, "get of a hash")
    expect(b"'kvapp client hgetall planet' prints it" in done.stderr, "advice", done.stderr)
    cluster.wait_equal()


@case()
def values_are_read_and_written_byte_for_byte(env):
    cluster = env.cluster(size=1)
    value = bytes(range(256))
    expect_equal(answer(env, cluster, "hset", "h", "f", "-x", stdin=value), (0, "1\n"), "hset -x")
    expect_equal(env.client(cluster, "hget", "h", "f", "-x").stdout, value, "hget -x")


@case()
def documents_and_filters_work_in_the_shell(env: library.Environment) -> None:
    cluster = env.cluster(size=1)
    lines = (
        ("""JSON.SET cart $ '{"user": "ada", "items": [{"price": 4.5}]}'""", "OK"),
        ('json.arrappend cart $.items {"price":12}', "2"),
        ("json.numincrby cart $.items[0].price -1", "[3.5]"),
        ("json.get cart '$.items[?(@.price > 10)]'", '[{"price":12}]'),
        ('json.get cart $["user"]', '["ada"]'),
        ("bf.add seen a", "1"), ("BF.EXISTS seen b", "0"),
        ("multi", "OK"), ("json.del cart $.user", "QUEUED"), ("bf.add seen a", "QUEUED"),
        ("exec", "1\n0"))
    path = os.path.join(env.folder, "commands")
    with open(path, "w", encoding="utf-8") as file:
        file.writelines(line + "\n" for line, _ in lines)
    done = env.client(cluster, "--file", path)
    expect_equal((done.returncode, done.stderr), (0, b""), "no errors or warnings")
    results = "".join(result + "\n" for _, result in lines)
    expect(done.stdout.decode().endswith(results), "the results", done.stdout)
    for words, wanted in (("get cart", b"'kvapp client json.get cart' prints it"),
                          ("json.get seen", b"'kvapp client bf.info seen' describes it"),
                          ("json.set cart $ 1 NX", b"Nothing was changed"),
                          ("json.set cart $ [1,", b"at line 1 column 4")):
        done = env.client(cluster, *words.split())
        expect(done.returncode != 0 and wanted in done.stderr, words, done.stderr)


@case(timeout=60)
def a_large_document_is_read_from_a_file_and_written_to_one(env: library.Environment) -> None:
    """It exceeds both a log entry and a reply of the native protocol."""
    cluster = env.cluster(size=1)
    text = json.dumps(["line\n" + "x" * 100_000] * 45, separators=(",", ":"))
    expect_equal(answer(env, cluster, "json.set", "doc", "$", "-x", stdin=text), (0, "OK\n"))
    expect(answer(env, cluster, "json.get", "doc", "-x") == (0, text), "the same text")


@case()
def help_does_not_need_a_cluster(env):
    done = env.run("client", "zadd", "--help")
    expect_equal(done.returncode, 0, "exit status")
    expect(done.stdout.startswith(b"Usage: kvapp client zadd <key> [NX | XX]"), "usage",
           done.stdout)


@case()
def the_queue_gives_each_job_once(env):
    cluster = env.cluster()
    program = os.path.join(os.path.dirname(env.binary), "examples", "queue")

    def queue(*jobs):
        return subprocess.run([program, cluster.text, *jobs], capture_output=True, check=False,
                              timeout=20, env=library.environment_of())

    expect_equal(queue("one", "two words").returncode, 0, "add")
    done = queue()
    expect_equal((done.returncode, done.stdout), (0, b"one\ntwo words\n"), "work")
    expect_equal(queue().stdout, b"", "nothing is left")
    expect_equal(answer(env, cluster, "llen", "jobs-taken"), (0, "0\n"), "all are done")


@case(timeout=60)
def no_job_is_lost_or_taken_twice_when_leaders_die(env):
    cluster = env.cluster()
    jobs = [str(number) for number in range(1000)]
    expect_equal(answer(env, cluster, "rpush", "jobs", *jobs), (0, "%d\n" % len(jobs)), "add")
    program = os.path.join(os.path.dirname(env.binary), "examples", "queue")
    worker = subprocess.Popen([program, cluster.text], stdout=subprocess.PIPE,
                              env=library.environment_of(), preexec_fn=library.die_with_parent)
    done = []
    for wanted in (100, 200):
        done += [worker.stdout.readline().decode().strip() for _ in range(wanted)]
        leader = cluster.wait_leader()
        leader.kill()
        leader.start()
    done += worker.stdout.read().decode().split()
    expect_equal(worker.wait(), 0, "exit status")
    expect_equal(done, jobs, "jobs")
    cluster.wait_equal()


run()
