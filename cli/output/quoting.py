"""Bytes as text: Go string literals, hexadecimal, and escaped text for terminals."""

import re
from typing import Final

from ...base.text.escaping import escape_character, escape_line, escape_text
from ...client.keys import bytes_of, text_of

_ESCAPES: Final = {
    '"': '\\"',
    "\\": "\\\\",
    "\a": "\\a",
    "\b": "\\b",
    "\f": "\\f",
    "\n": "\\n",
    "\r": "\\r",
    "\t": "\\t",
    "\v": "\\v",
}


def quoted(data: bytes | str) -> str:
    """Quote text like Go's ``%q``, which etcdctl's ``fields`` format uses."""
    text = data if isinstance(data, str) else text_of(data)
    return '"' + "".join(_ESCAPES.get(each) or escape_character(each) for each in text) + '"'


_LETTERS: Final = {escape[1]: each for each, escape in _ESCAPES.items()} | {"'": "'"}
_ESCAPED: Final = re.compile(
    r"\\(?:x([0-9a-fA-F]{2})|([0-7]{3})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|(.))", re.DOTALL
)


def unquoted(text: str) -> str:
    """Parse a double-quoted Go string. Invalid UTF-8 bytes become surrogates.

    Raises:
        ValueError: The string has an escape that Go does not define.
    """
    return text_of(bytes_of(_ESCAPED.sub(_unescape, text[1:-1])))


def _unescape(escape: re.Match[str]) -> str:
    hex_byte, octal_byte, short, long, letter = escape.groups()
    if byte := hex_byte or octal_byte:
        if (code := int(byte, 16 if hex_byte else 8)) > 0xFF:
            raise ValueError(f"the escape {escape[0]} is not a byte")
        return text_of(bytes([code]))
    if number := short or long:
        if (code := int(number, 16)) > 0x10FFFF or 0xD800 <= code <= 0xDFFF:
            raise ValueError(f"the escape {escape[0]} is not a Unicode character")
        return chr(code)
    if letter not in _LETTERS:
        raise ValueError(f"unknown escape {escape[0]}")
    return _LETTERS[letter]


def hexadecimal(data: bytes) -> str:
    """Format bytes as ``--hex`` prints them, such as ``\\x61\\x62``."""
    return "".join(f"\\x{byte:02x}" for byte in data)


def for_terminal(data: bytes | str) -> str:
    """Escape everything that a terminal would interpret, except newlines and tabs."""
    return escape_text(data if isinstance(data, str) else text_of(data))


def one_line(value: object) -> str:
    """Format a value as one printable line."""
    return escape_line(printed(value))


def printed(value: object) -> str:
    """Format a value as Go does: ``true`` instead of ``True``."""
    return str(value).lower() if isinstance(value, bool) else str(value)
