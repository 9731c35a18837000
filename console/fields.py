"""Parsing and type checks for request bodies."""

import builtins
from collections.abc import Mapping
from typing import Any, Final

from starlette.requests import Request

from ..base.text.nesting import parse_json
from ..client.errors import InvalidArgument

_TYPE_NAMES: Final = {str: "a string", int: "an integer", dict: "an object", list: "an array"}


async def body_of(request: Request) -> Mapping[str, Any]:
    """Return the body of a request, which must be a JSON object. Raise InvalidArgument if not."""
    try:
        fields = parse_json(await request.body())
    except ValueError as error:
        raise InvalidArgument(f"the request body is not valid JSON: {error}") from None
    if not isinstance(fields, dict):
        raise InvalidArgument("the request body must be a JSON object")
    return fields


class Fields:
    """Typed access to a request body. A missing or mistyped field raises InvalidArgument."""

    def __init__(self, fields: Mapping[str, Any]) -> None:
        self._fields = fields

    def __contains__(self, name: str) -> bool:
        return name in self._fields

    def text(self, name: str, default: str | None = None) -> str:
        found: str = self._get(str, name, default)
        return found

    def number(self, name: str, default: int | None = None) -> int:
        found: int = self._get(int, name, default)
        return found

    def mapping(self, name: str) -> Mapping[str, Any]:
        found: Mapping[str, Any] = self._get(dict, name, None)
        return found

    def list(self, name: str, default: builtins.list[Any] | None = None) -> builtins.list[Any]:
        found: list[Any] = self._get(list, name, default)
        return found

    def _get(self, kind: type[Any], name: str, default: Any) -> Any:
        value = self._fields.get(name, default)
        if not isinstance(value, kind) or (kind is int and isinstance(value, bool)):
            raise InvalidArgument(f"{name} must be {_TYPE_NAMES[kind]}; got {value!r:.100}")
        return value
