"""A snapshot from an endpoint that has no connection yet."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.server_stub.local import LocalMember


@pytest.mark.process
def test_a_snapshot_comes_from_an_endpoint_without_a_connection(
    members: Callable[[str], LocalMember], connect: Callable[..., Any], tmp_path: Path
) -> None:
    """With ``pinned_single`` the client is connected to one of the two."""
    endpoints = [members(server_kind).endpoint for server_kind in ("etcd", "bundled")]
    client = connect(endpoints, balancer="pinned_single", timeout=20.0)
    client.put("k", "v")
    for number, endpoint in enumerate(endpoints):
        found = client.maintenance.snapshot(tmp_path / f"{number}.db", endpoint=endpoint)
        assert found.size_bytes > 0
