"""Settings as rows: what people read, compare and edit."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from ....client.errors import InvalidArgument, SettingsError
from ....client.recipes.configuration.values import differences
from ...view_context import ViewContext
from .described import NOTHING, Described, Description, description_of
from .merging import applications, inherited, parse_layer, values_of, values_or_empty
from .typed import ABSENT, Typed, leaves

SHORT: Final = 200
"""How many letters of a value a list of changes has."""


@dataclass(frozen=True, slots=True)
class Row:
    """A setting, and what it is in a release."""

    path: str
    about: Described | None
    """None: there is no model."""
    value: Typed | None
    """None: the release does not have it."""
    before: Typed | None
    """What it is in the release to compare with, if there is one."""
    inherited: Typed | None
    """What holds as long as the release does not have it."""


@dataclass(frozen=True, slots=True)
class Change:
    """A setting that differs between two releases."""

    path: str
    label: str
    unit: str
    before: Typed | None
    after: Typed | None


async def rows(context: ViewContext, thing: str) -> Mapping[str, Any]:
    """Read the settings of the ``release``, and what they are in the one that is given as ``with``.

    They are not in the view, as they may be long, and never change.
    """
    layer = parse_layer(thing)
    description = description_of(context.models.get(layer.app))
    try:
        release, other = (int(context.options.get(name) or 0) for name in ("release", "with"))
    except ValueError:
        raise InvalidArgument("release and with must be release numbers") from None
    try:
        values = await values_of(context, layer, release)
        before = await values_or_empty(context, layer, other) if other else {}
    except SettingsError as error:
        return {"rows": [], "trouble": str(error)}
    below = (
        await inherited(context, await applications(context), layer)
        if context.moment.is_now
        else {}
    )
    return {"rows": rows_of(values, before, below, description), "trouble": ""}


def rows_of(
    values: Mapping[str, Any],
    before: Mapping[str, Any],
    below: Mapping[str, Any],
    description: Description | None,
) -> Sequence[Row]:
    """Return a row for each setting: first those that the model names, in its order."""
    own, old, inherits = leaves(values), leaves(before), leaves(below)
    named = description.settings if description else {}
    paths = dict.fromkeys([*named, *sorted(own | old | inherits)])
    found = []
    for path in paths:
        if path in named and any(each.startswith(f"{path}.") for each in own):
            continue  # the model allows any names within it, and they have rows of their own
        about = description.of(path) if description else None
        texts = [_typed(each, path) for each in (own, old, inherits)]
        found.append(Row(path, about, *texts))
    return found


def _typed(settings: Mapping[str, Any], path: str) -> Typed | None:
    return Typed.of(settings[path]) if path in settings else None


def changes(
    before: Mapping[str, Any], after: Mapping[str, Any], description: Description | None
) -> Sequence[Change]:
    """Return what differs, in a few words each, in the order of the rows."""
    order = {path: place for place, path in enumerate(description.settings if description else ())}
    found = []
    for each in differences(before, after, ABSENT):
        about = description.of(each.path) if description else NOTHING
        texts = [
            None if value is ABSENT else Typed.of(value).short(SHORT)
            for value in (each.before, each.after)
        ]
        found.append(Change(each.path, about.label, about.unit, *texts))
    return sorted(found, key=lambda change: order.get(change.path, len(order)))
