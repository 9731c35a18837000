"""Print a hash of each seed's run of the recipes under random faults.

python -m tests.support.determinism SEED...
"""

import asyncio
import gc
import hashlib
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from etcd_pinwheel import AsyncClient, EtcdError
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.testing import simulate
from tests.support.paths import ROOT

SECONDS = 20
REAL_IO = {"socket.__new__", "_thread.start_new_thread", "_thread.start_joinable_thread"}


@dataclass
class Limits:
    size: int = 0


async def write(etcd, random):
    value = bytes(random.choice([1, 100, 100_000]))
    await etcd.put(f"data/{random.randrange(9)}", value, ttl=3, retry="exactly_once")
    await etcd.put_many({f"data/bulk/{number}": "v" for number in range(5)})
    return await etcd.get_prefix("data/"), await etcd.counter("count").add()


async def watch(etcd, random):
    view = etcd.with_options(metadata={"request": str(random.randrange(2))})
    async with view.watch("data/", prefix=True) as events, etcd.mirror("data/") as cache:
        return await events.next_event(timeout=5), list(cache)


async def lock(etcd, random):
    async with etcd.lock("door", ttl=3), etcd.election("chair").campaign("me", ttl=3):
        return await etcd.get_prefix("door")


async def work(etcd, random):
    await etcd.queue("jobs").put("job", delay=random.random())
    async with etcd.queue("jobs").take(ttl=3) as job:
        return job.id, await etcd.once("report", lambda *_: asyncio.sleep(1), every=60)


async def discover(etcd, random):
    async with etcd.register("web", ":80", ttl=3, drain=1), etcd.services("web") as web:
        return web.pick(), await etcd.get_prefix("services/")


async def configure(etcd, random):
    release = await etcd.releases("shop", Limits).publish({"size": random.randrange(99)})
    async with etcd.settings("shop", Limits):
        return release


async def application(cluster, endpoints, results):
    random = cluster.random

    async def repeat(etcd):
        while True:
            step = random.choice([write, watch, lock, work, discover, configure])
            try:
                result = await step(etcd, random)
            except EtcdError as error:
                result = error
            results.append(f"{asyncio.get_running_loop().time()} {result!r}")
            await asyncio.sleep(4 * random.random())

    settings = {"username": "root", "password": "secret", "balancer": random.choice([*BUILT_IN])}
    async with AsyncClient(endpoints, **settings) as etcd, asyncio.TaskGroup() as tasks:
        for each in (etcd, etcd.namespace("tenant/")):
            tasks.create_task(repeat(each))


async def scenario(cluster):
    results = []
    async with AsyncClient(cluster.endpoints) as admin:
        try:
            await admin.auth.add_user("root", "secret")
            await admin.auth.grant_role("root", "root")
            await admin.auth.enable()
        except EtcdError as error:
            results.append(repr(error))
    routes = cluster.endpoints, cluster.dns_name(), cluster.load_balancer().endpoint
    tasks = [
        cluster.add_host(f"app{number}").create_task(application(cluster, route, results))
        for number, route in enumerate(routes)
    ]
    for crashed in (await asyncio.wait(tasks, timeout=SECONDS))[0]:
        crashed.result()
    return [cluster.timeline.digest, *results]


def in_two_processes(first, second):
    """Run two Python command lines as if on different machines, and return their sorted lines."""

    def run(arguments, hash_seed, zone):
        variables = {**os.environ, "PYTHONHASHSEED": hash_seed, "TZ": zone, "LOGNAME": zone}
        command = [sys.executable, *map(str, arguments)]
        return sorted(subprocess.check_output(command, cwd=ROOT, env=variables).splitlines())

    with ThreadPoolExecutor(2) as threads:
        return list(threads.map(run, (first, second), ("1", "2"), ("UTC", "PST8")))


def print_hashes(scenario, forbidden_events):
    real_io = []
    sys.addaudithook(lambda event, _: event in forbidden_events and real_io.append(event))
    gc.set_threshold(200 + hash("differs between processes") % 5000)
    for seed in map(int, sys.argv[1:]):
        results = simulate(scenario, seed=seed, faults=True)
        assert not real_io, real_io
        print(hashlib.sha256(repr(results).encode()).hexdigest(), seed)


if __name__ == "__main__":
    print_hashes(scenario, REAL_IO)
