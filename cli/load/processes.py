"""Multiprocess load generation, because one Python process cannot reach the larger rates."""

import signal
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from multiprocessing import get_context
from multiprocessing.connection import wait
from typing import Any

from ..exits import Failure
from .stats import WriteStats
from .writers import Task, write


def split(task: Task, processes: int) -> list[Task]:
    """Split a task evenly across up to ``processes`` processes, each with at least one writer."""
    processes = min(processes, task.writers)
    return [
        replace(
            task,
            writers=_portion(task.writers, index, processes),
            keys=None if task.keys is None else _portion(task.keys, index, processes),
            per_second=None if task.per_second is None else task.per_second / processes,
        )
        for index in range(processes)
    ]


def _portion(total: int, index: int, parts: int) -> int:
    return total * (index + 1) // parts - total * index // parts


def write_in_processes(task: Task, processes: int, report: Callable[[int], None]) -> WriteStats:
    """Run a task in up to ``processes`` worker processes, or in this process if that is 1.

    ``report`` is called periodically with the total number of keys written.

    Raises:
        Failure: A worker failed or exited unexpectedly.
    """
    if processes == 1:
        return write(task, report)
    context = get_context("spawn")
    total = WriteStats()
    written: dict[Any, int] = {}  # by pipe; the pipe type is platform-specific
    started = []
    try:
        for part in split(task, processes):
            receiver, sender = context.Pipe(duplex=False)
            process = context.Process(target=_run_worker, args=(part, sender), daemon=True)
            with _ignoring_sigint():
                process.start()
            started.append(process)
            sender.close()
            written[receiver] = 0
        working = set(written)
        while working:
            for each in wait(list(working)):
                message = _receive(each)
                if isinstance(message, WriteStats):
                    total.merge(message)
                    working.remove(each)
                else:
                    written[each] = message
                    report(sum(written.values()))
    finally:
        for process in started:
            process.terminate()
            process.join()
        for connection in written:
            connection.close()
    return total


@contextmanager
def _ignoring_sigint() -> Iterator[None]:
    """Make processes started in the block ignore Ctrl-C, which the parent handles."""
    previous = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous)


def _receive(connection: Any) -> int | WriteStats:
    try:
        message: int | WriteStats | str = connection.recv()
    except EOFError:
        raise Failure("a load generator process exited unexpectedly") from None
    if isinstance(message, str):
        raise Failure(message)
    return message


def _run_worker(task: Task, connection: Any) -> None:
    """Run a task in a worker, sending key counts and then the statistics or an error message."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # not inherited on Windows
    warnings.simplefilter("ignore")  # the parent has already shown them
    try:
        connection.send(write(task, connection.send))
    except Exception as error:
        connection.send(f"{type(error).__name__}: {error}")
