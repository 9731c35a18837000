"""Connectivity watching for a grpcio channel, with a way to wait for the watcher threads."""

import threading
import weakref
from collections.abc import Callable
from contextvars import Context, ContextVar
from typing import Final, TypeAlias

import grpc

from .channels import CLOSE_SECONDS

Watcher: TypeAlias = Callable[[grpc.ChannelConnectivity], None]


class _Token:
    """An object that only a channel's watcher threads keep alive."""


_token: ContextVar[_Token] = ContextVar("etcd-pinwheel")


class WatchedChannel:
    """A grpcio channel and the threads that watch its connectivity.

    A watcher thread checks every 0.2 s whether it is still needed. Closing the channel before the
    thread exits kills it with a traceback, and forking before then leaves grpcio unusable in the
    child.

    grpcio does not report when the thread has exited, and instrumentation may wrap the channel.
    However, the thread runs in a copy of the context in which ``subscribe`` was called. That
    context holds the only reference to a token, so the token is collected when the last thread
    exits.
    """

    def __init__(self, channel: grpc.Channel, watcher: Watcher) -> None:
        self.channel: Final = channel
        self._watcher: Watcher = lambda connectivity: Context().run(watcher, connectivity)
        """Runs in an empty context, so that nothing it starts keeps the token alive."""
        self._unwatched = threading.Event()
        self._unwatched.set()
        self._last: threading.Thread | None = None
        self._reference: weakref.ref[_Token]

    def watch(self) -> None:
        """Start connecting, and call the watcher on every state change."""
        self._unwatched.clear()
        Context().run(self._subscribe)

    def _subscribe(self) -> None:
        token = _Token()
        self._reference = weakref.ref(token, self._ended)
        _token.set(token)
        self.channel.subscribe(self._watcher, try_to_connect=True)

    def _ended(self, _: weakref.ref[_Token]) -> None:
        # With thread_inherit_context, the Thread object holds the token until it is unregistered.
        # Nothing is then left to join, and current_thread() would return a dummy.
        ident = threading.get_ident()
        self._last = next((each for each in threading.enumerate() if each.ident == ident), None)
        self._unwatched.set()

    def unwatch(self) -> None:
        """Unsubscribe. grpcio's threads exit shortly afterward."""
        self.channel.unsubscribe(self._watcher)

    def await_unwatched(self) -> None:
        """Wait for grpcio's threads to exit."""
        self._unwatched.wait(CLOSE_SECONDS)
        last, self._last = self._last, None
        if last is not None and last is not threading.current_thread():
            last.join(CLOSE_SECONDS)
