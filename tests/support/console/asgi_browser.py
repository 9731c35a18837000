"""A minimal browser that calls an ASGI application directly and keeps its cookies."""

import json
from http.cookies import SimpleCookie
from urllib.parse import unquote

HOST = "127.0.0.1:2378"


class Response:
    """An HTTP response."""

    def __init__(self, status, headers, body):
        self.status = status
        self.headers = headers
        self.body = body

    @property
    def json(self):
        return json.loads(self.body)


class Browser:
    """One user's browser."""

    def __init__(self, app):
        self._app = app
        self.cookies = SimpleCookie()

    async def ask(self, method, path, body=None, **headers):
        """Send a request with a JSON body. Keyword arguments are headers, with ``_`` for ``-``."""
        sent = {"host": HOST} | {name.replace("_", "-"): text for name, text in headers.items()}
        if self.cookies:
            sent["cookie"] = "; ".join(
                f"{name}={each.value}" for name, each in self.cookies.items()
            )
        data = json.dumps(body).encode() if body is not None else b""
        path, _, query = path.partition("?")
        scope = {
            "type": "http",
            "method": method,
            "path": unquote(path),
            "raw_path": path.encode(),
            "query_string": query.encode(),
            "root_path": "",
            "headers": [(name.encode(), text.encode("latin-1")) for name, text in sent.items()],
        }
        messages, unread = [], [{"type": "http.request", "body": data}]

        async def receive():  # disconnecting ends a live view immediately
            return unread.pop() if unread else {"type": "http.disconnect"}

        async def send(message):
            messages.append(message)

        await self._app(scope, receive, send)
        start, *parts = messages
        received = {name.decode(): text.decode() for name, text in start["headers"]}
        self.cookies.load(received.get("set-cookie", ""))
        return Response(start["status"], received, b"".join(part["body"] for part in parts))
