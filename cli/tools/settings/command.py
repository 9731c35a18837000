"""The commands about settings."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

import click

from ....client.errors import InvalidArgument
from ....client.keys import prefix_end, text_of
from ....client.recipes.configuration.dotted_names import name_with_dots
from ....client.recipes.configuration.file_options import FileOptions
from ....client.recipes.configuration.files import read_settings, save_settings
from ....client.recipes.configuration.release import ROOT, Canary, Layer, Release, to_json
from ....client.recipes.configuration.values import DEFAULT_ENV, differences
from ....client.sync.client import Client
from ....client.sync.recipes.releases import Releases
from ...exits import BadArguments, Failure
from ...flags import Verbs
from ...output import stderr
from ...output.quoting import one_line
from ...session import Session, with_session
from ..screen import table, wants_json
from .lines import difference_lines, value_lines

CURRENT: Final = "current"

_app = click.argument("app")
_number = click.argument("number", type=int)
_env = click.option(
    "--env",
    default=DEFAULT_ENV,
    show_default=True,
    help="The environment; each inherits from the one called default.",
)
_comment = click.option("-m", "--comment", default=None, help="Why, for the history.")
_dotted_names = click.option(
    "--dotted-names",
    is_flag=True,
    help="Publish names with dots, which are refused because most stand for nested settings.",
)
_author = click.option("--author", help="Who publishes it.  [default: this user]")
_label = click.option(
    "--label",
    "labels",
    metavar="NAME=VALUE",
    multiple=True,
    help="Only for instances with this label; may be repeated.",
)
_percent = click.option(
    "--percent",
    type=float,
    default=100.0,
    show_default=True,
    help="Only for this share of them, in percent.",
)


class _Settings(Verbs):
    def invoke(self, ctx: click.Context) -> Any:
        """Run a command; a missing argument has the exit code that it has elsewhere."""
        try:
            return super().invoke(ctx)
        except click.MissingParameter as error:
            raise BadArguments(error.format_message()) from None


@click.group(cls=_Settings, short_help="Publish settings of applications, and show them.")
def settings() -> None:
    """Publish settings of applications, and show their releases.

    FILE is a .toml, .yaml, .json or .env file.
    """


@settings.command("list", short_help="List the applications that have settings.")
@with_session
def list_(session: Session) -> None:
    """List the applications that have settings, and their environments."""
    found = list(_layers(session.etcd))
    if wants_json(session.out):
        session.out.json([{"app": app, "env": env} for app, env in found])
    else:
        table(
            session.out, ("application", "environment"), found, empty="No settings were published."
        )


def _layers(etcd: Client) -> Iterator[tuple[str, str]]:
    """Yield applications and environments; each costs one read, however many releases it has.

    Where nothing is published, instances may still report, whose program has misspelt the name.
    """
    start = f"{ROOT}/".encode()
    position, end = start, prefix_end(start)
    while found := etcd.range(position, end, limit=1, keys_only=True).kvs:
        app, _, rest = found[0].key.removeprefix(start).partition(b"/")
        env = rest.partition(b"/")[0]
        layer = Layer(text_of(app), text_of(env))
        if text_of(found[0].key) == layer.pointer:
            yield layer.app, layer.env
        position = prefix_end(b"%s%s/%s/" % (start, app, env))


@settings.command(short_help="Put the settings of a file in force.")
@_app
@click.argument("file")
@_env
@_comment
@_author
@click.option("--based-on", type=int, help="Refuse it unless this release is in force.")
@_dotted_names
@with_session
def publish(
    session: Session,
    app: str,
    file: str,
    env: str,
    comment: str | None,
    author: str | None,
    based_on: int | None,
    dotted_names: bool,
) -> None:
    """Put the settings of FILE in force for all instances of APP."""
    releases = _releases(session, app, env)
    values = _to_publish(file, dotted_names=dotted_names)
    before = releases.current()
    made = releases.publish(values, author=author, comment=comment or "", based_on=based_on)
    _in_force(session, before, made)


@settings.command(short_help="Show the settings in force.")
@_app
@_env
@click.option("--release", "number", type=int, help="Show this release instead.")
@click.option("--save", metavar="FILE", help="Write them to a file instead.")
@with_session
def show(session: Session, app: str, env: str, number: int | None, save: str | None) -> None:
    """Show the settings of APP, without what it inherits."""
    releases = _releases(session, app, env)
    release = _current(releases, app, env) if number is None else releases.get(number)
    if save is not None:
        save_settings(release.values, save)
        if not wants_json(session.out):
            session.out.text(f"Release {release.number} is saved in {save}.")
    elif wants_json(session.out):
        session.out.json(asdict(release))
    else:
        for line in value_lines(release.values):
            session.out.line(one_line(line))


@settings.command(short_help="List the releases, the latest one first.")
@_app
@_env
@click.option("--limit", default=20, show_default=True, help="The most to list.")
@with_session
def history(session: Session, app: str, env: str, limit: int) -> None:
    """List the releases of APP, with those on trial."""
    releases = _releases(session, app, env)
    current = releases.current()
    trials = {trial.release: trial for trial in releases.trials()}
    found = releases.history(limit=limit)
    state = {
        trial.release: f"trial, ended by {each.number}"
        for each in found
        for trial in each.ended_trials
    }
    state |= {number: _shown_trial(each.labels, each.percent) for number, each in trials.items()}
    if current is not None:
        state[current.number] = "in force"
    if wants_json(session.out):
        session.out.json([{**asdict(each), "state": state.get(each.number, "")} for each in found])
        return
    rows = [
        (
            each.number,
            state.get(each.number, ""),
            each.time[:16].replace("T", " "),
            each.author,
            each.comment,
        )
        for each in found
    ]
    header = ("release", "state", "time (UTC)", "author", "comment")
    table(session.out, header, rows, empty=f"No settings were published for {app!r} in {env!r}.")


def _shown_trial(labels: Mapping[str, str], percent: float) -> str:
    return " ".join(
        ["trial", *(f"{name}={value}" for name, value in labels.items()), f"{percent:g}%"]
    )


@settings.command(short_help="Compare two releases, or a release and a file.")
@_app
@click.argument("before")
@click.argument("after")
@_env
@with_session
def diff(session: Session, app: str, before: str, after: str, env: str) -> None:
    """Show what differs between BEFORE and AFTER.

    Each is the number of a release, the word current, or a file.
    """
    releases = _releases(session, app, env)

    def values(word: str) -> Mapping[str, Any]:
        if word == CURRENT:
            return _current(releases, app, env).values
        return releases.get(int(word)).values if word.isdecimal() else _read(word)

    _differences(session, values(before), values(after))


@settings.command(short_help="Put an earlier release in force again.")
@_app
@_number
@_env
@_comment
@_author
@with_session
def rollback(
    session: Session, app: str, number: int, env: str, comment: str | None, author: str | None
) -> None:
    """Publish the settings of release NUMBER again, as a new release."""
    releases = _releases(session, app, env)
    before = releases.current()
    _in_force(session, before, releases.rollback(number, author=author, comment=comment))


@settings.command(short_help="Try settings on some instances.")
@_app
@click.argument("file")
@_env
@_label
@_percent
@_comment
@_author
@_dotted_names
@with_session
def trial(
    session: Session,
    app: str,
    file: str,
    env: str,
    labels: Sequence[str],
    percent: float,
    comment: str | None,
    author: str | None,
    dotted_names: bool,
) -> None:
    """Publish the settings of FILE for some instances of APP, always the same ones."""
    made = _releases(session, app, env).start_trial(
        _to_publish(file, dotted_names=dotted_names),
        labels=_labels(labels),
        percent=percent,
        author=author,
        comment=comment or "",
    )
    _say(session, made.number, "on trial", _scope(labels, percent))


@settings.command(short_help="Let other or more instances take part in a trial.")
@_app
@_number
@_env
@_label
@_percent
@with_session
def widen(
    session: Session, app: str, number: int, env: str, labels: Sequence[str], percent: float
) -> None:
    """Let other or more instances try release NUMBER; the first ones stay.

    Repeat the labels of the trial that are still to hold.
    """
    releases = _releases(session, app, env)
    releases.widen_trial(number, labels=_labels(labels), percent=percent)
    _say(session, number, "on trial", _scope(labels, percent))


@settings.command(short_help="Put a release on trial in force for all.")
@_app
@_number
@_env
@with_session
def promote(session: Session, app: str, number: int, env: str) -> None:
    """Put release NUMBER in force for all instances."""
    releases = _releases(session, app, env)
    before = releases.trials()
    releases.promote(number)
    left = {number, *(trial.release for trial in releases.trials())}
    _say(session, number, "in force")
    _say_ended(session, [trial for trial in before if trial.release not in left])


@settings.command("end-trial", short_help="End a trial.")
@_app
@_number
@_env
@with_session
def end_trial(session: Session, app: str, number: int, env: str) -> None:
    """Let the instances that try release NUMBER go back to the one for all."""
    _releases(session, app, env).end_trial(number)
    _say(session, number, "not on trial any more")


@settings.command(short_help="Show which instance runs which release.")
@_app
@_env
@with_session
def users(session: Session, app: str, env: str) -> None:
    """Show the running instances that read these settings."""
    found = _releases(session, app, env).users()
    if wants_json(session.out):
        session.out.json([asdict(each) for each in found])
        return
    rows = [
        (
            each.instance,
            " ".join(f"{layer}:{number}" for layer, number in each.releases.items()),
            each.source,
            each.trouble,
        )
        for each in found
    ]
    empty = f"No instance reads the settings of {app!r} in {env!r}."
    table(session.out, ("instance", "releases", "source", "trouble"), rows, empty=empty)


def _releases(session: Session, app: str, env: str) -> Releases:
    """Return the releases. A format that there is not is refused before anything is written."""
    wants_json(session.out)
    return session.etcd.releases(app, dict, env=env)


def _current(releases: Releases, app: str, env: str) -> Release:
    if found := releases.current():
        return found
    hint = "'pinwheel settings list' shows what there is"
    raise Failure(f"no settings were published for {app!r} in {env!r}; {hint}")


def _read(file: str) -> dict[str, Any]:
    """Read a file as a release would have it, with dates as text."""
    read, remarks = read_settings(file, FileOptions())
    for remark in remarks:
        stderr.warning(one_line(f"{file}: {remark}"))
    try:
        values: dict[str, Any] = json.loads(to_json(read))
    except InvalidArgument as error:
        raise Failure(f"{file}: {error}") from None
    return values


def _to_publish(file: str, *, dotted_names: bool) -> dict[str, Any]:
    """Read a file; refuse an empty one, which would take all settings away by mistake."""
    values = _read(file)
    if not values and b"{}" not in Path(file).read_bytes():
        hint = "if that is meant, write {} into a .json file"
        raise Failure(f"nothing was published: {file} has no settings; {hint}")
    if not dotted_names and (problem := name_with_dots(values)):
        hint = "if that is meant, add --dotted-names"
        raise Failure(f"nothing was published: in {file}, {problem}; {hint}")
    return values


def _scope(labels: Sequence[str], percent: float) -> str:
    """Return who takes part in a trial."""
    share = "" if percent == 100 else f"{percent:g}% of "
    instances = f"the instances with {' '.join(labels)}" if labels else "all instances"
    return f" for {share}{instances}"


def _labels(words: Sequence[str]) -> dict[str, str]:
    pairs = [word.partition("=") for word in words]
    if bad := [
        word for word, (name, equals, _) in zip(words, pairs, strict=True) if not name or not equals
    ]:
        raise BadArguments(f"--label: name=value is needed, not {bad[0]!r}")
    return {name: value for name, _, value in pairs}


def _in_force(session: Session, before: Release | None, made: Release) -> None:
    """Say which release is in force now, and what that changes."""
    if wants_json(session.out):
        session.out.json(asdict(made))
        return
    session.out.line(f"Release {made.number} is in force.")
    _say_ended(session, made.ended_trials)
    _differences(session, before.values if before else {}, made.values)


def _say(session: Session, number: int, state: str, scope: str = "") -> None:
    if wants_json(session.out):
        session.out.json({"number": number, "state": state})
    else:
        session.out.text(f"Release {number} is {state}{scope}.")


def _say_ended(session: Session, trials: Iterable[Canary]) -> None:
    """Say which trials are over because another release is in force for all."""
    for trial in trials if not wants_json(session.out) else ():
        labels = [f"{name}={value}" for name, value in trial.labels.items()]
        text = f"The trial of release {trial.release}{_scope(labels, trial.percent)} is over."
        session.out.line(one_line(text))


def _differences(session: Session, before: Mapping[str, Any], after: Mapping[str, Any]) -> None:
    if wants_json(session.out):
        session.out.json([asdict(each) for each in differences(before, after)])
        return
    for line in list(difference_lines(before, after)) or ["Nothing differs."]:
        session.out.line(one_line(line))
