"""The base of the drivers that connect a stream's state machine to the network.

stream.py has the machine's side. The drivers are drivers/pump.py in aio and sync.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Literal, TypeAlias

from ...protos.errors import Code
from ...protos.etcdserverpb import RangeRequest, ResponseHeader, StatusRequest
from ...protos.rpc import Rpc
from ...protos.rpcs import KV_RANGE, MAINTENANCE_STATUS
from ..channel.checks import diagnose_stream
from ..channel.subchannel import Runtime, Subchannel
from ..errors import ConfigError, EtcdError, NotSent, PermissionDenied
from ..interceptors.caller import Caller
from ..process.clock import clock_that_counts_sleep
from ..runtime import events
from ..runtime.flow import REQUIRE_LEADER, AttemptFailed, CallBlocking, Flow, Metadata
from .attempt import StreamAttempt
from .stream import (
    Actions,
    CancelStream,
    CheckPermission,
    Doubt,
    Notify,
    OnExtraStream,
    OpenStream,
    PromoteStream,
    RangeSummary,
    ReadMemberId,
    ReadRevision,
    ReadVersion,
    RefreshRevision,
    SendMessage,
    SetTimer,
    StreamMachine,
    Summaries,
    SummarizeRange,
)

Part: TypeAlias = Literal["interceptor", "balancer"]


class Pump[Q, R]:
    """Passes events to a machine and executes its actions. Subclasses serialize the events."""

    def __init__(
        self,
        runtime: Runtime,
        caller: Caller,
        rpc: Rpc[Any, Any],
        machine: StreamMachine[Q, R],
        metadata: Metadata = REQUIRE_LEADER,
        clock: Callable[[], float] = clock_that_counts_sleep,
    ) -> None:
        self.caller = caller
        self._runtime = runtime
        self._rpc = rpc
        self.machine = machine
        self._metadata = metadata
        self._clock = clock
        self._callbacks: dict[object, Callable[[], None]] = {}
        self._attempts: dict[int, StreamAttempt] = {}
        """The streams that are open or opening, by number. The main stream has number 0."""
        self._last_endpoint = ""
        """The latest endpoint of the main stream."""

    # For the users of the machine

    def update(self, event: Callable[[float], Actions[Q]]) -> None:
        """Call a machine method with the time, execute its actions, and notify subscribers."""
        raise NotImplementedError

    def ask[X](self, question: Callable[[float], tuple[X, Actions[Q]]]) -> X:
        """Call a machine method that returns a result and notifies no subscriber.

        The caller must hold the pump's :meth:`condition`.
        """
        answer, actions = question(self._clock())
        if actions:
            self._perform(actions)
        return answer

    def subscribe(self, subject: object, callback: Callable[[], None]) -> None:
        """Call back, without locks, whenever the state of this watch or lease changes."""
        self._callbacks[subject] = callback

    def unsubscribe(self, subject: object) -> None:
        """End the subscription, if there is one."""
        self._callbacks.pop(subject, None)

    def close(self, error: Exception) -> None:
        """End the machine and its stream."""
        self.update(lambda now: self.machine.close(error))

    # For the subclass

    def _perform(self, actions: Actions[Q]) -> list[Callable[[], None]]:
        """Execute a machine's actions, and return the callbacks to call afterward."""
        callbacks: list[Callable[[], None]] = []
        for action in actions:
            match action:
                case SendMessage(message):
                    self._send(message)
                case Notify(subject):
                    if callback := self._callbacks.get(subject):
                        callbacks.append(callback)
                case SetTimer(moment):
                    self._wake_at(moment)
                case OpenStream():
                    self._start(0, action)
                case CancelStream():
                    self._cancel(action)
                case OnExtraStream(number, SendMessage(message)):
                    self._send(message, number)
                case OnExtraStream(number, OpenStream() as opening):
                    self._start(number, opening)
                case OnExtraStream(number, CancelStream() as how):
                    self._cancel(how, number)
                case PromoteStream(number):
                    if silent := self._attempts.get(0):  # it may have ended during the race
                        callbacks.append(silent.report_overdue)
                    self._cancel(CancelStream(unanswered=True))
                    main = self._attempts[0] = self._attempts.pop(number)
                    main.number, self._last_endpoint = 0, main.endpoint
                    callbacks.append(main.warn_if_grpc_proxy)
                case Doubt() if silent := self._attempts.get(0):
                    callbacks.append(silent.report_overdue)
                case RefreshRevision(key):
                    callbacks += self._spawn(read_revision(self.caller, key), lambda *_: (), None)
                case ReadMemberId(seconds):
                    main = self._attempts[0]
                    report = partial(self._on_member_id, main)
                    callbacks.append(partial(main.read_member_id, seconds, report))
                case ReadRevision(key, range_end):
                    flow = read_revision(self.caller, key, range_end)
                    callbacks += self._spawn(flow, self.machine.revision_read, None)
                case SummarizeRange():
                    reads = summarize_range(self.caller, action)
                    callbacks += self._spawn(reads, self.machine.range_summarized, Summaries())
                case ReadVersion(stream):
                    version_read = partial(self.machine.version_read, stream)
                    endpoint = self._last_endpoint
                    callbacks += self._spawn(
                        read_version(self.caller, endpoint), version_read, None
                    )
                case CheckPermission(subject, key, range_end):
                    callbacks += self._spawn(
                        check_permission(self.caller, key, range_end),
                        partial(self.machine.permission_checked, subject),
                        NotSent("no thread is available", code=Code.UNAVAILABLE, rpc=KV_RANGE.path),
                    )
        return callbacks

    def _spawn[X](
        self, flow: Flow[X], event: Callable[[X, float], Actions[Q]], failure: X
    ) -> list[Callable[[], None]]:
        """Run a flow in the background, and pass its result to the machine.

        If no thread can be started, return a callback that passes ``failure`` instead.
        """

        def report(result: X) -> None:
            self.update(partial(event, result))

        try:
            self._runtime.spawn(flow, report)
        except RuntimeError, MemoryError:
            return [partial(report, failure)]
        return []

    def _on_member_id(self, attempt: StreamAttempt, member_id: int) -> None:
        """Pass the result of ReadMemberId to the machine, unless its stream has been replaced."""

        def event(now: float) -> Actions[Q]:
            is_current = self._attempts.get(0) is attempt
            return self.machine.member_id_read(member_id, now) if is_current else ()

        self.update(event)

    def _on_timer(self) -> None:
        """Tell the machine that its timer fired."""
        try:
            self.update(self._timer_fired)
        except Exception as bug:  # fail the stream's users instead of letting them hang
            self.close(bug)
            raise

    def _timer_fired(self, now: float) -> Actions[Q]:
        if main := self._attempts.get(0):
            self.machine.view = main.view()
        return self.machine.on_timer(now)

    def _opened(self, attempt: StreamAttempt, now: float) -> Actions[Q]:
        """Tell the machine that a stream is writable."""
        if attempt.number:
            return self.machine.extra_opened(attempt.number, now)
        self.machine.view = attempt.view()
        return self.machine.opened(now)

    def _received(self, attempt: StreamAttempt, message: R, now: float) -> Actions[Q]:
        """Pass a stream's message to the machine."""
        if attempt.number:
            return self.machine.extra_received(attempt.number, message, now)
        return self.machine.received(message, now)

    def _on_stream_end(
        self, attempt: StreamAttempt, error: Exception | None, now: float
    ) -> Actions[Q]:
        """Tell the machine that a stream has ended."""
        self._attempts.pop(attempt.number, None)
        if attempt.number:
            return [Doubt(), *self.machine.on_extra_stream_end(attempt.number, error, now)]
        return self.machine.on_stream_end(error, now)

    def _place(self, attempt: StreamAttempt, overdue: Sequence[StreamAttempt]) -> Flow[Subchannel]:
        """Pick a stream's endpoint. The main stream avoids the one that it had to leave."""
        # A first rival on another connection is trial enough. The balancer hears of its end.
        if len(overdue) > 1 or (overdue and not overdue[0].has_alternative()):
            for each in overdue:
                each.report_overdue()
        # The machine retries by itself, and needs the rejection to explain a lost lease
        login = self.caller.stream_token(self._rpc, awaits_rotation=False)
        attempt.token = yield from self._guarded("interceptor", login)
        avoided = [each.endpoint for each in overdue] if attempt.number else [self._last_endpoint]
        subchannel = yield from self._guarded(
            "balancer", self.caller.pick_for_stream(self._rpc, tried=[*filter(None, avoided)])
        )
        if attempt.token is not None and attempt.token.metadata:
            if not overdue:  # a rival adds no request, unless it wins
                self.caller.channel.checks.warn_if_grpc_proxy(subchannel, attempt.token)
            self.machine.diagnose = partial(diagnose_stream, subchannel, self._rpc)
        return subchannel

    def _guarded[X](self, part: Part, flow: Flow[X]) -> Flow[X]:
        """Run a flow, and turn a bug in the application's code into a failure to open."""
        try:
            return (yield from flow)
        except Exception as error:
            if events.is_expected(error):
                raise
            raise _failed(part, error, self._rpc) from error

    def _metadata_for(self, attempt: StreamAttempt) -> Metadata:
        """Return the metadata of the next stream, after the ``on_stream`` hooks have run."""
        try:
            return attempt.metadata(self._metadata)
        except AttemptFailed:
            raise
        except ConfigError as error:  # a hook has added a secret that would go in plaintext
            events.background_error("interceptor_failed", error)
            raise
        except Exception as error:
            raise _failed("interceptor", error, self._rpc) from error

    # Actions of the machine

    def _send(self, message: Q, number: int = 0) -> None:
        attempt = self._attempts.get(number)
        if attempt is not None and attempt.stream is not None:
            attempt.stream.send(message)

    def _wake_at(self, moment: float | None) -> None:
        raise NotImplementedError

    def _start(self, number: int, how: OpenStream) -> None:
        overdue = list(self._attempts.values()) if how.is_rival else []
        attempt = self._attempts[number] = StreamAttempt(self.caller, self._rpc)
        attempt.number = number
        self._open(attempt, overdue)

    def _open(self, attempt: StreamAttempt, overdue: Sequence[StreamAttempt]) -> None:
        """Start a thread or task that runs :meth:`_place`, and then reads the stream."""
        raise NotImplementedError

    def _cancel(self, how: CancelStream, number: int = 0) -> None:
        if attempt := self._attempts.pop(number, None):
            if not number and attempt.is_served and how == CancelStream():
                self._last_endpoint = ""  # the stream was merely idle, so the next one may return
            attempt.drop(how)


