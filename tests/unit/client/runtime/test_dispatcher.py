"""The flows that wait for a change of the channel."""

from unittest.mock import Mock

import pytest

from etcd_pinwheel import ClientClosed
from etcd_pinwheel.client.runtime.dispatcher import Dispatcher


@pytest.fixture
def dispatcher():
    return Dispatcher(background=Mock(), clock=Mock(), poll=Mock(), on_timer=Mock())


def test_a_waiter_is_woken_once_unless_it_is_forgotten(dispatcher):
    kept, forgotten = Mock(), Mock()
    dispatcher.when_changed(dispatcher.version, kept)
    dispatcher.when_changed(dispatcher.version, forgotten)
    dispatcher.forget(forgotten)
    dispatcher.announce()
    dispatcher.announce()
    assert (kept.call_count, forgotten.call_count) == (1, 0)


def test_a_waiter_that_missed_a_change_is_woken_at_once_and_only_once(dispatcher):
    seen = dispatcher.version
    dispatcher.announce()
    dispatcher.when_changed(seen, wake := Mock())
    wake.assert_called_once()
    dispatcher.announce()
    wake.assert_called_once()


def test_a_waiter_on_a_closed_client_is_woken_at_once(dispatcher):
    dispatcher.close(ClientClosed("closed"))
    dispatcher.when_changed(dispatcher.version, wake := Mock())
    wake.assert_called_once()
