"""Checks that keep a request out of the log while an etcd member would mishandle it.

They use this member's applied state, so they miss a change that commits while the request is in
flight.
"""

from ...protos.errors import PERMISSION_DENIED, UNKNOWN_METHOD, Refused
from ...protos.etcdserverpb import AlarmRequest, AlarmType, InternalRaftRequest
from ..apply.applier import Applier
from ..apply.requests import WITHOUT_EFFECT
from ..auth.names import decode_name
from ..auth.user import ROOT_NAME
from ..mvcc.slices import Work, run_to_end
from .member_kinds import MemberKinds
from .txn_compat import check_puts, has_inverted_range


def check_proposal(applier: Applier, kinds: MemberKinds, request: InternalRaftRequest) -> None:
    """Raise ``Refused`` for a request that an etcd member would mishandle.

    A transaction can take too long to check here, so its handler runs :func:`check_txn_proposal`.
    """
    may_meet_alarm = applier.alarms.active or request.HasField("alarm")
    if not may_meet_alarm or request.HasField("txn") or not _may_have_etcd_3_5(applier, kinds):
        return
    alarm = request.alarm
    if alarm.action == AlarmRequest.ACTIVATE and alarm.alarm not in AlarmType.values():
        raise Refused(UNKNOWN_METHOD)  # etcd 3.5 would panic
    run_to_end(_check_permissions(applier, request))


def check_txn_proposal(
    applier: Applier, kinds: MemberKinds, request: InternalRaftRequest
) -> Work[None]:
    """Raise ``Refused`` for a transaction that an etcd member would mishandle."""
    yield from check_puts(request.txn)
    if applier.alarms.active and _may_have_etcd_3_5(applier, kinds):
        yield from _check_permissions(applier, request)
    if applier.auth.is_enabled and _etcds_differ_on_inverted_ranges(applier, kinds):
        is_root = applier.auth.has_role(decode_name(request.header.username), ROOT_NAME)
        if not is_root and (yield from has_inverted_range(request.txn)):
            raise Refused(PERMISSION_DENIED)


def _may_have_etcd_3_5(applier: Applier, kinds: MemberKinds) -> bool:
    return applier.membership.release < (3, 6) and not kinds.are_all_bundled


def _check_permissions(applier: Applier, request: InternalRaftRequest) -> Work[None]:
    """Reject a request now, because etcd 3.5 would apply it while this member rejects it.

    After an alarm is raised, etcd 3.5 checks no permissions until it is cleared or etcd restarts.
    """
    if applier.auth.is_enabled:
        for field, message in request.ListFields():
            if field.name != "header" and field.name not in WITHOUT_EFFECT:
                yield from applier.authorizer.check_entry(field.name, request, message)


def _etcds_differ_on_inverted_ranges(applier: Applier, kinds: MemberKinds) -> bool:
    """Return whether the cluster is being upgraded to etcd 3.7 or downgraded from it.

    etcd 3.7 permits other inverted ranges than 3.6 does, whatever the cluster version is.
    """
    if applier.membership.release >= (3, 7) and not applier.membership.downgrade_target:
        return False
    return kinds.has_etcd((3, 7))
