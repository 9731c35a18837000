"""A gRPC channel with service discovery. The asyncio twin is aio/drivers/service_channel.py."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from types import TracebackType
from typing import Any, Final, Self, TypeAlias

import grpc

from ....base import environment
from ...recipes.discovery.channel import (
    RESOLVE_SECONDS,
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

    Create it with :meth:`.Services.grpc_channel`. gRPC for Python cannot update a channel's
    addresses, so the underlying channels are replaced whenever the addresses change. gRPC shares
    connections between the old and new channels.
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
        if self._arity.endswith("stream"):
            return self._start(lambda method: method(*args, **kwargs))
        return self._finish(lambda method: method(*args, **kwargs))

    def with_call(self, *args: Any, **kwargs: Any) -> Any:
        return self._finish(lambda method: method.with_call(*args, **kwargs))

    def future(self, *args: Any, **kwargs: Any) -> Any:
        return self._start(lambda method: method.future(*args, **kwargs))

    def _finish(self, call: Callable[[Any], Any]) -> Any:
        """Make a call that is complete when it returns."""
        use = self._present.begin()
        try:
            return call(self._method(use))
        finally:
            self._present.end(use)

    def _start(self, call: Callable[[Any], Any]) -> Any:
        """Start a call that continues after it returns."""
        use = self._present.begin()
        try:
            started = call(self._method(use))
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


def _state(channel: grpc.Channel) -> grpc.ChannelConnectivity:
    """Return a channel's state. Unlike grpc.aio, grpc exposes it publicly only to subscribers."""
    inner: Any = channel
    return _STATES[inner._channel.check_connectivity_state(True)]
