"""Local clusters with generated certificates."""

import socket
import ssl
from pathlib import Path

import pytest

from etcd_pinwheel import CallError, Client
from etcd_pinwheel.testing import CallFailed, LocalCluster
from tests.support.mixed_clusters import QUICK

pytestmark = pytest.mark.process


def connect(cluster, **settings):
    return Client(cluster.endpoints, timeout=30, **cluster.client_settings, **settings)


def test_the_certificate_passes_strict_verification_and_is_deleted_on_close():
    with LocalCluster(size=1, tls=True) as cluster:
        (member,) = cluster
        ca = Path(member.client_settings["ca"])
        context = ssl.create_default_context(cafile=ca)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        with (
            socket.create_connection(("127.0.0.1", member.client_port)) as plain,
            context.wrap_socket(plain, server_hostname="localhost") as secure,
        ):
            assert ("IP Address", "127.0.0.1") in secure.getpeercert()["subjectAltName"]
        assert member.status(30).is_leader
    assert not ca.parent.exists()
    with pytest.raises(CallFailed, match="UNAVAILABLE"):
        member.status()


@pytest.mark.slow
def test_with_mutual_and_peer_tls_only_a_client_with_the_certificate_is_served(start):
    cluster = start(*QUICK, "--client-cert-auth", size=2, tls=True, peer_scheme="https")
    leader = cluster.wait_for_leader()
    with connect(cluster) as etcd:
        assert etcd.get("k") is None
    with Client(leader.endpoint, ca=leader.client_settings["ca"]) as etcd, pytest.raises(CallError):
        etcd.get("k", timeout=0.2)


@pytest.mark.slow
def test_with_tls_and_a_password_members_can_be_added_promoted_and_removed(start):
    cluster = start(*QUICK, size=1, tls=True)
    with connect(cluster) as etcd:
        etcd.auth.add_user("root", "secret")
        etcd.auth.add_role("root")
        etcd.auth.grant_role("root", "root")
        etcd.auth.enable()
    cluster.log_in("root", "secret")
    added = cluster.add_learner()
    cluster.promote(added)
    assert added.client_url.startswith("https://")
    assert not cluster.statuses(30)[added.name].is_learner
    cluster.remove(added)
    with connect(cluster, username="root", password="secret") as etcd:
        assert len(etcd.members.list()) == 1


@pytest.mark.slow
def test_with_tls_an_isolated_leader_is_replaced(start):
    cluster = start(*QUICK, tls=True, partitions=True)
    old = cluster.wait_for_leader()
    cluster.isolate(old)
    new = cluster.wait_for_leader(other_than=old)
    with Client(new.endpoint, timeout=30, **new.client_settings) as etcd:
        revision = etcd.put("k", "v", retry="at_least_once").revision
    assert old.status(30).revision < revision
