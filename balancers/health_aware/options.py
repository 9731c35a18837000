"""The options and tuning constants of the ``health_aware`` policy."""

from collections.abc import Mapping
from dataclasses import dataclass, fields
from math import isfinite
from typing import Any, Final, get_args

from ..api import MonotonicReads
lazy from ...base.text.go_syntax import option_seconds

# Latency

MIN_LATE_SECONDS: Final = 0.03
"""A member counts as late after this long without a response, or longer if it is usually slow.
Lateness only diverts the next requests, so a false alarm costs little."""
BASELINE_MEMORY_SECONDS: Final = 120.0
"""The lifetime of a fastest response as evidence. It spans several routine probes."""
TRUSTED_SAMPLES: Final = 10
"""The number of responses after which a member's fastest one counts as its distance."""
FAR_SECONDS: Final = 0.015
FAR_SAMPLES: Final = 3
"""Fewer responses suffice for a member that is farther away than start-up noise can explain."""
ROUNDING_SECONDS: Final = 1e-6
"""The tolerance for a send time that is computed from a duration."""

# Selection

WINDOW_RATIO: Final = 1.1
"""The window extends to this multiple of the fastest latency, plus ``latency_window``."""
FAR_TRIAL_FACTOR: Final = 4
"""Trials are this many times less frequent for a member that is both slower and farther away."""
LOW_BANDWIDTH_SECONDS: Final = 30.0
"""The time for which bulky writes and candidates avoid a member whose link may be congested."""
REVIEW_SECONDS: Final = 0.05
"""The minimum interval between passes over all members, which saves a busy client CPU time."""

# Probes

REPROBE_TIMEOUT_FACTOR: Final = 10.0
"""The factor for the probe timeout after a failed probe. No call waits for that probe, and a busy
member would still have to process a timed-out probe in addition to the next one."""
MAX_SKIPPED_INTERVALS: Final = 6
"""The number of consecutive routine probes that successful calls may replace. Only a probe detects
a corrupt store."""
PROBE_JITTER: Final = 0.4
"""The fraction by which the delay of a probe varies, which spreads a fleet's probes."""

# Start-up

HANDSHAKE_SECONDS: Final = 1.0
"""The time without any handshake after which the client connects to further endpoints."""
POSTPONE_SECONDS: Final = 10.0
"""The mean delay of the connections beyond a majority, if the cluster is busy at start-up."""

# Quorum checks and candidate connections

ELECTION_SECONDS: Final = 1.5
"""The mean time until a new leader is elected, with etcd's defaults."""
CHECK_SECONDS: Final = 20.0
"""The timeout of a quorum check. An overloaded member also has to process the abandoned ones."""
MIN_FREE_CHECKS: Final = 3
"""The checks in flight that the budget never denies, because first attempts wait for them."""
LOOKUP_TIMEOUT_FACTOR: Final = 3.0
"""A leader lookup or a candidate may take this multiple of ``probe_timeout``, which outlasts an
election."""
RECHECK_SECONDS: Final = 0.05
"""The delay of a search after a failed check. It grows with each step, to avoid a busy loop."""
JITTER: Final = 0.2
"""The fraction by which the other delays vary. It is small, because failover waits for them."""
GRACE_SECONDS: Final = 0.1
"""The time that a silent member has to respond after another one. An election releases both."""
MAX_MILD_BACKOFF: Final = 1.5
"""The most by which stream checks slow down while the members are still usable."""
QUICK_CANDIDATES: Final = 6
"""The number of candidates before the backoff, which the budget's overdraft covers."""
REDIAL_GROWTH: Final = 1.5
"""The factor by which the delay of each further candidate grows."""
CANDIDATE_SPACING: Final = 8
"""The factor by which each further member that the client is connected to delays the candidates.
If several members are silent, an election is more likely than a lack of connections."""
QUORUM_CHECK_SECONDS: Final = 20.0
"""The default interval between quorum checks for streams. One costs etcd as much as six checks on
the stream itself."""

# The leader

