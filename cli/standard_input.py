"""Lines of text from standard input, in the encodings that editors and shells write.

A script and passwords may share the input, so nothing is consumed beyond the current line.
"""

import sys
from collections.abc import Iterator
from functools import lru_cache
from typing import BinaryIO

from ..base.text.text_files import detect_encoding
from .exits import INVALID_INPUT, Failure


class LineReader:
    """A reader that detects the encoding from the first line, and removes byte-order marks."""

    def __init__(self, stream: BinaryIO) -> None:
        self._stream = stream
        self._encoding = "UTF-8"
        self._ahead = b""
        self.line_number = 0
        """The number of lines read so far."""

    def __iter__(self) -> Iterator[str]:
        return iter(self.readline, "")

    def readline(self) -> str:
        """Return the next line with its line ending, or "" at the end of the input.

        Bytes that are invalid in UTF-8 become surrogates, so binary keys and values are preserved.

        Raises:
            Failure: The input is UTF-16 or UTF-32, and the line is invalid in that encoding.
        """
        buffered = self._peek()
        data = self._stream.readline()
        if not data:
            return ""
        if self.line_number == 0:
            # A blank line in UTF-16LE shows its encoding only in the byte after the line feed
            self._encoding, _ = detect_encoding(buffered[:2] if data == b"\n" else data)
        self.line_number += 1
        errors = "surrogateescape"
        if self._encoding != "UTF-8":
            data, errors = self._complete_line(data), "strict"
        self._ahead = buffered[len(data) :]
        try:
            # Files joined with cat have a mark at the start of each part
            return data.decode(self._encoding, errors).lstrip("\N{BYTE ORDER MARK}")
        except UnicodeDecodeError:
            problem = f"line {self.line_number} of standard input is not {self._encoding}"
            raise Failure(f"{problem}; save the file as UTF-8", INVALID_INPUT) from None

    def lookahead(self) -> str:
        """Return the text that had already arrived after the last line, without consuming it.

        This never waits, because the writer of a pipe may keep it open until the command ends.
        """
        return self._ahead.decode(self._encoding, "ignore")

    def _peek(self) -> bytes:
        peek = getattr(self._stream, "peek", None)
        # At a terminal, peeking would swallow a Ctrl-D
        return b"" if peek is None or self._stream.isatty() else bytes(peek())

    def _complete_line(self, start: bytes) -> bytes:
        """Read to the end of a UTF-16 or UTF-32 line, where any character may contain 0x0A."""
        newline, data = "\n".encode(self._encoding), bytearray(start)
        while True:
            data += self._stream.read(-len(data) % len(newline))
            if data.endswith(newline) or not (more := self._stream.readline()):
                return bytes(data)
            data += more


_reader_of = lru_cache(maxsize=1)(LineReader)


def input_lines() -> LineReader:
    """Return the reader of standard input. Its users share the encoding and the line number."""
    return _reader_of(sys.stdin.buffer)
