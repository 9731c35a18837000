"""The events that balancers get through the original and the request-aware interface."""

from dataclasses import replace

import pytest

from etcd_pinwheel import NoLeader, NotSent, Txn
from etcd_pinwheel.balancers import (
    Connected,
    Disconnected,
    EndpointsChanged,
    HealthAware,
    RequestKind,
)
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.liveness.limits import CHECK_SECONDS
from etcd_pinwheel.client.operations import kv, lease, members, txn
from etcd_pinwheel.client.operations.txn import get as get_op
from etcd_pinwheel.client.operations.txn import put as put_op
from etcd_pinwheel.protos.rpcs import WATCH_WATCH
from tests.support.client.fake_members import OURS, A, B, FakeMembersHarness, Member


def world_with(make):
    return FakeMembersHarness(
        policy=replace(BUILT_IN["health_aware"], balancer=lambda random, _: make(random))
    )


class Recording(HealthAware):
    def pick_for(self, request, now, tried=()):
        self.request = request
        return super().pick_for(request, now, tried)

    def done_for(self, endpoint, outcome, now):
        self.outcome = outcome
        return super().done_for(endpoint, outcome, now)


@pytest.mark.parametrize(
    ("operation", "kind", "is_small"),
    [
        ((kv.put, "k", "v"), RequestKind.WRITE, True),
        ((lease.grant, 5), RequestKind.WRITE, True),
        ((txn.commit, Txn().then(put_op("k", "v"))), RequestKind.WRITE, True),
        ((kv.compact, 1), RequestKind.WRITE, False),
        ((kv.get, "k"), RequestKind.LINEARIZABLE_READ, True),
        ((kv.get_prefix, "k"), RequestKind.LINEARIZABLE_READ, False),
        ((txn.commit, Txn().then(get_op("k"))), RequestKind.LINEARIZABLE_READ, True),
        ((members.list_,), RequestKind.LINEARIZABLE_READ, False),
        ((kv.get, "k", 0, True), RequestKind.SERIALIZABLE_READ, True),
    ],
)
def test_a_balancer_sees_the_kind_of_request_and_the_header(operation, kind, is_small):
    harness = world_with(Recording)
    harness.run(*operation)
    request, outcome = harness.balancer.request, harness.balancer.outcome
    assert (request.kind, request.is_small) == (kind, is_small)
    assert (outcome.request, outcome.failure, outcome.header.cluster_id) == (request, None, OURS)


def test_a_stream_is_described_as_one():
    harness = world_with(Recording)
    harness.run(lambda caller: caller.pick_for_stream(WATCH_WATCH))
    assert harness.balancer.request.kind is RequestKind.STREAM


class Wrapper:
    """A balancer of the original interface that delegates whatever it does not define."""

    def __init__(self, random):
        self.inner, self.picks, self.events = HealthAware(random), 0, set()

    def __getattr__(self, name):
        return getattr(self.inner, name)

    def update(self, event, now):
        self.events.add(type(event))
        return self.inner.update(event, now)

    def pick(self, need, now, tried=()):
        self.picks += 1
        return self.inner.pick(need, now, tried)


def test_a_wrapper_keeps_its_own_pick_and_gets_only_the_original_events():
    harness = world_with(Wrapper)
    harness.restart(A, Member(is_up=False))
    harness.run(kv.put, "k", "v")
    subchannel = harness.run(lambda caller: caller.pick_for_stream(WATCH_WATCH))
    harness.channel.pool.register(subchannel, lambda: None, can_move=True).leave()
    assert harness.balancer.picks == 2
    assert harness.balancer.events == {EndpointsChanged, Connected, Disconnected}


def test_a_pick_that_is_replaced_on_the_instance_is_called():
    picked = []

    def make(random):
        balancer = HealthAware(random)
        pick = balancer.pick
        balancer.pick = lambda *arguments: picked.append(pick(*arguments)) or picked[-1]
        return balancer

    harness = world_with(make)
    harness.run(kv.get, "k")
    assert picked == [harness.served[0][0]]


class ForwardingWrapper:
    """A wrapper that forwards what docs/load-balancing/custom.md lists, and nothing else."""

    def __init__(self, random):
        self.inner = HealthAware(random)
        self.safeguards = self.inner.safeguards

    def update_for(self, event, now):
        return self.inner.update_for(event, now)

    def pick_for(self, request, now, tried=()):
        return self.inner.pick_for(request, now, tried)

    def done_for(self, endpoint, outcome, now):
        return self.inner.done_for(endpoint, outcome, now)

    def standings(self, now):
        return self.inner.standings(now)


built_in_and_wrapped = pytest.mark.parametrize("make", [HealthAware, ForwardingWrapper])


@pytest.mark.parametrize("make", [HealthAware, ForwardingWrapper, Wrapper])
def test_a_wrapper_gets_the_same_ejections_and_held_writes(make):
    harness = world_with(make)
    harness.members[A].has_quorum = False
    for _ in range(20):
        harness.run(kv.get, "k")
        harness.wait(0.05)
    assert [view.status.eligible for view in harness.channel.view().values()] == [False, True, True]
    harness.is_electing = True
    harness.restart(B, Member(is_up=False))
    with pytest.raises(NotSent, match="the write was held"):
        harness.run(kv.put, "k", "v")


@built_in_and_wrapped
def test_a_wrappers_checks_and_hedges_share_the_channels_budget(make):
    harness = world_with(make)
    for _ in range(50):
        harness.run(kv.get, "k")
    assert harness.channel.budget.has_saved(4)
    for member in harness.members.values():
        member.has_quorum = False
    with pytest.raises(NoLeader):
        harness.run(kv.put, "k", "v")
    assert not harness.channel.hedges.spend(RequestKind.LINEARIZABLE_READ)


@built_in_and_wrapped
def test_a_wrapper_waits_as_long_for_handshakes_and_pings(make):
    links = world_with(make).open_links
    assert {each.handshake_seconds for each in links} == {CHECK_SECONDS}
