"""Membership changes, and what a member serves without a quorum."""

import pytest

from etcd_pinwheel import MemberNotFound, get
from tests.support.contract import TRANSIENT, keys, one_api
from tests.support.waiting import eventually


def test_list(etcd, server):
    (member,) = etcd.members.list()
    assert member.id == etcd.maintenance.status().header.member_id
    assert (member.client_urls, member.peer_urls) == ((server.client_url,), (server.peer_url,))
    assert not member.learner


def test_add_update_and_remove_a_learner(connect, second_server, unused_urls):
    etcd = connect([second_server.endpoint])
    learner = etcd.members.add_learner(unused_urls[0])
    try:
        assert (learner.learner, learner.peer_urls) == (True, (unused_urls[0],))
        assert learner in etcd.members.list()
        updated = {member.id: member for member in etcd.members.update(learner, unused_urls[1:])}
        assert updated[learner.id].peer_urls == (unused_urls[1],)
    finally:
        remaining = etcd.members.remove(learner)
    assert [member.peer_urls for member in remaining] == [(second_server.peer_url,)]
    with pytest.raises(MemberNotFound):
        etcd.members.remove(learner.id)


@one_api
def test_only_serializable_reads_work_without_a_quorum(unused_urls, own_server, connect):
    etcd = connect([own_server.endpoint])
    etcd.put("k", "v")
    voter = etcd.members.add(unused_urls[0])  # It never starts, so the quorum is lost.
    assert (voter.learner, voter.peer_urls) == (False, (unused_urls[0],))
    eventually(lambda: etcd.maintenance.status().leader == 0)

    with pytest.raises(TRANSIENT):
        etcd.get("k", timeout=0.2)
    assert etcd.get("k", serializable=True).value == b"v"
    assert keys(etcd.range("k", serializable=True)) == ["k"]
    assert keys(etcd.get_prefix("k", serializable=True)) == ["k"]
    assert etcd.count("k", serializable=True) == 1
    assert [keys(page) for page in etcd.pages("k", serializable=True)] == [["k"]]
    assert keys(etcd.txn().then(get("k", serializable=True)).commit().responses[0]) == ["k"]
    assert voter in etcd.members.list(serializable=True)

    with pytest.raises(TRANSIENT):
        etcd.watch("k", timeout=0.2).open()
    with etcd.watch("k", require_leader=False) as watch:
        assert watch.established