def read_revision(caller: Caller, key: bytes, end: bytes = b"") -> Flow[ResponseHeader | None]:
    """Read the store's revision with a linearizable read. Return None if that fails."""
    request = RangeRequest(key=key, range_end=end, count_only=True)
    try:
        reply = yield from caller.invoke(KV_RANGE, request)
    except Exception as error:
        events.unexpected_error(error)
        return None
    return reply.header


def summarize_range(caller: Caller, wanted: SummarizeRange) -> Flow[Summaries]:
    """Summarize a range at an earlier revision and now, with linearizable reads."""

    def read(revision: int) -> Flow[RangeSummary | None]:
        request = RangeRequest(
            key=wanted.key,
            range_end=wanted.range_end,
            revision=revision,
            sort_target=RangeRequest.MOD,
            sort_order=RangeRequest.DESCEND,
            keys_only=True,
            limit=1,
        )
        try:
            reply = yield from caller.invoke(KV_RANGE, request)
        except Exception as error:
            events.unexpected_error(error)
            return None
        newest = reply.kvs[0].mod_revision if reply.kvs else 0
        return RangeSummary(reply.count, newest, reply.header)

    # A cheap read comes first, so that an outage does not pass for an expensive scan
    if (yield from read_revision(caller, wanted.key)) is None:
        return Summaries()
    started = caller.now()
    earlier = (yield from read(wanted.earlier_revision)) if wanted.earlier_revision else None
    current = yield from read(0)
    return Summaries(earlier, current, caller.now() - started)


