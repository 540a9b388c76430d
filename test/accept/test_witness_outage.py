"""
A data member misses 20 GiB of writes to a store of ten times the witness's memory. Each case takes
about 15 minutes of CPU time; test/e2e/test_witness.py has small versions.

The cases run alone. Writes wait for the leader's snapshot whenever the witness's disk is full, and
fail if a leader that is short of CPU time needs half a minute for it.
"""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import Environment
from tap import case, run
from witness_outage import MEMORY_MIB, survive_outage

DATA_MIB = 10 * MEMORY_MIB
DISK_MIB = 2048
OPTIONS = ["--snapshot-rate", "1G"]


@case(timeout=900, alone=True)
def large_store_survives_a_long_outage(env: Environment) -> None:
    survive_outage(env, DATA_MIB, DISK_MIB, OPTIONS, kills=False)


@case(timeout=900, alone=True)
def large_store_survives_kills_during_each_transfer(env: Environment) -> None:
    survive_outage(env, DATA_MIB, DISK_MIB, OPTIONS, kills=True)


run()
