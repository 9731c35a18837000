"""The preview and publication of a release that replaces all settings of an environment."""

from collections.abc import Mapping, Sequence
from typing import Any

from ....client.errors import InvalidArgument, SettingsError
from ....client.recipes.configuration.release import Layer, Pointer, Release
from ....client.recipes.configuration.release_state import Head
from ...fields import Fields
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...view_context import ViewContext
from .actions import Target
from .checks import all_remarks
from .described import description_of
from .forms import in_worker
from .merging import applications, effective_values, values_of, values_or_empty
from .permissions import keys_of, missing_permission
from .preview import MAX_CHANGES
from .rows import changes


async def read_pointer(context: ViewContext, layer: Layer) -> Pointer:
    """Read a layer's pointer from etcd, since the watch cache may lag. Raises ActionRejected."""
    if not keys_of(layer).is_within((await context.present()).readable):
        raise ActionRejected(say("manage.no-read", layer.prefix))
    found = await context.etcd.get(layer.pointer)
    try:
        return Pointer.from_json(found.value if found else None)
    except SettingsError as error:
        raise ActionRejected(say("manage.unreadable", str(layer), str(error))) from None


async def read_values(context: ViewContext, layer: Layer, number: int) -> Mapping[str, Any]:
    """Read the values of a release, or none for release 0. Raises ActionRejected."""
    try:
        return await values_of(context, layer, number)
    except SettingsError as error:
        raise ActionRejected(say("manage.unreadable", str(layer), str(error))) from None


async def check_writable(context: ViewContext, layer: Layer) -> None:
    """Raise ActionRejected if the user's roles do not allow publishing to a layer."""
    if missing := await missing_permission(context, layer):
        raise ActionRejected(missing)


async def review(
    context: ViewContext, layer: Layer, pointer: Pointer, values: Mapping[str, Any]
) -> Mapping[str, Any]:
    """Return what would change if the values replaced the active release, and any objections.

    The page sends ``base`` and ``based_on`` back to :func:`publish_reviewed`.
    """
    # If the layer has changed since ``pointer`` was read, this token matches no state.
    stored = await context.etcd.get(layer.pointer)
    token = Head(layer, pointer, stored.mod_revision if stored else 0).token
    before = await values_or_empty(context, layer, pointer.release)
    effective = await effective_values(context, await applications(context), layer, values)
    model = context.models.get(layer.app)
    return {
        "base": pointer.release,
        "based_on": token,
        "canaries": canaries_of(pointer),
        **await in_worker(_assess, before, values, model, effective),
    }


def _assess(
    before: Mapping[str, Any],
    after: Mapping[str, Any],
    model: type[Any] | None,
    effective: Sequence[Mapping[str, Any]],
) -> Mapping[str, Any]:
    try:
        Release.new(1, after, "", "").to_json()
    except InvalidArgument as error:
        raise ActionRejected(say("manage.unstorable", str(error))) from None
    description = description_of(model)
    changed = changes(before, after, description)
    remarks = sorted(all_remarks(before, after, model, effective), key=lambda each: not each.stops)
    return {
        "changes": changed[:MAX_CHANGES],
        "count": len(changed),
        "remarks": remarks[:MAX_CHANGES],
        "remark_count": len(remarks),
        "stops": sum(each.stops for each in remarks),
        "checked": description is not None,
    }


def canaries_of(pointer: Pointer) -> list[int]:
    """Return the release numbers of the running canaries."""
    return [canary.release for canary in pointer.trials]


async def publish_reviewed(
    writer: Writer, layer: Layer, values: Mapping[str, Any], fields: Fields, *, base: int
) -> ActionResult:
    """Publish values that derive from release ``base``, unless the layer has changed since."""
    comment = fields.text("comment", "").strip()
    target = await Target.of(writer, fields, layer, base=base)
    async with target.explaining_refusals(values=values):
        release = await target.releases.publish(
            values, author=writer.author, comment=comment, based_on=target.token
        )
    said = say("manage.published", release.number, layer.app, layer.env)
    return await target.activated(said, release.number, release.token)
