"""Checks that keep a request out of the log while an etcd member would mishandle it.

They use this member's applied state, so they miss a change that commits while the request is in
flight.
"""

from __future__ import annotations

from ...protos.errors import PERMISSION_DENIED, UNKNOWN_METHOD, Refused
from ...protos.etcdserverpb import AlarmRequest, AlarmType, InternalRaftRequest, TxnRequest
from ..apply.applier import Applier
from ..apply.requests import WITHOUT_EFFECT
from ..auth.keys import is_well_formed
from ..auth.names import decode_name
from ..auth.user import ROOT_NAME
from ..mvcc.slices import run_to_end
from ..version import UNDECIDED_VERSION, release_of
from .member_kinds import MemberKinds


def check_proposal(applier: Applier, kinds: MemberKinds, request: InternalRaftRequest) -> None:
    """Raise ``Refused`` for a request that an etcd member would mishandle."""
    if applier.alarms.active or request.HasField("alarm"):
        _check_for_alarms(applier, kinds, request)
    if applier.auth.is_enabled and request.HasField("txn"):
        _check_inverted_ranges(applier, kinds, request)


def _check_for_alarms(applier: Applier, kinds: MemberKinds, request: InternalRaftRequest) -> None:
    """Protect etcd 3.5, which panics when an alarm of an unknown type is raised.

    After any other alarm is raised, it checks no permissions until the alarm is cleared or the
    member restarts. It would apply a request that this member rejects.
    """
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


def _check_inverted_ranges(
    applier: Applier, kinds: MemberKinds, request: InternalRaftRequest
) -> None:
    """Reject a non-root user's inverted range during an upgrade to etcd 3.7 or a downgrade from it.

    etcd 3.7 permits other inverted ranges than 3.6 does, whatever the cluster version is.
    """
    if applier.auth.is_at_least_3_7() and not applier.membership.downgrade_target:
        return
    programs = filter(None, kinds.other_programs())
    if not any(not each.is_bundled and each.release >= (3, 7) for each in programs):
        return
    is_root = applier.auth.has_role(decode_name(request.header.username), ROOT_NAME)
    if not is_root and _has_inverted_range(request.txn):
        raise Refused(PERMISSION_DENIED)


def _has_inverted_range(request: TxnRequest) -> bool:
    pending = [request]
    while pending:
        txn = pending.pop()
        ranges = [(compare.key, compare.range_end) for compare in txn.compare]
        for op in (*txn.success, *txn.failure):
            ranges += (
                (each.key, each.range_end) for each in (op.request_range, op.request_delete_range)
            )
            if op.HasField("request_txn"):
                pending.append(op.request_txn)
        if any(end and not is_well_formed(key, end) for key, end in ranges):
            return True
    return False
