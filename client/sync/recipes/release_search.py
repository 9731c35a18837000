# Generated from client/aio/recipes/release_search.py by client/regenerate.py: edit that file.
"""The search for the newest valid releases, for an instance that starts on invalid ones.

Running instances keep the last combination of releases that was valid. The search finds it by
undoing the changes to all layers, newest first. A layer's past comes from the earlier revisions of
its pointer. After a compaction, it comes from the history: each release and each promotion records
which release it replaced.

Versions before 2.0 do not record whether a release was a canary. The search uses such a release
only if something proves that it was active.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final

from ...error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ...errors import Compacted, SettingsError
from ...process.clock import monotonic
from ...recipes.configuration.cache_file import Releases
from ...recipes.configuration.canary_history import Rollout
from ...recipes.configuration.fallback import Fallback, repair_commands
from ...recipes.configuration.release import Layer, Pointer, Release
from ...results import KeyValue
from ..recipe_core import RecipeCore, kv_of

MAX_READS: Final = 50
"""Bounds the load on etcd when hundreds of instances restart and no release is valid."""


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
    only_added_releases: bool
    """Whether each write of that pointer added a release, so that no canary had been aborted."""
    is_compacted: bool = False
    visited: set[int] = field(default_factory=set[int])
    """The releases that were considered after the pointer's earlier revisions ran out."""
    were_active: set[int] = field(default_factory=set[int])
    were_canaries: set[int] = field(default_factory=set[int])
    upcoming: int = 0
    """The next release to consider, or 0."""


