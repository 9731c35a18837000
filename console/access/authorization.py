"""The host application's decision about who may use a mounted console."""

from collections.abc import Awaitable, Callable
from inspect import isawaitable
from typing import TypeAlias

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

Authorize: TypeAlias = Callable[[Request], bool | Awaitable[bool]]
"""A function that returns whether a request may use the console."""


class Authorization:
    """ASGI middleware that passes on only the requests that ``authorize`` admits."""

    def __init__(self, app: ASGIApp, authorize: Authorize) -> None:
        self._app = app
        self._authorize = authorize

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":  # the console has no WebSocket routes
            return await self._app(scope, receive, send)
        try:
            await self._check(Request(scope))
        except HTTPException as error:  # Starlette handles these only below its middleware
            response = Response(str(error.detail), error.status_code, error.headers, "text/plain")
            return await response(scope, receive, send)
        return await self._app(scope, receive, send)

    async def _check(self, request: Request) -> None:
        result = self._authorize(request)
        is_allowed: object = await result if isawaitable(result) else result
        if not is_allowed:
            raise HTTPException(403)
        if is_allowed is not True:  # a response that was meant as a rejection is also truthy
            raise TypeError(f"authorize must return a bool; got {type(is_allowed).__name__}")
