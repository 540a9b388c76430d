"""
The unit, raft, storage and wire tests, compiled for ARM64 and run by an emulator of that processor.
"""
# packages: qemu-user

import concurrent.futures
import json
import os
import platform
import re
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

from tap import Skip, case, expect, run

BUILD = os.path.join(ROOT, "build-static", "aarch64")
EMULATOR = "qemu-aarch64"
PATIENCE = 10  # how many times as long as on a processor of its own a test may take

# What qemu-user cannot do. It has no io_uring either, so all tests use the other backend.
PROGRAMS_LEFT_OUT = {
    "raft_exhaustive": "it would take hours",
    "io_resolver": "a process with threads that forks hangs in the emulator",
}
CASES_LEFT_OUT = {
    "a_process_without_memory_prints_a_message_and_aborts":
        "the emulator adds a line to the message",
    "libuv_is_chosen_with_a_reason_if_io_uring_is_forbidden":
        "no system call can be forbidden in the emulator",
    "a_server_that_is_freed_in_its_own_step_ends_the_process":
        "the emulator hangs when a process with threads aborts",
}


def tests_of(folder):
    """The C programs in the folder and below it, as Meson would run them."""
    shown = subprocess.run(["meson", "introspect", BUILD, "--tests"], check=True,
                           capture_output=True)
    return [test for test in json.loads(shown.stdout)
            if test["cmd"][0].startswith(os.path.join(BUILD, folder, ""))]


def run_test(test):
    """Gives the number of cases that passed, and a line for each that failed."""
    name = test["name"]
    if name in PROGRAMS_LEFT_OUT:
        return 0, []
    try:
        done = subprocess.run([EMULATOR] + test["cmd"], check=False, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd=BUILD,
                              env=dict(os.environ, **test["env"]),
                              timeout=test["timeout"] * PATIENCE)
    except subprocess.TimeoutExpired:
        return 0, ["%s takes too long" % name]
    text = done.stdout.decode("utf-8", "replace")
    passed = re.findall(r"^ok \d+ - ", text, re.M)
    failed = re.findall(r"^not ok \d+ - (\w+)", text, re.M)
    wrong = ["%s: %s" % (name, one) for one in failed if one not in CASES_LEFT_OUT]
    is_skipped = re.search(r"^1\.\.0|# SKIP", text, re.M) is not None
    if (not passed and not is_skipped) or (done.returncode != 0 and not failed):
        wrong.append("%s ends with %d: %s" % (name, done.returncode, text[-500:]))
    return len(passed), wrong


def run_folder(folder):
    if platform.machine() == "aarch64":
        raise Skip("this is such a processor, and ./dev test runs the same")
    tests = tests_of(folder)
    expect(tests, "the directory has no tests", folder)
    programs = sorted({os.path.relpath(test["cmd"][0], BUILD) for test in tests})
    built = subprocess.run(["ninja", "-C", BUILD] + programs, check=False, stdout=subprocess.PIPE)
    expect(built.returncode == 0, "the build fails", built.stdout[-2000:])
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(run_test, tests))
    print("# %d cases of %d programs passed" % (sum(count for count, _ in results), len(tests)))
    wrong = [line for _, lines in results for line in lines]
    expect(not wrong, "\n".join(wrong))


@case(timeout=3600)
def unit_tests_pass(env):
    del env
    for name in ("base", "io", "store", "config", "cluster", "server", "client", "tools", "sim",
                 "types", "redis", "etcd", "shards", "search", "scripts", "console"):
        run_folder("test/" + name)


@case(timeout=1800)
def raft_tests_pass(env):
    del env
    run_folder("test/raft")


@case(timeout=1800)
def storage_tests_pass(env):
    del env
    run_folder("test/log")


@case(timeout=600)
def wire_tests_pass(env):
    del env
    run_folder("test/wire")


if __name__ == "__main__":
    if platform.machine() != "aarch64":
        subprocess.run([os.path.join(ROOT, "dev"), "static", "aarch64"], check=True,
                       stdout=sys.stderr)
        subprocess.run(["meson", "configure", BUILD, "-Dtests=true"], check=True)
        # Meson lists the tests only after it has regenerated the build files.
        subprocess.run(["ninja", "-C", BUILD, "build.ninja"], check=True, stdout=sys.stderr)
    for left_out in (PROGRAMS_LEFT_OUT, CASES_LEFT_OUT):
        for left, reason in left_out.items():
            print("# left out: %s: %s" % (left, reason))
    run()
