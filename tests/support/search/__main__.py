"""Search for client bugs with random plans. Exits with 1 if a violation is not a known finding."""

import argparse
import sys
import textwrap
import time
import traceback
from collections import Counter
from contextlib import nullcontext
from dataclasses import MISSING, fields

from .findings import attribute
from .plan import draw
from .properties import check
from .runner import COMMAND, run
from .shrink import shrink
from .tradeoffs import TRADEOFFS, without

NEW = "NEW"
_WIDTH = 80


def main(arguments=None):
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    add = parser.add_argument
    add("--first", type=int, default=0, metavar="N", help="the first seed (default: 0)")
    add("--seeds", type=int, default=100, metavar="N", help="the number of seeds (default: 100)")
    add("--seed", type=int, metavar="N", help="replay one seed, and shrink its plan")
    add("--only", metavar="NAME", help="with --seed: the rule or finding to shrink for")
    add("--timeline", action="store_true", help="with --seed: print the events and failed calls")
    add("--digests", action="store_true", help="print each seed's hashes, and check nothing")
    add("--without", choices=TRADEOFFS, metavar="FEATURE", help="disable one of: %(choices)s")
    options = parser.parse_args(arguments)
    if options.seeds < 1:
        parser.error(f"--seeds must be at least 1; got {options.seeds}")
    if options.seed is None and (options.only or options.timeline):
        parser.error("--only and --timeline require --seed")
    with without(options.without) if options.without else nullcontext():
        return _run(options)


def _run(options):
    seeds = range(options.first, options.first + options.seeds)
    if options.digests:
        return _print_digests(seeds if options.seed is None else [options.seed])
    if options.seed is not None:
        return _replay(draw(options.seed), options.only, options.timeline)
    return _sweep(seeds)


def _print_digests(seeds):
    for seed in seeds:
        record = run(draw(seed))
        print(seed, record.timeline.digest[:32], record.digest()[:32], flush=True)
    return 0


def _sweep(seeds):
    counts, start = Counter(), time.process_time()
    for seed in seeds:
        found = _distinct(run(draw(seed)))
        names = sorted({name for name, _ in found})
        counts.update(names)
        _print(f"seed {seed}: {', '.join(names) or 'ok'}")
        _print_violations({key: each for key, each in found.items() if key[0] == NEW})
    print(f"\n{len(seeds)} seeds, {(time.process_time() - start) / len(seeds):.1f} CPU s each")
    for name, count in counts.most_common():
        print(f"{count:6} {name}")
    if counts:
        print(f"Replay and shrink one with: {COMMAND} --seed N")
    return int(NEW in counts)


def _replay(plan, only, has_timeline):
    _print_plan(plan)
    found = _distinct(record := run(plan))
    _print_violations(found)
    wanted = [key for key in found if only is None or only in key]
    if wanted:
        _, rule = key = min(wanted, key=lambda key: key[0] != NEW)
        print(f"\nShrinking for {rule}:", flush=True)
        properties = [rule.partition(".")[0]]
        plan = shrink(plan, lambda candidate: key in _distinct(run(candidate), properties))
        _print_plan(plan)
        _print_violations(_distinct(record := run(plan)))
    else:
        print(f"No violation matches {only}." if only else "No violation.")
    if has_timeline:
        _print_timeline(record)
    if record.crash:
        traceback.print_exception(record.crash)
    return int(any(name == NEW for name, _ in found))


def _distinct(record, *properties):
    """Return the first violation for each pair of a finding and a rule."""
    found = {}
    for violation in check(record, *properties):
        found.setdefault((attribute(record, violation) or NEW, violation.rule), violation)
    return found


def _print_violations(found):
    for (name, _), violation in found.items():
        _print(f"  [{name}] {violation}")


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
