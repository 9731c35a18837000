"""The layers that an application's settings are merged from. Unreadable layers are skipped."""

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


def parse_layer(name: str) -> Layer:
    """Parse a name such as ``billing/prod``. Raises InvalidArgument."""
    app, _, env = name.partition("/")
    return layers(app, env, ())[-1]


async def applications(context: ViewContext) -> SettingsKeys:
    """Return the current pointers and instance reports of all applications."""
    present = await context.present()
    return (await context.use(Applications, tuple(present.readable))).keys


async def values_of(context: ViewContext, layer: Layer, number: int) -> Mapping[str, Any]:
    """Return a release's values, or none for release 0. Raises SettingsError if unreadable."""
    if not number:
        return {}
    return (await (await context.use(Releases, layer)).get(number)).values


async def values_or_empty(context: ViewContext, layer: Layer, number: int) -> Mapping[str, Any]:
    """Return a release's values. An unreadable release counts as empty, so it can be replaced."""
    try:
        return await values_of(context, layer, number)
    except SettingsError:
        return {}


async def inherited(context: ViewContext, keys: SettingsKeys, layer: Layer) -> Mapping[str, Any]:
    """Return the values that apply where the layer's own release sets none."""
    return merged(await _parts(context, keys, layer, layer, None))


async def effective_values(
    context: ViewContext, keys: SettingsKeys, layer: Layer, own: Mapping[str, Any]
) -> Sequence[Mapping[str, Any]]:
    """Return the merged settings that instances would get if the layer had the values ``own``.

    For the default environment, the result has one entry per environment that inherits from it.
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
    """Return the values of each layer of ``target``, with ``values`` in place of ``own``'s."""
    inherits = inherits_of(keys.instances().get(own, ()), own.app)
    found: list[Mapping[str, Any]] = []
    for each in layers(target.app, target.env, inherits):
        if each == own:
            found += [] if values is None else [values]
            continue
        active = keys.layers.get(each, Active())
        with suppress(SettingsError, InvalidArgument):
            found.append(await values_of(context, each, active.pointer.release))
    return found
