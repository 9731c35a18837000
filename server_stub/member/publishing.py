"""What a member writes to the log when it starts: its name and URLs."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Final

from ...protos.errors import STOPPED, Refused
from ..apply.requests import publishing
from ..config import Settings
from ..services.proposals import Proposals

log = logging.getLogger(__name__)

Sleep = Callable[[float], Awaitable[None]]

RETRY_SECONDS: Final = 0.1
"""Between two attempts to publish; a member that is behind is refused at once."""


async def publish(
    own_id: int, settings: Settings, proposals: Proposals, sleep: Sleep = asyncio.sleep
) -> None:
    """Write this member's name and client URLs to the log; retry until they are applied.

    ``sleep`` waits between two attempts. Raises ``Refused(STOPPED)``.
    """
    while True:
        try:
            await proposals.propose(
                publishing(own_id, settings.name, settings.advertise_client_urls)
            )
            log.info(
                "published local member to cluster through raft",
                extra={"local-member-id": f"{own_id:x}", "member": settings.name},
            )
            return
        except Refused as refused:
            if refused.refusal is STOPPED:
                raise
            log.warning("cannot publish this member's name and URLs: %s; retrying", refused)
        await sleep(RETRY_SECONDS)  # a refusal may come without any wait: let the log be applied
