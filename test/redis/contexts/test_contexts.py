"""
Every row of the command table gives the same reply and has the same effect in every context: in
each way of ways.py, over RESP2 and RESP3, at the leader and at a follower. The reference is the
result of sending the request alone to the leader. rows.py lists the exceptions.
"""

import collections
import itertools
import os
import random
import re
import sys
from collections.abc import Iterator
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
import rows
from cluster import Environment
from scenes import CONTEXTS, Context, Data, Stage, Step
from table_requests import Row, Table
from tap import case, expect, release_of, run
from ways import ALONE, MULTI, SLACK, WAYS, agrees, kind_of, through_lua

Problems = Iterator[tuple[str, str]]  # the name of a row, and what is wrong

DRAWS_MAX = 500  # for a row that does not succeed
DRAWS_FOR_RESULT = 12  # for a row that succeeds only with empty results
DRAWS_FOR_VARIETY = 6  # for a read that always has a result, since reads are cheap
OPTIONAL = re.compile(r"\[[^][]*\](\.\.\.)?")
INDEXES_AND_ALIASES = {b"i", b"j", b"a", b"b"}
REFUSAL = re.compile(rb"(not|n't) allow")


def is_error(reply: Any) -> bool:
    return isinstance(reply, resp.Error)


def may_write(row: Row) -> bool:
    return "write" in row.flags or (row.group == "scripting" and "keys" in row.flags)


def may_succeed(row: Row) -> bool:
    return not row.flags & {"refused", "container"} and row.name not in rows.NEVER_SUCCEED


def scene_name(row: Row) -> str:
    """Rows that affect others have a scene of their own."""
    is_global = may_write(row) and "keys" not in row.flags and row.group != "search"
    has_prelude = row.name in {"ft.cursor", "ft.hybrid"}
    if is_global or has_prelude or row.name in {*rows.CHANGE_CONNECTION, *rows.EXPENSIVE}:
        return row.name
    if "store" not in row.flags:
        return "scripts" if may_write(row) else "server"
    if not may_write(row):
        return "reads"
    return "definitions" if row.group == "search" else "writes"


# ---- choosing the requests ----

def draw_step(table: Table, row: Row, number: int) -> Step:
    """Options often conflict, so some steps have none."""
    prefix = b"%d:" % number
    if row.name in rows.EXAMPLES:
        *prelude, request = rows.requests(rows.EXAMPLES[row.name])
        return Step(row, prefix, request, tuple(prelude))
    syntax = row.syntax
    if table.random.random() < 0.3:
        while OPTIONAL.search(syntax):
            syntax = OPTIONAL.sub("", syntax)
    name, *words = table.draw(row.name, " ".join(syntax.split()))
    own = INDEXES_AND_ALIASES if row.group == "search" else rows.KEY_NAMES
    return Step(row, prefix, [name, *(prefix + word if word in own else word for word in words)])


def draws_for(row: Row, outcomes: set[str]) -> int:
    """How often to try a row whose steps have had these outcomes so far."""
    if "result" in outcomes:
        return DRAWS_FOR_VARIETY if len(outcomes) == 1 and scene_name(row) == "reads" else 0
    return DRAWS_FOR_RESULT if "empty" in outcomes else DRAWS_MAX


def draw_scene(stage: Stage, table: Table, members: list[Row]) -> list[Step]:
    """Tries steps until each row has one with a result. A row in a shared scene also keeps a step
    with an empty result or an error."""
    found: dict[str, dict[str, Step]] = {row.name: {} for row in members}
    numbers = itertools.count()
    for draws in itertools.count(1):
        # The last few rows of a shared scene get many tries at once, which saves round trips.
        copies = min(draws, 10) if len(found) > 1 and draws > DRAWS_FOR_VARIETY else 1
        scene = [draw_step(table, row, next(numbers)) for row in members * copies]
        stage.reset(scene)
        # In a transaction, a blocking command returns null instead of waiting.
        way = MULTI if len(found) > 1 and "store" in members[0].flags else ALONE
        for step, reply in zip(scene, stage.play(scene, Context(way, 2, "leader"))):
            if reply is not None or "blocking" not in step.row.flags:
                outcome = "error" if is_error(reply) else "result" if reply else "empty"
                found[step.row.name].setdefault(outcome, step)
        stage.clean_up(scene)
        members = [row for row in members
                   if row.syntax and row.name not in rows.EXAMPLES and may_succeed(row)
                   and draws < draws_for(row, set(found[row.name]))]
        if not members:
            break
    kept = 1 if len(found) == 1 else 2
    return [step for steps in found.values()
            for step in [steps[outcome] for outcome in ("result", "empty", "error")
                         if outcome in steps][:kept]]


# ---- comparing the results ----

