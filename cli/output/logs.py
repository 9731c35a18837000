"""Log output of the CLI process."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager

from ...base.text.escaping import escape_line, escape_message


class EscapingFormatter(logging.Formatter):
    """A formatter that keeps each message on one printable line and indents its traceback."""

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802
        return escape_line(super().formatMessage(record))

    def format(self, record: logging.LogRecord) -> str:
        return escape_message(super().format(record))


def enable_debug_logs() -> None:
    """Send all of this package's log records to standard error."""
    handler = logging.StreamHandler()
    handler.setFormatter(EscapingFormatter(logging.BASIC_FORMAT))
    logging.basicConfig(handlers=[handler])
    logging.getLogger("etcd_pinwheel").setLevel(logging.DEBUG)


@contextmanager
def escaping_last_resort() -> Iterator[None]:
    """Escape the warnings and errors that Python prints for loggers without a handler."""
    handler = logging.lastResort or logging.NullHandler()
    previous = handler.formatter
    handler.setFormatter(EscapingFormatter())
    try:
        yield
    finally:
        handler.setFormatter(previous)
