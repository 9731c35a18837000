"""Somebody who looks at the cluster."""

from __future__ import annotations

from collections.abc import Mapping
from time import monotonic
from typing import Any

from ..client.aio.client import AsyncClient
from .notes import Notes
from .reader import Reader
from .sources.source import SourceCache
from .view_context import Moment, ViewContext


class NotAuthenticated(Exception):
    """Nobody knows who asks."""

    def __init__(self, needs: str) -> None:
        """``needs``: what would help: ``login`` or ``enter``, the address with the token."""
        super().__init__(needs)
        self.needs = needs


class Visitor:
    """A person with a client of their own, and so with their own rights.

    Their pages share what they follow. Those of two persons never do: their rights differ.
    """

    def __init__(self, etcd: AsyncClient, notes: Notes, models: Mapping[str, type[Any]]) -> None:
        self.etcd = etcd
        self.sources = SourceCache(Reader(etcd), notes)
        self._models = models
        self.used_at = monotonic()
        """When they have looked last: an open page looks every few seconds."""

    def context(self, moment: Moment, options: Mapping[str, str]) -> ViewContext:
        """Return a look at the cluster as it is, or was."""
        self.used_at = monotonic()
        return ViewContext(self.sources, moment, options, self._models)

    async def close(self) -> None:
        """End their client, and what it follows."""
        await self.sources.close()
        await self.etcd.close()
