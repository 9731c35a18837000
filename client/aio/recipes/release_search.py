"""The search for the newest valid releases, for an instance that starts on invalid ones.

Running instances keep the last combination of releases that was valid. The search finds it by
undoing the changes to all layers, newest first. A layer's past comes from these sources:

1. Earlier revisions of its pointer, which are exact.
2. After a compaction, the release that most running instances report.
3. The releases with lower numbers. These do not show that a canary was aborted, so the result says
   that it may be one.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import Final

from ...error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ...errors import Compacted, PermissionDenied, SettingsError
from ...recipes.configuration.cache_file import Releases
from ...recipes.configuration.fallback import Fallback, repair_commands
from ...recipes.configuration.release import Layer, Pointer, Release, SettingsUser
from ...results import RangeResult
from ...runtime.clock import monotonic
from ..recipe_core import AsyncRecipeCore, kv_of

MAX_READS: Final = 50
"""Bounds the load on etcd when hundreds of instances restart and no release is valid."""
MAX_REPORTS: Final = 20
"""The size of the sample of running instances."""


class _OutOfReads(Exception):
    """The search has used its budget."""


@dataclass(slots=True)
class _Cursor:
    """A position in the past of one layer."""

    layer: Layer
    present: Pointer
    number: int
    """The release that this instance would use at this position, or 0."""
    active: int
    """The active release of the oldest pointer that was read."""
    since_revision: int
    """The revision at which the position took effect, or 0 if no earlier position exists."""
    has_unrecorded_changes: bool
    """Whether the pointer has ever changed without a new release, as when a canary is aborted."""
    known: set[int] = field(default_factory=set[int])
    """The guesses that are in use, or that a pointer has named."""
    guesses: Iterator[int] | None = None
    """The remaining release numbers, once the pointer's earlier revisions are gone."""
    skipped: set[int] = field(default_factory=set[int])
    """The canaries, and the guesses that were tried."""

    def may_be_aborted(self, number: int) -> bool:
        """Return whether only its number suggests that a release was ever active."""
        is_guess = self.guesses is not None and number == self.number and number not in self.known
        return is_guess and self.has_unrecorded_changes


