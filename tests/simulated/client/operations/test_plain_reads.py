"""``get_many`` on the releases that a canceled read-only transaction crashes."""

import asyncio

import pytest

from etcd_pinwheel.client.operations.plain_reads import MAX_VERSION_SECONDS
from etcd_pinwheel.protos.etcdserverpb import StatusResponse
from etcd_pinwheel.server_stub.api import maintenance
from etcd_pinwheel.server_stub.api.kv import KV
from tests.support.faults.simulated import simulated

pytestmark = simulated

KEYS = [f"k{index}" for index in range(40)]


@pytest.fixture
def version(request, monkeypatch):
    def status(**fields):
        return StatusResponse(**fields | {"version": request.param})

    monkeypatch.setattr(maintenance, "StatusResponse", status)
    return request.param


@pytest.fixture
def reading_transactions(monkeypatch):
    received, serve = [], KV.Txn

    async def record(self, request, call):
        if any(op.HasField("request_range") for op in request.success):
            received.append(request)
        return await serve(self, request, call)

    monkeypatch.setattr(KV, "Txn", record)
    return received


@pytest.mark.parametrize("version", ["3.5.0", "3.5.4", "3.5.5"], indirect=True)
@pytest.mark.parametrize("listed", [1, 3])
async def test_even_a_first_call_sends_no_transaction(
    version, reading_transactions, cluster, etcd, connect, listed
):
    await etcd.put_many({f"app/{key}": key for key in KEYS})
    found = await connect(cluster.endpoints[:listed]).namespace("app/").get_many([*KEYS, "none"])
    assert ([each.text for each in found.values()], found.missing) == (KEYS, (b"none",))
    assert bool(reading_transactions) == (version == "3.5.5")


@pytest.mark.parametrize("version", ["3.5.4"], indirect=True)
@pytest.mark.parametrize("serializable", [False, True])
async def test_plain_reads_share_one_revision(version, etcd, connect, serializable):
    async def overwrite():
        for generation in range(1, 30):
            await etcd.put_many(dict.fromkeys(KEYS, str(generation)))

    await etcd.put_many(dict.fromkeys(KEYS, "0"))
    reading = connect().get_many(KEYS, serializable=serializable)
    found, _ = await asyncio.gather(reading, overwrite())
    assert len({each.mod_revision for each in found.values()}) == 1


async def test_a_version_that_cannot_be_read_delays_only_the_first_call(connect, etcd, monkeypatch):
    async def hang(*_):
        await asyncio.Event().wait()

    await etcd.put("k", "v")
    monkeypatch.setattr(maintenance.Maintenance, "Status", hang)
    client = connect(etcd.config.endpoints[:1], balancer="round_robin")
    for allowed_seconds in MAX_VERSION_SECONDS + 0.1, 0.1:
        async with asyncio.timeout(allowed_seconds):
            assert list(await client.get_many(["k", "none"])) == [b"k"]
