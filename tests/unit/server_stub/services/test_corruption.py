"""A store that a disk has changed is found, and who has it."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from etcd_pinwheel.protos.errors import COMPACTED, Refused
from etcd_pinwheel.server_stub.cluster.membership import Cluster, ClusterMember
from etcd_pinwheel.server_stub.mvcc.hashing import KVHash
from etcd_pinwheel.server_stub.services.corruption import CorruptionChecks, differing
from etcd_pinwheel.server_stub.services.hashing import Hashing
from tests.support.server_stub.inprocess.served import Served


@pytest.mark.parametrize(
    ("hashes", "found"),
    [
        ({1: "a"}, set()),
        ({1: "a", 2: "a", 3: "a"}, set()),
        ({1: "a", 2: "a", 3: "b"}, {3}),
        ({1: "a", 2: "b", 3: "b"}, {1}),
        ({1: "a", 2: "b"}, {1, 2}),
        ({1: "a", 2: "b", 3: "c"}, {1, 2, 3}),
        ({1: "a", 2: "b", 3: "a", 4: "b"}, {1, 2, 4}),
        ({1: "a", 2: "a", 3: "b, compacted later"}, set()),
    ],
)
def test_the_member_that_differs_from_the_majority_is_reported(
    hashes: dict[int, str], found: set[int]
) -> None:
    """Without a majority it may be any of those that do not agree with member 1, or that one."""
    answers = {
        member: KVHash(ord(text[0]), 9 if "later" in text else 1, 10, 10)
        for member, text in hashes.items()
    }
    assert differing(1, answers) == found


async def test_a_compaction_during_the_first_comparison_is_tolerated(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A member that catches up applies one now and then."""
    async with Served(tmp_path, initial_corrupt_check=True) as etcd:
        await etcd.put(b"balance", b"100")
        await etcd.stop()
        hashed = Hashing.at

        async def compacted(hashing: Hashing, revision: int) -> KVHash:
            monkeypatch.setattr(Hashing, "at", hashed)
            raise Refused(COMPACTED)

        monkeypatch.setattr(Hashing, "at", compacted)
        await etcd.start()
        assert Hashing.at is hashed


class Leader:
    """Member 1 of three, with the hashes of its compactions; the others answer from a table."""

    id = 1

    def __init__(self, theirs: dict[tuple[int, int], int]) -> None:
        """``theirs``: hashes by member and revision; this member's are the revisions."""
        self.cluster = Cluster(9, tuple(ClusterMember(each, ()) for each in (1, 2, 3)))
        self.asked: list[int] = []
        self.accused: list[int] = []
        self._theirs = theirs
        self.checks = CorruptionChecks(*[self] * 6, timeout_seconds=1)

    async def barrier(self) -> None:
        pass

    def of_compactions(self) -> list[KVHash]:
        return [KVHash(each, each - 10, each, each) for each in (30, 20, 10)]

    def ask(self, member: int) -> SimpleNamespace:
        async def hash_kv(revision: int, seconds: float, *, recompute: bool) -> KVHash:
            self.asked += [revision] * (member == 2)
            if (member, revision) not in self._theirs:
                raise Refused(COMPACTED)
            return KVHash(self._theirs[member, revision], revision - 10, revision, revision)

        return SimpleNamespace(hash_kv=hash_kv)

    async def propose(self, request) -> None:
        self.accused.append(request.alarm.memberID)


@pytest.mark.parametrize(
    ("theirs", "asked", "accused"),
    [
        ({(2, 30): 30, (3, 30): 30}, [30], []),
        ({(2, 30): 30, (2, 20): 20, (3, 20): 20}, [30, 20, 30], []),
        ({(2, 30): 30, (2, 20): 20, (3, 20): 99}, [30, 20] * 2, [3, 3]),
        ({}, [30, 20, 10] * 2, []),
    ],
)
async def test_compactions_are_compared_back_to_a_common_one(theirs, asked, accused) -> None:
    leader = Leader(theirs)
    for _ in range(2):
        await leader.checks.check_compactions(0)
    assert (leader.asked, leader.accused) == (asked, accused)
