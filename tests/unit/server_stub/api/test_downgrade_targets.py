"""Downgrades that would stop the etcd members of a cluster."""

from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

import pytest

from etcd_pinwheel.protos.errors import Refused
from etcd_pinwheel.protos.etcdserverpb import DowngradeRequest
from etcd_pinwheel.server_stub.api.downgrades import Downgrades


@pytest.mark.parametrize(
    ("version", "target", "are_all_bundled", "is_rejected"),
    [("3.5.0", "3.4", False, True), ("3.5.0", "3.4", True, False), ("3.6.0", "3.5", False, False)],
)
async def test_a_cluster_with_etcd_3_5_cannot_be_downgraded(
    version, target, are_all_bundled, is_rejected
):
    proposals, membership = AsyncMock(), Mock(version=version, downgrade_target="")
    kinds = Mock(are_all_bundled=are_all_bundled)
    service = Downgrades(proposals, AsyncMock(), membership, kinds, Mock())
    request = DowngradeRequest(action=DowngradeRequest.ENABLE, version=target)
    with pytest.raises(Refused, match="invalid downgrade") if is_rejected else nullcontext():
        await service.Downgrade(request, Mock())
    assert proposals.propose.called != is_rejected
