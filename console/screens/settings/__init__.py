"""Settings: which release is in force, who runs it, and how to publish the next one."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from ....client.errors import SettingsError
from ....client.recipes.configuration.release import Canary, Layer, Pointer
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
from ...timeline import Timeline
from ...view_context import ViewContext
from . import actions, management
from .described import description_of
from .instances import Reports, canary_size, groups, thin_band, title, troubles
from .lanes import bands, marks
from .merging import applications, parse_layer
from .preview import preview
from .rows import Change, changes, rows

MAX_LISTED: Final = 50
"""How many releases are listed."""
MAX_AT_ONCE: Final = 50
"""Of more applications only the chosen one is read at a moment of the past: a hand that moves along
the line asks many times a second."""
MAX_FOLDERS: Final = 8
"""From how many applications and environments the line of time takes instances."""
MAX_CHANGES: Final = 3


@dataclass(frozen=True, slots=True)
class Tried:
    """A trial, for the page."""

    release: int
    labels: Mapping[str, str]
    percent: float
    count: int
    """How many instances it is for."""
    changes: Sequence[Change]
    """The first differences from the release for all."""
    more: int
    """How many others there are."""


async def view(context: ViewContext, thing: str) -> View:
    """Show an application in an environment, and list all others."""
    now = await applications(context)
    layers = _sorted({*now.layers, *_with_models(context, now)})
    if not layers:
        return {"title": [say("settings.none")], "apps": [], "timeline": Timeline()}
    layer = _chosen(thing, layers)
    then = now if context.moment.is_now else await _then(context, now, layer)
    users, in_force = then.instances(), then.layers.get(layer, Active())
    pointer = in_force.pointer
    here = users.get(layer, ())
    environments = Counter(each.app for each in layers)
    env = layer.env if environments[layer.app] > 1 else ""
    releases = await context.use(Releases, layer)
    listed = _listed(releases, context.revision)
    present = await context.present()
    return {
        "title": title(layer, env, in_force, here),
        "thing": str(layer),
        "apps": [_application(each, environments, then, users) for each in layers],
        "release": pointer.release,
        "present": now.layers.get(layer, Active()).pointer.release,
        "trouble": in_force.trouble,
        "count": len(here),
        "groups": groups(here, layer, pointer),
        "trials": [
            await _tried(context, releases, layer, pointer, each, here)
            for each in reversed(pointer.trials)
        ],
        "troubles": troubles(here, layer),
        "releases": listed[:MAX_LISTED],
        "earlier": listed[MAX_LISTED].number if len(listed) > MAX_LISTED else 0,
        "checked": description_of(context.models.get(layer.app)) is not None,
        "may_write": KeyRange.prefix(layer.prefix.encode()).is_within(present.writable),
        "timeline": await _timeline(context, now, layer, listed, pointer),
    }


def _with_models(context: ViewContext, keys: SettingsKeys) -> Sequence[Layer]:
    """Return the applications that have a model, but no settings yet."""
    known = {layer.app for layer in keys.layers}
    return [Layer(app, DEFAULT_ENV) for app in context.models if app not in known]


def _sorted(layers: set[Layer]) -> Sequence[Layer]:
    return sorted(layers, key=lambda layer: (layer.app, layer.env))


def _chosen(thing: str, layers: Sequence[Layer]) -> Layer:
    """Return what the page asks for: an application, perhaps with its environment, or the first."""
    if "/" in thing:
        return parse_layer(thing)
    found = (layer for layer in layers if layer.app == thing or not thing)
    return next(found, None) or parse_layer(f"{thing}/{DEFAULT_ENV}")


async def _then(context: ViewContext, now: SettingsKeys, layer: Layer) -> SettingsKeys:
    """Return what the keys said at the moment that is looked at."""
    present = await context.present()
    readable = readable_settings(present.readable)
    if len(now.layers) > MAX_AT_ONCE:
        own = KeyRange.prefix(layer.prefix.encode())
        readable = [part for each in readable if (part := each.part(own)) is not None]
    return (await read_settings_keys(context.etcd, readable, context.revision))[0]


def _application(
    layer: Layer,
    environments: Mapping[str, int],
    keys: SettingsKeys,
    users: Mapping[Layer, Reports],
) -> Mapping[str, Any]:
    """Return what the list of applications shows of one."""
    in_force = keys.layers.get(layer, Active())
    return {
        "thing": str(layer),
        "app": layer.app,
        "env": layer.env if environments[layer.app] > 1 else "",
        "release": in_force.pointer.release if layer in keys.layers else None,
        "trial": in_force.pointer.trials[-1].release if in_force.pointer.trials else 0,
        "band": thin_band(users, layer, in_force.pointer),
    }


def _listed(releases: Releases, revision: int) -> Sequence[ReleaseSummary]:
    """Return the releases that there were at a revision, the latest one first; 0: now."""
    found = (each for each in releases.listed.values() if not revision or each.revision <= revision)
    return sorted(found, key=lambda release: -release.number)


async def _tried(
    context: ViewContext,
    releases: Releases,
    layer: Layer,
    pointer: Pointer,
    trial: Canary,
    users: Reports,
) -> Tried:
    description = description_of(context.models.get(layer.app))
    try:
        before = (await releases.get(pointer.release)).values if pointer.release else {}
        differ = changes(before, (await releases.get(trial.release)).values, description)
    except SettingsError:
        differ = ()
    count = canary_size(trial, users, layer)
    first, more = differ[:MAX_CHANGES], len(differ[MAX_CHANGES:])
    return Tried(trial.release, trial.labels, trial.percent, count, first, more)


async def _timeline(
    context: ViewContext,
    keys: SettingsKeys,
    layer: Layer,
    releases: Sequence[ReleaseSummary],
    pointer: Pointer,
) -> Timeline:
    """Return a band for each instance, and a mark for each release."""
    folders = dict.fromkeys([layer, *keys.consumers_of(layer)])
    histories = [
        await context.use(History, KeyRange.prefix(folder.instances.encode()))
        for folder in list(folders)[:MAX_FOLDERS]
    ]
    progress = [each.progress for each in histories if each.progress is not None]
    shown, count = (
        bands([each.versions for each in histories], layer),
        len(keys.instances().get(layer, ())),
    )
    return Timeline(
        bands=shown,
        marks=marks(releases, pointer),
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
        "back": actions.back,
        "widen": actions.widen,
        "end": actions.end,
        "again": actions.again,
        "promote": actions.promote,
        **management.ACTIONS,
    },
    keys=ALL_SETTINGS,
)
