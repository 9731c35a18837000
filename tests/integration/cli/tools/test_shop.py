"""The sample shop of ``pinwheel console --demo``."""

from __future__ import annotations

import asyncio
import json
import signal
import time
from collections import Counter

import pytest

from etcd_pinwheel import AsyncClient, ClientClosed, EventType
from etcd_pinwheel.cli.tools.console.shop.data import ENV, PROMOTION, PROMOTION_KEYS
from etcd_pinwheel.cli.tools.console.shop.instance import SERVICES, SMALL_INSTANCE, Instance
from etcd_pinwheel.cli.tools.console.shop.shop import Shop
from etcd_pinwheel.client.config import Config
from tests.support.cli.running_console import console


@pytest.fixture
def config(etcd_member):
    return Config(endpoints=(etcd_member.endpoint,))


class IdleShop(Shop):
    """A shop without recurring activities, so that its instances stay up."""

    def _activities(self):
        return {}


async def test_the_scripted_history(config):
    """A promotion was deleted, a canary is running, and one instance rejects the new releases."""
    async with AsyncClient(config=config) as etcd, IdleShop(config, pause_seconds=0) as shop:
        await shop.has_history.wait()
        async with etcd.watch(PROMOTION, prefix=True, start_revision=1) as watch:
            batches = [await watch.next_batch(), await watch.next_batch()]
        assert [len(batch.events) for batch in batches] == [len(PROMOTION_KEYS)] * 2
        assert not await etcd.get_prefix(PROMOTION)
        releases = etcd.releases("checkout", env=ENV)
        latest, (trial,) = (await releases.current()).number, await releases.trials()
        wanted = {trial.release: 2, latest: SERVICES["checkout"] - 3, latest - 1: 1}
        reports = {}
        while Counter(each.releases[f"checkout/{ENV}"] for each in reports.values()) != wanted:
            await asyncio.sleep(0.05)
            reports = {user.instance: user for user in await releases.users()}
        while not reports[SMALL_INSTANCE].trouble:
            await asyncio.sleep(0.05)
            reports = {user.instance: user for user in await releases.users()}
        assert "pool_size" in reports[SMALL_INSTANCE].trouble


class BrokenShop(Shop):
    async def _write_history(self):
        await self._put({"key": "value"})
        self.has_history.set()
        raise RuntimeError("the shop failed")


async def test_a_shop_that_failed_closes_its_client(config):
    with pytest.raises(RuntimeError, match="the shop failed"):
        async with BrokenShop(config) as shop:
            await shop.has_history.wait()
    with pytest.raises(ClientClosed):
        await shop._put({"key": "value"})


async def test_a_crashed_instance_does_not_deregister(config):
    async with AsyncClient(config=config) as etcd:
        instance = Instance(etcd, "search", 1)
        async with etcd.watch("services/", prefix=True, prev_kv=True) as watch:
            await instance.start()
            await instance.crash()
            registered, deleted = await watch.next_event(), await watch.next_event()
        assert (registered.type, deleted.type) == (EventType.PUT, EventType.DELETE)
        assert "leaving" not in deleted.prev_kv.text


@pytest.mark.process
def test_the_demo(tmp_path):
    with console("--demo", TMPDIR=str(tmp_path)) as running:
        running.enter()
        about = json.load(running.ask("/api/console"))
        assert (about["name"], about["write"]) == ("shop", True)
        missing = None
        while missing != len(PROMOTION_KEYS):
            time.sleep(0.1)
            response = json.load(running.ask(f"/api/keys?thing={PROMOTION}"))
            missing = response.get("view", {}).get("missing")
        running.process.send_signal(signal.SIGTERM)
        assert running.process.wait(20) == 128 + signal.SIGTERM
        assert not running.process.stderr.read().strip()
    assert not list(tmp_path.iterdir())
