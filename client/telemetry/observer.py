"""Instrumentation hooks that a client calls."""

from ...protos.errors import Code
from ..errors import CallError, ClientClosed, InvalidArgument
lazy from .record import CallRecord


class Observer:
    """Receiver of client events. This no-op base class is used when metrics are disabled.

    The client calls these methods inline, on any thread, so they must not block or raise.
    """

    def call_ended(self, record: CallRecord, error: BaseException | None) -> None:
        """Handle the end of a call. ``error`` is the exception that it raised, if any."""

    def slow_call(self, cause: str) -> None:
        """Handle a call that reached ``slow_call_threshold``. ``cause`` is its longest wait."""

    def held_write_timed_out(self) -> None:
        """Handle a write that the balancer held until its timeout."""

    def ejected(self, endpoint: str) -> None:
        """Handle the balancer's ejection of an endpoint."""

    def hedged(self, endpoint: str) -> None:
        """Handle a read that was also sent to another member, because ``endpoint`` was slow."""

    def stream_opened(self, stream: object, rpc: str) -> None:
        """Handle a stream that was opened on a connection."""

    def stream_ended(self, stream: object) -> None:
        """Handle the end of a stream, including one that was never opened."""

    def stream_moved(self, rpc: str, endpoint: str) -> None:
        """Handle a stream that broke or was drained on ``endpoint`` and is being reopened."""

    def lease_kept(self, lease: object) -> None:
        """Handle the start of a lease's keep-alive."""

    def lease_ended(self, lease: object) -> None:
        """Handle the end of a lease's keep-alive, for any reason. May be called twice."""

    def lease_lost(self, reason: str) -> None:
        """Handle a lease that ended without the application ending it."""

    def lock_lost(self, reason: str) -> None:
        """Handle a lock or leadership that was lost without the application releasing it."""

    def leader_task_opened(self, task: object, election: str) -> None:
        """Handle a leader task that starts to campaign."""

    def leader_task_leads(self, task: object, *, is_leader: bool) -> None:
        """Handle the start or the end of a leader task's term, which may follow its closing."""

    def leader_task_closed(self, task: object) -> None:
        """Handle a leader task that no longer campaigns."""

    def leader_task_failed(self, election: str, stage: str) -> None:
        """Handle an error of a leader task. ``stage`` is ``campaign`` or ``work``."""


def code_of(error: BaseException | None) -> Code:
    """Return the status code that a call ended with."""
    if error is None:
        return Code.OK
    if isinstance(error, CallError):
        return error.code
    if isinstance(error, InvalidArgument):
        return Code.INVALID_ARGUMENT
    is_failure = isinstance(error, Exception) and not isinstance(error, ClientClosed)
    return Code.UNKNOWN if is_failure else Code.CANCELLED
