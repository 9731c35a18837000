"""Merging, diffing and read-only access for nested settings."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final, NoReturn
lazy import json

from ...errors import SettingsError
from ...timestamps import as_text
lazy from .paths import below

DEFAULT_ENV: Final = "default"
"""The environment whose settings all others inherit."""
SECRET: Final = "secret://"
"""The prefix of a secret reference. The application's resolver receives the rest of the string."""


class Section(Mapping[str, Any]):
    """A read-only mapping of settings with attribute access, used when there is no model.

    ``section.db.pool_size`` and ``section["db"]["pool_size"]`` are equivalent. The repr shows only
    names, because values may be secrets.

    Args:
        values: The settings. Nested mappings become sections, and lists become tuples.
    """

    __slots__ = ("_values",)
    _values: dict[str, Any]

    def __init__(self, values: Mapping[str, Any]) -> None:
        object.__setattr__(self, "_values", {key: frozen(value) for key, value in values.items()})

    def __getitem__(self, key: str) -> Any:
        return self._values[key]

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):  # copy and pickle probe for special methods.
            raise AttributeError(name)
        try:
            return self._values[name]
        except KeyError:
            text = f"no setting {name!r}; available settings: {', '.join(self) or 'none'}"
            raise AttributeError(text) from None

    def __setattr__(self, name: str, value: object) -> NoReturn:
        raise AttributeError("settings cannot be changed; publish a new release instead")

    def __iter__(self) -> Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)

    def __reduce__(self) -> tuple[Any, ...]:
        return Section, (self._values,)

    def __repr__(self) -> str:
        return f"<Section {', '.join(self)}>"


def frozen(value: Any) -> Any:
    """Recursively convert mappings to sections and lists to tuples."""
    if isinstance(value, list | tuple):
        return tuple(map(frozen, value))
    if isinstance(value, Section) or not isinstance(value, Mapping):
        return value
    section = Section({})  # Section(value) would use four stack frames for each level.
    for key, each in value.items():
        section._values[key] = frozen(each)
    return section


def merged(layers: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """Merge mappings recursively. For all other values, the last layer wins."""
    result: dict[str, Any] = {}
    for layer in layers:
        for key, value in layer.items():
            earlier = result.get(key)
            both = isinstance(earlier, Mapping) and isinstance(value, Mapping)
            result[key] = merged([earlier, value]) if both else value  # type: ignore[list-item]
    return result


@dataclass(frozen=True, slots=True)
class Difference:
    """A setting that differs between two releases.

    Args:
        path: The path of the setting, such as ``db.pool_size`` or ``levels."com.example"``.
        before: The old value, or None if the setting was added.
        after: The new value, or None if the setting was removed.
    """

    path: str
    before: Any
    after: Any


def differences(
    before: Mapping[str, Any], after: Mapping[str, Any], absent: object = None
) -> tuple[Difference, ...]:
    """Return the differences between two sets of settings, sorted by path.

    ``absent`` represents a missing setting. Pass a sentinel to distinguish it from null.
    """
    old, new = dict(_leaves(before)), dict(_leaves(after))
    return tuple(
        Difference(path, old.get(path, absent), new.get(path, absent))
        for path in sorted(old.keys() | new.keys())
        if (path in old) != (path in new) or not is_same(old[path], new[path])
    )


def is_same(one: Any, other: Any) -> bool:
    """Return whether two values are equal in JSON, where 1 and true differ."""
    if one != other:
        return False
    if isinstance(one, str | int | float):
        return isinstance(one, bool) is isinstance(other, bool)
    if isinstance(one, Mapping):
        return all(map(is_same, one.values(), map(other.get, one), strict=True))
    if isinstance(one, list | tuple):
        return all(map(is_same, one, other, strict=True))
    return True


def _leaves(values: Mapping[str, Any], path: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in values.items():
        here = below(path, key)
        if isinstance(value, Mapping) and value:
            yield from _leaves(value, here)
        else:
            yield here, value


def all_values(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield a value and every value nested in it, each with its path."""
    yield path, value
    if isinstance(value, Mapping):
        for name, inner in value.items():
            yield from all_values(inner, below(path, name))
    elif isinstance(value, list | tuple):
        for position, inner in enumerate(value):
            yield from all_values(inner, f"{path}[{position}]")


def same_names(values: Mapping[str, Any]) -> str:
    """Describe the first two keys that collide in JSON, such as 8080 and "8080", if any."""
    seen: set[int] = set()  # YAML aliases may repeat a section many times.
    pending: list[tuple[str, Any]] = [("", values)]
    for path, container in pending:
        is_section = isinstance(container, Mapping)
        names: dict[str, Any] = {}
        for name, inner in container.items() if is_section else enumerate(container):
            if is_section:
                stored = as_text(name)
                stored = stored if isinstance(stored, str) else json.dumps(name, default=str)
                if stored in names:
                    both = f"as {names[stored]!r} and as {name!r}"
                    return f"{below(path, stored)} appears twice, {both}"
                names[stored] = name
            if isinstance(inner, list | tuple | dict | Mapping) and id(inner) not in seen:
                seen.add(id(inner))
                pending.append((below(path, name) if is_section else f"{path}[{name}]", inner))
    return ""


def path_with_two_values(values: Mapping[str, Any]) -> str:
    """Describe the first path that exists both as a dotted name and as a nested setting, if any."""
    seen: dict[str, str] = {}
    for path, _ in _leaves(values):
        other = seen.setdefault(path.replace('"', ""), path)
        if other != path:
            return f"{other} and {path} are two settings: keep the nested one"
    return ""


def check_switches(
    overridden: Mapping[str, Any], values: Mapping[str, Any], path: str = ""
) -> None:
    """Raise SettingsError if a text such as "off", which is true in Python, replaces a boolean."""
    for name, earlier in overridden.items():
        value = values.get(name)
        if isinstance(value, str):
            if isinstance(earlier, bool) and value.strip().lower() in ("false", "off", "no", "0"):
                raise SettingsError(
                    f"{below(path, name)}: is the string {value!r}, which counts as true; "
                    "publish a boolean, or pass a model that converts it"
                )
        elif value is not earlier and isinstance(value, Mapping) and isinstance(earlier, Mapping):
            check_switches(earlier, value, below(path, name))


def is_reference(value: Any) -> bool:
    """Return whether a value is a secret reference."""
    return isinstance(value, str) and value.startswith(SECRET)


def check_no_embedded_reference(values: Mapping[str, Any]) -> None:
    """Raise SettingsError for a reference inside JSON text, where no reader would resolve it."""
    for path, value in all_values(values):
        if isinstance(value, str) and f'"{SECRET}' in value:
            raise SettingsError(
                f"{path}: a {SECRET} reference inside JSON text is not resolved; "
                f"make it a separate setting, as in DB__PASSWORD={SECRET}db"
            )


def references(value: Any) -> Iterator[str]:
    """Yield the name of every secret referenced in a value."""
    if is_reference(value):
        yield value.removeprefix(SECRET)
    elif isinstance(value, Mapping):
        for each in value.values():
            yield from references(each)
    elif isinstance(value, list | tuple):
        for each in value:
            yield from references(each)


def resolved(value: Any, secret: Callable[[str], Any]) -> Any:
    """Return the value with all secret references resolved."""
    if is_reference(value):
        return secret(value.removeprefix(SECRET))
    if isinstance(value, Mapping):
        return {key: resolved(each, secret) for key, each in value.items()}
    return [resolved(each, secret) for each in value] if isinstance(value, list | tuple) else value