class ReleaseSearch:
    """One search. It takes at most ``MAX_READS`` reads, within the client's ``timeout``."""

    def __init__(
        self,
        core: AsyncRecipeCore,
        layers: Sequence[Layer],
        instance: str,
        labels: Mapping[str, str],
        accepts: Callable[[Releases], Awaitable[bool]],
    ) -> None:
        self._core, self._kv = core, kv_of(core)
        self._layers = layers
        self._instance, self._labels = instance, labels
        self._accepts = accepts
        self._deadline = monotonic() + core.resolve_timeout()
        self._reads = 0
        self._stored: dict[tuple[Layer, int], tuple[Release | None, int]] = {}
        self._rejected: list[Mapping[Layer, int]] = []

    async def run(self) -> Fallback | None:
        """Return the newest valid releases, or None. Raises the error of a failed read."""
        with suppress(_OutOfReads):
            cursors = [await self._present(layer) for layer in self._layers]
            wanted = numbers = {each.layer: each.number for each in cursors}
            while not (releases := await self._if_valid(numbers)):
                newest = max(cursors, key=lambda each: each.since_revision)
                if not newest.since_revision:
                    return None
                await self._step_back(newest)
                numbers = {each.layer: each.number for each in cursors}
            # A valid release that followed the invalid one in another layer can stay.
            for layer, number in wanted.items():
                if number != numbers[layer] and await self._if_valid(numbers | {layer: number}):
                    numbers = numbers | {layer: number}
            namespace = self._core.full_key(b"").decode(errors="surrogateescape")
            commands = [
                command
                for each in cursors
                for command in repair_commands(
                    each.layer, self._for_instance(each.present), numbers[each.layer], namespace
                )
            ]
            is_doubtful = any(each.may_be_aborted(numbers[each.layer]) for each in cursors)
            return Fallback(releases, wanted, commands, is_doubtful)
        return None

    async def _if_valid(self, numbers: Mapping[Layer, int]) -> Releases | None:
        """Return the releases with these numbers, if the application accepts them."""
        if numbers in self._rejected:
            return None
        found = {layer: (await self._release(layer, n))[0] for layer, n in numbers.items() if n}
        releases = {layer: (each.number, each.values) for layer, each in found.items() if each}
        if releases and len(releases) == len(found) and await self._accepts(releases):
            return releases
        self._rejected.append(numbers)
        return None

    def _for_instance(self, pointer: Pointer) -> Pointer:
        """Return a pointer without the canaries that exclude this instance."""
        own = (each for each in pointer.trials if each.includes(self._instance, self._labels))
        return replace(pointer, trials=tuple(own))

    async def _present(self, layer: Layer) -> _Cursor:
        found = await self._read(layer.pointer)
        pointer = Pointer.from_json(found[0].value if found.kvs else None)
        number = pointer.chosen_by(self._instance, self._labels)
        revision = found[0].mod_revision if number else 0
        writes = found[0].version if found.kvs else 0
        return _Cursor(layer, pointer, number, pointer.release, revision, writes != pointer.latest)

    async def _step_back(self, cursor: _Cursor) -> None:
        """Undo a layer's latest change.

        A layer never goes back beyond its first active release. Otherwise, production could start
        on the settings of the default environment.
        """
        if cursor.guesses is None:
            with suppress(Compacted, SettingsError):
                found = await self._read(cursor.layer.pointer, cursor.since_revision - 1)
                if found.kvs:
                    self._move(cursor, Pointer.from_json(found[0].value), found[0].mod_revision)
                    return
            if not cursor.active:
                self._move(cursor, Pointer(), 0)
                return
            cursor.skipped = {canary.release for canary in cursor.present.trials} - {cursor.active}
            await self._skip_ended_canaries(cursor, cursor.active)
            reported = await self._most_reported(cursor)
            cursor.known = {*reported, cursor.active, cursor.number}
            cursor.guesses = chain(reported, range(cursor.active, 0, -1))
        for number in cursor.guesses:
            if number not in cursor.skipped:
                cursor.skipped.add(number)
                await self._skip_ended_canaries(cursor, number)
                release, revision = await self._release(cursor.layer, number)
                if release is not None:
                    cursor.number, cursor.since_revision = number, revision
                    return
        cursor.since_revision = 0

    def _move(self, cursor: _Cursor, past: Pointer, revision: int) -> None:
        """Move to an earlier pointer. A canary that has ended since then gets no new instances."""
        if cursor.present.release and not past.release:
            cursor.since_revision = 0
            return
        started = {canary.release for canary in past.trials}
        running = tuple(each for each in cursor.present.trials if each.release in started)
        cursor.number = replace(past, trials=running).chosen_by(self._instance, self._labels)
        cursor.active, cursor.since_revision = past.release, revision

    async def _skip_ended_canaries(self, cursor: _Cursor, number: int) -> None:
        release, _ = await self._release(cursor.layer, number)
        if release is not None:
            cursor.skipped.update(canary.release for canary in release.ended_trials)

    async def _most_reported(self, cursor: _Cursor) -> list[int]:
        """Return the layer's most common release among running instances, if they report any."""
        counts = Counter[int]()
        with suppress(PermissionDenied, SettingsError):  # Reports are optional.
            for kv in await self._read(self._layers[-1].instances, limit=MAX_REPORTS):
                report = SettingsUser.from_json(kv.value)
                number = report.releases.get(str(cursor.layer))
                if number and report.source == "etcd" and number not in cursor.skipped:
                    counts[number] += 1
        return [number for number, _ in counts.most_common(1)]

    async def _release(self, layer: Layer, number: int) -> tuple[Release | None, int]:
        """Return a release and its revision. The release is None if deleted or unreadable."""
        if (layer, number) not in self._stored:
            self._stored[layer, number] = None, 0
            for kv in await self._read(layer.release(number)):
                with suppress(SettingsError):
                    release = Release.from_json(number, kv.value)
                    self._stored[layer, number] = release, kv.mod_revision
        return self._stored[layer, number]

    async def _read(self, key: str, revision: int = 0, *, limit: int = 0) -> RangeResult:
        """Read a key, or up to ``limit`` keys with that prefix."""
        if self._reads == MAX_READS:
            raise _OutOfReads
        self._reads += 1
        seconds = max(self._deadline - monotonic(), MIN_ATTEMPT_SECONDS)
        return await self._kv.range(
            key, prefix=bool(limit), limit=limit, revision=revision, timeout=seconds
        )
