"""The read-only context from which a screen builds one view."""

from collections.abc import Callable, Collection, Hashable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from ..client.errors import EtcdError
from .sources.present import Present
from .sources.source import Source, SourceCache, any_change

FIRST_RESPONSE_SECONDS: Final = 10.0
SHORT_SECONDS: Final = 0.3
"""The time for which a view waits for optional data."""


@dataclass(frozen=True, slots=True)
class Moment:
    """The point in history that a view shows."""

    revision: int = 0
    """The revision, or 0 for now."""
    seconds: float = 0.0
    """The Unix time that the user chose on the timeline, or 0 for the time of the revision."""

    @property
    def is_now(self) -> bool:
        return not (self.revision or self.seconds)


class ViewContext:
    """A screen's access to the cluster. It tracks the sources used, to detect when to rebuild."""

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
        """The screen's other URL parameters, such as the version to compare a key with."""
        self.models = models
        """The settings model of each application."""
        self._used: dict[Source, int] = {}
        """Each source, and its number of changes when it was first used."""
        self._needed: set[Source] = set()

    @property
    def revision(self) -> int:
        """The revision to read at, or 0 for the latest."""
        return self.moment.revision

    @property
    def seconds(self) -> float | None:
        """The Unix time of the moment, or None if it is unknown."""
        return self.moment.seconds or self.notes.time_of(self.moment.revision)

    @property
    def needed(self) -> Collection[Source]:
        """The sources that the view requires, in order of first use."""
        return [source for source in self._used if source in self._needed]

    @property
    def stale_since(self) -> float | None:
        """The time of etcd's last response if a source of a live view is failing, or else None."""
        latest = self.notes.latest
        is_stale = self.moment.is_now and any(source.error for source in self._used)
        return latest.seconds if latest and is_stale else None

    async def use[S: Source](
        self,
        kind: Callable[..., S],
        *about: Hashable,
        timeout_seconds: float = FIRST_RESPONSE_SECONDS,
    ) -> S:
        """Return a source as soon as it has data. Raise its error if it has none."""
        return await self._use(kind, about, timeout_seconds, is_needed=True)

    async def use_if_known[S: Source](
        self, kind: Callable[..., S], *about: Hashable, timeout_seconds: float = 0.0
    ) -> S | None:
        """Return an optional source, or None if it has no data yet.

        The view is rebuilt when data arrives. The page does not show the source's errors.
        """
        try:
            return await self._use(kind, about, timeout_seconds, is_needed=False)
        except EtcdError, TimeoutError:
            return None

    async def _use[S: Source](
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
        """Return the source of the latest revision and the user's permissions."""
        return await self.use(Present)

    async def present_if_known(self) -> Present | None:
        """Return the same source as :meth:`present`, or None if etcd is slow to respond."""
        return await self.use_if_known(Present, timeout_seconds=SHORT_SECONDS)

    async def changed(self, within_seconds: float) -> None:
        """Wait until a source of this view changes, or until the time is up."""
        if all(source.changes == seen for source, seen in self._used.items()):
            await any_change(self._used, within_seconds)
