"""Downgrades and upgrades of a cluster of real processes."""

import json
import urllib.request

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import DowngradeRequest
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from etcd_pinwheel.server_stub.local.calls import CallFailed, call
from tests.support.waiting import eventually


def versions(member: AnyMember) -> tuple[str, str]:
    """Return the versions of a member and its cluster, without the last number."""
    with urllib.request.urlopen(f"{member.client_url}/version", timeout=10) as page:
        found = json.load(page)
    return found["etcdserver"].rpartition(".")[0], found["etcdcluster"].rpartition(".")[0]


def downgrade(member: AnyMember, action: str, version: str = "") -> None:
    asked = DowngradeRequest(action=action, version=version)
    call(member.endpoint, rpcs.MAINTENANCE_DOWNGRADE, asked, 10.0)


@pytest.mark.slow
@pytest.mark.process
def test_a_cluster_downgrades_and_upgrades_again() -> None:
    """One member after the other, as with etcd's programs."""
    with LocalCluster("--downgrade-check-time=50ms", size=3, processes=True) as cluster:
        eventually(lambda: all(versions(each) == ("3.7", "3.7") for each in cluster))
        with pytest.raises(CallFailed, match="invalid downgrade target version"):
            downgrade(cluster[0], "VALIDATE", "3.5.0")
        downgrade(cluster[0], "VALIDATE", "3.6.0")
        downgrade(cluster[0], "ENABLE", "3.6.0")
        with pytest.raises(CallFailed, match=r"job in progress|invalid downgrade target"):
            downgrade(cluster[0], "ENABLE", "3.6.0")  # the version may be 3.6 by now
        eventually(lambda: all(versions(each) == ("3.7", "3.6") for each in cluster))
        for member in cluster:
            member.restart()
            assert versions(member) == ("3.6", "3.6")
        eventually(
            lambda: any("the cluster has been downgraded" in each.output for each in cluster)
        )
        for member in cluster:
            member.restart()
        eventually(lambda: all(versions(each) == ("3.7", "3.7") for each in cluster))


@pytest.mark.process
def test_a_downgrade_is_canceled() -> None:
    with LocalCluster("--downgrade-check-time=50ms", size=1, processes=True) as cluster:
        (member,) = cluster
        eventually(lambda: versions(member) == ("3.7", "3.7"))
        downgrade(member, "ENABLE", "3.6.0")
        eventually(lambda: versions(member) == ("3.7", "3.6"))
        downgrade(member, "CANCEL")
        eventually(lambda: versions(member) == ("3.7", "3.7"))
        downgrade(member, "CANCEL")  # there is none, which is no error
