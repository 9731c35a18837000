"""Keeps the notes going while no page is open."""

from __future__ import annotations

import asyncio
from typing import Final

from ..client.errors import ClientClosed, PermissionDenied, Unauthenticated
from .sources.members import Members
from .sources.present import Present
from .sources.source import SourceCache

LOOK_SECONDS: Final = 5.0


class Recorder:
    """Has one client note revisions and roles, for as long as it can."""

    def __init__(self) -> None:
        self._task: asyncio.Task[None] | None = None

    def offer(self, sources: SourceCache) -> None:
        """Take the client of these sources for it, unless another one is at work."""
        if self._task is None or self._task.done():
            self._task = asyncio.ensure_future(_note(sources))

    def stop(self) -> None:
        if self._task is not None:
            self._task.cancel()


async def _note(sources: SourceCache) -> None:
    while True:
        present = sources.use(Present)
        sources.use(Members)
        await asyncio.sleep(LOOK_SECONDS)
        if isinstance(present.trouble, ClientClosed | PermissionDenied | Unauthenticated):
            return
