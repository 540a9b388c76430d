"""
What scripts, service files, monitoring and clients wrote for the released versions goes on working:
options, variables and configuration files (options.txt); what the client and the HTTP port answer,
metrics, the numbers of the protocol and the table of Redis's commands (record.json).
"""

import os
import pathlib

import released  # puts test/lib into the path
import surface

from cluster import Environment
from tap import case, expect, expect_equal, run


def without_sanitizers(env):
    """
    Each of the hundred programs that are started here takes a sanitizer half a second. The release
    build says the same, if it is there.
    """
    if env.release is not None and os.path.exists(env.release):
        env.binary = env.release


def check_accepted(env, subcommand, words, variables):
    """An option that is refused would be named before the help."""
    done = env.run(subcommand, *words, "--help", environment=variables)
    expect_equal(done.returncode, 0, "exit status of %s %s with %s: %s" % (
        subcommand, " ".join(words), variables, done.stderr.decode()))
    for name in variables:
        expect("$" + name in done.stdout.decode(), "%s no longer looks at %s" % (subcommand, name))


@case(timeout=60)
def options_and_variables_are_accepted_with_their_values(env):
    without_sanitizers(env)
    for subcommand, known in surface.options().items():
        for turn in range(max((len(values) for _, _, values, _ in known), default=1) or 1):
            words, variables = [], {}
            for option, letter, values, variable in known:
                value = values[turn % len(values)] if values else None
                words += [letter or option] if value is None else [option, value]
                if variable is not None:
                    variables[variable] = value or "1"
            check_accepted(env, subcommand, words, {})
            check_accepted(env, subcommand, [], variables)


@case()
def a_configuration_file_is_accepted_with_every_option(env):
    without_sanitizers(env)
    done = env.run("config", "check", surface.CONFIGURATION)
    expect_equal(done.returncode, 0, "exit status of config check: %r" % done.stderr)


@case(timeout=60)
def commands_answer_as_they_did(env):
    without_sanitizers(env)
    protocol = "".join(pathlib.Path(released.ROOT, page).read_text(encoding="utf-8")
                       for page in surface.PROTOCOL)
    found = surface.use_all(env, protocol)
    wanted = surface.record()
    found["protocol"] = {name: surface.as_released(table, wanted["protocol"].get(name, {}))
                         for name, table in found["protocol"].items()}
    surface.check_holds(found, wanted, "this version")


@case()
def new_fields_may_only_take_reserved_bytes(_: Environment) -> None:
    old = {"0 reserved": "zero × 3", "1 rest": "bytes"}
    fitting = {"0 new": "u8", "1 reserved": "zero × 2", "2 rest": "bytes"}
    expect_equal(surface.as_released(fitting, old), old)
    for changed in {"0 new": "u16"}, {"1 reserved": "zero × 1"}, {"2 rest": "sized"}:
        expect(surface.as_released(fitting | changed, old) != old, "a break is hidden", changed)


run()
