"""The connections of a gRPC channel while instances join, leave and fail."""

import asyncio
import gc
import json
import socket
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, closing, suppress
from functools import partial
from types import SimpleNamespace
from unittest.mock import MagicMock

import grpc
import psutil
import pytest
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import RequestReceived
from opentelemetry.instrumentation.grpc import GrpcAioInstrumentorClient, GrpcInstrumentorClient

from etcd_pinwheel import AsyncServiceChannel, InvalidArgument, NoInstances, ServiceChannel
from etcd_pinwheel.client.recipes.discovery.channel import FAILED, PresentChannels
from etcd_pinwheel.client.recipes.discovery.instance import Instance
from tests.support.effort import scaled
from tests.support.waiting import eventually_async

WAIT_SECONDS = 30.0
METHOD = "/test/peer"
READY = grpc.ChannelConnectivity.READY

both_apis = pytest.mark.parametrize("is_async", [False, True], ids=["sync", "async"])


@pytest.fixture
def serve():
    """Start a server whose response is the caller's address, and return its ports."""
    servers = []

    def start(ports, respond=lambda _, context: context.peer().encode(), is_healthy=True):
        methods = {"peer": grpc.unary_unary_rpc_method_handler(respond)}
        handler = grpc.method_handlers_generic_handler("test", methods)
        server = grpc.server(ThreadPoolExecutor(2, "server"), [handler])
        servicer = health.HealthServicer()
        if not is_healthy:
            servicer.set("", health_pb2.HealthCheckResponse.NOT_SERVING)
        health_pb2_grpc.add_HealthServicer_to_server(servicer, server)
        ports = [server.add_insecure_port(f"127.0.0.1:{port}") for port in ports]
        server.start()
        servers.append(server)
        return ports

    yield start
    for server in servers:
        server.stop(None).wait()


@pytest.fixture
def dead_port():
    """Return a port that refuses connections, or that accepts them and never responds."""
    with ExitStack() as stack:

        def reserve(is_silent=False):
            listener = stack.enter_context(socket.socket())
            listener.bind(("127.0.0.1", 0))
            port = listener.getsockname()[1]
            if is_silent:
                listener.listen()
            else:
                listener.close()
            return port

        yield reserve


class Caller(AsyncExitStack):
    """A channel of either kind, whose instances the test sets directly."""

    def __init__(self, is_async, ports, config=None, authority=None):
        super().__init__()
        self._is_async, self._ports = is_async, ports
        self._options = [("grpc.initial_reconnect_backoff_ms", 100)]
        if authority:
            self._options.append(("grpc.default_authority", authority))
        if config:
            self._options.append(("grpc.service_config", json.dumps(config)))

    async def __aenter__(self):
        def subscribe(listener, _):
            self._listener = listener
            listener(instances_at(self._ports))
            return SimpleNamespace(stop=lambda: None)

        async def subscribe_async(listener, _):
            self._listener = listener
            await listener(instances_at(self._ports))

        if self._is_async:
            channel = AsyncServiceChannel(subscribe_async, "test", None, self._options)
            self.channel = await self.enter_async_context(channel)
        else:
            self.channel = self.enter_context(
                ServiceChannel(subscribe, "test", None, self._options)
            )
        self._method = self.channel.unary_unary(METHOD)
        return self

    async def change_to(self, ports):
        updated = self._listener(instances_at(ports))
        if self._is_async:
            await updated

    async def call(self, seconds=WAIT_SECONDS, **kwargs):
        if self._is_async:
            return await self._method(b"", timeout=seconds, **kwargs)
        return await asyncio.to_thread(self._method, b"", seconds, **kwargs)


def instances_at(ports):
    return [Instance(str(port), f"127.0.0.1:{port}") for port in ports]


def sockets_to(ports):
    """Return the remote and the local port of each connection to these ports."""
    gc.collect()  # in older grpcio, a finished async call holds its connection until then
    sockets = psutil.Process().net_connections("tcp")
    return [(s.raddr.port, s.laddr.port) for s in sockets if s.raddr and s.raddr.port in ports]


