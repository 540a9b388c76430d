"""Every kind of source meets every event in every phase: test/tools/migrate/failure_table.py."""
# packages: redis-tools etcd-server

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path)
                for path in ("../lib", "../etcd", "../tools/migrate")]

from failure_table import ROWS, register
from tap import run

register(ROWS)

if __name__ == "__main__":
    run()
