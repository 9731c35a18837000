"""Clusters of bundled servers and etcds: 3.7 in ``make test``, 3.6 and 3.5 in ``make prove``."""

from __future__ import annotations

import pytest
from real_etcds import release

from benchmarks.real_etcd import BUILT


@pytest.fixture(
    params=[
        pytest.param(minor, marks=[] if minor == "3.7" else [pytest.mark.exhaustive])
        for minor in BUILT
    ]
)
def etcd(request):
    """The program of each release."""
    return release(BUILT[request.param]).etcd


@pytest.fixture
def newest():
    """The program of etcd 3.7, for what does not depend on the release."""
    return release("3.7").etcd
