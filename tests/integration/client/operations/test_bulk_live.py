"""Bulk operations against real servers: limits, concurrency, faults and interruptions."""

import asyncio
import contextvars
import itertools
import signal
import threading
from contextlib import ExitStack
from functools import cache

import pytest

from etcd_pinwheel import (
    AsyncClient,
    BulkWriteError,
    Client,
    ClientClosed,
    Interceptor,
    InvalidArgument,
    OutcomeUnknown,
    RequestTooLarge,
)
from etcd_pinwheel.client.process.threads import ClientThread
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.client.time_limits import WAIT_SECONDS, TimeLimit, reach_limit
from tests.support.contract import contents
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.waiting import eventually, eventually_async

pytestmark = pytest.mark.process


def items_of(count, value="v"):
    return {f"k/{number:04}": value for number in range(count)}


def keys_of(call):
    return [op.request_put.key for op in getattr(call.request, "success", ())]


def bulk_threads():
    return [thread for thread in threading.enumerate() if thread.name.endswith(" bulk")]


class Gate(Interceptor):
    """Holds each batch that writes a key starting with ``held`` until the gate opens."""

    def __init__(self):
        self.is_open = False
        self.held = []
        self.ended = []

    def intercept(self, call, proceed):
        keys = [key for key in keys_of(call) if key.startswith(b"held")]
        self.held += keys
        try:
            while keys and not self.is_open:
                yield from call.sleep(0.01)
            return (yield from proceed(call))
        finally:
            self.ended += keys


STUCK = {"done": "v", "held/1": "v", "held/2": "v", "later": "v"}
TWO_AT_A_TIME = {"batch_size": 1, "concurrency": 2, "timeout": 10 * WAIT_SECONDS}


def assert_stuck(report):
    """Check the report of a write of STUCK that stopped with both held keys in flight."""
    assert isinstance(report, BulkWriteError)
    assert report.written == (b"done",)
    assert report.unknown == (b"held/1", b"held/2")
    assert report.not_written == (b"later",)


# Limits


@pytest.fixture(scope="module")
def limited_servers():
    flags = (QUICK, "--max-txn-ops=10", "--max-request-bytes=20000")
    with ExitStack() as stack:
        yield cache(
            lambda server_kind: stack.enter_context(
                LocalMember(*flags, binary=BINARIES[server_kind])
            )
        )


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("retry", ["safe", "exactly_once"])
def test_lower_server_limits(limited_servers, server_kind, connect, retry):
    etcd = connect(
        [limited_servers(server_kind).endpoint], retry=retry, timeout=WAIT_SECONDS
    ).namespace("app/")
    # The second half exceeds gRPC's limit too, which is 512 KiB above --max-request-bytes
    for items in (items_of(150), items_of(100, "v" * 9000)):
        assert etcd.put_many(items).count == len(items)
        assert {key.decode(): kv.text for key, kv in etcd.get_many(items).items()} == items
        assert etcd.delete_many(items).deleted == len(items)
    with pytest.raises(BulkWriteError) as raised:
        etcd.put_many({"small": "v", "large": "v" * 20000})
    assert isinstance(raised.value.__cause__, RequestTooLarge)
    assert (raised.value.written, raised.value.not_written) == ((b"small",), (b"large",))


def test_default_limits_need_no_second_attempt(server, connect):
    class Errors(Interceptor):
        def after(self, call, response, error):
            if error:
                errors.append(error)

    errors = []
    client = connect([server.endpoint], interceptors=[Errors()], timeout=WAIT_SECONDS)
    etcd = client.namespace("p" * 5000).with_options(retry="exactly_once")
    for items in (items_of(130), items_of(130, "v" * 10_000)):
        assert etcd.put_many(items).count == 130
    assert errors == []


def test_responses_above_the_receive_limit(server, direct, connect):
    items = items_of(60, "v" * 5000)
    direct.put_many(items, timeout=WAIT_SECONDS)
    etcd = connect([server.endpoint], max_receive_bytes=50_000, timeout=WAIT_SECONDS)
    assert [kv.text for kv in etcd.get_many(items).values()] == list(items.values())


def test_compaction_during_a_read(etcd, direct):
    def compact_once(done):
        if done == 1:
            direct.compact(direct.put_many(items_of(6, "new")).revision, physical=True)
        progress.append(done)

    progress = []
    direct.put_many(items_of(6, "old"))
    found = etcd.get_many(
        iter(items_of(6)), batch_size=1, progress=compact_once, timeout=WAIT_SECONDS
    )
    assert [kv.text for kv in found.values()] == ["new"] * 6
    assert progress == sorted(set(progress))
    assert progress[-1] == 6


