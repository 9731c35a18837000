"""A user of the console."""

from collections.abc import Mapping
from time import monotonic
from typing import Any

from ..client.aio.client import AsyncClient
from .notes import Notes
from .reader import Reader
from .sources.source import SourceCache
from .view_context import Moment, ViewContext


class NotAuthenticated(Exception):
    """A request without a valid session."""

    def __init__(self, needs: str) -> None:
        """``needs`` is ``login`` for the login form, or ``enter`` for the URL with the token."""
        super().__init__(needs)
        self.needs = needs


class Visitor:
    """A user with a dedicated client, and therefore their own etcd permissions.

    A user's pages share their sources. Different users never do, because their permissions differ.
    """

    def __init__(self, etcd: AsyncClient, notes: Notes, models: Mapping[str, type[Any]]) -> None:
        self.etcd = etcd
        self.sources = SourceCache(Reader(etcd), notes)
        self._models = models
        self.used_at = monotonic()
        """The monotonic time of the last view. An open page rebuilds its view every few seconds."""

    def context(self, moment: Moment, options: Mapping[str, str]) -> ViewContext:
        """Return a context for one view of the given moment."""
        self.used_at = monotonic()
        return ViewContext(self.sources, moment, options, self._models)

    async def close(self) -> None:
        """Stop the user's sources and close the client."""
        await self.sources.close()
        await self.etcd.close()
