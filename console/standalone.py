"""The console as a program of its own, as ``pinwheel console`` runs it."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager

from starlette.applications import Starlette

from .access.sessions import Sessions
from .api import Api, Place
from .app import application


def standalone(sessions: Sessions, place: Place, hosts: Collection[str]) -> Starlette:
    """Return the application. ``hosts``: the only names that it answers for."""

    @asynccontextmanager
    async def lifespan(app: Starlette) -> AsyncIterator[None]:
        sessions.noting.offer(sessions.own.sources)
        try:
            yield
        finally:
            await sessions.close()

    routes = [*sessions.routes(), *Api(sessions, place).routes()]
    return application(routes, hosts, lifespan=lifespan)
