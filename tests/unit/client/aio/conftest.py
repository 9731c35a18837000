"""Fixtures for lock and election tests."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import pytest

from etcd_pinwheel.client.aio import claim, election, lock, sweeper, watch
from tests.support.client.virtual_loop import seed_jitter


@pytest.fixture(scope="module")
def virtual_time() -> Iterator[None]:
    """Make locks and elections use the event loop's clock, which may be virtual."""
    with pytest.MonkeyPatch.context() as patch:
        for module in (claim, election, lock, sweeper, watch):
            patch.setattr(module, "monotonic", lambda: asyncio.get_running_loop().time())
        seed_jitter(patch)
        yield
