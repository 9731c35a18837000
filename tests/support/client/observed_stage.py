"""Drive a scripted call with telemetry enabled."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Any

from etcd_pinwheel.client.channel.credentials import Credentials
from etcd_pinwheel.client.error_handler.backoff import Backoff, QuorumBackoff
from etcd_pinwheel.client.error_handler.decision import ROUND_ROBIN_TABLE
from etcd_pinwheel.client.interceptors import CallOptions
from etcd_pinwheel.client.interceptors.caller import Caller
from etcd_pinwheel.client.interceptors.telemetry import TelemetryInterceptor
from etcd_pinwheel.client.runtime.flow import Send
from etcd_pinwheel.client.telemetry.observer import Observer
from etcd_pinwheel.client.telemetry.record import CallRecord, code_of
from etcd_pinwheel.protos.errors import Code
from tests.support.client.call_stage import Stage


class Records(Observer):
    """An observer that records each call with its status code."""

    def __init__(self) -> None:
        self.calls: list[tuple[CallRecord, Code]] = []

    def call_ended(self, record: CallRecord, error: BaseException | None) -> None:
        self.calls.append((record, code_of(error)))


class ObservedStage(Stage):
    """A client's core with an observer. Each request takes one second."""

    def __init__(
        self, *urls: str, credentials: Credentials | None = None, tracing: Any = None, **ready: Any
    ) -> None:
        super().__init__(*urls, **ready)
        self.records = Records()
        self.call = Caller(
            self.channel,
            ROUND_ROBIN_TABLE,
            QuorumBackoff(Backoff(Random(1))),
            CallOptions(5.0),
            telemetry=TelemetryInterceptor(self.records, tracing, credentials),
            credentials=credentials,
            clock=lambda: self.now,
        )

    def play(self, flow: Any, outcomes: Callable[[int, Send], Any]) -> Any:
        def after_a_second(count: int, step: Send) -> Any:
            self.now += 1.0
            return outcomes(count, step)

        return super().play(flow, after_a_second)
