"""Fixtures and hooks for the client tests."""

from tests.support.client.blocking import pytest_asyncio_loop_factories
from tests.support.client.forged_snapshots import forge
from tests.support.client.time_limits import on_alarm

__all__ = ["forge", "on_alarm", "pytest_asyncio_loop_factories"]