class ReleaseSearch:
    """One search. It takes at most ``MAX_READS`` reads, within the client's ``timeout``."""

    def __init__(
        self,
        core: RecipeCore,
        layers: Sequence[Layer],
        instance: str,
        labels: Mapping[str, str],
        accepts: Callable[[Releases], bool],
    ) -> None:
        self._core, self._kv = core, kv_of(core)
        self._layers = layers
        self._instance, self._labels = instance, labels
        self._accepts = accepts
        self._deadline = monotonic() + core.resolve_timeout()
        self._reads = 0
        self._stored: dict[tuple[Layer, int], tuple[Release | None, int]] = {}
        self._rollouts: dict[tuple[Layer, int], Rollout] = {}
        self._wanted: Mapping[Layer, int] = {}
        self._rejected: list[Mapping[Layer, int]] = []

    def run(self) -> Fallback | None:
        """Return the newest valid releases, or None. Raises the error of a failed read."""
        with suppress(_OutOfReads):
            cursors = [self._present(layer) for layer in self._layers]
            self._wanted = numbers = {each.layer: each.number for each in cursors}
            while not (releases := self._if_valid(numbers)):
                newest = max(cursors, key=lambda each: each.since_revision)
                if not newest.since_revision:
                    return None
                self._step_back(newest)
                numbers = {each.layer: each.number for each in cursors}
            # A valid release that followed the invalid one in another layer can stay.
            for layer, number in self._wanted.items():
                if number != numbers[layer] and self._if_valid(numbers | {layer: number}):
                    numbers = numbers | {layer: number}
            namespace = self._core.full_key(b"").decode(errors="surrogateescape")
            commands = [
                command
                for each in cursors
                for command in repair_commands(
                    each.layer, self._for_instance(each.present), numbers[each.layer], namespace
                )
            ]
            return Fallback(releases, self._wanted, commands)
        return None

    def _if_valid(self, numbers: Mapping[Layer, int]) -> Releases | None:
        """Return the releases with these numbers, if the application accepts them."""
        if numbers in self._rejected:
            return None
        found = {layer: (self._release(layer, n))[0] for layer, n in numbers.items() if n}
        releases = {layer: (each.number, each.values) for layer, each in found.items() if each}
        is_complete = bool(releases) and len(releases) == len(found)
        is_valid = is_complete and self._accepts(releases)
        if is_valid and not self._has_aborted_canary(numbers):
            return releases
        self._rejected.append(numbers)
        return None

    def _for_instance(self, pointer: Pointer) -> Pointer:
        """Return a pointer without the canaries that exclude this instance."""
        own = (each for each in pointer.trials if each.includes(self._instance, self._labels))
        return replace(pointer, trials=tuple(own))

    def _present(self, layer: Layer) -> _Cursor:
        kv = self._read(layer.pointer)
        pointer = Pointer.from_json(kv.value if kv else None)
        number = pointer.chosen_by(self._instance, self._labels)
        revision = kv.mod_revision if kv and number else 0
        only_added_releases = kv is not None and kv.version == pointer.latest
        return _Cursor(layer, pointer, number, pointer.release, revision, only_added_releases)

    def _step_back(self, cursor: _Cursor) -> None:
        """Undo a layer's latest change.

        A layer never goes back beyond its first active release. Otherwise, production could start
        on the settings of the default environment.
        """
        if not cursor.is_compacted:
            with suppress(Compacted, SettingsError):
                if kv := self._read(cursor.layer.pointer, cursor.since_revision - 1):
                    self._move(cursor, kv)
                    return
            if not cursor.active:  # The layer has only canaries.
                cursor.number = cursor.since_revision = 0
                return
            cursor.is_compacted, cursor.upcoming = True, cursor.active
            cursor.were_active.add(cursor.active)
        self._follow_history(cursor)

    def _move(self, cursor: _Cursor, kv: KeyValue) -> None:
        """Move to an earlier pointer. A canary that has ended since then gets no new instances."""
        past = Pointer.from_json(kv.value)
        if cursor.present.release and not past.release:
            cursor.since_revision = 0
            return
        running = tuple(each for each in cursor.present.trials if past.canary(each.release))
        cursor.number = replace(past, trials=running).chosen_by(self._instance, self._labels)
        cursor.active, cursor.since_revision = past.release, kv.mod_revision
        cursor.only_added_releases = kv.version == past.latest

    def _follow_history(self, cursor: _Cursor) -> None:
        """Move to the next earlier release that is known to have been active."""
        while number := cursor.upcoming:
            cursor.visited.add(number)
            revision, previous = self._activation(cursor, number)
            if previous is not None and previous not in cursor.visited:
                cursor.upcoming = previous
            else:
                lower = range(number - 1, 0, -1)
                cursor.upcoming = next((n for n in lower if n not in cursor.visited), 0)
            if revision:
                cursor.number, cursor.since_revision = number, revision
                return
        cursor.since_revision = 0

    def _activation(self, cursor: _Cursor, number: int) -> tuple[int, int | None]:
        """Return the revision that activated a release, and the release that it replaced.

        The revision is 0 unless the release is known to have been active. The replaced release is
        None if it is not recorded. What the release says about earlier ones goes into the cursor.
        """
        release, revision = self._release(cursor.layer, number)
        if release is None:
            cursor.only_added_releases = False  # It no longer tells which canaries it ended.
            return 0, None
        cursor.were_canaries.update(canary.release for canary in release.ended_trials)
        if release.previous is not None:
            cursor.were_active.add(release.previous)
            if release.canary is None:
                return revision, release.previous
            cursor.were_canaries.add(number)

        rollout = self._rollout(cursor.layer, number)
        if promotion := rollout.last("promoted"):
            cursor.were_active.add(promotion.previous)
            return rollout.revision, promotion.previous

        # What remains is a canary, or the work of an older version.
        was_never_canary = cursor.only_added_releases and number not in cursor.were_canaries
        ended_canaries = bool(release.ended_trials)  # Only an activation does that.
        was_active = number in cursor.were_active or was_never_canary or ended_canaries
        return revision if was_active else 0, None

    def _has_aborted_canary(self, numbers: Mapping[Layer, int]) -> bool:
        """Look for a release that was active, but whose promotion was undone and aborted."""
        for layer, number in numbers.items():
            if number in (0, self._wanted[layer]):
                continue
            release, _ = self._release(layer, number)
            was_published = release and release.previous is not None and release.canary is None
            if not was_published and (self._rollout(layer, number)).is_withdrawn:
                return True
        return False

    def _release(self, layer: Layer, number: int) -> tuple[Release | None, int]:
        """Return a release and its revision. The release is None if deleted or unreadable."""
        if (layer, number) not in self._stored:
            self._stored[layer, number] = None, 0
            if kv := self._read(layer.release(number)):
                with suppress(SettingsError):
                    release = Release.from_json(number, kv.value)
                    self._stored[layer, number] = release, kv.mod_revision
        return self._stored[layer, number]

    def _rollout(self, layer: Layer, number: int) -> Rollout:
        if (layer, number) not in self._rollouts:
            _, revision = self._release(layer, number)
            kv = self._read(layer.rollout(number))
            self._rollouts[layer, number] = Rollout.parse(kv, revision)
        return self._rollouts[layer, number]

    def _read(self, key: str, revision: int = 0) -> KeyValue | None:
        if self._reads == MAX_READS:
            raise _OutOfReads
        self._reads += 1
        seconds = max(self._deadline - monotonic(), MIN_ATTEMPT_SECONDS)
        return self._kv.get(key, revision=revision, timeout=seconds)


__generated__ = True  # for process/reentrancy.py
