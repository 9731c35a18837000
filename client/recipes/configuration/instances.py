"""Conversion of model instances to the JSON values that a release stores.

pydantic's own JSON is not always valid input for the same model. It masks secrets, uses
serialization aliases, and includes defaults that would override inherited settings. This module
corrects that JSON by walking it together with the instance.

Error messages never include values, because they may be secrets.
"""

import dataclasses
from collections.abc import Mapping, Set
from typing import Any, Literal, NoReturn, get_args, get_origin

from pydantic import (
    AliasChoices,
    AliasPath,
    BaseModel,
    PydanticUserError,
    RootModel,
    Secret,
    SecretBytes,
    SecretStr,
    TypeAdapter,
)
from pydantic.fields import FieldInfo

from ...errors import InvalidArgument
from .paths import below
from .values import SECRET, all_values, differences, frozen, is_reference
lazy from .base_settings import SettingsAdapter


def values_of_instance(
    adapter: TypeAdapter[Any] | SettingsAdapter, instance: Any
) -> Mapping[str, Any]:
    """Return the values from which the model rebuilds an instance. Raises InvalidArgument."""
    try:
        dumped = _as_json(adapter, instance)
    except ValueError as error:
        _reject("values", f"cannot be serialized as JSON ({type(error).__name__})")
    values = _corrected(instance, dumped, "")
    if not isinstance(values, Mapping):
        _reject("values", "is not serialized as a JSON object")
    _check_round_trip(adapter, instance, values)
    return values


def values_of_typed_dict(value: Any, path: str = "") -> Any:
    """Convert the values that JSON cannot represent, and keep all names. Raises InvalidArgument."""
    if isinstance(value, Mapping):
        return {name: values_of_typed_dict(each, below(path, name)) for name, each in value.items()}
    if isinstance(value, list | tuple):
        return [values_of_typed_dict(each, f"{path}[{at}]") for at, each in enumerate(value)]
    if isinstance(value, str | int | float | None) or hasattr(value, "isoformat"):
        return value  # a release can store it
    try:
        dumped = _as_json(TypeAdapter(type(value)), value)
    except PydanticUserError, TypeError, ValueError:
        _reject(path, f"is a {type(value).__name__}, which cannot be serialized as JSON")
    return _corrected(value, dumped, path)


def check_references_kept(active: Mapping[str, Any], values: Mapping[str, Any]) -> None:
    """Raise InvalidArgument if the values have plaintext where the active settings have a secret.

    This covers secrets that ``resolved_secrets`` cannot recognize, such as another process's.
    """
    # Case is ignored, because a field named PASSWORD reads the ``password`` of a .env file.
    secret = {path.lower() for path, value in all_values(active) if is_reference(value)}
    for path, value in all_values(values):
        if path.lower() in secret and value is not None and not is_reference(value):
            _reject(
                path,
                f"is a {SECRET} reference in the active settings, and would be stored in "
                "plaintext; set it to the reference, or publish a mapping to replace it",
            )


def _as_json(adapter: TypeAdapter[Any] | SettingsAdapter, value: Any) -> Any:
    # Without warnings, because a field of any type may hold a secret reference.
    return adapter.dump_python(value, mode="json", by_alias=True, round_trip=True, warnings=False)


def _corrected(value: Any, dumped: Any, path: str) -> Any:
    """Return the stored form of a value, given pydantic's JSON for it."""
    if isinstance(value, RootModel):
        return _corrected(value.root, dumped, path)
    if isinstance(value, Secret | SecretStr | SecretBytes):
        return _reference(value.get_secret_value(), path)
    if isinstance(dumped, dict) and hasattr(type(value), "__pydantic_fields__"):
        return _corrected_model(value, dumped, path)
    if isinstance(dumped, dict) and dataclasses.is_dataclass(value):
        _check_dataclass_complete(value, dumped, path)
        value = {each.name: getattr(value, each.name) for each in dataclasses.fields(value)}
    if isinstance(dumped, dict) and isinstance(value, Mapping) and len(value) == len(dumped):
        pairs = zip(dumped.items(), value.values(), strict=True)
        return {
            name: _corrected(value.get(name, each), form, below(path, name))
            for (name, form), each in pairs
        }
    is_collection = isinstance(value, list | tuple | Set)
    if isinstance(dumped, list) and is_collection and len(value) == len(dumped):
        items = enumerate(zip(value, dumped, strict=True))
        return [_corrected(each, form, f"{path}[{at}]") for at, (each, form) in items]
    return dumped