# Concurrency and faults


def test_batches_overlap_and_inherit_the_context(server, connect):
    class Rendezvous(Interceptor):
        def intercept(self, call, proceed):
            arrived.append(request_id.get())
            while len(arrived) < 8:
                yield from call.sleep(0.01)
            return (yield from proceed(call))

    def items():
        request_id.set("42")  # the iterator runs in the caller's context
        yield from items_of(20).items()

    arrived, request_id = [], contextvars.ContextVar("request_id")
    etcd = connect([server.endpoint], interceptors=[Rendezvous()], timeout=WAIT_SECONDS)
    etcd.put_many(items(), batch_size=1)
    assert arrived == ["42"] * 20
    assert bulk_threads() == []


@pytest.mark.parametrize("retry", ["safe", "at_least_once", "exactly_once"])
def test_lost_response(server, direct, connect, retry):
    class LoseOneResponse(Interceptor):
        per_attempt = True
        has_lost = False

        def intercept(self, call, proceed):
            response = yield from proceed(call)
            if b"k/0004" in keys_of(call) and not self.has_lost:
                self.has_lost = True
                raise AttemptFailed(Code.UNAVAILABLE, "connection reset")
            return response

    etcd = connect([server.endpoint], interceptors=[LoseOneResponse()], timeout=WAIT_SECONDS)
    items = items_of(40)
    if retry == "safe":
        with pytest.raises(BulkWriteError) as raised:
            etcd.put_many(items, batch_size=2)
        error = raised.value
        assert isinstance(error.__cause__, OutcomeUnknown)
        assert error.unknown == (b"k/0004", b"k/0005")
        assert direct.get_many(items).missing == error.not_written
        etcd.put_many(error.unfinished)
    else:
        etcd.put_many(items, batch_size=2, retry=retry)
    assert contents(direct, "k/") == items
    assert direct.get("k/0004").version == (1 if retry == "exactly_once" else 2)


def test_failing_iterator_waits_for_batches_in_flight(server, direct, connect):
    def items():
        yield from (("held/1", "v"), ("held/2", "v"), ("later", "v"))
        gate.is_open = True
        raise OSError("the file is truncated")

    gate = Gate()
    etcd = connect([server.endpoint], interceptors=[gate], timeout=WAIT_SECONDS)
    with pytest.raises(BulkWriteError, match="the rest of the input unread: OSError") as raised:
        etcd.put_many(items(), batch_size=2)
    error = raised.value
    assert (error.written, error.not_written) == ((b"held/1", b"held/2"), (b"later",))
    assert contents(direct) == {"held/1": "v", "held/2": "v"}


def test_closing_the_client(server, connect):
    def close():
        eventually(lambda: len(gate.held) == 2)
        etcd.close()
        gate.is_open = True

    gate = Gate()
    etcd = connect([server.endpoint], interceptors=[gate])
    closer = threading.Thread(target=close)
    closer.start()
    with pytest.raises(BulkWriteError) as raised:
        etcd.put_many(STUCK, **TWO_AT_A_TIME)
    closer.join()
    assert_stuck(raised.value)
    assert isinstance(raised.value.__cause__, ClientClosed)
    with pytest.raises(ClientClosed):
        etcd.put_many(STUCK)


# The blocking client


@pytest.mark.release_independent
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGALRM])
def test_signal_stops_the_batches(server, direct, transport, on_alarm, number):
    def interrupt():
        eventually(lambda: len(gate.held) == 2)
        signal.pthread_kill(threading.main_thread().ident, number)

    if number == signal.SIGALRM:
        on_alarm(reach_limit)
    gate, interrupter = Gate(), threading.Thread(target=interrupt)
    with Client([server.endpoint], interceptors=[gate]) as etcd:
        interrupter.start()
        with pytest.raises((KeyboardInterrupt, BulkWriteError)) as raised:
            etcd.put_many(STUCK, **TWO_AT_A_TIME)
        interrupter.join()
        if number == signal.SIGINT:
            assert_stuck(raised.value.__cause__)
        else:
            assert_stuck(raised.value)
            assert isinstance(raised.value.__cause__, TimeLimit)
        eventually(lambda: not bulk_threads())
        assert sorted(gate.ended) == [b"held/1", b"held/2"]
        assert contents(etcd) == {"done": "v"}


