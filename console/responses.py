"""Answers to the page: JSON, or why there is none."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import wraps
from typing import Any, TypeAlias

from starlette.requests import Request
from starlette.responses import Response

from .errors import EXPECTED, STATUS, error_json, error_kind
from .event_stream import EventStream
from .json_text import as_json
from .screen import ActionRejected

Answer: TypeAlias = Response | EventStream
Handler: TypeAlias = Callable[[Any, Request], Awaitable[Any]]


def json_handler(handler: Handler) -> Callable[[Any, Request], Awaitable[Answer]]:
    """Turn a handler's result into JSON, and what etcd or the request did wrong into an error."""

    @wraps(handler)
    async def answer(api: Any, request: Request) -> Answer:
        try:
            told = await handler(api, request)
        except ActionRejected as refused:
            return _json({"cannot": refused.why}, 409)
        except EXPECTED as error:
            return _json({"trouble": error_json(error)}, STATUS[error_kind(error)])
        return told if isinstance(told, Response | EventStream) else _json(told)

    return answer


def _json(value: object, status: int = 200) -> Response:
    return Response(as_json(value), status, media_type="application/json")
