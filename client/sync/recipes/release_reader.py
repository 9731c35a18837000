# Generated from client/aio/recipes/release_reader.py by client/regenerate.py: edit that file.
"""Reads of the releases of dynamic configuration."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final

from ...errors import (
    Compacted,
    EtcdError,
    PermissionDenied,
    SettingsError,
)
from ...keys import prefix_end, text_of
from ...recipes.configuration.cache_file import Releases
from ...recipes.configuration.canary_history import Rollout, outcomes
from ...recipes.configuration.environments import MissingEnvironment
from ...recipes.configuration.release import (
    ROOT,
    CanaryEvent,
    Layer,
    Pointer,
    Release,
)
from ...results import KeyValue, RangeResult
from ..kv import KV

MAX_LISTED_ENVS: Final = 50
"""The number of environments per application that a message names. Each costs one read."""
MAX_CHANGES: Final = 20
"""The number of earlier pointers, and of later releases, that may show how a canary ended."""


def newest_releases(kv: KV, layer: Layer, limit: int) -> RangeResult:
    """Read the keys of the latest releases, newest first. A ``limit`` of 0 reads all.

    etcd loads the whole range to sort it, so the range starts as late as possible. Releases are
    numbered from 1, which puts the nth at number n or later.
    """
    read = partial(kv.range, range_end=prefix_end(layer.releases), limit=limit, order="descend")
    if isinstance(limit, int) and limit > 0:  # range() validates it
        older = kv.count(layer.releases, prefix=True) - limit
        if older > 0 and len(found := read(layer.release(older + 1))) == limit:
            return found
    return read(layer.releases)


def read_events(
    kv: KV, layer: Layer, releases: Iterable[KeyValue]
) -> Mapping[int, tuple[CanaryEvent, ...]]:
    """Read the canary events of these stored releases in one request, by release number."""
    written = {n: each.mod_revision for each in releases if (n := layer.release_number(each.key))}
    if not written:
        return {}
    found = kv.range(layer.rollout(min(written)), layer.rollout(max(written) + 1))
    records = {each.key: each for each in found}
    return {
        number: Rollout.parse(records.get(layer.rollout(number).encode()), revision).events
        for number, revision in written.items()
    }


class ReleaseReader:
    """A reader for the releases of a list of layers.

    It caches nothing, because a release number can refer to different values after a restore.
    """

    def __init__(self, kv: KV, layers: Sequence[Layer]) -> None:
        self._kv = kv
        self._layers = layers

    def read_active(self) -> Releases:
        """Return the active release of each layer, or raise SettingsError if one is unreadable."""
        pointers, _ = self.pointers()
        chosen = {layer: Pointer.from_json(data).release for layer, data in pointers.items()}
        return self.read(chosen)

    def pointers(self) -> tuple[Mapping[Layer, bytes | None], int]:
        """Return every layer's stored pointer at a single revision, and that revision."""
        while True:
            stored: dict[Layer, bytes | None] = {}
            revision = 0
            try:  # not a transaction: etcd before 3.5.5 crashes when a read-only one is canceled
                for layer in self._layers:
                    found = self._kv.range(layer.pointer, revision=revision)
                    stored[layer] = found[0].value if found.kvs else None
                    revision = revision or found.revision
            except Compacted:
                continue
            except PermissionDenied as error:
                prefix = self._layers[len(stored)].prefix
                error.add_note(f"check the names in {prefix!r}, or grant read access to the prefix")
                raise
            return stored, revision

    def read(self, chosen: Mapping[Layer, int]) -> Releases:
        """Return the given release of each layer, skipping layers whose number is 0.

        Raises:
            SettingsError: A release is missing or cannot be parsed.
        """
        found: dict[Layer, tuple[int, Mapping[str, Any]]] = {}
        for layer, number in chosen.items():
            if not number:
                continue
            kv = self._kv.get(layer.release(number))
            if kv is None:
                raise SettingsError(f"release {number} of {layer} is missing")
            found[layer] = number, Release.from_json(number, kv.value).values
        return found

    def withdrawn_canary(
        self, numbers: Mapping[Layer, int], instance: str, labels: Mapping[str, str]
    ) -> str:
        """Name a release whose canary has ended or excludes the instance, if there is one.

        A failed read gives an empty string, so that a cache file still works without etcd.
        """
        for layer, number in numbers.items():
            try:
                stored = self._kv.get(layer.pointer)
                canary = Pointer.from_json(stored.value if stored else None).canary(number)
                if canary and not canary.includes(instance, labels):
                    return f"release {number} of {layer} is a canary for other instances"
                if self._is_ended_canary(layer, number, stored):
                    return f"release {number} of {layer} is a canary that has ended"
            except SettingsError:  # A damaged pointer says nothing about the other layers.
                continue
            except EtcdError:
                break
        return ""

    def _is_ended_canary(self, layer: Layer, number: int, stored: KeyValue | None) -> bool:
        """Apply the rule of release_search.py: a canary must be running, or have been promoted.

        The evidence is the earlier revisions of the pointer, or else the history.
        """
        present = Pointer.from_json(stored.value if stored else None)
        if present.release == number or present.canary(number):
            return False
        rollout = Rollout.parse(self._kv.get(layer.rollout(number)))
        with suppress(Compacted):
            for _ in range(MAX_CHANGES):
                if stored is None:
                    break
                stored = self._kv.get(layer.pointer, revision=stored.mod_revision - 1)
                past = Pointer.from_json(stored.value if stored else None)
                if past.release == number:
                    return rollout.is_withdrawn
                if past.canary(number):
                    return True

        later = self._kv.range(layer.release(number), layer.release(number + MAX_CHANGES))
        events = read_events(self._kv, layer, later)
        # The release may be deleted or damaged, while its canary's record remains.
        releases = {number: Release(number, {}, "", "", "", events=rollout.events)}
        for each in later:
            with suppress(SettingsError):
                if found := layer.release_number(each.key):
                    release = Release.from_json(found, each.value, any_depth=True)
                    releases[found] = replace(release, events=events[found])
        outcome = outcomes(list(releases.values()), present).get(number)
        return outcome is not None and outcome.kind != "promoted"

    def missing_env(self) -> MissingEnvironment:
        """Look up the alternatives to the last layer's environment. Failed reads do not raise."""
        own, incomplete = self._layers[-1], ""
        found: set[str] = set()
        for app in dict.fromkeys(layer.app for layer in self._layers):
            prefix = f"{ROOT}/{app}/"
            try:
                if not self._collect_envs(prefix.encode(), found):
                    incomplete = "there may be more"
            except PermissionDenied:
                incomplete = f"no permission to list {prefix!r}"
            except EtcdError as error:
                incomplete = f"cannot list {prefix!r}: {type(error).__name__}"
                break
        return MissingEnvironment(own, sorted(found - {own.env}), incomplete)

    def _collect_envs(self, prefix: bytes, found: set[str]) -> bool:
        """Add an application's environments to ``found``, and return whether those are all."""
        position, end = prefix, prefix_end(prefix)
        for _ in range(MAX_LISTED_ENVS):
            kvs = (self._kv.range(position, end, limit=1, keys_only=True)).kvs
            if not kvs:
                return True
            env, slash, name = kvs[0].key.removeprefix(prefix).partition(b"/")
            if name == b"current":  # It sorts first. A misspelled environment has only reports.
                found.add(text_of(env))
            position = prefix_end(prefix + env + slash) if slash else kvs[0].key + b"\0"
        return False


__generated__ = True  # for process/reentrancy.py
