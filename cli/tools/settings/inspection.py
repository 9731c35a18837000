"""The ``settings`` commands that only read from etcd."""

from collections.abc import Iterator, Mapping, Sequence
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
    Layer,
    layers,
)
from ....client.recipes.configuration.reports import SettingsUser
from ....client.sync.client import Client
from ...exits import BadArguments
from ...flags import Verb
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
from .reports import canary_scope, release_json, report_differences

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
        session.out.json(release_json(release))
    else:
        for line in value_lines(masking.values(release.values)):
            session.out.line(one_line(line))


@click.command(cls=Verb, short_help="Print the active release, the canaries and a token.")
@app_argument
@env_option
@require_env_option
@with_session
def state(session: Session, app: str, env: str, require_env: bool) -> None:
    """Print the active release and the canaries of APP, and a token for --based-on.

    A command that gets the token fails if anything has changed since, including a canary.
    """
    check_env(session, app, env, required=require_env)
    found = releases_of(session, app, env).state()
    number = found.release.number if found.release else None
    if wants_json(session.out):
        trials = [asdict(each) for each in found.trials]
        session.out.json({"release": number, "trials": trials, "token": found.token})
        return
    session.out.line(f"Release {number} is active." if number else "No release is active.")
    for each in found.trials:
        session.out.line(one_line(f"Release {each.release} is a canary on {canary_scope(each)}."))
    session.out.line(f"Token: {found.token}")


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
            return read_file(word, replace(options, model=masking.model))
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
    masked = masking.messages(quotable_values(session.etcd, app, env, found))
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


def quotable_values(
    etcd: Client, app: str, env: str, found: Sequence[SettingsUser]
) -> Iterator[Mapping[str, Any]]:
    """Yield the settings that instances' errors may quote: active, canary, in use and rejected."""
    numbers: dict[str, set[int]] = {}
    for user in (each for each in found if each.trouble):
        for name in user.layers or map(str, layers(app, env, ())):
            numbers.setdefault(name, set())
        for name, number in (*user.releases.items(), *(user.rejected or {}).items()):
            numbers.setdefault(name, set()).add(number)

    # A release that cannot be read must not hide the errors, which are also masked by their form.
    unreadable = suppress(SettingsError, PermissionDenied, InvalidArgument)
    for name, reported in numbers.items():
        layer_app, _, layer_env = name.partition("/")
        with unreadable:
            releases = etcd.releases(layer_app, dict, env=layer_env)
            for number in reported | {canary.release for canary in releases.trials()}:
                with unreadable:
                    yield releases.get(number).values
            yield releases.state().values


COMMANDS: Final = (list_, show, state, diff, users)
