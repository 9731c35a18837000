"""``--model`` and ``--show-secrets``, which decide what the ``settings`` commands mask."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import wraps
from typing import Any, Final

import click

from ....base.extras import install
from ....client.recipes.configuration.redaction import SettingsMask
from ...exits import BadArguments, Failure

_OPTIONS: Final = (
    click.option(
        "--model",
        "models",
        multiple=True,
        metavar="APP=MODULE:CLASS",
        help="An application's model, which validates changes and marks secrets. Repeatable.",
    ),
    click.option("--show-secrets", is_flag=True, help="Print secrets instead of masking them."),
)


@dataclass(frozen=True, slots=True)
class Masking:
    """The masking of output for people. JSON and saved files are always exact."""

    model: type[Any] | None = None
    shows_secrets: bool = False

    def values(self, values: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return settings as they may be printed."""
        return values if self.shows_secrets else SettingsMask(self.model).masked(values)

    def messages(self, releases: Iterable[Mapping[str, Any]]) -> Callable[[str], str]:
        """Return a function that masks a comment or error, which may quote these settings."""
        return str if self.shows_secrets else SettingsMask(self.model).quotes(releases).mask


def with_masking(command: Callable[..., None]) -> Callable[..., None]:
    """Add the flags for masking, and pass them to the command as ``masking``."""

    @wraps(command)
    def run(*, app: str, models: Sequence[str], show_secrets: bool, **others: Any) -> None:
        model = _load_model(app, models) if models else None
        command(app=app, masking=Masking(model, show_secrets), **others)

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