async def connections(ports, count):
    await eventually_async(lambda: len(sockets_to(ports)) == count)


@pytest.mark.sampled(cases=1)
@both_apis
@pytest.mark.scaled
async def test_a_change_opens_or_closes_only_that_connection(is_async, serve):
    count = scaled(20, 200)
    ports = serve([0] * (count + 5))
    async with Caller(is_async, ports[:count]) as caller:

        async def has_connected_to(wanted):
            await caller.call()  # retires the combined channel, if a slow start has opened it
            return sorted(port for port, _ in sockets_to(ports)) == sorted(wanted)

        async def settle(wanted):
            """Return the connections, once calls have used each of them."""
            await eventually_async(lambda: has_connected_to(wanted))
            found = dict(sockets_to(ports))
            unused = set(found.values())
            async with asyncio.timeout(WAIT_SECONDS):
                while unused:
                    unused.discard(int((await caller.call()).rpartition(b":")[2]))
            return found.items()

        first = await settle(ports[:count])
        await caller.change_to(ports[: count + 1])
        joined = await settle(ports[: count + 1])
        assert first < joined
        await caller.change_to(ports[1 : count + 1])
        left = await settle(ports[1 : count + 1])
        assert left < joined
        for start in range(2, 6):  # with no call in between
            await caller.change_to(ports[start : count + start])
        assert len(left & await settle(ports[5:])) == count - 4
    await connections(ports, 0)
    with pytest.raises(InvalidArgument, match="closed"):
        await caller.call()


@both_apis
async def test_no_call_goes_to_a_dead_or_silent_instance(is_async, serve, dead_port):
    ports = [dead_port(), dead_port(is_silent=True), *serve([0])]
    async with Caller(is_async, ports) as caller:
        for _ in range(10):
            assert await caller.call()


@both_apis
async def test_wait_for_ready_waits_for_any_instance(is_async, serve, dead_port):
    ports = [dead_port() for _ in range(5)]
    async with Caller(is_async, ports) as caller:
        with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
            await caller.call()
        calls = asyncio.gather(*(caller.call(wait_for_ready=True) for _ in range(3)))
        assert not (await asyncio.wait([calls], timeout=0.1))[0]
        serve(ports[2:3])
        (temporary,) = set(await calls)

        async def uses_another_connection():
            return await caller.call() != temporary

        await eventually_async(uses_another_connection)
        await connections(ports, 1)


@both_apis
async def test_a_call_to_silent_instances_times_out(is_async, dead_port):
    async with Caller(is_async, [dead_port(is_silent=True) for _ in range(2)]) as caller:
        with pytest.raises(grpc.RpcError, match="DEADLINE_EXCEEDED"):
            await caller.call(0.05)


@both_apis
async def test_health_checks_of_a_service_config_apply(is_async, serve):
    ports = serve([0], lambda *_: b"sick", is_healthy=False) + serve([0], lambda *_: b"well")
    async with Caller(is_async, ports, {"healthCheckConfig": {"serviceName": ""}}) as caller:
        assert {await caller.call() for _ in range(20)} == {b"well"}


@both_apis
async def test_the_policy_of_a_service_config_applies(is_async, serve):
    config = {"loadBalancingConfig": [{"pick_first": {}}]}
    async with Caller(is_async, serve([0] * 3), config) as caller:
        assert len({await caller.call() for _ in range(20)}) == 1


