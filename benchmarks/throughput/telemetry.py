"""What metrics and traces add to a call: ``python -m benchmarks.throughput.telemetry``.

Clients in this process take turns at one server, and a ratio compares two turns of the same round.
``--write-docs`` brings the table on docs/benchmarks/throughput.md up to date.
"""

from __future__ import annotations

import argparse
import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import AsyncExitStack, ExitStack
from statistics import median
from typing import Any, Final

from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, SpanExporter, SpanExportResult
from opentelemetry.sdk.trace.sampling import ALWAYS_OFF, ALWAYS_ON, Sampler
from prometheus_client import CollectorRegistry

from benchmarks import pages, report
from benchmarks.throughput.turn import rotated
from benchmarks.throughput.worker import KEYS, VALUE
from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalMember

ROUNDS: Final = 30
CALLS: Final = 400
"""Of one turn."""
TOPIC: Final = "telemetry"

Turn = dict[str, float]
"""The processor time of a call in microseconds, by variant."""


class Discarding(SpanExporter):
    """Takes the spans and drops them: sending them is not the client's cost."""

    def export(self, spans: Sequence[ReadableSpan]) -> SpanExportResult:
        return SpanExportResult.SUCCESS


def provider(sampler: Sampler) -> TracerProvider:
    made = TracerProvider(sampler, shutdown_on_exit=False)
    made.add_span_processor(BatchSpanProcessor(Discarding()))
    return made


VARIANTS: Final[Mapping[str, Mapping[str, Any]]] = {
    "neither": {},
    "neither, again": {},
    "metrics": {"metrics": CollectorRegistry()},
    "traces, no call sampled": {"tracing": provider(ALWAYS_OFF)},
    "traces, every call sampled": {"tracing": provider(ALWAYS_ON)},
}
"""The settings to compare; the first ones are the reference."""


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
    """Lay out the medians of the ratios, one column for each runtime."""
    reference, *others = VARIANTS

    def row(name: str, show: Callable[[Sequence[Turn]], str]) -> list[str]:
        return [name, *(show(turns) for turns in measured.values())]

    return Table(
        "What metrics and traces cost: processor time of a get",
        ("", *measured),
        [
            row(f"{reference}, us", lambda turns: f"{median(t[reference] for t in turns):.0f}"),
            *(
                row(name, lambda turns, name=name: f"{ratio(turns, name, reference):.2f}")  # type: ignore[misc]
                for name in others
            ),
        ],
        "From the second row on: a multiple of the first one.",
    )


def ratio(turns: Sequence[Turn], name: str, reference: str) -> float:
    """Return the median of the rounds' ratios."""
    return median(turn[name] / turn[reference] for turn in turns)


def main(argv: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.throughput.telemetry")
    parser.add_argument("--rounds", type=int, default=ROUNDS)
    parser.add_argument("--calls", type=int, default=CALLS, help="of each turn")
    parser.add_argument("--write-docs", action="store_true")
    options = parser.parse_args(argv)
    facts = hardware.machine()
    with LocalMember("--unsafe-no-fsync") as member:
        with Client(member.endpoint) as etcd:
            for key in KEYS:
                etcd.put(key, VALUE)
        how = member.endpoint, options.rounds, options.calls
        measured = {"threads": with_threads(*how), "asyncio": asyncio.run(with_asyncio(*how))}
    found = table(measured)
    report.show(report.console(), [found])
    if options.write_docs:
        pages.write("throughput", pages.section(facts, [found]), topic=TOPIC)


if __name__ == "__main__":
    main()
