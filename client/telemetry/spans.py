"""OpenTelemetry spans for calls.

Attributes follow version 1.45.0 of the semantic conventions for RPC. They never include keys,
values or credentials.
"""

import re
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from contextvars import Token
from functools import lru_cache
from typing import Any, Final
from urllib.parse import urlsplit

from opentelemetry import context as contexts
from opentelemetry import propagate, trace
from opentelemetry.context import Context
from opentelemetry.trace import Span, SpanKind, Status, StatusCode, TracerProvider

from ...base import __version__
from ...protos.errors import Code
from ..endpoints import normalize
from ..errors import CallError, ConfigError
from .observer import code_of
from .record import AttemptRecord, CallRecord, WaitRecord

SCHEMA_URL: Final = "https://opentelemetry.io/schemas/1.45.0"

SYSTEM: Final = "rpc.system.name"
METHOD: Final = "rpc.method"
STATUS_CODE: Final = "rpc.status_code"
ERROR_TYPE: Final = "error.type"
ADDRESS: Final = "server.address"
PORT: Final = "server.port"
ATTEMPTS: Final = "etcd_pinwheel.attempts"
"""Number of attempts, set only if the call waited or was retried."""

_HEADER: Final = re.compile(r"[a-z0-9_.-]+=[\x20-\x7e]*")


class Tracing:
    """Span factory for one client.

    Args:
        provider: The tracer provider. None uses the global provider, even if it is set later.
        destination: Returns the URL or domain to report for a call that reached no member.
    """

    def __init__(self, provider: TracerProvider | None, destination: Callable[[], str]) -> None:
        self._destination = destination
        self._tracer = trace.get_tracer("etcd_pinwheel", __version__, provider, SCHEMA_URL)

    def begin(self, record: CallRecord, target: str | None = None) -> CallSpan:
        """Start a call's span as a child of the current span.

        ``target`` is the endpoint that the application chose for the call, if any.
        """
        destination = self._destination()
        if target is not None:
            with suppress(ConfigError):  # the call reports it; the text may contain a password
                destination = normalize(target)
        started = time.time_ns() - int((record.ended - record.started) * 1e9)  # it may be over
        attributes = {SYSTEM: "grpc", METHOD: record.rpc.path[1:]}
        span = self._tracer.start_span(
            record.rpc.path[1:], kind=SpanKind.CLIENT, attributes=attributes, start_time=started
        )
        return CallSpan(self._tracer, span, started, destination)


class CallSpan:
    """The span of one call, which is the current span until it ends.

    If the call waited or was retried, each attempt and wait gets a child span.
    """

    def __init__(self, tracer: trace.Tracer, span: Span, started_ns: int, destination: str) -> None:
        self._tracer = tracer
        self._span = span
        self._started_ns = started_ns
        self._destination = destination
        self._context = trace.set_span_in_context(span)
        carrier: dict[str, str] = {}
        propagate.inject(carrier, self._context)
        self.metadata = tuple(
            (name.lower(), value)
            for name, value in carrier.items()
            if _HEADER.fullmatch(f"{name.lower()}={value}")  # invalid metadata would fail the call
        )
        """gRPC metadata that propagates the trace context to the server."""
        # Attach last: if the constructor raised afterwards, nothing could detach the context.
        self._token: Token[Context] = contexts.attach(self._context)

    def end(self, record: CallRecord, error: BaseException | None) -> None:
        """End the span with the call's outcome and steps."""
        # An abandoned call is finalized in an arbitrary context, where the token is not valid.
        if not isinstance(error, GeneratorExit):
            contexts.detach(self._token)
        span = self._span
        if span.is_recording():
            text = error.text if isinstance(error, CallError) else type(error).__name__
            attempts = record.attempts
            served = [each for each in attempts if each.code is Code.OK] or attempts
            endpoint = served[-1].endpoint if attempts else self._destination
            _set_outcome(span, endpoint, code_of(error), text)
            if record.steps != attempts[:1]:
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
        """Convert a time on the call's clock to nanoseconds since the epoch."""
        return self._started_ns + int((at - origin) * 1e9)


def _set_outcome(span: Span, endpoint: str, code: Code, text: str) -> None:
    """Set a span's status and server attributes."""
    attributes = {**_server_attributes(endpoint), STATUS_CODE: code.name}
    if code is not Code.OK:
        attributes[ERROR_TYPE] = code.name
        span.set_status(Status(StatusCode.ERROR, text))
    span.set_attributes(attributes)


@lru_cache
def _server_attributes(url: str) -> Mapping[str, Any]:
    """Return the span attributes that identify a member, or a domain of SRV records."""
    if not url.startswith(("http://", "https://")):  # a Unix socket or a domain
        return {ADDRESS: url.split("://", 1)[-1]}
    parts = urlsplit(url)
    return {ADDRESS: parts.hostname or "", PORT: parts.port}
