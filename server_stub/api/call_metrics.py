"""Metrics of client RPCs, with the names that grpc-prometheus and etcd use."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from ...protos.errors import Code
from ...protos.rpc import Rpc
from .call import ClientBytes, Method
from .exposition import Family

_CODES: Final = sorted(Code, key=lambda code: code.go_name)
_COUNTED: Final = (
    ("started", "grpc_server_started_total", "Total number of RPCs started on the server."),
    (
        "received",
        "grpc_server_msg_received_total",
        "Total number of RPC stream messages received on the server.",
    ),
    (
        "sent",
        "grpc_server_msg_sent_total",
        "Total number of gRPC stream messages sent by the server.",
    ),
)


def call_metrics(methods: Iterable[Method], traffic: ClientBytes) -> Iterator[Family]:
    """Yield the metrics of all RPCs."""
    served = sorted(methods, key=lambda method: method.rpc.path)
    for attribute, name, text in _COUNTED:
        family = Family(name, text, "counter")
        for method in served:
            family.add(getattr(method.counts, attribute), **_labels(method.rpc))
        yield family
    yield _ended(served)
    yield _by_version(served)
    if any(method.counts.durations for method in served):
        yield _durations(served)
    for way, text in (("received", "received from"), ("sent", "sent to")):
        name = f"etcd_network_client_grpc_{way}_bytes_total"
        family = Family(name, f"The total number of bytes {text} grpc clients.", "counter")
        yield family.add(getattr(traffic, way))


def _ended(methods: Iterable[Method]) -> Family:
    """Export every status code, including zero counts, because a rate needs a starting value."""
    family = Family(
        "grpc_server_handled_total",
        "Total number of RPCs completed on the server, regardless of success or failure.",
        "counter",
    )
    for method in methods:
        labels = _labels(method.rpc)
        for code in _CODES:
            family.add(method.counts.ended.get(code, 0), grpc_code=code.go_name, **labels)
    return family


def _durations(methods: Iterable[Method]) -> Family:
    family = Family(
        "grpc_server_handling_seconds",
        "Histogram of response latency (seconds) of gRPC that had been application-level handled"
        " by the server.",
        "histogram",
    )
    for method in methods:
        if method.counts.durations is not None:
            family.add_durations(method.counts.durations, **_labels(method.rpc))
    return family


def _by_version(methods: Iterable[Method]) -> Family:
    counts: Counter[tuple[str, str]] = Counter()
    for method in methods:
        kind = "unary" if _type_of(method.rpc) == "unary" else "stream"
        versions: Mapping[str, int] = method.counts.by_version
        counts.update({(kind, version): count for version, count in versions.items()})
    family = Family(
        "etcd_server_client_requests_total",
        "The total number of client requests per client version.",
        "counter",
    )
    for (kind, version), count in counts.items():
        family.add(count, type=kind, client_api_version=version)
    return family


def _labels(rpc: Rpc[Any, Any]) -> dict[str, str]:
    service, _, name = rpc.path.removeprefix("/").rpartition("/")
    return {"grpc_type": _type_of(rpc), "grpc_service": service, "grpc_method": name}


def _type_of(rpc: Rpc[Any, Any]) -> str:
    if rpc.client_streaming:
        return "bidi_stream"
    return "server_stream" if rpc.server_streaming else "unary"
