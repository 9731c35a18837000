"""Mocks are accepted wherever the function that they stand for is."""

from functools import partial
from unittest.mock import AsyncMock, MagicMock, Mock, create_autospec

import pytest

from etcd_pinwheel import Config, Interceptor, InvalidArgument, RetryPolicy
from etcd_pinwheel.client.arguments import callback, plain_function


class Listener:
    def notify(self, change): ...
    async def await_change(self, change): ...


MOCKS = {
    "no spec": Mock(),
    "function": Mock(spec=Listener.notify),
    "magic function": MagicMock(spec=Listener.notify),
    "bound method": Mock(spec=Listener().notify),
    "magic bound method": MagicMock(spec=Listener().notify),
    "autospec function": create_autospec(Listener.notify),
    "autospec method": create_autospec(Listener, instance=True).notify,
    "in a partial": partial(Mock(spec=Listener.notify)),
    "of a partial": Mock(spec=partial(print)),
}


@pytest.mark.parametrize("mock", MOCKS.values(), ids=MOCKS)
def test_a_mock_of_a_plain_function_is_accepted(mock):
    assert plain_function("callback", mock) is mock
    assert Config(token=mock).token is mock
    assert RetryPolicy(before_sleep=mock).before_sleep is mock


def test_a_mock_of_an_interceptor_is_accepted():
    mock = create_autospec(Interceptor, instance=True)
    assert Config(interceptors=[mock]).interceptors == (mock,)


@pytest.mark.parametrize(
    "mock",
    [
        AsyncMock(),
        AsyncMock(spec=Listener().await_change),
        create_autospec(Listener, instance=True).await_change,
    ],
)
def test_an_async_mock_is_accepted_where_it_is_awaited(mock):
    assert callback("callback", mock, can_await=True) is mock


def test_an_async_mock_is_rejected_where_nothing_awaits_it():
    with pytest.raises(InvalidArgument, match="not async"):
        plain_function("callback", AsyncMock())
