"""Recognition of the secrets that this process has resolved, so that it never stores one.

Secrets are recognized by their text, which survives copying and serialization. A secret is found in
any name or value, as part of a longer text, and in URL, JSON or Base64 encoding.

An *ordinary* text such as ``admin`` or ``5432`` also occurs by coincidence. It counts as a secret
only in the setting that it was resolved for, or in the position of a password.
"""

import dataclasses
import re
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from contextlib import suppress
from itertools import chain
from typing import Any, Final, get_origin
lazy import binascii
lazy import json
lazy from urllib.parse import unquote, unquote_plus

from ...errors import InvalidArgument
from ...timestamps import as_text
from .fingerprints import HEAD_LENGTH, Fingerprints
from .paths import ABSENT, Steps, path_text, value_at
from .values import SECRET, is_reference
lazy from .model_paths import routes
lazy from .redaction import Quotes
lazy from .secret_names import name_of

_ORDINARY: Final = re.compile(rf"(?s).{{,{HEAD_LENGTH - 1}}}|[a-z]{{,9}}")
"""A very short text, or a lowercase word such as ``postgres`` or ``localhost``."""
_PASSWORD_IN_TEXT: Final = re.compile(
    r":([^\s:/@]+)@"
    r"|(?i:pass(?:word|wd|phrase)?|pwd|secret|token)[\"']? ?[=:] ?[\"']?([^\s\"',;&}]+)"
)
"""The password in ``user:password@host``, or in an assignment such as ``password=...``. The spans
of ``masking`` do not serve here, because they include the text around a password when in doubt."""
_MASK: Final = "*" * 10
"""The JSON form of pydantic's secret types."""
_JSON_ESCAPES: Final = re.compile(r'(?:\\(?:u[0-9a-fA-F]{4}|["\\/bfnrt]))+')
_BASE64: Final = re.compile(r"[A-Za-z0-9+/]{8,}")
_FROM_URL_SAFE: Final = str.maketrans("-_", "+/")


class ResolvedSecrets:
    """The fingerprints of the most recently resolved secrets."""

    def __init__(self) -> None:
        self._texts = Fingerprints()
        self._places = Fingerprints()
        """Each ordinary text with its setting, and each section that is one secret."""

    def __bool__(self) -> bool:
        return bool(self._texts)

    def record(self, values: Mapping[str, Any], secrets: Mapping[str, Any]) -> None:
        """Record the secrets, given by name, that the references in ``values`` resolve to."""
        for steps, secret in _resolved_leaves(values, secrets):
            self._add(steps, secret)
            # The rest of a connection string may change, and leave the password as it was.
            for password in _passwords(_text(secret)):
                self._add(steps, unquote(password))
        for steps, secret in _references(values, secrets):
            if isinstance(secret, Mapping):
                self._places.add(_place(steps))

    def record_converted(
        self, values: Mapping[str, Any], secrets: Mapping[str, Any], model: Any, loaded: Any
    ) -> None:
        """Record what a model has made of the secrets, such as a decoded or renamed value."""
        # A validator may reorder a list, and so put a plain value in the position of a secret.
        plain = {_text(value) for _, value in _leaves(values)}
        for steps, secret in _resolved_leaves(values, secrets):
            for route in routes(model, steps):
                self._add(route.steps, secret)
                if hasattr(get_origin(route.kind) or route.kind, "get_secret_value"):
                    # Publishing the mask would replace the secret with asterisks.
                    self._add_in_place(steps, _MASK)
                    self._add_in_place(route.steps, _MASK)
                with suppress(InvalidArgument):
                    for inner, value in _leaves(value_at(loaded, route.steps), route.steps):
                        if _text(value) not in plain:
                            self._add(inner, value)

    def is_in(self, values: Any) -> bool:
        """Return whether settings hold a resolved secret."""
        return self._find(values, {}) is not None

    def may_be_quoted(self, message: str, settings: Iterable[Any]) -> bool:
        """Return whether a message has any resolved secret, or a part of one in these settings."""
        search = self._texts.searcher()
        leaves = [(steps, _text(value)) for each in settings for steps, value in _leaves(each)]
        # A parser may quote only the part that it could not read.
        parts = {
            text[start : start + HEAD_LENGTH]
            for steps, text in leaves
            if search(text) or self._is_whole_value(_names(steps), text)
            for start in range(max(len(text) - HEAD_LENGTH, 0) + 1)
        }
        return any(Quotes(parts).spans(message)) or self._is_in_text(message, search)

    def check_absent(
        self, values: Any, *, published: Mapping[str, Any] | None = None, action: str = "published"
    ) -> None:
        """Raise InvalidArgument if settings hold a resolved secret.

        The names and values in ``published`` may stay, because etcd has them already.
        """
        steps = self._find(values, published or {})
        if steps is not None:
            raise InvalidArgument(
                f"nothing was {action}: {path_text(steps) or 'a name'} holds a resolved secret, "
                f"which would be stored in plaintext; use its {SECRET} reference, or edit "
                "releases.current().values instead of settings.current"
            )

    def check_arguments(self, **arguments: object) -> None:
        """Raise InvalidArgument if a stored argument, such as a comment, holds a secret."""
        for name, value in arguments.items():
            if self.is_in([value]):
                raise InvalidArgument(
                    f"nothing was changed: {name} holds a resolved secret, which would be stored "
                    "in plaintext; leave the secret out"
                )

    def clear(self) -> None:
        """Forget all secrets."""
        self._texts.clear()
        self._places.clear()

    def _add(self, steps: Steps, secret: Any) -> None:
        text = _text(secret)
        if _ORDINARY.fullmatch(text) is None:
            self._texts.add_searchable(text)
        elif text:
            self._add_in_place(steps, text)

    def _add_in_place(self, steps: Steps, text: str) -> None:
        self._texts.add(text)
        self._places.add((_place(steps), text))

    def _find(self, values: Any, published: Mapping[str, Any]) -> Steps | None:
        """Return the path of the first setting with a secret. The path itself contains none."""
        if not self._texts:
            return None
        search = self._texts.searcher()
        leaves = [(steps, _text(value)) for steps, value in _leaves(values)]
        texts = {text for _, text in leaves if not is_reference(text)}
        names = _names(tuple(set(chain.from_iterable(steps for steps, _ in leaves))))
        # One search of all texts together is much faster, and it usually finds nothing.
        candidates = {*texts, *names}
        if not self._is_in_text("\n".join(candidates), search):
            candidates.clear()
        with_secret = {text for text in candidates if self._is_in_text(text, search)}
        if not with_secret and not any(text in self._texts for text in texts):
            return None

        known = {(_names(steps), _text(value)) for steps, value in _leaves(published)}
        secret_names = with_secret.difference(*(path for path, _ in known))
        for steps, text in leaves:
            for at, step in enumerate(steps):
                if step in secret_names:
                    return self._outermost(steps[:at])
            path = _names(steps)
            is_secret = text in with_secret or self._is_whole_value(path, text)
            if is_secret and (path, text) not in known:
                return self._outermost(steps)
        return None

    def _is_whole_value(self, names: tuple[str, ...], text: str) -> bool:
        """Return whether a setting equals a secret, in a place where that is no coincidence."""
        if text not in self._texts or not names:
            return False
        return (_place(names), text) in self._places or name_of(names[-1]).hides(text)

    def _is_in_text(self, text: str, search: Callable[[str], bool]) -> bool:
        for reading in _readings(text):
            if search(reading) or any(each in self._texts for each in _passwords(reading)):
                return True
        return False

    def _outermost(self, steps: Steps) -> Steps:
        """Cut a path at a section that is one secret, because the names inside are secret too."""
        prefixes = (steps[:length] for length in range(1, len(steps)))
        return next((each for each in prefixes if _place(each) in self._places), steps)


