"""Validation and ``--dry-run``, for the ``settings`` commands that give instances new values."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import wraps
from typing import Any, Final

import click

from ....client.errors import InvalidArgument, SettingsError
from ....client.operations.txn import Txn
from ....client.recipes.configuration.files import read_defaults
from ....client.recipes.configuration.model import StoredModel
from ....client.recipes.configuration.redaction import SettingsMask
from ....client.recipes.configuration.release import Pointer, Release
from ....client.recipes.configuration.release_state import BasedOn, Head
from ....client.sync.recipe_core import core_of
from ....client.sync.recipes.releases import Releases
from ...exits import BadArguments
from ...session import Session
from ..screen import wants_json
from .masking import Masking, with_masking

_OPTIONS: Final = (
    click.option(
        "--inherits",
        multiple=True,
        metavar="APP",
        help="For --model, an application that APP inherits from. Repeatable.",
    ),
    click.option("--defaults", metavar="FILE", help="For --model, the application's defaults."),
    click.option(
        "--dry-run", is_flag=True, help="Validate and show the differences, but change nothing."
    ),
)


@dataclass(frozen=True, slots=True)
class Checks:
    """The flags that check a change before it takes effect."""

    masking: Masking = field(default_factory=Masking)
    inherits: Sequence[str] = ()
    defaults: str | None = None
    dry_run: bool = False


class _MaskingModel(StoredModel):
    """A model whose errors have no secrets, although a validator may quote any value."""

    def __init__(self, model: type[Any]) -> None:
        super().__init__(model)
        self._mask = SettingsMask(model)

    def check(self, values: Mapping[str, Any]) -> None:
        try:
            super().check(values)
        except SettingsError as error:
            raise SettingsError(self._mask.quotes([values]).redact(str(error))) from None


class CheckedReleases(Releases):
    """An application's releases, with the checks that the flags select."""

    def __init__(self, session: Session, app: str, env: str, checks: Checks) -> None:
        wants_json(session.out)  # reject an unsupported format before changing anything
        kind = checks.masking.model or dict
        model = StoredModel(kind) if checks.masking.shows_secrets else _MaskingModel(kind)
        defaults = read_defaults(checks.defaults, checks.masking.model)
        super().__init__(core_of(session.etcd), app, env, checks.inherits, defaults, model)
        self._dry_run = checks.dry_run

    def get_valid(self, number: int) -> Release:
        """Read a release. Raise SettingsError if the model, if there is one, rejects it."""
        release = self.get(number)
        self._check_values(release.values, is_new=False)
        return release

    def _head(self, based_on: BasedOn = None) -> Head:
        try:
            return super()._head(based_on)
        except InvalidArgument:  # The library's message names its own methods.
            expected = "a release number, or a token from 'pinwheel settings state'"
            raise BadArguments(f"--based-on must be {expected}; got {based_on!r:.60}") from None

    def _commit(self, revision: int, pointer: Pointer, txn: Txn) -> int:
        # This is the only write, so a dry run passes through every check of a real one.
        return revision + 1 if self._dry_run else super()._commit(revision, pointer, txn)


def with_checks(command: Callable[..., None]) -> Callable[..., None]:
    """Add the flags that check a change, and pass them to the command as ``checks``."""

    @wraps(command)
    def run(
        *,
        masking: Masking,
        inherits: Sequence[str],
        defaults: str | None,
        dry_run: bool,
        **others: Any,
    ) -> None:
        if masking.model is None and (inherits or defaults is not None):
            raise BadArguments("--inherits and --defaults require --model")
        command(checks=Checks(masking, inherits, defaults, dry_run), **others)

    for option in reversed(_OPTIONS):
        option(run)
    return with_masking(run)