async def test_intercepted_futures_leave_no_thread_or_socket_behind(serve):
    seen = []

    class Recorder(grpc.UnaryUnaryClientInterceptor):
        def intercept_unary_unary(self, continuation, details, request):
            seen.append(details.method)
            return continuation(details, request)

    ports = serve([0] * 3)
    before = set(threading.enumerate())
    async with Caller(False, ports) as caller:
        method = grpc.intercept_channel(caller.channel, Recorder()).unary_unary(METHOD)
        futures = [method.future(b"", timeout=WAIT_SECONDS) for _ in range(9)]
        await caller.change_to([])
    assert all(future.result() for future in futures)
    assert seen == [METHOD] * 9
    await connections(ports, 0)
    await eventually_async(
        lambda: all(each.name.startswith("server") for each in set(threading.enumerate()) - before)
    )


async def test_the_state_is_that_of_the_best_connection(serve, dead_port):
    dead, live = [dead_port(), dead_port()], serve([0, 0])
    async with Caller(True, dead) as caller, asyncio.timeout(WAIT_SECONDS):
        channel = caller.channel
        await eventually_async(lambda: channel.get_state(try_to_connect=True) is FAILED)
        ready = asyncio.create_task(channel.channel_ready())
        await caller.change_to(dead + live)
        await ready
        assert {channel.get_state() for _ in range(4)} == {READY}
        await connections(live, 2)
        changed = asyncio.create_task(channel.wait_for_state_change(READY))
        await caller.change_to(live[:1])
        await connections(live, 1)
        assert not changed.done()
        await caller.change_to([])
        await changed
        with pytest.raises(NoInstances):
            channel.get_state()


@pytest.mark.parametrize(
    ("is_async", "form"), [(False, "unary"), (True, "unary"), (True, "stream")]
)
@pytest.mark.parametrize("waits", [None, True])
async def test_a_call_moves_if_its_instance_stops_as_it_is_picked(
    is_async, form, waits, serve, dead_port, monkeypatch
):
    received = []

    def record(request, context):
        received.append((request, dict(context.invocation_metadata()).get("user")))
        return request

    ports = [dead_port(), *serve([0], record)]
    async with Caller(is_async, ports) as caller:
        await caller.call()
        present = caller.channel._present
        (dead,) = (each for each in present._rotation if not present.is_ready(each))
        await eventually_async(lambda: present._state(dead.channel, True) is FAILED)
        stale, ready = [present._rotation.index(dead)], PresentChannels._ready
        monkeypatch.setattr(present, "_ready", lambda: stale.pop() if stale else ready(present))
        monkeypatch.setattr(f"{AsyncServiceChannel.__module__}.SETTLE_SECONDS", WAIT_SECONDS)
        create = caller.channel.unary_stream if form == "stream" else caller.channel.unary_unary
        method = create(METHOD, request_serializer=str.encode)
        metadata = iter([("user", "ann")])
        call = method("once", timeout=WAIT_SECONDS, metadata=metadata, wait_for_ready=waits)
        if form == "stream":
            (response,) = [each async for each in call]
        else:
            response = await call if is_async else call
    assert (response, received) == (b"once", [(b"", None), (b"once", "ann")])


@both_apis
async def test_a_call_that_reached_its_instance_does_not_move(is_async, serve):
    received = []

    def relay(request, context):
        received.append(request)
        context.abort(grpc.StatusCode.UNAVAILABLE, "failed to connect to all addresses")

    async with Caller(is_async, serve([0, 0], relay)) as caller:
        with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
            await caller.call()
    assert len(received) == 1


@both_apis
@pytest.mark.parametrize("authority", [None, "greeter.internal"])
async def test_the_authority_is_the_instance_address_unless_it_is_set(is_async, authority):
    authorities = asyncio.Queue()

    async def record(reader, writer):
        connection = H2Connection(H2Configuration(client_side=False, header_encoding="ascii"))
        connection.initiate_connection()
        with closing(writer), suppress(ConnectionError):
            while data := await reader.read(2**16):
                for event in connection.receive_data(data):
                    if isinstance(event, RequestReceived):
                        authorities.put_nowait(dict(event.headers)[":authority"])
                        connection.reset_stream(event.stream_id)
                writer.write(connection.data_to_send())

    async with AsyncExitStack() as stack:
        servers = [await asyncio.start_server(record, "127.0.0.1", 0) for _ in range(2)]
        ports = [stack.enter_context(closing(s)).sockets[0].getsockname()[1] for s in servers]
        caller = await stack.enter_async_context(Caller(is_async, ports, authority=authority))
        with pytest.raises(grpc.RpcError):
            await caller.call()
        assert authorities.get_nowait() in {authority or f"127.0.0.1:{port}" for port in ports}


