"""The client's own transport beside grpcio: start, memory, and writes with an unknown outcome.

python -m benchmarks.transports [--runs 5] [--repeats 3] [--write-docs]

What a call costs over either is a part of ``benchmarks.throughput``.
"""

from __future__ import annotations

import argparse

from benchmarks import pages, report
from benchmarks.real_etcd import etcd_binary
from benchmarks.transports import processes, writes
from etcd_pinwheel.benchmarks.reporting import hardware


def main() -> None:
    """Measure, print the tables, write the JSON and, if asked, the page."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--runs", type=int, default=5, help="new processes for each client")
    parser.add_argument("--repeats", type=int, default=3, help="of each fault")
    parser.add_argument("--write-docs", action="store_true", help="bring its page up to date")
    options = parser.parse_args()
    facts = hardware.machine()
    console = report.console()
    measured = processes.measure(etcd_binary(), options.runs)
    sections = processes.tables(measured)
    numbers = {"machine": facts, **measured}
    if options.repeats:
        results = writes.measure(options.repeats, console.print)
        sections.append(writes.table(results, options.repeats))
        numbers["unknown outcomes"] = {
            f"{fault.name}: {client.name}": writes.counts(results, fault, client)
            for fault in writes.FAULTS
            for client in writes.clients()
        }
    sections.append(report.goals_table(processes.goals(measured)))
    report.show(console, sections)
    console.print(f"numbers: {report.save_json('transports', numbers)}")
    if options.write_docs:
        console.print(f"page: {pages.write('transports', pages.section(facts, sections))}")


if __name__ == "__main__":
    main()
