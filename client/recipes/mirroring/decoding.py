"""Decoders that convert stored bytes to application types.

Their errors do not quote the value, which may be another application's secret. Only the errors of
an application's own functions and validators are passed on unchanged.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import is_dataclass
from functools import partial
from typing import Any, Final, cast, get_origin

lazy from pydantic import PydanticUserError, TypeAdapter, ValidationError
lazy from pydantic_core import InitErrorDetails, PydanticCustomError

from ....base.extras import install
from ...arguments import plain_function
from ...errors import InvalidArgument
from ...stored_json import load_json

type As[V] = type[V] | Callable[[bytes], V]
"""A decoding target: a type such as ``bytes``, ``str`` or ``int``; a dataclass, pydantic model or
generic such as ``list[int]``, stored as JSON; or a function of bytes, such as ``json.loads``."""

_QUOTING_ERROR_TYPES: Final = frozenset(
    {"union_tag_invalid", "bytes_invalid_encoding", "zoneinfo_str"}
)
"""The types of pydantic's own errors whose message contains the input."""


def decoder[V](wanted: As[V]) -> Callable[[bytes], V]:
    """Return the function that decodes bytes to the given target. Raises InvalidArgument."""
    if wanted is bytes:
        return cast("Callable[[bytes], V]", bytes)
    if wanted is str:
        return cast("Callable[[bytes], V]", partial(_convert, bytes.decode, "UTF-8 text"))
    if wanted in (dict, list):
        return partial(_of_type, cast("type[V]", wanted))
    if needs_validation(wanted):
        return partial(_validate, adapter(wanted).validate_json)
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


def _validate[V](validate: Callable[[bytes], V], data: bytes) -> V:
    try:
        return validate(data)
    except ValidationError as error:
        title, problems = error.title, error.errors()
    details = []
    for problem in problems:
        kind = problem["type"]
        message = "Input is not valid" if kind in _QUOTING_ERROR_TYPES else problem["msg"]
        without_input = PydanticCustomError(kind, message)
        details.append(InitErrorDetails(type=without_input, loc=problem["loc"], input=None))
    raise ValidationError.from_exception_data(title, details, hide_input=True)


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
