"""Prometheus metrics, without a server."""

import gc
import weakref
from typing import Any

import pytest
from prometheus_client import CollectorRegistry, Counter

from etcd_pinwheel import Client, Config, ConfigError
from etcd_pinwheel.client.telemetry.metrics import METRICS
from etcd_pinwheel.client.telemetry.prometheus import metrics_in
from etcd_pinwheel.client.telemetry.record import AttemptRecord, CallRecord
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.rpcs import KV_PUT
from tests.support.markdown import rows_under
from tests.support.paths import ROOT
from tests.support.waiting import eventually

A, B = "http://a:2379", "http://b:2379"


@pytest.fixture
def registry() -> CollectorRegistry:
    return CollectorRegistry(auto_describe=True)


def put(*attempts: tuple[str, Code]) -> CallRecord:
    """A put of so many attempts, each of 0.2 s."""
    record = CallRecord(KV_PUT, 10.0)
    record.steps = [
        AttemptRecord(10.0 + at, 0.2, endpoint, code)
        for at, (endpoint, code) in enumerate(attempts)
    ]
    record.ended = 10.0 + len(attempts)
    return record


def test_the_documented_metrics_exist() -> None:
    told = rows_under(ROOT / "docs" / "client" / "monitoring.md", "Metric")
    assert [[name, kind, labels] for name, kind, labels, _ in told] == [
        [f"`{metric.name}`", metric.kind, ", ".join(f"`{label}`" for label in metric.labels)]
        for metric in METRICS
    ]
    assert all(meaning for *_, meaning in told)


def test_a_retry_on_another_endpoint_counts_as_a_retry_and_a_failover(
    registry: CollectorRegistry,
) -> None:
    metrics = metrics_in(registry)
    metrics.call_ended(put((A, Code.UNAVAILABLE), (B, Code.UNAVAILABLE), (B, Code.OK)), error=None)

    def value(name: str, **labels: str) -> float | None:
        return registry.get_sample_value(f"etcd_client_{name}", labels)

    assert value("call_duration_seconds_count", rpc="Put", code="OK") == 1
    assert value("call_duration_seconds_sum", rpc="Put", code="OK") == 3.0
    assert value("attempt_duration_seconds_count", endpoint=B, code="OK") == 1
    assert value("attempt_duration_seconds_count", endpoint=B, code="UNAVAILABLE") == 1
    assert value("retries_total", rpc="Put", code="UNAVAILABLE") == 2
    assert value("failovers_total", endpoint=A) == 1
    assert value("failovers_total", endpoint=B) is None


def test_clients_of_one_registry_are_summed(registry: CollectorRegistry) -> None:
    one, other = metrics_in(registry), metrics_in(registry)
    subject = object()
    for metrics in (one, other):
        metrics.call_ended(put((A, Code.OK)), None)
        metrics.stream_opened(subject, "Watch")
        metrics.lease_kept(subject)
    assert registry.get_sample_value("etcd_client_streams", {"rpc": "Watch"}) == 2
    assert registry.get_sample_value("etcd_client_leases") == 2
    one.stream_ended(subject)
    one.lease_ended(subject)
    one.lease_ended(subject)
    assert registry.get_sample_value("etcd_client_streams", {"rpc": "Watch"}) == 1
    assert registry.get_sample_value("etcd_client_leases") == 1
    del other, metrics
    assert registry.get_sample_value("etcd_client_streams", {"rpc": "Watch"}) is None
    labels = {"endpoint": A, "code": "OK"}
    assert registry.get_sample_value("etcd_client_attempt_duration_seconds_count", labels) == 2


def test_a_forked_child_does_not_report_its_parents_metrics(registry: CollectorRegistry) -> None:
    class Connections:
        is_forked = False

        def view(self) -> dict[str, Any]:
            return {}

    metrics, channel = metrics_in(registry), Connections()
    metrics.follow(channel)
    metrics.lease_kept(object())
    assert registry.get_sample_value("etcd_client_leases") == 1
    channel.is_forked = True
    assert registry.get_sample_value("etcd_client_leases") is None


def test_a_registry_is_not_kept_alive() -> None:
    registry = CollectorRegistry()
    with Client("127.0.0.1:1", metrics=registry):
        pass
    left = weakref.ref(registry)
    del registry

    def is_gone() -> bool:
        gc.collect()
        return left() is None

    eventually(is_gone, 20.0, message="when the client's threads have ended")


def test_names_that_are_taken_are_reported(registry: CollectorRegistry) -> None:
    Counter("etcd_client_retries", "The program's own", registry=registry)
    for _ in range(2):
        with pytest.raises(ConfigError, match=r"metrics: .*etcd_client_retries"):
            Client("127.0.0.1:1", metrics=registry)
    assert len(list(registry.collect())) == 1


@pytest.mark.parametrize("setting", ["metrics", "tracing"])
@pytest.mark.parametrize("value", ["yes", 1, None])
def test_a_wrong_value_is_refused(setting: str, value: Any) -> None:
    with pytest.raises(ConfigError, match=f"{setting}: must be True, False, or an object with a"):
        Config(**{setting: value})


def test_a_variable_enables_metrics(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ETCD_PINWHEEL_METRICS", "true")
    monkeypatch.setenv("ETCD_PINWHEEL_TRACING", "False")
    config = Config.from_environment()
    assert (config.metrics, config.tracing) == (True, False)
    monkeypatch.setenv("ETCD_PINWHEEL_TRACING", "1")
    with pytest.raises(ConfigError, match="ETCD_PINWHEEL_TRACING: must be true or false"):
        Config.from_environment()
