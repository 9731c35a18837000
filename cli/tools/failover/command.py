"""The ``failover`` command: its flags, its progress line and its report."""

import asyncio
import signal
import sys
from dataclasses import asdict
from pathlib import Path
from shutil import get_terminal_size
from textwrap import fill
from typing import Any, Final
from uuid import uuid4

import click

from ....base.extras import install
from ....benchmarks.loadgen.stats import Figures, figures
from ....client.errors import CallError, PermissionDenied
from ...exits import BadArguments, Failure, error_message, exit_code_for
from ...flags import DURATION, Verb
from ...output import stderr
from ...output.quoting import one_line
from ...session import Session, with_session
from ...signals import Terminated, handling
from ..screen import COLUMNS, truncate, wants_json
from .load import READ, Load, Plan, Results
lazy from .files import ResultFiles

PREFIX: Final = "__pinwheel/failover/"
MAX_SECONDS: Final = 3600.0
MAX_RATE: Final = 500.0
PROGRESS_SECONDS: Final = 0.5
MAX_INCIDENTS: Final = 40
MAX_LATE_SECONDS: Final = 0.1


@click.command(cls=Verb, short_help="Measure client failover while you inject a fault.")
@click.option(
    "--balancer",
    "balancers",
    multiple=True,
    metavar="NAME",
    default=("health_aware", "round_robin"),
    show_default=True,
    help="Policy to measure, as a name or module:attribute. Repeatable.",
)
@click.option(
    "--for",
    "seconds",
    type=DURATION,
    default="30s",
    show_default=True,
    help="Duration of the run, up to 1h.",
)
@click.option(
    "--rate",
    default=20.0,
    metavar="RATE",
    help=f"Reads per second for each balancer, up to {MAX_RATE:g}.  [default: 20]",
)
@click.option(
    "--writes", is_flag=True, help=f"Also write temporary keys under {PREFIX} at that rate."
)
@click.option(
    "--output",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Also write the benchmark's chart and JSON results to this directory.",
)
@with_session
def failover(
    session: Session,
    balancers: tuple[str, ...],
    seconds: float,
    rate: float,
    writes: bool,
    output: Path | None,
) -> None:
    """Measure client failover while you inject a fault.

    Start the command against your cluster, then restart, pause or partition a member. Each balancer
    gets a separate client with your settings, which reads a nonexistent key at a fixed rate.
    Nothing is written without --writes.

    A request counts as slow if it takes more than 250 ms. Press Ctrl-C to stop early and print the
    results so far.
    """
    if not 0 < seconds <= MAX_SECONDS:
        raise BadArguments(f"--for must be more than 0s and at most 1h; got {seconds:g}s")
    if not 0 < rate <= MAX_RATE:
        raise BadArguments(f"--rate must be more than 0 and at most {MAX_RATE:g}; got {rate:g}")
    as_json = wants_json(session.out)
    key = f"{PREFIX}{uuid4().hex[:8]}/"
    plan = Plan(tuple(dict.fromkeys(balancers)), seconds, rate, key, writes)
    configs = {name: session.config_with_balancer(name) for name in plan.balancers}
    files = None if output is None else _result_files(output, plan)
    try:
        results = asyncio.run(_measure(Load(configs, plan), plan))
    except PermissionDenied as error:
        access = "readwrite" if writes else "read"
        # Each run has other keys, so those of the denied request would mislead
        message = f"{error.text}; the user needs {access} permission on the prefix {PREFIX!r}"
        raise Failure(message) from None
    except CallError as error:  # only during setup; later errors are counted
        message = f"cannot start the run: {error_message(error)}; run 'pinwheel doctor' for details"
        raise Failure(message, exit_code_for(error)) from None
    if as_json:
        session.out.json(_to_json(results))
    else:
        _print_report(session, results)
    if files is not None:
        for title, path in files.save(results).items():
            stderr.notice(f"{title + ':':<13}{path}")


def _result_files(directory: Path, plan: Plan) -> ResultFiles:
    try:
        return ResultFiles(directory, plan)
    except ModuleNotFoundError as missing:
        package = (missing.name or "").partition(".")[0]
        raise Failure(f"--output requires {package}: {install('bench')}") from missing


