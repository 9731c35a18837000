"""``--model`` and ``--dry-run``, for the ``settings`` commands that give instances new values."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import wraps
from typing import Any, Final

import click

from ....base.extras import install
from ....client.operations.txn import Txn
from ....client.recipes.configuration.files import read_defaults
from ....client.recipes.configuration.model import StoredModel
from ....client.recipes.configuration.release import Pointer
from ....client.sync.recipe_core import core_of
from ....client.sync.recipes.releases import Releases
from ...exits import BadArguments, Failure
from ...session import Session
from ..screen import wants_json

_OPTIONS: Final = (
    click.option(
        "--model",
        "models",
        multiple=True,
        metavar="APP=MODULE:CLASS",
        help="Validate an application's settings with its model. Repeatable.",
    ),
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

    model: type[Any] | None
    inherits: Sequence[str]
    defaults: str | None
    dry_run: bool


class CheckedReleases(Releases):
    """An application's releases, with the checks that the flags select."""

    def __init__(self, session: Session, app: str, env: str, checks: Checks) -> None:
        wants_json(session.out)  # reject an unsupported format before changing anything
        model, defaults = StoredModel(checks.model or dict), read_defaults(checks.defaults)
        super().__init__(core_of(session.etcd), app, env, checks.inherits, defaults, model)
        self._dry_run = checks.dry_run

    def validate(self, number: int) -> None:
        """Raise SettingsError if the model, if there is one, rejects a stored release."""
        if self._model.has_schema:
            self._check_values(self.get(number).values, is_new=False)

    def _commit(self, revision: int, pointer: Pointer, txn: Txn) -> bool:
        # This is the only write, so a dry run passes through every check of a real one.
        return self._dry_run or super()._commit(revision, pointer, txn)


def with_checks(command: Callable[..., None]) -> Callable[..., None]:
    """Add the flags that check a change, and pass them to the command as ``checks``."""

    @wraps(command)
    def run(
        *,
        app: str,
        models: Sequence[str],
        inherits: Sequence[str],
        defaults: str | None,
        dry_run: bool,
        **others: Any,
    ) -> None:
        if not models and (inherits or defaults is not None):
            raise BadArguments("--inherits and --defaults require --model")
        model = _load_model(app, models) if models else None
        command(app=app, checks=Checks(model, inherits, defaults, dry_run), **others)

    for option in reversed(_OPTIONS):
        option(run)
    return run


def _load_model(app: str, specs: Sequence[str]) -> type[Any]:
    try:
        from ..models import load_models
    except ModuleNotFoundError as missing:
        raise Failure(f"--model requires pydantic: {install('settings')}") from missing
    models = load_models(specs)
    if app not in models:  # A misspelled name must not turn the validation off.
        raise BadArguments(f"no --model is for {app!r}; got {', '.join(map(repr, models))}")
    return models[app]
