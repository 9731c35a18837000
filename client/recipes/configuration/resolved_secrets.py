"""Recognition of the secrets that this process has resolved, so that it never stores one.

Secrets are recognized by their text, which survives copying and serialization:

- A *credential*, such as a password or a token, is found in any name or value, as part of a longer
  text, and in URL, JSON or Base64 encoding. A weak one such as ``admin`` also occurs by
  coincidence, so it is found only in the position of a password.
- Every resolved value, also a host or user name, is found in the setting that it was resolved for.
"""

import dataclasses
import re
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from contextlib import suppress
from itertools import chain
from typing import Any, Final, NamedTuple
lazy import binascii
lazy import json
lazy from urllib.parse import unquote, unquote_plus

from ...errors import InvalidArgument
from ...timestamps import as_text
from .fingerprints import HEAD_LENGTH, Fingerprints
from .paths import ABSENT, Steps, path_text, value_at
from .values import SECRET, is_reference
lazy from .masking import secret_spans
lazy from .model_paths import routes
lazy from .redaction import Quotes
lazy from .secret_names import name_of

_WORD: Final = r"[A-Za-z][a-z]{0,11}"
_WEAK: Final = re.compile(rf"(?s).{{,{HEAD_LENGTH - 1}}}|{_WORD}")
"""A very short text, or one word such as ``postgres``."""
_PART: Final = rf"(?:{_WORD}|[a-z]{{0,2}}[0-9]{{1,2}})"
_PATH_WORD: Final = r"(?:[A-Za-z][a-z]{0,15}[0-9]{0,2}|[0-9]{1,2}|k8s)"
_HOST: Final = rf"(?:{_WORD}|(?:[a-z0-9-]++\.)++(?:[a-z]{{2,12}}|[0-9]{{1,3}}))(?::[0-9]+)?"
_ORDINARY: Final = re.compile(
    rf"{_WEAK.pattern}|{_WORD}(?:[-_ ]{_PART}){{1,2}}"
    rf"|(?:[a-z.-]+@)?{_HOST}|[a-z]+://{_HOST}(?:/{_PART})*"
    rf"|(?:/\.?{_PATH_WORD}(?:[-_.]{_PATH_WORD})*)+"
)
"""A weak text, a few words such as ``billing_app`` or ``eu-west-1``, an address or a path."""
_PUBLIC_PART: Final = re.compile(
    r"(?i).*(?:user|name|host|database|region|engine|project_?id|identifier|email)|ca"
)
"""The name of a part that says where a credential applies, such as ``dbname``."""
_TOKEN: Final = re.compile(r"[A-Za-z0-9]+")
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
_ANY_APP: Final = object()


class _Resolved(NamedTuple):
    """An innermost value of a secret."""

    steps: Steps
    value: Any
    is_part: bool
    """Whether it has a name inside a structured secret, such as ``{"username": ...}``."""

    @property
    def is_credential(self) -> bool:
        """Whether the text is secret wherever it appears."""
        text, name = _text(self.value), "".join(_names(self.steps)[-1:])
        if name_of(name).hides(text):
            return True
        if self.is_part and name.lower() == "key":
            return True
        if self.is_part and _PUBLIC_PART.fullmatch(name):
            return bool(secret_spans(text))
        return _ORDINARY.fullmatch(text) is None


