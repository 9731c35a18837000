"""Detection of etcd members from the cluster version and the peers' headers."""

from functools import partial
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcd_pinwheel.server_stub.peers import Peers
from etcd_pinwheel.server_stub.peers.headers import Program
from etcd_pinwheel.server_stub.services.member_kinds import MemberKinds
from etcd_pinwheel.server_stub.version import release_of


@pytest.mark.parametrize(
    ("cluster_version", "peer", "expected"),
    [
        ("3.7.0", None, True),
        ("3.7.0", Program((3, 7), is_bundled=True), False),
        ("3.6.0", None, False),
        ("3.6.0", Program((3, 6), is_bundled=False), False),
        ("3.6.0", Program((3, 7), is_bundled=True), False),
        ("3.6.0", Program((3, 7), is_bundled=False), True),
    ],
)
def test_an_etcd_3_7_is_noticed_before_the_cluster_version_rises(cluster_version, peer, expected):
    members = [SimpleNamespace(id=1), SimpleNamespace(id=2)]
    membership = Mock(
        release=release_of(cluster_version), bundled=(), cluster=Mock(members=members)
    )
    peers = Mock(program={2: peer}.get, is_bundled=lambda _: bool(peer and peer.is_bundled))
    peers.is_etcd = partial(Peers.is_etcd, peers)
    assert MemberKinds(1, membership, peers).may_have_etcd((3, 7)) is expected