def read_version(caller: Caller, endpoint: str) -> Flow[str | None]:
    """Read a member's etcd version, such as ``3.5.8``. Return None if that fails.

    Some releases allow Status only for root, but serve the version page to anyone.
    """
    subchannel = caller.channel.pool.current.get(endpoint)
    if subchannel and subchannel.info.version:
        return subchannel.info.version
    try:
        reply = yield from caller.at(endpoint, MAINTENANCE_STATUS, StatusRequest())
    except PermissionDenied:
        return (yield from _read_version_page(caller, endpoint))
    except Exception as error:
        if caller.channel.has_endpoint(endpoint):  # a removed one raises InvalidArgument
            events.unexpected_error(error)
        return None
    return reply.version


def _read_version_page(caller: Caller, endpoint: str) -> Flow[str | None]:
    if caller.version_page is None:
        return None
    try:
        member = caller.channel.pool.current[endpoint].endpoint
        version: str = yield CallBlocking(partial(caller.version_page, member))
    except Exception:  # the page is only a fallback, and may not be served
        return None
    return version


def check_permission(caller: Caller, key: bytes, range_end: bytes) -> Flow[EtcdError | None]:
    """Read one key of a range. Return the error, or None if the user may read it."""
    try:
        yield from caller.invoke(
            KV_RANGE, RangeRequest(key=key, range_end=range_end, limit=1, keys_only=True)
        )
    except Exception as error:
        return error if events.is_expected(error) else _failed("interceptor", error, KV_RANGE)
    return None


def _failed(part: Part, error: Exception, rpc: Rpc[Any, Any]) -> NotSent:
    """Log an exception from the application's code, and return a failure that the machine retries.

    Ending the machine instead would cost every watch or lease that shares its stream.
    """
    events.background_error(f"{part}_failed", error)
    failure = NotSent(f"the {part} raised {error!r}", code=Code.UNKNOWN, rpc=rpc.path)
    failure.__cause__ = error
    return failure
