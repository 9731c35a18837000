"""A default means the same whether it is passed or omitted."""

import asyncio
import json
from dataclasses import asdict

from etcd_pinwheel import AsyncClient, Config
from etcd_pinwheel.balancers import HealthAwareOptions
from etcd_pinwheel.testing import simulate

SEED = 1
TIME_LIMITS = ("connect_timeout", "keepalive_time", "keepalive_timeout")


def load_of(settings):
    """Return the work that an idle watcher causes, before and during a freeze of all members."""

    async def scenario(cluster):
        async with AsyncClient(cluster.endpoints, **settings) as etcd, etcd.watch("k"):
            await asyncio.sleep(25)
            for member in cluster:
                member.pause()
            await asyncio.sleep(18)
            for member in cluster:
                member.resume()
            await asyncio.sleep(2)
            return cluster.received()

    return simulate(scenario, seed=SEED)


def test_passing_the_defaults_causes_the_same_requests_and_connections():
    defaults = {name: getattr(Config(), name) for name in TIME_LIMITS}
    defaults["balancer_options"] = asdict(HealthAwareOptions())
    from_a_file = json.loads(json.dumps(defaults))  # equal values, but other objects
    assert load_of(from_a_file) == load_of({}), f"seed {SEED}"
