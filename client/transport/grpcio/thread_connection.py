"""The calls and streams of the blocking client on a grpcio channel.

grpcio blocks in Python code that holds locks, where no signal handler may run. Its futures need a
new thread each time. A caller that may have to stop waiting therefore lets a worker make the
blocking call. That call cannot be canceled, and ends at its deadline or with the connection.
"""

import math
import warnings
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue
from typing import Any, Final, NamedTuple

import grpc

from ....protos.errors import Code
from ....protos.rpc import Rpc
from ...channel.subchannel import Subchannel
from ...process.clock import monotonic
from ...process.interrupts import Handover, current_shield, wait
from ...process.jobs import here
from ...process.shared_work import Latch
from ...process.threads import ClientThread
from ...runtime.flow import (
    CLOSED_BEFORE_SEND,
    CLOSED_UNDER_STREAM,
    AttemptCancelled,
    AttemptFailed,
    Metadata,
)
from ...runtime.in_flight import AT_ONCE, InFlight
from ...runtime.waiting import await_latch
from ...runtime.workers import Workers
from .channels import (
    call_failed,
    multi_callable,
    not_connected,
)

_READY: Final = grpc.ChannelConnectivity.READY.value[0]


class GrpcioConnection:
    """A grpcio channel that serves a single connection; see :class:`.Connection`."""

    is_settled = True
    """Always true, because grpcio queues streams until the channel is connected."""

    def __init__(self, channel: grpc.Channel, subchannel: Subchannel, workers: Workers) -> None:
        self.channel: Final = channel
        self._subchannel = subchannel
        self._workers = workers
        # grpcio's only public way to read the state is a callback on another thread
        core: Any = channel
        while hasattr(core, "_channel"):  # an instrumented channel wraps the real one
            core = core._channel
        self._read_state: Callable[[bool], int] | None = getattr(
            core, "check_connectivity_state", None
        )
        if self._read_state is None and type(core).__module__.startswith("grpc."):
            text = (
                "this version of grpcio hides a channel's state, so a call may use a new connection"
                " before its cluster ID is checked; use transport='http2', or an earlier grpcio"
            )
            warnings.warn(text, RuntimeWarning, stacklevel=1)

    def _check_connected(self) -> None:
        """Raise if the verified connection has ended, which the watcher may not have reported."""
        read_state = self._read_state
        if (
            self._subchannel.info.identity is not None
            and read_state
            and read_state(False) != _READY
        ):
            raise not_connected()

    def unary(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        call: Any = multi_callable(self.channel, rpc)

        def send(
            request: Any,
            timeout: float | None,
            metadata: Metadata | None,
            overdue_after: float | None = None,
        ) -> Any:
            if overdue_after == AT_ONCE and _can_start_thread():
                # A hedge or a raced retry is rare and often loses, so it is worth a future
                return _in_flight(self._invoke(call.future, request, timeout, metadata))
            invoke = partial(self._invoke, call, request, timeout, metadata)
            if overdue_after is None and here.job is None and current_shield() is None:
                return invoke()
            if overdue_after is None and timeout is None and _can_start_thread():
                # Without a cancellation, an interrupted write could be applied at any time
                write = _in_flight(self._invoke(call.future, request, None, metadata))
                write.when_ended((ended := Latch()).set)
                return _Pending(write, ended).result(math.inf)
            until = math.inf if overdue_after is None else monotonic() + overdue_after
            return _on_worker(self._workers, invoke).result(until)

        return send

    def _invoke(
        self, call: Any, request: Any, timeout: float | None, metadata: Metadata | None
    ) -> Any:
        try:
            self._check_connected()
            return call(request, timeout, metadata)
        except grpc.RpcError as error:
            raise call_failed(error) from error
        except ValueError as error:  # how grpcio reports a closed channel
            raise AttemptFailed(Code.UNAVAILABLE, CLOSED_BEFORE_SEND) from error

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
        return GrpcioStream(call, metadata, timeout_seconds, only, self._workers)


class _Pending(NamedTuple):
    """A request that another thread completes."""

    request: InFlight
    ended: Latch

    def result(self, until: float) -> Any:
        """Return the response, or the InFlight if there is none by that time."""
        try:
            if not (self.ended.is_set or await_latch(self.ended, until - monotonic())):
                return self.request
        except Handover as handover:
            handover.resume = partial(self.result, until)
            raise
        except BaseException:
            self.request.cancel()
            raise
        if isinstance(self.request.outcome, Exception):
            raise self.request.outcome
        return self.request.outcome


def _on_worker(workers: Workers, function: Callable[[], Any]) -> _Pending:
    """Call a blocking function on a worker, or uninterruptibly on this thread if there is none."""
    request, ended = InFlight(lambda: None), Latch()
    # Instrumentation finds the current span in the context
    work = partial(copy_context().run, partial(request.end, function))
    try:
        workers.start(work, ended.set)
    except RuntimeError:
        work()
        ended.set()
    return _Pending(request, ended)


def _can_start_thread() -> bool:
    """Return whether a future is safe. If grpcio cannot start its thread, the channel hangs."""
    trial = ClientThread(lambda: None, "trial")
    try:
        trial.start()
    except RuntimeError:
        return False
    trial.join()
    return True


def _in_flight(future: Any) -> InFlight:
    in_flight = InFlight(future.cancel)
    future.add_done_callback(lambda done: in_flight.end(partial(_response, done)))
    return in_flight


def _response(future: Any) -> Any:
    try:
        return future.result()
    except grpc.RpcError as error:
        raise call_failed(error) from error
    except grpc.FutureCancelledError:
        raise AttemptFailed(Code.CANCELLED, AttemptCancelled.text) from None


class GrpcioStream:
    """A grpcio stream. A grpcio thread takes its requests from a queue."""

    missing_bytes = 0

    def __init__(
        self,
        call: Any,
        metadata: Metadata,
        timeout_seconds: float | None,
        only: Any,
        workers: Workers,
    ) -> None:
        self._workers = workers
        self._reading: _Pending | None = None
        """The read that the main thread has started. It outlasts a handover."""
        self._requests: SimpleQueue[Any] = SimpleQueue()
        self._is_cancelled = False
        if only is not None:
            self.send(only)
            self.send(None)
        requests = iter(self._requests.get, None)
        try:
            self._call = call(requests, timeout=timeout_seconds, metadata=metadata)
        except ValueError as error:  # how grpcio reports a closed channel
            raise AttemptFailed(Code.UNAVAILABLE, CLOSED_BEFORE_SEND) from error

    def send(self, message: Any) -> None:
        self._requests.put(message)

    def cancel(self) -> None:
        self._is_cancelled = True
        self.send(None)  # or grpcio's thread would block on the queue forever (grpc issue 21995)
        self._call.cancel()

    def __iter__(self) -> GrpcioStream:
        return self

    def __next__(self) -> Any:
        if self._reading is None:
            if current_shield() is None:
                return wait(self.cancel, self._read)
            self._reading = _on_worker(self._workers, self._read)
        message = self._reading.result(math.inf)
        self._reading = None
        return message

    def _read(self) -> Any:
        try:
            return next(self._call)
        except grpc.RpcError as error:
            if self._is_cancelled:  # grpcio would wait for details that never arrive
                raise AttemptFailed(Code.CANCELLED, CLOSED_UNDER_STREAM) from None
            raise call_failed(error) from error
        except ValueError as error:  # how grpcio reports a closed channel
            raise AttemptFailed(Code.UNAVAILABLE, CLOSED_UNDER_STREAM) from error
