"""The reports of a stream's attempt to the balancer."""

from types import SimpleNamespace
from typing import Any

import pytest

from etcd_pinwheel.balancers.api import Failure
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.channel.subchannel import Subchannel
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.runtime.flow import CLOSED_BEFORE_SEND, CLOSED_UNDER_STREAM
from etcd_pinwheel.client.streams.attempt import StreamAttempt
from etcd_pinwheel.client.streams.stream import CancelStream
from etcd_pinwheel.client.telemetry.observer import Observer
from etcd_pinwheel.protos.rpcs import WATCH_WATCH
from tests.support.client.harness import READ
from tests.support.client.scripted import A, B, Runtime, Scripted


class Attempt(StreamAttempt):
    """An attempt without a stream."""

    now = 0.0

    def __init__(self, channel: Channel) -> None:
        call: Any = SimpleNamespace(
            channel=channel, classify_stream_end=self._judge, observer=Observer()
        )
        super().__init__(call, WATCH_WATCH, lambda: self.now)
        subchannel = channel.pick(READ, 0.0)
        assert subchannel is not None
        self.subchannel: Subchannel = subchannel
        self.attach(subchannel, self.move)

    def cancel(self) -> None:
        pass

    def _judge(self, *_: object) -> tuple[Failure, Exception]:
        return Failure.TIMED_OUT, TimeoutError()


def connected_to(balancer: Any) -> Channel:
    channel = Channel(balancer, Runtime(), lambda: 0.0)
    channel.set_endpoints([Endpoint("a"), Endpoint("b")])
    for url in (A, B):
        channel.pool.subchannel_changed(channel.pool.current[url], ConnectivityState.READY, "")
    return channel


@pytest.fixture
def balancer() -> Scripted:
    return Scripted()


@pytest.fixture
def attempt(balancer: Scripted) -> Attempt:
    return Attempt(connected_to(balancer))


def test_only_the_first_response_is_reported(balancer: Scripted, attempt: Attempt) -> None:
    attempt.answered()
    attempt.answered()
    attempt.move()
    attempt.finish(None)
    assert balancer.paid == [(A, None)]


def test_a_move_before_a_response_is_reported_as_canceled(
    balancer: Scripted, attempt: Attempt
) -> None:
    attempt.move()
    assert attempt.finish(None) is None
    assert balancer.paid == [(A, Failure.CANCELLED)]


def test_an_unwanted_stream_is_reported_as_canceled(balancer: Scripted, attempt: Attempt) -> None:
    attempt.drop(CancelStream())
    assert attempt.finish(None) is None
    assert balancer.paid == [(A, Failure.CANCELLED)]


def test_an_unanswered_stream_is_reported_as_timed_out(
    balancer: Scripted, attempt: Attempt
) -> None:
    attempt.drop(CancelStream(unanswered=True))
    attempt.finish(None)
    assert balancer.paid == [(A, Failure.TIMED_OUT)]


def test_the_failure_says_whether_the_stream_was_open() -> None:
    attempt = Attempt(connected_to(Scripted()))
    assert attempt.closed_failure.text == CLOSED_BEFORE_SEND
    attempt.stream = object()
    assert attempt.closed_failure.text == CLOSED_UNDER_STREAM
