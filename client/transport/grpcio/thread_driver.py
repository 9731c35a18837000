"""The grpcio transport of the blocking client, including its fork handling."""

from __future__ import annotations

import math
import os
import sys
import threading
import weakref
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from importlib import import_module
from queue import SimpleQueue
from typing import Any, Final

import grpc

from ....protos.errors import Code
from ....protos.etcdserverpb import StatusRequest
from ....protos.rpc import Rpc
from ....protos.rpcs import MAINTENANCE_STATUS
from ...channel.endpoint_set import EndpointSet
from ...channel.endpoint_view import ConnectivityState
from ...channel.runtime import SubchannelChanged
from ...channel.subchannel import Subchannel
from ...errors import InvalidArgument
from ...runtime.clock import monotonic
from ...runtime.flow import (
    CLOSED_BEFORE_SEND,
    CLOSED_UNDER_STREAM,
    AttemptCancelled,
    AttemptFailed,
    Metadata,
)
from ...runtime.green_threads import check_threads
from ...runtime.in_flight import InFlight, Patience
from ...runtime.interrupts import wait
from ...runtime.jobs import here
from ...runtime.threads import ClientThread
from .blocking_reads import BlockingReads
from .channels import (
    DIAGNOSE_SECONDS,
    ChannelSetup,
    ConnectivityTracker,
    call_failed,
    check_files,
    connect_failure,
    multi_callable,
    not_connected,
)
from .green_threads import check_grpc_yields
from .watched_channel import WatchedChannel, Watcher

_READY: Final = grpc.ChannelConnectivity.READY.value[0]


