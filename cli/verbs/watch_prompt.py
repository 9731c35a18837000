"""``watch --interactive``: read watch requests from standard input."""

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from queue import Empty, SimpleQueue

import click

from ...client.platforms import MAX_WAIT_SECONDS
from ..exits import INVALID_INPUT, Failure
from ..output import stderr
from ..standard_input import input_lines
from ..watching import ResponseWatch
from .txn_script import words_of


def read_watches(
    start: Callable[[list[str], Callable[[Exception], None]], ResponseWatch],
) -> None:
    """Execute lines such as ``watch KEY --prefix`` and ``progress``, until a watch fails.

    Args:
        start: Starts a watch for the words that follow ``watch``. Its second argument takes the
            error that ends the watch, which is then raised here.

    Raises:
        Failure: The input has ended, which is an error in etcdctl too.
    """
    watches: list[ResponseWatch] = []
    inbox: SimpleQueue[str | Exception] = SimpleQueue()
    for line in _lines_until_error(inbox):
        try:
            match words_of(line):
                case ["progress"]:
                    for changes in watches:
                        if changes.established:
                            changes.request_progress()
                case ["watch", *words]:
                    watches.append(start(words, inbox.put))
                case _:
                    raise Failure("watch and progress supported")
        except (Failure, click.UsageError) as error:
            stderr.notice(f"Invalid command {line} ({error})")
    raise Failure("error reading watch request line: EOF", INVALID_INPUT)


def _lines_until_error(inbox: SimpleQueue[str | Exception]) -> Iterator[str]:
    """Yield the lines of standard input, and raise an error as soon as the inbox has one.

    It never reads ahead, because the next line may be a password.
    """
    while True:
        threading.Thread(target=_read_line, args=(inbox,), daemon=True, name="input").start()
        received = _take(inbox)
        if isinstance(received, Exception):
            raise received
        if not received:
            return
        yield received.strip()


def _read_line(inbox: SimpleQueue[str | Exception]) -> None:
    # Python aborts at exit if it closes the stream during this read. The reference prevents that.
    _kept_open = sys.stdin
    try:
        inbox.put(input_lines().readline())
    except Exception as error:
        inbox.put(error)


def _take(inbox: SimpleQueue[str | Exception]) -> str | Exception:
    """Wait for the next item, in a way that Ctrl-C interrupts on every platform."""
    while True:
        with suppress(Empty):
            return inbox.get(timeout=MAX_WAIT_SECONDS)
