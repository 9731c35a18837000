"""``watch --interactive``: read watch requests from standard input."""

from collections.abc import Callable

import click

from ..exits import INVALID_INPUT, Failure
from ..output import stderr
from ..standard_input import input_lines
from ..watching import ResponseWatch
from .txn_script import words_of


def read_watches(start: Callable[[list[str]], ResponseWatch]) -> None:
    """Execute lines such as ``watch KEY --prefix`` and ``progress``.

    Args:
        start: Starts a watch for the words that follow ``watch``.

    Raises:
        Failure: The input has ended, which is an error in etcdctl too.
    """
    watches: list[ResponseWatch] = []
    for line in map(str.strip, input_lines()):
        try:
            match words_of(line):
                case ["progress"]:
                    for changes in watches:
                        if changes.established:
                            changes.request_progress()
                case ["watch", *words]:
                    watches.append(start(words))
                case _:
                    raise Failure("watch and progress supported")
        except (Failure, click.UsageError) as error:
            stderr.notice(f"Invalid command {line} ({error})")
    raise Failure("error reading watch request line: EOF", INVALID_INPUT)
