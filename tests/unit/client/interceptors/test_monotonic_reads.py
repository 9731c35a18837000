"""Serializable reads do not return a revision below one that the client has seen."""

import pytest

from etcd_pinwheel import FutureRevision, StaleRead, Txn
from etcd_pinwheel.client.interceptors import Interceptor
from etcd_pinwheel.client.operations import kv, txn
from etcd_pinwheel.client.operations.txn import get as get_op
from tests.support.client.fake_members import THEIRS, URLS, A, B, C, FakeMembersHarness, Member


def world_at(*revisions, has_quorum=False, **options):
    """Return a client that has seen revision 10, of members that are now at these revisions."""
    harness = FakeMembersHarness(
        {url: Member(revision=10) for url in URLS[: len(revisions)]}, **options
    )
    harness.run(kv.get, "k")
    for member, revision in zip(harness.members.values(), revisions, strict=True):
        member.revision, member.has_quorum = revision, has_quorum
    harness.served.clear()
    return harness


def read(harness, **arguments):
    return harness.run(kv.range_, "k", serializable=True, **arguments).header.revision


def events(logged, name):
    return [each for each in logged if each["event"] == name]


@pytest.mark.parametrize("revisions", [(10, 9, 9), (3, 3, 10), (9, 11, 9)])
def test_a_read_finds_the_member_that_is_current(revisions, logged):
    harness = world_at(*revisions)
    assert {read(harness) for _ in range(20)} == {max(revisions)}
    assert not events(logged, "stale_read")


def test_a_serializable_transaction_is_monotonic_too():
    harness, reading = world_at(3, 3, 10), Txn().then(get_op("k", serializable=True))
    assert {harness.run(txn.commit, reading).header.revision for _ in range(20)} == {10}


def test_a_stale_transaction_is_first_repeated_linearizably():
    """A serializable attempt that timed out early could crash an old etcd."""
    sent = []

    class Record(Interceptor):
        per_attempt = True

        def before(self, call):
            sent.extend(
                op.request_range.serializable for op in getattr(call.request, "success", ())
            )

    harness = world_at(3, 3, 3, has_quorum=True, interceptors=[Record()])
    harness.run(txn.commit, Txn().then(get_op("k", serializable=True)))
    assert sent == [True, False]


def test_a_read_that_an_interceptor_makes_serializable_is_monotonic_too():
    class ReadLocally(Interceptor):
        def before(self, call):
            call.request.serializable = True

    harness = world_at(3, 3, 10, interceptors=[ReadLocally()])
    assert {harness.run(kv.range_, "k").header.revision for _ in range(20)} == {10}


def test_a_client_reads_its_own_writes():
    harness = FakeMembersHarness()
    for _ in range(20):
        newest = max(member.revision for member in harness.members.values())
        for member in harness.members.values():
            member.revision = newest
        written = harness.run(kv.put, "k", "v").header.revision
        assert read(harness) == written


def test_current_members_get_one_request_per_read():
    harness = world_at(10, 10, 10)
    for _ in range(20):
        read(harness)
    assert len(harness.served) == 20


def test_without_a_current_member_the_newest_data_is_returned_and_logged(logged):
    harness = world_at(7, 9, 8)
    assert {read(harness) for _ in range(10)} == {9}
    first = events(logged, "stale_read")[0]
    assert (first["endpoint"], first["revision"], first["seen"]) == (B, 9, 10)


def test_strict_mode_raises_instead():
    harness = world_at(7, 9, 8, monotonic_reads="strict")
    with pytest.raises(StaleRead, match=r"no reachable member has revision 10.*newest is at 9"):
        read(harness)
    harness.members[C].revision = 10
    assert read(harness) == 10


def test_hung_members_do_not_turn_a_stale_read_into_a_timeout():
    harness = world_at(9, 9, 9)
    harness.members[B].seconds = harness.members[C].seconds = 60
    assert read(harness) == 9


def test_a_lone_endpoint_is_read_linearizably():
    harness = world_at(9, has_quorum=True)
    respond = harness._respond

    def catch_up(url, member, step):
        member.revision = 9 if step.request.serializable else 10
        return respond(url, member, step)

    harness._respond = catch_up
    assert read(harness) == 10


@pytest.mark.parametrize("noticed_by", ["serializable", "linearizable"])
def test_a_restore_resets_the_revision(noticed_by, logged):
    harness = world_at(4, 4, 4, has_quorum=True, monotonic_reads="strict")
    assert (
        harness.run(kv.range_, "k", serializable=noticed_by == "serializable").header.revision == 4
    )
    assert [(e["revision"], e["seen"]) for e in events(logged, "revision_went_back")] == [(4, 10)]
    harness.served.clear()
    assert read(harness) == 4
    assert len(harness.served) == 1


def test_a_new_cluster_resets_the_revision_but_new_endpoints_do_not():
    harness = world_at(10, monotonic_reads="strict")
    harness.members[B] = Member(revision=3, has_quorum=False)
    harness.use(B)
    with pytest.raises(StaleRead):
        read(harness)
    harness.members[C] = Member(THEIRS, revision=2, has_quorum=False)
    harness.use(C)
    assert read(harness) == 2


def test_a_read_at_a_revision_needs_only_that_revision():
    harness = world_at(5, 5, 8)
    assert {read(harness, revision=4) for _ in range(20)} == {5, 8}
    assert {read(harness, revision=7) for _ in range(20)} == {8}
    with pytest.raises(FutureRevision):
        read(harness, revision=11)


@pytest.mark.parametrize("arguments", [{"monotonic_reads": "off"}, {"policy": "round_robin"}])
def test_other_settings_do_not_check_revisions(arguments):
    harness = world_at(9, 10, 10, **arguments)
    assert {read(harness) for _ in range(30)} == {9, 10}
    assert A in dict(harness.served)
