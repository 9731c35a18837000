"""One stream on one subchannel, from the balancer's pick to the report of its outcome."""

from collections.abc import Callable, Sequence
from typing import Any, Final

from ...balancers.api import DoneInfo, Failure, ResponseHeader
from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..auth.token import Token, reject_if_known
from ..channel.subchannel import State, StreamRegistration, Subchannel
from ..error_handler.request_kinds import STREAM
from ..errors import EtcdError
from ..interceptors.caller import Caller
from ..metadata import override
from ..process.clock import monotonic
from ..runtime import events
from ..runtime.flow import CLOSED_BEFORE_SEND, CLOSED_UNDER_STREAM, AttemptFailed, Metadata
from .stream import CancelStream, StreamView

UNANSWERED: Final = AttemptFailed(Code.DEADLINE_EXCEEDED, "no response arrived in time")


class StreamAttempt:
    """One attempt to open a stream and serve it."""

    stream: Any = None
    """The transport's :class:`.MessageStream`, or None until it is opened."""
    number = 0
    """The pump's number for the stream. The main stream has 0."""
    avoided: Sequence[str] = ()
    """The endpoints that its pick should pass over."""

    def __init__(
        self, caller: Caller, rpc: Rpc[Any, Any], clock: Callable[[], float] = monotonic
    ) -> None:
        self.dropped: CancelStream | None = None
        """The action with which the machine canceled it. The machine then gets no more events."""
        self.moved = False
        """Whether it was canceled because its subchannel is being drained."""
        self.endpoint = ""
        self.token: Token | None = None
        """The token that it is opened with, or None if the client has no credentials."""
        self._caller = caller
        self._rpc = rpc
        self._clock = clock
        self._subchannel: Subchannel | None = None
        self._registration: StreamRegistration | None = None
        self._started = clock()
        self._owes_report = False
        """Whether the outcome of the pick still has to be reported to the balancer."""

    @property
    def cancelled_here(self) -> bool:
        """Whether the client canceled it."""
        return self.moved or self.dropped is not None

    @property
    def is_served(self) -> bool:
        """Whether it is open, and has had a response."""
        return self.stream is not None and not self._owes_report

    def view(self) -> StreamView:
        """Describe the stream's surroundings."""
        channel, subchannel = self._caller.channel, self._subchannel
        if subchannel is None or self.stream is None:
            return StreamView()
        checked = subchannel
        if subchannel.state is State.DRAINING:  # after a proxy's GOAWAY, its successor is checked
            checked = channel.pool.current.get(subchannel.url, subchannel)
        return StreamView(
            check_seconds=channel.heartbeat_seconds,
            revision=channel.history.revision,
            slow_seconds=channel.signal.limit(0.0),
            stall_seconds=channel.budget.stall_seconds,
            missing_bytes=self.stream.missing_bytes,
            seconds_since_pass=self._clock() - checked.liveness.passed_at,
            member_id=subchannel.member_id,
            has_proxy=subchannel.has_proxy,
            profile=subchannel.info.profile,
            has_certificate=channel.checks.has_certificate(subchannel),
        )

    def doubt(self, seconds_left: float) -> None:
        """Tell the channel that the stream owes a response. Call this without any lock."""
        if self._subchannel is not None:
            self._caller.channel.doubt(self._subchannel, seconds_left)

    def cancel(self) -> None:
        """Cancel the stream, if there is one yet."""
        if self.stream is not None:
            self.stream.cancel()

    def move(self) -> None:
        """Cancel the stream, so that the machine opens another one elsewhere."""
        self.moved = True
        self.cancel()

    def drop(self, how: CancelStream) -> None:
        """Cancel the stream at the machine's request."""
        self.dropped = how
        if how.token_refused and self.token is not None:
            self._caller.reject(self.token, self.endpoint)
        self.cancel()

    def expire(self) -> None:
        """Cancel the stream, because a response has not arrived in time."""
        self.drop(CancelStream(unanswered=True))

    def cancel_if_client_closed(self) -> None:
        """Handle a drain for a stream that cannot move: cancel it only if the client is closed."""
        if self._caller.channel.closed:
            self.move()

    def metadata(self, own: Metadata = ()) -> Metadata:
        """Return the metadata to open the stream with, after the ``on_stream`` hooks have run."""
        if self.token is not None:
            assert self._subchannel is not None
            reject_if_known(self._subchannel, self.token)
            own = override(own, self.token.metadata)
        return self._caller.stream_metadata(self._rpc, self.endpoint, own)

    @property
    def closed_failure(self) -> AttemptFailed:
        """The failure of a stream whose connection or client was closed."""
        text = CLOSED_BEFORE_SEND if self.stream is None else CLOSED_UNDER_STREAM
        return AttemptFailed(Code.UNAVAILABLE, text)

    def attach(
        self,
        subchannel: Subchannel,
        on_drain: Callable[[], None],
        *,
        picked: bool = True,
        can_move: bool = False,
    ) -> None:
        """Register the stream on a subchannel. Raises ClientClosed.

        ``on_drain`` is called when streams must leave the subchannel. With ``picked``, the balancer
        chose the subchannel and is told the outcome. ``can_move`` marks a stream with a single
        request as one that can resume elsewhere.
        """
        self._subchannel, self._owes_report = subchannel, picked
        self.endpoint = subchannel.url
        self._started = self._clock()
        self._registration = self._caller.channel.pool.register(
            subchannel, on_drain, can_move=can_move or self._rpc.client_streaming
        )
        self._caller.observer.stream_opened(self, self._rpc.name)

    def answered(self, response: Any = None) -> None:
        """Note a response's revision, and report a successful pick at the first response."""
        subchannel, channel = self._subchannel, self._caller.channel
        if subchannel is None:
            return
        header = None
        if response is not None and channel.reads_headers:
            header = response.header
            channel.pool.accepts(subchannel, header.cluster_id)  # or else the stream moves
            if header.revision > channel.history.revision:
                channel.history.observe_revision(header)
        if self._owes_report:
            self._report(subchannel, None, header)

    def finish(self, failed: AttemptFailed | None) -> EtcdError | None:
        """End the registration, and return the error for the stream's users.

        It returns None if the server ended the stream normally. A stream that the client canceled
        before its first response says nothing about the member.
        """
        subchannel, registration = self._subchannel, self._registration
        if registration is not None:
            registration.leave()
            self._caller.observer.stream_ended(self)
        if self.dropped is not None:
            failed = UNANSWERED if self.dropped.unanswered else None
        if subchannel is None:
            return None
        failure: Failure | None = None
        error: EtcdError | None = None
        if failed is not None:
            failure, error = self._caller.classify_stream_end(
                self._rpc, subchannel, failed, self._started, self.token
            )
        if self._owes_report:
            self._report(subchannel, failure or Failure.CANCELLED)
        if (reason := self._reason(subchannel, failed)) is not None:
            events.stream_moved(self._rpc.path, self.endpoint, reason)
            self._caller.observer.stream_moved(self._rpc.name, self.endpoint)
        return error

    def _reason(self, subchannel: Subchannel, failed: AttemptFailed | None) -> str | None:
        """Return the reason to log for the stream's end, or None if it was no longer needed."""
        if failed is not None:
            return failed.text
        if self.dropped is not None:
            return "token refused" if self.dropped.token_refused else None
        if not self.moved:
            return "ended by the server"
        is_removed = not self._caller.channel.has_endpoint(subchannel.url)
        return "no longer an endpoint" if is_removed else "moved by the balancer"

    def _report(
        self, subchannel: Subchannel, failure: Failure | None, header: ResponseHeader | None = None
    ) -> None:
        self._owes_report = False
        now = self._clock()
        try:
            self._caller.channel.done(
                subchannel, DoneInfo(STREAM, failure, now - self._started, header), now
            )
        except Exception as error:  # from a custom balancer, which must not end a shared stream
            events.background_error("balancer_failed", error)
