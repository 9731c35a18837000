"""Leases in a cluster: any member accepts requests, but only the leader renews and revokes."""

import asyncio
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from etcd_pinwheel.protos.errors import (
    LEADER_CHANGED,
    LEASE_NOT_FOUND,
    NO_LEADER,
    TIMEOUT,
    TIMEOUT_APPLIED_INDEX,
    Refusal,
    Refused,
)
from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest, LeaseTimeToLiveRequest
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.peers.receiver import PeerUnreachable
from etcd_pinwheel.server_stub.services import lease_expiry, lease_renewal
from etcd_pinwheel.server_stub.services.leadership import Leadership
from etcd_pinwheel.server_stub.services.lease_expiry import LeaseExpiry
from etcd_pinwheel.server_stub.services.lease_renewal import LeaseRenewal
from etcd_pinwheel.server_stub.services.stream_cutoff import StreamCutoff
from tests.support.waiting import eventually_async

ELECTION_SECONDS = 1.0
TIMEOUT_SECONDS = 7.0
WAIT_SECONDS = 20


class Member:
    """What leases need of a member; all members share one log."""

    def __init__(self, own_id: int, cluster: Cluster) -> None:
        self.id, self.cluster = own_id, cluster
        self.leader, self.term, self.index, self.commit_index, self.applied_term = 0, 1, 0, 0, 1
        self.lessor = Lessor(2, retry_seconds=TIMEOUT_SECONDS, checkpoints=True)
        fake: Any = self
        applier: Any = FakeApplier(self)
        self.cutoff = StreamCutoff(ELECTION_SECONDS)
        self.leadership = Leadership(
            self.lessor,
            fake,
            applier,
            fake,
            self.cutoff,
            self.clock,
            lease_clock=self.clock,
            election_timeout_seconds=ELECTION_SECONDS,
            heartbeat_seconds=0.1,
        )
        self.renewal = LeaseRenewal(
            self.lessor,
            self.leadership,
            fake,
            applier,
            fake,
            fake,
            self.clock,
            lease_clock=self.clock,
            timeout_seconds=TIMEOUT_SECONDS,
        )
        self.expiry = LeaseExpiry(
            self.lessor, self.leadership, self.renewal, fake, lease_clock=self.clock
        )
        self.confirmations = 0
        self.refusal: Refusal | None = None
        self.refusal_of_proposals: Refusal | None = None
        self.proposed: list[InternalRaftRequest] = []
        self.asked: list[int] = []

    @property
    def needed_index(self) -> int:
        return self.commit_index

    def clock(self) -> float:
        return self.cluster.now

    async def confirmation(self) -> None:
        self.confirmations += 1
        if self.refusal is not None:
            raise Refused(self.refusal)

    def led_by(self, leader: int) -> None:
        pass

    def term_began(self) -> None:
        pass

    def ask(self, member: int) -> Any:
        self.asked.append(member)
        if member in self.cluster.unreachable:
            raise PeerUnreachable
        leader = self.cluster.members[member].renewal
        return SimpleNamespace(
            renew_lease=lambda lease_id, _seconds: leader.renew_here(lease_id),
            time_to_live=lambda request, _seconds: leader.time_to_live_here(request),
        )

    async def propose_as_leader(self, request: InternalRaftRequest) -> None:
        if self.refusal_of_proposals is not None:
            raise Refused(self.refusal_of_proposals)
        self.proposed.append(request)
        await asyncio.sleep(0)
        for member in self.cluster.members.values():
            if request.HasField("lease_revoke"):
                member.lessor.remove(request.lease_revoke.ID)
            for each in request.lease_checkpoint.checkpoints:
                member.lessor.checkpoint(each.ID, each.remaining_TTL, self.cluster.now)
            member.leadership.applied()
            member.renewal.applied()


class FakeApplier:
    is_busy = False
    revision = 1

    def __init__(self, member: Member) -> None:
        self._member = member

    @property
    def term(self) -> int:
        return self._member.applied_term

    @property
    def index(self) -> int:
        return self._member.index


class Cluster:
    def __init__(self) -> None:
        self.now = 100.0
        self.unreachable: set[int] = set()
        self.members = {number: Member(number, self) for number in (1, 2, 3)}
        for member in self.members.values():
            member.leadership.ticked()
            member.leadership.state.proof.given(self.now)

    def __getitem__(self, number: int) -> Member:
        return self.members[number]

    def led_by(self, leader: int, *, applied: bool = True) -> None:
        for member in self.members.values():
            member.leader = leader
            member.term += 1
            member.leadership.refresh()
        if applied:
            self.apply_term()

    def apply_term(self) -> None:
        for member in self.members.values():
            member.applied_term = member.term
            member.leadership.applied()
            member.renewal.applied()

    def grant(self, lease_id: int, ttl_seconds: int) -> None:
        for member in self.members.values():
            member.lessor.grant(lease_id, ttl_seconds, self.now)

    def pass_time(self, seconds: float) -> None:
        """Let time pass, with ticks."""
        for _ in range(round(seconds / 0.1)):
            self.now += 0.1
            for member in self.members.values():
                member.leadership.ticked()


