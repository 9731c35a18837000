"""Serializable reads do not return a revision below one that the client has seen."""

import pytest

from etcd_pinwheel import FutureRevision, StaleRead, Txn
from etcd_pinwheel.client.interceptors import Interceptor
from etcd_pinwheel.client.operations import kv, txn
from etcd_pinwheel.client.operations.txn import get as get_op
from tests.support.client.world import THEIRS, URLS, A, B, C, Member, World


def world_at(*revisions, has_quorum=False, **options):
    """Return a client that has seen revision 10, of members that are now at these revisions."""
    world = World({url: Member(revision=10) for url in URLS[: len(revisions)]}, **options)
    world.run(kv.get, "k")
    for member, revision in zip(world.members.values(), revisions, strict=True):
        member.revision, member.has_quorum = revision, has_quorum
    world.served.clear()
    return world


def read(world, **arguments):
    return world.run(kv.range_, "k", serializable=True, **arguments).header.revision


def events(logged, name):
    return [each for each in logged if each["event"] == name]


@pytest.mark.parametrize("revisions", [(10, 9, 9), (3, 3, 10), (9, 11, 9)])
def test_a_read_finds_the_member_that_is_current(revisions, logged):
    world = world_at(*revisions)
    assert {read(world) for _ in range(20)} == {max(revisions)}
    assert not events(logged, "stale_read")


def test_a_serializable_transaction_is_monotonic_too():
    world, reading = world_at(3, 3, 10), Txn().then(get_op("k", serializable=True))
    assert {world.run(txn.commit, reading).header.revision for _ in range(20)} == {10}


def test_a_stale_transaction_is_first_repeated_linearizably():
    """A serializable attempt that timed out early could crash an old etcd."""
    sent = []

    class Record(Interceptor):
        per_attempt = True

        def before(self, call):
            sent.extend(
                op.request_range.serializable for op in getattr(call.request, "success", ())
            )

    world = world_at(3, 3, 3, has_quorum=True, interceptors=[Record()])
    world.run(txn.commit, Txn().then(get_op("k", serializable=True)))
    assert sent == [True, False]


def test_a_read_that_an_interceptor_makes_serializable_is_monotonic_too():
    class ReadLocally(Interceptor):
        def before(self, call):
            call.request.serializable = True

    world = world_at(3, 3, 10, interceptors=[ReadLocally()])
    assert {world.run(kv.range_, "k").header.revision for _ in range(20)} == {10}


def test_a_client_reads_its_own_writes():
    world = World()
    for _ in range(20):
        newest = max(member.revision for member in world.members.values())
        for member in world.members.values():
            member.revision = newest
        written = world.run(kv.put, "k", "v").header.revision
        assert read(world) == written


def test_current_members_get_one_request_per_read():
    world = world_at(10, 10, 10)
    for _ in range(20):
        read(world)
    assert len(world.served) == 20


def test_without_a_current_member_the_newest_data_is_returned_and_logged(logged):
    world = world_at(7, 9, 8)
    assert {read(world) for _ in range(10)} == {9}
    first = events(logged, "stale_read")[0]
    assert (first["endpoint"], first["revision"], first["seen"]) == (B, 9, 10)


def test_strict_mode_raises_instead():
    world = world_at(7, 9, 8, monotonic_reads="strict")
    with pytest.raises(StaleRead, match=r"no reachable member has revision 10.*newest is at 9"):
        read(world)
    world.members[C].revision = 10
    assert read(world) == 10


def test_hung_members_do_not_turn_a_stale_read_into_a_timeout():
    world = world_at(9, 9, 9)
    world.members[B].seconds = world.members[C].seconds = 60
    assert read(world) == 9


def test_a_lone_endpoint_is_read_linearizably():
    world = world_at(9, has_quorum=True)
    respond = world._respond

    def catch_up(url, member, step):
        member.revision = 9 if step.request.serializable else 10
        return respond(url, member, step)

    world._respond = catch_up
    assert read(world) == 10


@pytest.mark.parametrize("noticed_by", ["serializable", "linearizable"])
def test_a_restore_resets_the_revision(noticed_by, logged):
    world = world_at(4, 4, 4, has_quorum=True, monotonic_reads="strict")
    assert world.run(kv.range_, "k", serializable=noticed_by == "serializable").header.revision == 4
    assert [(e["revision"], e["seen"]) for e in events(logged, "revision_went_back")] == [(4, 10)]
    world.served.clear()
    assert read(world) == 4
    assert len(world.served) == 1


def test_a_new_cluster_resets_the_revision_but_new_endpoints_do_not():
    world = world_at(10, monotonic_reads="strict")
    world.members[B] = Member(revision=3, has_quorum=False)
    world.use(B)
    with pytest.raises(StaleRead):
        read(world)
    world.members[C] = Member(THEIRS, revision=2, has_quorum=False)
    world.use(C)
    assert read(world) == 2


def test_a_read_at_a_revision_needs_only_that_revision():
    world = world_at(5, 5, 8)
    assert {read(world, revision=4) for _ in range(20)} == {5, 8}
    assert {read(world, revision=7) for _ in range(20)} == {8}
    with pytest.raises(FutureRevision):
        read(world, revision=11)


@pytest.mark.parametrize("arguments", [{"monotonic_reads": "off"}, {"policy": "round_robin"}])
def test_other_settings_do_not_check_revisions(arguments):
    world = world_at(9, 10, 10, **arguments)
    assert {read(world) for _ in range(30)} == {9, 10}
    assert A in dict(world.served)
