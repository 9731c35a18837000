"""Compare the built-in HTTP/2 transport with grpcio: startup, memory, unknown write outcomes.

    python -m benchmarks transports [--runs 5] [--repeats 3] [--write-docs]

``benchmarks.client.throughput`` measures the CPU time per request of both transports.
"""

from __future__ import annotations

import argparse

from benchmarks.client.transports import processes, writes
from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary


def main() -> None:
    """Measure, print the tables, save the results and optionally update the page."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks transports", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--runs", type=int, default=5, help="new processes per client")
    parser.add_argument("--repeats", type=int, default=3, help="runs per fault; 0 skips the faults")
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/client.md"
    )
    options = parser.parse_args()
    if options.write_docs and not options.repeats:
        parser.error("--write-docs requires --repeats of at least 1")
    facts = report.machine_with_etcd()
    console = report.console()
    measured = processes.measure(etcd_binary(), options.runs)
    sections = [processes.table(measured)]
    results: dict[str, object] = {"machine": facts, **measured}
    if options.repeats:
        runs = writes.measure(options.repeats, console.print)
        unknown, violations = writes.unknown_outcomes(runs), writes.violations(runs)
        sections.append(writes.table(unknown, violations, options.repeats))
        results |= {"unknown outcomes": unknown, "violations": violations}
    report.show(console, sections)
    console.print(f"results: {report.save_json('transports', results)}")
    if options.write_docs:
        texts = pages.blocks("transports", facts, sections)
        console.print(f"page: {pages.write_blocks('client', texts)}")


if __name__ == "__main__":
    main()
