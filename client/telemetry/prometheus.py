"""Hands the metrics on to prometheus_client."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any, Final
from weakref import WeakKeyDictionary, ref

import prometheus_client
from prometheus_client import REGISTRY, CollectorRegistry
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.metrics_core import Metric as Family

from ..errors import ConfigError
from .metrics import METRICS, ClientMetrics, Metric

BUCKETS: Final = (0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10)
"""Upper limits in seconds: a local read takes half a millisecond, a call by default at most 5 s."""


class PrometheusMeters:
    """The metrics of all clients with the same registry: one collector there."""

    def __init__(self) -> None:
        self._metrics: dict[Metric, Any] = {}
        for metric in METRICS:
            if metric.kind == "histogram":
                self._metrics[metric] = prometheus_client.Histogram(
                    metric.name, metric.description, metric.labels, registry=None, buckets=BUCKETS
                )
            elif metric.kind == "counter":
                self._metrics[metric] = prometheus_client.Counter(
                    metric.name, metric.description, metric.labels, registry=None
                )
        self._clients: set[ref[ClientMetrics]] = set()

    def client(self) -> ClientMetrics:
        """Make the metrics of one more client."""
        created = ClientMetrics(self)
        self._clients.add(ref(created, self._clients.discard))
        return created

    def counter(self, metric: Metric, *labels: str) -> Callable[[], None]:
        """Return what counts one more."""
        increment: Callable[[], None] = self._metrics[metric].labels(*labels).inc
        return increment

    def timer(self, metric: Metric, *labels: str) -> Callable[[float], None]:
        """Return what adds a duration in seconds to a histogram."""
        observe: Callable[[float], None] = self._metrics[metric].labels(*labels).observe
        return observe

    # For the registry

    def describe(self) -> Iterator[Family]:
        """Yield all metrics without values, so that the registry can refuse a name used twice."""
        for metric in METRICS:
            if metric in self._metrics:
                yield from self._metrics[metric].describe()
            else:
                yield GaugeMetricFamily(metric.name, metric.description, labels=metric.labels)

    def collect(self) -> Iterator[Family]:
        """Yield all metrics; the gauges of several clients are added up."""
        gauges: Counter[tuple[Metric, tuple[str, ...]]] = Counter()
        for reference in tuple(self._clients):
            if (client := reference()) is not None:
                for metric, labels, value in client.readings():
                    gauges[metric, labels] += value
        for metric in METRICS:
            if metric in self._metrics:
                yield from self._metrics[metric].collect()
                continue
            family = GaugeMetricFamily(metric.name, metric.description, labels=metric.labels)
            for (owner, labels), value in gauges.items():
                if owner is metric:
                    family.add_metric(labels, value)
            yield family


_meters: Final[WeakKeyDictionary[CollectorRegistry, PrometheusMeters]] = WeakKeyDictionary()


def metrics_in(registry: bool | CollectorRegistry) -> ClientMetrics:
    """Make the metrics of one client, in this registry; True: in the default one.

    Takes no lock: its holder might not exist in a forked child. Raises ConfigError if the registry
    has other metrics with the same names.
    """
    target = REGISTRY if isinstance(registry, bool) else registry
    meters = _meters.get(target)
    if meters is None:
        created = PrometheusMeters()
        meters = _meters.setdefault(target, created)
        if meters is created:
            try:
                target.register(created)
            except ValueError as error:
                del _meters[target]
                raise ConfigError("metrics", str(error)) from error
    return meters.client()
