"""Cookie sessions for ``pinwheel console``.

The command prints a URL with a token, which the browser exchanges for a cookie. That session uses
the client from the command line. If etcd requires authentication, each user can log in and gets a
client that is closed with the session. A console that serves other machines accepts no token, so
every user must log in.
"""

import asyncio
import logging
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
from ...client.errors import ConfigError, EtcdError, PermissionDenied, Unauthenticated
from ...client.runtime.flow import REQUIRE_LEADER
from ..errors import error_json
from ..fields import Fields, body_of
from ..notes import Notes
from ..recorder import Recorder
from ..responses import error_response, json_handler
from ..visitor import NotAuthenticated, Visitor

_log: Final = logging.getLogger("etcd_pinwheel.console")

MAX_SESSIONS: Final = 100
MAX_LOGINS: Final = 4
"""The maximum number of concurrent password checks, which slows down guessing."""
IDLE_SECONDS: Final = 12 * 3600.0
"""The time without an open page after which a user must log in again."""

REDIRECT_PAGE: Final = """<!doctype html>
<meta charset="utf-8">
<meta http-equiv="refresh" content="0; url=./">
<link rel="icon" href="pinwheel.svg">
<title>pinwheel console</title>
"""
"""An HTTP redirect would not work: it continues a cross-site navigation, without strict cookies."""


class Sessions:
    """The authenticator of the standalone console."""

    def __init__(
        self,
        config: Config,
        notes: Notes,
        models: Mapping[str, type[Any]],
        *,
        port: int,
        is_shared: bool = False,
    ) -> None:
        """Set ``is_shared`` if other machines connect over TLS, so that every user must log in."""
        self.token = secrets.token_urlsafe(32)
        self._config = config
        self._notes = notes
        self._models = models
        self._cookie = f"pinwheel-{port}"  # All ports of a host share their cookies.
        self._is_shared = is_shared
        self._logins = asyncio.Semaphore(MAX_LOGINS)
        self._visitors: dict[str, Visitor] = {}
        """The visitor of each session ID."""
        self.own = self._visitor(config)
        """The visitor with the command line's client. Only the token grants access to it."""
        self.recorder = Recorder()

    def routes(self) -> list[BaseRoute]:
        return [
            Route("/enter", self._enter),
            Route("/api/login", self._log_in, methods=["POST"]),
            Route("/api/logout", self._log_out, methods=["POST"]),
        ]

    async def visitor(self, request: Request) -> Visitor:
        session_id = self._session_id(request)
        if session_id and self._is_expired(self._visitors[session_id]):
            await self._end(session_id)
            session_id = ""
        if not session_id:
            raise NotAuthenticated("login" if self._is_shared else "enter")
        # The command line's client cannot record if it has no user and etcd requires one.
        self.recorder.offer(self._visitors[session_id].sources)
        return self._visitors[session_id]

    def author(self, request: Request, visitor: Visitor) -> str | None:
        return visitor.etcd.config.username

    def has_logged_in(self, visitor: Visitor) -> bool:
        return visitor is not self.own

    async def end_idle(self) -> None:
        """End the sessions that have been idle for too long."""
        expired = [key for key, visitor in self._visitors.items() if self._is_expired(visitor)]
        for session_id in expired:
            await self._end(session_id)

    async def close(self) -> None:
        """End all sessions and close their clients."""
        self.recorder.stop()
        for session_id in list(self._visitors):
            await self._end(session_id)
        await self.own.close()

    async def _enter(self, request: Request) -> Response:
        """Exchange the token for a cookie."""
        given = request.query_params.get("token", "")
        if self._is_shared or not compare_digest(given.encode(), self.token.encode()):
            text = "The token is invalid or outdated. Open the URL that pinwheel console printed.\n"
            return PlainTextResponse(text, 403)
        return await self._start(HTMLResponse(REDIRECT_PAGE), self.own)

    @json_handler
    async def _log_in(self, request: Request) -> Response:
        """Check a user's password, and start a session with a client for that user."""
        if not self._is_shared:
            await self.visitor(request)  # A local console requires the token first.
        fields = Fields(await body_of(request))
        try:
            async with self._logins:
                visitor = await self._authenticate(fields.text("user"), fields.text("password"))
        except EtcdError as error:
            if isinstance(error, ConfigError) and not self._is_shared:
                raise  # whoever has the token is the operator, and needs the fix
            # The details name the cluster's members, so only the operator gets them
            if not isinstance(error, Unauthenticated):
                _log.warning("etcd could not check a login: %s", error)
            return error_response({**error_json(error, is_read=True), "text": ""})
        await self._end(self._session_id(request))
        return await self._start(Response(status_code=204), visitor)

    async def _authenticate(self, user: str, password: str) -> Visitor:
        """Return a visitor for valid credentials. Raise NotAuthenticated or a CallError if not."""
        if not user or not password or not await has_auth_enabled(self._config):
            raise NotAuthenticated("login")
        visitor = self._visitor(as_user(self._config, user, password))
        try:
            with suppress(PermissionDenied):  # The password is still correct.
                await visitor.etcd.get(b"\0")
        except BaseException:
            await visitor.close()
            raise
        return visitor

    @json_handler
    async def _log_out(self, request: Request) -> Response:
        await self.visitor(request)
        await self._end(self._session_id(request))
        response = Response(status_code=204)
        if not self._is_shared:
            return await self._start(response, self.own)
        response.delete_cookie(self._cookie)
        return response

    def _visitor(self, config: Config) -> Visitor:
        return Visitor(AsyncClient(config=config), self._notes, self._models)

    def _session_id(self, request: Request) -> str:
        """Return the ID of a request's session, or an empty string if it has none."""
        session_id = request.cookies.get(self._cookie, "")
        return session_id if session_id in self._visitors else ""

    async def _start(self, response: Response, visitor: Visitor) -> Response:
        """Start a session. If there are too many, end the least recently used one."""
        while len(self._visitors) >= MAX_SESSIONS:
            await self._end(min(self._visitors, key=lambda key: self._visitors[key].used_at))
        session_id = secrets.token_urlsafe(32)
        self._visitors[session_id] = visitor
        response.set_cookie(
            self._cookie, session_id, httponly=True, samesite="strict", secure=self._is_shared
        )
        return response

    def _is_expired(self, visitor: Visitor) -> bool:
        return visitor is not self.own and monotonic() - visitor.used_at > IDLE_SECONDS

    async def _end(self, session_id: str) -> None:
        visitor = self._visitors.pop(session_id, self.own)
        if visitor is not self.own:
            await visitor.close()


def as_user(config: Config, user: str, password: str) -> Config:
    """Return a configuration for another user, without the original password or token."""
    others: dict[str, Any] = {"password_file": None, "password_provider": None, "token": None}
    return replace(config, username=user, password=password, **others)


async def has_auth_enabled(config: Config) -> bool:
    """Return whether etcd has authentication enabled. Raise CallError if etcd is unavailable.

    This tries random credentials, which etcd accepts only if authentication is disabled. AuthStatus
    would not work, because it is restricted to root and older releases lack it.
    """
    random_user = as_user(config, secrets.token_hex(), secrets.token_hex())
    # Without this, some balancers would report a lost quorum as a timeout
    metadata = {**(config.metadata or {}), **dict(REQUIRE_LEADER)}
    async with AsyncClient(config=replace(random_user, metadata=metadata)) as etcd:
        try:
            await etcd.get(b"\0")
        except Unauthenticated:
            return True
    return False
