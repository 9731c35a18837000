"""The picker, which routes a busy client's routine requests while all is well.

Like grpc-go's pickers, it is a snapshot of the policy's decision. The driver asks it first, and
falls back to ``pick_for`` and ``done_for`` whenever it declines.

Rule 1: publishing. The policy publishes a picker for a request kind after a success, if further
requests are in flight and no member that it would choose is late, failing or unmeasured.

Rule 2: withdrawing. Every event and every failure withdraws all pickers. A picker also expires
after ``SAMPLE_SECONDS``, long before one of its members could become late.

Rule 3: sampling. A picker keeps each member's load and silence exact. Everything else, such as
latencies and Raft terms, is fed by the successes that it declines. Those are the first one after
its expiry, and the one that ends the wait for a quorum, about once per round trip.
"""

from math import inf

from ..api import Endpoint, PickInfo, RequestKind, ResponseHeader
from ..timing import SAMPLE_SECONDS
from .leader import LeaderTracker
from .members import Member
from .options import REVIEW_SECONDS, HealthAwareOptions
from .selection import Selector


class Picker:
    """The members for one kind of request, until ``expires_at``."""

    def __init__(
        self, pool: list[Member], selector: Selector, leader: LeaderTracker | None, now: float
    ) -> None:
        """``leader`` is None if a late request does not put the leader in doubt."""
        self._pool = pool
        self._members = {each.endpoint: each for each in pool}
        self._selector = selector
        self._leader = leader
        self.expires_at = now + SAMPLE_SECONDS

    def pick(self, request: PickInfo, now: float) -> Endpoint | None:
        """Choose the endpoint for a first attempt, or return None to decline."""
        if now >= self.expires_at or not request.is_small or request.is_extra or request.is_bulky:
            return None
        pool, leader = self._pool, self._leader
        member = pool[0] if len(pool) == 1 else self._selector.less_loaded(pool, now)
        member.on_pick(request, now)
        if leader and leader.doubt_at == inf:
            leader.await_response(member, now)
        return member.endpoint

    def succeeded(
        self,
        endpoint: Endpoint,
        request: PickInfo,
        header: ResponseHeader | None,
        sent_at: float,
        now: float,
    ) -> bool:
        """Record the success of any pick of this kind, or return False to decline."""
        member, leader = self._members.get(endpoint), self._leader
        if member is None or now >= self.expires_at or not request.is_small:
            return False
        if leader and sent_at >= leader.awaited_at:
            return False
        if request.min_revision and header is not None and header.revision < request.min_revision:
            return False
        member.on_success(now)
        return True


class Pickers:
    """The published pickers."""

    def __init__(
        self, options: HealthAwareOptions, selector: Selector, leader: LeaderTracker
    ) -> None:
        self._is_leader_aware = options.leader_aware
        self._selector = selector
        self._leader = leader
        self.by_kind: list[Picker | None] = [None] * len(RequestKind)
        """The list that the driver reads. It calls a picker under the balancer's lock."""

    def withdraw(self) -> None:
        for kind, picker in enumerate(self.by_kind):
            if picker is not None:
                picker.expires_at, self.by_kind[kind] = -inf, None  # a thread may still hold it

    def is_due(self, kind: RequestKind, now: float) -> bool:
        """Return whether a kind has no current picker."""
        picker = self.by_kind[kind]
        return picker is None or now >= picker.expires_at

    def publish(self, kind: RequestKind, now: float) -> None:
        """Publish a picker, unless the policy has to decide for each request."""
        leader, until = self._leader, now + SAMPLE_SECONDS
        if kind is RequestKind.WRITE and leader.member is not None:
            pool = [leader.member] if leader.gets_all_writes(now) else []
        else:
            pool = self._selector.preferred(kind, now)
        if pool and until <= leader.doubt_at and all(_is_calm(e, kind, now) for e in pool):
            has_doubts = self._is_leader_aware and kind is not RequestKind.SERIALIZABLE_READ
            self.by_kind[kind] = Picker(pool, self._selector, leader if has_doubts else None, now)


def _is_calm(member: Member, kind: RequestKind, now: float) -> bool:
    is_measured = now - member.latency.by_kind[kind].measured_at < REVIEW_SECONDS
    is_failing = member.health.failures or member.missing_revision
    return is_measured and not is_failing and not member.is_late(now + SAMPLE_SECONDS)
