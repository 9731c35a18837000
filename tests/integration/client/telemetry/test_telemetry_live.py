"""Metrics and traces of both clients, with real members that are killed."""

import asyncio
import json
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from prometheus_client import CollectorRegistry

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.base.extras import install
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.client.lost_claims import ends_with_loss
from tests.support.plugins.servers import QUICK
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

WAIT_SECONDS = 20.0
Connect = Callable[..., Any]


@pytest.fixture
def registry() -> CollectorRegistry:
    return CollectorRegistry()


def value(registry: CollectorRegistry, name: str, **labels: str) -> float:
    return registry.get_sample_value(f"etcd_client_{name}", labels) or 0.0


def test_a_call_that_fails_over_is_counted_and_traced(
    connect: Connect, registry: CollectorRegistry
) -> None:
    """A read waits for a member that hangs; when that is killed, another one answers it."""
    exporter, provider = InMemorySpanExporter(), TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    with LocalMember(QUICK) as doomed, LocalMember(QUICK, "--log-level=debug") as other:
        urls = [doomed.client_url, other.client_url]
        options = {"balancer": "round_robin", "metrics": registry, "tracing": provider}
        etcd = connect(urls, **options, timeout=WAIT_SECONDS)
        while any(value(registry, "endpoints", endpoint=url, state="ready") < 1 for url in urls):
            etcd.get("k")
        # Make it the doomed member's turn: then both reads have begun when one of them is done.
        calls = etcd.endpoints[other.client_url].calls
        while etcd.endpoints[other.client_url].calls == calls:
            etcd.get("k")
        exporter.clear()
        doomed.pause()
        with ThreadPoolExecutor(2) as threads:
            reads = [threads.submit(etcd.get, "k") for _ in urls]
            eventually(lambda: any(read.done() for read in reads), WAIT_SECONDS)
            doomed.kill()
            for read in reads:
                read.result(WAIT_SECONDS)
        assert value(registry, "failovers_total", endpoint=doomed.client_url) == 1
        spans = exporter.get_finished_spans()
        (survivor,) = [span for span in spans if span.attributes.get("etcd_pinwheel.attempts")]
        attempts = [span for span in spans if span.name == "attempt"]
        assert {span.parent.span_id for span in attempts} == {survivor.context.span_id}
        *failed, answered = (
            (span.attributes["server.port"], span.attributes["rpc.status_code"])
            for span in attempts
        )
        assert set(failed) == {(doomed.client_port, "UNAVAILABLE")}  # maybe again before it is gone
        assert answered == (other.client_port, "OK")
        retries = value(registry, "retries_total", rpc="Range", code="UNAVAILABLE")
        assert retries == len(failed)
        trace_id = f"{survivor.context.trace_id:032x}"
        eventually(lambda: trace_id in other.output, WAIT_SECONDS)
        lines = [json.loads(line) for line in other.output.splitlines() if trace_id in line]
        assert [line["response type"] for line in lines] == ["/etcdserverpb.KV/Range"]


def test_background_work_is_not_traced_under_the_first_request(server: LocalMember) -> None:
    """Its trace would never end: a client that is first used in a request outlives that."""
    exporter, provider = InMemorySpanExporter(), TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))

    def discoveries() -> list[ReadableSpan]:
        return [span for span in exporter.get_finished_spans() if "MemberList" in span.name]

    async def use() -> None:
        etcd = AsyncClient(server.endpoint, tracing=provider, sync_interval=0.01)
        try:
            with provider.get_tracer("the program").start_as_current_span("request"):
                await etcd.get("k")
            async with asyncio.timeout(WAIT_SECONDS):
                while not discoveries():
                    await etcd.get("k")
        finally:
            await etcd.close()

    asyncio.run(use())
    assert all(span.parent is None for span in discoveries())


