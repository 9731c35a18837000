"""A member fences itself only on proof that a quorum contradicts it."""

from types import SimpleNamespace

import pytest

from etcd_pinwheel.protos.errors import (
    COMPACTED,
    FUTURE_REVISION,
    LEASE_NOT_FOUND,
    NO_LEADER,
    Refused,
)
from etcd_pinwheel.protos.etcdserverpb import AlarmMember, RequestHeader
from etcd_pinwheel.server_stub.cluster.membership import Cluster, ClusterMember
from etcd_pinwheel.server_stub.mvcc.hashing import KVHash
from etcd_pinwheel.server_stub.peers import PeerUnreachable
from etcd_pinwheel.server_stub.services.divergence import (
    DivergenceMonitor,
    StoreComparison,
    comparison_interval_seconds,
)
from etcd_pinwheel.server_stub.services.fence import Fence
from etcd_pinwheel.server_stub.services.request_ids import RequestIds

SAME = KVHash(7, 5, 10, 10)
OTHER = SAME._replace(hash=8)
AHEAD = SAME._replace(current_revision=11)
FUTURE = Refused(FUTURE_REVISION)


class Member:
    """Member 1 at revision 10, with fakes for its components. Its peers are members 2 and up."""

    id = 1
    size_bytes = 0

    def __init__(self, directory, *hashes, kinds="", jwt=None, interval=30.0):
        """``kinds`` has a letter per peer: etcd (the default), bundled or learner (n)."""
        self.hashes = dict(enumerate(hashes, 2))
        self.kinds = dict(enumerate(kinds.ljust(len(hashes), "e"), 2))
        peers = [ClusterMember(i, (), is_learner=kind == "n") for i, kind in self.kinds.items()]
        self.cluster = Cluster(9, (ClusterMember(1, ()), *peers))
        self.membership = self.alarms = self
        self.auth = SimpleNamespace(revision=4)
        self.own, self.revision, self.compacted_revision, self.index = SAME, 10, 5, 1
        self.keys, self.unhashed, self.corrupt = [b"key"], None, []
        self.now, self.asked, self.transfers = 0.0, [], 0
        self.on_barrier = self.on_lease_lookup = lambda: None
        self.fence = Fence(directory, 1)
        comparison = StoreComparison(1, *[self] * 7, timeout_seconds=1)
        settings = SimpleNamespace(divergence_check_seconds=interval, jwt=jwt)
        self.monitor = DivergenceMonitor(
            *[self] * 4, comparison, self.fence, self, settings, lambda: self.now
        )

    async def steps(self, count=2, *, after_seconds=30):
        self.now += after_seconds
        for _ in range(count):
            await self.monitor.step()
        return self.fence.is_active

    def applies_entry_of(self, proposer, auth_revision=5):
        header = RequestHeader(ID=RequestIds(proposer, 1).next(), auth_revision=auth_revision)
        self.monitor.auth_revision_exceeded(header)

    def program(self, member):
        kind = self.kinds.get(member)
        return kind and SimpleNamespace(is_bundled=kind == "b")

    def is_bundled(self, member):
        return self.kinds[member] == "b"

    def is_etcd(self, member):
        return self.kinds.get(member) in ("e", "n")

    def raised(self, _):
        return [AlarmMember(memberID=each) for each in self.corrupt]

    def range_page(self, *_, **__):
        return self.keys

    def get(self, *_):
        return self.unhashed

    async def at(self, _):
        return self.own

    async def barrier(self):
        self.on_barrier()

    async def propose(self, _):
        pass

    async def transfer_before_stop(self):
        self.transfers += 1

    def ask(self, member):
        async def hash_kv(*_, recompute):
            self.asked.append(member)
            if isinstance(self.hashes[member], Exception):
                raise self.hashes[member]
            return self.hashes[member]

        async def time_to_live(*_):
            self.on_lease_lookup()
            raise Refused(LEASE_NOT_FOUND)

        return SimpleNamespace(hash_kv=hash_kv, time_to_live=time_to_live)


@pytest.mark.parametrize(
    ("hashes", "kinds", "is_fenced"),
    [
        ((OTHER, OTHER), "", True),
        ((OTHER, OTHER), "bb", True),
        ((AHEAD, AHEAD), "", True),
        ((FUTURE, FUTURE), "eb", True),
        ((Refused(COMPACTED), AHEAD), "", True),
        ((OTHER, OTHER, SAME, OTHER), "", True),
        ((), "", False),
        ((OTHER,), "", False),
        ((SAME, OTHER), "", False),
        ((OTHER, OTHER, SAME), "", False),
        ((OTHER, SAME._replace(hash=9)), "", False),
        ((OTHER, PeerUnreachable("down")), "", False),
        ((OTHER, Refused(NO_LEADER)), "", False),
        ((OTHER, OTHER), "en", False),
        ((OTHER._replace(compact_revision=6),) * 2, "", False),
    ],
)
async def test_only_a_quorum_that_agrees_fences_a_member(tmp_path, hashes, kinds, is_fenced):
    assert await Member(tmp_path, *hashes, kinds=kinds).steps() == is_fenced


