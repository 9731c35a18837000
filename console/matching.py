"""Searchable entries, and case-insensitive matching of a query against them. No I/O."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal, TypeAlias

from ..client.recipes.configuration.masking import DOTS

Kind: TypeAlias = Literal[
    "application", "setting", "service", "instance", "settings-instance", "member", "prefix", "key"
]
Attribute: TypeAlias = Literal["name", "title", "value", "address", "label", "id"]

SCREEN_OF: Final[Mapping[Kind, str]] = {
    "application": "settings",
    "setting": "settings",
    "service": "services",
    "instance": "services",
    "settings-instance": "settings",
    "member": "overview",
    "prefix": "keys",
    "key": "keys",
}
"""The screen that shows each kind of entry, in the order in which results are listed."""
CONTEXT_CHARACTERS: Final = 20
EXCERPT_CHARACTERS: Final = 120


@dataclass(frozen=True, slots=True)
class Entry:
    """An object that Find can find. All of its texts must be masked already."""

    kind: Kind
    name: str
    thing: str
    """The part of the URL that selects the entry, or its application or service."""
    attributes: Sequence[tuple[Attribute, str]] = ()
    """The texts to search besides the name."""
    detail: str = ""
    """The text to show if the name matches, such as a value or an address."""
    options: Mapping[str, str] = field(default_factory=dict)
    """The URL options that select the entry within ``thing``."""


@dataclass(frozen=True, slots=True)
class Result:
    """A matching entry, as the page gets it."""

    screen: str
    thing: str
    options: Mapping[str, str]
    kind: Kind
    name: str
    detail: str
    matched: Attribute
    excerpt: tuple[str, str, str]
    """The matched attribute's text before, at and after the match."""


class Query:
    """A text to find anywhere in a name or value, ignoring case."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.search = re.compile(re.escape(text), re.IGNORECASE).search

    def match(self, entry: Entry, *, by_name: bool = True) -> Result | None:
        """Return a result for the first attribute that contains the query, if any."""
        attributes: Sequence[tuple[Attribute, str]] = [("name", entry.name), *entry.attributes]
        for attribute, text in attributes if by_name else entry.attributes:
            if (found := self.search(text)) and text != DOTS:
                return Result(
                    SCREEN_OF[entry.kind],
                    entry.thing,
                    entry.options,
                    entry.kind,
                    entry.name,
                    _shorten(entry.detail),
                    attribute,
                    _excerpt(found, is_name=attribute == "name"),
                )
        return None


def _excerpt(found: re.Match[str], *, is_name: bool) -> tuple[str, str, str]:
    before = found.string[: found.start()]
    if len(before) > CONTEXT_CHARACTERS and not is_name:
        before = f"…{before[-CONTEXT_CHARACTERS:]}"
    return before, found[0], _shorten(found.string[found.end() :])


def _shorten(text: str) -> str:
    return text if len(text) <= EXCERPT_CHARACTERS else f"{text[:EXCERPT_CHARACTERS]}…"
