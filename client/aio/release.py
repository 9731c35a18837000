"""Release of leases and claims when the client closes, and retries of failed releases.

See lease/release.py.
"""

from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Final, Protocol, TypeAlias

from ..error_handler.retry_modes import retries_in_background
from ..errors import ClientClosed
from ..lease.release import RELEASE_SECONDS, RETRY_SECONDS, Backlog, retry_delay
from ..runtime import events
from ..runtime.async_background import Work
from ..runtime.async_waiting import Event, running, shielded, sleep

MAX_WORKERS: Final = 8
"""The maximum number of concurrent releases when a client closes."""


Release: TypeAlias = Callable[[float], Awaitable[None]]
"""A request of a closing client. It gets the seconds that it may take, and raises EtcdError."""


class CloseCall:
    """A call of the client's ``close`` that has to wait for the holders of claims (hold.py)."""

    def __init__(self, seconds: float) -> None:
        self.caller = running()
        self.seconds = seconds
        self.ended = Event()

    async def wait(self) -> None:
        """Wait until the call has ended, unless a signal handler is interrupting it."""
        if running() is not self.caller and not self.ended.is_set():
            await self.ended.wait(self.seconds + RELEASE_SECONDS)
            await sleep(0)  # its caller goes first, which may be about to exit the process


class Hold(Protocol):
    """The application's use of a claim. See hold.py."""

    is_kept: bool

    @property
    def is_in_use(self) -> bool: ...

    def stop(self, closing: ClientClosed | None) -> None: ...

    async def record_shutdown(self, seconds: float) -> None: ...

    async def wait(self, seconds: float) -> None: ...

    def keep(self) -> None: ...

    async def end(self) -> None: ...


async def wait_for_holders(holds: list[Hold], deadline: float, clock: Callable[[], float]) -> None:
    """Wait until the holders have left or the deadline passes."""
    for hold in holds:
        await hold.wait(max(deadline - clock(), 0.0))


class ReleaseAll:
    """A work queue, shared by several workers, of the requests of a closing client."""

    def __init__(
        self, releases: Iterable[Release], seconds: float, clock: Callable[[], float]
    ) -> None:
        self._releases = deque(releases)
        self._clock = clock
        self._deadline = clock() + seconds
        self.workers = min(len(self._releases), MAX_WORKERS)
        """The number of workers to start."""

    def seconds_left(self) -> float:
        return max(self._deadline - self._clock(), 0.0)

    @shielded
    async def work(self) -> None:
        """Release resources one at a time until none remain or the deadline passes."""
        while (left := self.seconds_left()) and (release := _pop(self._releases)) is not None:
            try:
                await release(left)
            except Exception as error:  # the resource is released when its lease expires
                events.unexpected_error(error)


async def drain(
    backlog: Backlog[Work], is_closed: Callable[[], object], blocked: Backlog[Work] | None = None
) -> None:
    """Run the pending releases. One that fails goes to the back, so that it blocks no other.

    One that an alarm rejects moves to ``blocked``, because a full store still accepts most others.
    """
    for release in backlog.tasks():
        try:
            await release()
        except Exception as error:
            if not retries_in_background(error) or is_closed():
                continue
            if blocked is not None and isinstance(error, events.ALARM_ERRORS):
                with suppress(ClientClosed, RuntimeError):  # no thread can start
                    blocked.add(release)
                    continue
            await back_off(retry_delay(error), is_closed)
            backlog.add(release)


async def back_off(seconds: float, is_closed: Callable[[], object]) -> None:
    """Sleep before a retry, and wake up early if the client closes."""
    while seconds > 0 and not is_closed():
        await sleep(min(seconds, RETRY_SECONDS))
        seconds -= RETRY_SECONDS


@contextmanager
def unless_rejected() -> Iterator[None]:
    """Suppress an error after which :func:`drain` would not retry a release."""
    try:
        yield
    except Exception as error:
        if retries_in_background(error):
            raise


def _pop[T](waiting: deque[T]) -> T | None:
    try:
        return waiting.popleft()
    except IndexError:
        return None