async def _measure(load: Load, plan: Plan) -> Results:
    loop = asyncio.get_running_loop()

    def stop(number: int, _: object) -> None:
        error = KeyboardInterrupt if number == signal.SIGINT else Terminated
        loop.call_soon_threadsafe(_stop, load, error)

    progress = asyncio.create_task(_show_progress(load, plan))
    try:
        with handling({signal.SIGINT: stop, signal.SIGTERM: stop}):
            return await load.run()
    finally:
        progress.cancel()
        if sys.stderr.isatty():
            click.echo("\r\033[K", nl=False, err=True)


def _stop(load: Load, error: type[KeyboardInterrupt]) -> None:
    """Stop the load so that its results are printed, or raise ``error`` if it has not started."""
    if not load.now:
        raise error
    load.stopped.set()


async def _show_progress(load: Load, plan: Plan) -> None:
    """Keep updating a progress line, if standard error is a terminal."""
    if not sys.stderr.isatty():
        return
    stderr.notice("Inject a fault now: restart, pause or partition a member.")
    while True:
        line = progress_line(load.results, load.now, plan.seconds)
        click.echo(f"\r\033[K{truncate(line, get_terminal_size().columns - 1)}", nl=False, err=True)
        await asyncio.sleep(PROGRESS_SECONDS)


def progress_line(results: Results, now: float, seconds: float) -> str:
    """Return the elapsed time and each balancer's failure count."""
    parts = [f"{now:3.0f} of {seconds:.0f} s"]
    for balancer in dict.fromkeys(balancer for balancer, _ in results.calls):
        calls = [call for key, made in results.calls.items() if key[0] == balancer for call in made]
        failed = sum(bool(call.error) for call in calls)
        parts.append(f"{balancer} {failed} of {len(calls)} failed")
    return "  ".join(parts)


def _statistics(results: Results) -> dict[tuple[str, str], Figures]:
    return {key: figures(calls, results.seconds) for key, calls in results.calls.items()}


def _to_json(results: Results) -> dict[str, Any]:
    return {
        "seconds": round(results.seconds, 3),
        "late_seconds": round(results.late_seconds, 3),
        "balancers": [
            {"balancer": balancer, "calls_are": f"{kind}s", **asdict(found)}
            for (balancer, kind), found in _statistics(results).items()
        ],
        "events": [asdict(each) for each in results.incidents],
    }


def _print_report(session: Session, results: Results) -> None:
    out = session.out
    header = ("balancer", "requests", "failed", "slow", "longest gap", "p50", "p99")
    found = _statistics(results)
    rows = [
        (
            balancer if kind == READ else f"{balancer} (writes)",
            each.calls,
            each.failed,
            each.slow,
            *map(_format_milliseconds, (each.longest_gap_ms, each.p50_ms, each.p99_ms)),
        )
        for (balancer, kind), each in found.items()
    ]
    out.table(header, rows)
    for (balancer, kind), each in found.items():
        if each.errors:
            errors = ", ".join(f"{count} {name}" for name, count in each.errors.items())
            out.line(f"Failed {kind}s with {balancer}: {errors}")
    if results.incidents:
        out.line("\nClient events (seconds since the start):")
    for event in results.incidents[:MAX_INCIDENTS]:
        line = one_line(f"{event.at:6.1f}  {event.client:<13} {event.description}")
        out.line(fill(line, COLUMNS, subsequent_indent=" " * 22, break_on_hyphens=False))
    if (omitted := len(results.incidents) - MAX_INCIDENTS) > 0:
        out.line(f"... and {omitted} more. Use -w json to get all events.")
    if results.late_seconds > MAX_LATE_SECONDS:
        out.line(
            f"\nThis machine was overloaded, so requests started up to {results.late_seconds:.1f} s"
            " late.\nThe latencies include that delay."
        )


def _format_milliseconds(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value / 1000:.1f} s" if value >= 1000 else f"{value:.0f} ms"
