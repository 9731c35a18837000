"""A manual clock for sans-I/O objects, and helpers to step through the simulation's event loop."""

import math
from dataclasses import dataclass
from threading import get_ident

from etcd_pinwheel.base import environment
from etcd_pinwheel.server_stub.simulation.loop import VirtualLoop

_open_loops = []


@dataclass
class ManualClock:
    """A clock that advances only when the test changes ``now``."""

    now: float = 1000.0

    def __call__(self):
        return self.now


def time_from(clock):
    """Return a context manager in which the package reads ``clock`` on this thread."""
    machine = environment.Environment()
    machine.monotonic = machine.wall_time = clock
    return environment.simulated(lambda: machine)


class _SteppedLoop(VirtualLoop):
    """A loop whose time also applies between runs, when the test inspects the client."""

    def run_for(self, seconds, until=None):
        try:
            super().run_for(seconds, until)
            self.failed_tasks.clear()  # lets asyncio report them
        finally:
            environment.simulations[get_ident()] = self.current_process

    def default_exception_handler(self, context):
        """Fail for an exception that was never retrieved, too."""
        self.fail(context.get("exception") or AssertionError(context["message"]))


def fresh_loop(seed=0):
    """Replace the previous loop. The thread stays in virtual time until ``close_loop``."""
    close_loop()
    _open_loops.append(loop := _SteppedLoop(seed))
    loop.run_for(0)
    return loop


def close_loop():
    """Cancel the tasks that remain on the latest ``fresh_loop``, and return to real time."""
    if not _open_loops:
        return
    loop = _open_loops.pop()
    try:
        while loop.tasks:
            for task in list(loop.tasks):
                task.cancel()
            loop.run_for(0)
    finally:
        loop.close()
        del environment.simulations[get_ident()]


def run_next_timer(loop, max_seconds=math.inf):
    """Advance to the next timer. Return False if none is due within ``max_seconds``."""
    timers = loop.timers()
    if not timers or timers[0].when() - loop.now > max_seconds:
        return False
    loop.run_for(max(timers[0].when() - loop.now, 0))
    return True