def test_a_lost_lock_is_counted(
    server: LocalMember, connect: Connect, registry: CollectorRegistry
) -> None:
    etcd = connect([server.endpoint], metrics=registry)
    with ends_with_loss(), etcd.lock("door", ttl=30) as lock, etcd.lock("gate", ttl=30):
        assert value(registry, "leases") == 2
        eventually(lambda: value(registry, "streams", rpc="LeaseKeepAlive") == 1, WAIT_SECONDS)
        etcd.delete(lock.key)
        assert lock.lost.wait(WAIT_SECONDS)
    eventually(lambda: value(registry, "locks_lost_total", reason="deleted") == 1, WAIT_SECONDS)
    assert value(registry, "leases_lost_total", reason="deleted") == 0
    assert value(registry, "leases") == 0
    etcd.close()
    gauges = [family for family in registry.collect() if family.type == "gauge"]
    assert not any(sample.value for family in gauges for sample in family.samples)
    assert value(registry, "call_duration_seconds_count", rpc="LeaseGrant", code="OK") == 2


def test_a_lease_that_another_client_revokes_is_lost(
    server: LocalMember, connect: Connect, registry: CollectorRegistry
) -> None:
    etcd, other = connect([server.endpoint], metrics=registry), connect([server.endpoint])
    with etcd.lease(ttl=6) as lease:  # the first renewal, after 2 s, detects the loss
        other.leases.revoke(lease.id)
        assert lease.lost.wait(WAIT_SECONDS)
    eventually(lambda: value(registry, "leases_lost_total", reason="expired") == 1, WAIT_SECONDS)


WITHOUT = """
import sys
from etcd_pinwheel import Client, ConfigError

with Client(sys.argv[1]) as etcd:
    etcd.put("a", "b")
    with etcd.lock("door", ttl=5), etcd.watch("a") as watch:
        etcd.put("a", "c")
        print(watch.next_event().value)
print([name for name in ("prometheus_client", "opentelemetry") if name in sys.modules])
sys.modules |= {"prometheus_client": None, "opentelemetry": None}  # as if not installed
for setting in ("metrics", "tracing"):
    try:
        Client(sys.argv[1], **{setting: True})
    except ConfigError as error:
        print(error)
"""


def test_the_libraries_are_neither_needed_nor_imported(server: LocalMember) -> None:
    command = [sys.executable, "-W", "error", "-c", WITHOUT, server.endpoint]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.stdout.splitlines() == [
        "b'c'",
        "[]",
        f"metrics: prometheus_client is not installed; run: {install('metrics')}",
        f"tracing: opentelemetry-api is not installed; run: {install('tracing')}",
    ], done.stderr


INSTRUMENTED = """
import signal, sys
from opentelemetry import trace
from opentelemetry.instrumentation import grpc
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from etcd_pinwheel import Client

exporter, provider = InMemorySpanExporter(), TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(exporter))
trace.set_tracer_provider(provider)
grpc.GrpcInstrumentorClient().instrument()
signal.signal(signal.SIGTERM, lambda *_: None)  # now other threads make the main thread's calls
for transport in ("auto", "grpcio"):
    with Client(sys.argv[1], transport=transport, tracing=True) as etcd:
        etcd.get("warm up")
        exporter.clear()
        with trace.get_tracer("the program").start_as_current_span("order"):
            etcd.put("a", "b")
    names = {span.context.span_id: span.name for span in exporter.get_finished_spans()}
    for span in exporter.get_finished_spans():
        print(transport, span.name, "<", names[span.parent.span_id] if span.parent else "-")
"""


def test_grpcio_instrumentation_adds_spans_only_to_the_grpcio_transport(
    server: LocalMember,
) -> None:
    command = [sys.executable, "-c", INSTRUMENTED, server.endpoint]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.stdout.splitlines() == [
        "auto etcdserverpb.KV/Put < order",
        "auto order < -",
        "grpcio /etcdserverpb.KV/Put < etcdserverpb.KV/Put",
        "grpcio etcdserverpb.KV/Put < order",
        "grpcio order < -",
    ], done.stderr
