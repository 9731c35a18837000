"""The cluster's version while its members change theirs."""

from types import SimpleNamespace

import pytest

from etcd_pinwheel.protos.errors import STOPPED, TIMEOUT, TOO_MANY_REQUESTS, Refusal, Refused
from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest
from etcd_pinwheel.server_stub.cluster.membership import Cluster, ClusterMember
from etcd_pinwheel.server_stub.member.versions import Versions, next_version


@pytest.mark.parametrize(
    ("current", "target", "members", "expected"),
    [
        ("3.7.0", "", [(3, 7)], None),
        ("", "", [(3, 7), (3, 7)], "3.7.0"),
        ("", "", [(3, 7), (3, 5)], "3.5.0"),
        ("", "", [(3, 7), None], "3.0.0"),
        ("3.0.0", "", [(3, 7), None], None),
        ("3.0.0", "", [(3, 7), (3, 6)], "3.6.0"),
        ("3.6.0", "", [(3, 7), (3, 7)], "3.7.0"),
        ("3.6.0", "", [(3, 7), (3, 6)], None),
        ("3.6.0", "", [(3, 7), None], None),
        ("3.6.0", "", [], None),
        ("3.9.0", "", [(3, 10)], "3.10.0"),
        ("3.7.0", "3.6.0", [(3, 7), (3, 7)], "3.6.0"),
        ("3.6.0", "3.6.0", [(3, 7), (3, 6)], None),
    ],
)
def test_the_next_version(
    current: str, target: str, members: list[tuple[int, int] | None], expected: str | None
) -> None:
    assert next_version(current, target, members) == expected


class Leader:
    """A member's Raft, applier, membership, peers and proposals in one."""

    def __init__(self, *refusals: Refusal) -> None:
        self.id, self.is_leader, self.term = 1, True, 2
        self.version = self.downgrade_target = ""
        self.membership = self
        self.cluster = Cluster(9, (ClusterMember(1, ()), ClusterMember(2, ())))
        self._refusals = list(refusals)
        self.applier = SimpleNamespace(term=2, membership=self)
        self.versions = Versions("3.7.4", self, self.applier, self, self)

    def release(self, member_id: int) -> tuple[int, int]:
        return 3, 6

    async def propose(self, request: InternalRaftRequest) -> None:
        if self._refusals:
            raise Refused(self._refusals.pop(0))
        self.version = request.cluster_version_set.ver


@pytest.mark.parametrize("refusal", [TIMEOUT, TOO_MANY_REQUESTS, STOPPED])
async def test_a_leader_that_cannot_set_the_version_does_so_later(refusal: Refusal) -> None:
    leader = Leader(refusal)
    await leader.versions.review()
    assert not leader.version
    await leader.versions.review()
    assert leader.version == "3.6.0"


async def test_only_a_leader_that_knows_all_members_sets_the_version() -> None:
    follower, behind = Leader(), Leader()
    follower.is_leader, behind.applier.term = False, 1
    for member in (follower, behind):
        await member.versions.review()
        assert not member.version
