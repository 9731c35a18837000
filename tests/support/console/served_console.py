"""A console served from a thread, for tests that send it HTTP requests."""

import asyncio
import json
import socket
import threading
from contextlib import nullcontext
from http.client import HTTPConnection

import uvicorn

from etcd_pinwheel.client.aio.client import AsyncClient
from etcd_pinwheel.console import console
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.real_etcds import ETCD


def new_cluster(server_kind, *flags, **options):
    """Return a cluster of bundled servers or etcds. ``options`` go to ``LocalCluster``."""
    binary = ETCD if server_kind == "etcd" else None
    return LocalCluster("--unsafe-no-fsync", *flags, binary=binary, **options)


def steady_cluster(server_kind):
    """Return a cluster that keeps its leader when a member is descheduled for a few seconds."""
    return new_cluster(server_kind, "--heartbeat-interval=250", "--election-timeout=4000")


def single_member(server_kind):
    """Return a cluster of one member, which starts faster and cannot lose its leader."""
    return new_cluster(server_kind, size=1)


class ServedConsole:
    """A context manager that serves the console of a cluster on a free port."""

    def __init__(self, endpoints, *, port=0, client=None, **options):
        """Store the client's settings, and ``options`` for ``console``. Port 0 picks a free one."""
        self._endpoints = endpoints
        self._client = client or {}
        self._options = options
        self._socket = socket.create_server(("127.0.0.1", port))
        self.port = self._socket.getsockname()[1]
        self._server = None
        self._made = threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._serve()), name="console")

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}/"

    def application(self, etcd):
        """Return the ASGI application to serve."""
        return console(etcd, authorize=lambda request: True, **self._options)

    def background(self, etcd):
        """Return a context manager that is active while the console is served."""
        return nullcontext()

    async def _serve(self):
        try:
            async with AsyncClient(self._endpoints, **self._client) as etcd, self.background(etcd):
                options = {"log_level": "critical", "timeout_graceful_shutdown": 1}
                self._server = uvicorn.Server(uvicorn.Config(self.application(etcd), **options))
                self._made.set()
                await self._server.serve(sockets=[self._socket])
        finally:
            self._made.set()
            self._socket.close()

    def __enter__(self):
        self._thread.start()
        self._made.wait()
        assert self._server is not None, "the console was not made"
        return self

    def __exit__(self, *exc):
        self._server.should_exit = True
        self._thread.join()

    def ask(self, path, body=None, headers=None):
        """Send a request, and return the response's status and JSON."""
        connection = HTTPConnection("127.0.0.1", self.port, timeout=30)
        try:
            if body is None:
                connection.request("GET", f"/{path}", headers=headers or {})
            else:
                connection.request("POST", f"/{path}", json.dumps(body), headers or {})
            response = connection.getresponse()
            text = response.read()
        finally:
            connection.close()
        is_json = "json" in (response.getheader("content-type") or "")
        return response.status, json.loads(text) if is_json else text
