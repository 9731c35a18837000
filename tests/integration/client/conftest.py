"""Fixtures and hooks for the client tests."""

from pathlib import Path

import pytest

from tests.support.client.blocking import pytest_asyncio_loop_factories
from tests.support.client.forged_snapshots import forge
from tests.support.client.time_limits import on_alarm

__all__ = ["forge", "on_alarm", "pytest_asyncio_loop_factories"]


@pytest.hookimpl(tryfirst=True)  # before -m selects by marker
def pytest_collection_modifyitems(items):
    """Mark the tests of this folder that `make prove-releases` repeats."""
    for item in items:
        markers = {marker.name for marker in item.iter_markers()}
        depends_on_release = "real_etcd" in markers and "release_independent" not in markers
        if depends_on_release and item.path.is_relative_to(Path(__file__).parent):
            item.add_marker(pytest.mark.per_release)
