"""A sample of failure_table.py with every source, phase and event. test/accept has all rows."""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../etcd")]

from failure_table import register
from tap import run

register([
    ("psync", "fenced", "restart"), ("psync", "rolled_back", "killed_leader"),
    ("scan", "copying", "broken_link"), ("scan", "cut_over", "failover"),
    ("redis_cluster", "following", "empty_restart"), ("redis_cluster", "fenced", "killed_command"),
    ("etcd", "copying", "killed_leader"), ("etcd", "cut_over", "killed_command"),
    ("kvapp", "following", "empty_restart"), ("kvapp", "fenced", "failover"),
])

if __name__ == "__main__":
    run()
