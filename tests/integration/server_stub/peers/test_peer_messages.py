"""Messages between members over real sockets: order, batches, limits, loss and reconnecting."""

import asyncio

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.peers import PeerLimits
from etcd_pinwheel.server_stub.peers.frames import APPENDS, MESSAGES, MessageFormat
from etcd_pinwheel.server_stub.raft.messages import Message
from tests.support.server_stub.peers import A, B, C, answering, append, heartbeat, joined
from tests.support.waiting import eventually_async

NOWHERE = "http://127.0.0.1:1"
NEVER_TICKS = {"election_timeout_seconds": 1000}


def entries(count, size=100, after=0):
    return [raftpb.Entry(Term=1, Index=after + 1 + n, Data=bytes(size)) for n in range(count)]


async def arrived(member, count):
    await member.receiver.until(lambda: len(member.receiver.messages) >= count)
    return member.receiver.messages


async def test_messages_arrive_complete_and_in_order(pair):
    a, b = pair
    sizes = (0, 100, 3 << 20, 100, 1)
    sent = [append(A, B, entries(2, size, 2 * n), index=2 * n) for n, size in enumerate(sizes)]
    a.peers.send(sent)
    assert await arrived(b, len(sent)) == sent
    b.peers.send([heartbeat(B, A, commit=5)])
    assert await arrived(a, 1) == [heartbeat(B, A, commit=5)]
    assert a.peers.traffic[B].sent_bytes > 6 << 20
    assert b.peers.traffic[A].received_bytes > 6 << 20
    assert (a.peers.release(B), a.peers.is_bundled(B), a.peers.release(C)) == ((3, 7), True, None)
    await eventually_async(lambda: a.peers.traffic[B].round_trips.total_seconds)


async def test_messages_are_coalesced_per_loop_iteration(pair):
    a, b = pair
    connection, writes = a.writers(B)[MESSAGES].connection, []
    write = connection.write
    connection.write = lambda data: (writes.append(data), write(data))
    for _ in range(20):
        a.peers.send([heartbeat(A, B), heartbeat(A, B)])
    await arrived(b, 40)
    assert len([each for each in writes if each != MessageFormat.LINK_HEARTBEAT]) == 1


@pytest.mark.parametrize("kind", [raftpb.MsgApp, raftpb.MsgProp])
async def test_blocked_entries_are_bounded_and_delay_no_heartbeat(new_member, kind):
    limits = PeerLimits(max_queued_bytes=4 << 20, max_write_bytes=64 << 10, silent_ticks=1000)
    a, b = await joined(await new_member(A, limits=limits), await new_member(B, limits=limits))
    reading = b.readers(A)[APPENDS]._transport
    reading.pause_reading()  # the kernel's buffers fill, then ours
    for index in range(64):
        a.peers.send([Message(kind, B, A, 1, 1, index, entries(1, 1 << 20, index))])
        await asyncio.sleep(0)
    await a.receiver.until(lambda: a.receiver.lost)
    writer = a.writers(B)[APPENDS]
    assert writer._queued_bytes + writer.connection.unsent_bytes <= 7 << 20
    a.peers.send([heartbeat(A, B)])
    await b.receiver.until(lambda: heartbeat(A, B) in b.receiver.messages)
    reading.resume_reading()
    taken = 64 - a.peers.traffic[B].dropped_messages
    got = [each for each in await arrived(b, taken + 1) if each.entries]
    assert [each.index for each in got] == sorted(each.entries[0].Index - 1 for each in got)
    assert len(got) == taken < 64


async def test_messages_above_the_limit_are_dropped_and_reported(new_member):
    a, b = await joined(
        await new_member(A, limits=PeerLimits(max_queued_messages=10)), await new_member(B)
    )
    a.peers.send([heartbeat(A, B, commit=index) for index in range(15)])
    assert a.receiver.lost == [], "not within the call"
    assert [each.commit for each in await arrived(b, 10)] == list(range(10))
    assert a.receiver.lost == [B]
    assert a.peers.traffic[B].dropped_messages == 5


