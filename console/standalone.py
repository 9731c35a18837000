"""The standalone application that ``pinwheel console`` serves."""

import asyncio
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from typing import Final

from starlette.applications import Starlette

from .access.sessions import Sessions
from .api import Api, ConsoleConfig
from .app import application

SWEEP_SECONDS: Final = 60.0


def standalone(sessions: Sessions, config: ConsoleConfig, hosts: Collection[str]) -> Starlette:
    """Create the application. It accepts only the host names in ``hosts``."""

    @asynccontextmanager
    async def lifespan(app: Starlette) -> AsyncIterator[None]:
        sessions.recorder.offer(sessions.own.sources)
        sweeping = asyncio.ensure_future(_sweep(sessions))
        try:
            yield
        finally:
            sweeping.cancel()
            await sessions.close()

    routes = [*sessions.routes(), *Api(sessions, config).routes()]
    return application(routes, hosts, lifespan=lifespan)


async def _sweep(sessions: Sessions) -> None:
    """End idle sessions periodically, so that their passwords do not stay in memory."""
    while True:
        await asyncio.sleep(SWEEP_SECONDS)
        await sessions.end_idle()
