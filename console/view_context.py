"""One look at the cluster, from which a screen makes its view."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, TypeVar

from ..client.errors import EtcdError
from .sources.present import Present
from .sources.source import Source, SourceCache, any_change

S = TypeVar("S", bound=Source)

FIRST_RESPONSE_SECONDS: Final = 10.0
SHORT_SECONDS: Final = 0.3
"""How long a view waits for what it can do without."""


@dataclass(frozen=True, slots=True)
class Moment:
    """What time is looked at."""

    revision: int = 0
    """0: now."""
    seconds: float = 0.0
    """The time that somebody has chosen on the line, since 1970; 0: that of the revision."""

    @property
    def is_now(self) -> bool:
        return not (self.revision or self.seconds)


class ViewContext:
    """What a screen may use. It keeps in mind what was used, to know when to look again."""

    def __init__(
        self,
        sources: SourceCache,
        moment: Moment,
        options: Mapping[str, str],
        models: Mapping[str, type[Any]],
    ) -> None:
        self._sources = sources
        self.etcd = sources.etcd
        self.notes = sources.notes
        self.moment = moment
        self.options = options
        """What else the page's address says, e.g. which version a key is compared with."""
        self.models = models
        """The programs' own models of their settings, by application."""
        self._used: dict[Source, int] = {}
        """Each source, and how often it had changed by then."""
        self._needed: set[Source] = set()

    @property
    def revision(self) -> int:
        """The revision to read at; 0: now."""
        return self.moment.revision

    @property
    def seconds(self) -> float | None:
        """The time that is looked at; None: nobody knows."""
        return self.moment.seconds or self.notes.time_of(self.moment.revision)

    @property
    def needed(self) -> Collection[Source]:
        """What the view cannot be made without, in the order in which it was used."""
        return [source for source in self._used if source in self._needed]

    @property
    def stale_since(self) -> float | None:
        """When etcd has answered last, if it does not any more: what is shown is of that time."""
        latest = self.notes.latest
        is_stale = self.moment.is_now and any(source.trouble for source in self._used)
        return latest.seconds if latest and is_stale else None

    async def use(
        self,
        kind: Callable[..., S],
        *about: Hashable,
        timeout_seconds: float = FIRST_RESPONSE_SECONDS,
    ) -> S:
        """Return what is known of a thing, as soon as anything is. Raises why nothing is."""
        return await self._use(kind, about, timeout_seconds, is_needed=True)

    async def use_if_known(
        self, kind: Callable[..., S], *about: Hashable, timeout_seconds: float = 0.0
    ) -> S | None:
        """Return what is known of a thing that the view can do without; None: nothing yet.

        The view is made again when there is more. Why there is not, the page does not tell.
        """
        try:
            return await self._use(kind, about, timeout_seconds, is_needed=False)
        except (EtcdError, TimeoutError):
            return None

    async def _use(
        self, kind: Callable[..., S], about: Sequence[Hashable], seconds: float, *, is_needed: bool
    ) -> S:
        while True:
            source = self._sources.use(kind, *about)
            if is_needed:
                self._needed.add(source)
            try:
                await source.known(seconds)
                if self.revision:
                    await source.reach(self.revision)
            finally:
                self._used.setdefault(source, source.changes)
            if not source.is_dropped:
                return source

    async def present(self) -> Present:
        """Return the latest revision, and what this person may read."""
        return await self.use(Present)

    async def present_if_known(self) -> Present | None:
        """Return the same, unless etcd takes long to tell it."""
        return await self.use_if_known(Present, timeout_seconds=SHORT_SECONDS)

    async def changed(self, within_seconds: float) -> None:
        """Wait until something changes that was used, or for so long."""
        if all(source.changes == seen for source, seen in self._used.items()):
            await any_change(self._used, within_seconds)