async def test_a_message_that_is_too_large_ends_its_stream(new_member, caplog):
    a, b = await joined(
        await new_member(A), await new_member(B, limits=PeerLimits(max_frame_bytes=1 << 20))
    )
    a.peers.send([append(A, B, entries(1, size=2 << 20))])
    await a.receiver.until(lambda: a.receiver.lost)
    assert b.peers.traffic[A].receive_failures == 1
    assert "same --max-request-bytes" in str([vars(each).get("error") for each in caplog.records])


async def test_a_member_exchanges_messages_with_a_sender_it_does_not_know_yet(new_member):
    """B has not applied the addition of A, which may be the leader."""
    a, b = await new_member(A), await new_member(B)
    a.know(b)
    await eventually_async(lambda: a.peers.traffic[B].connection_failures >= 2)
    a.peers.send([heartbeat(A, B), append(A, B, entries(3))])
    await arrived(b, 2)
    b.peers.send([heartbeat(B, A)])
    assert await arrived(a, 1) == [heartbeat(B, A)]
    assert await b.peers.ask(A).renew_lease(7, 20) == 8
    await joined(a, b)


async def test_no_state_is_kept_for_a_silent_unknown_peer(new_member):
    a, b = await new_member(A), await new_member(B, **NEVER_TICKS)
    a.know(b)
    a.peers.send([heartbeat(A, B)])
    await arrived(b, 1)
    for _ in range(PeerLimits().silent_ticks):
        b.peers._ticking.cancel()
        b.peers._tick()
    assert b.peers._peers == b.peers.traffic == {}


async def test_a_member_with_unreachable_urls_still_participates(new_member):
    """It was given URLs where it does not listen."""
    a, b = await new_member(A), await new_member(B)
    a.url = NOWHERE
    a.know(b)
    b.know(a)
    await a.connected(B)
    await eventually_async(lambda: len(b.writers(A)) == 2)
    b.peers.send([append(B, A)])
    a.peers.send([heartbeat(A, B)])
    assert (await arrived(a, 1), await arrived(b, 1)) == ([append(B, A)], [heartbeat(A, B)])
    assert b.peers.connected_since(A) is not None


async def test_single_messages_are_bounded_and_dropped_when_one_fails(new_member):
    a = await new_member(A, limits=PeerLimits(max_posted_messages=10))
    a.peers.set_members({B: [NOWHERE]})
    a.peers.send([heartbeat(A, B)] * 15)
    assert a.peers.traffic[B].dropped_messages == 5
    await eventually_async(lambda: a.peers.traffic[B].dropped_messages == 15)
    assert B in a.receiver.lost


async def test_nothing_is_queued_for_a_member_that_is_down(pair):
    a, b = pair
    await b.peers.close()
    await a.disconnected(B)
    assert a.peers.release(B) is None, "it may return as an older one"
    await eventually_async(
        lambda: a.peers._peers[B]._readers[MESSAGES].is_failing and not a.writers(B)
    )
    a.peers.send([heartbeat(A, B), heartbeat(A, 0xDEAD)])
    assert a.peers.traffic[B].dropped_messages == a.peers.traffic[B].disconnections == 1
    await a.receiver.until(lambda: 0xDEAD in a.receiver.lost)


async def test_lost_streams_are_opened_again(new_member, proxy):
    a, b = await new_member(A), await new_member(B)
    before = proxy(a)
    await joined(a, b)
    for _ in range(3):
        old = list(b.readers(A).values())
        a.receiver.lost.clear()
        before.cut()
        await asyncio.gather(*(each.wait_closed() for each in old))
        await a.receiver.until(lambda: a.receiver.lost)
        await joined(a, b)
        a.peers.send([append(A, B, entries(1))])
        assert await arrived(b, 1) == [append(A, B, entries(1))]
        b.receiver.messages.clear()


