"""Comparison of two environments of an application, and copying from one to the other."""

from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from ....client.errors import InvalidArgument
from ....client.recipes.configuration.release import Layer
from ....client.recipes.configuration.selection import Selection
from ....client.recipes.configuration.values import differences, merged
from ...fields import Fields
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...view_context import ViewContext
from .described import NOTHING, Description, description_of
from .forms import FieldRejected, in_worker, reporting_problems
from .merging import applications, inherited, parse_layer, values_or_empty
from .permissions import unreadable_parents
from .redaction import is_secret, secret_paths
from .replacing import (
    canaries_of,
    check_writable,
    publish_reviewed,
    read_pointer,
    read_values,
    review,
)
from .rows import changes
from .typed import Typed, leaves

MAX_ROWS: Final = 500


@dataclass(frozen=True, slots=True)
class Environment:
    """The settings that an environment defines, and those that it inherits."""

    own: Mapping[str, Any]
    inherited: Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Cell:
    """The effective value of a setting in one environment."""

    value: Typed | None
    """None if the environment neither defines nor inherits the setting."""
    inherited: bool
    secret: bool


@dataclass(frozen=True, slots=True)
class ComparedRow:
    """A setting in two environments."""

    path: str
    label: str
    unit: str
    differs: bool
    cells: Sequence[Cell]


@reporting_problems
async def compare(context: ViewContext, thing: str) -> Mapping[str, Any]:
    """Compare the active settings of an environment with those of the environment ``with``."""
    layer = parse_layer(thing)
    keys = await applications(context)
    sides, environments, hidden = [], [], set[str]()
    for each in (layer, _sibling(layer, context.options.get("with", ""))):
        pointer = await read_pointer(context, each)
        own = await read_values(context, each, pointer.release)
        environments.append(Environment(own, await inherited(context, keys, each)))
        sides.append(
            {"env": each.env, "release": pointer.release, "canaries": canaries_of(pointer)}
        )
        hidden.update(map(str, await unreadable_parents(context, each)))
    description = description_of(context.models.get(layer.app))
    compared = await in_worker(side_by_side, environments, description)
    return {"sides": sides, "hidden": sorted(hidden), **compared}


def side_by_side(
    environments: Sequence[Environment], description: Description | None
) -> Mapping[str, Any]:
    """Return a row for each effective setting of two environments, differences first."""
    left, right = (merged([each.inherited, each.own]) for each in environments)
    differing = {each.path for each in differences(left, right)}
    effective = leaves(left), leaves(right)
    own = [leaves(each.own) for each in environments]
    paths = sorted(effective[0] | effective[1], key=lambda path: (path not in differing, path))
    secrets = secret_paths(description, left, right)
    rows = []
    for path in paths[:MAX_ROWS]:
        about = description.of(path) if description else NOTHING
        sides = zip(effective, own, strict=True)
        cells = [_cell(path, *each, description, secrets) for each in sides]
        rows.append(ComparedRow(path, about.label, about.unit, path in differing, cells))
    return {"rows": rows, "count": len(paths), "different": len(differing)}


def _cell(
    path: str,
    effective: Mapping[str, Any],
    own: Mapping[str, Any],
    description: Description | None,
    secrets: Container[str],
) -> Cell:
    if path not in effective:
        return Cell(None, inherited=False, secret=False)
    value = effective[path]
    secret = path in secrets or is_secret(path, description, value)
    return Cell(Typed.of(value), path not in own, secret)


@reporting_problems
async def preview_copy(context: ViewContext, fields: Fields) -> Mapping[str, Any]:
    """Review the release that copying the active release of ``source`` would publish.

    ``choices`` lists the differences that match ``filter``, whether they are selected or not.
    """
    layer = parse_layer(fields.text("thing"))
    source = _sibling(layer, fields.text("source"))
    await check_writable(context, layer)
    copied = await read_pointer(context, source)
    if not copied.release:
        raise ActionRejected(say("manage.no-source-release", source.env))
    values = await read_values(context, source, copied.release)
    pointer = await read_pointer(context, layer)
    before = await values_or_empty(context, layer, pointer.release)
    description = description_of(context.models.get(layer.app))
    different = await in_worker(changes, before, values, description)
    query = fields.text("filter", "").strip().casefold()
    choices = [each for each in different if query in f"{each.path} {each.label}".casefold()]
    listing = {
        "thing": str(layer),
        "source": source.env,
        "release": copied.release,
        "source_canaries": canaries_of(copied),
        "choices": choices[:MAX_ROWS],
        "matching": len(choices),
        "different": len(different),
    }
    try:
        values = await _selected(context, layer, pointer.release, values, fields)
    except FieldRejected as rejection:  # The user needs the choices to correct the selection.
        return {**listing, "conflict": rejection.why}
    return {**listing, **await review(context, layer, pointer, values)}


async def _selected(
    context: ViewContext, layer: Layer, base: int, copied: Mapping[str, Any], fields: Fields
) -> Mapping[str, Any]:
    """Return the values to publish. ``only`` and ``exclude`` work as in ``copy_from``."""
    only = fields.list("only") if "only" in fields else None
    selection = Selection.of(only, fields.list("exclude", []))
    if selection.is_everything:
        return copied
    try:
        return await in_worker(selection.apply, copied, await read_values(context, layer, base))
    except InvalidArgument as error:
        raise FieldRejected("selection", say("manage.bad-selection", str(error))) from None


async def copy(writer: Writer, fields: Fields) -> ActionResult:
    """Publish a copy of ``release`` of the environment ``source``, if ``base`` is still active.

    The reviewed release is copied even if the source has a newer one by now.
    """
    layer, number = parse_layer(fields.text("thing")), fields.number("release")
    source = _sibling(layer, fields.text("source"))
    if not number:
        raise ActionRejected(say("manage.no-source-release", source.env))
    # Unlike copy_from, this rejects names that the model does not have, as the preview does.
    values = await read_values(writer.context, source, number)
    base = fields.number("base")
    values = await _selected(writer.context, layer, base, values, fields)
    return await publish_reviewed(writer, layer, values, fields, base=base)


def _sibling(layer: Layer, env: str) -> Layer:
    """Return another environment of the same application."""
    if env == layer.env:
        raise ActionRejected(say("manage.same-env"))
    return parse_layer(f"{layer.app}/{env}")
