"""The seam between this package and the machine: clocks, randomness, sockets, threads and fsync.

The clients and the server reach these only through :func:`current` and their event loop. A
simulation replaces both for its own threads, so it patches nothing and affects no other thread.
Only the durations in spans and in the server's metrics stay real.
"""

import errno
import os
import queue
import select
import selectors
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import Context, ContextVar
from datetime import UTC, datetime
from random import Random, SystemRandom
from threading import get_ident
from typing import Any, Final
lazy import getpass
lazy from concurrent.futures import Executor, ThreadPoolExecutor

if sys.platform == "darwin":
    import fcntl

_UNSUPPORTED: Final = (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL)
"""The errors of file systems that cannot flush a drive, such as network mounts."""


class SimulationError(RuntimeError):
    """A simulation that cannot finish, or an operation that cannot be simulated."""


class Environment:
    """The real machine. A simulation has an instance of a subclass for each of its processes."""

    is_simulated = False
    random: Random = SystemRandom()
    """A shared generator that is unpredictable, and differs between forked processes."""
    address: str | None = None
    """The machine's IP address, if it is known to have only one."""

    # Clocks, randomness and identity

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
        return getpass.getuser()

    def hostname(self) -> str:
        return socket.gethostname()

    def process_name(self) -> str:
        """Return a name by which an operator can find this process."""
        return f"{self.hostname()} pid {os.getpid()}"

    # Sockets and files

    def getaddrinfo(self, host: str, port: int) -> list[Any]:
        """Resolve a name for TCP, which may block indefinitely."""
        return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)

    def new_socket(self, family: int) -> socket.socket:
        """Create a stream socket, which the caller must make non-blocking."""
        return socket.socket(family, socket.SOCK_STREAM)

    def socket_pair(self) -> tuple[socket.socket, socket.socket]:
        """Create two connected sockets, with which one thread interrupts another's ``poll``."""
        return socket.socketpair()

    def new_poll(self) -> Any:
        """Create a ``select.poll`` object, or return None if the system has none."""
        return select.poll() if hasattr(select, "poll") else None

    def new_selector(self) -> selectors.BaseSelector:
        return selectors.DefaultSelector()

    def listen(self, address: tuple[Any, ...], **options: Any) -> socket.socket:
        """Create a listening socket. The options are those of ``socket.create_server``."""
        return socket.create_server(address, **options)

    def fsync(self, descriptor: int, *, data_only: bool = False) -> None:
        """Make a file durable. ``data_only`` skips its timestamps where the system allows that."""
        if sys.platform == "darwin":  # whose fsync leaves the data in the drive's volatile cache
            try:
                fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)  # pyright: ignore[reportPossiblyUnboundVariable]
                return
            except OSError as error:
                if error.errno not in _UNSUPPORTED:  # a second attempt could hide lost data
                    raise
        (getattr(os, "fdatasync", os.fsync) if data_only else os.fsync)(descriptor)

    # Threads

    def new_executor(self, workers: int, name: str) -> Executor:
        """Create a thread pool."""
        return ThreadPoolExecutor(workers, thread_name_prefix=name)

    def start_thread(self, thread: threading.Thread, start: Callable[[], None]) -> None:
        """Start a thread in this environment. ``start`` is the standard library's method."""
        start()

    def join_thread(
        self, thread: threading.Thread, join: Callable[[float | None], None], seconds: float | None
    ) -> None:
        """Wait for a thread of this environment. ``join`` is the standard library's method."""
        join(seconds)

    def report(self, error: BaseException) -> None:
        """Report an exception on a thread where no caller can catch it."""
        details = type(error), error, error.__traceback__, threading.current_thread()
        threading.excepthook(threading.ExceptHookArgs(details))

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def new_lock(self) -> threading.Lock:
        return threading.Lock()

    def new_rlock(self) -> threading.RLock:
        return threading.RLock()

    def new_condition(self) -> threading.Condition:
        return threading.Condition()

    def new_queue(self) -> queue.SimpleQueue[Any]:
        return queue.SimpleQueue()

    def new_context(self) -> Context:
        """Create a context without the application's variables, for work in this process."""
        return Context()

    # Hooks for a simulation

    @property
    def can_block(self) -> bool:
        """Whether the calling thread can wait for this environment's locks and sockets."""
        return True

    @property
    def has_ended(self) -> bool:
        """Whether this environment's threads and sockets are gone."""
        return False

    def check_can_block(self) -> None:
        """Raise ``SimulationError`` if the calling code cannot use a ``Client`` created here."""
        if simulations and (get_ident() in simulations or is_simulated_work.get()):
            raise SimulationError(
                "a Client that was created outside the simulation or on a real thread cannot be"
                " simulated; create it in the scenario, or use the etcd_client fixture"
            )

    def before_call(self) -> None:
        """Let another thread run before the application's next call of a ``Client``."""

    def record(self, event: str, fields: Mapping[str, object]) -> None:
        """Add an event to a simulation's timeline."""

    def retain(self, value: object) -> None:
        """Keep an object until a simulation ends, because no seed determines garbage collection."""


REAL: Final = Environment()

simulations: Final[dict[int, Callable[[], Environment]]] = {}
"""The running simulations by thread. Hot paths skip :func:`current` while this is empty."""

is_simulated_work: Final = ContextVar("is_simulated_work", default=False)
"""Set on an application's simulated threads. Real threads that work for them, such as those of
FastAPI's test client, inherit it and must not reach a real cluster."""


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


@contextmanager
def cleaning_up(owner: Environment) -> Iterator[None]:
    """Surround the cleanup of a blocking object. A real one may be finalized in a simulation."""
    if owner.is_simulated:
        owner.check_can_block()
    find = None if owner.is_simulated else simulations.pop(get_ident(), None)
    if find is None:
        yield
        return
    try:
        with is_simulated_work.set(False):
            yield
    finally:
        simulations[get_ident()] = find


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


def new_lock() -> threading.Lock:
    """Create a lock for an object that stays in the current environment."""
    return current().new_lock()


def unix_family() -> socket.AddressFamily:
    """Return ``AF_UNIX``, or raise ``OSError`` if the system has no Unix sockets."""
    if sys.platform == "win32":
        raise OSError("Unix sockets are not available on Windows; use an http or https URL")
    return socket.AF_UNIX
