"""An AsyncClient may outlive its event loop, and vice versa."""

import asyncio
import gc
import subprocess
import sys
import textwrap
import warnings
from collections.abc import Coroutine, Iterator
from typing import Any

import pytest

from etcd_pinwheel import AsyncClient, ClientClosed, WrongEventLoop
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.client.blocking import NewLoop
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.waiting import eventually, eventually_async, sockets

pytestmark = pytest.mark.process


@pytest.fixture(scope="module")
def endpoint() -> Iterator[str]:
    """Yield a server's endpoint. The server implementation does not matter here."""
    with LocalMember(QUICK, binary=BINARIES["etcd"]) as member:
        yield member.endpoint


async def use(client: AsyncClient) -> None:
    await client.put("k", "v")


def run(new_loop: NewLoop, work: Coroutine[Any, Any, Any]) -> None:
    """Run a coroutine on a new event loop, then close the loop."""
    with asyncio.Runner(loop_factory=new_loop) as runner, warnings.catch_warnings():
        runner.run(work)
        warnings.simplefilter("ignore", ResourceWarning)  # uvloop warns about open resources
        runner.close()


def test_a_client_that_outlived_its_loop_can_be_closed_on_another(
    endpoint: str, new_loop: NewLoop
) -> None:
    first = AsyncClient(endpoint)  # grpc.aio creates a socket pair on first use
    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(use(first))
        runner.run(first.close())
    before = sockets()
    client = AsyncClient(endpoint)
    run(new_loop, use(client))
    with pytest.raises(WrongEventLoop):
        run(new_loop, use(client))
    run(new_loop, client.close())
    run(new_loop, client.close())
    eventually(lambda: not {each for each in sockets() - before if each[2]})
    with pytest.raises(ClientClosed):
        run(new_loop, use(client))


def test_a_with_block_may_end_after_its_loop(endpoint: str, new_loop: NewLoop) -> None:
    client = AsyncClient(endpoint)
    run(new_loop, client.__aenter__())
    run(new_loop, client.__aexit__(None, None, None))
    with pytest.raises(ClientClosed):
        run(new_loop, use(client))


def test_a_client_is_closed_on_its_loop_while_that_is_open(
    endpoint: str, new_loop: NewLoop
) -> None:
    client = AsyncClient(endpoint)
    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(use(client))
        with pytest.raises(WrongEventLoop):
            run(new_loop, client.close())
        runner.run(use(client))
        runner.run(client.close())


CLOSED_IN_THE_MIDST = """
    import asyncio, importlib, sys
    from etcd_pinwheel import AsyncClient
    client = AsyncClient(sys.argv[1], timeout=60)

    async def begin():
        watch, lease = client.watch("k"), client.lease(ttl=10)
        await watch.__aenter__()
        await lease.__aenter__()
        return watch, lease, asyncio.create_task(watch.next_event())

    loop = importlib.import_module(sys.argv[2]).new_event_loop()
    left = loop.run_until_complete(begin())
    loop.close()
    asyncio.run(client.close())
    print("closed")
"""


def run_script(script: str, endpoint: str, new_loop: NewLoop) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-c", textwrap.dedent(script), endpoint, new_loop.__module__]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def test_a_loop_may_be_closed_with_streams_and_calls_in_flight(
    endpoint: str, new_loop: NewLoop
) -> None:
    """Warnings from Python and grpc about unfinished tasks are acceptable."""
    done = run_script(CLOSED_IN_THE_MIDST, endpoint, new_loop)
    assert (done.stdout, done.returncode) == ("closed\n", 0), done.stderr


WAITING_FOR_A_LOCK = """
    import asyncio, gc, importlib, sys, time
    from etcd_pinwheel import AsyncClient
    client = AsyncClient(sys.argv[1], timeout=60)

    async def begin():
        lock = await client.lock("door", ttl=4).open()
        asyncio.ensure_future(client.lock("door", ttl=4).open()).set_name("waiting")
        while await client.count("door/", prefix=True) < 2:
            await asyncio.sleep(0.01)
        return lock

    loop = importlib.import_module(sys.argv[2]).new_event_loop()
    lock = loop.run_until_complete(begin())
    loop.close()
    gc.collect()
    while not lock.lost:  # nothing renews its lease any more
        time.sleep(0.05)
    print(lock.lost.reason)
    asyncio.run(client.close())
"""


def test_a_lock_notices_that_its_loop_was_closed(endpoint: str, new_loop: NewLoop) -> None:
    done = run_script(WAITING_FOR_A_LOCK, endpoint, new_loop)
    assert (done.stdout, done.returncode) == ("unanswered\n", 0), done.stderr
    assert "no running event loop" not in done.stderr


CANCELLED = """
    import asyncio, importlib, sys
    from etcd_pinwheel import AsyncClient

    async def main():
        async with AsyncClient(sys.argv[1]) as client:
            await client.put("k", "v")
            calls = [asyncio.create_task(client.get("k")) for _ in range(30)]
            await asyncio.sleep(0)
            for call in calls:
                call.cancel()
            return await asyncio.gather(*calls, return_exceptions=True)

    for _ in range(10):
        with asyncio.Runner(loop_factory=importlib.import_module(sys.argv[2]).new_event_loop) as on:
            on.run(main())
"""


def test_canceled_calls_leave_nothing_to_the_next_loop(endpoint: str, new_loop: NewLoop) -> None:
    done = run_script(CANCELLED, endpoint, new_loop)
    assert (done.stderr, done.returncode) == ("", 0)


async def test_a_client_that_is_dropped_closes_its_connections(endpoint: str) -> None:
    loop = asyncio.get_running_loop()
    async with AsyncClient(endpoint) as another:
        await another.put("k", "v")
        before, tasks = sockets(), asyncio.all_tasks()
        client = AsyncClient(endpoint)
        await use(client)
        opened = {each for each in sockets() - before if each[2]}
        assert opened
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", ResourceWarning)
            del client
            gc.collect()
        await eventually_async(lambda: not opened & sockets())
        await eventually_async(lambda: asyncio.all_tasks(loop) <= tasks)
