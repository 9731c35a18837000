"""Validation of settings against the application's model.

Error messages never include values, because they may be secrets.
"""

import re
import sys
from collections.abc import Callable, Iterable, Mapping
from functools import reduce
from typing import Any, Final, TypeAlias, cast, get_origin

from ...errors import InvalidArgument, SettingsError
from ..mirroring.decoding import adapter, is_typed_dict
from .dotted_names import name_with_dots
from .values import Section, below, is_reference
lazy from .base_settings import SettingsAdapter
lazy from .instances import values_of_instance, values_of_typed_dict

Values: TypeAlias = Mapping[str, Any] | object
"""The settings to publish: a mapping, or an instance of the model."""

_UNKNOWN: Final = ("extra_forbidden", "unexpected_keyword_argument")
"""pydantic's error types for fields that a model or dataclass does not declare."""
_DOTTED_NAME_ADVICE: Final = (
    "nest it, as load_settings(path, dotted_names='nest') does, "
    "or pass the model dict to releases() to keep the dots"
)
_DECIMAL_COMMA: Final = re.compile(r"\s*[-+]?\d+,\d+\s*")


def model_adapter(model: type[Any]) -> Any:
    """Return a pydantic TypeAdapter that validates stored settings. Raises InvalidArgument."""
    library = sys.modules.get("pydantic_settings")  # Only its models need it to be installed.
    if library is not None and library.BaseSettings in getattr(model, "__mro__", ()):
        return SettingsAdapter(model)
    return adapter(model)


def checker[M](model: type[M]) -> Callable[[Mapping[str, Any]], M]:
    """Return a function that builds a model instance from values, or raises SettingsError.

    ``model`` is a pydantic model, a dataclass, a TypedDict, or ``Section`` to accept any values.
    """
    if model is Section:
        return cast("Callable[[Mapping[str, Any]], M]", Section)
    validate = model_adapter(model).validate_python

    def check(values: Mapping[str, Any]) -> M:
        try:
            instance: M = validate(values)
        except Exception as error:
            raise SettingsError("; ".join(_problems(error))) from None
        return instance

    return check


class StoredModel:
    """A validator for settings in their stored form, before secrets are resolved.

    Secret references are not validated, because only application instances can resolve them. The
    model ``dict`` accepts any names, and ``Section`` accepts any names without dots.
    """

    def __init__(self, model: type[Any]) -> None:
        self._adapter = None if model in (Section, dict) else model_adapter(model)
        self._may_have_dots = model is not Section
        self._class = get_origin(model) or model

    @property
    def has_schema(self) -> bool:
        """Whether the model validates values, unlike ``dict`` and ``Section``."""
        return self._adapter is not None

    def stored_values(self, given: Any) -> Mapping[str, Any]:
        """Return a mapping, or an instance of the model, as the values of a release.

        Raises InvalidArgument for any other object, and for an instance that cannot be stored.
        """
        if self.is_instance(given):
            assert self._adapter is not None
            return values_of_instance(self._adapter, given)
        if not isinstance(given, Mapping):
            accepted = "an instance of the model that was passed to releases()"
            raise InvalidArgument(
                f"values must be a mapping or {accepted}; got {type(given).__name__}"
            )
        if is_typed_dict(self._class):
            return dict(values_of_typed_dict(given))
        return given

    def is_instance(self, given: Any) -> bool:
        """Return whether an object is an instance of the model, other than a mapping."""
        if isinstance(given, Mapping) or not isinstance(self._class, type):
            return False
        return self._class in type(given).__mro__  # isinstance() rejects a TypedDict class

    def check(self, values: Mapping[str, Any]) -> None:
        """Raise SettingsError if the model rejects the values."""
        if self._adapter is None:
            return
        try:
            self._adapter.validate_python(values)
        except Exception as error:
            if problems := _problems(error, with_references=False):
                raise SettingsError("; ".join(problems)) from None

    def check_names(self, own: Mapping[str, Any], values: Mapping[str, Any]) -> None:
        """Raise SettingsError for names that the model ignores, which are probably misspelled.

        Only the names in ``own`` are checked. ``values`` is ``own`` merged with the other layers.
        """
        if self._adapter is None:
            problem = "" if self._may_have_dots else name_with_dots(own)
            if problem:
                raise SettingsError(f"{problem}; {_DOTTED_NAME_ADVICE}")
            return
        used: Any = {}
        try:
            used = self._adapter.dump_python(self._adapter.validate_python(values))
            self._adapter.validate_python(values, extra="forbid")
        except Exception as error:
            unknown = [
                reduce(below, each["loc"], "")
                for each in getattr(error, "errors", list)()
                if each["type"] in _UNKNOWN
                and _has(own, each["loc"])
                and not _has(used, each["loc"])  # The model may allow and keep extra fields.
            ]
            if unknown:
                raise SettingsError(f"the model has no {', '.join(unknown)}") from None


def _has(values: Any, path: Iterable[str | int]) -> bool:
    for name in path:
        try:
            values = values[name]
        except LookupError, TypeError:
            return False
    return True


def _problems(error: Exception, *, with_references: bool = True) -> list[str]:
    """Return one message per invalid setting."""
    if isinstance(error, SettingsError):
        return [str(error)]
    errors = getattr(error, "errors", None)
    if errors is None:  # The model's own code raised the error.
        return [f"the settings do not fit the model: {type(error).__name__}"]
    problems = []
    for each in errors(include_url=False):
        if is_reference(each["input"]) and not with_references:
            continue
        text = f"{'.'.join(map(str, each['loc'])) or 'all'}: {each['msg']}"
        if isinstance(each["input"], str) and _DECIMAL_COMMA.fullmatch(each["input"]):
            text += " (with a decimal point, not a comma)"
        elif each["type"].startswith("date"):
            text += " (e.g. 2024-01-31)"
        problems.append(text)
    return problems
