"""
Draws a round from its seed. Each application and each action has a random generator of its own, so
adding or omitting one does not change what a seed draws for the others.
"""

import random
from typing import NamedTuple

from actions import ACTIONS, DURATIONS_S, ROLES, Action
from applications import APPLICATIONS, Application, Counters
from timeline import Setup

STEPS = 3
SHARDS = (0,) * 8 + (2, 3)
PLAIN = "plain"
STANDBY = "standby"
STANDBY_SHARDS = (None, None, None, 0, 2, 3)
DELAYS_S = (0, 0, 0.2, 0.5, 2)
NOT_WITH_SHARDS = dict.fromkeys(("report_in_transaction", "searches_in_transactions"),
                                "shards refuse a search in a transaction")
ONLY_WITH_SHARDS = {"move": "a cluster without shards replaces its members instead",
                    PLAIN: "all clients are plain without shards",
                    STANDBY: "the tests of migrations cover a standby site without shards",
                    **dict.fromkeys(("split", "split_onto_known"),
                                    "the applications use hash tags only with shards")}


class Event(NamedTuple):
    action: Action
    delay_s: float  # from the start of its step
    role: str
    duration_s: int


class Plan(NamedTuple):
    seed: int
    setup: Setup
    options: list[str]  # for `kvapp init`
    fill: float  # the initial data, relative to the capacity
    applications: list[type[Application]]
    steps: list[list[Event]]  # The events of a step overlap. Steps follow each other.
    disasters: list[Event]  # They follow the recovery, one at a time.
    standby: int | None = None  # the number of shards of a standby site; 0: it has no shards

    def all_steps(self) -> list[list[Event]]:
        return self.steps + [[event] for event in self.disasters]

    def names(self) -> list[str]:
        return list(dict.fromkeys([application.name for application in self.applications]
                                  + [event.action.name for step in self.all_steps()
                                     for event in step]
                                  + [PLAIN] * self.setup.has_plain_clients
                                  + [STANDBY] * (self.standby is not None)))

    def __str__(self) -> str:
        steps = "; ".join(" + ".join(event.action.name for event in step)
                          for step in self.all_steps())
        return (f"seed {self.seed}: {self.setup}, filled to {self.fill:.0%}; "
                f"{', '.join(application.name for application in self.applications)}; {steps}"
                + f"; a standby site with {self.standby} shards" * (self.standby is not None))


def chance_of(seed: int, *names: object) -> random.Random:
    return random.Random(repr((seed, *names)))


def draw_events(seed: int, action: Action) -> dict[int, Event]:
    """The action's events by step: none, one or two."""
    chance = chance_of(seed, action.name)
    if chance.random() >= action.probability:
        return {}
    return {step: Event(action, chance.choice(DELAYS_S), chance.choice(ROLES),
                        chance.choice(DURATIONS_S))
            for step in chance.sample(range(STEPS), chance.choice((1, 1, 2)))}


def is_possible(name: str, setup: Setup) -> bool:
    return name not in (NOT_WITH_SHARDS if setup.shards else ONLY_WITH_SHARDS)


def draw(seed: int, memory_mib: int | None = None, mode: str | None = None,
         only: list[str] | None = None, shards: int | None = None) -> Plan:
    """The other arguments override what the seed draws, or omit parts of it."""
    chance = chance_of(seed)
    drawn_mib, drawn_mode = chance.choice((128, 128, 128, 192)), chance.choice(("store", "cache"))
    setup = Setup(memory_mib or drawn_mib, (mode or drawn_mode) == "cache", chance.random() < 0.4,
                  chance_of(seed, "shards").choice(SHARDS) if shards is None else shards)
    if is_possible(PLAIN, setup) and (only is None or PLAIN in only):
        setup = setup._replace(has_plain_clients=chance_of(seed, PLAIN).random() < 0.5)
    policy = chance.choice(("allkeys-lru", "allkeys-lfu"))
    options = ["--io", chance.choice(("auto", "portable")),
               "--segment-size", chance.choice(("4M", "4M", "16M")),
               "--maxmemory-policy", policy if setup.is_cache else "noeviction"]
    applications = [one for one in APPLICATIONS
                    if chance_of(seed, one.name).random() < one.probability
                    and (only is None or one.name in only or one is Counters)
                    and is_possible(one.name, setup)]
    events = [draw_events(seed, action) for action in ACTIONS
              if action.application in (None, *applications)
              and (only is None or action.name in only) and is_possible(action.name, setup)]
    disasters = [one[min(one)] for one in events if one and one[min(one)].action.is_disaster]
    events = [one for one in events if one and not one[min(one)].action.is_disaster]
    steps = [sorted((one[step] for one in events if step in one), key=lambda event: event.delay_s)
             for step in range(STEPS)]
    fill = chance.choice((0.4, 0.6, 1.1, 1.1))
    # A full server has no memory for a full sync.
    may_follow = is_possible(STANDBY, setup) and fill < 1 and (only is None or STANDBY in only)
    return Plan(seed, setup, options, fill, applications, [step for step in steps if step],
                disasters, chance_of(seed, STANDBY).choice(STANDBY_SHARDS) if may_follow else None)
