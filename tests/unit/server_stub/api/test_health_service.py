"""The gRPC service for health checks during a defragmentation."""

import asyncio
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.server_stub.api.call import Call
from etcd_pinwheel.server_stub.api.health import Health
from tests.support.server_stub.inprocess.served import WAIT_SECONDS, Served

SERVING, NOT_SERVING = 1, 2


@pytest.mark.parametrize("pauses", [True, False])
async def test_a_defragmentation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, pauses: bool
) -> None:
    """Load balancers send their calls elsewhere meanwhile, if StopGRPCServiceOnDefrag is on."""
    async with Served(tmp_path / "data", not_serving_during_defragment=pauses) as served:
        check = served.methods["/grpc.health.v1.Health/Check"]
        watch = served.methods["/grpc.health.v1.Health/Watch"]
        statuses = watch.serve(watch.rpc.request(), Call({}))
        assert (await anext(statuses)).status == SERVING
        defragment, seen = served.member.backend.defragment, []

        async def observed() -> None:
            seen.append((await check.serve(check.rpc.request(), Call({}))).status)
            if pauses:
                assert (await anext(statuses)).status == NOT_SERVING
            await defragment()

        monkeypatch.setattr(served.member.backend, "defragment", observed)
        await served(rpcs.MAINTENANCE_DEFRAGMENT)
        assert seen == [NOT_SERVING if pauses else SERVING]
        assert (await check.serve(check.rpc.request(), Call({}))).status == SERVING
        if pauses:
            assert (await anext(statuses)).status == SERVING
        await statuses.aclose()


@pytest.mark.parametrize("turns", range(5))
async def test_a_change_while_the_watch_prepares_to_wait(turns: int) -> None:
    """The last response has the last status, however quickly the status changes."""
    never = asyncio.Event()
    health = Health(SimpleNamespace(is_open=True), never.wait, pauses_for_defragment=True)
    statuses = health.Watch(SimpleNamespace(service=""), Call({}))
    assert (await anext(statuses)).status == SERVING
    with health.defragmenting():
        assert (await anext(statuses)).status == NOT_SERVING
        following = asyncio.ensure_future(anext(statuses))
        for _ in range(turns):
            await asyncio.sleep(0)
    async with asyncio.timeout(WAIT_SECONDS):
        assert (await following).status == SERVING
    await statuses.aclose()
