"""The ``etcd_client`` fixture, which complements the bundled server's fixtures."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from .sync.client import Client


@pytest.fixture
def etcd_client(request: pytest.FixtureRequest) -> Iterator[Client]:
    """Provide a client for ``etcd_cluster`` if the test uses it, and for ``etcd_member`` otherwise.

    Args:
        request: The requesting test, supplied by pytest.

    Yields:
        A blocking client that is closed when the test ends.
    """
    from .sync.client import Client  # Imported lazily: every pytest run loads this module.

    if "etcd_cluster" in request.fixturenames:
        endpoints = request.getfixturevalue("etcd_cluster").endpoints
    else:
        endpoints = [request.getfixturevalue("etcd_member").endpoint]
    with Client(endpoints) as client:
        yield client
