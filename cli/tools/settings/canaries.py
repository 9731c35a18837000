"""The ``settings`` commands for canary releases, which the command names call trials."""

from collections.abc import Mapping, Sequence
from typing import Final

import click

from ....client.errors import CanaryRejected
from ....client.recipes.configuration.file_options import FileOptions
from ....client.recipes.configuration.reach import Reach
from ....client.recipes.configuration.release import Release
from ....client.recipes.configuration.release_state import BasedOn, CanaryChange, Head
from ....client.recipes.configuration.reports import Audience, Report
from ...exits import BadArguments, Failure
from ...flags import Verb
from ...session import Session, with_session
from ..screen import wants_json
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
from .inspection import quotable_values
from .reports import ACTIVE_STATE, canary_scope, report_change, report_differences, report_dry_run


class _Canaries(CheckedReleases):
    """Releases whose canaries must select one of the running instances, unless forced."""

    def __init__(self, session: Session, app: str, env: str, checks: Checks, force: bool) -> None:
        super().__init__(session, app, env, checks)
        self._force = force
        self.reports: Sequence[Report] = ()
        """The reports that the last call counted."""

    def _audience(self, head: Head) -> Audience:
        audience = super()._audience(head)
        self.reports = audience.readers
        return audience

    def _check_reach(self, reach: Reach, number: int) -> None:
        if reach.selects_none and not self._force:
            hint = "check its labels and percentage, or pass --force"
            raise Failure(f"nothing was changed: the canary {reach}; {hint}")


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
_force_option: Final = click.option(
    "--force", is_flag=True, help="Continue even if none of the running instances is selected."
)


@click.command(cls=Verb, short_help="Publish a file as a canary release.")
@app_argument
@click.argument("file")
@env_option
@require_env_option
@_label_option
@click.option(
    "--percent",
    type=float,
    default=100.0,
    help="Select this percentage of the matching instances.  [default: 100]",
)
@_force_option
@comment_option
@author_option
@based_on_option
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
    force: bool,
    comment: str | None,
    author: str | None,
    based_on: BasedOn,
    options: FileOptions,
    checks: Checks,
) -> None:
    """Publish the settings in FILE to a fixed subset of the instances of APP."""
    releases = _Canaries(session, app, env, checks, force)
    values = read_for_publishing(file, options, checks.masking.model)
    check_env(session, app, env, required=require_env)
    release = releases.start_trial(
        values,
        labels=labels,
        percent=percent,
        author=author,
        comment=comment or "",
        based_on=based_on,
    )
    change = CanaryChange(release.canary, release.token, release.reach)
    _report_canary(session, releases, checks, change, release)


@click.command(cls=Verb, short_help="Change which instances run a canary release.")
@app_argument
@number_argument
@env_option
@_label_option
@click.option("--no-labels", is_flag=True, help="Select instances whatever their labels.")
@click.option("--percent", type=float, help="Select this percentage of the matching instances.")
@_force_option
@based_on_option
@with_checks
@with_session
def widen(
    session: Session,
    app: str,
    number: int,
    env: str,
    labels: Mapping[str, str],
    no_labels: bool,
    percent: float | None,
    force: bool,
    based_on: BasedOn,
    checks: Checks,
) -> None:
    """Change which instances run the canary release NUMBER.

    A limit that you do not pass stays. Raising the percentage keeps the instances that were already
    selected. --label replaces all of the canary's labels. Without --force, it adds no instances if
    the release lacks a change that became active after its canary started.
    """
    if labels and no_labels:
        raise BadArguments("--label and --no-labels cannot be combined")
    if not (labels or no_labels) and percent is None:
        hint = "to select all instances, pass --no-labels --percent 100"
        raise BadArguments(f"--label, --no-labels or --percent is required; {hint}")
    new_labels = labels if labels or no_labels else None
    releases = _Canaries(session, app, env, checks, force)
    release = releases.get_valid(number)
    change = releases.widen_trial(
        number, labels=new_labels, percent=percent, force=force, based_on=based_on
    )
    _report_canary(session, releases, checks, change, release)


@click.command(cls=Verb, short_help="Activate a canary release for all instances.")
@app_argument
@number_argument
@env_option
@click.option("--force", is_flag=True, help="Continue in spite of the checks above.")
@author_option
@based_on_option
@with_checks
@with_session
def promote(
    session: Session,
    app: str,
    number: int,
    env: str,
    force: bool,
    author: str | None,
    based_on: BasedOn,
    checks: Checks,
) -> None:
    """Activate the canary release NUMBER for all instances, and end earlier canaries.

    It fails if a selected instance has rejected the release, if none of the running instances is
    selected, or if the release lacks a change that became active after its canary started.
    """
    releases = _Canaries(session, app, env, checks, force)
    release = releases.get_valid(number)
    before = active_values(releases)
    try:
        change = releases.promote(number, force=force, author=author, based_on=based_on)
    except CanaryRejected as error:
        masked = checks.masking.messages(quotable_values(session.etcd, app, env, releases.reports))
        raise Failure(f"nothing was changed: {masked(str(error))} (--force)") from None
    out, masking = session.out, checks.masking
    if checks.dry_run:
        report_dry_run(out, masking, before, release, "active", change.ended_trials, change.reach)
        return
    report_change(out, number, ACTIVE_STATE, f"Release {number} is active.", change)
    if not wants_json(out):
        report_differences(out, masking, before, release.values)


@click.command("end-trial", cls=Verb, short_help="Abort a canary release.")
@app_argument
@number_argument
@env_option
@author_option
@based_on_option
@with_session
def end_trial(
    session: Session, app: str, number: int, env: str, author: str | None, based_on: BasedOn
) -> None:
    """End the canary of release NUMBER. Its instances return to the active release."""
    releases = CheckedReleases(session, app, env, Checks())
    change = releases.end_trial(number, author=author, based_on=based_on)
    if change.canary:
        sentence = f"Ended the canary of release {number}."
    else:
        check_env(session, app, env)
        sentence = f"Nothing changed: {app!r} has no canary of release {number} in {env!r}."
    report_change(session.out, number, "not on trial any more", sentence, change)


@click.command("resume-trial", cls=Verb, short_help="Resume an aborted canary release.")
@app_argument
@number_argument
@env_option
@author_option
@based_on_option
@with_checks
@with_session
def resume_trial(
    session: Session,
    app: str,
    number: int,
    env: str,
    author: str | None,
    based_on: BasedOn,
    checks: Checks,
) -> None:
    """Undo end-trial for release NUMBER, if nothing has changed since.

    The canary gets back the labels and the percentage that it had.
    """
    releases = _Canaries(session, app, env, checks, force=True)  # Its limits were accepted before.
    release = releases.get_valid(number)
    change = releases.resume_trial(number, author=author, based_on=based_on)
    _report_canary(session, releases, checks, change, release)


def _report_canary(
    session: Session,
    releases: CheckedReleases,
    checks: Checks,
    change: CanaryChange,
    release: Release,
) -> None:
    assert change.canary is not None
    out, state = session.out, f"a canary on {canary_scope(change.canary)}"
    if checks.dry_run:
        before = active_values(releases)
        report_dry_run(out, checks.masking, before, release, state, reach=change.reach)
    else:
        sentence = f"Release {release.number} is {state}."
        report_change(out, release.number, "on trial", sentence, change)


COMMANDS: Final = (trial, widen, promote, end_trial, resume_trial)
