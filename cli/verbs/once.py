"""The ``once`` command, which runs a command once per period across machines."""

import signal
import sys

import click

from ...client.error_handler.retry_modes import is_outage, is_temporary
from ...client.errors import EtcdError
from ...client.keys import bytes_of
from ...client.recipes.lock_queue import prefix_of
from ...client.recipes.periods import KINDS, Every
from ...client.sync.lock import Leadership
from ..exits import INTERRUPTED, TERMINATED, BadArguments, Failure, error_message
from ..flags import INT64, VerbWithCommand
from ..output import stderr
from ..process_tree.run import Run
from ..session import Session, with_session
from ..signals import Terminated, terminable
from .holding import Outcome, run_command


class _CommandFailed(Failure):
    """An unfinished run of the command, which is expected to print its own error."""


@click.command(cls=VerbWithCommand)
@click.argument("words", metavar="NAME", nargs=-1)
@click.option(
    "--every",
    type=click.Choice(list(KINDS)),
    help="Length of the period, by this machine's clock. With --period, it lets the record expire."
    "  [default: day]",
)
@click.option(
    "--period",
    metavar="PERIOD",
    help="Name of the period, such as 2026-12-22, if your scheduler provides it. Its record"
    " never expires without --every.  [default: the current period]",
)
@click.option(
    "--ttl",
    type=INT64,
    default=60,
    show_default=True,
    metavar="SECONDS",
    help="Time until another machine takes over if this one dies.",
)
@with_session
def once(
    session: Session,
    words: tuple[str, ...],
    every: Every | None,
    period: str | None,
    ttl: int,
    command: tuple[str, ...],
) -> int:
    """Run a command once per period across machines.

    Start this with the same NAME on several machines. One runs COMMAND and exits with its exit
    code. The others wait until it succeeds, then exit with 0. If the command fails or its machine
    dies, the next machine runs it, so make it idempotent.

    Signals and a lost lock stop all of the command's processes, as they do for the lock
    command. Such a run does not count as a success, even if COMMAND exits with 0.

    \b
    Example, in the crontab of each machine:
      0 3 * * *  pinwheel once nightly-report -- ./report.sh
    """
    name, *program = (*words, *(command or ())) or ("",)
    if not name or not program:
        raise BadArguments("once requires a name and a command: once NAME -- COMMAND ...")

    ttl = max(ttl, 1)

    def work(leadership: Leadership) -> None:
        outcome = run_command(program, leadership, Run(ttl, may_survive_ctrl_c=False))
        if outcome.first_signal and outcome.loss:
            raise Terminated  # after any other error, once() would campaign again
        if code := _exit_code(outcome):
            raise _CommandFailed(f"{program[0]} failed", code)

    _warn_if_unavailable(session, name)
    try:
        with terminable():
            ran_here = session.etcd.once(
                bytes_of(name),
                work,
                every=every,
                period=period,
                ttl=ttl,
            )
    except _CommandFailed as failed:
        return failed.exit_code
    if not ran_here and sys.stderr.isatty():
        current = f"this {every or 'day'}"
        stderr.notice(f"Skipped: {name} already ran for {period or current}.")
    return 0


def _exit_code(outcome: Outcome) -> int:
    """Return 0 only if the job is done. A command that was told to stop may exit with 0 anyway."""
    if outcome.exit_code:
        return outcome.exit_code
    if outcome.first_signal == signal.SIGINT:
        return INTERRUPTED
    return TERMINATED if outcome.first_signal or outcome.loss else 0


def _warn_if_unavailable(session: Session, name: str) -> None:
    """Warn if etcd is unavailable. Otherwise a wrong endpoint would cause a silent wait."""
    try:
        session.etcd.count(prefix_of(bytes_of(name), ".once"), prefix=True)
    except EtcdError as error:
        if not is_outage(error):
            raise
        if is_temporary(error):  # once() itself reports an alarm
            stderr.notice(f"{error_message(error)}. Waiting for etcd...")
