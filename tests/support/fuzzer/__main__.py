"""The fuzzer's command line."""

import argparse
import logging
import sys
import time

from benchmarks.support.real_etcd import BUILT

from .cluster import Failure
from .run import Options, Run
from .values import FEATURES


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.support.fuzzer",
        description="Send random requests to a mixed cluster and compare its members.",
    )
    add = parser.add_argument
    add("--etcd", choices=sorted(BUILT), default="3.7", help="the etcd release")
    add("--seed", type=int, default=1, help="even seeds use JWTs, and odd seeds simple tokens")
    add("--requests", type=int, default=10_000, help="rounded up to a whole round")
    add("--bundled", type=int, choices=(1, 2, 3), default=1, help="the number of bundled members")
    add("--without", nargs="+", choices=FEATURES, default=(), help="kinds of input to leave out")
    add("--compare-from", type=int, metavar="N", help="compare after every request from the Nth")
    arguments = parser.parse_args()
    arguments.without = tuple(arguments.without)
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s", datefmt="%X")
    run, started = Run(Options(**vars(arguments))), time.monotonic()
    try:
        run.execute()
    except Failure as failure:
        print(run.summary(), failure, sep="\n\n")
        return 1
    print(run.summary())
    print(f"\nThe members agree after {run.sent} requests ({time.monotonic() - started:.0f} s).")
    return 0


if __name__ == "__main__":
    sys.exit(main())
