"""Measures how clients fare while the user breaks something."""

from __future__ import annotations

import asyncio
import signal
import sys
from contextlib import suppress
from dataclasses import asdict
from shutil import get_terminal_size
from textwrap import fill
from typing import Any, Final
from uuid import uuid4

import click

from ....client.errors import CallError, PermissionDenied
from ....loadgen.stats import Figures, figures
from ...exits import BadArguments, Failure, code_of, explained
from ...flags import DURATION, Verb
from ...output import stderr
from ...output.quoting import one_line
from ...session import Session, with_session
from ...signals import Terminated
from ..screen import COLUMNS, truncate, wants_json
from .incidents import most_telling
from .load import READ, Load, Plan, Results

PREFIX: Final = "__pinwheel/failover/"
MAX_SECONDS: Final = 3600.0
MAX_RATE: Final = 500.0
LIVE_SECONDS: Final = 0.5
MOST_INCIDENTS: Final = 40
BUSY_SECONDS: Final = 0.1


@click.command(cls=Verb, short_help="Measure clients while you break your cluster.")
@click.option(
    "--balancer",
    "balancers",
    multiple=True,
    default=("health_aware", "round_robin"),
    show_default=True,
    help="A policy to measure: a name or module:attribute. Repeatable.",
)
@click.option("--for", "seconds", type=DURATION, default="30s", show_default=True, help="How long.")
@click.option(
    "--rate", default=20.0, show_default=True, help="Reads in a second, for each balancer."
)
@click.option("--writes", is_flag=True, help=f"Write as often, under {PREFIX}, and delete it.")
@with_session
def failover(
    session: Session, balancers: tuple[str, ...], seconds: float, rate: float, writes: bool
) -> None:
    """Call your cluster at a steady pace while you restart a member, or cut one off.

    It only reads, one key that does not exist, unless you add --writes. Ctrl-C ends it early.
    Each balancer has a client of its own, with your settings otherwise. A call is slow if it takes
    more than 250 ms.
    """
    if not 0 < seconds <= MAX_SECONDS:
        raise BadArguments("--for: up to 1h")
    if not 0 < rate <= MAX_RATE:
        raise BadArguments(f"--rate: up to {MAX_RATE:g} calls in a second")
    as_json = wants_json(session.out)
    key = f"{PREFIX}{uuid4().hex[:8]}/"
    plan = Plan(tuple(dict.fromkeys(balancers)), seconds, rate, key, writes)
    configs = {name: session.config_with_balancer(name) for name in plan.balancers}
    try:
        results = asyncio.run(_measure(Load(configs, plan), plan))
    except PermissionDenied as error:
        told = f"the user needs the permission for keys with {PREFIX!r}: {explained(error)}"
        raise Failure(told) from None
    except CallError as error:  # of the first call: later ones are counted
        told = f"cannot begin: {explained(error)}; 'pinwheel doctor' says more"
        raise Failure(told, code_of(error)) from None
    if as_json:
        session.out.json(_plain(results))
    else:
        _show(session, results)


async def _measure(load: Load, plan: Plan) -> Results:
    loop = asyncio.get_running_loop()
    for number, error in ((signal.SIGINT, KeyboardInterrupt), (signal.SIGTERM, Terminated)):
        with suppress(NotImplementedError, RuntimeError, ValueError):
            loop.add_signal_handler(number, _end, load, error)
    showing = asyncio.create_task(_show_live(load, plan))
    try:
        return await load.run()
    finally:
        showing.cancel()
        if sys.stderr.isatty():
            click.echo("\r\033[K", nl=False, err=True)


def _end(load: Load, error: type[KeyboardInterrupt]) -> None:
    """End the calls, and show what came of them; while it still connects, end the program."""
    if not load.now:
        raise error
    load.stopped.set()


async def _show_live(load: Load, plan: Plan) -> None:
    """Keep a line about the run on the terminal, if there is one."""
    if not sys.stderr.isatty():
        return
    stderr.notice("Now break something: restart a member, pause it, cut it off.")
    while True:
        line = live_line(load.results, load.now, plan.seconds)
        click.echo(f"\r\033[K{truncate(line, get_terminal_size().columns - 1)}", nl=False, err=True)
        await asyncio.sleep(LIVE_SECONDS)


def live_line(results: Results, now: float, seconds: float) -> str:
    """Return the state of a run in one line."""
    parts = [f"{now:3.0f} of {seconds:.0f} s"]
    for balancer in dict.fromkeys(balancer for balancer, _ in results.calls):
        calls = [call for key, made in results.calls.items() if key[0] == balancer for call in made]
        failed = sum(bool(call.error) for call in calls)
        parts.append(f"{balancer} {failed} of {len(calls)} failed")
    return "  ".join(parts)


def _all_figures(results: Results) -> dict[tuple[str, str], Figures]:
    return {who: figures(calls, results.seconds) for who, calls in results.calls.items()}


def _plain(results: Results) -> dict[str, Any]:
    return {
        "seconds": round(results.seconds, 3),
        "late_seconds": round(results.late_seconds, 3),
        "balancers": [
            {"balancer": balancer, "calls_are": f"{kind}s", **asdict(found)}
            for (balancer, kind), found in _all_figures(results).items()
        ],
        "events": [asdict(each) for each in results.incidents],
    }


def _show(session: Session, results: Results) -> None:
    out = session.out
    header = ("balancer", "calls", "failed", "slow", "longest gap", "p50", "p99")
    found = _all_figures(results)
    rows = [
        (
            balancer if kind == READ else f"{balancer}, writes",
            each.calls,
            each.failed,
            each.slow,
            *map(_milliseconds, (each.longest_gap_ms, each.p50_ms, each.p99_ms)),
        )
        for (balancer, kind), each in found.items()
    ]
    out.table(header, rows)
    for (balancer, kind), each in found.items():
        if each.errors:
            errors = ", ".join(f"{count} {name}" for name, count in each.errors.items())
            out.line(f"{balancer}, {kind}s that failed: {errors}")
    shown, left_out = most_telling(results.incidents, MOST_INCIDENTS)
    if shown:
        out.line("\nWhat the clients did, in seconds since the start:")
        for done in shown:
            told = one_line(f"{done.at:6.1f}  {done.client:<13} {done.told}")
            out.line(fill(told, COLUMNS, subsequent_indent=" " * 22, break_on_hyphens=False))
    if left_out:
        out.line(f"and {left_out} more; -w json has them all")
    if results.late_seconds > BUSY_SECONDS:
        late = f"calls began up to {results.late_seconds:.1f} s late"
        out.line(f"\nThis machine was busy: {late}, which counts as slow.")


def _milliseconds(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value / 1000:.1f} s" if value >= 1000 else f"{value:.0f} ms"
