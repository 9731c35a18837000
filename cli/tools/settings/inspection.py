"""The ``settings`` commands that only read from etcd."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, Final

import click

from ....client.errors import InvalidArgument, PermissionDenied, SettingsError
from ....client.formats.suffixes import Format, format_of
from ....client.keys import prefix_end, text_of
from ....client.recipes.configuration.file_options import FileOptions
from ....client.recipes.configuration.release import (
    ROOT,
    Canary,
    Layer,
    Pointer,
    Release,
    SettingsUser,
    layers,
)
from ....client.sync.client import Client
from ....client.sync.recipes.release_reader import newest_releases
from ...exits import BadArguments
from ...flags import Verb
from ...output import stderr
from ...output.quoting import one_line
from ...session import Session, with_session
from ..screen import table, wants_json
from .arguments import (
    app_argument,
    check_env,
    env_option,
    find_release,
    releases_of,
    require_env_option,
)
from .files import format_option, read_file, save_file, with_file_options
from .lines import value_lines
from .masking import Masking, with_masking
from .reports import ACTIVE_STATE, report_differences

CURRENT: Final = "current"


@click.command("list", cls=Verb, short_help="List the applications and their environments.")
@with_session
def list_(session: Session) -> None:
    """List the applications that have settings, and their environments."""
    found = list(_layers(session.etcd))
    if wants_json(session.out):
        session.out.json([{"app": app, "env": env} for app, env in found])
    else:
        empty = "No settings have been published."
        table(session.out, ("application", "environment"), found, empty=empty)


def _layers(etcd: Client) -> Iterator[tuple[str, str]]:
    """Yield each application and environment, with one read however many releases it has.

    A prefix without a pointer is skipped. It holds reports from instances with a misspelled name.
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


@click.command(cls=Verb, short_help="Print a release, or save it to a file.")
@app_argument
@env_option
@click.option(
    "--release",
    "number",
    type=int,
    metavar="NUMBER",
    help="The release to show.  [default: the active one]",
)
@click.option("--save", metavar="FILE", help="Write the settings to a file.")
@format_option
@with_masking
@with_session
def show(
    session: Session,
    app: str,
    env: str,
    number: int | None,
    save: str | None,
    file_format: Format | None,
    masking: Masking,
) -> None:
    """Print the settings of APP, without those that it inherits.

    Secrets are masked, except with --show-secrets, --save or -w json.
    """
    if file_format is not None and save is None:
        raise BadArguments("--format requires --save")
    release = find_release(session, app, env, number)
    if save is not None:
        save_file(release.values, save, file_format)
        if not wants_json(session.out):
            session.out.text(f"Saved release {release.number} to {save}.")
    elif wants_json(session.out):
        session.out.json(asdict(release))
    else:
        for line in value_lines(masking.values(release.values)):
            session.out.line(one_line(line))


@click.command(cls=Verb, short_help="List the releases, newest first.")
@app_argument
@env_option
@click.option("--limit", default=20, show_default=True, help="The maximum number of releases.")
@require_env_option
@with_masking
@with_session
def history(
    session: Session, app: str, env: str, limit: int, require_env: bool, masking: Masking
) -> None:
    """List the releases of APP, including canaries, newest first."""
    if limit < 0:
        raise BadArguments(f"--limit must not be negative; got {limit}")
    check_env(session, app, env, required=require_env)
    is_json = wants_json(session.out)
    layer = layers(app, env, ())[-1]
    found, unreadable = _read_history(session.etcd, layer, limit)
    stored = session.etcd.get(layer.pointer)
    pointer = Pointer.from_json(stored.value if stored else None)
    states = _canary_states(found, pointer.trials, "trial" if is_json else "canary")
    states[pointer.release] = ACTIVE_STATE if is_json else "active"
    if is_json:
        objects = [{**asdict(each), "state": states.get(each.number, "")} for each in found]
        session.out.json(
            [each | {"values": None} if each["number"] in unreadable else each for each in objects]
        )
        return
    masked = masking.messages(each.values for each in found)
    rows = [
        (
            each.number,
            states.get(each.number, ""),
            each.time[:16].replace("T", " "),
            each.author,
            masked(each.comment),
        )
        for each in found
    ]
    header = ("release", "state", "time (UTC)", "author", "comment")
    table(session.out, header, rows, empty=f"{app!r} has no releases in {env!r}.")


