"""The grpcio transport of the blocking client, including its fork handling."""

import os
import sys
import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from importlib import import_module

import grpc

from ....protos.errors import Code
from ....protos.etcdserverpb import StatusRequest
from ....protos.rpcs import MAINTENANCE_STATUS
from ...channel.endpoint_set import EndpointSet
from ...channel.endpoint_view import ConnectivityState
from ...channel.subchannel import Subchannel, SubchannelChanged
from ...errors import InvalidArgument
from ...process import reentrancy
from ...process.green_threads import check_threads
from ...runtime.flow import (
    AttemptFailed,
)
from ...runtime.workers import Workers
from .channels import (
    DIAGNOSE_SECONDS,
    ChannelSetup,
    ConnectivityTracker,
    check_files,
    connect_failure,
    open_channel,
)
from .green_threads import check_grpc_yields
from .thread_connection import GrpcioConnection
from .watched_channel import WatchedChannel, Watcher


class GrpcioTransport:
    """Opens, watches and closes the grpcio channels of one client's subchannels.

    Closing a channel takes up to 0.2 s, the polling interval of grpcio's watcher thread. So
    channels are closed in the background.
    """

    def __init__(
        self,
        endpoint_set: EndpointSet[ChannelSetup],
        in_background: Callable[[Callable[[], None]], None],
        workers: Workers,
    ) -> None:
        """``in_background`` runs a function on a thread, or raises RuntimeError if it cannot."""
        self._endpoint_set = endpoint_set
        self._in_background = in_background
        self._workers = workers
        self._lock = threading.RLock()
        """Held while starting or stopping a watcher, and throughout a fork."""
        self._watched: dict[Subchannel, WatchedChannel] = {}
        self._unwatched: list[WatchedChannel] = []
        """Channels whose watcher threads may still run. Invariant: a thread waits for them."""
        self._to_close: list[Subchannel] = []
        """The subchannels that no thread has begun to close."""
        _instances.add(self)

    def begin(self) -> None:
        """Raise InvalidArgument if grpcio's threads cannot run, or would block green threads."""
        if sys.is_finalizing():
            raise InvalidArgument(
                "the grpcio transport cannot connect during interpreter shutdown;"
                " make the call from an atexit function, or use transport='http2'"
            )
        check_threads()
        check_grpc_yields()

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Create a subchannel's grpcio channel and connect it; see :meth:`.Runtime.open`."""
        check_files()
        setup = self._endpoint_set.setup(subchannel.endpoint)
        channel = open_channel(grpc, setup, subchannel)
        watched = WatchedChannel(channel, _watcher(subchannel, setup.server_name, changed))
        with self._lock:
            subchannel.attach(GrpcioConnection(channel, subchannel, self._workers))
            try:
                watched.watch()
            except BaseException:  # no thread could be started; the subchannel can be reopened
                subchannel.detach()
                channel.close()
                raise
            self._watched[subchannel] = watched

    def discard_all(self) -> None:
        """Do nothing, because grpcio must not be used in a forked child."""

    def close(self, subchannel: Subchannel) -> None:
        """Close a subchannel's grpcio channel in the background.

        If no thread can be started, the next ``close`` or ``close_all`` closes it.
        """
        # The thread starts under the lock, so that the caller of close_all can wait for it
        with self._lock, suppress(RuntimeError):
            self._to_close.append(subchannel)
            self._in_background(self._close_pending)

    def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close these subchannels. The caller waits for the background threads."""
        try:
            with self._lock:
                self._to_close += subchannels
                if self._to_close:
                    self._in_background(self._close_pending)
        except RuntimeError:
            self._close_pending()

    def _close_pending(self) -> None:
        with self._lock:
            subchannels, self._to_close = self._to_close, []
        self._close_channels(subchannels)

    def _close_channels(self, subchannels: list[Subchannel]) -> None:
        with self._lock:
            watched = [self._watched.pop(each) for each in subchannels if each in self._watched]
            for subchannel in subchannels:
                subchannel.detach()
            self._unwatched += watched
            for each in watched:
                each.unwatch()
        for each in watched:
            each.await_unwatched()
        with self._lock:
            self._unwatched = [each for each in self._unwatched if each not in watched]
        for each in watched:
            each.channel.close()

    # Forking and interpreter exit

    def before_fork(self) -> None:
        """Stop watching, because grpcio cannot prepare for a fork while a thread is inside it."""
        self._lock.acquire()
        self._unwatch_all()

    def after_fork(self, *, in_child: bool) -> None:
        """Resume watching in the parent. The child forgets all channels."""
        if in_child:
            self._watched.clear()
            self._unwatched.clear()
            self._to_close.clear()
        for watched in self._watched.values():
            watched.watch()
        self._lock.release()

    def at_exit(self) -> None:
        """Stop watching, or grpcio would wait at exit for threads that no longer run."""
        with self._lock:
            self._unwatch_all()

    def _unwatch_all(self) -> None:
        watched = list(self._watched.values())
        for each in watched:
            each.unwatch()
        for each in watched + self._unwatched:
            each.await_unwatched()


def _watcher(
    subchannel: Subchannel, server_name: str, changed: weakref.WeakMethod[SubchannelChanged]
) -> Watcher:
    """Return a channel's connectivity callback, which grpcio calls on a separate thread."""
    tracker = ConnectivityTracker()

    def update(connectivity: grpc.ChannelConnectivity) -> None:
        report = changed()
        if report is None or subchannel.handle is None:
            return
        state = tracker.update(connectivity)
        if state is not None:
            report(
                subchannel,
                state,
                _diagnose_failure(subchannel, server_name)
                if state is ConnectivityState.FAILING
                else "",
            )

    return lambda connectivity: reentrancy.work(partial(update, connectivity))


def _diagnose_failure(subchannel: Subchannel, server_name: str) -> str:
    """Return why a channel is failing. grpcio fails calls on it locally, with that reason."""
    try:
        subchannel.callables[MAINTENANCE_STATUS](StatusRequest(), DIAGNOSE_SECONDS, None)
    except AttemptFailed as failed:
        if failed.code is Code.UNAVAILABLE:  # otherwise it has just connected
            return connect_failure(failed.text, server_name)
    return ""


with suppress(ImportError):
    import_module("grpc._channel")  # grpcio would otherwise import it with the first channel
_instances: weakref.WeakSet[GrpcioTransport] = weakref.WeakSet()
_forking: list[GrpcioTransport] = []


def _before_fork() -> None:
    _forking.extend(_instances)
    for channels in _forking:
        channels.before_fork()


def _after_fork(*, in_child: bool) -> None:
    for channels in _forking:
        channels.after_fork(in_child=in_child)
    _forking.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=_before_fork,
        after_in_parent=partial(_after_fork, in_child=False),
        after_in_child=partial(_after_fork, in_child=True),
    )
