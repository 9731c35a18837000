"""A bundled member whose store was altered fences itself, and the others keep serving."""

import urllib.error
import urllib.request

import grpc
import pytest
from grpc_health.v1 import health_pb2, health_pb2_grpc

from etcd_pinwheel import CallError, Corrupt
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.faults.bad_disk import change_a_value, shift_auth_revision
from tests.support.mixed_clusters import (
    ROOT,
    SECONDS,
    client_of,
    enable_auth,
)
from tests.support.waiting import eventually, wait_for_output

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]

FENCED = "this member has diverged"


def http_status(member, path):
    try:
        with urllib.request.urlopen(member.client_url + path, timeout=SECONDS) as response:
            return response.status
    except urllib.error.HTTPError as error:
        with error:
            return error.code


def put_succeeds(member, **login):
    def put():
        with client_of(member, **login) as client:
            return client.put("probe")

    return eventually(put, SECONDS, ignoring=CallError)


def stop_up_to_date(member, **login):
    assert put_succeeds(member, **login)
    member.stop()


def start_checking(member):
    member.flags += ("--divergence-check-time=100ms",)
    member.start()


def assert_fenced(member, **login):
    wait_for_output(member, FENCED)
    with client_of(member, **login) as client, pytest.raises(Corrupt):
        client.put("k")
    statuses = [http_status(member, path) for path in ("/health", "/readyz", "/livez")]
    assert statuses == [503, 503, 200]
    with grpc.insecure_channel(member.endpoint) as channel:
        health = health_pb2_grpc.HealthStub(channel)
        found = health.Check(health_pb2.HealthCheckRequest(), timeout=SECONDS)
    assert found.status == health_pb2.HealthCheckResponse.NOT_SERVING


@pytest.mark.parametrize("peers", ["etcd", "bundled"])
def test_a_member_with_an_altered_value_stays_fenced_and_keeps_voting(newest, peers):
    binary = newest if peers == "etcd" else None
    with LocalCluster(binaries=[binary, binary, None]) as cluster:
        healthy, other, altered = cluster
        with client_of(healthy) as client:
            client.put("balance", "100")
        stop_up_to_date(altered)
        change_a_value(altered)
        start_checking(altered)
        assert_fenced(altered)
        altered.kill()
        altered.start()
        assert_fenced(altered)
        with client_of(altered) as client:
            status = client.maintenance.status()
        assert list(status.errors) == [f"memberID:{status.header.member_id} alarm:CORRUPT"]
        with urllib.request.urlopen(f"{altered.client_url}/metrics", timeout=SECONDS) as page:
            gauge = f'alarm_type="CORRUPT",server_id="{status.header.member_id:x}"}} 1\n'
            assert gauge in page.read().decode()
        other.stop()
        assert put_succeeds(healthy)
        eventually(lambda: cluster.leader() is healthy, SECONDS)


def test_an_entry_from_an_etcd_exposes_a_lagging_auth_revision(newest):
    with LocalCluster("--bcrypt-cost=4", binaries=[newest, newest, None]) as cluster:
        etcd, _, altered = cluster
        enable_auth(etcd)
        stop_up_to_date(altered, **ROOT)
        shift_auth_revision(altered, -1)
        altered.start()
        assert put_succeeds(etcd, **ROOT)
        assert_fenced(altered, **ROOT)
        assert "had reached auth revision" in altered.output


def test_a_member_notices_that_the_etcds_dropped_its_write(etcd):
    """No entry comes from an etcd, and the etcds never reach the member's revision."""
    with LocalCluster("--bcrypt-cost=4", binaries=[etcd, etcd, None]) as cluster:
        altered = cluster[2]
        enable_auth(altered)
        stop_up_to_date(altered, **ROOT)
        shift_auth_revision(altered, -1)
        start_checking(altered)
        assert put_succeeds(altered, **ROOT)
        assert_fenced(altered, **ROOT)
        assert "without reaching this revision" in altered.output
