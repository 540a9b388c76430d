"""Runs a program of test/accept/queues, and collects the job numbers that it prints."""

import collections
import os
import subprocess
import threading

from cluster import die_with_parent

QUEUES = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "accept",
                      "queues")


class Program:
    """One of queues/, and what it has printed so far."""

    def __init__(self, env, words, environment):
        self.numbers = {"added": [], "done": [], "returned": []}
        self.others = collections.deque(maxlen=20)  # Lines, for whoever looks into a failure.
        self.process = subprocess.Popen(
            words, cwd=QUEUES, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, env=environment, preexec_fn=die_with_parent)
        env.load.append(self)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            what, _, number = line.decode("utf-8", "replace").strip().partition(" ")
            if what in self.numbers and number.isdigit():
                self.numbers[what].append(int(number))
            else:
                self.others.append(line)

    def add(self, numbers):
        self.process.stdin.write(b"".join(b"%d\n" % number for number in numbers))
        self.process.stdin.flush()

    def stop_quietly(self):
        self.process.kill()
        self.process.wait()
