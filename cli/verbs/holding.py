"""Shared code for ``lock``, ``elect`` and ``once``, which hold a lock or leadership."""

from __future__ import annotations

import signal
import subprocess
from collections.abc import Callable, Sequence
from typing import TypeAlias

from ...client.keys import text_of
from ...client.platforms import exit_code_of
from ...client.streams.renewal import LossReason
from ...client.sync.lock import Leadership, Lock
from ...protos.etcdserverpb import RangeRequest
from ...protos.rpcs import KV_RANGE
from ..child_process import start_command
from ..exits import Failure
from ..flags import is_etcdctl
from ..output import stderr
from ..session import Session
from ..signals import handling, terminable

Held: TypeAlias = Lock | Leadership


def hold(session: Session, entry: Held, work: Callable[[Held], int] | None = None) -> int:
    """Acquire a lock or leadership, and hold it until Ctrl-C, SIGTERM or the end of ``work``.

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


def run_command(command: Sequence[str], lock: Held) -> int:
    """Run a command while the lock is held, and return its exit code (128 + N for signal N)."""
    variables = {"ETCD_LOCK_KEY": lock.key, "ETCD_LOCK_REV": str(lock.fence).encode()}
    stdin = subprocess.DEVNULL if is_etcdctl() else None
    started: list[subprocess.Popen[bytes]] = []
    is_stopped = False

    def stop(*_: object) -> None:
        nonlocal is_stopped
        is_stopped = True
        for process in started:
            process.terminate()

    def on_lost(reason: LossReason) -> None:
        stderr.notice(f"The lock was lost ({reason}); terminating {command[0]}")
        stop()

    # The handlers must not raise, or the lock could be released while the command is still running.
    # SIGINT is not forwarded, because the terminal also sends it to the command.
    with (
        handling({signal.SIGINT: lambda *_: None, signal.SIGTERM: stop}),
        start_command(command, variables, key=lock.key, stdin=stdin) as process,
    ):
        started.append(process)
        if is_stopped:
            process.terminate()
        lock.lost.add_callback(on_lost)
        code = process.wait()
    return exit_code_of(code)
