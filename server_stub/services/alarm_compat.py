"""Protection for the etcd 3.5 members of a mixed cluster, which mishandle alarms.

Once an alarm is raised, etcd 3.5 checks no permissions until the alarm is cleared or the member
restarts. It would apply a request that this member rejects, so the request must stay out of the
log. It also panics when an alarm of an unknown type is raised.

The check uses this member's applied state, so it misses an alarm or an auth change that commits
while the request is in flight.
"""

from __future__ import annotations

from ...protos.errors import UNKNOWN_METHOD, Refused
from ...protos.etcdserverpb import AlarmRequest, AlarmType, InternalRaftRequest
from ..apply.applier import Applier
from ..apply.requests import WITHOUT_EFFECT
from ..mvcc.slices import run_to_end
from ..version import UNDECIDED_VERSION, release_of
from .member_kinds import MemberKinds


def check_proposal(applier: Applier, kinds: MemberKinds, request: InternalRaftRequest) -> None:
    """Raise ``Refused`` for a request that an etcd 3.5 member would mishandle."""
    if not applier.alarms.active and not request.HasField("alarm"):
        return
    release = release_of(applier.membership.version or UNDECIDED_VERSION)
    if release >= (3, 6) or kinds.are_all_bundled:
        return
    alarm = request.alarm
    if alarm.action == AlarmRequest.ACTIVATE and alarm.alarm not in AlarmType.values():
        raise Refused(UNKNOWN_METHOD)
    if applier.auth.is_enabled:
        for field, message in request.ListFields():
            if field.name != "header" and field.name not in WITHOUT_EFFECT:
                run_to_end(applier.authorizer.check_entry(field.name, request, message))
