"""A gRPC channel with service discovery. The blocking twin is sync/drivers/service_channel.py."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from types import TracebackType
from typing import Any, Final, Self, TypeAlias

import grpc
import grpc.aio

from ....base import environment
from ...errors import InvalidArgument, NoInstances
from ...recipes.discovery.channel import (
    CONNECT_POLL_SECONDS,
    CONNECT_SECONDS,
    READY,
    RESOLVE_SECONDS,
    Arguments,
    PresentChannels,
    ServiceMethod,
    Target,
    Targets,
    resolve,
)
from ...recipes.discovery.instance import Instance
from ...runtime.async_background import Background
from ...runtime.async_waiting import cleanup

Listener: TypeAlias = Callable[[Iterable[Instance]], Awaitable[None]]
Instances: TypeAlias = Callable[[Listener, float], Awaitable[Background]]
"""Calls a listener with all instances now, after every change, and at an interval in seconds."""

STATE_POLL_SECONDS: Final = 0.05
"""The interval of waits for a state. They poll, because the channels change meanwhile."""


class AsyncServiceChannel(grpc.aio.Channel):
    """A ``grpc.aio.Channel`` that balances calls across the instances of a service.

    Create it with :meth:`.AsyncServices.grpc_channel` and use it in ``async with``. Each instance
    has its own connection, which stays open when other instances join or leave. Entering the block
    starts connecting, and waits up to half a second for the first connection.
    """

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
            service, self._connect, self._end, _state
        )
        self._worker: Background | None = None
        self._closing: set[asyncio.Task[None]] = set()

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

    # grpc.aio.Channel

    def unary_unary(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "unary_unary", args, kwargs)

    def unary_stream(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "unary_stream", args, kwargs)

    def stream_unary(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "stream_unary", args, kwargs)

    def stream_stream(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "stream_stream", args, kwargs)

    def get_state(self, try_to_connect: bool = False) -> grpc.ChannelConnectivity:
        return self._present.state(try_to_connect)

    async def wait_for_state_change(self, last_observed_state: grpc.ChannelConnectivity) -> None:
        state = self.get_state()
        with suppress(NoInstances, InvalidArgument):  # either one counts as a change
            while state == last_observed_state:
                await asyncio.sleep(STATE_POLL_SECONDS)
                state = self.get_state()

    async def channel_ready(self) -> None:
        state = self.get_state(try_to_connect=True)
        while state is not READY:
            await asyncio.sleep(STATE_POLL_SECONDS)
            with suppress(NoInstances):  # the next instance may be about to register
                state = self.get_state(try_to_connect=True)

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
        self._worker = await self._instances(self._update_targets, RESOLVE_SECONDS)
        try:
            await self._wait_for_connection()
        except BaseException:
            await self.close()
            raise
        return self

    async def _wait_for_connection(self) -> None:
        """Connect now, because starting a call cannot await and would use a combined channel."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + CONNECT_SECONDS
        while loop.time() < deadline and (use := self._present.begin_connecting()):
            self._present.end(use)
            await asyncio.sleep(CONNECT_POLL_SECONDS)

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()


class _MultiCallable(ServiceMethod[grpc.aio.Channel]):
    """A gRPC method that is invoked on the current underlying channel."""

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        use, arguments = self._present.begin(Arguments(args, kwargs))
        try:
            call = self._method(use)(*arguments.args, **arguments.kwargs)
            call.add_done_callback(lambda _: self._present.end(use))
        except BaseException:
            self._present.end(use)
            raise
        return call


def _state(channel: grpc.aio.Channel, try_to_connect: bool) -> grpc.ChannelConnectivity:
    return channel.get_state(try_to_connect)
