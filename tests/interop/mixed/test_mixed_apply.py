"""Entries that once had different effects on a bundled member and on an etcd."""

import grpc
import pytest

from etcd_pinwheel import NoSpace, PermissionDenied, delete, get, put
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.mixed_clusters import ROOT, SECONDS, STEADY, assert_alike, client_of, enable_auth
from tests.support.server_stub.raw_protobuf import ODD_FIELDS, deep_txn, field, tag

APP = {"username": "app", "password": "secret"}


def send(member, method, request, token=""):
    """Send a serialized KV request, and return the error message, if any."""
    with grpc.insecure_channel(member.endpoint) as channel:
        call = channel.unary_unary(f"/etcdserverpb.KV/{method}")
        try:
            call(request, SECONDS, (("token", token),) if token else ())
        except grpc.RpcError as error:
            return error.details()
    return None


def add_app(member):
    with client_of(member) as client:
        client.auth.add_user("app", APP["password"])
        client.auth.add_role("app")
        client.auth.grant_permission("app", "/app/", prefix=True, write=True)
        client.auth.grant_role("app", "app")
    enable_auth(member)


def test_unusual_requests_leave_both_kinds_running_and_equal(etcd):
    with LocalCluster(*STEADY, "--bcrypt-cost=4", binaries=[etcd, None]) as cluster:
        theirs, bundled = cluster
        assert send(theirs, "Txn", deep_txn(120, b"deep")) is None
        for name, unknown in ODD_FIELDS.items():
            send(theirs, "Put", field(1, name.encode()) + unknown)  # 3.7 rejects some
        lease_as_fixed32 = tag(3, 5) + bytes(4)
        assert send(bundled, "Put", field(1, b"mistyped") + lease_as_fixed32) is None
        with client_of(bundled) as client:
            client.put("z", "old")
            revision = client.txn().then(delete("z", from_key=True), put("z")).commit().revision
            for _ in range(2):  # the second time, there is nothing left to compact safely
                client.compact(revision, physical=True)
        add_app(bundled)
        assert "user name is empty" in send(theirs, "Txn", deep_txn(120, b"no login"))

        with client_of(bundled, **APP) as app:
            with pytest.raises(PermissionDenied):
                app.txn().then(put("/app/x", "lost"), get("/secret")).commit()
            written, read = app.txn().then(put("/app/y", "v"), get("/app/y")).commit().responses
            assert [each.mod_revision for each in read.kvs] == [written.header.revision]
        assert_alike(cluster, **ROOT)
        with client_of(theirs, **ROOT) as root:
            found = {each.key for each in root.range("/", from_key=True).kvs}
        assert found - {name.encode() for name in ODD_FIELDS} == {
            b"/app/y",
            b"deep",
            b"mistyped",
            b"z",
        }


def test_the_alarm_of_a_user_who_reaches_the_quota_stops_writes_everywhere(etcd):
    flags = (*STEADY, "--bcrypt-cost=4", "--quota-backend-bytes=1000000")
    with LocalCluster(*flags, binaries=[etcd, None]) as cluster:
        theirs, bundled = cluster
        add_app(theirs)
        with client_of(theirs, **APP) as app, pytest.raises(NoSpace):
            app.put("/app/large", bytes(1_200_000))
        with client_of(bundled, **APP) as app, pytest.raises(NoSpace):
            app.put("/app/small", "v")
        assert_alike(cluster, **ROOT)
