"""Metrics backend for prometheus_client."""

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
"""Bucket bounds in seconds. A local read takes 0.5 ms, and the default call timeout is 5 s."""


class PrometheusMeters:
    """Collector for the metrics of all clients that share a registry."""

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
        """Create and track the metrics of a new client."""
        created = ClientMetrics(self)
        self._clients.add(ref(created, self._clients.discard))
        return created

    def counter(self, metric: Metric, *labels: str) -> Callable[[], None]:
        """Return a function that increments the counter."""
        counter = self._metrics[metric]
        increment: Callable[[], None] = (counter.labels(*labels) if labels else counter).inc
        return increment

    def timer(self, metric: Metric, *labels: str) -> Callable[[float], None]:
        """Return a function that records a duration in seconds in the histogram."""
        observe: Callable[[float], None] = self._metrics[metric].labels(*labels).observe
        return observe

    # Collector interface

    def describe(self) -> Iterator[Family]:
        """Yield all metrics without samples, so that the registry can reject duplicate names."""
        for metric in METRICS:
            if metric in self._metrics:
                yield from self._metrics[metric].describe()
            else:
                yield GaugeMetricFamily(metric.name, metric.description, labels=metric.labels)

    def collect(self) -> Iterator[Family]:
        """Yield all metrics, with gauges summed over the clients."""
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
    """Create a client's metrics in a registry. True selects the default registry.

    This function takes no lock, because the thread holding it might not exist in a forked child.

    Raises:
        ConfigError: The registry already has other metrics with the same names.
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
