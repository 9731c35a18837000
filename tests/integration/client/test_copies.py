"""Errors survive the trip back from a process pool."""

from __future__ import annotations

import multiprocessing
from collections.abc import Callable

import pytest

from etcd_pinwheel import (
    Client,
    LeaseNotFound,
)
from etcd_pinwheel.server_stub.local import LocalMember


def put_on_no_lease(endpoint: str) -> None:
    """What the worker process does."""
    with Client(endpoint) as etcd:
        etcd.put("job", "1", lease=4711)


@pytest.mark.process
def test_an_error_comes_back_from_a_pool(members: Callable[[str], LocalMember]) -> None:
    endpoint = members("ours").endpoint
    with (
        multiprocessing.get_context("spawn").Pool(1) as pool,
        pytest.raises(LeaseNotFound, match="requested lease not found") as caught,
    ):
        pool.apply_async(put_on_no_lease, (endpoint,)).get(timeout=60)
    assert (caught.value.endpoint, caught.value.attempts) == (f"http://{endpoint}", 1)