async def test_starting_a_future_or_a_stream_does_not_wait(dead_port, monkeypatch):
    monkeypatch.setattr(f"{ServiceChannel.__module__}.sleep", pytest.fail)
    async with Caller(False, [dead_port(is_silent=True) for _ in range(2)]) as caller:
        assert caller.channel.unary_unary(METHOD).future(b"").cancel()
        assert caller.channel.unary_stream(METHOD)(b"").cancel()


async def test_a_waiting_call_keeps_its_arguments_and_survives_close(serve):
    def echo(request, context):
        return request + dict(context.invocation_metadata())["user"].encode()

    ports = serve([0, 0], echo)
    async with Caller(True, ports) as caller:
        assert caller.channel.get_state() is grpc.ChannelConnectivity.IDLE
        request, metadata, done = bytearray(b"for "), [("user", "ann")], []
        call = caller.channel.unary_unary(METHOD, bytes)(request, metadata=metadata)
        call.add_done_callback(done.append)
        metadata[0] = ("user", "bob")
        await asyncio.sleep(0)
        request[:] = b"reused"
    assert await call == b"for ann"
    assert (await call.code(), call.cancel(), done.pop()) == (grpc.StatusCode.OK, False, call)
    del call  # a finished call holds its connection
    await connections(ports, 0)


@pytest.mark.parametrize("arity", ["unary_unary", "unary_stream"])
@pytest.mark.parametrize("instances", [1, 2])
@pytest.mark.parametrize("has_started", [False, True])
async def test_a_waiting_call_can_be_canceled(arity, instances, has_started, dead_port):
    async with Caller(True, [dead_port(is_silent=True) for _ in range(instances)]) as caller:
        call, done = getattr(caller.channel, arity)(METHOD)(b""), []
        call.add_done_callback(done.append)
        if has_started:
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(call if arity == "unary_unary" else call.read(), 0.01)
        else:
            assert call.cancel()
        assert (call.cancelled(), done) == (True, [call])
        assert await call.code() is grpc.StatusCode.CANCELLED


@pytest.fixture
def instrumented():
    """Let OpenTelemetry wrap every channel that grpcio creates."""
    with ExitStack() as stack:
        for instrumentor in (GrpcInstrumentorClient(), GrpcAioInstrumentorClient()):
            instrumentor.instrument()
            stack.callback(instrumentor.uninstrument)
        yield


@both_apis
@pytest.mark.usefixtures("instrumented")
async def test_an_instrumented_channel_keeps_its_connections(is_async, serve, dead_port):
    ports = [dead_port(), *serve([0])]
    async with Caller(is_async, ports) as caller:
        peer = await caller.call()
        await caller.change_to([*ports, dead_port()])
        assert await caller.call() == peer


@pytest.mark.parametrize("spec", [None, grpc.Channel])
async def test_a_channel_that_hides_its_state_takes_calls(spec, dead_port, monkeypatch):
    channel = MagicMock(spec)
    channel.unary_unary.return_value = lambda *_, **__: b"mocked"
    monkeypatch.setattr(grpc, "insecure_channel", lambda *_: channel)
    async with Caller(False, [dead_port(), dead_port()]) as caller:
        assert await caller.call() == b"mocked"


