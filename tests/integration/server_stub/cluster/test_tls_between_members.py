"""A cluster with TLS between its members, set with etcd's flags."""

from pathlib import Path

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember, LocalMemberError
from tests.support.certificates import Signed, sign

pytestmark = pytest.mark.process


def flags(shown: Signed, trusted: Signed) -> tuple[str, ...]:
    return (
        f"--peer-cert-file={shown.certificate_file}",
        f"--peer-key-file={shown.key_file}",
        f"--peer-trusted-ca-file={trusted.certificate_file}",
        "--peer-client-cert-auth",
        "--peer-cert-allowed-cn=member",
        "--strict-reconfig-check=false",
    )


def test_members_authenticate_each_other(tmp_path: Path) -> None:
    """A cluster starts and grows, and refuses a member with another certificate."""
    own = sign(tmp_path, "member")  # its own authority
    with LocalCluster(*flags(own, own), size=3, processes=True, peer_scheme="https") as cluster:
        with Client(cluster[0].endpoint) as etcd:
            etcd.put("secret", "1")
        learner = cluster.add_learner()
        with Client(cluster[1].endpoint) as etcd:
            assert [each.learner for each in etcd.members.list()].count(True) == 1
        cluster.promote(learner)
        foreign = cluster.add_learner(start=False)
        assert isinstance(foreign, LocalMember)
        foreign.flags = flags(sign(tmp_path, "foreign"), own)
        with pytest.raises(LocalMemberError, match="cannot fetch cluster info"):
            foreign.start()
