"""The calls that an application's interceptors and metrics see."""

from collections import Counter

from prometheus_client import CollectorRegistry

from etcd_pinwheel import Interceptor


class CallCounter(Interceptor):
    def __init__(self):
        self.settings, self.calls = {"interceptors": [self]}, Counter()

    def before(self, call):
        self.calls[f"internal {call.rpc.name}" if call.is_internal else call.rpc.name] += 1


class MetricsReader:
    def __init__(self):
        self.settings = {"metrics": CollectorRegistry()}

    @property
    def calls(self):
        calls = Counter()
        for family in self.settings["metrics"].collect():
            for sample in family.samples:
                if sample.name == "etcd_client_call_duration_seconds_count":
                    calls[sample.labels["rpc"]] += int(sample.value)
        return calls


OBSERVERS = {"interceptors": CallCounter, "metrics": MetricsReader}
"""Each gets its own run, because a client with interceptors works differently."""
