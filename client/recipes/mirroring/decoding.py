"""Decoders that convert stored bytes to application types."""

from collections.abc import Callable
from dataclasses import is_dataclass
from typing import Any, cast, get_origin

lazy from pydantic import PydanticUserError, TypeAdapter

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
        return cast("Callable[[bytes], V]", bytes.decode)
    if wanted in (dict, list):
        return cast("Callable[[bytes], V]", lambda data: _of_type(cast("type[V]", wanted), data))
    if needs_validation(wanted):
        validate: Callable[[bytes], V] = adapter(wanted).validate_json
        return validate
    if not callable(wanted) or wanted is bool:  # bool(b"false") is True.
        raise InvalidArgument(
            f"cannot decode values as {wanted!r}; pass a type other than bool, "
            "or a function that takes bytes, such as json.loads"
        )
    return cast("Callable[[bytes], V]", plain_function("values", wanted))


def _of_type[V](wanted: type[V], data: bytes) -> V:
    value = load_json(data)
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
