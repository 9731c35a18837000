"""When an attempt is overdue, so that a retry should race it. No I/O.

An overdue attempt keeps running, so a wrong guess costs an extra request but never the call.

Rule 1: the first retry waits long enough for a healthy member to respond.
Rule 2: the other endpoints follow at the same interval, or sooner if they would not all get a turn.
Rule 3: a member serves a waiting read when it can, but may have dropped a proposal. So a proposal
is also sent again on a connection that has an attempt, at doubling intervals. So is any call on a
connection to a proxy, which first counts as ``PROXY_TRIES`` endpoints. Those retries go in pairs,
because a round robin could otherwise fall into step with the client and repeat its choice.
Rule 4: retries prolong an overload. Slow responses delay them, and the budget has to allow them.
Rule 5: every copy of a bulky proposal crosses the peer links, ahead of all later writes. It gets
one raced retry, and none soon after a first attempt has beaten its copy. Only a new connection
justifies a further copy.
"""

from collections.abc import Sequence
from math import inf
from typing import Any, Final, NamedTuple

from ...balancers.budget import Budget
from ...balancers.timing import MEMORY_SECONDS, overdue_after
from ...protos import rpcs
from ...protos.rpc import Rpc
from .request_kinds import is_write, reads_only

EARLY_SECONDS: Final = 1.0
"""The time after which a small request is overdue. A follower forwards writes to its leader. If
that leader has just died, the follower does not respond for seven seconds, although a new leader
is elected after one or two."""
STALL_SECONDS: Final = 0.5
"""The time without progress after which the balancer hears of an attempt. Behind a load balancer,
it has to find another member before a retry can go there."""
LATE_SECONDS: Final = 2.0
LATE_SHARE: Final = 0.25
"""An expensive request is overdue after this time or share of its timeout, whichever is more.
So is a proposal on a slow cluster."""
LOGIN_SECONDS: Final = 5.0
"""The limit of that time for a login, because other calls may be waiting for it."""
MIN_TURN_SHARE: Final = 0.25
"""The share of the usual interval that each untried endpoint gets at least, if time is short."""
PROXY_TRIES: Final = 5
"""If a proxy chooses among three members at random, 0.4% of the calls reach only the faulty one."""


class RaceInfo(NamedTuple):
    """The properties of a call that determine when it is overdue."""

    timeout: float
    is_expensive: bool = False
    """Whether it is a login, or a read that may cover any number of keys."""
    is_proposal: bool = False
    """Whether it goes through the Raft log."""
    is_bulky: bool = False
    """Whether it is a large write."""
    is_proxied: bool = False
    """Whether a retry on the same connection may reach another member."""

    @classmethod
    def of(
        cls, rpc: Rpc[Any, Any], request: Any, timeout: float, *, is_bulky: bool = False
    ) -> RaceInfo:
        """Describe a call."""
        if rpc is rpcs.AUTH_AUTHENTICATE:  # password hashing is deliberately slow
            return cls(min(timeout, LOGIN_SECONDS / LATE_SHARE), True, True)
        return cls(timeout, _may_be_large(rpc, request), is_write(rpc, request), is_bulky)


class AttemptTimeouts:
    """The retry schedule of one client. An update lost between threads is harmless."""

    def __init__(self, first_share: float, budget: Budget) -> None:
        """Make attempts overdue after at most ``first_share`` of the timeout. 1 means never."""
        self.first_share = first_share
        self._budget = budget
        self._bulky_at = -inf
        """When bulky proposals may be raced again. Prompt responses are too small to tell."""

    def is_throttled(self, now: float) -> bool:
        """Return whether rule 4 may delay a retry."""
        budget = self._budget
        return budget.cluster.is_overloaded(now) or budget.is_exhausted

    def bulky_race_was_futile(self, now: float) -> None:
        """Record that a bulky proposal has beaten its copy, so it merely needed the time."""
        self._bulky_at = now + MEMORY_SECONDS

    def delay(self, call: RaceInfo, now: float) -> float:
        """Return the seconds without progress after which an attempt is overdue."""
        if self.first_share == 1.0:
            return inf
        late = min(self.first_share * call.timeout, max(LATE_SECONDS, LATE_SHARE * call.timeout))
        usual = late if call.is_expensive else min(late, EARLY_SECONDS)
        latency = self._budget.cluster.latency(now)
        delay = overdue_after(latency, usual)
        return min(delay, max(late, latency)) if call.is_proposal else delay

    def retry_at(
        self,
        call: RaceInfo,
        sent_at: Sequence[float],
        endpoints: int,
        unused: int,
        now: float,
        left: int = 0,
    ) -> float:
        """Return when the next retry is due, or ``math.inf`` if none is.

        Args:
            call: The description of the call.
            sent_at: When each attempt in flight was sent, oldest first.
            endpoints: The number of endpoints.
            unused: The number of ready connections that have none of these attempts.
            now: Monotonic time in seconds.
            left: The number of further attempts, on connections that the channel has left.
        """
        if call.is_proxied:
            unused, endpoints = max(unused, PROXY_TRIES - len(sent_at)), endpoints + PROXY_TRIES
        elif not (unused or call.is_proposal):
            return inf
        if call.is_bulky and (len(sent_at) + left > 1 or now < self._bulky_at):
            return inf
        delay, first, last = self.delay(call, now), sent_at[0], sent_at[-1]
        is_sweeping = unused and len(sent_at) < endpoints
        if self._budget.cluster.is_overloaded(now) or not is_sweeping:
            return last + max(delay, last - first)
        latest = first + call.timeout - (unused + 1) * MIN_TURN_SHARE * delay
        share = MIN_TURN_SHARE if call.is_proxied and len(sent_at) % 2 == 0 else 1.0
        return max(first + delay, min(last + share * delay, latest))


def _may_be_large(rpc: Rpc[Any, Any], request: Any) -> bool:
    if rpc is rpcs.KV_RANGE:
        return bool(request.range_end) and not request.count_only
    if rpc is rpcs.KV_TXN:
        return reads_only(request)
    return rpc is rpcs.MAINTENANCE_HASH or rpc is rpcs.MAINTENANCE_HASH_KV
