"""Keep the default tiers independent of the programs that happen to be installed."""

import pytest


@pytest.fixture(autouse=True)
def no_outside_programs():
    """Hide the ``PATH``, so that a test that needs another program fails on every machine."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", "/nonexistent")
        yield
