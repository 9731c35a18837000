"""Cleanup after a raced lease grant, in which each attempt may create a lease.

The attempts cannot share a lease ID instead. A late one would then recreate a lease that has ended,
and its holder would keep renewing it without noticing that its keys are gone.
"""

from __future__ import annotations

from ...protos.etcdserverpb import LeaseGrantResponse, LeaseRevokeRequest
from ...protos.rpcs import LEASE_LEASE_REVOKE
from ..channel.channel import Channel
from ..runtime import events
from ..runtime.flow import AttemptFailed, Flow
from ..runtime.in_flight import InFlight
from .api import Proceed
from .call import Call


def revoke_surplus(
    channel: Channel, grant: Call, kept: LeaseGrantResponse, request: InFlight, send: Proceed
) -> Flow[None]:
    """Wait for a losing attempt, and revoke its lease. If that fails, the lease expires."""
    try:
        surplus = yield from channel.dispatcher.response_to(request)
        if surplus.ID != kept.ID and surplus.header.cluster_id == kept.header.cluster_id:
            revoke = LeaseRevokeRequest(ID=surplus.ID)
            call = Call(
                LEASE_LEASE_REVOKE, revoke, grant.options, grant.clock, grant.options.timeout
            )
            call.headers = grant.headers
            yield from send(call)
    except AttemptFailed:
        pass
    except Exception as error:
        events.unexpected_error(error)
