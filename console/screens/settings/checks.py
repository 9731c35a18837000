"""What speaks against a change of settings. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from ....client.errors import SettingsError
from ....client.recipes.configuration.model import StoredModel, model_adapter
from ....client.recipes.configuration.values import below, is_reference
from ...sentences import Sentence, say
from .typed import ABSENT, kind_of, leaves, split_path

MAX_PROBLEMS: Final = 100


@dataclass(frozen=True, slots=True)
class Remark:
    """Something to know about a value before it is published."""

    path: str
    """The setting; empty: all of them."""
    text: Sentence
    stops: bool = True
    """Whether it cannot be published like this."""


def change_warnings(
    before: Mapping[str, Any], after: Mapping[str, Any], *, checked: bool
) -> list[Remark]:
    """Return what deserves a second look, given all settings by their paths.

    ``checked``: a model says which names and types are right.
    """
    found = []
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
    model: type[Any], own: Mapping[str, Any], everything: Mapping[str, Any], paths: Iterable[str]
) -> list[Remark]:
    """Return what the program's model refuses.

    ``own``: the settings to publish. ``everything``: what the instances get, merged with what they
    inherit. ``paths``: the settings that people see, to which the remarks belong.
    """
    stored = StoredModel(model)
    try:
        stored.check(everything)
        stored.check_names(own, everything)
    except SettingsError as error:
        rows = {split_path(path): path for path in paths}
        found = [
            Remark(_row_of(each["loc"], rows), _reason(each)) for each in _errors(model, everything)
        ]
        return found[:MAX_PROBLEMS] or [Remark("", say("settings.model-says", str(error)))]
    return []


def _errors(model: type[Any], values: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    """Yield pydantic's errors, without those about references to secrets."""
    try:
        model_adapter(model).validate_python(values)
    except Exception as error:  # a model's own code may raise anything
        for each in getattr(error, "errors", list)():
            if not is_reference(each["input"]):
                yield each


def _row_of(place: Sequence[str | int], rows: Mapping[Sequence[str], str]) -> str:
    """Return the setting that an error is about: the whole of a list, for one of its elements."""
    names = tuple(map(str, place))
    for length in range(len(names), 0, -1):
        lowercase = tuple(name.lower() for name in names[:length])  # as from a .env file
        if (path := rows.get(names[:length], rows.get(lowercase))) is not None:
            return path
    path = ""
    for name in names:
        path = below(path, name)
    return path


def _reason(error: Mapping[str, Any]) -> Sentence:
    """Say what is wrong in the page's words, or else in pydantic's."""
    kind, context = error["type"], error.get("ctx", {})
    if kind in _LIMITS:
        name, field = _LIMITS[kind]
        limit = context[field]
        return say(name, int(limit) if limit == int(limit) else limit)
    if kind in _PLAIN:
        return say(_PLAIN[kind])
    if "expected" in context:
        return say("settings.one-of", str(context["expected"]).replace("'", ""))
    return say("settings.model-says", error["msg"])


_LIMITS: Final = {
    "less_than_equal": ("settings.at-most", "le"),
    "less_than": ("settings.less-than", "lt"),
    "greater_than_equal": ("settings.at-least", "ge"),
    "greater_than": ("settings.more-than", "gt"),
    "string_too_long": ("settings.letters-at-most", "max_length"),
    "string_too_short": ("settings.letters-at-least", "min_length"),
}
_PLAIN: Final = {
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
    everything: Iterable[Mapping[str, Any]],
) -> list[Remark]:
    """Return all that speaks against a change. ``everything``: what instances get, in each env."""
    old, new = leaves(before), leaves(after)
    found = change_warnings(old, new, checked=model is not None)
    if model is not None:
        for each in everything:
            refused = model_errors(model, after, each, old | new)
            found += [remark for remark in refused if remark not in found]
    return found
