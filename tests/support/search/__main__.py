"""Search for client bugs with random plans.

Exits with 1 on a bug, or if too many seeds violate liveness or recovery.
"""

import argparse
import sys
import textwrap
import traceback
from concurrent.futures import ProcessPoolExecutor
from dataclasses import MISSING, fields
from functools import partial
from itertools import count, islice
from multiprocessing import get_context

from .plan import FIRST_FEATURE_SEED, blocking_seeds, draw
from .properties import check, violations_of
from .report import TWIN_SHARE, Report, distinct, examine, is_bug
from .rules import RULES
from .runner import COMMAND, digests, run
from .shrink import shrink

_WIDTH = 80


def main(arguments=None):
    options = _parse(arguments)
    if options.seed is not None and not options.digests:
        return _replay(draw(options.seed), options.only, options.timeline)
    seeds = islice((blocking_seeds if options.blocking else count)(options.first), options.seeds)
    plans = map(draw, seeds if options.seed is None else [options.seed])
    if options.digests:
        for line in _map(digests, plans, options.jobs):
            print(line, flush=True)
        return 0
    return _sweep(_map(partial(examine, twin_share=options.twins), plans, options.jobs))


def _parse(arguments):
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    add = parser.add_argument
    number = partial(add, type=int, metavar="N")
    number("--first", default=FIRST_FEATURE_SEED, help="the first seed (default: %(default)s)")
    number("--seeds", default=100, help="the number of seeds (default: %(default)s)")
    number("--jobs", default=1, help="the number of processes (default: %(default)s)")
    add("--blocking", action="store_true", help="use only seeds that draw the blocking client")
    twins = "the share of seeds that measure regret (default: %(default)s)"
    add("--twins", type=float, default=TWIN_SHARE, metavar="SHARE", help=twins)
    number("--seed", help="replay one seed, and shrink its plan")
    add("--only", choices=RULES, metavar="RULE", help="with --seed: the rule to shrink for")
    add("--timeline", action="store_true", help="with --seed: print the events and failed calls")
    add("--digests", action="store_true", help="print each seed's hashes, and check nothing")
    options = parser.parse_args(arguments)
    for name in ("seeds", "jobs"):
        if (value := getattr(options, name)) < 1:
            parser.error(f"--{name} must be at least 1; got {value}")
    if not 0 <= options.twins <= 1:
        parser.error(f"--twins must be between 0 and 1; got {options.twins}")
    if options.seed is None and (options.only or options.timeline):
        parser.error("--only and --timeline require --seed")
    return options


def _map(function, plans, jobs):
    """Yield each plan's result, in order."""
    if jobs == 1:
        yield from map(function, plans)
    else:
        with ProcessPoolExecutor(jobs, get_context("spawn")) as pool:
            yield from pool.map(function, plans)


def _sweep(pending):
    results = []
    for result in pending:
        results.append(result)
        verdict = "BUG" if result.is_bug else "degraded" if result.violations else "ok"
        _print(f"seed {result.seed}: {verdict}")
        _print_violations(result.violations)
    report = Report(results)
    for line in ("", *report.lines()):
        _print(line)
    if any(result.violations for result in results):
        print(f"Replay and shrink a seed with: {COMMAND} --seed N")
    return int(not report.has_passed)


def _replay(plan, only, has_timeline):
    record, found = _show(plan, only)
    has_bug = any(is_bug(plan, each) for each in found.values())
    if (rule := only or next(iter(found), None)) in found:
        print(f"\nShrinking for {rule}:", flush=True)
        record, _ = _show(shrink(plan, lambda candidate: violations_of(run(candidate), rule)), only)
    else:
        print(f"No violation of {only}." if only else "No violation.")
    if has_timeline:
        _print_timeline(record)
    if record.crash:
        traceback.print_exception(record.crash)
    return int(has_bug)


def _show(plan, only):
    _print_plan(plan)
    record = run(plan)
    found = distinct(plan, violations_of(record, only) if only else check(record))
    _print_violations(found)
    return record, found


def _print_violations(found):
    for violation in found.values():
        _print(f"  {violation}")


def _print_timeline(record):
    lines = [(event.seconds, str(event)) for event in record.timeline]
    lines += [(c.start, f"{c.start:8.3f} {c.app.name} {c}") for c in record.calls if c.error]
    for _, line in sorted(lines, key=lambda each: each[0]):
        _print(line)


def _print_plan(plan):
    """Print a plan as a Python expression, without its default values."""
    _print(f"Plan({_arguments(plan)},")
    for name in ("apps", "faults"):
        print(f"  {name}=(")
        for item in getattr(plan, name):
            _print(f"    {type(item).__name__}({_arguments(item)}),")
        print("  ),")
    print(")")


def _arguments(item):
    return ", ".join(
        repr(value) if field.default is MISSING else f"{field.name}={value!r}"
        for field in fields(item)
        if (value := getattr(item, field.name)) != field.default
        and field.name not in ("apps", "faults")
    )


def _print(text):
    print(textwrap.fill(text, _WIDTH, subsequent_indent=" " * 9), flush=True)


if __name__ == "__main__":
    sys.exit(main())
