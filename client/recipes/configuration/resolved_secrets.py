"""Tracking of resolved secrets, so that they are not published back to etcd.

A secret's value alone proves nothing, because an unrelated setting may also be ``"admin"``. Two
kinds of evidence are recorded whenever live settings load:

- The objects that hold the secrets. Copying, moving or renaming a setting preserves its identity,
  and a value that the application wrote itself is never the same object.
- A hash of each secret with its path, for values that lose their identity, and for those that
  Python shares, such as ``1``. This does not apply to plain mappings, which may deliberately
  replace a reference with plaintext.

The following are not detected:

- A derived value, such as a connection string, or a boolean secret.
- A secret that the pydantic-settings or dynaconf integration resolved.
- In a plain mapping, which includes the settings of a ``TypedDict`` or ``dict`` model: a secret
  that was serialized, a single character, an integer up to 1,024, an enum member, or a string below
  ``MIN_REBUILT_LENGTH`` that passed through a validator or a constraint.
"""

import dataclasses
from collections import OrderedDict, deque
from collections.abc import Iterator, Mapping, Set
from enum import Enum
from functools import reduce
from typing import Any, Final, TypeAlias
lazy import pickle

from ...errors import InvalidArgument
from .values import SECRET, Section, below, is_reference, references

Path: TypeAlias = tuple[Any, ...]
"""Names and list positions."""

MAX_TRACKED: Final = 4096
"""Bounds the memory of a process whose settings load many times."""
MIN_REBUILT_LENGTH: Final = 10
"""A string that validation rebuilt may be a literal of the model or come from pydantic's string
cache. A short one, such as ``"admin"``, may therefore be shared with unrelated settings."""


class ResolvedSecrets:
    """The most recently resolved secrets. It needs no lock, because each operation is atomic."""

    def __init__(self, limit: int = MAX_TRACKED) -> None:
        self._limit = limit
        self._objects: OrderedDict[int, object] = OrderedDict()
        """By id. Holding an object prevents its id from being reused."""
        self._hashes: OrderedDict[int, object] = OrderedDict()

    def record(self, values: Mapping[str, Any], secrets: Mapping[str, Any], loaded: Any) -> None:
        """Record the secrets in settings that were loaded from values with references.

        ``secrets`` maps each name to a :func:`private_copy` of the resolver's result.
        """
        for _, secret, _ in _leaves(secrets):
            self._record_object(secret)
        for path, secret in _loaded_secrets(values, secrets, loaded, ()):
            if isinstance(secret, bool | None) or _text(secret) == "":
                continue
            self._add(self._hashes, _hash(path, secret), None)
            if not isinstance(secret, str) or len(secret) >= MIN_REBUILT_LENGTH:
                self._record_object(secret)

    def check_absent(self, given: Any) -> None:
        """Raise InvalidArgument if values to publish hold a resolved secret."""
        for path, value, is_plain in _leaves(given) if self._objects or self._hashes else ():
            if is_reference(value):
                continue
            if id(value) in self._objects or (not is_plain and _hash(path, value) in self._hashes):
                raise InvalidArgument(
                    f"nothing was published: {reduce(_shown, path, '')} holds a resolved secret, "
                    f"which a release would store in plaintext; set it to its {SECRET} reference"
                )

    def _record_object(self, secret: object) -> None:
        is_shared = (  # Python has one object for each of these values
            isinstance(secret, bool | Enum | None)
            or (isinstance(secret, int) and abs(secret) <= 1024)
            or (isinstance(secret, str | bytes) and len(secret) < 2)
        )
        if not is_shared:
            self._add(self._objects, id(secret), secret)

    def _add(self, table: OrderedDict[int, object], key: int, value: object) -> None:
        table.pop(key, None)
        table[key] = value
        if len(table) > self._limit:
            table.popitem(last=False)


RESOLVED: Final = ResolvedSecrets()
"""One for the process, because an application may read and publish through different clients."""


