"""Escaping of untrusted text for terminals, logs and shell commands.

Any client can write a key, and any member can choose its name. A terminal obeys the control
characters in such text, a newline forges a log line, and a shell runs ``$(...)``.

"Unprintable" has the meaning of ``str.isprintable``. It covers the C0 and C1 controls, DEL,
bidirectional overrides, line separators, invisible characters and lone surrogates.
"""

import re
from typing import Final
lazy from shlex import quote

_NOT_PLAIN_ASCII: Final = re.compile(r"[^ -~]")
_NOT_PLAIN_ASCII_OR_LAYOUT: Final = re.compile(r"[^ -~\n\t]")
_SPECIAL_IN_DOUBLE_QUOTES: Final = re.compile(r'["$`\\]')
_PLAIN_BYTES: Final = frozenset(
    b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 +,./:=@_"
)
"""Bytes with no special meaning in ``$'...'``, in a printf format or to history expansion."""


def escape_character(character: str) -> str:
    r"""Return a printable character unchanged, and any other as an escape such as ``\x1b``."""
    if character.isprintable():
        return character
    number = ord(character)
    if 0xDC80 <= number <= 0xDCFF:  # an invalid UTF-8 byte, decoded with surrogateescape
        return f"\\x{number - 0xDC00:02x}"
    if number < 0x80:
        return f"\\x{number:02x}"
    return f"\\u{number:04x}" if number < 0x10000 else f"\\U{number:08x}"


def escape_text(text: str) -> str:
    """Escape all unprintable characters except newlines and tabs."""
    if text.isprintable():
        return text
    return _NOT_PLAIN_ASCII_OR_LAYOUT.sub(lambda found: escape_character(found[0]), text)


def escape_line(text: str) -> str:
    """Escape all unprintable characters, so that the text stays on one line."""
    return escape_text(text).replace("\n", "\\n").replace("\t", "\\t")


def escape_message(text: str) -> str:
    """Escape a message that may span lines, and indent every line after the first.

    Because of the indentation, no part of the message can pass for another message or log record.
    """
    first, *rest = text.split("\n")
    indented = (line if line[:2] in ("", "  ") else "  " + line.lstrip("\t") for line in rest)
    return "\n".join(map(escape_line, (first, *indented)))


def escape_json(document: str) -> str:
    """Escape the unprintable characters in single-line JSON without changing its value."""
    if document.isprintable():
        return document
    return _NOT_PLAIN_ASCII.sub(lambda found: _json_escape(found[0]), document)


def _json_escape(character: str) -> str:
    if character.isprintable():
        return character
    units = character.encode("utf-16-be", "surrogatepass").hex(" ", 2).split()
    return "".join(f"\\u{unit}" for unit in units)


def shell_word(text: str) -> str:
    """Quote text as one argument of a suggested command.

    Unprintable text uses ``$'...'``, which is in POSIX.1-2024. A shell that lacks it reads a
    different word, but executes nothing.
    """
    return quote(text) if text.isprintable() else f"$'{_octal(text)}'"


def shell_assignment(name: str, value: str) -> str:
    r"""Return one printable line that sets a variable to ``value`` in any POSIX shell.

    An ordinary value is in double quotes. No shell variable can hold a NUL, so it becomes the four
    characters ``\x00``.
    """
    value = value.replace("\0", "\\x00")
    if value.endswith("\n"):  # command substitution strips trailing newlines
        return f'{shell_assignment(name, f"{value}.")}; {name}="${{{name}%.}}"'
    if not value.isprintable():
        return f"{name}=\"$(printf '{_octal(value)}')\""
    if "!" in value:  # an interactive bash expands history inside double quotes
        return f"{name}={shell_word(value)}"
    escaped = _SPECIAL_IN_DOUBLE_QUOTES.sub(r"\\\g<0>", value)
    return f'{name}="{escaped}"'


def _octal(text: str) -> str:
    data = text.encode(errors="surrogateescape")
    return "".join(chr(byte) if byte in _PLAIN_BYTES else f"\\{byte:03o}" for byte in data)
