"""The calls about leases, and their results."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from ...protos import errors as table
from ...protos.etcdserverpb import (
    LeaseGrantRequest,
    LeaseLeasesRequest,
    LeaseRevokeRequest,
    LeaseTimeToLiveRequest,
)
from ...protos.rpcs import (
    LEASE_LEASE_GRANT,
    LEASE_LEASE_LEASES,
    LEASE_LEASE_REVOKE,
    LEASE_LEASE_TIME_TO_LIVE,
)
from ..arguments import INT64_MAX, INT64_MIN, flag, whole_number
from ..error_handler.classification import AttemptError
from ..error_handler.decision import Idempotency
from ..errors import (
    InvalidArgument,
    LeaseNotFound,
)
from ..interceptors.caller import Caller
from ..keys import LeaseLike, to_lease_id
from ..results import Header
from ..runtime.flow import Flow
from .until_known import until_known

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
    return grant_lease(call, ttl, id, timeout)


def revoke(
    call: Caller, lease: LeaseLike, *, timeout: float | None = None
) -> Flow[LeaseRevocation]:
    """Revoke a lease, which deletes its keys.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``. Raises LeaseNotFound.
    """
    return revoke_lease(call, lease, timeout)


def revoke_lease(
    call: Caller,
    lease: LeaseLike,
    timeout: float | None,
    ambiguous_failures: list[AttemptError] | None = None,
) -> Flow[LeaseRevocation]:
    """Revoke a lease; ``ambiguous_failures`` collects attempts that may have been applied."""
    request = LeaseRevokeRequest(ID=to_id(lease))
    reply = yield from call(
        LEASE_LEASE_REVOKE, request, timeout, ambiguous_failures=ambiguous_failures
    )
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


def to_ttl(ttl: int) -> int:
    """Check the seconds that a lease is to live. Raises InvalidArgument."""
    return whole_number("ttl", ttl, 1, MAX_TTL_SECONDS)


def to_id(lease: LeaseLike) -> int:
    """Return the id of a lease, which must not be None."""
    if lease is None:
        raise InvalidArgument("lease: a lease or its id is needed, not None")
    return to_lease_id(lease)


def to_chosen_id(lease_id: int) -> int:
    return whole_number("id", lease_id, INT64_MIN, INT64_MAX)


def grant_lease(
    call: Caller,
    ttl: int,
    lease_id: int,
    timeout: float | None,
    ambiguous_failures: list[AttemptError] | None = None,
) -> Flow[LeaseGrant]:
    # With a chosen id, a repeated grant would fail because its first attempt took the id
    kind = Idempotency.NON_IDEMPOTENT if lease_id else None
    request = LeaseGrantRequest(TTL=to_ttl(ttl), ID=to_chosen_id(lease_id))
    reply = yield from call(
        LEASE_LEASE_GRANT, request, timeout, kind=kind, ambiguous_failures=ambiguous_failures
    )
    return LeaseGrant(reply.ID, reply.TTL, Header.of(reply.header))


def revoke_until_known(call: Caller, lease_id: int, timeout: float | None) -> Flow[LeaseRevocation]:
    """Revoke a lease; again, until it is known to be gone. Raises LeaseNotFound."""
    seconds = call.timeout_seconds if timeout is None else timeout
    return until_known(
        lambda left, ambiguous_failures: revoke_lease(call, lease_id, left, ambiguous_failures),
        seconds,
    )


def lease_not_found(rpc: str) -> LeaseNotFound:
    """Return the error for a reply that means "not found" without being a refusal."""
    row = table.LEASE_NOT_FOUND
    return LeaseNotFound(row.text, code=row.code, rpc=rpc, attempts=1)
