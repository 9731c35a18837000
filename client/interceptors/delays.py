"""Log events and metrics for slow calls and held writes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import get_args

from ..runtime import events
from ..telemetry.observer import Observer, code_of
from .call import Call, WaitCause


def report_held_write(observer: Observer, call: Call, reasons: Mapping[str, str]) -> None:
    """Report a write that was held until its timeout, with the reason of each unusable endpoint."""
    observer.held_write_timed_out()
    cause = "; ".join(["no member confirmed a leader", *map(": ".join, reasons.items())])
    events.held_write_timed_out(call.rpc.path, call.elapsed, cause)


def report_slow_call(observer: Observer, call: Call, error: BaseException | None) -> None:
    """Report where the time of a slow call went. The server gets what no other wait explains."""
    seconds = call.elapsed
    waits = {cause: call.waits.get(cause, 0.0) for cause in get_args(WaitCause)}
    waits["server"] = max(seconds - sum(waits.values()), 0.0)
    cause = max(waits, key=waits.__getitem__)
    observer.slow_call(cause)
    events.slow_call(
        call.rpc.path,
        cause,
        seconds=round(seconds, 3),
        **{f"{name}_seconds": round(each, 3) for name, each in waits.items()},
        code=code_of(error).name,
        endpoint=call.endpoint,
        attempts=call.attempt,
    )
