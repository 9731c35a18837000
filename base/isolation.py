"""The state of ``pytest --etcd-isolate`` that clients and local servers share.

Subprocesses inherit it through one environment variable, so their clients are isolated too.
"""

import os
from contextlib import suppress
from typing import Any, Final
from urllib.parse import quote
from weakref import WeakSet, WeakValueDictionary

VARIABLE: Final = "PINWHEEL_TEST_SERVER"
"""Holds the arguments of :class:`Isolation`, separated by a space."""

clients: Final[WeakSet[Any]] = WeakSet()
"""All clients of this process, including those that were created before isolation began."""


class Isolation:
    """The test server, and the addresses that clients may use instead of it.

    Args:
        url: The test server's client URL.
        directory: Holds an empty file for each allowed address, which all processes can see.
    """

    def __init__(self, url: str, directory: str) -> None:
        self.url = url
        self._directory = directory
        self.recipes: WeakValueDictionary[int, Any] = WeakValueDictionary()
        """The recipes that must follow a reset of the store, by ``id``. Mappings have no hash."""
        self.is_resetting = False

    def allows(self, address: str) -> bool:
        """Return whether a ``host:port`` or ``unix:path`` belongs to a server of the tests."""
        return os.path.exists(self._marker(address))

    def allow(self, address: str) -> None:
        """Leave clients for an address alone, even after its server has stopped."""
        with suppress(FileNotFoundError):  # this process has outlived the test run
            os.close(os.open(self._marker(address), os.O_CREAT | os.O_WRONLY, 0o666))

    def restrict_proxy(self, address: str, target: str) -> None:
        """Withdraw a proxy's address, unless it leads to a server of the tests."""
        if not self.allows(target) and f"http://{target}" != self.url:
            with suppress(FileNotFoundError):
                os.remove(self._marker(address))

    def _marker(self, address: str) -> str:
        host, _, port = address.rpartition(":")
        name = f"127.0.0.1:{port}" if host == "localhost" else address
        return os.path.join(self._directory, quote(name, safe=""))


def _inherited() -> Isolation | None:
    url, _, directory = os.environ.get(VARIABLE, "").partition(" ")
    return Isolation(url, directory) if url else None


active = _inherited()


def current() -> Isolation | None:
    """Return the active isolation. A preloaded worker may get the variable after its imports."""
    global active
    if active is None and VARIABLE in os.environ:
        active = _inherited()
    return active


def activate(url: str, directory: str) -> Isolation:
    """Isolate the future clients of this process and of its subprocesses."""
    global active
    active = Isolation(url, directory)
    os.environ[VARIABLE] = f"{url} {directory}"
    return active


def allow(address: str) -> None:
    """Record the address of a server that a test has started, if clients are isolated."""
    if active is not None:
        active.allow(address)
