"""The etcd permissions that publishing needs. etcd's own error does not name the missing one."""

from ....client.recipes.configuration.release import Layer, layers
from ...key_range import KeyRange
from ...sentences import Sentence, say
from ...view_context import ViewContext
from .described import description_of
from .instances import inherits_of
from .merging import applications


def keys_of(layer: Layer) -> KeyRange:
    """Return the range of a layer's keys."""
    return KeyRange.prefix(layer.prefix.encode())


async def unreadable_parents(context: ViewContext, layer: Layer) -> list[Layer]:
    """Return the layers that a layer inherits from and that the user may not read."""
    readable = (await context.present()).readable
    inherits = inherits_of((await applications(context)).instances().get(layer, ()), layer.app)
    parents = layers(layer.app, layer.env, inherits)
    return [each for each in parents if not keys_of(each).is_within(readable)]


async def missing_permission(context: ViewContext, layer: Layer) -> Sentence | None:
    """Name a permission that the user lacks for publishing to a layer, if any."""
    writable = (await context.present()).writable
    if not keys_of(layer).is_within(writable):
        return say("manage.no-write", layer.prefix)
    markers = context.etcd.config.exactly_once_prefix
    if not KeyRange.prefix(markers.encode()).is_within(writable):
        return say("manage.no-markers", markers)
    is_validated = description_of(context.models.get(layer.app)) is not None
    if is_validated and (parents := await unreadable_parents(context, layer)):
        return say("manage.no-parent", parents[0].prefix)
    return None
