"""Print the costs of the workloads, or write them to the manual."""

import argparse

from . import table
from .measure import GATE_SIZES, METRICS, measure
from .workloads import WORKLOADS

parser = argparse.ArgumentParser(prog="python -m tests.support.growth", description=__doc__)
parser.add_argument("names", nargs="*", help="run only workloads with one of these in their name")
parser.add_argument("--sizes", nargs="+", type=int, default=GATE_SIZES, metavar="N")
parser.add_argument("--write", action="store_true", help="update the table in the manual")
arguments = parser.parse_args()

if arguments.write:
    table.write()
    parser.exit()

print(f"{'workload':24}{'n':>5}", *(f"{title:>10}" for title in (*METRICS, "per second")))
for name, workload in WORKLOADS.items():
    if any(part in name for part in arguments.names or [""]):
        for n in arguments.sizes:
            cells = (f"{value:10.1f}" for value in vars(measure(workload, n)).values())
            print(f"{name:24}{n:5}", *cells, flush=True)
