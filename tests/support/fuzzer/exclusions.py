"""Requests that are never sent through an etcd, because they break the etcds themselves.

They are sent through a bundled member instead, which must make them safe for the whole cluster.
The only exception is in :meth:`Exclusions.is_unsafe_through_any_member`.
"""

from collections.abc import Callable
from typing import Any

from etcd_pinwheel.protos import rpcs

from .cluster import Outcome
from .messages import ROOT, Request, Token, operations
from .values import ALL_KEYS, INVALID_URLS

_ALL_RELEASES = ("3.5", "3.6", "3.7")
_QUOTA_ALARM = (-1, 1)
"""Stands for the NOSPACE alarms that any member can raise until the end of the round."""
_CERTAIN_REJECTIONS = ("denied", "not found", "is empty", "token", "is old", "txn request")


def read_that_may_fail_in_a_write_txn(request: Request) -> bool:
    """Only the proposer evaluates top-level reads, so it alone rejects the txn if a read fails."""
    if request.rpc is not rpcs.KV_TXN or request.depth:
        return False
    txn = request.message
    if not any(
        op.HasField("request_put") or op.HasField("request_delete_range") for op in operations(txn)
    ):
        return False
    is_root = request.user == ROOT and request.token is Token.VALID
    reads = [op for op in (*txn.success, *txn.failure) if op.HasField("request_range")]
    return any(op.request_range.revision or not is_root for op in reads)


def put_that_keeps_part_of_a_deleted_key(request: Request) -> bool:
    """The overlap check misses a delete with an open end, and the put then panics every etcd."""
    if request.rpc is not rpcs.KV_TXN:
        return False
    ops = list(operations(request.message))
    return _has_open_ended_delete(ops) and any(
        op.request_put.ignore_value or op.request_put.ignore_lease for op in ops
    )


def member_update_with_invalid_urls(request: Request) -> bool:
    """MemberUpdate does not validate its URLs, and every etcd panics when it applies them."""
    if request.rpc is not rpcs.CLUSTER_MEMBER_UPDATE:
        return False
    urls = request.message.peerURLs
    return not urls or any(url in INVALID_URLS for url in urls)


def name_too_long_for_bbolt(request: Request) -> bool:
    """A name is a bbolt key, and every etcd exits when it fails to store one."""
    is_add = request.rpc in (rpcs.AUTH_USER_ADD, rpcs.AUTH_ROLE_ADD)
    return is_add and len(request.message.name) > 32_768


def unknown_sort_target(request: Request) -> bool:
    """etcd 3.5 does not validate the sort options, and panics when it sorts by such a target."""
    ops = operations(request.message) if request.rpc is rpcs.KV_TXN else ()
    return any(op.request_range.sort_target not in range(5) for op in ops)


def unknown_alarm_action(request: Request) -> bool:
    """The entry has no effect, but the etcd that proposed it panics on the missing response."""
    return request.rpc is rpcs.MAINTENANCE_ALARM and request.message.action not in range(3)


def unknown_alarm_type(request: Request) -> bool:
    """Every etcd 3.5 panics when such an alarm is raised."""
    return _raises_alarm(request) and request.message.alarm not in range(3)


def unsupported_downgrade(request: Request) -> bool:
    """etcd 3.5 accepts a downgrade, and every etcd exits once the cluster version is lowered."""
    return _enables_downgrade(request)


def may_recreate_a_key(request: Request) -> bool:
    """Return whether a txn may delete a key and put it again. This alone is not excluded."""
    ops = list(operations(request.message)) if request.rpc is rpcs.KV_TXN else []
    return _has_open_ended_delete(ops) and any(op.HasField("request_put") for op in ops)


def _raises_alarm(request: Request) -> bool:
    return request.rpc is rpcs.MAINTENANCE_ALARM and request.message.action == 1


def _may_exceed_quota(request: Request) -> bool:
    return request.rpc is rpcs.KV_PUT and len(request.message.value) > 100_000


def _enables_downgrade(request: Request) -> bool:
    return request.rpc is rpcs.MAINTENANCE_DOWNGRADE and request.message.action == 1


