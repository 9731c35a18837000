"""What a request brings, checked."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from starlette.requests import Request

from ..client.errors import InvalidArgument
from ..nesting import parse_json


async def body_of(request: Request) -> Mapping[str, Any]:
    """Return the JSON object of a request. Raises InvalidArgument."""
    try:
        fields = parse_json(await request.body())
    except ValueError as error:
        raise InvalidArgument(f"the request is no JSON: {error}") from None
    if not isinstance(fields, dict):
        raise InvalidArgument("the request is no JSON object")
    return fields


class Fields:
    """The fields of a request, checked. Raises InvalidArgument, which names the field."""

    def __init__(self, fields: Mapping[str, Any]) -> None:
        self._fields = fields

    def text(self, name: str, default: str | None = None) -> str:
        found: str = self._of(str, name, default)
        return found

    def number(self, name: str, default: int | None = None) -> int:
        found: int = self._of(int, name, default)
        return found

    def mapping(self, name: str) -> Mapping[str, Any]:
        found: Mapping[str, Any] = self._of(dict, name, None)
        return found

    def list(self, name: str, default: list[Any] | None = None) -> list[Any]:
        found: list[Any] = self._of(list, name, default)
        return found

    def _of(self, kind: type[Any], name: str, default: Any) -> Any:
        value = self._fields.get(name, default)
        if not isinstance(value, kind) or (kind is int and isinstance(value, bool)):
            raise InvalidArgument(f"{name}: {kind.__name__} is needed, not {value!r:.100}")
        return value
