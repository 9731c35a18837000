"""Decoding of text files as editors and shells save them.

Notepad writes a byte-order mark (BOM), and Windows PowerShell redirects output as UTF-16.
"""

import codecs
import errno
import io
import os
from typing import Final

_BYTE_ORDER_MARKS: Final = (
    (codecs.BOM_UTF8, "UTF-8"),
    (codecs.BOM_UTF32_LE, "UTF-32LE"),  # starts with the UTF-16LE mark, so it must come first
    (codecs.BOM_UTF32_BE, "UTF-32BE"),
    (codecs.BOM_UTF16_LE, "UTF-16LE"),
    (codecs.BOM_UTF16_BE, "UTF-16BE"),
)
_PASTE_ARTIFACTS: Final = (
    (("```",), "remove the lines with ```"),
    (("\N{NO-BREAK SPACE}",), "the file has non-breaking spaces; replace them with spaces"),
    (tuple("\u201c\u201d\u201e\u2018\u2019"), "the file has typographic quotes; use straight ones"),
)


class UndecodableText(ValueError):
    """Bytes that are invalid in their encoding. The message names the line, never its contents."""


def read_limited(path: str | os.PathLike[str], max_bytes: int) -> bytes:
    """Read a file that should be small. Raises OSError, also if it exceeds the limit.

    A snapshot that was named by mistake is not read at all, and a device is not read to its end.
    """
    with io.open(path, "rb") as file:  # noqa: UP020, the built-in name is gone during shutdown
        if os.fstat(file.fileno()).st_size <= max_bytes:
            data = file.read(max_bytes + 1)
            if len(data) <= max_bytes:
                return data
    raise OSError(errno.EFBIG, f"the file exceeds the limit of {max_bytes:,} bytes")


def decode_text(data: bytes, encoding: str | None = None) -> str:
    """Decode a text file, and remove its byte-order mark. Line endings are left unchanged.

    Args:
        data: The contents of the file.
        encoding: The encoding of a file without a byte-order mark. The default is UTF-8, or UTF-16
            if the first bytes look like it.

    Raises:
        UndecodableText: The data is invalid in its encoding, as in "line 3 is not UTF-8".
        LookupError: The encoding is unknown.
    """
    if encoding is not None:
        _check_encoding(encoding)
    detected, mark_length = detect_encoding(data)
    if mark_length or encoding is None:
        data, encoding = data[mark_length:], detected
    try:
        return data.decode(encoding)
    except UnicodeDecodeError as error:
        line = data[: error.start].decode(encoding, "replace").count("\n") + 1
    # Raised outside the handler, because the original error holds the data, which may be a secret
    raise UndecodableText(f"line {line} is not {encoding}")


def detect_encoding(start: bytes) -> tuple[str, int]:
    """Return the encoding of text that starts with these bytes, and the length of its BOM."""
    for mark, encoding in _BYTE_ORDER_MARKS:
        if start.startswith(mark):
            return encoding, len(mark)
    if b"\0" not in start[:4]:
        return "UTF-8", 0
    # In UTF-16, the high byte of an ASCII character is zero
    is_big_endian = start[0:256:2].count(0) > start[1:256:2].count(0)
    return "UTF-16BE" if is_big_endian else "UTF-16LE", 0


def paste_hint(text: str) -> str:
    """Return a suffix for a syntax error if the text was damaged by copy and paste, or else ""."""
    for artifacts, hint in _PASTE_ARTIFACTS:
        if any(each in text for each in artifacts):
            return f" ({hint})"
    return ""


def _check_encoding(encoding: str) -> None:
    """Raise LookupError for an unknown name, and for codecs such as ``hex`` and ``idna``."""
    try:
        b"\xff".decode(encoding, "replace")
    except ValueError:
        raise LookupError(f"unknown encoding: {encoding}") from None
