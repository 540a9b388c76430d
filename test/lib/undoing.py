"""Runs kvapp undo as a user would: in a shell, pasting the commands that it suggests."""

import os
import re
import subprocess
import time
from typing import Any

import resp
from cluster import REPORTS, Cluster, Environment, check_all_there, environment_of
from regular_backups import RegularBackups
from tap import expect, expect_equal, wait_until


class Shell:
    def __init__(self, env: Environment, **variables: str) -> None:
        self.folder = env.folder
        programs = os.path.join(env.folder, "bin")
        if not os.path.exists(programs):
            os.mkdir(programs)
            os.symlink(env.binary, os.path.join(programs, "kvapp"))
        self.variables = environment_of(PATH=programs + ":" + os.environ["PATH"], **variables)

    def run(self, line: str, status: int = 0) -> str:
        done = subprocess.run(["sh", "-c", line], cwd=self.folder, env=self.variables, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=200, check=False)
        expect(not REPORTS.search(done.stdout), "no report", done.stdout)
        expect_equal(done.returncode, status, "the exit status of %s: %s" % (line, done.stdout))
        return done.stdout

    def start(self, line: str) -> subprocess.Popen[str]:
        return subprocess.Popen(["sh", "-c", "exec " + line], cwd=self.folder, env=self.variables,
                                text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT)

    def undo(self, line: str) -> tuple[dict[str, int], dict[str, int]]:
        """Returns the counts of the preview, and those of the command that it suggests."""
        preview = self.run(line)
        return counts(preview), counts(self.run(suggested(preview)))


def suggested(output: str, subcommand: str = "undo") -> str:
    found = re.findall(r"^    (kvapp %s .*)" % subcommand, output, re.M)
    expect_equal(len(found), 1, "suggested commands in " + output)
    return str(found[0])


def counts(output: str) -> dict[str, int]:
    return {text: int(count) for count, text in re.findall(r"^ +(\d+)  ([^:\n]+)", output, re.M)}


def ask(cluster: Cluster, *requests: tuple[Any, ...]) -> list[Any]:
    with resp.Connection(cluster.wait_leader().client_address, timeout=60) as connection:
        replies = [connection.ask(*request) for request in requests]
    expect(not any(isinstance(reply, resp.Error) for reply in replies), "no error", replies)
    return replies


def fill_users(cluster: Cluster, count: int) -> None:
    for first in range(0, count, 5000):
        pairs = [word for number in range(first, min(first + 5000, count))
                 for word in ("user:%d" % number, "old %d" % number)]
        ask(cluster, ("MSET", *pairs))


def check_flushall(env: Environment, count: int, rate: int) -> None:
    """Three commands undo a FLUSHALL, while clients write to the same keys and to new ones."""
    cluster = env.cluster()
    shell = Shell(env, KVAPP_CLUSTER=cluster.text)
    archive = os.path.join(env.folder, "archive")
    os.mkdir(archive)
    with RegularBackups(env, cluster, "--every", "1h", "--log-every", "500ms", archive) as archiver:
        archiver.wait_for_more()
        fill_users(cluster, count)
        ask(cluster, ("FLUSHALL",))
        writers = env.writers(cluster, count=2, rate=rate)
        find = "kvapp inspect archive --command flush"
        wait_until(lambda: "FLUSHALL" in shell.run(find), 60, "the FLUSHALL is archived")
        preview = shell.run(suggested(shell.run(find)))
        expect_equal(counts(preview), {"to restore, missing now": count}, "the preview")
        written: dict[bytes, bytes] = {}
        began_s = time.monotonic()
        with shell.start(suggested(preview)) as undo, cluster.client() as client:
            while undo.poll() is None:
                key = b"user:%d" % (len(written) * 7919 % (count // 2))
                written[key] = b"new"
                client.put(key, b"new")
            output = undo.communicate()[0]
        print("# the undo took %.1f s" % (time.monotonic() - began_s))
        print("".join("# " + line for line in output.splitlines(True)))
        expect_equal(undo.returncode, 0, "the exit status")
        expect_equal(sum(counts(output).values()), count, "the keys that were counted")
        written.update(writers.stop())
    old = {b"user:%d" % number: b"old %d" % number for number in range(count)}
    check_all_there(cluster, old | written)
