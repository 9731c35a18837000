"""JSON responses for results and errors."""

from collections.abc import Awaitable, Callable, Mapping
from functools import wraps
from typing import Any, TypeAlias

from starlette.requests import Request
from starlette.responses import Response

from .errors import EXPECTED, STATUS, error_json
from .event_stream import EventStream
from .json_text import as_json
from .screen import ActionRejected

Reply: TypeAlias = Response | EventStream
Handler: TypeAlias = Callable[[Any, Request], Awaitable[Any]]


def json_handler(handler: Handler) -> Callable[[Any, Request], Awaitable[Reply]]:
    """Wrap a route's method so that its result or its expected error is sent as JSON.

    Other exceptions propagate to the server, which logs them and responds with status 500.
    """

    @wraps(handler)
    async def respond(api: Any, request: Request) -> Reply:
        try:
            result = await handler(api, request)
        except ActionRejected as rejection:
            return _json({"cannot": rejection.why}, 409)
        except EXPECTED as error:
            return error_response(error_json(error, is_read=True))
        return result if isinstance(result, Response | EventStream) else _json(result)

    return respond


def error_response(described: Mapping[str, Any]) -> Response:
    """Return the response for an error that :func:`.error_json` has described."""
    return _json({"trouble": described}, STATUS[described["kind"]])


def _json(value: object, status: int = 200) -> Response:
    return Response(as_json(value), status, media_type="application/json")
