"""The end of a run: without faults, the cluster must recover and have kept its guarantees."""

from typing import TYPE_CHECKING

from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest, PutRequest
from etcd_pinwheel.server_stub.auth.user import MEMBER
from etcd_pinwheel.server_stub.cluster.membership import removing
from etcd_pinwheel.server_stub.raft.progress import ProgressState

from .access import Access
from .violation import Violation, require
from .workload import Client, Operation

if TYPE_CHECKING:
    from .member import Member
    from .world import RaftCluster

_TIMEOUTS_TO_LEAD = 20
"""Election timeouts until there must be a leader and all logs must be equal."""
_RECOVERS = "recovers when all faults end"


def finish(world: RaftCluster) -> None:
    """End all faults and check the remaining guarantees."""
    world.heal()
    for watcher in world.watchers:
        watcher.moves()
    clock, profile = world.clock, world.profile
    clock.run_until(clock.now + 0.5)
    world.clients_run = False
    try:
        _settle(world, 5 + 2 * _TIMEOUTS_TO_LEAD * profile.election_ticks * profile.tick_seconds)
    except Violation as violation:
        if violation.rule != _RECOVERS or not _is_stranded(world):
            raise
        world.is_stranded = True
        clock.raise_unseen_error()
        return
    if world.ledger.model.access.now.is_on:
        _turn_access_off(world)
    _test_every_voter(world)
    _settle(world, 10 * profile.tick_seconds)
    _compare_stores(world)
    _compare_watches(world)
    clock.raise_unseen_error()


def _is_stranded(world: RaftCluster) -> bool:
    """Return whether the last of two voters needs the vote of the other, which was removed.

    It has the removal in its log, but cannot learn that it is committed. etcd's Raft has the same
    limit, because a change takes effect only when it is applied.
    """
    voters, removal = world.configuration().voters, world.rules.configs.newest_index()
    if len(voters) != 1 or not (last := world.members[min(voters)]).is_up:
        return False
    log = last.raft.log
    return len(last.raft.config_state().voters) == 2 and log.committed < removal <= log.last_index


def _settle(world: RaftCluster, seconds: float) -> None:
    """Wait until every member has all entries; fail after `seconds`."""
    limit = world.clock.now + seconds
    while why := _unsettled(world):
        if world.clock.now > limit:
            raise Violation(_RECOVERS, why)
        world.nemesis.start_joined()
        _remove_wiped_members(world)
        world.clock.run_until(world.clock.now + world.profile.tick_seconds / 2)


def _current_members(world: RaftCluster) -> list[Member]:
    """Return the members that must work now."""
    configuration = world.configuration()
    ids = configuration.voters | configuration.learners
    return [world.members[each] for each in sorted(ids - world.wiped)]


def _unsettled(world: RaftCluster) -> str:
    """Return why the cluster has not recovered yet; empty if it has."""
    members = _current_members(world)
    for member in members:
        if not member.is_up:
            return f"{member.name} is down"
    leaders = [member for member in members if member.is_leader]
    if len(leaders) != 1:
        return f"{len(leaders)} members lead"
    leader = leaders[0].raft
    if world.wiped & set(leader.progress):
        return "a member with a lost disk was not removed"
    last = leader.log.last_index
    for member in members:
        raft = member.raft
        if (raft.term, raft.leader) != (leader.term, leader.id):
            return f"{member.name} is in term {raft.term} with leader {raft.leader}"
        if (raft.log.last_index, raft.applied_index) != (last, last):
            return f"{member.name} has applied {raft.applied_index} of {last}"
    for peer, progress in leader.progress.items():
        if peer != leader.id and progress.state is not ProgressState.REPLICATE:
            return f"the leader is in {progress.state.value} with m{peer}"
    return ""


def _remove_wiped_members(world: RaftCluster) -> None:
    leader = world.leader()
    if leader is not None:
        for each in sorted(world.wiped & set(leader.raft.progress)):
            world.nemesis.propose_change(removing(each))