MIN_SLOW_WRITE_SECONDS: Final = 0.02
"""A write counts as slow after this long, or after several times as long as the fastest write."""
MAX_USUAL_SECONDS: Final = 0.5
"""A slower write means an overload, wherever the members are."""
SHARE_STEP: Final = 0.1
"""The share that the leader regains with each fast write, and with each second of other writes."""
BUSY_GAP_SECONDS: Final = 1.0
"""Only gaps between writes below this count. Quiet clients would notice an overload too late."""
SPILL_SECONDS: Final = 300.0
"""The time in which it regains its whole share anyway. A fleet must not return all at once."""

DEFAULT_PROBE_SECONDS: Final = float("20")
DEFAULT_STREAM_CHECK_SECONDS: Final = float("2.25")
"""Defaults whose identity shows that the option was omitted. A subclass of float would not be
serializable, and Python may share the object of a literal with an application's."""
_DEFAULTS_BY_IDENTITY: Final = {
    "probe_interval": DEFAULT_PROBE_SECONDS,
    "stream_check_interval": DEFAULT_STREAM_CHECK_SECONDS,
}
_MAY_BE_ZERO: Final = ("hedge_ratio", "stream_check_interval")
_FRACTIONS: Final = ("hedge_ratio", "max_ejected_share")
_NOT_DURATIONS: Final = (*_FRACTIONS, "eject_after", "leader_aware", "monotonic_reads")


@dataclass(frozen=True, kw_only=True)
class HealthAwareOptions:
    """Options of the ``health_aware`` policy. Numbers must be positive unless noted.

    Args:
        probe_interval: Seconds between routine probes of a member. A successful quorum call defers
            the probe. Calls detect problems sooner than probes do, and frequent probes from ten
            thousand idle clients are a significant load (docs/benchmarks/fleet.md). If the option
            is omitted, a client that makes no calls probes half as often.
        probe_timeout: Timeout for each request of a probe, in seconds.
        reprobe_first: Initial backoff between probes of an ejected member, in seconds. It doubles
            after each failed probe.
        reprobe_max: Maximum of that backoff while the client makes calls, in seconds. An idle
            client backs off up to ``probe_interval``.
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
            client's streams. Zero disables the checks. If it is set, each check includes a quorum
            check. By default, those are 20 seconds apart, which costs far less.

    Raises:
        ValueError: An option has the wrong type or is out of range.
    """

    probe_interval: float = DEFAULT_PROBE_SECONDS
    probe_timeout: float = 1.0
    reprobe_first: float = 0.25
    reprobe_max: float = 2.0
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
    stream_check_interval: float = DEFAULT_STREAM_CHECK_SECONDS

    def __post_init__(self) -> None:
        for option in fields(self):
            value = getattr(self, option.name)
            if requirement := _unmet_requirement(option.name, value):
                raise ValueError(f"{option.name} must be {requirement}; got {value!r}")

    def __getstate__(self) -> dict[str, Any]:
        """Leave out the omitted options, because a pickle does not preserve identity."""
        defaults = _DEFAULTS_BY_IDENTITY
        return {
            name: each
            for name, each in vars(self).items()
            if name not in defaults or each is not defaults[name]
        }

    @classmethod
    def of(cls, options: Mapping[str, Any]) -> HealthAwareOptions:
        """Build the options from a mapping, such as the ``balancer_options`` setting.

        Args:
            options: Values by option name. Omitted options keep their defaults. A duration may be
                a string such as ``"500ms"``.

        Returns:
            The validated options.

        Raises:
            ValueError: An option is unknown or invalid. The message names it.
        """
        # Stored settings files may have this key, which has no effect
        options = {name: value for name, value in options.items() if name != "trial_within"}
        known = [option.name for option in fields(cls)]
        for name in options:
            if name not in known:
                valid = ", ".join(known)
                raise ValueError(f"health_aware has no option {name!r}; valid options: {valid}")
        return cls(**{name: _parsed(name, value) for name, value in options.items()})


def _parsed(name: str, value: Any) -> Any:
    """Convert a duration that is written as text to seconds. Raises ValueError."""
    if name in _NOT_DURATIONS or not isinstance(value, str):
        return value
    return option_seconds(name, value)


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
