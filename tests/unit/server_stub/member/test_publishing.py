"""The attributes that a member publishes at its start, and the handling of a rejection."""

import asyncio
from collections.abc import Awaitable
from typing import Any

import pytest

from etcd_pinwheel.protos.errors import STOPPED, TIMEOUT, TOO_MANY_REQUESTS, Refusal, Refused
from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest
from etcd_pinwheel.server_stub.config import Settings
from etcd_pinwheel.server_stub.member.publishing import RETRY_SECONDS, publish

SETTINGS = Settings(name="a", advertise_client_urls=("http://a:2379",))


class Newcomer:
    """A member's proposals; the first are refused."""

    def __init__(self, *refusals: Refusal) -> None:
        self.proposed: list[InternalRaftRequest] = []
        self.slept: list[float] = []
        self._refusals = list(refusals)

    def propose(self, request: InternalRaftRequest) -> Awaitable[None]:
        """Refuse as ``Proposals`` does: raise at once, before there is anything to await."""
        self.proposed.append(request)
        if self._refusals:
            raise Refused(self._refusals.pop(0))
        return asyncio.sleep(0)

    async def sleep(self, seconds: float) -> None:
        self.slept.append(seconds)

    async def publish(self) -> None:
        proposals: Any = self
        await publish(7, SETTINGS, proposals, self.sleep)


@pytest.mark.parametrize("refusal", [TOO_MANY_REQUESTS, TIMEOUT])
async def test_publishing_is_retried_after_a_delay(refusal: Refusal) -> None:
    """Without a pause, a member that is far behind would never get to apply its log."""
    newcomer = Newcomer(refusal, refusal)
    await newcomer.publish()
    assert newcomer.slept == [RETRY_SECONDS, RETRY_SECONDS]
    assert [each.cluster_member_attr_set.member_ID for each in newcomer.proposed] == [7, 7, 7]


async def test_a_stopped_member_does_not_retry() -> None:
    newcomer = Newcomer(STOPPED)
    with pytest.raises(Refused) as caught:
        await newcomer.publish()
    assert caught.value.refusal is STOPPED
    assert not newcomer.slept
