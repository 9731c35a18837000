"""``pinwheel console`` as a process, for tests that ask it as a browser does."""

from __future__ import annotations

import json
import os
import ssl
import subprocess
import sys
from contextlib import contextmanager
from http.client import HTTPConnection, HTTPSConnection
from urllib.parse import urlsplit

COMMAND = [sys.executable, "-m", "etcd_pinwheel.cli", "console", "-w", "json", "--port", "0"]
LEFT_OUT = ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY")


class Running:
    """A console that runs, and a browser that has come in."""

    def __init__(self, process):
        self.process = process
        self.connections = []
        self.address = json.loads(process.stdout.readline())["address"]
        self.cookie = ""

    def ask(self, path, fields=None, *, trust=None):
        """Return the answer to a GET, or to a POST of fields; it may go on.

        ``trust``: who has signed the console's certificate; None: it has none.
        """
        port = urlsplit(self.address).port
        connection = HTTPConnection("127.0.0.1", port, timeout=20)
        if trust:
            context = ssl.create_default_context(cafile=trust)
            connection = HTTPSConnection("127.0.0.1", port, timeout=20, context=context)
        self.connections.append(connection)
        body = None if fields is None else json.dumps(fields)
        connection.request("POST" if body else "GET", path, body, {"Cookie": self.cookie})
        answer = connection.getresponse()
        self.connections.append(answer)
        self.cookie = (answer.getheader("set-cookie") or self.cookie).partition(";")[0]
        return answer

    def enter(self):
        """Open the address that it has printed."""
        parts = urlsplit(self.address)
        assert self.ask(f"{parts.path}?{parts.query}").status == 200


@contextmanager
def console(*flags, **environment):
    """Run it, without a browser unless the environment names one."""
    environ = {name: text for name, text in os.environ.items() if name not in LEFT_OUT}
    with subprocess.Popen(
        [*COMMAND, *flags],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env=environ | environment,
    ) as process:
        running = Running(process)
        try:
            yield running
        finally:
            process.kill()
            for each in running.connections:
                each.close()
