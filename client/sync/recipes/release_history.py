# Generated from client/aio/recipes/release_history.py by client/regenerate.py: edit that file.
"""The methods that read the releases of one application and environment."""

from dataclasses import replace

from ...errors import SettingsError
from ...keys import text_of
from ...recipes.configuration.release import Canary, Layer, Pointer, Release, layers
from ...recipes.configuration.release_state import BasedOn, Head, ReleaseState
from ...recipes.configuration.reports import SettingsUser
from ...recipes.configuration.values import Difference, differences
from ...runtime import events as log
from ..kv import KV
from .release_reader import ReleaseReader, newest_releases, read_events


class ReleaseHistory:
    """The part of :class:`Releases` that only reads."""

    def __init__(self, kv: KV, layer: Layer) -> None:
        self._kv = kv
        self._layer = layer

    def state(self) -> ReleaseState:
        """Read the active release and the canaries, with a token for ``based_on``.

        A change that passes the token fails if anything has changed since this read::

            state = releases.state()
            releases.publish({**state.values, "debug": False}, based_on=state.token)

        Returns:
            The state, which also exists before the first release.

        Raises:
            SettingsError: The active release is missing or cannot be parsed.
        """
        head = self._head()
        release = None
        if head.pointer.release:  # Releases are immutable, so a second read is consistent.
            release = replace(self.get(head.pointer.release), token=head.token)
        return ReleaseState(release, head.pointer.trials, head.token)

    def current(self) -> Release | None:
        """Read the active release, which all instances outside a canary use.

        Returns:
            The release with the ``token`` of :meth:`state`, or None if no release is active.
        """
        return (self.state()).release

    def trials(self) -> tuple[Canary, ...]:
        """List the running canaries.

        Returns:
            The canaries, each a release that only some instances use.
        """
        return (self._head()).pointer.trials

    def get(self, number: int) -> Release:
        """Read a release.

        Args:
            number: The release number.

        Returns:
            The release.

        Raises:
            SettingsError: The release does not exist or cannot be parsed.
        """
        return self._read(self._layer, number)

    def history(self, *, limit: int = 20) -> tuple[Release, ...]:
        """List the most recent releases, including those that were never active.

        Args:
            limit: The maximum number of releases.

        Returns:
            The releases, newest first. Their ``events`` record promotions and aborts.

        Raises:
            SettingsError: One of the releases cannot be parsed.
        """
        found = newest_releases(self._kv, self._layer, limit)
        events = read_events(self._kv, self._layer, found)
        return tuple(
            replace(Release.from_json(number, kv.value, any_depth=True), events=events[number])
            for kv in found
            if (number := self._layer.release_number(kv.key))
        )

    def diff(
        self,
        before: int | None = None,
        after: int | None = None,
        *,
        before_env: str | None = None,
        after_env: str | None = None,
    ) -> tuple[Difference, ...]:
        """Compare two releases, in this environment or across environments.

        Inherited settings are not compared. ``diff(after_env="staging")`` shows what
        ``copy_from("staging")`` would change.

        Args:
            before: The number of the release to compare from. None is the active release.
            after: The number of the release to compare to. None is the active release.
            before_env: The environment of ``before``. None is this environment.
            after_env: The environment of ``after``. None is this environment.

        Returns:
            The settings that differ.

        Raises:
            SettingsError: One of the releases does not exist.
            InvalidArgument: An environment name is invalid.
        """
        old = self._read(self._in_env(before_env), before)
        new = self._read(self._in_env(after_env), after)
        return differences(old.values, new.values)

    def users(self) -> tuple[SettingsUser, ...]:
        """List the running instances of this application and environment.

        A report that cannot be parsed is skipped with a warning.

        Returns:
            Each instance with the releases that it runs, sorted by instance name.
        """
        users = []
        for kv in self._kv.range(self._layer.instances, prefix=True):
            try:
                users.append(SettingsUser.from_json(kv.value))
            except SettingsError as error:
                log.settings_doubtful(text_of(kv.key), str(error))
        return tuple(sorted(users, key=lambda user: user.instance))

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._layer}>"

    def _head(self, based_on: BasedOn = None) -> Head:
        """Read the pointer. Raises SettingsConflict if it does not match ``based_on``."""
        head = Head.parse(self._layer, self._kv.get(self._layer.pointer))
        head.check(based_on)
        return head

    def _in_env(self, env: str | None) -> Layer:
        return self._layer if env is None else layers(self._layer.app, env, ())[-1]

    def _read(self, layer: Layer, number: int | None) -> Release:
        """Read a release, or the active one if ``number`` is None. Raises SettingsError."""
        if number is None:
            pointer = self._kv.get(layer.pointer)
            number = Pointer.from_json(pointer.value if pointer else None).release
            if not number:
                hint = self._env_hint(layer)
                raise SettingsError(f"{layer} has no active release{hint}")
        found = self._kv.get(layer.release(number))
        if found is None:
            hint = self._env_hint(layer)
            raise SettingsError(f"{layer} has no release {number}{hint}")
        return Release.from_json(number, found.value)

    def _env_hint(self, layer: Layer) -> str:
        """Name the other environments for an error message, if this one does not exist."""
        if self._kv.get(layer.pointer):
            return ""
        missing = ReleaseReader(self._kv, [layer]).missing_env()
        return f"; {missing.hint}" if missing.others else ""


__generated__ = True  # for process/reentrancy.py
