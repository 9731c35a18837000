"""Clusters of bundled servers and etcds: 3.7, 3.6 and 3.5."""

import pytest

from benchmarks.support.real_etcd import BUILT
from tests.support.real_etcds import release


@pytest.fixture(params=list(BUILT))
def etcd(request):
    """The program of each release."""
    return release(BUILT[request.param]).etcd


@pytest.fixture
def newest():
    """The program of etcd 3.7, for what does not depend on the release."""
    return release("3.7").etcd
