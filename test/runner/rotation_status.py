"""Shows the steps of the rotation that are stale, failed or skipped, in the order they will run."""

import argparse
import collections
import sys

import rotation_record
import rotation_steps
from rotation_record import NEVER, Entry

STATES = ("ok", "stale", "failed", "skipped")


def describe(state: str, entry: Entry) -> str:
    passed = ("has never passed" if entry.passed_commit == NEVER
              else "passed at %s on %s" % (entry.passed_commit, entry.passed_time[:10]))
    return passed + (", %s at %s" % (state, entry.commit) if state == entry.result != "ok" else "")


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev status", description=__doc__,
                                     epilog="The exit status is 0 only if every step is ok.")
    parser.add_argument("--all", action="store_true", help="also show the steps that are ok")
    parser.add_argument("--fetch", action="store_true", help="first fetch the record from origin")
    options = parser.parse_args()
    if options.fetch:
        rotation_record.fetch()
    entries = rotation_record.load()
    counts: collections.Counter[str] = collections.Counter()
    for step in rotation_record.in_order(rotation_steps.steps(), entries):
        entry = entries.get(step.name, Entry())
        state = rotation_record.state(step, entry)
        counts[state] += 1
        if options.all or state != "ok":
            print("%-26s %-8s %s" % (step.name, state, describe(state, entry)))
    if not entries:
        print("this clone has no results; `./dev status --fetch` fetches those of origin")
    print("%d steps: %s" % (counts.total(), ", ".join("%d %s" % (counts[state], state)
                                                      for state in STATES if counts[state])))
    return int(counts["ok"] != counts.total())


if __name__ == "__main__":
    sys.exit(main())
