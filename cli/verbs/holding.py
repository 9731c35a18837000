"""Shared code for ``lock``, ``elect`` and ``once``, which hold a lock or leadership."""

import signal
import subprocess
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple, TypeAlias

from ...client.keys import text_of
from ...client.platforms import exit_code_of
from ...client.streams.renewal import LossReason
from ...client.sync.lock import Leadership, Lock
from ...protos.etcdserverpb import RangeRequest
from ...protos.rpcs import KV_RANGE
from ..child_process import start_with
from ..exits import Failure
from ..flags import is_etcdctl
from ..output import stderr
from ..process_tree.run import Run
from ..session import Session
from ..signals import handling, terminable, termination_signals

Held: TypeAlias = Lock | Leadership


class Outcome(NamedTuple):
    """The end of a command. ``Run`` describes the flags."""

    exit_code: int
    """128 + N for signal N."""
    was_signaled: bool
    was_cut_short: bool


def hold(session: Session, entry: Held, work: Callable[[Held], int] | None = None) -> int:
    """Acquire a lock or leadership, and hold it until a signal or the end of ``work``.

    Returns the exit code. A signal is the normal way to release, so it counts as an error only
    while the command is still waiting to acquire.
    """
    code = None
    try:
        with terminable(), entry:
            code = 0
            if work is None:
                show(session, entry.key)
                entry.lost.wait()
                raise Failure(f"{text_of(entry.key)} was lost: {entry.lost.reason}")
            code = work(entry)  # a signal during the release must not hide it
    except KeyboardInterrupt:
        if code is None:
            raise
    return code


def show(session: Session, key: bytes) -> None:
    """Print a key with its value."""
    session.out.reply(session.etcd.call(KV_RANGE, RangeRequest(key=key)))


def run_command(command: Sequence[str], lock: Held, ttl_seconds: int) -> Outcome:
    """Run a command while the lock is held, and return when the lock can be released."""
    variables = {"ETCD_LOCK_KEY": lock.key, "ETCD_LOCK_REV": str(lock.fence).encode()}
    stdin = subprocess.DEVNULL if is_etcdctl() else None
    run = Run(ttl_seconds)

    def on_lost(reason: LossReason) -> None:
        run.on_lost()  # first, because writing can block
        with suppress(OSError):  # the terminal has hung up, or the reader has gone
            stderr.notice(f"The lock was lost ({reason}); terminating {command[0]}")

    # The handlers must not raise, or the lock could be released while the command is still running.
    with handling(dict.fromkeys([signal.SIGINT, *termination_signals()], run.on_signal)):
        start_with(partial(run.start, stdin=stdin), command, variables, key=lock.key)
        lock.lost.add_callback(on_lost)
        code = exit_code_of(run.wait())
    return Outcome(code, was_signaled=run.was_signaled, was_cut_short=run.was_cut_short)
