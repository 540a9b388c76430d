"""Undoing a FLUSHALL at full size."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import Environment
from tap import case, run
from undoing import check_flushall


@case(timeout=600)
def three_commands_bring_back_a_million_keys_while_clients_write(env: Environment) -> None:
    check_flushall(env, 1000000, rate=1000)


run()
