"""Finds the fewest requests that show a difference, so that a person can read them."""

import time

from steps import Step

SHRINK_S = 30.0


def shortened(items, is_enough, deadline):
    """Leaves out as many items as possible: halves first, single ones in the end."""
    size = max(1, len(items) // 2)
    while True:
        before = len(items)
        for start in reversed(range(0, len(items), size)):
            if time.monotonic() > deadline:
                return items
            fewer = items[:start] + items[start + size:]
            if is_enough(fewer):
                items = fewer
        if size == 1 and len(items) == before:
            return items
        size = max(1, size // 2)


def joined(requests):
    """Returns steps made of pairs: a step, and one of its parts."""
    steps = []
    for step, part in requests:
        if steps and steps[-1][0] is step:
            steps[-1][1].append(part)
        else:
            steps.append((step, [part]))
    return [step if step.scan is not None else Step(step.connection, parts)
            for step, parts in steps]


def shrink(comparison, steps, difference):
    """Returns fewer steps with the same difference, after at most SHRINK_S."""
    deadline = time.monotonic() + SHRINK_S

    def is_enough(candidate):
        found = comparison.fails(candidate)
        return found is not None and found.what == difference.what

    length = 1
    while time.monotonic() < deadline and length < len(steps):
        if is_enough(steps[-length:]):
            steps = steps[-length:]
            break
        length *= 2
    steps = shortened(steps, is_enough, deadline)
    requests = [(step, part) for step in steps for part in step.parts or [None]]
    return joined(shortened(requests, lambda some: is_enough(joined(some)), deadline))
