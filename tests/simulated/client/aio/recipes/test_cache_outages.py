"""Watch caches and dynamic configuration across outages."""

from dataclasses import dataclass
from functools import partial

import pytest

from etcd_pinwheel import NotSent
from tests.support.faults.simulated import PROMPT, RECONNECT, outage, simulated, until

pytestmark = simulated(size=1)


@dataclass(frozen=True)
class Settings:
    size: int
    name: str


@pytest.mark.parametrize(("writes_before", "writes_after"), [(20, 1), (1, 20)])
async def test_a_mirror_reloads_after_data_loss(cluster, etcd, direct, writes_before, writes_after):
    """If the new store has caught up, its revision does not reveal the loss."""
    for _ in range(writes_before):
        await etcd.put("a/old", "1")
    async with etcd.mirror("a/", int) as mirror:
        await until(lambda: mirror.synced, PROMPT)
        with outage(cluster):
            cluster[0].wipe()
            await cluster.start()
            for number in range(writes_after):
                await direct.put("a/new", str(number))
        await mirror.wait_for(lambda keys: "a/new" in keys, timeout=RECONNECT)
        assert dict(mirror.snapshot()) == {"a/new": writes_after - 1}


async def test_settings_start_from_the_cache_file_or_defaults_in_an_outage(
    cluster, connect, tmp_path
):
    """apolloconfig/apollo#5208: a new container could not start during an outage."""
    client, path = connect(timeout=0.5), tmp_path / "cache.json"
    defaults = {"size": 1, "name": "shipped"}
    settings = partial(client.settings, "billing", defaults=defaults)
    await client.releases("billing").publish({"size": 7})
    async with settings(Settings, cache_file=path):
        assert path.exists()
    cluster[0].kill()
    async with settings(Settings, cache_file=path) as cached, settings(Settings) as fresh:
        assert (cached.source, cached.current) == ("copy", Settings(7, "shipped"))
        assert (fresh.source, fresh.current) == ("defaults", Settings(1, "shipped"))
        with pytest.raises(NotSent):
            await settings(dict[str, int]).open()
        await cluster.start()
        await until(lambda: cached.source == fresh.source == "etcd", RECONNECT)
        assert cached.current == fresh.current == Settings(7, "shipped")
