"""The door of ``pinwheel console``: it knows browsers by a cookie.

Who starts the console gets an address with a token, which is exchanged for that cookie. They use
the client that the command line describes. If etcd asks for users, each person logs in with their
own; their client ends with their session. On other machines there is no token, only that login.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from hmac import compare_digest
from time import monotonic
from typing import Any, Final

from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse, Response
from starlette.routing import BaseRoute, Route

from ...client.aio.client import AsyncClient
from ...client.config import Config
from ...client.errors import PermissionDenied, Unauthenticated
from ..fields import Fields, body_of
from ..notes import Notes
from ..recorder import Recorder
from ..responses import json_handler
from ..visitor import NotAuthenticated, Visitor

MAX_SESSIONS: Final = 100
MAX_LOGINS: Final = 4
"""How many passwords are tried at the same time: others wait, and so does who guesses them."""
IDLE_SECONDS: Final = 12 * 3600.0
"""After so long without a page somebody has to log in again."""

ENTERED: Final = """<!doctype html>
<meta charset="utf-8">
<meta http-equiv="refresh" content="0; url=./">
<link rel="icon" href="pinwheel.svg">
<title>pinwheel console</title>
"""
"""A redirect would not do: browsers send a strict cookie only with what their own pages ask for."""


class Sessions:
    """Who has come in."""

    def __init__(
        self,
        config: Config,
        notes: Notes,
        models: Mapping[str, type[Any]],
        *,
        port: int,
        is_shared: bool = False,
    ) -> None:
        """``is_shared``: other machines reach the console, by TLS, and so everybody logs in."""
        self.token = secrets.token_urlsafe(32)
        self._config = config
        self._notes = notes
        self._models = models
        self._cookie = f"pinwheel-{port}"  # all ports of a host share their cookies
        self._is_shared = is_shared
        self._logins = asyncio.Semaphore(MAX_LOGINS)
        self._visitors: dict[str, Visitor] = {}
        """By the cookie of their browser."""
        self.own = self._visitor(config)
        """The one who has started the console. Nobody else gets their client."""
        self.recorder = Recorder()

    def routes(self) -> list[BaseRoute]:
        return [
            Route("/enter", self._enter),
            Route("/api/login", self._log_in, methods=["POST"]),
            Route("/api/logout", self._log_out, methods=["POST"]),
        ]

    async def visitor(self, request: Request) -> Visitor:
        name = self._name(request)
        if name and self._is_over(self._visitors[name]):
            await self._end(name)
            name = ""
        if not name:
            raise NotAuthenticated("login" if self._is_shared else "enter")
        self.recorder.offer(self._visitors[name].sources)  # the console's own may have no user
        return self._visitors[name]

    def author(self, request: Request, visitor: Visitor) -> str | None:
        return visitor.etcd.config.username

    def has_logged_in(self, visitor: Visitor) -> bool:
        return visitor is not self.own

    async def end_idle(self) -> None:
        """End the sessions that nobody has used for long."""
        for name in [name for name, each in self._visitors.items() if self._is_over(each)]:
            await self._end(name)

    async def close(self) -> None:
        """End all sessions, and their clients."""
        self.recorder.stop()
        for name in list(self._visitors):
            await self._end(name)
        await self.own.close()

    async def _enter(self, request: Request) -> Response:
        """Exchange the token for a cookie."""
        given = request.query_params.get("token", "")
        if self._is_shared or not compare_digest(given.encode(), self.token.encode()):
            text = "This address is not, or no longer, that of the console.\n"
            return PlainTextResponse(text, 403)
        return await self._begin(HTMLResponse(ENTERED), self.own)

    @json_handler
    async def _log_in(self, request: Request) -> Response:
        """Give a person a client of their own, if etcd knows them."""
        if not self._is_shared:
            await self.visitor(request)  # on this machine only who has come in may try
        fields = Fields(await body_of(request))
        async with self._logins:
            visitor = await self._known(fields.text("user"), fields.text("password"))
        await self._end(self._name(request))
        return await self._begin(Response(status_code=204), visitor)

    async def _known(self, user: str, password: str) -> Visitor:
        """Return somebody whom etcd knows. Raises Unknown, Unauthenticated and other CallErrors."""
        if not user or not password or not await asks_for_users(self._config):
            raise NotAuthenticated("login")
        visitor = self._visitor(as_user(self._config, user, password))
        try:
            with suppress(PermissionDenied):  # of this key; but the password is right
                await visitor.etcd.get(b"\0")
        except BaseException:
            await visitor.close()
            raise
        return visitor

    @json_handler
    async def _log_out(self, request: Request) -> Response:
        await self.visitor(request)
        await self._end(self._name(request))
        answer = Response(status_code=204)
        if not self._is_shared:
            return await self._begin(answer, self.own)
        answer.delete_cookie(self._cookie)
        return answer

    def _visitor(self, config: Config) -> Visitor:
        return Visitor(AsyncClient(config=config), self._notes, self._models)

    def _name(self, request: Request) -> str:
        """Return the name of a request's session; empty: it has none."""
        name = request.cookies.get(self._cookie, "")
        return name if name in self._visitors else ""

    async def _begin(self, answer: Response, visitor: Visitor) -> Response:
        """Begin a session, and end the one that was used longest ago if there are too many."""
        while len(self._visitors) >= MAX_SESSIONS:
            await self._end(min(self._visitors, key=lambda name: self._visitors[name].used_at))
        name = secrets.token_urlsafe(32)
        self._visitors[name] = visitor
        answer.set_cookie(
            self._cookie, name, httponly=True, samesite="strict", secure=self._is_shared
        )
        return answer

    def _is_over(self, visitor: Visitor) -> bool:
        return visitor is not self.own and monotonic() - visitor.used_at > IDLE_SECONDS

    async def _end(self, name: str) -> None:
        visitor = self._visitors.pop(name, self.own)
        if visitor is not self.own:
            await visitor.close()


def as_user(config: Config, user: str, password: str) -> Config:
    """Return settings with another user. The process's own account does not stay in them."""
    return replace(config, username=user, password=password, token=None)


async def asks_for_users(config: Config) -> bool:
    """Return whether etcd refuses somebody whom it cannot know. Raises CallError.

    Without authentication it takes any name with any password. All releases answer this question,
    and whoever asks; they tell only root, and the older ones nobody, how it is set.
    """
    stranger = as_user(config, secrets.token_hex(), secrets.token_hex())
    async with AsyncClient(config=stranger) as etcd:
        try:
            await etcd.get(b"\0")
        except Unauthenticated:
            return True
    return False
