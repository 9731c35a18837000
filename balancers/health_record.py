"""Options and per-endpoint state of the ``health_aware`` policy."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from math import inf, isfinite
from typing import Any, Final, get_args

from .api import Endpoint, Health, MonotonicReads, Probe, RequestKind

EWMA_WEIGHT: Final = 0.2
"""Weight of a new sample in the moving average of the latency."""
MIN_LATENCY_SECONDS: Final = 0.001
"""Latencies below this floor are noise and must not make one member preferable to another."""
LATENCY_MULTIPLE: Final = 4
"""A member counts as silent only after this multiple of its usual latency."""
FAILURE_WEIGHT: Final = 4
"""Each unresolved failure costs as much as this many in-flight calls."""
MAX_LENIENCY: Final = 4.0
"""Upper bound of ``Record.leniency``."""
MIN_LATE_SECONDS: Final = 0.03
"""A member counts as late after this long without a response, or longer if it is usually slow.
Lateness only diverts the next requests, so a false alarm costs little."""
RISE_WEIGHT: Final = 0.1
FALL_WEIGHT: Final = 0.3
"""The latency of a request kind rises slowly and falls quickly, so that one slow response does not
send the following requests to a distant member."""
TRUSTED_SAMPLES: Final = 10
"""Number of responses after which a member's fastest one counts as its distance."""
FAR_SECONDS: Final = 0.015
FAR_SAMPLES: Final = 3
"""Fewer responses suffice for a member that is farther away than start-up noise can explain."""

_MAY_BE_ZERO: Final = ("hedge_ratio", "stream_check_interval")
_FRACTIONS: Final = ("hedge_ratio", "max_ejected_share")


@dataclass(frozen=True, kw_only=True)
class HealthAwareOptions:
    """Options of the ``health_aware`` policy. Numbers must be positive unless noted.

    Args:
        probe_interval: Seconds between routine probes of a member. A successful quorum call defers
            the probe. Calls detect problems sooner than probes do, and frequent probes from ten
            thousand idle clients are a significant load (docs/benchmarks/fleet.md).
        probe_timeout: Timeout for each request of a probe, in seconds.
        reprobe_first: Initial backoff between probes of an ejected member, in seconds. It doubles
            after each failed probe.
        reprobe_max: Maximum of that backoff while the client makes calls, in seconds. An idle
            client backs off up to ``probe_interval``.
        trial_within: Ignored. A member serves calls as soon as it reconnects.
        silence: Seconds for which a member with in-flight calls may send no response while other
            members do respond.
        eject_after: Number of consecutive failures that eject a member.
        max_ejected_share: Fraction of the connected endpoints that failed calls may eject, up to 1.
            One endpoint can always be ejected, but never the last one.
        hold_first: Minimum duration of a member's second ejection within ``forgiven_after``, in
            seconds, even if its probes succeed. It doubles with each further ejection. The first
            ejection has no minimum.
        hold_max: Upper bound of that minimum duration, in seconds.
        forgiven_after: Seconds without an ejection after which earlier ones no longer count.
        slow_start: Seconds over which a recovered member ramps up to its full share of calls.
        latency_memory: Seconds for which a member's latency stays valid after its last response.
        max_lag: A member lags if it has not yet applied what another member had applied this many
            seconds ago.
        leader_aware: Send writes to the leader, and hold them while the leader is in doubt.
        latency_window: Members share the requests of a kind if they take at most this many seconds,
            plus 10%, longer than the fastest member.
        hedge_ratio: Extra load that hedged reads may cause, as a fraction of the successful
            requests, up to 1. Zero disables hedging.
        monotonic_reads: What a serializable read does if no reachable member has a revision that
            the client has already seen. ``"best_effort"`` returns the newest data and logs a
            warning, and ``"strict"`` raises :class:`StaleRead`. ``"off"`` does not check revisions.
        stream_check_interval: Minimum seconds between the checks of the members that serve the
            client's streams. Zero disables the checks.

    Raises:
        ValueError: An option has the wrong type or is out of range.
    """

    probe_interval: float = 20.0
    probe_timeout: float = 1.0
    reprobe_first: float = 0.25
    reprobe_max: float = 2.0
    trial_within: float = 2.0
    silence: float = 0.25
    eject_after: int = 2
    max_ejected_share: float = 0.5
    hold_first: float = 1.0
    hold_max: float = 30.0
    forgiven_after: float = 60.0
    slow_start: float = 1.0
    latency_memory: float = 2.0
    max_lag: float = 5.0
    leader_aware: bool = True
    latency_window: float = 0.001
    hedge_ratio: float = 0.05
    monotonic_reads: MonotonicReads = "best_effort"
    stream_check_interval: float = 1.0

    def __post_init__(self) -> None:
        for option in fields(self):
            value = getattr(self, option.name)
            if requirement := _unmet_requirement(option.name, value):
                raise ValueError(f"{option.name} must be {requirement}; got {value!r}")

    @classmethod
    def of(cls, options: Mapping[str, Any]) -> HealthAwareOptions:
        """Build the options from a mapping, such as the ``balancer_options`` setting.

        Args:
            options: Values by option name. Omitted options keep their defaults.

        Returns:
            The validated options.

        Raises:
            ValueError: An option is unknown or invalid. The message names it.
        """
        known = [option.name for option in fields(cls)]
        for name in options:
            if name not in known:
                valid = ", ".join(known)
                raise ValueError(f"health_aware has no option {name!r}; valid options: {valid}")
        return cls(**options)


