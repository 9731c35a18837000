"""The ``settings`` command group."""

from typing import Any

import click

from ...exits import BadArguments
from ...flags import Verbs
from . import canaries, inspection, publishing
from .history import history


class _Settings(Verbs):
    def invoke(self, ctx: click.Context) -> Any:
        """Run a subcommand, giving a missing argument the same exit code as in other commands."""
        try:
            return super().invoke(ctx)
        except click.MissingParameter as error:
            raise BadArguments(error.format_message()) from None


@click.group(
    cls=_Settings,
    commands=[*inspection.COMMANDS, history, *publishing.COMMANDS, *canaries.COMMANDS],
    short_help="Publish and inspect dynamic configuration.",
)
def settings() -> None:
    """Publish and inspect the settings of applications.

    Every change is a new release, and can be rolled back. Settings are read from TOML, YAML, JSON,
    .env, .properties and INI files.
    """
