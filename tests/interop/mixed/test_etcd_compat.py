"""A bundled member keeps requests that an etcd would mishandle out of the log."""

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.authpb import Permission
from etcd_pinwheel.protos.etcdserverpb import (
    NOSPACE,
    AlarmRequest,
    DeleteRangeRequest,
    DowngradeRequest,
)
from etcd_pinwheel.server_stub.local import LocalCluster
from etcd_pinwheel.server_stub.local.calls import CallFailed, Login, call, call_as
from tests.support.mixed_clusters import (
    ROOT,
    SECONDS,
    assert_alike,
    client_of,
    cluster_version,
    enable_auth,
)
from tests.support.real_etcds import release
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]


def test_etcd_3_5_gets_no_unknown_alarm_and_no_forbidden_request_during_an_alarm():
    with LocalCluster("--bcrypt-cost=4", binaries=[release("3.5").etcd, None]) as cluster:
        etcd, bundled = cluster
        with client_of(bundled) as client:
            client.put("k")
        with pytest.raises(CallFailed, match="unknown method"):
            call(bundled.endpoint, rpcs.MAINTENANCE_ALARM, AlarmRequest(action=1, alarm=9), SECONDS)
        alarm = AlarmRequest(action=AlarmRequest.ACTIVATE, alarm=NOSPACE)
        call(bundled.endpoint, rpcs.MAINTENANCE_ALARM, alarm, SECONDS)
        enable_auth(bundled)
        with pytest.raises(CallFailed, match="user name is empty"):
            call(bundled.endpoint, rpcs.KV_DELETE_RANGE, DeleteRangeRequest(key=b"k"), SECONDS)
        with client_of(etcd, **ROOT) as client:
            assert client.get("k") is not None
        assert_alike(cluster, **ROOT)


def test_an_inverted_range_is_rejected_during_a_downgrade_from_etcd_3_7(newest):
    """With these permissions, etcd 3.7 permits the range from g to a, and 3.6 does not."""
    with LocalCluster("--bcrypt-cost=4", binaries=[newest, None]) as cluster:
        bundled = cluster[1]

        def send(rpc, login=None, **fields):
            return call_as(login, bundled.endpoint, rpc, rpc.request(**fields), SECONDS)

        send(rpcs.AUTH_USER_ADD, name="app", password="secret")
        for role, key, end in (("1", b"a", b"j"), ("2", b"a", b"c"), ("3", b"g", b"j")):
            send(rpcs.AUTH_ROLE_ADD, name=role)
            perm = Permission(permType=Permission.READWRITE, key=key, range_end=end)
            send(rpcs.AUTH_ROLE_GRANT_PERMISSION, name=role, perm=perm)
            send(rpcs.AUTH_USER_GRANT_ROLE, user="app", role=role)
        eventually(lambda: cluster_version(bundled) == "3.7.0", SECONDS)
        send(rpcs.MAINTENANCE_DOWNGRADE, action=DowngradeRequest.ENABLE, version="3.6")
        eventually(lambda: cluster_version(bundled) == "3.6.0", SECONDS)
        enable_auth(bundled)
        txn = {"compare": [{"key": b"g", "range_end": b"a"}]}
        txn["success"] = txn["failure"] = [{"request_put": {"key": b"b"}}]
        with pytest.raises(CallFailed, match="permission denied"):
            send(rpcs.KV_TXN, Login("app", "secret"), **txn)
        with client_of(cluster[0], **ROOT) as client:
            assert client.get("b") is None
