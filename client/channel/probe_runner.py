"""Running a health probe in the background. probe.py has its requests."""

from __future__ import annotations

from collections.abc import Callable

from ...balancers.api import Health, Probe
from ..runtime.flow import Metadata, with_metadata
from .failure_reason import cause
from .probe import check_health
from .runtime import Runtime
from .subchannel import StreamRegistration


def start_probe(
    runtime: Runtime,
    registration: StreamRegistration,
    action: Probe,
    token: Metadata,
    metadata: Metadata,
    on_result: Callable[[Health], None],
) -> None:
    """Probe the subchannel that a registration keeps open, and end the registration afterward."""

    def finish(health: Health) -> None:
        registration.leave()
        on_result(health)

    flow = check_health(
        registration.subchannel,
        action.timeout_seconds,
        linearizable=action.linearizable,
        brief=action.brief,
        token=token,
    )
    try:
        runtime.spawn(with_metadata(flow, metadata), finish)
    except Exception as error:
        finish(Health(serving=False, reason=cause(error), answered=False))
    except BaseException:
        registration.leave()
        raise
