# Generated from client/aio/recipes/release_writer.py by client/regenerate.py: edit that file.
"""The validation and the transactions that all changes to releases share."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ....base import environment
from ...errors import SettingsError
from ...keys import prefix_end, text_of
from ...operations.compare import mod_revision
from ...operations.txn import Txn, delete, put
from ...recipes.configuration.model import StoredModel, Values
from ...recipes.configuration.release import (
    Canary,
    Pointer,
    Release,
    check_size,
    layers,
    stored_form,
)
from ...recipes.configuration.release_state import BasedOn, Head
from ...recipes.configuration.resolved_secrets import RESOLVED
from ...recipes.configuration.values import DEFAULT_ENV, check_no_embedded_reference, merged
from ...runtime import events
from ..recipe_core import RecipeCore, kv_of
from .release_history import ReleaseHistory
from .release_reader import ReleaseReader
lazy from ...recipes.configuration.instances import check_references_kept


class ReleaseWriter(ReleaseHistory):
    """The part of :class:`Releases` that validates values and moves the pointer."""

    def __init__(
        self,
        core: RecipeCore,
        app: str,
        env: str,
        inherits: str | Iterable[str],
        defaults: Mapping[str, Any],
        model: StoredModel,
    ) -> None:
        super().__init__(kv_of(core), layers(app, env, inherits)[-1])
        self._inherits = inherits
        self._defaults = defaults
        self._model = model

    # Writing

    def _add(
        self,
        values: Mapping[str, Any],
        author: str | None,
        comment: str,
        based_on: BasedOn,
        move: Callable[[Pointer, int], Pointer] = Pointer.publish,
        records: Sequence[tuple[str, str]] = (),
    ) -> tuple[Release, Pointer]:
        """Create a release, move the pointer and put ``records`` in one transaction.

        ``values`` come from :meth:`_validated`. Returns the release and the new pointer.
        """
        RESOLVED.check_arguments(author=author)
        last_stored = 0
        while True:
            head = self._head(based_on)
            number = max(head.pointer.latest, last_stored) + 1
            moved = move(head.pointer, number)
            ended = head.pointer.trials_until(moved)
            release = Release.new(number, values, author_name(author), comment, ended)
            release = replace(release, previous=head.pointer.release, canary=moved.canary(number))
            key = self._layer.release(number)
            txn = Txn().when(mod_revision(key) == 0).then(put(key, release.to_json()))
            # A deleted release of the same number may have left its canary's events behind.
            txn = txn.then(delete(self._layer.rollout(number)))
            txn = txn.then(*(put(*record) for record in records))
            if after := self._move(head, moved, txn):
                self._log_ended(number, ended)
                return replace(release, token=after.token), moved
            last_stored = self._last_stored(number)

    def _last_stored(self, first: int) -> int:
        """Return the highest stored release number from ``first`` on, or 0.

        It exceeds the pointer's ``latest`` if the pointer was deleted or overwritten by hand.
        """
        start, end = self._layer.release(first), prefix_end(self._layer.releases)
        found = self._kv.range(start, end, keys_only=True)
        return max((self._layer.release_number(kv.key) for kv in found), default=0)

    def _move(self, head: Head, pointer: Pointer, txn: Txn) -> Head | None:
        """Replace ``head`` with a pointer, and commit ``txn``. Return None after a conflict."""
        revision = self._commit(head.revision, pointer, txn)
        return Head(self._layer, pointer, revision) if revision else None

    def _commit(self, revision: int, pointer: Pointer, txn: Txn) -> int:
        """Write unless the pointer changed after ``revision``. Return the new revision, or 0."""
        txn = txn.when(mod_revision(self._layer.pointer) == revision)
        txn = txn.then(put(self._layer.pointer, pointer.to_json()))
        result = self._kv.commit(txn, retry="exactly_once")
        return result.revision if result.succeeded else 0

    def _log_ended(self, number: int, ended: Sequence[Canary]) -> None:
        if ended:
            numbers = [canary.release for canary in ended]
            events.settings_canaries_ended(self._layer.app, self._layer.env, number, numbers)

    # Validation

    def _validated(self, given: Values, *, is_new: bool = True) -> Mapping[str, Any]:
        """Return the values to store.

        ``is_new=False`` allows unknown names, because the model may have changed since the values
        were first published.
        """
        check_size(given)
        values = self._model.stored_values(given)
        if is_instance := self._model.is_instance(given):
            check_size(values)
        stored = stored_form(values)
        # A rollback or copy writes nothing that etcd does not hold already.
        if is_new and RESOLVED.is_in(stored, self._layer.app):
            RESOLVED.check_absent(stored, self._layer.app, published=(self.state()).values)
        if is_new:
            check_no_embedded_reference(stored)
        if is_instance:
            self._check_references_kept(values)
        self._check_values(stored, is_new=is_new)
        return values

    def _check_values(self, values: Mapping[str, Any], *, is_new: bool) -> None:
        """Validate the values as instances will see them, merged with all other layers.

        Values for the default environment are validated in every environment that inherits them.
        Without a model, no other layer is read, so the publisher needs no access to them.
        """
        own, has_schema = self._layer, self._model.has_schema
        is_inherited = has_schema and own.env == DEFAULT_ENV
        for env in (self._other_envs() if is_inherited else []) or [own.env]:
            parts = layers(own.app, env, self._inherits) if has_schema else (own,)
            others = [each for each in parts if each != own]
            releases = ReleaseReader(self._kv, others).read_active()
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

    def _check_references_kept(self, values: Mapping[str, Any]) -> None:
        """Raise InvalidArgument if the values would replace a secret reference with plaintext."""
        parts = layers(self._layer.app, self._layer.env, self._inherits)
        releases = ReleaseReader(self._kv, parts).read_active()
        active = (releases[each][1] for each in parts if each in releases)
        check_references_kept(merged([self._defaults, *active]), values)

    def _other_envs(self) -> list[str]:
        start = f"{self._layer.prefix.removesuffix(f'{DEFAULT_ENV}/')}"
        end, envs = prefix_end(start), []
        position: str | bytes = start
        while found := (self._kv.range(position, end, limit=1, keys_only=True)).kvs:
            env = text_of(found[0].key).removeprefix(start).split("/")[0]
            envs.append(env)
            position = prefix_end(f"{start}{env}/")
        return [env for env in envs if env != DEFAULT_ENV]


def comment_text(comment: str | None, generated: str = "") -> str:
    """Return the comment to record. Only the caller's own can hold a resolved secret."""
    RESOLVED.check_arguments(comment=comment)
    return generated if comment is None else comment


def author_name(author: str | None) -> str:
    """Return the author to record, which defaults to this process's user name."""
    if author is not None:
        return author
    try:
        return environment.current().username()
    except KeyError, OSError:  # a container without a user database
        return "unknown"


__generated__ = True  # for process/reentrancy.py
