"""What has happened to a call that did not succeed at once, and the error that it ends with."""

from __future__ import annotations

from dataclasses import field
from typing import Any

from ...lazy_dataclasses import dataclass
from ...protos.errors import LEASE_NOT_FOUND, Code
from ...protos.rpc import Rpc
from ...protos.rpcs import LEASE_LEASE_REVOKE
from ..channel.credentials import Refusals
from ..channel.subchannel import Link
from ..error_handler.classification import Cause, Trouble, advice, error_class
from ..error_handler.decision import HARMLESS, Kind
from ..errors import CallError, NotSent
from ..runtime import events


@dataclass(slots=True)
class CallState:
    """The attempts of one call so far."""

    rpc: Rpc[Any, Any]
    kind: Kind
    started: float
    deadline: float
    attempts: int = 0
    unanswered: int = 0
    """How many of them had no answer in time."""
    has_waited: bool = False
    """Whether no endpoint was available at first."""
    tried: list[str] = field(default_factory=list)
    last: Trouble | None = None
    last_endpoint: str | None = None
    doubts: list[Trouble] = field(default_factory=list)
    """The failures after which the call may have been carried out."""
    is_repeated_write: bool = False
    """Whether it changes something, and is retried even if it may have been carried out."""
    only_reads: bool = False
    """Whether its request says so, where the RPC does not."""
    refusals: Refusals = field(default_factory=Refusals)
    """Of its tokens."""

    def add(self, link: Link, trouble: Trouble) -> None:
        """Record a failed attempt."""
        self.attempts += 1
        self.tried.append(link.url)
        self.last, self.last_endpoint = trouble, link.url
        if trouble.may_have_been_applied:
            self.doubts.append(trouble)

    def goes_to(self, link: Link) -> None:
        """Report an event if the next attempt uses another endpoint than the last one."""
        left, to = self.last_endpoint, link.url
        if left is not None and left != to and self.last is not None:
            events.call_moved(self.rpc.path, left, to, self.last.cause.name.lower())

    def error(self, now: float, reasons: dict[str, str]) -> CallError:
        """Make the error to raise.

        It is NotSent only if no attempt was ever sent. And a retried write does not end with a
        refusal, which would mean that nothing has changed, if an earlier attempt may have changed
        something. One exception: "lease not found" is true whichever attempt revoked the lease.
        """
        trouble = self.last
        if trouble is None or trouble.cause is Cause.NOT_SENT or self._hides(trouble):
            trouble = self.doubts[-1] if self.doubts else trouble
        if trouble is None or trouble.cause is Cause.NOT_SENT:
            made: type[CallError] = NotSent
            text, code = "nothing was sent: no endpoint could be reached", Code.UNAVAILABLE
            hint = ""
        else:
            made, text, code = error_class(trouble), trouble.text, trouble.code
            reasons = {}
            is_write = self.rpc not in HARMLESS and not self.only_reads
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

    def _hides(self, last: Trouble) -> bool:
        """Whether the last failure alone would wrongly mean that nothing has changed."""
        is_gone = self.rpc is LEASE_LEASE_REVOKE and last.text == LEASE_NOT_FOUND.text
        return self._may_change and not is_gone

    @property
    def _may_change(self) -> bool:
        """Whether the call may change something.

        A user's own policy may retry a call that is not repeatable; it counts, too.
        """
        return self.is_repeated_write or self.kind is Kind.NON_REPEATABLE
