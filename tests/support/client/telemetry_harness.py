"""Drive a scripted call with telemetry enabled."""

from typing import Any

from etcd_pinwheel.client.auth.sources import Password
from etcd_pinwheel.client.interceptors.telemetry import TelemetryInterceptor
from etcd_pinwheel.client.telemetry.observer import Observer, code_of
from etcd_pinwheel.client.telemetry.record import CallRecord
from etcd_pinwheel.protos.errors import Code
from tests.support.client.scripted_call import ScriptedCallHarness


class Records(Observer):
    """An observer that records each call with its status code."""

    def __init__(self) -> None:
        self.calls: list[tuple[CallRecord, Code]] = []

    def call_ended(self, record: CallRecord, error: BaseException | None) -> None:
        self.calls.append((record, code_of(error)))


class TelemetryHarness(ScriptedCallHarness):
    """A client's core with an observer. Each request takes one second."""

    attempt_seconds = 1.0

    def __init__(
        self, *urls: str, credentials: Password | None = None, tracing: Any = None, **ready: Any
    ) -> None:
        self.records = Records()
        telemetry = TelemetryInterceptor(self.records, tracing, None)
        super().__init__(*urls, telemetry=telemetry, credentials=credentials, **ready)
        telemetry._session = credentials and self.channel.login.session
