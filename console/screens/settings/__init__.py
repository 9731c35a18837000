"""The Settings screen: releases, the instances that run them, and publishing."""

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

from ....client.errors import SettingsError
from ....client.recipes.configuration.promotion import overwritten
from ....client.recipes.configuration.reach import Reach
from ....client.recipes.configuration.release import Canary, Layer, Pointer
from ....client.recipes.configuration.release_state import Head
from ....client.recipes.configuration.reports import Audience
from ....client.recipes.configuration.values import DEFAULT_ENV
from ...key_range import KeyRange
from ...screen import Screen, View
from ...sentences import say
from ...sources.applications import (
    ALL_SETTINGS,
    Active,
    SettingsKeys,
    read_settings_keys,
    readable_settings,
)
from ...sources.history import History
from ...sources.releases import Releases, ReleaseSummary
from ...timeline import Mark, Timeline
from ...view_context import ViewContext
from . import actions, management
from .described import Description, description_of
from .instance_list import instance_list
from .instances import Reports, groups, possible_sizes, problems, release_counts, title
from .lanes import bands, marks
from .merging import applications, parse_layer
from .preview import preview
from .redaction import masked_messages
from .rows import Change, changes, rows

MAX_RELEASES: Final = 50
MAX_PAST_LAYERS: Final = 50
"""With more layers, a view of the past reads only the selected one, because dragging the timeline
sends many requests per second."""
MAX_TIMELINE_LAYERS: Final = 8
"""The number of applications and environments whose instances appear in the timeline."""
MAX_CANARY_CHANGES: Final = 3

ValuesByRelease: TypeAlias = Mapping[int, Mapping[str, Any]]


@dataclass(frozen=True, slots=True)
class CanarySummary:
    """A canary and its differences from the active release."""

    release: int
    labels: Mapping[str, str]
    percent: float
    count: int
    """The number of instances in the canary."""
    rejected: int
    """The number of those that have rejected its release."""
    overwrites: Sequence[str]
    """The first few settings whose later changes a promotion would discard."""
    sizes: Sequence[int] | None
    """The numbers of instances that it can have, or None for any number."""
    changes: Sequence[Change]
    more: int
    """The number of changes that are not listed."""


async def view(context: ViewContext, thing: str) -> View:
    """Show one application in one environment, and list all others."""
    now = await applications(context)
    layers = sorted({*now.layers, *_unpublished(context, now)}, key=lambda it: (it.app, it.env))
    if not layers:
        return {"title": [say("settings.none")], "apps": [], "timeline": Timeline()}
    layer = _selected(thing, layers)
    keys = now if context.moment.is_now else await _past_keys(context, now, layer)
    reports, active = keys.instances(), keys.layers.get(layer, Active())
    pointer, instances = active.pointer, reports.get(layer, ())
    environments = Counter(each.app for each in layers)
    description = description_of(context.models.get(layer.app))
    releases = await context.use(Releases, layer)
    history = _history(releases, context.revision)
    values = await _deployed_values(releases, pointer)
    lost = {it.release: await _overwritten(releases, it, pointer, values) for it in pointer.trials}
    instance_problems = problems(instances)
    listing = instance_list(instances, layer, pointer, context.options)
    messages = [
        *(each.comment for each in history),
        *(str(error) for *_, error in instance_problems),
        *(row.error for row in (listing.rows if listing else ())),
    ]
    masked = masked_messages(messages, [*values.values(), *releases.quoted.values()], description)
    present = await context.present()
    reaches = _reaches(keys, layer, pointer, ALL_SETTINGS.is_within(present.readable))
    env = layer.env if environments[layer.app] > 1 else ""
    return {
        "title": title(layer, env, active, instances, reaches[-1] if reaches else None),
        "thing": str(layer),
        "apps": [_application(each, environments, keys, reports) for each in layers],
        "is_truncated": now.is_truncated,
        "release": pointer.release,
        "present": now.layers.get(layer, Active()).pointer.release,
        "token": Head(layer, pointer, active.revision).token,
        "trouble": active.error,
        "count": len(instances),
        "groups": groups(instances, layer, pointer),
        "instances": listing,
        "trials": [
            _summary(canary, reach, lost[canary.release], instances, pointer, values, description)
            for canary, reach in zip(pointer.trials, reaches, strict=True)
        ][::-1],
        "canary_sizes": possible_sizes(pointer.latest + 1, instances),
        "outcomes": {
            str(number): [outcome.kind, outcome.author, outcome.by]
            for number, outcome in releases.outcomes(pointer, context.revision).items()
        },
        "troubles": instance_problems,
        "releases": history[:MAX_RELEASES],
        "earlier": history[MAX_RELEASES].number if len(history) > MAX_RELEASES else 0,
        "masked": masked,
        "checked": description is not None,
        "may_write": KeyRange.prefix(layer.prefix.encode()).is_within(present.writable),
        "timeline": await _timeline(context, now, layer, marks(history, pointer, masked)),
    }


def _unpublished(context: ViewContext, keys: SettingsKeys) -> Sequence[Layer]:
    """Return the applications that have a model but no keys yet."""
    known = {layer.app for layer in keys.layers}
    return [Layer(app, DEFAULT_ENV) for app in context.models if app not in known]


