"""The registration of workloads and checks, and the notes that connect them."""

import asyncio
from contextlib import contextmanager, suppress
from itertools import count
from random import Random

from etcd_pinwheel import NoSpace, WaitTimedOut

from ..ledger import RECIPE_KEYS
from ..recipes import EXPECTED, RECIPES
from ..record import Note, Violation

TTL_SECONDS = 4
"""Short enough for most faults to outlast two TTLs."""
POLL_SECONDS = 0.25
_LULL_SECONDS = 8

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


def checks(rule, *workloads):
    """Register a function that gets the record and each note, and returns any problem as text."""

    def register(function):
        def check(record):
            for note in (note for each in workloads for note in record.notes(each.__name__)):
                if problem := function(record, note):
                    yield Violation(rule, note.app, note.end, problem)

        CHECKS.append(check)
        return function

    return register


def states(record, note, prefix):
    """Return the states of a prefix in the recipes' namespace, in a note's epoch."""
    return record.ledger.states(note.start, prefix, RECIPE_KEYS)