def _has_open_ended_delete(ops: list[Any]) -> bool:
    return any(op.request_delete_range.range_end == ALL_KEYS for op in ops)


class Exclusions:
    """The rules for one etcd release."""

    def __init__(self, release: str) -> None:
        rules: dict[Callable[[Request], bool], tuple[str, ...]] = {
            read_that_may_fail_in_a_write_txn: ("3.5", "3.6"),
            put_that_keeps_part_of_a_deleted_key: _ALL_RELEASES,
            member_update_with_invalid_urls: _ALL_RELEASES,
            name_too_long_for_bbolt: _ALL_RELEASES,
            unknown_sort_target: ("3.5",),
            unknown_alarm_action: _ALL_RELEASES,
            unknown_alarm_type: ("3.5",),
            unsupported_downgrade: ("3.5",),
            self.request_that_may_be_forbidden_during_an_alarm: ("3.5",),
            self.inverted_range_during_a_downgrade: ("3.7",),
            self.compaction_to_a_recreated_key: _ALL_RELEASES,
        }
        self._rules = [rule for rule, releases in rules.items() if release in releases]
        self._recreating_revisions: set[int] = set()
        self.may_be_downgraded = False
        self._mishandles_alarms = release == "3.5"
        self.alarms: set[tuple[int, int]] = set()
        """The member ID and type of each alarm that may be active."""

    def must_run_alone(self, request: Request) -> bool:
        """Return whether a rule holds only if the request's member has applied all earlier ones."""
        if request.rpc in (rpcs.KV_COMPACT, rpcs.MAINTENANCE_DOWNGRADE):
            return True
        if self.inverted_range_during_a_downgrade(request):
            return True
        may_alarm = self.alarms or _raises_alarm(request) or _may_exceed_quota(request)
        return self._mishandles_alarms and bool(may_alarm)

    def is_unsafe_through_any_member(self, request: Request) -> bool:
        """etcd 3.5 honors only the last type of alarm that changed, until it restarts."""
        return self._mishandles_alarms and bool(self.alarms) and _raises_alarm(request)

    def rule_for(self, request: Request) -> str | None:
        """Return the name of a rule that forbids sending ``request`` through an etcd."""
        return next((rule.__name__ for rule in self._rules if rule(request)), None)

    def compaction_to_a_recreated_key(self, request: Request) -> bool:
        """If the revision deleted a key and put it again, etcd loses the value and later exits."""
        revisions = self._recreating_revisions
        return request.rpc is rpcs.KV_COMPACT and request.message.revision in revisions

    def inverted_range_during_a_downgrade(self, request: Request) -> bool:
        """3.6 and 3.7 permit different inverted ranges, and 3.7 ignores the cluster version."""
        if not self.may_be_downgraded or request.rpc is not rpcs.KV_TXN:
            return False
        ranges = [*request.message.compare]
        for op in operations(request.message):
            ranges += op.request_range, op.request_delete_range, *op.request_txn.compare
        return any(ALL_KEYS < each.range_end <= each.key for each in ranges)

    def request_that_may_be_forbidden_during_an_alarm(self, request: Request) -> bool:
        """etcd 3.5 checks no permissions during an alarm, unless it has restarted since."""
        return bool(self.alarms) and (request.user != ROOT or request.token is not Token.VALID)

    def record(self, request: Request, outcome: Outcome, known_revision: int) -> None:
        """Track alarms, downgrades, and the revisions that may have recreated a key."""
        message = request.message
        self.may_be_downgraded |= _enables_downgrade(request)
        if _may_exceed_quota(request):
            self.alarms.add(_QUOTA_ALARM)
        elif _raises_alarm(request):
            self.alarms.add((message.memberID, message.alarm))
        elif request.rpc is rpcs.MAINTENANCE_ALARM and message.action == 2 and not outcome.error:
            self.alarms.discard((message.memberID, message.alarm))
        if may_recreate_a_key(request):
            if not outcome.error:
                self._recreating_revisions.add(outcome.response.header.revision)
            elif not outcome.error.endswith(_CERTAIN_REJECTIONS):  # It may have been applied.
                self._recreating_revisions.update(range(known_revision - 20, known_revision + 20))
