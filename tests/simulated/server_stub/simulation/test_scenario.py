"""An async scenario runs on the event loop, and any other on a simulated thread."""

import asyncio
import threading
from functools import partial
from unittest.mock import AsyncMock

import pytest

from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.testing import simulate

pytestmark = pytest.mark.usefixtures("default_transport")
run = partial(simulate, seed=0, size=1)


async def read(cluster, default="ok"):
    async with AsyncClient(cluster.endpoints) as etcd:
        return await etcd.get("key") or default


async def survives(fault):
    await fault
    return "ok"


class Reader:
    async def __call__(self, cluster):
        return await read(cluster)


def blocks_and_then_returns_a_coroutine(cluster):
    with Client() as etcd:
        return read(cluster, etcd.get("key") or "ok")


@pytest.mark.parametrize(
    "scenario",
    [
        read,
        partial(read, default="ok"),
        lambda cluster: read(cluster),
        Reader(),
        AsyncMock(return_value="ok"),
        blocks_and_then_returns_a_coroutine,
    ],
)
def test_the_coroutine_of_any_scenario_is_awaited(scenario):
    assert run(scenario) == "ok"


def test_only_an_async_function_runs_on_the_event_loop():
    def plain(cluster):
        return threading.current_thread()

    async def coroutine(cluster):
        return threading.current_thread()

    assert run(plain) is not threading.current_thread()
    assert run(coroutine) is threading.current_thread()


def test_a_function_that_passes_on_a_method_of_the_cluster_needs_the_argument():
    def scenario(cluster):
        return survives(cluster[0].stop())

    with pytest.raises(TypeError, match="pass blocking=False"):
        run(scenario)
    assert run(scenario, blocking=False) == "ok"


def test_a_function_that_uses_the_event_loop_needs_the_argument():
    def scenario(cluster):
        return asyncio.get_running_loop().create_task(read(cluster))

    with pytest.raises(RuntimeError, match="pass blocking=False"):
        run(scenario)
    assert run(scenario, blocking=False) == "ok"


@pytest.mark.parametrize(
    ("scenario", "blocking", "text"),
    [
        (read, True, "blocking=True requires a plain function"),
        (lambda cluster: None, False, "must return an awaitable; got None. Pass blocking=True"),
        (read, "no", "blocking must be True, False or None; got 'no'"),
    ],
)
def test_an_argument_that_contradicts_the_scenario_is_rejected(scenario, blocking, text):
    with pytest.raises(TypeError, match=text):
        run(scenario, blocking=blocking)