@pytest.fixture
async def cluster() -> Any:
    cluster = Cluster()
    cluster.led_by(1)
    cluster.grant(7, 60)
    yield cluster
    for member in cluster.members.values():
        member.cutoff.stop()


async def refusal_of(wait: Any) -> Refusal | None:
    async with asyncio.timeout(WAIT_SECONDS):
        try:
            await wait
        except Refused as refused:
            return refused.refusal
    return None


async def turns(count: int = 5) -> None:
    for _ in range(count):
        await asyncio.sleep(0)


def look_at(lease_id: int, keys: bool = False) -> LeaseTimeToLiveRequest:
    return LeaseTimeToLiveRequest(ID=lease_id, keys=keys)


@pytest.mark.parametrize("asked", [1, 2, 3])
async def test_any_member_can_renew_a_lease(cluster: Cluster, asked: int) -> None:
    cluster.pass_time(40)
    assert await cluster[asked].renewal.renew(7) == 60
    assert cluster[1].lessor.time_to_live(7, cluster.now) == 60
    assert await refusal_of(cluster[asked].renewal.renew(8)) is LEASE_NOT_FOUND


@pytest.mark.parametrize("asked", [1, 2, 3])
async def test_any_member_knows_the_time_to_live(cluster: Cluster, asked: int) -> None:
    for member in cluster.members.values():
        member.lessor.attach(7, b"b")
        member.lessor.attach(7, b"a")
    cluster.pass_time(40)
    looked = await cluster[asked].renewal.time_to_live(look_at(7, keys=True))
    assert (looked.ID, looked.TTL, looked.grantedTTL) == (7, 20, 60)
    assert list(looked.keys) == [b"a", b"b"]
    assert not (await cluster[asked].renewal.time_to_live(look_at(7))).keys
    gone = await cluster[asked].renewal.time_to_live(look_at(8))
    assert (gone.ID, gone.TTL, gone.grantedTTL) == (8, -1, 0)


async def test_a_follower_waits_for_a_leader(cluster: Cluster) -> None:
    cluster.led_by(0)
    renewing = asyncio.create_task(cluster[2].renewal.renew(7))
    await turns()
    assert cluster[2].asked == []
    cluster.led_by(3)
    assert await renewing == 60
    assert cluster[2].asked == [3]


async def test_a_member_that_becomes_leader_serves_the_request_itself(cluster: Cluster) -> None:
    cluster.led_by(2, applied=False)
    renewing = asyncio.create_task(cluster[2].renewal.renew(7))
    looking = asyncio.create_task(cluster[2].renewal.time_to_live(look_at(7)))
    await turns()
    cluster.apply_term()
    assert await renewing == 60
    assert (await looking).TTL == 60
    assert cluster[2].asked == []


async def test_a_leader_that_is_not_primary_yet_is_asked_again(cluster: Cluster) -> None:
    cluster.led_by(3, applied=False)
    renewing = asyncio.create_task(cluster[2].renewal.renew(7))
    await turns()
    cluster.apply_term()
    assert await renewing == 60
    assert cluster[2].asked == [3, 3]


