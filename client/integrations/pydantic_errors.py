"""Validation errors of a pydantic-settings model without the secrets that its source resolved.

pydantic prints the input of each error, which for a missing field is all settings. A source returns
before the model is validated, so this module wraps the validator of the model's class.
"""

from collections.abc import Callable, Mapping
from typing import Any

from pydantic_core import InitErrorDetails, PydanticCustomError, ValidationError
from pydantic_settings import BaseSettings

from ..errors import SettingsError
from ..recipes.configuration.base_settings import model_input
from ..recipes.configuration.validation_errors import problems_with_secrets, summary


def hide_secrets_in_errors(
    model: type[BaseSettings], stored: Mapping[str, Any], secrets: Mapping[str, Any]
) -> None:
    """Keep the secrets, which the references in ``stored`` resolve to, out of a model's errors."""
    if secrets:
        validator: Any = model.__pydantic_validator__
        if isinstance(validator, _Validator):
            validator = validator.original
        model.__pydantic_validator__ = _Validator(validator, model, stored)  # type: ignore[assignment]


class _Validator:
    """A stand-in for a model's validator, like those that pydantic's plugins install."""

    def __init__(self, original: Any, model: type[BaseSettings], stored: Mapping[str, Any]) -> None:
        self.original = original
        self._model = model
        self._stored = stored

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "original"), name)

    def validate_python(self, *args: Any, **kwargs: Any) -> Any:
        return self._run(self.original.validate_python, *args, **kwargs)

    def validate_assignment(self, *args: Any, **kwargs: Any) -> Any:
        return self._run(self.original.validate_assignment, *args, **kwargs)

    def _run(self, validate: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        try:
            return validate(*args, **kwargs)
        except Exception as error:
            failure = error
        # Outside the handler, so that the original is not even the context.
        raise self._without_secrets(failure)

    def _without_secrets(self, error: Exception) -> Exception:
        schema = self._model.__pydantic_core_schema__
        found = problems_with_secrets(error, self._stored, self._validate_stored, schema)
        if not isinstance(error, ValidationError):
            return SettingsError(summary(found, self._model))
        lines = [
            InitErrorDetails(
                type=PydanticCustomError(each.kind, each.message),  # pyright: ignore[reportArgumentType]
                loc=each.location,
                input=None,
            )
            for each in found
        ]
        return ValidationError.from_exception_data(error.title, lines, hide_input=True)

    def _validate_stored(self, values: Mapping[str, Any]) -> None:
        # Without an instance, pydantic would call the constructor, which reads the sources again.
        instance = object.__new__(self._model)
        self.original.validate_python(model_input(self._model, values), self_instance=instance)
