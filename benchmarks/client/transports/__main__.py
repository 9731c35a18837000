"""Compare the built-in HTTP/2 transport with grpcio: startup, memory, unknown write outcomes.

    python -m benchmarks transports [--runs 5] [--repeats 3] [--write-docs]

The throughput benchmark measures the CPU time per request of both transports.

Memory is measured on a Client with round_robin connected to three etcd members, and on an
AsyncClient with one watch per key. The scan reads 60,000 values of one byte, and then 6,000 of
20 kB. The scripts' times vary a lot, so they get ten times as many runs.

The faults are those of the failover benchmark. All four clients run at the same time, and none
retries a put that may have been applied. A put has an unknown outcome if it was sent but its
response was lost or late. No transport can tell whether such a put was applied, so small
differences are random. Both retry a put that was never sent or that a stopping member rejected.
"""

import argparse

from benchmarks.client.transports import processes, scripts, writes
from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.server_stub.local import LocalCluster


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
    facts = report.machine_with_etcd()
    console = report.console()
    with LocalCluster(processes=True, binary=etcd_binary()) as cluster:
        seconds = scripts.measure(cluster.wait_for_leader().endpoint, 10 * options.runs)
        measured = processes.measure(cluster.endpoints, options.runs)
    sections = [scripts.table(seconds), processes.table(measured)]
    results: dict[str, object] = {"machine": facts, "scripts": seconds, **measured}
    if options.repeats:
        runs = writes.measure(options.repeats, console.print)
        unknown, violations = writes.unknown_outcomes(runs), writes.violations(runs)
        sections.append(writes.table(unknown, violations, options.repeats))
        results |= {"unknown outcomes": unknown, "violations": violations}
    report.show(console, sections)
    console.print(f"results: {report.save_json('transports', results)}")
    if options.write_docs:
        pages.write_comparison("startup", scripts.comparison(seconds), "{:.0f} ms".format)
        texts = pages.blocks("scripts", facts, sections[:1])
        texts |= pages.blocks("transports", facts, sections[1:2])
        console.print(f"page: {pages.write_blocks('client', texts)}")


if __name__ == "__main__":
    main()
