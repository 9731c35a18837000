"""The request log of unary calls, with the caller's trace context.

The lines are etcd's "request stats". A slow call is logged as a warning, and every call is logged
at debug level. A failed call with a sampled trace is logged at info level, at most once per second.
Warnings are rate-limited too, because logging would slow an overloaded server further.
"""

import logging
import re
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final

from ...base import environment
from ...protos.rpc import Rpc
from ..api.call import Call
from ..rate_limited_log import RateLimitedLog

_log = logging.getLogger(__name__)

_TRACE_PARENT: Final = re.compile(
    r"""
    (?!ff) (?P<version> [0-9a-f]{2} )
    - (?!0+-) (?P<trace_id> [0-9a-f]{32} )
    - (?!0+-) (?P<span_id> [0-9a-f]{16} )
    - (?P<flags> [0-9a-f]{2} )
    (?P<rest> -.* )?
    """,
    re.VERBOSE,
)
"""The W3C Trace Context format. Later versions may append fields."""
_SAMPLED: Final = 1
_TEXT: Final = "request stats"
_MAX_SLOW_CALLS: Final = 100
"""The maximum number of slow calls that are logged per second."""
_NUMBER: Final = re.compile(r"\d+")


def trace_of(metadata: Mapping[str, str | bytes]) -> dict[str, str]:
    """Return the caller's trace and span IDs as log fields, or none if the header is invalid."""
    found = _match(metadata)
    return {} if found is None else {name: found[name] for name in ("trace_id", "span_id")}


def _match(metadata: Mapping[str, str | bytes]) -> re.Match[str] | None:
    found = _TRACE_PARENT.fullmatch(str(metadata.get("traceparent", "")))
    return None if found is None or (found["version"] == "00" and found["rest"]) else found


class RequestLog:
    """The request log of one listener. The log level is read once, in the constructor."""

    def __init__(self, slow_seconds: float) -> None:
        self._slow_seconds = slow_seconds
        self.threshold_seconds: Final = 0.0 if _log.isEnabledFor(logging.DEBUG) else slow_seconds
        """The duration above which a call is logged. 0 logs every call."""
        self._slow_calls = RateLimitedLog(_log, 1.0, environment.monotonic, _MAX_SLOW_CALLS)
        self._failures = RateLimitedLog(_log, 1.0, environment.monotonic)

    def add(self, rpc: Rpc[Any, Any], call: Call, seconds: float, error: str) -> None:
        """Log a call if it qualifies. ``error`` is empty for a successful call."""
        if rpc.client_streaming or rpc.server_streaming:
            return
        fields = partial(_fields, rpc, call, seconds, error)
        if seconds > self.threshold_seconds > 0:
            self._slow_calls.log("", _TEXT, extra=fields)
        elif seconds > self.threshold_seconds:
            level = logging.WARNING if seconds > self._slow_seconds else logging.DEBUG
            _log.log(level, _TEXT, extra=fields())
        elif error and (found := _match(call.metadata)) and int(found["flags"], 16) & _SAMPLED:
            reason = rpc.path, _NUMBER.sub("", error)  # a client can choose some of the numbers
            self._failures.log(reason, _TEXT, level=logging.INFO, extra=fields)


def _fields(rpc: Rpc[Any, Any], call: Call, seconds: float, error: str) -> dict[str, str]:
    return {
        "start time": _time_ago(seconds),
        "time spent": f"{seconds * 1000:.3f}ms",
        "remote": call.peer,
        "response type": rpc.path,
        **({"error": error} if error else {}),
        **trace_of(call.metadata),
    }


def _time_ago(seconds: float) -> str:
    """Return the timestamp of `seconds` ago."""
    began = datetime.fromtimestamp(environment.wall_time() - seconds, UTC)
    return began.isoformat(timespec="milliseconds").replace("+00:00", "Z")
