"""Standard input, in the encodings that editors and shells write.

A script, passwords and a value may share the input, so they all use one reader.
"""

import io
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Any

from ..base.text.text_files import decode_text, encoding_of
from .exits import INVALID_INPUT, Failure


class LineReader:
    """A reader that takes the encoding from the first bytes, and leaves line endings unchanged."""

    def __init__(self, stream: "io.BufferedReader[Any]") -> None:
        # At a terminal, peeking would swallow a Ctrl-D
        self._start = b"" if stream.isatty() else stream.peek()
        encoding = encoding_of(self._start)
        errors = "surrogateescape" if encoding.startswith("utf-8") else "strict"
        self._text = io.TextIOWrapper(stream, encoding, errors, newline="\n")
        self.line_number = 0
        """The number of lines read so far."""

    def __iter__(self) -> Iterator[str]:
        return iter(self.readline, "")

    def readline(self) -> str:
        """Return the next line with its line ending, or "" at the end of the input.

        Bytes that are invalid in UTF-8 become surrogates, so binary keys and values are preserved.

        Raises:
            Failure: The input is UTF-16 or UTF-32, and is invalid in that encoding.
        """
        line = _checked(self._text.readline)
        if line:
            self.line_number += 1
        # Files joined with cat have a mark at the start of each part
        return line.lstrip("\N{BYTE ORDER MARK}")

    def read_rest(self) -> bytes:
        """Return the input byte for byte, or else the text after the last line that was read."""
        if self.line_number == 0:
            return self._text.buffer.read()
        return _checked(self._text.read).encode(errors="surrogateescape")

    def lookahead(self) -> list[str]:
        """Return the unread lines that arrived together with the first one.

        This never waits, because the writer of a pipe may keep it open until the command ends.
        """
        return decode_text(self._start, errors="ignore").split("\n")[self.line_number :]


def _checked(read: Callable[[], str]) -> str:
    with suppress(UnicodeError):  # it holds the input, which may be a password
        return read()
    raise Failure("standard input is not UTF-8; save the file as UTF-8", INVALID_INPUT)


_reader_of = lru_cache(maxsize=1)(LineReader)


def input_lines() -> LineReader:
    """Return the reader of standard input. Its users share the encoding and the line number."""
    return _reader_of(sys.stdin.buffer)
