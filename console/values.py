"""Values, as people can read them."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, Literal, TypeAlias

from ..nesting import parse_json

SHOWN_BYTES: Final = 64 << 10
"""How much of a value is shown; the whole one can be downloaded."""
KUBERNETES: Final = b"k8s\0"
"""What the values begin with that Kubernetes writes, unless they are JSON."""
_ENCRYPTED: Final = b"k8s:enc:"
_REGISTRY: Final = b"/registry/"
"""Where Kubernetes keeps its objects, unless it was told otherwise."""
_NO_TEXT: Final = re.compile("[\0-\x08\x0b\x0c\x0e-\x1f\x7f]")
_HEX_COLUMNS: Final = 16
_HEX_BYTES: Final = 4 << 10

Form: TypeAlias = Literal["text", "json", "binary", "kubernetes"]


@dataclass(frozen=True, slots=True)
class ShownValue:
    """A value for the page."""

    form: Form
    text: str
    size: int
    """Of the whole value, in bytes."""
    is_cut: bool
    """Whether there is more than the text has."""

    @property
    def is_editable(self) -> bool:
        """Whether the text is all of it, and a browser's text field can give it back unharmed."""
        is_text = self.form in ("text", "json") and not self.is_cut
        return is_text and with_line_ends_of(self.text, self.text) == self.text


def shown_value(value: bytes, size: int = 0) -> ShownValue:
    """Return a value for the page.

    ``size``: of the whole value, if this is only its beginning.
    """
    whole = max(size, len(value))
    if value.startswith(KUBERNETES):
        return ShownValue("kubernetes", kubernetes_kind(value), whole, is_cut=False)
    text = text_in(value[:SHOWN_BYTES], is_cut=whole > SHOWN_BYTES or whole > len(value))
    if text is None:
        return ShownValue("binary", hex_dump(value[:_HEX_BYTES]), whole, whole > _HEX_BYTES)
    is_cut = whole > len(text.encode())
    return ShownValue("json" if json_in(text) is not None else "text", text, whole, is_cut)


def text_in(value: bytes, *, is_cut: bool = False) -> str | None:
    """Return a value's text; None: it is none. ``is_cut``: its last character may be cut, too."""
    try:
        text = value.decode()
    except UnicodeDecodeError as error:
        if not (
            is_cut and len(value) - error.start < 4 and error.reason == "unexpected end of data"
        ):
            return None
        text = value[: error.start].decode()
    return None if _NO_TEXT.search(text) else text


def with_line_ends_of(before: str, text: str) -> str:
    """Return a text with the line ends of another one: a browser's text field loses them."""
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    return text.replace("\n", "\r\n") if "\r\n" in before else text


def json_in(text: str) -> dict[str, Any] | list[Any] | None:
    """Return the object or list that a text is as JSON; None: it is none, or nested too deeply."""
    if text.lstrip()[:1] not in ("{", "["):
        return None
    try:
        found = parse_json(text)
    except ValueError:
        return None
    return found if isinstance(found, dict | list) else None


def short(value: bytes, most: int = 200) -> str:
    """Return a value in a few words, for lists and for the line of time."""
    if value.startswith(KUBERNETES):
        return kubernetes_kind(value)
    text = text_in(value, is_cut=True)
    if text is None:
        return value[:16].hex(" ")
    found = json_in(text)
    if isinstance(found, Mapping) and found:
        text = "\n".join(f"{name}: {_short(each)}" for name, each in found.items())
    return text if len(text) <= most else f"{text[:most]}…"


def _short(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def hex_dump(value: bytes) -> str:
    """Return bytes as hexadecimal numbers, with the letters among them beside."""
    lines = []
    for start in range(0, len(value), _HEX_COLUMNS):
        row = value[start : start + _HEX_COLUMNS]
        letters = "".join(chr(byte) if 32 <= byte < 127 else "·" for byte in row)
        lines.append(f"{start:04x}  {row.hex(' '):<{3 * _HEX_COLUMNS - 1}}  {letters}")
    return "\n".join(lines)


def is_kubernetes(key: bytes, value: bytes) -> bool:
    """Whether Kubernetes has written a key, which nobody else may change.

    It stores protobuf, which may be encrypted; but resources of users are JSON.
    """
    if value.startswith((KUBERNETES, _ENCRYPTED)):
        return True
    if not key.startswith(_REGISTRY):
        return False
    found = json_in(text_in(value) or "")
    return isinstance(found, dict) and "apiVersion" in found and "kind" in found


def kubernetes_kind(value: bytes) -> str:
    """Return what kind of object Kubernetes has stored, e.g. ``v1 Pod``.

    Its values begin with a message ``Unknown``, whose first field has the version and the kind.
    """
    try:
        fields = dict(_fields(value.removeprefix(KUBERNETES)))
        names = dict(_fields(fields[1]))
        return " ".join(names[each].decode() for each in (1, 2) if each in names)
    except (IndexError, KeyError, ValueError):
        return "Kubernetes"


def _fields(message: bytes) -> list[tuple[int, bytes]]:
    """Return the fields of a protobuf message that have a length, by their numbers."""
    found, position = [], 0
    while position < len(message):
        tag, position = message[position], position + 1
        if tag & 7 != 2:
            raise ValueError("another type")
        length = 0
        for shift in range(0, 64, 7):
            byte, position = message[position], position + 1
            length |= (byte & 0x7F) << shift
            if not byte & 0x80:
                break
        else:
            raise ValueError("the length has more than 64 bits")
        found.append((tag >> 3, message[position : position + length]))
        position += length
    return found
