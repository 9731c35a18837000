"""The shared arguments of the ``settings`` commands, and the releases that they name."""

from collections.abc import Mapping
from typing import Any, Final

import click

from ....client.errors import SettingsError
from ....client.recipes.configuration.release import Release, layers
from ....client.recipes.configuration.release_state import BasedOn
from ....client.recipes.configuration.values import DEFAULT_ENV
from ....client.sync.recipes.release_reader import ReleaseReader
from ....client.sync.recipes.releases import Releases
from ...exits import Failure
from ...output import stderr
from ...session import Session
from ..screen import wants_json

app_argument: Final = click.argument("app")
number_argument: Final = click.argument("number", type=int)
env_option: Final = click.option(
    "--env",
    metavar="ENV",
    default=DEFAULT_ENV,
    show_default=True,
    help="The environment. All others inherit from 'default'.",
)
require_env_option: Final = click.option(
    "--require-env", is_flag=True, help="Fail if the environment does not exist yet."
)
comment_option: Final = click.option("-m", "--comment", help="Describe the change in the history.")
author_option: Final = click.option("--author", help="The author to record.  [default: your login]")


def _number_or_token(_: click.Context, __: click.Parameter, word: str | None) -> BasedOn:
    try:
        return None if word is None else int(word)
    except ValueError:
        return word


based_on_option: Final = click.option(
    "--based-on",
    metavar="NUMBER|TOKEN",
    callback=_number_or_token,
    help="Fail unless this release is active, or 'state' still prints this token.",
)


def releases_of(session: Session, app: str, env: str) -> Releases:
    """Return an application's releases, after rejecting an unsupported output format."""
    wants_json(session.out)
    return session.etcd.releases(app, dict, env=env)


def active_values(releases: Releases) -> Mapping[str, Any]:
    """Return the values of the active release, to compare a change with."""
    try:
        active = releases.current()
    except SettingsError:  # An unreadable release must not prevent its own replacement.
        return {}
    return active.values if active else {}


def find_release(session: Session, app: str, env: str, number: int | None) -> Release:
    """Return a release, or the active one if ``number`` is None."""
    releases = releases_of(session, app, env)
    if found := releases.current() if number is None else releases.get(number):
        return found
    missing = ReleaseReader(session.etcd, layers(app, env, ())).missing_env()
    raise Failure(str(missing) if missing.others else f"{missing}; see 'pinwheel settings list'")


def check_env(session: Session, app: str, env: str, *, required: bool = False) -> None:
    """Warn if nothing was ever published to an environment, or fail if it is ``required``."""
    wants_json(session.out)
    layer = layers(app, env, ())[-1]
    if (env == DEFAULT_ENV and not required) or session.etcd.get(layer.pointer):
        return
    missing = ReleaseReader(session.etcd, [layer]).missing_env()
    if required:
        raise Failure(str(missing))
    if missing.may_be_misspelled:
        stderr.warning(str(missing))