async def test_an_interceptor_can_replace_the_request_of_a_waiting_call(serve, monkeypatch):
    class Upper(grpc.aio.UnaryUnaryClientInterceptor):
        async def intercept_unary_unary(self, continuation, details, request):
            return await continuation(details, request.upper())

    connect = partial(grpc.aio.insecure_channel, interceptors=[Upper()])
    monkeypatch.setattr(grpc.aio, "insecure_channel", connect)
    async with Caller(True, serve([0, 0], lambda request, _: request)) as caller:
        assert await caller.channel.unary_unary(METHOD, str.encode)("ann") == b"ANN"


@pytest.mark.usefixtures("instrumented")
@pytest.mark.parametrize("instances", [1, 2])
async def test_canceling_an_instrumented_call_reports_success(instances, dead_port):
    async with Caller(True, [dead_port(is_silent=True) for _ in range(instances)]) as caller:
        call = caller.channel.unary_unary(METHOD)(b"")
        assert call.cancel()
        assert await call.code() is grpc.StatusCode.CANCELLED


async def test_a_call_ends_if_all_tasks_are_canceled_as_it_starts(dead_port):
    async with Caller(True, [dead_port(is_silent=True) for _ in range(2)]) as caller:
        others = asyncio.all_tasks()
        call = caller.channel.unary_unary(METHOD)(b"")
        for task in asyncio.all_tasks() - others:
            task.cancel()
        async with asyncio.timeout(WAIT_SECONDS):
            assert await call.code() is grpc.StatusCode.CANCELLED
        assert "CANCELLED" in repr(call)


async def test_a_call_does_not_move_if_its_attempt_swallows_the_cancellation(serve, monkeypatch):
    async def swallow(_):
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        return True

    async with Caller(True, serve([0, 0])) as caller:
        await caller.call()
        monkeypatch.setattr(f"{AsyncServiceChannel.__module__}._Attempts._was_not_sent", swallow)
        call = caller.channel.unary_unary(METHOD)(b"")
        await asyncio.sleep(0)
        assert call.cancel()
        await asyncio.sleep(0)
        assert call.cancelled()


async def test_a_stream_times_out_on_a_channel_that_closes_after_it(dead_port):
    """The status can precede the end of the read, and one thread of grpcio delivers both."""
    for _ in range(5):
        async with Caller(False, [dead_port(is_silent=True) for _ in range(2)]) as caller:
            call = caller.channel.unary_stream(METHOD)(b"", 0.02)
            ended = threading.Event()
            if not call.add_callback(ended.set):
                ended.set()
        reading = threading.Thread(target=pytest.raises, args=(grpc.RpcError, next, call))
        reading.daemon = True
        reading.start()
        reading.join(WAIT_SECONDS)
        assert not reading.is_alive()
        assert ended.wait(WAIT_SECONDS)


@pytest.mark.parametrize("form", ["future", "stream"])
async def test_futures_and_streams_share_one_thread_and_one_connection_per_instance(form, serve):
    released = threading.Event()
    ports = serve([0] * 8, lambda *_: b"%d" % released.wait(WAIT_SECONDS))
    async with Caller(False, ports) as caller:
        released.set()
        await caller.call()
        await connections(ports, len(ports))
        released.clear()
        channel, before = caller.channel, set(threading.enumerate())
        is_future = form == "future"
        start = channel.unary_unary(METHOD).future if is_future else channel.unary_stream(METHOD)
        calls = [start(b"", WAIT_SECONDS) for _ in range(2 * len(ports))]

        def new_threads():
            started = set(threading.enumerate()) - before
            return [each for each in started if not each.name.startswith("server")]

        await eventually_async(lambda: len(new_threads()) == 1)
        released.set()
        assert {call.result() if is_future else b"".join(call) for call in calls} == {b"1"}
        await caller.call()
        await connections(ports, len(ports))


async def test_a_dropped_stream_is_canceled(dead_port):
    async with Caller(False, [dead_port(is_silent=True) for _ in range(2)]) as caller:
        call = weakref.ref(caller.channel.unary_stream(METHOD)(b"", wait_for_ready=True))
        assert call() is None
