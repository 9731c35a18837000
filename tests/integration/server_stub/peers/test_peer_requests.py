"""Requests between members: responses, rejections, timeouts and lost connections."""

import asyncio
import json
from datetime import datetime

import pytest

from etcd_pinwheel.protos import errors
from etcd_pinwheel.protos.errors import Refused
from etcd_pinwheel.protos.etcdserverpb import LeaseTimeToLiveRequest
from etcd_pinwheel.server_stub.mvcc.hashing import KVHash
from etcd_pinwheel.server_stub.peers import PeerLimits, PeerUnreachable
from etcd_pinwheel.server_stub.peers.http_handlers import PeerHandlers
from tests.support.server_stub.peers import A, B, C, by_hand, heartbeat, joined, request
from tests.support.waiting import eventually_async

SECONDS = 20


def refusing(refusal):
    async def refuse():
        raise Refused(refusal)

    return refuse


class Hanging:
    """Answers nothing, and counts the questions that are still open."""

    open = 0

    async def __call__(self):
        self.open += 1
        try:
            await asyncio.Event().wait()
        finally:
            self.open -= 1


async def test_every_peer_request_gets_a_response(pair):
    a, b = pair
    ask = a.peers.ask(B)
    renewed = await asyncio.gather(*(ask.renew_lease(each, SECONDS) for each in range(200)))
    assert renewed == list(range(1, 201))
    assert len(a.peers._context.connections) <= PeerLimits().max_calls + 6, "they are used again"
    b.receiver.questions.clear()
    left = await ask.time_to_live(LeaseTimeToLiveRequest(ID=7, keys=True), SECONDS)
    assert (left.TTL, left.keys) == (5, [bytes(1 << 20)])
    assert left.HasField("header"), "an etcd dies without one"
    assert await ask.hash_kv(9, SECONDS, recompute=True) == KVHash(77, -1, 9, 12)
    assert await ask.promote(2**64 - 1, "", SECONDS) == b.receiver.cluster_info().members
    assert b.receiver.questions == [("look", 7), ("hash", 9, True), ("promote", 2**64 - 1)]


async def test_renewals_are_batched_and_waiting_ones_block_no_others(pair):
    a, b = pair
    ask, hanging = a.peers.ask(B), Hanging()
    b.receiver.answering = hanging
    waiting = [asyncio.create_task(ask.renew_lease(each, SECONDS)) for each in range(100)]
    await eventually_async(lambda: hanging.open == PeerLimits().max_calls)
    ids = range(1000, 3500)
    renewed = await asyncio.gather(*(ask.renew_lease(each, SECONDS) for each in ids))
    assert renewed == [each + 1 for each in ids]
    assert sorted(b.receiver.batches) == [100, 500, 1000, 1000]
    for each in waiting:
        each.cancel()


async def test_a_hash_request_has_the_field_that_release_1_1_needs(new_member, monkeypatch):
    bodies, serve = [], PeerHandlers._hash_kv

    async def record(handlers, request, body):
        bodies.append(json.loads(body))
        return await serve(handlers, request, body)

    monkeypatch.setattr(PeerHandlers, "_hash_kv", record)
    a, _ = await joined(await new_member(A), await new_member(B))
    await a.peers.ask(B).hash_kv(5, SECONDS, recompute=False)
    assert [body["exact"] for body in bodies] == [True]


async def test_requests_in_etcds_format_are_served(new_member):
    a = await new_member(A)
    versions = {"etcdserver": "3.7.4", "etcdcluster": "3.6.0", "storage": "3.6.0"}
    assert json.loads((await by_hand(a, request("GET /version")))[1]) == versions
    probed = json.loads((await by_hand(a, request("GET /raft/probing")))[1])
    assert probed["OK"]
    assert datetime.fromisoformat(probed["Now"]).tzinfo
    assert await by_hand(a, request("GET /downgrade/enabled")) == (200, "true")
    await by_hand(a, request("GET /members/hashkv", body=b"{}"))
    await by_hand(a, request("POST /members/promote/17", {"Authorization": "abc.5"}))
    assert a.receiver.questions == [("hash", 0, False), ("root", "abc.5"), ("promote", 17)]


@pytest.mark.parametrize(
    ("refusal", "status"),
    [
        (errors.MEMBER_NOT_FOUND, 404),
        (errors.LEASE_NOT_FOUND, 404),
        (errors.NOT_A_LEARNER, 412),
        (errors.LEARNER_NOT_READY, 412),
        (errors.NOT_ENOUGH_STARTED, 400),
        (errors.NOT_LEADER, 400),
        (errors.TIMEOUT_APPLIED_INDEX, 408),
    ],
)
async def test_rejections_are_raised_by_the_caller(pair, refusal, status):
    a, b = pair
    b.receiver.answering = refusing(refusal)
    with pytest.raises(Refused) as caught:
        await a.peers.ask(B).promote(1, "", SECONDS)
    assert caught.value.refusal is refusal
    assert (await by_hand(b, request("POST /members/promote/1")))[0] == status


async def test_a_timed_out_request_is_canceled_on_the_peer(pair):
    a, b = pair
    hanging = b.receiver.answering = Hanging()
    asking = asyncio.create_task(a.peers.ask(B).renew_lease(1, SECONDS))
    await eventually_async(lambda: hanging.open)
    with pytest.raises(PeerUnreachable, match=r"no response within 0\.05 s"):
        await a.peers.ask(B).renew_lease(2, 0.05)
    b.receiver.answering = None
    assert await a.peers.ask(B).renew_lease(3, SECONDS) == 4, "one that hangs holds up no other"
    asking.cancel()
    await eventually_async(lambda: not hanging.open)


async def test_requests_end_when_the_member_is_lost(new_member):
    a, b = await joined(await new_member(A, limits=PeerLimits(max_calls=2)), await new_member(B))
    hanging = b.receiver.answering = Hanging()
    asked = [asyncio.create_task(a.peers.ask(B).renew_lease(1, 1000)) for _ in range(4)]
    await eventually_async(lambda: hanging.open == 2)
    b.peers._ticking.cancel()
    while a.peers.connected_since(B) is not None:
        a.peers._peers[B].tick()
        await asyncio.sleep(0)
    for failed in await asyncio.gather(*asked, return_exceptions=True):
        assert isinstance(failed, PeerUnreachable)
    with pytest.raises(PeerUnreachable, match="not connected to member c"):
        a.peers.ask(C)


async def test_excess_requests_are_rejected_but_raft_messages_are_not(new_member):
    a, b = await new_member(A), await new_member(B, limits=PeerLimits(max_callers=4))
    hanging = b.receiver.answering = Hanging()
    asked = [asyncio.create_task(by_hand(b, request("POST /leases"))) for _ in range(4)]
    await eventually_async(lambda: hanging.open == 4)
    assert await by_hand(b, request("POST /leases")) == (503, "too many connections")
    await joined(a, b)
    a.peers.send([heartbeat(A, B)])
    await b.receiver.until(lambda: b.receiver.messages)
    await b.peers.close()
    assert await asyncio.gather(*asked) == [(0, "")] * 4
