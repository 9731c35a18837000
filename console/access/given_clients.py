"""The door of a console that a program has mounted: the program knows who asks."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from inspect import isawaitable
from typing import Any, Final, TypeAlias

from starlette.requests import Request

from ...client.aio.client import AsyncClient
from ..notes import Notes
from ..recorder import Recorder
from ..visitor import Visitor

ClientOf: TypeAlias = Callable[[Request], AsyncClient | Awaitable[AsyncClient]]
"""Says whose client, and so whose rights, a request gets."""

MAX_VISITORS: Final = 1000


class GivenClients:
    """Lets everybody in, each with the client that the program gives them."""

    def __init__(
        self,
        etcd: AsyncClient | ClientOf,
        author: Callable[[Request], str] | None,
        notes: Notes,
        models: Mapping[str, type[Any]],
    ) -> None:
        self._etcd = etcd
        self._author = author
        self._notes = notes
        self._models = models
        self._recorder = Recorder()
        self._visitors: dict[AsyncClient, Visitor] = {}
        """By their client, the one who came last at the end."""

    async def visitor(self, request: Request) -> Visitor:
        etcd = self._etcd
        if not isinstance(etcd, AsyncClient):
            given = etcd(request)
            etcd = await given if isawaitable(given) else given
        found = self._visitors.pop(etcd, None) or Visitor(etcd, self._notes, self._models)
        found.sources.etcd.is_given = True
        self._visitors[etcd] = found
        self._recorder.offer(found.sources)  # a mounted application is not told when it starts
        if len(self._visitors) > MAX_VISITORS:
            oldest = next(iter(self._visitors))
            await self._visitors.pop(oldest).sources.close()
        return found

    def author(self, request: Request, visitor: Visitor) -> str | None:
        return self._author(request) if self._author else visitor.etcd.config.username

    def has_logged_in(self, visitor: Visitor) -> bool:
        return False
