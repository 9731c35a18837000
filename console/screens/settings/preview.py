"""What would change, and what speaks against it, while somebody edits."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from ....client.errors import SettingsError
from ....nesting import MAX_DEPTH, TooDeep, check_depth
from ...fields import Fields
from ...sentences import say
from ...sources.applications import Active, SettingsKeys
from ...sources.releases import Releases
from ...view_context import ViewContext
from .checks import Remark, all_remarks
from .described import description_of
from .merging import applications, effective_values, parse_layer, values_or_empty
from .rows import changes
from .typed import ABSENT, InvalidValue, apply_changes, split_path, typed

MAX_CHANGES: Final = 100
"""How many changes are listed; their number is told, too."""


def read_changes(sent: Mapping[str, object]) -> tuple[dict[str, Any], list[Remark]]:
    """Return the values that the page has sent, by path, and what is none."""
    values: dict[str, Any] = {}
    misfits = []
    for path, fields in sent.items():
        try:
            new = typed(fields)
            levels = len(split_path(path))
            value = ABSENT if new is None else new.value()
            if new is not None:
                check_depth([value], MAX_DEPTH - levels + 1)
            values[path] = value
        except TooDeep:
            misfits.append(Remark(path, say("settings.too-deep", MAX_DEPTH)))
        except InvalidValue as misfit:
            misfits.append(Remark(path, misfit.why))
    return values, misfits


async def preview(context: ViewContext, fields: Fields) -> Mapping[str, Any]:
    """Return what publishing these changes would do. Nothing is written.

    ``base``: the release that they were made from. If another one is in force by now, its own
    changes are told, too.
    """
    layer, base = parse_layer(fields.text("thing")), fields.number("base")
    model = context.models.get(layer.app)
    description = description_of(model)
    keys = await applications(context)
    before = await values_or_empty(context, layer, base)
    new, remarks = read_changes(fields.mapping("changes"))
    after = apply_changes(before, new)
    all_values = await effective_values(context, keys, layer, after)
    remarks += all_remarks(before, after, model, all_values)
    differ = changes(before, after, description)
    labels = {remark.path: description.of(remark.path).label for remark in remarks if description}
    return {
        "changes": differ[:MAX_CHANGES],
        "count": len(differ),
        "remarks": remarks,
        "labels": labels,
        "stops": sum(remark.stops for remark in remarks),
        "newer": await _newer(context, keys, fields, new),
    }


async def _newer(
    context: ViewContext, keys: SettingsKeys, fields: Fields, new: Mapping[str, Any]
) -> Mapping[str, Any] | None:
    """Return the release that has come into force meanwhile, and what it has changed."""
    layer, base = parse_layer(fields.text("thing")), fields.number("base")
    number = keys.layers.get(layer, Active()).pointer.release
    if number == base:
        return None
    releases = await context.use(Releases, layer)
    try:
        release = await releases.get(number) if number else None
    except SettingsError as error:
        return {"release": number, "author": "", "trouble": str(error), "changes": [], "both": []}
    description = description_of(context.models.get(layer.app))
    before = await values_or_empty(context, layer, base)
    theirs = changes(before, release.values if release else {}, description)
    return {
        "release": number,
        "author": release.author if release else "",
        "trouble": "",
        "changes": theirs[:MAX_CHANGES],
        "both": [each.path for each in theirs if each.path in new],
    }
