"""The built-in HTTP/2 transport of the blocking client."""

import math
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, Final, Self

from ....http2.client import GoAway
from ....http2.delivery import Delivery
from ....protos.errors import Code
from ....protos.rpc import Rpc
from ...channel.endpoint_set import EndpointSet
from ...channel.endpoint_view import ConnectivityState
from ...channel.failure_reason import cause
from ...channel.subchannel import Subchannel, SubchannelChanged
from ...process.clock import monotonic, request_clock
from ...process.green_threads import check_threads
from ...process.interrupts import Handover
from ...process.threads import check_daemon_threads
from ...runtime.flow import (
    CLOSED_BEFORE_SEND,
    CLOSED_UNDER_STREAM,
    AttemptCancelled,
    AttemptFailed,
    Metadata,
)
from ...runtime.in_flight import InFlight
from ...runtime.waiting import Event
from .calls import StreamCall, UnaryCall, parsed
from .session import Http2Session
from .setup import ConnectionSetup
from .shared_socket import SharedSocket, lost, release
from .subchannels import Http2Subchannels, SubchannelReport
from .thread_dialer import addresses_of, connect


class Http2Transport(Http2Subchannels):
    """Opens and closes one client's connections. Each has a thread that reads when no caller does.

    Args:
        endpoint_set: The client's endpoints.
        in_background: Runs a function on a thread. Raises RuntimeError if none can be started.
        look_up: Calls a function that may block indefinitely. Closing does not wait for it.
    """

    def __init__(
        self,
        endpoint_set: EndpointSet[ConnectionSetup],
        in_background: Callable[[Callable[[], None]], None],
        look_up: Callable[..., Any],
    ) -> None:
        super().__init__(endpoint_set)
        self._in_background = in_background
        self._look_up = look_up

    def begin(self) -> None:
        """Raise InvalidArgument if threads were monkey patched too late, or cannot be started."""
        check_threads()
        check_daemon_threads()

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a subchannel; see :meth:`.Runtime.open`."""
        setup, report = self.prepare(subchannel, changed)
        connection = Http2Connection(setup, self._look_up, report, self._in_background)
        subchannel.attach(connection)
        try:
            self._in_background(connection.run)
        except BaseException:  # no thread could be started; the subchannel can be reopened
            subchannel.detach()
            raise
        self._open.add(connection)

    def close(self, subchannel: Subchannel) -> None:
        """Close a subchannel's connection. Its thread exits shortly afterward."""
        connection = subchannel.detach()
        if connection is not None:
            connection.close()

    def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close these subchannels. The caller waits for the threads."""
        for subchannel in subchannels:
            self.close(subchannel)

    def at_exit(self) -> None:
        """Stop the threads but keep the connections, which other exit handlers may need."""
        for connection in list(self._open):
            connection.unwatch()


class Http2Connection:
    """One connection to an endpoint; see :class:`.Connection`."""

    def __init__(
        self,
        setup: ConnectionSetup,
        look_up: Callable[..., Any],
        report: SubchannelReport,
        in_background: Callable[[Callable[[], None]], None],
    ) -> None:
        self._in_background = in_background
        self._setup: Final = setup
        self._look_up = look_up
        self._report = report
        self._clock = request_clock()
        self._socket: SharedSocket | None = None
        self._failed: str | None = None
        """Why connecting failed or was abandoned."""
        self._settled = Event()
        """Set when connecting has succeeded or failed."""
        self._is_reported = False
        """Whether READY has been reported."""
        self._early: Callable[[], None] | None = None
        """A report that is deferred until READY has been reported."""

    def run(self) -> None:
        """Connect once, report the result, and read while no caller does. Runs on a thread."""
        try:
            shared = self._socket = self._connect()
        except Exception as error:  # includes transient lack of memory or file descriptors
            self._settle(cause(error))
            self._report(ConnectivityState.FAILING, cause(error))
            return
        try:
            self._serve(shared)
        except Exception as error:
            self._on_lost(lost(error))
            shared.close(error)

    def _connect(self) -> SharedSocket:
        addresses = self._look_up(addresses_of, self._setup)
        attempt = connect(addresses, self._new_session, lambda: self._failed is None)
        try:
            return SharedSocket(attempt.socket, attempt.session, self._on_lost, self._on_goaway)
        except BaseException:
            attempt.socket.close()
            raise

    def _new_session(self) -> Http2Session:
        session = Http2Session(self._setup, self._clock, self._on_goaway_frame)
        session.send_early(partial(_Unary, session.http2))
        return session

    def _serve(self, shared: SharedSocket) -> None:
        """Report READY, then read while no caller does."""
        if self._failed is not None:  # closed while connecting
            shared.close()
        else:
            self._settle(None)
            self._report.connected(shared.session, partial(_await_early_call, shared))
            with shared.lock:
                self._is_reported, early = True, self._early
            if early is not None:
                early()
        shared.watch()

    def _settle(self, failed: str | None) -> None:
        self._failed = self._failed or failed
        self._settled.set()

    def _on_goaway_frame(self, goaway: GoAway) -> None:
        """Ignore a GOAWAY during frame processing. SharedSocket reports it afterward."""

    def _report_after_ready(self, shared: SharedSocket, report: Callable[[], None]) -> None:
        """Report a connection loss or GOAWAY, but never before READY."""
        with shared.lock:
            if not self._is_reported:
                self._early = report
                return
        report()

    def _on_lost(self, text: str) -> None:
        assert self._socket is not None
        self._report_after_ready(
            self._socket, partial(self._report, ConnectivityState.CLOSED, text)
        )

    def _on_goaway(self, goaway: GoAway) -> None:
        assert self._socket is not None
        self._report_after_ready(self._socket, self._report.of_goaway(goaway, self._socket.http2))

    def close(self) -> None:
        """Close the connection and fail its calls."""
        self._settle(CLOSED_BEFORE_SEND)
        if self._socket is not None:
            self._socket.close()

    def discard(self) -> None:
        """Close the sockets without sending anything or failing calls."""
        if self._socket is not None:
            self._socket.discard()

    def unwatch(self) -> None:
        """Stop the background thread. Callers can keep using the connection."""
        if self._socket is not None:
            self._socket.unwatch()
        else:
            self._settle(CLOSED_BEFORE_SEND)

    @property
    def is_settled(self) -> bool:
        """Whether connecting has succeeded or failed."""
        return self._socket is not None or self._failed is not None

    def _connected(self, timeout_seconds: float | None) -> SharedSocket:
        """Wait for the connection. Raises AttemptFailed on failure or timeout."""
        self._settled.wait(math.inf if timeout_seconds is None else timeout_seconds)
        if self._socket is None:
            text = self._failed or "timed out waiting for the connection"
            raise AttemptFailed(Code.UNAVAILABLE, text, Delivery.NOT_SENT)
        return self._socket

    # Calls

    def unary(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        heads, parse = self._setup.heads(rpc), rpc.reply.FromString
        max_bytes, clock = self._setup.max_receive_bytes, self._clock

        def send(
            request: Any,
            timeout: float | None,
            metadata: Metadata | None,
            overdue_after: float | None = None,
        ) -> Any:
            deadline = math.inf if timeout is None else clock() + timeout
            shared = self._socket
            if shared is None:
                try:
                    shared = self._connected(timeout)
                except Handover as handover:
                    handover.resume = partial(
                        send, request, _left(deadline), metadata, overdue_after
                    )
                    raise
                timeout = _left(deadline)
            block = heads.block(timeout, metadata)
            call = _Unary(shared.http2, block, max_bytes, request.SerializeToString())
            shared.start(call)
            until = math.inf if overdue_after is None else clock() + overdue_after
            return receive(shared, call, until, deadline)

        def receive(shared: SharedSocket, call: _Unary, until: float, deadline: float) -> Any:
            try:
                if until < deadline and not shared.await_settled(call, until):
                    with suppress(RuntimeError, MemoryError):  # without a thread, keep waiting
                        return self._detach(shared, call, deadline, parse)
                if not call.ended and not shared.await_settled(call, deadline):
                    shared.send(call.expire)
            except Handover as handover:
                handover.resume = partial(receive, shared, call, until, deadline)
                raise
            except BaseException:
                shared.send(partial(shared.http2.cancel, call))
                raise
            if call.failed is not None:
                raise call.failed
            return parsed(parse, call.message)

        return send

    def _detach(
        self, shared: SharedSocket, call: _Unary, deadline: float, parse: Callable[[Any], Any]
    ) -> InFlight:
        """Leave the wait for a call to another thread."""
        response = partial(_await_response, shared, call, deadline, parse)
        abort = partial(call.abort, AttemptFailed(Code.CANCELLED, AttemptCancelled.text))
        in_flight = InFlight(partial(shared.end, call, abort), call.advanced_at)
        self._in_background(partial(in_flight.end, response))
        return in_flight

    def stream(
        self,
        rpc: Rpc[Any, Any],
        metadata: Metadata,
        timeout_seconds: float | None = None,
        *,
        only: Any = None,
    ) -> Http2Stream:
        if self._socket is None:
            raise AttemptFailed(
                Code.UNAVAILABLE, self._failed or CLOSED_BEFORE_SEND, Delivery.NOT_SENT
            )
        block = self._setup.heads(rpc).block(timeout_seconds, metadata)
        call = _Stream(self._socket.http2, block, self._setup.max_bytes(rpc))
        if timeout_seconds is not None:
            call.deadline = monotonic() + timeout_seconds
        if only is not None:
            call.send(only.SerializeToString())
            call.end_requests()
        return Http2Stream(self._socket, call, rpc)


def _left(deadline: float) -> float | None:
    return None if deadline == math.inf else max(deadline - monotonic(), 0.0)


def _await_response(
    shared: SharedSocket, call: _Unary, deadline: float, parse: Callable[[Any], Any]
) -> Any:
    if not shared.await_settled(call, deadline):
        shared.send(call.expire)
    return call.response(parse)


def _await_early_call(shared: SharedSocket, seconds: float, parse: Callable[[Any], Any]) -> Any:
    return _await_response(shared, shared.session.early_call, monotonic() + seconds, parse)


class _Unary(UnaryCall):
    """A unary call that a thread waits for."""

    wake: Any = None

    @property
    def is_settled(self) -> bool:
        return self.ended

    def on_end(self) -> None:
        if self.wake is not None:
            release(self.wake)


class _Stream(StreamCall):
    """A stream that one thread reads."""

    wake: Any = None

    @property
    def is_settled(self) -> bool:
        return self.ended or bool(self._messages)

    def on_readable(self) -> None:
        if self.wake is not None:
            release(self.wake)

    on_end = on_readable


class Http2Stream:
    """An open stream; see :class:`.MessageStream`."""

    def __init__(self, shared: SharedSocket, call: _Stream, rpc: Rpc[Any, Any]) -> None:
        self._shared = shared
        self._call = call
        self._parse = rpc.reply.FromString
        shared.start(call)

    @property
    def missing_bytes(self) -> int:
        return self._call.missing_bytes

    def send(self, message: Any) -> None:
        self._shared.send(partial(self._call.send, message.SerializeToString()))

    def cancel(self) -> None:
        failed = AttemptFailed(Code.CANCELLED, CLOSED_UNDER_STREAM)
        self._shared.end(self._call, partial(self._call.abort, failed))

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        call = self._call
        while True:
            message, has_ended = self._take()
            if message is not None:
                return parsed(self._parse, message)
            if has_ended:
                if call.failed is None:
                    raise StopIteration
                raise call.failed
            if not self._shared.await_settled(call, call.deadline):
                self._shared.send(call.expire)

    def _take(self) -> tuple[bytes | None, bool]:
        """Return the next message, if any, and whether the call has ended, as one atomic read."""
        found: tuple[bytes | None, bool] = None, False

        def take() -> None:
            nonlocal found
            found = self._call.take(), self._call.ended

        self._shared.send(take)
        return found
