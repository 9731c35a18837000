"""The polling helper, in its sync and async forms."""

import asyncio
from unittest.mock import Mock

import pytest

from tests.support import waiting
from tests.support.waiting import eventually, eventually_async


@pytest.fixture(params=["sync", "async"])
def poll(request):
    if request.param == "sync":
        return eventually
    return lambda *args, **options: asyncio.run(eventually_async(*args, **options))


def test_the_first_truthy_result_is_returned(poll):
    assert poll(Mock(side_effect=[None, [], "first", "second"])) == "first"


@pytest.mark.parametrize("message", ["no leader", lambda: "no leader"], ids=["text", "function"])
def test_a_timeout_reports_the_condition_and_its_last_result(poll, message):
    def leaders():
        return []

    expected = r"leaders was not true within 0.02 s; last result: \[\]\nno leader$"
    with pytest.raises(AssertionError, match=expected):
        poll(leaders, 0.02, message=message)


def test_only_the_listed_exceptions_are_ignored(poll):
    with pytest.raises(OSError, match="unexpected"):
        poll(Mock(side_effect=[KeyError(), OSError("unexpected"), True]), ignoring=KeyError)


def test_an_ignored_exception_becomes_the_cause_of_the_timeout(poll):
    error = KeyError("missing")
    with pytest.raises(AssertionError, match="missing") as caught:
        poll(Mock(side_effect=error), 0, ignoring=KeyError)
    assert caught.value.__cause__ is error


def test_the_condition_is_polled_again_after_a_stall(poll, monkeypatch):
    monkeypatch.setattr(waiting, "monotonic", Mock(side_effect=[0, 0, 1000]))
    assert poll(Mock(side_effect=[False, "done"])) == "done"


async def test_the_async_form_awaits_the_condition():
    results = iter([False, "done"])
    assert await eventually_async(lambda: asyncio.sleep(0, next(results))) == "done"


async def test_the_async_form_lets_the_loop_run():
    results = []
    asyncio.get_running_loop().call_soon(results.append, "done")
    assert await eventually_async(lambda: results) == ["done"]


async def test_the_sync_form_rejects_an_awaitable():
    with pytest.raises(TypeError, match="use eventually_async"):
        eventually(asyncio.Future)
