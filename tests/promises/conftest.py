"""Fixtures for the tests of stored data."""

import pytest

from tests.support.promises.stored_clusters import ARCHIVES


@pytest.fixture(scope="module", params=ARCHIVES)
def stored(request):
    """The archive of each release that stored a cluster."""
    return ARCHIVES[request.param]
