"""Calls of a client that is measured: each is recorded, and may have a span.

Only a client with metrics or traces uses this class, so the others pay nothing for it.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from ...protos.rpc import Rpc
from ..runtime.flow import Flow, Send, Sleep, Step
from ..telemetry.record import CallRecord
from .caller import Caller
from .login import NEED_NO_TOKEN

if TYPE_CHECKING:
    from ..telemetry.spans import CallSpan, Tracing


class ObservedCall(Caller):
    """Sends requests like :class:`.Caller`, and reports what happened to each call."""

    tracing: Tracing | None = None

    def __call__(self, rpc: Rpc[Any, Any], *arguments: Any, **options: Any) -> Flow[Any]:
        return self._observed(rpc, super().__call__(rpc, *arguments, **options))

    def at(self, endpoint: str, rpc: Rpc[Any, Any], *arguments: Any, **options: Any) -> Flow[Any]:
        return self._observed(rpc, super().at(endpoint, rpc, *arguments, **options))

    def _observed(self, rpc: Rpc[Any, Any], flow: Flow[Any]) -> Flow[Any]:
        """Pass on the steps of a call's flow, and record them.

        A call may fetch a token first. That is a call of its own; to this one it is a pause.
        """
        clock = self._clock
        record = CallRecord(rpc, clock())
        span = self._begin_span(record)
        try:
            step = next(flow)
            while True:
                url = reason = ""
                if type(step) is Send and step.rpc is rpc:
                    url = step.subchannel.url
                    if span is not None:
                        step = _with_context(step, span)
                else:
                    reason = self._reason(step, rpc)
                started = clock()
                try:
                    outcome = yield step
                except BaseException as error:
                    record.add(url, reason, started, clock(), error)
                    error.__traceback__ = None  # it would keep the connection alive
                    step = flow.throw(error)
                else:
                    record.add(url, reason, started, clock())
                    step = flow.send(outcome)
        except StopIteration as stop:
            self._report(record, span, None)
            return stop.value
        except BaseException as error:
            self._report(record, span, error)
            raise

    def _reason(self, step: Step, rpc: Rpc[Any, Any]) -> str:
        """Return why a call does not go on during a step."""
        if type(step) is Sleep:
            return "back-off"
        credentials = self.credentials
        if credentials is None or credentials.token is not None or rpc in NEED_NO_TOKEN:
            return "wait for a member"
        return "wait for a token"

    def _begin_span(self, record: CallRecord) -> CallSpan | None:
        if self.tracing is not None:
            with suppress(Exception):
                return self.tracing.begin(record)
        return None

    def _report(
        self, record: CallRecord, span: CallSpan | None, error: BaseException | None
    ) -> None:
        """Report a call that ended. It does not fail because its measurement does."""
        record.ended = self._clock()
        with suppress(Exception):
            self.observer.call_ended(record, error)
        if span is not None:
            with suppress(Exception):
                span.end(record, error)


def _with_context(step: Send, span: CallSpan) -> Send:
    """Add the span's context to the metadata of a request."""
    subchannel, rpc, request, seconds, metadata = step
    return Send(
        subchannel, rpc, request, seconds, span.metadata + metadata if metadata else span.metadata
    )
