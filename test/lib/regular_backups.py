"""`kvapp client backup --every` in the background."""

import os
import re
import signal
import subprocess
import tempfile
import time

from cluster import REPORTS, die_with_parent, environment_of
from tap import expect, expect_equal, wait_until


def write_file(path, text):
    """Replaces the file in one step, as Kubernetes does with a secret."""
    with open(path + ".new", "w", encoding="utf-8", newline="") as file:
        file.write(text)
    os.replace(path + ".new", path)
    return path


def next_names(index: int) -> list[str]:
    """Returns the names that a backup after one with this index may choose in the next seconds."""
    now = int(time.time())
    return ["kvapp-%s-%d.backup" % (time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(second)), later)
            for second in range(now, now + 20) for later in range(index + 1, index + 5)]


class RegularBackups:
    """As a context, it must end by SIGTERM and without a sanitizer's report."""

    def __init__(self, env, cluster, *words, variables=None):
        self.command = [env.binary, "client", "--cluster", cluster.text, "backup", *words]
        self.variables = variables or {}
        file, self.path = tempfile.mkstemp(dir=env.folder)
        os.close(file)
        self.process = None

    def start(self):
        with open(self.path, "ab") as output:
            self.process = subprocess.Popen(
                self.command, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                env=environment_of(**self.variables), preexec_fn=die_with_parent)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, error, *_):
        if error is not None:
            print("".join("# " + line for line in self.output().splitlines(True)[-10:]))
            self.kill()
        elif self.process.returncode is None:
            self.process.terminate()
            expect_equal(self.process.wait(30), -signal.SIGTERM, "how it ends")
            expect(not REPORTS.search(self.output()), "no report", self.output())

    def output(self):
        with open(self.path, encoding="utf-8") as file:
            return file.read()

    def count(self):
        """Of the backups that it has stored."""
        return len(re.findall(r"\.backup: OK", self.output()))

    def wait_for_more(self, count=1):
        wanted = self.count() + count
        wait_until(lambda: self.count() >= wanted, 40, "backup number %d" % wanted)

    def wait_for_text(self, text):
        wait_until(lambda: text in self.output(), 40, "it says %r" % text)
