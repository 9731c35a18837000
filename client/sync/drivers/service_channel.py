"""A gRPC channel with service discovery. The asyncio twin is aio/drivers/service_channel.py."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from types import TracebackType
from typing import Any, Final, Self, TypeAlias

import grpc

from ....base import environment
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
from ...runtime.background import Background

Listener: TypeAlias = Callable[[Iterable[Instance]], None]
Instances: TypeAlias = Callable[[Listener, float], Background]
"""Calls a listener with all instances now, after every change, and at an interval in seconds."""


class ServiceChannel(grpc.Channel):
    """A ``grpc.Channel`` that balances calls across the instances of a service.

    Create it with :meth:`.Services.grpc_channel`. Each instance has its own connection, which stays
    open when other instances join or leave. The first call starts connecting.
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
        self._credentials = credentials
        self._targets = Targets(credentials, options, authority)
        self._present: PresentChannels[grpc.Channel] = PresentChannels(
            service, self._connect, _close, _state
        )
        self._worker = instances(self._update_targets, RESOLVE_SECONDS)

    def _update_targets(self, instances: Iterable[Instance]) -> None:
        self._present.lead_to(self._targets.of(instances, resolve))

    def _connect(self, target: Target) -> grpc.Channel:
        options = self._targets.options(target)
        if self._credentials is None:
            return grpc.insecure_channel(target.addresses, options)
        return grpc.secure_channel(target.addresses, self._credentials, options)

    # grpc.Channel

    def unary_unary(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "unary_unary", args, kwargs)

    def unary_stream(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "unary_stream", args, kwargs)

    def stream_unary(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "stream_unary", args, kwargs)

    def stream_stream(self, *args: Any, **kwargs: Any) -> Any:
        return _MultiCallable(self._present, "stream_stream", args, kwargs)

    def subscribe(self, callback: Callable[..., Any], try_to_connect: bool | None = False) -> None:
        """Reject the subscription, because this channel has no single connectivity state.

        Args:
            callback: Ignored.
            try_to_connect: Ignored.

        Raises:
            NotImplementedError: Always. Use :meth:`.Services.add_callback` instead.
        """
        raise NotImplementedError("subscribe() is not supported; use Services.add_callback()")

    def unsubscribe(self, callback: Callable[..., Any]) -> None:
        """Do nothing, because :meth:`subscribe` is not supported.

        Args:
            callback: Ignored.
        """

    def close(self) -> None:
        """Reject new calls. Calls in flight continue."""
        self._worker.stop()
        self._present.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()


class _MultiCallable(ServiceMethod[grpc.Channel]):
    """A gRPC method that is invoked on the current underlying channel."""

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        run = self._start if self._arity.endswith("stream") else self._finish
        return run("__call__", Arguments(args, kwargs))

    def with_call(self, *args: Any, **kwargs: Any) -> Any:
        return self._finish("with_call", Arguments(args, kwargs))

    def future(self, *args: Any, **kwargs: Any) -> Any:
        return self._start("future", Arguments(args, kwargs))

    def _wait_for_connection(self, arguments: Arguments) -> Arguments:
        """Give the direct channels a moment to connect, and deduct it from the call's timeout."""
        timeout = arguments.timeout
        limit = CONNECT_SECONDS if timeout is None else min(CONNECT_SECONDS, timeout / 2)
        started, waited = environment.monotonic(), 0.0
        while waited < limit and (use := self._present.begin_connecting()):
            try:
                _drive(use.channel)
            finally:
                self._present.end(use)
            waited = environment.monotonic() - started
        return arguments.with_timeout(timeout - waited) if timeout and waited else arguments

    def _finish(self, form: str, arguments: Arguments) -> Any:
        """Make a call that is complete when it returns."""
        use, (args, kwargs) = self._present.begin(self._wait_for_connection(arguments))
        try:
            return getattr(self._method(use), form)(*args, **kwargs)
        finally:
            self._present.end(use)

    def _start(self, form: str, arguments: Arguments) -> Any:
        """Start a call that continues after it returns."""
        use, (args, kwargs) = self._present.begin(self._wait_for_connection(arguments))
        try:
            started = getattr(self._method(use), form)(*args, **kwargs)
            is_active = started.add_callback(lambda: self._present.end(use))
        except BaseException:
            self._present.end(use)
            raise
        if not is_active:
            self._present.end(use)
        return started


def _close(channel: grpc.Channel) -> None:
    channel.close()


_STATES: Final = {state.value[0]: state for state in grpc.ChannelConnectivity}


def _core(channel: Any) -> Any:
    """Return the object that has a channel's state.

    Unlike grpc.aio, grpc exposes the state publicly only to subscribers, at a thread per channel.
    """
    return channel._channel


def _state(channel: grpc.Channel, try_to_connect: bool) -> grpc.ChannelConnectivity:
    return _STATES[_core(channel).check_connectivity_state(try_to_connect)]


def _drive(channel: grpc.Channel) -> None:
    """Wait briefly for a connection. Older grpcio connects only while a thread waits inside it."""
    if (state := _state(channel, True)) is not READY:
        deadline = environment.wall_time() + CONNECT_POLL_SECONDS
        _core(channel).watch_connectivity_state(state.value[0], deadline)
