"""Settings as the rows that the page shows, compares and edits."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from ....client.errors import InvalidArgument, SettingsError
from ....client.recipes.configuration.masking import mask
from ....client.recipes.configuration.values import differences
from ...view_context import ViewContext
from .described import NOTHING, Described, Description, description_of
from .merging import applications, inherited, parse_layer, values_of, values_or_empty
from .redaction import is_secret, secret_paths
from .typed import ABSENT, Typed, leaves

MAX_CHANGE_LENGTH: Final = 200
"""The number of characters of each value in a list of changes."""


@dataclass(frozen=True, slots=True)
class Row:
    """A setting and its value in a release."""

    path: str
    about: Described | None
    """None if the application has no model."""
    value: Typed | None
    """None if the release does not set it."""
    before: Typed | None
    """The value in the release that is being compared, if any."""
    inherited: Typed | None
    """The value that applies if the release does not set it."""
    secret: bool
    """Whether the page masks the values until the user reveals them."""


@dataclass(frozen=True, slots=True)
class Change:
    """A setting that differs between two releases."""

    path: str
    label: str
    unit: str
    before: Typed | None
    after: Typed | None
    secret: bool


async def rows(context: ViewContext, thing: str) -> Mapping[str, Any]:
    """Read the rows of the option ``release``, compared with the release in the option ``with``.

    Rows are not part of the live view, because they may be large and a release never changes.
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
        return {"rows": [], "trouble": mask("", str(error))}  # it may quote the stored JSON
    fallback = (
        await inherited(context, await applications(context), layer)
        if context.moment.is_now
        else {}
    )
    return {"rows": rows_of(values, before, fallback, description), "trouble": ""}


def rows_of(
    values: Mapping[str, Any],
    before: Mapping[str, Any],
    fallback: Mapping[str, Any],
    description: Description | None,
) -> Sequence[Row]:
    """Return a row for each setting, starting with the model's fields in their declared order."""
    own, old, inherits = leaves(values), leaves(before), leaves(fallback)
    named = description.settings if description else {}
    paths = dict.fromkeys([*named, *sorted(own | old | inherits)])
    secrets = secret_paths(description, values, before, fallback)
    found = []
    for path in paths:
        if path in named and any(each.startswith(f"{path}.") for each in own):
            continue  # a free-form mapping, whose entries have their own rows
        about = description.of(path) if description else None
        value, compared, inherited_value = (_typed(each, path) for each in (own, old, inherits))
        default = about.default.text if about and about.default else None
        secret = path in secrets or is_secret(
            path, description, own.get(path), old.get(path), inherits.get(path), default
        )
        found.append(Row(path, about, value, compared, inherited_value, secret))
    return found


def _typed(settings: Mapping[str, Any], path: str) -> Typed | None:
    return Typed.of(settings[path]) if path in settings else None


def changes(
    before: Mapping[str, Any], after: Mapping[str, Any], description: Description | None
) -> Sequence[Change]:
    """Return the settings that differ, in row order and with long values truncated."""
    order = {path: index for index, path in enumerate(description.settings if description else ())}
    secrets = secret_paths(description, before, after)
    found = []
    for each in differences(before, after, ABSENT):
        about = description.of(each.path) if description else NOTHING
        old, new = [
            None if value is ABSENT else Typed.of(value).short(MAX_CHANGE_LENGTH)
            for value in (each.before, each.after)
        ]
        secret = each.path in secrets or is_secret(each.path, description, each.before, each.after)
        found.append(Change(each.path, about.label, about.unit, old, new, secret))
    return sorted(found, key=lambda change: order.get(change.path, len(order)))
