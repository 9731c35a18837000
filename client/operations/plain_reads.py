"""The substitute for a read-only transaction, on the releases of etcd that it could crash."""

from collections.abc import Iterable
from typing import Final

from ...balancers.api import Consistency
from ...protos.etcdserverpb import RangeRequest, StatusRequest, TxnResponse
from ...protos.rpcs import KV_RANGE, MAINTENANCE_STATUS
from ..error_handler.request_kinds import CRASHING_VERSIONS
from ..errors import CallError, NotSent
from ..interceptors.caller import Caller
from ..runtime.flow import Flow

MAX_VERSION_SECONDS: Final = 1.0
"""A proxy that forwards only the KV service may never let the request through."""


def needs_plain_reads(caller: Caller, deadline: float) -> Flow[bool]:
    """Return whether a member runs such a release. A client asks at most once."""
    channel = caller.channel
    with channel.dispatcher.lock:
        checked = {each.info.version for each in channel.pool.current.values()} - {None}
    if checked:
        return not checked.isdisjoint(CRASHING_VERSIONS)
    if channel.sampled_version is None:
        channel.record_version((yield from _ask_for_version(caller, deadline)))
    return channel.sampled_version in CRASHING_VERSIONS


def _ask_for_version(caller: Caller, deadline: float) -> Flow[str | None]:
    """Return a member's version, an empty string if it is not available, or None to ask again."""
    seconds = min(caller.left(deadline) / 4, MAX_VERSION_SECONDS)
    try:
        status = yield from caller.internal().invoke(
            MAINTENANCE_STATUS, StatusRequest(), seconds, need=Consistency.ANY_MEMBER
        )
    except NotSent:
        return None
    except CallError:
        return ""
    return status.version


def read_plainly(
    caller: Caller, reads: Iterable[RangeRequest], need: Consistency, deadline: float
) -> Flow[TxnResponse]:
    """Send reads one by one, at the revision of the first, and respond like their transaction."""
    merged = TxnResponse(succeeded=True)
    for read in reads:
        read.revision = read.revision or merged.header.revision
        response = yield from caller.invoke(KV_RANGE, read, caller.left(deadline), need=need)
        if not merged.responses:
            merged.header.CopyFrom(response.header)
        merged.responses.add(response_range=response)
    return merged