@pytest.mark.release_independent
def test_application_code_runs_on_the_calling_thread(server, on_alarm):
    def keys():
        for key in items_of(4):
            threads.add(threading.current_thread())
            etcd.put(key)  # the client may be used meanwhile
            yield key

    def progress(_):
        threads.add(threading.current_thread())

    threads = set()
    on_alarm(reach_limit)  # with a signal handler, the client works on a helper thread
    with Client([server.endpoint], timeout=WAIT_SECONDS) as etcd:
        assert etcd.delete_many(keys(), batch_size=1, progress=progress).deleted == 4
    assert threads == {threading.current_thread()}


@pytest.mark.release_independent
def test_no_thread_can_be_started(direct, monkeypatch):
    def fail(_):
        raise RuntimeError("can't start new thread")

    direct.get("connect")
    monkeypatch.setattr(ClientThread, "start", fail)
    assert direct.put_many(items_of(20), batch_size=1, timeout=WAIT_SECONDS).count == 20


class QuerySet:
    """An input that supports both kinds of iteration, with a different key for each."""

    def __iter__(self):
        return iter(["sync"])

    async def __aiter__(self):
        yield "async"


@pytest.mark.release_independent
def test_each_client_uses_its_own_kind_of_iteration(etcd, api):
    assert etcd.get_many(QuerySet()).missing == (api.encode(),)
    if api == "sync":
        with pytest.raises(InvalidArgument, match="an async iterable requires AsyncClient"):
            etcd.get_many(aiter(QuerySet()))


# The asyncio client


@pytest.mark.release_independent
async def test_async_iterable_and_callback(server):
    async def items():
        for item in items_of(300).items():
            await asyncio.sleep(0)
            yield item

    async def progress(done):
        counts.append(await etcd.count("k/", prefix=True) >= done)

    counts = []
    async with AsyncClient([server.endpoint], timeout=WAIT_SECONDS) as etcd:
        assert (await etcd.put_many(items(), progress=progress)).count == 300
    assert set(counts) == {True}


@pytest.mark.release_independent
async def test_cancellation_stops_the_batches(server, transport):
    async def write():
        try:
            await etcd.put_many(STUCK, **TWO_AT_A_TIME)
        except asyncio.CancelledError as canceled:
            reports.append(canceled.__cause__)
            raise

    gate, reports = Gate(), []
    async with AsyncClient([server.endpoint], interceptors=[gate], timeout=WAIT_SECONDS) as etcd:
        task = asyncio.create_task(write())
        await eventually_async(lambda: len(gate.held) == 2)
        task.cancel()
        await asyncio.wait([task])
        gate.is_open = True
        assert task.cancelled()
        assert_stuck(reports[0])
        assert await etcd.count("", prefix=True) == 1
        assert sorted(gate.ended) == [b"held/1", b"held/2"]


@pytest.mark.release_independent
async def test_the_report_after_asyncio_timeout(server):
    async def items():
        yield "a", "1"
        limit.reschedule(0)
        await asyncio.Event().wait()

    async with AsyncClient([server.endpoint], timeout=WAIT_SECONDS) as etcd:
        with pytest.raises(TimeoutError) as raised:
            async with asyncio.timeout(None) as limit:
                await etcd.put_many(items())
    assert raised.value.__context__.__cause__.not_written == (b"a",)


@pytest.mark.release_independent
async def test_cancellation_at_every_step(server):
    """Whenever the task is canceled, the report agrees with the store."""

    async def write(view):
        try:
            await view.put_many(items, batch_size=1, concurrency=2)
        except asyncio.CancelledError as canceled:
            return canceled.__cause__

    items = items_of(4)
    async with AsyncClient([server.endpoint], timeout=WAIT_SECONDS) as etcd:
        await etcd.get("connect")
        for steps in itertools.chain(range(1, 10), (2**power for power in range(4, 11))):
            view = etcd.namespace(f"{steps}/")
            task = asyncio.create_task(write(view))
            for _ in range(steps):
                await asyncio.sleep(0)
            task.cancel()
            if report := await task:
                stored = set(await view.get_many(items))
                assert set(report.written) <= stored <= {*report.written, *report.unknown}
                assert len(report.written + report.unknown + report.not_written) == 4