def reply_agrees(step: Step, context: Context, found: Any, wanted: Any) -> bool:
    row, way = step.row, context.way
    if way == MULTI and row.name in rows.NOT_QUEUED:
        return bool(found != b"QUEUED")
    if rows.CURSOR_OPTION in step.request and isinstance(found, list) and not is_error(wanted):
        found, wanted = found[:-1], wanted[:-1]
    if way.version != 0:
        if is_error(wanted) and b"wrong number of arguments for" in wanted:
            return is_error(found)  # As in Redis, scripts have their own text for this.
        wanted = through_lua(wanted, context.protocol, way.version)
    if row.flags & {"random", "shows_revision"} or row.name in rows.VARYING:
        return kind_of(found) is kind_of(wanted)
    return agrees(found, wanted, SLACK if row.name in rows.TIMED else 0)


def compare_data(scene: list[Step], context: Context, found: Data, wanted: Data) -> Problems:
    """Names the step whose key differs, or else the first step."""
    steps = {step.prefix: step for step in scene}
    for one, other in itertools.zip_longest(found, wanted, fillvalue=([b""], None)):
        name, *words = min(one[0], other[0], key=lambda request: request[1:2])
        step = steps.get(b"".join(words).partition(b":")[0] + b":", scene[0])
        slack = SLACK if name.decode().lower() in rows.TIMED else 0
        if "random" not in step.row.flags and not agrees(one, other, slack):
            yield step.row.name, (f"{context}: after {step.request!r:.300}, the data has "
                                  f"{one!r:.400} instead of {other!r:.400}")
            return


def check_scene(stage: Stage, scene: list[Step], succeeded: set[str]) -> Problems:
    """Plays steps that are allowed in the same contexts."""
    writes = may_write(scene[0].row)
    references: dict[int, list[Any]] = {}
    effect: Data = []
    contexts = CONTEXTS[:2] + CONTEXTS[5::3] if scene[0].row.name in rows.EXPENSIVE else CONTEXTS
    for context in (one for one in contexts if not scene[0].is_forbidden(one.way)):
        if writes or not references:
            stage.reset(scene)
        replies = stage.play(scene, context)
        references.setdefault(context.protocol, replies)
        for step, found, wanted in zip(scene, replies,
                                       references[context.way.version or context.protocol]):
            if not is_error(wanted):
                succeeded.add(step.row.name)
            if not reply_agrees(step, context, found, wanted):
                yield step.row.name, (f"{context}: {step.request!r:.300} gives {found!r:.300} "
                                      f"instead of {wanted!r:.300}")
        if writes:
            data = stage.read_data()
            effect = effect or data
            yield from compare_data(scene, context, data, effect)
            stage.clean_up(scene)


def check_refusals(stage: Stage, steps: list[Step]) -> Problems:
    """A context refuses the steps that it forbids, and they change nothing."""
    stage.reset([step for step in steps if {"keys", "write"} <= step.row.flags])
    before = stage.read_data()
    for context in CONTEXTS:
        scene = [step for step in steps if step.is_forbidden(context.way)]
        for step, reply in zip(scene, stage.play(scene, context) if scene else []):
            if not is_error(reply) or (may_succeed(step.row) and not REFUSAL.search(reply)):
                yield step.row.name, f"{context}: {step.request!r:.300} gives {reply!r:.300}"
    yield from compare_data(steps, CONTEXTS[-1], stage.read_data(), before)


def check_table(stage: Stage, table: Table) -> Problems:
    members = collections.defaultdict(list)
    for row in table.rows.values():
        members[scene_name(row)].append(row)
    succeeded: set[str] = set()
    restricted = []
    for group in members.values():
        scenes = collections.defaultdict(list)
        for step in draw_scene(stage, table, group):
            scenes[tuple(way for way in WAYS if step.is_forbidden(way))].append(step)
        for forbidden, scene in scenes.items():
            yield from check_scene(stage, scene, succeeded)
            restricted += scene if forbidden else []
    yield from check_refusals(stage, restricted)
    for row in table.rows.values():
        if may_succeed(row) and row.name not in succeeded:
            yield row.name, ("it never succeeds: add a rule to src/sim/generated/arguments.c, or "
                             "an example to rows.py")


@case(timeout=60)
def every_command_agrees_in_every_context(env: Environment) -> None:
    stage = Stage(env)
    problems: dict[str, str] = {}
    build = os.path.dirname(env.binary)
    if not os.path.exists(os.path.join(build, "build.ninja")):  # a released binary
        build = os.path.dirname(release_of(env))
    with Table(build, random.getrandbits(64)) as table:
        table.is_tame, table.now_ms, table.dump = True, rows.NOW_MS, stage.values[b"list0"][1]
        for name, problem in check_table(stage, table):
            if problems.setdefault(name, problem) is problem:
                print(f"# {name}: {problem}")
    expect(not problems, "see above for", *problems)
    stage.cluster.wait_equal()


if __name__ == "__main__":
    run()
