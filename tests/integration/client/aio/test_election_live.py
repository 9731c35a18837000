"""Elections and locks of both clients against both servers.

Tests that cite an issue check a problem that other clients had with elections: python-etcd3's,
unless another repository is named.
"""

import asyncio
import contextlib
import os
import select
import signal
import subprocess
import sys
import textwrap
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest

from etcd_pinwheel import (
    AsyncClient,
    CallError,
    ClaimLost,
    Client,
    ClientClosed,
    InvalidArgument,
    LossReason,
    NotSent,
    WaitTimedOut,
    put,
)
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.client.lost_claims import ends_with_loss
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 30.0
SHORT = 0.3
TTL = 60


@pytest.fixture
def in_thread() -> Iterator[Callable[[Callable[[], Any]], Future[Any]]]:
    """Run a function on another thread, in parallel to the test."""
    with ThreadPoolExecutor(4) as pool:
        yield pool.submit


def candidates(client: Any, count: int, name: str = "job") -> None:
    """Wait until there are this many candidates."""
    with client.watch(f"{name}/", prefix=True) as watch:
        while client.count(f"{name}/", prefix=True) != count:
            watch.next_event(WAIT_SECONDS)


# Elections


def test_a_campaign_is_won_and_resigned(etcd: Any, direct: Client) -> None:
    election = etcd.election("job")
    assert election.leader() is None
    with election.campaign("me", ttl=TTL) as leadership:
        leader = direct.election("job").leader()
        assert leader is not None
        assert (leader.key, leader.value) == (leadership.key, b"me")
        assert leader.create_revision == leadership.fence
        assert leadership.key == b"job/%x" % leader.lease
        assert not leadership.lost.is_set()
        leadership.lost.check()
        assert not leadership.lost.wait(0.01)
        with pytest.raises(InvalidArgument, match="opened once"):
            leadership.open()
        leadership.lost.check()
    assert election.leader() is None
    assert leadership.lost.reason is LossReason.RESIGNED
    assert leader.lease not in direct.leases.list()
    with pytest.raises(InvalidArgument, match="opened once"):
        leadership.open()


def test_candidates_lead_in_order_of_arrival(etcd: Any, direct: Client, in_thread: Any) -> None:
    first = etcd.election("job").campaign("first", ttl=TTL)
    first.open()
    second = etcd.election("job").campaign("second", ttl=TTL)
    waiting = in_thread(second.open)
    candidates(direct, 2)
    third = direct.election("job").campaign("third", ttl=TTL)
    waiting_too = in_thread(third.open)
    candidates(direct, 3)
    first.resign()
    first.resign()
    waiting.result(WAIT_SECONDS)
    assert etcd.election("job").leader().value == b"second"
    assert second.fence > first.fence
    assert not waiting_too.done()
    second.resign()
    assert waiting_too.result(WAIT_SECONDS) is third
    assert third.fence > second.fence
    third.resign()
    assert direct.count("job/", prefix=True) == 0


def test_a_candidate_that_leaves_the_queue_does_not_block_the_next(
    etcd: Any, direct: Client, in_thread: Any
) -> None:
    with etcd.election("job").campaign("first", ttl=TTL) as first:
        with direct.lease(ttl=TTL) as lease:
            middle = direct.election("job").campaign("middle", lease=lease)
            leaving = in_thread(middle.open)
            candidates(direct, 2)
            last = etcd.election("job").campaign("last", ttl=TTL)
            waiting = in_thread(last.open)
            candidates(direct, 3)
        with pytest.raises(ClaimLost):
            leaving.result(WAIT_SECONDS)
        candidates(direct, 2)
        assert not waiting.done()
        first.resign()
        waiting.result(WAIT_SECONDS)
    assert last.fence > 0
    last.resign()


@pytest.mark.parametrize("timeout", [0, SHORT])
def test_a_timeout_leaves_no_key(etcd: Any, direct: Client, timeout: float) -> None:
    """#599: the block was entered without the lock after 10 s."""
    leases = set(direct.leases.list())
    with direct.election("job").campaign("first", ttl=TTL):
        with (
            pytest.raises(WaitTimedOut, match="could not acquire"),
            etcd.election("job").campaign("me", ttl=TTL, timeout=timeout),
        ):
            raise AssertionError("entered")
        assert direct.count("job/", prefix=True) == 1
    assert set(direct.leases.list()) <= leases, "earlier ones may have ended meanwhile"
    with etcd.election("job").campaign("me", ttl=TTL, timeout=timeout) as leadership:
        assert leadership.fence


