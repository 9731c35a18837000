"""The registration of workloads and checks, and the notes that connect them."""

import asyncio
from contextlib import contextmanager, suppress
from heapq import merge
from itertools import count
from random import Random

from etcd_pinwheel import NoSpace, WaitTimedOut

from ..ledger import RECIPE_KEYS
from ..limits import RECOVERY_SECONDS
from ..recipes import EXPECTED, RECIPES
from ..record import Note, Violation

TTL_SECONDS = 4
"""Short enough for most faults to outlast two TTLs."""
POLL_SECONDS = 0.25
_LULL_SECONDS = 8
_MEETING_SECONDS, _BURST_SECONDS = 7, 3

FEATURES = {}
"""The number of applications that a plan gives each workload to."""
CHECKS = []


class Round:
    """One run of a workload."""

    def __init__(self, world, app, feature, number, etcd):
        self.world, self.app, self.start = world, app, world.now
        self.id = f"{app.name}-{number}"
        self.random = Random(f"{world.plan.seed} {feature} {self.id}")
        self.root = world.scope(app, etcd)
        """The application's client, outside of the recipes' namespace."""
        self._notes = world.record.apps[app].notes[feature]

    def note(self, subject=None, end=None):
        end = self.world.now if end is None else end
        self._notes.append(Note(self.app, self.start, end, subject))

    async def meet(self, early=0):
        """Wait until ``early`` seconds before all applications start bursts. Return their number.

        A burst takes milliseconds, so some start just before a fault, which then hits them midway.
        """
        world, random = self.world, Random(f"{self.world.plan.seed} meetings")
        scale = 1 + 200 * world.plan.peer_latency_seconds
        aimed = [
            world.started_at + fault.start_seconds - scale * 10 ** random.uniform(-2.7, -1.5)
            for fault in world.plan.faults
        ]
        regular = (world.started_at + 1 + _MEETING_SECONDS * number for number in count())
        regular = (t for t in regular if not any(0 < each - t < _BURST_SECONDS for each in aimed))
        moments = enumerate(merge(sorted(aimed), regular))
        number, moment = next(each for each in moments if each[1] - early > world.now + 0.001)
        await asyncio.sleep(moment - early - world.now)
        return number

    async def burst(self, functions, *, after=0, share=0.25):
        """Run coroutine functions concurrently, and cancel a share of them after 1 ms to 3 s."""

        async def run(function):
            with suppress(*EXPECTED, WaitTimedOut):
                await function()

        async def cancel(task, seconds):
            await asyncio.wait([task], timeout=seconds)
            task.cancel()

        await asyncio.sleep(after)
        async with asyncio.TaskGroup() as group:
            for function in functions:
                task = group.create_task(run(function))
                if self.random.random() < share:
                    group.create_task(cancel(task, 10 ** self.random.uniform(-3, 0.5)))

    @contextmanager
    def waiting_out_alarms(self, name):
        """Surround a recipe that must not raise NoSpace."""
        try:
            yield
        except NoSpace:
            self.world.record.apps[self.app].alarm_errors.append((self.world.now, name))
            raise


def feature(apps=2, pause_seconds=3.0):
    """Register a workload, which is repeated until the end of the recovery."""

    def register(function):
        async def repeat(world, app, etcd):
            for number in count():
                this = Round(world, app, function.__name__, number, etcd)
                with suppress(*EXPECTED, WaitTimedOut):
                    await function(this.root.namespace(RECIPE_KEYS), this)
                seconds = _LULL_SECONDS if world.is_lull else pause_seconds
                seconds *= this.random.uniform(0.5, 1.5)
                if world.now < (recovered_at := world.record.recovered_at):
                    seconds = min(seconds, recovered_at - world.now)  # a last chance to succeed
                await asyncio.sleep(seconds)
                if world.now > world.record.finished_at:
                    return

        RECIPES[function.__name__], FEATURES[function.__name__] = repeat, apps
        return function

    return register


def checks(rule, *workloads, only=object):
    """Register a function that gets the record and each note, and returns any problem as text.

    It gets only the notes whose subject has the type ``only``.
    """

    def register(function):
        def check(record):
            for note in (note for each in workloads for note in record.notes(each.__name__)):
                if isinstance(note.subject, only) and (problem := function(record, note)):
                    yield Violation(rule, note.app, note.end, problem)

        CHECKS.append(check)
        return function

    return register


def was_calm_for_all(record, start, end):
    """Return whether no fault can have delayed any application in an interval."""
    # The historical policies may still be backing off from an earlier fault
    start -= 0 if record.plan.policy == "health_aware" else RECOVERY_SECONDS
    return all(record.was_calm(app, start, end) for app in record.plan.apps)


def states(record, note, prefix):
    """Return the states of a prefix in the recipes' namespace, in a note's epoch."""
    return record.ledger.states(note.start, prefix, RECIPE_KEYS)
