"""Fixtures for lock, election and job tests."""

import pytest

from tests.support.virtual_time import close_loop


@pytest.fixture(autouse=True)
def _close_virtual_loop():
    yield
    close_loop()
