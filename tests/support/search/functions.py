"""The functions that applications run as leaders, for both clients.

A function works for a while, may write with a fence, and then returns, raises or waits to be
stopped. Its cleanup may be slow. features/leaders.py checks the recorded runs.
"""

import asyncio
from contextlib import contextmanager
from dataclasses import dataclass, field
from math import inf
from typing import NamedTuple

from etcd_pinwheel import ClientClosed, put
from etcd_pinwheel.base import environment

from .blocking import unwrap
from .recipes import EXPECTED

_WORK_SECONDS = (0.1, 3)
CLEANUP_SECONDS = (0, 0, 0.05, 0.4, 1.5, 2.5, 5)
"""Some outlast the timeout of ``close()``, and one also the TTL."""
RETURNS, RAISES, STAYS = "returns", "raises", "stays"


class Failure(Exception):
    """The exception of a function."""


@dataclass
class Run:
    """One call of a function."""

    key: bytes
    """The leader's key, which ends with its lease ID."""
    start: float
    end: float = inf
    has_returned: bool = False
    was_stopping: bool = False
    """Whether it was a coroutine that returned between its loss and its cancellation. Nobody can
    tell whether it stopped early, for example because a lock of its own was lost too."""
    writes: list = field(default_factory=list)
    """The revisions of the fenced writes that succeeded."""

    @property
    def election(self):
        return self.key.rpartition(b"/")[0]

    @property
    def lease_id(self):
        return int(self.key.rpartition(b"/")[2], 16)


class _Script(NamedTuple):
    work_seconds: float
    is_fenced: bool
    ending: str
    cleanup_seconds: float


class Function:
    """A function that draws its behavior for each run. Pass ``work`` to the client."""

    def __init__(self, world, app, etcd, random, endings, *, hides_errors=True):
        """``hides_errors`` turns etcd's errors into Failure, to tell them from a recipe's own."""
        self._world, self._app, self._etcd, self._random = world, app, unwrap(etcd), random
        self._hidden = (ClientClosed, *EXPECTED) if hides_errors else ()
        self.endings = endings
        self.runs = []
        self.work = self._block if app.is_blocking else self._await

    async def _await(self, leadership):
        with self._running(leadership) as (run, script):
            try:
                await asyncio.sleep(script.work_seconds)
                if script.is_fenced:
                    _note_write(run, await self._write(leadership).commit())
                if script.ending == STAYS:
                    await asyncio.Event().wait()
            finally:
                await asyncio.sleep(self._cleanup_seconds(script))

    def _block(self, leadership):
        with self._running(leadership) as (run, script):
            try:
                leadership.lost.wait(script.work_seconds)
                if script.is_fenced:  # even after a loss, which is what a fence is for
                    _note_write(run, self._write(leadership).commit())
                if script.ending == STAYS:
                    leadership.lost.wait()
                else:
                    leadership.lost.check()
            finally:
                environment.current().sleep(self._cleanup_seconds(script))

    @contextmanager
    def _running(self, leadership):
        random, run = self._random, Run(leadership.key, self._world.now)
        self.runs.append(run)
        self._world.record.apps[self._app].runs.append(run)
        script = _Script(
            random.uniform(*_WORK_SECONDS),
            random.random() < 0.4,
            random.choice(self.endings),
            random.choice(CLEANUP_SECONDS),
        )
        try:
            yield run, script
            if script.ending == RAISES:
                raise Failure
            run.has_returned = True
            run.was_stopping = not self._app.is_blocking and leadership.lost.peek() is not None
        except self._hidden as error:
            raise Failure from error
        finally:
            run.end = self._world.now

    def _write(self, leadership):
        return self._etcd.txn().when(leadership.condition).then(put("led", self._app.name))

    def _cleanup_seconds(self, script):
        # A function that outlived the run would look like a leak
        return script.cleanup_seconds if self._world.now < self._world.record.recovered_at else 0


def _note_write(run, result):
    if result.succeeded:
        run.writes.append(result.revision)
