# Generated from client/aio/recipes/releases.py by client/regenerate.py: edit that file.
"""Publishing releases of an application's dynamic configuration.

The class is built up by subject: release_history.py reads, release_writer.py validates and writes,
release_canaries.py manages canaries, and this module activates releases for all instances.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from ...arguments import whole_number
from ...endpoints import PathLike
from ...errors import InvalidArgument, SettingsConflict, SettingsError
from ...recipes.configuration.files import read_defaults
from ...recipes.configuration.model import StoredModel, Values
from ...recipes.configuration.release import Canary, Pointer, Release
from ...recipes.configuration.release_state import BasedOn, Head
from ...recipes.configuration.selection import Selection
from ..recipe_core import RecipeCore
from .release_canaries import ReleaseCanaries
from .release_writer import comment_text


class Releases(ReleaseCanaries):
    """The release history of an application's settings in one environment.

    Create it with :meth:`Client.releases`. Every change is a new release with an author, a
    time and a comment, and takes effect atomically.
    """

    def publish(
        self,
        values: Values,
        *,
        author: str | None = None,
        comment: str = "",
        based_on: BasedOn = None,
    ) -> Release:
        """Publish a new release and activate it for all instances.

        This ends all canaries. The release lists them in ``ended_trials``.

        An instance of the model is stored as JSON, under the aliases that the model reads. Fields
        that were never set on a pydantic model are left out, so inherited settings still apply. A
        dataclass has all of its fields stored. Secrets must be ``secret://`` references.

        An instance is rejected if it replaces an active reference with plaintext, sets a field that
        only its subclass declares, or would load as different values. Publish a mapping instead.

        To change one setting, edit the values of :meth:`state` and pass its token. An application's
        live settings also hold inherited values and resolved secrets.

        Args:
            values: The complete settings for this application and environment, as a mapping or
                an instance of the model.
            author: The author to record. None uses this process's user name.
            comment: A description of the change.
            based_on: The state that the change is based on. A token from :meth:`state` fails the
                call after any change, including one to a canary. A release number fails it only
                if a different release is active. None skips the check.

        Returns:
            The new release.

        Raises:
            SettingsConflict: The state does not match ``based_on``.
            SettingsError: The values fail validation.
            InvalidArgument: ``values`` cannot be stored as JSON, exceeds 1,000,000 bytes or 100
                levels, holds a secret that ``resolve=`` returned, or is an instance that holds a
                secret in plaintext.
        """
        release, _ = self._add(self._validated(values), author, comment_text(comment), based_on)
        return release

    def rollback(
        self,
        number: int,
        *,
        author: str | None = None,
        comment: str | None = None,
        based_on: BasedOn = None,
    ) -> Release:
        """Roll back by publishing the values of an earlier release as a new release.

        Args:
            number: The number of the release to roll back to.
            author: The author to record. None uses this process's user name.
            comment: A description of the change. None records ``back to release <number>``.
            based_on: A token from :meth:`state`, or the number of the release that must be active.
                None skips the check.

        Returns:
            The new release.

        Raises:
            SettingsConflict: The state does not match ``based_on``.
            SettingsError: The release does not exist, or its values fail validation.
        """
        earlier = self.get(number)
        why = comment_text(comment, f"back to release {number}")
        return self._republish(earlier.values, author, why, based_on)

    def copy_from(
        self,
        env: str,
        number: int | None = None,
        *,
        only: str | Iterable[str] | None = None,
        exclude: str | Iterable[str] = (),
        author: str | None = None,
        comment: str | None = None,
        based_on: BasedOn = None,
    ) -> Release:
        """Publish the values of another environment's release as a new release in this one.

        By default, the copy replaces all of this environment's own settings. With ``only`` or
        ``exclude``, the settings that are not selected stay as they are. A selected setting that
        the source lacks is removed. Secret references are copied unchanged. Like
        :meth:`publish`, a copy ends all canaries.

        Args:
            env: The environment to copy from.
            number: The number of the release to copy. None copies the active release.
            only: The paths of the settings, sections or list items to copy, such as
                ``["features", "db.hosts[0]"]``. None copies all of them.
            exclude: The settings or sections to leave unchanged, even if ``only`` covers them.
            author: The author to record. None uses this process's user name.
            comment: A description of the change. None records the source environment and release.
            based_on: A token from :meth:`state`, or the number of the release that must be active
                in this environment. None skips the check.

        Returns:
            The new release.

        Raises:
            SettingsConflict: The state does not match ``based_on``.
            SettingsError: The release does not exist, or its values fail validation in this
                environment.
            InvalidArgument: ``env`` is invalid or is this environment, ``only`` is empty, a path is
                in neither release, or the selection would make a name both a value and a section.
        """
        selection = Selection.of(only, exclude)
        if selection.only is not None and not selection.only:
            raise InvalidArgument("only must name at least one setting; pass None to copy all")
        source = self._in_env(env)
        if source == self._layer:
            raise InvalidArgument(f"the source and target environments must differ; got {env!r}")
        copied = self._read(source, number)
        verb = "copied" if selection.is_everything else "copied selected settings"
        why = comment_text(comment, f"{verb} from {env} release {copied.number}")
        if not selection.is_everything:
            return self._copy_part(copied, selection, author, why, based_on)
        return self._republish(copied.values, author, why, based_on)

    def undo(
        self,
        number: int,
        *,
        author: str | None = None,
        comment: str | None = None,
        based_on: BasedOn = None,
    ) -> Release:
        """Undo the activation of a release, if nothing has changed since.

        One transaction rolls back to the release that was active before, and resumes the canaries
        that were running then.

        Args:
            number: The number of the release that was just published or promoted.
            author: The author to record. None uses this process's user name.
            comment: A description of the change. None records ``back to release <number>``.
            based_on: A token from :meth:`state`, or the number of the release that must be active.
                None skips the check.

        Returns:
            The new release.

        Raises:
            SettingsConflict: Activating the release is not the latest change, or the state does
                not match ``based_on``. Use :meth:`rollback` instead.
            SettingsError: No earlier release is recorded, or its values fail validation.
        """
        head = self._head(based_on)
        previous, ended = self._activation(head, whole_number("number", number, 1))
        values = self._validated((self.get(previous)).values, is_new=False)
        records = [self._record(head, "resumed", each, author) for each in ended]
        # If the change was itself an undo, the canaries that it resumed must end again.
        kept = []
        for canary in head.pointer.trials:
            rollout = self._rollout(canary.release)
            resumption = rollout.last("resumed") if rollout.revision == head.revision else None
            if not (resumption and resumption.previous == previous and canary.release < number):
                kept.append(canary)

        def move(pointer: Pointer, new: int) -> Pointer:
            return replace(pointer.publish(new), trials=tuple(kept)).resume(ended)

        why = comment_text(comment, f"back to release {previous}")
        release, _ = self._add(values, author, why, head.token, move, records)
        return release

    def _activation(self, head: Head, number: int) -> tuple[int, tuple[Canary, ...]]:
        """Return the release and the canaries that the latest change replaced with ``number``."""
        refusal = f"cannot undo release {number} of {self._layer}"
        rollout = self._rollout(number)
        stored = self._kv.get(self._layer.release(number))
        release = Release.from_json(number, stored.value, any_depth=True) if stored else None
        # Keys that were copied from another cluster share a revision, so contents must match too.
        is_active = head.pointer.release == number
        is_newest = (
            stored and stored.mod_revision == head.revision and head.pointer.latest == number
        )
        promotion = rollout.last("promoted") if rollout.revision == head.revision else None
        previous: int | None
        if is_active and promotion:
            previous, ended = promotion.previous, (*promotion.ended_trials, promotion.canary)
        elif is_active and is_newest and release and not release.canary:
            previous, ended = release.previous, release.ended_trials
        else:
            raise SettingsConflict(
                f"{refusal}: activating it is not the latest change ({head.describe()});"
                " roll back instead"
            )
        if not previous:
            raise SettingsError(f"{refusal}: no earlier release is recorded; roll back instead")
        return previous, ended

    def _republish(
        self, values: Mapping[str, Any], author: str | None, comment: str, based_on: BasedOn
    ) -> Release:
        """Activate values that have been published before."""
        stored = self._validated(values, is_new=False)
        release, _ = self._add(stored, author, comment, based_on)
        return release

    def _copy_part(
        self,
        copied: Release,
        selection: Selection,
        author: str | None,
        why: str,
        based_on: BasedOn,
    ) -> Release:
        """Publish a partial copy. Start over after a concurrent release, which it would undo."""
        while True:
            base = (self._head(based_on)).pointer.release
            values = selection.apply(copied.values, (self.get(base)).values if base else {})
            try:
                return self._republish(values, author, why, based_on or base)
            except SettingsConflict:
                continue  # With based_on, the next read raises.


def new_releases(
    core: RecipeCore,
    app: str,
    model: Any,
    env: str,
    inherits: str | Iterable[str],
    defaults: Mapping[str, Any] | PathLike | None,
) -> Releases:
    """Implement :meth:`Client.releases`."""
    return Releases(core, app, env, inherits, read_defaults(defaults, model), StoredModel(model))


__generated__ = True  # for process/reentrancy.py