def private_copy(secret: Any) -> Any:
    """Return an equal secret that shares no objects with the application's own constants."""
    kind = type(secret)
    if kind is dict:
        return {name: private_copy(each) for name, each in secret.items()}
    if kind in (list, tuple):
        return kind(map(private_copy, secret))
    if kind in (str, bytes, int, float):
        # copy.deepcopy() returns an immutable object itself
        return pickle.loads(pickle.dumps(secret))
    return secret


def _loaded_secrets(
    source: Any, secrets: Mapping[str, Any], loaded: Any, path: Path, *, is_secret: bool = False
) -> Iterator[tuple[Path, Any]]:
    """Yield each value in ``loaded`` that the model built from a secret in ``source``."""
    if not is_secret and is_reference(source):
        source, is_secret = secrets[source.removeprefix(SECRET)], True
    sources = _children(_unwrapped(source))
    if sources is None:
        if is_secret:
            yield from ((at, value) for at, value, _ in _leaves(loaded, path))
        return
    loaded = _unwrapped(loaded)
    fields = {} if isinstance(loaded, Set) else _children(loaded) or {}
    unmatched = fields if fields else loaded
    for name in sources.keys() & fields.keys():
        inner = sources.pop(name), secrets, fields.pop(name), (*path, name)
        yield from _loaded_secrets(*inner, is_secret=is_secret)
    # The model renamed or reordered the rest, so match it by value.
    rest = sources if is_secret else [secrets[name] for name in references(sources)]
    if texts := {_text(value) for _, value, _ in _leaves(rest)}:
        others = _leaves(unmatched, path)
        yield from ((at, value) for at, value, _ in others if _text(value) in texts)


def _leaves(root: Any, path: Path = ()) -> Iterator[tuple[Path, Any, bool]]:
    """Yield each innermost value with its path, and whether it is only in plain containers."""
    pending: list[tuple[Path, Any, bool, tuple[int, ...]]] = [(path, root, True, ())]
    while pending:
        path, wrapped, is_plain, parents = pending.pop()
        value = _unwrapped(wrapped)
        children = _children(value)
        if children is None:
            yield path, value, is_plain
        elif id(value) not in parents:
            is_plain = is_plain and not _is_model(wrapped)
            parents = (*parents, id(value))
            pending += [
                ((*path, name), each, is_plain, parents)
                for name, each in reversed(children.items())
            ]


def _is_model(value: Any) -> bool:
    is_pydantic = hasattr(type(value), "__pydantic_fields__")
    return is_pydantic or isinstance(value, Section) or dataclasses.is_dataclass(type(value))


def _unwrapped(value: Any) -> Any:
    """Return the content of a pydantic root model or secret type, or else the value itself."""
    if getattr(type(value), "__pydantic_root_model__", False):
        return _unwrapped(value.root)
    return value.get_secret_value() if hasattr(type(value), "get_secret_value") else value


def _children(value: Any) -> dict[Any, Any] | None:
    """Return the contents of a container or model by name or position, or None for other values."""
    if isinstance(value, Mapping):
        return {name: value[name] for name in value}
    if isinstance(value, list | tuple | Set | deque):
        return dict(enumerate(value))
    if dataclasses.is_dataclass(type(value)):
        return {each.name: getattr(value, each.name, None) for each in dataclasses.fields(value)}
    if hasattr(type(value), "__pydantic_fields__"):
        return {**vars(value), **(value.__pydantic_extra__ or {})}
    return None


def _text(value: Any) -> str:
    """Return a value as text, ignoring what models commonly trim from strings or add to URLs."""
    text = value.decode(errors="replace") if isinstance(value, bytes) else str(value)
    return text.strip().rstrip("/")


def _hash(path: Path, value: Any) -> int:
    """Hash a value with its path. List positions are left out, because items move."""
    return hash((*(name for name in path if not isinstance(name, int)), _text(value)))


def _shown(path: str, name: Any) -> str:
    return f"{path}[{name}]" if isinstance(name, int) else below(path, name)
