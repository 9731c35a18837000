"""The JSON API that the page calls.

::

    GET  api/console            the cluster's name, the user, and whether writes are allowed
    GET  api/SCREEN?thing=&at=  a view
    GET  api/SCREEN/live        an event stream with the view, resent after each change
    GET  api/SCREEN/NAME        additional data of a screen
    POST api/SCREEN/NAME        an action or its preview; absent from a read-only console
"""

import logging
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass
from typing import Any, Final, Protocol

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import BaseRoute, Route

from ..base.text.escaping import escape_line
from ..client.errors import InvalidArgument
from .errors import EXPECTED, error_json
from .event_stream import EventStream
from .fields import Fields, body_of
from .messages import message, messages
from .responses import error_response, json_handler
from .screen import Screen, Writer
from .screens import SCREENS
from .view_context import Moment, ViewContext
from .visitor import Visitor

MAX_STREAMS: Final = 200
"""The maximum number of event streams. Further pages poll instead."""
_RESERVED_PARAMETERS: Final = frozenset({"thing", "at", "time"})

_log: Final = logging.getLogger("etcd_pinwheel.console")


class Authenticator(Protocol):
    """The mapping from requests to users."""

    async def visitor(self, request: Request) -> Visitor:
        """Return the user of a request. Raise NotAuthenticated or HTTPException if unknown."""
        ...

    def author(self, request: Request, visitor: Visitor) -> str | None:
        """Return the author to record in a release, or None for the user of this process."""
        ...

    def has_logged_in(self, visitor: Visitor) -> bool:
        """Return whether the user logged in through the console, and therefore can log out."""
        ...


@dataclass(frozen=True, slots=True)
class ConsoleConfig:
    """The cluster's display name, the write mode and the settings models."""

    name: str
    is_production: bool
    may_write: bool
    models: Mapping[str, type[Any]]
    """The settings model of each application."""
    is_demo: bool = False
    """Whether the cluster is the demo, whose member failures are staged."""

    @property
    def word(self) -> str:
        """The text that a user must type to confirm a destructive action. Empty for none."""
        return self.name if self.is_production else ""


class Api:
    """The handlers of the API's routes."""

    def __init__(self, authenticator: Authenticator, config: ConsoleConfig) -> None:
        self._authenticator = authenticator
        self._config = config
        self._streams = 0

    def routes(self) -> list[BaseRoute]:
        """Return the routes. A read-only console has no route for actions."""
        routes: list[BaseRoute] = [
            Route("/api/console", self._console),
            Route("/api/{screen}", self._view),
            Route("/api/{screen}/live", self._live),
            Route("/api/{screen}/{name}", self._read, methods=["GET"]),
        ]
        if self._config.may_write:
            routes.append(Route("/api/{screen}/{name}", self._act, methods=["POST"]))
        return routes

    @json_handler
    async def _console(self, request: Request) -> Mapping[str, Any]:
        visitor = await self._authenticator.visitor(request)
        return {
            "name": self._config.name,
            "production": self._config.is_production,
            "demo": self._config.is_demo,
            "write": self._config.may_write,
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
            raise HTTPException(503, f"too many event streams (the limit is {MAX_STREAMS})")
        stream = messages(visitor, screen, _thing(request), _options(request))
        return EventStream(self._counted(stream))

    async def _counted(self, stream: AsyncIterator[str]) -> AsyncIterator[str]:
        self._streams += 1
        try:
            async for each in stream:
                yield each
        finally:
            self._streams -= 1

    @json_handler
    async def _read(self, request: Request) -> Any:
        screen, context = await self._context(request)
        read = screen.reads.get(request.path_params["name"])
        if read is None:
            raise HTTPException(404)
        try:
            return await read(context, _thing(request))
        except EXPECTED as error:
            return _failure(error, context, is_read=True)

    @json_handler
    async def _act(self, request: Request) -> Any:
        screen, name = _screen(request), request.path_params["name"]
        if (preview := screen.previews.get(name)) is not None:
            _, context = await self._context(request)
            try:
                return await preview(context, Fields(await body_of(request)))
            except EXPECTED as error:
                return _failure(error, context, is_read=True)
        if (action := screen.actions.get(name)) is None:
            raise HTTPException(404)
        visitor = await self._authenticator.visitor(request)
        author = self._authenticator.author(request, visitor)
        context = visitor.context(Moment(), {})
        writer = Writer(visitor.etcd, author, self._config.models, self._config.word, context)
        try:
            result = await action(writer, Fields(await body_of(request)))
        except EXPECTED as error:
            return _failure(error, context, is_read=False)
        user = escape_line(visitor.etcd.config.username or author or "no user")
        _log.info(
            "%s: %s, by %s, revision %d", name, escape_line(result.about), user, result.revision
        )
        return {"said": result.said, "undo": result.undo, "rest": result.rest}

    async def _context(self, request: Request) -> tuple[Screen, ViewContext]:
        visitor, query = await self._authenticator.visitor(request), request.query_params
        moment = Moment(_number(query, "at"), _number(query, "time") / 1000)
        return _screen(request), visitor.context(moment, _options(request))


def _failure(error: Exception, context: ViewContext, *, is_read: bool) -> Response:
    is_leaderless = context.notes.is_leaderless
    return error_response(error_json(error, is_read=is_read, is_leaderless=is_leaderless))


def _screen(request: Request) -> Screen:
    if (screen := SCREENS.get(request.path_params["screen"])) is None:
        raise HTTPException(404)
    return screen


def _thing(request: Request) -> str:
    return request.query_params.get("thing", "")


def _options(request: Request) -> Mapping[str, str]:
    query = request.query_params
    return {name: value for name, value in query.items() if name not in _RESERVED_PARAMETERS}


def _number(query: Mapping[str, str], name: str) -> int:
    text = query.get(name) or "0"
    if not text.isascii() or not text.isdecimal() or len(text) > 18:
        raise InvalidArgument(f"{name} must be a number of up to 18 digits; got {text!r:.40}")
    return int(text)
