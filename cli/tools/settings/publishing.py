"""The ``settings`` commands that activate a new release for all instances."""

from collections.abc import Sequence
from typing import Final

import click

from ....client.recipes.configuration.file_options import FileOptions
from ....client.recipes.configuration.release import Layer
from ....client.recipes.configuration.release_state import BasedOn
from ....client.sync.recipes.release_reader import ReleaseReader
from ...flags import Verb
from ...output import stderr
from ...session import Session, with_session
from .arguments import (
    active_values,
    app_argument,
    author_option,
    based_on_option,
    check_env,
    comment_option,
    env_option,
    number_argument,
    require_env_option,
)
from .checks import CheckedReleases, Checks, with_checks
from .files import read_for_publishing, with_file_options
from .reports import report_published


@click.command(cls=Verb, short_help="Publish a file as a new release.")
@app_argument
@click.argument("file")
@env_option
@require_env_option
@comment_option
@author_option
@based_on_option
@with_file_options
@with_checks
@with_session
def publish(
    session: Session,
    app: str,
    file: str,
    env: str,
    require_env: bool,
    comment: str | None,
    author: str | None,
    based_on: BasedOn,
    options: FileOptions,
    checks: Checks,
) -> None:
    """Publish the settings in FILE to all instances of APP.

    The release replaces all settings of the environment, and ends its canaries. Only --model
    validates it. That flag imports a pydantic model, a dataclass or a TypedDict from an installed
    module or from the current directory, as in --model billing=billing.config:Settings.
    """
    releases = CheckedReleases(session, app, env, checks)
    values = read_for_publishing(file, options, checks.masking.model)
    check_env(session, app, env, required=require_env)
    before = active_values(releases)
    release = releases.publish(values, author=author, comment=comment or "", based_on=based_on)
    report_published(session.out, before, release, checks)


@click.command(cls=Verb, short_help="Copy settings from one environment to another.")
@app_argument
@click.option("--from", "source", metavar="ENV", required=True, help="The source environment.")
@click.option("--to", "target", metavar="ENV", required=True, help="The target environment.")
@click.option(
    "--release",
    "number",
    type=int,
    metavar="NUMBER",
    help="The release to copy.  [default: the active one]",
)
@click.option(
    "--only", metavar="PATH", multiple=True, help="Copy only this setting or section. Repeatable."
)
@click.option(
    "--exclude",
    metavar="PATH",
    multiple=True,
    help="Leave this setting or section unchanged. Repeatable.",
)
@comment_option
@author_option
@based_on_option
@require_env_option
@with_checks
@with_session
def copy(
    session: Session,
    app: str,
    source: str,
    target: str,
    require_env: bool,
    number: int | None,
    only: Sequence[str],
    exclude: Sequence[str],
    comment: str | None,
    author: str | None,
    based_on: BasedOn,
    checks: Checks,
) -> None:
    """Publish the settings of APP from one environment as a new release in another.

    Without --only or --exclude, the copy replaces all settings of the target. Its earlier releases
    stay in its history. Use diff to see the paths that differ:

    \b
      pinwheel settings diff billing prod staging
      pinwheel settings copy billing --from staging --to prod --exclude db.host
    """
    releases = CheckedReleases(session, app, target, checks)
    if require_env:
        check_env(session, app, target, required=True)
    before = active_values(releases)
    release = releases.copy_from(
        source,
        number,
        only=only or None,
        exclude=exclude,
        author=author,
        comment=comment,
        based_on=based_on,
    )
    if release.number == 1:  # A misspelled target would otherwise look like a deployment.
        verb = "would create" if checks.dry_run else "created"
        created = f"{app!r} had no releases in {target!r}, so this {verb} the environment"
        missing = ReleaseReader(session.etcd, [Layer(app, target)]).missing_env()
        stderr.warning(f"{created}; other {missing.hint}")
    report_published(session.out, before, release, checks)


@click.command(cls=Verb, short_help="Roll back to an earlier release.")
@app_argument
@number_argument
@env_option
@comment_option
@author_option
@based_on_option
@with_checks
@with_session
def rollback(
    session: Session,
    app: str,
    number: int,
    env: str,
    comment: str | None,
    author: str | None,
    based_on: BasedOn,
    checks: Checks,
) -> None:
    """Publish the settings of release NUMBER again, as a new release."""
    releases = CheckedReleases(session, app, env, checks)
    before = active_values(releases)
    release = releases.rollback(number, author=author, comment=comment, based_on=based_on)
    report_published(session.out, before, release, checks)


COMMANDS: Final = (publish, copy, rollback)
