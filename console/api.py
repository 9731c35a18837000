"""What the page asks for, and gets.

::

    GET  api/console            what the cluster is called, and what may be done here
    GET  api/SCREEN?thing=&at=  a view
    GET  api/SCREEN/live        a view now, and after each change
    GET  api/SCREEN/NAME        something more that a screen reads
    POST api/SCREEN/NAME        an action, or what it would do; only if writing is allowed
"""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass
from typing import Any, Final, Protocol

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.routing import BaseRoute, Route

from ..client.errors import InvalidArgument
from ..escaping import escape_line
from .event_stream import EventStream
from .fields import Fields, body_of
from .messages import message, messages
from .responses import json_handler
from .screen import Screen, Writer
from .screens import SCREENS
from .view_context import Moment, ViewContext
from .visitor import Visitor

MAX_STREAMS: Final = 200
"""How many pages may be open at the same time."""
_OWN: Final = frozenset({"thing", "at", "time"})

_log: Final = logging.getLogger("etcd_pinwheel.console")


class Authenticator(Protocol):
    """Knows who asks."""

    async def visitor(self, request: Request) -> Visitor:
        """Return who asks. Raises HTTPException if nobody knows."""
        ...

    def author(self, request: Request, visitor: Visitor) -> str | None:
        """Return the name that the history of settings gets; None: this process's user."""
        ...

    def has_logged_in(self, visitor: Visitor) -> bool:
        """Return whether somebody has logged in here, and so can log out."""
        ...


@dataclass(frozen=True, slots=True)
class ConsoleConfig:
    """What the console says of the cluster, and allows."""

    name: str
    is_production: bool
    may_write: bool
    models: Mapping[str, type[Any]]
    """The programs' own models of their settings, by application."""

    @property
    def word(self) -> str:
        """What has to be typed before something is deleted; empty: nothing."""
        return self.name if self.is_production else ""


class Api:
    """Answers the page."""

    def __init__(self, authenticator: Authenticator, place: ConsoleConfig) -> None:
        self._authenticator = authenticator
        self._place = place
        self._streams = 0

    def routes(self) -> list[BaseRoute]:
        """Return the routes. Without the right to write there is none for actions."""
        routes: list[BaseRoute] = [
            Route("/api/console", self._console),
            Route("/api/{screen}", self._view),
            Route("/api/{screen}/live", self._live),
            Route("/api/{screen}/{name}", self._read, methods=["GET"]),
        ]
        if self._place.may_write:
            routes.append(Route("/api/{screen}/{name}", self._act, methods=["POST"]))
        return routes

    @json_handler
    async def _console(self, request: Request) -> Mapping[str, Any]:
        visitor = await self._authenticator.visitor(request)
        return {
            "name": self._place.name,
            "production": self._place.is_production,
            "write": self._place.may_write,
            "user": visitor.etcd.config.username or "",
            "logged_in": self._authenticator.has_logged_in(visitor),
        }

    @json_handler
    async def _view(self, request: Request) -> Mapping[str, Any]:
        screen, context = await self._context(request)
        return await message(context, screen, _thing(request))

    @json_handler
    async def _live(self, request: Request) -> EventStream:
        visitor, screen = await self._authenticator.visitor(request), _screen(request)
        if self._streams >= MAX_STREAMS:
            raise HTTPException(503, f"{MAX_STREAMS} pages are open already")
        told = messages(visitor, screen, _thing(request), _options(request))
        return EventStream(self._counted(told))

    async def _counted(self, told: AsyncIterator[str]) -> AsyncIterator[str]:
        self._streams += 1
        try:
            async for each in told:
                yield each
        finally:
            self._streams -= 1

    @json_handler
    async def _read(self, request: Request) -> Any:
        screen, context = await self._context(request)
        read = screen.reads.get(request.path_params["name"])
        if read is None:
            raise HTTPException(404)
        return await read(context, _thing(request))

    @json_handler
    async def _act(self, request: Request) -> Any:
        screen, name = _screen(request), request.path_params["name"]
        if (preview := screen.previews.get(name)) is not None:
            _, context = await self._context(request)
            return await preview(context, Fields(await body_of(request)))
        if (action := screen.actions.get(name)) is None:
            raise HTTPException(404)
        visitor = await self._authenticator.visitor(request)
        author = self._authenticator.author(request, visitor)
        context = visitor.context(Moment(), {})
        writer = Writer(visitor.etcd, author, self._place.models, self._place.word, context)
        done = await action(writer, Fields(await body_of(request)))
        who = visitor.etcd.config.username or author or "no user"
        about, who = escape_line(done.about), escape_line(who)
        _log.info("%s: %s, by %s, revision %d", name, about, who, done.revision)
        return {"said": done.said, "undo": done.undo, "rest": done.rest}

    async def _context(self, request: Request) -> tuple[Screen, ViewContext]:
        visitor, query = await self._authenticator.visitor(request), request.query_params
        moment = Moment(_number(query, "at"), _number(query, "time") / 1000)
        return _screen(request), visitor.context(moment, _options(request))


def _screen(request: Request) -> Screen:
    if (screen := SCREENS.get(request.path_params["screen"])) is None:
        raise HTTPException(404)
    return screen


def _thing(request: Request) -> str:
    return request.query_params.get("thing", "")


def _options(request: Request) -> Mapping[str, str]:
    return {name: value for name, value in request.query_params.items() if name not in _OWN}


def _number(query: Mapping[str, str], name: str) -> int:
    written = query.get(name) or "0"
    if not written.isascii() or not written.isdecimal() or len(written) > 18:
        raise InvalidArgument(f"{name}: a number is needed, not {written!r:.40}")
    return int(written)