class GrpcioTransport:
    """Opens, watches and closes the grpcio channels of one client's subchannels.

    Closing a channel takes up to 0.2 s, the polling interval of grpcio's watcher thread. One
    background thread therefore closes channels in batches.
    """

    def __init__(
        self,
        endpoint_set: EndpointSet[ChannelSetup],
        in_background: Callable[[Callable[[], None]], None],
    ) -> None:
        """``in_background`` runs a function on a thread, or raises RuntimeError if it cannot."""
        self._endpoint_set = endpoint_set
        self._in_background = in_background
        self._lock = threading.RLock()
        """Held while starting or stopping a watcher, and throughout a fork."""
        self._watched: list[Subchannel] = []
        self._unwatched: list[WatchedChannel] = []
        """Channels whose watcher threads may still run. Invariant: a thread waits for them."""
        self._to_close: list[Subchannel] = []
        self._is_closing = False
        """Invariant: at most one thread closes subchannels."""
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
        setup = self._endpoint_set.setup(subchannel.endpoint).dialing(subchannel.addresses)
        if setup.credentials is None:
            channel = grpc.insecure_channel(setup.target, setup.options)
        else:
            channel = grpc.secure_channel(setup.target, setup.credentials, setup.options)
        watched = WatchedChannel(channel, _watcher(subchannel, setup.server_name, changed))
        with self._lock:
            subchannel.handle, subchannel.watcher = GrpcioConnection(channel, subchannel), watched
            try:
                watched.watch()
            except BaseException:  # no thread could be started; the subchannel can be reopened
                subchannel.handle = None
                subchannel.callables.clear()
                channel.close()
                raise
            self._watched.append(subchannel)

    def discard_all(self) -> None:
        """Do nothing, because grpcio must not be used in a forked child."""

    def close(self, subchannel: Subchannel) -> None:
        """Close a subchannel's grpcio channel in the background.

        If no thread can be started, the next ``close`` or ``close_all`` closes it.
        """
        with self._lock:
            self._to_close.append(subchannel)
        with suppress(RuntimeError):
            self._close_in_background()

    def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close these subchannels. The caller waits for the background threads."""
        with self._lock:
            self._to_close += subchannels
        try:
            self._close_in_background()
        except RuntimeError:
            self._close_pending()

    def _close_in_background(self) -> None:
        """Start a thread that closes the pending subchannels. Raises RuntimeError if it cannot.

        The thread starts under the lock, so a caller that sees ``_is_closing`` can wait for it.
        """
        with self._lock:
            if self._is_closing or not self._to_close:
                return
            self._is_closing = True
            try:
                self._in_background(self._close_pending)
            except BaseException:
                self._is_closing = False
                raise

    def _close_pending(self) -> None:
        try:
            while subchannels := self._next_to_close():
                self._close_channels(subchannels)
        except BaseException:
            with self._lock:
                self._is_closing = False
            raise

    def _next_to_close(self) -> list[Subchannel]:
        """Take the pending subchannels. If there are none, mark the closing thread as finished."""
        with self._lock:
            subchannels, self._to_close = self._to_close, []
            if not subchannels:
                self._is_closing = False
            return subchannels

    def _close_channels(self, subchannels: list[Subchannel]) -> None:
        with self._lock:
            open_ = [
                subchannel
                for subchannel in dict.fromkeys(subchannels)
                if subchannel.handle is not None
            ]
            watched: list[WatchedChannel] = [subchannel.watcher for subchannel in open_]
            for subchannel in subchannels:
                subchannel.handle = None
                subchannel.callables.clear()
            self._watched = [
                subchannel for subchannel in self._watched if subchannel not in subchannels
            ]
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
            self._is_closing = False
        for subchannel in self._watched:
            subchannel.watcher.watch()
        self._lock.release()

    def at_exit(self) -> None:
        """Stop watching, or grpcio would wait at exit for threads that no longer run."""
        with self._lock:
            self._unwatch_all()

    def _unwatch_all(self) -> None:
        watched: list[WatchedChannel] = [subchannel.watcher for subchannel in self._watched]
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

    return update


def _diagnose_failure(subchannel: Subchannel, server_name: str) -> str:
    """Return why a channel is failing. grpcio fails calls on it locally, with that reason."""
    try:
        subchannel.callable(MAINTENANCE_STATUS)(StatusRequest(), DIAGNOSE_SECONDS, None)
    except AttemptFailed as failed:
        if failed.code is Code.UNAVAILABLE:  # otherwise it has just connected
            return connect_failure(failed.text, server_name)
    return ""


class GrpcioConnection:
    """A grpcio channel that serves a single connection; see :class:`.Connection`."""

    is_settled = True
    """Always true, because grpcio queues streams until the channel is connected."""

    def __init__(self, channel: grpc.Channel, subchannel: Subchannel) -> None:
        self.channel: Final = channel
        self._subchannel = subchannel
        self._blocking_reads = BlockingReads()
        # grpcio's only public way to read the state is a callback on another thread
        core: Any = channel
        while hasattr(core, "_channel"):  # an instrumented channel wraps the real one
            core = core._channel
        self._read_state: Callable[[bool], int] | None = getattr(
            core, "check_connectivity_state", None
        )

    def _check_connected(self) -> None:
        """Raise if the verified connection has ended, which the watcher may not have reported."""
        read_state = self._read_state
        if self._subchannel.was_identified and read_state and read_state(False) != _READY:
            raise not_connected()

    def unary(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        call: Any = multi_callable(self.channel, rpc)

        def send(
            request: Any,
            timeout: float | None,
            metadata: Metadata | None,
            patience: Patience | None = None,
        ) -> Any:
            started = 0.0 if patience is None else monotonic()
            try:
                self._check_connected()
                if patience is not None:
                    seconds, cutoff = patience
                    may_block = cutoff is not None and self._blocking_reads.are_allowed(started)
                    if not may_block and _can_start_thread():
                        future = call.future(request, timeout=timeout, metadata=metadata)
                        return _wait_or_detach(future, seconds)
                    if cutoff is not None and cutoff < (math.inf if timeout is None else timeout):
                        timeout = cutoff
                job = here.job
                if job is not None and (timeout is None or job.cancels_calls):
                    # A future can be interrupted, but is slower than a plain call
                    future = call.future(request, timeout=timeout, metadata=metadata)
                    return wait(future.cancel, future.result)
                return wait(None, call, request, timeout, metadata)
            except grpc.RpcError as error:
                raise call_failed(error) from error
            except ValueError as error:  # how grpcio reports a closed channel
                raise AttemptFailed(Code.UNAVAILABLE, CLOSED_BEFORE_SEND) from error
            finally:
                if patience is not None and patience[1] is not None:
                    self._blocking_reads.record(started, monotonic(), patience[0], patience[1])

        return send

    def stream(
        self,
        rpc: Rpc[Any, Any],
        metadata: Metadata,
        timeout_seconds: float | None = None,
        *,
        only: Any = None,
    ) -> GrpcioStream:
        with suppress(ValueError):  # the stream reports a closed channel itself
            self._check_connected()
        # Instrumentation turns the result of a ``unary_stream`` into a plain generator, which
        # cannot be canceled. A ``stream_stream`` with one request is identical on the wire.
        call: Any = self.channel.stream_stream(
            rpc.path,
            request_serializer=rpc.request.SerializeToString,
            response_deserializer=rpc.reply.FromString,
        )
        return GrpcioStream(call, metadata, timeout_seconds, only)


def _can_start_thread() -> bool:
    """Return whether a future is safe. If grpcio cannot start its thread, the channel hangs."""
    trial = ClientThread(lambda: None, "trial")
    try:
        trial.start()
    except RuntimeError:
        return False
    trial.join()
    return True


def _wait_or_detach(future: Any, seconds: float) -> Any:
    """Return the response of a unary call, or an InFlight if it takes longer."""
    try:
        return wait(future.cancel, _response, future, seconds)
    except grpc.FutureTimeoutError:
        in_flight = InFlight(future.cancel)
        future.add_done_callback(lambda done: in_flight.end(partial(_response, done)))
        return in_flight
    except BaseException:
        future.cancel()  # after Ctrl-C
        raise


def _response(future: Any, seconds: float | None = None) -> Any:
    try:
        return future.result(seconds)
    except grpc.RpcError as error:
        raise call_failed(error) from error
    except grpc.FutureCancelledError:
        raise AttemptFailed(Code.CANCELLED, AttemptCancelled.text) from None


class GrpcioStream:
    """A grpcio stream. A grpcio thread takes its requests from a queue."""

    def __init__(
        self, call: Any, metadata: Metadata, timeout_seconds: float | None, only: Any
    ) -> None:
        self._requests: SimpleQueue[Any] = SimpleQueue()
        self._is_cancelled = False
        if only is not None:
            self.send(only)
            self.send(None)
        try:
            self._call = call(self._iter_requests(), timeout=timeout_seconds, metadata=metadata)
        except ValueError as error:  # how grpcio reports a closed channel
            raise AttemptFailed(Code.UNAVAILABLE, CLOSED_BEFORE_SEND) from error

    def _iter_requests(self) -> Iterator[Any]:
        while (message := self._requests.get()) is not None:
            yield message

    def send(self, message: Any) -> None:
        self._requests.put(message)

    def cancel(self) -> None:
        self._is_cancelled = True
        self.send(None)  # or grpcio's thread would block on the queue forever (grpc issue 21995)
        self._call.cancel()

    def __iter__(self) -> GrpcioStream:
        return self

    def __next__(self) -> Any:
        try:
            return wait(self.cancel, next, self._call)
        except grpc.RpcError as error:
            if self._is_cancelled:  # grpcio would wait for details that never arrive
                raise AttemptFailed(Code.CANCELLED, CLOSED_UNDER_STREAM) from None
            raise call_failed(error) from error
        except ValueError as error:  # how grpcio reports a closed channel
            raise AttemptFailed(Code.UNAVAILABLE, CLOSED_UNDER_STREAM) from error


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
