"""Publishing releases of an application's dynamic configuration."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ....base import environment
from ...endpoints import PathLike
from ...errors import InvalidArgument, SettingsError
from ...keys import prefix_end, text_of
from ...operations.compare import mod_revision
from ...operations.txn import Txn, put
from ...recipes.configuration.files import read_defaults
from ...recipes.configuration.model import StoredModel, Values
from ...recipes.configuration.release import (
    Canary,
    Layer,
    Pointer,
    Release,
    SettingsUser,
    check_size,
    check_trial,
    layers,
    stored_form,
)
from ...recipes.configuration.resolved_secrets import RESOLVED
from ...recipes.configuration.selection import Selection
from ...recipes.configuration.values import DEFAULT_ENV, Difference, differences, merged
from ..recipe_core import AsyncRecipeCore, kv_of
from .release_reader import ReleaseReader, newest_releases
lazy from ...recipes.configuration.instances import check_references_kept


class AsyncReleases:
    """The release history of an application's settings in one environment.

    Create it with :meth:`AsyncClient.releases`. Every change is a new release with an author, a
    time and a comment, and takes effect atomically.
    """

    def __init__(
        self,
        core: AsyncRecipeCore,
        app: str,
        env: str,
        inherits: str | Iterable[str],
        defaults: Mapping[str, Any],
        model: StoredModel,
    ) -> None:
        self._kv = kv_of(core)
        self._inherits = inherits
        self._defaults = defaults
        self._model = model
        self._layer: Layer = layers(app, env, inherits)[-1]

    # Reading

    async def current(self) -> Release | None:
        """Read the active release, which all instances outside a canary use.

        Returns:
            The release, or None if no release is active.
        """
        pointer, _ = await self._pointer()
        return await self.get(pointer.release) if pointer.release else None

    async def trials(self) -> tuple[Canary, ...]:
        """List the running canaries.

        Returns:
            The canaries, each a release that only some instances use.
        """
        pointer, _ = await self._pointer()
        return pointer.trials

    async def get(self, number: int) -> Release:
        """Read a release.

        Args:
            number: The release number.

        Returns:
            The release.

        Raises:
            SettingsError: The release does not exist or cannot be parsed.
        """
        return await self._read(self._layer, number)

    async def history(self, *, limit: int = 20) -> tuple[Release, ...]:
        """List the most recent releases, including those that were never active.

        Args:
            limit: The maximum number of releases.

        Returns:
            The releases, newest first.

        Raises:
            SettingsError: One of the releases cannot be parsed.
        """
        found = await newest_releases(self._kv, self._layer, limit)
        return tuple(
            Release.from_json(number, kv.value, any_depth=True)
            for kv in found
            if (number := self._layer.release_number(kv.key))
        )

    async def diff(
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
        old = await self._read(self._in_env(before_env), before)
        new = await self._read(self._in_env(after_env), after)
        return differences(old.values, new.values)

    async def users(self) -> tuple[SettingsUser, ...]:
        """List the running instances that use these settings.

        Returns:
            Each instance with the releases that it runs, sorted by instance name.
        """
        found = await self._kv.range(self._layer.instances, prefix=True)
        users = (SettingsUser.from_json(kv.value) for kv in found)
        return tuple(sorted(users, key=lambda user: user.instance))

    # Publishing

    async def publish(
        self,
        values: Values,
        *,
        author: str | None = None,
        comment: str = "",
        based_on: int | None = None,
    ) -> Release:
        """Publish a new release and activate it for all instances.

        This ends all canaries. The release lists them in ``ended_trials``.

        An instance of the model is stored as JSON, under the aliases that the model reads. Fields
        that were never set on a pydantic model are left out, so inherited settings still apply. A
        dataclass has all of its fields stored. Secrets must be ``secret://`` references.

        An instance is rejected if it replaces an active reference with plaintext, sets a field that
        only its subclass declares, or would load as different values. Publish a mapping instead.

        To change one setting, edit the values of :meth:`current`. An application's live settings
        also hold inherited values and resolved secrets.

        Args:
            values: The complete settings for this application and environment, as a mapping or
                an instance of the model.
            author: The author to record. None uses this process's user name.
            comment: A description of the change.
            based_on: The number of the release that the change is based on. Nothing is published
                if a different release is active. None skips the check.

        Returns:
            The new release.

        Raises:
            SettingsError: The values fail validation, or ``based_on`` is not the active release.
            InvalidArgument: ``values`` cannot be stored as JSON, exceeds 1,000,000 bytes or 100
                levels, holds a secret that ``resolve=`` returned, or is an instance that holds a
                secret in plaintext.
        """
        return await self._add(values, author, comment, based_on, Pointer.publish)

    async def start_trial(
        self,
        values: Values,
        *,
        labels: Mapping[str, str] | None = None,
        percent: float = 100,
        author: str | None = None,
        comment: str = "",
        based_on: int | None = None,
    ) -> Release:
        """Publish a canary release, which only some instances use.

        Args:
            values: The complete settings for this application and environment, as a mapping or
                an instance of the model. See :meth:`publish`.
            labels: Labels that an instance must all have to take part. None matches every instance.
            percent: The percentage of matching instances that take part, above 0 and up to 100.
                The selection is deterministic.
            author: The author to record. None uses this process's user name.
            comment: A description of the change.
            based_on: The number of the release that must be active. None skips the check.

        Returns:
            The new release.

        Raises:
            SettingsError: The values fail validation, or ``based_on`` is not the active release.
            InvalidArgument: ``values``, ``labels`` or ``percent`` is invalid.
        """
        trial = check_trial(1, labels, percent)

        def move(pointer: Pointer, number: int) -> Pointer:
            return pointer.start_trial(Canary(number, trial.labels, trial.percent))

        return await self._add(values, author, comment, based_on, move)

    async def widen_trial(
        self, number: int, *, labels: Mapping[str, str] | None = None, percent: float = 100
    ) -> None:
        """Change which instances use a canary release.

        Args:
            number: The release number.
            labels: Labels that replace the canary's current ones. None matches every instance.
            percent: The percentage of matching instances that take part. Raising it keeps the
                instances that were already selected.

        Raises:
            SettingsError: The release does not exist.
            InvalidArgument: ``labels`` or ``percent`` is invalid.
        """
        trial = check_trial(number, labels, percent)
        await self.get(number)
        await self._move(lambda pointer: pointer.start_trial(trial))

    async def promote(self, number: int, *, based_on: int | None = None) -> None:
        """Activate an existing release for all instances.

        This ends the canaries of that release and of all earlier ones.

        Args:
            number: The release number.
            based_on: The number of the release that must be active. None skips the check.

        Raises:
            SettingsError: The release does not exist, or ``based_on`` is not the active release.
        """
        await self.get(number)

        def publish(pointer: Pointer) -> Pointer:
            self._check_base(pointer, based_on)
            return pointer.publish(number)

        await self._move(publish)

    async def end_trial(self, number: int) -> None:
        """End a canary. Its instances return to the active release, unless in another canary.

        Args:
            number: The canary's release number. A release without a canary is ignored.
        """
        await self._move(lambda pointer: pointer.end_trial(number))

    async def rollback(
        self,
        number: int,
        *,
        author: str | None = None,
        comment: str | None = None,
        based_on: int | None = None,
    ) -> Release:
        """Roll back by publishing the values of an earlier release as a new release.

        Args:
            number: The number of the release to roll back to.
            author: The author to record. None uses this process's user name.
            comment: A description of the change. None records ``back to release <number>``.
            based_on: The number of the release that must be active. None skips the check.

        Returns:
            The new release.

        Raises:
            SettingsError: The release does not exist, its values fail validation, or ``based_on``
                is not the active release.
        """
        earlier = await self.get(number)
        why = f"back to release {number}" if comment is None else comment
        return await self._add(earlier.values, author, why, based_on, Pointer.publish, is_new=False)

    async def copy_from(
        self,
        env: str,
        number: int | None = None,
        *,
        only: str | Iterable[str] | None = None,
        exclude: str | Iterable[str] = (),
        author: str | None = None,
        comment: str | None = None,
        based_on: int | None = None,
    ) -> Release:
        """Publish the values of another environment's release as a new release in this one.

        By default, the copy replaces all of this environment's own settings. With ``only`` or
        ``exclude``, the settings that are not selected stay as they are. A selected setting that
        the source lacks is removed. Lists are copied whole, and secret references unchanged. Like
        :meth:`publish`, a copy ends all canaries.

        Args:
            env: The environment to copy from.
            number: The number of the release to copy. None copies the active release.
            only: The settings or sections to copy, as :meth:`diff` names them, such as
                ``["features", "db.pool_size"]``. None copies all of them.
            exclude: The settings or sections to leave unchanged, even if ``only`` covers them.
            author: The author to record. None uses this process's user name.
            comment: A description of the change. None records the source environment and release.
            based_on: The number of the release that must be active in this environment. None skips
                the check.

        Returns:
            The new release.

        Raises:
            SettingsError: The release does not exist, its values fail validation in this
                environment, or ``based_on`` is not the active release.
            InvalidArgument: ``env`` is invalid or is this environment, ``only`` is empty, a path is
                in neither release, or the selection would make a name both a value and a section.
        """
        selection = Selection.of(only, exclude)
        if selection.only is not None and not selection.only:
            raise InvalidArgument("only must name at least one setting; pass None to copy all")
        source = self._in_env(env)
        if source == self._layer:
            raise InvalidArgument(f"the source and target environments must differ; got {env!r}")
        copied = await self._read(source, number)
        verb = "copied" if selection.is_everything else "copied selected settings"
        why = f"{verb} from {env} release {copied.number}" if comment is None else comment
        if not selection.is_everything:
            return await self._copy_part(copied, selection, author, why, based_on)
        return await self._add(copied.values, author, why, based_on, Pointer.publish, is_new=False)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._layer}>"

    # Internals

    async def _copy_part(
        self,
        copied: Release,
        selection: Selection,
        author: str | None,
        why: str,
        based_on: int | None,
    ) -> Release:
        """Publish a partial copy. Start over after a concurrent release, which it would undo."""
        pointer, _ = await self._pointer()
        while True:
            self._check_base(pointer, based_on)
            base = pointer.release
            values = selection.apply(copied.values, (await self.get(base)).values if base else {})
            try:
                return await self._add(values, author, why, base, Pointer.publish, is_new=False)
            except SettingsError:
                pointer, _ = await self._pointer()
                if pointer.release == base:
                    raise

    def _in_env(self, env: str | None) -> Layer:
        return self._layer if env is None else layers(self._layer.app, env, ())[-1]

    async def _read(self, layer: Layer, number: int | None) -> Release:
        """Read a release, or the active one if ``number`` is None. Raises SettingsError."""
        if number is None:
            pointer = await self._kv.get(layer.pointer)
            number = Pointer.from_json(pointer.value if pointer else None).release
            if not number:
                hint = await self._env_hint(layer)
                raise SettingsError(f"{layer} has no active release{hint}")
        found = await self._kv.get(layer.release(number))
        if found is None:
            hint = await self._env_hint(layer)
            raise SettingsError(f"{layer} has no release {number}{hint}")
        return Release.from_json(number, found.value)

    async def _env_hint(self, layer: Layer) -> str:
        """Name the other environments for an error message, if this one does not exist."""
        if await self._kv.get(layer.pointer):
            return ""
        missing = await ReleaseReader(self._kv, [layer]).missing_env()
        return f"; {missing.hint}" if missing.others else ""

    async def _pointer(self) -> tuple[Pointer, int]:
        """Read the pointer and its mod_revision, which is 0 if nothing has been published."""
        found = await self._kv.get(self._layer.pointer)
        revision = found.mod_revision if found else 0
        return Pointer.from_json(found.value if found else None), revision

    async def _add(
        self,
        given: Values,
        author: str | None,
        comment: str,
        based_on: int | None,
        move: Callable[[Pointer, int], Pointer],
        *,
        is_new: bool = True,
    ) -> Release:
        """Create a release and move the pointer in one transaction.

        ``is_new=False`` allows unknown names, because the model may have changed since the values
        were first published.
        """
        check_size(given)
        RESOLVED.check_absent(given)
        values = self._model.stored_values(given)
        if self._model.is_instance(given):
            check_size(values)
            await self._check_references_kept(values)
        await self._check_values(stored_form(values), is_new=is_new)
        last_stored = 0
        while True:
            pointer, revision = await self._pointer()
            self._check_base(pointer, based_on)
            number = max(pointer.latest, last_stored) + 1
            moved = move(pointer, number)
            ended = pointer.trials_until(moved)
            release = Release.new(number, values, _name(author), comment, ended)
            key = self._layer.release(number)
            txn = Txn().when(mod_revision(key) == 0).then(put(key, release.to_json()))
            if await self._commit(revision, moved, txn):
                return release
            last_stored = await self._last_stored(number)

    async def _last_stored(self, first: int) -> int:
        """Return the highest stored release number from ``first`` on, or 0.

        It exceeds the pointer's ``latest`` if the pointer was deleted or overwritten by hand.
        """
        start, end = self._layer.release(first), prefix_end(self._layer.releases)
        found = await self._kv.range(start, end, keys_only=True)
        return max((self._layer.release_number(kv.key) for kv in found), default=0)

    def _check_base(self, pointer: Pointer, based_on: int | None) -> None:
        """Raise SettingsError if ``based_on`` is no longer the active release."""
        if based_on is not None and pointer.release != based_on:
            text = f"the active release of {self._layer} is {pointer.release}, not {based_on}"
            raise SettingsError(f"nothing was published: {text}")

    async def _move(self, change: Callable[[Pointer], Pointer]) -> None:
        while True:
            pointer, revision = await self._pointer()
            if await self._commit(revision, change(pointer), Txn()):
                return

    async def _commit(self, revision: int, pointer: Pointer, txn: Txn) -> bool:
        """Commit ``txn`` and the pointer, unless that changed after ``revision``."""
        txn = txn.when(mod_revision(self._layer.pointer) == revision)
        txn = txn.then(put(self._layer.pointer, pointer.to_json()))
        return (await self._kv.commit(txn, retry="exactly_once")).succeeded

    async def _check_values(self, values: Mapping[str, Any], *, is_new: bool) -> None:
        """Validate the values as instances will see them, merged with all other layers.

        Values for the default environment are validated in every environment that inherits them.
        Without a model, no other layer is read, so the publisher needs no access to them.
        """
        own, has_schema = self._layer, self._model.has_schema
        is_inherited = has_schema and own.env == DEFAULT_ENV
        for env in (await self._other_envs() if is_inherited else []) or [own.env]:
            parts = layers(own.app, env, self._inherits) if has_schema else (own,)
            others = [each for each in parts if each != own]
            releases = await ReleaseReader(self._kv, others).read_active()
            present = {layer: found for layer, (_, found) in releases.items()} | {own: values}
            everything = merged(
                [self._defaults, *(present[each] for each in parts if each in present)]
            )
            try:
                self._model.check(everything)
                if is_new:
                    self._model.check_names(values, everything)
            except SettingsError as error:
                text = f"validation failed for environment {env!r}: {error}"
                raise SettingsError(text) from None

    async def _check_references_kept(self, values: Mapping[str, Any]) -> None:
        """Raise InvalidArgument if the values would replace a secret reference with plaintext."""
        parts = layers(self._layer.app, self._layer.env, self._inherits)
        releases = await ReleaseReader(self._kv, parts).read_active()
        active = (releases[each][1] for each in parts if each in releases)
        check_references_kept(merged([self._defaults, *active]), values)

    async def _other_envs(self) -> list[str]:
        start = f"{self._layer.prefix.removesuffix(f'{DEFAULT_ENV}/')}"
        end, envs = prefix_end(start), []
        position: str | bytes = start
        while found := (await self._kv.range(position, end, limit=1, keys_only=True)).kvs:
            env = text_of(found[0].key).removeprefix(start).split("/")[0]
            envs.append(env)
            position = prefix_end(f"{start}{env}/")
        return [env for env in envs if env != DEFAULT_ENV]


def _name(author: str | None) -> str:
    if author is not None:
        return author
    try:
        return environment.current().username()
    except KeyError, OSError:  # a container without a user database
        return "unknown"


def new_releases(
    core: AsyncRecipeCore,
    app: str,
    model: Any,
    env: str,
    inherits: str | Iterable[str],
    defaults: Mapping[str, Any] | PathLike | None,
) -> AsyncReleases:
    """Implement :meth:`AsyncClient.releases`."""
    return AsyncReleases(core, app, env, inherits, read_defaults(defaults), StoredModel(model))
