"""A response's header has the revision of its entry, whatever was applied since."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc
from tests.support.server_stub.inprocess.served import Served

CHANGES: list[tuple[Rpc[Any, Any], dict[str, Any]]] = [
    (rpcs.LEASE_LEASE_GRANT, {"ID": 8, "TTL": 60}),
    (rpcs.LEASE_LEASE_REVOKE, {"ID": 7}),
    (rpcs.MAINTENANCE_ALARM, {}),
    (rpcs.AUTH_ROLE_ADD, {"name": "r"}),
    (rpcs.AUTH_USER_ADD, {"name": "u", "options": {"no_password": True}}),
    (rpcs.KV_DELETE_RANGE, {"key": b"none"}),
    (rpcs.KV_TXN, {"success": [{"request_delete_range": {"key": b"none"}}]}),
    (rpcs.KV_COMPACT, {"revision": 1}),
    (rpcs.KV_COMPACT, {"revision": 2, "physical": True}),
]


@pytest.fixture
async def served(tmp_path: Path) -> AsyncIterator[Served]:
    async with Served(tmp_path / "data") as served:
        yield served


@pytest.mark.parametrize(("rpc", "fields"), CHANGES, ids=lambda each: getattr(each, "name", ""))
async def test_a_header_does_not_show_later_writes(
    served: Served, rpc: Rpc[Any, Any], fields: dict[str, Any]
) -> None:
    """All are applied before the first of them is answered."""
    await served(rpcs.LEASE_LEASE_GRANT, ID=7, TTL=60)
    before = await served.put(b"leased", lease=7)
    answer, *revisions = await asyncio.gather(
        served(rpc, **fields), *(served.put(b"%d" % number) for number in range(5))
    )
    own = before + (rpc is rpcs.LEASE_LEASE_REVOKE)
    assert revisions == list(range(own + 1, own + 6))
    assert answer.header.revision == own
