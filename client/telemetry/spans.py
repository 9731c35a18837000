"""Makes spans of calls, for OpenTelemetry.

The attributes follow its semantic conventions for RPC, version 1.45.0. Keys, values and credentials
are never among them.
"""

from __future__ import annotations

import re
import time
from collections.abc import Mapping
from contextvars import Token
from functools import lru_cache
from typing import Any, Final
from urllib.parse import urlsplit

from opentelemetry import context as contexts
from opentelemetry import propagate, trace
from opentelemetry.context import Context
from opentelemetry.trace import Span, SpanKind, Status, StatusCode, TracerProvider

from ... import __version__
from ...protos.errors import Code
from ..errors import CallError
from .record import AttemptRecord, CallRecord, WaitRecord, code_of

SCHEMA_URL: Final = "https://opentelemetry.io/schemas/1.45.0"

SYSTEM: Final = "rpc.system.name"
METHOD: Final = "rpc.method"
STATUS_CODE: Final = "rpc.status_code"
ERROR_TYPE: Final = "error.type"
ADDRESS: Final = "server.address"
PORT: Final = "server.port"
ATTEMPTS: Final = "etcd_pinwheel.attempts"
"""How many requests a call took, if it had to wait or was retried."""

_HEADER: Final = re.compile(r"[a-z0-9_.-]+=[\x20-\x7e]*")


class Tracing:
    """Makes the spans of one client."""

    def __init__(self, provider: TracerProvider | None) -> None:
        """``provider``: None: the global one, also if it is set later."""
        self._tracer = trace.get_tracer("etcd_pinwheel", __version__, provider, SCHEMA_URL)

    def begin(self, record: CallRecord) -> CallSpan:
        """Begin the span of a call, as a child of the current span."""
        started = time.time_ns()
        attributes = {SYSTEM: "grpc", METHOD: record.rpc.path[1:]}
        span = self._tracer.start_span(
            record.rpc.path[1:], kind=SpanKind.CLIENT, attributes=attributes, start_time=started
        )
        return CallSpan(self._tracer, span, started)


class CallSpan:
    """The span of one call. Until it ends, it is the current one.

    A call that is answered at once is one span. Otherwise each attempt and each pause is a child.
    """

    def __init__(self, tracer: trace.Tracer, span: Span, started_ns: int) -> None:
        self._tracer = tracer
        self._span = span
        self._started_ns = started_ns
        self._context = trace.set_span_in_context(span)
        carrier: dict[str, str] = {}
        propagate.inject(carrier, self._context)
        self.metadata = tuple(
            (name.lower(), value)
            for name, value in carrier.items()
            if _HEADER.fullmatch(f"{name.lower()}={value}")  # others would make the call fail
        )
        """What passes the context on to the server."""
        # Last: if anything above raises, there is no object that could detach it.
        self._token: Token[Context] = contexts.attach(self._context)

    def end(self, record: CallRecord, error: BaseException | None) -> None:
        """End the span with what is known of the call now."""
        if not isinstance(error, GeneratorExit):  # a dropped call ends anywhere, not in its context
            contexts.detach(self._token)
        span = self._span
        if span.is_recording():
            text = error.text if isinstance(error, CallError) else type(error).__name__
            attempts = record.attempts
            _set_outcome(span, attempts[-1].endpoint if attempts else "", code_of(error), text)
            if len(record.steps) > 1:
                span.set_attribute(ATTEMPTS, len(attempts))
                for step in record.steps:
                    self._add_child(step, record.started)
        span.end(self._timestamp_ns(record.ended, record.started))

    def _add_child(self, step: AttemptRecord | WaitRecord, origin: float) -> None:
        name = "attempt" if isinstance(step, AttemptRecord) else step.reason
        started = self._timestamp_ns(step.started, origin)
        child = self._tracer.start_span(name, self._context, start_time=started)
        if isinstance(step, AttemptRecord):
            _set_outcome(child, step.endpoint, step.code, step.text)
        child.end(self._timestamp_ns(step.started + step.seconds, origin))

    def _timestamp_ns(self, at: float, origin: float) -> int:
        """Return a moment of the call as a time of day, in nanoseconds."""
        return self._started_ns + int((at - origin) * 1e9)


def _set_outcome(span: Span, endpoint: str, code: Code, text: str) -> None:
    """Say which member got a request, if one did, and how it ended."""
    attributes = {**(_server_attributes(endpoint) if endpoint else {}), STATUS_CODE: code.name}
    if code is not Code.OK:
        attributes[ERROR_TYPE] = code.name
        span.set_status(Status(StatusCode.ERROR, text))
    span.set_attributes(attributes)


@lru_cache
def _server_attributes(url: str) -> Mapping[str, Any]:
    """Return the attributes that name a member."""
    parts = urlsplit(url)
    if parts.port is None:
        return {ADDRESS: parts.path}  # a unix socket
    return {ADDRESS: parts.hostname or "", PORT: parts.port}