def test_values_are_proclaimed_and_observed(etcd: Any, direct: Client) -> None:
    with etcd.election("job").observe() as leaders:
        assert leaders.next_leader(WAIT_SECONDS) is None
        with direct.election("job").campaign("a", ttl=TTL) as leadership:
            assert leaders.next_leader(WAIT_SECONDS).value == b"a"
            leadership.proclaim("b")
            leadership.proclaim("c")
            assert leaders.next_leader(WAIT_SECONDS).value == b"b"
            assert leaders.next_leader(WAIT_SECONDS).value == b"c"
            assert leaders.leader.create_revision == leadership.fence
            with direct.lease(ttl=TTL) as lease:
                direct.put("job/later", "", lease=lease)
                with pytest.raises(WaitTimedOut):
                    leaders.next_leader(SHORT)
        assert leaders.next_leader(WAIT_SECONDS) is None
        assert leaders.revision > leadership.fence
    with pytest.raises(ClaimLost, match="resigned"):
        leadership.proclaim("d")
    with pytest.raises(InvalidArgument, match="closed"):
        leaders.next_leader()


def test_leaders_are_iterated_over(etcd: Any, direct: Client, in_thread: Any) -> None:
    observer = etcd.election("job").observe()
    observer.open()
    seen = []
    for leader in observer:
        seen.append(leader and leader.value)
        if len(seen) == 1:
            leadership = direct.election("job").campaign("a", ttl=TTL).open()
        elif len(seen) == 2:
            leadership.resign()
        else:
            in_thread(observer.close)
    assert seen == [None, b"a", None]


def test_each_client_can_proclaim(etcd: Any) -> None:
    """The blocking client and the asyncio client."""
    with etcd.election("job").campaign("a", ttl=TTL) as leadership:
        leadership.proclaim(b"\xff")
        assert etcd.election("job").leader().value == b"\xff"
        leadership.proclaim("b", timeout=WAIT_SECONDS)
        leader = etcd.election("job").leader()
        assert (leader.value, leader.version) == (b"b", 3)
        assert leader.lease, "it is still attached to its lease"


def test_the_fence_guards_writes(etcd: Any) -> None:
    with etcd.election("job").campaign("a", ttl=TTL) as first:
        guarded = etcd.txn().when(first.condition)
        assert guarded.then(put("state", "by the first")).commit().succeeded
    with etcd.election("job").campaign("b", ttl=TTL) as second:
        assert second.fence > first.fence
        assert not guarded.then(put("state", "late")).commit().succeeded
        assert etcd.txn().when(second.condition).then(put("state", "2nd")).commit().succeeded
    assert etcd.get("state").value == b"2nd"


# The end of a leadership


def test_leadership_is_lost_with_the_key(etcd: Any, direct: Client) -> None:
    """microsoft/etcd3#176, #158: two leaders, because only the lease was watched."""
    reported: list[LossReason] = []
    with etcd.election("job").campaign("a", ttl=TTL) as leadership:
        leadership.lost.add_callback(reported.append)
        direct.delete(leadership.key)
        assert leadership.lost.wait(WAIT_SECONDS)
        with pytest.raises(ClaimLost, match="deleted"):
            leadership.lost.check()
        with pytest.raises(ClaimLost):
            leadership.proclaim("b")
        eventually(lambda: bool(reported), WAIT_SECONDS)
        assert reported == [LossReason.DELETED]
    assert direct.count("job/", prefix=True) == 0


def test_leadership_is_lost_with_the_lease(etcd: Any, direct: Client) -> None:
    with etcd.election("job").campaign("a", ttl=TTL) as leadership:
        direct.leases.revoke(int(leadership.key.rpartition(b"/")[2], 16))
        assert leadership.lost.wait(WAIT_SECONDS)
        assert leadership.lost.reason in (LossReason.DELETED, LossReason.EXPIRED)


def test_leadership_is_lost_before_another_candidate_leads(
    proxy: FaultProxy, connect: Connect, direct: Client, in_thread: Any
) -> None:
    """microsoft/etcd3#110: the loss was not detected on a half-open connection."""

    def take_over() -> tuple[int, bool]:
        with direct.election("job").campaign("b", ttl=TTL, timeout=WAIT_SECONDS) as next_one:
            return next_one.fence, leadership.lost.is_set()

    with connect([proxy.endpoint]).election("job").campaign("a", ttl=4) as leadership:
        proxy.stall()
        successor = in_thread(take_over)
        assert leadership.lost.wait(WAIT_SECONDS)
        assert leadership.lost.reason is LossReason.UNANSWERED
        fence, was_lost = successor.result(WAIT_SECONDS)
        assert fence > leadership.fence
        assert was_lost, "the loss must be reported by the time a successor leads"
        proxy.heal()


