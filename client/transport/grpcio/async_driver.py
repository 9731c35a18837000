"""The grpcio transport of the asyncio client, built on grpc.aio."""

import asyncio
import gc
import weakref
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, Final

import grpc
import grpc.aio

from ....protos.errors import Code
from ....protos.etcdserverpb import StatusRequest
from ....protos.rpc import Rpc
from ....protos.rpcs import MAINTENANCE_STATUS
from ...channel.endpoint_set import EndpointSet
from ...channel.endpoint_view import ConnectivityState
from ...channel.subchannel import Subchannel, SubchannelChanged
from ...runtime.flow import (
    CLOSED_BEFORE_SEND,
    CLOSED_UNDER_STREAM,
    AttemptFailed,
    Metadata,
)
from ...runtime.in_flight import InFlight
from .channels import (
    CLOSE_SECONDS,
    DIAGNOSE_SECONDS,
    ChannelSetup,
    ConnectivityTracker,
    call_failed,
    check_files,
    connect_failure,
    multi_callable,
    not_connected,
    open_channel,
)

UNWATCHED_SECONDS = 0.5
"""The time that closing waits for gRPC to notify a channel's state watcher."""

_READY: Final = grpc.ChannelConnectivity.READY

UNREADABLE: Final = "the response is not a message of the expected type"


class GrpcioTransport:
    """Opens, watches and closes the grpc.aio channels of one client's subchannels."""

    def __init__(
        self,
        endpoint_set: EndpointSet[ChannelSetup],
        in_background: Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]],
    ) -> None:
        """``in_background`` runs a coroutine in a separate task."""
        self._endpoint_set = endpoint_set
        self._in_background = in_background

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Create a subchannel's grpc.aio channel and connect it; see :meth:`.Runtime.open`."""
        check_files()
        setup = self._endpoint_set.setup(subchannel.endpoint)
        channel = open_channel(grpc.aio, setup, subchannel)
        subchannel.attach(connection := GrpcioConnection(channel, subchannel, self._in_background))
        connection.watcher = self._in_background(
            _watch(subchannel, channel, setup.server_name, changed)
        )

    def discard_all(self) -> None:
        """Do nothing, because grpcio must not be used in a forked child."""

    def close(self, subchannel: Subchannel) -> None:
        """Close a subchannel's grpc.aio channel in the background, which also ends its watcher."""
        connection = subchannel.detach()
        if connection is not None:
            self._in_background(_close(connection))

    async def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close these subchannels, and wait for their watchers and for gRPC's own tasks."""
        watchers = [each.handle.watcher for each in subchannels if each.handle is not None]
        for subchannel in subchannels:
            self.close(subchannel)
        if watchers:
            await asyncio.wait(watchers)
        if finishing := [task for task in asyncio.all_tasks() if _finishes_stream(task)]:
            await asyncio.wait(finishing, timeout=CLOSE_SECONDS)

    async def close_orphans(self, subchannels: list[Subchannel]) -> None:
        """Close subchannels whose event loop is closed and whose tasks no longer run."""
        for subchannel in subchannels:
            connection = subchannel.detach()
            if connection is not None:
                await connection.channel.close(None)


