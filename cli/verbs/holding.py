"""Shared code for ``lock``, ``elect`` and ``once``, which hold a lock or leadership."""

import signal
import subprocess
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple, TypeAlias

from ...client.errors import ClaimLost
from ...client.keys import text_of
from ...client.lease.renewal import LossReason
from ...client.platforms import exit_code_of
from ...client.sync.claim import fence_of
from ...client.sync.lock import Leadership, Lock
from ...protos.etcdserverpb import RangeRequest
from ...protos.rpcs import KV_RANGE
from ..child_process import start_with
from ..exits import ERROR, Failure
from ..flags import is_etcdctl
from ..output import stderr
from ..process_tree.run import Run
from ..session import Session
from ..signals import handling, terminable, termination_signals

Held: TypeAlias = Lock | Leadership


class Outcome(NamedTuple):
    """The end of a command. One that was told to stop may exit with 0 and leave work undone."""

    exit_code: int
    """128 + N for signal N."""
    first_signal: int | None
    """The first signal that ``pinwheel`` received while the command ran."""
    loss: LossReason | None
    """Why the lock was lost, if it was before the command's processes had exited."""


def hold(session: Session, entry: Held, work: Callable[[Held], Outcome] | None = None) -> int:
    """Acquire a lock or leadership, and hold it until a signal or the end of ``work``.

    Returns the exit code. A signal is the normal way to release, so it counts as an error only
    while the command is still waiting to acquire.

    Raises:
        Failure: The claim was lost. The exit code is that of ``work``, unless that is 0.
    """
    outcome = None  # set inside the block, so that a signal during the release cannot hide it
    try:
        with terminable(), entry:
            outcome = work(entry) if work else _wait_for_signal(session, entry)
    except KeyboardInterrupt:
        if outcome is None:
            raise
    except ClaimLost as lost:  # the release has found the key gone
        if outcome is None:
            raise
        outcome = outcome._replace(loss=outcome.loss or LossReason(lost.reason))
    if outcome.loss:
        raise Failure(f"{text_of(entry.key)} was lost: {outcome.loss}", outcome.exit_code or ERROR)
    return outcome.exit_code


def _wait_for_signal(session: Session, entry: Held) -> Outcome:
    """Print the claim's key, and wait for a signal or the loss of the claim."""
    with suppress(KeyboardInterrupt):  # an exception would skip the release's check for a loss
        show(session, entry.key)
        entry.lost.wait()
    return Outcome(0, first_signal=None, loss=entry.lost.reason)


def show(session: Session, key: bytes) -> None:
    """Print a key with its value."""
    session.out.reply(session.etcd.call(KV_RANGE, RangeRequest(key=key)))


def run_command(command: Sequence[str], lock: Held, run: Run) -> Outcome:
    """Run a command while the lock is held, and return when the lock can be released."""
    # Every command gets the fence, which must not make once() repeat it after an outage
    fence = fence_of(lock) if isinstance(lock, Leadership) else lock.fence
    variables = {"ETCD_LOCK_KEY": lock.key, "ETCD_LOCK_REV": str(fence).encode()}
    stdin = subprocess.DEVNULL if is_etcdctl() else None

    def on_lost(reason: LossReason) -> None:
        run.on_lost()  # first, because writing can block
        with suppress(OSError):  # the terminal has hung up, or the reader has gone
            stderr.notice(f"The lock was lost ({reason}); terminating {command[0]}")

    # The handlers must not raise, or the lock could be released while the command is still running.
    with handling(dict.fromkeys([signal.SIGINT, *termination_signals()], run.on_signal)):
        start_with(partial(run.start, stdin=stdin), command, variables, key=lock.key)
        lock.lost.add_callback(on_lost)
        code = exit_code_of(run.wait())
    return Outcome(code, run.first_signal, lock.lost.reason)