def test_a_lease_given_by_the_user_is_not_revoked(etcd: Any, direct: Client) -> None:
    with etcd.lease(ttl=TTL) as lease:
        mine = getattr(lease, "_inner", lease)
        with etcd.election("job").campaign("a", lease=mine) as leadership:
            assert leadership.key == b"job/%x" % lease.id
            with etcd.lock("other", lease=mine) as lock:
                assert lock.key == b"other/%x" % lease.id
        assert direct.count("job/", prefix=True) == direct.count("other/", prefix=True) == 0
        assert not lease.lost.is_set()
        assert direct.leases.time_to_live(lease.id).ttl > 0
        with etcd.election("job").campaign("b", lease=mine) as again:
            assert again.fence > leadership.fence
            lease.revoke()
            assert again.lost.wait(WAIT_SECONDS)
            assert again.lost.reason is LossReason.REVOKED
    with pytest.raises(ClaimLost), etcd.election("job").campaign("c", lease=mine):
        raise AssertionError("entered")


def test_an_unreachable_cluster(connect: Connect) -> None:
    client = connect(["127.0.0.1:1"], timeout=SHORT)
    with pytest.raises(NotSent):
        client.election("job").campaign("a", ttl=TTL).open()
    with pytest.raises(NotSent):
        client.election("job").observe().open()
    with pytest.raises(NotSent):
        client.election("job").leader()


def test_leaving_the_block_during_an_outage_raises_nothing(
    proxy: FaultProxy, connect: Connect, set_timeout: Any
) -> None:
    """The key is deleted when its lease expires."""
    client = connect([proxy.endpoint])

    def lead() -> None:
        with client.election("job").campaign("a", ttl=TTL):
            set_timeout(client, 0.5)
            proxy.refuse()
            raise KeyError("the block's own")

    with pytest.raises(KeyError, match="the block's own"):
        lead()


def test_leaving_the_block_raises_if_the_lease_stays_alive(
    proxy: FaultProxy, connect: Connect, set_timeout: Any
) -> None:
    """The caller must know, because the key remains until it can be deleted."""
    client = connect([proxy.endpoint])
    lease = client.lease(ttl=TTL)
    lease.open()
    leadership = client.election("job").campaign("a", lease=getattr(lease, "_inner", lease))
    leadership.open()
    set_timeout(client, 0.5)
    proxy.refuse()
    with pytest.raises(CallError):
        leadership.__exit__(None, None, None)
    proxy.heal()
    leadership.resign(timeout=WAIT_SECONDS)
    assert client.count("job/", prefix=True, timeout=WAIT_SECONDS) == 0


@pytest.mark.parametrize("role", ["leader", "candidate", "observer"])
def test_closing_the_client_ends_the_leadership(
    role: str, server: LocalMember, connect: Connect, direct: Client, in_thread: Any
) -> None:
    client = connect([server.endpoint])
    if role == "leader":
        leadership = client.election("job").campaign("a", ttl=TTL)
        leadership.open()
        waiting = in_thread(leadership.lost.wait)
        client.close()
        assert waiting.result(WAIT_SECONDS)
        assert leadership.lost.reason is LossReason.CLOSED
        return
    with direct.election("job").campaign("first", ttl=TTL):
        if role == "candidate":
            waiting = in_thread(client.election("job").campaign("a", ttl=TTL).open)
            candidates(direct, 2)
        else:
            observer = client.election("job").observe()
            observer.open()
            observer.next_leader(WAIT_SECONDS)
            waiting = in_thread(observer.next_leader)
        client.close()
        with pytest.raises(ClientClosed):
            waiting.result(WAIT_SECONDS)


# Cancellation


async def test_a_canceled_candidate_leaves_the_queue(server: LocalMember, direct: Client) -> None:
    """aetcd, etcd3aio: a cancelled acquire left its key in the queue until the lease expired."""
    async with AsyncClient([server.endpoint]) as client:
        leases = set(await client.leases.list())
        async with client.election("job").campaign("first", ttl=TTL):
            waiting = asyncio.ensure_future(client.election("job").campaign("a", ttl=TTL).open())
            await asyncio.to_thread(candidates, direct, 2)
            waiting.cancel()
            with pytest.raises(asyncio.CancelledError):
                await waiting
            assert await client.count("job/", prefix=True) == 1
        assert set(await client.leases.list()) == leases


