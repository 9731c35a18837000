"""``on_change`` callbacks that fail, or whose paths come and go."""

import asyncio
import json

import pytest

from etcd_pinwheel import InvalidArgument
from tests.support.faults.simulated import simulated

pytestmark = simulated(size=1)

REPORTED = 2.0
"""Seconds until an instance has applied a release and reported it."""


def collect_unhandled():
    errors = []
    asyncio.get_running_loop().set_exception_handler(lambda _, it: errors.append(it["exception"]))
    return errors


async def publish(etcd, *releases):
    for values in releases:
        await etcd.releases("shop", dict).publish(values)
        await asyncio.sleep(REPORTED)


async def test_a_path_that_disappears_is_none_until_it_returns(etcd):
    names, levels = [], []
    await publish(etcd, {"storage": {"name": "a"}, "level": 1})
    async with etcd.settings("shop") as settings:
        settings.on_change("storage.name")(names.append)
        settings.on_change("level")(levels.append)
        await publish(
            etcd,
            {"storage": False, "level": 1},
            {"storage": ["a"], "level": True},
            {"storage": {"name": "a"}, "level": 2},
        )
        assert (names, levels, settings.last_error) == ([None, "a"], [True, 2], "")


async def test_a_failure_shows_until_the_callback_succeeds(etcd):
    levels, unhandled = [], collect_unhandled()
    await publish(etcd, {"size": "1", "level": 1})
    async with etcd.settings("shop") as settings:
        settings.on_change("size")(int)
        settings.on_change("level")(levels.append)
        await publish(etcd, {"size": "hunter2", "level": 2}, {"size": "hunter2", "level": 3})
        (user,) = await etcd.releases("shop").users()
        failure = "the on_change('size') callback failed: ValueError"
        assert (settings.last_error, user.trouble, levels) == (failure, failure, [2, 3])
        (report,) = await etcd.get_prefix("settings/shop/default/instances/")
        assert json.loads(report.value)["rejected"] == {}
        await publish(etcd, {"size": "2", "level": 3})
        (user,) = await etcd.releases("shop").users()
        assert settings.last_error == user.trouble == ""
    assert [type(error) for error in unhandled] == [ValueError]


async def test_a_dotted_name_that_appears_later_is_not_missed_silently(etcd):
    levels, unhandled = [], collect_unhandled()
    async with etcd.settings("shop") as settings:
        settings.on_change("log.com.example")(print)
        settings.on_change('log."com.example"')(levels.append)
        await publish(etcd, {"log": {"com.example": "INFO"}})
        assert levels == ["INFO"]
        assert "on_change('log.com.example')" in settings.last_error
        assert 'write it as log."com.example"' in str(unhandled[0])
        with pytest.raises(InvalidArgument, match=r'write it as log\."com\.example"'):
            settings.on_change("log.com.example")
