"""A signal handler that raises an exception, as time limits do."""

import signal
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

import pytest

WAIT_SECONDS = 30.0


def alarm() -> None:
    signal.raise_signal(signal.SIGALRM)


class TimeLimit(Exception):
    """The exception that the handler raises."""


@pytest.fixture
def on_alarm() -> Iterator[Callable[[Callable[[], Any]], None]]:
    """Yield a function that sets the SIGALRM handler."""
    before = signal.getsignal(signal.SIGALRM)

    def handle(action: Callable[[], Any]) -> None:
        signal.signal(signal.SIGALRM, lambda number, frame: action())

    yield handle
    signal.signal(signal.SIGALRM, before)


def reach_limit() -> NoReturn:
    raise TimeLimit
