"""``once``: run a command once a day, on one machine."""

from __future__ import annotations

import sys
from typing import cast

import click

from ...client.error_handler.retry_modes import is_temporary
from ...client.errors import EtcdError
from ...client.keys import bytes_of
from ...client.recipes.lock_queue import prefix_of
from ...client.recipes.periods import KINDS, Every
from ...client.sync.lock import Leadership
from ..exits import BadArguments, Failure, explained
from ..flags import INT64, VerbWithCommand
from ..output import stderr
from ..session import Session, with_session
from ..signals import terminable
from .holding import run_command


class _Failed(Failure):
    """The command has failed, and has said why itself."""


@click.command(cls=VerbWithCommand, short_help="Run a command once a day, on one machine.")
@click.argument("words", metavar="NAME", nargs=-1)
@click.option(
    "--every",
    type=click.Choice(list(KINDS)),
    default="day",
    show_default=True,
    help="Once in which period, by this machine's clock.",
)
@click.option(
    "--period",
    metavar="TEXT",
    help="The day that it is for, as 2026-12-22, if a scheduler knows it.  [default: today]",
)
@click.option(
    "--ttl",
    type=INT64,
    default=60,
    show_default=True,
    help="The seconds until another machine takes over if this one dies.",
)
@with_session
def once(
    session: Session,
    words: tuple[str, ...],
    every: str,
    period: str | None,
    ttl: int,
    command: tuple[str, ...],
) -> int:
    """Run a command once a day, though several machines start this.

    One of them runs it, and ends with its exit code. The others wait until it is done, and end with
    0. If the command fails, or its machine dies, the next one runs it. In a crontab:

    \b
    0 3 * * *  pinwheel once nightly-report -- ./report.sh
    """
    name, *program = (*words, *(command or ())) or ("",)
    if not name or not program:
        raise BadArguments("a name and a command are needed: pinwheel once NAME -- COMMAND")

    def work(turn: Leadership) -> None:
        if code := run_command(program, turn):
            raise _Failed(f"{program[0]} has failed", code)

    _tell_if_away(session, name)
    try:
        with terminable():
            is_done_here = session.etcd.once(
                bytes_of(name),
                work,
                every=cast("Every", every),
                period=period,
                ttl=max(ttl, 1),
            )
    except _Failed as failed:
        return failed.exit_code
    if not is_done_here and sys.stderr.isatty():
        stderr.notice(f"{name} has been done for {period or f'this {every}'}.")
    return 0


def _tell_if_away(session: Session, name: str) -> None:
    """Say that etcd cannot be reached: the command waits for it, maybe at a wrong address."""
    try:
        session.etcd.count(prefix_of(bytes_of(name), ".once"), prefix=True)
    except EtcdError as error:
        if not is_temporary(error):
            raise
        stderr.notice(f"{explained(error)}. Waiting for etcd ...")