RESOLVED: Final = ResolvedSecrets()
"""One for the process, because an application may read and publish through different clients."""


def reference_paths(values: Mapping[str, Any]) -> list[Steps]:
    """Return the path of each secret reference."""
    return [steps for steps, value in _leaves(values) if is_reference(value)]


def _references(values: Any, secrets: Mapping[str, Any]) -> Iterator[tuple[Steps, Any]]:
    """Yield the path of each reference, with its secret."""
    for steps, value in _leaves(values):
        if is_reference(value):
            yield steps, secrets[value.removeprefix(SECRET)]


def _resolved_leaves(values: Any, secrets: Mapping[str, Any]) -> Iterator[tuple[Steps, Any]]:
    for steps, secret in _references(values, secrets):
        yield from _leaves(secret, steps)


def _leaves(root: Any, steps: Steps = ()) -> Iterator[tuple[Steps, Any]]:
    """Yield each innermost value with its path. An empty container counts as None."""
    pending: list[tuple[Steps, Any, tuple[int, ...]]] = [(steps, root, ())]
    while pending:
        steps, value, parents = pending.pop()
        if type(value) not in (str, int, float, bool):
            if hasattr(type(value), "get_secret_value"):  # pydantic's secret types
                value = value.get_secret_value()
            if (children := _children(value)) is not None:
                if id(value) not in parents:
                    parents = (*parents, id(value))
                    pending += [((*steps, at), each, parents) for at, each in reversed(children)]
                if children:
                    continue
                value = None
        yield steps, value


def _children(value: Any) -> list[tuple[str | int, Any]] | None:
    """Return the contents of a container or model by name or position, or None for other values."""
    if isinstance(value, Mapping):
        return [(str(name), value[name]) for name in value]
    if isinstance(value, list | tuple | Set | deque):
        return list(enumerate(value))
    if dataclasses.is_dataclass(type(value)):
        return [(each.name, getattr(value, each.name, None)) for each in dataclasses.fields(value)]
    if hasattr(type(value), "__pydantic_fields__"):
        return list(value)
    return None


def _text(value: Any) -> str:
    """Return a value as text, ignoring what models commonly trim from strings or add to URLs."""
    if isinstance(value, bytes | bytearray):
        value = value.decode(errors="replace")
    if isinstance(value, bool | None) or value is ABSENT:
        return ""
    return str(as_text(value)).strip().rstrip("/")


def _names(steps: Steps) -> tuple[str, ...]:
    """Return a path without its list positions, because items move."""
    return tuple(step for step in steps if isinstance(step, str))


def _place(steps: Steps) -> str:
    """Return a path in a form that is the same in a ``.env`` file and in dynaconf."""
    return ".".join(_names(steps)).replace("__", ".").casefold()


def _passwords(text: str) -> list[str]:
    return [in_url or assigned for in_url, assigned in _PASSWORD_IN_TEXT.findall(text)]


def _readings(text: str) -> set[str]:
    """Return a text, and what it says if parts of it are encoded."""
    readings = {text}
    if "%" in text or "+" in text:
        readings |= {unquote(text), unquote_plus(text)}
    if "\\" in text:
        readings.add(_JSON_ESCAPES.sub(lambda found: json.loads(f'"{found[0]}"'), text))
    decoded: list[bytes] = []
    for encoded in set(_BASE64.findall(text.translate(_FROM_URL_SAFE))):
        with suppress(binascii.Error):
            decoded.append(binascii.a2b_base64(f"{encoded}=="))
    return readings | {b"\n".join(decoded).decode(errors="replace")}
