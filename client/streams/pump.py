"""The base of the drivers that connect a stream's state machine to the network.

stream.py has the machine's side. The drivers are drivers/pump.py in aio and sync.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, Literal, TypeAlias

from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..channel.checks import diagnose_stream
from ..channel.subchannel import Runtime, Subchannel
from ..errors import ConfigError, NotSent
from ..interceptors.caller import Caller
from ..process.clock import clock_that_counts_sleep
from ..runtime import events
from ..runtime.flow import REQUIRE_LEADER, AttemptFailed, Flow, Metadata
from .attempt import StreamAttempt
from .stream import (
    Actions,
    CancelStream,
    Doubt,
    Notify,
    OpenStream,
    PromoteStream,
    Read,
    ReportLatency,
    SendMessage,
    SetTimer,
    StreamMachine,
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
                case SendMessage():
                    self._send(action)
                case Notify(subject):
                    if callback := self._callbacks.get(subject):
                        callbacks.append(callback)
                case SetTimer(moment):
                    self._wake_at(moment)
                case OpenStream():
                    self._start(action)
                case CancelStream():
                    self._cancel(action)
                case PromoteStream(number):
                    self._cancel(CancelStream(unanswered=True))
                    main = self._attempts[0] = self._attempts.pop(number)
                    main.number, self._last_endpoint = 0, main.endpoint
                case Doubt(seconds_left):
                    callbacks.append(partial(self._attempts[0].doubt, seconds_left))
                case ReportLatency(seconds):
                    callbacks.append(partial(self.caller.channel.stream_responded, seconds))
                case Read():
                    callbacks += self._spawn(action)
        return callbacks

    def _spawn[X](self, read: Read[X]) -> list[Callable[[], None]]:
        """Run a read in the background, and pass its result to the machine.

        If no thread can be started, return a callback that reports the failure instead.
        """

        def report(result: X) -> None:
            self.update(partial(read.then, result))

        try:
            self._runtime.spawn(read.run(self.caller, self._last_endpoint), report)
        except RuntimeError, MemoryError:
            return [partial(report, read.not_started())]
        return []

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
            return self.machine.on_extra_stream_end(attempt.number, error, now)
        return self.machine.on_stream_end(error, now)

    def _place(self, attempt: StreamAttempt) -> Flow[Subchannel]:
        """Get a stream's token, and pick its endpoint."""
        # The machine retries by itself, and needs the rejection to explain a lost lease
        login = self.caller.stream_token(self._rpc, awaits_rotation=False)
        attempt.token = yield from self._guarded("interceptor", login)
        subchannel = yield from self._guarded(
            "balancer", self.caller.pick_for_stream(self._rpc, tried=attempt.avoided)
        )
        if attempt.token is not None and attempt.token.metadata:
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
            raise application_failure(part, error, self._rpc) from error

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
            raise application_failure("interceptor", error, self._rpc) from error

    # Actions of the machine

    def _send(self, action: SendMessage[Q]) -> None:
        attempt = self._attempts.get(action.number)
        if attempt is not None and attempt.stream is not None:
            attempt.stream.send(action.message)

    def _wake_at(self, moment: float | None) -> None:
        raise NotImplementedError

    def _start(self, how: OpenStream) -> None:
        """Open a stream. A rival avoids the others, and the main stream the endpoint it left."""
        avoided = [each.endpoint for each in self._attempts.values()] if how.is_rival else []
        if not how.number:
            avoided = [self._last_endpoint]
        attempt = self._attempts[how.number] = StreamAttempt(self.caller, self._rpc)
        attempt.number, attempt.avoided = how.number, [*filter(None, avoided)]
        self._open(attempt)

    def _open(self, attempt: StreamAttempt) -> None:
        """Start a thread or task that runs :meth:`_place`, and then reads the stream."""
        raise NotImplementedError

    def _cancel(self, how: CancelStream) -> None:
        if attempt := self._attempts.pop(how.number, None):
            if attempt.is_served and how == CancelStream():
                self._last_endpoint = ""  # the main stream was only idle, so the next may return
            attempt.drop(how)


def application_failure(part: Part, error: Exception, rpc: Rpc[Any, Any]) -> NotSent:
    """Log an exception from the application's code, and return a failure that the machine retries.

    Ending the machine instead would cost every watch or lease that shares its stream.
    """
    events.background_error(f"{part}_failed", error)
    failure = NotSent(f"the {part} raised {error!r}", code=Code.UNKNOWN, rpc=rpc.path)
    failure.__cause__ = error
    return failure