class GrpcioConnection:
    """A grpc.aio channel that serves a single connection; see :class:`.Connection`."""

    is_settled = True
    """Always true, because grpcio queues streams until the channel is connected."""

    def __init__(
        self,
        channel: grpc.aio.Channel,
        subchannel: Subchannel,
        in_background: Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]],
    ) -> None:
        self._in_background = in_background
        self.channel: Final = channel
        self.watcher: asyncio.Task[None] | None = None
        self._subchannel = subchannel

    @property
    def _is_lost(self) -> bool:
        """Whether the verified connection has ended, which the watcher may not have reported."""
        return self._subchannel.info.identity is not None and self.channel.get_state() is not _READY

    def unary(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        call = multi_callable(self.channel, rpc)

        async def send(
            request: Any,
            timeout: float | None,
            metadata: Metadata | None,
            overdue_after: float | None = None,
        ) -> Any:
            if self._is_lost:
                await asyncio.sleep(0)  # lets the watcher run before the retry
                raise not_connected()
            try:
                pending = call(request, timeout=timeout, metadata=metadata)
                if overdue_after is not None and not await _ends_within(pending, overdue_after):
                    return self._detach(pending)
                reply = await pending
            except BaseException as error:
                pending = None  # the traceback must not keep the call alive
                failed = _translated(error, CLOSED_BEFORE_SEND)
                if failed is None:
                    raise
                raise failed from error
            if reply is None:  # how grpc.aio reports a response that it cannot parse
                raise AttemptFailed(Code.INTERNAL, UNREADABLE)
            return reply

        return send

    def _detach(self, call: Any) -> InFlight:
        """Leave the wait for a call to another task."""
        running = [call]  # emptied at the end, so that nothing keeps the call alive
        in_flight = InFlight(lambda: running and running[0].cancel())

        async def wait() -> None:
            outcome: Any = AttemptFailed(Code.CANCELLED, "the connection was closed")
            try:
                outcome = await running[0] or AttemptFailed(Code.INTERNAL, UNREADABLE)
            except Exception as error:
                outcome = _translated(error, CLOSED_BEFORE_SEND) or error
            finally:
                running.clear()
                in_flight.end(lambda: outcome)

        self._in_background(wait())
        return in_flight

    def stream(
        self,
        rpc: Rpc[Any, Any],
        metadata: Metadata,
        timeout_seconds: float | None = None,
        *,
        only: Any = None,
    ) -> GrpcioStream:
        if self._is_lost:
            raise not_connected()
        if only is not None and rpc.client_streaming:
            only = iter([only])
        return GrpcioStream(multi_callable(self.channel, rpc), metadata, timeout_seconds, only)


async def _ends_within(call: Any, seconds: float) -> bool:
    """Wait for a unary call. Unlike a timeout, running out of time does not cancel it."""
    loop = asyncio.get_running_loop()
    woken = loop.create_future()

    def wake(_: object = None) -> None:
        if not woken.done():
            woken.set_result(None)

    timer = loop.call_later(seconds, wake)
    try:
        # The proxy avoids a reference cycle, as in _cancel_writer_when_done
        type(call).add_done_callback(weakref.proxy(call), wake)
        await woken
        return bool(call.done())
    except asyncio.CancelledError:
        call.cancel()
        raise
    finally:
        timer.cancel()
        call = None


class GrpcioStream:
    """A grpc.aio stream. A grpc.aio task takes its requests from a queue."""

    missing_bytes = 0

    def __init__(
        self, call: Any, metadata: Metadata, timeout_seconds: float | None, only: Any
    ) -> None:
        self._requests: asyncio.Queue[Any] = asyncio.Queue()
        requests = self._iter_requests() if only is None else only
        try:
            self._call = call(requests, timeout=timeout_seconds, metadata=metadata)
        except grpc.aio.UsageError as error:
            raise AttemptFailed(Code.UNAVAILABLE, CLOSED_BEFORE_SEND) from error
        self._replies = aiter(self._call)

    async def _iter_requests(self) -> Any:
        message = await self._requests.get()
        _cancel_writer_when_done(self._call)  # not earlier: an eager task starts within __init__
        while message is not None:
            yield message
            message = await self._requests.get()

    def send(self, message: Any) -> None:
        self._requests.put_nowait(message)

    def cancel(self) -> None:
        # Both steps raise RuntimeError if the event loop is closed, which has ended the stream too
        with suppress(RuntimeError):
            self._requests.put_nowait(None)
        with suppress(RuntimeError):
            self._call.cancel()

    def __aiter__(self) -> GrpcioStream:
        return self

    async def __anext__(self) -> Any:
        try:
            return await anext(self._replies)
        except asyncio.CancelledError:
            if not _closed_under_call():
                raise
            raise AttemptFailed(Code.UNAVAILABLE, CLOSED_UNDER_STREAM) from None
        except BaseException as error:
            failed = _translated(error, CLOSED_UNDER_STREAM)
            if failed is None:
                raise
            raise failed from error


def _cancel_writer_when_done(call: Any) -> None:
    """Cancel the current task, which writes the call's requests, as soon as the call ends.

    A write that is in flight at that moment fails, and grpc.aio then overwrites the server's status
    with "Internal error from Core". That would hide a rejected token, for example.
    """
    writer = asyncio.current_task()
    if writer is not None:
        # grpc stores ``self`` with the callback. The proxy avoids that reference cycle, which
        # would keep the call and its channel alive (see _translated).
        type(call).add_done_callback(weakref.proxy(call), lambda _: writer.cancel())


def _finishes_stream(task: asyncio.Task[Any]) -> bool:
    """Return whether this is grpc.aio's status task for a stream that has already ended.

    grpc.aio reports a canceled stream as done at once, but the task runs until gRPC Core confirms
    it from another thread. No API exposes the task. Its coroutine is compiled with Cython and has
    no frame, so only the garbage collector can tell which call it belongs to.
    """
    coroutine = task.get_coro()
    if getattr(coroutine, "__qualname__", "") != "_AioCall._handle_status_once_received":
        return False
    variables = gc.get_referents(*gc.get_referents(coroutine))
    return any(type(each).__name__ == "_AioCall" and each.done() for each in variables)


def _translated(error: BaseException, closed: str) -> AttemptFailed | None:
    """Convert a grpc.aio error to AttemptFailed, or return None for an unrelated exception.

    The traceback is dropped because it would keep the grpcio call alive as long as the error. A
    live call delays its channel's finalization, which could then call into a closed event loop.
    On Windows, that kills grpc.aio's poller thread, and the process hangs.
    """
    if isinstance(error, grpc.RpcError | asyncio.CancelledError):
        error.__traceback__ = None
    if isinstance(error, grpc.RpcError):
        return call_failed(error)
    if isinstance(error, grpc.aio.UsageError):  # the channel was closed concurrently
        return AttemptFailed(Code.UNAVAILABLE, closed)
    if isinstance(error, asyncio.CancelledError) and _closed_under_call():
        return AttemptFailed(Code.CANCELLED, "the connection was closed")
    if isinstance(error, KeyError):  # grpc.aio raises it for an unknown status code
        return AttemptFailed(Code.UNKNOWN, f"unknown status code: {error}")
    return None


def _closed_under_call() -> bool:
    """Return whether a cancellation came from closing the channel, not from canceling the task."""
    task = asyncio.current_task()
    return task is not None and not task.cancelling()


async def _watch(
    subchannel: Subchannel,
    channel: grpc.aio.Channel,
    server_name: str,
    changed: weakref.WeakMethod[SubchannelChanged],
) -> None:
    """Report a channel's state changes until it is closed or the client is collected."""
    tracker = ConnectivityTracker()
    try:
        connectivity = channel.get_state(try_to_connect=True)
        while subchannel.handle is not None:
            if (state := tracker.update(connectivity)) is not None:
                reason = (
                    await _diagnose_failure(subchannel, server_name)
                    if state is ConnectivityState.FAILING
                    else ""
                )
                if (report := changed()) is None:
                    return
                report(subchannel, state, reason)
                del report
            await channel.wait_for_state_change(connectivity)
            connectivity = channel.get_state()
    except grpc.aio.UsageError:  # closed concurrently
        return


async def _close(connection: GrpcioConnection) -> None:
    """Close a channel and end its watcher, which gRPC does not always notify."""
    await connection.channel.close(None)
    if watcher := connection.watcher:  # unset while an eager watcher takes its first step
        try:
            await asyncio.wait([watcher], timeout=UNWATCHED_SECONDS)
        finally:
            if watcher.cancel():
                # Freeing the last channel would wait for the pending watch, and block the event
                # loop. An extra reference keeps grpc.aio running instead.
                grpc.aio.init_grpc_aio()  # type: ignore[attr-defined]


async def _diagnose_failure(subchannel: Subchannel, server_name: str) -> str:
    """Return why a channel is failing. grpcio fails calls on it locally, with that reason."""
    try:
        await subchannel.callables[MAINTENANCE_STATUS](StatusRequest(), DIAGNOSE_SECONDS, None)
    except AttemptFailed as failed:
        if failed.code is Code.UNAVAILABLE:  # otherwise it has just connected
            return connect_failure(failed.text, server_name)
    return ""