def _read_history(etcd: Client, layer: Layer, limit: int) -> tuple[list[Release], set[int]]:
    """Return the latest releases, and the numbers of those whose values cannot be read.

    Unlike ``Releases.history``, only warn about an unreadable release, because that is when a user
    needs the history to choose a rollback.
    """
    found, unreadable = [], set[int]()
    for kv in newest_releases(etcd, layer, limit):
        if not (number := layer.release_number(kv.key)):
            continue
        try:
            release = Release.from_json(number, kv.value)
        except SettingsError as error:
            stderr.warning(str(error))
            unreadable.add(number)
            release = Release(number, {}, author="", time="", comment="")
            with suppress(SettingsError):
                release = replace(Release.from_json(number, kv.value, any_depth=True), values={})
        found.append(release)
    return found, unreadable


def _canary_states(
    releases: Iterable[Release], running: Iterable[Canary], noun: str
) -> dict[int, str]:
    """Describe each running or ended canary, by its release number."""
    states = {
        canary.release: f"{noun}, ended by {release.number}"
        for release in releases
        for canary in release.ended_trials
    }
    for canary in running:
        labels = (f"{name}={value}" for name, value in canary.labels.items())
        states[canary.release] = " ".join([noun, *labels, f"{canary.percent:g}%"])
    return states


@click.command(cls=Verb, short_help="Compare releases, environments or files.")
@app_argument
@click.argument("before")
@click.argument("after")
@env_option
@with_file_options
@with_masking
@with_session
def diff(
    session: Session,
    app: str,
    before: str,
    after: str,
    env: str,
    options: FileOptions,
    masking: Masking,
) -> None:
    """Print the settings that differ between BEFORE and AFTER.

    Inherited settings are not compared. Each side is one of:

    \b
      7, current                  a release in --env, or the active one
      staging:7, staging:current  a release in another environment
      staging                     short for staging:current
      billing.yaml                a file
    """

    def values(word: str) -> Mapping[str, Any]:
        if (release := _release_named(word, env, options)) is None:
            return read_file(word, options)
        return find_release(session, app, *release).values

    report_differences(session.out, masking, values(before), values(after))


def _release_named(word: str, env: str, options: FileOptions) -> tuple[str, int | None] | None:
    """Return the environment and release number that a word names, or None if it names a file."""
    other_env, _, release = word.rpartition(":")
    if release == CURRENT or release.isdecimal():
        return other_env or env, None if release == CURRENT else int(release)
    path = Path(word)
    is_file = "/" in word or format_of(path.name) or (options.format and path.is_file())
    return None if is_file else (word, None)


@click.command(cls=Verb, short_help="List the running instances and their releases.")
@app_argument
@env_option
@require_env_option
@with_masking
@with_session
def users(session: Session, app: str, env: str, require_env: bool, masking: Masking) -> None:
    """List the running instances of APP, with the releases that each one uses."""
    check_env(session, app, env, required=require_env)
    found = releases_of(session, app, env).users()
    if wants_json(session.out):
        session.out.json([asdict(each) for each in found])
        return
    masked = masking.messages(_quotable_values(session.etcd, app, env, found))
    rows = [
        (
            each.instance,
            " ".join(f"{layer}:{number}" for layer, number in each.releases.items()),
            "cache file" if each.source == "copy" else each.source,
            masked(each.trouble),
        )
        for each in found
    ]
    empty = f"{app!r} has no running instances in {env!r}."
    table(session.out, ("instance", "releases", "source", "error"), rows, empty=empty)


def _quotable_values(
    etcd: Client, app: str, env: str, found: Sequence[SettingsUser]
) -> Iterator[Mapping[str, Any]]:
    """Yield the settings that instances' errors may quote: active, canary and in use."""
    in_use = {pair for user in found if user.trouble for pair in user.releases.items()}
    if not any(user.trouble for user in found):
        return
    for name in {*map(str, layers(app, env, ())), *(name for name, _ in in_use)}:
        layer_app, _, layer_env = name.partition("/")
        # An unreadable release must not hide the errors, which are masked by their form anyway.
        with suppress(SettingsError, PermissionDenied, InvalidArgument):
            releases = etcd.releases(layer_app, dict, env=layer_env)
            if active := releases.current():
                yield active.values
            numbers = {canary.release for canary in releases.trials()}
            for number in numbers | {
                number for layer, number in in_use if layer == name and number
            }:
                yield releases.get(number).values


COMMANDS: Final = (list_, show, history, diff, users)