async def test_one_mismatch_is_not_enough(tmp_path):
    member = Member(tmp_path, OTHER, OTHER)
    assert not await member.steps(1)
    member.own = OTHER
    assert not await member.steps()


@pytest.mark.parametrize(
    "change",
    [{"keys": []}, {"unhashed": bytes(17)}, {"own": SAME._replace(has_only_recreated_keys=True)}],
)
async def test_a_hash_that_equal_stores_may_not_share_proves_nothing(tmp_path, change):
    member = Member(tmp_path, OTHER, OTHER)
    vars(member).update(change)
    assert not await member.steps()


@pytest.mark.parametrize("theirs", [AHEAD, Refused(COMPACTED)])
async def test_a_member_that_lags_has_not_diverged(tmp_path, theirs):
    member = Member(tmp_path, theirs, theirs)

    def catch_up():
        member.revision, member.compacted_revision = (11, 11) if member.asked else (10, 5)

    member.on_barrier = catch_up
    for _ in range(2):
        member.asked.clear()
        assert not await member.steps(1)


async def test_etcds_that_lag_are_no_evidence(tmp_path):
    member = Member(tmp_path, FUTURE, FUTURE)
    member.on_lease_lookup = lambda: member.hashes.update({2: SAME, 3: SAME})
    for _ in range(2):
        member.hashes = {2: FUTURE, 3: FUTURE}
        assert not await member.steps(1)


async def test_a_healthy_member_asks_one_peer_per_interval_and_none_while_idle(tmp_path):
    member = Member(tmp_path, SAME, SAME)
    counts = []
    for seconds, entries in ((29, 0), (1, 0), (60, 0), (0, 1), (29, 1)):
        member.index += entries
        await member.steps(after_seconds=seconds)
        counts.append(len(member.asked))
    assert counts == [0, 1, 1, 2, 2]


def test_a_large_store_is_compared_less_often():
    assert [comparison_interval_seconds(30, size) for size in (10**6, 10**8)] == [30, 1000]


@pytest.mark.parametrize(("theirs", "is_fenced"), [(SAME, False), (OTHER, True)])
async def test_an_alarm_triggers_a_comparison_but_proves_nothing(tmp_path, theirs, is_fenced):
    member = Member(tmp_path, theirs, theirs)
    member.corrupt = [1]
    assert await member.steps(5, after_seconds=0) == is_fenced
    assert len(member.asked) == (4 if is_fenced else 1)


@pytest.mark.parametrize(
    ("kinds", "proposers", "is_fenced"),
    [
        ("ee", [2], True),
        ("bb", [2, 3], True),
        ("eb", [2, 3], True),
        ("bb", [2, 2], False),
        ("eb", [2], False),
        ("e", [2], False),
        ("ee", [1], False),
        ("ee", [99], False),
    ],
)
def test_a_higher_auth_revision_on_a_quorum_fences_at_once(tmp_path, kinds, proposers, is_fenced):
    member = Member(tmp_path, *[SAME] * len(kinds), kinds=kinds)
    for proposer in proposers:
        member.applies_entry_of(proposer)
    assert member.fence.is_active == is_fenced


async def test_a_jwt_from_before_a_restore_costs_one_comparison(tmp_path):
    member = Member(tmp_path, SAME, SAME, jwt=object())
    for _ in range(3):
        member.applies_entry_of(2, auth_revision=99)
        assert not await member.steps(after_seconds=0)
    assert len(member.asked) == 1


async def test_the_checks_can_be_turned_off(tmp_path):
    member = Member(tmp_path, OTHER, OTHER, interval=0)
    member.applies_entry_of(2)
    assert not await member.steps()
    assert not member.asked


async def test_the_fence_survives_a_restart_and_gives_up_the_leadership(tmp_path, caplog):
    assert await Member(tmp_path, OTHER, OTHER).steps()
    caplog.clear()
    restarted, calls = Member(tmp_path, SAME, SAME), []
    restarted.fence.subscribe(lambda: calls.append("fenced"))
    assert await restarted.steps(1)
    assert (calls, restarted.transfers) == (["fenced"], 1)
    assert "member remove 1" in caplog.text


def test_a_member_is_fenced_even_if_its_disk_fails(tmp_path, caplog):
    fence = Fence(tmp_path / "missing", 1)
    fence.activate("a reason")
    assert fence.is_active
    assert "a restart will lift the fence" in caplog.text
