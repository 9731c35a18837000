"""The one budget for the RPCs that a client's application did not ask for.

Silence may mean a faulty member, which more work can get past, or an overload, which more work
prolongs. Canceling does not take the cost back, because etcd still finishes the work.

Rule 1: savings. Each response earns a tenth of an RPC, and savings fade within seconds. A fleet of
any size thus adds a fixed fraction to its load. A reserve for each client would not, because it is
large compared with the traffic of a quiet client, and all clients spend it at the same moment.

Rule 2: trials. Without savings, a client gets single RPCs at growing intervals. They start over
once the cluster is prompt. While it stays slow, only total silence buys one, because its slow
responses already show what a trial would find.

First attempts, due lease renewals and their failover never ask the budget. Nor does a check that
follows a lost connection, a member's error such as "no leader", or a check that was slow to fail,
unless another check is holding the writes.
"""

from math import exp, inf
from typing import Final

from .limits import OVERDUE_SECONDS, STALL_SECONDS, TRIAL_SECONDS
from .signal import Signal

EARNED_PER_RESPONSE: Final = 0.1
MAX_SAVED: Final = 20.0
"""In RPCs. It bounds the burst of a busy client."""


class Budget:
    """A client's savings and trials. An update that is lost between threads is harmless."""

    __slots__ = ("_earned", "_faded_at", "_saved", "_signal", "_trial_seconds", "_tried_at")

    def __init__(self, signal: Signal) -> None:
        self._signal = signal
        self._earned = self._saved = 0.0
        self._faded_at = -inf
        self._tried_at = -inf
        self._trial_seconds = STALL_SECONDS

    def earn(self, now: float) -> None:
        """Record a response."""
        if now >= self._faded_at + OVERDUE_SECONDS:
            self._fade(now)
        self._earned += EARNED_PER_RESPONSE
        self._saved += EARNED_PER_RESPONSE
        if self._tried_at > -inf and not self._signal.is_slow:
            self._tried_at, self._trial_seconds = -inf, STALL_SECONDS

    def _fade(self, now: float) -> None:
        share, self._faded_at = exp((self._faded_at - now) / TRIAL_SECONDS), now
        self._earned *= share
        self._saved = min(self._saved, MAX_SAVED) * share

    @property
    def is_busy(self) -> bool:
        """Whether the client has been getting more than about two responses per second."""
        return self._earned > 2

    @property
    def stall_seconds(self) -> float:
        """The silence that justifies a look at another member.

        Even one check is a lot for a quiet client, so it first waits out a brief stall.
        """
        return self._signal.limit(STALL_SECONDS if self.is_busy else OVERDUE_SECONDS)

    def has_saved(self, rpcs: float) -> bool:
        """Return whether the savings cover this many RPCs."""
        return self._saved >= rpcs

    def spend(self, rpcs: float) -> bool:
        """Pay from the savings. Return False if they are too small."""
        if not self.has_saved(rpcs):
            return False
        self._saved = min(self._saved, MAX_SAVED) - rpcs
        return True

    def allows(self, now: float) -> bool:
        """Decide whether to send one extra RPC, and pay for it if so."""
        self._fade(now)
        if self.spend(1):
            return True
        signal = self._signal
        due_at = self._tried_at + (TRIAL_SECONDS if signal.is_slow else self._trial_seconds)
        if signal.is_starved:
            due_at = max(due_at, signal.responded_at + TRIAL_SECONDS)
        if now < due_at:
            return False
        self._tried_at = now
        self._trial_seconds = min(2 * self._trial_seconds, TRIAL_SECONDS)
        return True
