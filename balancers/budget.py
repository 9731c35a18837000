"""The one budget for all work that a client's application did not ask for. No I/O.

Silence may mean a faulty member, which more work can get past, or an overload, which more work
prolongs. Canceling does not take the cost back, because etcd still finishes the work.

Rule 1: evidence. A wait that the cluster's latency explains justifies nothing, except trials
behind one address, where that latency may be one member's. If a later request has overtaken a
longer wait, the fault is local, and the work is free.

Rule 2: reserve. Otherwise, the work draws on a small reserve, which is enough to find the member
that still responds. Behind one address, each try is a random draw, so those may overdraw it.

Rule 3: trials. Beyond that, each kind of work gets one trial at a time, at growing intervals. A
trial tells a dead path from a slow cluster.

Rule 4: refill. Each response refills a part of the budget, and all of it once the cluster is prompt
again. Hedges only save time, so they have to be earned first, and stop when the reserve is spent.

Rule 5: stalls. Streams need no disk, so their prompt responses do not disprove slow calls. They do
end a stall that has silenced the streams too, which is all the evidence that an idle client gets.

First attempts and due lease renewals never ask the budget.
"""

from collections.abc import Callable
from enum import Enum, auto
from math import inf
from typing import Final, NamedTuple

from .timing import OVERLOAD_SECONDS, Responsiveness


class Work(Enum):
    """A kind of work. Each has its own trials, because only one may get past a given fault."""

    RETRY = auto()
    """An attempt that races an overdue one."""
    CHECK = auto()
    """A quorum check or a token check."""
    PROBE = auto()
    STREAM = auto()
    """A stream that races or replaces a silent one."""
    CONNECTION = auto()
    """An extra connection."""
    RECONNECT = auto()
    """The replacement of a connection whose ping is overdue."""
    LOGIN = auto()
    """A login that races an overdue one."""


RESERVE: Final = 4.0
"""The reserve, in RPCs. Every client of a fleet spends it at the start of an outage."""
OVERDRAFT: Final = 30.0
"""The limit for random draws. It covers six connections. If a load balancer chooses among three
members at random, all of them land on the faulty one in 1 of 729 cases."""
COSTS: Final = {
    Work.RETRY: 1.0,
    Work.CHECK: 1.0,
    Work.PROBE: 2.0,
    Work.STREAM: 2.0,
    Work.CONNECTION: 4.0,
    Work.RECONNECT: 4.0,
    Work.LOGIN: 8.0,
}
EARNED_PER_RESPONSE: Final = 0.1
"""On a slow cluster, extra work is limited to this fraction of the responses, plus the trials."""
MAX_SAVED_HEDGES: Final = 10.0

TRIAL_GROWTH: Final = 3.0
"""The factor by which each piece of work extends the interval of its kind. That starts at 3 s for
each RPC that the work costs."""
MIN_DRAW_SECONDS: Final = 3.0
DRAW_GROWTH: Final = 1.2
"""The same for random draws, once the overdraft is spent. Nothing else shows that a member behind
the load balancer has recovered, so their intervals grow slowly."""
MAX_TRIAL_SECONDS: Final = 10.0
"""The longest interval of a random draw, and of other work for each RPC that it costs."""
TRIAL_JITTER: Final = 0.25


class _Trial(NamedTuple):
    allowed_at: float
    seconds: float


_FIRST_TRIAL: Final = _Trial(-inf, 0.0)


