"""The choice of settings to copy from one environment to another."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from ...errors import InvalidArgument
from .values import below

_ABSENT: Final = object()


@dataclass(frozen=True, slots=True)
class Selection:
    """Paths as a diff prints them. A section's path covers all settings in the section."""

    only: frozenset[str] | None
    """None selects every setting that is not excluded."""
    exclude: frozenset[str]

    @classmethod
    def of(cls, only: str | Iterable[str] | None, exclude: str | Iterable[str]) -> Selection:
        """Validate the arguments of ``copy_from``. Raises InvalidArgument."""
        return cls(None if only is None else _paths("only", only), _paths("exclude", exclude))

    @property
    def is_everything(self) -> bool:
        """Whether the copy does not depend on the target's values."""
        return self.only is None and not self.exclude

    def apply(self, source: Mapping[str, Any], target: Mapping[str, Any]) -> dict[str, Any]:
        """Return the selected settings of the source with the other settings of the target.

        Raises InvalidArgument for an unknown path, because a misspelled exclusion would overwrite
        the setting that it was meant to protect.
        """
        named = self.exclude.union(self.only or ())
        if unknown := named.difference(_all_paths(source), _all_paths(target)):
            raise InvalidArgument(
                f"neither environment defines {', '.join(map(repr, sorted(unknown))):.200}; "
                "use the paths that a diff shows"
            )
        return self._combine(source, target, "", is_selected=self.only is None)

    def _combine(
        self, source: Mapping[str, Any], target: Mapping[str, Any], path: str, *, is_selected: bool
    ) -> dict[str, Any]:
        result = {}
        for name in {**source, **target}:
            here, new, old = below(path, name), source.get(name, _ABSENT), target.get(name, _ABSENT)
            value = old
            if here not in self.exclude:
                is_copied = is_selected or here in (self.only or ())
                value = new if is_copied else old
                inner = self._combine(_section(new), _section(old), here, is_selected=is_copied)
                if inner and value is not _ABSENT and not isinstance(value, Mapping):
                    raise InvalidArgument(
                        f"{here!r} is a section in only one environment; copy all of it or none"
                    )
                if inner or _section(value):
                    value = inner or _ABSENT
            if value is not _ABSENT:
                result[name] = value
        return result


def _section(value: Any) -> Mapping[str, Any]:
    return value if isinstance(value, Mapping) else {}


def _all_paths(values: Mapping[str, Any], path: str = "") -> Iterator[str]:
    for name, value in values.items():
        yield (here := below(path, name))
        yield from _all_paths(_section(value), here)


def _paths(argument: str, given: object) -> frozenset[str]:
    paths = list(given) if isinstance(given, Iterable) and not isinstance(given, str) else [given]
    if not all(isinstance(each, str) for each in paths):
        raise InvalidArgument(f"{argument} must be a path or a list of paths; got {given!r:.100}")
    return frozenset(map(str, paths))
