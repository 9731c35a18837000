"""The checks that keep a request out of the log for the sake of etcd members."""

from types import SimpleNamespace

import pytest

from etcd_pinwheel.protos.errors import PERMISSION_DENIED, Refused
from etcd_pinwheel.protos.etcdserverpb import NOSPACE, AlarmRequest, InternalRaftRequest
from etcd_pinwheel.server_stub.auth.user import User
from etcd_pinwheel.server_stub.mvcc.slices import KEYS_PER_SLICE, run_to_end
from etcd_pinwheel.server_stub.services.etcd_compat import check_proposal, check_txn_proposal
from tests.support.server_stub.machine import Machine, put

PERMITTED = {"request_put": {"key": b"own"}}
FORBIDDEN = {"request_put": {"key": b"other"}}
INVERTED = {"request_range": {"key": b"z", "range_end": b"a"}}
LONG_SLICES = 10


class MixedCluster:
    """A member's applied state, with a user who may write one key, next to an etcd."""

    def __init__(self, version, etcd, *, has_alarm=False):
        machine = Machine()
        machine.applier.membership.set_version(version)
        if has_alarm:
            machine(alarm={"action": AlarmRequest.ACTIVATE, "alarm": NOSPACE})
        for name in ("root", "app"):
            machine(auth_user_add={"name": name, "options": {"no_password": True}})
            machine(auth_role_add={"name": name})
            machine(auth_user_grant_role={"user": name, "role": name})
        permission = {"permType": "READWRITE", "key": b"own"}
        machine(auth_role_grant_permission={"name": "app", "perm": permission})
        machine(auth_enable={})
        self.applier = machine.applier
        self.kinds = SimpleNamespace(are_all_bundled=False, has_etcd=lambda at: etcd >= at)

    def signed(self, **request):
        return User("app", self.applier.auth.revision).signed(InternalRaftRequest(**request))

    def check_txn(self, *ops):
        return check_txn_proposal(self.applier, self.kinds, self.signed(txn={"success": ops}))


def is_denied(check):
    try:
        check()
    except Refused as refused:
        if refused.refusal is not PERMISSION_DENIED:
            raise
        return True
    return False


@pytest.mark.parametrize(
    ("version", "has_alarm", "expected"),
    [("3.5.0", True, True), ("3.5.0", False, False), ("3.6.0", True, False)],
)
def test_permissions_are_checked_before_proposing_only_during_an_alarm_on_3_5(
    version, has_alarm, expected
):
    cluster = MixedCluster(version, (3, 5), has_alarm=has_alarm)
    request = cluster.signed(**put(b"other"))
    assert is_denied(lambda: check_proposal(cluster.applier, cluster.kinds, request)) is expected
    assert is_denied(lambda: run_to_end(cluster.check_txn(FORBIDDEN))) is expected
    assert not is_denied(lambda: run_to_end(cluster.check_txn(PERMITTED)))


@pytest.mark.parametrize(
    ("version", "etcd", "expected"),
    [("3.6.0", (3, 7), True), ("3.6.0", (3, 6), False), ("3.7.0", (3, 7), False)],
)
def test_an_inverted_range_is_rejected_only_during_an_upgrade_to_3_7(version, etcd, expected):
    work = MixedCluster(version, etcd).check_txn({"request_txn": {"failure": [INVERTED]}})
    assert is_denied(lambda: run_to_end(work)) is expected


@pytest.mark.parametrize(
    ("version", "etcd", "has_alarm"), [("3.5.0", (3, 5), True), ("3.6.0", (3, 7), False)]
)
def test_a_long_txn_is_checked_in_slices(version, etcd, has_alarm):
    ops = [{"request_txn": {"success": [PERMITTED] * 100}}] * (LONG_SLICES * KEYS_PER_SLICE // 100)
    work = MixedCluster(version, etcd, has_alarm=has_alarm).check_txn(*ops)
    assert sum(1 for _ in work) >= 2 * LONG_SLICES, "two passes"
