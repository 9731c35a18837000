"""Background recording of revisions and member roles, even while no page is open."""

import asyncio
from typing import Final

from ..client.errors import ClientClosed, PermissionDenied, Unauthenticated
from .sources.members import Members
from .sources.present import Present
from .sources.source import SourceCache

INTERVAL_SECONDS: Final = 5.0


class Recorder:
    """A task that keeps one client recording until that client is closed or loses access."""

    def __init__(self) -> None:
        self._task: asyncio.Task[None] | None = None

    def offer(self, sources: SourceCache) -> None:
        """Start recording with these sources, unless another client is already recording."""
        if self._task is None or self._task.done():
            self._task = asyncio.ensure_future(_record(sources))

    def stop(self) -> None:
        if self._task is not None:
            self._task.cancel()


async def _record(sources: SourceCache) -> None:
    while True:
        present = sources.use(Present)
        sources.use(Members)
        await asyncio.sleep(INTERVAL_SECONDS)
        if isinstance(present.error, ClientClosed | PermissionDenied | Unauthenticated):
            return
