"""Keys as text, for people and for addresses: any key can be written, and read again.

What cannot be seen, or changes the order in which text is shown, is written as ``\\u202e``; bytes
that are no UTF-8 as ``\\xff``; and a backslash as two. A name that ends with a slash is that of a
folder, so a key's own last slash is ``\\x2f``. A space that nobody would see is ``\\x20``.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Final

_ESCAPE: Final = re.compile(r"\\(\\|x[0-9a-f]{2}|u[0-9a-f]{4}|U[0-9a-f]{8}|)")
_UNSEEN_SPACE: Final = re.compile(r" (?=[ /]|$)")
_FIRST_RAW: Final = 0xDC80
_LAST_RAW: Final = 0xDCFF
"""What Python makes of bytes that are no UTF-8."""


class BadName(ValueError):
    """A text that is no key's name: it has a backslash that begins nothing."""


def name_of(key: bytes) -> str:
    """Return a key's name."""
    name = folder_name(key)
    return f"{name[:-1]}\\x2f" if name.endswith("/") else name


def folder_name(prefix: bytes) -> str:
    """Return the name of all keys that begin with a prefix."""
    text = prefix.decode(errors="surrogateescape")
    if not text.isprintable() or "\\" in text:
        text = "".join(map(_shown, text))
    return _UNSEEN_SPACE.sub(r"\\x20", text) if " " in text else text


def key_of(name: str) -> bytes:
    """Return the key with a name. Raises BadName."""
    try:
        return _ESCAPE.sub(_meant, name).encode(errors="surrogateescape")
    except UnicodeEncodeError:
        raise BadName(f"{name!r} is no text") from None


def common_folder(keys: Collection[bytes]) -> bytes:
    """Return the innermost folder with all of these keys; empty: they have none in common."""
    folder, last = min(keys, default=b""), max(keys, default=b"")
    while folder and not (folder.endswith(b"/") and last.startswith(folder)):
        folder = folder[: folder.rfind(b"/", 0, -1) + 1]
    return folder


def _shown(character: str) -> str:
    number = ord(character)
    if character == "\\":
        return "\\\\"
    if _FIRST_RAW <= number <= _LAST_RAW:
        return f"\\x{number - 0xDC00:02x}"
    if character.isprintable():
        return character
    return f"\\u{number:04x}" if number < 0x10000 else f"\\U{number:08x}"


def _meant(escape: re.Match[str]) -> str:
    written = escape[1]
    if not written:
        raise BadName(f"{escape.string!r}: a backslash is written as two")
    if written == "\\":
        return written
    number = int(written[1:], 16)
    if written[0] == "x":
        return chr(number + 0xDC00 if number > 0x7F else number)
    if 0xD800 <= number < 0xE000 or number > 0x10FFFF:
        raise BadName(f"{escape.string!r}: there is no character {escape[0]}")
    return chr(number)