async def test_asking_the_leader_times_out(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.unreachable.add(1)
    renewing = asyncio.create_task(cluster[2].renewal.renew(7))
    await turns()
    cluster.now += TIMEOUT_SECONDS
    assert await refusal_of(renewing) is TIMEOUT
    cluster.led_by(0)
    monkeypatch.setattr(cluster[2].renewal, "_timeout_seconds", 0.0)
    assert await refusal_of(cluster[2].renewal.time_to_live(look_at(7))) is NO_LEADER


async def test_a_resumed_leader_renews_nothing_before_it_is_confirmed(
    cluster: Cluster,
) -> None:
    cluster.now += 30
    leader = cluster[1]
    leader.refusal = LEADER_CHANGED
    assert await refusal_of(leader.renewal.renew(7)) is LEADER_CHANGED
    assert await refusal_of(leader.renewal.time_to_live(look_at(7))) is LEADER_CHANGED
    assert leader.lessor.time_to_live(7, cluster.now) == 30
    leader.refusal = None
    assert await leader.renewal.renew(7) == 60


async def test_a_lease_that_is_not_applied_yet_is_waited_for(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader = cluster[1]
    leader.commit_index = 5
    assert await leader.renewal.renew(7) == 60, "known: no need to wait"
    renewing = asyncio.create_task(leader.renewal.renew(8))
    await turns()
    cluster.grant(8, 30)
    leader.index = 5
    leader.renewal.applied()
    assert await renewing == 30
    leader.commit_index = 6
    monkeypatch.setattr(lease_renewal, "CATCH_UP_SECONDS", 0.0)
    looking = leader.renewal.time_to_live(look_at(9))
    assert await refusal_of(looking) is TIMEOUT_APPLIED_INDEX


async def test_losing_leadership_while_waiting_is_rejected(cluster: Cluster) -> None:
    leader = cluster[1]
    leader.commit_index = 5
    looking = asyncio.create_task(leader.renewal.time_to_live(look_at(7)))
    await turns()
    cluster.led_by(2)
    leader.index = 5
    leader.renewal.applied()
    assert await refusal_of(looking) is LEADER_CHANGED


async def test_renewing_an_expired_lease_waits_until_it_is_revoked(cluster: Cluster) -> None:
    cluster.pass_time(61)
    renewing = asyncio.create_task(cluster[2].renewal.renew(7))
    await turns()
    assert not renewing.done()
    await cluster[1].expiry.revoke_expired()
    assert await refusal_of(renewing) is LEASE_NOT_FOUND


async def test_an_expired_lease_of_a_deposed_leader_survives(cluster: Cluster) -> None:
    cluster.pass_time(61)
    renewing = asyncio.create_task(cluster[2].renewal.renew(7))
    await turns()
    cluster.led_by(3)
    assert await renewing == 60
    assert cluster[3].lessor.time_to_live(7, cluster.now) == 60


# Lease expiry


async def test_only_the_leader_revokes_and_once(cluster: Cluster) -> None:
    cluster.grant(8, 100)
    cluster.pass_time(61)
    for member in cluster.members.values():
        await member.expiry.revoke_expired()
        await member.expiry.revoke_expired()
    revoked = [each.lease_revoke.ID for each in cluster[1].proposed]
    assert revoked == [7]
    assert cluster[2].proposed == cluster[3].proposed == []
    assert not any(member.lessor.exists(7) for member in cluster.members.values())


async def test_a_new_leader_extends_leases_by_an_election_timeout(
    cluster: Cluster,
) -> None:
    cluster.pass_time(59)
    cluster.led_by(2)
    cluster.pass_time(60.5)
    for member in cluster.members.values():
        await member.expiry.revoke_expired()
        assert member.proposed == []
    cluster.pass_time(1)
    for member in cluster.members.values():
        await member.expiry.revoke_expired()
    assert [each.lease_revoke.ID for each in cluster[2].proposed] == [7]
    assert cluster[1].proposed == []


async def test_a_waiting_revocation_is_dropped_with_the_leadership(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A lease that expired while this member led must not be revoked by it later."""
    monkeypatch.setattr(lease_expiry, "CONCURRENT_REVOKES", 1)
    cluster.grant(8, 60)
    cluster.pass_time(61)
    leader = cluster[1]
    revoking = asyncio.create_task(leader.expiry.revoke_expired())
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    assert len(leader.proposed) == 1
    cluster.led_by(2)
    cluster.led_by(1)
    await revoking
    assert len(leader.proposed) == 1


async def test_a_change_in_raft_counts_before_it_is_passed_on(cluster: Cluster) -> None:
    """A message may have deposed the leader before the turn that passes that on."""
    leader = cluster[1]
    cluster.pass_time(61)
    cluster.grant(8, 60)
    leader.leader, leader.term = 2, leader.term + 1
    await leader.expiry.revoke_expired()
    assert leader.proposed == []
    assert not leader.lessor.is_primary
    leader.leader, leader.term = 1, leader.term + 1
    leader.leadership.refresh()
    leader.applied_term = leader.term
    leader.leadership.applied()
    leader.leader, leader.term = 0, leader.term + 1
    assert await refusal_of(leader.renewal.renew(8)) is LEADER_CHANGED


@pytest.fixture
def scans(monkeypatch: pytest.MonkeyPatch) -> Callable[[], Any]:
    monkeypatch.setattr(lease_expiry, "EXPIRY_SCAN_SECONDS", 0.0)
    return turns


async def test_a_leader_without_due_leases_requests_no_confirmation(
    cluster: Cluster, scans: Any
) -> None:
    cluster.now += 59
    running = asyncio.create_task(cluster[1].expiry.run())
    await turns(50)
    running.cancel()
    assert cluster[1].confirmations == 0


async def test_a_resumed_leader_revokes_nothing_before_it_is_confirmed(
    cluster: Cluster, scans: Any
) -> None:
    leader = cluster[1]
    leader.refusal = TIMEOUT
    cluster.now += 90
    running = asyncio.create_task(leader.expiry.run())
    await turns(50)
    assert leader.confirmations > 0
    assert leader.proposed == []
    leader.refusal = None
    await eventually_async(lambda: not leader.lessor.exists(7), interval_seconds=0)
    running.cancel()
    assert [each.lease_revoke.ID for each in leader.proposed] == [7]


async def test_long_leases_are_checkpointed_and_renewing_clears_it(
    cluster: Cluster, scans: Any
) -> None:
    cluster.grant(9, 1000)
    cluster.led_by(1)
    cluster.now += 301
    for member in cluster.members.values():
        member.leadership.state.proof.given(cluster.now)
    running = [asyncio.create_task(each.expiry.run()) for each in cluster.members.values()]
    await eventually_async(
        lambda: cluster[2].lessor.lease(9).remaining_seconds != 0, interval_seconds=0
    )
    for task in running:
        task.cancel()
    assert cluster[2].lessor.lease(9).remaining_seconds == 700
    cluster.led_by(3)
    assert await cluster[2].renewal.time_to_live(look_at(9)) is not None
    assert cluster[3].lessor.time_to_live(9, cluster.now) == 701
    assert await cluster[1].renewal.renew(9) == 1000
    assert {each.lessor.lease(9).remaining_seconds for each in cluster.members.values()} == {0}


def checkpoint(cluster: Cluster, lease_id: int, remaining_seconds: int) -> None:
    """Checkpoint a lease, and let a new leader continue from there."""
    for member in cluster.members.values():
        member.lessor.checkpoint(lease_id, remaining_seconds, cluster.now)
    cluster.led_by(1)


def remaining(cluster: Cluster, lease_id: int) -> set[int]:
    return {each.lessor.lease(lease_id).remaining_seconds for each in cluster.members.values()}


async def test_nothing_is_renewed_whose_checkpoint_could_not_be_cleared(cluster: Cluster) -> None:
    """The next leader would not know of it."""
    cluster.grant(9, 1000)
    checkpoint(cluster, 9, 10)
    leader = cluster[1]
    leader.refusal_of_proposals = LEADER_CHANGED
    assert await refusal_of(leader.renewal.renew(9)) is LEADER_CHANGED
    assert leader.lessor.time_to_live(9, cluster.now) == 11
    assert remaining(cluster, 9) == {10}
    leader.refusal_of_proposals = None
    assert await leader.renewal.renew(9) == 1000
    assert leader.lessor.time_to_live(9, cluster.now) == 1000
    assert remaining(cluster, 9) == {0}
    assert await leader.renewal.renew(9) == 1000
    assert len(leader.proposed) == 1, "there was nothing left to clear"


async def test_a_lease_that_ends_while_its_checkpoint_is_cleared_is_not_renewed(
    cluster: Cluster,
) -> None:
    cluster.grant(9, 1000)
    checkpoint(cluster, 9, 10)
    leader = cluster[1]
    renewing = asyncio.create_task(leader.renewal.renew(9))
    await asyncio.sleep(0)
    assert len(leader.proposed) == 1
    cluster.pass_time(12)
    await turns()
    assert not renewing.done(), "it is answered when the keys are deleted"
    await leader.expiry.revoke_expired()
    assert await refusal_of(renewing) is LEASE_NOT_FOUND


async def test_a_checkpoint_in_flight_is_cleared_as_well(cluster: Cluster) -> None:
    cluster.grant(9, 1000)
    leader = cluster[1]
    cluster.pass_time(301)
    due = leader.lessor.due_checkpoints(cluster.now)
    checkpointing = asyncio.create_task(leader.expiry.checkpoint(due))
    await asyncio.sleep(0)
    assert await leader.renewal.renew(9) == 1000
    await checkpointing
    assert [each.lease_checkpoint.checkpoints[0].ID for each in leader.proposed] == [9, 9]
    assert remaining(cluster, 9) == {0}
    assert leader.lessor.time_to_live(9, cluster.now) == 1000


async def test_a_checkpoint_that_failed_is_due_again(cluster: Cluster) -> None:
    cluster.grant(9, 1000)
    leader = cluster[1]
    cluster.pass_time(301)
    leader.refusal_of_proposals = LEADER_CHANGED
    await leader.expiry.checkpoint(leader.lessor.due_checkpoints(cluster.now))
    assert leader.lessor.due_checkpoints(cluster.now) == []
    cluster.pass_time(TIMEOUT_SECONDS + 0.1)
    assert leader.lessor.due_checkpoints(cluster.now) == [(9, 692)]


async def test_leases_that_need_no_wait_are_renewed_first(cluster: Cluster) -> None:
    cluster.grant(8, 5)
    cluster.pass_time(40)
    assert await cluster[1].renewal.renew_at_once([7, 8, 9]) == [60, 0, 0]
    assert cluster[1].lessor.time_to_live(7, cluster.now) == 60
    assert await refusal_of(cluster[2].renewal.renew_at_once([7])) is LEADER_CHANGED
