"""A member's metrics, under etcd's names.

The member's components keep plain counters, which this module reads on each scrape. That keeps the
cost of metrics off the request path.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from prometheus_client import ProcessCollector

from ...protos.errors import MEMBER_NOT_FOUND, NOT_A_LEARNER
from ...protos.etcdserverpb import CORRUPT
from ..apply.alarms import name_of
from ..config.feature_gates import GATES, enabled
from ..latencies import Latencies, LatenciesByKind
from ..member.member import Member
from ..system import network_bytes, open_file_count
from .call import ClientBytes, Method
from .call_metrics import call_metrics
from .exposition import CONTENT_TYPE, Family, page
from .metric_sources import COUNTERS, GAUGES, HISTOGRAMS, PEER_HISTOGRAMS, PEER_READINGS
from .probes import Results

_REASONS: Final = {
    MEMBER_NOT_FOUND.text: "membership: ID not found",
    NOT_A_LEARNER.text: "membership: can only promote a learner member",
}
"""The errors that etcd words differently in its metric label and in its responses."""


class Metrics:
    """The metrics of one member. They use no global registry."""

    content_type: Final = CONTENT_TYPE

    def __init__(
        self,
        member: Member,
        methods: Mapping[str, Method],
        traffic: ClientBytes,
        results: Results,
        syncs: Latencies,
        commits: Latencies,
    ) -> None:
        self._member = member
        self._methods = methods
        self._traffic = traffic
        self._results = results
        self._syncs = syncs
        self._commits = commits
        self._process = ProcessCollector(registry=None)

    def expose(self) -> bytes:
        """Return all metrics in the Prometheus text format."""
        return page(self._families())

    def _families(self) -> Iterator[Family]:
        member = self._member
        for gauge in GAUGES:
            yield Family(gauge.name, gauge.help, "gauge").add(gauge.read(member))
        for counter in COUNTERS:
            yield Family(counter.name, counter.help, "counter").add(counter.read(member))
        for name, text, read in HISTOGRAMS:
            yield Family(name, text, "histogram").add_durations(read(member))
        yield from self._disk_metrics()
        yield from self._request_metrics()
        yield from self._peer_metrics()
        yield from self._cluster_metrics()
        yield from self._health_metrics()
        yield from self._version_metrics()
        yield from self._process_metrics()
        yield from call_metrics(self._methods.values(), self._traffic)

    def _disk_metrics(self) -> Iterator[Family]:
        for name, text, latencies in (
            (
                "etcd_disk_wal_fsync_duration_seconds",
                "The latency distributions of fsync called by WAL.",
                self._syncs,
            ),
            (
                "etcd_disk_backend_commit_duration_seconds",
                "The latency distributions of commit called by backend.",
                self._commits,
            ),
        ):
            yield Family(name, text, "histogram").add_durations(latencies)

    def _request_metrics(self) -> Iterator[Family]:
        member = self._member
        applies = Family(
            "etcd_server_apply_duration_seconds",
            "The latency distributions of v2 apply called by backend.",
            "histogram",
        )
        for op, success, latencies in _by_kind(member.consensus.apply_times.durations):
            applies.add_durations(latencies, version="v3", op=op, success=success)
        yield applies
        requests = Family(
            "etcd_server_request_duration_seconds",
            "Response latency distribution in seconds for each type.",
            "histogram",
        )
        for kind, success, latencies in _by_kind(member.proposals.durations):
            requests.add_durations(latencies, type=kind, success=success)
        yield requests
        ranges = Family(
            "etcd_server_range_duration_seconds",
            "The latency distributions of txn.Range.",
            "histogram",
        )
        for _, success, latencies in _by_kind(member.reads.range_durations):
            ranges.add_durations(latencies, success=success)
        yield ranges

    def _peer_metrics(self) -> Iterator[Family]:
        """Yield the traffic and connection state of each peer."""
        member = self._member
        for reading in PEER_READINGS:
            family = Family(reading.name, reading.help, reading.kind)
            for peer_id, traffic in member.peers.traffic.items():
                family.add(reading.read(traffic), **{reading.label: f"{peer_id:x}"})
            yield family
        for histogram in PEER_HISTOGRAMS:
            family = Family(histogram.name, histogram.help, "histogram")
            for peer_id, traffic in member.peers.traffic.items():
                family.add_durations(histogram.read(traffic), **{histogram.label: f"{peer_id:x}"})
            yield family
        known = Family("etcd_network_known_peers", "The current number of known peers.", "gauge")
        active = Family(
            "etcd_network_active_peers", "The current number of active peer connections.", "gauge"
        )
        lost = Family(
            "etcd_network_disconnected_peers_total",
            "The total number of disconnected peers.",
            "counter",
        )
        for other in member.membership.cluster.members:
            ends = {"Local": f"{member.id:x}", "Remote": f"{other.id:x}"}
            known.add(1, **ends)  # etcd counts the member itself as a known peer
            if other.id != member.id:
                active.add(member.peers.connected_since(other.id) is not None, **ends)
                lost.add(member.peers.traffic[other.id].disconnections, **ends)
        yield from (known, active, lost)

    def _cluster_metrics(self) -> Iterator[Family]:
        member = self._member
        failures = Family(
            "etcd_server_learner_promote_failures",
            "The total number of failed learner promotions (likely learner not ready) "
            "while this member is leader.",
            "counter",
        )
        for reason, count in member.promotion.refused.items():
            failures.add(count, Reason=_REASONS.get(reason, reason))
        yield failures
        alarms = Family("etcd_debugging_server_alarms", "The alarms of every member.", "gauge")
        raised = {(each.alarm, each.memberID) for each in member.applier.alarms.raised()}
        if member.fence.is_active:  # as in Status, although the cluster has no such alarm
            raised.add((CORRUPT, member.id))
        for alarm, member_id in member.applier.alarms.seen | raised:
            is_raised = (alarm, member_id) in raised
            alarms.add(is_raised, server_id=f"{member_id:x}", alarm_type=name_of(alarm))
        yield alarms
        version = Family("etcd_cluster_version", "Which version is running.", "gauge")
        yield version.add(1, cluster_version=member.membership.version[:3])

    def _health_metrics(self) -> Iterator[Family]:
        for ok, result, text in (
            (True, "success", "successful"),
            (False, "failures", "failed"),
        ):
            help_text = f"The total number of {text} health checks."
            family = Family(f"etcd_server_health_{result}", help_text, "counter")
            yield family.add(self._results.health[ok])
        newest = Family(
            "etcd_server_healthcheck", "The result of each kind of healthcheck.", "gauge"
        )
        for (probe, name), ok in self._results.newest.items():
            newest.add(ok, type=probe, name=name)
        yield newest
        total = Family(
            "etcd_server_healthchecks_total",
            "The total number of each kind of healthcheck.",
            "counter",
        )
        for (probe, name, ok), count in self._results.counts.items():
            total.add(count, type=probe, name=name, status="success" if ok else "error")
        yield total

    def _version_metrics(self) -> Iterator[Family]:
        member = self._member
        version = Family("etcd_server_version", "Which version is running.", "gauge")
        yield version.add(1, server_version=member.version)
        own_id = Family("etcd_server_id", "Server or member ID in hexadecimal format.", "gauge")
        yield own_id.add(1, server_id=f"{member.id:x}")
        features = Family(
            "etcd_server_feature_enabled", "Whether or not a feature is enabled.", "gauge"
        )
        on = enabled(dict(member.settings.feature_gates))
        for name, gate in GATES.items():
            features.add(name in on, name=name, stage=gate.stage.upper())
        yield features

    def _process_metrics(self) -> Iterator[Family]:
        for metric in self._process.collect():
            counts = metric.type == "counter"
            family = Family(
                metric.name + "_total" * counts,
                metric.documentation,
                "counter" if counts else "gauge",
            )
            yield family.add(metric.samples[0].value)
        for way, octets in zip(("receive", "transmit"), network_bytes(), strict=False):
            name, text = f"process_network_{way}_bytes_total", "Number of bytes over the network."
            yield Family(name, text, "counter").add(octets)
        used = Family("os_fd_used", "The number of used file descriptors.", "gauge")
        yield used.add(open_file_count())


def _by_kind(durations: LatenciesByKind) -> Iterator[tuple[str, str, Latencies]]:
    """Yield the request type as etcd spells it, the ``success`` label and the latencies."""
    for (kind, succeeded), latencies in durations.found.items():
        name = "".join(word[:1].upper() + word[1:] for word in kind.split("_"))
        yield name, str(succeeded).lower(), latencies
