"""A gRPC channel with service discovery. The blocking twin is sync/drivers/service_channel.py."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterable, Sequence
from contextlib import suppress
from functools import partial
from types import TracebackType
from typing import Any, ClassVar, Self, TypeAlias

import grpc
import grpc.aio

from ....base import environment
from ...errors import InvalidArgument, NoInstances
from ...recipes.discovery.channel import (
    READY,
    REQUEST,
    RESOLVE_SECONDS,
    SERIALIZER,
    SETTLE_SECONDS,
    Arguments,
    CallRoute,
    PresentChannels,
    ServiceMethod,
    Target,
    Targets,
    poll_delays,
    resolve,
)
from ...recipes.discovery.instance import Instance
from ...runtime.async_background import Background
from ...runtime.async_waiting import cleanup

Listener: TypeAlias = Callable[[Iterable[Instance]], Awaitable[None]]
Instances: TypeAlias = Callable[[Listener, float], Awaitable[Background]]
"""Calls a listener with all instances now, after every change, and at an interval in seconds."""


class AsyncServiceChannel(grpc.aio.Channel):
    """A ``grpc.aio.Channel`` that balances calls across the instances of a service.

    Create it with :meth:`.AsyncServices.grpc_channel` and use it in ``async with``. Each instance
    has its own connection, which stays open when other instances join or leave, until the first
    client-streaming call. After that, each change reconnects to all instances. The first call
    starts connecting.
    """

    _loop: asyncio.AbstractEventLoop

    def __init__(
        self,
        instances: Instances,
        service: str,
        credentials: grpc.ChannelCredentials | None,
        options: Sequence[tuple[str, Any]],
        authority: str | None = None,
    ) -> None:
        environment.reject_in_simulation("a grpcio channel", "test it with LocalCluster")
        self._instances = instances
        self._credentials = credentials
        self._targets = Targets(credentials, options, authority)
        self._present: PresentChannels[grpc.aio.Channel] = PresentChannels(
            service, self._connect, self._end, _state, self._targets.config
        )
        self._worker: Background | None = None
        self._closing: set[asyncio.Task[None]] = set()
        self._connecting: asyncio.Task[None] | None = None

    async def _update_targets(self, instances: Iterable[Instance]) -> None:
        self._present.lead_to(await asyncio.to_thread(self._targets.of, instances, resolve))

    def _connect(self, target: Target) -> grpc.aio.Channel:
        options = self._targets.options(target)
        if self._credentials is None:
            return grpc.aio.insecure_channel(target.addresses, options)
        return grpc.aio.secure_channel(target.addresses, self._credentials, options)

    def _end(self, channel: grpc.aio.Channel) -> None:
        try:
            loop = asyncio.get_running_loop()
        except RuntimeError:  # the last call outlived the event loop; gRPC closes the channel
            return
        task = loop.create_task(channel.close(None))
        self._closing.add(task)
        task.add_done_callback(self._closing.discard)

    async def _await_state(self, is_reached: Callable[[], bool]) -> None:
        """Poll for a connectivity state.

        gRPC's own watch cannot be canceled, and may never end after a GOAWAY. Freeing the process's
        last channel would then block the event loop forever.
        """
        for delay in poll_delays():
            if is_reached():
                return
            await asyncio.sleep(delay)

    async def _wait_for_connection(self, timeout: float | None) -> None:
        """Wait as gRPC would: until a channel is ready, all have failed, or the call times out."""
        if self._connecting is None or self._connecting.done():
            settled = self._await_state(lambda: not self._present.is_connecting())
            self._connecting = asyncio.create_task(settled)
        await asyncio.wait([self._connecting], timeout=timeout)

    def _movable(self, kind: type[_MovableCall], method: Arguments) -> Callable[..., _MovableCall]:
        """Return a gRPC method whose calls can move between the underlying channels."""

        def call(*args: Any, **kwargs: Any) -> _MovableCall:
            route = CallRoute(self._present, Arguments(args, kwargs), is_movable=True)
            try:
                return kind(
                    _Attempts(kind.arity, route, method, self._wait_for_connection, self._loop)
                )
            except BaseException:
                route.end()
                raise

        return call

    # grpc.aio.Channel

    def unary_unary(self, *args: Any, **kwargs: Any) -> Any:
        return self._movable(_UnaryUnaryCall, Arguments(args, kwargs))

    def unary_stream(self, *args: Any, **kwargs: Any) -> Any:
        return self._movable(_UnaryStreamCall, Arguments(args, kwargs))

    def stream_unary(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "stream_unary", args, kwargs)

    def stream_stream(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "stream_stream", args, kwargs)

    def get_state(self, try_to_connect: bool = False) -> grpc.ChannelConnectivity:
        return self._present.state(try_to_connect)

    async def wait_for_state_change(self, last_observed_state: grpc.ChannelConnectivity) -> None:
        if self.get_state() != last_observed_state:
            return
        with suppress(NoInstances, InvalidArgument):  # either one counts as a change
            await self._await_state(lambda: self.get_state() != last_observed_state)

    async def channel_ready(self) -> None:
        def is_ready() -> bool:
            try:
                return self.get_state(try_to_connect=True) is READY
            except NoInstances:  # the next instance may be about to register
                return False

        if self.get_state(try_to_connect=True) is not READY:
            await self._await_state(is_ready)

    @cleanup
    async def close(self, grace: float | None = None) -> None:
        """Reject new calls. Calls in flight continue.

        Args:
            grace: Ignored. It exists for compatibility with ``grpc.aio.Channel``.
        """
        try:
            if self._worker is not None:
                await self._worker.stop()
        finally:
            self._present.close()
        if self._closing:
            await asyncio.wait(self._closing)

    async def __aenter__(self) -> Self:
        self._loop = asyncio.get_running_loop()
        self._worker = await self._instances(self._update_targets, RESOLVE_SECONDS)
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()


class _MultiCallable(ServiceMethod[grpc.aio.Channel]):
    """A gRPC method with a stream of requests, which cannot start again on another channel."""

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        route = CallRoute(self._present, Arguments(args, kwargs), is_movable=False)
        try:
            args, kwargs = route.arguments()
            call = self._method(route.use)(*args, **kwargs)
            call.add_done_callback(lambda _: route.end())
        except BaseException:
            route.end()
            raise
        return call


class _Attempts:
    """The attempts of a call with one request, which waits for any instance and moves if unsent.

    Each attempt is a call of grpcio. Once the call commits to an attempt, it delegates to it.
    """

    def __init__(
        self,
        arity: str,
        route: CallRoute[grpc.aio.Channel],
        method: Arguments,
        wait: Callable[[float | None], Awaitable[None]],
        loop: asyncio.AbstractEventLoop,
    ) -> None:
        self._arity = arity
        self._route = route
        self._method = method
        self._wait = wait
        self._serialized: bytes | None = None
        self._committed = asyncio.Event()
        self._callbacks: list[Callable[[], None]] = []
        self._error: Exception | None = None
        self._attempt: Any = None if route.is_fallback() else self._start()
        self._task = loop.create_task(self._run())
        self._task.add_done_callback(lambda _: self._commit())  # even if it never starts

    def __repr__(self) -> str:
        return "<RPC waiting for a connection>" if self._attempt is None else repr(self._attempt)

    def _has_started(self) -> bool:
        return self._attempt is not None

    def _serialize(self, request: Any) -> bytes | None:
        """Serialize the request only once, because the caller may then reuse the message."""
        serialize: Callable[[Any], bytes] = self._method.get(SERIALIZER)
        if request is not self._route.arguments().get(REQUEST):  # an interceptor has replaced it
            return serialize(request)
        if self._serialized is None:
            self._serialized = serialize(request)
        return self._serialized

    def _start(self) -> Any:
        method = self._method
        if method.get(SERIALIZER) is not None:
            method = method.replace(SERIALIZER, self._serialize)
        start = getattr(self._route.use.channel, self._arity)(*method.args, **method.kwargs)
        args, kwargs = self._route.arguments()
        return start(*args, **kwargs)

    async def _run(self) -> None:
        try:
            while True:
                if self._attempt is None:
                    await self._find_channel()
                    self._attempt = self._start()
                was_not_sent = await self._was_not_sent()
                # grpcio and wait_for() can swallow a cancellation, so check for it.
                if not was_not_sent or self._committed.is_set() or not self._route.move():
                    return
                self._attempt = None
        except Exception as error:  # such as invalid metadata, for which grpcio sets no status
            self._error = error

    async def _find_channel(self) -> None:
        if self._route.is_fallback():
            with suppress(Exception):  # the attempt reports a serializer's error
                self._serialize(self._route.arguments().get(REQUEST))
            await self._wait(self._route.time_remaining())
            self._route.move()

    async def _was_not_sent(self) -> bool:
        attempt = self._attempt
        with suppress(grpc.aio.AioRpcError):
            await attempt.wait_for_connection()
        if not attempt.done() and self._route.has_lost_connection():
            with suppress(TimeoutError):  # a stream gets its status a moment after it has failed
                await asyncio.wait_for(attempt.code(), SETTLE_SECONDS)
        return attempt.done() and self._route.was_not_sent(
            await attempt.code(), await attempt.details()
        )

    def _commit(self) -> None:
        if self._committed.is_set():
            return
        self._committed.set()
        if not self._has_started() and self._error is None:
            try:  # only grpcio can make a call with the status CANCELLED; it sends nothing yet
                self._attempt = self._start()
                self._attempt.cancel()
            except Exception as error:
                self._error = error
        if self._error is None:
            self._attempt.add_done_callback(self._end)
        else:
            self._end(None)

    def _end(self, _: object) -> None:
        self._route.end()
        while self._callbacks:
            self._callbacks.pop(0)()

    async def _final(self, *, cancels: bool = False) -> Any:
        """Wait for the last attempt. With ``cancels``, canceling the wait cancels the call."""
        try:
            await self._committed.wait()
        except asyncio.CancelledError:
            if cancels:
                self.cancel()
            raise
        if self._error is not None:
            raise self._error
        return self._attempt

    def cancel(self) -> bool:
        if self.done():
            return False
        # With an interceptor, an attempt reports its cancellation only later.
        was_running = not (self._has_started() and self._attempt.done())
        self._task.cancel()
        self._commit()
        if self._error is None:
            self._attempt.cancel()
        return was_running and self._error is None

    def cancelled(self) -> bool:
        return self.done() and self._error is None and self._attempt.cancelled()

    def done(self) -> bool:
        return self._committed.is_set() and (self._error is not None or self._attempt.done())

    def time_remaining(self) -> float | None:
        return self._route.time_remaining()

    def add_done_callback(self, callback: Callable[[], None]) -> None:
        if self.done():
            callback()
        else:
            self._callbacks.append(callback)

    async def ask(self, method: str, *, cancels: bool = False) -> Any:
        """Await a method of the last attempt."""
        return await getattr(await self._final(cancels=cancels), method)()

    async def response(self) -> Any:
        return await (await self._final(cancels=True))

    async def responses(self) -> AsyncIterator[Any]:
        async for response in await self._final(cancels=True):
            yield response


class _MovableCall(grpc.aio.Call):
    """The interface of a grpcio call for :class:`_Attempts`."""

    arity: ClassVar[str]

    def __init__(self, attempts: _Attempts) -> None:
        self._attempts = attempts

    def __repr__(self) -> str:
        return repr(self._attempts)

    def cancel(self) -> bool:
        return self._attempts.cancel()

    def cancelled(self) -> bool:
        return self._attempts.cancelled()

    def done(self) -> bool:
        return self._attempts.done()

    def time_remaining(self) -> float | None:
        return self._attempts.time_remaining()

    def add_done_callback(self, callback: Callable[[Any], None]) -> None:
        self._attempts.add_done_callback(partial(callback, self))

    def initial_metadata(self) -> Any:
        return self._attempts.ask("initial_metadata")

    def trailing_metadata(self) -> Any:
        return self._attempts.ask("trailing_metadata")

    def code(self) -> Any:
        return self._attempts.ask("code")

    def details(self) -> Any:
        return self._attempts.ask("details")

    def debug_error_string(self) -> Any:
        return self._attempts.ask("debug_error_string")

    def wait_for_connection(self) -> Any:
        return self._attempts.ask("wait_for_connection", cancels=True)


class _UnaryUnaryCall(_MovableCall, grpc.aio.UnaryUnaryCall[Any, Any]):
    arity = "unary_unary"

    def __await__(self) -> Generator[Any, None, Any]:
        return self._attempts.response().__await__()


class _UnaryStreamCall(_MovableCall, grpc.aio.UnaryStreamCall[Any, Any]):
    arity = "unary_stream"
    _responses: AsyncIterator[Any] | None = None

    def __aiter__(self) -> AsyncIterator[Any]:
        self._responses = self._responses or self._attempts.responses()
        return self._responses

    def read(self) -> Any:
        return self._attempts.ask("read", cancels=True)


def _state(channel: grpc.aio.Channel, try_to_connect: bool) -> grpc.ChannelConnectivity:
    return channel.get_state(try_to_connect)
