"""Nested values: how layers are merged, what differs, and an immutable view of them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final, NoReturn

from ...errors import InvalidArgument

DEFAULT_ENV: Final = "default"
"""The environment whose settings all others inherit."""
SECRET: Final = "secret://"
"""What a reference to a secret begins with; the program's own function resolves the rest."""


class Section(Mapping[str, Any]):
    """Settings without a model: ``settings.current.db.pool_size``, or ``["db"]["pool_size"]``.

    It cannot be changed. Its text shows the names only, because values may be secret.
    """

    __slots__ = ("_values",)

    def __init__(self, values: Mapping[str, Any]) -> None:
        object.__setattr__(self, "_values", {key: frozen(value) for key, value in values.items()})

    def __getitem__(self, key: str) -> Any:
        return self._values[key]

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):  # for copy and pickle
            raise AttributeError(name)
        try:
            return self._values[name]
        except KeyError:
            text = f"there is no setting {name!r}, but {', '.join(self) or 'none'}"
            raise AttributeError(text) from None

    def __setattr__(self, name: str, value: object) -> NoReturn:
        raise AttributeError("settings cannot be changed; publish a release")

    def __iter__(self) -> Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)

    def __reduce__(self) -> tuple[Any, ...]:
        return Section, (self._values,)

    def __repr__(self) -> str:
        return f"<Section {', '.join(self)}>"


def frozen(value: Any) -> Any:
    """Return a value that cannot be changed."""
    if isinstance(value, Mapping):
        return value if isinstance(value, Section) else Section(value)
    return tuple(map(frozen, value)) if isinstance(value, list | tuple) else value


def merged(layers: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """Merge mappings, nested ones too; of anything else the last one counts."""
    result: dict[str, Any] = {}
    for layer in layers:
        for key, value in layer.items():
            earlier = result.get(key)
            both = isinstance(earlier, Mapping) and isinstance(value, Mapping)
            result[key] = merged([earlier, value]) if both else value  # type: ignore[list-item]
    return result


@dataclass(frozen=True, slots=True)
class Difference:
    """A setting that differs between two releases."""

    path: str
    """E.g. ``db.pool_size``."""
    before: Any
    """None: it was not there."""
    after: Any
    """None: it is gone."""


def differences(
    before: Mapping[str, Any], after: Mapping[str, Any], absent: object = None
) -> tuple[Difference, ...]:
    """Return what differs, in the order of the paths.

    ``absent``: what stands for a setting that is not there, if None would be taken for null.
    """
    old, new = dict(_leaves(before)), dict(_leaves(after))
    return tuple(
        Difference(path, old.get(path, absent), new.get(path, absent))
        for path in sorted(old.keys() | new.keys())
        if (path in old) != (path in new) or not _is_same(old[path], new[path])
    )


def _is_same(one: Any, other: Any) -> bool:
    """Whether two values are equal as JSON, where 1 is not true."""
    return bool(one == other) and isinstance(one, bool) is isinstance(other, bool)


def _leaves(values: Mapping[str, Any], path: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in values.items():
        here = below(path, key)
        if isinstance(value, Mapping) and value:
            yield from _leaves(value, here)
        else:
            yield here, value


def below(path: str, name: Any) -> str:
    """Return the path of a setting within another; as in TOML, a name with dots is in quotes."""
    text = str(name)
    if "." in text or '"' in text:
        import json

        text = json.dumps(text, ensure_ascii=False)
    return f"{path}.{text}" if path else text


def all_values(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield a value and all within it, with their paths."""
    yield path, value
    if isinstance(value, Mapping):
        for name, inner in value.items():
            yield from all_values(inner, below(path, name))
    elif isinstance(value, list | tuple):
        for position, inner in enumerate(value):
            yield from all_values(inner, f"{path}[{position}]")


def same_names(values: Mapping[str, Any]) -> str:
    """Say which names become one when they are stored, as 8080 and "8080" do, if any."""
    import json

    for path, section in all_values(values):
        names: dict[str, Any] = {}
        for name in section if isinstance(section, Mapping) else ():
            stored = name if isinstance(name, str) else json.dumps(name, default=str)
            if stored in names:
                both = f"as {names[stored]!r} and as {name!r}"
                return f"{below(path, stored)} is there twice, {both}"
            names[stored] = name
    return ""


def name_with_dots(values: Mapping[str, Any], path: str = "") -> str:
    """Say which name has dots, if any, and how it is written if it stands for nested settings."""
    for name, value in values.items():
        if "." in str(name):
            nested = "..."
            for part in reversed(str(name).split(".")):
                nested = f"{{{part}: {nested}}}"
            return f"{below(path, name)} is one name with dots; nested settings are {nested}"
        if isinstance(value, Mapping) and (found := name_with_dots(value, below(path, name))):
            return found
    return ""


def path_with_two_values(values: Mapping[str, Any]) -> str:
    """Say what is there both as one name with dots and as a nested setting, if anything is."""
    seen: dict[str, str] = {}
    for path, _ in _leaves(values):
        other = seen.setdefault(path.replace('"', ""), path)
        if other != path:
            return f"{other} and {path} are two settings: keep the nested one"
    return ""


def find(settings: Any, path: str) -> Any:
    """Return the part of the settings at a path, e.g. ``db.pool_size``; None: it is not there.

    Raises InvalidArgument if it cannot be there, because their model has no such name.
    """
    for name in path.split(".") if path else ():
        if settings is None or isinstance(settings, Mapping):
            settings = (settings or {}).get(name)
        elif hasattr(settings, name):
            settings = getattr(settings, name)
        else:
            text = f"the settings have no {path!r}: {type(settings).__name__} has no {name!r}"
            raise InvalidArgument(text)
    return settings


def is_reference(value: Any) -> bool:
    """Whether a value refers to a secret."""
    return isinstance(value, str) and value.startswith(SECRET)


def references(value: Any) -> Iterator[str]:
    """Yield the names of all secrets that values refer to."""
    if is_reference(value):
        yield value.removeprefix(SECRET)
    elif isinstance(value, Mapping):
        for each in value.values():
            yield from references(each)
    elif isinstance(value, list | tuple):
        for each in value:
            yield from references(each)


def resolved(value: Any, secret: Callable[[str], Any]) -> Any:
    """Replace references to secrets by the secrets."""
    if is_reference(value):
        return secret(value.removeprefix(SECRET))
    if isinstance(value, Mapping):
        return {key: resolved(each, secret) for key, each in value.items()}
    return [resolved(each, secret) for each in value] if isinstance(value, list | tuple) else value