def _selected(thing: str, layers: Sequence[Layer]) -> Layer:
    """Resolve ``app/env`` or ``app`` to a layer. An empty name selects the first layer."""
    if "/" in thing:
        return parse_layer(thing)
    found = (layer for layer in layers if layer.app == thing or not thing)
    return next(found, None) or parse_layer(f"{thing}/{DEFAULT_ENV}")


async def _past_keys(context: ViewContext, now: SettingsKeys, layer: Layer) -> SettingsKeys:
    """Read the pointers and instance reports at the selected revision."""
    present = await context.present()
    readable = readable_settings(present.readable)
    if is_partial := len(now.layers) > MAX_PAST_LAYERS:
        own = KeyRange.prefix(layer.prefix.encode())
        readable = [part for each in readable if (part := each.part(own)) is not None]
    keys, _ = await read_settings_keys(context.etcd, readable, context.revision)
    keys.is_truncated |= is_partial
    return keys


def _application(
    layer: Layer,
    environments: Mapping[str, int],
    keys: SettingsKeys,
    reports: Mapping[Layer, Reports],
) -> Mapping[str, Any]:
    """Return a layer's entry in the application list."""
    pointer = keys.layers.get(layer, Active()).pointer
    return {
        "thing": str(layer),
        "app": layer.app,
        "env": layer.env if environments[layer.app] > 1 else "",
        "release": pointer.release if layer in keys.layers else None,
        "trial": pointer.trials[-1].release if pointer.trials else 0,
        "band": release_counts(reports, layer, pointer),
    }


def _history(releases: Releases, revision: int) -> Sequence[ReleaseSummary]:
    """Return the releases that existed at a revision, newest first. Revision 0 means now."""
    found = (each for each in releases.listed.values() if not revision or each.revision <= revision)
    return sorted(found, key=lambda release: -release.number)


async def _deployed_values(releases: Releases, pointer: Pointer) -> ValuesByRelease:
    """Return the values of the active release and the canaries, except unreadable ones."""
    found: dict[int, Mapping[str, Any]] = {}
    for number in (pointer.release, *(canary.release for canary in pointer.trials)):
        with suppress(SettingsError):
            found[number] = (await releases.get(number)).values if number else {}
    return found


async def _overwritten(
    releases: Releases, canary: Canary, pointer: Pointer, values: ValuesByRelease
) -> Sequence[str]:
    """Return the settings for which the library would refuse to promote a canary."""
    if canary.release not in values:
        return ()
    release = await releases.get(canary.release)
    if release.previous is None or release.previous == pointer.release:
        return ()
    base: Mapping[str, Any] = {}
    with suppress(SettingsError):
        base = (await releases.get(release.previous)).values
    return overwritten(base, values.get(pointer.release, {}), release.values)


def _reaches(keys: SettingsKeys, layer: Layer, pointer: Pointer, may_read_all: bool) -> list[Reach]:
    """Count the instances of each running canary, oldest first."""
    if not pointer.trials:
        return []
    is_complete = may_read_all and not keys.is_truncated and not keys.unreadable
    unknown = "" if is_complete else "some reports cannot be read"
    audience = Audience.of(layer, pointer, keys.reports.values(), unknown)
    return [audience.reach(pointer, canary.release) for canary in pointer.trials]


def _summary(
    canary: Canary,
    reach: Reach,
    lost: Sequence[str],
    instances: Reports,
    pointer: Pointer,
    values: ValuesByRelease,
    description: Description | None,
) -> CanarySummary:
    before, after = values.get(pointer.release), values.get(canary.release)
    changed = () if before is None or after is None else changes(before, after, description)
    listed, more = changed[:MAX_CANARY_CHANGES], len(changed[MAX_CANARY_CHANGES:])
    return CanarySummary(
        canary.release,
        canary.labels,
        canary.percent,
        count=reach.selected,
        rejected=len(reach.rejected_by),
        overwrites=lost[:MAX_CANARY_CHANGES],
        sizes=possible_sizes(canary.release, instances),
        changes=listed,
        more=more,
    )


async def _timeline(
    context: ViewContext, keys: SettingsKeys, layer: Layer, release_marks: Sequence[Mark]
) -> Timeline:
    """Return a timeline with a band for each instance."""
    consumers = dict.fromkeys([layer, *keys.consumers_of(layer)])
    histories = [
        await context.use(History, KeyRange.prefix(each.instances.encode()))
        for each in list(consumers)[:MAX_TIMELINE_LAYERS]
    ]
    progress = [each.progress for each in histories if each.progress is not None]
    shown = bands([each.versions for each in histories], layer)
    count = len(keys.instances().get(layer, ()))
    return Timeline(
        bands=shown,
        marks=release_marks,
        label=say("settings.who-runs", count),
        empty=[] if shown or progress or count else say("settings.nobody"),
        since=max(each.versions.since for each in histories),
        progress=min(progress, default=None),
    )


SCREEN: Final = Screen(
    view,
    reads={"rows": rows, **management.READS},
    previews={"preview": preview, **management.PREVIEWS},
    actions={
        "publish": actions.publish,
        "back": actions.roll_back,
        "undo": actions.undo,
        "widen": actions.resize_canary,
        "end": actions.end_canary,
        "again": actions.resume_canary,
        "promote": actions.promote,
        **management.ACTIONS,
    },
    keys=ALL_SETTINGS,
)
