"""Scans, batched gets and watch backlogs on real servers, with both transports."""

import asyncio
import random
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcd_pinwheel import AsyncClient, Client
from tests.support.client.time_limits import WAIT_SECONDS, TimeLimit, reach_limit
from tests.support.faults.live_cluster import serves_stream

pytestmark = pytest.mark.process
KEYS = sorted(b"k/team-%d/pod-%x" % (number**0.3, number) for number in range(12_000))


@pytest.fixture(params=["http2", "grpcio"])
def filled(request, server):
    with Client(
        server.endpoint, transport=request.param, timeout=WAIT_SECONDS, batch_reads=True
    ) as etcd:
        etcd.put_many((key, key) for key in KEYS)
        yield etcd


@pytest.mark.sampled(cases=1)
def test_pages_are_those_of_plain_requests(filled):
    async def read_async():
        async with AsyncClient(config=filled.config) as etcd:
            return [page async for page in etcd.pages("k/", prefix=True)]

    expected = [filled.range(key, "k0", limit=1000) for key in KEYS[::1000]]
    assert list(filled.pages("k/", prefix=True)) == expected
    assert asyncio.run(read_async()) == expected


@pytest.mark.sampled(cases=1)
def test_leaving_the_loop_ends_the_stream(filled):
    for page in filled.pages("k/", prefix=True):
        if page.count < len(KEYS):
            break
    assert not any(serves_stream(filled, url) for url in filled.endpoints)


@pytest.mark.sampled(cases=1)
def test_each_thread_gets_its_own_key(filled):
    with ThreadPoolExecutor(16) as threads:
        found = list(threads.map(filled.namespace("k/").get, [key[2:] for key in KEYS[:1000]]))
    assert [(b"k/" + kv.key, kv.value) for kv in found] == [(key, key) for key in KEYS[:1000]]
    assert {kv.revision for kv in found} == {filled.get(KEYS[0]).revision}


@pytest.mark.sampled(cases=1)
def test_time_limits_lose_no_buffered_event(filled, on_alarm):
    seed = random.randrange(2**32)
    print("seed", seed)
    delays, events, limits = random.Random(seed), [], 0
    first = min(kv.mod_revision for kv in filled.get_prefix("k/"))
    on_alarm(reach_limit)
    with filled.watch("k/", prefix=True, start_revision=first) as watch:
        while len(events) < len(KEYS):
            try:
                signal.setitimer(signal.ITIMER_REAL, delays.uniform(0.00001, 0.0003))
                while len(events) < len(KEYS):
                    events += [watch.next_event(WAIT_SECONDS)]
                signal.setitimer(signal.ITIMER_REAL, 0)
            except TimeLimit:
                limits += 1
                assert limits < 100_000, "an event was lost"
    assert sorted(event.key for event in events) == KEYS
    assert limits
