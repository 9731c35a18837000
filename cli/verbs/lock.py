"""The ``lock`` command."""

import click

from ...client.keys import bytes_of
from ..exits import BadArguments
from ..flags import INT64, VerbWithCommand
from ..process_tree.run import Run
from ..session import Session, with_session
from .holding import hold, run_command


@click.command(cls=VerbWithCommand)
@click.argument("words", metavar="NAME", nargs=-1)
@click.option(
    "--ttl",
    type=INT64,
    default=10,
    show_default=True,
    metavar="SECONDS",
    help="Time until the lock is released if this process dies.",
)
@with_session
def lock(session: Session, words: tuple[str, ...], ttl: int, command: tuple[str, ...]) -> int:
    """Acquire a lock, optionally to run a command.

    Without COMMAND, prints the lock's key and holds the lock until Ctrl-C, SIGTERM,
    SIGHUP or SIGQUIT.

    With COMMAND, holds the lock while the command runs and exits with its exit code. The command's
    environment has ETCD_LOCK_KEY and ETCD_LOCK_REV, a fencing token that increases with each
    holder.

    SIGTERM, SIGHUP and SIGQUIT stop the command and then its remaining processes, and the lock is
    held until all have exited. If the lock is lost, all receive SIGTERM, and SIGKILL one TTL later.
    A lost lock is an error, even if the command exits with 0.

    \b
    Example:
      pinwheel lock backup -- ./backup.sh --full
    """
    session.out.reject_table_format()
    name, *program = (*words, *(command or ())) or ("",)
    if not name:
        raise BadArguments("lock requires a name: lock NAME [-- COMMAND ...]")
    ttl = max(ttl, 1)
    entry = session.etcd.lock(bytes_of(name), ttl=ttl, value=b"")
    if not program:
        return hold(session, entry)
    run = Run(ttl, may_survive_ctrl_c=True)
    return hold(session, entry, lambda held: run_command(program, held, run))
