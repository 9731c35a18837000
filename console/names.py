"""Reversible escaping of keys as printable names, for the page and its URLs.

Invisible and bidirectional control characters become ``\\u202e``, invalid UTF-8 becomes
``\\xff``, and a backslash is doubled. A name that ends with a slash stands for a prefix, so a
key's own trailing slash becomes ``\\x2f``. A trailing or repeated space becomes ``\\x20``.
"""

import re
from collections.abc import Collection
from typing import Final

_ESCAPE: Final = re.compile(r"\\(\\|x[0-9a-f]{2}|u[0-9a-f]{4}|U[0-9a-f]{8}|)")
_INVISIBLE_SPACE: Final = re.compile(r" (?=[ /]|$)")
_FIRST_SURROGATE: Final = 0xDC80
_LAST_SURROGATE: Final = 0xDCFF
"""The characters to which ``surrogateescape`` decodes invalid UTF-8."""


class BadName(ValueError):
    """A name with an invalid escape sequence or invalid Unicode."""


def name_of(key: bytes) -> str:
    """Return the printable name of a key."""
    name = folder_name(key)
    return f"{name[:-1]}\\x2f" if name.endswith("/") else name


def folder_name(prefix: bytes) -> str:
    """Return the printable name of a prefix, which keeps its trailing slash."""
    text = prefix.decode(errors="surrogateescape")
    if not text.isprintable() or "\\" in text:
        text = "".join(map(_escape, text))
    return _INVISIBLE_SPACE.sub(r"\\x20", text) if " " in text else text


def key_of(name: str) -> bytes:
    """Return the key or prefix that a name stands for. Raises BadName."""
    try:
        return _ESCAPE.sub(_unescape, name).encode(errors="surrogateescape")
    except UnicodeEncodeError:
        raise BadName(f"key name must be valid Unicode; got {name!r}") from None


def common_folder(keys: Collection[bytes]) -> bytes:
    """Return the longest common prefix that ends with a slash, or an empty one."""
    prefix, last = min(keys, default=b""), max(keys, default=b"")
    while prefix and not (prefix.endswith(b"/") and last.startswith(prefix)):
        prefix = prefix[: prefix.rfind(b"/", 0, -1) + 1]
    return prefix


def _escape(character: str) -> str:
    number = ord(character)
    if character == "\\":
        return "\\\\"
    if _FIRST_SURROGATE <= number <= _LAST_SURROGATE:
        return f"\\x{number - 0xDC00:02x}"
    if character.isprintable():
        return character
    return f"\\u{number:04x}" if number < 0x10000 else f"\\U{number:08x}"


def _unescape(escape: re.Match[str]) -> str:
    sequence = escape[1]
    if not sequence:
        raise BadName(f"a backslash in a key name must be doubled; got {escape.string!r}")
    if sequence == "\\":
        return sequence
    number = int(sequence[1:], 16)
    if sequence[0] == "x":
        return chr(number + 0xDC00 if number > 0x7F else number)
    if 0xD800 <= number < 0xE000 or number > 0x10FFFF:
        raise BadName(f"{escape[0]} is not a Unicode character, in key name {escape.string!r}")
    return chr(number)
