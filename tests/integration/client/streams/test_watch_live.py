"""Watch delivery and resource use, for both clients on both servers.

Tests that cite an issue check a problem that other clients had with watches:
python-etcd3's unless another repository is named.
"""

import select
import signal
import subprocess
import sys
import textwrap
import threading
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import (
    AsyncClient,
    Client,
    ClientClosed,
    EventType,
    ReplyTooLarge,
    WaitTimedOut,
    put,
)
from etcd_pinwheel.client.runtime.timers import Timers
from etcd_pinwheel.client.sync.drivers.pump import SyncPump
from etcd_pinwheel.client.watch.progress import answers_in_order
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.real_etcds import CURRENT, ETCD, progress_interval_flag
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 30.0
SHORT = 0.3


def values(watch: Any, count: int) -> list[bytes]:
    """Return the values of the next events."""
    return [watch.next_event(WAIT_SECONDS).value for _ in range(count)]


def written(client: Client, numbers: range, key: str = "w") -> list[bytes]:
    """Put each number at the key; return the values."""
    for number in numbers:
        client.put(key, str(number))
    return [str(number).encode() for number in numbers]


# Delivery


def test_events_describe_the_change(etcd: Any) -> None:
    with etcd.watch("w/", prefix=True, prev_kv=True) as watch:
        created = etcd.put("w/a", "1").revision
        etcd.put("w/a", "2")
        etcd.put("other", "x")
        etcd.delete("w/a")
        made, changed, deleted = (watch.next_event(WAIT_SECONDS) for _ in range(3))
    assert (made.type, made.key, made.value) == (EventType.PUT, b"w/a", b"1")
    assert (made.is_create, made.prev_kv, made.revision) == (True, None, created)
    assert (changed.is_create, changed.prev_kv.value) == (False, b"1")
    assert (deleted.type, deleted.value, deleted.prev_kv.value) == (EventType.DELETE, b"", b"2")
    assert not deleted.is_create


def test_a_revision_is_one_batch(etcd: Any) -> None:
    """#729: the events of one revision belong together."""
    for number in range(5):
        etcd.put(f"w/{number}", "x")
    with etcd.watch("w/", prefix=True) as watch:
        revision = etcd.delete_prefix("w/").revision
        batch = watch.next_batch(WAIT_SECONDS)
    assert (batch.revision, len(batch.events)) == (revision, 5)
    assert [event.key for event in batch.events] == [b"w/%d" % n for n in range(5)]


def test_stopping_within_a_revision_loses_nothing(etcd: Any) -> None:
    for number in range(4):
        etcd.put(f"w/{number}", "x")
    with etcd.watch("w/", prefix=True) as watch:
        revision = etcd.delete_prefix("w/").revision
        assert watch.next_event(WAIT_SECONDS).key == b"w/0"
        assert watch.revision < revision, "not all of it was read"
        for event in watch:
            assert event.key == b"w/1"
            break
        assert [event.key for event in watch.next_batch(WAIT_SECONDS).events] == [b"w/2", b"w/3"]
        assert watch.revision == revision


def test_filters_exclude_event_types(etcd: Any) -> None:
    with (
        etcd.watch("w", filters=["noput"]) as deletions,
        etcd.watch("w", filters=["nodelete"]) as puts,
    ):
        etcd.put("w", "1")
        etcd.delete("w")
        etcd.put("w", "2")
        assert deletions.next_event(WAIT_SECONDS).type is EventType.DELETE
        assert values(puts, 2) == [b"1", b"2"]


def test_history_is_delivered_from_the_start_revision(etcd: Any) -> None:
    first = etcd.put("w", "0").revision
    for number in range(1, 5):
        etcd.put("w", str(number))
    with etcd.watch("w", start_revision=first + 1) as watch:
        assert values(watch, 4) == [b"1", b"2", b"3", b"4"]
        etcd.put("w", "5")
        assert values(watch, 1) == [b"5"]


