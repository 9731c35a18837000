"""Tasks that run once per period across several machines."""

from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest

from etcd_pinwheel import Client, InvalidArgument
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
TURNS = "report.once/turn/"
DONE = "report.once/done/"


@pytest.fixture
def in_background() -> Iterator[Callable[..., Future[Any]]]:
    """Run functions on other threads, in parallel to the test."""
    with ThreadPoolExecutor(4) as pool:
        yield pool.submit


def test_one_of_three_hosts_runs_the_work(
    connect: Callable[..., Any],
    server: LocalMember,
    direct: Client,
    work: Callable[[Any], Any],
    in_background: Any,
    same_day: None,
) -> None:
    machines = [connect([server.endpoint]) for _ in range(3)]
    done_by: list[str] = []

    def report(leadership: Any) -> None:
        eventually(
            lambda: direct.count(TURNS, prefix=True) == 3, WAIT_SECONDS, message="the others wait"
        )
        done_by.append(direct.election("report.once/turn").leader().text)  # type: ignore[union-attr]

    started = [in_background(each.once, "report", work(report)) for each in machines]
    assert sorted(each.result(WAIT_SECONDS) for each in started) == [False, False, True]
    assert len(done_by) == 1
    assert machines[0].once("report", work(report)) is False, "one that is late"
    (done,) = direct.get_prefix("report.once/")
    assert done.text == done_by[0]
    assert 47 * 3600 < direct.leases.time_to_live(done.lease).ttl <= 48 * 3600
    assert machines[0].once("report", work(lambda leadership: None), every="month")
    for is_first in (True, False):
        again = machines[0].once("report", work(lambda leadership: None), period="2000-01-01")
        assert again is is_first, "the day that the scheduler names counts, and not today"
    assert direct.get(f"{DONE}2000-01-01")


def test_failed_work_is_not_recorded_as_done(
    etcd: Any, direct: Client, work: Callable[[Any], Any]
) -> None:
    with pytest.raises(ZeroDivisionError):
        etcd.once("report", work(lambda leadership: 1 // 0))
    assert direct.count("report.once/", prefix=True) == 0
    assert etcd.once("report", work(lambda leadership: None))


def test_work_restarts_after_its_lock_is_lost(
    etcd: Any, direct: Client, work: Callable[[Any], Any]
) -> None:
    turns: list[int] = []

    def report(leadership: Any) -> None:
        turns.append(leadership.fence)
        if len(turns) == 1:
            direct.delete(leadership.key)
            assert leadership.lost.wait(WAIT_SECONDS)
            leadership.lost.check()

    assert etcd.once("report", work(report))
    assert len(turns) == 2


def test_asyncio_accepts_sync_and_async_functions(etcd: Any, api: str) -> None:
    """An error after the work has finished would make it run again."""
    assert etcd.once("report", lambda leadership: None)
    if api == "sync":

        async def report(leadership: Any) -> None: ...

        with pytest.raises(InvalidArgument, match="AsyncClient"):
            etcd.once("other", report)


def test_once_works_in_a_namespace(etcd: Any, direct: Client, work: Callable[[Any], Any]) -> None:
    assert etcd.namespace("billing/").once("report", work(lambda leadership: None))
    assert direct.count(f"billing/{DONE}", prefix=True) == 1
