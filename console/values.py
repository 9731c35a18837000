"""Readable forms of stored values."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, Literal, TypeAlias

from ..base.text.nesting import parse_json
from ..client.recipes.configuration.masking import DOTS, Masker

SHOWN_BYTES: Final = 64 << 10
"""The most bytes of a value that are shown. The complete value can be downloaded."""
KUBERNETES: Final = b"k8s\0"
"""The magic number of Kubernetes' protobuf encoding."""
_ENCRYPTED: Final = b"k8s:enc:"
_REGISTRY: Final = b"/registry/"
"""Kubernetes' default key prefix."""
_CONTROL_CHARACTER: Final = re.compile("[\0-\x08\x0b\x0c\x0e-\x1f\x7f]")
_HEX_COLUMNS: Final = 16
_HEX_BYTES: Final = 4 << 10
_SUMMARIZED_BYTES: Final = 512
"""The bytes that a summary searches for secrets. A timeline can have thousands of summaries."""

Form: TypeAlias = Literal["text", "json", "binary", "kubernetes"]


@dataclass(frozen=True, slots=True)
class ShownValue:
    """A value as the page displays it."""

    form: Form
    text: str
    size: int
    """The size of the complete value in bytes."""
    is_cut: bool
    """Whether ``text`` is truncated."""

    @property
    def is_editable(self) -> bool:
        """Whether the text is complete and survives a round trip through a textarea."""
        is_text = self.form in ("text", "json") and not self.is_cut
        return is_text and with_line_ends_of(self.text, self.text) == self.text


def shown_value(value: bytes, size: int = 0) -> ShownValue:
    """Prepare a value for display. If ``value`` is truncated, ``size`` is its full size."""
    whole = max(size, len(value))
    if value.startswith(KUBERNETES):
        return ShownValue("kubernetes", kubernetes_kind(value), whole, is_cut=False)
    text = text_in(value[:SHOWN_BYTES], is_cut=whole > SHOWN_BYTES or whole > len(value))
    if text is None:
        return ShownValue("binary", hex_dump(value[:_HEX_BYTES]), whole, whole > _HEX_BYTES)
    is_cut = whole > len(text.encode())
    return ShownValue("json" if json_in(text) is not None else "text", text, whole, is_cut)


def text_in(value: bytes, *, is_cut: bool = False) -> str | None:
    """Decode a value, or return None if it is binary. ``is_cut`` allows a split last character."""
    try:
        text = value.decode()
    except UnicodeDecodeError as error:
        if not (
            is_cut and len(value) - error.start < 4 and error.reason == "unexpected end of data"
        ):
            return None
        text = value[: error.start].decode()
    return None if _CONTROL_CHARACTER.search(text) else text


def with_line_ends_of(before: str, text: str) -> str:
    """Give a text the line endings of ``before``, which a textarea does not preserve."""
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    return text.replace("\n", "\r\n") if "\r\n" in before else text


def json_in(text: str) -> dict[str, Any] | list[Any] | None:
    """Parse a JSON object or array. Return None for any other text, or if it is too deep."""
    if text.lstrip()[:1] not in ("{", "["):
        return None
    try:
        found = parse_json(text)
    except ValueError:
        return None
    return found if isinstance(found, dict | list) else None


def short(value: bytes, max_length: int = 200) -> str:
    """Summarize a value for lists and the timeline."""
    if value.startswith(KUBERNETES):
        return kubernetes_kind(value)
    text = text_in(value, is_cut=True)
    if text is None:
        return value[:16].hex(" ")
    found = json_in(text)
    if isinstance(found, Mapping) and found:
        text = "\n".join(f"{name}: {_short(each)}" for name, each in found.items())
    return text if len(text) <= max_length else f"{text[:max_length]}…"


def masked_short(key: bytes, value: bytes, mask: Masker, max_length: int = 200) -> str:
    """Summarize a key's value like :func:`short`, with its secrets masked."""
    name, start = key.decode(errors="replace"), value[:_SUMMARIZED_BYTES]
    text = text_in(start, is_cut=True)
    if text is None:
        summary = short(value, max_length)
        is_dump = not value.startswith(KUBERNETES)
        return DOTS if is_dump and has_binary_secret(name, start, mask) else mask(name, summary)
    # Masking comes first, because truncating or flattening a value can hide that it is a secret.
    return short(mask(name, text).encode(), max_length)


def has_binary_secret(name: str, value: bytes, mask: Masker) -> bool:
    """Return whether the text in a binary value has a secret, which a hex dump would show."""
    # Without NULs, the ASCII characters of UTF-16 form words.
    start = value[:_HEX_BYTES]
    texts = (each.decode(errors="replace") for each in (start, start.replace(b"\0", b"")))
    return any(mask(name, text) != text for text in texts)


def _short(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def hex_dump(value: bytes) -> str:
    """Format bytes as a hex dump with an ASCII column."""
    lines = []
    for start in range(0, len(value), _HEX_COLUMNS):
        row = value[start : start + _HEX_COLUMNS]
        letters = "".join(chr(byte) if 32 <= byte < 127 else "·" for byte in row)
        lines.append(f"{start:04x}  {row.hex(' '):<{3 * _HEX_COLUMNS - 1}}  {letters}")
    return "\n".join(lines)


def is_kubernetes(key: bytes, value: bytes) -> bool:
    """Check whether a key belongs to Kubernetes, whose API server must be its only writer.

    Built-in resources are protobuf and custom resources are JSON. Both may be encrypted.
    """
    if value.startswith((KUBERNETES, _ENCRYPTED)):
        return True
    if not key.startswith(_REGISTRY):
        return False
    found = json_in(text_in(value) or "")
    return isinstance(found, dict) and "apiVersion" in found and "kind" in found


def kubernetes_kind(value: bytes) -> str:
    """Return the API version and kind of a Kubernetes object, such as ``v1 Pod``.

    The value is a ``runtime.Unknown`` message, whose first field holds both.
    """
    try:
        fields = dict(_fields(value.removeprefix(KUBERNETES)))
        names = dict(_fields(fields[1]))
        return " ".join(names[each].decode() for each in (1, 2) if each in names)
    except IndexError, KeyError, ValueError:
        return "Kubernetes"


def _fields(message: bytes) -> list[tuple[int, bytes]]:
    """Parse a protobuf message of length-delimited fields into numbers and contents."""
    found, position = [], 0
    while position < len(message):
        tag, position = message[position], position + 1
        if tag & 7 != 2:
            raise ValueError("the field is not length-delimited")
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