class Budget:
    """A client's budget, and the signal that refills it.

    There is no lock, because an update that is lost between threads is harmless. ``draw`` returns a
    random number between 0 and 1.
    """

    __slots__ = ("_draw", "_stalled_at", "_trials", "_was_late", "cluster", "saved_hedges", "spent")

    def __init__(self, draw: Callable[[], float], prompt_seconds: float = OVERLOAD_SECONDS) -> None:
        self._draw = draw
        self.cluster = Responsiveness(prompt_seconds)
        self.spent = 0.0
        """Invariant: 0 <= spent <= OVERDRAFT."""
        self.saved_hedges = 0.0
        self._trials: dict[tuple[Work, bool], _Trial] = {}
        """The next trial of each kind, for direct work and for random draws."""
        self._stalled_at = -inf
        """The last sign of a stall, unless it has ended or a later request was slow."""
        self._was_late = False
        """Whether the last response on a stream was."""

    @property
    def is_exhausted(self) -> bool:
        """Whether the reserve cannot pay for another RPC."""
        return self.spent > RESERVE - 1.0

    def allows(self, work: Work, since: float, now: float, *, is_draw: bool = False) -> bool:
        """Decide whether to start some work, and pay for it if so.

        Args:
            work: The kind of work.
            since: When the latest request was sent that the work would make up for.
            now: Monotonic time in seconds.
            is_draw: Whether a load balancer chooses the member, so that a repetition may help.
        """
        if work in (Work.STREAM, Work.RECONNECT):
            self._stalled_at = now
        if self.cluster.explains(now - since, now):
            return is_draw and self._allows_trial(work, now, is_draw=True, is_covered=False)
        return self.cluster.has_overtaken(since) or self.allows_trial(work, now, is_draw=is_draw)

    def allows_trial(self, work: Work, now: float, *, is_draw: bool = False) -> bool:
        """Apply rules 2 and 3 alone, for work that has its own evidence."""
        is_covered = self.spent + COSTS[work] <= (OVERDRAFT if is_draw else RESERVE)
        return self._allows_trial(work, now, is_draw=is_draw, is_covered=is_covered)

    def _allows_trial(self, work: Work, now: float, *, is_draw: bool, is_covered: bool) -> bool:
        last = self._trials.get((work, is_draw), _FIRST_TRIAL)
        if not is_covered and now < last.allowed_at:
            return False
        if is_draw:
            seconds = max(0.0 if is_covered else DRAW_GROWTH * last.seconds, MIN_DRAW_SECONDS)
            self._trials[work, True] = self._pay(work, min(seconds, MAX_TRIAL_SECONDS), now)
        else:
            self.spend(work, now)
        return True

    def spend(self, work: Work, now: float) -> None:
        """Pay for work without asking, because it is bounded and first attempts wait for it."""
        cost, last = COSTS[work], self._trials.get((work, False), _FIRST_TRIAL)
        seconds = min(TRIAL_GROWTH * max(last.seconds, cost), MAX_TRIAL_SECONDS * cost)
        self._trials[work, False] = trial = self._pay(work, seconds, now)
        if work is Work.RECONNECT:  # it shows all that an extra connection would
            self._trials[Work.CONNECTION, False] = trial

    def _pay(self, work: Work, seconds: float, now: float) -> _Trial:
        """Pay for work, and return the next trial, which follows after about this long."""
        self.spent = min(self.spent + COSTS[work], OVERDRAFT)
        return _Trial(now + seconds * (1.0 + TRIAL_JITTER * (2 * self._draw() - 1)), seconds)

    def responded(self, seconds: float, now: float) -> None:
        """Record the response to a small request that took this long."""
        cluster = self.cluster
        cluster.measure(seconds, now)
        is_overloaded = cluster.is_overloaded(now)
        if not is_overloaded or cluster.prompt_seconds < seconds < now - self._stalled_at:
            self._stalled_at = -inf
        if self.spent:
            self.spent = max(self.spent - EARNED_PER_RESPONSE, 0.0)
            if not (self.spent and is_overloaded):
                self.refill()

    def responded_locally(self, seconds: float, now: float) -> None:
        """Record a response that needs no disk. A prompt one proves little."""
        if seconds > self.cluster.prompt_seconds:
            self.responded(seconds, now)
            self._stalled_at = now
        else:
            self.cluster.shorten_memory()

    def stream_responded(self, seconds: float, now: float, *, is_paced: bool = False) -> bool:
        """Apply rule 5. Return whether to ask again soon, because a stall may have just ended.

        With ``is_paced``, a proxy may delay the response on purpose, so a late one is no sample.
        """
        was_late, self._was_late = self._was_late, seconds > self.cluster.prompt_seconds
        if self._was_late and is_paced:
            self._stalled_at = now if self.spent else self._stalled_at
        elif self._was_late or self._stalled_at == -inf:
            self.responded_locally(seconds, now)
        else:
            self.responded(seconds, now)
        return self.spent > 0 and self._stalled_at > -inf and not (was_late and self._was_late)

    def refill(self) -> None:
        """Restore the whole budget, because the cluster responds in time."""
        self.spent, self._trials = 0.0, {}

    def save_for_hedges(self, hedges: float) -> None:
        """Add to the savings, or take from them. They may be overdrawn."""
        self.saved_hedges = min(self.saved_hedges + hedges, MAX_SAVED_HEDGES)

    def allows_hedge(self) -> bool:
        """Decide whether to hedge a read, and pay for it if so."""
        is_allowed = self.saved_hedges >= 1.0 and not self.is_exhausted
        self.saved_hedges -= is_allowed
        return is_allowed
