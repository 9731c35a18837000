"""Descriptions of a model's validation errors that cannot reveal a resolved secret.

A validator may quote any part or transformation of a secret, even from another field, so no search
of its message is enough. A message is shown only if it does not depend on the secrets:

- The same error also occurs when the references are left unresolved.
- Or pydantic wrote the message from the model's constraints alone.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

lazy from pydantic_core import ErrorDetails, PydanticKnownError, ValidationError

from ...errors import SettingsError
from .paths import Steps, path_text
from .resolved_secrets import reference_paths
from .values import SECRET, is_reference, resolved
lazy from .model_paths import types_at

_CONSTRAINTS: Final = frozenset({
    "class", "class_name", "decimal_places", "discriminator", "expected", "expected_schemes",
    "expected_version", "ge", "gt", "le", "lt", "max_digits", "max_length", "min_length",
    "multiple_of", "pattern", "whole_digits",
})  # fmt: skip
"""The parameters of pydantic's messages that come from the model. Others describe the input."""
_VALIDATOR_TYPES: Final = ("value_error", "assertion_error")
_GENERAL: Final = "general"
"""The kind of a problem that has no location."""
_DECIMAL_COMMA: Final = re.compile(r"\s*[-+]?\d+,\d+\s*")
_MAX_SECRETS_IN_MESSAGE: Final = 3
_MAX_PROBLEMS_IN_MESSAGE: Final = 50


@dataclass(frozen=True, slots=True)
class Problem:
    """One invalid setting."""

    location: Steps
    """As pydantic reports it, with the labels of union members."""
    kind: str
    message: str

    def describe(self, model: Any) -> str:
        """Return the setting's path and the message."""
        if self.kind == _GENERAL:
            return self.message
        return f"{path_text(_without_labels(model, self.location)) or 'all'}: {self.message}"


def problems(error: Exception, *, with_references: bool = True) -> list[Problem]:
    """Return the problems of settings that hold no resolved secret."""
    if isinstance(error, SettingsError):  # It is ours, because pydantic wraps a validator's.
        return [Problem((), _GENERAL, str(error))]
    if not isinstance(error, ValidationError):  # The model's own code raised the error.
        return [Problem((), _GENERAL, f"the settings do not fit the model: {type(error).__name__}")]
    return [
        Problem(each["loc"], each["type"], each["msg"] + _hint(each))
        for each in error.errors(include_url=False)
        if with_references or not is_reference(each["input"])
    ]


def problems_with_secrets(
    error: Exception,
    stored: Mapping[str, Any],
    validate: Callable[[Mapping[str, Any]], object],
    schema: Mapping[str, Any],
) -> list[Problem]:
    """Return the problems of settings whose secrets were resolved.

    Args:
        error: The error that validation raised.
        stored: The same settings with their references.
        validate: A function that validates stored settings.
        schema: The model's core schema.
    """
    if not isinstance(error, ValidationError):
        return problems(error)
    try:
        return _safe_problems(error, stored, validate, schema)
    except Exception:  # This error may quote the original, and the release is invalid either way.
        return [Problem((), _GENERAL, f"validation failed {_hidden_message(stored)}")]


def _safe_problems(
    error: ValidationError,
    stored: Mapping[str, Any],
    validate: Callable[[Mapping[str, Any]], object],
    schema: Mapping[str, Any],
) -> list[Problem]:
    independent: set[Problem] = set()
    try:
        validate(resolved(stored, lambda name: f"{SECRET}{name}"))  # a copy, for the model to edit
    except Exception as without_secrets:
        independent = set(problems(without_secrets))
    public_names = _names_and_texts([stored, schema])
    hidden = _hidden_message(stored)
    safe: list[Problem] = []
    for problem, details in zip(problems(error), error.errors(include_url=False), strict=True):
        if problem in independent:
            safe.append(problem)
            continue
        # Any other step may be a key that is, or was built from, a secret.
        location = tuple(step if step in public_names else "*" for step in problem.location)
        if not _is_from_pydantic(details):
            safe.append(Problem(location, "value_error", f"a validator rejected it {hidden}"))
        elif _CONSTRAINTS.issuperset(details.get("ctx", ())):
            safe.append(Problem(location, problem.kind, details["msg"]))
        else:
            safe.append(Problem(location, problem.kind, f"{problem.kind} error {hidden}"))
    return safe


def summary(found: Sequence[Problem], model: Any) -> str:
    """Return one line for all problems."""
    shown, rest = found[:_MAX_PROBLEMS_IN_MESSAGE], found[_MAX_PROBLEMS_IN_MESSAGE:]
    text = "; ".join(dict.fromkeys(each.describe(model) for each in shown))
    return f"{text}; and {len(rest):,} more" if rest else text


def _hint(details: ErrorDetails) -> str:
    given = details["input"]
    if isinstance(given, str) and _DECIMAL_COMMA.fullmatch(given):
        return " (with a decimal point, not a comma)"
    return " (e.g. 2024-01-31)" if details["type"].startswith("date") else ""


def _is_from_pydantic(details: ErrorDetails) -> bool:
    """Return whether pydantic wrote a message. A validator can choose any type for its own."""
    if details["type"] in _VALIDATOR_TYPES:
        return False
    kind: Any = details["type"]
    try:
        return PydanticKnownError(kind, details.get("ctx")).message() == details["msg"]
    except KeyError, TypeError:
        return False


def _hidden_message(stored: Mapping[str, Any]) -> str:
    paths = reference_paths(stored)
    names = ", ".join(map(path_text, paths[:_MAX_SECRETS_IN_MESSAGE]))
    if len(paths) > _MAX_SECRETS_IN_MESSAGE:
        names += ", ..."
    return f"(details hidden, because they may quote the secret in {names})"


def _names_and_texts(root: Any) -> set[object]:
    """Return all keys, list positions and strings in nested mappings and lists."""
    found: set[object] = {"[key]"}  # pydantic's label for an invalid key
    seen: set[int] = set()
    pending = [root]
    while pending:
        value = pending.pop()
        if isinstance(value, str):
            found.add(value)
        elif isinstance(value, Mapping | list | tuple) and id(value) not in seen:
            seen.add(id(value))
            is_mapping = isinstance(value, Mapping)
            found.update(value if is_mapping else range(len(value)))
            pending += value.values() if isinstance(value, Mapping) else value
    return found


def _without_labels(model: Any, location: Steps) -> Steps:
    """Remove the steps that only name the member of a union that pydantic tried."""
    steps: Steps = ()
    is_label = False
    for step in location:
        is_union = sum(each is not type(None) for each in types_at(model, steps)) > 1
        is_label = is_union and not is_label and not types_at(model, (*steps, step))
        if not is_label:
            steps = (*steps, step)
    return steps
