"""What has happened to a call that did not succeed at once, and the error that it ends with."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from ...protos.errors import LEASE_NOT_FOUND, Code
from ...protos.rpc import Rpc
from ...protos.rpcs import LEASE_LEASE_REVOKE
from ..channel.credentials import TokenRejections
from ..channel.subchannel import Subchannel
from ..error_handler.classification import AttemptError, Cause, advice, error_class
from ..error_handler.decision import READ_ONLY, Idempotency
from ..errors import CallError, NotSent
from ..runtime import events


@dataclass(slots=True)
class CallState:
    """The attempts of one call so far."""

    rpc: Rpc[Any, Any]
    kind: Idempotency
    started: float
    deadline: float
    attempts: int = 0
    unanswered: int = 0
    """How many of them had no answer in time."""
    has_waited: bool = False
    """Whether no endpoint was available at first."""
    tried: list[str] = field(default_factory=list)
    last: AttemptError | None = None
    last_endpoint: str | None = None
    ambiguous_failures: list[AttemptError] = field(default_factory=list)
    """The failures after which the call may have been carried out."""
    is_repeated_write: bool = False
    """Whether it changes something, and is retried even if it may have been carried out."""
    only_reads: bool = False
    """Whether its request says so, where the RPC does not."""
    refusals: TokenRejections = field(default_factory=TokenRejections)
    """Of its tokens."""

    def add(self, subchannel: Subchannel, trouble: AttemptError) -> None:
        """Record a failed attempt."""
        self.attempts += 1
        self.tried.append(subchannel.url)
        self.last, self.last_endpoint = trouble, subchannel.url
        if trouble.may_have_been_applied:
            self.ambiguous_failures.append(trouble)

    def goes_to(self, subchannel: Subchannel) -> None:
        """Report an event if the next attempt uses another endpoint than the last one."""
        left, to = self.last_endpoint, subchannel.url
        if left is not None and left != to and self.last is not None:
            events.call_moved(self.rpc.path, left, to, self.last.cause.label)

    def error(self, now: float, reasons: dict[str, str]) -> CallError:
        """Make the error to raise.

        It is NotSent only if no attempt was ever sent. And a retried write does not end with a
        refusal, which would mean that nothing has changed, if an earlier attempt may have changed
        something. One exception: "lease not found" is true whichever attempt revoked the lease.
        """
        trouble = self.last
        if trouble is None or trouble.cause is Cause.NOT_SENT or self._hides(trouble):
            trouble = self.ambiguous_failures[-1] if self.ambiguous_failures else trouble
        if trouble is None or trouble.cause is Cause.NOT_SENT:
            made: type[CallError] = NotSent
            text, code = "nothing was sent: no endpoint could be reached", Code.UNAVAILABLE
            hint = ""
        else:
            made, text, code = error_class(trouble), trouble.text, trouble.code
            reasons = {}
            is_write = self.rpc not in READ_ONLY and not self.only_reads
            hint = advice(trouble, is_write=is_write)
            if self._may_change and self.last is not None and trouble is not self.last:
                text = f"{text}; later: {self.last.text}"
        return made(
            text,
            code=code,
            rpc=self.rpc.path,
            endpoint=self.last_endpoint,
            attempts=self.attempts,
            elapsed_seconds=now - self.started,
            reasons=reasons,
            advice=hint,
        )

    def _hides(self, last: AttemptError) -> bool:
        """Whether the last failure alone would wrongly mean that nothing has changed."""
        is_gone = self.rpc is LEASE_LEASE_REVOKE and last.text == LEASE_NOT_FOUND.text
        return self._may_change and not is_gone

    @property
    def _may_change(self) -> bool:
        """Whether the call may change something.

        A user's own policy may retry a call that is not repeatable; it counts, too.
        """
        return self.is_repeated_write or self.kind is Idempotency.NON_IDEMPOTENT
