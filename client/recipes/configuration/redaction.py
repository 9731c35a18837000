"""Masking of settings, and of the messages that may quote them. No I/O.

A setting is secret if its model declares it, or if :mod:`masking` recognizes its name or its text.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from .masking import DOTS, PAIR_NAMES, PAIR_VALUES, Span, covered, secret_spans
from .paths import Steps, path_text
from .secret_names import Name, is_never_secret, name_of
from .values import Section
lazy from .declared_secrets import DeclaredSecrets

MIN_DISTINCTIVE_LENGTH: Final = 6
"""A shorter secret is only replaced as a whole word, because it also occurs by coincidence."""
_PIECE_LENGTH: Final = 32
"""A longer secret is searched for in pieces, which bounds the work per character of a message."""
_FLAG: Final = re.compile(r"--?(?!-?no-)[\w.-]+")


@dataclass(frozen=True, slots=True, repr=False)
class Masked:
    """A string or number with secrets. It compares like the value, so a diff shows a change."""

    value: object
    text: str
    """The value with dots in place of its secrets."""
    secrets: tuple[str, ...]


class SettingsMask:
    """The masking rule for the settings of one model, or of none."""

    def __init__(self, model: type[Any] | None) -> None:
        self._declared: DeclaredSecrets | None = None
        if model not in (None, dict, Section):
            declared = DeclaredSecrets(model)
            if declared.covers((), with_contents=True):
                self._declared = declared

    @property
    def declares_secrets(self) -> bool:
        """Whether the model has any secret field."""
        return self._declared is not None

    def is_declared(self, steps: Steps) -> bool:
        """Return whether a setting is, contains or is part of a secret field of the model."""
        return self._declared is not None and any(
            self._declared.covers(steps[:length], with_contents=length == len(steps))
            for length in range(1, len(steps) + 1)
        )

    def masked(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """Return a copy of settings with a :class:`Masked` for each value that has secrets."""
        result: dict[str, Any] = _copy(values)
        for (*parents, last), found in _find(values, Name(), self._declared):
            container: Any = result
            for step in parents:
                container = container[step]
            container[last] = found
        return result

    def secret_paths(self, *releases: Mapping[str, Any]) -> set[str]:
        """Return the path of each value that has secrets."""
        found = (each for values in releases for each in _find(values, Name(), self._declared))
        return {path_text(steps) for steps, _ in found}

    def quotes(self, releases: Iterable[Mapping[str, Any]]) -> Quotes:
        """Return a finder for the secrets of these settings in other texts."""
        found = (each for values in releases for _, each in _find(values, Name(), self._declared))
        return Quotes({text for each in found for text in (str(each.value), *each.secrets)})


class Quotes:
    """A finder for known secrets in a text: verbatim, and as Python and JSON escape them."""

    def __init__(self, secrets: Iterable[str]) -> None:
        self._pieces = {piece for secret in secrets for piece in _pieces(secret.strip())}
        self._lengths: dict[str, set[int]] = {}
        """The lengths of the pieces, by their first character."""
        for piece in self._pieces:
            self._lengths.setdefault(piece[0], set()).add(len(piece))

    def redact(self, message: str) -> str:
        """Replace the known secrets in a message with dots."""
        return covered(message, self.spans(message))

    def mask(self, message: str) -> str:
        """Replace the known secrets, and whatever else looks like a secret, with dots.

        A comment or an instance's error may quote a secret that is in no release.
        """
        known = (span for span in self.spans(message) if not _is_coincidence(message, *span))
        return covered(message, [*known, *secret_spans(message, is_message=True)])

    def spans(self, text: str) -> Iterator[Span]:
        """Yield where a text has the known secrets."""
        for start, first in enumerate(text if self._pieces else ""):
            for length in self._lengths.get(first, ()):
                end = start + length
                if end > len(text) or text[start:end] not in self._pieces:
                    continue
                neighbors = text[start - 1 : start] + text[end : end + 1]
                is_in_word = any(each.isalnum() or each == "_" for each in neighbors)
                if length >= MIN_DISTINCTIVE_LENGTH or not is_in_word:
                    yield start, end


def looks_secret(name: str, value: object) -> bool:
    """Return whether a JSON value is or contains a secret, whatever a model declares.

    Booleans, empty values and ``secret://`` references are never secrets.

    Args:
        name: The value's key or dotted path.
        value: A string, number, list or mapping.
    """
    return any(_find(value, name_of(name), None))


def _find(
    root: object, name: Name, declared: DeclaredSecrets | None
) -> Iterator[tuple[Steps, Masked]]:
    """Yield each string and number that has secrets, with its path."""
    pending: list[tuple[Steps, object, Name, bool]] = [((), root, name, False)]
    while pending:
        steps, value, name, is_declared = pending.pop()
        if isinstance(value, bool | None):
            continue
        is_container = isinstance(value, Mapping | list | tuple)
        if declared is not None and not is_declared:
            # A string may be the JSON of a whole section, as in a .env file.
            is_declared = declared.covers(steps, with_contents=not is_container)
        if is_container:
            pending += [
                ((*steps, step), inner, inner_name, is_declared)
                for step, inner, inner_name in _members(value, name)
            ]
            continue
        text = str(value)
        if name.hides(text) or (is_declared and not is_never_secret(text)):
            inner = (text[start:end] for start, end in secret_spans(text))
            yield steps, Masked(value, DOTS, (text, *inner))
        elif isinstance(value, str) and (spans := secret_spans(text)):
            secrets = tuple(text[start:end] for start, end in spans)
            yield steps, Masked(value, covered(text, spans), secrets)


def _members(container: Any, name: Name) -> Iterator[tuple[str | int, object, Name]]:
    """Yield each value in a mapping or list, with its step and the name that applies to it."""
    if isinstance(container, Mapping):
        labels = (each for key, each in container.items() if str(key).lower() in PAIR_NAMES)
        named = (name_of(each) for each in labels if isinstance(each, str))
        pair = next((each for each in named if each.is_secret), None)
        for key, inner in container.items():
            is_paired = str(key).lower() in PAIR_VALUES
            yield key, inner, pair if pair and is_paired else name.below(str(key))
        return
    flag = Name()  # The item after "--password" is that flag's value.
    for position, inner in enumerate(container):
        is_flag = isinstance(inner, str) and inner.startswith("-")
        yield position, inner, flag if flag.is_secret and not is_flag else name
        takes_value = is_flag and _FLAG.fullmatch(inner)
        flag = name_of(inner) if takes_value else Name()


def _is_coincidence(message: str, start: int, end: int) -> bool:
    """Return whether part of a message is a short word or number that is not cited as a value."""
    text = message[start:end]
    is_short_word = text.isalpha() and len(text) < MIN_DISTINCTIVE_LENGTH
    is_common = is_short_word or (text.isdigit() and len(text) < 4)  # A PIN has four digits.
    return is_common and not message.endswith(("'", '"', "=", ": "), 0, start)


def _copy(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {name: _copy(each) for name, each in value.items()}
    return [_copy(each) for each in value] if isinstance(value, list | tuple) else value


def _pieces(secret: str) -> Iterator[str]:
    """Yield the spellings of a secret, the long ones in pieces of equal length."""
    escaped = repr(secret), json.dumps(secret), json.dumps(secret, ensure_ascii=False)
    for text in {secret, *(quoted[1:-1] for quoted in escaped)}:
        for start in range(0, len(text), _PIECE_LENGTH):
            end = min(start + _PIECE_LENGTH, len(text))
            yield text[max(end - _PIECE_LENGTH, 0) : end]
