"""Unary operations of the Lease API, and their results."""

from collections.abc import Callable
from contextlib import suppress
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
from ..arguments import INT64_MAX, INT64_MIN, Duration, Ttl, flag, whole_number, whole_seconds
from ..error_handler.classification import AttemptError
from ..error_handler.decision import Idempotency
from ..errors import CallError, InvalidArgument, LeaseExists, LeaseNotFound, Refused
from ..interceptors.caller import Caller
from ..keys import LeaseLike, to_lease_id
from ..results import Header
from ..runtime.flow import Flow
from .until_known import until_known

MAX_TTL_SECONDS: Final = 9_000_000_000


@dataclass(frozen=True, slots=True)
class LeaseGrant:
    """The result of granting a lease."""

    id: int
    """The lease ID."""
    ttl: int
    """The granted time to live in seconds, which may be longer than requested."""
    header: Header


@dataclass(frozen=True, slots=True)
class LeaseRevocation:
    """The result of revoking a lease."""

    revision: int
    """The revision at which the lease's keys were deleted."""
    header: Header


@dataclass(frozen=True, slots=True)
class LeaseTimeToLive:
    """A lease's remaining time to live."""

    id: int
    """The lease ID."""
    ttl: int
    """Whole seconds until the lease expires, unless it is renewed."""
    granted_ttl: int
    """The granted time to live in seconds. Each renewal resets ``ttl`` to this value."""
    keys: tuple[bytes, ...]
    """The attached keys, if they were requested."""
    header: Header


def grant(
    caller: Caller,
    ttl: Ttl,
    *,
    id: int = 0,  # noqa: A002 (etcd's own term)
    timeout: Duration | None = None,
) -> Flow[LeaseGrant]:
    """Grant a lease without keeping it alive."""
    return grant_lease(caller, ttl, id, timeout)


def revoke(
    caller: Caller, lease: LeaseLike, *, timeout: Duration | None = None
) -> Flow[LeaseRevocation]:
    """Revoke a lease."""
    return revoke_lease(caller, lease, timeout)


def revoke_lease(
    caller: Caller,
    lease: LeaseLike,
    timeout: Duration | None,
    ambiguous_failures: list[AttemptError] | None = None,
) -> Flow[LeaseRevocation]:
    """Revoke a lease. ``ambiguous_failures`` collects attempts that may have been applied."""
    request = LeaseRevokeRequest(ID=to_id(lease))
    response = yield from caller.invoke(
        LEASE_LEASE_REVOKE, request, timeout, ambiguous_failures=ambiguous_failures
    )
    return LeaseRevocation(response.header.revision, Header.of(response.header))


def time_to_live(
    caller: Caller, lease: LeaseLike, *, keys: bool = False, timeout: Duration | None = None
) -> Flow[LeaseTimeToLive]:
    """Read a lease's remaining time to live."""
    lease_id = to_id(lease)
    request = LeaseTimeToLiveRequest(ID=lease_id, keys=flag("keys", keys))
    response = yield from caller.invoke(LEASE_LEASE_TIME_TO_LIVE, request, timeout)
    if response.TTL < 0:
        raise lease_not_found(LEASE_LEASE_TIME_TO_LIVE.path)
    # Before etcd 3.4.32 and 3.5.14, a newly elected leader may report 292 years.
    ttl = min(response.TTL, response.grantedTTL)
    attached = tuple(response.keys)
    return LeaseTimeToLive(lease_id, ttl, response.grantedTTL, attached, Header.of(response.header))


def list_(caller: Caller, *, timeout: Duration | None = None) -> Flow[tuple[int, ...]]:
    """List the lease IDs."""
    response = yield from caller.invoke(LEASE_LEASE_LEASES, LeaseLeasesRequest(), timeout)
    return tuple(lease.ID for lease in response.leases)


def write_on_new_lease[T](
    caller: Caller,
    ttl: int,
    timeout: Duration | None,
    write: Callable[[int, float], Flow[T]],
    is_written: Callable[[T], bool] = lambda _: True,
) -> Flow[T]:
    """Grant a lease that is never renewed, and run ``write(lease_id, seconds_left)``.

    The lease is revoked if the key was definitely not written, so that an application that keeps
    retrying does not fill etcd with leases.
    """
    deadline = caller.deadline(timeout)
    lease_id = (yield from grant(caller, ttl, timeout=caller.left(deadline))).id

    def discard() -> Flow[None]:
        with suppress(CallError):  # then it expires
            yield from revoke(caller, lease_id, timeout=caller.left(deadline))

    try:
        result = yield from write(lease_id, caller.left(deadline))
    except Refused:
        yield from discard()
        raise
    if not is_written(result):
        yield from discard()
    return result


def to_ttl(ttl: Ttl) -> int:
    """Validate a time to live, and return it in whole seconds."""
    return whole_seconds("ttl", ttl, 1, MAX_TTL_SECONDS)


def to_id(lease: LeaseLike) -> int:
    """Return the ID of a lease that is required."""
    if lease is None:
        raise InvalidArgument("lease must be a lease or a lease ID; got None")
    return to_lease_id(lease)


def to_chosen_id(lease_id: int) -> int:
    """Validate a lease ID that the application requests."""
    return whole_number("id", lease_id, INT64_MIN, INT64_MAX)


def grant_lease(
    caller: Caller,
    ttl: Ttl,
    lease_id: int,
    timeout: Duration | None,
    ambiguous_failures: list[AttemptError] | None = None,
) -> Flow[LeaseGrant]:
    """Grant a lease. ``ambiguous_failures`` collects attempts that may have been applied."""
    # With a requested ID, a retry would fail if the first attempt had already taken that ID.
    kind = Idempotency.NON_IDEMPOTENT if lease_id else None
    request = LeaseGrantRequest(TTL=to_ttl(ttl), ID=to_chosen_id(lease_id))
    response = yield from caller.invoke(
        LEASE_LEASE_GRANT, request, timeout, kind=kind, ambiguous_failures=ambiguous_failures
    )
    return LeaseGrant(response.ID, response.TTL, Header.of(response.header))


def grant_until_known(caller: Caller, ttl: Ttl, seconds: float) -> Flow[LeaseGrant]:
    """Grant a lease, retrying after ambiguous failures. A surplus lease has no keys and expires."""
    return until_known(
        lambda left, ambiguous_failures: grant_lease(caller, ttl, 0, left, ambiguous_failures),
        seconds,
    )


def ensure_granted(caller: Caller, ttl: Ttl, lease_id: int, seconds: float) -> Flow[bool]:
    """Grant a lease with this ID, retrying after ambiguous failures. Return False if it exists."""

    def attempt(left: float, ambiguous_failures: list[AttemptError]) -> Flow[bool]:
        try:
            yield from grant_lease(caller, ttl, lease_id, left, ambiguous_failures)
        except LeaseExists:
            return False
        return True

    return until_known(attempt, seconds)


def revoke_until_known(
    caller: Caller, lease_id: int, timeout: Duration | None
) -> Flow[LeaseRevocation]:
    """Revoke a lease, retrying until the outcome is known. Raises LeaseNotFound."""
    return until_known(
        lambda left, ambiguous_failures: revoke_lease(caller, lease_id, left, ambiguous_failures),
        caller.resolve_timeout(timeout),
    )


def lease_not_found(rpc: str) -> LeaseNotFound:
    """Build the error for a successful response that means "lease not found"."""
    row = table.LEASE_NOT_FOUND
    return LeaseNotFound(row.text, code=row.code, rpc=rpc, attempts=1)
