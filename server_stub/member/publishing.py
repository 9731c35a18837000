"""The entry in which a starting member publishes its name and client URLs."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Final

from ...protos.errors import STOPPED, Refused
from ..apply.requests import publish_request
from ..config import Settings
from ..services.proposals import Proposals

log = logging.getLogger(__name__)

Sleep = Callable[[float], Awaitable[None]]

RETRY_SECONDS: Final = 0.1
"""The delay between attempts. A member that is far behind rejects its own proposals at once."""


async def publish(
    own_id: int, settings: Settings, proposals: Proposals, sleep: Sleep = asyncio.sleep
) -> None:
    """Propose this member's name and client URLs, and retry until they are applied.

    Raises ``Refused(STOPPED)``.
    """
    while True:
        try:
            await proposals.propose(
                publish_request(own_id, settings.name, settings.advertise_client_urls)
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
        await sleep(RETRY_SECONDS)
