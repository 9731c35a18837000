"""The options of ``health_aware``, and what it knows about one endpoint."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, fields
from math import inf, isfinite
from typing import Any, Final

from .api import Endpoint, Health, Probe

EWMA_WEIGHT: Final = 0.2
"""The weight of a new answer in the average latency."""
MIN_LATENCY_SECONDS: Final = 0.001
"""Smaller differences are noise, not a reason to prefer a member."""
LATENCY_MULTIPLE: Final = 4
"""A member is silent only if it takes this many times as long as usual."""
FAILURE_WEIGHT: Final = 4
"""An open failure weighs as much as this many calls in flight."""
MAX_LENIENCY: Final = 4.0


@dataclass(frozen=True, kw_only=True)
class HealthAwareOptions:
    """The options of the policy; times are in seconds."""

    probe_interval: float = 20.0
    """How often a member is probed, unless it has answered a call that needs a quorum. Calls find a
    problem sooner, and more probes from ten thousand idle clients are a load
    (docs/benchmarks/fleet.md)."""
    probe_timeout: float = 1.0
    """The timeout of each request of a probe."""
    reprobe_first: float = 0.25
    """The first pause before a member that is out of the rotation is probed again; it doubles."""
    reprobe_max: float = 2.0
    """The longest such pause for a client that makes calls; for an idle one it is
    ``probe_interval``."""
    trial_within: float = 2.0
    """Has no effect any more: a member serves as soon as it is connected again."""
    silence: float = 0.25
    """How long a member with calls in flight may send no answer while others do."""
    eject_after: int = 2
    """The number of consecutive failures that eject a member."""
    max_ejected_share: float = 0.5
    """The share of the endpoints that failed calls may remove: at least one, but never all."""
    hold_first: float = 1.0
    """How long a member stays out after its second ejection within ``forgiven_after``, even if its
    probes succeed. It doubles with each ejection, up to ``hold_max``; there is none after the
    first."""
    hold_max: float = 30.0
    forgiven_after: float = 60.0
    slow_start: float = 1.0
    """The time in which the share of a recovered member grows to its full size."""
    latency_memory: float = 2.0
    """How long a latency counts after the last answer."""
    max_lag: float = 5.0
    """A member lags if it has not yet applied what another one had applied this long ago."""

    def __post_init__(self) -> None:
        for option in fields(self):
            value = getattr(self, option.name)
            if option.name == "eject_after":
                if type(value) is not int or value < 1:
                    raise ValueError(f"eject_after: a whole number from 1 on, not {value!r}")
            elif isinstance(value, bool) or not isinstance(value, int | float):
                raise ValueError(f"{option.name}: a number is needed, not {value!r}")
            elif not (value > 0 and isfinite(value)):
                raise ValueError(f"{option.name}: a positive number is needed, not {value!r}")
        if self.max_ejected_share > 1:
            raise ValueError(f"max_ejected_share: at most 1, not {self.max_ejected_share!r}")

    @classmethod
    def of(cls, options: Mapping[str, Any]) -> HealthAwareOptions:
        """Read them from a configuration table. Raises ValueError, which names the option."""
        known = [option.name for option in fields(cls)]
        for name in options:
            if name not in known:
                others = ", ".join(known)
                raise ValueError(f"health_aware has no option {name!r}; there are: {others}")
        return cls(**options)


@dataclass(slots=True, eq=False)
class Record:
    """The state of one endpoint, from calls and probes. A time that is not set is infinite."""

    endpoint: Endpoint
    connected: bool = False
    ever_connected: bool = False
    in_flight: int = 0
    """Picks without a ``done``. If the endpoint was removed and added again, ``done`` may also come
    for an older pick. Invariant: not below 0."""
    in_flight_any: int = 0
    """An upper bound of the calls in flight that any member can serve; their answers do not prove
    contact with a quorum. Invariant: at most ``in_flight``."""
    latency: float = MIN_LATENCY_SECONDS
    """The moving average. Invariant: at least ``MIN_LATENCY_SECONDS``."""
    responded_at: float = -inf
    quorum_response_at: float = -inf
    """When a call that needs a quorum was last answered."""
    waiting_since: float = inf
    """Since when there are calls in flight but no answers."""
    leniency: float = 1.0
    """A factor for the accepted silence; it grows when a silent member turns out to be healthy."""
    failures: int = 0
    """Consecutive ones. A successful probe does not reset them: a disk may hang for writes only."""
    open_failures: int = 0
    """Failures since the last answer or successful probe."""
    out_reason: str = ""
    """Why the endpoint is out of the rotation; empty while it is in it."""
    times_removed: int = 0
    """How often it was removed from the rotation, lost connections aside."""
    ejections: int = 0
    """Ejections that still count; see ``forgiven_after``."""
    ejected_at: float = -inf
    hold_until: float = -inf
    """Until when a successful probe does not bring it back."""
    warm_at: float = -inf
    """When its slow start ends."""
    health: Health | None = None
    """The result of the last probe."""
    probe_at: float = inf
    """When the next probe is due."""
    probe_from: float = inf
    """From when on calls to other members may trigger that probe earlier."""
    probe: Probe | None = None
    """The pending probe."""
    probe_sent_at: float = -inf
    probe_expires_at: float = -inf
    """When the pending probe counts as lost."""
    full_probe_at: float = -inf
    """When it last answered a full probe, or was connected."""
    failed_probes: int = 0
    """Consecutive ones."""
    new_connection_works: bool = False
    """Whether it answered on a new connection while it did not on its own."""
    postponed: bool = False
    """Whether the probe that is due was postponed because answers are slow."""
    drained: bool = False

    # Its role

    @property
    def may_reach_quorum(self) -> bool:
        """Whether it is worth a try for calls that need a quorum."""
        return self.health is None or not (self.health.learner or self.health.corrupt)

    @property
    def read_proves_recovery(self) -> bool:
        """Whether a linearizable read alone would show that it has recovered.

        It would not if the member asked not to be used, or if it lagged.
        """
        health = self.health
        return health is None or not health.answered or (health.serving and not health.has_leader)

    @property
    def in_rotation(self) -> bool:
        return self.connected and not self.out_reason

    @property
    def serves_any(self) -> bool:
        """Whether to send it calls that any member can serve."""
        if not self.connected:
            return False
        health = self.health
        is_serving = health is not None and health.serving and not health.corrupt
        lacks_quorum = (
            is_serving and health is not None and (health.learner or not health.has_leader)
        )
        return not self.out_reason or (
            lacks_quorum and not self.open_failures and self.waiting_since == inf
        )

    @property
    def awaits_first_response(self) -> bool:
        """Whether the first call on its connection is still unanswered; one is enough until
        then."""
        return self.in_flight > 0 and self.responded_at == -inf

    # Changes

    def leave(self, reason: str) -> None:
        """Leave the rotation, or stay out for another reason."""
        if not self.out_reason:
            self.times_removed += 1
        self.out_reason = reason

    def recover(self) -> None:
        """Return to the rotation. An earlier probe is out of date then."""
        if self.read_proves_recovery:
            self.health = None
        self.out_reason, self.failures, self.failed_probes = "", 0, 0
        self.drained = self.new_connection_works = False

    def on_response(self, now: float) -> None:
        """Record an answer of any kind."""
        self.waiting_since = now if self.in_flight else inf

    def on_no_response(self, now: float, silence: float) -> None:
        """Record a call that ended without an answer; one that ended early proves nothing."""
        if not self.in_flight and now - self.waiting_since < self.silence_limit(silence):
            self.waiting_since = inf

    def silence_limit(self, silence: float) -> float:
        """Return how long it may be silent."""
        return self.leniency * max(silence, LATENCY_MULTIPLE * self.latency)

    def up(self, now: float) -> None:
        """Record a new connection."""
        self.full_probe_at = now
        self.connected = self.ever_connected = True
        self._reset_calls()

    def down(self) -> None:
        self.connected = False
        self._reset_calls()
        self.health, self.probe = None, None
        self.probe_at = self.probe_from = inf

    def _reset_calls(self) -> None:
        self.failures = self.open_failures = self.failed_probes = 0
        self.waiting_since = inf
        self.new_connection_works = self.drained = self.postponed = False
        self.latency, self.responded_at = MIN_LATENCY_SECONDS, -inf


@dataclass(slots=True)
class Watermark:
    """The highest applied index that all members should have reached by now."""

    lag_seconds: float
    _old: tuple[float, int] = (inf, 0)
    _new: tuple[float, int] = (inf, 0)

    def behind(self, applied_index: int, now: float) -> bool:
        """Return whether a member with this index lags."""
        since, index = self._new if now - self._new[0] >= self.lag_seconds else self._old
        return now - since >= self.lag_seconds and applied_index < index

    def observe(self, applied_index: int, now: float) -> None:
        """Record the applied index of a member."""
        since, index = self._new
        if since == inf:
            self._new = now, applied_index
        elif applied_index > index and now - since >= self.lag_seconds:
            self._old, self._new = self._new, (now, applied_index)

    def reset(self) -> None:
        """Start again: the cluster was restored, or it is another one."""
        self._old = self._new = inf, 0
