"""The calls about leases, and their results."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, TypeAlias

from ...lazy_dataclasses import dataclass
from ...protos import errors as table
from ...protos.etcdserverpb import (
    LeaseGrantRequest,
    LeaseLeasesRequest,
    LeaseRevokeRequest,
    LeaseTimeToLiveRequest,
)
from ...protos.rpcs import (
    LEASE_LEASE_GRANT,
    LEASE_LEASE_KEEP_ALIVE,
    LEASE_LEASE_LEASES,
    LEASE_LEASE_REVOKE,
    LEASE_LEASE_TIME_TO_LIVE,
)
from ..arguments import INT64_MAX, INT64_MIN, flag, whole_number
from ..calls.caller import Caller
from ..calls.until_known import until_known
from ..errors import (
    InvalidArgument,
    LeaseLost,
    LeaseNotFound,
    PermissionDenied,
    Unauthenticated,
)
from ..keys import LeaseLike, to_lease_id
from ..policies.diagnosis import Trouble
from ..policies.error_handler import Kind
from ..results import Header
from ..runtime.clock import clock_that_counts_sleep
from ..runtime.flow import Flow
from .keep_alive import LossReason, Renewal

MAX_TTL_SECONDS: Final = 9_000_000_000


@dataclass(frozen=True, slots=True)
class LeaseGrant:
    """A lease that was granted."""

    id: int
    ttl: int
    """Seconds that it lives without being renewed; the server may grant more than requested."""
    header: Header


@dataclass(frozen=True, slots=True)
class LeaseRevocation:
    """A lease that was revoked."""

    revision: int
    """The revision that deleted its keys."""
    header: Header


@dataclass(frozen=True, slots=True)
class LeaseTimeToLive:
    """How long a lease will live, unless it is renewed."""

    id: int
    ttl: int
    """Seconds that remain, rounded to whole ones."""
    granted_ttl: int
    """Seconds that it was granted, and that each renewal sets it to."""
    keys: tuple[bytes, ...]
    """The keys attached to it, if requested."""
    header: Header


def grant(
    call: Caller,
    ttl: int,
    *,
    id: int = 0,  # noqa: A002 (etcd's own term)
    timeout: float | None = None,
) -> Flow[LeaseGrant]:
    """Grant a lease that lives for ``ttl`` seconds, without keeping it alive.

    ``id``: the lease's id; 0: the server chooses one. ``timeout``: seconds for the whole call;
    None: the client's ``timeout``. Raises LeaseExists when the id is taken, OutcomeUnknown when the
    lease may have been granted.
    """
    return _grant(call, ttl, id, timeout)


def revoke(
    call: Caller, lease: LeaseLike, *, timeout: float | None = None
) -> Flow[LeaseRevocation]:
    """Revoke a lease, which deletes its keys.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises LeaseNotFound.
    """
    return revoke_lease(call, lease, timeout)


def revoke_lease(
    call: Caller, lease: LeaseLike, timeout: float | None, doubts: list[Trouble] | None = None
) -> Flow[LeaseRevocation]:
    """Revoke a lease; ``doubts`` collects the failures after which it may have been revoked."""
    request = LeaseRevokeRequest(ID=to_id(lease))
    reply = yield from call(LEASE_LEASE_REVOKE, request, timeout, doubts=doubts)
    return LeaseRevocation(reply.header.revision, Header.of(reply.header))


def time_to_live(
    call: Caller, lease: LeaseLike, *, keys: bool = False, timeout: float | None = None
) -> Flow[LeaseTimeToLive]:
    """Read how long a lease will live.

    ``keys``: also return the keys attached to it. ``timeout``: seconds for the whole call; None:
    the client's ``timeout``. Raises LeaseNotFound when it has expired, was revoked, or never
    existed.
    """
    lease_id = to_id(lease)
    request = LeaseTimeToLiveRequest(ID=lease_id, keys=flag("keys", keys))
    reply = yield from call(LEASE_LEASE_TIME_TO_LIVE, request, timeout)
    if reply.TTL < 0:
        raise lease_not_found(LEASE_LEASE_TIME_TO_LIVE.path)
    # Before 3.4.32 and 3.5.14 a leader that has just been elected may answer 292 years
    ttl = min(reply.TTL, reply.grantedTTL)
    attached = tuple(reply.keys)
    return LeaseTimeToLive(lease_id, ttl, reply.grantedTTL, attached, Header.of(reply.header))


def list_(call: Caller, *, timeout: float | None = None) -> Flow[tuple[int, ...]]:
    """List the ids of all leases, in no particular order.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``.
    """
    reply = yield from call(LEASE_LEASE_LEASES, LeaseLeasesRequest(), timeout)
    return tuple(lease.ID for lease in reply.leases)


Opening: TypeAlias = Callable[[], Flow[tuple[LeaseGrant, Renewal]]]
"""Makes the flow that opens a lease to be kept alive; again, if the last one failed."""


def lease(
    call: Caller,
    ttl: int,
    *,
    id: int = 0,  # noqa: A002 (etcd's own term)
    timeout: float | None = None,
) -> Opening:
    """Return a lease that is granted on entering ``with``, and kept alive; see :class:`Lease`.

    ``ttl``: seconds that it outlives this process. ``id``: the lease's id; 0: the server chooses
    one. ``timeout``: seconds for granting it; None: the client's ``timeout``. Entering raises
    LeaseExists when the id is taken.
    """
    ttl, id = to_ttl(ttl), _to_chosen_id(id)  # noqa: A001
    return lambda: open_lease(call, ttl, id, timeout)


def to_ttl(ttl: int) -> int:
    """Check the seconds that a lease is to live. Raises InvalidArgument."""
    return whole_number("ttl", ttl, 1, MAX_TTL_SECONDS)


def to_id(lease: LeaseLike) -> int:
    """Return the id of a lease, which must not be None."""
    if lease is None:
        raise InvalidArgument("lease: a lease or its id is needed, not None")
    return to_lease_id(lease)


def _to_chosen_id(lease_id: int) -> int:
    return whole_number("id", lease_id, INT64_MIN, INT64_MAX)


def open_lease(
    call: Caller,
    ttl: int,
    lease_id: int,
    timeout: float | None,
    doubts: list[Trouble] | None = None,
) -> Flow[tuple[LeaseGrant, Renewal]]:
    """Grant a lease, and return it with its renewal.

    ``doubts`` collects the failures after which it may have been granted.
    """
    requested_at = clock_that_counts_sleep()
    granted = yield from _grant(call, ttl, lease_id, timeout, doubts)
    return granted, Renewal.granted(granted.id, granted.ttl, requested_at)


def _grant(
    call: Caller,
    ttl: int,
    lease_id: int,
    timeout: float | None,
    doubts: list[Trouble] | None = None,
) -> Flow[LeaseGrant]:
    # With a chosen id, a repeated grant would fail because its first attempt took the id
    kind = Kind.NON_REPEATABLE if lease_id else None
    request = LeaseGrantRequest(TTL=to_ttl(ttl), ID=_to_chosen_id(lease_id))
    reply = yield from call(LEASE_LEASE_GRANT, request, timeout, kind=kind, doubts=doubts)
    return LeaseGrant(reply.ID, reply.TTL, Header.of(reply.header))


def open_until_known(call: Caller, ttl: int) -> Opening:
    """Return the opening of a lease that is granted for a lock, say, and again without an answer.

    What an unanswered request may have granted has no keys, and expires.
    """
    return lambda: until_known(
        lambda left, doubts: open_lease(call, ttl, 0, left, doubts), call.timeout_seconds
    )


def revoke_until_known(call: Caller, lease_id: int, timeout: float | None) -> Flow[LeaseRevocation]:
    """Revoke a lease; again, until it is known to be gone. Raises LeaseNotFound."""
    seconds = call.timeout_seconds if timeout is None else timeout
    return until_known(lambda left, doubts: revoke_lease(call, lease_id, left, doubts), seconds)


def keep_alive(call: Caller, lease: LeaseLike, *, timeout: float | None = None) -> Opening:
    """Keep an existing lease alive, e.g. one granted by another process; use it in ``with``.

    Leaving the block only stops renewing it. ``timeout``: seconds for reading its time to live on
    entering; None: the client's ``timeout``. Entering raises LeaseNotFound.
    """

    def opening() -> Flow[tuple[LeaseGrant, Renewal]]:
        requested_at = clock_that_counts_sleep()
        found = yield from time_to_live(call, lease, timeout=timeout)
        renewal = Renewal(found.id, found.granted_ttl, requested_at + found.ttl, requested_at)
        return LeaseGrant(found.id, found.granted_ttl, found.header), renewal

    return opening


def renewed_ttl(renewal: Renewal) -> int:
    """Return the seconds that a lease lives after a single renewal, or raise why it failed."""
    if renewal.loss is LossReason.EXPIRED:
        raise lease_not_found(LEASE_LEASE_KEEP_ALIVE.path)
    if isinstance(renewal.cause, Unauthenticated | PermissionDenied):
        raise renewal.cause
    if renewal.loss is not None:
        raise LeaseLost(renewal.lease_id, renewal.loss.value) from renewal.cause
    assert renewal.renewed_ttl_seconds is not None
    return renewal.renewed_ttl_seconds


def lease_not_found(rpc: str) -> LeaseNotFound:
    """Return the error for a reply that means "not found" without being a refusal."""
    row = table.LEASE_NOT_FOUND
    return LeaseNotFound(row.text, code=row.code, rpc=rpc, attempts=1)
