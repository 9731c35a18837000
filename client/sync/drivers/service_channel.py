"""A gRPC channel with service discovery. The asyncio twin is aio/drivers/service_channel.py."""

import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from types import TracebackType
from typing import Any, Final, Self, TypeAlias

import grpc

from ....base import environment
from ...process.threads import ClientThread
from ...recipes.discovery.channel import (
    FAILED,
    RESOLVE_SECONDS,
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
from ...runtime.background import Background
from ...runtime.waiting import sleep

Listener: TypeAlias = Callable[[Iterable[Instance]], None]
Instances: TypeAlias = Callable[[Listener, float], Background]
"""Calls a listener with all instances now, after every change, and at an interval in seconds."""


class ServiceChannel(grpc.Channel):
    """A ``grpc.Channel`` that balances calls across the instances of a service.

    Create it with :meth:`.Services.grpc_channel`. Each instance has its own connection, which stays
    open when other instances join or leave, until the first ``future()`` or streaming call. After
    that, each change reconnects to all instances. The first call starts connecting.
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
        self._closer: int | None = None
        self._targets = Targets(credentials, options, authority)
        self._present: PresentChannels[grpc.Channel] = PresentChannels(
            service, self._connect, self._end, _state, self._targets.config
        )
        self._worker = instances(self._update_targets, RESOLVE_SECONDS)

    def _update_targets(self, instances: Iterable[Instance]) -> None:
        self._present.lead_to(self._targets.of(instances, resolve))

    def _connect(self, target: Target) -> grpc.Channel:
        options = self._targets.options(target)
        if self._credentials is None:
            return grpc.insecure_channel(target.addresses, options)
        return grpc.secure_channel(target.addresses, self._credentials, options)

    def _end(self, channel: grpc.Channel) -> None:
        """Close a channel in a new thread, unless :meth:`close` asks for it.

        Closing waits for the thread that runs the callbacks of calls, which may be this thread.
        """
        if self._closer == threading.get_ident():
            channel.close()
            return
        with suppress(RuntimeError):  # no new threads, as at exit; gRPC closes a dropped channel
            ClientThread(channel.close, "closing").start()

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
        self._closer = threading.get_ident()
        self._present.close()
        self._closer = None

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

    def _finish(self, form: str, arguments: Arguments) -> Any:
        """Make a call that is complete when it returns."""
        route = CallRoute(self._present, arguments, is_movable=self._arity == "unary_unary")
        try:
            while True:
                if route.is_fallback():
                    self._wait_for_connection(route)
                    route.move()
                try:
                    return self._attempt(form, route)
                except grpc.RpcError as error:
                    if not (_was_not_sent(error, route) and route.move()):
                        raise
        finally:
            route.end()

    def _start(self, form: str, arguments: Arguments) -> Any:
        """Start a call that continues after it returns."""
        route = CallRoute(self._present, arguments, is_movable=False)
        try:
            started = self._attempt(form, route)
            is_active = started.add_callback(route.end)
        except BaseException:
            route.end()
            raise
        if not is_active:
            route.end()
        return started

    def _attempt(self, form: str, route: CallRoute[grpc.Channel]) -> Any:
        args, kwargs = route.arguments()
        return getattr(self._method(route.use), form)(*args, **kwargs)

    def _wait_for_connection(self, route: CallRoute[grpc.Channel]) -> None:
        """Wait as gRPC would: until a channel is ready, all have failed, or the call times out."""
        for delay in poll_delays():
            if not route.should_wait():
                return
            sleep(delay)


def _was_not_sent(call: object, route: CallRoute[grpc.Channel]) -> bool:
    return isinstance(call, grpc.Call) and route.was_not_sent(call.code(), call.details())


_STATES: Final = {state.value[0]: state for state in grpc.ChannelConnectivity}


def _state(channel: grpc.Channel, try_to_connect: bool) -> grpc.ChannelConnectivity:
    """Return a channel's state. Unlike grpc.aio, grpc exposes it publicly only to subscribers.

    A channel that hides its state counts as failed, so calls use the combined channel.
    """
    inner: object = channel
    while isinstance(inner, grpc.Channel):  # instrumentation wraps the channels that grpc creates
        inner = getattr(inner, "_channel", None)
    check = getattr(inner, "check_connectivity_state", None)
    return FAILED if check is None else _STATES.get(check(try_to_connect), FAILED)