@pytest.mark.parametrize("limit_bytes", [2**31 - 1, 4_000_000])
def test_large_responses_are_reassembled(
    server: LocalMember, connect: Connect, limit_bytes: int
) -> None:
    """#1228: a response larger than grpc's limit; the server sends it in fragments."""
    etcd = connect([server.endpoint], max_receive_bytes=limit_bytes)
    big = b"x" * 1_000_000
    revisions = [etcd.put(f"w/{number}", big).revision for number in range(6)]
    with etcd.watch("w/", prefix=True, start_revision=revisions[0]) as watch:
        batches = [watch.next_batch(WAIT_SECONDS) for _ in range(6)]
    assert [batch.revision for batch in batches] == revisions
    assert all(batch.events[0].value == big for batch in batches)


def test_a_response_that_is_too_large_raises(server: LocalMember, connect: Connect) -> None:
    """A single event cannot be fragmented, so every retry ends the same way."""
    etcd = connect([server.endpoint], max_receive_bytes=500_000)
    revision = etcd.put("w", b"x" * 1_000_000).revision
    with etcd.watch("w", start_revision=revision) as watch, pytest.raises(ReplyTooLarge):
        watch.next_event(WAIT_SECONDS)


def test_entering_returns_once_the_watch_is_created(etcd: Any) -> None:
    """No event after entering is missed, however early."""
    for number in range(20):
        with etcd.watch("w") as watch:
            assert watch.established
            etcd.put("w", str(number))
            assert values(watch, 1) == [str(number).encode()]


def test_many_watches_share_one_stream(etcd: Any, server: LocalMember) -> None:
    """#291, #1411: a connection, a thread, or a stream for every watch."""
    watches = [etcd.watch(f"w/{number}") for number in range(60)]
    threads = threading.active_count()
    for watch in watches:
        watch.__enter__()
    assert sum(view.streams for view in etcd.endpoints.values()) == 1
    assert threading.active_count() - threads <= 6
    for number in reversed(range(60)):
        etcd.put(f"w/{number}", str(number))
    for number, watch in enumerate(watches):
        assert values(watch, 1) == [str(number).encode()]
        watch.close()


