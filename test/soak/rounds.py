"""Runs one round: a new cluster, its initial data, the steps of the plan, and the recovery."""

import argparse
import contextlib
import itertools
import signal
import threading
from collections.abc import Callable
from typing import Any, NamedTuple

from actions import Context, Stage
from canaries import CANARIES, Health, LeaseHolder, Searcher
from cluster import Environment
from deployment import Deployment, RoundOver
from description import check_description
from machine import Member
from plan import Event, Plan, chance_of
from recovery import check_freed_memory, check_recovery
from standby import Standby
from timeline import Timeline

CALM_S = 2  # before each step, and after the last


class Result(NamedTuple):
    timeline: Timeline
    peaks: list[tuple[float, int]]  # each machine's peak and limit, in MiB
    logs: dict[int, str]


class Threads:
    """Threads whose exceptions end the round, and are raised again by `join`."""

    def __init__(self, site: Deployment) -> None:
        self.site = site
        self.threads: list[threading.Thread] = []
        self.errors: list[Exception] = []
        self.stopping = threading.Event()

    def start(self, function: Callable[[], None]) -> None:
        def run() -> None:
            try:
                function()
            except RoundOver:
                pass
            except Exception as error:  # pylint: disable=broad-except
                if not self.site.is_over.is_set():
                    self.errors.append(error)
                self.site.is_over.set()

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        self.threads.append(thread)

    def repeat(self, step: Callable[[], None], period_s: float,
               is_needed: Callable[[], bool] = lambda: True) -> None:
        def loop() -> None:
            while not self.stopping.wait(period_s) and is_needed():
                self.site.pause(0)
                step()

        self.start(loop)

    def join(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        if self.errors:
            raise self.errors.pop(0)


class Round:
    def __init__(self, plan: Plan, site: Deployment) -> None:
        self.plan, self.site, self.timeline = plan, site, site.timeline
        self.applications: dict[str, list[Any]] = {}  # by name, then by shard
        self.supervisor, self.load, self.actions = Threads(site), Threads(site), Threads(site)

    def run(self) -> None:
        site = self.site
        site.create(self.plan.options)
        site.add_user("app", "on")
        self.supervisor.repeat(site.supervise, 0.1)
        standby = None if self.plan.standby is None else Standby(site, self.plan.standby)
        if standby:
            self.load.repeat(standby.step, standby.period_s)
        self.start_applications()
        for member in site.members:
            self.watch(member)
        self.load.repeat(Health(site).step, Health.period_s)
        for number, step in enumerate(self.plan.steps):
            site.pause(CALM_S)
            for machine in site.active:
                machine.keep_old_state()
            shard = chance_of(self.plan.seed, "shard", number).choice(self.timeline.shard_numbers)
            stage = Stage(site, self.applications, self.watch)
            positions = stage.positions(shard)
            for event in step:
                self.begin(stage, number, event, positions[event.role], shard)
            self.actions.join()
            site.admit_newcomers()
            check_description(site)
        site.pause(CALM_S)
        self.load.join()
        if standby:
            standby.check()
        self.check_end()
        for event in self.plan.disasters:
            self.begin(Stage(site, self.applications, self.watch), 0, event, 0, 0)
            self.actions.join()
            check_recovery(site, "documents" in self.applications)
            check_description(site)

    def start_applications(self) -> None:
        plan = self.plan
        shards = self.timeline.shard_numbers
        for kind in plan.applications:
            chances = [chance_of(plan.seed, kind.name, "requests" + self.site.tag_of(shard))
                       for shard in (shards if kind.is_in_every_shard else [0])]
            self.applications[kind.name] = [kind(self.site, chance, shard)
                                            for shard, chance in enumerate(chances)]
        weights = sum(one.weight for one in plan.applications) or 1
        with self.timeline.span("loading", is_large_write=True):
            for one in itertools.chain(*self.applications.values()):
                one.load(round(plan.fill * plan.setup.capacity * one.weight / weights))
        for instances in self.applications.values():
            for one in instances:  # Together, they make as many requests as one without shards.
                self.load.repeat(one.step, one.period_s * len(instances))

    def watch(self, member: Member) -> None:
        """Starts the member's canaries, which stop when it is replaced or moved."""
        kinds = [*CANARIES, *[LeaseHolder] * (member.shard == 0),
                 *[Searcher] * ("documents" in self.applications)]
        for kind in kinds if member.has_data else []:
            self.load.repeat(kind(self.site, member).step, kind.period_s,
                             lambda: member in self.site.members)

    def begin(self, stage: Stage, number: int, event: Event, position: int, shard: int) -> None:
        def perform() -> None:
            self.site.pause(event.delay_s)
            name = event.action.name
            event.action.function(Context(stage, self.site, chance_of(self.plan.seed, name, number),
                                          name, position, shard, event.duration_s))

        self.actions.start(perform)

    def check_end(self) -> None:
        check_recovery(self.site, "documents" in self.applications)
        for application in itertools.chain(*self.applications.values()):
            application.client.increment()  # shows the effects of its last requests
        if not self.plan.setup.is_cache:
            for shard in self.timeline.shard_numbers:
                check_freed_memory(self.site, shard)

    def end(self) -> None:
        """Kills the servers first, so that no thread keeps waiting for one."""
        self.site.is_over.set()
        self.supervisor.join()
        end = self.timeline.now()
        for machine in self.site.machines:
            machine.send_to_all(signal.SIGKILL)
        self.actions.join()
        self.load.join()
        self.timeline.probes = [probe for probe in self.timeline.probes if probe.end <= end]


def run_round(plan: Plan, options: argparse.Namespace) -> Result:
    env = Environment(options)
    with contextlib.ExitStack() as stack:
        stack.callback(env.forget)
        site = Deployment(env, Timeline(plan.setup), stack, options.build)
        this_round = Round(plan, site)
        try:
            with contextlib.suppress(RoundOver):
                this_round.run()
        finally:
            this_round.end()
        return Result(site.timeline, [(one.peak_mib, one.largest_mib) for one in site.machines
                                      if one.process],
                      {one.id: one.log() for one in site.machines})
