"""The users of a mounted console, whose clients come from the host application."""

from collections.abc import Awaitable, Callable, Mapping
from inspect import isawaitable
from typing import Any, Final, TypeAlias

from starlette.requests import Request

from ...client.aio.client import AsyncClient
from ...client.arguments import plain_function
from ..notes import Notes
from ..recorder import Recorder
from ..visitor import Visitor

ClientOf: TypeAlias = Callable[[Request], AsyncClient | Awaitable[AsyncClient]]
"""A function that returns the client, and thereby the etcd permissions, for a request."""

MAX_VISITORS: Final = 1000


class GivenClients:
    """An authenticator for authorized requests, which uses the host application's clients."""

    def __init__(
        self,
        etcd: AsyncClient | ClientOf,
        author: Callable[[Request], str] | None,
        notes: Notes,
        models: Mapping[str, type[Any]],
    ) -> None:
        self._etcd = etcd
        self._author = None if author is None else plain_function("author", author)
        self._notes = notes
        self._models = models
        self._recorder = Recorder()
        self._visitors: dict[AsyncClient, Visitor] = {}
        """The visitor of each client, least recently used first."""

    async def visitor(self, request: Request) -> Visitor:
        etcd = self._etcd
        if not isinstance(etcd, AsyncClient):
            given = etcd(request)
            etcd = await given if isawaitable(given) else given
        visitor = self._visitors.pop(etcd, None) or Visitor(etcd, self._notes, self._models)
        visitor.sources.etcd.is_given = True
        self._visitors[etcd] = visitor
        self._recorder.offer(visitor.sources)  # A mounted application gets no startup event.
        if len(self._visitors) > MAX_VISITORS:
            oldest = next(iter(self._visitors))
            await self._visitors.pop(oldest).sources.close()
        return visitor

    def author(self, request: Request, visitor: Visitor) -> str | None:
        return self._author(request) if self._author else visitor.etcd.config.username

    def has_logged_in(self, visitor: Visitor) -> bool:
        return False
