"""Validation of settings against the application's model.

Error messages never include resolved secrets. ``validation_errors`` has the rule.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final, TypeAlias, cast, get_origin

lazy from pydantic import TypeAdapter

from ...errors import InvalidArgument, SettingsError
from ..mirroring.decoding import adapter, is_typed_dict
from .dotted_names import name_with_dots
from .model_paths import is_base_settings
from .paths import path_text
from .resolved_secrets import RESOLVED
from .validation_errors import problems, problems_with_secrets, summary
from .values import SECRET, Section, resolved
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


def model_adapter(model: type[Any]) -> TypeAdapter[Any] | SettingsAdapter:
    """Return a pydantic TypeAdapter that validates stored settings. Raises InvalidArgument."""
    if is_base_settings(model):
        return SettingsAdapter(model)
    return cast("TypeAdapter[Any]", adapter(model))


class LiveModel[M]:
    """A builder of the settings that an application runs on.

    ``model`` is a pydantic model, a dataclass, a TypedDict, or ``Section`` to accept any values.
    """

    def __init__(self, model: type[M], app: str | None = None) -> None:
        self.model = model
        self._app = app
        self._adapter = None if model is Section else model_adapter(model)

    def load(self, values: Mapping[str, Any], secrets: Mapping[str, Any] | None = None) -> M:
        """Return an instance of the model, or raise SettingsError.

        ``secrets`` has the secret for each reference in ``values``, by name.
        """
        given = resolved(values, lambda name: _copied(secrets[name]) if secrets else SECRET + name)
        if secrets:
            RESOLVED.record(values, secrets, self.model, self._app)
        if self._adapter is None:
            return cast("M", Section(given))
        try:
            instance: M = self._adapter.validate_python(given)
        except Exception as error:
            failure = error
        else:
            if secrets:
                RESOLVED.record_converted(values, secrets, self.model, self._app, instance)
            return instance
        # Outside the handler, so that pydantic's error, with its input, is not even the context.
        if secrets:
            validate, schema = self._adapter.validate_python, self._adapter.core_schema
            found = problems_with_secrets(failure, values, validate, schema)
        else:
            found = problems(failure)
        raise SettingsError(summary(found, self.model))


def _copied(value: Any) -> Any:
    """Copy plain containers, because a validator may edit the resolver's own in place."""
    if type(value) is dict:
        return {name: _copied(each) for name, each in value.items()}
    return type(value)(map(_copied, value)) if type(value) in (list, tuple) else value


class StoredModel:
    """A validator for settings in their stored form, before secrets are resolved.

    Secret references are not validated, because only application instances can resolve them. The
    model ``dict`` accepts any names, and ``Section`` accepts any names without dots.
    """

    def __init__(self, model: type[Any]) -> None:
        self._adapter = None if model in (Section, dict) else model_adapter(model)
        self._model = model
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
            if found := problems(error, with_references=False):
                raise SettingsError(summary(found, self._model)) from None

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
                path_text(each["loc"])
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
