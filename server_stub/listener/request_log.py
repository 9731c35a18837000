"""Logs how unary calls went, with the trace that their caller has begun.

The lines are etcd's "request stats": a warning for a slow call, and at debug level one for every
call. When very many are slow, most are left out: the log would slow down an overloaded server
further. A call that was refused while its caller records a trace is logged at info level, at most
once a second for the same reason.
"""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final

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
"""The W3C's format; later versions may add more."""
_SAMPLED: Final = 1
_TEXT: Final = "request stats"
_MOST_SLOW_CALLS: Final = 100
"""Logged in a second."""
_NUMBER: Final = re.compile(r"\d+")


def trace_of(metadata: Mapping[str, str | bytes]) -> dict[str, str]:
    """Return the ids of the caller's trace and span, for a log; nothing for a malformed header."""
    found = _match(metadata)
    return {} if found is None else {name: found[name] for name in ("trace_id", "span_id")}


def _match(metadata: Mapping[str, str | bytes]) -> re.Match[str] | None:
    found = _TRACE_PARENT.fullmatch(str(metadata.get("traceparent", "")))
    return None if found is None or (found["version"] == "00" and found["rest"]) else found


class RequestLog:
    """The log of one front's calls, at the level that is set when the front is made."""

    def __init__(self, slow_seconds: float) -> None:
        self._slow_seconds = slow_seconds
        self.least_seconds: Final = 0.0 if _log.isEnabledFor(logging.DEBUG) else slow_seconds
        """Calls that take longer are logged; 0: all. Every call compares its time with this."""
        self._slow_calls = RateLimitedLog(_log, 1.0, time.monotonic, _MOST_SLOW_CALLS)
        self._refusals = RateLimitedLog(_log, 1.0, time.monotonic)

    def add(self, rpc: Rpc[Any, Any], call: Call, seconds: float, refusal: str) -> None:
        """Log a call, if it is to be; ``refusal``: why it failed, or nothing."""
        if rpc.client_streaming or rpc.server_streaming:
            return
        facts = partial(_facts, rpc, call, seconds, refusal)
        if seconds > self.least_seconds > 0:
            self._slow_calls.log("", _TEXT, extra=facts)
        elif seconds > self.least_seconds:
            level = logging.WARNING if seconds > self._slow_seconds else logging.DEBUG
            _log.log(level, _TEXT, extra=facts())
        elif refusal and (found := _match(call.metadata)) and int(found["flags"], 16) & _SAMPLED:
            reason = rpc.path, _NUMBER.sub("", refusal)  # a client can choose some of the numbers
            self._refusals.log(reason, _TEXT, level=logging.INFO, extra=facts)


def _facts(rpc: Rpc[Any, Any], call: Call, seconds: float, refusal: str) -> dict[str, str]:
    return {
        "start time": _before(seconds),
        "time spent": f"{seconds * 1000:.3f}ms",
        "remote": call.peer,
        "response type": rpc.path,
        **({"error": refusal} if refusal else {}),
        **trace_of(call.metadata),
    }


def _before(seconds: float) -> str:
    """Return when something began that has taken so long."""
    began = datetime.fromtimestamp(time.time() - seconds, UTC)
    return began.isoformat(timespec="milliseconds").replace("+00:00", "Z")
