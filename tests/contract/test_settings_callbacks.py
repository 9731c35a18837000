"""``on_change`` callbacks on the blocking client's thread."""

import sys
import threading

import pytest

from tests.support.waiting import eventually


@pytest.mark.parametrize("api", ["sync"])
def test_a_callback_that_exits_does_not_stop_the_others(etcd, monkeypatch):
    unhandled, sizes = [], []
    monkeypatch.setattr(threading, "excepthook", lambda it: unhandled.append(it.exc_type))
    with etcd.settings("shop") as settings:
        settings.on_change("size")(sys.exit)
        settings.on_change("size")(sizes.append)
        for size in (1, 2):
            etcd.releases("shop").publish({"size": size})
            eventually(lambda size=size: size in sizes)
        assert settings.last_error == "the on_change('size') callback failed: SystemExit"
    assert unhandled == [SystemExit, SystemExit]
