"""Decoding of text files as editors and shells save them.

Notepad writes a byte-order mark (BOM), and Windows PowerShell redirects output as UTF-16.
"""

import errno
import io
import json
import os
from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE, BOM_UTF32_BE, BOM_UTF32_LE
from contextlib import suppress
from typing import Final

_BYTE_ORDER_MARKS: Final = (BOM_UTF8, BOM_UTF16_LE, BOM_UTF16_BE, BOM_UTF32_LE, BOM_UTF32_BE)
_PASTE_ARTIFACTS: Final = (
    (("```",), "remove the lines with ```"),
    (("\N{NO-BREAK SPACE}",), "the file has non-breaking spaces; replace them with spaces"),
    (tuple("\u201c\u201d\u201e\u2018\u2019"), "the file has typographic quotes; use straight ones"),
)


class UndecodableText(ValueError):
    """Bytes that are invalid in their encoding. The error never holds the bytes."""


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


def decode_text(data: bytes, encoding: str | None = None, *, errors: str = "strict") -> str:
    """Decode a text file, and remove its byte-order mark. Line endings are left unchanged.

    Args:
        data: The contents of the file.
        encoding: The encoding of a file without a mark. By default, the first bytes select UTF-8,
            UTF-16 or UTF-32.
        errors: The error handler, as in ``bytes.decode``.

    Raises:
        UndecodableText: The data is invalid in its encoding.
        LookupError: The encoding is unknown.
    """
    if encoding is None or data.startswith(_BYTE_ORDER_MARKS):
        encoding = encoding_of(data).upper()
    with suppress(UnicodeError):  # it holds the data, which may be a password
        return data.decode(encoding, errors).removeprefix("\N{BYTE ORDER MARK}")
    raise UndecodableText(f"the file is not {encoding}")


def encoding_of(start: bytes) -> str:
    """Return the codec for text that starts with these bytes: UTF-8, UTF-16 or UTF-32."""
    # Python imports utf-8-sig on first use, which a login that reads a password file must not do
    return json.detect_encoding(start).removesuffix("-sig")


def paste_hint(text: str) -> str:
    """Return a suffix for a syntax error if the text was damaged by copy and paste, or else ""."""
    for artifacts, hint in _PASTE_ARTIFACTS:
        if any(each in text for each in artifacts):
            return f" ({hint})"
    return ""
