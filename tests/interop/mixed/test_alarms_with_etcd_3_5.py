"""etcd 3.5 checks no permissions during an alarm, and panics on an unknown alarm type."""

from __future__ import annotations

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import NOSPACE, AlarmRequest, DeleteRangeRequest
from etcd_pinwheel.server_stub.local import LocalCluster
from etcd_pinwheel.server_stub.local.calls import CallFailed, call
from tests.support.mixed_clusters import ROOT, SECONDS, assert_alike, client_of, enable_auth
from tests.support.real_etcds import release

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]


def test_a_bundled_member_keeps_such_requests_out_of_the_log():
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
