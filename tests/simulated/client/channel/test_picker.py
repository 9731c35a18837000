"""A busy client's calls bypass the policy while all is well, and fail over no worse for it."""

import asyncio
import pickle
from collections import Counter
from contextlib import suppress
from dataclasses import replace
from random import Random
from unittest import mock

import pytest
from etcd_pinwheel.balancers.health_aware.policy import Policy

from etcd_pinwheel import CallError, Interceptor
from etcd_pinwheel.balancers import HealthAware
from etcd_pinwheel.balancers.adapter import pickers_of
from etcd_pinwheel.client.balancing import BUILT_IN
from tests.support.faults.simulated import followers, now, simulated, view_of, warm
from tests.support.secured.simulated import ALICE, enable_auth

pytestmark = simulated
CALLS = {
    "put": lambda etcd: etcd.put("a", "v"),
    "get": lambda etcd: etcd.get("a"),
    "serializable": lambda etcd: etcd.get("a", serializable=True),
}


def spy(cls, name):
    return mock.patch.object(cls, name, autospec=True, side_effect=getattr(cls, name))


async def busy(etcd, call, tasks=24, rounds=20):
    """Make calls from many tasks, and return their number."""

    async def work():
        for _ in range(rounds):
            await CALLS[call](etcd)

    await asyncio.gather(*(work() for _ in range(tasks)))
    return tasks * rounds


def total_calls(etcd):
    return sum(each.calls for each in etcd.endpoints.values())


@pytest.mark.parametrize("call", CALLS)
async def test_the_policy_sees_a_sample_and_the_counts_stay_exact(etcd, call):
    await busy(await warm(etcd), call, rounds=3)
    before = total_calls(etcd)
    with spy(Policy, "pick_for") as picks, spy(Policy, "done_for") as outcomes:
        count = await busy(etcd, call)
    assert picks.call_count < count / 2
    assert 0 < outcomes.call_count < count / 2
    assert total_calls(etcd) - before == count
    members = outcomes.call_args.args[0].members
    assert [each.in_flight for each in members] == [0, 0, 0]
    await asyncio.sleep(1)
    await etcd.put("a", "v")
    assert etcd.held_writes.total == 0


async def test_a_password_a_namespace_and_an_interceptor_keep_the_picker(cluster, connect):
    await enable_auth(cluster)
    attempts = mock.Mock(spec=Interceptor, wraps=Interceptor(), per_attempt=True)
    etcd = connect(interceptors=[attempts], **ALICE).namespace("a")
    await etcd.get("a")
    attempts.reset_mock()
    with spy(Policy, "done_for") as outcomes:
        count = await busy(etcd, "get")
    assert outcomes.call_count < count / 2
    assert attempts.intercept.call_count == count


class Subclass(HealthAware):
    seen = None

    def pick(self, *arguments):
        self.seen["pick"] += 1
        return super().pick(*arguments)

    def done(self, *arguments):
        self.seen["done"] += 1
        return super().done(*arguments)


class Wrapper:
    seen = None

    def __init__(self, random):
        self._inner = HealthAware(random)

    def __getattr__(self, name):
        return getattr(self._inner, name)

    def pick_for(self, *arguments):
        self.seen["pick"] += 1
        return self._inner.pick_for(*arguments)

    def done_for(self, *arguments):
        self.seen["done"] += 1
        return self._inner.done_for(*arguments)


@pytest.mark.parametrize("cls", [Subclass, Wrapper])
async def test_a_custom_balancer_sees_every_pick_and_outcome(connect, cls, monkeypatch):
    monkeypatch.setattr(cls, "seen", seen := Counter())
    policy = replace(BUILT_IN["health_aware"], balancer=lambda random, _: cls(random))
    etcd = await warm(connect(balancer=policy))
    seen.clear()
    count = await busy(etcd, "get")
    assert seen == {"pick": count, "done": count}


async def test_a_mock_sees_every_pick_and_outcome(etcd):
    await warm(etcd)
    with spy(HealthAware, "pick_for") as picks, spy(HealthAware, "done_for") as outcomes:
        count = await busy(etcd, "get")
    assert picks.call_count == outcomes.call_count == count


async def test_a_subclass_may_skip_the_constructor():
    assert not any(pickers_of(object.__new__(Subclass)))


async def test_the_balancer_can_be_pickled():
    assert pickle.loads(pickle.dumps(HealthAware(Random(1)))).balances_addresses


async def calls_sent_into_a_hang(etcd, member, call):
    """Start 2,000 calls per second, pause a member, and count the calls that it gets afterward."""
    tasks = []

    async def load(seconds):
        until = now() + seconds
        while now() < until:
            tasks.append(asyncio.create_task(CALLS[call](etcd)))
            await asyncio.sleep(0.0005)

    await load(0.1)
    member.pause()
    before = view_of(etcd, member).calls
    await load(0.1)
    for task in tasks:
        task.cancel()
        with suppress(asyncio.CancelledError, CallError):
            await task
    member.resume()
    return view_of(etcd, member).calls - before


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("call", ["put", "get"])
async def test_a_hung_member_gets_no_more_calls_than_without_a_picker(cluster, connect, call):
    member = cluster.leader() if call == "put" else followers(cluster)[0]
    with mock.patch.object(Policy, "_publish"):
        without = await calls_sent_into_a_hang(await warm(connect()), member, call)
    found = await calls_sent_into_a_hang(await warm(connect()), member, call)
    print(found, without)
    assert 0 < found <= 1.1 * without + 2  # either count varies by a tenth between seeds


def test_a_subclass_reaches_its_next_base_class_through_super():
    class Counting:
        def __init__(self):
            self.picks = 0

    class Subclass(HealthAware, Counting):
        def __init__(self, random):
            HealthAware.__init__(self, random)
            super(HealthAware, self).__init__()

    assert Subclass(Random(0)).picks == 0
