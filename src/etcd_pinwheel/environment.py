"""The seam between this package and the machine: clocks, randomness, sockets, threads and fsync.

The asyncio client and the server reach these only through :func:`current` and their event loop. A
simulation replaces both for its own thread, so it patches nothing and affects no other thread.
Only the durations in spans and in the server's metrics stay real.
"""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import Context
from datetime import UTC, datetime
from random import Random, SystemRandom
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from concurrent.futures import Executor


class SimulationError(RuntimeError):
    """A simulation that cannot finish, or an operation that cannot be simulated."""


class Environment:
    """The real machine. A simulation has an instance of a subclass for each of its processes."""

    is_simulated = False
    random: Random = SystemRandom()
    """A shared generator that is unpredictable, and differs between forked processes."""
    address: str | None = None
    """The machine's IP address, if it is known to have only one."""

    def monotonic(self) -> float:
        """Return the seconds on the clock of asyncio's event loop."""
        return time.monotonic()

    def wall_time(self) -> float:
        """Return the seconds since the Unix epoch."""
        return time.time()

    def new_random(self) -> Random:
        """Create a fast generator, for jitter and for choices."""
        return Random()

    def local_now(self) -> datetime:
        """Return the date and time in the machine's time zone."""
        return datetime.now().astimezone()

    def username(self) -> str:
        """Return the login name. Raises ``KeyError`` or ``OSError`` if there is none."""
        import getpass

        return getpass.getuser()

    def hostname(self) -> str:
        return socket.gethostname()

    def process_name(self) -> str:
        """Return a name by which an operator can find this process."""
        return f"{self.hostname()} pid {os.getpid()}"

    def new_socket(self, family: int) -> socket.socket:
        """Create a stream socket for the event loop to connect."""
        return socket.socket(family, socket.SOCK_STREAM)

    def listen(self, address: tuple[Any, ...], **options: Any) -> socket.socket:
        """Create a listening socket. The options are those of ``socket.create_server``."""
        return socket.create_server(address, **options)

    def new_executor(self, workers: int, name: str) -> Executor:
        """Create a thread pool."""
        from concurrent.futures import ThreadPoolExecutor

        return ThreadPoolExecutor(workers, thread_name_prefix=name)

    def fsync(self, descriptor: int, *, data_only: bool = False) -> None:
        """Make a file durable. ``data_only`` skips its timestamps where the system allows that."""
        (getattr(os, "fdatasync", os.fsync) if data_only else os.fsync)(descriptor)

    def new_context(self) -> Context:
        """Create a context without the application's variables, for work in this process."""
        return Context()

    def record(self, event: str, fields: Mapping[str, object]) -> None:
        """Add an event to a simulation's timeline."""

    def retain(self, value: object) -> None:
        """Keep an object until a simulation ends, because no seed determines garbage collection."""


REAL: Final = Environment()

simulations: Final[dict[int, Callable[[], Environment]]] = {}
"""The running simulations by thread. Hot paths skip :func:`current` while this is empty."""


def current() -> Environment:
    """Return the environment of the calling code."""
    if simulations and (find := simulations.get(get_ident())):
        return find()
    return REAL


@contextmanager
def simulated(find: Callable[[], Environment]) -> Iterator[None]:
    """Make :func:`current` call ``find`` on this thread."""
    simulations[get_ident()] = find
    try:
        yield
    finally:
        del simulations[get_ident()]


def reject_in_simulation(feature: str, advice: str) -> None:
    """Raise ``SimulationError`` inside a simulation, for a feature that needs the real machine."""
    if current().is_simulated:
        raise SimulationError(f"{feature} cannot be simulated; {advice}")


def virtual_in_simulation(real: Callable[[], float]) -> Callable[[], float]:
    """Return a clock that reads virtual time inside a simulation, and ``real`` elsewhere."""

    def clock() -> float:
        if simulations and (find := simulations.get(get_ident())):
            return find().monotonic()
        return real()

    return clock


def monotonic() -> float:
    """Return the seconds on the clock of asyncio's event loop."""
    return current().monotonic() if simulations else time.monotonic()


def wall_time() -> float:
    """Return the seconds since the Unix epoch."""
    return current().wall_time()


def utc_now() -> datetime:
    """Return the current date and time in UTC."""
    return datetime.fromtimestamp(wall_time(), UTC)


def new_random() -> Random:
    """Create a fast generator, for jitter and for choices."""
    return current().new_random()
