"""The ``settings`` commands for canary releases, which the command names call trials."""

from collections.abc import Mapping, Sequence
from typing import Final

import click

from ....client.recipes.configuration.file_options import FileOptions
from ....client.recipes.configuration.release import Release
from ...exits import BadArguments
from ...flags import Verb
from ...session import Session, with_session
from .arguments import (
    active_values,
    app_argument,
    author_option,
    check_env,
    comment_option,
    env_option,
    number_argument,
    releases_of,
    require_env_option,
)
from .checks import CheckedReleases, Checks, with_checks
from .files import read_for_publishing, with_file_options
from .reports import ACTIVE_STATE, canary_scope, report_dry_run, report_ended, report_state


def _parse_labels(_: click.Context, __: click.Parameter, words: Sequence[str]) -> dict[str, str]:
    labels = {}
    for word in words:
        name, equals, value = word.partition("=")
        if not name or not equals:
            raise BadArguments(f"--label must have the form NAME=VALUE; got {word!r}")
        labels[name] = value
    return labels


_label_option: Final = click.option(
    "--label",
    "labels",
    metavar="NAME=VALUE",
    multiple=True,
    callback=_parse_labels,
    help="Select only instances with this label. Repeatable.",
)
_percent_option: Final = click.option(
    "--percent",
    type=float,
    default=100.0,
    help="Select this percentage of the matching instances.  [default: 100]",
)


@click.command(cls=Verb, short_help="Publish a file as a canary release.")
@app_argument
@click.argument("file")
@env_option
@require_env_option
@_label_option
@_percent_option
@comment_option
@author_option
@with_file_options
@with_checks
@with_session
def trial(
    session: Session,
    app: str,
    file: str,
    env: str,
    require_env: bool,
    labels: Mapping[str, str],
    percent: float,
    comment: str | None,
    author: str | None,
    options: FileOptions,
    checks: Checks,
) -> None:
    """Publish the settings in FILE to a fixed subset of the instances of APP."""
    releases = CheckedReleases(session, app, env, checks)
    values = read_for_publishing(file, options)
    check_env(session, app, env, required=require_env)
    release = releases.start_trial(
        values,
        labels=labels,
        percent=percent,
        author=author,
        comment=comment or "",
    )
    if checks.dry_run:
        _report_planned_canary(session, checks, releases, release, labels, percent)
    else:
        _report_canary(session, release.number, labels, percent)


@click.command(cls=Verb, short_help="Change which instances run a canary release.")
@app_argument
@number_argument
@env_option
@_label_option
@_percent_option
@with_checks
@with_session
def widen(
    session: Session,
    app: str,
    number: int,
    env: str,
    labels: Mapping[str, str],
    percent: float,
    checks: Checks,
) -> None:
    """Change which instances run the canary release NUMBER.

    Raising the percentage keeps the instances that were already selected. The labels replace the
    canary's current ones, so repeat those that still apply.
    """
    releases = CheckedReleases(session, app, env, checks)
    releases.validate(number)
    releases.widen_trial(number, labels=labels, percent=percent)
    if checks.dry_run:
        _report_planned_canary(session, checks, releases, releases.get(number), labels, percent)
    else:
        _report_canary(session, number, labels, percent)


@click.command(cls=Verb, short_help="Activate a canary release for all instances.")
@app_argument
@number_argument
@env_option
@with_checks
@with_session
def promote(session: Session, app: str, number: int, env: str, checks: Checks) -> None:
    """Activate release NUMBER for all instances, and end the canaries of earlier releases."""
    releases = CheckedReleases(session, app, env, checks)
    releases.validate(number)
    before = releases.trials()
    if checks.dry_run:
        ended = [canary for canary in before if canary.release < number]
        report_dry_run(
            session.out,
            checks.masking,
            active_values(releases),
            releases.get(number),
            "active",
            ended,
        )
        return
    releases.promote(number)
    remaining = {number, *(canary.release for canary in releases.trials())}
    report_state(session.out, number, ACTIVE_STATE, f"Release {number} is active.")
    report_ended(session.out, [canary for canary in before if canary.release not in remaining])


@click.command("end-trial", cls=Verb, short_help="Abort a canary release.")
@app_argument
@number_argument
@env_option
@with_session
def end_trial(session: Session, app: str, number: int, env: str) -> None:
    """End the canary of release NUMBER. Its instances return to the active release."""
    releases = releases_of(session, app, env)
    if any(canary.release == number for canary in releases.trials()):
        releases.end_trial(number)
        sentence = f"Ended the canary of release {number}."
    else:
        check_env(session, app, env)
        sentence = f"Nothing changed: {app!r} has no canary of release {number} in {env!r}."
    report_state(session.out, number, "not on trial any more", sentence)


def _report_canary(
    session: Session, number: int, labels: Mapping[str, str], percent: float
) -> None:
    sentence = f"Release {number} is a canary on {canary_scope(labels, percent)}."
    report_state(session.out, number, "on trial", sentence)


def _report_planned_canary(
    session: Session,
    checks: Checks,
    releases: CheckedReleases,
    release: Release,
    labels: Mapping[str, str],
    percent: float,
) -> None:
    state = f"a canary on {canary_scope(labels, percent)}"
    report_dry_run(session.out, checks.masking, active_values(releases), release, state)


COMMANDS: Final = (trial, widen, promote, end_trial)
