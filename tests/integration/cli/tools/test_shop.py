"""The sample shop of ``pinwheel console --demo``."""

import json
import signal
from collections import Counter

import pytest

from etcd_pinwheel import AsyncClient, ClientClosed, EventType
from etcd_pinwheel.cli.tools.console.shop.data import ENV, PROMOTION, PROMOTION_KEYS
from etcd_pinwheel.cli.tools.console.shop.instance import SERVICES, SMALL_INSTANCE, Instance
from etcd_pinwheel.cli.tools.console.shop.shop import Shop
from etcd_pinwheel.client.config import Config
from tests.support.cli.running_console import console
from tests.support.waiting import eventually, eventually_async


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

        async def settled_reports():
            reports = {user.instance: user for user in await releases.users()}
            in_use = Counter(each.releases[f"checkout/{ENV}"] for each in reports.values())
            return in_use == wanted and reports[SMALL_INSTANCE].trouble and reports

        reports = await eventually_async(settled_reports, 120, interval_seconds=0.05)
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


@pytest.mark.slow
@pytest.mark.process
def test_the_demo_workload_runs(tmp_path):
    with console("--demo", TMPDIR=str(tmp_path)) as running:
        running.enter()
        about = json.load(running.ask("/api/console"))
        assert (about["name"], about["write"]) == ("shop", True)

        def count_missing():
            response = json.load(running.ask(f"/api/keys?thing={PROMOTION}"))
            return response.get("view", {}).get("missing")

        eventually(lambda: count_missing() == len(PROMOTION_KEYS), 120, interval_seconds=0.1)
        running.process.send_signal(signal.SIGTERM)
        assert running.process.wait(20) == 128 + signal.SIGTERM
        assert not running.process.stderr.read().strip()
    assert not list(tmp_path.iterdir())