@pytest.mark.timing
async def test_a_silent_member_is_lost_and_an_idle_one_is_not(new_member, proxy):
    options = {"limits": PeerLimits(connect_seconds=0.5), "election_timeout_seconds": 0}
    a, b = await new_member(A, **options), await new_member(B, **options)
    proxies = proxy(a), proxy(b)
    await joined(a, b)
    since, received = a.peers.connected_since(B), a.peers.traffic[B].received_bytes
    await eventually_async(lambda: a.peers.traffic[B].received_bytes > received + 100)
    assert a.peers.connected_since(B) == since
    assert a.receiver.messages == []
    for each in proxies:
        each.stall()
    await asyncio.gather(a.disconnected(B), b.disconnected(A))
    for each in proxies:
        each.heal()
    await a.connected(B)


@pytest.mark.parametrize(
    ("server", "ticks"), [("etcd-pinwheel\r\nX-Pinwheel-Rules: etcd", 7), ("", 11)]
)
async def test_an_etcd_may_be_silent_for_five_seconds(new_member, server, ticks):
    a = await new_member(A)
    a.peers._ticking.cancel()
    head = f"HTTP/1.0 200 OK\r\nX-Etcd-Cluster-ID: c1\r\nServer: {server}\r\n\r\n".encode()
    async with answering(lambda _: head, stays=True) as url:
        a.peers.set_members({B: [url]})
        await a.connected(B)
        for _ in range(ticks):
            assert a.readers(B)[MESSAGES].is_open
            a.peers._peers[B].tick()
        assert not a.readers(B)[MESSAGES].is_open


async def test_urls_change(new_member, proxy):
    a, b = await new_member(A), await new_member(B)
    b.know(a)
    a.peers.set_members({B: [NOWHERE, b.url]})  # all are tried
    await eventually_async(lambda: all(a.readers(B).values()))
    old = a.readers(B)
    moved = proxy(b)
    a.know(b)
    assert a.readers(B) == old, "until they end"
    old[MESSAGES].abort()
    await eventually_async(lambda: moved.accepted)


async def test_a_removed_member_is_notified(pair):
    a, b = pair
    a.peers.send([heartbeat(A, B, commit=9)])
    a.receiver.removed_ids.add(B)
    a.know()
    assert a.peers.connected_since(B) is None
    assert await arrived(b, 1) == [heartbeat(A, B, commit=9)], "what was queued"
    await b.receiver.until(lambda: b.receiver.removed_calls)
    b.peers.send([heartbeat(B, A)])
    await eventually_async(lambda: b.peers.traffic[A].dropped_messages)
    assert b.receiver.removed_calls == 1
    assert a.receiver.lost == a.receiver.messages == []


async def test_members_that_start_one_by_one_connect_at_once(new_member):
    """The last to start calls the others, and they call it without a pause."""
    limits = PeerLimits(min_backoff_seconds=1000, max_backoff_seconds=1000)
    a, b = await new_member(A, limits=limits), await new_member(B, limits=limits)
    b.peers._listener.close()  # not yet up
    a.know(b)
    await eventually_async(lambda: a.peers.traffic[B].connection_failures == 2)
    await b.listen()
    await joined(a, b)


async def test_a_restarted_member_replaces_its_old_streams(pair, new_member):
    a, b = pair
    older = [each.connection for each in a.writers(B).values()]
    for reader in b.peers._peers[A]._readers.values():
        reader._task.cancel()  # as in a power failure, no connection is closed
    other = await new_member(B)
    other.know(a)
    await asyncio.gather(*(each.wait_closed() for each in older))
    a.peers.send([heartbeat(A, B)])
    await arrived(other, 1)


async def test_close_sends_queued_messages(pair):
    a, b = pair
    a.peers.send([heartbeat(A, B, commit=index) for index in range(100)])
    await a.peers.close()
    await arrived(b, 100)
    assert a.receiver.lost == []


async def test_members_talk_over_unix_sockets(new_member, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    a, b = await new_member(A), await new_member(B)
    a.url, b.url = "unix://a:1", f"unix://{tmp_path}/b.sock"
    for each in (a, b):
        await each.peers.listen([each.url])
    await joined(a, b)
    assert await a.peers.ask(B).renew_lease(7, 20) == 8