def _unmet_requirement(name: str, value: Any) -> str:
    """Return what an option's value must be, or an empty string if the value is valid."""
    if name == "leader_aware":
        return "" if isinstance(value, bool) else "true or false"
    if name == "monotonic_reads":
        modes = get_args(MonotonicReads)
        return "" if value in modes else f"one of {', '.join(map(repr, modes))}"
    if name == "eject_after":
        return "" if type(value) is int and value >= 1 else "a positive integer"
    if isinstance(value, bool) or not isinstance(value, int | float):
        return "a number"
    if name in _MAY_BE_ZERO:
        if not (value >= 0 and isfinite(value)):
            return "zero or positive, and finite"
    elif not (value > 0 and isfinite(value)):
        return "positive and finite"
    return "at most 1" if name in _FRACTIONS and value > 1 else ""


@dataclass(slots=True, eq=False)
class Record:
    """State of one endpoint, fed by calls and probes. Unset timestamps are infinite."""

    endpoint: Endpoint
    connected: bool = False
    ever_connected: bool = False
    in_flight: int = 0
    """Picks without a ``done``. If the endpoint was removed and added again, ``done`` may also
    arrive for an older pick. Invariant: never negative."""
    in_flight_any: int = 0
    """Upper bound of the in-flight ``ANY_MEMBER`` calls, whose responses do not prove contact with
    a quorum. Only a driver without ``DoneInfo`` needs it. Invariant: at most ``in_flight``."""
    latency: float = MIN_LATENCY_SECONDS
    """Moving average in seconds. Invariant: at least ``MIN_LATENCY_SECONDS``."""
    responded_at: float = -inf
    quorum_response_at: float = -inf
    """When a quorum call last succeeded."""
    waiting_since: float = inf
    """Start of the current period with calls in flight but no responses."""
    leniency: float = 1.0
    """Multiplier for the silence limit and probe timeout. It grows after each false alarm."""
    failures: int = 0
    """Consecutive failures. A successful probe keeps them, as a disk may hang for writes only."""
    open_failures: int = 0
    """Failures since the last successful quorum call or probe."""
    out_reason: str = ""
    """Why the endpoint is out of the rotation. Empty while it is in the rotation."""
    out_since: float = -inf
    """When the endpoint left the rotation. Meaningful only while it is out."""
    out_for_silence: bool = False
    """Whether that reason is silence alone. Meaningful only while out of the rotation."""
    times_removed: int = 0
    """Number of removals from the rotation, not counting lost connections."""
    ejections: int = 0
    """Recent ejections, which determine the hold time. See ``forgiven_after``."""
    ejected_at: float = -inf
    hold_until: float = -inf
    """Until this time, even a successful probe does not return the endpoint to the rotation."""
    warm_at: float = -inf
    """When the slow start ends."""
    health: Health | None = None
    """The result of the last probe."""
    probe_at: float = inf
    """When the next probe is due."""
    probe_from: float = inf
    """Earliest time at which calls to other members may trigger that probe ahead of schedule."""
    probe: Probe | None = None
    """The pending probe."""
    probe_sent_at: float = -inf
    probe_expires_at: float = -inf
    """When the pending probe counts as lost."""
    full_probe_at: float = -inf
    """When the last full probe finished or the connection was established."""
    failed_probes: int = 0
    """Consecutive failed probes."""
    new_connection_works: bool = False
    """Whether the member responded on a new connection but not on the existing one."""
    postponed: bool = False
    """Whether the due probe has been postponed because responses are slow."""
    drained: bool = False

    is_local: bool = False
    """Whether the endpoint is in the client's zone."""
    member_id: int = 0
    latencies: list[float] = field(default_factory=lambda: [0.0] * len(RequestKind))
    """Typical latency of small requests in seconds, by request kind."""
    measured_at: list[float] = field(default_factory=lambda: [-inf] * len(RequestKind))
    """When each of those latencies was last updated."""
    trial_at: list[float] = field(default_factory=lambda: [-inf] * len(RequestKind))
    """When a request of each kind was last sent to measure an expired latency."""
    round_trip: float = inf
    """The fastest response in seconds, which approximates the network distance."""
    samples: int = 0
    """Number of responses behind ``round_trip``, up to ``TRUSTED_SAMPLES``."""
    probed_round_trip: float = 0.0
    """The round trip that the last full probe measured."""
    late_after: float = MIN_LATE_SECONDS
    """Seconds of silence after which picks prefer other members."""
    confirmed_at: float = -inf
    """When the latest request was sent whose response proved contact with a quorum."""
    check_sent_at: float = -inf
    check_expires_at: float = -inf
    """When the pending quorum check counts as lost."""
    streams: int = 0
    """Number of open streams that can move."""
    revision: int = 0
    """The revision of the last write or serializable read."""
    missing_revision: int = 0
    """A revision that the client had seen when the member returned an older one."""
    missing_since: float = inf

    # Eligibility

    @property
    def may_reach_quorum(self) -> bool:
        """Whether the member is a candidate for quorum calls."""
        return self.health is None or not (self.health.learner or self.health.corrupt)

    @property
    def read_proves_recovery(self) -> bool:
        """Whether a linearizable read is enough to prove that the member has recovered.

        It is not enough if the member reported NOT_SERVING or was lagging.
        """
        health = self.health
        return health is None or not health.answered or (health.serving and not health.has_leader)

    @property
    def in_rotation(self) -> bool:
        return self.connected and not self.out_reason

    @property
    def serves_locally(self) -> bool:
        """Whether the member is out of the rotation only because it cannot reach a quorum."""
        health = self.health
        if not self.connected or health is None or not health.serving or health.corrupt:
            return False
        lacks_quorum = health.learner or not health.has_leader
        return lacks_quorum and not self.open_failures and self.waiting_since == inf

    @property
    def serves_any(self) -> bool:
        """Whether the member should receive ``ANY_MEMBER`` calls while others are available."""
        is_learner = self.health is not None and self.health.learner
        return self.in_rotation or (
            is_learner and not self.missing_revision and self.serves_locally
        )

    @property
    def has_known_distance(self) -> bool:
        """Whether ``round_trip`` rests on enough responses."""
        return self.samples >= (FAR_SAMPLES if self.round_trip > FAR_SECONDS else TRUSTED_SAMPLES)

    def is_late(self, now: float) -> bool:
        """Return whether the member has kept requests waiting for unusually long."""
        return now - self.waiting_since > self.late_after

    @property
    def awaits_first_response(self) -> bool:
        """Whether the connection's first call is in flight. Picks avoid adding a second one."""
        return self.in_flight > 0 and self.responded_at == -inf

    @property
    def recovery_probe_at(self) -> float | None:
        """When an ejected member's pending probe was sent, or else when its next one is due."""
        if not (self.out_reason and self.connected):
            return None
        return self.probe_at if self.probe is None else self.probe_sent_at

    # Transitions

    def leave(self, reason: str, now: float, *, silent: bool = False) -> None:
        """Leave the rotation, or replace the reason if the endpoint is already out."""
        if not self.out_reason:
            self.times_removed += 1
            self.out_since = now
        self.out_reason, self.out_for_silence = reason, silent

    def recover(self) -> None:
        """Return to the rotation and discard a probe result that is now stale."""
        if self.read_proves_recovery:
            self.health = None
        self.out_reason, self.failures, self.failed_probes = "", 0, 0
        self.drained = self.new_connection_works = False
        self.missing_revision = 0

    def on_response(self, now: float) -> None:
        """Record a response of any kind."""
        self.waiting_since = now if self.in_flight else inf

    def on_round_trip(self, seconds: float) -> None:
        """Record the duration of a request of any kind."""
        self.round_trip = min(self.round_trip, seconds)
        self.samples = min(self.samples + 1, TRUSTED_SAMPLES)

    def on_probed_round_trip(self, seconds: float) -> None:
        """Record a probe's round trip. Two slow probes in a row mean that the route has changed."""
        self.round_trip = max(self.round_trip, min(seconds, self.probed_round_trip))
        self.probed_round_trip = seconds
        self.on_round_trip(seconds)

    def on_no_response(self, now: float, silence: float) -> None:
        """Record a call that ended without a response. A call that ended early proves nothing."""
        if not self.in_flight and now - self.waiting_since < self.silence_limit(silence):
            self.waiting_since = inf

    def silence_limit(self, silence: float) -> float:
        """Return how many seconds the member may stay silent."""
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
        self.measured_at = [-inf] * len(RequestKind)
        self.check_expires_at = -inf
        self.revision = self.missing_revision = 0


@dataclass(slots=True)
class Watermark:
    """Tracker of the applied index that all members should have reached by now."""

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
        """Forget the index, because the cluster was restored from a snapshot or replaced."""
        self._old = self._new = inf, 0