def _turn_access_off(world: RaftCluster) -> None:
    """Disable authentication, because the following checks do not log in."""
    leader = world.leader()
    assert leader is not None
    request = MEMBER.signed(InternalRaftRequest(auth_disable={}))
    request.header.ID = world.new_request_id()
    leader.enter(leader.raft.propose, request.SerializeToString())
    leader.enter(leader.server.consensus.wake)
    _settle(world, 10 * world.profile.tick_seconds)


def _test_every_voter(world: RaftCluster) -> None:
    """Write and read at every voter; both must succeed.

    They may fail once: a member that receives a snapshot, because the log was compacted early, does
    not learn the outcome of proposals made meanwhile.
    """
    voters = [each for each in _current_members(world) if not each.raft.is_learner]
    asked: list[tuple[Member, Operation]] = []
    for _ in range(2):
        asked = [
            (member, operation) for member in voters for operation in _write_and_read(world, member)
        ]
        for _ in range(15):
            world.clock.run_until(world.clock.now + 0.1)
            if all(operation.outcome == "done" for _, operation in asked):
                return
    for member, operation in asked:
        require(
            operation.outcome == "done",
            "serves when all faults end",
            f"{member.name}: a {'read' if operation.is_read else 'write'} is"
            f" {operation.outcome or 'left hanging'}",
        )


def _write_and_read(world: RaftCluster, member: Member) -> list[Operation]:
    caller = Client(world, 90 + member.id)
    request = InternalRaftRequest(put=PutRequest(key=b"k0", value=caller.name.encode()))
    request.header.ID = world.new_request_id()
    operations = [Operation(caller, request, b"k0"), Operation(caller, None, b"k0")]
    for operation in operations:
        caller.ask(operation, member.id)
    return operations


def _compare_stores(world: RaftCluster) -> None:
    """Check that all stores are equal to each other and to the model."""
    ledger, model = world.ledger, world.ledger.model
    for member in _current_members(world):
        world.rules.check_inside(member)
        store = member.server.store
        require(
            store.revision == model.revision,
            "equal stores",
            f"{member.name} is at revision {store.revision}, not {model.revision}",
        )
        found = {kv.key: kv.value for kv in store.range(b"\0", b"\0").kvs}
        expected = {key: model.value_at(key, model.revision) for key in model.changes}
        require(
            found == {key: value for key, value in expected.items() if value is not None},
            "equal stores",
            f"{member.name} has {found}",
        )
        digest = store.hash_by_revision(store.revision)
        ledger.note_hash(store.compacted_revision, store.revision, digest.hash, member.name)
        store._check()
        member.server.lessor._check()
        _compare_access(world, member)
        leases = {lease.id for lease in member.server.lessor.leases()}
        require(leases == set(model.leases), "equal leases", f"{member.name} has {leases}")
    require(
        ledger.last_applied >= ledger.acknowledged_index,
        "acknowledged entries survive",
        f"entry {ledger.acknowledged_index} was, {ledger.last_applied} is the last",
    )


def _compare_access(world: RaftCluster, member: Member) -> None:
    """Check the users and roles of a member."""
    found, expected = member.server.applier.auth, world.ledger.model.access.now
    users = {name: frozenset(found.user(name).roles) for name in found.user_names}
    roles = {
        name: frozenset((p.key, p.range_end) for p in found.role(name).keyPermission)
        for name in found.role_names
    }
    require(
        Access(found.is_enabled, found.revision, users, roles) == expected,
        "equal users and roles",
        f"{member.name} has {users} {roles} at {found.revision}, not {expected}",
    )


def _compare_watches(world: RaftCluster) -> None:
    """Check that every watch has received all events."""
    current_members = _current_members(world)
    for watcher in world.watchers:
        if watcher.member not in current_members:
            watcher.moves()
        missed: int | None = None
        for _ in range(5):  # time to start, get the compaction error and restart
            watcher.look()
            for member in current_members:
                while member.server.store.sync_watchers():
                    pass
            missed = world.ledger.model.next_change(watcher.key, watcher.seen)
        require(
            missed is None,
            "watches miss nothing",
            f"{watcher.name} has not received revision {missed}",
        )