def _corrected_model(model: Any, dumped: dict[str, Any], path: str) -> dict[str, Any]:
    """Return the fields of a pydantic model or dataclass, under the names that validation reads."""
    kind = type(model)
    config = kind.model_config if isinstance(model, BaseModel) else kind.__pydantic_config__
    values: dict[str, Any] = {}
    others = dict(dumped)  # extra fields, or the output of a custom serializer
    for name, field in kind.__pydantic_fields__.items():
        dumped_name = field.serialization_alias or name
        others.pop(dumped_name, None)
        if _is_unset(model, name, field):
            continue
        if field.exclude:
            _reject(below(path, name), "is excluded from serialization; publish a mapping instead")
        if dumped_name not in dumped:
            if not _may_omit(kind, field):
                _reject_subclass(model, path, name)
            continue
        *parents, last = (
            _input_path(name, field) if config.get("validate_by_alias", True) else [name]
        )
        section = values
        for parent in parents:
            section = section.setdefault(parent, {})
        section[last] = _corrected(getattr(model, name), dumped[dumped_name], below(path, name))
    extras = getattr(model, "__pydantic_extra__", None) or {}
    for name in extras:
        if name not in dumped and not _may_omit(kind):
            _reject_subclass(model, path, name)
    return values | {
        name: _corrected(extras.get(name), form, below(path, name)) for name, form in others.items()
    }


def _may_omit(kind: Any, field: FieldInfo | None = None) -> bool:
    """Return whether a model's own serialization may leave out a field that is set."""
    has_serializer = kind.__pydantic_decorators__.model_serializers
    return bool(has_serializer or getattr(field, "exclude_if", None))


def _check_dataclass_complete(value: Any, dumped: dict[str, Any], path: str) -> None:
    """Raise InvalidArgument if a dataclass was serialized as a base class with fewer fields."""
    names = [each.name for each in dataclasses.fields(value)]
    for base in type(value).__mro__[1:]:
        if dataclasses.is_dataclass(base):
            declared = {each.name for each in dataclasses.fields(base)}
            if len(dumped) <= len(declared) < len(names):
                _reject_subclass(value, path, next(each for each in names if each not in declared))


def _reject_subclass(value: Any, path: str, name: str) -> NoReturn:
    kind = type(value).__name__
    _reject(
        below(path, name), f"is a field of {kind}, but not of the class that the model declares"
    )


def _is_unset(model: Any, name: str, field: FieldInfo) -> bool:
    """Return whether a field was never set, and its default was not changed in place."""
    if not isinstance(model, BaseModel) or name in model.model_fields_set:
        return False
    if get_origin(field.annotation) is Literal and len(get_args(field.annotation)) == 1:
        return False  # a tag that selects the member of a union
    default = field.get_default(call_default_factory=True, validated_data=dict(model))
    return bool(getattr(model, name, default) == default)


def _input_path(name: str, field: FieldInfo) -> list[str]:
    """Return the names under which validation looks for a field."""
    alias = field.validation_alias
    for choice in alias.choices if isinstance(alias, AliasChoices) else [alias or name]:
        steps = choice.path if isinstance(choice, AliasPath) else [choice]
        if all(isinstance(step, str) for step in steps):  # a list position cannot be written
            return [str(step) for step in steps]
    return [name]


def _reference(secret: Any, path: str) -> Any:
    text = secret.decode(errors="replace") if isinstance(secret, bytes) else secret
    if text != "" and not is_reference(text):
        _reject(path, f"is a secret, which a release would store in plaintext; use {SECRET}<name>")
    return text


def _check_round_trip(
    adapter: TypeAdapter[Any] | SettingsAdapter, instance: Any, values: Mapping[str, Any]
) -> None:
    """Raise InvalidArgument if applications would load different settings from the values."""
    try:
        loaded = adapter.validate_python(values)
    except Exception:  # validated later, with the other layers and allowing for secret references
        return
    given, rebuilt = (
        frozen(adapter.dump_python(each, warnings=False, round_trip=True))
        for each in (instance, loaded)
    )
    for difference in differences(given, rebuilt):
        _reject(
            difference.path, "would be loaded with a different value; publish a mapping instead"
        )


def _reject(path: str, problem: str) -> NoReturn:
    raise InvalidArgument(f"nothing was published: {path} {problem}") from None
