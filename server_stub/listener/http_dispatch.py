"""Routing of non-gRPC requests, for HTTP/1.1 and HTTP/2."""

import json
import logging
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final
from urllib.parse import parse_qs, unquote, urlsplit

from ..api.call import HttpRequest, HttpResponse
from .context import ListenerContext

_log = logging.getLogger(__name__)

_ABSOLUTE_FORM: Final = re.compile("https?://", re.IGNORECASE)
_TEXT: Final = "text/plain; charset=utf-8"
NOT_FOUND: Final = HttpResponse(404, b"404 page not found\n", _TEXT)
BODY_TOO_LARGE: Final = HttpResponse(413, b"http: request body too large\n", _TEXT)
HEADERS_TOO_LARGE: Final = HttpResponse(431, b"431 Request Header Fields Too Large\n", _TEXT)
_OLD_PREFIX: Final = "/v3beta/"


@dataclass(frozen=True, slots=True)
class Client:
    """The connection-level identity of a request's sender."""

    peer: str
    common_name: str
    is_secure: bool


def plain_text(status: int, text: str) -> HttpResponse:
    """Return a response with one line of text."""
    return HttpResponse(status, text.encode() + b"\n", _TEXT)


def origin_form(target: str) -> str:
    """Return the path and query of an HTTP/1.1 target, which may be in absolute form.

    The host of an absolute form (RFC 9112, 3.2.2) is ignored. Raises ``ValueError`` if the target
    is not a valid URL.
    """
    if _ABSOLUTE_FORM.match(target) is None:
        return target
    url = urlsplit(target, allow_fragments=False)
    return f"{url.path or '/'}?{url.query}"


def path_of(target: str) -> str:
    """Return the path of a request's target, without the query."""
    path = unquote(target.partition("?")[0])
    return "/v3/" + path.removeprefix(_OLD_PREFIX) if path.startswith(_OLD_PREFIX) else path


async def dispatch(
    context: ListenerContext,
    client: Client,
    method: str,
    target: str,
    headers: Mapping[str, str],
    body: bytes,
) -> HttpResponse:
    """Run the request's handler. An exception is logged and becomes a 500 response."""
    host = headers.get("host", "")
    if not client.is_secure and not context.origins.allows_host(host):
        _log.warning(
            "%s: rejected a request for an unknown host", client.peer, extra={"host": host}
        )
        text = f"host {host!r} is not allowed; add it to --host-whitelist"
        return plain_text(421, text)
    if method == "OPTIONS":
        return HttpResponse(200, b"", _TEXT)
    path = path_of(target)
    folder = path[: path.find("/", 1) + 1]
    handler = context.routes.get(path) or context.routes.get(folder)
    if handler is None:
        return NOT_FOUND
    try:
        query = parse_qs(target.partition("?")[2], keep_blank_values=True, max_num_fields=1000)
    except ValueError as error:
        return plain_text(400, f"bad query: {error}")
    request = HttpRequest(
        method, path, query, body, headers, client.peer, client.common_name, client.is_secure
    )
    try:
        return await handler(request)
    except Exception:
        _log.exception("%s %s failed", method, path)
        failure = {"error": "internal error; see the server log"}
        return HttpResponse(500, json.dumps(failure).encode())
