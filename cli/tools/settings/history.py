"""``pinwheel settings history``: the releases, and what became of each canary."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import asdict, replace

import click

from ....client.errors import SettingsError
from ....client.recipes.configuration.canary_history import outcomes
from ....client.recipes.configuration.release import (
    Layer,
    Pointer,
    Release,
    layers,
)
from ....client.sync.client import Client
from ....client.sync.recipes.release_reader import newest_releases, read_events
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
    require_env_option,
)
from .masking import Masking, with_masking
from .reports import ACTIVE_STATE, canary_scope, release_json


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
    """List the releases of APP, newest first, with each promotion and abort of a canary."""
    if limit < 0:
        raise BadArguments(f"--limit must not be negative; got {limit}")
    check_env(session, app, env, required=require_env)
    is_json = wants_json(session.out)
    layer = layers(app, env, ())[-1]
    # The oldest comment may quote a secret of the release before it.
    known, unreadable = _read_history(session.etcd, layer, limit and limit + 1)
    found = known[: limit or None]
    stored = session.etcd.get(layer.pointer)
    pointer = Pointer.from_json(stored.value if stored else None)
    states = _canary_states(found, pointer, is_json)
    states[pointer.release] = ACTIVE_STATE if is_json else "active"
    if is_json:
        objects = [
            release_json(each)
            | {"events": [asdict(event) for event in each.events]}
            | {"state": states.get(each.number, "")}
            | ({"values": None} if each.number in unreadable else {})
            for each in found
        ]
        session.out.json(objects)
        return

    masked = masking.messages(each.values for each in known)
    rows = [
        (it.number, states.get(it.number, ""), _minute(it.time), it.author, masked(it.comment))
        for it in found
    ]
    header = ("release", "state", "time (UTC)", "author", "comment")
    table(session.out, header, rows, empty=f"{app!r} has no releases in {env!r}.")
    for line in _canary_lines(found, pointer):
        session.out.line(one_line(line))


def _canary_lines(releases: Sequence[Release], pointer: Pointer) -> Iterator[str]:
    """Yield the limits and events of the canaries, newest first. They do not fit the table."""
    for release in releases:
        if canary := pointer.canary(release.number):
            yield f"Canary {release.number} runs on {canary_scope(canary)}."
        for event in reversed(release.events):
            when = _minute(event.time)
            yield f"Canary {release.number} was {event.action} by {event.author} on {when}."


def _minute(time: str) -> str:
    return time[:16].replace("T", " ")


def _read_history(etcd: Client, layer: Layer, limit: int) -> tuple[list[Release], set[int]]:
    """Return the latest releases, and the numbers of those whose values cannot be read.

    Unlike ``Releases.history``, only warn about an unreadable release, because that is when a user
    needs the history to choose a rollback.
    """
    found, unreadable = [], set[int]()
    stored = newest_releases(etcd, layer, limit)
    events = read_events(etcd, layer, stored)
    for kv in stored:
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
        found.append(replace(release, events=events[number]))
    return found, unreadable


def _canary_states(releases: Sequence[Release], pointer: Pointer, is_json: bool) -> dict[int, str]:
    """Describe each running or ended canary, by its release number. The table has less room."""
    prefix = "trial, " if is_json else ""
    states = {
        number: prefix + outcome.kind + (f" by {outcome.by}" if outcome.by else "")
        for number, outcome in outcomes(releases, pointer).items()
    }
    for canary in pointer.trials:
        labels = (f"{name}={value}" for name, value in canary.labels.items())
        in_full = " ".join(["trial", *labels, f"{canary.percent:g}%"])
        states[canary.release] = in_full if is_json else "canary"
    return states
