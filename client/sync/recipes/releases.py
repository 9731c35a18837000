# Generated from client/aio/recipes/releases.py by client/regenerate.py: edit that file instead.
"""Publishing the settings of an application."""

from __future__ import annotations

import getpass
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ...errors import InvalidArgument, SettingsError
from ...keys import prefix_end, text_of
from ...operations.compare import mod_revision
from ...operations.txn import Txn, put
from ...recipes.configuration.model import StoredModel
from ...recipes.configuration.release import (
    Canary,
    Layer,
    Pointer,
    Release,
    SettingsUser,
    check_trial,
    layers,
)
from ...recipes.configuration.values import DEFAULT_ENV, Difference, differences, merged
from ...results import KeyValue
from ..drivers.streams import SyncCore
from ..kv import KV
from .settings import ReleaseReader


class Releases:
    """The releases of an application's settings, made with :meth:`Client.releases`.

    Every change is a new release, with author, time and comment, and takes effect as a whole.
    """

    def __init__(
        self,
        core: SyncCore,
        app: str,
        env: str,
        inherits: str | Iterable[str],
        defaults: Mapping[str, Any],
        model: StoredModel,
    ) -> None:
        self._kv = KV(core)
        self._inherits = inherits
        self._defaults = defaults
        self._model = model
        self._layer: Layer = layers(app, env, inherits)[-1]

    # Reading

    def current(self) -> Release | None:
        """Return the release that is in force for all; None: there is none."""
        pointer, _ = self._pointer()
        return self.get(pointer.release) if pointer.release else None

    def trials(self) -> tuple[Canary, ...]:
        """Return the releases that only some instances use."""
        pointer, _ = self._pointer()
        return pointer.trials

    def get(self, number: int) -> Release:
        """Return a release. Raises SettingsError if there is none of this number."""
        found = self._kv.get(self._layer.release(number))
        if found is None:
            raise SettingsError(f"{self._layer} has no release {number}")
        return Release.from_json(number, found.value)

    def history(self, *, limit: int = 20) -> tuple[Release, ...]:
        """Return the latest releases, the last one first; also those that were never in force."""
        found = self._kv.range(
            self._layer.releases, prefix=True, limit=limit, sort_by="key", order="descend"
        )
        return tuple(Release.from_json(_number(kv), kv.value) for kv in found)

    def diff(self, before: int, after: int) -> tuple[Difference, ...]:
        """Return what differs between two releases."""
        return differences((self.get(before)).values, (self.get(after)).values)

    def users(self) -> tuple[SettingsUser, ...]:
        """Return the running instances that read these settings, and which release each runs."""
        found = self._kv.range(self._layer.instances, prefix=True)
        users = (SettingsUser.from_json(kv.value) for kv in found)
        return tuple(sorted(users, key=lambda user: user.instance))

    # Publishing

    def publish(
        self,
        values: Mapping[str, Any],
        *,
        author: str | None = None,
        comment: str = "",
        based_on: int | None = None,
    ) -> Release:
        """Put new settings in force for all instances, and return their release.

        That ends all trials; the release has them as ``ended_trials``.
        ``author``: None: the user of this process. ``based_on``: the release that the change was
        made from; if another one is in force by now, nothing is published. Raises SettingsError for
        that, and for settings that do not fit the model.
        """
        return self._add(values, author, comment, based_on, Pointer.publish)

    def start_trial(
        self,
        values: Mapping[str, Any],
        *,
        labels: Mapping[str, str] | None = None,
        percent: float = 100,
        author: str | None = None,
        comment: str = "",
        based_on: int | None = None,
    ) -> Release:
        """Publish settings for some instances only, and return their release.

        Those with all these ``labels``, and of them so many ``percent``: always the same ones.
        ``based_on``: as for :meth:`publish`.
        """
        trial = check_trial(1, labels, percent)

        def move(pointer: Pointer, number: int) -> Pointer:
            return pointer.start_trial(Canary(number, trial.labels, trial.percent))

        return self._add(values, author, comment, based_on, move)

    def widen_trial(
        self, number: int, *, labels: Mapping[str, str] | None = None, percent: float = 100
    ) -> None:
        """Let other instances use a release on trial; with more percent, none of them leaves it."""
        trial = check_trial(number, labels, percent)
        self.get(number)
        self._move(lambda pointer: pointer.start_trial(trial))

    def promote(self, number: int, *, based_on: int | None = None) -> None:
        """Put an existing release in force for all; trials of it and of earlier ones are over.

        ``based_on``: as for :meth:`publish`.
        """
        self.get(number)

        def publish(pointer: Pointer) -> Pointer:
            self._check_base(pointer, based_on)
            return pointer.publish(number)

        self._move(publish)

    def end_trial(self, number: int) -> None:
        """End the trial of a release: its instances go back to the one for all."""
        self._move(lambda pointer: pointer.end_trial(number))

    def rollback(
        self,
        number: int,
        *,
        author: str | None = None,
        comment: str | None = None,
        based_on: int | None = None,
    ) -> Release:
        """Publish the values of an earlier release again, as a new one.

        ``based_on``: as for :meth:`publish`.
        """
        earlier = self.get(number)
        why = f"back to release {number}" if comment is None else comment
        return self._add(earlier.values, author, why, based_on, Pointer.publish, is_new=False)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._layer}>"

    # Internals

    def _pointer(self) -> tuple[Pointer, int]:
        """Read the pointer and its revision, which is 0 if nothing was published yet."""
        found = self._kv.get(self._layer.pointer)
        revision = found.mod_revision if found else 0
        return Pointer.from_json(found.value if found else None), revision

    def _add(
        self,
        values: Mapping[str, Any],
        author: str | None,
        comment: str,
        based_on: int | None,
        move: Callable[[Pointer, int], Pointer],
        *,
        is_new: bool = True,
    ) -> Release:
        """Create a release and move the pointer, in one transaction.

        ``is_new`` False: the values were published before, for a model that may have changed.
        """
        if not isinstance(values, Mapping):
            raise InvalidArgument(f"values: a mapping is needed, not {type(values).__name__}")
        self._check_values(values, is_new=is_new)
        while True:
            pointer, revision = self._pointer()
            self._check_base(pointer, based_on)
            number = pointer.latest + 1
            moved = move(pointer, number)
            ended = pointer.trials_until(moved)
            release = Release.new(number, values, _name(author), comment, ended)
            stored = put(self._layer.release(number), release.to_json())
            if self._commit(revision, moved, stored):
                return release

    def _check_base(self, pointer: Pointer, based_on: int | None) -> None:
        """Raise SettingsError if another release has come into force meanwhile."""
        if based_on is not None and pointer.release != based_on:
            text = f"release {pointer.release} of {self._layer} is in force, not {based_on}"
            raise SettingsError(f"nothing was published: {text}")

    def _move(self, change: Callable[[Pointer], Pointer]) -> None:
        while True:
            pointer, revision = self._pointer()
            if self._commit(revision, change(pointer)):
                return

    def _commit(self, revision: int, pointer: Pointer, *more: Any) -> bool:
        """Write the pointer, unless it has changed since that revision."""
        unchanged = Txn().when(mod_revision(self._layer.pointer) == revision)
        txn = unchanged.then(put(self._layer.pointer, pointer.to_json()), *more)
        return (self._kv.commit(txn, retry="exactly_once")).succeeded

    def _check_values(self, values: Mapping[str, Any], *, is_new: bool) -> None:
        """Check what instances will get: the values within all that they are merged with.

        What all environments inherit is checked in each that exists.
        """
        own = self._layer
        envs = (self._other_envs() if own.env == DEFAULT_ENV else []) or [own.env]
        for env in envs:
            parts = layers(own.app, env, self._inherits)
            others = [each for each in parts if each != own]
            releases = ReleaseReader(self._kv, others).in_force()
            present = {layer: found for layer, (_, found) in releases.items()} | {own: values}
            everything = merged(
                [self._defaults, *(present[each] for each in parts if each in present)]
            )
            try:
                self._model.check(everything)
                if is_new:
                    self._model.check_names(values, everything)
            except SettingsError as error:
                text = f"nothing was published, for in {env!r} the settings would be bad: {error}"
                raise SettingsError(text) from None

    def _other_envs(self) -> list[str]:
        start = f"{self._layer.prefix.removesuffix(f'{DEFAULT_ENV}/')}"
        end, envs = prefix_end(start), []
        position: str | bytes = start
        while found := (self._kv.range(position, end, limit=1, keys_only=True)).kvs:
            env = text_of(found[0].key).removeprefix(start).split("/")[0]
            envs.append(env)
            position = prefix_end(f"{start}{env}/")
        return [env for env in envs if env != DEFAULT_ENV]


def _number(kv: KeyValue) -> int:
    return int(kv.key.rpartition(b"/")[2])


def _name(author: str | None) -> str:
    if author is not None:
        return author
    try:
        return getpass.getuser()
    except (KeyError, OSError):  # a container without a user database
        return "unknown"
