"""A browser without a window: it asks an application directly, and keeps its cookies."""

from __future__ import annotations

import json
from http.cookies import SimpleCookie
from urllib.parse import unquote

HOST = "127.0.0.1:2378"


class Answer:
    """What a browser gets."""

    def __init__(self, status, headers, body):
        self.status = status
        self.headers = headers
        self.body = body

    @property
    def json(self):
        return json.loads(self.body)


class Browser:
    """One person's browser."""

    def __init__(self, app):
        self._app = app
        self.cookies = SimpleCookie()

    async def ask(self, method, path, body=None, **headers):
        """Send a request, with JSON as its body; ``sec_fetch_site="none"`` is a header."""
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
        told, unread = [], [{"type": "http.request", "body": data}]

        async def receive():  # live views end at once, as it leaves
            return unread.pop() if unread else {"type": "http.disconnect"}

        async def send(message):
            told.append(message)

        await self._app(scope, receive, send)
        start, *parts = told
        answered = {name.decode(): text.decode() for name, text in start["headers"]}
        self.cookies.load(answered.get("set-cookie", ""))
        return Answer(start["status"], answered, b"".join(part["body"] for part in parts))
