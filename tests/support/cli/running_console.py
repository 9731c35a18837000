"""``pinwheel console`` as a subprocess, with a minimal HTTP client in place of a browser."""

import json
import os
import ssl
import subprocess
import sys
from contextlib import contextmanager
from http.client import HTTPConnection, HTTPSConnection
from urllib.parse import urlsplit

COMMAND = [sys.executable, "-m", "etcd_pinwheel.cli", "console", "-w", "json", "--port", "0"]
BROWSER_VARIABLES = ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY")


class RunningConsole:
    """A console process and the session cookie of one visitor."""

    def __init__(self, process):
        self.process = process
        self.connections = []
        self.address = json.loads(process.stdout.readline())["address"]
        self.cookie = ""

    def ask(self, path, fields=None, *, trust=None):
        """Send a GET, or a POST of ``fields``, and return the response with its body unread.

        ``trust`` is the CA file for a console that uses TLS.
        """
        port = urlsplit(self.address).port
        connection = HTTPConnection("127.0.0.1", port, timeout=20)
        if trust:
            context = ssl.create_default_context(cafile=trust)
            connection = HTTPSConnection("127.0.0.1", port, timeout=20, context=context)
        self.connections.append(connection)
        body = None if fields is None else json.dumps(fields)
        connection.request("POST" if body else "GET", path, body, {"Cookie": self.cookie})
        response = connection.getresponse()
        self.connections.append(response)
        self.cookie = (response.getheader("set-cookie") or self.cookie).partition(";")[0]
        return response

    def enter(self):
        """Log in by opening the URL that the console printed."""
        parts = urlsplit(self.address)
        assert self.ask(f"{parts.path}?{parts.query}").status == 200


@contextmanager
def console(*flags, **environment):
    """Run the console. It opens no browser unless ``environment`` names one."""
    environ = {name: text for name, text in os.environ.items() if name not in BROWSER_VARIABLES}
    with subprocess.Popen(
        [*COMMAND, *flags],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env=environ | environment,
    ) as process:
        running = RunningConsole(process)
        try:
            yield running
        finally:
            process.kill()
            for each in running.connections:
                each.close()