class ResolvedSecrets:
    """The fingerprints of the most recently resolved secrets.

    In all methods, ``app`` is the application that the settings belong to, or None if unknown.
    """

    def __init__(self) -> None:
        self._credentials = Fingerprints()
        self._places = Fingerprints()
        """Each text with its application and setting, and each section that is one secret."""

    def __bool__(self) -> bool:
        return bool(self._places)

    def record(
        self,
        values: Mapping[str, Any],
        secrets: Mapping[str, Any],
        model: Any = dict,
        app: str | None = None,
    ) -> None:
        """Record the secrets, given by name, that the references in ``values`` resolve to."""
        for start, secret in _references(values, secrets):
            for steps in _spellings(model, start):
                # Publishing the mask would replace the reference with asterisks.
                self._add_in_place(app, steps, _MASK)
                if isinstance(secret, Mapping):
                    self._places.add(_place(steps))
            for found in _parts(secret, start):
                for steps in _spellings(model, found.steps):
                    self._add(app, found._replace(steps=steps))
                # The rest of a connection string may change, and leave the password as it was.
                for password in _passwords(_text(found.value)):
                    self._add_credential(unquote(password))

    def record_converted(
        self,
        values: Mapping[str, Any],
        secrets: Mapping[str, Any],
        model: Any,
        app: str | None,
        loaded: Any,
    ) -> None:
        """Record what a model has made of the secrets, such as a decoded value."""
        # A validator may reorder a list, and so put a plain value in the position of a secret.
        plain = {_text(value) for _, value in _leaves(values)}
        for start, secret in _references(values, secrets):
            for given in _parts(secret, start):
                for route in routes(model, given.steps):
                    with suppress(InvalidArgument):
                        converted = value_at(loaded, route.steps)
                        for found in _parts(converted, route.steps, is_part=given.is_part):
                            if found.value is not ABSENT and _text(found.value) not in plain:
                                self._add(app, found)

    def is_in(self, values: Any, app: str | None = None) -> bool:
        """Return whether settings hold a resolved secret."""
        return self._find(values, app, {}) is not None

    def may_be_quoted(self, message: str, settings: Iterable[Any]) -> bool:
        """Return whether a message has any resolved secret, or a part of one in these settings."""
        search = self._credentials.searcher()
        parts: set[str] = set()
        for steps, value in chain.from_iterable(map(_leaves, settings)):
            text = _text(value)
            if search(text) or text in self._credentials:
                # A parser may quote only the part that it could not read.
                secrets = [text[start:end] for start, end in secret_spans(text)] or [text]
                secrets += [each for each in _TOKEN.findall(text) if not _WEAK.fullmatch(each)]
                parts.update(
                    secret[start : start + HEAD_LENGTH]
                    for secret in secrets
                    for start in range(max(len(secret) - HEAD_LENGTH, 0) + 1)
                )
            elif len(text) > 2 and self._is_whole_value(None, _names(steps), text):
                parts.add(text)  # A shorter one, such as a version, is in too many messages.
        return any(Quotes(parts).spans(message)) or self._is_in_text(message, search)

    def check_absent(
        self,
        values: Any,
        app: str | None = None,
        *,
        published: Mapping[str, Any] | None = None,
        action: str = "published",
    ) -> None:
        """Raise InvalidArgument if settings hold a resolved secret.

        The names and values in ``published`` may stay, because etcd has them already.
        """
        steps = self._find(values, app, published or {})
        if steps is not None:
            raise InvalidArgument(
                f"nothing was {action}: {path_text(steps) or 'a name'} holds a resolved secret, "
                f"which would be stored in plaintext; use its {SECRET} reference, or edit "
                "releases.current().values instead of settings.current"
            )

    def check_arguments(self, **arguments: object) -> None:
        """Raise InvalidArgument if a stored argument, such as a comment, holds a secret."""
        for name, value in arguments.items():
            if self.is_in({name: value}):
                raise InvalidArgument(
                    f"nothing was changed: {name} holds a resolved secret, which would be stored "
                    "in plaintext; leave the secret out"
                )

    def clear(self) -> None:
        """Forget all secrets."""
        self._credentials.clear()
        self._places.clear()

    def _add(self, app: str | None, found: _Resolved) -> None:
        text = _text(found.value)
        if text or found.is_part:  # The name of a part may be the secret.
            self._add_in_place(app, found.steps, text)
            self._add_in_place(app, found.steps, _MASK)
        if found.is_credential:
            self._add_credential(text)

    def _add_credential(self, text: str) -> None:
        if _WEAK.fullmatch(text) is None:
            self._credentials.add_searchable(text)
        elif text:
            self._credentials.add(text)

    def _add_in_place(self, app: str | None, steps: Steps, text: str) -> None:
        for owner in (app, _ANY_APP):
            self._places.add((owner, _place(steps), text))

    def _find(self, values: Any, app: str | None, published: Mapping[str, Any]) -> Steps | None:
        """Return the path of the first setting with a secret. The path itself contains none."""
        if not self:
            return None
        search = self._credentials.searcher()
        leaves = [(steps, _text(value)) for steps, value in _leaves(values)]
        texts = {text for _, text in leaves if not is_reference(text)}
        names = _names(tuple(set(chain.from_iterable(steps for steps, _ in leaves))))
        # One search of all texts together is much faster, and it usually finds nothing.
        candidates = {*texts, *names}
        if not self._is_in_text("\n".join(candidates), search):
            candidates.clear()
        with_secret = {text for text in candidates if self._is_in_text(text, search)}

        known = {(_names(steps), _text(value)) for steps, value in _leaves(published)}
        secret_names = with_secret.difference(*(path for path, _ in known))
        for steps, text in leaves:
            for at, step in enumerate(steps):
                if step in secret_names:
                    return self._outermost(steps[:at])
            path = _names(steps)
            is_secret = text in with_secret or self._is_whole_value(app, path, text)
            if is_secret and (path, text) not in known:
                return self._outermost(steps)
        return None

    def _is_whole_value(self, app: str | None, names: tuple[str, ...], text: str) -> bool:
        """Return whether a setting equals a secret, in a place where that is no coincidence."""
        place, owners = _place(names), (_ANY_APP,) if app is None else (app, None)
        if any((owner, place, text) in self._places for owner in owners):
            return True
        return text in self._credentials and name_of("".join(names[-1:])).hides(text)

    def _is_in_text(self, text: str, search: Callable[[str], bool]) -> bool:
        for reading in _readings(text):
            if search(reading) or any(each in self._credentials for each in _passwords(reading)):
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


def _spellings(model: Any, steps: Steps) -> set[Steps]:
    """Return a stored path, and the paths of the fields that it sets, which a dump has."""
    return {steps, *(route.steps for route in routes(model, steps))}


def _parts(secret: Any, start: Steps, *, is_part: bool = False) -> Iterator[_Resolved]:
    """Yield the innermost values of the secret at a path."""
    for steps, value in _leaves(secret, start):
        yield _Resolved(steps, value, is_part or bool(_names(steps[len(start) :])))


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
    if isinstance(value, bool | None):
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
