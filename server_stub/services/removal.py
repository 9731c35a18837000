"""Shutdown of a member that was removed from its cluster."""

import asyncio
import logging
from typing import Final

log = logging.getLogger(__name__)

REMOVED_STOP_SECONDS: Final = 1.0
"""The time for which a removed member keeps running to replicate its removal, as in etcd."""


class Removal:
    """The timer that stops this member shortly after its removal."""

    def __init__(self, own_id: int) -> None:
        self._own_id = own_id
        self._timer: asyncio.TimerHandle | None = None
        self.must_stop: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def removed(self) -> None:
        """Record that this member is no longer in the cluster."""
        if self._timer is None:
            log.warning("removed from the cluster; stopping", extra={"member": f"{self._own_id:x}"})
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(REMOVED_STOP_SECONDS, self.must_stop.set_result, None)

    def cancel(self) -> None:
        """Cancel the timer, because the member is already stopping."""
        if self._timer is not None:
            self._timer.cancel()
