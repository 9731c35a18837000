"""The health of one member, as a state machine. detector.py supplies the triggers."""

from enum import Enum, auto
from math import inf
from random import Random
from typing import Final

from ..api import Health
from .options import JITTER, HealthAwareOptions


class State(Enum):
    """The state of a member. The HEALTHY and WARMING members form the *rotation*."""

    DISCONNECTED = auto()
    HEALTHY = auto()
    SUSPECT = auto()
    """Silent while other members respond, which may be a false alarm."""
    EJECTED = auto()
    """Calls or a probe have failed."""
    WARMING = auto()
    """Recovered or reconnected, with a share of the requests that ramps up."""


OUT: Final = (State.SUSPECT, State.EJECTED)


class Trigger(Enum):
    """A reason to change a member's state."""

    CONNECTED = auto()
    RECONNECTED = auto()
    CONNECTION_LOST = auto()
    SILENT = auto()
    FAILED = auto()
    RECOVERED = auto()
    WARMED_UP = auto()


TRANSITIONS: Final = {
    (State.DISCONNECTED, Trigger.CONNECTED): State.HEALTHY,
    (State.DISCONNECTED, Trigger.RECONNECTED): State.WARMING,
    (State.HEALTHY, Trigger.SILENT): State.SUSPECT,
    (State.HEALTHY, Trigger.FAILED): State.EJECTED,
    (State.SUSPECT, Trigger.RECOVERED): State.HEALTHY,
    (State.SUSPECT, Trigger.FAILED): State.EJECTED,
    (State.EJECTED, Trigger.RECOVERED): State.WARMING,
    (State.WARMING, Trigger.WARMED_UP): State.HEALTHY,
    (State.WARMING, Trigger.SILENT): State.SUSPECT,
    (State.WARMING, Trigger.FAILED): State.EJECTED,
    **{(state, Trigger.CONNECTION_LOST): State.DISCONNECTED for state in State},
}
"""The next state for a state and a trigger. Any other trigger leaves the state unchanged."""


class MemberHealth:
    """A member's state, and the evidence for it. Unset timestamps are infinite."""

    def __init__(self, options: HealthAwareOptions) -> None:
        self._options = options
        self.state = State.DISCONNECTED
        self._was_connected = False
        self.report: Health | None = None
        """The result of the last probe."""
        self.failures = 0
        """Consecutive failed calls. A probe keeps them, as a disk may hang for writes only."""
        self.open_failures = 0
        """Failed calls since the last successful quorum call or probe."""
        self.ejection_reason = ""
        """Why the member has left the rotation, for display. It outlasts the connection."""
        self.ejected_at = -inf
        self.ejections = 0
        self._is_drained = False
        self._strikes = 0
        """Recent ejections for failed calls, which determine the hold time."""
        self._last_strike_at = -inf
        self.hold_until = -inf
        """Until this time, even a successful probe does not return the member to the rotation."""
        self.warm_at = -inf
        """When the slow start ends."""

    @property
    def is_connected(self) -> bool:
        return self.state is not State.DISCONNECTED

    @property
    def is_out(self) -> bool:
        """Whether the member is connected, but has left the rotation."""
        return self.state in OUT

    @property
    def in_rotation(self) -> bool:
        return self.state is State.HEALTHY or self.state is State.WARMING

    @property
    def may_reach_quorum(self) -> bool:
        """Whether the member is a candidate for quorum calls."""
        return self.report is None or not (self.report.learner or self.report.corrupt)

    @property
    def read_proves_recovery(self) -> bool:
        """Whether a linearizable read is enough to prove that the member has recovered.

        It is not enough if the member reported NOT_SERVING or was lagging.
        """
        report = self.report
        return report is None or not report.answered or (report.serving and not report.has_leader)

    # Transitions

    def _fire(self, trigger: Trigger, now: float) -> None:
        if state := TRANSITIONS.get((self.state, trigger)):
            self.state = state
            if state is State.WARMING:
                self.warm_at = now + self._options.slow_start

    def connect(self, now: float) -> None:
        """Record a new connection, which ends an ejection unless the member is on hold."""
        self._fire(Trigger.RECONNECTED if self._was_connected else Trigger.CONNECTED, now)
        self._was_connected, self._is_drained = True, False
        self.clear_failures()
        if now < self.hold_until:
            self._fire(Trigger.FAILED, now)
        else:
            self.ejection_reason = ""

    def disconnect(self, now: float) -> None:
        """Record the loss of the connection."""
        self._fire(Trigger.CONNECTION_LOST, now)
        self.report = None

    def leave(self, trigger: Trigger, reason: str, now: float) -> None:
        """Leave the rotation, or replace the reason if the member is already out."""
        if not self.ejection_reason:
            self.ejections += 1
            self.ejected_at = now
        self.ejection_reason = reason
        self._fire(trigger, now)

    def recover(self, now: float) -> None:
        """Return to the rotation, and discard a probe result that is now stale."""
        if self.read_proves_recovery:
            self.report = None
        self.ejection_reason, self.failures, self._is_drained = "", 0, False
        self._fire(Trigger.RECOVERED, now)

    def advance(self, now: float) -> None:
        """End the slow start if its time is over."""
        if self.state is State.WARMING and now >= self.warm_at:
            self._fire(Trigger.WARMED_UP, now)

    # Evidence

    def add_failure(self) -> None:
        self.failures += 1
        self.open_failures += 1

    def clear_failures(self) -> None:
        self.failures = self.open_failures = 0

    def clear_open_failures(self) -> None:
        self.open_failures = 0

    def set_report(self, report: Health) -> None:
        self.report = report

    def add_strike(self, random: Random, now: float) -> None:
        """Count an ejection for failed calls. From the second on, the member is put on hold."""
        options = self._options
        is_forgiven = now - self._last_strike_at > options.forgiven_after
        self._strikes, self._last_strike_at = 1 if is_forgiven else self._strikes + 1, now
        if self._strikes > 1:
            hold = min(options.hold_first * 2 ** min(self._strikes - 2, 30), options.hold_max)
            self.hold_until = now + hold * random.uniform(1.0 - JITTER, 1.0 + JITTER)

    def claim_drain(self) -> bool:
        """Return True once per ejection."""
        was_drained, self._is_drained = self._is_drained, True
        return not was_drained
