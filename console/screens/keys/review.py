"""The summary of a plan that the user sees before confirming an action."""

from contextlib import aclosing
from dataclasses import dataclass, field
from typing import Final

from ...names import name_of
from ...reader import Reader
from .plan import Change, Origin, Plan
from .safeguards import Inspector, Verdict, is_destructive

MAX_KEYS: Final = 100_000
MAX_BYTES: Final = 256 << 20
MAX_LEASES: Final = 2_000
"""The review stops at any of these bounds. The action still checks every key."""
MAX_NAMED: Final = 5


@dataclass(slots=True)
class Group:
    """The changes that have the same risk and the same kind of owner."""

    risk: str
    """Empty for the safe changes."""
    kind: str
    count: int = 0
    names: list[str] = field(default_factory=list)
    """The first few keys."""
    deleted: int = 0
    overwritten: int = 0
    made_permanent: int = 0
    """The existing keys that lose their lease."""
    leased: int = 0
    """The existing keys that move to another lease."""


@dataclass(slots=True)
class Review:
    """The effects and risks of an action."""

    groups: list[Group] = field(default_factory=list)
    is_destructive: bool = False
    """Whether the safe changes alone need the cluster's name in production."""
    can_override: bool = True
    has_former_ttls: bool = True
    """Whether the TTL of every expired lease is known."""
    is_partial: bool = False
    """Whether the review stopped at a bound."""

    def add(self, change: Change, verdict: Verdict, origin: Origin) -> None:
        """Count a change."""
        group = self._group(verdict.risk or "", verdict.owner.kind if verdict.owner else "")
        group.count += 1
        group.deleted += change.value is None
        group.overwritten += change.value is not None and change.current is not None
        if change.changes_lease and not verdict.risk:
            is_leased = bool(change.lease or change.new_ttl_seconds)
            group.leased += is_leased
            group.made_permanent += not is_leased
        if len(group.names) < MAX_NAMED:
            group.names.append(name_of(change.key))
        if verdict.overwrites_release:
            self.can_override = False
        if verdict.risk == "expired" and not change.former_ttl_seconds:
            self.has_former_ttls = False
        if verdict.risk is None and is_destructive(change, origin):
            self.is_destructive = True

    def _group(self, risk: str, kind: str) -> Group:
        for group in self.groups:
            if (group.risk, group.kind) == (risk, kind):
                return group
        self.groups.append(Group(risk, kind))
        return self.groups[-1]


async def review_of(etcd: Reader, plan: Plan) -> Review:
    """Assess all parts of a plan, up to the bounds."""
    review, inspector = Review(), Inspector(etcd, plan.origin, plan.revision)
    count = size = 0
    async with aclosing(plan.changes) as changes:
        async for change in changes:
            if count >= MAX_KEYS or size >= MAX_BYTES or inspector.leases.lookups >= MAX_LEASES:
                review.is_partial = True
                break
            review.add(change, await inspector.assess(change), plan.origin)
            count += 1
            size += change.size
    return review
