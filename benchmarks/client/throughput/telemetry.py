"""Measure the CPU time that metrics and tracing add to a request.

One client per setting runs in this process. The clients alternate against one bundled server, and
each ratio compares two measurements from the same round.
"""

import argparse
import asyncio
import time
from collections.abc import Mapping, Sequence
from contextlib import AsyncExitStack, ExitStack
from importlib.metadata import version
from statistics import median
from typing import Any, Final

from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, SpanExporter, SpanExportResult
from opentelemetry.sdk.trace.sampling import ALWAYS_OFF, ALWAYS_ON, Sampler
from prometheus_client import CollectorRegistry

from benchmarks.client.throughput.turn import rotated
from benchmarks.client.throughput.worker import KEYS, VALUE
from benchmarks.support import pages, report
from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalMember

ROUNDS: Final = 30
CALLS: Final = 400
"""Requests per measurement."""
TOPIC: Final = "telemetry"

Turn = dict[str, float]
"""CPU time per request in microseconds, by variant."""


class DiscardingExporter(SpanExporter):
    """Exporter that drops spans, because exporting is not part of the client's cost."""

    def export(self, spans: Sequence[ReadableSpan]) -> SpanExportResult:
        return SpanExportResult.SUCCESS


def provider(sampler: Sampler) -> TracerProvider:
    tracer_provider = TracerProvider(sampler, shutdown_on_exit=False)
    tracer_provider.add_span_processor(BatchSpanProcessor(DiscardingExporter()))
    return tracer_provider


VARIANTS: Final[Mapping[str, Mapping[str, Any]]] = {
    "No telemetry": {},
    "No telemetry (control)": {},
    "Metrics": {"metrics": CollectorRegistry()},
    "Tracing, never sampled": {"tracing": provider(ALWAYS_OFF)},
    "Tracing, always sampled": {"tracing": provider(ALWAYS_ON)},
}
"""The settings to compare; the first is the baseline."""


def with_threads(endpoint: str, rounds: int, calls: int) -> list[Turn]:
    """Measure the blocking client."""
    with ExitStack() as stack:
        clients = {
            name: stack.enter_context(Client(endpoint, **settings))
            for name, settings in VARIANTS.items()
        }
        turns: list[Turn] = []
        for number in range(rounds + 1):
            turn: Turn = {}
            for name in rotated(list(clients), number):
                get = clients[name].get
                began = time.process_time()
                for at in range(calls):
                    get(KEYS[at % len(KEYS)])
                turn[name] = (time.process_time() - began) / calls * 1e6
            turns.append(turn)
        return turns[1:]  # the first round warms up


async def with_asyncio(endpoint: str, rounds: int, calls: int) -> list[Turn]:
    """Measure the asyncio client."""
    async with AsyncExitStack() as stack:
        clients = {
            name: await stack.enter_async_context(AsyncClient(endpoint, **settings))
            for name, settings in VARIANTS.items()
        }
        turns: list[Turn] = []
        for number in range(rounds + 1):
            turn: Turn = {}
            for name in rotated(list(clients), number):
                get = clients[name].get
                began = time.process_time()
                for at in range(calls):
                    await get(KEYS[at % len(KEYS)])
                turn[name] = (time.process_time() - began) / calls * 1e6
            turns.append(turn)
        return turns[1:]


def table(measured: Mapping[str, Sequence[Turn]]) -> Table:
    """Tabulate the median ratios, with one column per client."""
    baseline, *others = VARIANTS
    columns = measured.values()
    rows = [
        [baseline, *(f"{median(turn[baseline] for turn in turns):.0f} µs" for turns in columns)],
        *([name, *(f"{ratio(turns, name, baseline):.2f}" for turns in columns)] for name in others),
    ]
    rounds = report.counted(min(map(len, columns)), "round")
    note = f"Medians of {rounds}, as multiples of the first row. The control shows the noise."
    return Table("CPU time per get", ("Setting", *measured), rows, note)


def ratio(turns: Sequence[Turn], name: str, reference: str) -> float:
    """Return the median of the rounds' ratios."""
    return median(turn[name] / turn[reference] for turn in turns)


def main(argv: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks telemetry", description=__doc__)
    parser.add_argument("--rounds", type=int, default=ROUNDS, help="measurements per setting")
    parser.add_argument("--calls", type=int, default=CALLS, help="requests per measurement")
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/client.md"
    )
    options = parser.parse_args(argv)
    facts = hardware.machine() | {
        "server": "bundled",
        "opentelemetry-sdk": version("opentelemetry-sdk"),
    }
    with LocalMember("--unsafe-no-fsync") as member:
        with Client(member.endpoint) as etcd:
            for key in KEYS:
                etcd.put(key, VALUE)
        arguments = member.endpoint, options.rounds, options.calls
        measured = {
            "Client": with_threads(*arguments),
            "AsyncClient": asyncio.run(with_asyncio(*arguments)),
        }
    found = table(measured)
    console = report.console()
    report.show(console, [found])
    console.print(f"results: {report.save_json('telemetry', {'machine': facts, **measured})}")
    if options.write_docs:
        console.print(f"page: {pages.write_blocks('client', pages.blocks(TOPIC, facts, [found]))}")


if __name__ == "__main__":
    main()
