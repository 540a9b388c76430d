"""Tab completion in bash: what is offered after the words on the command line."""

import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from tap import case, expect, expect_equal, run

# Bash sets these variables before it calls the function. compopt is refused outside of that.
SCRIPT = """
source "$1"
compopt() { [ "$1" = +o ] || echo FILES; }
shift
COMP_WORDS=("$@")
COMP_CWORD=$(($# - 1))
_kvapp kvapp "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}"
printf '%s\\n' "${COMPREPLY[@]}"
"""


def offered(env, *words):
    script = os.path.join(os.path.dirname(env.binary), "src/tools/manual/kvapp")
    done = subprocess.run(["bash", "-c", SCRIPT, "bash", script, "kvapp"] + list(words),
                          capture_output=True, check=False, timeout=20)
    expect_equal(done.stderr, b"", "standard error")
    return done.stdout.decode().split()


@case()
def subcommands_commands_options_and_choices_are_offered(env):
    for words, wanted in (
            (("se",), ["server"]),
            (("client", "put"), ["put", "put-if"]),
            (("client", "hse"), ["hset", "hsetnx", "hsetex"]),
            (("--cluster", "a:1", "client", "member", "re"), ["remove", "replace"]),
            (("client", "shard", ""), ["list", "assemble", "check", "pins", "move", "split",
                                       "cancel"]),
            (("client", "put", "--tt"), ["--ttl"]),
            (("server", "--rea"), ["--reads"]),
            (("server", "--reads", "l"), ["leader", "linearizable", "lease"]),
            (("server", "--reads", "=", "s"), ["stale"]),
            (("config", ""), ["check"])):
        expect_equal(offered(env, *words), wanted, "offered after %r" % (words,))


@case()
def commands_of_other_types_are_offered_after_their_first_letter(env):
    expect("put" in offered(env, "client", ""), "own commands")
    expect("hset" not in offered(env, "client", ""), "too many")
    expect("hset" in offered(env, "client", "h"), "after a letter")


@case()
def files_are_offered_only_where_one_belongs(env):
    for words in (("inspect", ""), ("config", "check", ""), ("server", "--data-dir", ""),
                  ("client", "backup", "")):
        expect_equal(offered(env, *words), ["FILES"], "offered after %r" % (words,))
    for words in (("client", "get", ""), ("server", "--bind", "")):
        expect(not offered(env, *words), "nothing is offered after", words)


if __name__ == "__main__":
    run()
