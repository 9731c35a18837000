"""The live preview of a draft: its changes, warnings and validation errors."""

from collections.abc import Mapping
from typing import Any, Final

from ....base.text.nesting import MAX_DEPTH, TooDeep, check_depth
from ....client.errors import SettingsError
from ....client.recipes.configuration.masking import mask
from ...fields import Fields
from ...sentences import say
from ...sources.applications import Active, SettingsKeys
from ...sources.releases import Releases
from ...view_context import ViewContext
from .checks import Remark, all_remarks
from .described import description_of
from .merging import applications, effective_values, parse_layer, values_or_empty
from .permissions import missing_permission
from .redaction import is_secret
from .rows import changes
from .typed import ABSENT, InvalidValue, apply_changes, split_path, typed

MAX_CHANGES: Final = 100
"""The number of changes to list. The response also has their total count."""


def read_changes(sent: Mapping[str, object]) -> tuple[dict[str, Any], list[Remark]]:
    """Parse a draft's changes. Return the valid values by path, and an error for each other one."""
    values: dict[str, Any] = {}
    invalid = []
    for path, fields in sent.items():
        try:
            new = typed(fields)
            levels = len(split_path(path))
            value = ABSENT if new is None else new.value()
            if new is not None:
                check_depth([value], MAX_DEPTH - levels + 1)
            values[path] = value
        except TooDeep:
            invalid.append(Remark(path, say("settings.too-deep", MAX_DEPTH)))
        except InvalidValue as error:
            invalid.append(Remark(path, error.why))
    return values, invalid


async def preview(context: ViewContext, fields: Fields) -> Mapping[str, Any]:
    """Return the effect of publishing ``changes`` on top of the release ``base``, without writing.

    If another release has become active in the meantime, the response includes its changes too.
    """
    layer, base = parse_layer(fields.text("thing")), fields.number("base")
    model = context.models.get(layer.app)
    description = description_of(model)
    keys = await applications(context)
    before = await values_or_empty(context, layer, base)
    sent = fields.mapping("changes")
    new, remarks = read_changes(sent)
    after = apply_changes(before, new)
    effective = await effective_values(context, keys, layer, after)
    remarks += all_remarks(before, after, model, effective)
    if missing := await missing_permission(context, layer):
        remarks.append(Remark("", missing))
    changed = changes(before, after, description)
    labels = {remark.path: description.of(remark.path).label for remark in remarks if description}
    return {
        "changes": changed[:MAX_CHANGES],
        "count": len(changed),
        "remarks": remarks,
        "labels": labels,
        "stops": sum(remark.stops for remark in remarks),
        # Judge the text, because a value that does not parse may still contain a secret
        "secrets": {path: is_secret(path, description, each) for path, each in sent.items()},
        "newer": await _newer(context, keys, fields, new),
    }


async def _newer(
    context: ViewContext, keys: SettingsKeys, fields: Fields, new: Mapping[str, Any]
) -> Mapping[str, Any] | None:
    """Return the release that became active after the draft was started, with its changes."""
    layer, base = parse_layer(fields.text("thing")), fields.number("base")
    number = keys.layers.get(layer, Active()).pointer.release
    if number == base:
        return None
    releases = await context.use(Releases, layer)
    try:
        release = await releases.get(number) if number else None
    except SettingsError as error:
        reason = mask("", str(error))
        return {"release": number, "author": "", "trouble": reason, "changes": [], "both": []}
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
