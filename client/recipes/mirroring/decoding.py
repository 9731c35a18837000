"""Decoders that convert stored bytes to application types.

Their errors do not quote the value, which may be another application's secret. Only the errors of
an application's own code are passed on unchanged, unless pydantic wraps them.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import is_dataclass
from functools import partial
from typing import Any, cast, get_origin

lazy from pydantic import PydanticUserError, TypeAdapter, ValidationError
lazy from pydantic_core import InitErrorDetails, PydanticCustomError, PydanticKnownError

from ....base.extras import install
from ...arguments import plain_function
from ...errors import InvalidArgument
from ...stored_json import load_json

type As[V] = type[V] | Callable[[bytes], V]
"""A decoding target: a type such as ``bytes``, ``str`` or ``int``; a dataclass, pydantic model or
generic such as ``list[int]``, stored as JSON; or a function of bytes, such as ``json.loads``."""


def decoder[V](wanted: As[V]) -> Callable[[bytes], V]:
    """Return the function that decodes bytes to the given target. Raises InvalidArgument."""
    if wanted is bytes:
        return cast("Callable[[bytes], V]", bytes)
    if wanted is str:
        return cast("Callable[[bytes], V]", partial(_convert, bytes.decode, "UTF-8 text"))
    if wanted in (dict, list):
        return partial(_of_type, cast("type[V]", wanted))
    if needs_validation(wanted):
        return partial(_validate, adapter(wanted))
    if not callable(wanted) or wanted is bool:  # bool(b"false") is True.
        raise InvalidArgument(
            f"cannot decode values as {wanted!r}; pass a type other than bool, "
            "or a function that takes bytes, such as json.loads"
        )
    function = cast("Callable[[bytes], V]", plain_function("values", wanted))
    if isinstance(wanted, type):
        return partial(_convert, function, f"a valid {wanted.__name__}")
    return function


def _convert[V](convert: Callable[[bytes], V], expected: str, data: bytes) -> V:
    with suppress(ValueError):
        return convert(data)
    raise ValueError(f"value must be {expected}")


def _validate(type_adapter: Any, data: bytes) -> Any:
    try:
        return type_adapter.validate_json(data)
    except ValidationError as error:
        title, problems = error.title, error.errors()
    declared = _strings_in(type_adapter.core_schema)
    details = []
    for problem in problems:
        # A part that is neither an index nor in the schema may be a key of the stored JSON
        location = tuple(
            part if isinstance(part, int) or part in declared else "*" for part in problem["loc"]
        )
        kind, message = problem["type"], _fixed_message(problem["type"])
        without_input = PydanticCustomError(kind, message)  # pyright: ignore[reportArgumentType]
        details.append(InitErrorDetails(type=without_input, loc=location, input=None))
    raise ValidationError.from_exception_data(title, details, hide_input=True)


def _strings_in(schema: object) -> set[str]:
    """Return the strings in a pydantic schema, which include its field names, aliases and tags."""
    if isinstance(schema, dict):
        schema = [*schema, *schema.values()]
    if isinstance(schema, list | tuple):
        return {text for member in schema for text in _strings_in(member)}
    return {schema} if isinstance(schema, str) else set()


def _fixed_message(error_type: Any) -> str:
    """Return pydantic's message for a type of error, unless the message has parameters."""
    try:
        return PydanticKnownError(error_type).message()
    except KeyError, TypeError:
        return "Input is not valid"


def _of_type[V](wanted: type[V], data: bytes) -> V:
    value = _convert(load_json, "JSON", data)
    if not isinstance(value, wanted):
        raise ValueError(f"value must be a JSON {wanted.__name__}; got {type(value).__name__}")
    return value


def needs_validation(wanted: Any) -> bool:
    """Return whether decoding to this type requires pydantic validation."""
    is_model = isinstance(wanted, type) and hasattr(wanted, "__pydantic_validator__")
    return (
        is_model or is_dataclass(wanted) or is_typed_dict(wanted) or get_origin(wanted) is not None
    )


def is_typed_dict(wanted: Any) -> bool:
    """Return whether a type is a TypedDict. ``typing.is_typeddict`` misses typing_extensions'."""
    return isinstance(wanted, type) and issubclass(wanted, dict) and hasattr(wanted, "__total__")


def adapter(wanted: Any) -> Any:
    """Return a pydantic TypeAdapter for a type. Raises InvalidArgument."""
    try:
        return TypeAdapter(wanted)
    except ImportError:
        raise InvalidArgument(f"{wanted!r} requires pydantic: {install('settings')}") from None
    except PydanticUserError as error:
        raise InvalidArgument(f"{wanted!r} cannot be used: {error.message}") from None
