"""The telemetry interceptor. Only clients with metrics or tracing have it in their chain."""

from contextlib import suppress
from typing import Any

from ...protos.rpcs import KV_RANGE, KV_TXN
from ..metadata import override
from ..runtime.flow import AwaitLatch, Flow, LetOthersRun, Send, Sleep, Step
from ..runtime.in_flight import InFlight
from ..telemetry.observer import Observer
from ..telemetry.record import CallRecord
from .api import Interceptor, Proceed
from .auth import NEED_NO_TOKEN
from .call import Call
lazy from ..auth.session import Session
lazy from ..telemetry.spans import CallSpan, Tracing


class TelemetryInterceptor(Interceptor):
    """Records the attempts and waits of each call, for metrics and spans.

    A failure of the telemetry libraries never fails a call.
    """

    def __init__(
        self, observer: Observer, tracing: Tracing | None, session: Session | None
    ) -> None:
        self._observer = observer
        self._tracing = tracing
        self._session = session

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        clock = call.clock
        record = CallRecord(call.rpc, clock())
        span = self._begin_span(record, call.target)
        if span is not None:
            call.untraced_headers = call.headers
            call.headers = override(span.metadata, call.headers)
        try:
            flow = proceed(call)
            step = next(flow)
            while True:
                # A login is a separate call. For the call that needs it, it counts as a wait.
                if type(step) is Send and (step.rpc is call.rpc or _is_batch(step, call)):
                    url, reason = step.subchannel.url, ""
                else:
                    url, reason = "", self._wait_reason(step, call)
                started = clock()
                try:
                    outcome = yield step
                except BaseException as error:
                    record.add(url, reason, started, clock(), error)
                    error.__traceback__ = None  # it would keep the connection alive
                    step = flow.throw(error)
                else:
                    if url and type(outcome) is InFlight:
                        outcome.on_collected = record.begin(url, started, clock)
                    else:
                        record.add(url, reason, started, clock())
                    step = flow.send(outcome)
        except StopIteration as stop:
            self._report(record, span, None, clock())
            return stop.value
        except BaseException as error:
            self._report(record, span, error, clock())
            raise

    def record_page(self, endpoint: str, started: float, ended: float) -> None:
        """Record a page from a stream as a Range call, so that scans look alike on every etcd."""
        record = CallRecord(KV_RANGE, started)
        record.add(endpoint, "", started, ended)
        record.ended = ended
        self._report(record, self._begin_span(record, None), None, ended)

    def _wait_reason(self, step: Step, call: Call) -> str:
        if type(step) is Sleep:
            return "back-off"
        if isinstance(step, AwaitLatch | LetOthersRun):
            return "wait for a batch"
        if self._session is None or self._session.token is not None or call.rpc in NEED_NO_TOKEN:
            return "wait for a member"
        return "wait for a token"

    def _begin_span(self, record: CallRecord, target: str | None) -> CallSpan | None:
        if self._tracing is not None:
            with suppress(Exception):
                return self._tracing.begin(record, target)
        return None

    def _report(
        self, record: CallRecord, span: CallSpan | None, error: BaseException | None, now: float
    ) -> None:
        record.ended = now
        with suppress(Exception):
            self._observer.call_ended(record, error)
        if span is not None:
            with suppress(Exception):
                span.end(record, error)


def _is_batch(step: Send, call: Call) -> bool:
    """Return whether a get is sending a batch, whose attempts then count as its own."""
    return call.rpc is KV_RANGE and step.rpc is KV_TXN
