"""A short run of the service discovery benchmark."""

import sys

import pytest

from benchmarks.client.registry.__main__ import SERVICES, measure


@pytest.mark.process
def test_a_small_run() -> None:
    found = measure(
        [sys.executable, "-m", "benchmarks.client.registry.pinwheel_worker"], 4 * SERVICES
    )
    assert all(outcome.seconds for outcome in found.values())
    assert all(outcome.max_empty == 0 for outcome in found.values())
