"""The console as a program of its own, as ``pinwheel console`` runs it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from typing import Final

from starlette.applications import Starlette

from .access.sessions import Sessions
from .api import Api, ConsoleConfig
from .app import application

SWEEP_SECONDS: Final = 60.0


def standalone(sessions: Sessions, place: ConsoleConfig, hosts: Collection[str]) -> Starlette:
    """Return the application. ``hosts``: the only names that it answers for."""

    @asynccontextmanager
    async def lifespan(app: Starlette) -> AsyncIterator[None]:
        sessions.recorder.offer(sessions.own.sources)
        sweeping = asyncio.ensure_future(_sweep(sessions))
        try:
            yield
        finally:
            sweeping.cancel()
            await sessions.close()

    routes = [*sessions.routes(), *Api(sessions, place).routes()]
    return application(routes, hosts, lifespan=lifespan)


async def _sweep(sessions: Sessions) -> None:
    """Forget the passwords of people who do not come back."""
    while True:
        await asyncio.sleep(SWEEP_SECONDS)
        await sessions.end_idle()
