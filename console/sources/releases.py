"""The release history of one application and environment."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final

from ...client.errors import SettingsError
from ...client.keys import prefix_end
from ...client.recipes.configuration.canary_history import Outcome, Rollout, outcomes
from ...client.recipes.configuration.release import Layer, Pointer, Release
from ...client.results import KeyValue
from ...client.watch.watch import EventType
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .source import Source, together

MAX_LISTED: Final = 200
MAX_BYTES: Final = 64 << 20
"""The read budget for the list. etcd cannot return a release's metadata without its values."""
EARLY_RESULT_BYTES: Final = 8 << 20
"""After this many bytes, open pages get the partial list."""
BATCH_BYTES: Final = 2 << 20
FIRST_BATCH_SIZE: Final = 4
MAX_CACHED: Final = 4
"""The number of releases that are cached with their values."""
MIN_QUOTED_LENGTH: Final = 4
"""Shorter values occur in comments by coincidence."""


@dataclass(frozen=True, slots=True)
class ReleaseSummary:
    """A release without its values."""

    number: int
    revision: int
    """The revision that wrote the release."""
    author: str = ""
    comment: str = ""
    seconds: float | None = None
    """The publication time as a Unix timestamp, or None if the release has no valid time."""
    trouble: str = ""
    """The error, if the release cannot be read."""

    @classmethod
    def of(cls, kv: KeyValue, release: Release) -> ReleaseSummary:
        seconds = _seconds(release.time)
        return cls(release.number, kv.mod_revision, release.author, release.comment, seconds)


def _seconds(timestamp: str) -> float | None:
    try:
        return datetime.fromisoformat(timestamp).timestamp()
    except ValueError, OverflowError:
        return None


def quoted_values(comment: str, values: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the text settings that a comment quotes, in their sections."""
    found: dict[str, Any] = {}
    for name, value in values.items():
        if isinstance(value, Mapping) and (inner := quoted_values(comment, value)):
            found[name] = inner
        elif isinstance(value, str) and len(value) >= MIN_QUOTED_LENGTH and value in comment:
            found[name] = value
    return found


class Releases(Source):
    """A live list of the latest releases, with a cache of recently viewed values."""

    def __init__(self, etcd: Reader, notes: Notes, layer: Layer) -> None:
        super().__init__(etcd, notes)
        self._layer = layer
        self._listed: dict[int, ReleaseSummary] = {}
        self.quoted: dict[int, Mapping[str, Any]] = {}
        """The settings that each release's comment quotes, so that secrets can be masked."""
        self._cache: dict[int, Release] = {}
        """Ordered from least to most recently used."""
        self._without_values: dict[int, Release] = {}
        self._rollouts: dict[bytes, KeyValue] = {}

    @property
    def listed(self) -> Mapping[int, ReleaseSummary]:
        """The releases that have been read so far, by number."""
        return self._listed

    async def get(self, number: int) -> Release:
        """Return a release with its values. Raises SettingsError if it is missing or unreadable."""
        release = self._cache.pop(number, None)
        if release is None:
            found = await self.etcd.get(self._layer.release(number))
            if found is None:
                raise SettingsError(f"{self._layer} has no release {number}")
            release = Release.from_json(number, found.value)
        self._cache[number] = release
        while len(self._cache) > MAX_CACHED:
            del self._cache[next(iter(self._cache))]
        return release

    def outcomes(self, pointer: Pointer, revision: int) -> Mapping[int, Outcome]:
        """Return what had become of each listed canary at a revision. Revision 0 means now."""
        found = []
        for number, release in self._without_values.items():
            written = self._listed[number].revision
            rollout = Rollout.parse(
                self._rollouts.get(self._layer.rollout(number).encode()), written
            )
            if revision and rollout.revision > revision:
                rollout = Rollout()
            if not revision or written <= revision:
                found.append(replace(release, events=rollout.events))
        return outcomes(found, pointer)

    async def follow(self) -> None:
        self._listed, self.quoted, self._cache = {}, {}, {}
        self._without_values = {}
        found = await self.etcd.range(self._layer.pointer)
        try:
            latest = Pointer.from_json(found[0].value if found.kvs else None).latest
        except SettingsError:
            latest = 0
        keys = KeyRange.prefix(self._layer.releases.encode())
        latest = latest or await self.etcd.count(keys.start, keys.end, revision=found.revision)
        end = prefix_end(self._layer.rollouts)
        oldest = self._layer.rollout(max(0, latest - MAX_LISTED)).encode()
        records = await self.etcd.range(oldest, end, revision=found.revision)
        self._rollouts = {kv.key: kv for kv in records}
        watched = KeyRange(keys.start, end)
        await together(self._follow_new(watched, found.revision + 1), self._read_earlier(latest))

    async def _follow_new(self, keys: KeyRange, start_revision: int) -> None:
        async with self.etcd.watch(keys.start, keys.end, start_revision=start_revision) as watch:
            async for batch in watch.batches():
                for event in batch.events:
                    self._apply(event.key, event.kv if event.type is EventType.PUT else None)
                if batch.events:
                    self.changed()

    def _apply(self, key: bytes, kv: KeyValue | None) -> None:
        """Apply a put, or a deletion if ``kv`` is None."""
        if not key.startswith(self._layer.releases.encode()):
            self._rollouts.pop(key, None)
            if kv is not None:
                self._rollouts[key] = kv
            return
        number = self._layer.release_number(key)
        for table in (self._listed, self.quoted, self._cache, self._without_values):
            table.pop(number, None)
        if kv is not None:
            self._add(kv)

    async def _read_earlier(self, last: int) -> None:
        """Read releases in batches, newest first, until a limit is reached."""
        size = read = 0
        while last > 0 and len(self._listed) < MAX_LISTED and read < MAX_BYTES:
            count = max(1, min(BATCH_BYTES // size, MAX_LISTED)) if size else FIRST_BATCH_SIZE
            first = max(1, last - count + 1)
            end = self._layer.release(last).encode() + b"\0"
            page = await self.etcd.range(self._layer.release(first).encode(), end)
            for kv in page:
                if self._layer.release_number(kv.key) not in self._listed:
                    self._add(kv)
            size = max((len(kv.value) for kv in page), default=size)
            read += sum(len(kv.value) for kv in page)
            last = first - 1
            if read > EARLY_RESULT_BYTES:
                self.changed()
        self.changed()

    def _add(self, kv: KeyValue) -> None:
        number = self._layer.release_number(kv.key)
        try:
            release = Release.from_json(number, kv.value)
        except SettingsError as error:
            listed = ReleaseSummary(number, kv.mod_revision, trouble=str(error))
        else:
            listed = ReleaseSummary.of(kv, release)
            self._without_values[number] = replace(release, values={})
            self.quoted[number] = quoted_values(release.comment, release.values)
        self._listed[number] = listed
        if listed.seconds is not None:
            self.notes.learn(listed.revision, listed.seconds)