def test_concurrent_creations_get_their_own_events(server: LocalMember) -> None:
    """microsoft/etcd3#30: concurrent creations got each other's watch ids."""
    seen: dict[int, list[bytes]] = {}
    with Client([server.endpoint]) as client:

        def use(number: int) -> None:
            with client.watch(f"w/{number}") as watch:
                client.put(f"w/{number}", str(number))
                seen[number] = values(watch, 1)

        threads = [threading.Thread(target=use, args=(number,)) for number in range(16)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    assert seen == {number: [str(number).encode()] for number in range(16)}


def test_a_watch_can_be_created_in_the_loop_over_another(etcd: Any) -> None:
    """#187: adding a watch from a watch callback deadlocked."""
    with etcd.watch("w") as outer:
        etcd.put("w", "1")
        for _event in outer:
            with etcd.watch("v") as inner:
                etcd.put("v", "2")
                assert values(inner, 1) == [b"2"]
            break
        else:
            pytest.fail("the outer watch ended without an event")


def test_a_watch_continues_after_a_wait_timed_out(etcd: Any) -> None:
    with etcd.watch("w") as watch:
        with pytest.raises(WaitTimedOut):
            watch.next_event(SHORT)
        etcd.put("w", "1")
        assert values(watch, 1) == [b"1"]


def test_the_clients_timeout_does_not_end_a_watch(
    server: LocalMember, connect: Connect, direct: Client
) -> None:
    """martyanov/aetcd PR 13: one global timeout that also killed watches."""
    client = connect([server.endpoint], timeout=4.0)  # opening the watch has to fit in
    with client.watch("w") as watch:
        with pytest.raises(WaitTimedOut):
            watch.next_event(5.0)
        direct.put("w", "1")
        assert values(watch, 1) == [b"1"]


def answers_at_once(server_kind: str) -> bool:
    """Return whether the server responds to progress requests immediately, like etcd 3.5.1."""
    return server_kind == "etcd" and not answers_in_order(CURRENT.version)


def test_progress_on_request(etcd: Any, server_kind: str) -> None:
    with etcd.watch("w") as watch, etcd.watch("x") as other:
        revision = etcd.put("other", "x").revision
        watch.request_progress()
        batch = watch.next_batch(WAIT_SECONDS)
        assert batch.is_progress
        assert batch.revision == watch.revision
        assert batch.revision == revision - answers_at_once(server_kind), (
            "then no more than its events"
        )
        with pytest.raises(WaitTimedOut):
            other.next_batch(SHORT)


@pytest.mark.slow
def test_progress_comes_once_all_watches_have_caught_up(etcd: Any, direct: Client) -> None:
    """The server drops the request while any watch of the stream is behind."""
    others = [put(f"other/{number}", "x") for number in range(100)]
    changes = [direct.txn().then(put("w", str(number)), *others) for number in range(200)]
    revisions = [change.commit().revision for change in changes]
    with etcd.watch("x") as other, etcd.watch("w", start_revision=revisions[0]) as behind:
        other.request_progress()
        behind.request_progress()
        assert other.next_batch(WAIT_SECONDS).revision == revisions[-1]
        batches = [behind.next_batch(WAIT_SECONDS) for _ in range(len(revisions) + 1)]
    assert [batch.revision for batch in batches if batch.events] == revisions
    assert sum(batch.is_progress for batch in batches) == 1
    assert [batch.revision for batch in batches] == sorted(batch.revision for batch in batches)


def test_progress_never_overtakes_events(etcd: Any, direct: Client) -> None:
    """etcd#15220: a watch that continued from there would miss events."""
    revisions = [direct.put("w", str(number)).revision for number in range(300)]
    with etcd.watch("w", start_revision=revisions[0]) as watch:
        seen: list[int] = []
        while len(seen) < len(revisions):
            watch.request_progress()
            batch = watch.next_batch(WAIT_SECONDS)
            seen += [batch.revision] if batch.events else []
            assert seen == [each for each in revisions if each <= watch.revision]


def test_progress_comes_once_no_watch_waits_for_its_start(etcd: Any, server_kind: str) -> None:
    """The bundled server and newer etcd versions respond at the start revision."""
    revision = etcd.put("other", "1").revision
    with etcd.watch("w") as watch, etcd.watch("w", start_revision=revision + 2):
        watch.request_progress()
        if not answers_at_once(server_kind):
            with pytest.raises(WaitTimedOut):
                watch.next_batch(SHORT)
            etcd.put("other", "2")
            revision = etcd.put("other", "3").revision
        assert watch.next_batch(WAIT_SECONDS).revision == revision


def test_progress_without_a_request(server_kind: str, connect: Connect) -> None:
    flag = progress_interval_flag(server_kind, "200ms")
    with LocalMember(flag, binary=ETCD if server_kind == "etcd" else None) as member:
        client = connect([member.endpoint])
        with client.watch("w", progress_notify=True) as watch:
            revision = client.put("other", "x").revision
            batch = watch.next_batch(WAIT_SECONDS)
            while batch.revision < revision:
                batch = watch.next_batch(WAIT_SECONDS)
            assert batch.is_progress
            with pytest.raises(WaitTimedOut):
                watch.next_event(1.0)  # progress does not extend the wait


# Limits and leaks


def test_a_slow_consumer_uses_little_memory_and_delays_no_other_watch(
    etcd: Any, direct: Client
) -> None:
    """#291: the queue of a watch that is not read grows, or stalls all others."""
    with (
        etcd.watch("w", buffer_events=10) as slow,
        etcd.watch("w", buffer_events=1) as forgotten,
        etcd.watch("w") as quick,
    ):
        expected = written(direct, range(300))
        assert values(quick, 300) == expected
        assert values(slow, 300) == expected
        assert values(forgotten, 1) == [b"0"]


def test_closed_watches_leak_nothing(server: LocalMember, api: str, connect: Connect) -> None:
    """#291, #1411, #62: threads, connections and watchers leaked."""
    before = set(threading.enumerate())
    client = connect([server.endpoint])
    watch = client.watch("w")
    watch.open()
    lease = client.lease(ttl=5)
    lease.open()
    client.close()
    if api == "sync":
        assert {
            t for t in threading.enumerate() if t not in before and "pinwheel" in t.name
        } == set()
    with pytest.raises(ClientClosed):
        watch.next_event(SHORT)
    assert lease.lost.is_set()


def test_closing_waits_for_a_stream_thread_that_is_ending(server, monkeypatch):
    ending = []

    def linger(_timers):
        ending.append(threading.current_thread())
        threading.Event().wait(SHORT)

    monkeypatch.setattr(Timers, "stand_in", linger)
    join = SyncPump.join
    monkeypatch.setattr(
        SyncPump, "join", lambda pump: eventually(lambda: ending, WAIT_SECONDS) and join(pump)
    )
    with Client([server.endpoint]) as client:
        client.watch("w").open()
    assert [thread.is_alive() for thread in ending] == [False]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("waiting", ["for _ in watch: pass", "watch.next_event()"])
def test_ctrl_c_interrupts_a_blocking_watch(server: LocalMember, waiting: str) -> None:
    """#47, #437: Ctrl-C did not interrupt a watch."""
    script = f"""
        import sys, threading
        from etcd_pinwheel import Client
        try:
            with Client([sys.argv[1]]) as client, client.watch("w") as watch:
                print("waiting", flush=True)
                {waiting}
        except KeyboardInterrupt:
            left = [t for t in threading.enumerate() if "pinwheel" in t.name]
            print("interrupted", left)
    """
    process = subprocess.Popen(
        [sys.executable, "-c", textwrap.dedent(script), server.endpoint],
        stdout=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    with process:
        assert process.stdout.readline() == "waiting\n"
        process.send_signal(signal.SIGINT)
        if not select.select([process.stdout], [], [], WAIT_SECONDS)[0]:
            # Python handles a signal that comes just before a wait only with the next one
            process.send_signal(signal.SIGINT)
        assert process.stdout.readline() == "interrupted []\n"
        assert process.wait(WAIT_SECONDS) == 0


def test_a_forked_child_cannot_use_the_watch(server: LocalMember) -> None:
    """#224: clients that hang in forked children."""
    script = """
        import os, sys, warnings
        warnings.simplefilter("ignore")
        from etcd_pinwheel import Client, ClientForked
        with Client([sys.argv[1]]) as client, client.watch("w") as watch:
            child = os.fork()
            if not child:
                try:
                    watch.next_event()
                except ClientForked:
                    watch.close()
                    os._exit(7)
                os._exit(1)
            sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    """
    command = [sys.executable, "-c", textwrap.dedent(script), server.endpoint]
    assert subprocess.run(command, timeout=60, check=False).returncode == 7


async def test_a_canceled_wait_loses_nothing(server: LocalMember) -> None:
    import asyncio

    async with AsyncClient([server.endpoint]) as client, client.watch("w") as watch:
        for number in range(30):
            waiter = asyncio.ensure_future(watch.next_event())
            await asyncio.sleep(0)
            waiter.cancel()
            await client.put("w", str(number))
            event = await watch.next_event(WAIT_SECONDS)
            assert event is not None
            assert event.value == str(number).encode()


async def test_iterating_batches_in_asyncio(server: LocalMember) -> None:
    async with AsyncClient([server.endpoint]) as client, client.watch("w") as watch:
        revision = (await client.put("w", "1")).revision
        seen = []
        async for batch in watch.batches():
            seen.append((batch.revision, len(batch.events)))
            await watch.close()
        assert seen == [(revision, 1)]


def test_a_watch_on_another_stream_does_not_delay_progress(etcd: Any) -> None:
    revision = etcd.put("other", "x").revision
    with (
        etcd.watch("x") as other,
        etcd.watch("w", start_revision=revision + 2, stream="later") as later,
    ):
        other.request_progress()
        assert other.next_batch(WAIT_SECONDS).is_progress
        assert sum(view.streams for view in etcd.endpoints.values()) == 2
        etcd.put("w", "early")
        etcd.put("w", "due")
        assert values(later, 1) == [b"due"]
