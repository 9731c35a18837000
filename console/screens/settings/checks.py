"""Warnings and validation errors for a change of settings. No I/O."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Any, Final

from ....client.errors import SettingsError
from ....client.recipes.configuration.masking import DOTS
from ....client.recipes.configuration.model import StoredModel, model_adapter
from ....client.recipes.configuration.paths import below
from ....client.recipes.configuration.values import is_reference
from ...sentences import Sentence, say
from .described import description_of
from .redaction import redact
from .typed import ABSENT, kind_of, leaves, split_path

MAX_PROBLEMS: Final = 100


@dataclass(frozen=True, slots=True)
class Remark:
    """A warning or validation error that the user sees before publishing."""

    path: str
    """The setting's path, or an empty string for the release as a whole."""
    text: Sentence
    stops: bool = True
    """Whether it prevents publishing."""


def change_warnings(
    before: Mapping[str, Any], after: Mapping[str, Any], *, checked: bool
) -> list[Remark]:
    """Warn about risky changes between two sets of settings, both flattened by path.

    ``checked`` means that a model validates names and types, so they need no warnings.
    """
    found = [
        Remark(path, say("settings.has-dots"), stops=False)
        for path, new in after.items()
        if DOTS in str(new) and new != before.get(path)
    ]
    for path, old in before.items():
        new = after.get(path, ABSENT)
        if is_reference(old) and new is not ABSENT and not is_reference(new):
            found.append(Remark(path, say("settings.no-secret"), stops=False))
        elif checked or new is old or None in (old, new):
            continue
        elif new is ABSENT:
            found.append(Remark(path, say("settings.disappears"), stops=False))
        elif (was := kind_of(old)) != (becomes := kind_of(new)):
            found.append(Remark(path, say("settings.other-type", was, becomes), stops=False))
    return found


def model_errors(
    model: type[Any], own: Mapping[str, Any], effective: Mapping[str, Any], paths: Iterable[str]
) -> list[Remark]:
    """Validate settings against the application's model.

    Args:
        model: The application's model.
        own: The values to publish.
        effective: ``own`` merged with the values that it inherits.
        paths: The paths of the rows on the page, to which errors are attached.
    """
    stored = StoredModel(model)
    try:
        stored.check(effective)
        stored.check_names(own, effective)
    except SettingsError as error:
        rows = {split_path(path): path for path in paths}

        def quote(message: str) -> Sentence:  # a custom validator's message may contain the value
            return say("settings.model-says", redact(message, [effective], description_of(model)))

        found = [
            Remark(_row_of(each["loc"], rows), _reason(each) or quote(each["msg"]))
            for each in islice(_errors(model, effective), MAX_PROBLEMS)
        ]
        return found or [Remark("", quote(str(error)))]
    return []


def _errors(model: type[Any], values: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    """Yield pydantic's errors, except those about secret references."""
    try:
        model_adapter(model).validate_python(values)
    except Exception as error:  # a model's own code may raise anything
        for each in getattr(error, "errors", list)():
            if not is_reference(each["input"]):
                yield each


def _row_of(location: Sequence[str | int], rows: Mapping[Sequence[str], str]) -> str:
    """Return the path of an error's row. An error in a list item belongs to the list's row."""
    names = tuple(map(str, location))
    for length in range(len(names), 0, -1):
        lowercase = tuple(name.lower() for name in names[:length])  # as from a .env file
        if (path := rows.get(names[:length], rows.get(lowercase))) is not None:
            return path
    path = ""
    for name in names:
        path = below(path, name)
    return path


def _reason(error: Mapping[str, Any]) -> Sentence | None:
    """Return the page's own message for a pydantic error, if it has one."""
    kind, context = error["type"], error.get("ctx", {})
    if kind in _LIMITS:
        name, field = _LIMITS[kind]
        limit = context[field]
        return say(name, int(limit) if limit == int(limit) else limit)
    if kind in _MESSAGES:
        return say(_MESSAGES[kind])
    if "expected" in context:
        return say("settings.one-of", str(context["expected"]).replace("'", ""))
    return None


_LIMITS: Final = {
    "less_than_equal": ("settings.at-most", "le"),
    "less_than": ("settings.less-than", "lt"),
    "greater_than_equal": ("settings.at-least", "ge"),
    "greater_than": ("settings.more-than", "gt"),
    "string_too_long": ("settings.letters-at-most", "max_length"),
    "string_too_short": ("settings.letters-at-least", "min_length"),
}
_MESSAGES: Final = {
    "missing": "settings.missing",
    "int_parsing": "settings.no-number",
    "int_type": "settings.no-number",
    "float_parsing": "settings.no-number",
    "float_type": "settings.no-number",
    "int_from_float": "settings.no-fraction",
    "string_type": "settings.needs-text",
    "bool_type": "settings.needs-switch",
    "bool_parsing": "settings.needs-switch",
}


def all_remarks(
    before: Mapping[str, Any],
    after: Mapping[str, Any],
    model: type[Any] | None,
    effective: Iterable[Mapping[str, Any]],
) -> list[Remark]:
    """Return all warnings and errors. ``effective`` has the merged values per environment."""
    old, new = leaves(before), leaves(after)
    found = change_warnings(old, new, checked=model is not None)
    if model is not None:
        for each in effective:
            errors = model_errors(model, after, each, old | new)
            found += [remark for remark in errors if remark not in found]
    return found
