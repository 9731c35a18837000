"""The comparison with an earlier release."""

import pytest

from benchmarks.client.throughput import release
from benchmarks.client.throughput.release import CONTROL, NEW, OLD
from benchmarks.support import report
from etcd_pinwheel.server_stub.local import LocalMember


def test_ratios_are_taken_within_each_round():
    rounds = [{OLD: old, CONTROL: old, NEW: new} for old, new in ((1, 2), (10, 11), (100, 90))]
    assert release.table("x", {"get": rounds}).rows == [["get", "1.10", "1.00"]]


@pytest.mark.slow
def test_each_version_is_measured_with_each_client(tmp_path):
    with LocalMember() as member:
        versions = release.Versions(report.ROOT / "src", str(tmp_path), member.endpoint, calls=5)
        for client in release.CLIENTS:
            (measured,) = versions.requests(client, "get", rounds=1)
            assert measured.keys() == {OLD, CONTROL, NEW}
            assert min(measured.values()) > 0
