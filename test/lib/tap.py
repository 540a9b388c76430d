"""
A small runner of end-to-end cases that prints TAP.

    @case(timeout=20)
    def behaviour_in_words(env): ...

    run()   # at the end of the file

`env` makes clusters (env.cluster(...)) and runs the client; whatever it started is stopped after
the case, and a sanitizer's report or a crash of any of it fails the case. A failure shows the
traceback and the end of each server's log. Case names can be given as words to run only those.
`./dev test` runs each case in a process of its own, so no case may depend on an earlier one.
"""

import argparse
import collections
import json
import os
import random
import signal
import sys
import time
import traceback

import cluster

Case = collections.namedtuple("Case", "name function timeout only alone")
CASES = []
# A case is ended when it takes so many times as long as it should: a machine may be slow and busy.
PATIENCE = 4
# Clusters get small log segments in cases with at most this timeout. Longer cases write more, and
# test the default size.
SHORT_S = 60
M_TRIM_THRESHOLD, M_MMAP_THRESHOLD = -1, -3


class Skip(Exception):
    """Raised by a case that has no meaning here; the reason is printed."""


class CaseTimeout(BaseException):
    """Not an Exception, so that no case can swallow it."""


def case(timeout=30, only=None, alone=False):
    """
    Registers a case. `only` names the one backend for which it has a meaning. With `alone`, no
    other test runs at the same time, which is for cases that measure latency or CPU time.
    """
    def register(function):
        CASES.append(Case(function.__name__, function, timeout, only, alone))
        return function
    return register


def release_of(env):
    """The binary for cases about memory, which a sanitizer keeps long after it is freed."""
    if env.release is None or not os.path.exists(env.release):
        raise Skip("no release build: a sanitizer has a heap of its own")
    return env.release


def expect(condition, sentence, *shown):
    if not condition:
        raise AssertionError(sentence + "".join(" %r" % (value,) for value in shown))


def expect_equal(found, wanted, what="value"):
    if found != wanted:
        raise AssertionError("%s: wanted %r, found %r" % (what, wanted, found))


def wait_until(condition, timeout, what):
    """Polls until the condition gives something true, and returns it."""
    deadline = time.monotonic() + timeout
    while True:
        result = condition()
        if result:
            return result
        if time.monotonic() > deadline:
            raise AssertionError("not within %.1f s: %s" % (timeout, what))
        time.sleep(0.02)


def on_alarm(_number, _frame):
    raise CaseTimeout()


def run_case(function, timeout, env):
    """None when it passed, else (kind, lines)."""
    signal.signal(signal.SIGALRM, on_alarm)
    signal.alarm(timeout * PATIENCE)
    failure = None
    try:
        try:
            function(env)
        finally:
            signal.alarm(0)
    except Skip as skip:
        failure = ("skip", [str(skip)])
    except CaseTimeout:
        failure = ("failed", ["ran longer than %d s" % (timeout * PATIENCE)] + where())
    except Exception:  # pylint: disable=broad-except
        failure = ("failed", where())
    except KeyboardInterrupt:
        env.clean_up()
        env.forget()
        raise
    complaints = env.clean_up()
    if complaints and (failure is None or failure[0] == "skip"):
        failure = ("failed", [])
    if failure is not None and failure[0] == "failed":
        failure[1].extend(complaints)
        failure[1].extend(env.log_tails())
    env.forget()
    return failure


def where():
    """The way to the exception that is handled now, a line for each call, then what it says."""
    kind, error, trace = sys.exc_info()
    lines = ["%s:%d: %s" % (os.path.basename(frame.filename), frame.lineno, frame.line)
             for frame in traceback.extract_tb(trace)[1:]]
    return lines[-6:] + ("%s: %s" % (kind.__name__, str(error)[:2000])).splitlines()


def processor_seconds():
    """What this program and every process that it waited for have used."""
    return sum(os.times()[:4])


def chosen_seed(given):
    """Returns the seed of the command line, that of $TEST_SEED, or a random one."""
    if given is None:
        given = os.environ.get("TEST_SEED")
    return int.from_bytes(os.urandom(4), "little") if given is None else int(given)


def parse_options():
    parser = argparse.ArgumentParser()
    parser.add_argument("--kvapp", required=True, help="the binary to test")
    parser.add_argument("--release", default=None, help="the release binary, for measurements")
    parser.add_argument("--io", default="portable", choices=["uring", "portable"])
    parser.add_argument("--network-threads", help="for the servers of clusters")
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--keep", action="store_true", help="leave the temporary directories")
    parser.add_argument("--list", action="store_true", help="print the cases as JSON")
    parser.add_argument("--case", help="run the case with exactly this name")
    parser.add_argument("cases", nargs="*")
    return parser.parse_args()


def reuse_large_buffers() -> None:
    """By default, glibc maps new pages for each large buffer, even for that of each recv()."""
    cluster.LIBC.mallopt(M_MMAP_THRESHOLD, 32 << 20)  # the maximum
    cluster.LIBC.mallopt(M_TRIM_THRESHOLD, 128 << 20)


def run():
    options = parse_options()
    if options.list:
        print(json.dumps([entry._replace(function=None)._asdict() for entry in CASES]))
        return
    sys.stdout.reconfigure(line_buffering=True)
    reuse_large_buffers()
    chosen = [entry for entry in CASES
              if entry.only in (None, options.io) and options.case in (None, entry.name)
              and (not options.cases or any(word in entry.name for word in options.cases))]
    if options.case and not chosen:
        sys.exit("there is no case %s for the backend %s" % (options.case, options.io))
    seed = chosen_seed(options.seed)
    print("1..%d" % len(chosen))
    print("# seed %d, backend %s" % (seed, options.io))
    if options.io == "uring" and not cluster.uring_is_allowed():
        for number, entry in enumerate(chosen, 1):
            print("ok %d - %s # SKIP io_uring is forbidden here" % (number, entry.name))
        return
    failed = False
    for number, (name, function, timeout, *_) in enumerate(chosen, 1):
        random.seed(seed)
        env = cluster.Environment(options, small_segments=timeout <= SHORT_S)
        started, used = time.monotonic(), processor_seconds()
        failure = run_case(function, timeout, env)
        took, used = time.monotonic() - started, processor_seconds() - used
        if failure is None:
            print("ok %d - %s" % (number, name))
        elif failure[0] == "skip":
            print("ok %d - %s # SKIP %s" % (number, name, failure[1][0]))
        else:
            failed = True
            print("not ok %d - %s" % (number, name))
            print("\n".join("# " + line for line in failure[1]))
        print("# %.1f s, of which a processor worked %.1f s" % (took, used))
    sys.exit(1 if failed else 0)
