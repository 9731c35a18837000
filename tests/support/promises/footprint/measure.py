"""The footprint of an application, in virtual time and in real processes."""

import asyncio
import json
import subprocess
import sys
import warnings
from collections import Counter
from contextlib import contextmanager
from unittest.mock import patch

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.server_stub.api.call import Method
from etcd_pinwheel.testing import LocalCluster, simulate
from tests.support.paths import ROOT
from tests.support.secured.simulated import ALICE, enable_auth

from . import applications
from .observers import OBSERVERS


@contextmanager
def counting_requests():
    """Yield a function that counts the request messages of the servers started in the block."""
    methods, initialize = {}, Method.__init__

    def remember(method, *args, **kwargs):
        initialize(method, *args, **kwargs)
        methods[id(method.counts)] = method  # a wrapped method shares its counts

    with patch.object(Method, "__init__", remember):
        yield lambda: sum(
            (Counter({m.rpc.name: m.counts.received}) for m in methods.values()), Counter()
        )


async def prepare(cluster, name):
    """Store what an application needs, and return its client's settings."""
    settings = {"endpoints": list(cluster.endpoints), "timeout": 60, "connect_timeout": 60}
    if name == "scan":
        async with AsyncClient(**settings, balancer="round_robin") as etcd:
            await etcd.put_many({f"pods/{n:05}": "" for n in range(applications.SCAN_KEYS)})
    if name == "login":
        await enable_auth(cluster)
        settings |= ALICE
    return settings


def in_virtual_time(name):
    """Return the footprint of an AsyncClient on three members."""

    async def run(settings):
        async with AsyncClient(**settings) as etcd:
            await getattr(applications, name)(etcd, lambda: asyncio.sleep(60))
        await asyncio.sleep(1)

    async def scenario(cluster):
        settings = await prepare(cluster, name)
        before = requests()
        await run(settings)
        found = {"server": requests() - before, "warnings": [w.category.__name__ for w in caught]}
        for row, kind in OBSERVERS.items():
            await run(settings | (observer := kind()).settings)
            found[row] = observer.calls
        return found

    with counting_requests() as requests, warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        return simulate(scenario, seed=1)


@contextmanager
def live_member():
    """Yield a function that returns the footprint of an application's variant on one member."""

    def measure(name, variant):
        if name not in settings:
            settings[name] = asyncio.run(prepare(cluster, name))
        api, transport = variant.split()
        arguments = name, api, json.dumps(settings[name] | {"transport": transport})
        command, before = [sys.executable, "-m", f"{__package__}.live", *arguments], requests()
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        with subprocess.Popen(command, cwd=ROOT, **pipes) as child:
            try:
                found = json.loads(child.stdout.readline())
                found["server"] = requests() - before
                return found | json.loads(child.communicate()[0])
            finally:
                child.kill()

    settings = {}
    with counting_requests() as requests, LocalCluster("--bcrypt-cost=4", size=1) as cluster:
        yield measure
