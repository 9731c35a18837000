"""What the settings of an application are merged from, as far as it can be read."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from ....client.errors import InvalidArgument, SettingsError
from ....client.recipes.configuration.release import Layer, layers
from ....client.recipes.configuration.values import DEFAULT_ENV, merged
from ...sources.applications import Active, Applications, SettingsKeys
from ...sources.releases import Releases
from ...view_context import ViewContext
from .instances import inherits_of


def parse_layer(thing: str) -> Layer:
    """Return the application and environment of a name like ``billing/prod``."""
    app, _, env = thing.partition("/")
    return layers(app, env, ())[-1]


async def applications(context: ViewContext) -> SettingsKeys:
    """Return what the keys of all applications say now."""
    present = await context.present()
    return (await context.use(Applications, tuple(present.readable))).keys


async def values_of(context: ViewContext, layer: Layer, number: int) -> Mapping[str, Any]:
    """Return the values of a release; 0: none. Raises SettingsError if it cannot be read."""
    if not number:
        return {}
    return (await (await context.use(Releases, layer)).get(number)).values


async def values_or_empty(context: ViewContext, layer: Layer, number: int) -> Mapping[str, Any]:
    """Return the same; of a release that cannot be read nothing, so that it can be replaced."""
    try:
        return await values_of(context, layer, number)
    except SettingsError:
        return {}


async def inherited(context: ViewContext, keys: SettingsKeys, layer: Layer) -> Mapping[str, Any]:
    """Return the values that hold where the application's own release says nothing."""
    return merged(await _parts(context, keys, layer, layer, None))


async def effective_values(
    context: ViewContext, keys: SettingsKeys, layer: Layer, own: Mapping[str, Any]
) -> Sequence[Mapping[str, Any]]:
    """Return all that instances would get if these were the application's own values.

    What is for all environments is looked at in each that exists.
    """
    envs = [layer.env]
    if layer.env == DEFAULT_ENV:
        others = (each.env for each in keys.layers if each.app == layer.app)
        envs = [env for env in others if env != DEFAULT_ENV] or envs
    return [merged(await _parts(context, keys, Layer(layer.app, env), layer, own)) for env in envs]


async def _parts(
    context: ViewContext,
    keys: SettingsKeys,
    target: Layer,
    own: Layer,
    values: Mapping[str, Any] | None,
) -> list[Mapping[str, Any]]:
    """Return what the settings of ``target`` are merged from, with other ``values`` of ``own``."""
    inherits = inherits_of(keys.instances().get(own, ()), own.app)
    found: list[Mapping[str, Any]] = []
    for each in layers(target.app, target.env, inherits):
        if each == own:
            found += [] if values is None else [values]
            continue
        in_force = keys.layers.get(each, Active())
        with suppress(SettingsError, InvalidArgument):
            found.append(await values_of(context, each, in_force.pointer.release))
    return found
