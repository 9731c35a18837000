"""Light tasks behave like asyncio's, with fewer event loop callbacks."""

import asyncio

import pytest

from etcd_pinwheel.server_stub.light_tasks import LightTask, Wakeups


@pytest.fixture(params=["batched", "plain"])
async def future(request):
    loop = asyncio.get_running_loop()
    return (Wakeups(loop) if request.param == "batched" else loop).create_future()


def start(awaitable):
    """Return a light task that awaits `awaitable`, and a future of its result or exception."""
    loop = asyncio.get_running_loop()
    outcome = loop.create_future()

    async def run():
        try:
            outcome.set_result(await awaitable)
        except BaseException as error:
            outcome.set_result(error)

    return LightTask(run(), loop), outcome


async def test_a_task_that_never_waits_ends_in_the_constructor(future):
    future.set_result(7)
    assert start(future)[1].result() == 7


async def test_a_result_resumes_every_waiter_in_a_later_iteration(future):
    outcomes = [start(future)[1], start(future)[1]]
    ordinary = asyncio.create_task(asyncio.wait_for(future, None))
    await asyncio.sleep(0)
    future.set_result(7)
    assert not any(outcome.done() for outcome in outcomes)
    assert await asyncio.gather(*outcomes, ordinary) == [7, 7, 7]


async def test_an_exception_is_raised_in_the_coroutine(future):
    _, outcome = start(future)
    future.set_exception(error := ValueError())
    assert await outcome is error


async def test_canceling_cancels_the_awaited_future(future):
    task, outcome = start(future)
    task.cancel()
    assert future.cancelled()
    assert isinstance(await outcome, asyncio.CancelledError)
    task.cancel()  # no effect on a finished task


async def test_canceling_wins_over_a_result_that_is_not_delivered_yet(future):
    task, outcome = start(future)
    future.set_result(7)
    task.cancel()
    assert isinstance(await outcome, asyncio.CancelledError)


async def test_a_task_that_cancels_itself_stops_at_its_next_wait(future):
    async def cancel_and_wait():
        await asyncio.sleep(0)
        task.cancel()
        await future

    task, outcome = start(cancel_and_wait())
    assert isinstance(await outcome, asyncio.CancelledError)


async def test_a_canceled_task_releases_its_lock():
    lock = asyncio.Lock()

    async def hold():
        async with lock:
            await asyncio.sleep(0)
        return "done"

    (first, _), (second, _), (_, third) = start(hold()), start(hold()), start(hold())
    first.cancel()
    second.cancel()
    assert await third == "done"
    assert not lock.locked()


async def test_a_batch_takes_one_callback_and_survives_a_failing_task(monkeypatch):
    loop, scheduled, reports = asyncio.get_running_loop(), [], []
    wakeups = Wakeups(loop)
    futures = [wakeups.create_future() for _ in range(10)]

    async def fail():
        await futures[0]
        raise ValueError

    LightTask(fail(), loop)
    outcomes = [start(future)[1] for future in futures[1:]]
    with monkeypatch.context() as patch:
        patch.setattr(loop, "call_soon", scheduled.append)
        patch.setattr(loop, "call_exception_handler", reports.append)
        for future in futures:
            future.set_result(7)
        (resume_all,) = scheduled
        resume_all()
    assert [outcome.result() for outcome in outcomes] == [7] * 9
    assert [type(report["exception"]) for report in reports] == [ValueError]
