"""Timeline of a call: its attempts and the waits between them."""

from collections.abc import Callable
from typing import Any, NamedTuple

from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..runtime.flow import AttemptCancelled, AttemptFailed


class AttemptRecord(NamedTuple):
    """One request to one member."""

    started: float
    seconds: float
    endpoint: str
    code: Code
    text: str = ""
    """The error message from the server or the transport, if the attempt failed."""


class WaitRecord(NamedTuple):
    """A period during which the call had no request in flight."""

    started: float
    seconds: float
    reason: str


class CallRecord:
    """The steps of one call, in order. Times are in seconds on the call's clock."""

    __slots__ = ("_running", "ended", "rpc", "started", "steps")

    def __init__(self, rpc: Rpc[Any, Any], started: float) -> None:
        self.rpc = rpc
        self.started = self.ended = started
        self.steps: list[AttemptRecord | WaitRecord] = []
        self._running = 0

    def begin(
        self, endpoint: str, started: float, clock: Callable[[], float]
    ) -> Callable[[BaseException | None], None]:
        """Record an attempt that may overlap with others. Return the function that ends it."""
        position = len(self.steps)
        self.steps.append(AttemptRecord(started, 0.0, endpoint, Code.CANCELLED))
        self._running += 1

        def end(error: BaseException | None) -> None:
            code, text = (Code.OK, "") if error is None else _status_of(error)
            self.steps[position] = AttemptRecord(started, clock() - started, endpoint, code, text)
            self._running -= 1

        return end

    def add(
        self,
        endpoint: str,
        wait_reason: str,
        started: float,
        ended: float,
        error: BaseException | None = None,
    ) -> None:
        """Record an attempt on ``endpoint``, or a wait if ``endpoint`` is empty.

        Consecutive waits with the same reason are merged, however often the call woke up.
        """
        steps = self.steps
        if endpoint:
            code, text = (Code.OK, "") if error is None else _status_of(error)
            steps.append(AttemptRecord(started, ended - started, endpoint, code, text))
            return
        if self._running:
            return
        if steps and isinstance(last := steps[-1], WaitRecord) and last.reason == wait_reason:
            started = steps.pop().started
        steps.append(WaitRecord(started, ended - started, wait_reason))

    @property
    def attempts(self) -> list[AttemptRecord]:
        """The call's attempts, without its waits."""
        return [step for step in self.steps if isinstance(step, AttemptRecord)]


def _status_of(error: BaseException) -> tuple[Code, str]:
    """Return a failed attempt's code and message. Any other exception counts as a cancellation."""
    if isinstance(error, AttemptFailed | AttemptCancelled):
        return error.code, error.text
    return Code.CANCELLED, ""