async def test_a_canceled_observer_loses_nothing(server: LocalMember) -> None:
    async with (
        AsyncClient([server.endpoint]) as client,
        client.election("job").observe() as leaders,
    ):
        assert await leaders.next_leader(WAIT_SECONDS) is None
        for number in range(5):
            waiting = asyncio.ensure_future(leaders.next_leader())
            await asyncio.sleep(0)
            waiting.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await waiting
            async with client.election("job").campaign(str(number), ttl=TTL):
                leader = await leaders.next_leader(WAIT_SECONDS)
                assert leader is not None
                assert leader.value == str(number).encode()
            assert await leaders.next_leader(WAIT_SECONDS) is None


def test_a_candidate_interrupted_by_ctrl_c_leaves_the_queue(
    server: LocalMember, direct: Client
) -> None:
    script = """
        import sys, threading, time
        from etcd_pinwheel import Client
        def report(candidacy):
            while candidacy._watches is None:
                time.sleep(0.01)
            print("waiting", flush=True)
        try:
            with Client([sys.argv[1]]) as client:
                candidacy = client.election("job").campaign("a", ttl=60)
                threading.Thread(target=report, args=[candidacy]).start()
                with candidacy:
                    print("leads", flush=True)
        except KeyboardInterrupt:
            left = [t for t in threading.enumerate() if "pinwheel" in t.name]
            print("interrupted", left, flush=True)
    """
    with direct.election("job").campaign("first", ttl=TTL) as first:
        process = subprocess.Popen(
            [sys.executable, "-c", textwrap.dedent(script), server.endpoint],
            stdout=subprocess.PIPE,
            text=True,
        )
        with process:
            assert process.stdout is not None
            assert process.stdout.readline() == "waiting\n"
            with direct.watch("job/", prefix=True, start_revision=first.fence + 1) as watch:
                process.send_signal(signal.SIGINT)
                if not select.select([process.stdout], [], [], WAIT_SECONDS)[0]:
                    # Python handles a signal that comes just before a wait only with the next one
                    process.send_signal(signal.SIGINT)
                assert process.stdout.readline() == "interrupted []\n"
                assert process.wait(WAIT_SECONDS) == 0
                while (event := watch.next_event(WAIT_SECONDS)) and event.type.name != "DELETE":
                    pass
            assert direct.count("job/", prefix=True) == 1


# Locks


def test_a_lease_has_one_entry_in_a_queue(etcd: Any) -> None:
    """The key is named after the lease, so a second entry would find it and hold the lock too."""
    with etcd.lease(ttl=TTL) as lease:
        mine = getattr(lease, "_inner", lease)
        with etcd.lock("door", lease=mine) as lock:
            for entry in (
                etcd.lock("door", lease=mine),
                etcd.election("door").campaign(lease=mine),
            ):
                with pytest.raises(InvalidArgument, match="door"):
                    entry.open()
            with etcd.lock("window", lease=mine):
                assert not lock.lost.is_set()
        with etcd.lock("door", lease=mine) as again:
            assert again.fence > lock.fence


def test_a_lock_has_one_holder_at_a_time(etcd: Any, direct: Client) -> None:
    """#369: many waiters; #1107: a deletion between the read and the watch was missed."""
    inside: list[int] = []
    most = 0

    def work(client: Any) -> None:
        nonlocal most
        for _ in range(4):
            with client.lock("l", ttl=TTL, timeout=WAIT_SECONDS) as lock:
                inside.append(lock.fence)
                most = max(most, len(inside))
                inside.remove(lock.fence)

    threads = [threading.Thread(target=work, args=(each,)) for each in (etcd, etcd, direct, direct)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert most == 1
    assert direct.count("l/", prefix=True) == 0


def test_a_released_lock_counts_as_lost(etcd: Any, direct: Client) -> None:
    with etcd.lock("l", ttl=TTL) as lock:
        assert direct.get(lock.key).text.endswith(f" pid {os.getpid()}")
        assert lock.holder().key == lock.key
        with pytest.raises(WaitTimedOut) as busy:
            direct.lock("l", ttl=TTL, timeout=0).open()
        assert busy.value.holder == direct.get(lock.key)
        assert f"acquire 'l' within 0 s: held by '{lock.key.decode()}'" in str(busy.value)
        lock.release()
        with direct.lock("l", ttl=TTL, timeout=0) as next_one:
            assert next_one.fence > lock.fence
            assert not etcd.txn().when(lock.condition).then(put("k", "v")).commit().succeeded
    with ends_with_loss(), etcd.lock("l", ttl=TTL) as lock:
        direct.delete("l/", prefix=True)
        assert lock.lost.wait(WAIT_SECONDS)
