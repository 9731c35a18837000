"""Keep the default tiers independent of the programs that happen to be installed."""

import pytest


@pytest.fixture(autouse=True)
def no_outside_programs():
    """Hide the ``PATH``, so that a test that needs another program fails on every machine."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", "/nonexistent")
        yield


@pytest.fixture
def no_coverage_in_children(monkeypatch):
    """Keep ``make coverage`` out of child processes, for tests that inspect ``sys.modules``."""
    monkeypatch.delenv("COVERAGE_PROCESS_CONFIG", raising=False)
