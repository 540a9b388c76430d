"""
Records what the newest release promises, when its commit has been added to released.py.

    record.py BUILD     a build directory of today, with the program test/compat/replay

It ends with an error if writes.txt, options.txt or kvapp.conf lack something that the release has.
Add that, and run it again.
"""

import argparse
import sys

import released  # puts test/lib into the path
import make_samples
import surface

from cluster import Environment


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build, release = sys.argv[1], released.RELEASES[-1]
    env = Environment(argparse.Namespace(kvapp=released.build(release), release=None,
                                         io="portable", keep=False))
    try:
        surface.write_record(env, release)
        make_samples.write_samples(env, build, release)
    finally:
        complaints = env.clean_up()
        env.forget()
    if complaints:
        sys.exit("\n".join(complaints))


if __name__ == "__main__":
    main()
